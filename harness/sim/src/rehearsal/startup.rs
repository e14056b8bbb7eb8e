//! Brings a simulated cluster into the state that the status section describes.
//!
//! It starts empty, with additional constraints for the present places and with everything managed. Once all runs, those
//! changes are undone.

use super::input::{elements, section};
use super::recorded::Restriction;
use super::redact::HIDDEN;
use crate::scenario::{CibEdit, Step};
use cib_core::cib::pairs;
use cib_core::rules::{Score, parse_boolean};
use cib_core::xml::{Document, Style, XmlNode};
use policy_core::scheduler::model::{Kind, Model, ResourceFlags, ResourceIx, Role, base_name};
use std::collections::BTreeMap;
use std::time::Duration;

/// The ids of the additional constraints begin with this.
const PREFIX: &str = "present-place-";
/// Longer recorded durations are taken for errors of a clock.
const LONGEST_ACTION: Duration = Duration::from_secs(4 * 3600);

/// The CIB to start with, and two groups of steps. The cluster has to settle before each group.
pub(super) fn plan(
    given: &Document,
    m: &Model,
    recorded: &BTreeMap<String, Restriction>,
) -> (Document, [Vec<Step>; 2]) {
    let mut cib = given.clone();
    let root = cib.root();
    cib.clear_attrs(root);
    let schema = given.attr(given.root(), "validate-with").unwrap_or("none");
    for (name, value) in [("validate-with", schema), ("admin_epoch", "0"), ("epoch", "1"), ("num_updates", "0")] {
        cib.set_attr(root, name, value);
    }
    elements(&cib, "status").into_iter().for_each(|status| cib.clear(status));
    let mut status = copy_attributes(given, m, &mut cib);
    for ticket in &m.tickets {
        let mut doc = Document::new("status");
        let tickets = doc.append(doc.root(), "tickets");
        let [granted, standby] =
            [ticket.granted || m.histories.is_empty(), ticket.standby].map(|flag| flag.to_string());
        append(
            &mut doc,
            tickets,
            "ticket_state",
            &[("id", m.text(ticket.id)), ("granted", &granted), ("standby", &standby)],
        );
        status.push(CibEdit::Modify(doc.write_node(doc.root(), Style::PacemakerCompact)));
    }
    let constraints = section(&mut cib, "constraints");
    for (id, Restriction { resource, node, role, score, .. }) in recorded {
        let score = score.to_string();
        let attributes = [("id", &**id), ("rsc", resource), ("node", node), ("score", &score), ("role", role.text())];
        append(&mut cib, constraints, "rsc_location", &attributes);
    }
    let mut undo = manage_all(&mut cib);
    if pin(m, &mut cib) {
        undo.push(CibEdit::DeleteAll(format!("//rsc_location[starts-with(@id,'{PREFIX}')]")));
    }
    (cib, [status, undo].map(|edits| edits.into_iter().map(Step::Cib).collect()))
}

pub(super) fn append(cib: &mut Document, parent: XmlNode, name: &str, attributes: &[(&str, &str)]) -> XmlNode {
    let element = cib.append(parent, name);
    attributes.iter().for_each(|(name, value)| cib.set_attr(element, name, value));
    element
}

/// Makes transient attributes permanent, because whatever has set them would do so again after a boot. Returns the fail
/// counts that have not expired.
fn copy_attributes(given: &Document, m: &Model, cib: &mut Document) -> Vec<CibEdit> {
    let mut counts = BTreeMap::new();
    let nodes = section(cib, "nodes");
    for state in elements(given, "node_state") {
        let Some(host) = given.attr(state, "uname") else { continue };
        for pair in given.children_named(state, "transient_attributes").flat_map(|all| given.descendants(all)) {
            let (Some(name), Some(value)) = (given.attr(pair, "name"), given.attr(pair, "value")) else { continue };
            let is_own =
                matches!(name, "shutdown" | "terminate") || (name.starts_with('#') && !name.starts_with("#health"));
            if let Some(id) = name.strip_prefix("fail-count-").and_then(|rest| rest.split('#').next()) {
                let resource = m.resource(id).or_else(|| m.resource(format!("{id}:0").as_str()));
                let last = name.replacen("fail-count-", "last-failure-", 1);
                let last: Option<i64> = m.node(host).and_then(|node| m.attribute(node, last.as_str())?.parse().ok());
                let lasts = |timeout_ms: u32| {
                    timeout_ms == 0 || last.is_none_or(|time| time > m.now - i64::from(timeout_ms / 1000))
                };
                if resource.is_some_and(|r| lasts(m[r].failure_timeout_ms) && !m[r].is(ResourceFlags::REMOVED)) {
                    let count = counts.entry((id, host)).or_insert(Score::ZERO);
                    *count += value.parse().unwrap_or(Score::ZERO);
                }
            } else if value != HIDDEN && !is_own && !name.starts_with("master-") && !name.starts_with("last-failure-") {
                let node = cib.children(nodes).find(|&node| cib.attr(node, "uname") == Some(host));
                let node = node.unwrap_or_else(|| {
                    append(cib, nodes, "node", &[("id", host), ("uname", host), ("type", "remote")])
                });
                pairs::named(cib, node, "instance_attributes", name).into_iter().for_each(|old| cib.remove(old));
                let set = pairs::set(cib, node, "instance_attributes", &format!("transient-{}", state.index()));
                pairs::append(cib, set, &format!("transient-{}", pair.index()), name, value);
            }
        }
    }
    counts
        .into_iter()
        .map(|((id, host), count)| CibEdit::FailCount(id.into(), host.into(), count.to_string()))
        .collect()
}

