//! Injections [SM-4].

use super::record::Outcome;
use super::state::{Agent, Target};
use super::{Copy, parse_key};
use crate::display::report::Report;
use crate::scheduler::model::Model;
use cib_core::cib::pairs;
use cib_core::rules::parse_integer;

/// The changes to make before scheduling.
#[derive(Clone, Debug, Default)]
pub struct Injections {
    /// Value for `have-quorum`.
    pub quorum: Option<String>,
    /// Value for the option `have-watchdog`.
    pub watchdog: Option<String>,
    /// Nodes that come up.
    pub node_up: Vec<String>,
    /// Nodes that go down.
    pub node_down: Vec<String>,
    /// Nodes that fail.
    pub node_fail: Vec<String>,
    /// Tickets to grant.
    pub ticket_grant: Vec<String>,
    /// Tickets to revoke.
    pub ticket_revoke: Vec<String>,
    /// Tickets to put in standby.
    pub ticket_standby: Vec<String>,
    /// Tickets to activate.
    pub ticket_activate: Vec<String>,
    /// Operation results: `RESOURCE_TASK_INTERVAL@NODE=RC`.
    pub operations: Vec<String>,
}

impl Injections {
    /// Whether there is anything to do. A quorum value alone does not count [SM-3].
    #[must_use]
    pub fn is_empty(&self) -> bool {
        let lists = [
            &self.node_up,
            &self.node_down,
            &self.node_fail,
            &self.ticket_grant,
            &self.ticket_revoke,
            &self.ticket_standby,
            &self.ticket_activate,
            &self.operations,
        ];
        self.watchdog.is_none() && lists.iter().all(|l| l.is_empty())
    }
}

/// Why a change cannot be injected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InjectError {
    /// The CIB has no id for the node with this name.
    #[error("Could not determine the id of node '{0}'")]
    UnknownNode(String),
}

/// Changes the copy. `model` is the model of the unchanged document.
///
/// # Errors
/// A change is impossible, such as for a node without id. The copy keeps the changes before it.
pub fn try_inject(
    copy: &mut Copy<'_>,
    model: &Model,
    what: &Injections,
    report: &mut Report,
) -> Result<(), InjectError> {
    report
        .open_as("modifications", "Performing Requested Modifications")
        .maybe("quorum", what.quorum.as_ref())
        .maybe("watchdog", what.watchdog.as_ref());
    if let Some(quorum) = &what.quorum {
        report.item(format_args!("Setting quorum: {quorum}"));
    }
    if let Some(watchdog) = &what.watchdog {
        report.item(format_args!("Setting watchdog: {watchdog}"));
    }
    if let Some(quorum) = &what.quorum {
        let root = copy.cib.root();
        copy.cib.set_attr(root, "have-quorum", quorum);
        copy.changed();
    }
    if let Some(watchdog) = &what.watchdog {
        set_watchdog(copy, watchdog);
    }
    nodes(copy, what, report)?;
    let tickets = [
        (&what.ticket_grant, ("Granting", "Granting ticket", ""), "granted", "true"),
        (&what.ticket_revoke, ("Revoking", "Revoking ticket", ""), "granted", "false"),
        (&what.ticket_standby, ("Standby", "Making ticket", " standby"), "standby", "true"),
        (&what.ticket_activate, ("Activating", "Activating ticket", ""), "standby", "false"),
    ];
    for (ids, (action, words, after), attribute, value) in tickets {
        for id in ids {
            report.tell("modify_ticket", format_args!("{words} {id}{after}")).with("action", action).with("ticket", id);
            set_ticket(copy, id, attribute, value);
        }
    }
    for spec in &what.operations {
        report.tell("inject_spec", format_args!("Injecting {spec} into the configuration")).with("spec", spec);
        operation(copy, model, spec, report)?;
    }
    report.close();
    Ok(())
}

fn report_node(action: &str, text: std::fmt::Arguments<'_>, node: &str, report: &mut Report) {
    report.tell("modify_node", text).with("action", action).with("node", node);
}

