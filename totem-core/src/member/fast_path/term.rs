//! One term at one member: the leader orders entries, all acknowledge them, and what all hold is delivered. [SV-18.2]

use super::log::Log;
use super::packet::{Body, ENTRY, Entry, HEAD, Kind, Packet};
use crate::deadlines::earliest;
use crate::wire::NodeId;
use bytes::Bytes;
use smallvec::SmallVec;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

/// The most unstable entries, and the most parts in flight from one member to the leader.
const MAX_IN_FLIGHT: u64 = 256;
/// The longest message, as in process groups. A longer one is dropped by all.
const MAX_MESSAGE: usize = 64 << 20;
/// A member counts as the sole sender after this many batches without another one.
const SOLE_SENDER_BATCHES: u32 = 16;
/// How often a leader that is the sole sender announces stability. Followers apply entries more cheaply in batches.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(1);
/// Retransmissions happen after 1, 2, 4 ... ticks, up to this interval.
const MAX_BACKOFF_TICKS: u32 = 16;
/// Bytes per retransmission. Kept small, because the cause may be a slow member or link rather than loss.
const RETRANSMIT_BYTES: usize = 60 * 1024;
/// Token visits without progress after which the fast path is abandoned. [SV-18.3] rule 4
const MAX_STALLED_VISITS: u32 = 5;

/// Limits of the network.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// Bytes of a datagram.
    pub(super) datagram: usize,
    /// Bytes that may be in flight to one member.
    pub(super) window: usize,
    /// The interval of loss detection.
    pub(super) tick: Duration,
}

/// Something to carry out.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Send(NodeId, Packet),
    /// The next message in the order, and its sender.
    Deliver(NodeId, Bytes),
    /// A member's durable position.
    Stored(NodeId, u64),
    /// Something is sent again.
    Retransmit,
    /// Another member leads.
    Handover,
}

/// What is known of a member, this one included.
#[derive(Clone, Default)]
struct Peer {
    /// How many of its parts are in the order.
    ordered: u64,
    /// Parts that it has submitted and that are not ordered yet, by number.
    waiting: BTreeMap<u64, Entry>,
    /// The delivered parts of its next message; `None` if they have become too many.
    partial: Option<Vec<u8>>,
    /// It has confirmed the order up to here.
    holds: u64,
    /// It has asked what is stable.
    asks: bool,
}

/// The stable position and the count of own ordered parts, each only while this member waits for it to advance.
type Waits = [Option<u64>; 2];

/// The state of loss detection.
#[derive(Clone, Default)]
struct LossDetector {
    tick_at: Option<Duration>,
    /// At the last tick.
    waits: Waits,
    /// Ticks without progress, and in how many of them the token had come.
    ticks: u32,
    visits: u32,
    visit: u64,
}

#[derive(Clone)]
pub(super) struct Term {
    pub(super) name: u64,
    me: NodeId,
    leader: NodeId,
    peers: BTreeMap<NodeId, Peer>,
    log: Log,
    /// Entries received out of order.
    ahead: BTreeMap<u64, Entry>,
    /// Own parts that are not in the order yet, and how many of them the leader was sent.
    own: VecDeque<Entry>,
    offered: usize,
    /// The leader has sent entries since the last report.
    owes_report: bool,

    // as the leader
    /// The others were sent the order up to here.
    sent: u64,
    /// The stable position last announced, and when a sole sender may announce the next.
    announced: u64,
    announce_at: Duration,
    /// Whether announcements may be batched.
    batch_announcements: bool,
    /// The last sender, and for how many batches it has been the only one.
    run: (NodeId, u32),
    /// A handover is in the order, and not stable yet.
    leaving: bool,

    loss: LossDetector,
    /// Nothing will become stable any more, or not soon.
    pub(super) stuck: bool,
    pub(super) steps: VecDeque<Step>,
}

