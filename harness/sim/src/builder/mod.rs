//! Describing a simulation.

pub(crate) mod names;

use crate::application::native_agents::{Maker, OwnAgents, Place, Shared, SharedMaker};
#[cfg(feature = "programs")]
use crate::application::programs::{self, Program, Programs};
use crate::application::replicated::{Command, Copies, StateMaker};
use crate::builder::names::Known;
use crate::checkers;
use crate::faults::gray_failures::Ordinary;
use crate::faults::tampering::Tampering;
use crate::operator::upgrades;
use crate::runner::rules::{Rule, Verdict, World};
use crate::scenario::{At, Event, NetworkSetting, Step};
use crate::world::corosync_conf::Corosync;
use crate::world::driver::Waiting;
use crate::world::host::{Host, Power};
use crate::world::network::MAX_LINKS;
use crate::world::observer;
use crate::world::pacemaker;
use crate::world::remote::RemoteHost;
use crate::{Clock, Disk, Faults, Network, NodeIx, SimEvent, Simulation};
use agents::native::Agent;
use bytes::Bytes;
use cib_core::cib::Cib;
use cib_core::xml::{Document, Limits};
#[cfg(feature = "programs")]
use harness_fleet::Fleet;
use harness_node::NodeConfig;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::any::Any;
use std::collections::{BTreeMap, BinaryHeap};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;
use totem_core::config::Config;
use totem_core::link::Settings;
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
    #[error("links: {0} is more than 8")]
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
    pub(crate) nodes: Vec<String>,
    remotes: Vec<(String, Option<String>)>,
    totem: Vec<(String, String)>,
    quorum: Vec<(String, String)>,
    votes: Vec<(String, u32)>,
    nat: Vec<String>,
    first_sequence: u32,
    pub(crate) configuration: String,
    network: Vec<(NetworkSetting, Option<u8>)>,
    pub(crate) events: Vec<At<Event>>,
    pub(crate) faults: Option<Faults>,
    pub(crate) gray_failures: Option<Ordinary>,
    spared: Option<(Duration, Vec<String>)>,
    pub(crate) links: u8,
    interfaces: Vec<(u8, String, String)>,
    drift_ppm: i64,
    details: bool,
    mutation: Option<checkers::Mutation>,
    pub(crate) bug: Option<crate::Bug>,
    pub(crate) launcher: Option<crate::tools::Launcher>,
    marks_until: Option<Duration>,
    stored: Vec<(String, String)>,
    feature_sets: Vec<(String, String)>,
    formats: Vec<(String, u32)>,
    pub(crate) steps: Vec<At<Step>>,
    pub(crate) supervision: crate::scenario::Supervision,
    pub(crate) ideal_agents: bool,
    pub(crate) detailed: bool,
    pub(crate) refusals_fail: bool,
    pub(crate) without_record: bool,
    pub(crate) durations: BTreeMap<(String, String), Duration>,
    own: Vec<Maker>,
    shared: Vec<SharedMaker>,
    #[cfg(feature = "programs")]
    pub(crate) programs: programs::Described,
    states: Vec<StateMaker>,
    commands: Vec<Command>,
    pub(crate) always: Vec<Rule>,
    pub(crate) sometimes: Vec<crate::runner::sometimes::Sometimes>,
    pub(crate) finally: Vec<Rule>,
    pub(crate) single_losses: bool,
    /// The longest limit of [`back_within`](Self::back_within).
    pub(crate) allowed_outage: Duration,
    pub(crate) seeds: u64,
    pub(crate) threads: usize,
    pub(crate) until: Option<Duration>,
}

