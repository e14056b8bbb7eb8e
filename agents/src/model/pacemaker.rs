//! The agents of provider `pacemaker` [RA-11].

use super::behaviour::{Behaviour, usual_duration};
use super::context::{Context, because, exit};
use super::state::Role;
use crate::standard::Exit;
use core::time::Duration;

/// Its state is whether a file exists [RA-11.1].
pub(super) struct Dummy;

impl Dummy {
    fn state_file(context: &Context<'_>) -> String {
        context
            .param("state")
            .map_or_else(|| format!("/var/run/Dummy-{}.state", context.instance_name()), str::to_owned)
    }

    fn sleeps(context: &Context<'_>) -> Duration {
        Duration::from_secs(context.number("op_sleep", 0).clamp(0, 86_400).unsigned_abs())
    }

    fn check(context: &Context<'_>, file: &str) -> Exit {
        let Some(content) = context.here().files.get(file) else { return exit(7) };
        match context.check_level() {
            20 if context.random.is_multiple_of(5) => because(1, "smoke detected near CPU fan"),
            30 => because(1, "hyperdrive quota reached"),
            40 => match content.trim().parse::<u8>() {
                Ok(speed) => because(
                    speed,
                    format!("CPU ejected. Observed leaving the Kronosnet galaxy at {speed} times the speed of light."),
                ),
                Err(_) => exit(0),
            },
            _ => exit(0),
        }
    }
}

impl Behaviour for Dummy {
    fn duration(&self, context: &Context<'_>) -> Duration {
        let checks =
            matches!(context.call.action.as_str(), "monitor" | "start" | "stop" | "migrate_to" | "migrate_from");
        let slow_check = context.call.action == "monitor"
            && context.check_level() == 10
            && context.has_file(&Self::state_file(context));
        let sleep = if checks { Self::sleeps(context) } else { Duration::ZERO };
        let check = if slow_check { Duration::from_secs(30) } else { Duration::ZERO };
        usual_duration(&context.call.action) + sleep + check
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        let file = Self::state_file(context);
        match context.call.action.as_str() {
            "start" | "migrate_from" | "reload-agent" => {
                if !context.has_file(&file) {
                    context.write(&file, "");
                }
                exit(u8::from(context.param("fail_start_on") == Some(context.node)))
            }
            "stop" | "migrate_to" => {
                context.remove_file(&file);
                exit(0)
            }
            "monitor" => Self::check(context, &file),
            "reload" | "meta-data" => exit(0),
            "validate-all" => {
                let bad = context.param("op_sleep").is_some_and(|v| !v.bytes().any(|b| b.is_ascii_digit()));
                exit(if bad { 6 } else { 0 })
            }
            _ => exit(3),
        }
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        context.has_file(&Self::state_file(context)).then_some(Role::Started)
    }
}

/// Its state is a file that names its role [RA-11.2].
pub(super) struct Stateful;

impl Stateful {
    fn state_file(context: &Context<'_>) -> String {
        context
            .param("state")
            .map_or_else(|| format!("/var/run/Stateful-{}.state", context.instance_name()), str::to_owned)
    }

    fn take(context: &mut Context<'_>, file: &str, promoted: bool) -> Exit {
        context.write(file, if promoted { "Promoted" } else { "Unpromoted" });
        context.score(Some(if promoted { 10 } else { 5 }));
        exit(0)
    }

    fn monitor(context: &mut Context<'_>, file: &str) -> Exit {
        if let Some(code) = context.here().files.get(&format!("{file}.rc")) {
            let code = code.trim().parse().unwrap_or(1);
            return because(code, format!("{code} GB redirected to /dev/null"));
        }
        let probe = context.call.interval_ms == 0;
        match context.here().files.get(file).map(String::as_str) {
            None => exit(7),
            Some("Promoted") => {
                if probe {
                    context.score(Some(10));
                }
                exit(8)
            }
            Some("Unpromoted") => {
                if probe {
                    context.score(Some(5));
                }
                exit(0)
            }
            Some(_) => exit(1),
        }
    }
}

impl Behaviour for Stateful {
    fn duration(&self, context: &Context<'_>) -> Duration {
        let delay =
            if context.call.action == "notify" { context.number("notify_delay", 0).clamp(0, 86_400) } else { 0 };
        usual_duration(&context.call.action) + Duration::from_secs(delay.unsigned_abs())
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        let file = Self::state_file(context);
        let role = self.role(context);
        match (context.call.action.as_str(), role) {
            ("start", Some(Role::Promoted)) => exit(8),
            ("start", _) => Self::take(context, &file, false),
            ("promote" | "demote", None) => exit(7),
            ("promote", _) => Self::take(context, &file, true),
            ("demote", _) => Self::take(context, &file, false),
            ("stop", _) => {
                context.score(None);
                if role == Some(Role::Promoted) {
                    return exit(8);
                }
                context.remove_file(&file);
                exit(0)
            }
            ("monitor", _) => Self::monitor(context, &file),
            ("notify" | "reload-agent" | "validate-all" | "meta-data", _) => exit(0),
            _ => exit(3),
        }
    }

    fn crash(&self, context: &mut Context<'_>) {
        let file = Self::state_file(context);
        context.remove_file(&file);
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        match context.here().files.get(&Self::state_file(context))?.as_str() {
            "Promoted" => Some(Role::Promoted),
            _ => Some(Role::Started),
        }
    }
}
