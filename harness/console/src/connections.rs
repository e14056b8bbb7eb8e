//! Limits the open connections. When the limit is reached, a new client replaces one that keeps the console waiting.

use super::locked;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

const LIMIT: usize = 64;
/// The minimum age of a connection that is evicted, so that all clients of a burst are served.
const GRACE: Duration = Duration::from_secs(2);
/// How often to look for a free slot while at the limit.
const RETRY: Duration = Duration::from_millis(20);

/// Since when a connection has been waiting for its client to send or read; `None` while a page is made for it.
pub(super) type Idle = Arc<Mutex<Option<Instant>>>;

struct Connection {
    peer: IpAddr,
    opened: Instant,
    idle: Idle,
    task: JoinHandle<()>,
}

#[derive(Default)]
pub(super) struct Connections(Vec<Connection>);

impl Connections {
    /// Serves a connection in its own task, as soon as a slot is free.
    pub(super) async fn add<F>(&mut self, peer: IpAddr, serve: impl FnOnce(Idle) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        while !self.evict() {
            tokio::time::sleep(RETRY).await;
        }
        let opened = Instant::now();
        let idle = Arc::new(Mutex::new(Some(opened)));
        self.0.push(Connection { peer, opened, task: tokio::spawn(serve(idle.clone())), idle });
    }

    /// At the limit, closes the longest idle connection of the address that has the most.
    fn evict(&mut self) -> bool {
        self.0.retain(|connection| !connection.task.is_finished());
        if self.0.len() < LIMIT {
            return true;
        }
        let share = |connection: &Connection| self.0.iter().filter(|other| other.peer == connection.peer).count();
        let most = self.0.iter().map(share).max();
        let candidates =
            self.0.iter().enumerate().filter(|(_, it)| Some(share(it)) == most && it.opened.elapsed() >= GRACE);
        let Some((_, at)) = candidates.filter_map(|(at, it)| Some(((*locked(&it.idle))?, at))).min() else {
            return false;
        };
        self.0.swap_remove(at).task.abort();
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn stalled_clients_are_evicted_first() {
        let (mut open, person, stalled) = (Connections::default(), [10, 0, 0, 1].into(), [10, 0, 0, 2].into());
        for peer in [person].into_iter().chain([stalled; LIMIT - 1]) {
            open.add(peer, |_| std::future::pending()).await;
        }
        *locked(&open.0[1].idle) = None;
        open.0.iter_mut().for_each(|connection| connection.opened -= GRACE);
        open.add(person, |_| std::future::pending()).await;
        assert_eq!((open.0.len(), open.0.iter().filter(|it| it.peer == person).count()), (LIMIT, 2));
        assert!(open.0.iter().any(|it| locked(&it.idle).is_none()), "a page that is being made is not interrupted");
    }
}
