//! Holds the components and cores of a node above its ring, and routes between them.
//!
//! A component gets its inputs with a read-only [`Context`], and returns its outputs or leaves them in its [`Outbox`].
//! Each `with_*` method here gives one component an input, and carries out its outputs at once. The cores queue theirs
//! until [`Services::pass`] drains them.

/// The [`Context`] of the services at a time. Unlike a method, this leaves the components free to be borrowed.
macro_rules! context {
    ($services:ident, $now:expr) => {
        crate::context::Context {
            now: $now,
            config: &$services.config,
            membership: &$services.membership,
            releases: &$services.releases,
            replica: &$services.replica,
            controller: &$services.controller,
            attributes: &$services.attributes,
            cib_changes: $services.cib_changes,
            utc_offset: $services.utc_offset,
        }
    };
}

mod connections;
mod deprecated;
mod dispatch;
mod fencing;
mod peers;
mod planning;
mod shutdown;
mod supervisor;

mod machines;
mod membership;
mod messages;
mod ownership;
mod records;
mod requests;
mod storage;
mod upgrade;
mod watchdog;

mod native_agents;
pub(crate) mod outputs;
pub(crate) mod routing;

use crate::connections::Connections;
use crate::context::Context;
use crate::detection::Detection;
use crate::fencing::Fencing;
use crate::journal::cib_changes::News;
use crate::link::Link;
use crate::machines::Machines;
use crate::membership::Membership;
use crate::metadata_runs::MetadataRuns;
use crate::outbox::Outbox;
use crate::outgoing::Outgoing;
use crate::ownership::Ownership;
use crate::peers::Peers;
use crate::planning::Planning;
use crate::problems::Problems;
use crate::records::Records;
use crate::request::{OWN_CLIENT, Requests};
use crate::shutdown::{ForcedStop, Shutdown};
use crate::storage::durable::Storage;
use crate::watchdog::Watchdog;
use crate::{Event, EventOr, NodeConfig, NodeEvent, Output, Wish, Work};
use agents::executor::{self, Executor, KillScope};
use agents::fencer::{self, Fencer};
use agents::standard::{Exit, RunId};
use cib_core::patch::Patch;
use cib_core::replica::store::Stored as CibFile;
use cib_core::replica::{self, MemberId, Replica};
use cib_core::xml::Document;
use policy_core::coordinator::attributes::{Attribute, Attributes};
use policy_core::coordinator::controller::{self, Controller, State};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

/// The state of a node.
#[derive(Clone, Debug)]
pub struct Status {
    /// The node's controller.
    pub controller: controller::Status,
    /// The ring: representative and sequence.
    pub ring: String,
    /// Whether its partition has quorum.
    pub quorate: bool,
}

/// Everything of a node above its ring: its copy of the CIB, controller, attribute manager, executor and fencer.
///
/// A [`Node`](crate::Node) drives these and a [`RingMember`](crate::RingMember) as one. A driver that runs them apart
/// passes the member's outputs to [`handle_ring`](Services::handle_ring), and the services' [ring
/// commands](crate::ServicesOutput::Ring) to the member.
#[derive(Clone)]
pub struct Services {
    pub(crate) config: NodeConfig,
    pub(crate) replica: Replica,
    /// Set in a simulation.
    pub(crate) readings: Option<crate::Readings>,
    pub(crate) controller: Controller,
    pub(crate) attributes: Attributes,
    pub(crate) executor: Executor,
    pub(crate) fencer: Fencer,
    pub(crate) fencing: Fencing,
    pub(crate) membership: Membership,
    pub(crate) detection: Detection,

    pub(crate) requests: Requests,
    pub(crate) syncing: Option<u64>,
    pub(crate) outgoing: Outgoing,
    /// The time of the last pass, for inputs that bring none.
    pub(crate) last_pass: Duration,
    /// Local time against UTC, in seconds, positive to the east.
    pub(crate) utc_offset: i32,
    /// Number of changes of the CIB so far.
    pub(crate) cib_changes: u64,
    /// The last of them, if it came from a request and the node is [observed](NodeConfig::observed).
    pub(crate) last_patch: Option<Patch>,
    pub(crate) runs: MetadataRuns,
    pub(crate) connections: Connections,

