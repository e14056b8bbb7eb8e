//! What outlives a node's process on its machine: its guardian, its agents and its record of active resources.

use super::host::Power;
use super::scenario::{ProcessFault, Supervision};
use super::watchdog::Watchdog;
use super::{Builder, Happening, Kind, NodeIx, Simulation};
use agents::executor::KillScope;
use agents::standard::{Call, Exit, RunId};
use harness_node::feeder::Action;
use harness_node::guardian::{Farewell, Guardian, Message, NodeState, Notice, Output, changes_resource};
use std::collections::BTreeMap;
use std::time::Duration;
use totem_core::wire::NodeId;

/// How long a process takes to start.
const LAUNCH: Duration = Duration::from_millis(50);

/// A process id on one machine. None is used twice.
type Pid = u32;

/// The number under which the agents' world knows a run that belongs to no node.
fn run_of(process: Pid) -> RunId {
    RunId((1 << 61) + u64::from(process))
}

/// Something that will happen on a machine, whether its node runs or not.
#[derive(Debug)]
pub(super) enum Supervised {
    WatchdogDue,
    GuardianDue(Pid),
    /// The node has started a guardian.
    GuardianLaunched,
    /// This guardian has started the node.
    NodeLaunched(Pid),
    /// An agent ends that belongs to no node.
    AgentEnds(Pid),
    Notice(Notice),
}

#[derive(Debug, Default)]
pub(super) struct Supervisor {
    pub(super) watchdog: Option<Watchdog>,
    guarded: bool,
    pub(super) starts_fail: bool,
    /// What the present or last node has told since the machine booted.
    told: NodeState,
    /// Each with the time for which its timer is scheduled. One that was replaced stays until its agents have ended.
    guardians: BTreeMap<Pid, (Guardian, Option<Duration>)>,
    /// The guardian of the node that runs.
    connected: Option<Pid>,
    /// Agents of the node that change a resource.
    agents: BTreeMap<RunId, (Pid, Call)>,
    /// Agents of guardians, with the guardian and its number for the run.
    runs: BTreeMap<Pid, (Pid, RunId)>,
    last_pid: Pid,
}

impl Supervision {
    /// The timeout of a node's watchdog. Devices count whole seconds.
    pub(super) fn timeout(&self, node: &str) -> Option<Duration> {
        let (_, timeout) = self.watchdogs.iter().find(|(name, _)| name == node)?;
        Some(Duration::from_secs(timeout.as_secs().max(1)))
    }

    pub(super) fn supervisor(&self, node: &String) -> Supervisor {
        let watchdog = self.timeout(node).map(Watchdog::new);
        Supervisor { watchdog, guarded: self.guardians.contains(node), ..Supervisor::default() }
    }
}

impl Builder {
    /// Gives nodes guardians and watchdogs. By default they have neither.
    #[must_use]
    pub fn supervision(mut self, supervision: Supervision) -> Self {
        self.supervision = supervision;
        self
    }
}

impl Supervisor {
    fn next_pid(&mut self) -> Pid {
        self.last_pid += 1;
        self.last_pid
    }

    pub(super) fn kill_guardians(&mut self) {
        self.guardians.clear();
        self.connected = None;
    }

    pub(super) fn power_off(&mut self) {
        self.kill_guardians();
        self.watchdog.iter_mut().for_each(Watchdog::disarm);
        (self.told, self.agents, self.runs) = Default::default();
    }
}

impl Simulation {
    pub(super) fn schedule_supervised(&mut self, time: Duration, node: NodeIx, what: Supervised) {
        self.schedule(time, Happening::Supervised { node, what });
    }

    pub(super) fn supervised(&mut self, at: NodeIx, what: Supervised) {
        match what {
            Supervised::Notice(_) | Supervised::GuardianLaunched if self.hosts[at].paused.is_some() => {
                self.postpone(at, Happening::Supervised { node: at, what });
            }
            Supervised::Notice(notice) => self.with_services(at, |services, now| services.handle_notice(now, notice)),
            Supervised::WatchdogDue => self.watchdog_due(at),
            Supervised::GuardianDue(guardian) => self.with_guardian(at, guardian, Guardian::handle_timeout),
            Supervised::GuardianLaunched => self.launch_guardian(at),
            Supervised::NodeLaunched(guardian) => self.launch_node(at, guardian),
            Supervised::AgentEnds(process) => {
                if let Some(ended) = self.world.finish(self.now, &self.hosts[at].name, run_of(process)) {
                    self.process_ended(at, process, ended.exit);
                    ended.effects.into_iter().for_each(|effect| self.effect(at, effect));
                }
            }
        }
    }

