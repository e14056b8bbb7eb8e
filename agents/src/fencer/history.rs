//! The history of fencing, which is the same on all nodes [CT-9.10].

use super::message::{FenceResult, Message, OperationId, OperationState, Record};
use super::{Destination, Fencer};
use crate::standard::ExecutionStatus;
use core::time::Duration;
use std::cmp::Reverse;

use std::collections::BTreeSet;

/// How many operations are kept, and how many finished ones remain when there are more.
const KEPT: usize = 500;
const REMAIN: usize = 250;

const RESTARTED: &str = "Initiated by earlier fencer process and presumed failed";

impl Fencer {
    /// The history: pending operations first, then the newest completion first.
    pub fn history(&self) -> Vec<&Record> {
        let mut records: Vec<&Record> = self.operations.values().map(|o| &o.record).collect();
        records.sort_by_key(|&r| (r.state.is_final(), Reverse(r.completed), &r.id));
        records
    }

    /// When this node learned that the operation had started; `None` if it saw only the result, or nothing.
    pub fn began(&self, id: &OperationId) -> Option<Duration> {
        self.operations.get(id).filter(|operation| operation.seen_pending).map(|operation| operation.created)
    }

    /// Whether this node saw the operation from its request onwards. One that was already running, or was merged with
    /// another, may have fenced its target before this node started.
    pub fn witnessed(&self, id: &OperationId) -> bool {
        self.operations.get(id).is_some_and(|operation| operation.witnessed)
    }

    /// Broadcasts the history. The controller calls this after it connects, and when a peer joins.
    pub fn synchronize(&mut self, _now: Duration) {
        let records = self.history().into_iter().cloned().collect();
        self.send(Destination::All, Message::History { records, differential: false });
    }

    /// Forgets finished operations everywhere, of one target or of all.
    pub fn clean_up(&mut self, target: Option<&str>) {
        self.send(Destination::All, Message::Cleanup { target: target.map(str::to_owned) });
    }

    pub(super) fn forget(&mut self, target: Option<&str>) {
        self.operations.retain(|_, o| {
            !(o.record.state.is_final() && target.is_none_or(|t| o.record.target.eq_ignore_ascii_case(t)))
        });
    }

    pub(super) fn trim_history(&mut self) {
        if self.operations.len() <= KEPT {
            return;
        }
        let dropped: Vec<OperationId> =
            self.history().into_iter().skip(REMAIN).filter(|r| r.state.is_final()).map(|r| r.id.clone()).collect();
        for id in dropped {
            self.operations.remove(&id);
        }
    }

    pub(super) fn history_arrived(&mut self, now: Duration, from: &str, records: Vec<Record>, differential: bool) {
        if self.is_me(from) {
            return;
        }
        let theirs: BTreeSet<OperationId> = records.iter().map(|r| r.id.clone()).collect();
        for record in records.into_iter().take(KEPT) {
            match self.operations.get(&record.id).map(|known| known.record.state.is_final()) {
                Some(false) if record.state.is_final() => {
                    // The result was missed: handle it as if it had just arrived.
                    self.finished(now, record, false);
                }
                Some(_) => {}
                None if !record.state.is_final() && self.is_me(&record.origin) => {
                    // An earlier incarnation of this node owned it, so no other node will finish it.
                    let result = FenceResult::failed(110, ExecutionStatus::Invalid, RESTARTED);
                    let failed = Record { state: OperationState::Failed, result: Some(result), ..record };
                    self.broadcast_end(now, failed, false);
                }
                None => self.note(now, record, None),
            }
        }
        if !differential {
            let lacking: Vec<Record> =
                self.history().into_iter().filter(|r| !theirs.contains(&r.id)).cloned().collect();
            if !lacking.is_empty() {
                self.send(Destination::All, Message::History { records: lacking, differential: true });
            }
        }
    }
}
