//! What keeps a member from its work, in words for its administrator.

use super::{ClusterId, StateFault};
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Something around a member that keeps it from its work. It is in the [`View`](super::View) as long as it lasts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Trouble {
    /// The host name of a member does not lead to it yet.
    #[non_exhaustive]
    Unresolved {
        /// The member.
        member: String,
        /// The host name.
        host: String,
        /// What the name service says.
        reason: String,
    },
    /// This member's host name leads to another address of its machine than the one it listens at.
    #[non_exhaustive]
    Moved {
        /// The host name.
        host: String,
        /// Where it listens.
        at: SocketAddr,
    },
    /// This member's state directory cannot be written.
    #[non_exhaustive]
    Disk {
        /// The directory, and what the system says.
        reason: String,
    },
    /// This member is read-only, and one that it has tried does not feed it.
    #[non_exhaustive]
    Unfed {
        /// That member.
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
    /// This member does not vouch for its state directory, until it has got the state from the others.
    #[non_exhaustive]
    Damaged {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// Another member's state directory belongs to another fleet than this member's. Neither takes the other's state.
    #[non_exhaustive]
    Foreign {
        /// That member.
        member: String,
        /// Its fleet.
        theirs: ClusterId,
        /// This member's fleet, if it has a state.
        ours: Option<ClusterId>,
    },
    /// A state has stopped at this member, which has given up its turns.
    #[non_exhaustive]
    Stopped {
        /// Its name.
        state: String,
        /// Why.
        fault: StateFault,
    },
    /// This member's copy of a state, or only the form of its snapshot, differs from that of others.
    #[non_exhaustive]
    Differs {
        /// Its name.
        state: String,
        /// The others.
        members: Vec<String>,
    },
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unresolved { member, host, reason } => write!(f, "{member} is not found at '{host}' yet: {reason}"),
            Self::Moved { host, at } => {
                write!(f, "this member listens at {at}, and '{host}' leads elsewhere: restart it")
            }
            Self::Disk { reason } => {
                write!(f, "the state_dir cannot be written, so changes need a majority of other disks: {reason}")
            }
            Self::Unfed { member, reason } => write!(f, "{member} cannot be followed ({reason})"),
            Self::DiskHangs { file } => {
                write!(f, "{}: the disk does not answer, so changes need a majority of other disks", file.display())
            }
            Self::Damaged { file, reason } => {
                write!(f, "{} {reason}. Start the other members: this one gets the state from them", file.display())
            }
            Self::Foreign { member, theirs, ours } => write!(
                f,
                "the state_dir of {member} belongs to the fleet {theirs}, and this member's to {}. Restart whichever \
                 is wrong with its own directory, or an empty one",
                ours.map_or_else(|| "none yet".to_owned(), |ours| format!("the fleet {ours}"))
            ),
            Self::Stopped { state, fault } => {
                write!(f, "the state '{state}' has stopped at this member: {fault}. Correct that, and restart it")
            }
            Self::Differs { state, members } => write!(
                f,
                "the state '{state}' differs from that of {}: look for what makes `apply` or `snapshot` differ",
                members.join(", ")
            ),
        }
    }
}
