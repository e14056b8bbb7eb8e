//! What set-ups look up in the CIB of the running cluster.

use super::Problem;
use cib_core::xml::{Document, XmlNode};
use harness_client::NodeClient;
use policy_core::coordinator::controller::is_present;

/// All elements of a kind.
pub(super) fn all<'d>(cib: &'d Document, kind: &'d str) -> impl Iterator<Item = XmlNode> {
    cib.descendants(cib.root()).filter(move |&element| cib.name(element) == kind)
}

/// The value of a parameter, attribute or option anywhere inside an element.
pub(super) fn value<'d>(cib: &'d Document, owner: XmlNode, name: &str) -> Option<&'d str> {
    let mut pairs = cib.descendants(owner).filter(|&pair| cib.name(pair) == "nvpair");
    cib.attr(pairs.find(|&pair| cib.attr(pair, "name") == Some(name))?, "value")
}

/// The `node` or `node_state` of a machine.
pub(super) fn entry(cib: &Document, kind: &str, name: &str) -> Option<XmlNode> {
    all(cib, kind).find(|&entry| cib.attr(entry, "uname").is_some_and(|own| own.eq_ignore_ascii_case(name)))
}

/// Whether a node or remote host takes part in the cluster [CT-4.7].
pub(super) fn is_online(cib: &Document, name: &str) -> bool {
    entry(cib, "node_state", name).is_some_and(|state| {
        is_present(cib, state)
            && (cib.attr(state, "remote_node").is_some() || cib.attr(state, "join") == Some("member"))
    })
}

/// The same, as it is at this moment.
pub(super) fn is_online_now(name: &str) -> bool {
    NodeClient::at(None).read().is_ok_and(|cib| is_online(&cib, name))
}

/// Makes a change.
pub(super) fn edit(change: impl FnOnce(&mut Document) -> Result<(), Problem>) -> Result<(), Problem> {
    let live = NodeClient::at(None);
    let before = live.read()?;
    let mut after = before.clone();
    change(&mut after)?;
    Ok(crate::unstored::defer(live.write(&before, &after, "setup")?)
        .map_err(|code| format!("the cluster refuses the change: {}", code.text()))?)
}
