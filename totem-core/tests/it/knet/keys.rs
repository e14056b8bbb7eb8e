//! Protected links: what is refused, and how keys change under a running ring.

use super::network::{Key, Net, config, links, protection};
use bytes::Bytes;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::Driver;
use totem_core::config::{Cipher, Hash};
use totem_core::link::Output;
use totem_core::wire::NodeId;

#[test]
fn a_wrong_key_an_altered_bit_and_a_copy_change_nothing() {
    let mut net = Net::new(2, "passive", Key::Corosync(7));
    net.run(Duration::from_secs(3));
    net.last.clear();
    net.send(1, None, &[0; 50]);
    assert_eq!(net.received(2).len(), 1);
    let (from, _, datagram) = net.last[0].clone();
    let now = net.now();
    let victim = net.nodes.get_mut(&2).unwrap();
    victim.handle_datagram(now, from, &datagram);
    for bit in 0..datagram.len() * 8 {
        let mut altered = datagram.to_vec();
        altered[bit / 8] ^= 1 << (bit % 8);
        victim.handle_datagram(now, from, &altered.into());
    }
    assert_eq!(victim.refusals().unauthenticated, datagram.len() as u64 * 8);
    for cut in 0..datagram.len() {
        victim.handle_datagram(now, from, &datagram.slice(..cut));
    }
    net.run(Duration::ZERO);
    assert!(net.received(2).is_empty());

    let mut strangers = Net::new(1, "passive", Key::Corosync(7));
    strangers.start(1, 2, "passive", Key::Corosync(7));
    strangers.start(2, 2, "passive", Key::Corosync(8));
    strangers.run(Duration::from_secs(5));
    assert!(strangers.up(1).is_empty());
    assert!(strangers.nodes[&1].refusals().unauthenticated > 10);
}

#[test]
fn keys_change_under_a_running_ring() {
    let mut net = Net::new(2, "passive", Key::Corosync(7));
    net.run(Duration::from_secs(3));
    for node in [1, 2] {
        net.nodes
            .get_mut(&node)
            .unwrap()
            .load_protection(Duration::ZERO, Some(protection(Cipher::Aes128, Hash::Sha512, 9).into()));
    }
    net.nodes.get_mut(&1).unwrap().activate_protection();
    net.send(1, None, &[0; 2000]);
    net.send(2, None, &[0; 2000]);
    assert_eq!((net.received(1).len(), net.received(2).len()), (1, 1));
    net.nodes.get_mut(&2).unwrap().activate_protection();
    for node in [1, 2] {
        net.nodes.get_mut(&node).unwrap().drop_old_protection();
    }
    net.run(Duration::from_secs(10));
    net.send(1, None, &[0; 2000]);
    assert_eq!(net.received(2).len(), 1);
    assert_eq!(net.nodes[&1].data_mtu(), 1365);
}

/// Two nodes pass through the change before the third's own message comes back: the third follows when it hears them,
/// and nobody forgets the old keys while it still sends with them.
#[test]
fn a_slow_node_is_not_cut_off_by_a_change_of_keys() {
    let mut net = Net::new(3, "passive", Key::Corosync(7));
    net.run(Duration::from_secs(3));
    for node in [1, 2, 3] {
        net.nodes
            .get_mut(&node)
            .unwrap()
            .load_protection(Duration::ZERO, Some(protection(Cipher::Aes128, Hash::Sha512, 9).into()));
    }
    for node in [1, 2] {
        net.nodes.get_mut(&node).unwrap().activate_protection();
        net.nodes.get_mut(&node).unwrap().drop_old_protection();
    }
    net.send(3, None, &[3; 2000]); // still with the old keys
    assert_eq!((net.received(1).len(), net.received(2).len()), (1, 1));
    net.send(1, None, &[1; 2000]);
    net.send(2, None, &[2; 2000]);
    assert_eq!(net.received(3).len(), 2);
    net.send(3, None, &[3; 2000]); // it has heard both
    assert_eq!((net.received(1).len(), net.received(2).len()), (2, 2)); // and each other's
    net.nodes.get_mut(&3).unwrap().drop_old_protection();
    net.run(Duration::from_secs(10));
    net.send(3, None, &[3; 2000]);
    assert_eq!(net.received(1).len(), 1);
    let refused = |n| net.nodes[&n].refusals().unauthenticated;
    assert_eq!([1, 2, 3].map(refused), [0; 3]);
    // Packets with the old keys are rejected now.
    net.start(2, 3, "passive", Key::Corosync(7));
    net.run(Duration::from_secs(3));
    assert!(net.nodes[&1].refusals().unauthenticated > 5);
}

// ---- native encryption -------------------------------------------------------------------------------------

/// Gives a machine a datagram again.
fn again(net: &mut Net, node: u32, (from, _, datagram): &(SocketAddr, SocketAddr, Bytes)) {
    let now = net.now();
    net.nodes.get_mut(&node).unwrap().handle_datagram(now, *from, datagram);
    net.run(Duration::ZERO);
}

