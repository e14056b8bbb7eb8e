//! Executes the events and steps of a scenario.

use super::{Action, AgentFault, Between, Event, Step, Stretch, describe};
use crate::operator::upgrades::Software;
use crate::world::driver::Input;
use crate::world::host::Power;
use crate::world::supervision::ProcessEvent;
use crate::{BuildError, Kind, Network, NodeIx, SimEvent, Simulation};
use agents::model::{Fault, InjectedFault};
use harness_node::Request;
use std::collections::VecDeque;
use std::time::Duration;

/// The marks of [`Step::Mark`] are numbered by their time, above those of `settles`.
const FIRST_MARK: u64 = 1_000_000_000;

impl Simulation {
    /// Executes a scenario event now.
    ///
    /// # Panics
    /// The event names a node or a resource that does not exist.
    #[track_caller]
    pub fn order_event(&mut self, event: Event) {
        let what = describe(&event);
        self.try_event(event).unwrap_or_else(|error| panic!("{what}: {error}"));
    }

    /// Like [`order_event`](Self::order_event), for an event from user input.
    ///
    /// # Errors
    /// The event names a node or a resource that does not exist.
    pub fn try_event(&mut self, event: Event) -> Result<(), BuildError> {
        self.known.learn_from(&event);
        self.known.event(&event)?;
        self.order_action(Action::Event(event));
        Ok(())
    }

    /// Executes a step now, such as an upgrade or a gray failure.
    ///
    /// # Panics
    /// The step names a node that does not exist.
    #[track_caller]
    pub fn order_step(&mut self, step: Step) {
        self.known.step(&step).unwrap_or_else(|error| panic!("{step}: {error}"));
        self.order_action(Action::Step(step));
    }

    pub(crate) fn execute(&mut self, action: Action) {
        self.note_action(&action);
        match action {
            Action::Event(event) => {
                #[cfg(feature = "programs")]
                self.cancel_restart(&event);
                self.event(event);
            }
            Action::Step(step) => self.execute_step(step),
        }
    }

    fn execute_step(&mut self, step: Step) {
        let text = step.to_string();
        match step {
            Step::Upgrade(name) => self.on_node(&name, &text, |s, at| s.reinstall(at, Software::Metronome)),
            Step::Pacemaker(name) => self.on_node(&name, &text, |s, at| s.reinstall(at, Software::Pacemaker)),
            Step::Confirm(without) => self.confirm_upgrade(&without, &text),
            Step::Unreachable(name) => self.on_node(&name, &text, Self::unreachable),
            Step::Arbiter(fault) => self.arbiter_fault(&fault),
            Step::Process(name, fault) => self.on_node(&name, &text, |s, at| s.process_fault(at, fault)),
            Step::Command(node, line) => {
                let at = node.and_then(|name| self.index(&name)).or_else(|| self.anyone()).unwrap_or(0);
                self.note(Some(at), Kind::Fault, &line);
                self.launch(at, &line);
            }
            Step::Mark => {
                let number = FIRST_MARK + self.now.as_millis() as u64;
                self.note(None, Kind::Fault, format!("{text} {number}"));
                self.mark(number);
            }
            Step::Relocate(resource, name) => self.on_node(&name, &text, |s, at| s.relocate(&resource, at)),
            Step::Uninstall(resource, name) => {
                self.world.inject_fault(InjectedFault::new(Fault::Missing).resource(&resource).node(&name));
                self.note(None, Kind::Fault, text);
            }
            Step::Cib(edit) => self.edit_cib(&edit),
            Step::Remove(name) => self.on_node(&name, &text, Self::remove_machine),
            Step::Add(name) => self.on_node(&name, &text, Self::add_machine),
            Step::List(name, listed) => self.on_node(&name, &text, |s, at| s.list(at, &listed)),
            Step::Timer(key, milliseconds, nodes) => {
                nodes.iter().for_each(|name| self.on_node(name, &text, |s, at| s.set_timer(at, &key, milliseconds)));
            }
            Step::Reload(nodes) => {
                let reload = |s: &mut Self, at| s.process_event(at, ProcessEvent::Reload);
                nodes.iter().for_each(|name| self.on_node(name, &text, reload));
            }
            Step::Revert(name, age) => self.on_node(&name, &text, |s, at| s.revert(at, age)),
            Step::Suspend(guests, span) => {
                guests.iter().for_each(|name| self.on_node(name, &text, |s, at| s.pause(at, span, true)));
            }
        }
    }

