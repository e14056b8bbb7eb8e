//! Accounts for the statements of keepalived that are not converted [OS-2.6]. The names are those of
//! keepalived.conf(5), release 2.2.7.

use super::super::model::{Losses, Notes, among};
use super::NodeConfig;
use super::grammar::Statement;

/// Statements at the top level that only tune keepalived, or define what counts where it is tracked.
const TOP: &str = "vrrp_track_process vrrp_track_file track_file bfd_instance instance use_pid_dir \
    linkbeat_use_polling linkbeat_interfaces child_wait_time namespace_with_ipsets garp_group";

const GLOBAL: &Losses = &[
    ("startup_script shutdown_script", "let systemd run it"),
    ("smtp_alert smtp_alert_vrrp smtp_alert_checker", "use an alert agent that sends mail"),
    ("lvs_sync_daemon", "connections do not survive a move, unless you run ipvsadm --start-daemon on the nodes"),
    ("lvs_timeouts", "set them with ipvsadm --set"),
    (
        "notify_fifo notify_fifo_script vrrp_notify_fifo vrrp_notify_fifo_script lvs_notify_fifo \
         lvs_notify_fifo_script",
        "use an alert agent",
    ),
    (
        "enable_snmp_vrrp enable_snmp_checker enable_snmp_rfc enable_snmp_rfcv2 enable_snmp_rfcv3 enable_traps \
         enable_dbus",
        "use an alert agent, or metronome metrics",
    ),
    ("vrrp_startup_delay", "addresses start as soon as the cluster has formed"),
];

const CHECK: &Losses = &[
    ("connect_ip bindto bind_if fwmark", "the check goes to the real server's own address, by the usual route"),
    ("regex", "write the expected text as receive= into ldirectord.cf"),
    ("misc_dynamic", "the script's result does not change the weight"),
    ("user", "the script runs as root"),
];

/// Accounts for the statements outside instances and virtual servers.
pub(super) fn top(configs: &[NodeConfig], notes: &mut Notes) {
    for statement in configs.iter().flat_map(|config| &config.statements) {
        match statement.name() {
            "vrrp_instance" | "vrrp_sync_group" | "virtual_server" | "virtual_server_group" => {}
            "global_defs" => block("global_defs", statement, "", GLOBAL, notes),
            "vrrp_script" => {
                let mut tracked =
                    configs.iter().flat_map(|config| &config.statements).flat_map(|one| one.entries("track_script"));
                let read = if tracked.any(|entry| entry.name() == statement.value()) { "script weight" } else { "" };
                block(&statement.words.join(" "), statement, read, &[], notes);
            }
            name @ ("static_ipaddress" | "static_routes" | "static_rules") => {
                notes.lost_once(name, "let the system's network configuration set them".to_owned());
            }
            name if among(TOP, name) => notes.skip("keepalived.conf", name),
            name => notes.lost_once(name, "has no counterpart".to_owned()),
        }
    }
}

/// Accounts for the statements in the check of a real server.
pub(super) fn check(check: &Statement, notes: &mut Notes) {
    block(check.name(), check, "url misc_path connect_port connect_timeout delay_loop", CHECK, notes);
    for (at, url) in check.block.iter().filter(|one| one.name() == "url").enumerate() {
        block(check.name(), url, "path", CHECK, notes);
        if at > 0 {
            notes.remark(format!(
                "{}: only the first url is requested, not {}",
                check.name(),
                url.setting("path").unwrap_or("/")
            ));
        }
    }
}

/// Accounts for the options of an address or a route that its agent does not have.
pub(super) fn options(entry: &Statement, notes: &mut Notes) {
    let mut words = entry.words.iter().map(String::as_str);
    while let Some(word) = words.next() {
        if among("brd broadcast dev label via gw src table to", word) {
            words.next();
        } else if word != entry.name() && word.starts_with(|c: char| c.is_alphabetic() || c == '-') {
            let value =
                among("scope peer metric proto preferred_lft track_group", word).then(|| words.next()).flatten();
            if value != Some("global") {
                notes.lost(word, format!("{}: the result does not have this option", entry.words.join(" ")));
            }
        }
    }
}

fn block(place: &str, owner: &Statement, read: &str, losses: &Losses, notes: &mut Notes) {
    for statement in owner.block.iter().filter(|statement| !among(read, statement.name())) {
        notes.unread(place, statement.name(), statement.value(), losses);
    }
}
