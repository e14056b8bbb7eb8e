//! The lists of the copies that have data, as cluster properties. The last primary comes first.

use crate::cib::nvpairs;
use cib_core::xml::Document;
use policy_core::coordinator::controller::CibWrite;
use policy_core::copies::{List, Lists, PROPERTY};
use std::collections::BTreeMap;

/// Brings the lists up to date with a configuration that has these services. A list that has vanished from it is kept.
/// Returns the writes after which the configuration has the same lists.
pub(super) fn read(cib: &Document, lists: &mut Lists, definitions: &BTreeMap<String, String>) -> Vec<CibWrite> {
    let all = cib.path(cib.root(), &["configuration", "crm_config"]).into_iter();
    let pairs = all.flat_map(|config| nvpairs(cib, config, "cluster_property_set"));
    let stored = pairs.filter_map(|(name, value)| Some((name.strip_prefix(PROPERTY)?.to_owned(), List::parse(value))));
    let stored = BTreeMap::from_iter(stored);
    lists.0.extend(stored.clone());
    lists.update(definitions);
    let changed = Vec::from_iter(lists.0.iter().filter(|&(service, list)| stored.get(service) != Some(list)));
    let ended = stored.keys().filter(|service| !lists.0.contains_key(*service));
    let deletions = ended.map(|it| CibWrite::Delete { xpath: format!("//crm_config//nvpair[@name='{PROPERTY}{it}']") });
    (!changed.is_empty()).then(|| write(changed)).into_iter().chain(deletions).collect()
}

/// Replaces the lists of these services.
pub(super) fn write<'a>(lists: impl IntoIterator<Item = (impl AsRef<str>, &'a List)>) -> CibWrite {
    CibWrite::merge("crm_config", |doc, root| {
        lists.into_iter().for_each(|(service, list)| list.put(doc, root, service.as_ref()));
    })
}

/// The beginning of the names of a node's copies.
pub(super) fn prefix(node: &str) -> String {
    node.replace(|it: char| it.is_whitespace() || it == ':', "_") + "@"
}
