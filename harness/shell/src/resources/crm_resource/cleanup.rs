//! Makes the cluster forget failures and histories, and probe resources again [TR-8].

use super::{Call, Subject, locate};
use crate::failure::{Failure, NO_CLUSTER};
use crate::source::Source;
use cib_core::rules::parse_interval;
use harness_client::{ClientError, NodeClient};
use harness_drive::cluster::Request;
use policy_core::scheduler::model::{
    Kind, Model, NodeFlags, NodeIx, ProbeMode, ResourceFlags, ResourceIx, Score, base_name,
};
use std::collections::BTreeSet;

const SOFTWARE: u8 = 70;

/// Limits a clean-up to failures of one operation.
type Only = Option<(String, u64)>;

impl Call<'_> {
    /// The running cluster, also if a shadow is in use. A file has none, which makes this a dry run.
    fn cluster(&self) -> Result<Option<NodeClient>, Failure> {
        match Source::behind_shadow(self.env, self.args.value("socket")) {
            Source::File(_) => Ok(None),
            Source::Node(node) => Ok(Some(node)),
            Source::Elsewhere => {
                Err(Failure::new("Error connecting to the controller: CIB_port names a cluster elsewhere", NO_CLUSTER))
            }
        }
    }

    /// The operation from `--operation` and `--interval`.
    fn only(&self) -> Only {
        let interval = self.args.value("interval").and_then(|text| parse_interval(text).ok()).unwrap_or(0);
        self.args.value("operation").map(|name| (name.to_owned(), interval.into()))
    }

    /// Reports that the controllers have accepted the requests.
    fn tell_replies(&mut self, count: usize) {
        if count == 0 {
            return;
        }
        let word = if count == 1 { "reply" } else { "replies" };
        self.output.info(&format!("Waiting for {count} {word} from the controller"));
        for at in 1..=count {
            self.output.info(if at == count { "... got reply (done)" } else { "... got reply" });
        }
    }
}

/// The name of a resource in histories and fail counts.
pub(super) fn history_name(m: &Model, r: ResourceIx) -> String {
    let name = m.text(m.history_name(r));
    if m[r].is(ResourceFlags::UNIQUE) { name.to_owned() } else { base_name(name).to_owned() }
}

/// Resources that have failed on a node, each once. With `only`, just failures of that operation.
fn failed(m: &Model, node: NodeIx, only: &Only) -> Vec<ResourceIx> {
    let mut found = Vec::new();
    for failure in m.failed.iter().filter(|failure| failure.node == node) {
        let entry = &m[failure.entry];
        let is_meant = only.as_ref().is_none_or(|(name, interval)| {
            entry.task.is_some_and(|task| task.text(&m.symbols) == name) && u64::from(entry.interval_ms) == *interval
        });
        if is_meant && !found.contains(&failure.resource) {
            found.push(failure.resource);
        }
    }
    found
}

pub(super) fn clean_up(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let (m, only) = (subject.model(), call.only());
    if subject.resource.is_some() {
        return of_resource(call, subject, false);
    }
    let place = subject.node.map_or("all nodes", |node| m.node_name(node));
    let Some(live) = call.cluster()? else {
        call.output.info(&format!("Dry run: skipping clean-up of {place} due to CIB_file"));
        return Ok(());
    };
    let nodes: Vec<NodeIx> = subject.node.map_or_else(|| m.nodes_in_order().collect(), |node| vec![node]);
    let histories = nodes.into_iter().flat_map(|node| failed(m, node, &only).into_iter().map(move |r| (r, node)));
    let mut requests: Vec<Request> = histories.map(|(r, node)| request_for(m, r, node, true, &None)).collect();
    let (replies, node) = (requests.len(), subject.node.map(|node| m.node_name(node).to_owned()));
    requests.push(Request::ClearFailures { resource: None, operation: only, node });
    live.submit_all(requests).map_err(|error| lost(&format!("Unable to clean up all failures on {place}"), &error))?;
    call.output.info(&format!("Cleaned up all resources on {place}"));
    call.tell_replies(replies);
    Ok(())
}

fn lost(what: &str, error: &ClientError) -> Failure {
    Failure::new(format!("{what}: {error}"), if matches!(error, ClientError::Refused(_)) { 1 } else { NO_CLUSTER })
}

pub(super) fn refresh(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    if subject.resource.is_some() {
        return of_resource(call, subject, true);
    }
    let m = subject.model();
    if let Some(node) = subject.node.filter(|&node| m[node].is_remote_type() && !m[node].online()) {
        let text = format!("No cluster connection to Pacemaker Remote node {} detected", m.node_name(node));
        return Err(Failure::new(text, super::NO_SUCH));
    }
    let place = subject.node.map_or("all nodes", |node| m.node_name(node));
    let Some(live) = call.cluster()? else {
        call.output.info(&format!("Dry run: skipping clean-up of {place} due to CIB_file"));
        return Ok(());
    };
    let node = subject.node.map(|node| m.node_name(node).to_owned());
    let request = Request::CleanUp { resource: None, node };
    live.submit(request).map_err(|error| lost(&format!("Unable to refresh {place}"), &error))?;
    call.tell_replies(1);
    Ok(())
}

