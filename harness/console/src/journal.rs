//! The journals of all nodes as one, kept in memory: each entry is fetched once, and a page never waits long for a node.

use super::snapshot::Snapshot;
use super::source::Source;
use harness_node::RecordQuestion;
use harness_node::journal::story::is_catching_up;
use harness_node::journal::{Entry, Kind, Severity, Step};
use harness_shell::cluster::Live;
use harness_shell::history::{Period, TOGETHER, first_tellings, read_entries};
use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How often a node is asked for news while somebody looks.
const RHYTHM: Duration = Duration::from_millis(700);
/// After so long a pause a node may be another machine, which numbers its entries anew.
const STALE: Duration = Duration::from_secs(60);
/// How long a page waits for entries that are being fetched, and how long a node may take for each part of them.
const WAIT: Duration = Duration::from_secs(2);
const PATIENCE: Duration = Duration::from_secs(15);
/// The most entries that are kept. The oldest go first.
const MOST: usize = 400_000;

/// What is known of the journal of one node.
#[derive(Default)]
struct Place {
    /// Everything from this time on has been fetched.
    since: Option<i64>,
    /// Time and number of its last entry.
    last: Option<(i64, u64)>,
    /// When the last answer with news came.
    heard: Option<Instant>,
    /// Whether newer, and older, entries are being fetched.
    newer: bool,
    older: bool,
    /// Why the last question had no answer.
    trouble: Option<String>,
}

#[derive(Default)]
struct Known {
    /// In the order of time; what several nodes tell stands once.
    entries: Arc<Vec<Arc<Entry>>>,
    places: BTreeMap<String, Place>,
    /// Entries before this time had no room.
    cut: Option<i64>,
}

/// The journals of a cluster.
#[derive(Default)]
pub(super) struct Journal {
    known: Mutex<Known>,
    news: Condvar,
}

/// The journals at one moment.
pub(super) struct Excerpt {
    entries: Arc<Vec<Arc<Entry>>>,
    /// Why journals are missing.
    pub(super) missing: Vec<String>,
    /// Whether some of what was asked for is still on its way.
    pub(super) is_coming: bool,
    /// Entries before this time had no room.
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
        (Kind::Resource, Some(result), _) => entry.severity != Severity::Detail || matches!(result.code, 0 | 8),
        (Kind::Transition, _, Some(transition)) => matches!(transition.step, Step::Plan | Step::End),
        _ => entry.severity != Severity::Detail || entry.load.is_some(),
    }
}

impl Known {
    fn add(&mut self, new: impl IntoIterator<Item = Entry>) {
        let new: Vec<Arc<Entry>> = new.into_iter().filter(matters).map(Arc::new).collect();
        let Some(first) = new.iter().map(|entry| entry.time).min() else { return };
        let entries = Arc::make_mut(&mut self.entries);
        let mut tail = entries.split_off(entries.partition_point(|entry| entry.time < first - TOGETHER));
        tail.extend(new);
        tail.sort_by(|a, b| a.place().cmp(&b.place()));
        tail.dedup_by(|a, b| a.place() == b.place() && a.text == b.text);
        let is_news = first_tellings(tail.iter().map(Arc::as_ref));
        entries.extend(tail.into_iter().zip(is_news).filter(|(_, is_news)| *is_news).map(|(entry, _)| entry));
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
            let is_coming = |place: &Place| match place.since {
                Some(since) if since > from => place.newer || place.older,
                _ => place.newer && place.trouble.is_none() && place.heard.is_none_or(|at| at.elapsed() > 2 * WAIT),
            };
            asked.iter().filter_map(|node| known.places.get(node)).any(is_coming)
        };
        let waited = self.news.wait_timeout_while(self.known(), WAIT, |known| lacks(known));
        let known = waited.unwrap_or_else(PoisonError::into_inner).0;
        Excerpt {
            entries: known.entries.clone(),
            missing: known.places.values().filter_map(|place| place.trouble.clone()).collect(),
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
                known.places.entry(String::new()).or_default().trouble = history.missing.into_iter().next();
                known.add(history.parts.into_iter().flat_map(|part| part.entries));
            }
            return Vec::new();
        };
        // Whoever is gone would be waited for.
        let online = snapshot.and_then(|snapshot| snapshot.view.as_ref()).map(|view| view.online.clone());
        let mut online = online.unwrap_or_default();
        // Remote hosts keep no journal.
        online.retain(|name| snapshot.and_then(|it| it.state.node(name)).is_none_or(|node| node.kind == "member"));
        known.places.iter_mut().filter(|(node, _)| !online.contains(node)).for_each(|(_, place)| place.trouble = None);
        for node in &online {
            let place = known.places.entry(node.clone()).or_default();
            let events = RecordQuestion::new("events");
            if !place.newer && place.heard.is_none_or(|at| at.elapsed() > RHYTHM) {
                let is_fresh = place.trouble.is_none() && place.heard.is_some_and(|at| at.elapsed() < STALE);
                let question = match place.last {
                    Some((_, number)) if is_fresh => events.clone().after(number),
                    last => events.clone().between(last.map(|(time, _)| time).or(place.since).or(Some(from)), None),
                };
                place.newer = true;
                self.ask(&live, node, question, true);
            }
            if !place.older && place.trouble.is_none() && place.since.is_some_and(|since| since > from) {
                place.older = true;
                self.ask(&live, node, events.between(Some(from), place.since), false);
            }
        }
        online
    }

    fn ask(self: &Arc<Journal>, live: &Live, node: &str, question: RecordQuestion, newer: bool) {
        let (journal, live, node) = (self.clone(), live.clone(), node.to_owned());
        std::thread::spawn(move || {
            let from = question.from;
            let answer = read_entries(&live, &node, question, PATIENCE);
            let mut known = journal.known();
            let place = known.places.entry(node).or_default();
            match newer {
                true => (place.newer, place.heard) = (false, Some(Instant::now())),
                false => place.older = false,
            }
            place.trouble = answer.as_ref().err().cloned();
            if let Ok(entries) = answer {
                place.since = if newer { place.since.or(from) } else { from };
                if newer {
                    place.last = entries.last().map(|entry| (entry.time, entry.number)).or(place.last);
                }
                known.add(entries);
            }
            journal.news.notify_all();
        });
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
        known.add([entry(50_000, "n1", "lost"), entry(90_000, "n1", "joined")]);
        known.add([entry(1000, "n2", "began"), entry(50_001, "n2", "lost")]);
        known.add([entry(90_000, "n1", "joined")]);
        let texts: Vec<&str> = known.entries.iter().map(|entry| entry.text.as_str()).collect();
        assert_eq!(texts, ["began", "lost", "joined"]);
    }
}
