//! Describing a simulation.

mod assemble;
pub(crate) mod names;

use crate::application::Opaque;
use crate::application::native_agents::{Maker, Place, SharedMaker};
#[cfg(feature = "programs")]
use crate::application::programs;
use crate::application::replicated::{Command, StateMaker};
use crate::runner::rules::{Rule, Verdict, World};
use crate::scenario::{At, Event, NetworkSetting, Remote, Script, Step};
use crate::{Bug, Faults, GrayFailures};
use agents::native::{Agent, FenceAgent};
use bytes::Bytes;
use cib_core::cib::Cib;
use cib_core::xml::{Document, Limits};
#[cfg(feature = "programs")]
use harness_fleet::Fleet;
use std::any::Any;
use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;
use totem_core::services::State;

/// Seconds since the epoch at the beginning of every simulation: 2026-01-01 00:00:00 UTC.
pub(crate) const EPOCH: u64 = 1_767_225_600;

/// Why a simulation cannot be built.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BuildError {
    /// The configuration text is wrong.
    #[error("configuration: {0}")]
    Configuration(String),
    /// The keys for `corosync.conf` are wrong.
    #[error("corosync.conf: {0}")]
    Corosync(String),
    /// There are no nodes, or two have the same name.
    #[error("nodes: {0}")]
    Nodes(String),
    /// More links than two nodes can have.
    #[error("links: {0} exceeds the maximum of 8")]
    Links(u8),
    /// A node or resource that does not exist.
    #[error("no {what} is called '{name}'{}", hint(.nearest.as_deref()))]
    Unknown {
        /// `node`, `resource`, `resource's agent` or `state`.
        what: &'static str,
        /// The name that was used.
        name: String,
        /// The existing name that is most like it.
        nearest: Option<String>,
    },
    /// A search or a deploy in a test that has no programs, or describes a cluster beside them.
    #[error(
        "`search` and `deploy` need a test with programs, and without a cluster; for clusters see `search::Search`"
    )]
    NeedsPrograms,
    /// A test that has a `config` chooses the disks a second time.
    #[error(
        "the `config` decides whether the nodes have disks: remove `state_dir` or `without_state_dir` from the test"
    )]
    DisksChosenTwice,
    /// Another error, with its line in a scenario file.
    #[error("line {line}: {error}")]
    Line {
        /// The line.
        line: usize,
        /// What is wrong there.
        error: Box<BuildError>,
    },
}

impl BuildError {
    /// Adds the line of a scenario file; 0 if there is none.
    pub(crate) fn on(self, line: usize) -> Self {
        if line == 0 { self } else { BuildError::Line { line, error: Box::new(self) } }
    }
}

fn hint(nearest: Option<&str>) -> String {
    nearest.map_or_else(String::new, |name| format!("; the nearest is '{name}'"))
}

/// Describes a simulation.
#[derive(Clone, Debug)]
pub struct Builder {
    pub(crate) seed: u64,
    /// Everything that a scenario file could say too.
    pub(crate) script: Script,
    pub(crate) faults: Option<Faults>,
    pub(crate) gray_failures: Option<GrayFailures>,
    drift_ppm: i64,
    pub(crate) details: bool,
    marks_until: Option<Duration>,
    stored: Vec<(String, String)>,
    feature_sets: Vec<(String, String)>,
    pub(crate) own: Vec<Maker>,
    pub(crate) shared: Vec<SharedMaker>,
    #[cfg(feature = "programs")]
    pub(crate) programs: programs::Described,
    pub(crate) states: Vec<StateMaker>,
    commands: Vec<Command>,
    pub(crate) always: Vec<Rule>,
    pub(crate) sometimes: Vec<crate::runner::sometimes::Sometimes>,
    pub(crate) finally: Vec<Rule>,
    pub(crate) single_losses: bool,
    /// The longest limit of [`back_within`](Self::back_within).
    pub(crate) allowed_outage: Duration,
    pub(crate) seeds: u64,
    pub(crate) threads: usize,
}