fn meant_for(node: u32, (_, to, _): &(SocketAddr, SocketAddr, Bytes)) -> bool {
    to.ip().to_string().ends_with(&format!(".{node}"))
}

#[test]
fn nothing_is_heard_twice_or_by_another_or_changed_or_turned_round() {
    let mut net = Net::new(3, "active", Key::Own(7));
    net.run(Duration::from_secs(3));
    net.last.clear();
    net.send(1, None, &[0; 5000]);
    net.send(1, Some(2), &[0; 40]);
    net.run(Duration::from_secs(2));
    assert_eq!((net.received(2).len(), net.received(3).len()), (2, 1));
    let recorded = std::mem::take(&mut net.last);
    let links = net.nodes[&2].links().collect::<Vec<_>>();
    let before = net.nodes[&2].refusals();
    let mine = recorded.iter().filter(|d| meant_for(2, d)).count() as u64;
    for datagram in recorded.iter().filter(|d| meant_for(2, d)) {
        again(&mut net, 2, datagram);
        let mut altered = datagram.clone();
        let mut bytes = altered.2.to_vec();
        let at = bytes.len() / 2;
        bytes[at] ^= 1;
        altered.2 = bytes.into();
        again(&mut net, 2, &altered);
    }
    let after = net.nodes[&2].refusals();
    assert_eq!(after.replayed - before.replayed, mine);
    assert_eq!(after.unauthenticated - before.unauthenticated, mine);
    // What goes to one is nothing to another, and what one sent is nothing to itself.
    for datagram in recorded.iter().filter(|d| meant_for(2, d)) {
        again(&mut net, 3, datagram);
        again(&mut net, 1, datagram);
    }
    assert!((1..=3).all(|node| net.received(node).is_empty()));
    assert_eq!(net.nodes[&2].links().collect::<Vec<_>>(), links);
    for node in [1, 3] {
        let refusals = net.nodes[&node].refusals();
        assert_eq!(refusals.misdirected + refusals.unlisted + refusals.replayed, mine, "{refusals:?}");
    }
}

#[test]
fn an_incarnation_that_is_over_cannot_be_played_again() {
    for receiver_restarts_too in [false, true] {
        let mut net = Net::new(2, "passive", Key::Own(7));
        net.run(Duration::from_secs(3));
        net.last.clear();
        (0..20).for_each(|n| net.send(2, None, &[n; 50]));
        net.run(Duration::from_secs(2));
        let recorded: Vec<_> = std::mem::take(&mut net.last).into_iter().filter(|d| meant_for(1, d)).collect();
        assert!(recorded.len() > 20);
        net.start(2, 2, "passive", Key::Own(7));
        if receiver_restarts_too {
            net.start(1, 2, "passive", Key::Own(7));
        }
        net.run(Duration::from_secs(3));
        net.received(1);
        let before = net.nodes[&1].links().collect::<Vec<_>>();
        for datagram in &recorded {
            again(&mut net, 1, datagram);
        }
        assert!(net.received(1).is_empty());
        assert_eq!(net.nodes[&1].links().collect::<Vec<_>>(), before);
        let refusals = net.nodes[&1].refusals();
        // A receiver that knew the old incarnation rejects it. One that did not sends a challenge, which is never
        // answered.
        let counted = if receiver_restarts_too { refusals.unproven } else { refusals.replayed };
        assert!(counted >= recorded.len() as u64, "{refusals:?}");
        // And the living one is still heard.
        net.send(2, None, &[9; 50]);
        assert_eq!(net.received(1).len(), 1);
    }
}

#[test]
fn a_dead_host_is_not_kept_alive_by_what_it_once_said() {
    let mut net = Net::new(2, "passive", Key::Own(7));
    net.run(Duration::from_secs(12));
    net.last.clear();
    net.run(Duration::from_secs(2));
    let recorded: Vec<_> = std::mem::take(&mut net.last).into_iter().filter(|d| meant_for(1, d)).collect();
    net.nodes.remove(&2);
    for _ in 0..20 {
        for datagram in &recorded {
            again(&mut net, 1, datagram);
        }
        net.run(Duration::from_millis(200));
    }
    assert!(net.up(1).is_empty());
}

#[test]
fn native_and_corosync_and_clear_never_understand_each_other() {
    for (one, other) in [
        (Key::Own(7), Key::Corosync(7)),
        (Key::Own(7), Key::Clear),
        (Key::Own(7), Key::Own(8)),
        (Key::Corosync(7), Key::Clear),
    ] {
        let mut net = Net::new(1, "passive", one);
        net.start(1, 2, "passive", one);
        net.start(2, 2, "passive", other);
        net.run(Duration::from_secs(5));
        assert!(net.up(1).is_empty() && net.up(2).is_empty());
        let count = |n: u32| {
            let r = net.nodes[&n].refusals();
            r.other_key + r.unauthenticated + r.malformed
        };
        assert!(count(1) > 10 && count(2) > 10);
        assert!(!matches!(one, Key::Own(_)) || net.nodes[&1].refusals().other_key > 10);
    }
}

