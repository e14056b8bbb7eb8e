//! The quorum device on a node, which asks the network arbiter [QG-4.5].

use std::collections::VecDeque;
use std::time::Duration;

use super::leases::LEASES;
use super::{Algorithm, Framing, Heuristics, Kind, ListType, ListedNode, Message, Preference, Vote};
use crate::config::{Config, DeviceSettings, NetSettings};
use crate::quorum::device::{Device, DeviceInput, DeviceOutput};
use crate::wire::{NodeId, RingId};

/// Options of the device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientOptions {
    /// This node.
    pub node: NodeId,
    /// The cluster's name.
    pub cluster: String,
    /// The node list.
    pub nodes: Vec<NodeId>,
    /// How the arbiter decides.
    pub algorithm: Algorithm,
    /// The partition that the client prefers in a tie.
    pub preference: Preference,
    /// `device.timeout`.
    pub timeout: Duration,
    /// `keep_active_partition_tie_breaker`.
    pub keep_active: bool,
    /// Whether `wait_for_all` is on. With the last-man-standing algorithm, a quorate node then stays quorate without
    /// the arbiter.
    pub wait_for_all: bool,
    /// Whether own checks run at every change of the ring.
    pub heuristics: bool,
}

impl ClientOptions {
    /// The options of the local node of a configuration, whose device has these settings.
    pub fn of(config: &Config, settings: &DeviceSettings, net: &NetSettings) -> ClientOptions {
        ClientOptions {
            node: NodeId(config.local_node().id),
            cluster: net.cluster.clone(),
            nodes: config.nodes.iter().map(|node| NodeId(node.id)).collect(),
            algorithm: net.algorithm,
            preference: net.preference,
            timeout: settings.timeout,
            keep_active: net.keep_active,
            wait_for_all: config.quorum.wait_for_all.unwrap_or(config.quorum.two_node),
            heuristics: settings.heuristics.is_some(),
        }
    }
}

/// How long a vote counts after the last request that the arbiter has answered. That may give it to others 1.5
/// heartbeats after it received the request, so the vote must end before then [QG-4.5].
pub(crate) fn lease_length(heartbeat: Duration) -> Duration {
    heartbeat * 11 / 8
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Disconnected,
    Preinit,
    Init,
    Running,
}

/// The device. The driver connects, sends and runs checks for it, and passes its vote to the quorum service.
#[derive(Clone, Debug)]
pub struct ArbiterClient {
    options: ClientOptions,
    stage: Stage,
    framing: Framing,
    sequence: u32,
    ring: Option<RingId>,
    members: Vec<NodeId>,
    quorate: bool,
    vote: Vote,
    heuristics: Heuristics,
    checking: bool,
    cast_at: Option<Duration>,
    echo_at: Option<Duration>,
    /// When the `Init` or echo request was sent that has no reply yet.
    asked_at: Option<Duration>,
    lease_end: Option<Duration>,
    /// When the vote expires, if it came over an earlier connection. Replies on a new one do not renew it.
    kept_until: Option<Duration>,
    /// What the last arbiter has said about itself.
    has_leases: Option<bool>,
    /// When it last received a vote that may have been with another ring before.
    interrupted_at: Duration,
    reconnect_at: Option<Duration>,
    attempts: u64,
    outputs: VecDeque<DeviceOutput>,
}

impl ArbiterClient {
    /// A device that connects at once.
    pub fn new(options: ClientOptions) -> Self {
        ArbiterClient {
            options,
            stage: Stage::Disconnected,
            framing: Framing::default(),
            sequence: 0,
            ring: None,
            members: Vec::new(),
            quorate: false,
            vote: Vote::WaitForReply,
            heuristics: Heuristics::Undefined,
            checking: false,
            cast_at: None,
            echo_at: None,
            asked_at: None,
            lease_end: None,
            kept_until: None,
            has_leases: None,
            interrupted_at: Duration::ZERO,
            reconnect_at: None,
            attempts: 0,
            outputs: VecDeque::from([DeviceOutput::Connect]),
        }
    }

    fn cast_interval(&self) -> Duration {
        self.options.timeout / 2
    }

    fn heartbeat(&self) -> Duration {
        crate::config::heartbeat(self.options.timeout)
    }

    /// Short enough for the lease to outlast a brief outage.
    fn echo_interval(&self) -> Duration {
        self.heartbeat() / 2
    }

    /// The arbiter has replied.
    fn renew_lease(&mut self) {
        if let Some(asked_at) = self.asked_at.take() {
            self.lease_end = Some(asked_at + lease_length(self.heartbeat()));
        }
    }

