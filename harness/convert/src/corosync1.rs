//! Reads `corosync.conf` of Corosync 1.x with the Pacemaker plugin, and of 2.x [OS-10].

use super::agents::parse_bool;
use super::error::CorosyncError;
use super::model::{DEPTH, Logging, Losses, Member, Notes, Pairs, Ring, among, pair};

/// Sections that can be ignored, or that are read elsewhere.
const KNOWN: [&str; 13] = [
    "totem",
    "logging",
    "nodelist",
    "quorum",
    "service",
    "aisexec",
    "amf",
    "uidgid",
    "qb",
    "event",
    "system",
    "resources",
    "nozzle",
];

/// Options of votequorum with the same meaning today.
const QUORUM: [&str; 6] = [
    "wait_for_all",
    "last_man_standing",
    "last_man_standing_window",
    "auto_tie_breaker",
    "auto_tie_breaker_node",
    "allow_downscale",
];

const LOSSES: &Losses = &[
    ("uid gid", "write the section again for users who may use the ring"),
    ("watchdog_device watchdog_timeout recovery", "start the node with --watchdog"),
    ("netmtu ip_version", "set it again if the network needs it"),
    ("expected_votes_tracking votes", "set it again; a node's votes are quorum_votes in the nodelist"),
];

/// A section with its keys and inner sections.
#[derive(Debug, Default)]
struct Section {
    name: String,
    keys: Vec<(String, String)>,
    sections: Vec<Section>,
}

impl Section {
    /// The value of a key. If there are several, the last one wins.
    fn get(&self, key: &str) -> Option<&str> {
        self.keys.iter().rev().find(|(name, _)| name == key).map(|(_, value)| &**value)
    }

    fn number<T: std::str::FromStr>(&self, key: &str) -> Option<T> {
        self.get(key)?.parse().ok()
    }

    fn named<'s>(&'s self, name: &'s str) -> impl Iterator<Item = &'s Section> {
        self.sections.iter().filter(move |section| section.name == name)
    }
}

/// The line without a comment. Comments begin with `#` or `//`, at the beginning or after a blank, because tutorials
/// have them after values.
fn bare(line: &str) -> &str {
    let marks = line.char_indices().filter(|(at, _)| line[*at..].starts_with('#') || line[*at..].starts_with("//"));
    let start = marks.map(|(at, _)| at).find(|at| line[..*at].chars().last().is_none_or(char::is_whitespace));
    line[..start.unwrap_or(line.len())].trim()
}

fn sections(text: &str) -> Result<Section, CorosyncError> {
    let mut open = vec![(Section::default(), 0)];
    for (at, line) in text.lines().enumerate() {
        let line = bare(line);
        let number = at + 1;
        if let Some(name) = line.strip_suffix('{') {
            if open.len() > DEPTH {
                return Err(CorosyncError::TooDeep { line: number });
            }
            open.push((Section { name: name.trim().to_owned(), ..Section::default() }, number));
        } else if line == "}" {
            let (section, _) = open.pop().unwrap_or_default();
            let Some((parent, _)) = open.last_mut() else { return Err(CorosyncError::UnmatchedBrace { line: number }) };
            parent.sections.push(section);
        } else if let Some((key, value)) = line.split_once(':') {
            let (section, _) = open.last_mut().ok_or(CorosyncError::UnmatchedBrace { line: number })?;
            section.keys.push((key.trim().to_owned(), value.trim().to_owned()));
        } else if !line.is_empty() {
            return Err(CorosyncError::Malformed { line: number });
        }
    }
    match open.pop() {
        Some((section, 0)) => Ok(section),
        Some((section, line)) => Err(CorosyncError::UnclosedSection { line, name: section.name }),
        None => Ok(Section::default()),
    }
}

/// Converts the ring. `names` are the nodes in the configuration of the resources.
///
/// # Errors
/// What is wrong, with its line.
pub(super) fn ring(text: &str, names: &[String], notes: &mut Notes) -> Result<Ring, CorosyncError> {
    let file = sections(text)?;
    let empty = Section::default();
    let totem = file.named("totem").next().unwrap_or(&empty);
    let mut ring = Ring {
        name: totem.get("cluster_name").filter(|name| !name.is_empty()).map(str::to_owned),
        // This was the old default. Today's is longer.
        token: totem.number("token").filter(|token| *token != 1000),
        active: totem.get("rrp_mode") == Some("active"),
        logging: file.named("logging").next().and_then(logging),
        quorum: quorum(&file, notes),
        ..Ring::default()
    };
    let least = ring.token.unwrap_or(3000).saturating_mul(6) / 5;
    ring.consensus = totem.number("consensus").filter(|consensus| *consensus >= least);
    let mut interfaces: Vec<&Section> = totem.named("interface").collect();
    interfaces.sort_by_key(|interface| interface.number::<u8>("ringnumber").unwrap_or(0));
    let ports = interfaces.iter().enumerate().filter_map(|(link, one)| Some((link, one.number("mcastport")?)));
    ring.ports = ports.filter(|(_, port)| *port != 5405).collect();
    ring.nodes = listed(&file, notes);
    if ring.nodes.is_empty() {
        ring.nodes = members(&file, &interfaces, names, notes);
    }
    let networks: Vec<&str> = interfaces.iter().filter_map(|one| one.get("bindnetaddr")).collect();
    ring.network = networks.first().map(|network| format!("in {network}"));
    let links = ring.nodes.iter().map(|node| node.addresses.len()).max().unwrap_or(1);
    ring.ports.retain(|(link, _)| *link < links);
    if let Some(more) = networks.get(links..).filter(|more| !more.is_empty()) {
        notes.lost(
            "links",
            format!("only {links} is written; add ring{links}_addr with the addresses in {}", more.join(", ")),
        );
    }
    ring.note(notes);
    for section in file.sections.iter().filter(|section| !KNOWN.contains(&&*section.name)) {
        notes.lost(&section.name, "unknown section in corosync.conf");
    }
    unread(&file, "corosync.conf", &ring, notes);
    Ok(ring)
}