    /// A node that is up and can take an order: the coordinator if there is one.
    pub(crate) fn anyone(&self) -> Option<NodeIx> {
        let dc =
            self.hosts.iter().position(|h| h.paused.is_none() && h.node().is_some_and(|n| n.status().controller.is_dc));
        dc.or_else(|| self.hosts.iter().position(|h| h.paused.is_none() && h.node.is_some()))
    }

    pub(crate) fn event(&mut self, event: Event) {
        let text = describe(&event);
        if self.remote_event(&event, &text) {
            return;
        }
        match event {
            Event::Crash(name) => self.on_node(&name, &text, |s, at| {
                if s.hosts[at].power != Power::Off {
                    s.power_off(at);
                }
            }),
            Event::Boot(name) => self.on_node(&name, &text, |s, at| s.boot(at)),
            #[cfg(feature = "programs")]
            Event::Stop(name) if self.programs.alone => self.on_node(&name, &text, |s, at| {
                s.handle_program_event(at, s.hosts[at].boot, crate::application::programs::Running::Stops);
            }),
            Event::Stop(name) => self.on_node(&name, &text, |s, at| s.reach(at, Input::Shutdown)),
            Event::Pause(name, span) => self.on_node(&name, &text, |s, at| s.pause(at, span, false)),
            Event::Partition(sides) => {
                let sides: Vec<Vec<NodeIx>> =
                    sides.iter().map(|side| side.iter().filter_map(|n| self.endpoint(n)).collect()).collect();
                self.network.partition(&sides);
                self.links_changed();
                self.note(None, Kind::Fault, text);
            }
            Event::Cut(stretch) => self.stretch(&stretch, &text, Network::cut),
            Event::Mend(stretch) => self.stretch(&stretch, &text, Network::mend_pair),
            Event::Die(name) => self.on_node(&name, &text, |s, at| {
                s.hosts[at].processes.kill_supervisors();
                s.end_software(at);
            }),
            Event::Erase(name) => self.on_node(&name, &text, Self::erase),
            Event::Jump(name, span) => self.on_node(&name, &text, |s, at| {
                s.hosts[at].clock.jump(span);
                #[cfg(feature = "programs")]
                s.reschedule_programs(at);
                s.check.pending_actions.disturb(s.now, &s.hosts[at].name);
                s.set_alarm(at);
            }),
            Event::Calendar(name, seconds) => self.on_node(&name, &text, |s, at| s.set_calendar(at, seconds)),
            Event::Disk(name, fault) => self.on_node(&name, &text, |s, at| s.hosts[at].disk.set(fault)),
            Event::Heal => {
                self.network.heal();
                self.links_changed();
                self.note(None, Kind::Fault, text);
            }
            Event::Network(setting, link) => {
                self.network.set(setting, link);
                self.note(None, Kind::Fault, text);
            }
            Event::Standby(name) => self.give(&text, Request::Standby { node: name, standby: true }),
            Event::Online(name) => self.give(&text, Request::Standby { node: name, standby: false }),
            Event::Configure(crm, _) => self.give("configure", Request::Configure(crm)),
            Event::Crm(line) => self.give(&text, Request::Crm(line)),
            Event::Kill(resource, node) => {
                let killed = self.world.fail_instance(self.now, &node, &resource);
                self.own_dies(&node, &resource);
                let outcome = if killed { "dies" } else { "is not active, so it cannot crash" };
                self.on_node(&node, &format!("{resource} {outcome}"), |_, _| {});
                self.watch_resources();
            }
            Event::Agent { resource, action, fault, node, times } => {
                self.world.inject_fault(InjectedFault {
                    resource: Some(resource),
                    action,
                    node,
                    times,
                    ..InjectedFault::new(agent_fault(fault))
                });
                self.note(None, Kind::Fault, text);
            }
            Event::AgentsWell => self.world.clear_faults(),
        }
    }

    /// Pauses the process of a node, or suspends its guest together with the clock.
    fn pause(&mut self, at: NodeIx, span: Duration, stops_clock: bool) {
        let runs = if stops_clock { self.hosts[at].node.is_some() } else { self.hosts[at].power == Power::On };
        if runs && self.hosts[at].paused.is_none() {
            self.hosts[at].paused = Some(VecDeque::new());
            self.set_alarm(at);
            self.check.pending_actions.set_paused(self.now, &self.hosts[at].name, true);
            if stops_clock {
                self.suspend_watchdog(at, span);
            }
            let boot = self.hosts[at].boot;
            self.schedule(self.now + span, SimEvent::Resume { node: at, boot, suspended: stops_clock.then_some(span) });
        }
    }

