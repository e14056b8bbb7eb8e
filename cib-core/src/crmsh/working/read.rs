//! Reads a CIB into the working copy [SH-1.3].

use std::collections::BTreeMap;

use super::Configuration;
use crate::crmsh::comment;
use crate::crmsh::keyword::Keyword;
use crate::xml::{Document, Kind, XmlNode};

/// Attributes that state a default: element, attribute, value.
const DEFAULTS: [(&str, &str, &str); 5] = [
    ("node", "type", "normal"),
    ("resource_set", "sequential", "true"),
    ("resource_set", "require-all", "true"),
    ("rule", "boolean-op", "and"),
    ("expression", "type", "string"),
];

/// Elements with an id that state a default, as (element, id, attribute, value).
pub(super) fn stated_defaults(
    cib: &Document,
    below: XmlNode,
) -> BTreeMap<(String, String), Vec<(&'static str, &'static str)>> {
    let mut stated: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for node in cib.descendants(below) {
        // The default type of an expression is not kept.
        for (element, attribute, value) in DEFAULTS.into_iter().filter(|(element, ..)| *element != "expression") {
            if cib.name(node) == element
                && cib.attr(node, attribute) == Some(value)
                && let Some(id) = cib.id(node)
            {
                stated.entry((element.to_owned(), id.to_owned())).or_default().push((attribute, value));
            }
        }
    }
    stated
}

/// Puts back the defaults that elements stated before, because a commit must not touch unchanged objects [SH-10].
pub(super) fn restate_defaults(
    cib: &mut Document,
    below: XmlNode,
    stated: &BTreeMap<(String, String), Vec<(&'static str, &'static str)>>,
) {
    if stated.is_empty() {
        return;
    }
    let nodes: Vec<XmlNode> = cib.descendants(below).collect();
    for node in nodes {
        let Some(id) = cib.id(node) else { continue };
        let Some(attributes) = stated.get(&(cib.name(node).to_owned(), id.to_owned())) else { continue };
        for (attribute, value) in attributes {
            if cib.attr(node, attribute).is_none() {
                cib.set_attr(node, attribute, value);
            }
        }
    }
}

impl Configuration<'_> {
    /// Reads the configuration of `cib`, and drops all changes.
    pub fn read(&mut self, cib: &Document) {
        self.doc = cib.clone();
        self.changed.clear();
        self.only_xml.clear();
        self.taken.clear();
        let root = self.doc.root();
        let status: Vec<XmlNode> = self.doc.children_named(root, "status").collect();
        for node in status {
            self.doc.remove(node);
        }
        self.doc.drop_text();
        self.drop_defaults();
        self.members_last();
        self.warn_of_unknown_elements();
        self.reindex();
        let objects = self.objects();
        for object in &objects {
            self.comments_first(object.node);
        }
        for object in objects {
            self.test_round_trip(object);
        }
    }

    fn drop_defaults(&mut self) {
        let nodes: Vec<XmlNode> = self.doc.descendants(self.doc.root()).collect();
        for node in nodes {
            for (element, attribute, value) in DEFAULTS {
                if self.doc.name(node) == element && self.doc.attr(node, attribute) == Some(value) {
                    self.doc.remove_attr(node, attribute);
                }
            }
        }
    }

    /// Moves the members of containers behind their other children.
    fn members_last(&mut self) {
        let containers: Vec<XmlNode> = self
            .doc
            .descendants(self.doc.root())
            .filter(|node| matches!(self.doc.name(*node), "group" | "clone" | "master" | "bundle"))
            .collect();
        for container in containers {
            let members: Vec<XmlNode> = self
                .doc
                .children(container)
                .filter(|node| matches!(self.doc.name(*node), "primitive" | "group"))
                .collect();
            for member in members {
                self.doc.relocate(member, container, None);
            }
        }
    }

    /// Moves the comments of an object before its first element and marks them.
    fn comments_first(&mut self, node: XmlNode) {
        let comments: Vec<XmlNode> = self.doc.nodes(node).filter(|n| self.doc.kind(*n) == Kind::Comment).collect();
        let texts: Vec<String> =
            comments.iter().map(|n| self.doc.text(*n).unwrap_or_default().trim().to_owned()).collect();
        for comment in comments {
            self.doc.remove(comment);
        }
        self.add_comments(node, &texts);
    }

    /// Puts comments before the first element of `node`, except for those that it already has. Equal comments are
    /// counted, since the lines of a frame are all the same.
    pub(super) fn add_comments(&mut self, node: XmlNode, comments: &[String]) {
        let first = self.doc.children(node).next();
        let own = self.doc.nodes(node).filter(|n| self.doc.kind(*n) == Kind::Comment);
        let mut known: Vec<String> = own.filter_map(|n| self.doc.text(n)).map(str::to_owned).collect();
        for text in comments {
            let marked = if text.starts_with('#') { text.clone() } else { format!("# {text}") };
            let marked = crate::xml::comment(&comment::escape_hyphens(&marked));
            if let Some(at) = known.iter().position(|own| *own == marked) {
                known.swap_remove(at);
                continue;
            }
            let comment = self.doc.append_comment(node, &marked);
            if first.is_some() {
                self.doc.relocate(comment, node, first);
            }
        }
    }

    fn warn_of_unknown_elements(&mut self) {
        let Some(configuration) = self.doc.child(self.doc.root(), "configuration") else { return };
        let mut unknown = Vec::new();
        for section in self.doc.children(configuration) {
            let name = self.doc.name(section);
            let known = Keyword::all().any(|keyword| keyword.section() == name);
            for node in self.doc.children(section).filter(|_| known) {
                if Keyword::of_element(self.doc.name(node), name).is_none() {
                    unknown.push(self.doc.name(node).to_owned());
                }
            }
        }
        for name in unknown {
            self.warn(format!("unrecognized CIB element {name}"));
        }
    }
}
