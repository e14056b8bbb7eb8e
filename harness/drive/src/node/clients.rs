//! Connects the node's loop to Pacemaker's local sockets, and through them to sbd.

use super::{Driver, answers};
use crate::cluster;
use crate::control::{Question, Request};
use crate::pacemaker::codec::View;
use crate::pacemaker::{Sockets, ToNode};
use harness_node::Output;
use harness_node::sbd::{Handshake, Phase};
use harness_node::timeline::Kind;
use std::time::Duration;

/// How long a node that has left waits for sbd to learn that. sbd asks every second.
const LAST_PING: Duration = Duration::from_secs(10);

impl Driver<'_> {
    pub(super) fn open_pacemaker_sockets(&mut self) {
        match Sockets::open(&self.counter.asks()) {
            Ok(sockets) => self.clients = sockets,
            Err(error) => {
                let text = "Pacemaker's local sockets are not opened, so sbd and dlm_stonith do not find this node";
                self.note(Kind::Fault, format!("{text}: {error}"));
            }
        }
        if let Some(sbd) = &self.guard.sbd
            && self.node.is_held()
        {
            self.handshake = Handshake::new(&sbd.settings);
            self.note(Kind::Fault, "waits until sbd watches this machine".to_owned());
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
            })),
            ToNode::SbdKnows(phase) => self.handshake.handle_ping(phase),
            ToNode::Log(line) => self.note(Kind::Fault, line),
        }
    }

    pub(super) fn watch_sbd(&mut self) {
        let now = self.clock.now();
        let Some(sbd) = self.guard.sbd.as_mut().filter(|sbd| sbd.due() <= now) else { return };
        let is_ready = sbd.turn(now, self.ring.turns(), self.node.may_go_on());
        if self.handshake.phase() == Phase::Waiting {
            if is_ready {
                self.handshake.handle_ready();
            }
            if self.handshake.phase() == Phase::Running {
                self.feed(|node, now| node.release(now));
            }
        } else if !is_ready && sbd.settings.watchdog.take().is_some() && self.guard.watchdog.is_none() {
            self.note(Kind::Fault, "sbd has ended, so this machine has no watchdog".to_owned());
            self.feed(|node, now| node.handle_watchdog_lost(now));
        }
    }

    /// Answers sbd until it knows that the node has left in order.
    pub(super) async fn sign_off_from_sbd(&mut self) {
        if !self.guard.may_disarm {
            return;
        }
        self.guard.sbd.iter().for_each(|sbd| sbd.resume());
        self.handshake.handle_clean_exit();
        let serve = async {
            while self.handshake.must_linger() {
                self.pass_on_queries();
                tokio::select! {
                    Some(message) = self.clients.next() => self.serve_client(message),
                    // sbd sends no ping while it waits for a query of the CIB.
                    Some(ask) = self.counter.next() => {
                        if matches!(ask.question, Question::Request(Request::Cluster(cluster::Request::Cib { .. }))) {
                            self.answer(ask);
                        }
                    }
                    done = self.workers.next() => if let Some(done) = done {
                        self.node.handle_done(self.clock.now(), done);
                    },
                }
            }
        };
        let _ = tokio::time::timeout(LAST_PING, serve).await;
    }

    /// Of a node that has ended, only computations and replies are carried out.
    fn pass_on_queries(&mut self) {
        while let Some(work) = self.node.poll_work() {
            self.workers.work(work);
        }
        while let Some(output) = self.node.poll_output() {
            if let Output::Reply { number, reply } = output {
                self.answers.end(number, reply);
            }
        }
    }
}
