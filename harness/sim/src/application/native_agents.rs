//! The test's own agents in a simulated cluster: the same [`Agent`]s that a real node runs inside its process.
//!
//! They live as long as that process. A crash, a power cut or the end of the cluster software ends them without any
//! call. The agent faults of scenarios (`fails`, `hangs`, `lies`, `takes`) apply to them, too.

use crate::application::Opaque;
use crate::world::driver::Input;
use crate::{NodeIx, SimEvent, Simulation};
use agents::model::{Effect, Fault, Role};
use agents::native::{Agent, FenceAgent, Registry};
use agents::standard::{Call, Exit, ExitStatus, RunId, Standard};
use rand::RngExt;
use std::any::{Any, type_name};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The context of one of your own agents or programs.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Place<'a> {
    /// The node.
    pub node: &'a str,
    /// The resource; empty for a program.
    pub resource: &'a str,
    /// The version of a program, from `Builder::deploy`; 0 for an agent.
    pub version: u32,
    pub(super) shared: &'a Shared,
}

impl Place<'_> {
    /// The value of this type that [`Builder::shared`](crate::Builder::shared) has made for this run.
    ///
    /// # Panics
    /// If there is nothing of this type.
    pub fn shared<T: Any + Send + Sync>(&self) -> Arc<T> {
        self.shared.get()
    }
}

/// Things outside the cluster that all nodes use, one of each type.
#[derive(Clone, Debug)]
pub(crate) struct Shared(Vec<Opaque<dyn Any + Send + Sync>>);

impl Shared {
    pub(crate) fn of(makers: &[SharedMaker]) -> Self {
        Shared(makers.iter().map(|make| Opaque((make.0)())).collect())
    }

    pub(crate) fn get<T: Any + Send + Sync>(&self) -> Arc<T> {
        let found = self.0.iter().find_map(|one| one.0.clone().downcast::<T>().ok());
        found.unwrap_or_else(|| panic!("no {} is shared: make one with Builder::shared", type_name::<T>()))
    }
}

/// Makes a shared value for a run.
pub(crate) type SharedMaker = Opaque<dyn Fn() -> Arc<dyn Any + Send + Sync> + Send + Sync>;

