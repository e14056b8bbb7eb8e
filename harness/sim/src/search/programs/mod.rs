//! The search in a test's own programs. Each run repeats an earlier one up to a point, and injects a fault there. The
//! points that only this run reaches, such as those of recovery code, are searched in turn.

mod coverage;
mod failure;
#[cfg(test)]
mod tests;

pub use coverage::Coverage;

use super::in_parallel;
use crate::application::programs::config::Timeouts;
use crate::application::programs::injection::{Fault, Injection};
use crate::application::programs::tracer::{Moment, Point, Tracer, Visit};
use crate::runner::determinism::Recording;
use crate::runner::{Broken, SEED};
use crate::{BuildError, Builder, Simulation, TestError};
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The most faults in one run.
const DEPTH: usize = 3;
/// How many runs are chosen together. It does not depend on the threads, so neither does the result.
const BATCH: usize = 8;
/// After so many batches, a run without faults is added with the next seed.
const NEW_SEED: usize = 8;
/// How many visits of each point are kept from a run without faults.
const SAMPLES: usize = 16;
/// How long faults last, in milliseconds. The first is for first tries.
const LENGTHS: [u64; 6] = [5000, 300, 700, 2000, 3000, 12_000];
/// Every second stall or delay at a request or call. It outlasts timeouts of up to a minute.
const LONG_STALL: u64 = 61_000;
/// One choice in so many goes to code that runs only after a fault.
const RECOVERY_SHARE: usize = 3;

/// One run of a search.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Run {
    seed: u64,
    injections: Vec<Injection>,
}

impl Run {
    /// Reads it as it is displayed.
    fn read(text: &str) -> Option<Run> {
        let (seed, faults) = text.split_once(':')?;
        let injection =
            |text: &str| Injection::of(&text.split('.').map(|number| number.parse().ok()).collect::<Option<Vec<_>>>()?);
        let injections = faults.split_terminator(':').map(injection).collect::<Option<_>>()?;
        Some(Run { seed: seed.parse().ok()?, injections })
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.seed, Vec::from_iter(self.injections.iter().map(Injection::to_string)).join(":"))
    }
}

/// The faults that differ in their effect at a moment: those that find most bugs, and the others. A delay has the
/// effect of a stall unless the program `is_concurrent` there.
fn faults(moment: Moment, is_concurrent: bool) -> [&'static [Fault]; 2] {
    use Fault::{Blackout, Crash, LongPartition, Partition, Pause, Restart, ShortPause, Shutdown, Stall};
    use Fault::{LateStart, LateWakeUp, SlowCall, SlowWait};
    match moment {
        Moment::Calls(_) if is_concurrent => {
            [&[Crash, Pause, SlowCall], &[ShortPause, Partition, Stall, Restart, Shutdown, Blackout]]
        }
        Moment::Calls(_) => [&[Crash, Pause], &[ShortPause, Partition, SlowCall, Restart, Shutdown, Blackout]],
        Moment::Awaits { .. } => match (moment.is_request(), is_concurrent) {
            (true, true) => [&[Crash, ShortPause, SlowWait], &[Pause, Partition, Stall, Restart, Shutdown, Blackout]],
            (true, false) => [&[Crash, ShortPause, SlowWait], &[Pause, Partition, Restart, Shutdown, Blackout]],
            (false, true) => [&[Crash, SlowWait], &[Pause, Partition, Stall, Restart, Shutdown, Blackout]],
            // Branches that only sleep are not seen as concurrent.
            (false, false) => [&[Crash], &[Pause, Partition, Stall, Restart, Shutdown, Blackout, SlowWait]],
        },
        Moment::Sends(..) => [&[Partition, LongPartition], &[]],
        Moment::Returns(_) => [&[Crash, SlowCall], &[Pause]],
        Moment::AwaitsBesideCall => [&[SlowWait], &[]],
        Moment::Wakes => [&[LateWakeUp], &[]],
        Moment::Spawns => [&[LateStart], &[]],
    }
}

/// A visit of an earlier run.
type Step = (Arc<Run>, Visit);

/// What is known of a point.
struct Reached {
    /// The faults before its first visit, and how often that run has reached it.
    depth: usize,
    count: usize,
    first: Step,
    /// Whether any visit of a run with that many faults was concurrent.
    is_concurrent: bool,
    /// Visits in runs without faults, and after faults.
    steps: [Vec<Step>; 2],
    tried: [usize; Fault::ALL.len()],
}

/// A fault at a point.
struct Pair<'a> {
    point: &'a Point,
    fault: Fault,
    tried: usize,
    /// The lowest comes next.
    rank: (usize, usize, usize),
}

struct Search {
    rng: ChaCha8Rng,
    /// The programs have no state directories, so a blackout loses their data.
    is_volatile: bool,
    timeouts: Timeouts,
    points: BTreeMap<Point, Reached>,
    chosen: BTreeSet<Run>,
    coverage: Coverage,
}

