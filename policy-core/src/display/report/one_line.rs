//! The state of a cluster in one line.

use super::failures::instances;
use crate::scheduler::model::{Model, NodeFlags};

/// The line of `crm_mon --simple-status`: `CLUSTER OK` with numbers, or `CLUSTER WARN` with what is missing.
#[must_use]
pub fn one_line(m: &Model) -> String {
    let offline = m.nodes_in_order().filter(|&node| !m[node].online());
    let offline = offline.map(|node| format!("offline node: {}", m.node_name(node))).collect::<Vec<_>>().join(" ");
    match (m.dc, offline.as_str()) {
        (Some(_), "") => {}
        (Some(_), _) => return format!("CLUSTER WARN: {offline}"),
        (None, "") => return "CLUSTER WARN: No DC".to_owned(),
        (None, _) => return format!("CLUSTER WARN: No DC, {offline}"),
    }
    let (mut online, mut standby, mut maintenance) = (0, 0, 0);
    for node in m.nodes_in_order() {
        match (m[node].is(NodeFlags::STANDBY), m[node].is(NodeFlags::MAINTENANCE)) {
            (true, _) => standby += 1,
            (false, true) => maintenance += 1,
            (false, false) => online += 1,
        }
    }
    let counted = |count: usize, what: &str| format!("{count} {what}{}", if count == 1 { "" } else { "s" });
    let mut parts = vec![counted(online, "node") + " online"];
    parts.extend((standby > 0).then(|| counted(standby, "standby node")));
    parts.extend((maintenance > 0).then(|| counted(maintenance, "maintenance node")));
    format!("CLUSTER OK: {}, {} configured", parts.join(", "), counted(instances(m).0, "resource instance"))
}
