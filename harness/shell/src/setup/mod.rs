//! `metronome setup`: makes a cluster of machines, and changes its nodes, remote hosts, arbiter and fencing.

mod arbiter;
pub(crate) mod certificates;
mod cib;
mod cluster;
mod corosync_conf;
mod delay;
pub(crate) mod error;
pub(crate) mod fence_test;
mod fencing;
pub(crate) mod files;
mod firewall;
mod hosts;
mod links;
mod machines;
mod nodes;
mod prompts;
pub(crate) mod reminders;
mod removal;
mod secrets;
pub(crate) mod service;
mod task;
mod transport;
pub(crate) mod watchdog;

use clap::Parser;
use cluster::{Cluster, within};
use error::SetupError;
use files::{Bundle, Paths, check, new_key};
use harness_client::NodeClient;
use harness_client::playground::current;
use harness_drive::transport::{addresses, host};
use machines::{Located, Machine, is_name, locate, own_address_towards};
use std::net::{IpAddr, ToSocketAddrs};
use std::process::ExitCode;
use std::time::Duration;
use task::Task;
use totem_core::config::{Config, HostAddress};
use transport::Transport;

pub use certificates::certificates;

type Problem = Box<dyn std::error::Error>;

/// How long the nodes may take to find each other before there is a warning.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);

/// Create a cluster of machines: write corosync.conf and a key on each of them, and start their nodes.
///
/// Run it as root on one of the machines. It reaches the others by `ssh` as root, or, with --code, by a code that you
/// type there. If something fails, run it again to do the rest. Files of another cluster are not changed.
#[derive(Parser)]
#[command(name = "metronome setup", after_help = EXAMPLES)]
pub struct Arguments {
    /// The machines: NAME, or NAME=ADDRESS[,ADDRESS...] with an address for each link.
    machines: Vec<Machine>,
    /// The name of the new cluster.
    #[arg(long, value_name = "CLUSTER")]
    name: Option<String>,
    /// Add the machines to this machine's cluster. An existing member gets its files again, or the addresses that are
    /// given.
    #[arg(long, conflicts_with = "name")]
    add: bool,
    /// Remove the machines from the cluster. Their files are kept there under other names.
    #[arg(long, conflicts_with_all = ["name", "add"])]
    remove: bool,
    /// The machines are remote hosts, which run services without being members.
    #[arg(long, group = "part", conflicts_with_all = ["name", "no_start"])]
    remote: bool,
    /// The machine is the arbiter, which only votes.
    #[arg(long, group = "part", conflicts_with_all = ["name", "no_start"])]
    arbiter: bool,
    /// Renew the key of all remote hosts (with --remote), or the certificates for the arbiter (with --arbiter).
    #[arg(long, requires = "part", conflicts_with_all = ["add", "remove", "machines"])]
    renew: bool,
    /// Set up fencing for the machines, or for all. Prompts for the settings.
    #[arg(long, value_name = "KIND", conflicts_with_all = ["name", "add", "remove", "part", "code", "no_start"])]
    fencing: Option<fencing::Kind>,
    /// Instead of using `ssh`, print a code for each of the other machines. It can be used once, within ten minutes.
    #[arg(long)]
    code: bool,
    /// Add this machine to the cluster that the code is from. Without CODE, you are asked for it.
    #[arg(long, value_name = "CODE", num_args = 0..=1, default_missing_value = "-")]
    #[arg(conflicts_with_all = ["name", "add", "remove", "machines", "code", "part", "fencing"])]
    join: Option<String>,
    /// Rename files that another cluster has left on a machine, and keep them.
    #[arg(long)]
    replace: bool,
    /// Write the files, but start nothing.
    #[arg(long)]
    no_start: bool,
    /// Take the files from standard input.
    #[arg(long, hide = true)]
    receive: bool,
    /// Carry out the task on standard input.
    #[arg(long, hide = true)]
    task: bool,
    /// Stop the node of this machine for good, and rename its files.
    #[arg(long)]
    leave: bool,
    /// Print the files for a machine that is being added, which runs this by `ssh`.
    #[arg(long, hide = true, requires = "add")]
    hand_over: bool,
}

