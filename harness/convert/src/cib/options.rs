//! Converts properties of the cluster, and defaults [OS-11.2].

use cib_core::cib::pairs::add;
use cib_core::quoting::crm_command;
use cib_core::xml::{Document, XmlNode};

use super::super::agents::parse_bool;
use super::super::model::{self, Notes};

/// Properties that are left out: today's schema refuses them, or the cluster writes them itself.
const GONE: [&str; 8] = [
    "cluster-infrastructure",
    "expected-quorum-votes",
    "notification-agent",
    "notification-recipient",
    "dc-version",
    "last-lrm-refresh",
    "have-watchdog",
    "cluster-name",
];

/// Converts properties and defaults to today's names.
pub(super) fn convert(doc: &mut Document, configuration: XmlNode, is_old: bool, nodes: usize, notes: &mut Notes) {
    let config = doc.child(configuration, "crm_config").unwrap_or_else(|| doc.append(configuration, "crm_config"));
    let sets: Vec<XmlNode> = doc.children(config).collect();
    let mut fencing = None;
    for set in &sets {
        for pair in doc.children_named(*set, "nvpair").collect::<Vec<_>>() {
            let name = doc.attr(pair, "name").unwrap_or_default().replace('_', "-");
            let value = doc.attr(pair, "value").unwrap_or_default().to_owned();
            if keeps(doc, configuration, &name, &value, nodes, notes) {
                let name = if name == "transition-idle-timeout" { "cluster-delay" } else { &name };
                doc.set_attr(pair, "name", name);
                if name == "stonith-enabled" {
                    fencing = Some(parse_bool(&value));
                }
            } else {
                doc.remove(pair);
            }
        }
    }
    if is_old && fencing.is_none() {
        // This was the default before schema 1.0.
        let set = set(doc, config, "cluster_property_set", "cib-bootstrap-options");
        add(doc, set, "stonith-enabled", "false");
        fencing = Some(false);
    }
    for set in doc.children(config).collect::<Vec<_>>() {
        sort(doc, set);
    }
    if fencing == Some(false) {
        model::no_fencing(notes);
    }
}

/// Whether a property stays one. Some have become defaults of resources.
fn keeps(doc: &mut Document, configuration: XmlNode, name: &str, value: &str, nodes: usize, notes: &mut Notes) -> bool {
    let default = match name {
        _ if GONE.contains(&name) => {
            notes.unread(
                "the cluster's properties",
                name,
                value,
                &[("notification-agent", "configure it as an alert")],
            );
            return false;
        }
        "default-resource-stickiness" => ("rsc_defaults", "resource-stickiness", value),
        "is-managed-default" => ("rsc_defaults", "is-managed", value),
        "default-migration-threshold" => ("rsc_defaults", "migration-threshold", value),
        "default-action-timeout" => ("op_defaults", "timeout", value),
        "default-resource-failure-stickiness" | "resource-failure-stickiness" => match value {
            "-INFINITY" | "-infinity" | "-inf" => ("rsc_defaults", "migration-threshold", "1"),
            "" | "0" => return false,
            _ => {
                notes.lost(
                    name,
                    format!("{value}: use migration-threshold, the number of failures after which a resource moves"),
                );
                return false;
            }
        },
        "no-quorum-policy" if value == "ignore" && nodes <= 2 => {
            notes.changed(name, "ignore is left out: two nodes have their own quorum rule now");
            return false;
        }
        "no-quorum-policy" if value == "ignore" => {
            notes.check(name, "ignore is dangerous: each partition of a split cluster runs everything; remove it");
            return true;
        }
        _ => return true,
    };
    let (section, name, value) = default;
    let id = if section == "rsc_defaults" { "rsc-options" } else { "op-options" };
    let section = doc.child(configuration, section).unwrap_or_else(|| doc.append(configuration, section));
    let set = set(doc, section, "meta_attributes", id);
    // An existing default takes precedence over the old property.
    if doc.children(set).all(|pair| doc.attr(pair, "name") != Some(name)) {
        add(doc, set, name, &value.replace("infinity", "INFINITY"));
    }
    false
}

