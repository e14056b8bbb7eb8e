//! Rings in virtual time: scenarios by hand, and sweeps over seeds with every fault at once.

use crate::network::{HEALTHY, LinkProfile, Network, id, ms};
use bytes::Bytes;
use rand::RngExt;
use std::collections::BTreeMap;
use std::time::Duration;
use totem_core::ring::{Config, ConfigurationKind, Guarantee, Identity, Output, Ring, State};
use totem_core::wire::{Body, Datagram, Header, Join, Kind, NodeId};

const TOKEN: u32 = 1000;

/// The seeds of a sweep: `RING_SEEDS` of them, from `RING_FROM`.
fn seeds(usually: u64) -> std::ops::Range<u64> {
    let number = |name: &str, default: u64| std::env::var(name).ok().and_then(|s| s.parse().ok()).unwrap_or(default);
    let from = number("RING_FROM", 1);
    from..from + number("RING_SEEDS", usually)
}

fn healthy(seed: u64, nodes: usize) -> Network {
    let mut net = Network::new(seed, nodes, TOKEN);
    for i in 0..nodes {
        net.start(i);
    }
    net.settle(ms(20_000));
    net
}

#[test]
fn a_lone_node_forms_its_ring() {
    let net = healthy(1, 1);
    let status = net.machines[0].ring.as_ref().unwrap().status();
    // boot identity 1, then one ring on [TM-19] item 1
    assert_eq!((status.ring.rep, status.ring.seq, status.state), (id(0), 5, State::Operational));
    assert_eq!(net.machines[0].stored, 5);
}

#[test]
fn three_nodes_form_one_ring_and_order_messages() {
    let mut net = healthy(2, 3);
    for n in 0..200 {
        for i in 0..3 {
            assert!(net.submit(i, [10, 300, 3000][n % 3]));
        }
        net.run_until(net.now + ms(3));
    }
    net.finish();
    for m in &net.machines {
        assert_eq!(m.delivered, 600);
    }
}

#[test]
fn an_idle_ring_holds_the_token_and_lets_go_at_once() {
    let mut net = healthy(3, 3);
    net.run_until(net.now + ms(3000));
    let before = net.datagrams;
    net.run_until(net.now + ms(3000));
    let idle = net.datagrams - before;
    // one rotation and one merge detect per hold time of 303 ms
    assert!((30..80).contains(&idle), "{idle} datagrams in 3 s of idleness");
    let start = net.now;
    assert!(net.submit(2, 10));
    while net.machines[0].delivered == 0 {
        net.run_until(net.now + Duration::from_micros(100));
        assert!(net.now < start + ms(10), "a hold cancel brings the token within a rotation or two");
    }
    net.finish();
}

/// How many frames the first of two rings sends before the token, and how many after it, in a visit in which it has
/// much to send.
fn around_the_token(accelerated: u32, kin: bool) -> (usize, usize) {
    let mut rings = [1, 2].map(|node| {
        let identity = Identity { node: NodeId(node), ring_sequence: 0, seed: 1 };
        let mut ring = Ring::new(Config::default(), identity, Duration::ZERO);
        ring.accelerate(accelerated);
        ring.handle_interface_up(Duration::ZERO);
        ring
    });
    let mut asked = false;
    for now in (0..10_000).map(ms) {
        for i in 0..2 {
            rings[i].handle_timeout(now);
            let mut sent = String::new();
            while let Some(output) = rings[i].poll_output() {
                match output {
                    Output::Multicast { datagram } | Output::Unicast { datagram, .. } => {
                        let datagram = if kin { datagram } else { as_corosync(datagram) };
                        let kind = Header::decode(&datagram).unwrap().kind;
                        sent.extend(match kind {
                            Kind::Multicast => Some('m'),
                            Kind::Token => Some('t'),
                            _ => None,
                        });
                        rings[1 - i].handle_datagram(now, datagram);
                    }
                    Output::Configuration(change) if change.kind == ConfigurationKind::Regular => {
                        rings[i].handle_synchronized();
                    }
                    _ => {}
                }
            }
            if i == 0
                && let Some((before, after)) = sent.split_once('t').filter(|_| sent.len() > 16)
            {
                return (before.len(), after.len());
            }
        }
        let ready = |ring: &Ring| ring.status().state == State::Operational && ring.status().members.len() == 2;
        if !asked && rings.iter().all(ready) {
            asked = true;
            for _ in 0..60 {
                rings[0].send(&[&[7; 1300]], Guarantee::Agreed).unwrap();
            }
        }
    }
    panic!("there was no such visit")
}

