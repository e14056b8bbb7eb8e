//! A playground as the web console sees it: the state of its machines, and what can be done to them.

use super::place::Place;
use super::words::{self, Sight, Word};
use agents::process::Places;
use std::path::{Path, PathBuf};

/// The switches of a playground.
#[derive(Clone, Debug)]
pub struct Controls {
    place: Place,
    socket: PathBuf,
}

impl Controls {
    /// Those of the playground in which a node listens at this socket; `None` for any other node.
    pub fn of(socket: &Path) -> Option<Controls> {
        Some(Controls { place: Place::of_socket(socket)?, socket: socket.to_owned() })
    }

    /// Its machines and services; `None` if it has ended.
    pub fn look(&self) -> Option<Sight> {
        words::look(&self.place).ok()
    }

    /// Does what `metronome playground VERB NAME` does.
    ///
    /// # Errors
    /// Why it was not done.
    pub fn say(&self, verb: &str, name: &str) -> Result<(), String> {
        let word = Word::of(verb, name).ok_or_else(|| format!("'{verb}' means nothing here"))?;
        words::say(&self.place, &word).map(drop)
    }

    /// Where its agents are.
    pub fn agents(&self) -> Option<Places> {
        self.place.agents(&self.socket)
    }
}
