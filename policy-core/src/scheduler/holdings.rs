//! The disks, addresses and other things that a service holds, as far as its parameters name them ([OW-12]).

use super::config::{has_rules, op_parameters};
use super::graph::Primitive;
use super::model::{Model, NodeIx, ResourceIx, Role};
use crate::coordinator::controller::{AgentMeta, AgentParameter, Reload};
use cib_core::rules::parse_boolean;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The parameter that identifies the service of a common agent, and the name under which other agents have it.
const KNOWN: [(&str, &str, &str); 19] = [
    ("IPaddr", "ip", "ip"),
    ("IPaddr2", "ip", "ip"),
    ("IPv6addr", "ipv6addr", "ip"),
    ("Filesystem", "device", "device"),
    ("iSCSILogicalUnit", "path", "device"),
    ("Raid1", "raiddev", "device"),
    ("mdraid", "md_dev", "device"),
    ("LVM", "volgrpname", "vgname"),
    ("LVM-activate", "vgname", "vgname"),
    ("ZFS", "pool", "pool"),
    ("drbd", "drbd_resource", "drbd_resource"),
    ("VirtualDomain", "config", "config"),
    ("Xen", "xmfile", "xmfile"),
    ("SAPInstance", "InstanceName", "InstanceName"),
    ("docker", "name", "name"),
    ("podman", "name", "name"),
    ("mysql", "datadir", "datadir"),
    ("mariadb", "datadir", "datadir"),
    ("pgsql", "pgdata", "pgdata"),
];

/// The meta-attribute that lets a resource have an exclusive thing together with another ([OW-12.3]).
pub const ALLOW_DUPLICATE: &str = "allow-duplicate";

/// The types of file system that several machines can mount from one device, or that have none.
const SHARED_FILE_SYSTEMS: [&str; 9] = ["gfs", "gfs2", "ocfs2", "gpfs", "cvfs", "vxfs", "none", "tmpfs", "overlay"];

/// The value of a parameter that `cibsecret` keeps in a file.
pub(super) const SECRET: &str = "lrm://";

/// A parameter with its value, or the name of a unit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identifier {
    /// The type of agent among whose resources it counts; `None` if it is known to identify a service for any agent.
    agent: Option<String>,
    name: String,
    value: String,
}

impl Identifier {
    /// The name of its parameter.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Whether it is known to identify a service, and not merely may.
    pub fn is_certain(&self) -> bool {
        self.agent.is_none()
    }
}

/// What an instance may hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holding {
    /// The values that may identify its service.
    pub identifiers: BTreeSet<Identifier>,
    /// Whether it belongs to an anonymous clone, whose instances on other machines use the same values.
    pub is_shared: bool,
}

/// What an instance still holds, although its resource is no longer configured to run with it.
#[derive(Clone, Debug)]
pub struct Outdated {
    /// The name of its node.
    pub node: String,
    /// The name of its resource on that node.
    pub resource: String,
    /// Only the values that its resource has given up.
    pub holding: Holding,
    /// The primitives that have shared them with it, and so take nothing over.
    pub sharers: BTreeSet<String>,
}

fn known(agent: &str) -> Option<(&'static str, &'static str)> {
    KNOWN.iter().find(|row| row.0 == agent).map(|row| (row.1, row.2))
}

fn address(value: &str) -> Option<IpAddr> {
    value.split('/').next()?.parse().ok()
}

/// A value as it counts for its own agent, and for any. `None` if it can identify nothing.
fn forms(agent: &str, name: &str, value: &str) -> Option<[Identifier; 2]> {
    if value.is_empty() || value == SECRET || name.starts_with("CRM_meta_") || name == "crm_feature_set" {
        return None;
    }
    let name = known(agent).filter(|it| it.0 == name).map_or(name, |it| it.1);
    let value = address(value).map_or_else(|| value.trim_end_matches('/').to_owned(), |it| it.to_string());
    Some([Some(agent.to_owned()), None].map(|agent| Identifier { agent, name: name.to_owned(), value: value.clone() }))
}

/// The name of a logical volume, if an agent activates only that one of its group.
fn volume<'a>(agent: &str, parameters: impl Iterator<Item = (&'a str, &'a str)> + Clone) -> Option<String> {
    let value = |name: &str| parameters.clone().find(|it| it.0 == name && !it.1.is_empty()).map(|it| it.1);
    (agent == "LVM-activate").then(|| Some(format!("{}/{}", value("vgname")?, value("lvname")?)))?
}

