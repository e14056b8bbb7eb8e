//! Plain services: init scripts, units, and OCF agents without a model of their own.

use super::behaviour::Behaviour;
use super::context::{Context, exit};
use super::state::Role;
use crate::standard::{Answer, Exit, ExitStatus, Standard};

fn key(context: &Context<'_>) -> String {
    format!("/run/resource-agents/{}", context.call.resource)
}

/// An OCF agent that is not modelled: a pseudo resource with two roles.
pub(super) struct Generic;

impl Behaviour for Generic {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let file = key(context);
        let role = self.role(context);
        match (context.call.action.as_str(), role) {
            ("start" | "migrate_from", None) => context.write(&file, "started"),
            ("stop" | "migrate_to", _) => context.remove_file(&file),
            ("monitor", None) | ("promote" | "demote", None) => return exit(7),
            ("monitor", Some(Role::Promoted)) => return exit(8),
            ("promote", _) => context.write(&file, "promoted"),
            ("demote", _) => context.write(&file, "started"),
            _ => {}
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        match context.here().files.get(&key(context))?.as_str() {
            "promoted" => Some(Role::Promoted),
            _ => Some(Role::Started),
        }
    }
}

/// An init script or a unit: running or stopped, by its own name, whatever the resource is called [RA-4], [RA-5].
pub(super) struct Unit;

impl Unit {
    fn unit(context: &Context<'_>) -> String {
        format!("service:{}", context.call.agent.type_name)
    }
}

impl Behaviour for Unit {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let unit = Self::unit(context);
        let running = context.here().objects.contains_key(&unit);
        let systemd = context.call.agent.standard == Standard::Systemd;
        match context.call.action.as_str() {
            "start" | "restart" => {
                context.here_mut().objects.insert(unit, String::new());
            }
            "stop" => {
                context.here_mut().objects.remove(&unit);
            }
            "monitor" | "status" if systemd && !running => {
                return Exit::Answered(Answer::done(ExitStatus::NOT_RUNNING).because("inactive"));
            }
            "monitor" | "status" if !running => return exit(3),
            _ => {}
        }
        if systemd { Exit::Answered(Answer::done(ExitStatus::OK)) } else { exit(0) }
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        context.here().objects.contains_key(&Self::unit(context)).then_some(Role::Started)
    }
}
