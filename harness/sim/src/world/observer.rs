//! Observes nodes from outside: writes the timeline, and checks conditions.

use crate::checkers::durability::{self, Mark};
use crate::report::{Lasting, StateChange};
use crate::scenario::Condition;
use crate::world::host::Power;
use crate::{Kind, NodeIx, Simulation};
use agents::model::Role;
use cib_core::xml::Document;
use harness_node::{Event, NodeEvent};
use policy_core::coordinator::controller::{Event as ControllerEvent, State};
use policy_core::display::report::DISK_FAILURE;
use policy_core::scheduler::model::base_name;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::link::LinkStatus;
use totem_core::wire::NodeId;

/// The last observations, to report only changes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Observer {
    rings: BTreeSet<String>,
    /// When the last of them formed.
    ring_at: Option<Duration>,
    instances: BTreeMap<(String, String), Role>,
    /// The changes of the agents' world up to then.
    changes: u64,
    coordinators: BTreeSet<NodeIx>,
    /// The nodes that have made a plan in this step.
    planners: BTreeSet<NodeIx>,
    pub(crate) states: Vec<StateChange>,
}

/// Whether it is a routine per-operation event. Most events are, so they are formatted only on demand.
fn is_routine(event: &Event) -> bool {
    use ControllerEvent::{ActionEnded, Executing, Initiating, Result};
    match event {
        Event::Controller(Result { report, target_rc, .. }) => report.rc == *target_rc,
        Event::Controller(Initiating { .. } | Executing { .. } | ActionEnded { .. }) => true,
        _ => false,
    }
}

impl Simulation {
    /// Adds an event of a node to the timeline.
    pub(crate) fn note_event(&mut self, at: NodeIx, typed: &NodeEvent) {
        self.tools.handle_event(at, typed);
        match typed {
            NodeEvent::Started => self.note_state(at, Lasting::Up, true),
            NodeEvent::Basic(Event::Controller(ControllerEvent::StateTransition {
                from: State::Election,
                to: State::Integration,
            })) => self.note_state(at, Lasting::Dc, true),
            NodeEvent::Ended(_) => self.note_departure(at),
            NodeEvent::Refused(refusal) => self.hosts[at].waiting.refusals.push(refusal.clone()),
            _ => {}
        }
        let event = match typed {
            _ if self.check_tickets(at, typed) => return,
            NodeEvent::Basic(event) if !self.hosts[at].reverted => event,
            _ => {
                let (kind, text) = typed.headline(false);
                return self.note(Some(at), kind, text);
            }
        };
        if let Event::Controller(ControllerEvent::NodeState { .. }) = event {
            self.check.ring_changed(at, self.now);
        }
        if let Event::Controller(event) = event {
            self.check.on_event(self.now, at, &self.hosts[at], event);
            self.judge_event(at, event);
            self.judge_fencing_request(at, event);
        }
        match event {
            // The order is checked in Metronome's own group, of which Pacemaker nodes are not members.
            Event::Order(order) if self.hosts[at].is_pacemaker => return self.check.order.observe_outsider(at, order),
            Event::Order(order) => return self.check.ordered(self.now, at, order),
            Event::Acknowledged { number, ok: true } => self.acknowledged(at, *number),
            Event::Quorum(false) => {
                self.note_end_of_service(at);
                self.note_lack_of_quorum(at);
            }
            Event::Group { joined, .. } if joined.contains(&self.hosts[at].config.id) => self.check.order.joined(at),
            _ => {}
        }
        if let Event::Ring { id, members } = event {
            self.check.ring_changed(at, self.now);
            self.check.entered(self.now, at, members);
            if !self.observer.rings.insert(id.clone()) {
                return;
            }
            self.observer.ring_at = Some(self.now);
        }
        if !self.builder.details && is_routine(event) {
            return;
        }
        let (kind, text) = typed.headline(self.is_dc(at));
        self.note(Some(at), kind, text);
    }

    fn acknowledged(&mut self, at: NodeIx, number: u64) {
        if let Some((node, mark)) = self.hosts[at].node().zip(self.mark_of(at)) {
            self.check.marks.acknowledged(number, mark, node.cib(), node.group());
        }
    }

