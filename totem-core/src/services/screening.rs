//! Which members' storage counts in a view. It precedes the [agreement](super::agreement), and all members conclude
//! the same. [SV-19]

use super::codec::{Malformed, Wire, wire};
use super::ledger::majority;
use super::message::Hello;
use super::provenance::Provenance;
use super::replica::{History, link};
use super::{ClusterId, Primary};
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// What a member says beside its `Hello`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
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
    /// `None` from drivers without commit records.
    pub(super) provenance: Option<Provenance>,
    /// Its replica is a restored backup that no view has used.
    pub(super) restored: bool,
    pub(super) leases: KnownLeases,
    /// One of its states has replayed commands to another result.
    pub(super) replay_differs: bool,
    /// The nodes whose votes were about to change when its replica ended.
    pub(super) announced: BTreeSet<NodeId>,
}

/// What a member's replica says about leases that others may have forgotten. [SV-12.16]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct KnownLeases {
    /// The sequence number of its last ring, which a provisional history omits.
    pub(super) ring: u64,
    /// The longest wait for one of its sessions.
    pub(super) wait: Duration,
}

wire!(struct KnownLeases { ring, wait });

impl Details {
    fn is_bootstrapping(&self) -> bool {
        self.provenance.is_some_and(|provenance| provenance.bootstrapping)
    }

    fn is_restoring(&self) -> bool {
        self.is_bootstrapping() && self.backup().is_some()
    }

    fn backup(&self) -> Option<ClusterId> {
        self.provenance?.backup
    }
}

impl Wire for Details {
    fn put(&self, out: &mut Vec<u8>) {
        ((self.cluster, self.nonce), (self.unverified, self.damaged)).put(out);
        ((self.diverged, self.slow), (self.existing, self.state_version)).put(out);
        ((self.provenance, self.restored), (Some(self.leases), self.replay_differs)).put(out);
        self.announced.put(out);
    }

    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let ((cluster, nonce), (unverified, damaged)) = Wire::take(from)?;
        let ((diverged, slow), (existing, state_version)) = Wire::take(from)?;
        let ((provenance, restored), (leases, replay_differs)) = <(_, (Option<_>, _))>::take(from)?;
        let (leases, announced) = (leases.ok_or(Malformed::Short { what: "the details" })?, Wire::take(from)?);
        Ok(Self {
            cluster,
            nonce,
            unverified,
            damaged,
            diverged,
            slow,
            existing,
            state_version,
            provenance,
            restored,
            leases,
            replay_differs,
            announced,
        })
    }
}

type Hellos = BTreeMap<NodeId, Hello>;

/// The result.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Screening {
    /// Those of the members that take part.
    pub(super) details: BTreeMap<NodeId, Details>,
    pub(super) cluster: Option<ClusterId>,
    /// That of the agreed state; `None` unless all members have sent theirs.
    pub(super) provenance: Option<Provenance>,
    /// Members of other clusters than this member's.
    pub(super) foreign: Vec<(NodeId, ClusterId)>,
    /// One of those clusters has more members here than any other.
    pub(super) is_outnumbered: bool,
    /// Why the view must not act, whatever the histories say.
    pub(super) blocked: Option<Primary>,
    /// The nodes whose [undecided votes](Self::undecided_votes) block the view.
    pub(super) awaited: BTreeSet<NodeId>,
    /// Tokens may have been granted that the state does not know, so all locks are granted again.
    pub(super) regrant: bool,
    /// The longest wait for a session that some member remembers.
    pub(super) longest_wait: Duration,
    /// A member that is left out for its release has a replica, which a bootstrap would discard.
    excludes_state: bool,
}

fn has_history(hello: &Hello) -> bool {
    hello.history.is_some_and(|history| !history.is_provisional())
}

fn nodes(hellos: &Hellos, test: impl Fn(&Hello) -> bool) -> BTreeSet<NodeId> {
    hellos.iter().filter(|(_, hello)| test(hello)).map(|(node, _)| *node).collect()
}

impl Screening {
    /// Removes the members that do not take part from `hellos`, and leaves only the histories that count.
    pub(super) fn of(
        me: NodeId,
        hellos: &mut Hellos,
        details: BTreeMap<NodeId, Details>,
        excludes_state: bool,
    ) -> Self {
        let mut screening = Self { details, excludes_state, ..Self::default() };
        let has_provenance = screening.details.values().all(|details| details.provenance.is_some())
            && hellos.values().all(|hello| hello.remember);
        // A member without a disk must not make the others accept the loss of what they have stored.
        if hellos.values().any(|hello| hello.remember) {
            hellos.values_mut().for_each(|hello| hello.remember = true);
        }
        if has_provenance {
            screening.assign_restored(hellos);
        }
        screening.exclude_foreign(me, hellos);
        if screening.blocked.is_some() {
            return screening;
        }
        screening.consider_leases(hellos);
        if !screening.prefer_running(hellos) {
            screening.separate_unidentified(hellos);
        }
        screening.decide(hellos, has_provenance);
        screening
    }

