//! Partial connectivity [PC-1]. `METRONOME_FULL_GRAPHS=1` lets each fault last ten minutes, and samples more graphs.

mod world;

use itertools::Itertools;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use std::time::Duration;
use testnet::{Driver, Path, ms};
use totem_core::groups::GroupName;
use totem_core::ring::Guarantee;
use world::{BROKEN, Setup, Use, World};

const USES: [Use; 3] = [Use::Fleet, Use::PowerSwitch, Use::Watchdog];

fn is_full() -> bool {
    std::env::var_os("METRONOME_FULL_GRAPHS").is_some()
}

/// How long a fault lasts, if the ring may take so many token timeouts to settle.
fn length(world: &World, bound: u32) -> Duration {
    if is_full() { Duration::from_secs(600) } else { world.token() * (bound + 12) }
}

/// Each use with each number of links; in the short run, with one of them.
fn setups(nodes: usize, seed: u64) -> impl Iterator<Item = Setup> {
    let all =
        USES.into_iter().cartesian_product(0..3).map(move |(purpose, links)| Setup { nodes, links, purpose, seed });
    all.filter(move |setup| is_full() || u64::from(setup.links) == (seed + setup.purpose as u64) % 3)
}

/// The rule: a majority of the `healthy` members has one ring, its messages and its leases, from `bound` token
/// timeouts after `begin` on. Before that, all rings of these members have kept them together.
fn check_rule(world: &World, begin: Duration, bound: u32, healthy: &[usize]) -> Result<(), String> {
    let settled = begin + world.token() * bound;
    let is_majority =
        |ring: &&[usize]| ring.iter().filter(|at| healthy.contains(at)).count() * 2 > world.router.setup.nodes;
    let ring = healthy.iter().map(|&at| world.ring(at)).find(is_majority).ok_or("no majority has a ring")?;
    for &at in ring.iter().filter(|at| healthy.contains(at)) {
        let machine = &world.machines[at];
        let mut rings = machine.rings.iter().filter(|(time, _)| *time >= begin);
        let is_apart = |members: &[usize]| ring.iter().any(|it| healthy.contains(it) && !members.contains(it));
        if let Some((time, members)) = rings.find(|(time, it)| *time > settled || (!begin.is_zero() && is_apart(it))) {
            return Err(format!("{at} installed {members:?} after {:?}", *time - begin));
        }
        if world.ring(at) != ring {
            return Err(format!("{at} is in {:?}, not in {ring:?}", world.ring(at)));
        }
        let received = |at: usize| world.machines[at].member().status().ring.aru;
        if let Some(behind) = ring.iter().find(|other| received(**other) < received(at)) {
            return Err(format!("{behind} lacks a message that {at} has"));
        }
        let lapse = machine.lapses.last().filter(|time| **time > settled);
        if world.router.setup.purpose == Use::Fleet && (lapse.is_some() || !world.has_lease(at)) {
            return Err(format!("the lease of {at} has lapsed: {:?}", machine.lapses));
        }
    }
    Ok(())
}

fn assert_none_fails(results: impl Iterator<Item = (String, Result<(), String>)>) {
    let results: Vec<_> = results.collect();
    let failures = results.iter().filter_map(|(name, result)| Some(format!("{name}: {}", result.as_ref().err()?)));
    let failures: Vec<String> = failures.collect();
    println!("{} runs, {} failed", results.len(), failures.len());
    assert!(!results.is_empty() && failures.is_empty(), "{}", failures.iter().take(25).join("\n"));
}

/// The directed paths that are broken.
type Cuts = Vec<(usize, usize)>;

fn has_connected_majority(nodes: usize, cuts: &Cuts) -> bool {
    let is_clique = |set: Vec<usize>| cuts.iter().all(|(a, b)| !set.contains(a) || !set.contains(b));
    (0..nodes).combinations(nodes / 2 + 1).any(is_clique)
}

