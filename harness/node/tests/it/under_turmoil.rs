//! Three nodes under `turmoil`. The holder of a service is cut off and fenced three times; then all lose power.

use agents::{Agent, Context, ExitStatus, FenceAgent, Progress, native::Registry};
use harness_node::{EmbeddedNode, EmbeddedOutput, MemoryStorage, NodeConfig};
use std::{mem::take, sync::Mutex, time::Duration};

const NAMES: [&str; 3] = ["n1", "n2", "n3"];
const CRM: &str = "primitive job ocf:demo:Job meta resource-stickiness=100\nprimitive switch stonith:fence_demo";
static HOLDER: Mutex<Option<&str>> = Mutex::new(None);
static TO_RESET: Mutex<Vec<String>> = Mutex::new(Vec::new());
static LOG: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Machine(&'static str);

impl Agent for Machine {
    fn start(&mut self, _: &Context<'_>) -> Progress {
        assert_eq!(*HOLDER.lock().unwrap().get_or_insert(self.0), self.0, "the job runs twice");
        ExitStatus::OK.into()
    }
    fn stop(&mut self, _: &Context<'_>) -> Progress {
        HOLDER.lock().unwrap().take_if(|holder| *holder == self.0);
        ExitStatus::OK.into()
    }
    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        if *HOLDER.lock().unwrap() == Some(self.0) { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
    }
}

impl FenceAgent for Machine {
    fn off(&mut self, target: &str, _: &Context<'_>) -> Progress {
        TO_RESET.lock().unwrap().push(target.to_owned());
        ExitStatus::OK.into()
    }
}

async fn drive(name: &'static str, storage: MemoryStorage) -> turmoil::Result {
    HOLDER.lock()?.take_if(|holder| *holder == name); // a reset ends the job
    let now = || turmoil::sim_elapsed().unwrap();
    let (socket, mut buffer) = (turmoil::net::UdpSocket::bind(("0.0.0.0", 5405)).await?, [0; 1500]);
    let config = NodeConfig::builder(name, Duration::from_secs(1_800_000_000))
        .members((1..).zip(NAMES).map(|(id, name)| (id, name, (turmoil::lookup(name), 5405))))
        .secret("the same on all three nodes")
        .initial_configuration(if now().is_zero() { CRM } else { "" }); // a restart depends on storage
    let mut agents = Registry::default();
    agents.propagate_panics();
    agents.register("demo", "Job", move |_| Box::new(Machine(name)));
    agents.register_fence_agent("fence_demo", move |_| Box::new(Machine(name)));
    let mut node = EmbeddedNode::new(config.build()?, agents, storage.load(), now())?;
    loop {
        let wait = node.poll_timeout().ok_or("the node has ended")?.saturating_sub(now());
        match node.poll_output() {
            Some(EmbeddedOutput::Transmit { to, datagram, .. }) => _ = socket.try_send_to(&datagram, to),
            Some(EmbeddedOutput::Store { key, value }) => {
                storage.store(key, value);
                node.handle_stored(now());
            }
            Some(other) => LOG.lock()?.push(format!("{:?} {name} {other:?}", now())),
            None => match tokio::time::timeout(wait, socket.recv_from(&mut buffer)).await.ok().transpose()? {
                Some((size, from)) => node.handle_datagram(now(), 0, from, buffer[..size].to_vec().into()),
                None => node.handle_timeout(now()),
            },
        }
    }
}

pub(crate) fn simulate(seed: u64) -> turmoil::Result<Vec<String>> {
    let mut sim = turmoil::Builder::new().rng_seed(seed).tick_duration(Duration::from_millis(10)).build();
    let hosts = NAMES.into_iter().map(|name| (name, MemoryStorage::default()));
    hosts.for_each(|(name, storage)| sim.host(name, move || drive(name, storage.clone())));
    let holder = || HOLDER.lock().unwrap().expect("the job runs");
    for tick in 1..16_000 {
        sim.step()?;
        TO_RESET.lock()?.drain(..).for_each(|target| sim.bounce(target));
        match tick {
            2000 | 6000 | 10_000 => NAMES.into_iter().for_each(|other| sim.partition(holder(), other)),
            4000 | 8000 | 12_000 => (0..3).for_each(|at| sim.repair(NAMES[at], NAMES[(at + 1) % 3])),
            14_000 => TO_RESET.lock()?.extend(NAMES.map(String::from)),
            _ => {}
        }
    }
    Ok(take(&mut *LOG.lock()?))
}
