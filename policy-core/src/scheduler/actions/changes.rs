//! Finds changes of the configuration since operations were carried out `[AC-6]` `[AC-7.2]` `[AC-7.3]` `[ST-16.6]`.

use super::create::{create, create_op, reason_softly};
use super::fence::clear_failcount;
use super::operation::{find_enabled, readable_interval};
use super::{recurring, unfence};
use crate::scheduler::model::{
    ActionKey, DeferredCheck, EntryIx, HistoryIx, Kind, Kinds, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx,
    Task,
};
use crate::scheduler::ordering::order;
use crate::scheduler::status::digest::{self, Match};
use crate::scheduler::status::{active_range, fail_count, primitive_of_replica};

/// Checks the history of every usable node against the configuration `[AC-6.1]`.
pub(crate) fn changes(m: &mut Model) {
    for node in m.nodes_in_order() {
        if !m[node].is(NodeFlags::MAINTENANCE) && !m[node].available() {
            continue;
        }
        for history in m[node].histories.clone() {
            if m[history].entries.is_empty() {
                continue;
            }
            for r in resources_to_check(m, history, node) {
                check_resource(m, r, node, history);
            }
        }
    }
}

/// The primitives that a history may be about, last found first, if they are active on its node, removed, or have
/// another agent.
fn resources_to_check(m: &Model, history: HistoryIx, node: NodeIx) -> Vec<ResourceIx> {
    let is_configured = || primitive_of_replica(m, m[history].id, node).is_some();
    let matters = |r: ResourceIx| {
        let is_removed = m[r].is(ResourceFlags::REMOVED) && !is_configured();
        m[r].active.contains(&node) || is_removed || agent_differences(m, r, history) > 0
    };
    let mut found: Vec<_> =
        m.named(m[history].id).iter().copied().filter(|&r| m[r].is_primitive() && matters(r)).collect();
    if found.len() > 1 {
        found.sort_by_cached_key(|&r| m.position(r));
        found.dedup();
        found.reverse();
    }
    found
}

/// One resource on one node `[AC-6.2]`.
fn check_resource(m: &mut Model, r: ResourceIx, node: NodeIx, history: HistoryIx) {
    if m[r].is(ResourceFlags::REMOVED) {
        let top = m.top(r);
        if m[top].kind() != Kind::Clone || m[top].is(ResourceFlags::UNIQUE) {
            clean_up(m, r, node);
        }
        return;
    }
    let active = m[r].active.contains(&node);
    if active && m.skipped_restart(r).is_some() {
        return;
    }
    if agent_changed(m, r, node, history, active) {
        clean_up(m, r, node);
    }
    if !active {
        return;
    }
    let sorted = crate::scheduler::status::order::sorted(m, history);
    let entries = active_range(m, &sorted);
    // The failure of an unmanaged resource is never cleared, so its entry would restart the monitor in every plan.
    let keeps_failures = m.strict.enabled && !m[r].flags.any(ResourceFlags::MANAGED | ResourceFlags::MAINTENANCE);
    for (at, &entry) in entries.iter().enumerate() {
        let repeats_it =
            |&later: &EntryIx| (m[later].task, m[later].interval_ms) == (m[entry].task, m[entry].interval_ms);
        if !(keeps_failures && m[entry].interval_ms > 0 && entries[at + 1..].iter().any(repeats_it)) {
            check_entry_of_active(m, r, node, entry);
        }
    }
}

/// How many of the agent's type, class and provider differ from the recorded ones.
fn agent_differences(m: &Model, r: ResourceIx, history: HistoryIx) -> usize {
    let (h, c) = (&m[history], &m[r]);
    usize::from(h.agent != c.agent) + usize::from(h.class != c.class) + usize::from(h.provider != c.provider)
}

