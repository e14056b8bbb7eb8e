//! Servers with a process and a configuration: apache, nginx, ldirectord, containers, virtual machines [RA-12.5],
//! [RA-12.6], [RA-12.9], [RA-12.11], [RA-12.12].

use super::behaviour::{Behaviour, usual_duration};
use super::context::{Context, because, exit};
use super::heartbeat::{has, put, started, take};
use super::state::Role;
use crate::standard::Exit;
use core::time::Duration;

/// A server of one process.
pub(super) struct Server;

impl Server {
    fn object(context: &Context<'_>) -> String {
        format!("process:{}", context.call.resource)
    }
}

impl Behaviour for Server {
    fn duration(&self, context: &Context<'_>) -> Duration {
        let slow = matches!(context.call.action.as_str(), "start" | "stop");
        if slow { Duration::from_millis(500) } else { usual_duration(&context.call.action) }
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        let action = context.call.action.as_str();
        if action == "meta-data" {
            return exit(0);
        }
        let object = Self::object(context);
        let running = has(context, &object);
        match action {
            "start" => put(context, &object, ""),
            "stop" => take(context, &object),
            "reload" if !running => put(context, &object, ""),
            "monitor" | "status" if !running => return exit(7),
            "monitor" if has(context, &format!("sick:{}", context.call.resource)) => {
                return because(1, "Failed to access httpd status page.");
            }
            "monitor" | "status" | "reload" | "validate-all" => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &Self::object(context)))
    }
}

/// `VirtualDomain`: a machine that may run on one node only.
pub(super) struct Domain;

impl Domain {
    /// The file's stem stands for the `<name>` inside it.
    fn name(context: &Context<'_>) -> Option<String> {
        let file = context.param("config")?.rsplit('/').next()?;
        Some(file.strip_suffix(".xml").unwrap_or(file).to_owned())
    }
}

impl Behaviour for Domain {
    fn duration(&self, context: &Context<'_>) -> Duration {
        Duration::from_millis(match context.call.action.as_str() {
            "start" => 2000,
            "stop" => 5000,
            "migrate_to" => 3000,
            _ => 50,
        })
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.call.action == "meta-data" {
            return exit(0);
        }
        let Some(name) = Self::name(context) else { return because(6, "config: required parameter not set") };
        let running = context.here().domains.contains(&name);
        match context.call.action.as_str() {
            "start" => {
                context.here_mut().domains.insert(name);
            }
            "stop" => {
                context.here_mut().domains.remove(&name);
            }
            "monitor" | "status" if !running => return exit(7),
            "migrate_to" => {
                if !running {
                    return because(1, format!("{name}: migrate_to: Not active locally!"));
                }
                let Some(target) = context.call.meta("migrate_target").map(str::to_owned) else { return exit(1) };
                if !context.state.is_up(&target) || context.state.is_cut(context.node, &target) {
                    return because(1, format!("{name}: live migration to {target} failed: 1"));
                }
                context.here_mut().domains.remove(&name);
                context.state.node_mut(&target).domains.insert(name);
                // The machine runs there from now on. `migrate_from` only checks that.
                context.state.observe(&target, context.call, Some(Role::Started));
            }
            "migrate_from" if !running => return exit(1),
            "monitor" | "status" | "migrate_from" | "validate-all" => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(Self::name(context).is_some_and(|name| context.here().domains.contains(&name)))
    }
}

/// `docker` and `podman`: a container by its name.
pub(super) struct Container;

impl Container {
    fn object(context: &Context<'_>) -> String {
        let name = context.param("name").map_or_else(|| context.call.resource.replace(':', "-"), str::to_owned);
        format!("container:{name}")
    }
}

impl Behaviour for Container {
    fn duration(&self, context: &Context<'_>) -> Duration {
        if context.call.action == "start" { Duration::from_secs(1) } else { usual_duration(&context.call.action) }
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        let action = context.call.action.as_str();
        if context.param("image").is_none() && matches!(action, "start" | "validate-all") {
            return exit(6);
        }
        let object = Self::object(context);
        match action {
            "start" => put(context, &object, ""),
            "stop" => take(context, &object),
            "monitor" | "status" if !has(context, &object) => return exit(7),
            "monitor" | "status" | "validate-all" | "meta-data" => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &Self::object(context)))
    }
}
