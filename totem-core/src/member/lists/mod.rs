//! Members that were started with different node lists.
//!
//! A ring can only be formed of nodes that all reach each other. If one of them lacks another in its list, or has it at
//! a wrong address, the others would form a ring with it, lose its token, and form the next one, for ever. So members
//! tell with each join and merge detect which list they have, and the ring does not hear of a node that would not reach
//! all of its members. Both sides can say what differs.
//!
//! A large ring is formed with many thousand joins. So a join carries and costs only the digest of a list, and the list
//! itself is sent once, to those who have another one.
//!
//! Members that advertise nothing, such as Corosync, are always admitted.

mod contacts;
mod difference;
mod list;
mod unreachable;

pub use difference::Difference;
pub use list::{Listed, NodeList};
pub use unreachable::{Symptom, Unreachable};

use super::{ANNOUNCEMENT, Exclusion, Member, Output, Transport};
use crate::config::Value;
use crate::link::{Anomaly, Contacts};
use crate::quorum::{Level, LogLine};
use crate::ring::State;
use crate::wire::{Body, Datagram, Header, Join, Kind, MAX_NODES, MergeDetect, NodeId};
use bytes::Bytes;
use list::{Advertisement, Nodes, Own};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use unreachable::Outages;

/// The run-time key that says what differs, with "; " between the differences; empty if nothing does any more.
pub const DIFFERENCES: &str = "runtime.config.differences";
/// A ring breaks again and again if one of its members waits for the token so many times longer than another: an idle
/// ring rests for a fifth of the timeout.
const MAX_TIMEOUT_RATIO: u32 = 4;
/// How long a member with another list may keep out one that has the list of this member. Links need a moment to come
/// up.
const EVICTION_DELAY: Duration = Duration::from_secs(2);
/// The delay grows by this factor each time the same member is evicted within `EVICTION_MEMORY`, up to `MAX_EVICTIONS`
/// times. Its ring may have ordered the other node to be fenced. If that node took its place each time just before
/// losing power, the fencing would never be recorded.
const EVICTION_BACKOFF: u32 = 4;
const MAX_EVICTIONS: u32 = 3;
const EVICTION_MEMORY: Duration = Duration::from_secs(600);
/// How long an evicted node is kept out.
const EVICTION_TIME: Duration = Duration::from_secs(10);
/// How often a node that is kept out is told why.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a member tells its ring of a new list.
const FRESH: Duration = Duration::from_secs(10);
/// How often it sends them the list itself, since a datagram may be lost.
const RESENDS: u8 = 3;
/// Packets that cannot be read count after this time, since a change of keys or members brings some. They are forgotten
/// when no more have come for as long.
const ANOMALY_DELAY: Duration = Duration::from_secs(3);
/// How many addresses of unusable senders are kept.
const MAX_ANOMALIES: usize = 64;

/// What is kept of an [`Advertisement`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Summary {
    digest: u128,
    configured: Duration,
}

/// Another member, as far as it was heard.
#[derive(Clone, Debug, Default)]
struct Other {
    /// `None` if it advertises nothing.
    advert: Option<Summary>,
    /// Whether it was heard since this member's ring was formed.
    spoke: bool,
    /// It was not unreachable since its advertisement, so that is not the one of an earlier process.
    is_current: bool,
    /// It has entered the ring unheard, perhaps after a restart with another list.
    outdated: bool,
    /// Whether it can be reached.
    here: bool,
    /// Since when its messages are withheld from the ring, and whether that has persisted.
    apart: Option<Duration>,
    lasting: bool,
    /// Since when it would fit again.
    fits: Option<Duration>,
    /// Until when it stays out, whatever it says, so that another one can take its place.
    barred: Option<Duration>,
    /// Consecutive evictions.
    evictions: u32,
    /// When it last got this node's list.
    answered_at: Duration,
}

impl Other {
    /// The number of evictions, if the last one was recent.
    fn recent_evictions(&self, now: Duration) -> u32 {
        self.barred.filter(|until| now < *until + EVICTION_MEMORY).map_or(0, |_| self.evictions)
    }
}

