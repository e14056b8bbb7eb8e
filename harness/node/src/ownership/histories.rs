//! What the histories in the status add to the claims: resources that were not probed, or have another id now.

use super::migrations::{states, unfinished_migrations};
use super::{Ownership, machine_named, member};
use crate::cib::{history_of, last_failure, value};
use crate::context::Context;
use cib_core::xml::{Document, XmlNode};
use harness_ownership::Role;
use policy_core::coordinator::controller::{NodeId, Operation, op_digest};
use policy_core::scheduler::model::{self, Model, NodeFlags, NodeIx, ResourceFlags, base_name};
use policy_core::scheduler::status::{PROMOTION_CLAIM, REPROBE};
use std::cell::LazyCell;
use std::collections::BTreeMap;

/// Why a resource may be active on an absent member, although no result says so.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Doubt {
    /// The member has left before a probe, or during a migration to it.
    NoResult,
    /// It was lost during its shutdown, and has a claim or is still to be probed after maintenance.
    Lost,
    /// It has the claim of a migration's target, and the status no longer shows that migration.
    TargetClaim,
}

fn histories(cib: &Document, state: XmlNode) -> impl Iterator<Item = XmlNode> {
    cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all))
}

/// The managed primitives that need fencing, by name, and whether a plan would start one of them from scratch.
fn managed_services(m: &Model) -> BTreeMap<&str, bool> {
    let is_cluster_up = m.nodes.iter().any(|it| it.online() && !it.is(NodeFlags::SHUTDOWN) && !it.is_remote_type());
    let mut services = BTreeMap::new();
    for it in m.resources.iter().filter(|it| {
        it.is(ResourceFlags::MANAGED | ResourceFlags::NEEDS_FENCING)
            && !it.flags.any(ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION)
    }) {
        let is_wanted = is_cluster_up && it.active.is_empty() && it.target_role != Some(model::Role::Stopped);
        *services.entry(base_name(m.text(it.id))).or_default() |= is_wanted;
    }
    services
}

impl Ownership {
    /// The absent members on which a managed resource may be active although no result says so. The status counts a
    /// node that has asked to shut down as cleanly down ([OW-9.3]).
    pub(super) fn left_without_result(&self, cx: &Context<'_>) -> Vec<String> {
        let cib = cx.cib();
        let (mut doubtful, migrations) = (Vec::new(), LazyCell::new(|| unfinished_migrations(cib)));
        for state in states(cib) {
            let id = cib.id(state).and_then(|id| id.parse().ok()).filter(|id| !cx.group().contains(id));
            let Some((id, node)) = id.zip(cib.attr(state, "uname")) else { continue };
            // A fencing deletes the histories, and so is not repeated even if the record does not count it.
            if cib.child(state, "lrm").is_none() || self.is_accounted_for(id) {
                continue;
            }
            let is_lost = self.is_lost_in_shutdown(cib, state, id);
            let listed = cib.attr(state, REPROBE).filter(|_| is_lost).unwrap_or_default().split_whitespace();
            doubtful.extend(listed.map(|name| (id, node, name, Doubt::Lost)));
            for history in histories(cib, state) {
                let Some(name) = cib.id(history) else { continue };
                let is_pending = |entry: XmlNode| cib.attr(entry, "call-id") == Some("-1");
                let lacks_result = cib.children(history).all(is_pending) || migrations.contains_key(&(name, node));
                let doubt = if is_lost && self.record.owners(name).any(|owner| *owner == member(id)) {
                    Doubt::Lost
                } else if lacks_result && cib.attr(history, "shutdown-lock").is_none() {
                    Doubt::NoResult
                } else if self.has_left(id) && self.record.is_target(name, &member(id)) {
                    Doubt::TargetClaim
                } else {
                    continue;
                };
                doubtful.push((id, node, name, doubt));
            }
        }
        let Some(m) = (!doubtful.is_empty()).then(|| cx.read_model()).flatten() else { return Vec::new() };
        let services = managed_services(&m);
        doubtful.retain(|&(id, node, name, doubt)| {
            // What a node has left running in its maintenance is not to be recovered, nor ended for a failed migration.
            let migration_failed = || doubt == Doubt::NoResult && migrations.get(&(name, node)) == Some(&true);
            let is_spared = |it: NodeIx| m[it].is(NodeFlags::MAINTENANCE) && (self.has_left(id) || migration_failed());
            m.node(node).is_some_and(|it| !m[it].is_remote_type() && !is_spared(it))
                && services.get(base_name(name)).is_some_and(|&is_wanted| is_wanted || doubt != Doubt::TargetClaim)
        });
        doubtful.dedup_by_key(|it| it.0);
        doubtful.into_iter().map(|(_, node, ..)| node.to_owned()).collect()
    }

    /// Whether an absent member has asked to shut down, and the record knows that it has not finished.
    fn is_lost_in_shutdown(&self, cib: &Document, state: XmlNode, id: NodeId) -> bool {
        let (record, name) = (&self.record, member(id));
        let attributes = cib.child(state, "transient_attributes");
        let has_asked = cib.attr(state, "expected") != Some("member")
            || attributes.is_some_and(|it| value(cib, it, "instance_attributes", "shutdown").is_some());
        has_asked
            && (record.is_settled() || record.is_in_sync())
            && record.unaccounted().any(|node| *node == name)
            && record.unknown().all(|node| *node != name)
    }

    /// Marks the failed instances in the scheduler's input that may still be promoted. A later result can replace that
    /// of a failed demotion ([OW-3.1]).
    pub(super) fn mark_promotion_claims(&self, cx: &Context<'_>, cib: &mut Document) {
        let claims = self.record.claims(Role::Promoted, |_| true);
        let mut marked = Vec::new();
        for state in states(cib).filter(|_| !claims.is_empty()) {
            let Some(machine) = cib.attr(state, "uname").map(|node| machine_named(cx, node)) else { continue };
            let failed = histories(cib, state).filter(|&it| last_failure(cib, it).is_some());
            marked.extend(
                failed.filter(|&it| cib.id(it).is_some_and(|id| claims.contains(&(machine.clone(), id.into())))),
            );
        }
        for history in marked {
            cib.set_attr(history, PROMOTION_CLAIM, "true");
        }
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
        let mut found = Vec::new();
        for (state, node) in
            states(cib).filter_map(|it| Some((it, cib.attr(it, "uname").filter(|node| selects(node))?)))
        {
            let has_run_it = |&history: &XmlNode| {
                cib.attr(history, "type") == operation.agent.agent.as_deref()
                    && cib.children(history).any(|entry| cib.attr(entry, "op-digest") == Some(&digest))
            };
            let ids = histories(cib, state).filter(has_run_it).filter_map(|history| cib.id(history));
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
