//! The journals of all nodes as one, kept in memory: each entry is fetched once, and a page never waits long for a
//! node.

use super::pages::parts::milliseconds;
use super::snapshot::Snapshot;
use super::source::Source;
use harness_client::NodeClient;
use harness_client::history::{DUPLICATE_WINDOW_MS, HistoryError, Period, first_occurrences, read_entries};
use harness_node::RecordQuestion;
use harness_node::journal::incident::is_catching_up;
use harness_node::journal::{Entry, Kind, Severity, Step};
use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

/// How often a node is polled for new entries while a page is open.
const POLL_INTERVAL: Duration = Duration::from_millis(700);
/// After a gap this long, the node may have been replaced and have restarted its numbering.
const STALE: Duration = Duration::from_secs(60);
/// Without a reply for this long, the cached entries count as incomplete.
const LATE: Duration = Duration::from_secs(4);
/// The period that is fetched first, in milliseconds. It covers the usual pages.
const FIRST: i64 = 26 * 3_600_000;
/// How long a page waits for entries that are being fetched, and how long a node may take for each part of them.
const WAIT: Duration = Duration::from_millis(150);
const FETCH_TIMEOUT: Duration = Duration::from_secs(15);
/// The maximum number of entries that are kept. The oldest go first.
const MOST: usize = 400_000;

/// The fetch state of one node's journal.
#[derive(Default)]
struct FetchState {
    /// Everything from this time on has been fetched, once the node has been heard.
    since: i64,
    /// Time and number of its last entry.
    last: Option<(i64, u64)>,
    /// When the last poll for new entries ended.
    heard: Option<Instant>,
    /// Whether newer, and older, entries are being fetched.
    newer: bool,
    older: bool,
    /// Why the last request failed.
    error: Option<String>,
}

#[derive(Default)]
struct Known {
    /// Sorted by time. An event that several nodes report appears once.
    entries: Arc<Vec<Arc<Entry>>>,
    places: BTreeMap<String, FetchState>,
    /// Entries before this time were evicted.
    cut: Option<i64>,
}

/// The journals of a cluster.
#[derive(Default)]
pub(super) struct Journal {
    known: Mutex<Known>,
    updated: Condvar,
}

/// The journals at one moment.
pub(super) struct Excerpt {
    entries: Arc<Vec<Arc<Entry>>>,
    /// Why journals are missing.
    pub(super) missing: Vec<String>,
    /// Whether some of what was asked for is still on its way.
    pub(super) is_coming: bool,
    /// Entries before this time were evicted.
    pub(super) cut: Option<i64>,
}

impl Excerpt {
    /// The entries from one time up to and including another, in milliseconds since 1970.
    pub(super) fn between(&self, from: i64, to: i64) -> &[Arc<Entry>] {
        let rest = &self.entries[self.entries.partition_point(|entry| entry.time < from)..];
        &rest[..rest.partition_point(|entry| entry.time <= to)]
    }
}

/// Whether a page has a use for an entry. Those who want all details get them from the nodes.
fn matters(entry: &Entry) -> bool {
    match (entry.kind, &entry.result, &entry.transition) {
        _ if is_catching_up(entry) => false,
        _ if entry.transcript.is_some() => entry.is_failed_run(),
        (Kind::Resource, Some(result), _) => entry.severity != Severity::Detail || matches!(result.code, 0 | 8),
        (Kind::Transition, _, Some(transition)) => matches!(transition.step, Step::Plan | Step::End),
        _ => entry.severity != Severity::Detail || entry.load.is_some(),
    }
}

/// Those of these entries that matter, to be kept.
fn chosen(entries: impl IntoIterator<Item = Entry>) -> Vec<Arc<Entry>> {
    entries.into_iter().filter(matters).map(Arc::new).collect()
}

impl FetchState {
    /// Whether entries from a time on are still on their way.
    fn lacks(&self, from: i64) -> bool {
        let lacks_news = self.newer && self.heard.is_none_or(|at| at.elapsed() > LATE);
        self.error.is_none() && (lacks_news || self.since > from)
    }
}

impl Known {
    /// The later of `time` and the eviction limit.
    fn in_reach(&self, time: i64) -> i64 {
        self.cut.map_or(time, |cut| cut.max(time))
    }

    fn add(&mut self, mut new: Vec<Arc<Entry>>) {
        let times = || new.iter().map(|entry| entry.time);
        let Some((first, last)) = times().min().zip(times().max()) else { return };
        let entries = Arc::make_mut(&mut self.entries);
        let place = |time: i64| entries.partition_point(|entry| entry.time < time);
        let near = place(first - DUPLICATE_WINDOW_MS)..place(last + DUPLICATE_WINDOW_MS);
        new.splice(..0, entries[near.clone()].iter().cloned());
        new.sort_by(|a, b| a.place().cmp(&b.place()));
        new.dedup_by(|a, b| a.place() == b.place() && a.text == b.text);
        let is_news = first_occurrences(new.iter().map(Arc::as_ref));
        entries.splice(near, new.into_iter().zip(is_news).filter(|(_, is_news)| *is_news).map(|(entry, _)| entry));
        if entries.len() > MOST {
            entries.drain(..entries.len() - MOST);
            self.cut = entries.first().map(|entry| entry.time);
        }
    }
}

