//! Finds changes of a CIB that are valid on each side of a merge, but not together.

mod references;
mod revert;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use super::address::Addresses;
use super::conflict::{Conflict, ConflictKind};
use crate::schema::{self, Problem};
use crate::xml::{Document, Style, XmlNode};

/// The maximum number of conflicts that are reported.
const MAX_CONFLICTS: usize = 100;
/// How often single objects are reverted before the whole configuration is.
const MAX_ROUNDS: usize = 8;

/// An element, and what is wrong with it.
type Defect = (XmlNode, ConflictKind);

/// Returns the defects of `merged` that neither side has, and removes them in favour of our side.
/// Does nothing unless both sides are CIBs that follow their schema.
pub(super) fn enforce(docs: [&Document; 3], merged: &mut Document) -> Vec<Conflict> {
    let [_, ours, theirs] = docs;
    let is_cib = |doc: &Document| doc.name(doc.root()) == "cib" && schema::validate(doc).is_ok();
    if !is_cib(ours) || !is_cib(theirs) || defects(merged).is_empty() {
        return Vec::new();
    }
    let keys = |doc| defects(doc).into_iter().map(move |defect| key(doc, &defect));
    let inherited: BTreeSet<_> = keys(ours).chain(keys(theirs)).collect();
    let new_defects = |doc: &Document| -> Vec<Defect> {
        let mut seen = inherited.clone();
        defects(doc).into_iter().filter(|defect| seen.insert(key(doc, defect))).collect()
    };
    let mut left = new_defects(merged);
    let conflicts = describe(docs, merged, &left);
    for _ in 0..MAX_ROUNDS {
        if left.is_empty() {
            break;
        }
        revert::objects(merged, ours, &left);
        left = new_defects(merged);
    }
    if !left.is_empty() {
        revert::configuration(merged, ours);
    }
    conflicts
}

fn defects(doc: &Document) -> Vec<Defect> {
    let kind = |problem| match problem {
        Problem::DuplicateId { id, .. } => ConflictKind::DuplicateId(id),
        Problem::Dangling { id, .. } => ConflictKind::DanglingReference(id),
        other => ConflictKind::Invalid(other),
    };
    let mut all: Vec<_> = schema::problems(doc).into_iter().map(|(n, problem)| (n, kind(problem))).collect();
    all.extend(references::defects(doc));
    all.extend(settings::defects(doc));
    all
}

/// What identifies a defect across documents.
fn key(doc: &Document, (n, kind): &Defect) -> (Option<String>, String) {
    (nearest_id(doc, *n).map(str::to_owned), kind.to_string())
}

fn describe(docs: [&Document; 3], merged: &Document, defects: &[Defect]) -> Vec<Conflict> {
    let mut paths = Addresses::new(merged);
    let by_id = |doc| elements(doc).filter_map(|n| Some((defined_id(doc, n)?, n))).collect::<BTreeMap<_, _>>();
    let sides = docs.map(|doc| (doc, by_id(doc)));
    let conflict = |(n, kind): &Defect| {
        let id = kind.id().or(nearest_id(merged, *n));
        let [base, ours, theirs] =
            sides.each_ref().map(|(doc, ids)| Some(doc.write_node(*ids.get(id?)?, Style::CompactText)));
        Conflict { kind: kind.clone(), path: paths.of(*n), base, ours, theirs }
    };
    defects.iter().take(MAX_CONFLICTS).map(conflict).collect()
}

/// All elements of the configuration.
pub(super) fn elements(doc: &Document) -> impl Iterator<Item = XmlNode> {
    doc.children_named(doc.root(), "configuration").flat_map(|n| doc.descendants(n))
}

/// The id by which others refer to an element; for a node, its name.
pub(super) fn defined_id(doc: &Document, n: XmlNode) -> Option<&str> {
    match doc.name(n) {
        "resource_ref" | "obj_ref" | "role" | "role_ref" => None,
        "node" => doc.attr(n, "uname"),
        _ => doc.id(n),
    }
}

/// An element and all above it.
pub(super) fn ancestors(doc: &Document, n: XmlNode) -> impl Iterator<Item = XmlNode> {
    core::iter::successors(Some(n), |&n| doc.parent(n))
}

fn nearest_id(doc: &Document, n: XmlNode) -> Option<&str> {
    ancestors(doc, n).find_map(|n| defined_id(doc, n))
}

/// The first value for `name` in the sets of `n` that are called `set`. Rules and `id-ref` are not evaluated.
fn value<'a>(doc: &'a Document, n: XmlNode, set: &str, name: &str) -> Option<&'a str> {
    let mut pairs = doc.children_named(n, set).flat_map(|set| doc.children(set));
    doc.attr(pairs.find(|&pair| doc.attr(pair, "name") == Some(name))?, "value")
}

fn meta<'a>(doc: &'a Document, n: XmlNode, name: &str) -> Option<&'a str> {
    value(doc, n, "meta_attributes", name)
}

fn invalid(n: XmlNode, text: &'static str) -> Defect {
    (n, ConflictKind::Invalid(Problem::Other(text)))
}