    /// A node has acknowledged a write. Those in its group have stored it, unless they have rightly told it that they
    /// cannot.
    pub(crate) fn mark_of(&self, at: NodeIx) -> Option<Mark> {
        let node = self.hosts[at].node().filter(|node| self.check.keeps_copies(node))?;
        let failures = node.attributes().get(DISK_FAILURE).map(|attribute| &attribute.values);
        let fails = |name: &str| {
            self.check.faulty_disks.contains(name)
                && failures.and_then(|of| of.get(&name.to_lowercase())).is_some_and(|v| v.value.is_some())
        };
        let storing = self.hosts.iter().filter(|host| node.group().contains(&host.config.id) && !fails(&host.name));
        // The attribute follows the refusal of the first write.
        let stored_by: Vec<u32> = storing.filter(|host| !host.disk.full).map(|host| host.config.id).collect();
        let epoch = durability::epoch(node);
        let reliable = stored_by.iter().filter(|id| !self.check.marks.has_forgotten(**id, epoch));
        let in_every_quorum = self.is_majority(reliable.copied().collect()) && !self.minority_may_write(node.cib());
        Some(Mark { time: self.now, stored_by, in_every_quorum })
    }

    /// Whether these are most nodes, and the others have no majority of the votes.
    fn is_majority(&self, ids: Vec<u32>) -> bool {
        let votes =
            |name: &String| self.corosync.script.votes.iter().find(|(node, _)| node == name).map_or(1, |(_, n)| *n);
        let (inside, outside): (Vec<_>, Vec<_>) = self.hosts.iter().partition(|host| ids.contains(&host.config.id));
        let sum = |hosts: &[&crate::Host]| hosts.iter().map(|host| votes(&host.name)).sum::<u32>();
        inside.len() > outside.len() && sum(&inside) >= sum(&outside)
    }

    /// Whether the cluster is configured to continue with fewer than half of its nodes.
    pub(crate) fn minority_may_write(&self, cib: &Document) -> bool {
        let by_quorum = self.corosync.script.scenario.quorum.iter().any(|(key, value)| {
            matches!(
                (&**key, &**value),
                ("last_man_standing" | "allow_downscale", "1") | ("device.net.algorithm", "lms")
            )
        });
        let mut options =
            cib.path(cib.root(), &["configuration", "crm_config"]).into_iter().flat_map(|top| cib.descendants(top));
        by_quorum
            || options.any(|n| cib.attr(n, "name").zip(cib.attr(n, "value")) == Some(("no-quorum-policy", "ignore")))
    }

    fn is_dc(&self, at: NodeIx) -> bool {
        self.hosts[at].node().is_some_and(|n| n.is_dc())
    }

    /// Runs the checkers. Called after every input to a node.
    pub(crate) fn observe(&mut self, at: NodeIx) {
        if self.hosts[at].is_pacemaker {
            self.check.pacemaker_waits(self.now, &self.hosts, at);
        }
        let host = &mut self.hosts[at];
        // Most inputs are tokens, which change nothing above the ring. Checks that depend only on time concern
        // coordinators.
        let iteration = host.node.as_ref().filter(|node| !node.is_dc()).map(|node| (host.boot, node.iterations()));
        if std::mem::replace(&mut host.observed, iteration) == iteration && iteration.is_some() {
            return;
        }
        self.watch_coordinator(at);
        self.judge_refusals(at);
        self.judge_quorum(at);
        self.watch_quorum(at);
        let now = self.now;
        self.check.coordinators(now, &self.hosts, at);
        self.check.copies(now, &self.hosts, at);
        self.check.check_status(now, &self.hosts, at);
        if self.hosts[at].node.as_ref().is_some_and(|node| node.plan().is_some()) {
            self.observer.planners.insert(at);
        }
    }

    /// The plans of the last step.
    pub(crate) fn new_plans(&self) -> impl Iterator<Item = &harness_node::Plan> {
        self.observer.planners.iter().filter_map(|&at| self.hosts[at].node()?.plan())
    }

    pub(crate) fn active_instances(&self) -> &crate::checkers::instances::Active {
        &self.observer.instances
    }

