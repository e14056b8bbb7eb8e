//! How long each machine can outlive a request for its lease ([OW-10.2]).
//!
//! Each node declares that for itself. All keep the declarations on their disks, apart from the CIB, and exchange them
//! when a node joins. A shorter time binds its node at once. A longer or unlimited one frees it only when every
//! possible quorum has a member that has stored it.

use crate::rules::{Rule, Rules};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// How soon a machine is reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ResetTime {
    /// Twice the timeout of its watchdog, in seconds. Release 0.6.0 declares and reads nothing else.
    pub seconds: u64,
    /// The whole time from a request until the reset. It is stored and sent apart: see [`Table::totals`].
    #[serde(skip)]
    pub total: Option<Duration>,
}

impl ResetTime {
    fn combine(self, other: Self, seconds: fn(u64, u64) -> u64, total: fn(Duration, Duration) -> Duration) -> Self {
        let total = self.total.into_iter().chain(other.total).reduce(total);
        ResetTime { seconds: seconds(self.seconds, other.seconds), total }
    }

    fn shortest(self, other: Option<Self>) -> Self {
        self.combine(other.unwrap_or(self), u64::min, Duration::min)
    }

    fn longest(self, other: Option<Self>) -> Self {
        self.combine(other.unwrap_or(self), u64::max, Duration::max)
    }
}

/// What a node has declared of its lease. The order and the stored names are those of release 0.6.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Declaration {
    /// The node speaks Pacemaker's protocol, and declares nothing.
    #[serde(rename = "InCib")]
    Unknown,
    /// Its machine is reset within this time.
    #[serde(rename = "Given")]
    Limited(ResetTime),
    /// It has no watchdog to rely on, and every quorum knows that.
    #[serde(rename = "Ended")]
    NoWatchdog,
    /// Its resources may go on running without the cluster. If it has a watchdog, a later boot keeps to this time.
    #[serde(rename = "Withdrawn")]
    Unlimited(Option<ResetTime>),
}

impl Declaration {
    fn time(mut self) -> Option<ResetTime> {
        self.time_mut().copied()
    }

    fn time_mut(&mut self) -> Option<&mut ResetTime> {
        match self {
            Declaration::Limited(time) | Declaration::Unlimited(Some(time)) => Some(time),
            _ => None,
        }
    }

    /// Whether a quorum may rely on the node's watchdog, or has to know that it cannot.
    fn is_in_use(self) -> bool {
        matches!(self, Declaration::Limited(_) | Declaration::Unlimited(_))
    }
}

/// The sequence of a ring, and a count. A restarted node has a later ring, whatever its disk has lost.
type Version = (u64, u64);

/// The last declaration of each node, by its id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Table(BTreeMap<u32, (Version, Declaration)>);

impl Table {
    /// What its serialised form leaves out, in milliseconds.
    pub fn totals(&self) -> BTreeMap<u32, u64> {
        self.0.iter().filter_map(|(&node, (_, it))| Some((node, milliseconds(it.time()?.total?)))).collect()
    }

    /// Puts that back.
    pub fn set_totals(&mut self, totals: &BTreeMap<u32, u64>) {
        for (node, time) in self.0.iter_mut().filter_map(|(node, (_, it))| Some((node, it.time_mut()?))) {
            time.total = totals.get(node).copied().map(Duration::from_millis);
        }
    }

