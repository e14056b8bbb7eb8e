//! Shrinks a failing run by removing events as long as it still fails.

use crate::scenario::run::{Broken, RunOptions, end_of};
use crate::scenario::{At, Event, Scenario, Script};
use std::time::Duration;

/// Events within this time of the last one repair everything. Without them no run could settle, and every one would
/// "fail".
const REPAIR_WINDOW: Duration = Duration::from_secs(2);

/// Looks for the shortest list of events with which the run still breaks the same rule, in at most `tries` runs.
pub fn shrink(
    scenario: &Scenario,
    seed: u64,
    options: &RunOptions,
    events: &[At<Event>],
    broken: &Broken,
    tries: usize,
) -> Vec<At<Event>> {
    Script::from(scenario.clone()).shrink(seed, options, events, broken, tries)
}

impl Script {
    /// As [`shrink`].
    pub fn shrink(
        &self,
        seed: u64,
        options: &RunOptions,
        events: &[At<Event>],
        broken: &Broken,
        tries: usize,
    ) -> Vec<At<Event>> {
        let until = options.until.or_else(|| Some(end_of(self, events)));
        shorten(events, broken.invariant == Some(5), tries, |fewer| {
            let again = RunOptions { extra: Some(fewer.to_vec()), until, ..options.clone() };
            self.run(seed, &again).is_ok_and(|o| o.broken.is_some_and(|b| b.is_like(broken)))
        })
    }
}

/// Leaves events out as long as the run `still_fails`. With `keep_repairs`, it fails because the cluster does not
/// settle, so the repairing events are kept.
pub(crate) fn shorten(
    events: &[At<Event>],
    keep_repairs: bool,
    tries: usize,
    mut still_fails: impl FnMut(&[At<Event>]) -> bool,
) -> Vec<At<Event>> {
    let last = events.iter().map(|e| e.time).max().unwrap_or_default();
    let (repairs, mut best): (Vec<_>, Vec<_>) =
        events.iter().cloned().partition(|e| e.time + REPAIR_WINDOW >= last && keep_repairs);
    let mut left = tries;
    let mut chunk = best.len().div_ceil(2);
    while chunk > 0 && left > 0 {
        let mut from = 0;
        while from < best.len() && left > 0 {
            let mut fewer = best.clone();
            fewer.drain(from..(from + chunk).min(best.len()));
            left -= 1;
            let all: Vec<_> = fewer.iter().chain(&repairs).cloned().collect();
            if still_fails(&all) {
                best = fewer;
            } else {
                from += chunk;
            }
        }
        chunk /= 2;
    }
    best.extend(repairs);
    best
}
