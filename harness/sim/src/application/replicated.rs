//! The test's own replicated states. Each node's process has a copy. They use a separate ring over the same faulty
//! network.

use crate::application::Opaque;
use crate::{NodeIx, SimEvent, Simulation};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::Duration;
use totem_core::config::Timers;
use totem_core::member::{self, LinkIx, Member};
use totem_core::ring;
use totem_core::services::{Config, Identity, Outcome, Output, RawEnsemble, Request, RequestId, Services, Told};
use totem_core::wire::NodeId;

/// Makes a state.
#[derive(Clone, Debug)]
pub(crate) struct StateMaker {
    pub(crate) name: String,
    pub(crate) register: Opaque<dyn Fn(&mut Services) + Send + Sync>,
}

// As for `Opaque`.
impl UnwindSafe for Copies {}
impl RefUnwindSafe for Copies {}

/// A command to a replicated state, with its result.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Command {
    /// When the command is sent.
    pub time: Duration,
    /// The node whose process sends the command. Nothing is sent while that is down or hangs.
    pub node: String,
    /// The state.
    pub state: String,
    /// The encoded command.
    pub command: Bytes,
    /// The answer; `None` as long as there is none. If the process that waited for it has ended, there never is one.
    pub outcome: Option<Outcome>,
}

/// A scheduled event of a node's replicas.
#[derive(Clone, Debug)]
pub(crate) enum Replicated {
    /// A datagram arrives.
    Datagram(NodeIx, Bytes),
    /// A timer is due.
    Wakes,
}

/// The copies of a node, and the state of their ring on its disk.
#[derive(Default)]
pub(crate) struct Copies {
    ensemble: Option<Box<RawEnsemble>>,
    ring_sequence: u64,
    /// Commands that wait for their answers.
    asked: BTreeMap<RequestId, usize>,
    /// The earliest timer that is in the queue.
    wakes: Option<Duration>,
}

impl Copies {
    pub(crate) fn services(&self) -> Option<&Services> {
        self.ensemble.as_deref().map(RawEnsemble::services)
    }
}

fn id(node: NodeIx) -> NodeId {
    NodeId(node as u32 + 1)
}

/// The address of a node in that ring, from [`member::Config::for_nodes`].
fn address(node: NodeIx) -> SocketAddr {
    let [_, b, c, d] = id(node).0.to_be_bytes();
    SocketAddr::from(([10, b, c, d], 5405))
}

fn place(address: SocketAddr) -> Option<NodeIx> {
    let IpAddr::V4(ip) = address.ip() else { return None };
    let [_, b, c, d] = ip.octets();
    usize::try_from(u32::from_be_bytes([0, b, c, d])).ok()?.checked_sub(1)
}

impl Simulation {
    /// A node's process starts. Its copies are empty until they get their content from the others.
    pub(crate) fn copies_start(&mut self, at: NodeIx) {
        if self.builder.states.is_empty() {
            return;
        }
        let nodes: Vec<NodeId> = (0..self.hosts.len()).map(id).collect();
        let timers = Timers::with(&[("token", 1000)], nodes.len());
        let config = member::Config { ring: ring::Config::derive(timers), ..member::Config::for_nodes(&nodes) };
        let host = &mut self.hosts[at];
        let now = host.clock.local(self.now);
        let identity = member::Identity::new(id(at), host.config.seed.wrapping_add(u64::from(host.boot)));
        let identity = member::Identity { ring_sequence: host.copies.ring_sequence, ..identity };
        let mut member = Member::new(config.without_quorum(), identity, now).expect("these nodes and timers work");
        member.rely_on_storage();
        let run = Identity::new(id(at), u64::from(host.boot));
        let mut ensemble =
            RawEnsemble::new(member, Config::new(nodes).in_memory(), run, now).expect("these voters work");
        let states = &self.builder.states;
        ensemble.with_services(now, |services| states.iter().for_each(|state| (state.register.0)(services)));
        let ring_sequence = host.copies.ring_sequence;
        host.copies = Copies { ensemble: Some(Box::new(ensemble)), ring_sequence, ..Copies::default() };
        self.copies_drain(at);
    }

    /// The process has ended, and its copies with it.
    pub(crate) fn copies_end(&mut self, at: NodeIx) {
        let ring_sequence = self.hosts[at].copies.ring_sequence;
        self.hosts[at].copies = Copies { ring_sequence, ..Copies::default() };
    }

    pub(crate) fn handle_replica_event(&mut self, at: NodeIx, what: Replicated) {
        let host = &mut self.hosts[at];
        let now = host.clock.local(self.now);
        let Some(ensemble) = &mut host.copies.ensemble else { return };
        match what {
            Replicated::Datagram(from, datagram) => {
                ensemble.handle_datagram(now, LinkIx(0), address(from), datagram);
            }
            // An earlier timer was set meanwhile, which has replaced this one.
            Replicated::Wakes if host.copies.wakes.is_none_or(|at| at > self.now) => return,
            Replicated::Wakes => {
                host.copies.wakes = None;
                if ensemble.poll_timeout().is_some_and(|at| at <= now) {
                    ensemble.handle_timeout(now);
                }
            }
        }
        self.copies_drain(at);
    }

    /// Sends the command with this number.
    pub(crate) fn command(&mut self, number: usize) {
        let Command { node, state, command, .. } = self.commands[number].clone();
        let Some(at) = self.index(&node).filter(|&at| self.hosts[at].paused.is_none()) else { return };
        let host = &mut self.hosts[at];
        let now = host.clock.local(self.now);
        let Some(ensemble) = &mut host.copies.ensemble else { return };
        let request = ensemble.request(now, Request::command(state, command));
        host.copies.asked.insert(request, number);
        self.copies_drain(at);
    }

    fn copies_drain(&mut self, at: NodeIx) {
        while let Some(output) = self.hosts[at].copies.ensemble.as_mut().and_then(|e| e.poll_output()) {
            match output {
                Told::Member(member::Output::Transmit { to, datagram, .. }) => {
                    let Some(node) = place(to) else { continue };
                    let copy = || Replicated::Datagram(at, datagram.clone());
                    self.send(at, node, 0, |boot| SimEvent::Replicated { node, boot, what: copy() });
                }
                Told::Member(member::Output::PersistRingSequence(sequence)) => {
                    self.hosts[at].copies.ring_sequence = sequence;
                }
                Told::Services(Output::Answer { request, outcome }) => {
                    if let Some(number) = self.hosts[at].copies.asked.remove(&request) {
                        self.commands[number].outcome = Some(outcome);
                    }
                }
                _ => {}
            }
        }
        let host = &self.hosts[at];
        let Some(due) = host.copies.ensemble.as_ref().and_then(|e| e.poll_timeout()) else { return };
        let due = host.clock.virtual_time(due).max(self.now + Duration::from_micros(1));
        // One that has passed was lost while the process hung, or is about to happen.
        if host.copies.wakes.filter(|at| *at > self.now).is_none_or(|at| due < at) {
            let boot = host.boot;
            self.hosts[at].copies.wakes = Some(due);
            self.schedule(due, SimEvent::Replicated { node: at, boot, what: Replicated::Wakes });
        }
    }
}
