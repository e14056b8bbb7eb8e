//! Reads the user's files, and makes them agree on the nodes.

use super::causes::Cause;
use super::checks::{self, Primitive};
use super::ring::{Member, Ring};
use super::{MAX_MEMBERS, MAX_SIZE, Rehearsal, RehearsalError, list, parse, redact, unchecked};
use crate::BuildError;
use crate::scenario::Script;
use crate::world::corosync_conf::Corosync;
use cib_core::cib::pairs;
use cib_core::options::cluster_option;
use cib_core::rules::DateTime;
use cib_core::xml::{Document, XmlNode};
use policy_core::Options;
use policy_core::scheduler::model::{Model, NodeKind, ResourceFlags, ResourceIx};
use std::collections::BTreeSet;
use totem_core::config::{Overlap, Voting};

/// The parameters by which fence agents learn their targets.
const TARGET_PARAMETERS: [&str; 5] = ["hostlist", "hostname", "nodename", "plug", "port"];

/// A cluster as it was described, or with a fix.
#[derive(Clone)]
pub(super) struct Input {
    /// With its status, and without secrets.
    pub(super) cib: Document,
    /// The members and their ring.
    pub(super) script: Script,
    /// See [`Ring::unsimulated_quorum`].
    unsimulated_quorum: Vec<(String, String)>,
    /// Whether `corosync.conf` has no node list. A run always has one.
    lacks_node_list: bool,
    /// The real numbers of the links, if they are known.
    pub(super) links: Vec<u8>,
    /// In seconds since 1970.
    pub(super) date: i64,
    pub(super) ignored: Vec<String>,
    pub(super) assumptions: Vec<String>,
    pub(super) has_corosync: bool,
    /// The cluster's name, nodes and date, in a sentence.
    pub(super) description: String,
    /// The number of hosts times that of resource instances.
    pub(super) size: usize,
    /// What the files have shown before they were changed, and the resource that it concerns.
    pub(super) findings: Vec<(Option<String>, Cause)>,
    /// The constraints that were removed, because their rules cannot be simulated.
    pub(super) unpredictable: Vec<String>,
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

/// The pairs that set a cluster option, under any of its names.
pub(super) fn options(cib: &Document, name: &str) -> Vec<XmlNode> {
    let is_named = |&pair: &_| cluster_option(name).zip(cib.attr(pair, "name")).is_some_and(|it| it.0.is_called(it.1));
    elements(cib, "cluster_property_set").into_iter().flat_map(|set| cib.children(set)).filter(is_named).collect()
}

pub(super) fn option<'c>(cib: &'c Document, name: &str) -> Option<&'c str> {
    cib.attr(*options(cib, name).first()?, "value")
}

/// The host names in a list or map of them, among other words.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split([' ', '\t', ',', ';', ':', '=']).filter(|word| !word.is_empty())
}

impl Input {
    pub(super) fn read(rehearsal: &Rehearsal) -> Result<Input, RehearsalError> {
        let mut cib = parse::cib(&rehearsal.configuration)?;
        if elements(&cib, "primitive").is_empty() && elements(&cib, "bundle").is_empty() {
            return Err(RehearsalError::NoResources);
        }
        let ring = rehearsal.corosync.as_deref().map(Ring::read).transpose()?.unwrap_or_default();
        let recorded = cib.attr(cib.root(), "execution-date").and_then(|date| date.parse().ok());
        let date = recorded.or(rehearsal.date).unwrap_or(crate::builder::EPOCH.cast_signed()).clamp(0, i32::MAX.into());
        let model = read_model(&cib, date)?;
        let (mut listed, mut assumptions, mut general) = (ring.members(), Vec::new(), Vec::new());
        if listed.is_empty() {
            listed.extend(rehearsal.nodes.iter().map(|name| Member::new(name, None)));
        }
        name_addresses(&mut listed, &rehearsal.nodes);
        let members = members(&model, listed, &mut general)?;
        let mut script = ring.script(&members);
        let remotes = model.nodes_in_order().filter(|&n| model[n].is_remote_type()).map(|n| model.node_name(n));
        let hosts: Vec<&str> = members.iter().map(|member| member.name.as_str()).chain(remotes).collect();
        check_names(&hosts)?;
        renumber(&mut cib, &hosts, members.len());
        let mut complete = read_model(&cib, date)?;
        let primitives = Primitive::all(&mut complete);
        general
            .extend(rehearsal.corosync.iter().flat_map(|_| checks::corosync::check(&ring, members.len(), &primitives)));
        let mut findings = checks::resources(&complete, &primitives);
        findings.extend(general.into_iter().map(|cause| (None, cause)));
        let unpredictable = unchecked::remove_unpredictable_rules(&mut cib, &primitives);
        list_targets(&mut cib, &hosts);
        redact::redact(&mut cib);
        if rehearsal.corosync.is_none() {
            let two_node = (members.len() == 2).then(|| ("two_node".to_owned(), "1".to_owned()));
            let quorum = if two_node.is_some() { "two_node: 1" } else { "one vote for each node" };
            assumptions.push(format!("There was no corosync.conf: default timeouts, and {quorum}."));
            script.scenario.quorum.extend(two_node);
        }
        assumptions.extend(ring.has_heuristics().then(|| "The arbiter's heuristics pass on all nodes.".to_owned()));
        Ok(Input {
            description: describe(&cib, &ring, &script.scenario.nodes, recorded.map(|_| date)),
            cib,
            script,
            unsimulated_quorum: ring.unsimulated_quorum(),
            lacks_node_list: rehearsal.corosync.is_some() && ring.members().is_empty(),
            links: ring.links(),
            date,
            ignored: rehearsal.ignored.clone(),
            assumptions,
            has_corosync: rehearsal.corosync.is_some(),
            size: size(&complete),
            findings,
            unpredictable,
        })
    }

