//! Which writes of resource agents to the configuration are accepted without quorum ([CB-14.10]).

use crate::Services;
use cib_core::cib::Request;
use cib_core::replica::Tentative;
use policy_core::coordinator::controller::ControllerOptions;
use std::time::Duration;

/// The client name of `crm_attribute` when a resource agent runs it for a permanent node attribute.
pub const AGENT: &str = "crm_attribute/agent";
/// The client name of an agent in the monitor of a promoted instance, or if the role is unknown.
pub const PROMOTED_AGENT: &str = "crm_attribute/promoted";

impl Services {
    /// Whether a request may be accepted without quorum. Gives an agent's request the tool's usual name.
    pub(crate) fn admit_agent(&self, now: Duration, request: &mut Request) -> bool {
        let policy = || ControllerOptions::value(self.cib(), (self.config.epoch + now).as_secs(), "no-quorum-policy");
        let admitted = match request.client.as_deref() {
            Some(AGENT) => true,
            // A primary that has marked its standby as outdated continues alone. Only `freeze` allows that.
            Some(PROMOTED_AGENT) => policy().eq_ignore_ascii_case("freeze"),
            _ => return false,
        };
        request.client = Some("crm_attribute".to_owned());
        admitted
    }

    pub(crate) fn warn_of_superseded(&mut self, Tentative { node, name, .. }: Tentative) {
        let node = node.parse().map_or(node, |id| self.name_of(id));
        self.call_attention(format!(
            "an agent changed the attribute {name} of {node} without quorum. That change is dropped, \
             because another one conflicts with it. Check the present value"
        ));
    }
}
