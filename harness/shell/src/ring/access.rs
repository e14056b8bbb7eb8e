//! Connects the ring's tools to their node, and distinguishes missing permission from a node that is down [QG-9.5].

use harness_drive::control::{Answer, Client, Request, socket_path};
use std::io::ErrorKind;
use std::process::ExitCode;
use totem_core::config::CsError;

/// Why a tool cannot use the ring. `message` is the tool's own wording.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectError {
    #[error("{message}")]
    NotRunning { message: String },
    #[error("{message}\nPermission denied: this needs root, or a user listed in uidgid {{}} of corosync.conf")]
    Denied { message: String },
}

/// A connection on which the ring answers this user.
///
/// # Errors
/// The node is down, or refuses this user. `words` formats the tool's own message.
pub(super) fn connect(words: impl FnOnce(CsError) -> String) -> Result<Client, ConnectError> {
    let asked =
        Client::reach(&socket_path()).and_then(|mut client| Ok((client.ask(Request::Addresses { node: 0 })?, client)));
    match asked {
        Ok((answer, client)) if answer != Answer::Error(CsError::Access.code()) => Ok(client),
        Err(error) if error.kind() != ErrorKind::PermissionDenied => {
            Err(ConnectError::NotRunning { message: words(CsError::Library) })
        }
        _ => Err(ConnectError::Denied { message: words(CsError::Access) }),
    }
}

/// Prints an error, and returns the exit status 1.
pub(super) fn fail(text: impl std::fmt::Display) -> ExitCode {
    eprintln!("{text}");
    ExitCode::from(1)
}

/// The name of an error code of the ring, or else its number.
pub(super) fn error_text(code: u8) -> String {
    CsError::from_code(code).map_or_else(|| code.to_string(), |e| e.to_string())
}
