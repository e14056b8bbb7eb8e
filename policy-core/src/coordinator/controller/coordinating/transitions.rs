//! The current transition, and superseded ones whose actions have not ended ([CT-5.16]).

use super::Abort;
use crate::coordinator::controller::{ActionEnd, Event};
use crate::coordinator::transition::{Completion, Limits, Occupancy, Progress, Transition};
use crate::scheduler::graph::Action;
use std::collections::BTreeMap;
use std::time::Duration;

/// An action counts as slow after this long. Waiting for quicker ones costs less than an additional plan.
const SLOW: Duration = Duration::from_millis(500);

/// An action of a transition. Each transition numbers its actions anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ActionRef {
    pub(crate) transition: i64,
    pub(crate) id: u32,
}

impl ActionRef {
    pub(crate) fn of(transition: &Transition, action: &Action) -> Self {
        ActionRef { transition: transition.number(), id: action.element.id }
    }
}

/// What a pass over a transition has done.
pub(crate) enum Advance {
    /// These actions are to be started.
    Fired(Vec<u32>),
    /// It waits for results.
    Pending,
    /// It is complete, as this event says.
    Ended(Event),
}

/// The transitions of a coordinator. Only the newest may be active: the others are superseded, and are dropped as soon
/// as they are complete.
#[derive(Clone, Debug)]
pub(crate) struct Transitions {
    /// The newest one, which may be complete or superseded.
    current: Transition,
    earlier: Vec<Transition>,
    /// The names of their saved inputs, by number.
    sources: BTreeMap<i64, String>,
    /// When each action in flight was sent.
    sent: BTreeMap<ActionRef, Duration>,
    /// Whether an action has ended on which withheld ones may depend.
    needs_plan: bool,
}

impl Default for Transitions {
    fn default() -> Self {
        let (earlier, sources, sent) = Default::default();
        Transitions { current: Transition::blank(), earlier, sources, sent, needs_plan: false }
    }
}

impl Transitions {
    pub(super) fn begin(&mut self, transition: Transition, source: String) {
        // Two active transitions could each start the same resource.
        debug_assert!(self.running().all(Transition::is_superseded), "a graph begins beside an active one");
        self.sources.insert(transition.number(), source);
        let before = std::mem::replace(&mut self.current, transition);
        self.earlier.extend(Some(before).filter(|before| !before.is_complete()));
    }

    /// A transition is complete. Returns the name of its input.
    fn end(&mut self, number: i64) -> String {
        self.earlier.retain(|transition| transition.number() != number);
        self.sent.retain(|action, _| action.transition != number);
        self.sources.remove(&number).unwrap_or_default()
    }

    /// The newest one, which may be complete or superseded.
    pub(crate) fn current(&self) -> &Transition {
        &self.current
    }

    /// Those that are not complete, the oldest first.
    pub(crate) fn running(&self) -> impl Iterator<Item = &Transition> {
        debug_assert!(self.earlier.iter().all(|it| it.is_superseded() && !it.is_complete()));
        self.earlier.iter().chain([&self.current]).filter(|transition| !transition.is_complete())
    }

    pub(crate) fn superseded(&self) -> impl Iterator<Item = &Transition> {
        self.running().filter(|transition| transition.is_superseded())
    }

    pub(crate) fn are_complete(&self) -> bool {
        self.running().next().is_none()
    }

    /// The transition with this number, unless it is complete.
    pub(crate) fn get(&self, number: i64) -> Option<&Transition> {
        self.running().find(|transition| transition.number() == number)
    }

    fn get_mut(&mut self, number: i64) -> Option<&mut Transition> {
        let mut all = self.earlier.iter_mut().chain([&mut self.current]);
        all.find(|transition| transition.number() == number && !transition.is_complete())
    }

    /// A node may no longer take resources, so no start that has waited for a connection must be sent.
    pub(crate) fn hold_back_deferred(&mut self) {
        self.earlier.iter_mut().chain([&mut self.current]).for_each(Transition::hold_back_deferred);
    }

    pub(crate) fn action(&self, at: ActionRef) -> Option<&Action> {
        self.get(at.transition)?.action(at.id)
    }

    pub(crate) fn in_flight(&self) -> impl Iterator<Item = &Action> {
        self.running().flat_map(Transition::in_flight)
    }

    pub(in crate::coordinator) fn occupancy_beside(&self, number: i64) -> Occupancy {
        Occupancy::of(self.running().filter(|other| other.number() != number).flat_map(Transition::in_flight))
    }

    /// When the current transition has a slow action. If it only waits for job slots, it has been slow all along.
    pub(crate) fn slow_from(&self) -> Duration {
        let sent = self.current.in_flight().filter_map(|action| self.sent.get(&ActionRef::of(&self.current, action)));
        sent.min().map_or(Duration::ZERO, |&oldest| oldest + SLOW)
    }

