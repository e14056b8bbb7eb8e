//! Agents that have outlived an earlier executor on this machine.
//!
//! A resource has one run at a time, also across a restart. Otherwise a probe or a stop could report it stopped just
//! before such an agent starts it.

use super::timers::Timer;
use super::{Executor, KillScope, Output};
use crate::standard::RunId;
use core::time::Duration;

/// An agent that an earlier executor has started, and that may still be changing its resource.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Orphan {
    /// The agent's resource.
    pub resource: String,
    /// The timeout of its operation; 0 for none.
    pub timeout_ms: u64,
    /// The agent's process id, if that is known.
    pub process: Option<u32>,
}

impl Orphan {
    /// An orphan with these fields.
    pub fn new(resource: &str, timeout_ms: u64, process: Option<u32>) -> Self {
        Self { resource: resource.to_owned(), timeout_ms, process }
    }
}

/// A line for the log.
impl core::fmt::Display for Orphan {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let process = self.process.map_or_else(|| "unknown".to_owned(), |process| process.to_string());
        write!(
            f,
            "operations of {} wait for an agent from before the restart (process {process}, timeout {} s)",
            self.resource,
            self.timeout_ms / 1000
        )
    }
}

impl Executor {
    /// Holds back all operations of the orphan's resource until [`Executor::handle_exit`] reports the end of the
    /// returned run. It gets an [`Output::Kill`] when its whole timeout has passed once more, or a stop is requested.
    /// Call this before any request.
    pub fn adopt(&mut self, now: Duration, orphan: &Orphan) -> RunId {
        let run = self.take_run();
        self.orphans.insert(run, orphan.resource.clone());
        if orphan.timeout_ms > 0 {
            self.timers.insert((now.saturating_add(Duration::from_millis(orphan.timeout_ms)), Timer::Orphan(run)));
        }
        run
    }

    pub(super) fn orphan_timed_out(&mut self, run: RunId) {
        self.outputs.push_back(Output::Kill { run, scope: KillScope::Group });
    }

    /// The coordinator does not know of an orphan, and would fence this node if a stop waited for it too long.
    pub(super) fn kill_orphans_of(&mut self, resource: &str) {
        let runs = self.orphans.iter().filter(|(_, of)| *of == resource);
        self.outputs.extend(runs.map(|(&run, _)| Output::Kill { run, scope: KillScope::Group }));
    }

    pub(super) fn has_orphan(&self, resource: &str) -> bool {
        self.orphans.values().any(|of| of == resource)
    }
}
