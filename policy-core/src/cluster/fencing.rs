//! Fencing in a cluster that calls describe, if it has no fence device and does not set `fencing-enabled`.
//!
//! It is planned without fencing while no node is lost. Otherwise it is planned as if the fencing of those nodes had
//! begun, so that the planner withholds all that depends on it.

use super::history::{Membership, node_states};
use super::names::within;
use super::settings::section;
use super::{ClusterError, Origin};
use crate::Options;
use crate::scheduler::graph::{Action, ElementKind};
use crate::scheduler::model::{Model, NodeIx, ResourceFlags, ResourceIx};
use cib_core::cib::pairs;
use cib_core::{Document, XmlNode};

/// The id of the set of options with the assumption. It tells that from a choice of the user.
const ASSUMED: &str = "no-fence-device";

pub(super) fn is_left_to_caller(cib: &Document, origin: Origin) -> bool {
    origin == Origin::Calls && !has_device(cib) && choices(cib).next().is_none()
}

fn has_device(cib: &Document) -> bool {
    within(cib, "resources").any(|n| cib.attr(n, "class") == Some("stonith"))
}

/// The options that turn fencing on or off.
fn choices(cib: &Document) -> impl Iterator<Item = XmlNode> {
    within(cib, "crm_config").filter(|&n| matches!(cib.attr(n, "name"), Some("fencing-enabled" | "stonith-enabled")))
}

pub(super) fn has_lost_node(cib: &Document) -> bool {
    node_states(cib).any(|state| Membership::of(cib, state) == Membership::Lost)
}

pub(super) fn assume_off(cib: &mut Document) {
    assume(cib, "fencing-enabled", "false");
}

fn assume(cib: &mut Document, name: &str, value: &str) {
    let options = section(cib, "crm_config");
    pairs::put(cib, options, "cluster_property_set", ASSUMED, name, value);
}

/// Undoes [`assume_off`]. Returns whether there was such an assumption.
pub(super) fn forget_assumption(cib: &mut Document) -> bool {
    let Some(set) = within(cib, "crm_config").find(|&n| cib.id(n) == Some(ASSUMED)) else { return false };
    let Some(pair) = cib.children(set).find(|&n| turns_off(cib, n)) else { return false };
    remove_option(cib, pair);
    true
}

/// The same for release 0.6.0, which wrote its assumption like any option. Only a device, another spelling or a second
/// value shows that the user has made a choice.
pub(super) fn forget_unmarked_assumption(cib: &mut Document) -> bool {
    let [pair] = Vec::from_iter(choices(cib))[..] else { return false };
    let is_assumed = turns_off(cib, pair) && !has_device(cib);
    if is_assumed {
        remove_option(cib, pair);
    }
    is_assumed
}

fn turns_off(cib: &Document, pair: XmlNode) -> bool {
    ["name", "value"].map(|it| cib.attr(pair, it)) == ["fencing-enabled", "false"].map(Some)
}

fn remove_option(cib: &mut Document, pair: XmlNode) {
    cib.remove(cib.parent(pair).filter(|&set| cib.nodes(set).count() == 1).unwrap_or(pair));
}

/// Prepares a document for the scheduler, and returns the fencings that the caller has yet to confirm.
pub(super) fn add_default(cib: &mut Document, origin: Origin, now: i64) -> Result<Vec<Action>, ClusterError> {
    if !is_left_to_caller(cib, origin) {
        return Ok(Vec::new());
    }
    if !has_lost_node(cib) {
        assume_off(cib);
        return Ok(Vec::new());
    }
    // A watchdog stands for fencing without a device.
    assume(cib, "have-watchdog", "true");
    let m = Model::read(cib, &Options::at(now))?;
    let unclean = Vec::from_iter(m.nodes_in_order().filter(|&node| m[node].unclean()));
    exempt_absent_services(cib, &m, &unclean);
    let fencing = |&node: &NodeIx| {
        Action::new(0, ElementKind::Cluster, "stonith", "stonith").on(m.node_name(node), m.text(m[node].id))
    };
    Ok(unclean.iter().map(fencing).collect())
}

/// A resource that is known not to run on any of the nodes need not wait for their fencing.
fn exempt_absent_services(cib: &mut Document, m: &Model, nodes: &[NodeIx]) {
    let is_absent = |&top: &ResourceIx| {
        let leaves = m.leaves(top);
        let is_known =
            |r: ResourceIx, node| leaves.iter().any(|&it| m[it].xml_id == m[r].xml_id && m[it].known.contains(node));
        leaves.iter().all(|&r| {
            m[r].is(ResourceFlags::NEEDS_FENCING)
                && m.meta(r, "requires").is_none()
                && m[r].pending.is_none()
                && nodes.iter().all(|&node| !m[r].active.contains(&node) && is_known(r, node))
        })
    };
    let absent: rustc_hash::FxHashSet<_> = m.top.iter().copied().filter(is_absent).map(|top| m.id(top)).collect();
    let resources = section(cib, "resources");
    let elements = cib.children(resources).filter(|&n| cib.id(n).is_some_and(|id| absent.contains(id)));
    for element in elements.collect::<Vec<_>>() {
        let id = format!("{}-{ASSUMED}", cib.id(element).unwrap_or_default());
        pairs::put(cib, element, "meta_attributes", &id, "requires", "quorum");
    }
}
