//! Admin RPC: root on one node reads and writes files on all members, and changes `corosync.conf` and the key.
//!
//! Each node runs a [`Server`], which reaches its files and its ring member only through a [`Host`]. A tool changes
//! the configuration with a [`Push`], which goes on only when all participants have done the previous step:
//!
//! | Request | Each participant |
//! | --- | --- |
//! | [`Request::Prepare`] | validates the change, and refuses other changes from then on |
//! | [`Step::Write`] | writes an undo record, then the new files |
//! | [`Step::Reload`] | puts the files into use |
//! | [`Request::Status`], repeated | reports links and keys that do not work yet |
//! | [`Step::Commit`] | deletes the undo record |
//!
//! A participant rolls back on [`Step::Abort`], after [`ROLLBACK_TIMEOUT`] without a step, and when it
//! [starts](recover) with an undo record.
//!
//! # Guarantees
//!
//! The participants are the nodes in the tool's ring when the push begins. If it succeeds, all of them keep the change.
//! If it fails or the tool ends before the commit, none does.
//!
//! The commit itself is not atomic. A participant that crashes or is cut off between its last status and the commit
//! rolls back, while the others keep the change ([`PushError::InDoubt`]). It cannot wait for the decision, as in a
//! two-phase commit, because the change may be what has cut it off. So a change whose old and new quorums need not
//! overlap has to be forced.

mod host;
mod message;
mod overlap;
mod participant;
mod permissions;
mod push;
mod ring_status;
mod server;
mod undo;

pub use host::{Host, LastReload, Storage, Validated};
pub use message::{Content, File, Request, Response, Responses, Step};
#[doc(hidden)]
pub use overlap::reload_warning;
#[doc(hidden)]
pub use permissions::{Access, AclEntry, Permissions};
pub use push::{Push, PushError, PushOutput, Pushed};
pub use ring_status::RingStatus;
pub use server::{CallError, Server, ServerOutput};
pub use undo::recover;

use std::time::Duration;
use totem_core::groups::GroupName;
use totem_core::member::{GroupChange, Output};

/// How long a participant waits for the next step before it rolls back.
pub const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(60);
/// The largest file that is sent, in bytes. The cluster's own messages wait behind it.
pub const MAX_FILE_SIZE: u64 = 4 << 20;
/// The name of the servers' process group.
pub const GROUP: &[u8] = b"metronome-errands";

/// [`GROUP`], for joining and sending.
pub fn group() -> GroupName {
    GroupName::new(GROUP).expect("short enough")
}

/// Whether an output of the ring member is a message or a change of the [`group`].
pub(crate) fn concerns(output: &Output) -> bool {
    matches!(output, Output::Message { group, .. } | Output::Group(GroupChange { group, .. }) if group.as_bytes() == GROUP)
}
