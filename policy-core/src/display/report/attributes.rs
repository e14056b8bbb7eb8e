//! Node attributes [SM-10.1].

use super::names::node_label;
use super::scope::View;
use super::text::Report;
use crate::scheduler::config;
use crate::scheduler::model::{Model, NodeIx, Symbol};
use cib_core::rules::parse_integer;

/// Writes the attributes of each online node.
pub(super) fn section(m: &mut Model, view: View<'_>, printed: &mut bool, report: &mut Report) {
    let mut opened = false;
    for node in view.nodes(m) {
        if !m[node].online() {
            continue;
        }
        let mut shown: Vec<(Symbol, Symbol)> =
            m[node].attributes.iter().filter(|&(name, _)| is_shown(m.text(name))).collect();
        if shown.is_empty() {
            continue;
        }
        shown.sort_by(|a, b| m.text(a.0).cmp(m.text(b.0)));
        if !opened {
            report.separate(printed);
            report.open_as("node_attributes", "Node Attributes");
            opened = true;
        }
        report.open_as("node", format_args!("Node: {}", node_label(m, node, *view))).with("name", m.node_name(node));
        for (name, value) in shown {
            let expected = expected_score(m, node, name);
            let connectivity = expected.map_or(String::new(), |expected| connectivity(m.text(value), expected));
            let (name, value) = (m.text(name), m.text(value));
            report
                .tell("attribute", format_args!("{name:<32}\t: {value:<10}{connectivity}"))
                .with("name", name)
                .with("value", value)
                .maybe("expected", expected);
        }
        report.close();
    }
    if opened {
        report.close();
    }
}

fn is_shown(name: &str) -> bool {
    const HIDDEN: [&str; 6] = ["fail-count", "last-failure", "shutdown", "terminate", "standby", "#"];
    !HIDDEN.iter().any(|prefix| name.starts_with(prefix))
}

/// The value of a ping resource's attribute if the node reaches all its hosts.
fn expected_score(m: &mut Model, node: NodeIx, name: Symbol) -> Option<i64> {
    for r in m[node].active.clone() {
        let is_ping = m[r].agent.is_some_and(|a| matches!(m.text(a), "ping" | "pingd"));
        if !is_ping {
            continue;
        }
        let parameters = config::parameters(m, r, Some(node));
        let get = |n: &str| m.symbols.find(n).and_then(|n| parameters.get(n)).map(|v| m.text(v));
        if !get("name").unwrap_or("pingd").eq_ignore_ascii_case(m.text(name)) {
            continue;
        }
        let hosts = get("host_list").unwrap_or_default().split_ascii_whitespace().count() as i64;
        let multiplier = get("multiplier").and_then(parse_integer).unwrap_or(1);
        return Some(hosts.saturating_mul(multiplier));
    }
    None
}

/// The text for the score.
fn connectivity(value: &str, expected: i64) -> String {
    match parse_integer(value).unwrap_or(0) {
        ..=0 => "\t: Connectivity is lost".to_owned(),
        actual if actual < expected => format!("\t: Connectivity is degraded (Expected={expected})"),
        _ => String::new(),
    }
}
