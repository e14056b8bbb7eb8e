//! Reads the user's files, and makes them agree on the nodes.

use super::ring::{Member, Ring};
use super::{MAX_MEMBERS, Rehearsal, RehearsalError, list, redact};
use crate::scenario::Script;
use crate::{BuildError, Builder};
use cib_core::cib::pairs;
use cib_core::xml::{Document, XmlNode};
use policy_core::Options;
use policy_core::scheduler::model::Model;
use std::collections::BTreeSet;

/// The parameters by which fence agents learn their targets.
const TARGET_PARAMETERS: [&str; 5] = ["hostlist", "hostname", "nodename", "plug", "port"];

/// A cluster as it was described, or with a fix.
#[derive(Clone)]
pub(super) struct Input {
    /// With its status, and without secrets.
    pub(super) cib: Document,
    /// The members and their ring.
    pub(super) script: Script,
    /// The real numbers of the links, if they are known.
    pub(super) links: Vec<u8>,
    /// In seconds since 1970.
    pub(super) date: i64,
    pub(super) ignored: Vec<String>,
    pub(super) assumptions: Vec<String>,
}

/// A section of the configuration, which is added if it is missing.
pub(super) fn section(cib: &mut Document, name: &str) -> XmlNode {
    ["configuration", name]
        .iter()
        .fold(cib.root(), |parent, name| cib.child(parent, name).unwrap_or_else(|| cib.append(parent, name)))
}

/// The elements with this name, anywhere.
pub(super) fn elements(cib: &Document, name: &str) -> Vec<XmlNode> {
    cib.descendants(cib.root()).filter(|&n| cib.name(n) == name).collect()
}

/// The host names in a list or map of them, among other words.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split([' ', '\t', ',', ';', ':', '=']).filter(|word| !word.is_empty())
}

impl Input {
    pub(super) fn read(rehearsal: &Rehearsal) -> Result<Input, RehearsalError> {
        let mut cib = Builder::cib(&format!("{}\n", rehearsal.configuration.trim_start_matches('\u{feff}')))?;
        let ring = rehearsal.corosync.as_deref().map(Ring::read).transpose()?.unwrap_or_default();
        let recorded = cib.attr(cib.root(), "execution-date").and_then(|date| date.parse().ok());
        let date = recorded.or(rehearsal.date).unwrap_or(crate::build::EPOCH.cast_signed()).clamp(0, i32::MAX.into());
        let model = read_model(&cib, date)?;
        let (mut listed, mut assumptions) = (ring.members(), Vec::new());
        if listed.is_empty() {
            listed.extend(rehearsal.nodes.iter().map(|name| Member::new(name, None)));
        }
        let members = members(&model, listed, &mut assumptions)?;
        let mut script = ring.script(&members);
        let remotes = model.nodes_in_order().filter(|&n| model[n].is_remote_type()).map(|n| model.node_name(n));
        let hosts: Vec<&str> = members.iter().map(|member| member.name.as_str()).chain(remotes).collect();
        check_names(&hosts)?;
        renumber(&mut cib, &hosts, members.len());
        list_targets(&mut cib, &hosts);
        redact::redact(&mut cib);
        if rehearsal.corosync.is_none() {
            let two_node = (members.len() == 2).then(|| ("two_node".to_owned(), "1".to_owned()));
            let quorum = if two_node.is_some() { "two_node: 1" } else { "one vote for each node" };
            assumptions.push(format!("There was no corosync.conf: default timeouts, and {quorum}."));
            script.scenario.quorum.extend(two_node);
        }
        assumptions.extend(ring.has_heuristics().then(|| "The arbiter's heuristics pass on all nodes.".to_owned()));
        Ok(Input { cib, script, links: ring.links(), date, ignored: rehearsal.ignored.clone(), assumptions })
    }
}

pub(super) fn read_model(cib: &Document, date: i64) -> Result<Model, BuildError> {
    Model::read(cib, &Options::at(date)).map_err(|error| BuildError::Configuration(error.to_string()))
}

