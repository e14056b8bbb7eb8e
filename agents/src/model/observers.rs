//! Agents that watch something and publish it as a node attribute [RA-11.3] to [RA-11.9], `ethmonitor`.

use super::behaviour::Behaviour;
use super::context::{Context, Effect, because, exit};
use super::heartbeat::{has, put, started, take};
use super::state::Role;
use crate::standard::{Exit, parse_interval_ms};
use core::time::Duration;

fn dampen(context: &Context<'_>, name: &str, default: &str) -> Option<u64> {
    parse_interval_ms(context.param(name).unwrap_or(default))
}

fn object(context: &Context<'_>) -> String {
    format!("{}:{}", context.call.agent.type_name, context.call.resource)
}

/// What an observer publishes, and its exit; called when it is (or becomes) active.
type Update = fn(&mut Context<'_>) -> Exit;

/// A monitoring agent: it has a state file, and publishes an attribute on each monitor.
pub(super) struct Observer {
    pub(super) update: Update,
    /// The attribute that stop deletes.
    pub(super) deletes: Option<fn(&Context<'_>) -> String>,
    /// Parameters of which at least one is required.
    pub(super) needs: &'static [&'static str],
}

impl Behaviour for Observer {
    fn duration(&self, context: &Context<'_>) -> Duration {
        // It waits for hosts that do not answer.
        let silent = context.call.agent.type_name == "ping" && answering(context) < hosts(context).count();
        let wait = if silent { context.number("attempts", 3) * context.number("timeout", 2) } else { 0 };
        Duration::from_millis(30) + Duration::from_secs(wait.clamp(0, 3600).unsigned_abs())
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        let object = object(context);
        let action = context.call.action.as_str();
        let lacks = !self.needs.is_empty() && self.needs.iter().all(|name| context.param(name).is_none());
        if lacks && matches!(action, "start" | "validate-all") {
            return exit(6);
        }
        match action {
            "start" => {
                put(context, &object, "");
                (self.update)(context)
            }
            "stop" => {
                take(context, &object);
                if let Some(name) = self.deletes {
                    let name = name(context);
                    context.publish(&name, None, None);
                }
                exit(0)
            }
            "monitor" | "status" if !has(context, &object) => exit(7),
            "monitor" | "status" => (self.update)(context),
            "reload-agent" | "reload" | "validate-all" | "meta-data" => exit(0),
            _ => exit(3),
        }
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &object(context)))
    }
}

fn hosts<'a>(context: &Context<'a>) -> impl Iterator<Item = &'a str> {
    context.param("host_list").unwrap_or_default().split_whitespace()
}

fn answering(context: &Context<'_>) -> usize {
    if has(context, "isolated") { 0 } else { hosts(context).count() }
}

pub(super) fn ping_name(context: &Context<'_>) -> String {
    context.param("name").unwrap_or("pingd").to_owned()
}

/// The number of hosts that answer, times a factor.
pub(super) fn ping(context: &mut Context<'_>) -> Exit {
    let active = i64::try_from(answering(context)).unwrap_or(i64::MAX);
    let score = active.saturating_mul(context.number("multiplier", 1));
    let (name, dampen) = (ping_name(context), dampen(context, "dampen", "5s"));
    context.publish(&name, Some(score.to_string()), dampen);
    let low = context.param("failure_score").and_then(|v| v.parse::<i64>().ok()).is_some_and(|least| score < least);
    exit(u8::from(low))
}

pub(super) fn ethmonitor_name(context: &Context<'_>) -> String {
    let default = || format!("ethmonitor-{}", context.param("interface").unwrap_or_default());
    context.param("name").map_or_else(default, str::to_owned)
}

/// Publishes whether an interface carries packets.
pub(super) fn ethmonitor(context: &mut Context<'_>) -> Exit {
    let up =
        !has(context, &format!("down:{}", context.param("interface").unwrap_or_default())) && !has(context, "isolated");
    let value = if up { context.number("multiplier", 1) } else { 0 };
    let name = ethmonitor_name(context);
    context.publish(&name, Some(value.to_string()), None);
    exit(0)
}

pub(super) fn ifspeed_name(context: &Context<'_>) -> String {
    context.param("name").unwrap_or("ifspeed").to_owned()
}

/// Publishes the speed of an interface.
pub(super) fn ifspeed(context: &mut Context<'_>) -> Exit {
    let up = !has(context, &format!("down:{}", context.param("iface").unwrap_or_default()));
    let speed = if up { 1000 * context.number("weight_base", 1000) / 1000 } else { 0 };
    let (name, dampen) = (ifspeed_name(context), dampen(context, "dampen", "5"));
    context.publish(&name, Some(speed.to_string()), dampen);
    exit(0)
}

/// Facts about the node, the same for all simulated ones.
pub(super) fn sysinfo(context: &mut Context<'_>) -> Exit {
    let delay = dampen(context, "delay", "0s");
    let free = 10;
    for (name, value) in [
        ("arch", "x86_64".to_owned()),
        ("os", "Linux-6.1".to_owned()),
        ("cpu_cores", "4".to_owned()),
        ("cpu_load", "0.10".to_owned()),
        ("ram_total", "4000".to_owned()),
        ("ram_free", "2000".to_owned()),
        ("free_swap", "1000".to_owned()),
        ("root_free", free.to_string()),
    ] {
        context.publish(name, Some(value), delay);
    }
    let full = context.param("min_disk_free").and_then(|v| v.trim_end_matches(char::is_alphabetic).parse().ok());
    let health = if full.is_some_and(|least: i64| free <= least) { "red" } else { "green" };
    context.publish("#health_disk", Some(health.to_owned()), delay);
    exit(0)
}

