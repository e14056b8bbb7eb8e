//! Probes that check a history at the end of maintenance ([OW-11]).
//!
//! Their results are not recorded. They would replace the entry of the start, by which the scheduler knows that a
//! parameter has changed since.

use super::{Controller, Operation, Report, WriteEnd, op_status};
use crate::scheduler::Reprobes;
use crate::scheduler::planner::reprobes::{IN_MAINTENANCE, LEAVING, REPROBE};

impl Operation {
    /// Whether it is a probe that checks a history.
    pub(super) fn is_reprobe(&self) -> bool {
        self.is_probe() && self.meta(REPROBE).is_some()
    }
}

impl Controller {
    /// Records which histories may be outdated. Call it before the graph of that plan is passed on.
    #[doc(hidden)]
    pub fn handle_reprobes(&mut self, reference: u64, reprobes: Reprobes) {
        if let Some(role) = self.coordinating.as_mut().filter(|role| role.calculation().expects(reference)) {
            role.reprobes_mut().replace(reprobes);
            self.write_reprobes();
        }
    }

    /// Brings the lists in the CIB up to date.
    pub(super) fn write_reprobes(&mut self) {
        if let Some(write) = self.coordinating.as_mut().and_then(|role| role.reprobes_mut().take_write()) {
            self.write(vec![write], WriteEnd::Nothing);
        }
    }

    /// Answers such a probe. A history that it contradicts is deleted, so that an ordinary probe follows.
    /// Returns `false` for a result that has to be recorded instead.
    pub(super) fn end_reprobe(&mut self, operation: &Operation, report: &Report) -> bool {
        if !operation.is_reprobe() {
            return false;
        }
        let history = self.lrm(operation.remote.as_deref()).and_then(|lrm| lrm.remembered.get(&operation.resource));
        let expects_stopped = operation.target_rc == 7;
        let is_leaving = operation.meta(IN_MAINTENANCE) == Some(LEAVING);
        let rc = match (report.op_status, report.rc) {
            // Only the history of a migration's source shows it here, and that may be deleted.
            _ if !expects_stopped && history.is_some_and(|it| it.shows_stopped()) => 1,
            (op_status::DONE, 0 | 190) => 0,
            (op_status::DONE, 8 | 191) => 8,
            (_, 9) => 1,
            (op_status::DONE, 7) if is_leaving => 7,
            // The administrator may have stopped it, or be replacing its agent.
            _ if operation.meta(IN_MAINTENANCE).is_some() && !(is_leaving && expects_stopped) => operation.target_rc,
            (op_status::NOT_CONNECTED, _) if !expects_stopped => return false,
            // It does not run, or cannot: invalid parameter, not installed, not configured.
            (_, 2 | 5 | 6 | 7) if expects_stopped => 7,
            _ => 1,
        };
        if rc != operation.target_rc {
            self.clear_for_probe(operation.remote.as_deref(), &operation.agent);
        }
        self.reply(operation, Report { rc, ..Report::default() });
        true
    }
}
