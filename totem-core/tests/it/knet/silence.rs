//! Hosts that are watched closely.

use super::network::{Key, MS, Net};
use bytes::Bytes;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::Driver;
use totem_core::wire::NodeId;

/// Three quarters of `knet_ping_timeout`: the token's timer is 1650 ms here.
const LONGEST: Duration = Duration::from_micros(618_750);

fn watched() -> Net {
    let mut net = Net::new(3, "passive", Key::Clear);
    net.nodes.values_mut().for_each(|knet| knet.watch(true));
    net.run(Duration::from_secs(15));
    net
}

/// Lets time pass as drivers do, and returns who was given up by the first node, and how long that took.
fn given_up(net: &mut Net, within: Duration) -> Option<(NodeId, Duration)> {
    let begin = net.now();
    while net.now() < begin + within {
        net.run(MS);
        if let Some(host) = net.nodes.get_mut(&1).unwrap().silent() {
            return Some((host, net.now() - begin));
        }
    }
    None
}

#[test]
fn a_silent_host_is_given_up_before_its_links_are_whenever_it_falls_silent() {
    let mut slowest = Duration::ZERO;
    for phase in 0..25 {
        let mut net = watched();
        net.run(MS * 10 * phase);
        net.cut = vec![(2, 0), (2, 1)];
        let (host, after) = given_up(&mut net, Duration::from_secs(1)).expect("nobody is missed");
        assert_eq!(host, NodeId(2));
        assert!(after >= LONGEST, "{after:?}");
        assert!(net.nodes[&1].is_reachable(host), "its links are still up");
        slowest = slowest.max(after);
    }
    assert!(slowest < LONGEST + MS * 120, "{slowest:?}");
}

#[test]
#[ignore = "slow"]
fn a_node_that_is_late_or_badly_heard_keeps_its_place() {
    let mut net = watched();
    for _ in 0..50 {
        net.cut = vec![(2, 0), (2, 1)];
        assert_eq!(given_up(&mut net, LONGEST - MS * 10), None);
        net.cut.clear();
        assert_eq!(given_up(&mut net, MS * 500), None);
    }
    net.thin = 5;
    assert_eq!(given_up(&mut net, Duration::from_secs(100)), None);
}

#[test]
fn whoever_was_silent_before_is_asked_first() {
    let mut net = watched();
    net.nodes.get_mut(&1).unwrap().watch(false);
    net.cut = vec![(2, 0), (2, 1)];
    net.run(LONGEST);
    net.nodes.get_mut(&1).unwrap().watch(true);
    assert_eq!(given_up(&mut net, MS * 100), None);
}

#[test]
fn a_node_that_is_not_watched_any_more_gets_the_ordinary_pings() {
    let mut net = watched();
    net.cut = vec![(2, 0), (2, 1)];
    net.run(MS * 200);
    net.nodes.get_mut(&1).unwrap().watch(false);
    net.cut.clear();
    net.run(MS * 500);
    let before = net.last.len();
    net.run(Duration::from_secs(10));
    let from_first = |(from, ..): &&(SocketAddr, SocketAddr, Bytes)| from.ip().to_string().ends_with(".0.1");
    let sent = net.last[before..].iter().filter(from_first).filter(|(_, _, datagram)| datagram.get(1) == Some(&0x81));
    // Two hosts, two links, and a ping on each every 412 ms.
    assert!((90..=104).contains(&sent.count()), "too many or too few pings");
}

#[test]
fn a_token_that_is_late_brings_questions() {
    let questions = |tokens: bool| {
        let mut net = watched();
        for _ in 0..100 {
            net.run(MS);
            let now = net.now();
            if tokens {
                net.nodes.get_mut(&1).unwrap().handle_token(now);
            }
        }
        net.cut = vec![(2, 0), (2, 1)];
        given_up(&mut net, Duration::from_secs(1)).expect("nobody is missed").1
    };
    assert!(questions(true) < LONGEST + MS * 40);
    assert!(questions(true) <= questions(false));
}

#[test]
fn a_paused_node_blames_nobody() {
    let mut net = watched();
    let first = net.nodes.remove(&1).unwrap();
    net.run(Duration::from_secs(2));
    net.nodes.insert(1, first);
    assert_eq!(given_up(&mut net, Duration::from_secs(2)), None);
}
