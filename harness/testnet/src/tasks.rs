//! The tokio runtime of a simulated process, whose clock shows the node's time.
//!
//! A runtime does not tell when its next timer is due, so it has to be polled. That is done as rarely as its timers
//! allow. Nor does it tell which tasks have run, so it is made to run one at a time, and these polls are counted.

#![allow(unexpected_cfgs, reason = "users set `tokio_unstable`")]

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use tokio::runtime::{self, Runtime, RuntimeMetrics};
use tokio::task::{JoinHandle, yield_now};

/// How late a timer can be.
pub const TICK: Duration = Duration::from_millis(10);
/// Or by this part of its length.
const PART: u32 = 100;
/// How often the runtime looks for tasks that can continue, in one run. Each time it runs all that it finds.
const POLL_ROUNDS: usize = 32;
/// Whether a seed decides tokio's random choices, such as the branch of a `select!`.
pub const IS_SEEDED: bool = cfg!(tokio_unstable);

/// A program.
pub type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A waker that records that it was woken.
struct FlagWaker(Arc<AtomicBool>, Waker);

impl Wake for FlagWaker {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
        self.1.wake_by_ref();
    }
}

/// When to try timers again that were set at `last_run` or before.
fn next_try(now: Duration, last_run: Duration) -> Duration {
    now + TICK.max(now.saturating_sub(last_run) / PART)
}

/// Runs the tasks that were woken inside the runtime, and returns their number. `first` must yield once.
///
/// Each yield runs one task, and then fires the timers that are due. An empty task marks the end of the queue.
async fn run_queue(first: impl Future<Output = ()>) -> u64 {
    let (end, mut polls) = (tokio::spawn(async {}), 0);
    first.await;
    while !end.is_finished() {
        polls += 1;
        yield_now().await;
    }
    polls
}

/// The runtime, and the programs on it.
pub struct Tasks {
    runtime: Runtime,
    metrics: RuntimeMetrics,
    programs: Vec<JoinHandle<()>>,
    /// One of them can continue.
    woken: Arc<AtomicBool>,
    /// There are other tasks. If a timer wakes one of those, that shows only when it has run.
    others: bool,
    /// What the runtime's clock shows.
    time: Duration,
    /// When a task last ran. No timer is younger.
    last_run: Duration,
    /// When to try the timers again.
    pub due: Duration,
    /// What a program has panicked with.
    pub panic: Option<String>,
}

