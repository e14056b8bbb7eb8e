//! The state machine: when to probe, which members to propose, and whose messages the ring may see.

use super::clique::Graph;
use super::path::{BAD_NETWORK, Path, State, Timing};
use super::probe::{Flags, Probe, Report};
use super::set::{CAPACITY, Set};
use super::{PathFault, exclusion::Finding};
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::VecDeque;
use std::time::Duration;
use twox_hash::XxHash3_128;

/// With two members, there is no third whose view could decide.
const MIN_NODES: usize = 3;
/// A [bad network](BAD_NETWORK) is good again at this baseline.
const GOOD_NETWORK: u32 = 1;
/// News is answered after this time, so that one probe answers several.
const BATCH_DELAY: Duration = Duration::from_millis(2);

/// What the monitor needs to know of its member.
#[derive(Clone, Copy, Debug)]
pub(super) struct Context {
    pub(super) timing: Timing,
    /// The last ring, and the one that is being formed. They are equal while the token rotates.
    pub(super) members: Set,
    pub(super) candidates: Set,
    /// Those that have left, or were declared failed, while it is being formed.
    pub(super) failed: Set,
    pub(super) flags: Flags,
    /// This member's votes, and how many a set of members needs.
    pub(super) votes: u32,
    pub(super) quorum: u32,
    pub(super) priority: u32,
}

/// The times of probing.
#[derive(Clone, Copy, Debug)]
struct Schedule {
    until: Duration,
    next_probe: Duration,
    next_review: Duration,
}

#[derive(Clone, Debug)]
pub(super) struct Monitor {
    me: NodeId,
    started: Duration,
    /// The sorted node list, its digest, this member's place in it, and the path to each. Empty if it is too short or long.
    nodes: Vec<NodeId>,
    list: u32,
    place: usize,
    paths: Vec<Path>,
    /// `None` while nothing is amiss.
    schedule: Option<Schedule>,
    /// When the paths' fault windows last moved on.
    counted: Duration,
    /// Until when silent paths are reported as pending, although no quorum is heard.
    pending_until: Duration,
    is_network_bad: bool,
    /// Until when the ring counts as failing, after a member has seen it stall.
    failing_until: Duration,
    /// When a member that the ring waits for was last heard by nobody. That explains a stall better than loss does.
    awaited_at: Option<Duration>,
    number: u32,
    report: Report,
    /// A member that has not had an answer yet waits for one.
    owes_answer: bool,
    /// Since when the incumbents have agreed with this member's proposal.
    agreed_since: Option<Duration>,
    /// The proposal that was last put into effect, and who is still excluded by it.
    chosen: Set,
    excluded: Set,
    /// The members that may merge with a ring that has quorum.
    admitted: Set,
    outputs: VecDeque<(NodeId, Bytes)>,
}

impl Monitor {
    pub(super) fn new(me: NodeId, now: Duration) -> Self {
        Monitor {
            me,
            started: now,
            nodes: Vec::new(),
            list: 0,
            place: 0,
            paths: Vec::new(),
            schedule: None,
            counted: now,
            pending_until: now,
            is_network_bad: false,
            failing_until: now,
            awaited_at: None,
            number: 0,
            report: Report::default(),
            owes_answer: false,
            agreed_since: None,
            chosen: Set::EMPTY,
            excluded: Set::EMPTY,
            admitted: Set::EMPTY,
            outputs: VecDeque::new(),
        }
    }

    pub(super) fn set_nodes(&mut self, mut nodes: Vec<NodeId>) {
        nodes.sort_unstable();
        if !(MIN_NODES..=CAPACITY).contains(&nodes.len()) || !nodes.contains(&self.me) {
            nodes.clear();
        }
        if nodes != self.nodes {
            let path = |&node: &NodeId| self.place_of(node).map(|at| self.paths[at].clone()).unwrap_or_default();
            self.paths = nodes.iter().map(path).collect();
            self.paths.iter_mut().for_each(Path::forget_report);
            let ids: Vec<u8> = nodes.iter().flat_map(|node| node.0.to_le_bytes()).collect();
            (self.list, self.nodes) = (XxHash3_128::oneshot(&ids) as u32, nodes);
            self.place = self.place_of(self.me).unwrap_or_default();
            self.stop();
        }
    }

