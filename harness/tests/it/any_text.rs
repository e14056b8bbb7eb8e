//! Sends any text to every input of a cluster of three nodes, in virtual time. It must be stored unchanged or refused,
//! and all nodes must survive.
//!
//! `METRONOME_TEXTS=N` sends N texts from new seeds instead of a few from a fixed one; the seed of a failure is in its
//! message.

use agents::standard::{Call, Exit, RunId};
use bytes::Bytes;
use cib_core::cib::{CallOptions, Operation, Request as CibRequest};
use cib_core::xml::{Document, storable};
use harness::node::{Event, Node, NodeConfig, Output, RemoteEvent, Request, Stored, empty_cib};
use policy_core::coordinator::attributes::{SyncPoint, Update};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

const NAMES: [&str; 3] = ["n1", "n2", "n3"];
const CRM: &str =
    "primitive web ocf:lab:web\nprimitive power stonith:fence_lab\nproperty dc-deadtime=1s no-quorum-policy=stop\n";

fn conf(names: &[&str]) -> String {
    let node = |(i, name): (usize, &&str)| {
        format!(" node {{\n  ring0_addr: 10.0.0.{0}\n  name: {name}\n  nodeid: {0}\n }}\n", i + 1)
    };
    let nodes: String = names.iter().enumerate().map(node).collect();
    format!(
        "totem {{\n version: 2\n transport: udpu\n token: 1000\n\
         }}\nquorum {{\n provider: corosync_votequorum\n\
         }}\nnodelist {{\n{nodes}}}\n"
    )
}

