//! Errors of `metronome playground`.

use harness_client::ClientError;
use harness_client::playground::PlaygroundError;
use std::io;
use std::path::PathBuf;

/// Why a playground does not run, or a command for it has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Playground(#[from] PlaygroundError),
    #[error(transparent)]
    Configure(#[from] cib_core::crmsh::ConfigureError),
    #[error(transparent)]
    SearchPath(#[from] std::env::JoinPathsError),
    #[error("{}", .0.text())]
    Cib(cib_core::cib::Code),
    #[error("{timeout}: {cause}")]
    NotConfigured { timeout: Box<Error>, cause: Box<Error> },
    #[error("cannot make a folder for it: {error}")]
    Folder { error: io::Error },
    #[error("the process beneath it has ended ({status}), and everything with it")]
    SiteExited { status: std::process::ExitStatus },
    #[error("no thread can be started: {error}")]
    Thread { error: io::Error },
    #[error("{what}: not there after {seconds} s")]
    Timeout { what: &'static str, seconds: u64 },
    #[error("{path}: no playground runs there")]
    NotRunning { path: PathBuf },
    #[error("none runs: `metronome playground` starts one")]
    NoneRunning,
    #[error("several run; say which: {choices}")]
    Ambiguous { choices: String },
    #[error("{verb} what? For instance: {verb} n2")]
    MissingName { verb: String },
    #[error("'{line}' means nothing here; `help` lists the words")]
    UnknownCommand { line: String },
    #[error("no node runs: `start n1` starts one")]
    NoNode,
    #[error("{program}: {error}")]
    Spawn { program: PathBuf, error: io::Error },
    #[error("there is no machine {name}")]
    UnknownMachine { name: String },
    #[error("{path}: no playground is there")]
    NotFound { path: PathBuf },
    #[error("these are no words for a part of a playground")]
    InvalidPart,
}

/// Why a running playground refuses a command. The client receives the message.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("{name} has no power: `start {name}` gives it some")]
    PoweredOff { name: String },
    #[error("{name} {what} already")]
    Unchanged { name: String, what: &'static str },
    #[error("{name} has no power, or its disk is full already")]
    CannotFill { name: String },
    #[error("the disk of {name} is in use, try again: {error}")]
    DiskBusy { name: String, error: io::Error },
    #[error("there is no machine {name}: {machines} are here")]
    UnknownMachine { name: String, machines: String },
    #[error("{name} runs")]
    Running { name: String },
    #[error("the disk of {name} is not full")]
    NotFull { name: String },
    #[error("{name} {state} connected")]
    NetworkUnchanged { name: String, state: &'static str },
    #[error("a power switch knows no {action}")]
    UnknownAction { action: String },
    #[error("no node runs on {name}")]
    NoNode { name: String },
    #[error("no machine or running service is called {name}: {machines}, {running}")]
    UnknownTarget { name: String, machines: String, running: String },
}
