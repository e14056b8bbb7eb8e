//! Predicts the scheduler's actions with `crm_simulate`.

use super::TravelError;
use crate::scheduler::{arguments, clock, run};
use harness_drive::calendar::utc_offset;

/// The maximum number of transitions. A cluster that needs more is assumed never to settle.
const PLANS: usize = 20;

/// A plan that was carried out.
pub(super) struct Done {
    /// Lines of the transition summary.
    pub(super) actions: Vec<String>,
    /// The state that it leads to.
    pub(super) after: String,
}

/// Carries out one plan, after changes that options of `crm_simulate` name.
///
/// # Errors
/// The state cannot be read, or the changes do not fit it.
pub(super) fn changed(document: &str, changes: &[String]) -> Result<Done, TravelError> {
    let words = ["-x", "-", "-S", "-O", "-"].map(str::to_owned);
    let arguments = arguments::try_parse(&[&words[..], changes].concat())?;
    let outcome = run::run_in(&arguments, document, clock(), utc_offset);
    let told = outcome.report.merged();
    let after = outcome.result.filter(|_| outcome.exit == run::exit::OK);
    let message = told.lines().last().unwrap_or_default().trim_start_matches("crm_simulate: ");
    let after = after.ok_or_else(|| TravelError::Simulate { output: message.to_owned() })?;
    let actions = crate::texts::actions(&told).map(|line| format!("{line}\n")).collect();
    Ok(Done { actions, after })
}

/// Carries out the plan for a state.
///
/// # Errors
/// The state cannot be read.
pub(super) fn next(document: &str) -> Result<Done, TravelError> {
    changed(document, &[])
}

/// Carries out plan after plan until nothing is left to do; all their actions.
///
/// # Errors
/// The state cannot be read, or the changes do not fit it.
pub(super) fn to_the_end(document: &str, changes: &[String]) -> Result<Done, TravelError> {
    let mut done = changed(document, changes)?;
    for _ in 1..PLANS {
        let more = next(&done.after)?;
        if more.actions.is_empty() {
            break;
        }
        done.actions.extend(more.actions);
        done.after = more.after;
    }
    Ok(done)
}
