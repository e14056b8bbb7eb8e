//! The current transition, and superseded ones whose actions have not ended ([CT-5.16]).

use super::coordinate::Abort;
use super::fsa::{Acts, Input};
use super::{Controller, State, Timer};
use crate::coordinator::transition::{Completion, Occupancy, Transition, TransitionKey};
use crate::scheduler::graph::Action;
use std::collections::BTreeMap;
use std::time::Duration;

/// An action counts as slow after this long. Waiting for quicker ones costs less than an additional plan.
const SLOW: Duration = Duration::from_millis(500);

/// Results of superseded transitions often come in bursts. One plan follows all that arrive within this time.
const BURST: Duration = Duration::from_millis(100);

/// An action of a transition. Each transition numbers its actions anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ActionRef {
    pub(super) transition: i64,
    pub(super) id: u32,
}

impl ActionRef {
    pub(super) fn of(transition: &Transition, action: &Action) -> Self {
        ActionRef { transition: transition.number(), id: action.element.id }
    }
}

/// The transitions of a coordinator.
#[derive(Clone, Debug)]
pub(super) struct Transitions {
    /// The newest one, which may be complete or superseded.
    pub(super) current: Transition,
    earlier: Vec<Transition>,
    /// The names of their saved inputs, by number.
    sources: BTreeMap<i64, String>,
    /// When each action in flight was sent.
    pub(super) sent: BTreeMap<ActionRef, Duration>,
    /// Whether an action has ended on which withheld ones may depend.
    pub(super) needs_plan: bool,
}

impl Default for Transitions {
    fn default() -> Self {
        let (earlier, sources, sent) = Default::default();
        Transitions { current: Transition::blank(), earlier, sources, sent, needs_plan: false }
    }
}

impl Transitions {
    pub(super) fn begin(&mut self, transition: Transition, source: String) {
        self.sources.insert(transition.number(), source);
        let before = std::mem::replace(&mut self.current, transition);
        self.earlier.extend(Some(before).filter(|before| !before.is_complete()));
    }

    /// A transition is complete. Returns the name of its input.
    pub(super) fn end(&mut self, number: i64) -> String {
        self.earlier.retain(|transition| transition.number() != number);
        self.sent.retain(|action, _| action.transition != number);
        self.sources.remove(&number).unwrap_or_default()
    }

    /// Those that are not complete, the oldest first.
    pub(super) fn running(&self) -> impl Iterator<Item = &Transition> {
        self.earlier.iter().chain([&self.current]).filter(|transition| !transition.is_complete())
    }

    pub(super) fn superseded(&self) -> impl Iterator<Item = &Transition> {
        self.running().filter(|transition| transition.is_superseded())
    }

    pub(super) fn are_complete(&self) -> bool {
        self.running().next().is_none()
    }

    /// The transition with this number, unless it is complete.
    pub(super) fn get(&self, number: i64) -> Option<&Transition> {
        self.running().find(|transition| transition.number() == number)
    }

    pub(super) fn get_mut(&mut self, number: i64) -> Option<&mut Transition> {
        let mut all = self.earlier.iter_mut().chain([&mut self.current]);
        all.find(|transition| transition.number() == number && !transition.is_complete())
    }

    /// A node may no longer take resources, so no start that has waited for a connection must be sent.
    pub(super) fn hold_back_deferred(&mut self) {
        self.earlier.iter_mut().chain([&mut self.current]).for_each(Transition::hold_back_deferred);
    }

    pub(super) fn action(&self, at: ActionRef) -> Option<&Action> {
        self.get(at.transition)?.action(at.id)
    }

    pub(super) fn in_flight(&self) -> impl Iterator<Item = &Action> {
        self.running().flat_map(Transition::in_flight)
    }

    pub(super) fn occupancy_beside(&self, number: i64) -> Occupancy {
        Occupancy::of(self.running().filter(|other| other.number() != number).flat_map(Transition::in_flight))
    }

    /// When the current transition has a slow action. If it only waits for job slots, it has been slow all along.
    fn slow_from(&self) -> Duration {
        let sent = self.current.in_flight().filter_map(|action| self.sent.get(&ActionRef::of(&self.current, action)));
        sent.min().map_or(Duration::ZERO, |&oldest| oldest + SLOW)
    }
}

impl Controller {
    /// Lets the coordinator plan again while slow actions are in flight, unless the cluster option
    /// `concurrent-transitions` is false. Off by default.
    ///
    /// For each [`Output::Schedule`](super::Output::Schedule), the driver must then pass
    /// [`unfinished_actions`](Self::unfinished_actions) to
    /// [`Safeguards::withhold`](crate::scheduler::Safeguards::withhold), and apply the safeguards to the graph.
    pub fn allow_concurrent_transitions(&mut self, may: bool) {
        // The release of a joining node is known only after its join has aborted the transition.
        self.pass_wanted |= may && self.transitions.current.is_active();
        self.compatibility.allow_concurrency(may);
    }

    /// The actions of earlier transitions that are in flight, or can still start.
    pub fn unfinished_actions(&self) -> Vec<Action> {
        self.transitions.superseded().flat_map(Transition::unfinished).cloned().collect()
    }

    pub(super) fn runs_concurrently(&self) -> bool {
        self.compatibility.allows_concurrency() && self.settings.allows_concurrency()
    }

    /// The action with this key, if it belongs to a running transition of this coordinator.
    pub(super) fn own_action(&self, key: &TransitionKey) -> Option<ActionRef> {
        self.transitions.get(key.transition).filter(|_| key.uuid == self.me.uuid.trim_end())?;
        Some(ActionRef { transition: key.transition, id: u32::try_from(key.action).ok()? })
    }

    /// Passes over the superseded transitions, and plans again if actions of theirs have ended.
    pub(super) fn advance_superseded(&mut self, now: Duration) {
        let numbers: Vec<i64> = self.transitions.superseded().map(Transition::number).collect();
        numbers.iter().for_each(|&number| self.advance(now, number));
        let needs_plan = std::mem::take(&mut self.transitions.needs_plan);
        if self.transitions.superseded().count() < numbers.len() {
            self.plan_withheld(now);
        } else if needs_plan {
            self.start_timer(Timer::Withheld, now, BURST);
        }
    }

    pub(super) fn plan_withheld(&mut self, now: Duration) {
        self.abort(now, Abort::restart("Awaited action ended"));
    }

    /// Stops waiting for an aborted transition that has a slow action.
    pub(super) fn supersede_if_slow(&mut self, now: Duration) {
        let is_joining = self.machine.is_joining();
        let is_awaited = |end: &Completion| *end == Completion::Restart || (*end == Completion::Wait && is_joining);
        let completion = self.transitions.current.awaited_completion().filter(is_awaited);
        let Some(completion) = completion.filter(|_| self.runs_concurrently()) else { return };
        let slow_from = self.transitions.slow_from();
        if now < slow_from {
            return self.timers.insert(Timer::SlowAction, slow_from);
        }
        self.transitions.current.supersede();
        self.completed(now, completion);
        // It may have nothing left to wait for.
        self.pass_wanted = true;
        self.machine.append_acts(Acts::NONE);
    }

    /// A waiting time has ended ([CT-5.15]).
    pub(super) fn recheck(&mut self, now: Duration) {
        match self.state() {
            State::Idle => self.machine.append(Input::PeCalc),
            State::TransitionEngine if now < self.transitions.slow_from() => {
                self.timers.insert(Timer::Recheck, self.transitions.slow_from());
            }
            State::TransitionEngine => self.abort(now, Abort::restart("Recheck timer expired")),
            _ => {}
        }
    }
}
