//! The link layer between machines on a network that cuts, loses and repeats.

mod black_hole;
mod contacts;
mod keys;
mod liveness;
mod network;
mod silence;
mod vm;

use network::{Key, Net, config};
use std::time::Duration;
use testnet::Driver;
use totem_core::link::{Body, Packet};
use totem_core::wire::NodeId;

#[test]
fn links_come_up_find_their_size_and_carry_large_messages() {
    for key in [Key::Clear, Key::Corosync(7), Key::Own(7)] {
        let mut net = Net::new(3, "passive", key);
        net.run(Duration::from_secs(3));
        assert_eq!(net.up(1), [(2, 0), (2, 1), (3, 0), (3, 1)]);
        assert_eq!(
            net.nodes[&1].data_mtu(),
            match key {
                Key::Clear => 1446,
                Key::Corosync(_) => 1397,
                Key::Own(_) => 1398,
            }
        );
        let message: Vec<u8> = (0..60_000u32).map(|i| if i < 13 { 0 } else { i as u8 }).collect();
        net.send(1, None, &message);
        for node in [2, 3] {
            let got = net.received(node);
            assert_eq!((got.len(), &got[0][..]), (1, &message[..]));
        }
        // A token goes to one host, and says so.
        net.send(1, Some(2), &[9; 40]);
        assert_eq!(u32::from_le_bytes(net.received(2)[0][9..13].try_into().unwrap()), 2);
        assert!(net.received(3).is_empty());
    }
}

#[test]
fn one_of_two_links_may_fail_without_the_host_ever_being_lost() {
    for (mode, key) in [
        ("passive", Key::Corosync(7)),
        ("active", Key::Corosync(7)),
        ("rr", Key::Corosync(7)),
        ("passive", Key::Own(7)),
        ("active", Key::Own(7)),
        ("rr", Key::Own(7)),
    ] {
        let mut net = Net::new(2, mode, key);
        net.run(Duration::from_secs(15));
        net.cut.push((2, 0));
        // Within the timeout and twice the latency the link is found dead, and messages take the other one.
        net.run(Duration::from_millis(1300));
        assert_eq!(net.up(1), [(2, 1)], "{mode}");
        assert!(net.nodes[&1].is_reachable(NodeId(2)));
        net.send(1, None, &[0; 5000]);
        assert_eq!(net.received(2).len(), 1, "{mode}");
        net.cut.clear();
        net.run(Duration::from_secs(5));
        assert_eq!(net.up(1), [(2, 0), (2, 1)], "{mode}");
        net.send(1, None, &[0; 100]);
        assert_eq!(net.received(2).len(), 1, "{mode}");
    }
}

/// A configuration that is read again adds a host or takes one away; the others notice nothing.
#[test]
fn hosts_come_and_go_with_the_configuration() {
    let mut net = Net::new(2, "passive", Key::Corosync(7));
    net.run(Duration::from_secs(3));
    let reread = |net: &mut Net, nodes| {
        for me in [1, 2] {
            let now = net.now();
            net.nodes.get_mut(&me).unwrap().reconfigure(now, &config(nodes, me, "passive"));
        }
    };
    reread(&mut net, 3);
    assert_eq!(net.up(1), [(2, 0), (2, 1)]);
    net.start(3, 3, "passive", Key::Corosync(7));
    net.run(Duration::from_secs(3));
    assert_eq!(net.up(1), [(2, 0), (2, 1), (3, 0), (3, 1)]);
    reread(&mut net, 2);
    assert_eq!(net.up(1), [(2, 0), (2, 1)]);
}

/// Probes are lost on a bad line like anything else: a host that answers is not given up for them. [LK-11.4]
#[test]
fn lost_probes_do_not_cost_a_link() {
    let mut net = Net::new(2, "passive", Key::Clear);
    net.run(Duration::from_secs(15));
    assert_eq!(net.nodes[&1].data_mtu(), 1446);
    // The next search on every link begins after 30 s.
    net.no_probes_until = Duration::from_secs(33);
    for _ in 0..300 {
        net.run(Duration::from_millis(100));
        assert!(net.nodes[&1].is_reachable(NodeId(2)) && net.nodes[&2].is_reachable(NodeId(1)), "{:?}", net.now());
    }
    assert_eq!(net.nodes[&1].data_mtu(), 1446);
    // A path that does carry less is found out.
    net.max_payload = 972;
    net.run(Duration::from_secs(60));
    assert_eq!(net.nodes[&1].data_mtu(), 946);
    net.send(1, None, &[0; 5000]);
    assert_eq!(net.received(2).len(), 1);
}