/// Joins of Corosync have no width [TM-3].
fn as_corosync(datagram: Bytes) -> Bytes {
    match Datagram::decode(datagram.clone()) {
        Ok(Datagram { header, body: Body::Join(join) }) => {
            Datagram { header, body: Body::Join(Join { width: 0, ..join }) }.encode()
        }
        _ => datagram,
    }
}

#[test]
fn messages_follow_the_token_where_that_is_wanted() {
    let (all, none) = around_the_token(0, true);
    assert_eq!((all > 50, none), (true, 0));
    assert_eq!(around_the_token(8, true), (all - 8, 8));
    assert_eq!(around_the_token(1000, true), (all - all / 2, all / 2));
    assert_eq!(around_the_token(1000, false).1, 0, "daemons get the ring that they know");
}

#[test]
fn a_crashed_member_is_left_behind() {
    let mut net = healthy(4, 3);
    net.crash(2, false);
    let took = net.settle(ms(20_000));
    let bound = net.config.timers.token + net.config.timers.consensus + ms(100);
    assert!(took <= bound, "{took:?} of {bound:?}");
    net.finish();
}

#[test]
fn a_leaver_is_gone_at_once() {
    let mut net = healthy(5, 3);
    net.leave(1);
    assert!(net.settle(ms(1000)) <= ms(30));
    net.finish();
}

#[test]
fn two_halves_merge() {
    let mut net = healthy(6, 4);
    for a in 0..4 {
        for b in 0..4 {
            net.cut[a][b] = a % 2 != b % 2;
        }
    }
    net.run_until(net.now + ms(10_000));
    assert!(!net.one_ring());
    net.heal();
    assert!(net.settle(ms(5000)) <= ms(1000));
    net.finish();
}

/// Three lone nodes have given each other up, and wait for a pair whose consensus timers end first. The pair gives them
/// up too, so each of the three forms a ring of its own, and then hears what the others had sent before.
#[test]
fn late_joins_do_not_keep_lone_nodes_apart() {
    for seed in 10..14 {
        let mut net = Network::new(seed, 5, TOKEN);
        let (pair, lone) = ([0, 4], [1, 2, 3]);
        let consensus = net.config.timers.consensus;
        for i in 0..5 {
            net.config.timers.consensus = if pair.contains(&i) { consensus } else { consensus * 11 / 10 };
            for to in 0..5 {
                net.cut[i][to] = i != to && !(pair.contains(&i) && pair.contains(&to));
            }
            net.start(i);
        }
        net.run_until(ms(10_000));
        let proc: Vec<_> = (0..5).map(id).collect();
        for i in lone {
            let others = lone.into_iter().filter(|&other| other != i);
            // the first join ends the ring, the others exclude the node
            for (from, failed) in [(0, vec![])].into_iter().chain(others.map(|other| (other, vec![id(i)]))) {
                let join = Join { system_from: id(from), ring_seq: 5, proc: proc.clone(), failed, width: 0 };
                net.machines[i].waiting.push(Datagram::new(id(from), Body::Join(join)).encode());
            }
        }
        net.run_until(net.now + ms(400));
        net.heal();
        net.profile.delay = (500, 1500);
        let start = net.now;
        while !net.one_ring() {
            // a new ring that speaks at once is heard by the others at once, before the joins they sent have arrived
            (0..5).for_each(|i| _ = net.submit(i, 20));
            net.run_until(net.now + ms(20));
            assert!(net.now < start + consensus * 2, "seed {seed}: the nodes keep each other out");
        }
        net.finish();
    }
}

