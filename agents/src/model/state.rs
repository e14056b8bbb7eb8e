//! What agents act upon: per node, and shared.

use super::identity;
use crate::standard::Call;
use core::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

/// The real role of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Active (unpromoted, where it has roles).
    Started,
    /// Active in the promoted role.
    Promoted,
}

/// Something active on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instance<'a> {
    /// The node.
    pub node: &'a str,
    /// Resource id, as the executor knows it.
    pub resource: &'a str,
    /// The instance's role.
    pub role: Role,
}

/// A conflicting use of a shared resource, which destroys data or disrupts service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Conflict {
    /// One address on several nodes.
    Address {
        /// The address.
        ip: String,
        /// The nodes that hold the address.
        nodes: Vec<String>,
    },
    /// A device with a file system for one node, mounted on several.
    Mount {
        /// The device.
        device: String,
        /// The nodes that have mounted the device.
        nodes: Vec<String>,
    },
    /// A replicated device that is Primary on more nodes than it may.
    Primary {
        /// The resource.
        resource: String,
        /// Who is Primary.
        nodes: Vec<String>,
    },
    /// A replicated device whose copies have both been written.
    SplitBrain {
        /// The resource.
        resource: String,
    },
    /// A virtual machine that runs on several nodes.
    Domain {
        /// The virtual machine's name.
        name: String,
        /// The nodes that run the virtual machine.
        nodes: Vec<String>,
    },
}

/// A mounted file system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mount {
    pub(super) device: String,
    /// Whether several nodes may mount the device at once.
    pub(super) shared: bool,
}

/// The volatile state of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    /// Files in directories that do not outlive a boot: state files, pid files, pseudo resources.
    pub(super) files: BTreeMap<String, String>,
    /// Address with prefix, to the interface it is on.
    pub(super) addresses: BTreeMap<String, String>,
    /// By directory.
    pub(super) mounts: BTreeMap<String, Mount>,
    /// Virtual machines that run.
    pub(super) domains: BTreeSet<String>,
    /// Other objects that can exist on a node, by kind and name (`route:...`, `export:...`), with a value.
    pub(super) objects: BTreeMap<String, String>,
    /// What is active, by resource id, with the call that was last seen of it.
    pub(super) instances: BTreeMap<String, (Role, Call)>,
    /// Resources that `migrate_to` has sent here, and whose agent has not run here since.
    pub(super) incoming: BTreeSet<String>,
    pub(super) down: bool,
}

/// What all nodes see.
#[derive(Clone, Debug, Default)]
pub(super) struct Shared {
    pub(super) has_ideal_agents: bool,
    /// Who sent the last gratuitous ARP for an address.
    pub(super) arp: BTreeMap<String, String>,
    /// Nodes whose outlet is off.
    pub(super) powered_off: BTreeSet<String>,
    /// Pairs of nodes that cannot reach each other, the smaller name first.
    pub(super) cut: BTreeSet<(String, String)>,
    /// Files on disks: they outlive a boot. By node.
    pub(super) disks: BTreeMap<String, BTreeMap<String, String>>,
    pub(super) drbd: super::replicas::Replicas,
    /// System id of a volume group.
    pub(super) volume_owner: BTreeMap<String, String>,
    /// Nodes that crashed, but could still report it.
    pub(super) crashed: BTreeSet<String>,
    /// Messages on the shared disk of `fence_sbd`.
    pub(super) slots: BTreeMap<String, String>,
    /// Nodes that do not obey these by themselves, because the caller simulates their daemon.
    pub(super) simulated_sbd: BTreeSet<String>,
    pub(super) last_primary: BTreeMap<String, String>,
    /// Reservation keys registered with shared disks, by disk.
    pub(super) keys: BTreeMap<String, BTreeSet<String>>,
}

impl Shared {
    pub(super) fn powered(&self, node: &str) -> bool {
        !self.powered_off.contains(node)
    }
}

#[derive(Clone, Debug)]
pub(super) struct State {
    pub(super) nodes: BTreeMap<String, Node>,
    pub(super) attributes: BTreeMap<String, BTreeMap<String, String>>,
    pub(super) shared: Shared,
    /// Grows whenever the instances or their roles change.
    pub(super) changes: u64,
}

impl State {
    pub(super) fn new() -> Self {
        Self { nodes: BTreeMap::new(), attributes: BTreeMap::new(), shared: Shared::default(), changes: 0 }
    }

    pub(super) fn node_mut(&mut self, name: &str) -> &mut Node {
        self.nodes.entry(name.to_owned()).or_default()
    }

    pub(super) fn node_down(&mut self, now: Duration, name: &str) {
        self.nodes.insert(name.to_owned(), Node { down: true, ..Node::default() });
        self.changes += 1;
        self.attributes.remove(name);
        self.shared.drbd.node_down(now, name, &self.shared.cut);
    }

    pub(super) fn node_up(&mut self, _now: Duration, name: &str) {
        self.nodes.insert(name.to_owned(), Node::default());
        self.changes += 1;
        self.shared.powered_off.remove(name);
        self.shared.slots.remove(name);
    }

    pub(super) fn is_up(&self, name: &str) -> bool {
        self.nodes.get(name).is_some_and(|node| !node.down)
    }

