//! The corrections to orderings that need only the graph. So the controller can make them in any graph.

use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{Action, CompactGraph, ElementKind};
use std::collections::{BTreeMap, BTreeSet};

/// Whether an ordering is one that the scheduler adds by itself, and that safety does not need.
fn is_dispensable(first: &Action, then: &Action) -> bool {
    let fences_guest = first.element.kind == ElementKind::Pseudo && first.element.operation == "stonith";
    let takes_down = matches!(then.element.operation.as_str(), "stop" | "demote");
    let is_down = matches!(then.element.operation.as_str(), "stopped" | "demoted");
    let is_elsewhere = then.element.router.is_none() && primitive(first) != primitive(then);
    // Connections never run on guests. A probe comes before another stop only to avoid a needless restart, and the
    // connection to a resource's next node only to shorten its outage.
    // Nor does the VM of a guest run on a remote host, whose connection may need what waits for that probe.
    (fences_guest && then.connects())
        || (first.is_probe() && first.element.router.is_some() && first.meta("remote_node").is_some())
        || orders_instances(first, then)
        || (first.connects() && takes_down && is_elsewhere)
        || (first.is_probe() && (takes_down || is_down) && instance(first) != instance(then))
}

/// Whether it is the ordering that keeps the connection to a remote node open for a demotion there.
fn holds_connection(first: &Action, then: &Action) -> bool {
    first.element.operation == "demote"
        && matches!(then.element.operation.as_str(), "stop" | "migrate_to")
        && first.element.router.is_some()
        && primitive(then) == first.element.node.as_ref().map(|node| node.name.as_str())
}

/// Whether a resource in one of these guests would go down only after an action outside, such as the stop of the VM.
fn outlasts_guest(first: &Action, then: &Action, guests: &[&str]) -> bool {
    let is_inside = instance(then).is_some_and(|it| guests.contains(&it.1)) && first.element.node != then.element.node;
    is_inside && then.element.kind == ElementKind::Resource && matches!(&*then.element.operation, "stop" | "demote")
}

/// Whether it is the ordering between the stops of two groups in an ordered clone. After an interrupted migration, the
/// members on one node can count for different instances, and their own order matters more.
fn orders_instances(first: &Action, then: &Action) -> bool {
    fn group<'a>(action: &'a Action, operation: &str) -> Option<(&'a str, &'a str)> {
        let it = Some(&action.element).filter(|it| it.kind == ElementKind::Pseudo && it.operation == operation)?;
        it.key.rsplitn(3, '_').nth(2)?.split_once(':')
    }
    group(first, "stopped").zip(group(then, "stop")).is_some_and(|(a, b)| a.0 == b.0 && a.1 != b.1)
}

/// The primitive of an action, without the number that instances of a unique clone have in their id.
fn primitive(action: &Action) -> Option<&str> {
    action.primitive.as_ref()?.id.split(':').next()
}

fn unique_clone(action: &Action) -> Option<&str> {
    Some(action.primitive.as_ref()?.id.split_once(':')?.0)
}

/// The unique clone of an action, and its node or the target of its migration.
fn clone_on_target(action: &Action) -> Option<(&str, &str)> {
    let target = action.meta("migrate_target").filter(|_| action.element.operation == "migrate_to");
    Some((unique_clone(action)?, target.or(Some(&action.element.node.as_ref()?.name))?))
}

fn instance(action: &Action) -> Option<(&str, &str)> {
    Some((&action.primitive.as_ref()?.id, &action.element.node.as_ref()?.name))
}

