//! Keeps a ring among members that all reach each other, although others are connected only partly or badly. [PC-1]
//!
//! When something is amiss, members probe each other, and agree on the best set that has quorum. The ring then sees no
//! message from the others, as if the network were partitioned. That can happen at any time, so safety does not depend
//! on anything in this module.

mod clique;
mod exclusion;
mod monitor;
mod path;
mod probe;
mod progress;
mod set;

pub use exclusion::{BAD_PATHS, EXCLUSIONS, Exclusion, PathFault};

use super::Member;
use crate::ring::State;
use crate::wire::{Header, Join, Kind, MergeDetect, NodeId};
use bytes::Bytes;
use monitor::{Context, Monitor};
use path::Timing;
use probe::{Flags, Probe};
use progress::Progress;
use std::time::Duration;

/// Probing begins if a ring takes longer to form, or a link to answer, than this fraction of the token timeout.
const PATIENCE: u32 = 8;
/// It also begins if a message is still missing after so many rotations: the token need not use the broken path.
const RETRANSMISSIONS: u32 = 8;

#[derive(Clone, Debug)]
pub(super) struct Connectivity {
    monitor: Monitor,
    lease: Option<Duration>,
    /// Since when the token has not rotated, because a ring is being formed.
    forming_since: Option<Duration>,
    progress: Progress,
    /// The bad paths that were reported last.
    bad_paths: Vec<(NodeId, PathFault)>,
}

impl Connectivity {
    pub(super) fn new(me: NodeId, nodes: Vec<NodeId>, now: Duration) -> Self {
        let mut connectivity = Connectivity {
            monitor: Monitor::new(me, now),
            lease: None,
            forming_since: None,
            progress: Progress::default(),
            bad_paths: Vec::new(),
        };
        connectivity.set_nodes(nodes);
        connectivity
    }

    pub(super) fn set_nodes(&mut self, nodes: Vec<NodeId>) {
        self.monitor.set_nodes(nodes);
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.monitor.poll_timeout()
    }
}

impl Member {
    /// The ring carries leases of this length. Others wait for them to expire, so a member may be removed at any time.
    pub(crate) fn carry_leases(&mut self, length: Duration) {
        self.connectivity.lease = Some(length);
    }

    fn timing(&self) -> Timing {
        Timing { token: self.ring.config().timers.token, lease: self.connectivity.lease }
    }

    fn context(&self) -> Context {
        let (monitor, members) = (&self.connectivity.monitor, self.ring.members());
        let majority = self.config.peers.len() as u32 / 2 + 1;
        let (votes, quorum, has_quorum) = match &self.votes {
            Some(votes) => (votes.options().votes, votes.needed_from_members(), votes.is_quorate()),
            None => (1, majority, members.len() as u32 >= majority),
        };
        let abstains = self.detectors.ignore_paths || self.lists.are_different() || !monitor.is_supported_by(members);
        let is_stalled = self.connectivity.progress.is_stalled(self.now, &self.ring.config().timers);
        Context {
            timing: self.timing(),
            members: monitor.set_of(members),
            candidates: monitor.set_of(self.ring.proposed()) - monitor.set_of(self.ring.failed()),
            failed: monitor.set_of(self.ring.failed()),
            flags: Flags { abstains, has_quorum, is_excluded: monitor.is_excluded(), is_stalled },
            votes,
            quorum,
            priority: self.detectors.priority,
        }
    }

    /// Probes all paths for a while.
    pub(super) fn check_paths(&mut self) {
        let context = self.context();
        self.connectivity.monitor.alert(self.now, &context);
    }

    /// Adds the marker to a join or merge detect.
    pub(super) fn with_marker(&self, datagram: Bytes) -> Bytes {
        let is_marked =
            datagram.get(3).is_some_and(|&kind| kind == Kind::Join as u8 || kind == Kind::MergeDetect as u8);
        if is_marked { self.connectivity.monitor.flags(&self.context()).behind(&datagram) } else { datagram }
    }

    /// Takes a probe. Returns false for all other datagrams.
    pub(super) fn handle_probe(&mut self, datagram: &[u8]) -> bool {
        if let Some(probe) = Probe::decoded(datagram) {
            let mut timing = self.timing();
            // Members change their timeouts at different moments. A slower pace of probes is then no stall.
            timing.lease = timing.lease.filter(|_| self.lists.tokens().all(|token| token <= timing.token));
            let is_in_ring = self.ring.proposed().contains(&probe.from) && !self.ring.failed().contains(&probe.from);
            self.connectivity.monitor.handle_probe(self.now, probe, is_in_ring, timing);
        }
        Probe::matches(datagram)
    }

