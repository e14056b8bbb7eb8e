//! The interface of services above the ring. Messages and phases are data, and there are no callbacks. [TM-5.3]
//! [TM-14.2]

use crate::ring::{ConfigurationChange, Guarantee};
use crate::wire::{ByteOrder, EXECUTIVE_LEN, Executive, NodeId, RingId, WireError};
use bytes::{Bytes, BytesMut};
use std::time::Duration;

/// Number of a service on the wire; the lower one synchronises first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ServiceId(pub u16);

impl ServiceId {
    /// Configuration map: exchanges the configuration version.
    pub const CMAP: Self = Self(0);
    /// Configuration service: kill, shutdown, reload. Takes no part in synchronisation.
    pub const CFG: Self = Self(1);
    /// Closed process groups.
    pub const CPG: Self = Self(2);
    /// Quorum: synchronises without messages.
    pub const QUORUM: Self = Self(3);
    /// Profile loading. Takes no part in synchronisation.
    pub const PLOAD: Self = Self(4);
    /// Vote quorum.
    pub const VOTEQUORUM: Self = Self(5);

    /// The name in Corosync's logs. [TM-14.3]
    pub fn name(self) -> &'static str {
        match self.0 {
            0 => "corosync configuration map access",
            1 => "corosync configuration service",
            2 => "corosync cluster closed process group service v1.01",
            3 => "corosync cluster quorum service v0.1",
            4 => "corosync profile loading service",
            5 => "corosync vote quorum service v1.0",
            _ => "Unknown External Service",
        }
    }
}

/// An ordered message for one service, its own ones included.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServiceMessage {
    /// The originator.
    pub from: NodeId,
    /// The function number of the executive header.
    pub function: u16,
    /// The originator's byte order.
    pub order: ByteOrder,
    /// The whole structure: offsets count from the first byte of the executive header, as in the specification.
    pub data: Bytes,
}

/// A message that a service wants to multicast.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outgoing {
    /// The structure, executive header first.
    pub head: Bytes,
    /// Bytes that follow it, such as a user's payload, kept separately to save a copy; may be empty.
    pub payload: Bytes,
    /// Carried in the frame.
    pub guarantee: Guarantee,
    /// Whether it is sent during synchronisation, like the messages of `Process`, or waits for its end. [TM-14.2]
    pub during_sync: bool,
}

impl Outgoing {
    /// Function `function` of `service`, with `body` behind the executive header (its first byte is offset 16).
    pub fn new(service: ServiceId, function: u16, body: &[u8], payload: Bytes) -> Self {
        let size = EXECUTIVE_LEN + body.len() + payload.len();
        let mut head = BytesMut::with_capacity(EXECUTIVE_LEN + body.len());
        head.extend_from_slice(&Executive::of(service.0, function, size).encode());
        head.extend_from_slice(body);
        Self { head: head.freeze(), payload, guarantee: Guarantee::Agreed, during_sync: false }
    }

    /// Lets the message go out while services synchronise.
    pub fn in_sync(mut self) -> Self {
        self.during_sync = true;
        self
    }
}

/// A phase of synchronisation, for one service. [TM-14.3]
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SyncPhase<'a> {
    /// There is a new ring. Every service gets this, in ascending order, before any message of the ring.
    Init {
        /// Members that were also in the last completed round, in the order of the transitional change.
        transitional: &'a [NodeId],
        /// Members of the new ring, ascending.
        members: &'a [NodeId],
        /// The new ring.
        ring: RingId,
    },
    /// The service sends its state to the others. Repeated at every token until [`Progress::Done`].
    Process,
    /// Every member has finished with this service, so the exchanged state is valid now.
    Activate,
    /// Another change of the ring has aborted the round. `Init` follows.
    Abort,
}

/// The answer to [`SyncPhase::Process`]; ignored for the other phases.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// Nothing more to send in this round.
    Done,
    /// Ask again at the next token.
    Again,
}

/// A state machine above the ring. The member gives it inputs in the total order, and after each input polls
/// [`poll_send`](Service::poll_send) and [`poll_output`](Service::poll_output) until `None`.
pub trait Service {
    /// The service's outputs for its users.
    type Output;

    /// The service's number on the wire.
    fn id(&self) -> ServiceId;

    /// Whether it appears in the service build message. [TM-5.4]
    fn takes_part_in_sync(&self) -> bool {
        true
    }

    /// Takes an ordered message, which may be this node's own.
    ///
    /// # Errors
    /// The structure is cut off or has an unknown function number. The service is unchanged.
    fn handle_message(&mut self, now: Duration, message: &ServiceMessage) -> Result<(), WireError>;

    /// Takes every change of the ring, transitional and regular, at its place among the messages. [TM-14.2]
    fn handle_configuration(&mut self, _now: Duration, _change: &ConfigurationChange) {}

    /// The next step of synchronisation.
    fn handle_sync(&mut self, now: Duration, phase: SyncPhase<'_>) -> Progress;

    /// Handles expired timers.
    fn handle_timeout(&mut self, _now: Duration) {}

    /// When to call [`handle_timeout`](Service::handle_timeout) at the latest.
    fn poll_timeout(&self) -> Option<Duration> {
        None
    }

    /// The next message to multicast, in order. The member keeps it if the ring is busy.
    fn poll_send(&mut self) -> Option<Outgoing>;

    /// The next output for its users, in order.
    fn poll_output(&mut self) -> Option<Self::Output>;
}
