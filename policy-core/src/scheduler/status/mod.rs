//! Reads the status section of the CIB: node states, operation history, failures.
//!
//! `unpack` reads first the tickets and the states of cluster nodes, and then the histories. That takes several
//! passes, until no further node can be read, because the history of a host decides about its guests [ST-7]. Histories
//! are parsed once into [`crate::scheduler::model::History`] and [`crate::scheduler::model::Entry`]; later passes do
//! not need the document.

mod active;
pub(crate) mod causes;
pub mod digest;
pub(crate) mod entry;
mod failcount;
mod find;
mod history;
mod migration;
mod node_state;
pub mod order;
mod passes;
mod read;
mod remote;

pub(crate) use failcount::fail_count;
pub(crate) use failcount::has_fail_counts;
pub(crate) use find::primitive_of_replica;
pub use history::active_range;

pub(super) use migration::{has_lost_migration_target, may_not_be_running};
pub(crate) use remote::{DOWN_SINCE, awaits_maintenance, is_unseen};

use crate::scheduler::model::{Document, Element, EntryIx, HistoryIx, Model, NodeIx, ResourceIx, Symbol};
use std::ops::Range;

/// The attribute of a `node_state` that lists the resources whose histories maintenance may have outdated ([OW-11]).
pub const REPROBE: &str = super::planner::reprobes::REPROBE;

/// The meta-attribute of a probe in a guest whose failure is recorded as "not installed" ([OW-2.3]).
pub const RUNS_OUTSIDE: &str = "runs_outside";

/// The meta-attribute of a monitor whose resource waits for a change. It runs with the parameters of the start.
pub const POSTPONED: &str = "postponed";

/// The attribute of an `lrm_resource` by which a coordinator tells the planner that the instance may be promoted.
pub const PROMOTION_CLAIM: &str = "promotion-claim";

/// One `node_state`.
#[derive(Clone, Debug)]
pub(crate) struct NodeState {
    element: Element,
    id: Symbol,
    uname: Option<Symbol>,
    histories: Range<u32>,
}

/// The section while it is being read.
pub(crate) struct Status<'d> {
    cib: &'d Document,
    states: Vec<NodeState>,
    /// The entries of the current history, oldest first.
    sorted: Vec<EntryIx>,
    /// Containers of bundles that have to stop because of a failure inside; the last is handled first [ST-7.4].
    containers_to_stop: Vec<ResourceIx>,
}

/// Reads the status section.
pub(crate) fn unpack(m: &mut Model, cib: &Document) {
    let mut status = Status { cib, states: Vec::new(), sorted: Vec::new(), containers_to_stop: Vec::new() };
    let Some(section) = crate::scheduler::config::section(cib, "status") else { return passes::close(m, &mut status) };
    // Nearly all elements of the status are histories or their entries.
    let elements = cib.table_len().saturating_sub(m.config.table_len());
    m.histories.reserve(elements / 2);
    m.entries.reserve(elements);
    // Even a resource that stays where it is gets optional actions.
    m.actions.reserve(m.resources.len() * 4);
    for child in cib.children(section) {
        match cib.name(child) {
            "tickets" => node_state::tickets(m, cib, child),
            "node_state" => {
                if let Some(state) = read::node_state(m, cib, child) {
                    node_state::unpack(m, &status, &state);
                    status.states.push(state);
                }
            }
            _ => {}
        }
    }
    passes::run(m, &mut status);
    attach_histories(m, &status);
}

/// Gives each node the histories of its status entry, if it has exactly one.
fn attach_histories(m: &mut Model, status: &Status<'_>) {
    for at in 0..m.node_order.len() {
        let node = m.node_order[at];
        let name = m[node].name;
        let mut states = status.states.iter().filter(|s| s.uname == Some(name));
        if let (Some(state), None) = (states.next(), states.next()) {
            m[node].histories = state.histories.clone().map(|h| HistoryIx::new(h as usize)).collect();
        }
    }
}

/// The node of a status entry: by id, else by name [ST-5.1].
fn node_of(m: &Model, state: &NodeState) -> Option<NodeIx> {
    let id = m.text(state.id);
    m.node_by_id(id).or_else(|| m.node(m.text(state.uname?)))
}

/// Milliseconds to whole seconds [ST-1.3]: 1 to 999 are one second, otherwise half up.
#[must_use]
pub(crate) fn seconds(ms: u32) -> i64 {
    match ms {
        0 => 0,
        1..=999 => 1,
        _ => i64::from(ms / 1000) + i64::from(ms % 1000 >= 500),
    }
}
