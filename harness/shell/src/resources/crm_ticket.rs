//! `crm_ticket`: shows, grants and revokes tickets, which say what a site may run [TR-11].

use super::command_line::{Group, Opt, Tool, USAGE, flag, valued};
use super::output::Output;
use super::state::{Reading, change, date};
use crate::cib_tools::tool::{Arguments, Environment};
use crate::failure::{Failure, NO_SUCH, UNSAFE};
use crate::source::Source;
use cib_core::cib::{CallOptions, Code, Operation, Request};
use cib_core::rules::parse_boolean;
use cib_core::xml::{Document, Style, XmlNode};
use harness_client::clock::local_now;
use policy_core::scheduler::config::constraints;
use policy_core::scheduler::model::{Model, Ticket};
use policy_core::scheduler::placement::hashing::table_order;
use std::process::ExitCode;

/// The ticket is granted.
const FORBIDDEN: u8 = 4;

const QUERIES: &[Opt] = &[
    flag('l', "info", "tickets and whether they are granted"),
    flag('L', "details", "tickets with all their attributes"),
    flag('w', "raw", "only the names of tickets"),
    flag('q', "query-xml", "their state as it is stored"),
    flag('c', "constraints", "which resources depend on them"),
    valued('G', "get-attr", "NAME", "one attribute of a ticket"),
];

const COMMANDS: &[Opt] = &[
    flag('g', "grant", "grant the ticket to this site; needs --force"),
    flag('r', "revoke", "revoke the ticket from this site; needs --force"),
    flag('s', "standby", "stop the resources that depend on it, before it is revoked"),
    flag('a', "activate", "reactivate the ticket after --standby"),
];

const ADVANCED: &[Opt] = &[
    valued('S', "set-attr", "NAME", "set an attribute of a ticket, to the value of --attr-value"),
    valued('D', "delete-attr", "NAME", "delete an attribute"),
    flag('C', "cleanup", "delete a ticket with all its attributes"),
];

const ADDITIONAL: &[Opt] = &[
    valued('t', "ticket", "ID", "the ticket"),
    valued('v', "attr-value", "VALUE", "the value for --set-attr"),
    valued('d', "default", "VALUE", "the output of --get-attr if there is no value"),
    flag('f', "force", "confirm granting, revoking or deleting"),
    valued('x', "xml-file", "FILE", ""),
];

