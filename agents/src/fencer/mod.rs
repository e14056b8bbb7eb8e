//! Fencing topology, retries, delays, history.
//!
//! Every node has a [`Fencer`]. Together they ensure that a failed node is really down [CT-9]. One of them *owns*
//! each [`Request`]: it queries all peers for devices, chooses a peer and device level by level, and broadcasts the
//! result. Only that broadcast makes the result final.
//!
//! After every input, the driver drains [`Fencer::poll_output`] and performs each [`Output`] in order. Messages to
//! [`Destination::All`] must be delivered in total order, including to the sender.
//!
//! ```
//! use agents::fencer::{Destination, Fencer, Options, Output, Request, Source};
//! use agents::standard::Exit;
//! use core::time::Duration;
//!
//! let mut fencer = Fencer::new(Options::new("n1", 7));
//! let now = Duration::ZERO;
//! fencer.handle_peers(now, ["n1", "n2"]);
//! let parameters = [("pcmk_host_list".to_owned(), "n2".to_owned())].into();
//! let metadata = "<resource-agent name='fence_apc'><actions><action name='off'/></actions></resource-agent>";
//! fencer.register_device(now, "pdu", "fence_apc", parameters, Source::Cib);
//! fencer.request(now, Request::new("controller", "n2", "off", 60));
//! let mut ran = Vec::new();
//! while let Some(output) = fencer.poll_output() {
//!     match output {
//!         Output::Send { to: Destination::All, message } => fencer.handle_message(now, "n1", message),
//!         Output::Run(call) if call.action == "metadata" => fencer.handle_exit(now, call.run, Exit::Exited {
//!             code: 0, stdout: metadata.into(), stderr: String::new() }),
//!         Output::Run(call) => {
//!             ran.push((call.resource.clone(), call.action.clone()));
//!             fencer.handle_exit(now, call.run, Exit::code(0));
//!         }
//!         Output::Done(verdict) => assert!(verdict.result.is_ok()),
//!         _ => {}
//!     }
//!     // The other node has no device.
//!     if let Some(id) = fencer.status().operations.iter().find(|o| !o.state.is_final()).map(|o| o.id.clone()) {
//!         fencer.handle_message(now, "n2", agents::fencer::Message::Offer { id, devices: Vec::new() });
//!     }
//! }
//! assert_eq!(ran, [("pdu".to_owned(), "off".to_owned())]);
//! ```

mod choose;
mod countdown;
mod device;
mod execution;
mod history;
mod job;
mod message;
mod operation;
mod parameters;
mod progress;
mod reach;
mod request;
mod search;
mod tools;
mod topology;

pub use device::{Source, Targets};
pub use message::{ActionOffer, DeviceOffer, FenceResult, Message, OperationId, OperationState, Order, Record};
pub use parameters::{HostsError, check_hosts, host_map};
pub use reach::{Addressing, Assignment, DeviceError, assignment};
pub use request::{Destination, Output, Request, Verdict};
pub use tools::Found;
pub use topology::{Level, LevelError, LevelTarget, levels_of};

use crate::standard::{Answer, Exit, RunId};
use core::time::Duration;
use rand::rngs::ChaCha8Rng;
use rand::{Rng, SeedableRng};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The internal name of the watchdog's device.
pub const WATCHDOG_DEVICE: &str = "watchdog";
/// The agent of the watchdog's device: a placeholder that only offers meta-data.
pub const WATCHDOG_AGENT: &str = "fence_watchdog";

/// The name in the history for fencing that was confirmed by hand [CT-9.13].
pub const A_HUMAN: &str = "a human";

/// The configuration of a [`Fencer`].
#[derive(Debug, Clone)]
pub struct Options {
    /// This node's name.
    pub node: String,
    /// For delays and ids of operations.
    pub seed: u64,
    /// Unix time in seconds at which `now` is zero.
    pub epoch_at_origin: u64,
}

