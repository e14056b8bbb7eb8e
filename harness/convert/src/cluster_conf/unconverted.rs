//! Accounts for everything in `cluster.conf` that is not converted [OS-2.6].

use cib_core::xml::{Document, XmlNode};

use super::super::agents::parse_bool;
use super::super::model::{Losses, Notes, among};

/// Elements, and those of their attributes that are converted or have a note of their own. `name` and `ref` always are.
const READ: &[(&str, &str)] = &[
    ("clusternode", "nodeid votes"),
    ("cman", "port two_node"),
    ("totem", "token rrp_mode"),
    ("logging", "to_syslog syslog_facility to_logfile debug"),
    ("fence_daemon", "post_fail_delay"),
    ("failoverdomain", "restricted ordered nofailback"),
    ("failoverdomainnode", "priority"),
    ("service vm", "domain autostart recovery max_restarts restart_expire_time exclusive depend depend_mode"),
    ("vm", "path xmlfile hypervisor hypervisor_uri"),
    ("action", "interval timeout"),
    ("ip", "address prefer_interface"),
    ("fs clusterfs netfs", "device mountpoint fstype options force_fsck fsid"),
    ("netfs", "host export"),
    ("bind-mount", "source mountpoint"),
    ("lvm", "vg_name lv_name"),
    ("script", "file"),
    ("drbd", "resource"),
    ("nfsexport nfsclient nfsserver", "path fsid target options nfspath"),
    ("apache", "server_root config_file httpd httpd_options"),
    ("mysql", "config_file mysqld_options"),
    ("postgres-8", "config_file postmaster_user postmaster_options"),
    ("named", "config_file named_options"),
];

/// Elements whose attributes all go to their agent.
const PASSED_ON: &str = "fencedevice device SAPInstance SAPDatabase";

const LOSSES: &Losses = &[
    ("disabled", "rgmanager was switched off, but the new cluster starts the services"),
    ("central_processing", "event scripts do not run: write constraints or an alert agent"),
    ("clean_start", "nodes that are missing at the start are fenced, unless you set startup-fencing=false"),
    ("__independent_subtree", "its failure also restarts the members after it in the group"),
    ("no_unmount", "the file system is unmounted when the service stops"),
    ("__max_restarts __restart_expire_time", "set migration-threshold and failure-timeout on the resource"),
    ("migration_mapping migration_uri", "set migration_network_suffix or migrateuri of VirtualDomain"),
    ("status_program", "set monitor_scripts of VirtualDomain"),
    ("snapshot", "set snapshot of VirtualDomain"),
    ("config_file smbd_options nmbd_options workgroup", "set it in the service's own configuration or unit"),
];

pub(super) fn note(doc: &Document, notes: &mut Notes) {
    for element in std::iter::once(doc.root()).chain(doc.descendants(doc.root())) {
        let tag = doc.name(element);
        if among(PASSED_ON, tag) {
            continue;
        }
        let place = place(doc, element);
        let is_read = |name: &str| {
            among("name ref self_fence", name)
                || (name == "__independent_subtree" && matches!(doc.attr(element, name), Some("0" | "2")))
                || READ.iter().any(|(tags, names)| among(tags, tag) && among(names, name))
        };
        for (name, value) in doc.attrs(element).filter(|(name, value)| !is_read(name) && !value.is_empty()) {
            notes.unread(&place, name, value, LOSSES);
        }
        if tag == "ip"
            && doc.attr(element, "address").is_some()
            && doc.attr(element, "monitor_link").is_none_or(parse_bool)
        {
            notes.remark(
                "monitor_link: an address does not move when its link fails. Watch links that the ring does \
                not use with ocf:heartbeat:ethmonitor",
            );
        }
    }
    unused(doc, notes);
}

/// Lists the definitions that nothing refers to.
fn unused(doc: &Document, notes: &mut Notes) {
    let reference = |element| doc.attr(element, if doc.name(element) == "device" { "name" } else { "ref" });
    let used: Vec<&str> =
        doc.descendants(doc.root()).filter_map(|element| reference(element).or(doc.attr(element, "domain"))).collect();
    let sections =
        doc.descendants(doc.root()).filter(|one| among("resources fencedevices failoverdomains", doc.name(*one)));
    for definition in sections.flat_map(|section| doc.children(section)) {
        if key(doc, definition).is_none_or(|key| !used.iter().any(|other| other.eq_ignore_ascii_case(key))) {
            notes.skip("cluster.conf, where nothing used them", &place(doc, definition));
        }
    }
}

fn key(doc: &Document, element: XmlNode) -> Option<&str> {
    ["address", "name", "ref"].into_iter().find_map(|name| doc.attr(element, name))
}

fn place(doc: &Document, element: XmlNode) -> String {
    let tag = doc.name(element);
    key(doc, element).map_or_else(|| tag.to_owned(), |key| format!("{tag} {key}"))
}
