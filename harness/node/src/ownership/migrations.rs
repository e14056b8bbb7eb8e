//! Live migrations that the status does not show ([OW-4.4]).
//!
//! The history of a source can be deleted while it migrates. Only the claim of the target then says that the resource
//! may arrive there after its last probe. Unlike the memory of a coordinator, that outlasts an election.

use super::{Output, Ownership, machine, member_id, name_of_machine};
use crate::Plan;
use crate::context::Context;
use cib_core::xml::{Document, XmlNode};
use harness_ownership::Name;
use policy_core::scheduler::actions::{find_op, op_meta};
use policy_core::scheduler::graph::Action;
use policy_core::scheduler::model::{NodeFlags, ResourceFlags, Task, base_name, sym};
use std::collections::BTreeMap;
use std::time::Duration;

/// Migrations that have not ended, by resource and target.
#[derive(Clone, Debug, Default)]
pub(super) struct HiddenMigrations {
    /// Those that the last plan did not know of, or waits for.
    open: Vec<(Name, Name)>,
    /// Those for which shutdowns have waited.
    awaited: BTreeMap<(Name, Name), Source>,
    /// Those whose source is lost, and may not be fenced in time.
    abandoned: BTreeMap<(Name, Name), Abandoned>,
}

impl HiddenMigrations {
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.abandoned.values().filter_map(|it| it.deadline).min()
    }
}

#[derive(Clone, Debug)]
struct Abandoned {
    /// When its `migrate_to` has timed out at the latest; `None` once that has passed.
    deadline: Option<Duration>,
    /// The call of the target's first result that has shown the resource as stopped since then. It may be older.
    doubted_call: Option<String>,
}

#[derive(Clone, Debug)]
struct Source {
    name: String,
    /// Whether a fencing of it has failed during the wait. The next one may fail too.
    fencing_failed: bool,
}

pub(super) fn states(cib: &Document) -> impl Iterator<Item = XmlNode> {
    cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status))
}

fn history_in(cib: &Document, state: XmlNode, resource: &str) -> Option<XmlNode> {
    cib.children(cib.path(state, &["lrm", "lrm_resources"])?).find(|&history| cib.id(history) == Some(resource))
}

/// A pending entry, or else the one with the highest call.
fn last_entry(cib: &Document, history: XmlNode) -> Option<XmlNode> {
    let call = |&entry: &XmlNode| cib.attr(entry, "call-id").and_then(|id| id.parse().ok()).unwrap_or(u32::MAX);
    cib.children(history).max_by_key(call)
}

/// The resources and targets of the migrations whose sources have done nothing since `migrate_to`, and whether that has
/// failed.
pub(super) fn unfinished_migrations(cib: &Document) -> BTreeMap<(&str, &str), bool> {
    let all = states(cib).filter_map(|state| cib.path(state, &["lrm", "lrm_resources"]));
    let migration = |history| {
        let last = last_entry(cib, history).filter(|&it| cib.attr(it, "operation") == Some("migrate_to"))?;
        let has_failed = cib.attr(last, "call-id") != Some("-1") && cib.attr(last, "rc-code") != Some("0");
        Some((cib.id(history).zip(cib.attr(last, "migrate_target"))?, has_failed))
    };
    all.flat_map(|histories| cib.children(histories)).filter_map(migration).collect()
}

/// Whether the last result is a stop, or a probe that has found nothing, and no operation is pending.
fn shows_stopped(cib: &Document, history: XmlNode) -> bool {
    last_entry(cib, history).is_some_and(|last| {
        let result = ["operation", "interval", "rc-code"].map(|name| cib.attr(last, name).unwrap_or_default());
        matches!(result, ["stop", "0", "0"] | ["monitor", "0", "7"])
    })
}

/// The history of a resource on a node, if it shows it as stopped.
fn stopped_history(cib: &Document, resource: &str, node: &str) -> Option<XmlNode> {
    let state = states(cib).find(|&state| cib.attr(state, "uname") == Some(node))?;
    history_in(cib, state, resource).filter(|&it| shows_stopped(cib, it))
}

/// The timeout of `migrate_to`, unless the resource would be left running on the target.
fn migration_timeout(cx: &Context<'_>, resource: &str, target: &str) -> Option<Duration> {
    let mut m = cx.read_model()?;
    let r = m.resource(resource).or_else(|| m.resource(&*format!("{resource}:0")))?;
    let is_managed = m[r].is(ResourceFlags::MANAGED) && !m[m.node(target)?].is(NodeFlags::MAINTENANCE);
    let op = find_op(&m, r, Task::MigrateTo, 0);
    let ms = op_meta(&mut m, r, Task::MigrateTo, 0, op, None).get(sym::TIMEOUT).filter(|_| is_managed)?;
    m.text(ms).parse().ok().map(Duration::from_millis)
}

/// Empties a history that shows a resource as stopped.
fn doubt_stop(cib: &mut Document, resource: &str, node: &str) {
    for entry in stopped_history(cib, resource, node).into_iter().flat_map(|it| cib.children(it)).collect::<Vec<_>>() {
        cib.remove(entry);
    }
}

