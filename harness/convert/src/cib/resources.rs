//! Converts the resources of old documents to today's form [OS-11.1, OS-11.3].

use std::collections::HashSet;

use cib_core::cib::pairs::add;
use cib_core::xml::{Document, XmlNode};

use super::super::agents::{bits, unit};
use super::super::heartbeat;
use super::super::model::Notes;
use super::successors;

/// Meta attributes that old documents have among the parameters of a resource.
const META: [&str; 16] = [
    "clone-max",
    "clone-node-max",
    "master-max",
    "master-node-max",
    "notify",
    "globally-unique",
    "target-role",
    "resource-stickiness",
    "resource-failure-stickiness",
    "allow-migrate",
    "is-managed",
    "ordered",
    "interleave",
    "priority",
    "multiple-active",
    "restart-type",
];

/// Attributes that resources and templates still have.
const OWN: [&str; 6] = ["id", "class", "provider", "type", "template", "description"];

/// Attributes of operations.
const OPERATION: [&str; 11] = [
    "id",
    "name",
    "interval",
    "description",
    "start-delay",
    "interval-origin",
    "timeout",
    "enabled",
    "record-pending",
    "role",
    "on-fail",
];

/// Converts the resources. Returns the ids of those that no agent can run, which have to be removed.
pub(super) fn convert(doc: &mut Document, configuration: XmlNode, notes: &mut Notes) -> Vec<String> {
    let Some(section) = doc.child(configuration, "resources") else { return Vec::new() };
    let references = doc.descendants(section).filter_map(|node| doc.attr(node, "id-ref"));
    let referred: HashSet<String> = references.map(str::to_owned).collect();
    let mut lost = Vec::new();
    for resource in doc.descendants(section).collect::<Vec<_>>() {
        if !doc.is_alive(resource) {
            continue;
        }
        let tag = doc.name(resource).to_owned();
        match &*tag {
            "primitive" | "template" | "group" | "clone" | "master" | "master_slave" => {
                let is_promotable = tag.starts_with("master");
                if is_promotable {
                    doc.rename(resource, "clone");
                }
                meta(doc, resource, &tag, is_promotable);
                successors::options(doc, resource, notes);
                if (tag == "primitive" || tag == "template") && !agent(doc, resource, notes) {
                    lost.extend(doc.id(resource).map(str::to_owned));
                }
                sort_children(doc, resource);
            }
            "op" => operation(doc, resource),
            // The id is only needed if something refers to it.
            "operations" if doc.id(resource).is_none_or(|id| !referred.contains(id)) => doc.remove_attr(resource, "id"),
            _ => {}
        }
    }
    lost
}

/// The set of this kind; makes one if there is none.
fn set(doc: &mut Document, resource: XmlNode, tag: &str) -> XmlNode {
    let id = format!("{}-{tag}", doc.id(resource).unwrap_or_default());
    super::options::set(doc, resource, tag, &id)
}

/// Collects meta attributes from all places where old documents have them.
fn meta(doc: &mut Document, resource: XmlNode, tag: &str, is_promotable: bool) {
    let mut found: Vec<(String, String)> = Vec::new();
    let attributes: Vec<(String, String)> = doc.attrs(resource).map(|(n, v)| (n.to_owned(), v.to_owned())).collect();
    for (name, value) in attributes.into_iter().filter(|(name, _)| !OWN.contains(&&**name)) {
        doc.remove_attr(resource, &name);
        if !(tag == "group" && matches!(&*name, "ordered" | "collocated") && value == "true") {
            found.push((name.replace('_', "-"), value));
        }
    }
    let is_container = tag != "primitive" && tag != "template";
    for params in doc.children_named(resource, "instance_attributes").collect::<Vec<_>>() {
        for pair in doc.children_named(params, "nvpair").collect::<Vec<_>>() {
            let name = doc.attr(pair, "name").unwrap_or_default().replace('_', "-");
            // Agents have parameters with some of these names, too. A `_` in the name, or a container, shows that no
            // parameter is meant.
            let is_meta =
                META.contains(&&*name) && (is_container || doc.attr(pair, "name") != Some(&name) || name.contains('-'));
            if is_meta {
                found.push((name, doc.attr(pair, "value").unwrap_or_default().to_owned()));
                doc.remove(pair);
            }
        }
        if doc.children(params).next().is_none() && doc.attr(params, "id-ref").is_none() {
            doc.remove(params);
        }
    }
    for pair in doc
        .children_named(resource, "meta_attributes")
        .flat_map(|set| doc.children_named(set, "nvpair"))
        .collect::<Vec<_>>()
    {
        let name = doc.attr(pair, "name").unwrap_or_default().replace('_', "-");
        doc.set_attr(pair, "name", promoted(&name));
        let value = role(doc.attr(pair, "value").unwrap_or_default()).to_owned();
        if name == "target-role" {
            doc.set_attr(pair, "value", &value);
        }
    }
    if found.is_empty() && !is_promotable {
        return;
    }
    let set = set(doc, resource, "meta_attributes");
    for (name, value) in found {
        add(doc, set, promoted(&name), if name == "target-role" { role(&value) } else { &value });
    }
    if is_promotable {
        promotable(doc, set);
    }
}

