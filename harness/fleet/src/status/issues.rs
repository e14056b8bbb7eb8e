//! Health issues of a member, and their messages.

use crate::{ClusterId, StateFault};
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;

/// A health issue of a member. It is listed in the [`View`](crate::View) until it is resolved.
#[doc(alias = "HealthIssue")]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Trouble {
    /// A member's host name does not resolve to that member yet.
    #[non_exhaustive]
    Unresolved {
        /// The member.
        member: String,
        /// The host name.
        host: String,
        /// The resolver's error.
        reason: String,
    },
    /// This member's host name resolves to a different local address than the one it listens on.
    #[non_exhaustive]
    Moved {
        /// The host name.
        host: String,
        /// The address at which this member listens.
        at: SocketAddr,
    },
    /// This member's state directory cannot be written.
    #[non_exhaustive]
    Disk {
        /// The path and the I/O error.
        reason: String,
    },
    /// This read-only member cannot replicate from a voting member.
    #[non_exhaustive]
    Unfed {
        /// The other member.
        member: String,
        /// Why not.
        reason: String,
    },
    /// A write has been waiting for this member's disk for more than five seconds.
    #[non_exhaustive]
    DiskHangs {
        /// The file.
        file: PathBuf,
    },
    /// This member's stored state is damaged, and is not trusted until the others have replaced it.
    #[non_exhaustive]
    Damaged {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// Another member's state directory belongs to a different fleet. Neither member accepts the other's state.
    #[non_exhaustive]
    Foreign {
        /// The other member.
        member: String,
        /// The other member's fleet.
        theirs: ClusterId,
        /// This member's fleet, if it has a state.
        ours: Option<ClusterId>,
    },
    /// Another member runs a release before 0.6.0. It counts as missing, and does nothing while it is connected to
    /// this member. The same goes for members of 0.6.0 beside it. If those together are a majority, this member leaves.
    #[non_exhaustive]
    UnsupportedRelease {
        /// The other member.
        member: String,
    },
    /// A replicated state has stopped on this member, which has released its leases.
    #[non_exhaustive]
    Stopped {
        /// The state's name.
        state: String,
        /// The reason.
        fault: StateFault,
    },
    /// This member's replica of a state, or just its snapshot encoding, has diverged from that of others.
    #[non_exhaustive]
    Differs {
        /// The state's name.
        state: String,
        /// The members whose state differs.
        members: Vec<String>,
    },
    /// A typed state holds a value that serde cannot read back unchanged. It keeps working, and its commands are kept
    /// instead of a snapshot. It stops when they take 256 MiB.
    #[non_exhaustive]
    NoSnapshot {
        /// The state's name.
        state: String,
        /// What is wrong with the value.
        reason: String,
    },
    /// A typed, slow or async state is so far behind that its commands may time out. The member is not ready.
    #[non_exhaustive]
    Lagging {
        /// The state's name.
        state: String,
        /// It is restoring its snapshot, or replaying the commands since.
        replaying: bool,
    },
    /// This program has replayed stored commands to another result than the one that was acknowledged. The member is
    /// not ready while one with a lower [state version](crate::Config::state_version) runs.
    #[non_exhaustive]
    ReplayDiffers {
        /// The state's name.
        state: String,
    },
    /// This program has replayed commands of another state version, and no record or running member can verify the
    /// result. The member stays ready.
    #[non_exhaustive]
    ReplayUnverified {
        /// The state's name.
        state: String,
    },
    /// This member's volume has less space than three times the data and 5 MiB. The member stays ready, but writes are
    /// refused when the volumes of a majority are nearly full.
    #[non_exhaustive]
    LowSpace {
        /// The state file.
        file: PathBuf,
    },
    /// The members that are here have no state, and absent ones may be running the fleet already, or hold its data.
    #[non_exhaustive]
    NotBootstrapped {
        /// The absent members.
        awaited: Vec<String>,
    },
    /// Of more than three voters, so many are missing that one more restart would stop the fleet.
    #[non_exhaustive]
    BareMajority {
        /// The missing voters.
        missing: Vec<String>,
    },
    /// This member keeps failing to get its vote, or to remove that of a member that has left.
    #[non_exhaustive]
    VotersUnchanged {
        /// Why the last attempt has failed.
        reason: String,
    },
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unresolved { member, host, reason } => write!(f, "{member} is not found at '{host}' yet: {reason}"),
            Self::Moved { host, at } => {
                write!(f, "this member listens at {at}, and '{host}' resolves to another address: restart it")
            }
            Self::NotBootstrapped { awaited } => write!(
                f,
                "{} may be running the fleet already, or hold its data. Start the missing members; if they are lost \
                 for good, call go_on_without_majority",
                awaited.join(", ")
            ),
            Self::BareMajority { missing } => write!(
                f,
                "one more restart would stop the fleet. First start {}, or call remove_member for each that is gone \
                 for good",
                missing.join(", ")
            ),
            Self::VotersUnchanged { reason } => write!(f, "a vote cannot be added or removed: {reason}"),
            Self::Disk { reason } => {
                write!(f, "the state_dir cannot be written, so changes need a majority of other disks: {reason}")
            }
            Self::Unfed { member, reason } => write!(f, "cannot replicate from {member} ({reason})"),
            Self::DiskHangs { file } => {
                write!(f, "{}: the disk does not answer, so changes need a majority of other disks", file.display())
            }
            Self::LowSpace { file } => write!(
                f,
                "{}: the volume is low on space, so writes may be refused. Enlarge it, or delete data or other files",
                file.display()
            ),
            Self::Damaged { file, reason } => {
                write!(f, "{} {reason}. Start the other members: this one gets the state from them", file.display())
            }
            Self::Foreign { member, theirs, ours } => write!(
                f,
                "the state_dir of {member} belongs to the fleet {theirs}, and this member's to {}. Restart whichever \
                 is wrong with its own directory, or an empty one",
                ours.map_or_else(|| "none yet".to_owned(), |ours| format!("the fleet {ours}"))
            ),
            Self::UnsupportedRelease { member } => {
                write!(f, "{member} is refused, because it runs release 0.5.0 or older: upgrade it to 0.6.0 first")
            }
            Self::Stopped { state, fault } => {
                write!(f, "the state '{state}' has stopped at this member: {fault}. Correct that, and restart it")
            }
            Self::NoSnapshot { state, reason } => write!(
                f,
                "the state '{state}' cannot be saved, so its log grows: {reason}. Remove the value or correct its type"
            ),
            Self::Lagging { state, replaying: true } => write!(f, "the state '{state}' is still replaying its log"),
            Self::Lagging { state, replaying: false } => {
                write!(f, "the state '{state}' lags at this member: `apply`, a read or a snapshot is slow or hangs")
            }
            Self::ReplayDiffers { state } => write!(
                f,
                "the state '{state}' has replayed its stored commands to another result: `apply` has changed, or is \
                 not deterministic. Roll the deploy back"
            ),
            Self::ReplayUnverified { state } => write!(
                f,
                "the state '{state}' has replayed commands of another state version, and nothing can verify the \
                 result. If `apply` has changed, check the last commands before the deploy. A restart clears this"
            ),
            Self::Differs { state, members } => write!(
                f,
                "the state '{state}' differs from that of {}: look for what makes `apply` or `snapshot` differ",
                members.join(", ")
            ),
        }
    }
}
