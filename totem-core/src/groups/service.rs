//! The process group service: joins, leaves, messages, and changes of the membership [QG-5].

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;

use super::connection::{Connection, MAX_PART, Sending, State};
use super::processes::Processes;
use super::wire::Multicast;
use super::{ConnectionId, GroupName, Message, Part, Process, Reason};
use crate::config::CsError;
use crate::quorum::{Level, LogLine};
use crate::ring::Guarantee;
use crate::sync::{Outgoing, Progress, Service, ServiceId, ServiceMessage, SyncPhase};
use crate::wire::{NodeId, RingId, WireError};

const SUBSYSTEM: &str = "CPG";
/// The default for the largest message that is assembled from parts.
const DEFAULT_LIMIT: usize = 64 * 1024 * 1024;

/// A process in a list handed to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Address {
    /// The process's node.
    pub node: NodeId,
    /// The process id on its node.
    pub pid: u32,
    /// Why the process is in the list.
    pub reason: Reason,
}

/// An output for one of its clients, or for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// A message of the group the client is in.
    Message {
        /// The client.
        to: ConnectionId,
        /// The group.
        group: GroupName,
        /// Node of the sender.
        node: NodeId,
        /// Process id of the sender.
        pid: u32,
        /// The whole message, however it travelled.
        payload: Bytes,
    },
    /// The group changed.
    Change {
        /// The client.
        to: ConnectionId,
        /// The group.
        group: GroupName,
        /// The group's current members.
        members: Vec<Address>,
        /// Who left, and why.
        left: Vec<Address>,
        /// Who came, and why.
        joined: Vec<Address>,
    },
    /// The ring changed, or the client asked to be told of it when it joined.
    Ring {
        /// The client.
        to: ConnectionId,
        /// The ring.
        ring: RingId,
        /// The ring's members.
        members: Vec<NodeId>,
    },
    /// A line for the log.
    Log(LogLine),
}

/// The service. Clients connect, join one group each, and send to it. Every member of a group gets the same messages
/// and changes in the same order.
#[derive(Clone, Debug)]
pub struct Groups {
    me: NodeId,
    /// The clients, newest first, which is the order in which they are served.
    connections: Vec<Connection>,
    next_id: u64,
    processes: Processes,
    ring: RingId,
    /// Members of the present ring, which may still be forming.
    members: Vec<NodeId>,
    /// Members of the last completed round.
    completed: Vec<NodeId>,
    completed_ring: RingId,
    /// Members of the last completed round that are not in this ring.
    lost: Vec<NodeId>,
    /// Entries of join lists in this round, latest first.
    kept: Vec<Process>,
    sent_in_round: bool,
    limit: usize,
    sends: VecDeque<Outgoing>,
    outputs: VecDeque<Output>,
}

impl Groups {
    /// A service without clients.
    pub fn new(me: NodeId) -> Self {
        Groups {
            me,
            connections: Vec::new(),
            next_id: 1,
            processes: Processes::default(),
            ring: RingId::default(),
            members: Vec::new(),
            completed: Vec::new(),
            completed_ring: RingId::default(),
            lost: Vec::new(),
            kept: Vec::new(),
            sent_in_round: false,
            limit: DEFAULT_LIMIT,
            sends: VecDeque::new(),
            outputs: VecDeque::new(),
        }
    }

    /// Sets the size of the largest message that is assembled from parts. Larger ones are dropped.
    pub fn with_message_limit(mut self, bytes: usize) -> Self {
        self.limit = bytes;
        self
    }

    // ---- clients -------------------------------------------------------------------------------------------

    /// A client with this process id connects.
    pub fn connect(&mut self, pid: u32) -> ConnectionId {
        let id = ConnectionId(self.next_id);
        self.next_id += 1;
        self.connections.insert(0, Connection::new(id, pid));
        id
    }

    fn connection(&mut self, id: ConnectionId) -> Result<&mut Connection, CsError> {
        self.connections.iter_mut().find(|c| c.id == id).ok_or(CsError::BadHandle)
    }

    /// Joins a group. It is complete with the change that names this client. With `tell_ring`, the client also gets the
    /// ring's members.
    ///
    /// # Errors
    /// Depends on the state of this connection and of others of the same process [QG-5.2].
    pub fn join(&mut self, id: ConnectionId, group: GroupName, tell_ring: bool) -> Result<(), CsError> {
        let pid = self.connection(id)?.pid;
        if self.connections.iter().any(|c| c.pid == pid && c.group.as_ref() == Some(&group)) {
            return Err(CsError::Exist);
        }
        let process = Process { node: self.me, pid, group: group.clone() };
        if self.processes.contains(&process) {
            // Its leave has not been delivered yet.
            return Err(CsError::TryAgain);
        }
        let connection = self.connection(id)?;
        connection.check_join()?;
        connection.state = State::JoinStarted;
        connection.group = Some(group.clone());
        connection.wants_ring = tell_ring;
        self.send(Message::Join { group, pid });
        Ok(())
    }