/// Today's name of a meta attribute.
fn promoted(name: &str) -> &str {
    match name {
        "master-max" => "promoted-max",
        "master-node-max" => "promoted-node-max",
        same => same,
    }
}

/// Puts meta attributes about promotion first.
fn promotable(doc: &mut Document, set: XmlNode) {
    add(doc, set, "promotable", "true");
    let pairs: Vec<XmlNode> = doc.children_named(set, "nvpair").collect();
    for wanted in ["promotable", "promoted-max", "promoted-node-max", ""] {
        for pair in &pairs {
            let name = doc.attr(*pair, "name").unwrap_or_default();
            if name == wanted || (wanted.is_empty() && !name.starts_with("promot")) {
                doc.relocate(*pair, set, None);
            }
        }
    }
}

/// Today's name of a role.
pub(super) fn role(old: &str) -> &str {
    match old {
        "Master" | "master" => "Promoted",
        "Slave" | "slave" => "Unpromoted",
        "started" => "Started",
        "stopped" => "Stopped",
        same => same,
    }
}

/// Puts parameters, meta attributes, utilization and operations in this order.
fn sort_children(doc: &mut Document, resource: XmlNode) {
    for tag in ["instance_attributes", "meta_attributes", "utilization", "operations"] {
        for part in doc.children_named(resource, tag).collect::<Vec<_>>() {
            doc.relocate(part, resource, None);
        }
    }
}

fn operation(doc: &mut Document, op: XmlNode) {
    for (name, value) in doc.attrs(op).map(|(n, v)| (n.to_owned(), v.to_owned())).collect::<Vec<_>>() {
        match &*name {
            "prereq" => doc.rename_attr(op, "prereq", "requires"),
            "disabled" => {
                doc.remove_attr(op, "disabled");
                doc.set_attr(op, "enabled", if super::parse_bool(&value) { "false" } else { "true" });
            }
            "role" => doc.set_attr(op, "role", role(&value)),
            _ if name.contains('_') => doc.rename_attr(op, &name, &name.replace('_', "-")),
            _ => {}
        }
    }
    if doc.attr(op, "interval").is_none() {
        doc.set_attr(op, "interval", "0");
    }
    // Options of an operation that are not attributes any more become name/value pairs, as the shell writes them.
    let more = doc.attrs(op).filter(|(name, _)| !OPERATION.contains(name));
    for (name, value) in more.map(|(n, v)| (n.to_owned(), v.to_owned())).collect::<Vec<_>>() {
        doc.remove_attr(op, &name);
        let set = set(doc, op, "instance_attributes");
        add(doc, set, &name, &value);
    }
}

/// Replaces the agent by today's; `false` if there is none.
fn agent(doc: &mut Document, resource: XmlNode, notes: &mut Notes) -> bool {
    let attr = |name: &str| doc.attr(resource, name).unwrap_or_default().to_owned();
    let (class, provider, kind) = (attr("class"), attr("provider"), attr("type"));
    if kind.is_empty() {
        return true;
    }
    match (&*class, &*provider, &*kind) {
        ("heartbeat", ..) => return script(doc, resource, &kind, notes),
        ("lsb", ..) => {
            let unit = unit(&kind);
            name(doc, resource, "systemd", None, unit.trim_start_matches("systemd:"));
        }
        ("stonith", ..) => doc.remove_attr(resource, "provider"),
        (_, "heartbeat" | "", "IPaddr" | "IPaddr2") => {
            name(doc, resource, "ocf", Some("heartbeat"), "IPaddr2");
            mask(doc, resource);
            successors::address(doc, resource, notes);
        }
        (_, "heartbeat" | "", "drbd") => {
            name(doc, resource, "ocf", Some("linbit"), "drbd");
            successors::drbd(doc, resource, notes);
        }
        (_, _, "pingd") => {
            name(doc, resource, "ocf", Some("pacemaker"), "ping");
            successors::ping(doc, resource, notes);
        }
        ("upstart" | "nagios", ..) | (_, _, "o2cb" | "EvmsSCC" | "Evmsd") => {
            notes.check("agent", format!("{}: {class}:{kind} does not run on today's systems", attr("id")));
        }
        _ => {}
    }
    true
}

fn name(doc: &mut Document, resource: XmlNode, class: &str, provider: Option<&str>, kind: &str) {
    doc.set_attr(resource, "class", class);
    match provider {
        Some(provider) => doc.set_attr(resource, "provider", provider),
        None => doc.remove_attr(resource, "provider"),
    }
    doc.set_attr(resource, "type", kind);
}

