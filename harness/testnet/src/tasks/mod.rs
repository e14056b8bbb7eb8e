//! The tokio runtime of a simulated process, whose clock shows the node's time.
//!
//! A runtime does not tell when its next timer is due, so it has to be polled. That is done as rarely as its timers
//! allow. Nor does it tell which tasks have run, so it is made to run one at a time, and these polls are counted.

#![allow(unexpected_cfgs, reason = "users set `tokio_unstable`")]

mod executor;
mod program;

use executor::{Executor, Poller};
use program::{Signals, WakeUps};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinHandle;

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

/// What can be late while everything else runs. The numbers count from 0 in one [run](Tasks::run).
#[derive(Clone, Copy, Debug)]
pub enum Late {
    /// The timers and tasks that this poll of a task creates.
    Created(u32),
    /// A program, at this one of the wake-ups that other tasks cause.
    WakeUp(u32),
}

/// What the tasks did in one [run](Tasks::run).
#[derive(Debug, Default)]
pub struct Activity {
    /// How often a task was polled.
    pub polls: u32,
    /// The polls that spawned a task.
    pub spawning: Vec<u32>,
    /// How often another task woke a program.
    pub wake_ups: u32,
}

/// When to try timers again that were set at `last_run` or before.
fn next_try(now: Duration, last_run: Duration) -> Duration {
    now + TICK.max(now.saturating_sub(last_run) / PART)
}

