//! Execution of a graph [SM-7.2].

use super::Copy;
use super::action::perform;
use crate::display::report::Report;
use crate::scheduler::graph::{CompactGraph, ElementKind, Graph, Steps};
use crate::scheduler::model::Model;
use core::cmp::Reverse;
use rustc_hash::FxHashMap;
use std::collections::BinaryHeap;

/// The priority above all others.
pub(super) const INFINITY: i32 = 1_000_000;

/// A requested failure: `RESOURCE_TASK_INTERVAL@NODE=RC`.
pub type Failure = String;

/// The result of an action.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Done {
    /// It is complete.
    Confirmed,
    /// It failed as requested.
    Failed,
    /// It could not be simulated; actions that wait for it never start.
    Impossible,
}

/// Carries out `graph` on the copy, and prints each action. `model` is the run that made the graph. Returns whether the
/// graph could be completed.
pub fn execute(copy: &mut Copy<'_>, model: &Model, graph: &Graph, failures: &[Failure], report: &mut Report) -> bool {
    run(copy, model, graph, failures, report)
}

/// Like [`execute`], with a graph that contains each action only once.
pub fn execute_compact(
    copy: &mut Copy<'_>,
    model: &Model,
    graph: &CompactGraph,
    failures: &[Failure],
    report: &mut Report,
) -> bool {
    run(copy, model, graph, failures, report)
}

fn run(copy: &mut Copy<'_>, model: &Model, graph: &impl Steps, failures: &[Failure], report: &mut Report) -> bool {
    let mut run = Run::new(graph);
    while let Some(Reverse((round, at))) = run.ready.pop() {
        let (action, priority) = graph.step(at);
        let pseudo = action.element.kind == ElementKind::Pseudo;
        // The abort priority only rises, so a synapse that cannot fire now never will.
        if !pseudo && priority < run.abort_priority {
            continue;
        }
        run.done[at] = true;
        match perform(copy, model, graph.header(), action, failures, report) {
            Done::Confirmed => run.confirm(graph, (round, at), i32::MIN),
            Done::Failed => {
                run.abort_priority = INFINITY;
                run.confirm(graph, (round, at), INFINITY);
            }
            Done::Impossible => run.abort_priority = INFINITY,
        }
    }
    let complete = run.done.iter().all(|&done| done) || run.abort_priority > 0;
    if !complete {
        report.error("Transition failed: terminated");
        report.error("An invalid transition was produced");
    }
    complete
}

/// The state of an execution.
struct Run {
    done: Vec<bool>,
    /// Inputs that are not confirmed.
    waiting: Vec<usize>,
    /// Synapses that wait for an action.
    waiters: FxHashMap<u32, Vec<u32>>,
    /// Synapses without missing inputs, with the round in which they fire. Each round goes through all synapses in
    /// order. That is the order of `crm_simulate`'s output, which a topological sort by `petgraph` would not give.
    ready: BinaryHeap<Reverse<(usize, usize)>>,
    abort_priority: i32,
}

impl Run {
    fn new(graph: &impl Steps) -> Self {
        let mut waiters: FxHashMap<u32, Vec<u32>> = FxHashMap::default();
        for at in 0..graph.count() {
            for input in graph.inputs(at) {
                waiters.entry(input).or_default().push(at as u32);
            }
        }
        let waiting: Vec<usize> = (0..graph.count()).map(|at| graph.inputs(at).len()).collect();
        let ready = (0..waiting.len()).filter(|&at| waiting[at] == 0).map(|at| Reverse((0, at))).collect();
        Self { done: vec![false; waiting.len()], waiting, waiters, ready, abort_priority: 0 }
    }

    /// Confirms the action of a synapse, which was carried out in this round, for all waiting synapses of at least this
    /// priority.
    fn confirm(&mut self, graph: &impl Steps, (round, confirmed): (usize, usize), priority: i32) {
        let action = graph.step(confirmed).0.element.id;
        for &at in self.waiters.get(&action).map_or(&[][..], |all| all) {
            let at = at as usize;
            if graph.step(at).1 >= priority && self.waiting[at] > 0 {
                self.waiting[at] -= 1;
                if self.waiting[at] == 0 {
                    self.ready.push(Reverse((if at > confirmed { round } else { round + 1 }, at)));
                }
            }
        }
    }
}
