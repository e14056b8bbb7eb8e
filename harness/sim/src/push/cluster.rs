//! The event loop of one run: nodes, network, tool and faults.

use super::check::{Checker, Violation, ensure};
use super::node::{DEAD_ADDRESS, Node, Version};
use super::{Bug, Change, FAULTS, Fault, PHASES, Phase, Voters};
use crate::Network;
use crate::scenario::NetworkSetting;
use bytes::Bytes;
use harness_node::admin::{
    Push, PushError, PushOutput, Pushed, ROLLBACK_TIMEOUT, Request, Responses, ServerOutput, Step,
};
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::Queue;
use totem_core::LinkIx;

/// How long a run goes on after the last fault, repair or start of the tool.
const SETTLE: Duration = ROLLBACK_TIMEOUT.saturating_mul(2);

#[derive(Debug)]
enum Event {
    Datagram {
        node: usize,
        from: SocketAddr,
        to: SocketAddr,
        bytes: Bytes,
    },
    /// The server of this node takes its next message.
    Serve(usize),
    Fault(Fault, usize),
    Heal,
    Start(usize),
    StartTool(usize),
}

struct Tool {
    push: Push,
    node: usize,
    version: Version,
    phase: Phase,
    call: Option<u64>,
    /// False once its node has crashed.
    connected: bool,
}

pub(super) struct Cluster {
    now: Duration,
    end: Duration,
    rng: ChaCha8Rng,
    events: Queue<Event>,
    network: Network,
    nodes: Vec<Node>,
    /// How many of them, from the first, are in both the old and the new node list.
    staying: usize,
    /// Nodes that the change removes. They are down until it is written.
    removed: Vec<usize>,
    initial: Version,
    pub(super) change: Change,
    tool: Option<Tool>,
    /// Faults that wait for their phase.
    faults: Vec<(Phase, Fault)>,
    /// Whether the administrator tries once more after a failure.
    retry: bool,
    pub(super) force: bool,
    /// The tool's node, and how many nodes, from the first, are cut off at the commit until after the rollback.
    pub(super) split: Option<(usize, usize)>,
    bug: Option<Bug>,
    checker: Checker,
    pub(super) outcomes: Vec<&'static str>,
    pub(super) trace: Vec<String>,
}

fn version_with((votes, quorum): (&[u32], &str), crypto: &str) -> Version {
    let node = |(id, votes)| {
        let addresses = format!("ring0_addr: 10.0.0.{id}\n#ring1_addr: 10.0.1.{id}");
        format!("node {{\nname: n{id}\nnodeid: {id}\nquorum_votes: {votes}\n{addresses}\n}}\n")
    };
    let nodes: String = (1..).zip(votes).map(node).collect();
    let conf = format!(
        "totem {{\nversion: 2\ncluster_name: c\ntoken: 3000\n{crypto}\n}}\nnodelist {{\n{nodes}}}\n\
         quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n"
    );
    Version { conf, key: vec![0xff; 128].into() }
}

impl Cluster {
    /// The seed chooses the cluster and the change, and adds up to two faults to `fault`.
    pub(super) fn new(seed: usize, fault: Option<(Phase, Fault)>, bug: Option<Bug>) -> Cluster {
        let mut rng = ChaCha8Rng::seed_from_u64(seed as u64);
        let changes = [Change::Timeout, Change::Address, Change::SecondLink, Change::Key, Change::DeadAddress];
        let changes = match fault {
            Some((Phase::Commit, _)) => &changes[..4],
            Some((Phase::Abort, _)) => &changes[4..],
            _ => &changes,
        };
        let change = *changes.choose(&mut rng).unwrap();
        let crypto = ["crypto_model: metronome", "crypto_cipher: aes256\ncrypto_hash: sha256", "", ""];
        let crypto = crypto[rng.random_range(0..if change == Change::Key { 2 } else { 4 })];
        let size: u32 = rng.random_range(2..=4);
        let initial = version_with((&vec![1; size as usize], ""), crypto);
        let nodes: Vec<Node> = (1..=size).map(|id| Node::new(id, initial.clone())).collect();
        let mut faults = Vec::from_iter(fault);
        for _ in 0..rng.random_range(0..=2 * faults.len()) {
            faults.push((*PHASES.choose(&mut rng).unwrap(), *FAULTS.choose(&mut rng).unwrap()));
        }
        Cluster {
            trace: vec![format!("{size} nodes, {crypto:?}, {change:?}, {faults:?}")],
            now: Duration::ZERO,
            end: SETTLE,
            retry: fault.is_some() && rng.random(),
            force: false,
            split: None,
            rng,
            events: Queue::default(),
            network: Network::default(),
            checker: Checker::new(&nodes),
            staying: nodes.len(),
            removed: Vec::new(),
            nodes,
            initial,
            change,
            tool: None,
            faults,
            bug,
            outcomes: Vec::new(),
        }
    }

