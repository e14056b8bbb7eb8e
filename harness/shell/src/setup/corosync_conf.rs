//! Writes a new `corosync.conf`, and changes nodes and the arbiter in an existing one.

use super::machines::{LINKS, Located};
use std::fmt::Write;
use std::net::IpAddr;
use std::ops::Range;

/// The file of a new cluster.
pub(super) fn fresh(cluster: &str, machines: &[Located]) -> String {
    let mut nodes = String::new();
    for (machine, id) in machines.iter().zip(1..) {
        nodes.push_str(&node(machine, id));
    }
    let two = if machines.len() == 2 { TWO } else { "" };
    format!(
        "# What can stand here: corosync.conf(5).\n\
         totem {{\n    version: 2\n    cluster_name: {cluster}\n    transport: knet\n    crypto_model: metronome\n\
         }}\n\nnodelist {{\n\
         {nodes}}}\n\nquorum {{\n    provider: corosync_votequorum\n\
         {two}}}\n\nlogging {{\n    to_stderr: no\n    to_syslog: yes\n\
         }}\n"
    )
}

/// One of two nodes continues alone. This implies `wait_for_all`: after its start it waits until it has seen the other
/// one.
const TWO: &str = "    two_node: 1\n";

fn node(machine: &Located, id: u32) -> String {
    let mut text = format!("    node {{\n        name: {}\n        nodeid: {id}\n", machine.name);
    for (link, address) in machine.addresses.iter().enumerate() {
        let _ = writeln!(text, "        ring{link}_addr: {address}");
    }
    text + "    }\n"
}

/// A line with the names of the sections around it. The lines that open and close a section are part of it.
struct Placed<'t> {
    around: Vec<&'t str>,
    line: &'t str,
}

impl<'t> Placed<'t> {
    fn is_in(&self, path: &[&str]) -> bool {
        self.around.starts_with(path)
    }

    fn closes(&self, path: &[&str]) -> bool {
        self.around == path && self.line.trim() == "}"
    }

    fn opens(&self) -> bool {
        self.line.trim_end().ends_with('{')
    }

    fn value(&self, key: &str) -> Option<&'t str> {
        let (name, value) = self.line.split_once(':')?;
        (name.trim() == key).then(|| value.trim())
    }
}

fn placed(text: &str) -> Vec<Placed<'_>> {
    let mut around = Vec::new();
    let mut lines = Vec::new();
    for line in text.lines() {
        let trimmed = line.trim();
        let opened = trimmed.strip_suffix('{').filter(|_| !trimmed.starts_with('#'));
        around.extend(opened.map(str::trim));
        lines.push(Placed { around: around.clone(), line });
        if trimmed == "}" {
            around.pop();
        }
    }
    lines
}

fn joined<'t>(lines: impl IntoIterator<Item = &'t str>) -> String {
    lines.into_iter().flat_map(|line| [line, "\n"]).collect()
}

/// Adds a node to the text, and leaves everything else as it is.
pub(super) fn with_node(text: &str, machine: &Located, id: u32, nodes: usize) -> String {
    let new = node(machine, id);
    let lines = placed(text);
    let end = lines.iter().position(|line| line.closes(&["nodelist"]));
    let text = joined(lines.iter().enumerate().flat_map(|(at, placed)| {
        let before = if Some(at) == end { Some(new.trim_end()) } else { None };
        before.into_iter().chain([placed.line])
    }));
    for_two(&text, nodes)
}