    pub(crate) ending: Option<u8>,
    pub(crate) shutdown: Shutdown,
    pub(crate) forced_stop: ForcedStop,
    /// The earliest deadline, as of the last iteration.
    pub(crate) wake: Option<Duration>,
    /// The number of iterations.
    pub(crate) iterations: u64,

    pub(crate) planning: Planning,

    /// Events derived from CIB changes, if the driver has enabled them.
    pub(crate) news: Option<News>,
    pub(crate) alert_sentences: crate::journal::AlertSentences,

    pub(crate) watchdog: Watchdog,
    pub(crate) machines: Machines,
    pub(crate) link: Link,
    pub(crate) ownership: Ownership,

    /// The releases of the members, and the message formats they understand.
    pub(crate) releases: crate::upgrade::Members,
    pub(crate) peers: Peers,

    /// Remote reads of records.
    pub(crate) records: Records,
    pub(crate) outputs: VecDeque<EventOr<Output>>,

    pub(crate) storage: Storage,
    pub(crate) problems: Problems,
    /// Whether the driver does long computations.
    pub(crate) offloads_work: bool,
    pub(crate) work: VecDeque<Work>,
}

/// A summary: the configuration can hold keys and passwords.
impl fmt::Debug for Services {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Services")
            .field("name", &self.name())
            .field("incarnation", &self.config.life)
            .field("state", &self.state())
            .field("members", &self.members())
            .field("quorate", &self.is_quorate())
            .field("cib_version", &self.cib_version())
            .finish_non_exhaustive()
    }
}

impl Services {
    /// Starts the services from the files on disk.
    pub(crate) fn new(
        config: NodeConfig,
        files: &[CibFile],
        stored: &crate::storage::Stored,
        releases: crate::upgrade::Members,
        now: Duration,
    ) -> Services {
        let replica_config = replica::Config::new(MemberId(config.id), &config.name)
            .with_incarnation(config.life)
            .with_own_clients(&[OWN_CLIENT])
            .with_quorum_for_configuration();
        let (mut replica, findings) = Replica::recover(replica_config, files, now);
        replica.protect_status();
        replica.identify(&config.cluster_name, config.seed);
        replica.set_nodes(config.whole_cluster().len());
        if config.emulates_pacemaker() {
            replica.handle_copy(MemberId(config.id), None);
        }
        let epoch = config.epoch;
        let options = executor::Options { epoch_at_origin: epoch.as_secs(), ..executor::Options::default() };
        let fencing =
            fencer::Options { epoch_at_origin: epoch.as_secs(), ..fencer::Options::new(&config.name, config.seed) };
        let promises = stored.file(crate::storage::PROMISES_FILE);
        let mut services = Services {
            controller: Controller::new(config.identity(), now),
            attributes: Attributes::new(config.id, &config.name, Duration::ZERO, now),
            executor: Executor::new(options),
            fencer: Fencer::new(fencing),
            fencing: Fencing::new(now),
            membership: Membership::new(&config, replica.cib().document()),
            replica,
            readings: None,
            detection: Detection::default(),

            requests: Requests::default(),
            syncing: None,
            runs: MetadataRuns::default(),
            connections: Connections::default(),

            outgoing: Outgoing::new(&config),
            last_pass: Duration::ZERO,
            utc_offset: 0,
            cib_changes: 0,
            last_patch: None,
            ending: None,
            shutdown: Default::default(),
            forced_stop: Default::default(),
            wake: None,
            iterations: 0,

            planning: Planning::new(&config),

            news: None,
            alert_sentences: Default::default(),

            watchdog: Watchdog::new(config.id, promises.clone().unwrap_or_default()),
            machines: Machines::default(),
            link: Link::default(),
            ownership: Ownership::new(config.id, config.seed),

            releases,
            peers: Peers::default(),

            records: Records::default(),
            outputs: VecDeque::new(),

            storage: Storage::default(),
            problems: Problems::default(),
            offloads_work: false,
            work: VecDeque::new(),
            config,
        };
        services.begin_formats();
        match (services.is_beside_pacemaker(), services.releases.confirmed()) {
            (false, _) => {}
            (true, 1) => services.join_pacemaker_groups(now),
            (true, _) => services.replica.leave_pacemaker(),
        }

        services.fencer.set_node_ids(services.names().clone());
        services.controller.set_nodes(services.config.whole_cluster());

        services.replica.set_voters(services.config.voters());
        promises.err().into_iter().for_each(|error| services.call_attention(error));
        for finding in findings {
            services.emit(crate::storage::event_of(&finding));
        }
        if services.config.totem.quorum.provider.is_none() {
            let text = "corosync.conf has no 'quorum { provider: corosync_votequorum }': this node never has quorum, \
                and starts no resources";
            services.call_attention(text);
        }
        services.controller.handle_cib(now, services.replica.cib().document(), &[], None);
        services.with_watchdog(now, Watchdog::assume_stored_promise);
        services.configure_fencer(now);
        services.with_ownership(now, Ownership::configure);
        services.update_ownership_support();
        services
    }

