//! Notices of supervisors, and how the coordinator waits for them.
//!
//! Without fencing, the scheduler assumes that the resources of a lost node are stopped. A notice says that they are
//! not. It can only delay actions, and only until its lease ends.

use super::Resource;
use crate::context::Context;
use policy_core::scheduler::graph::{Action, CompactGraph};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How often a supervisor repeats its notice.
pub(super) const INTERVAL: Duration = Duration::from_millis(200);
/// How long a notice is valid.
const LEASE: Duration = Duration::from_secs(5);
/// The maximum number of resources that a notice names, so that it fits into the smallest MTU of IPv6.
const MAX_RESOURCES: usize = 200;
/// The maximum number of senders that are remembered.
const MAX_SENDERS: usize = 1024;
/// The sender of the one notice that a node sends itself.
const NODE: u64 = 0;

/// Says which resources may be active on a machine whose node is not in the cluster. Its fields are a wire format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    node: u32,
    /// Tells the supervisors of one node apart: for a moment it can have two.
    sender: u64,
    /// Grows with each notice of a sender.
    sequence: u64,
    /// Agents are changing the resources, so a probe would soon be wrong.
    pub(super) busy: bool,
    /// Hashes of their names; `None` if there are too many, which stands for all.
    resources: Option<Vec<u32>>,
}

/// FNV-1a. A collision only delays one more resource.
fn hash(name: &str) -> u32 {
    name.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

impl Notice {
    pub(super) fn new(node: u32, sender: u64, sequence: u64, resources: &BTreeMap<String, Resource>) -> Notice {
        let resources = (resources.len() <= MAX_RESOURCES).then(|| resources.keys().map(|name| hash(name)).collect());
        Notice { node, sender: sender.max(NODE + 1), sequence, busy: false, resources }
    }

    pub(crate) fn of_node(node: u32, incarnation: u32, resources: &BTreeMap<String, Resource>) -> Notice {
        Notice { sender: NODE, ..Notice::new(node, NODE, incarnation.into(), resources) }
    }

    pub(super) fn names(&self, resource: &str) -> bool {
        self.resources.as_ref().is_none_or(|all| all.contains(&hash(resource)))
    }

    fn delays(&self, action: &Action, fencing: bool) -> bool {
        let (Some(primitive), Some(place)) = (&action.primitive, &action.element.node) else { return false };
        let there = place.uuid.parse() == Ok(self.node);
        let conflicts = match &*action.element.operation {
            // A returned node must not probe or change a resource while another agent works on it.
            _ if there => self.busy,
            // That agent may be migrating it to the node of this probe.
            "monitor" => self.busy && action.interval_ms() == 0,
            // With fencing, the plan already waits until the lost machine is off.
            "start" | "promote" => !fencing,
            _ => false,
        };
        conflicts && self.names(&primitive.id)
    }
}

/// The notices that a node has received. Any node may become the coordinator.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notices {
    /// With the end of the lease, by node and sender.
    valid: BTreeMap<(u32, u64), (Notice, Duration)>,
    /// The last sequence of each sender, against replays.
    seen: BTreeMap<(u32, u64), u64>,
    /// The nodes for which the last plan has left something out.
    awaited: BTreeSet<u32>,
}

impl Notices {
    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.valid.values().map(|(_, until)| *until).min()
    }

    /// Drops the notices whose leases have ended. Returns whether there were any.
    pub(crate) fn expire(&mut self, now: Duration) -> bool {
        let before = self.valid.len();
        self.valid.retain(|_, (_, until)| *until > now);
        self.valid.len() < before
    }

    /// Whether the last plan has left something out.
    pub(crate) fn are_awaited(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Removes the actions that must wait for a supervisor from a plan. Returns the nodes that it newly waits for.
    pub(crate) fn delay_actions(&mut self, cx: &Context<'_>, graph: &mut CompactGraph) -> Vec<u32> {
        let before = std::mem::take(&mut self.awaited);
        if self.valid.is_empty() {
            return Vec::new();
        }
        let (fencing, mut delayed) = (cx.is_fencing_enabled(), Vec::new());
        for (notice, _) in self.valid.values() {
            for step in graph.steps.iter().filter(|step| notice.delays(&step.action, fencing)) {
                delayed.push(step.action.element.id);
                self.awaited.insert(notice.node);
            }
        }
        // Actions ordered after a delayed one must wait too. They are planned again when the notice changes or expires.
        remove_with_dependents(graph, delayed);
        self.awaited.difference(&before).copied().collect()
    }

    /// Returns whether the notice differs from the sender's previous one.
    pub(crate) fn take(&mut self, now: Duration, notice: Notice) -> bool {
        let key = (notice.node, notice.sender);
        // A reordered or replayed notice must neither replace a newer one nor renew its lease.
        if self.seen.get(&key).is_some_and(|last| *last >= notice.sequence) {
            return false;
        }
        if self.seen.len() >= MAX_SENDERS {
            self.seen.retain(|key, _| self.valid.contains_key(key));
        }
        if self.seen.len() >= MAX_SENDERS && !self.seen.contains_key(&key) {
            return false;
        }
        self.seen.insert(key, notice.sequence);
        // The node's own notice only bridges the time until its supervisor's first one.
        self.valid.remove(&(notice.node, NODE));
        let same = |(old, _): &(Notice, _)| old.busy == notice.busy && old.resources == notice.resources;
        let is_new = !self.valid.get(&key).is_some_and(same);
        self.valid.insert(key, (notice, now + LEASE));
        is_new
    }
}

fn remove_with_dependents(graph: &mut CompactGraph, mut actions: Vec<u32>) {
    let mut dependents: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for step in &graph.steps {
        step.inputs.iter().for_each(|input| dependents.entry(*input).or_default().push(step.action.element.id));
    }
    let mut removed = BTreeSet::new();
    while let Some(action) = actions.pop() {
        removed.insert(action);
        actions.extend(dependents.remove(&action).unwrap_or_default());
    }
    graph.steps.retain(|step| !removed.contains(&step.action.element.id));
}