    pub(super) fn place_of(&self, node: NodeId) -> Option<usize> {
        self.nodes.binary_search(&node).ok()
    }

    pub(super) fn set_of(&self, nodes: &[NodeId]) -> Set {
        nodes.iter().filter_map(|&node| self.place_of(node)).collect()
    }

    pub(super) fn nodes_of(&self, set: Set) -> Vec<NodeId> {
        set.iter().map(|at| self.nodes[at]).collect()
    }

    fn others(&self) -> Set {
        (0..self.nodes.len()).filter(|&at| at != self.place).collect()
    }

    /// Whether these are all listed, and known to understand probes.
    pub(super) fn is_supported_by(&self, members: &[NodeId]) -> bool {
        let supports = |at: usize| at == self.place || self.paths[at].supports == Some(true);
        !self.nodes.is_empty() && members.iter().all(|&node| self.place_of(node).is_some_and(supports))
    }

    /// What this member says about itself. A fleet removes members without waiting for a stall, so it would do that by
    /// chance in a bad network.
    pub(super) fn flags(&self, context: &Context) -> Flags {
        let abstains = context.flags.abstains || (self.is_network_bad && context.timing.lease.is_some());
        Flags { abstains, ..context.flags }
    }

    /// Whether neither this member nor another one of its ring abstains.
    pub(super) fn is_enabled(&self, context: &Context) -> bool {
        !self.flags(context).abstains
            && (context.members & self.others()).iter().all(|at| !self.paths[at].flags.abstains)
    }

    // ---- inputs ------------------------------------------------------------------------------------------------

    /// A join or merge detect has come, with or without the marker.
    pub(super) fn note_marker(&mut self, place: usize, flags: Option<Flags>) {
        let path = &mut self.paths[place];
        (path.supports, path.flags) = (Some(flags.is_some()), flags.unwrap_or_default());
    }

    pub(super) fn note_joins(&mut self, joined: Set) {
        joined.iter().for_each(|at| self.paths[at].note_join());
    }

    /// Something may be wrong with a path, so all are probed for a while. [PC-1]
    pub(super) fn alert(&mut self, now: Duration, context: &Context) {
        if !context.flags.abstains {
            self.probe_until(now, now + context.timing.token * 2, context.timing);
        }
    }

    fn probe_until(&mut self, now: Duration, until: Duration, timing: Timing) {
        if self.schedule.is_none() {
            self.paths.iter_mut().for_each(|path| path.listen(now, timing));
            self.move_windows(now, timing);
            self.pending_until = now + timing.token - timing.recent();
        }
        let schedule = self.schedule.get_or_insert(Schedule { until, next_probe: now, next_review: now });
        schedule.until = schedule.until.max(until);
    }

    fn stop(&mut self) {
        (self.schedule, self.agreed_since, self.report, self.is_network_bad) = (None, None, Report::default(), false);
        (self.chosen, self.excluded, self.admitted) = (Set::EMPTY, Set::EMPTY, Set::EMPTY);
    }

