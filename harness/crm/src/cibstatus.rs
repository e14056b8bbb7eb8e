//! Level `cibstatus`: a status to experiment with, which `ptest` uses instead of the present one [SH-15.2].

use std::path::Path;

use cib_core::rules::{parse_boolean, parse_milliseconds};
use cib_core::xml::Document;

use super::error::{Result, fail};
use super::session::Session;
use super::shadow;
use super::status::{injected, ptest};
use super::store::{read_file, write_file};
use harness_shell::internal::texts::status_text;
use policy_core::display::simulate::Injections;

/// A status, its origin, and the changes since.
#[derive(Clone, Debug)]
pub(super) struct EditedStatus {
    cib: Document,
    origin: String,
    changes: Vec<String>,
}

impl EditedStatus {
    /// Replaces the status in `cib` by this one.
    pub(super) fn put_into(&self, cib: &mut Document) {
        let (root, own) = (cib.root(), self.cib.root());
        if let Some(old) = cib.child(root, "status") {
            cib.remove(old);
        }
        if let Some(status) = self.cib.child(own, "status") {
            cib.copy(root, &self.cib, status);
        }
        if let Some(quorum) = self.cib.attr(own, "have-quorum") {
            cib.set_attr(root, "have-quorum", quorum);
        }
    }
}

/// The status to experiment with. At first it is that of the CIB.
fn open(session: &mut Session) -> Result<&mut EditedStatus> {
    let played = match session.played.take() {
        Some(played) => played,
        None => EditedStatus { cib: session.read_cib()?, origin: "live".to_owned(), changes: Vec::new() },
    };
    Ok(session.played.insert(played))
}

/// Changes the status, and records that as `change`.
fn inject(session: &mut Session, injections: Injections, change: String) -> Result {
    let played = open(session)?;
    played.cib = injected(&played.cib, injections)?;
    played.changes.push(change);
    Ok(())
}

/// `load FILE|shadow:NAME|live`.
pub(super) fn load(session: &mut Session, arguments: &[String]) -> Result {
    let origin = arguments[0].as_str();
    let cib = match origin.strip_prefix("shadow:") {
        _ if origin == "live" => session.store.read_live(),
        Some(name) => read_file(&shadow::file(name)),
        None => read_file(Path::new(origin)),
    }?;
    session.played = Some(EditedStatus { cib, origin: origin.to_owned(), changes: Vec::new() });
    Ok(())
}

/// `save [FILE|shadow:NAME]`: replaces the status in that CIB, or in the one that it was loaded from. A new file also
/// gets the configuration.
pub(super) fn save(session: &mut Session, arguments: &[String]) -> Result {
    let played = open(session)?;
    if arguments.is_empty() && played.origin == "live" {
        return fail("Expected a file: the live status cannot be written");
    }
    let target = arguments.first().unwrap_or(&played.origin);
    let path = target.strip_prefix("shadow:").map_or_else(|| target.into(), shadow::file);
    let mut cib = read_file(&path).unwrap_or_else(|_| played.cib.clone());
    played.put_into(&mut cib);
    Ok(write_file(&path, &cib)?)
}

/// `origin`.
pub(super) fn origin(session: &mut Session, _arguments: &[String]) -> Result {
    println!("{}", session.played.as_ref().map_or("live", |played| played.origin.as_str()));
    Ok(())
}

/// `show [changed]`: nodes and resources, or the changes.
pub(super) fn show(session: &mut Session, arguments: &[String]) -> Result {
    let played = open(session)?;
    match arguments.first().map(String::as_str) {
        Some("changed") => played.changes.iter().for_each(|change| println!("{change}")),
        Some(other) => return fail(format!("Expected 'changed' (found {other})")),
        None => print!("{}", status_text(&played.cib)?),
    }
    Ok(())
}

/// `quorum BOOL`.
pub(super) fn quorum(session: &mut Session, arguments: &[String]) -> Result {
    let value = parse_boolean(&arguments[0]).ok_or_else(|| format!("Not a boolean: {}", arguments[0]))?;
    let played = open(session)?;
    played.cib.set_attr(played.cib.root(), "have-quorum", if value { "1" } else { "0" });
    played.changes.push(format!("quorum:{value}"));
    Ok(())
}

/// `node NODE online|offline|unclean`.
pub(super) fn node(session: &mut Session, arguments: &[String]) -> Result {
    let (name, state) = (arguments[0].as_str(), arguments[1].as_str());
    let mut injections = Injections::default();
    let nodes = match state {
        "online" => &mut injections.node_up,
        "offline" => &mut injections.node_down,
        "unclean" => &mut injections.node_fail,
        _ => return fail("Expected one of online|offline|unclean"),
    };
    nodes.push(name.to_owned());
    inject(session, injections, format!("node:{name}:{state}"))
}