/// Adds orderings that the scheduler lacks, and drops dispensable ones from cycles. Returns the order that results.
pub(crate) fn correct_orderings(graph: &mut CompactGraph) -> Sequence {
    let mut added = add_orderings(graph);
    loop {
        let sequence = Sequence::of(&*graph);
        let mut has_changed = false;
        for cycle in sequence.deadlocks.iter().map(|deadlock| &deadlock.cycle) {
            let mut edges = cycle.iter().cycle().skip(1).copied().zip(cycle.iter().copied());
            let action = |at: usize| &graph.steps[at].action;
            let mut dropped = Vec::from_iter(edges.clone().filter(|it| is_dispensable(action(it.0), action(it.1))));
            if dropped.is_empty() {
                dropped.extend(edges.clone().find(|edge| added.contains(edge)));
            }
            if dropped.is_empty() {
                let guests = Vec::from_iter(cycle.iter().filter_map(|&at| action(at).meta("remote_node")));
                dropped.extend(edges.clone().find(|it| outlasts_guest(action(it.0), action(it.1), &guests)));
            }
            if dropped.is_empty()
                && let Some((demote, end)) = edges.find(|it| holds_connection(action(it.0), action(it.1)))
            {
                dropped.push((demote, end));
                // The demotion uses the next connection instead.
                let reopens = |it: &Action| it.element.operation == "start" && primitive(it) == primitive(action(end));
                let start = graph.steps.iter().position(|step| reopens(&step.action));
                added.extend(start.map(|start| (start, demote)).filter(|&edge| add_input(graph, edge)));
            }
            for (first, then) in dropped {
                let id = graph.steps[first].action.element.id;
                graph.steps[then].inputs.retain(|&input| input != id);
                has_changed = true;
            }
        }
        if !has_changed {
            return sequence;
        }
    }
}

/// Returns the new orderings, as positions of steps. Each is dropped again if it closes a cycle.
fn add_orderings(graph: &mut CompactGraph) -> BTreeSet<(usize, usize)> {
    let does = |task: &'static str| move |action: &Action| action.element.operation == task;
    let monitors = |action: &Action| does("monitor")(action) && !action.is_probe();
    let added = [
        // Only the start of a clone is ordered after its probes. But an instance that has not been probed may be
        // promoted already, as on a remote node whose history was deleted when its connection moved.
        pairs(graph, primitive, Action::is_probe, does("promote")),
        // An instance beyond a lowered `clone-max` is stopped as an orphan, apart from its clone.
        pairs(graph, unique_clone, does("stop"), does("start")),
        // Unlike a start, a migration does not wait for the stops that keep its target within `clone-node-max`.
        pairs(graph, clone_on_target, does("stop"), does("migrate_to")),
        // With `on-fail=demote` an unpromoted instance may be demoted again, which would cancel its new monitor.
        pairs(graph, instance, does("demote"), monitors),
    ];
    added.into_iter().flatten().filter(|&edge| add_input(graph, edge)).collect()
}

/// Returns whether the ordering is new.
fn add_input(graph: &mut CompactGraph, (first, then): (usize, usize)) -> bool {
    let id = graph.steps[first].action.element.id;
    let inputs = &mut graph.steps[then].inputs;
    inputs.binary_search(&id).map_err(|at| inputs.insert(at, id)).is_err()
}

/// Each step that `is_first` selects, with each that has the same key and that `is_then` selects.
fn pairs<'g, K: Ord>(
    graph: &'g CompactGraph,
    key: fn(&'g Action) -> Option<K>,
    is_first: impl Fn(&Action) -> bool,
    is_then: impl Fn(&Action) -> bool,
) -> Vec<(usize, usize)> {
    let actions = || graph.steps.iter().map(|step| &step.action).enumerate();
    let mut thens = BTreeMap::<K, Vec<usize>>::new();
    for (at, key) in actions().filter(|(_, a)| is_then(a)).filter_map(|(at, a)| Some((at, key(a)?))) {
        thens.entry(key).or_default().push(at);
    }
    let firsts = actions().filter(|(_, a)| !thens.is_empty() && is_first(a));
    let found = firsts.filter_map(|(at, a)| Some((at, thens.get(&key(a)?)?)));
    found.flat_map(|(first, thens)| thens.iter().map(move |&then| (first, then))).collect()
}