/// Ends all maintenance. Returns the edits that restore it.
fn manage_all(cib: &mut Document) -> Vec<CibEdit> {
    let mut undo = Vec::new();
    for pair in elements(cib, "nvpair") {
        let managed = match (cib.attr(pair, "name"), cib.attr(pair, "value").and_then(parse_boolean)) {
            (Some("maintenance" | "maintenance-mode"), Some(true)) => "false",
            (Some("is-managed"), Some(false)) => "true",
            _ => continue,
        };
        undo.push(CibEdit::Modify(cib.write_node(pair, Style::PacemakerCompact)));
        cib.set_attr(pair, "value", managed);
    }
    undo
}

/// Adds the constraints for the present places. Returns whether there are any.
fn pin(m: &Model, cib: &mut Document) -> bool {
    let (constraints, mut count) = (section(cib, "constraints"), 0);
    let mut add = |resource: &str, node, score, role| {
        count += 1;
        let (id, node) = (format!("{PREFIX}{count}"), m.node_name(node));
        append(
            cib,
            constraints,
            "rsc_location",
            &[("id", &id), ("rsc", resource), ("node", node), ("score", score), ("role", role)],
        );
    };
    for &top in m.top.iter().filter(|&&top| is_configured(m, top)).filter(|_| !m.histories.is_empty()) {
        if m[top].active.is_empty() && !m[top].is(ResourceFlags::MANAGED) {
            m.nodes_in_order().for_each(|node| add(m.id(top), node, "-INFINITY", "Started"));
        }
        let leaves = m.leaves(top);
        let has_roles = leaves.iter().any(|&r| m[r].role > Role::Started);
        for r in leaves {
            let Some(node) = m.current_node(r) else { continue };
            if m[r].role == Role::Promoted {
                add(m.id(top), node, "INFINITY", "Promoted");
            } else if m[top].kind() < Kind::Clone {
                add(m.id(r), node, "INFINITY", "Started");
            } else if !has_roles && !m[node].is_guest() {
                add(m.id(top), node, "INFINITY", "Started");
            }
        }
    }
    count > 0
}

/// Whether a constraint can name a resource. The connection of a guest has no element.
fn is_configured(m: &Model, r: ResourceIx) -> bool {
    !m[r].is(ResourceFlags::REMOVED) && !m[r].remote_node.is_some_and(|node| m[node].is_guest())
}

/// The longest recorded duration of each successful action that changes a resource.
pub(super) fn durations(given: &Document) -> BTreeMap<(String, String), Duration> {
    let mut longest = BTreeMap::<_, Duration>::new();
    let read = |entry| {
        let action = given.attr(entry, "operation").filter(|_| given.attr(entry, "rc-code") == Some("0"))?;
        let id = base_name(given.id(given.parent(entry)?)?);
        let time = Duration::from_millis(given.attr(entry, "exec-time")?.parse().ok()?);
        let changes = matches!(action, "start" | "stop" | "promote" | "demote" | "migrate_to" | "migrate_from");
        (changes && !time.is_zero() && time < LONGEST_ACTION).then(|| ((id.to_owned(), action.to_owned()), time))
    };
    for (key, time) in elements(given, "lrm_rsc_op").into_iter().filter_map(read) {
        longest.entry(key).and_modify(|known| *known = time.max(*known)).or_insert(time);
    }
    longest
}
