//! Connects the node's loop to Pacemaker's local sockets, and through them to sbd.

use super::{Driver, answers};
use crate::pacemaker::ToNode;
use crate::pacemaker::codec::View;
use harness_node::sbd::{Handshake, Phase};
use harness_node::timeline::Kind;
use std::time::Duration;
use totem_core::quorum::Level;

/// How long a node that has left waits for sbd to learn that. sbd asks every second.
const LAST_PING: Duration = Duration::from_secs(10);
/// The time for the threads of connections to close them.
const CLOSING: Duration = Duration::from_millis(200);

impl Driver<'_> {
    pub(super) fn open_pacemaker_sockets(&mut self) {
        if let Err(error) = self.clients.open() {
            let text = "Pacemaker's local sockets are not opened, so sbd and dlm_stonith do not find this node";
            self.note(Kind::Fault, format!("{text}: {error}"));
        }
        let Some(sbd) = &mut self.supervision.sbd else { return };
        if self.node.is_held() {
            self.handshake = Handshake::new(&sbd.settings);
            self.note_at(Level::Notice, Kind::Fault, "waits until sbd watches this machine".to_owned());
        } else if sbd.is_starting() && self.supervision.watchdog.is_none() {
            sbd.late_handshake = Some(Handshake::new(&sbd.settings));
            self.note_at(Level::Notice, Kind::Fault, "has no watchdog until sbd has started".to_owned());
            self.feed(|node, now| node.handle_watchdog_lost(now));
        }
    }

    pub(super) fn serve_client(&mut self, message: ToNode) {
        match message {
            // The client may have gone.
            ToNode::View(client) => drop(client.send(View {
                report: answers::report(&self.node),
                names: self.node.names().clone(),
                members: self.node.members().to_vec(),
                phase: self.handshake.phase(),
                time: (self.clock.epoch() + self.clock.now()).as_secs(),
                cib_changes: self.node.cib_changes(),
                remote: None,
                hides_lost_quorum: self.supervision.sbd.as_ref().is_some_and(|sbd| sbd.reliable_timeout().is_some())
                    && self.clock.now() < self.node.feed_until(),
            })),
            ToNode::SbdKnows(phase) => {
                let late = self.supervision.sbd.as_mut().and_then(|sbd| sbd.late_handshake.as_mut());
                late.into_iter().chain([&mut self.handshake]).for_each(|handshake| handshake.handle_ping(phase));
            }
            ToNode::Log(line) => self.note(Kind::Fault, line),
        }
    }

    pub(super) fn watch_sbd(&mut self) {
        let now = self.clock.now();
        let Some(sbd) = self.supervision.sbd.as_mut().filter(|sbd| sbd.due() <= now) else { return };
        let is_ready = sbd.tick(now, self.ring.iterations(), self.node.feed_until());
        if self.handshake.phase() == Phase::Waiting {
            if is_ready && !self.is_ring_only() {
                self.handshake.handle_ready();
            }
            if self.handshake.phase() == Phase::Running {
                self.feed(|node, now| node.release(now));
            }
        } else if let Some(handshake) = &mut sbd.late_handshake {
            if is_ready {
                handshake.handle_ready();
            }
            if sbd.late_handshake.take_if(|handshake| handshake.phase() == Phase::Running).is_some() {
                let timeout = sbd.reliable_timeout();
                self.note_at(Level::Notice, Kind::Fault, "sbd watches this machine".to_owned());
                self.feed(|node, now| node.handle_watchdog(now, timeout));
            }
        } else if !is_ready && sbd.settings.watchdog.take().is_some() && self.supervision.watchdog.is_none() {
            self.note(Kind::Fault, "sbd has ended, so this machine has no watchdog".to_owned());
            self.feed(|node, now| node.handle_watchdog_lost(now));
        }
    }

    /// Answers sbd until it knows that the node has left cleanly.
    pub(super) async fn sign_off_from_sbd(&mut self) {
        if !self.supervision.may_disarm {
            return;
        }
        self.supervision.sbd.iter().filter(|sbd| sbd.may_release).for_each(|sbd| sbd.release());
        self.handshake.handle_clean_exit();
        if !self.handshake.must_linger() {
            return;
        }
        // As with Pacemaker, the CIB goes first. In the other order, the sbd of Debian 13 crashes.
        self.control_server.close();
        tokio::time::sleep(CLOSING).await;
        let serve = async {
            while self.handshake.must_linger()
                && let Some(message) = self.clients.next().await
            {
                self.serve_client(message);
            }
        };
        let _ = tokio::time::timeout(LAST_PING, serve).await;
    }
}
