//! The form for an option of the cluster.

use super::{Check, Field, Form, Input};
use crate::snapshot::State;
use crate::texts::{self, t};
use cib_core::options::{ClusterOption, Kind, cluster_option};
use cib_core::quoting;
use cib_core::rules::parse_interval;
use maud::{Html, html};

/// What an option does.
pub(crate) fn about(option: &ClusterOption) -> Html {
    html! { (texts::find(&format!("about.{}", option.name)).unwrap_or(option.about)) "." }
}

/// What is wrong with a value of an option.
pub(crate) fn complaint(option: &ClusterOption, value: &str) -> Option<Html> {
    let is_right = match option.kind {
        // The cluster takes any text for these, and reads what it does not understand as the default.
        Kind::Timeout => parse_interval(value.trim_start_matches('-')).is_ok(),
        Kind::Either(words) => words.contains(&value),
        _ => option.accepts(value),
    };
    let key = match option.kind {
        Kind::Boolean => "wrong-boolean",
        Kind::Wait | Kind::Interval if parse_interval(value).is_ok() => "wrong-short",
        Kind::Duration | Kind::Wait | Kind::Interval | Kind::Timeout => "wrong-duration",
        Kind::Percentage => "wrong-percentage",
        Kind::Positive => "wrong-positive",
        kind if kind.choices().is_empty() => "wrong-number",
        _ => "wrong-word",
    };
    (!is_right).then(|| t!(key, value = value, words = option.kind.choices().join(", ")))
}

pub(super) fn form<'s>(state: &State, name: &str) -> Option<Form<'s>> {
    let option = cluster_option(name)?;
    // The name under which it is set, so that there will not be two; else the one that every release knows.
    let name =
        if state.options.contains_key(option.name) { option.name } else { option.older_name.unwrap_or(option.name) };
    let value = state.option(option).or(option.default).unwrap_or_default().to_owned();
    let words = if option.kind == Kind::Boolean { &["true", "false"] } else { option.kind.choices() };
    let input = match words.contains(&value.as_str()) {
        true => Input::Choice(words.iter().map(|word| ((*word).to_owned(), html! { (word) })).collect()),
        false => Input::Text,
    };
    let help = option.default.map(|default| t!("default-is", value = default)).unwrap_or_default();
    Some(Form {
        title: html! { (name) },
        about: about(option),
        fields: vec![Field { value, input, help, ..Field::new("value", t!("field-value"), Check::Option(option)) }],
        back: "/options".to_owned(),
        lines: Box::new(move |answer| {
            Ok(format!("configure property {}", quoting::crm(&format!("{name}={}", answer("value")))))
        }),
    })
}
