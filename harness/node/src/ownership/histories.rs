//! What the histories in the status add to the claims: resources that were not probed, or have another id now.

use super::Ownership;
use super::migrations::unfinished_migrations;
use crate::cib::history_of;
use crate::context::Context;
use cib_core::xml::XmlNode;
use policy_core::coordinator::controller::{Operation, op_digest};
use policy_core::scheduler::model::{NodeFlags, NodeIx, Resource, ResourceFlags, base_name};
use std::cell::LazyCell;

impl Ownership {
    /// The absent members on which a managed resource may be active although no result says so: they have left before
    /// its probe, or during a migration to them. The status counts a node that has asked to shut down as cleanly down
    /// ([OW-9.3]).
    pub(super) fn left_without_result(&self, cx: &Context<'_>) -> Vec<String> {
        let cib = cx.cib();
        let (mut doubtful, migrations) = (Vec::new(), LazyCell::new(|| unfinished_migrations(cib)));
        for state in cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status)) {
            let id = cib.id(state).and_then(|id| id.parse().ok()).filter(|id| !cx.group().contains(id));
            let Some((id, node)) = id.zip(cib.attr(state, "uname")) else { continue };
            for history in cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all)) {
                let Some(name) = cib.id(history).filter(|_| cib.attr(history, "shutdown-lock").is_none()) else {
                    continue;
                };
                let is_pending = |entry: XmlNode| cib.attr(entry, "call-id") == Some("-1");
                if cib.children(history).all(is_pending) || migrations.contains_key(&(name, node)) {
                    doubtful.push((id, node, name));
                }
            }
        }
        doubtful.retain(|&(id, ..)| !self.is_accounted_for(id));
        let Some(m) = (!doubtful.is_empty()).then(|| cx.read_model()).flatten() else { return Vec::new() };
        doubtful.retain(|&(id, node, name)| {
            let is_managed = |it: &Resource| {
                base_name(m.text(it.id)) == base_name(name)
                    && it.is(ResourceFlags::MANAGED | ResourceFlags::NEEDS_FENCING)
                    && !it.flags.any(ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION)
            };
            // What a node has left running in its maintenance is not to be recovered, nor ended for a failed migration.
            let migration_failed = || migrations.get(&(name, node)) == Some(&true);
            let is_spared = |it: NodeIx| m[it].is(NodeFlags::MAINTENANCE) && (self.has_left(id) || migration_failed());
            m.node(node).is_some_and(|it| !m[it].is_remote_type() && !is_spared(it))
                && m.resources.iter().any(is_managed)
        });
        doubtful.dedup_by_key(|it| it.0);
        doubtful.into_iter().map(|(_, node, _)| node.to_owned()).collect()
    }

    /// The nodes and ids whose histories have the agent and the parameters of an operation, although those ids are now
    /// configured as other services. Only the nodes that `selects` accepts are searched.
    pub(super) fn redefined_ids(
        &self,
        cx: &Context<'_>,
        operation: &Operation,
        selects: impl Fn(&str) -> bool,
    ) -> Vec<(String, String)> {
        let (cib, digest) = (cx.cib(), op_digest(&operation.parameters, 0));
        let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
        let mut found = Vec::new();
        for (state, node) in states.filter_map(|it| Some((it, cib.attr(it, "uname").filter(|node| selects(node))?))) {
            let histories = cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all));
            let has_run_it = |&history: &XmlNode| {
                cib.attr(history, "type") == operation.agent.agent.as_deref()
                    && cib.children(history).any(|entry| cib.attr(entry, "op-digest") == Some(&digest))
            };
            let ids = histories.filter(has_run_it).filter_map(|history| cib.id(history));
            let others = ids.filter(|id| base_name(id) != base_name(&operation.resource));
            found.extend(others.filter(|id| self.is_claimed(id)).map(|id| (node.to_owned(), id.to_owned())));
        }
        let Some(mut m) = (!found.is_empty()).then(|| cx.read_model()).flatten() else { return found };
        found.retain(|(node, id)| {
            let Some(r) = m.resource(&**id).or_else(|| m.resource(&*format!("{id}:0"))) else { return true };
            m[r].agent.map(|it| m.text(it)) != operation.agent.agent.as_deref()
                || op_digest(&m.parameters_on(r, m.node(node)), 0) != digest
        });
        found
    }
}

/// Whether the history of a node shows that a deleted resource is not the service of an operation: it has another
/// agent, or that service has a result of its own there.
pub(super) fn is_other_service(cx: &Context<'_>, node: &str, deleted: &str, operation: &Operation) -> bool {
    let (cib, digest) = (cx.cib(), op_digest(&operation.parameters, 0));
    let mut results = history_of(cx.cib(), node, &operation.resource).into_iter().flat_map(|it| cib.children(it));
    results.any(|entry| cib.attr(entry, "op-digest") == Some(&digest))
        || history_of(cx.cib(), node, deleted)
            .is_some_and(|it| cib.attr(it, "type") != operation.agent.agent.as_deref())
}