/// The first set of a section or resource; makes one if there is none.
pub(super) fn set(doc: &mut Document, section: XmlNode, tag: &str, id: &str) -> XmlNode {
    doc.child(section, tag).unwrap_or_else(|| {
        let set = doc.append(section, tag);
        doc.set_attr(set, "id", id);
        set
    })
}

/// Sorts pairs by name, and removes an empty set.
fn sort(doc: &mut Document, set: XmlNode) {
    let mut pairs: Vec<(String, XmlNode)> = doc
        .children_named(set, "nvpair")
        .map(|pair| (doc.attr(pair, "name").unwrap_or_default().to_owned(), pair))
        .collect();
    pairs.sort();
    if pairs.is_empty() && doc.children(set).next().is_none() {
        doc.remove(set);
        return;
    }
    for (_, pair) in pairs {
        doc.relocate(pair, set, None);
    }
}

/// Attributes of nodes are not part of the result, because the new cluster creates its nodes itself. The notes have
/// commands to set them.
pub(super) fn node_attributes(doc: &mut Document, configuration: XmlNode, notes: &mut Notes) {
    let Some(nodes) = doc.child(configuration, "nodes") else { return };
    for node in doc.children_named(nodes, "node") {
        let name = doc.attr(node, "uname").or(doc.id(node)).unwrap_or_default();
        for pair in doc.descendants(node).filter(|pair| doc.name(*pair) == "nvpair") {
            let (attribute, value) =
                (doc.attr(pair, "name").unwrap_or_default(), doc.attr(pair, "value").unwrap_or_default());
            let is_usual = matches!(attribute, "standby" | "maintenance") && !parse_bool(value);
            if !is_usual {
                let is_capacity = doc.parent(pair).is_some_and(|set| doc.name(set) == "utilization");
                let verb = if is_capacity { "utilization" } else { "attribute" };
                let command = crm_command(&["node", verb, name, "set", attribute, value]);
                notes.lost("attributes", format!("{name}: set {attribute} again: {command}"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{converted, has};
    use cib_core::xml::Document;

    fn properties(root: &str, pairs: &[(&str, &str)]) -> (String, Vec<String>) {
        let pairs: String = pairs
            .iter()
            .map(|(name, value)| format!("<nvpair id='p-{name}' name='{name}' value='{value}'/>"))
            .collect();
        let text = format!(
            "<cib {root}><configuration><crm_config><cluster_property_set id='o'><attributes>{pairs}</attributes>\
             </cluster_property_set></crm_config><nodes/><resources/><constraints/></configuration></cib>"
        );
        converted(Document::parse(&text).expect("a document"))
    }

    #[test]
    fn old_properties_are_defaults() {
        let (text, notes) = properties(
            "",
            &[
                ("default_resource_failure_stickiness", "-INFINITY"),
                ("default-action-timeout", "30s"),
                ("is_managed_default", "true"),
                ("symmetric_cluster", "true"),
                ("dc_deadtime", "10s"),
                ("dc-version", "1"),
            ],
        );
        has(
            &text,
            &[
                "property o: dc-deadtime=10s stonith-enabled=false symmetric-cluster=true",
                "rsc_defaults rsc-options: migration-threshold=1 is-managed=true",
                "op_defaults op-options: timeout=30s",
            ],
        );
        assert_eq!(notes, ["check fencing"]);
    }

    #[test]
    fn fencing_is_on_by_default_since_schema_1() {
        let (text, notes) = properties("validate-with='pacemaker-1.0'", &[("resource-failure-stickiness", "-5")]);
        assert!(!text.contains("stonith"), "{text}");
        assert_eq!(notes, ["lost resource-failure-stickiness"]);
    }
}
