//! Starts the cluster once. Each run takes a copy, injects each fault when it has settled, and judges the result.

use super::causes::Cause;
use super::cluster::Cluster;
use super::failures::{Failure, Fault, Injection};
use super::view::View;
use super::watch::Watch;
use super::{Problem, Run, redundancy};
use crate::scenario::{Action, At};
use crate::world::host::Power;
use crate::{BuildError, Simulation};
use policy_core::coordinator::controller::State;
use std::collections::BTreeSet;
use std::time::Duration;

pub(super) const SEED: u64 = 1;
/// An idle cluster has settled when nothing has happened for this long, which covers the usual delay of attributes.
const QUIET: Duration = Duration::from_secs(7);
/// A cluster that is busy for longer than this and all recorded durations does not settle.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(1800);
/// Nor does one that adds more lines than this to the timeline, for each resource instance, host and event.
const LINES_EACH: usize = 40;
/// A node that is fenced this often after one fault is in a loop.
const FENCING_LOOP: usize = 3;
const TICK: Duration = Duration::from_secs(1);

struct Runner<'c> {
    cluster: &'c Cluster,
    simulation: Simulation,
    watch: Watch<'c>,
    run: Run,
}

/// The cluster after its start, from which every run continues.
pub(super) struct Checkpoint<'c> {
    runner: Runner<'c>,
    has_settled: bool,
}

impl<'c> Checkpoint<'c> {
    pub(super) fn new(cluster: &'c Cluster) -> Result<Self, BuildError> {
        let simulation = cluster.script.begin(SEED)?.0;
        let mut runner = Runner { cluster, simulation, watch: Watch::new(cluster), run: Run::new(&Failure::none()) };
        let mut has_settled = runner.play(Injection::default());
        for steps in cluster.startup.iter().filter(|steps| !steps.is_empty()) {
            has_settled = runner.play(Injection { steps: steps.clone(), ..Injection::default() });
        }
        Ok(Checkpoint { runner, has_settled })
    }

    pub(super) fn fork(&self) -> Self {
        let Runner { cluster, simulation, watch, run } = &self.runner;
        let simulation = simulation.fork().expect("a rehearsal runs no code of the user");
        Checkpoint { runner: Runner { cluster, simulation, watch: watch.clone(), run: run.clone() }, ..*self }
    }

    pub(super) fn run(self, failure: &Failure) -> Run {
        let Checkpoint { mut runner, has_settled } = self;
        runner.run = Run { steps: runner.run.steps, ..Run::new(failure) };
        if failure.rounds.is_empty() {
            runner.judge(None, has_settled);
            runner.judge_redundancy();
            runner.watch.record_places(&mut runner.run);
        } else {
            runner.watch.begin(&runner.simulation);
            // The report keeps these, so their capacity goes too.
            (runner.simulation.lines, runner.simulation.observer.states) = Default::default();
            runner.simulation.check.violations.clear();
            failure.rounds.iter().for_each(|faults| runner.round(faults));
        }
        let Runner { cluster, simulation, watch, mut run } = runner;
        watch.record_outages(simulation.now, &mut run);
        for (subject, cause) in cluster.findings.iter().filter(|_| failure.rounds.is_empty()) {
            run.add(Problem::Misconfigured, subject, cause.clone());
        }
        (run.end, run.timeline, run.states) = (simulation.now, simulation.lines, simulation.observer.states);
        run
    }
}

