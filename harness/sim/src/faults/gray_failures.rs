//! Gray failures, drawn from a seed: false reports that a live member is unreachable, a stale node list, a full disk,
//! an agent that fails in `notify`, VM pauses and snapshot rollbacks.

use crate::scenario::{AgentFault, At, DiskFault, Event, Script, Step, Stretch};
use crate::{BuildError, Builder, NodeIx, Simulation, checkers};
use cib_core::xml::Document;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::time::Duration;
use totem_core::member::LinkIx;
use totem_core::wire::NodeId;

/// Everything that was drawn is over after this time, at the usual pace.
const MAX_DURATION: Duration = Duration::from_secs(90);
/// Nodes that were started again at the end are back after this time.
const REJOIN_TIME: Duration = Duration::from_secs(31);

/// Gray failures: which may happen, and when. The number for each kind is its weight in the draw.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GrayFailures {
    /// When the first may happen, so that the cluster has time to start.
    pub from: Duration,
    /// When the last may begin.
    pub until: Duration,
    /// Each lasts up to 90 seconds, divided by this.
    pub pace: u32,
    /// The most that are drawn.
    pub most: u32,
    /// The network reports that nothing listens at a live member's port.
    pub unreachable: u32,
    /// A member comes back with an old `corosync.conf`, in which others are missing.
    pub old_list: u32,
    /// A firewall drops all that comes to a member, or all that leaves it.
    pub firewall: u32,
    /// A disk is full.
    pub full_disk: u32,
    /// Agents fail in `notify`.
    pub notify: u32,
    /// Guests are suspended, with their clocks.
    pub vm_pause: u32,
    /// A guest is rolled back to a snapshot, with its memory. Drawn only where it can notice that [LK-25.2]: with
    /// `crypto_model: metronome`, and in a run without a firewall or an old list.
    pub snapshot: u32,
    /// Whether all this happens to one member. Then the others, if they are a majority, must keep their ring and their
    /// services.
    pub to_one: bool,
}

/// A schedule of gray failures.
#[derive(Clone, Debug, Default)]
pub(crate) struct GraySchedule {
    pub(crate) events: Vec<At<Event>>,
    pub(crate) steps: Vec<At<Step>>,
    /// The members to which nothing happens.
    pub(crate) spared: Vec<String>,
}

impl GraySchedule {
    /// Whether a member is not heard by the others for a while.
    fn cuts_off(&self) -> bool {
        self.events.iter().any(|event| matches!(event.what, Event::Cut(_)))
            || self.steps.iter().any(|step| matches!(step.what, Step::List(..)))
    }
}

impl GrayFailures {
    /// Gray failures of one member.
    pub fn for_one() -> Self {
        GrayFailures {
            from: Duration::from_secs(60),
            until: Duration::from_secs(240),
            pace: 1,
            most: 4,
            unreachable: 3,
            old_list: 2,
            firewall: 2,
            full_disk: 2,
            notify: 2,
            vm_pause: 2,
            snapshot: 2,
            to_one: true,
        }
    }

    /// Gray failures of any member, for runs with other faults besides. No guest is rolled back: one that is cut off
    /// does not notice.
    pub fn for_all() -> Self {
        GrayFailures { to_one: false, snapshot: 0, ..Self::for_one() }
    }

    /// Gray failures of one member within ten seconds, so that they overlap and a seed is cheap.
    pub fn brief() -> Self {
        GrayFailures { from: Duration::from_secs(25), until: Duration::from_secs(35), pace: 6, ..Self::for_one() }
    }

    /// When all that was drawn is over.
    fn over(&self) -> Duration {
        self.until + MAX_DURATION / self.pace.max(1)
    }

    /// Removes the faults that a cluster with these `totem` keys cannot tolerate.
    pub(crate) fn within(&self, totem: &[(String, String)]) -> Self {
        let sealed = totem.iter().any(|(key, value)| key == "crypto_model" && value == "metronome");
        GrayFailures { snapshot: if sealed { self.snapshot } else { 0 }, ..self.clone() }
    }

    /// When everything is repaired.
    pub(crate) fn end(&self) -> Duration {
        self.over() + REJOIN_TIME
    }

