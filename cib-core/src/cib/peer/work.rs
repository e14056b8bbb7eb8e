//! The single changes of an operation, and how each counts for the version.

use rustc_hash::FxHashSet;

use super::Release;
use super::sum::sum;
use crate::acl::Mode;
use crate::cib::editor::Editor;
use crate::xml::{Document, XmlNode};

/// The part of the version that a change raises.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Count {
    Nothing,
    Update,
    Epoch,
}

/// A document under change. The editor records what really changes; `count` is what Pacemaker notices of it.
pub(super) struct Work<'a> {
    pub(super) editor: Editor<'a>,
    pub(super) count: Count,
    pub(super) release: Release,
    /// Whether the current operation computes sums. In Pacemaker 3 that needs an option.
    pub(super) has_sums: bool,
}

impl Work<'_> {
    pub(super) fn doc(&self) -> &Document {
        self.editor.doc
    }

    /// Whether the user may do this. In 2.1, nothing more is allowed after the first refusal.
    pub(super) fn may(&mut self, n: XmlNode, mode: Mode) -> bool {
        let was_denied = core::mem::take(&mut self.editor.denied);
        self.editor.check(n, mode);
        let is_allowed = !self.editor.denied && (self.release.is_version_3 || !was_denied);
        self.editor.denied |= was_denied;
        is_allowed
    }

    /// Counts a change of `n` or of its children.
    fn notice(&mut self, n: XmlNode) {
        let doc = self.doc();
        let is_configuration = |n| doc.name(n) == "configuration" && doc.parent(n) == Some(doc.root());
        let configured = core::iter::successors(Some(n), |&n| doc.parent(n)).any(is_configuration);
        self.count = self.count.max(if configured { Count::Epoch } else { Count::Update });
    }

    /// Sets an attribute, to the sum if the value is one and there is an old value.
    pub(super) fn set(&mut self, n: XmlNode, name: &str, value: &str) {
        let old = self.editor.doc.attr(n, name);
        let sum = old.filter(|_| self.has_sums).and_then(|_| sum(self.release, name, value, old));
        let value = sum.as_deref().unwrap_or(value);
        if old != Some(value) && self.may(n, Mode::Create) {
            self.editor.set_attr(n, name, value);
            self.notice(n);
        }
    }

    /// Appends an empty element. In 2.1 only its id counts as a change. That is checked even after a refusal.
    pub(super) fn append(&mut self, parent: XmlNode, name: &str, id: Option<&str>) -> XmlNode {
        let n = self.editor.append(parent, name);
        self.notice_creation(n);
        if let Some(id) = id {
            let was_denied = core::mem::take(&mut self.editor.denied);
            self.set(n, "id", id);
            self.editor.denied |= was_denied;
        }
        n
    }

    /// Gives the attributes of an element that was [appended](Self::append) the order of its model. That counts for
    /// digests.
    pub(super) fn order_like(&mut self, n: XmlNode, from: &Document, model: XmlNode) {
        if from.attrs(model).next().is_some_and(|(first, _)| first == "id") {
            return;
        }
        let doc = &mut *self.editor.doc;
        let ordered: Vec<(&str, String)> =
            from.attrs(model).filter_map(|(name, _)| Some((name, doc.attr(n, name)?.to_owned()))).collect();
        doc.clear_attrs(n);
        ordered.iter().for_each(|(name, value)| doc.set_attr(n, name, value));
    }

    /// Appends a copy, which in 2.1 alone never raises the epoch [PP-6.8].
    pub(super) fn append_copy(&mut self, parent: XmlNode, from: &Document, node: XmlNode) {
        let copy = self.editor.append_copy(parent, from, node);
        self.count = self.count.max(Count::Update);
        self.notice_creation(copy);
    }

    fn notice_creation(&mut self, n: XmlNode) {
        if self.release.is_version_3 {
            self.notice(n);
        }
    }

    /// Expands increments that had no old value, starting from 0: in the changed elements, or everywhere.
    pub(super) fn expand_increments(&mut self, everywhere: bool) {
        let (doc, changes) = (self.doc(), &self.editor.changes);
        let tops = changes.created.keys().copied().chain(everywhere.then(|| doc.root()));
        let new = tops.flat_map(|top| core::iter::once(top).chain(doc.descendants(top)));
        let release = self.release;
        let sums = |n| {
            doc.attrs(n).filter_map(move |(name, value)| Some((n, name.to_owned(), sum(release, name, value, None)?)))
        };
        for (n, name, value) in new.chain(changes.attrs.keys().copied()).flat_map(sums).collect::<Vec<_>>() {
            self.editor.unchecked(|editor| editor.set_attr(n, &name, &value));
            self.notice(n);
        }
    }

    /// Removes a node other than the root.
    pub(super) fn remove(&mut self, n: XmlNode) {
        if self.doc().parent(n).is_some() && self.may(n, Mode::Write) {
            if !self.editor.changes.is_created(self.doc(), n) {
                self.notice(n);
            }
            self.editor.remove(n);
        }
    }

    /// Replaces an element other than the root.
    pub(super) fn replace(&mut self, n: XmlNode, from: &Document, node: XmlNode) {
        let doc = self.doc();
        if self.release.is_version_3 {
            // It counts for the parent in any case, and for the element itself if that differs.
            self.notice(doc.parent(n).filter(|_| is_same(doc, n, from, node)).unwrap_or(n));
        } else if doc.id(n) == from.id(node) && !is_same(doc, n, from, node) {
            self.notice(n);
        }
        self.editor.replace(n, from, node);
    }

    /// Replaces the whole document.
    pub(super) fn replace_root(&mut self, from: &Document, node: XmlNode) {
        let doc = self.doc();
        let count = match (doc.child(doc.root(), "configuration"), from.child(node, "configuration")) {
            (Some(old), Some(new)) if !is_same(doc, old, from, new) => Count::Epoch,
            (None, Some(_)) | (Some(_), None) => Count::Epoch,
            _ if !is_same(doc, doc.root(), from, node) => Count::Update,
            _ => Count::Nothing,
        };
        self.count = self.count.max(count);
        self.editor.replace_root(from, node);
    }
}

/// Whether a comparison finds no change. It takes the first of siblings that it cannot tell apart for each of them, so
/// the others seem to have moved.
pub(super) fn is_same(old: &Document, o: XmlNode, new: &Document, n: XmlNode) -> bool {
    let alike = |(o, n): (XmlNode, XmlNode)| match old.is_element(o) {
        true => {
            old.name(o) == new.name(n)
                && old.attrs(o).eq(new.attrs(n))
                && old.node_count(o) == new.node_count(n)
                && !has_ambiguous_children(old, o)
        }
        false => {
            old.kind(o) == new.kind(n) && old.text(o).zip(new.text(n)).is_some_and(|(a, b)| a.eq_ignore_ascii_case(b))
        }
    };
    alike((o, n)) && old.descendant_nodes(o).zip(new.descendant_nodes(n)).all(alike)
}

/// Whether the name and id of a child, or only its name if it has no id, are those of an earlier one.
pub(super) fn has_ambiguous_children(doc: &Document, parent: XmlNode) -> bool {
    let mut seen = FxHashSet::default();
    doc.node_count(parent) > 1
        && doc.children(parent).any(|child| {
            let is_twin = !seen.insert((doc.name_ix(child), doc.id(child)));
            seen.insert((doc.name_ix(child), None));
            is_twin
        })
}
