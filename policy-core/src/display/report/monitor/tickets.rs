//! Tickets [SM-10.4].

use super::read_constraints;
use crate::display::report::failures::c_time;
use crate::display::report::text::Report;
use crate::scheduler::model::{Document, Model};

/// Writes the tickets.
pub(super) fn section(m: &mut Model, cib: &Document, printed: &mut bool, report: &mut Report) {
    read_constraints(m);
    if m.tickets.is_empty() {
        return;
    }
    report.separate(printed);
    report.open_as("tickets", "Tickets");
    for ticket in &m.tickets {
        let state = if ticket.granted { "granted" } else { "revoked" };
        let standby = if ticket.standby { " [standby]" } else { "" };
        let last = Some(ticket.last_granted).filter(|&time| time > 0).map(|time| c_time(m, time));
        let when = last.as_ref().map_or(String::new(), |last| format!(" last-granted=\"{last}\""));
        let id = m.text(ticket.id);
        let element = report
            .tell("ticket", format_args!("{id}\t{state}{standby}{when}"))
            .with("id", id)
            .with("status", state)
            .with("standby", ticket.standby)
            .maybe("last-granted", last);
        others(cib, id).into_iter().fold(element, |element, (name, value)| element.with(name, value));
    }
    report.close();
}

/// The other attributes of a ticket.
fn others<'d>(cib: &'d Document, id: &str) -> Vec<(&'d str, &'d str)> {
    let tickets = cib.path(cib.root(), &["status", "tickets"]);
    let mut states = tickets.into_iter().flat_map(|tickets| cib.children_named(tickets, "ticket_state"));
    let state = states.find(|&state| cib.id(state) == Some(id));
    let attributes = state.into_iter().flat_map(|state| cib.attrs(state));
    attributes.filter(|(name, _)| !matches!(*name, "id" | "granted" | "standby" | "last-granted")).collect()
}