impl Builder {
    pub(crate) fn new(seed: u64) -> Self {
        Builder {
            seed,
            nodes: Vec::new(),
            remotes: Vec::new(),
            totem: Vec::new(),
            quorum: Vec::new(),
            votes: Vec::new(),
            nat: Vec::new(),
            first_sequence: 0,
            configuration: String::new(),
            network: Vec::new(),
            events: Vec::new(),
            faults: None,
            gray_failures: None,
            spared: None,
            links: 0,
            interfaces: Vec::new(),
            drift_ppm: 100,
            details: false,
            mutation: None,
            bug: None,
            launcher: None,
            marks_until: None,
            stored: Vec::new(),
            feature_sets: Vec::new(),
            formats: Vec::new(),
            steps: Vec::new(),
            supervision: Default::default(),
            ideal_agents: false,
            detailed: false,
            refusals_fail: false,
            without_record: false,
            durations: BTreeMap::new(),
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
            until: None,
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
        self.own.push(Maker { provider: provider.to_owned(), type_name: type_name.to_owned(), make });
        self
    }

    /// Adds something outside the cluster that all nodes use, such as a database. It is made again for each run.
    /// [`Place::shared`] and [`World::shared`] find it by its type.
    #[must_use]
    pub fn shared<T: Any + Send + Sync>(mut self, make: impl Fn() -> T + Send + Sync + 'static) -> Self {
        self.shared.push(SharedMaker(Arc::new(move || Arc::new(make()))));
        self
    }

    /// Runs a program of your own in every node's process, as in one that has [joined](Fleet::join) the fleet of all
    /// these processes. It begins whenever the process starts, and ends with it, at any await point. Several programs
    /// share the process and its [`Fleet`].
    ///
    /// The program runs in a tokio runtime without sockets. Its timers follow the node's clock, and can be late by 10
    /// ms or a hundredth of their length. For runs that repeat, `select!` needs `biased`, and nothing may depend on the
    /// order of a `HashMap`, on threads, or on the real time; a failure that does not repeat says so. A program that
    /// panics fails the test; a task that it has spawned does so only through its `JoinHandle`. [`search`](Self::search) injects faults at its await points.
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
        self.programs.all.push(Program(Arc::new(move |fleet, place| Box::pin(program(fleet, place)))));
        self
    }

    /// Gives every node's process a copy of this replicated [`State`], empty at its start. [`World::state`] reads it.
    #[must_use]
    pub fn state<S: State>(mut self, name: &str, make: impl Fn() -> S + Send + Sync + 'static) -> Self {
        let of = name.to_owned();
        let emulate = Arc::new(move |services: &mut totem_core::services::Services| {
            services.register(&of, make()).expect("there is no snapshot of it yet");
        });
        self.states.push(StateMaker { name: name.to_owned(), emulate });
        self
    }

    /// Sends a command to a replicated state at this time, from the process of this node. [`World::commands`] has the
    /// answer.
    #[must_use]
    pub fn command(mut self, time: Duration, node: &str, state: &str, command: impl Into<Bytes>) -> Self {
        self.commands.push(Command::new(time, node, state, command.into()));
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
        self.until = Some(end);
        self
    }

    /// Names of the nodes; ids count from 1.
    #[must_use]
    pub fn nodes<S: AsRef<str>>(mut self, names: &[S]) -> Self {
        self.nodes = names.iter().map(|n| n.as_ref().to_owned()).collect();
        self
    }

    /// Adds a remote host, which runs agents and is not a member of the ring.
    #[must_use]
    pub fn remote(mut self, name: &str) -> Self {
        self.remotes.push((name.to_owned(), None));
        self
    }

    /// Adds a guest: a remote host that boots when the resource that contains it starts, and ends when it stops.
    #[must_use]
    pub fn guest(mut self, name: &str, container: &str) -> Self {
        self.remotes.push((name.to_owned(), Some(container.to_owned())));
        self
    }

    /// The number of redundant links of the ring, from 1 to 8, as with the transport knet. The default is 0: one
    /// network of plain datagrams.
    #[must_use]
    pub fn links(mut self, links: u8) -> Self {
        self.links = links;
        self
    }

    /// Sets a key in the `interface` section of a link.
    #[must_use]
    pub fn link(mut self, link: u8, key: &str, value: &str) -> Self {
        self.interfaces.push((link, key.to_owned(), value.to_owned()));
        self
    }

