//! The node's link to its supervisor: tells it of the inventory, the configuration and the running agents.

use crate::context::Context;
use crate::supervisor::{Configuration, ExitReason, Message, NodeState};
use agents::executor::Orphan;
use agents::standard::RunId;
use std::collections::{BTreeSet, VecDeque};

/// What the supervisor has been told, and has yet to be.
#[derive(Clone, Debug, Default)]
pub(crate) struct Link {
    /// Adopted agents that have not ended.
    orphans: BTreeSet<RunId>,
    /// Set if the driver wants messages.
    messages: Option<VecDeque<Message>>,
    sent_joined: bool,
    has_ended: bool,
    /// The last value of [`Message::WatchdogFencing`].
    sent_bound: bool,
    /// That of [`Message::LastOfTwo`].
    sent_last: bool,
    has_configuration: bool,
}

impl Link {
    /// From now on there are messages. The last process has left this state.
    pub(crate) fn open(&mut self, inherited: &NodeState) {
        self.messages = Some(VecDeque::from([Message::Serving]));
        self.sent_last = inherited.is_last_of_two;
    }

    /// The executor has adopted an agent of an earlier process.
    pub(crate) fn adopted(&mut self, run: RunId, orphan: &Orphan) {
        let is_new = self.orphans.insert(run);
        debug_assert!(is_new, "the executor gives each run its own id");
        if let Some(process) = orphan.process {
            // If this node ends too, its supervisor must not stop the resource before that agent has ended.
            self.send(|| Message::AgentStarted { run, process, timeout_ms: orphan.timeout_ms });
        }
    }

    /// The configuration has changed, so the supervisor's copy is outdated.
    pub(crate) fn note_configuration(&mut self) {
        self.has_configuration = false;
    }

    pub(crate) fn report_exit(&mut self, reason: ExitReason) {
        self.has_ended = true;
        self.send(|| Message::Ends(reason));
    }

    /// The next message. `is_idle` says that nothing can be active on this machine, `is_bound` that the others rely on
    /// its watchdog, and `change` gives the next change of its inventory.
    pub(crate) fn poll(
        &mut self,
        cx: &Context<'_>,
        is_idle: bool,
        is_bound: bool,
        change: impl FnOnce() -> Option<Message>,
    ) -> Option<Message> {
        let messages = self.messages.as_mut()?;
        // The configuration goes first: without it the supervisor can neither stop a resource nor send notices.
        if !is_idle && !std::mem::replace(&mut self.has_configuration, true) {
            return Some(Message::Configured(Configuration::of(cx)));
        }
        if !self.sent_joined && cx.may_act() && cx.has_coordinator() {
            self.sent_joined = true;
            return Some(Message::Joined);
        }
        if std::mem::replace(&mut self.sent_bound, is_bound) != is_bound {
            return Some(Message::WatchdogFencing(is_bound));
        }
        let is_last = cx.config.totem.quorum.two_node && cx.is_quorate() && cx.members().len() == 1 && !self.has_ended;
        if std::mem::replace(&mut self.sent_last, is_last) != is_last {
            return Some(Message::LastOfTwo(is_last));
        }
        change().or_else(|| messages.pop_front())
    }

    /// An agent has ended.
    pub(crate) fn exited(&mut self, run: RunId) {
        if self.orphans.remove(&run) {
            self.send(|| Message::AgentEnded(run));
        }
    }

    fn send(&mut self, message: impl FnOnce() -> Message) {
        if let Some(messages) = &mut self.messages {
            messages.push_back(message());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn the_supervisor_gets_the_configuration_first_and_once() {
        let (node, mut link) = (Fixture::new(2, ""), Link::default());
        link.open(&NodeState::default());
        let sent = Vec::from_iter(std::iter::from_fn(|| link.poll(&node.at(0), false, true, || None)));
        std::assert_matches!(sent[..], [Message::Configured(_), Message::WatchdogFencing(true), Message::Serving]);
    }
}
