//! Refuses to delete a machine that may still run services ([OW-13]).
//!
//! Claims are kept in memory. After a restart of all members, a machine is probed or fenced only if it is configured.

use super::limits::{Limits, primitive};
use super::{Output, Ownership, machine_named, member, member_id};
use crate::cib::configured_members;
use crate::context::Context;
use cib_core::quoting::shell;
use cib_core::xml::Document;
use harness_ownership::Name;
use policy_core::coordinator::controller::NodeId;
use policy_core::scheduler::model::{Model, NodeFlags, ResourceFlags};
use std::collections::BTreeSet;

/// Whether the cluster would leave a resource running on a node.
fn is_left_running(m: &Model, node: &str, resource: &str) -> bool {
    let node = m.node(node);
    let mut instances = m.resources.iter().filter(|it| primitive(m.text(it.id)) == primitive(resource));
    m.options.maintenance_mode
        || node.is_some_and(|node| m[node].is(NodeFlags::MAINTENANCE))
        || instances.any(|it| !it.is(ResourceFlags::MANAGED) && node.is_none_or(|node| it.active.contains(&node)))
}

impl Ownership {
    /// Why a client must not change the CIB to `after`, if that deletes such a machine.
    pub(crate) fn object_to_deletion(&mut self, cx: &Context<'_>, after: &Document) -> Option<String> {
        let has_unseen = self.has_unseen_remotes(cx);
        // The coordinator writes the entry of a running member again.
        let is_in_doubt = |&(id, _): &(NodeId, &str)| !cx.group().contains(&id) && !self.is_accounted_for(id);
        let members: Vec<_> = configured_members(cx.cib()).filter(is_in_doubt).collect();
        let on_remotes = self.claims_where(|machine, _| member_id(machine).is_none());
        let has_doubts = has_unseen || !members.is_empty() || !on_remotes.is_empty();
        if !has_doubts || !self.is_shared() || !self.limits(cx).relies_on_startup_fencing() {
            return None;
        }
        let next = Limits::read(after, &cx.scheduling());
        let limits = self.limits(cx);
        let deleted = limits.remotes.keys().filter(|name| !next.remotes.contains_key(*name)).cloned().collect();
        let objection = self.object_for_members(cx, &members, after);
        let objection = objection.or_else(|| self.object_for_unseen(&deleted));
        objection.or_else(|| self.object_for_remotes(cx, &on_remotes, &deleted, after)).filter(|_| next.has_fencing)
    }

    fn object_for_members(&mut self, cx: &Context<'_>, members: &[(NodeId, &str)], after: &Document) -> Option<String> {
        let has_resources = self.limits(cx).has_resources();
        members.iter().filter(|(id, _)| configured_members(after).all(|kept| kept.0 != *id)).find_map(|&(id, name)| {
            let confirm = format!("switch it off and run `stonith_admin --confirm {}`", shell(name));
            match self.claims_where(|machine, _| machine == &*member(id)).first() {
                Some((_, resource)) => Some(format!(
                    "{name} is not deleted: {resource} may still run there. First start {name} and let the cluster \
                    stop its resources, or {confirm}"
                )),
                None => (has_resources || self.record.lists(&member(id))).then(|| {
                    format!(
                        "{name} is not deleted: it is not known to be down, and may still run services. First let \
                        the cluster fence it, or {confirm}"
                    )
                }),
            }
        })
    }

    /// A stop that is still to come can fail. Only a guest whose launcher is stopped ends whatever its resources do.
    fn object_for_remotes(
        &mut self,
        cx: &Context<'_>,
        claims: &[(Name, Name)],
        deleted: &BTreeSet<Name>,
        after: &Document,
    ) -> Option<String> {
        let limits = self.limits(cx);
        let mut claims = claims.iter().filter(|it| deleted.contains(&it.0) && !limits.replicas.contains(&it.0));
        let models = std::cell::LazyCell::new(|| {
            [cx.cib(), after].map(|cib| Model::read(&policy_core::prepare(cib.clone()).ok()?, &cx.scheduling()).ok())
        });
        claims.find_map(|(host, resource)| {
            let is_connected = cx.controller.remotes().any(|it| it.member && *it.name == **host);
            let stops_launcher = |launcher: &Name| {
                let is_stopped = |m: &Model| {
                    let deleted = m.resource(&**launcher).map(|r| &m[r]).filter(|it| it.is(ResourceFlags::REMOVED));
                    deleted.is_some_and(|it| it.is(ResourceFlags::MANAGED))
                };
                models[1].as_ref().is_some_and(is_stopped)
            };
            let launcher = limits.remotes[host].as_ref();
            let stop = format!("run `crm resource stop {}`", shell(launcher.unwrap_or(host)));
            let remedy = if models.iter().any(|m| m.as_ref().is_none_or(|m| is_left_running(m, host, resource))) {
                format!("First let the cluster manage {resource} and {stop}; or delete {resource} and refresh it")
            } else if launcher.is_some_and(stops_launcher) {
                return None;
            } else if is_connected {
                format!("First {stop}, and wait until it has stopped")
            } else {
                "First let the cluster connect to it".to_owned()
            };
            Some(format!(
                "{host} is not deleted: {resource} may still run there. {remedy}. Or switch {host} off and run \
                `stonith_admin --confirm {}`",
                shell(host)
            ))
        })
    }

    /// Whether a machine is neither configured nor within reach, so that the cluster can neither probe nor fence it.
    pub(super) fn is_removed(&mut self, cx: &Context<'_>, machine: &Name) -> bool {
        self.is_deleted(cx, machine)
            && member_id(machine).is_none_or(|id| cx.config.totem.node(id).is_none() && !cx.members().contains(&id))
    }

    /// The same, although the node list may still have it.
    fn is_deleted(&mut self, cx: &Context<'_>, machine: &Name) -> bool {
        match member_id(machine) {
            Some(id) => !cx.group().contains(&id) && configured_members(cx.cib()).all(|member| member.0 != id),
            None => {
                self.record.launcher_of(machine).is_none()
                    && !cx.controller.remotes().any(|it| it.member && *it.name == **machine)
                    && !self.limits(cx).remotes.contains_key(machine)
            }
        }
    }

    /// An administrator has confirmed that a machine is off. A removed member has lost its name, and is called by its
    /// id.
    pub(super) fn confirm_removed(&mut self, cx: &Context<'_>, name: &str) {
        let id = name.strip_prefix("node").and_then(|id| id.parse().ok());
        if let Some(machine) = id.map(member).filter(|it| *machine_named(cx, name) == *name && self.is_removed(cx, it))
        {
            self.record.declare_down(machine);
            self.outbox.push(Output::Drain);
            self.outbox.push(Output::PlanAgain("Owner removed"));
        }
    }

    /// Without fencing, the cluster takes a lost machine to be off. So one that was removed meanwhile holds nothing
    /// back when fencing is turned on. `before` are the limits of the last configuration, which this keeps at hand.
    pub(super) fn give_up_removed(&mut self, cx: &Context<'_>, before: Option<&Limits>) {
        let owners = self.claims_where(|_, _| true).into_iter().map(|(machine, _)| machine);
        let machines: BTreeSet<Name> = owners.chain(self.record.unaccounted().cloned()).collect();
        for machine in machines {
            if self.is_deleted(cx, &machine)
                && (!self.limits(cx).has_fencing || before.is_some_and(|it| !it.has_fencing))
                && cx.is_dc()
                && self.is_removed(cx, &machine)
            {
                self.record.declare_down(machine);
            }
        }
    }
}
