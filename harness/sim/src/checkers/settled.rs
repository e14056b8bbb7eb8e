//! Invariant 5: after the last fault the cluster is stable, and its CIB is true.
//!
//! If the network is still split, each side has a coordinator and a CIB of its own, and each has to be settled.

use crate::NodeIx;
use crate::Simulation;
use crate::checkers::calendar;
use crate::checkers::configuration::{is_unmanaged, node_is};
use crate::checkers::histories::{active_by_history, histories, last_state};
use crate::checkers::instances;
use crate::world::host::{Host, Power};
use cib_core::patch::digest::fingerprint;
use cib_core::xml::Document;
use harness_node::Node;
use policy_core::coordinator::controller::State;
use policy_core::scheduler::model::base_name;

/// A node that is up.
#[derive(Clone, Copy)]
struct Up<'s> {
    at: NodeIx,
    host: &'s Host,
    node: &'s Node,
}

impl Simulation {
    /// Whether all nodes that are up have one coordinator, which is idle and has nothing left to do.
    pub fn is_stable(&self) -> bool {
        self.instability(&self.up()).is_none()
    }

    /// Why the cluster is not settled, with the number of the safety invariant: it is not stable, the status in the CIB
    /// is not true, an acknowledged write is lost, or a message never came back to its sender. Sides of a split network
    /// between which nothing passes are judged one by one.
    pub fn unsettled(&self) -> Option<(u8, String)> {
        #[cfg(feature = "programs")]
        if self.programs.alone {
            return self.fleet_instability().map(|text| (5, text));
        }
        let sides = self.sides();
        if let Some(finding) = sides.iter().find_map(|side| self.unsettled_side(side, sides.len() > 1)) {
            return Some(finding);
        }
        let alive = (0..self.hosts.len()).filter(|&i| self.hosts[i].node.is_some() && self.hosts[i].paused.is_none());
        let alive = alive.filter(|&i| !self.hosts[i].is_pacemaker);
        self.check.order.finish(alive).err().map(|violation| (1, violation.to_string()))
    }

