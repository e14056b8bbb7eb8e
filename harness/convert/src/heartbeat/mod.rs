//! Heartbeat: `ha.cf` [OS-3] and `haresources` [OS-4].

mod ha_cf;
mod haresources;
mod stonith;

pub(super) use haresources::is_haresources;

use super::model::{Cluster, Conversion, MOVE_BACK, Notes, Pairs, Primitive, REACH, Ring, STAY, pair};
use super::write;
use ha_cf::HaCf;

/// Converts a cluster with heartbeat's own resource manager, or only its ring if Pacemaker had the resources.
pub(super) fn convert(ha_cf: Option<&str>, haresources: Option<&str>, has_cib: bool) -> Conversion {
    let mut notes = Notes::default();
    let lines = haresources.map(haresources::lines).unwrap_or_default();
    let config = match ha_cf {
        Some(text) => ha_cf::read(text, &mut notes),
        None => without_ring(&lines, &mut notes),
    };
    config.ring.note(&mut notes);
    config.note(&mut notes);
    let mut conversion = Conversion::default();
    if config.crm {
        if haresources.is_some() {
            let place = if has_cib { "the CIB" } else { "cib.xml" };
            notes.check("haresources", format!("was not in use, because crm is on; the resources are in {place}"));
        }
    } else if haresources.is_some() {
        if lines.is_empty() {
            notes.check("haresources", "there is no resource in it");
        }
        conversion.resources = Some(write::resources(resources(&config, &lines, &mut notes)));
    } else if !has_cib {
        notes.check("haresources", "the file with the resources was not given: only the ring is converted");
    }
    if conversion.resources.is_none() {
        config.note_without_resources(&mut notes);
    }
    conversion.ring = Some(config.ring);
    conversion.notes = notes;
    conversion
}

/// The resource for a word of `haresources`, if a single agent can run it.
pub(super) fn single(word: &str, notes: &mut Notes) -> Option<Primitive> {
    match haresources::resource(word, notes) {
        haresources::Converted::Member(primitive) => Some(*primitive),
        _ => None,
    }
}

/// What is known about the nodes from `haresources` alone.
fn without_ring(lines: &[haresources::Line], notes: &mut Notes) -> HaCf {
    let mut names: Vec<String> = Vec::new();
    for line in lines {
        if !names.iter().any(|name| name.eq_ignore_ascii_case(&line.node)) {
            names.push(line.node.clone());
        }
    }
    if names.len() == 1 {
        names.push("node2".to_owned());
    }
    notes.check("nodes", format!("ha.cf was not given: the nodes are assumed to be {}", names.join(" and ")));
    HaCf::of(Ring::named(names))
}

fn resources(config: &HaCf, lines: &[haresources::Line], notes: &mut Notes) -> Cluster {
    let mut cluster = Cluster::new(if config.stays { STAY } else { MOVE_BACK });
    let fenced = stonith::add(&config.stonith, &mut cluster, notes);
    let mut groups = Vec::new();
    for line in lines {
        match config.ring.node(&line.node) {
            Some(node) => groups.extend(haresources::group(line, node, &mut cluster, notes)),
            None => notes.remarks.push(format!(
                "haresources names {}, which is not a node of ha.cf: its line had no effect, and is left out",
                line.node
            )),
        }
    }
    for (group, node) in &groups {
        cluster.locate(group, "100", node);
        cluster.homes.push((group.clone(), node.clone()));
    }
    let groups: Vec<String> = groups.into_iter().map(|(group, _)| group).collect();
    reach(config, &groups, &mut cluster, notes);
    cluster.fencing(fenced, notes);
    cluster
}

