//! The calendar of this machine: notices when its clock was set, or its time zone's offset from UTC has changed.

use crate::node::Clock;
use std::time::Duration;

/// How often the calendar is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Smaller differences do not matter, since records count in seconds.
const STEP: Duration = Duration::from_secs(1);

/// The offset of local time from UTC at a time since 1970, in seconds, positive to the east.
pub fn utc_offset(epoch: i64) -> i32 {
    let zone = jiff::tz::TimeZone::system();
    jiff::Timestamp::from_second(epoch).map_or(0, |at| zone.to_offset(at).seconds())
}

/// What a node was told last.
#[derive(Debug, Default)]
pub(crate) struct Calendar {
    announced: Option<(Duration, i32)>,
    next: Duration,
}

impl Calendar {
    /// The calendar time of the clock's origin and the offset from UTC, if the node has to be told: at first, when the
    /// clock was set, and when summer time begins or ends.
    pub(crate) fn poll_change(&mut self, clock: &Clock) -> Option<(Duration, i32)> {
        let now = clock.now();
        if now < self.next {
            return None;
        }
        self.next = now + CHECK_INTERVAL;
        let epoch = clock.epoch();
        self.announce_if_changed(epoch, utc_offset(i64::try_from((epoch + now).as_secs()).unwrap_or(i64::MAX)))
    }

    fn announce_if_changed(&mut self, epoch: Duration, offset: i32) -> Option<(Duration, i32)> {
        if self.announced.is_some_and(|(told, at)| at == offset && told.abs_diff(epoch) < STEP) {
            return None;
        }
        self.announced = Some((epoch, offset));
        self.announced
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_steps_and_summer_time_are_reported() {
        let mut calendar = Calendar::default();
        let at = Duration::from_millis;
        assert_eq!(calendar.announce_if_changed(at(5000), 3600), Some((at(5000), 3600)));
        assert_eq!(calendar.announce_if_changed(at(5900), 3600), None, "the clock is being adjusted");
        assert_eq!(calendar.announce_if_changed(at(6000), 3600), Some((at(6000), 3600)));
        assert_eq!(calendar.announce_if_changed(at(2000), 3600), Some((at(2000), 3600)), "set back");
        assert_eq!(calendar.announce_if_changed(at(2000), 7200), Some((at(2000), 7200)), "summer time");
    }
}
