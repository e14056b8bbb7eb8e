//! A playground as the web console sees it: the state of its machines, and what can be done to them.

use super::protocol::{self, Action, Status};
use super::{Folder, PlaygroundError};
use agents::process::Places;
use std::path::{Path, PathBuf};

/// A handle to a running playground.
#[derive(Clone, Debug)]
pub struct Controls {
    folder: Folder,
    socket: PathBuf,
}

impl Controls {
    /// The playground of the node with this control socket; `None` if the node is not part of one.
    pub fn of(socket: &Path) -> Option<Controls> {
        Some(Controls { folder: Folder::of_socket(socket)?, socket: socket.to_owned() })
    }

    /// The playground's machines and services; `None` if it has ended.
    pub fn query(&self) -> Option<Status> {
        protocol::query(&self.folder).ok()
    }

    /// Does what `metronome playground VERB NAME` does.
    ///
    /// # Errors
    /// The verb is unknown, or the playground refuses or has ended.
    pub fn perform(&self, verb: &str, name: &str) -> Result<(), PlaygroundError> {
        let action = Action::of(verb, name).ok_or_else(|| PlaygroundError::UnknownVerb { verb: verb.to_owned() })?;
        protocol::perform(&self.folder, &action).map(drop)
    }

    /// Where its agents are.
    pub fn agents(&self) -> Option<Places> {
        self.folder.agents(&self.socket)
    }
}
