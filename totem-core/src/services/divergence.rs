//! Finds users' states that differ between members, by comparing digests at one position in the total order. [SV-20.1]

use super::codec::wire;
use super::extension::Extension;
use super::fingerprint::Digest;
use super::view::Reports;
use super::{Position, Report, Services, StateFault};
use crate::wire::NodeId;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The bytes of an external state that are hashed per check, on average.
const BYTES_PER_CHECK: usize = 8 << 20;
/// A report may be this many checks late.
const OPEN_CHECKS: u64 = 32;

/// One comparison of the members' states.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Check {
    pub(super) at: Position,
    number: u64,
}

wire!(struct Check { at, number });

impl Check {
    /// One that this member makes by itself. It includes states of any size.
    pub(super) fn local(at: Position) -> Self {
        Self { at, number: 0 }
    }

    pub(super) fn is_local(self) -> bool {
        self.number == 0
    }

    /// Whether this check compares the content of an external state of `size` bytes. Large ones skip some checks.
    pub fn includes(self, size: usize) -> bool {
        // With powers of two, members that disagree about the size still have checks in common.
        self.number.is_multiple_of(size.div_ceil(BYTES_PER_CHECK).next_power_of_two() as u64)
    }
}

/// What the checks of all views have shown about the other members.
#[derive(Default)]
pub(super) struct Comparisons {
    /// By state and member: the run of that member whose content has once been equal to this member's.
    matched: BTreeMap<(String, NodeId), u64>,
    /// By state: the members whose last snapshot of bytes was like that of this member, in any state version.
    alike: BTreeMap<String, BTreeSet<NodeId>>,
    /// By state: the members that have ever reported on it, and whether their replay differed the last time.
    reporters: BTreeMap<String, BTreeMap<NodeId, bool>>,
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
        if self.next_check().is_none() {
            self.view.checks_mut().schedule(self.config.check_interval.map(|wait| self.now.saturating_add(wait)));
        }
    }

    pub(super) fn check_soon(&mut self) {
        self.view.checks_mut().schedule(self.config.check_interval.and(Some(self.now)));
    }

    pub(super) fn check_now(&mut self) {
        self.view.checks_mut().schedule(None);
        if self.config.check_interval.is_some() && self.is_open() && !self.replica.copies.is_empty() {
            self.send_extension(&Extension::Check { number: self.view.checks().next_number() });
        }
    }

    pub(super) fn next_check(&self) -> Option<Duration> {
        self.view.checks().due()
    }

    pub(super) fn on_check(&mut self, number: u64) {
        // A member that is still catching up counts the check too, or it would not know the number of the next.
        if !self.view.checks_mut().begin(number) || !self.is_open() || self.config.check_interval.is_none() {
            return;
        }
        if self.view.note_formats() {
            self.send_extension(&Extension::Formats { typed: 2 });
        }
        // Some members have not reported: they are slow, or do not have the state.
        for ((check, state), reports) in self.view.checks_mut().take_all_reports() {
            let is_open = (number.saturating_sub(OPEN_CHECKS)..number).contains(&check.number);
            let runs_it =
                |node: &NodeId| self.comparisons.reporters.get(&state).is_some_and(|all| all.contains_key(node));
            let awaited =
                self.view.hellos().keys().filter(|node| is_open && runs_it(node) && !reports.contains_key(node));
            self.compare(&state, &reports, awaited.count());
            if is_open {
                self.view.checks_mut().keep_reports((check, state), reports);
            }
        }
        self.replica.copies.check(Check { at: self.delivered(), number });
        self.apply_committed();
    }

    /// The answer of an external state to [`Step::Check`](super::Step::Check).
    pub fn handle_report(&mut self, state: &str, check: Check, report: Report) {
        let mut report = Box::new(report);
        report.state_version = self.config.state_version;
        self.note_own_report(state, check, &report);
        report.replay_differs = self.replays.changed().any(|changed| changed == state);
        if !check.is_local() && self.is_open() && self.replica.copies.is_registered(state) {
            if report.deferred {
                self.check_later();
            }
            self.send_extension(&Extension::Report { state: state.to_owned(), check, report });
        }
    }

    pub(super) fn on_report(&mut self, from: NodeId, state: String, check: Check, report: Report) {
        if !self.is_open() || self.config.check_interval.is_none() {
            return;
        }
        self.comparisons.reporters.entry(state.clone()).or_default().insert(from, report.replay_differs);
        self.note_witness(&state, from, &report);
        let key = (check, state);
        let mut reports = self.view.checks_mut().take_reports(&key);
        reports.insert(from, report);
        self.record_if_agreed(&key.1, &reports, from);
        if reports.len() == self.view.hellos().len() {
            return self.compare(&key.1, &reports, 0);
        }
        if report.commands.1 > 0 {
            self.check_later();
        }
        self.view.checks_mut().keep_reports(key, reports);
    }

    /// The member whose report completes a majority of those that run a state records it.
    fn record_if_agreed(&mut self, state: &str, reports: &Reports, from: NodeId) {
        let (Some(&own), true) = (reports.get(&from), from == self.me) else { return };
        let running = self
            .comparisons
            .reporters
            .get(state)
            .into_iter()
            .flatten()
            .filter(|it| self.view.hellos().contains_key(it.0));
        let agreeing = reports.iter().filter(|(_, report)| report.outline.is_some() && !own.contradicts(report, false));
        if agreeing.count() == running.count() / 2 + 1 {
            let alike = self.comparisons.alike.get(state).into_iter().flatten().copied().chain([self.me]);
            self.record_report(state, own, alike.collect());
        }
    }

    /// Whether another member of this view runs a state, and reports no changed replay of it.
    pub(super) fn runs_unchanged_elsewhere(&self, state: &str) -> bool {
        let mut reporters = self.comparisons.reporters.get(state).into_iter().flatten();
        reporters.any(|(node, differs)| !differs && *node != self.me && self.view.hellos().contains_key(node))
    }

    /// `awaited` more reports may still come.
    fn compare(&mut self, state: &str, reports: &Reports, awaited: usize) {
        let Some(&own) = reports.get(&self.me) else {
            let takes_any = !self.runs_unchanged_elsewhere(state);
            let source = reference(reports, |report| (takes_any || !report.replay_differs).then(|| report.summary()));
            return source.first().into_iter().for_each(|&source| self.ask_for_snapshot(state, source));
        };
        if awaited == 0 {
            self.replays.note_comparison(state);
        }
        type Part = fn(&Report, &Report) -> Option<Digest>;
        let evidence = |part: Part| move |report: &Report| part(report, &own)?.evidence(&part(&own, &own)?);
        let matches = |part: Part, report: &Report| Some(part(report, &own)?.matches(&part(&own, &own)?));
        let (replies, content) = (evidence(Report::replies), evidence(Report::content));
        let incarnation = |node: &NodeId| self.view.hellos().get(node).map(|hello| hello.incarnation);
        // Two programs may write equal states differently. That is not the cause if they once wrote the same, and
        // others still do.
        let by_content = reference(reports, content);
        let has_matched =
            |node: &NodeId| self.comparisons.matched.get(&(state.to_owned(), *node)).copied() == incarnation(node);
        let by_replies = reference(reports, replies);
        let lead = |group: &BTreeSet<NodeId>, part: Part| {
            let same = reports.values().filter(|report| evidence(part)(report) == evidence(part)(&own)).count();
            (!group.contains(&self.me)).then(|| group.len().saturating_sub(same))
        };
        let counts_content = by_content.len() > 1 && by_content.iter().any(has_matched);
        // By how many reports this member is outvoted.
        let lead =
            lead(&by_replies, Report::replies).max(lead(&by_content, Report::content).filter(|_| counts_content));
        let mut differing = Vec::new();
        for (node, report) in reports {
            let alike = self.comparisons.alike.entry(state.to_owned()).or_default();
            _ = if report.content == own.content { alike.insert(*node) } else { alike.remove(node) };
            let has_differed = self.view.checks().has_differed(state, node);
            let has_same_content = matches(Report::content, report);
            if has_same_content == Some(false)
                || matches(Report::replies, report) == Some(false)
                || own.contradicts(report, false)
                || (has_differed && (own.deferred || report.deferred || own.state_version != report.state_version))
            {
                differing.push(*node);
            } else if let Some(incarnation) = has_same_content.and(incarnation(node)) {
                self.comparisons.matched.insert((state.to_owned(), *node), incarnation);
            }
        }
        self.view.checks_mut().set_differing(state, differing);
        match lead {
            Some(lead) if awaited == 0 || lead > awaited => self.stop_state(state, StateFault::Diverged),
            Some(_) => self.check_later(),
            None => {}
        }
    }
}