/// Packets from an address that cannot be used.
#[derive(Clone, Debug)]
struct AnomalousSender {
    what: Difference,
    first: Duration,
    last: Duration,
}

/// Why an advertisement is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// It is appended to a message of the ring.
    Announce,
    /// It wants to know the receiver's list.
    Ask,
    /// It was asked for its own.
    Tell,
}

/// The nodes that a digest stands for.
#[derive(Clone, Debug, Default)]
struct Known {
    /// `None`: nobody has told them yet.
    nodes: Option<Arc<Nodes>>,
    /// When somebody was last asked for them.
    asked: Option<Duration>,
}

/// The node lists of all members that were heard, compared with this member's own.
#[derive(Clone, Debug, Default)]
pub struct Lists {
    me: NodeId,
    own: Option<Own>,
    /// Until when this member's list is told in its ring, too, because it has changed.
    fresh: Duration,
    /// How often it is still to be sent to each of them: of a ring at rest only one member announces anything.
    resend: u8,
    others: BTreeMap<NodeId, Other>,
    /// All lists of this member and the others, by digest. Nearly always, there is one.
    known: BTreeMap<u128, Known>,
    /// When to ask those of the ring again that were never heard.
    unheard: Duration,
    anomalies: BTreeMap<SocketAddr, AnomalousSender>,
    outages: Outages,
    contacts: Option<Contacts>,
    next_hints: Duration,
    /// The members that were excluded for their paths, and have not joined since.
    pub(super) exclusions: BTreeMap<NodeId, Exclusion>,
    /// A change counter, and its value at the last poll and at the last log entry.
    pub(super) changes: u64,
    polled: u64,
    seen: u64,
    /// When to log differences. Members that have just met may still resolve them.
    due: Option<Duration>,
    logged: BTreeSet<Difference>,
}

impl Lists {
    /// Whether this member tells its list to the others.
    pub(super) fn is_introduced(&self) -> bool {
        self.own.is_some()
    }

    pub(super) fn name(&self, node: NodeId) -> String {
        let own = self.own.iter().map(|own| &own.list.nodes);
        let mut lists = own.chain(self.known.values().filter_map(|known| known.nodes.as_deref()));
        lists.find_map(|nodes| nodes.get(&node)).map_or_else(|| format!("node {node}"), |listed| listed.name.clone())
    }

    /// The digest of a member's list; `None` if it advertises none.
    fn digest(&self, node: NodeId) -> Option<u128> {
        if node == self.me {
            self.own.as_ref().map(|own| own.digest)
        } else {
            self.others.get(&node)?.advert.as_ref().map(|advert| advert.digest)
        }
    }

    /// The nodes that a member lists; `None` if it has not told them.
    fn nodes(&self, node: NodeId) -> Option<&Nodes> {
        self.known.get(&self.digest(node)?)?.nodes.as_deref()
    }

    /// Whether two members list the same nodes, which is assumed without an advertisement. Called for each member on
    /// each join.
    fn agree(&self, a: NodeId, b: NodeId) -> bool {
        self.known.len() < 2 || self.digest(a).zip(self.digest(b)).is_none_or(|(a, b)| a == b)
    }

    /// Whether a member that can be reached has another list.
    pub(super) fn are_different(&self) -> bool {
        self.known.len() > 1 && self.others.iter().any(|(id, other)| other.here && !self.agree(self.me, *id))
    }

    /// Forgets the lists that nobody has any more.
    fn prune(&mut self) {
        let words = self.others.values().filter_map(|other| other.advert.as_ref()).map(|advert| advert.digest);
        let used: BTreeSet<u128> = words.chain(self.own.as_ref().map(|own| own.digest)).collect();
        self.known.retain(|digest, _| used.contains(digest));
    }

