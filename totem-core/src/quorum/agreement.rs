//! Makes the members of a ring reach the same decision [QG-2.18].
//!
//! By Corosync's rules each decides from its own node list, its own history and its own connection to the device. One
//! member can then have quorum with the votes of others that have none, while another partition has quorum, too.

use std::collections::{BTreeMap, BTreeSet};

use super::log::Level;
use super::{Flags, History, Options, VoteQuorum};
use crate::wire::NodeId;

/// In a node info: the sender's tie breaker does not choose this ring.
const LOSES_TIE: Flags = Flags(1 << 15);
/// The flags from this bit on are the expected votes that the sender is configured with; 0 if it does not say.
const SIZE_SHIFT: u32 = 16;

/// What a node has announced last. All members learn it at the same place of the total order.
#[derive(Clone, Copy, Debug, Default)]
struct Announced {
    size: u32,
    expected: u32,
    loses_tie: bool,
    has_device_vote: bool,
    had_quorum: bool,
}

/// The lowest and the highest node of a ring, as in [`History`].
type Ends = (Option<NodeId>, Option<NodeId>);

/// The announcements of members, and of nodes that have left.
#[derive(Clone, Debug, Default)]
pub(super) struct Agreement {
    nodes: BTreeMap<NodeId, Announced>,
    /// What this node announces in this ring.
    loses_tie: bool,
    /// Whether an administrator has set the expected votes in this ring, directly or with a reload.
    overridden: bool,
    /// Whether this node's list may lack members.
    list_in_doubt: bool,
    /// Until a round has finished: the ends of the last majority before it, and those of its own ring.
    open_round: Option<[Ends; 2]>,
    /// The same of all rounds that were interrupted since the last majority. Only some members of such a ring may have
    /// moved their tie breaker, so a tie is won only with both the old and the new node.
    interrupted: BTreeSet<Ends>,
}

impl VoteQuorum {
    /// Makes this member decide as the others of its ring do, which replicated data relies on [QG-2.18]. Call it
    /// before the first ring.
    ///
    /// - The votes of a member do not count towards the quorum of a smaller cluster than it is configured for.
    /// - A tie is won only with exactly half of the votes, and if the tie breakers of all members say so.
    /// - The device's vote for one member counts for all.
    /// - No member waits for all nodes if one of them had quorum. With `last_man_standing`, those that had it must
    ///   keep it without the others.
    pub fn require_agreement(&mut self) {
        self.agreement.get_or_insert_default();
    }

    /// This node has stored data about a member that its list lacks, so its half of the list may be less than half of
    /// the cluster. It wins no tie until it has been in a majority. Call it after [`Self::require_agreement`].
    pub fn doubt_node_list(&mut self) {
        self.agreement.iter_mut().for_each(|agreement| agreement.list_in_doubt = true);
    }

    /// The flags that this node sends in addition to Corosync's.
    pub(super) fn agreement_flags(&self) -> Flags {
        let Some(agreement) = &self.agreement else { return Flags::default() };
        let mut flags = Flags(self.size() << SIZE_SHIFT);
        flags.put(LOSES_TIE, agreement.loses_tie);
        flags
    }

    fn size(&self) -> u32 {
        self.options.expected_votes.min(u32::MAX >> SIZE_SHIFT)
    }

    /// Takes the flags of a node info. Returns Corosync's part of them.
    pub(super) fn note_announcement(&mut self, node: NodeId, expected: u32, flags: Flags) -> Flags {
        if let Some(agreement) = &mut self.agreement {
            // A node's very first info has no size. It sends another in each ring.
            let is_first = flags.has(Flags::FIRST) && flags.0 >> SIZE_SHIFT == 0;
            let size = if is_first { expected } else { flags.0 >> SIZE_SHIFT };
            let new = Announced {
                size,
                expected,
                loses_tie: flags.has(LOSES_TIE),
                has_device_vote: flags.has(Flags::CAST_VOTE),
                had_quorum: flags.has(Flags::QUORATE) && !flags.has(Flags::WAITING),
            };
            // Members reload one after the other, and must not lose quorum in between.
            agreement.overridden |=
                agreement.nodes.insert(node, new).is_some_and(|old| old.size != size) && !self.in_round && !is_first;
        }
        Flags(flags.0 & (LOSES_TIE.0 - 1))
    }

