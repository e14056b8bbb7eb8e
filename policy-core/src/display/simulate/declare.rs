//! Writes the history that would have led to a declared state.

use super::Copy;
use super::record::Outcome;
use super::state::{Agent, Target};
use crate::display::report::Report;
use crate::display::report::displayed_id;
use crate::scheduler::graph::Action;
use crate::scheduler::model::{Element, Model, NodeIx, ResourceIx, Symbol, Task, TextMap};
use crate::scheduler::status::digest::digests;
use cib_core::rules::{parse_boolean, parse_integer};

/// The declared state of a service on one node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Condition {
    Running,
    Promoted,
    Stopped,
    Failed,
    FailedToStart,
    FailedToStop,
    CleanedUp,
    PromotionScore(i32),
    /// The lowest promotion score, unless it has one.
    FitUnlessScored,
}

const SUCCESS: i32 = 0;
const ERROR: i32 = 1;
/// The interval of the monitor that finds a failure, where none is configured.
const NOT_RECURRING: u32 = 0;

impl Copy<'_> {
    fn state_of(&mut self, m: &Model, node: NodeIx) -> Option<Element> {
        self.node_state(m.node_name(node), Some(m.text(m[node].id))).ok()
    }

    /// Sets the state of a member. It loses its history when it is shut down, and when it comes back.
    pub(crate) fn declare_node(&mut self, m: &Model, node: NodeIx, target: Target) {
        if m[node].is_remote_type() {
            return;
        }
        let Some(state) = self.state_of(m, node) else { return };
        let was_away = self.cib.attr(state, "in_ccm").and_then(parse_boolean) == Some(false);
        if target == Target::Down || target == Target::Up && was_away {
            self.forget(state);
        }
        self.set_state(state, target, "declared");
    }

    pub(crate) fn declare(&mut self, m: &mut Model, r: ResourceIx, node: NodeIx, condition: Condition) {
        let Some(state) = self.state_of(m, node) else { return };
        let name = displayed_id(m, r).to_owned();
        let score = format!("master-{name}");
        match condition {
            Condition::Running => self.happened(m, r, node, (Task::Start, 0), SUCCESS),
            Condition::Promoted => self.happened(m, r, node, (Task::Promote, 0), SUCCESS),
            Condition::Stopped => self.happened(m, r, node, (Task::Stop, 0), SUCCESS),
            Condition::FailedToStart => self.happened(m, r, node, (Task::Start, 0), ERROR),
            Condition::FailedToStop => self.happened(m, r, node, (Task::Stop, 0), ERROR),
            Condition::Failed => {
                let mut monitors = m[r].ops().map(|op| &m[op]).filter(|op| op.name == Task::Monitor && op.enabled);
                let interval = monitors.find(|op| op.interval_ms > 0).map_or(NOT_RECURRING, |op| op.interval_ms);
                self.happened(m, r, node, (Task::Monitor, interval), ERROR);
            }
            Condition::CleanedUp => self.forget_failures(state, &name),
            Condition::PromotionScore(value) => {
                self.add_transient(state, &score, &value.to_string(), &mut Report::new())
            }
            Condition::FitUnlessScored => {
                let is_scored = self.transient(state, &score).is_some() || is_configured(m, node, &score);
                if !is_scored {
                    self.add_transient(state, &score, "1", &mut Report::new());
                }
            }
        }
    }

    /// Records an operation, with its interval in milliseconds, as if it had run with the current parameters.
    fn happened(&mut self, m: &mut Model, r: ResourceIx, node: NodeIx, operation: (Task, u32), rc: i32) {
        let digest = digests(m, r, node, operation, None, &TextMap::new()).all.hash;
        let (task, fatal) = match operation {
            (Task::Start, _) => ("start", m.options.start_failure_is_fatal),
            (Task::Stop, _) => ("stop", true),
            (Task::Promote, _) => ("promote", false),
            // As `crm_resource --fail` records it.
            (_, NOT_RECURRING) => ("asyncmon", false),
            _ => ("monitor", false),
        };
        let (resource, report) = (displayed_id(m, r), &mut Report::new());
        let text = |symbol: Option<Symbol>| symbol.map(|symbol| m.text(symbol));
        let agent = Agent { class: text(m[r].class), provider: text(m[r].provider), kind: text(m[r].agent) };
        let Some(state) = self.state_of(m, node) else { return };
        let Some(history) = self.history(state, &[resource, m.id(r)], resource, agent, report) else { return };
        self.add_failure(state, resource, task, operation.1, rc, fatal, report);
        let outcome = Outcome {
            resource,
            task,
            interval_ms: operation.1,
            rc,
            expected: SUCCESS,
            exit_reason: "",
            node: m.node_name(node),
            notify: None,
            migration: None,
            digest: Some(&digest),
        };
        self.record(history, &outcome);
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
                }
                "clear_failcount" => {
                    if let Some(state) = self.state_of(m, node) {
                        self.forget_failures(state, resource);
                    }
                }
                "do_shutdown" => self.declare_node(m, node, Target::Down),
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
    /// it would pass for proof that the resource does not run.
    fn forget_failures(&mut self, state: Element, resource: &str) {
        let cib = &*self.cib;
        let failure = cib.find_id(state, &format!("{resource}_last_failure_0"));
        let call = |entry| cib.attr(entry, "call-id").and_then(parse_integer);
        let says_stopped = |n| cib.attr(n, "operation") == Some("stop") || cib.attr(n, "rc-code") == Some("7");
        let counters = [format!("fail-count-{resource}#"), format!("last-failure-{resource}#")];
        let traces = cib.descendants(state).filter(|&n| match cib.attr(n, "name") {
            Some(name) => counters.iter().any(|counter| name.starts_with(counter)),
            None => failure.is_some_and(|failure| {
                cib.parent(n) == cib.parent(failure)
                    && (call(n) == call(failure) || call(n) < call(failure) && says_stopped(n))
            }),
        });
        traces.collect::<Vec<_>>().into_iter().rev().for_each(|trace| self.cib.remove(trace));
    }
}

/// Whether the configuration gives a node this attribute.
fn is_configured(m: &Model, node: NodeIx, attribute: &str) -> bool {
    let cib = &m.config;
    let element = cib.descendants(cib.root()).find(|&n| cib.attr(n, "uname") == Some(m.node_name(node)));
    element.is_some_and(|element| cib.descendants(element).any(|n| cib.attr(n, "name") == Some(attribute)))
}
