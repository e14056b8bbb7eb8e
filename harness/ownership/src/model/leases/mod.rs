//! A model with a clock, for the leases of watchdogs ([OW-10]). When a wait for a node ends, its machine must run no
//! service, and start none without a later quorum.
//!
//! The nodes differ only in their votes, so it is enough that one of them holds a lease and the others wait for it. Its
//! machine starts a service whenever it may, and feeds its watchdog until the last moment.

mod node;
mod tests;

use super::Set;
use crate::leases::{ResetTime, Stored, Votes};
use crate::rules::Rule;
use node::{News, Node, Packet};
use stateright::{Model, Property};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const HOLDER: usize = 0;
const TICK: Duration = crate::leases::RENEWAL_INTERVAL;

/// What every clock shows. Anything older than this counts as that old, which is more than any wait.
const NOW: Duration = TICK.saturating_mul(4);

fn ids(set: Set) -> impl Iterator<Item = usize> + Clone {
    (0..Set::BITS as usize).filter(move |node| set >> node & 1 == 1)
}

fn ids_of(set: Set) -> BTreeSet<u32> {
    ids(set).map(|node| node as u32).collect()
}

/// The timeout of a watchdog, and the whole time from a request until the reset, in ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Timers {
    timeout: u8,
    total: u8,
}

const QUICK: Timers = Timers { timeout: 1, total: 2 };
const LONG_TOKEN: Timers = Timers { timeout: 1, total: 3 };
const SLOW_DEVICE: Timers = Timers { timeout: 2, total: 3 };

impl Timers {
    fn needs(self) -> ResetTime {
        ResetTime { seconds: 2 * u64::from(self.timeout), total: Some(TICK * self.total.into()) }
    }
}

/// How many nodes there are, and which of them have quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Quorum {
    Majority(u8),
    /// Two nodes. The arbiter gives its vote to at most one of them at a time.
    Arbiter,
    /// In an even split, the half wins that has the node with the second number.
    TieBreaker(u8, u8),
}

impl Quorum {
    fn all(self) -> Set {
        match self {
            Quorum::Majority(nodes) | Quorum::TieBreaker(nodes, _) => (1 << nodes) - 1,
            Quorum::Arbiter => 0b11,
        }
    }

    fn has_device(self) -> bool {
        self == Quorum::Arbiter
    }

    fn votes(self) -> Votes {
        Votes {
            nodes: ids(self.all()).map(|id| (id as u32, 1)).collect(),
            device: self.has_device().into(),
            expected: 0,
        }
    }
}

/// A planted fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Mutation {
    Without(Rule),
    /// As release 0.6.0: the watchdog is fed until the services learn that quorum is lost.
    FeedUntilNews,
    /// As release 0.6.0: a node computes the wait from its own timers.
    WaitByOwnTimers,
    /// Waits go on although the members are not in every quorum.
    NoRestartIfTied,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Setup {
    quorum: Quorum,
    mutation: Option<Mutation>,
}

/// What can be slow on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Part {
    /// It installs a ring later than the other members, or never.
    Installation,
    /// Its services are behind with the outputs of the ring. They still feed, renew and wait.
    Inbox,
    Disk,
    Outbox,
}

const PARTS: [Part; 4] = [Part::Installation, Part::Inbox, Part::Disk, Part::Outbox];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Action {
    Tick,
    /// From now on this part of a node goes on only by [`Action::Step`]. The others go on at once.
    Slow(usize, Part),
    Step(usize, Part),
    /// These nodes form a ring, which delivers their queued messages. The others notice nothing.
    Form(Set),
    /// The same, but those messages reach only the nodes that stay together.
    FormAfterFlush(Set),
    /// The arbiter's vote passes to this node, or expires.
    Vote(Option<usize>),
    /// The machine loses its power and boots.
    Reboot(usize),
    /// The holder's process ends and starts again. It stops its watchdog if it may, and leaves its service running.
    Restart,
    /// The holder gets other timers. Its device can change only while that is stopped.
    Configure(Timers),
    /// The holder wants to leave its service running, as in maintenance, or no longer does.
    Maintenance,
    /// The holder is switched off, and that is confirmed to the ring of this node.
    Confirm(usize),
}

/// How many more of each may happen. Time has no bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Bounds {
    /// New rings, and changes of the arbiter's vote.
    changes: u8,
    faults: u8,
    slow: u8,
}

/// A ring, as one of its members has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Ring {
    epoch: u8,
    members: Set,
    /// The members that come from the same ring as this one.
    stayed: Set,
}

