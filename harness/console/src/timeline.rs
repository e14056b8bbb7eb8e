//! Builds a timeline from journal entries: resource placement, membership and events.

use harness_node::journal::{Entry, Kind, Severity};
use std::collections::{BTreeMap, BTreeSet};

/// What a mark is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sign {
    /// Something failed.
    Failure,
    /// A node was fenced.
    Fencing,
    /// A node came or went.
    Membership,
    /// The coordinator changed.
    Coordinator,
    /// The configuration changed.
    Configuration,
}

/// Something that happened.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Mark<'e> {
    pub(super) sign: Sign,
    pub(super) entry: &'e Entry,
}

/// An interval, in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Bar {
    pub(super) from: i64,
    pub(super) to: i64,
    pub(super) promoted: bool,
}

/// A node.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Lane<'e> {
    pub(super) node: String,
    /// When it was a member.
    pub(super) up: Vec<Bar>,
    /// When each resource ran there.
    pub(super) resources: BTreeMap<&'e str, Vec<Bar>>,
    pub(super) marks: Vec<Mark<'e>>,
    /// The load of its machine from a time on, in per cent of its processors.
    pub(super) loads: Vec<(i64, u32)>,
}

impl Lane<'_> {
    /// Leaves out what lies outside of a period, but for the loads.
    pub(super) fn clip(&mut self, from: i64, to: i64) {
        let is_inside = |bar: &Bar| bar.to >= from && bar.from <= to;
        self.up.retain(is_inside);
        self.resources.values_mut().for_each(|bars| bars.retain(is_inside));
        self.resources.retain(|_, bars| !bars.is_empty());
        self.marks.retain(|mark| (from..=to).contains(&mark.entry.time));
    }

    /// At each of these moments, which are in order: the sum of the weights of the resources that ran here.
    pub(super) fn sums(&self, moments: &[i64], weight: impl Fn(&str) -> i64) -> Vec<i64> {
        let mut steps = vec![0_i64; moments.len() + 1];
        for (resource, bars) in &self.resources {
            let weight = weight(resource);
            for bar in bars {
                steps[moments.partition_point(|moment| *moment < bar.from)] += weight;
                steps[moments.partition_point(|moment| *moment < bar.to.max(bar.from))] -= weight;
            }
        }
        let sums = steps[..moments.len()].iter().scan(0, |sum, step| {
            *sum += step;
            Some(*sum)
        });
        sums.collect()
    }
}

/// The state at the end of the period: resources with their nodes, and whether they are promoted.
pub(super) type Now = BTreeSet<(String, String, bool)>;

/// An open interval: its start, and whether the resource is promoted.
type Open = (i64, bool);