    /// Everything that differs, as far as members are here.
    pub fn differences(&self) -> BTreeSet<Difference> {
        let mut all: BTreeSet<_> = self.exclusions.values().cloned().map(Difference::Excluded).collect();
        let Some(Own { list: own, .. }) = &self.own else { return all };
        for (id, other) in &self.others {
            let Some(advert) = other.advert.as_ref().filter(|_| other.here) else { continue };
            let before = all.len();
            let alike = self.agree(self.me, *id);
            let nodes = if alike { None } else { self.nodes(*id) };
            for node in nodes.iter().flat_map(|nodes| own.nodes.keys().chain(nodes.keys())) {
                match (own.nodes.get(node), nodes.and_then(|nodes| nodes.get(node))) {
                    (Some(_), Some(_)) if own.address_translation => {}
                    (Some(here), Some(there)) => all.extend(self.elsewhere(*node, here, *id, there)),
                    (here, _) => {
                        let by = self.name(if here.is_some() { *id } else { self.me });
                        all.insert(Difference::Missing { by, node: self.name(*node) });
                    }
                }
            }
            // The timeout grows with the number of nodes.
            if own.token != advert.configured && all.len() == before && (alike || nodes.is_some()) {
                let (there, here) = ((advert.configured, self.name(*id)), (own.token, self.name(self.me)));
                let [(at, other), (token, by)] = if there < here { [there, here] } else { [here, there] };
                all.insert(Difference::Token { by, token, other, at });
            }
            if other.lasting {
                let (id, me) = (self.name(*id), self.name(self.me));
                let (node, other) = if id < me { (id, me) } else { (me, id) };
                all.insert(Difference::Apart { node, other });
            }
        }
        let anomalies = self.anomalies.values().filter(|sender| sender.last >= sender.first + ANOMALY_DELAY);
        all.extend(anomalies.map(|sender| sender.what.clone()));
        for fault in self.outages.faults() {
            all.remove(&Difference::Unanswered { node: fault.node.clone() });
            all.insert(Difference::Blocked(fault.clone()));
        }
        all
    }

