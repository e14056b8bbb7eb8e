//! XML output: the content of the text report as elements with attributes.
//!
//! Sections with the same content in both forms write both at once, through [`Report::open_as`](super::Report::open_as)
//! and [`Report::tell`](super::Report::tell). This module has the sections that differ: text summarises nodes and
//! resources, while elements show each of them in full; and where text names a constraint, elements name its rule.

mod nodes;
mod resources;

pub(super) use nodes::nodes;
pub(super) use resources::{resource, resources};

use crate::scheduler::model::{Document, Element};
use std::fmt::Display;

/// The document that is being written.
#[derive(Clone, Debug)]
pub(super) struct Tree {
    document: Document,
    /// The elements that are open, the root first.
    open: Vec<Element>,
}

impl Tree {
    pub(super) fn new(root: &str) -> Self {
        let document = Document::new(root);
        Self { open: vec![document.root()], document }
    }

    /// The document, which may have open elements.
    pub(super) fn document(&self) -> &Document {
        &self.document
    }

    fn parent(&self) -> Element {
        self.open.last().copied().unwrap_or_else(|| self.document.root())
    }

    /// Adds an element without children.
    pub(super) fn leaf(&mut self, name: &str) -> Attributes<'_> {
        let element = self.document.append(self.parent(), name);
        Attributes(Some((&mut self.document, element)))
    }

    /// Opens an element for the following ones, until it is closed.
    pub(super) fn open(&mut self, name: &str) -> Attributes<'_> {
        let element = self.document.append(self.parent(), name);
        self.open.push(element);
        Attributes(Some((&mut self.document, element)))
    }

    /// Opens a list that has no element of its own: its content goes into the surrounding element.
    pub(super) fn open_nameless(&mut self) {
        self.open.push(self.parent());
    }

    pub(super) fn close(&mut self) {
        if self.open.len() > 1 {
            self.open.pop();
        }
    }
}

/// Sets attributes of an element that was just added. Has no effect in a text report.
#[derive(Debug)]
pub struct Attributes<'a>(pub(super) Option<(&'a mut Document, Element)>);

impl Attributes<'_> {
    /// Adds an attribute.
    pub fn with(mut self, name: &str, value: impl Display) -> Self {
        if let Some((document, element)) = &mut self.0 {
            document.set_attr(*element, name, &value.to_string());
        }
        self
    }

    /// Adds child elements, each with a text.
    pub fn holding<'t>(mut self, texts: impl Iterator<Item = (&'t str, &'t str)>) -> Self {
        if let Some((document, element)) = &mut self.0 {
            for (name, text) in texts {
                let child = document.append(*element, name);
                document.append_text(child, text);
            }
        }
        self
    }

    /// Adds an attribute if it has a value.
    pub fn maybe(self, name: &str, value: Option<impl Display>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }
}
