//! The result of a command, and the forms in which crmsh prints an error.

use std::fmt::Display;
use std::process::ExitCode;

/// The result of a command, or of one of its steps.
pub(super) type Result<T = (), E = Error> = std::result::Result<T, E>;

/// Why a command has failed.
#[derive(Debug)]
pub(super) enum Error {
    /// Printed as `ERROR: LEVEL.COMMAND: TEXT`. `?` converts texts and other errors to this variant.
    Command(String),
    /// Printed as `ERROR: TEXT`.
    General(String),
    /// The message of a tool that crmsh would run, printed without a prefix.
    Tool(String),
    /// There is nothing to print: the reason is printed already, or the user has declined.
    Silent,
}

impl Error {
    pub(super) fn general(text: impl Display) -> Error {
        Error::General(text.to_string())
    }

    /// Prints this error of the command at `path`.
    pub(super) fn print(self, path: &str) {
        match self {
            Error::Command(text) => eprintln!("ERROR: {path}: {text}"),
            Error::General(text) => eprintln!("ERROR: {text}"),
            Error::Tool(text) => eprintln!("{text}"),
            Error::Silent => {}
        }
    }
}

impl<T: Display> From<T> for Error {
    fn from(text: T) -> Error {
        Error::Command(text.to_string())
    }
}

/// Fails with an [`Error::Command`].
pub(super) fn fail<T>(text: impl Display) -> Result<T> {
    Err(text.into())
}

/// The result of a step that prints its own messages.
pub(super) fn ok_if(succeeded: bool) -> Result {
    if succeeded { Ok(()) } else { Err(Error::Silent) }
}

/// The result of another tool, which prints its own messages.
pub(super) fn exit_ok(code: ExitCode) -> Result {
    ok_if(code == ExitCode::SUCCESS)
}
