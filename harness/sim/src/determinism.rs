//! Checks that a run of a test repeats. One that does not has no seed to replay.

use super::trial::Broken;
use super::{BuildError, Simulation};

/// An order of two things is the same by chance in every second run.
const REPETITIONS: usize = 4;

/// What users must look for.
pub(super) const CAUSES: &str = "The usual causes are the real clock, random numbers, the order of a HashMap, threads, \
    `select!` without `biased`, several tasks that wait on one `tokio::sync::watch`, and state that outlives a run.";

/// Repeats a run, and returns the first difference between two repetitions. With `must_fail`, a pass is one too.
pub(super) fn difference(
    must_fail: bool,
    run: impl Fn() -> Result<(Simulation, Option<Broken>), BuildError>,
) -> Result<Option<String>, BuildError> {
    let end = |(_, broken): &(Simulation, Option<Broken>)| broken.as_ref().map(|broken| (broken.time, broken.rule));
    let first = run()?;
    for _ in 1..REPETITIONS {
        let again = run()?;
        #[cfg(feature = "programs")]
        if let Some(difference) = first.0.first_different_call(&again.0) {
            return Ok(Some(difference));
        }
        if end(&first) != end(&again) {
            return Ok(Some("two runs with the same faults end differently".to_owned()));
        }
    }
    Ok((must_fail && first.1.is_none()).then(|| "it has failed once, and passes with the same faults".to_owned()))
}
