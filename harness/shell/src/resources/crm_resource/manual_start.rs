//! Keeps a start or promotion by hand within the resource's limit [TR-10.2].

use super::super::state::{Reading, change, plan};
use super::cleanup::history_name;
use super::{Call, wait};
use crate::failure::{Failure, UNSAFE};
use crate::source::Source;
use cib_core::cib::{CallOptions, Operation, Request};
use cib_core::xml::{Document, XmlNode};
use harness_client::clock::Timer;
use harness_client::{ClientError, xpath_literal};
use policy_core::scheduler::model::{
    ActionFlags, ActionKey, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Task,
};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long to wait for probes without `--timeout`.
const PROBE_TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(250);

/// The name of a node, and that of a resource in its history.
type Place = (String, String);

/// A start or promotion on a machine whose node is running.
pub(super) struct ManualStart {
    cluster: Source,
    here: Place,
    promotes: bool,
    timeout: Duration,
}

impl ManualStart {
    /// Refuses an action that may exceed the limit, unless it is forced. `None` if it does not concern a cluster.
    pub(super) fn admit(call: &Call<'_>, name: String, action: &str) -> Result<Option<ManualStart>, Failure> {
        let cluster = Source::behind_shadow(call.env, call.args.value("socket"));
        let Some(node) = cluster.node().filter(|_| matches!(action, "start" | "restart" | "promote")) else {
            return Ok(None);
        };
        let refusal = |reason: String| {
            let advice = "Make sure that this exceeds no limit before you override the check with --force";
            Failure::new(format!("It is not safe to {action} {name} here: {reason}\n{advice}"), UNSAFE)
        };
        let report = match node.status() {
            Ok(report) => report,
            Err(error) if call.force() || matches!(error, ClientError::NotRunning { .. }) => return Ok(None),
            Err(error) => return Err(refusal(error.to_string())),
        };
        let here = (node.name().unwrap_or(report.name), name.clone());
        let timeout = wait::timeout(call).unwrap_or(PROBE_TIMEOUT);
        let start = ManualStart { cluster, here, promotes: action == "promote", timeout };
        if !call.force() {
            start.check(report.quorate).map_err(refusal)?;
        }
        Ok(Some(start))
    }

    /// Has this node probe the resource, which gives it an inventory entry and a claim.
    pub(super) fn record(&self, call: &mut Call<'_>) {
        if let Err(reason) = self.read().and_then(|reading| self.probe(&reading, &BTreeSet::from([self.here.clone()])))
        {
            call.output.complain(&format!("The cluster may not know the state of {} here: {reason}", self.here.1));
        }
    }

    fn read(&self) -> Result<Reading, String> {
        Reading::of(&self.cluster).map_err(|failure| failure.text)
    }

    fn check(&self, has_quorum: bool) -> Result<(), String> {
        let reading = self.read()?;
        let m = &reading.model;
        let Some(r) = instances(m, &self.here.1).next() else { return Ok(()) };
        let clone = std::iter::successors(m[r].parent, |&it| m[it].parent).find_map(|it| m[it].clone_state());
        let (limit, rivals) = match clone {
            Some(clone) if self.promotes => (clone.promoted_max, m.leaves(m.top(r))),
            Some(clone) if !m[r].is(ResourceFlags::UNIQUE) => (clone.clone_max, vec![r]),
            _ => (1, vec![r]),
        };
        let limit = usize::try_from(limit).unwrap_or(0).max(1);
        let places = |r| m.nodes_in_order().map(move |node| (m.node_name(node).to_owned(), history_name(m, r)));
        let mut others: BTreeSet<Place> =
            rivals.into_iter().filter(|&it| m[it].xml_id == m[r].xml_id).flat_map(places).collect();
        others.remove(&self.here);
        if others.len() < limit {
            return Ok(());
        }
        let reading = self.probe(&reading, &others)?;
        // A resource that has stopped on a node in maintenance is managed again once the probe has shown that.
        let coming = planned(&reading.document, if self.promotes { Task::Promote } else { Task::Start })?;
        let intent = |it: &Place| coming.contains(it).then(|| format!("the cluster is about to do that on {}", it.0));
        let found: Vec<String> =
            others.iter().filter_map(|it| self.obstacle(&reading, it, has_quorum).or_else(|| intent(it))).collect();
        if found.len() < limit { Ok(()) } else { Err(found.join("; ")) }
    }

