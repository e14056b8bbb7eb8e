//! Removes what would overrule properties and defaults that were just given.

use super::{Configuration, Object};
use crate::cib::settings;
use crate::xml::{Document, XmlNode};

impl Configuration<'_> {
    /// Makes the pairs of `given` count, which were merged into `set`. Whoever names another set than the usual one has
    /// chosen its rank.
    pub(super) fn make_count(&mut self, set: Object, given: &Document) {
        let names: Vec<&str> = given.children(given.root()).filter_map(|pair| given.attr(pair, "name")).collect();
        let is_given = |&pair: &XmlNode| self.doc.attr(pair, "name").is_some_and(|name| names.contains(&name));
        let written: Vec<XmlNode> = self.doc.children_named(set.node, "nvpair").filter(is_given).collect();
        for &pair in &written {
            let mut rivals = settings::rivals(&self.doc, pair);
            if set.keyword.default_id() == self.doc.id(set.node) {
                rivals.extend(settings::outranking(&self.doc, pair));
            }
            for rival in rivals.into_iter().filter(|rival| !written.contains(rival)) {
                let holder = Object { node: self.doc.parent(rival).unwrap_or(set.node), ..set };
                let said = settings::remove(&mut self.doc, rival, pair);
                self.inform(said);
                self.mark_changed(holder);
            }
        }
    }
}
