//! Resources grouped by node, or only their numbers [SM-12.4].

use std::collections::BTreeMap;

use super::nodes::line;
use super::resources::{agent, displayed_id, primitive};
use super::scope::View;
use super::text::Report;
use crate::scheduler::model::{Model, NodeIx, ResourceFlags, ResourceIx};

/// Writes each node with its resources.
pub(super) fn nodes(m: &Model, view: View<'_>, report: &mut Report) {
    report.open("Node List");
    for n in view.nodes(m) {
        if view.brief && !m[n].active.iter().any(|&r| is_counted(m, r, view)) {
            continue;
        }
        report.open(&line(m, n, *view));
        report.open("Resources");
        if view.brief {
            brief(m, &m[n].active, view, Some(n), false, report);
        } else {
            let is_shown =
                |r: ResourceIx| (view.detail || !m[r].is(ResourceFlags::INTERNAL)) && view.passes(m, r, true);
            for &r in m[n].active.iter().filter(|&&r| is_shown(r)) {
                report.item(primitive(m, r, displayed_id(m, r), None, view.described()));
            }
        }
        report.close();
        report.close();
    }
    report.close();
}

/// Whether a resource is counted: it or its parent was selected.
fn is_counted(m: &Model, r: ResourceIx, view: View<'_>) -> bool {
    view.names(m, r) || m[r].parent.is_some_and(|parent| view.names(m, parent))
}

/// Writes the number of active primitives of each agent, on each node or on `only`; with `totals` also the number of
/// all.
pub(super) fn brief(
    m: &Model,
    primitives: &[ResourceIx],
    view: View<'_>,
    only: Option<NodeIx>,
    totals: bool,
    report: &mut Report,
) {
    let mut agents: BTreeMap<String, (usize, BTreeMap<&str, usize>)> = BTreeMap::new();
    for &r in primitives.iter().filter(|&&r| is_counted(m, r, view)) {
        let (all, places) = agents.entry(agent(m, r)).or_default();
        *all += 1;
        for &n in m[r].active.iter().filter(|&&n| only.is_none_or(|only| only == n)) {
            *places.entry(m.node_name(n)).or_default() += 1;
        }
    }
    for (agent, (all, places)) in agents {
        let total = if totals { format!("/{all}") } else { String::new() };
        for (node, count) in &places {
            let node = if only.is_some() { "" } else { node };
            report.item(format_args!("{count}{total}\t({agent}):\tActive {node}"));
        }
        if places.is_empty() && totals {
            report.item(format_args!("0{total}\t({agent}):\tActive"));
        }
    }
}
