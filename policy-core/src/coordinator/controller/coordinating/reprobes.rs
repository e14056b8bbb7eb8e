//! The histories that may be outdated by maintenance ([OW-11]).

use crate::coordinator::controller::CibWrite;
use crate::scheduler::Reprobes;
use crate::scheduler::planner::reprobes::REPROBE;
use std::collections::BTreeSet;

/// The lists of the last plan, less what its probes have confirmed. The next coordinator reads them from the CIB.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReprobeLists(Reprobes);

impl ReprobeLists {
    /// Takes the lists of a new plan.
    pub(crate) fn replace(&mut self, reprobes: Reprobes) {
        self.0 = reprobes;
    }

    /// A node has confirmed its history of a resource.
    pub(crate) fn confirm(&mut self, node: &str, resource: &str) {
        self.0.planned.get_mut(node).map(|names| names.remove(resource));
    }

    /// No plan is under way, so an administrator may have changed what its probes have confirmed.
    pub(crate) fn relist(&mut self) {
        for (node, names) in std::mem::take(&mut self.0.when_idle) {
            self.0.later.entry(node).or_default().extend(names);
        }
    }

    /// The write that brings the lists in the CIB up to date, unless they are.
    pub(crate) fn take_write(&mut self) -> Option<CibWrite> {
        let mut lists = self.0.later.clone();
        for (node, names) in self.0.planned.iter().filter(|(_, names)| !names.is_empty()) {
            lists.entry(node.clone()).or_default().extend(names.iter().cloned());
        }
        let recorded = &self.0.recorded;
        if lists == *recorded {
            return None;
        }
        let changed = lists.keys().chain(recorded.keys()).filter(|&node| lists.get(node) != recorded.get(node));
        let write = CibWrite::merge("status", |doc, root| {
            for node in changed.collect::<BTreeSet<_>>() {
                let names: Vec<&str> = lists.get(node).into_iter().flatten().map(String::as_str).collect();
                doc.append_with(root, "node_state", &[("id", node), (REPROBE, &names.join(" "))]);
            }
        });
        self.0.recorded = lists;
        Some(write)
    }
}