    pub(super) fn handle_probe(&mut self, now: Duration, mut probe: Probe, is_in_ring: bool, timing: Timing) {
        let Some(from) = self.place_of(probe.from).filter(|&from| from != self.place) else { return };
        if probe.list != self.list {
            let flags = Flags { abstains: true, ..probe.report.flags };
            (probe.report, probe.faults) = (Report { flags, ..Report::default() }, Vec::new());
        }
        // Halved, so that members do not keep each other probing.
        self.probe_until(now, now + (probe.remaining / 2).min(timing.token), timing);
        for at in (probe.report.supporting & self.others()).iter() {
            self.paths[at].supports.get_or_insert(true);
        }
        let is_unanswered = !probe.report.up.contains(self.place);
        if self.paths[from].receive(now, now - self.started, probe, is_in_ring, timing)
            && let Some(schedule) = &mut self.schedule
        {
            self.owes_answer |= is_unanswered;
            schedule.next_review = schedule.next_review.min(now + BATCH_DELAY);
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.schedule.map(|schedule| schedule.next_review)
    }

    /// Call this when [`poll_timeout`](Self::poll_timeout) is due.
    pub(super) fn handle_timeout(&mut self, now: Duration, context: &Context) {
        let (Some(Schedule { until, next_probe, next_review }), timing) = (self.schedule, context.timing) else {
            return;
        };
        let overdue = now.saturating_sub(next_review);
        if overdue > timing.interval() {
            self.paths.iter_mut().for_each(|path| path.note_pause(now, overdue));
        }
        let is_due = now >= next_probe;
        let next_probe = if is_due { now + timing.interval() } else { next_probe };
        self.schedule = Some(Schedule { until, next_probe, next_review: next_probe });
        let before = self.report.clone();
        self.review(now, context);
        if self.paths.iter().any(Path::is_suspect) || !self.bad_paths(now, context).is_empty() {
            self.alert(now, context);
        }
        self.move_windows(now, timing);
        let remaining = self.schedule.map_or(Duration::ZERO, |schedule| schedule.until.saturating_sub(now));
        if remaining.is_zero() {
            self.stop();
        } else if std::mem::take(&mut self.owes_answer) || is_due || self.report != before {
            self.send_probes(now, remaining);
        }
    }

    fn move_windows(&mut self, now: Duration, timing: Timing) {
        let elapsed = now.saturating_sub(self.counted).as_nanos() / timing.interval().as_nanos();
        if elapsed > 0 {
            self.paths.iter_mut().for_each(|path| path.forget_intervals(u32::try_from(elapsed).unwrap_or(u32::MAX)));
            self.counted = now;
        }
    }

    fn send_probes(&mut self, now: Duration, remaining: Duration) {
        self.number = self.number.wrapping_add(1);
        let (from, list, number, sent, report) =
            (self.me, self.list, self.number, now - self.started, self.report.clone());
        let faults = self.paths.iter().map(Path::faults).collect();
        let mut probe = Probe { from, list, number, sent, echo: None, remaining, report, faults };
        for at in self.report.supporting.iter() {
            probe.echo = self.paths[at].echo(now);
            self.outputs.push_back((self.nodes[at], probe.encoded(self.nodes[at])));
        }
    }

    pub(super) fn poll_output(&mut self) -> Option<(NodeId, Bytes)> {
        self.outputs.pop_front()
    }

    // ---- decisions ---------------------------------------------------------------------------------------------

    /// This member's report, or that of one whose path is up.
    fn report_of(&self, place: usize) -> Option<&Report> {
        if place == self.place { Some(&self.report) } else { self.paths[place].report() }
    }

    fn reporting(&self, keeps: impl Fn(&Report) -> bool) -> Set {
        (0..self.nodes.len()).filter(|&at| self.report_of(at).is_some_and(&keeps)).collect()
    }

    fn faults(&self, at: usize, from: usize) -> u8 {
        if at == self.place { self.paths[from].faults() } else { self.paths[at].reported_faults(from) }
    }

    fn reported(&self, number: fn(&Report) -> u32) -> Vec<u32> {
        (0..self.nodes.len()).map(|at| self.report_of(at).map_or(0, number)).collect()
    }

    /// Newcomers do not know that the running members have lowered their quorum.
    fn quorum(&self) -> u32 {
        let incumbents = self.reporting(|report| report.flags.has_quorum).iter();
        incumbents.filter_map(|at| Some(self.report_of(at)?.quorum)).fold(self.report.quorum, u32::min)
    }

    fn has_quorum(&self, set: Set) -> bool {
        let votes = set.iter().filter_map(|at| self.report_of(at)).map(|report| u64::from(report.votes));
        votes.sum::<u64>() >= self.quorum().into()
    }

    /// The lower quartile of the faults on all paths. A quarter of them are within any majority, so a few bad members do
    /// not raise it, and a bad network does.
    fn baseline(&self) -> u32 {
        let up = |at: usize| self.report_of(at).map_or(Set::EMPTY, |it| it.up & (self.others() | Set::of(self.place)));
        let paths = (0..self.nodes.len()).flat_map(|at| up(at).iter().map(move |from| (at, from)));
        let mut faults: Vec<u8> = paths.map(|(at, from)| self.faults(at, from)).collect();
        let quartile = faults.len().saturating_sub(1) / 4;
        if faults.is_empty() { 0 } else { (*faults.select_nth_unstable(quartile).1).into() }
    }

    fn review(&mut self, now: Duration, context: &Context) {
        let (others, timing, baseline) = (self.others(), context.timing, self.baseline());
        self.is_network_bad = baseline >= BAD_NETWORK || (self.is_network_bad && baseline > GOOD_NETWORK);
        (self.report.flags, self.report.votes, self.report.quorum, self.report.priority) =
            (self.flags(context), context.votes, context.quorum, context.priority);
        let recent = others.filter(|at| self.paths[at].is_recent(now, timing));
        let loss_harms = self.follow_ring(now, recent, context) || timing.lease.is_some();
        let hears_quorum = self.has_quorum(recent | Set::of(self.place));
        if hears_quorum {
            self.pending_until = self.pending_until.max(now + timing.token / 2);
        }
        for at in others.iter() {
            if !hears_quorum && !recent.contains(at) {
                self.paths[at].listen(now, timing);
            }
            self.paths[at].judge(now, self.place, baseline, loss_harms, timing);
        }
        let paths = |keeps: fn(&Path) -> bool| others.filter(|at| keeps(&self.paths[at]));
        self.report = Report {
            supporting: paths(|path| path.supports == Some(true)),
            // Nobody should wait long for a member that is cut off from most.
            pending: if now < self.pending_until { paths(|path| path.state == State::Pending) } else { Set::EMPTY },
            up: paths(|path| path.state == State::Up),
            recent,
            good: paths(Path::is_good),
            lossy: paths(|path| path.is_lossy),
            ..self.report.clone()
        };
        self.decide(now, context);
    }

    /// Notes whether the ring fails, and who is silent. Returns whether it fails although all its members run.
    fn follow_ring(&mut self, now: Duration, recent: Set, context: &Context) -> bool {
        let stalled =
            self.reporting(|report| report.flags.is_stalled) & context.members & (recent | Set::of(self.place));
        if !stalled.is_empty() {
            self.failing_until = now + context.timing.token * 2;
        }
        let unheard = (self.others() - recent).filter(|at| !self.is_heard_by_others(at));
        // When probing begins, nobody has been heard yet.
        let is_gone = |at: usize| self.paths[at].state == State::Down || !context.members.contains(at);
        for at in unheard.filter(is_gone).iter() {
            self.paths[at].unheard_at = Some(now);
        }
        if !(unheard & context.candidates).is_empty() {
            self.awaited_at = Some(now);
        }
        !stalled.is_empty() && self.awaited_at.is_none_or(|at| now >= at + context.timing.token / 2)
    }

    /// Whether a proposal would remove a running member from a cluster whose ring works. That member would be fenced.
    fn is_needless(&self, now: Duration, proposal: Set, context: &Context) -> bool {
        let removed = context.members - context.failed - self.excluded - proposal;
        context.timing.lease.is_none() && now >= self.failing_until && removed.iter().any(|at| self.is_heard(at))
    }

    /// The members that have services to lose.
    fn incumbents(&self) -> Set {
        self.reporting(|report| report.flags.has_quorum) - self.excluded
    }

    /// The best clique of good paths; or, if quorum needs the others, of all that are up. [PC-3]
    fn propose(&self, context: &Context) -> Option<Set> {
        let (among, votes) =
            (self.reporting(|report| !report.flags.abstains) - context.failed, self.reported(|it| it.votes));
        let priorities = &self.reported(|report| report.priority);
        let best = |usable: fn(&Report) -> Set| {
            let uses = |a: usize, b: usize| self.report_of(a).is_some_and(|report| usable(report).contains(b));
            let neighbours: Vec<Set> =
                (0..self.nodes.len()).map(|a| among.filter(|b| uses(a, b) && uses(b, a))).collect();
            let (quorum, incumbents, faults) = (self.quorum(), self.incumbents(), &|at, from| self.faults(at, from));
            let graph = Graph { neighbours: &neighbours, votes: &votes, quorum, priorities, incumbents, faults };
            graph.best_clique(neighbours[self.place] | Set::of(self.place)).filter(|set| set.contains(self.place))
        };
        best(|report| report.good).or_else(|| best(|report| report.up))
    }

    /// [PC-4]
    fn decide(&mut self, now: Duration, context: &Context) {
        let expected = context.candidates - self.excluded;
        let is_pending = !(self.reporting(|report| !(report.pending & expected).is_empty()) & expected).is_empty();
        let is_enabled = self.is_enabled(context);
        let proposal = (is_enabled && !is_pending).then(|| self.propose(context)).flatten();
        let proposal = proposal.filter(|&it| !self.is_needless(now, it, context)).unwrap_or_default();
        if proposal != std::mem::replace(&mut self.report.proposal, proposal) {
            self.agreed_since = None;
        }
        self.report.is_ready = (context.candidates - proposal).is_empty();
        self.admitted = Set::EMPTY;
        if proposal.is_empty() {
            if !(is_enabled && is_pending) {
                (self.chosen, self.excluded) = (Set::EMPTY, Set::EMPTY);
            }
            return;
        }
        // Members that have yet to join must not delay an exclusion.
        let incumbents = self.incumbents() & proposal;
        let voters = if self.has_quorum(incumbents) { incumbents } else { proposal };
        let has_agreed = (voters - self.reporting(|report| report.proposal == proposal)).is_empty();
        self.agreed_since = has_agreed.then(|| self.agreed_since.unwrap_or(now));
        self.excluded = self.excluded - proposal;
        // The last report of a member that has just crashed must not count.
        let is_confirmed = |since| (voters & self.others()).iter().all(|at| self.paths[at].has_answered_after(since));
        if self.agreed_since.is_some_and(|since| now >= since + context.timing.interval() * 2 && is_confirmed(since)) {
            let waits = |a: usize, b: usize| self.report_of(a).is_some_and(|report| report.pending.contains(b));
            let is_judged = |at: usize| proposal.iter().all(|kept| !waits(kept, at) && !waits(at, kept));
            let judged = (self.report.supporting - proposal).filter(is_judged);
            (self.chosen, self.excluded) = (proposal, self.excluded | judged);
        }
        let may_merge = |report: &Report| report.proposal == proposal && (report.is_ready || report.flags.has_quorum);
        if (proposal - self.reporting(may_merge)).is_empty() {
            self.admitted = proposal;
        }
    }

    /// The members that have to be added at once, because the ring that is being formed would lose its quorum.
    pub(super) fn needed_for_quorum(&mut self, now: Duration, context: &Context) -> Set {
        let outside = self.report.recent - context.candidates - context.failed;
        if outside.is_empty() || !context.flags.has_quorum || self.has_quorum(context.candidates) {
            return Set::EMPTY;
        }
        self.review(now, context);
        self.report.proposal & outside
    }

    // ---- results -----------------------------------------------------------------------------------------------

    pub(super) fn excluded(&self) -> Set {
        self.excluded
    }

    /// Whether a ring with quorum excludes this member.
    pub(super) fn is_excluded(&self) -> bool {
        self.kept_by_others().is_some_and(|kept| self.explain(self.place, kept).is_some())
    }

    /// The proposal of a ring with quorum, if it lacks this member.
    fn kept_by_others(&self) -> Option<Set> {
        let excludes_me = |report: &&Report| {
            report.flags.has_quorum && !report.proposal.is_empty() && !report.proposal.contains(self.place)
        };
        let report = self.report.recent.iter().filter_map(|at| self.report_of(at)).find(excludes_me)?;
        Some(report.proposal & (self.others() | Set::of(self.place)))
    }

    pub(super) fn admitted(&self) -> Set {
        self.admitted
    }

    /// What a member has said about itself, if it understands probes.
    pub(super) fn flags_of(&self, place: usize) -> Option<Flags> {
        Some(&self.paths[place]).filter(|path| path.supports == Some(true)).map(|path| path.flags)
    }

    /// Whether another member has had an answer from this one just now.
    pub(super) fn is_heard_by_others(&self, place: usize) -> bool {
        !(self.reporting(|report| report.recent.contains(place)) & self.report.recent).is_empty()
    }

    /// Whether this member has had no answer from that one just now.
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        self.place_of(node).is_some_and(|at| !self.report.recent.contains(at))
    }

