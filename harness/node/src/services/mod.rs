//! Holds the components and cores of a node above its ring, and routes between them.
//!
//! A component gets its inputs with a read-only [`Context`], and returns its outputs or leaves them in its outbox.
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
mod controller;
mod dispatch;
mod embedding;
mod fencing;
mod inputs;
mod machines;
mod membership;
mod messages;
mod native_agents;
pub(crate) mod outputs;
mod ownership;
mod peers;
#[cfg(test)]
mod peers_tests;
mod planning;
mod records;
mod replica;
mod requests;
mod routing;
mod sbd;
mod shutdown;
mod start;
mod status;
mod storage;
mod supervisor;
mod unsupported;
mod upgrade;
mod watchdog;

pub use status::Status;

use crate::connections::Connections;
use crate::context::Context;
use crate::detection::Detection;
use crate::fencing::Fencing;
use crate::journal::AlertSentences;
use crate::journal::cib_changes::News;
use crate::link::Link;
use crate::machines::Machines;
use crate::membership::Membership;
use crate::metadata_runs::MetadataRuns;
use crate::outgoing::Outgoing;
use crate::ownership::Ownership;
use crate::peers::Peers;
use crate::planning::Planning;
use crate::problems::Problems;
use crate::promotion::Scores;
use crate::records::Records;
use crate::request::Requests;
use crate::shutdown::{ForcedStop, Shutdown};
use crate::storage::durable::Storage;
use crate::upgrade::Members;
use crate::watchdog::Watchdog;
use crate::{DecodeCache, Event, EventOr, NodeConfig, NodeEvent, Output, RingCommand, Work};
use agents::executor::Executor;
use agents::fencer::Fencer;
use cib_core::patch::Patch;
use cib_core::replica::Replica;
use policy_core::coordinator::attributes::Attributes;
use policy_core::coordinator::controller::Controller;
use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

/// Everything of a node above its ring: its copy of the CIB, controller, attribute manager, executor and fencer.
///
/// A [`Node`](crate::Node) drives these and a [`RingMember`](crate::RingMember) as one. A driver that runs them apart
/// passes the member's outputs to [`handle_ring`](Services::handle_ring), and the services' [ring
/// commands](crate::ServicesOutput::Ring) to the member.
#[derive(Clone)]
pub struct Services {
    // What every component may read: see `Context`.
    config: NodeConfig,
    membership: Membership,
    releases: Members,
    replica: Replica,
    controller: Controller,
    attributes: Attributes,
    /// Number of changes of the CIB so far.
    cib_changes: u64,
    /// Local time against UTC, in seconds, positive to the east.
    utc_offset: i32,

    // The other cores.
    executor: Executor,
    fencer: Fencer,

    // The other components.
    alert_sentences: AlertSentences,
    connections: Connections,
    detection: Detection,
    fencing: Fencing,
    forced_stop: ForcedStop,
    link: Link,
    machines: Machines,
    /// Set if the driver has enabled them.
    news: Option<News>,
    outgoing: Outgoing,
    ownership: Ownership,
    peers: Peers,
    planning: Planning,
    problems: Problems,
    records: Records,
    requests: Requests,
    runs: MetadataRuns,
    scores: Scores,
    shutdown: Shutdown,
    storage: Storage,
    watchdog: Watchdog,

    // The state of the routing itself.
    /// The controller's call that waits until the copies of the CIB are equal.
    syncing: Option<u64>,
    /// The last change of the CIB, if it came from a request and the node is [observed](NodeConfig::observed).
    last_patch: Option<Patch>,
    /// Set in a simulation.
    decode_cache: Option<DecodeCache>,
    /// The exit code, if the node ends with this iteration.
    ending: Option<u8>,
    /// The time of the last pass, for inputs that bring none.
    last_pass: Duration,
    /// The earliest deadline, as of the last iteration.
    wake: Option<Duration>,
    iterations: u64,
    outputs: VecDeque<EventOr<Output>>,
    /// The long computations that wait for the driver, if it does those.
    work: Option<VecDeque<Work>>,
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
    pub(crate) fn next_ring_command(&mut self) -> Option<RingCommand> {
        self.outgoing.poll()
    }

    pub(crate) fn context(&self, now: Duration) -> Context<'_> {
        context!(self, now)
    }

    /// The context for an input that brings no time.
    pub(crate) fn last_context(&self) -> Context<'_> {
        context!(self, self.last_pass)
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
    fn call_attention(&mut self, text: impl ToString) {
        self.emit(NodeEvent::Attention(text.to_string()));
    }
}
