//! The queues between the ring's loop and that of its services.
//!
//! Commands go to the ring, which waits for its sockets and has a [waker](Orders::wake). The ring's outputs go the
//! other way, and a [`Backlog`] counts them: if the services are too far behind, the ring stops listening, so that the
//! others go on without this member.

use crate::sys::Waker;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{self, TryRecvError};
use totem_core::member::Output;

/// How many bytes of messages may wait for the services before the ring stops listening.
const MAX_BACKLOG: usize = 256 << 20;
/// The memory that a message takes in addition to its content.
pub const ENVELOPE: usize = 128;

/// The sending end of a command queue.
pub struct Orders<T> {
    queue: mpsc::Sender<T>,
    /// Dropped after the queue, so that the receiver finds it closed after the last wake-up.
    waker: Arc<WakeOnDrop>,
    notified: Arc<AtomicBool>,
}

impl<T> Clone for Orders<T> {
    fn clone(&self) -> Self {
        Orders { queue: self.queue.clone(), waker: self.waker.clone(), notified: self.notified.clone() }
    }
}

/// Makes the descriptor of the other end readable.
struct WakeOnDrop(Arc<Waker>);

impl WakeOnDrop {
    fn wake(&self) {
        self.0.wake();
    }
}

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        self.wake();
    }
}

/// The ring's end. Its descriptor is readable when commands may wait, and once when all senders are dropped.
pub struct Ordered<T> {
    queue: mpsc::Receiver<T>,
    woken: Arc<Waker>,
    /// Whether the ring has been woken for the commands that wait.
    notified: Arc<AtomicBool>,
}

/// Makes the two ends.
pub fn orders<T>() -> io::Result<(Orders<T>, Ordered<T>)> {
    let woken = Arc::new(Waker::new()?);
    let waker = WakeOnDrop(woken.clone());
    let (give, take) = mpsc::channel();
    let notified = Arc::new(AtomicBool::new(false));
    Ok((
        Orders { queue: give, waker: Arc::new(waker), notified: notified.clone() },
        Ordered { queue: take, woken, notified },
    ))
}

impl<T> Orders<T> {
    /// Sends a command, and wakes the ring.
    pub fn give(&self, order: T) {
        self.leave(order);
        self.wake();
    }

    /// Sends a command that is read when the ring is [woken](Self::wake).
    pub fn leave(&self, order: T) {
        // If the loop has ended, it has said why.
        let _ = self.queue.send(order);
    }

    pub fn wake(&self) {
        if !self.notified.swap(true, Ordering::AcqRel) {
            self.waker.wake();
        }
    }

    /// Suppresses wake-ups until the loop [listens](Self::listen) again.
    pub fn mute(&self) {
        self.notified.store(true, Ordering::Release);
    }

    /// Enables wake-ups before the loop waits. It has to look for commands once more after this.
    pub fn listen(&self) {
        self.notified.swap(false, Ordering::AcqRel);
    }
}

impl<T> Ordered<T> {
    /// Call this when the descriptor is readable, and then take all commands.
    pub fn silence(&mut self) {
        self.woken.reset();
        // This must come after resetting the waker and before reading the commands. Commands sent from here on wake the
        // loop again, and earlier ones are read next. In another order, a wake-up could be lost, and no later command
        // would be noticed.
        self.notified.swap(false, Ordering::AcqRel);
    }

    /// The next command.
    ///
    /// # Errors
    /// None waits, or all senders are dropped.
    pub fn take(&mut self) -> Result<T, TryRecvError> {
        self.queue.try_recv()
    }
}

impl<T> AsFd for Ordered<T> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.woken.as_fd()
    }
}

/// Bytes that the ring has delivered, and that the services have not taken yet.
#[derive(Default)]
pub struct Backlog(AtomicUsize);

impl Backlog {
    pub fn add(&self, output: &Output) {
        self.0.fetch_add(size(output), Ordering::Relaxed);
    }

    pub fn take(&self, output: &Output) {
        self.0.fetch_sub(size(output), Ordering::Relaxed);
    }

    pub fn is_full(&self) -> bool {
        self.0.load(Ordering::Relaxed) >= MAX_BACKLOG
    }
}

/// How many bytes an output holds.
fn size(output: &Output) -> usize {
    ENVELOPE + if let Output::Message { payload, .. } = output { payload.len() } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

    #[test]
    fn no_wake_up_is_lost() {
        let (give, mut ordered) = orders().unwrap();
        let is_readable = |ordered: &Ordered<u8>| {
            poll(&mut [PollFd::new(ordered.as_fd(), PollFlags::POLLIN)], PollTimeout::ZERO).unwrap() == 1
        };
        give.leave(1);
        assert!(!is_readable(&ordered));
        give.clone().give(2);
        assert!(is_readable(&ordered));
        ordered.silence();
        assert!(!is_readable(&ordered));
        give.give(3);
        assert!(is_readable(&ordered));
        assert_eq!([(); 3].map(|()| ordered.take()), [Ok(1), Ok(2), Ok(3)]);
        assert_eq!(ordered.take(), Err(TryRecvError::Empty));
        ordered.silence();
        drop(give);
        assert!(is_readable(&ordered));
        assert_eq!(ordered.take(), Err(TryRecvError::Disconnected));
    }
}
