//! How a node uses the ring's queue.

use crate::nodes::{Cluster, NAMES, conf};
use harness::node::{Node, Request};
use std::time::Duration;
use testnet::Driver;

/// The ring accepts a few megabytes at a time. The rest must be sent without waiting for another message.
#[test]
fn a_burst_is_delivered_without_further_input() {
    const BURST: usize = 600;
    let mut cluster = Cluster::stopped(2, conf(&NAMES[..2], "", ""), 100);
    cluster.net().spurious_wakeups = true;
    (0..2).for_each(|at| cluster.boot(at, |_| {}).unwrap());
    cluster.run(Duration::from_secs(60));
    for i in 0..BURST {
        let request = Request::Attribute {
            node: "n2".into(),
            name: format!("a{i}"),
            value: Some("1".repeat(20_000)),
            delay_ms: Some(600_000),
            permanent: false,
        };
        cluster.with(1, |node, now| node.request(now, request)).expect("a valid request");
    }
    cluster.run(Duration::from_millis(500));
    let known = |node: &Node| node.attributes().keys().filter(|name| name.starts_with('a')).count();
    assert_eq!(cluster.nodes().map(known).collect::<Vec<_>>(), [BURST; 2]);
}
