//! A member of a ring and its services as one machine.

use super::{Config, ConfigError, Identity, Output, Request, RequestId, Services};
use crate::config::CsError;
use crate::member::{self, LinkIx, Member};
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

/// A [`Member`] and its [`Services`], wired together behind one interface.
pub struct Ensemble {
    member: Member,
    services: Services,
    outputs: VecDeque<Told>,
}

impl std::fmt::Debug for Ensemble {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ensemble").field("services", &self.services).finish_non_exhaustive()
    }
}

impl Ensemble {
    /// Puts services beside a member that has just been made.
    ///
    /// # Errors
    /// If the configuration cannot work.
    pub fn new(mut member: Member, config: Config, identity: Identity, now: Duration) -> Result<Self, StartError> {
        let mut services = Services::new(config, identity, now)?;
        services.join(&mut member).map_err(StartError::Group)?;
        let mut ensemble = Self { member, services, outputs: VecDeque::new() };
        ensemble.settle(now);
        Ok(ensemble)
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
    fn settle(&mut self, now: Duration) {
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
