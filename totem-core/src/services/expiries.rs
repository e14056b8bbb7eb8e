//! Deadlines of the replicated state, on this member's clock. [SV-1.5]
//!
//! Every member tracks all of them, and one proposes their expiry. The state has only their durations. A member that
//! has restarted or was away learns from the [`Timeline`] of the others how much of each has passed.

use super::codec::Wire;
use super::cow_map::CowMap;
use super::extension::Extension;
use super::ledger::{Change, Due, Effect};
use super::message::Message;
use super::timeline::Timeline;
use super::{Position, Services};
use crate::ring::Guarantee;
use crate::wire::NodeId;
use std::collections::BTreeSet;
use std::time::Duration;

/// Bytes of expiries that are proposed together. The next ones follow when these are delivered.
const WINDOW: usize = 8 * 1024;
/// Entries and timers that are scanned in one call.
const SCAN_STEP: usize = 1024;

type Scan = Box<dyn Iterator<Item = Option<(Due, Duration)>> + Send + Sync>;

#[derive(Default)]
pub(super) struct Expiries {
    times: CowMap<Due, Duration>,
    /// The same, by time.
    queue: CowMap<(Duration, Due), ()>,
    /// Proposed in this view, and not delivered yet.
    proposed: BTreeSet<Due>,
    timeline: Timeline,
    /// The timelines of the others in this view. They apply once this member has their history.
    received: Timeline,
    /// The deadlines that have yet to be computed from the timeline.
    scan: Option<Scan>,
}

impl Expiries {
    /// Sets a deadline, unless it has an earlier time already.
    fn arm(&mut self, due: Due, time: Duration) {
        if let Some(&before) = self.times.get(&due) {
            if before <= time {
                return;
            }
            self.queue.remove(&(before, due.clone()));
        }
        self.times.insert(due.clone(), time);
        self.queue.insert((time, due), ());
    }

    fn disarm(&mut self, due: Due) {
        self.proposed.remove(&due);
        if let Some(time) = self.times.remove(&due) {
            self.queue.remove(&(time, due));
        }
    }

    /// Follows the effects of a change that was just applied, and removes those that concern deadlines.
    pub(super) fn take_effects(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        for effect in effects.extract_if(.., |effect| matches!(effect, Effect::Deadline { .. })) {
            match effect {
                Effect::Deadline { due, after: Some(after) } => {
                    self.timeline.record(now, due.version());
                    self.arm(due, now.saturating_add(after));
                }
                Effect::Deadline { due, after: None } => self.disarm(due),
                _ => {}
            }
        }
    }

    /// Proposals may have been lost, and the next view may have another history.
    pub(super) fn end_view(&mut self) {
        (self.proposed, self.received) = Default::default();
    }

    /// The next expiries to propose, earliest first.
    fn take_late(&mut self, now: Duration) -> Vec<Due> {
        let (mut late, mut bytes) = (Vec::new(), 0);
        for (time, due) in self.queue.keys() {
            if *time > now || bytes >= WINDOW {
                break;
            }
            bytes += due.encoded().len();
            late.push(due.clone());
        }
        self.proposed.extend(late.iter().cloned());
        late
    }
}

impl Services {
    /// The replica was loaded or replaced. Its deadlines count from now, until another member knows better.
    pub(super) fn reset_expiries(&mut self) {
        self.expiries = Expiries { received: std::mem::take(&mut self.expiries.received), ..Expiries::default() };
        if self.initialised && !self.config.read_only {
            self.expiries.timeline.record(self.now, self.replica.history.at);
            self.expiries.scan = Some(Box::new(self.replica.ledger.dues()));
        }
    }

    /// This member has the history of a primary view, so its positions mean the same as those of the others.
    pub(super) fn exchange_ages(&mut self) {
        if !self.expiries.times.is_empty() || self.expiries.scan.is_some() {
            self.send_extension(&Extension::Ages { ages: self.expiries.timeline.ages(self.now) });
        }
        self.adopt_ages();
    }

    pub(super) fn on_ages(&mut self, from: NodeId, ages: Vec<(Position, Duration)>) {
        // The ring may also have members of another cluster.
        if self.agreement.iter().flat_map(|agreement| &agreement.members).any(|member| member.node == from) {
            self.expiries.received.merge(self.now, Timeline::from_ages(self.now, ages));
        }
        if self.is_open() {
            self.adopt_ages();
        }
    }

    fn adopt_ages(&mut self) {
        if self.expiries.timeline.merge(self.now, std::mem::take(&mut self.expiries.received)) {
            self.expiries.scan = Some(Box::new(self.replica.ledger.dues()));
        }
    }

    /// One member proposes for all. [SV-1.4] rule 2
    fn may_propose_expiries(&self) -> bool {
        self.expiries.proposed.is_empty() && self.is_open() && self.replica.ledger.ready.first() == Some(&self.me)
    }

    /// When to call [`fire`](Self::fire).
    pub(super) fn next_expiry(&self) -> Option<Duration> {
        if self.expiries.scan.is_some() {
            return Some(self.now);
        }
        self.expiries.queue.keys().next().filter(|_| self.may_propose_expiries()).map(|(time, _)| self.now.max(*time))
    }

    /// Proposes expired deadlines. It waits for a scan to end, so that timers fire in the order of their deadlines.
    pub(super) fn fire(&mut self) {
        self.continue_scan();
        if self.expiries.scan.is_none() && self.may_propose_expiries() {
            for due in self.expiries.take_late(self.now) {
                self.send(&Message::Propose { change: Change::Due { due } }, Guarantee::Safe);
            }
        }
    }

    fn continue_scan(&mut self) {
        let Some(mut scan) = self.expiries.scan.take() else { return };
        for _ in 0..SCAN_STEP {
            let Some(next) = scan.next() else { return };
            if let Some((due, after)) = next.filter(|(due, _)| self.replica.ledger.is_pending(due)) {
                let age = self.expiries.timeline.age_of(self.now, due.version());
                self.expiries.arm(due, self.now.saturating_add(after).saturating_sub(age));
            }
        }
        self.expiries.scan = Some(scan);
    }
}
