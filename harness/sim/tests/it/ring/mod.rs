//! Rings in virtual time: scenarios by hand, and sweeps over seeds with every fault at once.

mod world;

use bytes::Bytes;
use rand::RngExt;
use std::collections::BTreeMap;
use std::time::Duration;
use testkit::seeds;
use testnet::{Driver, LinkProfile, ms};
use totem_core::ring::{Config, ConfigurationKind, Guarantee, Identity, Output, Ring, State};
use totem_core::wire::{Body, Datagram, Header, Join, Kind, NodeId};
use world::{HEALTHY, World, id};

const TOKEN: u32 = 1000;

fn healthy(seed: u64, nodes: usize) -> World {
    let mut world = World::new(seed, nodes, TOKEN);
    for i in 0..nodes {
        world.start(i);
    }
    world.settle(ms(20_000));
    world
}

#[test]
fn a_lone_node_forms_its_ring() {
    let world = healthy(1, 1);
    let status = world.machines[0].ring.as_ref().unwrap().status();
    // boot identity 1, then one ring on [TM-19] item 1
    assert_eq!((status.ring.rep, status.ring.seq, status.state), (id(0), 5, State::Operational));
    assert_eq!(world.machines[0].stored, 5);
}

#[test]
fn three_nodes_form_one_ring_and_order_messages() {
    let mut world = healthy(2, 3);
    for n in 0..200 {
        for i in 0..3 {
            assert!(world.submit(i, [10, 300, 3000][n % 3]));
        }
        world.run(ms(3));
    }
    world.finish();
    for m in &world.machines {
        assert_eq!(m.delivered, 600);
    }
}

#[test]
fn an_idle_ring_holds_the_token_and_lets_go_at_once() {
    let mut world = healthy(3, 3);
    world.run(ms(3000));
    let before = world.net.sent;
    world.run(ms(3000));
    let idle = world.net.sent - before;
    // one rotation and one merge detect per hold time of 303 ms
    assert!((30..80).contains(&idle), "{idle} datagrams in 3 s of idleness");
    let start = world.net.now;
    assert!(world.submit(2, 10));
    while world.machines[0].delivered == 0 {
        world.run(Duration::from_micros(100));
        assert!(world.net.now < start + ms(10), "a hold cancel brings the token within a rotation or two");
    }
    world.finish();
}

/// How many frames the first of two rings sends before the token, and how many after it, in a visit in which it has
/// much to send.
fn around_the_token(accelerated: u32, is_metronome: bool) -> (usize, usize) {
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
                        let datagram = if is_metronome { datagram } else { as_corosync(datagram) };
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
    let mut world = healthy(4, 3);
    world.crash(2, false);
    let took = world.settle(ms(20_000));
    let bound = world.config.timers.token + world.config.timers.consensus + ms(100);
    assert!(took <= bound, "{took:?} of {bound:?}");
    world.finish();
}

#[test]
fn a_leaver_is_gone_at_once() {
    let mut world = healthy(5, 3);
    world.leave(1);
    assert!(world.settle(ms(1000)) <= ms(30));
    world.finish();
}

#[test]
fn two_halves_merge() {
    let mut world = healthy(6, 4);
    world.net.partition(|i| i % 2);
    world.run(ms(10_000));
    assert!(!world.one_ring());
    world.heal();
    assert!(world.settle(ms(5000)) <= ms(1000));
    world.finish();
}