/// Accounts for the keys of a section and its inner ones that are not in the new ring.
fn unread(section: &Section, place: &str, ring: &Ring, notes: &mut Notes) {
    for (key, value) in &section.keys {
        let is_read = match (&*section.name, &**key) {
            ("totem", "token") => ring.token.is_some(),
            ("totem", "consensus") => ring.consensus.is_some(),
            ("totem", key) => among("version cluster_name rrp_mode", key),
            ("interface", key) => among("ringnumber mcastport", key),
            ("member", key) => key == "memberaddr",
            ("node", key) => among("name nodeid quorum_votes", key) || key.ends_with("_addr"),
            ("logging", key) => among("to_syslog syslog_facility to_logfile to_file debug", key),
            ("quorum", key) => QUORUM.contains(&key),
            ("service", "name") if value != "pacemaker" => {
                notes.lost("service", format!("{value}: the ring loads no plugins"));
                true
            }
            _ => false,
        };
        if !is_read {
            notes.unread(place, key, value, LOSSES);
        }
    }
    for inner in &section.sections {
        unread(inner, &format!("{place} {}", inner.name), ring, notes);
    }
}

fn logging(section: &Section) -> Option<Logging> {
    let is = |name: &str| section.get(name).map(parse_bool);
    let logging = Logging {
        syslog: is("to_syslog"),
        facility: section.get("syslog_facility").filter(|facility| *facility != "daemon").map(str::to_owned),
        file: is("to_logfile").or(is("to_file")),
        debug: is("debug").unwrap_or(false),
    };
    (logging != Logging::default()).then_some(logging)
}

/// Settings for quorum, except for the number of votes, which follows from the node list.
fn quorum(file: &Section, notes: &mut Notes) -> Pairs {
    let mut kept = Pairs::new();
    for section in file.named("quorum") {
        let known = section.keys.iter().filter(|(key, _)| QUORUM.contains(&&**key));
        kept.extend(known.map(|(key, value)| pair(key, &**value)));
        if section.named("device").next().is_some() {
            notes.lost("device", "the quorum device: write the section quorum.device again");
        }
    }
    kept
}

/// The nodes of a `nodelist`, which exists since Corosync 2.0.
fn listed(file: &Section, notes: &mut Notes) -> Vec<Member> {
    let mut nodes: Vec<Member> = Vec::new();
    for (place, node) in (1..).zip(file.named("nodelist").flat_map(|list| list.named("node"))) {
        let addresses: Vec<String> =
            (0..8).map_while(|link| node.get(&format!("ring{link}_addr"))).map(str::to_owned).collect();
        let Some(first) = addresses.first().cloned() else {
            notes.lost("node", format!("number {place} of the nodelist has no ring0_addr"));
            continue;
        };
        let mut name = node.get("name").map_or(first, str::to_owned);
        if nodes.iter().any(|other| other.name == name) {
            notes.check("nodes", format!("{name} is in the nodelist twice: node{place} stands for the other node"));
            name = format!("node{place}");
            nodes.push(Member { addresses: vec![name.clone()], name, id: place, votes: None });
            continue;
        }
        let id = node.number("nodeid").filter(|id| *id > 0).unwrap_or(place);
        nodes.push(Member { name, id, addresses, votes: node.number("quorum_votes") });
    }
    nodes
}

