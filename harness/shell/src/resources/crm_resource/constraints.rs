//! Shows the constraints between a resource, nodes and other resources [TR-5.9].

use super::{Call, Subject};
use crate::failure::Failure;
use policy_core::display::report::Report;
use policy_core::scheduler::config::constraints;
use policy_core::scheduler::model::{Colocation, Model, ResourceIx, Role, sym};
use std::collections::BTreeSet;

/// The role of the listed resource in a colocation.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    /// Others follow it.
    Primary,
    /// It follows others.
    Dependent,
}

pub(super) fn show(call: &mut Call<'_>, subject: &mut Subject, recursive: bool) -> Result<(), Failure> {
    let r = subject.resource()?;
    let m = &mut subject.reading.model;
    constraints::unpack(m);
    let r = if call.force() { r } else { m.top(r) };
    let mut report = call.output.fresh_report();
    locations(m, r, &mut report);
    // Each direction is followed separately.
    for side in [Side::Primary, Side::Dependent] {
        colocations(m, r, side, recursive, &mut BTreeSet::new(), &mut report);
    }
    let list = call.output.element("constraints", &[]);
    call.output.report(Some(list), &report);
    Ok(())
}

fn locations(m: &Model, r: ResourceIx, report: &mut Report) {
    let mut open = false;
    for &location in m[r].locations.iter().rev() {
        let location = &m[location];
        for &(node, score) in &location.nodes {
            if !std::mem::replace(&mut open, true) {
                report.open("Locations");
            }
            let (node, id, name) = (m.node_name(node), m.text(location.id), m.id(r));
            report
                .tell("rsc_location", format_args!("Node {node} (score={score}, id={id}, rsc={name})"))
                .with("node", node)
                .with("rsc", name)
                .with("id", id)
                .with("score", score);
        }
    }
    if open {
        report.close();
    }
}

/// Lists the colocations of a resource on one side; if `recursive`, also those of the resources found. Resources that
/// are already listed are not repeated.
fn colocations(
    m: &Model,
    r: ResourceIx,
    side: Side,
    recursive: bool,
    begun: &mut BTreeSet<usize>,
    report: &mut Report,
) {
    if !begun.insert(r.index()) {
        return;
    }
    let list = if side == Side::Primary { &m[r].with_this } else { &m[r].this_with };
    let mut open = false;
    for c in list.iter().map(|&c| &m[c]).filter(|c| c.explicit) {
        if !std::mem::replace(&mut open, true) {
            report.open(&match side {
                Side::Primary => format!("Resources colocated with {}", m.id(r)),
                Side::Dependent => format!("Resources {} is colocated with", m.id(r)),
            });
        }
        let other = if side == Side::Primary { c.dependent } else { c.primary };
        let seen = begun.contains(&other.index());
        item(m, c, other, side, seen, report);
        if seen {
            continue;
        }
        // There is no title, because the list is below the item.
        report.nest(|report| {
            locations(m, other, report);
            if recursive {
                colocations(m, other, side, recursive, begun, report);
            }
        });
    }
    if open {
        report.close();
    }
}

fn item(m: &Model, c: &Colocation, other: ResourceIx, side: Side, seen: bool, report: &mut Report) {
    let (name, id, score) = (m.id(other), m.text(c.id), c.score);
    let word = if side == Side::Primary { "needs" } else { "with" };
    let role = c.primary_role.filter(|role| *role > Role::Started);
    let text = match role {
        _ if seen => format!("{name} (id={id} - loop)"),
        Some(role) => format!("{name} (score={score}, {word} role={role}, id={id})"),
        None => format!("{name} (score={score}, id={id})"),
    };
    let attribute = Some(c.node_attribute).filter(|&name| name != sym::UNAME).map_or("#uname", |name| m.text(name));
    report
        .tell("rsc_colocation", text)
        .with("id", id)
        .with("rsc", m.id(c.dependent))
        .with("with-rsc", m.id(c.primary))
        .with("score", score)
        .with("node-attribute", attribute)
        .maybe("rsc-role", c.dependent_role)
        .maybe("with-rsc-role", c.primary_role);
}