/// Corosync returns to a preferred link at once, and loses the ring if it fails again soon, because its timeout is then
/// up to ten times as long [LK-9.4].
#[test]
fn a_link_that_was_down_carries_messages_again_when_it_has_been_up_for_long() {
    let mut net = Net::new(2, "passive", Key::Clear);
    net.run(Duration::from_secs(15));
    let carrying = |net: &mut Net| {
        net.carried.clear();
        (0..10).for_each(|_| net.send(1, None, &[0; 50]));
        assert_eq!(net.received(2).len(), 10);
        let in_use = net.nodes[&1].links().filter(|l| l.in_use).map(|l| l.link);
        assert_eq!(in_use.collect::<Vec<_>>(), net.carried.keys().copied().collect::<Vec<_>>());
        net.carried.clone().into_iter().collect::<Vec<_>>()
    };
    assert_eq!(carrying(&mut net), [(0, 10)]);
    net.cut.push((2, 0));
    net.run(Duration::from_millis(1300));
    net.cut.clear();
    net.run(Duration::from_secs(3));
    assert_eq!(net.up(1), [(2, 0), (2, 1)]);
    assert_eq!(carrying(&mut net), [(1, 10)]);
    // The only link that is up carries them, trusted or not.
    net.cut.push((2, 1));
    net.run(Duration::from_millis(1300));
    assert_eq!(carrying(&mut net), [(0, 10)]);
    net.cut.clear();
    net.run(Duration::from_secs(10));
    assert_eq!(carrying(&mut net), [(0, 10)]);
}

#[test]
fn links_are_logged_only_when_they_change() {
    for (mode, change) in [("passive", "host: 2 (passive) best link: 1"), ("active", "host: 2 has 1 active links")] {
        let mut net = Net::new(2, mode, Key::Clear);
        net.run(Duration::from_secs(15));
        net.log.clear();
        net.run(Duration::from_secs(100));
        assert_eq!(net.log, []);
        net.cut.push((2, 0));
        net.run(Duration::from_secs(100));
        assert_eq!(net.log.iter().filter(|(_, line)| line.starts_with(change)).count(), 1, "{:?}", net.log);
    }
}

#[test]
fn modes_use_links_as_their_names_say() {
    for (mode, wanted) in
        [("passive", [(0, 100)].as_slice()), ("active", &[(0, 100), (1, 100)]), ("rr", &[(0, 50), (1, 50)])]
    {
        let mut net = Net::new(2, mode, Key::Clear);
        net.run(Duration::from_secs(3));
        net.carried.clear();
        (0..100).for_each(|_| net.send(1, None, &[0; 50]));
        assert_eq!(net.carried.iter().map(|(l, n)| (*l, *n)).collect::<Vec<_>>(), wanted, "{mode}");
        assert_eq!(net.received(2).len(), 100, "{mode}");
    }
}

#[test]
fn a_restarted_host_is_heard_again() {
    for key in [Key::Clear, Key::Corosync(7), Key::Own(7)] {
        restart(key);
    }
}

fn restart(key: Key) {
    let mut net = Net::new(2, "passive", key);
    net.run(Duration::from_secs(3));
    (0..50).for_each(|_| net.send(2, None, &[0; 50]));
    assert_eq!(net.received(1).len(), 50);
    // A ping tells how far it went; a restart is seen by one that says zero after it.
    net.run(Duration::from_secs(1));
    // So quickly that no link goes down.
    net.start(2, 2, "passive", key);
    net.run(Duration::from_secs(2));
    net.send(2, None, &[0; 13]);
    assert_eq!(net.received(1).len(), 1);
}

/// Corosync notices a restart only by a 0 that follows another number [LK-6.5].
#[test]
fn a_ping_with_a_number_precedes_the_first_message() {
    let mut net = Net::new(2, "passive", Key::Clear);
    while !net.nodes[&2].is_reachable(NodeId(1)) {
        net.run(Duration::from_millis(1));
    }
    let packets = net.last.iter().map(|(.., datagram)| Packet::decode(datagram).unwrap());
    let mut numbers = Vec::from_iter(packets.filter_map(|packet| match packet.body {
        Body::Ping(ping) if packet.from == NodeId(2) && ping.timed => Some(ping.sequence),
        _ => None,
    }));
    numbers.dedup();
    assert_eq!(numbers, [0, 1]);
}