    /// Makes a join take effect without waiting for its delivery, which is then ignored. Only for a node that has met
    /// no other yet: they learn of it when they synchronise.
    pub(crate) fn anticipate_join(&mut self, pid: u32, group: GroupName) {
        self.deliver_join(self.me, pid, group);
    }

    /// Leaves the group. The change that says so is the last one that the client gets.
    ///
    /// # Errors
    /// Depends on the state of the connection [QG-5.2].
    pub fn leave(&mut self, id: ConnectionId) -> Result<(), CsError> {
        let connection = self.connection(id)?;
        connection.check_leave()?;
        connection.state = State::LeaveStarted;
        let (pid, group) = (connection.pid, connection.group.clone().ok_or(CsError::NotExist)?);
        self.send(Message::Leave { group, pid, reason: Reason::Leave });
        Ok(())
    }

    /// The client is gone. Its group is told, also if the client's join was not delivered yet.
    pub fn disconnect(&mut self, id: ConnectionId) {
        let Some(at) = self.connections.iter().position(|c| c.id == id) else { return };
        let connection = self.connections.remove(at);
        if let (Some(group), true) = (connection.group, connection.state != State::LeaveStarted) {
            self.send(Message::Leave { group, pid: connection.pid, reason: Reason::ProcessDown });
        }
    }

    /// Sends to the client's group. Messages of a client keep their order. A long message is sent in parts, and begins
    /// again if the group changes meanwhile.
    ///
    /// # Errors
    /// [`CsError::NotExist`] if the client is in no group, [`CsError::TooBig`] if receivers would not assemble the
    /// message.
    pub fn multicast(&mut self, id: ConnectionId, payload: Bytes, guarantee: Guarantee) -> Result<(), CsError> {
        let limit = self.limit;
        let connection = self.connection(id)?;
        connection.check_multicast()?;
        if payload.len() > limit.max(MAX_PART) {
            return Err(CsError::TooBig);
        }
        connection.sending.push_back(Sending { payload, guarantee, done: 0, in_flight: 0, interrupted: false });
        if connection.sending.len() == 1 {
            self.send_next(id);
        }
        Ok(())
    }

    /// Sends messages of the client's queue: all that fit into one piece, or the next part of a large one.
    fn send_next(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.iter_mut().find(|c| c.id == id) else { return };
        let (pid, source, Some(group)) = (connection.pid, (self.me, id.0), &connection.group) else { return };
        while let Some(sending) = connection.sending.front_mut() {
            let (total, guarantee) = (sending.payload.len(), sending.guarantee);
            if total <= MAX_PART {
                let payload = connection.sending.pop_front().map(|s| s.payload).unwrap_or_default();
                let mut message = Multicast { group: group.as_bytes(), pid, source }.encode(payload);
                message.guarantee = guarantee;
                self.sends.push_back(message);
                continue;
            }
            if sending.interrupted {
                (sending.done, sending.interrupted) = (0, false);
            }
            let end = (sending.done + MAX_PART).min(total);
            let part = match (sending.done, end == total) {
                (0, _) => Part::First,
                (_, false) => Part::Continued,
                (_, true) => Part::Last,
            };
            sending.in_flight = end - sending.done;
            let payload = sending.payload.slice(sending.done..end);
            let message = Message::Partial { group: group.clone(), pid, source, total: total as u32, part, payload };
            self.send_with(message, guarantee);
            return;
        }
    }

    /// A part of this client's large message has come back, so the next one can be sent.
    fn part_returned(&mut self, token: u64, part: Part) {
        let id = ConnectionId(token);
        let Ok(connection) = self.connection(id) else { return };
        let Some(sending) = connection.sending.front_mut() else { return };
        if sending.in_flight == 0 {
            return;
        }
        sending.done += std::mem::take(&mut sending.in_flight);
        if part == Part::Last {
            connection.sending.pop_front();
        }
        self.send_next(id);
    }

    // ---- queries -------------------------------------------------------------------------------------------

    /// Whether a client has messages that the ring was not given yet: they wait behind a long one.
    pub(crate) fn is_sending(&self, id: ConnectionId) -> bool {
        self.connections.iter().any(|connection| connection.id == id && !connection.sending.is_empty())
    }

