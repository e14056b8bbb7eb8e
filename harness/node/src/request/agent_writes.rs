//! Which writes of resource agents to the configuration are accepted without quorum ([CB-14.10]).

use crate::context::Context;
use cib_core::cib::Request;
use cib_core::replica::Tentative;
use policy_core::coordinator::controller::ControllerOptions;

/// The client name of `crm_attribute` when a resource agent runs it for a permanent node attribute.
pub const AGENT: &str = "crm_attribute/agent";
/// The client name of an agent in the monitor of a promoted instance, or if the role is unknown.
pub const PROMOTED_AGENT: &str = "crm_attribute/promoted";

/// Whether a request may be accepted without quorum. Gives an agent's request the tool's usual name.
pub(crate) fn admit_agent(cx: &Context<'_>, request: &mut Request) -> bool {
    let policy = || ControllerOptions::value(cx.cib(), cx.calendar().as_secs(), "no-quorum-policy");
    let admitted = match request.client.as_deref() {
        Some(AGENT) => true,
        // A primary that has marked its standby as outdated continues alone. Only `freeze` allows that.
        Some(PROMOTED_AGENT) => policy().eq_ignore_ascii_case("freeze"),
        _ => return false,
    };
    request.client = Some("crm_attribute".to_owned());
    admitted
}

/// What to tell the administrator about such a write that has lost against another.
pub(crate) fn describe_superseded(cx: &Context<'_>, Tentative { node, name, .. }: Tentative) -> String {
    let node = node.parse().map_or(node, |id| cx.name_of(id));
    format!(
        "an agent changed the attribute {name} of {node} without quorum. That change is dropped, \
             because another one conflicts with it. Check the present value"
    )
}
