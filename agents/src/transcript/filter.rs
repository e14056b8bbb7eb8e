//! Selects the transcripts that are logged.

use super::{Level, Program, Transcript, is_warning};
use core::time::Duration;
use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The most names that are remembered. Beyond that, all are forgotten.
const MAX_NAMES: usize = 16 * 1024;
/// How many different warnings of one check are remembered.
const MAX_WARNINGS: usize = 16;
/// The size of a burst, and the time for each further transcript: of one name, and of all together.
const EACH: (u32, Duration) = (10, Duration::from_secs(60));
const ALL: (u32, Duration) = (200, Duration::from_secs(10));

/// Leaves out runs that have printed nothing and checks that repeat themselves, and limits the rate of the rest.
#[derive(Debug, Default)]
pub struct LogFilter {
    /// By name, then by action and interval.
    checks: BTreeMap<String, BTreeMap<(String, u64), Check>>,
    limit: RateLimit,
}

/// What a repeating check has reported.
#[derive(Debug, Default)]
struct Check {
    end: String,
    warnings: VecDeque<u64>,
}

impl LogFilter {
    /// Takes the transcript of every run, and returns those that are to be logged.
    pub fn admit(&mut self, now: Duration, transcript: Transcript) -> Option<Transcript> {
        // The failure of an agent is also reported with its result.
        let is_only_report = transcript.program == Program::Command && transcript.level == Level::Failure;
        let has_content = is_only_report || transcript.details().next().is_some();
        if self.is_new(&transcript) && has_content { self.limit.admit(now, transcript) } else { None }
    }

    fn is_new(&mut self, transcript: &Transcript) -> bool {
        let Some(interval) = transcript.interval_ms else {
            // After a restart, the same failure is a new one.
            self.checks.remove(&transcript.name);
            return true;
        };
        if self.checks.len() >= MAX_NAMES {
            self.checks.clear();
        }
        let checks = self.checks.entry(transcript.name.clone()).or_default();
        let check = checks.entry((transcript.action.clone(), interval)).or_default();
        let has_changed = std::mem::replace(&mut check.end, transcript.end.clone()) != transcript.end;
        let warnings = fingerprint(transcript).filter(|warnings| !check.warnings.contains(warnings));
        if let Some(warnings) = warnings {
            check.warnings.push_front(warnings);
            check.warnings.truncate(MAX_WARNINGS);
        }
        has_changed || warnings.is_some()
    }
}

/// A hash of the warnings without their numbers, which are mostly times, process ids and measurements.
fn fingerprint(transcript: &Transcript) -> Option<u64> {
    let mut warnings = transcript.lines.iter().filter(|line| is_warning(line)).peekable();
    warnings.peek()?;
    let mut hasher = DefaultHasher::new();
    warnings.flat_map(|line| line.chars()).filter(|c| c.is_alphabetic()).for_each(|c| c.hash(&mut hasher));
    Some(hasher.finish())
}

/// Token buckets for each name and for all together. Failures have their own, so other output cannot use them up.
#[derive(Debug, Default)]
pub struct RateLimit {
    each: BTreeMap<String, ([Bucket; 2], u32)>,
    all: [Bucket; 2],
}

#[derive(Clone, Copy, Debug, Default)]
struct Bucket {
    full_at: Duration,
}

impl Bucket {
    /// The bucket with one token less, if it has one.
    fn take(self, now: Duration, (burst, period): (u32, Duration)) -> Option<Bucket> {
        let full_at = self.full_at.max(now).saturating_add(period);
        (full_at - now <= period * burst).then_some(Bucket { full_at })
    }
}

impl RateLimit {
    /// Returns the transcript if it is within the limits.
    pub fn admit(&mut self, now: Duration, mut transcript: Transcript) -> Option<Transcript> {
        if self.each.len() >= MAX_NAMES {
            self.each.clear();
        }
        let class = usize::from(transcript.level == Level::Failure);
        let (own, dropped) = self.each.entry(transcript.name.clone()).or_default();
        let Some(taken) = own[class].take(now, EACH).zip(self.all[class].take(now, ALL)) else {
            *dropped = dropped.saturating_add(1);
            return None;
        };
        (own[class], self.all[class]) = taken;
        transcript.dropped = transcript.dropped.saturating_add(std::mem::take(dropped));
        Some(transcript)
    }
}
