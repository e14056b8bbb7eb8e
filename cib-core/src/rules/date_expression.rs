//! Evaluation of `date_expression`, `duration` and `date_spec` [IN-6.3, IN-6.4].

use super::context::{Context, Evaluation};
use super::date::DateTime;
use super::malformed::Malformed;
use super::value::{is_c_space, parse_integer};
use crate::xml::{Document, XmlNode};

/// The position of "now" relative to a date expression.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DateVerdict {
    /// Inside the range; passes.
    InRange,
    /// The date specification matches; passes.
    Satisfied,
    /// Before the range.
    Before,
    /// After the range.
    After,
    /// The expression cannot be evaluated, and why.
    Malformed(Malformed),
}

/// Evaluates one `date_expression`, and records its next change.
pub(super) fn evaluate(
    doc: &Document,
    node: XmlNode,
    context: &Context<'_>,
    evaluation: &mut Evaluation,
) -> DateVerdict {
    verdict(doc, node, context, evaluation).unwrap_or_else(DateVerdict::Malformed)
}

fn verdict(
    doc: &Document,
    node: XmlNode,
    context: &Context<'_>,
    evaluation: &mut Evaluation,
) -> Result<DateVerdict, Malformed> {
    if doc.id(node).is_none() {
        return Err(Malformed::Missing("id"));
    }
    let now = &context.now;
    let date = |name: &'static str| {
        let text = doc.attr(node, name);
        text.map(|text| DateTime::parse(text, &context.local).map_err(|_| Malformed::Attribute(name, text.into())))
            .transpose()
    };
    let operation = doc.attr(node, "operation").unwrap_or("in_range");
    match operation.to_ascii_lowercase().as_str() {
        "gt" => {
            let start = date("start")?.ok_or(Malformed::Requires("gt", "start"))?;
            if *now > start {
                return Ok(DateVerdict::InRange);
            }
            evaluation.may_change_at(now, start.add_seconds(1));
            Ok(DateVerdict::Before)
        }
        "lt" => {
            let end = date("end")?.ok_or(Malformed::Requires("lt", "end"))?;
            if *now >= end {
                return Ok(DateVerdict::After);
            }
            evaluation.may_change_at(now, end);
            Ok(DateVerdict::InRange)
        }
        "in_range" => {
            let (start, mut end) = (date("start")?, date("end")?);
            if let (None, Some(start), Some(duration)) = (end, start, doc.child(node, "duration")) {
                end = Some(add_duration(doc, duration, start)?);
            }
            in_range(now, start, end, evaluation)
        }
        "date_spec" => {
            let spec = doc.child(node, "date_spec").ok_or(Malformed::Missing("date_spec"))?;
            date_spec(doc, spec, now)
        }
        _ => Err(Malformed::Attribute("operation", operation.into())),
    }
}

/// Both limits are inclusive.
fn in_range(
    now: &DateTime,
    start: Option<DateTime>,
    end: Option<DateTime>,
    evaluation: &mut Evaluation,
) -> Result<DateVerdict, Malformed> {
    if start.is_none() && end.is_none() {
        return Err(Malformed::Unbounded);
    }
    if let Some(start) = start.filter(|start| now < start) {
        evaluation.may_change_at(now, start);
        return Ok(DateVerdict::Before);
    }
    if let Some(end) = end {
        if *now > end {
            return Ok(DateVerdict::After);
        }
        evaluation.may_change_at(now, end.add_seconds(1));
    }
    Ok(DateVerdict::InRange)
}

/// `start` plus the attributes of a `duration`, largest unit first.
fn add_duration(doc: &Document, node: XmlNode, start: DateTime) -> Result<DateTime, Malformed> {
    if doc.id(node).is_none() {
        return Err(Malformed::ChildWithoutId("duration"));
    }
    type Add = fn(DateTime, i64) -> DateTime;
    let units: [(&str, Add); 7] = [
        ("years", DateTime::add_years),
        ("months", DateTime::add_months),
        ("weeks", |date, weeks| date.add_days(weeks * 7)),
        ("days", DateTime::add_days),
        ("hours", |date, hours| date.add_seconds(hours * 3600)),
        ("minutes", |date, minutes| date.add_seconds(minutes * 60)),
        ("seconds", DateTime::add_seconds),
    ];
    units.into_iter().try_fold(start, |date, (name, add)| {
        let Some(text) = doc.attr(node, name) else { return Ok(date) };
        let amount = parse_integer(text).filter(|amount| i32::try_from(*amount).is_ok());
        amount.map(|amount| add(date, amount)).ok_or_else(|| Malformed::Number(name, text.into()))
    })
}

