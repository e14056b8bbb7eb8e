//! Keeps a conflict from losing or doubling an element.
//!
//! A merge sees a move as a removal and an addition. If a conflict overrules only one of the two, the element is in the
//! result twice or not at all. It then returns to the place that it has on the chosen side.

use std::collections::{BTreeMap, BTreeSet};

use super::choices::{Choices, Identity};
use super::conflict::Choice;
use super::pairing::{Hashed, pair};
use super::validity::{ancestors, defined_id, elements};
use crate::xml::{Document, XmlNode};

/// How often single elements are put back before the whole document of a side is taken.
const MAX_ROUNDS: usize = 8;

/// The elements below the root that have an id, by name and id. In a CIB, references and the status only repeat ids.
pub(super) fn by_id(doc: &Document) -> BTreeMap<Identity<'_>, Vec<XmlNode>> {
    let identified: Vec<_> = match doc.name(doc.root()) {
        "cib" => elements(doc).filter(|&n| defined_id(doc, n).is_some()).collect(),
        _ => doc.descendants(doc.root()).collect(),
    };
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (n, id) in identified.into_iter().filter_map(|n| Some((n, doc.id(n)?))) {
        all.entry((doc.name(n), id)).or_default().push(n);
    }
    all
}

/// Puts back the chosen side's elements that `merged` lacks although the other side did not delete them, with any
/// missing ancestors.
pub(super) fn restore_lost(docs: [&Document; 3], merged: &mut Document, choices: &Choices<'_, '_>) {
    for choice in Choice::BOTH.into_iter().filter(|&choice| choices.unanimous().is_none_or(|all| all == choice)) {
        restore_ours(choice.order(docs), merged, |id| choices.owner(id) == choice);
    }
}

/// The same for the second of the documents, and the elements that are `wanted`.
fn restore_ours(docs: [&Document; 3], merged: &mut Document, wanted: impl Fn(Identity<'_>) -> bool) {
    let ([_, ours, _], [in_base, in_ours, in_theirs]) = (docs, docs.map(by_id));
    let present = by_id(merged);
    let is_lost = |id| !present.contains_key(id) && (in_theirs.contains_key(id) || !in_base.contains_key(id));
    let is_unique = |id| [&in_base, &in_ours, &in_theirs].iter().all(|all| all.get(id).is_none_or(|it| it.len() == 1));
    let lost = in_ours.iter().filter(|(id, _)| is_lost(*id) && is_unique(*id) && wanted(**id));
    let lost = lost.flat_map(|(_, copies)| copies);
    let needed: BTreeSet<_> = lost.flat_map(|&n| ancestors(ours, n)).collect();
    let partners = partners(ours, merged);
    for (&parent, &target) in partners.iter().filter(|(parent, _)| needed.contains(parent)) {
        let mut before = merged.first_node(target);
        for n in ours.nodes(parent) {
            if let Some(&partner) = partners.get(&n) {
                before = merged.next_node(partner);
            } else if needed.contains(&n) {
                merged.copy_before(target, before, ours, n);
            }
        }
    }
}

/// Leaves only the chosen side's copy of each element that all three documents have once. Returns false if choices of
/// different sides make that impossible.
pub(super) fn remove_doubles(docs: [&Document; 3], merged: &mut Document, choices: &Choices<'_, '_>) -> bool {
    let sides = docs.map(by_id);
    for _ in 0..MAX_ROUNDS {
        let mut doubled = by_id(merged);
        doubled.retain(|id, copies| copies.len() > 1 && sides.iter().all(|all| all.get(id).map(Vec::len) == Some(1)));
        if doubled.is_empty() {
            return true;
        }
        let in_place = docs.map(|doc| partners(doc, merged).into_values().collect::<BTreeSet<_>>());
        let mut misplaced = Vec::new();
        for (id, copies) in doubled {
            let in_place = choices.owner(id).pick(in_place.each_ref());
            misplaced.extend(copies.into_iter().filter(|n| !in_place.contains(n)));
        }
        for n in misplaced {
            if merged.is_alive(n) {
                merged.remove(n);
            }
        }
        // Other elements may have been moved into those copies.
        restore_lost(docs, merged, choices);
    }
    choices.unanimous().map(|choice| merged.clone_from(choice.pick(docs))).is_some()
}

/// For each of our nodes, the node with the same path in `merged`, if there is one.
fn partners(ours: &Document, merged: &Document) -> BTreeMap<XmlNode, XmlNode> {
    let hashed = [merged, ours].map(Hashed::new);
    let (mut all, mut open) = (BTreeMap::new(), vec![(ours.root(), merged.root())]);
    while let Some((n, partner)) = open.pop() {
        all.insert(n, partner);
        let (own, others): (Vec<_>, Vec<_>) = (ours.nodes(n).collect(), merged.nodes(partner).collect());
        let places = pair(&hashed[0], &others, &hashed[1], &own);
        open.extend(own.into_iter().zip(places).filter_map(|(child, at)| Some((child, others[at?]))));
    }
    all
}
