//! Planning again while slow actions of superseded transitions are in flight ([CT-5.16]).

use super::fsa::{Acts, Input};
use super::{Abort, Controller, State, Timer, Transitions};
use crate::coordinator::transition::{Completion, Transition};
use crate::scheduler::Switchover;
use crate::scheduler::graph::Action;
use std::time::Duration;

/// Results of superseded transitions often come in bursts. One plan follows all that arrive within this time.
const BURST: Duration = Duration::from_millis(100);

impl Controller {
    /// Lets the coordinator plan again while slow actions are in flight, unless the cluster option
    /// `concurrent-transitions` is false. Off by default.
    ///
    /// For each [`Output::Schedule`](super::Output::Schedule), the driver must then pass
    /// [`unfinished_actions`](Self::unfinished_actions) to
    /// the planner, as [`PlanContext::unfinished`](crate::PlanContext::unfinished).
    pub fn allow_concurrent_transitions(&mut self, may: bool) {
        // The driver allows it for a joining node only after its join has aborted the transition.
        if may && self.current_transition().is_some_and(Transition::is_active) {
            self.want_pass();
        }
        self.compatibility.allow_concurrency(may);
    }

    /// The actions of earlier transitions that are in flight, or can still start.
    pub fn unfinished_actions(&self) -> Vec<Action> {
        self.superseded().flat_map(Transition::unfinished).cloned().collect()
    }

    /// The switchovers that the next plan has to finish. A driver passes them to the planner, as
    /// [`PlanContext::switchovers`](crate::PlanContext::switchovers).
    pub fn switchovers(&self) -> Vec<Switchover> {
        self.coordinating.iter().flat_map(|role| role.calculation().switchovers()).cloned().collect()
    }

    pub(super) fn runs_concurrently(&self) -> bool {
        self.compatibility.allows_concurrency() && self.settings.allows_concurrency()
    }

    /// The superseded transitions that are not complete.
    pub(super) fn superseded(&self) -> impl Iterator<Item = &Transition> {
        self.transitions().into_iter().flat_map(Transitions::superseded)
    }

    /// Passes over the superseded transitions, and plans again if actions of theirs have ended.
    pub(super) fn advance_superseded(&mut self, now: Duration) {
        let numbers: Vec<i64> = self.superseded().map(Transition::number).collect();
        numbers.iter().for_each(|&number| self.advance(now, number));
        let needs_plan = self.transitions_mut().is_some_and(Transitions::take_needs_plan);
        if self.superseded().count() < numbers.len() {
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
        let runs_concurrently = self.runs_concurrently();
        let Some(transitions) = self.transitions_mut().filter(|_| runs_concurrently) else { return };
        let Some(completion) = transitions.current().awaited_completion().filter(is_awaited) else { return };
        let slow_from = transitions.slow_from();
        if now < slow_from {
            return self.timers.insert(Timer::SlowAction, slow_from);
        }
        transitions.supersede();
        self.completed(now, completion);
        // It may have nothing left to wait for.
        self.want_pass();
        self.machine.append_acts(Acts::NONE);
    }

    /// A waiting time has ended ([CT-5.15]).
    pub(super) fn recheck(&mut self, now: Duration) {
        let slow_from = self.transitions().map_or(Duration::ZERO, Transitions::slow_from);
        match self.state() {
            State::Idle => self.machine.append(Input::PeCalc),
            State::TransitionEngine if now < slow_from => self.timers.insert(Timer::Recheck, slow_from),
            State::TransitionEngine => self.abort(now, Abort::restart("Recheck timer expired")),
            _ => {}
        }
    }
}
