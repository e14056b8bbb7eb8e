//! One term at one member: the leader orders, all confirm, and what all hold is delivered. [SV-18.2]

use super::log::Log;
use super::note::{ENTRY, Entry, HEAD, Kind, Note, Says};
use crate::deadlines::earliest;
use crate::wire::NodeId;
use bytes::Bytes;
use smallvec::SmallVec;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

/// Entries that are not stable, and parts of a member that are on their way to the leader, at most.
const UNDER_WAY: u64 = 256;
/// The longest message, as in process groups. A longer one is dropped by all.
const LONGEST: usize = 64 << 20;
/// After so many turns of the leader in which only one member has sent, that one counts as alone.
const ALONE: u32 = 16;
/// How often a leader that sends alone says what is stable: the others only apply it, and do that cheaper in batches.
const LEISURE: Duration = Duration::from_millis(1);
/// Something that is not confirmed is repeated after 1, 2, 4 ... ticks, and then after every so many.
const PATIENCE: u32 = 16;
/// Bytes that are repeated at once: what is late may only wait for a slow member, or a slow line.
const REPEATED: usize = 60 * 1024;
/// How often the token may come in vain. [SV-18.3] rule 4
const VISITS: u32 = 5;

/// What the network takes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// Bytes of a datagram.
    pub(super) datagram: usize,
    /// Bytes that may be on their way to one member.
    pub(super) window: usize,
    /// How often to look whether something was lost.
    pub(super) tick: Duration,
}

/// Something to carry out.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Send(NodeId, Note),
    /// The next message in the order, and its sender.
    Deliver(NodeId, Bytes),
    /// How far a member's disk is.
    Stored(NodeId, u64),
    /// Something is sent again.
    Repeat,
    /// Another member leads.
    Handover,
}

/// What is known of a member, this one included.
#[derive(Default)]
struct Peer {
    /// How many of its parts are in the order.
    ordered: u64,
    /// Further ones that it has handed in, by their numbers.
    waiting: BTreeMap<u64, Entry>,
    /// The delivered parts of its next message; `None` if they have become too many.
    begun: Option<Vec<u8>>,
    /// It has confirmed the order up to here.
    holds: u64,
    /// It has asked what is stable.
    asks: bool,
}

/// What this member waits for, if it does: that more is stable than this, and that more of its parts are in the order.
type Waits = [Option<u64>; 2];

/// Watches for losses.
#[derive(Default)]
struct Watch {
    tick_at: Option<Duration>,
    /// At the last tick.
    waits: Waits,
    /// Ticks without progress, and in how many of them the token had come.
    ticks: u32,
    visits: u32,
    visit: u64,
}

pub(super) struct Term {
    pub(super) name: u64,
    me: NodeId,
    leader: NodeId,
    peers: BTreeMap<NodeId, Peer>,
    log: Log,
    /// Entries that came before their time.
    ahead: BTreeMap<u64, Entry>,
    /// Own parts that are not in the order yet, and how many of them the leader was sent.
    own: VecDeque<Entry>,
    offered: usize,
    /// The leader has sent entries since the last report.
    owes_report: bool,

    // as the leader
    /// The others were sent the order up to here.
    sent: u64,
    /// What they were told to be stable, and when they may be told more by a leader that sends alone.
    announced: u64,
    announce_at: Duration,
    /// Whether it may make them wait for that.
    leisurely: bool,
    /// The only sender of the last so many turns.
    run: (NodeId, u32),
    /// A handover is in the order, and not stable yet.
    leaving: bool,

    watch: Watch,
    /// Nothing will become stable any more, or not soon.
    pub(super) stuck: bool,
    pub(super) steps: VecDeque<Step>,
}

impl Term {
    /// A term of this member and the `others`.
    pub(super) fn new(name: u64, me: NodeId, others: impl Iterator<Item = NodeId>, leisurely: bool) -> Self {
        let peer = |node| (node, Peer { begun: Some(Vec::new()), ..Peer::default() });
        let peers: BTreeMap<_, _> = others.chain([me]).map(peer).collect();
        Self {
            name,
            me,
            leader: peers.keys().copied().fold(me, NodeId::min),
            peers,
            log: Log::default(),
            ahead: BTreeMap::new(),
            own: VecDeque::new(),
            offered: 0,
            owes_report: false,
            sent: 0,
            announced: 0,
            announce_at: Duration::ZERO,
            leisurely,
            run: (me, 0),
            leaving: false,
            watch: Watch::default(),
            stuck: false,
            steps: VecDeque::new(),
        }
    }

