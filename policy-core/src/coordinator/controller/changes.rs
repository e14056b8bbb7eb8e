//! Reactions to changes of the CIB, above all for the current transition ([CT-5.12]).

use super::options::moment;
use super::{Abort, Controller, Coordinating, Event, Generation, Membership, NodeId, Output, Peer, Transitions};
use crate::coordinator::attributes::Request;
use crate::coordinator::transition::{Completion, INFINITY};
use cib_core::cib::screen::is_down;
use cib_core::rules::is_true;
use cib_core::xml::{Document, XmlNode};
use std::time::Duration;

/// How one place of the CIB was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum ChangeKind {
    Create,
    Modify,
    Move,
    Delete,
}

/// One change of a CIB patch, with the created element or the result of the modification ([CT-5.12]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CibChange {
    /// What was done.
    pub kind: ChangeKind,
    /// Path of the place.
    pub path: String,
    /// The element in the document that came with the changes.
    pub object: Option<XmlNode>,
}

/// Whether the state of a node itself may have changed: one of its attributes, or its existence.
fn is_of_node_state(change: &CibChange) -> bool {
    let state = change
        .path
        .strip_prefix("/cib/status/")
        .is_some_and(|rest| rest.starts_with("node_state[") && !rest.contains('/'));
    state || matches!(change.path.as_str(), "/cib" | "/cib/status") && change.kind != ChangeKind::Modify
}

/// The resource in whose history a change is.
pub(super) fn history_of(change: &CibChange) -> Option<&str> {
    change.path.split_once("/lrm_resource[@id='")?.1.split('\'').next()
}

/// Whether a change may let an action succeed that has failed, although the plan is still the same. Attributes of nodes
/// count only if they change the plan: some agents write them each time.
fn may_help(change: &CibChange) -> bool {
    let configured = change.path.strip_prefix("/cib/configuration").is_some_and(|rest| !rest.starts_with("/nodes"));
    configured || change.path.starts_with("/cib/status/tickets")
}

/// Whether a change is one of attributes that say what must not be started any more.
fn is_urgent(change: &CibChange, patch: &Document) -> bool {
    const URGENT: [&str; 4] = ["standby", "maintenance", "shutdown", "terminate"];
    let Some(object) = change.object else {
        // A deletion has only the id of the attribute, which contains its name.
        return change.path.split_once("/nvpair[").is_none_or(|(_, id)| URGENT.iter().any(|name| id.contains(name)));
    };
    let mut names = std::iter::once(object).chain(patch.descendants(object)).filter_map(|n| patch.attr(n, "name"));
    names.any(|name| URGENT.contains(&name) || name.starts_with("fail-count-"))
}

fn sets_standby(change: &CibChange, patch: &Document) -> bool {
    let mut written = change.object.into_iter().flat_map(|top| std::iter::once(top).chain(patch.descendants(top)));
    written.any(|pair| patch.attr(pair, "name") == Some("standby") && is_true(patch.attr(pair, "value")))
}

/// The entries of cluster nodes in `nodes` and in `status`.
fn entries(doc: &Document) -> impl Iterator<Item = XmlNode> {
    all_entries(doc).filter(|&entry| is_of_member(doc, entry))
}

/// All elements of those sections.
fn all_entries(doc: &Document) -> impl Iterator<Item = XmlNode> {
    let sections = [doc.path(doc.root(), &["configuration", "nodes"]), doc.child(doc.root(), "status")];
    sections.into_iter().flatten().flat_map(|section| doc.children(section))
}

fn is_of_member(doc: &Document, entry: XmlNode) -> bool {
    let is_remote = doc.attr(entry, "type") == Some("remote") || doc.attr(entry, "remote_node").is_some();
    matches!(doc.name(entry), "node" | "node_state") && !is_remote
}

/// Whether a change deletes the entry of a node that may still run resources. The scheduler would not fence it.
fn hides_lost_node(doc: &Document, change: &CibChange) -> bool {
    let entry = change.path.strip_prefix("/cib/configuration/nodes/").filter(|entry| !entry.contains('/'));
    let Some(id) = entry.filter(|_| change.kind == ChangeKind::Delete).and_then(last_id) else { return false };
    entries(doc).any(|n| doc.name(n) == "node_state" && doc.id(n) == Some(id) && !is_down(doc, n))
}

