//! The production vote service, quorum device and arbiter, with rings and connections whose faults the model chooses.
//!
//! A ring *works* while all its members are in it and run. Only then does it deliver, which takes no time. A member
//! of a ring that does not work keeps its last decision; the wait for a watchdog allows for that separately.

use super::kept::Wait;
use super::qnetd::Qnetd;
use bytes::Bytes;
use itertools::Itertools;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;
use totem_core::config::{Config, DeviceModel, DeviceSettings, Value};
use totem_core::quorum::arbiter::{Arbiter, ArbiterClient, ArbiterOutput, ClientId, ClientOptions, Framing, Message};
use totem_core::quorum::{ARBITER_HAS_LEASES, Device, DeviceInput, DeviceOutput, Options, Output, Roster, VoteQuorum};
use totem_core::sync::{Progress, Service, ServiceMessage, SyncPhase};
use totem_core::wire::{ByteOrder, NodeId, RingId};

const NAME: &str = "Qdevice";

/// Nodes as bits; the lowest stands for the first.
pub(super) type Nodes = u8;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Step {
    /// These nodes form a ring. The others stay in theirs, whether those work or not.
    Form(Nodes),
    /// These form one ring, and all others another.
    Split(Nodes),
    /// These form a ring that fails in its synchronisation. The node `late` never learns of it, or announces itself
    /// there and misses the rest, which the others then finish.
    Interrupt {
        ring: Nodes,
        late: usize,
        has_announced: bool,
    },
    /// A node's heuristics begin to fail, or pass again.
    Recheck(usize),
    /// Nothing passes between a node and the arbiter, or only from the node. TCP delivers it after `Mend`.
    Cut(usize),
    CutReplies(usize),
    Mend(usize),
    /// A connection ends, and only one side notices.
    ResetAtArbiter(usize),
    ResetAtNode(usize),
    /// A node replaces its device.
    Reload(usize),
    /// A node's process starts again, in a ring of its own.
    Restart(usize),
    Pause(usize),
    Resume(usize),
    RestartArbiter,
    Wait(u64),
}

#[derive(Clone)]
pub(super) enum Server {
    Own(Arbiter),
    Foreign(Qnetd),
}

#[derive(Clone)]
struct Node {
    votes: VoteQuorum,
    device: Option<ArbiterClient>,
    ring: RingId,
    members: Nodes,
    /// Whether it has done its part of the synchronisation, and whether all have.
    is_ready: bool,
    is_settled: bool,
    is_paused: bool,
    passes_heuristics: bool,
    connection: Option<ClientId>,
    /// `None` closes a connection.
    to_arbiter: VecDeque<(ClientId, Option<Bytes>)>,
    to_node: VecDeque<DeviceInput>,
    holds_requests: bool,
    holds_replies: bool,
    /// When its device first voted for an arbiter without leases. A wait for a watchdog begins anew then.
    first_vote_at: Duration,
    wait: Wait,
}

#[derive(Clone)]
pub(super) struct World {
    /// The configuration of each node.
    configs: Rc<[Config]>,
    has_heuristics: bool,
    nodes: Vec<Node>,
    server: Server,
    now: Duration,
    /// The last number of a ring or connection.
    counter: u64,
    overlap_since: Option<Duration>,
    /// The longest time for which a node has waited with quorum, while another ring that works had quorum too.
    pub(super) overlap: Option<Duration>,
    /// Whether a ring has had quorum with a kept vote.
    pub(super) has_kept_vote: bool,
    /// Whether a ring apart from such a one has had quorum during the [`Wait`] of a member.
    pub(super) has_wrong_kept_vote: bool,
    /// A mutation: the arbiter calls every vote kept.
    pub(super) is_always_kept: bool,
}

fn device_of(config: &Config) -> Option<ArbiterClient> {
    let settings = DeviceSettings::read(config).unwrap()?;
    let DeviceModel::Net(net) = &settings.model else { panic!("only an arbiter is modelled") };
    assert!(!settings.master_wins, "master_wins is not modelled");
    Some(ArbiterClient::new(ClientOptions::of(config, &settings, net)))
}

pub(super) fn decode(bytes: &[u8]) -> Message {
    let mut framing = Framing::default();
    framing.push(bytes);
    framing.next_message().unwrap().unwrap()
}

fn pop_if<T>(queue: &mut VecDeque<T>, is_due: impl Fn(&T) -> bool) -> Option<T> {
    queue.front().filter(|it| is_due(it))?;
    queue.pop_front()
}

