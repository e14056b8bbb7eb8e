//! Commands on nodes [SH-13].

use super::attributes::{Change, Request, request};
use super::{CommandContext, Level, Outcome};
use crate::cib::{pairs, settings};
use crate::quoting::crm_command;
use crate::xml::{Document, XmlNode};

pub(super) fn command(
    cib: &mut Document,
    verb: &str,
    arguments: &[&str],
    context: &CommandContext<'_>,
) -> Option<Outcome> {
    Some(match verb {
        "standby" => standby(cib, arguments, context, "on", verb),
        "online" => standby(cib, arguments, context, "off", verb),
        "maintenance" => maintenance(cib, arguments, context, "true"),
        "ready" => maintenance(cib, arguments, context, "off"),
        "attribute" => permanent(cib, verb, arguments, "instance_attributes", ""),
        "utilization" => permanent(cib, verb, arguments, "utilization", "-utilization"),
        "status-attr" => until_reboot(cib, verb, arguments),
        "delete" => delete(cib, arguments, context),
        _ => return None,
    })
}

fn nodes(cib: &Document) -> impl Iterator<Item = XmlNode> {
    let section = cib.path(cib.root(), &["configuration", "nodes"]);
    section.into_iter().flat_map(|section| cib.children_named(section, "node"))
}

/// The entry of a node, by its name or id.
fn find(cib: &Document, name: &str) -> Option<XmlNode> {
    let name = node_name(cib, name).unwrap_or(name);
    nodes(cib).find(|node| cib.attr(*node, "uname") == Some(name) || cib.id(*node) == Some(name))
}

/// Whether a resource defines a remote or guest node of this name.
pub(in crate::crmsh) fn is_remote(cib: &Document, name: &str) -> bool {
    remote_names(cib).any(|remote| remote == name)
}

fn remote_names(cib: &Document) -> impl Iterator<Item = &str> {
    let resources = cib.path(cib.root(), &["configuration", "resources"]);
    resources.into_iter().flat_map(|all| cib.descendants(all)).filter_map(|node| {
        let has = |name, value| cib.attr(node, name) == Some(value);
        match cib.name(node) {
            "primitive" if has("type", "remote") && has("provider", "pacemaker") => cib.id(node),
            "nvpair" if has("name", "remote-node") => cib.attr(node, "value"),
            _ => None,
        }
    })
}

/// The name of a cluster, remote or guest node as the configuration spells it. `name` may be in any letter case.
#[must_use]
pub fn node_name<'d>(cib: &'d Document, name: &str) -> Option<&'d str> {
    let listed = nodes(cib).filter_map(|node| cib.attr(node, "uname"));
    listed.chain(remote_names(cib)).find(|known| known.eq_ignore_ascii_case(name))
}

/// The entry of a node. It is created for a remote node, which has none before its first attribute.
fn entry(cib: &mut Document, name: &str) -> Option<XmlNode> {
    if let Some(node) = find(cib, name) {
        return Some(node);
    }
    let name = &*node_name(cib, name)?.to_owned();
    let configuration = cib.child(cib.root(), "configuration")?;
    let section = cib.child(configuration, "nodes").unwrap_or_else(|| cib.append(configuration, "nodes"));
    let node = cib.append_with(section, "node", &[("id", name), ("uname", name), ("type", "remote")]);
    Some(node)
}

fn state(cib: &Document, node: XmlNode) -> Option<XmlNode> {
    let status = cib.child(cib.root(), "status")?;
    let mut states = cib.children_named(status, "node_state");
    states.find(|state| cib.id(*state) == cib.id(node) || cib.attr(*state, "uname") == cib.attr(node, "uname"))
}

/// Sets, shows or deletes a permanent attribute of a node.
fn permanent(cib: &mut Document, verb: &str, arguments: &[&str], tag: &str, suffix: &str) -> Outcome {
    let request = match request(verb, arguments) {
        Ok(request) => request,
        Err(outcome) => return outcome,
    };
    let Some(node) = entry(cib, request.of) else { return unknown(request.of) };
    let set_id = format!("nodes-{}{suffix}", cib.id(node).unwrap_or_default());
    let mut outcome = change(cib, node, tag, &set_id, "nodes", &request);
    if let (Change::Set(value), "instance_attributes") = (&request.change, tag) {
        let transient = settings::transient(cib, cib.id(node).unwrap_or_default(), request.name);
        if let Some(other) = transient.iter().find_map(|&pair| cib.attr(pair, "value")).filter(|other| other != value) {
            let Request { of, name, .. } = request;
            let remedy = format!("`{}` removes it", crm_command(&["node", "status-attr", of, "delete", name]));
            outcome.message(
                Level::Warning,
                format!("{of} has {name}={other} until its reboot, which takes precedence: {remedy}"),
            );
        }
    }
    outcome
}

fn unknown(name: &str) -> Outcome {
    Outcome::default().tool_error(format!("crm_attribute: Could not map name={name} to a UUID"))
}

