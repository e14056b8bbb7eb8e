//! Exact differences between any two documents.
//!
//! Format 1 is an element `difference` with the digests of both documents, and one child for each edit. An edit names
//! nodes by their number in the old document, counted in document order; its `path` is for people. Another meaning of
//! any of this needs another number in `format`.

use core::fmt;
use core::str::FromStr;

use super::address::Addresses;
use super::pairing::{Hashed, in_order, pair, staying};
use super::{Operation, PatchError, digest};
use crate::xml::{Document, Limits, XmlNode};

const FORMAT: &str = "1";
const OPERATIONS: [Operation; 4] = [Operation::Create, Operation::Modify, Operation::Delete, Operation::Move];

/// An exact difference between two documents, created by [`diff`](crate::diff).
///
/// To send or store it, write it with `to_string` and read it with `parse`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diff {
    doc: Document,
}

/// One edit of a [`Diff`]. It is displayed as `modify /site/server[2]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Edit<'a> {
    /// What happens to the node.
    pub operation: Operation,
    /// An XPath that selects the node: in the new document if it is created, otherwise in the old one.
    pub path: &'a str,
}

/// Compares any two documents. The result turns `old` into `new`, with all text, comments and order, and refuses every
/// other document.
///
/// The time is about linear in the documents. For Pacemaker's patch sets, see [`patch::diff`](super::diff).
///
/// ```
/// use cib_core::{Diff, Document, diff};
///
/// let old: Document = "<site><motd>hello</motd><server/><server/></site>".parse()?;
/// let new: Document = "<site><motd>hello</motd><server/><server port='80'/></site>".parse()?;
/// let received: Diff = diff(&old, &new).to_string().parse()?;
/// assert_eq!(received.edits().next().unwrap().to_string(), "modify /site/server[2]");
///
/// let mut copy = old.clone();
/// received.apply(&mut copy)?;
/// assert_eq!(copy, new);
/// assert!(received.apply(&mut copy).is_err(), "it is not the old document any more");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn diff(old: &Document, new: &Document) -> Diff {
    let (old, new) = (old.with_joined_text(), new.with_joined_text());
    let mut comparison = Comparison::new(&old, &new);
    while let Some((o, n)) = comparison.open.pop() {
        if !old.same_node(o, &new, n) {
            let edit = comparison.edit_old(Operation::Modify, o, None);
            comparison.edits.copy_bare(edit, &new, n);
        }
        comparison.children(o, n);
    }
    Diff { doc: comparison.edits }
}

impl Diff {
    /// Whether the two documents are equal.
    pub fn is_empty(&self) -> bool {
        self.edits().next().is_none()
    }

    /// What differs, from the root downwards.
    pub fn edits(&self) -> impl Iterator<Item = Edit<'_>> {
        self.doc.children(self.doc.root()).filter_map(|entry| self.edit(entry))
    }

    /// Turns the old document into the new one. Linear in the document.
    ///
    /// # Errors
    /// [`PatchError::OtherSource`] unless `doc` equals the old document ([`merge`](crate::merge) joins changes that
    /// were made apart); other errors if the difference was damaged on its way. After an error the document is as
    /// before.
    pub fn apply(&self, doc: &mut Document) -> Result<(), PatchError> {
        *doc = self.applied_to(doc)?;
        Ok(())
    }

    pub(super) fn applied_to(&self, doc: &Document) -> Result<Document, PatchError> {
        let stated = |name| self.doc.attr(self.doc.root(), name).unwrap_or_default();
        let mut result = doc.with_joined_text().into_owned();
        if digest::exact(&result) != stated("from") {
            return Err(PatchError::OtherSource);
        }
        let nodes = in_order(&result);
        for entry in self.doc.children(self.doc.root()) {
            let path = self.doc.attr(entry, "path").unwrap_or_default();
            self.apply_edit(entry, &nodes, &mut result).ok_or_else(|| PatchError::Incomplete(path.into()))?;
        }
        let found = digest::exact(&result);
        if found == stated("to") {
            Ok(result)
        } else {
            Err(PatchError::Digest { expected: stated("to").into(), found })
        }
    }

    fn edit(&self, entry: XmlNode) -> Option<Edit<'_>> {
        let operation = OPERATIONS.into_iter().find(|&operation| word(operation) == self.doc.name(entry))?;
        Some(Edit { operation, path: self.doc.attr(entry, "path")? })
    }

    /// Applies one edit; `None` if it is invalid.
    fn apply_edit(&self, entry: XmlNode, nodes: &[XmlNode], doc: &mut Document) -> Option<()> {
        let node = |name| {
            let number: usize = self.doc.attr(entry, name)?.parse().ok()?;
            nodes.get(number).copied().filter(|&n| doc.is_alive(n))
        };
        let (n, content) = (node("node")?, self.doc.first_node(entry));
        let before = |parent| node("before").filter(|&sibling| doc.parent(sibling) == Some(parent));
        match self.edit(entry)?.operation {
            Operation::Create => {
                doc.copy_before(doc.is_element(n).then_some(n)?, before(n), &self.doc, content?);
            }
            Operation::Delete => doc.remove(doc.parent(n).and(Some(n))?),
            Operation::Move => {
                let parent = doc.parent(n)?;
                doc.relocate(n, parent, before(parent));
            }
            Operation::Modify if doc.is_element(n) => {
                let tag = content.filter(|&tag| self.doc.is_element(tag))?;
                doc.rename(n, self.doc.name(tag));
                doc.clear_attrs(n);
                self.doc.attrs(tag).for_each(|(name, value)| doc.set_attr(n, name, value));
            }
            Operation::Modify => {
                doc.copy_before(doc.parent(n)?, Some(n), &self.doc, content?);
                doc.remove(n);
            }
        }
        Some(())
    }
}

