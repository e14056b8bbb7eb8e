//! Checks extended virtual synchrony from submissions, deliveries and configuration changes alone [TM-15].
//!
//! Give it every event of every node, in the order in which the node saw them. [`Evs::observe`] finds violations that
//! show at once, and [`Evs::finish`] those that can only be judged when the run has settled.

use rustc_hash::{FxHashMap, FxHashSet};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use totem_core::ring::{ConfigurationChange, ConfigurationKind};
use totem_core::wire::{NodeId, RingId};

/// Identifies a message of a run: the node that submitted it, its incarnation, and the number of the message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token {
    /// The originator.
    pub node: NodeId,
    /// The originator's incarnation: the number of its restarts at that time.
    pub incarnation: u32,
    /// 0, 1, 2, … in submission order.
    pub count: u32,
}

/// Violations show a token in this form.
impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Token { node, incarnation, count } = self;
        f.debug_struct("Token").field("node", node).field("life", incarnation).field("count", count).finish()
    }
}

/// Something a node did or saw.
#[derive(Clone, Debug)]
pub enum Event<'a> {
    /// The node accepted a message from its user.
    Submitted(Token),
    /// The ring delivered a message.
    Delivered {
        /// Which one.
        token: Token,
        /// The originator according to the ring.
        from: NodeId,
        /// The ring in which it was ordered.
        ring: RingId,
        /// The sequence number in that ring.
        seq: u32,
        /// Whether it may be delivered only when every member has it.
        safe: bool,
    },
    /// The ring changed.
    Changed(&'a ConfigurationChange),
    /// The node has just joined the group, so it gets messages from here on, not from the beginning of its ring.
    Joined,
    /// The node has crashed.
    Crashed {
        /// Whether the stored ring sequence is lost.
        forgot: bool,
    },
}

/// The number for violations of safe delivery. [TM-15] has none, since Corosync does not provide it.
pub const SAFE: u8 = 22;

/// A broken invariant.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation {
    /// The invariant's number in [TM-15], or [`SAFE`].
    pub invariant: u8,
    /// The node at which it showed.
    pub node: NodeId,
    /// What was seen.
    pub what: String,
}

impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "[TM-15] invariant {} at node {}: {}", self.invariant, self.node, self.what)
    }
}

/// A ring. The number tells it apart from one with the same id that was formed after its representative had lost its
/// stored sequence.
type RingKey = (RingId, u32);
/// Place of a message: its sequence number, and its number among the messages that this frame completes.
type Place = (u32, u32);

/// A set of messages: for each incarnation of each sender the ranges of their numbers, ascending. It grows only with
/// the gaps.
#[derive(Clone, Debug, Default)]
struct Tokens(FxHashMap<(NodeId, u32), SmallVec<RangeInclusive<u32>, 1>>);

impl Tokens {
    fn contains(&self, token: &Token) -> bool {
        let runs = self.0.get(&(token.node, token.incarnation)).map_or(&[][..], SmallVec::as_slice);
        runs.get(runs.partition_point(|run| *run.end() < token.count)).is_some_and(|run| run.contains(&token.count))
    }

    /// Adds a message. Returns the highest number of its sender before, or `Err` if it is not new.
    fn insert(&mut self, Token { node, incarnation, count }: Token) -> Result<Option<u32>, ()> {
        let runs = self.0.entry((node, incarnation)).or_default();
        let (highest, at) = (runs.last().map(|run| *run.end()), runs.partition_point(|run| *run.end() < count));
        if runs.get(at).is_some_and(|run| run.contains(&count)) {
            return Err(());
        }
        match runs[..at].last_mut() {
            Some(run) if *run.end() + 1 == count => *run = *run.start()..=count,
            _ => runs.insert(at, count..=count),
        }
        Ok(highest)
    }
}

#[derive(Clone, Debug, Default)]
struct Watched {
    incarnation: u32,
    /// Members and key of the configuration in force.
    installed: Option<(RingKey, Vec<NodeId>)>,
    /// A transitional configuration whose regular one has not come yet.
    transitional: Option<ConfigurationChange>,
    highest_seq: u64,
    last_place: Option<(RingKey, Place)>,
    delivered: Tokens,
    /// Messages of the current configuration, including those after the transitional change; and how many came before
    /// that.
    in_configuration: Vec<Token>,
    before_transition: usize,
    submitted: u32,
    /// Whether it joined in the middle of the current configuration.
    late: bool,
    /// Whether it has yet to join the group, and gets no message until then.
    unjoined: bool,
}

