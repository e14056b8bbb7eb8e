//! Level `resource`: commands that show something [SH-12.2].

use cib_core::crmsh::Running;
use cib_core::xml::{Document, XmlNode};

use super::error::{Error, Result, exit_ok, fail};
use super::session::Session;
use harness_shell::internal::preview::Preview;

/// Runs `crm_resource` on a copy of a CIB, and prints its output. `action` replaces that of `--validate`.
pub(super) fn crm_resource(cib: &Document, words: &[&str], action: Option<&str>) -> Result {
    exit_ok(harness_shell::internal::crm_resource_on(cib, words, action).exit())
}

/// The error of `crm_resource` for an unknown resource.
pub(super) fn not_found(id: &str) -> Error {
    Error::Tool(format!("crm_resource: Resource '{id}' not found\nError performing operation: No such object"))
}

pub(super) fn status(session: &mut Session, arguments: &[String]) -> Result {
    if !arguments.is_empty() {
        return locate(session, arguments);
    }
    let items = Preview::new(session.read_state()?)?.resources()?;
    if items.is_empty() {
        println!("NO resources configured");
    } else {
        print!("Full List of Resources:\n{items}");
    }
    Ok(())
}

pub(super) fn locate(session: &mut Session, arguments: &[String]) -> Result {
    if arguments.is_empty() {
        return fail("Expected at least one resource as argument");
    }
    let cib = session.read_cib()?;
    let running = Running::new(&cib);
    let mut result = Ok(());
    for id in arguments {
        let places = running.places(id);
        if places.is_empty() && find(&cib, id).is_none() {
            result = session.report(Err(not_found(id)));
        } else if places.is_empty() {
            eprintln!("resource {id} is NOT running");
        }
        for (node, promoted) in places {
            println!("resource {id} is running on: {node}{}", if promoted { " Promoted" } else { " " });
        }
    }
    result
}

/// The element of a resource.
pub(super) fn find(cib: &Document, id: &str) -> Option<XmlNode> {
    let resources = cib.path(cib.root(), &["configuration", "resources"])?;
    let kinds = ["primitive", "group", "clone", "master", "bundle"];
    cib.descendants(resources).find(|&node| cib.id(node) == Some(id) && kinds.contains(&cib.name(node)))
}

/// `RESOURCE [NODE]`: explains why a resource runs where it does, or does not run.
pub(super) fn why(session: &mut Session, arguments: &[String]) -> Result {
    let cib = session.read_cib()?;
    let node = arguments.get(1).map(String::as_str);
    let text = harness_shell::internal::sentences(cib, &arguments[0], node, harness_client::clock::local_now());
    print!("{}", text.map_err(|(_, reason)| reason)?);
    Ok(())
}

/// `[RESOURCE] [NODE]`: shows the operations on each node.
pub(super) fn operations(session: &mut Session, arguments: &[String]) -> Result {
    let cib = session.read_cib()?;
    let wanted = |at: usize, name: &str| arguments.get(at).is_none_or(|wanted| wanted == name);
    let running = Running::new(&cib);
    let states =
        cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children_named(status, "node_state"));
    for state in states {
        let attr = |node, name| cib.attr(node, name).unwrap_or_default();
        let node = attr(state, "uname");
        let history = cib.path(state, &["lrm", "lrm_resources"]).filter(|_| wanted(1, node));
        for entry in history.into_iter().flat_map(|history| cib.children_named(history, "lrm_resource")) {
            let id = attr(entry, "id").split(':').next().unwrap_or_default();
            if !wanted(0, id) {
                continue;
            }
            let role = match running.places(id).iter().find(|(place, _)| place == node) {
                Some((_, true)) => "Promoted",
                Some((_, false)) => "Started",
                None => "Stopped",
            };
            let agent =
                ["class", "provider", "type"].map(|part| attr(entry, part)).into_iter().filter(|part| !part.is_empty());
            let agent = agent.collect::<Vec<_>>().join(":");
            for op in cib.children_named(entry, "lrm_rsc_op") {
                let (call, code) = (attr(op, "call-id"), attr(op, "rc-code"));
                let end = match attr(op, "op-status") {
                    "-1" => "pending",
                    "0" | "" => "complete",
                    "1" => "Cancelled",
                    "2" => "Timed Out",
                    _ => "Error",
                };
                let key = attr(op, "operation_key");
                println!("{id}\t({agent}):\t {role}: {key} (node={node}, call={call}, rc={code}): {end}");
            }
        }
    }
    Ok(())
}

/// Shows the locations and colocations of a resource or its outermost container.
pub(super) fn constraints(session: &mut Session, arguments: &[String]) -> Result {
    crm_resource(&session.read_cib()?, &["--constraints", "--resource", &arguments[0]], None)
}

/// `RESOURCE set|stash|unstash|delete|show|check NAME [VALUE]`, by `cibsecret`.
pub(super) fn secret(session: &mut Session, arguments: &[String]) -> Result {
    session.store.source().node().ok_or(super::live::NO_CLUSTER)?;
    let verb = match arguments[1].as_str() {
        "show" => "get",
        verb @ ("set" | "stash" | "unstash" | "delete" | "check") => verb,
        _ => return fail("Expected one of set|stash|unstash|delete|show|check"),
    };
    let mut words: Vec<String> = session.socket.iter().map(|path| format!("--socket={path}")).collect();
    words.extend(["--", verb, &arguments[0]].map(str::to_owned));
    words.extend_from_slice(&arguments[2..]);
    exit_ok(harness_shell::resources::cibsecret(&words))
}
