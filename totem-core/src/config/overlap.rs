//! Whether two partitions can have quorum at once [QG-4.12]. The model check in `tests/it/quorum/model` verifies this.

use std::time::Duration;

use super::{Config, DeviceModel, DeviceSettings, heartbeat};
use crate::quorum::arbiter::{Algorithm, ClientOptions, lease_length};

/// For how long two rings that work can both have quorum.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overlap {
    /// Never.
    None,
    /// At most for this time after a node has gained quorum, or the first vote of a new device.
    Bounded(Duration),
    /// Without a limit.
    Unbounded {
        /// The settings that allow it, as in `with {cause}`.
        cause: &'static str,
        /// What to do about it.
        remedy: &'static str,
    },
}

/// The programs that take part in a vote.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Voting {
    /// The arbiter treats its vote as a lease. `corosync-qnetd` and that of release 0.5.0 or older do not.
    pub has_leases: bool,
    /// A node may run release 0.5.0 or older.
    pub has_older_nodes: bool,
}

impl Voting {
    /// All are of this release.
    pub const CURRENT: Voting = Voting { has_leases: true, has_older_nodes: false };
}

impl Config {
    /// Whether two partitions can have quorum at once, if all nodes have this configuration.
    #[doc(hidden)]
    pub fn quorum_overlap(&self, voting: Voting) -> Overlap {
        let unbounded = |cause, remedy| Overlap::Unbounded { cause, remedy };
        let (quorum, nodes) = (&self.quorum, self.nodes.len());
        let votes = self.nodes.iter().fold(0u32, |sum, node| sum.saturating_add(node.votes));
        let device = DeviceSettings::read(self).ok().flatten();
        let device_votes = quorum.device.as_ref().map_or(0, |it| it.votes.unwrap_or(votes.saturating_sub(1)));
        let all_votes = votes.saturating_add(device_votes);
        // Nodes that have lowered their expected votes at different times can then form two quorums.
        let shrinks_to_minority = nodes > if quorum.auto_tie_breaker { 2 } else { 3 };
        if quorum.two_node && !quorum.auto_tie_breaker && nodes <= 2 {
            unbounded("two_node", "add an arbiter")
        } else if !self.implicit_nodes && quorum.expected_votes > 0 && quorum.expected_votes / 2 < all_votes / 2 {
            unbounded("expected_votes below the votes of the listed nodes", "remove expected_votes")
        } else if quorum.last_man_standing && (shrinks_to_minority || self.implicit_nodes) {
            unbounded("last_man_standing", "remove last_man_standing")
        } else {
            let has_quorum_without_device = votes.saturating_sub(1) > all_votes / 2;
            device.map_or(Overlap::None, |device| self.device_overlap(&device, has_quorum_without_device, voting))
        }
    }

    fn device_overlap(&self, device: &DeviceSettings, has_quorum_without_device: bool, voting: Voting) -> Overlap {
        let unbounded = |cause, remedy| Overlap::Unbounded { cause, remedy };
        let is_ffsplit = matches!(&device.model, DeviceModel::Net(net) if net.algorithm == Algorithm::FfSplit);
        if device.master_wins && has_quorum_without_device && !is_ffsplit {
            return unbounded("master_wins", "remove master_wins");
        }
        let net = match &device.model {
            DeviceModel::Net(net) => net,
            DeviceModel::Ping { .. } => return unbounded("a quorum device of the model ping", "use an arbiter"),
            DeviceModel::Disk { .. } => return Overlap::None,
        };
        // Without leases, a partition that has lost can ask again and win, and the holder is not told.
        let may_outrank_holder = self.nodes.len() > 2 || device.heuristics.is_some();
        match net.algorithm {
            Algorithm::FfSplit => {}
            Algorithm::Test => return unbounded("the algorithm test", "use ffsplit"),
            _ if ClientOptions::of(self, device, net).wait_for_all => {
                return unbounded("the algorithm lms and wait_for_all", "use ffsplit, or remove wait_for_all");
            }
            _ if may_outrank_holder && !voting.has_leases => {
                let cause = "the algorithm lms and corosync-qnetd, or an arbiter of release 0.5.0 or older";
                return unbounded(cause, "use ffsplit, or the arbiter of this release");
            }
            _ => {}
        }
        let heartbeat = heartbeat(device.timeout);
        // How long the other side counts a vote that the arbiter has given to this one. Older nodes notice a silent
        // arbiter later, and a reload lets their last vote count for another timeout.
        let theirs = if voting.has_older_nodes { 2 * heartbeat + device.timeout } else { lease_length(heartbeat) };
        match voting {
            // The arbiter can then forget this side as well, and return the vote to the other one.
            Voting { has_leases: false, .. } => Overlap::Bounded(theirs + lease_length(heartbeat)),
            Voting { has_older_nodes: true, .. } => Overlap::Bounded(theirs),
            Voting { .. } => Overlap::None,
        }
    }
}
