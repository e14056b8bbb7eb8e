//! Times in the forms that people type and read.

use jiff::civil::{Date, DateTime, Time, Weekday};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ZonedDateTime};

/// A text is not a time in any of the accepted forms.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("Invalid time string '{text}'")]
pub struct InvalidTime {
    text: String,
}

/// A period, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Period {
    /// The start, inclusive.
    pub from: Option<i64>,
    /// The end, exclusive.
    pub to: Option<i64>,
}

impl Period {
    /// Whether the period contains this time.
    pub fn has(self, time: i64) -> bool {
        self.from.is_none_or(|from| time >= from) && self.to.is_none_or(|to| time < to)
    }
}

fn local(time: i64) -> ZonedDateTime {
    Timestamp::from_millisecond(time).unwrap_or_default().to_zoned_datetime(TimeZone::system())
}

/// Writes `2025-06-15 16:04:10`, in the time zone of this machine.
pub fn day_and_time(time: i64) -> String {
    local(time).strftime("%Y-%m-%d %H:%M:%S").to_string()
}

/// Writes `16:04:10`.
pub fn time_of_day(time: i64) -> String {
    local(time).strftime("%H:%M:%S").to_string()
}

const MONTHS: [&str; 12] = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const DAYS: [(&str, Weekday); 7] = [
    ("mon", Weekday::Monday),
    ("tue", Weekday::Tuesday),
    ("wed", Weekday::Wednesday),
    ("thu", Weekday::Thursday),
    ("fri", Weekday::Friday),
    ("sat", Weekday::Saturday),
    ("sun", Weekday::Sunday),
];

/// Reads a time such as `10:15`, `15h22m`, `2pm`, `2025/6/15 2pm`, `Sun 5 20:46`, `yesterday 23:00`, `2 hours ago` or
/// `now`. If it is incomplete, the last such time before `now` is meant.
///
/// # Errors
/// `Invalid time string 'xxxx'`.
pub fn parse(text: &str, now: &ZonedDateTime) -> Result<i64, InvalidTime> {
    read(text, now).map(|at| at.timestamp().as_millisecond()).ok_or_else(|| InvalidTime { text: text.to_owned() })
}

#[derive(Default)]
struct Found {
    date: Option<Date>,
    month: Option<i8>,
    day: Option<i8>,
    weekday: Option<Weekday>,
    time: Option<Time>,
}

fn read(text: &str, now: &ZonedDateTime) -> Option<ZonedDateTime> {
    let text = text.trim();
    // A time with a zone does not depend on the zone of this machine.
    if let Ok(at) = text.parse::<Timestamp>() {
        return Some(at.to_zoned_datetime(now.time_zone().clone()));
    }
    let words: Vec<String> = text.to_ascii_lowercase().split([' ', ',']).map(str::to_owned).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).filter(|word| !word.is_empty()).collect();
    if let [number, unit, "ago"] = words[..] {
        let number: i64 = number.parse().ok()?;
        let span = match unit.trim_end_matches('s') {
            "second" | "sec" => Span::new().try_seconds(number),
            "minute" | "min" => Span::new().try_minutes(number),
            "hour" => Span::new().try_hours(number),
            "day" => Span::new().try_days(number),
            "week" => Span::new().try_weeks(number),
            _ => return None,
        };
        return now.checked_sub(span.ok()?).ok();
    }
    let mut found = Found::default();
    for word in &words {
        match *word {
            "now" => return (words.len() == 1).then(|| now.clone()),
            "today" => found.date = Some(now.date()),
            "yesterday" => found.date = now.date().yesterday().ok(),
            word => found.take(word)?,
        }
    }
    if words.is_empty() {
        return None;
    }
    found.complete(now)
}

impl Found {
    fn take(&mut self, word: &str) -> Option<()> {
        if let Some((date, time)) = word.split_once('t').filter(|(date, time)| date.len() >= 8 && !time.is_empty()) {
            self.take(date)?;
            return self.take(time);
        }
        if let Some(date) = date(word) {
            self.date = Some(date);
        } else if let Some(time) = time(word) {
            self.time = Some(time);
        } else if let Some(month) = MONTHS.iter().position(|month| word.starts_with(month)) {
            self.month = Some(month as i8 + 1);
        } else if let Some((_, day)) = DAYS.iter().find(|(name, _)| word.starts_with(name)) {
            self.weekday = Some(*day);
        } else {
            let number: i16 = word.parse().ok()?;
            match number {
                1..=31 => self.day = Some(number as i8),
                // The year of `Sun Jun 15 16:04:10 2025`.
                1970.. => self.date = Some(Date::new(number, self.month?, self.day?).ok()?),
                _ => return None,
            }
        }
        Some(())
    }

