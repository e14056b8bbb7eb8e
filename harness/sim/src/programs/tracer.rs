//! Finds the injection points of programs, and interrupts a process at those that have a fault.
//!
//! A process alternates between its member and its tasks, which run until all of them wait. The moments before and after
//! the tasks run are its *steps*. They are numbered for each node, and equal runs have equal numbers.

use super::injection::Injection;
use super::tasks::{TICK, Tasks};
use crate::{NodeIx, Simulation};
use harness_fleet::{CallSite, Stepped, Trace};
use std::fmt;
use std::time::Duration;
use totem_core::services::{Position, Services};

/// How many inputs of a member after a write are points. By then the write has been sent.
const INPUTS: u8 = 4;
/// Later awaits after a call are one point.
const AWAITS: u8 = 3;
/// A wait that is over within this time is unlike a longer one, and easy to miss.
const SHORT: Duration = Duration::from_millis(25);

/// A call with its result.
pub(crate) type Returned = (CallSite, &'static str);

/// Where a process is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Moment {
    /// It has made a call, which its member has not seen yet.
    Calls(CallSite),
    /// Its member has had so many inputs since the call.
    Sends(CallSite, u8),
    /// The call is over, and the program has not seen the result yet.
    Returns(Returned),
    /// It is at another await, with this number since the last call.
    Awaits { number: u8, is_short: bool },
    /// So many timer ticks later. Tokio does not show the awaits of spawned tasks.
    Ticks(u8),
}

/// An injection point: a moment that recurs, on any node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Point {
    pub(crate) version: u32,
    /// The call that has led there.
    pub(crate) after: Option<Returned>,
    pub(crate) moment: Moment,
}

impl Point {
    /// The call that is closest to it.
    pub(crate) fn site(&self) -> Option<CallSite> {
        match self.moment {
            Moment::Calls(site) | Moment::Sends(site, _) | Moment::Returns((site, _)) => Some(site),
            Moment::Awaits { .. } | Moment::Ticks(_) => self.after.map(|(site, _)| site),
        }
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.moment {
            Moment::Calls(site) => write!(f, "in {site}")?,
            Moment::Sends(site, _) => write!(f, "while {site} is in flight")?,
            Moment::Returns((site, result)) => write!(f, "just before {site} returns ({result})")?,
            Moment::Awaits { .. } | Moment::Ticks(_) => write!(f, "at an await")?,
        }
        self.after.map_or(Ok(()), |(site, result)| write!(f, " after {site} ({result})"))
    }
}

/// A process has reached a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Visit {
    pub(crate) time: Duration,
    pub(crate) node: NodeIx,
    pub(crate) step: u64,
    pub(crate) point: Point,
    /// Of the requests that it has just made.
    digest: Option<u64>,
}

/// What is known of one process.
#[derive(Default)]
struct Progress {
    version: u32,
    last: Option<Returned>,
    /// A write that has not returned, and the inputs since.
    write: Option<(CallSite, u8)>,
    awaits: u8,
    /// The timer ticks since it has last run, and the time of the last one.
    ticks: (u8, Duration),
    /// Its last visit, if that is at another await.
    waiting: Option<usize>,
}

#[derive(Default)]
pub(crate) struct Tracer {
    /// The faults that are still to come, in reverse order.
    planned: Vec<Injection>,
    /// The one at which a process has just been interrupted.
    pub(super) due: Option<Injection>,
    /// The others, with their times.
    pub(crate) injected: Vec<(Duration, Injection)>,
    with_digests: bool,
    nodes: Vec<(u64, Progress)>,
    pub(crate) visits: Vec<Visit>,
    /// The results of all calls.
    pub(crate) returned: Vec<Returned>,
}

impl Tracer {
    pub(super) fn process_starts(&mut self, node: NodeIx, version: u32) {
        self.nodes[node].1 = Progress { version, ..Progress::default() };
    }
}

impl Simulation {
    /// Traces the programs, and injects these faults. Call it before the first step.
    pub(crate) fn trace_programs(&mut self, injections: &[Injection], with_digests: bool) {
        let (planned, nodes) =
            (injections.iter().rev().copied().collect(), self.hosts.iter().map(|_| Default::default()));
        self.programs.tracer = Some(Tracer { planned, with_digests, nodes: nodes.collect(), ..Tracer::default() });
    }

