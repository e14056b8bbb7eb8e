//! Commands per second and their latency for a replicated state: `harness::fleet` beside `openraft`, each with three
//! members in this process that speak over loopback, both with the state in memory, in turns.
//!
//! `cargo bench -p benches --features openraft --bench replicated` takes criterion's options. With `-- --seconds 2` it
//! prints a table of both sides with their latencies, and with `-- --only fleet` or `openraft` of one.

mod raft;
mod sampled;

use bytes::Bytes;
use harness_fleet::{Config, Context, Fleet, Replicated, Snapshot, State};
use std::future::Future;
use std::net::UdpSocket;
use std::time::{Duration, Instant};

/// Commands under way at the same time, from as many tasks: one shows the latency, many show the throughput.
const CLIENTS: [usize; 3] = [1, 64, 1024];
const SIZES: [usize; 2] = [64, 1000];

/// Counts commands, and keeps the last one.
#[derive(Default)]
struct Last(u64, Bytes);

impl State for Last {
    fn apply(&mut self, command: Bytes, _: &Context) -> Result<Bytes, Bytes> {
        (self.0, self.1) = (self.0 + 1, command);
        Ok(Bytes::copy_from_slice(&self.0.to_le_bytes()))
    }

    fn snapshot(&self) -> Snapshot {
        [&self.0.to_le_bytes()[..], &self.1].concat().into()
    }

    fn restore(&mut self, mut snapshot: Bytes) -> Result<(), String> {
        let count = snapshot.split_to(8.min(snapshot.len()));
        self.0 = u64::from_le_bytes(count[..].try_into().map_err(|_| "too short")?);
        self.1 = snapshot;
        Ok(())
    }
}

/// What one side did.
struct Measured {
    per_second: f64,
    median: Duration,
    slowest: Duration,
}

/// Lets as many tasks as `clients` send one command after the other.
async fn measure<F, R>(clients: usize, time: Duration, command: impl Fn(usize) -> F) -> Measured
where
    F: FnMut() -> R + Send + 'static,
    R: Future<Output = ()> + Send + 'static,
{
    let warm = Instant::now() + time / 4;
    let end = warm + time;
    let tasks: Vec<_> = (0..clients)
        .map(|client| {
            let mut send = command(client);
            tokio::spawn(async move {
                let mut latencies = Vec::new();
                loop {
                    let begun = Instant::now();
                    if begun >= end {
                        return latencies;
                    }
                    send().await;
                    if begun >= warm {
                        latencies.push(begun.elapsed());
                    }
                }
            })
        })
        .collect();
    let mut latencies = Vec::new();
    for task in tasks {
        latencies.extend(task.await.expect("no client fails"));
    }
    latencies.sort_unstable();
    let at = |part: f64| latencies.get((latencies.len() as f64 * part) as usize).copied().unwrap_or_default();
    Measured { per_second: latencies.len() as f64 / time.as_secs_f64(), median: at(0.5), slowest: at(0.99) }
}

async fn three() -> Vec<Replicated<Last>> {
    // Ports that are free now.
    let sockets = [(); 3].map(|()| UdpSocket::bind("127.0.0.1:0").expect("a port"));
    let ports = sockets.each_ref().map(|socket| socket.local_addr().expect("bound").to_string());
    drop(sockets);
    let members = ["n1", "n2", "n3"].into_iter().zip(ports);
    let mut states = Vec::new();
    for name in ["n1", "n2", "n3"] {
        let fleet = Fleet::join(Config::new(name).members(members.clone()).in_memory()).await.expect("joins");
        states.push(fleet.replicated("last", Last::default()).await.expect("registers"));
    }
    for state in &states {
        while state.command("begin").await.is_err() {}
    }
    states
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let value = |name: &str| arguments.iter().position(|a| a == name).and_then(|at| arguments.get(at + 1));
    let seconds = value("--seconds").map_or(2.0, |text| text.parse().expect("a number of seconds"));
    let only = value("--only").map(String::as_str);
    if only.or(value("--seconds").map(String::as_str)).is_none() {
        return sampled::with_criterion();
    }
    // cargo test runs benchmarks too: then it is enough that everything works.
    let time = Duration::from_secs_f64(if arguments.iter().any(|a| a == "--bench") { seconds } else { 0.05 });
    tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime").block_on(async {
        let states = if only == Some("openraft") { Vec::new() } else { three().await };
        let rafts = if only == Some("fleet") { Vec::new() } else { raft::three().await };
        println!(
            "bytes  clients  at |  fleet: commands/s  median     99 % |  openraft: commands/s  median     99 % | \
            commands  latency"
        );
        // A fleet's clients are at all three members, and then at one, as those of openraft always are.
        for (members, size) in [3, 1].into_iter().flat_map(|members| SIZES.map(|size| (members, size))) {
            let payload = Bytes::from(vec![7; size]);
            for clients in CLIENTS.into_iter().filter(|clients| members == 3 || *clients > 1) {
                let ours = measure(clients, time, |client| {
                    let (state, payload) = (states[client % members].clone(), payload.clone());
                    move || {
                        let (state, payload) = (state.clone(), payload.clone());
                        async move { std::assert_matches!(state.command(payload).await, Ok(_)) }
                    }
                });
                let ours = if only == Some("openraft") { None } else { Some(ours.await) };
                let theirs = measure(clients, time, |_| {
                    // Its leader alone does, and the clients are where it is.
                    let (leader, payload) = (rafts[0].clone(), payload.clone());
                    move || {
                        let (leader, payload) = (leader.clone(), payload.clone());
                        async move { drop(leader.client_write(raft::Command(payload)).await.expect("it leads")) }
                    }
                });
                let theirs = if only == Some("fleet") { None } else { Some(theirs.await) };
                let show = |side: &Option<Measured>| match side {
                    Some(m) => format!("{:>11.0} {:>8.3?} {:>8.3?}", m.per_second, m.median, m.slowest),
                    None => "-".to_owned(),
                };
                let ratios = match (&ours, &theirs) {
                    (Some(a), Some(b)) => format!(
                        "{:.2} times  {:.2} times",
                        a.per_second / b.per_second,
                        a.median.as_secs_f64() / b.median.as_secs_f64()
                    ),
                    _ => String::new(),
                };
                println!("{size:>5}  {clients:>7}  {members:>2} | {} | {} | {ratios}", show(&ours), show(&theirs));
            }
        }
    });
}
