//! Drives the ring member and the services of each node separately, with queues between them, as a real driver does.
//!
//! Messages between the two, disk completions and scheduler results get a random latency: usually zero, sometimes
//! milliseconds. So the reorderings that threads allow on a real machine also occur here.

use crate::world::arbiter::QuorumDevice;
use crate::{Bug, Kind, NodeIx, Simulation};
use agents::standard::{Exit, RunId};
use harness_node::{
    Caller, Output, Persist, RemoteEvent, Request, RequestError, RingCommand, RingMember, RingOutput, Services,
    ServicesOutput, Work,
};
use rand::{Rng, RngExt};
use std::collections::VecDeque;
use std::time::Duration;
use totem_core::member;
use totem_core::wire::RingId;

/// The error message for a full disk.
const FULL: &str = "No space left on device";
/// How long a process that ends waits for its last writes.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// An input for the ring member.
#[derive(Clone, Debug)]
enum ToRing {
    Command(RingCommand),
    /// A ring sequence is on disk.
    Stored(u64),
}

/// An output of the ring member for the services.
#[derive(Clone, Debug)]
enum FromRing {
    Output(member::Output),
    /// This ring sequence is to be written to disk.
    Store(u64),
}

/// Any other input for the services. It waits while the process hangs.
#[derive(Clone, Debug)]
pub(crate) enum Input {
    /// An agent's run has ended.
    Exit(RunId, Exit),
    /// An agent in Rust has shown how fit its resource is for promotion.
    Fitness(String, agents::native::Fitness),
    /// An operator or an agent asks for something.
    Request(Request),
    /// An event on the connection to a remote host.
    Remote(String, RemoteEvent),
    /// The node is to leave the cluster.
    Shutdown,
}

/// A FIFO queue whose items have arrival times.
#[derive(Clone, Debug)]
struct Queue<T>(VecDeque<(Duration, T)>);

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue(VecDeque::new())
    }
}

impl<T> Queue<T> {
    /// Adds an item that arrives at this time, but not before earlier items.
    fn add(&mut self, at: Duration, what: T) {
        let before = self.0.back().map_or(Duration::ZERO, |(before, _)| *before);
        self.0.push_back((at.max(before), what));
    }

    fn due(&self) -> Option<Duration> {
        self.0.front().map(|(at, _)| *at)
    }

    fn take(&mut self, now: Duration) -> Option<T> {
        self.due().filter(|at| *at <= now)?;
        self.0.pop_front().map(|(_, what)| what)
    }
}

/// A write in progress.
#[derive(Clone, Debug)]
struct Writing {
    /// When the first of the steps that are left is done.
    due: Duration,
    left: VecDeque<Persist>,
}

/// The pending inputs of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waiting {
    to_ring: Queue<ToRing>,
    from_ring: Queue<FromRing>,
    /// Until when the ring's outputs reach the services late, and by how much.
    lag: Option<(Duration, Duration)>,
    inputs: Queue<Input>,
    writing: Option<Writing>,
    /// Computations, each with the time of its end.
    works: Vec<(Duration, Work)>,
    /// The quorum device, which runs beside the ring member.
    pub(crate) device: Option<Box<QuorumDevice>>,
    /// Refusals that the checker has not judged yet.
    pub(crate) refusals: Vec<harness_node::RefusedOperation>,
}

impl Waiting {
    /// An agent's run has ended.
    pub(crate) fn ends(&mut self, now: Duration, run: RunId, exit: Exit) {
        self.inputs.add(now, Input::Exit(run, exit));
    }

    /// The rings of which the services have not heard yet.
    pub(crate) fn unheard_rings(&self) -> impl Iterator<Item = RingId> {
        self.from_ring.0.iter().filter_map(|(_, waiting)| match waiting {
            FromRing::Output(member::Output::Configuration(change)) => Some(change.ring),
            _ => None,
        })
    }

    /// When the first of them is due.
    pub(crate) fn due(&self) -> Option<Duration> {
        let works = self.works.iter().map(|(at, _)| *at);
        let writing = self.writing.as_ref().map(|writing| writing.due);
        [self.to_ring.due(), self.from_ring.due(), self.inputs.due(), writing].into_iter().flatten().chain(works).min()
    }
}

