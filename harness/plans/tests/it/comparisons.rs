//! The oracle on ordinary events. A failure is reduced, and printed as a case for `tests/cases`.

use crate::cluster::Cluster;
use crate::configurations::{entries, read};
use crate::generated::sampled_configuration;
use crate::oracle::{Pass, compare, trace};
use cib_core::crmsh::Configuration;
use cib_core::xml::{Document, XmlNode};
use policy_core::scheduler::model::{Model, NodeKind, ResourceFlags};
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rayon::prelude::*;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

const INPUTS_PER_SEED: usize = 10;
/// Reducing takes long, so only this many failures of a run are reduced, or as many as `METRONOME_REDUCE` says.
const REDUCED: usize = 10;
const RESOURCES: [&str; 4] = ["primitive", "group", "clone", "bundle"];

/// Draws events for one cluster.
pub(crate) struct Events {
    random: ChaCha8Rng,
    members: Vec<String>,
    /// The members, remote nodes and guests.
    nodes: Vec<String>,
    resources: Vec<String>,
    primitives: Vec<String>,
    /// The top-level resources, and whether they are promotable.
    tops: Vec<(String, bool)>,
}

impl Events {
    /// `None` if the cluster has no resource.
    pub(crate) fn new(cluster: &Cluster, seed: u64) -> Option<Events> {
        let (cib, m): (_, Model) = (&cluster.cib, cluster.model());
        let section = cib.path(cib.root(), &["configuration", "resources"])?;
        let ids = |names: &[&str]| {
            let all = cib.descendants(section).filter(|&it| names.contains(&cib.name(it)));
            Vec::from_iter(all.filter_map(|it| cib.id(it)).map(str::to_owned))
        };
        let is_promotable = |r| m.family(r).into_iter().any(|it| m[it].is(ResourceFlags::PROMOTABLE));
        let tops = cib.children(section).filter_map(|it| m.resource(cib.id(it)?));
        let nodes = m.nodes.iter().filter(|it| it.kind != NodeKind::Bundle);
        let events = Events {
            random: ChaCha8Rng::seed_from_u64(!seed),
            members: cluster.members(),
            nodes: nodes.map(|it| m.text(it.name).to_owned()).collect(),
            resources: ids(&RESOURCES),
            primitives: ids(&["primitive"]),
            tops: tops.map(|r| (m.id(r).to_owned(), is_promotable(r))).collect(),
        };
        (!events.tops.is_empty() && !events.primitives.is_empty()).then_some(events)
    }

    /// Unmanaging, or maintenance.
    fn hold(&mut self) -> String {
        let random = &mut self.random;
        match random.random_range(0..12) {
            0..6 => format!("meta {} is-managed false", self.resources.choose(random).unwrap()),
            6..8 => format!("meta {} maintenance true", self.resources.choose(random).unwrap()),
            8..11 => format!("attribute {} maintenance true", self.nodes.choose(random).unwrap()),
            _ => "property maintenance-mode true".to_owned(),
        }
    }

    fn event(&mut self) -> String {
        let random = &mut self.random;
        let [member, node, resource, primitive] =
            [&self.members, &self.nodes, &self.resources, &self.primitives].map(|all| all.choose(random).unwrap());
        let (top, is_promotable) = self.tops.choose(random).unwrap();
        let role = if *is_promotable && random.random() { " Promoted" } else { "" };
        match random.random_range(0..12) {
            0 => format!("attribute {node} standby on"),
            1 => format!("shutdown {member}"),
            2 => format!("lose {member}"),
            3 => format!("meta {resource} target-role Stopped"),
            4 => format!("prefer {top} {node} INFINITY{role}"),
            5 => format!("prefer {top} {node} -INFINITY{role}"),
            6 => format!("refresh {primitive}"),
            7 => format!("kill {primitive}"),
            8 => format!("fail {primitive} {}, kill {primitive}", ["start", "stop"].choose(random).unwrap()),
            9 => format!("instance {primitive} added {}", random.random::<u16>()),
            _ => self.hold(),
        }
    }

    /// The lines of an input. Half of the inputs begin with unmanaging or maintenance, and a quarter are one event.
    pub(crate) fn input(&mut self) -> Vec<String> {
        match self.random.random_range(0..4) {
            0 => vec![self.event()],
            1 => vec![self.event(), self.event()],
            _ => vec![self.hold(), self.event()],
        }
    }
}

