//! Scripts [OS-8.4] and interfaces [OS-8.3] whose failure moves an address to another node.

use super::super::agents::unit;
use super::super::model::{Cluster, Notes, Primitive, REACH, id, pair};
use super::NodeConfig;
use super::grammar::Statement;
use super::instance::Unit;

/// Programs that serve the addresses, and that the cluster therefore manages. Any other may be needed while its node is
/// in standby or has no quorum, as the SSH server is, so it is only watched.
const FRONT_ENDS: [&str; 2] = ["haproxy", "nginx"];

/// Clones that exist already, by what they monitor.
#[derive(Default)]
pub(super) struct Tracked {
    clones: Vec<(String, String)>,
    /// Scripts that were noted.
    noted: Vec<String>,
}

/// Adds everything that a group depends on.
pub(super) fn track(
    group: &str,
    unit: &Unit<'_, '_>,
    configs: &[NodeConfig],
    tracked: &mut Tracked,
    cluster: &mut Cluster,
    notes: &mut Notes,
) {
    let owners: Vec<&Statement> =
        unit.instances.iter().flat_map(|one| one.seen()).chain(unit.sync.iter().copied()).collect();
    let mut seen: Vec<&str> = Vec::new();
    for entry in owners.iter().flat_map(|owner| owner.entries("track_script")) {
        if !seen.contains(&entry.name()) {
            seen.push(entry.name());
            script(group, entry, configs, tracked, cluster, notes);
        }
    }
    let mut watched: Vec<&str> = ring_interface(configs).into_iter().collect();
    for (device, forbids) in interfaces(unit, &owners, notes) {
        if !watched.contains(&device) {
            watched.push(device);
            notes.remark(
                "install arping (Debian: iputils-arping) on every node: without it ethmonitor does not start, \
                and no interface is watched",
            );
            interface(group, device, forbids, tracked, cluster);
        }
    }
    let addresses = owners.iter().flat_map(|owner| owner.entries("virtual_ipaddress"));
    for device in addresses.filter_map(|address| address.option("dev")).filter(|device| !watched.contains(device)) {
        notes.remark(format!(
            "{}: keepalived 2 also watched the interface {device} of an address: add it to \
            track_interface and convert again",
            unit.name
        ));
    }
}

/// The interface of all instances, if they have the same. The ring uses it, and notices by itself when it fails.
fn ring_interface(configs: &[NodeConfig]) -> Option<&str> {
    let instances = configs.iter().flat_map(|config| &config.statements).filter(|one| one.name() == "vrrp_instance");
    let mut devices = instances.filter_map(|instance| instance.setting("interface"));
    devices.next().filter(|first| devices.all(|other| other == *first))
}

/// The interfaces that keepalived watched for a unit, and whether a failure forbids the node or only makes it worse.
fn interfaces<'s>(unit: &Unit<'_, 's>, owners: &[&'s Statement], notes: &mut Notes) -> Vec<(&'s str, bool)> {
    let (mut found, mut differing) = (Vec::new(), Vec::new());
    for instance in &unit.instances {
        match instance.interface() {
            Some(_) if instance.seen().any(|one| one.get("dont_track_primary").is_some()) => {}
            Some(device) => found.push((device, true)),
            None => differing.extend(instance.seen().filter_map(|one| one.setting("interface"))),
        }
    }
    if !differing.is_empty() {
        notes.remark(format!(
            "{}: the interfaces {} are not watched, because the nodes name them differently",
            unit.name,
            differing.join(", ")
        ));
    }
    for entry in owners.iter().flat_map(|owner| owner.entries("track_interface")) {
        if is_reversed(entry) {
            notes.lost_once("track_interface", format!("{}: write a location rule for it", entry.words.join(" ")));
            continue;
        }
        // A line may have several, with the weight after them.
        let devices = entry.words.iter().map(String::as_str).take_while(|word| *word != "weight");
        let forbids = entry.option("weight").is_none_or(|weight| weight == "0");
        found.extend(devices.filter(|device| !differing.contains(device)).map(|device| (device, forbids)));
    }
    found
}

