//! Moving and banning [SH-12.4].

use super::attributes::find;
use super::nodes::node_name;
use super::{CommandContext, Outcome};
use crate::cib::moves::{self, MoveRequest, NoSourceNode};
use crate::crmsh::running::Running;
use crate::quoting::crm_command;
use crate::rules::{DateTime, IsoDuration};
use crate::xml::Document;

/// `move` and `ban`: `RESOURCE [NODE] [LIFETIME] [force]`.
pub(super) fn constrain(cib: &mut Document, arguments: &[&str], context: &CommandContext<'_>, ban: bool) -> Outcome {
    let mut outcome = Outcome::default();
    let verb = if ban { "ban" } else { "move" };
    let fail = |outcome: Outcome, text: String| outcome.error(format!("resource.{verb}: {text}"));
    let usage = || format!("usage: {verb} <rsc> [<node>] [<lifetime>] [force]");
    let Some((&id, rest)) = arguments.split_first() else { return fail(outcome, usage()) };
    let (force, rest) = match rest {
        [rest @ .., "force"] => (true, rest),
        rest => (context.force, rest),
    };
    let end = |text: &str| lifetime_end(text, context.now).map_err(|error| error.to_string());
    let known = rest.first().and_then(|node| node_name(cib, node)).map(str::to_owned);
    let (target, end) = match *rest {
        [] => (None, Ok(None)),
        [_] if known.is_some() => (known.as_deref(), Ok(None)),
        // An argument that is not a time was meant as a node.
        [one] => {
            (None, end(one).map_err(|text| if one.starts_with('P') { text } else { format!("Not our node: {one}") }))
        }
        [_, lifetime] if known.is_some() => (known.as_deref(), end(lifetime)),
        [node, _] => return fail(outcome, format!("Not our node: {node}")),
        _ => return fail(outcome, usage()),
    };
    let end = match end {
        Ok(end) => end.map(|end| end.to_string()),
        Err(text) => return fail(outcome, text),
    };
    if !ban && target.is_none() && !force {
        return fail(outcome, "No target node: Move requires either a target node or 'force'".to_owned());
    }
    if find(cib, id).is_none_or(|node| cib.name(node) == "template") {
        return outcome.no_resource(id);
    }
    let banned = match (target, current_node(cib, id)) {
        (Some(node), _) if ban => Some(node.to_owned()),
        (Some(node), present) => present.ok().filter(|present| force && present != node),
        (None, Ok(present)) => Some(present),
        (None, Err(error)) => return outcome.tool_error(format!("crm_resource: {error}")),
    };
    if let Some(node) = target.filter(|_| !ban) {
        MoveRequest::prefer(id, node).until(end.as_deref()).give(cib);
    }
    if let Some(node) = banned {
        MoveRequest::ban(id, &node).until(end.as_deref()).give(cib);
        outcome.answer(format!(
            "WARNING: Creating rsc_location constraint 'cli-ban-{id}-on-{node}' with a score of -INFINITY for resource \
             {id} on {node}.\n\tThis will prevent {id} from running on {node} until the constraint is removed using \
             the clear option or by editing the CIB with an appropriate tool\n\
             \tThis will be the case even if {node} is the last node in the cluster"
        ));
    }
    let what = if ban { "Ban" } else { "Move" };
    let place = target.map(|node| format!(" to {node}")).unwrap_or_default();
    outcome.inform(format!("{what} constraint created for {id}{place}"));
    outcome.inform(format!("Use `{}` to remove this constraint", crm_command(&["resource", "clear", id])));
    outcome.done()
}

/// Why a lifetime is refused.
#[derive(Debug, thiserror::Error)]
enum LifetimeError {
    #[error("{0}: cannot set a lifetime without the current time")]
    NoClock(String),
    #[error("Invalid lifetime: {0}")]
    Invalid(String),
}

/// When the constraint ends: never, or at a time.
fn lifetime_end(text: &str, now: Option<DateTime>) -> Result<Option<DateTime>, LifetimeError> {
    if matches!(text, "forever" | "reboot") {
        return Ok(None);
    }
    let now = now.ok_or_else(|| LifetimeError::NoClock(text.into()))?;
    let duration = IsoDuration::parse(text).map(|duration| duration.after(now));
    duration.or_else(|_| DateTime::parse(text, &now)).map(Some).map_err(|_| LifetimeError::Invalid(text.into()))
}

/// The node that a resource leaves when it is moved; for a clone, that of its promoted instance.
fn current_node(cib: &Document, id: &str) -> Result<String, NoSourceNode> {
    let places = Running::new(cib).places(id);
    let active: Vec<&String> = places.iter().map(|(node, _)| node).collect();
    let promoted: Vec<&String> = places.iter().filter(|(_, promoted)| *promoted).map(|(node, _)| node).collect();
    moves::source_node(id, &active, (!promoted.is_empty()).then_some(&promoted)).cloned()
}

/// `clear`: removes the constraints of `move` and `ban`.
pub(super) fn clear(cib: &mut Document, arguments: &[&str]) -> Outcome {
    let mut outcome = Outcome::default();
    let [id] = *arguments else { return outcome.error("resource.clear: Expected one resource".to_owned()) };
    let own = moves::to_clear(cib, id, None);
    if own.is_empty() && find(cib, id).is_none() {
        return outcome.no_resource(id);
    }
    outcome.inform(format!("Removed migration constraints for {id}"));
    if own.is_empty() {
        return outcome.done_already();
    }
    moves::remove(cib, &own);
    outcome.done()
}
