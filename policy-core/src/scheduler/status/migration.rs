//! Live migrations in history [ST-11].

use super::entry::{Case, add_active, online_node, status};
use super::order::{newer, newer_in};
use crate::scheduler::actions::create_op;
use crate::scheduler::model::{
    EntryIx, HistoryIx, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Role, Symbol, Task,
};

/// Source and target of a migration according to its entry; none if they do not match the node of the entry.
fn ends(m: &mut Model, case: &Case, here: fn(&Model, &Case) -> Option<Symbol>) -> Option<(Symbol, Symbol)> {
    let entry = &m[case.entry];
    let id = entry.id.map_or("", |id| m.text(id)).to_owned();
    let (Some(source), Some(target)) = (entry.migrate_source, entry.migrate_target) else {
        m.config_error(format!("Ignoring resource history entry {id} without migrate_source and migrate_target"));
        return None;
    };
    let mine = here(m, case)?;
    if !m.text(mine).eq_ignore_ascii_case(m.node_name(case.node)) {
        let which = if mine == source { "migrate_source" } else { "migrate_target" };
        let text = format!(
            "Ignoring resource history entry {id} because {which}='{}' does not match {}",
            m.text(mine),
            m.node_name(case.node)
        );
        m.config_error(text);
        return None;
    }
    Some((source, target))
}

/// The histories of the resource on the node of this name.
fn histories<'m>(m: &'m Model, case: &Case, node: Symbol) -> &'m [HistoryIx] {
    m.histories_of(node, m[case.r].id)
}

/// Further conditions besides the operation.
#[derive(Clone, Copy, Default)]
struct Wanted {
    source: Option<Symbol>,
    target: Option<Symbol>,
    rc: Option<i32>,
}

/// "one op": the only entry that matches.
fn one(m: &Model, case: &Case, task: Task, node: Symbol, wanted: Wanted) -> Option<EntryIx> {
    let mut found = histories(m, case, node).iter().flat_map(|&h| m[h].entries()).filter(|&e| {
        let e = &m[e];
        e.task == Some(task)
            && wanted.source.is_none_or(|s| e.migrate_source == Some(s))
            && wanted.target.is_none_or(|t| e.migrate_target == Some(t))
    });
    let (first, None) = (found.next()?, found.next()) else { return None };
    let e = &m[first];
    wanted.rc.is_none_or(|rc| e.rc == Some(rc) && e.status == Some(status::DONE)).then_some(first)
}

fn non_monitor_after(m: &Model, case: &Case, node: Symbol, entry: EntryIx) -> bool {
    has_newer_change(m, histories(m, case, node), entry)
}

/// Whether the resource is an instance of an anonymous clone, whose history has no number.
fn is_anonymous(m: &Model, case: &Case) -> bool {
    m.history_name(case.r) != m[case.r].id
}

/// Whether an instance of an anonymous clone was stopped or started after this entry. The other rules do not find its
/// history, and would take a finished migration to a remote node for a failed one.
fn is_superseded(m: &Model, case: &Case, node: Symbol) -> bool {
    let histories = m.histories_of(node, m.history_name(case.r));
    is_anonymous(m, case) && has_newer_change(m, histories, case.entry)
}

/// Recovers an anonymous instance whose source has not been stopped after its migration. The history of the target
/// belongs to another instance, so placement cannot continue the migration.
fn recover_anonymous(m: &mut Model, case: &Case, target: Symbol) {
    note_departure(m, case, target);
    if is_superseded(m, case, target) {
        m[case.r].role = Role::Stopped;
        return dangle(m, case);
    }
    m[case.r].role = Role::Started;
    fail(m, case.r);
    suspect(m, case, target);
    if let Some(node) = online_node(m, target) {
        begin_partial(m, case, case.node, node);
        add_active(m, case, node, true);
    }
}

/// Records a migration that can be finished ([CT-5.17]). A connection needs none: it stays open on its source.
fn note_departure(m: &mut Model, case: &Case, target: Symbol) {
    if m.strict.enabled && !m[case.r].is(ResourceFlags::REMOTE_CONNECTION) {
        m[case.r].departure = m.node(m.text(target)).map(|target| (case.entry, case.node, target));
    }
}

