//! CIB replication: every member of a group holds a [`Replica`], and all receive the same totally ordered stream of
//! messages and membership changes.
//!
//! What it does:
//!
//! - It broadcasts requests that change something, and applies all requests, its own too, when they are delivered in
//!   order.
//! - After a membership change it finds the newest copy, and makes all others equal to it. The status is taken from the
//!   members that last changed it with quorum, because a member that has just started has none.
//! - It keeps copies of different clusters apart, if the driver calls [`Replica::identify`].
//! - While nothing changes, it compares digests.
//! - It tells the driver what to write to disk, so that an acknowledged change survives a crash at any point. If
//!   changes of the configuration need quorum ([`Config::quorum_for_configuration`]), one is acknowledged only when all
//!   current members have it on disk, so that every later majority has it. Members that cannot store say so, and are
//!   not waited for ([`Replica::handle_storage_failures`]). The same holds for the
//!   [withdrawal of a ticket](Replica::withdraws_ticket).
//!
//! It does no I/O, reads no clock and does not order messages. The driver provides
//!
//! - a channel that delivers broadcasts to all members, the sender included, in one order. If acknowledged changes must
//!   outlive their sender, its delivery must be *safe*: nobody gets a message before everybody has it. Calls of
//!   [`handle_peers`] have the same place in that order for all members that stay together. If the channel still
//!   delivers messages of a membership when some members are gone already, the driver calls
//!   [`handle_transitional`](Replica::handle_transitional) first: such changes are held, and sent again in the next
//!   membership with quorum;
//! - a directory, in which it executes [`Output::Persist`] steps **in order**: an [`Output::Reply`] or an
//!   [`Output::Broadcast`] that follows them must not be sent before they are done.
//!
//! After each `handle_*` call, drain [`poll_output`] until it gives `None`.
//!
//! ```
//! use cib_core::cib::{Operation, Request};
//! use cib_core::replica::{Config, MemberId, Output, Replica, RequestId};
//! use core::time::Duration;
//!
//! let now = Duration::ZERO;
//! let (mut replica, _) = Replica::recover(Config::new(MemberId(1), "node1"), &[], now);
//! replica.handle_peers(now, &[MemberId(1)]);
//! replica.handle_request(now, RequestId(7), Request::new(Operation::Bump));
//! // A channel with one member: its broadcasts come straight back.
//! let mut replied = false;
//! while let Some(output) = replica.poll_output() {
//!     match output {
//!         Output::Broadcast(bytes) => replica.handle_message(now, MemberId(1), &bytes).unwrap(),
//!         Output::Reply { id, result, .. } => replied = id == RequestId(7) && result.is_ok(),
//!         _ => {}
//!     }
//! }
//! assert!(replied);
//! assert_eq!(replica.cib().version().to_string(), "0.1.1");
//! ```
//!
//! [`handle_peers`]: Replica::handle_peers
//! [`poll_output`]: Replica::poll_output

mod choice;
mod history;
mod identity;
mod machine;
mod message;
mod progress;
pub mod store;
mod tentative;
mod term;
mod tickets;

pub use identity::{ClusterId, Conflict, Label};
pub use machine::{Replica, Unsupported};
pub use message::{Decoded, Message, MessageError, Offer};
pub use progress::Progress;
pub use tentative::Tentative;

use core::fmt;
use core::time::Duration;

use crate::cib::{Code, Operation, Request, Version};
use crate::patch::Patch;
use crate::xml::Document;
use store::Step;

/// The permanent node attribute with the files of [`Output::Discarded`], until an administrator deletes it.
#[doc(hidden)]
pub const DISCARDED: &str = "discarded-configuration";

/// How the names of those files begin.
#[doc(hidden)]
pub const DISCARDED_FILE: &str = "discarded-";

/// A member of the group: the cluster node's number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct MemberId(pub u32);

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The identity of a membership.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct View {
    /// A number that all members share, and that differs from that of every other membership, so that a message of one
    /// membership is not taken for an answer in another.
    pub number: u32,
    /// Grows from membership to membership for everybody who is in both (the ring's sequence number will do); above 0.
    pub sequence: u64,
}

/// The driver's name for a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct RequestId(pub u64);

/// The settings of a replica.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Config {
    /// This member's id.
    pub member: MemberId,
    /// The name of the cluster node it runs on, for `update-origin`.
    pub node_name: String,
    /// A number that is greater each time this member starts (the ring's stored sequence number will do): with it,
    /// requests stay unique across restarts.
    pub incarnation: u32,
    /// The delay between a change and the digest check; 5 s in Pacemaker. It is multiplied by the document's size in
    /// units of 2,000 elements, at most by 180.
    pub check_after: Duration,
    /// How many requests may wait while copies are being made equal. Further ones fail with `ECOMM` on all members
    /// alike.
    pub max_waiting: usize,
    /// The largest size of a message in bytes.
    pub max_message: usize,
    /// Whether configuration changes need quorum. Pacemaker accepts them without, so a partition without quorum can
    /// overwrite the majority's changes when they merge. Default: `false`.
    pub quorum_for_configuration: bool,
    /// Clients that belong to the cluster itself. Their changes, such as the list of members or the coordinator, never
    /// need quorum. Without quorum they do not raise the epoch, though, so that they cannot win over changes that a
    /// partition with quorum has acknowledged.
    pub own_clients: Vec<String>,
}

