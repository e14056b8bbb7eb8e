//! Runs a test with many seeds. The first failure is shortened, and reported with the command that repeats it.

mod availability;
pub(crate) mod determinism;
mod excerpt;
pub(crate) mod fork;
pub(crate) mod parallel;
pub(crate) mod rules;
pub(crate) mod sometimes;

use crate::scenario::{At, Event, at};
use crate::search::shrink::shorten;
use crate::{BuildError, Builder, GrayFailures, Line, Simulation, checkers};
use determinism::Recording;
use std::panic::Location;
use std::time::Duration;
use std::{fmt, thread};

/// The environment variable that selects a single seed.
pub(crate) const SEED: &str = "METRONOME_SEED";
/// How long a cluster has to settle after the last event.
const SETTLE_TIME: Duration = Duration::from_secs(180);
/// The time to settle for programs alone: a machine boots, and the members find each other.
const FLEET_SETTLE_TIME: Duration = Duration::from_secs(20);
/// How many shorter lists of events are tried.
const TRIES: usize = 60;

/// A failed test.
#[non_exhaustive]
pub struct Failure {
    /// The failing seed.
    pub seed: u64,
    /// The virtual time of the failure.
    pub time: Duration,
    /// What is wrong.
    pub what: String,
    /// The fault schedule that leads to it, in addition to the test's own events: the shortest that was found. It is
    /// empty for the faults of a search, which are tied to points of a program instead of times.
    pub fault_schedule: Vec<At<Event>>,
    /// The number of the run, from 1, if a search has found it.
    pub run: Option<usize>,
    /// How many events were drawn.
    pub(crate) drawn: usize,
    /// When everything was repaired, if the shrunk schedule leaves that out.
    pub(crate) repaired: Option<Duration>,
    /// The faults of a search.
    pub(crate) injected: Vec<String>,
    /// The value of [`SEED`] that repeats it.
    pub(crate) selection: String,
    /// How two repetitions differ.
    pub(crate) difference: Option<String>,
    pub(crate) moments: Vec<String>,
    pub(crate) test: Option<String>,
}

