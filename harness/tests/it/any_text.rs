//! Sends any text to every input of a cluster of three nodes, in virtual time. It must be stored unchanged or refused,
//! and all nodes must survive.
//!
//! `METRONOME_TEXTS=N` sends N texts from new seeds instead of a few from a fixed one; the seed of a failure is in its
//! message.

use crate::nodes::{Cluster, NAMES, address, conf};
use bytes::Bytes;
use cib_core::cib::{CallOptions, Operation, Request as CibRequest};
use cib_core::xml::{Document, storable};
use harness::node::{Node, NodeConfig, RemoteEvent, Request, Stored, empty_cib};
use policy_core::coordinator::attributes::{SyncPoint, Update};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::Driver;

const CRM: &str =
    "primitive web ocf:lab:web\nprimitive power stonith:fence_lab\nproperty dc-deadtime=1s no-quorum-policy=stop\n";

impl Cluster {
    fn serving() -> Cluster {
        let mut cib = empty_cib();
        cib_core::crmsh::configure(&mut cib, CRM).expect("valid text");
        let mut cluster = Cluster::stopped(3, conf(&NAMES, "token: 1000", ""), 500);
        for at in 0..3 {
            // Panics are not caught, as in every simulation.
            cluster.boot(at, |config| (config.observed, config.initial_cib) = (true, Some(cib.write()))).unwrap();
        }
        cluster.pass(40);
        cluster.assert_runs_once("");
        cluster
    }

    fn assert_runs_once(&mut self, text: &str) {
        let count = self.active().into_iter().filter(|resource| *resource == "web").count();
        assert_eq!(count, 1, "{text:?}: {}", self.with(0, |node, now| node.status_text(now)));
    }

    /// Lets time pass, in which no node may end.
    fn pass(&mut self, seconds: u64) {
        self.run(Duration::from_secs(seconds));
        assert_eq!([0, 1, 2].map(|at| self.machines[at].exit), [None; 3], "{:#?}", self.log);
    }

    /// Sends a request to a node. A refusal must have a reason.
    fn ask(&mut self, node: usize, request: Request) -> bool {
        match self.with(node, |node, now| node.request(now, request)) {
            Ok(()) => true,
            Err(error) => {
                assert!(!error.to_string().is_empty());
                false
            }
        }
    }

    /// Whether all copies of the CIB have an element with these attributes.
    fn all_hold(&self, element: &str, attributes: &[(&str, &str)]) -> bool {
        self.nodes().all(|node| {
            let cib = node.cib();
            cib.descendants(cib.root()).any(|n| {
                cib.name(n) == element && attributes.iter().all(|(name, value)| cib.attr(n, name) == Some(value))
            })
        })
    }

    fn check(&self, entry_point: &str, text: &str) {
        for node in self.nodes() {
            assert_eq!(node.group().len(), 3, "{entry_point}: {text:?}: {}", node.status_text(self.net.now));
        }
        let digests: BTreeSet<String> = self.nodes().map(Node::cib_digest).collect();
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
    cluster.ask(0, Request::Fence { number: 4, target: format!("x{text}"), action: other.into() });
    cluster.pass(3);

    // The network, and a remote host.
    let (now, port) = (cluster.net.now, SocketAddr::new(address(1), 5405));
    for node in cluster.machines.iter_mut().flat_map(|machine| &mut machine.node) {
        node.handle_datagram(now, 0, port, Bytes::copy_from_slice(text.as_bytes()));
        node.handle_datagram(now, 0, port, Bytes::copy_from_slice(bytes));
        node.handle_remote(now, text, RemoteEvent::Message(Bytes::copy_from_slice(bytes)));
    }
    cluster.pass(3);
    cluster.check("network", text);
    cluster.assert_runs_once(text);

    // Names and files of a node that starts.
    if let Ok(config) =
        NodeConfig::new("n1", &[address(0)], &conf(&["n1", text, other], "token: 1000", ""), Duration::ZERO)
    {
        let files = ["cib.xml", "cib.xml.sig", "cib.last", "ringid", "ev_tracking"].map(|name| (name, 1));
        let stored = Stored::read(|_| Some(text.as_bytes().to_vec()), files.into_iter());
        let _ = Node::new(config, stored, Duration::ZERO);
    }
}

#[test]
#[ignore = "slow"]
fn any_text_is_found_again_or_refused_and_ends_no_node() {
    let wanted = std::env::var("METRONOME_TEXTS").ok().and_then(|number| number.parse::<u64>().ok());
    let first = wanted.map_or(1, |_| std::process::id().into());
    for seed in first..first + wanted.map_or(2, |texts| texts.div_ceil(10)) {
        println!("seed {seed}");
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut cluster = Cluster::serving();
        send_to_every_input(&mut cluster, "a\u{1b}[32mgreen\u{7}", "2nd_ip", b"");
        for _ in 0..10 {
            let (text, other) = (any_text(&mut random), any_text(&mut random));
            let bytes: Vec<u8> = (0..random.random_range(0..200)).map(|_| random.random()).collect();
            println!("seed {seed}: {text:?} and {other:?}");
            send_to_every_input(&mut cluster, &text, &other, &bytes);
        }
    }
}
