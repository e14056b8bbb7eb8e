//! Many seeds of splits, merges, crashes, restarts, orderly leaves, windows that expire and devices that are lost:
//! there are never two quorate partitions, unless the configuration allows it, and then the run says so.
//!
//! `METRONOME_SEEDS=0..20000 cargo test --release -p totem-core --test it quorum::splits -- --ignored --nocapture`

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use totem_core::config::{Accounts, Mode, QuorumSection, parse};
use totem_core::quorum::arbiter::{Algorithm, Preference};

use totem_core::wire::NodeId;

use super::arbitrated::Arbitrated;
use super::cluster::Cluster;

/// One configuration to be tried.
struct Scenario {
    name: &'static str,
    keys: &'static str,
    sizes: std::ops::RangeInclusive<u32>,
    even: bool,
    arbiter: Option<Algorithm>,
    /// The quorate partition switches off all nodes outside it before anything else happens.
    fencing: bool,
    /// Both sides of a split may be quorate and shoot at each other; the first shot decides.
    race: bool,
    /// Why two partitions may be quorate at once, if they may.
    two_allowed: Option<&'static str>,
}

const fn scenario(name: &'static str, keys: &'static str) -> Scenario {
    Scenario { name, keys, sizes: 2..=7, even: false, arbiter: None, fencing: false, race: false, two_allowed: None }
}

fn scenarios() -> Vec<Scenario> {
    let device = "device {\nmodel: net\nvotes: 1\n}\n";
    let lms_device = "device {\nmodel: net\n}\n";
    vec![
        scenario("majority", ""),
        scenario("wait_for_all", "wait_for_all: 1\n"),
        // Every node remembers the lowest id of the last quorate partition that it was in itself. After a chain of
        // partitions these differ, and both sides of an even split may hold one that they take for the tie breaker.
        Scenario {
            even: true,
            two_allowed: Some("auto_tie_breaker without fencing, in a chain of partitions"),
            ..scenario("auto_tie_breaker lowest", "auto_tie_breaker: 1\n")
        },
        Scenario {
            even: true,
            two_allowed: Some("auto_tie_breaker without fencing, in a chain of partitions"),
            ..scenario(
                "auto_tie_breaker highest",
                "auto_tie_breaker: 1\nauto_tie_breaker_node: highest\nwait_for_all: 1\n",
            )
        },
        Scenario {
            even: true,
            fencing: true,
            ..scenario("auto_tie_breaker, fenced", "auto_tie_breaker: 1\nwait_for_all: 1\n")
        },
        // A node that comes back adopts the lowered expectation, and with it a threshold below the configured majority.
        Scenario {
            sizes: 3..=7,
            two_allowed: Some("allow_downscale without fencing, after a node that had left came back"),
            ..scenario("allow_downscale", "allow_downscale: 1\n")
        },
        Scenario {
            sizes: 3..=7,
            fencing: true,
            ..scenario("allow_downscale, fenced", "allow_downscale: 1\nwait_for_all: 1\n")
        },
        Scenario {
            sizes: 2..=2,
            two_allowed: Some("two_node without fencing"),
            ..scenario("two_node", "two_node: 1\n")
        },
        Scenario { sizes: 2..=2, fencing: true, race: true, ..scenario("two_node, fenced", "two_node: 1\n") },
        Scenario {
            sizes: 3..=7,
            two_allowed: Some("last_man_standing without wait_for_all and fencing"),
            ..scenario("last_man_standing", "last_man_standing: 1\nlast_man_standing_window: 2000\n")
        },
        Scenario {
            sizes: 3..=7,
            fencing: true,
            ..scenario(
                "last_man_standing, fenced",
                "last_man_standing: 1\nlast_man_standing_window: 2000\nwait_for_all: 1\n",
            )
        },
        Scenario { even: true, arbiter: Some(Algorithm::FfSplit), ..scenario("arbiter ffsplit", device) },
        Scenario { arbiter: Some(Algorithm::Lms), ..scenario("arbiter lms", lms_device) },
    ]
}

/// A random division of 1..=size into one to three sides.
fn sides(rng: &mut ChaCha8Rng, size: u32) -> Vec<Vec<u32>> {
    let count = rng.random_range(1..=3);
    let mut all: Vec<Vec<u32>> = vec![Vec::new(); count];
    for node in 1..=size {
        all[rng.random_range(0..count)].push(node);
    }
    all.retain(|side| !side.is_empty());
    all
}

/// Rings with a quorate node whose round is over.
fn quorate_rings(cluster: &Cluster) -> Vec<Vec<u32>> {
    let quorate = |n: &u32| cluster.rings.running[n].settled && cluster.rings.running[n].service.is_quorate();
    cluster.rings.memberships().into_iter().filter(|ring| ring.iter().any(quorate)).collect()
}

