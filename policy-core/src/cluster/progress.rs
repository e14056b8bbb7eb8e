//! The reports of a program that carries out steps.

use super::active_plan::{ActivePlan, DIGEST, Stage};
use super::declaration::{Call, Fact};
use super::error::require;
use super::history::{self, ERROR, History, Membership, ORIGIN};
use super::status::Status;
use super::{Cluster, ClusterError, Time};
use crate::Step;
use crate::coordinator::controller::{Record, op_status};
use crate::display::simulate::Target;
use crate::scheduler::graph::{Action, ElementKind};
use crate::scheduler::model::NodeIx;
use cib_core::XmlNode;
use serde::{Deserialize, Serialize};

/// What a service does on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Role {
    /// It does not run.
    Stopped,
    /// It runs, and is not promoted.
    Running,
    /// It runs as the primary of a promotable clone.
    Promoted,
}

/// How a [`Step`] has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum StepResult {
    /// The step has done what the plan expects. For a probe, that is to find nothing.
    Ok,
    /// The step has failed, or the service is broken. It may still run.
    Failed,
    /// The step has no result, and will have no further effect. That counts as a failure.
    TimedOut,
    /// The service is healthy, and has this role. It is the result of a probe or a monitor.
    Found(Role),
}

/// # Carrying out steps
impl Cluster {
    /// A step from [`Plan::ready`](crate::Plan::ready) is about to begin. Until it has [`ended`](Self::ended), no plan
    /// offers it again, or anything that depends on it. Save the cluster before the step has any effect.
    ///
    /// A [`Step::Monitor`] is in effect from then on, and nothing waits for its results.
    pub fn begun(&mut self, step: &Step, now: impl Into<Time>) {
        self.push(Call::Fact(Fact::Step { step: step.clone(), result: None, now: now.into().0 }));
    }

    /// A step has ended, or a monitor has made a check. Report each result once.
    ///
    /// It counts if the step is under way or the monitor is in effect. It also counts if the step is ready, unless
    /// [`begun`](Self::begun) has ever been called for an equal one. Any other result is ignored, and so is one from
    /// before its node was fenced. If that could be the result of an equal step that is under way, and would show a
    /// service stopped or a node fenced, the step is ready again.
    pub fn ended(&mut self, step: &Step, result: StepResult, now: impl Into<Time>) {
        self.push(Call::Fact(Fact::Step { step: step.clone(), result: Some(result), now: now.into().0 }));
    }
}

impl StepResult {
    /// The status and exit code of an operation that should end with `expected`.
    fn codes(self, operation: &str, expected: i32) -> (i32, i32) {
        match (self, Role::after(operation)) {
            (StepResult::Ok, _) => (op_status::DONE, expected),
            (StepResult::TimedOut, _) => (op_status::TIMEOUT, ERROR),
            (StepResult::Found(role), _) if operation == "monitor" => (op_status::DONE, role.exit_code()),
            (StepResult::Found(role), Some(intended)) if role == intended => (op_status::DONE, expected),
            (StepResult::Found(_) | StepResult::Failed, _) => (op_status::DONE, ERROR),
        }
    }
}

