//! What other commands do differently where tools speak to a node of a playground.

use super::protocol::{self, Action};
use super::{Folder, PlaygroundError};
use agents::process::Places;

/// The playground whose node the tools here speak to.
pub fn here() -> Option<Folder> {
    Folder::of_socket(&harness_drive::control::socket_path())
}

/// Whether tools speak to a node of a playground here.
///
/// # Errors
/// They do, and what follows would change the real machine.
pub fn ensure_outside() -> Result<(), PlaygroundError> {
    match here() {
        None => Ok(()),
        Some(_) => Err(PlaygroundError::WouldChangeHost),
    }
}

/// The agents of the machine whose node tools speak to, where that is one of a playground.
pub fn agents() -> Option<Places> {
    here()?.agents(&harness_drive::control::socket_path())
}

/// Where tools speak to a node of a playground, its machines are started and stopped, and no real one. `None`
/// elsewhere.
pub fn serve(verb: &str, machine: Option<&str>) -> Option<Result<(), PlaygroundError>> {
    let place = here()?;
    let own = || harness_drive::control::socket_path().parent()?.file_name()?.to_str().map(str::to_owned);
    let name = machine.map(str::to_owned).or_else(own)?;
    let perform = |word: Action| protocol::perform(&place, &word).map(drop);
    Some(match verb {
        "start" => perform(Action::Start(name)),
        "stop" => perform(Action::Stop(name)),
        "restart" => perform(Action::Stop(name.clone())).and_then(|()| perform(Action::Start(name))),
        _ => Err(PlaygroundError::NoServices),
    })
}
