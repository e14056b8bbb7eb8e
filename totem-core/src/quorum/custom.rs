//! The vote quorum service of a member that decides by a [`Quorum`] instead of Corosync's rules [QG-2.19].

use std::collections::BTreeMap;

use super::service::DEVICE;
use super::{Decision, Flags, Message, Options, Quorum, VoteQuorum};
use crate::ring::ConfigError;
use crate::wire::NodeId;

/// In the device's node info: the sender's `Quorum` does not let this ring act.
const OBJECTS: Flags = Flags(1 << 15);

/// What a member has said about its `Quorum` in this ring.
#[derive(Clone, Copy, Debug)]
struct Announced {
    /// 0 if it follows Corosync's rules.
    digest: u32,
    objects: bool,
}

/// This member's `Quorum`, and what it knows about those of the others.
#[derive(Clone, Debug)]
pub(super) struct CustomQuorum {
    quorum: Quorum,
    announced: BTreeMap<NodeId, Announced>,
    /// Whether enough members for quorum were seen to have this `Quorum`. Every later ring with quorum has one of them,
    /// so members that are two changes behind cannot act.
    is_established: bool,
}

impl CustomQuorum {
    pub(super) fn new(me: NodeId, quorum: Quorum) -> Self {
        Self { is_established: quorum.decide([me]).is_quorate(), quorum, announced: BTreeMap::new() }
    }

    /// The votes that are a majority.
    pub(super) fn threshold(&self) -> u32 {
        self.quorum.total() / 2 + 1
    }

    /// Whether these members may act. They have to by the `Quorum` of each, since any of them may have the latest.
    pub(super) fn decide(&self, members: &[NodeId]) -> Decision {
        if self.announced.values().any(|member| member.objects) {
            return Decision::Inquorate;
        }
        self.quorum.decide(members.iter().copied())
    }

    /// The node info of the device. There is no device, so its unused fields describe the `Quorum`.
    pub(super) fn announcement(&self, members: &[NodeId]) -> Message {
        let mut flags = Flags::default();
        flags.put(OBJECTS, !self.quorum.decide(members.iter().copied()).is_quorate());
        Message::NodeInfo { node: DEVICE, votes: 0, expected: self.quorum.digest(), flags }
    }

    pub(super) fn begin_round(&mut self) {
        self.announced.clear();
    }

    pub(super) fn note_announcement(&mut self, from: NodeId, digest: u32, flags: Flags) {
        self.announced.insert(from, Announced { digest, objects: flags.has(OBJECTS) });
    }

    pub(super) fn finish_round(&mut self) {
        self.is_established |= self.quorum.decide(self.members_with(&self.quorum)).is_quorate();
    }

    fn members_with(&self, quorum: &Quorum) -> impl Iterator<Item = NodeId> {
        let digest = quorum.digest();
        self.announced.iter().filter(move |(_, member)| member.digest == digest).map(|(&node, _)| node)
    }
}

impl VoteQuorum {
    /// Starts a service that decides by `quorum`.
    pub(crate) fn with_quorum(me: NodeId, quorum: Quorum) -> Self {
        Self::start(me, Options::of(&quorum, me), 0, Some(CustomQuorum::new(me, quorum)))
    }

    /// The `Quorum` that decides; `None` if Corosync's rules do.
    pub(crate) fn quorum(&self) -> Option<&Quorum> {
        self.custom.as_ref().map(|custom| &custom.quorum)
    }

    /// Checks that no two partitions can act while members change to `new`, at whatever times they do.
    pub(crate) fn check_change(&self, new: &Quorum) -> Result<(), ConfigError> {
        let Some(custom) = self.custom.as_ref().filter(|custom| custom.quorum != *new) else { return Ok(()) };
        if !custom.quorum.overlaps(new) {
            return Err(ConfigError::TwoQuorums);
        }
        // A member that has `new` already has made this check.
        let may_change = custom.is_established || custom.members_with(new).next().is_some();
        if may_change { Ok(()) } else { Err(ConfigError::ChangeUnderWay) }
    }

    /// Decides by `new` from now on, which was [checked](Self::check_change). Returns whether it differs: the other
    /// members then learn of it in the next ring.
    pub(crate) fn change_quorum(&mut self, new: Quorum) -> bool {
        let Some(custom) = self.custom.as_mut().filter(|custom| custom.quorum != new) else { return false };
        self.options = Options::of(&new, self.me);
        *custom = CustomQuorum { announced: std::mem::take(&mut custom.announced), ..CustomQuorum::new(self.me, new) };
        let (votes, expected) = (self.options.votes, self.options.expected_votes);
        let own = self.own();
        (own.votes, own.expected) = (votes, expected);
        self.recalculate(true, false);
        true
    }
}
