//! Small agents of the provider `heartbeat`: pseudo resources and single objects such as routes [RA-12.1].

use super::behaviour::{Behaviour, usual_duration};
use super::context::{Context, because, exit};
use super::state::Role;
use crate::standard::Exit;
use core::time::Duration;

/// Whether an object exists on a node.
pub(super) fn has(context: &Context<'_>, object: &str) -> bool {
    context.here().objects.contains_key(object)
}

/// Creates it.
pub(super) fn put(context: &mut Context<'_>, object: &str, value: &str) {
    context.here_mut().objects.insert(object.to_owned(), value.to_owned());
}

/// Removes it.
pub(super) fn take(context: &mut Context<'_>, object: &str) {
    context.here_mut().objects.remove(object);
}

/// Starts, stops or monitors an object; `None` for other actions.
pub(super) fn simple(context: &mut Context<'_>, object: &str) -> Option<Exit> {
    Some(match context.call.action.as_str() {
        "start" => {
            put(context, object, "");
            exit(0)
        }
        "stop" => {
            take(context, object);
            exit(0)
        }
        "monitor" => exit(if has(context, object) { 0 } else { 7 }),
        "validate-all" | "meta-data" => exit(0),
        _ => return None,
    })
}

pub(super) fn started(present: bool) -> Option<Role> {
    present.then_some(Role::Started)
}

/// `ocf:heartbeat:Dummy`.
pub(super) struct Dummy;

impl Dummy {
    fn file(context: &Context<'_>) -> String {
        let default = || format!("/run/resource-agents/Dummy-{}.state", context.call.resource);
        context.param("state").map_or_else(default, str::to_owned)
    }
}

impl Behaviour for Dummy {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let file = Self::file(context);
        match context.call.action.as_str() {
            "start" | "migrate_from" => context.write(&file, ""),
            "stop" | "migrate_to" => context.remove_file(&file),
            "monitor" if context.has_file(&file) => {}
            "monitor" if context.call.interval_ms > 0 => return because(7, "No process state file found"),
            "monitor" => return exit(7),
            "reload" | "validate-all" | "meta-data" => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(context.has_file(&Self::file(context)))
    }
}

/// `Delay`: waits for its configured time.
pub(super) struct Delay;

impl Delay {
    /// Each delay in milliseconds; `None` if one is no number.
    fn delays(context: &Context<'_>) -> Option<[u64; 3]> {
        let start = context.param("startdelay").unwrap_or("20");
        let stop = context.param("stopdelay").unwrap_or("30");
        let monitor = context.param("mondelay").unwrap_or("30");
        let mut delays = [0; 3];
        for (slot, text) in delays.iter_mut().zip([start, stop, monitor]) {
            let digits = text.bytes().all(|b| b.is_ascii_digit() || b == b'.');
            let seconds: f64 = text.parse().ok().filter(|_| digits)?;
            *slot = (seconds.min(1e9) * 1000.0) as u64;
        }
        Some(delays)
    }
}

impl Behaviour for Delay {
    fn duration(&self, context: &Context<'_>) -> Duration {
        let Some([start, stop, monitor]) = Self::delays(context) else { return usual_duration("monitor") };
        let there = has(context, &format!("Delay_{}", context.call.resource));
        Duration::from_millis(match context.call.action.as_str() {
            "start" if !there => start,
            "stop" if there => stop,
            "monitor" => monitor,
            _ => 20,
        })
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        let known = matches!(context.call.action.as_str(), "start" | "stop" | "monitor" | "validate-all");
        if known && Self::delays(context).is_none() {
            return because(2, "Some of the instance parameters are invalid");
        }
        let object = format!("Delay_{}", context.call.resource);
        simple(context, &object).unwrap_or_else(|| exit(2))
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &format!("Delay_{}", context.call.resource)))
    }
}

/// A pseudo resource with required parameters, and its exit codes when one is missing.
pub(super) struct Pseudo {
    pub(super) prefix: &'static str,
    pub(super) required: &'static [&'static str],
    pub(super) reason: &'static str,
    /// Without them: for probe, stop, and everything else.
    pub(super) missing: (u8, u8, u8),
}

impl Pseudo {
    fn object(&self, context: &Context<'_>) -> String {
        format!("{}_{}", self.prefix, context.call.resource)
    }
}

impl Behaviour for Pseudo {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.call.action == "meta-data" {
            return exit(0);
        }
        if let Some(missing) = self.required.iter().find(|name| context.param(name).is_none()) {
            let code = match context.call.action.as_str() {
                "stop" => self.missing.1,
                "monitor" if context.call.is_probe() => self.missing.0,
                "start" | "monitor" | "validate-all" => self.missing.2,
                _ => 3,
            };
            let reason = if self.reason.is_empty() {
                format!("{missing}: required parameter not set")
            } else {
                self.reason.to_owned()
            };
            return if code == 0 || code == 7 { exit(code) } else { because(code, reason) };
        }
        let object = self.object(context);
        simple(context, &object).unwrap_or_else(|| exit(3))
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &self.object(context)))
    }
}