const DEPRECATED: &[Opt] = &[
    valued('n', "set-name", "ID", "has no effect"),
    valued('i', "nvpair", "ID", "has no effect"),
    flag('Q', "quiet", "has no effect"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_ticket",
    about: "Shows, grants and revokes the tickets of a multi-site cluster",
    groups: &[
        Group { key: "queries", title: "Queries", options: QUERIES },
        Group { key: "commands", title: "Commands", options: COMMANDS },
        Group { key: "advanced", title: "Advanced Options", options: ADVANCED },
        Group { key: "additional", title: "Additional Options", options: ADDITIONAL },
        Group { key: "deprecated", title: "Deprecated Options", options: DEPRECATED },
    ],
    joined: "dintvxCDGS",
    examples: "\nExamples:\n\nHand ticketA over to another site: revoke it here, then grant it there:\n\n  crm_ticket \
        --ticket ticketA --standby\n  crm_ticket --ticket ticketA --revoke --force\n  crm_ticket --ticket ticketA \
        --grant --force\n",
    ..Tool::EMPTY
};

/// `crm_ticket`.
pub fn crm_ticket(args: &[String]) -> ExitCode {
    let env = Environment::of_process();
    TOOL.run(args, &env, |args, output| {
        let source = Source::of(&env, args.value("socket"));
        let judged = args.value("xml-file").map(|file| Source::file(&env, file));
        let mut tickets = Tickets { args, source, judged, output };
        let result = tickets.carry_out().map_err(|failure| failure.reported(&mut tickets.output));
        tickets.output.end(result)
    })
    .exit()
}

/// A change to the state of a ticket.
#[derive(Debug, Default, PartialEq, Eq)]
struct Changes {
    set: Vec<(String, String)>,
    delete: Vec<String>,
}

impl Changes {
    /// The changes that the options ask for, in their order.
    fn of(args: &Arguments) -> Result<Changes, Failure> {
        let mut changes = Changes::default();
        let (mut name, mut value) = (None, None);
        for (option, given) in &args.options {
            let given = given.clone().unwrap_or_default();
            match *option {
                "grant" | "revoke" => changes.put("granted".to_owned(), (*option == "grant").to_string()),
                "standby" | "activate" => changes.put("standby".to_owned(), (*option == "standby").to_string()),
                "delete-attr" => changes.delete.push(given),
                "set-attr" => name = Some(given),
                "attr-value" => value = Some(given),
                _ => {}
            }
            if let (Some(both), Some(set)) = (&name, &value) {
                changes.put(both.clone(), set.clone());
                (name, value) = (None, None);
            }
        }
        let nothing = changes.set.is_empty() && changes.delete.is_empty();
        match (name, value) {
            (Some(name), _) => Err(Failure::new(format!("Must supply value with -v for -S {name}"), USAGE)),
            (None, Some(value)) if !nothing => {
                Err(Failure::new(format!("Must supply attribute name with -S for -v {value}"), USAGE))
            }
            _ if nothing => Err(Failure::new("Must supply a command", USAGE)),
            _ => Ok(changes),
        }
    }

    fn put(&mut self, name: String, value: String) {
        self.set.retain(|(other, _)| *other != name);
        self.set.push((name, value));
    }
}

struct Tickets<'a> {
    args: &'a Arguments,
    source: Source,
    /// A file to read the state from, instead of the CIB.
    judged: Option<Source>,
    output: Output,
}

