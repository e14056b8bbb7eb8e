//! Embedded nodes in virtual time, with slow storage and a slow fence device. They share one IP address.

use agents::{Agent, Context, ExitStatus, FenceAgent, Progress, native::Registry};
use bytes::Bytes;
use harness_node::{EmbeddedNode, EmbeddedOutput, MemoryStorage, NodeConfig, Reply, Request};
use rand::RngExt;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use testnet::{Driver, LinkProfile, Network, ms};

pub(crate) const NODES: usize = 3;
const TICK: Duration = ms(5);
const CRM: &str = "primitive job ocf:demo:Job op monitor interval=2s\n\
    primitive switch stonith:fence_demo params pcmk_host_map=\"n0:0;n1:1;n2:2\"";

/// What agents act on.
#[derive(Default)]
pub(crate) struct World {
    pub(crate) running: BTreeSet<usize>,
    to_reset: Vec<usize>,
    pub(crate) fenced: usize,
    /// A deliberate bug: the fence device reports success and does nothing.
    pub(crate) fencing_lies: bool,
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
        self.1.lock().unwrap().running.remove(&self.0);
        ExitStatus::OK.into()
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        if self.1.lock().unwrap().running.contains(&self.0) { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
    }
}

impl FenceAgent for Machine {
    fn off(&mut self, plug: &str, context: &Context<'_>) -> Progress {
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
    storage: MemoryStorage,
    /// A write, and when it becomes durable.
    writing: Option<(Duration, &'static str, Bytes)>,
    pub(crate) boots_at: Duration,
}

#[derive(Default)]
pub(crate) struct Cluster {
    /// Carries datagrams with their senders.
    pub(crate) net: Network<(usize, Bytes)>,
    pub(crate) hosts: [Host; NODES],
    pub(crate) world: Arc<Mutex<World>>,
    /// Numbers of the requests that have succeeded.
    pub(crate) acknowledged: Vec<u64>,
    pub(crate) log: Vec<(usize, String)>,
    pub(crate) lost_writes: usize,
    /// A deliberate bug: writes of the CIB are confirmed before they are durable.
    pub(crate) storage_lies: bool,
    /// Nodes that boot list only themselves.
    pub(crate) is_alone: bool,
}

fn address(at: usize) -> SocketAddr {
    ([10, 0, 0, 1], 7000 + at as u16).into()
}

impl Cluster {
    /// A cluster that runs the job.
    pub(crate) fn new(seed: u64) -> Cluster {
        let net = Network::new(seed, NODES, LinkProfile::delayed(5000, 5000));
        let mut cluster = Cluster { net, ..Cluster::default() };
        cluster.pass(8000);
        cluster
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
    }

    /// Replaces the node's process. The job goes on running.
    pub(crate) fn restart_process(&mut self, at: usize) {
        (self.hosts[at].node, self.hosts[at].writing) = (Some(self.boot(at)), None);
        self.drain(at);
    }

    pub(crate) fn request(&mut self, at: usize, request: Request) {
        if let Some(node) = &mut self.hosts[at].node {
            node.request(self.net.now, request).unwrap();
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
        let config = NodeConfig::builder(format!("n{at}"), Duration::from_secs(1_800_000_000))
            .members(
                (0..NODES)
                    .filter(|&other| !self.is_alone || other == at)
                    .map(|at| (at as u16 + 1, format!("n{at}"), address(at))),
            )
            .token_timeout(Duration::from_secs(1))
            .initial_configuration(CRM);
        let (job, switch) = (Machine(at, self.world.clone()), Machine(at, self.world.clone()));
        let mut agents = Registry::default();
        agents.register("demo", "Job", move |_| Box::new(job.clone()));
        agents.register_fence_agent("fence_demo", move |_| Box::new(switch.clone()));
        EmbeddedNode::new(config.build().unwrap(), agents, self.hosts[at].storage.load(), self.net.now).unwrap()
    }
}

impl Driver for Cluster {
    type Input = (usize, Bytes);

    fn net(&mut self) -> &mut Network<Self::Input> {
        &mut self.net
    }

    fn poll_timeout(&self, at: usize) -> Option<Duration> {
        let Host { node: Some(node), writing, .. } = &self.hosts[at] else { return Some(self.hosts[at].boots_at) };
        writing.iter().map(|(due, ..)| *due).chain(node.poll_timeout()).min()
    }

    fn handle_input(&mut self, at: usize, (from, datagram): Self::Input) {
        if let Some(node) = &mut self.hosts[at].node {
            node.handle_datagram(self.net.now, 0, address(from), datagram);
        }
    }

    fn handle_timeout(&mut self, at: usize) {
        if self.hosts[at].node.is_none() {
            self.hosts[at].node = Some(self.boot(at));
        }
        let Host { node: Some(node), storage, writing, .. } = &mut self.hosts[at] else { return };
        if let Some((_, key, value)) = writing.take_if(|(due, ..)| *due <= self.net.now) {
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
                EmbeddedOutput::Event(event) => self.log.push((at, event.to_string())),
                EmbeddedOutput::Exit { code: 0 } if self.world.lock().unwrap().running.contains(&at) => {
                    panic!("a clean exit has left the job running")
                }
                EmbeddedOutput::Exit { .. } | EmbeddedOutput::Reset => self.crash(at),
                other => panic!("unexpected: {other:?}"),
            }
        }
    }
}
