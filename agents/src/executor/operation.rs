//! The executor's inputs and outputs.

use crate::standard::{AgentName, Call, ExecutionStatus, ExitStatus, Parameters, RunId};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The number of an accepted request. Each executor counts its own, from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId(pub u64);

/// A request to run an action of a resource's agent, once or repeatedly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// Resource id.
    pub resource: String,
    /// The resource's agent. `None` if the resource is registered already.
    pub agent: Option<AgentName>,
    /// `start`, `stop`, `monitor`, ...
    pub action: String,
    /// How long to wait after each run before the next one starts. 0: it runs once.
    pub interval_ms: u64,
    /// How long a run may take before it is killed. 0 means no limit.
    pub timeout_ms: u64,
    /// How long to wait before the first run. Later operations of the resource wait as well.
    pub start_delay_ms: u64,
    /// Instance parameters, `CRM_meta_*` and `crm_feature_set`.
    pub parameters: Arc<Parameters>,
    /// An opaque value that is returned in the reports. The coordinator puts its transition key here.
    pub token: String,
    /// Whether repeated runs are reported only when their exit status or execution status changes.
    pub changes_only: bool,
}

impl Operation {
    /// An operation that runs once, without timeout, delay or parameters. If it is made to repeat, it reports changes
    /// only.
    pub fn new(resource: impl Into<String>, agent: AgentName, action: impl Into<String>) -> Self {
        Self {
            resource: resource.into(),
            agent: Some(agent),
            action: action.into(),
            interval_ms: 0,
            timeout_ms: 0,
            start_delay_ms: 0,
            parameters: Arc::default(),
            token: String::new(),
            changes_only: true,
        }
    }

    /// Another action of the same resource, with the same parameters and timeout. It runs once.
    #[must_use]
    pub fn with_action(&self, action: impl Into<String>) -> Self {
        Self { action: action.into(), interval_ms: 0, ..self.clone() }
    }

    /// Sets one parameter.
    #[must_use]
    pub fn param(mut self, name: impl Into<String>, value: impl ToString) -> Self {
        Arc::make_mut(&mut self.parameters).insert(name.into(), value.to_string());
        self
    }

    /// Kills each run that takes longer. Zero means no limit.
    #[must_use]
    pub fn timeout(self, limit: Duration) -> Self {
        self.timeout_ms(milliseconds(limit))
    }

    /// Repeats it, with this pause between runs.
    #[must_use]
    pub fn every(self, pause: Duration) -> Self {
        self.interval_ms(milliseconds(pause))
    }

    /// Repeats it, with a pause of `ms` between runs.
    #[must_use]
    pub fn interval_ms(mut self, ms: u64) -> Self {
        self.interval_ms = ms;
        self
    }

    /// Kills each run that takes longer than `ms`.
    #[must_use]
    pub fn timeout_ms(mut self, ms: u64) -> Self {
        self.timeout_ms = ms;
        self
    }

    /// Waits `ms` before the first run.
    #[must_use]
    pub fn start_delay_ms(mut self, ms: u64) -> Self {
        self.start_delay_ms = ms;
        self
    }

    /// Sets the parameters.
    #[must_use]
    pub fn parameters(mut self, parameters: Parameters) -> Self {
        self.parameters = Arc::new(parameters);
        self
    }

    /// Sets the text that reports hand back.
    #[must_use]
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.token = token.into();
        self
    }

    /// The operation's name in histories and logs: `<resource id>_<action>_<interval in ms>` [RA-1.1].
    pub fn key(&self) -> String {
        format!("{}_{}_{}", self.resource, self.action, self.interval_ms)
    }
}

/// Rounds up, because 0 means "none".
fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
}

/// Which processes a kill reaches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KillScope {
    /// The whole process group.
    Group,
    /// Only the agent's process. Its children keep running, as `on-fail=block` requires.
    Process,
}

/// What the fencer is asked to do for a fence resource [RA-8.9].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeviceAction {
    /// Register the device, then monitor it.
    Start,
    /// Monitor the device.
    Monitor,
    /// Remove the device.
    Stop,
}

/// A call to the fencer, in place of running an agent. It is answered by [`crate::standard::Exit::Answered`] with the
/// fencer's own result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceCall {
    /// The number to answer with.
    pub run: RunId,
    /// The id of the resource, which is also the id of the device.
    pub device: String,
    /// The fence agent.
    pub agent: String,
    /// What to do.
    pub action: DeviceAction,
    /// How many seconds a monitor may take.
    pub timeout_s: u64,
    /// The parameters of the resource.
    pub parameters: Arc<Parameters>,
}

