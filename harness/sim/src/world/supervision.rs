//! What outlives a node's process on its machine: its supervisor, its agents and its record of active resources.

use crate::scenario::{ProcessFault, Step, Supervision};
use crate::world::driver::Input;
use crate::world::host::Power;
use crate::world::remote::{RemoteHostEvent, RemoteIx};
use crate::world::sbd::Sbd;
use crate::world::watchdog::{Watchdog, whole_seconds};
use crate::{Builder, Kind, NodeIx, SimEvent, Simulation};
use agents::executor::{KillScope, Orphan};
use agents::model::World;
use agents::standard::{Call, Exit, RunId};
use harness_node::feeder::Action;
use harness_node::supervisor::{ExitReason, Message, NodeState, Notice, Output, Supervisor, changes_resource};
use std::collections::BTreeMap;
use std::time::Duration;
use totem_core::wire::NodeId;

/// How long a process takes to start.
const LAUNCH: Duration = Duration::from_millis(50);

/// A process id on one machine. None is used twice.
pub(crate) type Pid = u32;

/// The number under which the agents' world knows a run that belongs to no node.
fn run_of(process: Pid) -> RunId {
    RunId((1 << 61) + u64::from(process))
}

/// Something that will happen on a machine, whether its node runs or not.
#[derive(Clone, Debug)]
pub(crate) enum ProcessEvent {
    WatchdogDue,
    SbdDue,
    /// A machine whose watchdog has paused should have been reset by now.
    GraceEnds,
    /// The node reads `corosync.conf` again.
    Reload,
    SupervisorDue(Pid),
    /// The node has started a supervisor.
    SupervisorLaunched,
    /// This supervisor has started the node.
    NodeLaunched(Pid),
    /// An agent ends that belongs to no node.
    AgentEnds(Pid),
    /// The node kills an agent that it has adopted.
    Kill(Pid, KillScope),
    /// The node sees that such an agent has ended.
    AdoptedEnded(Pid),
    Notice(Notice),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Processes {
    /// The watchdog of the current or last node.
    pub(crate) watchdog: Option<Watchdog>,
    /// When the watchdog resets the machine, if its timer runs.
    pub(super) reset_at: Option<Duration>,
    /// See [`Simulation::is_excused`].
    pub(super) excused_until: Duration,
    pub(super) sbd: Option<Sbd>,
    supervised: bool,
    pub(crate) starts_fail: bool,
    /// The state that the current or last node has reported since the machine booted.
    pub(super) node_state: NodeState,
    /// Each with the time for which its timer is scheduled. One that was replaced stays until its agents have ended.
    supervisors: BTreeMap<Pid, (Supervisor, Option<Duration>)>,
    /// The supervisor of the node that runs.
    connected: Option<Pid>,
    /// Agents of the node that change a resource.
    agents: BTreeMap<RunId, Pid>,
    /// Agents of supervisors, with the supervisor and its number for the run.
    runs: BTreeMap<Pid, (Pid, RunId)>,
    /// Agents that the running executor has adopted, with its number for the run.
    adopted: BTreeMap<Pid, RunId>,
    last_pid: Pid,
    /// Whether a node has run since the machine booted.
    has_run: bool,
}

impl Supervision {
    /// The timeout of a node's watchdog at its first start.
    pub(crate) fn timeout(&self, node: &str) -> Option<Duration> {
        let (_, timeout) = self.watchdogs.iter().find(|(name, _)| name == node)?;
        Some(whole_seconds(*timeout))
    }

    pub(crate) fn processes(&self, node: &String) -> Processes {
        Processes { supervised: self.supervisors.contains(node), ..Processes::default() }
    }
}

impl Builder {
    /// Gives nodes supervisors and watchdogs. By default they have neither.
    #[must_use]
    pub fn supervision(mut self, supervision: Supervision) -> Self {
        self.script.supervision = supervision;
        self
    }
}

impl Processes {
    fn next_pid(&mut self) -> Pid {
        self.last_pid += 1;
        self.last_pid
    }

