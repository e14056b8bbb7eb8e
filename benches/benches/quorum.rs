//! One decision of the quorum calculator, for a majority and for an even split.

use criterion::{Criterion, criterion_group, criterion_main};
use std::hint::black_box;
use totem_core::{NodeId, Quorum, TieBreaker};

fn decide(c: &mut Criterion) {
    for nodes in [4, 32, 256] {
        let quorum = Quorum::new((1..=nodes).map(NodeId)).tie_breaker(TieBreaker::Lowest);
        let mut group = c.benchmark_group(format!("quorum-{nodes}"));
        for (name, present) in [("majority", nodes / 2 + 1), ("tie", nodes / 2)] {
            group.bench_function(name, |b| b.iter(|| black_box(&quorum).decide((1..=present).map(NodeId))));
        }
    }
}

criterion_group!(quorum, decide);
criterion_main!(quorum);
