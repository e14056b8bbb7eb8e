//! The history of operations [SM-10.2].

use crate::display::report::failures::{c_time, has_history, nodes_with_status};
use crate::display::report::names::{node_label, result_text};
use crate::display::report::resources::displayed_id;
use crate::display::report::scope::View;
use crate::display::report::text::Report;
use crate::scheduler::model::{Document, EntryIx, HistoryIx, Model, NodeIx, ResourceFlags, ResourceIx, Task};
use crate::scheduler::status::fail_count;

/// Writes the operations of each online node that has a status.
pub(super) fn section(
    m: &mut Model,
    cib: &Document,
    view: View<'_>,
    timing: bool,
    printed: &mut bool,
    report: &mut Report,
) {
    let nodes = nodes_with_status(m, cib, view);
    if nodes.is_empty() {
        return;
    }
    report.separate(printed);
    report.open_as("node_history", "Operations");
    for node in nodes {
        let mut opened = false;
        for history in m[node].histories.clone() {
            let entries = shown(m, history);
            let of = subject(m, history, node).filter(|of| !entries.is_empty() && has_history(m, of.resource, view));
            let Some(of) = of else { continue };
            if !std::mem::replace(&mut opened, true) {
                report
                    .open_as("node", format_args!("Node: {}", node_label(m, node, *view)))
                    .with("name", m.node_name(node));
            }
            open(m, &of, report);
            for entry in entries {
                operation(m, cib, entry, timing, report);
            }
            report.close();
        }
        if opened {
            report.close();
        }
    }
    report.close();
}

/// The entries of a history that are shown, by call number; running operations come last.
fn shown(m: &Model, history: HistoryIx) -> Vec<EntryIx> {
    let mut entries: Vec<EntryIx> = m[history]
        .entries()
        .filter(|&e| {
            let entry = &m[e];
            let probe = entry.task == Some(Task::Monitor) && entry.interval_ms == 0;
            entry.task.is_some_and(|task| task != Task::Notify) && !(probe && entry.rc == Some(7))
        })
        .collect();
    entries.sort_by_key(|&e| (m[e].call_id < 0, m[e].call_id, m[e].last_change));
    entries
}

/// The resource of a history, with its fail count on the node and its last failure.
struct Subject {
    resource: ResourceIx,
    failures: i32,
    last: i64,
}

fn subject(m: &mut Model, history: HistoryIx, node: NodeIx) -> Option<Subject> {
    let resource = m.resource(m[history].id).filter(|&r| m[r].is_primitive())?;
    let (count, last) = fail_count(m, resource, node, false, false, None);
    Some(Subject { resource, failures: count.value(), last })
}

/// Opens the list of a resource's operations.
fn open(m: &Model, of: &Subject, report: &mut Report) {
    let (id, threshold) = (displayed_id(m, of.resource), m[of.resource].migration_threshold.value());
    let failures = Some(of.failures).filter(|&count| count > 0);
    let last = (of.last > 0).then(|| c_time(m, of.last));
    let removed = m[of.resource].is(ResourceFlags::REMOVED);
    let mut title = format!("{id}: migration-threshold={threshold}");
    title.extend(failures.map(|count| format!(" fail-count={count}")));
    title.extend(last.as_ref().map(|last| format!(" last-failure='{last}'")));
    report
        .open_as("resource_history", title)
        .with("id", id)
        .with("orphan", removed)
        .with("removed", removed)
        .with("migration-threshold", threshold)
        .maybe("fail-count", failures)
        .maybe("last-failure", last);
}

fn operation(m: &Model, cib: &Document, e: EntryIx, timing: bool, report: &mut Report) {
    let entry = &m[e];
    let task = match entry.task {
        Some(Task::Monitor) if entry.interval_ms == 0 => "probe",
        Some(task) => task.text(&m.symbols),
        None => "",
    };
    let interval = Some(entry.interval_ms).filter(|&ms| ms > 0).map(|ms| format!("{ms}ms"));
    let times = times(m, cib, e);
    let rc = entry.rc.unwrap_or(0);
    let mut text = format!("({}) {task}", entry.call_id);
    if interval.is_some() || timing {
        text.push(':');
    }
    text.extend(interval.as_ref().map(|interval| format!(" interval=\"{interval}\"")));
    if timing {
        text.extend(times.iter().map(|(name, value)| format!(" {name}=\"{value}\"")));
        text.push_str(&format!(" rc={rc} ({})", result_text(rc)));
    }
    let attributes = report
        .tell("operation_history", text)
        .with("call", entry.call_id)
        .with("task", task)
        .with("rc", rc)
        .with("rc_text", result_text(rc))
        .maybe("interval", interval);
    times.iter().fold(attributes, |attributes, (name, value)| attributes.with(name, value));
}

/// The time of an operation, and how long it took and waited, as far as known.
fn times(m: &Model, cib: &Document, e: EntryIx) -> Vec<(&'static str, String)> {
    let change = m[e].last_change.filter(|&time| time > 0).map(|time| ("last-rc-change", c_time(m, time)));
    let lasting = ["exec-time", "queue-time"].into_iter().filter_map(|name| {
        let value = m.entry_attribute(cib, e, name).filter(|value| !value.is_empty())?;
        Some((name, format!("{value}ms")))
    });
    change.into_iter().chain(lasting).collect()
}
