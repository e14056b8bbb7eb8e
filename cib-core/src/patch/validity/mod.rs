//! Finds changes of a CIB that are valid on each side of a merge, but not together.

mod references;
mod revert;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use super::address::Addresses;
use super::choices::Choices;
use super::conflict::{Choice, Conflict, ConflictKind};
use super::edit::content;
use crate::schema::{self, Problem};
use crate::xml::{Document, XmlNode};

/// The maximum number of conflicts that are reported.
const MAX_CONFLICTS: usize = 100;
/// How often single objects are reverted before the whole configuration is.
const MAX_ROUNDS: usize = 8;

/// An element, and what is wrong with it.
type Defect = (XmlNode, ConflictKind);

/// Returns the defects of `merged` that neither side has, and removes each in favour of the chosen side.
/// Does nothing unless both sides are CIBs that follow their schema.
///
/// # Errors
/// The defects that choices of different sides cannot remove.
pub(super) fn enforce(
    docs: [&Document; 3],
    merged: &mut Document,
    choices: &mut Choices<'_, '_>,
) -> Result<Vec<Conflict>, Vec<Conflict>> {
    let [_, ours, theirs] = docs;
    let is_cib = |doc: &Document| doc.name(doc.root()) == "cib" && schema::validate(doc).is_ok();
    if !is_cib(ours) || !is_cib(theirs) || defects(merged).is_empty() {
        return Ok(Vec::new());
    }
    let keys = |doc| defects(doc).into_iter().map(move |defect| key(doc, &defect));
    let inherited: BTreeSet<_> = keys(ours).chain(keys(theirs)).collect();
    let new_defects = |doc: &Document| -> Vec<Defect> {
        let mut seen = inherited.clone();
        defects(doc).into_iter().filter(|defect| seen.insert(key(doc, defect))).collect()
    };
    let by_id = |doc| elements(doc).filter_map(|n| Some((defined_id(doc, n)?, n))).collect();
    let sides = docs.map(|doc| (doc, by_id(doc)));
    let report = |doc: &Document, defects: &[Defect]| -> Vec<Conflict> {
        let mut paths = Addresses::new(doc);
        defects.iter().take(MAX_CONFLICTS).map(|defect| describe(&sides, doc, &mut paths, defect)).collect()
    };
    let mut left = new_defects(merged);
    let conflicts = report(merged, &left);
    for _ in 0..MAX_ROUNDS {
        if left.is_empty() {
            break;
        }
        let mut paths = Addresses::new(merged);
        let chosen: Vec<_> = left.iter().map(|it| choices.ask(|| describe(&sides, merged, &mut paths, it))).collect();
        let [for_ours, for_theirs] = Choice::BOTH.map(|choice| {
            let defects = left.iter().zip(&chosen).filter(|(_, chosen)| **chosen == choice).map(|(defect, _)| defect);
            revert::involved(merged, choice.pick(docs), defects)
        });
        if !for_ours.is_disjoint(&for_theirs) {
            return Err(report(merged, &left));
        }
        revert::objects(merged, ours, &for_ours);
        revert::objects(merged, theirs, &for_theirs);
        left = new_defects(merged);
    }
    if !left.is_empty() {
        let side = choices.unanimous().ok_or_else(|| report(merged, &left))?.pick(docs);
        revert::configuration(merged, side);
        if !new_defects(merged).is_empty() {
            merged.clone_from(side);
        }
    }
    Ok(conflicts)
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

/// `sides` are the three documents, each with its elements by their ids.
fn describe(
    sides: &[(&Document, BTreeMap<&str, XmlNode>); 3],
    merged: &Document,
    paths: &mut Addresses<'_>,
    (n, kind): &Defect,
) -> Conflict {
    let id = kind.id().or(nearest_id(merged, *n));
    let [base, ours, theirs] = sides.each_ref().map(|(doc, ids)| Some(content(doc, *ids.get(id?)?)));
    Conflict { kind: kind.clone(), path: paths.of(*n), base, ours, theirs }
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