/// Compares after each line, and goes on from our outcome.
fn verdict(cluster: &Cluster, lines: &[String]) -> Result<Pass, (usize, String)> {
    let (mut cluster, mut pass) = (cluster.clone(), Pass::NoHarm);
    for (at, line) in lines.iter().enumerate() {
        trace(&format!("> {line}"));
        let (ours, verdict) = compare(&cluster, line);
        (cluster, pass) = (ours.cluster, pass.max(verdict.map_err(|error| (at, error))?));
    }
    Ok(pass)
}

struct Failure {
    seed: u64,
    /// With an empty status.
    cib: Document,
    lines: Vec<String>,
    error: String,
}

impl Failure {
    fn kind(&self) -> &str {
        self.error.split(':').next().unwrap()
    }

    /// Takes over a smaller input if that fails in the same way.
    fn shrink(&mut self, cib: Document, lines: Vec<String>) {
        let verdict = verdict(&Cluster::of(cib.clone()), &lines);
        if let Some((at, error)) = verdict.err().filter(|it| it.1.starts_with(self.kind())) {
            (self.cib, self.lines, self.error) = (cib, lines[..=at].to_vec(), error);
        }
    }

    /// The configuration without an element and the constraints that refer to it, unless an event needs that.
    fn without(&self, element: XmlNode) -> Option<Document> {
        let mut cib = self.cib.is_alive(element).then(|| self.cib.clone())?;
        let inside = self.cib.descendants(element).chain([element]);
        let names = Vec::from_iter(inside.filter_map(|it| self.cib.attr(it, "uname").or(self.cib.id(it))));
        let parent = cib.parent(element)?;
        let is_only_child = cib.children(parent).filter(|&it| RESOURCES.contains(&cib.name(it))).eq([element]);
        let is_last_member = cib.name(element) == "node" && cib.children(parent).count() == 1;
        if is_only_child
            || is_last_member
            || self.lines.iter().flat_map(|it| it.split([' ', ','])).any(|it| names.contains(&it))
        {
            return None;
        }
        cib.remove(element);
        let constraints = cib.path(cib.root(), &["configuration", "constraints"])?;
        let refers = |it| cib.attrs(it).any(|(_, value)| cib.name(it) != "expression" && names.contains(&value));
        let dangling = cib.children(constraints).filter(|&it| cib.descendants(it).chain([it]).any(refers));
        Vec::from_iter(dangling).into_iter().for_each(|it| cib.remove(it));
        Some(cib)
    }

    fn reduce(&mut self) {
        if self.lines.len() == 3 {
            self.shrink(self.cib.clone(), vec![self.lines[0].clone(), self.lines[2].clone()]);
        }
        let constraints = ["rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket"];
        for names in [&RESOURCES[..], &constraints, &["node", "utilization", "nvpair", "op"], &RESOURCES] {
            let all = self.cib.descendants(self.cib.child(self.cib.root(), "configuration").unwrap());
            for element in Vec::from_iter(all.filter(|&it| names.contains(&self.cib.name(it)))) {
                self.without(element).into_iter().for_each(|cib| self.shrink(cib, self.lines.clone()));
            }
        }
    }

    fn case(&self) -> String {
        let mut cib = self.cib.clone();
        let is_set = |name: &str| {
            name.ends_with("_attributes") || ["operations", "utilization", "cluster_property_set"].contains(&name)
        };
        let empty = cib.descendants(cib.root()).filter(|&it| is_set(cib.name(it)) && !cib.has_nodes(it));
        Vec::from_iter(empty).into_iter().for_each(|it| cib.remove(it));
        // The order of the resources breaks ties, so they are not sorted.
        let configuration =
            Vec::from_iter(Configuration::new(&cib).show_each().into_iter().map(|it| it.1.replace(" \\\n\t", " ")))
                .join("\n");
        let lines = String::from_iter(self.lines.iter().map(|line| format!("compare {line}\n")));
        format!("# Seed {}\n# Fails: {}\n{}\n---\n{lines}", self.seed, self.error, configuration.trim_end())
    }
}

