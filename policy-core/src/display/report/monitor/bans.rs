//! Constraints that keep resources away [SM-10.4].

use super::read_constraints;
use crate::display::report::names::node_label;
use crate::display::report::resources::displayed_id;
use crate::display::report::scope::View;
use crate::display::report::text::Report;
use crate::scheduler::model::{Element, Location, Model, NodeIx, Role, Score};

/// Writes the location constraints that keep resources away, the last one first. Each has the id of its rule, or its
/// own if it has none, and only those whose id begins with `prefix` are written.
pub(super) fn section(m: &mut Model, prefix: &str, view: View<'_>, printed: &mut bool, report: &mut Report) {
    read_constraints(m);
    let mut open = false;
    for location in m.locations.iter().rev() {
        let rule = rule(m, location);
        let id = rule.and_then(|rule| m.config.id(rule)).unwrap_or(m.text(location.id));
        let asked = [location.resource, m.top_with_bundle(location.resource)].map(|r| displayed_id(m, r));
        if !id.starts_with(prefix) || !asked.iter().any(|id| view.lists(id)) {
            continue;
        }
        let (promoted, resource) = (location.role == Some(Role::Promoted), m.id(location.resource));
        let role = if promoted { "in Promoted role " } else { "" };
        let mut nodes: Vec<(NodeIx, Score)> = location.nodes.clone();
        nodes.retain(|(_, score)| score.value() < 0);
        // Pacemaker lists the nodes of a rule in reverse, unless its conditions are joined by "or".
        if rule.is_some_and(|rule| m.config.attr(rule, "boolean-op") != Some("or")) {
            nodes.reverse();
        }
        for (node, score) in nodes {
            if !std::mem::replace(&mut open, true) {
                report.separate(printed);
                report.open_as("bans", "Negative Location Constraints");
            }
            let label = node_label(m, node, *view);
            report
                .tell("ban", format_args!("{id}\tprevents {resource} from running {role}on {label}"))
                .with("id", id)
                .with("resource", resource)
                .with("node", m.node_name(node))
                .with("weight", score.value())
                .with("promoted-only", promoted)
                .with("master_only", promoted);
        }
    }
    if open {
        report.close();
    }
}

/// The rule of a constraint.
fn rule(m: &Model, location: &Location) -> Option<Element> {
    let (doc, id) = (&m.config, m.text(location.id));
    let constraints = doc.path(doc.root(), &["configuration", "constraints"])?;
    let constraint = doc.children(constraints).find(|&constraint| doc.id(constraint) == Some(id))?;
    doc.child(constraint, "rule")
}
