//! Dispatches queued events (datagrams, agent exits, scenario events), and executes the outputs of nodes.

use crate::world::corosync_conf::{address_of, place_of};
use crate::world::driver::{Input, Waiting};
use crate::world::host::Power;
use crate::{AlertCall, Bug, Kind, NodeIx, SimEvent, Simulation};
use agents::model::Effect;
use agents::standard::{Call, Exit, RunId, Standard};
use bytes::Bytes;
use cib_core::cib::pairs;
use harness_node::{NodeEvent, Output, Request};
use policy_core::coordinator::controller::CibWrite;
use rand::seq::IndexedRandom;
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::member::{self, LinkIx};

impl Simulation {
    pub(crate) fn dispatch(&mut self, what: SimEvent) {
        match what {
            SimEvent::Datagram { to, boot, .. } | SimEvent::AgentEnds { node: to, boot, .. }
                if self.hosts[to].boot != boot || self.hosts[to].node.is_none() => {}
            SimEvent::Datagram { to, .. } if self.hosts[to].paused.is_some() => self.postpone(to, what),
            SimEvent::Datagram { to, link, from, datagram, .. } => {
                let (source, link) = (self.corosync.address(to, from, link), LinkIx(link as u8));
                self.with_ring(to, |ring, now| ring.member().handle_datagram(now, link, source, datagram));
            }
            SimEvent::AgentEnds { node, run, .. } => self.agent_ends(node, run),
            SimEvent::TakesEffect { host, run } => {
                self.world.take_effect(self.now, &host, run);
                self.watch_resources();
            }
            SimEvent::AtRemote { remote, what } => self.at_remote(remote, what),
            SimEvent::FromRemote { node, boot, remote, connection, event } => {
                if self.hosts[node].boot == boot && self.hosts[node].node.is_some() {
                    self.deliver_remote_event(node, &remote, connection, event);
                }
            }
            SimEvent::Arbiter(what) => self.at_arbiter(what),
            SimEvent::Action(action) => self.execute(*action),
            SimEvent::Resume { node, boot, .. } if self.hosts[node].boot != boot => {}
            SimEvent::Resume { node, suspended, .. } => self.resume(node, suspended),
            SimEvent::NativeEvent { node, boot, .. } | SimEvent::Replicated { node, boot, .. }
                if self.hosts[node].boot != boot => {}
            SimEvent::Replicated { node, .. } if self.hosts[node].paused.is_some() => self.postpone(node, what),
            SimEvent::NativeEvent { node, .. } if self.hosts[node].paused.is_some() => {
                if let Some(waiting) = &mut self.hosts[node].paused {
                    waiting.push_back(what);
                }
            }
            SimEvent::NativeEvent { node, what, .. } => self.handle_agent_event(node, what),
            SimEvent::Replicated { node, what, .. } => self.handle_replica_event(node, what),
            #[cfg(feature = "programs")]
            SimEvent::Program { node, boot, what } => self.handle_program_event(node, boot, what),
            #[cfg(feature = "programs")]
            SimEvent::Supervise { node } => self.supervise_programs(node),
            SimEvent::Command(number) => self.command(number),
            SimEvent::ProcessEvent { node, what } => self.process_event(node, what),
            SimEvent::Booted { node } => self.booted(node),
            SimEvent::Tool => self.resume_tool(),
            SimEvent::Mark { number } => self.mark(number),
        }
    }

    /// A process that hangs gets its datagrams when it continues, as many as its socket can hold.
    pub(crate) fn postpone(&mut self, node: NodeIx, what: SimEvent) {
        const SOCKET: usize = 256;
        if let Some(waiting) = &mut self.hosts[node].paused
            && waiting.len() < SOCKET
        {
            waiting.push_back(what);
        }
    }

    fn resume(&mut self, node: NodeIx, suspended: Option<Duration>) {
        if let Some(span) = suspended {
            self.hosts[node].clock.stand(span);
        }
        self.note_resumption(node, suspended.is_some());
        let waiting = self.hosts[node].paused.take().unwrap_or_default();
        self.check.pending_actions.set_paused(self.now, &self.hosts[node].name, false);
        self.check.protocol_checker.restart_timeouts(self.now);
        if self.hosts[node].power == Power::On {
            self.note(Some(node), Kind::Fault, "goes on");
        }
        for what in waiting {
            self.dispatch(what);
        }
        self.advance(node);
    }

