//! Runs the state machine after each input of the driver ([CT-2.3], [CT-2.6]).

use super::fsa::Act;
use super::perform::Outcome;
use super::{Controller, Coordinating, Event, State, Timer, status};
use std::time::Duration;

impl Controller {
    /// Runs the machine. If a pass over the graph is requested meanwhile, it comes after all queued inputs, so that one
    /// change of the CIB is handled as a whole.
    pub(super) fn run(&mut self, now: Duration) {
        self.delete_waiting(now);
        self.start_queued_probes(now);
        self.batch_results(now);
        self.connections.note_times();
        loop {
            self.run_queue(now);
            if !self.coordinating.as_mut().is_some_and(Coordinating::take_pass_wanted) {
                break;
            }
            self.pass(now);
            if self.machine.is_drained() {
                break;
            }
        }
        self.assert_invariants();
    }

    /// What holds between the parts of a controller whenever it returns to its driver.
    fn assert_invariants(&self) {
        let state = self.state();
        let follows = matches!(state, State::Starting | State::Pending | State::NotDc);
        debug_assert!(!(follows && self.is_dc()), "a coordinator is in {state}");
        debug_assert!(!self.machine.is_ending() || self.shutdown.has_begun(), "{state} without a shutdown");
        debug_assert!(self.is_dc() || !self.timers.running().any(Timer::needs_role), "a timer outlasts the role");
    }

    fn run_queue(&mut self, now: Duration) {
        self.machine.resume();
        while let Some((from, to)) = self.machine.next_input(self.shutdown.has_begun()) {
            if from != to {
                self.state_changed(now, from, to);
            }
            while let Some(act) = self.machine.next_act() {
                if self.perform(now, act) == Outcome::Stalled {
                    return self.machine.stall(act);
                }
            }
        }
    }

    /// Effects of a state change ([CT-2.6]).
    fn state_changed(&mut self, now: Duration, from: State, to: State) {
        self.log(Event::StateTransition { from, to });
        if to != State::Election && from != State::ReleaseDc {
            self.candidacy.stop_timer();
        }
        if to != State::Idle {
            self.timers.remove(&Timer::Recheck);
        }
        if from == State::FinalizeJoin && to == State::PolicyEngine {
            self.write_all_nodes(now, status::Fields::ALL);
            // Its request may have gone to a coordinator that was lost. Without one, this node would count as pending:
            // its resources would be neither stopped nor probed.
            let is_known = self.coordinating.as_ref().is_some_and(|role| role.leaving().contains_key(&self.me.id));
            if self.shutdown.has_begun() && !is_known {
                self.shutdown_requested(now, self.me.id);
            }
        }
        match to {
            State::Pending | State::Election => self.dc = None,
            State::NotDc => {
                self.discovery.found();
                self.fencing.forget_unrecorded();
                if self.shutdown.has_begun() {
                    self.machine.add_act(Act::AskShutdown);
                }
            }
            State::PolicyEngine => {
                self.discovery.found();
                self.count_joined();
            }
            State::Stopping | State::Terminate => self.shutdown.begin(),
            State::Idle => {
                if self.shutdown.has_begun() {
                    self.machine.add_act(Act::AskShutdown);
                }
                self.start_recheck(now);
            }
            _ => {}
        }
    }
}
