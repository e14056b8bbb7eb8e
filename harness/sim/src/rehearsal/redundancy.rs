//! Asks whether a cluster whose nodes are all up is as redundant as its configuration is meant to make it.

use super::causes::{Cause, instances, placement};
use super::cluster::Cluster;
use super::view::View;
use crate::checkers::instances::Active;
use policy_core::scheduler::model::{Kind, Model, NodeIx, ResourceIx, Score};
use std::collections::{BTreeMap, BTreeSet};

/// By the ids of top-level resources.
pub(super) struct Goals {
    /// The clones that are to have several instances.
    clones: BTreeSet<String>,
    /// An optional anti-colocation, with its dependent and its primary. A mandatory one would stop a service instead.
    apart: Vec<[String; 3]>,
}

impl Goals {
    pub(super) fn of(m: &Model) -> Self {
        let top = |r| m.id(m.top_with_bundle(r)).to_owned();
        let clones = m.top.iter().filter(|&&r| m[r].clone_state().is_some_and(|it| it.clone_max > 1));
        let is_single = |r| m[m.top_with_bundle(r)].kind() < Kind::Clone;
        let optional = m.colocations.iter().filter(|it| it.score.is_negative() && !it.score.is_mandatory());
        let apart = optional.filter(|it| is_single(it.dependent) && is_single(it.primary));
        Goals {
            clones: clones.map(|&r| top(r)).collect(),
            apart: apart.map(|it| [m.text(it.id).to_owned(), top(it.dependent), top(it.primary)]).collect(),
        }
    }
}

/// The services that the loss of one node would hit harder than it has to, each with the cause.
pub(super) fn losses<'c>(cluster: &'c Cluster, view: &View<'_>, active: &Active) -> Vec<(&'c String, Cause)> {
    let mut places = BTreeMap::<&String, (&String, BTreeSet<&String>)>::new();
    for (instance, node) in active.keys() {
        if let Some((id, service)) = cluster.service_of(instance).filter(|(_, it)| !it.is_ignored) {
            places.entry(&service.top).or_insert((id, BTreeSet::new())).1.insert(node);
        }
    }
    let alone = cluster.redundancy.clones.iter().filter_map(|top| {
        let (id, _) = places.get(top).filter(|(_, nodes)| nodes.len() == 1)?;
        let m = view.model()?;
        let spare = instances(cluster, m, id).find(|&r| m[r].assigned.is_none())?;
        let cause = placement(cluster, m, spare, Some(free_node(m, spare, &places[top].1)?));
        Some((
            *id,
            Cause::note(format!("it runs on only one node; {}", cause.text)).about(format!("instances of {top}")),
        ))
    });
    let together = cluster.redundancy.apart.iter().filter_map(|[constraint, dependent, primary]| {
        let (id, nodes) =
            places.get(dependent).filter(|(_, nodes)| places.get(primary).is_some_and(|it| it.1 == *nodes))?;
        let m = view.model()?;
        let r = instances(cluster, m, id).next()?;
        let (free, stickiness) = (m.node_name(free_node(m, r, nodes)?), m[r].stickiness);
        let text = format!(
            "it stays beside {primary} although {free} is up, since constraint {constraint} does not outweigh its \
             other scores (resource-stickiness={stickiness})"
        );
        Some((*id, Cause::note(text).about(format!("effect of {constraint}"))))
    });
    alone.chain(together).collect()
}

/// Another node that is up, and that no location constraint closes to the resource.
fn free_node(m: &Model, r: ResourceIx, taken: &BTreeSet<&String>) -> Option<NodeIx> {
    let own = || m.locations.iter().filter(|it| it.role.is_none() && m.is_ancestor(it.resource, r));
    let scores = |node| own().flat_map(|it| &it.nodes).filter(move |it| it.0 == node).map(|it| it.1);
    let is_open = |node| {
        !scores(node).fold(Score::ZERO, Score::add).is_negative()
            && (m.options.symmetric_cluster || scores(node).next().is_some())
    };
    let is_taken = |node| taken.iter().any(|name| *name == m.node_name(node));
    m.nodes_in_order().find(|&node| m[node].available() && !m[node].is_guest() && !is_taken(node) && is_open(node))
}
