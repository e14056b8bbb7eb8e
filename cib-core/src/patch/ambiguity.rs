//! Finds the changes that Pacemaker's patch sets may get wrong. Their paths name the first sibling with a name and an
//! id, and no text [CB-9.2].

use std::collections::BTreeSet;

use super::Changes;
use super::pairing::tally;
use crate::xml::{Document, XmlNode};

/// Whether the patch set of `changes` might not turn `old` into `new`. It looks only at the siblings on the way to each
/// change.
pub(super) fn is_ambiguous(old: &Document, new: &Document, changes: &Changes) -> bool {
    let deleted = changes.deletions.iter().map(|deletion| deletion.node);
    let modified = changes.attrs.values().filter_map(|attrs| attrs.old);
    changes.overlooked
        || !changes.moved.is_empty()
        || (old.name(old.root()), old.id(old.root())) != (new.name(new.root()), new.id(new.root()))
        || !have_unique_paths(old, deleted.chain(modified))
        || !have_unique_paths(new, changes.created.keys().copied())
}

/// Whether the path of each node leads to it alone.
fn have_unique_paths(doc: &Document, mut nodes: impl Iterator<Item = XmlNode>) -> bool {
    let mut checked = BTreeSet::new();
    let has_step = |n| doc.is_element(n) && doc.name(n) != "comment" && !doc.id(n).is_some_and(|id| id.contains('/'));
    nodes.all(|n| {
        let ancestors = core::iter::successors(doc.parent(n), |&n| doc.parent(n));
        has_step(n) && ancestors.take_while(|&n| checked.insert(n)).all(|n| has_step(n) && children_differ(doc, n))
    })
}

fn children_differ(doc: &Document, parent: XmlNode) -> bool {
    let names = tally(doc.children(parent).map(|n| doc.name_ix(n)));
    let steps = tally(doc.children(parent).map(|n| (doc.name_ix(n), doc.id(n).unwrap_or_default())));
    steps.iter().all(|((name, id), &count)| count == 1 && (!id.is_empty() || names[name] == 1))
}