    pub(super) fn is_cut(&self, a: &str, b: &str) -> bool {
        let pair = if a < b { (a.to_owned(), b.to_owned()) } else { (b.to_owned(), a.to_owned()) };
        self.shared.cut.contains(&pair)
    }

    pub(super) fn settle_replicas(&mut self, now: Duration) {
        self.shared.drbd.settle(now, &self.shared.cut);
    }

    pub(super) fn set_link(&mut self, now: Duration, a: &str, b: &str, connected: bool) {
        let pair = if a < b { (a.to_owned(), b.to_owned()) } else { (b.to_owned(), a.to_owned()) };
        if connected {
            self.shared.cut.remove(&pair);
        } else {
            self.shared.cut.insert(pair);
        }
        self.settle_replicas(now);
    }

    pub(super) fn set_attribute(&mut self, node: &str, name: &str, value: Option<&str>) {
        let attributes = self.attributes.entry(node.to_owned()).or_default();
        match value {
            Some(value) => attributes.insert(name.to_owned(), value.to_owned()),
            None => attributes.remove(name),
        };
    }

    pub(super) fn attribute(&self, node: &str, name: &str) -> Option<&str> {
        self.attributes.get(node)?.get(name).map(String::as_str)
    }

    /// Gives the role to the instances that are the service of this call under another id.
    pub(super) fn update_aliases(&mut self, node: &str, call: &Call, role: Option<Role>) {
        let of = |call: &Call| identity::of(call, self.shared.has_ideal_agents);
        let Some((node, service)) = self.nodes.get_mut(node).zip(of(call)) else { return };
        node.instances.retain(|id, (old, last)| {
            if *id == call.resource || Some(*old) == role || of(last).as_ref() != Some(&service) {
                return true;
            }
            self.changes += 1;
            *old = role.unwrap_or(*old);
            role.is_some()
        });
    }

    /// Records the real role after a run.
    pub(super) fn observe(&mut self, node: &str, call: &Call, role: Option<Role>) {
        self.update_aliases(node, call, role);
        // A call with other parameters says nothing about the service that runs under its id.
        let of = |call: &Call| identity::of(call, self.shared.has_ideal_agents);
        let running = || of(&self.nodes.get(node)?.instances.get(&call.resource)?.1);
        if role.is_none() && running().is_some_and(|service| Some(service) != of(call)) {
            return;
        }
        let Node { instances, incoming, .. } = self.node_mut(node);
        let arrived = incoming.remove(&call.resource);
        let before = match role {
            Some(role) => instances.insert(call.resource.clone(), (role, call.clone())),
            None => instances.remove(&call.resource),
        };
        let has_left = call.action == "migrate_to" && before.is_some() && role.is_none();
        self.changes += u64::from(arrived || before.map(|(role, _)| role) != role);
        if let Some(target) = call.meta("migrate_target").filter(|target| has_left && self.is_up(target)) {
            let target = self.node_mut(target);
            if !target.instances.contains_key(&call.resource) {
                target.incoming.insert(call.resource.clone());
            }
        }
    }

    pub(super) fn instances(&self) -> impl Iterator<Item = Instance<'_>> {
        self.nodes.iter().filter(|(_, node)| !node.down).flat_map(|(name, node)| {
            node.instances.iter().map(move |(resource, (role, _))| Instance { node: name, resource, role: *role })
        })
    }

    pub(super) fn conflicts(&self) -> Vec<Conflict> {
        let mut addresses: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        let mut mounts: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        let mut domains: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (name, node) in self.nodes.iter().filter(|(_, node)| !node.down) {
            for (address, _) in node.addresses.iter().filter(|(_, interface)| !interface.ends_with("#shared")) {
                addresses.entry(address.split('/').next().unwrap_or(address)).or_default().insert(name);
            }
            for mount in node.mounts.values().filter(|mount| !mount.shared) {
                mounts.entry(&mount.device).or_default().insert(name);
            }
            for domain in &node.domains {
                domains.entry(domain).or_default().insert(name);
            }
        }
        let several = |nodes: &BTreeSet<&str>| nodes.len() > 1;
        let names = |nodes: &BTreeSet<&str>| nodes.iter().map(|n| (*n).to_owned()).collect::<Vec<_>>();
        let mut found = Vec::new();
        for (ip, nodes) in addresses.iter().filter(|(_, nodes)| several(nodes)) {
            found.push(Conflict::Address { ip: (*ip).to_owned(), nodes: names(nodes) });
        }
        for (device, nodes) in mounts.iter().filter(|(_, nodes)| several(nodes)) {
            found.push(Conflict::Mount { device: (*device).to_owned(), nodes: names(nodes) });
        }
        for (name, nodes) in domains.iter().filter(|(_, nodes)| several(nodes)) {
            found.push(Conflict::Domain { name: (*name).to_owned(), nodes: names(nodes) });
        }
        let drbd = &self.shared.drbd;
        for (resource, nodes) in drbd.primaries() {
            if nodes.len() > 1 && !drbd.two_primaries.contains(resource) {
                found.push(Conflict::Primary { resource: resource.to_owned(), nodes });
            }
        }
        found.extend(drbd.split.iter().map(|resource| Conflict::SplitBrain { resource: resource.clone() }));
        found
    }
}
