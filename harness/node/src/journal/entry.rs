//! An entry of the journal.

use super::old_entries;
use crate::{Event, NodeEvent};
use agents::transcript::{Level, Transcript};
use policy_core::coordinator::controller;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The year 10000, in milliseconds since 1970. A later time is damage.
const LATEST: i64 = 253_402_300_800_000;

/// What an entry is about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Kind {
    /// Rings and their members.
    Ring,
    /// Quorum.
    Quorum,
    /// A node has joined, was lost, or wants to leave.
    Node,
    /// Elections of the coordinator.
    Coordinator,
    /// Decisions of the coordinator, and their results.
    Transition,
    /// Operations on resources.
    Resource,
    /// Fencing.
    Fencing,
    /// Changes of the configuration.
    Configuration,
    /// Attributes of nodes.
    Attribute,
    /// The program itself: its start and end, and problems. Unknown kinds of later releases are read as this one.
    #[default]
    #[serde(other)]
    Engine,
}

/// How important an entry is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Severity {
    /// Something has failed.
    Error,
    /// A fault, or an unusual event that the cluster handles.
    Warning,
    /// Something that every administrator wants to know.
    Notice,
    /// A detail. Unknown severities of later releases are read as this one.
    #[default]
    #[serde(other)]
    Detail,
}

/// An entry of the journal.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Entry {
    /// The number among the node's entries, counted from 1 over all its starts.
    pub number: u64,
    /// Time by the clock of the node, in milliseconds since 1970.
    pub time: i64,
    /// Milliseconds since the node started, which do not depend on its clock.
    pub up: u64,
    /// The incarnation number of the node.
    #[serde(rename = "life")]
    pub incarnation: u32,
    /// The node that has written it.
    pub node: String,
    /// The coordinator at that time, as that node knew it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dc: Option<String>,
    /// The ring that the node was in. Nodes in different rings were separated.
    pub ring: String,
    /// Whether its partition had quorum.
    pub quorate: bool,
    /// How important the entry is.
    pub severity: Severity,
    /// What the entry is about.
    pub kind: Kind,
    /// The message text.
    pub text: String,
    /// The resource that it is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<String>,
    /// The operation on the resource or the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
    /// The node that it happened to, if it is about a node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The result of an operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<Outcome>,
    /// The decision that it belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transition: Option<Transition>,
    /// How the configuration changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub change: Option<Change>,
    /// The load of the node's machine, in per cent of its processors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub load: Option<u32>,
    /// What an agent has printed. The result of its operation is another entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transcript: Option<Box<Transcript>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) topic: Option<Topic>,
}

/// The event that an entry records, where its other fields do not tell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "type")]
#[non_exhaustive]
pub enum Topic {
    /// A ring was formed.
    RingFormed,
    /// A fencing operation has ended.
    FencingResult,
    /// A monitor has timed out, and was repeated.
    ToleratedTimeout,
    /// The ownership record has refused an operation.
    Refusal {
        /// The nodes whose claims were in the way.
        owners: Vec<String>,
    },
    /// A topic of a later release.
    #[serde(other)]
    Unknown,
}

impl Topic {
    pub(crate) fn of(event: &NodeEvent) -> Option<Topic> {
        match event {
            NodeEvent::Basic(Event::Ring { .. }) => Some(Topic::RingFormed),
            NodeEvent::Basic(Event::Controller(controller::Event::Fenced { .. })) => Some(Topic::FencingResult),
            NodeEvent::ToleratedTimeout(..) => Some(Topic::ToleratedTimeout),
            NodeEvent::Refused(refused) => Some(Topic::Refusal { owners: refused.owners().to_vec() }),
            _ => None,
        }
    }
}

/// The result of an operation on a resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Outcome {
    /// Exit code of the agent.
    pub code: i32,
    /// The code that the coordinator expected.
    pub expected: i32,
    /// The execution status; 0: the agent ran to its end.
    pub status: i32,
    /// Milliseconds between two runs of a recurring operation, or 0.
    pub interval_ms: u64,
    /// How long the operation ran, in milliseconds.
    pub took_ms: u64,
    /// How long the operation had to wait for others, in milliseconds.
    pub waited_ms: u64,
    /// The reason that the agent has given.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub said: String,
}

impl Outcome {
    /// Whether the result is not the expected one. A cancelled operation has no result, whatever its code.
    pub fn is_failure(&self) -> bool {
        self.status != controller::op_status::CANCELLED && (self.code != self.expected || self.status > 1)
    }
}