/// The truth about the holder's machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Machine {
    timers: Timers,
    /// The ticks until its watchdog resets it, if that runs.
    countdown: Option<u8>,
    /// If it runs its service: the epoch of its last quorum before the start.
    service: Option<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    setup: Setup,
    nodes: Vec<Arc<Node>>,
    machine: Machine,
    vote: Option<usize>,
    /// Counts the rings and the changes of the vote.
    epoch: u8,
    /// The latest epoch in which a wait for the holder has ended.
    fenced: Option<u8>,
    /// The nodes on which each [`Part`] is slow.
    slow: [Set; PARTS.len()],
    /// Nodes that differ only in their ids, because no action has told them apart yet.
    alike: Set,
    left: Bounds,
}

impl World {
    fn new(setup: Setup) -> World {
        let tie_breaker = if let Quorum::TieBreaker(_, node) = setup.quorum { 1 << node } else { 0 };
        World {
            setup,
            nodes: ids(setup.quorum.all()).map(|id| Arc::new(Node::new(id, setup, Stored::default()))).collect(),
            machine: Machine { timers: QUICK, countdown: None, service: None },
            vote: None,
            epoch: 0,
            fenced: None,
            slow: [0; PARTS.len()],
            alike: setup.quorum.all() & !(1 << HOLDER) & !tie_breaker,
            left: Bounds { changes: u8::MAX, faults: u8::MAX, slow: u8::MAX },
        }
    }

    /// Gives a node an input, and lets it do all that follows from it.
    fn with(&mut self, at: usize, input: impl FnOnce(&mut Node)) {
        let node = Arc::make_mut(&mut self.nodes[at]);
        input(node);
        if at == HOLDER {
            self.machine.start_service(node);
            node.declare(self.machine.timers.needs(), self.machine.service.is_none());
            self.machine.feed(node, self.setup);
        } else if node.has_outwaited_holder() {
            self.fenced = self.fenced.max(Some(node.epoch));
        }
        node.pump();
    }

    /// The nodes that have installed the same ring as this one.
    fn with_ring_of(&self, at: usize) -> Set {
        let epoch = |node: usize| self.nodes[node].ring.map(|ring| ring.epoch);
        let shares = |&node: &usize| node == at || (epoch(at).is_some() && epoch(node) == epoch(at));
        (0..self.nodes.len()).filter(shares).map(|node| 1 << node).sum()
    }

    /// The members of a node's ring, if all are in it. Safe delivery needs that.
    fn whole_ring(&self, at: usize) -> Option<Set> {
        let members = self.nodes[at].ring?.members;
        let is_whole = members == self.with_ring_of(at) && ids(members).all(|it| self.nodes[it].forming.is_none());
        is_whole.then_some(members)
    }

    fn has_work(&self, at: usize, part: Part) -> bool {
        let node = &self.nodes[at];
        match part {
            Part::Installation => node.forming.is_some(),
            Part::Inbox => !node.inbox.is_empty(),
            Part::Disk => !node.writes.is_empty(),
            Part::Outbox => node.outbox.len() + node.unnoticed.len() > 0 && self.whole_ring(at).is_some(),
        }
    }

    fn advance(&mut self, at: usize, part: Part) {
        match part {
            Part::Installation => self.with(at, Node::install),
            Part::Inbox => self.with(at, Node::read),
            Part::Disk => self.with(at, Node::store),
            Part::Outbox => {
                let node = Arc::make_mut(&mut self.nodes[at]);
                let packet = node.outbox.pop_front();
                // The device has looked at its timers before the ring delivers anything.
                node.outbox.append(&mut node.unnoticed);
                let Some(packet) = packet else { return };
                ids(self.with_ring_of(at)).for_each(|to| self.with(to, |node| node.receive(at, &packet, true)));
            }
        }
    }

    /// The parts that have work, and are slow or not.
    fn busy(&self, is_slow: bool) -> impl Iterator<Item = (usize, Part)> {
        let all = PARTS.into_iter().flat_map(|part| (0..self.nodes.len()).map(move |at| (at, part)));
        all.filter(move |&(at, part)| self.is_slow(at, part) == is_slow && self.has_work(at, part))
    }

    fn is_slow(&self, at: usize, part: Part) -> bool {
        self.slow[part as usize] >> at & 1 == 1
    }

    fn has_quorum(&self, members: Set) -> bool {
        let tie_breaker = match self.setup.quorum {
            Quorum::Majority(_) => None,
            Quorum::Arbiter => self.vote,
            Quorum::TieBreaker(_, node) => Some(node.into()),
        };
        let wins_tie = tie_breaker.is_some_and(|node| members >> node & 1 == 1);
        2 * members.count_ones() as usize + usize::from(wins_tie) > self.nodes.len()
    }