/// Whether the agent's type, class or provider differs from the recorded one. An active resource is then stopped
/// `[AC-6.3]`.
fn agent_changed(m: &mut Model, r: ResourceIx, node: NodeIx, history: HistoryIx, active: bool) -> bool {
    let differences = agent_differences(m, r, history);
    for _ in 0..differences {
        if active {
            unfence::trigger(m, Some(r), node, Some("Device definition changed"));
        }
    }
    if differences > 0 && active {
        create_op(m, r, Task::Stop, Some(node), false);
        m[r].flags.insert(ResourceFlags::START_PENDING);
    }
    differences > 0
}

/// Whether a deleted resource is about to be stopped, and has no fail count whose removal would cause another plan. A
/// container counts as failed when an action in it has failed.
fn is_last_plan_for(m: &mut Model, r: ResourceIx) -> bool {
    let resource = &m[r];
    let is_stopping = resource.is(ResourceFlags::MANAGED) && !resource.is(ResourceFlags::BLOCKED);
    m.strict.enabled
        && is_stopping
        && resource.is(ResourceFlags::REMOVED)
        && m.nodes_in_order().into_iter().all(|node| fail_count(m, r, node, true, false, None).0.value() == 0)
}

/// Removes the history of a resource from a node `[AC-7.3]`.
fn clean_up(m: &mut Model, r: ResourceIx, node: NodeIx) {
    let is_failed = m[r].is(ResourceFlags::FAILED);
    if (is_failed && !is_last_plan_for(m, r)) || m[node].unclean() || !m[node].online() {
        return;
    }
    create_op(m, r, Task::Delete, Some(node), false);
    order(
        m,
        (r, Task::Stop),
        (r, Task::Delete),
        if is_failed { Kinds::ORDERED | Kinds::BLOCKS } else { Kinds::ORDERED },
    );
    order(m, (r, Task::Delete), (r, Task::Start), Kinds::ORDERED);
}

/// An entry of a resource that is active on the node `[AC-6.2]` step 5.
fn check_entry_of_active(m: &mut Model, r: ResourceIx, node: NodeIx, entry: EntryIx) {
    let e = &m[entry];
    let (Some(task), interval_ms, call_id) = (e.task, e.interval_ms, e.call_id) else { return };
    if interval_ms > 0 && (m[r].is(ResourceFlags::MAINTENANCE) || m[node].is(NodeFlags::MAINTENANCE)) {
        recurring::cancel_call(m, r, task, interval_ms, node, &call_id.to_string());
        return;
    }
    let once = [Task::Monitor, Task::Start, Task::Promote, Task::MigrateFrom];
    let is = |wanted: &Task| task.eq_ignore_case(*wanted, &m.symbols);
    // A demotion replaces the entry of the promotion, and a restart can be interrupted after it.
    if interval_ms == 0 && !(once.iter().any(is) || (m.strict.enabled && task == Task::Demote)) {
        return;
    }
    if digest::needs_host_address(m, r) {
        m.deferred.push(DeferredCheck { resource: r, node, entry, active: true });
    } else {
        check_and_clear(m, r, node, entry);
    }
}

fn check_and_clear(m: &mut Model, r: ResourceIx, node: NodeIx, entry: EntryIx) {
    if check_entry(m, r, node, entry)
        && fail_count(m, r, node, true, false, None).0.value() != 0
        && (!m[r].is(ResourceFlags::FAILED) || m.may_clear_failure(r))
    {
        clear_failcount(m, r, node, false);
    }
}

/// Checks that had to wait for the assignment of a bundle's container, newest first `[AC-6.6]` `[ST-16.8]`.
pub(crate) fn deferred_changes(m: &mut Model) {
    let deferred = core::mem::take(&mut m.deferred);
    for check in deferred.into_iter().rev() {
        let DeferredCheck { resource, node, entry, active } = check;
        if active {
            check_and_clear(m, resource, node, entry);
        } else if digest::compare(m, resource, node, entry).differs() {
            clear_failcount(m, resource, node, false);
        }
    }
}