/// Whether a failure counted in favour of the node.
fn is_reversed(statement: &Statement) -> bool {
    statement.words.iter().any(|word| word == "reverse")
}

fn penalty(forbids: bool) -> String {
    if forbids { "-inf".to_owned() } else { format!("-{REACH}") }
}

fn interface(group: &str, device: &str, forbids: bool, tracked: &mut Tracked, cluster: &mut Cluster) {
    let attribute = format!("ethmonitor-{device}");
    if tracked.clones.iter().all(|(name, _)| *name != attribute) {
        // keepalived looks at the link alone. By default the agent also wants traffic, and tries for most of a minute.
        let params = vec![pair("interface", device), pair("link_status_only", "true"), pair("repeat_count", "1")];
        let monitor = cluster.add(Primitive::new(&attribute, "ocf:heartbeat:ethmonitor", params, 10));
        let clone = cluster.clone_of(&monitor, Vec::new());
        tracked.clones.push((attribute.clone(), clone));
    }
    // A monitor that cannot run must not take the addresses down.
    cluster.rule(group, &attribute, &format!("{}: {attribute} eq 0", penalty(forbids)));
}

fn script(
    group: &str,
    entry: &Statement,
    configs: &[NodeConfig],
    tracked: &mut Tracked,
    cluster: &mut Cluster,
    notes: &mut Notes,
) {
    let name = entry.name();
    let mut scripts = configs.iter().flat_map(|config| &config.statements).filter(|one| one.name() == "vrrp_script");
    let Some(defined) = scripts.find(|one| one.value() == name) else {
        notes.lost("track_script", format!("{name}: there is no vrrp_script of that name"));
        return;
    };
    if entry.option("weight").map_or(defined.get("weight"), |_| Some(entry)).is_some_and(is_reversed) {
        return notes.lost("track_script", format!("{name}: its weight is reversed: write a location rule for it"));
    }
    if scripts.any(|other| other.value() == name && other.get("script") != defined.get("script")) {
        notes.remark(format!("vrrp_script {name} differs between the nodes: the first one is used"));
    }
    let weight = entry.option("weight").or(defined.setting("weight")).and_then(|weight| weight.parse::<i64>().ok());
    let forbids = weight.unwrap_or(0) == 0;
    let command = defined.get("script").map(Statement::rest).unwrap_or_default();
    let Some(program) = program(&command).filter(|program| FRONT_ENDS.contains(&program.as_str())) else {
        let attribute = id(name);
        if !tracked.noted.iter().any(|other| other == name) {
            tracked.noted.push(name.to_owned());
            notes.lost(
                "track_script",
                format!(
                    "{name}: let a timer run {command} and store its result: \
                     attrd_updater -n {attribute} -U 1 (good) or 0 (bad)"
                ),
            );
        }
        let score = penalty(forbids);
        cluster.rule(group, &attribute, &format!("{score}: {attribute} eq 0"));
        return;
    };
    let clone = match tracked.clones.iter().find(|(other, _)| *other == program) {
        Some((_, clone)) => clone.clone(),
        None => {
            let interval = defined.setting("interval").and_then(|interval| interval.parse::<f64>().ok()).unwrap_or(1.0);
            // A conversion from a float saturates.
            let primitive = Primitive::new(&program, &unit(&program), Vec::new(), interval.max(5.0).ceil() as u32);
            let primitive = cluster.add(primitive);
            let clone = cluster.clone_of(&primitive, vec![pair("interleave", "true")]);
            notes.changed(
                "service",
                format!("{program} is now started and restarted by the cluster: disable its unit at boot"),
            );
            tracked.clones.push((program, clone.clone()));
            clone
        }
    };
    cluster.colocate(group, if forbids { "inf" } else { REACH }, &clone, "");
}