impl Node {
    fn new(config: &Config) -> Node {
        let options = Options::at_start(&config.quorum, Roster::of(config), 0, &mut Vec::new()).unwrap();
        assert!(!options.allow_downscale, "no step lets a node announce that it leaves");
        let (mut votes, device) = (VoteQuorum::new(NodeId(config.local_node().id), options, 0), device_of(config));
        votes.require_agreement();
        device.iter().for_each(|_| _ = votes.device_register(NAME).unwrap());
        Node {
            votes,
            device,
            ring: RingId::default(),
            members: 0,
            is_ready: false,
            is_settled: false,
            is_paused: false,
            passes_heuristics: true,
            connection: None,
            to_arbiter: VecDeque::new(),
            to_node: VecDeque::new(),
            holds_requests: false,
            holds_replies: false,
            first_vote_at: Duration::ZERO,
            wait: Wait::default(),
        }
    }

    fn close(&mut self) {
        self.to_node.clear();
        self.to_arbiter.extend(self.connection.take().map(|id| (id, None)));
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let device = self.device.as_ref().and_then(Device::poll_timeout);
        self.votes.poll_timeout().into_iter().chain(device).min().filter(|_| !self.is_paused)
    }
}

impl World {
    /// All nodes have started, and have been in one ring for a while.
    pub(super) fn new(configs: Vec<Config>, server: Server) -> World {
        let (nodes, now) = (configs.iter().map(Node::new).collect(), Duration::ZERO);
        let has_heuristics = DeviceSettings::read(&configs[0]).unwrap().is_some_and(|it| it.heuristics.is_some());
        let mut world = World {
            configs: configs.into(),
            has_heuristics,
            nodes,
            server,
            now,
            counter: 0,
            overlap_since: None,
            overlap: None,
            has_kept_vote: false,
            has_wrong_kept_vote: false,
            is_always_kept: false,
        };
        (0..world.nodes.len()).for_each(|at| world.apply(Step::Form(1 << at)));
        [Step::Form(world.all()), Step::Wait(15)].into_iter().for_each(|step| world.apply(step));
        let votes: u32 = world.configs[0].nodes.iter().map(|node| node.votes).sum();
        let lacks_votes = world.configs[0].quorum.expected_votes > votes;
        assert!(lacks_votes || world.quorums().count() == 1);
        world
    }

    pub(super) fn all(&self) -> Nodes {
        (1 << self.nodes.len()) - 1
    }

    fn each(&self, set: Nodes) -> impl Iterator<Item = usize> + use<> {
        (0..self.nodes.len()).filter(move |at| set >> at & 1 == 1)
    }

    /// The steps that can happen now.
    pub(super) fn steps(&self) -> Vec<Step> {
        let runs = |set: Nodes| self.each(set).all(|at| !self.nodes[at].is_paused);
        let mut steps: Vec<Step> = (1..=self.all()).filter(|&set| runs(set)).map(Step::Form).collect();
        steps.extend((1..self.all()).step_by(2).filter(|_| runs(self.all())).map(Step::Split));
        steps.extend(self.each(self.all()).map(Step::Restart));
        // Without timers a wait changes nothing, and a paused node is one that joins no ring.
        let options = self.nodes[0].votes.options();
        if options.device.is_none() && !options.last_man_standing {
            return steps;
        }
        for (at, node) in self.nodes.iter().enumerate() {
            steps.push(if node.is_paused { Step::Resume(at) } else { Step::Pause(at) });
            steps.extend((self.has_heuristics && !node.is_paused).then_some(Step::Recheck(at)));
            if node.device.is_some() {
                steps.extend(if node.holds_replies {
                    vec![Step::Mend(at)]
                } else {
                    vec![Step::Cut(at), Step::CutReplies(at)]
                });
                steps.extend(
                    node.connection.into_iter().flat_map(|_| [Step::ResetAtArbiter(at), Step::ResetAtNode(at)]),
                );
                steps.extend((!node.is_paused).then_some(Step::Reload(at)));
            }
        }
        steps.extend(self.nodes[0].device.iter().flat_map(|_| [Step::RestartArbiter, Step::Wait(6)]));
        steps.push(Step::Wait(13));
        steps
    }

    /// The rings that can fail now, if a decision depends on earlier rings.
    pub(super) fn interruptions(&self) -> Vec<Step> {
        let options = self.nodes[0].votes.options();
        let has_history = options.tie_breaker.is_on() || options.last_man_standing;
        let can_form = |&ring: &Nodes| ring.count_ones() > 1 && self.each(ring).all(|at| !self.nodes[at].is_paused);
        let rings = (1..=self.all()).filter(|_| has_history).filter(can_form);
        let both = |ring, late| [false, true].map(|has_announced| Step::Interrupt { ring, late, has_announced });
        rings.flat_map(|ring| self.each(ring).flat_map(move |late| both(ring, late))).collect()
    }

