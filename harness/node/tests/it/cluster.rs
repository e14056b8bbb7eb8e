//! Embedded nodes in virtual time, with slow storage and a slow fence device. They share one IP address.

use agents::{Agent, Context, ExitStatus, FenceAgent, Progress, native::Registry};
use bytes::Bytes;
use harness::node::{EmbeddedNode, EmbeddedOutput, MemoryStorage, NodeConfig, Reply, Request};
use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub(crate) const NODES: usize = 3;
const TICK: Duration = Duration::from_millis(5);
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
        Progress::Later(context.now + Duration::from_millis(200))
    }
}

#[derive(Default)]
pub(crate) struct Host {
    pub(crate) node: Option<EmbeddedNode>,
    storage: MemoryStorage,
    /// A write, and when it becomes durable.
    writing: Option<(Duration, &'static str, Bytes)>,
    boots_at: Duration,
}

pub(crate) struct Cluster {
    now: Duration,
    network: Vec<(usize, usize, Bytes)>,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) hosts: [Host; NODES],
    pub(crate) world: Arc<Mutex<World>>,
    pub(crate) isolated: Option<usize>,
    /// Numbers of the requests that have succeeded.
    pub(crate) acknowledged: Vec<u64>,
    pub(crate) log: Vec<(usize, String)>,
    pub(crate) lost_writes: usize,
    /// A deliberate bug: writes of the CIB are confirmed before they are durable.
    pub(crate) storage_lies: bool,
}

fn address(at: usize) -> SocketAddr {
    ([10, 0, 0, 1], 7000 + at as u16).into()
}

impl Cluster {
    /// A cluster that runs the job.
    pub(crate) fn new(seed: u64) -> Cluster {
        let mut cluster = Cluster {
            now: Duration::ZERO,
            network: Vec::new(),
            rng: ChaCha8Rng::seed_from_u64(seed),
            hosts: Default::default(),
            world: Arc::default(),
            isolated: None,
            acknowledged: Vec::new(),
            log: Vec::new(),
            lost_writes: 0,
            storage_lies: false,
        };
        cluster.run(8000);
        cluster
    }

    /// Cuts the power for some seconds. A write in progress may or may not survive.
    pub(crate) fn crash(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        match host.writing.take() {
            Some((_, key, value)) if self.rng.random_ratio(1, 4) => host.storage.store(key, value),
            Some(_) => self.lost_writes += 1,
            None => {}
        }
        (host.node, host.boots_at) = (None, self.now + Duration::from_millis(self.rng.random_range(300..4000)));
        self.world.lock().unwrap().running.remove(&at);
    }

    pub(crate) fn request(&mut self, at: usize, request: Request) {
        if let Some(node) = &mut self.hosts[at].node {
            node.request(self.now, request).unwrap();
            self.drain(at);
        }
    }

    pub(crate) fn run(&mut self, milliseconds: u64) {
        self.run_until(milliseconds, |_| false);
    }

    pub(crate) fn run_until(&mut self, milliseconds: u64, done: impl Fn(&Cluster) -> bool) {
        let end = self.now + Duration::from_millis(milliseconds);
        while self.now < end && !done(self) {
            self.now += TICK;
            let targets = std::mem::take(&mut self.world.lock().unwrap().to_reset);
            targets.into_iter().for_each(|at| self.crash(at));
            for (from, to, datagram) in std::mem::take(&mut self.network) {
                let cut = (self.isolated == Some(from)) != (self.isolated == Some(to));
                if let Some(node) = self.hosts[to].node.as_mut().filter(|_| !cut) {
                    node.handle_datagram(self.now, 0, address(from), datagram);
                    self.drain(to);
                }
            }
            (0..NODES).for_each(|at| self.tick(at));
        }
    }

    fn boot(&self, at: usize) -> EmbeddedNode {
        let config = NodeConfig::builder(format!("n{at}"), Duration::from_secs(1_800_000_000))
            .members((0..NODES).map(|at| (at as u16 + 1, format!("n{at}"), address(at))))
            .token_timeout(Duration::from_secs(1))
            .initial_configuration(CRM);
        let (job, switch) = (Machine(at, self.world.clone()), Machine(at, self.world.clone()));
        let mut agents = Registry::default();
        agents.register("demo", "Job", move |_| Box::new(job.clone()));
        agents.register_fence_agent("fence_demo", move |_| Box::new(switch.clone()));
        EmbeddedNode::new(config.build().unwrap(), agents, self.hosts[at].storage.load(), self.now).unwrap()
    }

    fn tick(&mut self, at: usize) {
        if self.hosts[at].node.is_none() && self.hosts[at].boots_at <= self.now {
            self.hosts[at].node = Some(self.boot(at));
        }
        let Host { node: Some(node), storage, writing, .. } = &mut self.hosts[at] else { return };
        if let Some((_, key, value)) = writing.take_if(|(due, ..)| *due <= self.now) {
            storage.store(key, value);
            node.handle_stored(self.now);
        }
        if node.poll_timeout().is_some_and(|due| due <= self.now) {
            node.handle_timeout(self.now);
        }
        self.drain(at);
    }

    fn drain(&mut self, at: usize) {
        while let Host { node: Some(node), writing, .. } = &mut self.hosts[at]
            && let Some(output) = node.poll_output()
        {
            match output {
                EmbeddedOutput::Transmit { to, datagram, .. } => {
                    assert!(datagram.len() <= 1500);
                    self.network.push((at, usize::from(to.port() - 7000), datagram));
                }
                EmbeddedOutput::Store { key, value } => {
                    assert!(writing.is_none() || self.storage_lies, "two writes at a time");
                    *writing = Some((self.now + Duration::from_millis(self.rng.random_range(0..600)), key, value));
                    if self.storage_lies && key == "cib" {
                        node.handle_stored(self.now);
                    }
                }
                EmbeddedOutput::Reply { number, reply } => {
                    let ok = matches!(reply, Reply::Cib { result: Ok(()), .. } | Reply::Fenced { ok: true, .. });
                    self.acknowledged.extend(ok.then_some(number));
                }
                EmbeddedOutput::Event(event) => self.log.push((at, event.to_string())),
                EmbeddedOutput::Exit { .. } | EmbeddedOutput::Reset => self.crash(at),
                other => panic!("unexpected: {other:?}"),
            }
        }
    }
}