    /// Addresses of a node that this member and another one list differently. The node itself is right.
    fn elsewhere<'a>(
        &'a self,
        node: NodeId,
        here: &'a Listed,
        id: NodeId,
        there: &'a Listed,
    ) -> impl Iterator<Item = Difference> + 'a {
        let itself = self.nodes(node).and_then(|nodes| nodes.get(&node));
        here.addresses.iter().filter_map(move |(link, here)| {
            let there = there.addresses.get(link).filter(|there| *there != here)?;
            let is = itself.and_then(|itself| itself.addresses.get(link));
            let (by, listed, other, at) = match is {
                Some(is) if is == there => (self.me, here, node, there),
                Some(is) => (id, there, node, is),
                None => (id, there, self.me, here),
            };
            let (by, node, other) = (self.name(by), self.name(node), self.name(other));
            Some(Difference::Address { by, node, listed: *listed, other, at: *at })
        })
    }

    /// Nodes that this member does not list, but others do that belong to its cluster: one that only lists itself is
    /// none.
    pub fn lacking(&self) -> BTreeMap<NodeId, Listed> {
        let mut lacking = BTreeMap::new();
        let Some(Own { list: own, .. }) = &self.own else { return lacking };
        loop {
            let before = lacking.len();
            for id in self.others.keys().filter(|id| !self.agree(self.me, **id)) {
                let Some(nodes) = self.nodes(*id) else { continue };
                if !own.nodes.contains_key(id) && !lacking.contains_key(id) {
                    continue;
                }
                let unknown = nodes.iter().filter(|(node, _)| *node != id && !own.nodes.contains_key(*node));
                for (node, listed) in unknown {
                    lacking.entry(*node).or_insert_with(|| listed.clone());
                }
            }
            if lacking.len() == before {
                return lacking;
            }
        }
    }

    /// The addresses of unlisted senders that list this member.
    pub fn callers(&self) -> impl Iterator<Item = SocketAddr> {
        let unlisted = |sender: &AnomalousSender| matches!(sender.what, Difference::Unlisted { .. });
        self.anomalies.iter().filter(move |(_, sender)| unlisted(sender)).map(|(from, _)| *from)
    }

    /// Whether any member lists a node, other than the node itself; `None` if one of `members` has not been heard, and
    /// may.
    pub fn is_listed(&self, node: NodeId, members: impl IntoIterator<Item = NodeId>) -> Option<bool> {
        let mut others = members.into_iter().filter(|member| *member != node);
        others.try_fold(false, |listed, member| Some(listed || self.nodes(member)?.contains_key(&node)))
    }

    /// The token timeout that most members were given; the longest of those that are equally frequent.
    pub fn token(&self) -> Option<Duration> {
        self.tokens().max_by_key(|token| (self.tokens().filter(|other| other == token).count(), *token))
    }

    /// The token timeouts that this member and those that it reaches were given.
    pub fn tokens(&self) -> impl Iterator<Item = Duration> {
        let here = self.others.values().filter(|it| it.here && it.is_current).filter_map(|it| it.advert.as_ref());
        here.map(|advert| advert.configured).chain(self.own.as_ref().map(|own| own.list.token))
    }

    /// A ring has been formed, in which these members are new.
    pub(super) fn note_ring(&mut self, joined: &[NodeId]) {
        for (id, other) in &mut self.others {
            let spoke = std::mem::take(&mut other.spoke);
            other.outdated |= !spoke && other.advert.is_some() && joined.contains(id);
        }
    }

    fn hear(&mut self, from: NodeId, advert: Option<&Advertisement>) {
        if self.others.len() >= MAX_NODES && !self.others.contains_key(&from) {
            return;
        }
        let listed = advert
            .filter(|advert| !advert.encoded.is_empty())
            .and_then(|advert| Some((advert.digest, advert.nodes()?)));
        let other = self.others.entry(from).or_default();
        let (before, new) =
            (other.advert, advert.map(|advert| Summary { digest: advert.digest, configured: advert.configured }));
        self.changes += u64::from(!other.here || !other.is_current || before != new);
        (other.advert, other.here, other.is_current) = (new, true, true);
        (other.spoke, other.outdated) = (true, false);
        if let Some(Summary { digest, .. }) = new.filter(|_| before != new) {
            self.known.entry(digest).or_default();
            self.prune();
        }
        if let Some((digest, nodes)) = listed
            && let Some(known) = self.known.get_mut(&digest).filter(|known| known.nodes.is_none())
        {
            known.nodes = Some(Arc::new(nodes));
            self.changes += 1;
        }
    }
}

impl Member {
    /// Tells this member's node list to the others from here on, and compares theirs. Call it at the start, and after
    /// each change of the configuration.
    pub fn introduce(&mut self, list: NodeList) {
        self.lists.me = self.node();
        let (now, lists) = (self.now, &mut self.lists);
        if lists.own.as_ref().is_some_and(|own| own.list == list) {
            return;
        }
        lists.changes += 1;
        lists.fresh = now + FRESH;
        if lists.own.is_some() {
            (lists.resend, lists.unheard) = (RESENDS, now);
        }
        lists.own = Some(list).filter(|list| !list.nodes.is_empty()).map(Own::new);
        if let Some(own) = &lists.own {
            let nodes = Some(Arc::new(own.list.nodes.clone()));
            lists.known.insert(own.digest, Known { nodes, asked: None });
        }
        lists.prune();
    }

    /// The lists of all members, if they have changed since the last call.
    pub fn poll_lists(&mut self) -> Option<Lists> {
        self.note_contacts();
        let Lists { changes, polled, .. } = &mut self.lists;
        (std::mem::replace(polled, *changes) != *changes).then(|| self.lists.clone())
    }

    /// The lists of all members.
    pub fn lists(&self) -> &Lists {
        &self.lists
    }

