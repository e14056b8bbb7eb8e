//! Predicts the coordinator's actions.

use super::{TravelError, parsed};
use crate::scheduler::clock;
use crate::scheduler::preview::Preview;
use cib_core::xml::Document;
use harness_client::forecast::complete_pending;
use harness_drive::calendar::utc_offset;
use policy_core::display::report::changes::Row;
use policy_core::display::simulate::Injections;

/// The maximum number of transitions. A cluster that needs more is assumed never to settle.
const PLANS: usize = 20;

/// A plan that was carried out.
pub(super) struct Done {
    actions: Vec<Row>,
    /// The state that it leads to.
    pub(super) after: Document,
}

impl Done {
    /// The lines of the transition summary.
    pub(super) fn summary(&self) -> String {
        if self.actions.is_empty() {
            return "  nothing to change\n".to_owned();
        }
        self.actions.iter().map(|row| format!("{row}\n")).collect()
    }
}

/// Carries out one plan, after changes of the status.
fn changed(cib: Document, changes: &Injections) -> Result<Done, TravelError> {
    let mut preview = Preview::in_zone(cib, clock(), utc_offset)?;
    preview.inject(changes)?;
    let (actions, after) = preview.execute()?;
    Ok(Done { actions, after })
}

/// Carries out the plan for a state.
///
/// # Errors
/// The state cannot be read.
pub(super) fn next(document: &str) -> Result<Done, TravelError> {
    changed(parsed(document)?, &Injections::default())
}

/// Carries out plan after plan until nothing is left to do; all their actions.
///
/// # Errors
/// The state cannot be read, or the changes do not fit it.
pub(super) fn to_the_end(mut cib: Document, changes: &Injections) -> Result<Done, TravelError> {
    complete_pending(&mut cib);
    let mut done = changed(cib, changes)?;
    for _ in 1..PLANS {
        let mut more = changed(done.after.clone(), &Injections::default())?;
        // A blocked action is in every plan.
        more.actions.retain(|row| !(row.is_blocked() && done.actions.contains(row)));
        if more.actions.is_empty() {
            break;
        }
        done.actions.extend(more.actions);
        done.after = more.after;
    }
    Ok(done)
}
