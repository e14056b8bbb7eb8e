//! What can be said to a playground, and what it answers.

use super::place::Place;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;

/// One thing to do; names are those of machines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Word {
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
    Switch { action: String, machine: String },
    /// What there is: a [`Sight`].
    Look,
    /// What happens, a line each, to the end.
    Follow,
    /// End everything.
    End,
}

impl Word {
    /// What people say before the name of a machine.
    pub(super) const VERBS: [&str; 10] =
        ["kill", "start", "stop", "cut", "mend", "pause", "slow", "resume", "fill", "free"];

    /// What one of these means.
    pub(super) fn of(verb: &str, name: &str) -> Option<Word> {
        let name = name.to_owned();
        Some(match verb {
            "kill" => Word::Kill(name),
            "start" => Word::Start(name),
            "stop" => Word::Stop(name),
            "cut" => Word::Cut(name),
            "mend" => Word::Mend(name),
            "pause" => Word::Pace(name, Pace::Paused),
            "slow" => Word::Pace(name, Pace::Slow),
            "resume" => Word::Pace(name, Pace::Full),
            "fill" => Word::Fill(name),
            "free" => Word::Free(name),
            _ => return None,
        })
    }
}

/// How much of the time a machine runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Pace {
    #[default]
    Full,
    Slow,
    Paused,
}

/// What there is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Sight {
    /// Its machines.
    pub machines: Vec<Machine>,
    /// The services that run.
    pub services: Vec<Service>,
    /// Where the web server is for browsers.
    pub web: String,
}

/// A machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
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
#[non_exhaustive]
pub struct Service {
    /// Its name.
    pub name: String,
    /// Where it runs.
    pub machine: String,
    /// Its process.
    pub process: i32,
}

fn send(place: &Place, word: &Word) -> io::Result<UnixStream> {
    let mut stream = UnixStream::connect(place.power())?;
    writeln!(stream, "{}", serde_json::to_string(word)?)?;
    Ok(stream)
}

fn ask<A: DeserializeOwned>(place: &Place, word: &Word) -> io::Result<A> {
    Ok(serde_json::from_reader(send(place, word)?)?)
}

/// Has something done.
///
/// # Errors
/// Why it was not; also if the playground has ended.
pub(super) fn say(place: &Place, word: &Word) -> Result<String, String> {
    ask(place, word).unwrap_or_else(|_| Err("the playground has ended".to_owned()))
}

/// # Errors
/// The playground has ended.
pub(super) fn look(place: &Place) -> io::Result<Sight> {
    ask(place, &Word::Look)
}

/// What happens, to the playground's end.
///
/// # Errors
/// It has ended.
pub(super) fn follow(place: &Place) -> io::Result<impl Iterator<Item = String> + use<>> {
    Ok(BufReader::new(send(place, &Word::Follow)?).lines().map_while(Result::ok))
}

/// Ends everything, and returns when nothing is left.
pub(super) fn end(place: &Place) {
    if let Ok(stream) = send(place, &Word::End) {
        // It says nothing: the connection ends with it.
        BufReader::new(stream).lines().for_each(drop);
    }
}