/// Whether such a name is that of a logical volume in this group.
pub fn is_volume_of(name: &str, group: &str) -> bool {
    name.split_once('/').is_some_and(|it| it.0 == group)
}

/// Every identifier that a service with this agent and these parameters would take.
fn taken<'a>(
    class: &str,
    agent: &str,
    parameters: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> BTreeSet<Identifier> {
    match class {
        "stonith" => BTreeSet::new(),
        "systemd" | "service" | "lsb" | "upstart" => {
            let value = agent.strip_suffix(".service").unwrap_or(agent).to_owned();
            [Identifier { agent: None, name: "unit".to_owned(), value }].into()
        }
        _ => {
            let volume = volume(agent, parameters.clone()).and_then(|it| forms(agent, "vgname", &it));
            parameters.filter_map(|(name, value)| forms(agent, name, value)).chain(volume).flatten().collect()
        }
    }
}

impl Holding {
    /// All that an operation could take from another resource. Its `parameters` include the meta-attributes.
    pub fn taken_by(agent: &Primitive, parameters: &[(String, String)]) -> Holding {
        let pairs = || parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let meta = |name: &str| pairs().find(|it| it.0.strip_prefix("CRM_meta_") == Some(name)).map(|it| it.1);
        let is_unique = meta("globally_unique").and_then(parse_boolean) == Some(true);
        let [class, kind] = [&agent.class, &agent.agent].map(|it| it.as_deref().unwrap_or_default());
        let is_shared = !is_unique && meta("clone_max").is_some_and(|it| it != "1");
        Holding { identifiers: taken(class, kind, pairs()), is_shared }
    }