impl Runner<'_> {
    fn round(&mut self, faults: &[Fault]) {
        self.watch.forget_faults();
        for fault in faults {
            let injection = fault.injection(self.cluster, &self.simulation);
            self.watch.excuse(&injection);
            let has_settled = self.play(injection);
            self.judge(Some(fault), has_settled);
        }
        self.watch.record_places(&mut self.run);
        if let Some(repair) = Injection::repair(faults, &self.simulation) {
            self.watch.reconnect();
            let has_settled = self.play(repair);
            self.judge(faults.last(), has_settled);
            self.judge_redundancy();
        }
    }

    fn judge_redundancy(&mut self) {
        let Runner { cluster, simulation, run, .. } = self;
        let view = View::new(cluster, simulation, None);
        for (service, cause) in redundancy::losses(cluster, &view, simulation.active_instances()) {
            run.add(Problem::NotRedundant, [service], cause);
        }
    }

    /// Runs until the cluster has settled after an injection. Returns whether it has.
    fn play(&mut self, injection: Injection) -> bool {
        let Runner { cluster, simulation, run, watch } = self;
        // A saved scenario keeps the order of events only if their times differ.
        let mut times = (1..).map(Duration::from_millis);
        let (begin, mut last) = (simulation.now, simulation.now);
        let is_single = injection.events.iter().all(|(delay, _)| delay.is_zero());
        let parts = cluster.instances + cluster.members().len() + injection.events.len();
        for (what, offset) in injection.steps.into_iter().zip(&mut times) {
            simulation.schedule_action(begin + offset, Action::Step(what.clone()));
            run.steps.push(At { time: begin + offset, what, line: 0 });
        }
        for ((delay, what), offset) in injection.events.into_iter().zip(times) {
            last = begin + delay + offset;
            simulation.schedule_action(last, Action::Event(what.clone()));
            run.events.push(At { time: last, what, line: 0 });
        }
        let noticed = last + injection.detection + 2 * TICK;
        let deadline = noticed + SETTLE_TIMEOUT + 2 * cluster.script.durations.values().sum::<Duration>();
        let most_lines = simulation.lines.len() + LINES_EACH * parts;
        while simulation.now < deadline && simulation.lines.len() < most_lines {
            let next = simulation.now + TICK;
            while simulation.step(next) {
                watch.observe(simulation);
                // Time would not advance any more.
                if simulation.violations().last().is_some_and(|violation| violation.invariant == 11) {
                    return false;
                }
            }
            simulation.now = next;
            if is_single && !fenced_in_loop(simulation).is_empty() {
                return false;
            }
            if next >= noticed && is_quiet(simulation) {
                return true;
            }
        }
        false
    }

    /// Records what has gone wrong since the last call.
    fn judge(&mut self, fault: Option<&Fault>, has_settled: bool) {
        let Runner { cluster, simulation, watch, run } = self;
        let view = View::new(cluster, simulation, fault);
        let twice = std::mem::take(&mut watch.twice);
        for (service, seen) in &twice {
            run.add(Problem::RunsTwice, [service], view.runs_twice(service, seen));
        }
        // Rule 3 is the one about running twice, and rule 9 also fails if plans repeat.
        let is_news = |rule: u8| rule != 3 && (rule != 9 || has_settled);
        if let Some(broken) = simulation.violations().iter().find(|violation| is_news(violation.invariant)) {
            let text = format!("rule {}: {}", broken.invariant, broken.text);
            run.add(Problem::BrokenRule, &[], Cause::new(text));
        }
        let fencings = simulation.check.fencings.as_slice();
        let looping = fenced_in_loop(simulation);
        if let Some([a, b]) = fencings.array_windows().find(|[a, b]| a.0 == b.0 && a.1 != b.1) {
            run.add(Problem::MutualFencing, [&a.1, &b.1], view.mutual_fencing([&a.1, &b.1]));
        } else if !has_settled && !looping.is_empty() {
            run.add(Problem::FencingLoop, fencings.iter().map(|(_, node)| node), view.fencing_loop());
        } else {
            if !has_settled && view.unfenced().is_empty() {
                run.add(Problem::Unsettled, &[], view.unsettled());
            }
            let down = watch.down();
            for (services, cause) in view.stay_down(&down) {
                run.add(Problem::StaysDown, services, cause);
            }
            for node in view.unfenced().into_iter().filter(|_| down.is_empty()) {
                run.add(Problem::NotFenced, [&node], view.cannot_fence(&node));
            }
        }
        for (service, problem, cause) in watch.take_interruptions(&view) {
            run.add(problem, [&service], cause);
        }
        run.fenced.extend(simulation.check.fencings.drain(..).map(|(_, node)| node));
        simulation.check.violations.clear();
    }
}

fn fenced_in_loop(simulation: &Simulation) -> BTreeSet<&String> {
    let fenced = || simulation.check.fencings.iter().map(|(_, node)| node);
    fenced().filter(|&node| fenced().filter(|&other| other == node).count() >= FENCING_LOOP).collect()
}

fn is_quiet(simulation: &Simulation) -> bool {
    let mut powers = simulation.hosts.iter().map(|it| it.power).chain(simulation.remotes.iter().map(|it| it.power));
    let nodes = || simulation.hosts.iter().filter(|host| host.paused.is_none()).filter_map(|host| host.node());
    simulation.lines.last().is_none_or(|line| line.time + QUIET <= simulation.now)
        && powers.all(|power| power != Power::Booting)
        && nodes().all(|node| matches!(node.state(), State::Idle | State::NotDc))
        // All have noticed who is gone, such as a coordinator that had itself fenced.
        && nodes().all(|node| nodes().filter(|other| other.ring() == node.ring()).count() >= node.group().len())
}