/// The program, if the command does nothing but check whether it runs.
fn program(command: &str) -> Option<String> {
    if command.contains(['|', '&', ';', '$', '`', '<', '>', '(', '*', '\'', '"']) {
        return None;
    }
    let mut words = command.split_whitespace();
    let tool = words.next()?.rsplit('/').next()?;
    let words: Vec<&str> = words.collect();
    let name = match (tool, &words[..]) {
        ("killall", ["-0" | "-s0", name] | ["-s", "0", name] | ["-q", "-0", name] | ["-0", "-q", name]) => name,
        ("pidof", ["-x" | "-s" | "-q", name] | [name]) => name,
        ("pgrep", ["-x" | "-q" | "-c", name] | [name]) => name,
        (
            "systemctl",
            ["is-active", name] | ["is-active", "--quiet" | "-q", name] | ["--quiet" | "-q", "is-active", name],
        ) => name,
        _ => return None,
    };
    let name = name.rsplit('/').next()?;
    let name = name.strip_suffix(".service").unwrap_or(name);
    (!name.is_empty() && !name.starts_with('-')).then(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::super::tests::converted;
    use super::*;

    #[test]
    fn process_checks_are_recognised() {
        let asks = [
            "killall -0 haproxy",
            "/usr/bin/pidof /usr/sbin/nginx",
            "systemctl is-active --quiet x.service",
            "pgrep -x y",
        ];
        assert_eq!(asks.map(program).map(Option::unwrap_or_default), ["haproxy", "nginx", "x", "y"]);
        let others = ["/etc/check.sh", "killall -0 a || exit 1", "curl http://localhost", "", "pgrep -f"];
        assert_eq!(others.map(program), [const { None }; 5]);
    }

    #[test]
    fn scripts_and_interfaces_move_addresses() {
        let text = "vrrp_script a {\n script \"pidof nginx\"\n interval 10\n\
            }\nvrrp_script b {\n script /bin/b x\n\
            }\nvrrp_instance V {\n interface eth0\n virtual_ipaddress {\n 10.0.0.1\n }\n track_script {\n a weight 5\n \
            b\n gone\n }\ntrack_interface {\n eth0\n eth1 weight 0\n }\n\
            }\nvrrp_instance W {\n interface eth0\n virtual_ipaddress {\n 10.0.0.2\n }\n track_script { a }\n\
            }\n";
        let (_, text, notes) = converted(&[("n1", text), ("n2", text)]);
        for line in [
            "primitive nginx systemd:nginx op monitor interval=10s",
            "clone cl-nginx nginx meta interleave=true",
            "colocation col-ip-10.0.0.1-cl-nginx 10000: ip-10.0.0.1 cl-nginx",
            "colocation col-ip-10.0.0.2-cl-nginx inf: ip-10.0.0.2 cl-nginx",
            "location loc-ip-10.0.0.1-b ip-10.0.0.1 rule -inf: b eq 0",
            "location loc-ip-10.0.0.1-ethmonitor-eth1 ip-10.0.0.1 rule -inf: ethmonitor-eth1 eq 0",
        ] {
            assert!(text.lines().any(|l| l == line), "{line}\nis not in\n{text}");
        }
        assert_eq!(notes.iter().filter(|note| *note == "changed service").count(), 1);
        assert_eq!(notes.iter().filter(|note| *note == "lost track_script").count(), 2);
    }

    #[test]
    fn a_watched_system_service_does_not_become_a_resource() {
        for command in ["killall -0 sshd", "pidof chronyd", "systemctl is-active docker"] {
            let text = format!(
                "vrrp_script up {{\n script \"{command}\"\n}}\n\
                 vrrp_instance V {{\n interface eth0\n virtual_ipaddress {{ 10.0.0.1 }}\n track_script {{ up }}\n}}\n"
            );
            let (_, text, notes) = converted(&[("n1", &text)]);
            assert!(!text.contains("systemd:") && text.contains("rule -inf: up eq 0"), "{text}");
            assert!(notes.contains(&"lost track_script".to_owned()), "{notes:?}");
        }
    }
}
