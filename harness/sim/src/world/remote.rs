//! Remote hosts and guests: machines with an executor that are not members of the ring, and the connections to them.

use crate::world::driver::Input;
use crate::world::host::Power;
use crate::world::supervision::{Pid, Processes};
use crate::{Kind, NodeIx, SimEvent, Simulation};
use agents::standard::{Exit, RunId};
use bytes::Bytes;
use harness_node::{ConnectionId, RemoteEvent, RemoteExecutor, RemoteHostOutput, RemoteOutput};
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a message between a cluster node and a remote host takes.
const DELAY: Duration = Duration::from_micros(200);

/// How long the executor in the container of a bundle takes to start.
const CONTAINER_BOOT: Duration = Duration::from_millis(500);

/// The bundle and the number in the name of a bundle node, such as `web-0`.
fn replica_of(node: &str) -> Option<(&str, u32)> {
    let (bundle, number) = node.rsplit_once('-')?;
    Some((bundle, number.parse().ok()?))
}

/// The ids that the container of a bundle node may have.
fn containers_of(node: &str) -> impl Iterator<Item = String> {
    let ids = |(bundle, number)| ["docker", "podman", "rkt"].map(|engine| format!("{bundle}-{engine}-{number}"));
    replica_of(node).into_iter().flat_map(ids)
}

/// Index of a remote host.
pub(crate) type RemoteIx = usize;

/// A remote host.
#[derive(Clone, Default)]
pub(crate) struct RemoteHost {
    pub(crate) name: String,
    /// The resource that contains this guest; `None`: it is a machine of its own.
    pub(crate) container: Option<String>,
    pub(crate) executor: Option<Box<RemoteExecutor>>,
    pub(crate) power: Power,
    pub(crate) boot: u32,
    pub(crate) processes: Processes,
    /// Messages that wait while it hangs.
    frozen: Option<Vec<SimEvent>>,
    /// Open connections to it, with the node at the other end.
    open: BTreeMap<ConnectionId, NodeIx>,
    /// When its next timer is due.
    wakes_at: Option<Duration>,
}

/// Finds remote hosts without looking at each.
#[derive(Clone, Debug, Default)]
pub(crate) struct RemoteIndex {
    by_name: FxHashMap<String, RemoteIx>,
    by_timer: BTreeSet<(Duration, RemoteIx)>,
}

impl RemoteHost {
    fn is_replica(&self) -> bool {
        containers_of(&self.name).any(|id| Some(id) == self.container)
    }
}

/// A scheduled event of a remote host.
#[derive(Clone, Debug)]
pub(crate) enum RemoteHostEvent {
    /// A node wants to connect.
    Open { from: NodeIx, connection: ConnectionId },
    /// A message of a node.
    Message { connection: ConnectionId, message: Bytes },
    /// A node has closed.
    Close { connection: ConnectionId },
    /// An agent on the remote host ends.
    AgentEnds { boot: u32, run: RunId },
    /// An agent ends that has outlived its executor.
    OrphanEnds(Pid),
    /// The host has booted.
    Booted { boot: u32 },
    /// A hung executor resumes.
    Thaw { boot: u32 },
}

impl Simulation {
    pub(crate) fn remote_index(&self, name: &str) -> Option<RemoteIx> {
        self.remote_index.by_name.get(name).copied()
    }

    /// Whether the executor of a remote host runs.
    pub(crate) fn remote_runs(&self, name: &str) -> bool {
        self.remote_index(name).is_some_and(|at| self.remotes[at].executor.is_some())
    }

    /// Whether a node or a remote host hangs.
    pub(crate) fn is_paused(&self, name: &str) -> bool {
        self.index(name).is_some_and(|at| self.hosts[at].paused.is_some())
            || self.remote_index(name).is_some_and(|at| self.remotes[at].frozen.is_some())
    }

    pub(crate) fn add_remote(&mut self, name: &str, container: Option<String>) -> RemoteIx {
        let at = self.remotes.len();
        self.remotes.push(RemoteHost { name: name.to_owned(), container, ..RemoteHost::default() });
        self.remote_index.by_name.insert(name.to_owned(), at);
        at
    }

    /// Adds the guest in a container of a bundle, if that runs. A scenario declares only those that it names.
    fn add_replica(&mut self, name: &str) -> Option<RemoteIx> {
        let container = containers_of(name).find(|id| self.container_runs(id))?;
        let at = self.add_remote(name, Some(container));
        self.remote_boot(at);
        Some(at)
    }

