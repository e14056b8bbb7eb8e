//! Keeps the history of a remote node in order when its connection moves, and correct when partitions merge.
//!
//! The scheduler compares call ids only between entries with the same `on_node`, and otherwise their times. So results
//! name the remote node, and a member that takes the connection over continues the numbers in the CIB ([CT-7.8]).
//!
//! A member reports its own history in every join. That of a remote node is only in the CIB, and the copy that wins may
//! lack what was done over this node's connections meanwhile.

use super::join_history::REFRESH;
use super::lrm::Lrm;
use super::record::{Record, ResourceHistory, WITHOUT_HISTORY, op_status};
use super::{CibWrite, Controller, WriteEnd};
use crate::scheduler::graph::Place;
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeMap;

/// What the CIB has of a remote node when a member takes its connection over.
#[derive(Clone, Debug, Default)]
pub(super) struct Handover {
    last_call: u32,
    /// The time of the last result of each recurring operation, by call id. Its results are ordered by that.
    changed: BTreeMap<u32, u64>,
    /// Whether its executor has run an operation; `None` if the driver has not passed the CIB.
    has_results: Option<bool>,
    is_fenced: bool,
}

impl Handover {
    fn read(cib: &Document, state: XmlNode) -> Self {
        let mut handover = Handover { is_fenced: is_fenced(cib, state), ..Handover::default() };
        let mut has_results = false;
        for (entry, call) in cib.descendants(state).filter_map(|entry| Some((entry, call_of(cib, entry)?))) {
            handover.last_call = handover.last_call.max(call);
            has_results |= call > 0
                && cib.attr(entry, "operation") != Some("asyncmon")
                && cib.attr(entry, "op-status").and_then(|it| it.parse().ok()) == Some(op_status::DONE);
            let time = cib.attr(entry, "last-rc-change").and_then(|time| time.parse::<u64>().ok());
            if let Some(time) = time.filter(|_| cib.attr(entry, "interval") != Some("0")) {
                let last = handover.changed.entry(call).or_default();
                *last = time.max(*last);
            }
        }
        Handover { has_results: Some(has_results), ..handover }
    }

    /// Whether the status is about an earlier process than the executor that expects this call id. Without the
    /// CIB, that is judged by whether the process `is_younger` than the node's membership.
    pub(super) fn is_outdated(&self, next_call: u32, is_younger: bool) -> bool {
        self.is_fenced || (self.has_results.unwrap_or(is_younger) && next_call <= 1)
    }

    /// The first call id after those in the history.
    pub(super) fn next_call(&self) -> u32 {
        self.last_call + 1
    }

    /// When the result of a recurring operation last changed; 0 if that is not known.
    pub(super) fn changed(&self, call: u32) -> u64 {
        self.changed.get(&call).copied().unwrap_or(0)
    }
}

/// The call id of an entry, unless it is pending or has a placeholder.
fn call_of(cib: &Document, entry: XmlNode) -> Option<u32> {
    cib.attr(entry, "call-id")?.parse().ok().filter(|&call| i64::from(call) < WITHOUT_HISTORY)
}

fn is_fenced(cib: &Document, state: XmlNode) -> bool {
    cib.attr(state, "node_fenced").is_some_and(|time| time != "0")
}

fn states(cib: &Document) -> impl Iterator<Item = XmlNode> {
    cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status))
}

/// Whether a history in the CIB has the last result, or a later one.
fn is_current(cib: &Document, history: XmlNode, remembered: &ResourceHistory) -> bool {
    let last = [&remembered.last, &remembered.last_failure].into_iter().flatten().map(|record| record.call_id).max();
    let call = |entry| cib.attr(entry, "call-id")?.parse::<i64>().ok();
    let newest = cib.children(history).filter_map(call).max();
    // All results of a monitor have the same call id, so an earlier success does not stand for its failure.
    let failure = remembered.last_failure.as_ref().filter(|failure| failure.operation.interval_ms > 0);
    let lacks_failure = failure.is_some_and(|failure| {
        let mut same_call = cib.children(history).filter(|&entry| call(entry) == Some(failure.call_id)).peekable();
        let is_failure = |entry| cib.id(entry).is_some_and(|id| id.ends_with("_last_failure_0"));
        last == Some(failure.call_id) && same_call.peek().is_some() && !same_call.any(is_failure)
    });
    newest >= last && !lacks_failure
}

/// Whether a history has a call id that this connection has not reached. It is of an earlier boot, and would count as
/// newer than the coming results.
fn is_of_other_sequence(lrm: &Lrm, cib: &Document, history: XmlNode) -> bool {
    let of_host = cib.children(history).filter(|&entry| cib.attr(entry, "on_node") == Some(&lrm.place.name));
    of_host.filter_map(|entry| call_of(cib, entry)).any(|call| call >= lrm.next_call)
}

