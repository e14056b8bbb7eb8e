//! What the administrator has configured, read from the XML independently of the scheduler.

use super::section;
use cib_core::rules::is_true;
use cib_core::xml::{Document, XmlNode};
use policy_core::scheduler::model::base_name;
use std::collections::BTreeSet;

/// The children of a section of the configuration.
pub(super) fn entries<'c>(cib: &'c Document, section: &str) -> impl Iterator<Item = XmlNode> + use<'c> {
    cib.path(cib.root(), &["configuration", section]).into_iter().flat_map(|it| cib.children(it))
}

/// The values of the pairs with this name anywhere below an element.
pub(super) fn values<'c>(cib: &'c Document, top: XmlNode, name: &'c str) -> impl Iterator<Item = &'c str> {
    cib.descendants(top).filter(move |&it| cib.attr(it, "name") == Some(name)).filter_map(|it| cib.attr(it, "value"))
}

pub(super) fn is_set(cib: &Document, top: XmlNode, name: &str) -> bool {
    values(cib, top, name).any(|value| is_true(Some(value)))
}

/// The top-level resource that contains the one with this id, or whose implied part it is.
pub(super) fn top(cib: &Document, id: &str) -> Option<XmlNode> {
    let all = || entries(cib, "resources");
    let is_part = |&top: &XmlNode| {
        let rest = cib.id(top).and_then(|bundle| id.strip_prefix(bundle));
        cib.name(top) == "bundle" && rest.is_some_and(|rest| rest.starts_with('-'))
    };
    all().find(|&top| cib.id(top) == Some(id) || cib.find_id(top, id).is_some()).or_else(|| all().find(is_part))
}

/// The top-level resources that a constraint names.
pub(super) fn constrained(cib: &Document, constraint: XmlNode) -> impl Iterator<Item = XmlNode> {
    let in_sets = cib.descendants(constraint).filter(|&it| cib.name(it) == "resource_ref").map(|it| cib.id(it));
    let ends = ["rsc", "with-rsc", "first", "then"].map(|name| cib.attr(constraint, name));
    ends.into_iter().chain(in_sets).filter_map(|id| top(cib, id?))
}

/// The top-level resource of an instance, and those that a chain of constraints ties to it.
pub(super) fn related(cib: &Document, id: &str) -> BTreeSet<XmlNode> {
    let (mut found, mut open) = (BTreeSet::new(), Vec::from_iter(top(cib, base_name(id))));
    while let Some(next) = open.pop() {
        if found.insert(next) {
            let ties = entries(cib, "constraints").filter(|&it| constrained(cib, it).any(|end| end == next));
            open.extend(ties.flat_map(|it| constrained(cib, it)));
        }
    }
    found
}

/// The primitives in a resource, which may be one itself.
pub(super) fn primitives_in(cib: &Document, resource: XmlNode) -> impl Iterator<Item = XmlNode> {
    let below = cib.descendants(resource).filter(move |&it| it != resource);
    std::iter::once(resource).chain(below).filter(|&it| cib.name(it) == "primitive")
}

/// Whether a primitive, or its history, is neither that of a fence device nor that of a connection.
pub(super) fn is_service(cib: &Document, primitive: XmlNode) -> bool {
    cib.attr(primitive, "class") != Some("stonith") && cib.attr(primitive, "type") != Some("remote")
}

/// Whether a pair below this element puts something in maintenance, or makes it unmanaged.
pub(super) fn has_maintenance(cib: &Document, top: XmlNode) -> bool {
    cib.descendants(top).any(|it| match cib.attr(it, "name") {
        Some("maintenance" | "maintenance-mode") => is_true(cib.attr(it, "value")),
        Some("is-managed") => !is_true(cib.attr(it, "value")),
        _ => false,
    })
}

/// Whether a setting of the cluster or of its top-level resource makes an instance unmanaged.
pub(crate) fn is_unmanaged(cib: &Document, id: &str) -> bool {
    let general = entries(cib, "crm_config").chain(entries(cib, "rsc_defaults"));
    general.chain(top(cib, base_name(id))).any(|it| has_maintenance(cib, it))
}

/// The same without the settings of other primitives, such as the rest of its group. The nearest setting wins.
pub(crate) fn is_itself_unmanaged(cib: &Document, id: &str) -> bool {
    let id = base_name(id);
    let Some(own) = top(cib, id).and_then(|top| cib.find_id(top, id)) else { return is_unmanaged(cib, id) };
    let family = std::iter::successors(Some(own), |&it| cib.parent(it)).take_while(|&it| cib.name(it) != "resources");
    let settings = family.flat_map(|it| cib.children_named(it, "meta_attributes")).chain(entries(cib, "rsc_defaults"));
    let settings: Vec<XmlNode> = settings.collect();
    let nearest = |name| settings.iter().find_map(|&it| values(cib, it, name).next()).map(|it| is_true(Some(it)));
    entries(cib, "crm_config").any(|it| has_maintenance(cib, it))
        || nearest("maintenance") == Some(true)
        || nearest("is-managed") == Some(false)
}

/// The elements with the permanent and the transient attributes of a node.
pub(super) fn attributes_of<'c>(cib: &'c Document, node: &'c str) -> impl Iterator<Item = XmlNode> {
    let is_it = move |&it: &XmlNode| cib.attr(it, "uname") == Some(node);
    let states = cib.child(cib.root(), "status").into_iter().flat_map(|it| cib.children(it)).filter(is_it);
    section(cib, "nodes", "node").filter(is_it).chain(states.filter_map(|it| cib.child(it, "transient_attributes")))
}

/// Whether a boolean attribute of a node is set.
pub(super) fn node_is(cib: &Document, node: &str, attribute: &str) -> bool {
    attributes_of(cib, node).any(|it| is_set(cib, it, attribute))
}
