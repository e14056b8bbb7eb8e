//! `haresources` [OS-4.2, OS-4.4].

use super::super::agents::{self, Address};
use super::super::model::{Cluster, Notes, Pairs, Primitive, pair};

/// A line: the home node of a group, and its resources.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) node: String,
    resources: Vec<String>,
}

/// The lines of a file. First comments are removed, then lines that end in a backslash are joined.
pub(super) fn lines(text: &str) -> Vec<Line> {
    let mut joined = String::new();
    for line in text.lines() {
        let bare = line.split('#').next().unwrap_or_default();
        match bare.strip_suffix('\\') {
            Some(more) if bare.len() == line.len() => joined.push_str(&format!("{more} ")),
            _ => joined.push_str(&format!("{bare}\n")),
        }
    }
    let line = |line: &str| {
        let mut words = line.split_whitespace().map(str::to_owned);
        // A backslash before a blank or a comment does not join lines, and is not a resource.
        Some(Line { node: words.next()?, resources: words.filter(|word| word != "\\").collect() })
    };
    joined.lines().filter_map(line).collect()
}

/// Whether a text has a line with a host and resources, at least one of which is an address or has arguments.
pub(crate) fn is_haresources(text: &str) -> bool {
    let is_address = |word: &str| word.split('/').next().is_some_and(|ip| ip.parse::<std::net::IpAddr>().is_ok());
    let is_line = |line: &Line| {
        !line.node.contains("::")
            && !is_address(&line.node)
            && line.resources.iter().any(|word| word.contains("::") || is_address(word))
    };
    !text.contains('{') && lines(text).iter().any(is_line)
}

/// Makes a group of the resources of a line. Returns its name for constraints, and its node; `None` if no resource is
/// left.
pub(super) fn group(line: &Line, node: &str, cluster: &mut Cluster, notes: &mut Notes) -> Option<(String, String)> {
    let mut members: Vec<String> = Vec::new();
    let mut drbd = Vec::new();
    for word in &line.resources {
        match resource(word, notes) {
            Converted::Member(primitive) => members.push(cluster.add(*primitive)),
            Converted::Drbd(resource) => drbd.push(cluster.drbd(&format!("drbd-{resource}"), &resource)),
            Converted::Script(name, arguments) => {
                let place = members.last().map_or("first in the group".to_owned(), |last| format!("behind {last}"));
                let text =
                    format!("own script with {arguments} arguments: write a resource agent for it and put it {place}");
                notes.lost(&name, text);
            }
            Converted::Nothing => {}
        }
    }
    let group = cluster.group(node, members, Pairs::new());
    for clone in &drbd {
        match &group {
            Some(group) => cluster.with_promoted(group, clone),
            None => cluster.rule(clone, node, &format!("$role=Promoted 100: #uname eq {node}")),
        }
    }
    Some((group?, node.to_owned()))
}

/// The result for a word.
pub(super) enum Converted {
    Member(Box<Primitive>),
    /// A DRBD resource by name.
    Drbd(String),
    /// An administrator's own script, which needs an agent: its name and the number of its arguments, which may be
    /// secret.
    Script(String, usize),
    Nothing,
}

/// Converts a resource [OS-4.4]. The case of names does not matter.
pub(super) fn resource(word: &str, notes: &mut Notes) -> Converted {
    let (name, rest) = word.split_once("::").unwrap_or((word, ""));
    let arguments: Vec<&str> = if rest.is_empty() { Vec::new() } else { rest.split("::").collect() };
    let mut all = |names: &[&str]| -> Pairs {
        note_surplus(name, &arguments, names.len(), notes);
        let given = names.iter().zip(&arguments).filter(|(_, value)| !value.is_empty());
        given.map(|(name, value)| pair(name, *value)).collect()
    };
    let agent = |name: &str, params: Pairs, interval| {
        let agent = format!("ocf:heartbeat:{name}");
        Converted::Member(Box::new(Primitive::new(name, &agent, params, interval)))
    };
    if word.split('/').next().is_some_and(|ip| ip.parse::<std::net::IpAddr>().is_ok()) {
        return address(word);
    }
    match &*name.to_ascii_lowercase() {
        "ipaddr" | "ipaddr2" | "ipv6addr" if !rest.is_empty() => address(rest),
        "filesystem" => {
            note_surplus(name, &arguments, 4, notes);
            filesystem(&arguments)
        }
        "drbddisk" => match arguments.first() {
            Some(resource) => {
                note_surplus(name, &arguments, 1, notes);
                Converted::Drbd((*resource).to_owned())
            }
            None => {
                notes.lost("drbddisk", "it promoted all DRBD resources: write a promotable clone for each");
                Converted::Nothing
            }
        },
        "lvm" => {
            note_surplus(name, &arguments, 1, notes);
            let group = arguments.first().map_or("", |group| group.trim_start_matches("/dev/"));
            notes.check("lvm", "set system_id_source = \"uname\" in lvm.conf and give the volume group a system ID");
            let params = vec![pair("vgname", group), pair("vg_access_mode", "system_id")];
            Converted::Member(Box::new(Primitive::new(
                &format!("lvm-{group}"),
                "ocf:heartbeat:LVM-activate",
                params,
                30,
            )))
        }
        "ldirectord" => {
            note_surplus(name, &arguments, 1, notes);
            let file = arguments.first().unwrap_or(&"ldirectord.cf");
            let file = if file.starts_with('/') { (*file).to_owned() } else { format!("/etc/ha.d/{file}") };
            agent("ldirectord", vec![pair("configfile", file)], 30)
        }
        "apache" => agent("apache", all(&["configfile"]), 30),
        "raid1" => agent("Raid1", all(&["raidconf", "raiddev"]), 30),
        "mailto" => agent("MailTo", all(&["email", "subject"]), 30),
        "ipsrcaddr" => agent("IPsrcaddr", all(&["ipaddress"]), 30),
        "xinetd" => agent("Xinetd", all(&["service"]), 30),
        "portblock" => agent("portblock", all(&["protocol", "portno", "action"]), 30),
        "db2" => agent("db2", all(&["instance"]), 30),
        "sendarp" => agent("SendArp", all(&["ip", "nic"]), 30),
        // These came with heartbeat, and are not init scripts.
        _ if arguments.is_empty() && matches!(name, "Delay" | "AudibleAlarm" | "WAS" | "WinPopup") => {
            agent(name, Pairs::new(), 30)
        }
        _ if !name.chars().all(|c| c.is_alphanumeric() || "_.@-".contains(c)) => {
            notes.lost(name, "is neither an address nor the name of a script");
            Converted::Nothing
        }
        _ if arguments.is_empty() => {
            Converted::Member(Box::new(Primitive::new(name, &agents::unit(name), Pairs::new(), 30)))
        }
        _ => Converted::Script(name.to_owned(), arguments.len()),
    }
}

