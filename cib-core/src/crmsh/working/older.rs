//! Translates cluster options of older releases.

use super::{Configuration, Object};
use crate::crmsh::keyword::Keyword;
use crate::schema::{Migration, migration};
use crate::xml::XmlNode;

impl Configuration<'_> {
    /// Converts cluster options that schemas from 3.0 on refuse, as `cibadmin --upgrade` does [CB-5.5]: some have
    /// another name, some are now defaults of resources or operations, and some are kept by the cluster itself. There
    /// is a message for each.
    ///
    /// They occur in old output of `configure show`, and in tutorials.
    pub fn renew_options(&mut self) {
        let dialect = self.dialect_with(Vec::new());
        if dialect.schema == "none" || !dialect.schema_is_at_least("3.0") {
            return;
        }
        let sets: Vec<Object> = self.objects_of(Keyword::Property).collect();
        for set in sets {
            let pairs: Vec<XmlNode> = self.doc.children_named(set.node, "nvpair").collect();
            let before = pairs.len();
            let mut touched = false;
            for pair in pairs {
                touched |= self.renew_option(set.node, pair);
            }
            if touched && before > 0 && self.doc.child(set.node, "nvpair").is_none() {
                self.remove_element(set);
            } else if touched {
                self.mark_changed(set);
                self.test_round_trip(set);
            }
        }
    }

    /// Whether there was something to do.
    fn renew_option(&mut self, set: XmlNode, pair: XmlNode) -> bool {
        let attr = |name| self.doc.attr(pair, name).unwrap_or_default().to_owned();
        let (name, value) = (attr("name"), attr("value"));
        let has = |wanted: &str| {
            self.doc.children_named(set, "nvpair").any(|pair| self.doc.attr(pair, "name") == Some(wanted))
        };
        match migration(&name, &value) {
            Migration::Keep => return false,
            Migration::Drop => {
                let why = match name.as_str() {
                    "cluster-infrastructure" | "expected-quorum-votes" => "the cluster maintains it",
                    _ => "the option no longer exists",
                };
                self.inform(format!("{name}={value} is left out: {why}"));
                self.doc.remove(pair);
            }
            Migration::Rename(new) => {
                let known = has(&new);
                self.inform(format!("{name} was renamed to {new}"));
                if known { self.doc.remove(pair) } else { self.doc.set_attr(pair, "name", &new) }
            }
            Migration::Move(section, new, other) => {
                let keyword = if section == "op_defaults" { Keyword::OpDefaults } else { Keyword::RscDefaults };
                let value = other.unwrap_or(&value).to_owned();
                let given = self.objects_of(keyword).any(|defaults| {
                    let mut pairs = self.doc.children_named(defaults.node, "nvpair");
                    pairs.any(|pair| self.doc.attr(pair, "name") == Some(new))
                });
                // With a rule in the old set, the value would apply always in the new one.
                let ruled = self.doc.child(set, "rule").is_some();
                self.doc.remove(pair);
                if given || ruled {
                    self.warn(format!("{name}={value} is left out: {section} {new} has replaced it"));
                } else {
                    self.inform(format!("{name} is now a default: {section} {new}={value}"));
                    self.execute_words(&[section.to_owned(), format!("{new}={value}")]);
                }
            }
        }
        true
    }
}
