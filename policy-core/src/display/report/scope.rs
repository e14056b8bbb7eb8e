//! The selection of nodes and resources for a display [TD-5].

use super::Display;
use super::resources::displayed_id;
use crate::scheduler::model::{Kind, Model, NodeIx, ResourceIx};
use std::ops::Deref;

/// The selected content of a display; [`Display`] has its form.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Scope {
    /// The names of the nodes that are shown; all, if there is no list.
    pub nodes: Option<Vec<String>>,
    /// The ids of the resources that are shown; all, if there is no list.
    pub resources: Option<Vec<String>>,
    /// Whether to show the descriptions of resources.
    pub descriptions: bool,
    /// The node that was asked, if the cluster is running.
    pub origin: Option<String>,
}

impl Scope {
    /// Selects only `node` and `resource`, each a name or a tag; `*` is any. Unknown names select nothing.
    #[must_use]
    pub fn of(m: &Model, node: Option<&str>, resource: Option<&str>) -> Scope {
        let given = |name: Option<&str>| name.filter(|name| *name != "*").map(str::to_owned);
        Scope {
            nodes: given(node).map(|name| nodes(m, &name)),
            resources: given(resource).map(|name| resources(m, &name)),
            ..Scope::default()
        }
    }
}

/// The ids that a tag refers to.
fn tagged<'m>(m: &'m Model, tag: &str) -> impl Iterator<Item = &'m str> {
    let objects = m.symbols.find(tag).and_then(|tag| m.tags.get(&tag));
    objects.into_iter().flatten().map(|&id| m.text(id))
}

/// [TD-5.1]
fn nodes(m: &Model, name: &str) -> Vec<String> {
    if let Some(node) = m.node(name) {
        return vec![m.node_name(node).to_owned()];
    }
    let by_id = |id: &str| m.nodes_in_order().find(|&n| m.text(m[n].id) == id);
    tagged(m, name).filter_map(by_id).map(|n| m.node_name(n).to_owned()).collect()
}

/// [TD-5.2]
fn resources(m: &Model, name: &str) -> Vec<String> {
    if let Some(found) = find(m, name) {
        return vec![if name.contains(':') { m.id(found) } else { displayed_id(m, found) }.to_owned()];
    }
    tagged(m, name).filter_map(|id| find(m, id)).map(|r| displayed_id(m, r).to_owned()).collect()
}

/// The first resource with this name, at any level.
fn find(m: &Model, name: &str) -> Option<ResourceIx> {
    let is_meant = |r: &ResourceIx| {
        let resource = &m[*r];
        let id = m.text(resource.id);
        id == name
            || id.rsplit_once(':').is_some_and(|(id, number)| id == name && number.parse::<u32>().is_ok())
            || resource.history_id.is_some_and(|id| m.text(id) == name)
    };
    m.top.iter().flat_map(|&top| m.family(top)).find(is_meant)
}

/// A display and its scope, which are passed down through the nested lists.
#[derive(Clone, Copy, Debug)]
pub(super) struct View<'a> {
    display: Display,
    nodes: Option<&'a [String]>,
    resources: Option<&'a [String]>,
    descriptions: bool,
    /// Whether the lines of primitives name their nodes.
    pub(super) places: bool,
}

impl Deref for View<'_> {
    type Target = Display;

    fn deref(&self) -> &Display {
        &self.display
    }
}

impl<'a> View<'a> {
    pub(super) fn new(display: Display, scope: &'a Scope) -> View<'a> {
        let descriptions = scope.descriptions || display.detail;
        View {
            display,
            nodes: scope.nodes.as_deref(),
            resources: scope.resources.as_deref(),
            descriptions,
            places: true,
        }
    }

    /// The same with a changed form.
    pub(super) fn with(self, change: impl FnOnce(&mut Display)) -> View<'a> {
        let mut view = self;
        change(&mut view.display);
        view
    }