    /// Returns whether `other` had a newer declaration.
    fn merge(&mut self, other: &Table) -> bool {
        let newer = Vec::from_iter(other.0.iter().filter(|(node, new)| self.0.get(node) < Some(new)));
        self.0.extend(newer.iter().copied());
        !newer.is_empty()
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
}

/// What a node keeps on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "StoredForm", into = "StoredForm")]
pub struct Stored {
    /// The declarations that it knows.
    pub table: Table,
    /// The shortest time that any quorum may expect of its own machine, with a version that tells equal ones apart.
    limit: Option<(Version, ResetTime)>,
}

impl Stored {
    /// Adds the declarations that release 0.6.0 has stored.
    pub fn merged(mut self, table: &Table) -> Stored {
        self.table.merge(table);
        self
    }
}

#[derive(Serialize, Deserialize)]
struct StoredForm {
    declarations: Table,
    totals: BTreeMap<u32, u64>,
    limit: Option<(Version, u64, Option<u64>)>,
}

impl From<Stored> for StoredForm {
    fn from(Stored { table, limit }: Stored) -> Self {
        let limit = limit.map(|(version, time)| (version, time.seconds, time.total.map(milliseconds)));
        StoredForm { totals: table.totals(), declarations: table, limit }
    }
}

impl From<StoredForm> for Stored {
    fn from(StoredForm { declarations: mut table, totals, limit }: StoredForm) -> Self {
        table.set_totals(&totals);
        let time = |seconds, total: Option<u64>| ResetTime { seconds, total: total.map(Duration::from_millis) };
        Stored { table, limit: limit.map(|(version, seconds, total)| (version, time(seconds, total))) }
    }
}

/// A message between the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// All declarations that the sender knows.
    Known(Table),
    /// The sender's disk has this declaration of this node.
    Stored(u32, Version),
}

/// What the driver has to do, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output {
    /// Send to all members.
    Broadcast(Message),
    /// Replace what is stored, and call [`Declarations::handle_stored`] when it is durable.
    Store(Stored),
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

/// One node's knowledge of all leases.
///
/// Its invariants hold for any input, and are asserted whenever the outputs are drained:
///
/// - What it knows of its own node is at least as new as its last declaration.
/// - It counts holders only of a declaration, and is then one of them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Declarations {
    me: u32,
    votes: Votes,
    sequence: u64,
    known: Stored,
    stored: Stored,
    /// The longest limit that a later boot may find on the disk. `None` if it may find none.
    durable_limit: Option<ResetTime>,
    /// The last declaration of this process.
    declared: Option<(Version, Declaration)>,
    /// This node, and those that have stored that declaration.
    holders: BTreeSet<u32>,
    is_bound: bool,
    /// An earlier process of this boot has left resources under an unlimited lease.
    was_freed: bool,
    outputs: VecDeque<Output>,
    pub(crate) rules: Rules,
}

impl Declarations {
    /// Starts from the disk of the node `me`.
    pub fn new(me: u32, stored: Stored) -> Self {
        let (own, mut known) = (stored.table.0.get(&me).copied(), stored.clone());
        // Release 0.6.0 stores no limit.
        if let Some((version, time)) = own.and_then(|(version, it)| Some((version, it.time()?))) {
            let (version, limit) = known.limit.unwrap_or((version, time));
            known.limit = Some((version, time.shortest(Some(limit))));
        }
        // A declaration is sent before it is stored, so the limit may be all that a crash has left of it.
        let is_bound = known.limit.is_some() || own.is_some_and(|(_, it)| it.is_in_use());
        let (votes, sequence, declared, holders, was_freed, outputs, rules) = Default::default();
        let (stored, durable_limit) = (known.clone(), known.limit.map(|(_, time)| time));
        Declarations {
            me,
            votes,
            sequence,
            known,
            stored,
            durable_limit,
            declared,
            holders,
            is_bound,
            was_freed,
            outputs,
            rules,
        }
    }