/// What a node delivered in a ring before it continued to the next one.
#[derive(Clone, Debug)]
struct Passage {
    node: NodeId,
    transitional: Vec<NodeId>,
    messages: Vec<Token>,
    before_transition: usize,
    late: bool,
}

impl Passage {
    /// The messages that `other` must have delivered, too, if both continued together.
    fn shared<'p>(&'p self, other: &Passage) -> &'p [Token] {
        let skip = if other.late { self.messages.len().saturating_sub(other.messages.len()) } else { 0 };
        &self.messages[skip..]
    }

    /// How many messages came after the transitional change.
    fn after_transition(&self) -> usize {
        self.messages.len() - self.before_transition
    }
}

/// The checker of one run.
#[derive(Clone, Debug, Default)]
pub struct Evs {
    nodes: BTreeMap<NodeId, Watched>,
    /// How often each node has lost its stored ring sequence.
    forgot: BTreeMap<NodeId, u32>,
    members: BTreeMap<RingKey, Vec<NodeId>>,
    order: BTreeMap<RingKey, BTreeMap<Place, Token>>,
    /// The messages that each node delivered in each ring before the transitional change, in order.
    regular: BTreeMap<(RingKey, NodeId, u32), Vec<Place>>,
    passages: BTreeMap<(RingKey, RingKey), Vec<Passage>>,
    /// The nodes that joined in the middle of a ring.
    joined_late: BTreeSet<(RingKey, NodeId, u32)>,
    /// The members of a ring that were in no group whose order is checked.
    outside: BTreeSet<(RingId, NodeId)>,
    submitted_after: FxHashMap<Token, Option<(RingKey, Place)>>,
    /// Safe messages that some node has delivered in the ring's regular configuration, each once, in order.
    stable: Vec<(RingKey, Token)>,
    seen_stable: FxHashSet<(RingKey, Token)>,
    /// The messages that each node delivered in each ring, including those after the transitional change, and the nodes
    /// that crashed as members.
    accounted: FxHashMap<(RingKey, NodeId), Tokens>,
    crashed: BTreeSet<(RingKey, NodeId)>,
    deliveries: u64,
    configurations: u64,
}

impl Evs {
    /// A checker that has seen nothing yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Number of messages delivered so far, at all nodes.
    pub fn deliveries(&self) -> u64 {
        self.deliveries
    }

    /// Number of regular configurations installed so far, at all nodes.
    pub fn configurations(&self) -> u64 {
        self.configurations
    }

    /// The incarnation of a node: the number of its restarts, as in the [`Token`]s that it submits.
    pub fn incarnation(&self, node: NodeId) -> u32 {
        self.nodes.get(&node).map_or(0, |w| w.incarnation)
    }

    /// Handles an event of `node`.
    ///
    /// # Errors
    /// The invariant that the event breaks.
    pub fn observe(&mut self, node: NodeId, event: Event<'_>) -> Result<(), Violation> {
        match event {
            Event::Submitted(token) => self.submitted(node, token),
            Event::Delivered { token, from, ring, seq, safe } => self.delivered(node, token, from, (ring, seq), safe),
            Event::Changed(change) if change.kind == ConfigurationKind::Transitional => self.transitional(node, change),
            Event::Changed(change) => self.installed(node, change),
            Event::Joined => {
                let watched = self.nodes.entry(node).or_default();
                (watched.late, watched.unjoined) = (true, false);
                if let Some((key, _)) = &watched.installed {
                    self.joined_late.insert((*key, node, watched.incarnation));
                }
                Ok(())
            }
            Event::Crashed { forgot } => {
                if forgot {
                    *self.forgot.entry(node).or_default() += 1;
                }
                let before = self.nodes.remove(&node).unwrap_or_default();
                let highest_seq = if forgot { 0 } else { before.highest_seq };
                let incarnation = before.incarnation + 1;
                self.nodes.insert(node, Watched { incarnation, highest_seq, ..Watched::default() });
                if let Some((key, _)) = before.installed {
                    self.crashed.insert((key, node));
                }
                Ok(())
            }
        }
    }

    fn key(&self, ring: RingId) -> RingKey {
        (ring, self.forgot.get(&ring.rep).copied().unwrap_or(0))
    }