    /// A new executor finds the agents that belong to no node.
    fn adopt(&mut self, world: &World, machine: &str, mut adopt: impl FnMut(&Orphan) -> RunId) {
        let adopted = world.runs_on(machine).filter(|call| changes_resource(call)).filter_map(|call| {
            let process = Pid::try_from(call.run.0.checked_sub(run_of(0).0)?).ok()?;
            Some((process, adopt(&Orphan::new(&call.resource, call.timeout_ms, Some(process)))))
        });
        self.adopted = adopted.collect();
    }

    /// The number under which the agents' world knows a run of the executor.
    pub(crate) fn run_in_world(&self, run: RunId) -> RunId {
        self.adopted.iter().find(|(_, it)| **it == run).map_or(run, |(process, _)| run_of(*process))
    }

    pub(crate) fn kill_supervisors(&mut self) {
        self.supervisors.clear();
        self.connected = None;
    }

    pub(crate) fn power_off(&mut self) {
        self.kill_supervisors();
        self.disarm_watchdog();
        (self.sbd, self.excused_until) = Default::default();
        (self.node_state, self.agents, self.runs, self.adopted, self.has_run) = Default::default();
    }
}

impl Simulation {
    pub(crate) fn schedule_process_event(&mut self, time: Duration, node: NodeIx, what: ProcessEvent) {
        self.schedule(time, SimEvent::ProcessEvent { node, what });
    }

    pub(crate) fn process_event(&mut self, at: NodeIx, what: ProcessEvent) {
        match what {
            ProcessEvent::Notice(_) | ProcessEvent::SupervisorLaunched | ProcessEvent::Reload
                if self.hosts[at].paused.is_some() =>
            {
                self.postpone(at, SimEvent::ProcessEvent { node: at, what });
            }
            ProcessEvent::Notice(notice) => self.with_services(at, |services, now| services.handle_notice(now, notice)),
            ProcessEvent::WatchdogDue => self.watchdog_due(at),
            ProcessEvent::SbdDue => self.sbd_due(at),
            ProcessEvent::GraceEnds => self.compare_instances(),
            ProcessEvent::Reload => self.reload(at, false),
            ProcessEvent::SupervisorDue(supervisor) => self.with_supervisor(at, supervisor, Supervisor::handle_timeout),
            ProcessEvent::SupervisorLaunched => self.launch_supervisor(at),
            ProcessEvent::NodeLaunched(supervisor) => self.launch_node(at, supervisor),
            ProcessEvent::Kill(process, scope) => self.kill_process(at, process, scope),
            ProcessEvent::AdoptedEnded(process) => {
                if let Some(run) = self.hosts[at].processes.adopted.remove(&process) {
                    self.reach(at, Input::Exit(run, Exit::killed()));
                }
            }
            ProcessEvent::AgentEnds(process) => {
                if let Some(ended) = self.world.finish(self.now, &self.hosts[at].name, run_of(process)) {
                    self.process_ended(at, process, ended.exit);
                    ended.effects.into_iter().for_each(|effect| self.effect(at, effect));
                }
            }
        }
    }

    pub(crate) fn process_fault(&mut self, at: NodeIx, fault: ProcessFault) {
        match fault {
            ProcessFault::KillNode => self.end_software(at),
            ProcessFault::KillSupervisor => {
                self.hosts[at].processes.kill_supervisors();
                self.schedule_process_event(self.now + LAUNCH, at, ProcessEvent::SupervisorLaunched);
            }
            ProcessFault::StartsFail => self.hosts[at].processes.starts_fail = true,
            ProcessFault::StartsWork => self.hosts[at].processes.starts_fail = false,
            ProcessFault::Watchdog(timeout) => self.hosts[at].config.watchdog = timeout.map(whole_seconds),
            ProcessFault::Lag { by, span } => self.lag(at, by, span),
            ProcessFault::Reset if matches!(self.hosts[at].power, Power::Off | Power::Booting) => {}
            ProcessFault::Reset => {
                self.power_off(at);
                self.boot(at);
            }
        }
    }

