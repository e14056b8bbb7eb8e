//! Finds the mistakes that no run can show, because simulated agents and devices always work.
//!
//! These checks see the real parameters. Their texts name resources and settings, but no parameter's value.

mod clones;
pub(super) mod corosync;
mod dependencies;
pub(super) mod fencing;
pub(super) mod placement;
pub(super) mod settings;
mod timeouts;

use super::causes::Cause;
use super::known_agents::{self, Row};
use policy_core::scheduler::model::{Model, ResourceFlags, ResourceIx, Role};
use std::collections::{BTreeMap, BTreeSet};

/// A configured primitive, or the first of its instances.
pub(super) struct Primitive {
    index: ResourceIx,
    id: String,
    agent: String,
    parameters: BTreeMap<String, String>,
}

impl Primitive {
    /// All that are not disabled.
    pub(super) fn all(m: &mut Model) -> Vec<Primitive> {
        let mut seen = BTreeSet::new();
        let mut leaves: Vec<ResourceIx> = m.top.iter().flat_map(|&top| m.leaves(top)).collect();
        leaves.retain(|&r| {
            let is_unused = m[r].is(ResourceFlags::REMOVED) || m[r].target_role == Some(Role::Stopped);
            let is_implicit = m[r].parent.is_some_and(|parent| m[parent].bundle().is_some());
            m[r].is_primitive() && !is_unused && !is_implicit && seen.insert(m[r].xml_id.index())
        });
        leaves.into_iter().map(|index| Primitive::read(m, index)).collect()
    }

    fn read(m: &mut Model, index: ResourceIx) -> Primitive {
        let given = policy_core::scheduler::config::parameters(m, index, None);
        let agent = known_agents::name(m, index);
        let defaults = known_agents::DEFAULTS.iter().filter(|it| it.0 == agent).map(|it| (it.1, it.2));
        let parameters = defaults.chain(given.sorted(&m.symbols)).map(|(name, value)| (name.into(), value.into()));
        Primitive { index, id: m.text(m[index].xml_id).into(), agent: agent.into(), parameters: parameters.collect() }
    }

    fn get(&self, parameter: &str) -> Option<&str> {
        self.parameters.get(parameter).map(String::as_str)
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &'static Row> {
        known_agents::rows(&self.agent)
    }
}

/// What is wrong with resources, with the id of the one that it concerns. The model must have its constraints.
pub(super) fn resources(m: &Model, primitives: &[Primitive]) -> Vec<(Option<String>, Cause)> {
    let relations = dependencies::Relations::new(m, primitives);
    let (mut found, mut unrelated) = (Vec::new(), BTreeSet::new());
    for it in primitives {
        let mut causes = relations.check(it);
        unrelated.extend(causes.first().map(|_| m.top(it.index)));
        causes.extend(settings::check(m, it));
        let checks = [
            clones::unmonitored,
            clones::without_room,
            dependencies::enqueue_replication,
            timeouts::check,
            placement::ping,
            placement::lost_uplink,
            placement::shared_group,
            fencing::targets,
        ];
        causes.extend(checks.iter().filter_map(|check| check(m, it)));
        found.extend(causes.into_iter().map(|cause| (Some(it.id.clone()), cause)));
    }
    found.extend(relations.half_related(|r| unrelated.contains(&m.top(r))).into_iter().map(|cause| (None, cause)));
    found
}