/// Whether the parameters of an entry differ from the current configuration. If so, plans the necessary actions
/// `[AC-6.4]`.
fn check_entry(m: &mut Model, r: ResourceIx, node: NodeIx, entry: EntryIx) -> bool {
    let e = &m[entry];
    let (Some(task), interval_ms, call_id) = (e.task, e.interval_ms, e.call_id) else { return false };
    let can_reload = e.restart_digest.is_some();
    if interval_ms > 0 && find_enabled(m, r, task, interval_ms).is_none() {
        if m.options.cancel_removed_actions {
            recurring::cancel_call(m, r, task, interval_ms, node, &call_id.to_string());
        }
        return true;
    }
    let result = digest::compare(m, r, node, entry);
    let key_task = match task {
        Task::Monitor | Task::MigrateFrom | Task::Promote | Task::Demote if interval_ms == 0 => Task::Start,
        task => task,
    };
    let is_private = m.sanitized && result != Match::Same && digest::only_private_changed(m, r, node, entry);
    if is_private && (!m.strict.enabled || digest::hides_private(m, r, node, entry)) {
        let magic = m[entry].magic_text.map_or("", |magic| m.text(magic)).to_owned();
        let text = format!(
            "Only 'private' parameters to {}-interval {} for {} on {} changed: {magic}",
            readable_interval(interval_ms),
            key_task.text(&m.symbols),
            m.id(r),
            m.node_name(node),
        );
        m.notes.push(text);
        return false;
    }
    match result {
        Match::Same => return false,
        Match::Restart => force_restart(m, r, node, key_task, interval_ms),
        Match::Unknown | Match::Different if interval_ms > 0 => {
            recurring::reschedule(m, r, key_task, interval_ms, node)
        }
        Match::Unknown | Match::Different if can_reload => {
            unfence::trigger(m, Some(r), node, Some("Device parameters changed (reload)"));
            reload(m, r, node);
        }
        Match::Unknown | Match::Different => force_restart(m, r, node, key_task, interval_ms),
    }
    true
}

fn force_restart(m: &mut Model, r: ResourceIx, node: NodeIx, task: Task, interval_ms: u32) {
    let key = ActionKey::Op { task, interval_ms };
    let required = create(m, r, key, task, None, false);
    m[required].reason = Some("resource definition change".into());
    unfence::trigger(m, Some(r), node, Some("Device parameters changed"));
}

/// Makes the agent apply its new parameters without a restart.
fn reload(m: &mut Model, r: ResourceIx, node: NodeIx) {
    if !m[r].is(ResourceFlags::MANAGED) || m[r].is(ResourceFlags::FAILED) {
        return;
    }
    if m[r].is(ResourceFlags::START_PENDING) {
        create_op(m, r, Task::Stop, Some(node), false);
        return;
    }
    m[r].flags.insert(ResourceFlags::RELOAD);
    let reload = create_op(m, r, Task::ReloadAgent, Some(node), false);
    reason_softly(m, reload, "resource definition change");
    for then in [Task::Stop, Task::Demote] {
        order(m, reload, (r, then), Kinds::ORDERED | Kinds::THEN_CANCELS_FIRST);
    }
}

/// Clears fail counts of removed resources `[AC-7.2]`.
pub(crate) fn removed_failcounts(m: &mut Model) {
    if !m.options.stop_removed_resources {
        return;
    }
    for r in m.top.clone() {
        if !m[r].is(ResourceFlags::REMOVED) {
            continue;
        }
        for node in m.nodes_in_order() {
            let is_its_own = m[node].online() && primitive_of_replica(m, m[r].id, node).is_none();
            if is_its_own && fail_count(m, r, node, true, false, None).0.value() != 0 {
                let clear = clear_failcount(m, r, node, false);
                order(m, clear, (r, Task::Stop), Kinds::ORDERED);
            }
        }
    }
}
