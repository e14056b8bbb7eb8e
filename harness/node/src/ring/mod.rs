//! The ring member of a node, and the requests of its services to it.

pub(crate) mod leases;
pub(crate) mod waiting;

use crate::event::Order;
use crate::pacemaker::codec::Group;
use crate::wire::Stamp;
use crate::{Event, EventOr, NodeEvent};
use bytes::Bytes;
use leases::Leases;
use std::collections::VecDeque;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::config::Value;
use totem_core::groups::{Address, ConnectionId, GroupName};
use totem_core::link::VmEvent;
use totem_core::member::{self, Busy, FailureDetectors, GroupChange, LinkIx, Member};
use totem_core::quorum::VoteQuorum;
use totem_core::ring::Guarantee;
use waiting::Waiting;

/// The process group that all nodes of a cluster are in.
const GROUP: &str = "metronome";

/// The run-time key with the least length of this machine's last pause, in milliseconds, by the clock of a peer.
pub(crate) const PAUSE_KEY: &str = "runtime.totem.last_pause";

/// An outgoing message from the services to their process group.
#[derive(Clone, Debug)]
pub struct OutgoingMessage {
    to: Destination,
    payload: Bytes,
}

#[derive(Clone, Copy, Debug)]
enum Destination {
    Own(Stamp),
    Peers(Group),
}

impl OutgoingMessage {
    pub(crate) fn new(stamp: Stamp, payload: Bytes) -> OutgoingMessage {
        OutgoingMessage { to: Destination::Own(stamp), payload }
    }

    /// A message to one of Pacemaker's groups.
    pub(crate) fn for_peers(group: Group, payload: Bytes) -> OutgoingMessage {
        OutgoingMessage { to: Destination::Peers(group), payload }
    }

    #[cfg(test)]
    pub(crate) fn into_parts(self) -> (GroupName, Bytes) {
        let Destination::Peers(group) = self.to else { return (GroupName::new(GROUP).unwrap(), self.payload) };
        (group.name(), self.payload)
    }
}

/// A request from a node's services to its ring member.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum RingCommand {
    /// Join the group of all nodes.
    Join,
    /// Send to that group.
    Send(OutgoingMessage),
    /// Leave the ring: the cluster software ends.
    Leave,
    /// Use these failure detectors from now on.
    SetFailureDetectors(FailureDetectors),
    /// Tell the others that this node is about to leave with its votes, as `allow_downscale` requires.
    WithdrawVotes,
    /// Join Pacemaker's groups, too.
    JoinPacemaker,
    /// Leave them.
    LeavePacemaker,
    /// Stop waiting for all nodes: the last process of this node had quorum.
    CancelWaitForAll,
    /// Use this [priority](FailureDetectors::priority) from now on. Its order among the other commands does not matter.
    Prioritise(u32),
    /// Leave the groups of all nodes, and stay in the ring for local programs.
    LeaveGroups,
    /// Renew the lease of the watchdog. This does not wait behind messages that the ring has not taken.
    Renew {
        /// Whether the cluster has a quorum device.
        has_device: bool,
    },
}

/// What the driver has to do for a ring member that is driven on its own, in order.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum RingOutput {
    /// Send a datagram.
    Transmit {
        /// Over this link.
        link: LinkIx,
        /// To this address.
        to: SocketAddr,
        /// The datagram's content.
        datagram: Bytes,
    },
    /// Pass this to the services.
    Tell(member::Output),
    /// Make this ring sequence durable, then call [`RingMember::handle_stored`]. Outputs that follow need not wait for
    /// it.
    Store(u64),
    /// An event to log.
    Event(Event),
}

/// A member of the ring, with the messages that wait until the ring takes them. A driver can run it in a loop apart
/// from the [`Services`](crate::Services), so that nothing there can delay it.
#[derive(Clone)]
pub struct RingMember {
    pub(crate) member: Member,
    /// Messages that the ring has not taken yet, in order.
    unsent: VecDeque<OutgoingMessage>,
    /// Whether to report messages that the ring has taken.
    observed: bool,
    /// The sequence that was stored last, for a driver that executes everything in order.
    sequence: u64,
    outputs: VecDeque<EventOr<RingOutput>>,
    /// Whether its machine was rolled back to a snapshot [LK-25.2].
    rolled_back: bool,
    /// Set while it is in its own group and not in Pacemaker's.
    watch: Option<Watch>,
    /// The member's connection to its own group.
    connection: Option<ConnectionId>,
    /// What the member was last told.
    detectors: FailureDetectors,
    waiting: Waiting,
    leases: Leases,
}

