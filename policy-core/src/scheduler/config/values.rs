//! Reports values that their readers would replace with a default without a word [IN-3].
//!
//! Cluster options, scores and the times of an `op` are reported where they are read.

use crate::scheduler::model::{Document, Element, Level, Model};
use cib_core::crmsh::Configuration;
use cib_core::rules::{DurationError, IsoDuration, parse_boolean, parse_integer, parse_interval, parse_milliseconds};
use std::collections::BTreeSet;

/// The type of a value.
#[derive(Clone, Copy)]
enum Kind {
    Boolean,
    Integer,
    Count,
    Port,
    /// A number with an optional unit.
    Time,
    /// The same, or a negative one.
    SignedTime,
    /// A time, or an ISO 8601 duration.
    Duration,
    /// A duration, or `node:duration` pairs.
    Delays,
    HostCheck,
}

impl Kind {
    fn refuses(self, text: &str) -> bool {
        let is_unset = matches!(text, "" | "lrm://") || text.trim_start_matches('#').eq_ignore_ascii_case("default");
        !is_unset && !self.accepts(text)
    }

    fn accepts(self, text: &str) -> bool {
        match self {
            Kind::Boolean => parse_boolean(text).is_some(),
            Kind::Integer => parse_integer(text).is_some(),
            Kind::Count => parse_integer(text).is_some_and(|number| number >= 0),
            Kind::Port => parse_integer(text).is_some_and(|number| u16::try_from(number).is_ok()),
            Kind::Time => parse_milliseconds(text).is_ok_and(|ms| ms >= 0),
            Kind::SignedTime => parse_milliseconds(text).is_ok(),
            // `PT0S` is an error to Pacemaker, but the 0 that it then uses is what was meant.
            Kind::Duration => {
                parse_interval(text).is_ok() || matches!(IsoDuration::parse(text), Err(DurationError::Empty { .. }))
            }
            Kind::Delays if !text.contains(':') => Kind::Duration.accepts(text),
            Kind::Delays => {
                let mut words = text.split([';', ' ', '\t']).filter(|word| !word.is_empty()).enumerate();
                words.all(|(at, word)| match word.split_once(':') {
                    // A unit may be followed by anything, which must not hide further pairs.
                    Some((node, delay)) => !node.is_empty() && !delay.contains(':') && Kind::Duration.accepts(delay),
                    None => at == 0 && Kind::Duration.accepts(word),
                })
            }
            Kind::HostCheck => {
                ["none", "static-list", "dynamic-list", "status"].iter().any(|word| text.eq_ignore_ascii_case(word))
            }
        }
    }

    fn expected(self) -> &'static str {
        match self {
            Kind::Boolean => "true or false",
            Kind::Integer => "a whole number",
            Kind::Count => "a whole number of 0 or more",
            Kind::Port => "a port number",
            Kind::Time | Kind::SignedTime => "a time such as 30s or 2min",
            Kind::Duration => "a duration such as 30s or PT30S",
            Kind::Delays => "a duration such as 10s, or pairs such as node1:0s;node2:10s",
            Kind::HostCheck => "none, static-list, dynamic-list or status",
        }
    }
}

fn of_fence_parameter(name: &str) -> Option<Kind> {
    match name.strip_prefix("pcmk_")? {
        "delay_base" => Some(Kind::Delays),
        "delay_max" => Some(Kind::Duration),
        "action_limit" => Some(Kind::Integer),
        "host_check" => Some(Kind::HostCheck),
        name if name.ends_with("_timeout") => Some(Kind::Time),
        name if name.ends_with("_retries") => Some(Kind::Count),
        _ => None,
    }
}

/// What the value of a fence device's parameter has to be, if this one is not valid.
#[doc(hidden)]
#[must_use]
pub fn expected_of_fence_parameter(name: &str, value: &str) -> Option<&'static str> {
    of_fence_parameter(name).filter(|kind| kind.refuses(value)).map(Kind::expected)
}

fn of_operation(name: &str) -> Option<Kind> {
    match name {
        "timeout" | "start-delay" => Some(Kind::Time),
        "enabled" | "record-pending" => Some(Kind::Boolean),
        "timeout-retries" => Some(Kind::Count),
        _ => None,
    }
}

