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
use super::view::{ExpiryExchange, ViewState};
use super::{Position, Services};
use crate::ring::Guarantee;
use crate::wire::NodeId;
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
    timeline: Timeline,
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
        if let Some(time) = self.times.remove(&due) {
            self.queue.remove(&(time, due));
        }
    }

    /// Follows the effects of a change that was just applied, and removes those that concern deadlines.
    pub(super) fn take_effects(&mut self, now: Duration, effects: &mut Vec<Effect>, view: &mut ViewState) {
        for effect in effects.extract_if(.., |effect| matches!(effect, Effect::Deadline { .. })) {
            match effect {
                Effect::Deadline { due, after: Some(after) } => {
                    self.timeline.record(now, due.version());
                    self.arm(due, now.saturating_add(after));
                }
                Effect::Deadline { due, after: None } => {
                    view.expiries_mut().into_iter().for_each(|exchange| exchange.settle(&due));
                    self.disarm(due);
                }
                _ => {}
            }
        }
    }

    /// The next expiries to propose, earliest first.
    fn late(&self, now: Duration) -> Vec<Due> {
        let (mut late, mut bytes) = (Vec::new(), 0);
        for (time, due) in self.queue.keys() {
            if *time > now || bytes >= WINDOW {
                break;
            }
            bytes += due.encoded().len();
            late.push(due.clone());
        }
        late
    }
}

impl Services {
    /// The replica was loaded or replaced. Its deadlines count from now, until another member knows better.
    pub(super) fn reset_expiries(&mut self) {
        self.expiries = Expiries::default();
        self.view.expiries_mut().into_iter().for_each(ExpiryExchange::forget_proposals);
        if self.status.is_initialised() && !self.config.read_only {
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
        if self.view.agreement().is_some_and(|agreement| agreement.has_member(from))
            && let Some(exchange) = self.view.expiries_mut()
        {
            exchange.receive(self.now, Timeline::from_ages(self.now, ages));
        }
        if self.is_open() {
            self.adopt_ages();
        }
    }

    fn adopt_ages(&mut self) {
        let Some(exchange) = self.view.expiries_mut() else { return };
        if self.expiries.timeline.merge(self.now, exchange.take_received()) {
            self.expiries.scan = Some(Box::new(self.replica.ledger.dues()));
        }
    }

    /// One member proposes for all. [SV-1.4] rule 2
    fn may_propose_expiries(&self) -> bool {
        !self.view.expiries().is_some_and(ExpiryExchange::is_proposing)
            && self.is_open()
            && self.replica.ledger.ready.first() == Some(&self.me)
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
            let late = self.expiries.late(self.now);
            self.view.expiries_mut().into_iter().for_each(|exchange| exchange.propose(&late));
            for due in late {
                self.view.send(&Message::Propose { change: Change::Due { due } }, Guarantee::Safe);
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
