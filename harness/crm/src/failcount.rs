//! `resource failcount` [SH-12.2].

use super::error::{Error, Result, fail};
use super::live::{cleanup, known_node, require_node, transient};
use super::session::Session;
use cib_core::cib::{INFINITY, parse_score};
use cib_core::rules::parse_milliseconds;
use harness_client::instances;
use harness_drive::cluster::{Answer, AttributeRow, Request};
use policy_core::scheduler::model::base_name;

/// `RESOURCE set|delete|show NODE [VALUE] [OPERATION] [INTERVAL]`. A group or clone stands for its primitives.
pub(super) fn failcount(session: &mut Session, arguments: &[String]) -> Result {
    let (resource, verb, of, rest) = (&arguments[0], &arguments[1], &arguments[2], &arguments[3..]);
    let path = session.path().to_owned();
    if session.open_copy()?.find_resource(resource).is_none() {
        session.warn(&format!("{path}: Resource {resource} not exists in this cluster"));
        return Err(Error::Silent);
    }
    if !matches!(verb.as_str(), "set" | "delete" | "show") {
        return fail(format!("{verb} is not valid command(should be one of ['set', 'delete', 'show'])"));
    }
    let of = known_node(session, of)?;
    let live = require_node(session)?;
    if verb == "delete" {
        return cleanup(session, &[resource.clone(), of]);
    }
    let (cib, mut counts) = match (live.read(), live.ask(Request::Attributes { name: None, node: Some(of.clone()) })) {
        (Ok(cib), Ok(Answer::Attributes(rows))) => (cib, rows),
        (Err(error), _) | (_, Err(error)) => return fail(error),
        _ => return Err(Error::Silent),
    };
    let mut primitives: Vec<String> = instances(&cib, &arguments[..1]).into_iter().map(|one| one.id).collect();
    primitives.dedup();
    counts
        .retain(|row| row.value.is_some() && parts(row).is_some_and(|(id, ..)| primitives.iter().any(|own| own == id)));
    if verb == "show" {
        println!("scope=status  name=fail-count-{resource} value={}", total(&counts));
        return Ok(());
    }
    let names = to_set(&counts, &primitives, rest)
        .map_err(|Usage(text)| format!("{text}: failcount RSC set NODE VALUE [OPERATION] [INTERVAL]"))?;
    names.iter().try_for_each(|name| transient(session, &of, name, rest.first().cloned()))
}

/// Primitive, operation and interval of an attribute that is a fail count.
fn parts(row: &AttributeRow) -> Option<(&str, &str, i64)> {
    let (resource, key) = row.name.strip_prefix("fail-count-")?.split_once('#')?;
    let (operation, interval) = key.rsplit_once('_')?;
    Some((base_name(resource), operation, interval.parse().ok()?))
}

/// What is wrong with the arguments of `set`.
struct Usage(&'static str);

/// The attributes that `VALUE [OPERATION] [INTERVAL]` sets. Only 0 may go to several.
fn to_set(counts: &[AttributeRow], primitives: &[String], words: &[String]) -> Result<Vec<String>, Usage> {
    let value = words.first().and_then(|text| parse_score(text)).filter(|value| *value >= 0);
    let value = value.ok_or(Usage("the value must be a count"))?;
    let interval = words.get(2).map(|text| parse_milliseconds(text)).transpose();
    let (operation, interval) = (words.get(1), interval.map_err(|_| Usage("the interval must be a time"))?);
    let is_meant = |(_, name, ms): (&str, &str, i64)| {
        operation.is_none_or(|wanted| wanted == name) && interval.is_none_or(|wanted| wanted == ms)
    };
    let found: Vec<String> =
        counts.iter().filter(|row| parts(row).is_some_and(is_meant)).map(|row| row.name.clone()).collect();
    match (primitives, operation) {
        _ if value == 0 || found.len() == 1 => Ok(found),
        ([id], Some(operation)) if found.is_empty() => {
            Ok(vec![format!("fail-count-{id}#{operation}_{}", interval.unwrap_or(0))])
        }
        _ => Err(Usage("name the primitive, its operation and the interval")),
    }
}

/// The sum of fail counts, in the form of a score.
fn total(counts: &[AttributeRow]) -> String {
    let sum = counts.iter().filter_map(|row| parse_score(row.value.as_deref()?)).fold(0, i32::saturating_add);
    if sum >= INFINITY { "INFINITY".to_owned() } else { sum.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(key: &str, value: &str) -> AttributeRow {
        AttributeRow { name: format!("fail-count-db#{key}"), node: "a".into(), value: Some(value.into()) }
    }

    #[test]
    fn fail_counts_add_up_to_infinity() {
        let rows = [row("monitor_10000", "2"), row("start_0", "1"), row("stop_0", "INFINITY")];
        assert_eq!([0, 2, 3].map(|count| total(&rows[..count])), ["0", "3", "INFINITY"]);
    }

    #[test]
    fn the_operation_is_needed_only_where_a_count_is_ambiguous() {
        let rows = [row("monitor_10000", "2"), row("start_0", "1")];
        for (count, line, expected) in [
            (2, "0", Some("monitor_10000 start_0")),
            (0, "0", Some("")),
            (1, "3", Some("monitor_10000")),
            (2, "3 monitor", Some("monitor_10000")),
            (2, "3 monitor 5", Some("monitor_5000")),
            (2, "3", None),
            (0, "3", None),
            (1, "many", None),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let names = to_set(&rows[..count], &["db".to_owned()], &words).ok();
            assert_eq!(names.map(|names| names.join(" ").replace("fail-count-db#", "")).as_deref(), expected, "{line}");
        }
    }
}
