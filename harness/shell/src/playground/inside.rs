//! What other commands do differently where tools speak to a node of a playground.

use super::place::Place;
use super::words::{self, Word};
use agents::process::Places;

/// The playground whose node the tools here speak to.
pub(super) fn here() -> Option<Place> {
    Place::of_socket(&harness_drive::control::socket_path())
}

/// Whether tools speak to a node of a playground here.
///
/// # Errors
/// They do, and what follows would change the real machine.
#[doc(hidden)]
pub fn keep_out() -> Result<(), String> {
    match here() {
        None => Ok(()),
        Some(_) => Err("this would change the machine itself, and tools speak to a playground here: `unset \
            METRONOME_SOCKET` first"
            .to_owned()),
    }
}

/// The agents of the machine whose node tools speak to, where that is one of a playground.
#[doc(hidden)]
pub fn agents() -> Option<Places> {
    here()?.agents(&harness_drive::control::socket_path())
}

/// Where tools speak to a node of a playground, its machines are started and stopped, and no real one. `None`
/// elsewhere.
#[doc(hidden)]
pub fn serve(verb: &str, machine: Option<&str>) -> Option<Result<(), String>> {
    let place = here()?;
    let own = || harness_drive::control::socket_path().parent()?.file_name()?.to_str().map(str::to_owned);
    let name = machine.map(str::to_owned).or_else(own)?;
    let say = |word: Word| words::say(&place, &word).map(drop);
    Some(match verb {
        "start" => say(Word::Start(name)),
        "stop" => say(Word::Stop(name)),
        "restart" => say(Word::Stop(name.clone())).and_then(|()| say(Word::Start(name))),
        _ => Err("a playground's machines have no services to enable".to_owned()),
    })
}
