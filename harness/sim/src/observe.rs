//! Observes nodes from outside: writes the timeline, and checks conditions.

use super::check::{Checker, calendar};
use super::host::Power;
use super::instances;
use super::marks::{self, Mark};
use super::scenario::Condition;
use super::{Kind, NodeIx, Simulation};
use agents::model::Role;
use cib_core::patch::digest::fingerprint;
use cib_core::xml::{Document, XmlNode};
use harness_node::Event;
use harness_node::timeline::headline;
use policy_core::coordinator::controller::{Event as ControllerEvent, State};
use policy_core::display::report::DISK_FAILURE;
use sorted_runs::{SortedMap, SortedSet};
use std::time::Duration;
use totem_core::link::LinkStatus;
use totem_core::wire::NodeId;

/// The last observations, to report only changes.
#[derive(Debug, Default)]
pub(super) struct Observer {
    rings: SortedSet<String>,
    /// When the last of them formed.
    ring_at: Option<Duration>,
    instances: SortedMap<(String, String), Role>,
    /// The changes of the agents' world up to then.
    changes: u64,
    coordinators: SortedSet<NodeIx>,
    /// The nodes that have made a plan in this step.
    planners: SortedSet<NodeIx>,
}

/// Whether it is one of the details that each operation has. They are most of all events, and are not put into words unless somebody reads them.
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
    pub(super) fn note_event(&mut self, at: NodeIx, event: &Event) {
        if self.hosts[at].reverted {
            let (kind, text) = headline(event, false);
            return self.note(Some(at), kind, text);
        }
        if let Event::Controller(ControllerEvent::NodeState { .. }) = event {
            self.check.ring_changed(at, self.now);
        }
        if let Event::Controller(event) = event {
            self.check.hear(self.now, at, &self.hosts[at], event);
        }
        match event {
            // The order is checked in Metronome's own group, of which Pacemakers are no members.
            Event::Order(order) if self.hosts[at].is_pacemaker => return self.check.order.observe_outsider(at, order),
            Event::Order(order) => return self.check.ordered(self.now, at, order),
            Event::Acknowledged { number, ok: true } => self.acknowledged(at, *number),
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
        if !self.details && is_routine(event) {
            return;
        }
        let (kind, text) = headline(event, self.is_dc(at));
        self.note(Some(at), kind, text);
    }

    /// A node has acknowledged a mark. Those in its group have stored it, unless they have told it that they cannot.
    fn acknowledged(&mut self, at: NodeIx, number: u64) {
        let Some(node) = self.hosts[at].node().filter(|node| self.check.keeps_copies(node)) else { return };
        let failures = node.attributes().get(DISK_FAILURE).map(|attribute| &attribute.values);
        let fails =
            |name: &str| failures.and_then(|of| of.get(&name.to_lowercase())).is_some_and(|v| v.value.is_some());
        let storing = self.hosts.iter().filter(|host| node.group().contains(&host.config.id) && !fails(&host.name));
        let stored_by: Vec<u32> = storing.map(|host| host.config.id).collect();
        let in_every_quorum = stored_by.len() * 2 > self.hosts.len() && !self.minority_may_write(node.cib());
        self.check.marks.acknowledged(number, Mark { epoch: marks::epoch(node), stored_by, in_every_quorum });
    }

    /// Whether the cluster is configured to go on with fewer than half of its nodes.
    fn minority_may_write(&self, cib: &Document) -> bool {
        let by_quorum = self.corosync.quorum.iter().any(|(key, value)| {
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
    pub(super) fn observe(&mut self, at: NodeIx) {
        if self.hosts[at].is_pacemaker {
            self.check.pacemaker_waits(self.now, &self.hosts, at);
        }
        let host = &mut self.hosts[at];
        // Most inputs are tokens, which change nothing above the ring. Checks that depend only on time concern coordinators.
        let turn = host.node.as_ref().filter(|node| !node.is_dc()).map(|node| (host.boot, node.turns()));
        if std::mem::replace(&mut host.observed, turn) == turn && turn.is_some() {
            return;
        }
        self.watch_coordinator(at);
        let now = self.now;
        Checker::coordinators(&mut self.check, now, &self.hosts, at);
        Checker::copies(&mut self.check, now, &self.hosts, at);
        Checker::conduct(&mut self.check, now, &self.hosts, at);
        if self.hosts[at].node.as_ref().is_some_and(|node| node.plan().is_some()) {
            self.observer.planners.insert(at);
        }
    }

    /// Lets go of the plans of the last step. They were checked, and whoever goes step by step has seen them.
    pub(super) fn forget_plans(&mut self) {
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
            self.check.flights.forget(at);
            self.note(Some(at), Kind::Controller, "no longer coordinates");
        }
    }

    /// Reports which resources have started and stopped, and where. Called after every change of the agents' world.
    pub(super) fn watch_resources(&mut self) {
        if std::mem::replace(&mut self.observer.changes, self.world.changes()) == self.world.changes() {
            return;
        }
        let seen: SortedMap<(String, String), Role> =
            self.world.instances().map(|i| ((i.resource.to_owned(), i.node.to_owned()), i.role)).collect();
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
            let at = self.index(node);
            self.note(at, Kind::Resource, format!("{resource} {text}"));
        }
        for place @ (resource, node) in before.keys() {
            if !seen.contains_key(place) {
                let at = self.index(node);
                self.note(at, Kind::Resource, format!("{resource} stopped"));
            }
        }
        let now = self.now;
        self.check.instances(now, &before, &seen);
        self.observer.instances = seen;
        self.watch_guests();
    }

    /// Whether a condition holds now.
    ///
    /// # Panics
    /// It refers to a node or a resource that does not exist.
    #[track_caller]
    pub fn holds(&self, condition: &Condition) -> bool {
        self.known.condition(condition).unwrap_or_else(|error| panic!("{condition}: {error}"));
        self.sees(condition)
    }

    /// The same for a condition whose names were checked.
    pub(super) fn sees(&self, condition: &Condition) -> bool {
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
            Condition::Fenced(name) => {
                self.index(name).map_or_else(|| self.check.was_remote_fenced(name), |i| self.check.was_fenced(i))
            }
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
            .world
            .instances()
            .filter(|i| base_name(i.resource) == resource && node.is_none_or(|n| n == i.node))
            .filter(|i| !promoted || i.role == Role::Promoted)
            .count();
        // The resource of a remote node is its connection, which has no agent.
        let here = |at: NodeIx| node.is_none_or(|n| n == self.hosts[at].name);
        instances + self.links.keys().filter(|(at, remote)| remote == resource && here(*at)).count()
    }

    fn joined(&self, name: &str) -> bool {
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

    /// Marks that were acknowledged but are not in the coordinator's CIB. Meaningful only when the cluster is stable.
    fn lost_marks(&self) -> Vec<u64> {
        let Some(dc) = self.hosts.iter().filter_map(|h| h.node()).find(|n| n.is_dc()) else { return Vec::new() };
        self.check.marks.lost(dc.cib(), dc.group())
    }

    /// Whether all nodes that are up have one coordinator, which is idle and has nothing left to do.
    pub fn is_stable(&self) -> bool {
        self.unrest().is_none()
    }

    /// What keeps the cluster from being stable.
    fn unrest(&self) -> Option<String> {
        let up: Vec<_> =
            self.hosts.iter().filter(|h| h.power == Power::On).filter_map(|h| Some((h, h.node()?))).collect();
        let dcs: Vec<_> = up.iter().filter(|(_, n)| n.is_dc()).collect();
        let [(host, dc)] = dcs.as_slice() else { return Some(format!("{} nodes coordinate", dcs.len())) };
        let status = dc.status().controller;
        if status.state != State::Idle {
            return Some(format!("{} is in {}", host.name, status.state));
        }
        if status.confirmed.len() != up.len() {
            return Some(format!("{} of {} nodes have joined", status.confirmed.len(), up.len()));
        }
        if let Some((other, node)) = up.iter().find(|(_, n)| n.cib_version() != dc.cib_version()) {
            let (theirs, version) = (node.cib_version(), dc.cib_version());
            return Some(format!("{} holds the CIB {theirs:?}, {} {version:?}", other.name, host.name));
        }
        let wanted = dc.wanted(host.clock.local(self.now));
        (!wanted.is_empty()).then(|| format!("the scheduler still wants {}", wanted.join(", ")))
    }

    /// Why the cluster is not settled, with the number of the safety invariant: it is not stable, the status in the CIB is not true, an acknowledged write
    /// is lost, or a message never came back to its sender.
    pub fn unsettled(&self) -> Option<(u8, String)> {
        #[cfg(feature = "programs")]
        if self.programs.alone {
            return self.fleet_unrest().map(|text| (5, text));
        }
        if let Some(unrest) = self.unrest() {
            return Some((5, format!("the cluster is not stable at the end: {unrest}")));
        }
        let lost = self.lost_marks();
        if !lost.is_empty() {
            return Some((2, format!("acknowledged writes are lost: {lost:?}")));
        }
        let copies = self.hosts.iter().filter_map(|h| h.node()).map(|node| fingerprint(node.cib()));
        if copies.collect::<SortedSet<u64>>().len() > 1 {
            return Some((2, "copies of the CIB differ at the end".to_owned()));
        }
        if let Some(text) = self.untrue_status().or_else(|| self.unnoticed_instance()) {
            return Some((5, text));
        }
        let alive = (0..self.hosts.len()).filter(|&i| self.hosts[i].node.is_some() && self.hosts[i].paused.is_none());
        let alive = alive.filter(|&i| !self.hosts[i].is_pacemaker);
        self.check.order.finish(alive).err().map(|violation| (1, violation.to_string()))
    }

    /// A monitored resource whose state in the coordinator's CIB is not its real one.
    fn untrue_status(&self) -> Option<String> {
        let dc = self.hosts.iter().filter_map(|h| h.node()).find(|n| n.is_dc())?;
        let recorded = active_by_history(dc.cib());
        for ((resource, node), active) in &recorded {
            // Without fencing, nobody knows what runs on a lost node.
            if self.node(node).is_none() && !self.remote_runs(node) {
                continue;
            }
            let connected = self.index(node).is_some_and(|at| self.links.contains_key(&(at, resource.clone())));
            let truly = connected || self.world.instances().any(|i| i.resource == resource && i.node == node);
            if *active != truly {
                let (says, is) = if *active { ("started", "not running") } else { ("stopped", "running") };
                return Some(format!("{resource} is {is} on {node}, the CIB says it is {says}"));
            }
        }
        None
    }

    /// A configured resource that runs on a node that is online, while the coordinator's CIB has no history of it there, or
    /// says that it is stopped. Nothing would keep the cluster from starting it a second time.
    fn unnoticed_instance(&self) -> Option<String> {
        let cib = self.hosts.iter().filter_map(|h| h.node()).find(|n| n.is_dc())?.cib();
        let (histories, configured) = (histories(cib), instances::configured(cib, calendar(self.now)));
        let unnoticed = self.world.instances().find(|i| {
            histories.get(&(i.resource, i.node)).is_none_or(|entries| last_state(entries) == Some(false))
                && configured.contains(base_name(i.resource))
                && self.joined(i.node)
        })?;
        Some(format!("{} is running on {}, and the CIB does not know", unnoticed.resource, unnoticed.node))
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
        let mut sum = 0i64;
        for n in self.hosts.iter().filter_map(|h| h.node()).take(1) {
            for (name, attribute) in n.attributes() {
                if name.starts_with(&prefix)
                    && let Some(value) = attribute.values.get(&node.to_lowercase()).and_then(|v| v.value.as_deref())
                {
                    sum += if value == "INFINITY" { 1_000_000 } else { value.parse().unwrap_or(0) };
                }
            }
        }
        if sum >= 1_000_000 { "INFINITY".to_owned() } else { sum.to_string() }
    }
}

/// Whether each resource is active on a node, from its history in the CIB. Only for resources with a recurring monitor on that node. If the last
/// operation has failed, the state is not known.
fn active_by_history(cib: &Document) -> SortedMap<(String, String), bool> {
    let monitored = histories(cib).into_iter().filter(|(_, entries)| entries.iter().any(|e| e.interval > 0));
    monitored
        .filter_map(|((id, node), entries)| Some(((id.to_owned(), node.to_owned()), last_state(&entries)?)))
        .collect()
}

/// Whether a resource is active after the last operation of a history; `None` if that failed.
fn last_state(entries: &[Entry<'_>]) -> Option<bool> {
    let done = entries.iter().filter(|e| e.call_id > 0 && ACTS.contains(&e.operation));
    done.reduce(|kept, next| if next.is_after(kept) { next } else { kept })?.leaves_active()
}

/// The histories of all resources but fence devices, by resource and node.
fn histories(cib: &Document) -> SortedMap<(&str, &str), Vec<Entry<'_>>> {
    let mut found = SortedMap::new();
    let states = cib.path(cib.root(), &["status"]).into_iter().flat_map(|s| cib.children_named(s, "node_state"));
    for state in states {
        let Some(node) = cib.attr(state, "uname") else { continue };
        for history in cib.descendants(state).filter(|&n| cib.name(n) == "lrm_resource") {
            let Some(resource) = cib.id(history).filter(|_| cib.attr(history, "class") != Some("stonith")) else {
                continue;
            };
            let entries: Vec<Entry<'_>> =
                cib.children_named(history, "lrm_rsc_op").map(|n| Entry::of(cib, n)).collect();
            found.insert((resource, node), entries);
        }
    }
    found
}

/// Operations that show or change a resource's state.
const ACTS: [&str; 7] = ["start", "stop", "promote", "demote", "monitor", "migrate_from", "migrate_to"];

/// An operation in a history.
struct Entry<'a> {
    operation: &'a str,
    on_node: &'a str,
    call_id: i64,
    last_change: i64,
    interval: i64,
    rc: i64,
}

impl<'a> Entry<'a> {
    fn of(cib: &'a Document, n: XmlNode) -> Self {
        let number = |name: &str| cib.attr(n, name).and_then(|v| v.parse().ok());
        Entry {
            operation: cib.attr(n, "operation").unwrap_or_default(),
            on_node: cib.attr(n, "on_node").unwrap_or_default(),
            call_id: number("call-id").unwrap_or(-1),
            last_change: number("last-rc-change").unwrap_or(-1),
            interval: number("interval").unwrap_or(0),
            rc: number("rc-code").unwrap_or(-1),
        }
    }

    /// Whether it came later than another one. All results of a recurring operation have the same call id, and a failure has an entry of its own next to
    /// the last success. Between those two, the time of the change decides. If that is equal as well, the first in the document counts [ST-9].
    fn is_after(&self, other: &Entry<'_>) -> bool {
        let by_time = self.last_change > other.last_change;
        if self.on_node == other.on_node && self.call_id != other.call_id {
            self.call_id > other.call_id
        } else {
            by_time
        }
    }

    /// Whether the resource is active after it; `None` if it failed.
    fn leaves_active(&self) -> Option<bool> {
        match (self.operation, self.rc) {
            ("stop" | "migrate_to", 0) | ("monitor", 5 | 7) => Some(false),
            ("stop" | "migrate_to", _) => None,
            (_, 0 | 8) => Some(true),
            _ => None,
        }
    }
}

/// A resource without its instance number.
pub(super) fn base_name(resource: &str) -> &str {
    match resource.rsplit_once(':') {
        Some((base, n)) if !n.is_empty() && n.bytes().all(|b| b.is_ascii_digit()) => base,
        _ => resource,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_active(entries: &[&str]) -> Option<bool> {
        let entries: String = entries.iter().map(|e| format!("<lrm_rsc_op {e}/>")).collect();
        let text = format!(
            r#"<cib><status><node_state id="1" uname="n1"><lrm id="1"><lrm_resources><lrm_resource id="r" class="ocf">{entries}</lrm_resource></lrm_resources></lrm></node_state></status></cib>"#
        );
        let cib = Document::parse(&text).expect("well-formed");
        active_by_history(&cib).get(&("r".to_owned(), "n1".to_owned())).copied()
    }

    const START: &str = r#"operation="start" on_node="n1" call-id="10" rc-code="0" interval="0" last-rc-change="620""#;
    const STOP: &str = r#"operation="stop" on_node="n1" call-id="12" rc-code="0" interval="0" last-rc-change="900""#;

    fn monitor(rc: i32, at: i32) -> String {
        format!(
            r#"operation="monitor" on_node="n1" call-id="11" rc-code="{rc}" interval="10000" last-rc-change="{at}""#
        )
    }

    #[test]
    fn of_two_results_of_one_recurring_monitor_the_later_counts() {
        for (good, failed, active) in [(840, 830, Some(true)), (620, 830, None)] {
            let (good, failed) = (monitor(8, good), monitor(1, failed));
            assert_eq!(is_active(&[START, &good, &failed]), active);
            assert_eq!(is_active(&[START, &failed, &good]), active);
        }
        assert_eq!(is_active(&[START, &monitor(0, 640), &monitor(7, 840)]), Some(false));
    }

    #[test]
    fn the_last_call_counts_whatever_the_clock_says() {
        assert_eq!(is_active(&[STOP, &monitor(0, 950)]), Some(false));
        assert_eq!(is_active(&[&STOP.replace("rc-code=\"0\"", "rc-code=\"1\""), &monitor(0, 640)]), None);
        assert_eq!(is_active(&[START]), None, "nothing watches it");
    }
}
