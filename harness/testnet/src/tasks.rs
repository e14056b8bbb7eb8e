//! The tokio runtime of a simulated process, whose clock shows the node's time.
//!
//! A runtime does not tell when its next timer is due, so it has to be polled. That is done as rarely as its timers
//! allow.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use tokio::runtime::{self, Runtime, RuntimeMetrics};
use tokio::task::JoinHandle;

/// How late a timer can be.
pub const TICK: Duration = Duration::from_millis(10);
/// Or by this part of its length.
const PART: u32 = 100;
/// How often the runtime looks for tasks that can continue. Each time it runs all that it finds, and those that they
/// wake.
const POLL_ROUNDS: usize = 4;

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

/// The runtime, and the programs on it.
pub struct Tasks {
    runtime: Runtime,
    metrics: RuntimeMetrics,
    programs: Vec<JoinHandle<()>>,
    /// One of them can continue.
    woken: Arc<AtomicBool>,
    /// How often they were polled.
    polls: Arc<AtomicU64>,
    /// There are other tasks, of which that is not known.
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
    /// Starts a runtime whose clock shows `now`.
    pub fn new(programs: impl Iterator<Item = Task>, now: Duration) -> Tasks {
        let runtime = runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        let runtime = runtime.expect("a runtime without sockets needs nothing of the system");
        let handle = runtime.handle().clone();
        let mut tasks = Tasks {
            metrics: runtime.metrics(),
            runtime,
            programs: Vec::new(),
            woken: Arc::new(AtomicBool::new(true)),
            polls: Arc::default(),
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
        let (woken, polls) = (self.woken.clone(), self.polls.clone());
        woken.store(true, Ordering::Relaxed);
        self.programs.push(self.runtime.spawn(async move {
            let task = std::future::poll_fn(|context| Poll::Ready(context.waker().clone())).await;
            let waker = Arc::new(FlagWaker(woken, task)).into();
            std::future::poll_fn(|_| {
                polls.fetch_add(1, Ordering::Relaxed);
                program.as_mut().poll(&mut Context::from_waker(&waker))
            })
            .await
        }));
    }

    /// Runs the ready tasks, and returns whether any may have run. `notified`: their fleet has sent them something.
    pub fn run(&mut self, now: Duration, notified: bool) -> bool {
        if !(now >= self.due || notified && self.others || self.woken.load(Ordering::Relaxed)) {
            return false;
        }
        let passed = now.saturating_sub(std::mem::replace(&mut self.time, now));
        let ran = self.runtime.block_on(async {
            if !passed.is_zero() || self.others {
                tokio::time::advance(passed).await;
            }
            for inspect in 0..POLL_ROUNDS {
                if !self.woken.swap(false, Ordering::Relaxed) && !self.others {
                    return inspect > 0;
                }
                tokio::task::yield_now().await;
            }
            true
        });
        if ran {
            self.reap();
            (self.last_run, self.others) = (now, self.metrics.num_alive_tasks() > self.programs.len());
        }
        self.due = next_try(now, self.last_run);
        ran
    }

    /// How often the programs were polled, without the tasks that they have spawned.
    pub fn polls(&self) -> u64 {
        self.polls.load(Ordering::Relaxed)
    }

    /// Whether one of the programs can continue.
    pub fn is_woken(&self) -> bool {
        self.woken.load(Ordering::Relaxed)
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
