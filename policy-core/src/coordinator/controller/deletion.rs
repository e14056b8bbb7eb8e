//! Deletes the history of one or all resources in the executor, in memory and in the CIB ([CT-6.7], [CT-6.9]).

use super::lrm::Lrm;
use super::record::{ResourceHistory, op_status};
use super::{CibWrite, Controller, Deletion, Message, NodeId, Operation, Output, Receiver, Report, WriteEnd, status};
use crate::scheduler::graph::{Place, Primitive};
use std::time::Duration;

/// Selects the histories whose newest entry is a stop, or a probe that has found nothing, and that have no lock.
const INACTIVE: &str = "/lrm_resources/lrm_resource[not(@shutdown-lock) and not(lrm_rsc_op[@call-id='-1']) and \
    lrm_rsc_op[@interval='0' and not(../lrm_rsc_op/@call-id > @call-id) and ((@operation='stop' and @rc-code='0') or \
    (@operation='monitor' and (@rc-code='2' or @rc-code='5' or @rc-code='7')))]]";

/// Selects the entries of a history if it shows its resource as stopped.
pub(super) fn stopped_entries(node: &str, resource: &str) -> String {
    format!("/cib/status/node_state[@uname='{node}']/lrm{INACTIVE}[@id='{resource}']/lrm_rsc_op")
}

impl Controller {
    /// Names a resource that an earlier process may have left active on this node. It gets an empty history, so that
    /// the coordinator probes it here whatever `resource-discovery` says. Call this before the first join.
    pub fn inherit(&mut self, resource: &Primitive) {
        self.own.resource(&resource.id, resource);
    }

    /// The same for a remote node. Call this before [`RemoteInput::Connected`](super::RemoteInput::Connected).
    #[doc(hidden)]
    pub fn inherit_remote(&mut self, remote: &str, resources: Vec<Primitive>) {
        if let Some(connection) = self.connections.get_mut(remote) {
            connection.inherited = resources;
        }
    }

    /// The write that gives resources an empty history, unless they have one.
    pub(super) fn empty_histories(&self, place: &Place, resources: &[Primitive]) -> CibWrite {
        CibWrite::merge("status", |doc, root| {
            let all = self.append_history(doc, root, place);
            resources.iter().for_each(|it| _ = ResourceHistory::write_resource(it, &it.id, None, doc, all));
        })
    }

    /// The history of a resource on this node was deleted, but it may be active. An empty one shows that.
    #[doc(hidden)]
    pub fn keep_empty_history(&mut self, now: Duration, resource: &Primitive) {
        self.inherit(resource);
        self.write(vec![self.empty_histories(&self.own.place, std::slice::from_ref(resource))], WriteEnd::Nothing);
        self.run(now);
    }

    /// Empties the history of a resource that was renamed or stopped without the coordinator.
    #[doc(hidden)]
    pub fn forget_resource(&mut self, now: Duration, remote: Option<&str>, resource: &str) {
        let (resource, place) = (Some(resource.to_owned()), Some(self.place_of(remote)));
        self.delete_history(now, None, Deletion { resource, place, key: None, cib_only: false });
        self.run(now);
    }

    /// The writes that clear the history of a node that joins or is connected. `state` is the path of its `node_state`.
    pub(super) fn clear_history(&self, state: &str) -> Vec<CibWrite> {
        const ENTRIES: &str = "/lrm_resources/lrm_resource/lrm_rsc_op";
        let parts: &[&str] = match (self.settings.limits_discovery(), self.options().shutdown_lock) {
            // An empty history is probed whatever `resource-discovery` says.
            (true, _) => &[INACTIVE, ENTRIES],
            (false, true) => &["/lrm_resources/lrm_resource[not(@shutdown-lock)]", ENTRIES],
            (false, false) => &[""],
        };
        parts.iter().map(|part| CibWrite::Delete { xpath: format!("{state}/lrm{part}") }).collect()
    }

    /// Ends an operation that the driver has not run, because the resource may be active elsewhere ([OW-8]). That is no
    /// failure. Its pending entry has replaced the last result, so the resource is probed again.
    pub fn handle_refusal(&mut self, now: Duration, operation: &Operation, reason: &str) {
        let remote = operation.remote.as_deref();
        if self.lrm(remote).and_then(|lrm| lrm.operations.remove(&operation.call)).is_some() {
            let exit_reason = reason.to_owned();
            self.reply(operation, Report { rc: 1, op_status: op_status::INVALID, exit_reason, ..Report::default() });
            self.clear_for_probe(remote, &operation.agent);
            self.run(now);
        }
    }

