//! `vrrp_instance` and `vrrp_sync_group` [OS-8.3].

use super::super::model::{Notes, among};
use super::NodeConfig;
use super::grammar::Statement;

/// Statements that are converted.
const READ: &str = "state priority interface virtual_ipaddress virtual_ipaddress_excluded virtual_routes nopreempt \
    preempt advert_int unicast_src_ip unicast_peer track_interface track_script dont_track_primary accept group";

/// Statements about VRRP itself, which are only listed.
const PROTOCOL: &str = "virtual_router_id authentication mcast_src_ip unicast_ttl version track_src_ip native_ipv6 \
    debug strict_mode skip_check_adv_addr lower_prio_no_advert higher_prio_send_advert kernel_rx_buf_size \
    linkbeat_use_polling linkbeat_interfaces unicast_fault_no_peer unicast_fault_no_peers down_timer_adverts \
    checksum_compatibility check_unicast_src thread_timer_expired mcast_dst_ip mcast_ttl old_unicast_checksum \
    global_tracking sync_group_tracking_weight";

/// An instance, with its statements in the files of all nodes that have it.
pub(super) struct Instance<'s> {
    pub(super) name: String,
    configs: Vec<(&'s str, &'s Statement)>,
}

/// All instances. Those in different files belong together if they have the same name, or else the same number and
/// address family [OS-8.2].
pub(super) fn all(configs: &[NodeConfig]) -> Vec<Instance<'_>> {
    let mut all: Vec<Instance<'_>> = Vec::new();
    let of = |config: &NodeConfig, name: &str| {
        config.statements.iter().any(|s| s.name() == "vrrp_instance" && s.value() == name)
    };
    for config in configs {
        for statement in config.statements.iter().filter(|statement| statement.name() == "vrrp_instance") {
            let name = statement.value();
            let free = |instance: &Instance<'_>| instance.on(&config.node).is_none();
            let by_name = all.iter().position(|instance| instance.name == name && free(instance));
            let at = by_name.or_else(|| {
                let alike = |instance: &Instance<'_>| router(instance.configs[0].1) == router(statement);
                all.iter().position(|instance| free(instance) && alike(instance) && !of(config, &instance.name))
            });
            match at {
                Some(at) => all[at].configs.push((&config.node, statement)),
                None => all.push(Instance { name: name.to_owned(), configs: vec![(&config.node, statement)] }),
            }
        }
    }
    all
}

/// Number and address family of a virtual router.
fn router(statement: &Statement) -> (Option<&str>, bool) {
    let first = statement.get("virtual_ipaddress").and_then(|block| block.block.first());
    (statement.setting("virtual_router_id"), first.is_some_and(|address| address.name().contains(':')))
}

impl<'s> Instance<'s> {
    /// Its statement in the file of a node.
    pub(super) fn on(&self, node: &str) -> Option<&'s Statement> {
        self.configs.iter().find(|(name, _)| *name == node).map(|(_, statement)| *statement)
    }

    /// Its statements in all files.
    pub(super) fn seen(&self) -> impl Iterator<Item = &'s Statement> {
        self.configs.iter().map(|(_, statement)| *statement)
    }

    /// The statements of a block, from the first file that has it.
    pub(super) fn block(&self, name: &str) -> Vec<&'s Statement> {
        self.seen().map(|statement| statement.entries(name)).find(|entries| !entries.is_empty()).unwrap_or_default()
    }

    /// The interface, if it is the same on all nodes.
    pub(super) fn interface(&self) -> Option<&'s str> {
        let mut all = self.seen().map(|statement| statement.setting("interface"));
        let first = all.next()??;
        all.all(|other| other.is_none_or(|other| other == first)).then_some(first)
    }

    /// The priority on a node, if that has the instance. The highest is the best.
    pub(super) fn priority(&self, node: &str) -> Option<i64> {
        Some(self.on(node)?.setting("priority").and_then(|priority| priority.parse().ok()).unwrap_or(100))
    }

    /// Whether the instance stays where it is when a better node returns.
    pub(super) fn stays(&self) -> bool {
        self.seen()
            .any(|one| one.get("nopreempt").is_some() && one.setting("state").is_none_or(|state| state != "MASTER"))
    }

    /// Adds notes about statements that are lost.
    pub(super) fn note(&self, notes: &mut Notes) {
        for name in ["virtual_ipaddress", "virtual_ipaddress_excluded", "virtual_routes"] {
            let taken = self.block(name);
            for (node, config) in &self.configs {
                for entry in config.entries(name).into_iter().filter(|entry| !taken.contains(entry)) {
                    notes.lost(
                        name,
                        format!("{}: the files differ, and only {node} has {}", self.name, entry.words.join(" ")),
                    );
                }
            }
        }
        if !self.stays() && self.seen().any(|one| one.get("nopreempt").is_some()) {
            notes.remark(format!("{}: nopreempt had no effect with state MASTER", self.name));
        }
        lost(&self.name, self.seen().flat_map(|one| &one.block), notes);
    }
}

