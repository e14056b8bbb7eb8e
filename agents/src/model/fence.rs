//! Fence agents and power switches [RA-14].

use super::behaviour::{Behaviour, usual_duration};
use super::context::{Context, Effect, exit};
use super::state::Role;
use crate::standard::Exit;
use core::time::Duration;

fn target(context: &Context<'_>) -> Option<String> {
    if context.state.shared.has_ideal_agents {
        return context.param("nodename").map(str::to_owned);
    }
    let outlet = context.param("plug").or_else(|| context.param("port")).or_else(|| context.param("nodename"));
    outlet.map(|outlet| outlet.split(',').next().unwrap_or(outlet).to_owned())
}

/// The agent's meta-data, for the fencer that asks for it.
fn metadata(context: &Context<'_>) -> Exit {
    let name = context.call.agent.type_name.as_str();
    let fabric = matches!(name, "fence_scsi" | "fence_mpath") || name.ends_with("_auto_unfence");
    let on = match (fabric, name.ends_with("_no_on")) {
        (_, true) => "",
        (true, _) => "<action name=\"on\" on_target=\"1\" automatic=\"1\"/>",
        _ => "<action name=\"on\" automatic=\"0\"/>",
    };
    let resets_only = matches!(name, "ssh" | "external/ssh" | "suicide" | "meatware" | "fence_legacy");
    let reboot = if fabric || name.ends_with("_no_reboot") { "" } else { "<action name=\"reboot\"/>" };
    let off = if resets_only { "" } else { "<action name=\"off\"/>" };
    let port = if name == "fence_legacy" { "" } else { "<parameter name=\"plug\"/>" };
    let text = format!(
        "<resource-agent name=\"{name}\"><parameters>{port}</parameters><actions>{off}{on}{reboot}\
         <action name=\"monitor\"/><action name=\"metadata\"/></actions></resource-agent>"
    );
    Exit::Exited { code: 0, stdout: text, stderr: String::new() }
}

fn off(context: &mut Context<'_>, node: &str) {
    context.state.shared.powered_off.insert(node.to_owned());
    context.state.node_down(context.now, node);
    context.effects.push(Effect::PowerOff { node: node.to_owned() });
}

fn on(context: &mut Context<'_>, node: &str) {
    context.state.shared.powered_off.remove(node);
    context.effects.push(Effect::PowerOn { node: node.to_owned() });
}

fn reset(context: &mut Context<'_>, node: &str) -> Exit {
    off(context, node);
    on(context, node);
    exit(0)
}

/// A power switch: one outlet per node. Most agents: `fence_ipmilan`, `fence_apc`, `fence_apc_snmp`, `fence_virsh`,
/// `fence_xvm`, ...
pub(super) struct Power;

impl Behaviour for Power {
    fn duration(&self, context: &Context<'_>) -> Duration {
        let delay = context.number("delay", 0).clamp(0, 3600).unsigned_abs();
        let waits = matches!(context.call.action.as_str(), "on" | "off" | "reboot");
        usual_duration(&context.call.action) + Duration::from_secs(if waits { delay } else { 0 })
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        let action = context.call.action.as_str();
        if action == "metadata" {
            return metadata(context);
        }
        let test = context.call.agent.type_name.starts_with("fence_dummy");
        if test && !self.simulated(context) {
            let stderr = format!("simulated {action} failure\n");
            return Exit::Exited { code: 1, stdout: String::new(), stderr };
        }
        match (action, target(context)) {
            ("off", Some(node)) => off(context, &node),
            ("on", Some(node)) => on(context, &node),
            ("reboot", Some(node)) => {
                let was_on = context.state.shared.powered(&node);
                off(context, &node);
                // A virtual machine that was off is not turned on.
                if was_on || !matches!(context.call.agent.type_name.as_str(), "fence_xvm" | "fence_virt") {
                    on(context, &node);
                }
            }
            ("status", Some(node)) => return exit(if context.state.shared.powered(&node) { 0 } else { 2 }),
            ("list", _) => {
                let hosts =
                    context.param("mock_dynamic_hosts").map(|h| h.split_whitespace().map(str::to_owned).collect());
                let hosts: Vec<String> = hosts.unwrap_or_else(|| context.state.nodes.keys().cloned().collect());
                let lines: String = hosts.iter().map(|outlet| format!("{outlet},\n")).collect();
                return Exit::Exited { code: 0, stdout: lines, stderr: String::new() };
            }
            ("monitor" | "status" | "validate-all", _) => {}
            _ => return exit(1),
        }
        exit(0)
    }

