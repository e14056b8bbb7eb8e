//! Batches the coordinator's operation requests per target node.
//!
//! Every member has to receive each message, although only one acts on a request, and a first start needs a request for
//! each resource on each node.

use crate::Services;
use crate::wire::{Envelope, Message, Orders, Stamp};
use policy_core::coordinator::FEW_MEMBERS;
use policy_core::coordinator::controller::{self, NodeId, Receiver};
use std::time::Duration;

impl Services {
    /// Sends a message of the controller. Operation requests may be batched until [`Services::send_orders`].
    pub(crate) fn send_for_controller(&mut self, to: Receiver, message: controller::Message) {
        match (to, &message) {
            (Receiver::Node(node), controller::Message::Invoke { .. }) if self.batches_orders() => {
                self.orders.entry(node).or_default().push(message);
            }
            _ => self.broadcast(Envelope::Controller(to, message)),
        }
    }

    fn batches_orders(&self) -> bool {
        !self.orders.is_empty() || self.sends_bulk()
    }

    /// Whether the group is large and all its members support batched and compressed messages.
    pub(crate) fn sends_bulk(&self) -> bool {
        self.membership.group().len() > FEW_MEMBERS
            && !self.is_beside_pacemaker()
            && self.releases.read_bulk(self.membership.group())
    }

    /// Flushes the batches: before any other message, to preserve the order, and when the controller's outputs are
    /// drained.
    pub(crate) fn send_orders(&mut self) {
        for (to, all) in std::mem::take(&mut self.orders) {
            self.send_message(&Message::Orders(Orders { to, all }));
        }
    }

    pub(crate) fn take_orders(
        &mut self,
        now: Duration,
        from: NodeId,
        stamp: Option<Stamp>,
        Orders { to, all }: Orders,
    ) {
        for order in all {
            let alone = Message::First(Envelope::Controller(Receiver::Node(to), order));
            if let Some(envelope) = self.read(now, from, stamp, Ok(alone)) {
                self.receive(now, from, envelope);
            }
        }
    }
}
