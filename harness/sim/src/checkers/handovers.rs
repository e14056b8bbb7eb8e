//! The part of invariant 3 that follows a disk, address or unit from one resource to another.
//!
//! It is in use twice if two resources have it on different machines. They may only if the first configuration gives it
//! to both, or if it can be shared and both are configured to run with it.

use super::instances::Place;
use agents::model::World;
use policy_core::scheduler::model::{Model, ResourceFlags, ResourceIx, Role, base_name};
use std::collections::{BTreeMap, BTreeSet};

/// The disk, address or unit of a service, as in `device=/dev/sdb`. `parameter` looks a parameter up.
fn used(class: &str, agent: &str, parameter: impl Fn(&str) -> Option<String>) -> Option<String> {
    let name = match (class, agent) {
        ("ocf", "IPaddr" | "IPaddr2") if parameter("unique_clone_address").is_none() => "ip",
        ("ocf", "Filesystem") => "device",
        ("ocf", "VirtualDomain") => "config",
        ("ocf", "Dummy" | "Stateful") => "state",
        ("ocf" | "stonith", _) => return None,
        _ => return Some(format!("{class}:{agent}")),
    };
    Some(format!("{name}={}", parameter(name).filter(|it| !it.is_empty())?))
}

/// Whether a primitive may use its disk, address or unit while another one does.
fn is_shareable(m: &Model, r: ResourceIx, parameter: impl Fn(&str) -> Option<String>) -> bool {
    let is_cloned = std::iter::successors(m[r].parent, |&it| m[it].parent).any(|it| m[it].clone_state().is_some());
    m[r].class.is_some_and(|it| m.text(it) != "ocf")
        || (is_cloned && !m[r].is(ResourceFlags::UNIQUE))
        || cib_core::rules::is_true(m.meta(r, "allow-duplicate"))
        || parameter("nic").is_some_and(|it| it == "lo")
        || parameter("device").is_some_and(|it| !it.starts_with("/dev/"))
        || parameter("fstype").is_some_and(|it| it == "gfs2" || it == "ocfs2")
}

#[derive(Clone, Debug, Default)]
pub(super) struct Handovers {
    /// What each configured primitive uses on any node, unless it is disabled.
    configured: BTreeMap<String, BTreeSet<String>>,
    /// The same in the first configuration, which no node could refuse.
    stored: Option<BTreeMap<String, BTreeSet<String>>>,
    /// The primitives that may use theirs beside another.
    shareable: BTreeSet<String>,
    /// What each active instance uses.
    in_use: BTreeMap<Place, String>,
}

impl Handovers {
    pub(super) fn configure(&mut self, m: &mut Model) {
        self.configured.clear();
        self.shareable.clear();
        let all: Vec<_> = m.top.iter().flat_map(|&top| m.family(top)).collect();
        for r in all {
            if !m[r].is_primitive() || m[r].is(ResourceFlags::REMOVED) {
                continue;
            }
            let nodes: Vec<_> = m.nodes_in_order().map(Some).chain([None]).collect();
            for node in nodes {
                let parameters = policy_core::scheduler::config::parameters(m, r, node);
                let parameter =
                    |name: &str| parameters.iter().find(|it| m.text(it.0) == name).map(|it| m.text(it.1).into());
                let [class, agent] = [m[r].class, m[r].agent].map(|it| it.map_or("", |it| m.text(it)));
                let used = used(class, agent, parameter).filter(|_| m[r].target_role != Some(Role::Stopped));
                self.configured.entry(base_name(m.id(r)).to_owned()).or_default().extend(used);
                self.shareable.extend(is_shareable(m, r, parameter).then(|| base_name(m.id(r)).to_owned()));
            }
        }
        self.stored.get_or_insert_with(|| self.configured.clone());
    }

    pub(super) fn identify(&mut self, world: &World) {
        let of = |node: &str, resource: &str| {
            let call = world.last_call(node, resource)?;
            // An ideal agent cannot find a renamed service, so its old id goes on beside the new one.
            let counts = self.configured.contains_key(base_name(resource)) || world.identity(node, resource).is_some();
            let (class, agent) = (call.agent.standard.to_string(), &call.agent.type_name);
            let used = used(&class, agent, |name| call.parameters.get(name).cloned()).filter(|_| counts)?;
            Some(((resource.to_owned(), node.to_owned()), used))
        };
        self.in_use = world.instances().filter_map(|it| of(it.node, it.resource)).collect();
    }

    /// What is wrong with the start of an instance beside the `active` ones. `may_share` says whether a primitive may
    /// run on several machines.
    pub(super) fn check<'a>(
        &self,
        place: &Place,
        mut active: impl Iterator<Item = &'a Place>,
        may_share: impl Fn(&str) -> bool,
    ) -> Option<String> {
        let (used, id) = (self.in_use.get(place)?, base_name(&place.0));
        let has_it = |id: &str| self.configured.get(id).is_some_and(|all| all.contains(used));
        let had_it = |id: &str| self.stored.as_ref().and_then(|it| it.get(id)).is_some_and(|all| all.contains(used));
        let (other, node) = active.find(|it| {
            let other = base_name(&it.0);
            let is_meant = || has_it(id) && has_it(other) && [id, other].iter().any(|it| self.shareable.contains(*it));
            let is_allowed =
                || is_meant() || (had_it(id) && had_it(other) && has_it(id)) || (may_share(id) && may_share(other));
            other != id && it.1 != place.1 && self.in_use.get(*it) == Some(used) && !is_allowed()
        })?;
        Some(format!("uses {used} on {}, while {other} still does on {node}", place.1))
    }
}
