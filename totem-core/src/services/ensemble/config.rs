//! The configuration of an ensemble, from which those of its ring and its services follow.

use crate::config::Timers;
use crate::member;
use crate::ring;
use crate::services::{Config, Limits, Timing};
use crate::wire::NodeId;
use std::net::SocketAddr;
use std::time::Duration;

/// A lease outlasts the failure of another member if it is this many failure timeouts long.
const LEASE_FACTOR: u32 = 3;
/// How soon after a command the members compare their states.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The configuration of an [`Ensemble`](super::Ensemble). All members take the same.
#[derive(Clone, PartialEq, Eq, Debug)]
#[must_use]
pub struct EnsembleConfig {
    pub(super) members: Vec<(NodeId, SocketAddr)>,
    failure_timeout: Duration,
    request_timeout: Duration,
    limits: Limits,
    state_version: u32,
}

impl EnsembleConfig {
    /// The members, each with the address at which it receives. A member that joins later lists the present members
    /// and itself. A restart needs no new list while one member of the old list, or of those in the file, is left.
    pub fn new(members: impl IntoIterator<Item = (NodeId, SocketAddr)>) -> Self {
        Self {
            members: members.into_iter().collect(),
            failure_timeout: Duration::from_secs(1),
            request_timeout: Duration::from_secs(30),
            limits: Limits::default(),
            state_version: 0,
        }
    }

    /// How long a member may be silent before the others go on without it; 1 s by default. A lock's lease is three
    /// times as long.
    #[doc(alias = "token_timeout")]
    pub fn failure_timeout(self, failure_timeout: Duration) -> Self {
        Self { failure_timeout, ..self }
    }

    /// How long a request may take; 30 s by default.
    pub fn request_timeout(self, request_timeout: Duration) -> Self {
        Self { request_timeout, ..self }
    }

    /// The limits that a new ensemble begins with. By default a command has at most 1 MiB.
    pub fn limits(self, limits: Limits) -> Self {
        Self { limits, ..self }
    }

    /// The newest [commands](crate::StateMachine::since_version) that this program understands; 0 by default.
    pub fn state_version(self, state_version: u32) -> Self {
        Self { state_version, ..self }
    }

    pub(super) fn services(&self) -> Config {
        Config {
            timing: Timing::new(self.failure_timeout.saturating_mul(LEASE_FACTOR)),
            patience: self.request_timeout,
            limits: self.limits,
            fast_path: true,
            check_interval: Some(CHECK_INTERVAL),
            state_version: self.state_version,
            existing: true,
            ..Config::new(self.members.iter().map(|(node, _)| *node))
        }
    }

    /// The services count their own majority, so the ring has no quorum.
    pub(super) fn member(&self) -> member::Config {
        // A timeout of 0 would stand for Corosync's default.
        let token = u32::try_from(self.failure_timeout.as_millis()).unwrap_or(u32::MAX).max(1);
        let ring = ring::Config::derive(Timers::with(&[("token", token), ("token_coefficient", 0)], 0));
        member::Config { ring, ..member::Config::new(self.members.iter().copied()).without_quorum() }
    }
}
