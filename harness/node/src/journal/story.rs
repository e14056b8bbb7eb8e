//! Tells entries of journals as a person would: a failure and its recovery are one sentence, and the engine's own steps are left out.

use super::sentence::{Sentence, Word};
use super::{Entry, Kind, Outcome, Severity};
use std::collections::{BTreeMap, BTreeSet};

/// Two nodes that report the same failure within this many milliseconds mean one.
const TOGETHER: i64 = 10_000;
/// A stop or start that comes within this many milliseconds after an event is told as its consequence.
const SOON: i64 = 120_000;

/// So many milliseconds after its start a node has met the members that were there before it.
const SETTLED: u64 = 10_000;

/// Something that happened.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Story<'e> {
    /// The entry with which it began.
    pub entry: &'e Entry,
    /// How grave it is.
    pub severity: Severity,
    /// What there is to say.
    pub sentence: Sentence,
}

/// The stories in these entries, which are in the order of time and may be of several nodes.
pub fn stories<'e>(entries: impl IntoIterator<Item = &'e Entry>) -> Vec<Story<'e>> {
    let mut teller = Teller::default();
    entries.into_iter().filter(|entry| !is_catching_up(entry)).for_each(|entry| teller.take(entry));
    teller.told
}

/// Whether an entry only says that a node which has just come learns what the others know: who is there, and the configuration.
pub fn is_catching_up(entry: &Entry) -> bool {
    match (entry.kind, &entry.change) {
        (Kind::Configuration, Some(change)) => change.objects.is_empty(),
        (Kind::Node, _) => {
            entry.operation.as_deref() == Some("joined")
                && target(entry) != entry.node
                && (1..SETTLED).contains(&entry.up)
        }
        _ => false,
    }
}

/// Why a resource does not run, as long as its story may go on.
#[derive(Clone, Copy)]
enum Down<'e> {
    /// It failed; the number of that story, and whether it has been stopped since.
    Failed(usize, bool),
    /// It was stopped; the number of that story.
    Stopped(usize),
    /// Its node was lost.
    Lost(&'e Entry),
}

#[derive(Default)]
struct Teller<'e> {
    told: Vec<Story<'e>>,
    down: BTreeMap<&'e str, Down<'e>>,
    /// The resources that are known to run on each node.
    places: BTreeMap<&'e str, BTreeSet<&'e str>>,
    leaving: BTreeSet<&'e str>,
    /// Nodes that have said that they have no quorum.
    inquorate: BTreeSet<&'e str>,
    /// The last event that makes resources stop and start: when it was, and a sentence that lacks the word `what`.
    cause: Option<(i64, Sentence)>,
}

/// The node that an entry is about.
fn target(entry: &Entry) -> &str {
    entry.target.as_deref().unwrap_or(&entry.node)
}

fn between(first: &Entry, second: &Entry) -> Word {
    Word::Span(second.time.abs_diff(first.time))
}

impl<'e> Teller<'e> {
    fn tell(&mut self, entry: &'e Entry, severity: Severity, sentence: Sentence) -> usize {
        self.told.push(Story { entry, severity, sentence });
        self.told.len() - 1
    }

    fn take(&mut self, entry: &'e Entry) {
        let node = target(entry);
        let key = match (entry.kind, &entry.resource, &entry.operation, &entry.result) {
            (Kind::Resource, Some(resource), Some(task), Some(result)) => {
                return match entry.is_fault() {
                    true => self.failure(entry, resource, task, result),
                    false => self.success(entry, resource, task, result),
                };
            }
            (Kind::Node, _, Some(what), _) => return self.membership(entry, what),
            (Kind::Configuration, ..) => return self.change(entry),
            (Kind::Fencing, _, Some(action), _) if action == "on" && entry.severity != Severity::Error => return,
            (Kind::Fencing, _, Some(action), _) if action != "on" && entry.severity == Severity::Error => {
                "node-not-fenced"
            }
            // The request and its end differ in their texts alone.
            (Kind::Fencing, _, Some(_), _) if entry.text.starts_with("Peer ") => "node-fenced",
            (Kind::Coordinator, ..) if entry.severity == Severity::Notice => "coordinator",
            (Kind::Quorum, ..) if entry.severity == Severity::Warning && self.inquorate.insert(node) => "no-quorum",
            (Kind::Quorum, ..) if entry.severity == Severity::Notice && self.inquorate.remove(node) => "quorum",
            _ if entry.severity == Severity::Error => {
                let remark = Sentence::new("remark")
                    .on(&entry.node)
                    .with("text", Word::Text(entry.text.trim_end_matches('.').to_owned()));
                self.tell(entry, entry.severity, remark);
                return;
            }
            _ => return,
        };
        self.tell(entry, entry.severity, Sentence::new(key).on(node));
    }

