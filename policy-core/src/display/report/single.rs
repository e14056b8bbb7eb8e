//! Resources as shown by the tools for single resources [TR-5].

use super::resources::{displayed_id, is_listed, primitive, resource, section};
use super::scope::{Scope, View};
use super::text::Report;
use super::{Display, elements};
use crate::scheduler::model::{Model, ResourceIx};

/// With inactive resources and pending operations.
const ALL: Display = Display {
    pending: true,
    inactive: true,
    attributes: false,
    failcounts: false,
    by_node: false,
    brief: false,
    detail: false,
    technical: false,
};

/// Writes the list of all resources with their descriptions, but without their nodes; false if there are none.
pub fn resource_list(m: &Model, report: &mut Report) -> bool {
    let scope = Scope { descriptions: true, ..Scope::default() };
    let view = View::new(ALL, &scope).without_places();
    section(m, view, report);
    m.top.iter().any(|&r| is_listed(m, r, view))
}

/// Writes the state of one resource, with its active parts.
pub fn resource_status(m: &Model, r: ResourceIx, report: &mut Report) {
    let scope = Scope::default();
    let view = View::new(Display { inactive: false, ..ALL }, &scope);
    match report.tree() {
        Some(tree) => elements::resource(m, r, view, tree),
        None => resource(m, r, view, report),
    }
}

/// The line of a primitive, without its node.
#[must_use]
pub fn resource_line(m: &Model, r: ResourceIx) -> String {
    let scope = Scope::default();
    primitive(m, r, displayed_id(m, r), None, View::new(ALL, &scope).without_places())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scheduler::model::Document;
    use crate::{Options, prepare};

    #[test]
    fn lines_name_nodes_only_where_one_resource_is_meant() {
        let cib = Document::parse(
            r#"<cib have-quorum="1" validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0">
              <configuration>
                 <crm_config/><nodes><node id="1" uname="n1"/></nodes>
                 <resources><group id="g"><primitive id="a" class="ocf" provider="pacemaker" type="Dummy"/>
                   <primitive id="b" class="ocf" provider="pacemaker" type="Dummy"/></group></resources>
                 <constraints/></configuration>
               <status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
                 <lrm id="1"><lrm_resources>
                 <lrm_resource id="a" class="ocf" provider="pacemaker" type="Dummy">
                   <lrm_rsc_op id="a_last_0" operation="start" operation_key="a_start_0"
                   transition-key="1:1:0:00000000-0000-0000-0000-000000000000"
                   transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" call-id="1" rc-code="0"
                   op-status="0" interval="0"/></lrm_resource>
               </lrm_resources></lrm></node_state></status></cib>"#,
        )
        .unwrap();
        let m = Model::read(&prepare(cib).unwrap(), &Options::at(1_700_000_000)).unwrap();
        let mut list = Report::new();
        assert!(resource_list(&m, &mut list));
        let line = |id, rest: &str| format!("    * {id}\t(ocf:pacemaker:Dummy):\t {rest}\n");
        let (a, b) = (line("a", "Started"), line("b", "Stopped"));
        assert_eq!(list.output(), format!("Full List of Resources:\n  * Resource Group: g:\n{a}{b}"));
        let mut one = Report::new().plain();
        resource_status(&m, m.resource("g").unwrap(), &mut one);
        assert_eq!(one.output(), "a\t(ocf:pacemaker:Dummy):\t Started n1\n");
        assert_eq!(resource_line(&m, m.resource("a").unwrap()), "a\t(ocf:pacemaker:Dummy):\t Started");
    }
}
