//! Records a long series of probes in batches.
//!
//! At a first start every resource is probed on every node, and every member applies every write to the CIB. Each probe
//! would make two: its pending entry ([CT-6.4]) and its result. So after the first few probes of a series, only those
//! that take long get a pending entry, and results that are as expected wait a moment for each other. Any other write
//! of this node flushes them first, so writes keep their order.

use super::record::Record;
use super::{Controller, Operation, Timer};
use crate::coordinator::FEW_MEMBERS;
use crate::scheduler::graph::Place;
use std::time::Duration;

use std::collections::BTreeMap;

/// How many probes of a series are recorded individually, in a cluster of up to [`FEW_MEMBERS`].
const UNBATCHED: usize = 8;
/// A probe that takes this long gets its pending entry, and a pause this long ends a series.
const LONG: Duration = Duration::from_secs(1);
/// How long a result waits for those of probes that still run.
const WAIT: Duration = Duration::from_millis(20);
/// Among more than [`FEW_MEMBERS`] it waits this long for each, since a write costs each of them, and at most as long
/// as a probe may take without a pending entry.
const WAIT_FOR_EACH: Duration = Duration::from_millis(5);
/// The most results of one write.
const BATCH: usize = 256;

/// An operation: the remote node on which it runs, and its number there.
type Call = (Option<String>, u32);

/// The current series of probes of this node, and of the remote nodes that are connected to it.
#[derive(Clone, Debug, Default)]
pub(super) struct Probes {
    /// How many have begun.
    count: usize,
    /// When the last of them began.
    last: Duration,
    /// Those that run without a pending entry, each since when.
    unrecorded: BTreeMap<Call, Duration>,
    /// Results that wait to be written.
    results: Vec<(Place, Record)>,
}

impl Controller {
    /// An operation begins. Returns whether it is a probe whose pending entry is deferred.
    pub(super) fn defers_pending(&mut self, now: Duration, operation: &Operation) -> bool {
        if !operation.is_probe() {
            return false;
        }
        let probes = &mut self.probes;
        probes.count = if now < probes.last + LONG { probes.count + 1 } else { 1 };
        probes.last = now;
        if probes.count <= UNBATCHED && self.peers.len() <= FEW_MEMBERS {
            return false;
        }
        probes.unrecorded.insert((operation.remote.clone(), operation.call), now);
        self.start_timer(Timer::LongProbes, now, LONG);
        true
    }

    /// Writes the pending entries of probes that take long.
    pub(super) fn record_long_probes(&mut self, now: Duration) {
        let all = std::mem::take(&mut self.probes.unrecorded);
        let (long, short): (BTreeMap<_, _>, _) = all.into_iter().partition(|(_, began)| *began + LONG <= now);
        if let Some(&first) = short.values().min() {
            self.timers.insert(Timer::LongProbes, first + LONG);
        }
        self.probes.unrecorded = short;
        for ((remote, call), began) in long {
            if let Some(record) = self.lrm(remote.as_deref()).and_then(|lrm| lrm.operations.get(&call)) {
                let operation = record.operation.clone();
                self.write_pending(began, &operation);
            }
        }
    }

    /// An operation has ended. Returns whether it is a probe whose result is left to a batch.
    pub(super) fn defers_result(&mut self, record: &Record, place: &Place) -> bool {
        let call = (record.operation.remote.clone(), record.operation.call);
        let waits = self.probes.unrecorded.remove(&call).is_some() && !record.is_failed();
        if waits {
            self.probes.results.push((place.clone(), record.clone()));
        }
        waits
    }

    /// Writes the buffered results if the batch is full or no more are expected. Otherwise they stay buffered.
    pub(super) fn batch_results(&mut self, now: Duration) {
        let Probes { results, unrecorded, .. } = &self.probes;
        if results.is_empty() {
            return;
        }
        if unrecorded.is_empty() || results.len() >= BATCH {
            self.write_results();
        } else {
            let members = self.peers.len();
            let wait = if members <= FEW_MEMBERS { WAIT } else { LONG.min(WAIT_FOR_EACH * members as u32) };
            self.start_timer(Timer::ProbeResults, now, wait);
        }
    }

    /// Flushes the buffered results.
    pub(super) fn write_results(&mut self) {
        let mut results = std::mem::take(&mut self.probes.results);
        if results.is_empty() {
            return;
        }
        self.timers.remove(&Timer::ProbeResults);
        for (place, record) in &results {
            self.keep_result(record, place);
        }
        results.sort_by(|(a, _), (b, _)| a.uuid.cmp(&b.uuid));
        let write = self.history_write(results.iter().map(|(place, record)| (place, record)));
        self.write(vec![write], super::WriteEnd::Nothing);
    }
}
