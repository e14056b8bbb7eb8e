//! One member of a cluster: ring, packing, synchronisation, quorum, process groups and configuration as one machine.
//!
//! Services embed a [`Member`]. It has a [`Ring`] and the services above it, passes ordered messages to them,
//! synchronises them after each change of the ring, and turns the ring's messages into datagrams with addresses.
//!
//! # Order of outputs
//!
//! Outputs keep the total order: a [`Configuration`](Output::Configuration) comes between the messages of the old ring
//! and those of the new one. After the regular change the services synchronise. Group changes and the quorum decision
//! of the new ring follow, and then [`Synchronized`](Output::Synchronized). [`Member::send`] accepts messages again
//! only after that.

mod config;
mod connectivity;
mod detectors;
mod fast_path;
mod lists;
mod output;
mod reconfiguration;
mod reservation;
mod route;

pub use config::{Config, Identity, LinkIx, Peer, Transport, Voting};
pub use connectivity::{BAD_PATHS, EXCLUSIONS, Exclusion, PathFault};
pub use detectors::FailureDetectors;
pub use fast_path::FastPathStats;
pub(crate) use fast_path::Signal;
pub use lists::{DIFFERENCES, Difference, Listed, Lists, NodeList, Symptom, Unreachable};
pub use output::{GroupChange, Output, QuorumChange};
pub use reconfiguration::NewConfig;
pub use reservation::RESERVED_SEQUENCES;

use crate::config::CsError;
use crate::control::{ConfigVersions, Control};
use crate::deadlines::earliest;
use crate::groups::{ConnectionId, GroupName, Groups};
use crate::link::{Knet, VmEvent};
use crate::quorum::{QuorumView, VoteQuorum};
use crate::ring::{self, Guarantee, Ring};
use crate::sync::{Service, ServiceId, Synchroniser};
use crate::wire::{Header, Kind, NodeId, RingId};
use bytes::Bytes;
use reservation::Reservation;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;
use thiserror::Error;

/// Why a message was not accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum Busy {
    /// The services synchronise after a ring change: try again after [`Output::Synchronized`].
    #[error("the services are synchronising")]
    Synchronising,
    /// Too many messages wait for the token: try again when it has passed.
    #[error("{waiting} messages wait for the token")]
    Queue {
        /// Messages that wait.
        waiting: usize,
    },
    /// This member has not joined the group.
    #[error("not a member of the group")]
    NotJoined,
    /// The group service refused.
    #[error("refused: {0:?}")]
    Refused(CsError),
}

/// Why a member cannot join or leave a group.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum GroupError {
    /// The member has joined this group already.
    #[error("this member has already joined the group {0}")]
    AlreadyJoined(GroupName),
    /// The member has left this group, and the ring has yet to deliver that.
    #[error("this member is still leaving the group {0}: try again later")]
    StillLeaving(GroupName),
    /// The member has not joined this group.
    #[error("this member has not joined the group {0}")]
    NotJoined(GroupName),
}

/// A message queued for the ring, in parts that are to be joined.
#[derive(Clone, Debug)]
struct OutgoingMessage {
    groups: &'static [u8],
    head: Bytes,
    payload: Bytes,
    guarantee: Guarantee,
}

/// How many messages may wait, in addition to the ring's own queue, before [`Member::send`] refuses.
const OUTGOING: usize = 64;

/// How long to wait after a host has become reachable before the ring announces itself. Within this time, a starting
/// host reaches all others. A ring that forms earlier could lose its first token between two nodes that do not reach
/// each other yet.
const ANNOUNCEMENT: Duration = Duration::from_millis(100);

/// After its links went down, a host may still answer within this fraction of the token timeout, since it may only have
/// paused.
const GRACE: u32 = 8;

/// The most addresses of nodes in a multicast group that are kept.
const HEARD: usize = 1024;

