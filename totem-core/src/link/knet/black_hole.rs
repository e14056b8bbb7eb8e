//! Detects MTU black holes: paths that carry pings, and drop larger packets without a report [LK-11.8].

use std::time::Duration;

use super::{Knet, Path};
use crate::link::mtu;
use crate::quorum::Level;
use crate::wire::NodeId;

/// A size counts as too large when so many probes in a row were lost.
const MAX_PROBES: u8 = 3;
/// Drivers batch only packets up to this size.
const ETHERNET: u32 = 1500;
/// An upper bound of what headers and encryption add to a message.
const HEADERS: u32 = 160;

/// A probe that has not been answered.
#[derive(Clone, Copy)]
struct Probe {
    size: u32,
    clear: u32,
    /// With two, the driver sends them as a batch.
    copies: u8,
    sent_at: Duration,
    losses: u8,
}

/// The state of the detection on one path.
#[derive(Clone, Default)]
pub(super) struct Detection {
    probe: Option<Probe>,
    /// Bytes sent since the last check. No packet or batch was larger.
    unchecked: u32,
    check_at: Duration,
    /// Whether a probe was given up since the last search ended.
    failed: bool,
    batches: bool,
}

impl Detection {
    pub(super) fn note_message(&mut self, length: usize) {
        self.unchecked = self.unchecked.saturating_add(length as u32 + HEADERS);
    }

    pub(super) fn note_search_ended(&mut self) {
        self.batches = !std::mem::take(&mut self.failed);
    }

    /// Takes a reply. Returns whether it is for the probe that is in flight.
    pub(super) fn take_reply(&mut self, size: u32) -> bool {
        self.probe.take_if(|probe| probe.size == size).is_some()
    }
}

impl Knet {
    /// From here on, checks that packets of the size in use still arrive, and finds a smaller size within a few round
    /// trips if they do not. The other hosts need not do the same. The driver has to follow
    /// [`may_batch`](Self::may_batch).
    pub fn detect_black_holes(&mut self) {
        self.detects_black_holes = true;
    }

    /// Whether the driver may send several datagrams as one packet (UDP segmentation offload). Packet filters and
    /// virtual interfaces see such a batch before it is split, and may drop it for its total length.
    pub fn may_batch(&self) -> bool {
        let mut paths = self.hosts.values().flat_map(|host| host.paths.values());
        !self.detects_black_holes || paths.all(|path| path.detection.batches || !path.beats.connected)
    }

    pub(super) fn path_mut(&mut self, id: NodeId, link: u8) -> Option<&mut Path> {
        self.hosts.get_mut(&id)?.paths.get_mut(&link)
    }

    /// Sends a probe of the search. It has no timeout: a pong tells that it was lost.
    pub(super) fn begin_probe(&mut self, now: Duration, id: NodeId, link: u8, size: u32, clear: u32) {
        self.send_tracked(id, link, Probe { size, clear, copies: 1, sent_at: now, losses: 0 });
    }

    fn send_tracked(&mut self, id: NodeId, link: u8, probe: Probe) {
        let Some(path) = self.path_mut(id, link) else { return };
        path.detection.probe = Some(probe);
        if probe.losses > 0 || path.detection.failed {
            path.beats.ask();
        }
        for _ in 0..probe.copies {
            self.send_probe(id, link, probe.size, probe.clear);
        }
    }

    /// A ping of the time `asked_at` was answered, so a probe that was sent before it should have been, too.
    pub(super) fn check_path(&mut self, now: Duration, id: NodeId, link: u8, asked_at: Duration) {
        let Some(path) = self.path_mut(id, link).filter(|path| path.beats.connected) else { return };
        match path.detection.probe {
            None => self.begin_check(now, id, link),
            Some(probe) if asked_at <= probe.sent_at => {}
            Some(probe) if probe.losses + 1 < MAX_PROBES => {
                self.send_tracked(id, link, Probe { sent_at: now, losses: probe.losses + 1, ..probe });
            }
            Some(probe) => self.give_up_probe(now, id, link, probe.size),
        }
    }

    /// Sends a probe that is as large as recent packets can have been.
    fn begin_check(&mut self, now: Duration, id: NodeId, link: u8) {
        let overhead = self.slots.overhead();
        let Some(path) = self.path_mut(id, link).filter(|path| path.discovered && path.mtu_valid) else { return };
        let detection = &mut path.detection;
        if now < detection.check_at || detection.unchecked <= overhead.minimum() {
            return;
        }
        detection.check_at = now + path.beats.interval() / 2;
        let sent = std::mem::take(&mut detection.unchecked);
        let (size, clear) = overhead.probe(sent.min(path.mtu), mtu::path_overhead(path.remote.ip()));
        let copies = if detection.batches && sent > path.mtu && size <= ETHERNET { 2 } else { 1 };
        self.send_tracked(id, link, Probe { size, clear, copies, sent_at: now, losses: 0 });
    }

    fn give_up_probe(&mut self, now: Duration, id: NodeId, link: u8, size: u32) {
        let Some(path) = self.path_mut(id, link) else { return };
        path.detection = Detection { failed: true, ..Detection::default() };
        if let Some((search, _)) = &mut path.search {
            let step = search.unanswered();
            return self.search_step(now, id, link, step);
        }
        // Until the search has ended, fragments have the minimum size.
        (path.discovered, path.search_at) = (false, now);
        self.log(Level::Info, format!("host: {id} link: {link} has stopped carrying packets of {size} bytes"));
        self.recompute(id);
    }
}
