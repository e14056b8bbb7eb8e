//! What a test network needs of the state machines that it runs.

use crate::member::{self, LinkIx, Member};
use crate::services::{Ensemble, EnsembleOutput, FileWrite, Ticket, typed::StateMachine};
use bytes::Bytes;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

/// An output of a [`Process`].
#[derive(Debug)]
pub enum Effect<O> {
    /// The network sends this datagram to this address.
    Transmit(SocketAddr, Bytes),
    /// The network changes the process's file, and confirms that a little later.
    Store(Ticket, FileWrite),
    /// The network stores this ring sequence at once.
    RingSequence(u64),
    /// The network keeps this for the test.
    Output(O),
}

/// A state machine that a [`Network`](super::Network) can run: an [`Ensemble`], a [`Member`], or a type of yours that
/// contains one.
pub trait Process {
    /// What the test sees of it.
    type Output;

    /// The address at which it receives.
    fn address(&self) -> SocketAddr;

    /// Takes a datagram.
    fn handle_datagram(&mut self, now: Duration, from: SocketAddr, datagram: Bytes);

    /// Handles expired timers.
    fn handle_timeout(&mut self, now: Duration);

    /// Takes the result of an [`Effect::Store`].
    fn handle_stored(&mut self, now: Duration, ticket: Ticket, result: io::Result<()>);

    /// When its next timer is due.
    fn poll_timeout(&self) -> Option<Duration>;

    /// Its next output.
    fn poll_effect(&mut self) -> Option<Effect<Self::Output>>;
}

impl<S: StateMachine> Process for Ensemble<S> {
    type Output = EnsembleOutput<S::Reply>;

    fn address(&self) -> SocketAddr {
        Ensemble::address(self)
    }

    fn handle_datagram(&mut self, now: Duration, from: SocketAddr, datagram: Bytes) {
        Ensemble::handle_datagram(self, now, from, datagram);
    }

    fn handle_timeout(&mut self, now: Duration) {
        Ensemble::handle_timeout(self, now);
    }

    fn handle_stored(&mut self, now: Duration, ticket: Ticket, result: io::Result<()>) {
        Ensemble::handle_stored(self, now, ticket, result);
    }

    fn poll_timeout(&self) -> Option<Duration> {
        Ensemble::poll_timeout(self)
    }

    fn poll_effect(&mut self) -> Option<Effect<Self::Output>> {
        Some(match self.poll_output()? {
            EnsembleOutput::Transmit { to, datagram } => Effect::Transmit(to, datagram),
            EnsembleOutput::Store { ticket, write } => Effect::Store(ticket, write),
            other => Effect::Output(other),
        })
    }
}

impl Process for Member {
    type Output = member::Output;

    /// # Panics
    /// If the member is not in its own list.
    fn address(&self) -> SocketAddr {
        let own = self.config().peers.iter().find(|peer| peer.node == self.node());
        *own.and_then(|peer| peer.addresses.first()).expect("a test network needs a list of addresses")
    }

    fn handle_datagram(&mut self, now: Duration, from: SocketAddr, datagram: Bytes) {
        Member::handle_datagram(self, now, LinkIx(0), from, datagram);
    }

    fn handle_timeout(&mut self, now: Duration) {
        Member::handle_timeout(self, now);
    }

    fn handle_stored(&mut self, _: Duration, _: Ticket, _: io::Result<()>) {}

    fn poll_timeout(&self) -> Option<Duration> {
        Member::poll_timeout(self)
    }

    fn poll_effect(&mut self) -> Option<Effect<Self::Output>> {
        Some(match self.poll_output()? {
            member::Output::Transmit { to, datagram, .. } => Effect::Transmit(to, datagram),
            member::Output::PersistRingSequence(sequence) => {
                Member::handle_stored(self, sequence);
                Effect::RingSequence(sequence)
            }
            other => Effect::Output(other),
        })
    }
}
