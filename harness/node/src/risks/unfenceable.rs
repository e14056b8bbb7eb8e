//! Finds the nodes that no configured device can fence, by the fencer's own rules [CT-9.3], [CT-9.4].
//!
//! No agent runs for this. A device that asks its agent for its targets counts for all nodes, and watchdogs have their
//! own warnings.

use super::Unfenceable;
use crate::cib::fencing::Topology;
use crate::cib::{WATCHDOG_OPTION, option, without_histories};
use agents::fencer::{Assignment, Targets, WATCHDOG_AGENT, WATCHDOG_DEVICE, levels_of};
use cib_core::quoting::crm_command;
use cib_core::xml::Document;
use policy_core::Options;
use policy_core::scheduler::fencing;
use policy_core::scheduler::model::{Model, NodeFlags, NodeIx, NodeKind, ResourceFlags, ResourceIx, Role, base_name};
use std::collections::{BTreeMap, BTreeSet};

/// What the check needs of the scheduler's model. It is empty if nothing is fenced, or there is no device at all, which
/// the scheduler reports itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    /// The members, and whether each is online and stays.
    members: BTreeMap<String, bool>,
    /// The remote hosts. Guests are fenced by their resources.
    remotes: BTreeSet<String>,
    devices: BTreeMap<String, Device>,
}

/// A configured device, with all instances if it is cloned.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Device {
    targets: Targets,
    is_watchdog: bool,
    is_disabled: bool,
    /// The nodes on which it runs, and has not failed since its start.
    runs_on: BTreeSet<String>,
    /// The nodes from which it does not work, according to the status.
    fails_on: BTreeSet<String>,
}

impl State {
    pub(crate) fn of(m: &mut Model) -> State {
        let mut state = State::default();
        if !m.options.fencing_enabled || !m.has_fence_device {
            return state;
        }
        for node in &m.nodes {
            let name = m.text(node.name).to_owned();
            if node.kind == NodeKind::Cluster {
                // No plan follows the end of a shutdown.
                state.members.insert(name, node.online() && !node.unclean() && !node.is(NodeFlags::SHUTDOWN));
            } else if node.is_remote() && node.connection.is_some_and(|r| m[r].target_role != Some(Role::Stopped)) {
                state.remotes.insert(name);
            }
        }
        let mut instances: BTreeMap<String, Vec<ResourceIx>> = BTreeMap::new();
        for r in m.top.iter().flat_map(|&top| m.leaves(top)) {
            if m[r].is(ResourceFlags::FENCE_DEVICE) && !m[r].is(ResourceFlags::REMOVED) {
                instances.entry(base_name(m.id(r)).to_owned()).or_default().push(r);
            }
        }
        state.devices = instances.into_iter().filter_map(|(id, all)| Some((id, Device::of(m, &all)?))).collect();
        state
    }

    /// The members that could fence a target: the others that are online, or if there are none, all others.
    fn executors(&self, target: &str) -> Vec<&str> {
        let others = || self.members.iter().filter(|(name, _)| *name != target);
        let is_any_online = others().any(|(_, online)| *online);
        others().filter(|(_, online)| **online || !is_any_online).map(|(name, _)| name.as_str()).collect()
    }
}

impl Device {
    fn of(m: &mut Model, instances: &[ResourceIx]) -> Option<Device> {
        let first = *instances.first()?;
        let parameters = m.parameters_on(first, m[first].active.first().copied()).into_iter().collect();
        let m = &*m;
        let healthy = instances.iter().filter(|&&r| !m[r].is(ResourceFlags::FAILED));
        let runs_on: BTreeSet<NodeIx> = healthy.flat_map(|&r| m[r].active.iter().copied()).collect();
        // A failed monitor is out of date once the device runs again, on whichever node.
        let failures = m
            .failed
            .iter()
            .filter(|it| instances.contains(&it.resource) && (m[it.entry].interval_ms == 0 || runs_on.is_empty()));
        let mut fails_on: BTreeSet<NodeIx> = failures.map(|it| it.node).filter(|n| !runs_on.contains(n)).collect();
        // A node in standby may fence, but never tries the device.
        if runs_on.is_empty() && !fails_on.is_empty() {
            fails_on.extend(m.nodes_in_order().filter(|&n| m[n].online() && !m[n].available()));
        }
        let names = |nodes: BTreeSet<NodeIx>| nodes.into_iter().map(|n| m.node_name(n).to_owned()).collect();
        Some(Device {
            targets: Targets::of(parameters),
            is_watchdog: m[first].agent.is_some_and(|agent| m.text(agent) == WATCHDOG_AGENT),
            is_disabled: m[first].target_role == Some(Role::Stopped),
            runs_on: names(runs_on),
            fails_on: names(fails_on),
        })
    }
}

