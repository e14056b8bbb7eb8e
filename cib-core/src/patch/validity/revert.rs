//! Puts one side's version of objects back into a merged CIB. An object is a child of a section of the configuration.

use std::collections::{BTreeMap, BTreeSet};

use super::{Defect, defined_id, nearest_id};
use crate::xml::{Document, XmlNode};

/// The ids that these defects name, and those in all objects that reverting them to `side` would change.
pub(super) fn involved<'a>(
    merged: &'a Document,
    side: &'a Document,
    defects: impl Iterator<Item = &'a Defect>,
) -> BTreeSet<String> {
    let mut all: Vec<_> = defects.flat_map(|(n, kind)| [nearest_id(merged, *n), kind.id()]).flatten().collect();
    for (doc, objects) in [merged, side].into_iter().zip(connected([merged, side], all.clone())) {
        all.extend(objects.into_iter().flat_map(|object| ids(doc, object)));
    }
    all.into_iter().map(str::to_owned).collect()
}

/// Reverts the objects that contain one of the ids.
pub(super) fn objects(merged: &mut Document, side: &Document, ids: &BTreeSet<String>) {
    let Some(configuration) = merged.child(merged.root(), "configuration") else { return };
    let [removed, restored] = connected([merged, side], ids.iter().map(String::as_str).collect());
    removed.into_iter().for_each(|n| merged.remove(n));
    for section in sections(side).filter(|&section| side.children(section).any(|n| restored.contains(&n))) {
        let name = side.name(section);
        let target = merged.child(configuration, name).unwrap_or_else(|| merged.append(configuration, name));
        let kept: BTreeMap<_, _> =
            merged.children(target).filter_map(|n| Some((merged.id(n)?.to_owned(), n))).collect();
        let mut before = merged.first_node(target);
        for n in side.children(section) {
            if restored.contains(&n) {
                merged.copy_before(target, before, side, n);
            } else if let Some(&same) = side.id(n).and_then(|id| kept.get(id)) {
                before = merged.next_node(same);
            }
        }
    }
}

/// Reverts the whole configuration, and the name of its schema.
pub(super) fn configuration(merged: &mut Document, side: &Document) {
    let root = merged.root();
    while let Some(old) = merged.child(root, "configuration") {
        merged.remove(old);
    }
    if let Some(own) = side.child(side.root(), "configuration") {
        merged.copy_before(root, merged.first_node(root), side, own);
    }
    merged.set_attr(root, "validate-with", side.attr(side.root(), "validate-with").unwrap_or_default());
}

/// The objects that contain one of the ids, and all that share an id with those. They are reverted together, so that a
/// resource that has moved from one to another is neither lost nor doubled.
fn connected<'a>(docs: [&'a Document; 2], mut open: Vec<&'a str>) -> [BTreeSet<XmlNode>; 2] {
    let mut owners: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (side, doc) in docs.into_iter().enumerate() {
        for object in sections(doc).flat_map(|section| doc.children(section)) {
            ids(doc, object).for_each(|id| owners.entry(id).or_default().push((side, object)));
        }
    }
    let mut found = [BTreeSet::new(), BTreeSet::new()];
    while let Some(id) = open.pop() {
        for (side, object) in owners.remove(id).unwrap_or_default() {
            if found[side].insert(object) {
                open.extend(ids(docs[side], object));
            }
        }
    }
    found
}

fn ids(doc: &Document, object: XmlNode) -> impl Iterator<Item = &str> {
    doc.descendants(object).chain([object]).filter_map(|n| defined_id(doc, n))
}

fn sections(doc: &Document) -> impl Iterator<Item = XmlNode> {
    doc.children_named(doc.root(), "configuration").flat_map(|n| doc.children(n))
}
