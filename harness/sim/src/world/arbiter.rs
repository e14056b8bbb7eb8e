//! The network arbiter, the quorum device of each node, and the TCP connections between them [QG-4.3 to QG-4.7].
//!
//! The arbiter is on a network of its own: partitions of the ring do not affect it.

use crate::world::host::Power;
use crate::{Kind, NodeIx, SimEvent, Simulation};
use bytes::Bytes;
use rand::RngExt;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;
use totem_core::config::{Config, CsError, DeviceModel, DeviceSettings};
use totem_core::member::{Member, Output};
use totem_core::quorum::arbiter::{Arbiter, ArbiterClient, ArbiterOutput, ClientId, ClientOptions};
use totem_core::quorum::{Device, DeviceInput, DeviceOutput, Output as VoteOutput};

/// The name under which a device registers.
const NAME: &str = "Qdevice";

/// A fault of the arbiter, or its repair.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ArbiterFault {
    /// `down`: its process ends, which closes all connections.
    Down,
    /// `up`: it starts again, with no state.
    Up,
    /// `cut NODE`: no packets pass between it and this node.
    Cut(String),
    /// `mend NODE`: they pass again, and TCP delivers what was sent meanwhile.
    Mend(String),
    /// `reset NODE`: the connection of this node ends, and only the arbiter notices.
    Reset(String),
}

impl ArbiterFault {
    /// The node that this fault affects.
    pub fn node(&self) -> Option<&str> {
        match self {
            ArbiterFault::Down | ArbiterFault::Up => None,
            ArbiterFault::Cut(node) | ArbiterFault::Mend(node) | ArbiterFault::Reset(node) => Some(node),
        }
    }
}

impl fmt::Display for ArbiterFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ArbiterFault::Down => f.write_str("down"),
            ArbiterFault::Up => f.write_str("up"),
            ArbiterFault::Cut(node) => write!(f, "cut {node}"),
            ArbiterFault::Mend(node) => write!(f, "mend {node}"),
            ArbiterFault::Reset(node) => write!(f, "reset {node}"),
        }
    }
}

/// What travels on a connection. The first three go to the arbiter.
#[derive(Clone, Debug)]
pub(crate) enum Segment {
    Open,
    Bytes(Bytes),
    Close,
    ToNode(DeviceInput),
}

/// A scheduled event of the arbiter or its network.
#[derive(Clone, Debug)]
pub(crate) enum ArbiterEvent {
    Arrives(NodeIx, ClientId, Segment),
    Timer,
}

/// The route between a node and the arbiter.
#[derive(Clone, Debug, Default)]
struct Route {
    /// When the latest segment arrives. None overtakes another.
    last: Duration,
    /// While the route is cut: the segments that wait.
    held: Option<Vec<(ClientId, Segment)>>,
}

/// The arbiter's machine and its network.
#[derive(Clone, Debug)]
pub(crate) struct ArbiterHost {
    server: Arbiter,
    is_down: bool,
    /// The connections that the server has accepted.
    clients: BTreeMap<ClientId, NodeIx>,
    connections: u64,
    routes: BTreeMap<NodeIx, Route>,
    /// The earliest timer that is scheduled.
    timer: Option<Duration>,
}

impl Default for ArbiterHost {
    fn default() -> Self {
        let (server, clients, routes) = (Arbiter::restarted(Duration::ZERO), BTreeMap::new(), BTreeMap::new());
        ArbiterHost { server, is_down: false, clients, connections: 0, routes, timer: None }
    }
}

impl ArbiterHost {
    pub(crate) fn serves(&self, node: NodeIx) -> bool {
        !self.is_down && self.routes.get(&node).is_none_or(|route| route.held.is_none())
    }
}

/// The quorum device in a node's process. Its times are those of the node's clock.
#[derive(Clone, Debug)]
pub(crate) struct QuorumDevice {
    client: ArbiterClient,
    master_wins: bool,
    is_registered: bool,
    connection: Option<ClientId>,
    connect_timeout: Duration,
    /// When the current attempt to connect fails.
    connect_deadline: Option<Duration>,
    /// What the process has not read from its connection yet.
    unread: VecDeque<DeviceInput>,
}

