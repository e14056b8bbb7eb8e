//! Rings of several sizes in memory: messages ordered and delivered everywhere, and re-formation.

use benches::ring::Rings;
use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};

const MESSAGES: u64 = 2000;

fn ordering(c: &mut Criterion) {
    let mut group = c.benchmark_group("ring/order");
    for members in [3, 5, 16, 64] {
        for size in [64usize, 1600] {
            let payload = vec![7u8; size];
            // A fresh ring for each round, whose queues have grown to their size.
            let warm = || {
                let mut rings = Rings::formed(members);
                rings.order(MESSAGES, &payload);
                rings
            };
            group.throughput(Throughput::Elements(MESSAGES));
            let id = BenchmarkId::new(format!("{members} members"), format!("{size} bytes"));
            group.bench_function(id, |b| {
                b.iter_batched_ref(warm, |rings| rings.order(MESSAGES, &payload), BatchSize::PerIteration)
            });
        }
    }
    group.finish();
}

fn forming(c: &mut Criterion) {
    let mut group = c.benchmark_group("ring/form");
    for members in [3usize, 5, 16, 64] {
        group.bench_function(BenchmarkId::new("after a crash", members), |b| {
            b.iter_batched_ref(
                || Rings::formed(members),
                |rings| {
                    rings.crash_last();
                    rings.until_formed();
                },
                BatchSize::LargeInput,
            );
        });
    }
    group.finish();
}

criterion_group!(name = ring; config = Criterion::default().sample_size(10); targets = ordering, forming);
criterion_main!(ring);