    // --- the node ----------------------------------------------------------------------------------------------------

    /// A node has started, and finds what the last one has left.
    pub(crate) fn supervise(&mut self, at: NodeIx) {
        self.begin_supervision(at);
        let host = &mut self.hosts[at];
        let (Some(node), now) = (&mut host.node, host.clock.local(self.now)) else { return };
        host.processes.adopt(&self.world, &host.name, |orphan| node.parts().1.adopt(now, orphan));
        self.expect_delays(&self.hosts[at].name.clone());
    }

    /// `metronome node` always records its active resources. A simulated node does so if anything relies on that.
    fn has_record(&self, at: NodeIx) -> bool {
        let (script, host) = (&self.builder.script, &self.hosts[at]);
        let changes_watchdog = |step: &Step| matches!(step, Step::Process(_, ProcessFault::Watchdog(_)));
        self.is_detailed()
            || host.config.watchdog.is_some()
            || host.processes.watchdog.is_some()
            || script.supervision.nodes().any(|name| *name == host.name)
            || script.steps.iter().any(|step| changes_watchdog(&step.what))
    }

    fn begin_supervision(&mut self, at: NodeIx) {
        let has_record = self.has_record(at);
        let host = &mut self.hosts[at];
        let processes = &mut host.processes;
        if !std::mem::replace(&mut processes.has_run, true) {
            host.node.iter_mut().for_each(|node| node.parts().1.note_inheritance_complete());
        }
        let Some(node) = host.node.as_mut().filter(|_| has_record) else { return };
        node.parts().1.supervise(&std::mem::take(&mut processes.node_state), true);
        let others =
            processes.supervisors.keys().copied().filter(|supervisor| Some(*supervisor) != processes.connected);
        for supervisor in others.collect::<Vec<_>>() {
            self.with_supervisor(at, supervisor, Supervisor::handle_replacement);
        }
        self.open_watchdog(at);
        self.start_sbd(at);
        self.launch_supervisor(at);
    }

    pub(crate) fn send_to_supervisor(&mut self, at: NodeIx, message: Message) {
        let host = &mut self.hosts[at];
        host.processes.node_state.apply(message.clone());
        match message {
            Message::Ends(ExitReason::Left) => {
                let left = std::mem::take(&mut host.processes.node_state);
                left.resources().for_each(|(name, it)| host.processes.node_state.apply(Message::Active(name, it)));
            }
            Message::Ends(ExitReason::StaysDown) if host.processes.supervised => {
                let notice = host.node.as_mut().and_then(|node| node.parts().1.last_notice());
                notice.iter().for_each(|notice| self.send_notice(at, notice));
            }
            _ => {}
        }
        if let Some(supervisor) = self.hosts[at].processes.connected {
            self.with_supervisor(at, supervisor, |supervisor, now| supervisor.handle_message(now, message));
        }
    }

    pub(crate) fn node_runs_agent(&mut self, at: NodeIx, call: &Call) {
        let processes = &mut self.hosts[at].processes;
        if changes_resource(call) {
            let process = processes.next_pid();
            processes.agents.insert(call.run, process);
            self.send_to_supervisor(at, Message::AgentStarted { run: call.run, process, timeout_ms: call.timeout_ms });
        }
    }

    pub(crate) fn agent_of_node_ended(&mut self, at: NodeIx, run: RunId) {
        if self.hosts[at].processes.agents.remove(&run).is_some() {
            self.send_to_supervisor(at, Message::AgentEnded(run));
        }
    }

    /// The node is about to end with this exit code.
    pub(crate) fn node_exits(&mut self, at: NodeIx, code: u8) {
        let host = &mut self.hosts[at];
        let Some(services) = host.node.as_mut().map(|node| node.parts().1) else { return };
        if host.processes.watchdog.is_some() && services.may_disarm_watchdog(code) {
            host.processes.disarm_watchdog();
        }
        if host.processes.sbd.is_some() && services.may_release_sbd(code, true) {
            self.release_sbd(at);
        }
    }

