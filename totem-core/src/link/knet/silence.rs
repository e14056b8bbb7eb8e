//! Fast failure detection: pings again as soon as a pong or the token is late, and reports hosts that stay silent.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Host, Knet, Path};
use crate::link::watch::{TICK, Visits};
use crate::wire::NodeId;

/// How long a host with these paths may be silent. Their timers decide.
fn longest_silence(paths: &BTreeMap<u8, Path>) -> Duration {
    let connected = paths.values().filter(|path| path.beats.connected);
    connected.map(|path| path.beats.longest_silence()).max().unwrap_or(Duration::MAX)
}

impl Host {
    pub(super) fn silence_deadline(&self) -> Option<Duration> {
        if self.is_watched { self.pings.next(|| longest_silence(&self.paths)) } else { None }
    }
}

impl Knet {
    /// Whether to watch hosts closely: they get more pings than configured, and [`silent`](Self::silent) tells earlier
    /// than the links' timers that one does not answer.
    pub fn watch(&mut self, closely: bool) {
        if self.visits.is_some() != closely {
            self.visits = closely.then(Visits::default);
            // Silence from the time of the lower ping rate does not count.
            self.hosts.values_mut().for_each(|host| host.pings.heard());
        }
        for host in self.hosts.values_mut() {
            host.is_watched = closely;
            host.paths.values_mut().for_each(|path| path.beats.watch(closely));
        }
    }

    /// The ring's token has come.
    pub fn handle_token(&mut self, now: Duration) {
        if let Some(visits) = &mut self.visits {
            visits.visit(now);
        }
    }

    /// The next host that was reachable, and has ignored pings for long enough to count as failed. It is reported again
    /// if it stays silent. None is reported while less than half of the cluster is heard.
    pub fn silent(&mut self) -> Option<NodeId> {
        let (&id, host) = self.hosts.iter_mut().find(|(_, host)| host.pings.given_up)?;
        host.pings.given_up = false;
        (!self.may_be_isolated()).then_some(id)
    }

    /// Whether less than half of the cluster is heard, this node included. The fault may then be local, such as an
    /// inbound firewall, and declaring a peer failed would split the healthy members.
    pub(crate) fn may_be_isolated(&self) -> bool {
        let heard = self.hosts.values().filter(|host| host.paths.values().any(|path| path.beats.was_heard_lately()));
        (heard.count() + 1) * 2 < self.hosts.len() + 1
    }

    /// Whether a closely watched host has not answered a ping from this time or earlier.
    pub(crate) fn is_waiting_since(&self, time: Duration) -> bool {
        self.visits.is_some() && self.hosts.values().any(|host| host.reachable && host.pings.is_waiting_since(time))
    }

    /// Pings the hosts whose pong is late, or all if the token is.
    pub(super) fn expedite(&mut self, now: Duration) {
        let due = self.poll_timeout();
        let Some(visits) = &mut self.visits else { return };
        let all = visits.missed(now);
        // Nothing was read while this side was paused.
        let missed = due.map_or(Duration::ZERO, |due| now.saturating_sub(due));
        let missed = if missed > TICK { missed } else { Duration::ZERO };
        for host in self.hosts.values_mut() {
            let late = host.pings.is_late(now, missed, || longest_silence(&host.paths));
            for path in host.paths.values_mut() {
                path.beats.expedite(late);
                if all {
                    path.beats.ask();
                }
            }
        }
    }
}