/// Nodes start a few milliseconds apart: some have agreed on a ring when the next one is heard, and begin again without
/// waiting for its token.
#[test]
fn nodes_that_start_at_once_meet_before_any_token_is_missed() {
    for seed in 0..50 {
        let mut net = Network::new(seed, 5, TOKEN);
        for i in 0..5 {
            net.start(i);
            net.run_until(net.now + ms(seed % 7 * 3));
        }
        while !net.one_ring() {
            net.run_until(net.now + ms(10));
            assert!(net.now < ms(TOKEN.into()), "seed {seed}: a token was waited for");
        }
    }
}

/// A firewall closes and opens a few times around one node, in one direction or both, at any moment of the protocol.
fn firewall(seed: u64) {
    let nodes = 3 + seed as usize % 2;
    let mut net = healthy(seed, nodes);
    let one = net.rng.random_range(0..nodes);
    net.spared = (0..nodes).filter(|&i| i != one).collect();
    net.profile.delay = (50, [300, 3000][net.rng.random_range(0..2)]);
    for _ in 0..net.rng.random_range(1..6) {
        let (deaf, mute) = [(true, false), (false, true), (true, true)][net.rng.random_range(0..3)];
        for closed in [true, false] {
            for other in net.spared.clone() {
                (net.cut[other][one], net.cut[one][other]) = (closed && deaf, closed && mute);
                net.submit(other, 100);
            }
            let longest = [5_000, 100_000, 3_000_000, 3_000_000][net.rng.random_range(0..4)];
            let lasts = Duration::from_micros(net.rng.random_range(0..longest));
            net.run_until(net.now + lasts);
        }
    }
    net.heal();
    net.settle(ms(20_000));
    net.finish();
}

#[test]
fn one_firewall_does_not_part_the_others() {
    seeds(300).for_each(firewall);
}

/// The one behind the firewall names the others as failed while the representative waits for its commit token.
#[test]
fn an_accusation_during_commit_is_heard() {
    [4126, 11198, 23131].into_iter().for_each(firewall);
}

/// The one behind the firewall is named as failed just as it opens, and names the other in return.
#[test]
fn an_answer_does_not_overtake_the_accusation() {
    [1410, 11661].into_iter().for_each(firewall);
}

/// The firewall closes in the last rotation of recovery, when only some have installed the ring.
#[test]
fn a_ring_that_one_has_installed_is_installed_by_all() {
    [12577, 12617, 14952, 20789, 31774].into_iter().for_each(firewall);
}

/// It announces its ring of one for as long as it runs.
#[test]
fn a_node_that_hears_nothing_does_not_keep_the_others_gathering() {
    let mut net = healthy(1, 3);
    (net.cut[0][2], net.cut[1][2]) = (true, true);
    net.run_until(net.now + ms(10_000));
    let ring = net.machines[0].installed;
    for _ in 0..200 {
        assert!(net.submit(2, 10) && net.submit(0, 10));
        let before = net.machines[1].delivered;
        net.run_until(net.now + ms(100));
        assert_eq!((net.machines[1].delivered, net.machines[1].installed), (before + 1, ring));
    }
    net.heal();
    assert!(net.settle(ms(5000)) <= ms(1000));
    net.finish();
}

/// What only the sender has is not delivered, not even to the sender; the others' silence ends the ring, and then it
/// is.
#[test]
fn a_safe_message_waits_for_every_member() {
    let mut net = healthy(9, 3);
    net.submit_with(0, 100, Guarantee::Safe);
    net.run_until(net.now + ms(50));
    assert!(net.machines.iter().all(|m| m.delivered == 1));
    for to in 1..3 {
        net.cut[0][to] = true;
    }
    net.submit_with(0, 100, Guarantee::Safe);
    net.submit(0, 100);
    net.run_until(net.now + ms(500));
    assert!(net.machines.iter().all(|m| m.delivered == 1), "an agreed message stays behind the safe one");
    net.run_until(net.now + ms(10_000));
    assert_eq!(net.machines.iter().map(|m| m.delivered).collect::<Vec<_>>(), [3, 1, 1]);
    net.heal();
    net.settle(ms(5000));
    net.finish();
}

