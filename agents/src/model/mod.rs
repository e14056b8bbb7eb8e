//! Behaviour models of agents for simulation.
//!
//! A [`World`] holds what agents act upon: per node files, addresses, mounts, processes, domains; shared between nodes
//! disks, replicated devices, who answers for an address, power switches. A simulator drives it beside the machines
//! that make [`Call`]s:
//!
//! 1. [`World::start`] says when a run will end (or that it hangs);
//! 2. at that time [`World::finish`] does the work, says how it ended, and lists [`Effect`]s outside the agents' world
//!    (node attributes, power);
//! 3. [`World::kill`] is SIGKILL, [`World::node_down`] a node that lost power.
//!
//! Every agent in [RA-10]..[RA-14] has a model. Any other OCF agent is modelled as a plain service with two roles.
//! Inject faults with [`World::inject_fault`].
//!
//! ```
//! use agents::model::{Fault, InjectedFault, World};
//! use agents::standard::{AgentName, Call, Exit, RunId};
//! use core::time::Duration;
//! use rand::SeedableRng;
//!
//! let mut world = World::new("demo");
//! let mut rng = rand::rngs::ChaCha8Rng::seed_from_u64(1);
//! let call = Call {
//!     run: RunId(1), resource: "db".into(), agent: AgentName::ocf("pacemaker", "Dummy"), action: "start".into(),
//!     interval_ms: 0, timeout_ms: 20_000, parameters: std::sync::Arc::default(),
//! };
//! let ends = world.start(Duration::ZERO, "n1", &call, &mut rng).ends.unwrap();
//! let ended = world.finish(ends, "n1", call.run).unwrap();
//! assert_eq!(ended.exit, Exit::code(0));
//! assert_eq!(world.instances().map(|i| (i.node, i.resource)).collect::<Vec<_>>(), [("n1", "db")]);
//! ```

mod address;
mod behaviour;
mod catalogue;
mod context;
mod database;
mod drbd;
#[cfg(test)]
mod every_model;
mod fault;
mod fence;
mod heartbeat;
mod ideal;
mod identity;
mod observers;
mod pacemaker;
mod replicas;
mod server;
mod service;
mod state;
mod storage;
#[cfg(test)]
mod tests;

pub use context::Effect;
pub use fault::{Fault, InjectedFault};
pub use state::{Conflict, Instance, Role};

use crate::executor::KillScope;
use crate::standard::{AgentName, Call, Exit, RunId, Standard};
use context::Context;
use core::time::Duration;
use rand::Rng;
use state::State;
use std::collections::BTreeMap;

/// When a run will end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Plan {
    /// `None`: it hangs until it is killed.
    pub ends: Option<Duration>,
}

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    /// For the machine that made the call.
    pub exit: Exit,
    /// What else happened.
    pub effects: Vec<Effect>,
}

#[derive(Clone, Debug)]
struct Running {
    call: Call,
    fault: Option<Fault>,
    /// A random number, drawn at the start so that the end needs no source of randomness.
    random: u64,
    ends: Option<Duration>,
    /// The result of work that was done before the end.
    done: Option<Ended>,
}

/// Everything that simulated agents act upon.
#[derive(Clone, Debug)]
pub struct World {
    state: State,
    faults: Vec<InjectedFault>,
    running: BTreeMap<(String, RunId), Running>,
    /// By the agent's full name.
    metadata: BTreeMap<String, String>,
    calls: Option<Vec<(String, Call)>>,
    /// By resource and action.
    durations: BTreeMap<String, BTreeMap<String, Duration>>,
}

impl World {
    /// An empty world of one cluster. Nodes are created when they are first mentioned. The name is only for the reader.
    pub fn new(_cluster: &str) -> Self {
        Self {
            state: State::new(),
            faults: Vec::new(),
            running: BTreeMap::new(),
            metadata: BTreeMap::new(),
            calls: None,
            durations: BTreeMap::new(),
        }
    }

