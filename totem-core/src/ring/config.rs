//! Every timer and bound of a ring, with the defaults and derivations of Corosync. [TM-2] [TM-16.1]

use crate::config::{Problem, Timers};
use thiserror::Error;

/// Bytes that may be under way to a node in one rotation: about half of what a receive buffer of [TM-2] holds.
const MAX_IN_FLIGHT: usize = 1_200_000;
/// Bytes that may leave a node in one rotation: 0.04 s of a line of 1 Gbit/s, a small part of any token timeout.
const OUTGOING: usize = 4_800_000;

/// The effective values a ring runs with. All fields are plain: an embedder may set any of them and then
/// [`validate`](Config::validate); [`Config::derive`] gives Corosync's bounds.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Config {
    /// Timers and Corosync's limits of flow control.
    pub timers: Timers,
    /// The flow control multiplier: scales `window_size` and `max_messages` in rings whose members all run Metronome
    /// and accept it; 1 switches it off, 255 is the most.
    #[cfg_attr(feature = "serde", serde(rename = "kin_factor"))]
    pub flow_multiplier: u32,
    /// Whether a served request ends the holding of the token.
    pub cancel_token_hold_on_retransmit: bool,
    /// Largest network frame; the ring uses 90 bytes less.
    pub net_mtu: usize,
    /// Node ids that the transport can reach, including this node's; empty: any. Messages of other nodes are refused,
    /// because no token could be sent to them [TM-6.1].
    pub nodes: Vec<crate::wire::NodeId>,
    /// Messages held per ring (sent or received, not yet known to be everywhere).
    pub store_limit: usize,
    /// Old-ring messages resent in one recovery.
    pub recovery_limit: usize,
    /// Bytes of packed messages that may wait for the token; with the frame size this gives the queue's length.
    pub queue_bytes: usize,
    /// Largest application message, group header included; a longer one is refused, and never assembled.
    pub message_limit: usize,
    /// Longest datagram looked at.
    pub datagram_limit: usize,
}

/// A configuration that cannot be used. Where Corosync would refuse it, the message is Corosync's. [TM-16.2] item 5
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// A timer or limit that Corosync refuses too.
    #[error(transparent)]
    Timers(#[from] Problem),
    /// A limit outside its usable range.
    #[error("{name} ({found}) is out of range ({least}..{most})")]
    Bound {
        /// The field.
        name: &'static str,
        /// The limit's value.
        found: usize,
        /// Least value.
        least: usize,
        /// Greatest value.
        most: usize,
    },
    /// The member itself is missing in the list of nodes.
    #[error("node {0} is not in its own list of nodes")]
    NotListed(crate::wire::NodeId),
    /// Two nodes have this id.
    #[error("node {0} is listed twice")]
    ListedTwice(crate::wire::NodeId),
    /// Two nodes have this address and port.
    #[error("two nodes are listed at {0}")]
    SharedAddress(std::net::SocketAddr),
    /// A node has the id 0.
    #[error("the node id 0 is reserved: count from 1")]
    ReservedId,
    /// The [`Quorum`](crate::Quorum) gives votes to a node that is not in the list of nodes.
    #[error("node {0} has votes, but is not in the list of nodes")]
    UnlistedVoter(crate::wire::NodeId),
    /// Any node may join the multicast group, so nobody knows what a majority is.
    #[error("quorum needs a list of all nodes, or Corosync's expected_votes")]
    NoNodeList,
    /// Members with the old votes and members with the new ones could both have quorum.
    #[error(
        "two partitions could have quorum during this change: add or remove one node at a time, without a tie breaker"
    )]
    TwoQuorums,
    /// This member has not yet been in a ring in which a quorum of members had its present list of nodes.
    #[error("too few members are known to have the present list of nodes: try again later")]
    ChangeUnderWay,
    /// This setting cannot change while a member runs.
    #[error("{0} cannot change while a member runs")]
    NeedsRestart(&'static str),
    /// The member has links or votes that only a `corosync.conf` describes.
    #[error("this member was configured by a corosync.conf, and needs one to change")]
    NeedsFile,
}

impl Config {
    /// The values of a `totem` section, with Corosync's bounds.
    pub fn of(totem: &crate::config::Totem) -> Self {
        Self {
            cancel_token_hold_on_retransmit: totem.cancel_token_hold_on_retransmit,
            net_mtu: totem.net_mtu as usize,
            ..Self::derive(totem.timers.clone())
        }
    }