    /// The next output; drain until `None` after every input.
    pub fn poll_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            debug_assert!(self.known.table.0.get(&self.me) >= self.declared.as_ref(), "its own declaration is lost");
            debug_assert_eq!(self.declared.is_some(), self.holders.contains(&self.me));
        }
        self.outputs.pop_front()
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
        self.was_freed = has_left_resources && !was_bound;
        self.is_bound = was_bound || (self.is_bound && !has_left_resources);
    }

    /// Whether this machine may go on without a lease: feed its watchdog, or stop it.
    pub fn may_leave(&self, is_inventory_empty: bool) -> bool {
        is_inventory_empty || !self.is_bound || !self.rules.has(Rule::StayArmed)
    }

    /// How soon after a request this machine has to be reset, if it `needs` so long by its own timers and device.
    /// `None` if some quorum may rely on a quicker device, so that it can hold no lease.
    pub fn allowed(&self, needs: ResetTime) -> Option<Duration> {
        let allowed = needs.shortest(self.limit().filter(|_| self.rules.has(Rule::KeepToLimit)));
        allowed.total.filter(|_| allowed.seconds == needs.seconds)
    }

    fn limit(&self) -> Option<ResetTime> {
        self.known.limit.map(|(_, time)| time)
    }

    /// The last known declaration of a node.
    pub fn of(&self, node: u32) -> Option<Declaration> {
        self.known.table.0.get(&node).map(|(_, declaration)| *declaration)
    }

    /// Whether that is an unlimited lease.
    pub fn is_unlimited(&self, node: u32) -> bool {
        matches!(self.of(node), Some(Declaration::Unlimited(_)))
    }

    /// Whether any node has a lease.
    pub fn are_in_use(&self) -> bool {
        self.known.table.0.values().any(|(_, declaration)| declaration.is_in_use())
    }

    /// Nodes have joined, in the ring with this sequence.
    pub fn handle_join(&mut self, sequence: u64) {
        self.sequence = sequence;
        if !self.known.table.0.is_empty() && self.rules.has(Rule::ExchangeDeclarations) {
            self.broadcast();
        }
        // An earlier acknowledgement may have been lost.
        self.acknowledge(&Table::default());
    }

    /// Takes the next step towards a declaration for this node. Call it again after each input.
    pub fn declare(&mut self, wanted: Declaration) {
        let declaration = match wanted {
            // Its resources would run without a lease until every quorum knows of the slower device.
            Declaration::Limited(time) if !self.is_bound && self.allowed(time).is_none() => self.unlimited(time),
            Declaration::Limited(time) if !self.lower_limit(time) => return,
            Declaration::Unlimited(Some(time)) => self.unlimited(time),
            // An absent node may still know a time, which a confirmation would bring back.
            Declaration::NoWatchdog if self.is_bound || self.limit().is_some() => Declaration::Unlimited(None),
            other => other,
        };
        let known = self.known.table.0.get(&self.me).copied();
        if self.declared == known && known.is_some_and(|(_, known)| known == declaration) {
            return;
        }
        // Bound before it is sent: any node that gets it may rely on it.
        self.is_bound |= matches!(declaration, Declaration::Limited(_));
        self.declared = Some(self.publish(self.me, declaration));
        // Those have stored an earlier declaration, which proves nothing about this one.
        self.holders.clear();
        self.note_holder(self.me);
    }

    /// An unlimited lease must not wait for the disk, so it names only a time that a later boot keeps to already.
    fn unlimited(&self, time: ResetTime) -> Declaration {
        Declaration::Unlimited(self.durable_limit.map(|limit| limit.longest(Some(time))))
    }

    /// Makes this node keep to a time. Returns whether a later boot will, too.
    fn lower_limit(&mut self, time: ResetTime) -> bool {
        self.set_limit(Some(time.shortest(self.limit())));
        self.stored.limit == self.known.limit || !self.rules.has(Rule::StoreLimitFirst)
    }

    fn set_limit(&mut self, limit: Option<ResetTime>) {
        if limit != self.limit() {
            let count = self.known.limit.map_or(0, |((_, count), _)| count.wrapping_add(1));
            self.known.limit = limit.map(|time| ((self.sequence, count), time));
            self.durable_limit = self.durable_limit.zip(limit).map(|(before, now)| before.longest(Some(now)));
            self.store();
        }
    }

    /// A member speaks Pacemaker's protocol, so its last declaration no longer counts.
    pub fn note_pacemaker(&mut self, node: u32) {
        if self.of(node).is_some_and(|declaration| declaration != Declaration::Unknown) {
            self.publish(node, Declaration::Unknown);
        }
    }

    /// An administrator's confirmation that a machine is off is delivered. That ends its unlimited lease, because each
    /// boot begins bound. Returns whether it had one.
    pub fn handle_confirmation(&mut self, node: u32) -> bool {
        let Some(&((sequence, count), Declaration::Unlimited(Some(time)))) = self.known.table.0.get(&node) else {
            return false;
        };
        // Not with the sequence of this ring: a later declaration that this node has missed has to win.
        self.merge(&Table([(node, ((sequence, count.saturating_add(1)), Declaration::Limited(time)))].into()));
        true
    }

    fn publish(&mut self, node: u32, declaration: Declaration) -> (Version, Declaration) {
        let (sequence, count) = self.known.table.0.get(&node).map_or((0, 0), |(version, _)| *version);
        let entry = ((sequence.max(self.sequence), count.saturating_add(1)), declaration);
        self.merge(&Table([(node, entry)].into()));
        self.broadcast();
        entry
    }

    fn broadcast(&mut self) {
        self.outputs.push_back(Output::Broadcast(Message::Known(self.known.table.clone())));
    }

    /// A message is delivered.
    pub fn handle_message(&mut self, from: u32, message: &Message) {
        match *message {
            Message::Known(ref table) => {
                // It has told nothing when it joined, and the others wait for that.
                let was_silent = self.known.table.0.is_empty();
                self.adopt_earlier_declaration(table);
                if self.merge(table) && was_silent {
                    self.broadcast();
                }
            }
            Message::Stored(node, version) if node == self.me && self.declared.is_some_and(|it| it.0 == version) => {
                self.note_holder(from);
            }
            Message::Stored(..) => {}
        }
    }

    /// Keeps to a declaration of an earlier process that the disk lacks, because it is new or restored.
    fn adopt_earlier_declaration(&mut self, table: &Table) {
        let known = self.known.table.0.get(&self.me);
        let Some(&(_, declaration)) = table.0.get(&self.me).filter(|it| self.declared.is_none() && Some(*it) > known)
        else {
            return;
        };
        // A boot that knew of a lease has begun bound, and an unlimited one may have freed it since.
        let is_news = declaration.is_in_use() && !known.is_some_and(|(_, known)| known.is_in_use());
        self.is_bound |= (is_news && !self.was_freed) || matches!(declaration, Declaration::Limited(_));
        declaration.time().into_iter().for_each(|time| _ = self.lower_limit(time));
    }

    /// A node has stored the last declaration of this one.
    fn note_holder(&mut self, node: u32) {
        let Some((_, declaration)) = self.declared else { return };
        self.holders.insert(node);
        if self.votes.are_in_every_quorum(&self.holders) || !self.rules.has(Rule::ReachEveryQuorum) {
            self.is_bound &= !matches!(declaration, Declaration::Unlimited(_));
            self.set_limit(declaration.time());
        }
    }

    /// This is durable.
    pub fn handle_stored(&mut self, stored: Stored) {
        let before = std::mem::replace(&mut self.stored, stored);
        if self.stored.limit == self.known.limit {
            self.durable_limit = self.limit();
        }
        self.acknowledge(&before.table);
    }

    fn acknowledge(&mut self, except: &Table) {
        // Only what is durable: a holder that forgot a declaration in a crash would count on the one before.
        for (&node, entry @ &(version, declaration)) in &self.stored.table.0 {
            if declaration.is_in_use() && node != self.me && except.0.get(&node) != Some(entry) {
                self.outputs.push_back(Output::Broadcast(Message::Stored(node, version)));
            }
        }
    }

    /// Returns whether the table had a newer declaration.
    fn merge(&mut self, table: &Table) -> bool {
        let is_news = self.known.table.merge(table);
        if is_news {
            self.store();
        }
        is_news
    }

    fn store(&mut self) {
        self.outputs.push_back(Output::Store(self.known.clone()));
        if !self.rules.has(Rule::StoreBeforeAcknowledging) {
            self.handle_stored(self.known.clone());
        }
    }
}