    pub(super) fn leader(&self) -> NodeId {
        self.leader
    }

    fn leads(&self) -> bool {
        self.leader == self.me
    }

    /// Takes a message of this member.
    pub(super) fn submit(&mut self, mut message: Bytes, bounds: Bounds) {
        while !message.is_empty() {
            let bytes = message.split_to(message.len().min(bounds.datagram - HEAD - ENTRY));
            let kind = if message.is_empty() { Kind::Last } else { Kind::More };
            self.own.push_back(Entry { member: self.me, kind, bytes });
        }
    }

    /// Tells one member how far the own disk is.
    pub(super) fn tell_stored(&mut self, to: NodeId, number: u64) {
        let note = Note { from: self.me, term: self.name, says: Says::Stored { number }, first: 0, entries: vec![] };
        self.steps.push_back(Step::Send(to, note));
    }

    // ---- hearing -----------------------------------------------------------------------------------------------

    pub(super) fn handle_note(&mut self, note: Note) {
        let Note { from, term, says, first, entries } = note;
        let known = |node| self.peers.contains_key(node);
        if term != self.name || from == self.me || !known(&from) || !entries.iter().all(|entry| known(&entry.member)) {
            return;
        }
        let any = !entries.is_empty();
        let numbered = (first..u64::MAX).zip(entries);
        match says {
            Says::Order { stable } => {
                self.settle(stable);
                if any && !self.leads() {
                    self.follow(numbered);
                }
            }
            Says::Report { holds, digest, asks } => {
                let agrees = self.log.agrees(holds, digest);
                self.stuck |= !agrees && self.leads();
                let Some(peer) = self.peers.get_mut(&from) else { return };
                peer.holds = peer.holds.max(if agrees { holds } else { 0 });
                peer.asks |= asks;
                // Kept by whoever gets them: it may be about to learn that it leads.
                let near = peer.ordered + 1..=peer.ordered + UNDER_WAY;
                let own = |entry: &Entry| entry.member == from && entry.kind != Kind::Handover;
                peer.waiting.extend(numbered.filter(|(number, entry)| near.contains(number) && own(entry)));
            }
            Says::Stored { number } => self.steps.push_back(Step::Stored(from, number)),
        }
    }

    /// Takes entries of the leader.
    fn follow(&mut self, entries: impl Iterator<Item = (u64, Entry)>) {
        self.owes_report = true;
        let near = self.log.end() + 1..=self.log.stable() + 2 * UNDER_WAY;
        self.ahead.extend(entries.filter(|(number, _)| near.contains(number)));
        while let Some(mut entry) = self.ahead.remove(&(self.log.end() + 1)) {
            if entry.member == self.me && entry.kind != Kind::Handover {
                let Some(own) = self.own.pop_front() else { return self.stuck = true };
                (entry, self.offered) = (own, self.offered.saturating_sub(1));
            }
            self.append(entry);
        }
    }

    fn append(&mut self, entry: Entry) {
        if let Some(peer) = self.peers.get_mut(&entry.member).filter(|_| entry.kind != Kind::Handover) {
            peer.ordered += 1;
            peer.waiting.remove(&peer.ordered);
        }
        self.log.push(entry);
    }

    /// Delivers the order up to this number.
    fn settle(&mut self, last: u64) {
        while let Some(Entry { member, kind, bytes }) = self.log.pop(last) {
            if kind == Kind::Handover {
                self.hand_over(member);
                continue;
            }
            let Some(Peer { begun, .. }) = self.peers.get_mut(&member) else { continue };
            if kind == Kind::Last && begun.as_ref().is_some_and(Vec::is_empty) {
                self.steps.push_back(Step::Deliver(member, bytes));
                continue;
            }
            begun.take_if(|begun| begun.len() + bytes.len() > LONGEST);
            begun.iter_mut().for_each(|begun| begun.extend_from_slice(&bytes));
            if kind == Kind::Last {
                self.steps.extend(begun.replace(Vec::new()).map(|whole| Step::Deliver(member, whole.into())));
            }
        }
    }

