//! Finds users' states that differ between members, by comparing digests at one position in the total order. [SV-20.1]

use super::codec::{Wire, wire};
use super::extension::Extension;
use super::replica::link;
use super::{Context, Position, Services, Snapshot, StateFault};
use crate::wire::NodeId;
use bytes::Bytes;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Larger snapshots are not compared: making them would hold up the member.
const LARGEST_SNAPSHOT: usize = 4 << 20;
/// A report may be this many checks late.
const OPEN_CHECKS: u64 = 32;

/// One comparison of the members' states.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Check {
    pub(super) at: Position,
    number: u64,
}

wire!(struct Check { at, number });

/// What a member tells the others about one state, from [`Fingerprint::report`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Report {
    /// The first command since the last check, and how many there were.
    commands: (Position, u64),
    replies: u64,
    content: Option<u64>,
    state_version: u32,
}

wire!(struct Report { commands, replies, content, state_version });

/// The digest of what a state has answered. Begin a new one when the state is restored.
#[derive(Clone, Debug, Default)]
pub struct Fingerprint {
    next: Report,
    too_large: bool,
}

impl Fingerprint {
    /// The state has applied a command.
    pub fn add(&mut self, context: &Context, reply: &Result<Bytes, Bytes>) {
        let Report { commands: (first, count), replies, content, .. } = &mut self.next;
        if *count == 0 {
            (*first, *content) = (context.at, None);
        }
        let (Ok(bytes) | Err(bytes)) = reply;
        (*count, *replies) = (*count + 1, link((*replies ^ u64::from(reply.is_ok())).into(), bytes) as u64);
    }

    /// Sums up the commands since the last call, and the state: by its [checksum](super::State::checksum), or else by
    /// its snapshot.
    pub fn report(&mut self, checksum: Option<u64>, snapshot: impl FnOnce() -> Snapshot) -> Report {
        let mut content = checksum.or(self.next.content);
        if content.is_none() && !self.too_large {
            content = digest(snapshot());
            self.too_large = content.is_none();
        }
        Report { content, ..std::mem::replace(&mut self.next, Report { content, ..Report::default() }) }
    }
}

/// Ignores the order of the bytes, because equal states may list their entries in the order of a hash map.
fn digest(snapshot: Snapshot) -> Option<u64> {
    let (mut counts, mut capacity) = (vec![0_u32; 256], LARGEST_SNAPSHOT);
    for piece in snapshot {
        capacity = capacity.checked_sub(piece.len())?;
        piece.iter().for_each(|&byte| counts[usize::from(byte)] += 1);
    }
    Some(link(0, &counts.encoded()) as u64)
}

type Reports = BTreeMap<NodeId, Report>;

/// The checks of one view, and what is known from earlier ones.
#[derive(Default)]
pub(super) struct Checks {
    count: u64,
    due: Option<Duration>,
    reports: BTreeMap<(Check, String), Reports>,
    /// By state and member: the run of that member whose content has once been equal to this member's.
    matched: BTreeMap<(String, NodeId), u64>,
    /// By state: who differed from this member at the last check.
    pub(super) differing: BTreeMap<String, Vec<NodeId>>,
}

impl Checks {
    pub(super) fn end_view(&mut self) {
        *self = Self { matched: std::mem::take(&mut self.matched), ..Self::default() };
    }
}

/// The largest group of members with the same value. A tie goes to the older state version, then to the lowest id.
fn reference(reports: &Reports, value: impl Fn(&Report) -> Option<u64>) -> BTreeSet<NodeId> {
    let mut groups = BTreeMap::<u64, BTreeSet<NodeId>>::new();
    for (node, value) in reports.iter().filter_map(|(node, report)| Some((*node, value(report)?))) {
        groups.entry(value).or_default().insert(node);
    }
    let oldest = |group: &BTreeSet<NodeId>| group.iter().map(|node| (reports[node].state_version, *node)).min();
    groups.into_values().max_by_key(|group| (group.len(), Reverse(oldest(group)))).unwrap_or_default()
}