    pub(super) fn process_fault(&mut self, at: NodeIx, fault: ProcessFault) {
        match fault {
            ProcessFault::KillNode => self.end_software(at),
            ProcessFault::KillGuardian => {
                self.hosts[at].supervisor.kill_guardians();
                self.schedule_supervised(self.now + LAUNCH, at, Supervised::GuardianLaunched);
            }
            ProcessFault::StartsFail => self.hosts[at].supervisor.starts_fail = true,
            ProcessFault::StartsWork => self.hosts[at].supervisor.starts_fail = false,
            ProcessFault::Reset if matches!(self.hosts[at].power, Power::Off | Power::Booting) => {}
            ProcessFault::Reset => {
                self.power_off(at);
                self.boot(at);
            }
        }
    }

    // --- the node ----------------------------------------------------------------------------------------------------

    /// A node has started, and finds what the last one has left.
    pub(super) fn supervise(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        let supervisor = &mut host.supervisor;
        let Some(node) = host.node.as_mut().filter(|_| supervisor.guarded || supervisor.watchdog.is_some()) else {
            return;
        };
        node.parts().1.supervise(&std::mem::take(&mut supervisor.told), true);
        let others = supervisor.guardians.keys().copied().filter(|guardian| Some(*guardian) != supervisor.connected);
        for guardian in others.collect::<Vec<_>>() {
            self.with_guardian(at, guardian, Guardian::handle_replacement);
        }
        self.open_watchdog(at);
        self.launch_guardian(at);
    }

    pub(super) fn tell_guardian(&mut self, at: NodeIx, message: Message) {
        let host = &mut self.hosts[at];
        host.supervisor.told.apply(message.clone());
        match message {
            Message::Ends(Farewell::Left) => host.supervisor.told = NodeState::default(),
            Message::Ends(Farewell::StaysDown) if host.supervisor.guarded => {
                let notice = host.node.as_mut().and_then(|node| node.parts().1.last_notice());
                notice.iter().for_each(|notice| self.send_notice(at, notice));
            }
            _ => {}
        }
        if let Some(guardian) = self.hosts[at].supervisor.connected {
            self.with_guardian(at, guardian, |guardian, now| guardian.handle_message(now, message));
        }
    }

    pub(super) fn node_runs_agent(&mut self, at: NodeIx, call: &Call) {
        let supervisor = &mut self.hosts[at].supervisor;
        if supervisor.guarded && changes_resource(call) {
            let process = supervisor.next_pid();
            supervisor.agents.insert(call.run, (process, call.clone()));
            self.tell_guardian(at, Message::AgentStarted { run: call.run, process, timeout_ms: call.timeout_ms });
        }
    }

    pub(super) fn agent_of_node_ended(&mut self, at: NodeIx, run: RunId) {
        if self.hosts[at].supervisor.agents.remove(&run).is_some() {
            self.tell_guardian(at, Message::AgentEnded(run));
        }
    }

    /// The node is about to end with this exit code.
    pub(super) fn node_exits(&mut self, at: NodeIx, code: u8) {
        let host = &mut self.hosts[at];
        if let (Some(watchdog), Some(node)) = (&mut host.supervisor.watchdog, &mut host.node)
            && node.parts().1.may_disarm_watchdog(code)
        {
            watchdog.disarm();
        }
    }

    /// The node's process has ended. Under a guardian its agents go on, and take their whole time once more.
    pub(super) fn node_ended(&mut self, at: NodeIx) {
        self.use_watchdog(at, Action::Abandon);
        let agents = std::mem::take(&mut self.hosts[at].supervisor.agents);
        let Some(guardian) = self.hosts[at].supervisor.connected.take() else { return };
        for (process, call) in agents.into_values() {
            self.world.release(&self.hosts[at].name, call.run);
            self.start_process(at, process, call);
        }
        self.with_guardian(at, guardian, Guardian::handle_node_end);
    }

    fn launch_node(&mut self, at: NodeIx, guardian: Pid) {
        let host = &mut self.hosts[at];
        if host.power == Power::Ended && host.supervisor.guardians.contains_key(&guardian) {
            host.supervisor.connected = Some(guardian);
            self.boot(at);
            if self.hosts[at].node.is_none() {
                self.node_ended(at);
            }
        }
    }

    // --- the guardian ------------------------------------------------------------------------------------------------

