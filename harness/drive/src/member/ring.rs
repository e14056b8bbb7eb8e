//! A ring member on real sockets: one thread, one loop, the ring sequence on disk.

use super::event_loop::{self, Attention, Driver};
use super::sequence_store::Writer;
use crate::keys;
pub use crate::member::sequence_store::RingStore;
use crate::transport::Transport;
pub use crate::transport::host;
use std::io;
use std::ops::ControlFlow;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use thiserror::Error;
use totem_core::config::Config;
use totem_core::control::CryptoPhase;
use totem_core::link::{Knet, Settings};
use totem_core::member::{self, Identity, Member, Output};
use totem_core::quorum::{LogLine, Options, Roster};
use totem_core::wire::NodeId;

/// How long an idle token is forwarded without returning to the caller.
const UNEVENTFUL: Duration = Duration::from_millis(1);
/// How often the loop checks whether a ring sequence has reached the disk.
const WRITE_POLL: Duration = Duration::from_millis(2);

/// Why a member could not start or go on.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RingError {
    /// The sockets could not be made.
    #[error("Unable to create sockets, exiting: {0}")]
    Sockets(#[source] io::Error),
    /// The ring sequence could not be read or written.
    #[error("{}: {error}", path.display())]
    Store {
        /// The file.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// The configuration cannot be run.
    #[error("{0}")]
    Config(String),
    /// Waiting for the sockets failed.
    #[error("waiting for datagrams: {0}")]
    Poll(#[source] io::Error),
}

/// A member with its sockets, clock and store.
///
/// Only starting and dropping it wait for the disk. In between, another thread stores ring sequences
/// [in advance](Member::reserve_sequences).
pub struct RingDriver {
    member: Member,
    transport: Transport,
    store: Writer,
    origin: Instant,
}

impl Drop for RingDriver {
    /// Gives back the unused sequences, so that ring ids go on after a restart where they were, as Corosync's do.
    fn drop(&mut self) {
        // If this fails, the reserved sequence stays, which is as safe.
        let _ = self.store.finish(self.member.status().ring.ring.seq);
    }
}

impl RingDriver {
    /// Starts a member with a configuration. `log` takes remarks about its quorum options.
    ///
    /// # Errors
    /// If the configuration asks for something that this transport cannot do, or the system refuses sockets or files.
    pub fn start(config: &Config, state: &Path, log: &mut Vec<LogLine>) -> Result<Self, RingError> {
        let node = NodeId(config.local_node().id);
        let votes = match config.quorum.provider.as_deref() {
            None => None,
            Some(_) => Some(
                Options::at_start(&config.quorum, Roster::of(config), 0, log)
                    .map_err(|e| RingError::Config(e.to_string()))?,
            ),
        };
        let quorum = votes.map_or(member::Voting::Off, member::Voting::Corosync);
        let member_config = member::Config { quorum, ..member::Config::of(config, None) };
        let (transport, links) = Transport::open(config)?;
        let mut driver = Self::with_transport(member_config, node, RingStore::new(state, node), transport, links)?;
        driver.member.accelerate(config.accelerated_window());
        Ok(driver)
    }

    /// Starts a member on sockets that are open already.
    ///
    /// # Errors
    /// If the store cannot be read or written, or timers are not valid.
    pub fn with_transport(
        mut config: member::Config,
        node: NodeId,
        store: RingStore,
        transport: Transport,
        links: Option<Settings>,
    ) -> Result<Self, RingError> {
        let ring_sequence = store.load()?;
        let reserved = ring_sequence.saturating_add(member::RESERVED_SEQUENCES);
        // Durable before the member sends anything: a ring id must never be used twice, even after a crash.
        store.save(reserved)?;
        config.ring = config.ring.fit_receive_buffer(transport.receive_buffer_size());
        let process_id = std::process::id();
        let identity = Identity { ring_sequence, process_id, ..Identity::new(node, process_id.into()) };
        let origin = Instant::now();
        let mut member = match links {
            None => Member::new(config, identity, Duration::ZERO),
            Some(links) => Member::over_links(config, identity, Knet::new(links, Duration::ZERO), Duration::ZERO),
        }
        .map_err(|e| RingError::Config(e.to_string()))?;
        member.reserve_sequences(ring_sequence, reserved);
        Ok(Self { member, transport, store: Writer::new(store), origin })
    }

    /// Applies a reloaded configuration: nodes, addresses, links, timers and keys. A change of keys
    /// travels in the order of messages, so that every member makes it at the same point [LK-14].
    ///
    /// # Errors
    /// If the new key cannot be read, or an address cannot be used; then everything stays as it was.
    pub fn reload(&mut self, config: &Config) -> Result<(), RingError> {
        self.transport.reload(&mut self.member, self.origin.elapsed(), config, keys::protection(config)?)
    }

    /// Whether [`reload`](Self::reload) would take a configuration. Changes nothing.
    ///
    /// # Errors
    /// As `reload`.
    pub fn check(&self, config: &Config) -> Result<(), RingError> {
        self.transport.prepare(&self.member, config, keys::protection(config)?.as_ref()).map(drop)
    }

    /// Takes a message of a change of keys.
    pub fn crypto_phase(&mut self, by: NodeId, said: CryptoPhase) {
        keys::phase(&mut self.member, self.origin.elapsed(), by, said);
    }

    /// The member. The next [`poll`](RingDriver::poll) carries out what a call to it causes.
    pub fn member(&mut self) -> &mut Member {
        &mut self.member
    }

    /// Time since the start.
    pub fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    /// Datagrams sent, received, dropped.
    pub fn counts(&self) -> (u64, u64, u64) {
        self.transport.counts()
    }

    /// One iteration of the event loop: waits for datagrams, timers or one of `others`, for `wait` at most, and handles
    /// them. `tell` takes the member's outputs. Returns which of `others` are ready.
    ///
    /// # Errors
    /// If waiting fails or the ring sequence cannot be written.
    pub fn poll(
        &mut self,
        wait: Option<Duration>,
        others: &[BorrowedFd<'_>],
        tell: &mut impl FnMut(Output),
    ) -> Result<Vec<bool>, RingError> {
        let until = wait.and_then(|wait| self.now().checked_add(wait));
        let (mut caller, transport) = self.caller(until, others, tell);
        caller.carry_out(transport)?;
        event_loop::iterate(&mut caller, transport).map(|_| caller.ready)
    }

    /// An [iteration](Self::poll) with this `attention`. While iterations only pass an idle token on, more follow for a
    /// millisecond, which spares the caller its own work between them.
    ///
    /// # Errors
    /// As `poll`.
    #[doc(hidden)]
    pub fn poll_while_idle(
        &mut self,
        attention: Attention,
        wait: Duration,
        others: &[BorrowedFd<'_>],
        tell: &mut dyn FnMut(Output),
    ) -> Result<Vec<bool>, RingError> {
        let (now, status) = (self.now(), self.member.status());
        let is_idle = attention == Attention::All && status.outgoing + status.ring.queued == 0;
        let (mut caller, transport) = self.caller(now.checked_add(wait), others, tell);
        caller.attention = attention;
        caller.carry_out(transport)?;
        while event_loop::iterate(&mut caller, transport)?.is_continue()
            && is_idle
            && !caller.has_events
            && caller.origin.elapsed() < now + wait.min(UNEVENTFUL)
        {}
        Ok(caller.ready)
    }

    fn caller<'a, T>(
        &'a mut self,
        until: Option<Duration>,
        others: &'a [BorrowedFd<'a>],
        tell: T,
    ) -> (Caller<'a, T>, &'a mut Transport) {
        let Self { member, transport, store, origin } = self;
        let (origin, attention, ready) = (*origin, Attention::All, Vec::new());
        (Caller { member, store, origin, attention, until, others, ready, has_events: false, tell }, transport)
    }

    /// Carries out what calls to the member have caused, without waiting for anything.
    ///
    /// # Errors
    /// If the ring sequence cannot be written.
    pub fn carry_out(&mut self, tell: &mut impl FnMut(Output)) -> Result<(), RingError> {
        let (mut caller, transport) = self.caller(None, &[], tell);
        caller.carry_out(transport)
    }

    /// Leaves the ring, so that the others need not wait for a timeout.
    ///
    /// # Errors
    /// As [`poll`](RingDriver::poll).
    pub fn shutdown(&mut self, tell: &mut impl FnMut(Output)) -> Result<(), RingError> {
        self.member.shutdown(self.origin.elapsed());
        self.carry_out(tell)
    }
}

/// What the caller of a [`RingDriver`] brings to one iteration.
struct Caller<'a, T> {
    member: &'a mut Member,
    store: &'a mut Writer,
    origin: Instant,
    attention: Attention,
    until: Option<Duration>,
    others: &'a [BorrowedFd<'a>],
    /// Which of `others` were ready.
    ready: Vec<bool>,
    /// Whether one of them was, or the caller was told something.
    has_events: bool,
    tell: T,
}

