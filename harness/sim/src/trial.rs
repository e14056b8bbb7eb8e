//! Runs a test with many seeds. The first failure is shortened, and reported with the command that repeats it.

use super::scenario::{At, Event, at};
use super::shrinking::shorten;
use super::{BuildError, Builder, Ordinary, Simulation, check};
use std::ops::RangeInclusive;
use std::panic::{self, AssertUnwindSafe, Location};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use std::{fmt, iter, thread};

/// The environment variable that selects a single seed.
const SEED: &str = "METRONOME_SEED";
/// How long a cluster has to settle after the last event.
const SETTLE_TIME: Duration = Duration::from_secs(180);
/// The same for programs alone: a machine boots, and the members find each other.
const FLEET_SETTLE_TIME: Duration = Duration::from_secs(20);
/// How many shorter lists of events are tried.
const TRIES: usize = 60;
/// How many of the last lines of the timeline are reported.
const TIMELINE_LINES: usize = 15;

/// A failed test.
#[non_exhaustive]
pub struct Failure {
    /// The seed with which it fails.
    pub seed: u64,
    /// When it was seen.
    pub time: Duration,
    /// What is wrong.
    pub what: String,
    /// The fault schedule that leads to it, in addition to the test's own events: the shortest that was found.
    #[doc(alias = "fault_schedule")]
    pub story: Vec<At<Event>>,
    /// How many events were drawn.
    drawn: usize,
    /// When everything was repaired, if the shrunk schedule leaves that out.
    repaired: Option<Duration>,
    moments: Vec<String>,
    test: Option<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Failure { seed, time, what, story, drawn, repaired, moments, test } = self;
        writeln!(f, "seed {seed}, after {:.3}s: {what}", time.as_secs_f64())?;
        if *drawn > 0 {
            writeln!(f, "\nWhat led there, shortened from {drawn} to {} events:", story.len())?;
            story.iter().try_for_each(|event| writeln!(f, "  {}", at(event)))?;
            if let Some(time) = repaired {
                writeln!(f, "At {:.3}s all machines are switched on; nothing fails any more.", time.as_secs_f64())?;
            }
        }
        writeln!(f, "\nThe moments before:")?;
        moments.iter().try_for_each(|line| writeln!(f, "{line}"))?;
        match test {
            Some(test) => write!(f, "\nAgain: {SEED}={seed} cargo test {test}"),
            None => write!(f, "\nAgain: Simulation::builder({seed}), or {SEED}={seed} before the command"),
        }
    }
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Failure {}

/// Why a test did not pass.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum TestError {
    /// It cannot be run.
    #[error(transparent)]
    Build(#[from] BuildError),
    /// A rule was broken.
    #[error(transparent)]
    Failure(Box<Failure>),
    /// `METRONOME_SEED` is not a number.
    #[error("METRONOME_SEED is '{0}', expected a number")]
    Seed(String),
}

impl fmt::Debug for TestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The first thing that went wrong.
struct Broken {
    time: Duration,
    what: String,
    /// The safety invariant, and the rule of the test.
    rule: (u8, Option<&'static Location<'static>>),
    /// Whether only the end of the run shows it.
    at_end: bool,
}

/// Searches the seeds in parallel, and returns the finding with the lowest seed.
fn first<T: Send>(mut seeds: RangeInclusive<u64>, threads: usize, find: impl Fn(u64) -> Option<T> + Sync) -> Option<T> {
    if threads <= 1 {
        return seeds.find_map(find);
    }
    // They are handed out in order, so all below one that has failed are in progress or done.
    let left = Mutex::new(Some(seeds));
    let left = || left.lock().unwrap_or_else(PoisonError::into_inner);
    let work = || {
        let next = || left().as_mut()?.next();
        let found =
            panic::catch_unwind(AssertUnwindSafe(|| iter::from_fn(next).find_map(|seed| Some((seed, find(seed)?)))));
        *left() = None;
        found
    };
    let ends: Vec<_> = thread::scope(|scope| {
        let others: Vec<_> = (1..threads).map(|_| scope.spawn(work)).collect();
        iter::once(work()).chain(others.into_iter().map(|other| other.join().unwrap_or_else(Err))).collect()
    });
    let found = ends.into_iter().filter_map(|end| end.unwrap_or_else(|panic| panic::resume_unwind(panic)));
    found.min_by_key(|(seed, _)| *seed).map(|(_, found)| found)
}

