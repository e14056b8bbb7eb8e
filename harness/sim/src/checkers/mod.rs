//! The safety invariants, read from public status only. `ARCHITECTURE.md` lists them.

mod audit;
pub(crate) mod configuration;
mod disruptions;
pub(crate) mod durability;
mod equal_copies;
pub mod evs;
mod handovers;
mod healthy_majority;
mod histories;
pub(crate) mod instances;
mod joins;
pub(crate) mod oracles;
mod outages;
mod overlaps;
mod pending_actions;
mod plans;
mod refusals;
mod settled;
mod starts;
#[cfg(test)]
mod tests;
pub(crate) mod tickets;
mod total_order;

use crate::NodeIx;
use crate::world::host::Host;
use crate::world::pacemaker::ProtocolChecker;
use cib_core::xml::{Document, XmlNode};
use durability::{Epoch, Marks};
use equal_copies::EqualCopies;
use harness_node::{Node, Order};
use healthy_majority::HealthyMajority;
use instances::{Active, Instances, activates};
use joins::Joins;
use overlaps::{Overlaps, changed};
use pending_actions::PendingActions;
use plans::Plans;
use policy_core::coordinator::controller::{Event, State};
use starts::Starts;
use std::collections::BTreeSet;
use std::time::Duration;
use tickets::Tickets;
use total_order::TotalOrder;
use totem_core::member;

/// The number for rules of the test itself.
pub(crate) const OWN_RULE: u8 = 0;

/// A broken invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The virtual time of the violation.
    pub time: Duration,
    /// The number of the safety rule, as in the list "Safety rules" of `ARCHITECTURE.md`. 0: a rule of the test itself.
    pub invariant: u8,
    /// What was seen.
    pub text: String,
}

/// How long a new ring may take until only one node coordinates.
const SETTLING: Duration = Duration::from_secs(3);

/// The rules that only a correct plan can keep.
const RULES_OF_PLANS: [u8; 5] = [6, 9, 10, 13, 14];

/// Checks the invariants after every step.
#[derive(Clone, Debug, Default)]
pub(crate) struct Checker {
    pub(crate) violations: Vec<Violation>,
    pub(crate) instances: Instances,
    /// Present with `disruptions fail`, until the first fault.
    pub(crate) disruptions: Option<disruptions::Disruptions>,
    outages: outages::Outages,
    next_audit: Duration,
    /// The resources and fence devices whose agents were made to fail, until `agents well`.
    pub(crate) faulty_agents: BTreeSet<String>,
    /// The members whose disks have ever had a fault.
    pub(crate) faulty_disks: BTreeSet<String>,
    /// The members that were asked to shut down, each with the number of that start of its software.
    leaving: BTreeSet<(NodeIx, u32)>,
    /// The members that have shut down with services running, until they join again.
    left_services: BTreeSet<String>,
    /// The instances that an operator has started by hand.
    pub(crate) started_by_hand: BTreeSet<(String, String)>,
    /// The instances whose history an operator has deleted while no resource had their id.
    released: BTreeSet<(String, String)>,
    /// The coordinator and the version of the configuration that the limits of instances were read from.
    limits_from: Option<(NodeIx, Epoch)>,
    ring_since: Vec<Duration>,
    /// The members and remote hosts that were ever fenced.
    pub(crate) fenced: BTreeSet<String>,
    /// When which host was switched off, or reset itself.
    pub(crate) fencings: Vec<(Duration, String)>,
    pub(crate) marks: Marks,
    pub(crate) tickets: Tickets,
    pub(crate) copies: EqualCopies,
    pub(crate) order: TotalOrder,
    pub(crate) pending_actions: PendingActions,
    overlaps: Overlaps,
    starts: Starts,
    joins: Joins,
    pub(crate) plans: Plans,
    healthy_majority: HealthyMajority,
    pub(crate) protocol_checker: ProtocolChecker,
    /// Whether the cluster began with Pacemaker nodes.
    pub(crate) mixed: bool,
    /// Whether plans are made from a falsified status.
    pub(crate) has_wrong_plans: bool,
    pub(crate) refusals: Vec<harness_node::RefusedOperation>,
    /// When a node last woke by a timer, and how many did at that instant.
    woken: (Duration, u32),
}

impl Checker {
    pub(crate) fn new(cib: &Document, nodes: &[String]) -> Self {
        let mut instances = Instances::default();
        instances.configure(cib, calendar(Duration::ZERO));
        Checker {
            instances,
            ring_since: vec![Duration::ZERO; nodes.len()],
            copies: EqualCopies::new(nodes.len(), history_size(cib, nodes.len())),
            ..Checker::default()
        }
    }

