//! The replicated data: claims, the state of nodes, and unfinished fencing operations.

use crate::rules::{Rule, Rules};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The name of a resource, or of a machine: a member, a remote host or a guest.
pub type Name = Arc<str>;

/// How many unfinished fencing operations are kept for one machine. Some never get a result.
const MAX_FENCINGS: usize = 8;

/// What a claim allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Role {
    /// To be active.
    Started,
    /// To be promoted.
    Promoted,
}

/// Identifies a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Id {
    /// The process that made it.
    pub(crate) incarnation: u64,
    pub(crate) number: u64,
}

/// A resource may have this role on this machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub(crate) machine: Name,
    pub(crate) role: Role,
    /// For the target of a live migration: the claim of its source.
    pub(crate) source: Option<Id>,
    /// Whether that migration has succeeded on the source.
    pub(crate) has_arrived: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Fencing {
    id: Name,
    target: Name,
    /// The target has joined or was connected since this began, so it may have been reset already.
    is_back: bool,
}

/// A change of the table. All members apply them in the same order.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Update {
    /// New claims, with the launcher and the name of each guest that they are for.
    Claim {
        resource: Name,
        claims: Vec<(Id, Claim)>,
        guests: Vec<(Name, Name)>,
    },
    /// These claims have ended.
    Release {
        resource: Name,
        ids: Vec<Id>,
    },
    /// The migration with this claim for its target has succeeded on the source.
    Arrived {
        resource: Name,
        id: Id,
    },
    /// A node becomes an in-sync replica.
    Enter {
        node: Name,
        id: Id,
    },
    /// A node is no longer an in-sync replica.
    Leave(Name),
    /// A connection to a remote host or guest was made.
    Connected(Name),
    /// A machine runs nothing, by the word of the administrator.
    Down(Name),
    FencingBegan {
        id: Name,
        target: Name,
    },
    FencingEnded {
        id: Name,
        succeeded: bool,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Table {
    /// By resource. No entry is empty.
    pub(crate) claims: BTreeMap<Name, BTreeMap<Id, Claim>>,
    /// Whether a node may be an in-sync replica. Nothing is known of one without an entry.
    pub(crate) in_sync: BTreeMap<Name, bool>,
    /// The guest of each launcher, which is its VM or container.
    pub(crate) guests: BTreeMap<Name, Name>,
    /// Oldest first.
    fencings: Vec<Fencing>,
    /// The machines that an administrator has confirmed as off since this node last had quorum.
    pub(crate) confirmed: BTreeSet<Name>,
    /// A quorum that has been together since all that is known of nodes was true, if there is one ([OW-5.2]).
    pub(crate) witnesses: BTreeSet<Name>,
}

impl Table {
    pub(crate) fn claims_on(&self, resource: &str) -> impl Iterator<Item = (Id, &Claim)> {
        self.claims.get(resource).into_iter().flatten().map(|(id, claim)| (*id, claim))
    }

    /// Whether a live migration can still bring the resource to the machine of this claim.
    pub(crate) fn is_migrating(&self, resource: &str, claim: &Claim) -> bool {
        !claim.has_arrived && claim.source.is_some_and(|source| self.claims_on(resource).any(|(id, _)| id == source))
    }

    pub(crate) fn apply(&mut self, update: &Update, rules: Rules) {
        match update {
            Update::Claim { resource, claims, guests } => {
                for (id, claim) in claims {
                    // A published claim is applied again at its delivery, which must not undo its arrival.
                    self.claims.entry(resource.clone()).or_default().entry(*id).or_insert_with(|| claim.clone());
                    self.note_use(&claim.machine, rules);
                }
                self.guests.extend(guests.iter().cloned());
            }
            Update::Release { resource, ids } => self.remove(resource, |id, _| ids.contains(id)),
            Update::Arrived { resource, id } => {
                if let Some(claim) = self.claims.get_mut(resource).and_then(|claims| claims.get_mut(id)) {
                    claim.has_arrived = true;
                }
            }
            Update::Enter { node, .. } => {
                self.in_sync.insert(node.clone(), true);
                self.note_use(node, rules);
            }
            Update::Leave(node) => _ = self.in_sync.insert(node.clone(), false),
            Update::Connected(machine) => self.note_return(machine),
            Update::Down(machine) => self.note_down(machine),
            Update::FencingBegan { id, target } => {
                self.add_fencing(&Fencing { id: id.clone(), target: target.clone(), is_back: false });
            }
            Update::FencingEnded { id, succeeded } => {
                // Without its request, the result may be about an earlier boot of the target ([OW-3.3]).
                let Some(at) = self.fencings.iter().position(|fencing| fencing.id == *id) else { return };
                let fencing = self.fencings.remove(at);
                if *succeeded {
                    self.note_down(&fencing.target);
                }
            }
        }
    }

    fn add_fencing(&mut self, new: &Fencing) {
        if let Some(known) = self.fencings.iter_mut().find(|known| known.id == new.id) {
            known.is_back |= new.is_back;
            return;
        }
        let mut of_target = self.fencings.iter().enumerate().filter(|(_, known)| known.target == new.target);
        if let Some((oldest, _)) = of_target.next().filter(|_| of_target.count() + 1 >= MAX_FENCINGS) {
            // Forgetting a request is safe: its result then ends no claim.
            self.fencings.remove(oldest);
        }
        self.fencings.push(new.clone());
    }

    pub(crate) fn fencings_of<'a>(&'a self, machine: &'a Name) -> impl Iterator<Item = &'a Name> {
        self.fencings.iter().filter(move |it| it.target == *machine).map(|it| &it.id)
    }

    pub(crate) fn note_return(&mut self, machine: &Name) {
        self.confirmed.remove(machine);
        self.fencings.iter_mut().filter(|it| it.target == *machine).for_each(|it| it.is_back = true);
    }

    /// [OW-3.3]
    fn note_use(&mut self, machine: &Name, rules: Rules) {
        self.fencings.retain(|it| !(it.is_back && it.target == *machine && rules.has(Rule::IgnoreLateFencing)));
    }

    fn note_down(&mut self, machine: &Name) {
        self.in_sync.insert(machine.clone(), false);
        self.remove_machine(machine);
        debug_assert!(
            self.claims.values().flat_map(BTreeMap::values).all(|claim| claim.machine != *machine),
            "{machine} is down, and has a claim"
        );
    }

    fn remove_machine(&mut self, machine: &Name) {
        let holds = |claims: &BTreeMap<Id, Claim>| claims.values().any(|claim| claim.machine == *machine);
        let held: Vec<Name> = self.claims.iter().filter(|(_, all)| holds(all)).map(|(name, _)| name.clone()).collect();
        held.iter().for_each(|resource| self.remove(resource, |_, claim| claim.machine == *machine));
    }

    fn remove(&mut self, resource: &Name, which: impl Fn(&Id, &Claim) -> bool) {
        let Some(claims) = self.claims.get_mut(resource) else { return };
        claims.retain(|id, claim| !which(id, claim));
        if claims.is_empty() {
            // First, because a launcher counts as running as long as it has an entry.
            self.claims.remove(resource);
            self.remove_guest_of(resource);
        }
    }

    /// The claims of a guest end with the last one on its launcher ([OW-3.4]).
    pub(crate) fn remove_guest_of(&mut self, launcher: &Name) {
        if !self.claims.contains_key(launcher)
            && let Some(guest) = self.guests.remove(launcher)
        {
            self.remove_machine(&guest);
        }
    }

    /// Forgets all that counts absent nodes as down, except for confirmations.
    pub(crate) fn forget_nodes(&mut self) {
        self.in_sync.retain(|node, _| self.confirmed.contains(node));
        self.fencings.clear();
        self.witnesses.clear();
    }

    pub(crate) fn retain_claims(&mut self, keep: impl Fn(&Name, &Id, &Claim) -> bool) {
        self.claims.retain(|resource, claims| {
            claims.retain(|id, claim| keep(resource, id, claim));
            !claims.is_empty()
        });
    }

    /// Combines two valid tables: what either knows to have ended, has ended.
    pub(crate) fn intersect(&mut self, other: &Table) {
        self.retain_claims(|resource, id, _| other.claims.get(resource).is_some_and(|claims| claims.contains_key(id)));
        for (node, &in_sync) in &other.in_sync {
            *self.in_sync.entry(node.clone()).or_insert(true) &= in_sync;
        }
        self.confirmed.extend(other.confirmed.iter().cloned());
        self.witnesses.extend(other.witnesses.iter().cloned());
        other.fencings.iter().for_each(|fencing| self.add_fencing(fencing));
    }

    /// Adds the claims that another table has for one machine.
    pub(crate) fn add_claims_of(&mut self, machine: &Name, other: &Table) {
        for (resource, claims) in &other.claims {
            for (id, claim) in claims.iter().filter(|(_, claim)| claim.machine == *machine) {
                self.claims.entry(resource.clone()).or_default().insert(*id, claim.clone());
            }
        }
    }
}
