//! Checks that every action that a coordinator orders ends in exactly one way: it is confirmed by its result, or lost
//! by its timer, or lost with its node ([CT-12.1] I5). If it is lost by its timer, there must be a reason: something
//! kept the node or the coordinator from working.
//!
//! A cluster recovers from a missing answer by itself, only late. So without this checker, such a fault would go
//! unnoticed.

use crate::NodeIx;
use agents::standard::RunId;
use policy_core::coordinator::controller::{ActionEnd, Event, State};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How much later than its timer an action may end. Clocks drift, and a process that hung has much to catch up on.
const LATE: Duration = Duration::from_secs(30);
/// An agent that runs for longer than this counts as hanging.
const LONG: Duration = Duration::from_secs(60);
/// A node that is without a working ring for longer than this cannot answer in time.
const WITHOUT_RING: Duration = Duration::from_secs(30);

/// An action that was ordered and has not ended.
#[derive(Clone, Debug)]
struct PendingAction {
    asked: Duration,
    due: Option<Duration>,
    node: String,
    /// The key of its operation.
    key: String,
}

/// An action, by its coordinator, transition and number.
type ActionId = (NodeIx, i64, u32);

/// All actions that have not ended, and everything that may delay them.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingActions {
    open: BTreeMap<ActionId, PendingAction>,
    /// Those that have a timer, by the time at which they are overdue.
    deadlines: BTreeSet<(Duration, ActionId)>,
    /// When something last kept a machine from working, by name.
    disturbed: BTreeMap<String, Duration>,
    /// Agents that hang, by machine and run, with their resource.
    hanging: BTreeMap<(String, RunId), String>,
    /// When an agent of a resource last stopped hanging on a machine.
    hung: BTreeMap<(String, String), Duration>,
    /// Machines that hang.
    paused: BTreeSet<String>,
    /// Since when nodes have been forming a ring.
    forming: BTreeMap<NodeIx, Duration>,
}

impl PendingActions {
    /// Something keeps a machine from working until this time, or its clock has jumped.
    pub(crate) fn disturb(&mut self, until: Duration, machine: &str) {
        let last = self.disturbed.entry(machine.to_owned()).or_default();
        *last = until.max(*last);
    }

    /// A machine is paused or resumed.
    pub(crate) fn set_paused(&mut self, now: Duration, machine: &str, paused: bool) {
        self.disturb(now, machine);
        match paused {
            true => self.paused.insert(machine.to_owned()),
            false => self.paused.remove(machine),
        };
    }

    /// Notes whether a node's ring delivers messages.
    pub(crate) fn note_ring(&mut self, now: Duration, at: NodeIx, machine: &str, is_settled: bool) {
        if is_settled {
            self.forming.remove(&at);
        } else if *self.forming.entry(at).or_insert(now) + WITHOUT_RING < now {
            self.disturb(now, machine);
        }
    }

    /// An agent's run has begun.
    pub(crate) fn run_begins(
        &mut self,
        now: Duration,
        machine: &str,
        run: RunId,
        resource: &str,
        ends: Option<Duration>,
    ) {
        if ends.is_none_or(|ends| ends > now + LONG) {
            self.hanging.insert((machine.to_owned(), run), resource.to_owned());
        }
    }

    /// An agent's run has ended, or was killed.
    pub(crate) fn run_ends(&mut self, now: Duration, machine: &str, run: RunId) {
        if self.hanging.is_empty() {
            return;
        }
        if let Some(resource) = self.hanging.remove(&(machine.to_owned(), run)) {
            self.hung.insert((machine.to_owned(), resource), now);
        }
    }

    /// A machine's software has ended, and the graph that it executed with it.
    pub(crate) fn down(&mut self, now: Duration, at: NodeIx, machine: &str) {
        self.set_paused(now, machine, false);
        self.hanging.retain(|(m, _), _| m != machine);
        self.forget(at);
    }

