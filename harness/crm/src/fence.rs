//! `node fence` [SH-13].

use super::error::{Result, fail};
use super::live::{known_node, require_node, transient};
use super::session::Session;
use cib_core::cib::settings::cluster_value;
use cib_core::crmsh::Configuration;
use cib_core::quoting;
use cib_core::rules::parse_boolean;
use harness_client::clock::Timer;
use harness_client::{ClientError, NodeClient, fencing_history};
use harness_drive::cluster::{Answer, Request};
use policy_core::display::report::{Fencing, FencingState};
use std::time::Duration;

/// How long to wait for the result.
const TIMEOUT: Duration = Duration::from_secs(600);
/// A coordinator that stays idle, or does not retry, for this long is not going to fence.
const IDLE: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(250);

/// Fences a node, and waits for the result.
pub(super) fn fence(session: &mut Session, arguments: &[String]) -> Result {
    let live = &require_node(session)?;
    let target: &str = &known_node(session, &arguments[0])?;
    let cib = live.read()?;
    if cluster_value(&cib, "stonith-enabled").and_then(parse_boolean) == Some(false) {
        return fail("fencing is disabled (stonith-enabled=false)");
    }
    let question = format!(
        "Fencing {target} will shut down the node and migrate any resources that are running on it! \
         Do you want to fence {target}"
    );
    session.confirm(&question)?;
    // The scheduler reads `terminate` only of cluster nodes.
    if Configuration::new(&cib).has_remote_node(target) {
        let action =
            cluster_value(&cib, "stonith-action").filter(|action| *action != "reboot").map_or("reboot", |_| "off");
        return match live.ask(Request::Fence { target: target.to_owned(), action: action.to_owned() })? {
            Answer::Fenced { ok: true, .. } => Ok(()),
            _ => fail(format!("{target} was not fenced: see `stonith_admin --history {}`", quoting::shell(target))),
        };
    }
    let earlier = fencing_history(live, Some(target))?;
    transient(session, target, "terminate", Some("true".to_owned()))?;
    // A node cannot observe its own fencing.
    if live.name().is_none_or(|own| own == target) || is_fenced(live, target, &earlier)? {
        return Ok(());
    }
    fail(format!(
        "{target} was not fenced: see `crm status`. The request stays until it is, or until `{}`",
        quoting::crm_command(&["node", "status-attr", target, "delete", "terminate"])
    ))
}

/// Waits for a successful fencing that is not among the `earlier` ones, as long as the coordinator tries.
fn is_fenced(live: &NodeClient, target: &str, earlier: &[Fencing]) -> Result<bool, ClientError> {
    let is_new = |one: &Fencing| one.completed.is_none() || earlier.iter().all(|old| old.completed != one.completed);
    let (mut timer, mut last_busy) = (Timer::start(), Duration::ZERO);
    while timer.elapsed() < TIMEOUT.min(last_busy + IDLE) {
        let history = fencing_history(live, Some(target))?;
        let has = |state| history.iter().any(|one| one.state == state && one.action != "on" && is_new(one));
        if has(FencingState::Successful) {
            return Ok(true);
        } else if has(FencingState::Pending) || !(has(FencingState::Failed) || live.status()?.idle) {
            last_busy = timer.elapsed();
        }
        timer.sleep(POLL);
    }
    Ok(false)
}