    pub(super) fn apply(&mut self, step: Step) {
        let now = self.now;
        match step {
            Step::Form(set) => self.form(set),
            Step::Split(set) => [set, self.all() & !set].into_iter().for_each(|side| self.form(side)),
            Step::Interrupt { ring, late, has_announced } => self.interrupt(ring, late, has_announced),
            Step::Recheck(at) => {
                let node = &mut self.nodes[at];
                node.passes_heuristics ^= true;
                node.device.as_mut().unwrap().handle_input(now, DeviceInput::Checked(node.passes_heuristics));
            }
            Step::Cut(at) | Step::CutReplies(at) | Step::Mend(at) => {
                let node = &mut self.nodes[at];
                (node.holds_requests, node.holds_replies) = (step == Step::Cut(at), step != Step::Mend(at));
            }
            Step::ResetAtArbiter(at) => {
                let node = &mut self.nodes[at];
                node.to_arbiter.push_front((node.connection.unwrap(), None));
            }
            Step::ResetAtNode(at) => {
                let node = &mut self.nodes[at];
                (node.connection, node.to_node) = (None, [DeviceInput::Disconnected].into());
            }
            Step::Reload(at) => self.reload(at),
            Step::Restart(at) => {
                self.nodes[at].close();
                let Node { to_arbiter, holds_requests, holds_replies, .. } = self.nodes[at].clone();
                self.nodes[at] = Node { to_arbiter, holds_requests, holds_replies, ..Node::new(&self.configs[at]) };
                self.form(1 << at);
            }
            Step::Pause(at) => self.nodes[at].is_paused = true,
            Step::Resume(at) => {
                // Its timers are served as soon as it has read what has arrived.
                let node = &mut self.nodes[at];
                node.is_paused = false;
                while let Some((device, input)) =
                    node.device.as_mut().zip(pop_if(&mut node.to_node, |_| !node.holds_replies))
                {
                    device.handle_input(now, input);
                }
                self.serve_timers();
            }
            Step::RestartArbiter => {
                self.server = match self.server {
                    Server::Own(_) => Server::Own(Arbiter::restarted(now)),
                    Server::Foreign(_) => Server::Foreign(Qnetd::default()),
                };
                for node in &mut self.nodes {
                    node.to_arbiter.clear();
                    node.to_node.extend(node.connection.take().map(|_| DeviceInput::Disconnected));
                }
            }
            Step::Wait(seconds) => return self.wait(now + Duration::from_secs(seconds)),
        }
        self.run();
    }

    fn form(&mut self, set: Nodes) {
        self.begin_ring(set, set);
    }

    /// Of the members `set`, those in `told` begin to synchronise.
    fn begin_ring(&mut self, set: Nodes, told: Nodes) {
        self.counter += 1;
        let members: Vec<NodeId> = self.each(set).map(|at| NodeId(at as u32 + 1)).collect();
        let ring = RingId::new(members[0], self.counter);
        let has_join = !self.each(set).map(|at| self.nodes[at].ring).all_equal();
        for at in self.each(told) {
            let node = &mut self.nodes[at];
            node.wait.has_join |= has_join;
            (node.ring, node.members, node.is_ready, node.is_settled) = (ring, set, false, false);
            node.votes.handle_sync(self.now, SyncPhase::Init { transitional: &[], members: &members, ring });
        }
    }

    fn interrupt(&mut self, ring: Nodes, late: usize, has_announced: bool) {
        let others = ring & !(1 << late);
        let told = if has_announced { ring } else { others };
        self.begin_ring(ring, told);
        for at in self.each(told) {
            self.nodes[at].votes.handle_sync(self.now, SyncPhase::Process);
            self.multicast(at, others);
        }
        if has_announced {
            self.activate(others);
            (self.nodes[late].ring, self.nodes[late].members) = (RingId::default(), 0);
        }
    }

    /// Delivers what a node has to send. Returns whether there was anything.
    fn multicast(&mut self, at: usize, receivers: Nodes) -> bool {
        let mut has_sent = false;
        while let Some(outgoing) = self.nodes[at].votes.poll_send() {
            let data: Bytes = [outgoing.head, outgoing.payload].concat().into();
            let (from, function) = (NodeId(at as u32 + 1), u16::from_le_bytes([data[0], data[1]]));
            let message = ServiceMessage { from, function, order: ByteOrder::Little, data };
            self.each(receivers).for_each(|to| self.nodes[to].votes.handle_message(self.now, &message).unwrap());
            has_sent = true;
        }
        has_sent
    }