impl Journal {
    fn known(&self) -> MutexGuard<'_, Known> {
        crate::locked(&self.known)
    }

    /// The journals from a time on, as far as the nodes tell them within a moment.
    pub(super) fn since(self: &Arc<Journal>, from: i64, source: &dyn Source, snapshot: Option<&Snapshot>) -> Excerpt {
        let asked = self.fetch(from, source, snapshot);
        let lacks = |known: &Known| {
            asked.iter().filter_map(|node| known.places.get(node)).any(|place| place.lacks(known.in_reach(from)))
        };
        let waited = self.updated.wait_timeout_while(self.known(), WAIT, |known| lacks(known));
        let known = waited.unwrap_or_else(PoisonError::into_inner).0;
        Excerpt {
            entries: known.entries.clone(),
            missing: known.places.values().filter_map(|place| place.error.clone()).collect(),
            is_coming: lacks(&known),
            cut: known.cut.filter(|cut| *cut > from),
        }
    }

    /// Begins to fetch what is missing from a time on. Returns the nodes that are asked.
    pub(super) fn fetch(
        self: &Arc<Journal>,
        from: i64,
        source: &dyn Source,
        snapshot: Option<&Snapshot>,
    ) -> Vec<String> {
        let mut known = self.known();
        let Some(live) = source.live() else {
            if known.places.is_empty() {
                let history = source.history(Period::default()).unwrap_or_default();
                known.places.entry(String::new()).or_default().error = history.missing.into_iter().next();
                known.add(chosen(history.parts.into_iter().flat_map(|part| part.entries)));
            }
            return Vec::new();
        };
        // Requests to offline nodes would only time out.
        let online = snapshot.and_then(|snapshot| snapshot.view.as_ref()).map(|view| view.online.clone());
        let mut online = online.unwrap_or_default();
        // Remote hosts keep no journal.
        online.retain(|name| snapshot.and_then(|it| it.state.node(name)).is_none_or(|node| node.kind == "member"));
        known.places.iter_mut().filter(|(node, _)| !online.contains(node)).for_each(|(_, place)| place.error = None);
        let (from, now) = (known.in_reach(from), milliseconds(SystemTime::now()));
        for node in &online {
            let place =
                known.places.entry(node.clone()).or_insert(FetchState { since: now - FIRST, ..FetchState::default() });
            let (journal, live, node) = (self.clone(), live.clone(), node.clone());
            if !place.older && place.since > from && place.heard.is_some() && place.error.is_none() {
                let (journal, live, node, since) = (journal.clone(), live.clone(), node.clone(), place.since);
                let read = move || journal.read_older(&live, &node, from, since);
                place.older = harness_drive::threads::spawn("journal", read).is_ok();
            }
            if !place.newer && place.heard.is_none_or(|at| at.elapsed() > POLL_INTERVAL) {
                let is_fresh = place.error.is_none() && place.heard.is_some_and(|at| at.elapsed() < STALE);
                let events = RecordQuestion::new("events");
                let question = match place.last {
                    Some((_, number)) if is_fresh => events.after(number),
                    last => events.between(Some(last.map_or(place.since, |(time, _)| time)), None),
                };
                let read = move || journal.read_newer(&live, &node, question);
                place.newer = harness_drive::threads::spawn("journal", read).is_ok();
            }
        }
        online
    }

    fn read_newer(&self, live: &NodeClient, node: &str, question: RecordQuestion) {
        let answer = read_entries(live, node, question, FETCH_TIMEOUT);
        let last = answer.as_ref().ok().and_then(|entries| entries.last()).map(|entry| (entry.time, entry.number));
        self.take(node, answer, |place| {
            (place.newer, place.heard, place.last) = (false, Some(Instant::now()), last.or(place.last));
        });
    }

    /// Reads backwards from `to` in growing intervals, so that a page can show the latest part first.
    fn read_older(&self, live: &NodeClient, node: &str, from: i64, mut to: i64) {
        let (mut length, mut goes_on) = (FIRST, true);
        while goes_on {
            let begin = (to - length).max(from);
            let answer =
                read_entries(live, node, RecordQuestion::new("events").between(Some(begin), Some(to)), FETCH_TIMEOUT);
            let since = if answer.is_ok() { begin } else { to };
            goes_on = answer.is_ok() && begin > self.known().in_reach(from);
            self.take(node, answer, |place| (place.since, place.older) = (since, goes_on));
            (to, length) = (begin, 2 * length);
        }
    }

    /// Stores a node's reply, and lets `note` update the fetch state.
    fn take(&self, node: &str, answer: Result<Vec<Entry>, HistoryError>, note: impl FnOnce(&mut FetchState)) {
        let answer = answer.map(chosen);
        let mut known = self.known();
        let place = known.places.entry(node.to_owned()).or_default();
        place.error = answer.as_ref().err().map(ToString::to_string);
        note(place);
        known.add(answer.unwrap_or_default());
        self.updated.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_and_repeated_entries_find_their_places() {
        let entry = |time, node: &str, text: &str| {
            let mut entry = Entry::new(node, Kind::Node, text);
            entry.time = time;
            entry
        };
        let mut known = Known::default();
        known.add(chosen([entry(50_000, "n1", "lost"), entry(90_000, "n1", "joined")]));
        known.add(chosen([entry(1000, "n2", "began"), entry(50_001, "n2", "lost")]));
        known.add(chosen([entry(90_000, "n1", "joined")]));
        let texts: Vec<&str> = known.entries.iter().map(|entry| entry.text.as_str()).collect();
        assert_eq!(texts, ["began", "lost", "joined"]);
    }
}
