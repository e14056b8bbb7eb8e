//! Problems that nodes report in their attributes: failed disks, configurations, fencing and network faults.

use super::scope::View;
use super::text::Report;
use crate::scheduler::model::{Model, NodeIx, ResourceIx};
use cib_core::replica::DISCARDED;
use std::collections::BTreeSet;

/// The node attribute with the reason why writes to the node's disk fail, as text for an administrator. It is unset
/// while the disk works. XML reports list it among the node attributes.
pub const DISK_FAILURE: &str = "disk-failure";

/// The node attribute in which a node says what differs between its configuration of the ring and that of others, as
/// text for an administrator, with "; " between them.
pub const CONFIGURATION_DIFFERS: &str = "configuration-differs";

/// The prefix of the attribute in which nodes say why they have excluded another one, whose name follows it.
pub const EXCLUDED: &str = "excluded-";

/// The node attribute that names the bad paths from a node to other members, with "; " between them.
#[doc(hidden)]
pub const BAD_PATH: &str = "bad-paths";

/// The node attribute that says why watchdogs do not count as fencing.
#[doc(hidden)]
pub const WATCHDOG_INEFFECTIVE: &str = "watchdog-ineffective";

/// The node attribute that names the resources whose systemd units are enabled there, with "; " between them.
#[doc(hidden)]
pub const ENABLED_UNITS: &str = "enabled-units";

/// The prefix of the attribute in which the coordinator says why a resource
/// [waits](crate::TransitionPlan::waiting). The name of the resource follows it.
#[doc(hidden)]
pub const WAITING: &str = "waiting-";

/// The text of that attribute for a primitive.
#[doc(hidden)]
#[must_use]
pub fn why_waiting(m: &Model, r: ResourceIx) -> Option<&str> {
    let name = format!("{WAITING}{}", m.text(m.history_name(r)));
    m.nodes_in_order().filter(|&n| m[n].online()).find_map(|n| m.attribute(n, name.as_str()))
}

/// Writes a section for each kind of problem. What several nodes report is listed once.
pub(super) fn sections(m: &Model, view: View<'_>, printed: &mut bool, report: &mut Report) {
    let online = || view.nodes(m).into_iter().filter(|&n| m[n].online());
    let disk = |n| Some(format!("{} cannot store changes: {}", m.node_name(n), m.attribute(n, DISK_FAILURE)?));
    report.section("Failed Disks", online().filter_map(disk), printed);

    let differences = online().filter_map(|n| m.attribute(n, CONFIGURATION_DIFFERS)).flat_map(|all| all.split("; "));
    report.section("Different Configurations (corosync.conf)", BTreeSet::from_iter(differences), printed);

    let units = online().filter_map(|n| m.attribute(n, ENABLED_UNITS)).flat_map(|all| all.split("; "));
    report.section("Enabled Units", units, printed);

    let attributes = online().flat_map(|n| m[n].attributes.iter());
    let waiting = attributes.filter(|it| m.text(it.0).starts_with(WAITING)).map(|it| m.text(it.1));
    report.section("Waiting Resources", BTreeSet::from_iter(waiting), printed);

    let discarded = |n| {
        let (node, files) = (m.node_name(n), m.attribute(n, DISCARDED)?);
        Some(format!(
            "{node} had changes that the other nodes lacked, and keeps them as {files} in its state directory. To dismiss \
            this: {}",
            cib_core::quoting::crm_command(&["node", "attribute", node, "delete", DISCARDED])
        ))
    };
    report.section("Discarded Configurations", view.nodes(m).into_iter().filter_map(discarded), printed);

    let watchdogs = online().filter_map(|n| m.attribute(n, WATCHDOG_INEFFECTIVE));
    let has_withdrawn = |&n: &NodeIx| !m[n].online() && m.attribute(n, "watchdog") == Some("stopped");
    let withdrawn = view.nodes(m).into_iter().filter(has_withdrawn).map(|n| m.node_name(n)).map(|node| {
        format!(
            "{node} may have left resources running, and does not count as reset. Start it, or switch it off and run: \
            stonith_admin --confirm {}",
            cib_core::quoting::shell(node)
        )
    });
    report.section(
        "Ineffective Watchdogs",
        BTreeSet::from_iter(watchdogs.map(str::to_owned).chain(withdrawn)),
        printed,
    );

    let offline = m.nodes_in_order().filter(|&n| !m[n].online() && !m[n].is_remote_type());
    let names: Vec<String> = offline.map(|n| format!("{EXCLUDED}{}", m.node_name(n))).collect();
    let members = online().filter(|&n| !m[n].is_remote_type());
    let exclusions = members.flat_map(|n| names.iter().filter_map(move |it| m.attribute(n, it.as_str())));
    let paths = online().filter_map(|n| m.attribute(n, BAD_PATH)).flat_map(|all| all.split("; "));
    report.section("Network Faults", BTreeSet::from_iter(exclusions.chain(paths)), printed);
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
