//! A ring member and its services, driven as one.

use crate::{
    Caller, EventOr, NodeConfig, NodeError, Output, Persist, RemoteEvent, Request, RequestError, RingMember,
    RingOutput, Services, Status, Stored, admin, schedule, storage, upgrade,
};
use agents::fencer;
use agents::standard::{Exit, RunId};
use bytes::Bytes;
use cib_core::xml::Document;
use policy_core::coordinator::attributes::Attribute;
use policy_core::coordinator::controller::{self, State};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::member::{LinkIx, Member};

/// One node of a cluster: its ring member and its services, driven as one.
///
/// After each input, execute all outputs **in order**, until [`Node::poll_output`] gives `None`: a write that must be
/// durable before a datagram leaves comes before that datagram. [`EmbeddedNode`](crate::EmbeddedNode) is simpler to
/// drive.
///
/// Clones are for simulations and model checkers. Never run two on a real network: they would use the same nonces.
#[derive(Clone, Debug)]
pub struct Node {
    pub(crate) ring: RingMember,
    pub(crate) services: Services,
}

impl Node {
    /// Starts a node from the files on its disk.
    ///
    /// # Errors
    /// The configuration cannot be used.
    pub fn new(config: NodeConfig, stored: Stored, now: Duration) -> Result<Node, NodeError> {
        Node::start(config, stored, now, false)
    }

    /// Starts only the ring of a node, which does not join the cluster until [`Services::release`]. Until then, its
    /// votes count only for clients of the ring.
    ///
    /// # Errors
    /// As [`Node::new`].
    pub fn held(config: NodeConfig, stored: Stored, now: Duration) -> Result<Node, NodeError> {
        Node::start(config, stored, now, true)
    }

    fn start(config: NodeConfig, stored: Stored, now: Duration, held: bool) -> Result<Node, NodeError> {
        let mut node = Node::assemble(config, &stored, now)?;
        if held {
            node.services.hold();
        }
        if held && !node.services.config().emulates_pacemaker() {
            node.ring.wait();
        }
        node.pump(now);
        Ok(node)
    }

    /// A node whose parts have not exchanged their first outputs yet.
    pub(crate) fn assemble(mut config: NodeConfig, stored: &Stored, now: Duration) -> Result<Node, NodeError> {
        let stored = &*stored.checked(&config, now)?;
        config.begin_incarnation(stored.ring_sequence(), now);
        config.check_names()?;
        let releases = upgrade::Members::of(&config, stored.format())?;
        let files = storage::cluster_identity::starting_files(stored, &config)?;
        let member = config.member(stored.ring_sequence(), stored.tracked_votes(), now)?;
        let ring = RingMember::new(member, stored.usable_sequence(), config.observed);
        let mut node = Node { ring, services: Services::new(config, &files, stored, releases, now) };
        storage::cluster_identity::check_cluster_name(&node.services.context(now))?;
        if node.services.config().lacks_member_of(node.services.cib()) {
            node.ring.member().with_votes(totem_core::quorum::VoteQuorum::doubt_node_list);
        }
        Ok(node)
    }

    /// Splits the node in two, for a driver whose ring thread must never block. From now on the driver reports when a
    /// write is stored ([`Node::confirm_writes`]), and does long computations for the services
    /// ([`ServicesOutput::Work`](crate::ServicesOutput::Work)).
    ///
    /// Poll all outputs first: those that are left are lost.
    pub fn into_parts(mut self) -> (RingMember, Services) {
        self.part();
        (self.ring, self.services)
    }

    /// Prepares the node for driving its [two parts](Node::parts) separately, without consuming it.
    pub fn part(&mut self) {
        self.confirm_writes();
        self.services.lend_work();
    }

    /// From now on the driver reports when a write is on disk, and the node continues meanwhile. Writes come from
    /// [`Node::poll_write`] instead of [`Output::Persist`], and outputs that rely on one are held back until
    /// [`Node::handle_stored`].
    ///
    /// Without this, every step counts as done when the next output is asked for.
    pub fn confirm_writes(&mut self) {
        self.ring.reserve_sequences();
        self.services.confirm_writes();
    }

    /// The next write, once the one before is stored.
    pub fn poll_write(&mut self) -> Option<Vec<Persist>> {
        self.services.poll_write()
    }

    /// All steps of the write in flight are done, and durable. If one has failed, call [`Node::handle_write_failure`]
    /// instead.
    pub fn handle_stored(&mut self, now: Duration) {
        if let Some(sequence) = self.services.take_stored(now) {
            self.ring.handle_stored(sequence);
        }
        self.pump(now);
    }

    /// A step of the write in flight has failed, as for [`Services::handle_write_failure`].
    pub fn handle_write_failure(&mut self, now: Duration, why: &str) {
        self.services.take_unstored(now, why);
        self.pump(now);
    }

    /// The ring member and the services, after [`Node::part`]. The simulator drives them separately, but inspects them
    /// as one node.
    pub fn parts(&mut self) -> (&mut RingMember, &mut Services) {
        (&mut self.ring, &mut self.services)
    }

