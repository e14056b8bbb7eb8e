//! Throughput and latency in a closed loop: each client sends a write when its previous one is acknowledged.

use crate::Result;
use crate::cluster::Cluster;
use crate::grpc::Client;
use crate::report::{Metric, milliseconds, quantile};
use std::ops::Range;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub(crate) clients: usize,
    /// How many members the clients are spread over, starting with the leader.
    pub(crate) members: usize,
}

/// Measures for `duration`, after a warm-up of a quarter of that. Any failed write is an error.
pub(crate) async fn measure(cluster: &Cluster, load: Load, duration: Duration) -> Result<Vec<(Metric, f64)>> {
    let start = Instant::now() + duration / 4;
    let mut tasks = JoinSet::new();
    for index in 0..load.clients {
        let client = cluster.clients[index % load.members].clone();
        tasks.spawn(write(client, (index..).step_by(load.clients), start..start + duration));
    }
    let mut latencies = Vec::new();
    while let Some(result) = tasks.join_next().await {
        latencies.extend(result??);
    }
    if latencies.is_empty() {
        return Err("no write began during the measurement: raise --duration-ms".into());
    }
    Ok(vec![
        (Metric::Rate, latencies.len() as f64 / duration.as_secs_f64()),
        (Metric::P50, quantile(&latencies, 0.5)),
        (Metric::P99, quantile(&latencies, 0.99)),
    ])
}

/// Returns the latencies in milliseconds of the writes that began within `window`.
async fn write(client: Client, keys: impl Iterator<Item = usize>, window: Range<Instant>) -> Result<Vec<f64>> {
    let mut latencies = Vec::new();
    for key in keys {
        let sent = Instant::now();
        if sent >= window.end {
            break;
        }
        client.put(key).await?;
        if sent >= window.start {
            latencies.push(milliseconds(sent.elapsed()));
        }
    }
    Ok(latencies)
}
