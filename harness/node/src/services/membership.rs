//! Tells the components of changes of the ring, its quorum, the group and the node list.

use super::Services;
use crate::membership::Regrouping;
use crate::request::durability;
use crate::storage::durable::Storage;
use crate::supervisor::STAY_DOWN;
use crate::watchdog::Watchdog;
use crate::{Event, Order};
use cib_core::replica::MemberId;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::NodeId;
use std::time::Duration;
use totem_core::config::Config;
use totem_core::groups::Address;
use totem_core::member;
use totem_core::ring::ConfigurationChange;

impl Services {
    /// Takes the names of nodes from a configuration that was read again. The ring has to be told separately, by
    /// [`Member::reconfigure`](totem_core::member::Member::reconfigure).
    pub fn reconfigure(&mut self, totem: &Config) {
        self.config.totem = totem.clone();
        self.membership.configure(&self.config, self.replica.cib().document());
        self.fencer.set_node_ids(self.names().clone());
        self.with_watchdog(self.last_pass, Watchdog::review);
        self.controller.set_nodes(self.config.whole_cluster());
        self.replica.set_nodes(self.config.whole_cluster().len());
        self.update_voters();
    }

    /// Tells the CIB which nodes can continue without which. With `no-quorum-policy=ignore` any node can continue
    /// alone, so a majority of disks is not enough for a change.
    pub(super) fn update_voters(&mut self) {
        self.replica.set_voters(self.config.voters().filter(|_| !self.controller.options().ignores_quorum));
        let rivals = durability::rivals(&self.last_context());
        self.replica.set_rivals(rivals.into_iter().map(MemberId).collect());
    }

    pub(crate) fn name_of(&self, id: NodeId) -> String {
        self.membership.name_of(id)
    }

    pub(crate) fn canonical_name(&self, typed: &str) -> String {
        self.membership.canonical_name(self.cib(), typed)
    }

    pub(super) fn learn_name(&mut self, now: Duration, from: NodeId, message: &attributes::Message) {
        let Some(name) = self.membership.learn_name(&self.config, from, message) else { return };
        self.fencer.set_node_ids(self.names().clone());
        if self.group().contains(&from) && from != self.config.id {
            self.attributes.handle_group(now, &[(from, name)], &[]);
            self.update_fencer_peers(now);
        }
        self.membership.repeat_view();
        self.show_view(now);
    }

    pub(super) fn configuration(&mut self, now: Duration, change: &ConfigurationChange) {
        if self.config.observed {
            self.emit(Event::Order(Order::Changed(change.clone())));
        }
        if let Some(event) = self.membership.handle_configuration(change) {
            return self.emit(event);
        }
        let (stayed, is_idle) = (change.members.iter().map(|node| node.0), self.machines.is_idle());
        self.with_watchdog(now, |it, _| it.handle_transition(stayed, is_idle));
        self.ownership.suspend(change.left.iter().map(|node| node.0));
        self.quorum_of_cib(now);
    }

    pub(super) fn ring_synchronized(&mut self, now: Duration) {
        let steps = self.membership.handle_synchronized();
        self.with_watchdog(now, Watchdog::handle_decision);
        // Pacemaker's nodes notice nothing, and their coordinator repairs the copies.
        if !self.is_beside_pacemaker() {
            steps.into_iter().for_each(|step| self.regroup(now, step));
            if self.membership.needs_comparison() {
                self.compare_copies(now);
            }
        }
        self.note_quorum(now);
        self.ownership.resume();
        self.begin_ownership_view();
        self.quorum_of_cib(now);
        self.show_view(now);
        self.with_peers(now, |it, cx, _| it.warn_of_pacemaker(cx));
    }

    fn note_quorum(&mut self, now: Duration) {
        if let Some(absent) = self.ownership.absences.handle_quorum(&context!(self, now))
            && self.ending.is_none()
        {
            // Only a clean end stops the watchdog.
            self.ending = Some(if self.machines.is_idle() { 0 } else { STAY_DOWN });
            let absent = self.name_of(absent);
            self.call_attention(format!(
                "this node ends, because it cannot store that it has quorum without {absent}, which would later rely on \
                the opposite. Repair its disk, or start {absent} first"
            ));
        }
    }

    pub(super) fn show_view(&mut self, now: Duration) {
        if let Some(view) = self.membership.poll_view() {
            self.controller.handle_view(now, view);
        }
    }

