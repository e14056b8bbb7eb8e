//! Nodes that come back after a shutdown or after fencing.
//!
//! A node that is expected to be down is not fenced when it is missing ([CT-7.7]). So nothing may run on it as long as
//! any present or future coordinator expects that.

use super::{CibWrite, Controller, Expected, NodeId, WriteEnd};
use crate::coordinator::transition::Transition;
use cib_core::rules::is_true;
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeSet;
use std::time::Duration;

/// Quorum that lasts this long is not just the wait for a power switch: the default of `stonith-timeout`.
const STABLE_QUORUM: Duration = Duration::from_secs(60);

/// The current or last period with quorum.
#[derive(Clone, Debug, Default)]
pub(super) struct LastQuorum {
    since: Duration,
    /// Whether it has lasted, or this node has acted in it. Only then does `no-quorum-policy=suicide` apply. Otherwise
    /// nodes would be fenced in turn forever, each restoring quorum just before the next loses its power.
    pub(super) counts: bool,
    /// Whether no coordinator has planned for this node in it yet.
    pub(super) is_new: bool,
}

impl LastQuorum {
    pub(super) fn note_change(&mut self, now: Duration, quorate: bool) {
        if quorate {
            *self = LastQuorum { since: now, counts: false, is_new: true };
        } else {
            self.counts |= now >= self.since + STABLE_QUORUM;
        }
    }
}

/// The configured kinds of fencing after which the target may still be up.
#[derive(Clone, Debug, Default)]
pub(super) struct SurvivableFencing {
    pub(super) by_watchdog: bool,
    pub(super) by_storage: bool,
    /// The nodes on which the cluster cannot have started anything: those in maintenance, and those with the permanent
    /// attribute `watchdog=stopped`, which a node replaces as soon as it is back.
    stopped: BTreeSet<NodeId>,
}

impl SurvivableFencing {
    pub(super) fn read(&mut self, cib: &Document) {
        let section = |name| cib.path(cib.root(), &["configuration", name]).into_iter();
        let is_pair = |it: XmlNode, pair| cib.attr(it, "name").zip(cib.attr(it, "value")) == Some(pair);
        self.by_storage = section("resources").flat_map(|all| cib.descendants(all)).any(|it| {
            is_pair(it, ("provides", "unfencing")) || matches!(cib.attr(it, "type"), Some("fence_scsi" | "fence_mpath"))
        });
        let nodes = section("nodes").flat_map(|all| cib.children(all));
        let is_maintenance = |it| cib.attr(it, "name") == Some("maintenance") && is_true(cib.attr(it, "value"));
        let exempts = |it| is_maintenance(it) || is_pair(it, ("watchdog", "stopped"));
        let stopped = nodes.filter(|&node| cib.descendants(node).any(exempts));
        self.stopped = stopped.filter_map(|node| cib.id(node)?.parse().ok()).collect();
    }
}

impl Controller {
    /// This node carries out a plan or an operation.
    pub(super) fn note_use_of_quorum(&mut self) {
        // A quorum that returns while one of its members is being reset ends with that reset.
        let is_member = |name: &str| self.peers.named(name).is_some_and(|peer| peer.online);
        let mut fencing = self
            .transitions
            .superseded()
            .flat_map(Transition::unfinished)
            .filter(|action| action.element.operation == "stonith" && action.meta("stonith_action") != Some("on"));
        self.last_quorum.counts |=
            self.quorate && !fencing.any(|action| action.element.node.as_ref().is_some_and(|it| is_member(&it.name)));
    }

    /// A controller has joined the group.
    pub(super) fn note_arrival(&mut self, id: NodeId) {
        if !self.quorate {
            self.joined_inquorate.insert(id);
            // The coordinator is fenced last, and so never if the others boot faster than it fences them.
            let was_down = self.peers.iter().any(|peer| peer.id == id && peer.expected == Some(Expected::Down));
            self.last_quorum.counts &= !was_down;
        }
        self.forget_shutdown(id);
        self.arrived.insert(id);
    }

    /// Only the current coordinator learns that a node is a member again, and writes that to the CIB. A later one must
    /// not overwrite it with what it remembers of the node's last shutdown.
    fn forget_shutdown(&mut self, id: NodeId) {
        if let Some(peer) = self.peers.get_mut(id).filter(|_| id != self.me.id) {
            peer.expected.take_if(|expected| *expected == Expected::Down);
        }
    }

    /// This partition has gained quorum. Absent nodes may have joined the other one meanwhile, as its CIB will show.
    pub(super) fn note_quorum_gained(&mut self) {
        self.joined_inquorate.clear();
        let absent: Vec<NodeId> = self.peers.iter().filter(|peer| !peer.online).map(|peer| peer.id).collect();
        absent.into_iter().for_each(|id| self.forget_shutdown(id));
    }

    /// A node without quorum may have survived its fencing, and kept an outdated status. So when its partition gains
    /// quorum, the nodes that it knows as down may be running resources. They are fenced, like unseen ones.
    pub(super) fn expect_absent_nodes(&mut self) {
        let SurvivableFencing { by_watchdog, by_storage, stopped } = &self.survivable_fencing;
        if !(self.quorate && std::mem::take(&mut self.last_quorum.is_new) && (*by_watchdog || *by_storage)) {
            return;
        }
        let is_unknown = |id: &&NodeId| self.peers.get(**id).is_none_or(|peer| !peer.online && peer.expected.is_none());
        let absent: Vec<&NodeId> = self.expectations.difference(stopped).filter(is_unknown).collect();
        let write = CibWrite::merge("status", |doc, root| {
            for id in &absent {
                let state = doc.append(root, "node_state");
                doc.set_attr(state, "id", &id.to_string());
                doc.set_attr(state, "expected", Expected::Member.as_str());
            }
        });
        if !absent.is_empty() {
            self.write(vec![write], WriteEnd::Nothing);
        }
    }

    /// The nodes that have joined this partition since it last had quorum. A partition with quorum may take them to be
    /// down, and then does not fence them.
    pub fn joined_without_quorum(&self) -> impl Iterator<Item = NodeId> {
        self.joined_inquorate.iter().copied()
    }
}
