//! The daemon `sbd` with a shared disk.
//!
//! `fence_sbd` writes a message into its target's slot, waits, and succeeds. Only the target's daemon acts on the
//! message, so a machine on which that does not run is not reset.

use crate::world::supervision::ProcessEvent;
use crate::{Kind, NodeIx, Simulation};
use std::time::Duration;

/// How long the daemon takes at most to read a message.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of the watchdog that the daemon feeds. The agent waits twice as long.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A daemon that runs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sbd {
    suspended_until: Duration,
    /// When its watchdog resets the suspended machine.
    reset_at: Option<Duration>,
}

impl Simulation {
    /// A node starts, and so does the daemon unless it runs. It clears its slot, as with `SBD_STARTMODE=always`.
    pub(super) fn start_sbd(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        if host.processes.sbd.is_none() && self.builder.script.supervision.sbd.contains(&host.name) {
            host.processes.sbd = Some(Sbd::default());
            self.world.take_sbd_message(&host.name);
        }
    }

    pub(super) fn release_sbd(&mut self, at: NodeIx) {
        if self.hosts[at].processes.sbd.take().is_some() {
            self.note(Some(at), Kind::Fencing, "sbd has ended");
        }
    }

    /// A fence agent has started, and may have written a message.
    pub(super) fn poll_sbd_slots(&mut self) {
        for at in 0..self.hosts.len() {
            if self.hosts[at].processes.sbd.is_some() {
                self.schedule_process_event(self.now + POLL_INTERVAL, at, ProcessEvent::SbdDue);
            }
        }
    }

    pub(super) fn suspend_sbd(&mut self, at: NodeIx, span: Duration, watchdog_pauses: bool) {
        let Some(sbd) = &mut self.hosts[at].processes.sbd else { return };
        sbd.suspended_until = self.now + span;
        sbd.reset_at = (span >= TIMEOUT && !watchdog_pauses).then_some(self.now + TIMEOUT);
        let due = sbd.reset_at.unwrap_or(sbd.suspended_until + POLL_INTERVAL);
        self.schedule_process_event(due, at, ProcessEvent::SbdDue);
    }

    pub(super) fn sbd_due(&mut self, at: NodeIx) {
        let host = &self.hosts[at];
        let Some(sbd) = &host.processes.sbd else { return };
        if sbd.reset_at.is_some_and(|deadline| deadline <= self.now) {
            self.fence_itself(at, "resets itself: sbd has not fed its watchdog");
            self.boot(at);
        } else if sbd.suspended_until <= self.now
            && let Some(message) = self.world.take_sbd_message(&host.name)
        {
            self.fence_itself(at, &format!("obeys the message '{message}' on the shared disk"));
            if message != "off" {
                self.boot(at);
            }
        }
    }
}
