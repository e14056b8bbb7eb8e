//! XPaths that select exactly one node, also among siblings without ids.

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use super::pairing::{key, tally};
use crate::xml::{Document, Kind, XmlNode};

/// The addresses in one document. The steps to all children of an element are made at once, and kept.
pub(super) struct Addresses<'a> {
    doc: &'a Document,
    steps: HashMap<XmlNode, String, FxBuildHasher>,
}

impl<'a> Addresses<'a> {
    pub(super) fn new(doc: &'a Document) -> Self {
        let steps = [(doc.root(), format!("/{}", doc.name(doc.root())))].into_iter().collect();
        Addresses { doc, steps }
    }

    /// Such as `/site/server[@id='a']/alias[2]/text()`.
    pub(super) fn of(&mut self, n: XmlNode) -> String {
        let upwards: Vec<XmlNode> = core::iter::successors(Some(n), |&n| self.doc.parent(n)).collect();
        for (child, &parent) in upwards.iter().zip(&upwards[1..]) {
            if !self.steps.contains_key(child) {
                self.name_children(parent);
            }
        }
        upwards.iter().rev().map(|n| self.steps[n].as_str()).collect()
    }

    fn name_children(&mut self, parent: XmlNode) {
        let doc = self.doc;
        let test = |n| match doc.kind(n) {
            Kind::Element => doc.name(n),
            Kind::Text | Kind::Cdata => "text()",
            Kind::Comment => "comment()",
        };
        let namesakes = tally(doc.nodes(parent).map(test));
        let values = tally(doc.children(parent).flat_map(|n| doc.attrs(n).map(move |pair| (doc.name(n), pair))));
        let mut seen: HashMap<&str, usize, FxBuildHasher> = HashMap::default();
        for n in doc.nodes(parent) {
            let name = test(n);
            let place = seen.entry(name).and_modify(|place| *place += 1).or_insert(1);
            let step = match key(doc, n).1.filter(|&pair| values[&(name, pair)] == 1 && !pair.1.contains('\'')) {
                Some((attribute, value)) => format!("/{name}[@{attribute}='{value}']"),
                None if namesakes[name] == 1 => format!("/{name}"),
                None => format!("/{name}[{place}]"),
            };
            self.steps.insert(n, step);
        }
    }
}