/// Whether a source has begun a migration to this node, and has not been stopped since.
fn shows_migration(cib: &Document, resource: &str, target: &str) -> bool {
    let others = states(cib).filter(|&state| cib.attr(state, "uname") != Some(target));
    let active = others.filter_map(|state| history_in(cib, state, resource)).filter(|&it| !shows_stopped(cib, it));
    active.flat_map(|history| cib.children(history)).any(|entry| cib.attr(entry, "migrate_target") == Some(target))
}

/// Whether the source of a migration is about to be fenced, or to give its first result. Either ends the migration, or
/// leads to another plan.
fn awaits_source(plan: &Plan, resource: &str, source: &str, fencing_failed: bool) -> bool {
    let cib = &plan.input;
    let state = states(cib).find(|&state| cib.attr(state, "uname") == Some(source));
    let entries = state.and_then(|state| history_in(cib, state, resource)).into_iter().flat_map(|it| cib.children(it));
    let (pending, results): (Vec<_>, Vec<_>) = entries.partition(|&it| cib.attr(it, "call-id") == Some("-1"));
    let planned = plan.graph.steps.iter().map(|step| &step.action);
    let mut actions = planned.chain(&plan.context.unfinished).filter(|action| is_on(action, source));
    let is_awaited = |action: &Action| match &action.primitive {
        Some(primitive) => primitive.id == resource && results.is_empty(),
        None => action.meta("stonith_action").is_some_and(|it| it != "on") && !fencing_failed,
    };
    actions.any(is_awaited) || (results.is_empty() && !pending.is_empty())
}

fn is_on(action: &Action, node: &str) -> bool {
    action.element.node.as_ref().is_some_and(|place| place.name == node)
}

impl Ownership {
    /// Empties the histories in the scheduler's input that may predate the arrival of a migration, so that the plan
    /// probes there.
    pub(super) fn doubt_migration_targets(&mut self, cx: &Context<'_>, cib: &mut Document) {
        let record = &self.record;
        let mut hidden = Vec::new();
        for (resource, target) in record.targets().filter(|_| self.is_shared()) {
            let node = name_of_machine(cx, target);
            if !record.has_source(resource, target) {
                doubt_stop(cib, resource, &node);
            } else if !shows_migration(cib, resource, &node) {
                hidden.push((resource.clone(), target.clone()));
                // The source may have been probed before its claim was restored ([OW-4.5]).
                for source in record.owners(resource).filter(|&owner| owner != target) {
                    doubt_stop(cib, resource, &name_of_machine(cx, source));
                }
            }
        }
        self.hidden_migrations.open = hidden;
        self.doubt_abandoned_targets(cx, cib);
    }

    /// The agent of a lost source can go on until that is fenced. So the target is probed once more after its timeout.
    fn doubt_abandoned_targets(&mut self, cx: &Context<'_>, cib: &mut Document) {
        let mut before = std::mem::take(&mut self.hidden_migrations.abandoned);
        let record = &self.record;
        let is_lost = |machine: &Name| member_id(machine).is_some_and(|id| !cx.group().contains(&id));
        for (resource, target) in record.targets().filter(|(resource, to)| record.has_source(resource, to)) {
            if !self.is_shared() || is_lost(target) || !record.owners(resource).any(is_lost) {
                continue;
            }
            let (key, node) = ((resource.clone(), target.clone()), name_of_machine(cx, target));
            let new = || {
                let deadline = cx.now.saturating_add(migration_timeout(cx, resource, &node)?);
                Some(Abandoned { deadline: Some(deadline), doubted_call: None })
            };
            let Some(mut it) = before.remove(&key).or_else(new) else { continue };
            let last = stopped_history(cib, resource, &node).and_then(|history| last_entry(cib, history));
            if let Some(call) = last.and_then(|last| cib.attr(last, "call-id")).filter(|_| it.deadline.is_none())
                && it.doubted_call.get_or_insert_with(|| call.to_owned()) == call
            {
                doubt_stop(cib, resource, &node);
            }
            self.hidden_migrations.abandoned.insert(key, it);
        }
    }

    /// Plans again when the `migrate_to` of a lost source has timed out.
    pub(crate) fn expire_migrations(&mut self, cx: &Context<'_>) {
        for it in self.hidden_migrations.abandoned.values_mut() {
            if it.deadline.take_if(|at| *at <= cx.now).is_some() {
                self.outbox.push(Output::PlanAgain("Migration timed out"));
            }
        }
    }

    /// The source and target of each migration that has not ended, unless a fencing of that source has failed.
    pub(crate) fn open_migrations(&self, cx: &Context<'_>) -> Vec<[String; 2]> {
        let (record, awaited) = (&self.record, &self.hidden_migrations.awaited);
        let mut found = Vec::new();
        for (resource, target) in record.targets().filter(|(resource, to)| record.has_source(resource, to)) {
            if self.is_shared() && awaited.get(&(resource.clone(), target.clone())).is_none_or(|it| !it.fencing_failed)
            {
                let sources = record.owners(resource).filter(|&it| it != target);
                found.extend(sources.map(|source| [source, target].map(|it| name_of_machine(cx, it))));
            }
        }
        found
    }

