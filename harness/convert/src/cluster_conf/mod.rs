//! Reads `cluster.conf` of cman and rgmanager: the ring [OS-5], fencing [OS-6], services [OS-7].

mod fencing;
mod resource;
mod service;
mod unconverted;

use cib_core::xml::{Document, XmlNode};

use super::agents::parse_bool;
use super::model::{Cluster, Conversion, Logging, MOVE_BACK, Member, Notes, Ring, pair};
use super::write;

/// Elements below the root that can be ignored [OS-5.1].
const SILENT: [&str; 12] = [
    "clusternodes",
    "cman",
    "totem",
    "fencedevices",
    "rm",
    "fence_daemon",
    "logging",
    "dlm",
    "gfs_controld",
    "group",
    "clvmd",
    "uidgid",
];

/// Converts the configuration, or only the ring if Pacemaker had the resources.
pub(super) fn convert(doc: &Document, has_cib: bool) -> Conversion {
    let mut notes = Notes::default();
    let ring = ring(doc, &mut notes);
    ring.note(&mut notes);
    rest(doc, &mut notes);
    unconverted::note(doc, &mut notes);
    let mut resources = None;
    if fencing::is_pacemaker(doc) {
        if service::has_services(doc) {
            notes.lost("rm", "Pacemaker did the fencing, so the services of rgmanager are assumed to be obsolete");
        }
        if !has_cib {
            notes.check("cib", "Pacemaker ran on cman: its configuration is in cib.xml");
        }
    } else if !has_cib || service::has_services(doc) {
        let mut cluster = Cluster::new(MOVE_BACK);
        let fenced = fencing::add(doc, &ring, &mut cluster, &mut notes);
        service::add(doc, &ring, &mut cluster, &mut notes);
        cluster.fencing(fenced, &mut notes);
        resources = Some(write::resources(cluster));
    } else if section(doc, &["fencedevices", "fencedevice"]).is_some() {
        notes.lost("fencedevices", "the resources come from the CIB: convert cluster.conf alone to get these devices");
    }
    Conversion { ring: Some(ring), resources, director: None, notes }
}

/// An element below the root.
fn section(doc: &Document, path: &[&str]) -> Option<XmlNode> {
    doc.path(doc.root(), path)
}

/// An attribute of an element that may be missing.
fn setting<'d>(doc: &'d Document, path: &[&str], name: &str) -> Option<&'d str> {
    doc.attr(section(doc, path)?, name).map(str::trim).filter(|value| !value.is_empty())
}

fn ring(doc: &Document, notes: &mut Notes) -> Ring {
    let mut ring = Ring {
        name: doc.attr(doc.root(), "name").map(str::to_owned),
        // cman's own default is longer than Corosync's.
        token: Some(setting(doc, &["totem"], "token").and_then(|token| token.parse().ok()).unwrap_or(10_000)),
        active: setting(doc, &["totem"], "rrp_mode") == Some("active"),
        logging: section(doc, &["logging"]).and_then(|logging| self::logging(doc, logging)),
        nodes: members(doc),
        ..Ring::default()
    };
    let port = setting(doc, &["cman"], "port").and_then(|port| port.parse().ok());
    ring.ports = port.filter(|port| *port != 5405).map(|port| (0, port)).into_iter().collect();
    if ring.nodes.is_empty() {
        notes.check("nodes", "the file names none: fill in the nodelist");
    }
    ring
}

/// The members. Those without a number get the lowest free ones, in order.
fn members(doc: &Document) -> Vec<Member> {
    let Some(all) = section(doc, &["clusternodes"]) else { return Vec::new() };
    let nodes: Vec<XmlNode> = doc.children_named(all, "clusternode").collect();
    let number =
        |node: XmlNode| doc.attr(node, "nodeid").and_then(|id| id.trim().parse::<u32>().ok()).filter(|id| *id > 0);
    let mut taken: Vec<u32> = nodes.iter().filter_map(|node| number(*node)).collect();
    let mut members: Vec<Member> = Vec::new();
    for node in nodes {
        let name = doc.attr(node, "name").unwrap_or_default().trim().to_owned();
        if name.is_empty() || members.iter().any(|member| member.name.eq_ignore_ascii_case(&name)) {
            continue;
        }
        let id = number(node).unwrap_or_else(|| {
            let free = (1..).find(|id| !taken.contains(id)).unwrap_or(u32::MAX);
            taken.push(free);
            free
        });
        let more = doc.children_named(node, "altname").filter_map(|other| doc.attr(other, "name"));
        let addresses = std::iter::once(&*name).chain(more).map(str::to_owned).collect();
        let votes = doc.attr(node, "votes").and_then(|votes| votes.trim().parse().ok());
        members.push(Member { name, id, addresses, votes });
    }
    members
}