    /// Whether a guest in this resource has power. It keeps running during a live migration.
    fn container_runs(&self, container: &str) -> bool {
        self.world.instances().any(|i| i.resource == container) || self.world.is_migrating(container)
    }

    /// The software of a node has ended, and its connections with it.
    pub(crate) fn drop_connections(&mut self, node: NodeIx) {
        self.links.retain(|(at, _), _| *at != node);
        self.stalled.retain(|(at, _), _| *at != node);
        for host in &mut self.remotes {
            host.open.retain(|_, at| *at != node);
        }
    }

    /// Executes a node's output for a connection.
    pub(crate) fn remote_output(&mut self, node: NodeIx, remote: &str, output: RemoteOutput) {
        let Some(at) = self.remote_index(remote).or_else(|| self.add_replica(remote)) else {
            if matches!(output, RemoteOutput::Connect { .. }) {
                self.reach_node(node, remote, None, RemoteEvent::Refused { bad_key: false });
            }
            return;
        };
        let key = (node, remote.to_owned());
        match output {
            RemoteOutput::Connect { .. } => {
                self.next_connection += 1;
                let connection = self.next_connection;
                self.links.insert(key, connection);
                self.reach_remote(node, at, RemoteHostEvent::Open { from: node, connection });
            }
            RemoteOutput::Send(message) => {
                if let Some(&connection) = self.links.get(&key) {
                    self.reach_remote(node, at, RemoteHostEvent::Message { connection, message });
                }
            }
            RemoteOutput::Disconnect => {
                if let Some(connection) = self.links.remove(&key) {
                    self.reach_remote(node, at, RemoteHostEvent::Close { connection });
                }
            }
        }
    }

    fn reach_remote(&mut self, node: NodeIx, remote: RemoteIx, what: RemoteHostEvent) {
        self.transfer(node, remote, SimEvent::AtRemote { remote, what });
    }

    fn reach_node(&mut self, node: NodeIx, remote: &str, connection: Option<ConnectionId>, event: RemoteEvent) {
        let boot = self.hosts[node].boot;
        let what = SimEvent::FromRemote { node, boot, remote: remote.to_owned(), connection, event };
        match self.remote_index(remote) {
            Some(remote) => self.transfer(node, remote, what),
            None => self.schedule(self.now + DELAY, what),
        }
    }

    /// Sends something in either direction. Like TCP, it keeps the order, and retransmits while the path is cut.
    fn transfer(&mut self, node: NodeIx, remote: RemoteIx, what: SimEvent) {
        self.resume_connections();
        if self.reaches(node, remote) {
            return self.schedule(self.now + DELAY, what);
        }
        self.check.pending_actions.disturb(self.now, &self.remotes[remote].name);
        self.stalled.entry((node, remote)).or_default().push(what);
    }

    /// Delivers what has waited for a path that works again.
    pub(crate) fn resume_connections(&mut self) {
        for ((node, remote), waiting) in std::mem::take(&mut self.stalled) {
            if self.reaches(node, remote) {
                waiting.into_iter().for_each(|what| self.schedule(self.now + DELAY, what));
            } else {
                self.stalled.insert((node, remote), waiting);
            }
        }
    }

    /// Delivers a connection event to a node. Events of an older connection are dropped.
    pub(crate) fn deliver_remote_event(
        &mut self,
        node: NodeIx,
        remote: &str,
        connection: Option<ConnectionId>,
        event: RemoteEvent,
    ) {
        let key = (node, remote.to_owned());
        if connection.is_some() && self.links.get(&key).copied() != connection {
            return;
        }
        if matches!(event, RemoteEvent::Closed | RemoteEvent::Refused { .. }) {
            self.links.remove(&key);
        }
        self.reach(node, Input::Remote(remote.to_owned(), event));
    }