    fn reaches(&self, node: NodeId) -> bool {
        let listed = || self.lists.own.as_ref().is_some_and(|own| own.list.nodes.contains_key(&node));
        node == self.node() || self.links.as_ref().map_or_else(listed, |links| links.is_reachable(node))
    }

    /// Appends the advertisement to a datagram that can cause a new ring. A merge detect needs none if the list is
    /// unchanged and only ring members receive it, since they have seen each other's joins.
    pub(super) fn with_advertisement(&self, datagram: Bytes) -> Bytes {
        let datagram = self.with_marker(datagram);
        let carries_word = match datagram.get(3) {
            Some(kind) if *kind == Kind::Join as u8 => true,
            Some(kind) if *kind == Kind::MergeDetect as u8 => self.now < self.lists.fresh || self.is_heard_outside(),
            _ => false,
        };
        if carries_word { self.advertise(&datagram, Purpose::Announce) } else { datagram }
    }

    /// Whether what is sent to all nodes reaches any outside of the ring.
    fn is_heard_outside(&self) -> bool {
        let ring = self.ring.members();
        let group = self.links.is_none() && matches!(self.config.transport, Transport::Udp { .. });
        group || self.config.peers.iter().any(|peer| !ring.contains(&peer.node) && self.reaches(peer.node))
    }

    /// Appends this member's advertisement to a datagram.
    fn advertise(&self, datagram: &Bytes, purpose: Purpose) -> Bytes {
        let Some(own) = &self.lists.own else { return datagram.clone() };
        let known = self.config.peers.iter().map(|peer| peer.node).filter(|node| *node != self.node());
        let advert = Advertisement {
            asks: purpose == Purpose::Ask,
            token: self.ring.config().timers.token,
            configured: own.list.token,
            digest: own.digest,
            reached: known.filter(|node| self.reaches(*node)).collect(),
            ring: self.ring.members().to_vec(),
            encoded: if purpose == Purpose::Tell { own.encoded.clone() } else { Bytes::new() },
        };
        if advert.is_long(own.list.nodes.len()) { datagram.clone() } else { advert.behind(datagram) }
    }

    /// Whether a message is passed to the ring.
    pub(super) fn admits(&mut self, datagram: &Bytes) -> bool {
        if self.lists.own.is_none() {
            return true;
        }
        let Ok(header) = Header::decode(datagram) else { return true };
        let (from, proposed, failed) = match header.kind {
            Kind::Multicast => return self.is_heard(header.nodeid),
            Kind::Join => {
                let Ok(mut join) = Join::decode(datagram, header.order) else { return true };
                if !join.failed.is_empty() {
                    join.proc.retain(|node| !join.failed.contains(node));
                }
                (join.system_from, join.proc, join.failed)
            }
            Kind::MergeDetect => {
                let Ok(merge) = MergeDetect::decode(datagram, header.order) else { return true };
                (merge.system_from, Vec::new(), Vec::new())
            }
            _ => return true,
        };
        let advert = Advertisement::of(datagram);
        if advert.is_none() && header.kind == Kind::MergeDetect && self.ring.members().contains(&from) {
            // At rest, the members of a ring do not repeat what they said in their joins.
            return true;
        }
        let (asks, tells) = advert.as_ref().map_or((false, false), |advert| (advert.asks, !advert.encoded.is_empty()));
        self.lists.hear(from, advert.as_ref());
        if asks {
            self.answer(from, Purpose::Tell);
        }
        self.ask();
        if asks || tells {
            return false;
        }
        let (now, mut fits) = (self.now, advert.is_none_or(|advert| self.fits(from, &advert, &proposed)));
        let Some(other) = self.lists.others.get_mut(&from) else { return true };
        if fits && other.apart.is_some() {
            // Its links have just come up, those to it may need a moment more.
            fits = now >= *other.fits.get_or_insert(now) + ANNOUNCEMENT;
        } else {
            other.fits = None;
        }
        other.apart = if fits { None } else { Some(other.apart.unwrap_or(now)) };
        self.lists.changes += u64::from(fits && std::mem::take(&mut other.lasting));
        if !fits && now >= other.answered_at + REPEAT_INTERVAL {
            other.answered_at = now;
            self.answer(from, Purpose::Announce);
        }
        if fits && !failed.contains(&self.node()) {
            self.give_up_unheard(failed);
        }
        fits
    }

