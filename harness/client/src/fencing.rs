//! The fencing history of a cluster.

use crate::{ClientError, NodeClient};
use harness_drive::cluster::{Answer, FencingRow, Request};
use policy_core::display::report::{Fencing, FencingState};

/// The fencing history that the cluster remembers, of one target or of all; the latest first.
pub fn fencing_history(live: &NodeClient, target: Option<&str>) -> Result<Vec<Fencing>, ClientError> {
    match live.ask(Request::FencingHistory { target: target.map(str::to_owned) })? {
        Answer::Fencing(rows) => Ok(rows.into_iter().map(fencing_event).collect()),
        _ => Err(ClientError::unexpected_reply()),
    }
}

/// Converts a row of the control protocol to the form that the status display takes.
pub fn fencing_event(row: FencingRow) -> Fencing {
    Fencing {
        target: row.target,
        action: row.action,
        origin: row.origin,
        delegate: row.delegate,
        client: row.client,
        state: match row.state.as_str() {
            "completed" => FencingState::Successful,
            "failed" => FencingState::Failed,
            _ => FencingState::Pending,
        },
        completed: row.completed.map(|seconds| (i64::try_from(seconds).unwrap_or(i64::MAX), row.nanoseconds)),
        reason: row.reason,
    }
}