    fn role(&self, _: &Context<'_>) -> Option<Role> {
        None
    }
}

impl Power {
    /// The test agent passes, fails or decides randomly. Here the default is to pass, so the seed matters only on
    /// request.
    fn simulated(&self, context: &Context<'_>) -> bool {
        let mode = if context.call.action == "monitor" { context.param("monitor_mode") } else { context.param("mode") };
        match mode {
            Some("fail") => false,
            Some("random") => context.random.is_multiple_of(2),
            _ => true,
        }
    }
}

/// `fence_scsi` and `fence_mpath`: keys with shared disks. A node without its key cannot write; it is not powered off.
pub(super) struct Fabric;

impl Fabric {
    fn disks<'a>(context: &Context<'a>) -> Vec<&'a str> {
        let disks = context.param("devices").unwrap_or("/dev/shared");
        disks.split([',', ' ']).filter(|d| !d.is_empty()).collect()
    }
}

impl Behaviour for Fabric {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.call.action == "metadata" {
            return metadata(context);
        }
        let disks = Self::disks(context);
        let node = target(context);
        let here = context.node.to_owned();
        let keys = &mut context.state.shared.keys;
        match (context.call.action.as_str(), node) {
            ("on", Some(node)) => {
                for disk in disks {
                    keys.entry(disk.to_owned()).or_default().insert(node.clone());
                }
                exit(0)
            }
            // A node cannot remove its own key.
            ("off", Some(node)) if node == here => exit(1),
            ("off", Some(node)) => {
                for disk in disks {
                    if let Some(keys) = keys.get_mut(disk) {
                        keys.remove(&node);
                    }
                }
                exit(0)
            }
            ("status", Some(node)) => {
                let registered = disks.iter().any(|disk| keys.get(*disk).is_some_and(|k| k.contains(&node)));
                exit(if registered { 0 } else { 2 })
            }
            ("monitor", _) => {
                let registered = disks.iter().all(|disk| keys.get(*disk).is_some_and(|k| k.contains(&here)));
                exit(u8::from(!registered))
            }
            ("validate-all", _) => exit(0),
            _ => exit(1),
        }
    }

    fn role(&self, _: &Context<'_>) -> Option<Role> {
        None
    }
}

/// `fence_sbd`: a message in the target's slot on a shared disk, which the target obeys.
pub(super) struct Sbd;

impl Behaviour for Sbd {
    fn duration(&self, context: &Context<'_>) -> Duration {
        // The disk's message wait time.
        let waits = matches!(context.call.action.as_str(), "off" | "reboot");
        if waits { Duration::from_secs(10) } else { usual_duration(&context.call.action) }
    }

    fn begin(&self, context: &mut Context<'_>) {
        let message = match context.call.action.as_str() {
            "off" => "off",
            "reboot" => "reset",
            _ => return,
        };
        if let Some(node) = target(context).filter(|_| context.param("devices").is_some()) {
            context.state.shared.slots.insert(node, message.to_owned());
        }
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.call.action == "metadata" {
            return metadata(context);
        }
        if context.param("devices").is_none() {
            return exit(1);
        }
        match (context.call.action.as_str(), target(context)) {
            ("off" | "reboot", Some(node)) if context.state.shared.simulated_sbd.contains(&node) => exit(0),
            ("off", Some(node)) => {
                off(context, &node);
                exit(0)
            }
            ("reboot", Some(node)) => reset(context, &node),
            ("on", Some(node)) => {
                context.state.shared.slots.remove(&node);
                if !context.state.shared.simulated_sbd.contains(&node) {
                    on(context, &node);
                }
                exit(0)
            }
            ("status", Some(node)) => exit(if context.state.shared.slots.contains_key(&node) { 2 } else { 0 }),
            ("monitor" | "status" | "validate-all" | "list", _) => exit(0),
            _ => exit(1),
        }
    }