    /// Something has happened after which a start is no longer the end of an earlier stop.
    fn begin(&mut self, entry: &Entry, cause: Sentence) {
        self.down.retain(|_, down| !matches!(down, Down::Stopped(_)));
        self.cause = Some((entry.time, cause));
    }

    fn membership(&mut self, entry: &'e Entry, what: &str) {
        let node = target(entry);
        match what {
            "leaves" if self.leaving.insert(node) => self.begin(entry, Sentence::new("after-leaving").on(node)),
            "lost" if self.leaving.remove(node) => {
                self.tell(entry, Severity::Notice, Sentence::new("node-left").on(node));
            }
            "lost" => {
                self.begin(entry, Sentence::new("after-loss").on(node));
                // A node that is cut off loses the others, on which everything goes on.
                let gone = entry.quorate.then(|| self.places.remove(node)).flatten().unwrap_or_default();
                self.down.extend(gone.into_iter().map(|resource| (resource, Down::Lost(entry))));
                self.tell(entry, Severity::Warning, Sentence::new("node-lost").on(node));
            }
            "joined" => {
                self.begin(entry, Sentence::new("after-joining").on(node));
                self.down.retain(|_, down| !matches!(down, Down::Lost(loss) if target(loss) == node));
                self.tell(entry, Severity::Notice, Sentence::new("node-joined").on(node));
            }
            _ => {}
        }
    }

    fn change(&mut self, entry: &'e Entry) {
        // The coordinator keeps notes in the configuration.
        let Some(change) = entry.change.as_ref().filter(|change| change.client.as_deref() != Some("crmd")) else {
            return;
        };
        self.begin(entry, Sentence::new("after-change"));
        let user = change.user.as_ref().or(change.client.as_ref()).cloned().unwrap_or_else(|| "?".to_owned());
        let objects = change.objects.join(", ");
        let sentence = Sentence::new("changed").on(change.origin.as_ref().unwrap_or(&entry.node));
        self.tell(
            entry,
            Severity::Notice,
            sentence.with("user", Word::Text(user)).with("objects", Word::Text(objects)),
        );
    }

    fn failure(&mut self, entry: &'e Entry, resource: &'e str, task: &str, result: &Outcome) {
        if let Some(&Down::Failed(at, _)) = self.down.get(resource) {
            let first = self.told[at].entry;
            let is_same = (&first.target, &first.operation) == (&entry.target, &entry.operation);
            if is_same && first.node != entry.node && entry.time - first.time < TOGETHER {
                return;
            }
        }
        let at =
            self.tell(entry, Severity::Error, Sentence::failure(resource, task, target(entry), entry.time, result));
        self.down.insert(resource, Down::Failed(at, false));
        self.cause = Some((entry.time, Sentence::new("after-failure").of(resource)));
    }

    fn success(&mut self, entry: &'e Entry, resource: &'e str, task: &str, result: &Outcome) {
        let node = target(entry);
        match task {
            // Cancelled, or not ended yet.
            _ if result.status != 0 => {}
            "start" | "migrate_from" => {
                self.places.entry(node).or_default().insert(resource);
                self.start(entry, resource);
            }
            "stop" | "migrate_to" => {
                let ran = self.places.entry(node).or_default().remove(resource);
                self.stop(entry, resource, ran);
            }
            "promote" | "demote" => {
                let key = if task == "promote" { "promoted" } else { "demoted" };
                self.tell(entry, Severity::Notice, self.with_cause(entry, Sentence::new(key).of(resource).on(node)));
            }
            "monitor" if matches!(result.code, 0 | 8) => drop(self.places.entry(node).or_default().insert(resource)),
            _ => {}
        }
    }

    fn stop(&mut self, entry: &'e Entry, resource: &'e str, ran: bool) {
        // A live migration ends with a stop on the node that the resource has left.
        let elsewhere = !ran && self.places.values().any(|there| there.contains(resource));
        match self.down.get_mut(resource) {
            Some(Down::Failed(at, stopped @ false)) if entry.time - self.told[*at].entry.time < SOON => *stopped = true,
            None if elsewhere && self.told.last().is_some_and(|last| last.sentence.names(resource)) => {}
            _ => {
                let sentence = self.with_cause(entry, Sentence::new("stopped").of(resource).on(target(entry)));
                let at = self.tell(entry, Severity::Notice, sentence);
                self.down.insert(resource, Down::Stopped(at));
            }
        }
    }