/// Breaks the paths of a running ring, or before anybody starts.
fn cut(setup: Setup, cuts: &Cuts, is_cold: bool) -> (String, Result<(), String>) {
    let mut world = if is_cold { World::new(setup) } else { World::formed(setup) };
    let begin = world.net.now;
    cuts.iter().for_each(|&(from, to)| world.net.paths[from][to] = BROKEN);
    (0..setup.nodes).filter(|_| is_cold).for_each(|at| world.start(at));
    world.run(length(&world, 5));
    // Those that are left out may still believe in an old ring, so the ring is looked for where it is agreed.
    let agrees = |&at: &usize| world.ring(at).iter().all(|&other| world.ring(other) == world.ring(at));
    let agreeing: Vec<usize> = (0..setup.nodes).filter(agrees).collect();
    (format!("{setup:?}, cold {is_cold}, {cuts:?}"), check_rule(&world, begin, 5, &agreeing))
}

#[test]
#[ignore = "slow"]
fn every_graph_of_three_and_four_members_with_a_connected_majority_keeps_a_ring() {
    let graphs = [3, 4].into_iter().flat_map(|nodes| {
        let paths: Cuts = (0..nodes).cartesian_product(0..nodes).filter(|(a, b)| a != b).collect();
        let all = paths.into_iter().powerset().filter(move |cuts| has_connected_majority(nodes, cuts));
        // Node ids decide ties and the order in the ring, so three members have every labelling.
        let canonical = move |cuts: &Cuts| {
            let relabel = |to: Vec<usize>| cuts.iter().map(|&(a, b)| (to[a], to[b])).sorted().collect::<Cuts>();
            if nodes == 3 { cuts.clone() } else { (0..nodes).permutations(nodes).map(relabel).min().unwrap() }
        };
        all.unique_by(canonical).map(move |cuts| (nodes, cuts))
    });
    assert_none_fails(graphs.zip(0..).flat_map(|((nodes, cuts), seed)| {
        setups(nodes, seed).map(move |setup| cut(setup, &cuts, (seed + u64::from(setup.links)) % 4 == 0))
    }));
}

#[test]
#[ignore = "slow"]
fn sampled_graphs_of_five_to_nine_members_keep_a_ring() {
    assert_none_fails((0..if is_full() { 20 } else { 15 }).flat_map(|seed| {
        let (mut rng, nodes) = (ChaCha8Rng::seed_from_u64(seed), 5 + seed as usize % 5);
        let mut order: Vec<usize> = (0..nodes).collect();
        order.shuffle(&mut rng);
        let (connected, density) = (&order[..=nodes / 2], rng.random_range(3..40));
        let may_break = |&(a, b): &(usize, usize)| a != b && !(connected.contains(&a) && connected.contains(&b));
        let paths = (0..nodes).cartesian_product(0..nodes).filter(may_break);
        let cuts: Cuts = paths.filter(|_| rng.random_ratio(density, 100)).collect();
        setups(nodes, seed).map(move |setup| cut(setup, &cuts, seed % 4 == 0))
    }));
}

#[test]
fn a_path_that_only_messages_and_their_retransmissions_need_is_found() {
    let setup = Setup { nodes: 6, links: 0, purpose: Use::Fleet, seed: 16 };
    assert_none_fails([cut(setup, &vec![(0, 4), (5, 4)], true)].into_iter());
}

#[test]
fn excluded_members_that_do_not_reach_each_other_stop_forming_rings() {
    let mut world = World::formed(Setup { nodes: 7, links: 1, purpose: Use::PowerSwitch, seed: 1 });
    for (from, to) in (4..7).cartesian_product(0..2).chain([(6, 4)]) {
        world.net.paths[from][to] = BROKEN;
    }
    world.run(world.token() * 10);
    let settled = world.net.now;
    world.run(world.token() * 8);
    assert_eq!(world.ring(0), [0, 1, 2, 3]);
    assert_eq!(world.machines.iter().flat_map(|machine| &machine.rings).find(|ring| ring.0 > settled), None);
    (4..7).for_each(|at| world.net.connect(at, Path::default()));
    world.run(world.token() * 4);
    assert_eq!(world.ring(0).len(), 7);
}

