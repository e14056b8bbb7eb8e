//! One process: the production [`Renewal`], [`Declarations`] and [`Waits`], wired as in `harness-node`
//! (`ring/leases.rs`, `watchdog`).

use super::{HOLDER, Mutation, NOW, QUICK, Ring, Set, Setup, TICK, ids, ids_of};
use crate::leases::{Declaration, Declarations, Message, Output, Renewal, Request, ResetTime, Stored, Waits};
use std::collections::VecDeque;
use std::time::Duration;

/// What goes through the ring.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Packet {
    /// The sender joins the process group of the requests.
    Subscription,
    Request(Request),
    Declarations(Message),
    /// Whether the ring has quorum, and the epoch of that decision.
    Quorum(bool, u8),
}

/// What the ring tells the services.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum News {
    Ring(Ring),
    Delivery(usize, Packet),
    /// Whether the arbiter has voted for no ring without this node since it last said so.
    KeptVote(bool),
    /// An administrator has confirmed that the holder is off.
    Confirmation,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Node {
    id: usize,
    setup: Setup,
    pub(super) renewal: Renewal,
    pub(super) declarations: Declarations,
    waits: Waits,

    pub(super) ring: Option<Ring>,
    /// The ring for which it has left that one, until it has installed it.
    pub(super) forming: Option<Ring>,
    /// The epoch of the last quorum of its ring.
    pub(super) last_quorum: u8,
    pub(super) outbox: VecDeque<Packet>,
    /// Changes of the arbiter's vote that it has not noticed yet.
    pub(super) unnoticed: VecDeque<Packet>,
    /// The arbiter has voted for a ring without it, and has not told it that yet.
    pub(super) had_rival: bool,
    has_subscribed: bool,
    gets_requests: bool,

    pub(super) inbox: VecDeque<News>,
    /// The members, the quorum and its epoch, as far as the services have read their inbox.
    group: Set,
    pub(super) has_quorum: bool,
    pub(super) epoch: u8,
    has_kept_vote: bool,
    has_requested: bool,
    pub(super) is_leaving: bool,

    pub(super) writes: VecDeque<Stored>,
    pub(super) disk: Stored,
}

impl Node {
    pub(super) fn new(id: usize, setup: Setup, disk: Stored) -> Node {
        let (mut renewal, mut waits) = (Renewal::default(), Waits::default());
        let mut declarations = Declarations::new(id as u32, disk.clone());
        declarations.set_votes(setup.quorum.votes());
        if let Some(Mutation::Without(rule)) = setup.mutation {
            waits.rules.without = Some(rule);
            (renewal.rules, declarations.rules) = (waits.rules, waits.rules);
        }
        waits.handle_time(NOW);
        waits.restart();
        Node {
            id,
            setup,
            renewal,
            declarations,
            waits,
            ring: None,
            forming: None,
            last_quorum: 0,
            outbox: VecDeque::new(),
            unnoticed: VecDeque::new(),
            had_rival: false,
            has_subscribed: false,
            gets_requests: false,
            inbox: VecDeque::new(),
            group: 0,
            has_quorum: false,
            epoch: 0,
            has_kept_vote: false,
            has_requested: false,
            is_leaving: false,
            writes: VecDeque::new(),
            disk,
        }
    }

    /// A tick passes. The clock stays at [`NOW`] and all earlier times move back, so that the states are finite.
    pub(super) fn age(&mut self) {
        self.renewal.age(TICK);
        self.waits.age(TICK);
        self.waits.handle_time(NOW);
        let received =
            self.inbox.iter_mut().filter_map(|it| if let News::Delivery(_, it) = it { Some(it) } else { None });
        for packet in received.chain(&mut self.outbox) {
            if let Packet::Request(request) = packet {
                request.sent = request.sent.saturating_sub(TICK);
            }
        }
        self.has_requested = false;
    }

    pub(super) fn install(&mut self) {
        self.ring = self.forming.take();
        self.renewal.handle_change(true);
        self.inbox.extend(self.ring.map(News::Ring));
    }

    /// The ring delivers a packet. Only one that is `safe` has reached all members.
    pub(super) fn receive(&mut self, from: usize, packet: &Packet, is_safe: bool) {
        let passes = match *packet {
            Packet::Subscription => {
                self.gets_requests |= from == self.id;
                from == self.id
            }
            Packet::Request(request) if from == self.id => is_safe && self.renewal.handle_delivery(request),
            // Nobody waits for another node.
            Packet::Request(_) => self.gets_requests && from == HOLDER,
            Packet::Declarations(_) => true,
            Packet::Quorum(has_quorum, epoch) => {
                if has_quorum && self.setup.quorum.has_device() && self.id != HOLDER {
                    self.inbox.push_back(News::KeptVote(!std::mem::take(&mut self.had_rival)));
                }
                self.renewal.handle_quorum(has_quorum);
                self.renewal.handle_change(false);
                self.last_quorum = if has_quorum { epoch } else { self.last_quorum };
                true
            }
        };
        let is_request = matches!(packet, Packet::Request(_));
        if !passes || (is_request && self.id == HOLDER) {
            return;
        }
        // Of requests that follow each other, only the last one of a sender waits. That bounds the queue.
        let requests = self.inbox.iter().enumerate().rev().map_while(|(at, news)| match news {
            News::Delivery(sender, Packet::Request(_)) if is_request => Some((at, *sender)),
            _ => None,
        });
        if let Some((earlier, _)) = requests.filter(|it| it.1 == from).last() {
            self.inbox.remove(earlier);
        }
        self.inbox.push_back(News::Delivery(from, packet.clone()));
    }

