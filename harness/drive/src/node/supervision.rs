//! Connects the node's loop to its supervisor, its watchdog and its units.

use super::Driver;
use crate::supervisor::ring_only;
use harness_node::sbd::Phase;
use harness_node::supervisor::Message;
use harness_node::timeline::Kind;
use std::io;
use std::time::Duration;
use totem_core::config::Config;

/// How often a node looks at its [`ring_only`] file while it waits for a change.
const UNIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Driver<'_> {
    pub(super) fn begin_supervision(&mut self, config: &Config) {
        self.configure_supervision(config);
        let recorded = self.supervision.begin(&mut self.node);
        self.note_unrecorded(recorded);
        if let Err(error) = self.runner.adopt_orphans(|orphan| self.node.adopt(self.clock.now(), orphan)) {
            self.note(Kind::Fault, format!("cannot keep track of agents across restarts: {error}"));
        }
        agents::process::output_warning().into_iter().for_each(|text| self.note(Kind::Fault, text));
    }

    pub(super) fn configure_supervision(&mut self, config: &Config) {
        if let Err(error) = self.supervision.configure(config) {
            self.note(Kind::Fault, format!("notices of supervisors cannot be sent or checked: {error}"));
        }
    }

    pub(super) fn notify_supervisor(&mut self, message: Message) {
        let recorded = self.supervision.tell(&self.node, message);
        self.note_unrecorded(recorded);
    }

    pub(super) fn compact_record(&mut self) {
        let recorded = self.supervision.compact_record();
        self.note_unrecorded(recorded);
    }

    fn note_unrecorded(&mut self, recorded: io::Result<()>) {
        if let Err(error) = recorded {
            self.note(Kind::Fault, format!("cannot record which resources are active: {error}"));
        }
    }

    pub(super) fn handle_notice(&mut self, datagram: &[u8]) {
        if let Some(notice) = self.supervision.notice_in(datagram) {
            self.feed(|node, now| node.handle_notice(now, notice));
        }
    }

    /// Whether the units want only the ring to run.
    pub(super) fn is_ring_only(&self) -> bool {
        self.supervision.follows_units && ring_only::is_requested()
    }

    pub(super) fn units_due(&self) -> Option<Duration> {
        let waits = self.supervision.follows_units && (self.node.is_held() || self.node.is_drained());
        waits.then(|| self.clock.now() + UNIT_POLL_INTERVAL)
    }

    /// Takes the second step of a start or a stop, once nothing delays it.
    pub(super) fn follow_units(&mut self) {
        if self.units_due().is_none() {
            return;
        }
        if self.node.is_drained() {
            if !ring_only::is_drained() && ring_only::report_drained().is_err() {
                self.feed(|node, now| node.keep_ring(now, false));
            }
        } else if self.handshake.phase() != Phase::Waiting && !self.is_ring_only() {
            self.feed(|node, now| node.release(now));
        }
    }

    pub(super) fn feed_watchdog(&mut self) {
        let now = self.clock.now();
        let Some(watchdog) = self.supervision.watchdog.as_mut().filter(|watchdog| watchdog.due() <= now) else {
            return;
        };
        let until = self.node.feed_until();
        if let Some(error) = watchdog.tick(self.clock.now(), self.ring.iterations(), until) {
            self.note(Kind::Fault, format!("the watchdog cannot be updated and will reset this machine: {error}"));
        }
    }
}