impl Builder {
    pub(crate) fn new(seed: u64, script: Script) -> Self {
        Builder {
            seed,
            script,
            faults: None,
            gray_failures: None,
            drift_ppm: 100,
            details: false,
            marks_until: None,
            stored: Vec::new(),
            feature_sets: Vec::new(),
            own: Vec::new(),
            shared: Vec::new(),
            #[cfg(feature = "programs")]
            programs: programs::Described::default(),
            states: Vec::new(),
            commands: Vec::new(),
            always: Vec::new(),
            sometimes: Vec::new(),
            finally: Vec::new(),
            single_losses: false,
            allowed_outage: Duration::ZERO,
            seeds: 1,
            threads: 1,
        }
    }

    /// Uses your own agent for resources with the agent `ocf:PROVIDER:TYPE`, as in a process that embeds the engine.
    /// `make` is called once for each resource after each start of a node.
    #[must_use]
    pub fn agent<A: Agent + 'static>(
        mut self,
        provider: &str,
        type_name: &str,
        make: impl Fn(&Place<'_>) -> A + Send + Sync + 'static,
    ) -> Self {
        let make = Arc::new(move |place: &Place<'_>| Box::new(make(place)) as Box<dyn Agent>);
        let (provider, type_name) = (provider.to_owned(), type_name.to_owned());
        self.own.push(Maker::Resource { provider, type_name, make: Opaque(make) });
        self
    }

    /// Uses your own agent for fence devices with the agent `stonith:TYPE`. When it reports success, the simulator cuts
    /// the power of its target; after a reboot it also restores it.
    #[must_use]
    pub fn fence_agent<A: FenceAgent + 'static>(
        mut self,
        type_name: &str,
        make: impl Fn(&Place<'_>) -> A + Send + Sync + 'static,
    ) -> Self {
        let make = Arc::new(move |place: &Place<'_>| Box::new(make(place)) as Box<dyn FenceAgent>);
        self.own.push(Maker::Fence { type_name: type_name.to_owned(), make: Opaque(make) });
        self
    }

    /// Adds something outside the cluster that all nodes use, such as a database. It is made again for each run.
    /// [`Place::shared`] and [`World::shared`] find it by its type.
    #[must_use]
    pub fn shared<T: Any + Send + Sync>(mut self, make: impl Fn() -> T + Send + Sync + 'static) -> Self {
        self.shared.push(Opaque(Arc::new(move || Arc::new(make()))));
        self
    }

    /// Runs a program of your own in every node's process, as in one that has [joined](Fleet::join) the fleet of all
    /// these processes. It begins whenever the process starts, and ends with it, at any await point. Several programs
    /// share the process and its [`Fleet`], whose settings [`config`](Self::config) gives.
    ///
    /// The program runs in a tokio runtime without sockets. Its timers follow the node's clock, and can be late by 10
    /// ms or a hundredth of their length. For runs that repeat, nothing may depend on the order of a `HashMap`, on
    /// threads, or on the real time; a failure that does not repeat says so. A `select!` without `biased` repeats only
    /// with `RUSTFLAGS="--cfg tokio_unstable"`, which lets the seed decide tokio's random choices.
    /// [`search`](Self::search) injects faults at its await points.
    ///
    /// A program that panics fails the test. So does every panic in a task that it has spawned, even a handled one:
    /// the simulator adds to the [panic hook](std::panic::set_hook) to see it. A task that is meant to fail can call
    /// [`resume_unwind`](std::panic::resume_unwind), which skips the hook. The timeline of a failure includes the
    /// program's `tracing` events, down to the level `DEBUG`.
    ///
    /// If the test describes no cluster (no configuration, agents or steps), the machines run only the programs, which
    /// is many times faster. The timeline is then the fleet's log. Its members send plain datagrams, unless there are
    /// [`links`](Self::links).
    #[cfg(feature = "programs")]
    #[must_use]
    pub fn program<F>(mut self, program: impl Fn(Fleet, &Place<'_>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.programs.all.push(Opaque(Arc::new(move |fleet, place| Box::pin(program(fleet, place)))));
        self
    }

    /// Gives every node's process a copy of this replicated [`State`], empty at its start. [`World::state`] reads it.
    #[must_use]
    pub fn state<S: State>(mut self, name: &str, make: impl Fn() -> S + Send + Sync + 'static) -> Self {
        let of = name.to_owned();
        let register = Arc::new(move |services: &mut totem_core::services::Services| {
            services.register(&of, make()).expect("there is no snapshot of it yet");
        });
        self.states.push(StateMaker { name: name.to_owned(), register: Opaque(register) });
        self
    }

    /// Sends a command to a replicated state at this time, from the process of this node. [`World::commands`] has the
    /// answer.
    #[must_use]
    pub fn command(mut self, time: Duration, node: &str, state: &str, command: impl Into<Bytes>) -> Self {
        let (node, state) = (node.to_owned(), state.to_owned());
        self.commands.push(Command { time, node, state, command: command.into(), outcome: None });
        self
    }

    /// Adds a rule that must hold after every event. It returns a `bool`, or a `Result` that says what is wrong, or it
    /// asserts.
    #[must_use]
    #[track_caller]
    pub fn always<V: Verdict>(mut self, rule: impl Fn(&World<'_>) -> V + Send + Sync + 'static) -> Self {
        self.always.push(Rule::new(Location::caller(), rule));
        self
    }

    /// Adds a rule that must hold at the end of a [test](Self::test).
    #[must_use]
    #[track_caller]
    pub fn finally<V: Verdict>(mut self, rule: impl Fn(&World<'_>) -> V + Send + Sync + 'static) -> Self {
        self.finally.push(Rule::new(Location::caller(), rule));
        self
    }

    /// How many seeds a [test](Self::test) runs with, counting from the first. The default is one.
    #[must_use]
    pub fn seeds(mut self, count: u64) -> Self {
        self.seeds = count;
        self
    }

    /// Runs the [seeds](Self::seeds) side by side, on all processors. The result is the same, unless the test's runs
    /// share more than each gets from [`shared`](Self::shared): a file, or a `static`.
    #[must_use]
    pub fn in_parallel(mut self) -> Self {
        self.threads = std::thread::available_parallelism().map_or(1, usize::from);
        self
    }

    /// The end of a [test](Self::test). The default is three minutes after the last event; for programs alone, 20
    /// seconds after the last random one. If a member is still kept out then because of a flapping link, a test with
    /// faults waits for its return.
    #[must_use]
    pub fn until(mut self, end: Duration) -> Self {
        self.script.scenario.until = Some(end);
        self
    }

    /// Names of the nodes; ids count from 1.
    #[must_use]
    pub fn nodes<S: AsRef<str>>(mut self, names: &[S]) -> Self {
        self.script.scenario.nodes = names.iter().map(|n| n.as_ref().to_owned()).collect();
        self
    }

    /// Adds a remote host, which runs agents and is not a member of the ring.
    #[must_use]
    pub fn remote(mut self, name: &str) -> Self {
        self.script.scenario.remotes.push(Remote { name: name.to_owned(), container: None });
        self
    }

    /// Adds a guest: a remote host that boots when the resource that contains it starts, and ends when it stops.
    #[must_use]
    pub fn guest(mut self, name: &str, container: &str) -> Self {
        self.script.scenario.remotes.push(Remote { name: name.to_owned(), container: Some(container.to_owned()) });
        self
    }

    /// The number of redundant links of the ring, from 1 to 8, as with the transport knet. The default is 0: one
    /// network of plain datagrams.
    #[must_use]
    pub fn links(mut self, links: u8) -> Self {
        self.script.scenario.links = links;
        self
    }

    /// Sets a key in the `interface` section of a link.
    #[must_use]
    pub fn link(mut self, link: u8, key: &str, value: &str) -> Self {
        self.script.scenario.interfaces.push((link, key.to_owned(), value.to_owned()));
        self
    }

    /// Sets a key in the `totem` section of `corosync.conf`.
    #[must_use]
    pub fn totem(mut self, key: &str, value: &str) -> Self {
        self.script.scenario.totem.push((key.to_owned(), value.to_owned()));
        self
    }

    /// Sets a key in the `quorum` section of `corosync.conf`.
    #[must_use]
    pub fn quorum(mut self, key: &str, value: &str) -> Self {
        self.script.scenario.quorum.push((key.to_owned(), value.to_owned()));
        self
    }

    /// How many votes a node has. The default is one.
    #[must_use]
    pub fn votes(mut self, node: &str, votes: u32) -> Self {
        self.script.votes.push((node.to_owned(), votes));
        self
    }

    /// Lets a node reach the others at translated addresses, so that its node list differs from theirs.
    #[must_use]
    pub fn nat(mut self, node: &str) -> Self {
        self.script.nat.push(node.to_owned());
        self
    }

    /// Makes each ring count its messages and tokens from this number instead of 0, to reach the wrap-around.
    #[must_use]
    pub fn sequence(mut self, first: u32) -> Self {
        self.script.sequence = first;
        self
    }

    /// Adds configuration text in the crm language, or a whole CIB as XML. Every node has it on disk when it starts.
    #[must_use]
    pub fn configure(mut self, text: &str) -> Self {
        self.script.scenario.configuration.push_str(text);
        self
    }

    /// Gives one node another CIB on its disk than the configured one, as XML.
    #[must_use]
    pub fn stored_cib(mut self, node: &str, xml: &str) -> Self {
        self.stored.push((node.to_owned(), xml.to_owned()));
        self
    }

    /// Sets the feature set of one node's software.
    #[must_use]
    pub fn feature_set(mut self, node: &str, version: &str) -> Self {
        self.feature_sets.push((node.to_owned(), version.to_owned()));
        self
    }

    /// Lets a node begin as one of Pacemaker 2.1.5. Only these nodes then have the configuration at first; the others
    /// join them with empty disks.
    #[must_use]
    pub fn pacemaker(mut self, node: &str) -> Self {
        self.script.pacemakers.push(node.to_owned());
        self
    }

    /// Adds a step at a time, such as an upgrade or a gray failure.
    #[must_use]
    pub fn step(mut self, time: Duration, step: Step) -> Self {
        self.script.steps.push(At { time, what: step, line: 0 });
        self
    }

    /// Sets a property of the network from the start, on one link or on all.
    #[must_use]
    pub fn network(mut self, setting: NetworkSetting, link: Option<u8>) -> Self {
        self.script.scenario.network.push((setting, link));
        self
    }

    /// Adds an event at a time.
    #[must_use]
    pub fn at(mut self, time: Duration, event: Event) -> Self {
        self.script.scenario.events.push(At { time, what: event, line: 0 });
        self
    }

    /// Adds many events.
    #[must_use]
    pub fn events(mut self, events: impl IntoIterator<Item = At<Event>>) -> Self {
        self.script.scenario.events.extend(events);
        self
    }

    /// Adds random faults, drawn from the seed.
    #[must_use]
    pub fn faults(mut self, faults: &Faults) -> Self {
        self.faults = Some(faults.clone());
        self
    }

    /// Adds gray failures, drawn from the seed.
    #[must_use]
    #[doc(alias = "gray_failures")]
    pub fn ordinary(mut self, kinds: &GrayFailures) -> Self {
        self.gray_failures = Some(kinds.clone());
        self
    }

    /// Declares these nodes fault-free from this time on: they must keep their ring and their services.
    #[must_use]
    pub fn spared(mut self, from: Duration, nodes: &[String]) -> Self {
        self.script.spared = Some(At { time: from, what: nodes.to_vec(), line: 0 });
        self
    }

    /// Lets clocks drift by up to this many parts in a million.
    #[must_use]
    pub fn drift(mut self, ppm: i64) -> Self {
        self.drift_ppm = ppm;
        self
    }

    /// Whether to keep every line of every node's log.
    #[must_use]
    pub fn details(mut self, on: bool) -> Self {
        self.details = on;
        self
    }

    /// Injects a bug, to see that the checkers find it.
    #[must_use]
    pub fn bug(mut self, bug: Bug) -> Self {
        self.script.bug = Some(bug);
        self
    }

    /// Has an operator write a number every ten seconds until this time, to check later that acknowledged ones were
    /// kept.
    #[must_use]
    pub fn marks(mut self, until: Duration) -> Self {
        self.marks_until = Some(until);
        self
    }

    /// The configuration as a CIB, as the scheduler sees it.
    ///
    /// # Errors
    /// The text is wrong: line, column and what was expected.
    pub fn cib(configuration: &str) -> Result<Document, BuildError> {
        let stored = Self::stored_form(configuration)?;
        policy_core::prepare(stored.clone()).map_err(|error| {
            // A failed upgrade does not say what is invalid.
            let invalid = cib_core::schema::validate(&stored).err();
            BuildError::Configuration(invalid.map_or_else(|| error.to_string(), |invalid| invalid.to_string()))
        })
    }

    /// The configuration as a CIB, in the form in which the crm shell writes it to a running cluster.
    pub(crate) fn stored_form(configuration: &str) -> Result<Document, BuildError> {
        Self::configured(harness_node::empty_cib(), configuration)
    }

    /// The configuration as a CIB, for a cluster of Pacemaker nodes.
    fn pacemakers_form(configuration: &str) -> Result<Document, BuildError> {
        let mut doc = Self::configured(Cib::empty_as_peer().into_document(), configuration)?;
        doc.set_attr(doc.root(), "epoch", "1");
        cib_core::schema::validate(&doc).map_err(|e| BuildError::Configuration(e.to_string()))?;
        Ok(doc)
    }

    fn configured(mut doc: Document, configuration: &str) -> Result<Document, BuildError> {
        if configuration.trim_start().starts_with('<') {
            let cib = Document::parse_with(configuration.trim_start(), &Limits::file());
            return cib.map_err(|e| BuildError::Configuration(e.to_string()));
        }
        cib_core::crmsh::configure(&mut doc, configuration).map_err(|e| BuildError::Configuration(e.to_string()))?;
        Ok(doc)
    }

    /// Whether there are programs, and nothing that needs a cluster beside them.
    pub(crate) fn has_only_programs(&self) -> bool {
        #[cfg(feature = "programs")]
        if !self.programs.all.is_empty() {
            let Script { scenario, votes, pacemakers, steps, spared, .. } = &self.script;
            let crate::scenario::Scenario { totem, quorum, configuration, remotes, events, .. } = scenario;
            let of_ring = totem.len() + quorum.len() + votes.len() + pacemakers.len() + steps.len();
            let of_services =
                configuration.len() + self.stored.len() + self.own.len() + remotes.len() + self.states.len();
            let of_checkers = self.gray_failures.is_some()
                || spared.is_some()
                || self.script.bug.is_some()
                || self.marks_until.is_some();
            return of_ring + of_services == 0
                && !of_checkers
                && events.iter().all(|event| programs::concerns_programs(&event.what));
        }
        false
    }

    /// Whether the user has added agents, shared or replicated state, or programs.
    pub(crate) fn has_application(&self) -> bool {
        #[cfg(feature = "programs")]
        if !self.programs.all.is_empty() {
            return true;
        }
        !(self.own.is_empty() && self.shared.is_empty() && self.states.is_empty())
    }

    /// The faults of a seed.
    pub(crate) fn drawn_for(&self, seed: u64, cib: &Document) -> Vec<At<Event>> {
        match &self.faults {
            None => Vec::new(),
            #[cfg(feature = "programs")]
            Some(faults) if self.has_only_programs() => faults.plan_for_programs(seed, &self.script.scenario.nodes),
            Some(faults) => self.script.draw(faults, seed, cib),
        }
    }

    /// This test with another seed, and with these events instead of random faults.
    pub(crate) fn of_seed(&self, seed: u64, drawn: &[At<Event>]) -> Self {
        Builder { seed, faults: None, single_losses: false, ..self.clone() }.events(drawn.iter().cloned())
    }
}
