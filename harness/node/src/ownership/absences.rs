//! Shows that nodes which were down when this one lost quorum have been in no quorum since ([OW-5.4]).
//!
//! Such a quorum would have had one of the present members, and not this node. So each member tells since which ring
//! all its quorums have included each other node. The sequences of rings without a common member cannot be compared.

use crate::context::Context;
use crate::wire::Quorums;
use policy_core::coordinator::controller::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What a node stores when it has shut down.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct History {
    /// The ring sequence on its disk. Each later process stores a higher one before it joins a ring, if it can.
    stored_sequence: u64,
    quorums: Quorums,
}

/// What a member has told.
#[derive(Clone, Copy, Debug)]
struct Witness {
    incarnation: u32,
    /// The ring since which this node has seen each of its processes.
    known_since: u64,
    /// The ring since which it has had no quorum without this node.
    together_since: Option<u64>,
}

/// What this node knows of the quorums that it and the members have been in.
#[derive(Clone, Debug, Default)]
pub(crate) struct Absences {
    history: History,
    /// The nodes that would still believe the stored history, which this process cannot make void.
    misled: BTreeSet<NodeId>,
    /// The last ring in which this node had quorum.
    last_quorum: u64,
    /// The nodes that were down when this node was last an in-sync replica, and the ring of that time.
    down: (BTreeSet<NodeId>, u64),
    witnesses: BTreeMap<NodeId, Witness>,
}

impl Absences {
    /// The `history` counts only if no process has stored a ring since.
    pub(crate) fn new(history: History, stored_sequence: u64, can_store: bool) -> Self {
        let quorums = if history.stored_sequence == stored_sequence { history.quorums } else { Quorums::default() };
        let misled = quorums.together_since.keys().copied().filter(|_| !can_store).collect();
        Absences { history: History { stored_sequence, quorums }, misled, ..Absences::default() }
    }

    /// What the process with this incarnation leaves to the next one.
    pub(crate) fn history(&self, incarnation: u32) -> History {
        let quorums = Quorums { earlier_incarnation: incarnation, ..self.quorums() };
        History { quorums, ..self.history }
    }

    pub(crate) fn quorums(&self) -> Quorums {
        self.history.quorums.clone()
    }

    pub(crate) fn note_stored_sequence(&mut self, sequence: u64) {
        self.history.stored_sequence = sequence;
    }

    /// The ring has decided on quorum. Returns an absent node without which this one must not take part in that.
    pub(crate) fn handle_quorum(&mut self, cx: &Context<'_>) -> Option<NodeId> {
        let sequence = cx.membership.sequence().filter(|_| cx.is_quorate() && !cx.membership.is_changing())?;
        self.last_quorum = sequence;
        self.down.0.retain(|node| !cx.members().contains(node));
        let together_since = &mut self.history.quorums.together_since;
        together_since.retain(|node, _| cx.members().contains(node));
        for &node in cx.members().iter().filter(|&&node| node != cx.config.id) {
            together_since.entry(node).or_insert(sequence);
        }
        // With two nodes there is no third one whose absence it could prove.
        self.misled.iter().copied().find(|node| !cx.members().contains(node) && cx.names().len() > 2)
    }

    /// This node is no in-sync replica any more. It knew that these nodes were down.
    pub(super) fn handle_resignation(&mut self, down: BTreeSet<NodeId>) {
        self.down = (down, self.last_quorum);
    }

    pub(crate) fn handle_departures(&mut self, left: &[NodeId]) {
        self.witnesses.iter_mut().filter(|(id, _)| left.contains(id)).for_each(|(_, it)| it.together_since = None);
    }

    /// A member has introduced itself. The members have got it, if that is this node.
    pub(crate) fn handle_report(&mut self, cx: &Context<'_>, from: NodeId, incarnation: u32, quorums: &Quorums) {
        if from == cx.config.id {
            return self.misled.retain(|node| !cx.group().contains(node));
        }
        let known = self.witnesses.get(&from);
        let known = known.filter(|it| [incarnation, quorums.earlier_incarnation].contains(&it.incarnation));
        let known_since = known.map(|it| it.known_since).or(cx.membership.sequence()).unwrap_or(u64::MAX);
        let together_since = quorums.together_since.get(&cx.config.id).copied();
        self.witnesses.insert(from, Witness { incarnation, known_since, together_since });
    }

    /// Whether the members prove that a node is still down.
    pub(super) fn is_still_down(&self, cx: &Context<'_>, node: NodeId) -> bool {
        let (down, ring) = &self.down;
        let has_stayed = |it: &Witness| it.together_since.is_some_and(|since| since.max(it.known_since) <= *ring);
        let witnesses = self.witnesses.iter().filter(|(_, it)| has_stayed(it)).map(|(member, _)| *member);
        down.contains(&node) && cx.config.are_in_every_quorum(&witnesses.chain([cx.config.id]).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    fn quorums(earlier_incarnation: u32, since: Option<u64>) -> Quorums {
        Quorums { earlier_incarnation, together_since: since.map(|since| (1, since)).into_iter().collect() }
    }

    #[test]
    fn a_node_is_still_down_only_if_a_known_member_has_had_no_other_quorum() {
        let node = Fixture::new(3, "").with_group(&[1, 2]);
        let cases = [(5, Some(4), true), (5, None, false), (5, Some(12), false), (3, Some(4), false)];
        for (earlier_incarnation, since, is_proved) in cases {
            let witnesses = [(2, Witness { incarnation: 5, known_since: 4, together_since: None })].into();
            let mut absences = Absences { last_quorum: 8, witnesses, ..Absences::default() };
            absences.handle_resignation([3].into());
            assert!(!absences.is_still_down(&node.at(0), 3));
            absences.handle_report(&node.at(0), 2, 6, &quorums(earlier_incarnation, since));
            assert_eq!(absences.is_still_down(&node.at(0), 3), is_proved, "{earlier_incarnation} {since:?}");
        }
    }

    #[test]
    fn a_history_is_void_once_another_process_has_stored_a_ring() {
        let history = History { stored_sequence: 100, quorums: quorums(5, Some(8)) };
        let start = |stored, can_store| Absences::new(history.clone(), stored, can_store);
        assert_eq!([100, 200].map(|stored| start(stored, true).quorums() == history.quorums), [true, false]);
        assert_eq!([(100, true), (100, false), (200, false)].map(|it| start(it.0, it.1).misled.len()), [0, 1, 0]);
    }
}
