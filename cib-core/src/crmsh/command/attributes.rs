//! Attributes of a resource [SH-12.3].

use super::{CommandContext, Outcome};
use crate::cib::pairs;
use crate::crmsh::working::Configuration;
use crate::xml::{Document, XmlNode};

/// The arguments of `set`, `delete` and `show` after the resource or node.
pub(super) struct Request<'w> {
    pub(super) of: &'w str,
    pub(super) name: &'w str,
    pub(super) change: Change<'w>,
}

pub(super) enum Change<'w> {
    Set(&'w str),
    Delete,
    Show,
}

/// Reads `OF set|delete|show NAME [VALUE]`.
pub(super) fn request<'w>(verb: &str, arguments: &[&'w str]) -> Result<Request<'w>, Outcome> {
    let (reason, found) = match *arguments {
        [of, "set", name, value] => return Ok(Request { of, name, change: Change::Set(value) }),
        [of, "delete", name] => return Ok(Request { of, name, change: Change::Delete }),
        [of, "show", name] => return Ok(Request { of, name, change: Change::Show }),
        [_, "set", _] => ("Missing value argument to set".to_owned(), arguments),
        [_, word @ ("show" | "delete"), _, _] => (format!("Too many arguments to {word}"), arguments),
        [_, other, ..] => (format!("'{other}'"), arguments),
        _ => ("Expected set, delete or show, and a name".to_owned(), arguments),
    };
    Err(Outcome::default().error(format!("Bad usage: {reason}, command: '{verb} {}'", found.join(" "))))
}

/// `meta`, `param` and `utilization`.
pub(super) fn of_resource(cib: &mut Document, tag: &str, verb: &str, arguments: &[&str]) -> Outcome {
    match request(verb, arguments) {
        Ok(request) => change(cib, tag, &request),
        Err(outcome) => outcome,
    }
}

fn change(cib: &mut Document, tag: &str, request: &Request<'_>) -> Outcome {
    let outcome = Outcome::default();
    let Some(resource) = find(cib, request.of) else { return outcome.no_resource(request.of) };
    let is_meta = tag == "meta_attributes";
    let mut owners = if is_meta { meta_owners(cib, resource, request.name) } else { vec![resource] };
    if matches!(request.change, Change::Show) {
        owners.drain(..owners.len() - 1);
    }
    owners.into_iter().fold(outcome, |outcome, owner| change_one(cib, owner, tag, request, outcome))
}

/// The resources in which a meta attribute of `resource` has to change to take effect [TR-6.4]; at least one.
fn meta_owners(cib: &Document, resource: XmlNode, name: &str) -> Vec<XmlNode> {
    let has_value = |node: &XmlNode| !pairs::named(cib, *node, "meta_attributes", name).is_empty();
    let is_clone = |node: &XmlNode| matches!(cib.name(*node), "clone" | "master");
    if let Some(clone) = cib.parent(resource).filter(is_clone) {
        return vec![if has_value(&resource) { resource } else { clone }];
    }
    let mut members = cib.children_named(resource, "primitive").filter(has_value);
    if is_clone(&resource) { vec![members.next().unwrap_or(resource)] } else { members.chain([resource]).collect() }
}

fn change_one(
    cib: &mut Document,
    resource: XmlNode,
    tag: &str,
    request: &Request<'_>,
    mut outcome: Outcome,
) -> Outcome {
    let (id, name) = (cib.id(resource).unwrap_or_default().to_owned(), request.name);
    let pair = pairs::named(cib, resource, tag, name).first().copied();
    match (&request.change, pair) {
        (Change::Set(value), _) => {
            let first = cib.child(resource, tag).and_then(|set| cib.id(set));
            let set = first.map_or_else(|| format!("{id}-{tag}"), str::to_owned);
            let written = pairs::put(cib, resource, tag, &set, name, value);
            let set = if pair.is_none() { format!(" set={set}") } else { String::new() };
            let pair = cib.id(written).unwrap_or_default();
            outcome.answer(format!("Set '{id}' option: id={pair}{set} name={name} value={value}"));
            outcome.enforce(cib, written);
            outcome.done()
        }
        (Change::Delete, None) => outcome.done_already(),
        (Change::Delete, Some(pair)) => {
            outcome.answer(format!("Deleted '{id}' option: id={} name={name}", cib.id(pair).unwrap_or_default()));
            cib.remove(pair);
            outcome.done()
        }
        (Change::Show, pair) => match pair.and_then(|pair| cib.attr(pair, "value")) {
            Some(value) => {
                outcome.answer(value.to_owned());
                outcome.done_already()
            }
            None => outcome.tool_error(format!("Attribute '{name}' not found for '{id}'")).done_already(),
        },
    }
}

/// The element of a resource or template.
pub(super) fn find(cib: &Document, id: &str) -> Option<XmlNode> {
    let resources = cib.path(cib.root(), &["configuration", "resources"])?;
    let kinds = ["primitive", "group", "clone", "master", "bundle", "template"];
    cib.descendants(resources).find(|node| kinds.contains(&cib.name(*node)) && cib.id(*node) == Some(id))
}

/// `promote` and `demote`: the target role of a promotable clone, by its old and its new name.
pub(super) fn target_role(
    cib: &mut Document,
    arguments: &[&str],
    context: &CommandContext<'_>,
    [old, new]: [&str; 2],
) -> Outcome {
    let outcome = Outcome::default();
    let [id] = *arguments else { return outcome.error("Expected one resource".to_owned()) };
    let copy = Configuration::with_agents(cib, context.agents, context.preferences.clone());
    let Some(resource) = copy.find_resource(id) else { return outcome.error(format!("object {id} does not exist")) };
    if !copy.is_promotable(resource) {
        return outcome.error(format!("{id} is not a promotable resource"));
    }
    // Schema 4.0 has dropped the old names.
    let is_new_schema = cib.attr(cib.root(), "validate-with").is_some_and(|name| name.starts_with("pacemaker-4."));
    let role = if is_new_schema || context.preferences.new_role_names { new } else { old };
    change(cib, "meta_attributes", &Request { of: id, name: "target-role", change: Change::Set(role) })
}
