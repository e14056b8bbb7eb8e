//! Refuses to give a resource a disk or address that another one is configured to run with ([OW-12.3]).

use super::Ownership;
use crate::cib::configuration_of;
use crate::context::Context;
use cib_core::quoting::shell;
use cib_core::rules::is_true;
use cib_core::xml::Document;
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::holdings::{ALLOW_DUPLICATE, depends_on_node, exclusive, is_volume_of};
use policy_core::scheduler::model::{Kind, Model, ResourceFlags, ResourceIx, Role, base_name};
use std::collections::{BTreeMap, BTreeSet};

/// The primitives that need each exclusive thing for themselves. Each has the id of what runs on one machine with it:
/// its group, or itself.
type Users = BTreeMap<Thing, BTreeMap<String, String>>;
/// The kind of an exclusive thing, and its name.
type Thing = (String, String);

/// The primitives that this node has seen enabled together with one thing, as in a configuration from Pacemaker. One of
/// them may be stopped and started again.
#[derive(Clone, Debug, Default)]
pub(super) struct Duplicates(BTreeMap<Thing, BTreeSet<String>>);

fn needs_its_own(m: &Model, r: ResourceIx) -> bool {
    let mut ancestors = std::iter::successors(m[r].parent, |&parent| m[parent].parent);
    let is_anonymous = !m[r].is(ResourceFlags::UNIQUE) && ancestors.any(|it| m[it].clone_state().is_some());
    m[r].is_primitive()
        && m[r].class.is_some_and(|it| m.text(it) == "ocf")
        && !is_anonymous
        && !is_true(m.meta(r, ALLOW_DUPLICATE))
}

/// Those that are enabled, and all.
fn users(cx: &Context<'_>, cib: &Document) -> [Users; 2] {
    let (mut cib, mut users) = (configuration_of(cib), <[Users; 2]>::default());
    cib.append(cib.root(), "status");
    let model = policy_core::prepare(cib).ok().and_then(|cib| Model::read(&cib, &cx.scheduling()).ok());
    let Some(mut m) = model else { return users };
    for r in m.top.iter().flat_map(|&top| m.family(top)).filter(|&r| needs_its_own(&m, r)).collect::<Vec<_>>() {
        let [class, provider, agent] = [m[r].class, m[r].provider, m[r].agent].map(|it| Some(m.text(it?).to_owned()));
        // The published agents also mark what is unique only on one machine, such as a file with settings.
        let is_published = matches!(provider.as_deref(), Some("heartbeat" | "pacemaker"));
        let primitive = Primitive { class, provider, agent: agent.clone(), ..Primitive::default() };
        let meta = cx.controller.agent_meta(&primitive).filter(|_| !is_published);
        let group = m[r].parent.filter(|&it| m[it].kind() == Kind::Group).unwrap_or(r);
        let nodes = if depends_on_node(&mut m, r) { m.nodes_in_order().map(Some).collect() } else { vec![None] };
        for node in nodes {
            let parameters = m.parameters_on(r, node);
            if let Some(thing) = exclusive(agent.as_deref().unwrap_or_default(), &parameters, meta.as_deref()) {
                let [id, group] = [r, group].map(|it| base_name(m.id(it)).to_owned());
                for users in &mut users[usize::from(m[r].target_role == Some(Role::Stopped))..] {
                    users.entry(thing.clone()).or_default().insert(id.clone(), group.clone());
                }
            }
        }
    }
    users.map(with_volumes)
}

/// Counts the users of logical volumes among those of their whole group, if that has any.
fn with_volumes(mut users: Users) -> Users {
    let volumes = Vec::from_iter(users.iter().filter(|it| it.0.0 == "vgname").map(|it| (it.0.1.clone(), it.1.clone())));
    for ((_, group), all) in users.iter_mut().filter(|it| it.0.0 == "vgname") {
        all.extend(volumes.iter().filter(|it| is_volume_of(&it.0, group)).flat_map(|it| it.1.clone()));
    }
    users
}

/// On how many machines a thing can be in use.
fn places(users: &BTreeMap<String, String>) -> usize {
    BTreeSet::from_iter(users.values()).len()
}

impl Ownership {
    /// Why a client must not change the CIB to `after`, if two machines could then use what only one may.
    pub(crate) fn object_to_duplicate(&mut self, cx: &Context<'_>, after: &Document) -> Option<String> {
        let [mut enabled, all] = users(cx, after);
        self.duplicates.0.retain(|thing, _| all.get(thing).is_some_and(|it| places(it) > 1));
        if all.values().all(|it| places(it) < 2) {
            return None;
        }
        let [before, _] = users(cx, cx.replica.trusted());
        for (thing, all) in before.iter().filter(|it| places(it.1) > 1) {
            self.duplicates.0.entry(thing.clone()).or_default().extend(all.keys().cloned());
        }
        enabled.retain(|thing, all| {
            self.duplicates.0.get(thing).is_none_or(|known| all.keys().any(|id| !known.contains(id)))
        });
        objection(cx, &before, &enabled)
    }
}

fn objection(cx: &Context<'_>, before: &Users, after: &Users) -> Option<String> {
    after.iter().filter(|it| places(it.1) > 1).find_map(|(thing, all)| {
        let stored = before.get(thing);
        if stored.is_some_and(|it| places(it) >= places(all)) {
            return None;
        }
        let (other, group) = all.iter().min_by_key(|it| stored.is_none_or(|stored| !stored.contains_key(it.0)))?;
        let others = all.iter().filter(|it| it.1 != group);
        let (new, _) = others.min_by_key(|it| stored.is_some_and(|stored| stored.contains_key(it.0)))?;
        let m = cx.read_model().filter(|_| stored.is_some_and(|it| it.contains_key(other)));
        let node = m.as_ref().and_then(|m| Some(m.node_name(m.current_node(m.resource(&**other)?)?)));
        let name = &thing.1;
        let usage = node.map_or_else(|| format!("is configured with {name}"), |it| format!("uses {name} on {it}"));
        Some(format!(
            "{new}: {other} {usage}, and two machines must not use that at once: change or stop {other} first (`crm \
            resource stop {}`). If both may use it, give one the meta-attribute {ALLOW_DUPLICATE}=true",
            shell(other)
        ))
    })
}