    /// Has the coordinator probe a resource on this node or a connected remote one, whatever `resource-discovery` says.
    /// One that a failure blocks is left to the administrator.
    pub fn probe_again(&mut self, now: Duration, remote: Option<&str>, resource: &Primitive) {
        let failure = self.lrm(remote).and_then(|lrm| lrm.remembered.get(&resource.id)?.last_failure.as_ref());
        if failure.is_none_or(|it| it.operation.is_probe() || it.operation.meta("on_fail") != Some("block")) {
            self.clear_for_probe(remote, resource);
            self.run(now);
        }
    }

    /// Empties a history, as soon as no operation of its resource is running.
    pub(super) fn clear_for_probe(&mut self, remote: Option<&str>, resource: &Primitive) {
        let Some(lrm) = self.lrm(remote) else { return };
        lrm.resource(&resource.id, resource);
        let place = lrm.place.clone();
        // The status may have no history of it, which the deletion would leave empty.
        self.write(vec![self.empty_histories(&place, std::slice::from_ref(resource))], WriteEnd::Nothing);
        let deletion = Deletion { resource: Some(resource.id.clone()), place: Some(place), key: None, cib_only: false };
        if !self.defers(None, &deletion) {
            self.erase(&deletion, true);
        }
    }

    /// Deletes a history now; or, if an operation is running, after its end, which would otherwise never be reported.
    /// `from` is the node that has asked for it, unless this one needs it.
    pub(super) fn delete_history(&mut self, now: Duration, from: Option<NodeId>, deletion: Deletion) {
        if !self.defers(from, &deletion) {
            self.delete_now(now, from, &deletion);
        }
    }

    fn defers(&mut self, from: Option<NodeId>, deletion: &Deletion) -> bool {
        let is_busy = self.is_busy(deletion);
        if is_busy && !self.deleting.contains(&(from, deletion.clone())) {
            self.deleting.push((from, deletion.clone()));
        }
        is_busy
    }

    /// Carries out deletions whose operation has ended.
    pub(super) fn delete_waiting(&mut self, now: Duration) {
        if !self.deleting.iter().any(|(_, deletion)| !self.is_busy(deletion)) {
            return;
        }
        let (busy, free) = std::mem::take(&mut self.deleting).into_iter().partition(|(_, d)| self.is_busy(d));
        self.deleting = busy;
        let free: Vec<(Option<NodeId>, Deletion)> = free;
        for (from, deletion) in free {
            self.delete_now(now, from, &deletion);
        }
    }

    /// The node of a deletion, and its name if it is a remote one.
    fn place_of_deletion(&self, deletion: &Deletion) -> (Place, Option<String>) {
        let place = deletion.place.clone().unwrap_or_else(|| self.own.place.clone());
        let remote = (place.name != self.me.name).then(|| place.name.clone());
        (place, remote)
    }

    /// Whether a result is still awaited: the end of an operation, or the first result of a recurring one.
    fn is_busy(&self, deletion: &Deletion) -> bool {
        let (_, remote) = self.place_of_deletion(deletion);
        let lrm = match &remote {
            None => Some(&self.own),
            Some(name) => self.remote_lrms.get(name),
        };
        let meant = |o: &Operation| deletion.resource.as_ref().is_none_or(|r| o.resource == *r);
        let runs = |lrm: &Lrm| lrm.operations.values().any(|r| r.awaits_result() && meant(&r.operation));
        !deletion.cib_only && lrm.is_some_and(runs)
    }

