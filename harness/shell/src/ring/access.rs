//! Connects the ring's tools to their node, and tells a user who may not use it from a node that does not run [QG-9.5].

use harness_drive::control::{Answer, Client, Request, socket_path};
use std::io::ErrorKind;
use totem_core::config::CsError;

/// A connection on which the ring answers this user.
///
/// # Errors
/// What to print. `words` makes the tool's own sentence of the error.
pub(super) fn connect(words: impl FnOnce(CsError) -> String) -> Result<Client, String> {
    let asked =
        Client::reach(&socket_path()).and_then(|mut client| Ok((client.ask(Request::Addresses { node: 0 })?, client)));
    match asked {
        Ok((answer, client)) if answer != Answer::Error(CsError::Access.code()) => Ok(client),
        Err(error) if error.kind() != ErrorKind::PermissionDenied => Err(words(CsError::Library)),
        _ => Err(format!(
            "{}\nPermission denied: this is for root, and for users whom uidgid {{}} in corosync.conf names",
            words(CsError::Access)
        )),
    }
}
