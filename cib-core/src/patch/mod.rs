//! Pacemaker's patch sets (format 2) and digests [CB-8 … CB-11].
//!
//! They are made for CIBs, whose elements have ids and no text. Unless you talk to Pacemaker or its tools, use
//! [`crate::diff`], which is exact for any XML.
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
mod compare;
pub(crate) mod conflict;
pub mod digest;
mod display;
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
    /// The exact difference, where [`diff`] found changes that the patch set may get wrong. It is never written.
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
    /// Makes a patch set of a document. Errors in it show when it is applied.
    pub fn from_document(doc: Document) -> Patch {
        Patch { doc, exact: None }
    }

    /// The patch set as a document.
    pub fn document(&self) -> &Document {
        &self.doc
    }

    /// The patch set in pretty form.
    pub fn write(&self) -> String {
        self.doc.write_node(self.doc.root(), Style::Pretty)
    }

    /// The entries, in order.
    pub fn changes(&self) -> impl Iterator<Item = Change<'_>> {
        let root = self.doc.root();
        self.doc.children(root).filter_map(|node| {
            let operation = match self.doc.attr(node, "operation")? {
                "create" => Some(Operation::Create),
                "modify" => Some(Operation::Modify),
                "delete" => Some(Operation::Delete),
                "move" => Some(Operation::Move),
                _ => None,
            };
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
/// `new`. Its written form is Pacemaker's, which cannot name text or tell siblings without ids apart: to send or store
/// changes of such documents, use [`crate::diff`].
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
