//! A transition that runs beside later ones ([CT-5.16]).

use super::{Completion, INFINITY, Stage, Transition};
use crate::scheduler::graph::{Action, ElementKind};
use std::collections::BTreeMap;

/// The job slots that the actions of other transitions use.
#[derive(Debug, Default)]
pub(in crate::coordinator) struct Occupancy {
    pub(super) total: usize,
    /// Jobs and migrations by node: of agents, then of connections.
    nodes: [BTreeMap<String, (usize, usize)>; 2],
}

impl Occupancy {
    pub(in crate::coordinator) fn of<'a>(in_flight: impl Iterator<Item = &'a Action>) -> Self {
        let mut used = Occupancy::default();
        for action in in_flight {
            used.total += 1;
            for node in action.loaded_nodes().into_iter().filter(|_| action.element.kind == ElementKind::Resource) {
                let (jobs, migrations) = used.nodes[usize::from(action.connects())].entry(node.to_owned()).or_default();
                *jobs += 1;
                *migrations += usize::from(action.is_migration());
            }
        }
        used
    }

    /// The jobs and migrations on a node.
    pub(super) fn on(&self, node: &str, of_connections: bool) -> (usize, usize) {
        self.nodes[usize::from(of_connections)].get(node).copied().unwrap_or_default()
    }
}

impl Transition {
    /// Whether a new plan has to wait for it.
    pub(in crate::coordinator) fn is_active(&self) -> bool {
        !self.complete && !self.superseded
    }

    pub(in crate::coordinator) fn is_superseded(&self) -> bool {
        self.superseded
    }

    /// The completion of an aborted transition that has started all the actions that its abort exempts.
    pub(in crate::coordinator) fn awaited_completion(&self) -> Option<Completion> {
        let is_aborted = self.is_active() && self.abort_priority > 0;
        let has_exempt = || self.queue.iter().any(|i| self.synapses[i].priority < self.abort_priority);
        (is_aborted && !has_exempt()).then_some(self.completion)
    }

    /// From now on it starts only the notifications that follow its actions, and asks for nothing at its end.
    pub(in crate::coordinator) fn supersede(&mut self) {
        (self.superseded, self.abort_priority, self.completion) = (true, INFINITY, Completion::Done);
        self.needs_next_plan = false;
        self.hold_back_queued();
    }

    /// The actions that are in flight, and those that can still start.
    pub(in crate::coordinator) fn unfinished(&self) -> Vec<&Action> {
        let mut open: Vec<usize> = self.in_flight.iter().copied().chain(self.queue.iter()).collect();
        let (mut found, mut missing_inputs) = (Vec::new(), BTreeMap::new());
        while let Some(at) = open.pop() {
            let action = &self.synapses[at].action;
            // The fencing of a guest is a pseudo-action, but deletes its history.
            if action.element.kind != ElementKind::Pseudo || action.element.operation == "stonith" {
                found.push(action);
            }
            let followers = self.followers[at].iter().map(|&next| next as usize);
            for next in followers.filter(|&next| self.states[next].stage == Stage::Waiting) {
                let missing = missing_inputs.entry(next).or_insert(self.states[next].waiting);
                *missing -= 1;
                if *missing == 0 && !self.is_held_back(next) {
                    open.push(next);
                }
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Limits, Progress};
    use super::*;
    use crate::scheduler::graph::{CompactGraph, Step};

    /// Each step has a task, a node, a priority and inputs. Ids count from 0.
    fn transition(batch_limit: u32, steps: &[(&str, &str, i32, &[u32])]) -> Transition {
        let mut graph = CompactGraph::default();
        graph.header.batch_limit = batch_limit.to_string();
        for (id, &(task, node, priority, inputs)) in (0..).zip(steps) {
            let kind = if task == "stonith" { ElementKind::Cluster } else { ElementKind::Resource };
            graph.steps.push(Step::new(priority, Action::new(id, kind, task, task).on(node, node), inputs.to_vec()));
        }
        Transition::of(graph)
    }

    #[test]
    fn a_superseded_transition_only_notifies_of_what_it_has_begun() {
        let mut old = transition(
            0,
            &[
                ("stop", "a", 0, &[]),
                ("notify", "b", INFINITY, &[0]),
                ("start", "a", INFINITY, &[0]),
                ("notify", "b", INFINITY, &[2]),
            ],
        );
        old.pass(&Limits::default());
        old.supersede();
        assert_eq!(old.unfinished().iter().map(|action| action.element.id).collect::<Vec<_>>(), [0, 1]);
        old.confirm(0, false);
        assert_eq!(old.pass(&Limits::default()).fired, [1]);
    }

    #[test]
    fn other_transitions_use_up_limits_but_do_not_delay_fencing() {
        let one_job = Limits { default_max: 1, ..Limits::default() };
        let others = Occupancy::of([&Action::new(0, ElementKind::Resource, "start", "slow").on("a", "a")].into_iter());
        for (batch_limit, at_once) in [(0, vec![1, 2]), (1, vec![2])] {
            let mut new =
                transition(batch_limit, &[("start", "a", 0, &[]), ("start", "b", 0, &[]), ("stonith", "c", 0, &[])]);
            assert_eq!(new.pass_beside(&one_job, &others).fired, at_once);
            at_once.iter().for_each(|&id| new.confirm(id, false));
            assert_eq!(new.pass_beside(&one_job, &others).progress, Progress::Pending);
            assert_eq!(new.pass(&one_job).fired, [0]);
        }
    }
}