    /// The node's process has ended. Its agents continue.
    pub(crate) fn node_ended(&mut self, at: NodeIx) {
        self.use_watchdog(at, Action::Abandon);
        self.hosts[at].processes.adopted.clear();
        for (run, process) in std::mem::take(&mut self.hosts[at].processes.agents) {
            if let Some(ends) = self.world.renumber(&self.hosts[at].name, run, run_of(process)).and_then(|it| it.ends) {
                self.schedule_process_event(ends.max(self.now), at, ProcessEvent::AgentEnds(process));
            }
        }
        let Some(supervisor) = self.hosts[at].processes.connected.take() else { return };
        self.with_supervisor(at, supervisor, Supervisor::handle_node_end);
    }

    fn launch_node(&mut self, at: NodeIx, supervisor: Pid) {
        let host = &mut self.hosts[at];
        if host.power == Power::Ended && host.processes.supervisors.contains_key(&supervisor) {
            host.processes.connected = Some(supervisor);
            self.boot(at);
            if self.hosts[at].node.is_none() {
                self.node_ended(at);
            }
        }
    }

    // --- the supervisor ----------------------------------------------------------------------------------------------

    fn launch_supervisor(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        if host.node.is_none() || !host.processes.supervised || host.processes.connected.is_some() {
            return;
        }
        let process = host.processes.next_pid();
        let supervisor = Supervisor::new(process.into(), host.epoch(), host.clock.local(self.now));
        host.processes.supervisors.insert(process, (supervisor, None));
        host.processes.connected = Some(process);
        for message in host.processes.node_state.replay() {
            self.with_supervisor(at, process, |supervisor, now| supervisor.handle_message(now, message));
        }
    }

    fn with_supervisor(&mut self, at: NodeIx, process: Pid, input: impl FnOnce(&mut Supervisor, Duration)) {
        let host = &mut self.hosts[at];
        let Some((supervisor, scheduled)) = host.processes.supervisors.get_mut(&process) else { return };
        input(supervisor, host.clock.local(self.now));
        let outputs: Vec<Output> = std::iter::from_fn(|| supervisor.poll_output()).collect();
        let due = supervisor.poll_timeout().map(|local| host.clock.virtual_time(local));
        if let (true, Some(due)) = (std::mem::replace(scheduled, due) != due, due) {
            self.schedule_process_event(due, at, ProcessEvent::SupervisorDue(process));
        }
        outputs.into_iter().for_each(|output| self.supervisor_output(at, process, output));
    }

    fn supervisor_output(&mut self, at: NodeIx, supervisor: Pid, output: Output) {
        let processes = &mut self.hosts[at].processes;
        match output {
            Output::StartNode => {
                self.schedule_process_event(self.now + LAUNCH, at, ProcessEvent::NodeLaunched(supervisor))
            }
            Output::Run(call) => {
                let process = processes.next_pid();
                processes.runs.insert(process, (supervisor, call.run));
                self.start_process(at, process, call);
            }
            Output::Kill(run, scope) => {
                let found =
                    processes.runs.iter().find(|(_, it)| **it == (supervisor, run)).map(|(process, _)| *process);
                found.into_iter().for_each(|process| self.kill_process(at, process, scope));
            }
            Output::KillOrphan(process) => self.kill_process(at, process, KillScope::Group),
            Output::Send(notice) => self.send_notice(at, &notice),
            Output::ClosePorts => self.close_ports(at),
            Output::HandOverPorts => {}
            Output::Log(text) => self.note(Some(at), Kind::Fault, format!("supervisor: {text}")),
            Output::End => _ = processes.supervisors.remove(&supervisor),
            output => panic!("the simulator cannot carry out {output:?}"),
        }
    }