/// It is sent at one visit of the token, and the next one shows that all have it.
#[test]
fn a_safe_message_is_back_after_one_round() {
    let mut net = healthy(9, 3);
    let visits = |net: &Network| net.machines[1].ring.as_ref().and_then(|ring| ring.visit()).unwrap().number;
    // The token overtakes nothing, and is not held where there is traffic.
    net.profile.delay = (100, 100);
    net.submit(0, 100);
    net.run_until(net.now + ms(5));
    let before = visits(&net);
    net.submit_with(1, 100, Guarantee::Safe);
    while net.machines[1].delivered < 2 {
        net.run_until(net.now + Duration::from_micros(10));
    }
    assert_eq!(visits(&net) - before, 2);
    net.settle(ms(5000));
    net.finish();
}

#[test]
fn a_message_split_over_a_join_reaches_everybody_whole() {
    let mut net = Network::new(7, 3, TOKEN);
    net.start(0);
    net.start(1);
    net.settle(ms(20_000));
    for n in 0..40 {
        net.submit(0, 60_000);
        if n == 10 {
            net.start(2);
        }
        net.run_until(net.now + ms(1));
    }
    net.settle(ms(20_000));
    net.finish();
    assert!(net.machines[2].delivered > 0);
}

/// The sender's aru has wrapped around and that of the deaf member has not, when the third one crashes.
#[test]
fn messages_across_the_wrap_around_are_recovered() {
    for (sender, deaf) in [(0, 2), (2, 1), (1, 0)] {
        let mut net = Network::new(1, 3, TOKEN);
        net.first_seq = u32::MAX - 2;
        (0..3).for_each(|i| net.start(i));
        net.settle(ms(10_000));
        let third = 3 - sender - deaf;
        net.cut[sender][deaf] = true;
        net.cut[third][deaf] = true;
        (0..5).for_each(|_| assert!(net.submit(sender, 1300)));
        net.run_until(net.now + ms(50));
        net.crash(third, false);
        net.heal();
        net.settle(ms(10_000));
        net.finish();
        assert_eq!(net.machines[deaf].delivered, 5);
    }
}

#[test]
fn a_paused_member_comes_back() {
    let mut net = healthy(8, 3);
    let until = net.now + ms(10_000);
    net.pause(1, until);
    net.run_until(until);
    net.settle(ms(20_000));
    net.finish();
}

#[test]
fn equal_seeds_run_equally() {
    let trace = || {
        let mut net = Network::new(99, 5, TOKEN);
        net.log = Some(Vec::new());
        chaos(&mut net);
        (net.now, net.datagrams, net.log)
    };
    assert_eq!(trace(), trace());
}

/// How often each thing was done to rings.
type Tally = BTreeMap<&'static str, u64>;

/// All kinds of faults at once, then none.
fn chaos(net: &mut Network) -> Tally {
    let mut tally = Tally::new();
    let nodes = net.machines.len();
    let wide = net.rng.random_range(300..5000);
    let profile = LinkProfile {
        loss: [0, 10, 50, 150, 300][net.rng.random_range(0..5)],
        duplicate: [0, 10, 100][net.rng.random_range(0..3)],
        delay: (50, wide),
    };
    for i in 0..nodes {
        net.start(i);
        if net.rng.random_range(0..3) == 0 {
            let late = net.rng.random_range(0..2000);
            net.run_until(net.now + ms(late));
        }
    }
    net.profile = profile.clone();
    let heavy =
        [("loss of 30 %", profile.loss == 300), ("duplicates", profile.duplicate > 0), ("reorder", wide > 1000)];
    heavy.into_iter().filter(|(_, on)| *on).for_each(|(name, _)| *tally.entry(name).or_default() += 1);
    for _ in 0..net.rng.random_range(3..10) {
        for _ in 0..net.rng.random_range(1..30) {
            let i = net.rng.random_range(0..nodes);
            let size = [8, 100, 1300, 1500, 9000, 40_000][net.rng.random_range(0..6)];
            for _ in 0..net.rng.random_range(1..6) {
                let guarantee = [Guarantee::Agreed, Guarantee::Safe][net.rng.random_range(0..2)];
                net.submit_with(i, size, guarantee);
            }
            let pause = net.rng.random_range(0..120);
            net.run_until(net.now + ms(pause));
        }
        *tally.entry(disturb(net, nodes, &profile)).or_default() += 1;
        let calm = net.rng.random_range(0..4000);
        net.run_until(net.now + ms(calm));
    }
    net.heal();
    for i in 0..nodes {
        if net.machines[i].ring.is_none() {
            net.start(i);
        }
    }
    tally
}

