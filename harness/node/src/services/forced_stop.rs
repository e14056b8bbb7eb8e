//! Stops all resources of this machine without the coordinator, because its watchdog would otherwise reset it
//! ([OW-10.3]).

use super::Services;
use crate::inventory::{self, Observation};
use crate::supervisor::StopPlan;
use crate::watchdog::StopProgress;
use agents::executor::Report;
use harness_ownership::Outcome;
use std::time::Duration;

/// Tells the tokens of these operations from those of the controller.
const TOKEN: &str = "forced-";

#[derive(Clone, Debug, Default)]
pub(crate) enum ForcedStop {
    #[default]
    NotNeeded,
    Running {
        plan: StopPlan,
        operations: usize,
    },
    Ended,
}

impl ForcedStop {
    pub(crate) fn progress(&self) -> StopProgress {
        match self {
            ForcedStop::NotNeeded => StopProgress::NotNeeded,
            ForcedStop::Running { .. } => StopProgress::Running,
            ForcedStop::Ended => StopProgress::Ended,
        }
    }
}

impl Services {
    pub(crate) fn begin_forced_stop(&mut self, now: Duration) {
        let resources = inventory::resources(self.machines.inventory());
        let names = resources.keys().cloned().collect::<Vec<_>>().join(", ");
        self.call_attention(format!("stopping {names}, because the watchdog would otherwise reset this machine"));
        let configuration = self.configuration_for_supervisor().without_maintenance();
        let plan = configuration.and_then(|it| StopPlan::new(&it, &resources, self.config.epoch + now));
        self.forced_stop = ForcedStop::Running { plan: plan.unwrap_or_default(), operations: 0 };
        self.continue_forced_stop(now);
    }

    /// An operation has ended that the controller has not asked for.
    pub(super) fn take_forced_result(&mut self, now: Duration, report: &Report) {
        let ForcedStop::Running { plan, operations } = &mut self.forced_stop else { return };
        let Some((token, seen)) = report.token.strip_prefix(TOKEN).zip(Observation::of(report)) else { return };
        plan.ended(&Report { token: token.to_owned(), ..report.clone() });
        *operations = operations.saturating_sub(1);
        self.machines.record_forced(&seen);
        if seen.outcome() == Outcome::Stopped {
            self.ownership.release_claims(&context!(self, self.last_pass), None, &report.resource);
            self.controller.forget_resource(now, None, &report.resource);
        }
        self.continue_forced_stop(now);
    }

    fn continue_forced_stop(&mut self, now: Duration) {
        let ForcedStop::Running { plan, operations } = &mut self.forced_stop else { return };
        for mut operation in plan.ready(&inventory::resources(self.machines.inventory())) {
            operation.token.insert_str(0, TOKEN);
            *operations += usize::from(self.executor.request(now, operation).is_ok());
        }
        if *operations == 0 {
            self.forced_stop = ForcedStop::Ended;
            if !self.may_leave() {
                self.call_attention("resources may still be active, so the watchdog will reset this machine");
            }
        }
    }
}
