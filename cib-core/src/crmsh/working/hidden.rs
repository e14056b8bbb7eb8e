//! Values that `show` hides, in a text that is loaded again.

use super::Configuration;
use crate::crmsh::message::{Level, Message};
use crate::crmsh::parse::Statement;
use crate::crmsh::print::HIDDEN;
use crate::xml::XmlNode;

impl Configuration<'_> {
    /// Replaces the stars in a statement by the hidden values of this copy. Returns an error for each value that this
    /// copy does not have, because storing the stars would destroy a password.
    pub(super) fn reveal(&self, statement: &mut Statement) -> Vec<Message> {
        let doc = &statement.element;
        let hidden = |node: &XmlNode| doc.name(*node) == "nvpair" && doc.attr(*node, "value") == Some(HIDDEN);
        let pairs: Vec<XmlNode> = doc.descendants(doc.root()).filter(hidden).collect();
        let mut errors = Vec::new();
        for pair in pairs {
            let doc = &statement.element;
            let name = doc.attr(pair, "name").unwrap_or_default().to_owned();
            let set = doc.parent(pair).map(|set| doc.name(set));
            let own = self.existing(statement).and_then(|object| {
                let mut all = self.doc.descendants(object.node);
                let found = all.find(|own| {
                    self.doc.name(*own) == "nvpair"
                        && self.doc.attr(*own, "name") == Some(&name)
                        && self.doc.parent(*own).map(|set| self.doc.name(set)) == set
                })?;
                self.doc.attr(found, "value")
            });
            match own {
                Some(value) => statement.element.set_attr(pair, "value", value),
                None => errors.push(Message {
                    level: Level::Error,
                    line: (statement.line > 0).then_some(statement.line),
                    text: format!(
                        "{}: {HIDDEN} is what `show` prints for the value of {name}, and there is none to keep here: \
                         write the value itself, or load what `save` wrote",
                        statement.id()
                    ),
                }),
            }
        }
        errors
    }
}
