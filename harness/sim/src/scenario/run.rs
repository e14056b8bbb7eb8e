//! Runs a scenario to its end and checks the result.

use crate::checkers::{primitives, switches};
use crate::scenario::{At, Condition, Event, Invariant, Recovery, Scenario, Script, coverage};
use crate::{BuildError, Builder, Faults, Line, Simulation};
use cib_core::xml::Document;
use std::time::Duration;

/// What broke a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken {
    /// The virtual time of the failure.
    pub time: Duration,
    /// The line of the scenario file; 0 if there is none.
    pub line: usize,
    /// The safety invariant, if it is one.
    pub invariant: Option<u8>,
    /// What was seen.
    pub what: String,
}

impl Broken {
    pub(crate) fn safety_rule(time: Duration, invariant: u8, text: &str) -> Self {
        let what = format!("safety invariant {invariant} is broken: {text}");
        Broken { time, line: 0, invariant: Some(invariant), what }
    }

    /// What was seen, without the words that have a digit. Failures that differ only in times, counts and numbered
    /// names have the same signature.
    pub fn signature(&self) -> String {
        let words = self.what.lines().next().unwrap_or_default().split_whitespace();
        let mut words: Vec<&str> = words.filter(|word| !word.contains(|c: char| c.is_ascii_digit())).collect();
        words.dedup();
        words.join(" ")
    }

    /// Whether two runs have broken the same rule.
    pub fn is_like(&self, other: &Broken) -> bool {
        (self.line, self.invariant) == (other.line, other.invariant)
    }
}

/// How a run ended.
pub struct Outcome {
    /// The simulation, as it was at the end.
    pub simulation: Simulation,
    /// The first broken expectation or invariant.
    pub broken: Option<Broken>,
    /// The seed.
    pub seed: u64,
    /// The events in addition to those of the file.
    pub extra: Vec<At<Event>>,
}

impl Outcome {
    /// Whether all expectations held.
    pub fn is_ok(&self) -> bool {
        self.broken.is_none()
    }

    /// The last lines of the timeline.
    pub fn last_moments(&self, lines: usize) -> &[Line] {
        let all = self.simulation.timeline();
        &all[all.len().saturating_sub(lines)..]
    }
}

/// How to run a scenario.
#[derive(Clone, Debug, Default)]
pub struct RunOptions {
    /// Keep every line of every node's log.
    pub details: bool,
    /// Random faults in addition to the scenario's events.
    pub faults: Option<Faults>,
    /// Exactly these events in addition to the scenario's, instead of random ones.
    pub extra: Option<Vec<At<Event>>>,
    /// Whether the cluster must be settled at the end.
    pub stable_at_end: bool,
    /// The end of the run, instead of one that depends on the events.
    pub until: Option<Duration>,
}

impl Script {
    /// Runs the scenario with a seed and options.
    ///
    /// # Errors
    /// The configuration or the nodes are invalid.
    pub fn run(&self, seed: u64, options: &RunOptions) -> Result<Outcome, BuildError> {
        let scenario = &self.scenario;
        let extra = match (&options.extra, &options.faults) {
            (Some(events), _) => events.clone(),
            (None, Some(faults)) => self.draw(faults, seed, &Builder::cib(&scenario.configuration)?),
            (None, None) => Vec::new(),
        };
        let settles = options.stable_at_end || scenario.settles;
        let mut simulation = build(self, seed, options, &extra)?;
        self.check_names(&simulation)?;
        let end = options.until.unwrap_or_else(|| end_of(self, &extra));
        let marks = self.required_coverage(seed, options);
        simulation.builder.details |= !marks.is_empty();
        let mut broken = play(self, &mut simulation, end, settles);
        if !marks.is_empty() {
            broken = broken.or_else(|| coverage::unreached(marks, &simulation));
            simulation.builder.details = options.details;
            simulation.lines.retain(|line| options.details || !line.kind.is_detail());
        }
        Ok(Outcome { simulation, broken, seed, extra })
    }

