//! Makes the simulation that a builder describes. The order of random draws and of scheduling is part of every run.

use super::names::Names;
use crate::application::native_agents::Shared;
#[cfg(feature = "programs")]
use crate::application::programs::Programs;
use crate::checkers::Checker;
use crate::faults::tampering::Tampering;
use crate::operator::upgrades;
use crate::scenario::Action;
use crate::tools::Tools;
use crate::world::corosync_conf::{Corosync, knet};
use crate::world::host::{Host, Power};
use crate::world::network::MAX_LINKS;
use crate::world::pacemaker;
use crate::{Bug, BuildError, Builder, Clock, Disk, Network, NodeIx, SimEvent, Simulation};
use cib_core::xml::Document;
use harness_node::{DecodeCache, NodeConfig};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::time::Duration;

impl Builder {
    /// Makes the simulation; all nodes start within its first second.
    ///
    /// # Errors
    /// The nodes or the configuration are invalid.
    pub fn build(mut self) -> Result<Simulation, BuildError> {
        self.script.scenario.events.extend(self.losses(self.seed).concat());
        // A replay builds a copy of this builder, which has the losses among its events.
        self.single_losses = false;
        let (cib, known) = self.validate()?;
        let mut simulation = self.assemble(&cib, known)?;
        if let Some(kinds) = &self.gray_failures {
            self.script.add_gray_failures(self.seed, kinds, &cib);
        }
        self.script.scenario.events.extend(self.drawn_for(self.seed, &cib));
        simulation.check.plans.checks_graphs = self.script.detailed || self.script.refusals_fail;
        self.apply_settings(&mut simulation);
        self.schedule(&mut simulation);
        Ok(simulation)
    }

    fn has_pacemaker_nodes(&self) -> bool {
        !self.script.pacemakers.is_empty()
    }

    fn validate(&self) -> Result<(Document, Names), BuildError> {
        let scenario = &self.script.scenario;
        if scenario.nodes.is_empty() {
            return Err(BuildError::Nodes("at least one is needed".to_owned()));
        }
        if usize::from(scenario.links) > MAX_LINKS {
            return Err(BuildError::Links(scenario.links));
        }
        let read = if self.has_pacemaker_nodes() { Self::pacemakers_form } else { Self::stored_form };
        let cib = read(&scenario.configuration)?;
        policy_core::prepare(cib.clone()).map_err(|e| BuildError::Configuration(e.to_string()))?;
        let known = self.known(&cib)?;
        #[cfg(feature = "programs")]
        if !self.programs.all.is_empty() {
            self.check_fleet()?;
        }
        #[cfg(feature = "programs")]
        if !self.has_only_programs() && (self.programs.search.is_some() || !self.programs.deploys.is_empty()) {
            return Err(BuildError::NeedsPrograms);
        }
        Ok((cib, known))
    }

    fn node_config(&self, at: NodeIx, corosync: &Corosync, cib: &Document) -> Result<NodeConfig, BuildError> {
        let scenario = &self.script.scenario;
        let name = &scenario.nodes[at];
        let mut config = corosync.config(at).map_err(|e| BuildError::Corosync(e.to_string()))?;
        corosync.check(&config.totem)?;
        config.links = (scenario.links > 0).then(|| knet(&config.totem));
        let own = |all: &[(String, String)]| all.iter().find(|(n, _)| n == name).map(|(_, value)| value.clone());
        if let Some(version) = own(&self.feature_sets) {
            config.feature_set = version.parse().expect("infallible");
        }
        if self.script.pacemakers.contains(name) {
            upgrades::install(&mut config, upgrades::Software::Pacemaker);
        }
        let is_configured = pacemaker::is_installed(&config) || !self.has_pacemaker_nodes();
        config.initial_cib = own(&self.stored).or_else(|| is_configured.then(|| cib.write()));
        config.observed = true;
        config.watchdog = self.script.supervision.timeout(name);
        Ok(config)
    }