impl Tickets<'_> {
    fn carry_out(&mut self) -> Result<(), Failure> {
        match self.args.last(|name| name == "cleanup" || QUERIES.iter().any(|option| option.1 == name)) {
            Some((list @ ("info" | "details" | "raw"), _)) => self.list(list),
            Some(("query-xml", _)) => self.query(),
            Some(("constraints", _)) => self.constraints(),
            Some(("get-attr", name)) => self.attribute(name.unwrap_or_default()),
            Some(_) => self.forget(),
            None => self.change(&Changes::of(self.args)?),
        }
    }

    fn ticket(&self) -> Option<&str> {
        self.args.value("ticket")
    }

    fn one(&self, code: u8) -> Result<String, Failure> {
        self.ticket().map(str::to_owned).ok_or_else(|| Failure::new("Must supply ticket ID with -t", code))
    }

    fn read(&self) -> Result<Reading, Failure> {
        let mut reading = Reading::of(self.judged.as_ref().unwrap_or(&self.source))?;
        // Also finds tickets without a state, which only constraints name.
        constraints::unpack(&mut reading.model);
        Ok(reading)
    }

    fn list(&mut self, how: &str) -> Result<(), Failure> {
        let Reading { model, .. } = self.read()?;
        let names: Vec<&str> = model.tickets.iter().map(|ticket| model.text(ticket.id)).collect();
        let order = table_order(&names, 0).into_iter().map(|at| &model.tickets[at]);
        let wanted = self.ticket().map(str::to_owned);
        let shown: Vec<&Ticket> =
            order.filter(|ticket| wanted.as_deref().is_none_or(|wanted| model.text(ticket.id) == wanted)).collect();
        if let (Some(wanted), []) = (wanted, &shown[..]) {
            return Err(Failure::new(format!("No such ticket '{wanted}'"), NO_SUCH));
        }
        let list = (!shown.is_empty()).then(|| self.output.element("tickets", &[]));
        for ticket in shown {
            self.output.line(&line(&model, ticket, how));
            self.element(&model, ticket, list);
        }
        Ok(())
    }

    fn element(&mut self, model: &Model, ticket: &Ticket, list: Option<XmlNode>) {
        let last = last_granted(ticket);
        let standby = if ticket.standby { "true" } else { "false" };
        let mut attributes = vec![("id", model.text(ticket.id)), ("status", status(ticket)), ("standby", standby)];
        attributes.extend(last.as_ref().map(|last| ("last-granted", last.as_str())));
        let others = attributes_of(model, ticket);
        attributes.extend(others.into_iter().filter(|(name, _)| !matches!(*name, "last-granted" | "expires")));
        if let Some(list) = list {
            self.output.element_in(list, "ticket", &attributes);
        }
    }

    fn query(&mut self) -> Result<(), Failure> {
        let cib = self.read()?.stored;
        let wanted = self.ticket().map(str::to_owned);
        let states = states(&cib, wanted.as_deref());
        let none = Failure::of("Could not query ticket XML", Code::Enxio);
        let &first = states.first().ok_or(none)?;
        if let (Some(wanted), true) = (&wanted, states.len() > 1) {
            self.output.info(&format!("Multiple ticket_states match ticket={wanted}"));
        }
        let whole = if wanted.is_none() { cib.parent(first).into_iter().collect() } else { states.clone() };
        let text: String = whole.into_iter().map(|state| cib.write_node(state, Style::PacemakerPretty)).collect();
        self.output.line(&format!("State XML:\n\n{}", text.trim_end()));
        let list = self.output.element("tickets", &[]);
        for state in states {
            let attributes: Vec<(&str, &str)> = cib.attrs(state).collect();
            self.output.element_in(list, "ticket", &attributes);
        }
        Ok(())
    }

    fn constraints(&mut self) -> Result<(), Failure> {
        let cib = self.read()?.stored;
        let section = cib.path(cib.root(), &["configuration", "constraints"]);
        let found = section.into_iter().flat_map(|section| cib.children_named(section, "rsc_ticket"));
        let found = found.filter(|&found| self.ticket().is_none_or(|wanted| cib.attr(found, "ticket") == Some(wanted)));
        let found: Vec<XmlNode> = found.collect();
        if found.is_empty() {
            return Err(Failure::of("Could not show ticket constraints", Code::Enxio));
        }
        let text: String = found.iter().map(|&found| cib.write_node(found, Style::PacemakerPretty)).collect();
        self.output.line(&format!("Constraints XML:\n\n{}", text.trim_end()));
        let list = self.output.element("tickets", &[]);
        for &constraint in &found {
            let id = cib.attr(constraint, "ticket").unwrap_or_default();
            let ticket = self.output.element_in(list, "ticket", &[("id", id)]);
            let constraints = self.output.element_in(ticket, "constraints", &[]);
            self.output.copy_in(Some(constraints), &cib, constraint);
        }
        let resources = self.output.element("resources", &[]);
        for constraint in found {
            let id = cib.attr(constraint, "rsc").unwrap_or_default();
            self.output.element_in(resources, "resource", &[("id", id)]);
        }
        Ok(())
    }

    fn attribute(&mut self, name: &str) -> Result<(), Failure> {
        let id = self.one(NO_SUCH)?;
        let Reading { model, .. } = self.read()?;
        let ticket = model.tickets.iter().find(|ticket| model.text(ticket.id) == id);
        let state = ticket.map(|ticket| attributes_of(&model, ticket)).unwrap_or_default();
        let found = state.into_iter().find(|(other, _)| *other == name).map(|(_, value)| value);
        let value = found.or_else(|| self.args.value("default")).ok_or(Failure::silent(NO_SUCH))?;
        self.output.line(value);
        let list = self.output.element("tickets", &[]);
        let ticket = self.output.element_in(list, "ticket", &[("id", &id)]);
        self.output.element_in(ticket, "attribute", &[("name", name), ("value", value)]);
        Ok(())
    }

    fn change(&mut self, changes: &Changes) -> Result<(), Failure> {
        let id = self.one(USAGE)?;
        let granted = changes.set.iter().find(|(name, _)| name == "granted").map(|(_, value)| value.as_str());

        let touched = granted.is_some() || changes.delete.iter().any(|name| name == "granted");
        if touched && !self.args.has("force") {
            let grants = granted.and_then(parse_boolean) == Some(true);
            self.output.complain(&if grants { grant_warning(&id) } else { revoke_warning(&id) });
            return Err(Failure::new("Ticket modification not allowed without --force", UNSAFE));
        }
        let Reading { stored, model, .. } = self.read()?;
        let failed = |code| Failure::of("Could not modify ticket", code);
        if let Some(&state) = states(&stored, Some(&id)).first().filter(|_| !changes.delete.is_empty()) {
            let mut input = stored.fragment(state);
            let root = input.root();
            changes.delete.iter().for_each(|name| input.remove_attr(root, name));
            let request = Request::new(Operation::Replace).section("status").input(input);
            change(&self.source, request, TOOL.name).map_err(failed)?;
        }
        if changes.set.is_empty() {
            return Ok(());
        }
        let was = model.tickets.iter().any(|ticket| model.text(ticket.id) == id && ticket.granted);
        let mut set = changes.set.clone();
        if granted.and_then(parse_boolean) == Some(true) && !was {
            set.push(("last-granted".to_owned(), local_now().epoch_seconds().to_string()));
        }
        let input = state_of(&id, &set);
        let request = Request::new(Operation::Modify).section("status").options(CallOptions::MAY_CREATE).input(input);
        change(&self.source, request, TOOL.name).map_err(failed)
    }

    fn forget(&mut self) -> Result<(), Failure> {
        let id = self.one(USAGE)?;
        let Reading { stored, model, .. } = self.read()?;
        if !self.args.has("force") {
            let ticket = model.tickets.iter().find(|ticket| model.text(ticket.id) == id);
            let ticket = ticket.ok_or_else(|| Failure::new(format!("No such ticket '{id}'"), NO_SUCH))?;
            if ticket.granted {
                self.output.complain(&revoke_warning(&id));
                return Err(Failure::silent(FORBIDDEN));
            }
        }
        let states = states(&stored, Some(&id));
        // A cluster is asked even if this node knows no state: one that is cut off may still have the grant.
        for _ in 0..states.len().max(usize::from(self.source.node().is_some())) {
            let mut input = Document::new("ticket_state");
            input.set_attr(input.root(), "id", &id);
            let request = Request::new(Operation::Delete).section("status").input(input);
            change(&self.source, request, TOOL.name).map_err(|code| Failure::of("Could not clean up ticket", code))?;
        }
        if !states.is_empty() {
            self.output.info(&format!("Cleaned up {id}"));
        }
        Ok(())
    }
}