/// Three lone nodes have given each other up, and wait for a pair whose consensus timers end first. The pair gives them
/// up too, so each of the three forms a ring of its own, and then hears what the others had sent before.
#[test]
fn late_joins_do_not_keep_lone_nodes_apart() {
    for seed in 10..14 {
        let mut world = World::new(seed, 5, TOKEN);
        let (pair, lone) = ([0, 4], [1, 2, 3]);
        let consensus = world.config.timers.consensus;
        world.net.partition(|i| if pair.contains(&i) { pair[0] } else { i });
        for i in 0..5 {
            world.config.timers.consensus = if pair.contains(&i) { consensus } else { consensus * 11 / 10 };
            world.start(i);
        }
        world.run(ms(10_000));
        let proc: Vec<_> = (0..5).map(id).collect();
        for i in lone {
            let others = lone.into_iter().filter(|&other| other != i);
            // the first join ends the ring, the others exclude the node
            for (from, failed) in [(0, vec![])].into_iter().chain(others.map(|other| (other, vec![id(i)]))) {
                let join = Join { system_from: id(from), ring_seq: 5, proc: proc.clone(), failed, width: 0 };
                world.net.backlog[i].push(Datagram::new(id(from), Body::Join(join)).encode());
            }
        }
        world.run(ms(400));
        world.heal();
        world.net.profile.delay = (500, 1500);
        let start = world.net.now;
        while !world.one_ring() {
            // a new ring that speaks at once is heard by the others at once, before the joins they sent have arrived
            (0..5).for_each(|i| _ = world.submit(i, 20));
            world.run(ms(20));
            assert!(world.net.now < start + consensus * 2, "seed {seed}: the nodes keep each other out");
        }
        world.finish();
    }
}

/// Nodes start a few milliseconds apart: some have agreed on a ring when the next one is heard, and begin again without
/// waiting for its token.
#[test]
fn nodes_that_start_at_once_meet_before_any_token_is_missed() {
    for seed in 0..50 {
        let mut world = World::new(seed, 5, TOKEN);
        for i in 0..5 {
            world.start(i);
            world.run(ms(seed % 7 * 3));
        }
        while !world.one_ring() {
            world.run(ms(10));
            assert!(world.net.now < ms(TOKEN.into()), "seed {seed}: a token was waited for");
        }
    }
}

/// A firewall closes and opens a few times around one node, in one direction or both, at any moment of the protocol.
/// Returns the number of datagrams sent.
fn firewall(seed: u64) -> u64 {
    let nodes = 3 + seed as usize % 2;
    let mut world = healthy(seed, nodes);
    let one = world.net.rng.random_range(0..nodes);
    world.spared = (0..nodes).filter(|&i| i != one).collect();
    world.net.profile.delay = (50, [300, 3000][world.net.rng.random_range(0..2)]);
    for _ in 0..world.net.rng.random_range(1..6) {
        let (deaf, mute) = [(true, false), (false, true), (true, true)][world.net.rng.random_range(0..3)];
        for closed in [true, false] {
            for other in world.spared.clone() {
                world.net.paths[other][one].is_cut = closed && deaf;
                world.net.paths[one][other].is_cut = closed && mute;
                world.submit(other, 100);
            }
            let longest = [5_000, 100_000, 3_000_000, 3_000_000][world.net.rng.random_range(0..4)];
            let lasts = Duration::from_micros(world.net.rng.random_range(0..longest));
            world.run(lasts);
        }
    }
    world.heal();
    world.settle(ms(20_000));
    world.finish();
    world.net.sent
}

/// Runs seeds that once found a bug. The number of datagrams shows that each is still the same run.
#[track_caller]
fn regression<const N: usize>(seeds: [u64; N], datagrams: [u64; N]) {
    assert_eq!(seeds.map(firewall), datagrams, "the runs have changed: check that they still fail without the fix");
}

#[test]
fn one_firewall_does_not_part_the_others() {
    seeds(1..301).for_each(|seed| _ = firewall(seed));
}

/// The one behind the firewall names the others as failed while the representative waits for its commit token.
#[test]
fn an_accusation_during_commit_is_heard() {
    regression([4126, 11198, 23131], [556, 697, 1046]);
}

/// The one behind the firewall is named as failed just as it opens, and names the other in return.
#[test]
fn an_answer_does_not_overtake_the_accusation() {
    regression([1410, 11661], [690, 1165]);
}

/// The firewall closes in the last rotation of recovery, when only some have installed the ring.
#[test]
fn a_ring_that_one_has_installed_is_installed_by_all() {
    regression([12577, 12617, 14952, 20789, 31774], [857, 1039, 542, 566, 590]);
}

/// It announces its ring of one for as long as it runs.
#[test]
fn a_node_that_hears_nothing_does_not_keep_the_others_gathering() {
    let mut world = healthy(1, 3);
    (0..2).for_each(|from| world.net.cut(from, 2));
    world.run(ms(10_000));
    let ring = world.machines[0].installed;
    for _ in 0..200 {
        assert!(world.submit(2, 10) && world.submit(0, 10));
        let before = world.machines[1].delivered;
        world.run(ms(100));
        assert_eq!((world.machines[1].delivered, world.machines[1].installed), (before + 1, ring));
    }
    world.heal();
    assert!(world.settle(ms(5000)) <= ms(1000));
    world.finish();
}