    pub(crate) fn take_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        // The fencer counts its runs from 2^63 + 1.
        if MetadataRuns::owns(run) {
            if let Some((agent, meta)) = self.runs.finish(run, &exit) {
                self.controller.handle_agent(now, agent, meta);
            }
        } else if run.0 > 1 << 63 {
            self.fencer.handle_exit(now, run, exit);
        } else {
            self.link.exited(run);
            self.executor.handle_exit(now, run, exit);
        }
    }

    /// Whether a timer is due.
    pub(crate) fn is_due(&self, now: Duration) -> bool {
        self.wake.is_some_and(|at| at <= now)
    }

    pub(crate) fn take_timeout(&mut self, now: Duration) {
        let due = |at: Option<Duration>| at.is_some_and(|at| at <= now);
        if due(self.replica.poll_timeout()) {
            self.replica.handle_timeout(now);
        }
        if due(self.controller.poll_timeout()) {
            self.controller.handle_timeout(now);
        }
        if due(self.attributes.poll_timeout()) {
            self.attributes.handle_timeout(now);
        }
        if due(self.executor.poll_timeout()) {
            self.executor.handle_timeout(now);
        }
        if due(self.fencer.poll_timeout()) {
            self.fencer.handle_timeout(now);
        }
        if due(self.storage.poll_timeout()) {
            self.with_storage(now, Storage::handle_timeout);
        }
        self.with_peers(now, |it, cx, _| it.handle_timeout(cx));
        self.with_planning(now, |it, _, _| it.expire_notices(now));
        self.take_ownership_timeout(now);
        if let Some(request) = self.planning.poll_delayed(now) {
            self.schedule(now, request);
        }
        for (run, agent) in self.runs.late(now) {
            self.output(Output::Kill { run, scope: KillScope::Group });
            self.controller.handle_agent(now, agent, None);
        }
    }

    /// Lets a simulation call the controller directly.
    pub fn with_controller(&mut self, now: Duration, tell: impl FnOnce(&mut Controller)) {
        tell(&mut self.controller);
        self.pump(now);
    }

    pub(crate) fn next_ring_command(&mut self) -> Option<Wish> {
        self.outgoing.poll()
    }

    /// Whether the node was started [held](crate::Node::held), and has not been released.
    pub fn is_held(&self) -> bool {
        self.outgoing.is_held() && !self.shutdown.is_leaving()
    }

    /// Lets a node that was [held](crate::Node::held) join.
    pub fn release(&mut self, now: Duration) {
        if !self.is_drained() {
            self.outgoing.release();
        }
        self.pump(now);
    }

    /// When to call [`Services::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.wake
    }

    /// When the first of the components has a timer due.
    pub(crate) fn next_timeout(&self) -> Option<Duration> {
        [
            self.replica.poll_timeout(),
            self.controller.poll_timeout(),
            self.attributes.poll_timeout(),
            self.executor.poll_timeout(),
            self.fencer.poll_timeout(),
            self.fencing.poll_timeout(),
            self.runs.poll_timeout(),
            self.ownership.poll_timeout(),
            self.storage.poll_timeout(),
            self.peers.poll_timeout(),
            self.shutdown.poll_timeout(),
            self.planning.poll_timeout(),
            self.watchdog.poll_timeout(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Id of the node.
    pub fn id(&self) -> u32 {
        self.config.id
    }

    /// The node's name.
    pub fn name(&self) -> &str {
        &self.config.name
    }

    /// Ids and names of all nodes of the configuration.
    pub fn names(&self) -> &BTreeMap<u32, String> {
        self.membership.names()
    }

    /// The node's current state.
    pub fn status(&self) -> Status {
        Status {
            controller: self.controller.status(),
            ring: self.ring().to_owned(),
            quorate: self.membership.is_quorate(),
        }
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.membership.is_quorate()
    }

    /// Whether this node is the coordinator.
    pub fn is_dc(&self) -> bool {
        self.controller.is_dc()
    }

    /// The state of the controller.
    pub fn state(&self) -> State {
        self.controller.state()
    }

    /// The current ring: representative and sequence.
    pub fn ring(&self) -> &str {
        self.membership.ring_text()
    }

    /// Ids of the nodes in its ring.
    pub fn members(&self) -> &[u32] {
        self.membership.members()
    }

    /// Ids of the nodes in its process group, ascending.
    pub fn group(&self) -> &[u32] {
        self.membership.group()
    }

    /// The node's copy of the CIB.
    pub fn cib(&self) -> &Document {
        self.replica.cib().document()
    }

    /// The version of the local CIB: `admin_epoch`, `epoch`, `num_updates`.
    pub fn cib_version(&self) -> (i64, i64, i64) {
        self.last_context().cib_version()
    }

    /// How often the local CIB has changed since the node started.
    pub fn cib_changes(&self) -> u64 {
        self.cib_changes
    }

    /// The last change of its copy, if a request has made it and the node is [observed](NodeConfig::observed).
    pub fn last_patch(&self) -> Option<&Patch> {
        self.last_patch.as_ref()
    }

    /// Iteration count: the number of inputs so far that reached the services. While it is unchanged, so is all visible
    /// state except the ring's timers.
    #[doc(alias = "iterations")]
    pub fn turns(&self) -> u64 {
        self.iterations
    }

    /// Whether the local CIB is known to equal that of all members.
    pub fn cib_is_synchronized(&self) -> bool {
        self.last_context().cib_is_synchronized()
    }

    /// The digest of the local CIB.
    pub fn cib_digest(&self) -> String {
        self.replica.cib().digest()
    }

    /// The node attributes that this node knows.
    pub fn attributes(&self) -> &BTreeMap<String, Attribute> {
        self.attributes.status()
    }

    /// The state of the fencer.
    pub fn fencing(&self) -> fencer::Status {
        self.fencer.status()
    }

    pub(crate) fn context(&self, now: Duration) -> Context<'_> {
        context!(self, now)
    }

    /// The context for an input that brings no time.
    pub(crate) fn last_context(&self) -> Context<'_> {
        context!(self, self.last_pass)
    }

    /// Carries out the outputs that the last input of a component has left.
    fn route<T>(&mut self, outbox: fn(&mut Self) -> &mut Outbox<T>, mut carry_out: impl FnMut(&mut Self, T)) {
        for _ in 0..outbox(self).begin_batch() {
            match outbox(self).pop().expect("a nested batch takes only its own outputs") {
                EventOr::Event(event) => self.emit(event),
                EventOr::Output(output) => carry_out(self, output),
            }
        }
    }

    pub(crate) fn output(&mut self, output: Output) {
        self.outputs.push_back(EventOr::Output(output));
    }

    pub(crate) fn emit(&mut self, event: impl Into<NodeEvent>) {
        self.outputs.push_back(EventOr::Event(event.into()));
    }

    /// Logs a problem that needs no action.
    pub(crate) fn warn(&mut self, text: String) {
        self.emit(Event::Warning(text));
    }

    /// Logs a problem on which an administrator has to act.
    pub(crate) fn call_attention(&mut self, text: impl ToString) {
        self.emit(NodeEvent::Attention(text.to_string()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Node, Stored};

    #[test]
    fn a_node_that_can_never_have_quorum_says_so() {
        let warnings = |quorum: &str| {
            let text = format!(
                "totem {{\n version: 2\n transport: udpu\n\
                 }}\n{quorum}nodelist {{\n node {{\n  ring0_addr: 10.0.0.1\n  nodeid: 1\n  name: n1\n }}\n\
                 }}\n"
            );
            let config = NodeConfig::new("n1", &["10.0.0.1".parse().unwrap()], &text, Duration::ZERO).unwrap();
            let mut node = Node::new(config, Stored::default(), Duration::ZERO).unwrap();
            let outputs = std::iter::from_fn(move || node.poll_output());
            outputs
                .filter(|o| matches!(o, Output::Event(Event::Warning(text)) if text.contains("corosync_votequorum")))
                .count()
        };
        assert_eq!(warnings(""), 1);
        assert_eq!(warnings("quorum {\n provider: corosync_votequorum\n}\n"), 0);
    }
}