/// Replaces masks with dots by the length of the prefix.
fn mask(doc: &mut Document, resource: XmlNode) {
    let sets = doc.children_named(resource, "instance_attributes");
    for pair in sets.flat_map(|set| doc.children_named(set, "nvpair")).collect::<Vec<_>>() {
        if matches!(doc.attr(pair, "name"), Some("cidr_netmask" | "netmask")) {
            doc.set_attr(pair, "name", "cidr_netmask");
            if let Some(bits) = doc.attr(pair, "value").and_then(bits) {
                doc.set_attr(pair, "value", &bits.to_string());
            }
        }
    }
}

/// Converts a script of `resource.d`, whose parameters have numbers as names [OS-4.4].
fn script(doc: &mut Document, resource: XmlNode, kind: &str, notes: &mut Notes) -> bool {
    let sets: Vec<XmlNode> = doc.children_named(resource, "instance_attributes").collect();
    let pairs = sets.iter().flat_map(|set| doc.children_named(*set, "nvpair"));
    let mut arguments: Vec<(u32, String)> = pairs
        .filter_map(|pair| Some((doc.attr(pair, "name")?.parse().ok()?, doc.attr(pair, "value")?.to_owned())))
        .collect();
    arguments.sort();
    let word = std::iter::once(kind).chain(arguments.iter().map(|(_, value)| &**value)).collect::<Vec<_>>().join("::");
    let id = doc.id(resource).unwrap_or_default().to_owned();
    let Some(primitive) = heartbeat::single(&word, notes) else {
        notes.lost(
            &id,
            format!("{kind} is a script of heartbeat: write a resource agent for it, and its constraints again"),
        );
        return false;
    };
    let mut parts = primitive.agent.splitn(3, ':');
    let class = parts.next().unwrap_or_default();
    let (first, second) = (parts.next().unwrap_or_default(), parts.next());
    name(doc, resource, class, second.map(|_| first), second.unwrap_or(first));
    let names = sets.iter().flat_map(|set| doc.children(*set)).filter_map(|pair| doc.attr(pair, "name"));
    names.filter(|name| name.parse::<u32>().is_err()).for_each(|name| notes.skip(&id, name));
    sets.into_iter().for_each(|set| doc.remove(set));
    if !primitive.params.is_empty() {
        let params = set(doc, resource, "instance_attributes");
        for (name, value) in &primitive.params {
            add(doc, params, name, value);
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::super::tests::{converted, has};
    use cib_core::xml::Document;

    fn resources(text: &str) -> (String, Vec<String>) {
        let text = format!(
            "<cib><configuration><crm_config/><nodes/><resources>{text}</resources><constraints/></configuration></cib>"
        );
        converted(Document::parse(&text).expect("a document"))
    }

    #[test]
    fn meta_attributes_are_found_wherever_they_stood() {
        let (text, _) = resources(
            "<clone id='c' ordered='true' interleave='true'><instance_attributes id='i'><attributes>\
             <nvpair id='1' name='clone_max' value='3'/></attributes></instance_attributes>\
             <primitive id='p' class='ocf' provider='heartbeat' type='pingd' is_managed='false'><operations id='ops'>\
             <op id='o' name='start' disabled='true' start_delay='5s'/></operations></primitive></clone>",
        );
        has(
            &text,
            &[
                "primitive p ocf:pacemaker:ping meta is-managed=false op start start-delay=5s enabled=false interval=0 \
                 op monitor interval=10s timeout=60s",
                "clone c p meta ordered=true interleave=true clone-max=3",
            ],
        );
    }

    #[test]
    fn parameters_that_nobody_reads_are_gone() {
        let pairs = "<nvpair id='a' name='x' value='1'/><nvpair id='b' name='y' value='1'/>";
        let (text, _) = resources(&format!(
            "<primitive id='web' class='heartbeat' type='httpd'><instance_attributes \
             id='i'>{pairs}</instance_attributes></primitive>"
        ));
        has(&text, &["primitive web systemd:httpd"]);
    }

    #[test]
    fn scripts_of_heartbeat_become_agents() {
        let pair = |name: &str, value: &str| format!("<nvpair id='n{name}' name='{name}' value='{value}'/>");
        let (text, notes) = resources(&format!(
            "<primitive id='ip' class='heartbeat' type='IPaddr' provider='heartbeat'><instance_attributes \
             id='i'>{}</instance_attributes></primitive><primitive id='own' class='heartbeat' \
             type='queue'><instance_attributes id='j'>{}</instance_attributes></primitive>",
            pair("1", "10.0.0.1/24/eth0"),
            pair("2", "b") + &pair("1", "a")
        ));
        has(&text, &["primitive ip IPaddr2 params ip=10.0.0.1 cidr_netmask=24 nic=eth0"]);
        assert!(!text.contains("own"), "{text}");
        assert!(notes.contains(&"lost own".to_owned()), "{notes:?}");
    }
}
