//! Commands that run an agent on this machine [SH-11, SH-14, SH-15.7].

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Arc;

use agents::process::run_once;
use agents::standard::{AgentName, Call, Exit, RunId};
use cib_core::crmsh::Keyword;
use harness_shell::resources::crm_resource;

use super::commit::property;
use super::others::absent;
use super::session::Session;

/// Why the agent of a resource is not known.
#[derive(Debug, thiserror::Error)]
enum LookupError {
    #[error("no CIB")]
    NoCib,
    #[error("Not found: {id}")]
    NotFound { id: String },
    #[error("Not a primitive: {id}")]
    NotPrimitive { id: String },
}

/// Runs an action and prints the agent's output. Returns whether it succeeded.
fn run(
    session: &mut Session,
    agent: AgentName,
    resource: &str,
    action: &str,
    parameters: BTreeMap<String, String>,
) -> bool {
    let places = harness_client::resource_agents::places();
    let call = Call {
        run: RunId(0),
        resource: resource.to_owned(),
        agent,
        action: action.to_owned(),
        interval_ms: 0,
        timeout_ms: u64::try_from(places.metadata_timeout.as_millis()).unwrap_or(u64::MAX),
        parameters: Arc::new(parameters),
    };
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return session.fail(&error),
    };
    match runtime.block_on(run_once(&call, &places, places.metadata_timeout)) {
        Exit::Exited { code, stdout, stderr, .. } => {
            print!("{stdout}");
            eprint!("{stderr}");
            session.inform(&format!("{action} of {resource} ended with {code}"));
            code == 0
        }
        other => session.fail(&format!("{action} of {resource} did not end: {other:?}")),
    }
}

/// The agent and the parameters of a primitive, including those of its template.
fn described(session: &mut Session, id: &str) -> Result<(AgentName, BTreeMap<String, String>), LookupError> {
    let copy = session.open_copy().ok_or(LookupError::NoCib)?;
    let object = copy.find(id).ok_or_else(|| LookupError::NotFound { id: id.to_owned() })?;
    if object.keyword != Keyword::Primitive {
        return Err(LookupError::NotPrimitive { id: id.to_owned() });
    }
    let doc = copy.document();
    let template = doc.attr(object.node, "template").and_then(|id| copy.find(id)).map(|template| template.node);
    let mut parameters = BTreeMap::new();
    for node in template.into_iter().chain([object.node]) {
        let sets = doc.children_named(node, "instance_attributes");
        for pair in sets.flat_map(|set| doc.children_named(set, "nvpair")) {
            if let (Some(name), Some(value)) = (doc.attr(pair, "name"), doc.attr(pair, "value")) {
                parameters.insert(name.to_owned(), value.to_owned());
            }
        }
    }
    let node = template.unwrap_or(object.node);
    let attr = |name| doc.attr(node, name);
    Ok((
        AgentName::new(attr("class").unwrap_or_default(), attr("provider"), attr("type").unwrap_or_default()),
        parameters,
    ))
}

/// `maintenance action RESOURCE ACTION`, which is only allowed in maintenance mode.
pub(super) fn maintenance_action(session: &mut Session, arguments: &[String]) -> bool {
    let Some(copy) = session.open_copy() else { return false };
    if copy.find_resource(&arguments[0]).is_none() {
        return session.fail(&format!("Resource not found: {}", arguments[0]));
    }
    if property(copy.document(), "maintenance-mode").and_then(cib_core::rules::parse_boolean) != Some(true) {
        return session.fail("Not in maintenance mode.");
    }
    if arguments.len() > 2 {
        return absent(session, "it runs agents only on this machine; use `ssh` for the others");
    }
    let option = match &*arguments[1] {
        action @ ("start" | "stop" | "promote" | "demote") => format!("--force-{action}"),
        "monitor" => "--force-check".to_owned(),
        action => return by_hand(session, &arguments[0], action),
    };
    crm_resource(&["--resource", &arguments[0], &option].map(str::to_owned)) == ExitCode::SUCCESS
}

/// `configure validate-all RESOURCE`.
pub(super) fn validate_all(session: &mut Session, arguments: &[String]) -> bool {
    by_hand(session, &arguments[0], "validate-all")
}

fn by_hand(session: &mut Session, id: &str, action: &str) -> bool {
    match described(session, id) {
        Ok((agent, parameters)) => run(session, agent, id, action, parameters),
        Err(text) => session.fail(&text),
    }
}

/// `ra validate AGENT [NAME=VALUE…]`.
pub(super) fn ra_validate(session: &mut Session, arguments: &[String]) -> bool {
    let Ok(agent) = AgentName::parse(&arguments[0]) else {
        return session
            .fail(&format!("{}: this is not the name of an agent, such as ocf:heartbeat:IPaddr2", arguments[0]));
    };
    let pairs = arguments[1..].iter().map(|word| word.split_once('=').ok_or(word));
    match pairs.map(|pair| pair.map(|(name, value)| (name.to_owned(), value.to_owned()))).collect() {
        Ok(parameters) => run(session, agent, "test", "validate-all", parameters),
        Err(word) => session.fail(&format!("{word}: expected NAME=VALUE")),
    }
}