impl Builder {
    /// Runs the test with its seeds until one fails. Then the events that led there are shortened, and [`TestError`]
    /// has them together with the command that repeats the failure. `Ok` means that all rules and the engine's own
    /// safety invariants held, and that the cluster settled after random faults.
    ///
    /// With the environment variable `METRONOME_SEED` only that seed runs.
    ///
    /// # Errors
    /// See [`TestError`].
    pub fn run(self) -> Result<(), TestError> {
        let seeds = match std::env::var(SEED) {
            Ok(text) => {
                let seed = text.trim().parse().map_err(|_| TestError::Seed(text))?;
                seed..=seed
            }
            Err(_) => self.seed..=self.seed.saturating_add(self.seeds.saturating_sub(1)),
        };
        let tried = |seed| {
            let drawn = self.drawn(seed)?;
            let end = self.end(&drawn);
            Ok::<_, BuildError>(self.once(seed, &drawn, end)?.1.map(|broken| (seed, drawn, end, broken)))
        };
        match first(seeds, self.threads, |seed| tried(seed).transpose()).transpose()? {
            Some((seed, drawn, end, broken)) => {
                Err(TestError::Failure(Box::new(self.failure(seed, drawn, end, broken)?)))
            }
            None => Ok(()),
        }
    }

    /// Like [`run`](Self::run), for the last line of a `#[test]`.
    ///
    /// # Panics
    /// If the test fails, with the description of the failure.
    #[track_caller]
    pub fn test(self) {
        if let Err(error) = self.run() {
            panic!("{error}");
        }
    }

    /// The faults of a seed.
    fn drawn(&self, seed: u64) -> Result<Vec<At<Event>>, BuildError> {
        let mut drawn = self.losses(seed).concat();
        drawn.extend(self.drawn_for(seed, &Self::cib(&self.configuration)?));
        drawn.sort_by_key(|event| event.time);
        Ok(drawn)
    }

    /// When everything is repaired after the random faults of programs alone.
    fn repair(&self, drawn: &[At<Event>]) -> Option<Duration> {
        drawn.last().filter(|_| self.has_only_programs() && !self.single_losses).map(|last| last.time)
    }

    fn end(&self, drawn: &[At<Event>]) -> Duration {
        if let Some(repair) = self.repair(drawn) {
            let own = self.events.iter().map(|event| event.time + SETTLE_TIME);
            return self.until.unwrap_or(own.fold(repair + FLEET_SETTLE_TIME, Duration::max));
        }
        let events = self.events.iter().chain(drawn).map(|event| event.time);
        let last = events.chain(self.steps.iter().map(|step| step.time)).max().unwrap_or_default();
        let last = self.gray_failures.iter().map(Ordinary::end).fold(last, Duration::max);
        self.until.unwrap_or(last + SETTLE_TIME)
    }

