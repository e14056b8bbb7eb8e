//! Takes snapshots of the states when commands pause, before leaving, and for a backup. [SV-20.4]

use super::task::Work;
use crate::Fleet;
use crate::runtime::engine::Core;
use std::time::Duration;
use tokio::sync::mpsc;

/// How long a checkpoint or a backup waits for a lagging state. Its commands are stored instead.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Checkpoint {
    /// The snapshots that are being taken, and their deadline.
    taking: Option<(mpsc::Receiver<()>, Duration)>,
    /// Until when a leaving member waits for it.
    awaited_until: Duration,
}

impl Core {
    /// The channel closes when the services have the snapshots of all tasks.
    fn queue_snapshots(&mut self, now: Duration) -> mpsc::Receiver<()> {
        self.serve_state_tasks(now);
        let (sender, done) = mpsc::channel(1);
        for queue in self.state_tasks.values_mut() {
            let sender = sender.clone();
            queue.send(now, Work::Snapshot(Box::new(move |_| drop(sender))));
        }
        done
    }

    /// Lets the disk free the space of data that commands have deleted.
    pub(crate) fn request_snapshots(&mut self, now: Duration) {
        if self.services.snapshot_interval().is_some_and(|after| now >= self.monitor.snapshots_requested + after) {
            self.monitor.snapshots_requested = now;
            self.queue_snapshots(now);
        }
    }

    /// Returns whether the tasks have new work.
    pub(crate) fn serve_checkpoint(&mut self, now: Duration) -> bool {
        let is_due = self.services.poll_checkpoint(now);
        if is_due {
            let deadline = self.checkpoint.taking.as_ref().map_or(now + SNAPSHOT_TIMEOUT, |(_, deadline)| *deadline);
            self.checkpoint.taking = Some((self.queue_snapshots(now), deadline));
        }
        if self.checkpoint.taking.take_if(|(done, deadline)| done.is_closed() || *deadline <= now).is_some() {
            self.services.store_checkpoint(now);
        }
        is_due
    }

    pub(crate) fn begin_last_checkpoint(&mut self, deadline: Duration) {
        self.checkpoint.awaited_until = deadline;
        self.serve_checkpoint(self.clock.now());
    }

    pub(crate) fn awaits_checkpoint(&self) -> bool {
        let is_busy = self.checkpoint.taking.is_some() || self.services.is_storing_snapshot();
        is_busy && self.clock.now() < self.checkpoint.awaited_until
    }
}

impl Fleet {
    /// Replaces the commands that the states have applied with snapshots, in memory.
    pub(crate) async fn refresh_snapshots(&self) {
        if let Some(mut done) = self.call(|core| core.queue_snapshots(core.clock.now())).await {
            self.within(self.handle.shared.clock.now() + SNAPSHOT_TIMEOUT, done.recv()).await;
        }
    }
}