fn limits(context: &Context<'_>, red: i64, yellow: i64) -> Option<(i64, i64)> {
    let limits = (context.number("red_limit", red), context.number("yellow_limit", yellow));
    ((0..=100).contains(&limits.0) && (0..=100).contains(&limits.1)).then_some(limits)
}

fn health(context: &mut Context<'_>, name: &str, colour: &str) -> Exit {
    let dampen = dampen(context, "dampening", "30s");
    context.publish(name, Some(colour.to_owned()), dampen);
    exit(0)
}

/// Idle processors.
pub(super) fn health_cpu(context: &mut Context<'_>) -> Exit {
    let Some((red, yellow)) = limits(context, 10, 50) else { return exit(6) };
    let idle = 90;
    health(
        context,
        "#health-cpu",
        if idle < red {
            "red"
        } else if idle < yellow {
            "yellow"
        } else {
            "green"
        },
    )
}

/// Time lost in waiting for disks.
pub(super) fn health_iowait(context: &mut Context<'_>) -> Exit {
    let Some((red, yellow)) = limits(context, 15, 10) else { return exit(6) };
    let wait = 1;
    health(
        context,
        "#health-iowait",
        if wait > red {
            "red"
        } else if wait > yellow {
            "yellow"
        } else {
            "green"
        },
    )
}

pub(super) fn smart_name(_: &Context<'_>) -> String {
    "#health-smart".to_owned()
}

/// The health that drives report; here, their temperature.
pub(super) fn health_smart(context: &mut Context<'_>) -> Exit {
    let (lower, upper) = (context.number("temp_lower_limit", 0), context.number("temp_upper_limit", 60));
    let (near, hot) = (context.number("temp_warning", 5), 35);
    let colour = if !(lower..=upper).contains(&hot) {
        "red"
    } else if hot < lower + near || hot > upper - near {
        "yellow"
    } else {
        "green"
    };
    health(context, "#health-smart", colour)
}

/// A monitoring daemon; nothing is published.
pub(super) fn cluster_mon(context: &mut Context<'_>) -> Exit {
    exit(if context.number("update", 15) > 0 { 0 } else { 2 })
}

pub(super) fn drbd_attr_name(context: &Context<'_>) -> String {
    format!("drbd-promotion-score-{}", context.param("drbd_resource").unwrap_or_default())
}

/// Publishes a promotion score without being promotable.
pub(super) fn drbd_attr(context: &mut Context<'_>) -> Exit {
    let resource = context.param("drbd_resource").unwrap_or_default();
    let score = super::drbd::score_of(context, resource, [0, 10, 1000, 10000]);
    let name = drbd_attr_name(context);
    context.publish(&name, score.map(|s| s.to_string()), None);
    exit(0)
}

/// `attribute`: a node attribute that follows the resource.
pub(super) struct Attribute;

impl Attribute {
    fn name(context: &Context<'_>) -> String {
        context.param("name").map_or_else(|| format!("opa-{}", context.call.resource), str::to_owned)
    }

    fn set(context: &mut Context<'_>, active: bool) {
        let name = Self::name(context);
        let value = if active {
            context.param("active_value").unwrap_or("1")
        } else {
            context.param("inactive_value").unwrap_or("0")
        };
        let object = object(context);
        if active {
            put(context, &object, "");
        } else {
            take(context, &object);
        }
        context.publish(&name, Some(value.to_owned()), None);
    }

    fn monitor(context: &Context<'_>) -> Exit {
        let name = Self::name(context);
        let value = context.state.attribute(context.node, &name).unwrap_or_default();
        let active = context.param("active_value").unwrap_or("1");
        let inactive = context.param("inactive_value").unwrap_or("0");
        let expected = if has(context, &object(context)) { active } else { inactive };
        match (has(context, &object(context)), value == expected || (expected == inactive && value.is_empty())) {
            (true, true) => exit(0),
            (false, true) => exit(7),
            _ => because(1, format!("Node attribute {name}='{value}' differs from expected value '{expected}'")),
        }
    }
}

impl Behaviour for Attribute {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        match context.call.action.as_str() {
            "start" | "migrate_from" | "reload" => Self::set(context, true),
            "stop" | "migrate_to" => Self::set(context, false),
            "monitor" | "status" => return Self::monitor(context),
            "validate-all" => {
                let equal =
                    context.param("active_value").unwrap_or("1") == context.param("inactive_value").unwrap_or("0");
                return exit(if equal { 6 } else { 0 });
            }
            "meta-data" => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &object(context)))
    }
}

/// `controld`: the lock manager, which cannot be stopped while locks are held without fencing the node.
pub(super) struct Controld;

impl Behaviour for Controld {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let action = context.call.action.as_str();
        let unique = context.call.meta("globally_unique") == Some("true");
        if unique && matches!(action, "start" | "monitor" | "validate-all") {
            return exit(6);
        }
        let running = has(context, "process:dlm_controld");
        match action {
            "start" => put(context, "process:dlm_controld", ""),
            "stop" => take(context, "process:dlm_controld"),
            "monitor" | "status" if !running && has(context, "lockspaces") => {
                let node = context.node.to_owned();
                context.effects.push(Effect::Fence { node });
                return exit(1);
            }
            "monitor" | "status" => return exit(if running { 0 } else { 7 }),
            "validate-all" | "meta-data" => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, "process:dlm_controld"))
    }
}

/// `remote`: the controller itself does its work; as an agent it does nothing.
pub(super) struct Remote;

impl Behaviour for Remote {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        exit(u8::from(context.call.action != "meta-data"))
    }

    fn role(&self, _: &Context<'_>) -> Option<Role> {
        None
    }
}
