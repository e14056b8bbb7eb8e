//! What is wrong with this member, and how it keeps that from holding up the others. [SV-20]

use super::extension::Extension;
use super::{ClusterId, Defect, Refusal, Services};
use crate::wire::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;
use thiserror::Error;

/// A member is lagging if it handles a token or a message this fraction of a lease after its arrival.
const BEHIND: u32 = 8;

/// Why a user's state has stopped at this member, until it is restarted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Error)]
#[non_exhaustive]
pub enum StateFault {
    /// The state differs from that of most other members.
    #[error("it differs from that of the other members, so `apply` is not deterministic or not the same everywhere")]
    Diverged,
    /// Commands of this [state version](super::Config::state_version) are in use, and this member's is lower.
    #[error("commands of state version {0} are in use, and this program is older")]
    Outdated(u32),
    /// The state has panicked or refused a snapshot, for example.
    #[error("{0}")]
    Failed(String),
}

/// A member's health, from [`Services::health`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Health {
    /// The member has caught up in its last view, and its disk has that state.
    pub caught_up: bool,
    /// The identity of the cluster that its state belongs to.
    pub cluster: Option<ClusterId>,
    /// Members of its ring whose state belongs to another one.
    pub foreign: Vec<(NodeId, ClusterId)>,
    /// Members of its ring that run a release before 0.6.0. They count as absent until they are upgraded to 0.6.0.
    pub refused: Vec<NodeId>,
    /// What is wrong with its files, until it has the state again.
    pub defect: Option<Defect>,
    /// Since when the oldest write has been waiting for the disk.
    pub writing_since: Option<Duration>,
    /// Its [capacity](Services::handle_capacity) is less than three times the data and 5 MiB.
    pub low_space: bool,
    /// States that have stopped here. Such a member holds no lock and takes no message.
    pub stopped: Vec<(String, StateFault)>,
    /// States with the members whose copies differed from this one's at the last check.
    pub differing: Vec<(String, Vec<NodeId>)>,
    /// States whose stored commands this program has replayed to another result than the recorded one.
    pub replayed_differently: Vec<String>,
    /// There is such a state, and a member with a lower state version still runs.
    pub halts_rollout: bool,
    /// States that have replayed commands of another state version, which no record or member can verify.
    pub replayed_unverified: Vec<String>,
}

#[derive(Default)]
pub(super) struct Faults {
    stopped: BTreeMap<String, StateFault>,
    /// The session ends as soon as its lease has.
    resigning: bool,
}

impl Faults {
    /// The first of the states that have stopped. With one, this member holds no lock and takes no message.
    pub(super) fn first_stopped(&self) -> Option<&String> {
        self.stopped.keys().next()
    }

    pub(super) fn any_stopped(&self) -> bool {
        !self.stopped.is_empty()
    }

    pub(super) fn of(&self, state: &str) -> Option<&StateFault> {
        self.stopped.get(state)
    }
}

impl Services {
    /// This member's health issues.
    pub fn health(&self) -> Health {
        let differing = self.view.checks().differing().map(|(state, members)| (state.clone(), members.clone()));
        Health {
            caught_up: self.status.is_up_to_date() && self.session().is_some() && self.is_stored(),
            cluster: self.status.cluster(),
            foreign: self.screening.foreign.clone(),
            refused: self.releases.refused().iter().copied().collect(),
            defect: self.status.defect(),
            writing_since: self.disk.writing_since(),
            low_space: self.is_space_low(),
            stopped: self.faults.stopped.clone().into_iter().collect(),
            differing: differing.collect(),
            replayed_differently: self.replays.changed().cloned().collect(),
            halts_rollout: self.replays.changed().next().is_some() && self.has_older_program(),
            replayed_unverified: self.replays.unverifiable().cloned().collect(),
        }
    }

    /// Whether this member's copy is a committed state of its cluster, though perhaps an old one. Until then nothing
    /// should be read. A copy from the disk or from another member counts once it is known to be committed.
    pub fn has_state(&self) -> bool {
        // After a restart nobody knows which of the states has diverged.
        let has_diverged = self.status.has_diverged() && self.faults.stopped.is_empty();
        let is_committed = self.committed.is_known() && !self.status.is_provisional();
        is_committed && self.status.defect().is_none() && !has_diverged
    }

    /// Checks that a state has not stopped at this member.
    ///
    /// # Errors
    /// [`Refusal::Stopped`], with the reason.
    pub fn ensure_running(&self, state: &str) -> Result<(), Refusal> {
        let Some(fault) = self.faults.stopped.get(state) else { return Ok(()) };
        Err(Refusal::Stopped { state: state.to_owned(), reason: fault.to_string() })
    }

    /// Why a state cannot be registered.
    pub(super) fn registration_error(&mut self, state: &str) -> Option<String> {
        if let Some(fault) = self.outdated(&self.replica.ledger.map) {
            self.stop_state(state, fault);
        }
        self.faults.stopped.get(state).map(StateFault::to_string)
    }

    /// An external state cannot go on.
    pub fn handle_state_failed(&mut self, now: Duration, state: &str, reason: String) {
        self.enter(now);
        self.stop_state(state, StateFault::Failed(reason));
    }

    /// From here on this member only keeps the commands of the state, and its lease is not renewed.
    pub(super) fn stop_state(&mut self, state: &str, fault: StateFault) {
        if self.faults.stopped.contains_key(state) {
            return;
        }
        self.replica.copies.unregister(state);
        if fault == StateFault::Diverged {
            self.status.note_divergence();
            self.renew_commit();
        }
        self.faults.stopped.insert(state.to_owned(), fault);
        self.faults.resigning = !self.config.read_only;
    }

    /// Users may rely on the lease until its end, so the locks are kept until then.
    pub(super) fn resigns_at(&self) -> Option<Duration> {
        self.faults.resigning.then(|| self.lease().unwrap_or(self.now))
    }

    /// Goes on under a new session. The others end the old one, as that of a member that has died.
    pub(super) fn resign(&mut self) {
        self.faults.resigning = false;
        self.withdraw_all();
        self.abandon_session();
    }

    /// For a driver that queues the member's outputs: the oldest one has been waiting since `since`. Token visits alone
    /// show a backlog late, because the token is held while the fast path carries the commands. [SV-20.3]
    pub fn handle_backlog(&mut self, now: Duration, since: Duration) {
        self.enter(now);
        self.note_delay(since);
    }

    /// A member that falls further and further behind could never use its lease, so the senders wait for it.
    pub(super) fn note_delay(&mut self, arrival: Duration) {
        let delay = self.now.saturating_sub(arrival);
        if delay > self.failure_timeout / BEHIND && self.replica.copies.has_live() {
            if delay > self.failure_timeout {
                self.status.note_slowness();
            }
            if self.is_open() && self.view.set_behind(self.me, true) {
                self.send_extension(&Extension::Behind { behind: true });
            }
        }
    }

    pub(super) fn on_behind(&mut self, from: NodeId, behind: bool) {
        self.view.set_behind(from, behind);
        if !behind {
            return self.send_pending();
        }
        // It has applied everything that was ordered before its own message.
        if from == self.me {
            self.send_extension(&Extension::Behind { behind: false });
        }
    }
}
