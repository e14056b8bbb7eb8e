//! Members of a ring decide alike, also if one of them has an old node list [QG-2.18].

use std::collections::BTreeMap;
use testnet::Group;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use totem_core::quorum::Output;
use totem_core::sync::Service;

use super::cluster::Cluster;
use super::growth::section;

/// Starts a node whose file lists so many nodes.
fn start(cluster: &mut Cluster, node: u32, listed: u32) {
    cluster.size = listed;
    cluster.start(&[node]).unwrap();
}

fn quorate(cluster: &Cluster) -> Vec<u32> {
    cluster.rings.running.iter().filter(|(_, member)| member.service.is_quorate()).map(|(node, _)| *node).collect()
}

/// Splits and restarts. Returns whether each quorum was a whole ring, and shared a node with the one before.
fn quorums_overlap(seed: u64, lines: &str, agreement: bool) -> bool {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let size = rng.random_range(3..=7);
    let (stale, old_size) = (rng.random_range(1..=size), rng.random_range(2..=size));
    let listed = |node| if node == stale { old_size } else { size };
    let mut cluster = Cluster::new(size, section(lines), BTreeMap::new());
    cluster.agreement = agreement;
    (1..=size).for_each(|node| start(&mut cluster, node, listed(node)));
    let mut last = quorate(&cluster);
    assert_eq!(last.len(), size as usize, "seed {seed} with {lines}");
    (0..30).all(|_| {
        let node = rng.random_range(1..=size);
        if rng.random_bool(0.6) {
            let (one, other) = (1..=size).partition(|_| rng.random());
            cluster.rings.split(vec![one, other]);
        } else if cluster.rings.running.contains_key(&node) {
            cluster.rings.kill(&[node]);
        } else {
            start(&mut cluster, node, listed(node));
        }
        let now = quorate(&cluster);
        println!(
            "seed {seed}: {stale} lists {old_size} of {size}, rings {:?}, quorate {now:?}",
            cluster.rings.memberships()
        );
        now.is_empty()
            || cluster.rings.memberships().contains(&now)
                && std::mem::replace(&mut last, now.clone()).iter().any(|n| now.contains(n))
    })
}

#[test]
fn successive_quorums_share_a_node() {
    for lines in ["", "auto_tie_breaker: 1", "auto_tie_breaker: 1\nauto_tie_breaker_node: highest"] {
        assert_eq!((0..100).find(|seed| !quorums_overlap(*seed, lines, true)), None, "{lines}");
        assert!((0..100).any(|seed| !quorums_overlap(seed, lines, false)), "Corosync's rules with {lines}");
    }
}

#[test]
fn a_longer_list_costs_a_majority_nothing() {
    let mut cluster = Cluster::new(3, section(""), BTreeMap::new());
    cluster.agreement = true;
    [(1, 3), (2, 3), (3, 7)].into_iter().for_each(|(node, listed)| start(&mut cluster, node, listed));
    assert_eq!(quorate(&cluster), [1, 2, 3]);
    cluster.rings.kill(&[3]);
    assert_eq!(quorate(&cluster), [1, 2]);
}

#[test]
fn two_node_ends_with_news_of_a_third_until_an_administrator_decides() {
    let mut cluster = Cluster::new(2, section("two_node: 1"), BTreeMap::new());
    cluster.agreement = true;
    [(1, 2), (2, 3)].into_iter().for_each(|(node, listed)| start(&mut cluster, node, listed));
    assert!(quorate(&cluster).contains(&1));
    cluster.rings.kill(&[2]);
    assert!(quorate(&cluster).is_empty());
    cluster.rings.running.get_mut(&1).unwrap().service.set_expected(1).unwrap();
    cluster.rings.settle();
    assert_eq!(quorate(&cluster), [1]);
}

#[test]
fn a_partition_that_only_waits_for_all_says_how_to_go_on() {
    let mut cluster = Cluster::new(3, section("wait_for_all: 1\ndevice {\nmodel: net\n}\n"), BTreeMap::new());
    cluster.agreement = true;
    start(&mut cluster, 1, 3);
    let mut advises_after = |act: &dyn Fn(&mut totem_core::quorum::VoteQuorum)| {
        act(&mut cluster.rings.running.get_mut(&1).unwrap().service);
        cluster.rings.settle();
        let service = &mut cluster.rings.running.get_mut(&1).unwrap().service;
        let advice = |it: &Output| matches!(it, Output::Log(line) if line.text.contains("cancel_wait_for_all"));
        std::iter::from_fn(|| service.poll_output()).filter(advice).count() > 0
    };
    assert!(!advises_after(&|votes| _ = votes.device_register("d").unwrap()));
    assert!(advises_after(&|votes| votes.device_poll(Default::default(), "d", true, votes.members().0).unwrap()));
    assert!(!advises_after(&|votes| votes.cancel_wait_for_all()));
    assert_eq!(quorate(&cluster), [1]);
}