    /// Sets a key in the `totem` section of `corosync.conf`.
    #[must_use]
    pub fn totem(mut self, key: &str, value: &str) -> Self {
        self.totem.push((key.to_owned(), value.to_owned()));
        self
    }

    /// Sets a key in the `quorum` section of `corosync.conf`.
    #[must_use]
    pub fn quorum(mut self, key: &str, value: &str) -> Self {
        self.quorum.push((key.to_owned(), value.to_owned()));
        self
    }

    /// How many votes a node has. The default is one.
    #[must_use]
    pub fn votes(mut self, node: &str, votes: u32) -> Self {
        self.votes.push((node.to_owned(), votes));
        self
    }

    /// Lets a node reach the others at translated addresses, so that its node list differs from theirs.
    #[must_use]
    pub fn nat(mut self, node: &str) -> Self {
        self.nat.push(node.to_owned());
        self
    }

    /// Makes each ring count its messages and tokens from this number instead of 0, to reach the wrap-around.
    #[must_use]
    pub fn sequence(mut self, first: u32) -> Self {
        self.first_sequence = first;
        self
    }

    /// Adds configuration text in the crm language, or a whole CIB as XML. Every node has it on disk when it starts.
    #[must_use]
    pub fn configure(mut self, text: &str) -> Self {
        self.configuration.push_str(text);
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

    /// Sets the newest message format that one node speaks at first; 1 is that of Metronome 0.1.0.
    #[must_use]
    pub fn format(mut self, node: &str, newest: u32) -> Self {
        self.formats.push((node.to_owned(), newest));
        self
    }

    /// Lets a node begin as one of Pacemaker 2.1.5. Only these nodes then have the configuration at first; the others
    /// join them with empty disks.
    #[must_use]
    pub fn pacemaker(self, node: &str) -> Self {
        self.format(node, pacemaker::FORMAT)
    }

    /// At this time, installs another release on a node, or confirms the upgrade.
    #[must_use]
    pub fn step(mut self, time: Duration, step: Step) -> Self {
        self.steps.push(At { time, what: step, line: 0 });
        self
    }

    /// Sets a property of the network from the start, on one link or on all.
    #[must_use]
    pub fn network(mut self, setting: NetworkSetting, link: Option<u8>) -> Self {
        self.network.push((setting, link));
        self
    }

    /// Adds an event at a time.
    #[must_use]
    pub fn at(mut self, time: Duration, event: Event) -> Self {
        self.events.push(At { time, what: event, line: 0 });
        self
    }

    /// Adds many events.
    #[must_use]
    pub fn events(mut self, events: impl IntoIterator<Item = At<Event>>) -> Self {
        self.events.extend(events);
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
    pub fn ordinary(mut self, kinds: &Ordinary) -> Self {
        self.gray_failures = Some(kinds.clone());
        self
    }

    /// Declares these nodes fault-free from this time on: they must keep their ring and their services.
    #[must_use]
    pub fn spared(mut self, from: Duration, nodes: &[String]) -> Self {
        self.spared = Some((from, nodes.to_vec()));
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

    /// Breaks a rule on purpose, to see that the checkers find it.
    #[must_use]
    pub fn mutation(mut self, mutation: checkers::Mutation) -> Self {
        self.mutation = Some(mutation);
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
    fn stored_form(configuration: &str) -> Result<Document, BuildError> {
        Self::configured(harness_node::empty_cib(), configuration)
    }

    /// The same in a cluster of Pacemaker nodes.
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
            let of_ring =
                self.totem.len() + self.quorum.len() + self.votes.len() + self.formats.len() + self.steps.len();
            let of_services =
                self.configuration.len() + self.stored.len() + self.own.len() + self.remotes.len() + self.states.len();
            let of_checkers = self.gray_failures.is_some()
                || self.spared.is_some()
                || self.mutation.is_some()
                || self.marks_until.is_some();
            return of_ring + of_services == 0
                && !of_checkers
                && self.events.iter().all(|event| programs::concerns_programs(&event.what));
        }
        false
    }

    /// The faults of a seed.
    pub(crate) fn drawn_for(&self, seed: u64, cib: &Document) -> Vec<At<Event>> {
        match &self.faults {
            None => Vec::new(),
            #[cfg(feature = "programs")]
            Some(faults) if self.has_only_programs() => faults.plan_for_programs(seed, &self.nodes),
            Some(faults) => {
                faults.plan(seed, &self.nodes, self.links, &checkers::primitives(cib), &checkers::switches(cib))
            }
        }
    }

    /// The same with another seed, and with these events instead of random faults.
    pub(crate) fn of_seed(&self, seed: u64, drawn: &[At<Event>]) -> Self {
        Builder { seed, faults: None, single_losses: false, ..self.clone() }.events(drawn.iter().cloned())
    }

    /// The names of nodes, resources and states.
    ///
    /// # Errors
    /// Something refers to a node or resource that does not exist.
    fn known(&self, doc: &Document) -> Result<Known, BuildError> {
        let later: Vec<&Event> = self.events.iter().map(|event| &event.what).collect();
        let nodes = self.nodes.iter().chain(self.remotes.iter().map(|(name, _)| name));
        let mut known = Known::new(nodes, doc, &later, self.states.iter().map(|state| state.name.clone()).collect());
        self.steps.iter().for_each(|step| known.learn_from_step(&step.what));
        for stored in self.stored.iter().filter_map(|(_, xml)| Document::parse(xml).ok()) {
            known.learn(&stored);
        }
        let named = self.votes.iter().map(|(node, _)| node).chain(self.stored.iter().map(|(node, _)| node));
        let releases = self.feature_sets.iter().map(|(node, _)| node).chain(self.formats.iter().map(|(node, _)| node));
        let users = self.commands.iter().map(|command| &command.node);
        let users = users.chain(self.spared.iter().flat_map(|(_, nodes)| nodes));
        let named = named.chain(&self.nat);
        named.chain(releases).chain(users).chain(self.supervision.nodes()).try_for_each(|node| known.node(node))?;
        self.commands.iter().try_for_each(|command| known.state(&command.state))?;
        self.remotes.iter().filter_map(|(_, container)| container.as_ref()).try_for_each(|id| known.resource(id))?;
        self.events.iter().try_for_each(|event| known.event(&event.what).map_err(|e| e.on(event.line)))?;
        self.steps.iter().try_for_each(|step| known.step(&step.what).map_err(|e| e.on(step.line)))?;
        let served = self.own.iter().map(|own| format!("ocf:{}:{}", own.provider, own.type_name)).collect();
        self.own.iter().try_for_each(|own| known.agent(&own.provider, &own.type_name, &served))?;
        Ok(known)
    }

    /// Makes the simulation; all nodes start within its first second.
    ///
    /// # Errors
    /// Nodes or configuration are wrong.
    pub fn build(mut self) -> Result<Simulation, BuildError> {
        self.events.extend(self.losses(self.seed).concat());
        if self.nodes.is_empty() {
            return Err(BuildError::Nodes("at least one is needed".to_owned()));
        }
        if usize::from(self.links) > MAX_LINKS {
            return Err(BuildError::Links(self.links));
        }
        let mixed = self.formats.iter().any(|&(_, newest)| newest == pacemaker::FORMAT);
        let doc = if mixed { Self::pacemakers_form } else { Self::stored_form }(&self.configuration)?;
        policy_core::prepare(doc.clone()).map_err(|e| BuildError::Configuration(e.to_string()))?;
        let known = self.known(&doc)?;
        #[cfg(feature = "programs")]
        if !self.programs.all.is_empty() {
            programs::check(&self.nodes)?;
        }
        #[cfg(feature = "programs")]
        let alone = self.has_only_programs();
        #[cfg(feature = "programs")]
        if !alone && (self.programs.search.is_some() || !self.programs.deploys.is_empty()) {
            return Err(BuildError::NeedsPrograms);
        }
        let drawn = self.drawn_for(self.seed, &doc);
        let corosync = self.corosync();
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        let mut hosts = Vec::new();
        for (i, name) in self.nodes.iter().enumerate() {
            let epoch = Duration::from_secs(EPOCH);
            let conf = corosync.listing(i, &self.nodes);
            let addresses: Vec<IpAddr> =
                (0..usize::from(self.links.max(1))).map(|link| address_of(i, link).ip()).collect();
            let mut config =
                NodeConfig::new(name, &addresses, &conf, epoch).map_err(|e| BuildError::Corosync(e.to_string()))?;
            corosync.check(&config.totem)?;
            config.seed = rng.random();
            config.links = (self.links > 0).then(|| knet(&config.totem));
            let own = |all: &[(String, String)]| all.iter().find(|(n, _)| n == name).map(|(_, value)| value.clone());
            if let Some(version) = own(&self.feature_sets) {
                config.feature_set = version.parse().expect("infallible");
            }
            if let Some((_, newest)) = self.formats.iter().find(|(n, _)| n == name) {
                upgrades::install(&mut config, *newest);
            }
            let is_pacemaker = pacemaker::is_installed(&config);
            config.initial_cib = own(&self.stored).or_else(|| (is_pacemaker || !mixed).then(|| doc.write()));
            config.observed = true;
            config.watchdog = self.supervision.timeout(name);
            let lies = self.mutation == Some(checkers::Mutation::AcknowledgeEarly);
            hosts.push(Host {
                name: name.clone(),
                config,
                node: None,
                readings: hosts.first().map(|first: &Host| first.readings.clone()).unwrap_or_default(),
                disk: Disk::new(lies),
                is_pacemaker,
                other_files: Disk::default(),
                waiting: Waiting::default(),
                tampering: match self.mutation {
                    Some(checkers::Mutation::Node(rule)) => Some(Tampering::new(rule, i as u32 + 1, &self.nodes)),
                    _ => None,
                },
                clock: Clock::drifting(if self.drift_ppm > 0 {
                    rng.random_range(-self.drift_ppm..=self.drift_ppm)
                } else {
                    0
                }),
                calendar_off: 0,
                processes: self.supervision.processes(name),
                power: Power::Booting,
                boot: 0,
                incarnation: None,
                installing: false,
                had_no_record: false,
                reverted: false,
                own: OwnAgents::default(),
                copies: Copies::default(),
                observed: None,
                paused: None,
            });
        }
        let mut network = Network::new(self.links.max(1).into());
        for &(setting, link) in &self.network {
            network.set(setting, link);
        }
        let mut check = checkers::Checker::new(&doc, &self.nodes);
        check.mixed = mixed;
        check.order.first_sequence = self.first_sequence;
        if let Some((from, spared)) = &self.spared {
            check.spare(*from, &self.nodes, spared);
        }
        let mut simulation = Simulation {
            replay_log: crate::faults::snapshots::ReplayLog::of(self.clone()),
            now: Duration::ZERO,
            rng,
            alarms: crate::world::timers::Alarms::new(hosts.len()),
            hosts,
            remotes: self.remotes.iter().map(|(n, c)| RemoteHost::new(n, c.as_deref())).collect(),
            remote_index: crate::world::remote::RemoteIndex::of(self.remotes.iter().map(|(name, _)| name)),
            links: BTreeMap::new(),
            next_connection: 0,
            alerts: Vec::new(),
            saved_cib: None,
            tools: crate::tools::Tools::new(self.launcher),
            network,
            arbiter: Default::default(),
            world: agents::model::World::new("metronome"),
            corosync,
            shared: Shared::of(&self.shared),
            own: self.own,
            dead_processes: Vec::new(),
            dead: Vec::new(),
            #[cfg(feature = "programs")]
            programs: Programs::new(self.programs, alone),
            states: self.states,
            commands: self.commands,
            known,
            always: self.always.into(),
            broken_rule: None,
            queue: BinaryHeap::new(),
            order: 0,
            lines: Vec::new(),
            details: self.details,
            observer: observer::Observer::default(),
            refusals_fail: self.refusals_fail,
            without_record: self.without_record || self.bug == Some(crate::Bug::FalsifyStatusWithoutRecord),
            oracles: self.detailed.then(Default::default),
            stalled: BTreeMap::new(),
            world_changes: 0,
            check,
            bug: self.bug,
            steps: 0,
        };
        if self.ideal_agents {
            simulation.world.use_ideal_agents();
        }
        for ((resource, action), &duration) in &self.durations {
            simulation.known.resource(resource)?;
            simulation.world.set_duration(resource, action, duration);
        }
        for node in 0..simulation.hosts.len() {
            let at = Duration::from_millis(simulation.rng.random_range(0..1000));
            simulation.schedule(at, SimEvent::Booted { node });
        }
        for remote in 0..simulation.remotes.len() {
            if simulation.remotes[remote].container.is_none() {
                simulation.remote_boot(remote);
            }
        }
        let (mut events, mut steps) = (self.events, self.steps);
        if let Some(kinds) = &self.gray_failures {
            let gray_schedule =
                kinds.within(&self.totem).gray_schedule(self.seed, &self.nodes, &checkers::primitives(&doc));
            events.extend(gray_schedule.events);
            steps.extend(gray_schedule.steps);
            if !gray_schedule.spared.is_empty() {
                simulation.check.spare(kinds.from, &self.nodes, &gray_schedule.spared);
            }
        }
        events.extend(drawn);
        let marks = self.marks_until.map_or(0, |until| until.as_secs() / 10);
        for number in 3..marks {
            simulation.schedule(Duration::from_secs(number * 10), SimEvent::Mark { number });
        }
        for event in events {
            simulation.schedule(event.time, SimEvent::Script(Box::new(event.what)));
        }
        for (number, command) in simulation.commands.iter().map(|command| command.time).enumerate().collect::<Vec<_>>()
        {
            simulation.schedule(command, SimEvent::Command(number));
        }
        for step in steps {
            simulation.schedule(step.time, SimEvent::Release(step.what));
        }
        #[cfg(feature = "programs")]
        simulation.schedule_deploys();
        Ok(simulation)
    }
}

/// The address of a node on a link.
pub(crate) fn address_of(node: NodeIx, link: usize) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 95 - link as u8, 0, node as u8 + 1)), 5405 + link as u16)
}

