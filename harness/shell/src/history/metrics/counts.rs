//! Computes the metrics from a node's journal and statistics.
//!
//! `rate()` and `increase()` need counters that exist before their first event, and fall only by a reset to 0.

use harness_client::history::{HistoryError, RECORD_TIMEOUT, read_entries};
use harness_client::{ClientError, NodeClient};
use harness_drive::control::{Answer, MapName, Question, Reply, Request};
use harness_node::RecordQuestion;
use harness_node::journal::{Entry, Kind, Recoveries, Severity, Step, Topic};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Instant;

/// A metric's labels and its value.
type Rows = BTreeMap<String, f64>;

/// The metrics so far.
pub(super) struct Counts {
    live: NodeClient,
    /// Whether the next entries are those from before the start of a server.
    is_catching_up: bool,
    /// Number and time of the last entry that was counted.
    seen: (u64, i64),
    totals: BTreeMap<&'static str, Rows>,
    recoveries: Recoveries,
    without_quorum: Option<Inquorate>,
    /// Tokens that were received at a moment.
    tokens: Option<(Instant, f64)>,
}

/// The time since the last entry, if the node had no quorum then.
struct Inquorate {
    /// The node's incarnation, and its uptime in milliseconds, up to which the time has been counted.
    incarnation: u32,
    counted: u64,
    /// A moment, and the node's uptime then.
    clock: (Instant, u64),
}

const WITHOUT_QUORUM: &str = "metronome_without_quorum_seconds_total";
/// The operations that are listed before they first run.
const OPERATIONS: [&str; 10] =
    ["start", "stop", "monitor", "promote", "demote", "migrate_to", "migrate_from", "notify", "reload", "reload-agent"];
/// Gauges about the present, which are left out while they are not known.
const CURRENT: [&str; 4] = [
    "metronome_disk_failure",
    "metronome_node_excluded",
    "metronome_loop_longest_turn_seconds",
    "metronome_ring_continuous_gather",
];

/// Name, type, help.
const METRICS: [(&str, &str, &str); 19] = [
    ("metronome_up", "gauge", "whether the local node is running and responds"),
    ("metronome_disk_failure", "gauge", "whether an online node cannot store changes"),
    ("metronome_node_excluded", "gauge", "1 for a node that is kept out because of its network paths"),
    ("metronome_recoveries_total", "counter", "recoveries that this node has completed as coordinator"),
    ("metronome_recovery_seconds_total", "counter", "total time from detecting faults to completing their recovery"),
    ("metronome_last_recovery_seconds", "gauge", "duration of the last recovery"),
    ("metronome_transitions_total", "counter", "decisions of this node as coordinator, by their result"),
    ("metronome_operations_total", "counter", "operations on resources on this node, by their result"),
    ("metronome_operation_seconds_total", "counter", "total duration of resource operations on this node"),
    (
        "metronome_tolerated_timeouts_total",
        "counter",
        "monitors that timed out and were repeated, also on remote hosts",
    ),
    ("metronome_refusals_total", "counter", "operations that the ownership record of this node refused, by owner"),
    ("metronome_fencing_total", "counter", "fencing operations seen by this node, by their result"),
    ("metronome_ring_changes_total", "counter", "rings that this node was a member of"),
    ("metronome_configuration_changes_total", "counter", "changes of the cluster's configuration"),
    (WITHOUT_QUORUM, "counter", "time in which this node ran without quorum"),
    ("metronome_loop_longest_turn_seconds", "gauge", "the longest event loop iteration since the node started"),
    ("metronome_ring_counter_total", "counter", "counters of the ring, as corosync-cmapctl -m stats shows them"),
    ("metronome_ring_continuous_gather", "gauge", "consecutive attempts to form a ring"),
    ("metronome_token_rotation_seconds", "gauge", "mean token rotation time since the last request"),
];

impl Counts {
    /// `is_served`: whether Prometheus may compare the values with those of an earlier process.
    pub(super) fn new(live: NodeClient, is_served: bool) -> Counts {
        Counts {
            live,
            is_catching_up: is_served,
            seen: (0, 0),
            totals: BTreeMap::new(),
            recoveries: Recoveries::default(),
            without_quorum: None,
            tokens: None,
        }
    }

