//! The list of quorum settings with which two partitions cannot both keep quorum [QG-4.12].
//!
//! A setting is on the list only if the model check in `tests/it/quorum/model` covers it. The patterns below name every
//! field, so a new option does not compile until it is judged here. Add it to the model's `settings.rs` then.

use std::time::Duration;

use super::{Config, DeviceModel, DeviceSettings, NetSettings, Node, Transport, heartbeat};
use crate::quorum::arbiter::{Algorithm, lease_length};
use crate::quorum::{Options, Roster, TieBreaker};

/// For how long two rings that work can both have quorum.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overlap {
    /// Never.
    None,
    /// At most for this time after a node has gained quorum, or the first vote of a new device.
    Bounded(Duration),
    /// No limit is proved.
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
}

impl Voting {
    /// The arbiter is of this release.
    pub const CURRENT: Voting = Voting { has_leases: true };
}

/// Keeps a setting off the list, unless it `is_proved`.
fn require(is_proved: bool, cause: &'static str, remedy: &'static str) -> Result<(), Overlap> {
    if is_proved { Ok(()) } else { Err(Overlap::Unbounded { cause, remedy }) }
}

const INVALID: Overlap = Overlap::Unbounded { cause: "invalid quorum settings", remedy: "correct corosync.conf" };

impl Config {
    /// Whether two partitions can have quorum at once, if all nodes have this configuration.
    #[doc(hidden)]
    pub fn quorum_overlap(&self, voting: Voting) -> Overlap {
        self.proved_overlap(voting).unwrap_or_else(|unbounded| unbounded)
    }

    fn proved_overlap(&self, voting: Voting) -> Result<Overlap, Overlap> {
        let counts_votes = self.quorum.provider.as_deref() == Some("corosync_votequorum");
        require(counts_votes, "no quorum provider", "set quorum.provider to corosync_votequorum")?;
        // Any number of machines can join such a ring, so no number of votes is known to be a majority.
        let is_open = self.implicit_nodes || (self.totem.transport == Transport::Udp && self.nodes.len() == 1);
        require(!is_open, "multicast and no list of the other nodes", "list all nodes in corosync.conf")?;
        // Tracked votes can only raise the threshold, and a node may have lost them.
        let options = Options::at_start(&self.quorum, Roster::of(self), 0, &mut Vec::new()).map_err(|_| INVALID)?;
        check_votes(&options, &self.nodes)?;
        match DeviceSettings::read(self).map_err(|_| INVALID)? {
            None => Ok(Overlap::None),
            Some(device) => device_overlap(&device, &options, &self.nodes, voting),
        }
    }
}

/// Requires that quorum takes a majority of all votes, or half of them and a tie breaker that chooses only one half.
fn check_votes(options: &Options, nodes: &[Node]) -> Result<(), Overlap> {
    let Options {
        expected_votes,
        two_node,
        last_man_standing,
        ref tie_breaker,
        allow_downscale,
        device,
        votes: _,
        wait_for_all: _,
        wait_for_all_automatic: _,
        last_man_standing_window: _,
        expected_votes_tracking: _,
        device_can_operate: _,
    } = *options;
    require(!two_node, "two_node", "add an arbiter")?;
    require(!allow_downscale, "allow_downscale", "remove allow_downscale")?;
    // With such nodes, `last_man_standing` never lowers the threshold below two votes.
    let keeps_majority = nodes.len() <= 3 && nodes.iter().all(|node| node.votes == 1) && !tie_breaker.is_on();
    require(!last_man_standing || keeps_majority, "last_man_standing", "remove last_man_standing")?;
    let chooses_one_half = match tie_breaker {
        TieBreaker::Off | TieBreaker::Lowest | TieBreaker::Highest => true,
        // A later node of the list wins whenever its previous ring lacked the earlier ones, as after a reboot.
        TieBreaker::List(ids) => ids.len() == 1,
    };
    require(chooses_one_half, "several nodes in auto_tie_breaker_node", "name only one node there")?;
    let all: u64 = nodes.iter().map(|node| node.votes).chain(device.map(|device| device.votes)).map(u64::from).sum();
    let expected = u64::from(expected_votes);
    let expects_all = if tie_breaker.is_on() { expected >= all } else { expected / 2 >= all / 2 };
    require(expects_all, "expected_votes below the votes of the listed nodes", "remove expected_votes")
}

/// Requires an arbiter that gives its vote to one partition, and returns for how long another can still count it.
fn device_overlap(
    device: &DeviceSettings,
    options: &Options,
    nodes: &[Node],
    voting: Voting,
) -> Result<Overlap, Overlap> {
    let DeviceSettings { timeout, master_wins, ref model, ref heuristics, sync_timeout: _ } = *device;
    let DeviceModel::Net(net) = model else {
        return Err(Overlap::Unbounded {
            cause: "a quorum device of the model ping or disk",
            remedy: "use an arbiter",
        });
    };
    let NetSettings {
        algorithm,
        preference: _,
        keep_active: _,
        host: _,
        port: _,
        connect_timeout: _,
        ip_version: _,
        cluster: _,
    } = *net;
    require(!master_wins, "master_wins", "remove master_wins")?;
    if algorithm != Algorithm::FfSplit {
        require(algorithm == Algorithm::Lms, "the algorithm 2nodelms or test", "use ffsplit")?;
        require(!options.wait_for_all, "the algorithm lms and wait_for_all", "use ffsplit, or remove wait_for_all")?;
        // Without leases, a partition that has lost can ask again and win, and the holder is not told.
        require(
            voting.has_leases || (nodes.len() <= 2 && heuristics.is_none()),
            "the algorithm lms and corosync-qnetd, or an arbiter of release 0.5.0 or older",
            "use ffsplit, or the arbiter of this release",
        )?;
    }
    // Without leases, the other side counts a vote that the arbiter has given to this one. The arbiter can then forget
    // this side as well, and return the vote to the other one.
    Ok(if voting.has_leases { Overlap::None } else { Overlap::Bounded(2 * lease_length(heartbeat(timeout))) })
}
