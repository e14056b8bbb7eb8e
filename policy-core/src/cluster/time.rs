//! The calendar time of a plan.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A calendar time, to the second. It is made from a `SystemTime`, or from the seconds or the `Duration` since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub(super) i64);

/// The time of an event that was declared without one: that of the first plan after it. The clones of a cluster share
/// it, because the event has happened only once.
#[derive(Clone, Debug, Default)]
pub(super) struct Date(Arc<OnceLock<i64>>);

impl Date {
    /// `now` is the time of the plan that asks, if one does. The result is 0 as long as none has.
    pub(super) fn get(&self, now: Option<i64>) -> i64 {
        now.map(|now| self.0.get_or_init(|| now)).or(self.0.get()).copied().unwrap_or(0)
    }
}

/// In a CIB, the time 0 means "never". This one is also used to read a cluster when no plan gives a time.
pub(super) const EARLIEST: i64 = 1;
/// The last second of the year 9999. Times outside of 1970 to 9999 count as the nearest one inside.
const LATEST: i64 = 253_402_300_799;

impl From<i64> for Time {
    fn from(seconds: i64) -> Time {
        Time(seconds.clamp(EARLIEST, LATEST))
    }
}

impl From<i32> for Time {
    fn from(seconds: i32) -> Time {
        i64::from(seconds).into()
    }
}

impl From<u64> for Time {
    fn from(seconds: u64) -> Time {
        i64::try_from(seconds).unwrap_or(LATEST).into()
    }
}

impl From<Duration> for Time {
    fn from(since_1970: Duration) -> Time {
        since_1970.as_secs().into()
    }
}

impl From<SystemTime> for Time {
    fn from(time: SystemTime) -> Time {
        time.duration_since(UNIX_EPOCH).unwrap_or_default().into()
    }
}