impl Services {
    /// A state has changed.
    pub(super) fn check_later(&mut self) {
        if self.checks.due.is_none() {
            self.checks.due = self.config.check_interval.map(|interval| self.now.saturating_add(interval));
        }
    }

    pub(super) fn check_now(&mut self) {
        self.checks.due = None;
        if self.config.check_interval.is_some() && self.is_open() && !self.replica.copies.is_empty() {
            self.send_extension(&Extension::Check { number: self.checks.count + 1 });
        }
    }

    pub(super) fn next_check(&self) -> Option<Duration> {
        self.checks.due
    }

    pub(super) fn on_check(&mut self, number: u64) {
        if number != self.checks.count + 1 {
            return;
        }
        (self.checks.count, self.checks.due) = (number, None);
        if !self.is_open() || self.config.check_interval.is_none() {
            return;
        }
        // Some members have not reported: they are slow, or do not have the state.
        for ((check, state), reports) in std::mem::take(&mut self.checks.reports) {
            self.compare(&state, &reports);
            if (number.saturating_sub(OPEN_CHECKS)..number).contains(&check.number) {
                self.checks.reports.insert((check, state), reports);
            }
        }
        self.replica.copies.check(Check { at: self.delivered(), number });
        self.apply_committed();
    }

    /// The answer of an external state to [`Step::Check`](super::Step::Check).
    pub fn handle_report(&mut self, state: &str, check: Check, report: Report) {
        if self.is_open() && self.replica.copies.is_registered(state) {
            let report = Report { state_version: self.config.state_version, ..report };
            self.send_extension(&Extension::Report { state: state.to_owned(), check, report });
        }
    }

    pub(super) fn on_report(&mut self, from: NodeId, state: String, check: Check, report: Report) {
        if !self.is_open() || self.config.check_interval.is_none() {
            return;
        }
        let key = (check, state);
        let mut reports = self.checks.reports.remove(&key).unwrap_or_default();
        reports.insert(from, report);
        if reports.len() == self.hellos.len() {
            return self.compare(&key.1, &reports);
        }
        if report.commands.1 > 0 {
            self.check_later();
        }
        self.checks.reports.insert(key, reports);
    }

    fn compare(&mut self, state: &str, reports: &Reports) {
        let Some(&own) = reports.get(&self.me) else {
            let source = reference(reports, |report| Some(report.replies ^ report.content.unwrap_or_default()));
            return source.first().into_iter().for_each(|&source| self.ask_for_snapshot(state, source));
        };
        let replies = |report: &Report| (report.commands == own.commands).then_some(report.replies);
        let content =
            |report: &Report| own.content.and(report.content).filter(|_| report.state_version == own.state_version);
        let run = |node: &NodeId| self.hellos.get(node).map(|hello| hello.run);
        // Two programs may write equal states differently. That is not the cause if they once wrote the same, and
        // others still do.
        let by_content = reference(reports, content);
        let has_matched = |node: &NodeId| self.checks.matched.get(&(state.to_owned(), *node)).copied() == run(node);
        let is_odd = !reference(reports, replies).contains(&self.me)
            || (!by_content.contains(&self.me) && by_content.len() > 1 && by_content.iter().any(has_matched));
        let mut differing = Vec::new();
        for (node, report) in reports {
            let has_same_content = content(report).map(|content| Some(content) == own.content);
            if has_same_content == Some(false) || replies(report).is_some_and(|replies| replies != own.replies) {
                differing.push(*node);
            } else if let Some(run) = has_same_content.and(run(node)) {
                self.checks.matched.insert((state.to_owned(), *node), run);
            }
        }
        self.checks.differing.insert(state.to_owned(), differing);
        if is_odd {
            self.stop_state(state, StateFault::Diverged);
        }
    }
}
