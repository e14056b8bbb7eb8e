//! The state machine of the supervisor.

use super::notice::INTERVAL;
use super::stop::StopPlan;
use super::{ExitReason, Message, NodeState, Notice};
use crate::inventory::{Observation, timeout_ms};
use agents::executor::{self, Executor, KillScope, Operation, Report};
use agents::standard::{Call, Exit, RunId};
use harness_ownership::Outcome;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The delay before the first restart or notice. If all processes of the machine are being terminated, the supervisor
/// is terminated within this time, too.
const INITIAL_DELAY: Duration = Duration::from_millis(200);
/// How long resources may run without their node.
const GRACE_PERIOD: Duration = Duration::from_secs(2);
/// The longest wait between attempts to start the node. Each wait is twice as long as the one before.
const MAX_BACKOFF: Duration = Duration::from_secs(5);
/// How many attempts in a row may fail before the supervisor gives up.
pub(super) const MAX_ATTEMPTS: u32 = 10;
/// A node that exits within this time counts as a failed attempt.
const MIN_UPTIME: Duration = Duration::from_secs(10);
/// How often resources that were not stopped are probed. An administrator may stop them by hand.
const PROBE_INTERVAL: Duration = Duration::from_secs(10);

/// What the driver of a supervisor has to do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Output {
    /// Start the node. If that fails, call [`Supervisor::handle_node_end`].
    StartNode,
    /// Run an agent; its end goes to [`Supervisor::handle_exit`].
    Run(Call),
    /// Kill that agent.
    Kill(RunId, KillScope),
    /// Kill the process group of an [orphan](Supervisor::orphans).
    KillOrphan(u32),
    /// Send this to all nodes.
    Send(Notice),
    /// Close the node's sockets, so that the others need not wait for its token.
    ClosePorts,
    /// Keep them until another process of the node has had time to open its own.
    HandOverPorts,
    /// A line for the administrator.
    Log(String),
    /// There is nothing left to supervise.
    End,
}

/// Who is responsible for the resources.
#[derive(Clone, Debug)]
enum Phase {
    /// The node, since this time.
    Managed(Duration),
    /// Nobody. They are stopped at this time.
    Orphaned(Duration),
    Stopping(StopPlan),
    /// Those that were not stopped are probed at this time.
    Watching(Duration),
    /// Not this supervisor any more. It ends after the last agent.
    Draining,
    Ended,
}

/// The supervisor of one node.
#[derive(Clone, Debug)]
pub struct Supervisor {
    id: u64,
    /// Calendar time at the origin of `now`.
    epoch: Duration,
    node: NodeState,
    phase: Phase,
    /// When the last node that has served ended.
    orphaned_at: Duration,
    start_at: Option<Duration>,
    attempts: u32,
    given_up: bool,
    /// Agents of a node that has ended, by process id, with their deadlines.
    orphans: BTreeMap<u32, Duration>,
    executor: Executor,
    /// How many stops and demotions, and how many probes, have not ended.
    changes: usize,
    probes: usize,
    notice_at: Option<Duration>,
    sequence: u64,
    /// Whether the last notice has named resources.
    announced: bool,
    outputs: VecDeque<Output>,
}

impl Supervisor {
    /// A supervisor whose node runs. `id` is random; `epoch` is the calendar time at the origin of `now`, since 1970.
    pub fn new(id: u64, epoch: Duration, now: Duration) -> Supervisor {
        Supervisor {
            id,
            epoch,
            node: NodeState::default(),
            phase: Phase::Managed(now),
            orphaned_at: now,
            start_at: None,
            attempts: 0,
            given_up: false,
            orphans: BTreeMap::new(),
            executor: Executor::new(executor::Options::default()),
            changes: 0,
            probes: 0,
            notice_at: None,
            sequence: 0,
            announced: false,
            outputs: VecDeque::new(),
        }
    }

    /// The node has sent a message.
    pub fn handle_message(&mut self, now: Duration, message: Message) {
        match message {
            Message::Serving => self.phase = Phase::Managed(now),
            Message::Ends(ExitReason::StaysDown) => (self.node.joined, self.notice_at) = (false, Some(now)),
            _ => {}
        }
        self.node.apply(message);
        self.handle_timeout(now);
    }

    /// The node's process has ended, or could not be started.
    pub fn handle_node_end(&mut self, now: Duration) {
        // Agents outlive the node and may still activate a resource. Their start times are unknown here, so each gets
        // its full timeout.
        for (process, timeout_ms) in std::mem::take(&mut self.node.agents).into_values() {
            self.orphans.insert(process, now.saturating_add(Duration::from_millis(timeout_ms)));
        }
        self.node.joined = false;
        if matches!(self.phase, Phase::Managed(_)) {
            self.orphaned_at = now;
        }
        match self.node.exit_reason {
            Some(ExitReason::Left) => {
                self.node.resources.clear();
                self.orphans.clear();
                self.phase = Phase::Draining;
            }
            Some(ExitReason::Replaced) => self.phase = Phase::Draining,
            Some(ExitReason::StaysDown) => (self.phase, self.given_up) = (Phase::Orphaned(now), true),
            None => self.restart_later(now),
        }
        self.handle_timeout(now);
    }

