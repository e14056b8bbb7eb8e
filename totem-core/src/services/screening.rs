//! Which members' storage counts in a view. It precedes the [agreement](super::agreement), if all members have sent
//! their details, and all conclude the same. [SV-19]

use super::codec::{Wire, wire};
use super::ledger::majority;
use super::message::Hello;
use super::replica::{History, link};
use super::{ClusterId, Primary};
use crate::wire::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// What a member says beside its `Hello`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Details {
    pub(super) cluster: Option<ClusterId>,
    /// Its share of the identity, if the cluster is bootstrapped now.
    pub(super) nonce: u64,
    /// A copy that it has, and does not trust. Its `Hello` has none then.
    pub(super) unverified: Option<History>,
    /// It has lost something that it had acknowledged.
    pub(super) damaged: bool,
    /// One of its users' states differs from those of the others.
    pub(super) diverged: bool,
    /// It applies commands too slowly to catch up with them.
    pub(super) slow: bool,
    /// It takes no part in bootstrapping a cluster.
    pub(super) existing: bool,
    pub(super) state_version: u32,
}

wire!(struct Details { cluster, nonce, unverified, damaged, diverged, slow, existing, state_version });

type Hellos = BTreeMap<NodeId, Hello>;

/// The result. The default is that of a view with members of older releases.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Screening {
    /// Those of the members that take part.
    pub(super) details: BTreeMap<NodeId, Details>,
    pub(super) cluster: Option<ClusterId>,
    /// Members of other clusters than this member's.
    pub(super) foreign: Vec<(NodeId, ClusterId)>,
    /// Why the view must not act, whatever the histories say.
    pub(super) blocked: Option<Primary>,
    /// Tokens may have been granted that the state does not know, so all locks are granted again.
    pub(super) regrant: bool,
}

fn has_history(hello: &Hello) -> bool {
    hello.history.is_some_and(|history| !history.is_provisional())
}

fn nodes(hellos: &Hellos, test: impl Fn(&Hello) -> bool) -> BTreeSet<NodeId> {
    hellos.iter().filter(|(_, hello)| test(hello)).map(|(node, _)| *node).collect()
}

impl Screening {
    /// Removes the members that do not take part from `hellos`, and leaves only the histories that count.
    pub(super) fn of(me: NodeId, hellos: &mut Hellos, details: BTreeMap<NodeId, Details>) -> Self {
        let mut screening = Self { details, ..Self::default() };
        screening.exclude_foreign(me, hellos);
        if screening.blocked.is_some() {
            return screening;
        }
        if !screening.prefer_running(hellos) {
            screening.separate_unidentified(hellos);
        }
        screening.decide(hellos);
        screening
    }

    /// The cluster with the most members here goes on without the others. After a tie none does.
    fn exclude_foreign(&mut self, me: NodeId, hellos: &mut Hellos) {
        let all: Vec<_> = self.details.iter().filter_map(|(node, details)| Some((*node, details.cluster?))).collect();
        let size = |id: ClusterId| all.iter().filter(|(_, other)| *other == id).count();
        let wins = |id: &ClusterId| all.iter().all(|(_, other)| other == id || size(*other) < size(*id));
        let winner = all.iter().map(|(_, id)| *id).find(wins);
        self.cluster = self.details.get(&me).and_then(|own| own.cluster).or(winner);
        self.foreign = all.iter().copied().filter(|(_, id)| Some(*id) != self.cluster).collect();
        if !self.foreign.is_empty() && (winner.is_none() || winner != self.cluster) {
            self.blocked = Some(Primary::Foreign);
        }
        for (node, _) in &self.foreign {
            hellos.remove(node);
            self.details.remove(node);
        }
    }

    /// A majority that has kept running has everything that was acknowledged, because it shares a member with every
    /// primary view. So a copy from a later ring is unfinished or foreign. Returns whether there is such a majority.
    fn prefer_running(&mut self, hellos: &mut Hellos) -> bool {
        let remembering = nodes(hellos, has_history).len();
        let running = hellos.values().find_map(|first| {
            let group = nodes(hellos, |hello| hello.continuous && has_history(hello) && hello.voters == first.voters);
            let ring = group.iter().filter_map(|node| Some(hellos[node].history?.at.ring)).max()?;
            (majority(&first.voters, &group) && group.len() * 2 > remembering).then(|| (ring, first.voters.clone()))
        });
        let Some((ring, voters)) = running else { return false };
        for node in nodes(hellos, |hello| hello.history.is_some_and(|history| history.at.ring > ring)) {
            self.regrant |= hellos[&node].voters != voters;
            self.distrust(hellos, node);
        }
        true
    }