/// The check, with what it remembers for the next run. A coordinator runs it for every plan.
#[derive(Clone, Debug, Default)]
pub(crate) struct Check {
    /// The version of the configuration for which the rest holds.
    version: [Option<String>; 2],
    /// The devices that each node may use. They are read on demand, because each node takes a pass of the scheduler.
    allowed: BTreeMap<String, BTreeMap<String, Targets>>,
    last: Option<(State, Vec<Unfenceable>)>,
}

impl Check {
    /// The nodes that cannot be fenced. `state` was read from the prepared `cib`.
    pub(crate) fn run(&mut self, state: State, cib: &Document, options: &Options) -> &[Unfenceable] {
        let version = ["admin_epoch", "epoch"].map(|name| cib.attr(cib.root(), name).map(str::to_owned));
        if version != self.version {
            *self = Check { version, ..Check::default() };
        }
        self.last.take_if(|(known, _)| *known != state);
        let (_, found) = self.last.get_or_insert_with(|| {
            let topology = Topology::of(cib);
            let assignments = super::fencing::assignments(cib, &topology);
            let found = Search { state: &state, cib, options, assignments, allowed: &mut self.allowed }.all(&topology);
            (state, found)
        });
        found
    }
}

/// One run of the check.
struct Search<'a> {
    state: &'a State,
    cib: &'a Document,
    options: &'a Options,
    assignments: BTreeMap<String, Assignment>,
    allowed: &'a mut BTreeMap<String, BTreeMap<String, Targets>>,
}

