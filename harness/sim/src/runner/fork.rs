//! Copies a running simulation, so that many runs can continue from one checkpoint.

use crate::Simulation;
use crate::tools::Tools;
use crate::world::host::Host;
use harness_node::DecodeCache;
use rand::rngs::ChaCha8Rng;
use std::time::Duration;

/// A simulation that can continue with the events of another scenario, if the two differ only in later events.
pub(crate) struct Checkpoint {
    simulation: Simulation,
    /// How many events its builder has scheduled.
    initial_events: u64,
}

impl Checkpoint {
    /// Takes a simulation that has not run yet.
    pub(crate) fn new(simulation: Simulation) -> Self {
        debug_assert_eq!(simulation.steps, 0);
        Checkpoint { initial_events: simulation.queue.pushed(), simulation }
    }

    /// Runs until just before `time`, and returns a copy if [one can be made](Simulation::fork).
    pub(crate) fn before(&mut self, time: Duration) -> Option<Checkpoint> {
        // Scenario files have a resolution of one microsecond.
        self.simulation.run_until(time.checked_sub(Duration::from_micros(1))?);
        debug_assert!(self.simulation.now < time);
        Some(Checkpoint { simulation: self.simulation.fork()?, ..*self })
    }

    /// What `other`, which has not run yet, would be at this time.
    pub(crate) fn continue_as(self, other: Simulation) -> Simulation {
        let Simulation { builder, known, mut queue, .. } = other;
        while queue.next_time().is_some_and(|time| time <= self.simulation.now) {
            queue.pop();
        }
        // Among events of the same time, those of the builder come first, as in a run from the start.
        for (time, event) in self.simulation.queue.pushed_after(self.initial_events) {
            queue.push(time, event);
        }
        Simulation { builder, known, queue, ..self.simulation }
    }
}

impl Simulation {
    /// An independent copy, which continues exactly as this simulation would. `None` if there are agents, replicated
    /// states, programs or tools of the user, since those cannot be copied.
    pub(crate) fn fork(&self) -> Option<Simulation> {
        if self.builder.has_application() || !self.tools.is_idle() {
            return None;
        }
        // Copies on different threads would contend for one cache.
        let decode_cache = DecodeCache::default();
        Some(Simulation {
            builder: self.builder.clone(),
            rng: ChaCha8Rng::deserialize_state(&self.rng.serialize_state()),
            hosts: self.hosts.iter().map(|host| host.fork(&decode_cache)).collect(),
            alarms: self.alarms.clone(),
            remotes: self.remotes.clone(),
            remote_index: self.remote_index.clone(),
            links: self.links.clone(),
            alerts: self.alerts.clone(),
            saved_cib: self.saved_cib.clone(),
            tools: Tools::new(self.builder.script.launcher),
            network: self.network.clone(),
            arbiter: self.arbiter.clone(),
            world: self.world.clone(),
            corosync: self.corosync.clone(),
            queue: self.queue.clone(),
            lines: self.lines.clone(),
            check: self.check.clone(),
            observer: self.observer.clone(),
            oracles: self.oracles.clone(),
            stalled: self.stalled.clone(),
            shared: self.shared.clone(),
            dead_processes: Vec::new(),
            dead: Vec::new(),
            #[cfg(feature = "programs")]
            programs: crate::application::programs::Programs::new(self.builder.programs.clone(), false),
            commands: self.commands.clone(),
            known: self.known.clone(),
            ordered: self.ordered.clone(),
            ..*self
        })
    }
}

impl Host {
    fn fork(&self, decode_cache: &DecodeCache) -> Host {
        let mut node = self.node.clone();
        node.iter_mut().for_each(|node| node.parts().1.share_decode_cache(decode_cache.clone()));
        Host {
            name: self.name.clone(),
            config: self.config.clone(),
            node,
            decode_cache: decode_cache.clone(),
            disk: self.disk.clone(),
            other_files: self.other_files.clone(),
            last_copy: self.last_copy.clone(),
            waiting: self.waiting.clone(),
            tampering: self.tampering.clone(),
            #[cfg(test)]
            disguises: self.disguises.clone(),
            processes: self.processes.clone(),
            own: Default::default(),
            copies: Default::default(),
            paused: self.paused.clone(),
            ..*self
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::scenario::Script;
    use crate::{Builder, Simulation};
    use std::time::Duration;

    #[test]
    #[ignore = "slow"]
    fn a_fork_continues_as_its_original_does() {
        for seed in 0..8 {
            let mut original = Builder::new(seed, Script::swarm(seed)).details(true).build().unwrap();
            let mut copy = original.fork().unwrap();
            for time in (0..150).step_by(7).map(Duration::from_secs) {
                original.run_until(time);
                copy.run_until(time);
                copy = copy.fork().unwrap();
            }
            assert_eq!((copy.steps, copy.timeline()), (original.steps, original.timeline()), "seed {seed}");
        }
    }

    #[test]
    fn state_of_the_user_is_not_forked() {
        assert!(Simulation::builder(1).nodes(&["a"]).shared(|| 0).build().unwrap().fork().is_none());
    }
}
