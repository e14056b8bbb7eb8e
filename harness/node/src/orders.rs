//! Sends the coordinator's orders for one node together.
//!
//! Every member has to receive each message, although only one acts on an order, and a first start needs an order for
//! each resource on each node.

use super::Services;
use super::wire::{Envelope, Message, Stamp};
use policy_core::coordinator::FEW_MEMBERS;
use policy_core::coordinator::controller::{self, NodeId, Receiver};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Requests for operations on one node, which it takes as if each had come alone. They are sent only if all members
/// have said that they read them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Orders {
    pub(crate) to: NodeId,
    pub(crate) all: Vec<controller::Message>,
}

impl Services {
    /// Sends a message of the controller. An order may wait for others until [`Services::send_orders`].
    pub(super) fn send_for_controller(&mut self, to: Receiver, message: controller::Message) {
        match (to, &message) {
            (Receiver::Node(node), controller::Message::Invoke { .. }) if self.gathers_orders() => {
                self.orders.entry(node).or_default().push(message);
            }
            _ => self.broadcast(Envelope::Controller(to, message)),
        }
    }

    fn gathers_orders(&self) -> bool {
        !self.orders.is_empty() || self.sends_bulk()
    }

    /// Whether the group is large, and all its members read what such a group sends.
    pub(super) fn sends_bulk(&self) -> bool {
        self.in_group.len() > FEW_MEMBERS && !self.is_beside_pacemaker() && self.releases.read_bulk(&self.in_group)
    }

    /// The members have changed, or what is known of their releases.
    pub(super) fn heed_bulk(&mut self) {
        let ahead = self.sends_bulk();
        self.controller.send_probes_ahead(ahead);
    }

    /// Sends the orders that wait: before any other message, and when the controller has nothing more to say.
    pub(super) fn send_orders(&mut self) {
        for (to, all) in std::mem::take(&mut self.orders) {
            self.say(&Message::Orders(Orders { to, all }));
        }
    }

    pub(super) fn take_orders(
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
