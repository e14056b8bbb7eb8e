//! The event loop's side of the state tasks: it feeds them, measures their lag, and times out their replies. [SV-17.5]

use super::task::Work;
use crate::runtime::engine::{Caller, Core};
use crate::{Outcome, Position, Trouble};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::mpsc::UnboundedSender;
use totem_core::services::Step;

/// A state lags if work has waited this long, or for half of the request timeout.
const MAX_LAG: Duration = Duration::from_secs(10);
/// The same during a replay, when a rollout waits for this member.
const MAX_REPLAY_LAG: Duration = Duration::from_millis(500);
/// Beyond this much work, a state that is a whole request timeout behind gets no more reads.
const MAX_WAITING: usize = 65_536;

/// A caller that gets the task's reply or a timeout, whichever is first.
pub(crate) struct SharedCaller(Arc<Mutex<Option<Caller>>>);

impl SharedCaller {
    pub(crate) fn send(self, outcome: Outcome) {
        if let Some(caller) = self.0.lock().unwrap_or_else(PoisonError::into_inner).take() {
            _ = caller.send(outcome);
        }
    }
}

/// The sending end of a task's queue.
pub(crate) struct WorkQueue {
    sender: UnboundedSender<Work>,
    /// Counts of items.
    sent: u64,
    finished: Arc<AtomicU64>,
    replay_end: u64,
    /// When each unfinished item was sent.
    waiting: VecDeque<Duration>,
    /// The callers that wait for replies, in the order of their deadlines.
    callers: VecDeque<(Duration, Weak<Mutex<Option<Caller>>>)>,
    retention: Duration,
}

impl WorkQueue {
    /// Also returns the counter of finished items, for the task.
    pub(crate) fn new(sender: UnboundedSender<Work>) -> (Self, Arc<AtomicU64>) {
        let (finished, waiting, callers, retention) = Default::default();
        let counter = Arc::clone(&finished);
        (WorkQueue { sender, sent: 0, finished, replay_end: 0, waiting, callers, retention }, counter)
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        Some(self.callers.front()?.0)
    }

    pub(super) fn send(&mut self, now: Duration, work: Work) {
        if self.sender.send(work).is_ok() {
            self.sent += 1;
            self.waiting.push_back(now);
        }
    }

    /// How long the oldest unfinished item has waited. Forgets the finished ones.
    fn update_lag(&mut self, now: Duration) -> Duration {
        let finished = self.finished.load(Ordering::Relaxed);
        let unfinished = self.sent.saturating_sub(finished) as usize;
        debug_assert!(finished <= self.sent, "the task has finished more work than it got");
        debug_assert!(unfinished <= self.waiting.len(), "unfinished work has no time");
        self.waiting.drain(..self.waiting.len().saturating_sub(unfinished));
        self.waiting.front().map_or(Duration::ZERO, |since| now.saturating_sub(*since))
    }

    /// Returns whether a caller has timed out.
    fn expire(&mut self, now: Duration) -> bool {
        let mut any = false;
        while let Some((deadline, caller)) = self.callers.front()
            && (*deadline <= now || caller.strong_count() == 0)
        {
            if let Some(caller) = caller.upgrade() {
                SharedCaller(caller).send(Outcome::Unknown);
                any = true;
            }
            self.callers.pop_front();
        }
        any
    }
}

impl Core {
    /// Sends newly ordered commands to the tasks. Returns whether a task or a caller can make progress.
    pub(crate) fn serve_state_tasks(&mut self, now: Duration) -> bool {
        let mut any = false;
        for (name, queue) in &mut self.state_tasks {
            let (before, retention, mut is_replay) = (queue.sent, self.services.key_retention(), false);
            if std::mem::replace(&mut queue.retention, retention) != retention {
                queue.send(now, Work::Retention(retention));
            }
            while let Some(step) = self.services.poll_step(name) {
                is_replay |= matches!(step, Step::Restore(_));
                queue.send(now, Work::Step(step));
            }
            if is_replay {
                queue.replay_end = queue.sent;
            }
            any |= queue.expire(now) || queue.sent > before;
        }
        any
    }

    /// Queues work for a state task. A stopped task drops it, which the caller sees as a closed channel.
    pub(crate) fn send_to_task(&mut self, name: &str, work: Work) {
        // Commands first, so that a read or a reply sees everything that was ordered before it.
        let now = self.clock.now();
        self.serve_state_tasks(now);
        if let Some(queue) = self.state_tasks.get_mut(name)
            && (queue.update_lag(now) < self.config.request_timeout || queue.waiting.len() < MAX_WAITING)
        {
            queue.send(now, work);
        }
    }

    /// Has the task answer the committed command at `at`, which was requested at `since`.
    pub(crate) fn answer_from_task(&mut self, name: &str, at: Position, caller: Caller, since: Duration) {
        let Some(queue) = self.state_tasks.get_mut(name) else { return };
        let caller = Arc::new(Mutex::new(Some(caller)));
        queue.callers.push_back((since.saturating_add(self.config.request_timeout), Arc::downgrade(&caller)));
        self.send_to_task(name, Work::Answer(at, SharedCaller(caller)));
    }

    pub(crate) fn lagging_states(&mut self, now: Duration) -> Vec<Trouble> {
        let lagging = self.state_tasks.iter_mut().filter_map(|(name, queue)| {
            let replaying = queue.finished.load(Ordering::Relaxed) < queue.replay_end;
            let limit = (self.config.request_timeout / 2).min(if replaying { MAX_REPLAY_LAG } else { MAX_LAG });
            (queue.update_lag(now) > limit).then(|| Trouble::Lagging { state: name.clone(), replaying })
        });
        lagging.collect()
    }
}
