//! Work that is split into shards, which spread evenly over the members.

use super::lock::RETRY_INTERVAL;
use crate::{Fleet, Lock, Request, Token, trace};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;
use totem_core::services::Sharding;

/// A fixed number of shards, each with one holder at most.
///
/// The members that [`run`](Self::run) them hold equal numbers of shards, to within one. When a member joins or leaves,
/// as few shards as possible move.
#[derive(Clone, Debug)]
#[must_use = "the member gets no shards until `run`"]
pub struct Shards {
    fleet: Fleet,
    sharding: Arc<Sharding>,
}

/// A shard that this member holds. Rebalancing waits until it and its clones are dropped, so a thread that has one can
/// finish its step. Do not store it.
#[derive(Clone)]
pub struct Shard {
    index: u16,
    lock: Arc<Lock>,
    /// Dropped after the lock.
    guard: Arc<Lock>,
}

impl fmt::Debug for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shard").field("index", &self.index).field("token", &self.token()).finish()
    }
}

impl Shard {
    /// The shard's number, from 0.
    pub fn index(&self) -> u16 {
        self.index
    }

    /// The fencing token: greater than that of every earlier holder. Storage must keep the highest one for each shard
    /// or key, not one for all shards.
    pub fn token(&self) -> Token {
        self.lock.token()
    }

    /// The shard's lease, with [`remaining`](Lock::remaining), [`confirm`](Lock::confirm) and the like.
    pub fn lease(&self) -> &Lock {
        &self.lock
    }
}

impl Shards {
    /// Returns the shard of a key. The mapping is the same on all members and in all releases.
    pub fn shard_of(&self, key: impl AsRef<[u8]>) -> u16 {
        self.sharding.shard_of(key.as_ref())
    }

    /// The name of the member that holds a shard, for routing a request. `None` while the shard moves, its holder is
    /// unreachable, or this member has no quorum.
    ///
    /// The shard may move at any time, so the receiver must act only within [`run`](Self::run).
    #[track_caller]
    pub fn owner(&self, shard: u16) -> impl Future<Output = Option<String>> {
        trace::read("owner", async move {
            let lock = self.sharding.lock(shard);
            let holder = self.fleet.look(move |services| services.holders(lock.lock_names().first()?).pop()).await??;
            let (name, view) = (self.fleet.handle.roster().name(holder.session.node), self.fleet.view());
            (view.can_act && view.members.contains(&name)).then_some(name)
        })
    }

    /// Runs `work` in a tokio task for each shard of this member, until the member leaves or this future is dropped.
    ///
    /// The work is cancelled when the lease ends, and before the shard moves. Work that returns is started again after
    /// 200 ms. That is also how often the shares are checked.
    ///
    /// # Panics
    /// If `work` panics. The shards then move to the other members.
    #[track_caller]
    pub fn run<F: Future<Output = ()> + Send + 'static>(
        &self,
        work: impl Fn(Shard) -> F + Send + Sync + 'static,
    ) -> impl Future<Output = ()> {
        let work = Arc::new(work);
        trace::plain("run", async move { while self.take_part(work.clone()).await.is_some() {} }).enclosing()
    }

    /// Runs until this member's session ends. Returns `None` if the member has left.
    async fn take_part<F: Future<Output = ()> + Send + 'static>(&self, work: Work<F>) -> Option<()> {
        let guard = Arc::new(self.acquire(self.sharding.guard()).await?);
        let token = guard.token();
        // Wait for earlier members with another shard count: they map the same key to a different lock.
        while !self.look(move |sharding, services| sharding.admits(services, token)).await? {
            sleep(RETRY_INTERVAL).await;
        }
        let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<u16, AbortHandle>::new());
        let _membership = self.acquire(self.sharding.membership()).await?;
        while !guard.is_lost() {
            if let Some(share) = self.look(Sharding::share).await? {
                running.iter().filter(|(index, _)| !share.contains(index)).for_each(|(_, task)| task.abort());
                running.retain(|index, task| share.contains(index) && !task.is_finished());
                for index in share {
                    let start = || tasks.spawn(self.clone().hold(index, guard.clone(), work.clone()));
                    running.entry(index).or_insert_with(start);
                }
            }
            sleep(RETRY_INTERVAL).await;
            while let Some(ended) = tasks.try_join_next() {
                if let Some(panic) = ended.err().and_then(|error| error.try_into_panic().ok()) {
                    std::panic::resume_unwind(panic);
                }
            }
        }
        Some(())
    }

    async fn hold<F: Future<Output = ()>>(self, index: u16, guard: Arc<Lock>, work: Work<F>) {
        let Some(lock) = self.acquire(self.sharding.lock(index)).await else { return };
        let shard = Shard { index, lock: Arc::new(lock), guard };
        // A pending lock request is retried in the next session, in which this guard is no longer valid.
        while !shard.lock.is_lost() && !shard.guard.is_lost() {
            shard.lock.run(async { work(shard.clone()).await }).await;
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Waits for a lock until the member leaves.
    async fn acquire(&self, request: Request) -> Option<Lock> {
        loop {
            if let Ok(lock) = self.fleet.claim(request.clone()).await {
                return Some(lock);
            }
            self.fleet.look(|_| ()).await?;
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn look<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Sharding, &crate::Services) -> T + Send + 'static,
    ) -> Option<T> {
        let sharding = self.sharding.clone();
        self.fleet.look(move |services| look(&sharding, services)).await
    }
}

type Work<F> = Arc<dyn Fn(Shard) -> F + Send + Sync>;

impl Fleet {
    /// Returns the set of `count` shards (at least one) called `name`. Each is a lock with the prefix `NAME/shards`.
    ///
    /// A deploy may change the count. A member gets no shards until all that came before it with another count have
    /// stopped, so no key has two holders.
    pub fn shards(&self, name: &str, count: u16) -> Shards {
        Shards { fleet: self.clone(), sharding: Arc::new(Sharding::new(name, count)) }
    }
}
