//! Nodes.

use super::Tree;
use super::resources::resource;
use crate::display::report::monitor::feature_set;
use crate::display::report::nodes::health;
use crate::display::report::scope::View;
use crate::scheduler::model::{Model, NodeFlags, NodeIx};

/// Writes nodes; each with the resources that are active on it, if these are shown by node [TD-6.3].
pub(in crate::display::report) fn nodes(m: &Model, nodes: &[NodeIx], view: View<'_>, tree: &mut Tree) {
    tree.open("nodes");
    for &n in nodes {
        node(m, n, tree);
        if view.by_node {
            let view = view.described().with(|display| display.pending = true);
            m[n].active.iter().for_each(|&r| resource(m, r, view, tree));
        }
        tree.close();
    }
    tree.close();
}

fn node(m: &Model, n: NodeIx, tree: &mut Tree) {
    let node = &m[n];
    let has_feature_set = !node.is_remote_type() && node.online() && node.is(NodeFlags::EXPECTED_UP);
    let launcher = node.connection.filter(|_| node.is_guest()).and_then(|connection| m[connection].launcher);
    tree.open("node")
        .with("name", m.node_name(n))
        .with("id", m.text(node.id))
        .with("online", node.online())
        .with("standby", node.is(NodeFlags::STANDBY))
        .with("standby_onfail", node.is(NodeFlags::FAIL_STANDBY))
        .with("maintenance", node.is(NodeFlags::MAINTENANCE))
        .with("pending", node.is(NodeFlags::PENDING))
        .with("unclean", node.unclean())
        .with("health", health(m, n).unwrap_or("GREEN").to_ascii_lowercase())
        .maybe("feature_set", has_feature_set.then(|| feature_set(m, n)))
        .with("shutdown", node.is(NodeFlags::SHUTDOWN))
        .with("expected_up", node.is(NodeFlags::EXPECTED_UP))
        .with("is_dc", m.dc == Some(n))
        .with("resources_running", node.active.len())
        .with("type", if node.is_remote_type() { "remote" } else { "member" })
        .maybe("id_as_resource", launcher.map(|launcher| m.id(launcher)));
}
