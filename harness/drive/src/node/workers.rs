//! Threads for work that takes long, apart from both loops: writing to disk, and computations.

use super::Disk;
use crate::priority;
use crate::threads::{self, Job};
use harness_node::{Done, Persist, Work};
use std::collections::VecDeque;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc;
use tokio::sync::mpsc as to_runtime;

/// The most computations that run at the same time.
const MAX_CONCURRENT: usize = 4;

/// The result of a write.
pub(super) enum Written {
    /// It is on the disk.
    Stored,
    /// It has failed, with this message for the administrator.
    Failed(String),
}

/// The disk, with a thread that writes to it.
pub(super) struct Writer {
    writes: Option<mpsc::Sender<Vec<Persist>>>,
    results: to_runtime::UnboundedReceiver<Written>,
}

impl Writer {
    /// # Errors
    /// The thread cannot be made.
    pub(super) fn start(mut disk: Disk) -> io::Result<Writer> {
        let (writes, waiting) = mpsc::channel::<Vec<Persist>>();
        let (tell, results) = to_runtime::unbounded_channel();
        let work = move || {
            priority::ordinary();
            for steps in waiting {
                let done = steps.iter().try_for_each(|step| disk.carry_out(step));
                let written =
                    done.map_or_else(|error| Written::Failed(error.describe(disk.path())), |()| Written::Stored);
                // An error means that the node has ended.
                let _ = tell.send(written);
            }
        };
        threads::spawn("disk", work)?;
        Ok(Writer { writes: Some(writes), results })
    }

    /// Tells the thread to carry out these steps. [`next`](Writer::next) has the result.
    pub(super) fn write(&self, steps: Vec<Persist>) {
        if let Some(writes) = &self.writes {
            // The thread ends only when nobody needs its results.
            let _ = writes.send(steps);
        }
    }

    pub(super) async fn next(&mut self) -> Option<Written> {
        self.results.recv().await
    }

    /// Waits for the last write, until the lock on the directory is released.
    pub(super) async fn finish(&mut self) {
        self.writes = None;
        while self.results.recv().await.is_some() {}
    }
}

/// Computations, each in a thread of its own, a few at a time.
pub(super) struct Workers {
    waiting: VecDeque<Job>,
    /// A thread that takes those for which no new one can be created.
    reserve: mpsc::Sender<Job>,
    running: usize,
    ended: to_runtime::UnboundedSender<Option<Done>>,
    ends: to_runtime::UnboundedReceiver<Option<Done>>,
}

impl Workers {
    /// # Errors
    /// The thread cannot be made.
    pub(super) fn start() -> io::Result<Workers> {
        let (reserve, jobs) = mpsc::channel::<Job>();
        threads::spawn("worker", move || {
            priority::ordinary();
            jobs.into_iter().for_each(|job| job());
        })?;
        let (ended, ends) = to_runtime::unbounded_channel();
        Ok(Workers { waiting: VecDeque::new(), reserve, running: 0, ended, ends })
    }

    /// Starts a computation. [`next`](Workers::next) has the result.
    pub(super) fn work(&mut self, work: Work) {
        self.begin(move || {
            let given_up = work.given_up();
            Some(catch_unwind(AssertUnwindSafe(|| work.perform())).unwrap_or(given_up))
        });
    }

    /// Runs something that reports its result itself.
    pub(super) fn act(&mut self, act: impl FnOnce() + Send + 'static) {
        self.begin(move || {
            // If it panics, its channel closes, and whoever waits for the result notices.
            let _ = catch_unwind(AssertUnwindSafe(act));
            None
        });
    }

    fn begin(&mut self, job: impl FnOnce() -> Option<Done> + Send + 'static) {
        let ended = self.ended.clone();
        self.waiting.push_back(Box::new(move || drop(ended.send(job()))));
        self.start_waiting();
    }

    fn start_waiting(&mut self) {
        while self.running < MAX_CONCURRENT
            && let Some(act) = self.waiting.pop_front()
        {
            self.running += 1;
            let job = Box::new(|| {
                priority::ordinary();
                act();
            });
            if let Err(job) = threads::try_spawn("worker", job) {
                // That thread ends only with this value.
                let _ = self.reserve.send(job);
            }
        }
    }

    /// The next result of a computation.
    pub(super) async fn next(&mut self) -> Option<Done> {
        let done = self.ends.recv().await.flatten();
        self.running -= 1;
        self.start_waiting();
        done
    }
}