    /// Handles an event at a remote host.
    pub(crate) fn at_remote(&mut self, at: RemoteIx, what: RemoteHostEvent) {
        match what {
            RemoteHostEvent::Booted { boot } | RemoteHostEvent::Thaw { boot } if self.remotes[at].boot != boot => {}
            RemoteHostEvent::Booted { .. } if self.remotes[at].power != Power::Booting => {}
            RemoteHostEvent::Booted { .. } => {
                self.world.node_up(self.now, &self.remotes[at].name);
                self.start_executor(at);
            }
            RemoteHostEvent::Thaw { .. } => {
                let waiting = self.remotes[at].frozen.take().unwrap_or_default();
                self.refresh_remote(at);
                let name = self.remotes[at].name.clone();
                self.check.pending_actions.set_paused(self.now, &name, false);
                self.note(None, Kind::Fault, format!("{name} goes on"));
                for sim_event in waiting {
                    self.dispatch(sim_event);
                }
            }
            what if self.remotes[at].frozen.is_some() => {
                let waiting = self.remotes[at].frozen.as_mut().expect("just looked at");
                waiting.push(SimEvent::AtRemote { remote: at, what });
            }
            RemoteHostEvent::Open { from, connection } => self.opened(at, from, connection),
            RemoteHostEvent::Message { connection, .. } if !self.remotes[at].open.contains_key(&connection) => {
                self.reset_connection(at, connection);
            }
            RemoteHostEvent::Message { connection, message } => {
                self.with_remote(at, |r, now| r.handle_message(now, connection, &message));
            }
            RemoteHostEvent::Close { connection } => {
                self.remotes[at].open.remove(&connection);
                self.with_remote(at, |r, _| r.handle_closed(connection));
            }
            RemoteHostEvent::OrphanEnds(process) => self.remote_orphan_ends(at, process),
            RemoteHostEvent::AgentEnds { boot, run } => {
                let name = self.remotes[at].name.clone();
                if self.remotes[at].boot != boot {
                    return;
                }
                let Some(ended) = self.world.finish(self.now, &name, run) else { return };
                self.run_ends(&name, run, &ended.exit);
                self.watch_resources();
                self.with_remote(at, |r, now| r.handle_exit(now, run, ended.exit));
                // Its tools reach the cluster through the node that serves it.
                let serving = self.remotes[at].executor.as_ref().and_then(|e| e.serving());
                let through = serving.and_then(|c| self.remotes[at].open.get(&c)).copied();
                if let Some(node) = through {
                    for effect in ended.effects {
                        self.effect(node, effect);
                    }
                }
            }
        }
    }

    /// A machine that has booted since a connection was made answers its next segment with a reset.
    fn reset_connection(&mut self, at: RemoteIx, connection: ConnectionId) {
        let sender = self.links.iter().find(|(_, id)| **id == connection).map(|(key, _)| key.clone());
        if let Some((node, name)) = sender.filter(|_| self.remotes[at].power == Power::On) {
            self.reach_node(node, &name, Some(connection), RemoteEvent::Closed);
        }
    }

    fn opened(&mut self, at: RemoteIx, from: NodeIx, connection: ConnectionId) {
        if self.remotes[at].power != Power::On && !self.remotes[at].is_replica() {
            return; // nobody is there to refuse, as the host of a container would
        }
        let name = self.remotes[at].name.clone();
        let event = if self.remotes[at].executor.is_some() {
            self.remotes[at].open.insert(connection, from);
            RemoteEvent::Connected
        } else {
            RemoteEvent::Refused { bad_key: false }
        };
        self.reach_node(from, &name, Some(connection), event);
    }

    /// Gives a remote executor an input and executes all its outputs.
    pub(crate) fn with_remote(&mut self, at: RemoteIx, input: impl FnOnce(&mut RemoteExecutor, Duration)) {
        let now = self.now;
        let host = &mut self.remotes[at];
        let Some(executor) = host.executor.as_mut() else { return };
        input(executor, now);
        std::iter::from_fn(|| executor.poll_inventory()).for_each(|change| host.processes.node_state.apply(change));
        while let Some(output) = self.remotes[at].executor.as_mut().and_then(|e| e.poll_output()) {
            self.carry_out_remote(at, output);
        }
        self.refresh_remote(at);
    }

    fn carry_out_remote(&mut self, at: RemoteIx, output: RemoteHostOutput) {
        let (name, boot) = (self.remotes[at].name.clone(), self.remotes[at].boot);
        match output {
            RemoteHostOutput::Send { connection, message } => {
                if let Some(&node) = self.remotes[at].open.get(&connection) {
                    self.reach_node(node, &name, Some(connection), RemoteEvent::Message(message));
                }
            }
            RemoteHostOutput::Close { connection } => {
                if let Some(node) = self.remotes[at].open.remove(&connection) {
                    self.reach_node(node, &name, Some(connection), RemoteEvent::Closed);
                }
            }
            RemoteHostOutput::Run(call) => {
                let plan = self.world.start(self.now, &name, &call, &mut self.rng);
                self.run_begins(&name, &call, plan.ends);
                if let Some(ends) = plan.ends {
                    let what = RemoteHostEvent::AgentEnds { boot, run: call.run };
                    self.schedule(ends, SimEvent::AtRemote { remote: at, what });
                }
            }
            RemoteHostOutput::Kill { run, scope } => {
                let in_world = self.remotes[at].processes.run_in_world(run);
                self.run_ends(&name, in_world, &Exit::killed());
                if let Some(exit) = self.world.kill(self.now, &name, in_world, scope) {
                    self.with_remote(at, |r, now| r.handle_exit(now, run, exit));
                }
            }
        }
    }