    /// A handover is stable.
    fn hand_over(&mut self, to: NodeId) {
        if self.leads() {
            self.peers.iter_mut().for_each(|(node, peer)| peer.asks = *node != self.me);
            self.steps.push_back(Step::Handover);
        }
        (self.leader, self.leaving, self.run, self.offered) = (to, false, (to, 0), 0);
        (self.sent, self.announced) = (self.log.stable(), self.log.stable());
    }

    /// The term is over: delivers all that is here, stable or not. [SV-18.3] rule 2
    pub(super) fn end(mut self) -> VecDeque<Step> {
        self.settle(u64::MAX);
        self.steps.retain(|step| matches!(step, Step::Deliver(..)));
        self.steps
    }

    // ---- speaking ----------------------------------------------------------------------------------------------

    /// Sends what is due, after all that came together has been heard. Only in a term that is open.
    pub(super) fn speak(&mut self, now: Duration, bounds: Bounds) {
        if self.leads() {
            self.lead(now, bounds);
        }
        if !self.leads() {
            self.offer(bounds);
        }
        while let Some(to) = self.peers.iter_mut().find_map(|(node, p)| std::mem::take(&mut p.asks).then_some(*node)) {
            self.send_order(to, self.log.stable(), self.log.end(), 0, bounds);
        }
        self.watch.tick_at = match self.waits() {
            [None, None] => None,
            _ => self.watch.tick_at.or_else(|| Some(now + bounds.tick)),
        };
    }

    fn others(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.peers.iter().map(|(node, peer)| (*node, peer)).filter(|(node, _)| *node != self.me)
    }

    fn lead(&mut self, now: Duration, bounds: Bounds) {
        // Without others, each turn is stable at once.
        loop {
            self.settle(self.others().map(|(_, peer)| peer.holds).min().unwrap_or(u64::MAX));
            if !self.leads() {
                return;
            }
            if !self.order(bounds) {
                break;
            }
        }
        let (stable, end) = (self.log.stable(), self.log.end());
        let alone = self.leisurely && self.run.0 == self.me && self.run.1 >= ALONE;
        // Said early, beside new entries, it needs no datagram of its own.
        let early = if self.sent < end { LEISURE / 2 } else { Duration::ZERO };
        let later = alone && now + early < self.announce_at && stable < self.announced + UNDER_WAY;
        let announces = stable > self.announced && !later;
        if announces {
            (self.announced, self.announce_at) = (stable, now + LEISURE);
        }
        if announces || self.sent < end {
            let others: SmallVec<[_; 8]> = self.others().map(|(node, _)| node).collect();
            others.into_iter().for_each(|to| self.send_order(to, self.announced, self.sent, usize::MAX, bounds));
            self.sent = end;
        }
    }

    /// One turn: puts the members' parts in order, one of each after the other, as far as there is room. Returns
    /// whether there were any.
    fn order(&mut self, bounds: Bounds) -> bool {
        let (begin, (mut last, turns)) = (self.log.end(), self.run);
        let mut senders = 0;
        while !self.leaving
            && self.log.end() < self.log.stable() + UNDER_WAY
            && self.log.bytes() < bounds.window
            && let Some(entry) = self.next_part(last)
        {
            senders += u32::from(entry.member != last);
            last = entry.member;
            self.append(entry);
        }
        if self.log.end() == begin {
            return false;
        }
        self.run = (last, if senders == 0 { turns.saturating_add(1) } else { 0 });
        if last != self.me && self.run.1 >= ALONE {
            self.append(Entry { member: last, kind: Kind::Handover, bytes: Bytes::new() });
            self.leaving = true;
        }
        true
    }

    /// The next part of the first member behind `last` that has one.
    fn next_part(&mut self, last: NodeId) -> Option<Entry> {
        let has = |(node, peer): &(&NodeId, &Peer)| match **node == self.me {
            true => !self.own.is_empty(),
            false => peer.waiting.contains_key(&(peer.ordered + 1)),
        };
        let (&node, _) = self.peers.iter().filter(has).min_by_key(|(node, _)| (**node <= last, **node))?;
        if node == self.me { self.own.pop_front() } else { Some(self.peers.get_mut(&node)?.waiting.pop_first()?.1) }
    }

    /// Tells a member what is stable, and the entries behind `after` that begin within `room` bytes.
    fn send_order(&mut self, to: NodeId, stable: u64, after: u64, room: usize, bounds: Bounds) {
        let after = after.max(self.log.stable());
        // It has its own parts.
        let bare = |entry: &Entry| Entry { bytes: Bytes::new(), ..*entry };
        let entries = within(room, self.log.after(after))
            .map(|entry| if entry.member == to { bare(entry) } else { entry.clone() });
        let note =
            Note { from: self.me, term: self.name, says: Says::Order { stable }, first: after + 1, entries: vec![] };
        send(&mut self.steps, to, note, entries, bounds);
    }

