//! The oracle's reference is our own implementation of Pacemaker's scheduler. This compares it with the real one.

use crate::cluster::Cluster;
use crate::comparisons::{Events, in_turn, published};
use crate::oracle::{compare, settle};
use crate::run::Planner;
use cib_core::xml::Document;
use policy_core::scheduler::graph::CompactGraph;
use std::collections::BTreeSet;
use std::io::Write;
use std::process::{Command, Stdio};

/// The actions of a graph that change what runs, each with its node.
fn changes(graph: &str) -> BTreeSet<String> {
    let graph = Document::parse(graph).unwrap();
    let sets = graph.descendants(graph.root()).filter(|&it| graph.name(it) == "action_set");
    let actions = sets.flat_map(|it| graph.children(it)).filter(|&it| graph.name(it) != "pseudo_event");
    let changing = ["start", "stop", "promote", "demote", "migrate_to", "stonith", "do_shutdown"];
    let describe = |it| {
        let operation = graph.attr(it, "operation").filter(|it| changing.contains(it))?;
        let id = graph.child(it, "primitive").and_then(|primitive| graph.id(primitive)).unwrap_or("node");
        Some(format!("{operation} {id} {}", graph.attr(it, "on_node")?))
    };
    actions.filter_map(describe).collect()
}

/// How the plan of `crm_simulate` differs from a graph, if it does.
fn difference(cluster: &Cluster, graph: &CompactGraph) -> Option<String> {
    // Pacemaker 2.1 knows neither the newest schema nor the newest feature set.
    let mut cib = cluster.cib.clone();
    cib.set_attr(cib.root(), "validate-with", "none");
    cib.set_attr(cib.root(), "crm_feature_set", "3.16.1");
    cib.set_attr(cib.root(), "execution-date", &cluster.clock.to_string());
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut command = Command::new("crm_simulate");
    command.args(["--xml-pipe", "--quiet", "--save-graph"]).arg(file.path());
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(cib.write().as_bytes()).unwrap();
    assert!(child.wait().unwrap().success(), "crm_simulate refuses:\n{}", cib.write());
    let (real, own) = (changes(&std::fs::read_to_string(file.path()).unwrap()), changes(&graph.write()));
    (real != own).then(|| format!("only crm_simulate has {:?}, and it lacks {:?}", &real - &own, &own - &real))
}

#[test]
#[ignore = "needs corpus:published.tar.xz crm_simulate"]
fn reference_plans_agree_with_crm_simulate() {
    let unpacked = tempfile::tempdir().unwrap();
    let (configuration, mut total, mut wrong) = (in_turn(published(unpacked.path())), 0, Vec::new());
    for seed in testkit::seeds(0..10) {
        let cluster = Cluster::of(configuration(seed));
        let Some(mut events) = Events::new(&cluster, seed) else { continue };
        let mut cluster = compare(&cluster, "start").0.cluster;
        for line in events.input() {
            line.split(", ").for_each(|event| cluster.apply(event));
            let mut planner = |cluster: &Cluster| {
                let plan = Planner::Pacemaker.plan(cluster);
                wrong.extend(difference(cluster, &plan.1).map(|it| format!("seed {seed}, {line}: {it}")));
                total += 1;
                plan
            };
            cluster = settle(&cluster, &mut planner).cluster;
        }
    }
    println!("{} of {total} plans agree", total - wrong.len());
    assert!(total > 0 && wrong.is_empty(), "{}", wrong.join("\n"));
}