/// Draws the latency between two threads of a machine.
fn latency(rng: &mut impl Rng) -> Duration {
    match rng.random_range(0..1024) {
        0 => Duration::from_micros(rng.random_range(5_000..100_000)),
        1..64 => Duration::from_micros(rng.random_range(1..5_000)),
        _ => Duration::ZERO,
    }
}

impl Simulation {
    /// Gives the ring member of a node an input, and executes its outputs.
    pub(crate) fn with_ring(&mut self, at: NodeIx, input: impl FnOnce(&mut RingMember, Duration)) {
        let local = self.hosts[at].clock.local(self.now);
        let Some(node) = self.hosts[at].node.as_mut() else { return };
        input(node.parts().0, local);
        self.advance(at);
    }

    /// Gives the services of a node an input, and executes their outputs.
    pub(crate) fn with_services(&mut self, at: NodeIx, input: impl FnOnce(&mut Services, Duration)) {
        let local = self.hosts[at].clock.local(self.now);
        let Some(node) = self.hosts[at].node.as_mut() else { return };
        input(node.parts().1, local);
        self.advance(at);
    }

    /// Delivers an input to the services. A paused process handles it when it resumes.
    pub(crate) fn reach(&mut self, at: NodeIx, input: Input) {
        if self.hosts[at].node.is_some() {
            self.hosts[at].waiting.inputs.add(self.now, input);
            if self.hosts[at].paused.is_none() {
                self.advance(at);
            }
        }
    }

    /// Handles a node's expired timers and queued inputs.
    pub(crate) fn wakes(&mut self, at: NodeIx) {
        self.check.wakes(self.now, &self.hosts[at].name);
        let local = self.hosts[at].clock.local(self.now);
        let Some(node) = self.hosts[at].node.as_mut() else { return };
        let (ring, services) = node.parts();
        if ring.member().poll_timeout().is_some_and(|due| due <= local) {
            ring.member().handle_timeout(local);
        }
        let is_settled = ring.is_settled();
        services.handle_ring_state(local, is_settled, ring.lease_renewal());
        services.handle_needed_votes(ring.needed_votes());
        if self.bug != Some(Bug::IgnoreTimers) {
            services.handle_timeout(local);
        }
        self.check.pending_actions.note_ring(self.now, at, &self.hosts[at].name, is_settled);
        self.feed_watchdog(at);
        self.advance(at);
    }

    /// Runs the ring member and the services until nothing more is due.
    pub(crate) fn advance(&mut self, at: NodeIx) {
        loop {
            self.drain_ring(at);
            self.drain_services(at);
            self.observe(at);
            if !self.serve_device(at) && !self.hand_over(at) {
                break;
            }
        }
        self.set_alarm(at);
    }

    /// Call this after every input to a node, when its clock has changed, and when it begins to hang.
    pub(crate) fn set_alarm(&mut self, at: NodeIx) {
        let host = &self.hosts[at];
        let device = host.waiting.device.as_ref().filter(|_| host.paused.is_none());
        let device = device.and_then(|device| device.poll_timeout()).map(|local| host.clock.virtual_time(local));
        self.alarms.set(at, host.wakes_at().into_iter().chain(device).min());
    }

    fn drain_ring(&mut self, at: NodeIx) {
        while let Some(output) = self.hosts[at].node.as_mut().and_then(|node| node.parts().0.poll_typed()) {
            // The checkers learn at once what was submitted, because another node may deliver it at any time.
            let Some(output) = output.or_log(|event| self.note_event(at, &event)) else { continue };
            match output {
                RingOutput::Transmit { link, to, datagram } => self.transmit(at, link.0.into(), to, &datagram),
                RingOutput::Tell(output) => {
                    if self.hosts[at].is_pacemaker {
                        self.check.pacemaker_receives(self.now, &self.hosts, at, &output);
                    } else if self.bug.is_some_and(|bug| bug.hides(&output)) {
                        continue;
                    }
                    let host = &mut self.hosts[at];
                    #[cfg(test)]
                    let output = host.disguises.apply(output);
                    if let Some(device) = &mut host.waiting.device {
                        device.note(host.clock.local(self.now), &output);
                    }
                    self.send_to_services(at, FromRing::Output(output));
                }
                RingOutput::Store(sequence) => self.send_to_services(at, FromRing::Store(sequence)),
                output => panic!("the simulator cannot carry out {output:?}"),
            }
        }
    }

