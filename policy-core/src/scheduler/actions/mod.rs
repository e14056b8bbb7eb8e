//! Creates the operations that lead from the current roles to the next ones.

mod changes;
mod create;
mod fence;
mod implicit;
mod migrate;
mod operation;
mod probe;
mod recurring;
mod remote;
mod shutdown;
mod transition;
mod unfence;

use crate::scheduler::model::Model;

pub(crate) use changes::{changes, deferred_changes, removed_failcounts};
pub(crate) use create::{
    create, create_op, create_pseudo, find_exact, find_loose, first, first_by_key, set_meta, singleton,
};
pub(crate) use fence::{can_be_fenced, clear_failcount, launcher, mark_for_fencing};
pub(crate) use implicit::load_stopped_key;
pub(crate) use implicit::{implicit, implicit_of};
pub(crate) use migrate::{ends_migration, finish_migrations};
pub(crate) use operation::{OnFail, failure_response, may_ignore_failure, readable_interval};
pub use operation::{find as find_op, meta as op_meta};
pub(crate) use probe::{histories, is_discoverable, is_probed_at_once, may_be_active};
pub(crate) use probe::{probe, probes};
pub(crate) use remote::remote_orderings;
pub(crate) use shutdown::fencing_and_shutdown;
pub(crate) use transition::{of, resources};
pub(crate) use unfence::find_guests_without_key;
pub(crate) use unfence::is_unfenced;

/// The pseudo-action that makes nodes record the maintenance state of remote nodes [AC-16.4].
pub(crate) fn record_maintenance(m: &mut Model) {
    if !crate::scheduler::graph::maintenance(m).is_empty() {
        let (a, _) = singleton(m, "maintenance_nodes");
        m[a].task = crate::scheduler::model::Task::MaintenanceNodes;
        m[a].flags.insert(crate::scheduler::model::ActionFlags::ALWAYS_IN_GRAPH);
    }
}
