//! What a program has printed and how it ended, for logs: bounded in size, without secrets and control characters.
//!
//! The process runner makes a [`Transcript`] of each run, and a [`LogFilter`] selects those that are worth logging.

mod filter;

pub use filter::{LogFilter, RateLimit};

use serde::{Deserialize, Serialize};
use std::fmt;

/// The most lines in each list of a transcript, and the most bytes in each text.
const MAX_LINES: usize = 40;
const MAX_TEXT: usize = 500;

/// The kinds of programs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Program {
    /// A resource agent or an init script.
    Resource,
    /// A fence agent.
    Fence,
    /// An alert agent.
    Alert,
    /// Any other command. Unknown kinds of later releases are read as this one.
    #[default]
    #[serde(other)]
    Command,
}

/// How important a transcript is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Level {
    /// The program has failed.
    Failure,
    /// The agent has succeeded, but printed a warning or an error.
    Warning,
    /// The run is neither a failure nor a warning.
    #[default]
    #[serde(other)]
    Info,
}

/// The record of one run. It is displayed as a headline, which [`details`](Self::details) continues.
///
/// Journals store it, and remote hosts send it, as JSON: fields may be added, but none is removed or renamed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Transcript {
    /// What has run.
    pub program: Program,
    /// The id of the resource, device or alert, or the name of the command.
    pub name: String,
    /// The action, such as `start` or `reboot n2`.
    pub action: String,
    /// For a check that repeats, its interval in milliseconds; 0 if that is not known.
    pub interval_ms: Option<u64>,
    /// The severity.
    pub level: Level,
    /// How it ended, such as `exited with status 1`.
    pub end: String,
    /// The last lines of standard output, then those of standard error.
    pub lines: Vec<String>,
    /// After a timeout, the likeliest cause, such as `psql was waiting for the disk`.
    pub cause: Option<String>,
    /// After a timeout, the process tree and the machine's load shortly before the kill.
    pub diagnosis: Vec<String>,
    /// How many earlier transcripts of this name a [`RateLimit`] has dropped.
    pub dropped: u32,
}

impl Transcript {
    /// The output, then the diagnosis.
    pub fn details(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().chain(&self.diagnosis).map(String::as_str)
    }

    /// Headline and details for a log. Each line has the name, so that a search for it finds all.
    pub fn log_lines(&self) -> impl Iterator<Item = String> {
        std::iter::once(self.to_string()).chain(self.details().map(|line| format!("{} | {line}", self.name)))
    }

    /// All its texts.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let single = [&mut self.name, &mut self.action, &mut self.end].into_iter().chain(&mut self.cause);
        single.chain(&mut self.lines).chain(&mut self.diagnosis)
    }

    /// Cuts it to size, and escapes characters that would act on a terminal or reorder text.
    #[must_use]
    pub fn sanitized(mut self) -> Self {
        self.lines.truncate(MAX_LINES);
        self.diagnosis.truncate(MAX_LINES);
        self.texts_mut().for_each(|text| *text = printable(text));
        self
    }
}

impl fmt::Display for Transcript {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, action, end, .. } = self;
        match self.program {
            Program::Resource => write!(f, "{action} of {name} {end}"),
            Program::Fence => write!(f, "fence agent of {name} ({action}) {end}"),
            Program::Alert => write!(f, "alert agent of {name} {end}"),
            Program::Command => write!(f, "{name} {end}"),
        }?;
        if let Some(cause) = &self.cause {
            write!(f, ": {cause}")?;
        }
        if self.dropped > 0 {
            write!(f, " (the rate limit has dropped the output of {} earlier runs)", self.dropped)?;
        }
        Ok(())
    }
}

fn printable(text: &str) -> String {
    let mut out = String::new();
    for c in text.chars() {
        match c {
            _ if out.len() >= MAX_TEXT => return out + "...",
            '\t' => out.push(' '),
            '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => out.extend(c.escape_default()),
            c if c.is_control() => out.extend(c.escape_default()),
            c => out.push(c),
        }
    }
    out
}

/// Whether a line has the tag of a warning or worse, as `ocf_log` writes it [RA-2.3].
pub(crate) fn is_warning(line: &str) -> bool {
    ["WARNING:", "ERROR:", "CRIT:", crate::standard::outcome::EXIT_REASON_PREFIX].iter().any(|tag| line.contains(tag))
}
