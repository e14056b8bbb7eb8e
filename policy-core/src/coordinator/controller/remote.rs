//! Pacemaker Remote and guest nodes as members of the cluster, and what happens when they come and go ([CT-7.8]).

use super::record::{Record, op_status};
use super::{
    Abort, Alert, CibWrite, Controller, Event, Message, NodeId, Operation, Output, Receiver, Report, WriteEnd,
};
use crate::coordinator::attributes;
use crate::scheduler::graph::Place;
use crate::scheduler::status::DOWN_SINCE;
use std::sync::Arc;
use std::time::Duration;

/// If an executor has been running since this long before the loss of its host, the remote node was not restarted.
const GRACE: Duration = Duration::from_secs(20);

/// The data about a remote node that all controllers have.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RemoteNode {
    /// The node's name, which is also its id in the CIB.
    pub name: String,
    /// The node's executor is connected.
    pub member: bool,
    /// The cluster node that holds, or held, the connection.
    pub host: Option<NodeId>,
    /// Epoch second when it became a member; 0 if it is none.
    pub since: u64,
}

impl Controller {
    /// All remote nodes that were ever known, by name.
    pub fn remotes(&self) -> impl Iterator<Item = &RemoteNode> {
        self.remotes.values()
    }

    /// Whether a node is known as a remote one.
    pub(super) fn is_remote(&self, name: &str) -> bool {
        self.remotes.contains_key(name) || self.peers.named(name).is_none()
    }

    /// The node with this id in the CIB; ids of remote nodes are their names.
    pub(super) fn place_with_id(&self, xml_id: &str) -> Option<Place> {
        let name = match xml_id.parse() {
            Ok(id) => self.peers.get(id)?.name.clone(),
            Err(_) => xml_id.to_owned(),
        };
        (!name.is_empty()).then(|| Place { name, uuid: xml_id.to_owned() })
    }