/// The same for an attribute that lasts until the node's next reboot, in the status of a CIB without a cluster.
fn until_reboot(cib: &mut Document, verb: &str, arguments: &[&str]) -> Outcome {
    let request = match request(verb, arguments) {
        Ok(request) => request,
        Err(outcome) => return outcome,
    };
    let Some(node) = entry(cib, request.of) else { return unknown(request.of) };
    let id = cib.id(node).unwrap_or_default().to_owned();
    let Some(state) = state(cib, node) else {
        let mut text = String::new();
        if let Change::Set(value) = request.change {
            let name = request.name;
            text =
                format!("Error setting {name}={value} (section=status, set=status-{id}): No such device or address\n");
        }
        text.push_str("crm_attribute: Error performing operation: No such device or address");
        return Outcome::default().tool_error(text);
    };
    let transient = match cib.child(state, "transient_attributes") {
        Some(transient) => transient,
        None => cib.append_with(state, "transient_attributes", &[("id", &id)]),
    };
    change(cib, transient, "instance_attributes", &format!("status-{id}"), "status", &request)
}

/// Executes a command on an attribute of a set below `owner`.
fn change(cib: &mut Document, owner: XmlNode, tag: &str, set_id: &str, scope: &str, request: &Request<'_>) -> Outcome {
    let mut outcome = Outcome::default();
    let name = request.name;
    let pair = pairs::named(cib, owner, tag, name).first().copied();
    match (&request.change, pair) {
        (Change::Set(value), _) => {
            let pair = pairs::put(cib, owner, tag, set_id, name, value);
            outcome.enforce(cib, pair);
            outcome.done()
        }
        (Change::Delete, None) => outcome.done_already(),
        (Change::Delete, Some(pair)) => {
            let id = cib.id(pair).unwrap_or_default();
            outcome.answer(format!("Deleted {scope} attribute: id={id} name={name}"));
            cib.remove(pair);
            outcome.done()
        }
        (Change::Show, pair) => match pair.and_then(|pair| cib.attr(pair, "value")) {
            Some(value) => {
                outcome.answer(format!("scope={scope}  name={name} value={value}"));
                outcome.done_already()
            }
            None => {
                outcome.tool_error("crm_attribute: Error performing operation: No such device or address".to_owned())
            }
        },
    }
}

/// Reads `NODE… | --all`; the default is the node on which the command runs.
fn standby(cib: &mut Document, arguments: &[&str], context: &CommandContext<'_>, value: &str, verb: &str) -> Outcome {
    let mut outcome = Outcome::default();
    let words: Vec<&str> = arguments.iter().copied().filter(|word| *word != "forever").collect();
    let mut found: Vec<XmlNode> = Vec::new();
    if words.contains(&"--all") {
        found.extend(nodes(cib));
    } else {
        let here = context.here.as_deref().unwrap_or_default();
        let names = if words.is_empty() { vec![here] } else { words };
        for name in names {
            match entry(cib, name) {
                Some(node) => found.push(node),
                None => return outcome.error(format!("node.{verb}: Node \"{name}\" is not a cluster node")),
            }
        }
    }
    for node in found {
        let set_id = format!("nodes-{}", cib.id(node).unwrap_or_default());
        let pair = pairs::put(cib, node, "instance_attributes", &set_id, "standby", value);
        outcome.enforce(cib, pair);
        outcome.inform(format!("{verb} node {}", cib.attr(node, "uname").unwrap_or_default()));
    }
    outcome.done()
}

fn maintenance(cib: &mut Document, arguments: &[&str], context: &CommandContext<'_>, value: &str) -> Outcome {
    let here = context.here.as_deref().unwrap_or_default();
    let name = arguments.first().copied().unwrap_or(here);
    let Some(node) = entry(cib, name) else {
        let outcome = Outcome::default().error("CIB is not valid!".to_owned());
        return outcome.error(format!("Failed to update node attributes for {name}"));
    };
    let set_id = format!("nodes-{}", cib.id(node).unwrap_or_default());
    let pair = pairs::put(cib, node, "instance_attributes", &set_id, "maintenance", value);
    let mut outcome = Outcome::default();
    outcome.enforce(cib, pair);
    outcome.done()
}

/// Removes a node that is not active, with all of its data.
fn delete(cib: &mut Document, arguments: &[&str], context: &CommandContext<'_>) -> Outcome {
    let mut outcome = Outcome::default();
    let [name] = *arguments else { return outcome.error("node.delete: Expected one node".to_owned()) };
    let Some(node) = find(cib, name) else {
        return outcome.error(format!("node {name} not found in the CIB"));
    };
    // Since feature set 3.18 this is the time at which its controller joined; before that, a word [CT-4.7].
    let runs = |crmd: &str| crmd == "online" || crmd.parse::<u64>().is_ok_and(|since| since > 0);
    let active = state(cib, node).and_then(|state| cib.attr(state, "crmd")).is_some_and(runs);
    if active && !context.force {
        return outcome.error(format!("according to crm_node, node {name} is still active"));
    }
    if let Some(state) = state(cib, node) {
        cib.remove(state);
    }
    cib.remove(node);
    outcome.inform(format!("node {name} deleted"));
    outcome.done()
}