    /// With `leaves_empty`, an empty history remains even if the resource is stopped.
    fn erase(&mut self, deletion: &Deletion, leaves_empty: bool) {
        let (place, remote) = self.place_of_deletion(deletion);
        let mut places = vec![place.uuid.clone()];
        // An active resource keeps an empty history, or else it might not be probed again, or only after an unfencing.
        let keeps_track = self.settings.limits_discovery() || self.settings.fences_by_storage() || leaves_empty;
        let name = deletion.resource.as_ref().filter(|_| keeps_track && !deletion.cib_only);
        let history = name.and_then(|name| self.lrm(remote.as_deref())?.remembered.get(name));
        let kept = history.filter(|it| leaves_empty || !it.shows_stopped()).map(|it| it.agent.clone());
        // Only the CIB knows what an earlier holder of a connection has started.
        let keeps = kept.is_some() || (name.is_some() && remote.is_some() && history.is_none());
        if !deletion.cib_only {
            self.empty_migration_targets(remote.as_deref(), deletion.resource.as_deref());
            self.forget_resources(remote.as_deref(), deletion.resource.as_deref());
            if let Some((agent, lrm)) = kept.as_ref().zip(self.lrm(remote.as_deref())) {
                lrm.resource(&agent.id, agent);
            }
            if deletion.resource.is_none() && deletion.place.is_none() {
                // Without an explicit target all remote nodes connected here, too ([CT-6.9]).
                let connected = self.connections.iter().filter(|(_, c)| c.up).map(|(name, _)| name.clone());
                for name in connected.collect::<Vec<_>>() {
                    self.forget_resources(Some(&name), None);
                    places.push(name);
                }
            }
        }
        for uuid in places {
            let lrm = format!("/cib/status/node_state[@id='{uuid}']/lrm");
            if let Some(name) = name.filter(|_| keeps && kept.is_none()) {
                self.delete_in_history(&uuid, format!("{lrm}{INACTIVE}[@id='{name}']"));
            }
            let xpath = match &deletion.resource {
                Some(name) if keeps => format!("{lrm}/lrm_resources/lrm_resource[@id='{name}']/lrm_rsc_op"),
                Some(name) => format!("{lrm}/lrm_resources/lrm_resource[@id='{name}']"),
                None => lrm,
            };
            self.delete_in_history(&uuid, xpath);
        }
    }

    /// Until `migrate_from`, only the history of the source shows that the target may run a resource. Before that is
    /// deleted, the target's history is emptied: the coordinator may be lost before it has the target probed.
    fn empty_migration_targets(&mut self, remote: Option<&str>, resource: Option<&str>) {
        let Some(lrm) = self.lrm(remote) else { return };
        let histories = lrm.remembered.iter().filter(|(name, _)| resource.is_none_or(|it| it == *name));
        let target = |(name, history): (&String, &ResourceHistory)| {
            let last = [&history.last, &history.last_failure].into_iter().flatten().max_by_key(|it| it.call_id)?;
            let target = last.operation.meta("migrate_target").filter(|_| last.operation.task == "migrate_to")?;
            Some(CibWrite::Delete { xpath: stopped_entries(target, name) })
        };
        let writes: Vec<CibWrite> = histories.filter_map(target).collect();
        if !writes.is_empty() {
            self.write(writes, WriteEnd::Nothing);
        }
    }

    /// A plan deletes the history of an orphan whose probe is pending. That probe may have found it since.
    fn has_found_orphan(&mut self, deletion: &Deletion) -> bool {
        let (_, remote) = self.place_of_deletion(deletion);
        let history = deletion.resource.as_ref().and_then(|name| self.lrm(remote.as_deref())?.remembered.get(name));
        history.is_some_and(|it| it.found_orphan().is_some())
    }

    fn delete_now(&mut self, now: Duration, from: Option<NodeId>, deletion: &Deletion) {
        if !(deletion.key.is_some() && self.has_found_orphan(deletion)) {
            self.erase(deletion, from.is_none());
        }
        let Some(from) = from else { return };
        if let Some(key) = deletion.key.clone() {
            let (place, _) = self.place_of_deletion(deletion);
            let resource = deletion.resource.clone().unwrap_or_default();
            let operation_key = format!("{resource}_delete_0");
            let message = Message::Result { place, resource, key, operation_key, report: Report::default() };
            self.send(Receiver::Node(from), message);
        } else {
            let epoch = self.epoch_seconds(now).to_string();
            self.write(vec![status::option_write("last-lrm-refresh", &epoch)], WriteEnd::Nothing);
        }
    }

    /// Deletes one or all resources from the memory and the executor of a node.
    pub(super) fn forget_resources(&mut self, remote: Option<&str>, resource: Option<&str>) {
        let Some(lrm) = self.lrm(remote) else { return };
        let forgotten: Vec<String> = match resource {
            Some(name) => vec![name.to_owned()],
            None => lrm.remembered.keys().cloned().collect(),
        };
        for name in forgotten {
            self.cancel_recurring_of(remote, &name);
            let connection = self.connections.get(&name).is_some();
            let Some(lrm) = self.lrm(remote) else { return };
            lrm.operations.retain(|_, r| r.operation.resource != name);
            lrm.remembered.remove(&name);
            // Connections stay registered ([CT-6.7]).
            if !connection {
                self.outputs.push_back(Output::Unregister { remote: remote.map(str::to_owned), resource: name });
            }
        }
    }
}
