//! Reads files of keepalived: addresses that move by VRRP [OS-8], and virtual servers [OS-9].

mod checks;
mod grammar;
mod instance;
mod unconverted;
mod virtual_server;

pub(super) use grammar::Include;

use super::agents::Address;
use super::error::Error;
use super::model::{Cluster, Conversion, MOVE_BACK, Member, Notes, Pairs, Primitive, Ring, STAY, pair};
use super::write;
use grammar::Statement;
use instance::Instance;

/// The file of one node.
pub(super) struct Input<'i> {
    pub(super) node: String,
    /// Its name, for messages.
    pub(super) file: &'i str,
    pub(super) text: &'i str,
}

/// A node with the content of its file.
struct NodeConfig {
    node: String,
    statements: Vec<Statement>,
}

/// Converts the files of all nodes, or of only one of them.
///
/// # Errors
/// What is wrong, with its position.
pub(super) fn convert(inputs: &[Input<'_>], include: &Include<'_>) -> Result<Conversion, Error> {
    let mut notes = Notes::default();
    let mut configs: Vec<NodeConfig> = Vec::new();
    for input in inputs {
        let parsed = grammar::read(input.file, input.text, &input.node, include)?;
        for pattern in parsed.missing {
            notes.lost("include", format!("{}: no file {pattern}", input.node));
        }
        configs.push(NodeConfig { node: input.node.clone(), statements: parsed.statements });
    }
    let instances = instance::all(&configs);
    let ring = ring(&configs, &instances, &mut notes);
    ring.note(&mut notes);
    let mut cluster = Cluster::new(MOVE_BACK);
    let director = virtual_server::write(&configs, &mut notes);
    services(&configs, &instances, &ring, director.is_some(), &mut cluster, &mut notes);
    unconverted::top(&configs, &mut notes);
    cluster.fencing(false, &mut notes);
    let resources = Some(write::resources(cluster));
    Ok(Conversion { ring: Some(ring), resources, director, notes })
}

/// The nodes. If there is only one file, names are invented for the others [OS-8.2].
fn ring(configs: &[NodeConfig], instances: &[Instance<'_>], notes: &mut Notes) -> Ring {
    let dead =
        instances.iter().flat_map(Instance::seen).filter_map(|one| one.setting("advert_int")?.parse::<f64>().ok());
    let mut ring = Ring::default();
    // An address moves a little more than three intervals after the loss. The conversion from a float saturates.
    ring.dead_after(((dead.fold(1.0, f64::max) * 3000.0) as u64).saturating_add(1000));
    let peers: Vec<Vec<&str>> = configs.iter().map(|config| peers(instances, &config.node)).collect();
    let own = |config: &NodeConfig| {
        let mut all = instances.iter().filter_map(|instance| instance.on(&config.node)?.setting("unicast_src_ip"));
        let address = all.next().map(str::to_owned);
        // An address that the others list as a peer, and the node itself does not, is its own.
        address.or_else(|| {
            let mine = peers.get(configs.iter().position(|other| other.node == config.node)?)?;
            let mut others = peers.iter().flatten().filter(|_| !mine.is_empty()).filter(|peer| !mine.contains(peer));
            others.next().map(|peer| (*peer).to_owned())
        })
    };
    for config in configs {
        let address = own(config).unwrap_or_else(|| config.node.clone());
        ring.nodes.push(Member { name: config.node.clone(), addresses: vec![address], ..Member::default() });
    }
    if configs.len() == 1 {
        let found = peers.into_iter().flatten().map(str::to_owned).collect::<Vec<_>>();
        let others = if found.is_empty() { vec![None] } else { found.into_iter().map(Some).collect() };
        let names: Vec<String> = (2..2 + others.len()).map(|number| format!("node{number}")).collect();
        for (name, address) in names.iter().zip(others) {
            let address = address.unwrap_or_else(|| name.clone());
            ring.nodes.push(Member { name: name.clone(), addresses: vec![address], ..Member::default() });
        }
        let stand = if names.len() == 1 { "stands for the other side" } else { "stand for the other nodes" };
        notes.check("nodes", format!("only one file was given: {} {stand}", names.join(", ")));
    }
    for (id, node) in (1..).zip(&mut ring.nodes) {
        node.id = id;
    }
    ring
}

/// Addresses of the other nodes, as a node's file has them, each once.
fn peers<'s>(instances: &[Instance<'s>], node: &str) -> Vec<&'s str> {
    let mut peers = Vec::new();
    for block in instances.iter().filter_map(|instance| instance.on(node)?.get("unicast_peer")) {
        for peer in &block.block {
            if !peers.contains(&peer.name()) {
                peers.push(peer.name());
            }
        }
    }
    peers
}