    /// Tells the leader what this member holds, and hands in its parts as far as there is room.
    fn offer(&mut self, bounds: Bounds) {
        // All others share the leader's socket.
        let room = bounds.window / (self.peers.len() - 1);
        let count = within(room, self.own.iter()).take(UNDER_WAY as usize).count().max(self.offered);
        if self.owes_report || count > self.offered {
            self.report(self.offered..count, false, bounds);
            self.offered = count;
        }
    }

    /// Sends a report with these of the own parts.
    fn report(&mut self, parts: Range<usize>, asks: bool, bounds: Bounds) {
        let says = Says::Report { holds: self.log.end(), digest: self.log.digest(), asks };
        let first = self.ordered() + parts.start as u64 + 1;
        let note = Note { from: self.me, term: self.name, says, first, entries: Vec::new() };
        send(&mut self.steps, self.leader, note, self.own.range(parts).cloned(), bounds);
        self.owes_report = false;
    }

    // ---- losses ------------------------------------------------------------------------------------------------

    fn ordered(&self) -> u64 {
        self.peers.get(&self.me).map_or(0, |peer| peer.ordered)
    }

    fn waits(&self) -> Waits {
        let stable = self.log.stable();
        [(self.log.end() > stable).then_some(stable), (!self.own.is_empty()).then(|| self.ordered())]
    }

    /// When to call [`handle_timeout`](Self::handle_timeout) and [`speak`](Self::speak).
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        let announcement = (self.leads() && self.announced < self.log.stable()).then_some(self.announce_at);
        earliest(&[self.watch.tick_at, announcement])
    }

    /// Repeats what has waited from one tick to the next. `visit` is the number of the token's last visit.
    ///
    /// A message is submitted without a reading of the clock, so the first tick may come at once: it only notes what
    /// waits.
    pub(super) fn handle_timeout(&mut self, now: Duration, visit: u64, bounds: Bounds) {
        if self.watch.tick_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let (waits, watch) = (self.waits(), &mut self.watch);
        if !waits.iter().zip(watch.waits).any(|(new, old)| new.is_some() && *new == old) {
            *watch = Watch { waits, visit, ..Watch::default() };
            return;
        }
        (watch.waits, watch.ticks) = (waits, watch.ticks.wrapping_add(1));
        if !watch.ticks.is_power_of_two() && !watch.ticks.is_multiple_of(PATIENCE) {
            return;
        }
        watch.visits += u32::from(std::mem::replace(&mut watch.visit, visit) != visit && watch.ticks > 1);
        self.stuck |= watch.visits >= VISITS;
        self.steps.push_back(Step::Repeat);
        if !self.leads() {
            return self.report(0..within(REPEATED, self.own.range(..self.offered)).count(), true, bounds);
        }
        let behind = self.others().map(|(node, peer)| (node, peer.holds)).filter(|(_, holds)| *holds < self.sent);
        for (to, holds) in behind.collect::<Vec<_>>() {
            self.send_order(to, self.log.stable(), holds, REPEATED, bounds);
        }
    }
}

/// The entries that begin within so many bytes.
fn within<'a>(mut room: usize, entries: impl Iterator<Item = &'a Entry>) -> impl Iterator<Item = &'a Entry> {
    entries.take_while(move |entry| {
        let left = room.saturating_sub(entry.bytes.len());
        std::mem::replace(&mut room, left) > 0
    })
}

/// Sends entries in as many datagrams like `note` as they need, one at least.
fn send(steps: &mut VecDeque<Step>, to: NodeId, mut note: Note, entries: impl Iterator<Item = Entry>, bounds: Bounds) {
    let mut size = HEAD;
    for entry in entries {
        let len = ENTRY + entry.bytes.len();
        if size + len > bounds.datagram && !note.entries.is_empty() {
            let next = Note { first: note.first + note.entries.len() as u64, entries: Vec::new(), ..note };
            steps.push_back(Step::Send(to, std::mem::replace(&mut note, next)));
            size = HEAD;
        }
        size += len;
        note.entries.push(entry);
    }
    steps.push_back(Step::Send(to, note));
}
