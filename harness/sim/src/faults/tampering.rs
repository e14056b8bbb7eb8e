//! Makes nodes break a rule, so that tests see that the checkers find it.
//!
//! The code of the nodes is not changed. Only messages are changed, held back or invented here: between ring member and
//! services, between services and scheduler, and between services and agents.

use crate::Bug;
use agents::model::{Fault, InjectedFault};
use agents::standard::{Call, Exit, RunId, Standard};
use bytes::Bytes;
use cib_core::rules::is_true;
use cib_core::xml::Document;
use harness_node::wire::{Envelope, Message};
use harness_node::{Services, Work};
use policy_core::coordinator::controller::{self, Receiver, View};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::member;

/// How many messages pass between two that are changed.
const EVERY: u64 = 40;

/// The injected bug of a node, with its state.
#[derive(Clone, Debug)]
pub(crate) struct Tampering {
    bug: Bug,
    id: u32,
    names: BTreeMap<u32, String>,
    /// Number of messages that could have been changed.
    seen: u64,
    /// Sequence and members of the current ring.
    ring: (u64, Vec<u32>),
    /// A message that is held back until another one has passed it.
    late: Option<member::Output>,
    /// Runs of agents whose results are changed or lost.
    runs: BTreeSet<RunId>,
}

impl Tampering {
    pub(crate) fn new(bug: Bug, id: u32, nodes: &[String]) -> Self {
        let names = (1..).zip(nodes.iter().cloned()).collect();
        Tampering { bug, id, names, seen: 0, ring: (0, Vec::new()), late: None, runs: BTreeSet::new() }
    }

    /// The node starts. Messages held back before are gone.
    pub(crate) fn starts(&mut self) {
        (self.late, self.runs) = (None, BTreeSet::new());
    }

    /// Whether it is time to change something: once in `every` calls.
    fn is_time(&mut self, every: u64) -> bool {
        self.seen += 1;
        self.seen.is_multiple_of(every)
    }

    /// Changes what the scheduler is to work on.
    pub(crate) fn plan(&self, work: &mut Work) {
        if self.bug == Bug::StartAnywhere
            && let Some((stored, leaving)) = work.scheduled()
        {
            invert_standby_and_shutdown(stored);
            leaving.clear();
        }
    }

    /// Passes an output of the ring member to the services.
    pub(crate) fn deliver(&mut self, services: &mut Services, now: Duration, output: member::Output) {
        let member::Output::Message { from, payload, .. } = &output else {
            let is_view = matches!(output, member::Output::Synchronized(_) | member::Output::Quorum(_));
            if let member::Output::Configuration(change) = &output {
                self.ring = (change.ring.seq, change.members.iter().map(|node| node.0).collect());
            }
            services.handle_ring(now, output);
            if self.bug == Bug::Deaf {
                self.hide_others(services, now, is_view);
            }
            return;
        };
        let from = from.0;
        let (Some(stamp), Ok(Message::First(envelope))) = Message::decode(payload, u32::MAX) else {
            return services.handle_ring(now, output);
        };
        match (self.bug, envelope) {
            (Bug::OutOfOrder, _) if self.id == 2 => {
                let late = self.late.take();
                if late.is_none() && self.is_time(EVERY) {
                    self.late = Some(output);
                    return;
                }
                services.handle_ring(now, output);
                late.into_iter().for_each(|late| services.handle_ring(now, late));
            }
            (Bug::DivergeCopy, Envelope::Cib(bytes)) if self.id == 2 && self.is_time(EVERY) => {
                let text = String::from_utf8_lossy(&bytes).replacen("exec-time=\"", "exec-time=\"1", 1);
                let changed = Message::First(Envelope::Cib(text.into_bytes()));
                services.handle_ring(now, instead(output, changed.encode(stamp, 1)));
            }
            (Bug::Deaf, Envelope::Controller(..)) if !self.receives_from(from) => {
                services.handle_ring(now, instead(output, withheld().encode(stamp, 1)));
            }
            (
                Bug::HalfJoined,
                Envelope::Controller(Receiver::Node(to), controller::Message::JoinResult { join, accepted: true, .. }),
            ) if self.is_highest(to) && from != to && join.is_multiple_of(2) => {
                services.handle_ring(now, instead(output, withheld().encode(stamp, 1)));
                if self.id == from {
                    let node_state = format!("<node_state id=\"{to}\" uname=\"{}\"/>", self.names[&to]);
                    let confirmed = controller::Message::JoinConfirm { join, node_state };
                    services.with_controller(now, |c| c.handle_message(now, to, Receiver::Node(from), confirmed));
                }
            }
            _ => services.handle_ring(now, output),
        }
    }

