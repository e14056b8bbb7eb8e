//! Errors of the console.

use crate::auth::SHORTEST;
use harness_client::ClientError;
use harness_client::history::HistoryError;
use std::io;
use std::path::PathBuf;

/// Why the certificate, passwords or accounts cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum AccessError {
    #[error(transparent)]
    Tls(#[from] rustls::Error),
    #[error("{path}: {error}")]
    Pem { path: PathBuf, error: rustls::pki_types::pem::Error },
    #[error("{path}: {error}")]
    Certificate { path: PathBuf, error: rustls::Error },
    #[error("only root can check the passwords of this machine's accounts")]
    NotRoot,
    #[error("{program} is missing, which checks the passwords of this machine's accounts")]
    NoChecker { program: &'static str },
    #[error("{path}: {error}")]
    Read { path: PathBuf, error: io::Error },
    #[error("{path}: others may read it; run 'chmod 600 {path}'")]
    NotPrivate { path: PathBuf },
    #[error("{path}, line {number}: write NAME:PASSWORD, the password with at least {SHORTEST} characters")]
    InvalidLine { path: PathBuf, number: usize },
    #[error("{path}: no NAME:PASSWORD line found")]
    NoPasswords { path: PathBuf },
    #[error("cannot make '{name}' read-only: no such user or group")]
    UnknownUser { name: String },
}

/// Why the state or the history of the cluster is not available.
#[derive(Debug, thiserror::Error)]
pub(super) enum SourceError {
    #[error(transparent)]
    Xml(#[from] cib_core::xml::XmlError),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    History(#[from] HistoryError),
    #[error(transparent)]
    Prepare(#[from] policy_core::PrepareError),
    #[error(transparent)]
    Scheduler(#[from] policy_core::Error),
    #[error("no node runs here")]
    NoNode,
    #[error("cannot start a thread: {0}. Restart the console")]
    Thread(io::Error),
    #[error("the socket belongs to a ring member, not to a full node")]
    RingOnly,
    #[error("{path}: no readable configuration found")]
    NoConfiguration { path: PathBuf },
}
