//! Changes of the status that a real cluster makes, and `crm_simulate` leaves out.

use super::Copy;
use super::state::Target;
use crate::display::report::Report;
use crate::scheduler::graph::Action;
use crate::scheduler::model::{Element, Model, NodeIx};
use cib_core::rules::{parse_boolean, parse_integer};

impl Copy<'_> {
    pub(crate) fn state_of(&mut self, m: &Model, node: NodeIx) -> Option<Element> {
        self.node_state(m.node_name(node), Some(m.text(m[node].id))).ok()
    }

    /// Sets the state of a member. It loses its history when it is shut down, and when it comes back.
    pub(crate) fn declare_node(&mut self, m: &Model, node: NodeIx, target: Target, origin: &str) {
        if m[node].is_remote_type() {
            return;
        }
        let Some(state) = self.state_of(m, node) else { return };
        let was_away = self.cib.attr(state, "in_ccm").and_then(parse_boolean) == Some(false);
        if target == Target::Down || target == Target::Up && was_away {
            self.forget(state);
        }
        self.set_state(state, target, origin);
    }

    /// Removes one history from a node's state.
    pub(crate) fn forget_history(&mut self, state: Element, history: Element) {
        self.cib.remove(history);
        self.histories.remove(&state);
    }

    /// Does what a real cluster does for these actions, and `crm_simulate` leaves out. Otherwise the next plan would
    /// have them again.
    pub(crate) fn tidy_up<'g>(&mut self, m: &Model, actions: impl Iterator<Item = &'g Action>) {
        for action in actions {
            let Some(node) = action.element.node.as_ref().and_then(|node| m.node(&node.name)) else { continue };
            let resource = action.primitive.as_ref().map_or("", |primitive| &primitive.id);
            let mut remove = |ids: &[String]| {
                for id in ids {
                    let history =
                        self.state_of(m, node).and_then(|state| self.cib.path(state, &["lrm", "lrm_resources"]));
                    if let Some(entry) = history.and_then(|history| self.cib.find_id(history, id)) {
                        self.cib.remove(entry);
                    }
                }
            };
            match action.element.operation.as_str() {
                "cancel" => {
                    let interval = action.attribute("CRM_meta_interval").unwrap_or_default();
                    remove(&[action.element.key.clone(), format!("{resource}_cancel_{interval}")]);
                }
                "delete" | "lrm_delete" if m.resource(resource).is_none_or(|r| m[r].assigned_node() != Some(node)) => {
                    remove(&[resource.to_owned()]);
                    self.histories.clear();
                }
                "clear_failcount" => {
                    if let Some(state) = self.state_of(m, node) {
                        self.forget_failures(state, resource);
                    }
                }
                "do_shutdown" => self.declare_node(m, node, Target::Down, "declared"),
                "stonith" if action.meta("stonith_action") == Some("on") => self.mark_unfenced(m, node, action),
                _ => {}
            }
        }
    }

    /// Records the time of an unfencing, and the digests of the devices that it used.
    fn mark_unfenced(&mut self, m: &Model, node: NodeIx, action: &Action) {
        let Some(state) = self.state_of(m, node) else { return };
        // The time 0 means "never".
        self.add_transient(state, "#node-unfenced", &self.clock.max(1).to_string(), &mut Report::new());
        for (name, meta) in [("#digests-all", "digests_all"), ("#digests-secure", "digests_secure")] {
            if let Some(value) = action.meta(meta) {
                self.add_transient(state, name, value, &mut Report::new());
            }
        }
    }

    /// Removes the fail counts of a resource, and the entries of its last failure. An earlier stop or probe goes too:
    /// it would pass for proof that the resource does not run. Returns whether there was anything to remove.
    pub(crate) fn forget_failures(&mut self, state: Element, resource: &str) -> bool {
        let cib = &*self.cib;
        let failure = cib.find_id(state, &format!("{resource}_last_failure_0"));
        let call = |entry| cib.attr(entry, "call-id").and_then(parse_integer);
        let says_stopped = |n| cib.attr(n, "operation") == Some("stop") || cib.attr(n, "rc-code") == Some("7");
        // A probe that has found the resource healthy is recorded as a failure, too. Its other entry has the role.
        let is_healthy = |n| {
            let [operation, interval, rc] = ["operation", "interval", "rc-code"].map(|it| cib.attr(n, it));
            operation == Some("monitor") && interval == Some("0") && matches!(rc, Some("0" | "8"))
        };
        let counters = [format!("fail-count-{resource}#"), format!("last-failure-{resource}#")];
        let traces = cib.descendants(state).filter(|&n| match cib.attr(n, "name") {
            Some(name) => counters.iter().any(|counter| name.starts_with(counter)),
            None if is_healthy(n) => failure == Some(n),
            None => failure.is_some_and(|failure| {
                cib.parent(n) == cib.parent(failure)
                    && (call(n) == call(failure) || call(n) < call(failure) && says_stopped(n))
            }),
        });
        let traces: Vec<_> = traces.collect();
        traces.iter().rev().for_each(|&trace| self.cib.remove(trace));
        !traces.is_empty()
    }
}