    fn once(&self, seed: u64, drawn: &[At<Event>], end: Duration) -> Result<(Simulation, Option<Broken>), BuildError> {
        let mut simulation = self.of_seed(seed, drawn).build()?;
        simulation.run_until(end);
        let now = simulation.now();
        if let Some(v) = simulation.violations().first() {
            let engine = format!("safety invariant {} is broken: {}", v.invariant, v.text);
            let what = if v.invariant == check::OWN_RULE { v.text.clone() } else { engine };
            let rule = (v.invariant, simulation.broken_rule);
            return Ok((simulation, Some(Broken { time: now, what, rule, at_end: false })));
        }
        let keep_repairs = self.faults.is_some() || self.gray_failures.is_some();
        let settle_failure = simulation.unsettled().filter(|_| keep_repairs).map(|(n, what)| ((n, None), what));
        let lasting = || {
            let looks = self.finally.iter().find_map(|rule| Some((rule.place, rule.inspect(&simulation)?)));
            looks.map(|(place, what)| ((check::OWN_RULE, Some(place)), what))
        };
        let broken = settle_failure.or_else(lasting).map(|(rule, what)| Broken { time: now, what, rule, at_end: true });
        Ok((simulation, broken))
    }

    fn failure(&self, seed: u64, drawn: Vec<At<Event>>, end: Duration, broken: Broken) -> Result<Failure, BuildError> {
        let fails = |events: &[At<Event>]| {
            self.once(seed, events, end).is_ok_and(|(_, again)| again.is_some_and(|again| again.rule == broken.rule))
        };
        let mut events = if self.single_losses && self.faults.is_none() {
            // Only whole losses are left out: without its return, a node would be missing during the next loss.
            let mut losses = self.losses(seed);
            losses.retain(|loss| loss[0].time <= broken.time);
            let latest = |count| losses[losses.len() - count..].concat();
            (0..losses.len()).map(latest).find(|events| fails(events)).unwrap_or_else(|| losses.concat())
        } else {
            shorten(&drawn, broken.at_end, TRIES, fails)
        };
        let (simulation, again) = self.once(seed, &events, end)?;
        let Broken { time, what, .. } = again.unwrap_or(broken);
        let repair = self.repair(&drawn);
        let repaired = events.extract_if(.., |event| Some(event.time) == repair).last().map(|event| event.time);
        let lines: Vec<_> = simulation.timeline().iter().filter(|line| Some(line.time) != repair).collect();
        let moments = lines[lines.len().saturating_sub(TIMELINE_LINES)..].iter().map(ToString::to_string).collect();
        // The test harness names the thread after the test.
        let test = std::thread::current().name().filter(|name| *name != "main").map(str::to_owned);
        Ok(Failure { seed, time, what, story: events, drawn: drawn.len(), repaired, moments, test })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::{Condition, Step};
    use crate::{Faults, World};
    use agents::native::{Agent, Context, Progress};
    use agents::standard::ExitStatus;
    use bytes::Bytes;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use totem_core::services::{self, Outcome, Snapshot, State};

    #[test]
    fn threads_find_the_lowest_seed_also_when_a_higher_one_is_quicker() {
        let higher = std::sync::Barrier::new(2);
        let find = |seed| [5, 8].contains(&seed).then(|| higher.wait()).map(|_| seed);
        assert_eq!(first(1..=u64::MAX, 3, find), Some(5));
        let tried = AtomicUsize::new(0);
        assert_eq!(first(1..=50, 3, |_| (tried.fetch_add(1, Ordering::Relaxed) == 50).then_some(())), None);
        assert_eq!(tried.into_inner(), 50);
    }

    /// Counts starts in the whole cluster.
    #[derive(Default)]
    struct Counter(AtomicUsize);

    struct Service {
        open: bool,
        counter: std::sync::Arc<Counter>,
    }

    impl Agent for Service {
        fn start(&mut self, _: &Context<'_>) -> Progress {
            if !std::mem::replace(&mut self.open, true) {
                self.counter.0.fetch_add(1, Ordering::Relaxed);
            }
            ExitStatus::OK.into()
        }

        fn stop(&mut self, context: &Context<'_>) -> Progress {
            // Closing takes a while.
            if self.open && context.now < context.since + Duration::from_millis(100) {
                return Progress::Later(context.since + Duration::from_millis(100));
            }
            self.open = false;
            ExitStatus::OK.into()
        }

        fn monitor(&mut self, _: &Context<'_>) -> Progress {
            if self.open { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
        }
    }

    fn cluster(seed: u64) -> Builder {
        Simulation::builder(seed)
            .nodes(&["n1", "n2", "n3"])
            .configure("primitive web ocf:own:Service op monitor interval=5s\n")
            .configure("primitive switch stonith:fence_dummy params pcmk_host_list=\"n1 n2 n3\"\n")
            .shared(Counter::default)
            .agent("own", "Service", |place| Service { open: false, counter: place.shared() })
    }

    fn started(world: &World<'_>) -> usize {
        world.shared::<Counter>().0.load(Ordering::Relaxed)
    }

    #[test]
    fn custom_agents_survive_node_and_service_crashes() {
        let seconds = Duration::from_secs;
        cluster(1)
            .at(seconds(40), Event::Kill("web".to_owned(), "n1".to_owned()))
            .at(seconds(40), Event::Kill("web".to_owned(), "n2".to_owned()))
            .at(seconds(40), Event::Kill("web".to_owned(), "n3".to_owned()))
            .at(seconds(80), Event::Crash("n1".to_owned()))
            .at(seconds(80), Event::Crash("n2".to_owned()))
            .at(seconds(100), Event::Boot("n1".to_owned()))
            .always(|world| world.runs_on("web").len() <= 1)
            .finally(|world| world.runs_on("web").len() == 1 && started(world) >= 2)
            .test();
    }

    #[test]
    fn a_broken_rule_is_reported_with_its_replay_command() {
        let test = cluster(5).faults(&Faults::standard()).always(|world| {
            let times = started(world);
            if times < 2 { Ok(()) } else { Err(format!("started {times} times")) }
        });
        let Err(TestError::Failure(failure)) = test.clone().seeds(20).run() else { panic!("some node is lost") };
        let text = failure.to_string();
        assert!(failure.what.contains("trial.rs:") && failure.what.ends_with("started 2 times"), "{text}");
        assert!(failure.story.len() < failure.drawn && failure.story.len() <= 3, "{text}");
        assert!(text.contains(&format!("METRONOME_SEED={} cargo test ", failure.seed)), "{text}");
        let mut again = test;
        again.seed = failure.seed;
        assert_eq!(again.run().unwrap_err().to_string(), text);
    }

    #[test]
    fn assertions_and_the_last_rules_count_too() {
        let error_of = |test: Builder| test.run().unwrap_err().to_string();
        let text = error_of(cluster(1).always(|world| assert!(world.coordinators().is_empty(), "somebody leads")));
        assert!(text.contains("somebody leads"), "{text}");
        let text = error_of(cluster(1).finally(|world| world.is_up("n1") && world.runs_on("web").is_empty()));
        assert!(text.contains("it does not hold") && text.contains("after 180.000s"), "{text}");
    }

    /// A sum, and the number of its commands.
    #[derive(Default)]
    struct Sum(u64, u64);

    impl State for Sum {
        fn apply(&mut self, command: Bytes, _: &services::Context) -> Result<Bytes, Bytes> {
            let number = command.first().ok_or("nothing to add")?;
            *self = Sum(self.0 + u64::from(*number), self.1 + 1);
            Ok(self.0.to_le_bytes().to_vec().into())
        }

        fn snapshot(&self) -> Snapshot {
            Bytes::from([self.0.to_le_bytes(), self.1.to_le_bytes()].concat()).into()
        }

        fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
            let number = |at: usize| Some(u64::from_le_bytes(snapshot.get(at..at + 8)?.try_into().ok()?));
            *self = Sum(number(0).ok_or("too short")?, number(8).ok_or("too short")?);
            Ok(())
        }
    }

    #[test]
    fn replicated_states_come_through_faults() {
        let seconds = Duration::from_secs;
        let mut test = Simulation::builder(1).nodes(&["n1", "n2", "n3"]).state("sum", Sum::default);
        for i in 0..30u8 {
            test = test.command(seconds(20 + 3 * u64::from(i)), ["n1", "n2", "n3"][usize::from(i) % 3], "sum", vec![i]);
        }
        let done = |world: &World<'_>| {
            world.commands().iter().filter(|c| matches!(c.outcome, Some(Outcome::Done { .. }))).count() as u64
        };
        test.at(seconds(40), Event::Crash("n2".to_owned()))
            .at(seconds(60), Event::Boot("n2".to_owned()))
            .at(seconds(90), Event::Pause("n1".to_owned(), seconds(5)))
            .finally(move |world| {
                let copies = ["n1", "n2", "n3"].map(|node| world.state::<Sum>(node, "sum").map(|sum| (sum.0, sum.1)));
                assert!(copies.iter().all(|copy| *copy == copies[0]), "{copies:?}");
                assert!(copies[0].is_some_and(|(_, count)| count >= done(world)) && done(world) > 15, "{copies:?}");
            })
            .test();
    }