impl QuorumDevice {
    /// The device of a configuration, if it has one that can be simulated: the model `net` without heuristics.
    pub(crate) fn of(config: &Config) -> Option<Box<Self>> {
        let settings = DeviceSettings::read(config).ok()??;
        let (DeviceModel::Net(net), None) = (&settings.model, &settings.heuristics) else { return None };
        Some(Box::new(QuorumDevice {
            client: ArbiterClient::new(ClientOptions::of(config, &settings, net)),
            master_wins: settings.master_wins,
            is_registered: false,
            connection: None,
            connect_timeout: net.connect_timeout,
            connect_deadline: None,
            unread: VecDeque::new(),
        }))
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.client.poll_timeout().into_iter().chain(self.connect_deadline).min()
    }

    /// Handles an output of the ring member.
    pub(crate) fn note(&mut self, now: Duration, output: &Output) {
        let input = match output {
            Output::Votes(VoteOutput::NodeList { ring, members }) => {
                DeviceInput::Ring { ring: *ring, members: members.clone() }
            }
            Output::Votes(VoteOutput::Quorum { quorate, .. }) => DeviceInput::Quorate(*quorate),
            _ => return,
        };
        self.client.handle_input(now, input);
    }

    /// Registers, reads and serves timers, until the client has an output.
    fn poll_output(&mut self, now: Duration, member: &mut Member) -> Option<DeviceOutput> {
        if !self.is_registered {
            self.is_registered = member.with_votes(|votes| votes.device_register(NAME)) != Some(Err(CsError::TryAgain));
        }
        loop {
            if let Some(output) = self.client.poll_output() {
                return Some(output);
            }
            if let Some(input) = self.unread.pop_front() {
                self.connect_deadline = None;
                self.client.handle_input(now, input);
            } else if self.connect_deadline.take_if(|at| *at <= now).is_some() {
                self.client.handle_input(now, DeviceInput::Disconnected);
                return Some(DeviceOutput::Disconnect);
            } else {
                self.client.handle_timeout(now);
                return self.client.poll_output();
            }
        }
    }
}

impl Simulation {
    /// Executes the next output of a node's quorum device; `false` if there is none.
    pub(crate) fn serve_device(&mut self, at: NodeIx) -> bool {
        let host = &mut self.hosts[at];
        let (Some(device), Some(node)) = (&mut host.waiting.device, &mut host.node) else { return false };
        let (now, member) = (host.clock.local(self.now), node.parts().0.member());
        let Some(output) = device.poll_output(now, member) else { return false };
        match output {
            DeviceOutput::Vote { yes, ring } => {
                member.with_votes(|votes| {
                    if device.master_wins {
                        let _ = votes.device_master_wins(NAME, true);
                    }
                    votes.device_votes(now, NAME, &device.client, yes, ring);
                });
            }
            DeviceOutput::Connect => {
                self.arbiter.connections += 1;
                let id = ClientId(self.arbiter.connections);
                (device.connection, device.connect_deadline) = (Some(id), Some(now + device.connect_timeout));
                self.send_segment(at, id, Segment::Open);
            }
            DeviceOutput::Disconnect => self.disconnect_device(at),
            DeviceOutput::Send(bytes) => {
                if let Some(id) = device.connection {
                    self.send_segment(at, id, Segment::Bytes(bytes));
                }
            }
            DeviceOutput::Log(text) => self.note(Some(at), Kind::Detail, text),
            output => panic!("the simulator cannot carry out {output:?}"),
        }
        true
    }

    /// A node has reloaded another node list, and starts its device again, as a real one does.
    pub(crate) fn restart_device(&mut self, at: NodeIx) {
        self.disconnect_device(at);
        let host = &mut self.hosts[at];
        let lease_end = host.waiting.device.as_ref().and_then(|device| device.client.lease_end());
        if let Some((end, node)) = lease_end.zip(host.node.as_mut()) {
            node.parts().0.member().with_votes(|votes| votes.device_replaced(end));
        }
        let Some(votes) = host.node.as_ref().and_then(|node| node.member().status().votes) else { return };
        let (now, (ring, members)) = (host.clock.local(self.now), votes.members());
        host.waiting.device = QuorumDevice::of(&host.config.totem);
        if let Some(device) = &mut host.waiting.device {
            device.client.handle_input(now, DeviceInput::Ring { ring, members: members.to_vec() });
            device.client.handle_input(now, DeviceInput::Quorate(votes.is_quorate()));
        }
    }

    /// A node closes its connection to the arbiter, or its kernel does when the process ends.
    pub(crate) fn disconnect_device(&mut self, at: NodeIx) {
        let Some(device) = &mut self.hosts[at].waiting.device else { return };
        device.unread.clear();
        if let Some(id) = device.connection.take() {
            self.send_segment(at, id, Segment::Close);
        }
    }