    fn send_notice(&mut self, from: NodeIx, notice: &Notice) {
        for node in 0..self.hosts.len() {
            for link in 0..self.network.links() {
                let copy = || ProcessEvent::Notice(notice.clone());
                self.send(from, node, link, |_| SimEvent::ProcessEvent { node, what: copy() });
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

    /// The executor of a remote host has ended. Its agents continue.
    pub(crate) fn orphan_remote_agents(&mut self, at: RemoteIx) {
        let name = self.remotes[at].name.clone();
        let own = self.world.runs_on(&name).filter(|call| changes_resource(call) && call.run < run_of(0));
        for run in own.map(|call| call.run).collect::<Vec<_>>() {
            let process = self.remotes[at].processes.next_pid();
            if let Some(ends) = self.world.renumber(&name, run, run_of(process)).and_then(|plan| plan.ends) {
                let what = RemoteHostEvent::OrphanEnds(process);
                self.schedule(ends.max(self.now), SimEvent::AtRemote { remote: at, what });
            }
        }
    }

    pub(crate) fn remote_orphan_ends(&mut self, at: RemoteIx, process: Pid) {
        if self.world.finish(self.now, &self.remotes[at].name, run_of(process)).is_some() {
            self.watch_resources();
            self.check.pending_actions.run_ends(self.now, &self.remotes[at].name, run_of(process));
            if let Some(run) = self.remotes[at].processes.adopted.remove(&process) {
                self.with_remote(at, |executor, now| executor.handle_exit(now, run, Exit::killed()));
            }
        }
    }

    pub(crate) fn adopt_remote_agents(&mut self, at: RemoteIx) {
        let host = &mut self.remotes[at];
        let Some(executor) = &mut host.executor else { return };
        executor.inherit(&host.processes.node_state);
        host.processes.adopt(&self.world, &host.name, |orphan| executor.adopt(self.now, orphan));
        self.expect_delays(&self.remotes[at].name.clone());
        self.with_remote(at, |_, _| {});
    }

    /// An adopted agent is a reason for the actions of its resource to time out.
    fn expect_delays(&mut self, machine: &str) {
        for call in self.world.runs_on(machine).filter(|call| changes_resource(call) && call.run > run_of(0)) {
            self.check.pending_actions.run_begins(self.now, machine, call.run, &call.resource, None);
        }
    }

    /// Returns whether the node has adopted this run.
    pub(crate) fn kill_adopted(&mut self, at: NodeIx, run: RunId, scope: KillScope) -> bool {
        let found = self.hosts[at].processes.adopted.iter().find(|(_, it)| **it == run).map(|(process, _)| *process);
        found
            .inspect(|process| self.schedule_process_event(self.now, at, ProcessEvent::Kill(*process, scope)))
            .is_some()
    }

    fn start_process(&mut self, at: NodeIx, process: Pid, call: Call) {
        let call = Call { run: run_of(process), ..call };
        if let Some(ends) = self.world.start(self.now, &self.hosts[at].name, &call, &mut self.rng).ends {
            self.schedule_process_event(ends, at, ProcessEvent::AgentEnds(process));
        }
    }

    fn kill_process(&mut self, at: NodeIx, process: Pid, scope: KillScope) {
        if let Some(exit) = self.world.kill(self.now, &self.hosts[at].name, run_of(process), scope) {
            self.process_ended(at, process, exit);
        }
    }

    fn process_ended(&mut self, at: NodeIx, process: Pid, exit: Exit) {
        self.watch_resources();
        self.check.pending_actions.run_ends(self.now, &self.hosts[at].name, run_of(process));
        self.schedule_process_event(self.now, at, ProcessEvent::AdoptedEnded(process));
        let processes = &mut self.hosts[at].processes;
        if let Some((supervisor, run)) = processes.runs.remove(&process) {
            return self.with_supervisor(at, supervisor, |supervisor, now| supervisor.handle_exit(now, run, exit));
        }
        for supervisor in processes.supervisors.keys().copied().collect::<Vec<_>>() {
            self.with_supervisor(at, supervisor, |supervisor, now| supervisor.handle_orphan_end(now, process));
        }
    }
}
