//! Refuses to give a resource a disk or address that another one is configured to run with ([OW-12.3]).

use crate::cib::configuration_of;
use crate::context::Context;
use cib_core::quoting::shell;
use cib_core::rules::is_true;
use cib_core::xml::Document;
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::holdings::{ALLOW_DUPLICATE, depends_on_node, exclusive};
use policy_core::scheduler::model::{Kind, Model, ResourceFlags, ResourceIx, Role, base_name};
use std::collections::BTreeMap;

/// The primitives that need each exclusive thing for themselves. Each has the id of what runs on one machine with it:
/// its group, or itself.
type Users = BTreeMap<(String, String), BTreeMap<String, String>>;

fn needs_its_own(m: &Model, r: ResourceIx) -> bool {
    let mut ancestors = std::iter::successors(m[r].parent, |&parent| m[parent].parent);
    let is_anonymous = !m[r].is(ResourceFlags::UNIQUE) && ancestors.any(|it| m[it].clone_state().is_some());
    m[r].is_primitive()
        && m[r].class.is_some_and(|it| m.text(it) == "ocf")
        && m[r].target_role != Some(Role::Stopped)
        && !is_anonymous
        && !is_true(m.meta(r, ALLOW_DUPLICATE))
}

fn users(cx: &Context<'_>, cib: &Document) -> Users {
    let (mut cib, mut users) = (configuration_of(cib), Users::new());
    cib.append(cib.root(), "status");
    let model = policy_core::prepare(cib).ok().and_then(|cib| Model::read(&cib, &cx.scheduling()).ok());
    let Some(mut m) = model else { return users };
    for r in m.top.iter().flat_map(|&top| m.family(top)).filter(|&r| needs_its_own(&m, r)).collect::<Vec<_>>() {
        let [class, provider, agent] = [m[r].class, m[r].provider, m[r].agent].map(|it| Some(m.text(it?).to_owned()));
        let meta =
            cx.controller.agent_meta(&Primitive { class, provider, agent: agent.clone(), ..Primitive::default() });
        let group = m[r].parent.filter(|&it| m[it].kind() == Kind::Group).unwrap_or(r);
        let nodes = if depends_on_node(&mut m, r) { m.nodes_in_order().map(Some).collect() } else { vec![None] };
        for node in nodes {
            let parameters = m.parameters_on(r, node);
            if let Some(thing) = exclusive(agent.as_deref().unwrap_or_default(), &parameters, meta.as_deref()) {
                let [id, group] = [r, group].map(|it| base_name(m.id(it)).to_owned());
                users.entry(thing).or_default().insert(id, group);
            }
        }
    }
    users
}

/// On how many machines a thing can be in use.
fn places(users: &BTreeMap<String, String>) -> usize {
    std::collections::BTreeSet::from_iter(users.values()).len()
}

/// Why a client must not change the CIB to `after`, if two machines could then use what only one may.
pub(crate) fn object_to_duplicate(cx: &Context<'_>, after: &Document) -> Option<String> {
    let before = std::cell::LazyCell::new(|| users(cx, cx.replica.trusted()));
    users(cx, after).iter().filter(|it| places(it.1) > 1).find_map(|(thing, all)| {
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
