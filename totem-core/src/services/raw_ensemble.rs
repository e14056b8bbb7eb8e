//! A member of a ring and its services as one machine.

use super::replica::link;
use super::{Config, ConfigError, Identity, Output, Request, RequestId, Services};
use crate::config::CsError;
use crate::member::{self, LinkIx, Member};
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;
use thiserror::Error;

/// One output of the two, in order.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum Told {
    /// The member's: datagrams to send, a ring sequence to store, what administrators want to know.
    Member(member::Output),
    /// The services'.
    Services(Output),
}

/// Why the two cannot begin.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum StartError {
    /// The services' configuration.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The group of the services.
    #[error("cannot join the group of the services: {0:?}")]
    Group(CsError),
}

/// What a member has stored, and what tells this start from its others.
#[derive(Clone, Debug)]
pub struct Start {
    /// The member.
    pub node: NodeId,
    /// A random number.
    pub entropy: u64,
    /// The last ring sequence that was stored; 0 at the first start.
    pub ring_sequence: u64,
    /// The file that [`Output::Persist`] has written.
    pub state: Bytes,
    /// The last [commit record](Services::commit), and the [location](super::Commit::encode) of its file now.
    pub commit: Option<(Bytes, u64)>,
}

/// A [`Member`] and its [`Services`], wired together, with bytes for commands and the outputs of both.
///
/// It is the layer beneath [`Ensemble`](super::Ensemble) and fleets, for a driver with its own links and files.
pub struct RawEnsemble {
    pub(super) member: Member,
    pub(super) services: Services,
    outputs: VecDeque<Told>,
}

impl std::fmt::Debug for RawEnsemble {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RawEnsemble").field("services", &self.services).finish_non_exhaustive()
    }
}

impl RawEnsemble {
    /// Recovers the services, and then has `ring` make their member, whose peers may be in the stored state. The
    /// member [reserves](Member::reserve_sequences) its ring sequences. Its first outputs come after the first input.
    ///
    /// # Errors
    /// The configuration cannot work, or the stored state cannot be read. The inner error is that of `ring`.
    pub fn open<E>(
        config: Config,
        start: Start,
        now: Duration,
        ring: impl FnOnce(&mut Services, member::Identity) -> Result<Member, E>,
    ) -> Result<Result<Self, E>, StartError> {
        let Start { node, entropy, ring_sequence, state, commit } = start;
        // Every start reserves higher sequences before it is heard, so this differs even if `entropy` does not.
        let incarnation = link(entropy.into(), &ring_sequence.to_le_bytes()) as u64;
        let identity = Identity::new(node, incarnation).with_stored(state).with_commit(commit);
        let mut services = Services::new(config, identity, now)?;
        let identity = member::Identity { ring_sequence, ..member::Identity::new(node, entropy) };
        match ring(&mut services, identity) {
            Ok(mut member) => {
                member.reserve_sequences(ring_sequence, ring_sequence);
                Self::join(member, services).map(Ok)
            }
            Err(error) => Ok(Err(error)),
        }
    }

    /// Puts services beside a member that has just been made. The caller answers for the identities of both.
    ///
    /// # Errors
    /// If the configuration cannot work.
    pub fn new(member: Member, config: Config, identity: Identity, now: Duration) -> Result<Self, StartError> {
        let mut ensemble = Self::join(member, Services::new(config, identity, now)?)?;
        ensemble.settle(now);
        Ok(ensemble)
    }

    fn join(mut member: Member, mut services: Services) -> Result<Self, StartError> {
        services.join(&mut member).map_err(StartError::Group)?;
        Ok(Self { member, services, outputs: VecDeque::new() })
    }

    /// Splits what [`open`](Self::open) has returned, for a driver that serves the ring on a second thread while the
    /// services are busy.
    pub fn into_parts(self) -> (Member, Services) {
        debug_assert!(self.outputs.is_empty(), "outputs are lost");
        (self.member, self.services)
    }

    /// As [`Member::handle_datagram`].
    pub fn handle_datagram(&mut self, now: Duration, link: LinkIx, from: SocketAddr, datagram: Bytes) {
        self.member.handle_datagram(now, link, from, datagram);
        self.settle(now);
    }

    /// Handles expired timers.
    pub fn handle_timeout(&mut self, now: Duration) {
        // The member first: its outputs may end a wait.
        self.member.handle_timeout(now);
        self.settle(now);
        self.services.handle_timeout(now);
        self.settle(now);
    }

    /// As [`Services::request`].
    pub fn request(&mut self, now: Duration, request: Request) -> RequestId {
        let id = self.services.request(now, request);
        self.settle(now);
        id
    }

    /// Calls the services directly.
    pub fn with_services<T>(&mut self, now: Duration, f: impl FnOnce(&mut Services) -> T) -> T {
        let result = f(&mut self.services);
        self.settle(now);
        result
    }

    /// Calls the member directly.
    pub fn with_member<T>(&mut self, now: Duration, f: impl FnOnce(&mut Member) -> T) -> T {
        let result = f(&mut self.member);
        self.settle(now);
        result
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Told> {
        self.outputs.pop_front()
    }

    /// When to call [`handle_timeout`](Self::handle_timeout) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        [self.member.poll_timeout(), self.services.poll_timeout()].into_iter().flatten().min()
    }

    /// The member.
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// The services.
    pub fn services(&self) -> &Services {
        &self.services
    }

    /// Passes messages between the two until both are drained.
    pub(super) fn settle(&mut self, now: Duration) {
        loop {
            while let Some(output) = self.member.poll_output() {
                self.services.handle_output(now, &output);
                self.outputs.push_back(Told::Member(output));
            }
            let more = self.services.handle_member(now, &mut self.member);
            while let Some(output) = self.services.poll_output() {
                self.outputs.push_back(Told::Services(output));
            }
            if !more {
                return;
            }
        }
    }
}