    /// Why an operation cannot reach the executor of a remote node.
    pub(super) fn missing_connection(&self, remote: Option<&str>) -> Option<&'static str> {
        let name = remote?;
        match self.connections.get(name) {
            None => Some("Local node has no connection to remote"),
            Some(connection) if !connection.up => Some("Not connected to remote executor"),
            Some(_) => None,
        }
    }

    /// An operation on a remote node has ended. Another node may have started it.
    pub(super) fn take_remote_report(&mut self, name: &str, operation: Operation, report: Report) {
        let Some(lrm) = self.remote_lrms.get_mut(name) else { return };
        let call = operation.call;
        if !lrm.operations.contains_key(&call) {
            // A host without an inventory reports the starts of instances beyond `clone-max` again.
            let is_surplus = operation.task == "start"
                && operation.resource.contains(':')
                && !lrm.remembered.contains_key(&operation.resource);
            if operation.interval_ms == 0 && !is_surplus {
                return; // nobody waits for it any more
            }
            lrm.next_call = lrm.next_call.max(call.saturating_add(1));
            lrm.resource(&operation.resource, &operation.agent);
            let changed = self.connections.get(name).map_or(0, |it| it.handover.changed(call));
            let record = Record {
                operation: Arc::new(operation),
                call_id: i64::from(call),
                report: Report { changed, ..Report::default() },
                agent: None,
            };
            lrm.operations.insert(call, record);
        }
        self.take_report(Some(name), call, report);
    }

    /// Ends all operations over a closed connection. Those that `fails` selects are reported as failed ([CT-6.1]).
    pub(super) fn fail_remote_operations(&mut self, now: Duration, name: &str, fails: fn(&Record) -> bool) {
        let Some(lrm) = self.remote_lrms.get(name) else { return };
        let records: Vec<Record> = lrm.operations.values().cloned().collect();
        for record in records {
            if record.is_awaited() {
                self.cancelled(&record);
            } else if fails(&record) {
                let reason = "Action was pending when executor connection was dropped";
                let mut report =
                    self.failed_now(now, 1, op_status::NOT_CONNECTED, reason).of_unanswered(&record.operation);
                (report.started, report.changed) = (record.report.started.max(1), record.report.started.max(1));
                self.take_report(Some(name), record.operation.call, report);
            }
        }
        if let Some(lrm) = self.remote_lrms.get_mut(name) {
            lrm.operations.clear();
        }
    }

    /// Ends all operations on a fenced host. Recorded failures would bring back the history that the fencing deletes,
    /// and have the host fenced again.
    pub(super) fn abandon_remote_operations(&mut self, now: Duration, name: &str) {
        let Some(lrm) = self.remote_lrms.get_mut(name) else { return };
        for record in std::mem::take(&mut lrm.operations).into_values() {
            if record.is_awaited() {
                self.cancelled(&record);
            } else if record.awaits_result() {
                let report = self.failed_now(now, 1, op_status::NOT_CONNECTED, "Remote node was fenced");
                self.reply(&record.operation, report);
            }
        }
    }

    /// A connection was stopped or handed over. The results that a transition still waits for will not arrive here.
    pub(super) fn release_remote(&mut self, now: Duration, name: &str) {
        self.fail_remote_operations(now, name, Record::awaits_result);
        self.remote_lrms.remove(name);
    }

    /// The connection to a remote node is up; `fresh`: it was started, not taken over.
    pub(super) fn remote_up(&mut self, now: Duration, name: &str, uptime: Duration, fresh: bool) {
        let epoch = self.epoch_seconds(now).max(2);
        let before = self.remotes.get(name).cloned();
        let inherited = self.connections.get_mut(name).map(|it| std::mem::take(&mut it.inherited)).unwrap_or_default();
        if fresh {
            let probed = attributes::Update { remote: true, ..attributes::Update::new("probe_complete", None, name) };
            self.outputs.push_back(Output::Attribute(attributes::Request::Update(vec![probed])));
            if !self.only_connection_lost(now, before.as_ref(), uptime) {
                self.purge_attributes(name);
            }
            let mut writes = self.clear_history(&format!("/cib/status/node_state[@id='{name}']"));
            writes
                .extend((!inherited.is_empty()).then(|| self.empty_histories(&self.place_of(Some(name)), &inherited)));
            writes.push(self.remote_state(name, &[("in_ccm", epoch), ("node_fenced", 0)], "remote_node_up"));
            self.write(writes, WriteEnd::Nothing);
        }
        let since = before.filter(|r| r.member && !fresh).map_or(epoch, |r| r.since);
        self.announce_remote(RemoteNode { name: name.to_owned(), member: true, host: Some(self.me.id), since });
    }

    /// Whether only the host of its connection was lost, and the remote node has been running since before that. Its
    /// status is then still valid.
    fn only_connection_lost(&self, now: Duration, before: Option<&RemoteNode>, uptime: Duration) -> bool {
        let host = before.and_then(|r| r.host).and_then(|id| self.peers.get(id));
        let lost = host.filter(|p| !p.is_active()).map_or(0, |p| p.lost_at);
        lost > 0 && Duration::from_secs(lost) + uptime + GRACE >= self.me.epoch + now
    }

    fn purge_attributes(&mut self, name: &str) {
        let request = attributes::Request::PeerRemove { node: name.to_owned(), reap: true };
        self.outputs.push_back(Output::Attribute(request));
    }

    /// The connection to a remote node was stopped, or its guest was fenced with its container.
    pub(super) fn remote_down(&mut self, name: &str, with_history: bool) {
        self.purge_attributes(name);
        let mut writes = vec![self.remote_state(name, &[("in_ccm", 0)], "remote_node_down")];
        if with_history {
            writes.push(CibWrite::Delete { xpath: format!("/cib/status/node_state[@id='{name}']/lrm") });
        }
        self.write(writes, WriteEnd::Nothing);
        let host = self.remotes.get(name).and_then(|r| r.host);
        self.announce_remote(RemoteNode { name: name.to_owned(), member: false, host, since: 0 });
    }

    fn announce_remote(&mut self, node: RemoteNode) {
        self.send(Receiver::All, Message::RemoteState(node));
    }

    /// Handles a state change of a remote node, which all controllers get; only the coordinator acts on it ([CT-7.4]).
    pub(super) fn note_remote(&mut self, now: Duration, node: RemoteNode) {
        let was = self.remotes.get(&node.name).is_some_and(|r| r.member);
        let (name, member, since) = (node.name.clone(), node.member, node.since);
        self.remotes.insert(name.clone(), node);
        if was == member {
            return;
        }
        self.log(Event::NodeState { node: name.clone(), member });
        self.alert(&Alert::Node { node: name.clone(), id: None, member });
        if !self.is_dc() {
            return;
        }
        let write = self.remote_state(&name, &[("in_ccm", since)], "peer_update_callback");
        self.write(vec![write], WriteEnd::Nothing);
        if member {
            self.abort(now, Abort::for_remote("Pacemaker Remote node integrated"));
        } else if !self.takes_down(&name) {
            self.abort(now, Abort::restart(Event::NODE_FAILURE));
            self.fail_actions_of(now, &name);
        } else {
            self.fail_superseded_actions_of(now, &name);
        }
    }

    /// The remote nodes that the coordinator announces to a joining node ([CT-4.4]).
    pub(super) fn connected_remotes(&self) -> Vec<RemoteNode> {
        self.remotes.values().filter(|r| r.host.is_some()).cloned().collect()
    }

    /// Records that a remote node was fenced ([CT-9.12]).
    pub(super) fn mark_remote_fenced(&mut self, now: Duration, name: &str) {
        let epoch = self.epoch_seconds(now);
        // Beside Pacemaker an outdated status can win a merge, and no ownership record would notice that.
        let attributes = [("node_fenced", epoch), (DOWN_SINCE, epoch)];
        let attributes = if self.compatibility.is_beside_pacemaker() { &attributes[..1] } else { &attributes };
        let state = self.remote_state(name, attributes, "send_stonith_update");
        let history = CibWrite::Delete { xpath: format!("/cib/status/node_state[@id='{name}']/lrm") };
        self.write(vec![state, history], WriteEnd::Fenced);
        self.purge_attributes(name);
        self.fencing.forget_failures(name);
    }

    /// Records which remote nodes are in maintenance, according to a graph, if this node has their connections.
    pub(super) fn note_maintenance(&mut self, nodes: &[(String, bool)]) {
        for (name, on) in nodes {
            let Some(connection) = self.connections.get_mut(name).filter(|c| c.up) else { continue };
            connection.in_maintenance = *on;
            let write = self.remote_state(name, &[("node_in_maintenance", u64::from(*on))], "maintenance_nodes");
            self.write(vec![write], WriteEnd::Nothing);
        }
    }

    /// A write of attributes of a remote node's state.
    pub(super) fn remote_state(&self, name: &str, attributes: &[(&str, u64)], origin: &str) -> CibWrite {
        CibWrite::merge("status", |doc, root| {
            let state = doc.append(root, "node_state");
            doc.set_attr(state, "id", name);
            doc.set_attr(state, "uname", name);
            doc.set_attr(state, "remote_node", "true");
            for &(attribute, value) in attributes {
                let text =
                    if attribute == "in_ccm" { self.presence(value, ["false", "true"]) } else { value.to_string() };
                doc.set_attr(state, attribute, &text);
            }
            doc.set_attr(state, "crm-debug-origin", origin);
        })
    }
}
