//! Two nodes with a wire between them, in virtual time, to test how a node uses the ring's queue.

use harness::node::{Node, NodeConfig, Output, Request, Stored};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

const CONF: &str = "totem {\n version: 2\n transport: udpu\n}\nquorum {\n provider: corosync_votequorum\n}\n\
    nodelist {\n node {\n ring0_addr: 10.0.0.1\n name: n1\n nodeid: 1\n }\n\
    node {\n ring0_addr: 10.0.0.2\n name: n2\n nodeid: 2\n }\n}\n";

fn address(node: usize) -> IpAddr {
    [10, 0, 0, node as u8 + 1].into()
}

struct Wire {
    nodes: [Node; 2],
    now: Duration,
    /// Datagrams on their way: time and number, receiver, content.
    flying: BTreeMap<(Duration, usize), (usize, bytes::Bytes)>,
    sent: usize,
}

impl Wire {
    fn new() -> Self {
        let nodes = [0, 1].map(|i| {
            let config =
                NodeConfig::new(&format!("n{}", i + 1), &[address(i)], CONF, Duration::from_secs(1_700_000_000));
            Node::new(config.expect("valid"), Stored::default(), Duration::ZERO).expect("a node")
        });
        Wire { nodes, now: Duration::ZERO, flying: BTreeMap::new(), sent: 0 }
    }

    fn collect(&mut self) {
        for from in 0..2 {
            while let Some(output) = self.nodes[from].poll_output() {
                if let Output::Transmit { datagram, .. } = output {
                    self.sent += 1;
                    self.flying.insert((self.now + Duration::from_micros(100), self.sent), (1 - from, datagram));
                }
            }
        }
    }

    fn run(&mut self, span: Duration) {
        let end = self.now + span;
        loop {
            self.collect();
            let arrival = self.flying.keys().next().map(|(at, _)| *at);
            let next = self.nodes.iter().filter_map(Node::poll_timeout).chain(arrival).min().unwrap_or(end);
            if next > end {
                self.now = end;
                return;
            }
            self.now = self.now.max(next);
            match self.flying.first_entry().filter(|first| first.key().0 <= self.now) {
                Some(first) => {
                    let (to, datagram) = first.remove();
                    self.nodes[to].handle_datagram(self.now, 0, SocketAddr::new(address(1 - to), 5405), datagram);
                }
                None => self.nodes.iter_mut().for_each(|node| node.handle_timeout(self.now)),
            }
        }
    }
}

/// The ring accepts a few megabytes at a time. The rest must be sent without waiting for another message.
#[test]
fn a_burst_is_delivered_without_further_input() {
    const BURST: usize = 600;
    let mut wire = Wire::new();
    wire.run(Duration::from_secs(60));
    for i in 0..BURST {
        let request = Request::Attribute {
            node: "n2".into(),
            name: format!("a{i}"),
            value: Some("1".repeat(20_000)),
            delay_ms: Some(600_000),
            permanent: false,
        };
        wire.nodes[1].request(wire.now, request).expect("a valid request");
    }
    wire.run(Duration::from_millis(500));
    let known = |node: &Node| node.attributes().keys().filter(|name| name.starts_with('a')).count();
    assert_eq!(wire.nodes.each_ref().map(known), [BURST; 2]);
}