    /// Copies with and without an identity may be of two clusters, so they form no majority together.
    fn separate_unidentified(&mut self, hellos: &mut Hellos) {
        let with_copy = hellos.keys().copied().filter(|node| self.has_copy(hellos, *node));
        let (with, without): (Vec<_>, Vec<_>) = with_copy.partition(|node| self.details[node].cluster.is_some());
        for node in if with.len() < without.len() { with } else { without } {
            self.distrust(hellos, node);
        }
    }

    fn has_copy(&self, hellos: &Hellos, node: NodeId) -> bool {
        has_history(&hellos[&node]) || (self.details[&node].unverified.is_some() && !self.details[&node].damaged)
    }

    fn distrust(&mut self, hellos: &mut Hellos, node: NodeId) {
        if let Some((hello, details)) = hellos.get_mut(&node).zip(self.details.get_mut(&node)) {
            (details.unverified, hello.continuous) = (hello.history.take().or(details.unverified), false);
        }
    }

    fn decide(&mut self, hellos: &mut Hellos) {
        let rank = |(node, hello): &(&NodeId, &Hello)| {
            (
                hello.history.filter(|_| has_history(hello)),
                self.has_copy(hellos, **node),
                self.details[*node].cluster,
                self.details[*node].unverified,
                hello.history,
            )
        };
        let Some(best) = hellos.iter().rev().max_by_key(rank).map(|(_, hello)| hello.clone()) else { return };
        let decided = hellos.values().any(|hello| hello.force_bootstrap);
        let is_complete = decided || best.voters.iter().all(|voter| hellos.contains_key(voter));
        if !majority(&best.voters, &nodes(hellos, has_history)) {
            self.blocked = self.obstacle(hellos, &best).filter(|_| !decided);
            if self.blocked.is_none() {
                self.use_unverified(hellos, &best.voters, decided);
            }
        }
        // Members that are no voters may have been a majority of their own list.
        self.regrant |= hellos.values().any(|hello| majority(&hello.voters, hello.voters.difference(&best.voters)));
        // With all voters here, no other identity can have been chosen before.
        if self.cluster.is_none() && is_complete && best.remember {
            let nonces: Vec<u64> = self.details.values().map(|details| details.nonce).collect();
            self.cluster = Some(ClusterId { bits: link(0, &(best.ring, nonces).encoded()) as u64 });
        }
    }

    /// What keeps a view from acting in which no majority trusts its copies.
    fn obstacle(&self, hellos: &Hellos, best: &Hello) -> Option<Primary> {
        let count = |test: &dyn Fn(&Hello, &Details) -> bool| {
            let voters = hellos.iter().filter(|(node, _)| best.voters.contains(*node));
            voters.filter(|(node, hello)| test(hello, &self.details[*node])).count()
        };
        let (present, needed) = (count(&|_, _| true), best.voters.len() / 2 + 1);
        let remember = count(&|hello, _| has_history(hello));
        let lost = count(&|hello, details| details.damaged || !(has_history(hello) || details.unverified.is_some()));
        let any = |test: fn(&Details) -> bool| self.details.values().any(test);
        let waits_for_all = best.remember && present < best.voters.len();
        if present < needed {
            Some(Primary::NoMajority { present, needed })
        } else if best.remember && lost >= needed && any(|details| details.damaged) {
            // These may have been the only ones that had stored some change.
            Some(Primary::Damaged { lost, voters: best.voters.len() })
        } else if (waits_for_all && any(|details| details.damaged || details.unverified.is_some()))
            || (lost == present && any(|details| details.existing))
        {
            Some(Primary::NoMemory { remember, needed })
        } else {
            None
        }
    }

    /// Nobody else can know more. What is left of a damaged copy counts only if an administrator has decided so.
    fn use_unverified(&mut self, hellos: &mut Hellos, voters: &BTreeSet<NodeId>, decided: bool) {
        let identified =
            hellos.keys().filter(|node| self.has_copy(hellos, **node) && self.details[*node].cluster.is_some());
        let needs_identity = majority(voters, identified);
        for (node, hello) in hellos.iter_mut() {
            let details = self.details[node];
            let belongs = details.cluster.is_some() || !needs_identity;
            if details.unverified.is_some() && belongs && (decided || !details.damaged || !hello.remember) {
                (hello.history, self.regrant) = (details.unverified, true);
            }
        }
    }

    pub(super) fn has_diverged(&self, node: NodeId) -> bool {
        self.details.get(&node).is_some_and(|details| details.diverged)
    }

    /// Whether a member that is behind gets the whole state, even if the changes that it lacks are remembered.
    pub(super) fn needs_snapshot(&self, node: NodeId) -> bool {
        self.details.get(&node).is_some_and(|details| details.diverged || details.slow)
    }
}
