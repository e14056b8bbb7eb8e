//! Statements about supervisors, watchdogs and the processes of a node.

use super::parse::node;
use super::words::Words;
use super::write::span;
use super::{Scenario, ScenarioError, Step};
use std::fmt;
use std::time::Duration;

/// Which nodes have a supervisor, a watchdog or sbd.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Supervision {
    /// `guardian NODE...`: a second process restarts the node when it dies, or else stops its resources.
    pub supervisors: Vec<String>,
    /// `watchdog D NODE...`: a device resets the machine when the node has not fed it for this time.
    pub watchdogs: Vec<(String, Duration)>,
    /// `watchdog pauses NODE...`: the timer stands still during `suspend`, like that of `softdog`. By default it runs
    /// on, like that of a hypervisor. The safety rules ignore such a machine until 2 s after it has resumed.
    pub pausing_watchdogs: Vec<String>,
    /// `sbd NODE...`: the daemon sbd reads the node's slot on a shared disk, from the node's start until the node
    /// releases it. `fence_sbd` succeeds after its wait, but resets such a machine only if the daemon runs.
    pub sbd: Vec<String>,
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
    /// `watchdog D NODE`, `watchdog none NODE`: from its next start on, the node has this watchdog. A timer that runs
    /// is not changed until the node feeds it.
    Watchdog(Option<Duration>),
    /// `lag NODE by D for D`: the ring's outputs reach the services late, as on an overloaded machine. The ring works,
    /// and the services handle their timers.
    Lag {
        /// How long each output waits.
        by: Duration,
        /// How long the fault lasts, unless the process ends.
        span: Duration,
    },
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
            "lag" => Self::Lag { by: words.after("by")?.duration()?, span: words.after("for")?.duration()? },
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
            Self::Watchdog(timeout) => write!(f, "watchdog {} {node}", timeout.map_or("none".to_owned(), span)),
            Self::Lag { by, span: time } => write!(f, "lag {node} by {} for {}", span(by), span(time)),
        }
    }
}

impl Supervision {
    /// All nodes that it names.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = &String> {
        let watched = self.watchdogs.iter().map(|(node, _)| node);
        self.supervisors.iter().chain(watched).chain(&self.pausing_watchdogs).chain(&self.sbd)
    }
}

/// Writes the statements, each on a line.
impl fmt::Display for Supervision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lists = [("guardian", &self.supervisors), ("sbd", &self.sbd), ("watchdog pauses", &self.pausing_watchdogs)];
        for (statement, nodes) in lists.into_iter().filter(|(_, nodes)| !nodes.is_empty()) {
            writeln!(f, "{statement} {}", nodes.join(" "))?;
        }
        self.watchdogs.iter().try_for_each(|(node, timeout)| writeln!(f, "watchdog {} {node}", span(*timeout)))
    }
}

#[cfg(test)]
mod tests {
    use crate::scenario::Script;

    #[test]
    fn statements_are_read_and_written() {
        let text = "guardian a b\nsbd b\nwatchdog pauses a\nwatchdog 5s a\nat 1s sigkill a node\n\
                    at 2s sigkill b guardian\nat 3s starts a fail\nat 4s starts a work\nat 5s reset b\n\
                    at 6s watchdog 9s a\nat 7s watchdog none a\nat 8s lag a by 3s for 9s\n\
                    at 9s totem token 5000 on a b\nat 9s reload a b\n";
        assert!(Script::read(&format!("nodes a b\n{text}")).unwrap().write().ends_with(text));
        assert!(Script::read("nodes a\nat 1s sigkill a\n").unwrap_err().what.contains("'node' or 'guardian'"));
    }
}