    fn start(&mut self, entry: &'e Entry, resource: &'e str) {
        let node = target(entry);
        let plain = |key| Sentence::new(key).of(resource).on(node);
        let from = |first: &Entry| Word::Node(target(first).to_owned());
        match self.down.remove(resource) {
            Some(Down::Failed(at, _)) => {
                let story = &mut self.told[at];
                let key = if target(story.entry) == node { "again-there" } else { "again-elsewhere" };
                let sentence = Sentence::new(key).with("failure", Word::Part(story.sentence.clone())).on(node);
                story.sentence = sentence.with("span", between(story.entry, entry));
                story.severity = Severity::Warning;
            }
            Some(Down::Stopped(at)) if entry.time - self.told[at].entry.time < SOON => {
                let stop = self.told[at].entry;
                let sentence =
                    if target(stop) == node { plain("restarted") } else { plain("moved").with("from", from(stop)) };
                self.told[at].sentence = self.with_cause(stop, sentence.with("span", between(stop, entry)));
            }
            Some(Down::Lost(loss)) => {
                let sentence = plain("taken-over").with("from", from(loss)).with("span", between(loss, entry));
                self.tell(entry, Severity::Warning, sentence);
            }
            _ => drop(self.tell(entry, Severity::Notice, self.with_cause(entry, plain("started")))),
        }
    }

    /// Adds what has happened just before an entry.
    fn with_cause(&self, entry: &Entry, what: Sentence) -> Sentence {
        match &self.cause {
            Some((time, cause)) if (0..SOON).contains(&(entry.time - time)) => {
                cause.clone().with("what", Word::Part(what))
            }
            _ => what,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::Change;
    use crate::journal::sentence::utc;

    fn result(time: i64, resource: &str, task: &str, node: &str, code: i32) -> Entry {
        Entry {
            time,
            severity: if code == 0 { Severity::Notice } else { Severity::Error },
            operation: Some(task.to_owned()),
            target: Some(node.to_owned()),
            result: Some(Outcome { code, ..Outcome::default() }),
            ..Entry::new(node, Kind::Resource, "").about(resource)
        }
    }

    fn member(time: i64, what: &str, node: &str) -> Entry {
        let (operation, target) = (Some(what.to_owned()), Some(node.to_owned()));
        Entry { time, operation, target, quorate: true, ..Entry::new("n1", Kind::Node, "") }
    }

    fn change(time: i64) -> Entry {
        let change = Change { user: Some("anna".to_owned()), objects: vec!["web".to_owned()], ..Change::default() };
        Entry { time, change: Some(change), ..Entry::new("n1", Kind::Configuration, "") }
    }

    fn told(entries: &[Entry]) -> Vec<String> {
        stories(entries).iter().map(|story| story.sentence.english(&utc)).collect()
    }

    #[test]
    fn a_failure_and_its_recovery_are_one_sentence() {
        let failed = result(50_531_000, "web", "monitor", "n3", 7);
        let entries = [
            failed.clone(),
            Entry { node: "n1".to_owned(), ..failed },
            Entry::new("n1", Kind::Transition, "Calculated transition 7"),
            result(50_531_100, "web", "stop", "n3", 0),
            result(50_531_300, "web", "start", "n3", 0),
        ];
        assert_eq!(told(&entries), ["web stopped running on n3 at 14:02:11 UTC; started again there after 0.3 s"]);
        assert_eq!(told(&entries[..4]), ["web stopped running on n3 at 14:02:11 UTC"]);
    }

    #[test]
    fn a_start_that_fails_goes_on_elsewhere() {
        let entries = [
            result(1000, "db", "start", "n1", 5),
            result(1100, "db", "stop", "n1", 0),
            result(13_000, "db", "start", "n2", 0),
        ];
        let expected = "db could not start on n1 at 00:00:01 UTC: something that it needs is not installed there; started on n2 after 12 s";
        assert_eq!(told(&entries), [expected]);
    }

    #[test]
    fn a_lost_node_is_not_one_that_has_left() {
        let entries = [
            result(1000, "web", "start", "n2", 0),
            member(500_000, "lost", "n2"),
            result(501_600, "web", "start", "n3", 0),
            member(900_000, "leaves", "n3"),
            result(900_100, "web", "stop", "n3", 0),
            result(900_300, "web", "start", "n1", 0),
            member(901_000, "lost", "n3"),
        ];
        let expected = [
            "web was started on n2",
            "n2 is down, or the network to it is cut",
            "web went down with n2; started on n3 after 1.6 s",
            "web moved from n3 to n1 in 0.2 s, because n3 leaves",
            "n3 has left the cluster",
        ];
        assert_eq!(told(&entries), expected);
    }

    #[test]
    fn a_node_that_returns_has_no_news_of_the_others() {
        let back = |node: &str| Entry { up: 300, ..member(5, "joined", node) };
        let taken_over = Entry { change: Some(Change::default()), ..change(6) };
        assert_eq!(told(&[back("n1"), back("n2"), taken_over]), ["n1 has joined the cluster"]);
    }

    #[test]
    fn two_changes_are_no_restart() {
        let entries = [change(1), result(2, "web", "stop", "n1", 0), change(3), result(4, "web", "start", "n1", 0)];
        assert_eq!(
            told(&entries)[2..],
            ["anna changed the configuration on n1: web", "web was started on n1, after a change of the configuration"]
        );
    }
}
