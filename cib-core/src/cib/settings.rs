//! Keeps settings unambiguous: writing one removes the values that contradict it [CB-15.6].
//!
//! A setting can occur twice in a CIB: under its current and its legacy name, in two sets, or as a permanent and a
//! transient node attribute. Sets with a rule are meant to differ, and are left alone.

use super::{pairs, parse_score};
use crate::options::cluster_option;
use crate::xml::{Document, XmlNode};

/// Attributes of nodes that are settings of the cluster, and can have either lifetime.
pub const OF_NODES: [&str; 2] = ["standby", "maintenance"];
/// Meta attributes with two names, the present one first.
const RENAMED: [[&str; 2]; 2] = [["promoted-max", "master-max"], ["promoted-node-max", "master-node-max"]];

/// The other name of a setting in a set of this kind, such as `cluster_property_set`.
#[must_use]
pub fn other_name(kind: &str, name: &str) -> Option<&'static str> {
    let [present, older] = match kind {
        "cluster_property_set" => cluster_option(name).and_then(|option| Some([option.name, option.older_name?]))?,
        "meta_attributes" => RENAMED.into_iter().find(|names| names.contains(&name))?,
        _ => return None,
    };
    Some(if name == present { older } else { present })
}

/// Whether a setting of this name has two names or two lifetimes.
#[must_use]
pub fn is_twofold(name: &str) -> bool {
    OF_NODES.contains(&name)
        || ["cluster_property_set", "meta_attributes"].iter().any(|kind| other_name(kind, name).is_some())
}

/// Removes everything that contradicts or overrules `pair`, which was just written. Returns a sentence for the user
/// about each.
pub fn enforce(doc: &mut Document, pair: XmlNode) -> Vec<String> {
    let mut conflicting_pairs = conflicting_pairs(doc, pair);
    conflicting_pairs.extend(overriding_pairs(doc, pair));
    conflicting_pairs.into_iter().map(|conflicting| remove(doc, conflicting, pair)).collect()
}

/// Like [`enforce`], for a change that was made as XML, from `before` to `after`: for each setting that it has written,
/// the old value under the other name or with the other lifetime is removed. If the change has written both, they stay,
/// and a sentence says so.
pub fn settle(before: &Document, after: &mut Document) -> Vec<String> {
    let is_new = |after: &Document, pair: XmlNode| {
        let old = after.id(pair).and_then(|id| before.find_id(before.root(), id));
        old.is_none_or(|old| shown(before, old) != shown(after, pair))
    };
    let configuration = after.child(after.root(), "configuration");
    let all = configuration.into_iter().flat_map(|section| after.descendants(section));
    let written: Vec<XmlNode> = all
        .filter(|&pair| {
            after.name(pair) == "nvpair" && !conflicting_pairs(after, pair).is_empty() && is_new(after, pair)
        })
        .collect();
    let mut said = Vec::new();
    for (at, &pair) in written.iter().enumerate() {
        for conflicting in conflicting_pairs(after, pair) {
            if !is_new(after, conflicting) {
                said.push(remove(after, conflicting, pair));
            } else if written[at..].contains(&conflicting) {
                let (one, other) = (shown(after, pair), shown(after, conflicting));
                said.push(format!("{one} and {other} are one setting, and the newer name wins: remove one of them"));
            }
        }
    }
    said
}

/// The transient settings that were removed between `before` and `after`, by node and name. In a running cluster they
/// must also be deleted from the attribute manager.
#[must_use]
pub fn removed(before: &Document, after: &Document) -> Vec<(String, &'static str)> {
    let nodes = states(after).filter_map(|state| Some((after.id(state)?, after.attr(state, "uname")?)));
    let all = nodes.flat_map(|(id, node)| OF_NODES.map(|name| (id, node, name)));
    let gone =
        all.filter(|(id, _, name)| !transient(before, id, name).is_empty() && transient(after, id, name).is_empty());
    gone.map(|(_, node, name)| (node.to_owned(), name)).collect()
}

