//! Systematic fault injection: runs a scenario, takes each change of state as an injection point, and tries each fault
//! and operator command there.
//!
//! Every run uses `model detailed`, is repaired in the end, and then has to settle. Of the scenario's own rules, those
//! remain that no fault excuses: `always at most one`, and `by T RESOURCE started` or `promoted` without a node, which
//! must hold at the end if T is after the last event.
//!
//! For the programs of a fleet, use `Builder::search` instead.
//!
//! ```
//! # mod harness { pub use harness_sim as sim; }
//! use harness::sim::{scenario::Script, search::Search};
//!
//! let script = Script::read(
//!     "nodes n1 n2 n3
//!      configure {
//!        primitive db ocf:pacemaker:Dummy op monitor interval=10s
//!        primitive switch stonith:fence_dummy params pcmk_host_list=n1,n2,n3
//!      }
//!      at 20s standby n1
//!      by 40s db started",
//! )?;
//! let findings = Search::new().runs(3).scenario(&script, 1)?;
//! assert!(findings.is_empty(), "{}", findings[0].script.minimize(1, 200).write());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bases;
mod faults;
mod points;
#[cfg(feature = "programs")]
mod programs;
mod run;
pub(crate) mod shrink;
mod swarm;

#[cfg(feature = "programs")]
pub use programs::Coverage;

use crate::runner::parallel::in_parallel;
use crate::scenario::Script;
use crate::{Broken, BuildError};
use faults::Fault;
use points::{Point, Situation};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use run::{Base, Injection};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How many second faults follow one first fault.
const SECOND_FAULTS: usize = 10;

/// A run that has failed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Finding {
    /// The scenario that repeats the failure, with its seed. Its title names the injected faults.
    pub script: Script,
    /// What failed.
    pub broken: Broken,
}

/// A search through one or more scenarios. It remembers what it has tried in all of them.
#[derive(Clone, Debug, Default)]
pub struct Search {
    limit: Option<usize>,
    depth_two: usize,
    jobs: usize,
    /// How often each kind of fault was tried in each situation.
    tried: BTreeMap<(Situation, &'static str), usize>,
    refusals: Vec<String>,
}

impl Search {
    /// The number of built-in [bases](Self::base).
    pub const BASES: u64 = bases::COUNT;

    /// A search of every single fault at every point, on one thread.
    pub fn new() -> Self {
        Self::default()
    }

    /// Limits the runs with one fault for each scenario. The situations that were tried least come first.
    #[must_use]
    pub fn runs(self, limit: usize) -> Self {
        Search { limit: Some(limit), ..self }
    }

    /// Adds about this many runs with two faults for each scenario, in the situations that were tried least.
    #[must_use]
    pub fn depth_two(self, runs: usize) -> Self {
        Search { depth_two: runs, ..self }
    }

    /// Sets the number of threads, which has no effect on the result.
    #[must_use]
    pub fn jobs(self, jobs: usize) -> Self {
        Search { jobs, ..self }
    }

    /// Searches a scenario from its first event on.
    ///
    /// # Errors
    /// The configuration or the nodes are invalid.
    pub fn scenario(&mut self, script: &Script, seed: u64) -> Result<Vec<Finding>, BuildError> {
        let times = script.scenario.events.iter().map(|it| it.time).chain(script.steps.iter().map(|it| it.time));
        self.explore(script, seed, times.min().unwrap_or_default())
    }

    /// Searches a built-in scenario: an operation such as a switchover, combined with an earlier history, a position of
    /// the coordinator, a kind of fencing and a number of members. Any [`BASES`](Self::BASES) consecutive seeds give
    /// every combination. Another release may give another scenario for the same seed.
    pub fn base(&mut self, seed: u64) -> Vec<Finding> {
        self.explore(&bases::script(seed), seed, bases::BEGIN).expect("the built-in scenarios are valid")
    }

    /// The number of runs with injected faults so far.
    pub fn total_runs(&self) -> usize {
        self.tried.values().sum()
    }

    /// The [refusals](crate::Simulation::refusals) since the last call, each after the title of its run.
    pub fn take_refusals(&mut self) -> Vec<String> {
        std::mem::take(&mut self.refusals)
    }

