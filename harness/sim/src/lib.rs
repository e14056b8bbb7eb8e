//! The deterministic simulator: real nodes on a virtual network, with virtual disks, agents, power and clocks. The same
//! seed gives the same run.
//!
//! If any one machine is lost, is `db` back within 30 seconds, and does it never run twice?
//!
//! ```
//! # mod harness { pub use harness_sim as sim; }
//! use {harness::sim::Simulation, std::time::Duration};
//!
//! Simulation::builder(1).nodes(&["m1", "m2", "m3"])
//!     .configure("primitive db ocf:heartbeat:pgsql op monitor interval=10s\n")
//!     .configure("primitive switch stonith:fence_dummy params pcmk_host_list='m1 m2 m3'\n")
//!     .one_loss_at_a_time().back_within("db", Duration::from_secs(30)).never_twice("db")
//!     .test(); // or `.seeds(100).run()?`
//! ```
//!
//! A [`Builder`] describes the cluster, its [`Faults`] and the rules, which look at the [`World`]. A [`Failure`] has
//! the few events that break a rule.
//!
//! [`rehearsal`] tries every single failure on a copy of a real cluster, and [`search`] every fault at every step of a
//! scenario.
//!
//! # Step by step
//!
//! This test describes a cluster, injects a fault, and checks its state:
//!
//! ```
//! # mod harness { pub use harness_sim as sim; }
//! use harness::sim::scenario::{Condition, Event};
//! use harness::sim::Simulation;
//! use std::time::Duration;
//!
//! let seconds = Duration::from_secs;
//! let mut simulation = Simulation::builder(7)
//!     .nodes(&["n1", "n2", "n3"])
//!     .totem("token", "1000")
//!     .configure("primitive ip ocf:heartbeat:IPaddr2 params ip=10.0.0.9 op monitor interval=10s\n")
//!     .configure("location first ip 100: n1\nproperty fencing-enabled=false\n")
//!     .at(seconds(40), Event::Crash("n1".to_owned()))
//!     .build()?;
//! simulation.run_until(seconds(39));
//! assert!(simulation.holds(&Condition::Started("ip".to_owned(), Some("n1".to_owned()))));
//! simulation.run_until(seconds(60));
//! assert!(simulation.holds(&Condition::Started("ip".to_owned(), None)), "{}", simulation.status_text());
//! assert!(simulation.violations().is_empty());
//! assert_eq!(simulation.unsettled(), None);
//! for line in simulation.timeline() {
//!     println!("{line}");
//! }
//! # Ok::<(), harness_sim::BuildError>(())
//! ```
//!
//! # Testing your own services
//!
//! The cluster can run your own agents written in Rust, as in a process that embeds the engine, and check your own
//! rules after every event and at the end. [`Builder::test`] runs that with many seeds. It reports a failure as the few
//! events that lead to it, with the seed and the command that repeats it.
//!
//! ```
//! # mod harness { pub use harness_sim as sim; }
//! use agents::native::{Agent, Context, Progress};
//! use agents::standard::ExitStatus;
//! use harness::sim::{Faults, Simulation};
//!
//! struct Queue { open: bool }
//!
//! impl Agent for Queue {
//!     fn start(&mut self, _: &Context<'_>) -> Progress { self.open = true; ExitStatus::OK.into() }
//!     fn stop(&mut self, _: &Context<'_>) -> Progress { self.open = false; ExitStatus::OK.into() }
//!     fn monitor(&mut self, _: &Context<'_>) -> Progress {
//!         if self.open { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
//!     }
//! }
//!
//! Simulation::builder(1)
//!     .nodes(&["n1", "n2", "n3"])
//!     .configure("primitive queue ocf:my:Queue op monitor interval=5s\nproperty fencing-enabled=false\n")
//!     .agent("my", "Queue", |_| Queue { open: false })
//!     .faults(&Faults::loss_and_one_crash())
//!     .always(|world| world.coordinators().len() <= 3)
//!     .finally(|world| world.runs_on("queue").len() == 1)
//!     .seeds(2)
//!     .test();
//! ```
//!
//! If the service writes to something outside the cluster, such as a database, add that with [`Builder::shared`];
//! `examples/test_my_service.rs` has an example.
//!
//! Programs that join a [`Fleet`](harness_fleet::Fleet) run as they are, each in the process of its node:
//!

