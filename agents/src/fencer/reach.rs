//! Whether a device's agent acts on the target that it is given [CT-9.3].
//!
//! The agent of a management board, or one with a fixed `plug`, switches the same machine whatever the target is, and
//! reports success. So such a device fences only the node that the configuration assigns to it.

use super::device::{Capabilities, Device, MetadataState};
use super::parameters;
use super::topology::{Attributes, sole_target};
use super::{Fencer, Level, LevelTarget};
use crate::standard::metadata::is_true;
use crate::standard::{Metadata, Parameters};
use std::collections::BTreeSet;

/// The usual agents whose meta-data has `port_as_ip`, besides those for iLO.
const BOARDS: [&str; 10] = ["alom", "amt", "drac", "idrac", "imm", "ipmilan", "ipmilanplus", "redfish", "rsa", "rsb"];

/// How an agent learns which machine is meant.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub enum Addressing {
    /// Its meta-data cannot be read.
    #[default]
    Unknown,
    /// From the target, unless the device sets one of these parameters.
    Target(Vec<&'static str>),
    /// From its address. `plug` is only another name for that, with `port_as_ip`.
    Address,
    /// It declares no parameter for the target.
    Undeclared,
}

/// Why a device can fence no node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[doc(hidden)]
pub enum DeviceError {
    /// It has no target.
    #[error("its agent switches one machine, and nothing says which node that is. Name the node in pcmk_host_list")]
    OneMachine,
    /// It has too many targets.
    #[error(
        "its agent always switches the same machine, but its list or map names another node, or several. Make one \
        device for each node, or replace plug by pcmk_host_map"
    )]
    OtherMachines,
    /// Its targets are unknown.
    #[error("its agent gives no meta-data, so its targets are unknown. Name them in pcmk_host_list")]
    NoMetadata,
}

impl From<&Metadata> for Addressing {
    fn from(metadata: &Metadata) -> Self {
        Capabilities::of(metadata).addressing
    }
}

impl Addressing {
    pub(super) fn of(metadata: &Metadata, host_argument: Option<&'static str>) -> Self {
        let declares = |name| metadata.parameter(name).is_some();
        // These two declare it although their address is that of a server for many machines.
        if declares("port_as_ip") && !matches!(metadata.name.as_str(), "fence_powerman" | "fence_vmware") {
            return Self::Address;
        }
        let Some(argument) = host_argument else {
            // The agents for tests and for heuristics switch no machine.
            let is_harmless = ["fence_dummy", "fence_heuristics_"].iter().any(|name| metadata.name.starts_with(name));
            let takes_name = declares("nodename") || metadata.has_action("list") || is_harmless;
            return if takes_name { Self::Target(vec!["nodename"]) } else { Self::Undeclared };
        };
        let has_old_name = metadata.parameter(argument).is_some_and(|it| it.obsoletes.as_deref() == Some("port"));
        // With reservations on a disk, a key stands for one node.
        let has_key = declares("key") && metadata.action("on").is_some_and(|on| on.is_on_target());
        Self::Target(
            [argument].into_iter().chain(has_old_name.then_some("port")).chain(has_key.then_some("key")).collect(),
        )
    }

    /// What an agent of this name usually declares.
    fn usual(agent: &str, parameters: &Parameters) -> Self {
        let has_hosts = parameters::names_hosts(parameters);
        match agent.strip_prefix("fence_") {
            Some(name) if BOARDS.contains(&name) || name.starts_with("ilo") && name != "ilo_moonshot" => Self::Address,
            Some("mpath" | "scsi") => Self::Target(vec!["plug", "port", "key"]),
            None | Some("legacy" | "dummy" | "kdump" | "watchdog") => Self::Target(Vec::new()),
            // `port` may be that of a server, and only the meta-data tells.
            Some(_) if has_hosts && !parameters.contains_key("plug") => Self::Target(Vec::new()),
            Some(_) => Self::Target(vec!["plug", "port"]),
        }
    }

    /// The nodes for which a device with these parameters acts on the right machine.
    fn reach<'p>(&self, parameters: &'p Parameters) -> Reach<'p> {
        let value = |name: &str| parameters.get(name).map(String::as_str).filter(|value| !value.is_empty());
        let fixed = |name: &str| value(name).filter(|value| !value.eq_ignore_ascii_case("dynamic"));
        let unless_fixed = |names: &[&str]| {
            names.iter().find_map(|name| fixed(name)).map_or(Reach::Any, |machine| Reach::One(Some(machine)))
        };
        if value("pcmk_host_check").is_some_and(|check| check.eq_ignore_ascii_case("none")) {
            return Reach::Any;
        }
        let argument = value("pcmk_host_argument").filter(|name| !name.eq_ignore_ascii_case("none"));
        match (self, argument) {
            (Self::Address, None | Some("plug" | "port")) => {
                let has_address = ["ip", "ipaddr", "plug", "port"].into_iter().any(|name| fixed(name).is_some());
                if value("port_as_ip").is_some_and(is_true) && !has_address { Reach::Any } else { Reach::One(None) }
            }
            (Self::Target(names), None) => unless_fixed(names),
            (Self::Target(names), Some(argument)) if names.contains(&argument) => unless_fixed(names),
            (_, Some(argument)) => unless_fixed(&[argument]),
            // Without a parameter, `nodename` is all that can tell it a machine.
            (Self::Undeclared, None) if parameters.keys().all(|name| parameters::is_own(name)) => Reach::Any,
            (Self::Undeclared | Self::Unknown, None) => Reach::One(None),
        }
    }
}

