//! Recognises the writes of resource agents to the configuration, and which of them are accepted without quorum
//! ([CB-14.10]).

use crate::context::Context;
use cib_core::cib::Request;
use cib_core::replica::Tentative;
use policy_core::coordinator::controller::ControllerOptions;

/// The client name of `crm_attribute` when a resource agent runs it.
pub const AGENT: &str = "crm_attribute/agent";
/// The same for a permanent node attribute in the monitor of a promoted instance, or if the role is unknown.
pub const PROMOTED_AGENT: &str = "crm_attribute/promoted";
/// How the client name of any tool ends when an agent runs it.
#[doc(hidden)]
pub const SUFFIX: &str = "/agent";

/// An agent as the author of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Agent {
    pub(crate) may_lack_quorum: bool,
}

/// Whether an agent has made a request. Gives that the tool's usual name.
pub(crate) fn admit_agent(cx: &Context<'_>, request: &mut Request) -> Option<Agent> {
    let policy = || ControllerOptions::value(cx.cib(), cx.calendar().as_secs(), "no-quorum-policy");
    let (tool, may_lack_quorum) = match request.client.as_deref()? {
        // A primary that has marked its standby as outdated continues alone. Only `freeze` allows that.
        PROMOTED_AGENT => ("crm_attribute", policy().eq_ignore_ascii_case("freeze")),
        client => (client.strip_suffix(SUFFIX).filter(|tool| *tool != super::OWN_CLIENT)?, client == AGENT),
    };
    request.client = Some(tool.to_owned());
    Some(Agent { may_lack_quorum })
}

/// What to tell the administrator about such a write that has lost against another.
pub(crate) fn describe_superseded(cx: &Context<'_>, Tentative { node, name, .. }: Tentative) -> String {
    let what = match node.parse() {
        _ if node.is_empty() => format!("the property {name}"),
        Ok(id) => format!("the attribute {name} of {}", cx.name_of(id)),
        Err(_) => format!("the attribute {name} of {node}"),
    };
    format!(
        "an agent changed {what} while other nodes were absent. That change is dropped, because another one conflicts \
         with it. Check the present value"
    )
}
