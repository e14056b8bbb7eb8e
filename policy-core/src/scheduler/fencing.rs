//! Reads the fence devices of a node from the configuration.
//!
//! A fence device is a resource like any other: it may use a template, be in a group or clone, have parameters with
//! rules, and be banned from nodes. So it is read by the scheduler's own passes.

use crate::scheduler::config;
use crate::scheduler::model::{Document, Kind, Model, NodeIx, ResourceFlags, ResourceIx, Role};
use crate::scheduler::{placement, sources};
use crate::{Error, Options};
use std::collections::{BTreeMap, BTreeSet};

/// A fence device that a node may use.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Device {
    /// The device's id in the topology and the history.
    pub id: String,
    /// The fence agent.
    pub agent: String,
    /// The device's parameters on this node, with `provides` if the resource has that meta-attribute.
    pub parameters: BTreeMap<String, String>,
}

/// The devices that the node `node` may use, in the order of the configuration [CT-9.1]: those that are not to be
/// stopped, and that are not banned from the node by location constraints. It does not matter where they are running.
///
/// A node that is not in the configuration yet may use all devices from which nodes are not banned by default.
///
/// # Errors
/// [`Error`] if the document is not a CIB, or only a newer release can read it.
pub fn devices(cib: &Document, node: &str, options: &Options) -> Result<Vec<Device>, Error> {
    // A fast path, because most clusters change their resources often, and some have no fence devices.
    let stonith = |&n: &_| cib.attr(n, "class").is_some_and(|class| class.eq_ignore_ascii_case("stonith"));
    if !cib.descendants(cib.root()).any(|n| stonith(&n)) {
        return Ok(Vec::new());
    }
    let mut m = Model::read(cib, options)?;
    if m.unreadable {
        return Err(Error::Newer(cib.attr(cib.root(), "crm_feature_set").unwrap_or_default().to_owned()));
    }
    name_first_instances(&mut m);
    config::constraints::unpack(&mut m);
    placement::apply_locations(&mut m);
    let node = m.node(node);
    let mut found = Vec::new();
    for top in m.top.clone() {
        collect(&mut m, top, node, false, &mut found);
    }
    Ok(found)
}

/// All inputs of [`devices`] as one text: as long as it is the same, the devices are, too. `None` if some devices have
/// rules, which may depend on the time and on attributes of nodes.
#[must_use]
pub fn sources(cib: &Document) -> Option<String> {
    let mut text = sources::text(cib, |section| !matches!(section, "alerts" | "acls" | "fencing-topology"))?;
    // Some nodes may have only a state.
    let names = |path: &[&str]| {
        let elements = cib.path(cib.root(), path).into_iter().flat_map(|section| cib.children(section));
        elements.map(|element| cib.attr(element, "uname").unwrap_or_default())
    };
    let configured: BTreeSet<&str> = names(&["configuration", "nodes"]).collect();
    text.extend(names(&["status"]).filter(|name| !configured.contains(name)).flat_map(|name| [name, "\u{1}"]));
    Some(text)
}

/// Gives the first instance of each clone, which stands for all, the ids of the configuration. A constraint then
/// applies to the device or group that it names. The scheduler would apply it to the whole clone, or ignore it.
fn name_first_instances(m: &mut Model) {
    let clones = m.top.iter().filter(|&&top| m[top].kind() == Kind::Clone);
    let parts: Vec<_> = clones.filter_map(|&top| m[top].children.first()).flat_map(|&r| m.family(r)).collect();
    for r in parts {
        m[r].id = m[r].xml_id;
        m.set_history_id(r, Some(m[r].xml_id));
    }
}

/// Whether the location constraints allow a resource on a node. `None` if it has no score there.
fn is_allowed(m: &Model, r: ResourceIx, node: Option<NodeIx>) -> Option<bool> {
    match node {
        Some(node) => m[r].table.score(node).map(|score| !score.is_negative()),
        None => Some(m.options.symmetric_cluster),
    }
}

/// `by_default` says whether a resource without a score on the node is allowed.
fn collect(m: &mut Model, r: ResourceIx, node: Option<NodeIx>, by_default: bool, found: &mut Vec<Device>) {
    if m[r].kind() == Kind::Clone {
        // All instances are the same device. In an opt-in cluster, a constraint on any part opens the node to a clone.
        if let Some(&first) = m[r].children.first() {
            let is_open = m.family(first).into_iter().any(|part| is_allowed(m, part, node) == Some(true));
            collect(m, first, node, is_open, found);
        }
    } else if is_allowed(m, r, node).unwrap_or(by_default) && !m[r].is(ResourceFlags::REMOVED) {
        match m[r].kind() {
            Kind::Primitive => found.extend(device(m, r, node)),
            Kind::Group => m[r].children.clone().into_iter().for_each(|it| collect(m, it, node, by_default, found)),
            Kind::Clone | Kind::Bundle => {}
        }
    }
}

