//! Queries and changes that several transformations need.

use crate::xml::{Document, Kind, XmlNode};

/// The elements that hold name/value pairs.
pub(super) const NVSETS: [&str; 4] = ["cluster_property_set", "instance_attributes", "meta_attributes", "utilization"];

pub(super) fn configuration(doc: &Document) -> Option<XmlNode> {
    doc.child(doc.root(), "configuration")
}

/// All elements of the configuration with one of these names, in document order.
pub(super) fn all(doc: &Document, names: &[&str]) -> Vec<XmlNode> {
    let Some(configuration) = configuration(doc) else { return Vec::new() };
    doc.descendants(configuration).filter(|&n| names.contains(&doc.name(n))).collect()
}

/// Child elements with one of these names.
pub(super) fn children(doc: &Document, n: XmlNode, names: &[&str]) -> Vec<XmlNode> {
    doc.children(n).filter(|&c| names.contains(&doc.name(c))).collect()
}

pub(super) fn attr(doc: &Document, n: XmlNode, name: &str) -> String {
    doc.attr(n, name).unwrap_or_default().to_owned()
}

pub(super) fn is_one_of(doc: &Document, n: XmlNode, names: &[&str]) -> bool {
    names.contains(&doc.name(n))
}

/// The name/value pair with this name.
pub(super) fn pair(doc: &Document, set: XmlNode, name: &str) -> Option<XmlNode> {
    doc.children_named(set, "nvpair").find(|&pair| doc.attr(pair, "name") == Some(name))
}

/// The first set that has no rule and is not a reference.
pub(super) fn plain_set(doc: &Document, parent: XmlNode, name: &str) -> Option<XmlNode> {
    doc.children_named(parent, name).find(|&set| doc.child(set, "rule").is_none() && doc.attr(set, "id-ref").is_none())
}

/// Removes a set that has neither pairs nor a reference.
pub(super) fn remove_if_empty(doc: &mut Document, set: XmlNode) {
    if doc.child(set, "nvpair").is_none() && doc.attr(set, "id-ref").is_none() {
        doc.remove(set);
    }
}

/// Moves a pair to the end of another set, together with the comments right before it, which belong to it [TD-11.6].
pub(super) fn move_pair(doc: &mut Document, pair: XmlNode, home: XmlNode) {
    let siblings: Vec<XmlNode> = doc.parent(pair).into_iter().flat_map(|set| doc.nodes(set)).collect();
    let before = siblings.iter().take_while(|&&n| n != pair).count();
    let comments = siblings[..before].iter().rev().take_while(|&&n| doc.kind(n) == Kind::Comment).count();
    for &n in &siblings[before - comments..=before] {
        doc.relocate(n, home, None);
    }
}

/// The nearest ancestor with one of these names.
pub(super) fn above(doc: &Document, n: XmlNode, names: &[&str]) -> Option<XmlNode> {
    core::iter::successors(doc.parent(n), |&n| doc.parent(n)).find(|&n| is_one_of(doc, n, names))
}
