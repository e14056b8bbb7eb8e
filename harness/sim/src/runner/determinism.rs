//! Checks that a run of a test repeats. One that does not has no seed to replay.

use crate::runner::Broken;
use crate::{BuildError, Simulation};

/// How often a pass and a failure are run. An order of two things is the same by chance in every second run.
const RUNS_OF_PASS: usize = 4;
const RUNS_OF_FAILURE: usize = 10;

/// What users must look for.
pub(crate) const CAUSES: &str = "The usual causes are the real clock, random numbers, the order of a HashMap, threads, \
    `select!` without `biased`, several tasks that wait on one `tokio::sync::watch`, and state that outlives a run.";

/// A simulation at its end, and what has gone wrong in it.
pub(crate) type Ended = (Simulation, Option<Broken>);

/// Repeats a run. Returns one of the repetitions, and the first difference between two. With `must_fail`, a pass is a
/// difference too.
pub(crate) fn repeat(
    must_fail: bool,
    run: impl Fn() -> Result<Ended, BuildError>,
) -> Result<(Ended, Option<String>), BuildError> {
    let end = |(_, broken): &Ended| {
        let broken = broken.as_ref()?;
        // A message may list a `HashMap`.
        let mut text = broken.what.clone().into_bytes();
        text.sort_unstable();
        Some((broken.time, broken.rule, text))
    };
    let first = run()?;
    if must_fail && first.1.is_none() {
        return Ok((first, Some("it has failed once, and passes with the same faults".to_owned())));
    }
    for _ in 1..if first.1.is_some() { RUNS_OF_FAILURE } else { RUNS_OF_PASS } {
        let again = run()?;
        #[cfg(feature = "programs")]
        if let Some(difference) = first.0.first_different_call(&again.0) {
            return Ok((first, Some(difference)));
        }
        if end(&first) != end(&again) {
            return Ok((first, Some("two runs with the same faults end differently".to_owned())));
        }
    }
    Ok((first, None))
}