impl Options {
    /// Options for a node whose `now` counts from the Unix epoch.
    pub fn new(node: &str, seed: u64) -> Self {
        Self { node: node.to_owned(), seed, epoch_at_origin: 0 }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// The device query has timed out.
    Query(OperationId),
    /// The executing peer has timed out.
    Peer(OperationId),
    /// The whole operation has timed out.
    Total(OperationId),
    /// A step of the wait for the target's watchdog has passed.
    Watchdog(OperationId),
    /// A device's job may start: its delay, or the pause before a retry, has passed.
    Job(u64),
    /// An agent has run too long.
    Deadline(RunId),
    /// An agent's meta-data is asked for again.
    Metadata(String),
    /// A relayed request found no owner.
    Relay(OperationId),
}

/// The fencer of one node.
#[derive(Clone, Debug)]
pub struct Fencer {
    options: Options,
    rng: CloneableRng,
    peers: BTreeSet<String>,
    peers_settled: bool,
    node_ids: BTreeMap<u32, String>,
    attributes: BTreeMap<String, BTreeMap<String, String>>,
    watchdog: Option<Duration>,
    /// The nodes that have a watchdog; `None` means all.
    watchdog_nodes: Option<BTreeSet<String>>,
    /// They feed it under leases, and these operations may be waiting for the end of one.
    has_leases: bool,
    lease_waits: BTreeSet<OperationId>,
    devices: BTreeMap<String, device::Device>,
    agents: BTreeMap<String, device::Agent>,
    levels: Vec<Level>,
    /// Levels that were registered manually.
    manual_levels: Vec<Level>,
    operations: BTreeMap<OperationId, operation::Operation>,
    /// The request that was relayed under a place-holder, and the operation that took it over.
    relayed: BTreeMap<OperationId, operation::Relayed>,
    searches: BTreeMap<u64, search::Search>,
    executions: BTreeMap<u64, execution::Execution>,
    jobs: BTreeMap<u64, job::Job>,
    runs: BTreeMap<RunId, job::Running>,
    /// The devices whose monitor has succeeded, while its answer waits for their agent's meta-data.
    monitored: Vec<(String, RunId, Answer)>,
    next_run: u64,
    next: u64,
    timers: BTreeSet<(Duration, Timer)>,
    outputs: VecDeque<Output>,
    /// The Unix time at which `now` was zero.
    origin: Duration,
    found: VecDeque<(u64, Found)>,
    /// Messages to this fencer itself, handled before the current call returns.
    inbox: VecDeque<Message>,
}

/// The generators of `rand` are not `Clone`.
#[derive(Debug)]
struct CloneableRng(ChaCha8Rng);

impl Clone for CloneableRng {
    fn clone(&self) -> Self {
        CloneableRng(ChaCha8Rng::deserialize_state(&self.0.serialize_state()))
    }
}

impl Fencer {
    /// A fencer without peers and devices.
    pub fn new(options: Options) -> Self {
        let rng = CloneableRng(ChaCha8Rng::seed_from_u64(options.seed));
        Self {
            rng,
            origin: Duration::from_secs(options.epoch_at_origin),
            peers: BTreeSet::from([options.node.clone()]),
            node_ids: BTreeMap::new(),
            attributes: BTreeMap::new(),
            watchdog: None,
            peers_settled: true,
            watchdog_nodes: None,
            has_leases: false,
            lease_waits: BTreeSet::new(),
            devices: BTreeMap::new(),
            agents: BTreeMap::new(),
            levels: Vec::new(),
            manual_levels: Vec::new(),
            operations: BTreeMap::new(),
            relayed: BTreeMap::new(),
            searches: BTreeMap::new(),
            executions: BTreeMap::new(),
            jobs: BTreeMap::new(),
            runs: BTreeMap::new(),
            monitored: Vec::new(),
            next_run: 1 << 63,
            next: 0,
            timers: BTreeSet::new(),
            outputs: VecDeque::new(),
            found: VecDeque::new(),
            inbox: VecDeque::new(),
            options,
        }
    }

    /// Sets the Unix time that corresponds to `now`. Call it when the wall clock changes.
    pub fn set_calendar(&mut self, now: Duration, epoch: u64) {
        self.origin = Duration::from_secs(epoch.saturating_sub(now.as_secs()));
    }

