//! What a node's services send to the ring: their messages, numbered and encoded, and their other commands.
//!
//! The coordinator's operation requests are batched per target node. Every member has to receive each message, although
//! only one acts on a request, and a first start needs a request for each resource on each node.

use crate::context::Context;
use crate::wire::{Envelope, Message, Orders, Stamp};
use crate::{NodeConfig, OutgoingMessage, RingCommand};
use bytes::Bytes;
use policy_core::coordinator::controller::{self, NodeId, Receiver};
use std::collections::{BTreeMap, VecDeque};

/// The commands that wait for the ring member, in order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outgoing {
    /// The number of messages so far.
    sent: u32,
    /// Batched operation requests, by target node.
    orders: BTreeMap<NodeId, Vec<controller::Message>>,
    commands: VecDeque<RingCommand>,
    /// Whether they are [held](crate::Node::held) back, because only the ring runs.
    is_held: bool,
}

impl Outgoing {
    pub(crate) fn new(config: &NodeConfig) -> Self {
        Outgoing {
            commands: (!config.emulates_pacemaker()).then_some(RingCommand::Join).into_iter().collect(),
            ..Self::default()
        }
    }

    pub(crate) fn push(&mut self, command: RingCommand) {
        self.commands.push_back(command);
    }

    /// Sends to the group.
    pub(crate) fn send(&mut self, cx: &Context<'_>, message: &Message) {
        // The batches go first, to preserve the order.
        self.flush(cx);
        // Safe delivery for whatever cannot be undone: no member may act on a CIB change, a claim or an upgrade
        // confirmation that the others have not received.
        let safe =
            matches!(message, Message::First(Envelope::Cib(_)) | Message::Ownership(_) | Message::Confirmation(_));
        let format = cx.releases.in_use(cx.group());
        let stamp = Stamp { incarnation: cx.config.life, count: self.sent, safe };
        self.sent += 1;
        let encode = if cx.sends_bulk() { Message::encode_packed } else { Message::encode };
        self.push(RingCommand::Send(OutgoingMessage::new(stamp, Bytes::from(encode(message, stamp, format)))));
    }

    /// Keeps an operation request of the controller for a batch, if the group reads those. Returns any other message.
    pub(crate) fn batch(&mut self, cx: &Context<'_>, to: Receiver, message: controller::Message) -> Option<Envelope> {
        match (to, &message) {
            (Receiver::Node(node), controller::Message::Invoke { .. })
                if !self.orders.is_empty() || cx.sends_bulk() =>
            {
                self.orders.entry(node).or_default().push(message);
                None
            }
            _ => Some(Envelope::Controller(to, message)),
        }
    }

    /// Sends the batches. Call it when the controller's outputs are drained.
    pub(crate) fn flush(&mut self, cx: &Context<'_>) {
        for (to, all) in std::mem::take(&mut self.orders) {
            debug_assert!(!all.is_empty(), "a batch begins with a request");
            self.send(cx, &Message::Orders(Orders { to, all }));
        }
    }

    pub(crate) fn poll(&mut self) -> Option<RingCommand> {
        if self.is_held {
            return None;
        }
        let command = self.commands.pop_front();
        self.is_held = matches!(command, Some(RingCommand::LeaveGroups));
        command
    }

    pub(crate) fn is_held(&self) -> bool {
        self.is_held
    }

    pub(crate) fn hold(&mut self) {
        self.is_held = true;
    }

    pub(crate) fn release(&mut self) {
        self.is_held = false;
    }

    /// Leaves the ring. What was held back is dropped: the node must not join just before it leaves.
    pub(crate) fn leave(&mut self) {
        if std::mem::take(&mut self.is_held) {
            self.commands.clear();
        }
        self.push(RingCommand::Leave);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn a_held_node_leaves_without_joining() {
        let node = Fixture::new(2, "");
        let mut outgoing = Outgoing::new(&node.config);
        outgoing.hold();
        outgoing.send(&node.at(0), &Message::First(Envelope::Cib(Vec::new())));
        assert!(outgoing.poll().is_none());
        outgoing.leave();
        std::assert_matches!([outgoing.poll(), outgoing.poll()], [Some(RingCommand::Leave), None]);
    }
}