    fn activate(&mut self, members: Nodes) {
        for at in self.each(members) {
            self.nodes[at].votes.handle_sync(self.now, SyncPhase::Activate);
            self.nodes[at].is_settled = true;
        }
    }

    fn reload(&mut self, at: usize) {
        // The votes of two devices are told apart by their times.
        self.now += Duration::from_micros(1);
        let (node, now) = (&mut self.nodes[at], self.now);
        node.close();
        let old = std::mem::replace(&mut node.device, device_of(&self.configs[at])).unwrap();
        old.lease_end().into_iter().for_each(|end| node.votes.device_replaced(end));
        let ((ring, members), device) = (node.votes.members(), node.device.as_mut().unwrap());
        device.handle_input(now, DeviceInput::Ring { ring, members: members.to_vec() });
        device.handle_input(now, DeviceInput::Quorate(node.votes.is_quorate()));
    }

    fn wait(&mut self, end: Duration) {
        loop {
            let server = match &self.server {
                Server::Own(it) => it.poll_timeout(),
                Server::Foreign(it) => it.poll_timeout(),
            };
            let next = self.nodes.iter().filter_map(Node::poll_timeout).chain(server).min().filter(|&at| at <= end);
            self.now = self.now.max(next.unwrap_or(end));
            self.measure();
            if next.is_none() {
                return;
            }
            self.serve_timers();
            self.run();
        }
    }

    fn serve_timers(&mut self) {
        let now = self.now;
        for node in self.nodes.iter_mut().filter(|node| node.poll_timeout().is_some_and(|at| at <= now)) {
            node.votes.handle_timeout(now);
            node.device.iter_mut().for_each(|device| device.handle_timeout(now));
        }
        match &mut self.server {
            Server::Own(it) => it.handle_timeout(now),
            Server::Foreign(it) => it.handle_timeout(now),
        }
    }

    /// Until nothing moves. Rings go first, so that each message of the arbiter has its effect before the next one.
    fn run(&mut self) {
        loop {
            let all = 0..self.nodes.len();
            if all.clone().fold(false, |moved, at| self.serve_device(at) | moved)
                || all.clone().any(|at| self.serve_ring(at))
            {
                continue;
            }
            self.measure();
            if !(self.answer() || all.into_iter().any(|at| self.deliver(at))) {
                return;
            }
        }
    }

    fn works(&self, at: usize) -> bool {
        let Node { ring, members, .. } = self.nodes[at];
        members != 0 && self.each(members).all(|other| self.nodes[other].ring == ring && !self.nodes[other].is_paused)
    }

    fn serve_ring(&mut self, at: usize) -> bool {
        if !self.works(at) {
            return false;
        }
        let (now, members) = (self.now, self.nodes[at].members);
        let node = &mut self.nodes[at];
        let was_ready = node.is_ready;
        node.is_ready = was_ready || node.votes.handle_sync(now, SyncPhase::Process) == Progress::Done;
        let mut moved = (node.is_ready != was_ready) | self.multicast(at, members);
        if !self.nodes[at].is_settled && self.each(members).all(|other| self.nodes[other].is_ready) {
            self.activate(members);
            moved = true;
        }
        // The device has to learn of the ring before the synchronisation can go on.
        moved | self.serve_device(at)
    }

    fn serve_device(&mut self, at: usize) -> bool {
        let (node, now, mut moved) = (&mut self.nodes[at], self.now, false);
        while let Some(output) = node.votes.poll_output() {
            node.wait.handle_output(&output);
            let input = match output {
                Output::NodeList { ring, members } => DeviceInput::Ring { ring, members },
                Output::Quorum { quorate, .. } => DeviceInput::Quorate(quorate),
                Output::Key(ARBITER_HAS_LEASES, Value::U8(0)) => {
                    node.first_vote_at = now;
                    continue;
                }
                _ => continue,
            };
            node.device.as_mut().into_iter().for_each(|device| device.handle_input(now, input.clone()));
        }
        while let Some(output) = node.device.as_mut().and_then(Device::poll_output) {
            moved = true;
            match output {
                DeviceOutput::Vote { yes, ring } => {
                    node.votes.device_votes(now, NAME, node.device.as_ref().unwrap(), yes, ring)
                }
                DeviceOutput::Connect => {
                    self.counter += 1;
                    node.connection = Some(ClientId(self.counter));
                    node.to_arbiter.push_back((ClientId(self.counter), Some(Bytes::new())));
                }
                DeviceOutput::Check => {
                    node.device.as_mut().unwrap().handle_input(now, DeviceInput::Checked(node.passes_heuristics));
                }
                DeviceOutput::Disconnect => node.close(),
                DeviceOutput::Send(bytes) => node.to_arbiter.extend(node.connection.map(|id| (id, Some(bytes)))),
                _ => {}
            }
        }
        moved
    }

