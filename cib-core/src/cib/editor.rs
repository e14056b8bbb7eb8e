//! Changes a document, records the changes, and checks whether the user may make them.

use super::children::ChildIndex;
use crate::acl::{Mode, Permissions};
use crate::patch::{AttrChange, AttrChanges, Changes, Ordered, compare};
use crate::xml::{Document, XmlNode};

/// A document under change. All changes of operations go through here, so that they are recorded and checked.
pub(super) struct Editor<'a> {
    pub(super) doc: &'a mut Document,
    index: &'a mut ChildIndex,
    pub(super) changes: Changes,
    /// Permissions before the operation; `None` where access control does not apply.
    pub(super) permissions: Option<Permissions>,
    pub(super) denied: bool,
    /// If set, elements whose attributes differ in a comparison are collected here instead of being checked.
    pub(super) rewritten: Option<Vec<XmlNode>>,
    /// Something was changed, or replaced by something equal.
    pub(super) changed: bool,
    /// The same below `configuration`.
    pub(super) configuration: bool,
    /// Something changed outside `status`, to which no schema applies.
    pub(super) beyond_status: bool,
    /// The document has become so deep, or an element so wide, that it could not be read again.
    pub(super) oversized: bool,
}

/// The levels of elements, and the attributes of one element, that a document may have after changes: as many as
/// [`Limits`] allows when it is read.
///
/// [`Limits`]: crate::xml::Limits
const MAX_DEPTH: usize = 256;
const MAX_ATTRIBUTES: usize = 1024;

impl<'a> Editor<'a> {
    pub(super) fn new(doc: &'a mut Document, index: &'a mut ChildIndex, permissions: Option<Permissions>) -> Self {
        Editor {
            doc,
            index,
            changes: Changes::new(),
            permissions,
            denied: false,
            rewritten: None,
            changed: false,
            configuration: false,
            beyond_status: false,
            oversized: false,
        }
    }

    /// The first child of `parent` with this name and id.
    pub(super) fn child(&mut self, parent: XmlNode, name: &str, id: &str) -> Option<XmlNode> {
        self.index.find(self.doc, parent, name, id)
    }

    pub(super) fn check(&mut self, n: XmlNode, mode: Mode) {
        if let Some(permissions) = &self.permissions {
            let created = |n: XmlNode| self.changes.created.contains_key(&n);
            self.denied |= !permissions.allow(self.doc, n, mode, created);
        }
    }

    /// Makes changes that need no permission.
    pub(super) fn unchecked(&mut self, change: impl FnOnce(&mut Self)) {
        let permissions = self.permissions.take();
        change(self);
        self.permissions = permissions;
    }

    /// Notes a change at `n`.
    pub(super) fn touch(&mut self, n: XmlNode) {
        self.changed = true;
        if self.configuration {
            return;
        }
        let mut at = n;
        while let Some(parent) = self.doc.parent(at) {
            if self.doc.parent(parent).is_none() {
                match self.doc.name(at) {
                    "configuration" => self.configuration = true,
                    "status" if at != n => return,
                    _ => {}
                }
            }
            at = parent;
        }
        self.beyond_status = true;
    }

    /// Whether the changes only add or modify `lrm` content of nodes other than the one with this id.
    pub(super) fn only_updates_other_histories(&self, node: u32) -> bool {
        let (doc, Changes { deletions, created, moved, attrs, .. }) = (&*self.doc, &self.changes);
        let Some(lrm) = doc.find_name("lrm") else { return false };
        let is_other = |state: XmlNode| doc.id(state).is_some_and(|id| id.parse() != Ok(node));
        let is_foreign = |&n: &XmlNode| {
            let history =
                core::iter::successors(doc.parent(n), |&n| doc.parent(n)).find(|&n| doc.name_ix(n) == Some(lrm));
            history.and_then(|n| doc.parent(n)).is_some_and(is_other)
        };
        // The first result after a join also changes `crm-debug-origin` of the node state.
        let is_note = |n: XmlNode, changed: &AttrChanges| {
            let only_note = changed.unset.is_empty() && changed.set.iter().all(|(name, _)| name == "crm-debug-origin");
            only_note && doc.name(n) == "node_state" && is_other(n)
        };
        !self.beyond_status
            && deletions.is_empty()
            && moved.is_empty()
            && created.keys().all(is_foreign)
            && attrs.iter().all(|(n, changed)| is_foreign(n) || is_note(*n, changed))
    }

    /// Sets an attribute; setting it to its present value is not a change.
    pub(super) fn set_attr(&mut self, n: XmlNode, name: &str, value: &str) {
        let how = match self.doc.attr(n, name) {
            Some(old) if old == value => return,
            Some(_) => AttrChange::Set,
            None => AttrChange::Added,
        };
        self.check(n, if how == AttrChange::Set { Mode::Write } else { Mode::Create });
        if how == AttrChange::Added && self.doc.attr_count(n) >= MAX_ATTRIBUTES {
            self.oversized = true;
            return;
        }
        self.doc.set_attr(n, name, value);
        self.changes.set(n, name, how);
        self.touch_attr(n, name);
    }

    fn touch_attr(&mut self, n: XmlNode, name: &str) {
        if name == "id" {
            self.index.renamed(self.doc, n);
        }
        self.touch(n);
    }

    /// As [`set_attr`](Self::set_attr), for the version numbers that the operation itself writes, which needs no
    /// permission.
    pub(super) fn set_version(&mut self, name: &str, value: i32) {
        let root = self.doc.root();
        let value = value.to_string();
        let old = self.doc.attr(root, name);
        if old != Some(&value) {
            let how = if old.is_some() { AttrChange::Set } else { AttrChange::Added };
            self.doc.set_attr(root, name, &value);
            self.changes.set(root, name, how);
        }
    }