    fn submitted(&mut self, node: NodeId, token: Token) -> Result<(), Violation> {
        let watched = self.nodes.entry(node).or_default();
        watched.submitted += 1;
        self.submitted_after.insert(token, watched.last_place);
        Ok(())
    }

    fn delivered(
        &mut self,
        node: NodeId,
        token: Token,
        from: NodeId,
        (ring, seq): (RingId, u32),
        safe: bool,
    ) -> Result<(), Violation> {
        let fail = |invariant, what: String| Err(Violation { invariant, node, what });
        self.deliveries += 1;
        let watched = self.nodes.entry(node).or_default();
        let Some(key) = watched.installed.as_ref().map(|(key, _)| *key) else {
            return fail(14, format!("{token:?} delivered before any configuration"));
        };
        if key.0 != ring {
            return fail(14, format!("{token:?} of ring {ring} delivered in configuration {}", key.0));
        }
        if from != token.node {
            return fail(8, format!("{token:?} delivered as a message of node {from}"));
        }
        let Some(cause) = self.submitted_after.get(&token) else {
            return fail(8, format!("{token:?} was never submitted"));
        };
        let Ok(last) = watched.delivered.insert(token) else {
            return fail(7, format!("{token:?} delivered twice"));
        };
        if last.is_some_and(|last| last >= token.count) {
            return fail(9, format!("{token:?} delivered after number {last:?} of the same sender"));
        }
        let k = match watched.last_place {
            Some((k, (s, i))) if k == key && s == seq => i + 1,
            Some((k, (s, _))) if k == key && s > seq => {
                return fail(10, format!("{token:?} with seq {seq} delivered after seq {s}"));
            }
            _ => 0,
        };
        let place = (seq, k);
        watched.unjoined = false;
        watched.last_place = Some((key, place));
        watched.in_configuration.push(token);
        if let Some((ring, after)) = *cause
            && ring == key
            && place <= after
        {
            return fail(16, format!("{token:?} at {place:?} was submitted after the delivery of {after:?}"));
        }
        let there = *self.order.entry(key).or_default().entry(place).or_insert(token);
        if there != token {
            return fail(10, format!("at {place:?} of ring {ring} is {token:?} here, {there:?} elsewhere"));
        }
        if watched.transitional.is_none() {
            let incarnation = watched.incarnation;
            self.regular.entry((key, node, incarnation)).or_default().push(place);
            if safe && self.seen_stable.insert((key, token)) {
                self.stable.push((key, token));
            }
        }
        // An earlier incarnation of the node may have delivered it.
        let _ = self.accounted.entry((key, node)).or_default().insert(token);
        Ok(())
    }

    fn transitional(&mut self, node: NodeId, change: &ConfigurationChange) -> Result<(), Violation> {
        let fail = |invariant, what: String| Err(Violation { invariant, node, what });
        let watched = self.nodes.entry(node).or_default();
        if let Some(open) = &watched.transitional {
            return fail(1, format!("transitional {} while {} has no regular change", change.ring, open.ring));
        }
        let old = watched.installed.as_ref().map_or(&[][..], |i| &i.1);
        if let Some(stranger) = change.members.iter().find(|m| !old.contains(m)) {
            return fail(5, format!("transitional member {stranger} was not in {old:?}"));
        }
        let left: Vec<_> = old.iter().copied().filter(|m| !change.members.contains(m)).collect();
        if left != change.left || !change.joined.is_empty() {
            return fail(5, format!("left {:?}, joined {:?}; expected left {left:?}", change.left, change.joined));
        }
        if !old.is_empty() && !change.members.contains(&node) {
            return fail(4, format!("not in its own transitional members {:?}", change.members));
        }
        watched.before_transition = watched.in_configuration.len();
        watched.transitional = Some(change.clone());
        Ok(())
    }

