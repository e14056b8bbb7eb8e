//! Both sides as benchmarks of criterion, which keeps baselines. In one round each client has one command carried out.

use bytes::Bytes;
use criterion::{BenchmarkId, Criterion, SamplingMode, Throughput};
use std::cell::LazyCell;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use crate::{CLIENTS, SIZES, raft, three};

/// The time until all clients are done.
fn time(runtime: &Runtime, clients: impl Iterator<Item: Future<Output = ()> + Send + 'static>) -> Duration {
    let begun = Instant::now();
    runtime.block_on(async { clients.collect::<JoinSet<()>>().join_all().await });
    begun.elapsed()
}

pub(crate) fn with_criterion() {
    let runtime = Runtime::new().expect("a runtime");
    let states = LazyCell::new(|| runtime.block_on(three()));
    let rafts = LazyCell::new(|| runtime.block_on(raft::three()));
    let mut criterion = Criterion::default().sample_size(10).configure_from_args();
    let mut group = criterion.benchmark_group("replicated");
    group.sampling_mode(SamplingMode::Flat);
    for (size, clients) in SIZES.into_iter().flat_map(|size| CLIENTS.map(|clients| (size, clients))) {
        let (payload, load) = (Bytes::from(vec![7; size]), format!("{size} bytes, {clients} clients"));
        group.throughput(Throughput::Elements(clients as u64));
        group.bench_function(BenchmarkId::new("fleet", &load), |b| {
            let inputs = states.iter().cycle().take(clients).map(|state| (state.clone(), payload.clone()));
            b.iter_custom(|rounds| {
                let clients = inputs.clone().map(|(state, payload)| async move {
                    for _ in 0..rounds {
                        std::assert_matches!(state.command(payload.clone()).await, Ok(_));
                    }
                });
                time(&runtime, clients)
            });
        });
        group.bench_function(BenchmarkId::new("openraft", &load), |b| {
            let inputs = std::iter::repeat_n((rafts[0].clone(), payload.clone()), clients);
            b.iter_custom(|rounds| {
                let clients = inputs.clone().map(|(leader, payload)| async move {
                    for _ in 0..rounds {
                        leader.client_write(raft::Command(payload.clone())).await.expect("it leads");
                    }
                });
                time(&runtime, clients)
            });
        });
    }
}
