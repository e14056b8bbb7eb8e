//! All small clusters, and samples of larger ones. A failure is printed as a case for `tests/cases`.

use crate::run::{Planner, Run};
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rayon::prelude::*;

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Primitive,
    Migratable,
    Group,
    Clone,
    Unique,
    Promotable,
    Bundle,
    ClonedGroup,
    PromotableBundle,
}
use Kind::*;

/// The enumeration has the first seven.
const KINDS: [Kind; 9] =
    [Primitive, Migratable, Group, Clone, Unique, Promotable, Bundle, ClonedGroup, PromotableBundle];
/// The enumeration is divided into this many seeds. It is prime, so that each seed has all kinds.
const PARTS: usize = 499;
const LINES_PER_SAMPLE: usize = 10;

impl Kind {
    fn is_promotable(self) -> bool {
        matches!(self, Promotable | PromotableBundle)
    }

    /// The id of the first primitive in resource number `n`.
    fn primitive(self, n: usize) -> String {
        if matches!(self, Primitive | Migratable) { format!("r{n}") } else { format!("a{n}") }
    }

    /// Resource number `n`, with further settings for its primitives, its monitors and its clone.
    fn text(self, n: usize, [settings, monitor, meta]: [&str; 3]) -> String {
        let primitive =
            |id: String| format!("primitive {id} ocf:test:service {settings} op monitor interval=10s {monitor}");
        let (mut a, b) = (primitive(self.primitive(n)), primitive(format!("b{n}")));
        if self.is_promotable() {
            a += &format!(" op monitor interval=9s role=Promoted {monitor}");
        }
        let scores = format!("location promote{n} r{n} rule $role=Promoted 10: defined #uname");
        let bundle =
            |more| format!("bundle r{n} podman image=i replicas=2 {more} network control-port=312{n} primitive a{n}");
        match self {
            Primitive => a,
            Migratable => a.replacen(" op ", " meta allow-migrate=true op ", 1),
            Group => format!("{a}\n{b}\ngroup r{n} a{n} b{n}"),
            Clone => format!("{a}\nclone r{n} a{n} meta {meta}"),
            Unique => format!("{a}\nclone r{n} a{n} meta globally-unique=true clone-node-max=2 {meta}"),
            Promotable => format!("{a}\nclone r{n} a{n} meta promotable=true {meta}\n{scores}"),
            Bundle => format!("{a}\n{}", bundle("")),
            ClonedGroup => format!("{a}\n{b}\ngroup g{n} a{n} b{n}\nclone r{n} g{n} meta {meta}"),
            PromotableBundle => format!("{a}\n{}\n{scores}", bundle("promoted-max=1")),
        }
    }
}

/// The mandatory constraints by which one resource can depend on another.
fn constraints(kinds: &[Kind], first: usize, then: usize) -> Vec<String> {
    let roles = |n: usize| {
        [("start", ""), ("promote", ":Promoted")].into_iter().take(1 + usize::from(kinds[n].is_promotable()))
    };
    let mut all = Vec::new();
    for (a, b) in roles(first).flat_map(|a| roles(then).map(move |b| (a, b))) {
        all.push(format!("order ID Mandatory: r{first}:{} r{then}:{}", a.0, b.0));
        all.extend(["inf", "-inf"].map(|score| format!("colocation ID {score}: r{then}{} r{first}{}", b.1, a.1)));
    }
    all
}

fn configuration(lines: impl IntoIterator<Item = String>) -> String {
    let lines = lines.into_iter().chain(["primitive power stonith:fence_test".to_owned()]).enumerate();
    Vec::from_iter(lines.map(|(at, line)| line.replace(" ID ", &format!(" c{at} ")))).join("\n")
}

/// Starts a cluster, and runs each series of lines on a copy of it. Returns the number of those lines.
fn run(configuration: &str, series: &[Vec<String>]) -> Result<usize, String> {
    let case =
        |lines: &[String], error| format!("# Fails: {error}\n{configuration}\n---\nstart\n{}\n", lines.join("\n"));
    let mut started = Run::new(configuration, Planner::Metronome);
    started.line("start").map_err(|error| case(&[], error))?;
    for lines in series {
        let mut run = started.clone();
        (0..lines.len()).try_for_each(|at| run.line(&lines[at]).map_err(|error| case(&lines[..=at], error)))?;
    }
    Ok(series.iter().map(Vec::len).sum())
}