    /// Draws a schedule, which ends by repairing everything.
    pub(crate) fn gray_schedule(&self, seed: u64, nodes: &[String], resources: &[String]) -> GraySchedule {
        let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0x0da1_1900_0000_0000);
        let Some(one) = nodes.choose(&mut rng) else { return GraySchedule::default() };
        let mut plan = Plan { rng, pace: self.pace.max(1), nodes, resources, gray_schedule: GraySchedule::default() };
        for _ in 0..plan.rng.random_range(1..=self.most.max(1)) {
            let span = (self.until - self.from).as_millis() as u64;
            let at = self.from + Duration::from_millis(plan.rng.random_range(0..=span));
            let node = if self.to_one { one } else { nodes.choose(&mut plan.rng).unwrap_or(one) };
            plan.draw(self, at, node.clone());
        }
        plan.repair(self.over());
        let mut gray_schedule = plan.gray_schedule;
        if gray_schedule.cuts_off() {
            gray_schedule.steps.retain(|step| !matches!(step.what, Step::Revert(..)));
        }
        if self.to_one && nodes.len() > 2 {
            gray_schedule.spared = nodes.iter().filter(|node| *node != one).cloned().collect();
        }
        gray_schedule.events.sort_by_key(|e| e.time);
        gray_schedule.steps.sort_by_key(|s| s.time);
        gray_schedule
    }
}

struct Plan<'a> {
    rng: ChaCha8Rng,
    pace: u32,
    nodes: &'a [String],
    resources: &'a [String],
    gray_schedule: GraySchedule,
}

impl Plan<'_> {
    fn event(&mut self, time: Duration, what: Event) {
        self.gray_schedule.events.push(At { time, what, line: 0 });
    }

    fn step(&mut self, time: Duration, what: Step) {
        self.gray_schedule.steps.push(At { time, what, line: 0 });
    }

    fn seconds(&mut self, from: u64, to: u64) -> Duration {
        Duration::from_millis(self.rng.random_range(from * 1000..=to * 1000)) / self.pace
    }

    fn draw(&mut self, kinds: &GrayFailures, at: Duration, node: String) {
        let choices = [
            (kinds.unreachable, Self::unreachable as fn(&mut Self, Duration, String)),
            (kinds.old_list, Self::old_list),
            (kinds.full_disk, Self::full_disk),
            (kinds.notify, Self::notify),
            (kinds.snapshot, Self::snapshot),
            (kinds.firewall, Self::firewall),
            (kinds.vm_pause, Self::vm_pause),
        ];
        super::weighted(&choices, &mut self.rng).copied().unwrap_or(Self::vm_pause)(self, at, node);
    }

    fn unreachable(&mut self, at: Duration, node: String) {
        // As often as something is sent there, for a while.
        let mut time = at;
        for _ in 0..self.rng.random_range(1..=40) {
            self.step(time, Step::Unreachable(node.clone()));
            time += Duration::from_millis(self.rng.random_range(1..500)) / self.pace;
        }
    }

    fn old_list(&mut self, at: Duration, node: String) {
        let old = self.earlier_members(&node);
        let gone = at + self.seconds(1, 30);
        let back = gone + self.seconds(20, 60);
        self.step(at, Step::List(node.clone(), old));
        let down = if self.rng.random_bool(0.5) { Event::Stop } else { Event::Crash };
        self.event(gone, down(node.clone()));
        self.event(back, Event::Boot(node));
    }

    fn full_disk(&mut self, at: Duration, node: String) {
        let healthy = at + self.seconds(5, 90);
        self.event(at, Event::Disk(node.clone(), DiskFault::Full));
        self.event(healthy, Event::Disk(node, DiskFault::Well));
    }

    fn notify(&mut self, at: Duration, node: String) {
        let Some(resource) = self.resources.choose(&mut self.rng).cloned() else { return };
        let times = self.rng.random_range(1..=30);
        let fault = if self.rng.random_bool(0.8) { AgentFault::Fails(3) } else { AgentFault::Hangs };
        let action = Some("notify".to_owned());
        let (on, times) = (Some(node.clone()), Some(times));
        self.event(at, Event::Agent { resource: resource.clone(), action, fault, node: on, times });
        let killed = at + self.seconds(1, 20);
        self.event(killed, Event::Kill(resource, node));
    }

    fn snapshot(&mut self, at: Duration, node: String) {
        let age = Duration::from_millis(self.rng.random_range(1_000..20_000));
        self.step(at, Step::Revert(node, age));
    }

    fn vm_pause(&mut self, at: Duration, node: String) {
        // One guest, or all on a host that is paused.
        let all = self.rng.random_bool(0.5);
        let guests = if all { self.nodes.to_vec() } else { vec![node] };
        let span = Duration::from_millis(self.rng.random_range(50..60_000)) / self.pace;
        self.step(at, Step::Suspend(guests, span));
    }

    fn firewall(&mut self, at: Duration, node: String) {
        let (inwards, open) = (self.rng.random_bool(0.5), at + self.seconds(1, 90));
        for other in self.nodes.iter().filter(|other| **other != node) {
            let (from, to) = if inwards { (other, &node) } else { (&node, other) };
            let stretch = Stretch::pair(from, to, false);
            self.event(at, Event::Cut(stretch.clone()));
            self.event(open, Event::Mend(stretch));
        }
    }

    /// The members before some of the others had joined.
    fn earlier_members(&mut self, node: &str) -> Vec<String> {
        let others: Vec<&String> = self.nodes.iter().filter(|name| *name != node).collect();
        let missing = others.choose(&mut self.rng).map_or("", |name| name.as_str());
        self.nodes.iter().filter(|name| *name != missing).cloned().collect()
    }

    fn repair(&mut self, at: Duration) {
        self.event(at, Event::AgentsWell);
        for node in self.nodes {
            self.event(at, Event::Disk(node.clone(), DiskFault::Well));
        }
        let old = |step: &At<Step>| if let Step::List(node, _) = &step.what { Some(node.clone()) } else { None };
        let listed: BTreeSet<String> = self.gray_schedule.steps.iter().filter_map(old).collect();
        for node in listed {
            self.step(at, Step::List(node.clone(), self.nodes.to_vec()));
            self.event(at, Event::Stop(node.clone()));
            self.event(at + Duration::from_secs(30), Event::Boot(node));
        }
        for node in self.nodes {
            self.event(at + REJOIN_TIME, Event::Boot(node.clone()));
        }
    }
}

