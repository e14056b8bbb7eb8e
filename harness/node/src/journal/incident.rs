//! Summarises journal entries as incidents: a failure and its recovery become one sentence, and internal steps are
//! omitted.

use std::collections::{BTreeMap, BTreeSet};

use super::sentence::{Sentence, Word};
use super::{Entry, Kind, Outcome, Severity, Topic};
use crate::timeline::ATTENTION;
use agents::transcript::Transcript;

/// Equal failures that two nodes report within this many milliseconds are one failure.
pub(super) const DUPLICATE_WINDOW_MS: i64 = 10_000;
/// A stop or start that comes within this many milliseconds after an event is reported as its consequence.
const CAUSE_WINDOW_MS: i64 = 120_000;
/// A start this many milliseconds after a failure no longer counts as its recovery.
const RECOVERY_WINDOW_MS: i64 = 30 * 24 * 3_600_000;
/// This many milliseconds after its start a node has met the members that were there before it.
const CATCH_UP_MS: u64 = 10_000;

/// An incident: one or more related journal entries.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Incident<'e> {
    /// The entry with which it began.
    pub entry: &'e Entry,
    /// The incident's severity.
    pub severity: Severity,
    /// The incident's summary.
    pub sentence: Sentence,
    /// What the agent has printed, if it is about a failure.
    pub transcript: Option<&'e Transcript>,
}

/// The incidents in these entries, which are sorted by time and may come from several nodes.
pub fn find_incidents<'e>(entries: impl IntoIterator<Item = &'e Entry>) -> Vec<Incident<'e>> {
    let (mut summarizer, mut all) = (Summarizer::default(), Vec::<Incident<'e>>::new());
    let mut failed_runs = Vec::new();
    for entry in entries {
        if entry.is_failed_run() {
            failed_runs.push(entry);
        }
        let Some(IncidentUpdate { number, severity, sentence }) = summarizer.take(entry) else { continue };
        match all.get_mut(number) {
            Some(incident) => (incident.severity, incident.sentence) = (severity, sentence),
            None => all.push(Incident { entry, severity, sentence, transcript: None }),
        }
    }
    super::transcripts::attach(&mut all, &failed_runs);
    all
}

/// Whether an entry only shows a newly joined node catching up on the membership and the configuration.
pub fn is_catching_up(entry: &Entry) -> bool {
    match (entry.kind, &entry.change) {
        (Kind::Configuration, Some(change)) => change.objects.is_empty(),
        (Kind::Node, _) => {
            entry.operation.as_deref() == Some("joined")
                && target(entry) != entry.node
                && (1..CATCH_UP_MS).contains(&entry.up)
        }
        _ => false,
    }
}

/// A new or updated incident.
#[derive(Clone, Debug)]
pub(super) struct IncidentUpdate {
    /// The index of the incident. An index that was used before replaces that incident.
    number: usize,
    pub(super) severity: Severity,
    pub(super) sentence: Sentence,
}

/// When and where a resource stopped running. Kept while its incident is open.
#[derive(Clone, Debug)]
struct Down {
    time: i64,
    node: String,
    why: Why,
}

#[derive(Clone, Debug)]
enum Why {
    /// The resource failed in this task, according to the journal of `witness`.
    Failed { update: IncidentUpdate, task: String, witness: String, is_stopped: bool },
    /// The resource was stopped, in the incident with this index.
    Stopped(usize),
    /// The resource's node was lost.
    Lost,
}

/// Builds incidents incrementally from entries.
#[derive(Clone, Debug, Default)]
pub(super) struct Summarizer {
    /// The number of incidents so far.
    count: usize,
    /// The resource that was started last, until the next incident.
    started: Option<String>,
    down: BTreeMap<String, Down>,
    /// The resources that are known to run on each node.
    places: BTreeMap<String, BTreeSet<String>>,
    leaving: BTreeSet<String>,
    /// Nodes that have said that they have no quorum.
    inquorate: BTreeSet<String>,
    /// The last event that makes resources stop and start: when it was, and a sentence that lacks the word `what`.
    cause: Option<(i64, Sentence)>,
}

