//! The quorum setting about which a commit of `crm` warns.

use cib_core::cib::settings::cluster_value;
use cib_core::xml::Document;

/// Whether a CIB has `no-quorum-policy=ignore` and three or more cluster members, so that a partition may run a service
/// twice.
#[must_use]
pub fn ignores_majority(cib: &Document) -> bool {
    let nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
    let members = nodes.filter(|&node| cib.name(node) == "node" && cib.attr(node, "type") != Some("remote"));
    cluster_value(cib, "no-quorum-policy").is_some_and(|policy| policy.eq_ignore_ascii_case("ignore"))
        && members.count() > 2
}