    fn form(&mut self, members: Set, flushes: bool) {
        self.epoch += 1;
        for at in ids(members) {
            let stayed = self.with_ring_of(at) & members;
            let node = Arc::make_mut(&mut self.nodes[at]);
            node.forming = Some(Ring { epoch: self.epoch, members, stayed });
            node.unnoticed.clear();
            node.outbox.retain(|packet| !matches!(packet, Packet::Quorum(..)));
            for packet in if flushes { std::mem::take(&mut node.outbox) } else { Default::default() } {
                ids(stayed).for_each(|to| self.with(to, |node| node.receive(at, &packet, false)));
            }
        }
        let decision = Packet::Quorum(self.has_quorum(members), self.epoch);
        Arc::make_mut(&mut self.nodes[members.ilog2() as usize]).outbox.push_back(decision);
    }

    fn pass_vote(&mut self, to: Option<usize>) {
        self.epoch += 1;
        for at in [std::mem::replace(&mut self.vote, to), to].into_iter().flatten() {
            let node = Arc::make_mut(&mut self.nodes[at]);
            if node.forming.or(node.ring).is_some_and(|ring| ring.members == 1 << at) {
                node.unnoticed.push_back(Packet::Quorum(to == Some(at), self.epoch));
            }
        }
    }

    fn reboot(&mut self, at: usize) {
        self.nodes[at] = Arc::new(Node::new(at, self.setup, self.nodes[at].disk.clone()));
        if at == HOLDER {
            (self.machine.countdown, self.machine.service) = (None, None);
        }
    }

    fn restart(&mut self) {
        let (earlier, runs) = (&self.nodes[HOLDER], self.machine.service.is_some());
        let is_clean = earlier.declarations.may_leave(!runs);
        let mut node = Node::new(HOLDER, self.setup, earlier.disk.clone());
        node.declarations.inherit(earlier.declarations.is_bound() && !is_clean, runs);
        self.machine.countdown.take_if(|_| is_clean);
        self.nodes[HOLDER] = Arc::new(node);
    }

    fn tick(&mut self) {
        self.machine.countdown = self.machine.countdown.map(|ticks| ticks - 1);
        self.with(HOLDER, Node::age);
        if self.machine.countdown == Some(0) {
            self.reboot(HOLDER);
        }
        (0..self.nodes.len()).filter(|&at| at != HOLDER).for_each(|at| self.with(at, Node::age));
    }

    fn confirm(&mut self, by: usize) {
        self.reboot(HOLDER);
        ids(self.with_ring_of(by)).for_each(|at| self.with(at, |node| node.inbox.push_back(News::Confirmation)));
    }

    /// Whether the holder's process has only just started, and has not opened its watchdog.
    fn is_starting(&self) -> bool {
        self.nodes[HOLDER].ring.is_none() && self.machine.countdown.is_none()
    }

    /// Whether nothing can go wrong without a new ring: no service can run, or no wait can concern it.
    fn stays_safe(&self) -> bool {
        let runs = self.machine.service.is_some();
        let is_down = !runs && self.nodes[HOLDER].ring.or(self.nodes[HOLDER].forming).is_none();
        is_down || ((runs || self.fenced.is_none()) && !self.nodes.iter().any(|node| node.misses_holder()))
    }

    fn step(&mut self, action: Action) {
        match action {
            Action::Tick | Action::Step(..) => {}
            Action::Configure(_) if self.is_starting() => {}
            Action::Slow(..) => self.left.slow -= 1,
            Action::Form(_) | Action::FormAfterFlush(_) | Action::Vote(_) => self.left.changes -= 1,
            _ => self.left.faults -= 1,
        }
        match action {
            Action::Tick => self.tick(),
            Action::Slow(at, part) => self.slow[part as usize] |= 1 << at,
            Action::Step(at, part) => self.advance(at, part),
            Action::Form(members) => self.form(members, false),
            Action::FormAfterFlush(members) => self.form(members, true),
            Action::Vote(to) => self.pass_vote(to),
            Action::Reboot(at) => self.reboot(at),
            Action::Restart => self.restart(),
            Action::Configure(timers) => {
                self.machine.timers = timers;
                self.with(HOLDER, |_| {});
            }
            Action::Maintenance => self.with(HOLDER, |node| node.is_leaving ^= true),
            Action::Confirm(by) => self.confirm(by),
        }
        let holder = &self.nodes[HOLDER];
        if self.vote == Some(HOLDER) && holder.forming.or(holder.ring).is_some_and(|it| it.members == 1 << HOLDER) {
            Arc::make_mut(&mut self.nodes[1]).had_rival = true;
        }
        while let Some((at, part)) = { self.busy(false).next() } {
            self.advance(at, part);
        }
    }

    /// The nodes that are still alike after an action; `None` if it equals another one but for the ids of such nodes.
    fn alike_after(&self, action: Action) -> Option<Set> {
        let named = match action {
            Action::Form(members) | Action::FormAfterFlush(members) => members,
            Action::Slow(at, _) | Action::Reboot(at) | Action::Confirm(at) => 1 << at,
            _ => 0,
        };
        let (inside, outside) = (self.alike & named, self.alike & !named);
        let larger = if inside.count_ones() >= outside.count_ones() { inside } else { outside };
        let are_lowest = outside == 0 || inside < 1 << outside.trailing_zeros();
        are_lowest.then_some(if larger.count_ones() > 1 { larger } else { 0 })
    }

