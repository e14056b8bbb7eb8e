//! Probes that check a history at the end of maintenance ([OW-11]).
//!
//! Their results are not recorded. They would replace the entry of the start, by which the scheduler knows that a
//! parameter has changed since.

use super::{CibWrite, Controller, Operation, Report, WriteEnd, op_status};
use crate::scheduler::Reprobes;
use crate::scheduler::planner::reprobes::{IN_MAINTENANCE, LEAVING, REPROBE};
use std::collections::BTreeSet;

impl Operation {
    /// Whether it is a probe that checks a history.
    pub(super) fn is_reprobe(&self) -> bool {
        self.is_probe() && self.meta(REPROBE).is_some()
    }
}

impl Controller {
    /// Records which histories may be outdated. Call it before the graph of that plan is passed on.
    #[doc(hidden)]
    pub fn handle_reprobes(&mut self, reference: u64, reprobes: Reprobes) {
        if self.schedule.expects(reference) {
            self.reprobes = reprobes;
            self.write_reprobes();
        }
    }

    /// As coordinator: a node has confirmed its history of a resource.
    pub(super) fn note_reprobe(&mut self, node: &str, resource: &str) {
        self.reprobes.planned.get_mut(node).map(|names| names.remove(resource));
    }

    /// No plan is under way, so an administrator may have changed what its probes have confirmed.
    pub(super) fn relist_reprobes(&mut self) {
        for (node, names) in std::mem::take(&mut self.reprobes.when_idle) {
            self.reprobes.later.entry(node).or_default().extend(names);
        }
    }

    /// Brings the lists in the CIB up to date.
    pub(super) fn write_reprobes(&mut self) {
        let mut lists = self.reprobes.later.clone();
        for (node, names) in self.reprobes.planned.iter().filter(|(_, names)| !names.is_empty()) {
            lists.entry(node.clone()).or_default().extend(names.iter().cloned());
        }
        let recorded = &self.reprobes.recorded;
        if lists == *recorded {
            return;
        }
        let changed = lists.keys().chain(recorded.keys()).filter(|&node| lists.get(node) != recorded.get(node));
        let write = CibWrite::merge("status", |doc, root| {
            for node in changed.collect::<BTreeSet<_>>() {
                let names: Vec<&str> = lists.get(node).into_iter().flatten().map(String::as_str).collect();
                doc.append_with(root, "node_state", &[("id", node), (REPROBE, &names.join(" "))]);
            }
        });
        self.reprobes.recorded = lists;
        self.write(vec![write], WriteEnd::Nothing);
    }

    /// Answers such a probe. A history that it contradicts is deleted, so that an ordinary probe follows.
    /// Returns `false` for a result that has to be recorded instead.
    pub(super) fn end_reprobe(&mut self, operation: &Operation, report: &Report) -> bool {
        if !operation.is_reprobe() {
            return false;
        }
        let history = self.lrm(operation.remote.as_deref()).and_then(|lrm| lrm.remembered.get(&operation.resource));
        let expects_stopped = operation.target_rc == 7;
        let is_leaving = operation.meta(IN_MAINTENANCE) == Some(LEAVING);
        let rc = match (report.op_status, report.rc) {
            // Only the history of a migration's source shows it here, and that may be deleted.
            _ if !expects_stopped && history.is_some_and(|it| it.shows_stopped()) => 1,
            (op_status::DONE, 0 | 190) => 0,
            (op_status::DONE, 8 | 191) => 8,
            (_, 9) => 1,
            (op_status::DONE, 7) if is_leaving => 7,
            // The administrator may have stopped it, or be replacing its agent.
            _ if operation.meta(IN_MAINTENANCE).is_some() && !(is_leaving && expects_stopped) => operation.target_rc,
            (op_status::NOT_CONNECTED, _) if !expects_stopped => return false,
            // It does not run, or cannot: invalid parameter, not installed, not configured.
            (_, 2 | 5 | 6 | 7) if expects_stopped => 7,
            _ => 1,
        };
        if rc != operation.target_rc {
            self.clear_for_probe(operation.remote.as_deref(), &operation.agent);
        }
        self.reply(operation, Report { rc, ..Report::default() });
        true
    }
}