impl Script {
    /// Adds gray failures, drawn from the seed.
    ///
    /// # Errors
    /// The configuration is wrong.
    pub fn with_gray_failures(&self, seed: u64, kinds: &GrayFailures) -> Result<Script, BuildError> {
        let mut script = self.clone();
        script.add_gray_failures(seed, kinds, &Builder::cib(&self.scenario.configuration)?);
        script.scenario.settles = true;
        script.coverage.clear();
        Ok(script)
    }

    pub(crate) fn add_gray_failures(&mut self, seed: u64, kinds: &GrayFailures, cib: &Document) {
        let scenario = &mut self.scenario;
        let drawn = kinds.within(&scenario.totem).gray_schedule(seed, &scenario.nodes, &checkers::primitives(cib));
        scenario.events.extend(drawn.events);
        self.steps.extend(drawn.steps);
        if !drawn.spared.is_empty() {
            self.spared = Some(At { time: kinds.from, what: drawn.spared, line: 0 });
        }
    }
}

impl Simulation {
    /// The network tells all others that nothing listens at a node's ports, and that its connections are closed.
    pub(crate) fn unreachable(&mut self, at: NodeIx) {
        for other in (0..self.hosts.len()).filter(|other| *other != at) {
            if self.hosts[other].paused.is_none() {
                let id = NodeId(self.hosts[at].config.id);
                self.with_ring(other, |ring, now| ring.member().handle_hang_up(now, id));
                for link in 0..self.network.links() {
                    let to = self.corosync.address(other, at, link);
                    self.with_ring(other, |ring, now| ring.member().handle_refused(now, LinkIx(link as u8), to));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gray_failures_are_deterministic_and_hit_one_member() {
        let nodes = ["a", "b", "c"].map(str::to_owned);
        let gray_schedule = |seed| GrayFailures::for_one().gray_schedule(seed, &nodes, &["r".to_owned()]);
        let mut had = BTreeSet::new();
        for seed in 0..50 {
            let GraySchedule { events, steps, spared } = gray_schedule(seed);
            assert_eq!((&events, &steps), (&gray_schedule(seed).events, &gray_schedule(seed).steps));
            assert_eq!(spared.len(), 2);
            let hits = |node: &String| !spared.contains(node);
            assert!(steps.iter().all(|s| !matches!(&s.what, Step::Unreachable(node) if !hits(node))));
            assert!(events.iter().all(|e| !matches!(&e.what, Event::Crash(node) | Event::Stop(node) if !hits(node))));
            had.extend(steps.iter().map(|step| step.what.to_string().split(' ').next().map(str::to_owned)));
        }
        assert_eq!(had.len(), 4, "{had:?}");
    }
}
