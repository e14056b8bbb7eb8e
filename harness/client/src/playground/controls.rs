//! A playground as the web console sees it: the state of its machines, and what can be done to them.

use super::protocol::{self, Action, Status};
use super::{Folder, PlaygroundError};
use agents::process::Places;
use std::path::{Path, PathBuf};

/// The switches of a playground.
#[derive(Clone, Debug)]
pub struct Controls {
    place: Folder,
    socket: PathBuf,
}

impl Controls {
    /// Those of the playground in which a node listens at this socket; `None` for any other node.
    pub fn of(socket: &Path) -> Option<Controls> {
        Some(Controls { place: Folder::of_socket(socket)?, socket: socket.to_owned() })
    }

    /// Its machines and services; `None` if it has ended.
    pub fn look(&self) -> Option<Status> {
        protocol::look(&self.place).ok()
    }

    /// Does what `metronome playground VERB NAME` does.
    ///
    /// # Errors
    /// Why it was not done.
    pub fn perform(&self, verb: &str, name: &str) -> Result<(), PlaygroundError> {
        let word = Action::of(verb, name).ok_or_else(|| PlaygroundError::UnknownVerb { verb: verb.to_owned() })?;
        protocol::perform(&self.place, &word).map(drop)
    }

    /// Where its agents are.
    pub fn agents(&self) -> Option<Places> {
        self.place.agents(&self.socket)
    }
}