    /// The first call in which the programs of two traced runs differ.
    pub(crate) fn first_different_call(&self, other: &Simulation) -> Option<String> {
        let (one, other) = (&self.programs.tracer.as_ref()?.visits, &other.programs.tracer.as_ref()?.visits);
        let (one, other) = one.iter().zip(other).find(|(one, other)| one != other)?;
        let [first, second] = [one, other].map(|Visit { time, node, point, .. }| {
            format!("{} is {point} at {:.3}s", self.hosts[*node].name, time.as_secs_f64())
        });
        Some(match (first == second, one.digest == other.digest) {
            (true, false) => format!("{first}, with other keys or values in each run"),
            (true, true) => format!("{first}, and waits for another time in each run"),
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
        let polls = tasks.polls();
        let (ran, trace) = Trace::record(self.tracer.with_digests, || tasks.run(now, notified));
        if ran {
            let is_stale = member.services().map(Services::position) < self.newest;
            self.ran(trace, tasks.polls() != polls, is_stale);
        }
        ran && !self.step()
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.tracer.due.is_some()
    }

    /// Counts a step, and returns whether the process is interrupted there.
    fn step(&mut self) -> bool {
        let (tracer, node) = (&mut *self.tracer, self.node);
        tracer.nodes[node].0 += 1;
        tracer.due = tracer.planned.pop_if(|next| (next.node, next.step) == (node, tracer.nodes[node].0));
        tracer.injected.extend(tracer.due.map(|injection| (self.time, injection)));
        tracer.due.is_some()
    }

    fn progress(&mut self) -> &mut Progress {
        &mut self.tracer.nodes[self.node].1
    }

    /// Notes a visit at the last step, or with `is_next` at the coming one.
    fn visit(&mut self, is_next: bool, after: Option<Returned>, moment: Moment, digest: Option<u64>) {
        let (step, progress) = &self.tracer.nodes[self.node];
        let point = Point { version: progress.version, after, moment };
        self.tracer.visits.push(Visit {
            time: self.time,
            node: self.node,
            step: step + u64::from(is_next),
            point,
            digest,
        });
    }

    /// The member has had an input. The next step follows it.
    fn had_input(&mut self) {
        if let Some((site, inputs)) = self.progress().write.take().filter(|(_, inputs)| *inputs < INPUTS) {
            self.progress().write = Some((site, inputs + 1));
            self.visit(true, None, Moment::Sends(site, inputs), None);
        }
    }

    /// The tasks have run, after the last step. `was_polled`: a program's own task has. `is_stale`: another replica is
    /// ahead.
    fn ran(&mut self, trace: Trace, was_polled: bool, is_stale: bool) {
        if !was_polled && !trace.polled {
            return self.tick();
        }
        let time = self.time;
        if let Some(visit) = self.progress().waiting.take().map(|at| &mut self.tracer.visits[at])
            && let Moment::Awaits { is_short, .. } = &mut visit.point.moment
        {
            *is_short = time - visit.time <= SHORT;
        }
        let (mut begun, mut last) = (Vec::new(), None);
        for (site, result) in trace.calls {
            let Some(result) = result else {
                begun.push(site);
                continue;
            };
            let returned = (site, if is_stale && result == CallSite::READ[0] { CallSite::READ[1] } else { result });
            match begun.iter().position(|it| *it == site) {
                Some(at) => drop(begun.remove(at)),
                None => self.visit(false, None, Moment::Returns(returned), None),
            }
            self.tracer.returned.push(returned);
            self.progress().write.take_if(|(write, _)| *write == site);
            last = Some(returned);
        }
        let progress = self.progress();
        progress.awaits = if last.is_some() { 0 } else { AWAITS.min(progress.awaits + 1) };
        (progress.last, progress.ticks) = (last.or(progress.last), (0, time));
        if let Some(&write) = begun.iter().rfind(|site| site.results.contains(&"unknown")) {
            progress.write = Some((write, 0));
        }
        if begun.is_empty() {
            let (after, number) = (progress.last, progress.awaits);
            self.progress().waiting = Some(self.tracer.visits.len());
            self.visit(true, after, Moment::Awaits { number, is_short: false }, trace.digest);
        }
        begun.into_iter().for_each(|site| self.visit(true, last, Moment::Calls(site), trace.digest));
    }

    /// Spawned tasks may have run.
    fn tick(&mut self) {
        let time = self.time;
        let progress = self.progress();
        if time >= progress.ticks.1 + TICK / 2 {
            progress.ticks = (AWAITS.min(progress.ticks.0 + 1), time);
            let (after, number) = (progress.last, progress.ticks.0);
            self.visit(true, after, Moment::Ticks(number), None);
        }
    }
}
