//! Applies changes to the cluster, and keeps a record of each for showing its progress and undoing it.

use super::change::{self, Draft};
use super::forecast::{Forecast, predict};
use super::locked;
use super::snapshot::State;
use cib_core::cib::Code;
use cib_core::crmsh::Running;
use cib_core::xml::Document;
use harness_client::NodeClient;
use harness_drive::cluster::Request;
use harness_node::journal::sentence::Sentence;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant, SystemTime};

/// The number of records that are kept.
const KEPT: usize = 50;
/// How long resources may take to stop before the rest of a change is given up, and how often they are looked at.
const STOPPING: Duration = Duration::from_secs(15 * 60);
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Why a change was not made, or was not acknowledged.
#[derive(Debug)]
pub(super) enum ApplyError {
    /// A resource that had to stop first is still running.
    Runs,
    /// The node's reason.
    Refused(String),
    /// The change is in effect, but too few nodes have stored it.
    Unstored,
}

/// The description of a change.
#[derive(Clone)]
pub(super) enum Description {
    /// Its commands, without secrets.
    Commands(Vec<String>),
    /// Its journal entry.
    Recorded(Sentence),
}

/// The undo record of a change that was made in this console.
pub(super) struct UndoRecord {
    pub(super) what: Description,
    /// Whether it undoes the described change.
    pub(super) undoes: bool,
    pub(super) who: Option<String>,
    /// The scheduler's forecast, which takes a while in a large cluster.
    pub(super) foreseen: OnceLock<Forecast>,
    pub(super) before: Arc<State>,
    pub(super) begun: SystemTime,
    /// The configuration before and after it; `None` if it leaves that as it is.
    pub(super) configurations: Option<(Document, Document)>,
    /// Nodes that it fences.
    pub(super) fenced: Vec<String>,
    /// When the cluster had accepted the whole change.
    pub(super) sent: OnceLock<Result<Instant, ApplyError>>,
    /// When the cluster became idle, and its state then.
    pub(super) end: OnceLock<(SystemTime, Arc<State>)>,
}

/// The last changes with their numbers, the oldest first.
#[derive(Default)]
pub(super) struct UndoLog(Mutex<VecDeque<(usize, Arc<UndoRecord>)>>);

impl UndoLog {
    /// Remembers one; returns its number.
    pub(super) fn add(&self, record: Arc<UndoRecord>) -> usize {
        let mut records = locked(&self.0);
        let number = records.back().map_or(1, |(last, _)| last + 1);
        if records.len() == KEPT {
            records.pop_front();
        }
        records.push_back((number, record));
        number
    }

    pub(super) fn all(&self) -> VecDeque<(usize, Arc<UndoRecord>)> {
        locked(&self.0).clone()
    }

    /// Finds a record by the number in a URL.
    pub(super) fn find(&self, number: &str) -> Option<Arc<UndoRecord>> {
        let number: usize = number.parse().ok()?;
        locked(&self.0).iter().find(|(known, _)| *known == number).map(|(_, record)| record.clone())
    }
}

/// Only what differs is sent, so that what others change at the same time stays. The status of a copy is for the
/// preview alone.
fn write(live: &NodeClient, before: &Document, after: &Document) -> Result<(), ApplyError> {
    match live.write(&change::without_status(before), &change::without_status(after), "console") {
        Ok(Ok(())) => Ok(()),
        Ok(Err(Code::CibSave)) => Err(ApplyError::Unstored),
        Ok(Err(code)) => Err(ApplyError::Refused(code.text().to_owned())),
        Err(error) => Err(ApplyError::Refused(error.to_string())),
    }
}

/// Fails unless a change is in effect, so that its next step can follow.
fn in_effect<T>(result: Result<T, ApplyError>) -> Result<Result<T, ApplyError>, ApplyError> {
    match result {
        Ok(_) | Err(ApplyError::Unstored) => Ok(result),
        Err(error) => Err(error),
    }
}

fn finish(live: &NodeClient, before: &Document, after: &Document, orders: Vec<Request>) -> Result<Instant, ApplyError> {
    // Orders alone, such as a cleanup, do not depend on the disks.
    let has_only_orders = !orders.is_empty() && change::configuration(before) == change::configuration(after);
    let stored = if has_only_orders { Ok(()) } else { in_effect(write(live, before, after))? };
    live.submit_all(orders).map_err(|error| ApplyError::Refused(error.to_string()))?;
    stored.map(|()| Instant::now())
}

/// Applies a change to the CIB `before`. If resources have to stop first, it continues in the background, and sets
/// `record.sent` when done.
///
/// # Errors
/// The node refused the change, or did not answer.
pub(super) fn make(
    record: &Arc<UndoRecord>,
    draft: Draft,
    before: Document,
    live: NodeClient,
) -> Result<(), ApplyError> {
    let (same, after) = (record.clone(), draft.after.clone());
    harness_drive::threads::spawn_or_run("forecast", move || {
        _ = same.foreseen.set(predict(&same.before, &after).unwrap_or_default())
    });
    if draft.halts.is_empty() {
        let sent = in_effect(finish(&live, &before, &draft.after, draft.orders))?;
        record.sent.get_or_init(|| sent);
        return Ok(());
    }
    // The resources stop under their old configuration. Deleted while running, they would become orphans.
    let halted = draft.halted(&before);
    // The last step says whether the whole change is stored.
    _ = in_effect(write(&live, &before, &halted))?;
    let record = record.clone();
    harness_drive::threads::spawn_or_run("change", move || {
        let sent = match await_stop(&live, &draft.halts) {
            true => finish(&live, &halted, &draft.after, draft.orders),
            false => in_effect(write(&live, &halted, &before)).and(Err(ApplyError::Runs)),
        };
        record.sent.get_or_init(|| sent);
    });
    Ok(())
}

/// Whether the resources stop in time.
fn await_stop(live: &NodeClient, ids: &[String]) -> bool {
    let begin = Instant::now();
    while begin.elapsed() < STOPPING {
        let look = Instant::now();
        // Requires an idle cluster, because a pending stop must not count as completed.
        let rests = live.status().is_ok_and(|report| report.idle);
        let running = rests.then(|| live.read().ok()).flatten().map(|cib| Running::new(&cib));
        if running.is_some_and(|running| ids.iter().all(|id| running.places(id).is_empty())) {
            return true;
        }
        std::thread::sleep(POLL_INTERVAL.max(4 * look.elapsed()));
    }
    false
}