    pub(super) fn quorum(&mut self, now: Duration, change: &member::QuorumChange) {
        let (changed, quorate) = (self.membership.handle_quorum(change), change.quorate);
        if changed {
            self.emit(Event::Quorum(quorate));
        }
        self.with_watchdog(now, Watchdog::handle_decision);
        if changed {
            self.fencing.handle_quorum_change(&context!(self, now));
        }
        self.quorum_of_cib(now);
        self.note_quorum(now);
        self.ownership.update_quorum(&context!(self, now));
        if changed {
            self.with_watchdog(now, Watchdog::handle_quorum_change);
        }
        // The same ring can gain or lose quorum: votes have changed, or a quorum device.
        self.membership.repeat_view();
        self.show_view(now);
    }

    pub(super) fn group_changed(&mut self, now: Duration, change: &member::GroupChange) {
        let ids = |of: &[Address]| of.iter().map(|process| process.node.0).collect::<Vec<NodeId>>();
        let (members, left, joined) = (ids(&change.members), ids(&change.left), ids(&change.joined));
        if self.is_beside_pacemaker() {
            self.peers.handle_own_group(members);
            if !joined.is_empty() {
                self.introduce(&joined);
            }
            return;
        }
        let steps = self.membership.handle_group(&members, &left, &joined);
        self.emit(Event::Group { members, left, joined });
        if !steps.is_empty() {
            steps.into_iter().for_each(|step| self.regroup(now, step));
            self.begin_ownership_view();
        }
    }

    fn regroup(&mut self, now: Duration, Regrouping { group, joined, left }: Regrouping) {
        if !joined.is_empty() {
            // Before the group changes: the disks of the joining nodes do not hold these changes, and must not count
            // as copies.
            self.with_storage(now, Storage::fail_unstored);
        }
        self.membership.set_group(group);
        if !joined.is_empty() {
            self.introduce(&joined);
        }
        self.notify_group_change(now, &joined, &left);
    }

    fn compare_copies(&mut self, now: Duration) {
        let (view, peers) = self.membership.begin_comparison();
        self.replica.follow_histories(self.controller.is_dc());
        self.replica.handle_view(now, view, &peers);
    }

    /// Tells all components of a change of the group.
    pub(super) fn notify_group_change(&mut self, now: Duration, joined: &[NodeId], left: &[NodeId]) {
        self.with_watchdog(now, |it, cx| it.handle_group(cx, joined, left));
        if !joined.is_empty() {
            // Release 0.6.0 relies on getting the declarations before any answer to its fencer.
            self.drain_declarations(now);
        }
        self.repeat_shutdown_request(joined);
        self.with_machines(now, |it, cx, claims| it.cancel_announcements(cx, claims, left));
        self.with_fencing(now, |it, _, _| it.handle_group(now, joined, left));
        self.ownership.absences.handle_departures(left);
        self.ownership.note_departures(left.iter().copied());
        self.update_voters();
        self.compare_copies(now);
        self.attributes.handle_group(now, &self.membership.with_names(joined), left);
        self.update_disk_health(now);
        self.update_fencer_peers(now);
        self.update_controller_features();
        self.controller.handle_group(now, joined, left);
    }

    /// Tells the CIB whether there is quorum. With `no-quorum-policy=ignore`, changes of the configuration do not wait
    /// for it.
    pub(super) fn quorum_of_cib(&mut self, now: Duration) {
        let ignored = self.controller.options().ignores_quorum;
        match self.membership.is_changing() {
            true => self.replica.handle_transitional(now, ignored),
            false => self.replica.handle_quorum(now, self.membership.is_quorate() || ignored),
        }
    }

    /// Call this when the members change, or one has introduced itself.
    pub(super) fn update_controller_features(&mut self) {
        self.controller.send_probes_ahead(self.last_context().sends_bulk());
        self.controller.allow_concurrent_transitions(self.releases.are_introduced(self.membership.group()));
    }

    pub(super) fn update_failure_detection(&mut self) {
        let watchdogs = crate::watchdog::is_relied_on(&self.last_context());
        if let Some(command) = self.detection.update_detectors(&context!(self, self.last_pass), watchdogs) {
            self.outgoing.push(command);
        }
    }

    /// Returns whether the priority has changed.
    pub(super) fn update_priority(&mut self, now: Duration) -> bool {
        let command = self.detection.update_priority(&context!(self, now), self.machines.inventory());
        command.map(|command| self.outgoing.push(command)).is_some()
    }
}