    pub(crate) fn carry_out(&mut self, at: NodeIx, output: Output) {
        match output {
            // The ring member sends datagrams, and writes come as `ServicesOutput::Write`.
            Output::Transmit { .. } | Output::Persist(_) => {}
            Output::Remote { remote, output } => self.remote_output(at, &remote, output),
            Output::Run(call) => self.run_agent(at, call),
            Output::Kill { run, .. } if self.own_kill(at, run) => {}
            Output::Kill { run, scope } if self.kill_adopted(at, run, scope) => {}
            Output::Kill { run, scope } => {
                let name = self.hosts[at].name.clone();
                self.run_ends(&name, run, &Exit::killed());
                if let Some(exit) = self.world.kill(self.now, &name, run, scope) {
                    self.agent_of_node_ended(at, run);
                    self.hosts[at].waiting.ends(self.now, run, exit);
                }
            }
            Output::Event(event) => self.note_event(at, &event.into()),
            Output::Member(member::Output::Link { host, link, up }) => {
                let other = self.hosts.iter().find(|other| other.config.id == host.0);
                let name = other.map_or("?", |h| h.name.as_str());
                let text = format!("link {link} to {name} is {}", if up { "up" } else { "down" });
                self.note(Some(at), Kind::Ring, text);
            }
            Output::Member(member::Output::Notice(notice)) => self.note(Some(at), Kind::Detail, notice.to_string()),
            // Only tools wait for replies, and there are no tools of the ring.
            Output::Member(_) | Output::Reply { .. } => {}
            Output::Exit { code } => {
                self.note_shutdown(at);
                self.note_end_of_service(at);
                self.node_exits(at, code);
                self.finish(at);
                self.note_event(at, &NodeEvent::Ended(code));
                self.end_software(at);
            }
            // As with `--on-reset end`, which is the default and the slower way.
            Output::Reset if self.hosts[at].processes.watchdog.is_some() => {
                self.note(Some(at), Kind::Fencing, "resets itself: it ends, and leaves that to its watchdog");
                self.end_software(at);
            }
            Output::Reset => {
                self.note(Some(at), Kind::Fencing, "resets itself");
                self.check.fencings.push((self.now, self.hosts[at].name.clone()));
                self.power_off(at);
                self.boot(at);
            }
        }
    }

    pub(crate) fn transmit(&mut self, from: NodeIx, link: usize, to: SocketAddr, datagram: &Bytes) {
        if to.ip().is_multicast() || to.ip() == std::net::Ipv4Addr::BROADCAST {
            let others = (0..self.hosts.len()).filter(|node| *node != from);
            return others.for_each(|node| self.transmit(from, link, address_of(node, link), datagram));
        }
        let Some((to, _)) = place_of(to) else { return };
        self.send(from, to, link, |boot| SimEvent::Datagram { to, boot, link, from, datagram: datagram.clone() });
    }

    /// Schedules an event for each copy of a datagram that arrives. `arrival` gets the receiver's boot number.
    pub(crate) fn send(&mut self, from: NodeIx, to: NodeIx, link: usize, arrival: impl Fn(u32) -> SimEvent) {
        let Some(boot) = self.hosts.get(to).map(|host| host.boot) else { return };
        for delay in self.network.route(from, to, link, &mut self.rng).into_iter().flatten() {
            self.schedule(self.now + delay, arrival(boot));
        }
    }