impl Config {
    /// The default settings.
    pub fn new(member: MemberId, node_name: impl Into<String>) -> Config {
        Config {
            member,
            node_name: node_name.into(),
            incarnation: 0,
            check_after: Duration::from_secs(5),
            max_waiting: 4096,
            max_message: 256 << 20,
            quorum_for_configuration: false,
            own_clients: Vec::new(),
        }
    }

    /// Sets the incarnation.
    #[must_use]
    pub fn with_incarnation(self, incarnation: u32) -> Config {
        Config { incarnation, ..self }
    }

    /// Sets the names of the cluster's internal clients.
    #[must_use]
    pub fn with_own_clients(self, names: &[&str]) -> Config {
        Config { own_clients: names.iter().map(|n| (*n).to_owned()).collect(), ..self }
    }

    /// Refuses configuration changes without quorum.
    #[must_use]
    pub fn with_quorum_for_configuration(self) -> Config {
        Config { quorum_for_configuration: true, ..self }
    }
}

/// Instructions to the driver, to be executed in order.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output {
    /// Send to all members, oneself included, in the total order.
    Broadcast(Vec<u8>),
    /// In a cluster with Pacemaker: send this request to the group of its managers. When it comes back, call
    /// [`Replica::handle_shared`] and [`Replica::answer_shared`].
    Share(Box<Request>),
    /// One step of writing the document to disk; executed before anything that follows.
    Persist(Step),
    /// The copy changed.
    Changed(Changed),
    /// Operations of other nodes were recorded, and nothing else changed but the version and their `crm-debug-origin`.
    /// It stands for [`Output::Changed`] where [histories are not followed](Replica::follow_histories).
    Recorded,
    /// Stands for [`Output::Changed`] if a tool has overwritten the status, or that was undone: the status of
    /// [`Replica::trusted`] is as before. Only after [`Replica::protect_status`].
    Overwritten(Changed),
    /// Answer a local request.
    Reply {
        /// The id of the request.
        id: RequestId,
        /// Whether the request succeeded.
        result: Result<(), Code>,
        /// The answer, if there is one.
        output: Option<Document>,
    },
    /// From here on, all members of the current membership have equal copies.
    Synchronized {
        /// The version of the copies.
        version: Version,
        /// The member whose copy it was; `None` if all had the same.
        owner: Option<MemberId>,
    },
    /// Another member had a different document of the same version.
    Diverged {
        /// The member that differs.
        member: MemberId,
        /// The version.
        version: Version,
    },
    /// The members hold copies of different clusters. If this one is refused, the driver must take it out of the group:
    /// the others wait for that. Only after [`Replica::identify`].
    Conflict(Conflict),
    /// Members run a release before 0.6.0. [`Replica::unsupported`] says whom the driver must take out of the group.
    /// Only with [`Config::quorum_for_configuration`].
    Unsupported,
    /// A change that was [accepted without quorum](Replica::handle_tentative) conflicts with another, and is dropped.
    Superseded(Tentative),
    /// This copy has changes of clients that the one which replaces it lacks. Keep it in a file, before the steps that
    /// follow. Only with [`Config::quorum_for_configuration`].
    #[non_exhaustive]
    Discarded {
        /// The name for that file, under which the other members learn of it.
        file: String,
        /// The document without its status.
        content: String,
    },
    /// A request hit a bug in this crate. It was refused on all members alike, and changed nothing.
    Failed {
        /// The member that made the request.
        origin: MemberId,
        /// The request's operation.
        operation: Operation,
        /// The text of the panic.
        why: String,
    },
    /// Precedes the [`Output::Reply`] of a change that the other members were asked to store.
    #[doc(hidden)]
    Confirmed {
        /// The id of the request.
        id: RequestId,
        /// The other members that have the change on disk.
        holders: Vec<MemberId>,
        /// Whether those are all other members.
        is_complete: bool,
    },
}

/// A change of the copy.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Changed {
    /// The change as a patch set; `None` if the content is the same (an equal replacement).
    pub patch: Option<Patch>,
    /// Version after the change.
    pub version: Version,
    /// The change's cause.
    pub cause: Cause,
    /// Whether anything below `configuration` changed.
    pub configuration: bool,
}

/// Why a copy changed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Cause {
    /// A request.
    Request {
        /// The member that made the request.
        origin: MemberId,
        /// The request's operation.
        operation: Operation,
    },
    /// Another member's copy was taken.
    Synchronization {
        /// The member whose copy was taken.
        owner: MemberId,
    },
}

/// The phase of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Phase {
    /// No membership yet.
    Alone,
    /// Members exchange the state of their copies.
    Exchanging,
    /// Waiting for the newest copy from its owner.
    Fetching(MemberId),
    /// All members have equal copies.
    Synchronized,
}

/// The state of a replica.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Status<'a> {
    /// The replica's phase.
    pub phase: Phase,
    /// Version of its copy.
    pub version: Version,
    /// The current members.
    pub peers: &'a [MemberId],
    /// The member that compares digests: the first of the members.
    pub primary: Option<MemberId>,
    /// Local requests not yet answered.
    pub unanswered: usize,
    /// Requests that wait for the copies to become equal.
    pub waiting: usize,
}