/// The nodes, from the addresses of their links, or only from their names.
fn members(file: &Section, interfaces: &[&Section], names: &[String], notes: &mut Notes) -> Vec<Member> {
    let addresses = |interface: &&Section| -> Vec<String> {
        interface.named("member").filter_map(|member| member.get("memberaddr")).map(str::to_owned).collect()
    };
    let links: Vec<Vec<String>> = interfaces.iter().map(addresses).filter(|link| !link.is_empty()).collect();
    let expected = file.named("quorum").find_map(|quorum| quorum.number::<usize>("expected_votes")).unwrap_or(0);
    let count =
        links.iter().map(Vec::len).max().unwrap_or(if names.is_empty() { expected.clamp(2, 64) } else { names.len() });
    if names.is_empty() {
        notes.check(
            "nodes",
            "the files do not name them: write their names, as uname -n prints them, into the nodelist",
        );
    } else if !links.is_empty() && links[0].iter().any(|address| !names.contains(address)) {
        // If a name has the wrong address, the wrong node gets fenced.
        notes.remarks.push(
            "names and addresses of the nodes in corosync.conf were paired by their order: check each pair".to_owned(),
        );
    }
    if links.len() > 1 {
        notes.check("links", "the addresses of a node on its links were paired by their order: check each pair");
    }
    let named = |at: usize| {
        let address = links.first().and_then(|link| link.get(at)).filter(|address| names.contains(address));
        address.or(names.get(at)).cloned().unwrap_or_else(|| format!("node{}", at + 1))
    };
    let member = |at: usize| {
        let on_links: Vec<String> = links.iter().filter_map(|link| link.get(at).cloned()).collect();
        let addresses = if on_links.is_empty() { vec![named(at)] } else { on_links };
        Member { name: named(at), id: at as u32 + 1, addresses, votes: None }
    };
    (0..count).map(member).collect()
}

#[cfg(test)]
mod tests {
    use super::super::write::corosync;
    use super::*;

    fn converted(text: &str, names: &[&str]) -> (String, Vec<String>) {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut notes = Notes::default();
        let ring = ring(text, &names, &mut notes).expect("a ring");
        (corosync(&ring), notes.subjects())
    }

    #[test]
    fn values_may_have_trailing_comments() {
        assert_eq!(bare("version: 2 //version number"), "version: 2");
        assert_eq!(bare("  secauth: on\t# yes"), "secauth: on");
        assert_eq!(bare("path: /a//b#c"), "path: /a//b#c");
    }

    #[test]
    fn members_with_two_links() {
        let link = |number: u8, net: u8| {
            let members = [1, 2].map(|host| format!("member {{\nmemberaddr: 10.0.{net}.{host}\n}}\n"));
            format!(
                "interface {{\nringnumber: {number}\nbindnetaddr: 10.0.{net}.0\nmcastport: 5407\n{}}}\n",
                members.concat()
            )
        };
        let text =
            format!("totem {{\ntoken: 5000\nconsensus: 4000\nrrp_mode: active\n{}{}}}\n", link(1, 9), link(0, 8));
        let (ring, notes) = converted(&text, &[]);
        assert!(ring.contains("token: 5000\n    link_mode: active\n"), "{ring}");
        assert!(
            ring.contains(
                "name: node2\n        nodeid: 2\n        ring0_addr: 10.0.8.2\n        ring1_addr: 10.0.9.2\n"
            ),
            "{ring}"
        );
        assert!(ring.contains("linknumber: 1\n        mcastport: 5407"), "{ring}");
        assert_eq!(notes, ["check nodes", "check links", "check key", "changed startup"]);
    }

    #[test]
    fn a_second_network_without_members_is_lost() {
        let interface = |number: u8| format!("interface {{\nringnumber: {number}\nbindnetaddr: 10.0.{number}.0\n}}\n");
        let text = format!("totem {{\nconsensus: 3600\n{}{}}}\naisexce {{\n}}\n", interface(0), interface(1));
        let (ring, notes) = converted(&text, &["a", "b", "c"]);
        assert!(
            ring.contains("ring0_addr: c") && ring.contains("consensus: 3600") && !ring.contains("two_node"),
            "{ring}"
        );
        assert_eq!(notes, ["lost links", "check key", "check addresses", "lost aisexce"]);
    }

    #[test]
    fn a_node_list_stays() {
        let node = "node {\nring0_addr: n1.example.org\nnodeid: 1\n}\n";
        let text = format!(
            "totem {{\n}}\nquorum {{\nwait_for_all: 1\n}}\nnodelist {{\n{node}{}}}\n",
            node.replace("nodeid: 1", "nodeid: 2")
        );
        let (ring, notes) = converted(&text, &[]);
        assert!(
            ring.contains("two_node: 1\n    wait_for_all: 1\n") && notes.contains(&"check nodes".to_owned()),
            "{ring}{notes:?}"
        );
    }

    #[test]
    fn errors_have_a_line() {
        let error = |text: &str| ring(text, &[], &mut Notes::default()).unwrap_err().to_string();
        assert_eq!(error("totem {\nversion: 2\n"), "line 1: the section totem is not closed");
        assert_eq!(error("}\n"), "line 1: unmatched '}'");
        assert_eq!(error("totem {\nversion 2\n}\n"), "line 2: expected 'KEY: VALUE', 'NAME {' or '}'");
    }
}