    fn next(&mut self) -> u32 {
        self.sequence = self.sequence.wrapping_add(1);
        self.sequence
    }

    fn send(&mut self, message: &Message) {
        self.outputs.push_back(DeviceOutput::Send(message.encode()));
    }

    /// Sends the present vote to the quorum service, and repeats that every interval.
    fn poll_vote(&mut self, now: Duration) {
        let (Some(ring), yes) = (self.ring, self.vote == Vote::Ack) else { return };
        if matches!(self.vote, Vote::Ack | Vote::Nack) {
            self.outputs.push_back(DeviceOutput::Vote { yes, ring });
            self.cast_at = Some(now + self.cast_interval());
        }
    }

    fn take_vote(&mut self, now: Duration, vote: Option<Vote>, ring: Option<RingId>) {
        let Some(vote) = vote else { return };
        // After a pause, messages are read before the timers are served.
        let has_expired = vote == Vote::Ack && self.lease_end.is_some_and(|end| end <= now);
        if ring != self.ring || (has_expired && !self.outlives_arbiter()) {
            return;
        }
        match vote {
            Vote::Ack | Vote::Nack => {
                (self.vote, self.kept_until) = (vote, None);
                if !self.checking {
                    self.poll_vote(now);
                }
            }
            Vote::AskLater | Vote::WaitForReply if self.keeps_vote() => {}
            Vote::AskLater | Vote::WaitForReply => {
                self.vote = vote;
                self.cast_at = None;
            }
            Vote::NoChange => {}
        }
    }

    fn send_config(&mut self) {
        let nodes = self.options.nodes.iter().map(|n| ListedNode { node: *n, state: 0 }).collect();
        let sequence = self.next();
        let list = Some(ListType::InitialConfig);
        self.send(&Message { list, nodes, ..Message::numbered(Kind::NodeList, sequence) });
    }

    fn send_membership(&mut self) {
        let Some(ring) = self.ring else { return };
        if self.stage != Stage::Running {
            return;
        }
        let nodes = self.members.iter().map(|n| ListedNode { node: *n, state: 0 }).collect();
        let sequence = self.next();
        let (list, heuristics) = (Some(ListType::Membership), self.heuristics);
        let vote = (self.keeps_vote() && self.has_leases == Some(true)).then_some(Vote::Ack);
        self.send(&Message {
            list,
            vote,
            nodes,
            heuristics,
            ring: Some(ring),
            ..Message::numbered(Kind::NodeList, sequence)
        });
    }

    fn send_quorum(&mut self) {
        if self.stage != Stage::Running {
            return;
        }
        let state = |n: &NodeId| if self.members.contains(n) { 1 } else { 2 };
        let nodes = self.options.nodes.iter().map(|n| ListedNode { node: *n, state: state(n) }).collect();
        let quorate = Some(self.quorate);
        let sequence = self.next();
        let list = Some(ListType::Quorum);
        self.send(&Message { list, nodes, quorate, ..Message::numbered(Kind::NodeList, sequence) });
    }

    fn may_outlive_arbiter(&self) -> bool {
        matches!(self.options.algorithm, Algorithm::Lms | Algorithm::TwoNodeLms) && self.options.wait_for_all
    }

    fn outlives_arbiter(&self) -> bool {
        self.may_outlive_arbiter() && self.quorate
    }

    /// Whether this node has the vote, although the arbiter has not decided yet.
    fn keeps_vote(&self) -> bool {
        self.vote == Vote::Ack && (self.outlives_arbiter() || self.kept_until.is_some())
    }

    fn expire_kept_vote(&mut self, now: Duration) {
        if self.kept_until.take_if(|end| *end <= now).is_some() {
            self.vote = Vote::Nack;
            self.poll_vote(now);
        }
    }