    /// The executor of a remote host has ended. The host answers nothing until that is started again.
    pub(crate) fn executor_down(&mut self, now: Duration, machine: &str) {
        self.set_paused(now, machine, true);
        self.hanging.retain(|(m, _), _| m != machine);
    }

    /// A node is no longer the coordinator, or begins a new graph, which takes care of actions that have not ended.
    pub(crate) fn forget(&mut self, at: NodeIx) {
        self.open.retain(|(a, ..), _| *a != at);
        self.deadlines.retain(|(_, (a, ..))| *a != at);
    }

    fn end(&mut self, name: ActionId) -> Option<PendingAction> {
        let pending = self.open.remove(&name)?;
        if let Some(due) = pending.due {
            self.deadlines.remove(&(due, name));
        }
        Some(pending)
    }

    /// Checks an event of the controller on the machine `me`. Returns the violation, if any.
    pub(crate) fn on_event(&mut self, now: Duration, at: NodeIx, me: &str, event: &Event) -> Option<String> {
        match event {
            Event::Initiating { number, action, operation_key, node, awaited: true, within, .. } => {
                let due = within.map(|within| now + within + LATE);
                let pending = PendingAction { asked: now, due, node: node.clone(), key: operation_key.clone() };
                let name = (at, *number, *action);
                let before = self.end(name);
                self.deadlines.extend(due.map(|due| (due, name)));
                self.open.insert(name, pending);
                before.map(|f| format!("{me} asks for {} on {} twice in transition {number}", f.key, f.node))
            }
            Event::ActionEnded { number, action, end } => {
                let Some(pending) = self.end((at, *number, *action)) else {
                    return Some(format!("action {action} of transition {number} of {me} ends a second time"));
                };
                self.unexplained(me, &pending, *end)
            }
            Event::TransitionEnd { number, .. } => {
                let left = self.open.iter().find(|((a, n, _), _)| *a == at && n == number);
                left.map(|(_, f)| format!("transition {number} of {me} ends before {} on {} does", f.key, f.node))
            }
            Event::StateTransition { from: State::Election, to: State::Integration } => {
                self.forget(at);
                None
            }
            _ => None,
        }
    }

    /// Reports an action that was lost although nothing kept its node from answering.
    fn unexplained(&self, me: &str, pending: &PendingAction, end: ActionEnd) -> Option<String> {
        let unexplained = end == ActionEnd::Lost
            && !self.kept(&pending.node, pending.asked)
            && !self.kept(me, pending.asked)
            && !self.agent_hung(pending);
        let (key, node) = (&pending.key, &pending.node);
        unexplained.then(|| {
            let asked = pending.asked.as_secs_f64();
            format!("{me} lost {key} on {node}, asked for at {asked:.3}s, though nothing kept {node} from answering")
        })
    }

    fn kept(&self, machine: &str, since: Duration) -> bool {
        self.paused.contains(machine) || self.disturbed.get(machine).is_some_and(|&at| at >= since)
    }

    fn agent_hung(&self, pending: &PendingAction) -> bool {
        let of = |resource: &str| pending.key.strip_prefix(resource).is_some_and(|rest| rest.starts_with(['_', ':']));
        self.hanging.iter().any(|((machine, _), resource)| *machine == pending.node && of(resource))
            || self.hung.iter().any(|((m, resource), &at)| *m == pending.node && of(resource) && at >= pending.asked)
    }

    /// Call this after every input to a node. Reports an action that its timer should have ended.
    pub(crate) fn overdue(&mut self, now: Duration, at: NodeIx, me: &str) -> Option<String> {
        let &(due, name) = self.deadlines.iter().take_while(|(due, _)| *due < now).find(|(_, name)| name.0 == at)?;
        self.deadlines.remove(&(due, name));
        let pending = self.open.get(&name)?;
        // The timer of a suspended coordinator runs late, so the action has yet to end.
        if self.kept(me, pending.asked) {
            return None;
        }
        Some(format!("{} on {}, asked for by {me}, never ended", pending.key, pending.node))
    }
}
