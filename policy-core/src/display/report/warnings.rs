//! Nodes that cannot store changes, because their disks are full or fail.

use super::scope::View;
use super::text::Report;
use crate::scheduler::model::Model;

/// The node attribute with the reason why writes to the node's disk fail, as text for an administrator. It is unset
/// while the disk works. XML reports list it among the node attributes.
pub const DISK_FAILURE: &str = "disk-failure";

/// Writes a line for each of these nodes.
pub(super) fn section(m: &Model, view: View<'_>, printed: &mut bool, report: &mut Report) {
    let failure = |n| m.attribute(n, DISK_FAILURE).filter(|_| m[n].online()).map(|why| (m.node_name(n), why));
    let failures: Vec<_> = view.nodes(m).into_iter().filter_map(failure).collect();
    if failures.is_empty() || report.elements().is_some() {
        return;
    }
    if std::mem::replace(printed, true) {
        report.blank();
    }
    report.open("Failed Disks");
    for (node, why) in failures {
        report.item(format_args!("{node} cannot store changes: {why}"));
    }
    report.close();
}

#[cfg(test)]
mod tests {
    use crate::Options;
    use crate::display::report::{Monitor, Report, monitor};
    use crate::scheduler::model::Model;
    use cib_core::xml::Document;

    #[test]
    fn a_node_that_cannot_store_is_named_with_the_reason() {
        let state = |id: u8, attributes: &str| {
            format!(
                r#"<node_state id="{id}" uname="n{id}" in_ccm="true" crmd="online" join="member"
                  expected="member">{attributes}</node_state>"#
            )
        };
        let full = r#"<transient_attributes id="2"><instance_attributes id="s">
          <nvpair id="s-d" name="disk-failure" value="/state: full"/></instance_attributes></transient_attributes>"#;
        let text = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">
              <configuration><crm_config/>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes><resources/><constraints/></configuration>
  <status>{}{}</status></cib>"#,
            state(1, ""),
            state(2, full)
        );
        let cib = crate::scheduler::prepare(Document::parse(&text).unwrap()).unwrap();
        let mut model = Model::read(&cib, &Options { clock: 1_700_000_000, ..Options::default() }).unwrap();
        let mut report = Report::new();
        monitor(&mut model, &cib, &Monitor::default(), 0, &mut report);
        let shown = "  * Online: [ n1 n2 ]\n\nFailed Disks:\n  * n2 cannot store changes: /state: full\n\n";
        assert!(report.output().contains(shown), "{}", report.output());
    }
}
