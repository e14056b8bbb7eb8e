//! Nodes that are kept out of the ring because of network faults.

use std::collections::BTreeSet;

use super::scope::View;
use super::text::Report;
use crate::scheduler::model::Model;

/// With a node's name appended: the attribute in which other nodes say why they have excluded it.
pub const EXCLUDED: &str = "excluded-";

/// Writes a line for each reason, whichever node reports it.
pub(super) fn section(m: &Model, view: View<'_>, printed: &mut bool, report: &mut Report) {
    let offline = m.nodes_in_order().filter(|&n| !m[n].online() && !m[n].is_remote_type());
    let names: Vec<String> = offline.map(|n| format!("{EXCLUDED}{}", m.node_name(n))).collect();
    let members = view.nodes(m).into_iter().filter(|&n| m[n].online() && !m[n].is_remote_type());
    let reasons: BTreeSet<_> =
        members.flat_map(|n| names.iter().filter_map(move |it| m.attribute(n, it.as_str()))).collect();
    if reasons.is_empty() || report.elements().is_some() {
        return;
    }
    if std::mem::replace(printed, true) {
        report.blank();
    }
    report.open("Network Faults");
    for reason in reasons {
        report.item(format_args!("{reason}"));
    }
    report.close();
}