    /// Another node has given these up. The ring takes that only from its own members [TM-8.5], and would wait a
    /// consensus timeout for the answer of nodes that this member does not hear at all, such as the one whose place it
    /// takes.
    fn give_up_unheard(&mut self, failed: Vec<NodeId>) {
        for node in failed {
            let unheard = !self.reaches(node) || !self.lists.others.contains_key(&node);
            if unheard && self.ring.state() == State::Gather && !self.ring.members().contains(&node) {
                self.ring.write_off(self.now, node);
            }
        }
    }

    /// Whether a message of another ring may cause a merge. A node that has not advertised yet does so with its next
    /// merge detect.
    fn is_heard(&self, from: NodeId) -> bool {
        let ring = self.ring.members();
        match self.lists.others.get(&from) {
            _ if ring.contains(&from) => true,
            // Recovery needs the messages of the new members, and ignores those of other rings.
            _ if self.ring.state() == State::Recovery => true,
            None => ring.len() < 2 || self.lists.others.values().any(|other| other.advert.is_none()),
            Some(other) => other.advert.is_none() || other.apart.is_none() && self.lists.agree(self.lists.me, from),
        }
    }

    /// Whether a node and all members of this ring would reach each other, and this member those of its ring.
    fn fits(&mut self, from: NodeId, advert: &Advertisement, proposed: &[NodeId]) -> bool {
        let (lists, me) = (&self.lists, self.node());
        let Some(other) = lists.others.get(&from) else { return true };
        let barred =
            |node: &NodeId| lists.others.get(node).and_then(|other| other.barred).is_some_and(|until| self.now < until);
        if barred(&from) {
            return false;
        }
        let token = self.ring.config().timers.token;
        if advert.token.max(token) > advert.token.min(token) * MAX_TIMEOUT_RATIO {
            return false;
        }
        if lists.known.len() < 2 {
            return true;
        }
        let third = |node: &&NodeId| **node != me && **node != from;
        let alike = lists.agree(me, from);
        let unknown = |node: &NodeId| !self.config.peers.iter().any(|peer| peer.node == *node);
        // A node that neither reaches has failed, and a member that this one has lost is for GATHER to sort out. If
        // they counted here, survivors would ignore each other's joins, and each form a ring alone.
        let ring = self.ring.members();
        let unreached = |node: &NodeId| !self.reaches(*node) && advert.reached.contains(node) && !ring.contains(node);
        if !alike && (advert.ring.iter().filter(third).any(unreached) || proposed.iter().any(unknown)) {
            return false;
        }
        // Between two members that have lost each other, this one can only choose if it has the list of one.
        let neutral =
            |node: &NodeId| ring.contains(&from) && advert.ring.contains(node) && !alike && !lists.agree(me, *node);
        let members =
            ring.iter().copied().filter(|node| third(&node) && !lists.agree(*node, from) && self.reaches(*node));
        let against: Vec<NodeId> =
            members.filter(|node| !barred(node) && !advert.reached.contains(node) && !neutral(node)).collect();
        if against.is_empty() {
            return true;
        }
        // In a fleet that can act, an eviction would end a lease and gain no member.
        if lists.contacts.is_some() && !ring.contains(&from) && ring.len() * 2 > self.config.peers.len() {
            return false;
        }
        // This member may be the outdated one, and list a node that the others have removed. It would be fenced if it
        // gave up a ring with quorum for a smaller one.
        let gained = advert.ring.iter().filter(|node| !ring.contains(node)).count().max(1);
        if against.len() > gained && self.votes.as_ref().is_some_and(|votes| votes.is_quorate()) {
            return false;
        }
        // Of two that do not reach each other, the one stays whose list is that of this member.
        let odd = against.iter().all(|node| !lists.agree(me, *node));
        let now = self.now;
        let recent_evictions =
            against.iter().filter_map(|node| lists.others.get(node)).map(|other| other.recent_evictions(now)).max();
        let delay = EVICTION_DELAY * EVICTION_BACKOFF.pow(recent_evictions.unwrap_or(0));
        if !alike || !odd || other.apart.is_none_or(|since| now < since + delay) {
            return false;
        }
        for (id, other) in &mut self.lists.others {
            if *id == from {
                other.apart = None;
            } else if against.contains(id) {
                other.evictions = MAX_EVICTIONS.min(other.recent_evictions(now) + 1);
                other.barred = Some(now + EVICTION_TIME);
            }
        }
        against.into_iter().for_each(|node| self.ring.write_off(now, node));
        true
    }