    fn send_to_services(&mut self, at: NodeIx, from_ring: FromRing) {
        let waiting = &mut self.hosts[at].waiting;
        let lag = waiting.lag.filter(|(until, _)| self.now < *until).map_or(Duration::ZERO, |(_, by)| by);
        waiting.from_ring.add(self.now + lag + latency(&mut self.rng), from_ring);
    }

    /// For the time `span`, the ring's outputs wait in their queue. Both loops keep running.
    pub(crate) fn lag(&mut self, at: NodeIx, by: Duration, span: Duration) {
        let host = &mut self.hosts[at];
        if host.node.is_some() {
            host.waiting.lag = Some((self.now + span, by));
            self.check.pending_actions.disturb(self.now + span + by, &host.name);
        }
    }

    fn drain_services(&mut self, at: NodeIx) {
        while let Some(output) = self.hosts[at].node.as_mut().and_then(|node| node.parts().1.poll_typed()) {
            let Some(output) = output.or_log(|event| self.note_event(at, &event)) else { continue };
            self.tools.handle_output(at, &output);
            match output {
                ServicesOutput::Supervisor(message) => self.send_to_supervisor(at, message),
                // It only ranks nodes, so its delay is not worth a random number.
                ServicesOutput::Ring(command @ RingCommand::Prioritise(_)) => {
                    let host = &mut self.hosts[at];
                    let now = host.clock.local(self.now);
                    host.node.iter_mut().for_each(|node| node.parts().0.handle_command(now, command.clone()));
                }
                ServicesOutput::Ring(command) => {
                    let arrives = self.now + latency(&mut self.rng);
                    self.hosts[at].waiting.to_ring.add(arrives, ToRing::Command(command));
                }
                ServicesOutput::Node(output) => self.carry_out(at, output),
                ServicesOutput::Work(mut work) => {
                    if let Some(tampering) = &self.hosts[at].tampering {
                        tampering.plan(&mut work);
                    }
                    let ends = self.now + latency(&mut self.rng);
                    self.hosts[at].waiting.works.push((ends, work));
                }
                ServicesOutput::Write(steps) => {
                    let begins = self.now + latency(&mut self.rng);
                    self.write(at, begins, steps);
                }
                _ => {}
            }
        }
    }

    /// Delivers the next due input to the ring member or the services; `false` if there is none.
    fn hand_over(&mut self, at: NodeIx) -> bool {
        let (now, local) = (self.now, self.hosts[at].clock.local(self.now));
        let host = &mut self.hosts[at];
        let Some(node) = host.node.as_mut() else { return false };
        let ((ring, services), waiting) = (node.parts(), &mut host.waiting);
        if let Some(order) = waiting.to_ring.take(now) {
            order.reach(ring, local);
        } else if let Some(from_ring) = waiting.from_ring.take(now) {
            match (from_ring, &mut host.tampering) {
                (FromRing::Store(sequence), _) => services.store_ring(sequence),
                (FromRing::Output(output), Some(tampering)) => tampering.deliver(services, local, output),
                (FromRing::Output(output), None) => services.handle_ring(local, output),
            }
        } else if let Some(input) = waiting.inputs.take(now) {
            let typed = matches!(input, Input::Request(Request::Crm(_) | Request::Configure(_)));
            match input.reach(services, local) {
                Ok(()) => {}
                // A node shares only a part of the shell's commands with it.
                Err(RequestError::Command(line)) if typed => self.launch(at, &format!("crm {line}")),
                Err(why) => {
                    self.note(Some(at), if typed { Kind::Fault } else { Kind::Detail }, format!("refused: {why}"))
                }
            }
        } else if let Some(ended) = waiting.works.iter().position(|(ends, _)| *ends <= now) {
            let (_, mut work) = waiting.works.remove(ended);
            self.falsify_status(&mut work);
            let done = Bug::perform(self.bug, work);
            self.hosts[at].node.iter_mut().zip([done]).for_each(|(node, done)| node.parts().1.handle_done(local, done));
        } else if waiting.writing.as_ref().is_some_and(|writing| writing.due <= now) {
            self.advance_write(at);
        } else {
            return false;
        }
        true
    }