/// A cluster member without I/O.
///
/// Clones are for simulations and model checkers. Never run two on a real network: they would use the same nonces.
#[derive(Clone)]
pub struct Member {
    config: Config,
    now: Duration,
    ring: Ring,
    sync: Synchroniser,
    synchronising: bool,
    versions: ConfigVersions,
    control: Control,
    groups: Groups,
    view: QuorumView,
    votes: Option<VoteQuorum>,
    /// The groups that [`Member::join`] has joined, by name.
    joined: BTreeMap<GroupName, ConnectionId>,
    process_id: u32,
    /// Messages that wait for room in the ring's queue.
    outgoing: VecDeque<OutgoingMessage>,
    /// Messages that wait for the end of synchronisation.
    held: VecDeque<OutgoingMessage>,
    outputs: VecDeque<Output>,
    /// Ring sequences that are stored in advance, if the driver does not wait for its disk.
    reservation: Option<Reservation>,
    /// The services' place in the total order: the ring and position of the last message.
    place: (RingId, u32),
    /// The members of the transitional configuration, while its messages are delivered.
    transitional: Option<Vec<NodeId>>,
    /// Datagrams refused before the ring saw them.
    unlisted: u64,
    /// When to announce this ring to hosts that have just become reachable.
    announce_at: Option<Duration>,
    detectors: FailureDetectors,
    /// Hosts that are silent, and when they count as gone.
    silent: BTreeMap<NodeId, Duration>,
    /// The addresses of nodes that are in no node list, learnt from their messages to the group.
    heard: BTreeMap<NodeId, SocketAddr>,
    /// Redundant links; `None`: plain datagrams.
    links: Option<Knet>,
    lists: Lists,
    connectivity: connectivity::Connectivity,
    /// The fast path of the services, if they have one.
    fast_path: Option<Box<fast_path::FastPath>>,
    /// Bytes that the driver's receive buffers hold, if it has said so.
    receive_buffer: Option<usize>,
}

impl std::fmt::Debug for Member {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Member").field("now", &self.now).field("status", &self.status()).finish_non_exhaustive()
    }
}

impl Member {
    /// Starts a member. Its first outputs are ready at once.
    ///
    /// # Errors
    /// If limits or timers of the ring are not valid, this node is not among the peers, an id is 0, two peers have the
    /// same id or address, or the votes do not fit the peers.
    pub fn new(config: Config, identity: Identity, now: Duration) -> Result<Self, ring::ConfigError> {
        Self::build(config, identity, None, now)
    }

    /// Starts a member that uses redundant links instead of plain datagrams.
    ///
    /// # Errors
    /// As [`Member::new`].
    pub fn over_links(
        config: Config,
        identity: Identity,
        links: Knet,
        now: Duration,
    ) -> Result<Self, ring::ConfigError> {
        Self::build(config, identity, Some(links), now)
    }

    fn build(
        config: Config,
        identity: Identity,
        links: Option<Knet>,
        now: Duration,
    ) -> Result<Self, ring::ConfigError> {
        config.ring.validate()?;
        let me = identity.node;
        config.check_nodes(me, links.is_none())?;
        let ring_identity = ring::Identity { node: me, ring_sequence: identity.ring_sequence, seed: identity.seed };
        let mut ring_config = config.ring.clone();
        ring_config.nodes = config.listed();
        let votes = match &config.quorum {
            Voting::Corosync(options) => Some(VoteQuorum::new(me, options.clone(), identity.tracked_votes)),
            _ => config.rule()?.map(|quorum| VoteQuorum::with_quorum(me, quorum)),
        };
        let provider = votes.as_ref().map(|_| "corosync_votequorum");
        let mut local = vec![ServiceId::CMAP, ServiceId::CPG, ServiceId::QUORUM];
        local.extend(votes.is_some().then_some(ServiceId::VOTEQUORUM));
        let mut member = Self {
            now,
            ring: Ring::new(ring_config, ring_identity, now),
            sync: Synchroniser::new(local),
            synchronising: true,
            versions: ConfigVersions::new(me, config.version),
            control: Control::new(me),
            groups: Groups::new(me),
            view: QuorumView::new(provider),
            votes,
            joined: BTreeMap::new(),
            process_id: identity.process_id,
            outgoing: VecDeque::new(),
            held: VecDeque::new(),
            outputs: VecDeque::new(),
            reservation: None,
            place: (RingId { rep: me, seq: 0 }, 0),
            transitional: None,
            unlisted: 0,
            announce_at: None,
            detectors: FailureDetectors::default(),
            silent: BTreeMap::new(),
            heard: BTreeMap::new(),
            links,
            lists: Lists::default(),
            connectivity: connectivity::Connectivity::new(me, config.listed(), now),
            fast_path: None,
            receive_buffer: None,
            config,
        };
        member.ring.set_salt(Some(identity.seed ^ (now.as_nanos() as u64).rotate_left(32)));
        member.publish_addresses();
        member.drain_services();
        member.handle_interface_up(now);
        Ok(member)
    }

