//! Makes changes on the cluster, and remembers them: how they went, and how to take them back.

use super::change::{self, Draft};
use super::foresight::{Foreseen, foresee};
use super::locked;
use super::snapshot::State;
use cib_core::crmsh::Running;
use cib_core::xml::Document;
use harness_client::NodeClient;
use harness_drive::cluster::Request;
use harness_node::journal::sentence::Sentence;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant, SystemTime};

/// So many changes are remembered.
const KEPT: usize = 50;
/// How long resources may take to stop before the rest of a change is given up, and how often they are looked at.
const STOPPING: Duration = Duration::from_secs(15 * 60);
const LOOK: Duration = Duration::from_millis(300);

/// Why a change was not made.
#[derive(Debug)]
pub(super) enum NotMade {
    /// What had to stop first did not.
    Runs,
    /// The node's reason.
    Refused(String),
}

/// What a change is known by.
#[derive(Clone)]
pub(super) enum What {
    /// Its commands, without secrets.
    Commands(Vec<String>),
    /// What the journal tells of it.
    Recorded(Sentence),
}

/// A change that was made here.
pub(super) struct Deed {
    pub(super) what: What,
    /// Whether it takes that back.
    pub(super) undoes: bool,
    pub(super) who: Option<String>,
    /// What the scheduler makes of it. In a large cluster that takes a while.
    pub(super) foreseen: OnceLock<Foreseen>,
    pub(super) before: Arc<State>,
    pub(super) begun: SystemTime,
    /// The configuration before and after it; `None` if it leaves that as it is.
    pub(super) configurations: Option<(Document, Document)>,
    /// Nodes that it fences.
    pub(super) fenced: Vec<String>,
    /// When the cluster had all of it.
    pub(super) sent: OnceLock<Result<Instant, NotMade>>,
    /// When the cluster came to rest, and how it was then.
    pub(super) end: OnceLock<(SystemTime, Arc<State>)>,
}

/// The last changes with their numbers, the oldest first.
#[derive(Default)]
pub(super) struct Deeds(Mutex<VecDeque<(usize, Arc<Deed>)>>);

impl Deeds {
    /// Remembers one; returns its number.
    pub(super) fn add(&self, deed: Arc<Deed>) -> usize {
        let mut deeds = locked(&self.0);
        let number = deeds.back().map_or(1, |(last, _)| last + 1);
        if deeds.len() == KEPT {
            deeds.pop_front();
        }
        deeds.push_back((number, deed));
        number
    }

    pub(super) fn all(&self) -> VecDeque<(usize, Arc<Deed>)> {
        locked(&self.0).clone()
    }

    /// The one with a number from an address.
    pub(super) fn find(&self, number: &str) -> Option<Arc<Deed>> {
        let number: usize = number.parse().ok()?;
        locked(&self.0).iter().find(|(known, _)| *known == number).map(|(_, deed)| deed.clone())
    }
}

/// Only what differs is sent, so that what others change at the same time stays. The status of a copy is for the
/// preview alone.
fn write(live: &NodeClient, before: &Document, after: &Document) -> Result<(), NotMade> {
    match live.write(&change::without_status(before), &change::without_status(after), "console") {
        Ok(Ok(())) => Ok(()),
        Ok(Err(code)) => Err(NotMade::Refused(code.text().to_owned())),
        Err(error) => Err(NotMade::Refused(error.to_string())),
    }
}

fn finish(live: &NodeClient, before: &Document, after: &Document, orders: Vec<Request>) -> Result<Instant, NotMade> {
    write(live, before, after)?;
    live.order_all(orders).map_err(|error| NotMade::Refused(error.to_string()))?;
    Ok(Instant::now())
}

/// Makes a change of the CIB `before`. If resources have to stop first, it goes on by itself; `deed.sent` tells the
/// end.
///
/// # Errors
/// Nothing was changed, and why.
pub(super) fn make(deed: &Arc<Deed>, draft: Draft, before: Document, live: NodeClient) -> Result<(), NotMade> {
    let (same, after) = (deed.clone(), draft.after.clone());
    harness_drive::threads::spawn_or_run("forecast", move || {
        _ = same.foreseen.set(foresee(&same.before, &after).unwrap_or_default())
    });
    if draft.halts.is_empty() {
        let sent = finish(&live, &before, &draft.after, draft.orders)?;
        deed.sent.get_or_init(|| Ok(sent));
        return Ok(());
    }
    let halted = draft.halted(&before);
    write(&live, &before, &halted)?;
    let deed = deed.clone();
    harness_drive::threads::spawn_or_run("change", move || {
        let sent = match await_stop(&live, &draft.halts) {
            true => finish(&live, &halted, &draft.after, draft.orders),
            false => write(&live, &halted, &before).and(Err(NotMade::Runs)),
        };
        deed.sent.get_or_init(|| sent);
    });
    Ok(())
}

/// Whether the resources stop in time.
fn await_stop(live: &NodeClient, ids: &[String]) -> bool {
    let begin = Instant::now();
    while begin.elapsed() < STOPPING {
        let look = Instant::now();
        // A stop that has begun is not over.
        let rests = live.status().is_ok_and(|report| report.idle);
        let running = rests.then(|| live.read().ok()).flatten().map(|cib| Running::new(&cib));
        if running.is_some_and(|running| ids.iter().all(|id| running.places(id).is_empty())) {
            return true;
        }
        std::thread::sleep(LOOK.max(4 * look.elapsed()));
    }
    false
}