    fn run_agent(&mut self, at: NodeIx, call: Call) {
        let name = self.hosts[at].name.clone();
        if call.agent.standard == Standard::Alert {
            let environment = (*call.parameters).clone();
            self.alerts.push(AlertCall { time: self.now, node: name, path: call.agent.type_name, environment });
            return self.hosts[at].waiting.ends(self.now, call.run, Exit::code(0));
        }
        if self.hosts[at].own.has(&call) {
            return self.own_run(at, call);
        }
        self.node_runs_agent(at, &call);
        let lie = self.hosts[at].tampering.as_mut().and_then(|t| t.run_begins(&call));
        let at_once = lie.as_ref().map(|_| self.now);
        lie.into_iter().for_each(|fault| self.world.inject_fault(fault));
        let mut plan = self.world.start(self.now, &name, &call, &mut self.rng);
        plan.ends = at_once.or(plan.ends);
        self.run_begins(&name, &call, plan.ends);
        if let Some(ends) = plan.ends {
            let boot = self.hosts[at].boot;
            self.schedule(ends, SimEvent::AgentEnds { node: at, boot, run: call.run });
        }
    }

    fn agent_ends(&mut self, at: NodeIx, run: RunId) {
        let name = self.hosts[at].name.clone();
        let Some(ended) = self.world.finish(self.now, &name, run) else { return };
        self.agent_of_node_ended(at, run);
        self.run_ends(&name, run, &ended.exit);
        let exit = match &mut self.hosts[at].tampering {
            Some(tampering) => tampering.run_ends(run, ended.exit),
            None => Some(Bug::report(self.bug, ended.exit)),
        };
        self.watch_resources();
        if let Some(exit) = exit {
            self.reach(at, Input::Exit(run, exit));
        }
        for effect in ended.effects {
            self.effect(at, effect);
        }
    }

    pub(crate) fn effect(&mut self, at: NodeIx, effect: Effect) {
        match effect {
            Effect::Attribute { node, name, value, dampen_ms, permanent } => {
                self.world.set_attribute(&node, &name, value.as_deref());
                let request = Request::Attribute { node, name, value, delay_ms: dampen_ms, permanent };
                self.ask(at, request);
            }
            Effect::Property { name, value } => self.ask(at, Request::Property { name, value }),
            Effect::PowerOff { node } => {
                self.check.fencings.push((self.now, node.clone()));
                if let Some(target) = self.remote_index(&node) {
                    self.note(None, Kind::Fencing, format!("{node} loses power"));
                    self.check.fenced.insert(node);
                    self.remote_off(target);
                } else if let Some(target) = self.index(&node) {
                    self.note(Some(target), Kind::Fencing, "loses power");
                    self.check.fenced.insert(node);
                    self.power_off(target);
                }
            }
            Effect::PowerOn { node } => {
                if let Some(target) = self.remote_index(&node) {
                    self.note(None, Kind::Fencing, format!("{node} gets power again"));
                    self.remote_boot(target);
                } else if let Some(target) = self.index(&node) {
                    self.note(Some(target), Kind::Fencing, "gets power again");
                    self.boot(target);
                }
            }
            Effect::Fence { node } => {
                self.ask(at, Request::Fence { number: 0, target: node, action: harness_node::FenceAction::Reboot })
            }
        }
    }

    /// Asks any node that is up to write a number into the configuration.
    pub(crate) fn mark(&mut self, number: u64) {
        let up: Vec<NodeIx> =
            (0..self.hosts.len()).filter(|&i| self.hosts[i].node.is_some() && self.hosts[i].paused.is_none()).collect();
        if let Some(&at) = up.choose(&mut self.rng) {
            let write = CibWrite::merge("crm_config", |doc, root| {
                let set = pairs::set(doc, root, "cluster_property_set", "marks");
                let name = format!("mark-{number}");
                pairs::append(doc, set, &name, &name, "1");
            });
            self.ask(at, Request::Write { number, writes: vec![write] });
        }
    }

    /// An operator or an agent asks a node for something.
    pub(crate) fn ask(&mut self, at: NodeIx, request: Request) {
        let request = self.track_ticket(at, request);
        self.reach(at, Input::Request(request));
    }

    // --- power -------------------------------------------------------------------------------------------------------

    pub(crate) fn power_off(&mut self, at: NodeIx) {
        let name = self.hosts[at].name.clone();
        let sequence = self.software_gone(at);
        self.hosts[at].power = Power::Off;
        self.hosts[at].processes.power_off();
        self.hosts[at].disk.crash(&mut self.rng);
        self.check.order.gone(at, self.has_forgotten(at, sequence));
        self.world.node_down(self.now, &name);
        self.oracles.iter_mut().for_each(|oracles| oracles.machine_stops(&name));
        self.watch_resources();
    }