    /// Why a watchdog does not count as fencing with these quorum options, and the remedy.
    pub(super) fn watchdog_obstacle(&self, voting: Voting) -> Option<(&'static str, &'static str)> {
        let mut corosync = Corosync::of(&self.script);
        corosync.script.scenario.quorum.extend(self.unsimulated_quorum.iter().cloned());
        let mut config = corosync.config(0).ok()?.totem;
        config.implicit_nodes = self.lacks_node_list;
        match config.quorum_overlap(voting) {
            Overlap::Unbounded { cause, remedy } => Some((cause, remedy)),
            Overlap::None | Overlap::Bounded(_) => None,
        }
    }

    pub(super) fn runs_metronome(&self) -> bool {
        option(&self.cib, "dc-version").is_some_and(|version| version.ends_with("-metronome"))
    }
}

fn describe(cib: &Document, ring: &Ring, nodes: &[String], recorded: Option<i64>) -> String {
    let name = option(cib, "cluster-name").map(str::to_owned).or_else(|| ring.get("totem.cluster_name"));
    let date = match (recorded, cib.attr(cib.root(), "cib-last-written")) {
        (Some(date), _) => format!("The status is of {}", DateTime::from_epoch(date, 0)),
        (None, Some(date)) => format!("The CIB was last written on {date}"),
        (None, None) => "The input has no date".to_owned(),
    };
    format!("Cluster {}, on {}. {date}.", name.as_deref().unwrap_or("without a name"), list(nodes))
}

/// The configuration with its constraints, and the status.
pub(super) fn read_model(cib: &Document, date: i64) -> Result<Model, RehearsalError> {
    let mut m = Model::read(cib, &Options::at(date)).map_err(|error| BuildError::Configuration(error.to_string()))?;
    if size(&m) > MAX_SIZE {
        return Err(RehearsalError::TooLarge);
    }
    policy_core::scheduler::config::constraints::unpack(&mut m);
    Ok(m)
}

/// The instances of all configured primitives.
pub(super) fn configured(m: &Model) -> impl Iterator<Item = ResourceIx> {
    (0..m.resources.len()).map(ResourceIx::new).filter(|&r| m[r].is_primitive() && !m[r].is(ResourceFlags::REMOVED))
}

fn size(m: &Model) -> usize {
    (configured(m).count() * m.nodes.iter().filter(|node| node.kind != NodeKind::Bundle).count()).max(1)
}

/// The listed members under the names that the CIB has for them, or else those of the CIB.
fn members(m: &Model, mut listed: Vec<Member>, notes: &mut Vec<Cause>) -> Result<Vec<Member>, RehearsalError> {
    let nodes = m.nodes_in_order().filter(|&n| !m[n].is_remote_type());
    let mut others: Vec<Member> = nodes.map(|n| Member::new(m.node_name(n), m.text(m[n].id).parse().ok())).collect();
    let configured = others.len();
    if listed.is_empty() {
        listed = std::mem::take(&mut others);
    }
    if listed.iter().all(|it| it.id.is_none() && m.node(&it.name).is_none()) {
        name_addresses(&mut listed, &Vec::from_iter(others.iter().map(|it| it.name.clone())));
    }
    for member in &mut listed {
        // A node list may have only addresses.
        let by_name = others.iter().position(|other| other.name.eq_ignore_ascii_case(&member.name));
        let by_id = others.iter().position(|other| other.id.is_some() && other.id == member.id);
        if let Some(at) = by_name.or(by_id) {
            member.name = others.remove(at).name;
        } else if configured > 0 && m.node(&member.name).is_none() {
            let name = &member.name;
            notes.push(Cause::note(format!(
                "{name} is in the node list but not in the CIB; if it is gone, quorum still expects its vote"
            )));
        }
    }
    match others.first() {
        Some(other) if others.len() == configured => return Err(RehearsalError::OtherNodes(other.name.clone())),
        Some(_) => {
            let names = list(others.iter().map(|it| &it.name));
            notes.push(Cause::note(format!("in the CIB but not in the node list, and left out of the runs: {names}")));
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

/// Gives a node list that has only addresses these names, in order.
fn name_addresses(listed: &mut [Member], names: &[String]) {
    if listed.len() == names.len() && listed.iter().all(|it| it.name.parse::<std::net::IpAddr>().is_ok()) {
        listed.iter_mut().zip(names).for_each(|(member, name)| member.name.clone_from(name));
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
