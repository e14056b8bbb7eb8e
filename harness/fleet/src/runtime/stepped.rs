//! A member without threads or sockets, for the simulator, which supplies time and datagrams. Its handles are the real
//! ones.

use super::clock::Clock;
use super::engine::{Core, Handle, Input, Mailbox};
use super::ensemble::{Attachment, open_ensemble};
use super::ring::{RingCommand, detect_exits, reconfigure};
use crate::config::discovery;
use crate::config::ring_config::Plan;
use crate::store::Job;
use crate::{ChangeError, Config, Fleet, JoinError};
use bytes::Bytes;
use harness_drive::keys;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::Duration;
use totem_core::deadlines::earliest;
use totem_core::link::Settings;
use totem_core::member::{LinkIx, Member, Output};
use totem_core::services::{self, Commit, Services, Write};
use totem_core::wire::NodeId;

/// The receive buffer size of a simulated socket.
const RECEIVE_BUFFER: usize = 4 << 20;

/// Idle rotations before the token is held. Real members use 30, which programs cannot observe and which would dominate
/// the simulation's run time.
const IDLE_ROUNDS: u32 = 2;

/// The parameters of one incarnation of a member.
pub struct Start {
    /// The member's name.
    pub name: String,
    /// Its own addresses, and those of the members that have no host name.
    pub addresses: BTreeMap<String, Vec<SocketAddr>>,
    /// The incarnation number.
    pub run: u64,
    /// The last stored ring sequence number.
    pub ring_sequence: u64,
    /// A random seed, different for each incarnation.
    pub seed: [u8; 32],
    /// What its state directory holds, if it has one.
    pub stored: Option<Bytes>,
    /// The member's last commit record, encoded for the location 0.
    pub commit: Option<Bytes>,
    /// Whether to run the link layer with its pings, as real members do, or send plain datagrams.
    pub links: bool,
}

/// An action for the simulator to perform.
pub enum Effect {
    /// Send a datagram.
    Transmit(SocketAddr, Bytes),
    /// Persist a ring sequence number.
    Ring(u64),
    /// Write to the stored state, then acknowledge the ticket.
    Write(u64, Write, Commit),
    /// Log a line.
    Log(String),
}

/// A simulated member. Call [`settle`](Stepped::settle) after every input.
pub struct Stepped {
    clock: Arc<AtomicU64>,
    /// `None` once it has left.
    running: Option<Box<Running>>,
    outputs: VecDeque<Effect>,
    lines: Arc<Lines>,
}

/// Pending log lines.
#[derive(Default)]
struct Lines {
    all: Mutex<VecDeque<String>>,
    /// Avoids taking the lock after every step.
    any: AtomicBool,
}

impl Lines {
    fn add(&self, line: &str) {
        self.all.lock().unwrap_or_else(PoisonError::into_inner).push_back(line.to_owned());
        self.any.store(true, Ordering::Relaxed);
    }

    fn take(&self) -> Option<String> {
        if !self.any.load(Ordering::Relaxed) {
            return None;
        }
        let mut all = self.all.lock().unwrap_or_else(PoisonError::into_inner);
        self.any.store(all.len() > 1, Ordering::Relaxed);
        all.pop_front()
    }
}

struct Running {
    member: Member,
    core: Core,
    /// When the next timer is due.
    due: Option<Duration>,
    /// When to resolve host names again.
    lookups_at: Option<Duration>,
    /// Behind a lock, because simulations are `Sync`.
    inputs: Mutex<mpsc::Receiver<Input>>,
}