/// Builds the timeline from sorted entries. Gaps are inferred: a resource that stops was running before, and one that
/// runs `now` without a start has run all the time.
pub(super) fn lanes<'e>(entries: &[&'e Entry], from: i64, to: i64, members: &[String], now: &'e Now) -> Vec<Lane<'e>> {
    let mut lanes: BTreeMap<String, Lane<'e>> = BTreeMap::new();
    for name in members.iter().chain(entries.iter().map(|entry| &entry.node)) {
        if !lanes.contains_key(name) {
            lanes.insert(name.clone(), Lane { node: name.clone(), ..Lane::default() });
        }
    }
    let mut running: BTreeMap<(&str, &'e str), Open> = BTreeMap::new();
    let mut there: BTreeMap<String, Option<i64>> = BTreeMap::new();
    let mut told: BTreeSet<(&str, &str)> = BTreeSet::new();
    for entry in entries {
        if let Some(sign) = sign(entry) {
            let origin = entry.change.as_ref().and_then(|change| change.origin.as_ref());
            let place =
                entry.target.as_ref().or(origin).filter(|target| lanes.contains_key(*target)).unwrap_or(&entry.node);
            if let Some(lane) = lanes.get_mut(place) {
                lane.marks.push(Mark { sign, entry });
            }
        }
        if let Some((load, lane)) = entry.load.and_then(|load| Some((load, lanes.get_mut(&entry.node)?))) {
            lane.loads.push((entry.time, load));
        }
        let Some(node) = &entry.target else { continue };
        let Some(lane) = lanes.get_mut(node) else { continue };
        match (entry.kind, entry.operation.as_deref()) {
            (Kind::Node, Some("joined")) => {
                there.entry(node.clone()).or_insert(None).get_or_insert(entry.time);
            }
            (Kind::Node, Some("lost")) => {
                if let Some(since) = there.insert(node.clone(), None).unwrap_or(Some(from)) {
                    lane.up.push(Bar { from: since, to: entry.time, promoted: false });
                }
                // The node's resources end with it. Those without an entry are not known to have run.
                let here: Vec<_> = running.keys().filter(|(place, _)| *place == node).copied().collect();
                for key in here {
                    let open = running.remove(&key);
                    lane.resources.entry(key.1).or_default().extend(open.map(|open| bar(open, entry.time)));
                }
            }
            (Kind::Resource, Some(task)) => {
                let (Some(resource), Some(result)) = (&entry.resource, &entry.result) else { continue };
                let resource = resource.split(':').next().unwrap_or(resource);
                let key = (node.as_str(), resource);
                let first = told.insert(key);
                let Some(runs) = after(task, result.code, result.status) else { continue };
                // A monitor of a resource without earlier entries shows that it was already running.
                let since = if first && task == "monitor" && result.interval_ms > 0 { from } else { entry.time };
                let open = running.get(&key).copied().or((first && task == "stop").then_some((from, false)));
                match (open, runs) {
                    (Some(open), Some(promoted)) if open.1 == promoted => {}
                    (open, runs) => {
                        running.remove(&key);
                        if let Some(open) = open {
                            lane.resources.entry(resource).or_default().push(bar(open, entry.time));
                        }
                        if let Some(promoted) = runs {
                            running.insert(key, (since, promoted));
                        }
                    }
                }
            }
            _ => {}
        }
    }
    for (resource, node, promoted) in now {
        if !told.contains(&(node.as_str(), resource.as_str())) {
            running.insert((node, resource), (from, *promoted));
        }
    }
    for ((node, resource), open) in running {
        if let Some(lane) = lanes.get_mut(node) {
            lane.resources.entry(resource).or_default().push(bar(open, to));
        }
    }
    for lane in lanes.values_mut() {
        let since = there.get(&lane.node).copied().unwrap_or_else(|| members.contains(&lane.node).then_some(from));
        lane.up.extend(since.map(|since| bar((since, false), to)));
    }
    lanes.into_values().collect()
}

fn bar((from, promoted): Open, to: i64) -> Bar {
    Bar { from, to, promoted }
}

/// What is known of a resource after an operation: whether it runs, and whether it is promoted. `None`: no more than
/// before.
fn after(task: &str, code: i32, status: i32) -> Option<Option<bool>> {
    const RUNNING: i32 = 0;
    const STOPPED: i32 = 7;
    const PROMOTED: i32 = 8;
    match (task, code) {
        _ if status > 1 => None,
        ("start" | "demote" | "migrate_from", RUNNING) => Some(Some(false)),
        ("promote", RUNNING) | ("monitor", PROMOTED) => Some(Some(true)),
        ("monitor", RUNNING) => Some(Some(false)),
        ("stop" | "migrate_to", RUNNING) | ("monitor", STOPPED) => Some(None),
        _ => None,
    }
}

fn sign(entry: &Entry) -> Option<Sign> {
    Some(match entry.kind {
        Kind::Fencing => Sign::Fencing,
        _ if entry.severity == Severity::Error => Sign::Failure,
        Kind::Node if entry.severity != Severity::Detail => Sign::Membership,
        Kind::Coordinator if entry.severity != Severity::Detail => Sign::Coordinator,
        Kind::Configuration if entry.change.as_ref()?.client.as_deref() != Some("crmd") => Sign::Configuration,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_node::journal::Outcome;

    fn entry(time: i64, kind: Kind, target: &str, operation: &str) -> Entry {
        let mut entry = Entry::new("n1", kind, operation);
        (entry.time, entry.target, entry.operation) = (time, Some(target.to_owned()), Some(operation.to_owned()));
        entry
    }

    fn result(time: i64, node: &str, task: &str, code: i32) -> Entry {
        let mut entry = entry(time, Kind::Resource, node, task).about("web:0");
        let mut outcome = Outcome::default();
        (outcome.code, outcome.expected) = (code, code);
        entry.result = Some(outcome);
        entry
    }

    #[test]
    fn a_failover_is_two_bars() {
        let told = [
            entry(20, Kind::Node, "n2", "lost"),
            result(25, "n1", "start", 0),
            result(30, "n1", "promote", 0),
            entry(40, Kind::Node, "n2", "joined"),
            result(45, "n2", "monitor", 7),
        ];
        let before = result(5, "n2", "start", 0);
        let entries: Vec<&Entry> = std::iter::once(&before).chain(&told).collect();
        let members = ["n1".to_owned(), "n2".to_owned()];
        let now = Now::new();
        let lanes = lanes(&entries, 0, 100, &members, &now);
        let bar = |from, to, promoted| Bar { from, to, promoted };
        assert_eq!(lanes[0].resources["web"], [bar(25, 30, false), bar(30, 100, true)]);
        assert_eq!(lanes[1].resources["web"], [bar(5, 20, false)]);
        assert_eq!(lanes[0].sums(&[10, 25, 30, 99], |_| 4), [0, 4, 4, 4]);
        assert_eq!(lanes[1].sums(&[0, 10, 25], |_| 1), [0, 1, 0]);
        assert_eq!(
            (&lanes[0].up[..], &lanes[1].up[..]),
            (&[bar(0, 100, false)][..], &[bar(0, 20, false), bar(40, 100, false)][..])
        );
        assert_eq!(lanes[1].marks.iter().map(|mark| mark.sign).collect::<Vec<_>>(), [Sign::Membership; 2]);
    }

    #[test]
    fn gaps_are_inferred() {
        let stop = result(50, "n1", "stop", 0);
        let now = Now::from([("db".to_owned(), "n1".to_owned(), true)]);
        let lanes = lanes(&[&stop], 10, 100, &["n1".to_owned()], &now);
        assert_eq!(lanes[0].resources["web"], [Bar { from: 10, to: 50, promoted: false }]);
        assert_eq!(lanes[0].resources["db"], [Bar { from: 10, to: 100, promoted: true }]);
    }
}
