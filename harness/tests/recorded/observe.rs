//! What a step has done, in the lines that `.ci/recorder/text.py` writes for Pacemaker. Empty lines are left out.
//!
//! | Key | Words |
//! | --- | --- |
//! | `status` | `ok`, `timeout` or `error`; for pcs, one for each `tool` line |
//! | `probes` | `RESOURCE@NODE` that were probed; how often depends on how fast a tool sends its requests |
//! | `calls` | `RESOURCE@NODE=ACTION,...`: the agent's calls in their order, without probes and monitors |
//! | `fenced` | the nodes that were switched off |
//! | `cib` | `-` or `+`, and an element of the configuration, a node attribute (also a fail count), or a ticket |
//! | `runs` | `RESOURCE@NODE` according to the agent, with `*` if it is promoted |
//! | `monitors` | `RESOURCE@NODE` that are monitored once the cluster has settled |

use agents::model::{Role, World};
use agents::standard::{Call, Standard};
use cib_core::xml::{Document, XmlNode};
use std::collections::{BTreeMap, BTreeSet};

const SETS: [&str; 5] =
    ["cluster_property_set", "instance_attributes", "meta_attributes", "utilization", "transient_attributes"];
const IGNORED: [&str; 6] =
    ["dc-version", "cluster-infrastructure", "cluster-name", "have-watchdog", "last-lrm-refresh", "#feature-set"];

pub(crate) fn line(key: &str, words: impl IntoIterator<Item = String>) -> Option<String> {
    let words: Vec<String> = words.into_iter().collect();
    (!words.is_empty()).then(|| format!("{key} {}", words.join(" ")))
}

/// The calls of the recorded agent, each with its `RESOURCE@NODE`.
fn of_agent(log: &[(String, Call)]) -> impl Iterator<Item = (String, &Call)> {
    log.iter()
        .filter(|(_, call)| call.agent.type_name == "service" && call.action != "meta-data")
        .map(|(node, call)| (format!("{}@{node}", call.resource), call))
}

pub(crate) fn calls(log: &[(String, Call)]) -> Option<String> {
    let mut actions: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (place, call) in of_agent(log).filter(|(_, call)| call.action != "monitor") {
        actions.entry(place).or_default().push(&call.action);
    }
    line("calls", actions.iter().map(|(place, actions)| format!("{place}={}", actions.join(","))))
}

pub(crate) fn probes(log: &[(String, Call)]) -> Option<String> {
    line("probes", of_agent(log).filter(|(_, call)| call.is_probe()).map(|(place, _)| place).collect::<BTreeSet<_>>())
}

pub(crate) fn monitors(log: &[(String, Call)]) -> Option<String> {
    line("monitors", of_agent(log).map(|(place, _)| place).collect::<BTreeSet<_>>())
}

pub(crate) fn fenced(log: &[(String, Call)]) -> Option<String> {
    let fences = |call: &Call| call.agent.standard == Standard::Stonith && matches!(&*call.action, "off" | "reboot");
    let target = |call: &Call| ["plug", "port"].iter().find_map(|name| call.parameters.get(*name)).cloned();
    line("fenced", log.iter().filter(|(_, call)| fences(call)).map(|(_, call)| target(call).unwrap_or_default()))
}

pub(crate) fn runs(world: &World) -> Option<String> {
    let mark = |role| if role == Role::Promoted { "*" } else { "" };
    let places = world.instances().map(|one| format!("{}@{}{}", one.resource, one.node, mark(one.role)));
    line("runs", places.collect::<BTreeSet<_>>())
}

/// The configuration, node attributes and tickets, without times and the ids of name-value pairs.
pub(crate) fn facts(cib: &Document) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    collect(cib, cib.root(), "cib", &mut found);
    found
}

fn collect(cib: &Document, element: XmlNode, owner: &str, found: &mut BTreeSet<String>) {
    for child in cib.children(element) {
        let (tag, name) = (cib.name(child), cib.attr(child, "name").unwrap_or_default());
        if tag == "lrm" || IGNORED.contains(&name) {
            continue;
        }
        if tag == "nvpair" && name.starts_with("last-failure-") {
            found.insert(format!("{owner} {name}"));
        } else if tag == "nvpair" {
            found.insert(format!("{owner} {name}={}", cib.attr(child, "value").unwrap_or_default()));
        } else if SETS.contains(&tag) {
            let label = if SETS.contains(&cib.name(element)) { owner } else { &format!("{owner} {tag}") };
            collect(cib, child, label, found);
        } else {
            if cib.id(child).is_some() && tag != "node_state" {
                let pairs = cib.attrs(child).filter(|(key, _)| *key != "last-granted");
                let pairs: BTreeSet<String> = pairs.map(|(key, value)| format!("{key}={value}")).collect();
                found.extend(line(&format!("{owner} {tag}"), pairs));
            }
            let label = cib.attr(child, "uname").or(cib.id(child)).unwrap_or(tag);
            collect(cib, child, if tag == "operations" { owner } else { label }, found);
        }
    }
}
