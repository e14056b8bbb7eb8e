//! Messages between fencers [CT-9.15].

use crate::standard::{ExecutionStatus, ExitStatus};
use serde::{Deserialize, Serialize};

/// Names a fencing operation in the whole cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OperationId(pub String);

/// How a fencing operation, or one action of one device, ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceResult {
    /// The agent's exit status.
    pub rc: ExitStatus,
    /// The execution status.
    pub status: ExecutionStatus,
    /// One line that explains it.
    pub reason: Option<String>,
    /// What the agent printed.
    pub output: String,
}

impl FenceResult {
    /// Success.
    pub fn ok() -> Self {
        Self { rc: ExitStatus::OK, status: ExecutionStatus::Done, reason: None, output: String::new() }
    }

    /// A failure with its reason.
    pub fn failed(rc: u8, status: ExecutionStatus, reason: impl Into<String>) -> Self {
        Self { rc: ExitStatus(rc), status, reason: Some(reason.into()), output: String::new() }
    }

    /// Whether it was done, with exit status 0.
    pub fn is_ok(&self) -> bool {
        self.status == ExecutionStatus::Done && self.rc == ExitStatus::OK
    }
}

/// What a device can do for one action on one target, as its peer sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ActionOffer {
    /// `pcmk_ACTION_timeout`, if set; milliseconds.
    pub timeout_ms: Option<u64>,
    /// `pcmk_delay_max`, milliseconds.
    pub delay_max_ms: u64,
    /// `pcmk_delay_base`, milliseconds.
    pub delay_base_ms: u64,
    /// The action must run on its target for it to join (automatic unfencing).
    pub required: bool,
    /// This peer may not run the action.
    pub disallowed: bool,
}

/// A device that a peer offers for a target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceOffer {
    /// The device's id.
    pub id: String,
    /// The device's agent.
    pub agent: String,
    /// Whether it has answered once: a list, a monitor or a status has succeeded.
    pub verified: bool,
    /// Whether it can turn a node on.
    pub supports_on: bool,
    /// Automatic unfencing.
    pub automatic_unfencing: bool,
    /// `pcmk_reboot_action`, if set.
    pub reboot_action: Option<String>,
    /// For the requested action.
    pub requested: ActionOffer,
    /// For `off`, when a reboot is requested.
    pub off: ActionOffer,
    /// For `on`, when a reboot is requested.
    pub on: ActionOffer,
}

/// An operation as every peer knows it: the broadcast of a request, an entry of the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The operation's id.
    pub id: OperationId,
    /// The node that is fenced.
    pub target: String,
    /// `off`, `reboot` or `on`.
    pub action: String,
    /// The node that owns the operation.
    pub origin: String,
    /// The node that carried it out, or `a human`.
    pub delegate: Option<String>,
    /// The client that requested the fencing.
    pub client: String,
    /// The operation's state.
    pub state: OperationState,
    /// Epoch seconds and nanoseconds of its completion.
    pub completed: Option<(u64, u32)>,
    /// The operation's result, once it is over.
    pub result: Option<FenceResult>,
    /// The operation's total timeout, milliseconds.
    pub timeout_ms: u64,
}

/// The state of an operation [CT-9.6].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum OperationState {
    /// Peers are asked for devices.
    Query,
    /// A device is executing the action.
    Exec,
    /// Succeeded.
    Done,
    /// Waits for another operation that does the same.
    Duplicate,
    /// Failed.
    Failed,
}

impl OperationState {
    /// Whether the operation has ended.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Done | Self::Failed)
    }

    /// The state's number on the wire and in the history.
    pub fn code(self) -> u8 {
        self as u8
    }

    /// The text of notifications.
    pub fn text(self) -> &'static str {
        match self {
            Self::Query => "querying",
            Self::Exec => "executing",
            Self::Done => "completed",
            Self::Duplicate => "duplicate",
            Self::Failed => "failed",
        }
    }

    /// The text of the history display.
    pub fn display(self) -> &'static str {
        match self {
            Self::Done => "successful",
            Self::Failed => "failed",
            _ => "pending",
        }
    }
}

/// From one fencer to another, or to all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Broadcast: announces an operation, and queries peers for capable devices. (`st_query`)
    Query {
        /// The operation.
        record: Record,
        /// The local place-holder that a relayed operation replaces at its target.
        relayed_from: Option<OperationId>,
        /// The target may fence itself.
        allow_self: bool,
    },
    /// To the owner: these devices. (answer to `st_query`)
    Offer {
        /// The operation.
        id: OperationId,
        /// Devices able to fence the target.
        devices: Vec<DeviceOffer>,
    },
    /// To one peer: run this action. (`st_fence`)
    Execute(Order),
    /// To the owner: the result of an action.
    Executed {
        /// The operation.
        id: OperationId,
        /// The device asked for.
        device: Option<String>,
        /// The result.
        result: FenceResult,
    },
    /// To all: an operation is over. Only this makes a result final. (`st_notify`)
    Finished {
        /// The operation in its final state.
        record: Record,
        /// Several requests got this one result.
        merged: bool,
    },
    /// To one peer: own this operation, because its target is the sender. (`st_relay`)
    Relay {
        /// The request.
        request: super::Request,
        /// The sender's place-holder.
        placeholder: OperationId,
    },
    /// Broadcast: the sender's history. (`st_fence_history`)
    History {
        /// Entries.
        records: Vec<Record>,
        /// Contains only records that a peer lacked, and needs no reply.
        differential: bool,
    },
    /// To all: forget finished operations, of one target or of all.
    Cleanup {
        /// The target.
        target: Option<String>,
    },
}

/// One peer's part of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The operation.
    pub id: OperationId,
    /// The target.
    pub target: String,
    /// The action of the phase.
    pub action: String,
    /// One device (topology), or whatever is capable.
    pub device: Option<String>,
    /// Who asked, for merging.
    pub client: String,
    /// For each action, milliseconds.
    pub timeout_ms: u64,
    /// Requested delay in milliseconds; `None` = no delays at all.
    pub delay_ms: Option<u64>,
    /// The target may fence itself.
    pub allow_self: bool,
}