    /// Whether a message is passed to the ring. [PC-4]
    pub(super) fn is_from_connected(&mut self, datagram: &[u8]) -> bool {
        let Ok(header) = Header::decode(datagram) else { return true };
        let trailer = match header.kind {
            Kind::Join => Join::sender_and_trailer(datagram, header.order),
            Kind::MergeDetect => MergeDetect::sender_and_trailer(datagram, header.order),
            _ => None,
        };
        let (monitor, from) = (&mut self.connectivity.monitor, trailer.map_or(header.nodeid, |(from, _)| from));
        let Some(place) = monitor.place_of(from) else { return true };
        if let Some((_, trailer)) = trailer {
            monitor.note_marker(place, Flags::in_trailer(trailer));
        }
        let is_expected = self.ring.proposed().contains(&from);
        let is_excluded = monitor.excluded().contains(place);
        // Others retransmit the messages of a member under its name.
        if is_expected && (!is_excluded || header.kind == Kind::Multicast) {
            return true;
        }
        let Some(theirs) = monitor.flags_of(place).filter(|flags| !flags.abstains) else { return true };
        let (is_admitted, context) = (monitor.admitted().contains(place), self.context());
        if !self.connectivity.monitor.is_enabled(&context) {
            return true;
        }
        let needs_admission = match (context.flags.has_quorum, theirs.has_quorum) {
            (true, _) => true,
            // The joins of a ring with quorum may be for this member, which has restarted.
            (false, true) => header.kind != Kind::Join,
            // Excluded members may not reach each other either, and would try to form a ring for ever.
            (false, false) => context.flags.is_excluded || theirs.is_excluded,
        };
        let passes = !is_excluded && (is_admitted || !needs_admission);
        if !passes {
            self.connectivity.monitor.alert(self.now, &context);
        }
        passes
    }

    /// Removes a host that has stopped answering this member. If others still hear it, all have to agree who goes.
    pub(super) fn write_off_unanswering(&mut self, host: NodeId) {
        let monitor = &self.connectivity.monitor;
        let is_disputed = monitor.place_of(host).is_some_and(|place| monitor.is_heard_by_others(place));
        if !(is_disputed && monitor.is_enabled(&self.context())) {
            self.ring.write_off(self.now, host);
        }
    }

    /// Call this when the ring may have lost a member, before it handles its own joins.
    pub(super) fn keep_quorum(&mut self) {
        if self.connectivity.poll_timeout().is_some() && !self.ring.failed().is_empty() {
            let (context, monitor) = (self.context(), &mut self.connectivity.monitor);
            let needed = monitor.needed_for_quorum(self.now, &context);
            monitor.nodes_of(needed).into_iter().for_each(|node| self.ring.include(node));
        }
    }

    /// A ring has been installed.
    pub(super) fn note_connected(&mut self, joined: &[NodeId]) {
        let (context, connectivity) = (self.context(), &mut self.connectivity);
        connectivity.forming_since = None;
        connectivity.progress.note_ring(self.now, context.members, !joined.is_empty());
        connectivity.monitor.note_joins(connectivity.monitor.set_of(joined));
        // What members said in their joins was about their old rings.
        if !connectivity.monitor.is_enabled(&context) {
            connectivity.monitor.alert(self.now, &context);
        }
        let (me, members) = (self.node(), self.ring.members().to_vec());
        self.end_exclusions(|node| members.contains(&node) && (node != me || !joined.is_empty()));
    }

    /// Call this after the ring has handled its timers.
    pub(super) fn handle_connectivity_timeout(&mut self) {
        let (now, timers) = (self.now, &self.ring.config().timers);
        let (patience, consensus) = (timers.token / PATIENCE, timers.consensus);
        let is_amiss = match self.ring.state() {
            State::Stopped => return self.connectivity.set_nodes(Vec::new()),
            State::Operational => self.ring.is_token_overdue() || self.ring.lacks_message_for(RETRANSMISSIONS),
            _ => now >= *self.connectivity.forming_since.get_or_insert(now) + patience,
        };
        let is_waiting = self.ring.state() != State::Operational || self.ring.lacks_message_for(RETRANSMISSIONS);
        self.connectivity.progress.note_state(now, is_waiting);
        if let Some(links) = self.links.as_mut().filter(|_| is_amiss) {
            links.use_all_links_until(now + timers.token * 2);
        }
        let is_late = |links: &crate::link::Knet| links.is_waiting_since(now.saturating_sub(patience));
        if is_amiss || self.links.as_ref().is_some_and(is_late) {
            self.check_paths();
        }
        if self.connectivity.poll_timeout().is_none_or(|at| at > now) {
            return;
        }
        let context = self.context();
        self.connectivity.monitor.handle_timeout(now, &context);
        while let Some((to, probe)) = self.connectivity.monitor.poll_output() {
            let is_silent = self.connectivity.monitor.is_silent(to);
            match &mut self.links {
                Some(links) => links.send_redundantly(now, to, &probe, is_silent),
                None => self.unicast(to, probe),
            }
        }
        self.note_bad_paths(self.connectivity.monitor.bad_paths(now, &context));
        let Connectivity { monitor, lease, forming_since, .. } = &self.connectivity;
        // Watchdog fencing relies on a member having a consensus timeout to notice that it is cut off.
        let detects_failures = self.detectors.silence && self.links.is_some();
        let may_remove_members =
            lease.is_some() || detects_failures || forming_since.is_some_and(|since| now >= since + consensus);
        let removable = if may_remove_members { context.candidates } else { context.candidates - context.members };
        let removed = monitor.nodes_of(monitor.excluded() & removable);
        let findings = monitor.findings(now, context.timing);
        if !(monitor.admitted() - context.candidates).is_empty() {
            self.ring.show();
        }
        findings.iter().for_each(|finding| self.note_exclusion(finding));
        removed.into_iter().for_each(|node| self.ring.write_off(now, node));
        // A path can recover before the member has been removed. Then no new ring ends the exclusion.
        if self.connectivity.poll_timeout().is_none() && context.flags.has_quorum {
            let members = self.ring.members().to_vec();
            self.end_exclusions(|node| members.contains(&node));
        }
    }
}