/// The runtime, and the programs on it.
pub struct Tasks {
    main: Executor,
    /// The runtimes of late timers and tasks, and the times until which they stand still.
    siblings: Vec<(Executor, Duration)>,
    seed: u64,
    programs: Vec<JoinHandle<()>>,
    signals: Arc<Signals>,
    /// What is late in the next run, and by how much.
    late: Option<(Late, Duration)>,
    /// What the last run did.
    pub activity: Activity,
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
        let main = Executor::new(seed);
        let handle = main.runtime.handle().clone();
        let mut tasks = Tasks {
            main,
            siblings: Vec::new(),
            seed,
            programs: Vec::new(),
            signals: Arc::default(),
            late: None,
            activity: Activity::default(),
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
    pub fn spawn(&mut self, program: Task) {
        self.signals.woken.store(true, Ordering::Relaxed);
        self.programs.push(self.main.runtime.spawn(program::run(program, self.signals.clone())));
    }

    /// Makes something late in the next [`run`](Self::run).
    pub fn delay(&mut self, late: Late, length: Duration) {
        self.late = Some((late, length));
    }

    /// Runs the ready tasks, and returns whether there were any.
    pub fn run(&mut self, now: Duration) -> bool {
        let late = self.late.take();
        if now < self.due && !self.is_woken() {
            return false;
        }
        let passed = now.saturating_sub(std::mem::replace(&mut self.time, now));
        let mut diverted = None;
        match late {
            Some((Late::Created(poll), length)) => {
                self.siblings.push((self.main.sibling(passed, self.seed), now + length));
                diverted = self.siblings.last().map(|(sibling, _)| (poll, sibling.runtime.handle()));
            }
            Some((Late::WakeUp(number), length)) => self.signals.wake_ups().late = Some((number, length)),
            None => {}
        }
        let mut poller = Poller { home: &self.main, diverted, polls: 0, spawning: Vec::new() };
        self.main.runtime.block_on(self.run_ready(&self.main, &mut poller, passed));
        for sibling in self.running_siblings() {
            sibling.runtime.block_on(self.run_ready(sibling, &mut poller, sibling.behind(&self.main)));
            if self.main.woken() > 0 {
                self.main.runtime.block_on(self.run_ready(&self.main, &mut poller, Duration::ZERO));
            }
        }
        let Poller { polls, spawning, .. } = poller;
        let WakeUps { count: wake_ups, .. } = std::mem::take(&mut *self.signals.wake_ups());
        self.activity = Activity { polls, spawning, wake_ups };
        if polls > 0 {
            self.reap();
            (self.last_run, self.others) = (now, self.count() > self.programs.len());
        }
        self.due = next_try(now, self.last_run);
        polls > 0
    }

    /// Tasks whose timers have expired come first, as in a process that resumes after a pause: nothing has told it yet
    /// what has happened in the meantime.
    async fn run_ready(&self, executor: &Executor, poller: &mut Poller<'_>, passed: Duration) {
        if !passed.is_zero() {
            poller.run_queue(passed).await;
        }
        if poller.polls == 0 && self.are_asleep() {
            return;
        }
        for _ in 0..POLL_ROUNDS {
            self.signals.woken.store(false, Ordering::Relaxed);
            if !poller.run_round(executor).await {
                break;
            }
        }
    }

    fn running_siblings(&self) -> impl Iterator<Item = &Executor> {
        self.siblings.iter().filter(|(_, until)| *until <= self.time).map(|(sibling, _)| sibling)
    }

    /// The number of tasks that have not ended, including the programs.
    pub fn count(&self) -> usize {
        let late: usize = self.siblings.iter().map(|(sibling, _)| sibling.metrics.num_alive_tasks()).sum();
        self.main.metrics.num_alive_tasks() + late
    }

    /// Whether a program can continue, or anything outside the runtime has woken a task.
    pub fn is_woken(&self) -> bool {
        self.signals.woken.load(Ordering::Relaxed)
            || self.main.woken() > 0
            || !self.siblings.is_empty() && self.running_siblings().any(|sibling| sibling.woken() > 0)
    }

    /// Whether all that can wake a task is noted, and nothing has.
    pub fn are_asleep(&self) -> bool {
        !self.others && self.siblings.is_empty() && !self.is_woken()
    }

    /// Tries the timers of [sleeping](Self::are_asleep) tasks from `now` on, as often as that is due before `end`,
    /// until one wakes a task. Returns the time of the last try.
    pub fn poll_timers(&mut self, now: Duration, end: Duration) -> Duration {
        self.due = now;
        self.main.runtime.block_on(async {
            loop {
                let passed = self.due.saturating_sub(std::mem::replace(&mut self.time, self.due));
                tokio::time::advance(passed).await;
                if self.signals.woken.load(Ordering::Relaxed) {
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
            let error = self.main.runtime.block_on(ended).err();
            let Some(panic) = error.and_then(|error| error.try_into_panic().ok()) else { continue };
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
    use tokio::task::yield_now;
    use tokio::time::{Instant, interval, sleep};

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

    type Log = Arc<Mutex<Vec<(&'static str, u128)>>>;

    /// Runs a program for a second, with something 500 ms late in its first run. Returns what it has noted, and when.
    fn notes<F: Future<Output = ()> + Send + 'static>(
        late: Late,
        program: impl FnOnce(Arc<dyn Fn(&'static str) + Send + Sync>) -> F + Send + 'static,
    ) -> Vec<(&'static str, u128)> {
        let log = Log::default();
        let shared = log.clone();
        let program = async move {
            let begun = Instant::now();
            program(Arc::new(move |what| shared.lock().unwrap().push((what, begun.elapsed().as_millis())))).await;
        };
        let mut tasks = Tasks::new([Box::pin(program) as Task].into_iter(), ms(0), 0);
        tasks.delay(late, ms(500));
        for time in (0..1000).step_by(10) {
            while tasks.run(ms(time)) {}
        }
        log.lock().unwrap().clone()
    }

    #[test]
    fn one_of_two_equal_tasks_can_be_late() {
        let order = |poll| {
            notes(Late::Created(poll), |note| async move {
                for name in ["a", "b"] {
                    let note = note.clone();
                    tokio::spawn(async move {
                        sleep(ms(5)).await;
                        note(name);
                        sleep(ms(95)).await;
                        note(name);
                    });
                }
            })
        };
        assert_eq!(order(0), [("a", 510), ("b", 510), ("a", 610), ("b", 610)]);
        assert_eq!(order(1), [("b", 10), ("b", 110), ("a", 500), ("a", 600)]);
        assert_eq!(order(2), [("a", 10), ("a", 110), ("b", 500), ("b", 600)]);
    }

    #[test]
    fn a_late_timer_is_not_early_and_keeps_its_period() {
        let ticks = notes(Late::Created(0), |note| async move {
            let mut period = interval(ms(305));
            loop {
                period.tick().await;
                note("tick");
            }
        });
        assert_eq!(Vec::from_iter(ticks.into_iter().map(|(_, time)| time)), [500, 500, 620, 920]);
    }

    #[test]
    fn a_program_can_be_late_at_a_channel() {
        let order = notes(Late::WakeUp(0), |note| async move {
            let ((sender, receiver), other) = (oneshot::channel(), note.clone());
            tokio::spawn(async move {
                sender.send(()).unwrap();
                sleep(ms(100)).await;
                other("sender");
            });
            receiver.await.unwrap();
            note("receiver");
        });
        assert_eq!(order, [("sender", 100), ("receiver", 500)]);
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