fn report(results: Vec<Result<usize, String>>) {
    let failures = Vec::from_iter(results.iter().filter_map(|it| it.as_ref().err().cloned()));
    assert!(failures.is_empty(), "{} of {} clusters fail:\n{}", failures.len(), results.len(), failures.join("\n"));
    println!("{} inputs on {} clusters pass", results.iter().flatten().sum::<usize>(), results.len());
}

/// Three resources, and two constraints that form a chain, a fork or a join, or are both on one pair.
fn small_clusters() -> Vec<([Kind; 3], [String; 2])> {
    let mut all = Vec::new();
    for kinds in (0..7 * 7 * 7).map(|n| [n / 49, n / 7 % 7, n % 7].map(|at| KINDS[at])) {
        for [one, two] in [[(0, 1), (1, 2)], [(0, 1), (0, 2)], [(0, 2), (1, 2)], [(0, 1), (0, 1)], [(0, 1), (1, 0)]] {
            let is_pair = two.1 != 2;
            for a in constraints(&kinds, one.0, one.1).into_iter().filter(|_| !is_pair || kinds[2] == Primitive) {
                // Two orderings, or two colocations, on one pair can only repeat or contradict each other.
                let is_sound = |b: &String| !is_pair || (a.starts_with("order") && b.starts_with("colocation"));
                all.extend(
                    constraints(&kinds, two.0, two.1).into_iter().filter(is_sound).map(|b| (kinds, [a.clone(), b])),
                );
            }
        }
    }
    all
}

#[test]
#[ignore = "slow"]
fn plans_of_small_clusters_pass() {
    let (seeds, all) = (testkit::seeds(0..2), small_clusters());
    let chosen = all.into_par_iter().enumerate().filter(|(at, _)| seeds.contains(&((at % PARTS) as u64)));
    let results = chosen.map(|(_, (kinds, constraints))| {
        let resources = (0..3)
            .map(|n| kinds[n].text(n, ["", "", if kinds[n] == Unique { "clone-max=2" } else { "interleave=true" }]));
        let lines = (1..=3).map(|n| format!("node {n}: n{n}")).chain(resources).chain(constraints);
        let failures = |n: usize| {
            [format!("kill {}", kinds[n].primitive(n)), format!("lose n{}", n + 1), format!("isolate n{}", n + 1)]
        };
        run(&configuration(lines), &Vec::from_iter((0..3).flat_map(failures).map(|it| vec![it])))
    });
    report(results.collect());
}

struct Sample {
    random: ChaCha8Rng,
    kinds: Vec<Kind>,
    members: usize,
    /// The name of a remote node or guest.
    remote: &'static str,
}