    /// The members of a group, in list order; empty for a group that does not exist.
    pub fn membership(&self, group: &GroupName) -> Vec<Address> {
        let address = |p: &Process| Address { node: p.node, pid: p.pid, reason: Reason::None };
        self.processes.in_group(group).map(address).collect()
    }

    /// A number that changes whenever the members of any group do.
    pub(crate) fn changes(&self) -> u64 {
        self.processes.changes
    }

    /// All processes of all groups in the order in which tools list them.
    pub fn listing(&self) -> Vec<Process> {
        self.processes.listing()
    }

    /// The names of all groups in the order in which tools list them: newest first.
    pub fn names(&self) -> Vec<GroupName> {
        let mut names: Vec<GroupName> = Vec::new();
        for process in self.processes.iter() {
            if !names.contains(&process.group) {
                names.insert(0, process.group.clone());
            }
        }
        names
    }

    // ---- delivery ------------------------------------------------------------------------------------------

    fn deliver_join(&mut self, node: NodeId, pid: u32, group: GroupName) {
        let process = Process { node, pid, group };
        if self.processes.contains(&process) {
            return;
        }
        let group = process.group.clone();
        self.processes.insert(process);
        self.change(&group, Vec::new(), vec![Address { node, pid, reason: Reason::Join }]);
    }

    fn deliver_leave(&mut self, node: NodeId, pid: u32, group: GroupName, reason: Reason) {
        self.change(&group, vec![Address { node, pid, reason }], Vec::new());
        self.processes.remove(&Process { node, pid, group });
    }

    /// Gives a message to every client in the group. Ignored if the sender's node has no process in it.
    /// `whole` returns the message for a client, if it is complete.
    fn deliver_message(
        &mut self,
        node: NodeId,
        pid: u32,
        group: &[u8],
        whole: impl Fn(&mut Connection) -> Option<Bytes>,
    ) {
        for connection in self.connections.iter_mut().filter(|c| c.hears(group)) {
            if !self.processes.has_member(node, group) {
                let text = "Unknown node -> we will not deliver message";
                self.outputs.push_back(Output::Log(LogLine::new(Level::Warning, SUBSYSTEM, text)));
                return;
            }
            if let (Some(payload), Some(group)) = (whole(connection), connection.group.clone()) {
                self.outputs.push_back(Output::Message { to: connection.id, group, node, pid, payload });
            }
        }
    }

    /// Tells the group's clients of a change. Local processes in `joined` are now members.
    fn change(&mut self, group: &GroupName, left: Vec<Address>, joined: Vec<Address>) {
        for address in joined.iter().filter(|a| a.node == self.me) {
            for connection in &mut self.connections {
                let same = connection.pid == address.pid && connection.group.as_ref() == Some(group);
                if same && connection.state == State::JoinStarted {
                    connection.state = State::Joined;
                }
            }
        }
        let gone = |a: &Address| left.iter().any(|l| l.node == a.node && l.pid == a.pid);
        let members: Vec<Address> = self.membership(group).into_iter().filter(|a| !gone(a)).collect();
        for connection in self.connections.iter_mut().filter(|c| c.hears(group.as_bytes())) {
            for address in &left {
                connection.forget((address.node, address.pid));
            }
            if let Some(sending) = connection.sending.front_mut() {
                sending.interrupted |= sending.done + sending.in_flight > 0;
            }
            self.outputs.push_back(Output::Change {
                to: connection.id,
                group: group.clone(),
                members: members.clone(),
                left: left.clone(),
                joined: joined.clone(),
            });
        }
        let (ring, members) = (self.completed_ring, self.completed.clone());
        for connection in self.connections.iter_mut().filter(|c| c.wants_ring) {
            connection.wants_ring = false;
            self.outputs.push_back(Output::Ring { to: connection.id, ring, members: members.clone() });
        }
    }

    // ---- synchronisation -----------------------------------------------------------------------------------

    fn sync_init(&mut self, transitional: &[NodeId], members: &[NodeId], ring: RingId) {
        self.ring = ring;
        self.members = members.to_vec();
        self.lost = self.completed.iter().copied().filter(|id| !transitional.contains(id)).collect();
        self.sent_in_round = false;
    }

    fn sync_process(&mut self) {
        if std::mem::replace(&mut self.sent_in_round, true) {
            return;
        }
        let old_members = u32::try_from(self.completed.len()).unwrap_or(u32::MAX);
        self.send(Message::DownList { old_members, left: self.lost.clone() });
        let me = self.me;
        let own: Vec<_> = self.processes.iter().filter(|p| p.node == me).map(|p| (p.pid, p.group.clone())).collect();
        if !own.is_empty() {
            self.send(Message::JoinList(own));
        }
    }

