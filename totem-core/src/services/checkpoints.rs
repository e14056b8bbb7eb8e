//! When the users' states are stored as snapshots, so that the next program need not replay their commands. [SV-20.4]

use super::Services;
use std::time::Duration;

/// How long the commands must have paused.
const IDLE_AFTER: Duration = Duration::from_secs(1);
/// A checkpoint rewrites the whole file. This bounds the average cost.
const BYTES_PER_SECOND: u64 = 128 << 10;
/// A check follows these commands after a pause, so that a burst shorter than the check interval leaves a record too.
const EARLY_CHECKS: [u64; 3] = [4, 32, 256];

#[derive(Default)]
pub(super) struct Checkpoints {
    /// When a state last changed, if that was after the last checkpoint.
    changed: Option<Duration>,
    /// The commands since the last pause.
    burst: u64,
    /// When the last one was made.
    last: Option<Duration>,
    /// The next one does not wait for a pause.
    is_urgent: bool,
}

impl Services {
    pub(super) fn note_command(&mut self) {
        let Checkpoints { changed, burst, .. } = &mut self.checkpoints;
        let has_paused = changed.replace(self.now).is_none_or(|last| self.now.saturating_sub(last) >= IDLE_AFTER);
        *burst = if has_paused { 1 } else { *burst + 1 };
        if EARLY_CHECKS.contains(burst) { self.check_soon() } else { self.check_later() }
    }

    /// A state is about to replay commands.
    pub(super) fn note_replay(&mut self) {
        self.checkpoints.changed = Some(self.now);
    }

    /// A member leaves, and may come back with another program. Without a disk it gets the others' snapshots then.
    pub(super) fn hasten_checkpoint(&mut self) {
        self.checkpoints.is_urgent = self.checkpoints.changed.is_some();
    }

    /// Whether to make a checkpoint now: hand in a [snapshot](Self::handle_snapshot) of each external state, then call
    /// [`store_checkpoint`](Self::store_checkpoint). Poll it about twice a second, and after asking to leave.
    pub fn poll_checkpoint(&mut self, now: Duration) -> bool {
        let Checkpoints { changed: Some(changed), last, is_urgent, .. } = self.checkpoints else { return false };
        let is_affordable = |at| now.saturating_sub(at).as_secs() >= self.data_bytes() / BYTES_PER_SECOND;
        let is_idle =
            now.saturating_sub(changed) >= IDLE_AFTER && !self.replica.copies.has_commands_after(self.committed.at());
        let is_due = (is_urgent || (is_idle && last.is_none_or(is_affordable))) && self.may_drop_commands();
        if is_due {
            (self.checkpoints.changed, self.checkpoints.is_urgent) = (None, false);
        }
        is_due
    }

    pub(super) fn has_older_program(&self) -> bool {
        self.screening.details.values().any(|it| it.state_version < self.config.state_version)
    }

    /// A rollback needs the commands if this program applies them differently, or writes what the old one cannot read.
    fn may_drop_commands(&self) -> bool {
        let differs = self.view.checks().differing().next().is_some();
        !self.has_older_program()
            && !differs
            && self.replays.are_sound()
            && !self.replica.copies.registered().is_empty()
    }

    /// Has the file rewritten with the present snapshots of the states.
    pub fn store_checkpoint(&mut self, now: Duration) {
        self.enter(now);
        self.checkpoints.last = Some(now);
        // It is not worth overwriting the file in place.
        self.replica.copies.has_first_snapshot |= self.snapshot_fits();
    }
}