impl Stepped {
    /// Starts a voting member. Its resolver must not block, and its log goes to [`Effect::Log`].
    ///
    /// # Errors
    /// As [`Fleet::join`].
    pub fn with_config(mut config: Config, start: Start, now: Duration) -> Result<(Stepped, Fleet), JoinError> {
        let Start { name, addresses, run, ring_sequence, seed, stored, commit, links } = start;
        let lines: Arc<Lines> = Arc::default();
        let log = lines.clone();
        config.resolver_blocks = false;
        let config = config.log(move |line| log.add(line));
        config.check()?;
        let plan = Plan::at(&config, addresses)?;
        let (node, is_durable) = (NodeId(plan.engine.local_node().id), stored.is_some());
        let (state, commit) = (stored.unwrap_or_default(), commit.map(|bytes| (bytes, 0)));
        let start = services::Start { node, entropy: run, ring_sequence, state, commit };
        let (mut member, services, roster, lookups_at) =
            open_ensemble(&config, plan, start, is_durable, now, |plan, _| {
                plan.engine.totem.timers.seqno_unchanged_const = IDLE_ROUNDS;
                let interface_mtu = plan.engine.links.iter().map(|link| (link.number, crate::ETHERNET_MTU)).collect();
                let protection = keys::protection(&plan.engine)?;
                // Without a secret, all addresses are on loopback.
                let lookups_at = protection.is_some().then_some(now);
                let links = links.then(|| Settings { config: plan.engine.clone(), protection, interface_mtu, seed });
                Ok((
                    Attachment { links, buffer_size: RECEIVE_BUFFER, process_id: 1, reserved: ring_sequence },
                    lookups_at,
                ))
            })?;
        detect_exits(&mut member);

        let clock = Arc::new(AtomicU64::new(u64::try_from(now.as_nanos()).unwrap_or(u64::MAX)));
        let (core, shared) = Core::new(services, roster, Clock::Virtual(clock.clone()));
        let (sender, inputs) = mpsc::channel();
        // There is no thread to wait for, so the channel starts disconnected.
        let handle =
            Arc::new(Handle::new(Mailbox::new(sender, shared), mpsc::channel().1, std::thread::current().id()));
        let running = Running { member, core, due: Some(now), lookups_at, inputs: Mutex::new(inputs) };
        let stepped = Stepped { clock, running: Some(Box::new(running)), outputs: VecDeque::new(), lines };
        Ok((stepped, Fleet { handle, name: name.into() }))
    }

    /// Sets the clock that its handles read.
    pub fn set(&self, now: Duration) {
        self.clock.store(u64::try_from(now.as_nanos()).unwrap_or(u64::MAX), Ordering::Release);
    }

    /// The services of the member; `None` when it has left.
    pub fn services(&self) -> Option<&Services> {
        self.running.as_deref().map(|running| &running.core.services)
    }

    /// Handles a received datagram.
    pub fn handle_datagram(&mut self, now: Duration, from: SocketAddr, datagram: Bytes) {
        if let Some(running) = &mut self.running {
            running.member.handle_datagram(now, LinkIx(0), from, datagram);
        }
    }

    /// Reports that the machine of a member has closed its liveness connection.
    pub fn handle_hang_up(&mut self, now: Duration, member: &str) {
        if let Some(running) = &mut self.running {
            running.member.handle_hang_up(now, Config::number(member));
        }
    }

    /// The current view; `None` when the member has left.
    pub fn view(&self) -> Option<crate::View> {
        self.running.as_deref().map(|running| running.core.shared.view())
    }

    /// Reports that the writes up to a ticket are durable, or have failed.
    pub fn handle_stored(&mut self, now: Duration, done: Result<u64, String>) {
        self.set(now);
        if let Some(running) = &mut self.running {
            running.core.stored(done.map(Some));
        }
    }

    /// Reports how many bytes the state files may take. A real member knows that before its first step.
    pub fn handle_capacity(&mut self, now: Duration, bytes: u64) {
        if let Some(running) = &mut self.running {
            running.core.services.handle_capacity(now, bytes);
        }
    }

    /// Starts a graceful shutdown.
    pub fn leave(&mut self) {
        if let Some(running) = &mut self.running {
            running.core.leave(None);
        }
    }

    /// The next deadline.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.running.as_deref()?.due
    }

    /// Returns the next action.
    pub fn poll_output(&mut self) -> Option<Effect> {
        self.outputs.pop_front().or_else(|| self.lines.take().map(Effect::Log))
    }

    /// Handles due timers and pending requests. Returns whether any handle may have been woken.
    pub fn settle(&mut self, now: Duration) -> bool {
        self.set(now);
        let Some(running) = &mut self.running else { return false };
        let progressed = running.settle(now, &mut self.outputs);
        if running.core.has_left()
            && let Some(mut running) = self.running.take()
        {
            running.member.shutdown(now);
            running.route_outputs(now, &mut self.outputs);
            running.core.end();
            return true;
        }
        progressed
    }
}