enum Reach<'p> {
    Any,
    /// Only those that the configuration assigns to the device. A fixed parameter may name the machine.
    One(Option<&'p str>),
}

/// The node that a device is for, if its agent switches one machine.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Assignment {
    /// Its agent acts on any target, or its list or map is plausible.
    Unneeded,
    /// A fixed parameter names this node, or only the levels of this node have the device.
    To(String),
    /// It fences no node, for this reason.
    Missing(DeviceError),
}

impl Assignment {
    /// False if the device must not be used for this node.
    pub fn allows(&self, target: &str) -> bool {
        match self {
            Self::Unneeded => true,
            Self::To(node) => node.eq_ignore_ascii_case(target),
            Self::Missing(_) => false,
        }
    }
}

/// The assignment of a device. If the meta-data of its agent is not `known`, the agent's name decides.
#[doc(hidden)]
pub fn assignment(
    known: &dyn Fn(&str) -> Option<Addressing>,
    (id, agent, parameters): (&str, &str, &Parameters),
    levels: &[Level],
    nodes: &Attributes,
) -> Assignment {
    assigned(&known(agent).unwrap_or_else(|| Addressing::usual(agent, parameters)), id, parameters, levels, nodes)
}

fn assigned(
    addressing: &Addressing,
    id: &str,
    parameters: &Parameters,
    levels: &[Level],
    nodes: &Attributes,
) -> Assignment {
    let Reach::One(machine) = addressing.reach(parameters) else { return Assignment::Unneeded };
    let known = |name: &str| nodes.keys().map(String::as_str).find(|node| node.eq_ignore_ascii_case(name));
    let named = machine.and_then(known);
    if parameters::names_hosts(parameters) {
        let value = |name| parameters.get(name).map_or("", String::as_str);
        let mapped = parameters::host_map(value("pcmk_host_map")).into_iter().map(|(node, _)| node);
        let listed = mapped.chain(parameters::listed_hosts(value("pcmk_host_list"))).filter_map(|name| known(&name));
        // In other agents, `port` may be that of a server.
        let is_certain = match addressing {
            Addressing::Target(names) if names.contains(&"plug") => true,
            _ => matches!(addressing, Addressing::Address) || machine.is_some_and(|it| it == value("plug")),
        };
        let listed = BTreeSet::from_iter(listed.chain(named));
        if listed.len() < 2 || !(is_certain || named.is_some()) {
            return Assignment::Unneeded;
        }
        let node = sole_target(levels, nodes, id).filter(|node| named.is_none() && listed.contains(node));
        return node.map_or(Assignment::Missing(DeviceError::OtherMachines), |node| Assignment::To(node.to_owned()));
    }
    let error =
        if matches!(addressing, Addressing::Unknown) { DeviceError::NoMetadata } else { DeviceError::OneMachine };
    let node = named.or_else(|| sole_target(levels, nodes, id));
    node.map_or(Assignment::Missing(error), |node| Assignment::To(node.to_owned()))
}

impl Fencer {
    /// What the meta-data of an agent says, if a device has needed it.
    #[doc(hidden)]
    pub fn addressing(&self, agent: &str) -> Option<Addressing> {
        let MetadataState::Known(capabilities) = &self.agents.get(agent)?.state else { return None };
        Some(capabilities.addressing.clone())
    }

    /// Whether the device's agent would act on the machine of this target.
    pub(super) fn reaches(&self, device: &Device, target: &str) -> bool {
        let addressing = self.capabilities(device).addressing;
        match addressing.reach(&device.parameters) {
            Reach::Any => true,
            Reach::One(_) if device.names_hosts() && !device.lists(target) => false,
            Reach::One(_) => self.assigned(device, &addressing).allows(target),
        }
    }

    /// Why the device reaches no node.
    pub(super) fn lacks_target(&self, device: &Device) -> Option<DeviceError> {
        match self.assigned(device, &self.capabilities(device).addressing) {
            Assignment::Missing(error) => Some(error),
            _ => None,
        }
    }

    fn assigned(&self, device: &Device, addressing: &Addressing) -> Assignment {
        assigned(addressing, &device.id, &device.parameters, &self.all_levels(), &self.known_nodes())
    }

    fn known_nodes(&self) -> Attributes {
        let named = self.levels.iter().chain(&self.manual_levels).filter_map(|level| match &level.target {
            LevelTarget::Name(name) => Some(name),
            _ => None,
        });
        let mut nodes = self.attributes.clone();
        for name in named.chain(self.node_ids.values()).chain(&self.peers) {
            if !nodes.keys().any(|known| known.eq_ignore_ascii_case(name)) {
                nodes.insert(name.clone(), Default::default());
            }
        }
        nodes
    }
}