fn nodes(copy: &mut Copy<'_>, what: &Injections, report: &mut Report) -> Result<(), InjectError> {
    for name in &what.node_up {
        report_node("Online", format_args!("Bringing node {name} online"), name, report);
        let state = copy.node_state(name, None)?;
        copy.set_state(state, Target::Up, "crm_simulate");
    }
    for name in &what.node_down {
        report_node("Offline", format_args!("Taking node {name} offline"), name, report);
        let state = copy.node_state(name, None)?;
        copy.set_state(state, Target::Down, "crm_simulate");
        copy.forget(state);
    }
    for name in &what.node_fail {
        report_node("Failing", format_args!("Failing node {name}"), name, report);
        let state = copy.node_state(name, None)?;
        copy.set_state(state, Target::Fail, "crm_simulate");
    }
    Ok(())
}

fn set_watchdog(copy: &mut Copy<'_>, value: &str) {
    let Some(config) = copy.cib.path(copy.cib.root(), &["configuration", "crm_config"]) else { return };
    let pair = copy
        .cib
        .descendants(config)
        .find(|&n| copy.cib.name(n) == "nvpair" && copy.cib.attr(n, "name") == Some("have-watchdog"));
    if let Some(pair) = pair {
        if copy.cib.attr(pair, "value") == Some(value) {
            return;
        }
        copy.cib.set_attr(pair, "value", value);
    } else {
        let set = copy
            .cib
            .children_named(config, "cluster_property_set")
            .find(|&s| copy.cib.id(s) == Some("cib-bootstrap-options"));
        let set = set.unwrap_or_else(|| {
            copy.cib.append_with(config, "cluster_property_set", &[("id", "cib-bootstrap-options")])
        });
        pairs::append(copy.cib, set, "cib-bootstrap-options-have-watchdog", "have-watchdog", value);
    }
    copy.reconfigured();
}

fn set_ticket(copy: &mut Copy<'_>, id: &str, attribute: &str, value: &str) {
    let status = copy.status();
    let tickets = match copy.cib.child(status, "tickets") {
        Some(tickets) => tickets,
        None => copy.cib.append(status, "tickets"),
    };
    let known = copy.cib.children_named(tickets, "ticket_state").find(|&t| copy.cib.id(t) == Some(id));
    let ticket = known.unwrap_or_else(|| copy.cib.append_with(tickets, "ticket_state", &[("id", id)]));
    if copy.cib.attr(ticket, attribute) != Some(value) {
        copy.cib.set_attr(ticket, attribute, value);
        copy.changed();
    }
}

/// [SM-4.2]
fn operation(copy: &mut Copy<'_>, model: &Model, spec: &str, report: &mut Report) -> Result<(), InjectError> {
    let at = spec.find('@');
    let equals = at.and_then(|at| spec[at..].find('=').map(|e| at + e));
    let fields = match (at, equals) {
        (Some(at), Some(equals)) => match parse_integer(&spec[equals + 1..]) {
            Some(rc) => Ok((&spec[..at], &spec[at + 1..equals], rc as i32)),
            None => Err(2),
        },
        (Some(_), None) => Err(2),
        _ => Err(usize::from(!spec.is_empty())),
    };
    let (key, node, rc) = match fields {
        Ok(fields) => fields,
        Err(found) => {
            report.error(format_args!("Invalid operation spec: {spec}.  Only found {found} fields"));
            return Ok(());
        }
    };
    let parsed = parse_key(key);
    let name = parsed.map_or(key, |p| p.resource);
    let (Some(key), Some(r)) = (parsed, model.resource(name)) else {
        report.error(format_args!("Invalid resource name: {name}"));
        return Ok(());
    };
    let state = copy.node_state(node, None)?;
    let infinite = key.task == "stop" || (key.task == "start" && model.options.start_failure_is_fatal);
    copy.add_failure(state, name, key.task, key.interval_ms, rc, infinite, report);
    let text = |s: Option<crate::scheduler::model::Symbol>| s.map(|s| model.text(s));
    let agent = Agent { class: text(model[r].class), provider: text(model[r].provider), kind: text(model[r].agent) };
    if let Some(history) = copy.history(state, &[name], name, agent, report) {
        let id = copy.cib.id(history).unwrap_or_default().to_owned();
        let outcome = Outcome {
            resource: &id,
            task: key.task,
            interval_ms: key.interval_ms,
            rc,
            expected: 0,
            exit_reason: "Simulated action result",
            node,
            notify: None,
            migration: None,
            digest: None,
        };
        copy.record(history, &outcome);
    }
    Ok(())
}