/// The node that an entry is about.
fn target(entry: &Entry) -> &str {
    entry.target.as_deref().unwrap_or(&entry.node)
}

impl Down {
    fn since(entry: &Entry, why: Why) -> Down {
        Down { time: entry.time, node: target(entry).to_owned(), why }
    }
}

impl Summarizer {
    /// Handles the next entry. Returns `None` if it is not worth reporting.
    pub(super) fn take(&mut self, entry: &Entry) -> Option<IncidentUpdate> {
        let node = target(entry);
        let key = match (entry.kind, &entry.resource, &entry.operation, &entry.result) {
            _ if is_catching_up(entry) => return None,
            (Kind::Resource, Some(resource), Some(task), Some(result)) => {
                return match entry.is_fault() {
                    true => self.failure(entry, resource, task, result),
                    false => self.success(entry, resource, task, result),
                };
            }
            (Kind::Node, _, Some(what), _) => return self.membership(entry, what),
            (Kind::Configuration, ..) => return self.change(entry),
            (Kind::Fencing, _, Some(action), _) if action == "on" && entry.severity != Severity::Error => return None,
            (Kind::Fencing, _, Some(action), _) if action != "on" && entry.severity == Severity::Error => {
                "node-not-fenced"
            }
            (Kind::Fencing, _, Some(_), _) if entry.topic() == Some(Topic::FencingResult) => "node-fenced",
            (Kind::Coordinator, ..) if entry.severity == Severity::Notice => "coordinator",
            (Kind::Quorum, ..) if entry.severity == Severity::Warning && self.inquorate.insert(node.to_owned()) => {
                "no-quorum"
            }
            (Kind::Quorum, ..) if entry.severity == Severity::Notice && self.inquorate.remove(node) => "quorum",
            _ if entry.severity == Severity::Error || entry.is_tolerated_timeout() => {
                let text = entry.text.trim_start_matches(ATTENTION).trim_end_matches('.');
                let remark = || Sentence::new("remark").on(&entry.node).with("text", Word::Text(text.to_owned()));
                return Some(self.open_incident(entry.severity, Sentence::complaint(text).unwrap_or_else(remark)));
            }
            _ => return None,
        };
        Some(self.open_incident(entry.severity, Sentence::new(key).on(node)))
    }

    /// Opens an incident.
    fn open_incident(&mut self, severity: Severity, sentence: Sentence) -> IncidentUpdate {
        (self.count, self.started) = (self.count + 1, None);
        IncidentUpdate { number: self.count - 1, severity, sentence }
    }

    /// Something has happened after which a start is no longer the end of an earlier stop.
    fn begin(&mut self, entry: &Entry, cause: Sentence) {
        self.down.retain(|_, down| !matches!(down.why, Why::Stopped(_)) && entry.time - down.time < RECOVERY_WINDOW_MS);
        self.cause = Some((entry.time, cause));
    }

    fn membership(&mut self, entry: &Entry, what: &str) -> Option<IncidentUpdate> {
        let node = target(entry);
        let (severity, key) = match what {
            "leaves" if self.leaving.insert(node.to_owned()) => {
                self.begin(entry, Sentence::new("after-leaving").on(node));
                return None;
            }
            "lost" if self.leaving.remove(node) => (Severity::Notice, "node-left"),
            "lost" => {
                self.begin(entry, Sentence::new("after-loss").on(node));
                // A node that is cut off loses the others, but their resources keep running.
                let gone = entry.quorate.then(|| self.places.remove(node)).flatten().unwrap_or_default();
                self.down.extend(gone.into_iter().map(|resource| (resource, Down::since(entry, Why::Lost))));
                (Severity::Warning, "node-lost")
            }
            "joined" => {
                self.begin(entry, Sentence::new("after-joining").on(node));
                self.down.retain(|_, down| !matches!(down.why, Why::Lost) || down.node != node);
                (Severity::Notice, "node-joined")
            }
            _ => return None,
        };
        Some(self.open_incident(severity, Sentence::new(key).on(node)))
    }

