//! Finds the resources that are meant for one node, such as the mount that each replica of a database has for itself.
//!
//! A ban alone does not show that, since it can be the very mistake that keeps a service from failing over.

use super::fixes::Fix;
use policy_core::scheduler::model::{Kind, Model, NodeIx, ProbeMode, ResourceIx, Score};
use std::collections::{BTreeMap, BTreeSet};

/// The top-level resources that can run on only one node, and that node, if the configuration shows the purpose: other
/// nodes do not even probe them, or another node has resources with the same agents for itself.
pub(super) fn on_purpose(m: &Model) -> BTreeMap<String, String> {
    let mut allowed: BTreeMap<_, _> = m.top.iter().map(|&top| (top, m.nodes_in_order().collect::<Vec<_>>())).collect();
    let (mut opened, mut unprobed) = (BTreeSet::new(), BTreeSet::new());
    for it in m.locations.iter().filter(|it| it.role.is_none() && is_permanent(m, m.text(it.id))) {
        let top = m.top_with_bundle(it.resource);
        let Some(nodes) = allowed.get_mut(&top) else { continue };
        nodes.retain(|&node| !it.nodes.contains(&(node, Score::NEG_INFINITY)));
        nodes.retain(|&node| it.probe != ProbeMode::Exclusive || is_exclusive(m, top, node));
        opened.extend(it.nodes.iter().filter(|(_, score)| !score.is_negative()).map(|&(node, _)| (top, node)));
        unprobed.extend((it.probe != ProbeMode::Always).then_some(top));
    }
    for (&top, nodes) in &mut allowed {
        nodes.retain(|&node| m.options.symmetric_cluster || opened.contains(&(top, node)));
    }
    let mut homes = BTreeMap::from_iter(allowed.iter().filter(|it| it.1.len() == 1).map(|(&top, it)| (top, it[0])));
    add_dependents(m, &mut homes);
    let agents = |top| Vec::from_iter(m.leaves(top).into_iter().map(|r| m[r].agent.map(|it| m.text(it))));
    let mut nodes_with = BTreeMap::<_, BTreeSet<NodeIx>>::new();
    homes.iter().for_each(|(&top, &node)| _ = nodes_with.entry(agents(top)).or_default().insert(node));
    homes.retain(|top, _| unprobed.contains(top) || nodes_with[&agents(*top)].len() > 1);
    homes.into_iter().map(|(top, node)| (m.id(top).to_owned(), m.node_name(node).to_owned())).collect()
}

/// Whether a location constraint is neither the leftover of a move, nor depends on attributes or the time.
fn is_permanent(m: &Model, id: &str) -> bool {
    let cib = &m.config;
    let mut parts = cib.find_id(cib.root(), id).into_iter().flat_map(|it| cib.descendants(it));
    let varies =
        |it| cib.name(it) == "date_expression" || cib.attr(it, "attribute").is_some_and(|it| !it.starts_with('#'));
    Fix::leftover(id).is_none() && !parts.any(varies)
}

fn is_exclusive(m: &Model, top: ResourceIx, node: NodeIx) -> bool {
    let own = m.locations.iter().filter(|it| it.probe == ProbeMode::Exclusive && m.top_with_bundle(it.resource) == top);
    own.flat_map(|it| &it.nodes).any(|&(named, _)| named == node)
}

/// A mandatory colocation confines its dependent too.
fn add_dependents(m: &Model, homes: &mut BTreeMap<ResourceIx, NodeIx>) {
    let mut open = Vec::from_iter(homes.clone());
    while let Some((primary, node)) = open.pop() {
        let mandatory = m.colocations.iter().filter(|it| it.score.is_infinite() && it.dependent_role.is_none());
        let own =
            mandatory.filter(|it| m.top_with_bundle(it.primary) == primary && m.text(it.node_attribute) == "#uname");
        for top in own.map(|it| m.top_with_bundle(it.dependent)).filter(|&top| m[top].kind() < Kind::Clone) {
            if homes.insert(top, node).is_none() {
                open.push((top, node));
            }
        }
    }
}
