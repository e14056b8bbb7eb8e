//! Whole nodes on the test network, for tests that need more access to a node than the simulator gives.

use agents::standard::{Call, Exit};
use bytes::Bytes;
use harness::node::{Event, Node, NodeConfig, NodeError, Output, Persist, Stored};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use testnet::{Driver, LinkProfile, Network};

pub(crate) const NAMES: [&str; 3] = ["n1", "n2", "n3"];

pub(crate) fn address(at: usize) -> IpAddr {
    [10, 0, 0, at as u8 + 1].into()
}

/// A `corosync.conf` with more lines in its sections `totem` and `quorum`.
pub(crate) fn conf(names: &[&str], totem: &str, quorum: &str) -> String {
    let node = |(id, name)| format!("node {{\nring0_addr: 10.0.0.{id}\nname: {name}\nnodeid: {id}\n}}\n");
    let nodes: String = (1..).zip(names).map(node).collect();
    format!(
        "totem {{\nversion: 2\ntransport: udpu\n{totem}\n}}\n\
         quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{nodes}}}\n"
    )
}

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) node: Option<Node>,
    pub(crate) files: BTreeMap<String, String>,
    pub(crate) warnings: String,
    pub(crate) exit: Option<u8>,
    /// The resources that run.
    pub(crate) active: BTreeSet<String>,
}

#[derive(Clone)]
pub(crate) enum Input {
    Datagram { from: usize, bytes: Bytes },
    Ended(Box<Call>),
}

#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) net: Network<Input>,
    pub(crate) machines: Vec<Machine>,
    /// The `corosync.conf` of nodes that start from now on.
    pub(crate) conf: String,
    /// Grows with each start.
    pub(crate) seed: u32,
    /// The error with which the resource `web` fails to start on the first two nodes.
    pub(crate) complaint: Option<String>,
    /// The meta-data of all agents.
    pub(crate) meta_data: String,
    /// The parameters of the last start of `web`.
    pub(crate) started_with: Vec<(String, String)>,
    /// The latest events of the nodes.
    pub(crate) log: VecDeque<String>,
}

impl Cluster {
    pub(crate) fn stopped(size: usize, conf: String, delay_us: u64) -> Cluster {
        let net = Network::new(0, size, LinkProfile::delayed(delay_us, delay_us));
        Cluster { net, machines: (0..size).map(|_| Machine::default()).collect(), conf, ..Cluster::default() }
    }

    /// Starts a node with the files of its machine.
    pub(crate) fn boot(&mut self, at: usize, adjust: impl FnOnce(&mut NodeConfig)) -> Result<(), NodeError> {
        let mut config = NodeConfig::new("", &[address(at)], &self.conf, Duration::from_secs(1 << 30))?;
        self.seed += 1;
        (config.seed, config.life) = (self.seed.into(), self.seed);
        adjust(&mut config);
        let Machine { node, files, exit, .. } = &mut self.machines[at];
        let stored = Stored::read(|name| Some(files[name].clone().into()), files.keys().map(|name| (name.as_str(), 1)));
        (*node, *exit) = (Some(Node::new(config, stored, self.net.now)?), None);
        Ok(())
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.machines.iter().flat_map(|machine| &machine.node)
    }

    /// Calls a node with the current time. Its outputs wait for the next run.
    pub(crate) fn with<T>(&mut self, at: usize, act: impl FnOnce(&mut Node, Duration) -> T) -> T {
        act(self.machines[at].node.as_mut().expect("it runs"), self.net.now)
    }

    pub(crate) fn active(&self) -> Vec<&str> {
        self.machines.iter().flat_map(|machine| &machine.active).map(String::as_str).collect()
    }

    fn run_agent(&mut self, at: usize, call: &Call) -> Exit {
        let active = &mut self.machines[at].active;
        match call.action.as_str() {
            "meta-data" | "metadata" => {
                return Exit::Exited { code: 0, stdout: self.meta_data.clone(), stderr: String::new() };
            }
            "start" if at < 2 && self.complaint.is_some() && call.resource == "web" => {
                return Exit::reason(5, self.complaint.as_deref().unwrap_or_default());
            }
            "start" => {
                if call.resource == "web" {
                    self.started_with = call.parameters.iter().map(|(n, v)| (n.clone(), v.clone())).collect();
                }
                assert!(active.insert(call.resource.clone()), "{} is started twice", call.resource);
            }
            "stop" => _ = active.remove(&call.resource),
            // The fence device `power` is monitored without having been started.
            "monitor" if !active.contains(&call.resource) && call.resource != "power" => return Exit::code(7),
            _ => {}
        }
        Exit::code(0)
    }
}

impl Driver for Cluster {
    type Input = Input;

    fn net(&mut self) -> &mut Network<Self::Input> {
        &mut self.net
    }

    fn poll_timeout(&self, at: usize) -> Option<Duration> {
        self.machines[at].node.as_ref()?.poll_timeout()
    }

    fn handle_timeout(&mut self, at: usize) {
        self.with(at, Node::handle_timeout);
    }

    fn handle_input(&mut self, at: usize, input: Input) {
        match input {
            _ if self.machines[at].node.is_none() => {}
            Input::Datagram { from, bytes } => {
                self.with(at, |node, now| node.handle_datagram(now, 0, SocketAddr::new(address(from), 5405), bytes));
            }
            Input::Ended(call) => {
                let exit = self.run_agent(at, &call);
                self.with(at, |node, now| node.handle_exit(now, call.run, exit));
            }
        }
    }

    fn drain(&mut self, at: usize) {
        let machine = &mut self.machines[at];
        while let Some(output) = machine.node.as_mut().and_then(Node::poll_output) {
            match output {
                Output::Transmit { to, datagram, .. } => {
                    let to = (0..NAMES.len()).find(|&other| address(other) == to.ip()).unwrap();
                    self.net.send(at, to, Input::Datagram { from: at, bytes: datagram });
                }
                Output::Run(call) => self.net.schedule(Duration::from_micros(500), at, Input::Ended(call.into())),
                Output::Persist(Persist::Write { name, content }) => _ = machine.files.insert(name, content),
                Output::Persist(Persist::Rename { from, to }) => {
                    let content = machine.files.remove(&from);
                    machine.files.extend(content.map(|content| (to, content)));
                }
                Output::Event(Event::Order(_)) => {}
                Output::Event(event) => {
                    self.log.push_back(format!("{:?} {}: {event:?}", self.net.now, NAMES[at]));
                    if self.log.len() > 60 {
                        self.log.pop_front();
                    }
                    if let Event::Warning(text) = event {
                        machine.warnings += &text;
                    }
                }
                Output::Exit { code } => (machine.node, machine.exit) = (None, Some(code)),
                Output::Reset => panic!("{} resets itself", NAMES[at]),
                _ => {}
            }
        }
    }
}
