//! What can be said to a playground, and what it answers.

use super::{Folder, PlaygroundError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;

/// One thing to do; names are those of machines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Take the power from a machine, or end a service's process.
    Kill(String),
    /// Give it power.
    Start(String),
    /// Shut it down in order.
    Stop(String),
    /// Take its network away.
    Cut(String),
    /// Give it back.
    Mend(String),
    /// Freeze it, slow it down, or end that.
    Pace(String, Pace),
    /// Leave no room on its disk.
    Fill(String),
    /// Make room again.
    Free(String),
    /// What the fence device wants.
    Switch {
        /// `on`, `off`, `reboot` or `status`.
        action: String,
        /// The target.
        machine: String,
    },
    /// What there is: a [`Status`].
    Look,
    /// What happens, a line each, to the end.
    Follow,
    /// End everything.
    End,
}

impl Action {
    /// What people say before the name of a machine.
    pub const VERBS: [&str; 10] = ["kill", "start", "stop", "cut", "mend", "pause", "slow", "resume", "fill", "free"];

    /// What one of these means.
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

/// What there is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// Its machines.
    pub machines: Vec<Machine>,
    /// The services that run.
    pub services: Vec<Service>,
    /// Where the web server is for browsers.
    pub web: String,
}

/// A machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    /// Its name.
    pub name: String,
    /// Whether it is switched on.
    pub power: bool,
    /// The process of its node.
    pub node: Option<i32>,
    /// Whether its network is whole.
    pub connected: bool,
    /// Whether it is frozen.
    pub paused: bool,
    /// Whether it runs only a part of the time.
    pub slow: bool,
    /// Whether its disk has no room for the configuration.
    pub full: bool,
    /// Where tools reach the node.
    pub socket: PathBuf,
}

/// A service that runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// Its name.
    pub name: String,
    /// Where it runs.
    pub machine: String,
    /// Its process.
    pub process: i32,
}

fn send(place: &Folder, word: &Action) -> io::Result<UnixStream> {
    let mut stream = UnixStream::connect(place.power())?;
    writeln!(stream, "{}", serde_json::to_string(word)?)?;
    Ok(stream)
}

fn ask<A: DeserializeOwned>(place: &Folder, word: &Action) -> io::Result<A> {
    Ok(serde_json::from_reader(send(place, word)?)?)
}

/// Has something done.
///
/// # Errors
/// Why it was not; also if the playground has ended.
pub fn perform(place: &Folder, word: &Action) -> Result<String, PlaygroundError> {
    ask::<Result<_, _>>(place, word).map_err(|_| PlaygroundError::Ended)?.map_err(PlaygroundError::Refused)
}

/// The current state of the playground.
///
/// # Errors
/// The playground has ended.
pub fn look(place: &Folder) -> io::Result<Status> {
    ask(place, &Action::Look)
}

/// What happens, to the playground's end.
///
/// # Errors
/// It has ended.
pub fn follow(place: &Folder) -> io::Result<impl Iterator<Item = String> + use<>> {
    Ok(BufReader::new(send(place, &Action::Follow)?).lines().map_while(Result::ok))
}

/// Ends everything, and returns when nothing is left.
pub fn end(place: &Folder) {
    if let Ok(stream) = send(place, &Action::End) {
        // It says nothing: the connection ends with it.
        BufReader::new(stream).lines().for_each(drop);
    }
}
