//! Adds, replaces and removes the arbiter of a running cluster, and renews its certificates.

use super::cluster::{Cluster, within};
use super::files::check;
use super::machines::{Located, Machine, locate};
use super::secrets::Secrets;
use super::service::{self, ARBITER};
use super::task::Task;
use super::{Problem, corosync_conf, firewall, look_up};
use harness_drive::certificates::OF_ARBITER;
use harness_drive::certificates::authority::{Authority, USUAL_DAYS, save};
use harness_drive::control::{Answer, Client, Request, socket_path};
use harness_drive::device::try_arbiter;
use harness_drive::transport::host;
use std::path::Path;
use std::time::Duration;
use totem_core::config::{Config, DeviceModel, DeviceSettings, NetSettings};
use totem_core::quorum::arbiter::Algorithm;
use totem_core::quorum::{Options, Roster};

const PORT: u16 = 5403;
/// How long the nodes may take to get its vote.
const VOTE_TIMEOUT: Duration = Duration::from_secs(30);
const NONE: &str = "this cluster has no arbiter";

fn settings(cluster: &Cluster) -> Option<NetSettings> {
    match DeviceSettings::read(&cluster.config).ok()??.model {
        DeviceModel::Net(net) => Some(net),
        _ => None,
    }
}

/// Whether this machine is the cluster's arbiter.
pub(super) fn is(cluster: &Cluster, machine: &Machine) -> bool {
    let word = machine.given.first().unwrap_or(&machine.name);
    settings(cluster)
        .is_some_and(|net| net.host == *word || look_up(&net.host).iter().any(|one| look_up(word).contains(one)))
}

/// Makes a machine the arbiter, in place of the present one if there is one.
pub(super) fn add(cluster: &mut Cluster, machine: &Machine) -> Result<(), Problem> {
    let arbiter = locate(std::slice::from_ref(machine), &host(), &look_up)?.remove(0);
    let address = arbiter.addresses[0];
    if cluster.nodes.iter().any(|node| node.addresses.contains(&address)) {
        return Err(format!("{address} is a node: an arbiter must run on a separate machine").into());
    }
    if cluster.config.quorum.device.is_some() && settings(cluster).is_none() {
        return Err("this cluster has a quorum device of another kind: remove it from corosync.conf first".into());
    }
    println!("{arbiter}");
    certify(cluster, &arbiter)?;
    if !is(cluster, machine) {
        let old = DeviceSettings::read(&cluster.config)?;
        change_in_steps(cluster, corosync_conf::with_arbiter(&cluster.text, address))?;
        // The last vote of the old arbiter counts for this long, and would pass for that of the new one.
        std::thread::sleep(old.map_or(Duration::ZERO, |old| old.timeout));
    }
    if !within(VOTE_TIMEOUT, || without_vote().is_some_and(|nodes| nodes.is_empty())) {
        let nodes = without_vote().unwrap_or_default().join(" ");
        return Err(format!(
            "the arbiter does not vote for {nodes}: is its TCP port {} open for them? See their logs",
            port(cluster)
        )
        .into());
    }
    println!("The arbiter votes for all nodes.");
    if cluster.nodes.len() % 2 == 1 && settings(cluster).is_some_and(|net| net.algorithm == Algorithm::FfSplit) {
        println!(
            "An odd number of nodes has no tie to break, and needs one more node while the arbiter is down. \
            `algorithm: lms` in place of `votes` and `algorithm` lets the last node go on, but is outside the guarantees."
        );
    }
    Ok(())
}

