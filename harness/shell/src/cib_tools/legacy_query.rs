//! Queries that compare a node's state with the values of Pacemaker 2.1.5, as Debian's agent `rabbitmq-cluster` does
//! [CB-15.8].
//!
//! Later feature sets store the time since when a node is there, or 0 [CT-4.7]. Such a query would find no node in
//! them.

use cib_core::cib::presence::{WORDS, word};
use cib_core::xml::Document;

/// The attributes that an XPath compares with legacy values.
pub(super) struct LegacyQuery(Vec<&'static str>);

impl LegacyQuery {
    /// `None` if the XPath has no such comparison.
    pub(super) fn of(xpath: &str) -> Option<LegacyQuery> {
        let bare = xpath.split_whitespace().collect::<String>().replace('"', "'").replace("!=", "=");
        let is_compared = |&(name, words): &(&str, [&str; 2])| {
            let forms = words.iter().flat_map(|word| [format!("@{name}='{word}'"), format!("'{word}'=@{name}")]);
            forms.into_iter().any(|form| bare.contains(&form))
        };
        let compared: Vec<_> = WORDS.into_iter().filter(is_compared).map(|(name, _)| name).collect();
        (!compared.is_empty()).then_some(LegacyQuery(compared))
    }

    /// Replaces the timestamps by the legacy values.
    pub(super) fn put_into(&self, cib: &mut Document) {
        let status = cib.child(cib.root(), "status");
        let states: Vec<_> = status.into_iter().flat_map(|status| cib.children_named(status, "node_state")).collect();
        for state in states {
            for &name in &self.0 {
                if let Some(word) = cib.attr(state, name).and_then(|value| word(name, value)) {
                    cib.set_attr(state, name, word);
                }
            }
        }
    }
}
