//! What tells one service from another, for agents that do not use the resource's id for that.

use crate::standard::{Call, Standard};

/// The agent of a call and the values that identify its service; `None` if only the resource's id does.
pub(super) fn of(call: &Call, has_ideal_agents: bool) -> Option<String> {
    let agent = &call.agent;
    let names: &[&str] = match (&agent.standard, agent.provider.as_deref(), agent.type_name.as_str()) {
        (Standard::Ocf, ..) if has_ideal_agents || call.parameters.contains_key("unique_clone_address") => return None,
        (Standard::Ocf, Some("pacemaker"), "Dummy" | "Stateful") => &["state"],
        (Standard::Ocf, Some("heartbeat"), "Dummy") => &["state"],
        (Standard::Ocf, Some("heartbeat"), "IPaddr" | "IPaddr2") => &["ip"],
        (Standard::Ocf, Some("heartbeat"), "VirtualDomain") => &["config"],
        (Standard::Ocf, Some("heartbeat"), "Filesystem") => &["device", "directory"],
        (Standard::Ocf, Some("heartbeat"), "docker" | "podman") => &["name"],
        (Standard::Ocf | Standard::Stonith | Standard::Alert, ..) => return None,
        _ => &[],
    };
    let pair = |name: &&str| Some(format!(" {name}={}", call.parameters.get(*name).filter(|it| !it.is_empty())?));
    names.iter().map(pair).collect::<Option<String>>().map(|pairs| format!("{agent}{pairs}"))
}