/// What only the sender has is not delivered, not even to the sender; the others' silence ends the ring, and then it
/// is.
#[test]
fn a_safe_message_waits_for_every_member() {
    let mut world = healthy(9, 3);
    world.submit_with(0, 100, Guarantee::Safe);
    world.run(ms(50));
    assert!(world.machines.iter().all(|m| m.delivered == 1));
    for to in 1..3 {
        world.net.cut(0, to);
    }
    world.submit_with(0, 100, Guarantee::Safe);
    world.submit(0, 100);
    world.run(ms(500));
    assert!(world.machines.iter().all(|m| m.delivered == 1), "an agreed message stays behind the safe one");
    world.run(ms(10_000));
    assert_eq!(world.machines.iter().map(|m| m.delivered).collect::<Vec<_>>(), [3, 1, 1]);
    world.heal();
    world.settle(ms(5000));
    world.finish();
}

/// It is sent at one visit of the token, and the next one shows that all have it.
#[test]
fn a_safe_message_is_back_after_one_round() {
    let mut world = healthy(9, 3);
    let visits = |world: &World| world.machines[1].ring.as_ref().and_then(|ring| ring.visit()).unwrap().number;
    // The token overtakes nothing, and is not held where there is traffic.
    world.net.profile.delay = (100, 100);
    world.submit(0, 100);
    world.run(ms(5));
    let before = visits(&world);
    world.submit_with(1, 100, Guarantee::Safe);
    while world.machines[1].delivered < 2 {
        world.run(Duration::from_micros(10));
    }
    assert_eq!(visits(&world) - before, 2);
    world.settle(ms(5000));
    world.finish();
}

#[test]
fn a_message_split_over_a_join_reaches_everybody_whole() {
    let mut world = World::new(7, 3, TOKEN);
    world.start(0);
    world.start(1);
    world.settle(ms(20_000));
    for n in 0..40 {
        world.submit(0, 60_000);
        if n == 10 {
            world.start(2);
        }
        world.run(ms(1));
    }
    world.settle(ms(20_000));
    world.finish();
    assert!(world.machines[2].delivered > 0);
}

/// The sender's aru has wrapped around and that of the deaf member has not, when the third one crashes.
#[test]
fn messages_across_the_wrap_around_are_recovered() {
    for (sender, deaf) in [(0, 2), (2, 1), (1, 0)] {
        let mut world = World::new(1, 3, TOKEN);
        world.first_seq = u32::MAX - 2;
        (0..3).for_each(|i| world.start(i));
        world.settle(ms(10_000));
        let third = 3 - sender - deaf;
        world.net.cut(sender, deaf);
        world.net.cut(third, deaf);
        (0..5).for_each(|_| assert!(world.submit(sender, 1300)));
        world.run(ms(50));
        world.crash(third, false);
        world.heal();
        world.settle(ms(10_000));
        world.finish();
        assert_eq!(world.machines[deaf].delivered, 5);
    }
}

#[test]
fn a_paused_member_comes_back() {
    let mut world = healthy(8, 3);
    world.net.pause(1, ms(10_000));
    world.run(ms(10_000));
    world.settle(ms(20_000));
    world.finish();
}

#[test]
fn equal_seeds_run_equally() {
    let trace = || {
        let mut world = World::new(99, 5, TOKEN);
        world.net.trace = Some(Vec::new());
        chaos(&mut world);
        (world.net.now, world.net.sent, world.net.trace)
    };
    assert_eq!(trace(), trace());
}

/// How often each thing was done to rings.
type Tally = BTreeMap<&'static str, u64>;

