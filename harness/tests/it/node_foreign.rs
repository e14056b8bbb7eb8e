//! Whole nodes in virtual time, one of which starts with the state directory of another cluster.

use agents::standard::Exit;
use harness::node::{Event, Node, NodeConfig, NodeError, Output, Persist, Request, Stored, empty_cib};
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

type Files = BTreeMap<String, String>;

fn address(node: usize) -> IpAddr {
    [10, 0, 0, node as u8 + 1].into()
}

#[derive(Default)]
struct Machine {
    node: Option<Node>,
    files: Files,
    warnings: String,
    exit: Option<u8>,
    /// The resources that run.
    active: Vec<String>,
}

impl Machine {
    fn store(&mut self, step: Persist) {
        let file = match step {
            Persist::Write { name, content } => Some((name, content)),
            Persist::Rename { from, to } => self.files.remove(&from).map(|content| (to, content)),
            _ => None,
        };
        self.files.extend(file);
    }

    /// Executes the outputs of the node, up to its next datagram.
    fn next_datagram(&mut self, now: Duration) -> Option<(SocketAddr, bytes::Bytes)> {
        loop {
            match self.node.as_mut()?.poll_output()? {
                Output::Transmit { to, datagram, .. } => return Some((to, datagram)),
                Output::Persist(step) => self.store(step),
                Output::Event(Event::Warning(text)) => self.warnings += &text,
                Output::Exit { code } => (self.node, self.exit) = (None, Some(code)),
                Output::Run(call) => {
                    let resource = call.resource.clone();
                    match call.action.as_str() {
                        "start" => self.active.push(resource.clone()),
                        "stop" => self.active.retain(|active| *active != resource),
                        _ => {}
                    }
                    let code = if call.action == "monitor" && !self.active.contains(&resource) { 7 } else { 0 };
                    self.node.as_mut()?.handle_exit(now, call.run, Exit::code(code));
                }
                _ => {}
            }
        }
    }

    /// The identity in the last line of `cib.xml`.
    fn id(&self) -> Option<String> {
        Some(cib_core::replica::Label::of_file(self.files["cib.xml"].as_bytes())?.id?.to_string())
    }

    /// Makes the directory one of an older release.
    fn remove_label(&mut self) {
        let text = self.files.get_mut("cib.xml").unwrap();
        text.truncate(text.rfind("<!-- cluster").unwrap());
    }
}

struct Cluster {
    name: &'static str,
    machines: Vec<Machine>,
    now: Duration,
    /// Grows with each start.
    seed: u32,
}

impl Cluster {
    /// The nodes `up` of a new cluster run one resource.
    fn new(size: usize, up: &[usize], resource: &str, seed: u32) -> Cluster {
        let machines = (0..size).map(|_| Machine::default()).collect();
        let mut cluster = Cluster { name: "web", machines, now: Duration::ZERO, seed };
        cluster.start(up);
        cluster.configure(&format!("property stonith-enabled=false\nprimitive {resource} ocf:lab:web"));
        cluster
    }

    fn ours(size: usize) -> Cluster {
        Cluster::new(size, &[0, 1, 2][..size], "ours", 100)
    }

    fn boot(&mut self, at: usize) -> Result<(), NodeError> {
        let node = |id| format!("node {{\nring0_addr: 10.0.0.{id}\nname: n{id}\nnodeid: {id}\n}}\n");
        let nodes: String = (1..=self.machines.len()).map(node).collect();
        let (name, two) = (self.name, u8::from(self.machines.len() == 2));
        let conf = format!(
            "totem {{\nversion: 2\ntransport: udpu\ncluster_name: {name}\n}}\n\
             quorum {{\nprovider: corosync_votequorum\ntwo_node: {two}\n}}\nnodelist {{\n{nodes}}}\n"
        );
        let mut config = NodeConfig::new("", &[address(at)], &conf, Duration::from_secs(1 << 30))?;
        self.seed += 1;
        (config.seed, config.life, config.initial_cib) = (self.seed.into(), self.seed, Some(empty_cib().write()));
        let Machine { node, files, exit, .. } = &mut self.machines[at];
        let stored = Stored::read(|name| Some(files[name].clone().into()), files.keys().map(|name| (name.as_str(), 1)));
        (*node, *exit) = (Some(Node::new(config, stored, self.now)?), None);
        Ok(())
    }

    fn start(&mut self, nodes: &[usize]) {
        nodes.iter().for_each(|&at| self.boot(at).unwrap());
        self.run(40);
    }

    fn crash(&mut self, nodes: &[usize]) {
        for &at in nodes {
            self.machines[at].node = None;
            self.machines[at].active.clear();
        }
        self.run(20);
    }

    fn nodes(&mut self) -> impl Iterator<Item = &mut Node> {
        self.machines.iter_mut().filter_map(|machine| machine.node.as_mut())
    }

    fn configure(&mut self, text: &str) {
        let now = self.now;
        self.nodes().next().unwrap().request(now, Request::Configure(text.into())).unwrap();
        self.run(1);
    }

    fn run(&mut self, seconds: u64) {
        let (end, mut flying) = (self.now + Duration::from_secs(seconds), VecDeque::new());
        while self.now < end {
            for (from, machine) in self.machines.iter_mut().enumerate() {
                flying.extend(std::iter::from_fn(|| Some((from, machine.next_datagram(self.now)?))));
            }
            self.now += Duration::from_millis(2);
            let now = self.now;
            for (from, (to, datagram)) in flying.drain(..) {
                let to = (0..).find(|&at| address(at) == to.ip()).unwrap();
                if let Some(node) = &mut self.machines[to].node {
                    node.handle_datagram(now, 0, SocketAddr::new(address(from), 5405), datagram);
                }
            }
            let due = self.nodes().filter(|node| node.poll_timeout().is_some_and(|at| at <= now));
            due.for_each(|node| node.handle_timeout(now));
        }
    }