impl Search {
    /// Adds the points that a run has reached after its last fault.
    fn learn(&mut self, run: Run, tracer: Tracer) {
        self.coverage.add(&tracer.returned);
        self.is_volatile |= tracer.is_volatile;
        let (depth, run) = (run.injections.len(), Arc::new(run));
        let from = tracer.injected.last().map(|(time, _)| *time);
        if depth == DEPTH || tracer.injected.len() < depth {
            return;
        }
        let mut visits = BTreeMap::<Point, Vec<_>>::new();
        for visit in tracer.visits.iter().filter(|visit| Some(visit.time) > from) {
            visits.entry(visit.point).or_default().push(*visit);
        }
        for (point, all) in visits {
            let step = |visit: &Visit| (run.clone(), *visit);
            let (count, first) = (all.len(), step(&all[0]));
            let reached = self.points.entry(point).or_insert_with(|| {
                let (steps, tried) = Default::default();
                Reached { depth, count, first: first.clone(), is_concurrent: false, steps, tried }
            });
            reached.is_concurrent |= depth <= reached.depth && all.iter().any(|visit| visit.is_concurrent);
            match depth {
                0 => reached.steps[0].extend(all.sample(&mut self.rng, SAMPLES).map(step)),
                _ => reached.steps[1].push(first),
            }
        }
    }

    fn pairs(&self) -> impl Iterator<Item = Pair<'_>> {
        self.points.iter().flat_map(move |(point, reached)| {
            let faults = faults(point.moment, reached.is_concurrent).into_iter().enumerate();
            faults.flat_map(move |(class, faults)| {
                faults.iter().map(move |&fault| {
                    let tried = reached.tried[fault as usize];
                    let class = if self.is_volatile && fault == Fault::Blackout { 0 } else { class };
                    // Without a location, one point can stand for several awaits.
                    let round = if point.moment.is_request() && reached.depth == 0 { tried / 2 } else { tried };
                    Pair { point, fault, tried, rank: (round + reached.depth + class, round, reached.count) }
                })
            })
        })
    }

    /// An untried pair in code that only runs with faults have reached: at a call that no other run makes, or else at a
    /// request. Each such point gets its first kind of fault before any gets the second, and those come last that
    /// differ from an ordinary one only in the result of the call before.
    fn recovery_pair(&self) -> Option<Pair<'_>> {
        let is_ordinary = |point: &Point| !self.points[point].steps[0].is_empty();
        let ordinary = self.points.keys().filter(|point| is_ordinary(point));
        let sites = BTreeSet::from_iter(ordinary.clone().map(Point::site));
        let moments = BTreeSet::from_iter(ordinary.map(|point| (point.site(), point.moment)));
        let ranked = self.pairs().filter(|pair| pair.tried == 0 && !is_ordinary(pair.point)).filter_map(|pair| {
            let (is_known, reached) = (sites.contains(&pair.point.site()), &self.points[pair.point]);
            let kind =
                faults(pair.point.moment, reached.is_concurrent)[0].iter().position(|&fault| fault == pair.fault)?;
            let is_similar = moments.contains(&(pair.point.site(), pair.point.moment));
            let rank = (reached.depth, kind, is_known, is_similar, reached.count);
            (!is_known || pair.point.moment.is_request()).then_some((rank, pair))
        });
        ranked.min_by_key(|(rank, _)| *rank).map(|(_, pair)| pair)
    }

    /// Takes the pair that was tried least, and among those the rarest point. Recovery code would come last that way,
    /// so it has a share of its own. `None` if that gives no new run.
    fn choose(&mut self) -> Option<Run> {
        let recovery = self.chosen.len().is_multiple_of(RECOVERY_SHARE).then(|| self.recovery_pair()).flatten();
        let Pair { point: &point, fault, tried, .. } =
            recovery.or_else(|| self.pairs().min_by_key(|pair| pair.rank))?;
        let reached = self.points.get_mut(&point)?;
        reached.tried[fault as usize] += 1;
        // The first visit, and then by turns one without and one after an earlier fault. Recovery code has no first one:
        // what it has to repair depends on the earlier fault.
        let later = reached.steps[1 - tried % 2]
            .choose(&mut self.rng)
            .or_else(|| reached.steps[tried % 2].choose(&mut self.rng));
        let is_slow_request = matches!(fault, Fault::Stall | Fault::SlowWait) && point.moment.is_request();
        let is_long = tried % 2 == 1 && (is_slow_request || fault == Fault::SlowCall);
        let is_later = reached.depth > 0 || tried > usize::from(is_slow_request);
        let (earlier, visit) = later.filter(|_| is_later).unwrap_or(&reached.first);
        let usual = match tried {
            0 => LENGTHS[0],
            _ if is_long => LONG_STALL,
            _ => LENGTHS[self.rng.random_range(0..LENGTHS.len())],
        };
        // Every second short pause also outlasts the first work of the next holder.
        let factor = if fault == Fault::ShortPause && tried % 2 == 1 { 2 } else { 1 };
        let length = fault.length(Duration::from_millis(usual), self.timeouts) * factor;
        // Successive tries hit different tasks. Of tasks that wake each other, the last is most likely to sleep.
        let candidate = visit.candidates - 1 - (tried % visit.candidates as usize) as u32;
        let mut run = Run::clone(earlier);
        run.injections.push(visit.injection(fault, length.as_millis().try_into().unwrap_or(u32::MAX), candidate));
        self.chosen.insert(run.clone()).then_some(run)
    }
}

