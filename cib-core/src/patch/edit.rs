//! One edit of an exact difference, as its reader sees it.

use core::fmt;
use std::collections::BTreeMap;

use super::Operation;
use crate::xml::{Document, Style, XmlNode};

/// One edit of a [`Diff`](crate::Diff). It is displayed as `modify /site/server[2]`.
///
/// Its values are the content of a text or comment, or the XML of an element: the whole of one that is created or
/// deleted, and only the tag of one that is modified. A move has none.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Edit<'a> {
    /// What happens to the node.
    pub operation: Operation,
    /// An XPath that selects the node: in the new document if it is created, otherwise in the old one.
    pub path: &'a str,
    /// The value before. A difference that 0.6.0 or earlier has written has none.
    pub old: Option<String>,
    /// The value after.
    pub new: Option<String>,
    /// The attributes of a modified element whose values differ, by name. Empty if the old values are not known.
    pub attributes: Vec<AttributeEdit<'a>>,
}

/// An attribute that is added, changed or removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AttributeEdit<'a> {
    /// The attribute's name.
    pub name: &'a str,
    /// Its value before; `None` if it is added.
    pub old: Option<&'a str>,
    /// Its value after; `None` if it is removed.
    pub new: Option<&'a str>,
}

impl<'a> Edit<'a> {
    /// An edit whose old and new values are nodes of `doc`.
    pub(super) fn new(operation: Operation, path: &'a str, doc: &'a Document, values: [Option<XmlNode>; 2]) -> Self {
        let mut attributes = BTreeMap::new();
        if let [Some(old), Some(new)] = values {
            attributes
                .extend(doc.attrs(old).map(|(name, old)| (name, AttributeEdit { name, old: Some(old), new: None })));
            for (name, new) in doc.attrs(new) {
                attributes.entry(name).or_insert(AttributeEdit { name, old: None, new: None }).new = Some(new);
            }
        }
        let attributes = attributes.into_values().filter(|attribute| attribute.old != attribute.new).collect();
        let [old, new] = values.map(|value| value.map(|n| content(doc, n)));
        Edit { operation, path, old, new, attributes }
    }
}

impl fmt::Display for Edit<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.operation.word(), self.path)
    }
}

/// The XML of an element, or the content of another node.
pub(super) fn content(doc: &Document, n: XmlNode) -> String {
    if doc.is_element(n) { doc.write_node(n, Style::CompactText) } else { doc.text(n).unwrap_or_default().into() }
}
