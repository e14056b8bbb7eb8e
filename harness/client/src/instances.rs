//! The state of the primitives that a command on resources concerns, so that it can check its effect.

use crate::clock::local_now;
use cib_core::crmsh::Configuration;
use cib_core::xml::Document;
use policy_core::scheduler::model::{Kind, Model, ResourceFlags, ResourceIx, base_name, sym};
use policy_core::{Options, prepare};

/// A primitive, or one of its instances in a clone.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Instance {
    /// The resource's id, without the number of the instance.
    pub id: String,
    /// Whether the instance is active on some node, perhaps after a failure.
    pub active: bool,
    /// Whether the instance has failed and is not recovered.
    pub failed: bool,
    /// Whether the cluster starts and stops it. In any kind of maintenance it does not.
    pub managed: bool,
    /// Whether its target role, its own or inherited, is `Stopped`.
    pub disabled: bool,
    /// Whether no other member of a group comes before it.
    pub first: bool,
}

/// The instances in the resources that these ids, patterns and tags stand for. None if the CIB cannot be scheduled.
pub fn instances(cib: &Document, names: &[String]) -> Vec<Instance> {
    let now = local_now();
    let options = Options { utc_offset: now.offset(), clock: now.epoch_seconds(), ..Options::default() };
    let Ok(Ok(m)) = prepare(cib.clone()).map(|cib| Model::read(&cib, &options)) else { return Vec::new() };
    let configuration = Configuration::new(cib);
    let named = names.iter().flat_map(|name| configuration.resources_named(name));
    let ids: Vec<&str> = named.map(|object| configuration.object_id(object)).collect();
    let is_meant = |&leaf: &ResourceIx| {
        std::iter::successors(Some(leaf), |&r| m[r].parent).any(|r| ids.contains(&base_name(m.id(r))))
    };
    m.top.iter().flat_map(|&top| m.leaves(top)).filter(is_meant).map(|r| instance(&m, r)).collect()
}

fn instance(m: &Model, r: ResourceIx) -> Instance {
    Instance {
        id: base_name(m.id(r)).to_owned(),
        first: m[r]
            .parent
            .is_none_or(|parent| m[parent].kind() != Kind::Group || m[parent].children.first() == Some(&r)),
        active: !m[r].active.is_empty(),
        failed: m[r].is(ResourceFlags::FAILED),
        managed: m[r].is(ResourceFlags::MANAGED),
        disabled: m.meta(r, sym::TARGET_ROLE).is_some_and(|role| role.eq_ignore_ascii_case("stopped")),
    }
}