    /// Why a place counts towards the limit, if it does.
    fn obstacle(&self, reading: &Reading, place: &Place, has_quorum: bool) -> Option<String> {
        let (cib, m, name) = (&reading.document, &reading.model, place.0.as_str());
        let node = &m[m.node(name)?];
        let unknown = Some(format!("its state on {name} is unknown"));
        if node.unclean() || !(node.online() || has_quorum) || entries(cib, place).any(|it| is_pending(cib, it)) {
            return unknown;
        }
        let last = entries(cib, place).max_by_key(|&it| cib.attr(it, "call-id")?.parse::<i64>().ok())?;
        let role = match ["operation", "rc-code"].map(|name| cib.attr(last, name).unwrap_or_default()) {
            ["stop", "0"] | ["monitor", "7"] => return None,
            ["monitor", "2" | "5"] if is_probe(cib, last) => return None,
            ["promote", "0"] | ["monitor", "8"] => "promoted",
            ["start" | "demote" | "monitor", "0"] if self.promotes => return None,
            [_, "0"] => "active",
            _ => return unknown,
        };
        Some(format!("it {} {role} on {name}", if node.online() { "is" } else { "was left" }))
    }

    /// Has the cluster probe those places where it does not manage the resource, and returns the status after that.
    fn probe(&self, before: &Reading, places: &BTreeSet<Place>) -> Result<Reading, String> {
        let (old, due) = (&before.document, due_probes(before, places)?);
        let path = |(node, name): &Place| {
            format!("//node_state[@uname={}]//lrm_resource[@id={}]", xpath_literal(node), xpath_literal(name))
        };
        let paths: Vec<String> = due.iter().filter(|it| history(old, it).is_some()).map(path).collect();
        if !paths.is_empty() {
            // The node turns this deletion into probes. Unlike a refresh, it keeps fail counts.
            let request = Request::new(Operation::Delete).xpath(paths.join("|")).options(CallOptions::MULTIPLE);
            change(&self.cluster, request, "crm_resource")
                .map_err(|code| format!("it cannot be probed ({})", code.text()))?;
        }
        let mut timer = Timer::start();
        loop {
            let reading = self.read()?;
            let missing = due.iter().find(|place| !has_new_probe(old, &reading.document, place));
            let Some((node, _)) = missing else { return Ok(reading) };
            if timer.elapsed() >= self.timeout {
                return Err(format!("{node} has not probed it within {} s", self.timeout.as_secs()));
            }
            timer.sleep(PAUSE);
        }
    }
}

fn instances(m: &Model, name: &str) -> impl Iterator<Item = ResourceIx> {
    m.top.iter().flat_map(|&top| m.leaves(top)).filter(move |&r| history_name(m, r) == name)
}

/// Whether the administrator has taken a resource over. A probe would lift the block after a failure.
fn is_unmanaged(m: &Model, name: &str, node: NodeIx) -> bool {
    let is_blocked = |r: ResourceIx| m[r].is(ResourceFlags::BLOCKED) && m[r].is(ResourceFlags::FAILED);
    m[node].is(NodeFlags::MAINTENANCE)
        || instances(m, name)
            .any(|r| m[r].is(ResourceFlags::MAINTENANCE) || !(m[r].is(ResourceFlags::MANAGED) || is_blocked(r)))
}

/// The places that the scheduler probes once the unmanaged ones have no history.
fn due_probes(reading: &Reading, places: &BTreeSet<Place>) -> Result<BTreeSet<Place>, String> {
    let (m, mut cib) = (&reading.model, reading.document.clone());
    let is_outdated = |(node, name): &&Place| m.node(node.as_str()).is_some_and(|node| is_unmanaged(m, name, node));
    places.iter().filter(is_outdated).filter_map(|it| history(&reading.document, it)).for_each(|it| cib.remove(it));
    Ok(&planned(&cib, Task::Monitor)? & places)
}

/// Where the next plan has this operation, also if it waits for a pending one.
fn planned(cib: &Document, task: Task) -> Result<BTreeSet<Place>, String> {
    let m = &plan(cib).map_err(|failure| failure.text)?.model;
    let actions = m.actions.iter().filter(|it| it.key == ActionKey::of(task) && it.flags.has(ActionFlags::IN_GRAPH));
    Ok(actions.filter_map(|it| Some((m.node_name(it.node?).to_owned(), history_name(m, it.resource?)))).collect())
}

fn has_new_probe(old: &Document, new: &Document, place: &Place) -> bool {
    let is_new =
        |it| entries(old, place).all(|was| old.attr(was, "transition-magic") != new.attr(it, "transition-magic"));
    entries(new, place).any(|it| is_probe(new, it) && !is_pending(new, it) && is_new(it))
}

fn history(cib: &Document, (node, name): &Place) -> Option<XmlNode> {
    let state = cib.children(cib.child(cib.root(), "status")?).find(|&it| cib.attr(it, "uname") == Some(node))?;
    cib.children(cib.path(state, &["lrm", "lrm_resources"])?).find(|&it| cib.id(it) == Some(name))
}

fn entries(cib: &Document, place: &Place) -> impl Iterator<Item = XmlNode> {
    history(cib, place).into_iter().flat_map(|it| cib.children(it))
}

fn is_probe(cib: &Document, entry: XmlNode) -> bool {
    cib.attr(entry, "operation") == Some("monitor") && cib.attr(entry, "interval") == Some("0")
}

fn is_pending(cib: &Document, entry: XmlNode) -> bool {
    cib.attr(entry, "op-status") == Some("-1")
}
