//! Exact differences between any two documents.
//!
//! Format 1 is an element `difference` with the digests of both documents, and one child for each edit. An edit names
//! nodes by their number in the old document, counted in document order; its `path` is for people. Another meaning of
//! any of this needs another number in `format`.
//!
//! The attributes with `undo-` say the same for the way back, with the numbers of the new document. A deletion contains
//! what it deletes, and a modification has the old node in an element `old` after the new one. Applying needs none of
//! these, so readers that do not know them ignore them, and differences without them still apply.

use core::fmt;
use core::str::FromStr;

use super::address::Addresses;
use super::edit::Edit;
use super::pairing::{Hashed, in_order, pair, staying};
use super::{Operation, PatchError, digest};
use crate::xml::{Document, Limits, XmlNode};

const FORMAT: &str = "1";
pub(super) const ROOT: &str = "difference";
/// The attributes that say where an edit happens, and where its inverse does. `undo-path` is left out if it is `path`.
const PLACE: [&str; 3] = ["path", "node", "before"];
const UNDO_PLACE: [&str; 3] = ["undo-path", "undo-node", "undo-before"];

/// An exact difference between two documents, created by [`diff`](crate::diff).
///
/// To send or store it, write it with `to_string` and read it with `parse`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diff {
    doc: Document,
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
/// let edit = received.edits().next().unwrap();
/// assert_eq!(edit.to_string(), "modify /site/server[2]");
/// assert_eq!((edit.old.unwrap(), edit.new.unwrap()), ("<server/>".into(), r#"<server port="80"/>"#.into()));
///
/// let mut copy = old.clone();
/// received.apply(&mut copy)?;
/// assert_eq!(copy, new);
/// assert!(received.apply(&mut copy).is_err(), "it is not the old document any more");
/// received.invert()?.apply(&mut copy)?;
/// assert_eq!(copy, old);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn diff(old: &Document, new: &Document) -> Diff {
    let (old, new) = (old.with_joined_text(), new.with_joined_text());
    let mut comparison = Comparison::new(&old, &new);
    while let Some((o, n)) = comparison.open.pop() {
        if !old.same_node(o, &new, n) {
            let places = (comparison.old_places.of(o, None), comparison.new_places.of(n, None));
            let edit = comparison.edit(Operation::Modify, places);
            write_modification(&mut comparison.edits, edit, (&old, o), (&new, n));
        }
        comparison.children(o, n);
    }
    Diff { doc: comparison.edits }
}

impl Diff {
    /// Whether the two documents are equal.
    pub fn is_empty(&self) -> bool {
        self.doc.children(self.doc.root()).all(|entry| self.operation(entry).is_none())
    }