    pub(crate) fn broken(&mut self, time: Duration, invariant: u8, text: String) {
        if !(self.has_wrong_plans && RULES_OF_PLANS.contains(&invariant)) {
            self.violations.push(Violation { time, invariant, text });
        }
    }

    pub(crate) fn own_rule(&mut self, time: Duration, text: String) {
        self.broken(time, OWN_RULE, text);
    }

    pub(crate) fn ring_changed(&mut self, node: NodeIx, now: Duration) {
        self.ring_since[node] = now;
    }

    /// Whether a node has been in its ring for a while.
    pub(crate) fn has_settled(&self, node: NodeIx, now: Duration) -> bool {
        now >= self.ring_since[node] + SETTLING
    }

    /// A node's software starts. The others may only now receive messages that it sent before its last end.
    pub(crate) fn started(&mut self, node: NodeIx, name: &str) {
        self.starts.down(node, name);
    }

    pub(crate) fn down(&mut self, now: Duration, node: NodeIx, name: &str) {
        self.copies.down(node);
        self.overlaps.forget(node);
        self.protocol_checker.down(node);
        self.pending_actions.down(now, node, name);
        self.starts.down(node, name);
    }

    /// Checks the step invariants on an event of a controller.
    pub(crate) fn on_event(&mut self, now: Duration, at: NodeIx, host: &Host, event: &Event) {
        if let (Event::Initiating { task, operation_key, .. }, Some(node)) = (event, host.node())
            && activates(task)
        {
            if self.limits_from.replace((at, durability::epoch(node))) != self.limits_from {
                self.instances.configure(node.cib(), calendar(now));
            }
            self.instances.note_order(changed(task, operation_key).unwrap_or_default());
        }
        if let Some(text) = host.node().and_then(|node| self.overlaps.on_event(at, node, event)) {
            self.broken(now, 13, text);
        }
        let name = &host.name;
        if let Some(text) = self.starts.on_event(at, name, event) {
            self.broken(now, 6, text);
        }
        if let Some(text) = self.pending_actions.on_event(now, at, name, event) {
            self.broken(now, 7, text);
        }
    }

    /// Checks the step invariants on a node's status, after every input to it.
    pub(crate) fn check_status(&mut self, now: Duration, hosts: &[Host], at: NodeIx) {
        if let Some(text) = self.starts.inspect(hosts, at) {
            self.broken(now, 6, text);
        }
        if let Some(text) = self.pending_actions.overdue(now, at, &hosts[at].name) {
            self.broken(now, 7, text);
        }
        let since = &self.ring_since;
        if let Some(text) = self.joins.inspect(hosts, at, |i| now >= since[i] + SETTLING) {
            self.broken(now, 8, text);
        }
        if let Some(text) = self.plans.inspect(now, &hosts[at], at) {
            self.broken(now, 9, text);
        }
    }

    /// Declares these nodes fault-free from this time on.
    pub(crate) fn spare(&mut self, from: Duration, nodes: &[String], spared: &[String]) {
        let spared = nodes.iter().enumerate().filter(|(_, name)| spared.contains(name));
        self.healthy_majority = HealthyMajority::new(from, spared.map(|(at, name)| (name.clone(), at)).collect());
    }

    /// Invariant 10: a node has entered a ring.
    pub(crate) fn entered(&mut self, now: Duration, at: NodeIx, members: &[String]) {
        if let Some(text) = self.healthy_majority.ring(now, at, members) {
            self.broken(now, 10, text);
        }
    }

    /// Invariant 10: a healthy node keeps its services. Invariant 3: no resource exceeds its limits.
    pub(crate) fn instances(&mut self, now: Duration, before: &Active, seen: &Active) {
        if let Some(text) = self.healthy_majority.instances(now, seen) {
            self.broken(now, 10, text);
        }
        if let Some(text) = self.instances.check(before, seen) {
            self.broken(now, 3, text);
        }
    }

    /// Invariant 3, for the instances that there would be if the ownership record had not refused an order.
    pub(crate) fn refused(&mut self, now: Duration, before: &Active, after: &Active) {
        if let Some(text) = self.instances.check(before, after) {
            self.broken(now, 3, format!("{text}, had the ownership record not refused the coordinator's order"));
        }
    }

    /// Invariant 11: a timer that was served does not stay due. On a machine the node would spin, and here time would
    /// stop advancing.
    pub(crate) fn wakes(&mut self, now: Duration, name: &str) {
        const AT_ONE_INSTANT: u32 = 10_000;
        self.woken = (now, if self.woken.0 == now { self.woken.1 + 1 } else { 0 });
        if self.woken.1 == AT_ONE_INSTANT {
            self.broken(now, 11, format!("a timer of {name} keeps firing without time advancing"));
        }
    }