/// Loads a key with native encryption; returns its name.
fn load_own(net: &mut Net, node: u32, key: u8) -> u32 {
    let now = net.now();
    net.nodes.get_mut(&node).unwrap().load_protection(now, Key::Own(key).guard())
}

/// The announcement of one node comes to these at one position in the total order of messages; which of them are to go
/// on.
fn announce(net: &mut Net, by: u32, name: u32, to: &[u32]) -> Vec<bool> {
    let now = net.now();
    to.iter().map(|n| net.nodes.get_mut(n).unwrap().announced(now, NodeId(by), name)).collect()
}

#[test]
fn own_keys_change_when_all_have_announced_them() {
    let mut net = Net::new(2, "passive", Key::Own(7));
    net.run(Duration::from_secs(3));
    let names = [load_own(&mut net, 1, 9), load_own(&mut net, 2, 9)];
    assert_eq!(announce(&mut net, 1, names[0], &[1, 2]), [false, false]);
    net.send(1, None, &[0; 2000]);
    net.send(2, None, &[0; 2000]);
    assert_eq!((net.received(1).len(), net.received(2).len()), (1, 1));
    assert_eq!(announce(&mut net, 2, names[1], &[1, 2]), [true, true]);
    net.last.clear();
    for node in [1, 2] {
        net.nodes.get_mut(&node).unwrap().drop_old_protection();
    }
    net.run(Duration::from_secs(10));
    net.send(1, None, &[0; 2000]);
    assert_eq!(net.received(2).len(), 1);
    assert_eq!(net.up(1), [(2, 0), (2, 1)]);
    assert_eq!(net.nodes[&1].links().map(|l| l.downs).sum::<u32>(), 0);
    assert_eq!([1, 2].map(|n| net.nodes[&n].protection().cloned()), [Key::Own(9).guard(), Key::Own(9).guard()]);
}

/// One node has read another key, or none: everybody stays with the old one, and can try again.
#[test]
fn own_keys_stay_where_one_node_has_others() {
    let mut net = Net::new(2, "passive", Key::Own(7));
    net.run(Duration::from_secs(3));
    let names = [load_own(&mut net, 1, 9), load_own(&mut net, 2, 8)];
    assert_eq!(announce(&mut net, 1, names[0], &[1, 2]), [false, false]);
    assert_eq!(announce(&mut net, 2, names[1], &[1, 2]), [false, false]);
    load_own(&mut net, 1, 9);
    assert_eq!(announce(&mut net, 1, names[0], &[1, 2]), [false, false]);
    net.run(Duration::from_secs(11));
    net.send(1, None, &[0; 2000]);
    net.send(2, None, &[0; 2000]);
    assert_eq!((net.received(1).len(), net.received(2).len()), (1, 1));
    assert_eq!([1, 2].map(|n| net.nodes[&n].protection().cloned()), [Key::Own(7).guard(), Key::Own(7).guard()]);
    assert_eq!(net.nodes[&1].links().map(|l| l.downs).sum::<u32>(), 0);
}

/// A node that the change passed by is heard for a while, then not any more.
#[test]
fn old_own_keys_end_at_a_fixed_time_after_the_change() {
    let mut net = Net::new(2, "passive", Key::Own(7));
    net.run(Duration::from_secs(3));
    let name = load_own(&mut net, 1, 9);
    announce(&mut net, 1, name, &[1]);
    assert_eq!(announce(&mut net, 2, name, &[1]), [true]);
    net.send(2, None, &[0; 2000]);
    assert_eq!(net.received(1).len(), 1);
    net.run(Duration::from_secs(11));
    let before = net.nodes[&1].refusals().other_key;
    net.run(Duration::from_secs(2));
    assert!(net.nodes[&1].refusals().other_key > before + 2);
}

#[test]
fn a_host_that_reads_only_version_1_gets_no_answer_and_is_reported() {
    // From node 3 on link 1, as release 0.2.0 seals it.
    let recorded = "4d7401000003000001000000a0bc9ebe0123456789abcdef0000000000000007\
                    8400e072f1acf5c8a71fe72c47989c33b240d0ef26";
    let byte = |at| u8::from_str_radix(&recorded[at..at + 2], 16).unwrap();
    let datagram: Bytes = (0..recorded.len()).step_by(2).map(byte).collect();
    let mut knet = links(config(3, 1, "passive"), Key::Own(1), 1, Duration::ZERO);
    while knet.poll_output().is_some() {}
    knet.handle_datagram(Duration::ZERO, "10.95.0.3:5406".parse().unwrap(), &datagram);
    let Some(Output::Log(line)) = knet.poll_output() else { panic!("nothing is logged") };
    assert!(line.text.contains("host: 3") && line.text.ends_with("upgrade it to 0.6.0 first"), "{}", line.text);
    assert!(knet.poll_output().is_none());
}
