//! An arbiter that decides as [QG-4.6] and [QG-4.7] describe `corosync-qnetd`: it forgets the vote of a closed
//! connection, and with `lms` it answers only the client that asks. Older releases of Metronome promise no less.

use super::world::decode;
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use totem_core::quorum::arbiter::{
    Algorithm, ArbiterOutput, ClientId, Heuristics, Kind, ListType, Message, Preference, Report, Vote, ffsplit,
    is_stable, lms,
};
use totem_core::wire::NodeId;

#[derive(Clone)]
struct Session {
    report: Report,
    stored: Option<Vote>,
    heartbeat: Duration,
    silent_until: Duration,
    retry: Option<Duration>,
    unconfirmed: Option<u32>,
}

#[derive(Clone, Default)]
pub(super) struct Qnetd {
    is_lms: bool,
    preference: Option<Preference>,
    sessions: BTreeMap<ClientId, Session>,
    winner: Vec<NodeId>,
    owes_acks: bool,
    sequence: u32,
    pub(super) outputs: VecDeque<ArbiterOutput>,
}

impl Qnetd {
    fn send(&mut self, to: ClientId, message: Message) {
        self.outputs.push_back(ArbiterOutput::Send { to, bytes: message.encode() });
    }

    fn send_vote(&mut self, to: ClientId, kind: Kind, vote: Vote) {
        self.sequence += 1;
        let ring = self.sessions[&to].report.membership.as_ref().map(|it| it.0);
        self.send(to, Message { vote: Some(vote), ring, ..Message::numbered(kind, self.sequence) });
    }

    pub(super) fn handle_bytes(&mut self, now: Duration, id: ClientId, bytes: &Bytes) {
        let message = decode(bytes);
        match (message.kind, self.sessions.get_mut(&id)) {
            (Kind::Preinit, _) => self.send(id, Message::new(Kind::PreinitReply)),
            (Kind::Init, _) => self.init(now, id, &message),
            (_, None) => {}
            (kind, Some(session)) => {
                session.silent_until = now + session.heartbeat * 3 / 2;
                let nodes = || message.nodes.iter().map(|it| it.node).collect();
                match (kind, message.list) {
                    (Kind::EchoRequest, _) => self.send(id, Message::new(Kind::EchoReply)),
                    (Kind::SetOption, _) => session.report.keep_active = message.keep_active.unwrap(),
                    (Kind::HeuristicsChange, _) => {
                        session.report.heuristics = message.heuristics;
                        if !self.is_lms {
                            self.run_split();
                        }
                    }
                    (Kind::VoteInfoReply, _) => {
                        session.unconfirmed.take_if(|it| Some(*it) == message.sequence);
                        self.send_acks();
                    }
                    (_, Some(ListType::InitialConfig)) => session.report.configured = Some(nodes()),
                    (_, Some(ListType::Membership)) => {
                        session.report.membership = Some((message.ring.unwrap(), nodes()));
                        session.report.heuristics = message.heuristics;
                        if self.is_lms { self.answer(now, id) } else { self.run_split() }
                    }
                    (_, Some(ListType::Quorum)) if self.is_lms => self.answer(now, id),
                    _ => {}
                }
            }
        }
    }

    fn init(&mut self, now: Duration, id: ClientId, message: &Message) {
        let node = message.node.unwrap();
        let is_duplicate = self.sessions.values().any(|it| it.report.node == node);
        if !is_duplicate {
            self.is_lms = message.algorithm == Some(Algorithm::Lms as u16);
            let heuristics = Heuristics::Undefined;
            let report = Report { node, configured: None, membership: None, heuristics, keep_active: true };
            let heartbeat = Duration::from_millis(message.heartbeat.unwrap().into());
            let silent_until = now + heartbeat * 3 / 2;
            let session = Session { report, stored: None, heartbeat, silent_until, retry: None, unconfirmed: None };
            self.preference = message.preference;
            self.sessions.insert(id, session);
        }
        self.send(id, Message { error: Some(if is_duplicate { 17 } else { 0 }), ..Message::new(Kind::InitReply) });
    }

    fn reports(&self) -> Vec<Report> {
        self.sessions.values().map(|it| it.report.clone()).collect()
    }

    fn answer(&mut self, now: Duration, id: ClientId) {
        let stored: Vec<_> = self.sessions.values().map(|it| it.stored).collect();
        let asking = self.sessions.keys().position(|&it| it == id).unwrap();
        let result = lms(&self.reports(), &stored, asking, self.preference.unwrap());
        let session = self.sessions.get_mut(&id).unwrap();
        session.stored = result.stored.then_some(result.vote).or(session.stored);
        session.retry = (result.vote == Vote::WaitForReply).then_some(now + session.heartbeat / 4);
        self.send_vote(id, Kind::NodeListReply, result.vote);
    }

    fn run_split(&mut self) {
        let reports = self.reports();
        self.owes_acks = reports.iter().all(|it| it.membership.is_some()) && is_stable(&reports);
        if self.owes_acks {
            self.winner = ffsplit(&reports, self.preference.unwrap(), &self.winner).unwrap_or_default();
            for id in self.clients(false) {
                self.send_vote(id, Kind::VoteInfo, Vote::Nack);
                self.sessions.get_mut(&id).unwrap().unconfirmed = Some(self.sequence);
            }
            self.send_acks();
        }
    }

    fn clients(&self, wins: bool) -> Vec<ClientId> {
        self.sessions.iter().filter(|(_, it)| self.winner.contains(&it.report.node) == wins).map(|it| *it.0).collect()
    }

    fn send_acks(&mut self) {
        if self.owes_acks && self.clients(false).iter().all(|id| self.sessions[id].unconfirmed.is_none()) {
            self.owes_acks = false;
            self.clients(true).into_iter().for_each(|id| self.send_vote(id, Kind::VoteInfo, Vote::Ack));
        }
    }

    pub(super) fn handle_disconnect(&mut self, id: ClientId) {
        if self.sessions.remove(&id).is_some() && !self.is_lms {
            self.run_split();
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.sessions.values().flat_map(|it| [Some(it.silent_until), it.retry]).flatten().min()
    }

    pub(super) fn handle_timeout(&mut self, now: Duration) {
        for id in self.sessions.keys().copied().collect::<Vec<_>>() {
            if self.sessions[&id].silent_until <= now {
                self.outputs.push_back(ArbiterOutput::Close(id));
                self.handle_disconnect(id);
            } else if self.sessions[&id].retry.is_some_and(|at| at <= now) {
                self.answer(now, id);
            }
        }
    }
}