    /// A new ring begins to count.
    pub(super) fn begin_agreement(&mut self) {
        let Some(agreement) = &mut self.agreement else { return };
        let (breaker, members) = (&self.options.tie_breaker, &self.current);
        let lost = self.history.previous.len().saturating_sub(members.len());
        let own = (members.iter().min().copied(), members.iter().max().copied());
        let unfinished = agreement.open_round.replace([(self.history.lowest, self.history.highest), own]);
        agreement.interrupted.extend(unfinished.into_iter().flatten());
        let wins_by = |history: &History| breaker.wins(history, members, members);
        let mut others = agreement.interrupted.iter();
        let wins = !self.waiting
            && lost < self.threshold as usize
            && wins_by(&self.history)
            && others.all(|&(lowest, highest)| wins_by(&History { lowest, highest, ..History::default() }));
        // `lowest` is set by the first majority, which is what removes the doubt.
        agreement.list_in_doubt &= self.history.lowest.is_none();
        (agreement.loses_tie, agreement.overridden) = (!wins || agreement.list_in_doubt, false);
        agreement.nodes.values_mut().for_each(|node| node.loses_tie = false);
    }

    /// Whether announcements have no effect until all have arrived. With `last_man_standing`, joining nodes could
    /// otherwise give quorum to a minority of the last ring, while its majority has it by lowered expected votes.
    pub(super) fn decides_after_round(&self) -> bool {
        let Options { last_man_standing, wait_for_all, two_node, .. } = self.options;
        self.in_round && self.agreement.is_some() && last_man_standing && wait_for_all && !two_node
    }

    /// All members have announced themselves: decides whether they wait for all nodes. By Corosync's rules that depends
    /// on the order of the announcements, because each count of too few votes resumes the wait.
    pub(super) fn finish_agreement(&mut self) {
        let quorate = self.current.iter().copied().filter(|&node| self.announced(node).had_quorum);
        let source = quorate.max_by_key(|&node| self.announced(node).expected);
        let Some(source) = source.filter(|_| self.options.wait_for_all) else { return };
        if !self.decides_after_round() {
            return self.set_waiting_silently(false);
        }
        let expected = self.announced(source).expected;
        if !self.keeps_quorum_without_newcomers(expected) {
            self.quorate = false;
            self.records.members_mut().for_each(|member| member.flags.put(Flags::QUORATE, false));
            return self.set_waiting(true);
        }
        self.set_waiting_silently(false);
        if self.may_adopt_from(source) {
            let newcomers = self.records.members_mut().filter(|member| !member.flags.has(Flags::QUORATE));
            newcomers.for_each(|member| member.expected = expected);
            self.recalculate(!self.quorate, false);
        }
    }

    /// The round has finished with its decision, so every member has begun it.
    pub(super) fn close_round(&mut self) {
        let Some(agreement) = &mut self.agreement else { return };
        agreement.open_round = None;
        let votes = self.records.members().map(|member| member.votes).fold(0, u32::saturating_add);
        if self.quorate && votes >= self.threshold {
            agreement.interrupted.clear();
        }
    }

    /// Whether the members that had quorum have a majority of these expected votes, or half of them while the other
    /// half cannot have quorum.
    fn keeps_quorum_without_newcomers(&self, expected: u32) -> bool {
        let members = || self.records.members().filter(|member| self.announced(member.node).had_quorum);
        let votes: u64 = members().map(|member| u64::from(member.votes)).sum();
        let wins_tie = if self.options.tie_breaker.is_on() {
            !members().any(|member| self.announced(member.node).loses_tie)
        } else {
            self.is_majority_of(self.size())
        };
        2 * votes + u64::from(wins_tie) > u64::from(expected)
    }

