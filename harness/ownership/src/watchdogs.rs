//! Which machines are reset by their watchdogs when they lose their cluster ([OW-10]).
//!
//! Each node declares that for itself. All keep the declarations on their disks, apart from the CIB, and exchange them
//! when a node joins. A promise binds its node at once. A withdrawal frees it only when every possible quorum has a
//! member that has stored it.

use crate::rules::{Rule, Rules};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// What a node has declared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Promise {
    /// The node declares nothing, as in Pacemaker's protocol. Only a promise in the CIB counts.
    InCib,
    /// Its machine is reset within this many seconds.
    Given(u64),
    /// It has no watchdog to rely on, and every quorum knows that.
    Ended,
    /// Its resources may go on running without the cluster. If it has a watchdog, a later boot promises these seconds.
    Withdrawn(Option<u64>),
}

impl Promise {
    /// Whether it is [`Promise::Withdrawn`].
    pub fn is_withdrawn(self) -> bool {
        matches!(self, Promise::Withdrawn(_))
    }
}

/// The sequence of a ring, and a count. A restarted node has a later ring, whatever its disk has lost.
type Version = (u64, u64);

/// The last declaration of each node, by its id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Promises(BTreeMap<u32, (Version, Promise)>);

/// A message between the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Declarations that the sender knows.
    Known(Promises),
    /// The sender's disk has this withdrawal of this node.
    Stored(u32, Version),
}

/// What the driver has to do, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output {
    /// Send to all members.
    Broadcast(Message),
    /// Replace the stored declarations, and call [`Watchdogs::handle_stored`] when they are durable.
    Store(Promises),
}

/// The configured votes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Votes {
    /// Those of the listed nodes. Any other node has one.
    pub nodes: BTreeMap<u32, u32>,
    /// Those of the quorum device.
    pub device: u32,
    /// `expected_votes`, or 0.
    pub expected: u32,
}

impl Votes {
    /// The votes of these nodes.
    pub fn of(&self, nodes: &BTreeSet<u32>) -> u64 {
        nodes.iter().map(|node| u64::from(self.nodes.get(node).copied().unwrap_or(1))).sum()
    }

    /// Whether every possible quorum contains one of these nodes. Half of the votes can be a quorum, by a tie breaker.
    pub fn are_in_every_quorum(&self, nodes: &BTreeSet<u32>) -> bool {
        let listed: u64 = self.nodes.values().chain([&self.device]).copied().map(u64::from).sum();
        let expected = if self.expected == 0 { listed } else { self.expected.into() };
        let others = listed.max(expected).saturating_sub(self.of(nodes));
        others <= self.device.into() || 2 * others < expected
    }
}

/// One node's knowledge of all watchdogs.
///
/// Its invariants hold for any input, and are asserted whenever the outputs are drained:
///
/// - What it knows of its own node is at least as new as its last declaration.
/// - It counts holders only for a withdrawal, and is then one of them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Watchdogs {
    me: u32,
    votes: Votes,
    sequence: u64,
    known: Promises,
    stored: Promises,
    /// The last declaration of this process.
    declared: Option<(Version, Promise)>,
    /// This node, and those that have stored that declaration.
    holders: BTreeSet<u32>,
    is_bound: bool,
    outputs: VecDeque<Output>,
    pub(crate) rules: Rules,
}

impl Watchdogs {
    /// Starts from the declarations on the disk of the node `me`.
    pub fn new(me: u32, stored: Promises) -> Self {
        let is_bound = matches!(stored.0.get(&me), Some((_, Promise::Given(_) | Promise::Withdrawn(_))));
        let (votes, holders, outputs, rules) = Default::default();
        let known = stored.clone();
        Watchdogs { me, votes, sequence: 0, known, stored, declared: None, holders, is_bound, outputs, rules }
    }