    /// The part of that which may identify the service of an operation. `meta` is the meta-data of its agent.
    pub fn of(agent: &Primitive, parameters: &[(String, String)], meta: Option<&AgentMeta>) -> Holding {
        let (mut holding, kind) = (Holding::taken_by(agent, parameters), agent.agent.as_deref().unwrap_or_default());
        if agent.class.as_deref() != Some("ocf") {
            holding.identifiers.retain(Identifier::is_certain);
            return holding;
        }
        let described = meta.map_or(&[][..], |meta| &meta.parameters);
        let reloads = |it: &AgentParameter| it.reloadable && meta.is_some_and(|meta| meta.reload == Reload::Agent);
        let has_marks = described.iter().any(|it| it.unique);
        let volume = volume(kind, parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let select = |(name, value): &(String, String)| {
            let value = volume.as_ref().filter(|_| name == "vgname").unwrap_or(value);
            let [for_agent, for_any] = forms(kind, name, value)?;
            let description = described.iter().find(|it| it.name == *name);
            let is_unique = description.is_some_and(|it| it.unique);
            match known(kind) {
                Some((identifying, _)) => (identifying == name).then_some(for_any),
                // A number, such as a port, means something else to another agent.
                None if is_unique && value.bytes().all(|it| it.is_ascii_digit()) => Some(for_agent),
                None if is_unique && parse_boolean(value).is_none() => Some(for_any),
                None if description.is_some_and(|it| it.private || reloads(it)) => None,
                None if has_marks => (value.starts_with("/dev/") || address(value).is_some()).then_some(for_agent),
                None => (parse_boolean(value).is_none() || value.parse::<u8>().is_ok()).then_some(for_agent),
            }
        };
        holding.identifiers = parameters.iter().filter_map(select).collect();
        holding
    }

    /// The name of a value that an operation needs for itself, and this instance holds. `is_apart` says that the
    /// operation starts its resource on another machine.
    pub fn conflict<'a>(&'a self, taken: &'a Holding, is_apart: bool) -> Option<&'a str> {
        // The taker of a single logical volume has that beside its group.
        let groups = Vec::from_iter(taken.identifiers.iter().filter(|it| it.is_certain() && it.name == "vgname"));
        let is_part = |it: &&Identifier| matches!(groups[..], [group] if it.name == group.name && is_volume_of(&it.value, &group.value));
        let common = self.identifiers.intersection(&taken.identifiers).next();
        let common = common.or_else(|| self.identifiers.iter().find(is_part));
        common.filter(|_| !(is_apart && self.is_shared && taken.is_shared)).map(|it| it.name.as_str())
    }
}

/// Whether rules can give a primitive other parameters on each node.
pub fn depends_on_node(m: &mut Model, r: ResourceIx) -> bool {
    has_rules(m, r) || m[r].ops().any(|op| m[op].has_sets)
}

/// The identifiers that a primitive is configured to run with on a node.
pub fn configured(m: &mut Model, r: ResourceIx, node: Option<NodeIx>) -> BTreeSet<Identifier> {
    let own = super::config::parameters(m, r, node);
    let of_operations: Vec<_> = m[r].ops().collect();
    let of_operations: Vec<_> = of_operations.into_iter().map(|op| op_parameters(m, op, node)).collect();
    let pairs: Vec<_> = of_operations.iter().chain([&*own]).flat_map(|table| table.iter()).collect();
    let [class, agent] = [m[r].class, m[r].agent].map(|it| it.map_or("", |it| m.text(it)));
    let mut all = taken(class, agent, pairs.iter().map(|&(name, value)| (m.text(name), m.text(value))));
    // A disabled resource leaves its disk or address to another one that is configured with it.
    all.retain(|it| !(it.is_certain() && m[r].target_role == Some(Role::Stopped)));
    all
}

/// What only one machine may use at a time, as the kind of thing and its name ([OW-12.3]). `meta` is the meta-data of
/// the OCF agent.
pub fn exclusive(agent: &str, parameters: &[(String, String)], meta: Option<&AgentMeta>) -> Option<(String, String)> {
    let pairs = || parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let value = |name: &str| pairs().find(|it| it.0 == name).map(|it| it.1).filter(|it| !["", SECRET].contains(it));
    let Some((parameter, kind)) = known(agent) else {
        let marked = meta?.parameters.iter().filter(|it| it.unique);
        let all: Option<Vec<_>> = marked.map(|it| Some(format!("{}={}", it.name, value(&it.name)?))).collect();
        return all.filter(|all| !all.is_empty()).map(|all| (agent.to_owned(), all.join(" ")));
    };
    let [_, Identifier { value: name, .. }] = forms(agent, parameter, value(parameter)?)?;
    let is_set = |name: &str| value(name).and_then(parse_boolean) == Some(true);
    let is_exclusive = match kind {
        "ip" => {
            let is_local = |it: IpAddr| it.is_loopback() || matches!(it, IpAddr::V6(it) if it.is_unicast_link_local());
            let is_on_loopback = value("nic").is_some_and(|it| it.split(':').next() == Some("lo"));
            !(is_on_loopback || address(&name).is_some_and(is_local) || is_set("unique_clone_address"))
                && value("network_namespace").is_none()
        }
        "device" if agent == "Filesystem" => {
            ["/dev/", "-U", "-L", "--uuid", "--label", "UUID=", "LABEL="].iter().any(|it| name.starts_with(it))
                && value("fstype").is_none_or(|it| !SHARED_FILE_SYSTEMS.contains(&it))
                && value("options").is_none_or(|all| all.split(',').all(|it| !matches!(it, "bind" | "rbind")))
        }
        "vgname" => value("activation_mode") != Some("shared"),
        // Each machine may have its own directory of that name.
        "datadir" | "pgdata" => false,
        _ => true,
    };
    // One agent assembles a device, and another mounts or exports it.
    let kind = if kind == "device" { agent } else { kind };
    is_exclusive.then(|| (kind.to_owned(), volume(agent, pairs()).unwrap_or(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `CLASS:TYPE NAME=VALUE...`.
    fn read(text: &str) -> (Primitive, Vec<(String, String)>) {
        let mut words = text.split(' ');
        let (class, agent) = words.next().unwrap().split_once(':').unwrap();
        let pairs = words.map(|it| it.split_once('=').unwrap()).map(|(name, value)| (name.into(), value.into()));
        (Primitive { class: Some(class.into()), agent: Some(agent.into()), ..Primitive::default() }, pairs.collect())
    }

    #[test]
    fn only_values_that_may_identify_a_service_conflict() {
        let unique = |name: &str| AgentParameter { name: name.into(), unique: true, ..AgentParameter::default() };
        let marked = AgentMeta { parameters: vec![unique("disk"), unique("port")], ..AgentMeta::default() };
        for (held, taken, conflict) in [
            ("ocf:IPaddr ip=10.0.0.1", "ocf:IPaddr2 ip=10.0.0.1 nic=e1", Some("ip")),
            ("ocf:IPv6addr ipv6addr=FD00:0::1", "ocf:IPaddr2 ip=fd00::1", Some("ip")),
            ("ocf:IPaddr2 ip=10.0.0.1 nic=e0", "ocf:IPaddr2 ip=10.0.0.2 nic=e0", None),
            ("ocf:Filesystem device=/dev/b directory=/x", "ocf:Filesystem device=/dev/b directory=/y", Some("device")),
            ("ocf:Filesystem device=/dev/b fstype=xfs", "ocf:Filesystem device=/dev/c fstype=xfs", None),
            ("ocf:LVM-activate vgname=g lvname=a", "ocf:LVM-activate vgname=g lvname=b", None),
            ("ocf:LVM-activate vgname=g lvname=a", "ocf:LVM-activate vgname=g lvname=a", Some("vgname")),
            ("ocf:LVM-activate vgname=g", "ocf:LVM-activate vgname=g lvname=a", Some("vgname")),
            ("ocf:LVM-activate vgname=g lvname=a", "ocf:LVM-activate vgname=g", Some("vgname")),
            ("ocf:LVM-activate vgname=g lvname=a", "ocf:LVM-activate vgname=h", None),
            ("ocf:pgsql pgdata=/a pgctl=/c", "ocf:pgsql pgdata=/b pgctl=/c", None),
            ("ocf:pgsql pgdata=/a pgport=1", "ocf:pgsql pgdata=/a pgport=2", Some("pgdata")),
            ("systemd:db.service", "service:db", Some("unit")),
            ("ocf:marked disk=b user=u", "ocf:other disk=b", Some("disk")),
            ("ocf:marked disk=b user=u", "ocf:marked disk=c user=u", None),
            ("ocf:marked disk=b log=/dev/c", "ocf:marked disk=c log=/dev/c", Some("log")),
            ("ocf:marked port=80", "ocf:other port=80", None),
            ("ocf:plain lun=1 force=yes", "ocf:plain lun=1", Some("lun")),
            ("ocf:plain lun=1 force=yes key=lrm://", "ocf:plain lun=2 force=yes key=lrm://", None),
            ("ocf:plain lun=1", "ocf:other lun=1", None),
            ("ocf:plain", "ocf:plain", None),
            ("systemd:db CRM_meta_clone_max=3", "systemd:db CRM_meta_clone_max=3", None),
            ("systemd:db CRM_meta_clone_max=3", "systemd:db CRM_meta_clone_max=1", Some("unit")),
        ] {
            let ((agent, parameters), (other, its)) = (read(held), read(taken));
            let holding = Holding::of(&agent, &parameters, held.contains("marked").then_some(&marked));
            assert_eq!(holding.conflict(&Holding::taken_by(&other, &its), true), conflict, "{held} and {taken}");
        }
    }

    #[test]
    fn only_what_one_machine_may_use_is_exclusive() {
        let unique = |name: &str| AgentParameter { name: name.into(), unique: true, ..AgentParameter::default() };
        let marked = AgentMeta { parameters: vec![unique("disk"), unique("port")], ..AgentMeta::default() };
        let of = |text: &str| {
            let (agent, parameters) = read(&format!("ocf:{text}"));
            exclusive(&agent.agent.unwrap(), &parameters, text.starts_with("marked").then_some(&marked))
        };
        for (one, other, is_duplicate) in [
            ("IPv6addr ipv6addr=FD00:0::1", "IPaddr2 ip=fd00::1", true),
            ("IPaddr2 ip=10.0.0.1 nic=lo", "IPaddr2 ip=10.0.0.1", false),
            ("IPaddr2 ip=10.0.0.1", "portblock ip=10.0.0.1", false),
            ("Filesystem device=/dev/b directory=/x", "Filesystem device=/dev/b directory=/y", true),
            ("Filesystem device=/dev/b fstype=gfs2", "Filesystem device=/dev/b fstype=gfs2", false),
            ("Filesystem device=nas:/b", "Filesystem device=nas:/b", false),
            ("Filesystem device=/dev/shm options=ro,bind", "Filesystem device=/dev/shm options=bind", false),
            ("Filesystem device=/dev/md0", "Raid1 raiddev=/dev/md0", false),
            ("LVM-activate vgname=g lvname=a", "LVM-activate vgname=g lvname=b", false),
            ("LVM-activate vgname=g", "LVM volgrpname=g", true),
            ("pgsql pgdata=/a", "pgsql pgdata=/a", false),
            ("marked disk=b port=1 user=u", "marked disk=b port=1", true),
            ("marked disk=b port=1", "marked disk=b port=2", false),
            ("marked disk=b", "marked disk=b", false),
        ] {
            assert_eq!(of(one).is_some() && of(one) == of(other), is_duplicate, "{one} and {other}");
        }
    }
}