    /// Lets agents work whatever their parameters are. Every running instance of a promotable clone can be promoted. A
    /// fence device switches off the node that it is asked to, even if its caller loses power at the last moment.
    pub fn use_ideal_agents(&mut self) {
        self.state.shared.has_ideal_agents = true;
    }

    /// From now on `fence_sbd` only writes into this node's slot and waits. The caller acts as the node's daemon, with
    /// [`take_sbd_message`](Self::take_sbd_message).
    pub fn simulate_sbd(&mut self, node: &str) {
        self.state.shared.simulated_sbd.insert(node.to_owned());
    }

    /// Clears a node's slot on the disk of `fence_sbd`, and returns its message: `reset` or `off`.
    pub fn take_sbd_message(&mut self, node: &str) -> Option<String> {
        self.state.shared.slots.remove(node)
    }

    /// Sets how long an action takes, for all instances of a resource.
    pub fn set_duration(&mut self, resource: &str, action: &str, duration: Duration) {
        self.durations.entry(resource.to_owned()).or_default().insert(action.to_owned(), duration);
    }

    fn model(&self, agent: &AgentName) -> &'static dyn behaviour::Behaviour {
        if self.state.shared.has_ideal_agents { ideal::of(agent) } else { catalogue::of(agent) }
    }

    /// Sets what an OCF agent prints for `meta-data`. Without that, none of its parameters is reloadable.
    pub fn set_metadata(&mut self, agent: &AgentName, xml: &str) {
        self.metadata.insert(agent.to_string(), xml.to_owned());
    }

    /// Starts a new log of [`calls`](Self::calls). It keeps every call, so it is meant for short tests.
    pub fn log_calls(&mut self) {
        self.calls = Some(Vec::new());
    }

    /// The runs that have begun since [`log_calls`](Self::log_calls), each with its node.
    pub fn calls(&self) -> &[(String, Call)] {
        self.calls.as_deref().unwrap_or_default()
    }

    /// Injects a fault into matching runs that start from now on.
    pub fn inject_fault(&mut self, fault: InjectedFault) {
        self.faults.push(fault);
    }

    /// Removes all injected faults.
    pub fn clear_faults(&mut self) {
        self.faults.clear();
    }

    /// A run begins.
    pub fn start(&mut self, now: Duration, node: &str, call: &Call, rng: &mut impl Rng) -> Plan {
        if let Some(calls) = &mut self.calls {
            calls.push((node.to_owned(), call.clone()));
        }
        let random = rng.next_u64();
        let fault = fault::take(&mut self.faults, now, node, call);
        if call.agent.standard == Standard::Systemd && call.action == "stop" {
            // The init system drops the start that is still queued.
            self.running.retain(|(n, _), r| n != node || r.call.resource != call.resource || r.call.action != "start");
        }
        self.state.node_mut(node);
        let model = self.model(&call.agent);
        let mut context = Context::new(now, node, call, random, &mut self.state);
        let usual = model.duration(&context);
        if matches!(fault, None | Some(Fault::Slow(_))) {
            model.begin(&mut context);
        }
        let given = call.resource.split(':').next().and_then(|id| self.durations.get(id)?.get(&call.action));
        let natural = given.copied().unwrap_or_else(|| behaviour::jitter(usual, random));
        let lasts = match &fault {
            Some(fault) => fault.lasts(natural),
            None => Some(natural),
        };
        let ends = lasts.map(|lasts| now.saturating_add(lasts));
        self.running
            .insert((node.to_owned(), call.run), Running { call: call.clone(), fault, random, ends, done: None });
        Plan { ends }
    }

    /// Does the work of a run before its end, as a service is up before its agent reports that. Of the runs that will
    /// hang or fail with a generic error, half do their work too.
    pub fn take_effect(&mut self, now: Duration, node: &str, run: RunId) {
        let Some((key, mut running)) = self.running.remove_entry(&(node.to_owned(), run)) else { return };
        let works = match &running.fault {
            Some(Fault::Hang | Fault::Exit { code: 1, .. }) => running.random % 2 == 1,
            fault => matches!(fault, None | Some(Fault::Slow(_))),
        };
        if works && running.done.is_none() {
            running.done = Some(self.work(now, node, &running));
        }
        self.running.insert(key, running);
    }

    /// Ends a run and does its work. `None` if it is not running (it was killed, or its node is down).
    pub fn finish(&mut self, now: Duration, node: &str, run: RunId) -> Option<Ended> {
        let running = self.running.remove(&(node.to_owned(), run))?;
        let mut ended = self.end(now, node, &running);
        if self.state.shared.has_ideal_agents
            && let Some(Effect::PowerOff { node: victim }) = ended.effects.first()
        {
            let more = self.finish_fencing_by(now, victim);
            ended.effects.extend(more);
        }
        Some(ended)
    }

    /// Completes the commands that a node has given to fence devices just before it lost power.
    fn finish_fencing_by(&mut self, now: Duration, node: &str) -> Vec<Effect> {
        let is_given = |run: &Running| {
            run.call.agent.standard == Standard::Stonith
                && run.ends.is_some_and(|end| end <= now + ideal::SWITCHING_TIME)
        };
        let given = self.running.iter().filter(|((of, _), run)| of == node && is_given(run));
        let runs: Vec<RunId> = given.map(|((_, run), _)| *run).collect();
        runs.into_iter().filter_map(|run| self.finish(now, node, run)).flat_map(|ended| ended.effects).collect()
    }

    fn end(&mut self, now: Duration, node: &str, running: &Running) -> Ended {
        let call = &running.call;
        if let Some(exit) = running.fault.as_ref().and_then(|fault| fault.instead(call)) {
            return Ended { exit, effects: Vec::new() };
        }
        if call.action == "meta-data"
            && let Some(xml) = self.metadata.get(&call.agent.to_string())
        {
            let exit = Exit::Exited { code: 0, stdout: xml.clone(), stderr: String::new() };
            return Ended { exit, effects: Vec::new() };
        }
        running.done.clone().unwrap_or_else(|| self.work(now, node, running))
    }

    fn work(&mut self, now: Duration, node: &str, running: &Running) -> Ended {
        let call = &running.call;
        let behaviour = self.model(&call.agent);
        let mut context = Context::new(now, node, call, running.random, &mut self.state);
        let mut exit = behaviour.act(&mut context);
        let role = behaviour.role(&context);
        let effects = context.effects;
        self.state.observe(node, call, role);
        if let Some(fault) = &running.fault {
            exit = fault.reported(exit);
        }
        Ended { exit, effects }
    }

    /// Takes the first injected fault that matches a run whose agent has no model here.
    pub fn take_fault(&mut self, now: Duration, node: &str, call: &Call) -> Option<Fault> {
        fault::take(&mut self.faults, now, node, call)
    }

    /// Records the role in which such a run left its resource; `None`: it is not active.
    pub fn note(&mut self, node: &str, call: &Call, role: Option<Role>) {
        self.state.observe(node, call, role);
    }

    /// SIGKILL. `None`: the process is still there (it hangs in the kernel). Whether the run has done its work by then
    /// is a matter of chance.
    pub fn kill(&mut self, now: Duration, node: &str, run: RunId, scope: KillScope) -> Option<Exit> {
        let key = (node.to_owned(), run);
        if self.running.get(&key)?.fault == Some(Fault::Stuck) {
            return None;
        }
        let running = self.running.remove(&key)?;
        // Children that were not killed finish the work; otherwise it is a matter of chance how far it got.
        if running.fault.is_none() && (scope == KillScope::Process || running.random % 2 == 1) {
            let _ = self.end(now, node, &running);
        }
        Some(Exit::killed())
    }

    /// Ends a process that survived its kill.
    pub fn release(&mut self, node: &str, run: RunId) -> Option<Exit> {
        self.running.remove(&(node.to_owned(), run)).map(|_| Exit::killed())
    }

    /// The runs on a node that have not ended.
    pub fn runs_on(&self, node: &str) -> impl Iterator<Item = &Call> {
        self.running.iter().filter(move |((of, _), _)| of == node).map(|(_, running)| &running.call)
    }

    /// Lets a run continue under another number, after the end of the executor that began it.
    pub fn renumber(&mut self, node: &str, run: RunId, new: RunId) -> Option<Plan> {
        let mut running = self.running.remove(&(node.to_owned(), run))?;
        running.call.run = new;
        let plan = Plan { ends: running.ends };
        self.running.insert((node.to_owned(), new), running);
        Some(plan)
    }

    /// A node lost power or crashed: its runs are gone, and all of its state except for disks.
    pub fn node_down(&mut self, now: Duration, node: &str) {
        self.running.retain(|(n, _), _| n != node);
        // The memory of a virtual machine that it was receiving is gone, even if it is back before the end.
        for Running { call, fault, .. } in self.running.values_mut() {
            let is_transfer = call.action == "migrate_to" && call.agent.type_name == "VirtualDomain";
            if is_transfer && call.meta("migrate_target") == Some(node) && matches!(fault, None | Some(Fault::Slow(_)))
            {
                *fault = Some(Fault::Exit { code: 1, reason: Some(format!("live migration to {node} failed")) });
            }
        }
        self.state.node_down(now, node);
    }

    /// A node came up, with nothing active.
    pub fn node_up(&mut self, now: Duration, node: &str) {
        self.state.node_up(now, node);
    }

    /// The replication link between two nodes was cut or healed.
    pub fn set_link(&mut self, now: Duration, a: &str, b: &str, connected: bool) {
        self.state.set_link(now, a, b, connected);
    }

    /// Sets the cluster's value of a node attribute, for agents that read it.
    pub fn set_attribute(&mut self, node: &str, name: &str, value: Option<&str>) {
        self.state.set_attribute(node, name, value);
    }

    /// Crashes a service: the next monitor finds it stopped. `false` if it was not active there.
    pub fn fail_instance(&mut self, now: Duration, node: &str, resource: &str) -> bool {
        let Some((_, call)) = self.state.node_mut(node).instances.remove(resource) else { return false };
        self.state.changes += 1;
        self.state.update_aliases(node, &call, None);
        let call = Call { action: "stop".to_owned(), interval_ms: 0, ..call };
        // A crashed service cannot clear its scores and other attributes, so the effects are discarded.
        self.model(&call.agent).crash(&mut Context::new(now, node, &call, 0, &mut self.state));
        true
    }

    /// All instances that are really active, with which tests prove that no resource ever runs twice.
    pub fn instances(&self) -> impl Iterator<Item = Instance<'_>> {
        self.state.instances()
    }

    /// The last call that found an instance active, or left it so.
    pub fn last_call(&self, node: &str, resource: &str) -> Option<&Call> {
        self.state.nodes.get(node)?.instances.get(resource).map(|(_, call)| call)
    }

    /// The agent and the parameters that identify the service of an active instance, such as an address or a unit;
    /// `None` if only its id does. Until such a service stops, it is an instance under each id that has found it.
    pub fn identity(&self, node: &str, resource: &str) -> Option<String> {
        identity::of(self.last_call(node, resource)?, self.state.shared.has_ideal_agents)
    }

    /// Whether a resource is between `migrate_to` and `migrate_from`, and its agent shows it on neither node.
    pub fn is_migrating(&self, resource: &str) -> bool {
        self.state.nodes.values().any(|node| node.incoming.contains(resource))
    }

    /// A counter that increases whenever [`instances`](Self::instances) changes, and sometimes spuriously.
    pub fn changes(&self) -> u64 {
        self.state.changes
    }

    /// The shared resources that are in conflicting use, such as a file system that is mounted twice.
    pub fn conflicts(&self) -> Vec<Conflict> {
        self.state.conflicts()
    }

    /// Whether a node may write to a shared disk. Fencing by reservation takes away this right, but not the node's
    /// power.
    pub fn may_write(&self, node: &str, disk: &str) -> bool {
        self.state.shared.keys.get(disk).is_none_or(|keys| keys.contains(node))
    }
}