    fn installed(&mut self, node: NodeId, change: &ConfigurationChange) -> Result<(), Violation> {
        let fail = |invariant, what: String| Err(Violation { invariant, node, what });
        let key = self.key(change.ring);
        self.configurations += 1;
        let watched = self.nodes.entry(node).or_default();
        let Some(transitional) = watched.transitional.take().filter(|t| t.ring == change.ring) else {
            return fail(1, format!("regular {} without its transitional change", change.ring));
        };
        if !change.members.contains(&node) {
            return fail(4, format!("not in its own members {:?}", change.members));
        }
        if let Some(gone) = transitional.members.iter().find(|m| !change.members.contains(m)) {
            return fail(5, format!("transitional member {gone} is not in {:?}", change.members));
        }
        let joined: Vec<_> = change.members.iter().copied().filter(|m| !transitional.members.contains(m)).collect();
        if joined != change.joined || !change.left.is_empty() {
            return fail(5, format!("joined {:?}, left {:?}; expected joined {joined:?}", change.joined, change.left));
        }
        if !change.members.is_sorted() || change.members.first() != Some(&change.ring.rep) {
            return fail(3, format!("ring {} has members {:?}", change.ring, change.members));
        }
        // Usually it grows by 4. It grows by less if the representative counted a join message from before this node's
        // last ring.
        if change.ring.seq <= watched.highest_seq {
            return fail(3, format!("ring {} after sequence {}", change.ring, watched.highest_seq));
        }
        watched.highest_seq = change.ring.seq;
        let passage = Passage {
            node,
            transitional: transitional.members,
            messages: std::mem::take(&mut watched.in_configuration),
            before_transition: watched.before_transition,
            late: std::mem::take(&mut watched.late) || watched.unjoined,
        };
        if watched.unjoined {
            self.joined_late.insert((key, node, watched.incarnation));
        }
        let old = watched.installed.replace((key, change.members.clone()));
        let members = self.members.entry(key).or_insert_with(|| change.members.clone());
        if *members != change.members {
            return fail(
                2,
                format!("ring {} has members {:?} here, {members:?} elsewhere", change.ring, change.members),
            );
        }
        match old {
            Some((old, _)) => self.passed(old, key, passage),
            None => Ok(()),
        }
    }

    /// Invariants 6, 12 and 13: nodes that continued together from one ring to the next have seen the same.
    fn passed(&mut self, old: RingKey, new: RingKey, passage: Passage) -> Result<(), Violation> {
        let node = passage.node;
        let fail = |invariant, what: String| Err(Violation { invariant, node, what });
        let others = self.passages.entry((old, new)).or_default();
        for other in others.iter().filter(|o| o.transitional.contains(&node)) {
            let with = other.node;
            if other.transitional != passage.transitional {
                let (a, b) = (&passage.transitional, &other.transitional);
                return fail(6, format!("transitional members of {}: {a:?} here, {b:?} at {with}", new.0));
            }
            let (ours, theirs) = (passage.shared(other), other.shared(&passage));
            if ours != theirs {
                let differ = theirs.iter().zip(ours).position(|(a, b)| a != b);
                let (a, b) = (ours.len(), theirs.len());
                return fail(
                    12,
                    format!("{a} messages of ring {} before {}, {b} at {with}, differing at {differ:?}", old.0, new.0),
                );
            }
            let (a, b) = (passage.after_transition(), other.after_transition());
            // A node that joined after the transitional change has not seen all messages.
            if a != b && !(passage.late && a < b || other.late && b < a) {
                return fail(13, format!("{a} messages after the transitional change to {}, {b} at {with}", new.0));
            }
        }
        others.push(passage);
        Ok(())
    }

    /// Whether a message comes before everything that a node delivered, because it joined the group only after the ring
    /// had formed.
    fn precedes_join(&self, key: RingKey, node: NodeId, token: &Token) -> bool {
        let mut incarnations = self.joined_late.range((key, node, 0)..=(key, node, u32::MAX));
        incarnations.any(|&(_, _, incarnation)| {
            let first = self.regular.get(&(key, node, incarnation)).and_then(|places| places.first());
            let order = self.order.get(&key).into_iter().flatten();
            order.filter(|(place, _)| first.is_none_or(|first| *place < first)).any(|(_, other)| other == token)
        })
    }

    /// A node has started, and may pass through rings before it joins the group.
    pub(crate) fn starts_outside(&mut self, node: NodeId) {
        self.nodes.entry(node).or_default().unjoined = true;
    }

    /// A member of this ring takes no part in the group, and is owed no message.
    pub(crate) fn stands_outside(&mut self, ring: RingId, node: NodeId) {
        self.outside.insert((ring, node));
    }

    /// Safe delivery: if one node has delivered a safe message in a configuration, every member delivers it, unless it
    /// crashes or was not in the group yet.
    fn stable_everywhere(&self) -> Result<(), Violation> {
        for (key, token) in &self.stable {
            let lacks = |m: &&NodeId| {
                !self.accounted.get(&(*key, **m)).is_some_and(|delivered| delivered.contains(token))
                    && !self.crashed.contains(&(*key, **m))
                    && !self.outside.contains(&(key.0, **m))
                    && !self.precedes_join(*key, **m, token)
            };
            if let Some(&node) = self.members.get(key).into_iter().flatten().find(lacks) {
                let what = format!("safe {token:?} of ring {} was delivered elsewhere, and never here", key.0);
                return Err(Violation { invariant: SAFE, node, what });
            }
        }
        Ok(())
    }