impl Builder {
    /// Makes a [test](Self::test) search its [programs](Self::program) with up to this many runs. A few hundred suit a
    /// small program. Random [faults](Self::faults) rarely hit a window of milliseconds; the search aims at each one.
    ///
    /// Every `await` and every call into the fleet is an injection point, also in spawned tasks, and rare ones come
    /// first. There the process crashes, restarts at once, shuts down, is paused or cut off for longer than its lease,
    /// or blocks its runtime for up to a minute; or all processes crash; or one call or task is late while the others
    /// run. Calls then end as unknown or refused, reads are stale, jobs are repeated, tasks overtake each other, and
    /// the program's timeouts expire. Code that runs only after a fault gets up to a third of the runs at once, with up
    /// to three faults in a run. [`Coverage`] says what was tried.
    ///
    /// A run without faults ends at [`until`](Self::until), or 20 seconds after the test's last event. After injected
    /// faults the programs get that much time again. A longer lease in the [`config`](Self::config) lengthens that
    /// time and the faults. Random faults, if the test has any, run first and apart from the search.
    ///
    /// The test must describe no cluster, and it fails if the programs are not deterministic.
    #[must_use]
    pub fn search(mut self, runs: usize) -> Self {
        self.programs.search = Some(runs.max(1));
        self
    }

    /// Like [`run`](Self::run), and says what the [search](Self::search) has tried.
    ///
    /// # Errors
    /// See [`TestError`].
    pub fn run_with_coverage(self) -> Result<Coverage, TestError> {
        let selected = std::env::var(SEED).ok();
        if let Some(run) = selected.as_deref().and_then(|text| Run::read(text.trim())) {
            // The variable reaches all tests whose names match.
            self.programs.search.map(|_| self.repeat(&run, None)).transpose()?;
            return Ok(Coverage::default());
        }
        self.run_seeds(|test, seed| {
            test.programs.search.map_or(Ok(Coverage::default()), |runs| test.search_programs(seed, runs))
        })
    }

    fn repeat(&self, run: &Run, number: Option<usize>) -> Result<(), TestError> {
        self.failure_of(run, number)?.map_or(Ok(()), |failure| Err(TestError::Failure(Box::new(failure))))
    }

    fn search_programs(&self, seed: u64, limit: usize) -> Result<Coverage, TestError> {
        self.repeat(&Run { seed, injections: Vec::new() }, None)?;
        let mut search = Search {
            rng: ChaCha8Rng::seed_from_u64(seed),
            is_volatile: false,
            timeouts: self.fleet_timeouts(),
            points: BTreeMap::new(),
            chosen: BTreeSet::new(),
            coverage: Coverage::default(),
        };
        for batch in 0.. {
            let seed = seed.wrapping_add((batch / NEW_SEED) as u64);
            let base = (batch % NEW_SEED == 0).then(|| Run { seed, injections: Vec::new() });
            let count = BATCH.min(limit - search.coverage.runs());
            // Some choices give no run, and a program may have few.
            let chosen = (0..BATCH * BATCH).filter_map(|_| search.choose());
            let runs = Vec::from_iter(base.into_iter().chain(chosen).take(count));
            let traced = |run: &Run| {
                let (mut simulation, broken) = self.run_of_search(run, Recording::Minimal)?;
                Ok::<_, BuildError>(simulation.programs.tracer.take().filter(|_| broken.is_none()))
            };
            for (run, tracer) in runs.iter().zip(in_parallel(&runs, self.threads, traced)) {
                match tracer? {
                    Some(tracer) => search.learn(run.clone(), tracer),
                    None => self.repeat(run, Some(search.coverage.runs() + 1))?,
                }
            }
            if search.coverage.runs() == limit {
                break;
            }
        }
        let mut coverage = std::mem::take(&mut search.coverage);
        coverage.add_pairs(search.pairs().map(|pair| (*pair.point, pair.fault, pair.tried)));
        Ok(coverage)
    }

    fn run_of_search(&self, run: &Run, recording: Recording) -> Result<(Simulation, Option<Broken>), BuildError> {
        let mut simulation = self.of_seed(run.seed, &[]).build()?;
        simulation.trace_programs(&run.injections, recording);
        let last_event = self.own_events().max().unwrap_or_default();
        let settle_time = self.fleet_settle_time();
        let mut end = self.script.scenario.until.unwrap_or(last_event + settle_time);
        let settle_time = settle_time.max(end.saturating_sub(last_event));
        while simulation.now() < end && simulation.violations().is_empty() {
            simulation.run_until(end);
            let injected = simulation.programs.tracer.iter().flat_map(|tracer| &tracer.injected);
            end = injected.map(|(time, injection)| *time + injection.length() + settle_time).fold(end, Duration::max);
        }
        // The test's own events need not repair what they break.
        let broken = self.judge(&mut simulation, self.script.scenario.events.is_empty());
        Ok((simulation, broken))
    }
}