    // --- execution ---------------------------------------------------------------------------------------------------

    /// Whether passes over the current transition may send probes ahead.
    pub(crate) fn send_ahead(&mut self, may: bool) {
        self.current.send_ahead(may);
    }

    /// One pass over a transition, unless it is complete.
    pub(in crate::coordinator) fn pass(&mut self, number: i64, limits: &Limits, others: &Occupancy) -> Option<Advance> {
        let transition = self.get_mut(number)?;
        let pass = transition.pass_beside(limits, others);
        Some(match pass.progress {
            Progress::Active => Advance::Fired(pass.fired),
            Progress::Pending => Advance::Pending,
            Progress::Complete | Progress::Terminated => {
                let (tally, aborted) = (transition.tally(), transition.reason().is_some());
                let (source, terminated) = (self.end(number), pass.progress == Progress::Terminated);
                Advance::Ended(Event::TransitionEnd { number, tally, aborted, source, terminated })
            }
        })
    }

    /// The actions that can be sent now, of those `fired` and those deferred before. `holder` names the member that has
    /// the connection to a remote node.
    pub(crate) fn route<'a>(
        &mut self,
        number: i64,
        fired: &[u32],
        holder: impl Fn(&str) -> Option<&'a str>,
    ) -> Vec<u32> {
        self.get_mut(number).map(|transition| transition.route(fired, holder)).unwrap_or_default()
    }

    /// Records when an action is sent, and returns it.
    pub(crate) fn note_sent(&mut self, now: Duration, at: ActionRef) -> Option<Action> {
        let action = self.action(at)?.clone();
        self.sent.insert(at, now);
        Some(action)
    }

    /// Confirms an action whose end is not awaited.
    pub(crate) fn confirm_unawaited(&mut self, at: ActionRef) {
        if let Some(transition) = self.get_mut(at.transition) {
            transition.confirm(at.id, false);
        }
    }

    /// Records the end of an action. Returns whether it had been sent, and had not ended before.
    pub(super) fn end_action(&mut self, at: ActionRef, end: ActionEnd, failed: bool) -> bool {
        self.sent.remove(&at);
        let Some(transition) = self.get_mut(at.transition) else { return false };
        let was_sent = transition.is_in_flight(at.id) && !transition.is_deferred(at.id);
        match end {
            ActionEnd::LostWithNode => transition.fail(at.id),
            ActionEnd::Confirmed | ActionEnd::Lost => transition.confirm(at.id, failed),
        }
        debug_assert!(!transition.is_in_flight(at.id), "{at:?} is in flight after its end");
        self.needs_plan |= transition.is_superseded() && transition.action(at.id).is_some();
        was_sent
    }

    /// A probe in flight has not begun, and is to be started again. Returns whether there is such a probe.
    pub(crate) fn requeue_probe(&mut self, at: ActionRef) -> bool {
        let Some(transition) = self.get_mut(at.transition) else { return false };
        let is_requeued = transition.requeue_probe(at.id);
        self.needs_plan |= is_requeued && transition.is_superseded();
        is_requeued
    }

    /// A recurring action that has ended reports a failure. Returns whether it is its first.
    pub(crate) fn note_later_failure(&mut self, at: ActionRef) -> bool {
        self.get_mut(at.transition).is_some_and(|transition| transition.note_later_failure(at.id))
    }

    /// Whether an action has ended, since the last call, on which withheld ones may depend.
    pub(crate) fn take_needs_plan(&mut self) -> bool {
        std::mem::take(&mut self.needs_plan)
    }

    // --- the end of the current transition ---------------------------------------------------------------------------

    /// Returns whether it runs.
    pub(super) fn abort(&mut self, abort: &Abort) -> bool {
        abort.apply_to(&mut self.current)
    }

    /// A new plan no longer has to wait for it.
    pub(crate) fn supersede(&mut self) {
        debug_assert!(self.current.awaited_completion().is_some(), "a transition is superseded without an abort");
        self.current.supersede();
    }

    /// The coordinator shuts down at its end.
    pub(crate) fn end_with_shutdown(&mut self) {
        self.current.complete_with(Completion::Shutdown);
    }

    /// Leaves that shutdown to the next transition.
    pub(crate) fn postpone_shutdown(&mut self) {
        self.current.postpone_shutdown();
    }

    /// What it asks for, if it is complete. Later calls return `Done`.
    pub(crate) fn take_completion(&mut self) -> Option<Completion> {
        self.current.is_complete().then(|| self.current.take_completion())
    }
}