    /// For each action that can be in flight, the kinds of fault that were never injected during it.
    pub fn unreached(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        let tried = self.tried.keys().flat_map(|(situation, kind)| situation.actions().map(|action| (action, *kind)));
        let tried: BTreeSet<_> = tried.collect();
        let missing =
            |action| (action, Vec::from_iter(faults::kinds().filter(|&kind| !tried.contains(&(action, kind)))));
        points::ACTIONS.into_iter().map(missing).filter(|(_, kinds)| !kinds.is_empty()).collect()
    }

    fn explore(&mut self, script: &Script, seed: u64, from: Duration) -> Result<Vec<Finding>, BuildError> {
        let (base, faults) = (Base::new(script, seed, from)?, faults::all(script)?);
        if let Some(finding) = base.run(&[], None) {
            return Ok(vec![finding]);
        }
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let singles = self.choose(&base.points(&[]), &faults, self.limit.unwrap_or(usize::MAX), &mut rng);
        let mut results = base.run_each(&[], &singles, self.jobs);
        let passed = singles.iter().zip(&results).filter(|(_, finding)| finding.is_none()).map(|(single, _)| *single);
        let firsts: Vec<Injection<'_>> = passed.take(self.depth_two.div_ceil(SECOND_FAULTS)).collect();
        for (first, points) in firsts.iter().zip(in_parallel(&firsts, self.jobs, |&first| base.points(&[first]))) {
            let seconds = self.choose(&points, &faults, self.depth_two.div_ceil(firsts.len()), &mut rng);
            results.extend(base.run_each(&[*first], &seconds, self.jobs));
        }
        self.refusals.extend(base.refusals.into_inner().unwrap_or_default());
        Ok(results.into_iter().flatten().collect())
    }

    /// Chooses up to `limit` injections, those first whose situation was tried least, and counts them as tried.
    fn choose<'f>(
        &mut self,
        points: &[Point],
        faults: &'f [Fault],
        limit: usize,
        rng: &mut ChaCha8Rng,
    ) -> Vec<Injection<'f>> {
        let mut all: Vec<_> = points.iter().flat_map(|point| faults.iter().map(move |fault| (point, fault))).collect();
        all.shuffle(rng);
        let mut counts = BTreeMap::new();
        let rank = |(point, fault): (&Point, &'f Fault)| {
            let key = (point.situation(fault.host.as_deref()), fault.kind);
            let count = counts.entry(key.clone()).or_insert_with(|| self.tried.get(&key).copied().unwrap_or(0));
            *count += 1;
            (*count, key, Injection { time: point.time, fault })
        };
        let mut ranked: Vec<_> = all.into_iter().map(rank).collect();
        ranked.sort_by_key(|(count, ..)| *count);
        ranked.truncate(limit);
        self.tried.extend(ranked.iter().map(|(count, key, _)| (key.clone(), *count)));
        ranked.into_iter().map(|(.., injection)| injection).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RunOptions;

    #[test]
    #[ignore = "slow"]
    fn an_injected_bug_is_found_and_replays_whatever_the_threads() {
        let text = "nodes n1 n2 n3\nmutation recover-unfenced\nconfigure {\nprimitive db Dummy\n\
            primitive switch stonith:fence_dummy params pcmk_host_list=n1,n2,n3\n}\nat 10s heal\n";
        let search = |jobs| {
            let mut search = Search::new().depth_two(5).jobs(jobs);
            let findings = search.scenario(&Script::read(text).unwrap(), 1).unwrap();
            assert!(search.unreached().iter().any(|(action, kinds)| *action == "promote" && kinds.contains(&"crash")));
            Vec::from_iter(findings.into_iter().map(|finding| (finding.script.write(), finding.broken)))
        };
        let findings = search(1);
        assert_eq!(findings, search(2));
        let (text, broken) = findings.iter().find(|(_, broken)| broken.invariant == Some(3)).unwrap();
        assert_eq!(Script::read(text).unwrap().run(1, &RunOptions::default()).unwrap().broken.as_ref(), Some(broken));
    }
}