/// The nodes where a resource may have left a history.
fn nodes_of(m: &Model, r: ResourceIx, force: bool) -> Vec<NodeIx> {
    let known: Vec<NodeIx> = m[r].known.iter().collect();
    let exclusive = m[r].table.iter().any(|(_, entry)| entry.probe == ProbeMode::Exclusive);
    let nodes: Vec<NodeIx> = if !known.is_empty() {
        known
    } else if force {
        m.nodes_in_order().collect()
    } else {
        let rows = m[r].table.iter().filter(|(_, entry)| !exclusive || entry.score >= Score::ZERO);
        rows.map(|(node, _)| node).collect()
    };
    nodes.into_iter().filter(|&node| m[node].online()).collect()
}

/// The request that forgets the fail counts of a primitive on a node, together with its history if that has to go.
fn request_for(m: &Model, r: ResourceIx, node: NodeIx, refresh: bool, only: &Only) -> Request {
    let name = history_name(m, r);
    let has_failed = failed(m, node, only).into_iter().any(|other| history_name(m, other) == name);
    let (resource, node) = (Some(name), Some(m.node_name(node).to_owned()));
    if refresh || has_failed {
        Request::CleanUp { resource, node }
    } else {
        Request::ClearFailures { resource, operation: only.clone(), node }
    }
}

/// Cleans up a resource with all resources in it and around it [TR-8.2].
fn of_resource(call: &mut Call<'_>, subject: &Subject, refresh: bool) -> Result<(), Failure> {
    let (m, found) = (subject.model(), subject.resource()?);
    let whole = if call.force() { found } else { m.top(found) };
    let live = call.cluster()?;
    let only = if refresh { None } else { call.only() };
    let (mut requests, mut lines, mut well) = (Vec::new(), Vec::new(), true);
    // The instances of an anonymous clone share their history on a node.
    let mut done = BTreeSet::new();
    for r in m.leaves(whole) {
        let nodes = subject.node.map_or_else(|| nodes_of(m, r, call.force()), |node| vec![node]);
        for node in nodes {
            let (id, place) = (m.id(r), m.node_name(node));
            if !m[node].is(NodeFlags::PROBES_ALLOWED) {
                call.output
                    .complain(&format!("Unable to clean up {id} because resource discovery disabled on {place}"));
                well = false;
                continue;
            }
            if live.is_none() {
                call.output.complain(&format!("Dry run: skipping clean-up of {id} on {place} due to CIB_file"));
                continue;
            }
            if done.insert((history_name(m, r), place)) {
                requests.push(request_for(m, r, node, refresh, &only));
            }
            lines.push(format!("Cleaned up {id} on {place}"));
        }
    }
    let replies = requests.iter().filter(|request| matches!(request, Request::CleanUp { .. })).count();
    if let Some(live) = live {
        live.submit_all(requests).map_err(|error| lost(&format!("Unable to clean up {}", m.id(whole)), &error))?;
    }
    lines.iter().for_each(|line| call.output.info(line));
    // Explains why a resource stays stopped, if it does.
    if well && !call.output.is_quiet() && !call.output.is_xml() {
        locate::tell(call, m, whole, None, None);
    }
    call.tell_replies(replies);
    Ok(())
}

pub(super) fn fail(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let (m, r) = (subject.model(), subject.resource()?);
    let node = subject.node.ok_or_else(|| Failure::usage("Must supply a node name with -N/--node"))?;
    let (name, place) = (call.name().to_owned(), m.node_name(node));
    let Some(live) = call.cluster()? else {
        call.output.complain(&format!("Dry run: skipping fail of {name} on {place} due to CIB_file"));
        return Ok(());
    };
    if m[r].kind() != Kind::Primitive {
        return Err(Failure::aside(format!("We can only process primitive resources, not {name}"), SOFTWARE));
    }
    if !m[node].online() {
        let text = if m[node].is_remote_type() {
            format!("No cluster connection to Pacemaker Remote node {place} detected")
        } else {
            format!("Node {place} is not online")
        };
        return Err(Failure::aside(text, NO_CLUSTER));
    }
    let request = Request::Fail { resource: history_name(m, r), node: place.to_owned() };
    live.submit(request).map_err(|error| lost(&format!("Could not fail {name} on {place}"), &error))?;
    call.tell_replies(1);
    Ok(())
}
