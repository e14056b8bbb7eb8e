//! The program of a pod: it writes, and competes for locks.

use super::oracle::Oracle;
use harness_fleet::{AsyncState, Bytes, Context, Fleet, Snapshot, Turn};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use testnet::ms;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// The map of [`Program::write`].
pub(super) const WRITES: &str = "writes";
/// The time between two readings of `remaining()`, and between attempts.
const INTERVAL: Duration = ms(100);

pub(super) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What the tasks of a process share.
pub(super) struct Program {
    pub(super) pod: usize,
    /// Unique in the run.
    pub(super) process: u64,
    pub(super) fleet: Fleet,
    pub(super) oracle: Arc<Mutex<Oracle>>,
    /// Makes the holders read `remaining()`, so that they see every renewal.
    pub(super) renewed: Notify,
    /// Makes them release their locks.
    pub(super) hand_over: Notify,
}

impl Program {
    fn oracle(&self) -> MutexGuard<'_, Oracle> {
        locked(&self.oracle)
    }

    /// Writes a new key after each interval.
    pub(super) async fn write(self: Arc<Self>, interval: Duration) {
        let map = self.fleet.map(WRITES);
        for number in 0..u64::MAX {
            let key = format!("{}.{number}", self.process);
            let begun = self.oracle().now;
            let limit = self.oracle().write_limit;
            let mut put = std::pin::pin!(map.put(key.clone(), ""));
            let outcome = match timeout(limit, &mut put).await {
                Ok(outcome) => outcome,
                Err(_) => {
                    self.oracle().write_failed(self.pod, begun, format!("it takes over {limit:?}"));
                    put.await
                }
            };
            match outcome {
                Ok(_) => _ = self.oracle().acknowledged.insert(key),
                Err(why) => self.oracle().write_failed(self.pod, begun, why),
            }
            sleep(interval).await;
        }
    }

    /// Competes for a lock through `exactly_one`.
    pub(super) async fn campaign(self: Arc<Self>, lock: usize) {
        let mut election = self.fleet.exactly_one(format!("lock {lock}"));
        while let Some(turn) = election.turn().await {
            if self.work(lock, &turn).await.is_none() {
                turn.hand_over().await;
            }
        }
        // Dropping the election would release it.
        std::future::pending().await
    }

    /// Competes for a lock through `lock`.
    pub(super) async fn acquire(self: Arc<Self>, lock: usize) {
        loop {
            if let Ok(turn) = self.fleet.lock(format!("lock {lock}")).await {
                // The last step takes as long as was promised, and only then is the lock dropped.
                sleep(self.work(lock, &turn).await.unwrap_or_default()).await;
                self.oracle().released(lock, self.pod);
            }
            sleep(INTERVAL).await;
        }
    }

    /// Works under a lease. Returns the rest of the promised time if it is cancelled, or `None` to hand over.
    async fn work(&self, lock: usize, turn: &Turn<'_>) -> Option<Duration> {
        let steps = async {
            loop {
                self.oracle().promised(lock, self.pod, self.process, turn.token(), turn.remaining());
                let _ = timeout(INTERVAL, self.renewed.notified()).await;
            }
        };
        tokio::select! {
            biased;
            _ = turn.run::<()>(steps) => Some(self.oracle().cancelled(lock, self.pod)),
            () = self.hand_over.notified() => {
                self.oracle().released(lock, self.pod);
                None
            }
        }
    }
}

/// A state without content, whose commands take this long.
pub(super) struct Throttled(pub(super) Duration);

impl AsyncState for Throttled {
    async fn apply(&mut self, _: Bytes, _: &Context) -> Result<Bytes, Bytes> {
        if !self.0.is_zero() {
            sleep(self.0).await;
        }
        Ok(Bytes::new())
    }

    fn snapshot(&self) -> Snapshot {
        Bytes::new().into()
    }

    fn restore(&mut self, _: Bytes) -> Result<(), String> {
        Ok(())
    }
}
