//! The changes of a document, and their form as a patch set [CB-8.3].

use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use std::collections::BTreeMap;

use super::{Patch, path};
use crate::cib::version::VERSION_ATTRIBUTES;
use crate::xml::{Document, XmlNode};

/// How an attribute changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AttrChange {
    /// It has a new value, or the same value at another place.
    Set,
    /// It is new.
    Added,
}

/// The changes of one element's attributes.
#[derive(Clone, Debug, Default)]
pub(crate) struct AttrChanges {
    /// The element in the old document, where two documents are compared.
    pub(crate) old: Option<XmlNode>,
    /// Names of attributes that were set.
    pub(crate) set: SmallVec<(String, AttrChange), 2>,
    /// Names of attributes that were removed, in the order they had.
    pub(crate) unset: SmallVec<String, 1>,
}

/// A node that is gone.
#[derive(Clone, Debug)]
pub(crate) struct Deletion {
    /// The node in the old document.
    pub(crate) node: XmlNode,
    pub(crate) path: String,
    /// For comments.
    pub(crate) position: Option<usize>,
}

/// The changes that were made to a document, by comparison with another one or recorded while they were made.
#[derive(Clone, Debug, Default)]
pub(crate) struct Changes {
    pub(crate) deletions: Vec<Deletion>,
    /// Nodes that are new, with everything below them. An ordered map, so that the output has a fixed order.
    pub(crate) created: BTreeMap<XmlNode, ()>,
    pub(crate) moved: BTreeMap<XmlNode, ()>,
    pub(crate) attrs: BTreeMap<XmlNode, AttrChanges>,
    /// Whether comments were taken as equal although their case differs.
    pub(super) overlooked: bool,
}

impl Changes {
    pub(crate) fn new() -> Changes {
        Changes::default()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.deletions.is_empty() && self.created.is_empty() && self.moved.is_empty() && self.attrs.is_empty()
    }

    /// Records that `n` is about to be removed from `doc`. A node that was created earlier leaves no trace.
    pub(crate) fn delete(&mut self, doc: &Document, n: XmlNode) {
        let created = self.is_created(doc, n);
        for below in core::iter::once(n).chain(doc.descendant_nodes(n)) {
            self.created.remove(&below);
            self.moved.remove(&below);
            self.attrs.remove(&below);
        }
        if !created {
            let position = (!doc.is_element(n)).then(|| doc.position(n));
            self.deletions.push(Deletion { node: n, path: path::path_of(doc, n), position });
        }
    }

    /// Records that the new document lacks `n`, which the old one has below the counterpart of `parent`.
    pub(super) fn deleted(
        &mut self,
        new: &Document,
        parent: XmlNode,
        old: &Document,
        n: XmlNode,
        position: Option<usize>,
    ) {
        let mut path = path::path_of(new, parent);
        path::push_step(old, n, &mut path);
        self.deletions.push(Deletion { node: n, path, position });
    }

    /// Adds changes that were made after these.
    pub(crate) fn absorb(&mut self, later: Changes) {
        self.deletions.extend(later.deletions);
        self.created.extend(later.created);
        self.moved.extend(later.moved);
        for (n, attrs) in later.attrs {
            for (name, how) in attrs.set {
                self.set(n, &name, how);
            }
            for name in attrs.unset {
                self.unset(n, &name);
            }
        }
    }

    pub(crate) fn set(&mut self, n: XmlNode, name: &str, how: AttrChange) {
        let attrs = self.attrs.entry(n).or_default();
        attrs.unset.retain(|unset| unset != name);
        if attrs.set.iter().all(|(set, _)| set != name) {
            attrs.set.push((name.to_owned(), how));
        }
    }

    pub(crate) fn unset(&mut self, n: XmlNode, name: &str) {
        let attrs = self.attrs.entry(n).or_default();
        attrs.set.retain(|(set, _)| set != name);
        attrs.unset.push(name.to_owned());
    }

    /// Whether `n` or something above it is new.
    pub(crate) fn is_created(&self, doc: &Document, n: XmlNode) -> bool {
        let mut at = Some(n);
        while let Some(n) = at {
            if self.created.contains_key(&n) {
                return true;
            }
            at = doc.parent(n);
        }
        false
    }

