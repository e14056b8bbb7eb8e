//! The `corosync.conf` of a simulated cluster.

use crate::scenario::{Scenario, Script};
use crate::world::arbiter::QuorumDevice;
use crate::{BuildError, Kind, NodeIx, Simulation};
use harness_node::NodeConfig;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use totem_core::config::{Config, CryptoModel, DeviceSettings, Transport};
use totem_core::link::{Guard, Protection, Secret, Settings};

/// The content of the key file.
const KEY: &[u8] = &[1; 128];

/// The settings from which the file is generated.
#[derive(Clone, Debug, Default)]
pub(crate) struct Corosync {
    pub(crate) script: Script,
    /// The ids of the nodes.
    pub(crate) ids: Vec<u32>,
    /// Those that were taken out of the cluster.
    pub(crate) removed: BTreeSet<NodeIx>,
    /// The node lists that have been edited, by the node whose file has them.
    pub(crate) lists: BTreeMap<NodeIx, Vec<String>>,
    /// The timers that have been edited, likewise.
    pub(crate) timers: BTreeMap<NodeIx, BTreeMap<String, u32>>,
}

impl Corosync {
    pub(crate) fn of(script: &Script) -> Self {
        let ids = (1..).take(script.scenario.nodes.len()).collect();
        Corosync { script: script.clone(), ids, ..Corosync::default() }
    }

    /// The configuration that a node reads from its file.
    pub(crate) fn config(&self, at: NodeIx) -> Result<NodeConfig, harness_node::NodeError> {
        let addresses =
            Vec::from_iter((0..usize::from(self.script.scenario.links.max(1))).map(|link| address_of(at, link).ip()));
        let epoch = Duration::from_secs(crate::builder::EPOCH);
        NodeConfig::new(&self.script.scenario.nodes[at], &addresses, &self.listing(at), epoch)
    }

    /// The address that `node` has for `viewer`.
    pub(crate) fn address(&self, viewer: NodeIx, node: NodeIx, link: usize) -> SocketAddr {
        let mut address = address_of(node, link);
        if let IpAddr::V4(ip) = address.ip()
            && viewer != node
            && self.script.nat.contains(&self.script.scenario.nodes[viewer])
        {
            let [a, b, _, host] = ip.octets();
            address.set_ip([a, b, 1, host].into());
        }
        address
    }

    /// The file of `viewer`.
    fn listing(&self, viewer: NodeIx) -> String {
        let Scenario { nodes, links, totem, interfaces, quorum, .. } = &self.script.scenario;
        let listed = self.lists.get(&viewer).unwrap_or(nodes);
        let timers = self.timers.get(&viewer).cloned().unwrap_or_default();
        let mut text = "totem {\n  version: 2\n  cluster_name: metronome\n".to_owned();
        if !totem.iter().any(|(key, _)| key == "transport") {
            text.push_str(&entry("transport", if *links > 0 { "knet" } else { "udpu" }));
        }
        text.extend(totem.iter().filter(|(key, _)| !timers.contains_key(key)).map(|(key, value)| entry(key, value)));
        text.extend(timers.iter().map(|(key, value)| entry(key, &value.to_string())));
        for link in 0..*links {
            text.push_str(&format!("  interface {{\n    linknumber: {link}\n"));
            for (_, key, value) in interfaces.iter().filter(|(of, ..)| *of == link) {
                text.push_str(&format!("    {key}: {value}\n"));
            }
            text.push_str("  }\n");
        }
        text.push_str("}\nquorum {\n  provider: corosync_votequorum\n");
        if quorum.iter().any(|(key, _)| key == "device.model") {
            text.push_str(&entry("device.net.host", "arbiter"));
        }
        text.extend(quorum.iter().map(|(key, value)| entry(key, value)));
        text.push_str("}\nnodelist {\n");
        for (i, name) in nodes.iter().enumerate().filter(|(_, name)| listed.contains(name)) {
            text.push_str("  node {\n");
            for link in 0..usize::from((*links).max(1)) {
                text.push_str(&format!("    ring{link}_addr: {}\n", self.address(viewer, i, link).ip()));
            }
            for (_, votes) in self.script.votes.iter().filter(|(node, _)| node == name) {
                text.push_str(&format!("    quorum_votes: {votes}\n"));
            }
            text.push_str(&format!("    name: {name}\n    nodeid: {}\n  }}\n", self.ids[i]));
        }
        text.push_str("}\n");
        text
    }

