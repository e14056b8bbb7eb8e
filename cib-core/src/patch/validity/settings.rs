//! Checks settings that the schema allows together, but the scheduler does not [IN-17].

use std::collections::BTreeSet;

use super::{Defect, ancestors, elements, invalid, meta, value};
use crate::rules::{is_true, parse_boolean, parse_integer, parse_interval};
use crate::xml::{Document, XmlNode};

pub(super) fn defects(doc: &Document) -> Vec<Defect> {
    let Some(options) = doc.path(doc.root(), &["configuration", "crm_config"]) else { return Vec::new() };
    let option = |names: [&str; 2]| names.iter().find_map(|name| value(doc, options, "cluster_property_set", name));
    let fencing = option(["fencing-enabled", "stonith-enabled"]).and_then(parse_boolean).unwrap_or(true);
    let watchdog = option(["fencing-watchdog-timeout", "stonith-watchdog-timeout"])
        .is_some_and(|timeout| parse_interval(timeout) != Ok(0));
    let mut found = Vec::new();
    if fencing && !watchdog && !elements(doc).any(|n| doc.attr(n, "class") == Some("stonith")) {
        found.push(invalid(options, "fencing is enabled, but there is no fencing device"));
    }
    for n in elements(doc) {
        found.extend(contradiction(doc, n).map(|text| invalid(n, text)));
        if !fencing && needs_fencing(doc, n) {
            found.push(invalid(n, "it needs fencing, which is disabled"));
        }
        if is_one_of(meta(doc, n, "target-role"), &["Unpromoted", "Slave"]) && !is_promotable(doc, n) {
            found.push(invalid(n, "its target role needs a promotable clone"));
        }
    }
    found
}

fn contradiction(doc: &Document, n: XmlNode) -> Option<&'static str> {
    let is = |attribute, words: &[&str]| is_one_of(doc.attr(n, attribute), words);
    match doc.name(n) {
        "operations" => {
            let mut seen = BTreeSet::new();
            let mut recurring = doc.children(n).filter_map(|op| Some((doc.attr(op, "name"), interval(doc, op)?)));
            recurring.any(|op| !seen.insert(op)).then_some("two operations have the same name and interval")
        }
        "op" => {
            let monitors_promoted = interval(doc, n).is_some() && is("role", &["Promoted", "Master"]);
            let bad_demote = is("on-fail", &["demote"]) && !is("name", &["promote"]) && !monitors_promoted;
            let bad_stop = is("name", &["stop"]) && is("on-fail", &["standby", "stop"]);
            (bad_demote || bad_stop).then_some("this 'on-fail' is not allowed for the operation")
        }
        "clone" | "master" => {
            let several = meta(doc, n, "clone-node-max").and_then(parse_integer) > Some(1);
            (several && !is_true(meta(doc, n, "globally-unique"))).then_some("'clone-node-max' needs 'globally-unique'")
        }
        "primitive" => (doc.attr(n, "class").is_some_and(|class| class != "ocf") && is_promotable(doc, n))
            .then_some("only OCF agents can be promoted"),
        "bundle" => {
            let has = |name| doc.child(n, "network").is_some_and(|network| doc.attr(network, name).is_some());
            (doc.child(n, "primitive").is_some() && !has("ip-range-start") && !has("control-port"))
                .then_some("its primitive needs 'ip-range-start' or 'control-port'")
        }
        "expression" => (is("operation", &["defined", "not_defined"]) == doc.attr(n, "value").is_some())
            .then_some("'value' does not fit the operation"),
        "rsc_order" if repeats_action(doc, n) => Some("it orders an action after itself"),
        "rsc_order" => (is("kind", &["Serialize"]) && is_true(doc.attr(n, "symmetrical")))
            .then_some("an order of kind 'Serialize' cannot be symmetrical"),
        _ => None,
    }
}

fn repeats_action(doc: &Document, order: XmlNode) -> bool {
    let action = |n, name| doc.attr(n, name).or(doc.attr(order, "first-action")).unwrap_or("start");
    let sides = [("first", "first-action"), ("then", "then-action")];
    let plain = sides.map(|(side, name)| (doc.attr(order, side), action(order, name)));
    let members = |set| doc.children(set).map(move |n| (doc.id(n), action(set, "action")));
    let mut seen = BTreeSet::new();
    doc.children_named(order, "resource_set")
        .flat_map(members)
        .chain(plain)
        .any(|step| step.0.is_some() && !seen.insert(step))
}

fn needs_fencing(doc: &Document, n: XmlNode) -> bool {
    let setting = match doc.attr(n, "name") {
        Some("no-quorum-policy" | "requires" | "on-fail") => doc.attr(n, "value"),
        _ => doc.attr(n, "on-fail").or(doc.attr(n, "loss-policy")),
    };
    is_one_of(setting, &["fence", "suicide", "fencing", "unfencing"])
}

fn is_promotable(doc: &Document, n: XmlNode) -> bool {
    ancestors(doc, n).any(|n| match doc.name(n) {
        "clone" => is_true(meta(doc, n, "promotable")),
        "bundle" => doc.children(n).any(|c| doc.attr(c, "promoted-max").and_then(parse_integer) > Some(0)),
        name => name == "master",
    })
}

/// The interval of a recurring operation.
fn interval(doc: &Document, op: XmlNode) -> Option<u32> {
    parse_interval(doc.attr(op, "interval")?).ok().filter(|&ms| ms > 0)
}

fn is_one_of(text: Option<&str>, words: &[&str]) -> bool {
    text.is_some_and(|text| words.iter().any(|word| text.eq_ignore_ascii_case(word)))
}
