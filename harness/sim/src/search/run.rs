//! One run of a search: the base scenario, the injected faults, and the repair.

use super::Finding;
use super::faults::{Fault, LAST};
use super::points::Point;
use crate::runner::fork::Checkpoint;
use crate::runner::parallel::in_order;
use crate::scenario::run::{end_of, last_event, play};
use crate::scenario::{Condition, Script};
use crate::{Broken, BuildError, RunOptions, Simulation};
use std::collections::BTreeSet;
use std::panic::catch_unwind;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// From the last fault or event to the repair.
const UNREPAIRED: Duration = Duration::from_secs(50);
/// The same with `outages fail`, so that an outage can reach its limit.
const LONG_UNREPAIRED: Duration = Duration::from_secs(140);
/// From then to the last commands.
const REPAIR: Duration = Duration::from_secs(45);
/// A run ends early if it is settled twice at this distance.
const CHECK: Duration = Duration::from_secs(12);

#[derive(Clone, Copy)]
pub(super) struct Injection<'f> {
    pub(super) time: Duration,
    pub(super) fault: &'f Fault,
}

pub(super) struct Base {
    script: Script,
    seed: u64,
    from: Duration,
    /// What ownership records have refused, with the title of each run.
    pub(super) refusals: Mutex<BTreeSet<String>>,
}

impl Base {
    pub(super) fn new(script: &Script, seed: u64, from: Duration) -> Result<Self, BuildError> {
        script.run(seed, &RunOptions { until: Some(Duration::ZERO), ..RunOptions::default() })?;
        let last = last_event(script, &[]);
        let mut script = Script {
            detailed: true,
            refusals_fail: true,
            without_marks: true,
            spared: None,
            confirmed: Vec::new(),
            coverage: Vec::new(),
            ..script.clone()
        };
        let scenario = &mut script.scenario;
        (scenario.seed, scenario.settles, scenario.until) = (Some(seed), true, None);
        scenario.recoveries.clear();
        scenario.invariants.retain(|rule| {
            !rule.never && matches!(rule.condition, Condition::AtMostOne(_) | Condition::AtMostOnePromoted(_))
        });
        scenario.expectations.retain(|it| {
            it.time > last && matches!(it.what, Condition::Started(_, None) | Condition::Promoted(_, None))
        });
        Ok(Base { script, seed, from, refusals: Mutex::default() })
    }

