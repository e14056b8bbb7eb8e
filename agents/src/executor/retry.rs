//! Repeats a monitor that has timed out, if its operation has `timeout-retries` [RA-8.13].

use super::Executor;
use super::queue::{Op, OpKey};
use crate::standard::interval::leading_integer;
use core::time::Duration;
use serde::{Deserialize, Serialize};

/// Higher settings count as this.
const MAX_RETRIES: u64 = 10;
/// How many tolerated timeouts are kept for a driver that does not poll them.
const KEPT: usize = 1024;

/// A timeout of a monitor that was not reported, because the monitor is repeated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ToleratedTimeout {
    /// The id of the resource.
    pub resource: String,
    /// The timeout of the monitor.
    pub timeout_ms: u64,
    /// The number of the retry that follows, from 1.
    pub retry: u64,
    /// How many retries are allowed.
    pub retries: u64,
}

impl Op {
    fn allowed_retries(&self) -> u64 {
        let parameters = &self.request.parameters;
        let setting = parameters.get("timeout-retries").or_else(|| parameters.get("CRM_meta_timeout_retries"));
        let applies = self.request.action == "monitor" && self.is_recurring() && !self.cancelled && !self.deleted;
        let retries = setting.filter(|_| applies).and_then(|text| u64::try_from(leading_integer(text)?.0).ok());
        retries.map_or(0, |n| MAX_RETRIES.min(n))
    }
}

impl Executor {
    /// The next tolerated timeout, for the log.
    pub fn poll_tolerated_timeout(&mut self) -> Option<ToleratedTimeout> {
        self.tolerated.pop_front()
    }

    /// Runs an operation again that has timed out. Returns `false` if the timeout counts.
    pub(super) fn retry(&mut self, now: Duration, key: OpKey) -> bool {
        let Some(op) = self.ops.get_mut(&key).filter(|op| op.retries < op.allowed_retries()) else { return false };
        (op.retries, op.timed_out, op.remaining_ms) = (op.retries + 1, false, None);
        if self.tolerated.len() == KEPT {
            self.tolerated.pop_front();
        }
        self.tolerated.push_back(ToleratedTimeout {
            resource: op.request.resource.clone(),
            timeout_ms: op.request.timeout_ms,
            retry: op.retries,
            retries: op.allowed_retries(),
        });
        self.launch(now, key);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Operation, Options, Output};
    use super::*;
    use crate::standard::{AgentName, ExecutionStatus, Exit};
    use std::sync::Arc;

    /// What each run leads to. A run exits with a code, or hangs.
    fn outcomes(action: &str, interval_ms: u64, setting: (&str, &str), runs: &[Option<u8>]) -> Vec<String> {
        let mut operation = Operation::new("db", AgentName::ocf("pacemaker", "Dummy"), action).timeout_ms(1000);
        (operation.interval_ms, operation.changes_only) = (interval_ms, false);
        Arc::make_mut(&mut operation.parameters).insert(setting.0.to_owned(), setting.1.to_owned());
        let (mut executor, mut now) = (Executor::new(Options::default()), Duration::ZERO);
        executor.request(now, operation).unwrap();
        let (mut seen, mut ends) = (Vec::new(), runs.iter());
        while seen.len() < runs.len() {
            match executor.poll_output() {
                Some(Output::Spawn(call)) => {
                    if let Some(Some(code)) = ends.next() {
                        executor.handle_exit(now, call.run, Exit::code(*code));
                    }
                }
                Some(Output::Kill { run, .. }) => executor.handle_exit(now, run, Exit::killed()),
                Some(Output::Finished(report)) if report.status == ExecutionStatus::Timeout => {
                    seen.push("timeout".into())
                }
                Some(Output::Finished(report)) => seen.push(report.rc.0.to_string()),
                _ => {
                    now = executor.poll_timeout().unwrap();
                    executor.handle_timeout(now);
                }
            }
            seen.extend(executor.poll_tolerated_timeout().map(|it| format!("{}/{}", it.retry, it.retries)));
        }
        seen
    }

    #[test]
    fn only_consecutive_timeouts_beyond_the_setting_count() {
        for name in ["timeout-retries", "CRM_meta_timeout_retries"] {
            let seen = outcomes("monitor", 5000, (name, "2"), &[None, Some(0), None, Some(7), None, None, None]);
            assert_eq!(seen, ["1/2", "0", "1/2", "7", "1/2", "2/2", "timeout"]);
        }
        assert_eq!(outcomes("monitor", 5000, ("timeout-retries", "99"), &[None]), ["1/10"]);
    }

    #[test]
    fn other_operations_and_invalid_settings_get_no_retry() {
        for (action, interval_ms, value) in [("start", 0, "2"), ("monitor", 0, "2"), ("monitor", 5000, "-1")] {
            assert_eq!(outcomes(action, interval_ms, ("timeout-retries", value), &[None]), ["timeout"]);
        }
    }
}
