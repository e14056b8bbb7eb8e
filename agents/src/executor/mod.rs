//! The per-node operation queue: recurring monitors, timeouts, cancel, results.
//!
//! [`Executor`] decides when an agent runs and interprets its exit; a driver runs it. The driver performs each
//! [`Output`] in order:
//!
//! - [`Output::Spawn`]: start the process or model, and report its exit with [`Executor::handle_exit`].
//! - [`Output::Kill`]: kill it, and still report the exit once it is reaped.
//! - [`Output::Device`]: pass it to the fencer.
//! - [`Output::Finished`]: pass it to the controller.
//!
//! After every input, drain [`Executor::poll_output`]. Then call [`Executor::handle_timeout`] no later than
//! [`Executor::poll_timeout`].
//!
//! Per resource, one operation at a time, in the order of request [RA-8.1]; a recurring operation repeats *interval*
//! after its own end until it is cancelled or its resource is stopped, whatever its results are [RA-8.4].
//!
//! ```
//! use agents::executor::{Executor, Operation, Options, Output};
//! use agents::standard::{AgentName, Exit};
//! use core::time::Duration;
//!
//! let mut executor = Executor::new(Options::default());
//! let start = Operation::new("db", AgentName::ocf("pacemaker", "Dummy"), "start").timeout_ms(20_000);
//! executor.request(Duration::ZERO, start).unwrap();
//! let Some(Output::Spawn(call)) = executor.poll_output() else { panic!("an idle resource starts at once") };
//! executor.handle_exit(Duration::from_millis(80), call.run, Exit::code(0));
//! let Some(Output::Finished(report)) = executor.poll_output() else { panic!("its end is reported") };
//! assert_eq!((report.rc.0, report.exec_time_ms), (0, 80));
//! ```

mod alert;
mod cancel;
mod device;
mod finish;
mod operation;
mod orphan;
mod presence;
mod queue;
mod registry;
mod retry;
mod status;
#[cfg(test)]
mod tests;
mod timers;
mod unit;

pub use alert::AlertReport;
pub use operation::{
    CallId, CancelError, DeviceAction, DeviceCall, KillScope, Operation, Output, Registration, Report, RequestError,
    Unregistered,
};
pub use orphan::Orphan;
pub use retry::ToleratedTimeout;
pub use status::{OperationStatus, ResourceStatus, Stage as StageStatus, Status};

use crate::standard::{Exit, RunId};
use core::time::Duration;
use queue::{Op, OpKey, Resource};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use timers::Timer;

/// How much of an agent's standard output, and of its standard error, is kept [RA-8.5].
pub const OUTPUT_LIMIT: usize = 10 * 1024 * 1024;

/// The configuration of an [`Executor`].
#[derive(Debug, Clone)]
pub struct Options {
    /// Unix time in seconds at which `now` is zero.
    pub epoch_at_origin: u64,
    /// How many agents may run at one instant; `None` (the specified behaviour) leaves the limit to the coordinator
    /// [RA-8.11].
    pub parallel_limit: Option<usize>,
    /// How many operations may wait for one resource.
    pub queue_limit: usize,
    /// The maximum number of concurrent alert agents. Further alerts are dropped.
    pub alert_limit: usize,
    /// The cluster software version that is passed to alert agents.
    pub version: String,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            epoch_at_origin: 0,
            parallel_limit: None,
            queue_limit: 1024,
            alert_limit: 256,
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }
}

/// The executor of one node.
#[derive(Clone, Debug)]
pub struct Executor {
    options: Options,
    /// The call ID counter, shared by all kinds of calls.
    next_call: u64,
    next_run: u64,
    next_op: u64,
    resources: BTreeMap<String, Resource>,
    ops: BTreeMap<OpKey, Op>,
    /// Which operation a live run belongs to.
    runs: BTreeMap<RunId, OpKey>,
    /// The run that each resource id has in flight: at most one, even across a new registration of the id.
    in_flight: BTreeMap<String, RunId>,
    /// The resources of adopted runs.
    orphans: BTreeMap<RunId, String>,
    /// Operations that were to start while another of their resource was in flight, in order of arrival.
    blocked: VecDeque<OpKey>,
    alerts: BTreeMap<RunId, alert::Running>,
    alert_sequence: u64,
    timers: BTreeSet<(Duration, Timer)>,
    outputs: VecDeque<Output>,
    tolerated: VecDeque<ToleratedTimeout>,
}

impl Executor {
    /// An executor with nothing registered.
    pub fn new(options: Options) -> Self {
        Self {
            options,
            next_call: 1,
            next_run: 1,
            next_op: 1,
            resources: BTreeMap::new(),
            ops: BTreeMap::new(),
            runs: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            orphans: BTreeMap::new(),
            blocked: VecDeque::new(),
            alerts: BTreeMap::new(),
            alert_sequence: 0,
            timers: BTreeSet::new(),
            outputs: VecDeque::new(),
            tolerated: VecDeque::new(),
        }
    }

    /// Sets the Unix time that corresponds to `now`. Call it when the wall clock changes.
    pub fn set_calendar(&mut self, now: Duration, epoch: u64) {
        self.options.epoch_at_origin = epoch.saturating_sub(now.as_secs());
    }

    /// Accepts an operation [RA-8.2]: the answer is its call id, its result follows as [`Output::Finished`]. An
    /// operation that names its agent registers the resource where that is unknown.
    ///
    /// # Errors
    /// The resource is unknown, the agent is incomplete, or too many operations wait. Nothing has changed then.
    pub fn request(&mut self, now: Duration, operation: Operation) -> Result<CallId, RequestError> {
        if operation.action == "stop" {
            self.kill_orphans_of(&operation.resource);
        }
        self.accept(now, operation)
    }

    /// Handles the exit of a run. Runs that are no longer awaited are ignored.
    pub fn handle_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        if let Some(op) = self.runs.remove(&run) {
            self.reaped(now, op, exit);
            self.drain_blocked(now);
        } else if self.orphans.remove(&run).is_some() {
            self.timers.retain(|(_, timer)| *timer != Timer::Orphan(run));
            self.drain_blocked(now);
        } else {
            self.alert_ended(run, exit);
        }
    }

    /// Handles all timers that are due.
    pub fn handle_timeout(&mut self, now: Duration) {
        while let Some(&(at, timer)) = self.timers.first() {
            if at > now {
                break;
            }
            self.timers.pop_first();
            self.fire(now, timer);
        }
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`Self::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.timers.first().map(|&(at, _)| at)
    }

    fn take_run(&mut self) -> RunId {
        let run = RunId(self.next_run);
        self.next_run += 1;
        run
    }

    fn epoch(&self, now: Duration) -> u64 {
        self.options.epoch_at_origin.saturating_add(now.as_secs())
    }
}