    /// The next output; drain until `None` after every input.
    pub fn poll_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            self.assert_invariants();
        }
        self.outputs.pop_front()
    }

    fn assert_invariants(&self) {
        debug_assert!(self.known.0.get(&self.me) >= self.declared.as_ref(), "its own declaration is lost");
        debug_assert!(
            match self.declared {
                Some((_, Promise::Withdrawn(_))) => self.holders.contains(&self.me),
                _ => self.holders.is_empty(),
            },
            "{:?} has the holders {:?}",
            self.declared,
            self.holders
        );
    }

    /// The configured votes.
    pub fn votes(&self) -> &Votes {
        &self.votes
    }

    /// Sets them.
    pub fn set_votes(&mut self, votes: Votes) {
        self.votes = votes;
    }

    /// Whether some quorum may count this machine as reset when it is absent. Record each change for the next process
    /// of this boot, before the next output.
    pub fn is_bound(&self) -> bool {
        self.is_bound
    }

    /// Sets that from other knowledge, such as the configuration of a mixed cluster.
    pub fn set_bound(&mut self, is_bound: bool) {
        self.is_bound = is_bound;
    }

    /// Takes over from an earlier process. Resources that it has left prove that its record is of this boot.
    pub fn inherit(&mut self, was_bound: bool, has_left_resources: bool) {
        self.is_bound = was_bound || (self.is_bound && !has_left_resources);
    }

    /// Whether this machine may go on without the cluster: feed its watchdog without quorum, or stop it.
    pub fn may_leave(&self, is_inventory_empty: bool) -> bool {
        is_inventory_empty || !self.is_bound || !self.rules.has(Rule::StayArmed)
    }

    /// The last known declaration of a node.
    pub fn promise_of(&self, node: u32) -> Option<Promise> {
        self.known.0.get(&node).map(|(_, promise)| *promise)
    }

    /// Whether that is a withdrawal.
    pub fn has_withdrawn(&self, node: u32) -> bool {
        self.promise_of(node).is_some_and(Promise::is_withdrawn)
    }

    /// Whether any node has promised, or withdrawn its promise.
    pub fn are_in_use(&self) -> bool {
        self.known.0.values().any(|(_, promise)| matches!(promise, Promise::Given(_) | Promise::Withdrawn(_)))
    }

    /// Nodes have joined, in the ring with this sequence.
    pub fn handle_join(&mut self, sequence: u64) {
        self.sequence = sequence;
        if !self.known.0.is_empty() && self.rules.has(Rule::ExchangePromises) {
            self.outputs.push_back(Output::Broadcast(Message::Known(self.known.clone())));
        }
        // An earlier acknowledgement may have been lost.
        self.acknowledge(&Promises::default());
    }

    /// Makes a declaration for this node, unless it is in force.
    pub fn declare(&mut self, promise: Promise) {
        let known = self.known.0.get(&self.me).copied();
        if self.declared == known && known.is_some_and(|(_, known)| known == promise) {
            return;
        }
        // Bound before the promise is sent: any node that gets it may rely on it.
        self.is_bound |= matches!(promise, Promise::Given(_));
        self.declared = Some(self.publish(self.me, promise));
        // Those have stored an earlier declaration, which proves nothing about this one.
        self.holders.clear();
        self.note_holder(self.me);
    }

    /// A member speaks Pacemaker's protocol, so its last declaration no longer counts.
    pub fn note_pacemaker(&mut self, node: u32) {
        if self.promise_of(node).is_some_and(|promise| promise != Promise::InCib) {
            self.publish(node, Promise::InCib);
        }
    }

    /// An administrator's confirmation that a machine is off is delivered. That ends its withdrawal, because each boot
    /// begins bound. Returns whether there was one.
    pub fn handle_confirmation(&mut self, node: u32) -> bool {
        let Some(&((sequence, count), Promise::Withdrawn(Some(seconds)))) = self.known.0.get(&node) else {
            return false;
        };
        // Not with the sequence of this ring: a later withdrawal that this node has missed has to win.
        self.merge(&Promises([(node, ((sequence, count.saturating_add(1)), Promise::Given(seconds)))].into()));
        true
    }

    fn publish(&mut self, node: u32, promise: Promise) -> (Version, Promise) {
        let (sequence, count) = self.known.0.get(&node).map_or((0, 0), |(version, _)| *version);
        let declaration = ((sequence.max(self.sequence), count.saturating_add(1)), promise);
        let promises = Promises([(node, declaration)].into());
        self.merge(&promises);
        self.outputs.push_back(Output::Broadcast(Message::Known(promises)));
        declaration
    }

    /// A message is delivered.
    pub fn handle_message(&mut self, from: u32, message: &Message) {
        match *message {
            Message::Known(ref promises) => self.merge(promises),
            Message::Stored(node, version) if node == self.me && self.declared.is_some_and(|it| it.0 == version) => {
                self.note_holder(from);
            }
            Message::Stored(..) => {}
        }
    }

    /// A node has stored the last declaration of this one.
    fn note_holder(&mut self, node: u32) {
        if matches!(self.declared, Some((_, Promise::Withdrawn(_)))) {
            self.holders.insert(node);
            self.is_bound &= !self.votes.are_in_every_quorum(&self.holders) && self.rules.has(Rule::ReachEveryQuorum);
        }
    }

    /// These declarations are durable.
    pub fn handle_stored(&mut self, promises: Promises) {
        let before = std::mem::replace(&mut self.stored, promises);
        self.acknowledge(&before);
    }

    fn acknowledge(&mut self, except: &Promises) {
        // Only what is durable: a holder that forgot a withdrawal in a crash would count on the watchdog again.
        for (&node, declaration @ &(version, promise)) in &self.stored.0 {
            if promise.is_withdrawn() && node != self.me && except.0.get(&node) != Some(declaration) {
                self.outputs.push_back(Output::Broadcast(Message::Stored(node, version)));
            }
        }
    }

    fn merge(&mut self, other: &Promises) {
        let is_newer = |(node, new): &(&u32, &(Version, Promise))| self.known.0.get(node) < Some(new);
        let newer: Vec<_> = other.0.iter().filter(is_newer).collect();
        if !newer.is_empty() {
            self.known.0.extend(newer);
            self.outputs.push_back(Output::Store(self.known.clone()));
            if !self.rules.has(Rule::StoreBeforeAcknowledging) {
                self.handle_stored(self.known.clone());
            }
        }
    }
}
