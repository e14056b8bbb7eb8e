//! Whether this partition has quorum, and what matters of the time before ([CT-7.6]).

use super::NodeId;
use std::collections::BTreeSet;
use std::time::Duration;

/// Quorum that lasts this long is not just the wait for a power switch: the default of `stonith-timeout`.
const STABLE: Duration = Duration::from_secs(60);

/// Quorum as of the last view.
#[derive(Clone, Debug)]
pub(super) struct Quorum(Phase);

/// A period with quorum `counts` if it has lasted, or this node has acted in it. Only then does
/// `no-quorum-policy=suicide` apply. Otherwise nodes would be fenced in turn forever, each restoring quorum just before
/// the next loses its power.
#[derive(Clone, Debug)]
enum Phase {
    NeverHeld {
        joined: BTreeSet<NodeId>,
    },
    Held {
        since: Duration,
        counts: bool,
        /// Whether no coordinator has planned for this node in this period yet.
        is_new: bool,
    },
    Lost {
        counts: bool,
        joined: BTreeSet<NodeId>,
    },
}

impl Default for Quorum {
    fn default() -> Self {
        Quorum(Phase::NeverHeld { joined: BTreeSet::new() })
    }
}

impl Quorum {
    /// A view has come. Returns whether quorum was gained or lost.
    pub(super) fn update(&mut self, now: Duration, quorate: bool) -> bool {
        if quorate == self.is_held() {
            return false;
        }
        self.0 = match self.0 {
            Phase::Held { since, counts, .. } => {
                Phase::Lost { counts: counts || now >= since + STABLE, joined: BTreeSet::new() }
            }
            Phase::NeverHeld { .. } | Phase::Lost { .. } => Phase::Held { since: now, counts: false, is_new: true },
        };
        true
    }

    pub(super) fn is_held(&self) -> bool {
        matches!(self.0, Phase::Held { .. })
    }

    /// Whether it is missing now, and was held before.
    pub(super) fn is_lost(&self) -> bool {
        matches!(self.0, Phase::Lost { .. })
    }

    /// Whether it was lost in a way to which `no-quorum-policy=suicide` applies.
    pub(super) fn loss_counts(&self) -> bool {
        matches!(self.0, Phase::Lost { counts: true, .. })
    }

    /// This node acts, and relies on quorum if it has it.
    pub(super) fn note_use(&mut self) {
        if let Phase::Held { counts, .. } = &mut self.0 {
            *counts = true;
        }
    }

    /// A coordinator has planned for this node. Returns whether it is the first time since quorum was gained.
    pub(super) fn note_plan(&mut self) -> bool {
        match &mut self.0 {
            Phase::Held { is_new, .. } => std::mem::take(is_new),
            Phase::NeverHeld { .. } | Phase::Lost { .. } => false,
        }
    }

    /// A controller has joined the group. `was_down`: it was fenced, or had shut down.
    pub(super) fn note_arrival(&mut self, id: NodeId, was_down: bool) {
        match &mut self.0 {
            Phase::Held { .. } => {}
            Phase::NeverHeld { joined } => _ = joined.insert(id),
            Phase::Lost { counts, joined } => {
                joined.insert(id);
                // The coordinator is fenced last, and so never if the others boot faster than it fences them.
                *counts &= !was_down;
            }
        }
    }

    /// The nodes that have joined since this partition last had quorum.
    pub(super) fn joined_without(&self) -> impl Iterator<Item = NodeId> {
        let joined = match &self.0 {
            Phase::Held { .. } => None,
            Phase::NeverHeld { joined } | Phase::Lost { joined, .. } => Some(joined),
        };
        joined.into_iter().flatten().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Quorum is gained at time 0, and lost at `end`.
    fn lost_at(end: Duration, is_used: bool) -> Quorum {
        let mut quorum = Quorum::default();
        assert!(quorum.update(Duration::ZERO, true));
        if is_used {
            quorum.note_use();
        }
        assert!(quorum.update(end, false) && quorum.is_lost());
        quorum
    }

    #[test]
    fn a_loss_counts_if_quorum_has_lasted_or_was_used() {
        assert!(!lost_at(STABLE / 2, false).loss_counts());
        assert!(lost_at(STABLE / 2, true).loss_counts());
        assert!(lost_at(STABLE, false).loss_counts());
    }

    #[test]
    fn arrivals_are_remembered_until_quorum_returns() {
        let mut quorum = lost_at(STABLE, true);
        quorum.note_arrival(2, false);
        assert!(quorum.loss_counts());
        quorum.note_arrival(3, true);
        assert!(!quorum.loss_counts(), "a fenced node is back");
        assert_eq!(Vec::from_iter(quorum.joined_without()), [2, 3]);
        quorum.update(2 * STABLE, true);
        assert_eq!(quorum.joined_without().count(), 0);
        assert!(quorum.note_plan() && !quorum.note_plan());
    }
}
