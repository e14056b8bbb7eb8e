//! The arbiter, which can serve many clusters. It only knows the reports of its clients [QG-4.4 to QG-4.7].

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;

use super::leases::{LEASES, Lease, silence_limit};
use super::{Algorithm, ArbiterError, Framing, Heuristics, Kind, ListType, Message, Preference, Report, Vote};
use crate::wire::{NodeId, RingId};

/// The number of a connection. The driver chooses it and never uses it twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u64);

/// Something for the driver to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ArbiterOutput {
    /// Send these bytes to a client.
    Send {
        /// The client.
        to: ClientId,
        /// The bytes.
        bytes: Bytes,
    },
    /// End a connection.
    Close(ClientId),
}

/// The state of a client.
#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) framing: Framing,
    pub(super) cluster: Option<String>,
    /// Set by its init message.
    pub(super) session: Option<Session>,
    pub(super) heartbeat: Duration,
    pub(super) silent_until: Duration,
}

#[derive(Clone, Debug)]
pub(super) struct Session {
    pub(super) algorithm: Algorithm,
    pub(super) preference: Preference,
    pub(super) report: Report,
    /// The last ring in the client's messages. Every reply must have one, because Corosync's clients disconnect
    /// otherwise.
    pub(super) ring: RingId,
    /// Last stored result of the last-man-standing algorithms.
    pub(super) stored: Option<Vote>,
    pub(super) retry: Option<Duration>,
    /// Sequence number of the vote information that was sent last.
    pub(super) sequence: u32,
    /// That vote, until the client has confirmed it.
    pub(super) unacknowledged: Option<Vote>,
    /// Whether the client was given the vote for its ring, and has not returned it.
    pub(super) may_have_vote: bool,
    /// When the votes that were given before the arbiter started have expired; `None` from then on.
    pub(super) grace_end: Option<Duration>,
    /// Whether the client may still count a vote from before this arbiter started.
    pub(super) has_old_vote: bool,
    /// Whether its ring had the vote when it connected, and no other ring is known to have it.
    pub(super) renews_vote: bool,
    /// Whether the client treats votes as leases.
    pub(super) has_leases: bool,
    /// Whether it was given the vote, and no ring without it can have had it since.
    pub(super) keeps_vote: bool,
}

/// State of the even-split algorithm for one cluster.
#[derive(Clone, Default, Debug)]
pub(super) struct Split {
    pub(super) winner: Vec<NodeId>,
    /// The last winner that has got the vote.
    pub(super) holder: Vec<NodeId>,
    /// Whether winners still wait until all losers have confirmed.
    pub(super) acks_pending: bool,
}

/// The arbiter of many clusters.
#[derive(Clone, Default, Debug)]
pub struct Arbiter {
    /// In the order in which they connected.
    pub(super) clients: Vec<(ClientId, Client)>,
    pub(super) splits: BTreeMap<String, Split>,
    pub(super) leases: Vec<Lease>,
    pub(super) outputs: VecDeque<ArbiterOutput>,
    /// The latest line for the log, until it is polled.
    pub(super) notice: Option<String>,
    started: Option<Duration>,
}

const HEARTBEAT: std::ops::RangeInclusive<u32> = 1000..=120_000;
const ALGORITHMS: [u16; 4] = [0, 1, 2, 3];

impl Arbiter {
    /// An arbiter without clients, for clusters that no other has served. Otherwise use [`Arbiter::restarted`].
    pub fn new() -> Self {
        Arbiter::default()
    }

    /// An arbiter that may replace an earlier one. For 1.5 heartbeats it gives no vote in a cluster with a missing
    /// node, which may still hold one, except to renew a vote that has not expired.
    pub fn restarted(now: Duration) -> Self {
        Arbiter { started: Some(now), ..Arbiter::default() }
    }

    /// A client connected.
    pub fn handle_connect(&mut self, now: Duration, id: ClientId) {
        let heartbeat = Duration::from_millis((*HEARTBEAT.end()).into());
        let silent_until = now + heartbeat;
        let client = Client { framing: Framing::default(), cluster: None, session: None, heartbeat, silent_until };
        self.clients.push((id, client));
    }

