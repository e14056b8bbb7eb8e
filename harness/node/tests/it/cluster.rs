//! Embedded nodes in virtual time, with slow storage and a slow fence device. They share one IP address.

use agents::{Agent, Context, ExitStatus, FenceAgent, Progress, native::Registry};
use bytes::Bytes;
use harness_node::{
    EmbeddedNode, EmbeddedOutput, Event, MemoryStorage, NodeConfig, Outcome, Reply, Request, RequestId,
};
use rand::RngExt;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use testnet::{Driver, LinkProfile, Network, ms};

pub(crate) const NODES: usize = 3;
pub(crate) const NEVER: Duration = ms(1_000_000_000);
const TICK: Duration = ms(5);
const CRM: &str = "primitive job ocf:demo:Job op monitor interval=2s\n\
    primitive switch stonith:fence_demo params pcmk_host_map=\"n0:0;n1:1;n2:2;n3:3;n4:4;0:0;1:1;2:2;3:3\"";

/// What agents act on.
#[derive(Default)]
pub(crate) struct World {
    pub(crate) running: BTreeSet<usize>,
    to_reset: Vec<usize>,
    pub(crate) fenced: usize,
    /// A deliberate bug: the fence device reports success and does nothing.
    pub(crate) fencing_lies: bool,
    /// The machine on which the job's monitor reports "not installed".
    pub(crate) uninstalled: Option<usize>,
    /// The job's stop reports that there, too.
    pub(crate) cannot_stop: bool,
    /// The state of `ocf:demo:Database`, by machine. It outlives a node's process.
    pub(crate) databases: BTreeMap<usize, ExitStatus>,
    /// The machines on which it was promoted, in order.
    pub(crate) promotions: Vec<usize>,
    /// The machine on which its monitor panics once.
    pub(crate) monitor_panics: Option<usize>,
    pub(crate) fencing_panics: bool,
    /// Each agent of `ocf:demo:Copy` has a clone of this.
    pub(crate) copies: Arc<()>,
    /// Their promotion scores, by machine.
    pub(crate) scores: BTreeMap<usize, i32>,
}

#[derive(Clone)]
struct Machine(usize, Arc<Mutex<World>>);

impl Agent for Machine {
    fn start(&mut self, _: &Context<'_>) -> Progress {
        let running = &mut self.1.lock().unwrap().running;
        running.insert(self.0);
        assert_eq!(running.len(), 1, "the job runs twice");
        ExitStatus::OK.into()
    }

    /// Slower than a failover, so that only fencing keeps the job from running twice.
    fn stop(&mut self, context: &Context<'_>) -> Progress {
        if context.now == context.since {
            return Progress::Later(context.now + Duration::from_secs(4));
        }
        let mut world = self.1.lock().unwrap();
        if world.cannot_stop && world.uninstalled == Some(self.0) {
            return ExitStatus::INSTALLED.into();
        }
        world.running.remove(&self.0);
        ExitStatus::OK.into()
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        let world = self.1.lock().unwrap();
        if world.uninstalled == Some(self.0) {
            return ExitStatus::INSTALLED.into();
        }
        if world.running.contains(&self.0) { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
    }
}

/// A service that is as quick as can be, and keeps its state in its agent.
struct Copy {
    machine: Machine,
    state: ExitStatus,
    _alive: Arc<()>,
}

impl Copy {
    fn enter(&mut self, state: ExitStatus) -> Progress {
        self.state = state;
        ExitStatus::OK.into()
    }
}

impl Agent for Copy {
    fn start(&mut self, _: &Context<'_>) -> Progress {
        self.enter(ExitStatus::OK)
    }

    fn stop(&mut self, _: &Context<'_>) -> Progress {
        self.enter(ExitStatus::NOT_RUNNING)
    }

    fn promote(&mut self, _: &Context<'_>) -> Progress {
        self.enter(ExitStatus::RUNNING_PROMOTED)
    }

    fn demote(&mut self, _: &Context<'_>) -> Progress {
        self.enter(ExitStatus::OK)
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        self.state.into()
    }