    fn up(&self) -> Vec<Up<'_>> {
        let on = self.hosts.iter().enumerate().filter(|(_, host)| host.power == Power::On);
        on.filter_map(|(at, host)| Some(Up { at, host, node: host.node()? })).collect()
    }

    /// The connected components of the network. There is at least one, also if no node is up.
    fn sides(&self) -> Vec<Vec<Up<'_>>> {
        let mut sides = vec![Vec::new()];
        for up in self.up() {
            let touches =
                |other: &Up<'_>| self.network.connects(up.at, other.at) || self.network.connects(other.at, up.at);
            let near = sides.extract_if(.., |side| side.is_empty() || side.iter().any(touches));
            let side = near.flatten().chain([up]).collect();
            sides.push(side);
        }
        sides
    }

    fn unsettled_side(&self, side: &[Up<'_>], is_split: bool) -> Option<(u8, String)> {
        if let Some(instability) = self.instability(side) {
            return Some((5, format!("the cluster is not stable at the end: {instability}")));
        }
        let dc = side.iter().find(|up| up.node.is_dc())?.node;
        // A minority cannot know what the others have written since the split, or have done on remote hosts.
        let is_behind = is_split && !dc.status().quorate;
        let lost = self.check.marks.lost(dc.cib(), dc.group());
        if !lost.is_empty() && !is_behind {
            return Some((2, format!("acknowledged writes are lost: {lost:?}")));
        }
        let copy = fingerprint(dc.cib());
        if side.iter().any(|up| fingerprint(up.node.cib()) != copy) {
            return Some((2, "copies of the CIB differ at the end".to_owned()));
        }
        // Without fencing, nobody knows what runs on a lost node.
        let is_known =
            |node: &str| side.iter().any(|up| up.host.name == node) || (!is_behind && self.remote_runs(node));
        let untrue = self.status_mismatch(dc.cib(), &is_known).or_else(|| self.unnoticed_instance(dc.cib(), &is_known));
        untrue.map(|text| (5, text)).or_else(|| self.judge_placement(dc).filter(|_| !is_split))
    }

    /// What keeps these nodes from being a stable cluster.
    fn instability(&self, up: &[Up<'_>]) -> Option<String> {
        let dcs: Vec<_> = up.iter().filter(|up| up.node.is_dc()).collect();
        let [Up { host, node: dc, .. }] = dcs.as_slice() else {
            return Some(format!("there are {} coordinators", dcs.len()));
        };
        let status = dc.status().controller;
        if status.state != State::Idle {
            return Some(format!("{} is in {}", host.name, status.state));
        }
        if status.confirmed.len() != up.len() {
            return Some(format!("{} of {} nodes have joined", status.confirmed.len(), up.len()));
        }
        if let Some(other) = up.iter().find(|up| up.node.cib_version() != dc.cib_version()) {
            let (theirs, version) = (other.node.cib_version(), dc.cib_version());
            return Some(format!("{} holds the CIB {theirs:?}, {} {version:?}", other.host.name, host.name));
        }
        let wanted = dc.wanted(host.clock.local(self.now));
        (!wanted.is_empty()).then(|| format!("the scheduler still wants {}", wanted.join(", ")))
    }

    /// A monitored resource whose state in the CIB is not its real one.
    fn status_mismatch(&self, cib: &Document, is_known: &dyn Fn(&str) -> bool) -> Option<String> {
        for ((resource, node), active) in active_by_history(cib).iter().filter(|((_, node), _)| is_known(node)) {
            let connected = self.index(node).is_some_and(|at| self.links.contains_key(&(at, resource.clone())));
            let truly = connected || self.world.instances().any(|i| i.resource == resource && i.node == node);
            // Without a connection no monitor runs. An unmanaged resource counts as active until the next probe.
            let is_unmonitored = || {
                self.index(node).is_none() && is_unmanaged(cib, resource) && self.links.keys().all(|it| it.1 != *node)
            };
            if *active != truly && (truly || !is_unmonitored()) {
                let (says, is) = if *active { ("started", "not running") } else { ("stopped", "running") };
                return Some(format!("{resource} is {is} on {node}, the CIB says it is {says}"));
            }
        }
        None
    }

    /// A service that runs on a node that is online, while the CIB has no history of it there under any id, or says
    /// that it is stopped. Nothing would keep the cluster from starting it a second time.
    fn unnoticed_instance(&self, cib: &Document, is_known: &dyn Fn(&str) -> bool) -> Option<String> {
        let (histories, configured) = (histories(cib), instances::configured(cib, calendar(self.now)));
        let all = Vec::from_iter(self.world.instances().map(|it| (it.resource.to_owned(), it.node.to_owned())));
        let is_noticed = |(id, node): &(String, String)| {
            histories.get(&(id.as_str(), node.as_str())).is_some_and(|entries| last_state(entries) != Some(false))
        };
        // That also makes it unmanaged, so nothing is probed until the maintenance ends.
        let is_on_node_in_maintenance = |id: &str| {
            let mut recorded = histories.iter().filter(|(place, it)| place.0 == id && last_state(it) == Some(true));
            recorded.any(|(place, _)| node_is(cib, place.1, "maintenance"))
        };
        let (id, node) = all.iter().find(|&place @ (id, node)| {
            let is_released = !configured.contains(base_name(id)) && self.check.released.contains(place);
            let is_unwatched = || is_unmanaged(cib, id) || is_on_node_in_maintenance(id);
            let is_excused = is_released || (self.check.started_by_hand.contains(place) && is_unwatched());
            !all.iter().any(|other| self.check.instances.is_alias(other, place) && is_noticed(other))
                && !is_excused
                && is_known(node)
                && self.joined(node)
        })?;
        Some(format!("{id} is running on {node}, but not according to the CIB"))
    }
}
