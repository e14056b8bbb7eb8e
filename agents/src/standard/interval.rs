//! Durations and integers, as Pacemaker reads and prints them.
//!
//! This crate may not import `cib-core`, whose `rules` module reads the same texts. A test of `harness` compares them.

use std::fmt::Write;

/// A number of milliseconds as messages print it: `1s`, `1.371s`, `250ms`, `1m30s`, `1h` [RA-1.5].
///
/// ```
/// assert_eq!(agents::standard::readable_interval(90_000), "1m30s");
/// assert_eq!(agents::standard::readable_interval(1371), "1.371s");
/// ```
pub fn readable_interval(ms: u64) -> String {
    if ms == 0 {
        return "0s".to_owned();
    }
    let mut text = String::new();
    let mut rest = ms;
    for (length, unit) in [(86_400_000, 'd'), (3_600_000, 'h'), (60_000, 'm')] {
        if rest >= length {
            let _ = write!(text, "{}{unit}", rest / length);
            rest %= length;
        }
    }
    if rest >= 1000 {
        let _ = write!(text, "{}", rest / 1000);
        if !rest.is_multiple_of(1000) {
            let _ = write!(text, ".{:03}", rest % 1000);
        }
        text.push('s');
    } else if rest > 0 {
        let _ = write!(text, "{rest}ms");
    }
    text
}

/// A time in meta-data and fence parameters, as milliseconds [IN-3.5]: an ISO 8601 duration, or a number with an
/// optional unit. A number without unit is seconds, and its fraction is dropped. `None` if it is no time, or negative.
///
/// ```
/// use agents::standard::parse_interval_ms;
/// let parsed = ["20", "20S", "5 minutes", "500ms", "PT1M"].map(parse_interval_ms);
/// assert_eq!(parsed, [Some(20_000), Some(20_000), Some(300_000), Some(500), Some(60_000)]);
/// ```
pub fn parse_interval_ms(text: &str) -> Option<u64> {
    match text.strip_prefix('P') {
        Some(elements) => u64::try_from(iso_seconds(elements)?).ok()?.checked_mul(1000),
        None => parse_timeout_ms(text),
    }
}

/// The same without ISO 8601, which Pacemaker does not accept for timeouts [IN-3.4].
pub(crate) fn parse_timeout_ms(text: &str) -> Option<u64> {
    /// The beginning of each unit, and its length in microseconds.
    const UNITS: [(&str, i128); 5] =
        [("s", 1_000_000), ("ms", 1000), ("us", 1), ("m", 60_000_000), ("h", 3_600_000_000)];
    let (number, rest) = leading_integer(text)?;
    let unit = rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.').trim_ascii_start();
    let unit = if unit.is_empty() { "s".to_owned() } else { unit.to_ascii_lowercase() };
    let (_, micros) = UNITS.iter().find(|(name, _)| unit.starts_with(name))?;
    u64::try_from(i128::from(number) * micros / 1000).ok()
}

/// The integer that a text begins with, and the rest of the text [IN-3.2].
pub(crate) fn leading_integer(text: &str) -> Option<(i64, &str)> {
    let text = text.trim_ascii_start();
    let sign = usize::from(text.starts_with(['+', '-']));
    let (number, rest) = text.split_at(sign + text[sign..].bytes().take_while(u8::is_ascii_digit).count());
    Some((number.parse().ok()?, rest))
}

/// The seconds of what follows the `P` of a duration, with years of 365 and months of 30 days [IN-3.6].
fn iso_seconds(elements: &str) -> Option<i64> {
    const DAY: i64 = 86_400;
    let mut rest = elements.split(|c: char| c == '/' || c.is_ascii_whitespace()).next().filter(|it| !it.is_empty())?;
    let (mut years, mut months, mut seconds, mut is_time) = (0, 0, 0_i64, false);
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix('T') {
            (rest, is_time) = (after, true);
            continue;
        }
        let after_colon = rest.strip_prefix(':').filter(|it| !it.starts_with(['+', '-']));
        let (number, after) = leading_integer(after_colon.unwrap_or(rest))?;
        let number = i64::from(i32::try_from(number).ok()?);
        match after.bytes().next()? {
            b'Y' => years = number,
            b'M' if is_time => seconds = seconds.checked_add(number * 60)?,
            b'M' => months = number,
            b'W' => seconds = seconds.checked_add(number * 7 * DAY)?,
            b'D' => seconds = seconds.checked_add(number * DAY)?,
            b'H' => seconds = seconds.checked_add(number * 3600)?,
            b'S' => seconds = seconds.checked_add(number)?,
            _ => return None,
        }
        rest = &after[1..];
    }
    seconds.checked_add((years * 365 + months * 30) * DAY)
}

/// Milliseconds as whole seconds: rounded to nearest, but 1..499 ms gives 1 [RA-1.5].
pub(crate) fn rounded_seconds(ms: u64) -> u64 {
    if ms == 0 { 0 } else { (ms.saturating_add(500) / 1000).max(1) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_specified_examples() {
        for (ms, text) in [
            (0, "0s"),
            (1000, "1s"),
            (1371, "1.371s"),
            (250, "250ms"),
            (90_000, "1m30s"),
            (3_600_000, "1h"),
            (86_400_000 + 1, "1d1ms"),
            (60_000 + 1500, "1m1.500s"),
        ] {
            assert_eq!(readable_interval(ms), text);
        }
    }

    #[test]
    fn seconds_round_to_nearest_but_never_to_none() {
        assert_eq!([0, 1, 499, 500, 1499, 1500].map(rounded_seconds), [0, 1, 1, 1, 1, 2]);
    }
}
