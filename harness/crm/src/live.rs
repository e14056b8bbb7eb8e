//! Commands that need a running cluster [SH-12.2, SH-13]. With a CIB in a file they fail and say so.

use std::time::Duration;

use super::error::{Result, fail};
use super::session::Session;
use harness_client::{NodeClient, cleanup_requests, waiting_reasons};
use harness_drive::cluster::Request;
use policy_core::coordinator::attributes::Update;

/// The error of a command that needs a running cluster when the session works on a file.
pub(super) const NO_CLUSTER: &str = "this needs a running cluster";

/// How long a restart waits for the cluster to become idle.
const REST: Duration = Duration::from_secs(600);

/// The node that the session works on, unless it works on a file.
pub(super) fn node(session: &Session) -> Option<NodeClient> {
    session.store.live().cloned()
}

/// The node that the session works on. Fails if it works on a file.
pub(super) fn require_node(session: &Session) -> Result<NodeClient> {
    Ok(node(session).ok_or(NO_CLUSTER)?)
}

/// The default node of commands: the one that the session works on, or else the name of this host.
pub(super) fn local_name(session: &Session) -> String {
    match session.store.live().map(NodeClient::status) {
        Some(Ok(report)) => report.name,
        _ => std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned(),
    }
}

pub(super) fn cleanup(session: &mut Session, arguments: &[String]) -> Result {
    let mut names = arguments.iter().filter(|word| *word != "force").cloned();
    let (resource, node) = (names.next(), names.next());
    if let Some(id) = &resource
        && session.open_copy()?.find_resource(id).is_none()
    {
        return Err(super::resource::not_found(id));
    }
    let live = require_node(session)?;
    let cib = session.store.read_live()?;
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    live.submit_all(cleanup_requests(&cib, session.command == "refresh", &words)?)?;
    wait_if_requested(session)?;
    let (what, place) = (resource.as_deref().unwrap_or("all resources"), node.as_deref().unwrap_or("all nodes"));
    println!("Cleaned up {what} on {place}");
    Ok(())
}

/// Makes the cluster forget the state of a node. Resources on a node that is present are probed again, and one that is
/// gone counts as down [SH-13].
pub(super) fn clear_state(session: &mut Session, arguments: &[String]) -> Result {
    let live = require_node(session)?;
    let name = match (arguments.first(), live.status()) {
        (Some(name), _) => name.clone(),
        (None, status) => status?.name,
    };
    let name = known_node(session, &name)?;
    session.confirm(&format!("Do you really want to drop state for node {name}"))?;
    live.submit(Request::ClearState { node: name })?;
    wait_if_requested(session)
}

/// The name of a node as the running cluster spells it. Fails if there is no such node.
pub(super) fn known_node(session: &Session, name: &str) -> Result<String> {
    let cib = session.store.read_live()?;
    Ok(cib_core::crmsh::node_name(&cib, name).ok_or_else(|| format!("Node {name} not in this cluster"))?.to_owned())
}

/// Sets or removes a transient attribute.
pub(super) fn transient(session: &mut Session, of: &str, name: &str, value: Option<String>) -> Result {
    require_node(session)?.update(Update::new(name, value.as_deref(), of), None)?;
    wait_if_requested(session)?;
    // The change is accepted, even if the node that was asked is gone by then.
    let _ = require_node(session)?.await_transient(of, name, value.as_deref());
    Ok(())
}

/// Waits until the cluster is idle, if `--wait` or the option `wait` asks for that.
pub(super) fn wait_if_requested(session: &Session) -> Result {
    if session.options.is_true("core.wait") { wait(session) } else { Ok(()) }
}

/// Waits until the cluster has nothing left to do, and says which changes it has postponed. Fails if that takes too long.
pub(super) fn wait(session: &Session) -> Result {
    let Some(live) = node(session) else { return Ok(()) };
    let mut timer = harness_client::clock::Timer::start();
    let mut quiet = 0;
    while timer.elapsed() < REST {
        // The cluster must be idle twice in a row, because it is also idle for a moment between a change and its
        // transition.
        quiet = if live.status()?.idle { quiet + 1 } else { 0 };
        if quiet > 1 {
            // The wait has succeeded, even if the node is gone by now.
            if let Ok(cib) = session.store.read_live() {
                waiting_reasons(&cib).iter().for_each(|reason| println!("WARNING: {reason}"));
            }
            return Ok(());
        }
        timer.sleep(Duration::from_millis(250));
    }
    fail("the cluster did not become idle")
}