fn history_path(lrm: &Lrm, resource: &str) -> String {
    format!("/cib/status/node_state[@id='{}']//lrm_resource[@id='{resource}']", lrm.place.uuid)
}

impl Controller {
    /// Reads the status of a remote node whose connection is taken over. Call it before
    /// [`RemoteInput::Connected`](super::RemoteInput::Connected).
    #[doc(hidden)]
    pub fn read_remote_history(&mut self, remote: &str, cib: &Document) {
        let state = states(cib).find(|&state| cib.id(state) == Some(remote));
        if let Some((connection, state)) = self.connections.get_mut(remote).zip(state) {
            connection.handover = Handover::read(cib, state);
        }
    }

    /// The `on_node` of an entry. One without a call id names the member from which its result is expected.
    pub(super) fn on_node<'a>(&'a self, place: &'a Place, record: &Record) -> &'a str {
        if record.call_id < 0 { &self.me.name } else { self.numbered_by(place) }
    }

    /// The node to whose sequence the call ids of a history belong. Pacemaker's nodes always name themselves.
    fn numbered_by<'a>(&'a self, place: &'a Place) -> &'a str {
        if self.compatibility.is_beside_pacemaker() { &self.me.name } else { &place.name }
    }

    /// Corrects the histories of connected remote nodes in the CIB that this node has taken from another one. Call it
    /// before [`Controller::handle_foreign_copy`].
    pub fn renew_remote_histories(&mut self, cib: &Document) {
        let mut writes = Vec::new();
        for state in states(cib) {
            let Some(lrm) = cib.id(state).and_then(|id| self.remote_lrms.get(id)) else { continue };
            let name = &lrm.place.name;
            let is_up = self.missing_connection(Some(name)).is_none();
            if is_up && is_fenced(cib, state) && !self.compatibility.is_beside_pacemaker() {
                writes.push(self.remote_state(name, &[("node_fenced", 0)], "remote_node_up"));
            }
            let all = cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all));
            let histories: BTreeMap<&str, XmlNode> = all.filter_map(|one| Some((cib.id(one)?, one))).collect();
            for (resource, remembered) in &lrm.remembered {
                // Without a history, it is probed.
                let Some(&history) = histories.get(resource.as_str()) else { continue };
                let renewal = (!is_current(cib, history, remembered)).then(|| self.renewal(lrm, resource, remembered));
                let is_kept = !matches!(renewal, Some(CibWrite::Delete { .. }));
                writes.extend(renewal);
                // The copy may lack its entry, and a renewal overwrites that with the result before it.
                if let Some(pending) = Self::in_flight(lrm, resource).filter(|_| is_kept) {
                    writes.push(self.history_write([(&lrm.place, &pending)]));
                }
            }
            let is_outdated = |resource: &str, history| {
                self.has_forgotten(lrm, resource, cib, history) || (is_up && is_of_other_sequence(lrm, cib, history))
            };
            for (resource, _) in histories.iter().filter(|(resource, one)| is_outdated(resource, **one)) {
                // An empty history is probed whatever `resource-discovery` says.
                writes.push(CibWrite::Delete { xpath: format!("{}/lrm_rsc_op", history_path(lrm, resource)) });
            }
        }
        if !writes.is_empty() {
            self.write(writes, WriteEnd::Nothing);
        }
    }

    /// Whether a history has entries of this node, which has deleted its own copy since. They may be outdated, and a
    /// pending one would never get its result.
    fn has_forgotten(&self, lrm: &Lrm, resource: &str, cib: &Document, history: XmlNode) -> bool {
        let first_call = self.connections.get(&lrm.place.name).filter(|it| it.up).map(|it| it.handover.next_call());
        let is_own = |entry| match cib.attr(entry, "on_node") {
            Some(node) if node == lrm.place.name => first_call.is_some_and(|first| call_of(cib, entry) >= Some(first)),
            node => node == Some(&self.me.name),
        };
        lrm.remembered.get(resource).is_none_or(|it| it.last.is_none() && it.last_failure.is_none())
            && cib.children(history).any(is_own)
            && !lrm.operations.values().any(|record| record.operation.resource == resource)
    }

    /// A stop is not written again, but probed: the other partition may have taken the connection and undone it.
    fn renewal(&self, lrm: &Lrm, resource: &str, remembered: &ResourceHistory) -> CibWrite {
        let last = remembered.last.as_ref().filter(|last| last.call_id == remembered.last_call);
        if last.is_some_and(|last| last.operation.task == "stop" || last.operation.is_probe()) {
            return CibWrite::Delete { xpath: history_path(lrm, resource) };
        }
        CibWrite::merge("status", |doc, root| {
            let resources = self.append_history(doc, root, &lrm.place);
            remembered.write(resource, None, doc, resources, self.numbered_by(&lrm.place), REFRESH);
        })
    }
}