impl Search<'_> {
    fn all(mut self, topology: &Topology) -> Vec<Unfenceable> {
        let state = self.state;
        // Nobody is left to fence the only member.
        let targets = state.members.keys().chain(&state.remotes).filter(|node| !state.executors(node).is_empty());
        let check = |node: &String| {
            let reason = match levels_of(&topology.levels, &topology.nodes, node).as_deref() {
                Ok([]) => self.without_levels(node)?,
                Ok(levels) => self.with_levels(node, levels)?,
                Err(error) => error.to_string(),
            };
            Some(Unfenceable { node: node.clone(), reason })
        };
        targets.filter_map(check).collect()
    }

    /// Why no device can fence the target.
    fn without_levels(&mut self, target: &str) -> Option<String> {
        let state = self.state;
        let usable = Vec::from_iter(state.devices.iter().filter(|(id, it)| !it.is_watchdog && self.is_for(id, target)));
        let devices = || usable.iter().copied();
        if self.has_watchdog(target)
            || devices().any(|(_, device)| runs_for(state, device, target))
            || devices().any(|(id, device)| self.is_allowed_for(id, device, target))
        {
            return None;
        }
        let own = devices().filter(|(_, device)| device.targets.may_include(target));
        let reasons: Vec<String> = own.map(|(id, device)| self.explain(id, device, target)).collect();
        Some(if reasons.is_empty() {
            "no fence device has it in pcmk_host_list or pcmk_host_map".to_owned()
        } else {
            reasons.join("; ")
        })
    }

    /// Why none of the target's levels can succeed. A level needs all of its devices.
    fn with_levels(&mut self, target: &str, levels: &[Vec<String>]) -> Option<String> {
        let mut reasons = Vec::new();
        for level in levels {
            reasons.push(level.iter().find_map(|id| self.obstacle(id, target))?);
        }
        reasons.dedup();
        Some(format!("none of its fencing levels can succeed: {}", reasons.join("; ")))
    }

    /// Why a device of a level cannot fence the target.
    fn obstacle(&mut self, id: &str, target: &str) -> Option<String> {
        if id == WATCHDOG_DEVICE && self.state.devices.get(id).is_none_or(|device| device.is_watchdog) {
            return (!self.has_watchdog(target)).then(|| "watchdog fencing does not apply to it".to_owned());
        }
        let Some(device) = self.state.devices.get(id) else { return Some(format!("{id} is not a fence device")) };
        if !self.is_for(id, target) {
            return Some(format!("{id} switches one machine, and does not have it in pcmk_host_list"));
        }
        let works = runs_for(self.state, device, target) || self.is_allowed_for(id, device, target);
        (!works).then(|| self.explain(id, device, target))
    }

    fn is_for(&self, id: &str, target: &str) -> bool {
        self.assignments.get(id).is_none_or(|assignment| assignment.allows(target))
    }

    /// Whether the configuration relies on the target's watchdog. Only Pacemaker does so for remote hosts.
    fn has_watchdog(&self, target: &str) -> bool {
        let is_pacemaker = || option(self.cib, &["dc-version"]).is_some_and(|it| !it.ends_with("-metronome"));
        let limit = self.state.devices.get(WATCHDOG_DEVICE).filter(|device| !device.is_disabled);
        option(self.cib, &WATCHDOG_OPTION).is_some_and(|it| cib_core::rules::parse_milliseconds(it) != Ok(0))
            && (self.state.members.contains_key(target) || is_pacemaker())
            && limit.is_none_or(|device| device.targets.may_include(target))
    }

    /// Whether another node may use a device against the target, and has not failed with it.
    fn is_allowed_for(&mut self, id: &str, device: &Device, target: &str) -> bool {
        let mut executors = self.state.executors(target).into_iter().filter(|node| !device.fails_on.contains(*node));
        executors.any(|node| self.may_use(node, id, target))
    }

    fn may_use(&mut self, node: &str, id: &str, target: &str) -> bool {
        if !self.allowed.contains_key(node) {
            let Ok(devices) = fencing::devices(&without_histories(self.cib), node, self.options) else { return true };
            let devices = devices.into_iter().map(|device| (device.id, Targets::of(device.parameters)));
            self.allowed.insert(node.to_owned(), devices.collect());
        }
        self.allowed.get(node).and_then(|all| all.get(id)).is_some_and(|targets| targets.may_include(target))
    }

    /// Why a device cannot fence the target.
    fn explain(&mut self, id: &str, device: &Device, target: &str) -> String {
        let mut failed = self.state.executors(target);
        failed.retain(|node| device.fails_on.contains(*node));
        if !device.targets.may_include(target) {
            format!("{id} does not have it in pcmk_host_list or pcmk_host_map")
        } else if device.is_disabled {
            format!("{id} is disabled (target-role=Stopped)")
        } else if !failed.is_empty() {
            format!("{id} has failed. Repair it, and run `{}`", crm_command(&["resource", "cleanup", id]))
        } else if self.state.members.keys().any(|node| node != target && self.may_use(node, id, target)) {
            format!("the other nodes that may use {id} are offline or leaving")
        } else if self.state.members.contains_key(target) && self.may_use(target, id, target) {
            format!("only {target} itself may use {id}. Check its location constraints")
        } else {
            format!("no node may use {id}. Check its location constraints")
        }
    }
}

/// Whether a device for the target runs on another node. That is the usual case, and needs no pass of the scheduler.
fn runs_for(state: &State, device: &Device, target: &str) -> bool {
    let is_executor = |node: &String| node != target && state.members.get(node) == Some(&true);
    !device.is_disabled && device.targets.may_include(target) && device.runs_on.iter().any(is_executor)
}