    /// Builds a simulation without checking its expectations, and returns it with its end time, for callers that step
    /// through it.
    ///
    /// # Errors
    /// The configuration or the nodes are wrong.
    pub fn begin(&self, seed: u64) -> Result<(Simulation, Duration), BuildError> {
        Ok((build(self, seed, &RunOptions::default(), &[])?, end_of(self, &[])))
    }

    /// Checks names, since a rule about a resource that does not exist would never fail, or always.
    fn check_names(&self, simulation: &Simulation) -> Result<(), BuildError> {
        let Scenario { expectations, invariants, recoveries, .. } = &self.scenario;
        let expected = expectations.iter().map(|expected| (&expected.what, expected.line));
        for (condition, line) in expected.chain(invariants.iter().map(|rule| (&rule.condition, rule.line))) {
            simulation.known.condition(condition).map_err(|error| error.on(line))?;
        }
        recoveries.iter().try_for_each(|rule| simulation.known.resource(&rule.resource).map_err(|e| e.on(rule.line)))
    }

    /// The trace of a run, as a script with the same seed and all faults as explicit events.
    #[must_use]
    #[doc(alias = "trace")]
    pub fn story(&self, outcome: &Outcome, options: &RunOptions, extra: &[At<Event>]) -> Script {
        let mut trace = self.with_options(options, extra);
        trace.coverage = self.required_coverage(outcome.seed, options).to_vec();
        trace.scenario.seed = Some(outcome.seed);
        trace.scenario.until = Some(options.until.unwrap_or_else(|| end_of(self, &outcome.extra)));
        trace
    }

    fn with_options(&self, options: &RunOptions, extra: &[At<Event>]) -> Script {
        let mut script = self.clone();
        script.scenario.events.extend_from_slice(extra);
        script.scenario.settles |= options.stable_at_end;
        script
    }

    /// Draws random faults for this cluster.
    pub(crate) fn draw(&self, faults: &Faults, seed: u64, cib: &Document) -> Vec<At<Event>> {
        faults.plan(seed, &self.scenario.nodes, self.scenario.links, &primitives(cib), &switches(cib))
    }
}

/// Why a cluster that should be settled is not.
fn settle_failure(simulation: &Simulation) -> Option<Broken> {
    let (invariant, what) = simulation.unsettled()?;
    Some(Broken::safety_rule(simulation.now(), invariant, &what))
}

/// How long a settled cluster must stay settled.
const STAYS: Duration = Duration::from_secs(30);

fn build(script: &Script, seed: u64, options: &RunOptions, extra: &[At<Event>]) -> Result<Simulation, BuildError> {
    let mut builder = Builder::new(seed, script.with_options(options, extra)).details(options.details);
    if builder.script.scenario.settles && !script.without_marks {
        builder = builder.marks(last_event(script, extra));
    }
    builder.build()
}

pub(crate) fn last_event(script: &Script, extra: &[At<Event>]) -> Duration {
    let events = script.scenario.events.iter().chain(extra).map(|e| e.time);
    events.chain(script.steps.iter().map(|s| s.time)).max().unwrap_or_default()
}

/// The end of a run: as the file says, or a while after the last event or expectation.
pub(crate) fn end_of(script: &Script, extra: &[At<Event>]) -> Duration {
    let scenario = &script.scenario;
    let expectations = scenario.expectations.iter().map(|e| e.time).chain(script.confirmed.iter().map(|c| c.time));
    let last = expectations.fold(last_event(script, extra), Duration::max);
    let quiet = Duration::from_secs(if extra.is_empty() && !scenario.settles { 10 } else { 180 });
    scenario.until.unwrap_or_default().max(last + quiet)
}

/// Something that must hold at a time.
enum Expected<'s> {
    Condition(&'s Condition),
    /// The cluster was confirmed for this message format.
    Confirmed(u32),
}

