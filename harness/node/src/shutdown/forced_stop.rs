//! Stops all resources of this machine without the coordinator, because its watchdog would otherwise reset it
//! ([OW-10.4]).

use crate::context::Context;
use crate::inventory::{self, Inventory, Observation};
use crate::supervisor::{Configuration, StopPlan};
use crate::watchdog::StopProgress;
use agents::executor::{self, Report};

/// Tells the tokens of these operations from those of the controller.
const TOKEN: &str = "forced-";

#[derive(Clone, Debug, Default)]
pub(crate) struct ForcedStop(State);

#[derive(Clone, Debug, Default)]
enum State {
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
        match self.0 {
            State::NotNeeded => StopProgress::NotNeeded,
            State::Running { .. } => StopProgress::Running,
            State::Ended => StopProgress::Ended,
        }
    }

    /// Plans the stops. Returns what to tell the administrator.
    pub(crate) fn begin(&mut self, cx: &Context<'_>, inventory: &Inventory) -> String {
        debug_assert_eq!(self.progress(), StopProgress::NotNeeded, "the resources are stopped once");
        let resources = inventory::resources(inventory);
        let configuration = Configuration::of(cx).without_maintenance();
        let plan = configuration.and_then(|it| StopPlan::new(&it, &resources, cx.calendar()));
        self.0 = State::Running { plan: plan.unwrap_or_default(), operations: 0 };
        let names = resources.keys().cloned().collect::<Vec<_>>().join(", ");
        format!("stopping {names}, because the watchdog would otherwise reset this machine")
    }

    /// An operation has ended that the controller has not asked for. Returns its result if it is one of these stops.
    pub(crate) fn handle_report<'a>(&mut self, report: &'a Report) -> Option<Observation<'a>> {
        let State::Running { plan, operations } = &mut self.0 else { return None };
        let (token, seen) = report.token.strip_prefix(TOKEN).zip(Observation::of(report))?;
        plan.ended(&Report { token: token.to_owned(), ..report.clone() });
        *operations = operations.saturating_sub(1);
        Some(seen)
    }

    /// Passes the operations that are ready to `start`, which says whether they run. Returns whether the last has
    /// ended.
    pub(crate) fn advance(
        &mut self,
        inventory: &Inventory,
        mut start: impl FnMut(executor::Operation) -> bool,
    ) -> bool {
        let State::Running { plan, operations } = &mut self.0 else { return false };
        for mut operation in plan.ready(&inventory::resources(inventory)) {
            operation.token.insert_str(0, TOKEN);
            *operations += usize::from(start(operation));
        }
        let has_ended = *operations == 0;
        if has_ended {
            self.0 = State::Ended;
        }
        has_ended
    }
}