    /// Asks for each list that nobody has told yet, one member that has it.
    fn ask(&mut self) {
        let now = self.now;
        let due =
            |known: &Known| known.nodes.is_none() && known.asked.is_none_or(|asked| now >= asked + REPEAT_INTERVAL);
        let unknown = self.lists.known.iter().filter(|(_, known)| due(known)).map(|(digest, _)| *digest);
        for digest in unknown.collect::<Vec<_>>() {
            let has = |node: &&NodeId| self.lists.digest(**node) == Some(digest) && self.reaches(**node);
            let Some(node) = self.lists.others.keys().find(has).copied() else { continue };
            self.lists.known.entry(digest).or_default().asked = Some(now);
            self.answer(node, Purpose::Ask);
        }
    }

    /// Asks members of the ring whose joins did not come here: another one's are enough to form it, if a link comes up
    /// at that moment.
    fn ask_unheard(&mut self) {
        if self.lists.own.is_none() || self.now < self.lists.unheard {
            return;
        }
        self.lists.unheard = self.now + REPEAT_INTERVAL;
        let (me, ring) = (self.node(), self.ring.members());
        let is_unheard = |node: &NodeId| self.lists.others.get(node).is_none_or(|other| other.outdated);
        let unheard = ring.iter().copied().filter(|node| *node != me && is_unheard(node));
        for node in unheard.collect::<Vec<_>>() {
            self.answer(node, Purpose::Ask);
        }
        self.resend();
    }

    /// Sends a list that has changed to the members of the ring that compare lists.
    fn resend(&mut self) {
        let Some(left) = self.lists.resend.checked_sub(1) else { return };
        self.lists.resend = left;
        let compares = |node: &NodeId| *node != self.lists.me && self.lists.digest(*node).is_some();
        for node in self.ring.members().iter().copied().filter(compares).collect::<Vec<_>>() {
            self.answer(node, Purpose::Tell);
        }
    }

    /// Sends the advertisement to one node, so that an excluded node learns the reason even if the representative
    /// cannot reach it.
    fn answer(&mut self, to: NodeId, purpose: Purpose) {
        let merge = MergeDetect { system_from: self.node(), ring: self.ring.status().ring };
        let datagram = Datagram::new(self.node(), Body::MergeDetect(merge)).encode();
        let datagram = self.advertise(&self.with_marker(datagram), purpose);
        self.unicast(to, datagram);
    }

    /// A host can be reached, or no longer.
    pub(super) fn note_host(&mut self, host: NodeId, reachable: bool) {
        if let Some(other) = self.lists.others.get_mut(&host).filter(|other| other.here != reachable) {
            let Other { advert, spoke, outdated, .. } = *other;
            *other = Other { advert, spoke: spoke && reachable, outdated, here: reachable, ..Other::default() };
            self.lists.changes += 1;
        }
        if reachable && !self.lists.anomalies.is_empty() {
            let remotes = self.links.as_ref().map(|links| links.remotes(host)).unwrap_or_default();
            self.lists.anomalies.retain(|from, _| !remotes.contains(from));
            self.lists.changes += 1;
        }
    }