    fn promotion_score(&self) -> Option<i32> {
        self.machine.1.lock().unwrap().scores.get(&self.machine.0).copied()
    }
}

/// A promotable service without a score of its own.
struct Database(Machine);

impl Database {
    fn enter(&mut self, state: ExitStatus) -> Progress {
        self.0.1.lock().unwrap().databases.insert(self.0.0, state);
        ExitStatus::OK.into()
    }
}

impl Agent for Database {
    fn start(&mut self, _: &Context<'_>) -> Progress {
        self.enter(ExitStatus::OK)
    }

    fn stop(&mut self, _: &Context<'_>) -> Progress {
        self.enter(ExitStatus::NOT_RUNNING)
    }

    fn promote(&mut self, _: &Context<'_>) -> Progress {
        self.0.1.lock().unwrap().promotions.push(self.0.0);
        self.enter(ExitStatus::RUNNING_PROMOTED)
    }

    fn demote(&mut self, _: &Context<'_>) -> Progress {
        self.enter(ExitStatus::OK)
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        let Machine(at, world) = &self.0;
        let panics = world.lock().unwrap().monitor_panics.take_if(|other| other == at).is_some();
        assert!(!panics, "a bug");
        world.lock().unwrap().databases.get(at).copied().unwrap_or(ExitStatus::NOT_RUNNING).into()
    }
}

impl FenceAgent for Machine {
    fn off(&mut self, plug: &str, context: &Context<'_>) -> Progress {
        let panics = self.1.lock().unwrap().fencing_panics;
        assert!(!panics, "a bug");
        let mut world = self.1.lock().unwrap();
        if context.now > context.since || world.fencing_lies {
            world.fenced += 1;
            return ExitStatus::OK.into();
        }
        world.to_reset.push(plug.parse().unwrap());
        Progress::Later(context.now + ms(200))
    }
}

#[derive(Default)]
pub(crate) struct Host {
    pub(crate) node: Option<EmbeddedNode>,
    pub(crate) storage: MemoryStorage,
    /// A write, and when it becomes durable.
    writing: Option<(Duration, &'static str, Bytes)>,
    pub(crate) boots_at: Duration,
    /// The members that it is configured with, if they are more than [`NODES`].
    pub(crate) listed: usize,
    pub(crate) secret: Option<&'static str>,
}

#[derive(Default)]
pub(crate) struct Cluster {
    /// Carries datagrams with their senders.
    pub(crate) net: Network<(usize, Bytes)>,
    pub(crate) hosts: Vec<Host>,
    pub(crate) world: Arc<Mutex<World>>,
    /// Numbers of the requests that have succeeded.
    pub(crate) acknowledged: Vec<u64>,
    /// How requests have ended, by node, since its last boot.
    pub(crate) outcomes: BTreeMap<(usize, RequestId), Outcome>,
    pub(crate) log: Vec<(usize, Event)>,
    /// If set, all datagrams that are sent.
    pub(crate) capture: Option<Vec<Bytes>>,
    pub(crate) lost_writes: usize,
    /// A deliberate bug: writes of the CIB are confirmed before they are durable.
    pub(crate) storage_lies: bool,
    /// No write ends.
    pub(crate) storage_hangs: bool,
    /// Nodes that boot list only themselves.
    pub(crate) is_alone: bool,
    /// Further lines of the initial configuration.
    pub(crate) also_configured: &'static str,
    /// The nodes are called `0` instead of `n0`, and so on. Their ids begin with 1.
    pub(crate) has_numeric_names: bool,
    /// The nodes are told in which boot of their machines they run.
    pub(crate) names_boots: bool,
    /// The panics of agents fail their actions, instead of the test.
    pub(crate) catches_panics: bool,
}

pub(crate) fn address(at: usize) -> SocketAddr {
    ([10, 0, 0, 1], 7000 + at as u16).into()
}

impl Cluster {
    /// A cluster that runs the job.
    pub(crate) fn new(seed: u64) -> Cluster {
        Cluster::with_spares(seed, 0)
    }

