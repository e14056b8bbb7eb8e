//! Scheduling of generated clusters.

use benches::cluster::{Cluster, State};
use cib_core::xml::{Document, Limits};
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use policy_core::{Options, PlanContext, plan_transition};

fn schedule(c: &mut Criterion) {
    let mut group = c.benchmark_group("schedule");
    let (context, options) = (PlanContext::default(), Options::default());
    for (nodes, instances) in [(3, 100), (8, 500), (16, 2_000), (32, 5_000)] {
        group.throughput(Throughput::Elements(instances as u64));
        for (name, state) in State::ALL {
            let text = Cluster { nodes, instances, state }.write();
            let cib = Document::parse_with(&text, &Limits::file()).expect("the generator writes XML");
            group.bench_with_input(BenchmarkId::new(name, format!("{nodes}x{instances}")), &cib, |b, cib| {
                b.iter(|| plan_transition(cib, &context, &options).expect("a valid configuration"));
            });
        }
    }
    group.finish();
}

criterion_group!(name = all; config = Criterion::default().sample_size(10); targets = schedule);
criterion_main!(all);
