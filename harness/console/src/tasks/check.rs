//! Checks what was entered into a field.

use super::{Field, Input, option_complaint};
use crate::snapshot::Snapshot;
use crate::texts::t;
use cib_core::options::ClusterOption;
use cib_core::rules::{parse_boolean, parse_interval};
use maud::Html;
use std::net::{IpAddr, Ipv4Addr};

/// What a field accepts.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Check {
    Any,
    /// An id that nothing has yet.
    NewId,
    Resource,
    Node,
    /// An IPv4 or IPv6 address.
    Address,
    /// A name or an address of a machine, perhaps with a port or a prefix.
    Host,
    /// The length of a network's prefix, or a netmask.
    Prefix,
    /// A whole number in this range.
    Number(i64, i64),
    Boolean,
    Duration,
    /// A path from the root.
    Path,
    Option(&'static ClusterOption),
}

impl Field {
    /// What is wrong with an answer.
    pub(super) fn complaint(&self, answer: &str, snapshot: &Snapshot) -> Option<Html> {
        match &self.input {
            _ if answer.is_empty() => self.required.then(|| t!("wrong-empty")),
            _ if answer.contains(char::is_control) => Some(t!("wrong-control")),
            Input::Choice(choices) => choices.iter().all(|(value, _)| value != answer).then(|| t!("wrong-choice")),
            _ => self.check.complaint(answer, snapshot),
        }
    }
}

impl Check {
    /// What is wrong with an answer that is not empty.
    pub(super) fn complaint(self, answer: &str, snapshot: &Snapshot) -> Option<Html> {
        let (state, cib) = (&snapshot.state, &snapshot.cib);
        let unless = |is_right: bool, key: &str| (!is_right).then(|| t!(key, value = answer));
        match self {
            Check::Any => None,
            Check::NewId => unless(is_id(answer), "wrong-id").or_else(|| {
                let holder = cib.child(cib.root(), "configuration").and_then(|all| cib.find_id(all, answer));
                unless(holder.is_none() && state.node(answer).is_none(), "wrong-taken")
            }),
            Check::Resource => unless(state.resource(answer).is_some(), "wrong-resource"),
            Check::Node => unless(state.node(answer).is_some(), "wrong-node"),
            Check::Address => unless(answer.parse::<IpAddr>().is_ok(), "wrong-address"),
            Check::Host => unless(!is_broken_address(answer), "wrong-address"),
            Check::Prefix => {
                let is_mask = |mask: Ipv4Addr| mask.to_bits().leading_ones() == mask.to_bits().count_ones();
                unless(
                    answer.parse().is_ok_and(|bits: u8| bits <= 128) || answer.parse().is_ok_and(is_mask),
                    "wrong-prefix",
                )
            }
            Check::Number(i64::MIN, i64::MAX) => unless(answer.parse::<i64>().is_ok(), "wrong-number"),
            Check::Number(least, most) => {
                let is_right = answer.parse().is_ok_and(|number| (least..=most).contains(&number));
                (!is_right).then(|| t!("wrong-range", least = least, most = most))
            }
            Check::Boolean => unless(parse_boolean(answer).is_some(), "wrong-boolean"),
            Check::Duration => unless(parse_interval(answer).is_ok(), "wrong-duration"),
            Check::Path => unless(answer.starts_with('/'), "wrong-path"),
            Check::Option(option) => option_complaint(option, answer),
        }
    }
}

fn is_id(text: &str) -> bool {
    text.starts_with(|c: char| c.is_alphabetic() || c == '_')
        && text.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c))
}

/// Whether it is meant as an IPv4 address, and is none. No name of a machine consists of numbers alone (RFC 1123, 2.1).
fn is_broken_address(text: &str) -> bool {
    let host = text.split(['/', ':']).next().unwrap_or(text);
    host.contains('.') && host.chars().all(|c| c.is_ascii_digit() || c == '.') && host.parse::<Ipv4Addr>().is_err()
}
