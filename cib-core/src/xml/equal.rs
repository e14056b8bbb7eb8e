//! When two documents are the same.

use std::borrow::Cow;

use super::document::{Document, Kind, XmlNode};
use super::names::Name;

/// Documents are equal if they are written the same: elements, attributes, text and comments, all in the same order.
impl PartialEq for Document {
    fn eq(&self, other: &Document) -> bool {
        let (this, other) = (self.with_joined_text(), other.with_joined_text());
        this.same_tree(this.root(), &other, other.root())
    }
}

impl Eq for Document {}

impl Document {
    /// Whether `n` and `m` of `other` are equal, with everything below them.
    pub(crate) fn same_tree(&self, n: XmlNode, other: &Document, m: XmlNode) -> bool {
        let same = |n, m| self.same_node(n, other, m) && self.has_nodes(n) == other.has_nodes(m);
        let mut below = self.descendant_nodes(n).zip(other.descendant_nodes(m));
        same(n, m) && below.all(|(n, m)| same(n, m) && self.next_node(n).is_some() == other.next_node(m).is_some())
    }

    /// Whether `n` and `m` of `other` are equal, whatever is below them.
    pub(crate) fn same_node(&self, n: XmlNode, other: &Document, m: XmlNode) -> bool {
        self.name(n) == other.name(m)
            && if self.is_element(n) { self.attrs(n).eq(other.attrs(m)) } else { self.text(n) == other.text(m) }
    }

    /// Whether any node may be text. Much faster than a walk.
    pub(super) fn may_have_text(&self) -> bool {
        self.nodes.iter().any(|node| node.name == Name::TEXT)
    }

    /// The document as it would be read again: changes can leave texts that are empty or adjacent, the parser never
    /// does.
    pub(crate) fn with_joined_text(&self) -> Cow<'_, Document> {
        let mut joined = Cow::Borrowed(self);
        if !self.may_have_text() {
            return joined;
        }
        let is_text = |n: &XmlNode| self.kind(*n) == Kind::Text;
        let begins_run = |n: &XmlNode| is_text(n) && self.previous_node(*n).filter(is_text).is_none();
        for first in self.descendant_nodes(self.root()).filter(begins_run) {
            let run = || core::iter::successors(Some(first), |&n| self.next_node(n).filter(is_text));
            let loose = run().count() > 1 || self.text(first) == Some("");
            let Some(parent) = self.parent(first).filter(|_| loose) else { continue };
            let (doc, text) = (joined.to_mut(), run().filter_map(|n| self.text(n)).collect::<String>());
            if !text.is_empty() {
                let whole = doc.append_text(parent, &text);
                doc.relocate(whole, parent, Some(first));
            }
            run().for_each(|n| doc.remove(n));
        }
        joined
    }
}