impl Sample {
    fn new(seed: u64) -> Sample {
        let mut it = Sample { random: ChaCha8Rng::seed_from_u64(seed), kinds: Vec::new(), members: 0, remote: "" };
        it.kinds = (0..it.pick(&[2, 3, 4, 5, 6])).map(|_| it.pick(&KINDS)).collect();
        (it.members, it.remote) = (it.pick(&[2, 3, 3, 4, 5]), it.pick(&["", "", "", "", "far", "guest"]));
        it
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.random.random_range(0..all.len())]
    }

    /// Each of the texts, with a probability of one in `odds`.
    fn some(&mut self, odds: u32, texts: &[&str]) -> String {
        Vec::from_iter(texts.iter().copied().filter(|_| self.random.random_ratio(1, odds))).join(" ")
    }

    fn member(&mut self) -> String {
        format!("n{}", self.random.random_range(1..=self.members))
    }

    fn resource(&mut self, n: usize, has_capacities: bool) -> String {
        let kind = self.kinds[n];
        let mut settings = self.some(6, &["migration-threshold=1", "priority=10", "failure-timeout=1h"]);
        if matches!(kind, Group | Clone | Unique | ClonedGroup) {
            settings += &self.some(4, &[" allow-migrate=true"]);
        }
        if !settings.is_empty() {
            settings.insert_str(0, "meta ");
        }
        if has_capacities && !matches!(kind, Bundle | PromotableBundle) {
            settings += &format!(" utilization cpu={}", self.pick(&[1, 1, 2, 3]));
        }
        let monitor = self.pick(&["", "", "", "", "", "on-fail=block", "on-fail=stop", "on-fail=standby"]);
        let meta = self.some(4, &["notify=true", "ordered=true", "clone-max=2", "promoted-max=2"]);
        kind.text(n, [&settings, monitor, &format!("interleave={} {meta}", self.pick(&[true, false]))])
    }

    fn configuration(&mut self) -> String {
        let strategy = self.pick(&["default", "default", "default", "default", "utilization", "balanced", "minimal"]);
        let node = |n| format!("node {n}: n{n} utilization cpu={}", self.random.random_range(2..=8));
        let mut lines = Vec::from_iter((1..=self.members).map(node));
        lines.extend(match self.remote {
            "far" => Some("primitive far ocf:pacemaker:remote op monitor interval=10s".to_owned()),
            "guest" => Some("primitive vm ocf:test:vm meta remote-node=guest op monitor interval=10s".to_owned()),
            _ => None,
        });
        let count = self.kinds.len();
        lines.extend((0..count).map(|n| self.resource(n, strategy != "default")));
        // Constraints follow a random ranking, so that they form no cycle.
        let mut ranking = Vec::from_iter(0..count);
        ranking.shuffle(&mut self.random);
        for _ in 0..self.random.random_range(1..=count + 1) {
            let then = self.random.random_range(1..count);
            let mut all = constraints(&self.kinds, ranking[self.random.random_range(0..then)], ranking[then]);
            let line = all.swap_remove(self.random.random_range(0..all.len()));
            let is_weak = self.random.random_ratio(1, 5);
            lines.push(if is_weak { line.replace("inf:", "50:").replace("Mandatory", "Optional") } else { line });
        }
        for n in 0..count {
            let line = format!("location ID r{n} {}: {}", self.pick(&["50", "200", "-inf"]), self.member());
            lines.extend(self.random.random_ratio(1, 3).then_some(line));
        }
        let role = if self.kinds[0].is_promotable() { self.pick(&["", ":Promoted"]) } else { "" };
        lines.push(format!("rsc_ticket ID site: r0{role}"));
        let policy = self.pick(&["stop", "stop", "freeze", "demote"]);
        lines.push(format!("property placement-strategy={strategy} no-quorum-policy={policy}"));
        lines.push(format!("rsc_defaults resource-stickiness={}", self.pick(&[0, 1, 100])));
        configuration(lines)
    }

    fn event(&mut self) -> String {
        let n = self.random.random_range(0..self.kinds.len());
        let (node, primitive) = (self.member(), self.kinds[n].primitive(n));
        match self.random.random_range(0..19) {
            0 => format!("lose {node}"),
            1 => format!("isolate {node}"),
            2 => format!("shutdown {node}"),
            3 => format!("lose {node}, run 1000, boot {node}"),
            4 => format!("attribute {node} standby on"),
            5 => format!("attribute {node} standby on, run {}, attribute {node} standby off", self.pick(&[2, 5, 1000])),
            6 => format!("meta r{n} target-role Stopped"),
            7 => format!("meta r{n} is-managed false"),
            8 => format!("instance {primitive} size 2"),
            9 => format!("prefer r{n} {node} {}", self.pick(&["INFINITY", "-INFINITY"])),
            10 => format!("fail {primitive} {}, kill {primitive}", self.pick(&["start", "stop", "promote", "demote"])),
            11 if self.kinds[n].is_promotable() => format!("attribute {node} master-{primitive} 1000"),
            11 if matches!(self.kinds[n], Clone | Unique | ClonedGroup) => format!("meta r{n} clone-max 1"),
            12 if !self.remote.is_empty() => format!("kill {}", if self.remote == "far" { "far" } else { "vm" }),
            13 => Vec::from_iter((1..=self.members).map(|n| format!("shutdown n{n}"))).join(", "),
            14 => format!("kill {primitive}, run 1000, wait 4000"),
            15 => format!("kill {primitive}, run 1000, ticket false"),
            16 if matches!(self.kinds[n], Group | ClonedGroup) => format!("meta b{n} is-managed false"),
            17 => format!("forget {primitive}, {}", self.event()),
            _ => format!("kill {primitive}"),
        }
    }

    /// An event, or two of which the second aborts the plan for the first.
    fn line(&mut self) -> String {
        let first = self.event();
        if self.random.random_ratio(1, 2) {
            first
        } else {
            format!("{first}, run {}, {}", self.random.random_range(0..8), self.event())
        }
    }
}

pub(crate) fn sampled_configuration(seed: u64) -> String {
    Sample::new(seed).configuration()
}

#[test]
#[ignore = "slow"]
fn plans_of_sampled_clusters_pass() {
    let results = testkit::seeds(0..50).into_par_iter().map(|seed| {
        let mut sample = Sample::new(seed);
        let configuration = sample.configuration();
        run(&configuration, &Vec::from_iter((0..LINES_PER_SAMPLE / 2).map(|_| vec![sample.line(), sample.line()])))
    });
    report(results.collect());
}