/// The verdicts on the start of a cluster, and on its inputs.
fn verdicts(seed: u64, cib: &Document) -> Vec<Result<Pass, Box<Failure>>> {
    let failure = |lines: &[String], error| {
        let lines = std::iter::once("start".to_owned()).chain(lines.iter().cloned()).collect();
        Box::new(Failure { seed, cib: cib.clone(), lines, error })
    };
    let cluster = Cluster::of(cib.clone());
    let Some(mut events) = Events::new(&cluster, seed) else { return Vec::new() };
    let (started, start) = compare(&cluster, "start");
    let inputs = (0..INPUTS_PER_SEED).map(|_| events.input());
    let all =
        inputs.map(|lines| verdict(&started.cluster, &lines).map_err(|(at, error)| failure(&lines[..=at], error)));
    start.err().map(|error| Err(failure(&[], error))).into_iter().chain(all).collect()
}

/// The seeds of a source that are expected to fail, each with the number of its failing inputs.
fn known_defects(source: &str) -> BTreeMap<u64, usize> {
    let lines = include_str!("../known-defects.txt").lines().filter_map(|line| line.strip_prefix(source));
    let number = |word: &str| word.parse::<u64>().unwrap();
    tally(lines.flat_map(str::split_whitespace).map(number))
}

fn tally<T: Ord>(all: impl Iterator<Item = T>) -> BTreeMap<T, usize> {
    let mut counts = BTreeMap::new();
    all.for_each(|it| *counts.entry(it).or_default() += 1);
    counts
}

fn sweep(source: &str, configuration: impl Fn(u64) -> Document + Sync) {
    let (seeds, mut expected) = (testkit::seeds(0..3), known_defects(source));
    expected.retain(|seed, _| seeds.contains(seed));
    let all: Vec<_> = seeds.into_par_iter().flat_map(|it| verdicts(it, &configuration(it))).collect();
    let counts = tally(all.iter().map(|it| it.as_ref().map_or_else(|it| it.kind().to_owned(), |it| format!("{it:?}"))));
    let (total, mut failures) = (all.len(), Vec::from_iter(all.into_iter().filter_map(Result::err)));
    let failing = tally(failures.iter().map(|it| it.seed));
    failures.retain(|it| testkit::wants_trace() || failing.get(&it.seed) != expected.get(&it.seed));
    failures.dedup_by_key(|it| it.seed);
    let reduced = std::env::var("METRONOME_REDUCE").map_or(REDUCED, |it| it.parse().unwrap());
    failures.par_iter_mut().take(if testkit::wants_trace() { 0 } else { reduced }).for_each(|it| it.reduce());
    failures.iter().for_each(|it| println!("{}", it.case()));
    println!("{total} inputs: {counts:?}");
    assert!(total > 0);
    assert_eq!(failing, expected, "the failing inputs of each seed, and the known defects");
}

/// Gives the seeds one configuration each. Any range of them is a fair sample, and a long one has all.
pub(crate) fn in_turn(mut paths: Vec<PathBuf>) -> impl Fn(u64) -> Document + Sync {
    paths.shuffle(&mut ChaCha8Rng::seed_from_u64(0));
    move |seed| read(&paths[usize::try_from(seed).unwrap() % paths.len()])
}

/// The published configurations, which are unpacked into a directory.
pub(crate) fn published(directory: &Path) -> Vec<PathBuf> {
    let archive = testkit::corpus("published.tar.xz");
    assert!(Command::new("tar").arg("-xf").arg(archive).current_dir(directory).status().unwrap().success());
    ["cibs", "crm", "started"].iter().flat_map(|it| entries(&directory.join(it))).collect()
}

pub(crate) fn generated(seed: u64) -> Document {
    crate::cluster::configured(&sampled_configuration(seed))
}

#[test]
#[ignore = "needs corpus:published.tar.xz"]
fn oracle_passes_on_published_configurations() {
    let directory = tempfile::tempdir().unwrap();
    sweep("published", in_turn(published(directory.path())));
}

#[test]
#[ignore = "needs corpus:scheduler"]
fn oracle_passes_on_the_scheduler_corpus() {
    sweep("scheduler", in_turn(entries(&testkit::corpus("scheduler").join("xml"))));
}

#[test]
#[ignore = "slow"]
fn oracle_passes_on_sampled_clusters() {
    sweep("sampled", generated);
}