    /// Runs these actions.
    fn after(mut self, actions: &[Action]) -> World {
        for &action in actions {
            self.alike = self.alike_after(action).unwrap_or(0);
            self.step(action);
        }
        self
    }

    fn changes(&self, actions: &mut Vec<Action>) {
        for members in 1..=self.setup.quorum.all() {
            let mut queued = ids(members).flat_map(|at| &self.nodes[at].outbox);
            let is_the_same = self.whole_ring(members.ilog2() as usize) == Some(members);
            actions.extend((!is_the_same || queued.clone().next().is_some()).then_some(Action::Form(members)));
            // Otherwise a flush only drops requests, or tells of them sooner.
            let has_declarations = queued.any(|packet| matches!(packet, Packet::Declarations(_)));
            actions.extend(has_declarations.then_some(Action::FormAfterFlush(members)));
        }
        if self.setup.quorum.has_device() {
            actions.extend([None, Some(0), Some(1)].into_iter().filter(|&to| to != self.vote).map(Action::Vote));
        }
    }

    fn faults(&self, actions: &mut Vec<Action>) {
        for (at, node) in self.nodes.iter().enumerate() {
            let Some(ring) = node.ring else { continue };
            actions.push(Action::Reboot(at));
            if ring.members >> HOLDER & 1 == 0 && node.declarations.is_unlimited(HOLDER as u32) {
                actions.push(Action::Confirm(at));
            }
            if at == HOLDER {
                actions.extend([Action::Restart, Action::Maintenance]);
            }
        }
    }
}

impl Machine {
    fn lease_end(&self, node: &Node) -> Option<Duration> {
        node.lease_end(self.timers.needs(), TICK * self.timers.timeout.into())
    }

    fn start_service(&mut self, node: &Node) {
        let may_start = || !node.declarations.is_bound() || self.lease_end(node).is_some_and(|end| NOW < end);
        if self.service.is_none() && node.has_quorum && !node.is_leaving && may_start() {
            self.service = Some(node.last_quorum);
        }
    }

    /// A tick stands for the moment just before it, so the end of the lease counts. An idle machine is always fed.
    fn feed(&mut self, node: &Node, setup: Setup) {
        let has_lease = match setup.mutation {
            Some(Mutation::FeedUntilNews) => node.has_quorum,
            _ => self.lease_end(node).is_some_and(|end| NOW <= end),
        };
        let is_open = node.ring.is_some() || self.countdown.is_some();
        if is_open && (has_lease || node.declarations.may_leave(self.service.is_none())) {
            self.countdown = Some(self.timers.timeout);
        }
    }
}

const SAFE: &str = "a fenced machine runs nothing without a later quorum";
const RECOVERS: &str = "a wait ends, and the fenced machine runs its service again";

struct Cluster {
    setup: Setup,
    /// How the states are reached from which the search begins.
    beginnings: Vec<Vec<Action>>,
    bounds: Bounds,
}

impl Model for Cluster {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        let begin = |actions: &Vec<Action>| World { left: self.bounds, ..World::new(self.setup).after(actions) };
        self.beginnings.iter().map(begin).collect()
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        let Bounds { changes, faults, slow } = world.left;
        if slow > 0 {
            let all = PARTS.into_iter().flat_map(|part| (0..world.nodes.len()).map(move |at| (at, part)));
            let fast = all.filter(|&(at, part)| !world.is_slow(at, part));
            return actions.extend(fast.map(|(at, part)| Action::Slow(at, part)));
        }
        if changes == 0 && world.stays_safe() {
            return;
        }
        actions.push(Action::Tick);
        actions.extend(world.busy(true).map(|(at, part)| Action::Step(at, part)));
        if changes > 0 {
            world.changes(actions);
        }
        if faults > 0 {
            world.faults(actions);
        }
        let timers = world.machine.timers;
        let is_possible = |new: &Timers| match world.is_starting() {
            true => changes > 0,
            false => faults > 0 && new.timeout == timers.timeout,
        };
        let others = [QUICK, LONG_TOKEN, SLOW_DEVICE].into_iter().filter(|&new| new != timers);
        actions.extend(others.filter(is_possible).map(Action::Configure));
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        let mut next = World { alike: world.alike_after(action)?, ..world.clone() };
        next.step(action);
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(SAFE, |_, it: &World| it.machine.service.is_none() || it.machine.service > it.fenced),
            Property::sometimes(RECOVERS, |_, it: &World| it.fenced.is_some() && it.machine.service.is_some()),
        ]
    }
}
