//! Restarts of the test's programs: in rolling deploys, and after injected faults.

use super::Running;
use crate::scenario::Event;
use crate::world::host::Power;
use crate::{Builder, NodeIx, SimEvent, Simulation};
use std::time::Duration;

/// From one node of a deploy to the next.
const INTERVAL: Duration = Duration::from_secs(4);
/// From the end of the old process to the start of the new one.
const DOWNTIME: Duration = Duration::from_millis(500);

/// The versions, by the time at which their deploy begins.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deploys(Vec<(Duration, u32)>);

impl Deploys {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The versions that a node can have.
    pub(super) fn versions(&self) -> impl Iterator<Item = u32> {
        self.0.iter().map(|(_, version)| *version).chain([self.version(0, Duration::ZERO)])
    }

    /// When each deploy reaches a node.
    fn of(&self, node: NodeIx) -> impl Iterator<Item = (Duration, u32)> {
        let delay = move |time: Duration| if time.is_zero() { time } else { time + INTERVAL * node as u32 };
        self.0.iter().map(move |&(time, version)| (delay(time), version))
    }

    /// The version that a node has installed.
    pub(super) fn version(&self, node: NodeIx, now: Duration) -> u32 {
        self.of(node).take_while(|(time, _)| *time <= now).last().map_or(0, |(_, version)| version)
    }

    /// How many of the nodes have another version installed than this one.
    pub(super) fn others(&self, node: NodeIx, nodes: usize, now: Duration) -> usize {
        let version = self.version(node, now);
        (0..nodes).filter(|&other| self.version(other, now) != version).count()
    }

    /// When the last of so many nodes gets its last version.
    pub(crate) fn end(&self, nodes: usize) -> Option<Duration> {
        self.of(nodes.saturating_sub(1)).last().map(|(time, _)| time)
    }
}

impl Builder {
    /// Begins a rolling deploy of the [programs](Self::program) at this time. Every four seconds the next node shuts
    /// its process down cleanly, and starts it with this version. A deploy of an earlier version is a rollback.
    ///
    /// A program finds its version in [`Place::version`](crate::Place::version), and its fleet has it as
    /// [`Config::state_version`](harness_fleet::Config::state_version) unless the test has a
    /// [`config`](Self::config). All nodes begin with version 0, or with that of a deploy at time zero. The test must
    /// describe no cluster.
    #[must_use]
    pub fn deploy(mut self, time: Duration, version: u32) -> Self {
        let deploys = &mut self.programs.deploys.0;
        deploys.insert(deploys.partition_point(|(earlier, _)| *earlier <= time), (time, version));
        self
    }
}

impl Simulation {
    pub(crate) fn schedule_deploys(&mut self) {
        for node in 0..self.hosts.len() {
            for (time, _) in Vec::from_iter(self.programs.described.deploys.of(node)) {
                self.schedule(time, SimEvent::Supervise { node });
            }
        }
    }

    /// Starts a process whose time has come, or restarts it if another version is installed. One that is paused is
    /// restarted when it resumes.
    pub(crate) fn supervise_programs(&mut self, at: NodeIx) {
        if self.programs.nodes.get_mut(at).and_then(|node| node.starts_at.take_if(|time| *time <= self.now)).is_some() {
            self.boot(at);
        }
        let installed = self.programs.described.deploys.version(at, self.now);
        let process = self.programs.nodes.get(at).and_then(|node| node.process.as_ref());
        if process.is_none_or(|process| process.version == installed) {
            return;
        }
        if self.hosts[at].paused.is_some() {
            return self.schedule(self.now + DOWNTIME, SimEvent::Supervise { node: at });
        }
        self.note(Some(at), crate::Kind::Fault, format!("shuts down for version {installed}"));
        self.restart_process(at, DOWNTIME);
    }

    /// Shuts a process down cleanly, and starts it again so long after its end.
    pub(super) fn restart_process(&mut self, at: NodeIx, downtime: Duration) {
        if self.hosts[at].power == Power::On {
            self.programs.nodes[at].restarts_after = Some(downtime);
            self.handle_program_event(at, self.hosts[at].boot, Running::Stops);
        }
    }

    /// Starts a process that has ended, unless an event of the test ends it meanwhile.
    pub(super) fn start_after(&mut self, at: NodeIx, delay: Duration) {
        self.programs.nodes[at].starts_at = Some(self.now + delay);
        self.schedule(self.now + delay, SimEvent::Supervise { node: at });
    }

    /// An event of the test comes next.
    pub(crate) fn cancel_restart(&mut self, event: &Event) {
        if let Event::Crash(name) | Event::Die(name) | Event::Stop(name) = event
            && let Some(node) = self.index(name).and_then(|at| self.programs.nodes.get_mut(at))
        {
            (node.restarts_after, node.starts_at) = (None, None);
        }
    }
}