/// The value of a cluster option under either of its names, if it is set. Sets with a rule come last.
#[must_use]
pub fn cluster_value<'d>(doc: &'d Document, name: &str) -> Option<&'d str> {
    let section = doc.path(doc.root(), &["configuration", "crm_config"])?;
    let names = cluster_option(name).map_or([Some(name), None], |option| [Some(option.name), option.older_name]);
    let best = |name| {
        let pairs = pairs::named(doc, section, "cluster_property_set", name).into_iter();
        pairs.max_by_key(|&pair| (is_unconditional(doc, pair), rank(doc, pair)))
    };
    doc.attr(names.into_iter().flatten().find_map(best)?, "value")
}

/// The same setting with a different value under its other name, or as a transient attribute with any value.
pub(crate) fn conflicting_pairs(doc: &Document, pair: XmlNode) -> Vec<XmlNode> {
    let Some((owner, kind, name)) = place(doc, pair) else { return Vec::new() };
    match other_name(kind, name) {
        Some(other) => pairs::named(doc, owner, kind, other).into_iter().filter(|&it| differ(doc, it, pair)).collect(),
        None if (doc.name(owner), kind) == ("node", "instance_attributes")
            && OF_NODES.contains(&name)
            && is_unconditional(doc, pair) =>
        {
            transient(doc, doc.id(owner).unwrap_or_default(), name)
        }
        None => Vec::new(),
    }
}

/// Pairs with the same name and a different value, in sets that take precedence.
pub(crate) fn overriding_pairs(doc: &Document, pair: XmlNode) -> Vec<XmlNode> {
    let Some((owner, kind, name)) = place(doc, pair) else { return Vec::new() };
    let mut same = pairs::named(doc, owner, kind, name);
    // Among equal sets the later one counts, and the sort is stable.
    same.sort_by_cached_key(|&it| rank(doc, it));
    same.into_iter().skip_while(|&it| it != pair).filter(|&it| differ(doc, it, pair)).collect()
}

pub(crate) fn remove(doc: &mut Document, conflicting: XmlNode, pair: XmlNode) -> String {
    let set = doc.parent(conflicting).and_then(|set| doc.id(set)).unwrap_or_default();
    let is_transient = place(doc, conflicting).is_some_and(|(owner, ..)| doc.name(owner) == "transient_attributes");
    let place = if is_transient { "until reboot".to_owned() } else { format!("in {set}") };
    let said = format!("{} replaces {} {place}", shown(doc, pair), shown(doc, conflicting));
    doc.remove(conflicting);
    said
}

/// The owner and the kind of a pair's set, and the pair's name.
fn place(doc: &Document, pair: XmlNode) -> Option<(XmlNode, &str, &str)> {
    let set = doc.parent(pair)?;
    Some((doc.parent(set)?, doc.name(set), doc.attr(pair, "name")?))
}

/// The precedence of a pair's set; the highest wins [IN-5.2].
fn rank(doc: &Document, pair: XmlNode) -> (bool, i32) {
    let of_set = |attribute| doc.attr(doc.parent(pair)?, attribute);
    (of_set("id") == Some("cib-bootstrap-options"), of_set("score").map_or(0, |score| parse_score(score).unwrap_or(0)))
}

fn is_unconditional(doc: &Document, pair: XmlNode) -> bool {
    doc.parent(pair).is_some_and(|set| doc.child(set, "rule").is_none())
}

fn differ(doc: &Document, one: XmlNode, other: XmlNode) -> bool {
    doc.attr(one, "value") != doc.attr(other, "value") && is_unconditional(doc, one) && is_unconditional(doc, other)
}

fn shown(doc: &Document, pair: XmlNode) -> String {
    ["name", "value"].map(|attribute| doc.attr(pair, attribute).unwrap_or_default()).join("=")
}

fn states(doc: &Document) -> impl Iterator<Item = XmlNode> {
    doc.child(doc.root(), "status").into_iter().flat_map(|status| doc.children_named(status, "node_state"))
}

/// The transient attributes with this name of the node with this id.
pub(crate) fn transient(doc: &Document, id: &str, name: &str) -> Vec<XmlNode> {
    let owner =
        states(doc).find(|&state| doc.id(state) == Some(id)).and_then(|state| doc.child(state, "transient_attributes"));
    owner.map_or_else(Vec::new, |owner| pairs::named(doc, owner, "instance_attributes", name))
}