    /// Makes the controller treat nodes whose messages it does not get as lost. `is_view`: it may just have received
    /// the full membership.
    fn hide_others(&self, services: &mut Services, now: Duration, is_view: bool) {
        let hidden: Vec<u32> = self.names.keys().copied().filter(|&id| !self.receives_from(id)).collect();
        let members = self.ring.1.iter().filter(|&&id| self.receives_from(id)).map(|&id| (id, self.names[&id].clone()));
        let view = View { sequence: self.ring.0, members: members.collect(), quorate: services.status().quorate };
        services.with_controller(now, |controller| {
            controller.handle_group(now, &[], &hidden);
            if is_view {
                controller.handle_view(now, view);
            }
        });
    }

    /// Whether the controller of this node gets messages from that of another one.
    fn receives_from(&self, other: u32) -> bool {
        self.is_highest(other) == self.is_highest(self.id)
    }

    fn is_highest(&self, id: u32) -> bool {
        self.names.keys().next_back() == Some(&id)
    }

    /// The node runs an agent. Returns a result if the agent is to end at once without doing anything.
    pub(crate) fn run_begins(&mut self, call: &Call) -> Option<InjectedFault> {
        let is_switch = call.agent.standard == Standard::Stonith;
        let is_hit = match self.bug {
            Bug::ForgetFailures => call.interval_ms > 0,
            Bug::LoseResults => call.interval_ms == 0 && !is_switch && self.is_time(EVERY / 8),
            _ => false,
        };
        if is_hit {
            self.runs.insert(call.run);
        }
        let cuts = is_switch && matches!(call.action.as_str(), "off" | "reboot");
        let lies = InjectedFault::new(Fault::Exit { code: 0, reason: None })
            .resource(&call.resource)
            .action(&call.action)
            .times(1);
        (self.bug == Bug::RecoverUnfenced && cuts).then_some(lies)
    }

    /// An agent's run has ended. Returns the result to tell the node, if any.
    pub(crate) fn run_ends(&mut self, run: RunId, exit: Exit) -> Option<Exit> {
        match (self.runs.remove(&run), self.bug) {
            (true, Bug::LoseResults) => None,
            // Exit code 8 means a promoted resource that works.
            (true, _) if exit != Exit::code(8) => Some(Exit::code(0)),
            _ => Some(exit),
        }
    }
}

/// A message without effect, to replace one that is to be lost.
fn withheld() -> Message {
    Message::First(Envelope::Controller(Receiver::Node(0), controller::Message::Hello))
}

/// Replaces the content of an ordered message.
fn instead(mut message: member::Output, content: Vec<u8>) -> member::Output {
    if let member::Output::Message { payload, .. } = &mut message {
        *payload = Bytes::from(content);
    }
    message
}

/// Reverses standby and requests to shut down in the CIB.
fn invert_standby_and_shutdown(doc: &mut Document) {
    let pairs = doc.descendants(doc.root()).filter(|&n| doc.name(n) == "nvpair");
    let requests = pairs.filter(|&n| matches!(doc.attr(n, "name"), Some("standby" | "shutdown")));
    for pair in requests.collect::<Vec<_>>() {
        let works = doc.attr(pair, "name") == Some("standby") && !is_true(doc.attr(pair, "value"));
        doc.set_attr(pair, "value", if works { "1" } else { "0" });
    }
}