    fn add(&mut self, name: &'static str, labels: String, value: f64) {
        *self.totals.entry(name).or_default().entry(labels).or_default() += value;
    }

    fn set(&mut self, name: &'static str, labels: String, value: f64) {
        self.totals.entry(name).or_default().insert(labels, value);
    }

    /// All metrics in the format of Prometheus. If the node is down, a metric says so.
    pub(super) fn text(&mut self) -> String {
        self.totals.retain(|name, _| !CURRENT.contains(name));
        let up = self.update().is_ok();
        if !up {
            self.totals.remove("metronome_token_rotation_seconds");
            self.tokens = None;
        }
        self.set("metronome_up", String::new(), f64::from(u8::from(up)));
        let mut text = String::new();
        for (name, kind, help) in METRICS {
            let Some(rows) = self.totals.get(name) else { continue };
            let _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}");
            for (labels, value) in rows {
                let labels = if labels.is_empty() { String::new() } else { format!("{{{labels}}}") };
                let _ = writeln!(text, "{name}{labels} {value}");
            }
        }
        text
    }

    fn update(&mut self) -> Result<(), HistoryError> {
        let status = self.live.status()?;
        let failing = self.live.failing_disks();
        for node in &status.online {
            let fails = failing.iter().any(|name| name.eq_ignore_ascii_case(node));
            self.set("metronome_disk_failure", format!("node=\"{}\"", label(node)), f64::from(u8::from(fails)));
        }
        for node in self.live.excluded_nodes() {
            self.set("metronome_node_excluded", format!("node=\"{}\"", label(&node)), 1.0);
        }
        self.statistics()?;
        let read =
            |after| read_entries(&self.live, &status.name, RecordQuestion::new("events").after(after), RECORD_TIMEOUT);
        // The last entry is read again, to notice a journal that was replaced and is numbered anew.
        let (number, time) = self.seen;
        let mut entries = read(number.saturating_sub(1))?;
        if number == 0 || entries.first().is_some_and(|first| (first.number, first.time) == self.seen) {
            entries.retain(|entry| entry.number > number);
        } else {
            entries = read(0)?;
            entries.retain(|entry| entry.time > time);
        }
        self.take(&entries, status.quorate);
        Ok(())
    }

    /// Counts new entries, and the time since the last one.
    fn take(&mut self, entries: &[Entry], quorate: bool) {
        for entry in entries {
            self.seen = (entry.number, entry.time);
            self.count(entry);
        }
        if let Some(&Inquorate { incarnation, clock: (at, up), .. }) = self.without_quorum.as_ref().filter(|_| !quorate)
        {
            self.count_without_quorum(incarnation, up.saturating_add(at.elapsed().as_millis() as u64));
        }
        // A sum that may be a little less than that of the last process begins at 0. Otherwise Prometheus would see a
        // reset, and take the whole sum for new events.
        if std::mem::take(&mut self.is_catching_up) {
            self.totals.remove(WITHOUT_QUORUM);
            if entries.first().is_some_and(|oldest| oldest.number > 1) {
                self.totals.retain(|name, _| !name.ends_with("_total") || *name == "metronome_ring_counter_total");
            }
        }
        self.add_missing_counters();
    }

    fn add_missing_counters(&mut self) {
        for name in [
            "metronome_recoveries_total",
            "metronome_recovery_seconds_total",
            "metronome_tolerated_timeouts_total",
            "metronome_ring_changes_total",
            "metronome_configuration_changes_total",
            WITHOUT_QUORUM,
        ] {
            self.add(name, String::new(), 0.0);
        }
        self.add("metronome_refusals_total", "owner=\"\"".to_owned(), 0.0);
        for result in ["empty", "complete", "incomplete"] {
            self.add("metronome_transitions_total", format!("result=\"{result}\""), 0.0);
        }
        for result in ["ok", "failed"] {
            self.add("metronome_fencing_total", format!("result=\"{result}\""), 0.0);
            for operation in OPERATIONS {
                self.add("metronome_operations_total", format!("operation=\"{operation}\",result=\"{result}\""), 0.0);
                self.add("metronome_operation_seconds_total", format!("operation=\"{operation}\""), 0.0);
            }
        }
    }

    /// Counts by the node's uptime, so that its downtime is left out. Returns the uptime up to which it has counted.
    fn count_without_quorum(&mut self, incarnation: u32, up: u64) -> u64 {
        let Some(since) = self.without_quorum.as_mut().filter(|since| since.incarnation == incarnation) else {
            return up;
        };
        let counted = since.counted.max(up);
        let passed = counted - std::mem::replace(&mut since.counted, counted);
        self.add(WITHOUT_QUORUM, String::new(), passed as f64 / 1e3);
        counted
    }

    fn follow_quorum(&mut self, entry: &Entry) {
        let counted = self.count_without_quorum(entry.incarnation, entry.up);
        let age = u64::try_from(jiff::Timestamp::now().as_millisecond() - entry.time).unwrap_or(0);
        let clock = (Instant::now(), entry.up.saturating_add(age));
        self.without_quorum = (!entry.quorate).then_some(Inquorate { incarnation: entry.incarnation, counted, clock });
    }

    fn count(&mut self, entry: &Entry) {
        let none = String::new;
        if let Some(recovery) = self.recoveries.take(entry) {
            let seconds = (recovery.end - recovery.begin).max(0) as f64 / 1e3;
            self.add("metronome_recoveries_total", none(), 1.0);
            self.add("metronome_recovery_seconds_total", none(), seconds);
            self.set("metronome_last_recovery_seconds", none(), seconds);
        }
        self.follow_quorum(entry);
        let word = if entry.severity == Severity::Error { "failed" } else { "ok" };
        match entry.topic() {
            Some(Topic::Refusal { owners }) => {
                self.add("metronome_refusals_total", format!("owner=\"{}\"", label(&owners.join(", "))), 1.0);
            }
            Some(Topic::ToleratedTimeout) => self.add("metronome_tolerated_timeouts_total", none(), 1.0),
            Some(Topic::FencingResult) => self.add("metronome_fencing_total", format!("result=\"{word}\""), 1.0),
            Some(Topic::RingFormed) => self.add("metronome_ring_changes_total", none(), 1.0),
            _ => {}
        }
        match (entry.kind, &entry.result, &entry.transition) {
            (Kind::Resource, Some(result), _) if entry.target.as_ref() == Some(&entry.node) => {
                let operation = label(entry.operation.as_deref().unwrap_or_default());
                self.add("metronome_operations_total", format!("operation=\"{operation}\",result=\"{word}\""), 1.0);
                let seconds = result.took_ms as f64 / 1e3;
                self.add("metronome_operation_seconds_total", format!("operation=\"{operation}\""), seconds);
            }
            (Kind::Transition, _, Some(transition)) if transition.step == Step::End => {
                let word = match transition.tally {
                    Some([0, 0, 0]) => "empty",
                    Some([_, 0, 0]) | None => "complete",
                    Some(_) => "incomplete",
                };
                self.add("metronome_transitions_total", format!("result=\"{word}\""), 1.0);
            }
            (Kind::Configuration, ..) if entry.change.is_some() => {
                self.add("metronome_configuration_changes_total", none(), 1.0);
            }
            _ => {}
        }
    }

    /// Reads the ring's own counters.
    fn statistics(&mut self) -> Result<(), HistoryError> {
        let prefixes = ["stats.loop.", "stats.srp."].map(str::to_owned).to_vec();
        let asked = Question::Request(Request::List { map: MapName::Stats, prefixes });
        let Reply::Answer(Answer::Keys(keys)) = self.live.inquire(asked)? else {
            return Err(ClientError::unexpected_reply().into());
        };
        for (key, value) in keys {
            let Ok(value) = value.value.parse::<f64>() else { continue };
            if let Some(of) = key.strip_prefix("stats.loop.").and_then(|rest| rest.strip_suffix(".longest")) {
                self.set("metronome_loop_longest_turn_seconds", format!("loop=\"{}\"", label(of)), value / 1e3);
            } else if key == "stats.srp.continuous_gather" {
                self.set("metronome_ring_continuous_gather", String::new(), value);
            } else if let Some(counter) = key.strip_prefix("stats.srp.") {
                self.set("metronome_ring_counter_total", format!("counter=\"{}\"", label(counter)), value);
                if counter == "orf_token_rx" {
                    let before = self.tokens.replace((Instant::now(), value));
                    if let Some((since, count)) = before.filter(|(_, count)| value > *count) {
                        let mean = since.elapsed().as_secs_f64() / (value - count);
                        self.set("metronome_token_rotation_seconds", String::new(), mean);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Writes a text as the value of a label.
fn label(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_node::journal::{Outcome, Transition};

    #[test]
    fn a_node_that_is_down_is_a_value() {
        let mut counts = served();
        assert!(counts.text().ends_with("\nmetronome_up 0\n"));
    }

    #[test]
    fn entries_are_counted_by_what_came_of_them() {
        let mut counts = served();
        let mut entry = Entry::new("n1", Kind::Resource, "x").about("web");
        (entry.operation, entry.target, entry.quorate) = (Some("start".to_owned()), Some("n1".to_owned()), true);
        let mut result = Outcome::default();
        result.took_ms = 250;
        entry.result = Some(result);
        counts.count(&entry);
        entry.severity = Severity::Error;
        counts.count(&entry);
        entry.target = Some("n2".to_owned());
        counts.count(&entry);
        (entry.target, entry.severity) = (Some("n3".to_owned()), Severity::Notice);
        counts.count(&entry);
        let mut end = Entry::new("n1", Kind::Transition, "end");
        (end.quorate, end.time) = (true, entry.time + 2_000);
        let mut transition = Transition::default();
        (transition.step, transition.tally) = (Step::End, Some([2, 0, 0]));
        end.transition = Some(transition);
        counts.count(&end);
        let tolerated = "Tolerated a timeout: monitor of db on n1 took over 20 s; retry 1 of 2";
        counts.count(&Entry::new("n1", Kind::Resource, tolerated));
        let refused = "Attention: Refused the start of db on n1: it may still run on n2";
        counts.count(&Entry::new("n1", Kind::Resource, refused));
        let value = |name: &str, labels: &str| counts.totals[name][labels];
        assert_eq!(value("metronome_refusals_total", r#"owner="n2""#), 1.0);
        assert_eq!(value("metronome_tolerated_timeouts_total", ""), 1.0);
        assert_eq!(value("metronome_operations_total", r#"operation="start",result="ok""#), 1.0);
        assert_eq!(value("metronome_operations_total", r#"operation="start",result="failed""#), 1.0);
        assert_eq!(value("metronome_operation_seconds_total", r#"operation="start""#), 0.5);
        assert_eq!(value("metronome_transitions_total", r#"result="complete""#), 1.0);
        assert_eq!(value("metronome_last_recovery_seconds", ""), 2.0);
    }

    fn served() -> Counts {
        Counts::new(NodeClient::at(Some("/nowhere/at/all")), true)
    }

    #[test]
    fn a_restart_continues_a_counter_or_resets_it_to_zero() {
        for (oldest, expected) in [(1, 1.0), (5000, 0.0)] {
            let (mut counts, mut fenced) = (served(), Entry::new("n1", Kind::Fencing, "Peer n2 was terminated"));
            fenced.number = oldest;
            counts.take(&[fenced], true);
            let rows = &counts.totals["metronome_fencing_total"];
            assert_eq!((rows[r#"result="ok""#], rows[r#"result="failed""#]), (expected, 0.0));
        }
    }

    #[test]
    fn time_without_quorum_grows_while_it_passes_and_counts_once() {
        let mut counts = served();
        counts.take(&[], true);
        let mut after = |incarnation, up, age, quorate| {
            let mut entry = Entry::new("n1", Kind::Quorum, "");
            (entry.incarnation, entry.up, entry.time, entry.quorate) = (incarnation, up, entry.time - age, quorate);
            counts.take(&[entry], quorate);
            (counts.totals[WITHOUT_QUORUM][""] / 60.0).round()
        };
        assert_eq!(after(1, 0, 600_000, false), 10.0);
        assert_eq!(after(1, 900_000, 0, false), 15.0);
        assert_eq!(after(2, 9_000_000, 0, true), 15.0, "the node was down");
    }
}
