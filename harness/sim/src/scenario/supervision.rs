//! Statements about supervisors, watchdogs and the processes of a node.

use super::parse::node;
use super::words::Words;
use super::write::span;
use super::{Scenario, ScenarioError, Step};
use std::fmt;
use std::time::Duration;

/// Which nodes have a supervisor, and which a watchdog.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Supervision {
    /// `guardian NODE...`: a second process restarts the node when it dies, or else stops its resources.
    pub supervisors: Vec<String>,
    /// `watchdog D NODE...`: a device resets the machine when the node has not fed it for this time.
    pub watchdogs: Vec<(String, Duration)>,
}

/// What happens to the processes of a node. `die NODE` kills both. Agents that change a resource outlive them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProcessFault {
    /// `sigkill NODE node`: only the node dies.
    KillNode,
    /// `sigkill NODE guardian`: only the supervisor dies. A node that runs starts another one.
    KillSupervisor,
    /// `starts NODE fail`: the node cannot be started, as with an error in `corosync.conf`.
    StartsFail,
    /// `starts NODE work`: the node can be started again.
    StartsWork,
    /// `reset NODE`: the machine is reset without a reason, and boots.
    Reset,
}

impl ProcessFault {
    /// Reads the words after the verb.
    pub(super) fn read(verb: &str, scenario: &Scenario, words: &mut Words<'_>) -> Result<Step, ScenarioError> {
        let name = node(scenario, words)?;
        let fault = match verb {
            "sigkill" if words.accept("node") => Self::KillNode,
            "sigkill" if words.accept("guardian") => Self::KillSupervisor,
            "sigkill" => return Err(words.expected("'node' or 'guardian'")),
            "starts" if words.accept("fail") => Self::StartsFail,
            "starts" if words.accept("work") => Self::StartsWork,
            "starts" => return Err(words.expected("'fail' or 'work'")),
            _ => Self::Reset,
        };
        Ok(Step::Process(name, fault))
    }

    pub(super) fn write(self, node: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KillNode => write!(f, "sigkill {node} node"),
            Self::KillSupervisor => write!(f, "sigkill {node} guardian"),
            Self::StartsFail => write!(f, "starts {node} fail"),
            Self::StartsWork => write!(f, "starts {node} work"),
            Self::Reset => write!(f, "reset {node}"),
        }
    }
}

impl Supervision {
    /// All nodes that it names.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = &String> {
        self.supervisors.iter().chain(self.watchdogs.iter().map(|(node, _)| node))
    }
}

/// Writes the statements, each on a line.
impl fmt::Display for Supervision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.supervisors.is_empty() {
            writeln!(f, "guardian {}", self.supervisors.join(" "))?;
        }
        self.watchdogs.iter().try_for_each(|(node, timeout)| writeln!(f, "watchdog {} {node}", span(*timeout)))
    }
}

#[cfg(test)]
mod tests {
    use crate::scenario::Script;

    #[test]
    fn statements_are_read_and_written() {
        let text = "guardian a b\nwatchdog 5s a\nat 1s sigkill a node\nat 2s sigkill b guardian\nat 3s starts a fail\n\
                    at 4s starts a work\nat 5s reset b\n";
        assert!(Script::read(&format!("nodes a b\n{text}")).unwrap().write().ends_with(text));
        assert!(Script::read("nodes a\nat 1s sigkill a\n").unwrap_err().what.contains("'node' or 'guardian'"));
    }
}
