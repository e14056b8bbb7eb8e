//! Strict planning: the state by which the passes of the scheduler decide differently from Pacemaker's.
//!
//! [`plan_transition`](crate::plan_transition) sets it. A part of it can also be set by options in the CIB, which the
//! scheduler inputs that release 0.5.0 has saved contain.

use super::actions::{can_be_fenced, launcher, mark_for_fencing};
use super::model::{Document, EntryIx, Model, NodeFlags, NodeIx, NodeKind, ResourceIx, Symbol, Task};
use super::placement::pins::Placements;
use super::planner::{Dependency, Level, Revision, Revisions};
use cib_core::cib::pairs;
use cib_core::rules::is_true;
use std::collections::{BTreeMap, BTreeSet};

const ENABLED: &str = "strict-planning";
const WITHOUT_MIGRATION: &str = "strict-planning-without-migration";
const FENCING: &str = "strict-planning-fencing";
const NEWCOMERS: &str = "strict-planning-newcomers";
const NOT_STARTING: &str = "strict-planning-not-starting";

/// What the planner asks of the passes, and what they record for it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Strict {
    pub(crate) enabled: bool,
    /// Nodes that are fenced if they are offline.
    pub(super) fencing: BTreeSet<String>,
    /// The ids of the nodes to which nothing may move, because a partition with quorum may not fence them.
    pub(super) newcomers: BTreeSet<String>,
    /// The instances that hold what their resources have given up.
    pub(super) outdated: Vec<super::holdings::Outdated>,
    pub(super) switchovers: Vec<super::Switchover>,
    pub(super) revisions: Revisions,
    /// The placements to keep, where they exist and are allowed.
    pub(super) pins: Placements,
    pub(super) reprobes: super::Reprobes,
    /// The ids in two options, which stand for revisions.
    without_migration: BTreeSet<String>,
    not_starting: BTreeSet<String>,

    /// The targets of interrupted migrations whose state is not known until all histories are read.
    pub(crate) migration_ends: Vec<(ResourceIx, NodeIx)>,
    /// The resources, sources and targets of migrations that lack the `migrate_from` of a remote node that is unread.
    pub(crate) half_migrated: Vec<(ResourceIx, NodeIx, NodeIx)>,
    /// Remote hosts that were fenced, and not connected since. They are neither used nor fenced again.
    pub(crate) fenced_hosts: BTreeSet<NodeIx>,
    /// Remote hosts and guests that have been connected or fenced since the status was last empty.
    pub(crate) seen_remotes: BTreeSet<NodeIx>,
    /// Guests and replicas that need no unfencing.
    pub(crate) guests_without_key: BTreeSet<NodeIx>,
    /// Nodes that cannot be unfenced.
    pub(crate) kept_fenced: Vec<NodeIx>,
    /// Primitives with a failed monitor that has expired, or that new parameters would clear.
    pub(super) expired_monitors: BTreeSet<ResourceIx>,
    /// Failed instances that may be promoted, whatever their role is.
    pub(super) may_be_promoted: BTreeSet<ResourceIx>,
    /// The configured capacity of each node.
    pub(super) capacities: Vec<Vec<(Symbol, String)>>,
    /// The healthy primitives whose nodes are available and allowed, in ascending order.
    pub(super) may_stay: Vec<ResourceIx>,
    /// Those of them that gain nothing by a move: they have no parent or follower, and no node has a higher score.
    pub(super) on_best_node: BTreeSet<ResourceIx>,
    /// The pinned primitives that are not yet assigned, with the nodes on which their capacity is reserved.
    pub(super) pinned: BTreeMap<ResourceIx, NodeIx>,
    pub(super) dependencies: Vec<Dependency>,
    /// The resources that have to go down because a ticket is not granted.
    pub(super) without_ticket: BTreeSet<ResourceIx>,
    /// The revisions that the orderings and safeguards have asked for.
    pub(super) requested: Revisions,
}

impl Strict {
    pub(crate) fn read<'a>(option: impl Fn(&str) -> &'a str) -> Self {
        let ids = |name| option(name).split_whitespace().map(str::to_owned).collect();
        let enabled = is_true(Some(option(ENABLED)));
        Strict {
            enabled,
            without_migration: ids(WITHOUT_MIGRATION),
            not_starting: ids(NOT_STARTING),
            fencing: ids(FENCING),
            newcomers: ids(NEWCOMERS),
            ..Strict::default()
        }
    }

    /// Takes over the settings of a run on a similar document.
    pub(super) fn inherit(&mut self, other: &Strict) {
        self.enabled = other.enabled;
        self.fencing.clone_from(&other.fencing);
    }
}

impl Model {
    /// Whether new parameters clear the failure of a resource. The planner keeps it if no restart can follow.
    pub(crate) fn may_clear_failure(&mut self, r: ResourceIx) -> bool {
        self.strict.expired_monitors.insert(r);
        !self.is_revised(Revision::KeepFailure(r))
    }
}

/// Records the newcomers to which nothing may move.
pub(super) fn mark_newcomers(input: &mut Document, ids: &[String]) {
    if let Some(options) = input.path(input.root(), &["configuration", "crm_config"]).filter(|_| !ids.is_empty()) {
        pairs::put(input, options, "cluster_property_set", "cib-bootstrap-options", NEWCOMERS, &ids.join(" "));
    }
}

/// Fences the required nodes if they are offline, although the status shows them as cleanly down ([OW-8]).
pub(super) fn fence_required(m: &mut Model) {
    for name in std::mem::take(&mut m.strict.fencing) {
        if let Some(node) = m.node(&name).filter(|&n| m.options.fencing_enabled && !m[n].online() && !m[n].unclean()) {
            m.strict.fenced_hosts.remove(&node);
            mark_for_fencing(m, node, "it may still run resources", false);
        }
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

/// A guest goes down when its host is fenced, so no action may be sent to it. Pacemaker knows that only of lost hosts.
pub(super) fn fence_guests_with_hosts(m: &mut Model) {
    if !m.strict.enabled || !m.has_remote_nodes {
        return;
    }
    // A bundle's node may be inside a guest.
    for kind in [NodeKind::Guest, NodeKind::Bundle] {
        for node in m.nodes_in_order() {
            let Some(launcher) = launcher(m, node).filter(|_| m[node].kind == kind && m[node].online()) else {
                continue;
            };
            let is_fenced = |host: NodeIx| {
                m[host].flags.any(NodeFlags::UNCLEAN | NodeFlags::REMOTE_RESET) && can_be_fenced(m, host)
            };
            if matches!(m[launcher].active[..], [host] if is_fenced(host)) {
                mark_for_fencing(m, node, "its host is fenced", false);
            }
        }
    }
}

/// Adds the revisions that options stand for.
pub(super) fn read_revisions(m: &mut Model) {
    let named =
        |ids: &BTreeSet<String>| Vec::from_iter(ids.iter().filter_map(|id| m.resource(id.as_str()))).into_iter();
    let restarted = named(&m.strict.without_migration).map(Revision::WithoutMigration);
    let idle = named(&m.strict.not_starting).map(|r| Revision::SkipRestart(r, Level::Active));
    m.strict.revisions.extend(restarted.chain(idle).map(|revision| (revision, String::new())));
}
