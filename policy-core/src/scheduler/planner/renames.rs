//! A resource with the agent and the parameters of a deleted one may be the same service under a new id ([OW-9.4]).

use super::presence::{is_planned, planned, primitives};
use super::safeguards::Safeguards;
use crate::scheduler::actions::histories;
use crate::scheduler::model::{ActionKey, Model, NodeIx, ResourceFlags, ResourceIx, Task, TextMap, base_name};
use crate::scheduler::status::digest::digests;
use std::collections::{BTreeMap, BTreeSet};

impl Safeguards {
    /// The new id is probed before the old one is stopped, so that the node can hand the service over. It is started
    /// only after that stop.
    pub(super) fn order_renamed(&mut self, m: &mut Model) {
        let agent = |m: &Model, r: ResourceIx| (m[r].class, m[r].provider, m[r].agent);
        let (removed, configured): (Vec<_>, Vec<_>) = primitives(m).partition(|&r| m[r].is(ResourceFlags::REMOVED));
        let mut stops = BTreeMap::<_, BTreeMap<NodeIx, BTreeMap<String, Vec<_>>>>::new();
        for (old, node) in removed.iter().flat_map(|&r| m[r].active.iter().map(move |&node| (r, node))) {
            let Some(stop) = planned(m, old, Task::Stop, Some(node)).filter(|&a| !m[a].pseudo()) else { continue };
            let entries = histories(m, old, node).flat_map(|history| m[history].entries());
            let known = entries.filter(|&it| m[it].interval_ms == 0).filter_map(|it| m[it].digest);
            for digest in known.collect::<BTreeSet<_>>() {
                let on_node = stops.entry(agent(m, old)).or_default().entry(node).or_default();
                on_node.entry(m.text(digest).to_owned()).or_default().push((old, stop));
            }
        }
        for new in configured {
            let Some(stops) = stops.get(&agent(m, new)).filter(|_| !has_been_started(m, new)) else { continue };
            for (&node, by_digest) in stops {
                let digest = digests(m, new, node, (Task::Start, 0), None, &TextMap::new()).all.hash;
                let is_other = |it: &&(ResourceIx, _)| base_name(m.id(it.0)) != base_name(m.id(new));
                for &(_, stop) in by_digest.get(&digest).into_iter().flatten().filter(is_other) {
                    for &a in m[new].actions.iter().filter(|&&a| is_planned(m, a)) {
                        if m[a].key == ActionKey::of(Task::Monitor) && m[a].node == Some(node) {
                            self.order(a, stop);
                        } else if matches!(m[a].task, Task::Start | Task::Promote) {
                            self.order(stop, a);
                        }
                    }
                }
            }
        }
    }
}

/// Whether the cluster has started a resource under its present id, and it is still active.
fn has_been_started(m: &Model, r: ResourceIx) -> bool {
    let mut entries = m[r].active.iter().flat_map(|&node| histories(m, r, node)).flat_map(|it| m[it].entries());
    entries.any(|entry| m[entry].task != Some(Task::Monitor))
}