/// All kinds of faults at once, then none.
fn chaos(world: &mut World) -> Tally {
    let mut tally = Tally::new();
    let nodes = world.machines.len();
    let wide = world.net.rng.random_range(300..5000);
    let profile = LinkProfile {
        loss: [0, 10, 50, 150, 300][world.net.rng.random_range(0..5)],
        duplicate: Some([0, 10, 100][world.net.rng.random_range(0..3)]),
        delay: (50, wide),
    };
    for i in 0..nodes {
        world.start(i);
        if world.net.rng.random_range(0..3) == 0 {
            let late = world.net.rng.random_range(0..2000);
            world.run(ms(late));
        }
    }
    world.net.profile = profile;
    let heavy =
        [("loss of 30 %", profile.loss == 300), ("duplicates", profile.duplicate > Some(0)), ("reorder", wide > 1000)];
    heavy.into_iter().filter(|(_, on)| *on).for_each(|(name, _)| *tally.entry(name).or_default() += 1);
    for _ in 0..world.net.rng.random_range(3..10) {
        for _ in 0..world.net.rng.random_range(1..30) {
            let i = world.net.rng.random_range(0..nodes);
            let size = [8, 100, 1300, 1500, 9000, 40_000][world.net.rng.random_range(0..6)];
            for _ in 0..world.net.rng.random_range(1..6) {
                let guarantee = [Guarantee::Agreed, Guarantee::Safe][world.net.rng.random_range(0..2)];
                world.submit_with(i, size, guarantee);
            }
            let pause = world.net.rng.random_range(0..120);
            world.run(ms(pause));
        }
        *tally.entry(disturb(world, nodes, profile)).or_default() += 1;
        let calm = world.net.rng.random_range(0..4000);
        world.run(ms(calm));
    }
    world.heal();
    for i in 0..nodes {
        if world.machines[i].ring.is_none() {
            world.start(i);
        }
    }
    tally
}

/// One fault; says which.
fn disturb(world: &mut World, nodes: usize, profile: LinkProfile) -> &'static str {
    let i = world.net.rng.random_range(0..nodes);
    match world.net.rng.random_range(0..9) {
        0 => {
            world.crash(i, false);
            "crash"
        }
        1 => {
            world.crash(i, true);
            // a machine that lost its disk is away longer than any old datagram lives
            world.run(ms(2500));
            "crash that forgets the ring sequence"
        }
        2 => {
            let long = world.net.rng.random_range(100..8000);
            world.net.pause(i, ms(long));
            if long > u64::from(TOKEN) { "pause past the token timeout" } else { "pause" }
        }
        3 => {
            // up to three partitions
            let side: Vec<u32> = (0..nodes).map(|_| world.net.rng.random_range(0..3)).collect();
            world.net.partition(|i| side[i]);
            let sides = (0..3).filter(|s| side.contains(s)).count();
            ["partition in 1", "partition in 2", "partition in 3"][sides - 1]
        }
        4 => {
            let to = world.net.rng.random_range(0..nodes);
            world.net.cut(i, to);
            "one-way cut"
        }
        5 => {
            for to in 0..nodes {
                world.net.cut(to, i);
            }
            "deaf"
        }
        6 => {
            world.heal();
            world.net.profile = profile;
            "heal"
        }
        7 => {
            world.leave(i);
            "leave"
        }
        _ => {
            if world.machines[i].ring.is_none() {
                world.start(i);
                return "restart";
            }
            "nothing"
        }
    }
}

/// What a run was: how long one ring took after healing, deliveries, configurations, and what was done.
fn run(seed: u64) -> (Duration, u64, u64, Tally) {
    let nodes = 3 + (seed % 5) as usize;
    let mut world = World::new(seed, nodes, TOKEN);
    if seed % 2 == 1 {
        world.first_seq = u32::MAX - (seed / 2 % 200) as u32;
    }
    let tally = chaos(&mut world);
    // every partition may first have to find out what it lost, then merge, each within token and consensus
    let bound = (world.config.timers.token + world.config.timers.consensus) * 6;
    let took = world.settle(bound);
    for i in 0..nodes {
        world.submit(i, 100);
    }
    world.finish();
    assert!(world.net.profile.loss == HEALTHY.loss);
    (took, world.evs.deliveries(), world.evs.configurations(), tally)
}

/// `docs/testing.md` has the command for more seeds.
#[test]
#[ignore = "slow"]
fn sweep() {
    let count = seeds(1..101).count();
    let (mut longest, mut deliveries, mut configurations) = (Duration::ZERO, 0, 0);
    let mut tally = Tally::new();
    for seed in seeds(1..101) {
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