impl Controller {
    /// The CIB has changed to `doc`. `changes` are the changes, and `patch` is the document with their created and
    /// modified elements; without a patch, everything may be new. Called once with the first CIB, then after every
    /// change.
    pub fn handle_cib(&mut self, now: Duration, doc: &Document, changes: &[CibChange], patch: Option<&Document>) {
        let version = |name: &str| doc.attr(doc.root(), name).and_then(|v| v.parse().ok()).unwrap_or(-1);
        let generation = Generation {
            admin_epoch: version("admin_epoch"),
            epoch: version("epoch"),
            num_updates: version("num_updates"),
        };
        let is_first = self.generation.replace(generation).is_none();
        let touches = |part: &str| {
            changes.iter().filter_map(|c| c.path.strip_prefix("/cib/configuration")).any(|rest| rest.contains(part))
        };
        // Every patch modifies the root, because of its version.
        let root = |c: &CibChange| c.path == "/cib" && c.kind != ChangeKind::Modify;
        let whole = patch.is_none() || changes.iter().any(|c| root(c) || c.path == "/cib/configuration");
        if whole || is_first || touches("crm_config") || touches("alerts") {
            self.read_options(now, doc);
        }
        if whole || is_first || touches("constraints") {
            self.settings.read_constraints(doc);
        }
        if whole || is_first || touches("/nodes") || touches("/resources") {
            self.settings.read_resources(doc);
        }
        self.follow_migrations(now, doc, patch);
        if let Some(role) = &mut self.coordinating
            && (patch.is_none() || changes.iter().any(may_help))
        {
            role.repetitions_mut().forget();
        }
        if whole || touches("/nodes") || changes.iter().any(is_of_node_state) {
            self.forget_deleted_nodes(doc, changes);
            self.note_stale_nodes(doc);
        }
        if whole || changes.iter().any(is_of_node_state) {
            self.expectations.read(doc);
            self.learn_missing(now, doc);
        }
        let is_of_remote = |change: &CibChange| {
            is_of_node_state(change) || history_of(change).is_some_and(|resource| self.remotes.contains_key(resource))
        };
        if self.compatibility.is_beside_pacemaker() && (whole || changes.iter().any(is_of_remote)) {
            self.learn_remotes(doc);
        }
        if self.is_dc() && changes.iter().any(|change| self.is_foreign(change) || hides_lost_node(doc, change)) {
            self.repair_status(now);
        }
        self.renew_history(changes, patch);
        if let Some(patch) = patch {
            self.coordinate_changes(now, changes, patch);
        }
        self.run(now);
    }

    /// The coordinator's reaction to a patch.
    fn coordinate_changes(&mut self, now: Duration, changes: &[CibChange], patch: &Document) {
        let Some(role) = &mut self.coordinating else { return };
        // In an election or a join, a new plan follows anyway. Only results of running transitions matter then.
        let is_relevant = !role.transitions().are_complete() || self.machine.is_established();
        if role.counts_mut().note_changes(changes, patch) {
            self.forget_counts();
        }
        if is_relevant {
            self.note_changes(now, changes, patch);
            self.coordinating.iter_mut().for_each(Coordinating::forget_outside);
        }
    }

    fn read_options(&mut self, now: Duration, doc: &Document) {
        self.settings.read_options(doc, moment(self.epoch_seconds(now), self.utc_offset));
        let options = self.settings.options();
        self.candidacy.set_timeout(options.election_timeout);
        self.throttle.set_default_max(match options.node_action_limit {
            0 => self.me.max_jobs,
            limit => limit,
        });
        if self.is_dc() {
            for id in self.peers.ids() {
                self.update_pending_timer(now, id);
            }
        }
    }

    /// A node that is a member according to the CIB, but that this node has never seen, is lost, and the coordinator
    /// records that. The copy came from other nodes, which saw it leave while this node was away, and only a
    /// coordinator writes the status.
    fn learn_missing(&mut self, now: Duration, doc: &Document) {
        let Some(status) = doc.child(doc.root(), "status") else { return };
        let mut learned = false;
        for state in doc.children_named(status, "node_state") {
            // A node that was in the group, but in no view, has no name yet.
            let is_new = |&id: &NodeId| id != self.me.id && self.peers.get(id).is_none_or(|peer| peer.name.is_empty());
            let Some(id) = doc.id(state).and_then(|id| id.parse().ok()).filter(is_new) else { continue };
            let Some(name) = doc.attr(state, "uname").filter(|_| doc.attr(state, "remote_node").is_none()) else {
                continue;
            };
            let away = |name| doc.attr(state, name).is_none_or(|value| matches!(value, "0" | "false" | "offline"));
            if self.peers.named(name).is_none() && !(away("in_ccm") && away("crmd")) {
                self.peers.learn(id, name).state = Some(Membership::Lost);
                self.expectations.note_member(id);
                learned = true;
            }
        }
        // At the end of a join, all nodes are written anyway.
        if self.is_dc() && learned && !self.machine.is_joining() {
            self.write_all_nodes(now, super::status::Fields::ALL);
        }
    }