    fn active(&self) -> Vec<&str> {
        self.machines.iter().flat_map(|machine| &machine.active).map(String::as_str).collect()
    }

    /// All nodes but `refused` run our resource and take changes. That one has ended, and still has its configuration.
    #[track_caller]
    fn expect(&mut self, refused: Option<usize>) {
        let mark = format!("mark{}", self.now.as_secs());
        self.configure(&format!("rsc_defaults note={mark}"));
        assert_eq!(self.active(), ["ours"]);
        for (at, machine) in self.machines.iter().enumerate() {
            let found = ["\"ours\"", &mark, "\"theirs\""].map(|part| machine.files["cib.xml"].contains(part));
            let out = refused == Some(at);
            assert_eq!((found, machine.exit), ([!out, !out, out], out.then_some(100)), "{at}: {}", machine.warnings);
        }
    }
}

/// A machine with the directory of a cluster that has the same `corosync.conf` and a higher epoch.
fn twin(size: usize) -> Machine {
    let mut twin = Cluster::new(size, &[0, 1, 2][..size], "theirs", 1);
    (1..20).for_each(|limit| twin.configure(&format!("property batch-limit={limit}")));
    Machine { files: twin.machines.remove(0).files, ..Machine::default() }
}

#[test]
fn running_nodes_refuse_a_twin_until_its_directory_is_moved_away() {
    for (size, at, labelled) in [(3, 0, true), (3, 2, true), (2, 0, true), (3, 0, false), (2, 1, false)] {
        let mut cluster = Cluster::ours(size);
        let ours = cluster.machines[at].id();
        cluster.crash(&[at]);
        cluster.machines[at] = twin(size);
        if !labelled {
            cluster.machines[at].remove_label();
        }
        let theirs = cluster.machines[at].id();
        cluster.start(&[at]);
        cluster.expect(Some(at));
        for Machine { warnings, .. } in &cluster.machines {
            let parts = [ours.as_deref().unwrap(), theirs.as_deref().unwrap_or("without an identity"), "move the"];
            assert!(parts.iter().all(|part| warnings.contains(part)), "{warnings}");
        }
        cluster.machines[at].files.clear();
        cluster.start(&[at]);
        cluster.expect(None);
        assert_eq!(cluster.machines[at].id(), ours);
    }
}

#[test]
fn a_cold_start_waits_for_a_majority_of_one_cluster() {
    let orders: [&[&[usize]]; 3] = [&[&[0, 1, 2]], &[&[0], &[1], &[2]], &[&[0], &[1, 2]]];
    for order in orders {
        let mut cluster = Cluster::ours(3);
        cluster.crash(&[0, 1, 2]);
        cluster.machines[0] = twin(3);
        for nodes in order {
            assert!(cluster.active().is_empty(), "{order:?}: {:?}", cluster.active());
            cluster.start(nodes);
        }
        cluster.expect(Some(0));
    }
}

#[test]
fn two_nodes_that_start_cold_wait_for_the_administrator() {
    let mut cluster = Cluster::ours(2);
    cluster.crash(&[0, 1]);
    cluster.machines[0] = twin(2);
    cluster.start(&[0, 1]);
    assert!(cluster.active().is_empty());
    assert!(cluster.machines.iter().all(|machine| machine.warnings.contains("these nodes wait")));
    cluster.machines[0].node.as_mut().unwrap().shutdown(cluster.now);
    cluster.run(20);
    assert_eq!(cluster.machines[0].exit, Some(0));
    cluster.machines[0].files.clear();
    cluster.start(&[0]);
    cluster.expect(None);
}

#[test]
fn a_configured_majority_refuses_a_twin_before_it_has_an_identity() {
    let mut cluster = Cluster::new(3, &[1, 2], "ours", 100);
    assert_eq!(cluster.machines[1].id(), None);
    cluster.machines[0] = twin(3);
    cluster.start(&[0]);
    cluster.expect(Some(0));
}

#[test]
fn the_last_copy_restores_a_majority_that_has_lost_its_disks() {
    let mut cluster = Cluster::ours(3);
    cluster.crash(&[0, 1, 2]);
    cluster.machines[..2].fill_with(Machine::default);
    cluster.start(&[0, 1]);
    cluster.start(&[2]);
    cluster.expect(None);
}

#[test]
fn directories_of_older_releases_get_one_identity() {
    let mut cluster = Cluster::ours(3);
    cluster.crash(&[0, 1, 2]);
    cluster.machines.iter_mut().for_each(Machine::remove_label);
    cluster.start(&[0, 1]);
    cluster.start(&[2]);
    let id = cluster.machines[0].id();
    assert!(id.is_some() && cluster.machines.iter().all(|machine| machine.id() == id));
    cluster.expect(None);
}

#[test]
fn another_name_is_refused_at_the_start_unless_the_cluster_was_renamed() {
    let mut cluster = Cluster::ours(3);
    cluster.crash(&[2]);
    cluster.configure("property cluster-name=new--shop");
    cluster.crash(&[0, 1]);
    cluster.name = "new--shop";
    let error = cluster.boot(2).unwrap_err().to_string();
    assert!(error.contains("'web'") && error.contains("'new--shop'"), "{error}");
    cluster.machines[2].remove_label();
    cluster.start(&[0, 1, 2]);
    cluster.crash(&[0, 1, 2]);
    cluster.start(&[0, 1, 2]);
    cluster.expect(None);
}