    /// A provisional history loses against that of a later ring, however long it is.
    fn consider_leases(&mut self, hellos: &mut Hellos) {
        self.longest_wait = self.details.values().map(|details| details.leases.wait).max().unwrap_or_default();
        let provisional = nodes(hellos, |hello| hello.history.is_some_and(History::is_provisional));
        let latest = provisional.iter().map(|node| self.details[node].leases.ring).max();
        for (node, hello) in hellos {
            if provisional.contains(node) && Some(self.details[node].leases.ring) < latest {
                hello.history = Some(History::UNKNOWN);
            }
        }
    }

    /// A member whose restore is incomplete belongs to the cluster that others have begun with the same backup.
    fn assign_restored(&mut self, hellos: &mut Hellos) {
        let begun = self.details.iter().filter(|(_, details)| !details.restored);
        let begun: Vec<_> = begun.map(|(node, details)| (details.clone(), hellos[node].history)).collect();
        for (node, own) in self.details.iter_mut().filter(|(_, own)| own.is_restoring()) {
            let related =
                begun.iter().filter(|(other, _)| other.backup() == own.backup() || other.cluster == own.cluster);
            let best = related.max_by_key(|(other, history)| {
                ((!other.is_bootstrapping()).then_some(other.cluster == own.cluster), *history)
            });
            let cluster = best.map_or(own.backup(), |(other, _)| other.cluster);
            let is_late = best.is_some_and(|(other, _)| !other.is_bootstrapping());
            // It counts as empty: the restore may have replaced a directory with acknowledged changes.
            if let Some(hello) = hellos.get_mut(node).filter(|_| is_late && (own.restored || own.cluster != cluster)) {
                (hello.history, hello.continuous, own.unverified) = (None, false, None);
            }
            own.cluster = cluster;
        }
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
            (self.blocked, self.is_outnumbered) = (Some(Primary::Foreign), winner.is_some());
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

    fn decide(&mut self, hellos: &mut Hellos, has_provenance: bool) {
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
        let is_forced = !majority(&best.voters, &nodes(hellos, has_history));
        if is_forced {
            let loss = self.possible_loss(hellos, &best.voters).filter(|_| has_provenance && is_complete);
            self.blocked = self.obstacle(hellos, &best).or(loss).filter(|_| !decided);
            if self.blocked.is_none() {
                self.use_unverified(hellos, &best.voters, decided);
            } else if matches!(self.blocked, Some(Primary::NoMemory { .. })) {
                self.awaited = self.undecided_votes(hellos, &best);
            }
        }
        // Members that are no voters may have been a majority of their own list.
        self.regrant |= hellos.values().any(|hello| majority(&hello.voters, hello.voters.difference(&best.voters)));
        if has_provenance {
            self.agree_on_provenance(hellos, is_forced.then_some(best.ring.seq));
        }
        // Each restore of a backup is a cluster of its own.
        let is_restore = self.provenance.is_some_and(|agreed| agreed.backup.is_some())
            && self.stored(hellos).all(|details| details.restored);
        // With all voters here, no other identity can have been chosen before.
        if is_restore || (self.cluster.is_none() && is_complete && best.remember) {
            let nonces: Vec<u64> = self.details.values().map(|details| details.nonce).collect();
            self.cluster = Some(ClusterId { bits: link(0, &(best.ring, nonces).encoded()) as u64 });
        }
    }

    /// The details of the members that have a replica, trusted or not.
    fn stored(&self, hellos: &Hellos) -> impl Iterator<Item = &Details> {
        let stored = self.details.iter().filter(|(node, details)| details.damaged || self.has_copy(hellos, **node));
        stored.map(|(_, details)| details)
    }

    /// `forced_ring` is this ring, if no majority trusts its replicas.
    fn agree_on_provenance(&mut self, hellos: &Hellos, forced_ring: Option<u64>) {
        let all = hellos.iter().filter_map(|(node, hello)| Some((hello.history?, self.details[node].provenance?)));
        let (_, best) = all.max_by_key(|(history, provenance)| (*history, provenance.forced_ring)).unwrap_or_default();
        let bootstrapping = self.stored(hellos).all(Details::is_bootstrapping);
        let forced_ring = forced_ring.filter(|_| !bootstrapping).unwrap_or(best.forced_ring);
        self.provenance = Some(Provenance { bootstrapping, forced_ring, ..best });
        // Empty members have granted locks among themselves.
        self.regrant |=
            !bootstrapping && hellos.values().any(|hello| hello.history.is_some_and(History::is_provisional));
    }

    /// With all voters here: whether a majority of them may have lost a change that no other one has stored.
    fn possible_loss(&self, hellos: &Hellos, voters: &BTreeSet<NodeId>) -> Option<Primary> {
        let exists = self.details.values().any(|details| details.existing);
        if self.stored(hellos).all(|details| details.restored || (details.is_bootstrapping() && !exists)) {
            return None;
        }
        let untrusted = &nodes(hellos, |hello| !has_history(hello)) & voters;
        let copies: Vec<_> = untrusted.iter().filter(|node| self.has_copy(hellos, **node)).collect();
        // A majority of file copies is a cluster that has moved to other disks.
        let is_possible = majority(voters, &untrusted) && !majority(voters, copies);
        is_possible.then_some(Primary::Damaged { lost: untrusted.len(), voters: voters.len() })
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
            || !self.undecided_votes(hellos, best).is_empty()
            || (lost == present && any(|details| details.existing))
            || self.excludes_state
        {
            Some(Primary::NoMemory { remember, needed })
        } else {
            None
        }
    }

    /// The nodes whose votes the lost half of the voters may have changed without the other half. [SV-19] rule 8
    fn undecided_votes(&self, hellos: &Hellos, best: &Hello) -> BTreeSet<NodeId> {
        let has_copy = |node: &NodeId| hellos.contains_key(node) && self.has_copy(hellos, *node);
        // A file copy may be older than the change, unless the whole cluster has moved to other disks.
        let copies = best.voters.iter().filter(|node| has_copy(node) && !has_history(&hellos[*node]));
        let has_moved = majority(&best.voters, copies);
        let is_trusted = |node: &NodeId| has_copy(node) && (has_moved || has_history(&hellos[node]));
        let lost = best.voters.iter().filter(|node| hellos.contains_key(node) && !is_trusted(node)).count();
        // With more than half lost, `possible_loss` is not enough: a member without a disk turns it off.
        if !best.remember || !best.voters.len().is_multiple_of(2) || lost * 2 < best.voters.len() {
            return BTreeSet::new();
        }
        // A copy with other voters is older than the best one, which knows what became of its announcements.
        let witnesses = self.details.iter().filter(|(node, _)| has_copy(node) && hellos[*node].voters == best.voters);
        let announced = witnesses.flat_map(|(_, details)| details.announced.iter().copied());
        // A lost half is a majority without one of the others, or with a new voter. That one's copy would tell.
        let may_be_left_out = |node: &NodeId| is_trusted(node) || lost * 2 > best.voters.len();
        announced
            .filter(|node| if best.voters.contains(node) { may_be_left_out(node) } else { !is_trusted(node) })
            .collect()
    }

    /// Nobody else can know more. What is left of a damaged copy counts only if an administrator has decided so.
    fn use_unverified(&mut self, hellos: &mut Hellos, voters: &BTreeSet<NodeId>, decided: bool) {
        let identified =
            hellos.keys().filter(|node| self.has_copy(hellos, **node) && self.details[*node].cluster.is_some());
        let needs_identity = majority(voters, identified);
        for (node, hello) in hellos.iter_mut() {
            let details = &self.details[node];
            let belongs = details.cluster.is_some() || !needs_identity;
            if details.unverified.is_some() && belongs && (decided || !details.damaged || !hello.remember) {
                (hello.history, self.regrant) = (details.unverified, true);
            }
        }
    }

    pub(super) fn has_diverged(&self, node: NodeId) -> bool {
        self.details.get(&node).is_some_and(|details| details.diverged)
    }

    pub(super) fn replay_differs(&self, node: NodeId) -> bool {
        self.details.get(&node).is_some_and(|details| details.replay_differs)
    }

    /// Whether a member that is behind gets the whole state, even if the changes that it lacks are remembered.
    pub(super) fn needs_snapshot(&self, node: NodeId) -> bool {
        // During a restore, single changes would be stored under the identity that the member had before.
        self.details.get(&node).is_some_and(|details| details.diverged || details.slow || details.is_restoring())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_have_the_layout_of_release_0_6_and_shorter_ones_are_malformed() {
        let leases = KnownLeases { ring: 8, wait: Duration::from_secs(2) };
        let details =
            Details { nonce: 7, damaged: true, existing: true, state_version: 3, leases, ..Details::default() };
        let head = [0, 7, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 1, 3, 0, 0, 0, 0, 0, 1];
        let bytes = Bytes::from([&head[..], &leases.encoded(), &[0; 5]].concat());
        assert_eq!(details.encoded(), bytes);
        assert!((0..bytes.len()).all(|len| Details::decoded(bytes.slice(..len)).is_err()));
        assert_eq!(Details::decoded(bytes), Ok(details));
    }
}
