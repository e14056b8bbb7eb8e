//! What remains of a replacement in the status that an ACL refuses in part [CB-18].

use rustc_hash::FxHashMap;

use crate::acl::{Acl, Mode, Permissions};
use crate::patch::{self, Changes, Ordered, Patch};
use crate::xml::Document;

/// Rolls back a replacement, except for the changes of the status that an ACL permits.
pub(super) fn keep_permitted(doc: &mut Document, acl: &Acl) -> Option<Patch> {
    let mut replaced = doc.fragment(doc.root());
    doc.rollback();
    undo(acl, doc, &mut replaced);
    let (mut kept, status) = (doc.clone(), |doc: &Document| doc.child(doc.root(), "status"));
    let old = status(&kept)?;
    kept.copy_before(kept.root(), Some(old), &replaced, status(&replaced)?);
    kept.remove(old);
    let patch = patch::diff(doc, &kept, Ordered::Yes);
    *doc = kept;
    patch
}

/// Undoes the changes that the user may not make. What was deleted comes back at the end of its parent. Linear in the
/// documents.
fn undo(acl: &Acl, old: &Document, new: &mut Document) {
    let (before, after) = (Permissions::of(acl, old), Permissions::of(acl, new));
    let mut open = Vec::from_iter(old.child(old.root(), "status").zip(new.child(new.root(), "status")));
    let mut changes = Changes::new();
    while let Some((o, n)) = open.pop() {
        if !after.allow(new, n, Mode::Write, |_| false) {
            let added = new.attrs(n).map(|(name, _)| name.to_owned()).filter(|name| old.attr(o, name).is_none());
            added.collect::<Vec<_>>().iter().for_each(|name| new.remove_attr(n, name));
            old.attrs(o).for_each(|(name, value)| new.set_attr(n, name, value));
        }
        let mut partners = FxHashMap::<_, Vec<_>>::default();
        for (_, child) in new.nodes_backwards(n) {
            partners.entry((new.name(child), new.id(child))).or_default().push(child);
        }
        let mut deleted = Vec::new();
        for child in old.nodes(o) {
            match partners.get_mut(&(old.name(child), old.id(child))).and_then(Vec::pop) {
                Some(partner) => open.push((child, partner)),
                None => deleted.push(child),
            }
        }
        changes.created.extend(partners.into_values().flatten().map(|child| (child, ())));
        for child in deleted.into_iter().filter(|&child| !before.allow(old, child, Mode::Write, |_| false)) {
            new.copy(n, old, child);
        }
    }
    after.refused_creations(new, &changes, true).into_iter().for_each(|n| new.remove(n));
}