fn has_newer_change(m: &Model, histories: &[HistoryIx], entry: EntryIx) -> bool {
    let [history] = histories else { return false };
    m[*history].entries().any(|e| {
        let task = m[e].task;
        let counts = matches!(task, Some(Task::Start | Task::Stop | Task::MigrateTo | Task::MigrateFrom));
        e != entry && counts && newer_in(m, *history, e, entry)
    })
}

/// The targets of the migrations that are the last change of a resource on a node where it counts as active.
fn open_migration_targets(m: &Model, r: ResourceIx) -> impl Iterator<Item = Symbol> {
    m[r].active.iter().flat_map(move |&source| {
        let histories = m.histories_of(m[source].name, m.history_name(r));
        let is_open = move |&e: &EntryIx| m[e].task == Some(Task::MigrateTo) && !has_newer_change(m, histories, e);
        histories.iter().flat_map(|&h| m[h].entries()).filter(is_open).filter_map(|e| m[e].migrate_target)
    })
}

/// Whether a resource may have migrated to a node that is lost.
pub(in crate::scheduler) fn has_lost_migration_target(m: &Model, r: ResourceIx) -> bool {
    open_migration_targets(m, r).any(|it| m.node(m.text(it)).is_none_or(|node| !m[node].online() || m[node].unclean()))
}

impl Model {
    /// Whether an operation of a resource has failed on a node since its last start or stop there.
    pub(in crate::scheduler) fn has_failed_on(&self, r: ResourceIx, node: NodeIx) -> bool {
        let histories = self.histories_of(self[node].name, self.history_name(r));
        let mut failures = self.failed.iter().filter(|it| it.resource == r && it.node == node);
        failures.any(|it| !has_newer_change(self, histories, it.entry))
    }
}

/// Whether a resource that counts as active on a node may not be running there: a migration of it is unfinished, or an
/// operation has failed there since its last start.
pub(in crate::scheduler) fn may_not_be_running(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    open_migration_targets(m, r).next().is_some() || m.has_failed_on(r, node)
}

fn not_running_after(m: &Model, case: &Case, node: Symbol, entry: EntryIx) -> bool {
    let wanted = Wanted { rc: Some(7), ..Wanted::default() };
    let probe = one(m, case, Task::Monitor, node, wanted);
    probe.is_some_and(|e| histories(m, case, node).iter().all(|&history| newer_in(m, history, e, entry)))
}

fn unknown_on(m: &Model, case: &Case, node: Symbol) -> bool {
    !histories(m, case, node).iter().flat_map(|&h| m[h].entries()).any(|e| m[e].rc.is_some_and(|rc| rc != 193))
}

/// Whether the history on a node only says that the resource runs there, as after a refresh.
fn is_found_running(m: &Model, case: &Case, node: Symbol) -> bool {
    let is_running =
        |e: EntryIx| matches!(m[e].task, Some(Task::Monitor | Task::ReloadAgent)) && matches!(m[e].rc, Some(0 | 193));
    !unknown_on(m, case, node) && histories(m, case, node).iter().flat_map(|&h| m[h].entries()).all(is_running)
}

/// Whether the source has not ended a migration, and only clocks could say that the target was stopped since.
fn is_order_unknown(m: &Model, case: &Case, target: Symbol) -> bool {
    let coordinator = |e: EntryIx| m[e].magic.map(|key| key.uuid);
    let mut entries = histories(m, case, target).iter().flat_map(|&h| m[h].entries());
    entries.all(|e| coordinator(e) != coordinator(case.entry))
        && !non_monitor_after(m, case, m[case.node].name, case.entry)
        && !not_running_after(m, case, m[case.node].name, case.entry)
}

fn newer_state_after(m: &Model, case: &Case, node: Symbol, to: Option<EntryIx>, from: Option<EntryIx>) -> bool {
    let Some(mut reference) = from.or(to) else { return false };
    if let (Some(to), Some(from)) = (to, from)
        && m[from].migrate_source == Some(node)
    {
        reference = to;
    }
    if m.strict.enabled && from.is_none() && is_order_unknown(m, case, node) {
        return false;
    }
    non_monitor_after(m, case, node, reference) || not_running_after(m, case, node, reference)
}

/// Whether a `migrate_from` may belong to an earlier migration between the same nodes.
fn is_outdated(m: &Model, case: &Case, target: Symbol, from: EntryIx) -> bool {
    m.strict.enabled
        && non_monitor_after(m, case, target, from)
        && (newer(m, case.entry, from) || !non_monitor_after(m, case, m[case.node].name, case.entry))
}

