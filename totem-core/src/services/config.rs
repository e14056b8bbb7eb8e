//! The configuration of the services, and the identity of a member.

use super::BootstrapRule;
use super::codec::wire;
use crate::config::Timers;
use crate::groups::GroupName;
use crate::wire::NodeId;
use bytes::Bytes;
use std::time::Duration;
use thiserror::Error;

/// The configuration; the same at all members but for `patience`, `fast_path` and the bounds of transfers and logs.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Config {
    /// The process group over which the members talk.
    pub group: GroupName,
    /// The voters that a new cluster begins with: more than half of them must be present for anything to change.
    /// [SV-12.8] Later the replicated state knows them, and changes them on request.
    pub voters: Vec<NodeId>,
    /// The length of leases, and how far clocks may be off.
    pub timing: Timing,
    /// What to do when a majority is present but has lost its state.
    pub recovery: Recovery,
    /// A change is only done when more than half of the voters have it on disk: the driver carries out
    /// [`Output::Persist`](super::Output) and confirms it.
    pub durable: bool,
    /// The request timeout. After it a request is refused if it was never sent, and otherwise has an unknown outcome.
    /// It does not apply to waiting for locks or messages.
    #[doc(alias = "timeout")]
    pub patience: Duration,
    /// Limits of the replicated state. Those configured at bootstrap apply until a request changes them.
    pub limits: Limits,
    /// Bytes of the state that a member sends to joiners between two visits of the token.
    pub transfer: usize,
    /// Bytes of changes that a joiner keeps until the state has arrived; beyond it the transfer starts again.
    /// A quarter as many may wait for the disk; beyond that, it gets a snapshot when it is free again.
    pub backlog: usize,
    /// Bytes of recent changes that each member retains, so that briefly absent members need no snapshot.
    pub recall: usize,
    /// Bytes of changes after which a new snapshot replaces what is on disk at the latest, if it fits.
    pub log: usize,
    /// These services join no ring and refuse all requests: a member [feeds](super::Services::feed) their copy.
    pub read_only: bool,
    /// Enables the fast path: in a view whose members all have this set, a leader orders changes without waiting for
    /// the token. Nothing else changes for users or drivers, except that the group name must be 5 bytes below its
    /// limit. [SV-18]
    pub fast_path: bool,
    /// How soon after a command the members compare their users' states; never unless set. One that differs
    /// [stops](super::StateFault), and one that has not registered a state gets snapshots of it. [SV-20.1]
    pub check_interval: Option<Duration>,
    /// The newest [commands](super::Request::since_version) that this member's states understand. [SV-20.2]
    pub state_version: u32,
    /// The cluster exists already, so this member never bootstraps one with other members that have no state.
    pub existing: bool,
    /// Which members must be present to start a cluster in which none has a state.
    /// [`force_bootstrap`](super::Services::force_bootstrap) overrides it.
    pub bootstrap: BootstrapRule,
}

impl Config {
    /// A configuration with these voters, and defaults for everything else: leases as long as a ring of default timers
    /// needs to notice a loss.
    pub fn new(voters: impl IntoIterator<Item = NodeId>) -> Self {
        let voters: Vec<_> = voters.into_iter().collect();
        Self {
            group: GroupName::new("metronome.services").expect("the name is short"),
            timing: Timing::brief(&Timers::with(&[], voters.len())),
            voters,
            recovery: Recovery::Remember,
            durable: true,
            patience: Duration::from_secs(30),
            limits: Limits::default(),
            transfer: 256 * 1024,
            backlog: 256 * 1024 * 1024,
            recall: 32 * 1024 * 1024,
            log: 64 * 1024 * 1024,
            read_only: false,
            fast_path: false,
            check_interval: None,
            state_version: 0,
            existing: false,
            bootstrap: BootstrapRule::AllVoters,
        }
    }

    /// Gives up durability: nothing is stored, and a majority that has restarted continues with what is left.
    #[must_use]
    pub fn in_memory(self) -> Self {
        Self { durable: false, recovery: Recovery::Present, ..self }
    }

    /// The checks that a member makes at its start.
    ///
    /// # Errors
    /// The first value that cannot work.
    pub fn validate(&self) -> Result<(), ConfigError> {
        if self.voters.is_empty() || self.voters.contains(&NodeId(0)) {
            return Err(ConfigError::Voters);
        }
        if self.timing.length.is_zero() {
            return Err(ConfigError::Lease);
        }
        if self.timing.drift_ppm >= 500_000 {
            return Err(ConfigError::Drift(self.timing.drift_ppm));
        }
        if self.transfer < 4096 {
            return Err(ConfigError::Transfer(self.transfer));
        }
        Ok(())
    }
}

/// A configuration that cannot work.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// Nobody could form a majority.
    #[error("there must be voters, and node 0 cannot be one")]
    Voters,
    /// A lease of no length is never valid.
    #[error("a lease must be longer than 0")]
    Lease,
    /// The clock drift is too large.
    #[error("a clock drift of {0} ppm is too high for leases (must be less than 500000)")]
    Drift(u32),
    /// The transfer size is too small to make progress.
    #[error("{0} bytes per visit of the token are too few for a transfer (at least 4096)")]
    Transfer(usize),
    /// What was stored by an earlier run cannot be used.
    #[error("the stored state: {0}")]
    Stored(#[from] super::Malformed),
}