/// The node and link of an address.
pub(crate) fn place_of(address: SocketAddr) -> Option<(NodeIx, usize)> {
    let IpAddr::V4(ip) = address.ip() else { return None };
    let [10, net, 0 | 1, host] = ip.octets() else { return None };
    Some((usize::from(host.checked_sub(1)?), usize::from(95u8.checked_sub(net)?)))
}

/// The MTU of an interface, as on Ethernet.
const INTERFACE_MTU: u32 = 1500;

/// The redundant links of a node. Each start has another seed for them.
fn knet(config: &Config) -> Settings {
    let interface_mtu = config.links.iter().map(|link| (link.number, INTERFACE_MTU)).collect();
    let protection = crate::world::corosync_conf::protection(config);
    Settings { config: config.clone(), protection, interface_mtu, seed: [0; 32] }
}

impl Builder {
    fn corosync(&self) -> Corosync {
        Corosync {
            nodes: self.nodes.clone(),
            ids: (1..).take(self.nodes.len()).collect(),
            removed: Default::default(),
            links: self.links,
            totem: self.totem.clone(),
            interfaces: self.interfaces.clone(),
            quorum: self.quorum.clone(),
            votes: self.votes.clone(),
            nat: self.nat.clone(),
            first_sequence: self.first_sequence,
        }
    }
}
