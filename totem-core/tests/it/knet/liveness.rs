//! Hosts that have exited, and false reports of that from the network.

use super::network::{Key, MS, Net};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::Driver;
use totem_core::link::Knet;
use totem_core::wire::NodeId;

const SECOND: NodeId = NodeId(2);

fn settled(key: Key) -> Net {
    let mut net = Net::new(3, "passive", key);
    net.run(Duration::from_secs(15));
    net
}

fn first(net: &mut Net) -> &mut Knet {
    net.nodes.get_mut(&1).unwrap()
}

/// What routers and firewalls report of both links of the second host.
fn report(net: &mut Net) {
    let now = net.now();
    for (link, to) in [(0, "10.96.0.2:5405"), (1, "10.95.0.2:5406")] {
        let to: SocketAddr = to.parse().unwrap();
        first(net).handle_refused(now, link, to);
        first(net).handle_transport_error(link, to);
    }
}

#[test]
fn what_the_network_reports_brings_a_question_and_no_verdict() {
    for key in [Key::Clear, Key::Corosync(7), Key::Own(7)] {
        let mut net = settled(key);
        let before = net.last.len();
        report(&mut net);
        net.run(MS * 21);
        assert!(net.last.len() >= before + 4, "two pings and their answers");
        // For a third of a second nothing passes, and each datagram is reported.
        net.cut = vec![(2, 0), (2, 1)];
        for _ in 0..33 {
            report(&mut net);
            net.run(MS * 10);
        }
        assert!(net.nodes[&1].is_reachable(SECOND) && !net.nodes[&1].is_closed(SECOND));
        assert_eq!(first(&mut net).ended(), None);
    }
}

#[test]
fn a_node_that_was_hung_up_and_answers_no_more_has_ended() {
    for key in [Key::Clear, Key::Corosync(7), Key::Own(7)] {
        let mut net = settled(key);
        let now = net.now();
        net.nodes.remove(&2);
        first(&mut net).handle_hang_up(now, SECOND);
        net.run(MS * 99);
        assert_eq!(first(&mut net).ended(), None);
        net.run(MS * 10);
        assert_eq!(first(&mut net).ended(), Some(SECOND));
        assert_eq!(first(&mut net).ended(), None, "it is told once");
        assert!(net.nodes[&1].is_closed(SECOND) && !net.nodes[&1].is_reachable(SECOND));
        net.start(2, 3, "passive", key);
        net.run(Duration::from_secs(2));
        assert!(!net.nodes[&1].is_closed(SECOND) && net.nodes[&1].is_reachable(SECOND));
    }
}

#[test]
fn a_node_that_was_hung_up_and_answers_is_there() {
    let mut net = settled(Key::Clear);
    let now = net.now();
    first(&mut net).handle_hang_up(now, SECOND);
    // Some lost questions do not matter, and one link is enough.
    net.cut = vec![(2, 0), (2, 1)];
    net.run(MS * 70);
    net.cut = vec![(2, 0)];
    net.run(MS * 500);
    assert_eq!(first(&mut net).ended(), None);
    assert!(net.nodes[&1].is_reachable(SECOND));
}

#[test]
fn a_paused_node_after_a_hang_up_asks_before_it_judges() {
    let mut net = settled(Key::Clear);
    let now = net.now();
    first(&mut net).handle_hang_up(now, SECOND);
    let mut paused = net.nodes.remove(&1).unwrap();
    net.run(Duration::from_millis(700));
    paused.handle_timeout(net.now());
    net.nodes.insert(1, paused);
    net.run(MS * 500);
    assert_eq!(first(&mut net).ended(), None);
    assert!(net.nodes[&1].is_reachable(SECOND));
}

#[test]
fn a_host_whose_links_were_down_already_is_told_of_too() {
    let mut net = settled(Key::Clear);
    net.nodes.remove(&2);
    net.run(Duration::from_secs(3));
    assert!(!net.nodes[&1].is_reachable(SECOND));
    let now = net.now();
    first(&mut net).handle_hang_up(now, SECOND);
    net.run(MS * 110);
    assert_eq!(first(&mut net).ended(), Some(SECOND));
}

#[test]
fn pings_tell_where_liveness_connections_begin() {
    for key in [Key::Clear, Key::Own(7)] {
        let mut net = Net::new(2, "passive", key);
        first(&mut net).set_liveness_ports(BTreeMap::from([(0, 5405), (1, 41_234)]));
        net.run(Duration::from_secs(3));
        let known: Vec<_> = net.nodes[&2].liveness_endpoints().collect();
        let at = |text: &str| text.parse::<SocketAddr>().unwrap();
        assert_eq!(known, [(NodeId(1), 0, at("10.96.0.1:5405")), (NodeId(1), 1, at("10.95.0.1:41234"))]);
        assert_eq!(net.nodes[&1].liveness_endpoints().count(), 0, "the other one offers none");
        assert_eq!(net.up(1), [(2, 0), (2, 1)], "its pongs are understood");
    }
}
