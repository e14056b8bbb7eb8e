//! Orderings between the actions on remote and guest nodes and their connections `[AC-14]`.

use super::create::first;
use super::fence::{can_be_fenced, launcher, mark_for_fencing};
use super::probe::is_probed_at_once;
use crate::scheduler::model::{
    ActionIx, ActionKey, Kinds, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Role, Task, sym,
};
use crate::scheduler::ordering::order;
use crate::scheduler::status::awaits_maintenance;

/// The future state of a remote node's connection `[AC-14.2]`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Connection {
    /// Not known.
    Unknown,
    /// Up all the time.
    Alive,
    /// Temporarily down.
    Reconnecting,
    /// Stopped on purpose.
    Stopped,
    /// Lost.
    Failed,
}

/// The state of a connection `[AC-14.2]`.
pub(super) fn connection_state(m: &Model, connection: ResourceIx) -> Connection {
    let c = &m[connection];
    let current = m.current_node(connection);
    let next = m.next_role(connection);
    if next == Role::Stopped || c.assigned.is_none() {
        if current.is_some_and(|node| m[node].unclean()) {
            return Connection::Failed;
        }
        if !c.is(ResourceFlags::FAILED) {
            return Connection::Stopped;
        }
        // Only a fencing request for the node itself counts, not that it goes down together with its connection.
        let fenced =
            c.remote_node.is_some_and(|node| m[node].is(NodeFlags::REMOTE_FENCED) && !m.shutdown_requested(node));
        if next == Role::Stopped && c.reconnect_interval_ms > 0 && fenced {
            return Connection::Unknown;
        }
        return Connection::Failed;
    }
    match current {
        None => Connection::Unknown,
        Some(node) if m[node].unclean() || !m[node].online() => Connection::Reconnecting,
        Some(_) if c.active.len() > 1 && c.partial_source.is_some() && c.partial_target.is_some() => {
            Connection::Reconnecting
        }
        Some(_) => Connection::Alive,
    }
}

/// Orders all actions on remote and guest nodes, newest first `[AC-14.1]`.
pub(crate) fn remote_orderings(m: &mut Model) {
    if !m.has_remote_nodes {
        return;
    }
    for at in (0..m.actions.len()).rev() {
        let a = ActionIx::new(at);
        let Some(r) = m[a].resource else {
            unfence_after_connection(m, a);
            continue;
        };
        if m[r].is(ResourceFlags::REMOTE_CONNECTION) && m[a].task == Task::ClearFailcount {
            order(m, a, (r, Task::Start), Kinds::ORDERED);
            continue;
        }
        let Some(node) = m[a].node.filter(|&n| m[n].is_remote_type()) else { continue };
        let Some(connection) = m[node].connection.filter(|_| !m[a].pseudo()) else { continue };
        if m[a].task == Task::Start && !(m.strict.enabled && may_stop_first(m, r, node, connection)) {
            for at in (0..m[r].actions.len()).rev() {
                let stop = m[r].actions[at];
                if m[stop].task == Task::Stop && m[stop].node != Some(node) {
                    order(m, (connection, Task::Start), stop, Kinds::ORDERED);
                }
            }
        }
        let task = match m[a].task {
            Task::MigrateTo | Task::MigrateFrom => Task::Stop,
            task => task,
        };
        if m.strict.enabled && m[a].key == ActionKey::of(Task::Monitor) && is_frozen(m, connection) {
            continue;
        }
        if m[a].key == ActionKey::of(Task::Monitor) && is_probed_at_once(m, node) {
            before_stop(m, a, connection, Kinds::NONE);
            order(m, a, (connection, Task::MigrateTo), Kinds::GUEST_OK);
            continue;
        }
        if m.strict.enabled && task == Task::ClearFailcount && is_cleared_first(m, r, node, connection) {
            continue;
        }
        if m[node].is_guest() {
            order_on_guest(m, a, task, node, connection);
        } else {
            order_on_remote(m, a, task, node, connection);
        }
    }
}

/// Unfencing gives the disk back to services that have survived on a remote host. Its connection brings the inventory
/// that names them, and aborts the transition.
fn unfence_after_connection(m: &mut Model, a: ActionIx) {
    let unfences = || m.symbols.find("stonith_action").and_then(|name| m[a].meta.get(name)) == Some(sym::ON);
    let host = m[a].node.filter(|&node| m.strict.enabled && m[node].is_remote() && unfences());
    if let Some(connection) = host.and_then(|node| m[node].connection) {
        order(m, (connection, Task::Start), a, Kinds::ORDERED);
    }
}

/// Whether a resource that starts on a remote node stops elsewhere without waiting for the connection to start. Stops on
/// that node come before a move of the connection, and any of them may be ordered after this one.
fn may_stop_first(m: &Model, r: ResourceIx, node: NodeIx, connection: ResourceIx) -> bool {
    m[r].active.contains(&node) || (!m[node].active.is_empty() && connection_state(m, connection) == Connection::Alive)
}

/// Whether a fail count is cleared without waiting for the connection to start. That of a removed resource is cleared
/// before its stop, which a move of the connection waits for. On a failed guest, it would abort the guest's restart.
fn is_cleared_first(m: &Model, r: ResourceIx, node: NodeIx, connection: ResourceIx) -> bool {
    let has_failed = |guest| [guest, connection].iter().any(|&it| m[it].is(ResourceFlags::FAILED));
    m[r].is(ResourceFlags::REMOVED)
        && connection_state(m, connection) == Connection::Alive
        && !launcher(m, node).is_some_and(has_failed)
}

