//! Pacemaker's patch sets (format 2) and digests [CB-8 … CB-11].
//!
//! They are made for CIBs, whose elements have ids and no text. Where that format could get a change wrong, a
//! [`Patch`] also carries the exact difference. Unless you talk to Pacemaker or its tools, use [`crate::diff`].
//!
//! ```
//! use cib_core::patch::{Ordered, diff, digest};
//! use cib_core::xml::Document;
//!
//! let old = Document::parse(r#"<cib epoch="1"><configuration/></cib>"#)?;
//! let new = Document::parse(r#"<cib epoch="2"><configuration><tags/></configuration></cib>"#)?;
//! let patch = diff(&old, &new, Ordered::Yes).expect("they differ");
//! let mut copy = old.clone();
//! patch.apply(&mut copy).unwrap();
//! assert_eq!(digest::on_disk(&copy), digest::on_disk(&new));
//! assert!(diff(&copy, &new, Ordered::Yes).is_none());
//! # Ok::<(), cib_core::xml::XmlError>(())
//! ```

mod address;
mod ambiguity;
mod apply;
mod changes;
mod choices;
mod compare;
pub(crate) mod conflict;
pub mod digest;
mod display;
pub(crate) mod edit;
pub(crate) mod exact;
mod identity;
pub(crate) mod merge;
mod pairing;
mod path;
mod validity;

pub use apply::PatchError;
pub(crate) use apply::apply;
pub(crate) use changes::{AttrChange, AttrChanges, Changes};
pub use compare::Ordered;
pub(crate) use compare::compare;
pub use path::path_of;

use crate::cib::version::{VERSION_ATTRIBUTES, Version, parse_int};
use crate::xml::{Document, Style, XmlNode};

/// A patch set: the element `diff` and what is in it.
///
/// The content is XML, but not checked otherwise: patches come from other members and from administrators.
#[derive(Clone, Debug)]
pub struct Patch {
    doc: Document,
    /// The exact difference, where [`diff`] found changes that the patch set may get wrong.
    exact: Option<Box<exact::Diff>>,
}

/// The operation of one entry of a patch set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    /// A new element or comment.
    Create,
    /// An element gets other attributes.
    Modify,
    /// An element or comment that is gone.
    Delete,
    /// An element gets another place among its siblings.
    Move,
}

impl Operation {
    fn word(self) -> &'static str {
        match self {
            Operation::Create => "create",
            Operation::Modify => "modify",
            Operation::Delete => "delete",
            Operation::Move => "move",
        }
    }

    fn named(word: &str) -> Option<Operation> {
        [Self::Create, Self::Modify, Self::Delete, Self::Move].into_iter().find(|operation| operation.word() == word)
    }
}

/// One entry of a patch set.
#[derive(Clone, Copy, Debug)]
pub struct Change<'a> {
    /// The change's operation; `None` for a word that is not known.
    pub operation: Option<Operation>,
    /// The path of the element that is changed. For a creation, that of the parent.
    pub path: &'a str,
    /// The place among the siblings, if the entry gives one.
    pub position: Option<i32>,
    /// The `change` element.
    pub node: XmlNode,
}

impl Patch {
    /// Reads a patch set that [`write`](Self::write) or Pacemaker has written. Errors in it show when it is applied.
    pub fn from_document(mut doc: Document) -> Patch {
        let exact = doc.child(doc.root(), exact::ROOT).and_then(|n| {
            let exact = exact::Diff::from_document(doc.fragment(n)).ok()?;
            doc.remove(n);
            Some(Box::new(exact))
        });
        Patch { doc, exact }
    }

    /// Reads a patch set as Pacemaker does, which ignores the exact difference.
    pub fn from_pacemaker(doc: Document) -> Patch {
        Patch { doc, exact: None }
    }

    /// The patch set in Pacemaker's format, as a document.
    pub fn document(&self) -> &Document {
        &self.doc
    }

    /// The patch set as a text that [`from_document`](Self::from_document) reads without loss. Where Pacemaker's format
    /// could get a change wrong, it ends with the exact difference.
    pub fn write(&self) -> String {
        let Some(exact) = &self.exact else { return self.doc.write() };
        let (mut doc, exact) = (self.doc.clone(), exact.document());
        doc.copy(doc.root(), exact, exact.root());
        doc.write()
    }

    /// The patch set as Pacemaker writes it: without text, and with paths that can be ambiguous.
    pub fn write_for_pacemaker(&self) -> String {
        self.doc.write_node(self.doc.root(), Style::PacemakerPretty)
    }