    /// A datagram has arrived.
    pub fn handle_datagram(&mut self, now: Duration, link: usize, from: SocketAddr, datagram: Bytes) {
        self.ring.member.handle_datagram(now, LinkIx(link as u8), from, datagram);
        self.pump_ring(now);
        self.services.handle_ring_state(now, self.ring.is_settled(), self.ring.lease_renewal());
    }

    /// An agent's run has ended.
    pub fn handle_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        self.services.take_exit(now, run, exit);
        self.pump(now);
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.ring.member.poll_timeout().is_some_and(|at| at <= now) {
            self.ring.member.handle_timeout(now);
        }
        self.services.handle_ring_state(now, self.ring.is_settled(), self.ring.lease_renewal());
        self.services.handle_needed_votes(self.ring.needed_votes());
        if !self.services.is_due(now) {
            return self.pump_ring(now);
        }
        self.services.take_timeout(now);
        self.pump(now);
    }

    /// Handles the load of this machine. Call it every 30 seconds.
    pub fn handle_load(&mut self, now: Duration, load: controller::Load) {
        self.services.take_load(now, load);
        self.pump(now);
    }

    /// Sets the clock: `calendar` is the time since 1970 at `now`, `utc_offset` the offset of local time from UTC in
    /// seconds, positive to the east. Call it at the start, when the clock was set, and when summer time begins or
    /// ends: rules, records and alerts use it. Without it, the node counts in UTC from [`NodeConfig::epoch`].
    pub fn handle_calendar(&mut self, now: Duration, calendar: Duration, utc_offset: i32) {
        self.services.take_calendar(now, calendar, utc_offset);
        self.pump(now);
    }

    /// Takes the names of nodes from a configuration that was read again. The ring has to be told separately, by
    /// [`Member::reconfigure`].
    pub fn reconfigure(&mut self, totem: &totem_core::config::Config) {
        self.services.reconfigure(totem);
    }

    /// Until when to feed the watchdog: [`Services::feed_until`].
    pub fn feed_until(&self) -> Duration {
        self.services.feed_until()
    }

    /// The releases and message formats of all nodes, and what keeps the upgrade from being confirmed.
    pub fn upgrade(&self) -> upgrade::Status {
        self.services.upgrade()
    }

    /// Asks the cluster to give up its old message format: [`Services::confirm_upgrade`].
    ///
    /// # Errors
    /// Something has to be done first; nothing has changed.
    pub fn confirm_upgrade(&mut self, now: Duration, without: &[String]) -> Result<u32, upgrade::Refusal> {
        let format = self.services.take_confirmation(without)?;
        self.pump(now);
        Ok(format)
    }

    /// The last plan of this node as coordinator, if it is [observed](NodeConfig::observed).
    pub fn plan(&self) -> Option<&schedule::Plan> {
        self.services.plan()
    }

    /// Handles an event of a connection to a remote host.
    pub fn handle_remote(&mut self, now: Duration, remote: &str, event: RemoteEvent) {
        self.services.take_remote(now, remote, event);
        self.pump(now);
    }

    /// Asks the node to leave the cluster cleanly: its resources move away first.
    pub fn shutdown(&mut self, now: Duration) {
        self.services.take_shutdown(now);
        self.pump(now);
    }

    /// A request of an operator, a tool or an agent on this node.
    ///
    /// # Errors
    /// It was refused at once, and nothing is changed.
    pub fn request(&mut self, now: Duration, request: Request) -> Result<(), RequestError> {
        self.request_by(now, Caller::default(), request)
    }

    /// Like [`Node::request`], with the rights of the caller ([CB-13]).
    ///
    /// # Errors
    /// As for [`Node::request`], and [`RequestError::Denied`].
    pub fn request_by(&mut self, now: Duration, caller: Caller, request: Request) -> Result<(), RequestError> {
        let result = self.services.take_request(now, caller, request);
        self.pump(now);
        result
    }

    /// The next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        Some(self.poll_typed()?.released(Output::Event))
    }

    /// The next output, with events in their typed form.
    #[doc(hidden)]
    pub fn poll_typed(&mut self) -> Option<EventOr<Output>> {
        self.services.outputs().pop_front()
    }

    /// When to call [`Node::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        [self.ring.member.poll_timeout(), self.services.poll_timeout()].into_iter().flatten().min()
    }

    /// Pumps after an input to the ring alone. Most datagrams are passing tokens, which concern nothing above the ring.
    fn pump_ring(&mut self, now: Duration) {
        loop {
            while let Some(output) = self.ring.next() {
                if self.take_ring(now, output) {
                    return self.pump(now);
                }
            }
            if !self.ring.send(self.services.outputs()) {
                return;
            }
        }
    }

    /// Passes outputs between ring and services until there are none left.
    pub(crate) fn pump(&mut self, now: Duration) {
        loop {
            let mut busy = self.forward_ring_commands(now);
            while let Some(output) = self.ring.next() {
                busy = true;
                if self.take_ring(now, output) {
                    self.forward_ring_commands(now);
                }
            }
            if !self.services.pass(now) && !busy {
                break;
            }
        }
        if let Some(code) = self.services.take_ending() {
            self.leave(now);
            self.services.output(Output::Exit { code });
        }
        self.services.end_iteration();
    }

    /// Executes an output of the ring. Returns whether it went to the services; datagrams go to the driver.
    fn take_ring(&mut self, now: Duration, output: EventOr<RingOutput>) -> bool {
        match output {
            EventOr::Output(RingOutput::Transmit { link, to, datagram }) => {
                self.services.output(Output::Transmit { link: usize::from(link.0), to, datagram });
                return false;
            }
            // The admin server is the driver's.
            EventOr::Output(RingOutput::Tell(output)) if admin::concerns(&output) => {
                self.services.output(Output::Member(output));
            }
            EventOr::Output(RingOutput::Tell(output)) => self.services.take_ring(now, output),
            EventOr::Output(RingOutput::Store(sequence)) => self.services.store_ring(sequence),
            EventOr::Output(RingOutput::Event(event)) => self.services.emit(event),
            EventOr::Event(event) => self.services.emit(event),
        }
        true
    }

    /// Passes the services' commands to the ring. Returns whether there were any.
    fn forward_ring_commands(&mut self, now: Duration) -> bool {
        let mut busy = false;
        while let Some(command) = self.services.next_ring_command() {
            busy = true;
            self.ring.take_command(now, command, self.services.outputs());
        }
        self.ring.send(self.services.outputs()) || busy
    }

    /// Leaves the ring. The leave messages are sent before the node exits.
    fn leave(&mut self, now: Duration) {
        self.ring.member.shutdown(now);
        while let Some(output) = self.ring.next() {
            if matches!(output, EventOr::Output(RingOutput::Transmit { .. })) {
                self.take_ring(now, output);
            }
        }
    }

    /// The node's ring member, read-only.
    pub fn member(&self) -> &Member {
        &self.ring.member
    }

    /// Calls its ring member: votes, links, the configuration service.
    pub fn with_member<T>(&mut self, now: Duration, ask: impl FnOnce(&mut Member) -> T) -> T {
        let result = ask(&mut self.ring.member);
        self.pump(now);
        result
    }

    /// Whether the node speaks Pacemaker's protocol: [`Services::is_beside_pacemaker`].
    pub fn is_beside_pacemaker(&self) -> bool {
        self.services.is_beside_pacemaker()
    }

    /// The node's name.
    pub fn name(&self) -> &str {
        self.services.name()
    }

    /// Ids and names of all nodes of the configuration.
    pub fn names(&self) -> &BTreeMap<u32, String> {
        self.services.names()
    }

    /// The node's current state.
    pub fn status(&self) -> Status {
        self.services.status()
    }

    /// Whether this node is the coordinator.
    pub fn is_dc(&self) -> bool {
        self.services.is_dc()
    }

    /// The state of the controller.
    pub fn state(&self) -> State {
        self.services.state()
    }

    /// The current ring: representative and sequence.
    pub fn ring(&self) -> &str {
        self.services.ring()
    }

    /// Ids of the nodes in its process group, ascending.
    pub fn group(&self) -> &[u32] {
        self.services.group()
    }

    /// The node's copy of the CIB.
    pub fn cib(&self) -> &Document {
        self.services.cib()
    }

    /// The version of the local CIB: `admin_epoch`, `epoch`, `num_updates`.
    pub fn cib_version(&self) -> (i64, i64, i64) {
        self.services.cib_version()
    }

    /// How often the local CIB has changed since the node started.
    pub fn cib_changes(&self) -> u64 {
        self.services.cib_changes()
    }

    /// See [`Services::last_patch`].
    pub fn last_patch(&self) -> Option<&cib_core::patch::Patch> {
        self.services.last_patch()
    }

    /// Iteration count: the number of inputs so far that reached the services. While it is unchanged, so is all visible
    /// state except the ring's timers.
    pub fn iterations(&self) -> u64 {
        self.services.iterations()
    }

    /// Whether the local CIB is known to equal that of all members.
    pub fn cib_is_synchronized(&self) -> bool {
        self.services.cib_is_synchronized()
    }

    /// The digest of the local CIB.
    pub fn cib_digest(&self) -> String {
        self.services.cib_digest()
    }

    /// The node attributes that this node knows.
    pub fn attributes(&self) -> &BTreeMap<String, Attribute> {
        self.services.attributes()
    }

    /// The state of the fencer.
    pub fn fencing(&self) -> fencer::Status {
        self.services.fencing()
    }

    /// The status display, as `crm_mon` shows it, from this node's copy of the CIB.
    pub fn status_text(&self, now: Duration) -> String {
        self.services.status_text(now)
    }

    /// The actions that the scheduler would order now, as operation keys with nodes; empty if the cluster is as
    /// configured.
    pub fn wanted(&self, now: Duration) -> Vec<String> {
        self.services.wanted(now)
    }

    /// How many actions the scheduler would order now; 0 if the cluster is as configured.
    pub fn wanted_actions(&self, now: Duration) -> usize {
        self.services.wanted_actions(now)
    }
}
