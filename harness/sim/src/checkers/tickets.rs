//! Invariant 2: an acknowledged revocation or standby of a ticket is kept, until a client grants or activates it.
//!
//! The simulator is the client of `crm site ticket VERB ID`, so it knows the answer. A revocation is lost if most nodes
//! have the ticket, or if a coordinator that has gained quorum since starts a resource on the strength of it.

use crate::checkers::durability::Mark;
use crate::scenario::Step;
use crate::{Kind, NodeIx, Simulation};
use cib_core::cib::Operation;
use cib_core::xml::Document;
use harness_node::{Event, NodeEvent, Request};
use policy_core::coordinator::controller::{CibWrite, Event as ControllerEvent};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Commands are numbered from here, above all marks.
const FIRST_NUMBER: u64 = 1 << 48;
/// How long the other nodes may take to apply what one has acknowledged.
const DELIVERY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verb {
    Grant,
    Revoke,
    Standby,
    Activate,
}

#[derive(Clone, Debug)]
struct Command {
    verb: Verb,
    ticket: String,
}

impl Command {
    /// Reads the arguments of `crm`.
    fn parse(line: &str) -> Option<Command> {
        let ["site", "ticket", verb, ticket] = line.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        let verb = match verb {
            "grant" => Verb::Grant,
            "revoke" => Verb::Revoke,
            "standby" => Verb::Standby,
            "activate" => Verb::Activate,
            _ => return None,
        };
        (!ticket.contains(['"', '\'', '\\'])).then(|| Command { verb, ticket: ticket.to_owned() })
    }

    /// A grant may end a standby, because a restarted cluster has forgotten that together with the old grant.
    fn undoes(&self, other: &Command) -> bool {
        self.ticket == other.ticket
            && matches!(
                (self.verb, other.verb),
                (Verb::Grant, Verb::Revoke | Verb::Standby) | (Verb::Activate, Verb::Standby)
            )
    }

    fn write(&self, calendar: Duration) -> CibWrite {
        CibWrite::merge("status", |doc, root| {
            let tickets = doc.append(root, "tickets");
            let state = doc.append(tickets, "ticket_state");
            doc.set_attr(state, "id", &self.ticket);
            let name = if matches!(self.verb, Verb::Grant | Verb::Revoke) { "granted" } else { "standby" };
            doc.set_attr(state, name, &matches!(self.verb, Verb::Grant | Verb::Standby).to_string());
            if self.verb == Verb::Grant {
                doc.set_attr(state, "last-granted", &calendar.as_secs().to_string());
            }
        })
    }

    /// Whether a CIB contradicts this revocation or standby.
    fn is_lost_in(&self, cib: &Document) -> bool {
        let state = cib.path(cib.root(), &["status", "tickets"]).and_then(|all| cib.find_id(all, &self.ticket));
        let is = |name| state.and_then(|state| cib.attr(state, name)) == Some("true");
        is("granted") && (self.verb == Verb::Revoke || !is("standby"))
    }

    /// Whether this is the start of a resource that a constraint ties to the ticket by name.
    fn forbids(&self, cib: &Document, operation_key: &str) -> bool {
        let Some(resource) = operation_key.strip_suffix("_start_0") else { return false };
        let all = cib.path(cib.root(), &["configuration", "constraints"]);
        all.into_iter().flat_map(|all| cib.children_named(all, "rsc_ticket")).any(|n| {
            ["ticket", "rsc", "rsc-role"].map(|name| cib.attr(n, name)) == [Some(&*self.ticket), Some(resource), None]
        })
    }
}

/// The arguments of `crm`, if a command line is a ticket command.
pub(crate) fn arguments(line: &str) -> Option<&str> {
    line.strip_prefix("crm ").filter(|rest| Command::parse(rest).is_some())
}

impl Step {
    /// Whether this step needs a [`Launcher`](crate::tools::Launcher). Commands do, except `crm site ticket` with
    /// `grant`, `revoke`, `standby` or `activate`.
    pub fn needs_launcher(&self) -> bool {
        matches!(self, Step::Command(_, line) if arguments(line).is_none())
    }
}

#[derive(Clone, Debug)]
struct Unanswered {
    command: Command,
    node: NodeIx,
    boot: u32,
    /// A command that undoes it ran at the same time, and may have been applied later.
    raced: bool,
}

