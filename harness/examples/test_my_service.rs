//! A test of your own service under crashes, partitions, pauses and slow disks, with your own rule. It needs no
//! network, no machine and no tokio: `harness = { path = "../metronome/harness", default-features = false, features =
//! ["sim"] }`.
//!
//! `cargo test --example test_my_service`

use agents::native::{Agent, Context, Progress};
use agents::standard::ExitStatus;
use harness::sim::{Faults, Simulation, World};
use std::sync::{Arc, Mutex};

/// The database that all nodes write to. It keeps the writer of each entry, by the number of its start.
#[derive(Default)]
struct Ledger(Mutex<Vec<u64>>);

/// The service, which writes as long as it is started. Two that write at the same time destroy the ledger.
struct Writer {
    ledger: Arc<Ledger>,
    start: Option<u64>,
}

impl Agent for Writer {
    fn start(&mut self, _: &Context<'_>) -> Progress {
        let mut entries = self.ledger.0.lock().unwrap();
        let start = *self.start.get_or_insert(entries.last().map_or(1, |last| last + 1));
        entries.push(start);
        ExitStatus::OK.into()
    }

    fn stop(&mut self, _: &Context<'_>) -> Progress {
        self.start = None;
        ExitStatus::OK.into()
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        let Some(start) = self.start else { return ExitStatus::NOT_RUNNING.into() };
        self.ledger.0.lock().unwrap().push(start);
        ExitStatus::OK.into()
    }
}

/// The rule: no writer writes after a later one has begun.
fn nobody_writes_late(world: &World<'_>) -> bool {
    world.shared::<Ledger>().0.lock().unwrap().is_sorted()
}

fn writer_under_faults(seeds: u64) {
    Simulation::builder(1)
        .nodes(&["n1", "n2", "n3"])
        .configure("primitive writer ocf:my:Writer op monitor interval=5s\n")
        .configure("primitive switch stonith:fence_dummy params pcmk_host_list=\"n1 n2 n3\"\n")
        .shared(Ledger::default)
        .agent("my", "Writer", |place| Writer { ledger: place.shared(), start: None })
        .faults(&Faults::standard())
        .always(nobody_writes_late)
        .finally(|world| world.runs_on("writer").len() == 1)
        .seeds(seeds)
        .test();
}

#[test]
fn the_ledger_stays_whole() {
    writer_under_faults(10);
}

fn main() {
    writer_under_faults(3);
    println!("The ledger stayed whole.");
}