/// The resource may be active on this node. If that is a remote node or guest, it may not count as online yet, because
/// their histories are read last.
fn suspect(m: &mut Model, case: &Case, name: Symbol) {
    if let Some(node) = unread_node(m, name) {
        m.strict.migration_ends.push((case.r, node));
    }
}

fn unread_node(m: &Model, name: Symbol) -> Option<NodeIx> {
    m.node(m.text(name)).filter(|&it| m.strict.enabled && m[it].is_remote_type() && !m[it].is(NodeFlags::UNPACKED))
}

/// Continues the migrations that only lack the `migrate_from` of a working remote node. Has resources stopped on the
/// remote nodes where any other interrupted migration may have left them.
pub(super) fn recover_on_remote_nodes(m: &mut Model) {
    for (r, source, target) in std::mem::take(&mut m.strict.half_migrated) {
        if !m[target].online() || m[target].unclean() {
            fail(m, r);
            continue;
        }
        (m[r].partial_source, m[r].partial_target) = (Some(source), Some(target));
        super::active::add(m, r, target, false);
    }
    for (r, node) in std::mem::take(&mut m.strict.migration_ends) {
        if (m[node].online() || m[node].unclean()) && !m[r].active.contains(&node) {
            m[r].role = Role::Started;
            super::active::add(m, r, node, true);
            fail(m, r);
        }
    }
}

fn fail(m: &mut Model, r: ResourceIx) {
    let flags = &mut m[r].flags;
    flags.insert(ResourceFlags::FAILED | ResourceFlags::STOP_IF_FAILED);
    flags.remove(ResourceFlags::MIGRATABLE);
}

fn dangle(m: &mut Model, case: &Case) {
    m[case.r].dangling.insert(0, case.node);
}

/// Settles the move of a connection that maintenance has kept from finishing, and returns whether it is one.
fn ends_handover(m: &mut Model, case: &Case, target: Symbol, from: Option<EntryIx>) -> bool {
    m[case.r].role = match from {
        // The host has closed the connection of the source, whose process has ended since. Nothing is left to stop.
        Some(from) if m[from].rc == Some(0) && m[from].status == Some(status::DONE) && !m[case.node].online() => {
            Role::Stopped
        }
        // The source still has it, and can pass it to another member.
        None if m.node(m.text(target)).is_some_and(|node| m[node].is(NodeFlags::MAINTENANCE)) => Role::Started,
        _ => return false,
    };
    true
}

/// Whether a migration lacks only the result of the stop on its source.
fn is_stopping_source(m: &Model, case: &Case, target: Symbol, from: Option<EntryIx>) -> bool {
    let has_arrived = |from: EntryIx| {
        m[from].rc == Some(0) && m[from].status == Some(status::DONE) && !non_monitor_after(m, case, target, from)
    };
    let mut entries = histories(m, case, m[case.node].name).iter().flat_map(|&h| m[h].entries());
    m.strict.enabled
        && from.is_some_and(has_arrived)
        && entries.any(|e| m[e].task == Some(Task::Stop) && m[e].status == Some(status::PENDING))
}

