//! Alert agents: run at once, in parallel with everything, their results only for the log [RA-7].

use super::timers::Timer;
use super::{Executor, KillScope, Output};
use crate::standard::alert::{AlertEvent, AlertTarget, Moment, call};
use crate::standard::outcome::{outcome, timed_out};
use crate::standard::{Call, ExecutionStatus, Exit, ExitStatus, RunId};
use core::time::Duration;
use std::fmt;

/// An alert agent in flight.
#[derive(Clone, Debug)]
pub(super) struct Running {
    call: Call,
    deadline: Option<Duration>,
    expired: bool,
}

/// How an alert agent ended; as text, the line for the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlertReport {
    /// The id of the run.
    pub run: RunId,
    /// The alert's id.
    pub id: String,
    /// The alert agent's exit status.
    pub rc: ExitStatus,
    /// The execution status.
    pub status: ExecutionStatus,
    /// One line that explains it.
    pub reason: Option<String>,
}

impl AlertReport {
    /// Whether it has succeeded, and need not be logged.
    pub fn is_ok(&self) -> bool {
        self.status == ExecutionStatus::Done && self.rc == ExitStatus::OK
    }
}

impl fmt::Display for AlertReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.status == ExecutionStatus::Done {
            write!(f, "Alert {} completed but exited with status {}", self.id, self.rc)?;
        } else {
            write!(f, "Could not send alert {}: {}", self.id, self.status.text())?;
        }
        self.reason.as_ref().map_or(Ok(()), |reason| write!(f, " ({reason})"))
    }
}

impl Executor {
    /// Starts an alert agent immediately; its result follows as [`Output::Alerted`]. Returns `false` if
    /// [`super::Options::alert_limit`] is reached.
    pub fn alert(&mut self, now: Duration, target: &AlertTarget, event: &AlertEvent, moment: Moment) -> bool {
        if self.alerts.len() >= self.options.alert_limit {
            return false;
        }
        self.alert_sequence += 1;
        let run = self.take_run();
        let call = call(run, target, event, moment, self.alert_sequence, &self.options.version);
        let deadline = (call.timeout_ms > 0).then(|| now.saturating_add(Duration::from_millis(call.timeout_ms)));
        if let Some(at) = deadline {
            self.timers.insert((at, Timer::Alert(run)));
        }
        self.alerts.insert(run, Running { call: call.clone(), deadline, expired: false });
        self.outputs.push_back(Output::Spawn(call));
        true
    }

    /// How many alert agents run.
    pub fn alerts_running(&self) -> usize {
        self.alerts.len()
    }

    pub(super) fn alert_timed_out(&mut self, run: RunId) {
        if let Some(running) = self.alerts.get_mut(&run) {
            running.expired = true;
            self.outputs.push_back(Output::Kill { run, scope: KillScope::Group });
        }
    }

    pub(super) fn alert_ended(&mut self, run: RunId, exit: Exit) {
        let Some(running) = self.alerts.remove(&run) else { return };
        if let Some(at) = running.deadline {
            self.timers.remove(&(at, Timer::Alert(run)));
        }
        let it = if running.expired { timed_out(&running.call) } else { outcome(&running.call, exit) };
        let id = running.call.resource;
        self.outputs.push_back(Output::Alerted(AlertReport {
            run,
            id,
            rc: it.rc,
            status: it.status,
            reason: it.reason,
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::{Operation, Options};
    use crate::standard::AgentName;

    const MOMENT: Moment = Moment { epoch_s: 0, micros: 0, utc_offset_s: 0 };

    fn event() -> AlertEvent {
        AlertEvent::Node { node: "n2".into(), id: 2, member: true }
    }

    fn spawned(executor: &mut Executor) -> Call {
        match executor.poll_output() {
            Some(Output::Spawn(call)) => call,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn alerts_run_beside_everything_and_are_counted() {
        let mut executor = Executor::new(Options { parallel_limit: Some(1), ..Options::default() });
        let now = Duration::from_secs(1);
        executor.request(now, Operation::new("r", AgentName::ocf("p", "A"), "start")).unwrap();
        spawned(&mut executor);
        for sequence in ["1", "2"] {
            assert!(executor.alert(now, &AlertTarget::new("a", "/x"), &event(), MOMENT));
            assert_eq!(spawned(&mut executor).parameters["CRM_alert_node_sequence"], sequence);
        }
        assert_eq!(executor.alerts_running(), 2);
    }

    #[test]
    fn results_are_for_the_log() {
        let mut executor = Executor::new(Options::default());
        let mut ends = Vec::new();
        for how in 0..3 {
            executor.alert(Duration::ZERO, &AlertTarget::new("a", "/x"), &event(), MOMENT);
            let run = spawned(&mut executor).run;
            if how == 2 {
                assert_eq!(executor.poll_timeout(), Some(Duration::from_secs(30)));
                executor.handle_timeout(Duration::from_secs(30));
                assert_eq!(executor.poll_output(), Some(Output::Kill { run, scope: KillScope::Group }));
            }
            executor.handle_exit(Duration::ZERO, run, if how == 2 { Exit::killed() } else { Exit::code(how) });
            let Some(Output::Alerted(report)) = executor.poll_output() else { panic!("its end") };
            ends.push((report.is_ok(), report.to_string()));
        }
        let line = "Could not send alert a: Timed out (Alert agent did not complete within 30s)";
        assert!(ends[0].0 && !ends[1].0 && !ends[2].0);
        assert_eq!(ends[1].1, "Alert a completed but exited with status 1");
        assert_eq!(ends[2].1, line);
        assert_eq!((executor.poll_timeout(), executor.alerts_running()), (None, 0));
    }

    #[test]
    fn alerts_beyond_the_limit_are_refused_until_one_ends() {
        let mut executor = Executor::new(Options { alert_limit: 2, ..Options::default() });
        let alert =
            |executor: &mut Executor| executor.alert(Duration::ZERO, &AlertTarget::new("a", "/x"), &event(), MOMENT);
        assert_eq!([(); 3].map(|()| alert(&mut executor)), [true, true, false]);
        let run = spawned(&mut executor).run;
        executor.handle_exit(Duration::ZERO, run, Exit::code(0));
        assert_eq!(executor.alerts_running(), 1);
        assert!(alert(&mut executor));
    }
}
