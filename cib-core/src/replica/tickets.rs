//! Reads what tickets allow, and finds the requests that withdraw one [CB-14.11].

use std::collections::BTreeSet;

use crate::cib::{CallOptions, Cib, Holder, Operation, Request, screen};
use crate::rules::parse_boolean;
use crate::xml::{Document, Style, XmlNode};

/// How much a ticket allows, in rising order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Level {
    /// Also a ticket without a state.
    Revoked,
    Standby,
    Active,
}

impl Level {
    /// As in the scheduler, a later state of the same id overrides the attributes of an earlier one.
    fn of(cib: &Document, ticket: &str) -> Level {
        let is = |name| states_of(cib, ticket).filter_map(|n| cib.attr(n, name)).last().and_then(parse_boolean);
        match (is("granted"), is("standby")) {
            (Some(true), Some(true)) => Level::Standby,
            (Some(true), _) => Level::Active,
            _ => Level::Revoked,
        }
    }

    /// Lowers a ticket's state to this level.
    fn impose(self, doc: &mut Document, state: XmlNode) {
        match self {
            Level::Revoked => doc.set_attr(state, "granted", "false"),
            Level::Standby => doc.set_attr(state, "standby", "true"),
            Level::Active => {}
        }
    }
}

fn states(cib: &Document) -> impl Iterator<Item = XmlNode> {
    let sections = cib.children_named(cib.root(), "status").flat_map(|status| cib.children_named(status, "tickets"));
    sections.flat_map(|all| cib.children_named(all, "ticket_state"))
}

fn states_of(cib: &Document, ticket: &str) -> impl Iterator<Item = XmlNode> {
    states(cib).filter(move |&n| cib.id(n) == Some(ticket))
}

fn text_of(cib: &Document, ticket: &str) -> String {
    states_of(cib, ticket).map(|n| cib.write_node(n, Style::PacemakerCompact)).collect()
}

/// Lowers each ticket of `cib` to what `newer` allows.
pub(super) fn limit(cib: &mut Document, newer: &Document) {
    for state in states(cib).collect::<Vec<_>>() {
        let ticket = cib.id(state).unwrap_or_default();
        let allowed = Level::of(newer, ticket);
        if Level::of(cib, ticket) > allowed {
            allowed.impose(cib, state);
        }
    }
}

/// A ticket that a request leaves revoked, deleted or in standby.
#[derive(Clone, Debug)]
pub(super) struct Withdrawal {
    ticket: String,
    level: Level,
    /// Its state before, as text.
    before: String,
}

impl Withdrawal {
    /// Those of a request. One that changes nothing in this copy counts too, because another copy may have the grant.
    pub(super) fn all(cib: &Cib, request: &Request) -> Vec<Withdrawal> {
        if !screen::may_change_status(request) {
            return Vec::new();
        }
        let mut tickets = named(cib, request);
        if tickets.is_empty() && states(cib).next().is_none() {
            return Vec::new();
        }
        let mut after = cib.clone();
        // A request that fails here leaves the copy as it is, but may still succeed when it is delivered.
        let _ = after.try_perform(request, Holder::Member);
        tickets.extend(states(cib).filter_map(|n| cib.id(n)).filter(|id| text_of(cib, id) != text_of(&after, id)));
        let read = |id: &str| Withdrawal { ticket: id.into(), level: Level::of(&after, id), before: text_of(cib, id) };
        tickets.into_iter().map(read).filter(|withdrawal| withdrawal.level < Level::Active).collect()
    }

    pub(super) fn holds_in(&self, cib: &Document) -> bool {
        Level::of(cib, &self.ticket) <= self.level
    }

    /// Whether `cib` has the very grant that was withdrawn: nobody has renewed it, or granted the ticket anew.
    pub(super) fn is_undone_in(&self, cib: &Document) -> bool {
        !self.holds_in(cib) && text_of(cib, &self.ticket) == self.before
    }

    pub(super) fn covers(&self, other: &Withdrawal) -> bool {
        self.ticket == other.ticket && self.level <= other.level
    }

    /// The request that repeats it.
    pub(super) fn request(&self) -> Request {
        let mut doc = Document::new("ticket_state");
        let state = doc.root();
        doc.set_attr(state, "id", &self.ticket);
        self.level.impose(&mut doc, state);
        Request::new(Operation::Modify).section("status").input(doc)
    }
}

/// The tickets in a request's input. One that addresses tickets without an id may mean any that a constraint names.
fn named<'a>(cib: &'a Document, request: &'a Request) -> BTreeSet<&'a str> {
    let mut tickets = BTreeSet::new();
    let xpath = request.section.as_deref().filter(|_| request.options.has(CallOptions::XPATH)).unwrap_or_default();
    let mut means_any = xpath.contains("ticket_state") || xpath.contains("tickets");
    if let Some(input) = &request.input {
        let all = core::iter::once(input.root()).chain(input.descendants(input.root()));
        tickets.extend(all.filter(|&n| input.name(n) == "ticket_state").filter_map(|n| input.id(n)));
        means_any |= input.name(input.root()) == "tickets" && request.operation != Operation::Modify;
    }
    if let Some(constraints) = cib.path(cib.root(), &["configuration", "constraints"]).filter(|_| means_any) {
        tickets.extend(cib.children_named(constraints, "rsc_ticket").filter_map(|n| cib.attr(n, "ticket")));
    }
    tickets
}
