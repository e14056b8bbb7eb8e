//! The transition starts exactly what a walk over the whole graph would start, in the same order ([CT-5.4], [CT-5.5],
//! [CT-5.7]).

use policy_core::coordinator::transition::{Completion, INFINITY, Limits, LoadMode, NodeLimit, Transition};
use policy_core::scheduler::graph::{Action, ElementKind, Graph, Synapse};
use proptest::prelude::*;
use std::collections::BTreeMap;

const NODES: [&str; 4] = ["a", "b", "c", "d"];

#[derive(Clone, Default)]
struct State {
    executed: bool,
    confirmed: bool,
    failed: bool,
    waiting: usize,
}

/// A naive implementation of the rules.
struct Walk {
    graph: Graph,
    states: Vec<State>,
    aborted: i32,
    batch: i64,
    migrations: usize,
}

impl Walk {
    fn new(graph: Graph, batch: i64, migrations: usize) -> Self {
        let states = graph.synapses.iter().map(|s| State { waiting: s.inputs.len(), ..State::default() }).collect();
        Walk { graph, states, aborted: 0, batch, migrations }
    }

    fn in_flight(&self) -> Vec<usize> {
        let is_in_flight = |s: &State| s.executed && !s.confirmed && !s.failed;
        (0..self.states.len()).filter(|&i| is_in_flight(&self.states[i])).collect()
    }

    fn pass(&mut self, limits: &Limits) -> Vec<u32> {
        let batch = limits.batch(self.batch);
        let mut fired = Vec::new();
        for i in 0..self.states.len() {
            if batch > 0 && self.in_flight().len() as i64 >= batch {
                break;
            }
            let State { executed, confirmed, failed, waiting } = self.states[i];
            if executed || confirmed || failed || waiting > 0 || !self.may_start(i, limits) {
                continue;
            }
            self.states[i].executed = true;
            fired.push(i as u32);
            if self.graph.synapses[i].action.element.kind == ElementKind::Pseudo {
                self.end(i, false, false);
            }
        }
        fired
    }

    fn may_start(&self, i: usize, limits: &Limits) -> bool {
        let Synapse { action, priority, .. } = &self.graph.synapses[i];
        let all = || {
            self.graph.synapses.iter().zip(&self.states).filter(|(s, _)| s.action.element.kind == ElementKind::Resource)
        };
        match action.element.kind {
            ElementKind::Pseudo => true,
            _ if *priority < self.aborted => false,
            ElementKind::Cluster if action.element.operation == "do_shutdown" => !all().any(|(s, state)| {
                let open = state.executed || (state.waiting == 0 && s.priority >= self.aborted);
                s.action.receiver() == action.receiver() && open && !state.confirmed && !state.failed
            }),
            ElementKind::Cluster => true,
            ElementKind::Resource => loads(action).iter().all(|node| {
                let here = all().filter(|(s, t)| t.executed && !t.confirmed && !t.failed && !s.action.no_wait());
                let here: Vec<_> = here.filter(|(s, _)| loads(&s.action).contains(node)).collect();
                let moves = here.iter().filter(|(s, _)| s.action.is_migration()).count();
                here.len() < limits.jobs(node) && (!action.is_migration() || moves < self.migrations)
            }),
        }
    }

    fn end(&mut self, i: usize, failed: bool, lost: bool) {
        if self.states[i].confirmed || self.states[i].failed {
            return;
        }
        match lost {
            true => self.states[i].failed = true,
            false => (self.states[i].executed, self.states[i].confirmed) = (true, true),
        }
        for (f, state) in self.states.iter_mut().enumerate() {
            let synapse = &self.graph.synapses[f];
            let waits = synapse.inputs.iter().any(|input| input.id as usize == i);
            let open = !(state.executed || state.confirmed || state.failed);
            if waits && open && (!(failed || lost) || synapse.priority == INFINITY) {
                state.waiting -= 1;
            }
        }
    }
}

fn loads(action: &Action) -> Vec<&str> {
    match action.is_migration() {
        true => [action.meta("migrate_source"), action.meta("migrate_target")].into_iter().flatten().collect(),
        false => action.receiver().into_iter().collect(),
    }
}

/// What an action does, its two nodes, its priority, and the actions that it waits for.
type Row = (u8, usize, usize, usize, Vec<usize>);

