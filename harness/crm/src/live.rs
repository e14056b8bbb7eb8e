//! Commands that need a running cluster [SH-12.2, SH-13]. With a CIB in a file they fail and say so.

use std::time::Duration;

use super::others::no_cluster;
use super::session::Session;
use harness_client::{NodeClient, cleanup_requests};
use harness_drive::cluster::Request;

/// How long a restart waits for the cluster to become idle.
const REST: Duration = Duration::from_secs(600);

/// The node that the session works on, unless it works on a file.
pub(super) fn node(session: &Session) -> Option<NodeClient> {
    session.store.live().cloned()
}

/// The default node of commands: the one that the session works on, or else the name of this host.
pub(super) fn local_name(session: &Session) -> String {
    match session.store.live().map(NodeClient::status) {
        Some(Ok(report)) => report.name,
        _ => std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned(),
    }
}

/// Sends a request to the node, and prints why it was refused.
fn order(session: &mut Session, arguments: &[String], request: Request) -> bool {
    let Some(live) = node(session) else { return no_cluster(session, arguments) };
    match live.submit(request) {
        Ok(()) => !session.options.is_true("core.wait") || wait(session),
        Err(error) => session.fail(&error),
    }
}

/// Finds resource and node among the arguments of `cleanup` and `refresh`.
fn scope(arguments: &[String]) -> (Option<String>, Option<String>) {
    let mut words = arguments.iter().filter(|word| *word != "force").cloned();
    (words.next(), words.next())
}

pub(super) fn cleanup(session: &mut Session, arguments: &[String]) -> bool {
    let (resource, node) = scope(arguments);
    if let Some(id) = &resource {
        let Some(copy) = session.open_copy() else { return false };
        if copy.find_resource(id).is_none() {
            eprintln!("crm_resource: Resource '{id}' not found");
            eprintln!("Error performing operation: No such object");
            return false;
        }
    }
    let Some(live) = self::node(session) else { return no_cluster(session, arguments) };
    let cib = match session.store.read_live() {
        Ok(cib) => cib,
        Err(text) => return session.fail(&text),
    };
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let orders = match cleanup_requests(&cib, session.command == "refresh", &words) {
        Ok(orders) => orders,
        Err(error) => return session.fail(&error),
    };
    if let Err(error) = live.submit_all(orders) {
        return session.fail(&error);
    }
    let done = !session.options.is_true("core.wait") || wait(session);
    if done {
        let (what, place) = (resource.as_deref().unwrap_or("all resources"), node.as_deref().unwrap_or("all nodes"));
        println!("Cleaned up {what} on {place}");
    }
    done
}

/// Makes the cluster forget the state of a node. Resources on a node that is present are probed again, and one that is
/// gone counts as down [SH-13].
pub(super) fn clear_state(session: &mut Session, arguments: &[String]) -> bool {
    let Some(live) = node(session) else { return no_cluster(session, arguments) };
    let name = match (arguments.first(), live.status()) {
        (Some(name), _) => name.clone(),
        (None, Ok(report)) => report.name,
        (None, Err(error)) => return session.fail(&error),
    };
    let Some(name) = known_node(session, &name) else { return false };
    session.ask(&format!("Do you really want to drop state for node {name}"))
        && order(session, arguments, Request::ClearState { node: name })
}

/// The name of a node as the running cluster spells it. Prints an error if there is no such node.
pub(super) fn known_node(session: &mut Session, name: &str) -> Option<String> {
    let cib = session.store.read_live().map_err(|text| session.fail(&text)).ok()?;
    let known = cib_core::crmsh::node_name(&cib, name).map(str::to_owned);
    if known.is_none() {
        session.fail(&format!("Node {name} not in this cluster"));
    }
    known
}

/// Sets or removes a transient attribute.
pub(super) fn transient(
    session: &mut Session,
    arguments: &[String],
    of: &str,
    name: &str,
    value: Option<String>,
) -> bool {
    let request = Request::SetAttribute {
        node: Some(of.to_owned()),
        name: name.to_owned(),
        value: value.clone(),
        delay_ms: None,
        permanent: false,
    };
    let done = order(session, arguments, request);
    if let Some(live) = node(session).filter(|_| done) {
        // The change is accepted, even if the node that was asked is gone by then.
        let _ = live.await_transient(of, name, value.as_deref());
    }
    done
}

/// Waits until the cluster has nothing left to do; `false` if that takes too long.
pub(super) fn wait(session: &mut Session) -> bool {
    let Some(live) = node(session) else { return true };
    let mut timer = harness_client::clock::Timer::start();
    let mut quiet = 0;
    while timer.elapsed() < REST {
        match live.status() {
            // The cluster must be idle twice in a row, because it is also idle for a moment between a change and its
            // transition.
            Ok(report) if report.idle => quiet += 1,
            Ok(_) => quiet = 0,
            Err(error) => return session.fail(&error),
        }
        if quiet > 1 {
            return true;
        }
        timer.sleep(Duration::from_millis(250));
    }
    session.fail("the cluster did not become idle")
}
