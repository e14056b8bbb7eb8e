//! Agents that work whatever their parameters are, for configurations that were not written for the simulator.

use super::behaviour::Behaviour;
use super::context::Context;
use super::state::Role;
use super::{catalogue, fence, service};
use crate::standard::{AgentName, Exit, Standard};
use core::time::Duration;

/// How long a power switch takes to obey. A command that is this close to its end outlives the node that gave it.
pub(super) const SWITCHING_TIME: Duration = Duration::from_secs(2);

/// Agents keep their own model if they publish a node attribute, or cannot fence every kind of lost node.
pub(super) fn of(agent: &AgentName) -> &'static dyn Behaviour {
    match (&agent.standard, agent.type_name.as_str()) {
        (Standard::Ocf, "ping" | "pingd" | "ethmonitor" | "ifspeed" | "attribute")
        | (Standard::Stonith, "ssh" | "external/ssh" | "suicide" | "meatware" | "fence_kdump" | "fence_watchdog") => {
            catalogue::of(agent)
        }
        (Standard::Ocf, _) => &Service,
        (Standard::Stonith, _) => &fence::Power,
        _ => &service::Unit,
    }
}

/// A service of which every running instance can be promoted. The promoted one has the higher score.
struct Service;

impl Behaviour for Service {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let exit = service::Generic.act(context);
        let is_promotable = context.call.meta("promoted_max").or(context.call.meta("master_max")).is_some();
        let changes = matches!(context.call.action.as_str(), "start" | "stop" | "promote" | "demote");
        let role = self.role(context);
        if is_promotable && (changes || (context.call.action == "monitor" && role.is_some())) {
            context.score(role.map(|role| if role == Role::Promoted { 10 } else { 5 }));
        }
        exit
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        service::Generic.role(context)
    }
}
