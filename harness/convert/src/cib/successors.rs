//! What resources need so that today's agents and scheduler do the job of the old ones [OS-11.1].

use cib_core::xml::{Document, XmlNode};

use super::super::agents::{parse_bool, seconds};
use super::super::model::{Notes, among};

/// The name/value pairs in a resource's sets of one kind, with their names.
fn pairs(doc: &Document, resource: XmlNode, tag: &str) -> Vec<(XmlNode, String)> {
    let all = doc.children_named(resource, tag).flat_map(|set| doc.children_named(set, "nvpair"));
    all.map(|pair| (pair, doc.attr(pair, "name").unwrap_or_default().to_owned())).collect()
}

/// Removes a pair, and its set if that is empty then.
fn remove(doc: &mut Document, pair: XmlNode) {
    let alone_in = doc.parent(pair).filter(|set| doc.children(*set).count() == 1);
    doc.remove(alone_in.unwrap_or(pair));
}

/// The recurring monitors of a resource.
fn monitors(doc: &Document, resource: XmlNode) -> Vec<XmlNode> {
    let recurs = |op| doc.attr(op, "interval").is_some_and(|interval| interval.contains(|c| matches!(c, '1'..='9')));
    doc.descendants(resource).filter(|op| doc.attr(*op, "name") == Some("monitor") && recurs(*op)).collect()
}

/// `pingd` was a daemon that measured by itself. `ping` measures only when it is monitored.
pub(super) fn ping(doc: &mut Document, resource: XmlNode, notes: &mut Notes) {
    let id = doc.id(resource).unwrap_or_default().to_owned();
    let params = pairs(doc, resource, "instance_attributes");
    let mut interval = "10s".to_owned();
    for (pair, name) in params.iter().filter(|(_, name)| among("interval user set section packets options", name)) {
        match doc.attr(*pair, "value") {
            Some(value)
                if name == "interval"
                    && parse_bool(value.trim_end_matches('s'))
                    && monitors(doc, resource).is_empty() =>
            {
                interval = seconds(value)
            }
            _ => notes.lost(name, format!("{id}: this was for pingd: see 'metronome ra info ocf:pacemaker:ping'")),
        }
        remove(doc, *pair);
    }
    if params.iter().all(|(_, name)| name != "host_list") {
        notes.check("host_list", format!("{id}: pingd used the ping nodes of ha.cf: write them into host_list"));
    }
    let monitors = monitors(doc, resource);
    for monitor in &monitors {
        doc.remove_attr(*monitor, "enabled");
        doc.remove_attr(*monitor, "disabled");
    }
    if monitors.is_empty() {
        let operations = doc.child(resource, "operations").unwrap_or_else(|| doc.append(resource, "operations"));
        let (op, id) = (doc.append(operations, "op"), format!("{id}-monitor-{interval}"));
        for (name, value) in [("id", &*id), ("name", "monitor"), ("interval", &interval), ("timeout", "60s")] {
            doc.set_attr(op, name, value);
        }
    }
}

/// Parameters of `IPaddr` that `IPaddr2` names differently, or lacks.
pub(super) fn address(doc: &mut Document, resource: XmlNode, notes: &mut Notes) {
    for (pair, name) in pairs(doc, resource, "instance_attributes") {
        match &*name {
            "ARP_INTERVAL_MS" => doc.set_attr(pair, "name", "arp_interval"),
            "ARP_REPEAT" => doc.set_attr(pair, "name", "arp_count"),
            "ARP_BACKGROUND" => doc.set_attr(pair, "name", "arp_bg"),
            "ARP_NETMASK" | "local_start_script" | "local_stop_script" => {
                notes.lost(&name, format!("{}: IPaddr2 has no such parameter", doc.id(resource).unwrap_or_default()));
                remove(doc, pair);
            }
            _ => {}
        }
    }
}

/// Today's agent of DRBD keeps its promotion scores up to date in its monitors.
pub(super) fn drbd(doc: &Document, resource: XmlNode, notes: &mut Notes) {
    if monitors(doc, resource).len() < 2 {
        let id = doc.id(resource).unwrap_or_default();
        notes
            .remark(format!("{id}: ocf:linbit:drbd needs a monitor for each role, to know which copy may be promoted"));
    }
}

/// Meta attributes and options of operations that nothing reads today.
pub(super) fn options(doc: &mut Document, resource: XmlNode, notes: &mut Notes) {
    let id = doc.id(resource).unwrap_or_default().to_owned();
    for (pair, name) in pairs(doc, resource, "meta_attributes") {
        match (&*name, &*doc.attr(pair, "value").unwrap_or_default().to_lowercase()) {
            ("resource-failure-stickiness", "-infinity" | "-inf") => {
                doc.set_attr(pair, "name", "migration-threshold");
                doc.set_attr(pair, "value", "1");
            }
            ("resource-failure-stickiness", _) => {
                notes
                    .lost(&name, format!("{id}: use migration-threshold, the number of failures after which it moves"));
                remove(doc, pair);
            }
            ("restart-type", "restart") => notes.lost(&name, format!("{id}: use a mandatory order")),
            _ => {}
        }
    }
    let operations = doc.children_named(resource, "operations").flat_map(|all| doc.children(all));
    if let Some(needs) = operations.filter_map(|op| doc.attr(op, "prereq").or(doc.attr(op, "requires"))).next() {
        notes.remark(format!(
            "{id}: prereq or requires has no effect on an operation: set the meta attribute \
            requires={needs} if it matters"
        ));
    }
}