impl Term {
    /// A term of this member and the `others`.
    pub(super) fn new(name: u64, me: NodeId, others: impl Iterator<Item = NodeId>, batch_announcements: bool) -> Self {
        let peer = |node| (node, Peer { partial: Some(Vec::new()), ..Peer::default() });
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
            batch_announcements,
            run: (me, 0),
            leaving: false,
            loss: LossDetector::default(),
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

    /// Reports this member's durable position to one member.
    pub(super) fn report_stored(&mut self, to: NodeId, number: u64) {
        let packet =
            Packet { from: self.me, term: self.name, body: Body::Stored { number }, first: 0, entries: vec![] };
        self.steps.push_back(Step::Send(to, packet));
    }

    // ---- receiving ---------------------------------------------------------------------------------------------

    pub(super) fn handle_packet(&mut self, packet: Packet) {
        let Packet { from, term, body, first, entries } = packet;
        let known = |node| self.peers.contains_key(node);
        // Entry numbers restart in each term, so a delayed datagram of another term would alias current entries.
        if term != self.name || from == self.me || !known(&from) || !entries.iter().all(|entry| known(&entry.member)) {
            return;
        }
        let any = !entries.is_empty();
        let numbered = (first..u64::MAX).zip(entries);
        match body {
            Body::Order { stable } => {
                // Deliver first: a handover may become stable here, and change who leads.
                self.deliver_up_to(stable);
                if any && !self.leads() {
                    self.follow(numbered);
                }
            }
            Body::Report { holds, digest, asks } => {
                // A leader restored from a VM snapshot may assign a number twice. The number alone would then
                // acknowledge an entry that the follower does not hold. [SV-18.4] 1
                let agrees = self.log.agrees(holds, digest);
                self.stuck |= !agrees && self.leads();
                let Some(peer) = self.peers.get_mut(&from) else { return };
                peer.holds = peer.holds.max(if agrees { holds } else { 0 });
                peer.asks |= asks;
                // Kept by whoever gets them: it may be about to learn that it leads.
                let near = peer.ordered + 1..=peer.ordered + MAX_IN_FLIGHT;
                let own = |entry: &Entry| entry.member == from && entry.kind != Kind::Handover;
                peer.waiting.extend(numbered.filter(|(number, entry)| near.contains(number) && own(entry)));
            }
            Body::Stored { number } => self.steps.push_back(Step::Stored(from, number)),
        }
    }

    /// Takes entries of the leader.
    fn follow(&mut self, entries: impl Iterator<Item = (u64, Entry)>) {
        self.owes_report = true;
        let near = self.log.end() + 1..=self.log.stable() + 2 * MAX_IN_FLIGHT;
        self.ahead.extend(entries.filter(|(number, _)| near.contains(number)));
        // Append without gaps, because a report acknowledges everything up to the end of the log.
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
    fn deliver_up_to(&mut self, last: u64) {
        while let Some(Entry { member, kind, bytes }) = self.log.pop(last) {
            // Leadership moves only when the handover is stable, so the new leader starts from a log that all hold.
            if kind == Kind::Handover {
                self.hand_over(member);
                continue;
            }
            let Some(Peer { partial, .. }) = self.peers.get_mut(&member) else { continue };
            if kind == Kind::Last && partial.as_ref().is_some_and(Vec::is_empty) {
                self.steps.push_back(Step::Deliver(member, bytes));
                continue;
            }
            partial.take_if(|partial| partial.len() + bytes.len() > MAX_MESSAGE);
            partial.iter_mut().for_each(|partial| partial.extend_from_slice(&bytes));
            if kind == Kind::Last {
                self.steps.extend(partial.replace(Vec::new()).map(|whole| Step::Deliver(member, whole.into())));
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
        self.deliver_up_to(u64::MAX);
        self.steps.retain(|step| matches!(step, Step::Deliver(..)));
        self.steps
    }

    // ---- sending -----------------------------------------------------------------------------------------------

    /// Sends what is due after a batch of inputs. Only for an open term.
    pub(super) fn flush(&mut self, now: Duration, bounds: Bounds) {
        if self.leads() {
            self.lead(now, bounds);
        }
        if !self.leads() {
            self.offer(bounds);
        }
        while let Some(to) = self.peers.iter_mut().find_map(|(node, p)| std::mem::take(&mut p.asks).then_some(*node)) {
            self.send_order(to, self.log.stable(), self.log.end(), 0, bounds);
        }
        self.loss.tick_at = match self.waits() {
            [None, None] => None,
            _ => self.loss.tick_at.or_else(|| Some(now + bounds.tick)),
        };
    }

    fn others(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.peers.iter().map(|(node, peer)| (*node, peer)).filter(|(node, _)| *node != self.me)
    }

    fn lead(&mut self, now: Duration, bounds: Bounds) {
        // Without followers, each batch is stable at once.
        loop {
            // The minimum over all members, not a majority: as with safe delivery, any single survivor must be able to
            // carry an answered change into the next view. [SV-18.4] 2
            self.deliver_up_to(self.others().map(|(_, peer)| peer.holds).min().unwrap_or(u64::MAX));
            if !self.leads() {
                return;
            }
            if !self.order(bounds) {
                break;
            }
        }
        let (stable, end) = (self.log.stable(), self.log.end());
        let alone = self.batch_announcements && self.run.0 == self.me && self.run.1 >= SOLE_SENDER_BATCHES;
        // Announce early if it can be piggybacked on new entries.
        let early = if self.sent < end { ANNOUNCE_INTERVAL / 2 } else { Duration::ZERO };
        let later = alone && now + early < self.announce_at && stable < self.announced + MAX_IN_FLIGHT;
        let announces = stable > self.announced && !later;
        if announces {
            (self.announced, self.announce_at) = (stable, now + ANNOUNCE_INTERVAL);
        }
        if announces || self.sent < end {
            let others: SmallVec<_, 8> = self.others().map(|(node, _)| node).collect();
            others.into_iter().for_each(|to| self.send_order(to, self.announced, self.sent, usize::MAX, bounds));
            self.sent = end;
        }
    }

    /// Orders one batch of parts, round robin over the members, until the window is full. Returns whether there were
    /// any.
    fn order(&mut self, bounds: Bounds) -> bool {
        let (begin, (mut last, batches)) = (self.log.end(), self.run);
        let mut senders = 0;
        // Nothing may follow a handover: the next numbers are the new leader's to assign.
        while !self.leaving
            && self.log.end() < self.log.stable() + MAX_IN_FLIGHT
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
        self.run = (last, if senders == 0 { batches.saturating_add(1) } else { 0 });
        if last != self.me && self.run.1 >= SOLE_SENDER_BATCHES {
            self.append(Entry { member: last, kind: Kind::Handover, bytes: Bytes::new() });
            self.leaving = true;
        }
        true
    }

    /// The next part of the first member behind `last` that has one.
    fn next_part(&mut self, last: NodeId) -> Option<Entry> {
        let has = |(node, peer): &(&NodeId, &Peer)| match **node == self.me {
            true => !self.own.is_empty(),
            // Only the next number in sequence, so that retransmitted or reordered parts are ordered once, and FIFO.
            false => peer.waiting.contains_key(&(peer.ordered + 1)),
        };
        let (&node, _) = self.peers.iter().filter(has).min_by_key(|(node, _)| (**node <= last, **node))?;
        if node == self.me { self.own.pop_front() } else { Some(self.peers.get_mut(&node)?.waiting.pop_first()?.1) }
    }

    /// Tells a member what is stable, and the entries behind `after` that begin within `budget` bytes.
    fn send_order(&mut self, to: NodeId, stable: u64, after: u64, budget: usize, bounds: Bounds) {
        let after = after.max(self.log.stable());
        // It has its own parts.
        let bare = |entry: &Entry| Entry { bytes: Bytes::new(), ..*entry };
        let entries = within(budget, self.log.after(after))
            .map(|entry| if entry.member == to { bare(entry) } else { entry.clone() });
        let packet =
            Packet { from: self.me, term: self.name, body: Body::Order { stable }, first: after + 1, entries: vec![] };
        send(&mut self.steps, to, packet, entries, bounds);
    }

    /// Acknowledges the log to the leader, and submits own parts as far as the window allows.
    fn offer(&mut self, bounds: Bounds) {
        // All others share the leader's socket.
        let budget = bounds.window / (self.peers.len() - 1);
        let count = within(budget, self.own.iter()).take(MAX_IN_FLIGHT as usize).count().max(self.offered);
        if self.owes_report || count > self.offered {
            self.report(self.offered..count, false, bounds);
            self.offered = count;
        }
    }

    /// Sends a report with this range of its own parts.
    fn report(&mut self, parts: Range<usize>, asks: bool, bounds: Bounds) {
        let body = Body::Report { holds: self.log.end(), digest: self.log.digest(), asks };
        let first = self.ordered() + parts.start as u64 + 1;
        let packet = Packet { from: self.me, term: self.name, body, first, entries: Vec::new() };
        send(&mut self.steps, self.leader, packet, self.own.range(parts).cloned(), bounds);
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

    /// When to call [`handle_timeout`](Self::handle_timeout) and [`flush`](Self::flush).
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        let announcement = (self.leads() && self.announced < self.log.stable()).then_some(self.announce_at);
        earliest(&[self.loss.tick_at, announcement])
    }

    /// Repeats what has waited from one tick to the next. `visit` is the number of the token's last visit.
    ///
    /// A message is submitted without a reading of the clock, so the first tick may come at once: it only notes what
    /// waits.
    pub(super) fn handle_timeout(&mut self, now: Duration, visit: u64, bounds: Bounds) {
        if self.loss.tick_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let (waits, loss) = (self.waits(), &mut self.loss);
        if !waits.iter().zip(loss.waits).any(|(new, old)| new.is_some() && *new == old) {
            *loss = LossDetector { waits, visit, ..LossDetector::default() };
            return;
        }
        (loss.waits, loss.ticks) = (waits, loss.ticks.wrapping_add(1));
        if !loss.ticks.is_power_of_two() && !loss.ticks.is_multiple_of(MAX_BACKOFF_TICKS) {
            return;
        }
        // Only token visits count as evidence that the ring works while the fast path does not. If the token is missing
        // too, a membership change ends the term anyway.
        loss.visits += u32::from(std::mem::replace(&mut loss.visit, visit) != visit && loss.ticks > 1);
        self.stuck |= loss.visits >= MAX_STALLED_VISITS;
        self.steps.push_back(Step::Retransmit);
        if !self.leads() {
            return self.report(0..within(RETRANSMIT_BYTES, self.own.range(..self.offered)).count(), true, bounds);
        }
        let behind = self.others().map(|(node, peer)| (node, peer.holds)).filter(|(_, holds)| *holds < self.sent);
        for (to, holds) in behind.collect::<Vec<_>>() {
            self.send_order(to, self.log.stable(), holds, RETRANSMIT_BYTES, bounds);
        }
    }
}

/// The entries that begin within so many bytes.
fn within<'a>(mut budget: usize, entries: impl Iterator<Item = &'a Entry>) -> impl Iterator<Item = &'a Entry> {
    entries.take_while(move |entry| {
        let left = budget.saturating_sub(entry.bytes.len());
        std::mem::replace(&mut budget, left) > 0
    })
}

/// Sends entries in as many datagrams like `packet` as they need, one at least.
fn send(
    steps: &mut VecDeque<Step>,
    to: NodeId,
    mut packet: Packet,
    entries: impl Iterator<Item = Entry>,
    bounds: Bounds,
) {
    let mut size = HEAD;
    for entry in entries {
        let len = ENTRY + entry.bytes.len();
        if size + len > bounds.datagram && !packet.entries.is_empty() {
            let next = Packet { first: packet.first + packet.entries.len() as u64, entries: Vec::new(), ..packet };
            steps.push_back(Step::Send(to, std::mem::replace(&mut packet, next)));
            size = HEAD;
        }
        size += len;
        packet.entries.push(entry);
    }
    steps.push_back(Step::Send(to, packet));
}
