//! Finds the injection points of programs, and interrupts a process at those that have a fault.
//!
//! A process alternates between its member and its tasks, which run until all of them wait. The moments before and
//! after the tasks run are its *steps*. They are numbered for each node, and equal runs have equal numbers.

use super::injection::{Fault, Injection, Target};
use crate::runner::determinism::Recording;
use crate::{NodeIx, Simulation};
use harness_fleet::{CallSite, Stepped, Trace};
use std::fmt;
use std::time::Duration;
use testnet::tasks::{Activity, Late, Tasks};
use totem_core::services::{Position, Services};

/// A write that takes more inputs of its member than this has waited for something else.
const INPUTS: usize = 32;
/// Later awaits of a sequence are one point.
const AWAITS: u8 = 16;
/// A wait that is over within this time is easy to miss.
const SHORT: Duration = Duration::from_millis(25);
/// Up to this time, a wait is more likely a request to another system than a pause. The fleet's own pauses are longer.
const BRIEF: Duration = Duration::from_millis(150);

/// A call with its result.
pub(crate) type Returned = (CallSite, &'static str);

/// Where a process is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Moment {
    /// It has made a call, which its member has not seen yet.
    Calls(CallSite),
    /// A write is in flight: at the first (0), middle (1) or last (2) input of its member before it ends.
    Sends(CallSite, u8),
    /// The call is over, and the program has not seen the result yet.
    Returns(Returned),
    /// A task is at another await: this one of a sequence of so many short waits, or the long one that ends it. These
    /// awaits have no location, so the length of the sequence tells one path through the code from another.
    /// `is_brief`: the long wait is over within [`BRIEF`].
    Awaits { number: u8, short: u8, is_brief: bool },
    /// Another task has woken a program.
    Wakes,
    /// A task spawns another.
    Spawns,
    /// Several tasks run and one makes a call, so another may begin a wait that is no [`Awaits`](Self::Awaits).
    AwaitsBesideCall,
}

impl Moment {
    /// Whether it looks like a wait for another system, such as a database.
    pub(crate) fn is_request(self) -> bool {
        matches!(self, Moment::Awaits { number, short, is_brief } if number < short || is_brief)
    }

    /// Whether it lies between two steps, where only a delay is possible.
    fn is_between_steps(self) -> bool {
        matches!(self, Moment::Wakes | Moment::Spawns | Moment::AwaitsBesideCall)
    }

    /// The delay that is possible there.
    fn delay(self) -> Option<Fault> {
        match self {
            Moment::Calls(_) | Moment::Returns(_) => Some(Fault::SlowCall),
            Moment::Sends(..) => None,
            Moment::Awaits { .. } | Moment::AwaitsBesideCall => Some(Fault::SlowWait),
            Moment::Wakes => Some(Fault::LateWakeUp),
            Moment::Spawns => Some(Fault::LateStart),
        }
    }
}

/// An injection point: a moment that recurs, on any node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Point {
    /// The version of the process, and how many nodes have another one.
    pub(crate) version: (u32, usize),
    /// The call that has led there.
    pub(crate) after: Option<Returned>,
    pub(crate) moment: Moment,
}

impl Point {
    /// The call that is closest to it.
    pub(crate) fn site(&self) -> Option<CallSite> {
        match self.moment {
            Moment::Calls(site) | Moment::Sends(site, _) | Moment::Returns((site, _)) => Some(site),
            _ => self.after.map(|(site, _)| site),
        }
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.moment {
            Moment::Calls(site) => write!(f, "in {site}")?,
            Moment::Sends(site, _) => write!(f, "while {site} is in flight")?,
            Moment::Returns((site, result)) => write!(f, "just before {site} returns ({result})")?,
            Moment::Awaits { .. } | Moment::AwaitsBesideCall => write!(f, "at an await")?,
            Moment::Wakes => write!(f, "when another task wakes it")?,
            Moment::Spawns => write!(f, "at its start")?,
        }
        // That call may belong to another task or branch.
        self.after.map_or(Ok(()), |(site, result)| write!(f, "; its last call was {site} ({result})"))
    }
}