#![cfg_attr(feature = "programs", doc = "```")]
#![cfg_attr(not(feature = "programs"), doc = "```ignore")]
//! # mod harness { pub use {harness_fleet as fleet, harness_sim as sim}; }
//! use harness::fleet::{Fleet, Token};
//! use harness::sim::Simulation;
//! use std::sync::{Arc, Mutex};
//! use std::time::Duration;
//!
//! /// The tokens under which invoices were sent, in order.
//! type Sent = Mutex<Vec<Token>>;
//!
//! async fn send_invoices(fleet: Fleet, sent: Arc<Sent>) {
//!     let mut billing = fleet.exactly_one("billing");
//!     while let Some(turn) = billing.turn().await {
//!         let work = async {
//!             sent.lock().unwrap().push(turn.token());
//!             tokio::time::sleep(Duration::from_millis(200)).await;
//!         };
//!         turn.run(work).await;
//!     }
//! }
//!
//! Simulation::builder(1)
//!     .nodes(&["n1", "n2", "n3"])
//!     .shared(Sent::default)
//!     .program(|fleet, place| send_invoices(fleet, place.shared()))
//!     .search(20) // faults at its awaits and calls; a real test takes a few hundred runs
//!     .finally(|world| world.shared::<Sent>().lock().unwrap().is_sorted())
//!     .test();
//! ```
//!
//! For a replicated [`State`](totem_core::services::State), [`Builder::state`] makes the replicas, [`Builder::command`]
//! sends commands, and rules read it with [`World::state`].
//!
//! # Scenarios
//!
//! [`Builder::faults`] draws random faults from the seed, and [`Builder::ordinary`] draws gray failures. A
//! [`Script`] is a [`scenario`] file: [`Script::run`] runs and checks it, [`Script::story`] turns a run back into a
//! scenario, and [`Script::minimize`] shrinks one that fails. [`Script::swarm`] draws the whole cluster from the seed.
//! This feature needs no tokio.
//!
//! Every run checks the safety invariants, from the public status of nodes only: the order of all messages ([`evs`]),
//! equal copies of the CIB that keep acknowledged writes, no resource running twice, one coordinator, a stable cluster
//! after repair ([`Simulation::unsettled`]), nothing started on nodes that leave or are in standby, exactly one end for
//! each action, only members that have joined, and no disruption of fault-free nodes.
//!
//! Nodes run as on a real machine: the ring member and the services are [two parts](harness_node::Node::into_parts),
//! connected by queues with random latency.

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

mod application;
mod builder;
mod checkers;
mod faults;
mod operator;
#[cfg(test)]
mod push;
pub mod rehearsal;
pub mod report;
mod runner;
pub mod scenario;
pub mod search;
mod world;

pub use application::native_agents::Place;
pub use application::replicated::Command;
pub use builder::{BuildError, Builder};
pub use checkers::Violation;
pub use checkers::evs;
pub use faults::bugs::Bug;
pub use faults::gray_failures::GrayFailures;
pub use faults::random::Faults;
pub use harness_node::timeline::{Kind, Line};
pub use operator::tools;
#[doc(hidden)]
pub use runner::parallel::in_order;
pub use runner::rules::{Verdict, World};
pub use runner::{Failure, TestError};
pub use scenario::run::{Broken, Outcome, RunOptions};
pub use world::clock::Clock;
pub use world::disk::Disk;
pub use world::network::{Network, NodeIx};

use agents::standard::RunId;
use bytes::Bytes;
use harness_node::{ConnectionId, RemoteEvent};
use rand::rngs::ChaCha8Rng;
use scenario::{Action, Script};
use std::collections::BTreeMap;
use std::time::Duration;
use world::host::Host;

