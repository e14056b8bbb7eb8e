//! A resource that never ran needs no stop.
//!
//! An agent that cannot be executed (no such file, no permission, arguments too long) cannot stop its resource either,
//! and a failed stop gets the node fenced. So the executor tracks whether a resource may be running here, and
//! distinguishes an agent that failed from one that never ran.

use super::Executor;
use super::queue::OpKey;
use crate::standard::outcome::NEVER_RAN;
use crate::standard::{Call, ExecutionStatus, Exit, ExitStatus, Outcome};

/// Whether a resource can be running on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Presence {
    /// Nothing has been found out yet.
    #[default]
    Unknown,
    /// An agent reported it stopped, or its first start could not be executed, and no agent has run since.
    Absent,
    /// An agent has run, and has not reported it stopped.
    Possible,
}

/// Whether the agent was never executed.
pub(super) fn never_ran(exit: &Exit) -> bool {
    match exit {
        Exit::NotStarted(_) => true,
        Exit::Exited { stderr, .. } => stderr == NEVER_RAN,
        Exit::Answered(answer) => matches!(answer.status, ExecutionStatus::NotInstalled | ExecutionStatus::NoSecrets),
        Exit::Signalled { .. } => false,
    }
}

impl Executor {
    /// Whether any resource may be active here: an agent is running, or has run without reporting its resource stopped.
    /// Resources without any result yet do not count.
    pub fn may_hold_something(&self) -> bool {
        let may_run = |r: &super::queue::Resource| {
            r.presence == Presence::Possible && r.agent.standard != crate::standard::Standard::Stonith
        };
        !self.in_flight.is_empty() || !self.orphans.is_empty() || self.resources.values().any(may_run)
    }

    /// A live migration may bring this resource here, so its stop needs its agent.
    #[doc(hidden)]
    pub fn expect_migration(&mut self, resource: &str) {
        self.resources.get_mut(resource).into_iter().for_each(|it| it.presence = Presence::Possible);
    }

    /// Updates the resource's presence from a result. If the agent never ran, a stop of an absent resource becomes a
    /// success, and a probe reports "not installed".
    pub(super) fn update_presence(&mut self, key: OpKey, call: &Call, ran: bool, result: &mut Outcome) {
        let Some(resource) = self.ops.get(&key).and_then(|op| self.resources.get_mut(&op.request.resource)) else {
            return;
        };
        let done = result.status == ExecutionStatus::Done;
        let stop = call.action == "stop";
        if ran {
            // Only a definite answer counts: a failed or timed-out action may have left the service running.
            let gone = done && if stop { result.rc == ExitStatus::OK } else { result.rc == ExitStatus::NOT_RUNNING };
            resource.presence = if gone { Presence::Absent } else { Presence::Possible };
            return;
        }
        if call.action == "start" && resource.presence == Presence::Unknown {
            resource.presence = Presence::Absent;
        }
        // `Unknown` is not enough: the service may have been started before this executor was.
        if stop && resource.presence == Presence::Absent {
            *result = Outcome {
                unmapped: 0,
                rc: ExitStatus::OK,
                status: ExecutionStatus::Done,
                reason: None,
                output: String::new(),
            };
        } else if call.is_probe()
            && resource.presence != Presence::Possible
            && result.status != ExecutionStatus::Timeout
        {
            // The scheduler takes this for "not here, and not to be started here" whatever the exit status is
            // [ST-10.7].
            result.status = ExecutionStatus::NotInstalled;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::{Operation, Options, Output, Report};
    use crate::standard::AgentName;
    use crate::standard::call::{OsError, OsErrorKind};
    use core::time::Duration;

    fn run(executor: &mut Executor, action: &str, exit: Exit) -> Report {
        let now = Duration::ZERO;
        executor.request(now, Operation::new("db", AgentName::ocf("own", "Db"), action).timeout_ms(1000)).unwrap();
        while let Some(output) = executor.poll_output() {
            match output {
                Output::Spawn(call) => executor.handle_exit(now, call.run, exit.clone()),
                Output::Finished(report) => return report,
                _ => {}
            }
        }
        panic!("{action} did not end")
    }

    /// The ways in which a program cannot be started.
    fn unstartable() -> [Exit; 4] {
        let error =
            |kind, text: &str| Exit::NotStarted(OsError { kind, file: "/db".to_owned(), text: text.to_owned() });
        let found_out_late = Exit::Exited { code: 4, stdout: String::new(), stderr: NEVER_RAN.to_owned() };
        [
            Exit::missing("/db"),
            error(OsErrorKind::Denied, "Permission denied"),
            error(OsErrorKind::Other, "Argument list too long"),
            found_out_late,
        ]
    }

    #[test]
    fn what_cannot_be_started_is_not_there_for_a_probe() {
        for exit in unstartable() {
            let report = run(&mut Executor::new(Options::default()), "monitor", exit.clone());
            assert_eq!(report.status, ExecutionStatus::NotInstalled, "{exit:?}");
            assert!(report.rc != ExitStatus::OK && report.reason.is_some(), "the failure is told: {exit:?}");
        }
    }

    #[test]
    fn a_start_that_never_ran_needs_no_stop_and_a_running_service_does() {
        for exit in unstartable() {
            for before in [None, Some(("monitor", 7)), Some(("stop", 0))] {
                let mut executor = Executor::new(Options::default());
                if let Some((action, code)) = before {
                    run(&mut executor, action, Exit::code(code));
                }
                let start = run(&mut executor, "start", exit.clone());
                assert_ne!((start.rc, start.status), (ExitStatus::OK, ExecutionStatus::Done), "the start has failed");
                let stop = run(&mut executor, "stop", exit.clone());
                assert_eq!((stop.rc, stop.status), (ExitStatus::OK, ExecutionStatus::Done), "{before:?} {exit:?}");
            }
            for (action, code) in [("start", 0), ("start", 1), ("monitor", 0), ("stop", 1)] {
                let mut executor = Executor::new(Options::default());
                run(&mut executor, action, Exit::code(code));
                let stop = run(&mut executor, "stop", exit.clone());
                assert_ne!(stop.rc, ExitStatus::OK, "it may run after {action} {code}: {exit:?}");
            }
            let stop = run(&mut Executor::new(Options::default()), "stop", exit.clone());
            assert_ne!(stop.rc, ExitStatus::OK, "nothing is known: {exit:?}");
        }
    }
}