    // --- power -------------------------------------------------------------------------------------------------------

    /// Boots the machine, or starts its executor if only that has ended.
    pub(crate) fn remote_boot(&mut self, at: RemoteIx) {
        let host = &self.remotes[at];
        if host.power == Power::On && host.executor.is_none() {
            self.start_executor(at);
        } else if host.power == Power::Off && host.container.as_ref().is_none_or(|id| self.container_runs(id)) {
            let what = RemoteHostEvent::Booted { boot: host.boot };
            let booted = self.now + if host.is_replica() { CONTAINER_BOOT } else { self.boot_time() };
            self.remotes[at].power = Power::Booting;
            self.schedule(booted, SimEvent::AtRemote { remote: at, what });
        }
    }

    fn start_executor(&mut self, at: RemoteIx) {
        let name = self.remotes[at].name.clone();
        self.check.pending_actions.set_paused(self.now, &name, false);
        let epoch = Duration::from_secs(crate::builder::EPOCH);
        self.remotes[at].executor = Some(Box::new(RemoteExecutor::new(epoch, self.now)));
        self.remotes[at].power = Power::On;
        self.note(None, Kind::Fault, format!("{name} boots"));
        self.adopt_remote_agents(at);
    }

    fn executor_gone(&mut self, at: RemoteIx) {
        let host = &mut self.remotes[at];
        (host.executor, host.frozen) = (None, None);
        host.boot += 1;
        self.oracles.iter_mut().for_each(|oracles| oracles.executor_ends(&host.name));
        self.check.pending_actions.executor_down(self.now, &host.name);
        self.refresh_remote(at);
    }

    /// Power off. The nodes that were connected are not told.
    pub(crate) fn remote_off(&mut self, at: RemoteIx) {
        let name = self.remotes[at].name.clone();
        self.executor_gone(at);
        self.remotes[at].power = Power::Off;
        self.remotes[at].open.clear();
        self.remotes[at].processes.power_off();
        self.world.node_down(self.now, &name);
        self.oracles.iter_mut().for_each(|oracles| oracles.machine_stops(&name));
        self.watch_resources();
    }

    /// Only the executor ends, so its machine closes the connections.
    pub(crate) fn remote_ends(&mut self, at: RemoteIx) {
        let name = self.remotes[at].name.clone();
        if self.remotes[at].executor.is_none() {
            return;
        }
        self.executor_gone(at);
        self.orphan_remote_agents(at);
        for (connection, node) in std::mem::take(&mut self.remotes[at].open) {
            self.reach_node(node, &name, Some(connection), RemoteEvent::Closed);
        }
    }

    pub(crate) fn remote_freeze(&mut self, at: RemoteIx, span: Duration) {
        if self.remotes[at].executor.is_some() && self.remotes[at].frozen.is_none() {
            self.remotes[at].frozen = Some(Vec::new());
            self.refresh_remote(at);
            self.check.pending_actions.set_paused(self.now, &self.remotes[at].name, true);
            let what = RemoteHostEvent::Thaw { boot: self.remotes[at].boot };
            self.schedule(self.now + span, SimEvent::AtRemote { remote: at, what });
        }
    }

    /// Boots and ends guests with the resources that contain them.
    pub(crate) fn watch_guests(&mut self) {
        for at in 0..self.remotes.len() {
            let Some(container) = self.remotes[at].container.clone() else { continue };
            match (self.container_runs(&container), self.remotes[at].power) {
                (true, Power::Off) => self.remote_boot(at),
                (false, Power::On | Power::Booting) => self.remote_off(at),
                _ => {}
            }
        }
    }

    /// Call this when the executor of a remote host has had an input, has ended, hangs or continues.
    fn refresh_remote(&mut self, at: RemoteIx) {
        let host = &mut self.remotes[at];
        let wakes_at = host.executor.as_ref().filter(|_| host.frozen.is_none()).and_then(|e| e.poll_timeout());
        if let Some(before) = std::mem::replace(&mut host.wakes_at, wakes_at) {
            self.remote_index.by_timer.remove(&(before, at));
        }
        self.remote_index.by_timer.extend(wakes_at.map(|due| (due, at)));
    }

    pub(crate) fn remote_wakes_at(&self) -> Option<(Duration, RemoteIx)> {
        self.remote_index.by_timer.first().copied()
    }
}