/// What a run found.
#[derive(Default)]
struct Found {
    quorate: u64,
    two: Vec<(u64, String)>,
    races: u64,
    disagreements: u64,
}

fn run(scenario: &Scenario, seed: u64, found: &mut Found) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut size = rng.random_range(scenario.sizes.clone());
    if scenario.even {
        size = size.div_ceil(2) * 2;
    }
    let conf = format!("quorum {{\n{}}}\n", scenario.keys);
    let map = parse(&conf, Mode::Strict, &Accounts::default()).expect("keys of a scenario").map;
    let mut section = QuorumSection::read(&map);
    if scenario.arbiter == Some(Algorithm::Lms) {
        section.device.as_mut().expect("a device").votes = None;
    }
    let cluster = Cluster::new(size, section, BTreeMap::new());
    let preference = if rng.random() { Preference::Lowest } else { Preference::Highest };
    let algorithm = scenario.arbiter.unwrap_or_default();
    let mut world = Arbitrated::new(cluster, algorithm, preference);
    let arbitrated = scenario.arbiter.is_some();
    let start = |world: &mut Arbitrated, nodes: &[u32]| {
        if arbitrated {
            world.start(nodes);
        } else {
            world.cluster.start(nodes).expect("options are valid");
        }
    };
    let everybody: Vec<u32> = (1..=size).collect();
    start(&mut world, &everybody);
    world.wait(Duration::from_secs(5));
    let mut winner = everybody.clone();
    let mut trace = vec![format!("{size} nodes")];
    for _ in 0..rng.random_range(5..=20) {
        let running: Vec<u32> = world.cluster.rings.running.keys().copied().collect();
        let stopped: Vec<u32> = everybody.iter().copied().filter(|n| !running.contains(n)).collect();
        match rng.random_range(0..10) {
            0..=3 => {
                let sides = sides(&mut rng, size);
                trace.push(format!("split {sides:?}"));
                world.split(sides);
            }
            4 if !running.is_empty() => {
                let node = running[rng.random_range(0..running.len())];
                trace.push(format!("kill {node}"));
                world.kill(&[node]);
            }
            5 if !stopped.is_empty() => {
                let node = stopped[rng.random_range(0..stopped.len())];
                trace.push(format!("start {node}"));
                start(&mut world, &[node]);
            }
            6 if !running.is_empty() && !arbitrated => {
                let node = running[rng.random_range(0..running.len())];
                trace.push(format!("leave {node}"));
                world.cluster.leave(&[node]);
            }
            7 if arbitrated => {
                let reach: BTreeSet<u32> = everybody.iter().copied().filter(|_| rng.random_bool(0.6)).collect();
                trace.push(format!("arbiter reaches {reach:?}"));
                world.reconnect(reach);
            }
            _ => {
                let ms = rng.random_range(100..20_000);
                trace.push(format!("wait {ms}"));
                world.wait(Duration::from_millis(ms));
            }
        }
        check(scenario, &mut world, &mut winner, seed, &trace, found);
        if rng.random_bool(0.7) {
            world.wait(Duration::from_secs(40));
            check(scenario, &mut world, &mut winner, seed, &trace, found);
        }
    }
}

fn check(
    scenario: &Scenario,
    world: &mut Arbitrated,
    winner: &mut Vec<u32>,
    seed: u64,
    trace: &[String],
    found: &mut Found,
) {
    let rings = quorate_rings(&world.cluster);
    found.quorate += u64::from(!rings.is_empty());
    // Two sides of the partition that was quorate alone until now: a race, where races are allowed.
    let race = scenario.race && rings.iter().all(|ring| ring.iter().any(|n| winner.contains(n)));
    if rings.len() > 1 {
        if race {
            found.races += 1;
        } else {
            found.two.push((seed, format!("{rings:?} after {}", trace.join(", "))));
        }
    }
    if let (true, Some(first)) = (scenario.fencing, rings.first()) {
        let outside: Vec<u32> = world.cluster.rings.running.keys().copied().filter(|n| !first.contains(n)).collect();
        world.cluster.rings.kill(&outside);
        *winner = first.clone();
    }
    // Synchronised members of one ring count the same votes, except that a device votes for each separately. As in
    // Corosync, they need not decide alike: waiting for all [QG-2.5], the threshold [QG-2.3] and the tie breaker's node
    // [QG-2.7] depend on each node's history.
    if scenario.arbiter.is_none() {
        for ring in world.cluster.rings.memberships() {
            let settled: Vec<_> = ring.iter().map(|n| &world.cluster.rings.running[n]).filter(|m| m.settled).collect();
            let totals: BTreeSet<u32> =
                settled.iter().filter_map(|m| m.service.info(NodeId(0)).ok()).map(|info| info.total).collect();
            assert!(totals.len() <= 1, "seed {seed}: {ring:?} count {totals:?} votes after {}", trace.join(", "));
            let verdicts: BTreeSet<bool> = settled.iter().map(|m| m.service.is_quorate()).collect();
            found.disagreements += u64::from(verdicts.len() > 1);
        }
    }
}