/// [ST-11.2]
pub(super) fn migrate_to_succeeded(m: &mut Model, case: &Case) {
    let Some((source, target)) = ends(m, case, |m, c| m[c.entry].migrate_source) else { return };
    let from = one(m, case, Task::MigrateFrom, target, Wanted { source: Some(source), ..Wanted::default() });
    let from = from.filter(|&from| !is_outdated(m, case, target, from));
    // A source that a later probe has found empty is never stopped.
    let is_vacated = m.strict.enabled && from.is_none() && not_running_after(m, case, source, case.entry);
    let source_newer =
        is_vacated || (non_monitor_after(m, case, source, case.entry) && !is_stopping_source(m, case, target, from));
    let has_arrived = from.is_some() || (m.strict.enabled && is_found_running(m, case, target));
    // Only the target itself opens a connection, so its own history says whether it has one.
    let is_connection = m.strict.enabled && m[case.r].is(ResourceFlags::REMOTE_CONNECTION);
    if ((has_arrived || is_connection) && source_newer) || is_superseded(m, case, source) {
        return;
    }
    if is_connection && ends_handover(m, case, target, from) {
        return;
    }
    if m.strict.enabled && is_anonymous(m, case) {
        return recover_anonymous(m, case, target);
    }
    let rc = from.and_then(|f| m[f].rc).unwrap_or(0);
    let from_status = from.and_then(|f| m[f].status).unwrap_or(status::PENDING);
    let target_newer = newer_state_after(m, case, target, Some(case.entry), from);
    if source_newer && target_newer {
        return;
    }
    if !source_newer && !target_newer && !unknown_on(m, case, target) {
        note_departure(m, case, target);
    }
    if rc == 0 && from_status == status::DONE {
        m[case.r].role = Role::Stopped;
        dangle(m, case);
        return;
    }
    m[case.r].role = Role::Started;
    let online_target = online_node(m, target);
    let active_on_target = online_target.filter(|_| !target_newer);
    if !target_newer && !unknown_on(m, case, target) {
        suspect(m, case, target);
    }
    if from_status != status::PENDING {
        match active_on_target {
            Some(node) => add_active(m, case, node, true),
            None => fail(m, case.r),
        }
        return;
    }
    if online_target.is_some() && unknown_on(m, case, target) {
        return;
    }
    match active_on_target {
        Some(node) => {
            if let Some(source) = online_node(m, source) {
                begin_partial(m, case, source, node);
            }
            add_active(m, case, node, false);
        }
        None if !source_newer => match online_node(m, source).zip(unread_node(m, target)) {
            Some((from, to)) if !target_newer && !unknown_on(m, case, target) => {
                m.strict.half_migrated.push((case.r, from, to));
            }
            _ => fail(m, case.r),
        },
        None => {}
    }
}

fn begin_partial(m: &mut Model, case: &Case, source: NodeIx, target: NodeIx) {
    m[case.r].partial_source = Some(source);
    m[case.r].partial_target = Some(target);
}

/// Has the resource stopped on the target of a lost source, once. No stop settles it while the source has power, so the
/// coordinator probes there again after the fencing.
pub(super) fn migrate_to_interrupted(m: &mut Model, case: &Case) {
    let Some(target) = m[case.entry].migrate_target.and_then(|it| m.node(m.text(it))) else { return };
    let has_left = !m[target].is_remote_type() && !m[target].online() && !m[target].unclean();
    let histories = m.histories_of(m[target].name, m.history_name(case.r));
    // Only clocks can order the entries of two coordinators.
    let is_later = |e: EntryIx| newer(m, e, case.entry) || m[e].last_change > m[case.entry].last_change;
    let is_later_stop = |e: EntryIx| m[e].task == Some(Task::Stop) && m[e].rc == Some(0) && is_later(e);
    let is_stopped = histories.iter().flat_map(|&h| m[h].entries()).any(is_later_stop);
    if !(m.strict.enabled && (has_left || is_stopped)) {
        create_op(m, case.r, Task::Stop, Some(target), false);
    }
}

/// [ST-11.3]
pub(super) fn migrate_to_failed(m: &mut Model, case: &Case) {
    let Some((source, target)) = ends(m, case, |m, c| m[c.entry].migrate_source) else { return };
    m[case.r].role = Role::Started;
    let wanted = Wanted { source: Some(source), rc: Some(0), ..Wanted::default() };
    let from = one(m, case, Task::MigrateFrom, target, wanted).filter(|&from| !is_outdated(m, case, target, from));
    if !unknown_on(m, case, target) && !newer_state_after(m, case, target, Some(case.entry), from) {
        suspect(m, case, target);
        if let Some(node) = online_node(m, target) {
            add_active(m, case, node, false);
        }
    } else if !(non_monitor_after(m, case, source, case.entry) || m.strict.enabled && is_superseded(m, case, source)) {
        dangle(m, case);
    }
}

/// [ST-11.4]
pub(super) fn migrate_from_failed(m: &mut Model, case: &Case) {
    let Some((source, target)) = ends(m, case, |m, c| m[c.entry].migrate_target) else { return };
    m[case.r].role = Role::Started;
    let wanted = Wanted { target: Some(target), rc: Some(0), ..Wanted::default() };
    let to = one(m, case, Task::MigrateTo, source, wanted);
    if !unknown_on(m, case, source)
        && !newer_state_after(m, case, source, to, Some(case.entry))
        && let Some(node) = online_node(m, source)
    {
        add_active(m, case, node, true);
    }
}
