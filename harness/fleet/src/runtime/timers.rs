//! Timers for handles. They run on the event loop, because the caller's runtime may have none.

use super::engine::Core;
use crate::Fleet;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::oneshot;

#[derive(Default)]
pub(crate) struct Timers {
    /// By deadline, then in the order of their creation.
    waiting: BTreeMap<(Duration, u64), oneshot::Sender<()>>,
    created: u64,
}

impl Timers {
    /// Returns whether a handle was woken.
    pub(crate) fn fire(&mut self, now: Duration) -> bool {
        let mut any = false;
        while let Some(first) = self.waiting.first_entry().filter(|it| it.key().0 <= now || it.get().is_closed()) {
            any |= first.remove().send(()).is_ok();
        }
        any
    }
}

impl Core {
    /// When the next call of a handle times out, or its sleep ends.
    pub(crate) fn next_timer(&self) -> Option<Duration> {
        let answers = self.state_tasks.values().filter_map(|queue| queue.next_deadline());
        answers.chain(self.timers.waiting.keys().next().map(|(at, _)| *at)).min()
    }
}

impl Fleet {
    pub(crate) fn patience(&self) -> Duration {
        self.handle.roster().config.request_timeout
    }

    /// When a call that begins now times out.
    pub(crate) fn deadline(&self) -> Duration {
        self.handle.shared.clock.now().saturating_add(self.patience())
    }

    /// Returns `false`, and earlier, if the member leaves.
    pub(crate) async fn sleep_until(&self, at: Duration) -> bool {
        let (sender, fired) = oneshot::channel();
        self.handle.submit(move |Core { timers, .. }| {
            timers.created += 1;
            timers.waiting.insert((at, timers.created), sender);
        });
        fired.await.is_ok()
    }

    /// Cancels the work at the deadline.
    pub(crate) async fn within<T>(&self, deadline: Duration, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            result = work => Some(result),
            true = self.sleep_until(deadline) => None,
        }
    }
}