    /// A client is gone. No other partition gets its vote before that has expired.
    pub fn handle_disconnect(&mut self, now: Duration, id: ClientId) {
        let Some(at) = self.clients.iter().position(|(other, _)| *other == id) else { return };
        let (_, client) = self.clients.remove(at);
        self.keep_lease(now, &client);
        let Some((cluster, session)) = client.cluster.zip(client.session) else { return };
        match (session.algorithm, session.stored) {
            (Algorithm::FfSplit, _) => self.run_split(&cluster),
            (Algorithm::Lms | Algorithm::TwoNodeLms, Some(Vote::Ack)) => self.offer_lms_again(now, &cluster),
            _ => {}
        }
    }

    /// A client sent something.
    pub fn handle_bytes(&mut self, now: Duration, id: ClientId, bytes: &[u8]) {
        let Some(client) = self.client(id) else { return };
        client.framing.push(bytes);
        client.silent_until = now + silence_limit(client.heartbeat);
        loop {
            let Some(client) = self.client(id) else { return };
            match client.framing.next_message() {
                Ok(None) => return,
                Ok(Some(message)) => {
                    let sequence = message.sequence;
                    if let Err(error) = self.handle_message(now, id, message) {
                        let refusal =
                            Message { sequence, error: Some(error as u16), ..Message::new(Kind::ServerError) };
                        self.send(id, &refusal);
                    }
                }
                Err(error) => {
                    self.send(id, &Message { error: Some(error as u16), ..Message::new(Kind::ServerError) });
                    self.close(now, id);
                    return;
                }
            }
        }
    }

    /// Time has passed: disconnects silent clients, and decides again for clients without a decision.
    pub fn handle_timeout(&mut self, now: Duration) {
        let silent: Vec<ClientId> =
            self.clients.iter().filter(|(_, c)| c.silent_until <= now).map(|(id, _)| *id).collect();
        for id in silent {
            self.close(now, id);
        }
        self.end_leases(now);
        let due: Vec<ClientId> = self
            .clients
            .iter()
            .filter(|(_, c)| c.session.as_ref().and_then(|s| s.retry).is_some_and(|at| at <= now))
            .map(|(id, _)| *id)
            .collect();
        for id in due {
            if let Some(session) = self.client(id).and_then(|c| c.session.as_mut()) {
                session.retry = None;
            }
            let vote = self.decide_lms(now, id);
            if matches!(vote, Vote::Ack | Vote::Nack) {
                self.send_vote(id, vote);
            }
        }
    }

