//! Model checking of [`Record`], [`Inventory`] and [`Declarations`] with `stateright` ([OW-7]): three nodes, one resource,
//! and a coordinator that orders anything. Only the surroundings are a model: the ring, the disk, the executor, the
//! agent and the fence device.

mod leases;
mod watchdogs;

use crate::inventory::{Entry, Inventory, State};
use crate::leases::{Declaration, Declarations, Stored};
use crate::rules::Rule;
use crate::{Limit, Message, Name, Operation, Outcome, Output, Record, Role, Task, View};
use stateright::{Checker, HasDiscoveries, Model, Property};
use std::collections::VecDeque;
use std::sync::Arc;

const NODES: usize = 3;
const SERVICE: usize = NODES;

/// The name of a node, or of the resource. Threads that shared them would contend for their reference counts.
fn name(of: usize) -> Name {
    thread_local!(static NAMES: [Name; NODES + 1] = ["a", "b", "c", "service"].map(Name::from));
    NAMES.with(|names| names[of].clone())
}

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A set of nodes, as bits.
type Set = u8;

fn nodes_of(set: Set) -> impl Iterator<Item = usize> + Clone {
    (0..NODES).filter(move |node| set >> node & 1 == 1)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Order {
    Start,
    Stop,
    Promote,
    Demote,
    Probe,
    ProbeWithoutAgent,
    MigrateTo(usize),
    MigrateFrom,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Action {
    /// From now on this part of a node goes on only by its own actions. The others go on at once.
    Slow(usize, Part),
    Order(usize, Order),
    /// The oldest operation of a node ends, with success or not.
    Finish(usize, bool),
    /// A recurring monitor reports, perhaps ahead of delayed operations.
    Monitor(usize),
    /// The oldest message of a node is delivered in the regular configuration.
    Deliver(usize),
    /// These nodes form a ring. The others notice nothing.
    Form(Set, Forming),
    /// The machine loses its power and boots.
    Reboot(usize),
    /// Only the process ends and starts again.
    Restart(usize),
    /// The node begins to shut down.
    Leave(usize),
    /// The first node asks to fence the second.
    Fence(usize, usize),
    /// The device resets the target.
    Reset,
    /// The result of the fencing is delivered.
    Fenced,
    /// The node asks for an unlimited lease.
    Withdraw(usize),
    /// The second node, which has withdrawn, is switched off, and that is confirmed to the first.
    Confirm(usize, usize),
    /// Its declarations become durable.
    Store(usize),
}

/// How lost nodes are fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Fencer {
    Device,
    Watchdogs,
    /// The third vote is not that of a node.
    WatchdogsWithArbiter,
    /// As release 0.6.0: a node that has lost quorum and regained it excuses absent nodes with unlimited leases.
    WatchdogsWithExcuses,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Packet {
    Record(Message),
    Watchdogs(crate::leases::Message),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Forming {
    /// Queued messages are delivered in the new ring.
    Direct,
    /// They are delivered in the transitional configuration, only to the nodes that stay together.
    Transitional,
}

/// What can be slow on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Part {
    Messages,
    /// With its disk.
    Agents,
}

/// How many more of each may happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Bounds {
    orders: u8,
    faults: u8,
    views: u8,
    slow: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Node {
    record: Record,
    /// The number and the members of its ring.
    ring: Option<(u8, Set)>,
    outbox: VecDeque<Packet>,
    /// Unfinished operations by their numbers.
    orders: Vec<(u32, Order)>,
    /// Those that the executor has, oldest first.
    running: VecDeque<u32>,
    /// What the oldest of them saw when it began.
    seen: Option<Role>,
    /// An entry names the source of the migration that has made it.
    inventory: Inventory<Option<usize>>,
    watchdogs: Declarations,
    disk: Stored,
    unstored: Option<Stored>,
    /// Running migrations whose target has been reset. They do not reach its next boot.
    broken: Vec<u32>,
    /// Whether the oldest operation is one of an earlier process. All others wait for it.
    has_orphan: bool,
    is_leaving: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Fencing {
    by: usize,
    target: usize,
    id: u8,
    has_reset: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    nodes: [Arc<Node>; NODES],
    /// The truth about the resource.
    roles: [Option<Role>; NODES],
    fencer: Fencer,
    fencing: Option<Fencing>,
    left: Bounds,
    /// Nodes that differ only in their names, because no action has told them apart yet.
    alike: Set,
    /// The nodes on which each [`Part`] is slow.
    slow: [Set; 2],
    rings: u8,
    boots: [u8; NODES],
}

fn operation(node: usize, call: u32, order: Order) -> Operation {
    let task = match order {
        Order::Start => Task::Start,
        Order::Promote => Task::Promote,
        Order::MigrateTo(target) => Task::MigrateTo(name(target)),
        Order::MigrateFrom => Task::MigrateFrom,
        Order::Stop | Order::Demote | Order::Probe | Order::ProbeWithoutAgent => Task::Other,
    };
    Operation { call, machine: name(node), resource: name(SERVICE), task, guests: Vec::new() }
}

fn finding(role: Option<Role>) -> Outcome {
    match role {
        None => Outcome::Stopped,
        Some(Role::Started) => Outcome::Unpromoted,
        Some(Role::Promoted) => Outcome::Active(Role::Promoted),
    }
}

impl Node {
    fn new(node: usize, boot: u8, disk: Stored, fencer: Fencer, without: Option<Rule>) -> Arc<Node> {
        let mut record = Record::new(name(node), u64::from(boot) * NODES as u64 + node as u64);
        record.rules.without = without;
        record.set_nodes((0..fencer.nodes()).map(name).collect());
        let (mut inventory, mut watchdogs) = (Inventory::default(), Declarations::new(node as u32, disk.clone()));
        (inventory.rules, watchdogs.rules) = (record.rules, record.rules);
        if fencer != Fencer::Device {
            watchdogs.set_votes(fencer.votes());
        }
        record.note_inheritance_complete();
        let (outbox, orders, running, broken) = Default::default();
        Arc::new(Node {
            record,
            ring: None,
            outbox,
            orders,
            running,
            seen: None,
            inventory,
            watchdogs,
            disk,
            unstored: None,
            broken,
            has_orphan: false,
            is_leaving: false,
        })
    }

    /// Takes over from an earlier process of the same boot.
    fn inherit(&mut self, at: usize, earlier: &Node) {
        for (name, entry) in earlier.inventory.entries() {
            self.inventory.insert(name, Entry { has_run: true, ..*entry });
            self.record.note_active(&operation(at, 0, Order::Probe), entry.role);
            if let Some(source) = entry.definition.filter(|_| entry.state == State::Incoming) {
                self.record.note_incoming(operation(at, 0, Order::Probe), self::name(source));
            }
        }
        self.watchdogs.inherit(earlier.watchdogs.is_bound(), !self.inventory.entries().is_empty());
    }

    fn oldest(&self) -> Option<(u32, Order)> {
        self.orders.iter().copied().find(|(call, _)| Some(call) == self.running.front())
    }
}

impl World {
    fn new(fencer: Fencer, without: Option<Rule>) -> World {
        World {
            nodes: std::array::from_fn(|node| Node::new(node, 0, Stored::default(), fencer, without)),
            fencer,
            roles: [None; NODES],
            fencing: None,
            left: Bounds { orders: u8::MAX, faults: u8::MAX, views: u8::MAX, slow: u8::MAX },
            alike: (1 << fencer.nodes()) - 1,
            slow: [0; 2],
            rings: 0,
            boots: [0; NODES],
        }
    }

    /// Gives a node an input, and carries out its outputs.
    fn with(&mut self, at: usize, input: impl FnOnce(&mut Node)) {
        let node = Arc::make_mut(&mut self.nodes[at]);
        let oldest = node.running.front().copied();
        input(node);
        if !node.is_leaving && self.fencing.is_none_or(|it| it.target != at || it.has_reset) {
            node.record.enter();
        }
        if self.fencer == Fencer::WatchdogsWithExcuses {
            node.excuse_unlimited();
        }
        node.drain_watchdogs();
        let mut targets: Set = 0;
        while let Some(output) = node.record.poll_output() {
            match output {
                Output::Broadcast(message) => node.outbox.push_back(Packet::Record(message)),
                Output::Run(_, call) => {
                    node.running.push_back(call);
                    if let Some((_, Order::MigrateTo(target))) = node.orders.iter().find(|it| it.0 == call) {
                        targets |= 1 << target;
                    }
                }
                Output::Refuse(_, call, _) => node.orders.retain(|order| order.0 != call),
            }
        }
        if node.running.front().copied() != oldest {
            node.seen = self.roles[at].filter(|_| node.oldest().is_some());
            match node.oldest() {
                Some((_, Order::Start | Order::MigrateFrom)) => {
                    node.inventory.begin(&name(SERVICE), Role::Started, None)
                }
                Some((_, Order::Promote)) => node.inventory.begin(&name(SERVICE), Role::Promoted, None),
                _ => {}
            }
        }
        while node.inventory.poll_change().is_some() {}
        // A source runs its agent only after the target has answered.
        for target in nodes_of(targets & self.with_ring_of(at)) {
            self.expect_migration(target, at);
        }
    }

    fn expect_migration(&mut self, target: usize, source: usize) {
        self.with(target, |node| node.inventory.expect(&name(SERVICE), Some(source)));
    }

    /// The nodes that are still in the ring of this one.
    fn with_ring_of(&self, at: usize) -> Set {
        let ring = self.nodes[at].ring;
        (0..NODES).filter(|&node| ring.is_some() && self.nodes[node].ring == ring).map(|node| 1 << node).sum()
    }

    /// Safe delivery needs all members.
    fn can_deliver(&self, at: usize) -> bool {
        !self.nodes[at].outbox.is_empty() && self.nodes[at].ring.is_some_and(|ring| ring.1 == self.with_ring_of(at))
    }

    fn deliver(&mut self, from: usize, to: Set) {
        if let Some(message) = Arc::make_mut(&mut self.nodes[from]).outbox.pop_front() {
            for at in nodes_of(to) {
                self.with(at, |node| match &message {
                    Packet::Record(message) => node.record.handle_message(&name(from), message.clone()),
                    Packet::Watchdogs(message) => node.watchdogs.handle_message(from as u32, message),
                });
            }
        }
    }

    /// Lets all parts go on that are not slow.
    fn settle(&mut self) {
        let [messages, agents] = self.slow.map(|slow| nodes_of(!slow));
        loop {
            if let Some(from) = messages.clone().find(|&node| self.can_deliver(node)) {
                self.deliver(from, self.with_ring_of(from));
            } else if let Some(at) = agents.clone().find(|&node| self.nodes[node].oldest().is_some()) {
                self.finish(at, true);
            } else if let Some(at) = agents.clone().find(|&node| self.nodes[node].unstored.is_some()) {
                self.with(at, Node::store);
            } else {
                return;
            }
        }
    }

    fn form(&mut self, members: Set, forming: Forming) {
        let stayed: [Set; NODES] = std::array::from_fn(|at| self.with_ring_of(at) & members);
        nodes_of(members).for_each(|at| self.with(at, |node| node.record.suspend()));
        for from in nodes_of(members).filter(|_| forming == Forming::Transitional) {
            (0..self.nodes[from].outbox.len()).for_each(|_| self.deliver(from, stayed[from]));
        }
        self.rings += 1;
        let (has_quorum, has_watchdogs) = (self.fencer.is_quorum(members), self.fencer != Fencer::Device);
        let (ring, names) = (self.rings, |set| nodes_of(set).map(name).collect());
        for at in nodes_of(members) {
            let view =
                View { id: ring.into(), sequence: ring.into(), members: names(members), stayed: names(stayed[at]) };
            self.with(at, |node| {
                node.ring = Some((ring, members));
                if has_watchdogs && stayed[at] != members {
                    node.watchdogs.handle_join(ring.into());
                }
                if has_watchdogs && has_quorum {
                    node.limit_lease();
                }
                node.record.handle_quorum(has_quorum);
                node.record.handle_view(view);
            });
        }
    }

    /// What an agent does. A failed one has done the harmful part.
    fn act(&mut self, at: usize, order: Order, ok: bool) {
        let (role, node) = (self.roles[at], &self.nodes[at]);
        let is_broken = node.running.front().is_some_and(|call| node.broken.contains(call));
        match order {
            Order::Start | Order::MigrateFrom => self.roles[at] = role.max(Some(Role::Started)),
            Order::Promote => self.roles[at] = role.map(|_| Role::Promoted),
            Order::Stop if ok => self.roles[at] = None,
            Order::Demote if ok => self.roles[at] = role.map(|_| Role::Started),
            Order::MigrateTo(target) if role == Some(Role::Started) && !is_broken => {
                (self.roles[at], self.roles[target]) = (None, self.roles[target].max(role));
            }
            _ => {}
        }
    }

    fn finish(&mut self, at: usize, ok: bool) {
        let Some((call, order)) = self.nodes[at].oldest() else { return };
        let before = self.roles[at];
        self.act(at, order, ok);
        let is_orphan = std::mem::take(&mut Arc::make_mut(&mut self.nodes[at]).has_orphan);
        let outcome = match order {
            _ if is_orphan => Outcome::Unknown,
            Order::Probe => finding(self.nodes[at].seen),
            Order::ProbeWithoutAgent => Outcome::NotInstalled,
            Order::Start | Order::MigrateFrom => Outcome::Active(Role::Started),
            Order::Stop => Outcome::Stopped,
            Order::Demote => Outcome::Demoted,
            Order::MigrateTo(_) if ok && before.is_some() && self.roles[at].is_none() => Outcome::Migrated,
            _ => Outcome::Unknown,
        };
        self.report(at, call, order, outcome);
    }

    fn report(&mut self, at: usize, call: u32, order: Order, outcome: Outcome) {
        self.with(at, |node| {
            node.orders.retain(|order| order.0 != call);
            node.running.retain(|&running| running != call);
            node.broken.retain(|&broken| broken != call);
            let service = name(SERVICE);
            node.record.handle_result(&operation(at, call, order), node.inventory.judge(&service, outcome));
            // A recurring monitor ends no entry.
            if call > 0 || matches!(outcome, Outcome::Active(_)) {
                node.inventory.handle_result(&service, outcome, node.record.is_target(&service, &name(at)), || None);
            }
            if matches!(outcome, Outcome::Active(_) | Outcome::Unpromoted) {
                node.inventory.note_run(&service);
            }
        });
    }

    fn restart(&mut self, at: usize, loses_power: bool) {
        if loses_power {
            self.roles[at] = None;
            for node in &mut self.nodes {
                let to_here = node.running.iter().filter(|&&call| node.orders.contains(&(call, Order::MigrateTo(at))));
                for call in to_here.copied().collect::<Vec<_>>() {
                    Arc::make_mut(node).broken.push(call);
                }
            }
        }
        let orphan = self.nodes[at].oldest().filter(|_| !loses_power);
        let broken = self.nodes[at].broken.clone();
        let earlier = self.nodes[at].clone();
        self.boots[at] += 1;
        self.nodes[at] = Node::new(at, self.boots[at], earlier.disk.clone(), self.fencer, earlier.record.rules.without);
        if !loses_power {
            Arc::make_mut(&mut self.nodes[at]).inherit(at, &earlier);
        }
        if let Some((call, order)) = orphan {
            let node = Arc::make_mut(&mut self.nodes[at]);
            (node.orders, node.running, node.has_orphan) = (vec![(call, order)], [call].into(), true);
            node.broken.extend(broken.into_iter().filter(|&it| it == call));
        }
        self.fencing.take_if(|fencing| fencing.by == at && fencing.has_reset);
    }

    /// The nodes that are still alike after an action; `None` if it equals another one but for the names of such nodes.
    fn alike_after(&self, action: Action) -> Option<Set> {
        let named = match action {
            Action::Form(members, _) => {
                let (inside, outside) = (self.alike & members, self.alike & !members);
                let larger = if inside.count_ones() >= outside.count_ones() { inside } else { outside };
                return (outside == 0 || inside < 1 << outside.trailing_zeros()).then_some(larger);
            }
            Action::Order(at, Order::MigrateTo(other)) | Action::Fence(at, other) | Action::Confirm(at, other) => {
                vec![at, other]
            }
            Action::Order(at, _) | Action::Finish(at, _) | Action::Monitor(at) | Action::Deliver(at) => vec![at],
            Action::Reboot(at) | Action::Restart(at) | Action::Leave(at) | Action::Slow(at, _) => vec![at],
            Action::Withdraw(at) | Action::Store(at) => vec![at],
            Action::Reset | Action::Fenced => Vec::new(),
        };
        let is_lowest = |alike: Set, at: usize| alike >> at & 1 == 0 || alike.trailing_zeros() as usize == at;
        named.into_iter().try_fold(self.alike, |alike, at| is_lowest(alike, at).then_some(alike & !(1 << at)))
    }

    fn step(&mut self, action: Action) {
        let Bounds { orders, faults, views, slow } = &mut self.left;
        match action {
            Action::Order(..) | Action::Monitor(_) => *orders -= 1,
            Action::Form(..) => *views -= 1,
            Action::Slow(..) => *slow -= 1,
            Action::Reboot(_)
            | Action::Restart(_)
            | Action::Leave(_)
            | Action::Fence(..)
            | Action::Withdraw(_)
            | Action::Confirm(..) => *faults -= 1,
            _ => {}
        }
        match action {
            Action::Order(at, order) => {
                self.with(at, |node| {
                    let call = node.orders.last().map_or(1, |last| last.0 + 1);
                    node.orders.push((call, order));
                    node.record.request(operation(at, call, order), Some(Limit::ONE));
                });
            }
            Action::Slow(at, part) => self.slow[part as usize] |= 1 << at,
            Action::Finish(at, ok) => self.finish(at, ok),
            Action::Monitor(at) => self.report(at, 0, Order::Probe, finding(self.roles[at])),
            Action::Deliver(from) => self.deliver(from, self.with_ring_of(from)),
            Action::Form(members, forming) => self.form(members, forming),
            Action::Reboot(at) => self.restart(at, true),
            Action::Restart(at) => self.restart(at, false),
            Action::Leave(at) => self.with(at, |node| {
                node.is_leaving = true;
                node.record.leave();
            }),
            Action::Withdraw(at) => {
                self.with(at, |node| node.watchdogs.declare(Declaration::Unlimited(Some(watchdogs::TIME))))
            }
            Action::Confirm(by, target) => self.confirm(by, target),
            Action::Store(at) => self.with(at, Node::store),
            Action::Fence(by, target) if self.fencer != Fencer::Device => self.await_watchdog(by, target),
            Action::Fence(by, target) => {
                let id = self.left.faults;
                self.fencing = Some(Fencing { by, target, id, has_reset: false });
                for at in nodes_of(self.with_ring_of(by)) {
                    self.with(at, |node| node.record.handle_fencing_began(id.to_string().into(), name(target)));
                }
            }
            Action::Reset => {
                let Some(fencing) = self.fencing else { return };
                self.restart(fencing.target, true);
                self.fencing = Some(Fencing { has_reset: true, ..fencing });
            }
            Action::Fenced => {
                let Some(Fencing { by, id, .. }) = self.fencing.take() else { return };
                for at in nodes_of(self.with_ring_of(by)) {
                    self.with(at, |node| node.record.handle_fencing_ended(id.to_string().into(), true));
                }
            }
        }
    }

    /// Runs these actions.
    fn after(mut self, actions: &[Action]) -> World {
        for &action in actions {
            self.alike = self.alike_after(action).unwrap_or(0);
            self.step(action);
            self.settle();
        }
        self
    }
}

const ALL: Action = Action::Form(0b111, Forming::Direct);
const START: Action = Action::Order(0, Order::Start);

// How the states are reached from which a search begins.
const COLD: &[Action] = &[];
const IDLE: &[Action] = &[ALL];
const RUNNING: &[Action] = &[ALL, START];
const PROMOTED: &[Action] = &[ALL, START, Action::Order(0, Order::Promote)];
const MIGRATED: &[Action] = &[ALL, START, Action::Order(0, Order::MigrateTo(1))];
const ONE_DOWN: &[Action] = &[ALL, Action::Leave(0), Action::Reboot(0), Action::Form(0b110, Forming::Direct)];

type Beginnings = &'static [&'static [Action]];

const SAFE: &str = "the resource runs once";
const PROMOTED_ONCE: &str = "one instance is promoted";

#[derive(Clone, Copy)]
struct Cluster {
    beginnings: Beginnings,
    bounds: Bounds,
    without: Option<Rule>,
    /// Whether the resource is a clone that runs on all nodes. Then only promotions are ordered and limited.
    is_clone: bool,
    fencer: Fencer,
}

impl Model for Cluster {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        let begin = |actions: &&[Action]| {
            let mut world = World::new(self.fencer, self.without).after(actions);
            if self.is_clone {
                world.roles = world.roles.map(|role| role.max(Some(Role::Started)));
            }
            World { left: self.bounds, ..world }
        };
        self.beginnings.iter().map(begin).collect()
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        let Bounds { orders, faults, views, slow } = world.left;
        if slow > 0 {
            let parts = [Part::Messages, Part::Agents].into_iter();
            let fast =
                parts.flat_map(|part| nodes_of(!world.slow[part as usize]).map(move |at| Action::Slow(at, part)));
            return actions.extend(fast);
        }
        let activates = |order| !matches!(order, Order::Stop | Order::Demote | Order::Probe | Order::ProbeWithoutAgent);
        let is_activating = world.nodes.iter().any(|node| node.orders.iter().any(|order| activates(order.1)));
        if orders == 0 && !is_activating {
            return;
        }
        for (at, node) in world.nodes.iter().enumerate() {
            let others = (0..self.fencer.nodes()).filter(move |&other| other != at);
            if orders > 0 && node.ring.is_some() {
                let order = |order| Action::Order(at, order);
                if self.is_clone {
                    actions.extend([Order::Promote, Order::Demote].map(order));
                } else {
                    actions.extend([Order::Start, Order::MigrateFrom].map(order));
                }
                // Otherwise these see no claim that they could end, or nothing follows them.
                let is_involved = node.record.owners(&name(SERVICE)).any(|owner| *owner == name(at));
                if (is_involved || world.roles[at].is_some() || !node.orders.is_empty())
                    && (orders > 1 || is_activating)
                {
                    actions.extend([Order::Stop, Order::Probe].map(order));
                    actions
                        .extend((!self.is_clone && world.roles[at].is_some()).then(|| order(Order::ProbeWithoutAgent)));
                    actions.extend((!node.has_orphan).then_some(Action::Monitor(at)));
                }
                let migrates = !self.is_clone && world.roles[at].is_some();
                actions.extend(others.clone().filter(|_| migrates).map(|target| order(Order::MigrateTo(target))));
            }
            if let Some((_, order)) = node.oldest() {
                actions.push(Action::Finish(at, true));
                // Other failures prove nothing, and so equal an agent that never ends.
                actions.extend(matches!(order, Order::MigrateTo(_)).then_some(Action::Finish(at, false)));
            }
            actions.extend(world.can_deliver(at).then_some(Action::Deliver(at)));
            actions.extend(node.unstored.is_some().then_some(Action::Store(at)));
            if faults > 0 && node.ring.is_some() {
                actions.extend([Action::Reboot(at), Action::Restart(at)]);
                actions.extend(node.record.is_in_sync().then_some(Action::Leave(at)));
                actions.extend(node.watchdogs.is_bound().then_some(Action::Withdraw(at)));
                let may_fence = |&target: &usize| match self.fencer {
                    Fencer::Device => world.fencing.is_none(),
                    _ => world.may_await_watchdog(at, target),
                };
                actions
                    .extend(others.clone().filter(|&it| world.may_confirm(at, it)).map(|it| Action::Confirm(at, it)));
                actions.extend(others.filter(may_fence).map(|target| Action::Fence(at, target)));
            }
        }
        match world.fencing {
            Some(Fencing { has_reset: true, .. }) => actions.push(Action::Fenced),
            Some(_) => actions.push(Action::Reset),
            None => {}
        }
        for members in (1..1 << self.fencer.nodes()).filter(|_| views > 0) {
            let has_messages = nodes_of(members).any(|at| !world.nodes[at].outbox.is_empty());
            let is_intact =
                |at: usize| world.nodes[at].ring.is_some_and(|it| it.1 == members) && world.with_ring_of(at) == members;
            actions.extend(
                (has_messages || !nodes_of(members).all(is_intact)).then_some(Action::Form(members, Forming::Direct)),
            );
            actions.extend(has_messages.then_some(Action::Form(members, Forming::Transitional)));
        }
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        let alike = Some(world.alike_after(action)?).filter(|set| set.count_ones() > 1).unwrap_or(0);
        let mut next = World { alike, ..world.clone() };
        next.step(action);
        next.settle();
        // An order that was refused at once has only used up a part of the bounds.
        (!matches!(action, Action::Order(..) | Action::Monitor(_)) || next.nodes != world.nodes).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        fn count(world: &World, role: Role) -> usize {
            world.roles.iter().filter(|it| **it >= Some(role)).count()
        }
        match self.is_clone {
            true => vec![Property::always(PROMOTED_ONCE, |_, world| count(world, Role::Promoted) <= 1)],
            false => vec![Property::always(SAFE, |_, world| count(world, Role::Started) <= 1)],
        }
    }
}

/// Explores all states within the bounds, and returns a counterexample if there is one.
fn explore(cluster: Cluster) -> Option<Vec<Action>> {
    let checker = cluster.checker().finish_when(HasDiscoveries::AnyFailures).spawn_dfs().join();
    let found = checker.discoveries().into_values().next().map(stateright::Path::into_actions);
    let Cluster { bounds, without, is_clone, fencer, .. } = cluster;
    println!(
        "{bounds:?}, {fencer:?}, clone: {is_clone}, without {without:?}: {} states, {found:?}",
        checker.unique_state_count()
    );
    found
}

const fn bounds([orders, faults, views, slow]: [u8; 4]) -> Bounds {
    Bounds { orders, faults, views, slow }
}

fn assert_safe(is_clone: bool, all: &[[u8; 4]]) {
    let beginnings: Beginnings =
        if is_clone { &[COLD, IDLE, PROMOTED, ONE_DOWN] } else { &[COLD, IDLE, RUNNING, MIGRATED, ONE_DOWN] };
    for &limits in all {
        assert_eq!(
            explore(Cluster { beginnings, bounds: bounds(limits), without: None, is_clone, fencer: Fencer::Device }),
            None
        );
    }
}

/// Whether to use the bounds of the documentation, which take minutes.
fn is_full() -> bool {
    std::env::var_os("METRONOME_FULL_MODEL").is_some()
}

#[test]
#[ignore = "slow"]
fn a_resource_never_runs_twice() {
    assert_safe(false, if is_full() { FULL } else { QUICK });
}

#[test]
#[ignore = "slow"]
fn two_instances_are_never_promoted() {
    assert_safe(true, if is_full() { FULL } else { QUICK });
}

/// Orders, faults, views and slow parts.
const QUICK: &[[u8; 4]] = &[[3, 0, 0, 6], [2, 1, 1, 0], [1, 2, 1, 0]];
const FULL: &[[u8; 4]] = &[[5, 0, 0, 6], [3, 1, 0, 6], [2, 1, 1, 1], [3, 1, 1, 0], [1, 3, 1, 0], [2, 2, 2, 0]];

/// The agent outlives the source's process, and the migration arrives after a stop on the target.
#[test]
fn a_restarted_source_keeps_its_migration_open() {
    let migrating = [ALL, START, Action::Slow(0, Part::Agents), Action::Order(0, Order::MigrateTo(1))];
    let arrival = [Action::Restart(0), ALL, Action::Order(1, Order::Stop), Action::Finish(0, true), Action::Monitor(0)];
    let world = World::new(Fencer::Device, None).after(&migrating).after(&arrival);
    assert_eq!(world.after(&[Action::Order(2, Order::Start)]).roles, [None, Some(Role::Started), None]);
}

/// All processes end while an agent migrates the resource, and that goes on.
const FORGOTTEN: &[Action] = &[
    ALL,
    START,
    Action::Slow(0, Part::Agents),
    Action::Order(0, Order::MigrateTo(1)),
    Action::Restart(0),
    Action::Restart(1),
    Action::Restart(2),
];

#[test]
#[ignore = "slow"]
fn a_migration_outlasts_the_memory_of_all_nodes() {
    for limits in if is_full() { &[[4, 0, 2, 0], [3, 1, 2, 0]][..] } else { &[[3, 0, 2, 0]] } {
        let (beginnings, fencer) = (&[FORGOTTEN], Fencer::Device);
        assert_eq!(
            explore(Cluster { beginnings, bounds: bounds(*limits), without: None, is_clone: false, fencer }),
            None
        );
    }
}

#[test]
#[ignore = "slow"]
fn each_rule_is_needed() {
    const MIGRATING: &[Action] = &[ALL, START, Action::Slow(0, Part::Agents), Action::Order(0, Order::MigrateTo(1))];
    const LEAVING: &[Action] = &[ALL, START, Action::Leave(2)];
    const ALL_LEAVING: &[Action] = &[ALL, Action::Leave(0), Action::Leave(1), Action::Leave(2)];
    const ONE_ALONE: &[Action] = &[
        ALL,
        Action::Leave(0),
        Action::Reboot(0),
        Action::Form(0b110, Forming::Direct),
        Action::Form(0b001, Forming::Direct),
        Action::Fence(0, 1),
    ];
    let cases: [(Rule, Beginnings, [u8; 4]); 17] = [
        (Rule::Limit, &[RUNNING], [1, 0, 0, 0]),
        (Rule::AccountForAbsent, &[RUNNING], [1, 2, 1, 0]),
        (Rule::DecideAtDelivery, &[IDLE], [2, 0, 0, 1]),
        (Rule::DecideInRegularConfiguration, &[IDLE], [2, 1, 2, 1]),
        (Rule::KeepWhileRunning, &[IDLE], [3, 0, 0, 1]),
        (Rule::IgnoreLateFencing, &[IDLE], [2, 1, 1, 0]),
        (Rule::ClaimTarget, &[MIGRATED], [2, 0, 0, 0]),
        (Rule::TargetIsPresent, &[LEAVING], [3, 0, 2, 0]),
        (Rule::KeepDuringMigration, &[RUNNING], [4, 0, 0, 1]),
        (Rule::AwaitArrival, &[RUNNING], [2, 0, 0, 1]),
        (Rule::RestoreMigration, &[FORGOTTEN], [3, 0, 1, 0]),
        (Rule::ForgetAfterDeparture, &[ALL_LEAVING], [2, 0, 2, 0]),
        (Rule::FenceWithQuorum, &[ONE_ALONE], [2, 1, 1, 0]),
        (Rule::PreferInSync, &[RUNNING], [1, 2, 1, 0]),
        (Rule::AddOwnClaims, &[RUNNING], [1, 3, 1, 0]),
        (Rule::InheritClaims, &[MIGRATING], [3, 1, 1, 0]),
        (Rule::NeedEvidence, &[RUNNING], [2, 0, 0, 0]),
    ];
    for (rule, beginnings, limits) in cases {
        let cluster = Cluster {
            beginnings,
            bounds: bounds(limits),
            without: Some(rule),
            is_clone: false,
            fencer: Fencer::Device,
        };
        assert!(explore(cluster).is_some(), "{rule:?} is not needed");
        if is_full() {
            assert_eq!(explore(Cluster { without: None, ..cluster }), None);
        }
    }
}