    fn complete(self, now: &ZonedDateTime) -> Option<ZonedDateTime> {
        let time = self.time.unwrap_or_default();
        let at = |date: Date| DateTime::from_parts(date, time).to_zoned_datetime(now.time_zone().clone()).ok();
        if let Some(date) = self.date {
            return at(date);
        }
        if self.month.is_none() && self.day.is_none() && self.weekday.is_none() {
            let today = at(now.date())?;
            return if today > *now { at(now.date().yesterday().ok()?) } else { Some(today) };
        }
        // Looks for the last day that fits.
        let fits = |date: &Date| {
            self.month.is_none_or(|month| date.month() == month)
                && self.day.is_none_or(|day| date.day() == day)
                && (self.weekday.is_none_or(|day| date.weekday() == day))
        };
        let mut date = now.date();
        for _ in 0..4 * 366 {
            if fits(&date) && at(date).is_some_and(|at| at <= *now) {
                return at(date);
            }
            date = date.yesterday().ok()?;
        }
        None
    }
}

/// `2025-6-15`, `2025/06/15` or `20250615`.
fn date(word: &str) -> Option<Date> {
    let mut numbers = word.split(['-', '/']).map(|number| number.parse::<i16>().ok());
    let date = match (numbers.next()?, numbers.next(), numbers.next(), numbers.next()) {
        (Some(year), Some(Some(month)), Some(Some(day)), None) if year >= 1970 => {
            Date::new(year, i8::try_from(month).ok()?, i8::try_from(day).ok()?)
        }
        _ if word.len() == 8 && word.bytes().all(|b| b.is_ascii_digit()) => {
            Date::new(word[..4].parse().ok()?, word[4..6].parse().ok()?, word[6..].parse().ok()?)
        }
        _ => return None,
    };
    date.ok()
}

/// `16:04`, `16:04:10.5`, `2pm`, `2:30pm`, `15h22m`, `15h`.
fn time(word: &str) -> Option<Time> {
    let (word, noon) = match (word.strip_suffix("pm"), word.strip_suffix("am")) {
        (Some(word), _) => (word, Some(12)),
        (_, Some(word)) => (word, Some(0)),
        _ => (word, None),
    };
    let text = word.replace(['h', 'm'], ":").replace('s', "");
    let text = text.trim_end_matches(':');
    if noon.is_none() && text == word && !word.contains(':') {
        return None;
    }
    let mut parts = text.split(':');
    let mut hour: i8 = parts.next()?.parse().ok()?;
    let minute: i8 = parts.next().map_or(Some(0), |minute| minute.parse().ok())?;
    let seconds: f64 = parts.next().map_or(Some(0.0), |seconds| seconds.parse().ok())?;
    if parts.next().is_some() || !(0.0..60.0).contains(&seconds) {
        return None;
    }
    if let Some(noon) = noon {
        hour = if (1..=12).contains(&hour) { hour % 12 + noon } else { return None };
    }
    Time::new(hour, minute, seconds as i8, (seconds.fract() * 1e3) as i32 * 1_000_000).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_they_are_typed() {
        // A Wednesday.
        let now: ZonedDateTime = "2025-06-18T03:00:00+02:00[Europe/Berlin]".parse().unwrap();
        let read = |text: &str| {
            parse(text, &now).map(|at| {
                Timestamp::from_millisecond(at)
                    .unwrap()
                    .to_zoned_datetime(now.time_zone().clone())
                    .strftime("%F %T")
                    .to_string()
            })
        };
        for (typed, meant) in [
            ("02:13", "2025-06-18 02:13:00"),
            ("10:15", "2025-06-17 10:15:00"),
            ("15h22m", "2025-06-17 15:22:00"),
            ("Sun 15 20:46", "2025-06-15 20:46:00"),
            ("2025/6/15 2pm", "2025-06-15 14:00:00"),
            ("2025-06-15 16:00:00", "2025-06-15 16:00:00"),
            ("2025-06-15T16:00", "2025-06-15 16:00:00"),
            ("2025-06-15T14:00:00Z", "2025-06-15 16:00:00"),
            ("Sun Jun 15 16:04:10 2025", "2025-06-15 16:04:10"),
            ("Dec 24", "2024-12-24 00:00:00"),
            ("yesterday 12am", "2025-06-17 00:00:00"),
            ("2 hours ago", "2025-06-18 01:00:00"),
            ("now", "2025-06-18 03:00:00"),
        ] {
            assert_eq!(read(typed).as_deref(), Ok(meant), "{typed}");
        }
        for wrong in ["", "xxxx", "25:00", "13pm", "2025-13-01", "99", "now and then", "99999999999 days ago"] {
            assert_eq!(read(wrong).unwrap_err().to_string(), format!("Invalid time string '{wrong}'"));
        }
    }
}