    fn erase(&mut self, at: NodeIx) {
        self.check.marks.erased(self.hosts[at].config.id, self.hosts.len());
        self.check.copies.forget_rings_of(self.hosts[at].config.id);
        self.check.tickets.erased();
        self.hosts[at].disk.erase();
        self.hosts[at].other_files.erase();
        self.hosts[at].last_copy = None;
        #[cfg(feature = "programs")]
        self.programs.erase(at);
        self.hosts[at].config.initial_cib = None;
        self.hosts[at].incarnation = None;
        // A node that runs still knows its sequence, until it ends.
        if self.hosts[at].node.is_none() {
            self.check.order.gone(at, true);
        }
    }

    fn set_calendar(&mut self, at: NodeIx, seconds: i64) {
        let host = &mut self.hosts[at];
        host.calendar_off = seconds;
        // A process that hangs finds out when it continues.
        if host.paused.is_none() {
            let epoch = host.epoch();
            self.with_services(at, |services, now| services.handle_calendar(now, epoch + now, 0));
        }
    }

    /// Cuts or restores part of the network.
    fn stretch(&mut self, stretch: &Stretch, text: &str, change: fn(&mut Network, NodeIx, NodeIx, Option<u8>)) {
        let (mut node, all) = (None, self.endpoints());
        let pairs: Vec<(NodeIx, NodeIx)> = match &stretch.between {
            Between::Pair(a, b, both) => match (self.endpoint(a), self.endpoint(b)) {
                (Some(a), Some(b)) if *both => vec![(a, b), (b, a)],
                (Some(a), Some(b)) => vec![(a, b)],
                _ => Vec::new(),
            },
            Between::Node(name) => {
                node = self.index(name);
                self.endpoint(name).into_iter().flat_map(|a| (0..all).flat_map(move |b| [(a, b), (b, a)])).collect()
            }
            Between::All => (0..all).flat_map(|a| (0..all).map(move |b| (a, b))).collect(),
        };
        for (from, to) in pairs.into_iter().filter(|(from, to)| from != to) {
            change(&mut self.network, from, to, stretch.link);
        }
        self.links_changed();
        self.note(node, Kind::Fault, text);
    }

    /// Handles events at remote hosts; `false` if the event is at a node.
    fn remote_event(&mut self, event: &Event, text: &str) -> bool {
        let (Event::Crash(name) | Event::Boot(name) | Event::Stop(name) | Event::Pause(name, _)) = event else {
            return false;
        };
        let Some(at) = self.remote_index(name) else { return false };
        self.note(None, Kind::Fault, text);
        match event {
            Event::Crash(_) => self.remote_off(at),
            Event::Boot(_) => self.remote_boot(at),
            Event::Pause(_, span) => self.remote_freeze(at, *span),
            _ => self.remote_ends(at),
        }
        true
    }

    pub(crate) fn on_node(&mut self, name: &str, text: &str, act: impl FnOnce(&mut Self, NodeIx)) {
        if let Some(at) = self.index(name) {
            self.note(Some(at), Kind::Fault, text);
            act(self, at);
        }
    }

    fn give(&mut self, text: &str, request: Request) {
        self.note(None, Kind::Fault, text);
        if let Some(at) = self.anyone() {
            self.ask(at, request);
        }
    }

    fn links_changed(&mut self) {
        self.resume_connections();
        for a in 0..self.hosts.len() {
            for b in a + 1..self.hosts.len() {
                let connected = self.network.connects(a, b) && self.network.connects(b, a);
                let (x, y) = (self.hosts[a].name.clone(), self.hosts[b].name.clone());
                self.world.set_link(self.now, &x, &y, connected);
            }
        }
    }
}

fn agent_fault(fault: AgentFault) -> Fault {
    match fault {
        AgentFault::Fails(code) => Fault::Exit { code, reason: None },
        AgentFault::Hangs => Fault::Hang,
        AgentFault::Slow(span) => Fault::Slow(span),
        AgentFault::Lies => Fault::Exit { code: 0, reason: None },
    }
}
