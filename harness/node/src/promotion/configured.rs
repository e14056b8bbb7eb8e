//! What the configuration says about the promotion of each service.

use crate::cib::{fencing::primitives, nvpairs};
use cib_core::rules::{Rules, is_true, parse_boolean};
use cib_core::xml::{Document, XmlNode};
use policy_core::scheduler::model::base_name;
use std::collections::BTreeMap;

/// A constraint on the place of a primary.
#[derive(Clone, Debug)]
pub(super) struct Preference {
    /// `None` if a rule chooses the nodes.
    pub(super) node: Option<String>,
    pub(super) is_positive: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Service {
    pub(super) preferences: Vec<Preference>,
    /// Whether an administrator has given this node a permanent score.
    pub(super) has_permanent_score: bool,
    /// Whether the promoted role has a recurring monitor.
    pub(super) is_monitored: bool,
}

/// The promotable services, as the node `me` sees them.
pub(super) fn services(cib: &Document, me: &str) -> BTreeMap<String, Service> {
    let section = |name| cib.path(cib.root(), &["configuration", name]).into_iter().flat_map(|all| cib.children(all));
    // A constraint with a pattern or a set has no key, and counts for all.
    let mut preferences: BTreeMap<Option<&str>, Vec<Preference>> = BTreeMap::new();
    for location in section("constraints").filter(|&it| cib.name(it) == "rsc_location") {
        preferences.entry(cib.attr(location, "rsc")).or_default().extend(preference(cib, location));
    }
    let (mut services, rules) = (BTreeMap::new(), Rules::new(cib));
    let defaults = cib.path(cib.root(), &["configuration", "rsc_defaults"]);
    for primitive in primitives(cib) {
        let Some(id) = cib.id(primitive.element).map(str::to_owned) else { continue };
        let around = std::iter::successors(Some(primitive.element), |&it| cib.parent(it));
        let around = Vec::from_iter(around.take_while(|&it| cib.name(it) != "resources"));
        let is_promotable = match around.last().map(|&top| cib.name(top)) {
            Some("clone") => {
                let mut owners = around.iter().copied().chain(primitive.template).chain(defaults);
                owners.find_map(|it| says_promotable(&rules, it)).unwrap_or(false)
            }
            top => matches!(top, Some("master" | "bundle")),
        };
        if !is_promotable {
            continue;
        }
        let found = around.iter().map(|&it| cib.id(it)).chain([None]).filter_map(|id| preferences.get(&id)).flatten();
        let is_monitored = primitive.template.into_iter().chain([primitive.element]).any(|it| monitors(&rules, it));
        let service = Service { preferences: found.cloned().collect(), has_permanent_score: false, is_monitored };
        services.insert(id, service);
    }
    let own = section("nodes").filter(|&it| cib.attr(it, "uname") == Some(me));
    for (name, _) in own.flat_map(|it| nvpairs(cib, it, "instance_attributes")) {
        if let Some(service) = name.strip_prefix(super::SCORE).and_then(|it| services.get_mut(base_name(it))) {
            service.has_permanent_score = true;
        }
    }
    services
}

/// The children of this name. References are followed.
fn children(rules: &Rules<'_>, of: XmlNode, name: &str) -> Vec<XmlNode> {
    rules.document().children_named(of, name).filter_map(|it| rules.resolve(it).ok()).collect()
}

/// Whether any set of an element makes it promotable, if one has that meta-attribute.
fn says_promotable(rules: &Rules<'_>, owner: XmlNode) -> Option<bool> {
    let cib = rules.document();
    let pairs = children(rules, owner, "meta_attributes").into_iter().flat_map(|set| children(rules, set, "nvpair"));
    pairs.filter(|&it| cib.attr(it, "name") == Some("promotable")).map(|it| is_true(cib.attr(it, "value"))).max()
}

/// Whether a primitive or template has a recurring monitor of the promoted role.
fn monitors(rules: &Rules<'_>, owner: XmlNode) -> bool {
    let cib = rules.document();
    children(rules, owner, "operations").into_iter().flat_map(|all| children(rules, all, "op")).any(|op| {
        cib.attr(op, "name") == Some("monitor")
            && cib.attr(op, "role").is_some_and(is_promoted)
            && cib.attr(op, "interval").is_some_and(|it| it.contains(|digit| matches!(digit, '1'..='9')))
            && cib.attr(op, "enabled").and_then(parse_boolean) != Some(false)
    })
}

fn is_promoted(role: &str) -> bool {
    ["promoted", "master"].iter().any(|it| role.eq_ignore_ascii_case(it))
}

fn preference(cib: &Document, location: XmlNode) -> Option<Preference> {
    let parts = || [location].into_iter().chain(cib.children(location));
    parts().filter_map(|it| cib.attr(it, "role")).any(is_promoted).then(|| Preference {
        node: cib.attr(location, "node").map(str::to_owned),
        is_positive: parts().find_map(|it| cib.attr(it, "score")).is_none_or(|it| !it.starts_with('-') && it != "0"),
    })
}
