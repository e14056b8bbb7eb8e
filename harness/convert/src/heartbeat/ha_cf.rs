//! Reads `ha.cf` [OS-3].

use super::super::model::{Logging, Member, Notes, Ring, among};
use super::stonith::Device;

/// Directives about inner workings, which are only listed [OS-3.2].
const INNER: &str = "keepalive warntime initdead deadping udpport baud apiauth conn_logd_time debug coredumps coreroot \
    realtime rtprio hopfudge hbgenmethod msgfmt compression compression_threshold traditional_compression uuidfrom \
    memreserve normalpoll log_badpack use_apphbd max_rexmit_delay syslogmsgfmt record_config_changes \
    record_pengine_inputs enable_config_writes crm_daemon_dir crmd_spawns_pengine";

/// Programs that Pacemaker starts itself.
const PARTS: [&str; 8] = ["ccm", "cib", "crmd", "lrmd", "stonithd", "attrd", "mgmtd", "pengine"];

/// The content of the file.
#[derive(Debug, Default)]
pub(super) struct HaCf {
    pub(super) ring: Ring,
    /// Whether resources are in a CIB.
    pub(super) crm: bool,
    /// Whether resources do not return to their node.
    pub(super) stays: bool,
    pub(super) pings: Vec<String>,
    pub(super) ping_groups: Vec<(String, Vec<String>)>,
    /// Whether a program moved resources when ping nodes were lost.
    pub(super) watches_pings: bool,
    pub(super) stonith: Vec<Device>,
    /// Interfaces of heartbeats, each once.
    interfaces: Vec<String>,
    /// Whether `pingd` ran.
    pingd: bool,
    uses_logd: bool,
}

/// Reads the file. Unknown directives are noted, and the rest is still read [OS-3.1].
pub(super) fn read(text: &str, notes: &mut Notes) -> HaCf {
    let mut config = HaCf::default();
    config.ring.dead_after(30_000);
    for line in text.lines() {
        let line = line.split('#').next().unwrap_or_default().trim();
        let (name, rest) = line.split_once([' ', '\t', ',']).unwrap_or((line, ""));
        if !name.is_empty() {
            config.directive(name, rest.trim(), notes);
        }
    }
    if config.uses_logd {
        if let Some(logging) = &mut config.ring.logging {
            logging.file = None;
        }
        config.ring.logging.take_if(|logging| *logging == Logging::default());
    }
    let first = config.interfaces.first();
    config.ring.network = first.map(|interface| format!("on {interface}"));
    config
}

impl HaCf {
    /// For a conversion without the file.
    pub(super) fn of(ring: Ring) -> HaCf {
        HaCf { ring, ..HaCf::default() }
    }

    fn directive(&mut self, name: &str, rest: &str, notes: &mut Notes) {
        let words = || rest.split([' ', '\t', ',']).filter(|word| !word.is_empty()).map(str::to_owned);
        if among("logfile debugfile use_logd mcast mcast6 ucast ucast6", name) {
            notes.skip("ha.cf", &format!("the value of {name}"));
        }
        match name {
            "node" => words().for_each(|node| self.node(node)),
            "cluster" => self.ring.name = words().next(),
            "deadtime" => match milliseconds(rest) {
                Some(dead) => self.ring.dead_after(dead),
                None => notes.lost(name, format!("'{rest}' is not a time")),
            },
            "bcast" | "udp" => words().for_each(|device| self.interface(device)),
            "mcast" | "mcast6" | "ucast" | "ucast6" => words().take(1).for_each(|device| self.interface(device)),
            "serial" => {
                let serial = "serial links do not exist any more";
                if !notes.all.iter().any(|(_, subject, _)| subject == name) {
                    notes.lost(name, serial);
                }
            }
            "auto_failback" => self.stays = is_no(rest),
            "nice_failback" => self.stays = is_yes(rest),
            "ping" | "ping6" => self.pings.extend(words()),
            "ping_group" => {
                let mut words = words();
                self.ping_groups.extend(words.next().map(|name| (name, words.collect())));
            }
            "respawn" => self.respawn(rest, notes),
            "crm" | "pacemaker" => self.crm = is_yes(rest) || matches!(&*rest.to_lowercase(), "respawn" | "manual"),
            "autojoin" if rest != "none" => {
                notes.lost(name, "nodes cannot join by themselves: add each to the nodelist of corosync.conf");
            }
            "autojoin" => {}
            "watchdog" => notes.lost(name, format!("use sbd with {rest} for self-fencing")),
            "stonith" => {
                notes.lost(name, "its settings are in a file of their own: write a fence device with stonith:TYPE");
            }
            "stonith_host" => match Device::read(rest) {
                Some(device) => self.stonith.push(device),
                None => notes.lost(name, "a line names no device"),
            },
            "logfacility" => {
                let logging = self.ring.logging.get_or_insert_default();
                let none = rest.eq_ignore_ascii_case("none");
                (logging.syslog, logging.facility) = (Some(!none), (!none).then(|| rest.to_lowercase()));
            }
            "logfile" | "debugfile" => self.ring.logging.get_or_insert_default().file = Some(true),
            "use_logd" => self.uses_logd = is_yes(rest),
            "hbaping" => notes.lost(name, "fibre channel is not watched: use ocf:heartbeat:storage-mon"),
            "failfast" => notes.lost(name, "make the program a resource whose monitor has on-fail=fence"),
            "env" => notes.lost(name, "put the variable into /etc/default/metronome on every node"),
            "quorum_server" => notes.lost(name, "use a quorum device, with metronome corosync-qnetd on that host"),
            _ if among(INNER, name) => notes.skip("ha.cf", name),
            _ => notes.lost(name, "unknown directive in ha.cf"),
        }
    }