impl Tasks {
    /// Starts a runtime whose clock shows `now`. The seed has an effect only if [`IS_SEEDED`].
    pub fn new(programs: impl Iterator<Item = Task>, now: Duration, seed: u64) -> Tasks {
        let mut builder = runtime::Builder::new_current_thread();
        #[cfg(tokio_unstable)]
        builder.rng_seed(runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
        #[cfg(not(tokio_unstable))]
        let _ = seed;
        let runtime = builder.enable_time().start_paused(true).event_interval(1).build();
        let runtime = runtime.expect("a runtime without sockets needs nothing of the system");
        let handle = runtime.handle().clone();
        let mut tasks = Tasks {
            metrics: runtime.metrics(),
            runtime,
            programs: Vec::new(),
            woken: Arc::new(AtomicBool::new(true)),
            others: true,
            time: now,
            last_run: now,
            due: now,
            panic: None,
        };
        // A program may begin tasks before its first await.
        let _inside = handle.enter();
        programs.for_each(|program| tasks.spawn(program));
        tasks
    }

    /// Adds a program, which begins in the next [`run`](Self::run).
    pub fn spawn(&mut self, mut program: Task) {
        let woken = self.woken.clone();
        woken.store(true, Ordering::Relaxed);
        self.programs.push(self.runtime.spawn(async move {
            let task = std::future::poll_fn(|context| Poll::Ready(context.waker().clone())).await;
            let waker = Arc::new(FlagWaker(woken, task)).into();
            std::future::poll_fn(|_| program.as_mut().poll(&mut Context::from_waker(&waker))).await
        }));
    }

    /// Runs the ready tasks, and returns whether there were any.
    pub fn run(&mut self, now: Duration) -> bool {
        if now < self.due && !self.is_woken() {
            return false;
        }
        let passed = now.saturating_sub(std::mem::replace(&mut self.time, now));
        let polls = self.runtime.block_on(self.run_ready(passed));
        if polls > 0 {
            self.reap();
            (self.last_run, self.others) = (now, self.metrics.num_alive_tasks() > self.programs.len());
        }
        self.due = next_try(now, self.last_run);
        polls > 0
    }

    /// Returns the number of polls. Tasks whose timers have expired come first, as in a process that resumes after a
    /// pause: nothing has told it yet what has happened in the meantime.
    async fn run_ready(&self, passed: Duration) -> u64 {
        let mut polls = if passed.is_zero() { 0 } else { run_queue(tokio::time::advance(passed)).await };
        if polls == 0 && self.are_asleep() {
            return 0;
        }
        for _ in 0..POLL_ROUNDS {
            self.woken.store(false, Ordering::Relaxed);
            let (inside, outside) = (run_queue(yield_now()).await, self.metrics.global_queue_depth() as u64);
            if inside + outside == 0 {
                break;
            }
            for _ in 0..outside {
                yield_now().await;
            }
            polls += inside + outside;
        }
        polls
    }

    /// Whether a program can continue, or anything outside the runtime has woken a task.
    pub fn is_woken(&self) -> bool {
        self.woken.load(Ordering::Relaxed) || self.metrics.global_queue_depth() > 0
    }

    /// Whether all that can wake a task is noted, and nothing has.
    pub fn are_asleep(&self) -> bool {
        !self.others && !self.is_woken()
    }

    /// Tries the timers of [sleeping](Self::are_asleep) tasks from `now` on, as often as that is due before `end`,
    /// until one wakes a task. Returns the time of the last try.
    pub fn poll_timers(&mut self, now: Duration, end: Duration) -> Duration {
        self.due = now;
        self.runtime.block_on(async {
            loop {
                let passed = self.due.saturating_sub(std::mem::replace(&mut self.time, self.due));
                tokio::time::advance(passed).await;
                if self.woken.load(Ordering::Relaxed) {
                    break;
                }
                self.due = next_try(self.time, self.last_run);
                if self.due >= end {
                    break;
                }
            }
        });
        self.time
    }

    fn reap(&mut self) {
        for ended in self.programs.extract_if(.., |program| program.is_finished()) {
            let Some(panic) = self.runtime.block_on(ended).err().and_then(|error| error.try_into_panic().ok()) else {
                continue;
            };
            let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
            self.panic = text.or_else(|| panic.downcast_ref().cloned()).or_else(|| Some("it panicked".to_owned()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ms;
    use std::sync::Mutex;
    use tokio::sync::oneshot;
    use tokio::time::sleep;

    fn start(program: impl Future<Output = ()> + Send + 'static, seed: u64) -> Tasks {
        let mut tasks = Tasks::new([Box::pin(program) as Task].into_iter(), ms(0), seed);
        assert!(tasks.run(ms(0)));
        tasks
    }

    #[test]
    fn a_run_says_whether_a_spawned_task_has_run() {
        let (sender, receiver) = oneshot::channel();
        let task = async {
            sleep(ms(95)).await;
            receiver.await.unwrap();
            sleep(ms(995)).await;
        };
        let mut tasks = start(async { drop(tokio::spawn(task)) }, 0);
        let mut runs = |from, to| Vec::from_iter((from..to).step_by(10).filter(|&time| tasks.run(ms(time))));
        assert_eq!(runs(0, 500), [100]);
        sender.send(()).unwrap();
        assert_eq!(runs(500, 2000), [500, 1500]);
    }

    #[test]
    fn tasks_that_always_yield_let_time_pass_and_others_run() {
        let ((sender, receiver), (done, mut is_done)) = (oneshot::channel(), oneshot::channel());
        let program = async {
            tokio::spawn(async { done.send(receiver.await) });
            tokio::spawn(async {
                loop {
                    yield_now().await;
                }
            });
        };
        let mut tasks = start(program, 0);
        sender.send(7).unwrap();
        assert!(tasks.run(ms(0)) && is_done.try_recv() == Ok(Ok(7)));
        assert!(!tasks.run(ms(0)) && tasks.run(TICK));
    }

    #[test]
    fn a_seed_decides_the_branches_of_select_if_tokio_allows_it() {
        let branches = |seed| {
            let taken = Arc::new(Mutex::new(Vec::new()));
            let record = taken.clone();
            let program = async move {
                for _ in 0..100 {
                    let branch = tokio::select! { () = async {} => 0, () = async {} => 1 };
                    record.lock().unwrap().push(branch);
                }
            };
            start(program, seed);
            taken.lock().unwrap().clone()
        };
        assert_eq!(branches(1) == branches(1), IS_SEEDED);
        assert_ne!(branches(1), branches(2));
    }
}
