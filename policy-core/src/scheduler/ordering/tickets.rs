//! `rsc_ticket`: the resources that depend on a ticket, and what happens to them without it `[OR-4]`.

use crate::scheduler::actions::mark_for_fencing;
use crate::scheduler::config::reference;
use crate::scheduler::model::{
    Cause, Element, LossPolicy, Model, ResourceFlags, ResourceIx, Role, Score, Ticket, TicketIx, TicketUse,
};
use crate::scheduler::placement::explained;

/// Applies an `rsc_ticket` whose templates and tags are already expanded `[OR-4.2]`.
pub(crate) fn unpack_ticket(m: &mut Model, constraint: Element) {
    let id = m.config.id(constraint).unwrap_or_default().to_owned();
    let Some(name) = m.config.attr(constraint, "ticket").filter(|name| !name.is_empty()).map(str::to_owned) else {
        m.config_error(format!("Ignoring constraint '{id}' without ticket specified"));
        return;
    };
    let name = m.symbols.intern(&name);
    let ticket = m.ticket(name);
    let policy = m.config.attr(constraint, "loss-policy").map(str::to_ascii_lowercase);
    let sets = reference::sets(m, constraint);
    if sets.is_empty() {
        let Some(rsc) = m.config.attr(constraint, "rsc").map(str::to_owned) else {
            m.config_error(format!("Ignoring constraint '{id}' without resource"));
            return;
        };
        match reference::resource(m, &rsc) {
            Some(r) => depend(m, constraint, "rsc-role", r, ticket, policy.as_deref()),
            None => m.config_error(format!("Ignoring constraint '{id}' because resource '{rsc}' does not exist")),
        }
        return;
    }
    for set in sets {
        let (resources, unknown) = match reference::members(m, set) {
            Ok(resources) => (resources, None),
            Err((resources, unknown)) => (resources, Some(unknown)),
        };
        for r in resources {
            depend(m, set, "role", r, ticket, policy.as_deref());
        }
        if let Some(unknown) = unknown {
            let set = m.config.id(set).unwrap_or_default();
            let text = format!("{set}: No resource found for {unknown}");
            m.config_error(text);
            return;
        }
    }
}

/// Records that a resource depends on a ticket, and applies the ticket's present state `[OR-4.3]`.
fn depend(m: &mut Model, element: Element, role_attr: &str, r: ResourceIx, ticket: TicketIx, policy: Option<&str>) {
    let id = m.config.id(element).unwrap_or_default().to_owned();
    let role = match m.config.attr(element, role_attr).map(|text| (text, Role::parse(text))) {
        None | Some((_, Some(Role::Started))) => None,
        Some((_, Some(role))) => Some(role),
        Some((text, None)) => {
            let text = format!("Ignoring constraint {id}: Invalid role '{text}'");
            m.config_error(text);
            return;
        }
    };
    let loss = match policy {
        Some("fence") if m.options.fencing_enabled => LossPolicy::Fence,
        Some("fence") => {
            let name = m.text(m[ticket].id).to_owned();
            m.config_error(format!(
                "Resetting 'loss-policy' for ticket '{name}' to 'stop' because fencing is not configured"
            ));
            LossPolicy::Stop
        }
        Some("freeze") => LossPolicy::Freeze,
        Some("demote") => LossPolicy::Demote,
        Some("stop") => LossPolicy::Stop,
        _ if role == Some(Role::Promoted) => LossPolicy::Demote,
        _ => LossPolicy::Stop,
    };
    let id = m.symbols.intern(&id);
    m[r].tickets.push(TicketUse { id, ticket, role, loss });
    let Ticket { granted, standby, .. } = m[ticket];
    if granted && !standby {
        return;
    }
    let name = m[ticket].id;
    for leaf in m.leaves(r) {
        explained(m, leaf, |m| Cause::Ticket(m.text(name).to_owned()), |m| lose(m, leaf, role, loss, granted));
    }
}

/// The effect of a ticket that is not granted, or in standby, on a primitive `[OR-4.3]`.
fn lose(m: &mut Model, r: ResourceIx, role: Option<Role>, loss: LossPolicy, granted: bool) {
    if granted || m[r].active.is_empty() {
        if role != Some(Role::Promoted) || loss == LossPolicy::Stop {
            m.adjust(r, None, Score::NEG_INFINITY);
        }
        return;
    }
    let in_role = role.is_none_or(|role| role == m[r].role);
    match loss {
        LossPolicy::Stop => m.adjust(r, None, Score::NEG_INFINITY),
        LossPolicy::Demote => {
            if role != Some(Role::Promoted) {
                m.adjust(r, None, Score::NEG_INFINITY);
            }
        }
        LossPolicy::Fence if in_role => {
            m.adjust(r, None, Score::NEG_INFINITY);
            for node in m[r].active.clone() {
                mark_for_fencing(m, node, "deadman ticket was lost", false);
            }
        }
        LossPolicy::Freeze if in_role => {
            m[r].flags.remove(ResourceFlags::MANAGED);
            m[r].flags.insert(ResourceFlags::BLOCKED);
            // Only managed resources get their stickiness. Without any, its primary would move to balance the load.
            if let Some(node) = m.current_node(r).filter(|_| m.strict.enabled) {
                m.adjust(r, Some(node), m[r].stickiness.max(Score::raw(1)));
            }
        }
        LossPolicy::Fence | LossPolicy::Freeze => {}
    }
}