    /// Invariant 12: checks an output of an emulated Pacemaker's ring member.
    pub(crate) fn pacemaker_receives(&mut self, now: Duration, hosts: &[Host], at: NodeIx, output: &member::Output) {
        let names: Vec<(u32, &str)> = hosts.iter().map(|host| (host.config.id, host.name.as_str())).collect();
        if let Some(text) = self.protocol_checker.on_event(now, at, &names, output) {
            self.broken(now, 12, text);
        }
    }

    /// Invariant 12: a Pacemaker does not wait forever.
    pub(crate) fn pacemaker_waits(&mut self, now: Duration, hosts: &[Host], at: NodeIx) {
        if let Some((question, id)) = self.protocol_checker.overdue(now, at) {
            let silent = hosts.iter().find(|host| host.config.id == id).map_or("", |host| &host.name);
            self.broken(now, 12, format!("{silent} leaves a {question} of Pacemaker on {} unanswered", hosts[at].name));
        }
    }

    /// Whether Metronome's guarantees about versions and acknowledged changes hold for a node. Pacemaker's protocol
    /// does not make them.
    pub(crate) fn keeps_copies(&self, node: &Node) -> bool {
        !self.mixed || node.upgrade().confirmed > 1
    }

    /// Invariant 4: a stable ring has one coordinator.
    pub(crate) fn coordinators(&mut self, now: Duration, hosts: &[Host], at: NodeIx) {
        let works = |h: &Host| {
            h.paused.is_none()
                && h.node().is_some_and(|n| {
                    n.is_dc() && matches!(n.state(), State::Idle | State::PolicyEngine | State::TransitionEngine)
                })
        };
        if !works(&hosts[at]) || !self.has_settled(at, now) {
            return;
        }
        // Both nodes are in this membership and have the same CIB, so messages pass between them.
        fn place(host: &Host) -> Option<(&str, &[u32])> {
            host.node().filter(|n| n.cib_is_synchronized()).map(|n| (n.ring(), n.group()))
        }
        let mut others = hosts
            .iter()
            .enumerate()
            .filter(|(i, h)| *i != at && works(h) && self.has_settled(*i, now) && place(h) == place(&hosts[at]));
        if let (Some(here), Some((_, other))) = (place(&hosts[at]), others.next()) {
            let text = format!("{} and {} both coordinate ring {}", hosts[at].name, other.name, here.0);
            self.broken(now, 4, text);
        }
    }

    /// Invariant 1: the order of the ring's deliveries.
    pub(crate) fn ordered(&mut self, now: Duration, node: NodeIx, order: &Order) {
        if let Err(violation) = self.order.observe(node, order) {
            self.broken(now, 1, violation.to_string());
        }
    }

    /// Invariant 2: a copy is never replaced by an earlier one, and two copies of the same version are equal.
    pub(crate) fn copies(&mut self, now: Duration, hosts: &[Host], at: NodeIx) {
        let Some(node) = hosts[at].node() else { return };
        self.marks.inspect(now, hosts[at].config.id, node);
        if hosts[at].disk.full {
            self.marks.not_stored(hosts[at].config.id);
        }
        if self.keeps_copies(node)
            && let Some(text) = self.copies.inspect(hosts, at)
        {
            self.broken(now, 2, text);
        }
    }
}

/// A virtual time in seconds since 1970.
pub(crate) fn calendar(now: Duration) -> i64 {
    (crate::builder::EPOCH + now.as_secs()).cast_signed()
}

/// How many histories the status will have: one for each resource on each node.
fn history_size(cib: &Document, members: usize) -> usize {
    let hosts =
        members + section(cib, "resources", "primitive").filter(|&n| cib.attr(n, "type") == Some("remote")).count();
    hosts * section(cib, "resources", "primitive").count()
}

/// Ids of all primitives.
pub(crate) fn primitives(cib: &Document) -> Vec<String> {
    section(cib, "resources", "primitive")
        .filter(|&n| cib.attr(n, "class") != Some("stonith"))
        .filter_map(|n| cib.id(n))
        .map(str::to_owned)
        .collect()
}

/// Ids of all fence devices.
pub(crate) fn switches(cib: &Document) -> Vec<String> {
    let fencing = section(cib, "resources", "primitive").filter(|&n| cib.attr(n, "class") == Some("stonith"));
    fencing.filter_map(|n| cib.id(n)).map(str::to_owned).collect()
}

/// The elements with this name in a section of the configuration.
fn section<'c>(cib: &'c Document, section: &str, name: &'c str) -> impl Iterator<Item = XmlNode> + use<'c> {
    let all = cib.path(cib.root(), &["configuration", section]).into_iter().flat_map(|it| cib.descendants(it));
    all.filter(move |&it| cib.name(it) == name)
}
