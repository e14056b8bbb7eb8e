//! Extends the calendar of `jiff`, which ends with the year 9999, to Pacemaker's 32-bit years.
//!
//! The Gregorian calendar repeats every 400 years, weekdays included, so each year is mapped into the first cycle.

use jiff::SignedDuration;
use jiff::civil::{Date, date};

const CYCLE_YEARS: i64 = 400;
const CYCLE_DAYS: i64 = 146_097;

/// The year from 1 to 400 that has the same calendar.
fn equivalent_year(year: i64) -> i16 {
    (year - 1).rem_euclid(CYCLE_YEARS) as i16 + 1
}

fn equivalent_date(year: i64, ordinal: i64) -> Date {
    date(equivalent_year(year), 1, 1).saturating_add(SignedDuration::from_hours((ordinal - 1) * 24))
}

/// Days in `year`.
pub(crate) fn year_length(year: i64) -> i64 {
    equivalent_date(year, 1).days_in_year().into()
}

/// Days in month 1 to 12 of `year`; 0 for another month.
pub(crate) fn month_length(year: i64, month: i64) -> i64 {
    Date::new(equivalent_year(year), month.try_into().unwrap_or(0), 1).map_or(0, |first| first.days_in_month().into())
}

/// The day of the year (from 1) of a day of a month.
pub(crate) fn ordinal(year: i64, month: i64, day: i64) -> i64 {
    (1..month).map(|m| month_length(year, m)).sum::<i64>() + day
}

/// Month (from 1) and day of the month (from 1) of a day of the year. A day beyond the year's end is taken as its last.
pub(crate) fn month_and_day(year: i64, ordinal: i64) -> (i64, i64) {
    let date = equivalent_date(year, ordinal.clamp(1, year_length(year)));
    (date.month().into(), date.day().into())
}

/// Days from 0001-01-01 to the first day of `year`.
pub(crate) fn days_before_year(year: i64) -> i64 {
    let in_cycle = equivalent_date(year, 1).duration_since(date(1, 1, 1)).as_hours() / 24;
    (year - 1).div_euclid(CYCLE_YEARS) * CYCLE_DAYS + in_cycle
}

/// Year and day of the year of the day that is `number` days after 0001-01-01.
pub(crate) fn year_and_ordinal(number: i64) -> (i64, i64) {
    let date = equivalent_date(1, number.rem_euclid(CYCLE_DAYS) + 1);
    (number.div_euclid(CYCLE_DAYS) * CYCLE_YEARS + i64::from(date.year()), date.day_of_year().into())
}

/// Weeks in the ISO year `year`: 52 or 53.
pub(crate) fn weeks_in_year(year: i64) -> i64 {
    equivalent_date(year, 4).iso_week_date().weeks_in_year().into()
}

/// ISO year, week and weekday (Monday is 1) of a day of the year.
pub(crate) fn iso_week(year: i64, ordinal: i64) -> (i64, i64, i64) {
    let iso = equivalent_date(year, ordinal).iso_week_date();
    let year = year + i64::from(iso.year() - equivalent_year(year));
    (year, iso.week().into(), iso.weekday().to_monday_one_offset().into())
}

/// Day number (days after 0001-01-01) of an ISO week date.
pub(crate) fn day_of_iso_week(year: i64, week: i64, day: i64) -> i64 {
    // 4 January is always in week 1.
    let (_, _, weekday) = iso_week(year, 4);
    days_before_year(year) + 3 + (week - 1) * 7 + day - weekday
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_numbers_round_trip() {
        for number in (-800_000..4_000_000).step_by(97) {
            let (year, day) = year_and_ordinal(number);
            assert!((1..=year_length(year)).contains(&day));
            assert_eq!(days_before_year(year) + day - 1, number);
            let (month, of_month) = month_and_day(year, day);
            assert_eq!(ordinal(year, month, of_month), day);
        }
    }

    #[test]
    fn iso_weeks_round_trip() {
        for number in 0..800_000 {
            let (year, day) = year_and_ordinal(number);
            let (iso_year, week, weekday) = iso_week(year, day);
            assert_eq!(day_of_iso_week(iso_year, week, weekday), number, "{year} {day} {iso_year} {week} {weekday}");
        }
    }
}