    /// Sets the Unix time at `now`, with fractions of a second. The DLM fences again if the history predates a failure.
    pub fn set_exact_calendar(&mut self, now: Duration, calendar: Duration) {
        self.origin = calendar.saturating_sub(now);
    }

    /// The nodes whose fencers are active; this node counts whether named or not.
    pub fn handle_peers<'a>(&mut self, now: Duration, peers: impl IntoIterator<Item = &'a str>) {
        let before = std::mem::replace(&mut self.peers, peers.into_iter().map(str::to_owned).collect());
        self.peers.insert(self.options.node.clone());
        self.relays_lost(now);
        self.owners_lost(now);
        self.delegates_lost(now);
        let has_grown = self.peers.iter().any(|peer| !before.contains(peer));
        if has_grown {
            self.note_join();
        }
        self.follow_targets(now, has_grown);
        let querying: Vec<_> =
            self.operations.iter().filter(|(_, o)| o.is_querying()).map(|(id, _)| id.clone()).collect();
        for id in querying {
            self.consider(now, &id);
        }
        self.settle(now);
    }

    /// Numeric node ids, for requests that name their target so. The name of a node has priority.
    pub fn set_node_ids(&mut self, ids: BTreeMap<u32, String>) {
        self.node_ids = ids.into_iter().collect();
    }

    /// The configured nodes and their attributes, for levels that match by attribute.
    pub fn set_node_attributes(&mut self, attributes: BTreeMap<String, BTreeMap<String, String>>) {
        self.attributes = attributes;
    }

    /// Replaces the topology: all levels, in document order [CT-9.4].
    ///
    /// # Errors
    /// What is wrong with the first faulty level. All levels are in effect nevertheless. A node is not fenced if one of
    /// its levels has no devices, or if it has no levels while a pattern cannot be compiled.
    pub fn set_topology(&mut self, levels: Vec<Level>) -> Result<(), LevelError> {
        self.levels = levels;
        self.levels.iter().try_for_each(Level::check)
    }

    /// Sets `fencing-watchdog-timeout`, after which an isolated node is assumed to be reset. `None` disables it
    /// [CT-9.8]. When it is enabled again, the operations that still wait for a watchdog fail.
    pub fn set_watchdog(&mut self, now: Duration, timeout: Option<Duration>) {
        let before = std::mem::replace(&mut self.watchdog, timeout.filter(|t| !t.is_zero()));
        if before.is_none() && self.watchdog.is_some() {
            self.fail_countdowns(now);
        }
        self.watchdog_device(now);
    }

    /// Restricts watchdog fencing to these nodes; the default is all. Call [`Self::set_watchdog`] afterwards.
    pub fn set_watchdog_nodes(&mut self, nodes: BTreeSet<String>) {
        self.watchdog_nodes = Some(nodes.into_iter().collect());
    }

    pub(crate) fn has_watchdog(&self, node: &str) -> bool {
        let named = |nodes: &BTreeSet<String>| nodes.iter().any(|name| name.eq_ignore_ascii_case(node));
        self.watchdog.is_some() && self.watchdog_nodes.as_ref().is_none_or(named)
    }

    /// Asks for a node to be fenced, unfenced, or confirmed down by hand; the answer follows as [`Output::Done`].
    pub fn request(&mut self, now: Duration, request: Request) -> OperationId {
        let id = self.accept(now, request, None);
        self.settle(now);
        id
    }

    /// Handles a message from a peer, or this fencer's own broadcast.
    pub fn handle_message(&mut self, now: Duration, from: &str, message: Message) {
        self.take(now, from, message);
        self.settle(now);
    }

    /// Handles this fencer's messages to itself until there are none left. Each one completes a step, so this ends.
    fn settle(&mut self, now: Duration) {
        while let Some(message) = self.inbox.pop_front() {
            let me = self.options.node.clone();
            self.take(now, &me, message);
        }
    }