    /// The services take the oldest news.
    pub(super) fn read(&mut self) {
        match self.inbox.pop_front() {
            Some(News::Ring(ring)) => self.regroup(ring),
            Some(News::KeptVote(has_kept)) => {
                self.has_kept_vote = has_kept;
                self.restart_waits_if_tied();
            }
            Some(News::Confirmation) => _ = self.declarations.handle_confirmation(HOLDER as u32),
            Some(News::Delivery(from, packet)) => self.handle(from, packet),
            None => {}
        }
    }

    fn regroup(&mut self, ring: Ring) {
        self.has_kept_vote = false;
        let left = self.group & !ring.stayed;
        if left != 0 {
            self.group &= ring.stayed;
            ids(left).for_each(|node| self.waits.stop_awaiting(node as u32));
        }
        if self.group != ring.members {
            self.group = ring.members;
            self.waits.handle_join(ids_of(self.group & !(1 << self.id)));
            self.declarations.handle_join(ring.epoch.into());
        }
    }

    fn handle(&mut self, from: usize, packet: Packet) {
        match packet {
            Packet::Subscription => self.waits.restart(),
            Packet::Request(request) if from == self.id => self.waits.handle_acknowledgement(request.sent),
            Packet::Request(_) => self.waits.handle_request(from as u32),
            Packet::Declarations(message) => {
                if let Message::Known(_) = message {
                    self.waits.handle_request(from as u32);
                    self.waits.stop_awaiting(from as u32);
                }
                self.declarations.handle_message(from as u32, &message);
            }
            Packet::Quorum(has_quorum, epoch) => {
                (self.epoch, self.has_requested) = (epoch, false);
                self.restart_waits_if_tied();
                if std::mem::replace(&mut self.has_quorum, has_quorum) != has_quorum {
                    self.waits.restart();
                }
            }
        }
    }

    fn is_in_every_quorum(&self) -> bool {
        self.declarations.votes().are_in_every_quorum(&ids_of(self.group))
    }

    fn restart_waits_if_tied(&mut self) {
        if !self.has_kept_vote && !self.is_in_every_quorum() && self.setup.mutation != Some(Mutation::NoRestartIfTied) {
            self.waits.restart();
        }
    }

    /// The oldest write becomes durable.
    pub(super) fn store(&mut self) {
        if let Some(stored) = self.writes.pop_front() {
            self.disk = stored.clone();
            self.declarations.handle_stored(stored);
        }
    }

    /// Renews the lease once in a tick, and carries out all outputs. The ring takes one request at a time.
    pub(super) fn pump(&mut self) {
        if self.has_quorum && !self.has_requested {
            if !std::mem::replace(&mut self.has_subscribed, true) {
                self.outbox.push_back(Packet::Subscription);
            }
            self.renewal.renew(NOW, self.setup.quorum.has_device());
        }
        self.has_requested = self.has_quorum;
        if !self.outbox.iter().any(|it| matches!(it, Packet::Request(_))) {
            self.renewal.send(|request| {
                self.outbox.push_back(Packet::Request(request));
                true
            });
        }
        while let Some(output) = self.declarations.poll_output() {
            match output {
                Output::Broadcast(message) => self.outbox.push_back(Packet::Declarations(message)),
                Output::Store(stored) => self.writes.push_back(stored),
            }
        }
        match self.id {
            HOLDER => self.waits = Waits::default(),
            _ => self.waits.focus(HOLDER as u32),
        }
    }

    /// Makes the declaration that is due. The node has more reasons to leave, and waits for the CIB, too.
    pub(super) fn declare(&mut self, needs: ResetTime, is_idle: bool) {
        let is_bound = self.declarations.is_bound();
        let would_outlast = match is_bound {
            true => self.is_leaving && self.is_in_every_quorum(),
            false => self.is_leaving || !self.has_quorum,
        };
        if self.group != 0 && !is_idle && would_outlast {
            self.declarations.declare(Declaration::Unlimited(Some(needs)));
        } else if self.has_quorum && (is_bound || self.renewal.acknowledged().is_some()) {
            self.declarations.declare(Declaration::Limited(needs));
        }
    }

    /// When the lease of a machine with this device ends.
    pub(super) fn lease_end(&self, needs: ResetTime, timeout: Duration) -> Option<Duration> {
        Some(self.renewal.acknowledged()? + self.declarations.allowed(needs)?.checked_sub(timeout)?)
    }

    /// Whether the holder is absent from its group, or will be.
    pub(super) fn misses_holder(&self) -> bool {
        let unread = self.inbox.iter().filter_map(|it| if let News::Ring(ring) = it { Some(ring) } else { None });
        let mut groups = unread.chain(&self.forming).map(|ring| ring.members).chain([self.group]);
        groups.any(|group| group != 0 && group >> HOLDER & 1 == 0)
    }

    /// Whether a wait for the holder is over. The node waits longer, for the drift of clocks.
    pub(super) fn has_outwaited_holder(&self) -> bool {
        let Some(Declaration::Limited(declared)) = self.declarations.of(HOLDER as u32) else { return false };
        let time = if self.setup.mutation == Some(Mutation::WaitByOwnTimers) { QUICK.needs() } else { declared };
        let has_passed = |total| self.waits.has_passed(self.waits.end(HOLDER as u32, total));
        self.has_quorum && self.group >> HOLDER & 1 == 0 && time.total.is_some_and(has_passed)
    }
}