    /// The software of a node has started. No other node relies on it yet, so its first outputs are executed in order.
    pub(crate) fn begin(&mut self, at: NodeIx) {
        self.hosts[at].waiting.device = QuorumDevice::of(&self.hosts[at].config.totem);
        let mut unwritten = Vec::new();
        while let Some(output) = self.hosts[at].node.as_mut().and_then(|node| node.poll_typed()) {
            let Some(output) = output.or_log(|event| self.note_event(at, &event)) else { continue };
            match output {
                Output::Transmit { link, to, datagram } => self.transmit(at, link, to, &datagram),
                Output::Persist(step) => {
                    if !unwritten.is_empty() || !self.hosts[at].disk.apply(&step) {
                        unwritten.push(step);
                    }
                }
                other => self.carry_out(at, other),
            }
        }
        let local = self.hosts[at].clock.local(self.now);
        let Some(node) = self.hosts[at].node.as_mut() else { return };
        node.part();
        node.parts().0.member().count_from(self.builder.script.sequence);
        if !unwritten.is_empty() {
            node.parts().1.begin_unstored(local, unwritten, FULL);
        }
        self.advance(at);
    }

    // --- the disk ----------------------------------------------------------------------------------------------------

    /// Begins a write. Each of its steps takes as long as the disk needs.
    fn write(&mut self, at: NodeIx, begins: Duration, steps: Vec<Persist>) {
        let host = &mut self.hosts[at];
        let due = begins + steps.first().map_or(Duration::ZERO, |step| host.disk.time_of(step));
        host.waiting.writing = Some(Writing { due, left: steps.into() });
    }

    /// The first step that is left is done, and those after it that take no time.
    fn advance_write(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        let Some(writing) = &mut host.waiting.writing else { return };
        let local = host.clock.local(self.now);
        let Some(services) = host.node.as_mut().map(|node| node.parts().1) else { return };
        while let Some(step) = writing.left.pop_front() {
            if !host.disk.apply(&step) {
                host.waiting.writing = None;
                services.handle_write_failure(local, FULL);
                return self.note(Some(at), Kind::Fault, format!("{FULL}: only the other nodes store changes"));
            }
            let time = writing.left.front().map_or(Duration::ZERO, |next| host.disk.time_of(next));
            if time > Duration::ZERO {
                writing.due = self.now + time;
                return;
            }
        }
        host.waiting.writing = None;
        if let Some(sequence) = services.handle_stored(local) {
            let arrives = self.now + latency(&mut self.rng);
            self.hosts[at].waiting.to_ring.add(arrives, ToRing::Stored(sequence));
        }
    }

    /// The software of a node ends by itself. The last commands to its ring member are executed before that, and its
    /// last writes.
    pub(crate) fn finish(&mut self, at: NodeIx) {
        let local = self.hosts[at].clock.local(self.now);
        let host = &mut self.hosts[at];
        let Some(node) = host.node.as_mut() else { return };
        for (_, order) in std::mem::take(&mut host.waiting.to_ring).0 {
            order.reach(node.parts().0, local);
        }
        self.drain_ring(at);
        let host = &mut self.hosts[at];
        let (Some(node), mut time) = (host.node.as_mut(), FLUSH_TIMEOUT) else { return };
        let services = node.parts().1;
        let mut steps = host.waiting.writing.take().map(|writing| writing.left.into());
        while let Some(write) = steps.take().or_else(|| services.poll_write()) {
            let needs = write.iter().map(|step| host.disk.time_of(step)).sum();
            let Some(rest) = time.checked_sub(needs) else { return };
            time = rest;
            if write.iter().all(|step| host.disk.apply(step)) {
                services.handle_stored(local);
            } else {
                services.handle_write_failure(local, FULL);
            }
        }
    }
}

impl ToRing {
    fn reach(self, ring: &mut RingMember, now: Duration) {
        match self {
            ToRing::Command(command) => ring.handle_command(now, command),
            ToRing::Stored(sequence) => ring.handle_stored(sequence),
        }
    }
}

impl Input {
    fn reach(self, services: &mut Services, now: Duration) -> Result<(), RequestError> {
        match self {
            Input::Exit(run, exit) => services.handle_exit(now, run, exit),
            Input::Fitness(resource, fitness) => services.handle_fitness(now, &resource, fitness),
            Input::Request(request) => return services.request_by(now, Caller::default(), request),
            Input::Remote(remote, event) => services.handle_remote(now, &remote, event),
            Input::Shutdown => services.shutdown(now),
        }
        Ok(())
    }
}
