//! Checks that a run of a test repeats. One that does not has no seed to replay.

use crate::runner::Broken;
use crate::{BuildError, Simulation};

/// How often a pass and a failure are run. An order of two things is the same by chance in every second run.
const RUNS_OF_PASS: usize = 4;
const RUNS_OF_FAILURE: usize = 10;

/// What users must look for.
pub(crate) fn causes() -> String {
    let causes = "The usual causes are the real clock, random numbers, the order of a HashMap, threads, and state that \
        outlives a run.";
    #[cfg(feature = "programs")]
    if !testnet::tasks::IS_SEEDED {
        return format!(
            "{causes}\nTokio also makes random choices: in `select!` without `biased`, and among tasks that wait on \
            one `watch`. The seed decides those if you run the tests with\n  RUSTFLAGS=\"--cfg tokio_unstable\""
        );
    }
    causes.to_owned()
}

/// What a run records.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Recording {
    /// Only what its verdict or a search needs.
    Minimal,
    /// Also digests of the programs' requests, to compare it with another run.
    Requests,
    /// Also the programs' `tracing` events, to report it.
    Events,
}

/// A simulation at its end, and what has gone wrong in it.
pub(crate) type Ended = (Simulation, Option<Broken>);

/// Repeats a run. Returns one of the repetitions, and the first difference between two. With `must_fail`, a pass is a
/// difference too.
pub(crate) fn repeat(
    must_fail: bool,
    run: impl Fn(Recording) -> Result<Ended, BuildError>,
) -> Result<(Ended, Option<String>), BuildError> {
    let end = |(_, broken): &Ended| {
        let broken = broken.as_ref()?;
        // A message may list a `HashMap`.
        let mut text = broken.what.clone().into_bytes();
        text.sort_unstable();
        Some((broken.time, broken.rule, text))
    };
    let first = run(Recording::Events)?;
    if must_fail && first.1.is_none() {
        return Ok((first, Some("it has failed once, and passes with the same faults".to_owned())));
    }
    for _ in 1..if first.1.is_some() { RUNS_OF_FAILURE } else { RUNS_OF_PASS } {
        let again = run(Recording::Requests)?;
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