    pub(super) fn remove_attr(&mut self, n: XmlNode, name: &str) {
        if self.doc.attr(n, name).is_some() {
            self.check(n, Mode::Write);
            self.doc.remove_attr(n, name);
            self.changes.unset(n, name);
            self.touch_attr(n, name);
        }
    }

    /// Appends an empty element.
    pub(super) fn append(&mut self, parent: XmlNode, name: &str) -> XmlNode {
        let n = self.doc.append(parent, name);
        self.created(n);
        n
    }

    /// Appends a copy of an element without its children, if that is the same as setting its attributes one by one.
    pub(super) fn append_bare(&mut self, parent: XmlNode, from: &Document, node: XmlNode) -> Option<XmlNode> {
        if self.permissions.is_some() || from.attr_count(node) > MAX_ATTRIBUTES {
            return None;
        }
        let n = self.doc.copy_bare(parent, from, node);
        self.created(n);
        Some(n)
    }

    /// Appends a deep copy of an element or comment.
    pub(super) fn append_copy(&mut self, parent: XmlNode, from: &Document, node: XmlNode) -> XmlNode {
        let n = self.doc.copy(parent, from, node);
        self.created(n);
        n
    }

    /// Checks whether the new content at `n` is too deep.
    fn measure(&mut self, n: XmlNode) {
        let doc = &*self.doc;
        let level = |n: XmlNode| core::iter::successors(Some(n), |&n| doc.parent(n)).take(MAX_DEPTH + 1).count();
        self.oversized |= core::iter::once(n).chain(doc.descendants(n)).any(|d| level(d) > MAX_DEPTH);
    }

    fn created(&mut self, n: XmlNode) {
        self.measure(n);
        self.index.appended(self.doc, n);
        self.changes.created.insert(n, ());
        self.touch(n);
    }

    /// Removes a node other than the root.
    pub(super) fn remove(&mut self, n: XmlNode) {
        self.check(n, Mode::Write);
        if let Some(parent) = self.doc.parent(n) {
            self.touch(parent);
        }
        self.changes.delete(self.doc, n);
        self.index.removing(self.doc, n);
        self.doc.remove(n);
    }

    /// Replaces an element by a copy; a comparison finds the changes.
    pub(super) fn replace(&mut self, n: XmlNode, from: &Document, node: XmlNode) {
        let Some(parent) = self.doc.parent(n) else { return self.replace_root(from, node) };
        let copy = self.doc.copy_before(parent, Some(n), from, node);
        self.measure(copy);
        self.compare(n, copy);
        self.touch(parent);
        self.index.removing(self.doc, n);
        self.doc.remove(n);
    }

    /// Replaces the whole document by a copy.
    pub(super) fn replace_root(&mut self, from: &Document, node: XmlNode) {
        let old = self.doc.root();
        let copy = self.doc.stage(from, node);
        self.compare(old, copy);
        self.changed = true;
        self.beyond_status = true;
        self.index.clear();
        self.doc.set_root(copy);
    }

    fn compare(&mut self, old: XmlNode, new: XmlNode) {
        let mut found = Changes::new();
        compare(self.doc, old, self.doc, new, Ordered::Yes, &mut found);
        self.absorb(found);
    }

    /// Checks the rights for changes found by comparison, other than creations.
    fn check_all(&mut self, found: &Changes) {
        for deletion in &found.deletions {
            self.check(deletion.node, Mode::Write);
        }
        for (&n, attrs) in &found.attrs {
            // A change of order alone needs no permission. It shows as attributes set to their old values.
            let old = attrs.old.unwrap_or(n);
            let differs = |name: &str| self.doc.attr(old, name) != self.doc.attr(n, name);
            if !attrs.unset.is_empty() || attrs.set.iter().any(|(name, _)| differs(name)) {
                match &mut self.rewritten {
                    Some(rewritten) => rewritten.push(n),
                    None => self.check(old, Mode::Write),
                }
            }
        }
    }

    /// Records changes that were made elsewhere, and checks the permissions for them.
    fn absorb(&mut self, found: Changes) {
        self.check_all(&found);
        let touched: Vec<XmlNode> =
            found.created.keys().chain(found.moved.keys()).chain(found.attrs.keys()).copied().collect();
        touched.into_iter().for_each(|n| self.touch(n));
        for deletion in &found.deletions {
            if let Some(parent) = self.doc.parent(deletion.node) {
                self.touch(parent);
            }
        }
        self.changes.absorb(found);
    }

    /// Checks the rights for turning the document into another one, without doing it.
    pub(super) fn check_against(&mut self, from: &Document) {
        let old = self.doc.root();
        let staged = self.doc.stage(from, from.root());
        let mut found = Changes::new();
        compare(self.doc, old, self.doc, staged, Ordered::Yes, &mut found);
        self.check_all(&found);
        self.doc.discard(staged);
    }

    /// Records the changes of a patch set that was applied. Moves are recorded, but do not count as a change [CB-9].
    pub(super) fn applied(&mut self, found: Changes) {
        self.index.clear();
        found.created.keys().for_each(|&n| self.measure(n));
        let touched: Vec<XmlNode> = found.created.keys().chain(found.attrs.keys()).copied().collect();
        touched.into_iter().for_each(|n| self.touch(n));
        self.beyond_status |=
            !found.moved.is_empty() || found.deletions.iter().any(|d| !d.path.starts_with("/cib/status/"));
        if !found.deletions.is_empty() {
            self.changed = true;
            self.configuration |= found.deletions.iter().any(|d| d.path.starts_with("/cib/configuration/"));
        }
        self.changes.absorb(found);
    }
}