    fn repair_time(&self, injections: &[Injection<'_>]) -> Duration {
        let unrepaired = if self.script.outages_fail { LONG_UNREPAIRED } else { UNREPAIRED };
        injections.iter().map(|it| it.time).fold(last_event(&self.script, &[]), Duration::max) + unrepaired
    }

    fn with(&self, injections: &[Injection<'_>]) -> Script {
        let (mut script, repair) = (self.script.clone(), self.repair_time(injections));
        let scenario = &mut script.scenario;
        let mut events = vec![(repair, "heal".to_owned()), (repair, "agents well".to_owned())];
        for host in scenario.nodes.iter().chain(scenario.remotes.iter().map(|remote| &remote.name)) {
            // A shutdown or fencing may still be under way the first time.
            events.extend([repair, repair + REPAIR / 2, repair + REPAIR].map(|time| (time, format!("boot {host}"))));
        }
        if !scenario.remotes.is_empty() {
            // A connection whose start has failed on all members waits for an operator.
            events.push((repair + REPAIR, "crm resource cleanup".to_owned()));
        }
        for Injection { time, fault } in injections {
            let at = |delay| if delay == LAST { repair + REPAIR } else { *time + Duration::from_millis(delay) };
            events.extend(fault.events.iter().map(|(delay, event)| (at(*delay), event.clone())));
            let host = fault.host.as_ref().map_or(String::new(), |host| format!(" of {host}"));
            scenario.title += &format!("; {}{host} at {:.3}s", fault.kind, time.as_secs_f64());
        }
        scenario.expectations.iter_mut().for_each(|it| it.time = repair + REPAIR + Duration::from_secs(150));
        events.sort_by_key(|(time, _)| *time);
        let mut text = script.write();
        text.extend(events.iter().map(|(time, event)| format!("at {}us {event}\n", time.as_micros())));
        let read =
            Script::read(&text).unwrap_or_else(|error| panic!("a generated scenario is wrong at {error}\n{text}"));
        Script { launcher: script.launcher, ..read }
    }

    /// The points after these injections, and before the repair.
    pub(super) fn points(&self, injections: &[Injection<'_>]) -> Vec<Point> {
        let Ok((mut simulation, _)) = self.with(injections).begin(self.seed) else { return Vec::new() };
        simulation.run_until(injections.last().map_or(self.from, |last| last.time));
        simulation.injection_points(self.repair_time(injections) - Duration::from_secs(1))
    }

    /// Adds each of `last` to `earlier`, whose own run has passed. What these runs have in common is simulated once.
    pub(super) fn run_each(
        &self,
        earlier: &[Injection<'_>],
        last: &[Injection<'_>],
        jobs: usize,
    ) -> Vec<Option<Finding>> {
        let mut common = self.checkpoint(earlier);
        let mut findings = vec![None; last.len()];
        let mut runs = Vec::from_iter(last.iter().zip(&mut findings));
        runs.sort_by_key(|(injection, _)| injection.time);
        // The iterator is lazy, so there is one copy for each thread.
        let runs = runs.into_iter().map(|(injection, finding)| (common.before(injection.time), *injection, finding));
        in_order(runs, jobs, |(checkpoint, injection, finding)| {
            *finding = self.run(&[earlier, &[injection]].concat(), checkpoint);
            true
        });
        findings
    }

    fn checkpoint(&self, injections: &[Injection<'_>]) -> Checkpoint {
        Checkpoint::new(self.with(injections).begin(self.seed).expect("this scenario has run before").0)
    }

    /// Runs from the checkpoint, or else from the start.
    pub(super) fn run(&self, injections: &[Injection<'_>], checkpoint: Option<Checkpoint>) -> Option<Finding> {
        let script = self.with(injections);
        let unfinished = |what| Some(Broken { time: Duration::ZERO, line: 0, invariant: None, what });
        let broken = match catch_unwind(|| self.judge(&script, checkpoint)) {
            Ok(Ok(broken)) => broken,
            Ok(Err(error)) => unfinished(error.to_string()),
            Err(_) => unfinished("the simulation panicked".to_owned()),
        };
        Some(Finding { broken: broken?, script })
    }

    fn judge(&self, script: &Script, checkpoint: Option<Checkpoint>) -> Result<Option<Broken>, BuildError> {
        let (mut simulation, _) = script.begin(self.seed)?;
        if let Some(checkpoint) = checkpoint {
            simulation = checkpoint.continue_as(simulation);
        }
        let broken = judge(script, &mut simulation);
        let refusals = simulation.refusals().map(|refusal| format!("{}: {refusal}", script.scenario.title));
        self.refusals.lock().unwrap_or_else(PoisonError::into_inner).extend(refusals);
        Ok(broken)
    }
}

fn judge(script: &Script, simulation: &mut Simulation) -> Option<Broken> {
    let mut was_settled = false;
    for round in 0..10 {
        let time = last_event(script, &[]) + Duration::from_secs(1) + CHECK * round;
        if let Some(broken) = play(script, simulation, time, false) {
            return Some(broken);
        }
        let is_settled = simulation.names().all(|name| simulation.node(name).is_some())
            && script.scenario.expectations.iter().all(|it| simulation.sees(&it.what))
            && simulation.unsettled().is_none();
        if std::mem::replace(&mut was_settled, is_settled) && is_settled {
            return None;
        }
    }
    play(script, simulation, end_of(script, &[]), true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::{bases, faults};

    /// A finding is replayed from its start.
    #[test]
    #[ignore = "slow"]
    fn a_run_from_a_checkpoint_equals_one_from_the_start() {
        for seed in testkit::seeds(5..8) {
            let script = bases::script(seed);
            let (base, faults) = (Base::new(&script, seed, bases::BEGIN).unwrap(), faults::all(&script).unwrap());
            let (mut injections, mut time) = (Vec::new(), bases::BEGIN);
            // The first fault has the same time as an event of the base, and the second is at the last point.
            for step in [7, 13] {
                let checkpoint = base.checkpoint(&injections).before(time).unwrap();
                injections.push(Injection { time, fault: &faults[seed as usize * step % faults.len()] });
                let script = base.with(&injections);
                let begin = || script.begin(seed).unwrap().0;
                let [whole, continued] = [begin(), checkpoint.continue_as(begin())]
                    .map(|mut run| (judge(&script, &mut run), run.steps, run.timeline().to_vec()));
                assert_eq!(whole, continued, "{}", script.scenario.title);
                time = base.points(&injections).last().unwrap().time;
            }
        }
    }
}