    /// Refuses a configuration that the simulation would silently run as another one.
    pub(crate) fn check(&self, config: &Config) -> Result<(), BuildError> {
        let device = DeviceSettings::read(config).map_err(|error| BuildError::Corosync(error.to_string()))?;
        let problem = if device.is_some() && QuorumDevice::of(config).is_none() {
            "only the quorum device 'net' without heuristics can be simulated"
        } else if self.script.scenario.links > 0 && config.totem.transport == Transport::Udp {
            "the transport udp cannot be simulated with 'links'"
        } else {
            return Ok(());
        };
        Err(BuildError::Corosync(problem.to_owned()))
    }
}

impl Simulation {
    /// From its next start or reload on, a node knows only these members.
    pub(crate) fn list(&mut self, at: NodeIx, listed: &[String]) {
        self.corosync.lists.insert(at, listed.to_vec());
        self.save_file(at);
    }

    /// From its next start or reload on, a node has this timer.
    pub(crate) fn set_timer(&mut self, at: NodeIx, key: &str, milliseconds: u32) {
        self.corosync.timers.entry(at).or_default().insert(key.to_owned(), milliseconds);
        self.save_file(at);
    }

    fn save_file(&mut self, at: NodeIx) {
        let host = &mut self.hosts[at];
        match self.corosync.config(at) {
            Ok(read) => {
                if let Some(links) = &mut host.config.links {
                    links.config = read.totem.clone();
                }
                host.config.totem = read.totem;
            }
            Err(error) => self.note(Some(at), Kind::Fault, format!("cannot read its configuration: {error}")),
        }
    }

    /// A node that runs puts its file into use. Only a new node list makes it replace its quorum device.
    pub(crate) fn reload(&mut self, at: NodeIx, has_new_list: bool) {
        let config = self.hosts[at].config.totem.clone();
        let mut refusal = self.hosts[at].node.as_mut().and_then(|node| node.parts().1.check_reload(&config).err());
        if refusal.is_none() {
            self.with_ring(at, |ring, now| {
                refusal = ring.member().reconfigure(now, &config).err().map(|it| it.to_string())
            });
        }
        if let Some(error) = refusal {
            return self.note(Some(at), Kind::Fault, format!("cannot reload its configuration: {error}"));
        }
        if has_new_list {
            self.restart_device(at);
        }
        self.with_services(at, |services, _| services.reconfigure(&config));
    }
}

/// The lines for a key. What stands before a dot is a subsection.
fn entry(key: &str, value: &str) -> String {
    match key.split_once('.') {
        Some((section, key)) => format!("  {section} {{\n{}  }}\n", entry(key, value)),
        None => format!("  {key}: {value}\n"),
    }
}

/// The encryption of the links, if the configuration asks for any.
pub(crate) fn protection(config: &Config) -> Option<Guard> {
    config.totem.is_protected().then(|| match config.totem.crypto_model {
        CryptoModel::Metronome => Secret::new("metronome", KEY).expect("long enough").into(),
        CryptoModel::Corosync => Protection::new(config.totem.crypto, KEY.into()).expect("long enough").into(),
    })
}

/// The address of a node on a link.
pub(crate) fn address_of(node: NodeIx, link: usize) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 95 - link as u8, 0, node as u8 + 1)), 5405 + link as u16)
}

/// The node and link of an address.
pub(crate) fn place_of(address: SocketAddr) -> Option<(NodeIx, usize)> {
    let IpAddr::V4(ip) = address.ip() else { return None };
    let [10, net, 0 | 1, host] = ip.octets() else { return None };
    Some((usize::from(host.checked_sub(1)?), usize::from(95u8.checked_sub(net)?)))
}

/// The MTU of an interface, as on Ethernet.
const INTERFACE_MTU: u32 = 1500;

/// The redundant links of a node. Each start has another seed for them.
pub(crate) fn knet(config: &Config) -> Settings {
    let interface_mtu = config.links.iter().map(|link| (link.number, INTERFACE_MTU)).collect();
    let protection = protection(config);
    Settings { config: config.clone(), protection, interface_mtu, seed: [0; 32] }
}
