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
    #[error("{path}: others may read it; 'chmod 600 {path}' changes that")]
    NotPrivate { path: PathBuf },
    #[error("{path}, line {number}: write NAME:PASSWORD, the password with at least {SHORTEST} characters")]
    InvalidLine { path: PathBuf, number: usize },
    #[error("{path}: it has no line NAME:PASSWORD")]
    NoPasswords { path: PathBuf },
    #[error("'{name}' is to read only, but there is no such person or group")]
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
    #[error("only a ring runs there, no whole node")]
    RingOnly,
    #[error("{path}: it holds no configuration that can be read")]
    NoConfiguration { path: PathBuf },
}
