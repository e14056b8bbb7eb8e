//! Describes the failure that bans a resource from a node.

use super::entry::status;
use crate::scheduler::model::{EntryIx, Model, NodeIx, ResourceIx, Score, Symbol, Task};

/// The operation that has failed, and its exit reason.
pub(super) fn failure(m: &Model, r: ResourceIx, entry: EntryIx) -> String {
    let entry = &m[entry];
    let agent = [m[r].class, m[r].provider, m[r].agent].into_iter().flatten().map(|part| m.text(part));
    let agent = agent.collect::<Vec<_>>().join(":");
    let task = match entry.task {
        Some(Task::Monitor) if entry.interval_ms == 0 => "probe",
        task => task.map_or("operation", |task| task.text(&m.symbols)),
    };
    let said = entry.exit_reason.map(|said| m.text(said)).filter(|said| !said.is_empty());
    let said = said.map_or(String::new(), |said| format!(" ({said})"));
    let id = name(m, r);
    match (entry.status, entry.rc.and_then(|rc| u8::try_from(rc).ok())) {
        (Some(status::NOT_INSTALLED), _) => format!("the agent {agent} is not installed there"),
        (Some(status::TIMEOUT), _) => format!("the {task} of {id} timed out{said}"),
        (_, Some(5)) => format!("the agent {agent}, or something that it needs, is not installed there{said}"),
        (_, rc) => format!("the {task} of {id} failed: {}{said}", rc.map_or("no result", cib_core::cib::exit_text)),
    }
}

/// Why this fail count bans a resource from a node. A failed start or stop sets the count to infinity, whatever the
/// threshold is.
pub(crate) fn exhausted(m: &Model, r: ResourceIx, node: NodeIx, count: Score) -> String {
    let is_its = |id: Symbol| m.text(id) == m.id(r) || m.text(id) == name(m, r);
    let entries = m.failed.iter().filter(|failed| failed.node == node).map(|failed| failed.entry);
    let last = entries.filter(|&entry| is_its(m[m[entry].history].id)).max_by_key(|&entry| m[entry].call_id);
    let cause = last.map_or_else(|| format!("{} has failed there", name(m, r)), |entry| failure(m, r, entry));
    let rule = match count < Score::INFINITY {
        true => format!("; its fail count of {count} has reached migration-threshold={}", m[r].migration_threshold),
        false => String::new(),
    };
    format!("{cause}{rule}; fix that, then run 'crm resource cleanup {}'", name(m, r))
}

/// The id of a resource without the number of its instance.
fn name(m: &Model, r: ResourceIx) -> &str {
    m.id(r).split(':').next().unwrap_or_default()
}