    /// The entries, in order.
    pub fn changes(&self) -> impl Iterator<Item = Change<'_>> {
        let root = self.doc.root();
        self.doc.children(root).filter_map(|node| {
            let operation = Operation::named(self.doc.attr(node, "operation")?);
            let path = self.doc.attr(node, "path").unwrap_or_default();
            let position = self.doc.attr(node, "position").and_then(parse_int);
            Some(Change { operation, path, position, node })
        })
    }

    /// The version before, if the patch set has it. Fields that are missing or not numbers count as 0.
    pub fn source(&self) -> Option<Version> {
        self.doc.path(self.doc.root(), &["version", "source"]).map(|n| Version::of(&self.doc, n, 0))
    }

    /// The version after, as [`source`](Self::source).
    pub fn target(&self) -> Option<Version> {
        self.doc.path(self.doc.root(), &["version", "target"]).map(|n| Version::of(&self.doc, n, 0))
    }

    /// The digest that the result must have, where the patch set has one.
    pub fn digest(&self) -> Option<&str> {
        self.doc.attr(self.doc.root(), "digest").filter(|d| !d.is_empty())
    }

    /// Adds the versioned digest of the result, as `crm_diff --cib` does [CB-8.4].
    #[must_use]
    pub fn with_digest(mut self, result: &Document) -> Patch {
        let digest = digest::versioned(result);
        self.doc.set_attr(self.doc.root(), "digest", &digest);
        self
    }

    /// Applies the patch set without checking versions [CB-9.2]. All or nothing: after an error the document is as
    /// before.
    ///
    /// Linear in the patch set and in the children of the elements on its paths; in the document if there is a digest,
    /// or if [`diff`] found moves or changes that paths cannot name.
    pub fn apply(&self, doc: &mut Document) -> Result<(), PatchError> {
        match self.exact.as_ref().and_then(|exact| exact.applied_to(doc).ok()) {
            Some(result) => apply::check_digest(self, &result).map(|()| *doc = result),
            None => apply::apply(self, doc).map(drop),
        }
    }

    /// Applies the patch set if its versions fit the document [CB-9.1].
    pub fn apply_checked(&self, doc: &mut Document) -> Result<(), PatchError> {
        self.check_version(doc)?;
        self.apply(doc)
    }

    /// Whether the patch set starts from the document's version [CB-9.1].
    pub fn check_version(&self, doc: &Document) -> Result<(), PatchError> {
        apply::check_version(self, doc)
    }

    /// The text that `crm_shadow --diff` and logs show [CB-11].
    pub fn display(&self) -> String {
        display::display(self)
    }
}

/// Compares two documents as Pacemaker does [CB-8]. Linear in the documents.
///
/// `None` if nothing differs but the name of the root or the case of comments. Otherwise the result turns `old` into
/// `new`. So does its [written form](Patch::write), but [Pacemaker's](Patch::write_for_pacemaker) cannot name text or
/// tell siblings without ids apart.
pub fn diff(old: &Document, new: &Document, ordered: Ordered) -> Option<Patch> {
    let mut changes = Changes::new();
    compare(old, old.root(), new, new.root(), ordered, &mut changes);
    let patch = changes.patch(&versions(old), new)?;
    let exact = ambiguity::is_ambiguous(old, new, &changes).then(|| Box::new(exact::diff(old, new)));
    Some(Patch { exact, ..patch })
}

/// As [`diff`], for a patch set that only tells clients what has changed.
pub(crate) fn patch_set(old: &Document, new: &Document, ordered: Ordered) -> Option<Patch> {
    let mut changes = Changes::new();
    compare(old, old.root(), new, new.root(), ordered, &mut changes);
    changes.patch(&versions(old), new)
}

/// Compares two documents as if the new one had the version of the old one; the result has no versions [CB-8.5].
pub fn diff_without_version(old: &Document, new: &Document, ordered: Ordered) -> Option<Patch> {
    let mut new = new.clone();
    let root = new.root();
    for name in VERSION_ATTRIBUTES {
        if let Some(value) = old.attr(old.root(), name) {
            new.set_attr(root, name, value);
        }
    }
    let mut patch = diff(old, &new, ordered)?;
    if let Some(version) = patch.doc.child(patch.doc.root(), "version") {
        patch.doc.remove(version);
    }
    Some(patch)
}

/// The version attributes of a document as text; in patch sets a missing one is written as `1` [CB-8.1].
pub(crate) fn versions(doc: &Document) -> [String; 3] {
    version_texts(doc).map(str::to_owned)
}

fn version_texts(doc: &Document) -> [&str; 3] {
    VERSION_ATTRIBUTES.map(|name| doc.attr(doc.root(), name).unwrap_or("1"))
}