    /// Drops the plans of the last step. The checkers, and callers that single-step, have seen them.
    pub(crate) fn forget_plans(&mut self) {
        while let Some(at) = self.observer.planners.pop_first() {
            if let Some(node) = &mut self.hosts[at].node {
                node.parts().1.forget_plan();
            }
        }
    }

    /// Reports when a node that is up is no longer the coordinator.
    fn watch_coordinator(&mut self, at: NodeIx) {
        let Some(is_dc) = self.hosts[at].node().map(|n| n.is_dc()) else {
            self.observer.coordinators.remove(&at);
            return;
        };
        if is_dc {
            self.observer.coordinators.insert(at);
        } else if self.observer.coordinators.remove(&at) {
            self.check.pending_actions.forget(at);
            self.note(Some(at), Kind::Controller, "no longer coordinates");
            self.note_state(at, Lasting::Dc, false);
        }
    }

    /// Reports which resources have started and stopped, and where. Called after every change of the agents' world.
    pub(crate) fn watch_resources(&mut self) {
        if std::mem::replace(&mut self.observer.changes, self.world.changes()) == self.world.changes() {
            return;
        }
        self.compare_instances();
    }

    pub(crate) fn compare_instances(&mut self) {
        let seen: BTreeMap<(String, String), Role> =
            self.effective_instances().map(|i| ((i.resource.to_owned(), i.node.to_owned()), i.role)).collect();
        if seen == self.observer.instances {
            return self.watch_guests();
        }
        self.world_changes += 1;
        let before = std::mem::take(&mut self.observer.instances);
        for (place @ (resource, node), role) in &seen {
            let text = match (before.get(place), role) {
                (None, Role::Started) => "started",
                (None, Role::Promoted) | (Some(Role::Started), Role::Promoted) => "promoted",
                (Some(Role::Promoted), Role::Started) => "demoted",
                _ => continue,
            };
            self.note_instance(node, resource, Some(*role), text);
        }
        for place @ (resource, node) in before.keys() {
            if !seen.contains_key(place) {
                self.note_instance(node, resource, None, "stopped");
            }
        }
        let now = self.now;
        self.check.instances.identify(&self.world);
        self.check.instances(now, &before, &seen);
        self.judge_stops(&before, &seen);
        self.observer.instances = seen;
        self.watch_guests();
    }

    pub(crate) fn note_state(&mut self, at: NodeIx, kind: Lasting, begins: bool) {
        let (node, role) = (self.hosts[at].name.clone(), begins.then_some(Role::Started));
        self.observer.states.push(StateChange { time: self.now, node, kind, name: String::new(), role });
    }

    fn note_instance(&mut self, host: &str, resource: &str, role: Option<Role>, verb: &str) {
        let (node, name, text) = (host.to_owned(), resource.to_owned(), format!("{resource} {verb}"));
        self.observer.states.push(StateChange { time: self.now, node, kind: Lasting::Resource, name, role });
        self.lines.push(crate::Line { time: self.now, node: Some(host.to_owned()), kind: Kind::Resource, text });
    }

    /// Whether a condition holds now.
    ///
    /// # Panics
    /// The condition names a node or a resource that does not exist.
    #[track_caller]
    pub fn holds(&self, condition: &Condition) -> bool {
        self.known.condition(condition).unwrap_or_else(|error| panic!("{condition}: {error}"));
        self.sees(condition)
    }