/// Whether a connection works, but is blocked, as by a ticket. Its start can never run, so no probe may wait for it.
fn is_frozen(m: &Model, connection: ResourceIx) -> bool {
    let is_open = matches!(m[connection].active[..], [member] if m[member].online() && !m[member].unclean());
    is_open && m[connection].is(ResourceFlags::BLOCKED) && !m[connection].is(ResourceFlags::FAILED)
}

fn after_start(m: &mut Model, connection: ResourceIx, a: ActionIx, extra: Kinds) {
    order(m, (connection, Task::Start), a, Kinds::GUEST_OK | Kinds::BLOCKS | extra);
}

fn before_stop(m: &mut Model, a: ActionIx, connection: ResourceIx, extra: Kinds) {
    order(m, a, (connection, Task::Stop), Kinds::GUEST_OK | extra);
}

/// Whether an operation is recurring: its meta interval is above 0.
fn is_recurring(m: &Model, a: ActionIx) -> bool {
    let interval = m[a].meta.get(sym::INTERVAL);
    interval.is_some_and(|interval| m.text(interval).parse::<u32>().is_ok_and(|ms| ms > 0))
}

fn order_on_remote(m: &mut Model, a: ActionIx, task: Task, node: NodeIx, connection: ResourceIx) {
    let state = connection_state(m, connection);
    let implied = Kinds::FIRST_IMPLIES_THEN;
    match task {
        Task::Start | Task::Promote => {
            let extra = if state == Connection::Failed { implied } else { Kinds::NONE };
            after_start(m, connection, a, extra);
        }
        Task::Stop => match state {
            Connection::Alive => before_stop(m, a, connection, Kinds::THEN_IMPLIES_FIRST),
            Connection::Failed if awaits_maintenance(m, node) => after_start(m, connection, a, Kinds::NONE),
            Connection::Failed => {
                mark_for_fencing(m, node, "resources are active but connection is unrecoverable", false);
            }
            _ if m.next_role(connection) == Role::Stopped => before_stop(m, a, connection, Kinds::THEN_IMPLIES_FIRST),
            _ => after_start(m, connection, a, Kinds::NONE),
        },
        Task::Demote => match state {
            Connection::Reconnecting | Connection::Unknown => after_start(m, connection, a, Kinds::NONE),
            // Unless a stop follows it, nothing else keeps the connection open for it.
            Connection::Alive if m.strict.enabled => before_stop(m, a, connection, Kinds::NONE),
            _ => {}
        },
        // A demotion or stop may wait for it, and has to run even if the connection cannot start again.
        Task::Cancel if m.strict.enabled && matches!(state, Connection::Alive | Connection::Stopped) => {}
        _ if is_recurring(m, a) => after_start(m, connection, a, implied),
        _ => {
            if task == Task::Monitor && state == Connection::Failed && !awaits_maintenance(m, node) {
                mark_for_fencing(m, node, "resources are in unknown state and connection is unrecoverable", false);
            }
            if state == Connection::Stopped && m.current_node(connection).is_some() {
                before_stop(m, a, connection, Kinds::BLOCKS);
            } else {
                after_start(m, connection, a, Kinds::NONE);
            }
        }
    }
}

fn order_on_guest(m: &mut Model, a: ActionIx, task: Task, node: NodeIx, connection: ResourceIx) {
    let Some(guest) = launcher(m, node) else { return };
    let failed = m[guest].is(ResourceFlags::FAILED);
    if failed {
        mark_for_fencing(m, node, "container failed", false);
    }
    match task {
        Task::Start | Task::Promote => {
            let kinds = Kinds::GUEST_OK | Kinds::BLOCKS | Kinds::FIRST_IMPLIES_THEN;
            order(m, (guest, Task::Start), a, kinds);
            after_start(m, connection, a, Kinds::NONE);
        }
        Task::Stop | Task::Demote => {
            // A launcher whose probe has failed on another node counts as failed, too, but its guest is not fenced.
            let is_fenced = m[node].flags.any(NodeFlags::REMOTE_RESET | NodeFlags::UNCLEAN);
            // One that is lost with its host is fenced although its launcher has not failed, and that implies the action.
            let is_implied = m.strict.enabled && m[node].is(NodeFlags::REMOTE_RESET) && can_be_fenced(m, node);
            if !is_implied && (!failed || (m.strict.enabled && !is_fenced)) {
                before_stop(m, a, connection, Kinds::NONE);
            }
            // After a refresh of its launcher, a guest counts as down until a probe finds that.
            if m.strict.enabled && m[guest].active.is_empty() {
                order(m, (guest, Task::Monitor), a, Kinds::ORDERED);
            }
        }
        _ if is_recurring(m, a) => {
            // Cancellations and user-defined operations are not known by name here.
            let known = matches!(
                task,
                Task::Monitor
                    | Task::Notify
                    | Task::DoShutdown
                    | Task::Stonith
                    | Task::Running
                    | Task::Stopped
                    | Task::Promoted
                    | Task::Demoted
                    | Task::Notified
            );
            if known {
                after_start(m, connection, a, Kinds::FIRST_IMPLIES_THEN);
            }
        }
        _ => after_start(m, connection, a, Kinds::NONE),
    }
}

/// The newest stop of a resource.
pub(super) fn newest_stop(m: &Model, r: ResourceIx) -> Option<ActionIx> {
    first(m, r, Task::Stop, None)
}