#[test]
#[ignore = "slow"]
fn splits_never_leave_two_quorate_partitions() {
    let scenarios = scenarios();
    let mut found: Vec<Found> = scenarios.iter().map(|_| Found::default()).collect();
    for seed in testkit::seeds(0..1100) {
        let at = (seed % scenarios.len() as u64) as usize;
        run(&scenarios[at], seed, &mut found[at]);
    }
    let mut unexpected = Vec::new();
    for (scenario, found) in scenarios.iter().zip(&found) {
        assert!(found.quorate > 0, "{} was never quorate: nothing was tested", scenario.name);
        match (scenario.two_allowed, found.two.as_slice()) {
            (_, []) => println!("{}: quorate {} times, never two partitions", scenario.name, found.quorate),
            (Some(why), two) => {
                println!(
                    "{}: quorate {} times, two partitions {} times, allowed by {why}",
                    scenario.name,
                    found.quorate,
                    two.len()
                );
            }
            (None, two) => unexpected.push(format!(
                "{}: {} times, first: seed {} {}",
                scenario.name,
                two.len(),
                two[0].0,
                two[0].1
            )),
        }
        if found.races > 0 {
            println!("{}: both sides of a split {} times, until the first shot", scenario.name, found.races);
        }
        if found.disagreements > 0 {
            println!("{}: members of one ring decided differently {} times", scenario.name, found.disagreements);
        }
    }
    assert!(unexpected.is_empty(), "{}", unexpected.join("\n"));
}

/// Even splits of settled clusters that all reach the arbiter: one half keeps quorum at all its members, the other
/// loses it at all of its members, and never both have it on the way there.
#[test]
#[ignore = "slow"]
fn an_even_split_is_always_decided_for_exactly_one_side() {
    let devices = [("votes: 1\n", Algorithm::FfSplit), ("", Algorithm::Lms), ("votes: 1\n", Algorithm::TwoNodeLms)];
    let mut wins = BTreeMap::new();
    for seed in testkit::seeds(0..400) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (votes, algorithm) = devices[rng.random_range(0..devices.len())];
        let size = if algorithm == Algorithm::TwoNodeLms { 2 } else { 2 * rng.random_range(1..=4) };
        let conf = format!("quorum {{\ndevice {{\nmodel: net\n{votes}}}\n}}\n");
        let section = QuorumSection::read(&parse(&conf, Mode::Strict, &Accounts::default()).expect("a device").map);
        let cluster = Cluster::new(size, section, BTreeMap::new());
        let preference = match rng.random_range(0..3) {
            0 => Preference::Lowest,
            1 => Preference::Highest,
            _ => Preference::Node(NodeId(rng.random_range(1..=size))),
        };
        let mut world = Arbitrated::new(cluster, algorithm, preference);
        let mut order: Vec<u32> = (1..=size).collect();
        order.shuffle(&mut rng);
        world.start(&order);
        world.wait(Duration::from_secs(30));
        for round in 0..3 {
            order.shuffle(&mut rng);
            let (one, other) = order.split_at(size as usize / 2);
            let halves: [BTreeSet<u32>; 2] = [one.iter().copied().collect(), other.iter().copied().collect()];
            world.split(halves.iter().map(|half| half.iter().copied().collect()).collect());
            for _ in 0..400 {
                assert!(quorate_rings(&world.cluster).len() <= 1, "seed {seed} round {round}: both halves");
                world.wait(Duration::from_millis(100));
            }
            let quorate: BTreeSet<u32> =
                world.cluster.rings.running.iter().filter(|(_, m)| m.service.is_quorate()).map(|(n, _)| *n).collect();
            assert!(halves.contains(&quorate), "seed {seed} round {round} {algorithm:?}: {halves:?} but {quorate:?}");
            *wins.entry(format!("{algorithm:?}")).or_insert(0) += 1;
            world.split(vec![(1..=size).collect()]);
            world.wait(Duration::from_secs(40));
            assert_eq!(quorate_rings(&world.cluster).len(), 1, "seed {seed} round {round}: healed");
        }
    }
    println!("even splits decided for exactly one side: {wins:?}");
}