    /// The same with this change of votes or members.
    pub(super) fn changing_voters(seed: usize, fault: Option<(Phase, Fault)>, (old, new): (Voters, Voters)) -> Cluster {
        let (before, after) = (old.0.len(), new.0.len());
        let node = |id| Node::new(id as u32, version_with(if id <= before { old } else { new }, ""));
        let nodes: Vec<Node> = (1..=before.max(after)).map(node).collect();
        let drawn = Cluster::new(seed, fault, None);
        Cluster {
            trace: vec![format!("from {old:?} to {new:?}, {:?}", drawn.faults)],
            checker: Checker::new(&nodes),
            nodes,
            staying: before.min(after),
            removed: (after..before).collect(),
            initial: version_with(old, ""),
            change: Change::Voters(new),
            retry: drawn.retry && before == after,
            ..drawn
        }
    }

    pub(super) fn run(&mut self) -> Result<(), Violation> {
        (0..self.nodes.len() - self.removed.len()).for_each(|node| self.schedule_within(100, Event::Start(node)));
        let node = self.split.map_or_else(|| self.rng.random_range(0..self.staying), |(tool, _)| tool);
        self.schedule(Duration::from_secs(15), Event::StartTool(node));
        while self.now < self.end {
            let timers = (0..self.nodes.len()).filter_map(|node| Some((self.timeout_of(node)?, Some(node))));
            let event = self.events.next_time().map(|at| (at, None));
            let (at, timer) = timers.chain(event).min().expect("a node runs or will start");
            self.now = self.now.max(at);
            let node = timer.or_else(|| self.events.pop().and_then(|event| self.handle(event)));
            node.into_iter().for_each(|node| self.poll_node(node));
            self.poll_tool()?;
            self.checker.check_quorums(self.now, &self.nodes)?;
        }
        ensure(self.tool.is_none(), Violation::Unfinished)?;
        if !self.checker.finish(&self.nodes)? {
            self.outcomes.push("files differ at the end");
        }
        Ok(())
    }

    fn timeout_of(&self, node: usize) -> Option<Duration> {
        let tool = self.tool.as_ref().and_then(|tool| tool.push.poll_timeout());
        let Some(process) = &self.nodes[node].process else { return tool };
        [process.ring.member.poll_timeout(), process.server.poll_timeout(), tool].into_iter().flatten().min()
    }

    fn any_node(&mut self) -> usize {
        self.rng.random_range(0..self.nodes.len())
    }

    fn schedule(&mut self, delay: Duration, event: Event) {
        self.events.push(self.now + delay, event);
    }

    fn schedule_within(&mut self, limit_ms: u64, event: Event) {
        let delay = Duration::from_micros(self.rng.random_range(0..=limit_ms * 1000));
        if !matches!(event, Event::Serve(_)) {
            self.end = self.end.max(self.now + delay + SETTLE);
        }
        self.schedule(delay, event);
    }

    fn log(&mut self, line: String) {
        self.trace.push(format!("{:9.4} {line}", self.now.as_secs_f64()));
    }

    /// Returns the node that has got an input.
    fn handle(&mut self, event: Event) -> Option<usize> {
        if !matches!(event, Event::Datagram { .. } | Event::Serve(_)) {
            self.log(format!("{event:?}"));
        }
        match event {
            Event::Datagram { node, from, to, bytes } => {
                let ring = &mut self.nodes[node].process.as_mut()?.ring;
                let (&socket, _) = ring.links().sockets().iter().find(|(_, address)| **address == to)?;
                ring.member.handle_datagram(self.now, LinkIx(socket), from, bytes);
                return Some(node);
            }
            Event::Serve(node) => {
                let (server, mut machine) = self.nodes[node].parts(self.now)?;
                let (from, message) = machine.ring.delivered.pop_front()?;
                server.handle_message(self.now, &mut machine, from, &message);
                if message.ends_with(br#""look"}}"#) {
                    self.checker.status_reported(node, self.nodes[node].disk.version());
                }
                return Some(node);
            }
            Event::Start(node) => {
                self.nodes[node].start(self.now, &mut self.rng);
                return Some(node);
            }
            Event::Fault(fault, node) => self.inject(fault, node),
            Event::Heal => self.network.mend(),
            Event::StartTool(node) => self.start_tool(node),
        }
        None
    }

