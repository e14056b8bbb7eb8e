//! Counts the allocations of rings in memory in their steady state, and their bytes. Criterion's line `thrpt` has them
//! for each message at each member.

use benches::ring::Rings;
use criterion::measurement::{Measurement, ValueFormatter};
use criterion::{BenchmarkId, Criterion, SamplingMode, Throughput};
use stats_alloc::{INSTRUMENTED_SYSTEM, Stats, StatsAlloc};
use std::alloc::System;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const MESSAGES: u64 = 4000;

/// A counter of the allocator, which criterion reads in place of a clock.
#[derive(Clone, Copy)]
struct Counter {
    unit: &'static str,
    read: fn(Stats) -> usize,
}

const COUNTERS: [Counter; 2] = [
    Counter { unit: "calls", read: |stats| stats.allocations + stats.reallocations },
    Counter { unit: "bytes", read: |stats| stats.bytes_allocated },
];

impl Measurement for Counter {
    type Intermediate = usize;
    type Value = usize;

    fn start(&self) -> usize {
        (self.read)(ALLOCATOR.stats())
    }

    fn end(&self, start: usize) -> usize {
        self.start() - start
    }

    fn add(&self, a: &usize, b: &usize) -> usize {
        a + b
    }

    fn zero(&self) -> usize {
        0
    }

    fn to_f64(&self, count: &usize) -> f64 {
        *count as f64
    }

    fn formatter(&self) -> &dyn ValueFormatter {
        self
    }
}

impl ValueFormatter for Counter {
    fn scale_values(&self, _: f64, _: &mut [f64]) -> &'static str {
        self.unit
    }

    fn scale_throughputs(&self, _: f64, throughput: &Throughput, values: &mut [f64]) -> &'static str {
        if let Throughput::Elements(deliveries) = throughput {
            values.iter_mut().for_each(|value| *value /= *deliveries as f64);
        }
        "per delivery"
    }

    fn scale_for_machines(&self, _: &mut [f64]) -> &'static str {
        self.unit
    }
}

fn main() {
    for counter in COUNTERS {
        let mut criterion = Criterion::default()
            .with_measurement(counter)
            .sample_size(10)
            .warm_up_time(Duration::from_millis(100))
            .measurement_time(Duration::from_secs(1))
            .configure_from_args();
        let mut group = criterion.benchmark_group(format!("allocations/{}", counter.unit));
        group.sampling_mode(SamplingMode::Flat);
        for members in [3, 16] {
            group.throughput(Throughput::Elements(MESSAGES * members as u64));
            for size in [64, 1300, 40_000] {
                group.bench_function(BenchmarkId::new(format!("{members} members"), format!("{size} bytes")), |b| {
                    let (mut rings, payload) = (Rings::formed(members), vec![7; size]);
                    // Queues grow to their size first.
                    rings.order(MESSAGES, &payload);
                    b.iter(|| rings.order(MESSAGES, &payload));
                });
            }
        }
    }
}