impl Failure {
    pub(crate) fn new<'a>(seed: u64, broken: Broken, lines: impl Iterator<Item = &'a Line>) -> Self {
        Failure {
            seed,
            time: broken.time,
            what: broken.what,
            fault_schedule: Vec::new(),
            drawn: 0,
            repaired: None,
            injected: Vec::new(),
            run: None,
            selection: seed.to_string(),
            difference: None,
            moments: excerpt::excerpt(&Vec::from_iter(lines)),
            // The test harness names the thread after the test.
            test: thread::current().name().filter(|name| *name != "main").map(str::to_owned),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Failure {
            seed,
            time,
            what,
            fault_schedule,
            drawn,
            repaired,
            injected,
            run,
            selection,
            difference,
            moments,
            test,
        } = self;
        writeln!(f, "seed {seed}, after {:.3}s: {what}", time.as_secs_f64())?;
        if *drawn > 0 {
            writeln!(f, "\nWhat led there, shortened from {drawn} to {} events:", fault_schedule.len())?;
            fault_schedule.iter().try_for_each(|event| writeln!(f, "  {}", at(event)))?;
            if let Some(time) = repaired {
                writeln!(
                    f,
                    "At {:.3}s all machines are switched on, and all faults are repaired.",
                    time.as_secs_f64()
                )?;
            }
        }
        if !injected.is_empty() {
            writeln!(
                f,
                "\nWhat led there{}:",
                run.map_or(String::new(), |run| format!(", in run {run} of the search"))
            )?;
            injected.iter().try_for_each(|fault| writeln!(f, "  {fault}"))?;
        }
        writeln!(f, "\nEnd of the timeline:")?;
        moments.iter().try_for_each(|line| writeln!(f, "{line}"))?;
        match (difference, test) {
            (Some(difference), _) => write!(
                f,
                "\nThe test is not deterministic, so no seed repeats this: {difference}.\n{}",
                determinism::causes()
            ),
            (None, Some(test)) => write!(f, "\nAgain: {SEED}={selection} cargo test {test}"),
            (None, None) => write!(f, "\nAgain: Simulation::builder({seed}), or {SEED}={selection} before the command"),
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
    /// The test is invalid.
    #[error(transparent)]
    Build(#[from] BuildError),
    /// A rule was broken.
    #[error(transparent)]
    Failure(Box<Failure>),
    /// `METRONOME_SEED` is neither a number nor a run of a search.
    #[error("METRONOME_SEED is '{0}', expected a number, or the whole value that a failure has printed")]
    Seed(String),
    /// No run has reached a condition of [`Builder::sometimes`].
    #[error("no run has reached '{name}' ({place})")]
    #[non_exhaustive]
    Unreached {
        /// The condition's name.
        name: String,
        /// The condition's location in the test's source.
        place: &'static Location<'static>,
    },
}

impl fmt::Debug for TestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The first thing that went wrong.
pub(crate) struct Broken {
    pub(crate) time: Duration,
    pub(crate) what: String,
    /// The safety invariant, and the rule of the test.
    pub(crate) rule: (u8, Option<&'static Location<'static>>),
    /// Whether only the end of the run shows it.
    at_end: bool,
}

#[cfg(feature = "programs")]
impl Broken {
    pub(crate) fn at_end(simulation: &Simulation, what: String) -> Self {
        Broken { time: simulation.now(), what, rule: (checkers::OWN_RULE, None), at_end: true }
    }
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
        #[cfg(feature = "programs")]
        return self.run_with_coverage().map(drop);
        #[cfg(not(feature = "programs"))]
        self.run_seeds(|_, _| Ok(()))
    }

    /// Runs the seeds, and then `search` with the first one.
    pub(crate) fn run_seeds<T>(
        mut self,
        search: impl FnOnce(&Self, u64) -> Result<T, TestError>,
    ) -> Result<T, TestError> {
        let selected =
            std::env::var(SEED).ok().map(|text| text.trim().parse().map_err(|_| TestError::Seed(text))).transpose()?;
        let (first_seed, count) = selected.map_or((self.seed, self.seeds), |seed| (seed, 1));
        let check_conditions = self.watch_conditions();
        let tried = |seed| {
            let drawn = self.drawn(seed)?;
            let end = self.end(&drawn);
            Ok::<_, BuildError>(
                self.once(seed, &drawn, end, Recording::Minimal)?.1.map(|broken| (seed, drawn, end, broken)),
            )
        };
        let seeds = first_seed..=first_seed.saturating_add(count.saturating_sub(1));
        if !self.only_searches()
            && let Some((seed, drawn, end, broken)) =
                parallel::first(seeds, self.threads, |seed| tried(seed).transpose()).transpose()?
        {
            return Err(TestError::Failure(Box::new(self.failure(seed, drawn, end, broken)?)));
        }
        let result = search(&self, first_seed)?;
        if selected.is_none() {
            check_conditions()?;
        }
        Ok(result)
    }

    /// Whether it has a search, and its seeds would add only a run without faults.
    fn only_searches(&self) -> bool {
        #[cfg(feature = "programs")]
        if self.programs.search.is_some() {
            return self.faults.is_none() && !self.single_losses && self.seeds == 1;
        }
        false
    }

    /// Like [`run`](Self::run), for the last line of a `#[test]`. After a search it prints what was tried, which
    /// `cargo test -- --show-output` shows.
    ///
    /// # Panics
    /// If the test fails, with the description of the failure.
    #[track_caller]
    pub fn test(self) {
        #[cfg(feature = "programs")]
        let result = self.run_with_coverage().map(|tried| _ = (tried.runs() > 0).then(|| print!("{tried}")));
        #[cfg(not(feature = "programs"))]
        let result = self.run();
        if let Err(error) = result {
            panic!("{error}");
        }
    }

    /// The faults of a seed.
    fn drawn(&self, seed: u64) -> Result<Vec<At<Event>>, BuildError> {
        let mut drawn = self.losses(seed).concat();
        drawn.extend(self.drawn_for(seed, &Self::cib(&self.script.scenario.configuration)?));
        drawn.sort_by_key(|event| event.time);
        Ok(drawn)
    }

    /// When everything is repaired after the random faults of programs alone.
    fn repair(&self, drawn: &[At<Event>]) -> Option<Duration> {
        drawn.last().filter(|_| self.has_only_programs() && !self.single_losses).map(|last| last.time)
    }

    /// The times of the test's own events.
    pub(crate) fn own_events(&self) -> impl Iterator<Item = Duration> {
        let times = self.script.scenario.events.iter().map(|event| event.time);
        #[cfg(feature = "programs")]
        let times = times.chain(self.programs.deploys.end(self.script.scenario.nodes.len()));
        times
    }

    /// The time to settle for programs alone, with the leases of their `Config`.
    pub(crate) fn fleet_settle_time(&self) -> Duration {
        #[cfg(feature = "programs")]
        let longer = self.fleet_timeouts().longer_recovery();
        #[cfg(not(feature = "programs"))]
        let longer = Duration::ZERO;
        FLEET_SETTLE_TIME + longer
    }

    fn end(&self, drawn: &[At<Event>]) -> Duration {
        if let Some(repair) = self.repair(drawn) {
            let own = self.own_events().map(|time| time + SETTLE_TIME);
            return self.script.scenario.until.unwrap_or(own.fold(repair + self.fleet_settle_time(), Duration::max));
        }
        let events = self.own_events().chain(drawn.iter().map(|event| event.time));
        let last = events.chain(self.script.steps.iter().map(|step| step.time)).max().unwrap_or_default();
        let last = self.gray_failures.iter().map(GrayFailures::end).fold(last, Duration::max);
        self.script.scenario.until.unwrap_or(last + SETTLE_TIME)
    }

    fn once(
        &self,
        seed: u64,
        drawn: &[At<Event>],
        end: Duration,
        recording: Recording,
    ) -> Result<(Simulation, Option<Broken>), BuildError> {
        let mut simulation = self.of_seed(seed, drawn).build()?;
        if recording > Recording::Minimal {
            #[cfg(feature = "programs")]
            simulation.trace_programs(&[], recording);
        }
        simulation.run_until(end);
        let broken = self.judge(&mut simulation, self.faults.is_some() || self.gray_failures.is_some());
        Ok((simulation, broken))
    }

    /// What is wrong at the end of a run.
    pub(crate) fn judge(&self, simulation: &mut Simulation, must_settle: bool) -> Option<Broken> {
        #[cfg(feature = "programs")]
        if must_settle {
            simulation.await_readmission(self.fleet_settle_time());
        }
        let now = simulation.now();
        if let Some(v) = simulation.violations().first() {
            let engine = crate::Broken::safety_rule(now, v.invariant, &v.text).what;
            let what = if v.invariant == checkers::OWN_RULE { v.text.clone() } else { engine };
            return Some(Broken { time: now, what, rule: (v.invariant, simulation.broken_rule), at_end: false });
        }
        let settle_failure = simulation.unsettled().filter(|_| must_settle).map(|(n, what)| ((n, None), what));
        let lasting = || {
            let looks = self.finally.iter().find_map(|rule| Some((rule.place, rule.inspect(simulation)?)));
            looks.map(|(place, what)| ((checkers::OWN_RULE, Some(place)), what))
        };
        settle_failure.or_else(lasting).map(|(rule, what)| Broken { time: now, what, rule, at_end: true })
    }

    fn failure(&self, seed: u64, drawn: Vec<At<Event>>, end: Duration, broken: Broken) -> Result<Failure, BuildError> {
        let fails = |events: &[At<Event>]| {
            self.once(seed, events, end, Recording::Minimal)
                .is_ok_and(|(_, again)| again.is_some_and(|again| again.rule == broken.rule))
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
        let ((simulation, again), difference) =
            determinism::repeat(true, |recording| self.once(seed, &events, end, recording))?;
        let repair = self.repair(&drawn);
        let repaired = events.extract_if(.., |event| Some(event.time) == repair).last().map(|event| event.time);
        let lines = simulation.timeline().iter().filter(|line| Some(line.time) != repair || line.kind.is_detail());
        let failure = Failure::new(seed, again.unwrap_or(broken), lines);
        Ok(Failure { fault_schedule: events, drawn: drawn.len(), repaired, difference, ..failure })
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
    #[ignore = "slow"]
    fn a_broken_rule_is_reported_with_its_replay_command() {
        let test = cluster(5).faults(&Faults::standard()).always(|world| {
            let times = started(world);
            if times < 2 { Ok(()) } else { Err(format!("started {times} times")) }
        });
        let Err(TestError::Failure(failure)) = test.clone().seeds(20).run() else { panic!("some node is lost") };
        let text = failure.to_string();
        assert!(failure.what.contains(concat!(file!(), ":")) && failure.what.ends_with("started 2 times"), "{text}");
        assert!(failure.fault_schedule.len() < failure.drawn && failure.fault_schedule.len() <= 3, "{text}");
        assert!(text.contains(&format!("METRONOME_SEED={} cargo test ", failure.seed)), "{text}");
        let mut again = test;
        again.seed = failure.seed;
        assert_eq!(again.run().unwrap_err().to_string(), text);
    }

    #[test]
    #[ignore = "slow"]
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
        let text = refuses(&|s| s.order_step(Step::Upgrade("n11".to_owned())));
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