/// Adds groups of addresses, with everything that decides where they run.
fn services(
    configs: &[NodeConfig],
    instances: &[Instance<'_>],
    ring: &Ring,
    director: bool,
    cluster: &mut Cluster,
    notes: &mut Notes,
) {
    let has_director = director;
    let mut director = director.then(|| {
        notes.check("ldirectord", "put the file ldirectord.cf into /etc/ha.d on every node");
        Primitive::new(
            "ldirectord",
            "ocf:heartbeat:ldirectord",
            vec![pair("configfile", "/etc/ha.d/ldirectord.cf")],
            30,
        )
    });
    let mut tracked = checks::Tracked::default();
    let mut placed: Vec<(String, instance::Unit<'_, '_>)> = Vec::new();
    for unit in instance::units(configs, instances, notes) {
        let mut members = Vec::new();
        for instance in &unit.instances {
            members.extend(addresses(instance, cluster, notes));
            instance.note(notes);
        }
        if members.is_empty() {
            notes.lost("vrrp_instance", format!("{}: it has no address, so there is nothing to move", unit.name));
        }
        members.extend(director.take().map(|director| cluster.add(director)));
        let stays = unit.instances.iter().any(|instance| instance.stays());
        let meta: Pairs = stays.then(|| pair("resource-stickiness", STAY)).into_iter().collect();
        placed.extend(cluster.group(&unit.name, members, meta).map(|group| (group, unit)));
    }
    if let (true, [(first, _), _, ..]) = (has_director, &placed[..]) {
        notes.remark(format!(
            "ldirectord runs only with {first}: make it a clone if it also serves the other addresses"
        ));
    }
    if let Some(director) = director {
        cluster.add(director);
    }
    for (group, unit) in &placed {
        place(group, unit.instances[0], configs, ring, cluster);
    }
    for (group, unit) in &placed {
        checks::track(group, unit, configs, &mut tracked, cluster, notes);
    }
}

/// Adds the preferred node, which is the one with the highest priority. If there is only one file, its role tells which
/// node that is [OS-8.3].
fn place(group: &str, instance: &Instance<'_>, configs: &[NodeConfig], ring: &Ring, cluster: &mut Cluster) {
    if let ([config], [_, others @ ..]) = (configs, &ring.nodes[..]) {
        let is_master = instance.on(&config.node).and_then(|one| one.setting("state")) == Some("MASTER");
        match others {
            _ if is_master => cluster.prefer(group, &[(&config.node, 0)]),
            [other] => cluster.prefer(group, &[(&other.name, 0)]),
            // With several other nodes, the file does not tell which one is the master.
            _ => {}
        }
        return;
    }
    let ranks: Vec<(&str, i64)> = configs
        .iter()
        .filter_map(|config| Some((&*config.node, instance.priority(&config.node)?.saturating_neg())))
        .collect();
    if ranks.iter().any(|(_, rank)| *rank != ranks[0].1) {
        cluster.prefer(group, &ranks);
    }
    for config in configs.iter().filter(|config| instance.on(&config.node).is_none()) {
        cluster.locate(group, "-inf", &config.node);
    }
}

/// Adds resources for the addresses and routes of an instance. Returns their ids.
fn addresses(instance: &Instance<'_>, cluster: &mut Cluster, notes: &mut Notes) -> Vec<String> {
    let device = instance.interface();
    if device.is_none() {
        let text =
            format!("{}: the nodes have different ones: the agent finds it by the routes of each", instance.name);
        notes.check("interface", text);
    }
    let mut members = Vec::new();
    for block in ["virtual_ipaddress", "virtual_ipaddress_excluded"] {
        for statement in instance.block(block) {
            unconverted::options(statement, notes);
            let address = address(&statement.words, device);
            let id = format!("ip-{}", address.ip);
            members.push(cluster.add(Primitive::new(&id, "ocf:heartbeat:IPaddr2", address.params(), 10)));
        }
    }
    for statement in instance.block("virtual_routes") {
        match route(&statement.words) {
            Some((id, params)) => {
                unconverted::options(statement, notes);
                members.push(cluster.add(Primitive::new(&id, "ocf:heartbeat:Route", params, 30)));
            }
            None => notes.lost("virtual_routes", format!("{}: {}", instance.name, statement.words.join(" "))),
        }
    }
    members
}

/// `ADDRESS[/MASK] [brd B] [dev D] [scope S] [label L]`
fn address(words: &[String], device: Option<&str>) -> Address {
    let whole = words.first().map_or("", String::as_str);
    let (ip, mask) = whole.split_once('/').unwrap_or((whole, if whole.contains(':') { "128" } else { "32" }));
    let option = |name: &str| words.iter().skip_while(|word| *word != name).nth(1).cloned();
    Address {
        ip: ip.to_owned(),
        mask: Some(mask.to_owned()),
        device: option("dev").or(device.map(str::to_owned)),
        label: option("label"),
        broadcast: option("brd").or_else(|| option("broadcast")).filter(|brd| brd.parse::<std::net::IpAddr>().is_ok()),
    }
}

/// Reads `[src A] [to] NET [via GATEWAY] [dev D]`; `None` if the agent cannot do all of it.
fn route(words: &[String]) -> Option<(String, Pairs)> {
    let (mut net, mut found) = (None, Pairs::new());
    let mut words = words.iter().map(String::as_str);
    while let Some(word) = words.next() {
        let name = match word {
            "via" | "gw" => "gateway",
            "dev" => "device",
            "src" => "source",
            "table" => "table",
            "to" => {
                net = words.next();
                continue;
            }
            "metric" | "scope" | "proto" => {
                words.next()?;
                continue;
            }
            other if net.is_none() && other.starts_with(|c: char| c.is_ascii_hexdigit() || c == ':') => {
                net = Some(other);
                continue;
            }
            _ => return None,
        };
        found.push(pair(name, words.next()?));
    }
    let mut params = vec![pair("destination", net?)];
    for name in ["device", "gateway", "source", "table"] {
        params.extend(found.iter().find(|(other, _)| other == name).cloned());
    }
    Some((format!("route-{}", net?), params))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Converts files, given as (node, text). Returns the ring, the resources with each statement on one line, and the
    /// notes.
    pub(super) fn converted(files: &[(&str, &str)]) -> (String, String, Vec<String>) {
        let inputs: Vec<Input<'_>> =
            files.iter().map(|(node, text)| Input { node: (*node).to_owned(), file: node, text }).collect();
        let done = convert(&inputs, &|_, _| Ok(Vec::new())).expect("a configuration");
        let text = done.resources.expect("resources").text.replace(" \\\n\t", " ");
        (write::corosync(&done.ring.expect("a ring")), text, done.notes.subjects())
    }

    fn instance(name: &str, rest: &str) -> String {
        format!("vrrp_instance {name} {{\n interface eth0\n virtual_router_id 5\n {rest}\n}}\n")
    }

    #[test]
    fn priorities_decide_and_nopreempt_stays() {
        let address = "virtual_ipaddress {\n 10.0.0.1/24 brd 10.0.0.255 dev eth1 label eth1:7\n 2001:db8::1\n}";
        let one = instance("WEB", &format!("priority 50\nadvert_int 3\n{address}"));
        // This is the same router under another name.
        let two = instance("www", &format!("state BACKUP\npriority 150\nnopreempt\n{address}"));
        let (ring, text, notes) = converted(&[("a", &one), ("b", &two)]);
        assert!(ring.contains("token: 4500\n"), "{ring}");
        for line in [
            "primitive ip-10.0.0.1 ocf:heartbeat:IPaddr2 params ip=10.0.0.1 cidr_netmask=24 nic=eth1 iflabel=7 \
             broadcast=10.0.0.255 op monitor interval=10s",
            "primitive ip-2001-db8-1 ocf:heartbeat:IPaddr2 params ip=2001:db8::1 cidr_netmask=128 nic=eth0 op monitor \
             interval=10s",
            "group grp-WEB ip-10.0.0.1 ip-2001-db8-1 meta resource-stickiness=1000",
            "location loc-grp-WEB-a grp-WEB 100: a",
            "location loc-grp-WEB-b grp-WEB 200: b",
        ] {
            assert!(text.lines().any(|l| l == line), "{line}\nis not in\n{text}");
        }
        assert_eq!(notes, ["check key", "check addresses", "changed startup", "check fencing"]);
    }

    #[test]
    fn a_huge_interval_saturates() {
        let text = instance("V", "advert_int 99999999999999999999999\nvirtual_ipaddress {\n 10.0.0.1\n}");
        assert!(converted(&[("a", &text)]).0.contains("token: "));
    }

    #[test]
    fn a_backup_alone_prefers_the_other_side() {
        let (ring, text, notes) = converted(&[("a", &instance("V", "virtual_ipaddress {\n 10.0.0.1\n}"))]);
        assert!(text.contains("location loc-ip-10.0.0.1-node2 ip-10.0.0.1 100: node2\n"), "{text}");
        assert!(ring.contains("ring0_addr: node2") && notes.contains(&"check nodes".to_owned()));
    }

    #[test]
    fn peers_are_the_nodes() {
        let one = instance("V", "unicast_peer {\n 10.0.0.2\n 10.0.0.3\n}\nvirtual_ipaddress {\n 10.0.0.9\n}");
        let (ring, _, _) = converted(&[("a", &one)]);
        assert!(ring.contains("name: node3\n        nodeid: 3\n        ring0_addr: 10.0.0.3\n"), "{ring}");
        let peer = |address: &str| {
            instance("V", &format!("unicast_peer {{\n {address}\n}}\nvirtual_ipaddress {{\n 10.0.0.9\n}}"))
        };
        let (ring, _, notes) = converted(&[("a", &peer("10.0.0.2")), ("b", &peer("10.0.0.1"))]);
        assert!(ring.contains("name: a\n        nodeid: 1\n        ring0_addr: 10.0.0.1\n"), "{ring}");
        assert!(!notes.contains(&"check addresses".to_owned()));
    }

    #[test]
    fn instances_of_a_sync_group_are_one_group() {
        let sync = "vrrp_sync_group BOTH {\n group {\n  OUT\n  IN\n }\n notify /bin/x\n}\n";
        let text = sync.to_owned()
            + &instance(
                "IN",
                "virtual_ipaddress {\n 10.0.0.1\n\
                 }\nvirtual_routes {\n src 10.0.0.1 to 10.9.0.0/16 via 10.0.0.254 dev eth0\n\
                 }",
            )
            + &instance("OUT", "preempt_delay 30\nvirtual_ipaddress {\n 192.0.2.1\n}");
        let (_, text, notes) = converted(&[("a", &text), ("b", &text)]);
        assert!(text.contains("group grp-BOTH ip-192.0.2.1 ip-10.0.0.1 route-10.9.0.0-16\n"), "{text}");
        assert!(
            text.contains("Route params destination=10.9.0.0/16 device=eth0 gateway=10.0.0.254 source=10.0.0.1 op"),
            "{text}"
        );
        assert!(!text.contains("location"), "{text}");
        assert!(
            notes.contains(&"lost notify".to_owned()) && notes.contains(&"lost preempt_delay".to_owned()),
            "{notes:?}"
        );
    }
}