fn word(operation: Operation) -> &'static str {
    match operation {
        Operation::Create => "create",
        Operation::Modify => "modify",
        Operation::Delete => "delete",
        Operation::Move => "move",
    }
}

impl fmt::Display for Edit<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", word(self.operation), self.path)
    }
}

impl fmt::Display for Diff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.doc.fmt(f)
    }
}

impl FromStr for Diff {
    type Err = PatchError;

    fn from_str(text: &str) -> Result<Diff, PatchError> {
        // What is created below the root stands one level deeper here.
        let limits = Limits::default().with_depth(Limits::default().depth + 1);
        let doc = Document::parse_with(text, &limits)?;
        match (doc.name(doc.root()), doc.attr(doc.root(), "format").unwrap_or_default()) {
            ("difference", FORMAT) => Ok(Diff { doc }),
            (name, format) => Err(PatchError::Format(format!("{name} {format}"))),
        }
    }
}

struct Comparison<'a> {
    old: Hashed<'a>,
    new: Hashed<'a>,
    old_paths: Addresses<'a>,
    new_paths: Addresses<'a>,
    /// The number of each old node in document order.
    numbers: Vec<usize>,
    /// Partners that differ and are still to be compared, the next one last.
    open: Vec<(XmlNode, XmlNode)>,
    edits: Document,
}

impl<'a> Comparison<'a> {
    fn new(old: &'a Document, new: &'a Document) -> Self {
        let mut edits = Document::new("difference");
        for (name, value) in [("format", FORMAT), ("from", &digest::exact(old)), ("to", &digest::exact(new))] {
            edits.set_attr(edits.root(), name, value);
        }
        let mut numbers = vec![0; old.table_len()];
        in_order(old).into_iter().enumerate().for_each(|(number, n)| numbers[n.index()] = number);
        Comparison {
            old: Hashed::new(old),
            new: Hashed::new(new),
            old_paths: Addresses::new(old),
            new_paths: Addresses::new(new),
            numbers,
            open: vec![(old.root(), new.root())],
            edits,
        }
    }

    /// Writes what is created, moved and deleted directly below a pair of partners.
    fn children(&mut self, o: XmlNode, n: XmlNode) {
        let (before, after): (Vec<_>, Vec<_>) = (self.old.doc.nodes(o).collect(), self.new.doc.nodes(n).collect());
        let origins = pair(&self.old, &before, &self.new, &after);
        let stays = staying(&origins);
        let partner = |at: usize| origins[at].map(|origin| before[origin]);
        let mut anchors = (0..after.len()).filter(|&at| stays[at]).filter_map(partner);
        let mut anchor = anchors.next();
        for (at, &child) in after.iter().enumerate() {
            if stays[at] {
                anchor = anchors.next();
            } else if let Some(moved) = partner(at) {
                self.edit_old(Operation::Move, moved, anchor);
            } else {
                let path = self.new_paths.of(child);
                let edit = self.edit(Operation::Create, &path, o, anchor);
                self.edits.copy(edit, self.new.doc, child);
            }
        }
        let mut gone: Vec<_> = before.iter().copied().map(Some).collect();
        origins.iter().flatten().for_each(|&origin| gone[origin] = None);
        for child in gone.into_iter().flatten() {
            self.edit_old(Operation::Delete, child, None);
        }
        let partners = (0..after.len()).rev().filter_map(|at| Some((partner(at)?, after[at])));
        self.open.extend(partners.filter(|&(o, n)| !self.old.same(o, &self.new, n)));
    }

    fn edit_old(&mut self, operation: Operation, node: XmlNode, before: Option<XmlNode>) -> XmlNode {
        let path = self.old_paths.of(node);
        self.edit(operation, &path, node, before)
    }

    fn edit(&mut self, operation: Operation, path: &str, node: XmlNode, before: Option<XmlNode>) -> XmlNode {
        let edit = self.edits.append_with(self.edits.root(), word(operation), &[("path", path)]);
        for (name, n) in ["node", "before"].into_iter().zip(core::iter::once(node).chain(before)) {
            self.edits.set_attr(edit, name, &self.numbers[n.index()].to_string());
        }
        edit
    }
}