    fn handle_message(&mut self, now: Duration, message: Message) {
        if message.vote == Some(Vote::Ack) && !message.is_kept {
            self.interrupted_at = now.max(self.interrupted_at + Duration::from_nanos(1));
        }
        match (self.stage, message.kind) {
            (Stage::Preinit, Kind::PreinitReply) if message.tls != Some(2) => {
                self.stage = Stage::Init;
                let sequence = self.next();
                let heartbeat = u32::try_from(self.heartbeat().as_millis()).ok();
                let init = Message {
                    messages: Some((0..=17).collect()),
                    options: Some((0..=23).chain([LEASES]).collect()),
                    node: Some(self.options.node),
                    algorithm: Some(self.options.algorithm as u16),
                    heartbeat,
                    preference: Some(self.options.preference),
                    ring: Some(self.ring.unwrap_or_default()),
                    ..Message::numbered(Kind::Init, sequence)
                };
                self.asked_at = Some(now);
                self.send(&init);
            }
            (Stage::Init, Kind::InitReply) if message.error == Some(0) => {
                self.stage = Stage::Running;
                self.has_leases = Some(message.options.is_some_and(|options| options.contains(&LEASES)));
                self.echo_at = self.asked_at.map(|at| at + self.echo_interval());
                self.renew_lease();
                let sequence = self.next();
                let keep_active = Some(self.options.keep_active);
                self.send(&Message { keep_active, ..Message::numbered(Kind::SetOption, sequence) });
                self.send_config();
                if self.ring.is_some() && !self.checking {
                    if !self.keeps_vote() {
                        self.vote = Vote::WaitForReply;
                    }
                    self.send_membership();
                    self.send_quorum();
                }
            }
            (Stage::Running, Kind::EchoReply) => self.renew_lease(),
            (Stage::Running, Kind::NodeListReply | Kind::AskForVoteReply | Kind::HeuristicsChangeReply) => {
                self.take_vote(now, message.vote, message.ring);
            }
            (Stage::Running, Kind::VoteInfo) => {
                self.take_vote(now, message.vote, message.ring);
                let sequence = message.sequence;
                self.send(&Message { sequence, ..Message::new(Kind::VoteInfoReply) });
            }
            (_, Kind::EchoReply | Kind::SetOptionReply) => {}
            (Stage::Preinit, Kind::PreinitReply) => {
                self.outputs.push_back(DeviceOutput::Log(
                    "the arbiter demands TLS, and quorum.device.net.tls is off".to_owned(),
                ));
                self.drop_connection(now);
            }
            // The arbiter refuses, or its message makes no sense, so begin again.
            _ => self.drop_connection(now),
        }
    }

    fn drop_connection(&mut self, now: Duration) {
        self.outputs.push_back(DeviceOutput::Disconnect);
        self.disconnected(now);
    }

    fn disconnected(&mut self, now: Duration) {
        self.stage = Stage::Disconnected;
        self.framing = Framing::default();
        // No arbiter gives a lease to others before it has expired, even after a restart [QG-4.11].
        let is_leased = self.vote == Vote::Ack && self.has_leases == Some(true) && !self.may_outlive_arbiter();
        self.kept_until = self.kept_until.or(self.lease_end).filter(|end| is_leased && now < *end);
        (self.echo_at, self.lease_end) = (None, None);
        if !self.outlives_arbiter() && self.kept_until.is_none() {
            self.vote = Vote::Nack;
        }
        self.poll_vote(now);
        // Corosync waits for a random part of 0.9 intervals. Here the time depends on the node's id and the number of
        // its attempts.
        self.attempts += 1;
        let spread =
            (u64::from(self.options.node.0).wrapping_mul(2_654_435_761) ^ self.attempts.wrapping_mul(40_503)) % 900;
        let delay = self.cast_interval().mul_f64((spread as f64 + 1.0) / 1000.0);
        // A vote that is kept has to be renewed in time.
        self.reconnect_at = Some(now + if self.kept_until.is_some() { delay / 8 } else { delay });
    }

    fn ring_changed(&mut self, now: Duration, ring: RingId, members: Vec<NodeId>) {
        let has_shrunk = self.members.iter().any(|node| !members.contains(node));
        self.ring = Some(ring);
        self.members = members;
        (self.cast_at, self.kept_until) = (None, None);
        // After a split, both sides would keep the vote.
        if self.vote == Vote::Ack && (has_shrunk || !self.outlives_arbiter()) {
            self.vote = Vote::Nack;
        }
        if self.options.heuristics {
            self.checking = true;
            self.outputs.push_back(DeviceOutput::Check);
        } else {
            self.checked(now, Heuristics::Undefined);
        }
    }

    fn checked(&mut self, now: Duration, result: Heuristics) {
        self.checking = false;
        self.heuristics = result;
        if self.stage == Stage::Running {
            self.vote = Vote::WaitForReply;
            self.send_membership();
            self.send_quorum();
        } else {
            self.poll_vote(now);
        }
    }
}

