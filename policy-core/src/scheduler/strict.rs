//! Strict planning: the rules by which a coordinator decides differently from Pacemaker's scheduler.
//!
//! They are switched on by options that the coordinator adds to its input. So `crm_simulate` gives Pacemaker's answer
//! for any CIB, and the coordinator's for a saved input. `docs/differences.md` lists the rules.

use super::actions::mark_for_fencing;
use super::graph::CompactGraph;
use super::graph::sequence::Sequence;
use super::model::{
    ActionIx, ActionKey, Document, EntryIx, Kind, Kinds, Model, NodeIx, ResourceFlags, ResourceIx, Task,
};
use super::safeguards::action_of;
use cib_core::cib::pairs;
use cib_core::rules::is_true;
use std::collections::BTreeSet;

const ENABLED: &str = "strict-planning";
const WITHOUT_MIGRATION: &str = "strict-planning-without-migration";
const NOT_STARTING: &str = "strict-planning-not-starting";

/// The options of strict planning.
#[derive(Clone, Debug, Default)]
pub(crate) struct Strict {
    pub(crate) enabled: bool,
    /// Resources that are stopped and started, because their migration would wait for itself.
    pub(crate) without_migration: BTreeSet<String>,
    /// Clones and bundles whose starts are all blocked, and therefore restart nothing else.
    not_starting: BTreeSet<String>,
    /// The targets of interrupted migrations whose state is not known until all histories are read.
    pub(crate) migration_ends: Vec<(ResourceIx, NodeIx)>,
}

impl Strict {
    pub(crate) fn read<'a>(option: impl Fn(&str) -> &'a str) -> Self {
        let ids = |name| option(name).split_whitespace().map(str::to_owned).collect();
        let enabled = is_true(Some(option(ENABLED)));
        Strict {
            enabled,
            without_migration: ids(WITHOUT_MIGRATION),
            not_starting: ids(NOT_STARTING),
            ..Strict::default()
        }
    }
}

pub(super) fn enable(input: &mut Document) {
    set_option(input, ENABLED, "true");
}

fn set_option(input: &mut Document, name: &str, value: &str) {
    if let Some(options) = input.path(input.root(), &["configuration", "crm_config"]) {
        pairs::put(input, options, "cluster_property_set", "cib-bootstrap-options", name, value);
    }
}

/// Fences the members that were lost during a stop. The pending stop has replaced the start in the history, so the
/// resource may not count as active, and a node that had asked to shut down is not fenced for being lost.
pub(super) fn fence_unfinished_stops(m: &mut Model) {
    if !m.strict.enabled {
        return;
    }
    let is_lost =
        |&n: &NodeIx| m.options.fencing_enabled && !m[n].is_remote_type() && !m[n].online() && !m[n].unclean();
    let is_pending_stop = |e: EntryIx| m[e].task == Some(Task::Stop) && m[e].call_id < 0;
    let was_stopping = |&n: &NodeIx| m[n].histories.iter().flat_map(|&h| m[h].entries()).any(is_pending_stop);
    for node in m.nodes_in_order().filter(is_lost).filter(was_stopping).collect::<Vec<_>>() {
        mark_for_fencing(m, node, "peer was lost during a stop", false);
    }
}

/// Keeps a clone that starts nothing from restarting the resources that are ordered after it, in every plan.
pub(super) fn spare_dependents(m: &mut Model) {
    if m.strict.not_starting.is_empty() {
        return;
    }
    let mut orders = std::mem::take(&mut m.orders);
    for order in &mut orders {
        let (Some(first), Some(then)) = (order.first.resource, order.then.resource) else { continue };
        let starts = [Task::Start, Task::Running].iter().any(|&task| order.first.key == Some(ActionKey::of(task)));
        if starts && m.strict.not_starting.contains(m.id(first)) && m.top_with_bundle(then) != first {
            order.kinds = order.kinds.without(Kinds::FIRST_IMPLIES_THEN) | Kinds::ORDERED;
        }
    }
    m.orders = orders;
}

impl Model {
    /// The input from which to plan again, if the graph that was decided from `input` could never finish, or would be
    /// needed again each time.
    #[must_use]
    pub fn revised_input(&self, input: &Document, graph: &CompactGraph) -> Option<Document> {
        let revisions =
            [(WITHOUT_MIGRATION, self.deadlocked_migrations(graph)), (NOT_STARTING, self.clones_without_starts(graph))];
        let mut revised = None;
        for (option, ids) in revisions.into_iter().filter(|(_, ids)| !ids.is_empty()) {
            set_option(revised.get_or_insert_with(|| input.clone()), option, &ids.join(" "));
        }
        revised
    }

    fn deadlocked_migrations(&self, graph: &CompactGraph) -> Vec<&str> {
        let migrated = |at: usize| {
            let action = &self[action_of(&graph.steps[at])];
            action
                .resource
                .filter(|&r| action.task == Task::MigrateFrom && !self[r].is(ResourceFlags::REMOTE_CONNECTION))
        };
        if (0..graph.steps.len()).all(|at| migrated(at).is_none()) {
            return Vec::new();
        }
        let has_migration = |cycle: &[usize]| cycle.iter().any(|&at| migrated(at).is_some());
        let deadlocks = Sequence::of(graph).deadlocks.into_iter().filter(|deadlock| has_migration(&deadlock.cycle));
        deadlocks.flat_map(|deadlock| deadlock.stuck).filter_map(migrated).map(|r| self.id(r)).collect()
    }

    fn clones_without_starts(&self, graph: &CompactGraph) -> Vec<&str> {
        let doing = |task: Task| {
            let resource = move |a: ActionIx| self[a].resource.filter(|_| self[a].task == task);
            graph.steps.iter().map(action_of).filter_map(resource)
        };
        let primitives = doing(Task::Start).filter(|&r| self[r].is_primitive());
        let starting: BTreeSet<_> = primitives.map(|r| self.top_with_bundle(r)).collect();
        let clones = doing(Task::Running).filter(|&r| self[r].kind() >= Kind::Clone && self[r].parent.is_none());
        clones.filter(|r| !starting.contains(r)).map(|r| self.id(r)).collect()
    }
}
