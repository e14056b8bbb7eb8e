//! Nodes that were configured differently.

use std::collections::BTreeSet;

use super::scope::View;
use super::text::Report;
use crate::scheduler::model::Model;

/// The node attribute in which a node says what differs between its configuration of the ring and that of others, as
/// text for an administrator, with "; " between them.
pub const CONFIGURATION_DIFFERS: &str = "configuration-differs";

/// Writes a line for each difference, whichever node reports it.
pub(super) fn section(m: &Model, view: View<'_>, printed: &mut bool, report: &mut Report) {
    let said = |n| m.attribute(n, CONFIGURATION_DIFFERS).filter(|_| m[n].online());
    let differences: BTreeSet<_> = view.nodes(m).into_iter().filter_map(said).flat_map(|all| all.split("; ")).collect();
    if differences.is_empty() || report.elements().is_some() {
        return;
    }
    if std::mem::replace(printed, true) {
        report.blank();
    }
    report.open("Different Configurations (corosync.conf)");
    for difference in differences {
        report.item(format_args!("{difference}"));
    }
    report.close();
}
