//! Removes values that would override newly set properties and defaults.

use super::{Configuration, Object};
use crate::cib::settings;
use crate::xml::{Document, XmlNode};

impl Configuration<'_> {
    /// Makes the pairs of `given`, which were merged into `set`, take effect. A user who names a non-default set has
    /// chosen its precedence.
    pub(super) fn remove_overrides(&mut self, set: Object, given: &Document) {
        let names: Vec<&str> = given.children(given.root()).filter_map(|pair| given.attr(pair, "name")).collect();
        let is_given = |&pair: &XmlNode| self.doc.attr(pair, "name").is_some_and(|name| names.contains(&name));
        let written: Vec<XmlNode> = self.doc.children_named(set.node, "nvpair").filter(is_given).collect();
        for &pair in &written {
            let mut conflicting_pairs = settings::conflicting_pairs(&self.doc, pair);
            if set.keyword.default_id() == self.doc.id(set.node) {
                conflicting_pairs.extend(settings::overriding_pairs(&self.doc, pair));
            }
            for rival in conflicting_pairs.into_iter().filter(|rival| !written.contains(rival)) {
                let holder = Object { node: self.doc.parent(rival).unwrap_or(set.node), ..set };
                let said = settings::remove(&mut self.doc, rival, pair);
                self.inform(said);
                self.mark_changed(holder);
            }
        }
    }
}
