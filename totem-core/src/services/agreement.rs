//! Decides whether a view is primary, and whose state it uses. All members compute the same result from the same
//! `Hello`s. [SV-9.3] [SV-10] [SV-12.8]

use std::collections::{BTreeMap, BTreeSet};

use super::Primary;
use super::ledger::{Arrival, Bootstrap, Change, majority};
use super::message::Hello;
use super::screening::Screening;
use crate::wire::{NodeId, RingId};

/// The decision, and the progress of state transfer since. Only `ready` and `standing` change: the one grows up to
/// `members`, and the other goes from `Transferring` to `Yes` once.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Agreement {
    ring: RingId,
    members: Vec<Arrival>,
    /// Who has the best copy of the state.
    ready: BTreeSet<NodeId>,
    /// Whose copy is sent to those who do not, and the serial of its message.
    source: (NodeId, u64),
    standing: Primary,
    voters: BTreeSet<NodeId>,
    /// A majority has run since it last took part in a primary view.
    continuous: bool,
    /// No member has state, but an absent voter may. Locks and events work. Nothing is stored until all voters have
    /// been present, or a majority has state.
    provisional: bool,
    bootstrap: Option<Bootstrap>,
}

impl Agreement {
    /// Decides from the `Hello`s of all members; `None` if there are none.
    pub(super) fn of(hellos: &BTreeMap<NodeId, Hello>, screening: &Screening) -> Option<Self> {
        // Histories compare by ring first: a long history of an old view must lose against a short one of a later view.
        let best = hellos.values().filter_map(|hello| hello.history).max();
        // Choose the source by history, never by id alone: the lowest id may just have started.
        let equals = hellos.iter().filter(|(_, hello)| hello.history == best);
        let all_diverged = equals.clone().all(|(node, _)| screening.has_diverged(*node));
        let equals = equals.filter(|(node, _)| all_diverged || !screening.has_diverged(**node));
        let ready = equals.clone().map(|(node, _)| *node).collect();
        let all_differ = equals.clone().all(|(node, _)| screening.replay_differs(*node));
        let mut equals = equals.filter(|(node, _)| all_differ || !screening.replay_differs(**node));
        let failures = hellos.values().map(|hello| hello.failures as usize).max()?;
        let (&source, first) =
            equals.clone().nth(failures % equals.clone().count().max(1)).or_else(|| equals.next())?;
        let members: BTreeSet<NodeId> = hellos.keys().copied().collect();
        let who = |test: &dyn Fn(&Hello) -> bool| -> BTreeSet<NodeId> {
            hellos.iter().filter(|(_, hello)| test(hello)).map(|(node, _)| *node).collect()
        };
        // The voters of the best history, not the configured ones: they may have been changed since.
        let voters = &first.voters;
        let present = members.intersection(voters).count();
        let remember = who(&|hello| hello.history.is_some_and(|history| !history.is_provisional()));
        let begun = who(&|hello| hello.history.is_some());
        let needed = voters.len() / 2 + 1;
        let decided = hellos.values().any(|hello| hello.force_bootstrap);
        let mut standing = Primary::Transferring;
        let (mut bootstrap_voters, mut provisional) = (None, false);
        if let Some(blocked) = screening.blocked {
            standing = blocked;
        } else if majority(voters, &remember) {
            // This majority intersects every earlier one, so `best` has every acknowledged change. Members without
            // state do not count: the one in the intersection may be the one that has lost its state.
            bootstrap_voters = screening.regrant.then(|| voters.clone());
        } else {
            let all = present == voters.len();
            if remember.is_empty() && majority(voters, &begun) {
                // A provisional state continues, and becomes permanent once no absent voter can have a better one.
                provisional = !all && !decided;
            } else if decided {
                bootstrap_voters = Some(members.clone());
            } else if all || present >= needed && !first.remember {
                // No better state exists, or `Recovery::Present` accepts its loss.
                bootstrap_voters = Some(voters.clone());
            } else if present >= needed && remember.is_empty() {
                (bootstrap_voters, provisional) = (Some(voters.clone()), true);
            } else if present >= needed {
                standing = Primary::NoMemory { remember: remember.intersection(voters).count(), needed };
            } else {
                standing = Primary::NoMajority { present, needed };
            }
        }
        // The longest wait of all members, since the timing of a forgotten holder is unknown.
        let wait = hellos.values().map(|hello| hello.timing.wait()).fold(screening.longest_wait, Ord::max);
        // A restarted member may have been the only witness of a holder's latest ring. [SV-12.6] rule 3
        let continuous = bootstrap_voters.is_none() && majority(voters, &who(&|hello| hello.continuous));
        let arrival =
            |(&node, hello): (&NodeId, &Hello)| Arrival { node, incarnation: hello.incarnation, timing: hello.timing };
        Some(Self {
            ring: first.ring,
            members: hellos.iter().map(arrival).collect(),
            ready,
            source: (source, first.serial),
            standing,
            voters: bootstrap_voters.clone().unwrap_or_else(|| voters.clone()),
            continuous,
            provisional,
            bootstrap: bootstrap_voters.map(|voters| Bootstrap { voters, limits: first.limits, wait }),
        })
    }