/// Pacemaker's group of controllers, with the members that the services were last told of.
#[derive(Clone)]
struct Watch {
    group: GroupName,
    members: Vec<Address>,
    /// The number of changes of all groups up to then.
    changes: u64,
}

impl Watch {
    fn new() -> Watch {
        Watch { group: Group::Controllers.name(), members: Vec::new(), changes: 0 }
    }
}

impl fmt::Debug for RingMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RingMember")
            .field("node", &self.member.node())
            .field("settled", &self.is_settled())
            .field("unsent", &self.unsent())
            .finish_non_exhaustive()
    }
}

impl RingMember {
    pub(crate) fn new(mut member: Member, sequence: u64, observed: bool) -> Self {
        // The services judge by the configured votes which nodes can have quorum without this one.
        member.with_votes(VoteQuorum::fix_votes);
        let (unsent, outputs) = (VecDeque::new(), VecDeque::new());
        RingMember {
            member,
            unsent,
            observed,
            sequence,
            outputs,
            rolled_back: false,
            watch: None,
            connection: None,
            detectors: FailureDetectors::default(),
            waiting: Waiting::default(),
            leases: Leases::default(),
        }
    }

    /// Lets the others know that this node has no services until [`RingCommand::Join`].
    pub(crate) fn wait(&mut self) {
        self.member.start_in_group(waiting::group()).expect("a member joins once");
    }

    /// Reserves ring sequence numbers in advance. From now on the driver reports when one is stored, and the member
    /// continues meanwhile.
    pub(crate) fn reserve_sequences(&mut self) {
        self.member.reserve_sequences(self.sequence, self.sequence);
    }

    /// The member itself, for its datagrams, its timers and requests of tools.
    pub fn member(&mut self) -> &mut Member {
        &mut self.member
    }

    /// Handles a ring command from the services.
    pub fn handle_command(&mut self, now: Duration, command: RingCommand) {
        let mut reports = VecDeque::new();
        self.take_command(now, command, &mut reports);
        self.outputs.extend(reports);
    }

    /// Whether the member is in a ring whose members have synchronised, so that its quorum is up to date.
    pub fn is_settled(&self) -> bool {
        let status = self.member.status();
        status.ring.state == totem_core::ring::State::Operational && !status.synchronising
    }

    /// When the last request for the watchdog's lease was sent that a quorum has acknowledged.
    pub fn lease_renewal(&self) -> Option<Duration> {
        self.leases.acknowledged()
    }

    /// How many votes of members give the services quorum, beside those that a device casts. `None` while that may be
    /// changing.
    #[doc(hidden)]
    pub fn needed_votes(&self) -> Option<u32> {
        let votes = self.member.status().votes.filter(|_| self.is_settled())?;
        let info = votes.info(totem_core::wire::NodeId(0)).ok()?;
        let device = if info.flags.has(totem_core::quorum::Flags::CAST_VOTE) { info.device_votes } else { 0 };
        Some(if info.allow_downscale { 0 } else { info.quorum.saturating_sub(device) })
    }

    /// How many messages of the services the ring has not taken yet.
    pub fn unsent(&self) -> usize {
        self.unsent.len()
    }

    /// A ring sequence is on disk, as [`RingOutput::Store`] asked for.
    pub fn handle_stored(&mut self, sequence: u64) {
        self.member.handle_stored(sequence);
    }

    /// The next output. Poll after every input until there is none.
    pub fn poll_output(&mut self) -> Option<RingOutput> {
        Some(self.poll_typed()?.released(RingOutput::Event))
    }

    /// The next output, with events in their typed form.
    #[doc(hidden)]
    pub fn poll_typed(&mut self) -> Option<EventOr<RingOutput>> {
        loop {
            let output = self.next();
            if output.is_some() {
                return output;
            }
            let mut reports = VecDeque::new();
            if !self.send(&mut reports) {
                return None;
            }
            self.outputs.extend(reports);
        }
    }