    /// [QG-5.6], "activate", in its order.
    fn sync_activate(&mut self) {
        self.completed = self.members.clone();
        self.completed_ring = self.ring;
        let lost = std::mem::take(&mut self.lost);
        let gone = self.processes.remove_nodes(&lost);
        for (group, left) in by_group(gone, Reason::NodeDown) {
            self.change(&group, left, Vec::new());
        }
        let kept = std::mem::take(&mut self.kept);
        let mut fresh = Vec::new();
        for process in kept.iter().filter(|p| p.node != self.me) {
            if !self.processes.contains(process) {
                self.processes.insert(process.clone());
                fresh.push(process.clone());
            }
        }
        for (group, joined) in by_group(fresh, Reason::NodeUp) {
            self.change(&group, Vec::new(), joined);
        }
        let me = self.me;
        let zombies: Vec<Process> =
            self.processes.iter().filter(|p| p.node != me && !kept.contains(p)).cloned().collect();
        for Process { node, pid, group } in zombies {
            self.deliver_leave(node, pid, group, Reason::ProcessDown);
        }
        let (ring, members) = (self.ring, self.members.clone());
        for connection in &mut self.connections {
            connection.wants_ring = false;
            self.outputs.push_back(Output::Ring { to: connection.id, ring, members: members.clone() });
        }
    }

    fn send(&mut self, message: Message) {
        self.send_with(message, Guarantee::Agreed);
    }

    fn send_with(&mut self, message: Message, guarantee: Guarantee) {
        self.sends.push_back(Outgoing { guarantee, ..message.encode() });
    }
}

/// Makes one change for each group, ordered by the groups' names up to the first zero.
fn by_group(processes: Vec<Process>, reason: Reason) -> Vec<(GroupName, Vec<Address>)> {
    let mut groups: BTreeMap<Vec<u8>, (GroupName, Vec<Address>)> = BTreeMap::new();
    for Process { node, pid, group } in processes {
        let entry = groups.entry(group.c_string().to_vec()).or_insert_with(|| (group, Vec::new()));
        entry.1.push(Address { node, pid, reason });
    }
    groups.into_values().collect()
}

impl Service for Groups {
    type Output = Output;

    fn id(&self) -> ServiceId {
        ServiceId::CPG
    }

    fn handle_message(&mut self, _now: Duration, message: &ServiceMessage) -> Result<(), WireError> {
        let (node, limit) = (message.from, self.limit);
        if message.function == Multicast::FUNCTION {
            let (Multicast { group, pid, .. }, payload) = Multicast::decode(&message.data, message.order)?;
            self.deliver_message(node, pid, group, |_| Some(message.data.slice(payload.clone())));
            return Ok(());
        }
        match Message::decode(message.function, &message.data, message.order)? {
            Message::Join { group, pid } => self.deliver_join(node, pid, group),
            Message::Leave { group, pid, reason } => self.deliver_leave(node, pid, group, reason),
            Message::JoinList(entries) => {
                for (pid, group) in entries {
                    self.kept.insert(0, Process { node, pid, group });
                }
            }
            Message::Multicast { .. } => {} // delivered above
            Message::Partial { group, pid, payload, part, source, .. } => {
                self.deliver_message(node, pid, group.as_bytes(), |c| c.assemble((node, pid), part, &payload, limit));
                if node == self.me {
                    self.part_returned(source.1, part);
                }
            }
            Message::DownList { left, .. } => {
                let text = format!("downlist left_list: {} received", left.len());
                self.outputs.push_back(Output::Log(LogLine::new(Level::Debug, SUBSYSTEM, text)));
            }
            Message::OldDownList => {
                let text = format!("downlist OLD from node {node}");
                self.outputs.push_back(Output::Log(LogLine::new(Level::Debug, SUBSYSTEM, text)));
            }
        }
        Ok(())
    }

    fn handle_sync(&mut self, _now: Duration, phase: SyncPhase<'_>) -> Progress {
        match phase {
            SyncPhase::Init { transitional, members, ring } => self.sync_init(transitional, members, ring),
            SyncPhase::Process => self.sync_process(),
            SyncPhase::Activate => self.sync_activate(),
            SyncPhase::Abort => self.kept.clear(),
        }
        Progress::Done
    }

    fn poll_send(&mut self) -> Option<Outgoing> {
        self.sends.pop_front()
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }
}
