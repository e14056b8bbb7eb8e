//! The priorities of the node's log lines. Log monitors look for errors and warnings, so routine work causes neither.

use harness_node::timeline::Kind;
use harness_node::{Event, NodeEvent};
use policy_core::coordinator::controller::Event as ControllerEvent;
use totem_core::quorum::Level;

/// The results by which a probe reports a failure: "error", "not configured" and "promoted (failed)".
const FAILED_PROBE: [i32; 3] = [1, 6, 9];

pub(super) fn of_kind(kind: Kind) -> Level {
    match kind {
        Kind::Fault => Level::Warning,
        Kind::Detail => Level::Debug,
        _ => Level::Notice,
    }
}

/// `kind` is that of the event's headline. Expected results are details.
pub(super) fn of_event(event: &NodeEvent, kind: Kind) -> Level {
    let event = match event {
        _ if kind.is_detail() => return Level::Debug,
        NodeEvent::Basic(event) => event,
        NodeEvent::Started | NodeEvent::Leaving | NodeEvent::Ended(0) => return Level::Notice,
        NodeEvent::Ended(_) => return Level::Error,
        _ => return Level::Warning,
    };
    match event {
        Event::Controller(ControllerEvent::Result { task, interval_ms: 0, report, .. })
            if task == "monitor" && !FAILED_PROBE.contains(&report.rc) =>
        {
            Level::Notice
        }
        Event::Controller(
            ControllerEvent::Result { .. }
            | ControllerEvent::Fenced { ok: false, .. }
            | ControllerEvent::TransitionEnd { terminated: true, .. },
        ) => Level::Error,
        Event::Controller(ControllerEvent::FencingAsked { .. } | ControllerEvent::Fenced { .. })
        | Event::Quorum(false) => Level::Warning,
        _ => of_kind(kind),
    }
}
