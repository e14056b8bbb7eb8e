//! The faults of fencing levels and fence devices.

use super::Fault;
use crate::cib::fencing::{
    Primitive, Topology, check_parameter, instance_attributes, level, level_elements, primitives,
};
use agents::fencer::{Addressing, Assignment, Level, LevelError, LevelTarget, WATCHDOG_DEVICE, assignment};
use agents::standard::Parameters;
use cib_core::rules::Rules;
use cib_core::xml::Document;
use harness_pattern::{Case, Pattern};
use std::collections::BTreeMap;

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
    }
    faults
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