impl Device for ArbiterClient {
    fn handle_input(&mut self, now: Duration, input: DeviceInput) {
        self.expire_kept_vote(now);
        match input {
            DeviceInput::Ring { ring, members } => self.ring_changed(now, ring, members),
            DeviceInput::Quorate(quorate) => {
                if self.quorate != quorate {
                    self.quorate = quorate;
                    self.send_quorum();
                }
            }
            DeviceInput::Connected => {
                self.stage = Stage::Preinit;
                self.reconnect_at = None;
                let sequence = self.next();
                let cluster = Some(self.options.cluster.clone());
                self.send(&Message { cluster, ..Message::numbered(Kind::Preinit, sequence) });
            }
            DeviceInput::Disconnected => self.disconnected(now),
            DeviceInput::Received(bytes) => {
                self.framing.push(&bytes);
                loop {
                    match self.framing.next_message() {
                        Ok(Some(message)) => self.handle_message(now, message),
                        Ok(None) => break,
                        Err(_) => {
                            self.drop_connection(now);
                            break;
                        }
                    }
                }
            }
            DeviceInput::Checked(passed) => {
                let result = if passed { Heuristics::Pass } else { Heuristics::Fail };
                if self.checking {
                    self.checked(now, result);
                } else if self.heuristics != result {
                    self.heuristics = result;
                    if self.stage == Stage::Running {
                        let sequence = self.next();
                        let change =
                            Message { heuristics: result, ..Message::numbered(Kind::HeuristicsChange, sequence) };
                        self.send(&change);
                    }
                }
            }
            DeviceInput::Reachable(_) | DeviceInput::Slots(_) => {}
        }
    }

    fn handle_timeout(&mut self, now: Duration) {
        self.expire_kept_vote(now);
        if self.lease_end.is_some_and(|at| at <= now) {
            self.outputs.push_back(DeviceOutput::Log("Server didn't send echo reply message on time".into()));
            if self.outlives_arbiter() {
                self.lease_end = Some(now + self.heartbeat());
            } else {
                self.drop_connection(now);
            }
        }
        if self.cast_at.is_some_and(|at| at <= now) {
            self.cast_at = None;
            if !self.checking {
                self.poll_vote(now);
            }
        }
        if self.echo_at.is_some_and(|at| at <= now) {
            self.echo_at = Some(now + self.echo_interval());
            if self.asked_at.is_none() {
                self.asked_at = Some(now);
                let sequence = self.next();
                self.send(&Message::numbered(Kind::EchoRequest, sequence));
            }
        }
        if self.reconnect_at.is_some_and(|at| at <= now) {
            self.reconnect_at = None;
            self.outputs.push_back(DeviceOutput::Connect);
        }
    }

    fn poll_timeout(&self) -> Option<Duration> {
        [self.cast_at, self.echo_at, self.lease_end, self.kept_until, self.reconnect_at].into_iter().flatten().min()
    }

    fn poll_output(&mut self) -> Option<DeviceOutput> {
        self.outputs.pop_front()
    }

    fn lease_end(&self) -> Option<Duration> {
        self.kept_until.or(self.lease_end).filter(|_| !self.outlives_arbiter())
    }

    fn interrupted_at(&self) -> Option<Duration> {
        Some(self.interrupted_at)
    }

    fn has_leases(&self) -> Option<bool> {
        self.has_leases
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing unencrypted is sent to an arbiter that demands TLS, and the log says why there is no vote.
    #[test]
    fn an_arbiter_that_demands_tls_is_left() {
        let mut client = ArbiterClient::new(ClientOptions {
            node: NodeId(1),
            cluster: "c".to_owned(),
            nodes: vec![NodeId(1), NodeId(2)],
            algorithm: Algorithm::FfSplit,
            preference: Preference::Lowest,
            timeout: Duration::from_secs(10),
            keep_active: false,
            wait_for_all: false,
            heuristics: false,
        });
        client.handle_timeout(Duration::ZERO);
        client.handle_input(Duration::ZERO, DeviceInput::Connected);
        while client.poll_output().is_some() {}
        let reply = Message { tls: Some(2), certificate: Some(0), ..Message::numbered(Kind::PreinitReply, 1) };
        client.handle_input(Duration::ZERO, DeviceInput::Received(reply.encode()));
        let said: Vec<DeviceOutput> = std::iter::from_fn(|| client.poll_output()).collect();
        assert!(said.iter().any(|o| matches!(o, DeviceOutput::Log(text) if text.contains("TLS"))), "{said:?}");
        assert!(said.contains(&DeviceOutput::Disconnect));
        assert!(!said.iter().any(|o| matches!(o, DeviceOutput::Send(_))));
    }
}