#[test]
fn no_exclusion_is_reported_after_a_short_outage_has_ended() {
    for (setup, quarters) in setups(3, 0).cartesian_product(3..9) {
        let mut world = World::formed(setup);
        world.net.paths[0][2] = BROKEN;
        world.run(world.token() * quarters / 4);
        world.net.connect(2, Path::default());
        world.run(world.token() * 20);
        for machine in &world.machines {
            let differences = machine.member().lists().differences();
            assert!(differences.is_empty(), "{setup:?}, {quarters}: {differences:?}");
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Loss,
    InboundLoss,
    OutboundLoss,
    Delay,
    Flapping,
    Starved,
}

/// Applies a fault to one member for so long. Periods are in token timeouts, which are half a second in a fleet.
fn apply(world: &mut World, fault: Fault, bad: usize, length: Duration) {
    let (end, token, lossy) = (world.net.now + length, world.token(), Path { loss: 200, ..Path::default() });
    while world.net.now < end {
        match fault {
            Fault::Loss => world.net.connect(bad, lossy),
            Fault::InboundLoss => world.net.paths.iter_mut().for_each(|from| from[bad] = lossy),
            Fault::OutboundLoss => world.net.paths[bad].fill(lossy),
            Fault::Delay => world.net.connect(bad, Path { delay: token / 5, ..Path::default() }),
            Fault::Flapping => {
                world.net.connect(bad, BROKEN);
                world.run(token * 3 / 2);
                world.net.connect(bad, Path::default());
            }
            Fault::Starved => {
                world.net.pause(bad, token * 9 / 5);
                world.run(token / 2);
            }
        }
        world.run(token * 3 / 2);
    }
}

#[test]
#[ignore = "slow"]
fn one_member_with_loss_delay_or_flapping_is_excluded_named_and_readmitted() {
    use Fault::*;
    let faults = [Loss, InboundLoss, OutboundLoss, Delay, Flapping, Starved].into_iter().cartesian_product([3, 5]);
    assert_none_fails(faults.zip(0..).flat_map(|((fault, nodes), seed)| {
        setups(nodes, seed).map(move |setup| {
            let (mut world, bad) = (World::formed(setup), seed as usize % nodes);
            let (begin, healthy) = (world.net.now, (0..nodes).filter(|at| *at != bad).collect::<Vec<_>>());
            let lasts = length(&world, 20);
            apply(&mut world, fault, bad, lasts);
            // A cluster puts up with a lost token now and then, as long as the healthy members stay together.
            let may_stay = setup.purpose != Use::Fleet && matches!(fault, Loss | InboundLoss | OutboundLoss);
            let bound = if may_stay { (world.net.now - begin).div_duration_f64(world.token()) as u32 + 1 } else { 20 };
            let result = check_rule(&world, begin, bound, &healthy).and_then(|()| {
                // A cluster keeps a member for as long as its ring works, and then only names the path.
                let is_kept = world.ring(healthy[0]).contains(&bad) && setup.purpose != Use::Fleet;
                let named =
                    if is_kept { "the network path between".into() } else { format!("n{} is excluded: its", bad + 1) };
                let log = &world.machines[healthy[0]].log;
                log.iter().any(|line| line.starts_with(&named)).then_some(()).ok_or(format!("the log is {log:?}"))?;
                world.net.connect(bad, Path::default());
                world.run(ms(62_000) + world.token() * 9);
                let differences = world.machines[healthy[0]].member().lists().differences();
                (world.ring(bad).len() == nodes && differences.is_empty())
                    .then_some(())
                    .ok_or(format!("still out: {differences:?}"))
            });
            (format!("{setup:?}, {fault:?} of {bad}"), result)
        })
    }));
}

#[test]
#[ignore = "slow"]
fn an_excluded_member_does_not_disturb_the_ring_after_its_reboots() {
    for (setup, fault) in setups(3, 0).cartesian_product([None, Some(Fault::Loss), Some(Fault::Flapping)]) {
        // A cluster does not exclude it for that.
        if matches!(fault, Some(Fault::Loss)) && setup.purpose != Use::Fleet {
            continue;
        }
        let mut world = World::formed(setup);
        let (begin, token) = (world.net.now, world.token());
        world.net.paths[1][2] = if fault.is_none() { BROKEN } else { Path::default() };
        for _ in 0..4 {
            match fault {
                Some(fault) => apply(&mut world, fault, 2, token * 20),
                None => world.run(token * 20),
            }
            world.crash(2);
            world.run(token * 5);
            world.start(2);
        }
        assert_eq!(check_rule(&world, begin, 20, &[0, 1]), Ok(()), "{setup:?}, {fault:?}");
    }
}

#[test]
fn a_member_that_restarts_joins_at_once_every_time() {
    for setup in setups(3, 1) {
        let mut world = World::formed(setup);
        for round in 0..8 {
            world.crash(1);
            world.run(world.token() * (round % 4));
            world.start(1);
            world.run(ms(600));
            assert_eq!(world.ring(1), [0, 1, 2], "{setup:?}, round {round}");
            world.run(world.token());
        }
    }
}

#[test]
fn an_excluded_member_returns_at_once_when_quorum_needs_it() {
    for setup in setups(3, 2) {
        let mut world = World::formed(setup);
        let token = world.token();
        apply(&mut world, Fault::Flapping, 2, token * 30);
        assert_eq!(world.ring(0), [0, 1], "{setup:?}");
        world.crash(1);
        world.run(token * 3);
        assert_eq!(world.ring(0), [0, 2], "{setup:?}");
    }
}

/// Lets all paths lose packets for `time`.
fn assert_loss_excludes_nobody(loss_percent: u32, seed: u64, time: fn(&World) -> Duration) {
    for setup in setups(3 + seed as usize % 2 * 2, seed) {
        let mut world = World::formed(setup);
        world.net.paths.iter_mut().for_each(|from| from.fill(Path { loss: 10 * loss_percent, ..Path::default() }));
        world.run(time(&world));
        let mut log = world.machines.iter().flat_map(|machine| &machine.log);
        let exclusion = log.find(|line| line.contains("excluded"));
        assert_eq!(exclusion, None, "a member is excluded at {loss_percent} % loss: {setup:?}");
    }
}

#[test]
#[ignore = "slow"]
fn loss_everywhere_excludes_nobody() {
    for (loss_percent, seed) in [1, 3, 6, 10].into_iter().zip(0..) {
        assert_loss_excludes_nobody(loss_percent, seed, |world| length(world, 50));
    }
}

/// At this rate a link fails by chance now and then, although the network does not look bad yet.
#[test]
#[ignore = "slow"]
fn ten_minutes_of_some_loss_everywhere_exclude_nobody() {
    assert_loss_excludes_nobody(3, 1, |_| Duration::from_secs(600));
}

#[test]
#[ignore = "slow"]
fn in_passive_mode_a_flapping_link_costs_no_member_while_another_one_works() {
    let periods = [(800, 200), (1500, 100), (400, 100), (650, 100), (2000, 3000)];
    let cases = [Use::PowerSwitch, Use::Watchdog].into_iter().cartesian_product(periods);
    assert_none_fails(cases.zip(0..).map(|((purpose, (down, up)), seed)| {
        let mut world = World::formed(Setup { nodes: 3, links: 2, purpose, seed });
        let (begin, end) = (world.net.now, world.net.now + length(&world, 10));
        while world.net.now < end {
            for (cut, time) in [(Some(2), down), (None, up)] {
                world.router.first_link_cut = cut;
                world.run(ms(time));
            }
        }
        let mut rings = world.machines.iter().flat_map(|machine| &machine.rings);
        let smaller = rings.find(|(time, ring)| *time > begin && ring.len() < 3);
        (format!("{purpose:?}, down {down} ms, up {up} ms"), smaller.map_or(Ok(()), |it| Err(format!("{it:?}"))))
    }));
}

#[test]
fn other_members_resend_what_a_path_drops_for_its_size() {
    for (links, ends) in (0..2).cartesian_product([[0, 1], [1, 2], [0, 2]]) {
        let mut world = World::formed(Setup { nodes: 3, links, purpose: Use::Watchdog, seed: 0 });
        let begin = world.net.now;
        let group = GroupName::new(b"g").unwrap();
        (1..=3).for_each(|node| _ = world.with(node, |member, _| member.join(group.clone()).unwrap()));
        world.run(ms(100));
        world.router.small_only = Some(ends);
        for node in 1..=3 {
            world.with(node, |member, _| member.send(&group, vec![0; 5000].into(), Guarantee::Agreed).unwrap());
        }
        world.run(ms(500));
        assert!(world.machines.iter().all(|machine| machine.heard.len() == 3), "{links} links, {ends:?}");
        world.run(world.token() * 4);
        assert_eq!(check_rule(&world, begin, 0, &[0, 1, 2]), Ok(()), "{links} links, {ends:?}");
    }
}

#[test]
fn a_cluster_reports_a_lossy_path_and_keeps_its_members() {
    for (setup, loss) in setups(3, 1).filter(|it| it.purpose != Use::Fleet).cartesian_product([50, 100]) {
        let mut world = World::formed(setup);
        let begin = world.net.now;
        (world.net.paths[0][2].loss, world.net.paths[2][0].loss) = (loss, loss);
        world.run(length(&world, 40));
        let rings = world.machines.iter().flat_map(|machine| &machine.rings);
        assert!(rings.filter(|(time, _)| *time > begin).all(|(_, ring)| ring.len() == 3), "{setup:?}, {loss}");
        let warning = "the network path between n1 and n3 loses or delays packets";
        assert!(loss < 100 || world.machines[0].log.iter().any(|line| line == warning), "{setup:?}");
    }
}

#[test]
fn the_end_of_a_broken_path_with_the_higher_priority_stays() {
    for (setup, kept) in setups(3, 0).filter(|it| it.purpose != Use::Fleet).cartesian_product([0, 2]) {
        let mut world = World::new(setup);
        world.router.preferred = Some(kept);
        (0..3).for_each(|at| world.start(at));
        world.run(world.token() * 8);
        (world.net.paths[0][2], world.net.paths[2][0]) = (BROKEN, BROKEN);
        world.run(world.token() * 6);
        assert_eq!(world.ring(1), [kept.min(1), kept.max(1)], "{setup:?}");
    }
}

#[test]
fn a_distant_member_joins_and_stays() {
    for setup in setups(3, 1) {
        let mut world = World::formed(setup);
        world.net.connect(2, Path { delay: world.token() / 12, ..Path::default() });
        world.start(2);
        world.run(world.token() * 6);
        let begin = world.net.now;
        world.run(length(&world, 20));
        assert_eq!(check_rule(&world, begin, 0, &[0, 1, 2]), Ok(()), "{setup:?}");
        assert_eq!((world.ring(0).len(), &world.machines[0].log[..]), (3, &[][..]), "{setup:?}");
    }
}

#[test]
fn without_a_failure_detector_nobody_is_removed_before_the_consensus_timeout() {
    let mut world = World::formed(Setup { nodes: 5, links: 1, purpose: Use::Watchdog, seed: 0 });
    let begin = world.net.now;
    world.net.paths[0][1] = BROKEN;
    world.run(world.token() * 5);
    let (formed, members) = world.machines[2].rings.last().unwrap();
    assert_eq!(members, &[0, 2, 3, 4]);
    assert!(*formed - begin >= world.token() * 2, "{:?}", *formed - begin);
}

#[test]
fn probes_are_sent_neither_in_a_healthy_ring_nor_beside_corosync() {
    let setup = Setup { nodes: 3, links: 0, purpose: Use::Watchdog, seed: 0 };
    let mut world = World::formed(setup);
    world.router.probes = 0;
    world.run(world.token() * 20);
    assert_eq!(world.router.probes, 0);
    let mut world = World::new(setup);
    world.router.corosync = Some(0);
    for at in 0..2 {
        world.start(at);
    }
    world.run(world.token() * 3);
    world.start(2);
    world.run(world.token() * 3);
    assert_eq!(world.ring(0), [0, 1, 2]);
    world.net.connect(2, Path { loss: 100, ..Path::default() });
    world.run(world.token() * 20);
    assert_eq!(world.router.probes, 0);
}