    fn is_heard(&self, place: usize) -> bool {
        self.report.recent.contains(place) || self.is_heard_by_others(place)
    }

    /// Whether a member has run for long enough that its silence on a path is the fault of that path.
    fn has_started(&self, now: Duration, place: usize, timing: Timing) -> bool {
        if place == self.place {
            now >= self.started + timing.token * 2
        } else {
            !self.paths[place].may_be_starting(now, timing)
        }
    }

    /// The bad paths from this member to others of its ring, in a cluster. A fleet excludes them at once.
    pub(super) fn bad_paths(&self, now: Duration, context: &Context) -> Vec<(NodeId, PathFault)> {
        let timing = context.timing;
        let is_reported =
            timing.lease.is_none() && self.schedule.is_some() && self.has_started(now, self.place, timing);
        let fault = |at: usize| match &self.paths[at] {
            path if path.state == State::Down => self.is_heard_by_others(at).then_some(PathFault::Broken),
            path => path.is_lossy.then_some(PathFault::Lossy),
        };
        let members = (context.members & self.others()).filter(|at| is_reported && self.has_started(now, at, timing));
        members.iter().filter_map(|at| Some((self.nodes[at], fault(at)?))).collect()
    }

    /// The excluded members that are known to run, this one included.
    pub(super) fn findings(&self, now: Duration, timing: Timing) -> Vec<Finding> {
        let (kept, left_out) = if !self.chosen.is_empty() {
            (self.chosen, self.excluded.filter(|at| self.is_heard(at)))
        } else if let Some(kept) = self.kept_by_others() {
            (kept, Set::of(self.place))
        } else {
            return Vec::new();
        };
        left_out
            .iter()
            .filter(|&at| self.has_started(now, at, timing))
            .filter_map(|at| self.explain(at, kept))
            .collect()
    }

    fn explain(&self, place: usize, kept: Set) -> Option<Finding> {
        let ends = |is_bad: fn(&Report, usize) -> bool| {
            let reports = |a: usize, b: usize| self.report_of(a).is_some_and(|report| is_bad(report, b));
            kept.filter(|other| reports(other, place) || reports(place, other))
        };
        let faults = [
            (PathFault::Broken, ends(|report, at| !(report.up | report.pending).contains(at))),
            (PathFault::Lossy, ends(|report, at| report.lossy.contains(at))),
            (PathFault::Flapping, ends(|report, at| (report.up - report.good).contains(at))),
        ];
        let (fault, others) = faults.into_iter().find(|(_, others)| !others.is_empty())?;
        Some(Finding { node: self.nodes[place], others: self.nodes_of(others), fault })
    }
}
