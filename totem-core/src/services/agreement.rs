//! What the members of a view conclude from what each of them knows: all conclude the same. [SV-9.3] [SV-10] [SV-12.8]

use std::collections::{BTreeMap, BTreeSet};

use super::Primary;
use super::ledger::{Arrival, Change, Founding, majority};
use super::message::Hello;
use super::screening::Screening;
use crate::wire::{NodeId, RingId};

/// The conclusion, and what has become of it since.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Agreement {
    pub(super) ring: RingId,
    pub(super) members: Vec<Arrival>,
    /// Who has the best copy of the state.
    pub(super) ready: BTreeSet<NodeId>,
    /// Whose copy is sent to those who do not, and the serial of its message.
    pub(super) source: (NodeId, u64),
    pub(super) standing: Primary,
    voters: BTreeSet<NodeId>,
    pub(super) unbroken: bool,
    /// Nobody here remembers anything, and not all voters are here: the others may. Locks and events need no memory;
    /// nothing is kept until all have been here, or those who remember are a majority.
    pub(super) provisional: bool,
    pub(super) founding: Option<Founding>,
}

impl Agreement {
    /// Takes what all members of a view have said; there is one at least.
    pub(super) fn of(hellos: &BTreeMap<NodeId, Hello>, screening: &Screening) -> Option<Self> {
        let best = hellos.values().filter_map(|hello| hello.history).max();
        // never from the list of members alone: the smallest id may have started a moment ago
        let equals = hellos.iter().filter(|(_, hello)| hello.history == best);
        let all_diverged = equals.clone().all(|(node, _)| screening.has_diverged(*node));
        let mut equals = equals.filter(|(node, _)| all_diverged || !screening.has_diverged(**node));
        let ready = equals.clone().map(|(node, _)| *node).collect();
        let failures = hellos.values().map(|hello| hello.failures as usize).max()?;
        let (&source, first) =
            equals.clone().nth(failures % equals.clone().count().max(1)).or_else(|| equals.next())?;
        let members: BTreeSet<NodeId> = hellos.keys().copied().collect();
        let who = |test: &dyn Fn(&Hello) -> bool| -> BTreeSet<NodeId> {
            hellos.iter().filter(|(_, hello)| test(hello)).map(|(node, _)| *node).collect()
        };
        let voters = &first.voters;
        let present = members.intersection(voters).count();
        let remember = who(&|hello| hello.history.is_some_and(|history| !history.is_provisional()));
        let begun = who(&|hello| hello.history.is_some());
        let needed = voters.len() / 2 + 1;
        let decided = hellos.values().any(|hello| hello.found);
        let mut standing = Primary::Transferring;
        let (mut founders, mut provisional) = (None, false);
        if let Some(blocked) = screening.blocked {
            standing = blocked;
        } else if majority(voters, &remember) {
            founders = screening.regrant.then(|| voters.clone());
        } else {
            let all = present == voters.len();
            if remember.is_empty() && majority(voters, &begun) {
                // what began without the others goes on, and is kept as soon as nobody can know more
                provisional = !all && !decided;
            } else if decided {
                founders = Some(members.clone());
            } else if all || present >= needed && !first.remember {
                // all voters together know all that is left to know
                founders = Some(voters.clone());
            } else if present >= needed && remember.is_empty() {
                (founders, provisional) = (Some(voters.clone()), true);
            } else if present >= needed {
                standing = Primary::NoMemory { remember: remember.intersection(voters).count(), needed };
            } else {
                standing = Primary::NoMajority { present, needed };
            }
        }
        let wait = hellos.values().map(|hello| hello.timing.wait()).max().unwrap_or_default();
        let unbroken = founders.is_none() && majority(voters, &who(&|hello| hello.unbroken));
        let arrival = |(&node, hello): (&NodeId, &Hello)| Arrival { node, run: hello.run, timing: hello.timing };
        Some(Self {
            ring: first.ring,
            members: hellos.iter().map(arrival).collect(),
            ready,
            source: (source, first.serial),
            standing,
            voters: founders.clone().unwrap_or_else(|| voters.clone()),
            unbroken,
            provisional,
            founding: founders.map(|voters| Founding { voters, limits: first.limits, wait }),
        })
    }

    /// Voters that may remember something that nobody here knows.
    pub(super) fn awaited(&self) -> Vec<NodeId> {
        let absent = |node: &&NodeId| !self.members.iter().any(|member| member.node == **node);
        self.voters.iter().filter(absent).filter(|_| self.provisional).copied().collect()
    }

    /// Whether the state changes.
    pub(super) fn is_active(&self) -> bool {
        self.standing == Primary::Yes
    }

    /// Whether there is something to wait for that this view will bring by itself.
    pub(super) fn has_future(&self) -> bool {
        matches!(self.standing, Primary::Yes | Primary::Transferring)
    }

    /// The change that opens the state, once enough voters have it.
    pub(super) fn activate(&mut self) -> Option<Change> {
        if self.standing != Primary::Transferring || !majority(&self.voters, &self.ready) {
            return None;
        }
        self.standing = Primary::Yes;
        Some(Change::Activate {
            ring: self.ring,
            members: self.members.clone(),
            ready: self.ready.clone(),
            unbroken: self.unbroken,
            founding: self.founding.clone().map(Box::new),
        })
    }
}