    /// An administrator has set the expected votes. This overrides the announcements of departed nodes, and for this
    /// ring those of members.
    pub(super) fn override_agreement(&mut self) {
        self.forget_departed();
        self.agreement.iter_mut().for_each(|agreement| agreement.overridden = true);
    }

    pub(super) fn forget_departed(&mut self) {
        if let Some(agreement) = &mut self.agreement {
            agreement.nodes.retain(|node, _| self.current.contains(node));
        }
    }

    fn announced(&self, node: NodeId) -> Announced {
        self.agreement.as_ref().and_then(|agreement| agreement.nodes.get(&node)).copied().unwrap_or_default()
    }

    /// Whether the device's votes count for a member with these flags.
    pub(super) fn has_device_vote(&self, flags: Flags) -> bool {
        match self.agreement {
            Some(_) => self.records.members().any(|member| self.announced(member.node).has_device_vote),
            None => flags.has(Flags::CAST_VOTE),
        }
    }

    /// The expected votes. Members that wait for all wait for the same number, although `last_man_standing` or
    /// `allow_downscale` may have lowered it for some.
    pub(super) fn awaited_votes(&self) -> u32 {
        let may_be_lowered = self.options.last_man_standing || self.options.allow_downscale;
        let waits = self.options.wait_for_all && self.waiting && may_be_lowered;
        let all_wait = waits && !self.records.members().any(|member| member.flags.has(Flags::QUORATE));
        let others = self.records.members().filter(|member| all_wait && member.node != self.me);
        others.map(|member| self.announced(member.node).expected).fold(self.own_record().expected, u32::max)
    }

    /// Whether a member's tie breaker does not choose this ring, or the absent nodes are a majority.
    pub(super) fn is_tie_disputed(&self) -> bool {
        let Some(agreement) = &self.agreement else { return false };
        // Corosync rounds half of an odd number down.
        !self.own_record().expected.is_multiple_of(2)
            || (!agreement.overridden && self.records.members().any(|member| self.announced(member.node).loses_tie))
    }

    /// Whether the members that are configured for `size` votes at most have more than half of that.
    fn is_majority_of(&self, size: u32) -> bool {
        let device = if self.has_device_vote(self.own_flags()) { self.device.votes } else { 0 };
        // A member configured for a larger cluster must not lend its vote to a smaller one: the larger cluster may have
        // a majority elsewhere.
        let members = self.records.members().filter(|member| self.announced(member.node).size <= size);
        members.map(|member| member.votes).fold(device, u32::saturating_add) > size / 2
    }

    /// Whether this node may take over the expected votes of a quorate member.
    pub(super) fn may_adopt_from(&self, node: NodeId) -> bool {
        let size = self.announced(node).size;
        size == 0 || size >= self.size() || self.is_majority_of(size)
    }

    /// The smallest and the largest size of the cluster, if nodes disagree and no size has a majority.
    pub(super) fn disputed_sizes(&self) -> Option<(u32, u32)> {
        let agreement = self.agreement.as_ref().filter(|agreement| !agreement.overridden)?;
        let sizes = || self.records.members().map(|member| self.announced(member.node).size).filter(|size| *size > 0);
        let (least, most) = (sizes().min()?, agreement.nodes.values().map(|node| node.size).max()?);
        (least < most && !sizes().any(|size| self.is_majority_of(size))).then_some((least, most))
    }

    pub(super) fn log_dispute(&mut self) {
        if let Some((least, most)) = self.disputed_sizes() {
            let text = format!(
                "No quorum: some nodes are configured for {least} votes and others for {most}. \
                 Give all nodes the same corosync.conf and reload it"
            );
            self.log(Level::Warning, text);
        }
    }
}