fn address(node: usize) -> IpAddr {
    [10, 0, 0, node as u8 + 1].into()
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum SimEvent {
    Datagram { from: usize, bytes: Vec<u8> },
    Ended { run: RunId },
}

/// Three nodes, a network with constant delay, and a simulated agent.
struct Cluster {
    now: Duration,
    nodes: Vec<Node>,
    /// Future events: time, order, node, event.
    queue: BinaryHeap<Reverse<(Duration, u64, usize, SimEvent)>>,
    order: u64,
    calls: Vec<(RunId, usize, Call)>,
    running: BTreeSet<(usize, String)>,
    /// The agent's error text, if it cannot start; this is then so on all nodes but the last.
    complaint: Option<String>,
    /// Its meta-data.
    meta_data: String,
    /// Nodes that have left, which is allowed only if errors are expected.
    left: BTreeSet<usize>,
    observed: bool,
    /// The latest log lines of the nodes.
    log: VecDeque<String>,
    /// Parameters that the last start got.
    started_with: Vec<(String, String)>,
}

impl Cluster {
    fn new() -> Cluster {
        // Panics are not caught, as in every simulation.
        Cluster { observed: true, ..Cluster::with(|config| config.observed = true) }
    }

    fn with(settings: impl Fn(&mut NodeConfig)) -> Cluster {
        let mut cib = empty_cib();
        cib_core::crmsh::configure(&mut cib, CRM).expect("valid text");
        let node = |i: usize| {
            let mut config =
                NodeConfig::new(NAMES[i], &[address(i)], &conf(&NAMES), Duration::from_secs(1 << 30)).unwrap();
            config.initial_cib = Some(cib.write());
            settings(&mut config);
            Node::new(config, Stored::default(), Duration::ZERO).expect("a node")
        };
        let mut cluster = Cluster {
            now: Duration::ZERO,
            nodes: (0..3).map(node).collect(),
            queue: BinaryHeap::new(),
            order: 0,
            calls: Vec::new(),
            running: BTreeSet::new(),
            complaint: None,
            meta_data: String::new(),
            log: VecDeque::new(),
            started_with: Vec::new(),
            left: BTreeSet::new(),
            observed: false,
        };
        cluster.pass(40);
        assert_eq!(cluster.services(), 1, "{}", cluster.nodes[0].status_text(cluster.now));
        cluster
    }

    /// On how many nodes the service runs.
    fn services(&self) -> usize {
        self.running.iter().filter(|(_, resource)| resource == "web").count()
    }

    fn later(&mut self, node: usize, sim_event: SimEvent) {
        self.order += 1;
        self.queue.push(Reverse((self.now + Duration::from_micros(500), self.order, node, sim_event)));
    }

    fn drain(&mut self, node: usize) {
        while let Some(output) = self.nodes[node].poll_output() {
            match output {
                Output::Transmit { to, datagram, .. } => {
                    for other in (0..3).filter(|&other| address(other) == to.ip()) {
                        self.later(other, SimEvent::Datagram { from: node, bytes: datagram.to_vec() });
                    }
                }
                Output::Run(call) => {
                    self.later(node, SimEvent::Ended { run: call.run });
                    self.calls.push((call.run, node, call));
                }
                Output::Event(Event::Order(_)) => {}
                Output::Event(event) => {
                    self.log.push_back(format!("{} {}: {event:?}", self.now.as_secs_f64(), NAMES[node]));
                    if self.log.len() > 60 {
                        self.log.pop_front();
                    }
                }
                Output::Exit { code } => {
                    assert!(!self.observed, "{} ends with {code}: {:#?}", NAMES[node], self.log);
                    self.left.insert(node);
                }
                Output::Reset => panic!("{} resets itself", NAMES[node]),
                _ => {}
            }
        }
    }

    fn answer(&mut self, node: usize, call: &Call) -> Exit {
        let here = (node, call.resource.clone());
        match call.action.as_str() {
            "meta-data" | "metadata" => {
                return Exit::Exited { code: 0, stdout: self.meta_data.clone(), stderr: String::new() };
            }
            "start" if node < 2 && self.complaint.is_some() && call.resource == "web" => {
                return Exit::reason(5, self.complaint.as_deref().unwrap_or_default());
            }
            "start" => {
                if call.resource == "web" {
                    self.started_with = call.parameters.iter().map(|(n, v)| (n.clone(), v.clone())).collect();
                }
                self.running.insert(here);
            }
            "stop" => {
                self.running.remove(&here);
            }
            "monitor" if !self.running.contains(&here) && call.resource == "web" => return Exit::code(7),
            _ => {}
        }
        Exit::code(0)
    }

    /// Lets time pass.
    fn pass(&mut self, seconds: u64) {
        let end = self.now + Duration::from_secs(seconds);
        (0..3).for_each(|node| self.drain(node));
        loop {
            let timer = (0..3)
                .filter(|n| !self.left.contains(n))
                .filter_map(|n| Some((self.nodes[n].poll_timeout()?, n)))
                .min();
            let queued = self.queue.peek().map(|next| next.0.0);
            let at = timer.map(|t| t.0).into_iter().chain(queued).min().unwrap_or(end);
            if at > end {
                break;
            }
            self.now = self.now.max(at);
            let node = if queued == Some(at) {
                let Reverse((_, _, node, sim_event)) = self.queue.pop().expect("looked at above");
                if self.left.contains(&node) {
                    continue;
                }
                match sim_event {
                    SimEvent::Datagram { from, bytes } => {
                        self.nodes[node].handle_datagram(
                            self.now,
                            0,
                            SocketAddr::new(address(from), 5405),
                            bytes.into(),
                        );
                    }
                    SimEvent::Ended { run } => {
                        let at = self.calls.iter().position(|c| (c.0, c.1) == (run, node)).expect("it was begun");
                        let call = self.calls.swap_remove(at).2;
                        let exit = self.answer(node, &call);
                        self.nodes[node].handle_exit(self.now, run, exit);
                    }
                }
                node
            } else {
                let node = timer.expect("it is due").1;
                self.nodes[node].handle_timeout(self.now);
                node
            };
            self.drain(node);
        }
        self.now = end;
    }

    /// Sends a request to a node. A refusal must have a reason.
    fn ask(&mut self, node: usize, request: Request) -> bool {
        match self.nodes[node].request(self.now, request) {
            Ok(()) => true,
            Err(error) => {
                assert!(!error.to_string().is_empty());
                false
            }
        }
    }

    /// Whether all copies of the CIB have an element with these attributes.
    fn all_hold(&self, element: &str, attributes: &[(&str, &str)]) -> bool {
        self.nodes.iter().all(|node| {
            let cib = node.cib();
            cib.descendants(cib.root()).any(|n| {
                cib.name(n) == element && attributes.iter().all(|(name, value)| cib.attr(n, name) == Some(value))
            })
        })
    }

    fn check(&self, entry_point: &str, text: &str) {
        for node in &self.nodes {
            assert_eq!(node.group().len(), 3, "{entry_point}: {text:?}: {}", node.status_text(self.now));
        }
        let digests: BTreeSet<String> = self.nodes.iter().map(Node::cib_digest).collect();
        assert_eq!(digests.len(), 1, "{entry_point}: {text:?}: copies differ");
    }
}

/// A text of up to a dozen characters, from characters with a special meaning to very rare ones.
fn any_text(random: &mut ChaCha8Rng) -> String {
    const SPECIAL: &[&str] = &[
        "\0",
        "\u{1b}[31m",
        "\u{7}",
        "\n",
        "\r",
        "\t",
        " ",
        "\u{7f}",
        "\u{85}",
        "\u{9b}",
        "\u{a0}",
        "\u{fffe}",
        "\u{ffff}",
        "\u{feff}",
        "\u{202e}",
        "]]>",
        "-->",
        "<!--",
        "<",
        ">",
        "&",
        "&#27;",
        "&lt;",
        "\"",
        "'",
        "\\",
        "\\033",
        "2nd_ip",
        "ip",
        "$",
        "#",
        "=",
        ":",
        "/",
        "//",
        "[@id='x']",
        "*",
        "%",
        "ä",
        "集群",
        "\u{1f600}",
        "{",
        "}",
        "..",
        "++",
        "+=1",
        "-",
        "--",
        "id",
        "xml",
        "1",
        "-1",
        "99999999999999999999",
        "INFINITY",
        "true",
        "ocf-exit-reason:",
        "<cib/>",
        "<resource-agent name=\"web\"><parameters><parameter name=\"",
        "\"/></parameters></resource-agent>",
    ];
    let mut text = String::new();
    for _ in 0..random.random_range(0..6) {
        match random.random_range(0..8) {
            0 => text.extend(char::from_u32(random.random_range(0..0x300))),
            1 => text.extend(char::from_u32(random.random_range(0..0x11_0000))),
            _ => text.push_str(SPECIAL[random.random_range(0..SPECIAL.len())]),
        }
    }
    text
}

/// An element with parameters of the resource, as tools create it; the name may be any text.
fn parameter(name: &str, value: &str) -> Document {
    let mut doc = Document::new("primitive");
    let root = doc.root();
    doc.set_attr(root, "id", "web");
    let set = doc.append(root, "instance_attributes");
    doc.set_attr(set, "id", "web-parameters");
    let pair = doc.append(set, "nvpair");
    for (attribute, text) in [("id", "web-parameter"), ("name", name), ("value", value)] {
        doc.set_attr(pair, attribute, text);
    }
    doc
}

fn send_to_every_input(cluster: &mut Cluster, text: &str, other: &str, bytes: &[u8]) {
    let holds = storable(text) == text && storable(other) == other;
    let own = |text: &str| text.to_owned();

    // A transient attribute. Values that are increments are different.
    let counts = text.contains("++") || text.contains("+=");
    let update = Update::new("note", Some(text), "n2");
    let taken = cluster.ask(0, Request::AttributeAndWait { update, until: SyncPoint::Cluster, number: 1 });
    cluster.pass(2);
    assert_eq!(taken, storable(text) == text, "{text:?}");
    assert!(
        !taken || counts || cluster.all_hold("nvpair", &[("name", "note"), ("value", text)]),
        "attribute: {text:?}"
    );
    let attribute = |permanent| Request::Attribute {
        node: own("n3"),
        name: own(other),
        value: Some(own(text)),
        delay_ms: None,
        permanent,
    };
    cluster.ask(1, attribute(false));
    cluster.pass(2);
    cluster.check("name of an attribute", other);
    let id = format!("nodes-3-{other}");
    if cluster.ask(1, attribute(true)) {
        assert!(holds, "{other:?}={text:?}");
    }
    cluster.pass(2);
    cluster
        .ask(1, Request::Attribute { node: own("n3"), name: own(other), value: None, delay_ms: None, permanent: true });
    cluster.ask(
        1,
        Request::Attribute { node: own(text), name: own("x"), value: Some(own("1")), delay_ms: None, permanent: false },
    );
    cluster.ask(2, Request::Property { name: own(text), value: Some(own(other)) });
    cluster.ask(2, Request::Property { name: own(text), value: None });
    cluster.pass(2);
    cluster.check("attributes and properties", &id);

    // A parameter, which the agent gets unchanged.
    let input = parameter(other, text);
    let request = CibRequest::new(Operation::Modify).section("resources").options(CallOptions::MAY_CREATE).input(input);
    cluster.ask(0, Request::Cib { number: 2, request: Box::new(request) });
    cluster.pass(6);
    cluster.check("parameter", other);
    if holds && !other.is_empty() && cluster.all_hold("nvpair", &[("name", other), ("value", text)]) {
        let given = (own(other), own(text));
        let special = ["id", "crm_feature_set"].contains(&other) || text.is_empty();
        assert!(special || cluster.started_with.contains(&given), "{given:?} in {:?}", cluster.started_with);
    }
    let wild = [
        CibRequest::new(Operation::Delete).xpath(format!("//tag[@id='{text}']")),
        CibRequest::new(Operation::Query).xpath(text),
        CibRequest::new(Operation::Query).section(text).user(other),
    ];
    for request in wild {
        cluster.ask(1, Request::Cib { number: 3, request: Box::new(request) });
    }

    // Commands of the shell.
    cluster.ask(2, Request::Configure(format!("primitive x{text} ocf:lab:web params {other}=\"{text}\"\n")));
    cluster.ask(2, Request::Configure(format!("property {text}={other}\n# {text}\ntag t: web {other}\n")));
    cluster.ask(2, Request::Crm(format!("resource move web {text}")));
    cluster.ask(2, Request::Crm(format!("resource unmove {text} {other}")));
    cluster.pass(3);
    cluster.check("shell", text);
    cluster.ask(2, Request::Crm(own("resource unmove web")));

    // Output of agents.
    cluster.complaint = Some(own(text));
    cluster.meta_data = format!(
        "<resource-agent name=\"web\"><parameters><parameter name=\"{other}\" unique=\"1\" \
         reloadable=\"{text}\"/>{text}</parameters></resource-agent>"
    );
    cluster.ask(0, Request::Crm(own("resource stop web")));
    cluster.pass(4);
    cluster.ask(0, Request::Crm(own("resource start web")));
    cluster.pass(8);
    cluster.check("exit reason", text);
    cluster.complaint = None;
    cluster.ask(0, Request::CleanUp { resource: None, node: None });

    // Tools with names that do not exist.
    cluster.ask(0, Request::CleanUp { resource: Some(own(text)), node: Some(own(other)) });
    cluster.ask(0, Request::ClearFailures { resource: Some(own(text)), operation: Some((own(other), 10)), node: None });
    cluster.ask(0, Request::ForgetFencing(Some(own(text))));
    cluster.ask(0, Request::Fence { number: 4, target: format!("x{text}"), action: own(other) });
    cluster.pass(3);

    // The network, and a remote host.
    let (now, port) = (cluster.now, SocketAddr::new(address(1), 5405));
    for node in &mut cluster.nodes {
        node.handle_datagram(now, 0, port, Bytes::copy_from_slice(text.as_bytes()));
        node.handle_datagram(now, 0, port, Bytes::copy_from_slice(bytes));
        node.handle_remote(now, text, RemoteEvent::Message(Bytes::copy_from_slice(bytes)));
    }
    cluster.pass(3);
    cluster.check("network", text);
    assert_eq!(cluster.services(), 1, "{text:?}: {}", cluster.nodes[0].status_text(cluster.now));

    // Names and files of a node that starts.
    if let Ok(config) = NodeConfig::new("n1", &[address(0)], &conf(&["n1", text, other]), Duration::ZERO) {
        let files = ["cib.xml", "cib.xml.sig", "cib.last", "ringid", "ev_tracking"].map(|name| (name, 1));
        let stored = Stored::read(|_| Some(text.as_bytes().to_vec()), files.into_iter());
        let _ = Node::new(config, stored, Duration::ZERO);
    }
}

#[test]
fn any_text_is_found_again_or_refused_and_ends_no_node() {
    let wanted = std::env::var("METRONOME_TEXTS").ok().and_then(|number| number.parse::<u64>().ok());
    let first = wanted.map_or(1, |_| std::process::id().into());
    for seed in first..first + wanted.map_or(2, |texts| texts.div_ceil(10)) {
        println!("seed {seed}");
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut cluster = Cluster::new();
        send_to_every_input(&mut cluster, "a\u{1b}[32mgreen\u{7}", "2nd_ip", b"");
        for _ in 0..10 {
            let (text, other) = (any_text(&mut random), any_text(&mut random));
            let bytes: Vec<u8> = (0..random.random_range(0..200)).map(|_| random.random()).collect();
            println!("seed {seed}: {text:?} and {other:?}");
            send_to_every_input(&mut cluster, &text, &other, &bytes);
        }
    }
}
