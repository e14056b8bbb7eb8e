//! `crm cluster test-fencing`: really switches a node off and on, after its services have moved away.

use super::cluster::{crm, within};
use super::{Problem, cib};
use cib_core::quoting::crm_command;
use cib_core::rules::is_true;
use harness_client::NodeClient;
use harness_drive::cluster::{Answer, Request};
use harness_drive::control::{self, Client, Question, Reply, socket_path};
use harness_node::{FencingOrder, FencingQuestion, FencingReply};
use std::time::Duration;

/// The node attribute with the day of the last test that succeeded.
pub(super) const TESTED: &str = "fencing-tested";
/// A private attribute, which ends with its node's membership, however soon the node is back.
const MARK: &str = "fencing-test";
/// How long each device may take, unless it has a timeout of its own.
const DEVICE_S: u64 = 120;
/// How long the ring may take to notice that a machine is down.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(60);
/// Servers boot slowly.
const BOOT_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// Whether this node can fence that machine.
pub(super) fn has_device(target: &str) -> bool {
    let reply =
        NodeClient::at(None).inquire(Question::Fencing(FencingQuestion::DevicesFor { target: target.to_owned() }));
    matches!(reply, Ok(Reply::Fencing(FencingReply::Devices(devices))) if !devices.is_empty())
}

/// Fences a node, waits until it is back, and records that in the CIB.
///
/// # Errors
/// Why the test would do harm, or what it has shown to be wrong.
pub fn test_fencing(node: &str) -> Result<(), Problem> {
    let live = NodeClient::at(None);
    let (report, before) = (live.status()?, live.read()?);
    if node == report.name {
        return Err(format!("{node} is this machine: test it from another node").into());
    }
    let entry = cib::entry(&before, "node", node).filter(|_| report.online.iter().any(|name| name == node));
    let entry = entry.ok_or_else(|| format!("{node} is not an online node"))?;
    if !can_spare(before.id(entry))? {
        return Err(format!("without {node} the cluster has no quorum: start the other nodes first").into());
    }
    let options = before.path(before.root(), &["configuration", "crm_config"]);
    if is_true(cib::value(&before, entry, "maintenance"))
        || is_true(options.and_then(|all| cib::value(&before, all, "maintenance-mode")))
    {
        return Err(format!("{node} is in maintenance, so its services would not move away").into());
    }
    let in_standby = is_true(cib::value(&before, entry, "standby"));
    println!("{node} goes into standby, and its services move away.");
    crm(&format!("--wait node standby {node}"))?;
    let tested = reboot(&live, node, &report.online);
    let restored = if in_standby { Ok(()) } else { crm(&format!("node online {node}")) };
    if restored.is_err() {
        println!("{node} is still in standby: `{}` ends that.", crm_command(&["node", "online", node]));
    }
    tested.and(restored)?;
    crm(&format!("node attribute {node} set {TESTED} {}", jiff::ZonedDateTime::now().date()))?;
    println!("{node} is back: fencing works for it.");
    let untested =
        |name: &&str| cib::entry(&before, "node", name).is_none_or(|it| cib::value(&before, it, TESTED).is_none());
    let left: Vec<&str> =
        report.online.iter().map(String::as_str).filter(|name| *name != node).filter(untested).collect();
    if !left.is_empty() {
        println!("Not tested yet: {}", left.join(" "));
    }
    Ok(())
}

fn can_spare(id: Option<&str>) -> Result<bool, Problem> {
    let control::Answer::Quorum(report) = Client::connect(&socket_path())?.ask(control::Request::Quorum)? else {
        return Err("the node did not report its votes".into());
    };
    let own =
        report.members.iter().find(|member| id == Some(&member.node.to_string())).map_or(0, |member| member.votes);
    Ok(report.votes.is_none_or(|votes| votes.total >= votes.quorum + own))
}

/// The nodes that have the mark.
fn marked(live: &NodeClient) -> Result<Vec<String>, Problem> {
    match live.ask(Request::Attributes { name: Some(MARK.to_owned()), node: None })? {
        Answer::Attributes(rows) => {
            Ok(rows.into_iter().filter(|row| row.value.is_some()).map(|row| row.node).collect())
        }
        _ => Err("the node did not report its attributes".into()),
    }
}

fn reboot(live: &NodeClient, node: &str, online: &[String]) -> Result<(), Problem> {
    for name in online {
        live.inquire(Question::SetPrivateAttribute {
            node: Some(name.clone()),
            name: MARK.to_owned(),
            value: Some("1".to_owned()),
        })?;
    }
    let lost =
        || marked(live).map(|marked| online.iter().filter(|name| !marked.contains(name)).cloned().collect::<Vec<_>>());
    if !within(LEAVE_TIMEOUT, || lost().is_ok_and(|lost| lost.is_empty())) {
        return Err("the membership is changing: try again when it is stable".into());
    }
    let other = || lost().ok()?.into_iter().find(|name| name != node);
    let joined =
        || live.status().is_ok_and(|report| report.online.iter().any(|name| name == node)) && cib::is_online_now(node);
    let returned = fence(live, node).and_then(|()| {
        if !within(LEAVE_TIMEOUT, || lost().is_ok_and(|lost| !lost.is_empty())) {
            return Err(format!("the device reports success, but {node} has not stopped").into());
        }
        println!("{node} is fenced. Waiting up to {} minutes for it to boot and join.", BOOT_TIMEOUT.as_secs() / 60);
        Ok(within(BOOT_TIMEOUT, || other().is_some() || joined()))
    });
    match other() {
        Some(other) => Err(format!("{other} went down when {node} was fenced: are their devices mixed up?").into()),
        None if returned? => Ok(()),
        None => Err(format!(
            "{node} is not back: is it off, was it not switched at all, or does its node not start at boot?"
        )
        .into()),
    }
}

fn fence(live: &NodeClient, node: &str) -> Result<(), Problem> {
    let mut order = FencingOrder::new(node, "reboot", DEVICE_S);
    "test-fencing".clone_into(&mut order.client);
    match live.inquire_for(BOOT_TIMEOUT, Question::Fencing(FencingQuestion::Fence(order)))? {
        Reply::Fencing(FencingReply::Ended(result)) if result.is_ok() => Ok(()),
        Reply::Fencing(FencingReply::Ended(result)) => {
            let why = result.reason.unwrap_or_else(|| "no device has succeeded".to_owned());
            Err(format!("{node} was not fenced: {why}. `{}` says more", crm_command(&["history", "node", node])).into())
        }
        _ => Err("unexpected reply".into()),
    }
}