    /// Passes one message over a node's connection. An empty one opens it.
    fn deliver(&mut self, at: usize) -> bool {
        let (node, now) = (&mut self.nodes[at], self.now);
        if let Some(input) = pop_if(&mut node.to_node, |_| !node.holds_replies && !node.is_paused) {
            node.device.as_mut().unwrap().handle_input(now, input);
            return true;
        }
        // A reset can come from the middle of a path that is cut.
        let is_due =
            |it: &(ClientId, Option<Bytes>)| !node.holds_requests || (it.1.is_none() && Some(it.0) == node.connection);
        let Some((id, bytes)) = pop_if(&mut node.to_arbiter, is_due) else { return false };
        let opens = bytes.as_ref().is_some_and(Bytes::is_empty);
        node.to_node.extend((opens && node.connection == Some(id)).then_some(DeviceInput::Connected));
        match (&mut self.server, bytes) {
            (Server::Own(it), Some(_)) if opens => it.handle_connect(now, id),
            (Server::Own(it), Some(bytes)) => it.handle_bytes(now, id, &bytes),
            (Server::Own(it), None) => it.handle_disconnect(now, id),
            (Server::Foreign(_), Some(_)) if opens => {}
            (Server::Foreign(it), Some(bytes)) => it.handle_bytes(now, id, &bytes),
            (Server::Foreign(it), None) => it.handle_disconnect(id),
        }
        true
    }

    fn answer(&mut self) -> bool {
        let output = match &mut self.server {
            Server::Own(it) => it.poll_output(),
            Server::Foreign(it) => it.outputs.pop_front(),
        };
        let (id, input) = match output {
            Some(ArbiterOutput::Send { to, bytes }) if self.is_always_kept => {
                (to, DeviceInput::Received(Message { is_kept: true, ..decode(&bytes) }.encode()))
            }
            Some(ArbiterOutput::Send { to, bytes }) => (to, DeviceInput::Received(bytes)),
            Some(ArbiterOutput::Close(id)) => (id, DeviceInput::Disconnected),
            None => return false,
        };
        if let Some(node) = self.nodes.iter_mut().find(|node| node.connection == Some(id)) {
            node.connection.take_if(|_| input == DeviceInput::Disconnected);
            node.to_node.push_back(input);
        }
        true
    }

    /// The rings that work, and in which some member has quorum.
    pub(super) fn quorums(&self) -> impl Iterator<Item = Nodes> {
        let has_quorum = |at: usize| self.nodes[at].is_settled && self.nodes[at].votes.is_quorate();
        let is_first = |&at: &usize| self.nodes[at].members.trailing_zeros() as usize == at && self.works(at);
        let rings = (0..self.nodes.len()).filter(is_first).map(|at| self.nodes[at].members);
        rings.filter(move |&members| self.each(members).any(has_quorum))
    }

    /// Whether a node's ring works, and has quorum with a kept vote.
    pub(super) fn keeps_vote(&self, at: usize) -> bool {
        self.nodes[at].wait.is_kept_in(self.nodes[at].ring.seq) && self.works(at)
    }

    fn judge_kept_votes(&mut self, quorums: &[Nodes]) {
        for at in 0..self.nodes.len() {
            quorums.iter().for_each(|&ring| self.nodes[at].wait.note_quorum(ring));
            if self.keeps_vote(at) {
                let Node { ref wait, members, .. } = self.nodes[at];
                self.has_kept_vote = true;
                self.has_wrong_kept_vote |= wait.has_missed_quorum_apart_from(members);
            }
        }
    }

    fn measure(&mut self) {
        let quorums = Vec::from_iter(self.quorums());
        self.judge_kept_votes(&quorums);
        let has_two = quorums.len() > 1;
        self.overlap_since = has_two.then(|| self.overlap_since.unwrap_or(self.now));
        let Some(since) = self.overlap_since else { return };
        let first_vote = quorums.iter().flat_map(|&ring| self.each(ring)).map(|at| self.nodes[at].first_vote_at).min();
        self.overlap = self.overlap.max(first_vote.map(|at| self.now - since.max(at)));
    }
}