/// The first range that does not hold decides.
fn date_spec(doc: &Document, node: XmlNode, now: &DateTime) -> Result<DateVerdict, Malformed> {
    if doc.id(node).is_none() {
        return Err(Malformed::ChildWithoutId("date_spec"));
    }
    let (month, day) = now.month_and_day();
    let (hour, minute, second) = now.hour_minute_second();
    let (week_year, week, weekday) = now.iso_week();
    let fields: [(&str, i64); 10] = [
        ("years", now.year().into()),
        ("months", month),
        ("monthdays", day),
        ("hours", hour.into()),
        ("minutes", minute.into()),
        ("seconds", second.into()),
        ("yeardays", now.ordinal().into()),
        ("weekyears", week_year),
        ("weeks", week),
        ("weekdays", weekday),
    ];
    for (name, value) in fields {
        let Some(text) = doc.attr(node, name) else { continue };
        let (low, high) = parse_range(text).ok_or_else(|| Malformed::Range(name, text.into()))?;
        if low.is_some_and(|low| value < low) {
            return Ok(DateVerdict::Before);
        }
        if high.is_some_and(|high| value > high) {
            return Ok(DateVerdict::After);
        }
    }
    Ok(DateVerdict::Satisfied)
}

/// When to look at the element `date_spec` again: the first moment after `now` at which it begins or ends to match, or
/// a time before that if it is far away. `None` if it is malformed.
///
/// [`Evaluation::next_change`] omits these times, as Pacemaker does [IN-6.6].
pub fn next_change_of_spec(doc: &Document, spec: XmlNode, now: &DateTime) -> Option<DateTime> {
    /// How many of its smallest units are looked ahead.
    const AHEAD: i64 = 200;
    let matches = |time: &DateTime| date_spec(doc, spec, time).ok().map(|verdict| verdict == DateVerdict::Satisfied);
    let present = matches(now)?;
    let mut units = [("seconds", 1), ("minutes", 60), ("hours", 3600)].into_iter();
    let unit = units.find(|(name, _)| doc.attr(spec, name).is_some()).map_or(86_400, |(_, seconds)| seconds);
    let (hour, minute, second) = now.hour_minute_second();
    let begun = (i64::from(hour) * 3600 + i64::from(minute) * 60 + i64::from(second)) % unit;
    let after = |units: i64| DateTime::from_epoch(now.epoch_seconds() + units * unit - begun, now.offset());
    Some((1..AHEAD).map(after).find(|time| matches(time) != Some(present)).unwrap_or_else(|| after(AHEAD)))
}

/// `N`, `N-M`, `N-` or `-M`, both ends inclusive [IN-3.8].
fn parse_range(text: &str) -> Option<(Option<i64>, Option<i64>)> {
    let number = |text: &str| -> Option<i64> {
        let digits = text.trim_start_matches(is_c_space);
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) { None } else { digits.parse().ok() }
    };
    match text.split_once('-') {
        None => number(text).map(|value| (Some(value), Some(value))),
        Some(("", "")) => None,
        Some(("", high)) => Some((None, Some(number(high)?))),
        Some((low, "")) => Some((Some(number(low)?), None)),
        Some((low, high)) => Some((Some(number(low)?), Some(number(high)?))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_specification_changes_where_its_units_begin() {
        // Friday, 16:20:30 in a zone that is half an hour off.
        let now = DateTime::from_epoch(86_400 + 10 * 3600 + 50 * 60 + 30, 5 * 3600 + 1800);
        let wait = |attributes: &str| {
            let doc = Document::parse(&format!("<date_spec id='s' {attributes}/>")).unwrap();
            next_change_of_spec(&doc, doc.root(), &now).map(|time| time.epoch_seconds() - now.epoch_seconds())
        };
        assert_eq!(wait("hours='9-16'"), Some(39 * 60 + 30));
        assert_eq!(wait("hours='9-12' weekdays='1-5'"), Some(64 * 3600 + 39 * 60 + 30));
        assert_eq!(wait("weekdays='6-7'"), Some(7 * 3600 + 39 * 60 + 30));
        assert_eq!(wait("seconds='0-39'"), Some(10));
        assert_eq!(wait("years='2030' seconds='0'"), Some(200));
        assert_eq!(wait("hours='noon'"), None);
    }

    #[test]
    fn ranges() {
        assert_eq!(parse_range("5"), Some((Some(5), Some(5))));
        assert_eq!(parse_range(" 5- 7"), Some((Some(5), Some(7))));
        assert_eq!(parse_range("5-"), Some((Some(5), None)));
        assert_eq!(parse_range("-5"), Some((None, Some(5))));
        for bad in ["", "-", "5 ", "5 -7", "5-7x", "--5", "a"] {
            assert_eq!(parse_range(bad), None, "{bad}");
        }
    }
}