/// Notes arguments of a script beyond those that are converted.
fn note_surplus(script: &str, arguments: &[&str], known: usize, notes: &mut Notes) {
    if arguments.len() > known {
        notes.lost(
            script,
            format!("only {known} of its {} arguments are converted: add the others as parameters", arguments.len()),
        );
    }
}

fn address(text: &str) -> Converted {
    let address = Address::read(text);
    let id = format!("ip-{}", address.ip);
    Converted::Member(Box::new(Primitive::new(&id, "ocf:heartbeat:IPaddr2", address.params(), 10)))
}

/// `Filesystem::DEVICE::DIRECTORY[::TYPE[::OPTIONS]]`
fn filesystem(arguments: &[&str]) -> Converted {
    let argument = |at: usize| arguments.get(at).copied().filter(|value| !value.is_empty());
    let directory = argument(1).unwrap_or_default();
    let mut params = vec![
        pair("device", argument(0).unwrap_or_default()),
        pair("directory", directory),
        pair("fstype", argument(2).unwrap_or("auto")),
    ];
    params.extend(argument(3).map(|options| pair("options", options)));
    Converted::Member(Box::new(Primitive::new(&agents::mount_id(directory), "ocf:heartbeat:Filesystem", params, 20)))
}

#[cfg(test)]
mod tests {
    use super::super::super::write;
    use super::*;

    fn converted(text: &str) -> (String, Notes) {
        let (mut cluster, mut notes) = (Cluster::default(), Notes::default());
        for line in lines(text) {
            group(&line, &line.node, &mut cluster, &mut notes);
        }
        (write::resources(cluster).text.replace(" \\\n\t", " "), notes)
    }

    #[test]
    fn lines_are_joined_after_comments_are_gone() {
        let read = lines("# all\nn1 \\\n  10.0.0.1 \\\n\tweb # here\nn2 a \\ # no\nn3 b\n");
        let words: Vec<_> = read.iter().map(|line| (line.node.as_str(), line.resources.join(" "))).collect();
        assert_eq!(words, [("n1", "10.0.0.1 web".into()), ("n2", "a".into()), ("n3", "b".into())]);
    }

    #[test]
    fn known_scripts_become_their_agents() {
        let (text, notes) = converted(
            "n1 IPAddr::10.0.0.1/24/eth0 IPv6addr::fe80::1/64/eth0 filesystem::/dev/sdb1::/srv/x apache::/etc/a.conf \
             MailTo::a@b.c nfs own::1::2 portblock::tcp::80::block\n",
        );
        for line in [
            "primitive ip-10.0.0.1 ocf:heartbeat:IPaddr2 params ip=10.0.0.1 cidr_netmask=24 nic=eth0 op monitor \
             interval=10s",
            "primitive ip-fe80-1 ocf:heartbeat:IPaddr2 params ip=fe80::1 cidr_netmask=64 nic=eth0 op monitor \
             interval=10s",
            "primitive fs-srv-x ocf:heartbeat:Filesystem params device=/dev/sdb1 directory=/srv/x fstype=auto op \
             monitor interval=20s",
            "primitive apache ocf:heartbeat:apache params configfile=/etc/a.conf op monitor interval=30s",
            "primitive nfs systemd:nfs-server op monitor interval=30s",
            "primitive portblock ocf:heartbeat:portblock params protocol=tcp portno=80 action=block op monitor \
             interval=30s",
        ] {
            assert!(text.lines().any(|l| l == line), "{line}\nis not in\n{text}");
        }
        assert_eq!(notes.subjects(), ["lost own"]);
        assert!(notes.all[0].2.contains("2 arguments") && notes.all[0].2.ends_with("behind nfs"), "{notes:?}");
    }

    #[test]
    fn a_group_follows_its_drbd_device() {
        let (text, _) = converted("n1 drbddisk::r0 Filesystem::/dev/drbd0::/data::ext4 db\n");
        assert!(text.contains("colocation col-grp-n1-cl-drbd-r0 inf: grp-n1 cl-drbd-r0:Promoted\n"), "{text}");
        assert!(text.contains("order ord-cl-drbd-r0-grp-n1 Mandatory: cl-drbd-r0:promote grp-n1:start\n"), "{text}");
    }
}
