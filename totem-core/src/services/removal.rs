//! Removes a member in steps: its vote, then its entry in the map, then its lease. [SV-17.8]

use super::{Batch, Outcome, Output, Refusal, Request, RequestId, Services};
use crate::wire::NodeId;
use bytes::Bytes;
use std::time::Duration;

/// How often to check that a removed member has stopped.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long that is checked, beside two leases. Without a majority it cannot be determined.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy)]
enum Stage {
    /// The vote goes first: the entry makes the member leave, and the others may need it for this change's majority.
    /// It goes again at the end if the member has added itself as a voter before it saw the entry.
    Vote {
        is_last: bool,
        is_retry: bool,
    },
    Entry,
    /// The member may never learn of its removal, so it counts as stopped when it cannot hold a lease.
    Lease {
        deadline: Duration,
    },
}

struct Removal {
    id: RequestId,
    node: NodeId,
    key: Bytes,
    stage: Stage,
    /// The last request, and how it has ended.
    request: RequestId,
    outcome: Option<Outcome>,
    due: Option<Duration>,
}

/// The removals that this member was asked for.
#[derive(Default)]
pub(super) struct Removals(Vec<Removal>);

impl Removals {
    /// Keeps the outcome of a step, and returns any other.
    pub(super) fn intercept(&mut self, now: Duration, request: RequestId, outcome: Outcome) -> Option<Outcome> {
        let Some(removal) = self.0.iter_mut().find(|it| it.request == request) else { return Some(outcome) };
        (removal.outcome, removal.due) = (Some(outcome), Some(now));
        None
    }

    pub(super) fn due(&self) -> Option<Duration> {
        self.0.iter().filter_map(|removal| removal.due).min()
    }
}

impl Services {
    /// Takes a member's vote, writes an empty entry at `key`, which tells all members of the removal, and waits until
    /// the member cannot hold a lease. The answer is an [`Output::Answer`]. It is safe to repeat.
    pub fn remove_member(&mut self, now: Duration, node: NodeId, key: Bytes) -> RequestId {
        self.enter(now);
        let (id, stage) = (self.requests.take_id(), Stage::Vote { is_last: false, is_retry: false });
        self.begin_stage(Removal { id, node, key, stage, request: id, outcome: None, due: None }, stage);
        id
    }

    fn begin_stage(&mut self, removal: Removal, stage: Stage) {
        let request = match stage {
            Stage::Vote { .. } => Request::remove_voter(removal.node),
            Stage::Entry => Request::write(Batch::new().put(removal.key.clone(), Bytes::new())),
            Stage::Lease { .. } => {
                return self.removals.0.push(Removal { stage, due: Some(self.now + POLL_INTERVAL), ..removal });
            }
        };
        // The request may end at once, so the removal must be listed first.
        self.removals.0.push(Removal { stage, request: self.requests.next_id(), outcome: None, due: None, ..removal });
        self.request(self.now, request);
    }

    pub(super) fn continue_removals(&mut self) {
        let now = self.now;
        for removal in self.removals.0.extract_if(.., |it| it.due.is_some_and(|due| due <= now)).collect::<Vec<_>>() {
            match self.next_stage(&removal) {
                Ok(stage) => self.begin_stage(removal, stage),
                Err(outcome) => self.outputs.push_back(Output::Answer { request: removal.id, outcome }),
            }
        }
    }

    /// Returns the outcome of the removal if no stage is left.
    fn next_stage(&self, removal: &Removal) -> Result<Stage, Outcome> {
        let (node, outcome) = (removal.node, removal.outcome.clone().unwrap_or(Outcome::Unknown));
        match (removal.stage, &outcome) {
            // A change is refused while the view or the last change is uncommitted, but not after that answer.
            (Stage::Vote { is_last, is_retry: false }, Outcome::Refused(Refusal::Voters { .. })) => {
                Ok(Stage::Vote { is_last, is_retry: true })
            }
            (Stage::Vote { is_last: false, .. }, Outcome::Done { .. }) => Ok(Stage::Entry),
            (Stage::Entry, Outcome::Done { .. }) if node != self.me => {
                Ok(Stage::Lease { deadline: self.now + TIMEOUT + self.config.timing.length * 2 })
            }
            (Stage::Lease { deadline }, _) if self.may_act(node) => {
                if self.now < deadline {
                    Ok(removal.stage)
                } else {
                    Err(Outcome::Unknown)
                }
            }
            (Stage::Lease { .. }, _) if self.voters().contains(&node) => {
                Ok(Stage::Vote { is_last: true, is_retry: false })
            }
            _ => Err(outcome),
        }
    }
}
