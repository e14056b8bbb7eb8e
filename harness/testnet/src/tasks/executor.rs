//! A tokio runtime that polls one task at a time.
//!
//! Stable tokio has no hook around a poll, and cannot skip a task. But a timer or a task belongs to the runtime that
//! is entered while it is created. So one poll can be given a second runtime, which stands still for a while.

use std::time::Duration;
use tokio::runtime::{self, Handle, Runtime, RuntimeMetrics};
use tokio::task::yield_now;
use tokio::time::{Instant, advance};

/// How far a first runtime's clock is ahead of the real one, at which a later runtime starts.
const HEAD_START: Duration = Duration::from_millis(1 << 30);
/// How far the milliseconds of two runtimes may be apart, and how many runtimes are built to find such a one.
const PHASE_NANOS: std::ops::RangeInclusive<u128> = 1..=10_000;
const TRIES: usize = 2000;

pub(super) struct Executor {
    pub(super) runtime: Runtime,
    pub(super) metrics: RuntimeMetrics,
    /// The instant from which its timers count whole milliseconds.
    start: Instant,
}

impl Executor {
    fn build(seed: u64) -> Self {
        let mut builder = runtime::Builder::new_current_thread();
        #[cfg(tokio_unstable)]
        builder.rng_seed(runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
        #[cfg(not(tokio_unstable))]
        let _ = seed;
        let runtime = builder.enable_time().start_paused(true).event_interval(1).build();
        let runtime = runtime.expect("a runtime without sockets needs nothing of the system");
        Executor { metrics: runtime.metrics(), start: clock(&runtime), runtime }
    }

    pub(super) fn new(seed: u64) -> Self {
        let executor = Executor::build(seed);
        executor.runtime.block_on(advance(HEAD_START));
        executor
    }

    /// A second runtime, whose clock is `ahead` of this one's.
    ///
    /// A runtime rounds deadlines to milliseconds from its start in real time, which cannot be set. For runs to repeat,
    /// this takes one that rounds almost as the first does.
    pub(super) fn sibling(&self, ahead: Duration, seed: u64) -> Self {
        let is_in_phase = |it: &Executor| PHASE_NANOS.contains(&((it.start - self.start).as_nanos() % 1_000_000));
        let sibling = (0..TRIES).map(|_| Executor::build(seed)).find(is_in_phase);
        let sibling = sibling.unwrap_or_else(|| Executor::build(seed));
        sibling.runtime.block_on(advance(clock(&self.runtime) + ahead - sibling.start));
        sibling
    }

    /// How far its clock is behind that of another.
    pub(super) fn behind(&self, other: &Executor) -> Duration {
        clock(&other.runtime) - clock(&self.runtime)
    }

    /// How many tasks were woken from outside the runtime.
    pub(super) fn woken(&self) -> usize {
        self.metrics.global_queue_depth()
    }
}

fn clock(runtime: &Runtime) -> Instant {
    let _inside = runtime.enter();
    Instant::now()
}

/// Runs tasks inside a runtime's `block_on`, and numbers their polls.
pub(super) struct Poller<'a> {
    /// The runtime that gets new timers and tasks.
    pub(super) home: &'a Executor,
    /// The poll whose timers and tasks go to another runtime.
    pub(super) diverted: Option<(u32, &'a Handle)>,
    pub(super) polls: u32,
    /// The polls that have spawned a task.
    pub(super) spawning: Vec<u32>,
}

impl Poller<'_> {
    /// Runs the next task, and then fires the timers that are due.
    async fn poll(&mut self) {
        let diverted = self.diverted.filter(|(poll, _)| *poll == self.polls);
        let _inside = diverted.map_or(self.home.runtime.handle(), |(_, handle)| handle).enter();
        let tasks = self.home.metrics.num_alive_tasks();
        yield_now().await;
        if self.home.metrics.num_alive_tasks() > tasks {
            self.spawning.push(self.polls);
        }
    }

    /// Advances the clock if time has `passed`, and runs the tasks that were woken inside the runtime before. An empty
    /// task marks the end of their queue.
    pub(super) async fn run_queue(&mut self, passed: Duration) {
        let end = tokio::spawn(async {});
        if passed.is_zero() {
            self.poll().await
        } else {
            advance(passed).await
        }
        while !end.is_finished() {
            self.polls += 1;
            self.poll().await;
        }
    }

    /// Runs the tasks that are ready, and returns whether there were any.
    pub(super) async fn run_round(&mut self, executor: &Executor) -> bool {
        let before = self.polls;
        self.run_queue(Duration::ZERO).await;
        for _ in 0..executor.woken() {
            self.poll().await;
            self.polls += 1;
        }
        self.polls > before
    }
}