    /// What differs, with the old and new values, from the root downwards.
    pub fn edits(&self) -> impl Iterator<Item = Edit<'_>> {
        self.doc.children(self.doc.root()).filter_map(|entry| {
            let operation = self.operation(entry)?;
            Some(Edit::new(operation, self.doc.attr(entry, "path")?, &self.doc, self.values(entry, operation)))
        })
    }

    /// The difference that turns the new document back into the old one. The time is about linear in the difference.
    ///
    /// # Errors
    /// [`PatchError::NoOldValue`] for a difference that 0.6.0 or earlier has written; [`PatchError::Incomplete`] if it
    /// was damaged on its way.
    pub fn invert(&self) -> Result<Diff, PatchError> {
        let doc = &self.doc;
        let stated = |name| doc.attr(doc.root(), name).unwrap_or_default();
        let mut inverse = without_edits(stated("to"), stated("from"));
        let mut entries: Vec<_> = doc.children(doc.root()).collect();
        // Siblings must return in their old order. A text that is replaced can serve as their anchor only until then.
        entries.sort_by_cached_key(|&entry| {
            let is_text = doc.first_node(entry).is_some_and(|n| !doc.is_element(n));
            let number = doc.attr(entry, "node").and_then(|number| number.parse::<usize>().ok());
            (is_text && self.operation(entry) == Some(Operation::Modify), number)
        });
        for entry in entries {
            let path = || doc.attr(entry, "path").unwrap_or_default().to_owned();
            doc.attr(entry, "undo-node").ok_or_else(|| PatchError::NoOldValue(path()))?;
            self.invert_edit(entry, &mut inverse).ok_or_else(|| PatchError::Incomplete(path()))?;
        }
        Ok(Diff { doc: inverse })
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

    pub(super) fn from_document(doc: Document) -> Result<Diff, PatchError> {
        match (doc.name(doc.root()), doc.attr(doc.root(), "format").unwrap_or_default()) {
            (ROOT, FORMAT) => Ok(Diff { doc }),
            (name, format) => Err(PatchError::Format(format!("{name} {format}"))),
        }
    }

    pub(super) fn document(&self) -> &Document {
        &self.doc
    }

    fn operation(&self, entry: XmlNode) -> Option<Operation> {
        self.doc.attr(entry, "path").and(Operation::named(self.doc.name(entry)))
    }

    /// The old and the new node that an edit contains.
    fn values(&self, entry: XmlNode, operation: Operation) -> [Option<XmlNode>; 2] {
        let (doc, first) = (&self.doc, self.doc.first_node(entry));
        match operation {
            Operation::Create => [None, first],
            Operation::Delete => [first, None],
            Operation::Modify => [first.and_then(|new| doc.first_node(doc.next_node(new)?)), first],
            Operation::Move => [None, None],
        }
    }

    /// Appends the inverse of one edit; `None` if it is invalid.
    fn invert_edit(&self, entry: XmlNode, inverse: &mut Document) -> Option<()> {
        let (doc, operation) = (&self.doc, self.operation(entry)?);
        let [place, mut undo] = [PLACE, UNDO_PLACE].map(|names| names.map(|name| doc.attr(entry, name)));
        undo[0] = undo[0].or(place[0]);
        let [old, new] = self.values(entry, operation);
        let opposite = match operation {
            Operation::Create => Operation::Delete,
            Operation::Delete => Operation::Create,
            Operation::Modify | Operation::Move => operation,
        };
        let edit = write_edit(inverse, opposite, undo, place);
        match operation {
            Operation::Create | Operation::Delete => _ = inverse.copy(edit, doc, old.or(new)?),
            Operation::Modify => write_modification(inverse, edit, (doc, new?), (doc, old?)),
            Operation::Move => {}
        }
        Some(())
    }

    /// Applies one edit; `None` if it is invalid.
    fn apply_edit(&self, entry: XmlNode, nodes: &[XmlNode], doc: &mut Document) -> Option<()> {
        let node = |name| {
            let number: usize = self.doc.attr(entry, name)?.parse().ok()?;
            nodes.get(number).copied().filter(|&n| doc.is_alive(n))
        };
        let (n, content) = (node("node")?, self.doc.first_node(entry));
        let before = |parent| node("before").filter(|&sibling| doc.parent(sibling) == Some(parent));
        match self.operation(entry)? {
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
        Diff::from_document(Document::parse_with(text, &limits)?)
    }
}

/// A difference between documents with these digests, to which the edits are still to be added.
fn without_edits(from: &str, to: &str) -> Document {
    let mut edits = Document::new(ROOT);
    for (name, value) in [("format", FORMAT), ("from", from), ("to", to)] {
        edits.set_attr(edits.root(), name, value);
    }
    edits
}

/// Appends an edit without its content. The values are those of [`PLACE`] and [`UNDO_PLACE`].
fn write_edit(
    edits: &mut Document,
    operation: Operation,
    place: [Option<&str>; 3],
    mut undo: [Option<&str>; 3],
) -> XmlNode {
    let edit = edits.append(edits.root(), operation.word());
    undo[0].take_if(|path| Some(*path) == place[0]);
    for (name, value) in PLACE.into_iter().zip(place).chain(UNDO_PLACE.into_iter().zip(undo)) {
        value.into_iter().for_each(|value| edits.set_attr(edit, name, value));
    }
    edit
}

fn write_modification(edits: &mut Document, edit: XmlNode, old: (&Document, XmlNode), new: (&Document, XmlNode)) {
    edits.copy_bare(edit, new.0, new.1);
    let wrapper = edits.append(edit, "old");
    edits.copy_bare(wrapper, old.0, old.1);
}

/// The values of [`PLACE`].
type Place = [Option<String>; 3];

/// Names the nodes of one document.
struct Places<'a> {
    paths: Addresses<'a>,
    /// The number of each node in document order.
    numbers: Vec<usize>,
}

