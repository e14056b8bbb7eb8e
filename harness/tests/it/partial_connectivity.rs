//! Whole clusters in which some network paths are broken for good, with each kind of fencing. [PC-3]
//!
//! `METRONOME_FULL_GRAPHS=1` runs every graph with every kind, for ten minutes each.

use harness::sim::RunOptions;
use harness::sim::scenario::Script;
use itertools::Itertools;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

const FENCING: [&str; 4] = [
    "primitive switch stonith:fence_dummy params pcmk_host_list=\"NODES\"",
    "property stonith-watchdog-timeout=10s",
    "primitive disk stonith:fence_scsi params pcmk_host_list=\"NODES\" meta provides=unfencing",
    "property stonith-enabled=false",
];

/// The number of nodes, and the directed paths that are broken.
struct Graph(usize, Vec<(usize, usize)>);

impl Graph {
    /// The largest connected majority; among equals, that with the lowest ids.
    fn survivors(&self) -> Option<Vec<usize>> {
        let mut majorities = (self.0 / 2 + 1..=self.0).rev().flat_map(|size| (1..=self.0).combinations(size));
        majorities.find(|set| self.1.iter().all(|(a, b)| !set.contains(a) || !set.contains(b)))
    }

    /// The survivors keep their ring and their services, and take over those of the others.
    fn scenario(&self, fencing: &str, links: usize, end: &str) -> Option<String> {
        let names = |nodes: Vec<usize>| nodes.iter().map(|n| format!("n{n}")).join(" ");
        let (all, spared) = (names((1..=self.0).collect()), names(self.survivors()?));
        let mut lines =
            vec![format!("nodes {all}\nmodel detailed\nrefusals fail\nspared {spared} from 59s\nuntil {end}")];
        lines.extend((links > 0).then(|| format!("links {links}")));
        lines.extend(fencing.contains("watchdog").then(|| format!("watchdog 5s {all}")));
        lines.extend(self.1.iter().map(|(a, b)| format!("at 60s cut n{a} -> n{b}")));
        lines.extend((1..=self.0).map(|n| format!("during 150s..{end} always r{n} started")));
        let service =
            |n| format!("primitive r{n} ocf:pacemaker:Dummy op monitor interval=10s\nlocation l{n} r{n} 100: n{n}");
        let (services, fencing) = ((1..=self.0).map(service).join("\n"), fencing.replace("NODES", &all));
        lines.push(format!("configure {{\n{services}\n{fencing}\nrsc_defaults resource-stickiness=1000\n}}\n"));
        Some(lines.join("\n"))
    }
}

/// All graphs of three and four nodes, and a sample of those of five to nine.
fn graphs() -> impl Iterator<Item = Graph> {
    let paths = |nodes| (1..=nodes).cartesian_product(1..=nodes).filter(|(a, b)| a != b).collect::<Vec<_>>();
    let small = (3..=4).flat_map(move |n| paths(n).into_iter().powerset().skip(1).map(move |cuts| Graph(n, cuts)));
    let sampled = (0..40).map(move |seed| {
        let (mut rng, nodes) = (ChaCha8Rng::seed_from_u64(seed), 5 + seed as usize % 5);
        let count = rng.random_range(1..=nodes);
        Graph(nodes, paths(nodes).sample(&mut rng, count).copied().collect())
    });
    small.chain(sampled).filter(|graph| graph.survivors().is_some())
}

#[test]
#[ignore = "slow"]
fn a_connected_majority_keeps_its_services_and_takes_over_the_others() {
    let is_full = std::env::var_os("METRONOME_FULL_GRAPHS").is_some();
    let (step, end) = if is_full { (1, "660s") } else { (71, "180s") };
    let texts =
        graphs().flat_map(|graph| FENCING.map(|fencing| [0, 1, 2].map(|links| graph.scenario(fencing, links, end))));
    let mut runs = 0;
    for (by_links, seed) in texts.step_by(step).zip(0..) {
        let text = by_links[seed as usize % 3].as_ref().unwrap();
        let outcome = Script::read(text).unwrap().run(seed, &RunOptions::default()).unwrap();
        assert!(outcome.is_ok(), "seed {seed}: {:?}\n{text}", outcome.broken);
        runs += 1;
    }
    println!("{runs} runs");
    assert!(runs >= 12);
}

#[cfg(feature = "shell")]
#[test]
#[ignore = "slow"]
fn the_status_names_the_excluded_node_until_it_is_back() {
    let events = "at 150s on n3 crm status\nat 160s heal\nat 190s on n3 crm status\n";
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, Graph(3, vec![(1, 2)]).scenario(FENCING[0], 1, "200s").unwrap() + events).unwrap();
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_metronome"));
    let timeline =
        String::from_utf8(command.args(["simulate", "-v"]).arg(file.path()).output().unwrap().stdout).unwrap();
    let [_, broken, mended] = timeline.split("crm status").collect::<Vec<_>>()[..] else { panic!("{timeline}") };
    assert!(broken.contains("Network Faults:"), "{broken}");
    assert!(broken.contains("* n2 is excluded: its network path to n1 is broken"), "{broken}");
    assert!(mended.contains("Online: [ n1 n2 n3 ]") && !mended.contains("excluded"), "{mended}");
}
