//! When a read is answered. It shows only committed data, and waits for a while if the member has none.
//!
//! Another member may acknowledge a write a moment before this one learns of its commit. So a read also waits for the
//! delivered changes that concern it, while they are likely to be committed. A lock is granted only after all earlier
//! changes are committed, so its holder sees what the last holder wrote.

use super::engine::{Command, Core};
use crate::{Fleet, Position, Primary, ReadError, STARTUP_TIMEOUT, Services};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;

struct Read {
    run: Command,
    /// The last change that had been delivered when it was asked for.
    after: Position,
    /// Closed if the caller is cancelled.
    caller: Option<oneshot::Sender<()>>,
    wait: Wait,
}

/// How long a read waits for a replica.
#[derive(Clone, Copy)]
enum Wait {
    /// It begins a watch, whose first change waits instead.
    Always,
    WhileExpected,
    Until(Duration),
}

/// The reads that wait.
#[derive(Default)]
pub(crate) struct Reads {
    /// The mutex is never locked: it keeps a `Simulation`, which owns members, `Sync`.
    waiting: Mutex<Vec<Read>>,
    /// The committed position, and since when reads have waited for it to advance.
    progress: Option<(Position, Duration)>,
}

impl Reads {
    fn waiting(&mut self) -> &mut Vec<Read> {
        self.waiting.get_mut().unwrap_or_else(PoisonError::into_inner)
    }

    fn stalled_for(&mut self, services: &Services, now: Duration) -> Duration {
        let position = services.position();
        if position == services.delivered() {
            return Duration::ZERO;
        }
        self.progress.take_if(|(before, _)| *before != position);
        now.saturating_sub(self.progress.get_or_insert((position, now)).1)
    }
}

impl Core {
    /// Runs a closure once the state can be read, and all events up to it have been handled.
    pub(crate) fn when_readable(&mut self, run: Command) {
        let after = self.services.delivered();
        self.reads.waiting().push(Read { run, after, caller: None, wait: Wait::Always });
    }

    /// Runs the reads whose wait is over. Returns whether any has ended.
    pub(crate) fn serve_reads(&mut self, now: Duration) -> bool {
        self.reads.progress.take_if(|_| !self.shared.can_act());
        let mut waiting = std::mem::take(self.reads.waiting());
        let before = waiting.len();
        if before == 0 {
            return false;
        }
        if self.services.has_state() {
            let is_stalled = self.reads.stalled_for(&self.services, now) >= self.config.suspect_after;
            let position = self.services.position();
            let runs_all = is_stalled || !self.shared.can_act();
            waiting.extract_if(.., |read| runs_all || read.after <= position).for_each(|read| (read.run)(self));
        } else {
            let is_coming = self.expects_state(now);
            waiting.retain(|read| match read.wait {
                Wait::Always => true,
                Wait::WhileExpected => is_coming,
                Wait::Until(deadline) => now < deadline,
            });
            waiting.retain(|read| read.caller.as_ref().is_none_or(|caller| !caller.is_closed()));
        }
        *self.reads.waiting() = waiting;
        self.reads.waiting().len() < before
    }

    fn expects_state(&self, now: Duration) -> bool {
        let view = self.shared.view.borrow();
        view.iter().any(|view| matches!(view.standing, Primary::Yes | Primary::Transferring) && view.awaited.is_empty())
            || now < self.started + STARTUP_TIMEOUT.min(self.config.request_timeout)
    }
}

impl Fleet {
    /// Reads maps or queues. A member that has ended reads its last replica. `is_changing` says whether uncommitted
    /// changes may concern the read.
    pub(crate) async fn read_data<T: Send + 'static>(
        &self,
        is_changing: impl FnOnce(&Services) -> bool + Send + 'static,
        read: impl FnOnce(&Services) -> T + Clone + Send + 'static,
    ) -> Result<T, ReadError> {
        let (on_loop, deadline) = (read.clone(), self.deadline());
        if let Some(result) = self.submit_read(Wait::Until(deadline), is_changing, |core| on_loop(&core.services)).await
        {
            return Ok(result);
        }
        let shared = &self.handle.shared;
        let Some(last) = shared.last_replica.get() else {
            return Err(if shared.clock.now() < deadline { ReadError::Left } else { ReadError::NoReplica });
        };
        let last = last.lock().unwrap_or_else(PoisonError::into_inner);
        last.has_state().then(|| read(&last)).ok_or(ReadError::Left)
    }

    /// Reads a user's state. Returns `None` if it does not arrive, or the member has left.
    pub(crate) async fn read_state<T: Send + 'static>(
        &self,
        name: String,
        read: impl FnOnce(&mut Core) -> T + Send + 'static,
    ) -> Option<T> {
        self.submit_read(Wait::WhileExpected, move |services| services.has_uncommitted_commands(&name), read).await
    }

    async fn submit_read<T: Send + 'static>(
        &self,
        wait: Wait,
        is_changing: impl FnOnce(&Services) -> bool + Send + 'static,
        read: impl FnOnce(&mut Core) -> T + Send + 'static,
    ) -> Option<T> {
        let ((sender, answer), (caller, _waiting)) = (oneshot::channel(), oneshot::channel());
        let run = move |core: &mut Core| _ = sender.send(read(core));
        self.handle.submit(move |core| {
            if core.services.has_state() && !is_changing(&core.services) {
                return run(core);
            }
            let after = core.services.delivered();
            core.reads.waiting().push(Read { run: Box::new(run), after, caller: Some(caller), wait });
        });
        answer.await.ok()
    }
}