/// The result of an operation [RA-8.10].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Resource id.
    pub resource: String,
    /// The resource's agent.
    pub agent: AgentName,
    /// The action that was requested.
    pub action: String,
    /// The requested interval.
    pub interval_ms: u64,
    /// The requested timeout.
    pub timeout_ms: u64,
    /// The requested delay.
    pub start_delay_ms: u64,
    /// The request this answers; if several were merged, the latest.
    pub call: CallId,
    /// The caller's text from the request that this answers.
    pub token: String,
    /// The exit status, as the OCF standard numbers them.
    pub rc: ExitStatus,
    /// Whether it was run at all, and how that ended.
    pub status: ExecutionStatus,
    /// One line that explains it.
    pub reason: Option<String>,
    /// How long the run took. 0 for repeated runs.
    pub exec_time_ms: u64,
    /// How long it waited in the queue. 0 for repeated runs.
    pub queue_time_ms: u64,
    /// When it started, in seconds since 1970. 0 for repeated runs, except those of fence resources.
    pub last_run: u64,
    /// When the exit status last changed, in seconds since 1970. 0 if it never did.
    pub last_rc_change: u64,
    /// What the agent printed to standard error, or else to standard output.
    pub output: String,
    /// The parameters the agent was given.
    pub parameters: Arc<Parameters>,
    /// Whether the resource was unregistered while the operation ran.
    pub resource_deleted: bool,
}

impl Report {
    /// Whether the agent ran to its end and returned [`ExitStatus::OK`]. A monitor has other good answers, such as
    /// [`ExitStatus::RUNNING_PROMOTED`].
    pub fn is_ok(&self) -> bool {
        self.status == ExecutionStatus::Done && self.rc == ExitStatus::OK
    }
}

/// One line with the action, the resource, the result and its reason.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let result = if self.status == ExecutionStatus::Done { self.rc.text() } else { self.status.text() };
        write!(f, "{} {}: {result}", self.action, self.resource)?;
        self.reason.iter().try_for_each(|reason| write!(f, ": {reason}"))
    }
}

/// What the driver must do, in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Run an agent; its end goes to [`super::Executor::handle_exit`].
    Spawn(Call),
    /// Ask the fencer; its answer goes to [`super::Executor::handle_exit`].
    Device(DeviceCall),
    /// Send SIGKILL, and report the exit as usual.
    Kill {
        /// The id of the run.
        run: RunId,
        /// Group or process.
        scope: KillScope,
    },
    /// A killed process is still there after five seconds. Log a warning; there is nothing else to do [RA-8.6].
    WillNotDie {
        /// The id of the run.
        run: RunId,
        /// The key of the process's operation.
        key: String,
    },
    /// A recurring operation was requested a second time, and continues as one. Log a warning [RA-8.2].
    Merged {
        /// The operation key.
        key: String,
    },
    /// An operation's result.
    Finished(Report),
    /// An alert agent has ended. Log it if it failed.
    Alerted(super::AlertReport),
}

/// A registered resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registration {
    /// Resource id.
    pub resource: String,
    /// The resource's agent.
    pub agent: AgentName,
}

/// The result of a request to unregister.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unregistered {
    /// The resource is gone, or was never registered.
    Removed,
    /// The resource is gone, but one of its operations still runs. Its report will say `resource_deleted`.
    InProgress,
}

/// Why a request was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The resource is not registered.
    #[error("resource '{0}' is not registered")]
    UnknownResource(String),
    /// An OCF agent needs a provider.
    #[error("resource '{0}': an ocf agent needs a provider")]
    NoProvider(String),
    /// Too many operations of this resource wait already.
    #[error("resource '{resource}': {waiting} operations are already queued")]
    QueueFull {
        /// Resource id.
        resource: String,
        /// How many wait.
        waiting: usize,
    },
}

/// Why nothing was cancelled.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CancelError {
    /// The resource is not registered.
    #[error("resource '{0}' is not registered")]
    UnknownResource(String),
    /// There is no such operation, or it runs once and has begun.
    #[error("operation '{0}' is neither waiting nor recurring")]
    NothingToCancel(String),
}