    /// Records entries with the name of a known node, but an id that no node has ([CT-4.7]).
    pub(super) fn note_stale_nodes(&mut self, doc: &Document) {
        let stale = |entry| {
            let id = doc.id(entry)?;
            let known = id.parse().is_ok_and(|id| self.peers.get(id).is_some());
            (!known && is_of_member(doc, entry) && self.peers.named(doc.attr(entry, "uname")?).is_some())
                .then(|| id.to_owned())
        };
        self.stale_nodes = all_entries(doc).filter_map(stale).collect();
    }

    /// Forgets lost nodes that an administrator has deleted. Otherwise the next change of the membership would write
    /// them again.
    pub(super) fn forget_deleted_nodes(&mut self, doc: &Document, changes: &[CibChange]) {
        let recorded = |id: NodeId| entries(doc).any(|entry| doc.id(entry).is_some_and(|text| text.parse() == Ok(id)));
        let deleted = |id: NodeId| {
            let paths =
                ["configuration/nodes/node", "status/node_state"].map(|entry| format!("/cib/{entry}[@id='{id}']"));
            changes.iter().any(|change| change.kind == ChangeKind::Delete && paths.contains(&change.path))
        };
        // Erasing all nodes is not a removal of this one, which may still have to be fenced.
        let is_gone = |peer: &&Peer| {
            peer.state == Some(Membership::Lost) && deleted(peer.id) && !recorded(peer.id) && recorded(self.me.id)
        };
        let gone: Vec<NodeId> = self.peers.iter().filter(is_gone).map(|peer| peer.id).collect();
        let names: Vec<String> = gone.into_iter().flat_map(|id| self.peers.forget(Some(id), None)).collect();
        for node in names {
            self.fencing.forget_failures(&node);
            if self.is_dc() {
                self.outputs.push_back(Output::Attribute(Request::PeerRemove { node, reap: true }));
            }
        }
    }

    /// Whether somebody has removed the state or the entry of an active node, which only the cluster itself should
    /// write ([CT-3.1]).
    fn is_foreign(&self, change: &CibChange) -> bool {
        const ENTRIES: [&str; 2] = ["/cib/status", "/cib/configuration/nodes"];
        if change.kind != ChangeKind::Delete {
            return false;
        }
        let path = change.path.as_str();
        let entry = ENTRIES.iter().find_map(|top| path.strip_prefix(top)).and_then(|rest| rest.strip_prefix('/'));
        let of_active = |id: &str| id.parse().is_ok_and(|id| self.peers.get(id).is_some_and(Peer::is_active));
        ENTRIES.contains(&path) || entry.is_some_and(|e| !e.contains('/') && last_id(e).is_some_and(of_active))
    }

    /// All members have taken the CIB of another one; called after [`Controller::handle_cib`]. That copy may lack the
    /// status that the members of this part of the cluster wrote while they were separated. Members that have joined
    /// already are not asked for it again when others join, so the coordinator makes all of them join again ([CT-3.1],
    /// [CT-4.7]).
    pub fn handle_foreign_copy(&mut self, now: Duration) {
        if self.is_dc() {
            self.machine.append(super::fsa::Input::Election);
            self.run(now);
        }
    }

    /// Writes nodes and their states again, and starts an election ([CT-3.1]).
    fn repair_status(&mut self, now: Duration) {
        self.write_all_nodes(now, super::status::Fields::ALL);
        self.outputs.push_back(Output::Attribute(Request::Refresh));
        self.machine.append(super::fsa::Input::Election);
    }

    /// Aborts the transition if a change requires it ([CT-5.12]).
    fn note_changes(&mut self, now: Duration, changes: &[CibChange], patch: &Document) {
        let Some(role) = &mut self.coordinating else { return };
        if !role.transitions().are_complete() && changes.iter().any(|change| sets_standby(change, patch)) {
            role.transitions_mut().hold_back_deferred();
        }
        let never_ends = role.repetitions().never_ends();
        for change in changes {
            let path = change.path.as_str();
            let object = change.object.map_or("", |n| patch.name(n));
            if change.kind == ChangeKind::Move && !path.contains("/cib/configuration") {
                continue;
            }
            let is_deleted = change.kind == ChangeKind::Delete && !path.contains("/lrm_rsc_op[");
            if let Some(node) = node_state_of(path).filter(|id| is_deleted && self.takes_down(id)) {
                self.note_deletion_of_downed(now, node, path);
                continue;
            }
            if path.contains("/cib/configuration") {
                // The coordinator leaves only at the end of the transition, and may now have more to stop.
                self.transitions_mut().into_iter().for_each(Transitions::postpone_shutdown);
                return self.abort(now, Abort::restart("Configuration change"));
            }
            if path.contains("/tickets") || object == "tickets" {
                return self.abort(now, Abort::restart("Ticket attribute change"));
            }
            if path.contains("/transient_attributes[") || object == "transient_attributes" {
                // An agent may write one each time it is notified. Then the plan is carried out to its end first.
                let waits = never_ends && !changes.iter().any(|c| is_urgent(c, patch));
                let priority = if waits { 0 } else { INFINITY };
                return self.abort(now, Abort::new(priority, Completion::Restart, Event::ATTRIBUTE_CHANGED));
            }
            if change.kind == ChangeKind::Delete {
                self.note_deletion(now, path);
            } else if let Some(element) = change.object {
                self.note_object(now, patch, element, path);
            }
        }
    }

