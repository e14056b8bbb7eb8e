//! Only a running process proves an address. [LK-25.3]

use super::network::{COPY, Input, Key, Net, config, links};
use std::net::SocketAddr;
use testnet::{Driver, seconds};
use totem_core::link::Introduction;
use totem_core::wire::NodeId;

const MOVED: u32 = 2 + COPY;

fn addresses(machine: u32) -> Vec<SocketAddr> {
    vec![([10, 96, 0, machine as u8], 5405).into(), ([10, 95, 0, machine as u8], 5406).into()]
}

/// Starts a process that claims the addresses of the machine `at`.
fn start(net: &mut Net, machine: u32, at: u32, key: u8) {
    start_in("", net, machine, at, key);
}

fn start_in(namespace: &str, net: &mut Net, machine: u32, at: u32, key: u8) {
    net.starts += 1;
    let mut knet = links(config(2, machine % COPY, "passive"), Key::Own(key), net.starts, net.now());
    let mut own = Introduction::default();
    (own.addresses, own.namespace) = (addresses(at), namespace.to_owned());
    knet.set_introduction(net.now(), own);
    net.nodes.insert(machine, knet);
    net.run(seconds(3));
}

/// Where node 1 has verified node 2, if its contacts have changed.
fn verified(net: &mut Net) -> Option<Vec<SocketAddr>> {
    let contacts = net.nodes.get_mut(&1)?.poll_contacts()?;
    contacts.verified.get(&NodeId(2)).map(|node| contacts.introductions[node].addresses.clone())
}

fn pair() -> Net {
    let mut net = Net::new(0, "passive", Key::Own(7));
    net.moved = true;
    (1..=2).for_each(|node| start(&mut net, node, node, 7));
    assert_eq!(verified(&mut net), Some(addresses(2)));
    net
}

#[test]
fn a_host_moves_only_when_its_old_address_is_silent() {
    let mut net = pair();
    start(&mut net, MOVED, MOVED, 7);
    assert_eq!(verified(&mut net), None);
    net.nodes.remove(&2);
    net.run(seconds(2));
    assert_eq!(verified(&mut net), Some(addresses(MOVED)));
}

#[test]
fn hosts_that_list_each_other_have_no_link_while_their_namespaces_differ() {
    let mut net = Net::new(0, "passive", Key::Own(7));
    net.moved = true;
    start_in("production", &mut net, 1, 1, 7);
    for (namespace, is_linked) in [("staging", false), ("production", true), ("staging", false), ("", true)] {
        net.nodes.remove(&2);
        net.run(seconds(10));
        start_in(namespace, &mut net, 2, 2, 7);
        for _ in 0..10 {
            let links = [(1, 2), (2, 1)].map(|(from, to)| net.nodes[&from].is_reachable(NodeId(to)));
            assert_eq!(links, [is_linked; 2], "{namespace}");
            net.run(seconds(1));
        }
    }
}

#[test]
fn a_relay_or_another_key_proves_nothing() {
    for (claimed, key) in [(2, 7), (MOVED, 8)] {
        let mut net = pair();
        net.nodes.remove(&2);
        start(&mut net, MOVED, claimed, key);
        assert_eq!(verified(&mut net), None);
    }
}

#[test]
fn replayed_packets_prove_nothing() {
    let mut net = pair();
    net.nodes.remove(&2);
    start(&mut net, MOVED, MOVED, 7);
    assert_eq!(verified(&mut net), Some(addresses(MOVED)));
    net.nodes.remove(&MOVED);
    net.run(seconds(3));
    for (from, _, datagram) in net.last.clone().into_iter().filter(|(_, to, _)| addresses(1).contains(to)) {
        net.handle_input(1, Input::Datagram(from, datagram));
        net.run(testnet::ms(10));
        assert_eq!(verified(&mut net), None);
    }
}
