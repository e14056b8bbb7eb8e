//! The fast path of the [services](crate::services): within one view, a leader orders their messages and sends them
//! directly to all members. [SV-18]
//!
//! It is part of the member, so that acknowledgements never wait for user code. This file determines where in the
//! ring's total order a term begins and ends.

mod log;
mod packet;
mod signal;
mod term;
#[cfg(test)]
mod tests;

pub(crate) use signal::Signal;

use super::{GroupChange, Member, Output};
use crate::config::CsError;
use crate::groups::{ConnectionId, GroupName, Groups};
use crate::ring::Guarantee;
use crate::wire::NodeId;
use bytes::Bytes;
use packet::Packet;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;
use term::{Bounds, Step, Term};

/// Ticks of a term in the time after which the ring repeats its token.
const TICKS: u32 = 16;
/// The largest datagram: the links take 64 KiB with their own headers.
const DATAGRAM: usize = 60 * 1024;
/// Bytes that may be in flight to one member, whatever the configuration says.
const WINDOW: RangeInclusive<usize> = 4096..=512 * 1024;

/// Fast path statistics of this member since its start. [SV-18]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct FastPathStats {
    /// Who orders the services' messages; `None` while the ring does.
    pub leader: Option<NodeId>,
    /// Terms that have opened.
    pub terms: u64,
    /// Messages that were delivered as stable. Each holds one change or many.
    pub delivered: u64,
    /// Messages that were delivered at the end of a term, not known to be stable.
    pub unsettled: u64,
    /// How often something was sent again.
    pub repeats: u64,
    /// How often this member has transferred leadership.
    pub handovers: u64,
    /// Rings in which the members have abandoned the fast path.
    pub given_up: u64,
}

/// How far a term has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// Earlier messages have still to be given to the ring.
    Wanted,
    /// This member has sent `Begin`.
    Offered,
    /// All have.
    Open,
    /// It is open, and this member has sent `Quit`.
    Quitting,
}

/// The fast path of one group.
#[derive(Clone)]
pub(super) struct FastPath {
    /// The services' group, and its members with their process ids.
    group: (ConnectionId, GroupName),
    members: BTreeMap<NodeId, u32>,
    /// The group of the members that support the fast path, and its members.
    signals: ConnectionId,
    capable: BTreeSet<NodeId>,
    /// Whether a leader that is the only sender may batch its stability announcements.
    batch_announcements: bool,
    /// The term for which each member is ready.
    begun: BTreeMap<NodeId, u64>,
    term: Option<(Term, Stage)>,
    /// The services' present term, if its messages go through the ring.
    through_ring: Option<u64>,
    /// The sequence of the last ring in which it was given up.
    quit: Option<u64>,
    /// The term may have output to flush.
    dirty: bool,
    counts: FastPathStats,
}

impl FastPath {
    fn is_supported_by_all(&self) -> bool {
        self.members.keys().all(|node| self.capable.contains(node))
    }

    fn open(&self) -> Option<&Term> {
        self.term.as_ref().filter(|(_, stage)| matches!(stage, Stage::Open | Stage::Quitting)).map(|(term, _)| term)
    }

    fn named(&mut self, name: u64) -> Option<&mut Term> {
        self.term.as_mut().map(|(term, _)| term).filter(|term| term.name == name)
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.open()?.poll_timeout()
    }
}

impl Member {
    /// Joins a group of services that support the fast path. They exchange [`Signal`]s with the member from here on.
    pub(crate) fn join_with_fast_path(
        &mut self,
        pid: u32,
        group: GroupName,
        batch_announcements: bool,
    ) -> Result<ConnectionId, CsError> {
        if self.fast_path.is_some() {
            return Err(CsError::Exist);
        }
        // Join this group first, so that the capability is known wherever this member appears in the services' group.
        // [SV-18.1] rule 1
        let signals = self.join_as(pid, GroupName::new([group.as_bytes(), b".lead"].concat())?)?;
        let connection = self.join_as(pid, group.clone())?;
        self.fast_path = Some(Box::new(FastPath {
            group: (connection, group),
            members: BTreeMap::new(),
            signals,
            capable: BTreeSet::new(),
            batch_announcements,
            begun: BTreeMap::new(),
            term: None,
            through_ring: None,
            quit: None,
            dirty: false,
            counts: FastPathStats::default(),
        }));
        Ok(connection)
    }

    /// How the [fast path](crate::services::Config::fast_path) of this member's services is used; `None` if they have
    /// none.
    pub fn fast_path_stats(&self) -> Option<FastPathStats> {
        self.fast_path
            .as_ref()
            .map(|fast_path| FastPathStats { leader: fast_path.open().map(Term::leader), ..fast_path.counts })
    }

