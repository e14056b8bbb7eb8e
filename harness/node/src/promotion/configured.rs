//! What the configuration says about promotions: the lists of the copies that have data, and the preferences.

use crate::cib::{fencing::primitives, nvpairs};
use cib_core::cib::pairs;
use cib_core::xml::{Document, XmlNode};
use policy_core::coordinator::controller::CibWrite;
use policy_core::scheduler::model::base_name;
use std::collections::BTreeMap;

/// The set of cluster properties that holds the lists.
const SET: &str = "promotable-copies";
const PROPERTY: &str = "copies-of-";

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
}

/// The names of the copies that have data, by service. The last primary comes first.
pub(super) fn lists(cib: &Document) -> BTreeMap<String, Vec<String>> {
    let all = cib.path(cib.root(), &["configuration", "crm_config"]).into_iter();
    all.flat_map(|config| nvpairs(cib, config, "cluster_property_set"))
        .filter_map(|(name, value)| Some((name.strip_prefix(PROPERTY)?, value.split_whitespace())))
        .map(|(service, names)| (service.to_owned(), names.map(str::to_owned).collect()))
        .collect()
}

/// Replaces the list of a service, or deletes it if there are no names.
pub(super) fn write_list(service: &str, names: &[String]) -> CibWrite {
    let name = format!("{PROPERTY}{service}");
    if names.is_empty() {
        return CibWrite::Delete { xpath: format!("//crm_config//nvpair[@name='{name}']") };
    }
    CibWrite::merge("crm_config", |doc, root| {
        pairs::put(doc, root, "cluster_property_set", SET, &name, &names.join(" "));
    })
}

/// All services, as the node `me` sees them.
pub(super) fn services(cib: &Document, me: &str) -> BTreeMap<String, Service> {
    let section = |name| cib.path(cib.root(), &["configuration", name]).into_iter().flat_map(|all| cib.children(all));
    // A constraint with a pattern or a set has no key, and counts for all.
    let mut preferences: BTreeMap<Option<&str>, Vec<Preference>> = BTreeMap::new();
    for location in section("constraints").filter(|&it| cib.name(it) == "rsc_location") {
        preferences.entry(cib.attr(location, "rsc")).or_default().extend(preference(cib, location));
    }
    let mut services = BTreeMap::new();
    for element in primitives(cib).map(|it| it.element) {
        let around = std::iter::successors(Some(element), |&it| cib.parent(it)).map_while(|it| cib.id(it));
        let found = around.map(Some).chain([None]).filter_map(|id| preferences.get(&id)).flatten();
        let service = Service { preferences: found.cloned().collect(), has_permanent_score: false };
        services.extend(cib.id(element).map(|id| (id.to_owned(), service)));
    }
    let own = section("nodes").filter(|&it| cib.attr(it, "uname") == Some(me));
    for (name, _) in own.flat_map(|it| nvpairs(cib, it, "instance_attributes")) {
        if let Some(service) = name.strip_prefix(super::SCORE).and_then(|it| services.get_mut(base_name(it))) {
            service.has_permanent_score = true;
        }
    }
    services
}

fn preference(cib: &Document, location: XmlNode) -> Option<Preference> {
    let parts = || [location].into_iter().chain(cib.children(location));
    let is_promoted = |role: &str| ["promoted", "master"].iter().any(|it| role.eq_ignore_ascii_case(it));
    parts().filter_map(|it| cib.attr(it, "role")).any(is_promoted).then(|| Preference {
        node: cib.attr(location, "node").map(str::to_owned),
        is_positive: parts().find_map(|it| cib.attr(it, "score")).is_none_or(|it| !it.starts_with('-') && it != "0"),
    })
}
