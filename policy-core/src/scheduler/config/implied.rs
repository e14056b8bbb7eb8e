//! Nodes and connections that are implied by resources [IN-10.2] [IN-10.4].

use crate::scheduler::model::{Element, Model, NodeKind, Score};
use cib_core::cib::pairs;

/// The properties of a guest node's connection resource.
#[derive(Clone, Debug, Default)]
pub(super) struct Connection<'a> {
    pub(super) name: &'a str,
    pub(super) launcher: &'a str,
    pub(super) allow_migrate: Option<&'a str>,
    pub(super) is_managed: Option<&'a str>,
    pub(super) start_timeout: Option<&'a str>,
    pub(super) address: Option<&'a str>,
    pub(super) port: Option<&'a str>,
}

/// Creates the nodes of connections, and the connections of guest nodes, before any resource is read.
pub(super) fn nodes_and_connections(m: &mut Model, section: Element) {
    let mut at = 0;
    let mut elements: Vec<Element> = m.config.children(section).collect();
    // appended connections are visited too
    while at < elements.len() {
        let element = elements[at];
        at += 1;
        if is_remote_agent(m, element) {
            if let Some(id) = m.config.id(element).map(str::to_owned) {
                make_node(m, &id);
            }
        } else if m.config.name(element).eq_ignore_ascii_case("primitive") {
            elements.extend(guest_of(m, section, element));
        } else if m.config.name(element).eq_ignore_ascii_case("group") {
            for member in m.config.children(element).collect::<Vec<_>>() {
                elements.extend(guest_of(m, section, member));
            }
        }
    }
}

/// Whether the element's own attributes make it a connection.
pub(super) fn is_remote_agent(m: &Model, element: Element) -> bool {
    let is = |name: &str, wanted: &str| m.config.attr(element, name).is_some_and(|v| v.eq_ignore_ascii_case(wanted));
    is("type", "remote") && is("class", "ocf") && is("provider", "pacemaker")
}

fn make_node(m: &mut Model, name: &str) {
    if m.node(name).is_none() {
        super::nodes::create(m, name, name, NodeKind::Remote, Score::ZERO);
    }
}

/// The connection of the guest node that `element` launches, if its meta-attributes name one. References and rules are
/// ignored.
fn guest_of(m: &mut Model, section: Element, element: Element) -> Option<Element> {
    let mut found: [Option<String>; 6] = Default::default();
    const NAMES: [&str; 6] =
        ["remote-node", "remote-addr", "remote-port", "remote-connect-timeout", "remote-allow-migrate", "is-managed"];
    for set in m.config.children_named(element, "meta_attributes") {
        for pair in m.config.children_named(set, "nvpair") {
            let (Some(name), Some(value)) = (m.config.attr(pair, "name"), m.config.attr(pair, "value")) else {
                continue;
            };
            if let Some(at) = NAMES.iter().position(|&n| n == name) {
                found[at] = Some(value.to_owned());
            }
        }
    }
    let [name, address, port, timeout, allow_migrate, is_managed] = found;
    let name = name?;
    let launcher = m.config.id(element).unwrap_or_default().to_owned();
    let exists = m.config.children(section).any(|c| m.config.id(c) == Some(&name));
    let connection = (!exists).then(|| {
        let connection = Connection {
            name: &name,
            launcher: &launcher,
            allow_migrate: allow_migrate.as_deref(),
            is_managed: is_managed.as_deref(),
            start_timeout: Some(timeout.as_deref().unwrap_or("60s")),
            address: address.as_deref(),
            port: port.as_deref(),
        };
        append_connection(m, section, &connection)
    });
    make_node(m, &name);
    connection
}

/// Appends the element of a connection [ST-19.2].
pub(super) fn append_connection(m: &mut Model, parent: Element, of: &Connection<'_>) -> Element {
    let attributes = [("id", of.name), ("class", "ocf"), ("provider", "pacemaker"), ("type", "remote")];
    let primitive = m.config.append_with(parent, "primitive", &attributes);
    let meta = [
        ("internal_rsc", Some("true")),
        ("container", Some(of.launcher)),
        ("allow-migrate", of.allow_migrate),
        ("is-managed", of.is_managed),
    ];
    append_set(m, primitive, "meta_attributes", &format!("{}-meta_attributes", of.name), &meta);
    if of.address.is_some() || of.port.is_some() {
        let id = format!("{}-instance_attributes", of.name);
        append_set(m, primitive, "instance_attributes", &id, &[("addr", of.address), ("port", of.port)]);
    }
    let operations = m.config.append(primitive, "operations");
    append_monitor(m, operations, of.name);
    if let Some(timeout) = of.start_timeout {
        append_op(m, operations, &format!("{}-start-0", of.name), "0", "start", Some(timeout));
    }
    primitive
}

/// Appends the default monitor of a connection.
pub(super) fn append_monitor(m: &mut Model, operations: Element, connection: &str) -> Element {
    let id = format!("{connection}-monitor-30s");
    m.config.append_with(operations, "op", &[("id", &id), ("interval", "30s"), ("name", "monitor"), ("timeout", "30s")])
}

/// Appends a set of the pairs that have a value.
pub(super) fn append_set(m: &mut Model, parent: Element, kind: &str, id: &str, pairs: &[(&str, Option<&str>)]) {
    let doc = &mut m.config;
    let set = doc.append_with(parent, kind, &[("id", id)]);
    for &(name, value) in pairs {
        let Some(value) = value else { continue };
        pairs::add(doc, set, name, value);
    }
}

/// Appends an operation.
pub(super) fn append_op(m: &mut Model, parent: Element, id: &str, interval: &str, name: &str, timeout: Option<&str>) {
    let doc = &mut m.config;
    let op = doc.append_with(parent, "op", &[("id", id), ("interval", interval), ("name", name)]);
    if let Some(timeout) = timeout {
        doc.set_attr(op, "timeout", timeout);
    }
}
