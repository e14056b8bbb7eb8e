//! Updates the state of links and hosts as time passes: silence, MTU, reachability [LK-9 to LK-11].

use std::net::SocketAddr;
use std::time::Duration;

use super::listing::{FORMER, number_of};
use super::{Knet, Output, PROBE_TIMEOUT_FACTOR, Path};
use crate::config::LinkMode;
use crate::deadlines::earliest;
use crate::link::heartbeat::Change;
use crate::link::mtu::{self, Search, Step};
use crate::link::packet::{self, Body, Packet};
use crate::link::watch::Visits;
use crate::quorum::{Level, LogLine};
use crate::wire::NodeId;

impl Knet {
    /// Handles expired timers.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.expedite(now);
        self.check_suspects(now);
        for (id, link) in self.path_keys() {
            let Some(path) = self.path_mut(id, link) else { continue };
            let change = path.beats.tick(now);
            let (pings, searches) = (path.beats.ping_due(now), path.search_deadline() <= now);
            if change == Change::Down {
                path.search = None;
                self.link_changed(id, link, false);
            }
            if pings {
                self.ping(now, id, link, true);
            }
            if searches {
                self.search_timers(now, id, link);
            }
        }
        self.retire_paths(now);
        self.review_contacts(now);
        self.choose_again();
        self.rekeying_timeout(now);
    }

    /// The host and link of every path.
    pub(super) fn path_keys(&self) -> Vec<(NodeId, u8)> {
        let mut keys = Vec::with_capacity(self.hosts.len() * self.sockets.len());
        for (id, host) in self.hosts.iter() {
            host.paths.keys().for_each(|link| keys.push((*id, *link)));
        }
        keys
    }

    /// Chooses links again, since one may have been up for long enough to be preferred.
    fn choose_again(&mut self) {
        if self.mode == LinkMode::Passive {
            let other: Vec<NodeId> =
                self.hosts.iter().filter(|(_, h)| h.chosen != h.best()).map(|(id, _)| *id).collect();
            other.into_iter().for_each(|id| self.recompute(id));
        }
    }

    /// When to call [`handle_timeout`](Knet::handle_timeout) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let query = self.directory.as_ref().and_then(|directory| directory.deadline());
        earliest(&[self.hosts.deadline(), query, self.rekeying_deadline(), self.visits.as_ref().and_then(Visits::late)])
    }

    /// The next thing to do, in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.hosts.refresh();
        self.outputs.pop_front()
    }

    fn search_timers(&mut self, now: Duration, id: NodeId, link: u8) {
        let overhead = self.slots.overhead();
        let encrypted = self.slots.sending().is_some();
        let Some(path) = self.hosts.get_mut(&id).and_then(|h| h.paths.get_mut(&link)) else { return };
        if !path.beats.connected || !path.beats.has_pinged() {
            return;
        }
        let step = match &mut path.search {
            None if now >= path.search_at && self.manual_mtu > 0 => {
                Step::Found(overhead.data(self.manual_mtu.saturating_sub(mtu::path_overhead(path.remote.ip()))))
            }
            None if now >= path.search_at => {
                let (search, step) = Search::begin(overhead, path.remote.ip(), path.largest);
                path.search = Some((search, Duration::MAX));
                step
            }
            Some((search, at)) if *at <= now => {
                if encrypted && path.timeout_factor < *PROBE_TIMEOUT_FACTOR.end() {
                    path.timeout_factor *= 2;
                    search.again()
                } else {
                    search.unanswered()
                }
            }
            _ => return,
        };
        self.search_step(now, id, link, step);
    }

    pub(super) fn handle_reply(&mut self, now: Duration, id: NodeId, link: u8, size: u32) {
        let Some(path) = self.hosts.get_mut(&id).and_then(|h| h.paths.get_mut(&link)) else { return };
        if self.detects_black_holes && !path.detection.take_reply(size) {
            return;
        }
        let Some((search, _)) = path.search.as_mut() else { return };
        let step = if search.size() == size { search.answered() } else { search.unanswered() };
        if path.timeout_factor > *PROBE_TIMEOUT_FACTOR.start() {
            path.timeout_factor /= 2;
        }
        self.search_step(now, id, link, step);
    }

    pub(super) fn send_probe(&mut self, id: NodeId, link: u8, size: u32, clear: u32) {
        let fill = (clear as usize).saturating_sub(packet::PROBE_LEN);
        let body = Body::Probe { link: number_of(link), size: (size as u16).to_le_bytes(), fill };
        let clear = Packet { from: self.me, max_version: packet::VERSION, body }.encode();
        self.transmit(id, link, &clear);
    }

    pub(super) fn search_step(&mut self, now: Duration, id: NodeId, link: u8, step: Step) {
        let overhead = self.slots.overhead();
        let encrypted = self.slots.sending().is_some();
        let interval = self.search_interval;
        let manual = self.manual_mtu > 0;
        let Some(path) = self.hosts.get_mut(&id).and_then(|h| h.paths.get_mut(&link)) else { return };
        match step {
            Step::Probe { size, clear } if self.detects_black_holes => self.begin_probe(now, id, link, size, clear),
            Step::Probe { size, clear } => {
                let timeout_factor = if encrypted { path.timeout_factor } else { 1 };
                if let Some((_, at)) = path.search.as_mut() {
                    *at = now + path.beats.effective_timeout() * timeout_factor;
                }
                self.send_probe(id, link, size, clear);
            }
            Step::Found(found) => {
                let valid = found >= overhead.minimum();
                path.search = None;
                path.detection.note_search_ended();
                let pause =
                    if self.detects_black_holes { path.beats.interval() * 4 } else { path.beats.effective_timeout() };
                // Lost probes look like a smaller MTU, so the search is repeated before that is believed.
                let less = !valid || (path.discovered && found < path.mtu);
                if less && !manual && !std::mem::replace(&mut path.doubted, true) {
                    path.search_at = now + pause;
                    return;
                }
                let old = std::mem::replace(&mut path.mtu, found);
                path.mtu_valid = valid;
                path.discovered = true;
                path.doubted = false;
                path.search_at = now + if valid || manual { interval } else { pause };
                if old != found && link < FORMER {
                    let text = format!(
                        "{} link change for host: {id} link: {link} from {old} to {found}",
                        LogLine::MTU_DISCOVERY
                    );
                    self.log(Level::Info, text);
                }
                self.recompute(id);
            }
            Step::Failed => {
                path.search = None;
                path.search_at = now + interval;
                self.log(
                    Level::Error,
                    format!(
                        "Aborting {} process: Too many attempts. MTU might have changed during discovery.",
                        LogLine::MTU_DISCOVERY
                    ),
                );
                self.recompute(id);
            }
        }
    }

    /// Whether a host has answered on any link since that link went down.
    pub fn answers(&self, id: NodeId) -> bool {
        self.hosts.get(&id).is_some_and(|host| host.paths.values().any(|path| path.beats.answers()))
    }

    /// The system refused a datagram as too long. It may have said which size would be accepted.
    pub fn handle_too_long(&mut self, now: Duration, link: u8, remote: SocketAddr, system_mtu: Option<u32>) {
        let found = self.hosts.iter_mut().find_map(|(id, host)| {
            let path = host.paths.get_mut(&link).filter(|p| p.remote == remote)?;
            path.search.as_mut().map(|(search, _)| (*id, search.refused(system_mtu)))
        });
        if let Some((id, step)) = found {
            self.search_step(now, id, link, step);
        }
    }

    pub(super) fn link_changed(&mut self, id: NodeId, link: u8, up: bool) {
        if link < FORMER {
            self.outputs.push_back(Output::Link { host: id, link, up });
            let state = if up { LogLine::LINK_UP } else { LogLine::LINK_DOWN };
            self.log(Level::Info, format!("host: {id} link: {link}{state}"));
        }
        self.recompute(id);
    }

    /// Logs the links in use for a host if they have changed. They are also computed after each MTU discovery.
    fn log_choice(&mut self, id: NodeId) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        let text = match self.mode {
            LinkMode::Passive => host.chosen.map(|link| {
                let priority = host.paths.get(&link).map_or(0, |p| p.priority);
                format!("host: {id} (passive) best link: {} (pri: {priority})", number_of(link))
            }),
            _ => Some(format!("host: {id} has {} active links", host.rotation.len())),
        };
        if host.logged_choice != text {
            host.logged_choice.clone_from(&text);
            text.into_iter().for_each(|text| self.log(Level::Info, text));
        }
    }

    /// [LK-10.2] for one host, and the fragment size of the node [LK-11.5].
    pub(super) fn recompute(&mut self, id: NodeId) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        host.rotation = host.carriers().map(|(link, _)| *link).collect();
        host.chosen = host.best();
        host.paths.iter_mut().for_each(|(link, path)| path.beats.is_last = host.rotation == [*link]);
        let reachable = !host.rotation.is_empty();
        let changed = std::mem::replace(&mut host.reachable, reachable) != reachable;
        if !reachable {
            host.window.reset(0);
        }
        if changed {
            (host.next_warning, host.warnings) = (Duration::ZERO, 0);
            self.outputs.push_back(Output::Host { host: id, reachable });
            if !reachable {
                self.replay.lose(id);
                self.log(Level::Warning, format!("host: {id} {}", LogLine::NO_ACTIVE_LINKS));
            }
            self.follow_rekeying();
        }
        self.log_choice(id);
        let minimum = self.slots.overhead().minimum();
        let of_path = |path: &Path| if path.discovered { path.mtu } else { minimum };
        let paths = self.hosts.values().flat_map(|h| h.paths.values());
        let data_mtu = paths.filter(|p| p.usable()).map(of_path).min().unwrap_or(minimum);
        if data_mtu != self.data_mtu {
            self.data_mtu = data_mtu;
            self.outputs.push_back(Output::DataMtu(data_mtu));
            self.log(Level::Info, format!("Global data MTU changed to: {data_mtu}"));
        }
    }
}