    fn inject(&mut self, fault: Fault, node: usize) {
        match fault {
            Fault::Loss => {
                self.network.set(NetworkSetting::Loss(self.rng.random_range(0.05..0.5)), None);
                self.schedule_within(30_000, Event::Heal);
            }
            Fault::Partition => {
                let (one, other) = (0..self.nodes.len()).partition(|i| *i == node || self.rng.random_bool(0.2));
                self.network.partition(&[one, other]);
                self.schedule_within(90_000, Event::Heal);
            }
            Fault::Crash => self.crash(node, 90_000),
            Fault::Restart => self.crash(node, 200),
            Fault::CrashAtWrite => self.nodes[node].disk.writes_left = Some(self.rng.random_range(1..=3)),
            Fault::KillTool => self.end_tool("killed"),
        }
    }

    fn crash(&mut self, node: usize, downtime_ms: u64) {
        if self.nodes[node].process.take().is_some() {
            self.log(format!("n{} crashes", node + 1));
            self.nodes[node].disk.undo_record.take_if(|_| self.bug == Some(Bug::VolatileUndoRecord));
            self.tool.iter_mut().for_each(|tool| tool.connected &= tool.node != node);
            self.schedule_within(downtime_ms, Event::Start(node));
        }
    }

    /// Runs the timers of a node that are due, and carries out its outputs.
    fn poll_node(&mut self, node: usize) {
        let now = self.now;
        let Some((server, mut machine)) = self.nodes[node].parts(now) else { return };
        if machine.ring.member.poll_timeout().is_some_and(|at| at <= now) {
            machine.ring.member.handle_timeout(now);
        }
        if server.poll_timeout().is_some_and(|at| at <= now) {
            server.handle_timeout(now, &mut machine);
        }
        let mut replies = Vec::new();
        while let Some(output) = server.poll_output() {
            match output {
                ServerOutput::Multicast(message) => machine.ring.unsent.push_back(message.into()),
                ServerOutput::Reply(call, responses) => replies.push((call, responses)),
                other => panic!("{other:?}"),
            }
        }
        machine.drain();
        let (datagrams, log) = (std::mem::take(&mut machine.ring.datagrams), std::mem::take(&mut machine.ring.log));
        if !machine.ring.delivered.is_empty() {
            self.schedule_within(20, Event::Serve(node));
        }
        if self.nodes[node].disk.writes_left == Some(0) {
            // Nothing that the node did after its last write leaves it.
            self.nodes[node].disk.writes_left = self.rng.random_bool(0.3).then_some(1);
            return self.crash(node, 10_000);
        }
        log.into_iter().for_each(|line| self.log(format!("n{} {line}", node + 1)));
        datagrams.into_iter().for_each(|(from, to, bytes)| self.transmit(node, from, to, &bytes));
        replies.into_iter().for_each(|(call, responses)| self.reply(call, responses));
    }

    fn transmit(&mut self, sender: usize, from: SocketAddr, to: SocketAddr, bytes: &Bytes) {
        let SocketAddr::V4(address) = to else { unreachable!("all addresses are IPv4") };
        if [from.ip(), to.ip()].contains(&DEAD_ADDRESS.parse().unwrap()) {
            return;
        }
        let node = usize::from(address.ip().octets()[3]) - 1;
        for delay in self.network.route(sender, node, 0, &mut self.rng).into_iter().flatten() {
            self.schedule(delay, Event::Datagram { node, from, to, bytes: bytes.clone() });
        }
    }

    /// Each attempt pushes other bytes, so that the checker can tell them apart.
    fn start_tool(&mut self, node: usize) {
        let (attempt, mut version) = (self.outcomes.len() as u8, self.initial.clone());
        let edit = |old, new| format!("# attempt {attempt}\n{}", self.initial.conf.replace(old, new));
        match self.change {
            Change::Timeout => version.conf = edit("token: 3000", "token: 4000"),
            Change::Address => version.conf = edit("10.0.0.1", "10.0.2.1"),
            Change::SecondLink => version.conf = edit("#ring1", "ring1"),
            Change::DeadAddress => version.conf = edit("10.0.0.1", DEAD_ADDRESS),
            Change::Voters(new) => version.conf = format!("# attempt {attempt}\n{}", version_with(new, "").conf),
            Change::Key => version.key = vec![attempt; 128].into(),
        }
        let push = match self.change {
            Change::Key => Push::key(self.rng.random(), version.key.clone(), false),
            _ => Push::conf(self.rng.random(), version.conf.clone().into_bytes().into(), &[], self.force),
        };
        let connected = self.nodes[node].process.is_some();
        self.tool = Some(Tool { push, node, version, phase: Phase::Discover, call: None, connected });
    }