    /// Leaves the shutdowns of a plan to a later one, if a resource may still arrive on a leaving node. It would stay
    /// active there, and the node would have to be fenced. The other nodes wait too, because it may need their votes.
    pub(crate) fn keep_migration_targets(&mut self, cx: &Context<'_>, plan: &mut Plan) {
        let (shutdowns, others): (Vec<_>, Vec<_>) =
            plan.graph.steps.iter().partition(|step| step.action.element.operation == "do_shutdown");
        // The coordinator's own fencing follows the shutdowns, so they cannot wait for it.
        let is_input = |id: u32| others.iter().any(|step| step.inputs.contains(&id));
        if shutdowns.is_empty() || !self.is_shared() || shutdowns.iter().any(|it| is_input(it.action.element.id)) {
            return;
        }
        let record = &self.record;
        for (resource, target) in record.targets().filter(|(resource, target)| record.has_source(resource, target)) {
            let node = name_of_machine(cx, target);
            let mut sources = record.owners(resource).filter(|&it| it != target).map(|it| name_of_machine(cx, it));
            let (HiddenMigrations { open, awaited, abandoned }, key) =
                (&mut self.hidden_migrations, (resource.clone(), target.clone()));
            let fencing_failed = awaited.get(&key).is_some_and(|source| source.fencing_failed);
            if !shutdowns.iter().any(|it| is_on(&it.action, &node)) {
                continue;
            }
            if let Some(name) = sources.find(|it| awaits_source(plan, resource, it, fencing_failed)) {
                awaited.insert(key.clone(), Source { name, fencing_failed });
            } else if abandoned.get(&key).is_none_or(|it| it.deadline.is_none()) {
                continue;
            }
            plan.awaits_migration = true;
            plan.complaints.insert(format!("shutdowns wait, because {resource} may be migrating to {node}"));
            open.push(key);
        }
    }

    /// A fencing has failed. The controller may make no other plan, so shutdowns that wait for it need one.
    pub(super) fn stop_waiting_for_fencing(&mut self, node: &str) {
        for source in self.hidden_migrations.awaited.values_mut().filter(|it| it.name == node && !it.fencing_failed) {
            source.fencing_failed = true;
            self.outbox.push(Output::PlanAgain("Source of a migration not fenced"));
        }
    }

    /// The absent members that a migration may have reached after a fencing has deleted their histories.
    pub(super) fn targets_since_fencing(&self, cx: &Context<'_>) -> Vec<String> {
        let (cib, record) = (cx.cib(), &self.record);
        let targets = record.targets().filter(|_| self.is_shared() && record.is_settled());
        let absent = targets.filter(|(_, target)| member_id(target).is_some_and(|id| !cx.group().contains(&id)));
        let lacks_history = |(resource, node): &(&Name, String)| {
            let state = states(cib).find(|&state| cib.attr(state, "uname") == Some(node));
            state.is_some_and(|state| history_in(cib, state, resource).is_none())
        };
        let named = absent.map(|(resource, target)| (resource, name_of_machine(cx, target)));
        let found: Vec<_> = named.filter(lacks_history).collect();
        let Some(m) = (!found.is_empty()).then(|| cx.read_model()).flatten() else { return Vec::new() };
        // The claim of a target lasts as long as the resource runs there, and a refresh deletes histories, too.
        let is_due = |(resource, node): &(&Name, String)| {
            let mut managed = m.resources.iter().filter(|it| it.is(ResourceFlags::MANAGED));
            managed.any(|it| base_name(m.text(it.id)) == base_name(resource))
                && m.node(node).is_some_and(|it| !m[it].is(NodeFlags::MAINTENANCE))
        };
        found.into_iter().filter(is_due).map(|(_, node)| node).collect()
    }

    /// Plans again when such a migration has ended. That is ordered before the result that would let the plan go on.
    pub(super) fn review_hidden_migrations(&mut self) {
        let record = &self.record;
        let HiddenMigrations { open, awaited, abandoned } = &mut self.hidden_migrations;
        abandoned.retain(|(resource, to), _| record.has_source(resource, to));
        awaited.retain(|(resource, to), _| record.has_source(resource, to));
        if open.extract_if(.., |(resource, to)| !record.has_source(resource, to)).count() > 0 {
            self.outbox.push(Output::PlanAgain("Migration ended"));
        }
    }

    /// A `migrate_to` has ended, and its agent has not reported a failure.
    pub(crate) fn note_possible_arrival(&mut self, cx: &Context<'_>, remote: Option<&str>, resource: &str, call: u32) {
        if self.is_shared() {
            self.record.renew_target(resource, machine(cx.config.id, remote), call);
        }
    }
}