/// `ticket TICKET grant|revoke|activate|standby`.
pub(super) fn ticket(session: &mut Session, arguments: &[String]) -> Result {
    let (name, change) = (arguments[0].as_str(), arguments[1].as_str());
    let mut injections = Injections::default();
    let tickets = match change {
        "grant" => &mut injections.ticket_grant,
        "revoke" => &mut injections.ticket_revoke,
        "activate" => &mut injections.ticket_activate,
        "standby" => &mut injections.ticket_standby,
        _ => return fail("Expected one of grant|revoke|activate|standby"),
    };
    tickets.push(name.to_owned());
    inject(session, injections, format!("ticket:{name}:{change}"))
}

/// Names of the results of operations, 0 to 9.
const RESULTS: [&str; 10] = [
    "success",
    "unknown",
    "args",
    "unimplemented",
    "perm",
    "installed",
    "configured",
    "not_running",
    "master",
    "failed_master",
];

/// Names of the execution statuses, from -1.
const STATUSES: [&str; 6] = ["pending", "done", "cancelled", "timeout", "notsupported", "error"];

/// The task of `probe`, `monitor[:SECONDS]` or another operation, and its interval in milliseconds.
fn task_of<'w>(cib: &Document, resource: &str, operation: &'w str) -> Option<(&'w str, i64)> {
    let ops = super::resource::find(cib, resource).into_iter().flat_map(|resource| cib.descendants(resource));
    let monitors = ops.filter(|&op| cib.name(op) == "op" && cib.attr(op, "name") == Some("monitor"));
    let mut intervals = monitors.filter_map(|op| parse_milliseconds(cib.attr(op, "interval")?).ok());
    Some(match operation.split_once(':') {
        None if operation == "probe" => ("monitor", 0),
        None if operation == "monitor" => (operation, intervals.find(|&ms| ms > 0).unwrap_or(0)),
        None => (operation, 0),
        Some((task, text)) => {
            // A number from 1000 on means milliseconds, unless a monitor has that interval in seconds.
            let (ms, number) = (parse_milliseconds(text).ok()?, text.parse::<i64>().ok());
            (task, number.filter(|&number| number >= 1000 && !intervals.any(|known| known == ms)).unwrap_or(ms))
        }
    })
}

/// Sets the execution status in the entries of an operation on a node.
fn set_status(cib: &mut Document, node: &str, key: &str, status: i32) {
    let states = cib.descendants(cib.root()).filter(|&it| cib.name(it) == "node_state");
    let entries = states.filter(|&it| cib.attr(it, "uname") == Some(node)).flat_map(|state| cib.descendants(state));
    for entry in entries.filter(|&it| cib.attr(it, "operation_key") == Some(key)).collect::<Vec<_>>() {
        cib.set_attr(entry, "op-status", &status.to_string());
    }
}

/// `op OPERATION RESOURCE EXIT_CODE [STATUS] [NODE]`. The last three are told apart by their form, because the examples
/// in crm(8) have them in another order.
pub(super) fn op(session: &mut Session, arguments: &[String]) -> Result {
    let (operation, resource, mut words) = (&arguments[0], &arguments[1], super::configure::words(&arguments[2..]));
    let result = |word: &str| match word {
        "generic" => Some(1),
        _ => RESULTS.iter().position(|name| *name == word).or_else(|| word.parse().ok()),
    };
    let Some(code) = words.iter().position(|word| result(word).is_some()).and_then(|at| result(words.remove(at)))
    else {
        return fail(format!("Expected a result: a number or one of {}", RESULTS.join(" ")));
    };
    let status = (-1..).zip(STATUSES).find(|(_, name)| words.contains(name)).map(|(status, _)| status);
    let cib = &open(session)?.cib;
    let Some((task, interval)) = task_of(cib, resource, operation) else {
        return fail(format!("{operation}: the interval must be a number of seconds"));
    };
    let node = words.iter().find(|word| !STATUSES.contains(word)).map(|&word| word.to_owned());
    let places = cib_core::crmsh::Running::new(cib).places(resource);
    let Some(node) = node.or_else(|| places.first().map(|(node, _)| node.clone())) else {
        return fail(format!("{resource} is not running: name a node"));
    };
    let key = format!("{resource}_{task}_{interval}");
    let injection = format!("{key}@{node}={code}");
    let change = format!("op:{injection}");
    inject(session, Injections { operations: vec![injection], ..Injections::default() }, change)?;
    if let Some(status) = status {
        set_status(&mut open(session)?.cib, &node, &key, status);
    }
    Ok(())
}

/// `run`, `simulate`: show what the cluster would do.
pub(super) fn simulate(session: &mut Session, arguments: &[String]) -> Result {
    open(session)?;
    session.open_copy()?;
    ptest(session, arguments)
}