    /// Another process has started the node while it was down. The new node has its own supervisor.
    pub fn handle_replacement(&mut self, now: Duration) {
        (self.node.exit_reason, self.start_at) = (Some(ExitReason::Replaced), None);
        self.handle_node_end(now);
    }

    /// Process ids of agents that have outlived their node. The driver watches them.
    pub fn orphans(&self) -> Vec<u32> {
        self.orphans.keys().copied().collect()
    }

    /// One of them has ended.
    pub fn handle_orphan_end(&mut self, now: Duration, process: u32) {
        self.orphans.remove(&process);
        self.handle_timeout(now);
    }

    /// An agent of [`Output::Run`] has ended.
    pub fn handle_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        self.executor.handle_exit(now, run, exit);
        self.handle_timeout(now);
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        if matches!(self.phase, Phase::Ended) {
            return;
        }
        let late = self.orphans.iter().filter(|(_, deadline)| **deadline <= now);
        self.outputs.extend(late.map(|(process, _)| Output::KillOrphan(*process)));
        self.orphans.retain(|_, deadline| *deadline > now);
        self.executor.handle_timeout(now);
        self.drain_executor(now);
        // Before the restart below: stops that begin here hold it back, or the new node would probe resources that are
        // about to stop.
        self.advance(now);
        self.drain_executor(now);
        if self.start_due().is_some_and(|at| at <= now) {
            self.start_at = None;
            self.outputs.push_back(Output::StartNode);
        }
        self.announce(now);
        self.end_if_done();
    }

    /// The next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`Supervisor::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let timers = [self.start_due(), self.phase_due(), self.notice_at, self.executor.poll_timeout()];
        let first = timers.into_iter().flatten().chain(self.orphans.values().copied()).min();
        first.filter(|_| !matches!(self.phase, Phase::Ended))
    }

    fn is_busy(&self) -> bool {
        self.changes > 0 || !self.orphans.is_empty()
    }

    /// A node is not started in the middle of a stop.
    fn start_due(&self) -> Option<Duration> {
        self.start_at.filter(|_| self.changes == 0)
    }

    fn phase_due(&self) -> Option<Duration> {
        match self.phase {
            // A start that is still running could undo the stop.
            Phase::Orphaned(at) if !self.is_busy() => Some(at),
            Phase::Watching(at) if self.probes == 0 && !self.node.resources.is_empty() => Some(at),
            _ => None,
        }
    }

    fn restart_later(&mut self, now: Duration) {
        self.attempts += 1;
        // Only the end of a serving node starts the grace period. Failed restarts must not extend it.
        if let Phase::Managed(since) = self.phase {
            self.phase = Phase::Orphaned(now + GRACE_PERIOD);
            if now >= since + MIN_UPTIME {
                self.attempts = 0;
            }
        }
        self.given_up = self.attempts > MAX_ATTEMPTS;
        if !self.given_up {
            self.start_at = Some(now + MAX_BACKOFF.min(INITIAL_DELAY * (1 << self.attempts.saturating_sub(1))));
            return self.log("the node's process has ended: it is started again".to_owned());
        }
        self.log("the node's process has ended too often, and is not started again".to_owned());
        if matches!(self.phase, Phase::Watching(_)) {
            self.outputs.push_back(Output::ClosePorts);
        }
    }

    fn advance(&mut self, now: Duration) {
        if self.phase_due().is_some_and(|at| at <= now) {
            self.phase = match self.phase {
                Phase::Orphaned(_) => Phase::Stopping(self.plan(now)),
                _ => {
                    let probes = self.node.resources().map(|(name, resource)| resource.operation(&name, "monitor"));
                    let probes = probes.collect();
                    self.probes += self.request(now, probes);
                    Phase::Watching(now + PROBE_INTERVAL)
                }
            };
        }
        let Phase::Stopping(plan) = &mut self.phase else { return };
        let ready = plan.ready(&self.node.resources);
        self.changes += self.request(now, ready);
        if self.changes > 0 {
            return;
        }
        self.phase = Phase::Watching(now + PROBE_INTERVAL);
        let left = self.node.resources.keys().cloned().collect::<Vec<_>>().join(", ");
        if !left.is_empty() {
            self.log(format!("still active here, because unmanaged, blocked or migrating: {left}"));
        }
        // Closed ports let the others recover at once, so they stay open while resources are active and the node may
        // return. The notices continue in either case.
        if left.is_empty() || self.given_up {
            self.outputs.push_back(Output::ClosePorts);
        }
    }

    fn plan(&mut self, now: Duration) -> StopPlan {
        if self.node.resources.is_empty() {
            return StopPlan::default();
        }
        let plan = |configuration| StopPlan::new(configuration, &self.node.resources, self.epoch + now);
        let plan = self.node.configuration.as_ref().and_then(plan);
        let text = match plan {
            Some(_) => "stopping the managed resources that still run here, so that other nodes can start them",
            None => "the resources that still run here cannot be stopped, because the configuration is invalid",
        };
        self.log(text.to_owned());
        plan.unwrap_or_default()
    }

    /// Returns how many operations the executor has accepted.
    fn request(&mut self, now: Duration, operations: Vec<Operation>) -> usize {
        let mut accepted = 0;
        for operation in operations {
            match self.executor.request(now, operation) {
                Ok(_) => accepted += 1,
                Err(error) => self.log(error.to_string()),
            }
        }
        accepted
    }

    fn drain_executor(&mut self, now: Duration) {
        while let Some(output) = self.executor.poll_output() {
            match output {
                executor::Output::Spawn(call) => self.outputs.push_back(Output::Run(call)),
                executor::Output::Kill { run, scope } => self.outputs.push_back(Output::Kill(run, scope)),
                executor::Output::WillNotDie { key, .. } => self.log(format!("{key} will not die")),
                executor::Output::Finished(report) => self.finished(now, &report),
                _ => {}
            }
        }
    }

    fn finished(&mut self, now: Duration, report: &Report) {
        let is_probe = report.action == "monitor";
        let count = if is_probe { &mut self.probes } else { &mut self.changes };
        *count = count.saturating_sub(1);
        let Some(seen) = Observation::of(report) else { return };
        let incoming = self.node.resources.get_mut(&report.resource).filter(|it| it.incoming);
        // A migration can arrive until its timeout, even after a stop.
        let limit = incoming.as_ref().map(|it| timeout_ms(&it.parameters).saturating_add(report.exec_time_ms));
        let may_arrive = limit.is_some_and(|ms| now.saturating_sub(self.orphaned_at) < Duration::from_millis(ms));
        if let Some(arrived) =
            incoming.filter(|_| seen.finds_it_running() && !matches!(self.phase, Phase::Managed(_) | Phase::Draining))
        {
            (arrived.incoming, self.phase) = (false, Phase::Orphaned(now));
        }
        let inactive = seen.outcome() == Outcome::Stopped && !may_arrive;
        if inactive {
            self.log(format!("{} stopped", report.resource));
        } else if !is_probe {
            self.log(report.to_string());
        }
        match &mut self.phase {
            Phase::Stopping(plan) => plan.ended(report),
            Phase::Watching(_) => {}
            // A node has been back since this began, and may have started the resource again.
            _ => return,
        }
        if inactive {
            self.node.resources.remove(&report.resource);
        }
    }

    /// Repeats the notice as long as the cluster may not know what is active here, and then withdraws it.
    fn announce(&mut self, now: Duration) {
        let busy = self.is_busy();
        if self.node.resources.is_empty() || (self.node.joined && !busy) {
            self.notice_at = None;
            if self.announced {
                self.send(false);
            }
        } else if *self.notice_at.get_or_insert(if busy { now } else { now + INITIAL_DELAY }) <= now {
            self.notice_at = Some(now + INTERVAL);
            self.send(true);
        }
    }

    fn send(&mut self, active: bool) {
        let Some(configuration) = self.node.configuration.as_ref().filter(|it| !it.beside_pacemaker) else { return };
        (self.announced, self.sequence) = (active, self.sequence + 1);
        let resources = if active { &self.node.resources } else { &BTreeMap::new() };
        let mut notice = Notice::new(configuration.id, self.id, self.sequence, resources);
        notice.busy = self.is_busy();
        self.outputs.push_back(Output::Send(notice));
    }

    fn end_if_done(&mut self) {
        match self.phase {
            Phase::Draining if !self.is_busy() => {}
            Phase::Watching(_) if self.given_up && self.node.resources.is_empty() => {}
            _ => return,
        }
        if self.announced {
            // Probes need not wait any more. The lease lasts until the next supervisor sends its own notices.
            self.send(true);
        }
        if self.node.exit_reason == Some(ExitReason::Replaced) {
            self.outputs.push_back(Output::HandOverPorts);
        }
        self.phase = Phase::Ended;
        self.outputs.push_back(Output::End);
    }

    fn log(&mut self, text: String) {
        self.outputs.push_back(Output::Log(text));
    }
}