    /// A part of the state of a node that the last transition takes down was deleted. That transition goes on, but a
    /// new one must follow a clean-up, and the end of a remote node's attribute `shutdown`.
    fn note_deletion_of_downed(&mut self, now: Duration, node: &str, path: &str) {
        // The coordinator leaves only at the end of the transition. It has to probe what it would leave running first.
        if self.shutdown.has_begun() && node == self.own.place.uuid && path.contains("/lrm[") {
            if let Some(transitions) = self.transitions_mut() {
                transitions.postpone_shutdown();
            }
            return self.abort(now, Abort::restart("Resource state removal"));
        }
        let is_cleanup = path.contains("/lrm_resource[") || path.contains("/nvpair[");
        if is_cleanup || (path.contains("/transient_attributes[") && self.remotes.contains_key(node)) {
            self.abort(now, Abort::new(0, Completion::Restart, "Node state removal"));
        }
    }

    fn note_deletion(&mut self, now: Duration, path: &str) {
        // The history of a remote node is deleted whenever it is connected.
        let comes = node_state_of(path).zip(self.current_transition()).is_some_and(|(node, it)| it.is_connecting(node));
        let abort = if comes { Abort::for_remote } else { Abort::restart };
        if path.contains("/lrm_rsc_op[") {
            let node = node_state_of(path).map(str::to_owned);
            let key = last_id(path).unwrap_or("").to_owned();
            if !self.confirm_cancel(&key, node.as_deref()) {
                self.abort(now, abort("Resource operation removal"));
            }
        } else if path.contains("/lrm[") {
            self.abort(now, abort("Resource state removal"));
        } else if path.contains("/node_state[") {
            self.abort(now, Abort::restart("Node state removal"));
        }
    }

    fn note_object(&mut self, now: Duration, patch: &Document, element: XmlNode, path: &str) {
        match patch.name(element) {
            "cib" => {
                if patch.child(element, "configuration").is_some() {
                    self.abort(now, Abort::restart("Non-status-only change"));
                }
                if let Some(status) = patch.child(element, "status") {
                    self.note_history(now, patch, status, path);
                }
            }
            "status" | "node_state" | "lrm" | "lrm_resources" => self.note_history(now, patch, element, path),
            "lrm_resource" => self.note_resource(now, patch, element, node_state_of(path).unwrap_or("")),
            "lrm_rsc_op" => {
                let node = node_state_of(path).unwrap_or("").to_owned();
                self.match_entry(now, patch, element, &node);
            }
            _ => {}
        }
    }

    fn note_history(&mut self, now: Duration, patch: &Document, top: XmlNode, path: &str) {
        let resources: Vec<XmlNode> = patch.descendants(top).filter(|&n| patch.name(n) == "lrm_resource").collect();
        if resources.len() > 1 && self.transitions().is_none_or(|it| it.in_flight().next().is_none()) {
            return self.abort(now, Abort::restart("History refresh"));
        }
        for resource in resources {
            let mut up = Some(resource);
            while let Some(n) = up.filter(|&n| patch.name(n) != "node_state") {
                up = patch.parent(n);
            }
            let node = up.and_then(|n| patch.id(n)).or_else(|| node_state_of(path)).unwrap_or("").to_owned();
            self.note_resource(now, patch, resource, &node);
        }
    }

    fn note_resource(&mut self, now: Duration, patch: &Document, resource: XmlNode, node: &str) {
        let entries: Vec<XmlNode> = patch.children_named(resource, "lrm_rsc_op").collect();
        for entry in entries {
            self.match_entry(now, patch, entry, node);
        }
        if patch.attr(resource, "shutdown-lock") == Some("0") {
            self.abort(now, Abort::restart("Shutdown lock cleared"));
        }
    }
}

/// The id in `/cib/status/node_state[@id='ID']`, with which a path begins.
pub(super) fn node_state_of(path: &str) -> Option<&str> {
    quoted(path.strip_prefix("/cib/status/node_state[@id=")?)
}

/// The last `[@id='ID']` of a path.
fn last_id(path: &str) -> Option<&str> {
    quoted(path.rsplit_once("[@id=")?.1)
}

/// The text between the opening quote and the matching closing one.
fn quoted(text: &str) -> Option<&str> {
    let mut rest = text.chars();
    let quote = rest.next()?;
    rest.as_str().split_once(quote).map(|(inside, _)| inside)
}
