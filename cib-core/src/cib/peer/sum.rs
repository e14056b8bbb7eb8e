//! `name++` and `name+=increment` in attribute values.

use super::Release;
use crate::cib::{INFINITY, score};
use crate::rules::{Score, parse_integer};

/// The new value of attribute `name`, if `value` is an increment.
pub(super) fn sum(release: Release, name: &str, value: &str, old: Option<&str>) -> Option<String> {
    let rest = value.strip_prefix(name)?;
    let increment = if rest.starts_with("++") { 1 } else { number(rest.strip_prefix("+=")?) };
    let old = old.map_or(0, number);
    Some(if release.is_version_3 { score::add(old, increment) } else { (old + increment).min(INFINITY) }.to_string())
}

/// A field of the version, raised by one; `None` if it does not begin with a number.
pub(super) fn successor(text: &str) -> Option<i32> {
    Some(i32::try_from(parse_integer(text)?).ok()?.saturating_add(1))
}

/// The score with which a text begins, or 0.
fn number(text: &str) -> i32 {
    text.parse().map_or(0, Score::get)
}
