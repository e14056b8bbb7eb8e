//! When changes were applied, on this member's clock. [SV-1.5]

use super::Position;
use std::time::Duration;

/// A time may be too late by this fraction of its age, or by `RESOLUTION` nanoseconds if that is more.
const PRECISION: i128 = 200;
const RESOLUTION: i128 = 50_000_000;
/// Samples that are added before they are thinned out again.
const THIN_AFTER: usize = 256;

/// Samples that say "all changes up to this position had been applied at this time". Dropping one can only make a
/// change seem younger. Old samples are far apart, so their number grows with the logarithm of time.
#[derive(Default)]
pub(super) struct Timeline {
    /// Ascending. Times are nanoseconds, and negative before the origin of the clock.
    samples: Vec<(Position, i128)>,
    added: usize,
}

fn nanos(time: Duration) -> i128 {
    time.as_nanos() as i128
}

fn age(now: Duration, time: i128) -> Duration {
    Duration::from_nanos((nanos(now) - time).clamp(0, u64::MAX.into()) as u64)
}

fn are_close(now: Duration, earlier: i128, later: i128) -> bool {
    later - earlier <= RESOLUTION.max((nanos(now) - later) / PRECISION)
}

impl Timeline {
    /// Reads the [ages](Self::ages) of another member, as if they had taken no time to arrive.
    pub(super) fn from_ages(now: Duration, ages: Vec<(Position, Duration)>) -> Self {
        Self { samples: ages.into_iter().map(|(at, age)| (at, nanos(now) - nanos(age))).collect(), added: 0 }
    }

    /// The samples, independent of this member's clock.
    pub(super) fn ages(&self, now: Duration) -> Vec<(Position, Duration)> {
        self.samples.iter().map(|(at, time)| (*at, age(now, *time))).collect()
    }

    /// The latest change has just been applied.
    pub(super) fn record(&mut self, now: Duration, at: Position) {
        while self.samples.pop_if(|(other, _)| *other >= at).is_some() {}
        self.samples.push((at, nanos(now)));
        self.added += 1;
        if self.added >= THIN_AFTER {
            self.thin(now);
        }
    }

    fn time_of(&self, at: Position) -> Option<i128> {
        self.samples.get(self.samples.partition_point(|(other, _)| *other < at)).map(|(_, time)| *time)
    }

    /// How long ago a change was applied, at least.
    pub(super) fn age_of(&self, now: Duration, at: Position) -> Duration {
        self.time_of(at).map_or(Duration::ZERO, |time| age(now, time))
    }

    /// Adopts a timeline of the same history if it shows a change to be clearly older. Returns whether it did.
    pub(super) fn merge(&mut self, now: Duration, other: Self) -> bool {
        let is_known = |(at, time): &(_, _)| self.time_of(*at).is_some_and(|own| are_close(now, *time, own));
        if other.samples.iter().all(is_known) {
            return false;
        }
        self.samples.extend(other.samples);
        // A sample says nothing new if a later position has an earlier time.
        self.samples.sort_by_key(|(at, time)| (*time, std::cmp::Reverse(*at)));
        self.samples.dedup_by(|next, kept| next.0 <= kept.0);
        self.thin(now);
        true
    }

    /// Drops each sample whose neighbours are close to each other.
    fn thin(&mut self, now: Duration) {
        for sample in std::mem::take(self).samples {
            if matches!(self.samples[..], [.., before, _] if are_close(now, before.1, sample.1)) {
                self.samples.pop();
            }
            self.samples.push(sample);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_survive_many_restarts_with_few_samples_and_are_never_too_high() {
        const CHANGES: u64 = 100_000;
        let (at, seconds) = (|number| Position { ring: 1, number }, Duration::from_secs);
        let (mut timeline, mut now) = (Timeline::default(), Duration::ZERO);
        for number in 1..=CHANGES {
            now += seconds(1);
            timeline.record(now, at(number));
            if number % 1000 == 0 {
                let ages = std::mem::take(&mut timeline).ages(std::mem::take(&mut now));
                timeline.record(now, at(number));
                assert!(timeline.merge(now, Timeline::from_ages(now, ages.clone())));
                assert!(!timeline.merge(now, Timeline::from_ages(now, ages)));
            }
            assert!(timeline.samples.len() < 3000);
        }
        for number in 1..=CHANGES {
            let age = seconds(CHANGES - number);
            assert!((age - age / 200..=age).contains(&timeline.age_of(now, at(number))), "{number}");
        }
    }
}