impl Status<'_> {
    /// Records that a step has begun, or has ended with `result`.
    pub(super) fn report(&mut self, step: &Step, result: Option<StepResult>, now: i64) -> Result<(), ClusterError> {
        let Some(name) = step.node() else { return require(false, &step.to_string(), "a step that can be taken") };
        let is_gone = |name: &str, is_known: bool| !is_known && self.memory.was_removed(name);
        let is_planned = self.memory.active_plan.has(step);
        let has_service = |name| is_planned || self.names.resource(name).is_ok() || self.model.resource(name).is_some();
        if is_gone(name, self.model.node(name).is_some())
            || step.service().is_some_and(|it| is_gone(it, has_service(it)))
        {
            return Ok(());
        }
        let node = self.node(name)?;
        let Some(state) = self.copy.state_of(&self.model, node) else { return Ok(()) };
        let is_begun = self.memory.active_plan.find(step, Stage::Begun).is_some();
        if result.is_some() && self.memory.take_overdue(step) && !(is_begun && activates(step.operation())) {
            self.memory.active_plan.offer_again(step);
            return Ok(());
        }
        if Membership::of(self.copy.cib, state) == Membership::Down && !is_planned {
            return Ok(());
        }
        self.copy.clock = now;
        self.memory.active_plan.expire(now);
        let is_recurring = !step.interval().is_zero() && !matches!(step, Step::Cancel { .. });
        match result {
            _ if is_begun => {}
            Some(result) if is_recurring => return self.check(step, result, node, state),
            Some(_) => {
                if self.memory.was_announced(step) || !self.is_ready(step)? {
                    return Ok(());
                }
                self.begin(step, node, state);
            }
            None => {
                if !self.follow_plan_with(step)? {
                    if is_recurring && self.monitor(step, state).is_some() {
                        return Ok(());
                    }
                    let action = self.unplanned(step, node, state)?;
                    self.memory.active_plan.add_unplanned(action);
                }
                if !is_recurring {
                    self.memory.announce(step);
                }
                self.begin(step, node, state);
            }
        }
        result.into_iter().for_each(|result| self.end(step, result, node, state));
        Ok(())
    }

    /// Whether a step may begin now. If it is one of the next plan, that becomes the current one.
    fn is_ready(&mut self, step: &Step) -> Result<bool, ClusterError> {
        if self.memory.active_plan.is_ready(step) {
            return Ok(true);
        }
        Ok(!self.memory.active_plan.is_current() && self.follow_next_plan_if(|next| next.is_ready(step))?)
    }

    /// Whether the current plan or the next one has this step. In the second case, that plan becomes the current one.
    fn follow_plan_with(&mut self, step: &Step) -> Result<bool, ClusterError> {
        let has_step = |active_plan: &ActivePlan| active_plan.find(step, Stage::Waiting).is_some();
        Ok(has_step(&self.memory.active_plan) || self.follow_next_plan_if(has_step)?)
    }

    fn follow_next_plan_if(&mut self, is_wanted: impl Fn(&ActivePlan) -> bool) -> Result<bool, ClusterError> {
        // The planner reads the replicas from the document.
        self.memory.write(self.copy.cib);
        let next = self.memory.active_plan.with_next_plan(self.copy.cib, self.origin, self.copy.clock)?;
        let follows = is_wanted(&next);
        if follows {
            self.memory.active_plan = next;
        }
        Ok(follows)
    }

    fn begin(&mut self, step: &Step, node: NodeIx, state: XmlNode) {
        let Some(action) = self.memory.active_plan.begin(step) else { return };
        match action.element.operation.as_str() {
            // The service may be active from now on, also if the node is lost.
            operation if activates(operation) => {
                self.record(state, &action, history::pending(self.copy.clock));
            }
            operation if operation != "cancel" && action.interval_ms() > 0 => {
                self.end(step, StepResult::Ok, node, state)
            }
            _ => {}
        }
    }

    fn end(&mut self, step: &Step, result: StepResult, node: NodeIx, state: XmlNode) {
        let Some(task) = self.memory.active_plan.find(step, Stage::Begun) else { return };
        let (status, rc) = result.codes(&task.action.element.operation, task.action.target_rc());
        let as_expected = rc == task.action.target_rc();
        let Some(action) = self.memory.active_plan.end(step, as_expected) else { return };
        if action.element.kind == ElementKind::Resource && Record::is_recordable(&action.element.operation) {
            self.record(state, &action, history::report(status, rc, self.copy.clock));
            if let (Step::Probe { service, .. }, StepResult::Found(Role::Running)) = (step, result) {
                let found = self.services(service, node).unwrap_or_default();
                found.into_iter().for_each(|r| self.note_found(r, node));
            }
        } else if as_expected && matches!(step, Step::Fence { .. }) {
            self.memory.switch_off(self.model.node_name(node));
            self.copy.set_state(state, Target::Down, ORIGIN);
            self.copy.forget(state);
            if self.model[node].is_remote_type() {
                self.copy.cib.set_attr(state, "remote_node", "true");
            }
        } else if as_expected {
            self.copy.tidy_up(&self.model, std::iter::once(&action));
        }
    }

    /// For a monitor in effect: its expected exit code, its digest, and whether it has failed.
    fn monitor(&mut self, step: &Step, state: XmlNode) -> Option<(i32, String, bool)> {
        let history = History::of(&mut self.copy, state, step.service()?)?;
        let interval = i64::try_from(step.interval().as_millis()).ok()?;
        let entry = history
            .monitors()
            .find(|it| it.text("operation") == step.operation() && it.number("interval") == interval)?;
        Some((i32::try_from(entry.number("rc-code")).ok()?, entry.text(DIGEST).to_owned(), history.has_failed(entry)))
    }

    /// Records the result of a monitor's check. Like a node, it records only changes.
    fn check(&mut self, step: &Step, result: StepResult, node: NodeIx, state: XmlNode) -> Result<(), ClusterError> {
        if self.memory.active_plan.is_ready(step) || self.monitor(step, state).is_none() && self.is_ready(step)? {
            self.begin(step, node, state);
        }
        let Some((expected, digest, has_failed)) = self.monitor(step, state) else { return Ok(()) };
        let (status, rc) = result.codes("monitor", expected);
        if rc != expected && !has_failed && !self.is_changing(step) {
            let mut action = self.unplanned(step, node, state)?;
            set(&mut action, "CRM_meta_op_target_rc", &expected.to_string());
            set(&mut action, DIGEST, &digest);
            self.record(state, &action, history::report(status, rc, self.copy.clock));
            self.memory.active_plan.abort();
        }
        Ok(())
    }

    /// Whether a step under way changes the role of this step's service on its node.
    fn is_changing(&self, step: &Step) -> bool {
        self.memory.active_plan.under_way().any(|other| {
            let changes = Role::after(other.operation()).is_some() || matches!(other, Step::MigrateTo { .. });
            changes && (other.service(), other.node()) == (step.service(), step.node())
        })
    }

    /// The action of a step that no plan has.
    pub(super) fn unplanned(&mut self, step: &Step, node: NodeIx, state: XmlNode) -> Result<Action, ClusterError> {
        let interval_ms = u32::try_from(step.interval().as_millis()).unwrap_or(u32::MAX);
        let mut action = match step.service() {
            Some(service) => {
                let services = self.services(service, node)?;
                let is_named = |r| crate::display::report::displayed_id(&self.model, r) == service;
                require(matches!(services[..], [r] if is_named(r)), service, "a single service")?;
                let mut action = self.action(services[0], node, step.operation(), interval_ms);
                if step.operation() == "monitor" {
                    let role = history::role(&mut self.copy, state, service).filter(|_| interval_ms > 0);
                    let expected = role.unwrap_or(if interval_ms > 0 { Role::Running } else { Role::Stopped });
                    set(&mut action, "CRM_meta_op_target_rc", &expected.exit_code().to_string());
                }
                action
            }
            None => Action::new(0, ElementKind::Cluster, step.operation(), step.operation())
                .on(self.model.node_name(node), self.model.text(self.model[node].id)),
        };
        match step {
            Step::Cancel { service, .. } => action.element.key = format!("{service}_monitor_{interval_ms}"),
            Step::ClearFailures { .. } => action.element.kind = ElementKind::Cluster,
            _ => {}
        }
        step.meta().into_iter().for_each(|(name, value)| set(&mut action, &format!("CRM_meta_{name}"), value));
        let is_same = Step::of(&action).as_ref() == Some(step);
        require(is_same, &step.to_string(), "a step of this cluster").map(|()| action)
    }
}

/// Whether a service may be active, or promoted, as soon as this operation has begun.
fn activates(operation: &str) -> bool {
    matches!(operation, "start" | "promote" | "migrate_to" | "migrate_from")
}

/// Sets an attribute of an action, and keeps them sorted.
pub(super) fn set(action: &mut Action, name: &str, value: &str) {
    match action.attributes.binary_search_by(|(other, _)| other.as_str().cmp(name)) {
        Ok(at) => action.attributes[at].1 = value.to_owned(),
        Err(at) => action.attributes.insert(at, (name.to_owned(), value.to_owned())),
    }
}