/// How long a lease lasts, and how far clocks may be off. [SV-12.2] It is part of each session: a change counts for
/// sessions that begin later.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct Timing {
    /// L: length of the lease on the holder's clock.
    pub length: Duration,
    /// rho: the greatest clock drift, in parts per million.
    pub drift_ppm: u32,
    /// g: the granularity of clocks and timers.
    pub grain: Duration,
    /// Overrides W, the wait of the others. Where it is shorter than [`wait`](Self::wait) computes, two members may
    /// hold one lock: for tests that must be able to fail.
    pub waiting: Option<Duration>,
}

impl Timing {
    /// A lease of this length, on clocks that are corrected by up to a twelfth, as `chrony` does by default, and cut to
    /// milliseconds.
    pub fn new(length: Duration) -> Self {
        Self { length, drift_ppm: 85_000, grain: Duration::from_millis(1), waiting: None }
    }

    /// As long as the token timeout: the next holder begins as soon as the ring without the former one has formed. When
    /// another member fails, the holder pauses until the new ring stands. [SV-12.9]
    pub fn brief(timers: &Timers) -> Self {
        Self::new(timers.token)
    }

    /// Long enough for a holder to work on while the ring loses another member; the next holder begins later by that.
    /// [SV-12.9]
    pub fn steady(timers: &Timers) -> Self {
        Self::new(timers.token + timers.consensus + timers.hold * 2 + Duration::from_secs(1))
    }

    /// W: how long the others wait before they grant the holder's locks again. [SV-12.3]
    pub fn wait(&self) -> Duration {
        if let Some(wait) = self.waiting {
            return wait;
        }
        let (million, drift) = (1_000_000, u128::from(self.drift_ppm.min(999_999)));
        let held = self.length.saturating_add(self.grain).as_nanos() * (million + drift);
        let nanos = held.div_ceil(million - drift);
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX)).saturating_add(self.grain)
    }
}

wire!(struct Timing { length, drift_ppm, grain, waiting });

/// What happens when a majority of the voters is present, but no majority has state. If no member has one, the
/// [`BootstrapRule`] applies first. [SV-10.6]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Recovery {
    /// Continue from the best state present, losing what only the absent voters had. Suits caches, locks and ephemeral
    /// data. Locks stay safe: none is granted until all former leases have expired.
    Present,
    /// Wait for a majority with state, for all voters, or for
    /// [`Services::force_bootstrap`](super::Services::force_bootstrap). This is the default.
    Remember,
}

/// Bounds of the replicated state. They are checked where a change takes effect, so that all members refuse alike.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct Limits {
    /// Entries of the map; locks, queues and timers are counted apart, against the same number.
    pub entries: u64,
    /// Bytes of keys and values of the map; those in queues are counted apart, against the same number.
    pub bytes: u64,
    /// Bytes of one entry with its key, or of one message, event or command. No request has more than 16 MiB, whatever
    /// this says.
    pub value: u64,
    /// Requests that wait at one lock, and messages in one queue.
    pub waiting: u64,
}

impl Default for Limits {
    /// A million entries, 1 GiB, 1 MiB for one, 10,000 that wait.
    fn default() -> Self {
        Self { entries: 1_000_000, bytes: 1 << 30, value: 1 << 20, waiting: 10_000 }
    }
}

wire!(struct Limits { entries, bytes, value, waiting });

/// A member's identity and stored state.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Identity {
    /// The node id, as in the ring.
    pub node: NodeId,
    /// The incarnation number, which should differ for each start of this node. [`Start`](super::Start) derives it.
    pub incarnation: u64,
    /// The file that [`Output::Persist`](super::Output) wrote in earlier runs; empty if there is none. A last record
    /// that was only half written is left out.
    pub stored: Bytes,
    /// A random number for the [identity](super::ClusterId) of a new cluster; `run` unless set.
    pub nonce: u64,
    /// Whether the driver stores commit records.
    pub(super) commits: bool,
    /// The last of them, and its present location.
    pub(super) commit: Option<(Bytes, u64)>,
}

impl Identity {
    /// A member without stored state.
    pub fn new(node: NodeId, incarnation: u64) -> Self {
        Self { node, incarnation, stored: Bytes::new(), nonce: incarnation, commits: false, commit: None }
    }

    /// With what earlier runs have stored.
    #[must_use]
    pub fn with_stored(mut self, stored: Bytes) -> Self {
        self.stored = stored;
        self
    }

    /// For a driver that stores [commit records](super::Services::commit): the last one, if it has ever stored one, and
    /// the [location](super::Commit::encode) of its file now. Damage is then no error: the member
    /// [reports](super::Health::defect) it, and gets the state from the others.
    #[must_use]
    pub fn with_commit(self, commit: Option<(Bytes, u64)>) -> Self {
        Self { commits: true, commit, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The table of [SV-12.9].
    #[test]
    fn waits_are_as_long_as_the_slowest_and_the_fastest_clock_demand() {
        let twelfth = 83_333;
        let cases = [
            (3650, twelfth, 4316),
            (10_000, twelfth, 11_821),
            (10_000, 1_000, 10_023),
            (1650, twelfth, 1953),
            (4500, twelfth, 5321),
        ];
        for (length, drift_ppm, expected) in cases {
            let found = Timing { drift_ppm, ..Timing::new(Duration::from_millis(length)) }.wait().as_millis();
            assert!(found.abs_diff(expected) <= 1, "{length} {drift_ppm}: {found}, not {expected}");
        }
    }
}