    /// The same with further machines, which stay off.
    pub(crate) fn with_spares(seed: u64, spares: usize) -> Cluster {
        let mut cluster = Cluster::unstarted(seed, NODES + spares);
        cluster.hosts[NODES..].iter_mut().for_each(|host| host.boots_at = NEVER);
        cluster.pass(8000);
        cluster
    }

    pub(crate) fn unstarted(seed: u64, machines: usize) -> Cluster {
        let net = Network::new(seed, machines, LinkProfile::delayed(5000, 5000));
        Cluster { net, hosts: (0..machines).map(|_| Host::default()).collect(), ..Cluster::default() }
    }

    pub(crate) fn node(&self, at: usize) -> &EmbeddedNode {
        self.hosts[at].node.as_ref().expect("the node is up")
    }

    /// Calls a node, without letting time pass.
    pub(crate) fn call<T>(&mut self, at: usize, call: impl FnOnce(&mut EmbeddedNode, Duration) -> T) -> T {
        let result = call(self.hosts[at].node.as_mut().expect("the node is up"), self.net.now);
        self.drain(at);
        result
    }

    /// Submits a request, and waits for its end.
    pub(crate) fn ask(&mut self, at: usize, call: impl FnOnce(&mut EmbeddedNode, Duration) -> RequestId) -> Outcome {
        let key = (at, self.call(at, call));
        self.pass_until(120_000, |cluster| cluster.outcomes.contains_key(&key));
        self.outcomes.remove(&key).expect("each request ends")
    }

    /// Cuts the power for some seconds. A write in progress may or may not survive.
    pub(crate) fn crash(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        match host.writing.take() {
            Some((_, key, value)) if self.net.rng.random_ratio(1, 4) => host.storage.store(key, value),
            Some(_) => self.lost_writes += 1,
            None => {}
        }
        (host.node, host.boots_at) = (None, self.net.now + ms(self.net.rng.random_range(300..4000)));
        self.world.lock().unwrap().running.remove(&at);
        self.world.lock().unwrap().databases.remove(&at);
    }

    pub(crate) fn has_logged(&self, text: &str) -> bool {
        self.log.iter().any(|(_, event)| event.to_string().contains(text))
    }

    /// Replaces the node's process. The job goes on running.
    pub(crate) fn restart_process(&mut self, at: usize) {
        (self.hosts[at].node, self.hosts[at].writing) = (Some(self.boot(at)), None);
        self.drain(at);
    }

    pub(crate) fn request(&mut self, at: usize, request: Request) {
        if let Some(node) = &mut self.hosts[at].node {
            node.submit(self.net.now, request);
            self.drain(at);
        }
    }

    pub(crate) fn pass(&mut self, milliseconds: u64) {
        self.pass_until(milliseconds, |_| false);
    }

    /// Lets time pass in short runs, between which the fence device acts.
    pub(crate) fn pass_until(&mut self, milliseconds: u64, done: impl Fn(&Cluster) -> bool) {
        let end = self.net.now + ms(milliseconds);
        while self.net.now < end && !done(self) {
            let targets = std::mem::take(&mut self.world.lock().unwrap().to_reset);
            targets.into_iter().for_each(|at| self.crash(at));
            self.run(TICK);
        }
    }

