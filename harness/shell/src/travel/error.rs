//! Errors of `metronome travel`.

use harness_client::history::{HistoryError, InvalidTime};
use harness_sim::BuildError;
use harness_sim::scenario::ScenarioError;
use std::io;

/// Why a run cannot be opened, or a command on it has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum TravelError {
    #[error(transparent)]
    Xml(#[from] cib_core::xml::XmlError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    History(#[from] HistoryError),
    #[error(transparent)]
    Time(#[from] InvalidTime),
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error(transparent)]
    Preview(#[from] crate::scheduler::preview::PreviewError),
    #[error(transparent)]
    Configure(#[from] cib_core::crmsh::ConfigureError),
    #[error("{}", .0.what)]
    Event(ScenarioError),
    #[error("{output}")]
    Crm { output: String },
    #[error("{path}: {error}")]
    Play { path: String, error: BuildError },
    #[error("{path}: {error}")]
    Read { path: String, error: io::Error },
    #[error("{path}:{error}")]
    Scenario { path: String, error: ScenarioError },
    #[error("no saved transitions were found")]
    Empty,
    #[error("unknown command '{line}'; `help` lists the commands")]
    UnknownCommand { line: String },
    #[error("this is the last transition")]
    AtEnd,
    #[error("this is the first transition")]
    AtStart,
    #[error("there is no transition {number}: the range is from 1 to {last}")]
    NoSuchMoment { number: usize, last: usize },
    #[error("this state has no nodes")]
    NoNodes,
    #[error("try needs a change, for example: try crm node standby n1")]
    MissingChange,
    #[error("'{text}' cannot be tried")]
    NotAnEvent { text: String },
    #[error("{resource} has no monitor, so the failure would not be detected")]
    NotMonitored { resource: String },
    #[error(
        "a saved state has no network, disks and clocks: try crash, stop, boot, standby, online, kill, \
                    or a command of crm"
    )]
    NeedsSimulator,
    #[error("`crm {line}` changes no configuration: it cannot be tried on a saved state")]
    NotAChange { line: String },
}