/// A scheduled event.
#[derive(Clone, Debug)]
enum SimEvent {
    /// A datagram arrives.
    Datagram { to: NodeIx, boot: u32, link: usize, from: NodeIx, datagram: Bytes },
    /// An agent's run ends.
    AgentEnds { node: NodeIx, boot: u32, run: RunId },
    /// A start or promotion on a member or remote host takes effect.
    TakesEffect { host: String, run: RunId },
    /// An event of the arbiter or its network.
    Arbiter(world::arbiter::ArbiterEvent),
    /// An event of the scenario.
    Action(Box<Action>),
    /// A paused process resumes, or a guest whose clock was suspended for so long.
    Resume { node: NodeIx, boot: u32, suspended: Option<Duration> },
    /// An event of a machine's supervisor or watchdog.
    ProcessEvent { node: NodeIx, what: world::supervision::ProcessEvent },
    /// A machine has booted.
    Booted { node: NodeIx },
    /// An event of a remote host.
    AtRemote { remote: world::remote::RemoteIx, what: world::remote::RemoteHostEvent },
    /// An event on a connection to a remote host reaches a node.
    FromRemote { node: NodeIx, boot: u32, remote: String, connection: Option<ConnectionId>, event: RemoteEvent },
    /// An event of the test's own agents.
    NativeEvent { node: NodeIx, boot: u32, what: application::native_agents::NativeEvent },
    /// An event of a node's copies of replicated states.
    Replicated { node: NodeIx, boot: u32, what: application::replicated::Replicated },
    /// An event of the process of the test's own programs.
    #[cfg(feature = "programs")]
    Program { node: NodeIx, boot: u32, what: application::programs::Running },
    /// The process of the programs may have to be started, or replaced by another version.
    #[cfg(feature = "programs")]
    Supervise { node: NodeIx },
    /// The command of this number is sent.
    Command(usize),
    /// The administrator's command resumes.
    Tool,
    /// An operator writes a number, to check later that it was kept.
    Mark { number: u64 },
}

/// What a step consists of: the first queued event, or the timers of one machine.
#[derive(Clone, Copy)]
enum Next {
    Queued,
    Node(NodeIx),
    Remote(world::remote::RemoteIx),
    #[cfg(feature = "programs")]
    Program(NodeIx),
}

/// A call of an alert agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertCall {
    /// The time of the call.
    pub time: Duration,
    /// The node that made the call.
    pub node: String,
    /// Path of the agent.
    pub path: String,
    /// The agent's environment.
    pub environment: std::collections::BTreeMap<String, String>,
}

/// A cluster in virtual time.
pub struct Simulation {
    /// The description of this run.
    builder: Builder,
    now: Duration,
    rng: ChaCha8Rng,
    hosts: Vec<Host>,
    alarms: testnet::Alarms,
    remotes: Vec<world::remote::RemoteHost>,
    remote_index: world::remote::RemoteIndex,
    /// Connections of nodes to remote hosts.
    links: BTreeMap<(NodeIx, String), ConnectionId>,
    next_connection: ConnectionId,
    alerts: Vec<AlertCall>,
    /// The operator's copy of the CIB.
    saved_cib: Option<cib_core::xml::Document>,
    tools: tools::Tools,
    network: Network,
    arbiter: world::arbiter::ArbiterHost,
    world: agents::model::World,
    corosync: world::corosync_conf::Corosync,
    queue: testnet::Queue<SimEvent>,
    lines: Vec<Line>,
    check: checkers::Checker,
    /// An injected bug, unless the hosts inject it.
    bug: Option<Bug>,
    observer: world::observer::Observer,
    /// Present with `model detailed` or `oracles on`.
    oracles: Option<checkers::oracles::Oracles>,
    /// What waits on connections between a node and a remote host that are cut off from each other.
    stalled: BTreeMap<(NodeIx, world::remote::RemoteIx), Vec<SimEvent>>,
    /// The things outside the cluster that the test's own agents use.
    shared: application::native_agents::Shared,
    /// Agents of processes that have ended.
    dead_processes: Vec<std::sync::Mutex<agents::native::Registry>>,
    dead: Vec<std::sync::Mutex<Box<dyn Send>>>,
    #[cfg(feature = "programs")]
    programs: application::programs::Programs,
    commands: Vec<Command>,
    known: builder::names::Names,
    /// What the test has injected, each with the number of steps before it, and its time.
    ordered: Vec<(u64, Duration, Action)>,
    broken_rule: Option<&'static std::panic::Location<'static>>,
    /// Number of changes of where resources are active.
    world_changes: u64,
    /// Number of inputs given to nodes.
    pub steps: u64,
}

impl Simulation {
    /// Begins to describe a simulation with this seed.
    pub fn builder(seed: u64) -> Builder {
        Builder::new(seed, Script::default())
    }

    /// Virtual time now.
    pub fn now(&self) -> Duration {
        self.now
    }