    fn boot(&self, at: usize) -> EmbeddedNode {
        let name = |at: usize| if self.has_numeric_names { at.to_string() } else { format!("n{at}") };
        let config = NodeConfig::builder(name(at), Duration::from_secs(1_800_000_000))
            .members(
                (0..NODES.max(self.hosts[at].listed))
                    .filter(|&other| !self.is_alone || other == at)
                    .map(|at| (at as u16 + 1, name(at), address(at))),
            )
            .token_timeout(Duration::from_secs(1))
            .initial_configuration(format!("{CRM}\n{}", self.also_configured));
        let config =
            if let Some(secret) = self.hosts[at].secret { config.secret(secret) } else { config.trusted_network() };
        let (job, switch) = (Machine(at, self.world.clone()), Machine(at, self.world.clone()));
        let mut agents = Registry::default();
        if !self.catches_panics {
            agents.propagate_panics();
        }
        let machine = job.clone();
        agents.register("demo", "Database", move |_| Box::new(Database(machine.clone())));
        let machine = job.clone();
        agents.register("demo", "Copy", move |_| {
            let _alive = machine.1.lock().unwrap().copies.clone();
            Box::new(Copy { machine: machine.clone(), state: ExitStatus::NOT_RUNNING, _alive })
        });
        agents.register("demo", "Job", move |_| Box::new(job.clone()));
        agents.register_fence_agent("fence_demo", move |_| Box::new(switch.clone()));
        let Host { storage, boots_at, .. } = &self.hosts[at];
        let mut node = EmbeddedNode::new(config.build().unwrap(), agents, storage.load(), self.net.now).unwrap();
        if self.names_boots {
            node.set_boot_id(self.net.now, &format!("{boots_at:?}"));
        }
        node
    }
}

impl Driver for Cluster {
    type Input = (usize, Bytes);

    fn net(&mut self) -> &mut Network<Self::Input> {
        &mut self.net
    }

    fn poll_timeout(&self, at: usize) -> Option<Duration> {
        let Host { node: Some(node), writing, .. } = &self.hosts[at] else { return Some(self.hosts[at].boots_at) };
        writing.iter().filter(|_| !self.storage_hangs).map(|(due, ..)| *due).chain(node.poll_timeout()).min()
    }

    fn handle_input(&mut self, at: usize, (from, datagram): Self::Input) {
        if let Some(node) = &mut self.hosts[at].node {
            node.handle_datagram(self.net.now, 0, address(from), datagram);
        }
    }

    fn handle_timeout(&mut self, at: usize) {
        if self.hosts[at].node.is_none() {
            self.hosts[at].node = Some(self.boot(at));
            self.outcomes.retain(|(node, _), _| *node != at);
        }
        let Host { node: Some(node), storage, writing, .. } = &mut self.hosts[at] else { return };
        if let Some((_, key, value)) = writing.take_if(|(due, ..)| *due <= self.net.now && !self.storage_hangs) {
            storage.store(key, value);
            node.handle_stored(self.net.now);
        }
        if node.poll_timeout().is_some_and(|due| due <= self.net.now) {
            node.handle_timeout(self.net.now);
        }
    }

    fn drain(&mut self, at: usize) {
        while let Host { node: Some(node), writing, .. } = &mut self.hosts[at]
            && let Some(output) = node.poll_output()
        {
            match output {
                EmbeddedOutput::Transmit { to, datagram, .. } => {
                    assert!(datagram.len() <= 1500);
                    self.capture.iter_mut().for_each(|all| all.push(datagram.clone()));
                    self.net.send(at, usize::from(to.port() - 7000), (at, datagram));
                }
                EmbeddedOutput::Store { key, value } => {
                    assert!(writing.is_none() || self.storage_lies, "two writes at a time");
                    *writing = Some((self.net.now + ms(self.net.rng.random_range(0..600)), key, value));
                    if self.storage_lies && key == "cib" {
                        node.handle_stored(self.net.now);
                    }
                }
                EmbeddedOutput::Reply { number, reply } => {
                    let ok = matches!(reply, Reply::Cib { result: Ok(()), .. } | Reply::Fenced { ok: true, .. });
                    self.acknowledged.extend(ok.then_some(number));
                }
                EmbeddedOutput::Ended { request, outcome } => {
                    assert!(self.outcomes.insert((at, request), outcome).is_none(), "a request has ended twice");
                }
                EmbeddedOutput::Event(event) => self.log.push((at, event)),
                EmbeddedOutput::Exit { code: 0 } if self.world.lock().unwrap().running.contains(&at) => {
                    panic!("a clean exit has left the job running")
                }
                EmbeddedOutput::Exit { .. } | EmbeddedOutput::Reset => self.crash(at),
                other => panic!("unexpected: {other:?}"),
            }
        }
    }
}