    /// The next output, without sending the messages that wait.
    pub(crate) fn next(&mut self) -> Option<EventOr<RingOutput>> {
        loop {
            if let Some(output) = self.outputs.pop_front() {
                return Some(output);
            }
            let Some(output) = self.member.poll_output() else {
                return self.look_for_groups().or_else(|| self.look_for_quorum());
            };
            let output = match output {
                member::Output::Group(change) if change.group == waiting::group() => continue,
                member::Output::Quorum(report) => member::Output::Quorum(self.waiting.translate(&self.member, report)),
                other => other,
            };
            if !self.leases.passes(&self.member, &output) {
                continue;
            }
            // The services must select their protocol before they learn of new members or quorum. Otherwise they could
            // start resources that Pacemaker already runs.
            if matches!(output, member::Output::Group(_) | member::Output::Quorum(_))
                && let Some(group_change) = self.look_for_groups()
            {
                let another = self.look_for_groups();
                self.outputs.extend(another.into_iter().chain([EventOr::Output(RingOutput::Tell(output))]));
                return Some(group_change);
            }
            match self.member.take_vm_event() {
                Some(VmEvent::Rollback(_)) => self.exit_after_rollback(),
                Some(VmEvent::Pause(length)) => {
                    let length = Value::U64(u64::try_from(length.as_millis()).unwrap_or(u64::MAX));
                    let key = member::Output::Key(PAUSE_KEY.to_owned(), length);
                    self.outputs.push_back(EventOr::Output(RingOutput::Tell(key)));
                }
                _ => {}
            }
            return Some(EventOr::Output(match output {
                // A rolled-back member would reuse sequence numbers that it has already sent.
                member::Output::Transmit { .. } if self.rolled_back => continue,
                member::Output::Transmit { link, to, datagram } => RingOutput::Transmit { link, to, datagram },
                member::Output::PersistRingSequence(number) if self.member.reserves_sequences() => {
                    RingOutput::Store(number)
                }
                member::Output::PersistRingSequence(sequence) => {
                    self.sequence = sequence;
                    RingOutput::Tell(output)
                }
                other => RingOutput::Tell(other),
            }));
        }
    }

    fn look_for_quorum(&mut self) -> Option<EventOr<RingOutput>> {
        let report =
            (self.waiting.may_change(&self.member) && self.is_settled()).then(|| self.waiting.poll(&self.member));
        let output = member::Output::Quorum(report??);
        self.leases.passes(&self.member, &output).then_some(EventOr::Output(RingOutput::Tell(output)))
    }

    /// Tells the services of a change in one of the two groups that they follow without being members.
    fn look_for_groups(&mut self) -> Option<EventOr<RingOutput>> {
        self.look_for_pacemaker().or_else(|| {
            let (to, members) = (self.connection?, self.waiting.poll_members(&self.member)?);
            let change = GroupChange { to, group: waiting::group(), members, left: Vec::new(), joined: Vec::new() };
            Some(EventOr::Output(RingOutput::Tell(member::Output::Group(change))))
        })
    }

    /// Tells the services of a change in Pacemaker's group, as if this member were in it.
    fn look_for_pacemaker(&mut self) -> Option<EventOr<RingOutput>> {
        let (watch, to) = (self.watch.as_mut()?, self.connection?);
        if std::mem::replace(&mut watch.changes, self.member.group_changes()) == self.member.group_changes() {
            return None;
        }
        let mut members = self.member.in_group(&watch.group);
        members.retain(|process| process.node != self.member.node());
        if members == watch.members {
            return None;
        }
        watch.members.clone_from(&members);
        let change = GroupChange { to, group: watch.group.clone(), members, left: Vec::new(), joined: Vec::new() };
        Some(EventOr::Output(RingOutput::Tell(member::Output::Group(change))))
    }

    /// Handles a snapshot rollback. The node's state is stale, and its resources may now run elsewhere. It sends
    /// nothing more and exits, so that its supervisor stops them.
    fn exit_after_rollback(&mut self) {
        if !std::mem::replace(&mut self.rolled_back, true) {
            let text = "this machine was set back to a snapshot: the node ends, and its services are stopped. Start it \
                again to join the cluster";
            self.outputs.push_back(EventOr::Event(NodeEvent::Attention(text.to_owned())));
            self.outputs.push_back(EventOr::Output(RingOutput::Tell(member::Output::Stop)));
        }
    }

