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
    #[error("the node gave an answer to another question")]
    UnexpectedReply,
    #[error("{node} has answered a different question")]
    UnexpectedRecord { node: String },
    #[error("{node} gave no answer")]
    NoAnswer { node: String },
    #[error("{node} has sent a damaged answer: {error}")]
    Damaged { node: String, error: io::Error },
    #[error("{input}: {node} cannot be asked")]
    NotConnected { input: String, node: String },
    #[error("{path}: {error}")]
    Io { path: String, error: io::Error },
    #[error("{path}: this is not a report of a cluster, because it has no folder of a node")]
    NotAReport { path: String },
}