/// The lines of the node with this name or first address.
fn block(lines: &[Placed<'_>], name: &str) -> Range<usize> {
    const NODE: &[&str] = &["nodelist", "node"];
    let begins = (0..lines.len()).filter(|&at| lines[at].around == NODE && lines[at].opens());
    let mut blocks = begins.filter_map(|at| Some(at..at + 1 + lines[at..].iter().position(|line| line.closes(NODE))?));
    let is_meant = |block: &Range<usize>| {
        let value = |key| lines[block.clone()].iter().find_map(|line| line.value(key));
        value("name").or_else(|| value("ring0_addr")) == Some(name)
    };
    blocks.find(is_meant).unwrap_or_default()
}

/// Removes the node with this name or first address from the text.
pub(super) fn without_node(text: &str, name: &str, nodes: usize) -> String {
    let mut lines = placed(text);
    lines.drain(block(&lines, name));
    for_two(&joined(lines.iter().map(|line| line.line)), nodes)
}

/// Gives a node other addresses, in the order of its links' numbers.
pub(super) fn with_addresses(text: &str, machine: &Located) -> String {
    let lines = placed(text);
    let block = block(&lines, &machine.name);
    let places =
        (0..LINKS).filter_map(|link| block.clone().find(|&at| lines[at].value(&format!("ring{link}_addr")).is_some()));
    with_values(text, places.zip(machine.addresses.iter().copied()))
}

/// Replaces the values on these lines.
fn with_values(text: &str, values: impl IntoIterator<Item = (usize, IpAddr)>) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    for (at, value) in values {
        lines[at] = format!("{}: {value}", lines[at].split(':').next().unwrap_or_default());
    }
    joined(lines.iter().map(String::as_str))
}

/// Names an arbiter. If there is one, only its address changes. A new one breaks ties.
pub(super) fn with_arbiter(text: &str, host: IpAddr) -> String {
    let mut lines = placed(text);
    if let Some(at) =
        lines.iter().position(|line| line.around == ["quorum", "device", "net"] && line.value("host").is_some())
    {
        return with_values(text, [(at, host)]);
    }
    let device = format!(
        "    device {{\n        model: net\n        votes: 1\n        net {{\n            host: {host}\n            \
         algorithm: ffsplit\n            tls: required\n        }}\n    }}"
    );
    lines.retain(|line| line.around != ["quorum"] || line.value("two_node").is_none());
    if let Some(end) = lines.iter().position(|line| line.closes(&["quorum"])) {
        lines.insert(end, Placed { around: Vec::new(), line: &device });
    }
    joined(lines.iter().map(|line| line.line))
}

pub(super) fn without_arbiter(text: &str, nodes: usize) -> String {
    for_two(&joined(placed(text).iter().filter(|line| !line.is_in(&["quorum", "device"])).map(|line| line.line)), nodes)
}

/// Gives the quorum device so many votes, or removes it with 0. Quorum is a plain majority of those and `node_votes`.
pub(super) fn with_device_votes(text: &str, votes: u32, node_votes: u32) -> String {
    const DEVICE: &[&str] = &["quorum", "device"];
    let (own, all) =
        (format!("        votes: {votes}"), format!("    expected_votes: {}", node_votes.saturating_add(votes)));
    joined(placed(text).iter().flat_map(|placed| {
        let has = |path: &[&str], key| placed.around == path && placed.value(key).is_some();
        let is_replaced = has(DEVICE, "votes") || has(&["quorum"], "expected_votes") || has(&["quorum"], "two_node");
        if is_replaced || (votes == 0 && placed.is_in(DEVICE)) {
            Vec::new()
        } else if placed.closes(DEVICE) {
            vec![&*own, placed.line, &*all]
        } else {
            vec![placed.line]
        }
    }))
}

/// Sets `two_node` if there are two nodes and no quorum device, and removes it otherwise.
fn for_two(text: &str, nodes: usize) -> String {
    let lines = placed(text);
    if lines.iter().any(|line| line.is_in(&["quorum", "device"])) {
        return text.to_owned();
    }
    let is_set = |line: &Placed<'_>| line.around == ["quorum"] && line.value("two_node").is_some();
    if nodes == 2 && lines.iter().any(|line| is_set(line) && line.value("two_node") == Some("1")) {
        return text.to_owned();
    }
    let end = lines.iter().position(|line| line.closes(&["quorum"])).filter(|_| nodes == 2);
    joined(lines.iter().enumerate().filter(|(_, line)| !is_set(line)).flat_map(|(at, placed)| {
        let before = if Some(at) == end { Some(TWO.trim_end()) } else { None };
        before.into_iter().chain([placed.line])
    }))
}

