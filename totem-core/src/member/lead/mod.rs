//! The short way of the [services](crate::services): while their view stands, one member orders their messages and
//! sends them to all at once. [SV-18]
//!
//! It lives in the member, so that confirmations wait for nothing that users have written. This file says where in the
//! ring's order a term begins and ends.

mod log;
mod note;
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
use note::Note;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;
use term::{Bounds, Step, Term};

/// Ticks of a term in the time after which the ring repeats its token.
const TICKS: u32 = 16;
/// The largest datagram: the links take 64 KiB with their own headers.
const DATAGRAM: usize = 60 * 1024;
/// Bytes that may be on their way to one member, whatever the configuration says.
const WINDOW: RangeInclusive<usize> = 4096..=512 * 1024;

/// What has become of the short way at this member since its start. [SV-18]
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ShortWay {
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
    /// How often this member has handed the lead to another.
    pub handovers: u64,
    /// Rings in which the members have given the short way up.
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

/// The short way of one group.
pub(super) struct Lead {
    /// The services' group, and its members with their process ids.
    group: (ConnectionId, GroupName),
    members: BTreeMap<NodeId, u32>,
    /// The group of those who know the short way, and its members.
    signals: ConnectionId,
    knowing: BTreeSet<NodeId>,
    /// Whether a leader that sends alone may let the others wait for a moment.
    leisurely: bool,
    /// The term for which each member is ready.
    begun: BTreeMap<NodeId, u64>,
    term: Option<(Term, Stage)>,
    /// The services' present term, if its messages go through the ring.
    through_ring: Option<u64>,
    /// The sequence of the last ring in which it was given up.
    quit: Option<u64>,
    /// The term may have something to say.
    stirred: bool,
    counts: ShortWay,
}

impl Lead {
    fn is_known_to_all(&self) -> bool {
        self.members.keys().all(|node| self.knowing.contains(node))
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
    /// Joins a group of services that know the short way. They and the member exchange [`Signal`]s from here on.
    pub(crate) fn join_led(&mut self, group: GroupName, leisurely: bool) -> Result<ConnectionId, CsError> {
        if self.lead.is_some() {
            return Err(CsError::Exist);
        }
        // First, so that whoever sees this member in the services' group knows what it can do. [SV-18.1] rule 1
        let signals = self.join(GroupName::new([group.as_bytes(), b".lead"].concat())?)?;
        let connection = self.join(group.clone())?;
        self.lead = Some(Box::new(Lead {
            group: (connection, group),
            members: BTreeMap::new(),
            signals,
            knowing: BTreeSet::new(),
            leisurely,
            begun: BTreeMap::new(),
            term: None,
            through_ring: None,
            quit: None,
            stirred: false,
            counts: ShortWay::default(),
        }));
        Ok(connection)
    }

    /// How the [short way](crate::services::Config::short_way) of this member's services is used; `None` if they have
    /// none.
    pub fn short_way(&self) -> Option<ShortWay> {
        self.lead.as_ref().map(|lead| ShortWay { leader: lead.open().map(Term::leader), ..lead.counts })
    }

    /// Half of what the ring may send in a round, or of what the sockets hold: the token and the ring's other users
    /// need room, too.
    fn bounds(&self) -> Bounds {
        let ring = self.ring.config();
        let frames = (ring.timers.window_size as usize).saturating_mul(ring.kin_factor as usize);
        let round = frames.saturating_mul(ring.net_mtu);
        // Systems count up to twice the length of a datagram.
        let window = (self.room.map_or(round, |room| round.min(room / 2)) / 2).clamp(*WINDOW.start(), *WINDOW.end());
        Bounds {
            datagram: ring.engine_mtu().min(window / 2).min(DATAGRAM),
            window,
            tick: (ring.timers.token_retransmit / TICKS).max(Duration::from_millis(1)),
        }
    }

    // ---- from the services -------------------------------------------------------------------------------------

    /// Takes what is meant for the short way. Returns what is left for the ring, and over which connection.
    pub(super) fn divert(&mut self, connection: ConnectionId, payload: Bytes) -> Option<(ConnectionId, Bytes)> {
        if self.lead.as_ref().is_none_or(|lead| lead.group.0 != connection) {
            return Some((connection, payload));
        }
        let (bounds, (me, ring)) = (self.bounds(), self.ring.place());
        let lead = self.lead.as_mut()?;
        lead.stirred = true;
        match Signal::read(&payload) {
            None => return Some((connection, payload)),
            Some(Signal::Call) => return Some((lead.signals, payload)),
            Some(Signal::Begin(name)) => {
                let possible = lead.is_known_to_all() && lead.quit != Some(ring.seq);
                let term = || Term::new(name, me, lead.members.keys().copied(), lead.leisurely);
                lead.term = possible.then(|| (term(), Stage::Wanted));
                lead.through_ring = (!possible).then_some(name);
            }
            Some(Signal::Led(name)) if lead.through_ring == Some(name) => {
                return Some((connection, payload.slice(Signal::LEN..)));
            }
            // If the term is over, the services send it again in the next.
            Some(Signal::Led(name) | Signal::Remind(name)) => lead.named(name)?.submit(payload, bounds),
            Some(Signal::Stored { term, to, number }) => lead.named(term)?.tell_stored(to, number),
            Some(Signal::Quit(_) | Signal::Cut(_)) => {}
        }
        None
    }

    // ---- from the ring -----------------------------------------------------------------------------------------

    /// Looks at an output of the groups before the services do. Returns it, unless it is only for the short way.
    pub(super) fn screen(&mut self, output: Output) -> Option<Output> {
        let Some(lead) = &mut self.lead else { return Some(output) };
        match &output {
            Output::Group(GroupChange { to, members, .. }) if *to == lead.signals => {
                lead.knowing = members.iter().map(|member| member.node).collect();
                return None;
            }
            Output::Message { to, from, payload, .. } if *to == lead.signals => {
                self.on_signal(*from, Signal::read(payload)?);
                return None;
            }
            Output::GroupRing { to, .. } if *to == lead.signals => return None,
            Output::Group(GroupChange { to, members, .. }) if *to == lead.group.0 => {
                let members: BTreeMap<_, _> = members.iter().map(|member| (member.node, member.pid)).collect();
                lead.begun.retain(|node, _| members.contains_key(node));
                self.end_term();
                self.lead.as_mut()?.members = members;
            }
            // Before the term opens, those who have not sent `Begin` still use the ring.
            Output::Message { to, .. } if *to == lead.group.0 && lead.open().is_some() => self.end_term(),
            _ => {}
        }
        Some(output)
    }

    fn on_signal(&mut self, from: NodeId, signal: Signal) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.members.contains_key(&from)) else { return };
        match signal {
            Signal::Begin(name) => {
                lead.begun.insert(from, name);
                let all = lead.members.keys().all(|node| lead.begun.get(node) == Some(&name));
                if let Some((term, stage @ Stage::Offered)) = &mut lead.term
                    && all
                    && term.name == name
                {
                    (*stage, lead.stirred) = (Stage::Open, true);
                    lead.counts.terms += 1;
                }
            }
            // All services must hear of it, or none.
            Signal::Quit(ring) if ring == self.place.0.seq && lead.quit != Some(ring) && lead.is_known_to_all() => {
                lead.quit = Some(ring);
                lead.counts.given_up += 1;
                self.end_term();
                self.tell_services(from, signal.encoded());
            }
            _ => {}
        }
    }

    /// The services' view ends here. They get all that this member has confirmed, and it confirms nothing more.
    /// [SV-18.3]
    pub(super) fn end_term(&mut self) {
        let Some(lead) = &mut self.lead else { return };
        let open = lead.open().is_some();
        let Some((term, _)) = lead.term.take().filter(|_| open) else { return };
        self.tell_services(self.node(), Signal::Cut(term.name).encoded());
        for step in term.end() {
            if let (Step::Deliver(from, message), Some(lead)) = (step, &mut self.lead) {
                lead.counts.unsettled += 1;
                self.tell_services(from, message);
            }
        }
    }

    fn tell_services(&mut self, from: NodeId, payload: Bytes) {
        let Some(lead) = &self.lead else { return };
        let ((to, group), (ring, seq)) = (lead.group.clone(), self.place);
        let pid = lead.members.get(&from).copied().unwrap_or_default();
        self.outputs.push_back(Output::Message { to, group, from, pid, ring, seq, payload });
    }

    // ---- the term ----------------------------------------------------------------------------------------------

    /// Takes a datagram of the short way. Returns false for all others.
    pub(super) fn hear_note(&mut self, datagram: &Bytes) -> bool {
        let Some(lead) = self.lead.as_mut().filter(|_| Note::is_one(datagram)) else { return false };
        // Also before the term opens here: it may have opened at the sender. Nothing is stable until this member has
        // spoken.
        if let (Some((term, _)), Some(note)) = (&mut lead.term, Note::decoded(datagram.clone())) {
            term.handle_note(note);
            lead.stirred = true;
            self.take_steps();
        }
        true
    }

    pub(super) fn watch_term(&mut self) {
        if self.lead.as_ref().and_then(|lead| lead.poll_timeout()).is_none_or(|at| at > self.now) {
            return;
        }
        let (bounds, visit) = (self.bounds(), self.visit().map_or(0, |visit| visit.number));
        if let Some(Lead { term: Some((term, _)), stirred, .. }) = self.lead.as_deref_mut() {
            term.handle_timeout(self.now, visit, bounds);
            *stirred = true;
            self.take_steps();
        }
    }

    /// Sends what the term has to say. It does so when the driver asks for outputs, so that one datagram answers all
    /// that came together.
    pub(super) fn speak(&mut self) {
        // `Begin` must not overtake a long message, which goes to the ring part by part.
        let waits = |lead: &Lead, groups: &Groups| {
            matches!(lead.term, Some((_, Stage::Wanted))) && groups.is_sending(lead.group.0)
        };
        while let Some(lead) = self.lead.as_deref_mut().filter(|lead| lead.stirred && !waits(lead, &self.groups)) {
            lead.stirred = false;
            self.speak_once();
        }
    }

    fn speak_once(&mut self) {
        let (bounds, ring) = (self.bounds(), self.place.0.seq);
        let Some(lead) = self.lead.as_deref_mut() else { return };
        let Some((term, stage)) = &mut lead.term else { return };
        if matches!(stage, Stage::Open | Stage::Quitting) {
            term.speak(self.now, bounds);
        }
        let next = match stage {
            Stage::Wanted => Some((Stage::Offered, Signal::Begin(term.name))),
            Stage::Open if term.stuck => Some((Stage::Quitting, Signal::Quit(ring))),
            _ => None,
        };
        if let Some((next, signal)) = next {
            *stage = next;
            // It is refused only if somebody has taken the member out of the group.
            let _ = self.groups.multicast(lead.signals, signal.encoded(), Guarantee::Agreed);
            self.drain_services();
        }
        self.take_steps();
        self.pump();
    }

    fn take_steps(&mut self) {
        while let Some(lead) = self.lead.as_deref_mut()
            && let Some((term, _)) = &mut lead.term
            && let Some(step) = term.steps.pop_front()
        {
            match step {
                Step::Send(to, note) => self.unicast(to, note.encoded(to)),
                Step::Deliver(from, message) => {
                    lead.counts.delivered += 1;
                    self.tell_services(from, message);
                }
                Step::Stored(from, number) => {
                    let signal = Signal::Stored { term: term.name, to: self.ring.place().0, number };
                    self.tell_services(from, signal.encoded());
                }
                Step::Repeat => lead.counts.repeats += 1,
                Step::Handover => lead.counts.handovers += 1,
            }
        }
    }
}