    fn send_segment(&mut self, node: NodeIx, id: ClientId, segment: Segment) {
        let route = self.arbiter.routes.entry(node).or_default();
        if let Some(held) = &mut route.held {
            return held.push((id, segment));
        }
        let arrives = route.last.max(self.now + Duration::from_micros(self.rng.random_range(200..5_000)));
        route.last = arrives;
        self.schedule(arrives, SimEvent::Arbiter(ArbiterEvent::Arrives(node, id, segment)));
    }

    pub(crate) fn at_arbiter(&mut self, what: ArbiterEvent) {
        match what {
            ArbiterEvent::Arrives(node, id, segment) => self.segment_arrives(node, id, segment),
            ArbiterEvent::Timer => {
                self.arbiter.timer.take_if(|at| *at <= self.now);
                self.arbiter.server.handle_timeout(self.now);
            }
        }
        if let Some(text) = self.arbiter.server.poll_notice() {
            self.note(None, Kind::Detail, text);
        }
        while let Some(output) = self.arbiter.server.poll_output() {
            let clients = &mut self.arbiter.clients;
            let (node, id, input) = match output {
                ArbiterOutput::Send { to, bytes } => (clients.get(&to).copied(), to, DeviceInput::Received(bytes)),
                ArbiterOutput::Close(id) => (clients.remove(&id), id, DeviceInput::Disconnected),
            };
            if let Some(node) = node {
                self.send_segment(node, id, Segment::ToNode(input));
            }
        }
        if let Some(due) = self.arbiter.server.poll_timeout()
            && self.arbiter.timer.is_none_or(|at| due < at)
        {
            self.arbiter.timer = Some(due);
            self.schedule(due, SimEvent::Arbiter(ArbiterEvent::Timer));
        }
    }

    fn segment_arrives(&mut self, node: NodeIx, id: ClientId, segment: Segment) {
        let (arbiter, host) = (&mut self.arbiter, &mut self.hosts[node]);
        match segment {
            Segment::Open if arbiter.is_down => self.send_segment(node, id, Segment::ToNode(DeviceInput::Disconnected)),
            Segment::Open => {
                arbiter.clients.insert(id, node);
                arbiter.server.handle_connect(self.now, id);
                self.send_segment(node, id, Segment::ToNode(DeviceInput::Connected));
            }
            Segment::Bytes(bytes) => arbiter.server.handle_bytes(self.now, id, &bytes),
            Segment::Close => {
                arbiter.clients.remove(&id);
                arbiter.server.handle_disconnect(self.now, id);
            }
            Segment::ToNode(input) => match &mut host.waiting.device {
                Some(device) if device.connection == Some(id) => {
                    device.unread.push_back(input);
                    if host.paused.is_none() {
                        self.advance(node);
                    }
                }
                _ if matches!(host.power, Power::Off | Power::Booting) => {}
                // A kernel resets a connection that it does not know.
                _ => self.send_segment(node, id, Segment::Close),
            },
        }
    }

    pub(crate) fn arbiter_fault(&mut self, fault: &ArbiterFault) {
        let node = fault.node().and_then(|name| self.index(name));
        self.note(node, Kind::Fault, format!("arbiter {fault}"));
        match (fault, node) {
            (ArbiterFault::Down, _) => {
                (self.arbiter.server, self.arbiter.is_down) = (Arbiter::new(), true);
                for (id, node) in std::mem::take(&mut self.arbiter.clients) {
                    self.send_segment(node, id, Segment::ToNode(DeviceInput::Disconnected));
                }
            }
            (ArbiterFault::Up, _) if self.arbiter.is_down => {
                (self.arbiter.server, self.arbiter.is_down) = (Arbiter::restarted(self.now), false);
            }
            (ArbiterFault::Cut(_), Some(node)) => {
                self.arbiter.routes.entry(node).or_default().held.get_or_insert_default();
            }
            (ArbiterFault::Mend(_), Some(node)) => {
                for (id, segment) in self.arbiter.routes.entry(node).or_default().held.take().unwrap_or_default() {
                    self.send_segment(node, id, segment);
                }
            }
            (ArbiterFault::Reset(_), Some(node)) => {
                let ids: Vec<ClientId> =
                    self.arbiter.clients.iter().filter(|it| *it.1 == node).map(|it| *it.0).collect();
                ids.into_iter().for_each(|id| self.at_arbiter(ArbiterEvent::Arrives(node, id, Segment::Close)));
            }
            (ArbiterFault::Up, _) | (_, None) => {}
        }
    }
}
