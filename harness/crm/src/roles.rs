//! Commands that ask the cluster to start, stop or move resources, and say so if it will not [SH-12.2].

use super::error::{Result, fail};
use super::live::{require_node, wait};
use super::session::Session;
use super::verbs::{on_cib, on_copy, run_on_copy};
use harness_client::{Instance, instances};
use std::collections::BTreeSet;

/// The instances of these resources in the running cluster.
fn read(session: &mut Session, names: &[String]) -> Result<Vec<Instance>> {
    Ok(instances(&session.store.read_live()?, names))
}

/// The ids of the instances that are `wanted`, for a message; `None` if there are none.
fn listed(all: &[Instance], wanted: impl Fn(&Instance) -> bool) -> Option<String> {
    let ids: BTreeSet<&str> = all.iter().filter(|one| wanted(one)).map(|one| one.id.as_str()).collect();
    (!ids.is_empty()).then(|| ids.into_iter().collect::<Vec<_>>().join(", "))
}

/// `start` and `stop`.
pub(super) fn start_or_stop(session: &mut Session, names: &[String]) -> Result {
    on_copy(session, names)?;
    check_effect(session, names)
}

/// `move`, `ban`, `promote` and `demote`.
pub(super) fn move_or_promote(session: &mut Session, arguments: &[String]) -> Result {
    on_cib(session, arguments)?;
    check_effect(session, &arguments[..1])
}

/// Warns if a change of the running cluster has no effect yet, and fails if another setting overrules it.
fn check_effect(session: &mut Session, names: &[String]) -> Result {
    if session.store.source().node().is_none() || session.has_changes() {
        return Ok(());
    }
    let all = read(session, names)?;
    if let Some(ids) = listed(&all, |one| !one.managed) {
        session.warn(&format!("{ids}: unmanaged or in maintenance, so the change takes effect only when that ends"));
    }
    let verb = session.command;
    let is_overruled = |one: &Instance| verb == if one.disabled { "start" } else { "stop" };
    let Some(ids) = listed(&all, is_overruled) else { return Ok(()) };
    let text = format!("the target-role of {ids} overrules this: `crm --force resource {verb}` removes it");
    // A group runs as long as its first member does.
    if all.iter().any(|one| one.first && is_overruled(one)) {
        return fail(text);
    }
    session.warn(&text);
    Ok(())
}

/// Stops resources and starts them. Succeeds only if they have stopped and run again.
pub(super) fn restart(session: &mut Session, names: &[String]) -> Result {
    require_node(session)?;
    if session.store.shadow().is_some() || session.has_changes() {
        return fail("this works on the live CIB: commit or discard your changes first");
    }
    let before = read(session, names)?;
    let none_ran = !before.iter().any(|one| one.active);
    let can_restart = before.iter().any(|one| one.managed && (one.active || none_ran));
    if let Some(ids) = listed(&before, |_| !can_restart) {
        return fail(format!("cannot restart {ids}: unmanaged or in maintenance"));
    }
    let stopped = order(session, "stop", names)?;
    let after = order(session, "start", names)?;
    if let Some(ids) = listed(&stopped, |one| one.active) {
        return fail(format!("{ids} did not stop, and was not restarted: see `crm status`"));
    }
    let running =
        |all: &[Instance], id: &str| all.iter().filter(|one| one.id == id && one.active && !one.failed).count();
    let none_runs = !after.iter().any(|one| one.active && !one.failed);
    match listed(&after, |one| none_runs || running(&after, &one.id) < running(&before, &one.id)) {
        Some(ids) => fail(format!("{ids} did not start: see `crm resource why`")),
        None => Ok(()),
    }
}

/// Requests a stop or start, and returns the state once the cluster is idle.
fn order(session: &mut Session, verb: &str, names: &[String]) -> Result<Vec<Instance>> {
    run_on_copy(session, verb, names)?;
    session.inform(&format!("ordering {} to {verb}", names.join(", ")));
    wait(session)?;
    read(session, names)
}
