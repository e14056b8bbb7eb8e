//! Nodes of different releases: which of them may coordinate, and which may join.
//!
//! The messages between controllers have a numbered format. Elections and joins use format 1, which has no field for
//! this number. So a node announces its newest format in its feature set.
//!
//! - In the offers, requests and results of a join, the fourth number is the newest format of the sender: `3.20.5.2`.
//!   Both sides see whether they are compatible; [CT-1.8] compares only two numbers.
//! - Ballots have a leading zero for each confirmed format after the first: `0.3.20.5` for format 2. The lowest feature
//!   set wins ([CT-3.5]), so a node that does not know that format cannot win.

use super::{Ballot, Controller, FeatureSet, Message, NodeId, Receiver};
use std::fmt;
use std::time::Duration;

/// The message formats that a node supports, and the one that its cluster was confirmed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Formats {
    /// The oldest one that it still supports.
    pub oldest: u32,
    /// The newest one.
    pub newest: u32,
    /// Nodes that do not support this one may no longer take part.
    pub confirmed: u32,
}

impl Default for Formats {
    /// Format 1 alone, which leaves a feature set as Pacemaker has it.
    fn default() -> Self {
        Formats::new(1, 1)
    }
}

impl Formats {
    /// The formats of a node that supports this range, in a cluster that was never confirmed for a newer one.
    pub fn new(oldest: u32, newest: u32) -> Self {
        Formats { oldest, newest, confirmed: 1 }
    }

    /// Sets the format for which the cluster was confirmed.
    #[must_use]
    pub fn confirmed(self, format: u32) -> Self {
        Formats { confirmed: format.max(1), ..self }
    }

    /// The version mismatch, if any, that keeps a node with this feature set from joining or coordinating.
    pub fn version_mismatch(&self, other: &FeatureSet) -> Option<VersionMismatch> {
        let theirs = other.format();
        if theirs < self.oldest {
            Some(VersionMismatch::TooNew { oldest: self.oldest, theirs })
        } else if theirs < self.confirmed {
            Some(VersionMismatch::TooOld { theirs, confirmed: self.confirmed })
        } else {
            None
        }
    }
}

impl Controller {
    /// Makes the controller of another node end and stay down, whichever node coordinates. The driver must keep all
    /// messages of that node from this controller, and call this again if one of them is a vote.
    ///
    /// A controller ends if it gets an offer to join whose feature set does not admit it ([CT-1.8]). A coordinator would
    /// call an election instead, so it first gets a vote that beats every other.
    pub fn dismiss(&mut self, node: NodeId) {
        let feature_set = self.me.feature_set.ranked(u32::MAX);
        let ballot = Ballot { owner: self.me.id, round: 0, age: Some(Duration::ZERO), feature_set };
        self.send(Receiver::Node(node), Message::Vote(ballot));
        let feature_set = self.me.feature_set.incompatible().with_format(self.compatibility.formats().newest);
        self.send(Receiver::Node(node), Message::JoinOffer { join: 0, dc_leaving: false, feature_set });
    }
}

/// A version mismatch: why two nodes cannot be members of one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum VersionMismatch {
    /// The other node does not support the confirmed format.
    TooOld {
        /// The joining node's newest format.
        theirs: u32,
        /// The cluster's confirmed format.
        confirmed: u32,
    },
    /// This node no longer supports the formats of the other one.
    TooNew {
        /// The oldest format that this node supports.
        oldest: u32,
        /// The newest of the other one.
        theirs: u32,
    },
}

impl fmt::Display for VersionMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            VersionMismatch::TooOld { theirs, confirmed } => write!(
                f,
                "its release speaks message format {theirs} at most, and the cluster was upgraded to format \
                 {confirmed}: install the release of the other nodes there, then start it again"
            ),
            VersionMismatch::TooNew { oldest, theirs } => write!(
                f,
                "its release speaks message format {theirs} at most, and this one {oldest} at least: upgrade it to a \
                 release in between first"
            ),
        }
    }
}