/// One fault; says which.
fn disturb(net: &mut Network, nodes: usize, profile: &LinkProfile) -> &'static str {
    let i = net.rng.random_range(0..nodes);
    match net.rng.random_range(0..9) {
        0 => {
            net.crash(i, false);
            "crash"
        }
        1 => {
            net.crash(i, true);
            // a machine that lost its disk is away longer than any old datagram lives
            net.run_until(net.now + ms(2500));
            "crash that forgets the ring sequence"
        }
        2 => {
            let long = net.rng.random_range(100..8000);
            net.pause(i, net.now + ms(long));
            if long > u64::from(TOKEN) { "pause past the token timeout" } else { "pause" }
        }
        3 => {
            // up to three partitions
            let side: Vec<u32> = (0..nodes).map(|_| net.rng.random_range(0..3)).collect();
            for a in 0..nodes {
                for b in 0..nodes {
                    net.cut[a][b] = side[a] != side[b];
                }
            }
            net.say(|| format!("partition {side:?}"));
            let sides = (0..3).filter(|s| side.contains(s)).count();
            ["partition in 1", "partition in 2", "partition in 3"][sides - 1]
        }
        4 => {
            let to = net.rng.random_range(0..nodes);
            net.cut[i][to] = true;
            net.say(|| format!("one-way cut {} to {}", id(i), id(to)));
            "one-way cut"
        }
        5 => {
            for to in 0..nodes {
                net.cut[to][i] = true;
            }
            net.say(|| format!("deaf {}", id(i)));
            "deaf"
        }
        6 => {
            net.heal();
            net.profile = profile.clone();
            "heal"
        }
        7 => {
            net.leave(i);
            "leave"
        }
        _ => {
            if net.machines[i].ring.is_none() {
                net.start(i);
                return "restart";
            }
            "nothing"
        }
    }
}

/// What a run was: how long one ring took after healing, deliveries, configurations, and what was done.
fn run(seed: u64) -> (Duration, u64, u64, Tally) {
    let nodes = 3 + (seed % 5) as usize;
    let mut net = Network::new(seed, nodes, TOKEN);
    if seed % 2 == 1 {
        net.first_seq = u32::MAX - (seed / 2 % 200) as u32;
    }
    let tally = chaos(&mut net);
    // every partition may first have to find out what it lost, then merge, each within token and consensus
    let bound = (net.config.timers.token + net.config.timers.consensus) * 6;
    let took = net.settle(bound);
    for i in 0..nodes {
        net.submit(i, 100);
    }
    net.finish();
    assert!(net.profile.loss == HEALTHY.loss);
    for line in net.log.iter().flatten() {
        println!("{line}");
    }
    (took, net.evs.deliveries(), net.evs.configurations(), tally)
}

/// The whole of it: `RING_SEEDS=20000 cargo test --release -p totem-core --test it ring::sweep -- --nocapture`; parts
/// of it from `RING_FROM`.
#[test]
fn sweep() {
    let count = seeds(100).count();
    let (mut longest, mut deliveries, mut configurations) = (Duration::ZERO, 0, 0);
    let mut tally = Tally::new();
    for seed in seeds(100) {
        let (took, d, c, faults) = run(seed);
        faults.into_iter().for_each(|(name, n)| *tally.entry(name).or_default() += n);
        longest = longest.max(took);
        deliveries += d;
        configurations += c;
    }
    println!(
        "{count} seeds: {deliveries} deliveries, {configurations} configurations, one ring at most {longest:?} after \
         healing"
    );
    println!("{tally:?}");
    assert!(deliveries > 0 && configurations > 0);
}