    /// Handles a ring command, and appends the resulting events to `reports`.
    pub(crate) fn take_command<O>(&mut self, now: Duration, command: RingCommand, reports: &mut VecDeque<EventOr<O>>) {
        match command {
            RingCommand::Join => {
                let own = self.member.join(GroupName::new(GROUP).expect("short enough")).expect("a member joins once");
                (self.connection, self.watch) = (Some(own), Some(Watch::new()));
                // An error says that it was not held.
                _ = self.member.leave(&waiting::group());
            }
            RingCommand::JoinPacemaker => {
                self.watch = None;
                for error in Group::ALL.into_iter().filter_map(|group| self.member.join(group.name()).err()) {
                    let text = format!("this node cannot join Pacemaker's groups: {error}");
                    reports.push_back(EventOr::Event(NodeEvent::Attention(text)));
                }
            }
            RingCommand::LeavePacemaker => {
                self.watch = Some(Watch::new());
                // An error says that it is not in that group.
                Group::ALL.into_iter().for_each(|group| _ = self.member.leave(&group.name()));
            }
            RingCommand::LeaveGroups => {
                (self.connection, self.watch) = (None, None);
                self.unsent.clear();
                // First, so that its votes have stopped counting when the others go on without it.
                _ = self.member.join(waiting::group());
                let own = GroupName::new(GROUP).expect("short enough");
                // An error says that it is not in that group.
                Group::ALL.map(Group::name).iter().chain([&own]).for_each(|group| _ = self.member.leave(group));
            }
            RingCommand::Send(outgoing) => {
                self.unsent.push_back(outgoing);
                self.send(reports);
            }
            RingCommand::Renew { has_device } => {
                self.leases.renew(&mut self.member, now, has_device);
                self.leases.send(&mut self.member);
            }
            RingCommand::Leave => self.member.shutdown(now),
            RingCommand::SetFailureDetectors(mut detectors) => {
                detectors.priority = self.detectors.priority;
                self.detectors = detectors;
                self.member.set_failure_detectors(detectors);
            }
            RingCommand::Prioritise(priority) => {
                self.detectors.priority = priority;
                self.member.set_failure_detectors(self.detectors);
            }
            RingCommand::CancelWaitForAll => _ = self.member.with_votes(VoteQuorum::cancel_wait_for_all),
            RingCommand::WithdrawVotes => _ = self.member.with_votes(VoteQuorum::leave),
        }
    }

    /// Sends messages that wait, in order, as far as the ring takes them. The rest has to be tried again later: no
    /// output says when the ring has capacity again. Returns whether anything was sent.
    pub(crate) fn send<O>(&mut self, reports: &mut VecDeque<EventOr<O>>) -> bool {
        let (waiting, has_renewed) = (self.unsent.len(), self.leases.send(&mut self.member));
        if waiting == 0 {
            return has_renewed;
        }
        let own = GroupName::new(GROUP).expect("short enough");
        while let Some(OutgoingMessage { to, payload }) = self.unsent.front() {
            let sent = match to {
                Destination::Own(stamp) if stamp.safe => self.member.send(&own, payload.clone(), Guarantee::Safe),
                Destination::Own(_) => self.member.send(&own, payload.clone(), Guarantee::Agreed),
                Destination::Peers(group) => self.member.send(&group.name(), payload.clone(), Guarantee::Agreed),
            };
            match sent {
                Ok(()) => {
                    if let (true, Destination::Own(stamp)) = (self.observed, to) {
                        let submitted = Order::Submitted { incarnation: stamp.incarnation, count: stamp.count };
                        reports.push_back(EventOr::Event(Event::Order(submitted).into()));
                    }
                    self.unsent.pop_front();
                }
                // Do not try later messages: they would overtake this one.
                Err(Busy::Synchronising | Busy::Queue { .. }) => break,
                Err(error) => {
                    self.unsent.pop_front();
                    reports.push_back(EventOr::Event(Event::Warning(format!("message not sent: {error}")).into()));
                }
            }
        }
        has_renewed || self.unsent.len() < waiting
    }
}
