//! Keeps commands from changing the host while `$METRONOME_SOCKET` points to a playground.

use super::protocol::{self, Action};
use super::{Folder, PlaygroundError};
use agents::process::Places;

/// The playground that `$METRONOME_SOCKET` points to.
pub fn here() -> Option<Folder> {
    Folder::of_socket(&harness_drive::control::socket_path())
}

/// Call this before changing the host itself.
///
/// # Errors
/// The tools are connected to a playground.
pub fn ensure_outside() -> Result<(), PlaygroundError> {
    match here() {
        None => Ok(()),
        Some(_) => Err(PlaygroundError::WouldChangeHost),
    }
}

/// The agent directories of the playground machine that the tools are connected to, if any.
pub fn agents() -> Option<Places> {
    here()?.agents(&harness_drive::control::socket_path())
}

/// Starts, stops or restarts a playground machine in place of a real service. `None` outside a playground.
pub fn serve(verb: &str, machine: Option<&str>) -> Option<Result<(), PlaygroundError>> {
    let folder = here()?;
    let own = || harness_drive::control::socket_path().parent()?.file_name()?.to_str().map(str::to_owned);
    let name = machine.map(str::to_owned).or_else(own)?;
    let perform = |action: Action| protocol::perform(&folder, &action).map(drop);
    Some(match verb {
        "start" => perform(Action::Start(name)),
        "stop" => perform(Action::Stop(name)),
        "restart" => perform(Action::Stop(name.clone())).and_then(|()| perform(Action::Start(name))),
        _ => Err(PlaygroundError::NoServices),
    })
}
