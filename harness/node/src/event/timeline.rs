//! Human-readable descriptions of events.

pub use super::released::headline;
use crate::{Event, NodeEvent};
use agents::transcript::{Level, Program, Transcript};
use policy_core::coordinator::controller::{Event as ControllerEvent, State, op_status};
use std::fmt;
use std::time::Duration;

/// What a line of the timeline is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// Something was done to the cluster, or is wrong with it.
    Fault,
    /// Rings and membership.
    Ring,
    /// Quorum.
    Quorum,
    /// Elections and states of controllers.
    Controller,
    /// Transitions.
    Transition,
    /// Resources.
    Resource,
    /// Fencing and power.
    Fencing,
    /// Everything else.
    Detail,
}

impl Kind {
    /// Whether a short timeline leaves it out.
    pub fn is_detail(self) -> bool {
        self == Kind::Detail
    }

    /// The kind of a transcript's lines.
    pub fn of_transcript(transcript: &Transcript) -> Kind {
        match (transcript.level, transcript.program) {
            (Level::Info, _) => Kind::Detail,
            (_, Program::Resource) => Kind::Resource,
            (_, Program::Fence) => Kind::Fencing,
            _ => Kind::Fault,
        }
    }

    /// The name of the kind, in one word.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Fault => "event",
            Kind::Ring => "ring",
            Kind::Quorum => "quorum",
            Kind::Controller => "dc",
            Kind::Transition => "transition",
            Kind::Resource => "resource",
            Kind::Fencing => "fencing",
            Kind::Detail => "detail",
        }
    }
}

/// The prefix of messages on which an administrator has to act. Stored journals have it, so it cannot change.
pub(crate) const ATTENTION: &str = "Attention: ";

impl NodeEvent {
    /// The category and text of the event, as for [`headline`].
    pub fn headline(&self, is_dc: bool) -> (Kind, String) {
        let kind = match self {
            NodeEvent::Basic(event) => return basic_headline(event, is_dc),
            NodeEvent::ToleratedTimeout(..) => Kind::Resource,
            NodeEvent::FencingCause { .. } => Kind::Fencing,
            NodeEvent::Refused(refused) if !refused.needs_attention() => Kind::Detail,
            _ => Kind::Fault,
        };
        (kind, self.to_string())
    }
}

fn basic_headline(event: &Event, is_dc: bool) -> (Kind, String) {
    match event {
        Event::Ring { id, members } => (Kind::Ring, format!("ring {id} formed: {}", members.join(" "))),
        Event::Quorum(true) => (Kind::Quorum, "has quorum".to_owned()),
        Event::Quorum(false) => (Kind::Quorum, "has no quorum".to_owned()),
        Event::Controller(event) => match event {
            ControllerEvent::StateTransition { from: State::Election, to: State::Integration } => {
                (Kind::Controller, "is elected coordinator (DC)".to_owned())
            }
            ControllerEvent::NodeState { node, member: false } if is_dc => (Kind::Ring, format!("node {node} is lost")),
            ControllerEvent::TransitionEnd { tally, .. } if tally.completed > 0 => {
                (Kind::Transition, event.to_string())
            }
            ControllerEvent::FencingAsked { .. } => (Kind::Fencing, event.to_string()),
            ControllerEvent::Fenced { .. } if is_dc => (Kind::Fencing, event.to_string()),
            ControllerEvent::Result { report, target_rc, .. }
                if report.rc != *target_rc && report.op_status != op_status::CANCELLED =>
            {
                (Kind::Resource, event.to_string())
            }
            _ => (Kind::Detail, event.to_string()),
        },
        _ => (Kind::Detail, event.to_string()),
    }
}

/// A line of a timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// Time since the origin; virtual in a simulation.
    pub time: Duration,
    /// The node that it happened on, or to.
    pub node: Option<String>,
    /// What the line is about.
    pub kind: Kind,
    /// The text.
    pub text: String,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node.as_deref().unwrap_or("-");
        write!(f, "{:>10.3}s  {:<10} {:<10} {}", self.time.as_secs_f64(), self.kind.name(), node, self.text)
    }
}