fn device(m: &mut Model, r: ResourceIx, node: Option<NodeIx>) -> Option<Device> {
    if !m[r].is(ResourceFlags::FENCE_DEVICE) || m[r].target_role == Some(Role::Stopped) {
        return None;
    }
    let agent = m.text(m[r].agent?).to_owned();
    let values = config::parameters(m, r, node);
    let mut parameters: BTreeMap<String, String> =
        values.iter().map(|(name, value)| (m.text(name).to_owned(), m.text(value).to_owned())).collect();
    if let Some(provides) = m.meta(r, "provides") {
        parameters.insert("provides".to_owned(), provides.to_owned());
    }
    // In the topology and the history, a cloned device has no instance number.
    Some(Device { id: m.base_name(m.history_name(r)).to_owned(), agent, parameters })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(resources: &str, constraints: &str) -> String {
        format!(
            r#"<cib have-quorum="1" validate-with="pacemaker-3.9"><configuration><crm_config/><nodes>
              <node id="1" uname="n1"/>
               <node id="2" uname="n2"/></nodes><resources>{resources}</resources>
                 <constraints>{constraints}</constraints></configuration><status/></cib>"#
        )
    }

    fn found(node: &str, resources: &str, constraints: &str) -> Vec<(String, String, String)> {
        let cib = cib(resources, constraints);
        let devices = devices(&Document::parse(&cib).unwrap(), node, &Options::at(0)).unwrap();
        let plain = |d: Device| {
            let parameters: Vec<String> = d.parameters.iter().map(|(n, v)| format!("{n}={v}")).collect();
            (d.id, d.agent, parameters.join(" "))
        };
        devices.into_iter().map(plain).collect()
    }

    fn one(id: &str, agent: &str, parameters: &str) -> (String, String, String) {
        (id.to_owned(), agent.to_owned(), parameters.to_owned())
    }

    #[test]
    fn only_the_state_of_an_unconfigured_node_is_a_source() {
        let with = |states: &str| {
            let nodes = "<configuration><nodes><node id='1' uname='n1'/></nodes></configuration>";
            sources(&Document::parse(&format!("<cib>{nodes}<status>{states}</status></cib>")).unwrap()).unwrap()
        };
        assert_eq!(with("<node_state id='1' uname='n1'/>"), with(""));
        assert_ne!(with("<node_state id='2' uname='n2'/>"), with(""));
    }

    #[test]
    fn a_template_gives_agent_parameters_and_meta_attributes() {
        let resources = r#"<template id="switches" class="stonith" type="fence_x">
            <instance_attributes id="t"><nvpair id="t1" name="ip" value="a"/><nvpair id="t2" name="user" value="u"/>
              </instance_attributes>
            <meta_attributes id="m"><nvpair id="m1" name="provides" value="unfencing"/></meta_attributes></template>
            <primitive id="power" template="switches"><instance_attributes id="p"><nvpair id="p1" name="ip" value="b"/>
              </instance_attributes></primitive>"#;
        assert_eq!(found("n1", resources, ""), [one("power", "fence_x", "ip=b provides=unfencing user=u")]);
    }

    #[test]
    fn a_ban_keeps_a_device_from_a_node_however_it_is_written() {
        let resources = r#"<primitive id="power" class="stonith" type="fence_x"/>"#;
        let ban = r#"<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>"#;
        let rule = r##"<rsc_location id="l" rsc="power"><rule id="r" score="-1">
          <expression id="e" attribute="#uname" operation="ne" value="n2"/></rule></rsc_location>"##;
        let pattern = r#"<rsc_location id="l" rsc-pattern="^pow" node="n1" score="-5"/>"#;
        for constraint in [ban, rule, pattern] {
            assert_eq!(found("n1", resources, constraint), [], "{constraint}");
            assert_eq!(found("n2", resources, constraint), [one("power", "fence_x", "")], "{constraint}");
        }
        let weak = r#"<rsc_location id="l" rsc="power" node="n2" score="INFINITY"/>"#;
        assert_eq!(found("n1", resources, weak).len(), 1, "a preference for another node is no ban");
    }

    #[test]
    fn a_ban_may_name_the_primitive_inside_a_clone() {
        let primitive = r#"<primitive id="power" class="stonith" type="fence_x"/>"#;
        let ban = r#"<rsc_location id="l" rsc="power" node="n1" score="-INFINITY"/>"#;
        for inner in [primitive.to_owned(), format!("<group id='g'>{primitive}</group>")] {
            let clone = format!("<clone id='c'>{inner}</clone>");
            assert_eq!(found("n1", &clone, ban), []);
            assert_eq!(found("n2", &clone, ban), [one("power", "fence_x", "")]);
        }
    }

    fn ids(node: &str, resources: &str, constraints: &str) -> String {
        Vec::from_iter(found(node, resources, constraints).into_iter().map(|(id, ..)| id)).join(" ")
    }

    fn location(id: &str, node: &str, score: &str) -> String {
        format!(r#"<rsc_location id="{id}-{node}" rsc="{id}" node="{node}" score="{score}"/>"#)
    }

    /// An anonymous and a unique clone of the group `g` with the devices `a` and `b`.
    fn cloned_groups() -> [String; 2] {
        ["false", "true"].map(|unique| {
            format!(
                r#"<clone id="c"><meta_attributes id="m"><nvpair id="u" name="globally-unique" value="{unique}"/>
                  </meta_attributes><group id="g"><primitive id="a" class="stonith" type="fence_x"/>
                  <primitive id="b" class="stonith" type="fence_x"/></group></clone>"#
            )
        })
    }

    #[test]
    fn a_ban_of_one_device_in_a_cloned_group_leaves_the_others() {
        let bans = location("a", "n1", "-INFINITY") + &location("b", "n2", "-INFINITY");
        for clone in cloned_groups() {
            assert_eq!([ids("n1", &clone, &bans), ids("n2", &clone, &bans)], ["b", "a"], "{clone}");
        }
    }

    #[test]
    fn a_ban_of_a_cloned_group_or_its_clone_covers_all_its_devices() {
        for clone in cloned_groups() {
            for ban in ["g", "c"].map(|id| location(id, "n1", "-INFINITY")) {
                assert_eq!([ids("n1", &clone, &ban), ids("n2", &clone, &ban)], ["", "a b"], "{clone} {ban}");
            }
        }
    }

    #[test]
    fn a_ban_may_name_the_device_inside_a_unique_clone() {
        let clone = r#"<clone id="c"><meta_attributes id="m"><nvpair id="u" name="globally-unique" value="true"/>
            </meta_attributes><primitive id="a" class="stonith" type="fence_x"/></clone>"#;
        let ban = location("a", "n1", "-INFINITY");
        assert_eq!([ids("n1", clone, &ban), ids("n2", clone, &ban)], ["", "a"]);
    }

    #[test]
    fn in_an_opt_in_cluster_any_part_opens_a_node_to_a_clone() {
        let opt_in = r#"<crm_config><cluster_property_set id="o">
            <nvpair id="o1" name="symmetric-cluster" value="false"/></cluster_property_set></crm_config>"#;
        for part in ["a", "b", "g", "c"] {
            let cib = cib(&cloned_groups()[0], &location(part, "n1", "10")).replace("<crm_config/>", opt_in);
            let count = |node| devices(&Document::parse(&cib).unwrap(), node, &Options::at(0)).unwrap().len();
            assert_eq!(["n1", "n2", "n3"].map(count), [2, 0, 0], "{part}");
        }
    }

    #[test]
    fn each_node_has_the_parameters_whose_rule_holds_there() {
        let resources = r##"<primitive id="power" class="stonith" type="fence_x">
            <instance_attributes id="r" score="5"><nvpair id="r1" name="ip" value="right"/></instance_attributes>
            <instance_attributes id="l" score="10"><rule id="lr" score="0">
              <expression id="le" attribute="#uname" operation="eq" value="n1"/></rule>
            <nvpair id="l1" name="ip" value="left"/></instance_attributes></primitive>"##;
        assert_eq!(found("n1", resources, ""), [one("power", "fence_x", "ip=left")]);
        assert_eq!(found("n2", resources, ""), [one("power", "fence_x", "ip=right")]);
    }

    #[test]
    fn clones_give_one_device_groups_all_and_stopped_ones_none() {
        let stopped =
            r#"<meta_attributes id="s"><nvpair id="s1" name="target-role" value="Stopped"/></meta_attributes>"#;
        let primitive = |id: &str, inner: &str| {
            format!(r#"<primitive id="{id}" class="stonith" type="fence_x">{inner}</primitive>"#)
        };
        let resources = format!(
            r#"<clone id="c">{}</clone><group id="g">{}{}</group>{}"#,
            primitive("a", ""),
            primitive("b", ""),
            primitive("d", ""),
            primitive("e", stopped)
        );
        let ids: Vec<String> = found("n2", &resources, "").into_iter().map(|(id, ..)| id).collect();
        assert_eq!(ids, ["a", "b", "d"]);
    }
}
