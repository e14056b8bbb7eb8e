//! The differential oracle: from the same state, our plans do no more harm than Pacemaker's.

use crate::cluster::Cluster;
use crate::excuses::{Excuses, Harm};
use crate::run::{MAX_PLANS, Plan, Planner, changes_nothing, describe, is_real};
use crate::services::Counts;
use policy_core::scheduler::graph::{Action, CompactGraph, ElementKind, Step};
use policy_core::scheduler::model::{NodeFlags, Role};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// What one planner has made of a state.
pub(crate) struct Outcome {
    pub(crate) cluster: Cluster,
    pub(crate) actions: Vec<String>,
    /// Why actions of the last plan are blocked.
    pub(crate) blocked: Vec<String>,
    is_at_rest: bool,
    /// What runs at rest. Without rest, what runs throughout the later plans.
    pub(crate) running: Counts,
    fenced: BTreeSet<String>,
}

impl Outcome {
    fn summary(&self) -> String {
        let is_minor = |it: &str| ["probe ", "monitor ", "notify ", "cancel "].iter().any(|name| it.starts_with(name));
        let actions = Vec::from_iter(self.actions.iter().map(String::as_str).filter(|it| !is_minor(it)).take(30));
        format!("{}{}", actions.join(", "), if self.is_at_rest { "" } else { ", and no rest" })
    }
}

/// Why a comparison passes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Pass {
    NoHarm,
    PacemakerDoesNotRest,
    PacemakerBreaksARule,
    /// A service only moves, after Pacemaker has loaded the nodes in a way that a rule forbids.
    LoadDiffers,
    /// A service goes down for work that Pacemaker leaves undone.
    PacemakerDoesNotFinish,
    ShutdownIsPostponed,
}

/// The actions that run at the same time, if each begins as early as possible and all take equally long.
fn waves(graph: &CompactGraph) -> Vec<Vec<&Action>> {
    let (mut waiting, mut done, mut waves) = (Vec::from_iter(&graph.steps), BTreeSet::new(), Vec::new());
    loop {
        let is_ready = |step: &Step| step.inputs.iter().all(|input| done.contains(input));
        // The coordinator completes pseudo-actions at once.
        let mut ready =
            Vec::from_iter(waiting.extract_if(.., |it| it.action.element.kind == ElementKind::Pseudo && is_ready(it)));
        if ready.is_empty() {
            ready.extend(waiting.extract_if(.., |it| is_ready(it)));
        }
        if ready.is_empty() {
            return waves;
        }
        done.extend(ready.iter().map(|step| step.action.element.id));
        waves.push(ready.into_iter().map(|step| &step.action).filter(|it| is_real(it)).collect());
    }
}

/// Plans and executes until the cluster is at rest. An unexpected result ends a transition.
pub(crate) fn settle(start: &Cluster, planner: &mut dyn FnMut(&Cluster) -> Plan) -> Outcome {
    let (mut cluster, mut actions, mut blocked) = (start.clone(), Vec::new(), Vec::new());
    let (mut fenced, mut running, mut is_at_rest) = (BTreeSet::new(), Counts::new(), false);
    cluster.services.ended.clear();
    for round in 0..MAX_PLANS {
        is_at_rest = !cluster.members().iter().any(|it| cluster.is_up(it));
        if !is_at_rest {
            let (model, graph, reasons) = planner(&cluster);
            let (waves, known) = (waves(&graph), actions.len());
            (is_at_rest, blocked) = (waves.iter().flatten().all(|it| changes_nothing(it)), reasons);
            for mut wave in waves {
                wave.sort_by_key(|it| it.element.operation != "stonith");
                actions.extend(wave.iter().map(|it| describe(it)));
                // The fencing of a guest is no action. It stands for the end of its VM or container, which is counted.
                let real = wave.iter().filter(|it| it.element.kind != ElementKind::Pseudo);
                let fences = real.filter(|it| it.meta("stonith_action").is_some_and(|it| it != "on"));
                fenced.extend(fences.filter_map(|it| Some(it.element.node.as_ref()?.name.clone())));
                let unexpected =
                    wave.iter().filter(|it| !(cluster.can_reach(it) && cluster.execute(&model, it))).count();
                if round > MAX_PLANS / 2 {
                    let now = cluster.services.counts();
                    running.iter_mut().for_each(|(key, count)| *count = number(&now, key).min(*count));
                }
                if unexpected > 0 {
                    break;
                }
            }
            if testkit::wants_trace() {
                println!("  [{}]", actions[known..].join(", "));
                blocked.iter().for_each(|reason| println!("    {reason}"));
            }
        }
        if is_at_rest || round == MAX_PLANS / 2 {
            running = cluster.services.counts();
        }
        if is_at_rest {
            break;
        }
    }
    Outcome { cluster, actions, blocked, is_at_rest, running, fenced }
}

pub(crate) fn number(counts: &Counts, key: &(String, Role)) -> usize {
    counts.get(key).copied().unwrap_or(0)
}

/// What runs with Pacemaker, without the members that only we have shut down. A shutdown is escalated in the end.
fn lasting(ours: &Outcome, theirs: &Outcome) -> Counts {
    let (mut services, mut running) = (theirs.cluster.services.clone(), theirs.running.clone());
    let mut left = ours.cluster.members();
    left.retain(|it| !ours.cluster.is_up(it) && !ours.fenced.contains(it));
    services.end(&|node, _| left.iter().any(|it| it == node));
    let remaining = services.counts();
    running.iter_mut().for_each(|(key, count)| *count = number(&remaining, key).min(*count));
    running
}

