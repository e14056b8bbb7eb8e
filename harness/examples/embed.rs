//! Three whole nodes in one program, with storage, fencing and restarts. See `docs/embedding-a-node.md`.
//!
//! `cargo run -p harness --example embed`. The network is a queue and time is virtual, so it ends at once.

use agents::native::Registry;
use agents::{Agent, Context, Exit, ExitStatus, FenceAgent, Progress};
use cib_core::cib::{self, Operation};
use cib_core::xml::Document;
use harness::node::{EmbeddedNode, EmbeddedOutput, MemoryStorage, NodeConfig, Reply, Request};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
type Name = &'static str;

const NAMES: [Name; 3] = ["n1", "n2", "n3"];
const CRM: &str = "primitive job ocf:demo:Job op monitor interval=2s meta resource-stickiness=100\n\
    primitive switch stonith:fence_demo";

/// The machines that have power.
static POWERED: Mutex<BTreeSet<Name>> = Mutex::new(BTreeSet::new());
/// The machine that runs the job.
static HOLDER: Mutex<Option<Name>> = Mutex::new(None);

fn holder() -> Option<Name> {
    *HOLDER.lock().unwrap()
}

fn power_off(name: &str) {
    POWERED.lock().unwrap().remove(name);
    HOLDER.lock().unwrap().take_if(|holder| *holder == name);
}

/// The service, on the machine of this name.
struct Job(Name);

impl Agent for Job {
    fn start(&mut self, context: &Context<'_>) -> Progress {
        println!("{:6.2}s {} starts the job", context.now.as_secs_f64(), self.0);
        assert_eq!(*HOLDER.lock().unwrap().get_or_insert(self.0), self.0, "the job runs twice");
        ExitStatus::OK.into()
    }

    fn stop(&mut self, _: &Context<'_>) -> Progress {
        HOLDER.lock().unwrap().take_if(|holder| *holder == self.0);
        ExitStatus::OK.into()
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        if holder() == Some(self.0) { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
    }
}

struct PowerSwitch;

impl FenceAgent for PowerSwitch {
    fn off(&mut self, target: &str, context: &Context<'_>) -> Progress {
        println!("{:6.2}s {target} is fenced", context.now.as_secs_f64());
        power_off(target);
        ExitStatus::OK.into()
    }
}

fn members() -> impl Iterator<Item = (u16, Name, SocketAddr)> {
    (1..).zip(NAMES).map(|(id, name)| (id, name, ([127, 0, 0, 1], 7000 + id).into()))
}

#[derive(Default)]
struct Cluster {
    now: Duration,
    nodes: BTreeMap<Name, EmbeddedNode>,
    storage: BTreeMap<Name, MemoryStorage>,
    /// Datagrams with their senders, by destination.
    network: BTreeMap<SocketAddr, Vec<(SocketAddr, bytes::Bytes)>>,
    acknowledged: bool,
}

impl Cluster {
    /// The first start and a restart differ only in what the storage holds.
    fn boot(&mut self, name: Name) -> Result {
        let epoch = Duration::from_secs(1_800_000_000);
        let config = NodeConfig::builder(name, epoch).members(members()).initial_configuration(CRM).build()?;
        let mut agents = Registry::default();
        agents.register("demo", "Job", move |_| Box::new(Job(name)));
        agents.register_fence_agent("fence_demo", |_| Box::new(PowerSwitch));
        let stored = self.storage.entry(name).or_default().load();
        self.nodes.insert(name, EmbeddedNode::new(config, agents, stored, self.now)?);
        POWERED.lock()?.insert(name);
        Ok(())
    }

    /// Gives a node its inputs, and carries out its outputs.
    fn drive(&mut self, name: Name, address: SocketAddr) {
        let inbox = self.network.remove(&address).unwrap_or_default();
        self.nodes.retain(|name, _| POWERED.lock().unwrap().contains(name));
        let Some(node) = self.nodes.get_mut(name) else { return };
        for (from, datagram) in inbox {
            node.handle_datagram(self.now, 0, from, datagram);
        }
        if node.poll_timeout().is_some_and(|due| due <= self.now) {
            node.handle_timeout(self.now);
        }
        while let Some(output) = node.poll_output() {
            match output {
                EmbeddedOutput::Transmit { to, datagram, .. } => {
                    self.network.entry(to).or_default().push((address, datagram));
                }
                EmbeddedOutput::Store { key, value } => {
                    self.storage[name].store(key, value);
                    node.handle_stored(self.now);
                }
                EmbeddedOutput::Reply { reply: Reply::Cib { result, .. }, .. } => self.acknowledged = result.is_ok(),
                EmbeddedOutput::Run(call) => node.handle_exit(self.now, call.run, Exit::missing(call.agent.type_name)),
                EmbeddedOutput::Exit { .. } | EmbeddedOutput::Reset => power_off(name),
                _ => {}
            }
        }
    }

    fn run_until(&mut self, done: impl Fn(&Cluster) -> bool) {
        let deadline = self.now + Duration::from_secs(60);
        while !done(self) {
            assert!(self.now < deadline, "no progress for a minute");
            self.now += Duration::from_millis(5);
            members().for_each(|(_, name, address)| self.drive(name, address));
        }
    }
}

fn main() -> Result {
    let mut cluster = Cluster::default();
    NAMES.into_iter().try_for_each(|name| cluster.boot(name))?;
    cluster.run_until(|_| holder().is_some());

    let first = holder().ok_or("the job runs nowhere")?;
    println!("The node on {first} crashes, but its job keeps running.");
    cluster.nodes.remove(first);
    cluster.run_until(|_| holder().is_some_and(|holder| holder != first));

    println!("{first} restarts, and bans the job from all nodes but n3.");
    cluster.boot(first)?;
    cluster.run_until(|cluster| cluster.nodes[first].status().quorate && cluster.nodes[first].cib_is_synchronized());
    let ban = Document::parse(
        "<rsc_location id='only-n3' rsc='job'><rule id='ban' score='-INFINITY'>\
         <expression id='others' attribute='#uname' operation='ne' value='n3'/></rule></rsc_location>",
    )?;
    let request = Box::new(cib::Request::new(Operation::Create).section("constraints").input(ban));
    cluster.nodes.get_mut(first).ok_or("it is down")?.request(cluster.now, Request::Cib { number: 1, request })?;
    cluster.run_until(|cluster| cluster.acknowledged);

    println!("The change is acknowledged. All machines lose power, and restart.");
    NAMES.into_iter().for_each(power_off);
    NAMES.into_iter().try_for_each(|name| cluster.boot(name))?;
    cluster.run_until(|_| holder().is_some());
    assert_eq!(holder(), Some("n3"), "the acknowledged change is kept");
    Ok(())
}