/// The listed members under the names that the CIB has for them, or else those of the CIB.
fn members(m: &Model, mut listed: Vec<Member>, assumptions: &mut Vec<String>) -> Result<Vec<Member>, RehearsalError> {
    let nodes = m.nodes_in_order().filter(|&n| !m[n].is_remote_type());
    let mut others: Vec<Member> = nodes.map(|n| Member::new(m.node_name(n), m.text(m[n].id).parse().ok())).collect();
    let configured = others.len();
    if listed.is_empty() {
        listed = std::mem::take(&mut others);
    }
    for member in &mut listed {
        // A node list may have only addresses.
        let by_name = others.iter().position(|other| other.name.eq_ignore_ascii_case(&member.name));
        let by_id = others.iter().position(|other| other.id.is_some() && other.id == member.id);
        if let Some(at) = by_name.or(by_id) {
            member.name = others.remove(at).name;
        }
    }
    match others.first() {
        Some(other) if others.len() == configured => return Err(RehearsalError::OtherNodes(other.name.clone())),
        Some(_) => {
            assumptions
                .push(format!("Not in the node list, and left out: {}.", list(others.iter().map(|it| &it.name))));
        }
        None => {}
    }
    listed.sort_by_key(|member| member.id);
    match listed.len() {
        0 => Err(RehearsalError::NoNodes),
        1..=MAX_MEMBERS => Ok(listed),
        _ => Err(RehearsalError::TooLarge),
    }
}

fn check_names(hosts: &[&str]) -> Result<(), RehearsalError> {
    let mut seen = BTreeSet::new();
    let is_plain = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || "-_.:".contains(c));
    let wrong = hosts.iter().find(|name| !is_plain(name) || !seen.insert(name.to_lowercase()));
    wrong.map_or(Ok(()), |name| Err(RehearsalError::NodeName((*name).to_owned())))
}

/// Gives the first `members` hosts the ids that the simulator uses, and removes the nodes that are no hosts.
fn renumber(cib: &mut Document, hosts: &[&str], members: usize) {
    let mut missing: BTreeSet<usize> = (0..members).collect();
    let mut rules = elements(cib, "expression");
    rules.retain(|&rule| cib.attr(rule, "attribute") == Some("#id"));
    for node in [elements(cib, "node"), elements(cib, "node_state")].concat() {
        match cib.attr(node, "uname").and_then(|name| hosts.iter().position(|host| host.eq_ignore_ascii_case(name))) {
            Some(at) if at < members => {
                let id = (at + 1).to_string();
                let own: Vec<_> = rules.extract_if(.., |rule| cib.attr(*rule, "value") == cib.id(node)).collect();
                own.into_iter().for_each(|rule| cib.set_attr(rule, "value", &id));
                cib.set_attr(node, "id", &id);
                missing.retain(|&other| other != at || cib.name(node) != "node");
            }
            Some(_) => {}
            None => cib.remove(node),
        }
    }
    let nodes = section(cib, "nodes");
    for at in missing {
        let node = cib.append(nodes, "node");
        cib.set_attr(node, "id", &(at + 1).to_string());
        cib.set_attr(node, "uname", hosts[at]);
    }
}

/// A simulated device cannot ask its hardware for its targets, so they are written into `pcmk_host_list`.
fn list_targets(cib: &mut Document, hosts: &[&str]) {
    let mut devices = [elements(cib, "primitive"), elements(cib, "template")].concat();
    devices.retain(|&n| cib.attr(n, "class").is_none_or(|class| class == "stonith"));
    for device in devices {
        let named = |name| pairs::named(cib, device, "instance_attributes", name);
        let values = TARGET_PARAMETERS.into_iter().flat_map(named).filter_map(|pair| cib.attr(pair, "value"));
        let targets = values.flat_map(words).filter(|word| hosts.iter().any(|host| host.eq_ignore_ascii_case(word)));
        let targets = targets.collect::<Vec<_>>().join(" ");
        let is_listed = !named("pcmk_host_list").is_empty() || !named("pcmk_host_map").is_empty();
        for check in named("pcmk_host_check") {
            if matches!(cib.attr(check, "value"), Some("dynamic-list" | "status")) {
                cib.remove(check);
            }
        }
        // It would replace the target that the cluster passes.
        pairs::named(cib, device, "instance_attributes", "nodename").into_iter().for_each(|pair| cib.remove(pair));
        if !is_listed && !targets.is_empty() {
            let set = format!("{}-targets", cib.id(device).unwrap_or_default());
            pairs::put(cib, device, "instance_attributes", &set, "pcmk_host_list", &targets);
        }
    }
}