/// `Xinetd`: a service that is enabled in the super server's configuration, on disk.
pub(super) struct Xinetd;

impl Xinetd {
    fn file(context: &Context<'_>) -> String {
        format!("/etc/xinetd.d/{}", context.param("service").unwrap_or_default())
    }
}

impl Behaviour for Xinetd {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.param("service").is_none() {
            return exit(if context.call.action == "start" { 6 } else { 7 });
        }
        let file = Self::file(context);
        let action = context.call.action.as_str();
        let disk = context.disk_mut();
        match action {
            "start" => {
                disk.insert(file, "no".to_owned());
                exit(0)
            }
            "stop" => {
                disk.insert(file, "yes".to_owned());
                exit(0)
            }
            "monitor" => exit(if disk.get(&file).is_some_and(|v| v == "no") { 0 } else { 7 }),
            "validate-all" | "meta-data" => exit(0),
            _ => exit(3),
        }
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        let disk = context.state.shared.disks.get(context.node);
        started(disk.and_then(|d| d.get(&Self::file(context))).is_some_and(|v| v == "no"))
    }
}

/// `Route`: an entry of the routing table.
pub(super) struct Route;

impl Route {
    fn object(context: &Context<'_>) -> String {
        let part = |name: &str| context.param(name).unwrap_or_default().to_owned();
        let parts = ["destination", "device", "gateway", "source", "table"].map(part);
        format!("route:{}", parts.join(" "))
    }
}

impl Behaviour for Route {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let complete = context.param("destination").is_some()
            && (context.param("device").is_some() || context.param("gateway").is_some());
        if !complete && matches!(context.call.action.as_str(), "start" | "validate-all") {
            return exit(6);
        }
        let object = Self::object(context);
        if context.call.action == "reload" {
            return exit(0);
        }
        simple(context, &object).unwrap_or_else(|| exit(3))
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &Self::object(context)))
    }
}

/// `symlink`: a link, with a backup of what stood in its place.
pub(super) struct Symlink;

impl Symlink {
    fn objects(context: &Context<'_>) -> (String, String, String) {
        let link = context.param("link").unwrap_or_default().to_owned();
        let backup = format!("file:{link}{}", context.param("backup_suffix").unwrap_or_default());
        (format!("file:{link}"), format!("link to {}", context.param("target").unwrap_or_default()), backup)
    }

    fn foreign(context: &Context<'_>, link: &str, target: &str) -> Option<String> {
        let name = context.param("link").unwrap_or_default();
        let there = context.here().objects.get(link).filter(|v| *v != target)?;
        Some(if there.starts_with("link to ") {
            format!("{name} does not point to {}!", context.param("target").unwrap_or_default())
        } else {
            format!("{name} exists but is not a symbolic link!")
        })
    }
}

impl Behaviour for Symlink {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let (link, target, backup) = Self::objects(context);
        let backs_up = context.param("backup_suffix").is_some();
        if let (Some(reason), false) = (Self::foreign(context, &link, &target), backs_up) {
            return because(5, reason);
        }
        match context.call.action.as_str() {
            "start" => {
                if let Some(other) = context.here_mut().objects.remove(&link).filter(|v| *v != target) {
                    put(context, &backup, &other);
                }
                put(context, &link, &target);
            }
            "stop" => {
                if context.here().objects.get(&link) == Some(&target) {
                    take(context, &link);
                    if let Some(other) = context.here_mut().objects.remove(&backup) {
                        put(context, &link, &other);
                    }
                }
            }
            "monitor" if context.here().objects.get(&link) != Some(&target) => return exit(7),
            "monitor" | "validate-all" | "meta-data" => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        let (link, target, _) = Self::objects(context);
        started(context.here().objects.get(&link) == Some(&target))
    }
}

/// `anything`: a process with a pid file.
pub(super) struct Anything;

impl Behaviour for Anything {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.param("binfile").is_none() && matches!(context.call.action.as_str(), "start" | "validate-all") {
            return exit(6);
        }
        let pid_file = format!("/run/anything_{}.pid", context.call.resource);
        let process = format!("process:{}", context.call.resource);
        match context.call.action.as_str() {
            "start" => {
                context.write(&pid_file, "1");
                put(context, &process, "");
            }
            "stop" => {
                context.remove_file(&pid_file);
                take(context, &process);
            }
            "monitor" if !context.has_file(&pid_file) => return exit(7),
            // A pid file without its process is a failure, not a stopped service.
            "monitor" if !has(context, &process) => return exit(1),
            "monitor" | "validate-all" | "meta-data" => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn crash(&self, context: &mut Context<'_>) {
        let process = format!("process:{}", context.call.resource);
        take(context, &process);
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &format!("process:{}", context.call.resource)))
    }
}