    /// The events so far.
    pub fn timeline(&self) -> &[Line] {
        &self.lines
    }

    /// Alert agents that were called so far.
    pub fn alerts(&self) -> &[AlertCall] {
        &self.alerts
    }

    /// Safety invariants that were broken so far.
    pub fn violations(&self) -> &[Violation] {
        &self.check.violations
    }

    /// Number of messages that the rings have delivered, at all nodes. Each was checked.
    pub fn deliveries(&self) -> u64 {
        self.check.order.deliveries()
    }

    /// The network, which can be changed between steps.
    pub fn network(&mut self) -> &mut Network {
        &mut self.network
    }

    /// The agents' world.
    pub fn world(&self) -> &agents::model::World {
        &self.world
    }

    /// The agents' world, to set it up before the first step. A node that is reverted does not see such changes.
    pub fn world_mut(&mut self) -> &mut agents::model::World {
        &mut self.world
    }

    /// The node of that name, if its software runs.
    pub fn node(&self, name: &str) -> Option<&harness_node::Node> {
        self.hosts.iter().find(|h| h.name == name)?.node()
    }

    /// Names of all nodes.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.hosts.iter().map(|h| h.name.as_str())
    }

    /// Lets time pass until `end`, or until an invariant is broken.
    pub fn run_until(&mut self, end: Duration) {
        while self.check.violations.is_empty() && self.step(end) {}
        if self.check.violations.is_empty() {
            self.now = self.now.max(end);
        }
    }

    /// Executes the next event that is due before `end`; `false` if there is none.
    pub fn step(&mut self, end: Duration) -> bool {
        let Some((at, next)) = self.next() else { return false };
        if at > end {
            return false;
        }
        self.now = self.now.max(at);
        self.steps += 1;
        self.forget_plans();
        match next {
            Next::Queued => {
                let event = self.queue.pop().expect("the queue is not empty");
                self.dispatch(event);
            }
            Next::Node(node) => self.wakes(node),
            Next::Remote(remote) => {
                self.check.wakes(self.now, &self.remotes[remote].name);
                self.with_remote(remote, |r, now| r.handle_timeout(now));
            }
            #[cfg(feature = "programs")]
            Next::Program(node) => self.programs_wake(node, end),
        }
        self.audit();
        if !self.builder.always.is_empty() {
            self.check_rules();
        }
        true
    }

    /// The next step and its time. Ties go to the first candidate below, so reordering them changes every run.
    fn next(&self) -> Option<(Duration, Next)> {
        let mut first = self.queue.next_time().map(|at| (at, Next::Queued));
        let mut consider = |at, next| {
            if !matches!(first, Some((earlier, _)) if earlier <= at) {
                first = Some((at, next));
            }
        };
        #[cfg(feature = "programs")]
        if let Some((at, node)) = self.programs_wake_at() {
            consider(at, Next::Program(node));
            if self.programs.alone {
                return first;
            }
        }
        if let Some((at, node)) = self.alarms.first() {
            consider(at, Next::Node(node));
        }
        if let Some((at, remote)) = self.remote_wakes_at() {
            consider(at, Next::Remote(remote));
        }
        first
    }

    fn schedule(&mut self, at: Duration, what: SimEvent) {
        self.queue.push(at, what);
    }

    fn schedule_action(&mut self, at: Duration, action: Action) {
        self.schedule(at, SimEvent::Action(Box::new(action)));
    }

    fn index(&self, name: &str) -> Option<NodeIx> {
        self.hosts.iter().position(|h| h.name == name)
    }

    fn note(&mut self, node: Option<NodeIx>, kind: Kind, text: impl Into<String>) {
        if kind.is_detail() && !self.builder.details {
            return;
        }
        let node = node.map(|i| self.hosts[i].name.clone());
        self.lines.push(Line { time: self.now, node, kind, text: text.into() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::panic::{RefUnwindSafe, UnwindSafe};

    /// Programs can share simulations between threads, and catch panics in them.
    #[test]
    fn simulations_are_send_sync_and_unwind_safe() {
        fn assert_traits<T: Send + Sync + UnwindSafe + RefUnwindSafe>() {}
        assert_traits::<Simulation>();
        assert_traits::<Builder>();
        assert_traits::<Outcome>();
    }
}
