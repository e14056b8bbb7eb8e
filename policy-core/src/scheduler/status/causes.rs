//! Describes the failure that bans a resource from a node.

use super::entry::status;
use super::fail_count;
use crate::scheduler::model::{Cause, EntryIx, Model, NodeIx, ResourceIx, Score, Symbol, Task};

/// The operation that has failed, and its exit reason.
pub(super) fn failure(m: &Model, r: ResourceIx, entry: EntryIx) -> Cause {
    let entry = &m[entry];
    let agent = [m[r].class, m[r].provider, m[r].agent].into_iter().flatten().map(|part| m.text(part));
    let agent = agent.collect::<Vec<_>>().join(":");
    let task = match entry.task {
        Some(Task::Monitor) if entry.interval_ms == 0 => "probe",
        task => task.map_or("operation", |task| task.text(&m.symbols)),
    };
    let (resource, task) = (name(m, r).to_owned(), task.to_owned());
    let exit_reason = entry.exit_reason.map_or("", |reason| m.text(reason)).to_owned();
    match (entry.status, entry.rc.and_then(|rc| u8::try_from(rc).ok())) {
        (Some(status::NOT_INSTALLED), _) => Cause::NoAgent(agent),
        (Some(status::TIMEOUT), _) => Cause::TimedOut { resource, task, exit_reason },
        (_, Some(5)) => Cause::NotInstalled { agent, exit_reason },
        (_, code) => Cause::Failed { resource, task, code, exit_reason },
    }
}

/// Why its fail count bans a resource from a node. A failed start or stop sets the count to infinity, whatever the
/// threshold is.
pub(crate) fn exhausted(m: &mut Model, r: ResourceIx, node: NodeIx) -> Cause {
    let (count, _) = fail_count(m, r, node, true, true, None);
    let is_its = |id: Symbol| m.text(id) == m.id(r) || m.text(id) == name(m, r);
    let entries = m.failed.iter().filter(|failed| failed.node == node).map(|failed| failed.entry);
    let last = entries.filter(|&entry| is_its(m[m[entry].history].id)).max_by_key(|&entry| m[entry].call_id);
    let cause = last.map_or_else(|| Cause::UnrecordedFailure(name(m, r).to_owned()), |entry| failure(m, r, entry));
    let threshold = (count < Score::INFINITY).then(|| Cause::Threshold { count, threshold: m[r].migration_threshold });
    Cause::All([cause].into_iter().chain(threshold).chain([Cause::NeedsCleanup(name(m, r).to_owned())]).collect())
}

/// The id of a resource without the number of its instance.
fn name(m: &Model, r: ResourceIx) -> &str {
    m.id(r).split(':').next().unwrap_or_default()
}