/// The stored state of a ticket, or of all tickets.
fn states(cib: &Document, ticket: Option<&str>) -> Vec<XmlNode> {
    let tickets = cib.path(cib.root(), &["status", "tickets"]);
    let states = tickets.into_iter().flat_map(|tickets| cib.children_named(tickets, "ticket_state"));
    states.filter(|&state| ticket.is_none_or(|ticket| cib.id(state) == Some(ticket))).collect()
}

/// A status section with a ticket's state and these attributes.
fn state_of(id: &str, attributes: &[(String, String)]) -> Document {
    let mut document = Document::new("status");
    let tickets = document.append(document.root(), "tickets");
    let state = document.append_with(tickets, "ticket_state", &[("id", id)]);
    let names: Vec<&str> = attributes.iter().map(|(name, _)| name.as_str()).collect();
    for at in table_order(&names, 0) {
        document.set_attr(state, &attributes[at].0, &attributes[at].1);
    }
    document
}

fn status(ticket: &Ticket) -> &'static str {
    if ticket.granted { "granted" } else { "revoked" }
}

fn last_granted(ticket: &Ticket) -> Option<String> {
    Some(ticket.last_granted).filter(|&time| time > 0).map(date)
}

/// All attributes of a ticket except its id, in the order of Pacemaker's tools.
fn attributes_of<'m>(model: &'m Model, ticket: &Ticket) -> Vec<(&'m str, &'m str)> {
    let all: Vec<(&str, &str)> =
        ticket.state.iter().map(|(name, value)| (model.text(name), model.text(value))).collect();
    let names: Vec<&str> = all.iter().map(|(name, _)| *name).collect();
    table_order(&names, 0).into_iter().map(|at| all[at]).filter(|(name, _)| *name != "id").collect()
}