    /// The cluster software ends, while the machine and its services continue.
    pub(crate) fn end_software(&mut self, at: NodeIx) {
        if self.hosts[at].power == Power::On {
            self.disconnect_device(at);
            let sequence = self.software_gone(at);
            self.hosts[at].power = Power::Ended;
            self.check.order.gone(at, self.has_forgotten(at, sequence));
            self.installed(at);
            self.node_ended(at);
        }
    }

    /// Whether the sequence of a node's last ring is not on disk. A node whose disk is full can enter such a ring only
    /// alone, so no other node knows it.
    pub(crate) fn has_forgotten(&self, at: NodeIx, sequence: u64) -> bool {
        let stored =
            self.hosts[at].disk.read("ringid").and_then(|text| std::str::from_utf8(text).ok()?.trim().parse().ok());
        stored.is_none_or(|stored: u64| stored < sequence)
    }

    /// Removes a node's software. Returns the sequence of its last ring.
    fn software_gone(&mut self, at: NodeIx) -> u64 {
        if let Some(node) = &self.hosts[at].node
            && self.has_forgotten(at, node.member().status().ring.ring.seq)
        {
            self.check.copies.forget_ring(node.ring());
        }
        let ring = self.hosts[at].node.take().map(|node| node.member().status().ring.ring);
        self.hosts[at].waiting.unheard_rings().chain(ring).for_each(|ring| self.check.order.ends_in(at, ring));
        self.alarms.set(at, None);
        self.hosts[at].waiting = Waiting::default();
        self.note_state(at, crate::report::Lasting::Up, false);
        self.hosts[at].boot += 1;
        self.hosts[at].paused = None;
        self.check.down(self.now, at, &self.hosts[at].name);
        self.oracles.iter_mut().for_each(|oracles| oracles.executor_ends(&self.hosts[at].name));
        self.drop_connections(at);
        self.own_end(at);
        self.copies_end(at);
        #[cfg(feature = "programs")]
        self.programs_end(at);
        ring.map_or(0, |ring| ring.seq)
    }

    pub(crate) fn boot(&mut self, at: NodeIx) {
        match self.hosts[at].power {
            Power::Off => {
                self.hosts[at].power = Power::Booting;
                let booted = self.now + self.boot_time();
                self.schedule(booted, SimEvent::Booted { node: at });
            }
            Power::Ended => self.start_software(at),
            Power::Booting | Power::On => {}
        }
    }

    pub(crate) fn booted(&mut self, at: NodeIx) {
        if self.hosts[at].power != Power::Booting {
            return;
        }
        let name = self.hosts[at].name.clone();
        self.world.node_up(self.now, &name);
        self.start_software(at);
    }

    fn start_software(&mut self, at: NodeIx) {
        #[cfg(feature = "programs")]
        if self.programs.alone {
            return self.start_alone(at);
        }
        if self.hosts[at].processes.starts_fail {
            self.hosts[at].power = Power::Ended;
            return self.note(Some(at), Kind::Fault, "cannot start");
        }
        let now = self.now;
        match self.hosts[at].start(now) {
            Ok(()) => {
                self.own_start(at);
                self.copies_start(at);
                #[cfg(feature = "programs")]
                self.programs_start(at);
                self.check.order.started(at, self.hosts[at].incarnation.unwrap_or_default());
                self.check.started(at, &self.hosts[at].name);
                self.note_event(at, &NodeEvent::Started);
                self.check.has_wrong_plans = self.is_status_falsified();
                let without_record =
                    self.builder.script.without_record || self.bug == Some(Bug::FalsifyStatusWithoutRecord);
                if let Some(node) = self.hosts[at].node.as_mut().filter(|_| without_record) {
                    node.parts().1.disable_ownership();
                }
                self.supervise(at);
                self.begin(at);
            }
            Err(error) => self.note(Some(at), Kind::Fault, format!("cannot start: {error}")),
        }
    }
}
