//! What connects the loop that serves a ring with the one of its services.
//!
//! Orders go to the ring, which waits for its sockets and is woken by a [bell](Orders::wake). Back goes what the ring
//! has heard, and a [`Backlog`] counts it: if the services are too far behind, the ring stops listening, so that the
//! others go on without this member.

use crate::sys::Waker;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{self, TryRecvError};
use std::sync::{Arc, Mutex, PoisonError};
use totem_core::member::Output;

/// How many bytes of messages may wait for the services before the ring stops listening.
const BEHIND: usize = 256 << 20;
/// The memory that a message takes in addition to its content.
pub const ENVELOPE: usize = 128;

/// The end at which orders are given.
pub struct Orders<T> {
    queue: mpsc::Sender<T>,
    /// Dropped after the queue, so that whoever its last ring wakes finds that closed.
    bell: Arc<Bell>,
    rung: Arc<AtomicBool>,
}

impl<T> Clone for Orders<T> {
    fn clone(&self) -> Self {
        Orders { queue: self.queue.clone(), bell: self.bell.clone(), rung: self.rung.clone() }
    }
}

/// Makes the descriptor of the other end readable.
struct Bell(Arc<Waker>);

impl Bell {
    fn ring(&self) {
        self.0.wake();
    }
}

impl Drop for Bell {
    fn drop(&mut self) {
        self.ring();
    }
}

/// The ring's end. Its descriptor is readable when orders may wait, and once when nobody is left who could give one.
pub struct Ordered<T> {
    /// Only its owner takes from it. Threads may share released types that have one, so it needs a lock.
    queue: Mutex<mpsc::Receiver<T>>,
    woken: Arc<Waker>,
    /// Whether the ring has been woken for the orders that wait.
    rung: Arc<AtomicBool>,
}

/// Makes the two ends.
pub fn orders<T>() -> io::Result<(Orders<T>, Ordered<T>)> {
    let woken = Arc::new(Waker::new()?);
    let bell = Bell(woken.clone());
    let (give, take) = mpsc::channel();
    let rung = Arc::new(AtomicBool::new(false));
    Ok((
        Orders { queue: give, bell: Arc::new(bell), rung: rung.clone() },
        Ordered { queue: Mutex::new(take), woken, rung },
    ))
}

impl<T> Orders<T> {
    /// Gives an order, and wakes the ring.
    pub fn give(&self, order: T) {
        self.leave(order);
        self.wake();
    }

    /// Gives an order that is looked at when the ring is [woken](Self::wake).
    pub fn leave(&self, order: T) {
        // If the loop has ended, it has said why.
        let _ = self.queue.send(order);
    }

    pub fn wake(&self) {
        if !self.rung.swap(true, Ordering::AcqRel) {
            self.bell.ring();
        }
    }

    /// For the loop itself: it is awake, so nobody needs to wake it until it [listens](Self::listen) again.
    pub fn mute(&self) {
        self.rung.store(true, Ordering::Release);
    }

    /// For the loop itself, before it waits. It has to look for orders once more after this.
    pub fn listen(&self) {
        self.rung.swap(false, Ordering::AcqRel);
    }
}

impl<T> Ordered<T> {
    /// Call this when the descriptor is readable, and then take all orders.
    pub fn silence(&mut self) {
        self.woken.reset();
        // This must come after resetting the waker and before reading the orders. Orders given from here on wake the
        // loop again, and earlier ones are read next. In another order, a wake-up could be lost, and no later order
        // would be noticed.
        self.rung.swap(false, Ordering::AcqRel);
    }

    /// The next order.
    ///
    /// # Errors
    /// None waits, or nobody is left who could give one.
    pub fn take(&mut self) -> Result<T, TryRecvError> {
        self.queue.get_mut().unwrap_or_else(PoisonError::into_inner).try_recv()
    }
}

impl<T> AsFd for Ordered<T> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.woken.as_fd()
    }
}

/// Bytes that the ring has told, and that the services have not taken yet.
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
        self.0.load(Ordering::Relaxed) >= BEHIND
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
    fn whoever_is_woken_finds_all_orders_and_later_ones_wake_again() {
        let (give, mut ordered) = orders().unwrap();
        let rings = |ordered: &Ordered<u8>| {
            poll(&mut [PollFd::new(ordered.as_fd(), PollFlags::POLLIN)], PollTimeout::ZERO).unwrap() == 1
        };
        give.leave(1);
        assert!(!rings(&ordered));
        give.clone().give(2);
        assert!(rings(&ordered));
        ordered.silence();
        assert!(!rings(&ordered));
        give.give(3);
        assert!(rings(&ordered));
        assert_eq!([(); 3].map(|()| ordered.take()), [Ok(1), Ok(2), Ok(3)]);
        assert_eq!(ordered.take(), Err(TryRecvError::Empty));
        ordered.silence();
        drop(give);
        assert!(rings(&ordered));
        assert_eq!(ordered.take(), Err(TryRecvError::Disconnected));
    }
}