    /// The patch set from the version `source` to `new`; `None` if nothing has changed.
    pub(crate) fn patch(&self, source: &[String; 3], new: &Document) -> Option<Patch> {
        if self.is_empty() {
            return None;
        }
        let mut doc = Document::with_element_capacity("diff", 24 + 3 * self.created.len());
        let root = doc.root();
        doc.set_attr(root, "format", "2");
        let version = doc.append(root, "version");
        for (name, values) in [("source", source.each_ref().map(String::as_str)), ("target", super::version_texts(new))]
        {
            doc.append_valid(version, name, &[0, 1, 2].map(|field| (VERSION_ATTRIBUTES[field], values[field])));
        }
        for deletion in &self.deletions {
            let change = entry(&mut doc, "delete", &deletion.path);
            if let Some(position) = deletion.position {
                doc.set_attr(change, "position", &position.to_string());
            }
        }
        self.walk(new, &mut doc);
        Some(Patch::from_pacemaker(doc))
    }

    /// The nodes to visit: changed ones and all their ancestors.
    fn touched(&self, new: &Document) -> FxHashMap<XmlNode, Below> {
        let mut touched = FxHashMap::with_capacity_and_hasher(14, Default::default());
        for &n in self.created.keys().chain(self.moved.keys()).chain(self.attrs.keys()) {
            let (mut at, mut child) = (Some(n), None);
            while let Some(n) = at {
                let known = touched.contains_key(&n);
                let below: &mut Below = touched.entry(n).or_default();
                below.count += usize::from(child.is_some());
                below.any = below.any.or(child);
                (at, child) = (new.parent(n).filter(|_| !known), Some(n));
            }
        }
        touched
    }

    /// Visits the changed parts of the new document in document order. It looks at their siblings only to find that
    /// order.
    fn walk(&self, new: &Document, doc: &mut Document) {
        let touched = self.touched(new);
        let mut left = Vec::with_capacity(16);
        left.push(Visit::Enter(new.root(), Some(0)));
        while let Some(visit) = left.pop() {
            let (n, position) = match visit {
                Visit::Enter(n, position) => (n, move || position.unwrap_or_else(|| new.position(n))),
                Visit::Move(n, position) => {
                    let change = entry(doc, "move", &path::path_of(new, n));
                    doc.set_attr(change, "position", &position.to_string());
                    continue;
                }
            };
            if !self.enter(new, n, position, doc) {
                continue;
            }
            if self.moved.contains_key(&n) {
                left.push(Visit::Move(n, position()));
            }
            match touched.get(&n).copied().unwrap_or_default() {
                Below { count: 1, any: Some(only) } => left.push(Visit::Enter(only, None)),
                Below { count, .. } => {
                    let children = new.nodes_backwards(n).filter(|(_, child)| touched.contains_key(child)).take(count);
                    left.extend(children.map(|(position, child)| Visit::Enter(child, Some(position))));
                }
            }
        }
    }

    /// Writes the entries of a node that come before those of its children; false if the children are not to be
    /// visited.
    fn enter(&self, new: &Document, n: XmlNode, position: impl Fn() -> usize, doc: &mut Document) -> bool {
        if self.created.contains_key(&n) {
            let parent = new.parent(n).map_or(String::new(), |parent| path::path_of(new, parent));
            let change = entry(doc, "create", &parent);
            doc.set_attr(change, "position", &position().to_string());
            doc.copy(change, new, n);
            return false;
        }
        if let Some(attrs) = self.attrs.get(&n).filter(|a| !a.set.is_empty() || !a.unset.is_empty()) {
            let change = entry(doc, "modify", &path::path_of(new, n));
            let list = doc.append(change, "change-list");
            for (name, value) in new.attrs(n).filter(|(name, _)| attrs.set.iter().any(|(set, _)| set == name)) {
                doc.append_valid(list, "change-attr", &[("name", name), ("operation", "set"), ("value", value)]);
            }
            for name in &attrs.unset {
                doc.append_with(list, "change-attr", &[("name", name), ("operation", "unset")]);
            }
            let result = doc.append(change, "change-result");
            doc.copy_bare(result, new, n);
        }
        true
    }
}

/// The children of a node that are changed, or have something changed below them.
#[derive(Clone, Copy, Default)]
struct Below {
    count: usize,
    any: Option<XmlNode>,
}

/// What is left to do in a walk over changes.
enum Visit {
    /// A node, with its position if that is known.
    Enter(XmlNode, Option<usize>),
    /// The entry of a node that has moved, after those of its children.
    Move(XmlNode, usize),
}

fn entry(doc: &mut Document, operation: &str, path: &str) -> XmlNode {
    doc.append_valid(doc.root(), "change", &[("operation", operation), ("path", path)])
}
