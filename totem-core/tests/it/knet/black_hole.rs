//! Paths that drop large packets without a report [LK-11.8]. Only node 1 detects that: node 2 is like Corosync.

use super::network::{Key, MS, Net};
use std::time::Duration;
use testnet::Driver;

fn started(key: Key, black_hole: usize) -> Net {
    let mut net = Net::new(2, "passive", key);
    net.black_hole = black_hole;
    net.nodes.get_mut(&1).unwrap().detect_black_holes();
    net.run(Duration::from_secs(3));
    net
}

/// Sends a large message every 100 ms, and returns how many of them were lost.
fn lost_of(net: &mut Net, messages: usize) -> usize {
    for _ in 0..messages {
        net.send(1, None, &[0; 4000]);
        net.run(100 * MS);
    }
    messages - net.received(2).len()
}

#[test]
#[ignore = "slow"]
fn the_size_that_passes_is_found_from_the_start_and_while_running() {
    for (key, overhead) in [(Key::Clear, 26), (Key::Own(7), 74)] {
        for (limit, running) in [1422, 1252, 572].into_iter().flat_map(|limit| [(limit, false), (limit, true)]) {
            let mut net = started(key, if running { usize::MAX } else { limit });
            net.black_hole = limit;
            let lost = lost_of(&mut net, 30);
            assert!(if running { (1..=6).contains(&lost) } else { lost == 0 }, "{limit}: {lost} lost");
            assert_eq!(net.nodes[&1].data_mtu() as usize, limit - overhead);
            assert!(!net.nodes[&1].may_batch());

            net.black_hole = usize::MAX;
            net.run(Duration::from_secs(31));
            assert_eq!(net.nodes[&1].data_mtu() as usize, 1472 - overhead);
            assert!(net.nodes[&1].may_batch());
        }
    }
}

#[test]
fn batching_ends_where_only_batches_are_dropped() {
    let mut net = started(Key::Clear, usize::MAX);
    net.drops_batches = true;
    assert!((1..=6).contains(&lost_of(&mut net, 100)));
    assert_eq!((net.nodes[&1].data_mtu(), net.nodes[&1].may_batch()), (1446, false));
}

#[test]
fn a_lost_probe_or_a_short_outage_changes_nothing() {
    let mut net = started(Key::Clear, usize::MAX);
    for step in 0..100 {
        net.cut = if (50..60).contains(&step) { vec![(2, 0)] } else { Vec::new() };
        if step == 10 {
            net.no_probes_until = net.now() + 250 * MS;
        }
        lost_of(&mut net, 1);
        assert_eq!((net.nodes[&1].data_mtu(), net.nodes[&1].may_batch()), (1446, true), "{step}");
    }
}

#[test]
fn an_idle_path_is_not_checked() {
    let mut net = started(Key::Clear, usize::MAX);
    net.last.clear();
    net.run(Duration::from_secs(10));
    assert_eq!(net.last.iter().map(|(_, _, datagram)| datagram.len()).max(), Some(26));
}
