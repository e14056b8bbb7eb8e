//! The resources that provide remote hosts, and the meta attribute that gives a host all rights.

use super::{resources, with_ancestors};
use cib_core::cib::pairs;
use cib_core::xml::{Document, XmlNode};

const ACCESS: &str = "remote-access";
const FULL: &str = "full";

fn template(cib: &Document, resource: XmlNode) -> Option<XmlNode> {
    cib.find_id(cib.root(), cib.attr(resource, "template")?)
}

/// The values of a meta attribute at the nearest place that sets it. Sets with a rule do not count.
fn meta<'d>(cib: &'d Document, resource: XmlNode, name: &str) -> Vec<&'d str> {
    let defaults = cib.path(cib.root(), &["configuration", "rsc_defaults"]);
    let owners = [resource].into_iter().chain(template(cib, resource)).chain(with_ancestors(cib, resource).skip(1));
    let values = |owner| {
        let all = pairs::named(cib, owner, "meta_attributes", name).into_iter();
        let plain = all.filter(|&pair| cib.parent(pair).is_some_and(|set| cib.child(set, "rule").is_none()));
        plain.filter_map(|pair| cib.attr(pair, "value")).collect::<Vec<_>>()
    };
    owners.chain(defaults).map(values).find(|values| !values.is_empty()).unwrap_or_default()
}

fn is_connection(cib: &Document, resource: XmlNode) -> bool {
    let agent = template(cib, resource).unwrap_or(resource);
    ["provider", "type"].map(|name| cib.attr(agent, name)) == [Some("pacemaker"), Some("remote")]
}

fn guest(cib: &Document, resource: XmlNode) -> Option<&str> {
    crate::cib::value(cib, resource, "meta_attributes", "remote-node")
}

fn has_replicas(cib: &Document, resource: XmlNode) -> bool {
    cib.name(resource) == "bundle" && cib.child(resource, "primitive").is_some()
}

/// The connection, virtual machine or bundle of a host.
pub(super) fn provider(cib: &Document, host: &str) -> Option<XmlNode> {
    let bundle = host.rsplit_once('-').filter(|(_, number)| number.parse::<u32>().is_ok()).map(|(id, _)| id);
    let is_named = |&n: &XmlNode| (cib.id(n) == Some(host) && is_connection(cib, n)) || guest(cib, n) == Some(host);
    resources(cib).find(is_named).or_else(|| resources(cib).find(|&n| cib.id(n) == bundle && has_replicas(cib, n)))
}

pub(super) fn has_full_access(cib: &Document, provider: XmlNode) -> bool {
    let values = meta(cib, provider, ACCESS);
    !values.is_empty() && values.iter().all(|&value| value == FULL)
}

pub(super) fn granting_command(id: &str) -> String {
    cib_core::quoting::crm_command(&["resource", "meta", id, "set", ACCESS, FULL])
}

/// The remote hosts, guests and bundles of a CIB that have restricted rights, each with the command that gives it all.
pub fn restricted_hosts(cib: &Document) -> Vec<(String, String)> {
    let providers =
        resources(cib).filter(|&n| is_connection(cib, n) || has_replicas(cib, n) || guest(cib, n).is_some());
    let restricted = providers.filter(|&n| !has_full_access(cib, n));
    restricted.filter_map(|n| Some((guest(cib, n).or(cib.id(n))?.to_owned(), granting_command(cib.id(n)?)))).collect()
}
