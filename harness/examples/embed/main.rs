//! Whole nodes in one program: a primary and its replicas survive a crash, and grow from three members to five.
//! See `docs/embedding-a-node.md`.
//!
//! `cargo run -p harness --example embed`. The network is a queue and time is virtual, so it ends at once.

mod service;

use agents::Exit;
use agents::native::Registry;
use harness::node::{EmbeddedNode, EmbeddedOutput, MemoryStorage, NodeConfig, Outcome, RequestError, RequestId};
use service::{PowerSwitch, Replica, Site};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The time since 1970 when `now` is zero.
const EPOCH: Duration = Duration::from_secs(1_800_000_000);
/// A real program reads this from its configuration.
const SECRET: &str = "9f4c1fd44f0bd8db1d6b3d1ef8f5a4ed";

fn member(id: u16) -> (u16, String, SocketAddr) {
    (id, format!("n{id}"), ([127, 0, 0, 1], 7000 + id).into())
}

#[derive(Default)]
struct Machines {
    now: Duration,
    site: Arc<Site>,
    nodes: BTreeMap<u16, EmbeddedNode>,
    storage: BTreeMap<u16, MemoryStorage>,
    /// Datagrams with their senders, by destination.
    network: BTreeMap<SocketAddr, Vec<(SocketAddr, bytes::Bytes)>>,
    outcomes: BTreeMap<(u16, RequestId), Outcome>,
}

impl Machines {
    /// The first start and a restart differ only in what the storage holds.
    fn boot(&mut self, id: u16) -> Result {
        let name = member(id).1;
        // The members at the time when this one was new.
        let config = NodeConfig::builder(&name, EPOCH).members((1..=id.max(3)).map(member)).secret(SECRET).build()?;
        self.site.state().switched_off.remove(&name);
        let (mut agents, site, switch) = (Registry::default(), self.site.clone(), self.site.clone());
        agents.register("demo", "Replica", move |_| Box::new(Replica::new(site.clone(), &name)));
        agents.register_fence_agent("fence_demo", move |_| Box::new(PowerSwitch(switch.clone())));
        let stored = self.storage.entry(id).or_default().load();
        self.nodes.insert(id, EmbeddedNode::new(config, agents, stored, self.now)?);
        Ok(())
    }

    /// Gives a node its inputs, and carries out its outputs.
    fn drive(&mut self, id: u16) {
        let (_, name, address) = member(id);
        let inbox = self.network.remove(&address).unwrap_or_default();
        if self.site.state().switched_off.contains(&name) {
            self.nodes.remove(&id);
        }
        let Some(node) = self.nodes.get_mut(&id) else { return };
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
                    self.storage[&id].store(key, value);
                    node.handle_stored(self.now);
                }
                EmbeddedOutput::Ended { request, outcome } => _ = self.outcomes.insert((id, request), outcome),
                EmbeddedOutput::Run(call) => node.handle_exit(self.now, call.run, Exit::missing(call.agent.type_name)),
                EmbeddedOutput::Exit { .. } | EmbeddedOutput::Reset => {
                    _ = self.site.state().switched_off.insert(name.clone())
                }
                _ => {}
            }
        }
    }

    fn run_until(&mut self, done: impl Fn(&Machines) -> bool) -> Result {
        let deadline = self.now + Duration::from_secs(60);
        while !done(self) {
            if self.now >= deadline {
                return Err("no progress for a minute".into());
            }
            for _ in 0..50 {
                self.now += Duration::from_millis(5);
                (1..=5).for_each(|id| self.drive(id));
            }
        }
        Ok(())
    }

    /// Submits a request to n3, and waits until it is stored.
    fn ask(&mut self, submit: impl Fn(&mut EmbeddedNode, Duration) -> RequestId) -> Result {
        loop {
            let key = (3, submit(self.nodes.get_mut(&3).ok_or("n3 is down")?, self.now));
            self.run_until(|machines| machines.outcomes.contains_key(&key))?;
            match self.outcomes.remove(&key) {
                Some(Outcome::Stored) => return Ok(()),
                // It has not joined yet.
                Some(Outcome::Refused(RequestError::NoQuorum)) if self.now < Duration::from_secs(60) => {}
                other => return Err(format!("the request has ended as {other:?}").into()),
            }
        }
    }

    fn await_copies(&mut self, count: usize) -> Result {
        self.run_until(|machines| {
            let places = machines.nodes[&3].running("log");
            places.len() == count && places.iter().any(|place| place.promoted)
        })?;
        let places: Vec<String> = self.nodes[&3].running("log").iter().map(ToString::to_string).collect();
        println!("{:6.2}s the log runs on {}", self.now.as_secs_f64(), places.join(", "));
        Ok(())
    }
}

fn main() -> Result {
    let mut machines = Machines::default();
    (1..=3).try_for_each(|id| machines.boot(id))?;
    machines
        .ask(|node, now| node.change(now, |cluster| service::describe(cluster).prefers_promoted("log", "n1", 50)))?;
    machines.await_copies(3)?;

    println!("The primary's machine hangs.");
    machines.nodes.remove(&1);
    machines.await_copies(2)?;
    println!("It was fenced: {:?}. It restarts, and two members are added.", machines.site.state().switched_off);
    machines.boot(1)?;
    machines.await_copies(3)?;
    for id in [4, 5] {
        machines.ask(|node, now| node.add_member(now, member(id)))?;
        machines.boot(id)?;
        machines.await_copies(id.into())?;
    }

    println!("All machines lose power, and restart.");
    machines.nodes.clear();
    (1..=5).try_for_each(|id| machines.boot(id))?;
    machines.await_copies(5)?;
    let state = machines.site.state();
    assert!(
        state.entries.is_sorted() && state.switched_off.is_empty(),
        "one primary at a time, and no needless fencing"
    );
    Ok(())
}