    fn node(&mut self, name: String) {
        if self.ring.node(&name).is_none() {
            let id = self.ring.nodes.len() as u32 + 1;
            self.ring.nodes.push(Member { addresses: vec![name.clone()], name, id, votes: None });
        }
    }

    fn interface(&mut self, device: String) {
        if !self.interfaces.contains(&device) {
            self.interfaces.push(device);
        }
    }

    /// `respawn USER PROGRAM ARGUMENT...`
    fn respawn(&mut self, rest: &str, notes: &mut Notes) {
        let program = rest.split_whitespace().nth(1).unwrap_or_default();
        if rest.split_whitespace().count() > 2 {
            notes.skip("ha.cf", &format!("the arguments of {program}"));
        }
        match program.rsplit('/').next().unwrap_or_default() {
            "ipfail" => self.watches_pings = true,
            "pingd" => (self.watches_pings, self.pingd) = (true, true),
            "dopd" => notes.lost("respawn", "dopd: DRBD does this by its fence-peer handler"),
            part if PARTS.contains(&part) => {}
            other => notes.lost("respawn", format!("{other}: let systemd run it, or make it a resource")),
        }
    }

    /// Adds notes about settings that are converted only together with `haresources`.
    pub(super) fn note_without_resources(&self, notes: &mut Notes) {
        if !self.stonith.is_empty() {
            notes.lost("stonith_host", "add a fence resource for each device");
        }
        let hosts = self.pings.iter().chain(self.ping_groups.iter().flat_map(|(_, hosts)| hosts));
        let hosts = hosts.map(String::as_str).collect::<Vec<_>>().join(" ");
        if !hosts.is_empty() {
            notes.remark(format!("the ping nodes of ha.cf belong in host_list of ocf:pacemaker:ping: {hosts}"));
        }
        if self.stays {
            notes.skip("ha.cf", "auto_failback");
        }
    }

    /// Adds notes about settings that are not part of the ring.
    pub(super) fn note(&self, notes: &mut Notes) {
        if let [_, more @ ..] = &self.interfaces[..]
            && !more.is_empty()
        {
            let text = format!("only one link is written; add ring1_addr with the addresses on {}", more.join(", "));
            notes.lost("links", text);
        }
        if self.crm && self.pingd {
            notes.lost("respawn", "pingd: make a clone of ocf:pacemaker:ping that sets the attribute pingd");
        }
    }
}

fn is_yes(text: &str) -> bool {
    ["true", "on", "yes", "y", "1"].iter().any(|word| text.eq_ignore_ascii_case(word))
}

fn is_no(text: &str) -> bool {
    ["false", "off", "no", "n", "0"].iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Reads a time, which is in seconds unless it has a unit [OS-3.1].
fn milliseconds(text: &str) -> Option<u64> {
    let text = text.split_whitespace().next()?;
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len()));
    let factor = match unit {
        "us" => 0.001,
        "ms" => 1.0,
        "" | "s" | "sec" => 1000.0,
        "m" | "min" => 60_000.0,
        "h" | "hr" => 3_600_000.0,
        _ => return None,
    };
    // A conversion from a float saturates.
    Some((number.parse::<f64>().ok()? * factor).round() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directives_in_every_form() {
        let mut notes = Notes::default();
        let text = "\tnode\tdb1 db2,DB1 # both\nbcast eth0, eth1\nucast eth0 10.0.0.1\ndeadtime 15000ms\ncluster shop\n\
            logfacility none\nlogfile /var/log/ha\nkeeplive 2\nserial /dev/ttyS0\nserial /dev/ttyS1\nautojoin any\n\
            respawn root /opt/bin/watcher -x\ncrm Respawn\n";
        let config = read(text, &mut notes);
        let names: Vec<&str> = config.ring.nodes.iter().map(|node| &*node.name).collect();
        assert_eq!((names, config.crm, config.ring.token), (vec!["db1", "db2"], true, Some(6800)));
        assert_eq!(config.ring.logging, Some(Logging { syslog: Some(false), file: Some(true), ..Logging::default() }));
        assert_eq!((config.ring.name.as_deref(), config.ring.network.as_deref()), (Some("shop"), Some("on eth0")));
        config.note(&mut notes);
        assert_eq!(notes.subjects(), ["lost keeplive", "lost serial", "lost autojoin", "lost respawn", "lost links"]);
    }

    #[test]
    fn times_have_units() {
        let times = ["30", "500ms", "2m", "1h", "x", "5 # five"].map(milliseconds);
        assert_eq!(times, [Some(30_000), Some(500), Some(120_000), Some(3_600_000), None, Some(5000)]);
    }

    #[test]
    fn a_log_daemon_has_its_own_file() {
        let config = read("use_logd yes\nlogfile /var/log/ha\nnode a b\n", &mut Notes::default());
        assert_eq!(config.ring.logging, None);
    }
}
