//! `metronome playground`: a cluster of three real nodes on this machine, to try things on.
//!
//! ```text
//! metronome playground     the user interface (front)
//!  └ site                  owns machines, network and directory; cleans up when the front exits
//!     ├ machine n1         the ancestor of all processes of that machine
//!     │  └ metronome node, its supervisor, its services
//!     ├ machine n2
//!     └ machine n3
//! ```
//!
//! If one of these processes is killed, its parent or child notices: each machine reads a pipe from the site, and the
//! site reads one from the front.

mod background;
mod error;
mod foreground;
mod machine;
mod network;
mod plan;
mod processes;
mod service;

use clap::{Parser, ValueEnum};
use error::Error;
use harness_client::playground::Folder;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Run a cluster of three real nodes on this machine, to try things on: a small shop runs on it, and everything may be
/// killed.
///
/// It needs no privileges, changes nothing on this machine, and is removed when it ends: with `quit`, Ctrl-C, or its
/// terminal. Arguments are a command for the running playground: `metronome playground kill n2`.
#[derive(Parser)]
#[command(name = "metronome playground", after_help = foreground::WORDS)]
pub struct Arguments {
    /// A command for the running playground.
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Exit after this many seconds.
    #[arg(long = "for", value_name = "SECONDS", conflicts_with = "words")]
    seconds: Option<u64>,
    /// Which playground, if several run: its directory.
    #[arg(long, value_name = "DIR")]
    at: Option<PathBuf>,
    /// Which part of a playground this process is.
    #[arg(long = "as", value_enum, value_name = "PART", hide = true, requires = "at")]
    part: Option<Part>,
}

/// Opens a web console of nodes with these control sockets, if there is one in this program.
pub type OpenConsole = fn(nodes: Vec<PathBuf>) -> Option<Page>;

/// A web console that runs until this is dropped.
pub struct Page {
    /// The URL of the page.
    pub address: String,
    /// What keeps it running.
    pub running: Box<dyn std::any::Any>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    Site,
    Machine,
    Service,
    Switch,
}

/// `playground`: run a cluster of three nodes on this machine.
pub fn playground(args: &[String], open: OpenConsole) -> ExitCode {
    harness_tool::options::run("playground", args, |arguments: &Arguments| match arguments.part {
        Some(part) => play(part, arguments),
        None if arguments.words.is_empty() => foreground::run(arguments.seconds, open),
        None => foreground::one(arguments.at.as_deref(), &arguments.words),
    })
}

fn play(part: Part, arguments: &Arguments) -> Result<ExitCode, Error> {
    let folder = arguments.at.as_deref().unwrap_or(Path::new(""));
    let place = Folder::at(folder).ok_or_else(|| Error::NotFound { path: folder.to_owned() })?;
    let words: Vec<&str> = arguments.words.iter().map(String::as_str).collect();
    let done = match (part, &words[..]) {
        (Part::Site, []) => background::run(place),
        (Part::Machine, [name]) => machine::boot(&place, name),
        (Part::Service, [name, machine]) => service::run(&place, name, machine),
        (Part::Switch, [action, machine]) => return foreground::switch(&place, action, machine),
        _ => return Err(Error::InvalidPart),
    };
    done.map(|()| ExitCode::SUCCESS).map_err(Error::from)
}