    /// The window is half of what the ring may send in a rotation, or of the socket buffers. The rest is left for the
    /// token and the ring's other users.
    fn bounds(&self) -> Bounds {
        let ring = self.ring.config();
        let frames = (ring.timers.window_size as usize).saturating_mul(ring.flow_multiplier as usize);
        let round = frames.saturating_mul(ring.net_mtu);
        // Systems count up to twice the length of a datagram.
        let window = (self.receive_buffer.map_or(round, |receive_buffer| round.min(receive_buffer / 2)) / 2)
            .clamp(*WINDOW.start(), *WINDOW.end());
        Bounds {
            datagram: ring.engine_mtu().min(window / 2).min(DATAGRAM),
            window,
            tick: (ring.timers.token_retransmit / TICKS).max(Duration::from_millis(1)),
        }
    }

    // ---- from the services -------------------------------------------------------------------------------------

    /// Takes what is meant for the fast path. Returns what is left for the ring, and over which connection.
    pub(super) fn divert(&mut self, connection: ConnectionId, payload: Bytes) -> Option<(ConnectionId, Bytes)> {
        if self.fast_path.as_ref().is_none_or(|fast_path| fast_path.group.0 != connection) {
            return Some((connection, payload));
        }
        let (bounds, (me, ring)) = (self.bounds(), self.ring.place());
        let fast_path = self.fast_path.as_mut()?;
        fast_path.dirty = true;
        match Signal::read(&payload) {
            None => return Some((connection, payload)),
            Some(Signal::Call) => return Some((fast_path.signals, payload)),
            Some(Signal::Begin(name)) => {
                let possible = fast_path.is_supported_by_all() && fast_path.quit != Some(ring.seq);
                let term = || Term::new(name, me, fast_path.members.keys().copied(), fast_path.batch_announcements);
                fast_path.term = possible.then(|| (term(), Stage::Wanted));
                fast_path.through_ring = (!possible).then_some(name);
            }
            Some(Signal::Led(name)) if fast_path.through_ring == Some(name) => {
                return Some((connection, payload.slice(Signal::LEN..)));
            }
            // If the term is over, the services send it again in the next.
            Some(Signal::Led(name) | Signal::Remind(name)) => fast_path.named(name)?.submit(payload, bounds),
            Some(Signal::Stored { term, to, number }) => fast_path.named(term)?.report_stored(to, number),
            Some(Signal::Quit(_) | Signal::Cut(_)) => {}
        }
        None
    }

    // ---- from the ring -----------------------------------------------------------------------------------------

    /// Intercepts an output of the groups. Returns it for the services, unless it concerns only the fast path.
    pub(super) fn intercept(&mut self, output: Output) -> Option<Output> {
        let Some(fast_path) = &mut self.fast_path else { return Some(output) };
        match &output {
            Output::Group(GroupChange { to, members, .. }) if *to == fast_path.signals => {
                fast_path.capable = members.iter().map(|member| member.node).collect();
                return None;
            }
            Output::Message { to, from, payload, .. } if *to == fast_path.signals => {
                self.on_signal(*from, Signal::read(payload)?);
                return None;
            }
            Output::GroupRing { to, .. } if *to == fast_path.signals => return None,
            Output::Group(GroupChange { to, members, .. }) if *to == fast_path.group.0 => {
                let members: BTreeMap<_, _> = members.iter().map(|member| (member.node, member.pid)).collect();
                fast_path.begun.retain(|node, _| members.contains_key(node));
                // End the term before replacing the members: its last entries may come from one that has just left.
                self.end_term();
                self.fast_path.as_mut()?.members = members;
            }
            // Before the term opens, those who have not sent `Begin` still use the ring.
            Output::Message { to, .. } if *to == fast_path.group.0 && fast_path.open().is_some() => self.end_term(),
            _ => {}
        }
        Some(output)
    }

    fn on_signal(&mut self, from: NodeId, signal: Signal) {
        let Some(fast_path) = self.fast_path.as_mut().filter(|fast_path| fast_path.members.contains_key(&from)) else {
            return;
        };
        match signal {
            Signal::Begin(name) => {
                fast_path.begun.insert(from, name);
                // Each member sends `Begin` after all its ring-ordered changes. The last `Begin` is therefore one point
                // of the total order, the same for all, that no such change follows. [SV-18.1] rule 3
                let all = fast_path.members.keys().all(|node| fast_path.begun.get(node) == Some(&name));
                if let Some((term, stage @ Stage::Offered)) = &mut fast_path.term
                    && all
                    && term.name == name
                {
                    (*stage, fast_path.dirty) = (Stage::Open, true);
                    fast_path.counts.terms += 1;
                }
            }
            // Either all services see it or none does, because it starts a view change.
            Signal::Quit(ring)
                if ring == self.place.0.seq && fast_path.quit != Some(ring) && fast_path.is_supported_by_all() =>
            {
                fast_path.quit = Some(ring);
                fast_path.counts.given_up += 1;
                self.end_term();
                self.notify_services(from, signal.encoded());
            }
            _ => {}
        }
    }