    /// Evaluates a condition whose names were checked.
    pub(crate) fn sees(&self, condition: &Condition) -> bool {
        match condition {
            Condition::Not(inner) => !self.sees(inner),
            Condition::Started(r, node) => self.active(r, node.as_deref(), false) > 0,
            Condition::Promoted(r, node) => self.active(r, node.as_deref(), true) > 0,
            Condition::Stopped(r, node) => self.active(r, node.as_deref(), false) == 0,
            Condition::Instances(r, count) => self.active(r, None, false) == *count,
            Condition::AtMostOne(r) => self.active(r, None, false) <= 1,
            Condition::AtMostOnePromoted(r) => self.active(r, None, true) <= 1,
            Condition::Dc(name) => self.index(name).is_some_and(|i| self.is_dc(i)),
            Condition::OneDc => (0..self.hosts.len()).filter(|&i| self.is_dc(i)).count() == 1,
            Condition::NodeOnline(name) => self.joined(name),
            Condition::NodeOffline(name) => !self.joined(name),
            Condition::Quorate(name) => self.node(name).is_some_and(|n| n.status().quorate),
            Condition::Inquorate(name) => self.node(name).is_some_and(|n| !n.status().quorate),
            Condition::Fenced(name) => self.check.fenced.contains(name),
            Condition::Stable => self.is_stable(),
            Condition::NewRing => self.observer.ring_at == Some(self.now),
            Condition::Reaches(from, to, None) => self.links_between(from, to).any(|l| l.connected),
            Condition::Reaches(from, to, Some(link)) => {
                self.links_between(from, to).any(|l| l.connected && l.link == *link)
            }
            Condition::SendsOn(from, to, link) => self.links_between(from, to).any(|l| l.in_use && l.link == *link),
            Condition::FailCount(r, node, value) => self.fail_count(r, node) == *value,
        }
    }

    /// The status of the links from one node to another.
    fn links_between(&self, from: &str, to: &str) -> impl Iterator<Item = LinkStatus> {
        let to = self.index(to).map(|at| NodeId(self.hosts[at].config.id));
        let links = self.node(from).and_then(|n| n.member().status().links);
        links.into_iter().flat_map(|links| links.links()).filter(move |l| Some(l.host) == to)
    }

    fn active(&self, resource: &str, node: Option<&str>, promoted: bool) -> usize {
        let instances = self
            .effective_instances()
            .filter(|i| base_name(i.resource) == resource && node.is_none_or(|n| n == i.node))
            .filter(|i| !promoted || i.role == Role::Promoted)
            .count();
        // The resource of a remote node is its connection, which has no agent.
        let here = |at: NodeIx| node.is_none_or(|n| n == self.hosts[at].name);
        instances + self.links.keys().filter(|(at, remote)| remote == resource && here(*at)).count()
    }

    pub(crate) fn joined(&self, name: &str) -> bool {
        let Some(at) = self.index(name) else { return self.connected(name) };
        let id = self.hosts[at].config.id;
        self.hosts.iter().filter_map(|h| h.node()).any(|n| n.is_dc() && n.status().controller.confirmed.contains(&id))
    }

    /// Whether a remote node is up, according to a coordinator's CIB.
    fn connected(&self, name: &str) -> bool {
        self.hosts.iter().filter_map(|h| h.node()).filter(|n| n.is_dc()).any(|n| {
            let cib = n.cib();
            let mut states =
                cib.path(cib.root(), &["status"]).into_iter().flat_map(|s| cib.children_named(s, "node_state"));
            let up = |value: Option<&str>| value.is_some_and(|v| !matches!(v, "0" | "false"));
            states.any(|s| cib.attr(s, "uname") == Some(name) && up(cib.attr(s, "in_ccm")))
        })
    }

    /// The status display of the coordinator, or of any node that is up.
    pub fn status_text(&self) -> String {
        let up = || self.hosts.iter().filter(|h| h.power == Power::On).filter_map(|h| h.node());
        match up().find(|n| n.is_dc()).or_else(|| up().next()) {
            Some(node) => node.status_text(self.now),
            None => "No node is up.\n".to_owned(),
        }
    }

    fn fail_count(&self, resource: &str, node: &str) -> String {
        let prefix = format!("fail-count-{resource}#");
        let attributes = self.hosts.iter().find_map(|h| h.node()).into_iter().flat_map(|n| n.attributes());
        let counts = attributes.filter(|(name, _)| name.starts_with(&prefix));
        let values = counts.filter_map(|(_, count)| count.values.get(&node.to_lowercase())?.value.as_deref());
        let sum: i64 = values.map(|it| if it == "INFINITY" { 1_000_000 } else { it.parse().unwrap_or(0) }).sum();
        if sum >= 1_000_000 { "INFINITY".to_owned() } else { sum.to_string() }
    }
}
