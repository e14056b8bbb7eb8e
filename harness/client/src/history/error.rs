//! Errors of reading a history.

use crate::ClientError;
use std::io;

/// Why a history, or a part of one, cannot be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum HistoryError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("unexpected reply from the node")]
    UnexpectedReply,
    #[error("unexpected reply from {node}")]
    UnexpectedRecord { node: String },
    #[error("{node} gave no answer")]
    NoAnswer { node: String },
    #[error("corrupt reply from {node}: {error}")]
    Damaged { node: String, error: io::Error },
    #[error("{input}: no connection to {node}")]
    NotConnected { input: String, node: String },
    #[error("{path}: {error}")]
    Io { path: String, error: io::Error },
    #[error("{path}: not a cluster report: it contains no node directory")]
    NotAReport { path: String },
}
