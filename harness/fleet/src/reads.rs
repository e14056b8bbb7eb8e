//! Reads wait until the member has the state: before that, they would see initial values.

use super::engine::{Command, Core};
use super::{Fleet, Primary, STARTUP_TIMEOUT};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;

/// A read, and a channel that closes if its caller is cancelled. Watches have none, and wait indefinitely.
type Read = (Command, Option<oneshot::Sender<()>>);

/// The reads that wait. The mutex is never locked: it keeps a `Simulation`, which owns members, `Sync`.
#[derive(Default)]
pub(super) struct Reads(Mutex<Vec<Read>>);

impl Reads {
    fn waiting(&mut self) -> &mut Vec<Read> {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Core {
    pub(super) fn when_state_ready(&mut self, command: Command) {
        if self.services.has_state() { command(self) } else { self.reads.waiting().push((command, None)) }
    }

    /// Runs the pending reads, or drops them if no state transfer is expected.
    pub(super) fn serve_reads(&mut self, now: Duration) -> bool {
        if self.reads.waiting().is_empty() {
            return false;
        }
        if self.services.has_state() {
            std::mem::take(self.reads.waiting()).into_iter().for_each(|(read, _)| read(self));
            return true;
        }
        let standing = self.shared.view.borrow().as_ref().map(|view| view.standing);
        let is_coming = match standing {
            Some(Primary::Yes | Primary::Transferring) => true,
            _ => now < self.started + STARTUP_TIMEOUT.min(self.config.request_timeout),
        };
        let before = self.reads.waiting().len();
        self.reads
            .waiting()
            .retain(|(_, caller)| caller.as_ref().is_none_or(|caller| is_coming && !caller.is_closed()));
        self.reads.waiting().len() < before
    }
}

impl Fleet {
    /// Like [`call`](Fleet::call), but waits for the state. Returns `None` if it does not arrive.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&mut Core) -> T + Send + 'static,
    ) -> Option<T> {
        let ((sender, answer), (caller, _waiting)) = (oneshot::channel(), oneshot::channel());
        let read = move |core: &mut Core| _ = sender.send(read(core));
        self.handle.submit(move |core| match core.services.has_state() {
            true => read(core),
            false => core.reads.waiting().push((Box::new(read), Some(caller))),
        });
        answer.await.ok()
    }
}