    fn host(&self, at: NodeIx, mut config: NodeConfig, decode_cache: DecodeCache, rng: &mut ChaCha8Rng) -> Host {
        let nodes = &self.script.scenario.nodes;
        config.seed = rng.random();
        let drift = if self.drift_ppm > 0 { rng.random_range(-self.drift_ppm..=self.drift_ppm) } else { 0 };
        let bug = self.script.bug.filter(|bug| bug.is_per_host());
        let disk_lies = bug == Some(Bug::AcknowledgeEarly);
        Host {
            name: nodes[at].clone(),
            is_pacemaker: pacemaker::is_installed(&config),
            config,
            node: None,
            decode_cache,
            disk: Disk::new(disk_lies),
            other_files: Disk::default(),
            last_copy: None,
            waiting: Default::default(),
            tampering: bug.filter(|_| !disk_lies).map(|bug| Tampering::new(bug, at as u32 + 1, nodes)),
            #[cfg(test)]
            disguises: Default::default(),
            clock: Clock::drifting(drift),
            calendar_off: 0,
            processes: self.script.supervision.processes(&nodes[at]),
            power: Power::Booting,
            boot: 0,
            incarnation: None,
            installing: false,
            had_no_record: false,
            reverted: false,
            own: Default::default(),
            copies: Default::default(),
            observed: None,
            paused: None,
        }
    }

    fn assemble(&self, cib: &Document, known: Names) -> Result<Simulation, BuildError> {
        let (script, scenario) = (&self.script, &self.script.scenario);
        let (corosync, decode_cache) = (Corosync::of(script), DecodeCache::default());
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        let host = |at| Ok(self.host(at, self.node_config(at, &corosync, cib)?, decode_cache.clone(), &mut rng));
        let hosts = (0..scenario.nodes.len()).map(host).collect::<Result<Vec<_>, BuildError>>()?;
        Ok(Simulation {
            builder: self.clone(),
            ordered: Vec::new(),
            now: Duration::ZERO,
            rng,
            alarms: testnet::Alarms::new(hosts.len()),
            hosts,
            remotes: Vec::new(),
            remote_index: Default::default(),
            links: BTreeMap::new(),
            next_connection: 0,
            alerts: Vec::new(),
            saved_cib: None,
            tools: Tools::new(script.launcher),
            network: Network::new(scenario.links.max(1).into()),
            arbiter: Default::default(),
            world: agents::model::World::new("metronome"),
            corosync,
            shared: Shared::of(&self.shared),
            dead_processes: Vec::new(),
            dead: Vec::new(),
            #[cfg(feature = "programs")]
            programs: Programs::new(self.programs.clone(), self.has_only_programs()),
            commands: self.commands.clone(),
            known,
            broken_rule: None,
            queue: testnet::Queue::default(),
            lines: Vec::new(),
            observer: Default::default(),
            oracles: (script.detailed || script.with_oracles).then(Default::default),
            stalled: BTreeMap::new(),
            world_changes: 0,
            check: Checker::new(cib, &scenario.nodes),
            bug: script.bug.filter(|bug| !bug.is_per_host()),
            steps: 0,
        })
    }

    /// Sets up the network, the checkers and the agents.
    fn apply_settings(&self, simulation: &mut Simulation) {
        let script = &self.script;
        for &(setting, link) in &script.scenario.network {
            simulation.network.set(setting, link);
        }
        simulation.check.disruptions = script.disruptions_fail.then(Default::default);
        simulation.check.mixed = self.has_pacemaker_nodes();
        simulation.check.order.first_sequence = script.sequence;
        if let Some(spared) = &script.spared {
            simulation.check.spare(spared.time, &script.scenario.nodes, &spared.what);
        }
        if script.ideal_agents {
            simulation.world.use_ideal_agents();
        }
        script.supervision.sbd.iter().for_each(|node| simulation.world.simulate_sbd(node));
        for ((resource, action), &duration) in &script.durations {
            simulation.world.set_duration(resource, action, duration);
        }
    }

    fn schedule(self, simulation: &mut Simulation) {
        for node in 0..simulation.hosts.len() {
            let at = Duration::from_millis(simulation.rng.random_range(0..1000));
            simulation.schedule(at, SimEvent::Booted { node });
        }
        for remote in &self.script.scenario.remotes {
            let at = simulation.add_remote(&remote.name, remote.container.clone());
            if remote.container.is_none() {
                simulation.remote_boot(at);
            }
        }
        for number in 3..self.marks_until.map_or(0, |until| until.as_secs() / 10) {
            simulation.schedule(Duration::from_secs(number * 10), SimEvent::Mark { number });
        }
        for event in self.script.scenario.events {
            simulation.schedule_action(event.time, Action::Event(event.what));
        }
        for (number, command) in self.commands.iter().enumerate() {
            simulation.schedule(command.time, SimEvent::Command(number));
        }
        for step in self.script.steps {
            simulation.schedule_action(step.time, Action::Step(step.what));
        }
        #[cfg(feature = "programs")]
        simulation.schedule_deploys();
    }
}
