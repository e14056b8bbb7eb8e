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
    #[error("cannot create its directory: {error}")]
    Folder { error: io::Error },
    #[error("its background process has exited ({status}), which has stopped all nodes")]
    SiteExited { status: std::process::ExitStatus },
    #[error("cannot start a thread: {error}")]
    Thread { error: io::Error },
    #[error("{what}: timed out after {seconds} s")]
    Timeout { what: &'static str, seconds: u64 },
    #[error("{path}: no playground runs there")]
    NotRunning { path: PathBuf },
    #[error("no playground is running: `metronome playground` starts one")]
    NoneRunning,
    #[error("several playgrounds are running; choose one: {choices}")]
    Ambiguous { choices: String },
    #[error("{verb} needs an argument, for example: {verb} n2")]
    MissingName { verb: String },
    #[error("unknown command '{line}'; `help` lists the commands")]
    UnknownCommand { line: String },
    #[error("no node runs: `start n1` starts one")]
    NoNode,
    #[error("{program}: {error}")]
    Spawn { program: PathBuf, error: io::Error },
    #[error("there is no machine {name}")]
    UnknownMachine { name: String },
    #[error("{path}: not a playground")]
    NotFound { path: PathBuf },
    #[error("invalid arguments for a playground process")]
    InvalidPart,
}

/// Why a running playground refuses a command. The client receives the message.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("{name} is powered off: `start {name}` powers it on")]
    PoweredOff { name: String },
    #[error("{name} {what} already")]
    Unchanged { name: String, what: &'static str },
    #[error("{name} is powered off, or its disk is already full")]
    CannotFill { name: String },
    #[error("the disk of {name} is in use, try again: {error}")]
    DiskBusy { name: String, error: io::Error },
    #[error("there is no machine {name}: the machines are {machines}")]
    UnknownMachine { name: String, machines: String },
    #[error("{name} runs")]
    Running { name: String },
    #[error("the disk of {name} is not full")]
    NotFull { name: String },
    #[error("{name} {state} connected")]
    NetworkUnchanged { name: String, state: &'static str },
    #[error("the power switch does not support {action}")]
    UnknownAction { action: String },
    #[error("no node runs on {name}")]
    NoNode { name: String },
    #[error("no machine or running service is called {name}: {machines}, {running}")]
    UnknownTarget { name: String, machines: String, running: String },
}