    /// Checks the invariants that hold once a run has settled. `alive` are the nodes that run.
    ///
    /// # Errors
    /// A node has a gap in its deliveries, a sender never got its own message, or a member never got a safe message.
    pub fn finish(&self, alive: &[NodeId]) -> Result<(), Violation> {
        self.stable_everywhere()?;
        for ((key, node, incarnation), places) in &self.regular {
            let Some(last) = places.last() else { continue };
            let late = self.joined_late.contains(&(*key, *node, *incarnation));
            let first = if late { places.first().copied().unwrap_or(*last) } else { (0, 0) };
            for (place, token) in self.order[key].range(first..).take_while(|(place, _)| *place <= last) {
                if places.binary_search(place).is_err() {
                    let what = format!("{token:?} at {place:?} of ring {} is missing before {last:?}", key.0);
                    return Err(Violation { invariant: 11, node: *node, what });
                }
            }
        }
        for &node in alive {
            let Some(watched) = self.nodes.get(&node) else { continue };
            for count in 0..watched.submitted {
                let token = Token { node, incarnation: watched.incarnation, count };
                if !watched.delivered.contains(&token) {
                    return Err(Violation {
                        invariant: 15,
                        node,
                        what: format!("{token:?} was not delivered to its sender"),
                    });
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Two nodes go through two rings together. Only the first gets a message in between.
    fn passes(second_has_joined: bool) -> Result<(), Violation> {
        let (mut evs, both) = (Evs::new(), vec![NodeId(1), NodeId(2)]);
        let change = |kind, seq, members: &[NodeId], joined: &[NodeId]| ConfigurationChange {
            kind,
            ring: RingId::new(NodeId(1), seq),
            members: members.to_vec(),
            left: Vec::new(),
            joined: joined.to_vec(),
        };
        both.iter().for_each(|&node| evs.starts_outside(node));
        evs.observe(NodeId(1), Event::Joined)?;
        if second_has_joined {
            evs.observe(NodeId(2), Event::Joined)?;
        }
        for &node in &both {
            evs.observe(node, Event::Changed(&change(ConfigurationKind::Transitional, 4, &[], &[])))?;
            evs.observe(node, Event::Changed(&change(ConfigurationKind::Regular, 4, &both, &both)))?;
        }
        let (token, ring) = (Token { node: NodeId(1), incarnation: 0, count: 0 }, RingId::new(NodeId(1), 4));
        evs.observe(NodeId(1), Event::Submitted(token))?;
        evs.observe(NodeId(1), Event::Delivered { token, from: NodeId(1), ring, seq: 1, safe: true })?;
        for &node in &both {
            evs.observe(node, Event::Changed(&change(ConfigurationKind::Transitional, 8, &both, &[])))?;
            evs.observe(node, Event::Changed(&change(ConfigurationKind::Regular, 8, &both, &[])))?;
        }
        evs.finish(&both)
    }

    #[test]
    fn a_node_is_owed_no_message_until_it_has_joined_the_group() {
        assert_eq!(passes(false), Ok(()));
        assert_eq!(passes(true).map_err(|violation| violation.invariant), Err(12));
    }

    proptest! {
        #![proptest_config(testkit::seeded_cases!(64))]

        #[test]
        fn runs_hold_what_a_set_holds(added in prop::collection::vec((0..2_u32, 0..24_u32), 0..40)) {
            let token = |(incarnation, count)| Token { node: NodeId(1), incarnation, count };
            let (mut runs, mut set) = (Tokens::default(), BTreeSet::new());
            for (incarnation, count) in added {
                let highest = set.range((incarnation, 0)..(incarnation + 1, 0)).next_back().map(|&(_, count)| count);
                let expected = set.insert((incarnation, count)).then_some(highest).ok_or(());
                prop_assert_eq!(runs.insert(token((incarnation, count))), expected);
            }
            for any in (0..2).flat_map(|incarnation| (0..25).map(move |count| (incarnation, count))) {
                prop_assert_eq!(runs.contains(&token(any)), set.contains(&any));
            }
        }
    }
}