/// The name of the cluster in a text, which may be wrong otherwise.
pub(super) fn cluster_name(text: &str) -> Option<String> {
    let lines = placed(text);
    let name = lines.iter().filter(|line| line.around == ["totem"]).find_map(|line| line.value("cluster_name"));
    name.map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::config::{Config, Host, Mode};

    fn machine(name: &str, addresses: &[&str]) -> Located {
        Located { name: name.to_owned(), addresses: addresses.iter().map(|a| a.parse().unwrap()).collect() }
    }

    fn read(text: &str) -> Config {
        let config = Config::read(text, Mode::default(), &Host::new("n1", [])).unwrap();
        assert!(config.warnings.is_empty(), "{:?}", config.warnings);
        config
    }

    fn two_node(text: &str) -> Option<&str> {
        placed(text).iter().find_map(|line| line.value("two_node"))
    }

    #[test]
    fn the_reader_takes_what_is_written() {
        let two = [machine("n1", &["10.0.0.1", "fd00::1"]), machine("n2", &["10.0.0.2", "fd00::2"])];
        let text = fresh("web", &two);
        let config = read(&text);
        assert_eq!((config.totem.cluster_name.as_deref(), config.nodes.len(), config.links.len()), (Some("web"), 2, 2));
        assert!(config.totem.is_protected());
        assert_eq!(two_node(&text), Some("1"));
        assert_eq!(two_node(&fresh("web", &two[..1])), None);
    }

    #[test]
    fn nodes_come_and_go_and_the_rest_stays() {
        let two = [machine("n1", &["10.0.0.1"]), machine("n2", &["10.0.0.2"])];
        let text = fresh("web", &two).replace("version: 2", "version: 2\n    # slow switches\n    token: 7000");
        let three = with_node(&text, &machine("n3", &["10.0.0.3"]), 3, 3);
        let config = read(&three);
        assert_eq!(config.nodes[2].name.as_deref(), Some("n3"));
        assert_eq!((config.nodes.len(), two_node(&three)), (3, None));
        assert!(three.contains("# slow switches\n    token: 7000\n"));
        assert_eq!(without_node(&three, "n3", 2), text);
        let without = without_node(&three, "n2", 2);
        let names: Vec<_> = read(&without).nodes.into_iter().filter_map(|node| node.name).collect();
        assert_eq!((names, two_node(&without)), (vec!["n1".to_owned(), "n3".to_owned()], Some("1")));
    }

    #[test]
    fn a_node_moves_on_the_links_that_it_has() {
        let text = |n2: &Located| {
            fresh("web", &[machine("n1", &["10.0.0.1", "fd00::1"]), n2.clone()]).replace("ring1", "ring3")
        };
        let (old, new) = (machine("n2", &["10.0.0.2", "fd00::2"]), machine("n2", &["10.0.0.9", "fd00::9"]));
        assert_eq!(with_addresses(&text(&old), &new), text(&new));
    }

    #[test]
    fn an_arbiter_comes_moves_and_goes() {
        let text = fresh("web", &[machine("n1", &["10.0.0.1"]), machine("n2", &["10.0.0.2"])]);
        let with = with_arbiter(&text, [10, 0, 0, 5].into());
        assert_eq!((read(&with).quorum.device.unwrap().votes, two_node(&with)), (Some(1), None));
        assert_eq!(with_arbiter(&with, [10, 0, 0, 6].into()), with.replace("0.5", "0.6"));
        assert_eq!(without_arbiter(&with, 2), text);
    }

    #[test]
    fn an_arbiter_makes_two_node_needless() {
        let device = "quorum {\n    device {\n        model: net\n    }\n}\n";
        assert_eq!(for_two(device, 2), device);
    }
}
