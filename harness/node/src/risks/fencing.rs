//! The faults of fencing levels and fence devices.

use super::Fault;
use crate::cib::fencing::{
    Primitive, Topology, check_parameter, instance_attributes, level, level_elements, primitives,
};
use agents::fencer::{Addressing, Assignment, Level, LevelError, LevelTarget, WATCHDOG_DEVICE, assignment, host_map};
use agents::standard::Parameters;
use cib_core::rules::Rules;
use cib_core::xml::Document;
use harness_pattern::{Case, Pattern};
use std::collections::{BTreeMap, BTreeSet};

/// Says what the meta-data of an agent declares, if that is at hand.
type Known<'k> = &'k dyn Fn(&str) -> Option<Addressing>;

/// A configured device.
#[derive(PartialEq)]
struct Device<'d> {
    id: &'d str,
    agent: &'d str,
    /// Every value that a parameter may get, whatever the rules say. The device's own come last.
    pairs: Vec<(String, String)>,
}

impl Device<'_> {
    fn assignment(&self, topology: &Topology, known: Known<'_>) -> Assignment {
        let parameters: Parameters = self.pairs.iter().cloned().collect();
        assignment(known, (self.id, self.agent, &parameters), &topology.levels, &topology.nodes)
    }
}

fn devices(cib: &Document) -> Vec<Device<'_>> {
    let rules = Rules::new(cib);
    let fences = |it: &Primitive| it.property(cib, "class").is_some_and(|class| class.eq_ignore_ascii_case("stonith"));
    let device = |it: Primitive| {
        let mut owners: Vec<_> = std::iter::successors(Some(it.element), |&it| cib.parent(it)).collect();
        owners.splice(1..1, it.template);
        let pairs = owners.into_iter().rev().flat_map(|owner| instance_attributes(&rules, owner)).collect();
        Some(Device { id: cib.id(it.element)?, agent: it.property(cib, "type")?, pairs })
    };
    primitives(cib).filter(fences).filter_map(device).collect()
}

fn fault(id: &str, (problem, effect): (String, &str)) -> Fault {
    Fault { id: id.to_owned(), problem, effect: effect.to_owned() }
}

pub(super) fn faults(cib: &Document) -> Vec<Fault> {
    let (devices, topology) = (devices(cib), Topology::of(cib));
    let of_level =
        |it| Some(fault(cib.id(it).unwrap_or("fencing-level"), judge(&level(cib, it), &devices, &topology)?));
    let mut faults: Vec<Fault> = level_elements(cib).filter_map(of_level).collect();
    for device in &devices {
        faults.extend(device.pairs.iter().filter_map(judge_parameter).map(|found| fault(device.id, found)));
        faults.extend(without_target(device, &topology, &|_| None));
        faults.extend(shared_port(device, &topology));
    }
    faults
}

/// Two nodes on one port are more likely a typing error than one power supply, and the agent reports success for both.
fn shared_port(device: &Device<'_>, topology: &Topology) -> Option<Fault> {
    let maps = device.pairs.iter().filter(|(name, _)| name == "pcmk_host_map");
    let (port, first, second) = maps.map(|(_, map)| host_map(map)).find_map(|map| {
        let known = map.iter().filter_map(|(name, ports)| Some((node_named(topology, name)?, ports)));
        let mut owners = BTreeMap::new();
        known.flat_map(|(node, ports)| ports.split(',').map(move |port| (port, node))).find_map(|(port, node)| {
            Some((port.to_owned(), owners.insert(port, node).filter(|first| *first != node)?, node))
        })
    })?;
    let problem = format!(
        "pcmk_host_map gives the port {port} to both {first} and {second}. Correct it, or if that port does switch \
         both, make a device for each"
    );
    Some(fault(device.id, (problem, "a node may count as fenced while it runs")))
}

fn node_named<'t>(topology: &'t Topology, name: &str) -> Option<&'t str> {
    topology.nodes.keys().map(String::as_str).find(|node| node.eq_ignore_ascii_case(name))
}