type Make<A> = Opaque<dyn Fn(&Place<'_>) -> Box<A> + Send + Sync>;

/// Makes one kind of agents.
#[derive(Clone, Debug)]
pub(crate) enum Maker {
    Resource { provider: String, type_name: String, make: Make<dyn Agent> },
    Fence { type_name: String, make: Make<dyn FenceAgent> },
}

/// A scheduled event of such an agent.
#[derive(Clone, Debug)]
pub(crate) enum NativeEvent {
    /// The agent is called.
    Begins(RunId),
    /// The run ends without the agent having been called.
    Ends(RunId, Exit),
    /// Some runs may continue.
    Wakes,
}

/// A run that has not ended.
struct Run {
    call: Call,
    /// The result to report, whatever the agent returns.
    lie: Option<u8>,
}

/// The agents of one node's process.
#[derive(Default)]
pub(crate) struct NativeAgents {
    /// Behind a lock, because simulations are `Sync` and agents need not be.
    registry: Mutex<Registry>,
    runs: BTreeMap<RunId, Run>,
    /// Resources that these agents run, with their last call.
    active: BTreeMap<String, Call>,
}

impl NativeAgents {
    pub(crate) fn has(&mut self, call: &Call) -> bool {
        self.registry().has(&call.agent)
    }

    fn registry(&mut self) -> &mut Registry {
        self.registry.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Simulation {
    /// A node's process starts.
    pub(crate) fn own_start(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        host.own = NativeAgents::default();
        host.own.registry().propagate_panics();
        for maker in self.builder.own.clone() {
            let (registry, node, shared) = (host.own.registry(), host.name.clone(), self.shared.clone());
            match maker {
                Maker::Resource { provider, type_name, make } => {
                    registry.register(&provider, &type_name, move |resource| {
                        make.0(&Place { node: &node, resource, version: 0, shared: &shared })
                    })
                }
                Maker::Fence { type_name, make } => registry.register_fence_agent(&type_name, move |resource| {
                    make.0(&Place { node: &node, resource, version: 0, shared: &shared })
                }),
            }
        }
    }

    /// A node's process has ended. Its agents are dropped with the simulation, not here, because a process that dies
    /// cleans up nothing.
    pub(crate) fn own_end(&mut self, at: NodeIx) {
        if self.builder.own.is_empty() {
            return;
        }
        let gone = std::mem::take(&mut self.hosts[at].own);
        for call in gone.active.values() {
            self.world.note(&self.hosts[at].name, call, None);
        }
        self.dead_processes.push(gone.registry);
        self.watch_resources();
    }

    /// A service crashes.
    pub(crate) fn own_dies(&mut self, node: &str, resource: &str) {
        let Some(at) = self.index(node).filter(|_| !self.builder.own.is_empty()) else { return };
        if let Some(dead) = self.hosts[at].own.registry().lose(resource) {
            self.dead.push(Mutex::new(dead));
            self.hosts[at].own.active.remove(resource);
            self.own_schedule(at, Duration::ZERO, NativeEvent::Wakes);
        }
    }

    fn own_schedule(&mut self, at: NodeIx, after: Duration, what: NativeEvent) {
        let boot = self.hosts[at].boot;
        self.schedule(self.now + after, SimEvent::NativeEvent { node: at, boot, what });
    }

    /// Starts a run of an agent, unless a fault replaces it.
    pub(crate) fn own_run(&mut self, at: NodeIx, call: Call) {
        let name = self.hosts[at].name.clone();
        let fault = self.world.take_fault(self.now, &name, &call);
        let soon = Duration::from_micros(self.rng.random_range(50..5_000));
        let (run, mut lie) = (call.run, None);
        let what = match fault {
            Some(Fault::Hang | Fault::Stuck) => None,
            Some(Fault::Exit { code, reason: None }) => Some((soon, NativeEvent::Ends(run, Exit::code(code)))),
            Some(Fault::Exit { code, reason: Some(reason) }) => {
                Some((soon, NativeEvent::Ends(run, Exit::reason(code, &reason))))
            }
            Some(Fault::Crash { .. }) => Some((soon, NativeEvent::Ends(run, Exit::killed()))),
            Some(Fault::Missing) => Some((soon, NativeEvent::Ends(run, Exit::missing(call.agent.type_name.clone())))),
            Some(Fault::Slow(more)) => Some((soon + more, NativeEvent::Begins(run))),
            Some(Fault::Lie { code }) => {
                lie = Some(code);
                Some((soon, NativeEvent::Begins(run)))
            }
            Some(Fault::Flood { .. }) | None => Some((soon, NativeEvent::Begins(run))),
        };
        let ends = what.as_ref().map(|(after, _)| self.now + *after);
        self.check.pending_actions.run_begins(self.now, &name, run, &call.resource, ends);
        self.hosts[at].own.runs.insert(run, Run { call, lie });
        if let Some((after, what)) = what {
            self.own_schedule(at, after, what);
        }
    }

    /// Kills a run; `false` if it belongs to no agent of the test.
    pub(crate) fn own_kill(&mut self, at: NodeIx, run: RunId) -> bool {
        if !self.hosts[at].own.runs.contains_key(&run) {
            return false;
        }
        let local = self.hosts[at].clock.local(self.now);
        self.hosts[at].own.registry().kill(local, run);
        // A run that never reached its agent would not end otherwise.
        self.own_schedule(at, Duration::ZERO, NativeEvent::Wakes);
        self.own_schedule(at, Duration::ZERO, NativeEvent::Ends(run, Exit::killed()));
        true
    }

    /// Handles an event of these agents.
    pub(crate) fn handle_agent_event(&mut self, at: NodeIx, what: NativeEvent) {
        let local = self.hosts[at].clock.local(self.now);
        match what {
            NativeEvent::Begins(run) => {
                let own = &mut self.hosts[at].own;
                if let Some(call) = own.runs.get(&run).map(|run| run.call.clone()) {
                    own.registry().begin(local, &call);
                }
            }
            NativeEvent::Ends(run, exit) => self.own_ended(at, run, exit),
            NativeEvent::Wakes => {}
        }
        while let Some((run, exit)) = self.hosts[at].own.registry().poll(local) {
            self.own_ended(at, run, exit);
        }
        let host = &mut self.hosts[at];
        if let Some(next) = host.own.registry().poll_timeout() {
            let next = host.clock.virtual_time(next).saturating_sub(self.now).max(Duration::from_micros(1));
            self.own_schedule(at, next, NativeEvent::Wakes);
        }
    }

    fn own_ended(&mut self, at: NodeIx, run: RunId, exit: Exit) {
        let Some(Run { call, lie }) = self.hosts[at].own.runs.remove(&run) else { return };
        let name = self.hosts[at].name.clone();
        self.check.pending_actions.run_ends(self.now, &name, run);
        while let Some((resource, fitness)) = self.hosts[at].own.registry().poll_fitness() {
            self.reach(at, Input::Fitness(resource, fitness));
        }
        if call.agent.standard == Standard::Stonith {
            let has_succeeded = matches!(&exit, Exit::Answered(answer) if answer.rc == ExitStatus::OK);
            self.reach(at, Input::Exit(run, lie.map_or(exit, Exit::code)));
            return power_changes(&call)
                .into_iter()
                .filter(|_| has_succeeded)
                .for_each(|effect| self.effect(at, effect));
        }
        if let Exit::Answered(answer) = &exit
            && let Some(role) = role_after(&call.action, answer.rc)
        {
            match role {
                Some(_) => self.hosts[at].own.active.insert(call.resource.clone(), call.clone()),
                None => self.hosts[at].own.active.remove(&call.resource),
            };
            self.world.note(&name, &call, role);
            self.watch_resources();
        }
        let exit = lie.map_or(exit, Exit::code);
        self.reach(at, Input::Exit(run, exit));
    }
}

/// What a successful run of a fence agent has done to its target.
fn power_changes(call: &Call) -> Vec<Effect> {
    let Some(node) = call.parameters.get("nodename") else { return Vec::new() };
    let (off, on) = (Effect::PowerOff { node: node.clone() }, Effect::PowerOn { node: node.clone() });
    match call.action.as_str() {
        "off" => vec![off],
        "on" => vec![on],
        "reboot" => vec![off, on],
        _ => Vec::new(),
    }
}

/// The role of the resource after an action with this result; `None` if the result does not tell.
fn role_after(action: &str, rc: ExitStatus) -> Option<Option<Role>> {
    match (action, rc) {
        ("start" | "demote" | "monitor" | "migrate_from", ExitStatus::OK) => Some(Some(Role::Started)),
        ("promote", ExitStatus::OK) | ("monitor", ExitStatus::RUNNING_PROMOTED) => Some(Some(Role::Promoted)),
        ("stop" | "migrate_to", ExitStatus::OK) | ("monitor", ExitStatus::NOT_RUNNING) => Some(None),
        _ => None,
    }
}
