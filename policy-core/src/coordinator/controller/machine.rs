//! The state, the queue of inputs and the set of pending actions ([CT-2.3]).

use super::fsa::{self, Act, Acts, Input};
use super::{Message, NodeId, State};
use std::collections::VecDeque;
use std::sync::Arc;

/// A message with its sender.
type Received = Arc<(NodeId, Message)>;

/// One input in the queue, with its message and the actions that were saved when it was queued.
#[derive(Clone, Debug)]
struct Entry {
    input: Input,
    saved: Acts,
    message: Option<Received>,
}

/// The state machine. Only an input from its queue changes the state, by the table of [CT-2.5].
#[derive(Clone, Debug)]
pub(super) struct Machine {
    state: State,
    acts: Acts,
    queue: VecDeque<Entry>,
    /// The message of the input that is being handled.
    message: Option<Received>,
}

impl Machine {
    pub(super) fn new() -> Self {
        Machine { state: State::Starting, acts: Acts::NONE, queue: VecDeque::new(), message: None }
    }

    pub(super) fn state(&self) -> State {
        self.state
    }

    /// Whether it leads a join.
    pub(super) fn is_joining(&self) -> bool {
        matches!(self.state, State::Integration | State::FinalizeJoin)
    }

    /// Whether it has ended a join, and plans or is idle.
    pub(super) fn is_established(&self) -> bool {
        matches!(self.state, State::Idle | State::PolicyEngine | State::TransitionEngine)
    }

    /// Whether it is about to exit, or has.
    pub(super) fn is_ending(&self) -> bool {
        matches!(self.state, State::Stopping | State::Terminate)
    }

    /// Whether no input and no action is left.
    pub(super) fn is_drained(&self) -> bool {
        self.queue.is_empty() && self.acts.is_empty()
    }

    /// The message of the input that is being handled.
    pub(super) fn message(&self) -> Option<Received> {
        self.message.clone()
    }

    pub(super) fn append(&mut self, input: Input) {
        if input != Input::PeCalc || self.queue.back().is_none_or(|last| last.input != input) {
            self.queue.push_back(Entry { input, saved: Acts::NONE, message: None });
        }
    }

    pub(super) fn append_message(&mut self, input: Input, from: NodeId, message: Message) {
        self.queue.push_back(Entry { input, saved: Acts::NONE, message: Some(Arc::new((from, message))) });
    }

    /// Queues actions, which then follow all inputs that are queued now.
    pub(super) fn append_acts(&mut self, saved: Acts) {
        self.queue.push_back(Entry { input: Input::Null, saved, message: None });
    }

    pub(super) fn prepend(&mut self, input: Input) {
        debug_assert_ne!(input, Input::PeCalc, "a plan follows all inputs that are queued");
        self.queue.push_front(Entry { input, saved: Acts::NONE, message: None });
    }

    /// Queues an error ([CT-2.3]): the error comes first, and the pending inputs are then handled in the new state.
    pub(super) fn raise_error(&mut self, input: Input) {
        let saved = std::mem::take(&mut self.acts);
        self.queue.push_front(Entry { input: Input::Null, saved, message: self.message.clone() });
        self.prepend(input);
    }

    /// Adds a pending action.
    pub(super) fn add_act(&mut self, act: Act) {
        self.acts.insert(act);
    }

    /// Takes the pending action that comes first.
    pub(super) fn next_act(&mut self) -> Option<Act> {
        self.acts.take_first()
    }

    /// Puts back an action that must wait ([CT-2.3]).
    pub(super) fn stall(&mut self, act: Act) {
        self.acts.insert(act);
        // The next input replaces the message, so the actions that may need it are queued with it.
        if let Some(message) = self.message.take() {
            let saved = std::mem::take(&mut self.acts);
            self.queue.push_back(Entry { input: Input::WaitForEvent, saved, message: Some(message) });
        }
    }

    /// Actions are carried out only after an input. Queues an empty one for them, if there is no other.
    pub(super) fn resume(&mut self) {
        if self.queue.is_empty() && !self.acts.is_empty() {
            self.append(Input::Null);
        }
    }

    /// Takes the next input, changes the state and adds the actions. Returns the state before and after it.
    pub(super) fn next_input(&mut self, shutting_down: bool) -> Option<(State, State)> {
        let Some(entry) = self.queue.pop_front() else {
            debug_assert!(self.acts.is_empty(), "actions are left behind: {:?}", self.acts);
            self.message = None;
            return None;
        };
        self.message = entry.message;
        self.acts.extend(entry.saved);
        let from = self.state;
        let (to, acts) = fsa::step(from, entry.input);
        self.acts.extend(acts);
        // A node that leaves must not wait for the membership or the CIB.
        if to == State::Stopping || shutting_down {
            self.acts.remove(Act::StartUp);
            self.acts.remove(Act::Started);
        }
        if to != from {
            self.enter(to);
        }
        Some((from, to))
    }

    /// Adds the actions of a state change ([CT-2.6]).
    fn enter(&mut self, to: State) {
        debug_assert_ne!(to, State::Starting, "a controller starts only once");
        debug_assert!(!self.is_ending() || to == State::Terminate, "{to} follows {}", self.state);
        self.state = to;
        self.acts.insert(if to == State::Integration { Act::IntegrationTimerStart } else { Act::IntegrationTimerStop });
        self.acts.insert(if to == State::FinalizeJoin {
            Act::FinalizationTimerStart
        } else {
            Act::FinalizationTimerStop
        });
        if to != State::Pending {
            self.acts.insert(Act::DcTimerStop);
        }
        if to == State::Recovery {
            self.acts.insert(Act::Recover);
        } else if to != State::Pending {
            self.acts.remove(Act::Recover);
        }
    }

    /// Drops all inputs and actions.
    pub(super) fn clear(&mut self) {
        self.queue.clear();
        self.acts = Acts::NONE;
    }
}
