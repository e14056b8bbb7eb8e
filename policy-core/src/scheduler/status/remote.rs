//! Remote and guest nodes [ST-6].

use super::{NodeState, Status, active_range, order};
use crate::scheduler::actions::histories;
use crate::scheduler::config::add_attributes;
use crate::scheduler::model::{Entry, Model, NodeFlags, NodeIx, Resource, ResourceFlags, ResourceIx, Role, sym};
use cib_core::rules::{integer_with_minimum, is_true, parse_boolean};

/// The attribute of a `node_state` that repeats `node_fenced` if the planner may rely on that.
pub(crate) const DOWN_SINCE: &str = "down_since";

/// Reads whether a remote node was fenced. If nothing was recorded there since, it runs nothing until it is connected.
pub(super) fn read_fencing(m: &mut Model, status: &Status<'_>, state: &NodeState, node: NodeIx) {
    let [fenced, down] = ["node_fenced", DOWN_SINCE].map(|name| status.cib.attr(state.element, name));
    let is_fenced = integer_with_minimum(fenced, 0) != 0;
    m[node].flags.set(NodeFlags::REMOTE_FENCED, is_fenced);
    // A connection and a fencing both write that attribute. The stop after a failed attempt to connect does not.
    let is_member = !matches!(status.cib.attr(state.element, "in_ccm"), None | Some("0" | "false"));
    if fenced.is_some() || is_member || !state.histories.is_empty() {
        m.strict.seen_remotes.insert(node);
    }
    if m.strict.enabled && is_fenced && down == fenced && state.histories.is_empty() && m[node].is_remote() {
        m.strict.fenced_hosts.insert(node);
    }
}

/// Whether a configured remote host or guest has been neither connected nor fenced. A deleted one loses its status.
pub(crate) fn is_unseen(m: &Model, node: NodeIx) -> bool {
    m[node].connection.is_some_and(|it| !m[it].is(ResourceFlags::REMOVED)) && !m.strict.seen_remotes.contains(&node)
}

impl Model {
    /// Whether a connection counts as active, but its monitor has failed, so that it carries no operations.
    pub(crate) fn is_lost(&self, connection: ResourceIx) -> bool {
        let has_failed = |e: &Entry| e.interval_ms > 0 && e.call_id >= 0 && e.rc != Some(e.expected);
        let ends_in_failure = |h| active_range(self, &order::sorted(self, h)).iter().any(|&e| has_failed(&self[e]));
        self[connection].is(ResourceFlags::FAILED)
            && matches!(self[connection].active[..], [member] if histories(self, connection, member).any(ends_in_failure))
    }
}

/// Decides whether the node is up, by its connection and launcher [ST-6.2].
pub(super) fn determine_online(m: &mut Model, node: NodeIx) {
    let Some(connection) = m[node].connection else {
        m[node].flags.remove(NodeFlags::ONLINE);
        return;
    };
    let launcher = m[connection].launcher;
    let role = m[connection].role;
    let host = match (launcher, &m[connection].active[..]) {
        (Some(_), &[host]) => Some(host),
        _ => None,
    };
    if m.strict.fenced_hosts.contains(&node) {
        // An open connection leads to the boot that was fenced, whether or not its member has recorded the loss.
        let it = &mut m[connection];
        if role == Role::Started && it.is(ResourceFlags::MANAGED) && !it.is(ResourceFlags::START_PENDING) {
            it.flags.insert(ResourceFlags::FAILED | ResourceFlags::STOP_IF_FAILED);
        }
        m[node].flags.remove(NodeFlags::ONLINE);
        return;
    }
    if role == Role::Started {
        m[node].flags.insert(NodeFlags::ONLINE);
        if m[connection].next_role == Role::Stopped {
            m[node].flags.insert(NodeFlags::SHUTDOWN);
        }
    }
    if launcher.is_some_and(|l| m[l].is(ResourceFlags::FAILED)) {
        m[node].flags.remove(NodeFlags::ONLINE);
        m[node].flags.insert(NodeFlags::REMOTE_RESET);
    } else if m[connection].is(ResourceFlags::FAILED) {
        m[node].flags.remove(NodeFlags::ONLINE);
    } else if role == Role::Stopped || launcher.is_some_and(|l| m.role(l) == Role::Stopped) {
        m[node].flags.remove(NodeFlags::ONLINE | NodeFlags::REMOTE_RESET);
    } else if host.is_some_and(|h| !m[h].online() && m[h].unclean()) {
        m[node].flags.remove(NodeFlags::ONLINE);
        m[node].flags.insert(NodeFlags::REMOTE_RESET);
    }
}