    /// When to call [`handle_timeout`](Arbiter::handle_timeout) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let sessions = self.clients.iter().filter_map(|(_, c)| c.session.as_ref());
        let silences = self.clients.iter().map(|(_, c)| c.silent_until);
        sessions
            .flat_map(|s| [s.retry, s.grace_end])
            .flatten()
            .chain(silences)
            .chain(self.leases.iter().map(|it| it.end))
            .min()
    }

    /// The next thing to do, in order.
    pub fn poll_output(&mut self) -> Option<ArbiterOutput> {
        self.outputs.pop_front()
    }

    /// Why a cluster has to wait for its vote. Call this after [`handle_bytes`](Arbiter::handle_bytes).
    #[doc(hidden)]
    pub fn poll_notice(&mut self) -> Option<String> {
        self.notice.take()
    }

    pub(super) fn client(&mut self, id: ClientId) -> Option<&mut Client> {
        self.clients.iter_mut().find(|(other, _)| *other == id).map(|(_, client)| client)
    }

    pub(super) fn send(&mut self, to: ClientId, message: &Message) {
        let is_kept = message.vote == Some(Vote::Ack) && self.note_vote(to);
        self.outputs.push_back(ArbiterOutput::Send { to, bytes: Message { is_kept, ..message.clone() }.encode() });
    }

    fn close(&mut self, now: Duration, id: ClientId) {
        self.outputs.push_back(ArbiterOutput::Close(id));
        self.handle_disconnect(now, id);
    }

    fn handle_message(&mut self, now: Duration, id: ClientId, message: Message) -> Result<(), ArbiterError> {
        let client = self.client(id).ok_or(ArbiterError::Internal)?;
        match message.kind {
            Kind::Preinit => {
                client.cluster = Some(message.cluster.ok_or(ArbiterError::MissingOption)?);
                let sequence = message.sequence;
                let reply =
                    Message { sequence, tls: Some(0), certificate: Some(0), ..Message::new(Kind::PreinitReply) };
                self.send(id, &reply);
                Ok(())
            }
            Kind::Init => self.init(now, id, message),
            _ if client.cluster.is_none() => Err(ArbiterError::PreinitRequired),
            _ if client.session.is_none() => Err(ArbiterError::InitRequired),
            Kind::EchoRequest => {
                self.send(id, &Message { kind: Kind::EchoReply, ..message });
                Ok(())
            }
            Kind::SetOption => self.set_option(id, message),
            Kind::NodeList => self.node_list(now, id, message),
            Kind::AskForVote => self.ask_for_vote(now, id, message),
            Kind::VoteInfoReply => {
                self.vote_acknowledged(id, message.sequence);
                Ok(())
            }
            Kind::HeuristicsChange => self.heuristics_change(id, message),
            _ => Err(ArbiterError::UnexpectedMessage),
        }
    }

    fn init(&mut self, now: Duration, id: ClientId, message: Message) -> Result<(), ArbiterError> {
        let cluster = self.client(id).and_then(|c| c.cluster.clone()).ok_or(ArbiterError::PreinitRequired)?;
        let (Some(node), Some(ring), Some(heartbeat), Some(preference), Some(algorithm)) =
            (message.node, message.ring, message.heartbeat, message.preference, message.algorithm)
        else {
            return Err(ArbiterError::MissingOption);
        };
        let algorithm = match algorithm {
            0 => Some(Algorithm::Test),
            1 => Some(Algorithm::FfSplit),
            2 => Some(Algorithm::TwoNodeLms),
            3 => Some(Algorithm::Lms),
            _ => None,
        };
        let others = || self.clients.iter().filter(|(other, c)| *other != id && c.cluster.as_ref() == Some(&cluster));
        let sessions = || others().filter_map(|(_, c)| c.session.as_ref());
        let refused = if algorithm.is_none() {
            Some(ArbiterError::UnsupportedAlgorithm)
        } else if !HEARTBEAT.contains(&heartbeat) {
            Some(ArbiterError::InvalidHeartbeat)
        } else if sessions().any(|s| s.preference != preference) {
            Some(ArbiterError::TieBreakerDiffers)
        } else if sessions().any(|s| Some(s.algorithm) != algorithm) {
            Some(ArbiterError::AlgorithmDiffers)
        } else if sessions().any(|s| s.report.node == node) {
            Some(ArbiterError::DuplicateNode)
        } else {
            None
        };
        let started = self.started;
        if let Some(client) = self.client(id)
            && let (None, Some(algorithm)) = (refused, algorithm)
        {
            client.heartbeat = Duration::from_millis(heartbeat.into());
            let grace_end = started.map(|at| at + silence_limit(client.heartbeat)).filter(|end| now < *end);
            client.session = Some(Session {
                algorithm,
                preference,
                report: Report {
                    node,
                    configured: None,
                    membership: None,
                    heuristics: Heuristics::Undefined,
                    keep_active: false,
                },
                ring,
                stored: None,
                retry: None,
                sequence: 0,
                unacknowledged: None,
                may_have_vote: false,
                grace_end,
                has_old_vote: grace_end.is_some(),
                renews_vote: false,
                has_leases: message.options.as_ref().is_some_and(|theirs| theirs.contains(&LEASES)),
                keeps_vote: false,
            });
        }
        let known: Vec<u16> = (0..=17).collect();
        let mut reply = Message {
            error: Some(refused.map_or(0, |e| e as u16)),
            messages: message.messages.as_ref().map(|_| known),
            options: message
                .options
                .as_ref()
                .map(|theirs| (0..=23).chain(theirs.contains(&LEASES).then_some(LEASES)).collect()),
            sequence: message.sequence,
            max_request: Some(super::MAX_MESSAGE as u32),
            max_reply: Some(super::MAX_MESSAGE as u32),
            algorithms: Some(ALGORITHMS.to_vec()),
            ..Message::new(Kind::InitReply)
        };
        // An arbiter that does not wait for the votes of an earlier one cannot promise that.
        if started.is_none() {
            reply.options.iter_mut().for_each(|options| options.retain(|&option| option != LEASES));
        }
        self.send(id, &reply);
        Ok(())
    }

    pub(super) fn session(&mut self, id: ClientId) -> Result<&mut Session, ArbiterError> {
        self.client(id).and_then(|c| c.session.as_mut()).ok_or(ArbiterError::InitRequired)
    }

    fn set_option(&mut self, id: ClientId, message: Message) -> Result<(), ArbiterError> {
        if let Some(ms) = message.heartbeat {
            if !HEARTBEAT.contains(&ms) {
                return Err(ArbiterError::InvalidHeartbeat);
            }
            if let Some(client) = self.client(id) {
                client.heartbeat = Duration::from_millis(ms.into());
            }
        }
        if let Some(keep) = message.keep_active {
            self.session(id)?.report.keep_active = keep;
        }
        self.send(id, &Message { kind: Kind::SetOptionReply, ..message });
        Ok(())
    }

    fn node_list(&mut self, now: Duration, id: ClientId, message: Message) -> Result<(), ArbiterError> {
        let (Some(list), Some(sequence)) = (message.list, message.sequence) else {
            return Err(ArbiterError::MissingOption);
        };
        let nodes: Vec<NodeId> = message.nodes.iter().map(|n| n.node).collect();
        let session = self.session(id)?;
        let wrong = nodes.is_empty() || !nodes.contains(&session.report.node);
        match list {
            ListType::InitialConfig | ListType::ChangedConfig => {
                if wrong {
                    return Err(ArbiterError::InvalidConfigList);
                }
                session.report.configured = Some(nodes);
            }
            ListType::Membership => {
                if wrong {
                    return Err(ArbiterError::InvalidMembershipList);
                }
                session.ring = message.ring.ok_or(ArbiterError::MissingOption)?;
                // A vote counts only in the ring that it names.
                session.may_have_vote &= session.report.membership.as_ref().is_some_and(|it| it.0 == session.ring);
                session.report.membership = Some((session.ring, nodes));
                session.report.heuristics = message.heuristics;
            }
            ListType::Quorum => {}
        }
        let ring = Some(session.ring);
        let ready = session.report.configured.is_some() && session.report.membership.is_some();
        let algorithm = session.algorithm;
        if list == ListType::Membership {
            self.note_ring(now, id, message.vote == Some(Vote::Ack));
        }
        let vote = match (algorithm, list) {
            (Algorithm::Test, _) => Vote::Ack,
            (Algorithm::FfSplit, ListType::InitialConfig) => Vote::AskLater,
            (Algorithm::FfSplit, ListType::Quorum) => Vote::NoChange,
            (Algorithm::FfSplit, _) if !ready => Vote::AskLater,
            (Algorithm::FfSplit, _) => self.split_after(id),
            (_, ListType::Membership | ListType::Quorum) => self.decide_lms(now, id),
            _ => Vote::NoChange,
        };
        let reply =
            Message { list: Some(list), ring, vote: Some(vote), ..Message::numbered(Kind::NodeListReply, sequence) };
        self.send(id, &reply);
        self.flush_split(id);
        Ok(())
    }

    fn ask_for_vote(&mut self, now: Duration, id: ClientId, message: Message) -> Result<(), ArbiterError> {
        let session = self.session(id)?;
        let vote = match session.algorithm {
            Algorithm::FfSplit => return Err(ArbiterError::UnsupportedByAlgorithm),
            Algorithm::Test => Vote::Ack,
            _ => self.decide_lms(now, id),
        };
        let ring = Some(self.session(id)?.ring);
        let sequence = message.sequence;
        self.send(id, &Message { sequence, vote: Some(vote), ring, ..Message::new(Kind::AskForVoteReply) });
        Ok(())
    }

    fn heuristics_change(&mut self, id: ClientId, message: Message) -> Result<(), ArbiterError> {
        let session = self.session(id)?;
        session.report.heuristics = message.heuristics;
        let ready = session.report.configured.is_some() && session.report.membership.is_some();
        let vote = if session.algorithm == Algorithm::FfSplit && ready { self.split_after(id) } else { Vote::NoChange };
        let ring = Some(self.session(id)?.ring);
        let reply = Message { kind: Kind::HeuristicsChangeReply, vote: Some(vote), ring, ..message };
        self.send(id, &reply);
        self.flush_split(id);
        Ok(())
    }
}