fn logging(doc: &Document, element: XmlNode) -> Option<Logging> {
    let is = |name: &str| doc.attr(element, name).map(parse_bool);
    let logging = Logging {
        syslog: is("to_syslog"),
        facility: doc.attr(element, "syslog_facility").map(str::to_owned),
        file: is("to_logfile").or(doc.attr(element, "logfile").map(|_| true)),
        debug: is("debug").unwrap_or(false),
    };
    (logging != Logging::default()).then_some(logging)
}

/// Adds notes about settings of the ring that are lost.
fn rest(doc: &Document, notes: &mut Notes) {
    if section(doc, &["quorumd"]).is_some() {
        notes.lost("quorumd", "the quorum disk; use a quorum device (corosync-qdevice with a qnetd host) or sbd");
    }
    if section(doc, &["fence_xvmd"]).is_some() {
        notes.lost("fence_xvmd", "run fence_virtd on the hosts, so that guests can be fenced");
    }
    let delay = setting(doc, &["fence_daemon"], "post_fail_delay").unwrap_or("0");
    if delay.parse::<f64>() != Ok(0.0) {
        notes.lost(
            "post_fail_delay",
            format!("{delay} s: a failed node is fenced at once; its device can have a delay"),
        );
    }
    for child in doc.children(doc.root()) {
        let name = doc.name(child);
        if !SILENT.contains(&name) && !matches!(name, "quorumd" | "logging_daemon" | "fence_xvmd") {
            notes.lost(name, "unknown element in cluster.conf");
        }
    }
}

/// The attributes of an element except those in `without`.
fn attributes(doc: &Document, element: XmlNode, without: &[&str]) -> super::model::Pairs {
    let kept = doc.attrs(element).filter(|(name, _)| !without.contains(name));
    kept.map(|(name, value)| pair(name, value)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The resulting text with each statement on one line, and the notes.
    pub(super) fn converted(text: &str) -> (String, Vec<String>) {
        let doc = Document::parse(text).expect("a document");
        let done = convert(&doc, false);
        (done.resources.map(|r| r.text.replace(" \\\n\t", " ")).unwrap_or_default(), done.notes.subjects())
    }

    #[test]
    fn the_ring_in_full() {
        let doc = Document::parse(
            "<cluster name='x'><clusternodes><clusternode name='a'><altname name='a-2'/></clusternode><clusternode \
             name='b' nodeid='1' votes='3'/><clusternode name='A' nodeid='9'/></clusternodes><cman port='6809'/><totem \
             rrp_mode='active' token='5000'/><logging to_syslog='no' logfile='/x' debug='on'/><fence_daemon \
             post_fail_delay='20'/><quorumd/><wonder/></cluster>",
        );
        let done = convert(&doc.expect("a document"), true);
        let text = write::corosync(done.ring.as_ref().expect("a ring"));
        for part in [
            "token: 5000\n    link_mode: active\n    interface {\n        linknumber: 0\n        mcastport: 6809\n    \
             }\n",
            "name: a\n        nodeid: 2\n        ring0_addr: a\n        ring1_addr: a-2\n",
            "name: b\n        nodeid: 1\n        ring0_addr: b\n        quorum_votes: 3\n",
            "to_syslog: no\n    to_logfile: yes\n    logfile: /var/log/corosync/corosync.log\n    debug: on\n",
        ] {
            assert!(text.contains(part), "{part}\nis not in\n{text}");
        }
        let notes = done.notes.subjects();
        for note in ["lost quorumd", "lost post_fail_delay", "lost wonder", "changed startup"] {
            assert!(notes.iter().any(|n| n == note), "{note}: {notes:?}");
        }
    }
}