/// Takes the votes of the old arbiter away and gives the new one its own, one per push, so that the quorums before and
/// after each push overlap.
fn change_in_steps(cluster: &mut Cluster, new: String) -> Result<(), Problem> {
    let (old, nodes) = (cluster.text.clone(), Roster::of(&cluster.config).map_or(0, |roster| roster.votes));
    let votes = |config: &Config| {
        let options = Options::at_start(&config.quorum, Roster::of(config), 0, &mut Vec::new());
        // A single node needs no steps, and `expected_votes` would be refused there.
        options.map(|options| options.device.filter(|_| nodes > 1).map_or(0, |device| device.votes))
    };
    let down = (0..=votes(&cluster.config)?).rev().map(|votes| corosync_conf::with_device_votes(&old, votes, nodes));
    let up = (1..=votes(&check(&new, &host())?)?).map(|votes| corosync_conf::with_device_votes(&new, votes, nodes));
    for step in down.chain(up).chain([new.clone()]) {
        if step != cluster.text
            && let Err(error) = cluster.change(step, false)
        {
            let halfway = "The change has stopped halfway: check quorum {} in corosync.conf. If it has an arbiter, \
                           `metronome setup --remove --arbiter` before you add one";
            return Err(if cluster.text == old { error } else { format!("{error}\n{halfway}").into() });
        }
    }
    Ok(())
}

fn port(cluster: &Cluster) -> u16 {
    settings(cluster).map_or(PORT, |net| net.port)
}

fn without_vote() -> Option<Vec<String>> {
    let Answer::Quorum(report) = Client::connect(&socket_path()).ok()?.ask(Request::Quorum).ok()? else { return None };
    let lacking = report.members.into_iter().filter(|member| !(member.alive && member.casts));
    Some(lacking.map(|member| member.name.unwrap_or_else(|| member.node.to_string())).collect())
}

/// Gets new certificates from the arbiter's machine, tries them, and only then gives them to the nodes.
fn certify(cluster: &Cluster, arbiter: &Located) -> Result<(), Problem> {
    cluster.all_online()?;
    let name = cluster.config.totem.cluster_name.as_deref().ok_or("an arbiter needs totem.cluster_name")?;
    let address = *arbiter.addresses.first().ok_or_else(|| format!("the address of {} is not known", arbiter.name))?;
    let secrets = Secrets {
        remote_key: None,
        ..cluster.transport.order(arbiter, &Task::Arbitrate { cluster: name.to_owned() })?
    };
    let trial = tempfile::tempdir()?;
    for (path, content) in secrets.files() {
        save(&trial.path().join(path.file_name().unwrap_or_default()), content, 0o400)?;
    }
    let socket = firewall::reach(&arbiter.name, (address, port(cluster)).into())?;
    let certificates = try_arbiter(socket, name, trial.path()).map_err(|error| {
        format!("{} does not work with the new certificates, so the nodes keep theirs: {error}", arbiter.name)
    })?;
    cluster.share(&secrets)?;
    if let Some(first) = certificates.iter().min_by_key(|certificate| certificate.end) {
        println!("All nodes have the new certificates, which are valid until {}.", first.last_day());
    }
    Ok(())
}

/// Existing connections stay open, so the vote is not interrupted.
pub(super) fn renew(cluster: &Cluster) -> Result<(), Problem> {
    let name = settings(cluster).ok_or(NONE)?.host;
    certify(cluster, &Located { addresses: look_up(&name), name })
}

pub(super) fn remove(cluster: &mut Cluster, machines: &[Machine]) -> Result<(), Problem> {
    let host = settings(cluster).ok_or(NONE)?.host;
    if let Some(other) = machines.iter().find(|machine| !is(cluster, machine)) {
        return Err(format!("the arbiter is {host}, not {}", other.name).into());
    }
    cluster.all_online()?;
    change_in_steps(cluster, corosync_conf::without_arbiter(&cluster.text, cluster.nodes.len()))?;
    println!(
        "The cluster has no arbiter. If no other one uses {host}: `systemctl disable --now metronome-arbiter` there."
    );
    Ok(())
}

/// On the arbiter's machine: makes sure that an arbiter runs, and creates certificates for it and for a cluster.
pub(super) fn arbitrate(cluster: &str) -> Result<(String, Secrets), Problem> {
    let authority = Authority::open(Path::new(OF_ARBITER))?;
    authority.renew_arbiter(USUAL_DAYS)?;
    let certificate = Some(authority.for_cluster(cluster, USUAL_DAYS)?.into_bytes());
    let secrets = Secrets { authority: Some(authority.certificate()?), certificate, remote_key: None };
    let runs = if service::is_active("corosync-qnetd.service") {
        "corosync-qnetd runs".to_owned()
    } else {
        ARBITER.start()?
    };
    Ok((format!("the certificates were created; {runs}"), secrets))
}
