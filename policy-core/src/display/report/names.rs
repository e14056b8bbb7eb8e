//! Words for numbers [SM-13], and names of nodes.

use super::Display;
use crate::scheduler::model::{Model, NodeIx};

pub(super) use crate::scheduler::actions::readable_interval;

/// The name of a node; with its id if details are shown, and for a guest with its host [SM-12.4].
pub(super) fn node_label(m: &Model, n: NodeIx, display: Display) -> String {
    let name = m.node_name(n);
    let id = m.text(m[n].id);
    if !display.detail {
        name.to_owned()
    } else if m[n].is_guest() {
        let launcher = m[n].connection.and_then(|connection| m[connection].launcher);
        let host = launcher.and_then(|launcher| m.current_node(launcher));
        format!("{name}@{}", host.map_or("", |host| m.node_name(host)))
    } else if id.eq_ignore_ascii_case(name) {
        name.to_owned()
    } else {
        format!("{name} ({id})")
    }
}

/// The text for an exit status of an agent [SM-13.1].
#[must_use]
pub fn result_text(rc: i32) -> &'static str {
    u8::try_from(rc).map_or("Unknown exit status", cib_core::cib::exit_text)
}

/// The text for an execution status [SM-13.2].
#[must_use]
pub fn execution_status_text(status: i32) -> &'static str {
    match status {
        -1 => "Pending",
        0 => "Done",
        1 => "Cancelled",
        2 => "Timed out",
        3 => "Unsupported",
        4 => "Error",
        5 => "Hard error",
        6 => "Fatal error",
        7 => "Not installed",
        8 => "Internal communication failure",
        9 => "Cannot execute now",
        10 => "No fence device",
        11 => "CIB secrets unavailable",
        _ => "UNKNOWN!",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals() {
        for (ms, text) in [(0, "0s"), (60_000, "1m"), (90_000, "1m30s"), (1_500, "1.500s"), (20, "20ms")] {
            assert_eq!(readable_interval(ms), text);
        }
    }
}
