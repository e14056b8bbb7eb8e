//! Reads the cluster property `enable-acl` [CB-13.1, CB-13.6].

use super::Unreadable;
use crate::cib::parse_score;
use crate::rules::{is_true, parse_boolean};
use crate::xml::{Document, XmlNode};

const NAME: &str = "enable-acl";

fn sets(doc: &Document) -> impl Iterator<Item = XmlNode> {
    let config = doc.path(doc.root(), &["configuration", "crm_config"]);
    config.into_iter().flat_map(|config| doc.children_named(config, "cluster_property_set"))
}

/// The precedence of a set; the highest wins.
fn rank(doc: &Document, set: XmlNode) -> (bool, i32) {
    (doc.id(set) == Some("cib-bootstrap-options"), doc.attr(set, "score").and_then(parse_score).unwrap_or(0))
}

/// The value as every release and Pacemaker's protocol read it. Sets with rules do not count.
pub(super) fn replicated(doc: &Document) -> bool {
    let mut sets: Vec<XmlNode> = sets(doc).filter(|&set| doc.child(set, "rule").is_none()).collect();
    sets.sort_by_cached_key(|&set| core::cmp::Reverse(rank(doc, set)));
    let mut pairs = sets.iter().flat_map(|&set| doc.children_named(set, "nvpair"));
    is_true(pairs.find(|&pair| doc.attr(pair, "name") == Some(NAME)).and_then(|pair| doc.attr(pair, "value")))
}

/// One of the values that the property has.
struct Setting {
    pair: XmlNode,
    rank: (bool, i32),
    has_rule: bool,
    value: Option<bool>,
}

/// The settings that may turn access control on: all but those that are false, or are overruled by one that always is.
fn enabling(doc: &Document) -> Vec<Setting> {
    let resolved = |n: XmlNode| doc.attr(n, "id-ref").and_then(|id| doc.find_id(doc.root(), id)).unwrap_or(n);
    let mut all = Vec::new();
    for set in sets(doc).map(resolved) {
        for pair in doc.children_named(set, "nvpair") {
            let attr = |name| doc.attr(pair, name).or_else(|| doc.attr(resolved(pair), name));
            if attr("name") == Some(NAME)
                && let Some(value) = attr("value").filter(|it| !it.is_empty() && !it.eq_ignore_ascii_case("#default"))
            {
                let has_rule = doc.child(set, "rule").is_some();
                all.push(Setting { pair, rank: rank(doc, set), has_rule, value: parse_boolean(value) });
            }
        }
    }
    let off = all.iter().filter(|it| it.value == Some(false) && !it.has_rule).map(|it| it.rank).max();
    all.retain(|it| it.value != Some(false) && Some(it.rank) >= off);
    all
}

/// Whether the property may be true.
pub(super) fn strict(doc: &Document) -> bool {
    replicated(doc) || !enabling(doc).is_empty()
}

pub(super) fn unreadable(doc: &Document) -> impl Iterator<Item = Unreadable> {
    enabling(doc).into_iter().filter(|it| it.has_rule || it.value.is_none()).map(|it| Unreadable {
        id: doc.id(it.pair).unwrap_or(NAME).to_owned(),
        problem: match it.value {
            None => format!("{NAME} is neither true nor false. Set it to one of them"),
            Some(_) => format!("{NAME} cannot depend on a rule. Move it to a set without one"),
        },
        effect: "access control is on",
    })
}