    fn poll_tool(&mut self) -> Result<(), Violation> {
        while let Some(tool) = &mut self.tool {
            if tool.call.take_if(|_| !tool.connected).is_some() {
                tool.push.handle_reply(self.now, Err(disconnected()));
            }
            tool.push.handle_timeout(self.now);
            match tool.push.poll_output() {
                Some(PushOutput::Call(nodes, request)) => self.call(&nodes, request)?,
                Some(PushOutput::Done(result)) => self.check_result(result)?,
                _ => break,
            }
        }
        Ok(())
    }

    fn call(&mut self, nodes: &[String], request: Request) -> Result<(), Violation> {
        let tool = self.tool.as_mut().expect("it calls");
        tool.phase = phase_of(&request, tool.phase);
        let (phase, node) = (tool.phase, tool.node);
        if phase == Phase::Commit {
            self.checker.commit_requested(nodes, &tool.version)?;
        }
        match self.nodes[node].parts(self.now).filter(|_| tool.connected) {
            Some((server, mut host)) => {
                tool.call = Some(server.handle_call(self.now, &mut host, nodes, request).unwrap())
            }
            None => tool.push.handle_reply(self.now, Err(disconnected())),
        }
        self.log(format!("tool: {phase:?} {nodes:?}"));
        if let (Phase::Commit, Some((_, size))) = (phase, self.split) {
            self.network.partition(&[(0..size).collect(), (size..self.nodes.len()).collect()]);
            self.schedule(ROLLBACK_TIMEOUT * 3 / 2, Event::Heal);
        }
        if phase == Phase::Write {
            self.start_removed();
        }
        while let Some(index) = self.faults.iter().position(|(at, _)| *at == phase) {
            // Before the request arrives, while it is executed, or some time later.
            let (limit_ms, victim) = (*[0, 10, 30, 1000].choose(&mut self.rng).unwrap(), self.any_node());
            let (_, fault) = self.faults.remove(index);
            self.schedule_within(limit_ms, Event::Fault(fault, victim));
        }
        self.poll_node(node);
        Ok(())
    }

    fn reply(&mut self, call: u64, mut responses: Responses) {
        let Some(tool) = self.tool.as_mut().filter(|tool| tool.call == Some(call)) else { return };
        let all = &mut responses.by_name;
        match self.bug {
            Some(Bug::IgnoreLinks) => all.values_mut().flatten().for_each(|response| response.links_down.clear()),
            Some(Bug::IgnoreRestarts) => all.values_mut().flatten().for_each(|response| response.change = None),
            Some(Bug::IgnoreCommitErrors) if tool.phase == Phase::Commit => all.retain(|_, result| result.is_ok()),
            _ => {}
        }
        tool.call = None;
        tool.push.handle_reply(self.now, Ok(responses));
    }

    fn check_result(&mut self, result: Result<Pushed, PushError>) -> Result<(), Violation> {
        self.log(format!("tool: {result:?}"));
        self.retry &= result.is_err();
        let new = &self.tool.as_ref().expect("it has a result").version;
        let outcome = match result {
            Ok(_) => self.checker.succeeded(&self.nodes, new).map(|()| "committed")?,
            Err(PushError::InDoubt(_) | PushError::KeyInDoubt(_)) => "in doubt",
            Err(PushError::RollbackPending { .. }) => "rollback pending",
            Err(PushError::RolledBack { .. }) => Checker::rolled_back(&self.nodes, new).map(|()| "rolled back")?,
            Err(_) => Checker::rolled_back(&self.nodes, new).map(|()| "rejected")?,
        };
        self.end_tool(outcome);
        Ok(())
    }

    fn start_removed(&mut self) {
        std::mem::take(&mut self.removed).into_iter().for_each(|node| self.schedule_within(1000, Event::Start(node)));
    }

    fn end_tool(&mut self, outcome: &'static str) {
        self.start_removed();
        if self.tool.take().is_some() {
            self.outcomes.push(outcome);
            if std::mem::take(&mut self.retry) {
                let node = self.any_node();
                self.schedule_within(90_000, Event::StartTool(node));
            }
        }
    }
}

fn disconnected() -> PushError {
    io::Error::from(io::ErrorKind::BrokenPipe).into()
}

fn phase_of(request: &Request, previous: Phase) -> Phase {
    match request {
        Request::Prepare { .. } => Phase::Prepare,
        Request::Step { step: Step::Write, .. } => Phase::Write,
        Request::Step { step: Step::Reload, .. } => Phase::Reload,
        Request::Step { step: Step::Commit, .. } => Phase::Commit,
        Request::Step { .. } => Phase::Abort,
        _ if previous == Phase::Discover => Phase::Discover,
        _ => Phase::Verify,
    }
}