/// The levels that a change adds for an unknown node, while a known one has none. If the name is misspelt, any one
/// device would count as enough for that node. Levels may outlast their node, so one that is stored is no fault.
pub(super) fn added_for_unknown_node(before: &Document, after: &Document) -> Vec<Fault> {
    let named = |cib| level_elements(cib).filter_map(move |it| Some((cib.id(it), cib.attr(it, "target")?)));
    let mut added = Vec::from_iter(named(after));
    if added.is_empty() {
        return Vec::new();
    }
    let targets = |levels: &[(_, &str)]| BTreeSet::from_iter(levels.iter().map(|(_, name)| name.to_ascii_lowercase()));
    let (topology, all, stored) = (Topology::of(after), targets(&added), targets(&Vec::from_iter(named(before))));
    let Some(without) = topology.nodes.keys().find(|node| !all.contains(&node.to_ascii_lowercase())) else {
        return Vec::new();
    };
    added.retain(|(_, name)| !stored.contains(&name.to_ascii_lowercase()) && node_named(&topology, name).is_none());
    let unknown = added.into_iter().map(|(id, name)| {
        let problem = format!(
            "the fencing level is for {name}, which is not a node, and no level names {without}. Correct the name, or \
             add that node first"
        );
        fault(id.unwrap_or("fencing-level"), (problem, "the level is not used"))
    });
    unknown.collect()
}

/// The devices to which a change leaves no target. `known` is asked only if the change concerns fencing.
pub fn added_without_target(known: Known<'_>, before: &Document, after: &Document) -> Vec<Fault> {
    let [before, after] = [before, after].map(|cib| (devices(cib), Topology::of(cib)));
    if before.0 == after.0 && before.1.levels == after.1.levels {
        return Vec::new();
    }
    let find = |(devices, topology): (Vec<Device<'_>>, Topology)| {
        Vec::from_iter(devices.iter().filter_map(|device| without_target(device, &topology, known)))
    };
    let mut faults = find(after);
    if !faults.is_empty() {
        let stored = find(before);
        faults.retain(|it| !stored.contains(it));
    }
    faults
}

fn without_target(device: &Device<'_>, topology: &Topology, known: Known<'_>) -> Option<Fault> {
    let Assignment::Missing(error) = device.assignment(topology, known) else { return None };
    Some(fault(device.id, (error.to_string(), "it fences no node")))
}

/// The assignment of each device, by the name of its agent.
pub(super) fn assignments(cib: &Document, topology: &Topology) -> BTreeMap<String, Assignment> {
    devices(cib).iter().map(|device| (device.id.to_owned(), device.assignment(topology, &|_| None))).collect()
}

/// What is wrong with a parameter of a device, and the effect.
fn judge_parameter((name, value): &(String, String)) -> Option<(String, &'static str)> {
    let effect = match name.as_str() {
        "pcmk_host_list" | "pcmk_host_map" => "that entry is left out",
        "pcmk_host_check" => "the device fences no node",
        _ => "the default applies",
    };
    Some((check_parameter(name, value).err()?, effect))
}

/// What is wrong with a level, and the effect.
fn judge(level: &Level, devices: &[Device<'_>], topology: &Topology) -> Option<(String, &'static str)> {
    if let Err(error) = level.check() {
        let effect = match error {
            LevelError::Index(_) => "it is used, but Pacemaker and an upgrade of the schema drop it",
            LevelError::Pattern { .. } => "nodes that have no other level are not fenced",
            _ => "the nodes that it may be for are not fenced",
        };
        return Some((format!("{error}. Correct or delete the level"), effect));
    }
    let is_known = |id: &&String| *id == WATCHDOG_DEVICE || devices.iter().any(|device| device.id == *id);
    if let Some(id) = level.devices.iter().find(|id| !is_known(id)) {
        let problem =
            format!("the fencing level has {id}, which is not a fence device. Change the level, or add that device");
        return Some((problem, "the level cannot succeed"));
    }
    let LevelTarget::Pattern(text) = &level.target else { return None };
    let pattern = Pattern::new(text, Case::Ignored).ok()?;
    let part = pattern.perl_syntax().filter(|_| !topology.nodes.keys().any(|node| pattern.is_match(node)))?;
    let problem =
        format!("the pattern '{text}' of the fencing level matches no node: {}", super::patterns::advice(part));
    Some((problem, "nodes that have no other level are not fenced"))
}