    /// Gives the addresses of the peers to the configuration service, which tools ask.
    fn publish_addresses(&mut self) {
        for peer in &self.config.peers {
            let links = peer.addresses.iter().enumerate();
            self.versions.set_addresses(peer.node, links.map(|(link, a)| (link as u8, a.ip())));
        }
    }

    /// The interface is up again, or has changed.
    pub fn handle_interface_up(&mut self, now: Duration) {
        self.now = now;
        self.ring.handle_interface_up(now);
        self.pump();
    }

    /// Takes a datagram from `link`. No content can make the member panic or allocate more than the frame limit.
    pub fn handle_datagram(&mut self, now: Duration, link: LinkIx, from: SocketAddr, datagram: Bytes) {
        self.now = now;
        if let Some(links) = &mut self.links {
            if let Some(anomaly) = links.examine(now, link.0, from, &datagram) {
                self.note_anomaly(from, anomaly);
            }
            self.pump();
            return;
        }
        if self.config.block_unlisted && !self.config.peers.iter().any(|p| p.has_address(from.ip())) {
            self.unlisted += 1;
            return;
        }
        self.hear(from, &datagram);
        self.dispatch(datagram);
        self.pump();
    }

    /// The network reports that nothing listens at an address to which something was sent over `link` (`ECONNREFUSED`).
    /// Routers and firewalls say so of living members, and anybody can forge it: the member is only asked at once
    /// whether it is there.
    pub fn handle_refused(&mut self, now: Duration, link: LinkIx, to: SocketAddr) {
        self.now = now;
        if let Some(links) = &mut self.links {
            links.handle_refused(now, link.0, to);
        }
    }

    /// The machine of a member has closed a connection that lasts as long as the member's processes do
    /// ([liveness connections](Knet::liveness_endpoints)). If it answers no more, it has ended, which counts with
    /// [`FailureDetectors::closed_ports`].
    pub fn handle_hang_up(&mut self, now: Duration, member: NodeId) {
        self.now = now;
        if let Some(links) = &mut self.links {
            links.handle_hang_up(now, member);
        }
    }

    /// Treats hosts as gone that have ended, or have not answered for long enough.
    fn write_off_silent(&mut self) {
        while let Some(host) = self.links.as_mut().and_then(Knet::ended) {
            if self.detectors.closed_ports {
                self.ring.write_off(self.now, host);
            }
        }
        while let Some(host) = self.links.as_mut().and_then(Knet::silent) {
            self.write_off_unanswering(host);
        }
        while let Some(host) = self.silent.iter().find(|(_, at)| **at <= self.now).map(|(host, _)| *host) {
            self.silent.remove(&host);
            if !self.links.as_ref().is_some_and(|links| links.answers(host)) {
                self.write_off_unanswering(host);
            }
        }
    }

    /// Selects the failure detectors that act before the token timeout.
    pub fn set_failure_detectors(&mut self, detectors: FailureDetectors) {
        self.detectors = detectors;
        self.watch_links();
    }

    /// Watches hosts closely if that counts.
    fn watch_links(&mut self) {
        if let Some(links) = &mut self.links {
            links.watch(self.detectors.no_answer && self.ring.is_of_one_kind());
        }
    }

    /// As [`Ring::accelerate`].
    pub fn accelerate(&mut self, messages: u32) {
        self.ring.accelerate(messages);
    }

    /// As [`Ring::count_from`].
    pub fn count_from(&mut self, first: u32) {
        self.ring.count_from(first);
    }

    /// Learns the address of an unlisted node from its message to the group. It receives tokens at the same port as all
    /// nodes.
    fn hear(&mut self, from: SocketAddr, datagram: &Bytes) {
        let Transport::Udp { group } = self.config.transport else { return };
        // Other messages may have been forwarded for another node.
        let Ok(Header { kind: Kind::Join, nodeid: node, .. }) = Header::decode(datagram) else { return };
        let listed = self.config.peers.iter().any(|peer| peer.node == node);
        if !listed && node.0 != 0 && (self.heard.len() < HEARD || self.heard.contains_key(&node)) {
            let address = SocketAddr::new(from.ip(), group.port());
            if self.heard.insert(node, address) != Some(address) {
                self.versions.set_addresses(node, std::iter::once((0, from.ip())));
            }
        }
    }