    fn role(&self, _: &Context<'_>) -> Option<Role> {
        None
    }
}

/// Legacy STONITH plugins.
pub(super) enum Plugin {
    /// `null`: reports success and does nothing.
    Null,
    /// `meatware`: waits for a human, who never comes.
    Meatware,
    /// `ssh`: asks the target to reboot itself, and looks whether it did.
    Ssh,
    /// `suicide`: the own node only.
    Suicide,
}

impl Plugin {
    fn kills(&self, context: &mut Context<'_>, node: &str) -> Exit {
        let reachable = context.state.is_up(node) && !context.state.is_cut(context.node, node);
        match self {
            Self::Null => exit(0),
            Self::Meatware => exit(1),
            Self::Ssh if reachable => reset(context, node),
            Self::Ssh => {
                let gone = !context.state.is_up(node) && context.flag("livedangerously", false);
                exit(u8::from(!gone))
            }
            Self::Suicide if node == context.node => reset(context, node),
            Self::Suicide => exit(1),
        }
    }
}

impl Behaviour for Plugin {
    fn duration(&self, context: &Context<'_>) -> Duration {
        let reset = context.call.action == "reboot";
        match self {
            Self::Ssh if reset => Duration::from_secs(4),
            // Without a manual confirmation, it runs until the timeout.
            Self::Meatware if reset => Duration::from_secs(3600),
            _ => usual_duration("monitor"),
        }
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        match (context.call.action.as_str(), target(context)) {
            ("metadata", _) => metadata(context),
            ("reboot" | "off", Some(node)) => self.kills(context, &node),
            ("on", _) => exit(u8::from(!matches!(self, Self::Null))),
            ("monitor" | "status" | "validate-all", _) => exit(0),
            ("list", _) => {
                let hosts = context.param("hostlist").unwrap_or_default().replace(' ', "\n");
                Exit::Exited { code: 0, stdout: hosts, stderr: String::new() }
            }
            _ => exit(1),
        }
    }

    fn role(&self, _: &Context<'_>) -> Option<Role> {
        None
    }
}

/// `fence_watchdog`: only the cluster may use it.
pub(super) struct Watchdog;

impl Behaviour for Watchdog {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.call.action == "metadata" {
            return metadata(context);
        }
        let text = "Watchdog fencing may be initiated only by the cluster, not this agent.\n";
        Exit::Exited { code: 1, stdout: String::new(), stderr: text.to_owned() }
    }

    fn role(&self, _: &Context<'_>) -> Option<Role> {
        None
    }
}

/// `fence_kdump`: the target's crash message, if it came.
pub(super) struct Kdump;

impl Behaviour for Kdump {
    fn duration(&self, context: &Context<'_>) -> Duration {
        let came = target(context).is_some_and(|node| context.state.shared.crashed.contains(&node));
        let wait = context.number("timeout", 60).clamp(0, 3600).unsigned_abs();
        if came || context.call.action == "metadata" { Duration::from_secs(1) } else { Duration::from_secs(wait) }
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        match (context.call.action.as_str(), target(context)) {
            ("metadata", _) => metadata(context),
            ("off" | "reboot", Some(node)) => exit(u8::from(!context.state.shared.crashed.contains(&node))),
            ("monitor" | "validate-all" | "list", _) => exit(0),
            _ => exit(1),
        }
    }

    fn role(&self, _: &Context<'_>) -> Option<Role> {
        None
    }
}