    /// Somebody sends what the links cannot use: they may have another key, name or address.
    pub(super) fn note_anomaly(&mut self, from: SocketAddr, anomaly: Anomaly) {
        let (now, lists) = (self.now, &mut self.lists);
        if lists.own.is_none() || lists.anomalies.len() >= MAX_ANOMALIES && !lists.anomalies.contains_key(&from) {
            return;
        }
        let what = match anomaly {
            Anomaly::Key(node) => Difference::Key { node: lists.name(node), from },
            Anomaly::Unanswered(node) => Difference::Unanswered { node: lists.name(node) },
            Anomaly::Unlisted(node) => Difference::Unlisted { from, listed: node.map(|node| lists.name(node)) },
        };
        lists.changes += u64::from(!lists.anomalies.contains_key(&from));
        let known = lists.anomalies.entry(from).or_insert_with(|| AnomalousSender {
            what: what.clone(),
            first: now,
            last: now,
        });
        if known.what != what {
            *known = AnomalousSender { what, first: now, last: now };
        }
        let counted = known.last >= known.first + ANOMALY_DELAY;
        known.last = now;
        lists.changes += u64::from(!counted && now >= known.first + ANOMALY_DELAY);
    }

    /// Expires unusable senders, and logs differences.
    pub(super) fn review_lists(&mut self) {
        self.ask();
        self.ask_unheard();
        self.review_outages();
        self.follow_hints();
        let (now, lists) = (self.now, &mut self.lists);
        let before = lists.anomalies.len();
        lists.anomalies.retain(|_, sender| now < sender.last + ANOMALY_DELAY);
        lists.changes += u64::from(lists.anomalies.len() != before);
        let ring = self.ring.members();
        for (id, other) in &mut lists.others {
            other.apart = other.apart.filter(|_| !ring.contains(id));
            lists.changes += u64::from(other.apart.is_none() && std::mem::take(&mut other.lasting));
            let lasting = other.apart.is_some_and(|since| now >= since + EVICTION_DELAY);
            lists.changes += u64::from(lasting && !std::mem::replace(&mut other.lasting, lasting));
        }
        if std::mem::replace(&mut lists.seen, lists.changes) != lists.changes {
            lists.due.get_or_insert(now + REPEAT_INTERVAL);
        }
        if lists.due.take_if(|due| *due <= now).is_none() {
            return;
        }
        // Each difference is logged once, and again only if it was resolved in between.
        let mut all = lists.differences();
        all.retain(|difference| !matches!(difference, Difference::Excluded(_)));
        for difference in all.difference(&lists.logged) {
            let text = format!("{difference}. {}", LogLine::SAME_SETTINGS);
            self.outputs.push_back(Output::Log(LogLine::new(Level::Warning, "TOTEM", text)));
        }
        if all != lists.logged {
            let texts: Vec<String> = all.iter().map(ToString::to_string).collect();
            self.outputs.push_back(Output::Key(DIFFERENCES.to_owned(), Value::Str(texts.join("; "))));
        }
        lists.logged = all;
    }

    /// The configuration was read again.
    pub(super) fn relist(&mut self, config: &crate::config::Config) {
        let Some(own) = &self.lists.own else { return };
        let mut list = NodeList::of(config, &BTreeMap::new());
        // Where sockets follow the file, it has the ports.
        let kept = !self.links.as_ref().is_some_and(crate::link::Knet::hands_over);
        for (id, listed) in list.nodes.iter_mut().filter(|_| kept) {
            for (link, address) in &mut listed.addresses {
                // Nodes on one machine have ports that the file does not know.
                let before = own.list.nodes.get(id).and_then(|before| before.addresses.get(link));
                *address = before.copied().filter(|before| before.ip() == address.ip()).unwrap_or(*address);
            }
        }
        self.end_exclusions(|node| !list.nodes.contains_key(&node));
        self.introduce(list);
        self.resend();
        for (id, other) in &mut self.lists.others {
            other.here &= self.config.peers.iter().any(|peer| peer.node == *id);
        }
    }
}
