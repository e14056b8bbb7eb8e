//! Pacemaker's scheduler tests, through the planner and the checker.

use crate::run::describe;
use cib_core::xml::{Document, Limits};
use harness_plans::{Scope, check};
use policy_core::scheduler::graph::{CompactGraph, ElementKind};
use policy_core::scheduler::model::Model;
use policy_core::{Options, PlanContext, plan_transition, prepare};
use std::collections::{BTreeMap, BTreeSet};

fn actions(graph: &CompactGraph) -> BTreeSet<String> {
    graph.steps.iter().map(|it| &it.action).filter(|it| it.element.kind != ElementKind::Pseudo).map(describe).collect()
}

#[test]
#[ignore = "needs corpus:scheduler"]
fn corpus_plans_pass_and_differ_only_for_a_reason() {
    let listed = include_str!("../corpus-differences.txt").lines().filter(|line| !line.starts_with('#'));
    let mut reasons: BTreeMap<&str, &str> = listed.filter_map(|line| line.split_once(": ")).collect();
    let (options, mut wrong, mut count) = (Options { clock: 1_800_000_000, ..Options::default() }, Vec::new(), 0);
    for path in std::fs::read_dir(testkit::corpus("scheduler").join("xml")).unwrap().map(|it| it.unwrap().path()) {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let stored = Document::parse_with(&std::fs::read_to_string(&path).unwrap(), &Limits::file()).unwrap();
        let cib = prepare(stored).unwrap_or_else(|error| panic!("{name}: {error}"));
        let theirs = Model::read(&cib, &options).unwrap().decide_compact();
        let ours = plan_transition(&cib, &PlanContext::default(), &options).unwrap();
        wrong.extend(check(&cib, &ours.graph, &options, Scope::Transition).first().map(|it| format!("{name}: {it}")));
        let (before, after) = (actions(&theirs), actions(&ours.graph));
        if before != after && reasons.remove(name).is_none() {
            let (dropped, added) = (&before - &after, &after - &before);
            let fault = check(&cib, &theirs, &options, Scope::Transition).into_iter().next();
            let causes = (fault, ours.blocked.first(), ours.pending.first());
            wrong.push(format!("{name}: differs, {causes:?}: adds {added:?}, drops {dropped:?}"));
        }
        count += 1;
    }
    wrong.extend(reasons.keys().map(|name| format!("{name}: is listed, but does not differ")));
    assert!(wrong.is_empty() && count > 0, "{}", wrong.join("\n"));
    println!("{count} inputs pass");
}
