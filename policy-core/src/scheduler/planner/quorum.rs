//! The safeguards of a partition that has no quorum and still recovers resources. The ownership record is off there
//! ([OW-6]).
//!
//! The partition with quorum starts nothing until it has fenced the members that it has lost. So a start is safe if the
//! resource does not already run over there, and its machine is one of those members, or a guest on one.

use super::presence::Level;
use super::revisions::Revision;
use super::safeguards::Safeguards;
use crate::scheduler::actions::launcher;
use crate::scheduler::model::{ActionIx, EntryIx, Model, Needs, QuorumPolicy, ResourceFlags, ResourceIx, Task};
use crate::scheduler::status::has_lost_migration_target;
use std::collections::BTreeMap;

/// Resources that count as active in this partition, but may run in another, each with the cause.
pub(super) type Uncertain = BTreeMap<ResourceIx, &'static str>;

impl Model {
    /// Whether quorum is missing, and its policy still lets active resources be restarted and moved.
    pub(in crate::scheduler) fn only_recovers(&self) -> bool {
        !self.quorate && matches!(self.options.no_quorum_policy, QuorumPolicy::Freeze | QuorumPolicy::Demote)
    }
}

pub(super) fn uncertain_without_quorum(m: &Model) -> Uncertain {
    if !m.only_recovers() {
        return Uncertain::new();
    }
    let is_probe = |entry: EntryIx| m[entry].task == Some(Task::Monitor) && m[entry].interval_ms == 0;
    let probed = m.failed.iter().filter(|failed| is_probe(failed.entry)).map(|it| (it.resource, "a probe has failed"));
    let migrated = (0..m.resources.len()).map(ResourceIx::new).filter(|&r| has_lost_migration_target(m, r));
    let mut uncertain: Uncertain = migrated.map(|r| (r, "the target of its migration is lost")).chain(probed).collect();
    // Stopping such a launcher here does not fence its guest.
    let mut launchers: Vec<ResourceIx> = uncertain.keys().copied().collect();
    while let Some(r) = launchers.pop() {
        let guests = m[r].launched.iter().filter_map(|&connection| m[connection].remote_node);
        for &inside in guests.filter(|&guest| launcher(m, guest) == Some(r)).flat_map(|guest| &m[guest].active) {
            if uncertain.insert(inside, "its guest may be running elsewhere").is_none() {
                launchers.push(inside);
            }
        }
    }
    uncertain
}

impl Safeguards {
    /// Blocks the recovery of a resource that may not be running in this partition, but in the one with quorum.
    pub(super) fn require_quorum(&mut self, m: &Model, a: ActionIx, uncertain: &Uncertain) {
        if m[a].needs != Needs::Nothing
            && let Some(cause) = m[a].resource.and_then(|r| uncertain.get(&r))
        {
            self.blocked.insert(a, format!("{cause}, and there is no quorum"));
        }
    }

    /// Keeps a resource from starting on a machine whose fencing the partition with quorum does not wait for. On a
    /// remote host that includes a restart: the other side can connect to it, and find the resource stopped in between.
    pub(super) fn start_on_known_members(&mut self, m: &Model, a: ActionIx) {
        let starts = m.only_recovers() && matches!(m[a].task, Task::Start | Task::MigrateTo) && m[a].required();
        let Some(r) = m[a].resource.filter(|&r| starts && m[r].is(ResourceFlags::NEEDS_FENCING)) else { return };
        let Some(node) = m[r].assigned_node() else { return };
        let machine = launcher(m, node).and_then(|it| m[it].assigned_node()).unwrap_or(node);
        let cause = if m[machine].is_remote() {
            "is a remote host"
        } else if m.strict.newcomers.contains(m.text(m[machine].id)) && !m[r].active.contains(&node) {
            "may count as down in another partition"
        } else {
            return;
        };
        let reason = format!("{} {cause}, and there is no quorum", m.node_name(machine));
        self.revise(Revision::Ban(r, Level::Active, node), a, reason);
    }
}