    fn take(&mut self, now: Duration, from: &str, message: Message) {
        match message {
            Message::Query { record, relayed_from, allow_self } => {
                self.query_arrived(now, record, relayed_from, allow_self);
            }
            Message::Offer { id, devices } => self.offer_arrived(now, from, &id, devices),
            Message::Execute(order) => self.order_arrived(now, from, order),
            Message::Executed { id, device, result } => self.executed(now, from, &id, device.as_deref(), result),
            Message::Finished { record, merged } => self.finished(now, record, merged),
            Message::Relay { request, placeholder } => {
                self.accept(now, request, Some(placeholder));
            }
            Message::History { records, differential } => self.history_arrived(now, from, records, differential),
            Message::Cleanup { target } => self.forget(target.as_deref()),
        }
    }

    /// Handles the exit of a fence agent. Runs that are no longer awaited are ignored.
    pub fn handle_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        self.run_ended(now, run, exit);
        self.settle(now);
    }

    /// Handles all timers that are due.
    pub fn handle_timeout(&mut self, now: Duration) {
        while let Some((at, _)) = self.timers.first() {
            if *at > now {
                break;
            }
            let Some((_, timer)) = self.timers.pop_first() else { break };
            match timer {
                Timer::Query(id) => self.query_timed_out(now, &id),
                Timer::Peer(id) => self.peer_timed_out(now, &id),
                Timer::Total(id) => self.operation_timed_out(now, &id),
                Timer::Watchdog(id) => self.count_down(now, &id),
                Timer::Job(job) => self.job_ready(now, job),
                Timer::Deadline(run) => self.run_timed_out(run),
                Timer::Metadata(agent) => self.ask_metadata(now, &agent),
                Timer::Relay(placeholder) => self.relay_timed_out(now, &placeholder),
            }
            self.settle(now);
        }
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`Self::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.timers.first().map(|(at, _)| *at)
    }

    /// Devices and operations.
    pub fn status(&self) -> Status {
        let mut operations: Vec<_> = self.operations.values().collect();
        operations.sort_by_key(|o| o.serial);
        Status {
            devices: self.devices.values().map(device::Device::status).collect(),
            operations: operations.into_iter().map(|o| o.record.clone()).collect(),
            busy: self.searches.len() + self.executions.len() + self.jobs.len(),
        }
    }

    fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    fn run_id(&mut self) -> RunId {
        self.next_run += 1;
        RunId(self.next_run)
    }

    fn new_operation_id(&mut self) -> OperationId {
        let (a, b) = (self.rng.0.next_u64(), self.rng.0.next_u64());
        let version = (a & 0xffff_ffff_ffff_0fff) | 0x4000;
        let variant = (b & 0x3fff_ffff_ffff_ffff) | 0x8000_0000_0000_0000;
        OperationId(format!(
            "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
            version >> 32,
            (version >> 16) & 0xffff,
            version & 0xffff,
            variant >> 48,
            variant & 0xffff_ffff_ffff
        ))
    }

    fn epoch(&self, now: Duration) -> Duration {
        self.origin.saturating_add(now)
    }

    fn send(&mut self, to: Destination, message: Message) {
        match to {
            Destination::Peer(node) if self.is_me(&node) => self.inbox.push_back(message),
            to => self.outputs.push_back(Output::Send { to, message }),
        }
    }

    fn is_me(&self, node: &str) -> bool {
        self.options.node.eq_ignore_ascii_case(node)
    }
}

/// The state of a fencer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// By id.
    pub devices: Vec<DeviceStatus>,
    /// In the order they became known here.
    pub operations: Vec<Record>,
    /// Searches for devices, orders of owners, and jobs of devices that this node works on.
    pub busy: usize,
}

/// A registered device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceStatus {
    /// The device's id.
    pub id: String,
    /// The device's agent.
    pub agent: String,
    /// Registered by the executor (its resource is started here).
    pub api: bool,
    /// Registered by the configuration.
    pub cib: bool,
    /// A list, monitor or status succeeded.
    pub verified: bool,
    /// Jobs that wait or run.
    pub jobs: usize,
}