impl Running {
    fn handle_timeout(&mut self, now: Duration) {
        if self.member.poll_timeout().is_some_and(|at| at <= now) {
            self.member.handle_timeout(now);
        }
        if self.core.services.poll_timeout().is_some_and(|at| at <= now) {
            self.core.services.handle_timeout(now);
        }
        if self.core.reconfiguration.retry_at.is_some_and(|at| at <= now) {
            self.core.run_deferred();
        }
        if self.lookups_at.is_some_and(|at| at <= now) {
            self.lookups_at = Some(now + discovery::RETRY_INTERVAL);
            for (member, endpoints) in self.core.poll_lookups() {
                let answers = endpoints.iter().map(|endpoint| endpoint.look_up_blocking(&self.core.config)).collect();
                self.core.handle_lookup(member, answers);
            }
        }
    }

    fn settle(&mut self, now: Duration, outputs: &mut VecDeque<Effect>) -> bool {
        if self.due.is_some_and(|due| due <= now) {
            self.handle_timeout(now);
        }
        // As in a real member, the token renews the lease before the services see what it has delivered.
        self.member.visit().into_iter().for_each(|visit| self.core.shared.renew_lease(visit));
        let mut progressed = false;
        loop {
            let mut any = self.take_inputs();
            self.route_outputs(now, outputs);
            let Running { member, core, .. } = self;
            if let Some(lists) = member.poll_lists() {
                core.reconcile_lists(lists);
            }
            let sent = core.services.handle_member(now, member);
            while let Some(output) = core.services.poll_output() {
                any = true;
                if let Some(Job::State(ticket, write, commit)) = core.take_output(output) {
                    outputs.push_back(Effect::Write(ticket, write, commit));
                }
            }
            while !core.ring_commands.is_empty() {
                any = true;
                match core.ring_commands.remove(0) {
                    RingCommand::Introduce(list) => member.introduce(list),
                    RingCommand::Describe(own) => _ = member.with_links(now, |links| links.set_introduction(now, own)),
                    RingCommand::Configure(mut config, ports) => {
                        config.totem.timers.seqno_unchanged_const = IDLE_ROUNDS;
                        reconfigure(member, now, &config, ports, &core.log);
                    }
                    RingCommand::Secret(_) => {
                        core.secret_changed(Err(ChangeError::Secret("that is not simulated".to_owned())))
                    }
                }
            }
            progressed |= any;
            if !any && !sent {
                break;
            }
        }
        progressed |= self.core.publish(now);
        let Running { member, core, due, lookups_at, .. } = self;
        *due = earliest(&[
            member.poll_timeout(),
            core.services.poll_timeout(),
            core.leave_deadline,
            *lookups_at,
            core.reconfiguration.retry_at,
            core.next_timer(),
        ]);
        progressed
    }

    fn take_inputs(&mut self) -> bool {
        let mut any = false;
        loop {
            let input = self.inputs.get_mut().unwrap_or_else(PoisonError::into_inner).try_recv();
            match input {
                Ok(Input::Command(command)) => command(&mut self.core),
                Ok(Input::Request(request, caller)) => self.core.request(request, caller),
                Ok(Input::HandlesDropped) => self.core.leave(None),
                // Only the storage thread sends this.
                Ok(Input::Stored(_)) => {}
                Err(_) => return any,
            }
            any = true;
        }
    }

    /// Routes the ring's outputs to the simulator or to the services.
    fn route_outputs(&mut self, now: Duration, outputs: &mut VecDeque<Effect>) {
        while let Some(output) = self.member.poll_output() {
            match output {
                Output::Transmit { to, datagram, .. } => outputs.push_back(Effect::Transmit(to, datagram)),
                Output::PersistRingSequence(number) => {
                    outputs.push_back(Effect::Ring(number));
                    self.member.handle_stored(number);
                }
                other => self.core.services.handle_output(now, &other),
            }
        }
    }
}