    fn change(&mut self, entry: &Entry) -> Option<IncidentUpdate> {
        // The coordinator stores its own bookkeeping in the configuration.
        let change = entry.change.as_ref().filter(|change| change.client.as_deref() != Some("crmd"))?;
        self.begin(entry, Sentence::new("after-change"));
        Some(self.open_incident(Severity::Notice, Sentence::change(change, &entry.node)))
    }

    fn failure(&mut self, entry: &Entry, resource: &str, task: &str, result: &Outcome) -> Option<IncidentUpdate> {
        if let Some(Down { time, node, why: Why::Failed { task: known, witness, .. } }) = self.down.get(resource)
            && (&**node, &**known) == (target(entry), task)
            && *witness != entry.node
            && entry.time - time < DUPLICATE_WINDOW_MS
        {
            return None;
        }
        let update =
            self.open_incident(Severity::Error, Sentence::failure(resource, task, target(entry), entry.time, result));
        let (task, witness) = (task.to_owned(), entry.node.clone());
        let why = Why::Failed { update: update.clone(), task, witness, is_stopped: false };
        self.down.insert(resource.to_owned(), Down::since(entry, why));
        self.cause = Some((entry.time, Sentence::new("after-failure").of(resource)));
        Some(update)
    }

    fn success(&mut self, entry: &Entry, resource: &str, task: &str, result: &Outcome) -> Option<IncidentUpdate> {
        let here = self.places.entry(target(entry).to_owned()).or_default();
        match task {
            // Cancelled, or not ended yet.
            _ if result.status != 0 => None,
            "start" | "migrate_from" => {
                here.insert(resource.to_owned());
                let update = self.start(entry, resource);
                self.started = Some(resource.to_owned());
                Some(update)
            }
            "stop" | "migrate_to" => {
                let ran = here.remove(resource);
                self.stop(entry, resource, ran)
            }
            "promote" => Some(self.notice(entry, "promoted", resource)),
            "demote" => Some(self.notice(entry, "demoted", resource)),
            "monitor" if matches!(result.code, 0 | 8) => {
                here.insert(resource.to_owned());
                None
            }
            _ => None,
        }
    }

    fn stop(&mut self, entry: &Entry, resource: &str, ran: bool) -> Option<IncidentUpdate> {
        match self.down.get_mut(resource) {
            Some(Down { time, why: Why::Failed { is_stopped: is_stopped @ false, .. }, .. })
                if entry.time - *time < CAUSE_WINDOW_MS =>
            {
                *is_stopped = true;
                None
            }
            // A live migration ends with a stop on the node that the resource has left.
            None if !ran && self.started.as_deref() == Some(resource) => None,
            _ => {
                let update = self.notice(entry, "stopped", resource);
                self.down.insert(resource.to_owned(), Down::since(entry, Why::Stopped(update.number)));
                Some(update)
            }
        }
    }

    fn start(&mut self, entry: &Entry, resource: &str) -> IncidentUpdate {
        let Some(Down { time, node: from, why }) = self.down.remove(resource) else {
            return self.notice(entry, "started", resource);
        };
        let (node, span) = (target(entry), Word::Span(entry.time.abs_diff(time)));
        let join_times = from == node;
        let back = |key| Sentence::new(key).of(resource).on(node).with("from", Word::Node(from)).with("span", span);
        match why {
            Why::Failed { update, .. } => {
                let again = back(if join_times { "again-there" } else { "again-elsewhere" });
                IncidentUpdate {
                    severity: Severity::Warning,
                    sentence: again.with("failure", Word::Part(update.sentence)),
                    ..update
                }
            }
            Why::Stopped(number) if entry.time - time < CAUSE_WINDOW_MS => {
                let sentence = self.with_cause(time, back(if join_times { "restarted" } else { "moved" }));
                IncidentUpdate { number, severity: Severity::Notice, sentence }
            }
            Why::Stopped(_) => self.notice(entry, "started", resource),
            Why::Lost => self.open_incident(Severity::Warning, back("taken-over")),
        }
    }