impl<T: FnMut(Output)> Caller<'_, T> {
    fn carry_out(&mut self, transport: &mut Transport) -> Result<(), RingError> {
        self.poll_store()?;
        event_loop::carry_out(self, transport)
    }

    /// Tells the member and the caller of a sequence that has reached the disk.
    fn poll_store(&mut self) -> Result<(), RingError> {
        if let Some(sequence) = self.store.poll()? {
            self.member.handle_stored(sequence);
            self.take(Output::PersistRingSequence(sequence));
        }
        Ok(())
    }
}

impl<'a, T: FnMut(Output)> Driver for Caller<'a, T> {
    fn member(&mut self) -> &mut Member {
        self.member
    }

    fn clock(&self) -> impl Fn() -> Duration + use<'a, T> {
        let origin = self.origin;
        move || origin.elapsed()
    }

    fn attention(&mut self, _: Duration) -> Attention {
        self.attention
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let write = self.store.is_busy().then(|| self.origin.elapsed() + WRITE_POLL);
        self.until.into_iter().chain(write).min()
    }

    fn fds(&self) -> Vec<BorrowedFd<'_>> {
        self.others.to_vec()
    }

    fn woken(&mut self, _: &mut Transport, _: Option<Duration>, ready: &[bool]) -> ControlFlow<()> {
        ready.clone_into(&mut self.ready);
        self.has_events |= ready.contains(&true);
        ControlFlow::Continue(())
    }

    fn store(&mut self, sequence: u64) -> Result<(), RingError> {
        self.store.request(sequence);
        self.poll_store()
    }

    fn take(&mut self, output: Output) {
        self.has_events = true;
        (self.tell)(output);
    }
}
