//! Keeps an edit from removing a node on which services may run. No plan could stop them or fence that node.

use super::memory::Memory;
use super::names::Names;
use super::{ClusterError, Origin, fencing};
use crate::Options;
use crate::display::report::displayed_id;
use crate::scheduler::model::{Model, NodeFlags, NodeIx};
use cib_core::{Document, XmlNode};

/// Checks the nodes that an edit has removed or renamed, and deletes their state.
pub(super) fn retire_nodes(
    mut before: Document,
    after: &mut Document,
    origin: Origin,
    now: i64,
) -> Result<(), ClusterError> {
    if Names::of(&before).node_ids(&before).is_subset(&Names::of(after).node_ids(after)) {
        return Ok(());
    }
    fencing::add_default(&mut before, origin, now)?;
    let (old, new) = (Model::read(&before, &Options::at(now))?, Model::read(after, &Options::at(now))?);
    for node in old.nodes_in_order() {
        let name = old.node_name(node);
        let services = possibly_active(&old, &before, node);
        // A remote node outlives its connection until that is stopped.
        if new.node(name).is_some_and(|same| possibly_active(&new, after, same).len() >= services.len()) {
            continue;
        }
        let needs_fencing = old.options.fencing_enabled && old[node].unclean() && old[node].is(NodeFlags::SEEN);
        let is_busy = Memory::read(&before)?.active_plan.under_way().any(|step| step.node() == Some(name));
        if needs_fencing || is_busy || !services.is_empty() {
            return Err(ClusterError::NodeInUse { name: name.into(), services });
        }
        if let Some(state) = state(&old, after, node) {
            after.remove(state);
        }
    }
    Ok(())
}

fn state(m: &Model, cib: &Document, node: NodeIx) -> Option<XmlNode> {
    cib.children(cib.child(cib.root(), "status")?).find(|&state| cib.id(state) == Some(m.text(m[node].id)))
}

/// The services that run on a node, and those that have not been probed there since a cleanup emptied their history.
fn possibly_active(m: &Model, cib: &Document, node: NodeIx) -> Vec<String> {
    let histories =
        state(m, cib, node).filter(|_| m[node].online()).and_then(|state| cib.path(state, &["lrm", "lrm_resources"]));
    let emptied = histories.into_iter().flat_map(|all| cib.children(all)).filter(|&n| cib.first_node(n).is_none());
    let active = m[node].active.iter().map(|&r| displayed_id(m, r));
    active.chain(emptied.filter_map(|n| cib.id(n))).map(str::to_owned).collect()
}