const EXAMPLES: &str = "Examples:
  metronome setup --name web n1 n2                       by ssh
  metronome setup --name web --code n1 n2                by a code, for `metronome setup --join CODE` on n2
  metronome setup --name web n1=10.0.0.1,10.1.0.1 n2=10.0.0.2,10.1.0.2
  metronome setup --add n3                               a further node, or a new machine in place of n3
  metronome setup --add n3=10.0.0.13                     n3 moves to this address
  metronome setup --add --remote h1
  metronome setup --add --arbiter q1
  metronome setup --remove h1
  metronome setup --renew --arbiter
  metronome setup --fencing ipmi";

/// `setup`.
pub fn setup(args: &[String]) -> ExitCode {
    harness_tool::options::run("setup", args, |arguments: &Arguments| {
        if !nix::unistd::Uid::effective().is_root() {
            eprintln!("setup: only root can add this machine to a cluster");
            return Ok(ExitCode::from(4));
        }
        run(arguments).map(|done| if done { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    })
}

/// Carries out the command. Returns whether everything was done; an error is about this machine or the command line.
fn run(arguments: &Arguments) -> Result<bool, Problem> {
    current::ensure_outside()?;
    let place = Paths::default();
    let start = !arguments.no_start;
    if arguments.receive {
        return Ok(said(transport::take(&place, &serde_json::from_reader(std::io::stdin().lock())?)));
    }
    if arguments.task {
        println!("{}", serde_json::from_reader::<_, Task>(std::io::stdin().lock())?.carry_out().encode());
        return Ok(true);
    }
    if arguments.leave {
        return Ok(said(leave(&place)));
    }
    if let Some(code) = &arguments.join {
        return transport::join(code, arguments.replace, start).map(|()| true);
    }
    let needs_no_machines = arguments.renew || arguments.fencing.is_some() || (arguments.remove && arguments.arbiter);
    match &arguments.name {
        _ if arguments.machines.is_empty() && !needs_no_machines => {
            Err("no machines given: `metronome setup --help` has examples".into())
        }
        Some(name) => create(arguments, &place, name),
        None if arguments.add || arguments.remove || needs_no_machines => {
            change(arguments, &mut Cluster::here(arguments.code)?)
        }
        None => Err("--name CLUSTER creates a new cluster, --add adds machines to the present one".into()),
    }
}

/// The role of a machine in a cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Node,
    Remote,
    Arbiter,
}

/// The role that the command line names, or else the one that its machines have.
fn part(arguments: &Arguments, cluster: &Cluster) -> Result<Role, Problem> {
    let cib = NodeClient::at(None).read().ok();
    let known = |machine: &Machine| match &cib {
        _ if cluster.node(&machine.name).is_some() => Some((Role::Node, "a node")),
        Some(cib) if hosts::connection(cib, &machine.name).is_some() => Some((Role::Remote, "a remote host")),
        _ => arbiter::is(cluster, machine).then_some((Role::Arbiter, "the arbiter")),
    };
    let mut wanted = arguments.remote.then_some(Role::Remote).or(arguments.arbiter.then_some(Role::Arbiter));
    let unknown = (wanted.unwrap_or(Role::Node), "new");
    for machine in &arguments.machines {
        let (part, words) = known(machine).unwrap_or(unknown);
        if *wanted.get_or_insert(part) != part {
            return Err(format!(
                "{} is {words} in this cluster, and the command is about machines of another kind",
                machine.name
            )
            .into());
        }
    }
    Ok(wanted.unwrap_or(Role::Node))
}

/// Changes the cluster that this machine is in.
fn change(arguments: &Arguments, cluster: &mut Cluster) -> Result<bool, Problem> {
    let machines = &arguments.machines[..];
    if let Some(kind) = arguments.fencing {
        let names: Vec<String> = machines.iter().map(|machine| machine.name.clone()).collect();
        return fencing::set_up(cluster, kind, &names).map(|()| true);
    }
    match (part(arguments, cluster)?, machines) {
        (Role::Node, _) if arguments.add => return nodes::add(arguments, cluster),
        (Role::Node, _) => nodes::remove(machines, cluster),
        (Role::Remote, _) if arguments.renew => hosts::renew(cluster),
        (Role::Remote, _) if arguments.add => {
            machines.iter().try_for_each(|host| hosts::add(cluster, host, arguments.replace))
        }
        (Role::Remote, _) => machines.iter().try_for_each(|host| hosts::remove(cluster, &host.name)),
        (Role::Arbiter, _) if arguments.renew => arbiter::renew(cluster),
        (Role::Arbiter, _) if arguments.remove => arbiter::remove(cluster, machines),
        (Role::Arbiter, [machine]) => arbiter::add(cluster, machine),
        (Role::Arbiter, _) => Err("a cluster has one arbiter".into()),
    }
    .map(|()| true)
}

/// Prints the result to standard output, which `ssh` passes on.
fn said(done: Result<String, SetupError>) -> bool {
    match &done {
        Ok(message) => println!("{message}"),
        Err(error) => println!("{error}"),
    }
    done.is_ok()
}

fn look_up(name: &str) -> Vec<IpAddr> {
    (name, 0).to_socket_addrs().map_or_else(|_| Vec::new(), |found| found.map(|found| found.ip()).collect())
}

fn name_of(node: &totem_core::config::Node) -> String {
    let address = || node.addresses.values().next().map_or_else(|| node.id.to_string(), ToString::to_string);
    node.name.clone().unwrap_or_else(address)
}

/// The nodes of a configuration as machines, this one first.
fn machines_of(config: &Config) -> Vec<Located> {
    let own = config.local_node().id;
    let mut nodes: Vec<_> = config.nodes.iter().collect();
    nodes.sort_by_key(|node| node.id != own);
    nodes
        .iter()
        .map(|node| Located { name: name_of(node), addresses: node.addresses.values().copied().collect() })
        .collect()
}

/// Whether the cluster consists of the requested machines.
fn is_made_of(present: &[Located], wanted: &[Machine]) -> bool {
    let matches = |machine: &Machine| {
        present.iter().any(|node| {
            let given: Vec<IpAddr> = machine.given.iter().flat_map(|word| look_up(word)).collect();
            let at_home = machine.given.is_empty() || node.addresses.iter().all(|address| given.contains(address));
            node.name == machine.name && at_home
        })
    };
    present.len() == wanted.len() && wanted.iter().all(matches)
}

/// The configuration of the new cluster, or the existing one if the command runs again.
fn plan(arguments: &Arguments, place: &Paths, name: &str) -> Result<String, Problem> {
    if !is_name(name) {
        return Err(format!("a cluster's name has letters, digits, '.', '_' and '-', not '{name}'").into());
    }
    if let Some(text) = place.text()?
        && corosync_conf::cluster_name(&text).as_deref() == Some(name)
    {
        let present = machines_of(&check(&text, &host())?);
        if is_made_of(&present, &arguments.machines) {
            return Ok(text);
        }
        if !arguments.replace {
            let names: Vec<&str> = present.iter().map(|machine| machine.name.as_str()).collect();
            return Err(format!(
                "the cluster {name} exists, with {}: --add and --remove change it, --replace makes a new one",
                names.join(" ")
            )
            .into());
        }
    }
    let machines = locate(&arguments.machines, &host(), &look_up)?;
    machines.iter().for_each(|machine| println!("{machine}"));
    Ok(corosync_conf::fresh(name, &machines))
}

fn create(arguments: &Arguments, place: &Paths, name: &str) -> Result<bool, Problem> {
    let configuration = plan(arguments, place, name)?;
    let config = check(&configuration, &host())?;
    let machines = machines_of(&config);
    let (own, others) = machines.split_first().ok_or(SetupError::NoNodes)?;
    let (start, replace) = (!arguments.no_start, arguments.replace);
    // A key of another cluster must not be used for this one.
    let known = place.text()?.is_none_or(|text| text == configuration);
    let key = if known { place.key(&config)? } else { new_key()? };
    let bundle = Bundle { configuration, key, replace, start, ..Bundle::default() };
    let done = transport::take(place, &bundle).map_err(|error| format!("{}: {error}", own.name))?;
    println!("{}: {done}", own.name);
    // Nodes that are already members need no code.
    let online = NodeClient::at(None).status().map_or_else(|_| Vec::new(), |report| report.online);
    let transport = Transport::from(own, arguments.code);
    let others: Vec<Located> =
        others.iter().filter(|other| transport == Transport::Ssh || !online.contains(&other.name)).cloned().collect();
    let all = transport.deliver_all(&others, &bundle);
    if !all {
        eprintln!("When that is fixed, run the same command again to finish.");
    }
    let done = all && (!start || arrived(&machines));
    if done && start {
        conclude(&machines, &others, transport);
    }
    Ok(done)
}

/// Those of the machines that the node here does not see, with its own name. `None` if it does not run.
fn missing(machines: &[Located]) -> Option<(String, Vec<&str>)> {
    let report = NodeClient::at(None).status().ok()?;
    let absent = machines.iter().filter(|machine| !report.online.contains(&machine.name));
    Some((report.name, absent.map(|machine| machine.name.as_str()).collect()))
}

/// Waits until the node here sees these machines, and says why if it does not.
fn arrived(machines: &[Located]) -> bool {
    within(JOIN_TIMEOUT, || missing(machines).is_none_or(|(_, names)| names.is_empty()));
    let (own, names) = missing(machines).unwrap_or_default();
    names.iter().for_each(|name| firewall::explain_absence(&own, name));
    names.is_empty()
}

/// Prints the state of the cluster, after the machines `reached` were set up.
fn conclude(machines: &[Located], reached: &[Located], transport: Transport) {
    let (Ok(report), Some((_, absent))) = (NodeClient::at(None).status(), missing(machines)) else { return };
    firewall::survey(&machines[0], reached, transport);
    match absent[..] {
        [] => println!("The cluster is complete: {}. `crm status` shows it.", report.online.join(" ")),
        _ => println!("The cluster runs with {}, and without {}.", report.online.join(" "), absent.join(" ")),
    }
}

/// Describes this machine as `NAME[=ADDRESS,...]`, with the addresses of these interfaces. An interface may be
/// given by its address.
///
/// # Errors
/// Which interface has no address.
pub fn this_machine(interfaces: &[String]) -> Result<String, SetupError> {
    let all = addresses();
    let address = |wanted: &String| {
        let own = |(name, own): &&(String, HostAddress)| name == wanted || own.address.to_string() == *wanted;
        let mut found: Vec<IpAddr> = all.iter().filter(own).map(|(_, own)| own.address).collect();
        found.sort();
        found.first().map(ToString::to_string).ok_or_else(|| SetupError::UnknownInterface { wanted: wanted.to_owned() })
    };
    let given = interfaces.iter().map(address).collect::<Result<Vec<_>, _>>()?.join(",");
    let name = host().name;
    let name = name.split('.').next().unwrap_or_default();
    Ok(if given.is_empty() { name.to_owned() } else { format!("{name}={given}") })
}

/// Adds this machine, described as by [`this_machine`], to the cluster of another one.
///
/// # Errors
/// What went wrong, there or here.
pub fn join_host(other: &str, machine: &str) -> Result<(), SetupError> {
    current::ensure_outside()?;
    let mut machine: Machine = machine.parse()?;
    if machine.given.is_empty() {
        let there =
            look_up(other).into_iter().next().ok_or_else(|| SetupError::UnknownHost { other: other.to_owned() })?;
        machine.given.extend(own_address_towards(there).map(|own| own.to_string()));
    }
    // The other machine changes its node list before it answers.
    Paths::default().check_free_for(&look_up(other))?;
    service::check_port()?;
    let word = format!("{}={}", machine.name, machine.given.join(","));
    let mut bundle: Option<Bundle> = None;
    transport::ssh(
        other,
        other,
        &["--add", "--hand-over", &word],
        b"",
        &mut |line| match serde_json::from_str(line) {
            Ok(found) => bundle = Some(found),
            Err(_) => transport::say(other, line),
        },
    )?;
    println!(
        "{}",
        transport::take(&Paths::default(), &bundle.ok_or_else(|| SetupError::NoBundle { other: other.to_owned() })?)?
    );
    let nodes = Cluster::here(false)?.nodes;
    let is_other =
        |node: &&Located| node.name == other || look_up(other).iter().any(|one| node.addresses.contains(one));
    if !arrived(&nodes.iter().filter(is_other).cloned().collect::<Vec<_>>()) {
        return Err(SetupError::NotJoined);
    }
    conclude(&nodes, &[], Transport::Ssh);
    Ok(())
}

/// Removes this machine from its cluster.
fn leave(place: &Paths) -> Result<String, SetupError> {
    service::stop()?;
    place.put_aside()?;
    files::put_aside(secrets::Secrets::paths())?;
    Ok("the node has left, and its files were moved aside".to_owned())
}