/// Whether a remote node lacks its connection only because the members are in maintenance or standby. Fencing it would
/// gain nothing, because no member could take its resources.
pub(crate) fn awaits_maintenance(m: &Model, node: NodeIx) -> bool {
    lacks_member(m, node, NodeFlags::MAINTENANCE | NodeFlags::STANDBY)
}

/// Whether no member is connected to a remote node, and none can be, some for one of these reasons.
fn lacks_member(m: &Model, node: NodeIx, reasons: NodeFlags) -> bool {
    let members = || m.nodes.iter().filter(|it| !it.is_remote_type() && it.online());
    let is_closed = |it: &Resource| !it.is(ResourceFlags::FAILED) && !it.active.iter().any(|&at| m[at].online());
    m.strict.enabled
        && m[node].is_remote()
        && m[node].connection.is_some_and(|connection| is_closed(&m[connection]))
        && members().any(|it| it.flags.any(reasons))
        && !members().any(|it| it.available())
}

/// Decides on a node without a status entry.
pub(super) fn without_status(m: &mut Model, node: NodeIx) {
    determine_online(m, node);
    delay_startup_fencing(m, node);
}

/// That can wait while no member is free to start anything.
fn delay_startup_fencing(m: &mut Model, node: NodeIx) {
    if lacks_member(m, node, NodeFlags::MAINTENANCE | NodeFlags::STANDBY | NodeFlags::SHUTDOWN) {
        m[node].flags.remove(NodeFlags::UNCLEAN);
    }
}

/// Reads the status entry of a remote node [ST-6.3].
pub(super) fn attributes(m: &mut Model, status: &Status<'_>, state: &NodeState, node: NodeIx) {
    let (cib, element) = (status.cib, state.element);
    let maintenance = integer_with_minimum(cib.attr(element, "node_in_maintenance"), 0) != 0;
    m[node].flags.set(NodeFlags::REMOTE_MAINTENANCE, maintenance);
    if m.strict.enabled && m[node].is_remote() && !m[node].online() && is_unseen(m, node) {
        delay_startup_fencing(m, node);
    } else if !m[node].is(NodeFlags::REMOTE_RESET) {
        m[node].flags.remove(NodeFlags::UNCLEAN);
        m[node].flags.insert(NodeFlags::SEEN);
    }
    add_attributes(m, node, Some((cib, cib.child(element, "transient_attributes"))), None);
    if m.shutdown_requested(node) {
        m[node].flags.insert(NodeFlags::SHUTDOWN);
    }
    if is_true(m.attribute(node, sym::STANDBY)) {
        m[node].flags.insert(NodeFlags::STANDBY);
    }
    let unmanaged = m[node].connection.is_some_and(|c| !m[c].is(ResourceFlags::MANAGED));
    if unmanaged || awaits_maintenance(m, node) || is_true(m.attribute(node, sym::MAINTENANCE)) {
        m[node].flags.insert(NodeFlags::MAINTENANCE);
    }
    let discovery = m.attribute(node, sym::RESOURCE_DISCOVERY_ENABLED).map(parse_boolean);
    if discovery.is_some_and(|d| d != Some(true)) {
        if m[node].is_remote() && !m.options.fencing_enabled {
            let text = format!(
                "Ignoring resource-discovery-enabled attribute on Pacemaker Remote node {} because fencing is disabled",
                m.node_name(node)
            );
            m.config_warning(text);
        } else {
            m[node].flags.remove(NodeFlags::PROBES_ALLOWED);
        }
    }
}