/// A process has reached a point.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Visit {
    pub(crate) time: Duration,
    pub(crate) node: NodeIx,
    pub(crate) step: u64,
    pub(crate) point: Point,
    /// Of the requests that it has made so far.
    digest: u64,
    /// What a delay must hit, or the first of so many `candidates`.
    target: Target,
    pub(crate) candidates: u32,
    /// Whether the process has other tasks, or waits for other calls.
    pub(crate) is_concurrent: bool,
}

impl Visit {
    /// A fault there. A delay hits this one of the candidates.
    pub(crate) fn injection(&self, fault: Fault, millis: u32, candidate: u32) -> Injection {
        let injection = Injection { node: self.node, step: self.step, fault, millis, target: Target::default() };
        if !fault.is_delay() {
            return injection;
        }
        // A delay is set up before the tasks run.
        let has_run = matches!(self.point.moment, Moment::Calls(_) | Moment::Awaits { .. });
        let target = Target { number: self.target.number + candidate, ..self.target };
        Injection { step: self.step - u64::from(has_run), target, ..injection }
    }

    /// Whether the fault is at this visit.
    pub(crate) fn has(&self, injection: Injection) -> bool {
        let (Injection { fault, millis, .. }, moment) = (injection, self.point.moment);
        let is_possible = if fault.is_delay() { moment.delay() == Some(fault) } else { !moment.is_between_steps() };
        is_possible && (0..self.candidates).any(|candidate| self.injection(fault, millis, candidate) == injection)
    }
}

/// What is known of one process.
#[derive(Default)]
struct Progress {
    version: u32,
    last: Option<Returned>,
    digest: u64,
    /// The writes that have not returned, with the time and step of each input since.
    writes: Vec<(CallSite, Vec<(Duration, u64)>)>,
    /// The visits of its present sequence of other awaits, and the time of the last one.
    awaits: (Vec<usize>, Duration),
}

#[derive(Default)]
pub(crate) struct Tracer {
    /// The faults that are still to come, in reverse order.
    planned: Vec<Injection>,
    /// The one at which a process has just been interrupted.
    pub(super) due: Option<Injection>,
    /// The delays that have just begun.
    pub(super) delays: Vec<Injection>,
    /// All that have begun, with their times.
    pub(crate) injected: Vec<(Duration, Injection)>,
    with_digests: bool,
    nodes: Vec<(u64, Progress)>,
    pub(crate) visits: Vec<Visit>,
    /// The results of all calls.
    pub(crate) returned: Vec<Returned>,
    /// Whether a process has started without a state directory.
    pub(crate) is_volatile: bool,
}

impl Tracer {
    pub(super) fn process_starts(&mut self, node: NodeIx, version: u32, has_state_dir: bool) {
        self.is_volatile |= !has_state_dir;
        self.nodes[node].1 = Progress { version, ..Progress::default() };
    }
}

impl Simulation {
    /// Traces the programs, and injects these faults. Call it before the first step.
    pub(crate) fn trace_programs(&mut self, injections: &[Injection], recording: Recording) {
        if recording == Recording::Events {
            self.log_programs();
        }
        let with_digests = recording >= Recording::Requests;
        let (planned, nodes) =
            (injections.iter().rev().copied().collect(), self.hosts.iter().map(|_| Default::default()));
        self.programs.tracer = Some(Tracer { planned, with_digests, nodes: nodes.collect(), ..Tracer::default() });
    }

    /// The first call in which the programs of two traced runs differ.
    pub(crate) fn first_different_call(&self, other: &Simulation) -> Option<String> {
        let (one, other) = (&self.programs.tracer.as_ref()?.visits, &other.programs.tracer.as_ref()?.visits);
        // The order of polls within a step may differ as long as that has no effect.
        let [one, other] = [one, other].map(|all| all.iter().filter(|visit| !visit.point.moment.is_between_steps()));
        let key = |visit: &Visit| (visit.time, visit.node, visit.step, visit.point, visit.digest);
        let (one, other) = one.zip(other).find(|(one, other)| key(one) != key(other))?;
        let [first, second] = [one, other].map(|Visit { time, node, point, .. }| {
            format!("{} is {point} at {:.3}s", self.hosts[*node].name, time.as_secs_f64())
        });
        Some(match (first == second, one.digest == other.digest) {
            (true, false) => format!("{first}, with different keys or values in each run"),
            (true, true) => format!("{first}, and waits for a different time in each run"),
            (false, _) => format!("in one run {first}, in another {second}"),
        })
    }
}

