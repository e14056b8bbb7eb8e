//! Sends the messages of the components, and hands each delivered one to its component.

use super::Services;
use crate::fencing::Fencing;
use crate::pacemaker::codec::Group;
use crate::ring::leases;
use crate::wire::{Confirmation, Envelope, Message, Orders, Stamp, Unread};
use crate::{DecodeCache, Event, Order};
use agents::fencer;
use cib_core::replica::{MemberId, MessageError};
use policy_core::coordinator::controller::{self, NodeId, Receiver, RemoteNode};
use std::time::Duration;
use totem_core::member;
use totem_core::wire::RingId;

impl Services {
    /// Sends a message of one of the cores, in the protocol of the cluster.
    pub(super) fn broadcast(&mut self, envelope: Envelope) {
        if self.is_beside_pacemaker() {
            return self.with_peers(self.last_pass, |it, cx, _| it.send(cx, &envelope));
        }
        self.send_message(&Message::First(envelope));
    }

    /// Sends to Metronome's own group.
    pub(super) fn send_message(&mut self, message: &Message) {
        if !self.releases.is_leaving() {
            self.outgoing.send(&context!(self, self.last_pass), message);
        }
    }

    pub(super) fn send_to_controller(&mut self, to: NodeId, message: controller::Message) {
        self.broadcast(Envelope::Controller(Receiver::Node(to), message));
    }

    /// Whether an output is an operation request for another node, and can be skipped. Most messages of a large cluster
    /// are.
    pub(super) fn is_for_another_node(&mut self, output: &member::Output) -> bool {
        let member::Output::Message { group, from, ring, seq, payload, .. } = output else { return false };
        let header =
            Message::order_header(payload).filter(|_| Group::named(group).is_none() && *group != leases::group());
        let Some((stamp, to)) = header.filter(|&(_, to)| to != self.config.id) else { return false };
        self.note_delivery(from.0, *ring, *seq, Some(stamp));
        // Even a skipped message shows that its sender has survived a fencing operation.
        self.fencing.mark_alive(from.0);
        self.fencing.mark_used(to);
        true
    }

    pub(super) fn ordered(&mut self, now: Duration, from: NodeId, ring: RingId, seq: u32, payload: &[u8]) {
        let (stamp, message) = Message::decode(payload, *self.config.formats.end());
        self.note_delivery(from, ring, seq, stamp);
        self.read(now, from, message);
    }

    fn note_delivery(&mut self, from: NodeId, ring: RingId, seq: u32, stamp: Option<Stamp>) {
        if let Some(Stamp { incarnation, count, safe }) = stamp.filter(|_| self.config.observed) {
            self.emit(Event::Order(Order::Delivered { from, incarnation, count, ring, seq, safe }));
        }
    }

    /// Handles a message of Metronome's own group.
    pub(crate) fn read(&mut self, now: Duration, from: NodeId, message: Result<Message, Unread>) {
        if message.as_ref().is_ok_and(|message| self.is_refused(from, message)) {
            return;
        }
        match message {
            Ok(Message::First(envelope)) => self.read_envelope(now, from, envelope),
            Ok(Message::Orders(Orders { to, all })) => {
                for order in all {
                    self.read_envelope(now, from, Envelope::Controller(Receiver::Node(to), order));
                }
            }
            Ok(Message::Introduction(introduction)) => self.take_introduction(now, from, introduction),
            Ok(Message::Confirmation(Confirmation { format, .. })) => self.learn_format(now, format, from),
            Ok(Message::Inquiry(inquiry)) => {
                if let Some(refusal) = self.records.handle_inquiry(self.config.id, from, inquiry) {
                    self.send_message(&Message::Finding(refusal));
                }
            }
            Ok(Message::Finding(finding)) => self.records.handle_finding(self.config.id, self.config.life, finding),
            Ok(Message::Ownership(message)) => self.receive_ownership(now, from, message),
            Ok(Message::Migration(message)) => {
                let may_activate = self.watchdog.may_activate(&self.context(now), self.shutdown.is_leaving());
                self.with_machines(now, |it, cx, claims| it.handle_message(cx, claims, may_activate, from, message));
            }
            Ok(Message::Watchdogs(message)) => {
                self.with_watchdog(now, |it, cx| it.handle_message(cx, from, message));
                self.drain_declarations(now);
            }
            Err(unread) => self.log_unreadable(from, unread),
        }
    }

    fn read_envelope(&mut self, now: Duration, from: NodeId, envelope: Envelope) {
        if self.is_beside_pacemaker() {
            return self.with_peers(now, |it, cx, _| it.receive_native(cx, from, &envelope));
        }
        self.receive(now, from, envelope);
    }

    pub(super) fn log_unreadable(&mut self, from: NodeId, unread: Unread) {
        if let Some(text) = self.releases.report_unreadable(from, &self.membership.name_of(from), &unread) {
            self.warn(text);
        }
    }

    /// Hands a message to its core, after the components that follow the messages of that core.
    pub(super) fn receive(&mut self, now: Duration, from: NodeId, envelope: Envelope) {
        self.fencing.mark_alive(from);
        match envelope {
            Envelope::Controller(to, message) => {
                self.fencing.note_message(from, to, &message);
                if let controller::Message::RemoteState(RemoteNode { name, member: true, .. }) = &message {
                    self.fencing.note_connection(now, name, from);
                    self.fencer.handle_remote_connected(name);
                }
                if matches!(message, controller::Message::ShutdownRequest) && from != self.config.id {
                    self.ownership.note_shutdown(from);
                }
                if let controller::Message::DeleteHistory(deletion) = &message
                    && [Receiver::Node(self.config.id), Receiver::All].contains(&to)
                {
                    self.with_machines(now, |it, cx, claims| it.note_refresh(cx, claims, deletion));
                }
                self.controller.handle_message(now, from, to, message);
            }
            Envelope::Attributes(message) => {
                self.learn_name(now, from, &message);
                self.attributes.handle_message(now, from, message);
                self.update_disk_health(now);
            }
            Envelope::Fencer(to, message) => {
                if to.is_none_or(|to| to == self.config.name) {
                    let name = self.name_of(from);
                    self.ownership.note_fencing_request(&context!(self, now), &message);
                    if matches!(message, fencer::Message::Query { .. }) {
                        self.with_fencing(now, Fencing::configure_devices);
                    }
                    self.fencer.handle_message(now, &name, message);
                }
            }
            Envelope::Cib(bytes) => match self.receive_cib_message(now, MemberId(from), bytes) {
                Ok(()) => {}
                Err(MessageError::Unknown(element)) => {
                    self.log_unreadable(from, Unread::Kind(format!("cib/{element}")))
                }
                Err(_) => self.log_unreadable(from, Unread::Cut("cib".to_owned())),
            },
        }
    }

    /// Shares a decode cache with other nodes of the same process.
    pub fn share_decode_cache(&mut self, decode_cache: DecodeCache) {
        self.decode_cache = Some(decode_cache);
    }

    /// Passes a replication message, possibly this node's own, to the CIB replica.
    fn receive_cib_message(&mut self, now: Duration, from: MemberId, bytes: Vec<u8>) -> Result<(), MessageError> {
        self.replica.follow_histories(self.controller.is_dc());
        let Some(decode_cache) = &self.decode_cache else { return self.replica.handle_message(now, from, &bytes) };
        let message = decode_cache.of(bytes, |bytes| self.replica.decode(bytes))?;
        self.replica.handle_decoded(now, from, &message);
        Ok(())
    }
}
