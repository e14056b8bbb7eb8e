//! A resource that never ran needs no stop.
//!
//! A program that cannot be started (no such file, no permission, arguments too long) cannot stop anything either, and
//! a failed stop costs the machine. So the executor remembers whether anything of a resource can be running here, and
//! tells an agent that failed from one that never ran.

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
    /// An agent said that it is not running, or it was to be started where nothing was running, and no agent has been
    /// at work since.
    Absent,
    /// An agent has worked on it.
    Possible,
}

/// Whether no agent was at work in a run.
pub(super) fn never_ran(exit: &Exit) -> bool {
    match exit {
        Exit::NotStarted(_) => true,
        Exit::Exited { stderr, .. } => stderr == NEVER_RAN,
        Exit::Answered(answer) => matches!(answer.status, ExecutionStatus::NotInstalled | ExecutionStatus::NoSecrets),
        Exit::Signalled { .. } => false,
    }
}

impl Executor {
    /// Whether something of the cluster may be running here: an agent is at work, or has been and has not reported
    /// since that its resource is stopped. Resources of which no agent has reported anything yet do not count.
    pub fn may_hold_something(&self) -> bool {
        let may_run = |r: &super::queue::Resource| {
            r.presence == Presence::Possible && r.agent.standard != crate::standard::Standard::Stonith
        };
        !self.in_flight.is_empty() || self.resources.values().any(may_run)
    }

    /// Notes what the end of a run tells about its resource, and corrects a result that only says that there was
    /// nothing to run: a stop of what is not there has succeeded, and a probe has found nothing.
    pub(super) fn judge_presence(&mut self, key: OpKey, call: &Call, ran: bool, result: &mut Outcome) {
        let Some(resource) = self.ops.get(&key).and_then(|op| self.resources.get_mut(&op.request.resource)) else {
            return;
        };
        let done = result.status == ExecutionStatus::Done;
        let stop = call.action == "stop";
        if ran {
            let gone = done && if stop { result.rc == ExitStatus::OK } else { result.rc == ExitStatus::NOT_RUNNING };
            resource.presence = if gone { Presence::Absent } else { Presence::Possible };
            return;
        }
        if call.action == "start" && resource.presence == Presence::Unknown {
            resource.presence = Presence::Absent;
        }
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
