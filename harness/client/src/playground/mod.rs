//! Finds and controls a running `metronome playground`.

mod controls;
pub mod current;
mod folder;
pub mod protocol;

pub use controls::Controls;
pub use folder::Folder;
pub use protocol::{Action, Machine, Pace, Service, Status};

/// Why a command was not carried out in a playground.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum PlaygroundError {
    #[error("the playground has ended")]
    Ended,
    #[error("{0}")]
    Refused(String),
    #[error("'{verb}' means nothing here")]
    UnknownVerb { verb: String },
    #[error(
        "this would change the machine itself, but the tools are connected to a playground: `unset \
                METRONOME_SOCKET` first"
    )]
    WouldChangeHost,
    #[error("a playground's machines have no services to enable")]
    NoServices,
}
