//! Commands that run an agent on this machine [SH-11, SH-14, SH-15.7]. `crm_resource` does the work.

use cib_core::cib::pairs;
use cib_core::crmsh::{Keyword, Running};
use cib_core::rules::is_true;
use cib_core::xml::Document;
use harness_shell::resource_agents;

use super::commit::property;
use super::error::{Result, fail};
use super::resource::{crm_resource, find};
use super::session::Session;
use super::unsupported::absent;

/// Actions that cannot start a second copy.
const HARMLESS: [&str; 6] = ["stop", "demote", "monitor", "status", "meta-data", "validate-all"];

/// Whether a meta attribute is true for the resource or one around it.
fn has_flag(cib: &Document, id: &str, name: &str) -> bool {
    let owners = std::iter::successors(find(cib, id), |&node| cib.parent(node));
    let mut pairs = owners.flat_map(|owner| pairs::named(cib, owner, "meta_attributes", name));
    is_true(pairs.next().and_then(|pair| cib.attr(pair, "value")))
}

/// The name by which `crm_resource` finds a primitive: in a unique clone, that of its first instance.
fn first_instance(cib: &Document, id: &str) -> String {
    let is_primitive = find(cib, id).is_some_and(|node| cib.name(node) == "primitive");
    if is_primitive && has_flag(cib, id, "globally-unique") { format!("{id}:0") } else { id.to_owned() }
}

/// `maintenance action RESOURCE ACTION`, which is only allowed in maintenance mode.
pub(super) fn maintenance_action(session: &mut Session, arguments: &[String]) -> Result {
    let (given, action) = (arguments[0].as_str(), arguments[1].as_str());
    let cib = session.read_cib()?;
    let id = given.rsplit_once(':').filter(|_| find(&cib, given).is_none()).map_or(given, |(id, _)| id);
    if find(&cib, id).is_none() {
        return fail(format!("Resource not found: {id}"));
    }
    let is_cluster_in_maintenance = is_true(property(&cib, "maintenance-mode"));
    if !is_cluster_in_maintenance && !has_flag(&cib, id, "maintenance") {
        return fail("Not in maintenance mode.");
    }
    if arguments.len() > 2 {
        return absent("it runs agents only on this machine; use `ssh` for the others");
    }
    let here = super::live::local_name(session);
    // The status is not updated in maintenance mode, so it must never prevent a stop.
    let mut places = Running::new(&cib).places(id);
    let is_here = places.iter().any(|(node, _)| node.eq_ignore_ascii_case(&here));
    let may_start = matches!(action, "start" | "promote") || !(is_here || HARMLESS.contains(&action));
    places.retain(|(node, is_promoted)| !node.eq_ignore_ascii_case(&here) && (*is_promoted || action != "promote"));
    // For these, `crm_resource` has the cluster probe the other nodes.
    let is_checked = session.store.live().is_some() && matches!(action, "start" | "restart" | "promote");
    if !places.is_empty() && !is_checked {
        let others = places.into_iter().map(|(node, _)| node).collect::<Vec<_>>().join(", ");
        let seen = format!("the cluster has last seen {id} running on {others}");
        if may_start && !is_cluster_in_maintenance && !session.has_force_option() {
            return fail(format!("{seen}: make sure that it may run here, and use `crm --force`"));
        }
        session.warn(&format!("this acts only on {here}; {seen}"));
    }
    let (option, other) = match action {
        "start" | "stop" | "promote" | "demote" => (format!("--force-{action}"), None),
        "monitor" => ("--force-check".to_owned(), None),
        _ => ("--validate".to_owned(), Some(action)),
    };
    if other.is_none() && given == id && has_flag(&cib, id, "globally-unique") {
        return fail(format!("{id} has several instances: name one, as in PRIMITIVE:0"));
    }
    let instance = if given == id { first_instance(&cib, id) } else { given.to_owned() };
    let words: Vec<&str> =
        [&option, "--resource", &instance].into_iter().chain(session.has_force_option().then_some("--force")).collect();
    run_here(session, &cib, &words, other)
}

/// Runs an agent with the parameters that rules give it on this node.
fn run_here(session: &Session, cib: &Document, words: &[&str], action: Option<&str>) -> Result {
    let here = super::live::local_name(session);
    let is_here = |node| cib.attr(node, "uname").is_some_and(|name| name.eq_ignore_ascii_case(&here));
    let node: &[&str] = if super::node::nodes(cib).into_iter().any(is_here) { &["--node", &here] } else { &[] };
    let socket: Vec<&str> = session.socket.iter().flat_map(|path| ["--socket", path]).collect();
    crm_resource(cib, &[words, node, &socket].concat(), action)
}

/// `configure validate-all RESOURCE`, with the changes that are not committed.
pub(super) fn validate_all(session: &mut Session, arguments: &[String]) -> Result {
    let id = &arguments[0];
    if session.copy().find(id).ok_or_else(|| format!("Not found: {id}"))?.keyword != Keyword::Primitive {
        return fail(format!("Not a primitive: {id}"));
    }
    let cib = session.edited_cib()?;
    run_here(session, &cib, &["--validate", "--resource", &first_instance(&cib, id)], Some("validate-all"))
}

/// `ra validate AGENT [NAME=VALUE…]`.
pub(super) fn ra_validate(_session: &mut Session, arguments: &[String]) -> Result {
    let agent = resource_agents::resolve(&harness_client::resource_agents::places(), &arguments[0]);
    let mut words = vec!["--validate", "--class", agent.standard.as_str(), "--agent", &agent.type_name];
    words.extend(agent.provider.iter().flat_map(|provider| ["--provider", provider]));
    for word in &arguments[1..] {
        if !word.contains('=') {
            return fail(format!("{word}: expected NAME=VALUE"));
        }
        words.extend(["--option", word]);
    }
    crm_resource(&super::store::empty(), &words, Some("validate-all"))
}
