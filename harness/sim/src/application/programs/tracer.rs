//! Finds the injection points of programs, and interrupts a process at those that have a fault.
//!
//! A process alternates between its member and its tasks, which run until all of them wait. The moments before and
//! after the tasks run are its *steps*. They are numbered for each node, and equal runs have equal numbers.

use super::injection::Injection;
use crate::runner::determinism::Recording;
use crate::{NodeIx, Simulation};
use harness_fleet::{CallSite, Stepped, Trace};
use std::fmt;
use std::time::Duration;
use testnet::tasks::Tasks;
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
}

impl Moment {
    /// Whether it looks like a wait for another system, such as a database.
    pub(crate) fn is_request(self) -> bool {
        matches!(self, Moment::Awaits { number, short, is_brief } if number < short || is_brief)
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
            Moment::Awaits { .. } => self.after.map(|(site, _)| site),
        }
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.moment {
            Moment::Calls(site) => write!(f, "in {site}")?,
            Moment::Sends(site, _) => write!(f, "while {site} is in flight")?,
            Moment::Returns((site, result)) => write!(f, "just before {site} returns ({result})")?,
            Moment::Awaits { .. } => write!(f, "at an await")?,
        }
        // That call may belong to another task or branch.
        self.after.map_or(Ok(()), |(site, result)| write!(f, "; its last call was {site} ({result})"))
    }
}

/// A process has reached a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Visit {
    pub(crate) time: Duration,
    pub(crate) node: NodeIx,
    pub(crate) step: u64,
    pub(crate) point: Point,
    /// Of the requests that it has made so far.
    digest: u64,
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
        let (one, other) = one.iter().zip(other).find(|(one, other)| one != other)?;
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
        let (ran, trace) = Trace::record(self.tracer.with_digests, || tasks.run(now));
        self.progress().digest = self.progress().digest.rotate_left(1) ^ trace.digest.unwrap_or(0);
        // What the member wakes is inside a call, unless that returns.
        if ran && !is_woken_by_member || !trace.calls.is_empty() {
            self.ran(trace, member.services().map(Services::position) < self.newest);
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
    fn visit(&mut self, is_next: bool, after: Option<Returned>, moment: Moment) {
        let (step, progress) = &self.tracer.nodes[self.node];
        let digest = progress.digest;
        let point = Point { version: (progress.version, self.other_versions), after, moment };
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
        let (version, digest) = ((self.progress().version, self.other_versions), self.progress().digest);
        for (number, &(time, step)) in
            [0, last.div_ceil(2), last].into_iter().filter_map(|at| inputs.get(at)).enumerate()
        {
            let point = Point { version, after: None, moment: Moment::Sends(site, number as u8) };
            self.tracer.visits.push(Visit { time, node: self.node, step, point, digest });
        }
    }

    /// Code of the programs has run, after the last step. `is_stale`: another replica is ahead.
    fn ran(&mut self, trace: Trace, is_stale: bool) {
        self.wait_ends();
        let (mut begun, mut last) = (Vec::new(), None);
        for (site, result) in trace.calls {
            let Some(result) = result else {
                begun.push(site);
                continue;
            };
            let returned = (site, if is_stale && result == CallSite::READ[0] { CallSite::READ[1] } else { result });
            match begun.iter().position(|it| *it == site) {
                Some(at) => drop(begun.remove(at)),
                None => self.visit(false, None, Moment::Returns(returned)),
            }
            self.tracer.returned.push(returned);
            self.write_returns(site);
            last = Some(returned);
        }
        let progress = self.progress();
        // `run` is not what the program waits for, but only encloses it.
        let enclosing = begun.extract_if(.., |site| site.is_enclosing).last().map(|site| (site, "running"));
        progress.last = last.or(progress.last).or(enclosing);
        let writes = begun.iter().filter(|site| site.is_write);
        progress.writes.extend(writes.map(|&site| (site, Vec::new())));
        if last.is_some() || enclosing.is_some() || !begun.is_empty() {
            progress.awaits.0.clear();
        }
        if begun.is_empty() {
            self.wait_begins();
        }
        begun.into_iter().for_each(|site| self.visit(true, last, Moment::Calls(site)));
    }

    fn wait_begins(&mut self) {
        let (visit, time, progress) = (self.tracer.visits.len(), self.time, self.progress());
        let (after, number) = (progress.last, progress.awaits.0.len() as u8);
        progress.awaits.0.extend((number < AWAITS).then_some(visit));
        progress.awaits.1 = time;
        self.visit(true, after, Moment::Awaits { number, short: number, is_brief: false });
    }

    fn wait_ends(&mut self) {
        let (sequence, since) = &mut self.tracer.nodes[self.node].1.awaits;
        let waited = self.time - *since;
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
