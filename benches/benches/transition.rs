//! Carrying out a graph: all that the coordinator computes between its first action and its last, when nodes confirm
//! one action after the other.

use benches::cluster::{Cluster, State};
use cib_core::xml::{Document, Limits as Size};
use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use policy_core::Options;
use policy_core::coordinator::transition::{Limits, Transition};
use std::collections::VecDeque;

fn carry_out(mut transition: Transition) -> usize {
    let limits = Limits::default();
    let (mut running, mut confirmed) = (VecDeque::new(), 0);
    loop {
        let fired = transition.pass(&limits).fired;
        let idle = fired.is_empty();
        running.extend(fired.into_iter().filter(|&id| transition.is_in_flight(id)));
        if idle {
            let Some(id) = running.pop_front() else { return confirmed };
            transition.confirm(id, false);
            confirmed += 1;
        }
    }
}

fn transition(c: &mut Criterion) {
    let mut group = c.benchmark_group("transition");
    for (nodes, instances) in [(8, 500), (32, 4_000)] {
        let text = Cluster { nodes, instances, state: State::AllStopped }.write();
        let cib = Document::parse_with(&text, &Size::file()).expect("the generator writes XML");
        let graph = policy_core::pacemaker::schedule(&cib, &Options::default()).expect("a valid configuration").graph;
        let whole = Transition::new(graph);
        let actions = whole.unconfirmed().count();
        group.throughput(Throughput::Elements(actions as u64));
        group.bench_function(BenchmarkId::new("all-stopped", format!("{actions} actions")), |b| {
            b.iter_batched(|| whole.clone(), carry_out, BatchSize::LargeInput);
        });
    }
    group.finish();
}

criterion_group!(name = all; config = Criterion::default().sample_size(10); targets = transition);
criterion_main!(all);