/// The decision that an entry belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Transition {
    /// The transition number. It is unique together with `node` and `incarnation`, since each coordinator counts anew.
    pub number: i64,
    /// Which part of the decision the entry is about.
    pub step: Step,
    /// The saved input of the scheduler, such as `pe-input-31`; `None` if it was not kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input: Option<String>,
    /// The reasons for the decision, in the coordinator's words.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<String>,
    /// At its end, the numbers of actions that were completed, skipped, and could not be done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tally: Option<[usize; 3]>,
}

/// A part of a decision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Step {
    /// There is a reason for a new decision.
    Cause,
    /// The decision was made.
    Plan,
    /// All its actions have ended.
    End,
    /// An action was ordered, or has ended.
    #[default]
    #[serde(other)]
    Action,
}

/// A change of the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Change {
    /// The version of the CIB after the change.
    pub version: String,
    /// The program that requested the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// The user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The node where the change was requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
    /// The objects that changed, each with the names of what changed in it. Values are left out, because they may be
    /// secret.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) edits: Vec<Edit>,
}

impl Change {
    /// The typed form of [`Change::objects`].
    #[doc(hidden)]
    pub fn edits(&self) -> Vec<Edit> {
        if self.edits.is_empty() {
            self.objects.iter().map(|it| old_entries::edit(it)).collect()
        } else {
            self.edits.clone()
        }
    }
}

/// The change of one object of the configuration. Add no variant: older readers would skip the whole entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Edit {
    /// The object was added.
    Added(String),
    /// The object was removed.
    Removed(String),
    /// The object's own attributes have changed.
    Changed(String),
    /// In the object, the option or element with this name has changed.
    Part(String, String),
    /// The number of further edits, which are not listed.
    More(usize),
}

impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Edit::Added(id) => write!(f, "{id} is new"),
            Edit::Removed(id) => write!(f, "{id} is gone"),
            Edit::Changed(id) => f.write_str(id),
            Edit::Part(id, part) => write!(f, "{id}: {part}"),
            Edit::More(count) => write!(f, "and {count} more"),
        }
    }
}

impl Entry {
    /// Whether a monitor has timed out, and was repeated because of `timeout-retries`.
    pub fn is_tolerated_timeout(&self) -> bool {
        self.topic() == Some(Topic::ToleratedTimeout)
    }

    /// The event that this entry records, where its other fields do not tell.
    #[doc(hidden)]
    pub fn topic(&self) -> Option<Topic> {
        self.topic.clone().or_else(|| old_entries::topic(self))
    }

    /// An entry with this text, for the current time.
    pub fn new(node: &str, kind: Kind, text: &str) -> Entry {
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        let time = i64::try_from(now.as_millis()).unwrap_or(i64::MAX);
        Entry {
            time,
            node: node.to_owned(),
            kind,
            severity: Severity::Notice,
            text: text.to_owned(),
            ..Entry::default()
        }
    }

    /// Sets the resource that it is about.
    #[must_use]
    pub fn about(self, resource: &str) -> Entry {
        Entry { resource: Some(resource.to_owned()), ..self }
    }

    /// Reads a line; `None` if it is not a journal entry.
    pub fn read(line: &str) -> Option<Entry> {
        serde_json::from_str(line)
            .ok()
            .filter(|entry: &Entry| (1..LATEST).contains(&entry.time) && !entry.node.is_empty())
    }

    /// Writes its line, with the line end.
    pub fn line(&self) -> String {
        let mut line = serde_json::to_string(self).expect("texts and numbers");
        line.push('\n');
        line
    }

    /// The lines of its transcript, which continue its text.
    pub fn details(&self) -> impl Iterator<Item = &str> {
        self.transcript.iter().flat_map(|transcript| transcript.details())
    }

    /// Whether the entry has the transcript of a program that has failed.
    pub fn is_failed_run(&self) -> bool {
        self.transcript.as_ref().is_some_and(|transcript| transcript.level == Level::Failure)
    }

    /// Whether an operation failed.
    pub fn is_failure(&self) -> bool {
        self.result.as_ref().is_some_and(Outcome::is_failure)
    }

    /// Whether an operation went wrong. A probe that finds its resource running has an unexpected result, but is not a
    /// fault.
    pub fn is_fault(&self) -> bool {
        // The OCF codes for running, not running, promoted, and the degraded forms.
        let is_state = |result: &Outcome| matches!(result.code, 0 | 7 | 8 | 190 | 191) && result.status <= 1;
        self.is_failure() && (self.severity == Severity::Error || !self.result.as_ref().is_some_and(is_state))
    }

    /// A key for sorting entries of several nodes: by time, and each node's entries in their own order.
    pub fn place(&self) -> (i64, &str, u64) {
        (self.time, &self.node, self.number)
    }
}