fn of_resource(name: &str) -> Option<Kind> {
    match name {
        "allow-duplicate"
        | "allow-migrate"
        | "allow-unhealthy-nodes"
        | "critical"
        | "globally-unique"
        | "interleave"
        | "is-managed"
        | "maintenance"
        | "notify"
        | "ordered"
        | "promotable"
        | "remote-allow-migrate" => Some(Kind::Boolean),
        "clone-min" | "promoted-max" | "promoted-node-max" | "master-max" | "master-node-max" => Some(Kind::Count),
        "remote-connect-timeout" => Some(Kind::Time),
        "remote-port" => Some(Kind::Port),
        _ => None,
    }
}

/// Whether the cluster reads a meta-attribute of resources with this name.
pub(crate) fn is_resource_meta(name: &str) -> bool {
    let others = ["clone-max", "clone-node-max", "container", "container-attribute-target", "collocated"];
    of_resource(name).is_some() || others.contains(&name) || Configuration::resource_meta_attributes().contains(&name)
}

/// What the value of a resource's meta-attribute has to be, if this one is not valid.
pub(crate) fn expected_of_meta(name: &str, value: &str) -> Option<&'static str> {
    let choices = |list: &'static str| (!list.split(", ").any(|it| it.eq_ignore_ascii_case(value))).then_some(list);
    let kind = match name {
        "target-role" => return choices("Started, Stopped, Promoted, Unpromoted, Master, Slave, default"),
        "multiple-active" => return choices("block, stop_only, stop_start, stop_unexpected"),
        "requires" => return choices("nothing, quorum, fencing, unfencing"),
        "resource-stickiness" | "migration-threshold" | "priority" => {
            let is_infinite = value.trim_start_matches(['+', '-']).eq_ignore_ascii_case("infinity");
            (!is_infinite).then_some(Kind::Integer)
        }
        "failure-timeout" => Some(Kind::Duration),
        "clone-max" | "clone-node-max" => Some(Kind::Count),
        _ => of_resource(name),
    };
    kind.filter(|kind| kind.refuses(value)).map(Kind::expected)
}

/// The type of a pair in a set of `owner`, and how bad an invalid value is.
fn of_pair(doc: &Document, owner: Element, set: &str, name: &str) -> Option<(Kind, Level)> {
    let kind = match (set, doc.name(owner)) {
        ("utilization", _) => Some(Kind::Integer),
        ("cluster_property_set", _) => {
            matches!(name, "fencing-watchdog-timeout" | "stonith-watchdog-timeout").then_some(Kind::SignedTime)
        }
        ("meta_attributes", "op" | "op_defaults" | "alert" | "recipient") => of_operation(name),
        ("meta_attributes", _) => of_resource(name),
        (_, "node") => matches!(name, "standby" | "maintenance").then_some(Kind::Boolean),
        (_, "op" | "alert" | "recipient") => None,
        _ => match name {
            "reconnect_interval" if doc.attr(owner, "type") == Some("remote") => Some(Kind::Duration),
            "port" if doc.attr(owner, "type") == Some("remote") => Some(Kind::Port),
            _ => {
                // Without its delay or timeout, a device may fence the wrong node or none. So this fails `crm_verify`.
                let may_fence = || doc.attr(owner, "class").is_none_or(|class| class.eq_ignore_ascii_case("stonith"));
                return of_fence_parameter(name).filter(|_| may_fence()).map(|kind| (kind, Level::ConfigError));
            }
        },
    };
    kind.map(|kind| (kind, Level::Error))
}

/// Reports each invalid value once.
pub(super) fn check(m: &mut Model) {
    let doc = &m.config;
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    let mut judge = |owner: Element, name: &str, text: &str, (kind, level): (Kind, Level)| {
        if kind.refuses(text) {
            let owner = doc.attr(owner, "uname").or(doc.id(owner)).unwrap_or(doc.name(owner));
            let text = format!("'{text}' is not valid for {name} of {owner}: it must be {}", kind.expected());
            found.extend(seen.insert(text.clone()).then_some((level, text)));
        }
    };
    for element in doc.descendants(doc.root()) {
        match doc.name(element) {
            "op" => {
                let delay = doc.attr(element, "start-delay").unwrap_or_default();
                judge(element, "start-delay", delay, (Kind::Time, Level::Error));
            }
            set @ ("meta_attributes" | "instance_attributes" | "utilization" | "cluster_property_set") => {
                let Some(owner) = doc.parent(element) else { continue };
                for pair in doc.children(element) {
                    let Some(name) = doc.attr(pair, "name") else { continue };
                    if let Some(expected) = of_pair(doc, owner, set, name) {
                        judge(owner, name, doc.attr(pair, "value").unwrap_or_default(), expected);
                    }
                }
            }
            _ => {}
        }
    }
    for (level, text) in found {
        m.tell(level, text);
    }
}
