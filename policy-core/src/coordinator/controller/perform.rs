//! The actions of the state machine ([CT-2.4]).

use super::fsa::{Act, Input};
use super::{Abort, Controller, Event, ExitReason, Message, Output, Receiver, State, Timer};
use crate::coordinator::transition::Completion;
use std::time::Duration;

/// How an action of the machine has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub(super) enum Outcome {
    Done,
    /// It has to wait, and is tried again after the next input of the driver ([CT-2.3]).
    Stalled,
}

impl Controller {
    pub(super) fn perform(&mut self, now: Duration, act: Act) -> Outcome {
        match act {
            Act::StartUp | Act::StartScheduler | Act::SchedulerStop => {}
            // The transitions begin and end with the role.
            Act::StartTransition | Act::TransitionStop => {}
            Act::Started => return self.start_if_ready(now),
            Act::DcTimerStart => self.start_dc_timer(now),
            Act::DcTimerStop => {
                self.timers.remove(&Timer::Dc);
            }
            Act::IntegrationTimerStart => self.start_timer(Timer::Integration, now, self.options().integration_timeout),
            Act::IntegrationTimerStop => {
                self.timers.remove(&Timer::Integration);
            }
            Act::FinalizationTimerStart => {
                self.start_timer(Timer::Finalization, now, self.options().finalization_timeout);
            }
            Act::FinalizationTimerStop => {
                self.timers.remove(&Timer::Finalization);
            }
            Act::Recover => {
                self.shutdown.note(ExitReason::Error);
                self.machine.append(Input::Terminate);
            }
            Act::TakeResult => self.handle_join_result(now),
            Act::Request => self.request_join(now),
            Act::AskShutdown => {
                self.shutdown.begin();
                self.write_omitted_pending(now);
                self.send(Receiver::All, Message::ShutdownRequest);
            }
            Act::Vote | Act::VoteLate => self.vote(now),
            Act::AskDc => self.start_timer(Timer::AskDc, now, Duration::from_secs(1)),
            Act::Announce => {
                if self.state() == State::Pending {
                    self.dc = None;
                    self.send(Receiver::Dc, Message::JoinAnnounce);
                }
            }
            Act::Takeover => self.take_over(now),
            Act::ReleaseFirst => self.drop_role(),
            Act::ReleaseSecond => self.release(now),
            Act::JoinDone => self.handle_quorum(now),
            Act::CheckElection => {
                if self.state() == State::Election && self.candidacy.wins_by_answers(self.peers.active()) {
                    self.machine.append(Input::ElectionDc);
                }
            }
            Act::OfferAll => self.offer_all(),
            Act::OfferOne => self.offer_one(now),
            Act::HandleJoinRequest => self.handle_join_request(),
            Act::TakeConfirm => self.handle_join_confirm(now),
            Act::Finalize => return self.finalize(),
            Act::Halt => {
                self.abort(now, Abort::new(crate::coordinator::transition::INFINITY, Completion::Wait, "Peer halt"))
            }
            Act::Cancel => self.abort(now, Abort::restart("Peer cancelled")),
            Act::Schedule => self.ask_schedule(now),
            Act::Run => self.run_graph(now),
            Act::Shutdown => self.shutdown.begin(),
            Act::ExecutorDisconnect => self.cancel_all_recurring(),
            Act::GroupDisconnect | Act::CibStop => {}
            Act::Stop => self.machine.append(Input::Terminate),
            Act::Exit => self.exit(ExitReason::Requested),
            Act::ExitError => self.exit(ExitReason::Error),
        }
        Outcome::Done
    }

    /// "Started" waits for membership, CIB, options and a peer ([CT-2.7]).
    fn start_if_ready(&mut self, now: Duration) -> Outcome {
        if !(self.view.is_some() && self.generation.is_some() && self.am_active()) {
            return Outcome::Stalled;
        }
        self.log(Event::Started);
        self.start_timer(Timer::FencingHistory, now, Duration::from_secs(30));
        self.machine.append(Input::Pending);
        Outcome::Done
    }

    fn exit(&mut self, reason: ExitReason) {
        let code = self.shutdown.exit_code(reason);
        self.timers.clear();
        self.candidacy.stop_timer();
        self.machine.clear();
        self.drop_role();
        self.outputs.push_back(Output::Exit { code });
    }
}
