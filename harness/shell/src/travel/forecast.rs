//! Predicts the coordinator's actions.

use super::TravelError;
use crate::scheduler::{arguments, clock, run};
use cib_core::xml::{Document, Limits};
use harness_client::forecast::complete_pending;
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
    let outcome = run::preview(&arguments, document, clock(), utc_offset);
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
    let mut cib = Document::parse_with(document, &Limits::file())?;
    complete_pending(&mut cib);
    let mut done = changed(&cib.write(), changes)?;
    for _ in 1..PLANS {
        let mut more = next(&done.after)?;
        // A blocked action is in every plan.
        more.actions.retain(|line| !(is_blocked(line) && done.actions.contains(line)));
        if more.actions.is_empty() {
            break;
        }
        done.actions.extend(more.actions);
        done.after = more.after;
    }
    Ok(done)
}

/// Whether a line of the transition summary is about a blocked action.
fn is_blocked(line: &str) -> bool {
    line.ends_with(" blocked\n") || line.ends_with(" (blocked)\n")
}