/// Adds a note for each kind of statement that has no counterpart.
fn lost<'s>(owner: &str, statements: impl Iterator<Item = &'s Statement>, notes: &mut Notes) {
    let mut seen: Vec<&str> = Vec::new();
    for statement in statements {
        let name = statement.name();
        if among(READ, name) || seen.contains(&name) {
            continue;
        }
        if among(PROTOCOL, name) || name.starts_with("garp_") || name.starts_with("vrrp_garp") {
            notes.skip(owner, name);
            continue;
        }
        seen.push(name);
        let is_off = matches!(&*statement.value().to_lowercase(), "off" | "false" | "no" | "0" | "0.0");
        if is_off && matches!(name, "smtp_alert" | "preempt_delay" | "use_vmac" | "smtp_alert_checker") {
            continue;
        }
        let text = match name {
            "preempt_delay" => "a node with a higher priority that returns takes over at once",
            "use_vmac" | "use_ipvlan" | "vmac_xmit_base" => {
                "the address has the node's own MAC address: neighbours learn the new one by ARP"
            }
            "smtp_alert" => "use an alert agent that sends mail",
            _ if name.starts_with("notify") => {
                "use an alert agent, or a resource in the group that starts and stops the program"
            }
            "no_accept" => "the node accepts packets for the address: block them in the firewall",
            "promote_secondaries" => "set the sysctl of that name",
            "virtual_rules" => "write a resource for the policy rules",
            "track_file" | "track_process" | "track_bfd" => {
                "set a node attribute from outside, and a location rule for it"
            }
            _ => "has no counterpart",
        };
        notes.lost(name, format!("{owner}: {text}"));
    }
}

/// Instances that move together.
pub(super) struct Unit<'i, 's> {
    pub(super) name: String,
    pub(super) instances: Vec<&'i Instance<'s>>,
    /// Their sync groups, which may track something.
    pub(super) sync: Vec<&'s Statement>,
}

/// A unit for each sync group, then one for each instance that is in none.
pub(super) fn units<'i, 's>(
    configs: &'s [NodeConfig],
    instances: &'i [Instance<'s>],
    notes: &mut Notes,
) -> Vec<Unit<'i, 's>> {
    let mut units: Vec<Unit<'i, 's>> = Vec::new();
    let mut used: Vec<&str> = Vec::new();
    let all = || configs.iter().flat_map(|config| &config.statements).filter(|one| one.name() == "vrrp_sync_group");
    for group in all() {
        if units.iter().any(|unit| unit.name == group.value()) {
            continue;
        }
        let members = group.get("group").map_or(&[][..], |members| &members.block[..]);
        // The names may be on one line.
        let names = members.iter().flat_map(|member| &member.words);
        let found: Vec<&Instance<'s>> = names
            .filter_map(|name| instances.iter().find(|one| one.name == *name || one.seen().any(|s| s.value() == name)))
            .filter(|one| !used.contains(&&*one.name))
            .collect();
        used.extend(found.iter().map(|one| &*one.name));
        if found.is_empty() {
            continue;
        }
        let best = |one: &Instance<'_>| {
            configs.iter().max_by_key(|config| one.priority(&config.node)).map(|config| &config.node)
        };
        if found.iter().any(|one| best(one) != best(found[0])) {
            notes.changed(
                "priority",
                format!("{}: its instances prefer different nodes, and {} decides", group.value(), found[0].name),
            );
        }
        let sync: Vec<&Statement> = all().filter(|other| other.value() == group.value()).collect();
        lost(group.value(), sync.iter().flat_map(|one| &one.block), notes);
        units.push(Unit { name: group.value().to_owned(), instances: found, sync });
    }
    let alone = instances.iter().filter(|one| !used.contains(&&*one.name));
    units.extend(alone.map(|one| Unit { name: one.name.clone(), instances: vec![one], sync: Vec::new() }));
    units
}