/// The tracer, while one process runs.
pub(super) struct Probe<'a> {
    pub(super) tracer: &'a mut Tracer,
    pub(super) node: NodeIx,
    pub(super) time: Duration,
    /// The last change that any member knows to be committed.
    pub(super) newest: Option<Position>,
    /// How many nodes have another version than this one.
    pub(super) other_versions: usize,
}

impl Probe<'_> {
    /// As [`Tasks::run`], unless the process is interrupted. `has_settled`: its member has just run.
    pub(super) fn run(
        &mut self,
        tasks: &mut Tasks,
        member: &Stepped,
        now: Duration,
        has_settled: bool,
        notified: bool,
    ) -> bool {
        if has_settled {
            self.had_input();
        }
        if self.step() {
            return false;
        }
        let is_woken_by_member = notified && tasks.is_woken();
        let mut trace = Trace::new(self.tracer.with_digests);
        self.delay(tasks, &mut trace);
        let (ran, trace) = trace.record(|| tasks.run(now));
        self.progress().digest = self.progress().digest.rotate_left(1) ^ trace.digest.unwrap_or(0);
        // What the member wakes is inside a call, unless that returns.
        if ran && !is_woken_by_member || !trace.calls.is_empty() {
            self.ran(trace, tasks, member.services().map(Services::position) < self.newest);
        }
        if ran {
            self.visit_between_steps(&tasks.activity);
        }
        ran && !self.step()
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.tracer.due.is_some()
    }

    /// Counts a step, and returns whether the process is interrupted there.
    fn step(&mut self) -> bool {
        self.tracer.nodes[self.node].0 += 1;
        self.tracer.due = self.take_planned(false);
        self.tracer.due.is_some()
    }

    /// Takes the next fault, if it is of this kind and for this step.
    fn take_planned(&mut self, is_delay: bool) -> Option<Injection> {
        let here = (self.node, self.tracer.nodes[self.node].0, is_delay);
        let injection = self.tracer.planned.pop_if(|next| (next.node, next.step, next.fault.is_delay()) == here)?;
        self.tracer.injected.push((self.time, injection));
        Some(injection)
    }

    /// Sets up the delay of this step, if it has one.
    fn delay(&mut self, tasks: &mut Tasks, trace: &mut Trace) {
        let Some(injection) = self.take_planned(true) else { return };
        let (Target { number, line }, length) = (injection.target, injection.length());
        match injection.fault {
            Fault::SlowCall => trace.delay(line, number, length),
            Fault::LateWakeUp => tasks.delay(Late::WakeUp(number), length),
            _ => tasks.delay(Late::Created(number), length),
        }
        self.tracer.delays.push(injection);
    }

    fn progress(&mut self) -> &mut Progress {
        &mut self.tracer.nodes[self.node].1
    }

    /// Notes a visit at the last step, or with `is_next` at the coming one.
    fn visit(&mut self, is_next: bool, after: Option<Returned>, moment: Moment, target: Target) -> &mut Visit {
        let step = self.tracer.nodes[self.node].0 + u64::from(is_next);
        self.visit_at((self.time, step), after, moment, target)
    }

    fn visit_at(&mut self, at: (Duration, u64), after: Option<Returned>, moment: Moment, target: Target) -> &mut Visit {
        let ((time, step), &mut Progress { version, digest, .. }) = (at, self.progress());
        let (node, point) = (self.node, Point { version: (version, self.other_versions), after, moment });
        let visit = Visit { time, node, step, point, digest, target, candidates: 1, is_concurrent: false };
        self.tracer.visits.push_mut(visit)
    }

    fn visit_between_steps(&mut self, activity: &Activity) {
        let wake_ups = (0..activity.wake_ups).map(|number| (Moment::Wakes, number));
        for (moment, number) in wake_ups.chain(activity.spawning.iter().map(|&number| (Moment::Spawns, number))) {
            let after = self.progress().last;
            self.visit(false, after, moment, Target { number, line: 0 });
        }
    }

    /// The member has had an input. The next step follows it.
    fn had_input(&mut self) {
        let (step, progress) = &mut self.tracer.nodes[self.node];
        progress.writes.retain(|(_, inputs)| inputs.len() < INPUTS);
        progress.writes.iter_mut().for_each(|(_, inputs)| inputs.push((self.time, *step + 1)));
    }

    fn write_returns(&mut self, site: CallSite) {
        let writes = &mut self.progress().writes;
        let Some((_, inputs)) = writes.iter().position(|(it, _)| *it == site).map(|at| writes.remove(at)) else {
            return;
        };
        // The very last input has ended it.
        let last = inputs.len().saturating_sub(2);
        for (number, &at) in [0, last.div_ceil(2), last].into_iter().filter_map(|at| inputs.get(at)).enumerate() {
            self.visit_at(at, None, Moment::Sends(site, number as u8), Target::default());
        }
    }

    /// Code of the programs has run, after the last step. `is_stale`: another replica is ahead.
    fn ran(&mut self, trace: Trace, tasks: &Tasks, is_stale: bool) {
        self.wait_ends();
        let (mut begun, mut last) = (Vec::new(), None);
        for (site, result, number) in trace.calls {
            let target = Target { number, line: site.location.line() };
            let Some(result) = result else {
                begun.push((site, target));
                continue;
            };
            let returned = (site, if is_stale && result == CallSite::READ[0] { CallSite::READ[1] } else { result });
            match begun.iter().position(|(it, _)| *it == site) {
                Some(at) => drop(begun.remove(at)),
                None => _ = self.visit(false, None, Moment::Returns(returned), target),
            }
            self.tracer.returned.push(returned);
            self.write_returns(site);
            last = Some(returned);
        }
        let progress = self.progress();
        // `run` is not what the program waits for, but only encloses it.
        let enclosing = begun.extract_if(.., |(site, _)| site.is_enclosing).last().map(|(site, _)| (site, "running"));
        progress.last = last.or(progress.last).or(enclosing);
        let writes = begun.iter().filter(|(site, _)| site.is_write);
        progress.writes.extend(writes.map(|&(site, _)| (site, Vec::new())));
        if last.is_some() || enclosing.is_some() || !begun.is_empty() {
            progress.awaits.0.clear();
        }
        if begun.is_empty() {
            let visit = self.wait_begins();
            // Tokio does not say which poll has set a timer.
            visit.candidates = tasks.activity.polls.max(1);
            visit.is_concurrent = tasks.count() > 1 || !trace.waiting.is_empty();
        } else if tasks.activity.polls > 1 {
            self.visit(false, last, Moment::AwaitsBesideCall, Target::default()).candidates = tasks.activity.polls;
        }
        let is_concurrent = tasks.count() > 1 || trace.waiting.len().max(begun.len()) > 1;
        for (site, target) in begun {
            self.visit(true, last, Moment::Calls(site), target).is_concurrent = is_concurrent;
        }
    }

    fn wait_begins(&mut self) -> &mut Visit {
        let (visit, time, progress) = (self.tracer.visits.len(), self.time, self.progress());
        let (after, number) = (progress.last, progress.awaits.0.len() as u8);
        progress.awaits.0.extend((number < AWAITS).then_some(visit));
        progress.awaits.1 = time;
        self.visit(true, after, Moment::Awaits { number, short: number, is_brief: false }, Target::default())
    }

    fn wait_ends(&mut self) {
        let (sequence, since) = &mut self.tracer.nodes[self.node].1.awaits;
        // A wait that a fault has lengthened must not split its sequence, or the rest would look like new code.
        let lengthened = self.tracer.injected.last().filter(|(time, it)| (*time, it.node) == (*since, self.node));
        let waited = (self.time - *since).saturating_sub(lengthened.map_or(Duration::ZERO, |(_, it)| it.hangs_for()));
        if waited > SHORT {
            let last = sequence.last().map(|&visit| &mut self.tracer.visits[visit].point.moment);
            if let Some(Moment::Awaits { is_brief, .. }) = last {
                *is_brief = waited <= BRIEF;
            }
            sequence.clear();
        }
        for &visit in sequence.iter() {
            if let Moment::Awaits { short, .. } = &mut self.tracer.visits[visit].point.moment {
                *short = sequence.len() as u8;
            }
        }
    }
}
