//! The lists of the copies that have data. The last primary comes first.

use super::configured::Services;
use super::history;
use crate::cib::nvpairs;
use cib_core::cib::pairs;
use cib_core::xml::Document;
use policy_core::coordinator::controller::CibWrite;
use std::collections::BTreeMap;

/// The set of cluster properties that holds the lists.
const SET: &str = "promotable-copies";
const PROPERTY: &str = "copies-of-";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Stored,
    /// It has vanished from the configuration, and its service is still promotable.
    Remembered,
    /// It names the nodes that ran the service before that became promotable. The agent may have scores of its own, so
    /// it counts only where a copy runs that has none.
    History,
}

#[derive(Clone, Debug)]
pub(super) struct List {
    pub(super) names: Vec<String>,
    pub(super) source: Source,
}

/// The lists by service, after the services have changed from `before` to `now`.
pub(super) fn read(
    cib: &Document,
    mut lists: BTreeMap<String, List>,
    before: &Services,
    now: &Services,
) -> BTreeMap<String, List> {
    lists.retain(|service, _| before.promotable.contains_key(service) && now.promotable.contains_key(service));
    for list in lists.values_mut().filter(|it| it.source == Source::Stored) {
        list.source = Source::Remembered;
    }
    for service in now.promotable.keys().filter(|it| before.plain.contains(*it)) {
        let names = Vec::from_iter(history::last_hosts(cib, service).into_iter().map(prefix));
        lists.extend((!names.is_empty()).then(|| (service.clone(), List { names, source: Source::History })));
    }
    let all = cib.path(cib.root(), &["configuration", "crm_config"]).into_iter();
    for (name, value) in all.flat_map(|config| nvpairs(cib, config, "cluster_property_set")) {
        if let Some(service) = name.strip_prefix(PROPERTY) {
            let names = value.split_whitespace().map(str::to_owned).collect();
            lists.insert(service.to_owned(), List { names, source: Source::Stored });
        }
    }
    lists
}

/// Replaces the list of a service, or deletes it if there are no names.
pub(super) fn write(service: &str, names: &[String]) -> CibWrite {
    let name = format!("{PROPERTY}{service}");
    if names.is_empty() {
        return CibWrite::Delete { xpath: format!("//crm_config//nvpair[@name='{name}']") };
    }
    CibWrite::merge("crm_config", |doc, root| {
        pairs::put(doc, root, "cluster_property_set", SET, &name, &names.join(" "));
    })
}

/// The beginning of the names of a node's copies. In a list, it stands for any of them.
pub(super) fn prefix(node: &str) -> String {
    node.replace(|it: char| it.is_whitespace() || it == ':', "_") + "@"
}

/// The place of a copy in a list.
pub(super) fn position(list: &[String], name: &str) -> Option<usize> {
    list.iter().position(|it| it == name || (it.ends_with('@') && name.starts_with(it.as_str())))
}
