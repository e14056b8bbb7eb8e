//! The playground's control protocol: one JSON request per connection.

use super::{Folder, PlaygroundError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;

/// A request to a playground. The argument is the name of a machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Power a machine off, or kill a service's process.
    Kill(String),
    /// Power it on.
    Start(String),
    /// Shut it down cleanly.
    Stop(String),
    /// Disconnect it from the network.
    Cut(String),
    /// Reconnect it.
    Mend(String),
    /// Freeze it, slow it down, or end that.
    Pace(String, Pace),
    /// Make its disk appear full.
    Fill(String),
    /// Undo [`Fill`](Self::Fill).
    Free(String),
    /// A request of the fence agent.
    Switch {
        /// `on`, `off`, `reboot` or `status`.
        action: String,
        /// The target.
        machine: String,
    },
    /// Return the [`Status`].
    Look,
    /// Stream events, one per line.
    Follow,
    /// End everything.
    End,
}

impl Action {
    /// The commands that take the name of a machine.
    pub const VERBS: [&str; 10] = ["kill", "start", "stop", "cut", "mend", "pause", "slow", "resume", "fill", "free"];

    /// Parses one of the [`VERBS`](Self::VERBS).
    pub fn of(verb: &str, name: &str) -> Option<Action> {
        let name = name.to_owned();
        Some(match verb {
            "kill" => Action::Kill(name),
            "start" => Action::Start(name),
            "stop" => Action::Stop(name),
            "cut" => Action::Cut(name),
            "mend" => Action::Mend(name),
            "pause" => Action::Pace(name, Pace::Paused),
            "slow" => Action::Pace(name, Pace::Slow),
            "resume" => Action::Pace(name, Pace::Full),
            "fill" => Action::Fill(name),
            "free" => Action::Free(name),
            _ => return None,
        })
    }
}

/// How much of the time a machine runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Pace {
    /// All the time.
    #[default]
    Full,
    /// A quarter of the time.
    Slow,
    /// Not at all.
    Paused,
}

/// The state of a playground.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The playground's machines.
    pub machines: Vec<Machine>,
    /// The services that run.
    pub services: Vec<Service>,
    /// The URL of the example web server.
    pub web: String,
}

/// A machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    /// The machine's name.
    pub name: String,
    /// Whether the machine is switched on.
    pub power: bool,
    /// The process of its node.
    pub node: Option<i32>,
    /// Whether the machine is connected to the network.
    pub connected: bool,
    /// Whether the machine is frozen.
    pub paused: bool,
    /// Whether the machine runs only a part of the time.
    pub slow: bool,
    /// Whether its disk appears full.
    pub full: bool,
    /// Where tools reach the node.
    pub socket: PathBuf,
}

/// A service that runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// The service's name.
    pub name: String,
    /// Where it runs.
    pub machine: String,
    /// The service's process.
    pub process: i32,
}

fn send(folder: &Folder, action: &Action) -> io::Result<UnixStream> {
    let mut stream = UnixStream::connect(folder.power())?;
    writeln!(stream, "{}", serde_json::to_string(action)?)?;
    Ok(stream)
}

fn ask<A: DeserializeOwned>(folder: &Folder, action: &Action) -> io::Result<A> {
    Ok(serde_json::from_reader(send(folder, action)?)?)
}

/// Sends a request, and returns the text to print.
///
/// # Errors
/// The playground refuses, or has ended.
pub fn perform(folder: &Folder, action: &Action) -> Result<String, PlaygroundError> {
    ask::<Result<_, _>>(folder, action).map_err(|_| PlaygroundError::Ended)?.map_err(PlaygroundError::Refused)
}

/// The current state of the playground.
///
/// # Errors
/// The playground has ended.
pub fn query(folder: &Folder) -> io::Result<Status> {
    ask(folder, &Action::Look)
}

/// The playground's events, until it ends.
///
/// # Errors
/// It has ended.
pub fn follow(folder: &Folder) -> io::Result<impl Iterator<Item = String> + use<>> {
    Ok(BufReader::new(send(folder, &Action::Follow)?).lines().map_while(Result::ok))
}

/// Ends everything, and returns when nothing is left.
pub fn end(folder: &Folder) {
    if let Ok(stream) = send(folder, &Action::End) {
        // There is no reply: the connection closes when the process exits.
        BufReader::new(stream).lines().for_each(drop);
    }
}