fn line(model: &Model, ticket: &Ticket, how: &str) -> String {
    let id = model.text(ticket.id);
    if how == "raw" {
        return id.to_owned();
    }
    let standby = if ticket.standby { " [standby]" } else { "" };
    let last = last_granted(ticket);
    let short = format!("{id}\t{}{standby}", status(ticket));
    if how == "info" {
        return last.map_or(short.clone(), |last| format!("{short} last-granted=\"{last}\""));
    }
    let attributes = attributes_of(model, ticket).into_iter().map(|(name, value)| {
        let moment = value.parse().ok().filter(|_| matches!(name, "last-granted" | "expires"));
        format!("{name}={}", moment.map_or_else(|| value.to_owned(), date))
    });
    let attributes: Vec<String> = attributes.collect();
    let blank = if last.is_some() { " " } else { "" };
    if attributes.is_empty() { short } else { format!("{short}{blank}\t({})", attributes.join(", ")) }
}

fn grant_warning(id: &str) -> String {
    format!(
        "This command cannot help you verify whether '{id}' has been already granted elsewhere.\n\
         If you really want to grant '{id}' to this site now, and you know what you are doing,\nplease specify --force."
    )
}

fn revoke_warning(id: &str) -> String {
    let word = cib_core::quoting::shell(id);
    format!(
        "Revoking '{id}' can trigger the specified 'loss-policy'(s) relating to '{id}'.\n\n\
         You can check that with:\ncrm_ticket --ticket {word} --constraints\n\n\
         Otherwise before revoking '{id}', you may want to make '{id}'standby with:\n\
         crm_ticket --ticket {word} --standby\n\n\
         If you really want to revoke '{id}' from this site now, and you know what you are doing,\n\
         please specify --force."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changes(words: &[(&'static str, &str)]) -> Result<Changes, String> {
        let options = words.iter().map(|(name, value)| (*name, Some((*value).to_owned()))).collect();
        Changes::of(&Arguments { options, rest: Vec::new() }).map_err(|failure| failure.text)
    }

    #[test]
    fn names_and_values_come_in_pairs() {
        let both = changes(&[("set-attr", "a"), ("attr-value", "1"), ("attr-value", "2"), ("set-attr", "b")]).unwrap();
        assert_eq!(both.set, [("a".to_owned(), "1".to_owned()), ("b".to_owned(), "2".to_owned())]);
        assert_eq!(changes(&[("grant", ""), ("standby", "")]).unwrap().set.len(), 2);
        assert_eq!(changes(&[("set-attr", "a")]).unwrap_err(), "Must supply value with -v for -S a");
        assert_eq!(
            changes(&[("grant", ""), ("attr-value", "a")]).unwrap_err(),
            "Must supply attribute name with -S for -v a"
        );
        assert_eq!(changes(&[("attr-value", "a")]).unwrap_err(), "Must supply a command");
    }

    #[test]
    fn a_ticket_in_a_line() {
        let cib = Document::parse(
            "<cib validate-with='pacemaker-4.0' admin_epoch='0' epoch='1' \
             num_updates='0'><configuration><crm_config/><nodes/><resources/><constraints/></configuration><status>\
            <tickets><ticket_state \
             id='t' granted='true' standby='true' owner='b'/></tickets></status></cib>",
        )
        .unwrap();
        let Reading { model, .. } = Reading::from(cib).unwrap();
        let shown = |how| line(&model, &model.tickets[0], how);
        assert_eq!((shown("raw").as_str(), shown("info").as_str()), ("t", "t\tgranted [standby]"));
        assert!(shown("details").contains("owner=b"));
    }
}