/// Runs to the end, or until something is broken. A cluster that has to settle is also checked some time before the
/// end, and must stay settled.
pub(crate) fn play(script: &Script, simulation: &mut Simulation, end: Duration, settles: bool) -> Option<Broken> {
    let scenario = &script.scenario;
    let mut rest = settles.then(|| end.saturating_sub(STAYS));
    let mut watches = Vec::from_iter(scenario.recoveries.iter().map(|rule| Watch { rule, was_up: false, since: None }));
    let (mut seen, mut before) = (0, Duration::ZERO);
    let conditions = scenario.expectations.iter().map(|e| (e.time, e.line, Expected::Condition(&e.what)));
    let formats = script.confirmed.iter().map(|c| (c.time, c.line, Expected::Confirmed(c.what)));
    let mut expectations: Vec<_> = conditions.chain(formats).collect();
    expectations.sort_by_key(|(time, ..)| *time);
    let mut expectations = expectations.into_iter().peekable();
    loop {
        let due = expectations.peek().map_or(end, |(time, ..)| (*time).min(end)).min(rest.unwrap_or(end));
        while simulation.step(due) {
            let changed = std::mem::replace(&mut seen, simulation.world_changes) != simulation.world_changes;
            let broken = violated(scenario, simulation, changed, before)
                .or_else(|| watches.iter_mut().find_map(|watch| watch.inspect(simulation, changed)));
            before = simulation.now();
            if broken.is_some() {
                return broken;
            }
        }
        simulation.run_until(due);
        if rest == Some(due) {
            rest = None;
            if let Some(broken) = settle_failure(simulation) {
                return Some(broken);
            }
            continue;
        }
        match expectations.next() {
            Some((time, line, expected)) if time <= end => {
                let (holds, what) = match expected {
                    Expected::Condition(condition) => (simulation.sees(condition), condition.to_string()),
                    Expected::Confirmed(format) => {
                        (simulation.is_confirmed(format), format!("format {format} confirmed"))
                    }
                };
                if !holds {
                    let what = format!("expected by {}s: {what}", time.as_secs_f64());
                    return Some(Broken { time, line, invariant: None, what });
                }
            }
            _ => return if settles { settle_failure(simulation) } else { None },
        }
    }
}

/// Checks the conditions for the whole run. `before` is the time of the previous step.
fn violated(scenario: &Scenario, simulation: &Simulation, world_changed: bool, before: Duration) -> Option<Broken> {
    if let Some(v) = simulation.violations().first() {
        return Some(Broken::safety_rule(v.time, v.invariant, &v.text));
    }
    let now = simulation.now();
    let due = |i: &&Invariant| match i.during {
        Some((from, to)) if now < from || now > to => false,
        Some((from, _)) if before < from => true,
        _ => world_changed || !i.condition.is_about_placement(),
    };
    let broken = scenario.invariants.iter().filter(due).find(|i| simulation.sees(&i.condition) == i.never)?;
    let word = if broken.never { "never" } else { "always" };
    let what = format!("expected {word}: {}", broken.condition);
    Some(Broken { time: now, line: broken.line, invariant: None, what })
}

/// A resource that must come back in time.
struct Watch<'s> {
    rule: &'s Recovery,
    was_up: bool,
    /// Since when it is down, after it has been up.
    since: Option<Duration>,
}

impl Watch<'_> {
    fn inspect(&mut self, simulation: &Simulation, world_changed: bool) -> Option<Broken> {
        let (now, Recovery { resource, within, line }) = (simulation.now(), self.rule);
        if world_changed && simulation.sees(&Condition::Started(resource.clone(), None)) {
            (self.since, self.was_up) = (None, true);
        } else if world_changed && self.was_up {
            self.since.get_or_insert(now);
        }
        (now - self.since? > *within).then(|| {
            let what = format!("expected always: {resource} back within {}s", within.as_secs_f64());
            Broken { time: now, line: *line, invariant: None, what }
        })
    }
}
