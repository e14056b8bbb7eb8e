//! Requests to a fencer, and its outputs.

use super::message::{FenceResult, Message, OperationId, Record};
use crate::executor::KillScope;
use crate::standard::{Call, Exit, RunId};
use core::time::Duration;
use serde::{Deserialize, Serialize};

/// A request to fence, unfence or reboot a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The node's name.
    pub target: String,
    /// `off`, `reboot` or `on`.
    pub action: String,
    /// For each action, whole seconds.
    pub timeout_s: u64,
    /// `priority-fencing-delay`, whole seconds; `None` = no delays at all, not even a device's own.
    pub delay_s: Option<u64>,
    /// Skips fencing if the same action succeeded within this many seconds. 0 always fences.
    pub tolerance_s: u64,
    /// The requesting client. Identical requests of different clients are merged.
    pub client: String,
    /// The target may fence itself if nobody else is there.
    pub allow_self: bool,
    /// A human confirms that the target is down: nothing runs.
    pub manual: bool,
    /// An opaque value that is returned in the [`Verdict`].
    pub token: String,
}

impl Request {
    /// A request of `client` without delay, tolerance or self-fencing.
    pub fn new(client: &str, target: &str, action: &str, timeout_s: u64) -> Self {
        Self {
            target: target.to_owned(),
            action: action.to_owned(),
            timeout_s,
            delay_s: Some(0),
            tolerance_s: 0,
            client: client.to_owned(),
            allow_self: false,
            manual: false,
            token: String::new(),
        }
    }

    /// Whether a coordinator asks, and not an administrator or another program.
    pub(super) fn is_of_controller(&self) -> bool {
        self.client.starts_with("pacemaker-controld")
    }
}

/// The answer to a [`Request`] made here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The operation that answers the request. It may be one that was under way already.
    pub operation: OperationId,
    /// From the request.
    pub target: String,
    /// From the request.
    pub action: String,
    /// From the request.
    pub client: String,
    /// From the request.
    pub token: String,
    /// The node that carried it out, or `a human`.
    pub delegate: Option<String>,
    /// The result of the fencing.
    pub result: FenceResult,
}

/// Where a message goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destination {
    /// Every fencer, the sender included, in the cluster's total order.
    All,
    /// One node.
    Peer(String),
}

/// What the driver must do, in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Run a fence agent; its end goes to [`super::Fencer::handle_exit`].
    Run(Call),
    /// Send SIGKILL to a run.
    Kill {
        /// The id of the run.
        run: RunId,
        /// Group or process.
        scope: KillScope,
    },
    /// Send a message.
    Send {
        /// The recipients.
        to: Destination,
        /// The message.
        message: Message,
    },
    /// A request made here is answered.
    Done(Verdict),
    /// An operation anywhere in the cluster is over: for the controller, alerts and tools [CT-9.11].
    Notify {
        /// The operation in its final state.
        record: Record,
        /// Several requests got this one result.
        merged: bool,
    },
    /// The answer to a device call of the executor.
    Device {
        /// The id of the call.
        run: RunId,
        /// For [`crate::executor::Executor::handle_exit`].
        exit: Exit,
    },
    /// This node must stop working at once: its own watchdog device was asked to fence it [CT-9.8].
    Panic {
        /// `off` or `reboot`.
        action: String,
    },
    /// The operation's total timeout has changed. The requester should wait at least this long.
    TimeoutUpdate {
        /// The operation.
        operation: OperationId,
        /// From now.
        total: Duration,
    },
}
