//! Watches hosts closely: asks again as soon as an answer or the token is late, and tells who stays silent.

use std::time::Duration;

use super::{Host, Knet};
use crate::link::watch::{TICK, Visits};
use crate::wire::NodeId;

impl Host {
    /// How long it may be silent. Its links' timers decide.
    fn longest_silence(&self) -> Duration {
        let connected = self.paths.values().filter(|path| path.beats.connected);
        connected.map(|path| path.beats.longest_silence()).max().unwrap_or(Duration::MAX)
    }
}

impl Knet {
    /// Whether to watch hosts closely: they get more pings than configured, and [`silent`](Self::silent) tells earlier
    /// than the links' timers that one does not answer.
    pub fn watch(&mut self, closely: bool) {
        if self.visits.is_some() != closely {
            self.visits = closely.then(Visits::default);
            // Who was asked seldom until now, is not judged by that.
            self.hosts.values_mut().for_each(|host| host.questions.heard());
        }
        self.hosts.values_mut().flat_map(|host| host.paths.values_mut()).for_each(|path| path.beats.watch(closely));
    }

    /// The ring's token has come.
    pub fn handle_token(&mut self, now: Duration) {
        if let Some(visits) = &mut self.visits {
            visits.visit(now);
        }
    }

    /// A host that was reachable, and has left all questions unanswered for so long that it must have ended. Each is
    /// told once, and again if it stays silent. None is while less than half of the cluster is heard.
    pub fn silent(&mut self) -> Option<NodeId> {
        let (&id, host) = self.hosts.iter_mut().find(|(_, host)| host.questions.given_up)?;
        host.questions.given_up = false;
        (!self.may_be_deaf()).then_some(id)
    }

    /// Whether less than half of the cluster is heard, this node included. Then silence may be its own fault, as behind
    /// a firewall that lets nothing in. The others would believe its word that one of them has ended, and part.
    pub(crate) fn may_be_deaf(&self) -> bool {
        let heard = self.hosts.values().filter(|host| host.paths.values().any(|path| path.beats.was_heard_lately()));
        (heard.count() + 1) * 2 < self.hosts.len() + 1
    }

    /// Asks those again whose answer is late, and all if the token is.
    pub(super) fn hurry(&mut self, now: Duration) {
        let due = self.poll_timeout();
        let Some(visits) = &mut self.visits else { return };
        let all = visits.missed(now);
        // Nothing was read while this side stood still.
        let missed = due.map_or(Duration::ZERO, |due| now.saturating_sub(due));
        let missed = if missed > TICK { missed } else { Duration::ZERO };
        for host in self.hosts.values_mut() {
            let longest = host.longest_silence();
            let late = host.questions.is_late(now, missed, longest);
            for path in host.paths.values_mut() {
                path.beats.hurry(late);
                if all {
                    path.beats.ask();
                }
            }
        }
    }

    pub(super) fn silence_deadline(&self) -> Option<Duration> {
        let visits = self.visits.as_ref()?;
        let hosts = self.hosts.values().filter_map(|host| host.questions.next(host.longest_silence()));
        hosts.chain(visits.late()).min()
    }
}
