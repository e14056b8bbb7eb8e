//! Commands that ask the cluster to start, stop or move resources, and say so if it will not [SH-12.2].

use super::live::wait;
use super::others::no_cluster;
use super::session::Session;
use super::verbs::{on_cib, on_copy, run_on_copy};
use harness_client::{Instance, instances};
use std::collections::BTreeSet;

/// The instances of these resources in the running cluster.
fn read(session: &mut Session, names: &[String]) -> Option<Vec<Instance>> {
    let cib = session.store.read_live().map_err(|text| session.fail(&text)).ok()?;
    Some(instances(&cib, names))
}

/// The ids of the instances that are `wanted`, for a message; `None` if there are none.
fn listed(all: &[Instance], wanted: impl Fn(&Instance) -> bool) -> Option<String> {
    let ids: BTreeSet<&str> = all.iter().filter(|one| wanted(one)).map(|one| one.id.as_str()).collect();
    (!ids.is_empty()).then(|| ids.into_iter().collect::<Vec<_>>().join(", "))
}

/// `start` and `stop`.
pub(super) fn start_or_stop(session: &mut Session, names: &[String]) -> bool {
    on_copy(session, names) && check_effect(session, names)
}

/// `move`, `ban`, `promote` and `demote`.
pub(super) fn move_or_promote(session: &mut Session, arguments: &[String]) -> bool {
    on_cib(session, arguments) && check_effect(session, &arguments[..1])
}

/// Warns if a change of the running cluster has no effect yet, and fails if another setting overrules it.
fn check_effect(session: &mut Session, names: &[String]) -> bool {
    if session.store.source().node().is_none() || session.has_changes() {
        return true;
    }
    let Some(all) = read(session, names) else { return false };
    if let Some(ids) = listed(&all, |one| !one.managed) {
        session.warn(&format!("{ids}: unmanaged or in maintenance, so the change takes effect only when that ends"));
    }
    let verb = session.command;
    let is_overruled = |one: &Instance| verb == if one.disabled { "start" } else { "stop" };
    let Some(ids) = listed(&all, is_overruled) else { return true };
    let text = format!("the target-role of {ids} overrules this: `crm --force resource {verb}` removes it");
    // A group runs as long as its first member does.
    if all.iter().any(|one| one.first && is_overruled(one)) {
        return session.fail(&text);
    }
    session.warn(&text);
    true
}

/// Stops resources and starts them. Succeeds only if they have stopped and run again.
pub(super) fn restart(session: &mut Session, names: &[String]) -> bool {
    if session.store.live().is_none() {
        return no_cluster(session, names);
    } else if session.store.shadow().is_some() || session.has_changes() {
        return session.fail("this works on the live CIB: commit or discard your changes first");
    }
    let Some(before) = read(session, names) else { return false };
    let none_ran = !before.iter().any(|one| one.active);
    let can_restart = before.iter().any(|one| one.managed && (one.active || none_ran));
    if let Some(ids) = listed(&before, |_| !can_restart) {
        return session.fail(&format!("cannot restart {ids}: unmanaged or in maintenance"));
    }
    let Some(stopped) = order(session, "stop", names) else { return false };
    let Some(after) = order(session, "start", names) else { return false };
    if let Some(ids) = listed(&stopped, |one| one.active) {
        return session.fail(&format!("{ids} did not stop, and was not restarted: see `crm status`"));
    }
    let running =
        |all: &[Instance], id: &str| all.iter().filter(|one| one.id == id && one.active && !one.failed).count();
    let none_runs = !after.iter().any(|one| one.active && !one.failed);
    match listed(&after, |one| none_runs || running(&after, &one.id) < running(&before, &one.id)) {
        Some(ids) => session.fail(&format!("{ids} did not start: see `crm resource why`")),
        None => true,
    }
}

/// Requests a stop or start, and returns the state once the cluster is idle.
fn order(session: &mut Session, verb: &str, names: &[String]) -> Option<Vec<Instance>> {
    if !run_on_copy(session, verb, names) {
        return None;
    }
    session.inform(&format!("ordering {} to {verb}", names.join(", ")));
    if wait(session) { read(session, names) } else { None }
}