    /// The same with every resource.
    pub(super) fn whole(self) -> View<'a> {
        View { resources: None, ..self }
    }

    /// The same without the nodes where primitives run.
    pub(super) fn without_places(self) -> View<'a> {
        View { places: false, ..self }
    }

    /// The same with the descriptions of resources.
    pub(super) fn described(self) -> View<'a> {
        View { descriptions: true, ..self }
    }

    /// The configured description of a resource, if descriptions are shown.
    pub(super) fn description(self, m: &Model, r: ResourceIx) -> Option<&str> {
        m.meta(r, "description").filter(|_| self.descriptions)
    }

    /// Whether a node is shown.
    pub(super) fn has_node(self, m: &Model, n: NodeIx) -> bool {
        self.nodes.is_none_or(|names| names.iter().any(|name| name.eq_ignore_ascii_case(m.node_name(n))))
    }

    /// The nodes that are shown, in order.
    pub(super) fn nodes(self, m: &Model) -> Vec<NodeIx> {
        m.nodes_in_order().filter(|&n| self.has_node(m, n)).collect()
    }

    /// Whether a resource is active only on nodes that are not shown.
    pub(super) fn is_elsewhere(self, m: &Model, r: ResourceIx) -> bool {
        self.nodes.is_some() && m.is_active(r, false) && {
            let family = m.family(r);
            !family.iter().flat_map(|&part| &m[part].active).any(|&n| self.has_node(m, n))
        }
    }

    /// Whether all resources are shown.
    pub(super) fn has_all_resources(self) -> bool {
        self.resources.is_none()
    }

    /// Whether an id is in the list of resources.
    pub(super) fn lists(self, id: &str) -> bool {
        self.resources.is_none_or(|ids| ids.iter().any(|listed| listed == id))
    }

    /// Whether a resource itself is in the list, by the id that is shown.
    pub(super) fn names(self, m: &Model, r: ResourceIx) -> bool {
        self.lists(displayed_id(m, r))
    }

    /// The same, or by its id with the number of the instance.
    pub(super) fn names_exactly(self, m: &Model, r: ResourceIx) -> bool {
        self.names(m, r) || self.lists(m.id(r))
    }

    /// Whether a resource is shown; with `parent`, also if its parent was selected [TD-5.3].
    pub(super) fn passes(self, m: &Model, r: ResourceIx, parent: bool) -> bool {
        if self.has_all_resources() {
            return true;
        }
        let any = |parts: &[ResourceIx]| parts.iter().any(|&part| self.passes(m, part, false));
        match m[r].kind() {
            Kind::Primitive => {
                let top = m.top_with_bundle(r);
                self.names_exactly(m, r) || (parent && top != r && self.passes(m, top, false))
            }
            Kind::Group => {
                let top = m.top_with_bundle(r);
                (parent && self.names(m, top)) || self.names_exactly(m, r) || any(&m[r].children)
            }
            Kind::Clone => {
                let child = m[r].clone_state().and_then(|state| state.child).and_then(|child| m.config.id(child));
                self.names(m, r) || child.is_some_and(|id| self.lists(id)) || any(&m[r].children)
            }
            Kind::Bundle => {
                let replicas = m[r].bundle().map_or(&[][..], |bundle| &bundle.replicas);
                self.names(m, r)
                    || replicas.iter().any(|replica| replica.parts().any(|part| self.passes(m, part, false)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Options;
    use crate::display::report::{Monitor, Report, monitor_of};
    use cib_core::xml::Document;

    const UUID: &str = "00000000-0000-4000-8000-000000000000";

    /// Displays two nodes, a clone that runs on both, and a group with one member that runs on the first.
    fn shown(node: Option<&str>, resource: Option<&str>, form: Report) -> Report {
        let primitive = |id: &str| {
            format!(r#"<primitive id="{id}" class="ocf" provider="p" type="t" description="what {id} does"/>"#)
        };
        let running = |id: &str| {
            format!(
                r#"<lrm_resource id="{id}" class="ocf" provider="p" type="t">
                  <lrm_rsc_op id="{id}_last_0" operation_key="{id}_start_0" operation="start"
                  transition-key="1:1:0:{UUID}" transition-magic="0:0;1:1:0:{UUID}" call-id="1" rc-code="0"
                  op-status="0" interval="0"/></lrm_resource>"#
            )
        };
        let state = |id: u8, resources: &str| {
            format!(
                r#"<node_state id="{id}" uname="n{id}" in_ccm="true" crmd="online" join="member" expected="member">
                  <lrm id="{id}"><lrm_resources>{resources}</lrm_resources></lrm></node_state>"#
            )
        };
        let text = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">
              <configuration><crm_config><cluster_property_set id="o">
              <nvpair id="f" name="fencing-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes><resources><clone id="c">{}</clone>
  <group id="g">{}{}</group></resources><constraints/>
<tags><tag id="west"><obj_ref id="2"/></tag><tag id="web"><obj_ref id="b"/></tag></tags></configuration>
  <status>{}{}</status></cib>"#,
            primitive("p"),
            primitive("a"),
            primitive("b"),
            state(1, &(running("p") + &running("a"))),
            state(2, &running("p"))
        );
        let cib = crate::scheduler::prepare(Document::parse(&text).unwrap()).unwrap();
        let mut model = Model::read(&cib, &Options { clock: 1_700_000_000, ..Options::default() }).unwrap();
        let scope = Scope::of(&model, node, resource);
        let mut what = Monitor::default();
        what.select_sections("none,nodes,resources", true).unwrap();
        let mut report = form;
        monitor_of(&mut model, &cib, &what, &scope, 0, &mut report);
        report
    }

    fn text(node: Option<&str>, resource: Option<&str>) -> String {
        let output = shown(node, resource, Report::new()).output();
        output.split_once("Active Resources:\n").expect("a list of resources").1.replace("\t", " ")
    }

    #[test]
    fn one_resource_is_shown_in_what_it_belongs_to() {
        assert_eq!(text(None, Some("p")), "  * Clone Set: c [p]:\n    * Started: [ n1 n2 ]\n");
        assert_eq!(text(None, Some("p:0")), "  * Clone Set: c [p]:\n    * Started: [ n1 ]\n");
        let group = "  * Resource Group: g (1 member inactive):\n";
        assert_eq!(text(None, Some("g")), format!("{group}    * a (ocf:p:t):  Started n1\n"));
        // A resource that was selected by name is shown even if it is not running.
        for name in ["b", "web"] {
            assert_eq!(text(None, Some(name)), format!("{group}    * b (ocf:p:t):  Stopped\n"));
        }
        assert_eq!(text(None, Some("nosuch")), "  * No active resources\n");
        assert_eq!(text(None, Some("*")), text(None, None));
    }

    #[test]
    fn one_node_is_shown_with_what_runs_there() {
        for name in ["N2", "west"] {
            assert_eq!(text(Some(name), None), "  * Clone Set: c [p]:\n    * Started: [ n2 ]\n");
        }
        let report = shown(Some("n2"), None, Report::new()).output();
        assert!(report.contains("Node List:\n  * Online: [ n2 ]\n"), "{report}");
        assert!(!shown(Some("nosuch"), None, Report::new()).output().contains("Node List"));
    }

    #[test]
    fn elements_are_selected_like_lines() {
        let report = shown(Some("n1"), Some("b"), Report::of_elements("all"));
        let xml = report.elements().unwrap().write();
        assert!(xml.contains(r#"<group id="g" number_resources="1" maintenance="false""#), "{xml}");
        assert!(xml.contains(r#"<resource id="b" "#) && !xml.contains(r#"id="a""#) && !xml.contains("n2"), "{xml}");
    }
}