impl<'a> Places<'a> {
    fn new(doc: &'a Document) -> Self {
        let mut numbers = vec![0; doc.table_len()];
        in_order(doc).into_iter().enumerate().for_each(|(number, n)| numbers[n.index()] = number);
        Places { paths: Addresses::new(doc), numbers }
    }

    /// The place of an edit that changes `node`, or moves it before a sibling.
    fn of(&mut self, node: XmlNode, before: Option<XmlNode>) -> Place {
        [Some(self.paths.of(node)), self.number(Some(node)), self.number(before)]
    }

    /// The place of an edit that inserts into `parent` what `removal` removes from the other document.
    fn gap(&self, parent: XmlNode, before: Option<XmlNode>, removal: &Place) -> Place {
        [removal[0].clone(), self.number(Some(parent)), self.number(before)]
    }

    fn number(&self, n: Option<XmlNode>) -> Option<String> {
        n.map(|n| self.numbers[n.index()].to_string())
    }
}

struct Comparison<'a> {
    old: Hashed<'a>,
    new: Hashed<'a>,
    old_places: Places<'a>,
    new_places: Places<'a>,
    /// Partners that differ and are still to be compared, the next one last.
    open: Vec<(XmlNode, XmlNode)>,
    edits: Document,
}

impl<'a> Comparison<'a> {
    fn new(old: &'a Document, new: &'a Document) -> Self {
        Comparison {
            old: Hashed::new(old),
            new: Hashed::new(new),
            old_places: Places::new(old),
            new_places: Places::new(new),
            open: vec![(old.root(), new.root())],
            edits: without_edits(&digest::exact(old), &digest::exact(new)),
        }
    }

    /// Writes what is created, moved and deleted directly below a pair of partners.
    fn children(&mut self, o: XmlNode, n: XmlNode) {
        let (before, after): (Vec<_>, Vec<_>) = (self.old.doc.nodes(o).collect(), self.new.doc.nodes(n).collect());
        let origins = pair(&self.old, &before, &self.new, &after);
        let stays = staying(&origins);
        // The children that stay, by their old and their new position. The others go before the next of these.
        let anchors: Vec<_> =
            (0..after.len()).filter(|&at| stays[at]).filter_map(|at| Some((origins[at]?, at))).collect();
        let old_anchor = |at| anchors.get(anchors.partition_point(|it| it.1 < at)).map(|it| before[it.0]);
        let new_anchor = |origin| anchors.get(anchors.partition_point(|it| it.0 < origin)).map(|it| after[it.1]);
        for (at, &child) in after.iter().enumerate().filter(|&(at, _)| !stays[at]) {
            if let Some(origin) = origins[at] {
                let place = self.old_places.of(before[origin], old_anchor(at));
                let undo = self.new_places.of(child, new_anchor(origin));
                self.edit(Operation::Move, (place, undo));
            } else {
                let undo = self.new_places.of(child, None);
                let edit = self.edit(Operation::Create, (self.old_places.gap(o, old_anchor(at), &undo), undo));
                self.edits.copy(edit, self.new.doc, child);
            }
        }
        let mut is_gone = vec![true; before.len()];
        origins.iter().flatten().for_each(|&origin| is_gone[origin] = false);
        for (origin, &child) in before.iter().enumerate().filter(|&(origin, _)| is_gone[origin]) {
            let place = self.old_places.of(child, None);
            let undo = self.new_places.gap(n, new_anchor(origin), &place);
            let edit = self.edit(Operation::Delete, (place, undo));
            self.edits.copy(edit, self.old.doc, child);
        }
        let partners = (0..after.len()).rev().filter_map(|at| Some((before[origins[at]?], after[at])));
        self.open.extend(partners.filter(|&(o, n)| !self.old.same(o, &self.new, n)));
    }

    fn edit(&mut self, operation: Operation, (place, undo): (Place, Place)) -> XmlNode {
        let [place, undo] = [&place, &undo].map(|values| values.each_ref().map(Option::as_deref));
        write_edit(&mut self.edits, operation, place, undo)
    }
}
