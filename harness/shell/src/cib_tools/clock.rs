//! The wall clock, for tools whose user means "now".

use cib_core::rules::DateTime;
use harness_drive::calendar::utc_offset;
use std::time::{SystemTime, UNIX_EPOCH};

/// The current local time.
#[doc(hidden)]
pub fn local_now() -> DateTime {
    let seconds = match SystemTime::now().duration_since(UNIX_EPOCH) {
        Ok(since) => i64::try_from(since.as_secs()).unwrap_or(i64::MAX),
        Err(before) => -i64::try_from(before.duration().as_secs()).unwrap_or(i64::MAX),
    };
    let seconds = crate::simulated::calendar().unwrap_or(seconds);
    DateTime::from_epoch(seconds, utc_offset(seconds))
}
