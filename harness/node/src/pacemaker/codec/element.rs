//! Reading and making the XML elements that messages consist of.

use super::Unreadable;
use cib_core::xml::{Document, XmlNode, storable};
use std::fmt::Display;
use std::str::FromStr;

/// An element of a message that has arrived.
#[derive(Clone, Copy)]
pub struct Element<'d> {
    pub doc: &'d Document,
    pub node: XmlNode,
}

impl<'d> Element<'d> {
    pub fn root(doc: &'d Document) -> Self {
        Element { doc, node: doc.root() }
    }

    pub fn name(self) -> &'d str {
        self.doc.name(self.node)
    }

    pub fn attr(self, name: &str) -> Option<&'d str> {
        self.doc.attr(self.node, name)
    }

    pub fn owned(self, name: &str) -> Option<String> {
        self.attr(name).map(str::to_owned)
    }

    /// A required attribute.
    pub fn text(self, name: &'static str) -> Result<String, Unreadable> {
        self.owned(name).ok_or(Unreadable::Lacks(name))
    }

    pub fn number<T: FromStr>(self, name: &'static str) -> Result<T, Unreadable> {
        self.attr(name).and_then(|text| text.trim().parse().ok()).ok_or(Unreadable::Lacks(name))
    }

    pub fn is(self, name: &str) -> bool {
        cib_core::rules::is_true(self.attr(name))
    }

    pub fn children(self) -> impl Iterator<Item = Element<'d>> {
        self.doc.children(self.node).map(move |node| Element { node, ..self })
    }

    pub fn child(self, name: &str) -> Option<Element<'d>> {
        self.children().find(|child| child.name() == name)
    }

    /// The element that the child of this name wraps.
    pub fn payload(self, wrapper: &'static str) -> Result<Element<'d>, Unreadable> {
        self.child(wrapper).and_then(|wrapper| wrapper.children().next()).ok_or(Unreadable::Lacks(wrapper))
    }

    /// The first element of this name, at any depth.
    pub fn find(self, name: &'static str) -> Result<Element<'d>, Unreadable> {
        let found = self.doc.descendants(self.node).find(|&node| self.doc.name(node) == name);
        found.map(|node| Element { node, ..self }).ok_or(Unreadable::Lacks(name))
    }
}

/// A builder for an element of an outgoing message.
pub struct Draft(pub Document);

impl Draft {
    pub fn new(name: &str) -> Draft {
        Draft(Document::new(name))
    }

    /// Sets an attribute. Characters that XML cannot hold are replaced.
    pub fn with(mut self, name: &str, value: impl Display) -> Draft {
        self.0.set_attr(self.0.root(), name, &storable(&value.to_string()));
        self
    }

    pub fn maybe(self, name: &str, value: Option<impl Display>) -> Draft {
        value.into_iter().fold(self, |draft, value| draft.with(name, value))
    }

    pub fn child(self, child: Draft) -> Draft {
        self.holding(&child.0)
    }

    pub fn children(self, children: impl IntoIterator<Item = Draft>) -> Draft {
        children.into_iter().fold(self, Draft::child)
    }

    pub fn holding(mut self, child: &Document) -> Draft {
        self.0.copy(self.0.root(), child, child.root());
        self
    }

    /// Adds a child named `wrapper` around the payload.
    pub fn payload(mut self, wrapper: &str, payload: &Document) -> Draft {
        let wrapper = self.0.append(self.0.root(), wrapper);
        self.0.copy(wrapper, payload, payload.root());
        self
    }

    /// An element with all attributes of a document's root.
    pub fn of_root(name: &str, doc: &Document) -> Draft {
        doc.attrs(doc.root()).fold(Draft::new(name), |draft, (name, value)| draft.with(name, value))
    }
}
