//! Values that Corosync accepts silently, although they cannot be what the administrator meant.

use super::{Config, Parsed, Remark, heartbeat};
use crate::quorum::arbiter::silence_limit;
use crate::quorum::{Roster, TieBreaker};

const YES_OR_NO: &[&str] = &["yes", "no"];

/// Keys of `totem {}` for which any other word counts as the default.
const WORDS: &[(&str, &[&str])] = &[
    ("address_translation", YES_OR_NO),
    ("block_unlisted_ips", YES_OR_NO),
    ("broadcast", YES_OR_NO),
    ("cancel_token_hold_on_retransmit", YES_OR_NO),
    ("clear_node_high_bit", YES_OR_NO),
    ("rrp_mode", &["none", "active", "passive"]),
    ("secauth", &["on", "off"]),
];

/// The subsystems that write to the log.
const SUBSYSTEMS: &[&str] = &["CFG", "CMAP", "CPG", "KNET", "MAIN", "NODE", "QUORUM", "TOTEM", "VOTEQ"];
/// Subsystems of Corosync and related programs that log nothing here.
const SILENT: &[&str] = &[
    "AMF", "APIDEF", "CKPT", "CLM", "CMAN", "CONFDB", "EVS", "EVT", "IPC", "LCK", "MON", "MSG", "PLOAD", "QB",
    "QDEVICE", "SERV", "STATS", "SYNC", "TMR", "WD", "YKD", "pcmk",
];

/// What a key could be, if `value` is none of that.
fn allowed(config: &Config, key: &str, value: &str) -> Option<String> {
    match (key.split_once('.')?.0, key.rsplit_once('.')?.1) {
        ("totem", "mcastaddr") => value.parse::<std::net::IpAddr>().is_err().then(|| "a multicast address".to_owned()),
        ("totem", name) => {
            let (_, words) = WORDS.iter().find(|(known, _)| *known == name)?;
            (!words.contains(&value)).then(|| words.join(" or "))
        }
        ("quorum", "auto_tie_breaker_node") => {
            let known = match TieBreaker::parse(value) {
                Some(TieBreaker::List(ids)) => {
                    config.implicit_nodes || ids.iter().any(|id| config.node(id.0).is_some())
                }
                other => other.is_some(),
            };
            (!known).then(|| "lowest, highest, or a space-separated list of configured node ids".to_owned())
        }
        _ => None,
    }
}

impl Parsed {
    /// Values that mean nothing.
    pub(super) fn mistyped(&self, config: &Config) -> Vec<Remark> {
        let mut remarks = Vec::new();
        let mut told = None;
        for (key, &line) in &self.lines {
            let Some(value) = self.map.get_str(key) else { continue };
            if let Some(allowed) = allowed(config, key, value) {
                remarks.push(Remark::Value { key: key.clone(), line, value: value.to_owned(), allowed });
            }
            let subsystem = key.strip_prefix("logging.logger_subsys.").and_then(|rest| rest.split('.').next());
            let unknown = subsystem.filter(|name| !SUBSYSTEMS.contains(name) && !SILENT.contains(name));
            if let Some(name) = unknown.filter(|name| told.replace(*name) != Some(*name)) {
                let key = "logging.logger_subsys.subsys".to_owned();
                remarks.push(Remark::Value { key, line, value: name.to_owned(), allowed: SUBSYSTEMS.join(" or ") });
            }
        }
        remarks
    }

    /// The `expected_votes` of a smaller cluster, which was left in the file when it grew.
    pub(super) fn unsafe_votes(&self, config: &Config) -> Option<Remark> {
        let quorum = &config.quorum;
        let roster = Roster::of(config).filter(|_| quorum.provider.is_some())?;
        let votes = roster.votes.saturating_add(quorum.device.as_ref().and_then(|it| it.votes).unwrap_or(0));
        let (key, why) = ("quorum.expected_votes", format!("there are {votes} votes. Remove expected_votes"));
        let line = self.lines.get(key).copied().unwrap_or(0);
        let is_too_low = quorum.expected_votes > 0 && quorum.expected_votes / 2 < votes / 2;
        is_too_low.then(|| Remark::Unsafe { key: key.to_owned(), line, why })
    }