    /// Handles expired timers.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.now = now;
        if let Some(links) = &mut self.links {
            links.handle_timeout(now);
        }
        self.ring.handle_timeout(now);
        if self.announce_at.is_some_and(|at| at <= now) {
            self.announce_at = None;
            self.ring.show();
        }
        self.write_off_silent();
        self.handle_connectivity_timeout();
        self.keep_quorum();
        self.handle_term_timeout();
        self.review_lists();
        self.control.handle_timeout(now);
        self.groups.handle_timeout(now);
        if let Some(votes) = &mut self.votes {
            votes.handle_timeout(now);
        }
        self.drain_services();
        self.pump();
    }

    /// Joins a group: the [`GroupChange`] that names this member completes it.
    ///
    /// # Errors
    /// If the member is in the group, or has not finished leaving it.
    pub fn join(&mut self, group: GroupName) -> Result<ConnectionId, GroupError> {
        self.join_as(self.process_id, group.clone()).map_err(|error| match error {
            CsError::TryAgain => GroupError::StillLeaving(group),
            _ => GroupError::AlreadyJoined(group),
        })
    }

    pub(crate) fn process_id(&self) -> u32 {
        self.process_id
    }

    /// As [`join`](Self::join), under this process id.
    pub(crate) fn join_as(&mut self, pid: u32, group: GroupName) -> Result<ConnectionId, CsError> {
        if self.joined.contains_key(&group) {
            return Err(CsError::Exist);
        }
        let connection = self.groups.connect(pid);
        if let Err(e) = self.groups.join(connection, group.clone(), false) {
            self.groups.disconnect(connection);
            return Err(e);
        }
        self.joined.insert(group, connection);
        self.services_changed();
        Ok(connection)
    }

    /// As [`join`](Self::join), before the first input. No other member then sees this one outside the group.
    ///
    /// # Errors
    /// As [`join`](Self::join).
    #[doc(hidden)]
    pub fn start_in_group(&mut self, group: GroupName) -> Result<(), GroupError> {
        self.join(group.clone())?;
        self.groups.anticipate_join(self.process_id, group);
        self.services_changed();
        Ok(())
    }

    /// Leaves a group.
    ///
    /// # Errors
    /// If this member has not joined it.
    pub fn leave(&mut self, group: &GroupName) -> Result<(), GroupError> {
        let connection = self.joined.remove(group).ok_or_else(|| GroupError::NotJoined(group.clone()))?;
        // If the join was not delivered yet, leaving fails, and disconnecting is enough.
        let _ = self.groups.leave(connection);
        self.groups.disconnect(connection);
        self.services_changed();
        Ok(())
    }

    /// Sends to a group that this member has joined. With [`Guarantee::Safe`], a member that gets the message while it
    /// has quorum knows that a quorum has received it. So its effects cannot be lost with this node. Usually the whole
    /// ring has; otherwise the [message](Output::Message) is `transitional`.
    ///
    /// # Errors
    /// While the services synchronise, or if too many messages wait already.
    pub fn send(&mut self, group: &GroupName, payload: Bytes, guarantee: Guarantee) -> Result<(), Busy> {
        let Some(&connection) = self.joined.get(group) else { return Err(Busy::NotJoined) };
        self.multicast(connection, payload, guarantee)
    }

    /// Sends to the group of a connection.
    ///
    /// # Errors
    /// As [`Member::send`].
    pub fn multicast(&mut self, connection: ConnectionId, payload: Bytes, guarantee: Guarantee) -> Result<(), Busy> {
        if self.synchronising {
            return Err(Busy::Synchronising);
        }
        let waiting = self.outgoing.len();
        if waiting >= OUTGOING {
            return Err(Busy::Queue { waiting });
        }
        let Some((connection, payload)) = self.divert(connection, payload) else { return Ok(()) };
        self.groups.multicast(connection, payload, guarantee).map_err(Busy::Refused)?;
        self.drain_groups();
        self.pump();
        Ok(())
    }

    /// The processes in a group, whether this member has joined it or not.
    pub fn in_group(&self, group: &GroupName) -> Vec<crate::groups::Address> {
        self.groups.membership(group)
    }

    /// A number that changes whenever the answer of [`Member::in_group`] does, for any group. It is 0 while all are
    /// empty since the start.
    pub fn group_changes(&self) -> u64 {
        self.groups.changes()
    }

    /// Calls the group service itself, for processes with several clients, and for tools.
    pub fn with_groups<T>(&mut self, f: impl FnOnce(&mut Groups) -> T) -> T {
        let result = f(&mut self.groups);
        self.services_changed();
        result
    }

    /// Calls the vote quorum service; `None` if it is not the provider.
    pub fn with_votes<T>(&mut self, f: impl FnOnce(&mut VoteQuorum) -> T) -> Option<T> {
        let result = self.votes.as_mut().map(f);
        self.services_changed();
        result
    }

    /// Calls the redundant links, for reports of the system and changes of keys and timers; `None` if there are no such
    /// links.
    pub fn with_links<T>(&mut self, now: Duration, f: impl FnOnce(&mut Knet) -> T) -> Option<T> {
        self.now = now;
        let result = self.links.as_mut().map(f);
        self.pump();
        result
    }

    /// The VM pause or snapshot rollback that the links have detected since the last call. Pass it to code that relies
    /// on the clock or on memory, such as [`Services::handle_vm_event`](crate::services::Services::handle_vm_event).
    pub fn take_vm_event(&mut self) -> Option<VmEvent> {
        self.links.as_mut().and_then(Knet::take_vm_event)
    }

    /// Calls the configuration service.
    pub fn with_control<T>(&mut self, f: impl FnOnce(&mut Control) -> T) -> T {
        let result = f(&mut self.control);
        self.services_changed();
        result
    }

    /// Sets this node's configuration version.
    pub fn set_config_version(&mut self, version: Option<u64>) {
        self.versions.set_version(version);
        self.services_changed();
    }

    /// Sets the driver's receive buffer size in bytes. Without it, [`reconfigure`](Self::reconfigure) can only lower
    /// the limits of flow control.
    pub fn set_receive_buffer_size(&mut self, bytes: usize) {
        self.receive_buffer = Some(bytes);
    }

    /// Leaves the ring.
    pub fn shutdown(&mut self, now: Duration) {
        self.now = now;
        self.ring.shutdown(now);
        self.pump();
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.flush();
        match &mut self.reservation {
            Some(reservation) => reservation.poll(&mut self.outputs),
            None => self.outputs.pop_front(),
        }
    }

    /// When to call [`handle_timeout`](Member::handle_timeout) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        earliest(&[
            self.control.poll_timeout(),
            self.groups.poll_timeout(),
            self.votes.as_ref().and_then(Service::poll_timeout),
            self.links.as_ref().and_then(Knet::poll_timeout),
            self.fast_path.as_deref().and_then(fast_path::FastPath::poll_timeout),
            self.ring.poll_timeout(),
            self.connectivity.poll_timeout(),
            self.announce_at,
            if self.silent.is_empty() { None } else { self.silent.values().min().copied() },
        ])
    }

    /// The present state of the member.
    pub fn status(&self) -> Status<'_> {
        Status {
            ring: self.ring.status(),
            synchronising: self.synchronising,
            quorate: self.view.is_quorate(),
            groups: &self.groups,
            votes: self.votes.as_ref(),
            outgoing: self.outgoing.len() + self.held.len(),
            unlisted: self.unlisted,
            links: self.links.as_ref(),
        }
    }

    /// The last accepted token, from which leases are measured.
    pub fn visit(&self) -> Option<ring::Visit> {
        self.ring.visit()
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.ring.place().0
    }

    /// The configuration in use.
    pub fn config(&self) -> &Config {
        &self.config
    }
}

/// The state of a member.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Status<'a> {
    /// The ring.
    pub ring: ring::Status<'a>,
    /// Whether the services synchronise, during which nothing can be sent.
    pub synchronising: bool,
    /// Whether this partition may act.
    pub quorate: bool,
    /// The group service: its members and processes.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub groups: &'a Groups,
    /// The vote quorum service, if it is the provider.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub votes: Option<&'a VoteQuorum>,
    /// Messages that wait for room in the ring's queue or for the end of synchronisation.
    pub outgoing: usize,
    /// Datagrams from addresses outside the node list.
    pub unlisted: u64,
    /// The redundant links, if there are any.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub links: Option<&'a Knet>,
}