    /// Ends the term: delivers everything that this member has acknowledged, and acknowledges nothing more. [SV-18.3]
    pub(super) fn end_term(&mut self) {
        let Some(fast_path) = &mut self.fast_path else { return };
        let open = fast_path.open().is_some();
        // Taking the term stops acknowledgements. A leader needs those of all members, so it can make no further entry
        // stable behind this member's back.
        let Some((term, _)) = fast_path.term.take().filter(|_| open) else { return };
        // `Cut` goes first: the entries that follow may be missing elsewhere, and must not be answered.
        self.notify_services(self.node(), Signal::Cut(term.name).encoded());
        // They must still be applied. The leader may have answered any entry that was acknowledged here, so it has to
        // be in this member's next `Hello`. [SV-18.4] 2
        for step in term.end() {
            if let (Step::Deliver(from, message), Some(fast_path)) = (step, &mut self.fast_path) {
                fast_path.counts.unsettled += 1;
                self.notify_services(from, message);
            }
        }
    }

    fn notify_services(&mut self, from: NodeId, payload: Bytes) {
        let Some(fast_path) = &self.fast_path else { return };
        let ((to, group), (ring, seq)) = (fast_path.group.clone(), self.place);
        let pid = fast_path.members.get(&from).copied().unwrap_or_default();
        let transitional = self.transitional.is_some();
        self.outputs.push_back(Output::Message { to, group, from, pid, ring, seq, transitional, payload });
    }

    // ---- the term ----------------------------------------------------------------------------------------------

    /// Takes a datagram of the fast path. Returns false for all others.
    pub(super) fn handle_fast_path(&mut self, datagram: &Bytes) -> bool {
        let Some(fast_path) = self.fast_path.as_mut().filter(|_| Packet::matches(datagram)) else { return false };
        // Accepted even before the term opens here, since it may be open at the sender. That is safe: nothing becomes
        // stable without this member's acknowledgement.
        if let (Some((term, _)), Some(packet)) = (&mut fast_path.term, Packet::decoded(datagram.clone())) {
            term.handle_packet(packet);
            fast_path.dirty = true;
            self.take_steps();
        }
        true
    }

    pub(super) fn handle_term_timeout(&mut self) {
        if self.fast_path.as_ref().and_then(|fast_path| fast_path.poll_timeout()).is_none_or(|at| at > self.now) {
            return;
        }
        let (bounds, visit) = (self.bounds(), self.visit().map_or(0, |visit| visit.number));
        if let Some(FastPath { term: Some((term, _)), dirty, .. }) = self.fast_path.as_deref_mut() {
            term.handle_timeout(self.now, visit, bounds);
            *dirty = true;
            self.take_steps();
        }
    }

    /// Sends the term's pending output. Called when the driver polls, so that one datagram acknowledges a whole batch.
    pub(super) fn flush(&mut self) {
        // `Begin` must not overtake a long message, which goes to the ring part by part.
        let waits = |fast_path: &FastPath, groups: &Groups| {
            matches!(fast_path.term, Some((_, Stage::Wanted))) && groups.is_sending(fast_path.group.0)
        };
        while let Some(fast_path) =
            self.fast_path.as_deref_mut().filter(|fast_path| fast_path.dirty && !waits(fast_path, &self.groups))
        {
            fast_path.dirty = false;
            self.flush_once();
        }
    }

    fn flush_once(&mut self) {
        let (bounds, ring) = (self.bounds(), self.place.0.seq);
        let Some(fast_path) = self.fast_path.as_deref_mut() else { return };
        let Some((term, stage)) = &mut fast_path.term else { return };
        // Acknowledge only in an open term: `end_term` discards the entries of one that never opened.
        if matches!(stage, Stage::Open | Stage::Quitting) {
            term.flush(self.now, bounds);
        }
        let next = match stage {
            Stage::Wanted => Some((Stage::Offered, Signal::Begin(term.name))),
            Stage::Open if term.stuck => Some((Stage::Quitting, Signal::Quit(ring))),
            _ => None,
        };
        if let Some((next, signal)) = next {
            *stage = next;
            // It is refused only if somebody has taken the member out of the group.
            let _ = self.groups.multicast(fast_path.signals, signal.encoded(), Guarantee::Agreed);
            self.drain_services();
        }
        self.take_steps();
        self.pump();
    }

    fn take_steps(&mut self) {
        while let Some(fast_path) = self.fast_path.as_deref_mut()
            && let Some((term, _)) = &mut fast_path.term
            && let Some(step) = term.steps.pop_front()
        {
            match step {
                Step::Send(to, packet) => self.unicast(to, packet.encoded(to)),
                Step::Deliver(from, message) => {
                    fast_path.counts.delivered += 1;
                    self.notify_services(from, message);
                }
                Step::Stored(from, number) => {
                    let signal = Signal::Stored { term: term.name, to: self.ring.place().0, number };
                    self.notify_services(from, signal.encoded());
                }
                Step::Retransmit => fast_path.counts.repeats += 1,
                Step::Handover => fast_path.counts.handovers += 1,
            }
        }
    }
}