    #[test]
    fn unknown_names_are_errors() {
        let seconds = Duration::from_secs;
        let error_of = |test: Builder| test.run().unwrap_err().to_string();
        let text = error_of(cluster(1).at(seconds(5), Event::Crash("n11".to_owned())));
        assert_eq!(text, "no node is called 'n11'; the nearest is 'n1'");
        let text = error_of(cluster(1).at(seconds(5), Event::Kill("wbe".to_owned(), "n1".to_owned())));
        assert_eq!(text, "no resource is called 'wbe'; the nearest is 'web'");
        let text = error_of(cluster(1).command(seconds(5), "n1", "sum", ""));
        assert_eq!(text, "no state is called 'sum'");
        let text = error_of(cluster(1).always(|world| world.runs_on("wep").len() <= 1));
        assert!(text.contains("no resource is called 'wep'; the nearest is 'web'"), "{text}");
        let text = error_of(cluster(1).step(seconds(5), Step::Upgrade("n4".to_owned())));
        assert!(text.starts_with("no node is called 'n4'"), "{text}");
    }

    #[test]
    fn unknown_names_are_refused_while_it_runs() {
        let refuses = |what: &dyn Fn(&mut Simulation)| {
            let mut simulation = cluster(1).build().unwrap();
            let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| what(&mut simulation)));
            *caught.unwrap_err().downcast::<String>().unwrap()
        };
        let web = |name: &str| Condition::Stopped(name.to_owned(), None);
        let text = refuses(&|s| _ = s.holds(&web("wbe")));
        assert_eq!(text, "wbe stopped: no resource is called 'wbe'; the nearest is 'web'");
        let text = refuses(&|s| s.order_event(Event::Crash("n11".to_owned())));
        assert_eq!(text, "crash n11: no node is called 'n11'; the nearest is 'n1'");
        let text = refuses(&|s| s.order_step(Step::Downgrade("n11".to_owned())));
        assert!(text.contains("no node is called 'n11'"), "{text}");
        let mut simulation = cluster(1).build().unwrap();
        simulation.order_event(Event::Crm("configure primitive late ocf:heartbeat:Dummy".to_owned()));
        assert!(simulation.holds(&web("late")), "what is configured later has a name");
    }

    #[test]
    fn a_mistyped_agent_is_reported() {
        let made = |provider: &str, of: &str| {
            let counter = std::sync::Arc::new(Counter::default());
            let test = Simulation::builder(1).nodes(&["n1"]).configure("primitive web ocf:my:Service\n");
            test.agent(provider, of, move |_| Service { open: false, counter: counter.clone() }).build().err()
        };
        let text = made("my", "Servcie").unwrap().to_string();
        assert_eq!(text, "no resource's agent is called 'ocf:my:Servcie'; the nearest is 'ocf:my:Service'");
        assert_eq!(made("other", "Thing"), None, "a helper may bring agents that one test does not use");
    }
}