    fn launch_guardian(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        if host.node.is_none() || !host.supervisor.guarded || host.supervisor.connected.is_some() {
            return;
        }
        let process = host.supervisor.next_pid();
        let guardian = Guardian::new(process.into(), host.epoch(), host.clock.local(self.now));
        host.supervisor.guardians.insert(process, (guardian, None));
        host.supervisor.connected = Some(process);
        for message in host.supervisor.told.replay() {
            self.with_guardian(at, process, |guardian, now| guardian.handle_message(now, message));
        }
    }

    fn with_guardian(&mut self, at: NodeIx, process: Pid, input: impl FnOnce(&mut Guardian, Duration)) {
        let host = &mut self.hosts[at];
        let Some((guardian, scheduled)) = host.supervisor.guardians.get_mut(&process) else { return };
        input(guardian, host.clock.local(self.now));
        let outputs: Vec<Output> = std::iter::from_fn(|| guardian.poll_output()).collect();
        let due = guardian.poll_timeout().map(|local| host.clock.virtual_time(local));
        if let (true, Some(due)) = (std::mem::replace(scheduled, due) != due, due) {
            self.schedule_supervised(due, at, Supervised::GuardianDue(process));
        }
        outputs.into_iter().for_each(|output| self.guardian_output(at, process, output));
    }

    fn guardian_output(&mut self, at: NodeIx, guardian: Pid, output: Output) {
        let supervisor = &mut self.hosts[at].supervisor;
        match output {
            Output::StartNode => self.schedule_supervised(self.now + LAUNCH, at, Supervised::NodeLaunched(guardian)),
            Output::Run(call) => {
                let process = supervisor.next_pid();
                supervisor.runs.insert(process, (guardian, call.run));
                self.start_process(at, process, call);
            }
            Output::Kill(run, scope) => {
                let found = supervisor.runs.iter().find(|(_, it)| **it == (guardian, run)).map(|(process, _)| *process);
                found.into_iter().for_each(|process| self.kill_process(at, process, scope));
            }
            Output::KillOrphan(process) => self.kill_process(at, process, KillScope::Group),
            Output::Send(notice) => self.send_notice(at, &notice),
            Output::ClosePorts => self.close_ports(at),
            Output::HandOverPorts => {}
            Output::Log(text) => self.note(Some(at), Kind::Fault, format!("guardian: {text}")),
            Output::End => _ = supervisor.guardians.remove(&guardian),
            output => panic!("the simulator cannot carry out {output:?}"),
        }
    }

    fn send_notice(&mut self, from: NodeIx, notice: &Notice) {
        for to in 0..self.hosts.len() {
            for link in 0..self.network.links() {
                for delay in self.network.route(from, to, link, &mut self.rng).into_iter().flatten() {
                    self.schedule_supervised(self.now + delay, to, Supervised::Notice(notice.clone()));
                }
            }
        }
    }

    fn close_ports(&mut self, at: NodeIx) {
        let id = NodeId(self.hosts[at].config.id);
        for other in (0..self.hosts.len()).filter(|other| *other != at) {
            if self.hosts[other].paused.is_none() && self.network.connects(at, other) {
                self.with_ring(other, |ring, now| ring.member().handle_hang_up(now, id));
            }
        }
    }

    // --- agents that belong to no node -------------------------------------------------------------------------------

    fn start_process(&mut self, at: NodeIx, process: Pid, call: Call) {
        let call = Call { run: run_of(process), ..call };
        if let Some(ends) = self.world.start(self.now, &self.hosts[at].name, &call, &mut self.rng).ends {
            self.schedule_supervised(ends, at, Supervised::AgentEnds(process));
        }
    }

    fn kill_process(&mut self, at: NodeIx, process: Pid, scope: KillScope) {
        if let Some(exit) = self.world.kill(self.now, &self.hosts[at].name, run_of(process), scope) {
            self.process_ended(at, process, exit);
        }
    }

    fn process_ended(&mut self, at: NodeIx, process: Pid, exit: Exit) {
        self.watch_resources();
        let supervisor = &mut self.hosts[at].supervisor;
        if let Some((guardian, run)) = supervisor.runs.remove(&process) {
            return self.with_guardian(at, guardian, |guardian, now| guardian.handle_exit(now, run, exit));
        }
        for guardian in supervisor.guardians.keys().copied().collect::<Vec<_>>() {
            self.with_guardian(at, guardian, |guardian, now| guardian.handle_orphan_end(now, process));
        }
    }
}