#[derive(Clone, Debug)]
struct Acknowledged {
    command: Command,
    time: Duration,
    /// The nodes that have gained quorum since.
    quorate_since: BTreeSet<NodeIx>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Tickets {
    sent: u64,
    unanswered: BTreeMap<u64, Unanswered>,
    acknowledged: Vec<Acknowledged>,
    /// Tickets may have been granted in a way that this checker does not see.
    pub(crate) untracked: bool,
}

impl Tickets {
    /// A node has lost its disk, so a quorum need not have one that knows of the revocations.
    pub(crate) fn erased(&mut self) {
        self.acknowledged.clear();
    }
}

impl Simulation {
    /// Turns a ticket command into a write that is answered. Other requests stay as they are.
    pub(crate) fn track_ticket(&mut self, at: NodeIx, request: Request) -> Request {
        let (hosts, tickets) = (&self.hosts, &mut self.check.tickets);
        let command = match &request {
            Request::Crm(line) => Command::parse(line),
            Request::Cib { request, .. } => {
                // A pushed copy must not grant anything, except on Pacemaker, which does not screen it.
                // The old software runs until its shutdown is complete.
                let screens = hosts[at].node().is_none_or(|node| node.upgrade().newest > 1);
                let is_screened = request.operation == Operation::Replace && screens;
                tickets.untracked |=
                    !is_screened && request.input.as_ref().is_some_and(|input| input.write().contains("ticket_state"));
                None
            }
            _ => None,
        };
        let Some(command) = command else { return request };
        tickets.unanswered.retain(|_, other| hosts[other.node].node.is_some() && hosts[other.node].boot == other.boot);
        tickets.unanswered.values_mut().for_each(|other| other.raced |= command.undoes(&other.command));
        tickets.acknowledged.retain(|other| !command.undoes(&other.command));
        let raced = tickets.unanswered.values().any(|other| other.command.undoes(&command));
        let (host, number) = (&hosts[at], FIRST_NUMBER + tickets.sent);
        let writes = vec![command.write(host.epoch() + host.clock.local(self.now))];
        tickets.sent += 1;
        tickets.unanswered.insert(number, Unanswered { command, node: at, boot: host.boot, raced });
        Request::Write { number, writes }
    }

    /// Takes every event of a node. Returns whether it is the answer to a ticket command.
    pub(crate) fn check_tickets(&mut self, at: NodeIx, event: &NodeEvent) -> bool {
        // A machine that returns to a snapshot repeats old commands, and takes its disk back.
        self.check.tickets.untracked |= self.hosts[at].reverted;
        let NodeEvent::Basic(event) = event else { return false };
        match *event {
            Event::Acknowledged { number, ok } if number >= FIRST_NUMBER => {
                self.ticket_answered(at, number, ok);
                return true;
            }
            Event::Quorum(true) => {
                self.check.tickets.acknowledged.iter_mut().for_each(|it| it.quorate_since.extend([at]))
            }
            Event::Synchronized { .. } | Event::Controller(_) if !self.check.tickets.untracked => {
                let lost = self.check.tickets.acknowledged.iter().position(|it| self.is_ticket_lost(it, at, event));
                if let Some(lost) = lost {
                    let Command { verb, ticket } = self.check.tickets.acknowledged.remove(lost).command;
                    let what = if verb == Verb::Revoke { "revocation" } else { "standby" };
                    let text = format!("the acknowledged {what} of ticket {ticket} is lost");
                    self.check.broken(self.now, 2, text);
                }
            }
            _ => {}
        }
        false
    }

    fn ticket_answered(&mut self, at: NodeIx, number: u64, ok: bool) {
        let Some(Unanswered { command, raced, .. }) = self.check.tickets.unanswered.remove(&number) else { return };
        let outcome = if ok { "succeeded" } else { "failed" };
        self.note(Some(at), Kind::Fault, format!("the command for ticket {} has {outcome}", command.ticket));
        let Some((node, Mark { in_every_quorum, .. })) = self.hosts[at].node().zip(self.mark_of(at)) else { return };
        // The product cannot know of a later quorum that lowers its votes or ignores them, and a failed disk has nothing.
        let is_excused =
            self.minority_may_write(node.cib()) || (node.status().quorate && !self.check.faulty_disks.is_empty());
        if ok && !raced && (in_every_quorum || !is_excused) && matches!(command.verb, Verb::Revoke | Verb::Standby) {
            let acknowledged = Acknowledged { command, time: self.now, quorate_since: BTreeSet::new() };
            self.check.tickets.acknowledged.push(acknowledged);
        }
    }

    fn is_ticket_lost(&self, acknowledged: &Acknowledged, at: NodeIx, event: &Event) -> bool {
        let Acknowledged { command, time, quorate_since, .. } = acknowledged;
        let Some(node) = self.hosts[at].node().filter(|node| command.is_lost_in(node.cib())) else { return false };
        let starts = matches!(event, Event::Controller(ControllerEvent::Initiating { operation_key, .. })
            if command.forbids(node.cib(), operation_key));
        let holders = self.hosts.iter().filter_map(|host| host.node()).filter(|node| command.is_lost_in(node.cib()));
        self.now >= *time + DELIVERY
            && ((starts && quorate_since.contains(&at)) || holders.count() * 2 > self.hosts.len())
    }
}