    /// Reports an action on a resource.
    fn notice(&mut self, entry: &Entry, key: &'static str, resource: &str) -> IncidentUpdate {
        self.open_incident(
            Severity::Notice,
            self.with_cause(entry.time, Sentence::new(key).of(resource).on(target(entry))),
        )
    }

    /// Adds the preceding event as the cause.
    fn with_cause(&self, moment: i64, what: Sentence) -> Sentence {
        match &self.cause {
            Some((time, cause)) if (0..CAUSE_WINDOW_MS).contains(&(moment - time)) => {
                cause.clone().with("what", Word::Part(what))
            }
            _ => what,
        }
    }
}

impl IncidentUpdate {
    /// Whether it says that a resource runs again after its failure, or after the loss of a node.
    pub(super) fn is_recovery(&self, entry: &Entry) -> bool {
        entry.operation.as_deref() == Some("start")
            && (self.severity == Severity::Warning || self.sentence.key == "after-loss")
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

    fn sentences(entries: &[Entry]) -> Vec<String> {
        find_incidents(entries).iter().map(|incident| incident.sentence.english(&utc)).collect()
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
        assert_eq!(sentences(&entries), ["web stopped running on n3 at 14:02:11 UTC; started again there after 0.3 s"]);
        assert_eq!(sentences(&entries[..4]), ["web stopped running on n3 at 14:02:11 UTC"]);
    }

    #[test]
    fn a_start_that_fails_goes_on_elsewhere() {
        let entries = [
            result(1000, "db", "start", "n1", 5),
            result(1100, "db", "stop", "n1", 0),
            result(13_000, "db", "start", "n2", 0),
        ];
        let expected = "db could not start on n1 at 00:00:01 UTC: something that it needs is not installed there; \
            started on n2 after 12 s";
        assert_eq!(sentences(&entries), [expected]);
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
        assert_eq!(sentences(&entries), expected);
    }

    #[test]
    fn catching_up_after_a_rejoin_is_no_incident() {
        let back = |node: &str| Entry { up: 300, ..member(5, "joined", node) };
        let taken_over = Entry { change: Some(Change::default()), ..change(6) };
        assert_eq!(sentences(&[back("n1"), back("n2"), taken_over]), ["n1 has joined the cluster"]);
    }

    #[test]
    fn a_change_says_what_was_added_removed_and_changed() {
        let objects =
            ["a is new", "x is gone", "n1: standby", "cib-bootstrap-options: dc-deadtime", "b is new", "and 3 more"];
        let mut entry = change(1);
        entry.change.as_mut().unwrap().objects = objects.map(str::to_owned).into();
        let said = "added a, b; removed x; edited standby of n1, the option dc-deadtime; and 3 more";
        assert_eq!(sentences(&[entry]), [format!("anna changed the configuration on n1: {said}")]);
    }

    #[test]
    fn a_live_migration_is_one_move() {
        let steps = [("migrate_to", "n1"), ("migrate_from", "n2"), ("stop", "n1")];
        assert_eq!(
            sentences(&steps.map(|(task, node)| result(1, "vm", task, node, 0))),
            ["vm moved from n1 to n2 in 0.0 s"]
        );
    }

    #[test]
    fn two_changes_are_no_restart() {
        let entries = [change(1), result(2, "web", "stop", "n1", 0), change(3), result(4, "web", "start", "n1", 0)];
        assert_eq!(
            sentences(&entries)[2..],
            [
                "anna changed the configuration on n1: edited web",
                "web was started on n1, after a change of the configuration"
            ]
        );
    }
}
