//! Log lines of the services, in Corosync's words.

use std::fmt;

/// The severity of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Level {
    /// A fatal error.
    Critical,
    /// A failure.
    Error,
    /// A condition that needs attention.
    Warning,
    /// A normal but significant event.
    Notice,
    /// A routine event.
    Info,
    /// Something only developers need.
    Debug,
}

/// One line for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct LogLine {
    /// The severity.
    pub level: Level,
    /// `VOTEQ`, `QUORUM`, `CPG`, `CFG`.
    #[cfg_attr(feature = "serde", serde(deserialize_with = "crate::serialization::static_name"))]
    pub subsystem: &'static core::primitive::str,
    /// The text.
    pub text: String,
}

impl LogLine {
    pub(crate) fn new(level: Level, subsystem: &'static str, text: impl Into<String>) -> Self {
        LogLine { level, subsystem, text: text.into() }
    }
}

/// Parts of texts that drivers replace or filter by. A line is exhaustive, so it cannot carry a type for them.
#[doc(hidden)]
impl LogLine {
    pub const NO_ACTIVE_LINKS: &str = "has no active links";
    pub const RUNS_TWICE: &str = "runs twice";
    pub const OTHER_KEYS: &str = "other keys";
    pub const KEYS_UNCHANGED: &str = "keys are not changed";
    pub const SAME_SETTINGS: &str = "All members need the same list, timers and key";
    pub const MTU_DISCOVERY: &str = "PMTUD";
    pub(crate) const LINK_UP: &str = " is up";
    pub(crate) const LINK_DOWN: &str = " is down";

    /// Whether the line says that a link is up or down.
    pub fn is_link_change(&self) -> bool {
        self.subsystem == "KNET" && (self.text.ends_with(Self::LINK_UP) || self.text.ends_with(Self::LINK_DOWN))
    }
}

impl fmt::Display for LogLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}] {}", self.subsystem, self.text)
    }
}