    pub(super) fn ring(&self) -> RingId {
        self.ring
    }

    pub(super) fn members(&self) -> &[Arrival] {
        &self.members
    }

    pub(super) fn has_member(&self, node: NodeId) -> bool {
        self.members.iter().any(|member| member.node == node)
    }

    pub(super) fn source(&self) -> (NodeId, u64) {
        self.source
    }

    pub(super) fn standing(&self) -> Primary {
        self.standing
    }

    /// Whether a majority has run since it last took part in a primary view.
    pub(super) fn is_continuous(&self) -> bool {
        self.continuous
    }

    pub(super) fn is_provisional(&self) -> bool {
        self.provisional
    }

    /// Whether the view is going to bootstrap, and has not done so yet.
    pub(super) fn is_bootstrap_pending(&self) -> bool {
        self.bootstrap.is_some() && !self.is_active()
    }

    /// Whether a member has the state.
    pub(super) fn is_ready(&self, node: NodeId) -> bool {
        self.ready.contains(&node)
    }

    /// Whether all members have the state.
    pub(super) fn is_whole(&self) -> bool {
        debug_assert!(self.ready.iter().all(|node| self.has_member(*node)), "a stranger counts as ready");
        self.ready.len() == self.members.len()
    }

    /// A member has completed the transfer with this serial. Returns whether it is ready now, and was not before.
    pub(super) fn note_ready(&mut self, from: NodeId, serial: u64) -> bool {
        // A late `Ready` of an earlier transfer does not show that the member has this view's state.
        self.source.1 == serial && self.has_member(from) && self.ready.insert(from)
    }

    /// Absent voters that may have state.
    pub(super) fn awaited(&self) -> Vec<NodeId> {
        self.voters.iter().copied().filter(|node| self.provisional && !self.has_member(*node)).collect()
    }

    /// Whether the view accepts changes.
    pub(super) fn is_active(&self) -> bool {
        self.standing == Primary::Yes
    }

    /// Whether the view is primary, or will be after state transfer.
    pub(super) fn is_viable(&self) -> bool {
        matches!(self.standing, Primary::Yes | Primary::Transferring)
    }

    /// The change that activates the view, once a majority of the voters has the state.
    pub(super) fn activate(&mut self) -> Option<Change> {
        // A majority must have the state, not just be present. Otherwise the next majority might include no member that
        // knows what this view has acknowledged.
        if self.standing != Primary::Transferring || !majority(&self.voters, &self.ready) {
            return None;
        }
        self.standing = Primary::Yes;
        Some(Change::Activate {
            ring: self.ring,
            members: self.members.clone(),
            ready: self.ready.clone(),
            continuous: self.continuous,
            bootstrap: self.bootstrap.clone().map(Box::new),
        })
    }
}