/// The ways in which our outcome is worse, each with the resource or node that it concerns, and as a text.
fn harms(ours: &Outcome, theirs: &Outcome) -> Vec<(Harm, String, String)> {
    let mut found = Vec::new();
    for (key @ (name, role), &count) in &lasting(ours, theirs) {
        let own = number(&ours.running, key);
        if own < count {
            found.push((Harm::Outage, name.clone(), format!("outage: {name} is {role} {own} times, not {count}")));
        }
    }
    // Plans that never rest have no number of stops to compare with.
    for (key @ (name, role), &own) in ours.cluster.services.ended.iter().filter(|_| theirs.is_at_rest) {
        let count = number(&theirs.cluster.services.ended, key);
        let kind = if *role == Role::Promoted { "demotion" } else { "stop" };
        if own > count {
            found.push((
                Harm::Interruption,
                name.clone(),
                format!("{kind}: {name} goes down {own} times, not {count}"),
            ));
        }
    }
    let fenced = ours.fenced.difference(&theirs.fenced);
    found.extend(fenced.map(|node| (Harm::Outage, node.clone(), format!("fencing: {node} is fenced"))));
    found
}

/// Applies the events of a line, and lets both planners come to rest. Returns our outcome, and the verdict on it.
pub(crate) fn compare(cluster: &Cluster, events: &str) -> (Outcome, Result<Pass, String>) {
    compare_planner(cluster, events, &mut |it| Planner::Metronome.plan(it))
}

fn compare_planner(
    cluster: &Cluster,
    events: &str,
    planner: &mut dyn FnMut(&Cluster) -> Plan,
) -> (Outcome, Result<Pass, String>) {
    let mut start = cluster.clone();
    events.split(", ").filter(|&event| event != "start").for_each(|event| start.apply(event));
    trace("Pacemaker:");
    let theirs = settle(&start, &mut |it| Planner::Pacemaker.plan(it));
    trace("Metronome:");
    let Ok(ours) = catch_unwind(AssertUnwindSafe(|| settle(&start, planner))) else {
        return (theirs, Err("panic: in the planner".to_owned()));
    };
    let verdict = judge(&start, &ours, &theirs)
        .map_err(|harm| format!("{harm}\n# We: {}\n# They: {}", ours.summary(), theirs.summary()));
    (ours, verdict)
}

pub(crate) fn trace(text: &str) {
    if testkit::wants_trace() {
        println!("{text}");
    }
}

fn judge(start: &Cluster, ours: &Outcome, theirs: &Outcome) -> Result<Pass, String> {
    if !ours.is_at_rest && theirs.is_at_rest {
        return Err(format!("rest: plan {MAX_PLANS} still has {}", ours.actions.last().unwrap()));
    }
    let (harms, mut pass) =
        (harms(ours, theirs), if theirs.is_at_rest { Pass::NoHarm } else { Pass::PacemakerDoesNotRest });
    if !harms.is_empty() {
        let excuses = Excuses::find(start, ours, theirs);
        for (harm, name, text) in harms {
            pass = pass.max(excuses.cover(harm, &name).ok_or(text)?);
        }
    }
    for node in start.members().iter().filter(|it| ours.cluster.is_up(it) && !theirs.cluster.is_up(it)) {
        let m = start.model();
        if m.node(node).is_some_and(|it| m[it].is(NodeFlags::SHUTDOWN)) {
            if !ours.blocked.iter().any(|it| it.starts_with("changes of ") && it.contains(" wait: ")) {
                return Err(format!("shutdown: {node} does not leave"));
            }
            pass = Pass::ShutdownIsPostponed;
        }
    }
    Ok(pass)
}

#[test]
fn planted_harms_are_detected() {
    let configuration = "node 1: n1\nnode 2: n2\nnode 3: n3\nprimitive power stonith:fence_test
        primitive web ocf:test:service op monitor interval=10s\nlocation home web 100: n2
        primitive db ocf:test:service\nclone dbs db meta promotable=true\nlocation first dbs role=Promoted 10: n1";
    let configuration = Vec::from_iter(configuration.lines().map(str::trim)).join("\n");
    let started = compare(&Cluster::new(&configuration), "start").0.cluster;
    // The planner sees the effect of a further event in its first plans.
    for (events, further, plans, expected) in [
        ("kill web", "meta web target-role Stopped", MAX_PLANS, "outage: web is Started 0 times, not 1"),
        ("kill web", "meta dbs target-role Unpromoted", MAX_PLANS, "outage: db is Promoted 0 times, not 1"),
        ("refresh web", "meta dbs target-role Unpromoted", 1, "demotion: db goes down 1 times, not 0"),
        ("refresh db", "prefer web n1 INFINITY", 1, "stop: web goes down 1 times, not 0"),
        ("attribute n3 standby on", "attribute n3 terminate true", 1, "fencing: n3 is fenced"),
        ("start", "refresh power", MAX_PLANS, "rest: "),
        ("shutdown n3", "attribute n3 shutdown 0", MAX_PLANS, "shutdown: n3 does not leave"),
    ] {
        assert_eq!(compare(&started, events).1, Ok(Pass::NoHarm), "{events}");
        let mut is_misled = (0..).map(|plan| plan < plans);
        let mut planner = |cluster: &Cluster| {
            let mut seen = cluster.clone();
            if is_misled.next().unwrap() {
                seen.apply(further);
            }
            Planner::Metronome.plan(&seen)
        };
        let verdict = compare_planner(&started, events, &mut planner).1;
        assert!(verdict.as_ref().is_err_and(|it| it.starts_with(expected)), "{further}: {verdict:?}");
    }
}