fn graph(rows: &[Row]) -> Graph {
    let action = |i: usize| {
        let (what, node, other, ..) = rows[i];
        let (kind, operation) = match what {
            0 => (ElementKind::Pseudo, "running"),
            1 => (ElementKind::Cluster, "do_shutdown"),
            2 => (ElementKind::Cluster, "stonith"),
            3 | 4 => (ElementKind::Resource, "migrate_to"),
            5 => (ElementKind::Resource, "cancel"),
            _ => (ElementKind::Resource, "start"),
        };
        let mut action =
            Action::new(i as u32, kind, operation, &format!("r{i}_{operation}_0")).on(NODES[node], NODES[node]);
        match operation {
            "migrate_to" => {
                action.attributes.push(("CRM_meta_migrate_source".into(), NODES[node].into()));
                action.attributes.push(("CRM_meta_migrate_target".into(), NODES[(node + 1 + other % 3) % 4].into()));
            }
            "cancel" => action.attributes.push(("CRM_meta_op_no_wait".into(), "true".into())),
            _ => {}
        }
        action
    };
    // An action waits only for those that are before it in another order than that of the graph, so there are no
    // cycles.
    let rank = |i: usize| (i * 7) % rows.len().max(1);
    let inputs = |i: usize| {
        let mut all: Vec<usize> = rows[i].4.iter().map(|j| j % rows.len()).filter(|&j| rank(j) < rank(i)).collect();
        all.sort_unstable();
        all.dedup();
        all.into_iter().map(|j| action(j).element).collect()
    };
    let synapse = |i: usize| Synapse {
        id: i as u32,
        priority: [0, 0, 0, 100, INFINITY][rows[i].3],
        inputs: inputs(i),
        action: action(i),
    };
    Graph { synapses: (0..rows.len()).map(synapse).collect(), ..Graph::default() }
}

fn limits() -> impl Strategy<Value = Limits> {
    let mode = prop::sample::select(vec![LoadMode::Negligible, LoadMode::Medium, LoadMode::High, LoadMode::Extreme]);
    let nodes = prop::collection::btree_map(prop::sample::select(&NODES[..]), (mode, 1..6usize), 0..3);
    (nodes, 2..6usize).prop_map(|(nodes, default_max)| {
        let limit = |(name, (mode, max)): (&str, _)| (name.to_owned(), NodeLimit { mode, max });
        Limits { nodes: nodes.into_iter().map(limit).collect::<BTreeMap<_, _>>(), default_max, active: 8 }
    })
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(256))]

    #[test]
    fn a_transition_starts_what_a_walk_over_its_graph_finds(
        rows in prop::collection::vec(
            (0..9u8, 0..4usize, 0..3usize, 0..5usize, prop::collection::vec(0..40usize, 0..4)),
            1..40,
        ),
        batch in prop::sample::select(vec![0, 0, 1, 3]),
        migrations in 0..3usize,
        events in prop::collection::vec((0..20u8, any::<prop::sample::Index>(), limits()), 1..80),
    ) {
        let mut graph = graph(&rows);
        graph.header.batch_limit = batch.to_string();
        graph.header.migration_limit = Some(migrations.to_string());
        let mut walk = Walk::new(graph.clone(), batch, if migrations == 0 { usize::MAX } else { migrations });
        let mut transition = Transition::new(graph);
        let mut limits = Limits::default();
        for (event, which, others) in events {
            for _ in 0..2 {
                let fired = transition.pass(&limits).fired;
                prop_assert_eq!(&fired, &walk.pass(&limits));
                for id in fired {
                    if walk.graph.synapses[id as usize].action.no_wait() {
                        transition.confirm(id, false);
                        walk.end(id as usize, false, false);
                    }
                }
            }
            let in_flight = walk.in_flight();
            prop_assert_eq!(transition.in_flight().count(), in_flight.len());
            let any = which.index(rows.len());
            let (i, failed, lost) = match event {
                0 => (any, false, false),
                1 => (any, true, true),
                2 => {
                    let priority = [1, 101, INFINITY][which.index(3)];
                    transition.abort(priority, Completion::Restart, "test");
                    // A graph that is complete cannot be aborted any more.
                    walk.aborted = if transition.is_complete() { walk.aborted } else { walk.aborted.max(priority) };
                    continue;
                }
                3 | 4 => {
                    limits = others;
                    continue;
                }
                _ if in_flight.is_empty() => continue,
                _ => (in_flight[which.index(in_flight.len())], event == 5, event == 6),
            };
            match lost {
                true => transition.fail(i as u32),
                false => transition.confirm(i as u32, failed),
            }
            walk.end(i, failed, lost);
        }
    }
}