    /// A configuration with these timers and Corosync's bounds.
    pub fn derive(timers: Timers) -> Self {
        Self {
            flow_multiplier: Self::flow_multiplier(timers.window_size, 1500, 2),
            timers,
            cancel_token_hold_on_retransmit: false,
            net_mtu: 1500,
            nodes: Vec::new(),
            store_limit: 16384,
            recovery_limit: 16383,
            queue_bytes: 4_194_304,
            message_limit: 1_048_576,
            datagram_limit: 136_192,
        }
    }

    /// The factor for this frame size and number of copies that a node sends. Receive buffers must be able to hold the
    /// messages of one rotation, and a line must carry them in a small part of the token timeout.
    pub fn flow_multiplier(window_size: u32, net_mtu: usize, copies: usize) -> u32 {
        let rotation = (window_size as usize).saturating_mul(net_mtu).max(1);
        let factor = (MAX_IN_FLIGHT / rotation).min(OUTGOING / rotation.saturating_mul(copies).max(1));
        factor.clamp(1, 16) as u32
    }

    /// Lowers the multiplier so that a rotation fits the driver's receive buffer size, `bytes`.
    #[must_use]
    pub fn fit_receive_buffer(mut self, bytes: usize) -> Self {
        // Systems count up to twice the length of a datagram.
        let rotation = (self.timers.window_size as usize).saturating_mul(2 * self.net_mtu).max(1);
        let factor = u32::try_from(bytes / rotation).unwrap_or(u32::MAX);
        self.flow_multiplier = self.flow_multiplier.min(factor).max(1);
        self
    }

    /// Corosync's checks, in its order, then the bounds of this implementation. [TM-16.2]
    ///
    /// # Errors
    /// The first check that fails.
    pub fn validate(&self) -> Result<(), ConfigError> {
        self.timers.validate()?;
        self.validate_bounds()
    }

    fn validate_bounds(&self) -> Result<(), ConfigError> {
        let within = |name: &'static str, found: usize, least: usize, most: usize| {
            if (least..=most).contains(&found) { Ok(()) } else { Err(ConfigError::Bound { name, found, least, most }) }
        };
        within("net_mtu", self.net_mtu, 256, 65536)?;
        within("store_limit", self.store_limit, 64, 1 << 20)?;
        within("recovery_limit", self.recovery_limit, 64, 1 << 20)?;
        within("queue_bytes", self.queue_bytes, 4 * self.net_mtu, 1 << 30)?;
        within("message_limit", self.message_limit, 64, 1 << 26)?;
        within("datagram_limit", self.datagram_limit, self.net_mtu, 1 << 20)
    }

    /// Bytes of payload in one frame, counting from the multicast header: Corosync's "engine MTU". [TM-2]
    pub fn engine_mtu(&self) -> usize {
        self.net_mtu - 90
    }

    /// The capacity of a packet for its length table and data, in bytes. [TM-2]
    pub fn packet_capacity(&self) -> usize {
        self.engine_mtu() - 8
    }

    /// Frames that may wait for the token. [TM-2]
    pub fn queue_len(&self) -> usize {
        self.queue_bytes / self.engine_mtu()
    }
}

impl Default for Config {
    /// Corosync's defaults for two nodes.
    fn default() -> Self {
        Self::derive(Timers::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frame_sizes() {
        let c = Config::default();
        assert_eq!((c.engine_mtu(), c.packet_capacity(), c.queue_len()), (1410, 1402, 2974));
    }

    #[test]
    fn the_factor_of_rings_of_this_engine_stays_below_what_buffers_and_lines_hold() {
        assert_eq!(Config::default().flow_multiplier, 16);
        let of = |nodes: usize, mtu| Config::flow_multiplier(50, mtu, nodes - 1);
        assert_eq!((of(3, 1500), of(9, 1500), of(16, 1500), of(384, 1500)), (16, 8, 4, 1));
        assert_eq!((of(3, 9000), of(3, 65536), of(1, 1500)), (2, 1, 16));
        let multiplier = |bytes| Config::default().fit_receive_buffer(bytes).flow_multiplier;
        assert_eq!((multiplier(4_358_144), multiplier(425_984), multiplier(0)), (16, 2, 1));
    }

    #[test]
    fn impossible_values_are_refused() {
        let short = Config::derive(Timers::with(&[("token", 20)], 2)).validate().unwrap_err();
        assert_eq!(short.to_string(), "The token timeout parameter (20 ms) may not be less than (30 ms).");
        let frame = Config { net_mtu: 100, ..Config::default() }.validate().unwrap_err();
        assert_eq!(frame.to_string(), "net_mtu (100) is out of range (256..65536)");
    }
}