/// Makes resources prefer nodes that reach more of the network outside [OS-4.6].
fn reach(config: &HaCf, groups: &[String], cluster: &mut Cluster, notes: &mut Notes) {
    if config.pings.is_empty() && config.ping_groups.is_empty() {
        return;
    }
    if !config.watches_pings {
        notes.check("ping", "the ping nodes had no effect, as neither ipfail nor pingd ran; they are left out");
        return;
    }
    let ping = |name: &str, hosts: &[String], multiplier: &str| -> Pairs {
        vec![
            pair("host_list", hosts.join(" ")),
            pair("name", name),
            pair("multiplier", multiplier),
            pair("dampen", "5s"),
        ]
    };
    if !config.pings.is_empty() {
        let id = cluster.add(Primitive::new("pingd", "ocf:pacemaker:ping", ping("pingd", &config.pings, REACH), 10));
        cluster.clone_of(&id, Pairs::new());
        for group in groups {
            cluster.rule(group, &id, "pingd: defined pingd");
        }
    }
    for (name, hosts) in &config.ping_groups {
        let name = super::model::id(&format!("ping-{name}"));
        let id = cluster.add(Primitive::new(&name, "ocf:pacemaker:ping", ping(&name, hosts, "1"), 10));
        cluster.clone_of(&id, Pairs::new());
        for group in groups {
            cluster.rule(group, &id, &format!("{REACH}: {name} gt 0"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAIR: &str = "bcast eth0\nnode a b\n";

    fn converted(ha_cf: &str, haresources: &str) -> (String, Vec<String>) {
        let done = convert(Some(ha_cf), Some(haresources), false);
        (done.resources.map(|r| r.text).unwrap_or_default(), done.notes.subjects())
    }

    #[test]
    fn failback_decides_on_stickiness() {
        for (word, stickiness) in
            [("auto_failback off", "1000"), ("auto_failback legacy", "1"), ("nice_failback ON", "1000"), ("", "1")]
        {
            let (text, _) = converted(&format!("{PAIR}{word}\n"), "a 10.0.0.1 web\n");
            assert!(text.contains(&format!("resource-stickiness={stickiness}\n")), "{word}: {text}");
            assert!(text.contains("location loc-grp-a-a grp-a 100: a\n"), "{text}");
        }
    }

    #[test]
    fn ping_nodes_count_if_somebody_watched_them() {
        let (text, notes) = converted(&format!("{PAIR}ping 10.0.0.254, 10.0.0.253\n"), "a 10.0.0.1\n");
        assert!(!text.contains("ping") && notes.contains(&"check ping".to_owned()), "{text}{notes:?}");
        let watched = format!(
            "{PAIR}ping 10.0.0.254\nping_group out 1.1.1.1 8.8.8.8\nrespawn hacluster /usr/lib/heartbeat/ipfail\n"
        );
        let (text, _) = converted(&watched, "a 10.0.0.1\nB 10.0.0.2 10.0.0.3\n");
        assert!(text.contains("location loc-ip-10.0.0.1-pingd ip-10.0.0.1 rule pingd: defined pingd\n"), "{text}");
        assert!(text.contains("location loc-grp-b-ping-out grp-b rule 10000: ping-out gt 0\n"), "{text}");
        assert!(text.contains("host_list=\"1.1.1.1 8.8.8.8\" name=ping-out multiplier=1"), "{text}");
    }

    #[test]
    fn a_missing_file_is_reported() {
        let ring_only = convert(Some(PAIR), None, false);
        assert!(ring_only.resources.is_none() && ring_only.notes.subjects().contains(&"check haresources".to_owned()));
        let resources_only = convert(None, Some("a 10.0.0.1\n"), false);
        assert!(resources_only.notes.subjects().contains(&"check nodes".to_owned()));
        let names: Vec<String> = resources_only.ring.expect("a ring").nodes.into_iter().map(|n| n.name).collect();
        assert_eq!(names, ["a", "node2"]);
    }

    #[test]
    fn a_line_of_an_unknown_node_has_no_effect() {
        let done = convert(Some(PAIR), Some("c 10.0.0.9 web\na 10.0.0.1\n"), false);
        assert!(!done.resources.expect("resources").text.contains("10.0.0.9"));
        assert!(done.notes.remarks[0].contains("names c"));
    }
}
