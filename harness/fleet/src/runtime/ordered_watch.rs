//! A watch channel that wakes its receivers in a fixed order. Tokio's picks a random waiter list for each of them
//! (`BigNotify` in its `sync/watch.rs`), so a simulated program with several tasks would not repeat.

use std::sync::Arc;
use tokio::sync::Notify;
use tokio::sync::watch::{self, Ref, error::RecvError};

#[derive(Debug, Default)]
pub(crate) struct Sender<T> {
    value: watch::Sender<T>,
    /// Dropped after `value`, so that the receivers find the channel closed.
    waiters: Waiters,
}

/// Wakes the receivers when it is dropped.
#[derive(Debug, Default)]
struct Waiters(Arc<Notify>);

impl Drop for Waiters {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

#[derive(Debug)]
pub(crate) struct Receiver<T> {
    value: watch::Receiver<T>,
    waiters: Arc<Notify>,
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Receiver { value: self.value.clone(), waiters: self.waiters.clone() }
    }
}

pub(crate) fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender { value: watch::Sender::new(value), waiters: Waiters::default() };
    let receiver = sender.subscribe();
    (sender, receiver)
}

impl<T> Sender<T> {
    pub(crate) fn subscribe(&self) -> Receiver<T> {
        Receiver { value: self.value.subscribe(), waiters: self.waiters.0.clone() }
    }

    pub(crate) fn borrow(&self) -> Ref<'_, T> {
        self.value.borrow()
    }

    pub(crate) fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let is_modified = self.value.send_if_modified(modify);
        if is_modified {
            self.waiters.0.notify_waiters();
        }
        is_modified
    }

    pub(crate) fn send_replace(&self, value: T) {
        self.value.send_replace(value);
        self.waiters.0.notify_waiters();
    }
}

impl<T> Receiver<T> {
    pub(crate) fn borrow(&self) -> Ref<'_, T> {
        self.value.borrow()
    }

    pub(crate) fn borrow_and_update(&mut self) -> Ref<'_, T> {
        self.value.borrow_and_update()
    }

    pub(crate) fn mark_unchanged(&mut self) {
        self.value.mark_unchanged();
    }

    pub(crate) fn has_changed(&self) -> Result<bool, RecvError> {
        self.value.has_changed()
    }

    /// Waits for a value that it has not seen. Fails if there is none, and the sender is gone.
    pub(crate) async fn changed(&mut self) -> Result<(), RecvError> {
        loop {
            // `Notified` gets every `notify_waiters` from its creation on.
            let notified = self.waiters.notified();
            // Read first: a value that was sent before the channel closed still counts.
            let open = self.value.has_changed();
            if self.value.borrow_and_update().has_changed() {
                return Ok(());
            }
            open?;
            notified.await;
        }
    }

    pub(crate) async fn wait_for(&mut self, holds: impl Fn(&T) -> bool) -> Result<(), RecvError> {
        while !holds(&self.borrow_and_update()) {
            self.changed().await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::task::{JoinSet, yield_now};

    #[tokio::test]
    async fn receivers_wake_in_the_order_in_which_they_began_to_wait() {
        let ((sender, receiver), mut tasks) = (channel(false), JoinSet::new());
        for number in 0..20 {
            let mut receiver = receiver.clone();
            tasks.spawn(async move { receiver.wait_for(|value| *value).await.map(|()| number).unwrap() });
        }
        yield_now().await;
        sender.send_replace(true);
        assert_eq!(tasks.join_all().await, Vec::from_iter(0..20));
    }

    #[tokio::test]
    async fn the_last_value_is_seen_before_the_end() {
        let (sender, mut receiver) = channel(0);
        let mut waiting = receiver.clone();
        let ended = tokio::spawn(async move { waiting.wait_for(|value| *value == 2).await });
        sender.send_replace(1);
        yield_now().await;
        drop(sender);
        assert!(receiver.changed().await.is_ok() && receiver.changed().await.is_err());
        assert!(ended.await.unwrap().is_err());
    }
}