    /// A new ring that stops waiting for the arbiter before that has given up on a lost node [QG-4.11].
    pub(super) fn short_sync_timeout(&self, config: &Config) -> Option<Remark> {
        let device = config.quorum.device.as_ref().filter(|device| device.model == "net")?;
        let needed = Some(silence_limit(heartbeat(device.timeout))).filter(|needed| *needed > device.sync_timeout)?;
        let keys = ["quorum.device.sync_timeout", "quorum.device.timeout"];
        let (key, &line) = keys.into_iter().find_map(|key| self.lines.get_key_value(key))?;
        let why = format!(
            "the nodes that survive a crash can lose quorum before the arbiter gives them its vote. Set sync_timeout \
            above {}",
            needed.as_millis()
        );
        Some(Remark::Mismatch { key: key.clone(), line, why })
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Accounts, Config, Host, Mode, parse};

    fn remarks(nodes: u32, totem: &str, quorum: &str, logging: &str) -> Vec<String> {
        let node = |n| format!("node {{\nnodeid: {n}\nname: n{n}\nring0_addr: fe80::{n}%eth0\n}}\n");
        let nodes: String = (1..=nodes).map(node).collect();
        let text = format!(
            "totem {{\nversion: 2\n{totem}\n\
             }}\nquorum {{\nprovider: corosync_votequorum\n\
             {quorum}\n}}\nlogging {{\n{logging}\n\
             }}\nnodelist {{\n{nodes}}}\n"
        );
        let parsed = parse(&text, Mode::Legacy, &Accounts::default()).unwrap();
        let config = Config::resolve(parsed.clone(), Mode::Legacy, &Host::new("n1", [])).unwrap();
        parsed.remarks_in(&config).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_ring_must_wait_for_the_arbiter_as_long_as_that_waits_for_a_lost_node() {
        let with = |keys| remarks(2, "", &format!("device {{\nmodel: net\n{keys}\nnet {{\nhost: a\n}}\n}}"), "");
        for (keys, needed) in [("timeout: 90000", "above 108000"), ("sync_timeout: 5000", "above 12000")] {
            std::assert_matches!(&with(keys)[..], [told] if told.ends_with(needed), "{:?}", with(keys));
        }
        assert_eq!([with(""), with("timeout: 90000\nsync_timeout: 120000")].concat(), [""; 0]);
    }

    #[test]
    fn what_cannot_be_meant_is_named_once() {
        for (told, word) in [
            (remarks(2, "secauth: yes", "", ""), "'yes' is not valid for totem.secauth"),
            (remarks(2, "block_unlisted_ips: maybe", "", ""), "yes or no"),
            (remarks(2, "keyfile: /key", "", ""), "nothing is encrypted"),
            (remarks(2, "interface {\nlink_priority: 2\n}", "", ""), "knet_link_priority"),
            (remarks(2, "interface {\nlinknumber: 1\nknet_link_priority: 2\n}", "", ""), "no address"),
            (remarks(2, "", "auto_tie_breaker_node: lowst", ""), "lowst"),
            (remarks(2, "", "auto_tie_breaker_node: 7", ""), "'7'"),
            (remarks(2, "", "device {\nvotes: 1\n}", ""), "no model"),
            (remarks(2, "", "", "to_logfile: yes"), "no logfile"),
            (remarks(2, "", "", "logger_subsys {\nsubsys: QURUM\ndebug: on\nto_syslog: no\n}"), "QURUM"),
            (remarks(3, "", "two_node: 1", ""), "quorum.two_node has no effect"),
            (remarks(4, "", "expected_votes: 3", ""), "DANGER: with quorum.expected_votes"),
        ] {
            assert!(told.len() == 1 && told[0].contains(word), "{word}: {told:?}");
        }
        assert_eq!(remarks(2, "secauth: on", "two_node: 1", "logger_subsys {\nsubsys: AMF\ndebug: off\n}"), [""; 0]);
        assert_eq!(remarks(3, "", "expected_votes: 2", ""), [""; 0], "two of three are a majority all the same");
    }
}
