//! All keys of `corosync.conf`. Keys that do not exist, or have no effect here, are reported.

use std::fmt;

use std::collections::BTreeSet;

use super::{Cmap, Config, Parsed, Transport, Value};
use crate::quorum::Roster;

/// A remark about a key for the administrator. The key is stored nevertheless, as in Corosync.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remark {
    /// There is no such key or section.
    Unknown {
        /// The key's path, such as `totem.tokn`.
        key: String,
        /// The first line that uses the key.
        line: u32,
        /// A known one with nearly the same spelling.
        nearest: Option<&'static str>,
    },
    /// The setting has no effect here.
    Idle {
        /// The key's path.
        key: String,
        /// The key's line.
        line: u32,
        /// Why, or what to do instead.
        why: &'static str,
    },
    /// The value is invalid, so the default applies.
    Value {
        /// The key's path.
        key: String,
        /// The key's line.
        line: u32,
        /// The value.
        value: String,
        /// The allowed values.
        allowed: String,
    },
    /// The setting lets two parts of a split cluster both have quorum.
    Unsafe {
        /// The key's path.
        key: String,
        /// The key's line.
        line: u32,
        /// Why, and what to do.
        why: String,
    },
    /// The setting does not fit another one, which can cause an outage.
    #[non_exhaustive]
    Mismatch {
        /// The key's path.
        key: String,
        /// The key's line.
        line: u32,
        /// What can happen, and what to do.
        why: String,
    },
}

impl Remark {
    /// The path of the key, or of the section that is unknown.
    pub fn key(&self) -> &str {
        let (Remark::Unknown { key, .. }
        | Remark::Idle { key, .. }
        | Remark::Value { key, .. }
        | Remark::Unsafe { key, .. }
        | Remark::Mismatch { key, .. }) = self;
        key
    }

    /// The line of the file that the remark is about.
    pub fn line(&self) -> u32 {
        let (Remark::Unknown { line, .. }
        | Remark::Idle { line, .. }
        | Remark::Value { line, .. }
        | Remark::Unsafe { line, .. }
        | Remark::Mismatch { line, .. }) = self;
        *line
    }
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Remark::Unknown { key, line, nearest: Some(nearest) } => {
                write!(f, "line {line}: {key} is unknown and has no effect. Did you mean '{nearest}'?")
            }
            Remark::Unknown { key, line, nearest: None } => {
                write!(f, "line {line}: {key} is unknown and has no effect")
            }
            Remark::Idle { key, line, why } => write!(f, "line {line}: {key} has no effect: {why}"),
            Remark::Value { key, line, value, allowed } => {
                write!(f, "line {line}: '{value}' is not valid for {key} and has no effect. It can be {allowed}")
            }
            Remark::Unsafe { key, line, why } => {
                write!(f, "line {line}: DANGER: with {key}, both sides of a network split can have quorum: {why}")
            }
            Remark::Mismatch { key, line, why } => write!(f, "line {line}: with this {key}, {why}"),
        }
    }
}

/// A key without effect: its name, the values that need no remark, and why it has no effect.
type IdleKey = (&'static str, &'static [&'static str], &'static str);

/// One section: its path, where `*` stands for any one name, and its keys.
struct Section {
    path: &'static str,
    /// Keys that have an effect, or that a [`super::Warning`] is about.
    keys: &'static [&'static str],
    idle: &'static [IdleKey],
}

const OFF: &[&str] = &["off", "no", "none", "0", ""];

const MONITORING: &str =
    "nothing watches this value; use a resource such as ocf:pacemaker:SysInfo or ocf:pacemaker:HealthCPU";
const NO_DEVICE: &str = "no network device is created; use a tunnel such as WireGuard";

const LINK_KEYS: &[&str] = &[
    "bindnetaddr",
    "broadcast",
    "knet_link_priority",
    "knet_ping_interval",
    "knet_ping_precision",
    "knet_ping_timeout",
    "knet_pong_count",
    "knet_transport",
    "linknumber",
    "mcastaddr",
    "mcastport",
    "ringnumber",
    "ttl",
];

const LOG_KEYS: &[&str] = &[
    "debug",
    "logfile",
    "logfile_priority",
    "name",
    "subsys",
    "syslog_facility",
    "syslog_level",
    "syslog_priority",
    "tags",
    "to_file",
    "to_logfile",
    "to_stderr",
    "to_syslog",
];

/// The known sections with their keys.
const SECTIONS: &[Section] = &[
    Section {
        path: "totem",
        keys: &[
            "accelerated_window",
            "block_unlisted_ips",
            "address_translation",
            "cancel_token_hold_on_retransmit",
            "clear_node_high_bit",
            "cluster_name",
            "config_version",
            "consensus",
            "crypto_accept",
            "crypto_cipher",
            "crypto_hash",
            "crypto_model",
            "crypto_type",
            "fail_recv_const",
            "hold",
            "ip_dscp",
            "ip_version",
            "join",
            "key",
            "keyfile",
            "knet_compression_model",
            "knet_mtu",
            "knet_pmtud_interval",
            "link_mode",
            "max_messages",
            "merge",
            "miss_count_const",
            "netmtu",
            "nodeid",
            "rrp_autorecovery_check_timeout",
            "rrp_mode",
            "rrp_problem_count_mcast_threshold",
            "rrp_problem_count_threshold",
            "rrp_problem_count_timeout",
            "rrp_token_expired_timeout",
            "secauth",
            "send_join",
            "seqno_unchanged_const",
            "thread",
            "threads",
            "token",
            "token_coefficient",
            "token_retransmit",
            "token_retransmits_before_loss_const",
            "token_warning",
            "transport",
            "version",
            "vsftype",
            "window_size",
        ],
        idle: &[
            ("downcheck", &[], "an interface that comes back is used at once"),
            ("heartbeat_failures_allowed", OFF, "the token timeout detects lost nodes"),
            ("knet_compression_level", OFF, "messages are not compressed"),
            ("knet_compression_threshold", OFF, "messages are not compressed"),
            ("max_network_delay", &[], "it belongs to heartbeat_failures_allowed, which is also ignored"),
        ],
    },
    Section { path: "totem.interface", keys: LINK_KEYS, idle: &[] },
    Section { path: "totem.interface.*", keys: LINK_KEYS, idle: &[] },
    Section { path: "totem.interface.*.member", keys: &["*"], idle: &[] },
    Section { path: "nodelist", keys: &[], idle: &[] },
    Section {
        path: "nodelist.node.*",
        keys: &[
            "name",
            "nodeid",
            "quorum_votes",
            "ring0_addr",
            "ring1_addr",
            "ring2_addr",
            "ring3_addr",
            "ring4_addr",
            "ring5_addr",
            "ring6_addr",
            "ring7_addr",
        ],
        idle: &[],
    },
    Section {
        path: "quorum",
        keys: &[
            "allow_downscale",
            "auto_tie_breaker",
            "auto_tie_breaker_node",
            "expected_votes",
            "expected_votes_tracking",
            "last_man_standing",
            "last_man_standing_window",
            "leaving_timeout",
            "provider",
            "two_node",
            "votes",
            "wait_for_all",
        ],
        idle: &[],
    },
    Section { path: "quorum.device", keys: &["master_wins", "model", "sync_timeout", "timeout", "votes"], idle: &[] },
    Section {
        path: "quorum.device.net",
        keys: &[
            "algorithm",
            "connect_timeout",
            "force_ip_version",
            "host",
            "keep_active_partition_tie_breaker",
            "port",
            "tie_breaker",
            "tls",
        ],
        idle: &[],
    },
    Section {
        path: "quorum.device.heuristics",
        keys: &["exec_*", "interval", "mode", "sync_timeout", "timeout"],
        idle: &[],
    },
    Section { path: "quorum.device.ping", keys: &["address", "interval", "rule", "timeout"], idle: &[] },
    Section { path: "quorum.device.disk", keys: &["interval", "path", "patience"], idle: &[] },
    Section {
        path: "logging",
        keys: &[
            "debug",
            "logfile",
            "logfile_priority",
            "syslog_facility",
            "syslog_level",
            "syslog_priority",
            "timestamp",
            "to_file",
            "to_logfile",
            "to_stderr",
            "to_syslog",
        ],
        idle: &[
            ("blackbox", OFF, "there is no blackbox, only the log"),
            ("fileline", OFF, "log lines do not include source code locations"),
            ("function_name", OFF, "log lines do not include source code locations"),
        ],
    },
    Section { path: "logging.logger_subsys", keys: LOG_KEYS, idle: &[] },
    Section { path: "logging.logger_subsys.*", keys: LOG_KEYS, idle: &[] },
    Section { path: "logging.logging_daemon", keys: LOG_KEYS, idle: &[] },
    Section { path: "logging.logging_daemon.*", keys: LOG_KEYS, idle: &[] },
    Section { path: "logging.logging_daemon.*.*", keys: LOG_KEYS, idle: &[] },
    Section { path: "uidgid", keys: &["gid", "uid"], idle: &[] },
    Section { path: "uidgid.config.*", keys: &["*"], idle: &[] },
    Section {
        path: "system",
        keys: &["priority", "sched_rr"],
        idle: &[
            ("allow_knet_handle_fallback", OFF, "links need no privileges, so there is no fallback"),
            ("move_to_root_cgroup", &["no", "auto"], "the node stays in the control group that it is started in"),
            ("qb_ipc_type", &["native"], "tools reach the node by its control socket"),
            ("state_dir", &[], "a whole node uses --state-dir; this key applies only to `metronome corosync`"),
        ],
    },
    Section { path: "qb", keys: &[], idle: &[("ipc_type", &["native"], "tools reach the node by its control socket")] },
    Section { path: "resources", keys: &["watchdog_device", "watchdog_timeout"], idle: &[] },
    Section {
        path: "resources.system.*",
        keys: &[],
        idle: &[
            ("current", &[], MONITORING),
            ("max", &[], MONITORING),
            ("poll_period", &[], MONITORING),
            ("recovery", &[], MONITORING),
        ],
    },
    Section {
        path: "resources.process.*",
        keys: &[],
        idle: &[
            ("current", &[], MONITORING),
            ("max", &[], MONITORING),
            ("poll_period", &[], MONITORING),
            ("recovery", &[], MONITORING),
        ],
    },
    Section {
        path: "nozzle",
        keys: &[],
        idle: &[
            ("ipaddr", &[], NO_DEVICE),
            ("ipprefix", &[], NO_DEVICE),
            ("macaddr", &[], NO_DEVICE),
            ("name", &[], NO_DEVICE),
        ],
    },
];

/// Sections of older releases and of other programs, which may have any keys.
const FREE: &[&str] = &["aisexce", "aisexec", "amf", "corosync", "event", "pload", "service"];

/// Keys outside of every section.
const OUTSIDE: &[&str] = &["compatibility"];

fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(begin) => name.len() > begin.len() && name.starts_with(begin),
        None => pattern == name,
    }
}

/// The rest of a path after a pattern; `None` if the path does not begin with it.
fn below<'a>(pattern: &str, path: &'a [&'a str]) -> Option<&'a [&'a str]> {
    let parts = pattern.split('.').count();
    let fits = parts < path.len() && pattern.split('.').zip(path).all(|(pattern, name)| matches(pattern, name));
    fits.then(|| &path[parts..])
}

/// Whether a key is known.
enum Known {
    Yes,
    Idle(&'static [&'static str], &'static str),
    /// It is unknown: how many parts of its path include the first unknown one, and the names that could be there.
    No(usize, Vec<&'static str>),
}

fn look_up(path: &[&str]) -> Known {
    if FREE.contains(&path[0]) || path.len() == 1 && OUTSIDE.contains(&path[0]) {
        return Known::Yes;
    }
    // The innermost matching section counts.
    let found = SECTIONS.iter().filter_map(|section| Some((section, below(section.path, path)?)));
    let Some((section, rest)) = found.min_by_key(|(_, rest)| rest.len()) else {
        let mut names: Vec<&'static str> =
            SECTIONS.iter().map(|section| section.path).filter(|p| !p.contains('.')).collect();
        names.extend(if path.len() == 1 { OUTSIDE } else { FREE });
        return Known::No(1, names);
    };
    let depth = path.len() - rest.len();
    match rest {
        [key] if section.keys.iter().any(|known| matches(known, key)) => return Known::Yes,
        [key] => {
            if let Some((_, harmless, why)) = section.idle.iter().find(|(known, ..)| known == key) {
                return Known::Idle(harmless, why);
            }
        }
        _ => {}
    }
    let inner = SECTIONS.iter().filter_map(|other| other.path.strip_prefix(section.path)?.strip_prefix('.'));
    let inner = inner.filter_map(|rest| rest.split('.').next()).filter(|name| *name != "*");
    let keys = section.keys.iter().copied().chain(section.idle.iter().map(|(key, ..)| *key));
    let names: Vec<&'static str> = if rest.len() == 1 { keys.chain(inner).collect() } else { inner.collect() };
    Known::No(depth + 1, names)
}

/// The name with the most similar spelling. It may differ by one or two letters in a short word, and by some more in a
/// long one.
fn nearest(word: &str, names: &[&'static str]) -> Option<&'static str> {
    let distance = |name: &&'static str| (strsim::damerau_levenshtein(&word.to_lowercase(), name), *name);
    let (slips, name) = names.iter().filter(|name| !name.contains('*')).map(distance).min()?;
    let with_prefix = || names.iter().copied().find(|name| name.strip_prefix("knet_") == Some(word));
    (slips <= (word.len() / 4).clamp(1, 4)).then_some(name).or_else(with_prefix)
}

/// The reason why a key has no effect in this configuration, if it has none.
fn idle_in(config: &Config, key: &str) -> Option<&'static str> {
    let name = key.rsplit('.').next().unwrap_or_default();
    let plain = config.totem.transport != Transport::Knet && !config.totem.is_protected() && config.links.len() < 2;
    let link = key.strip_prefix("totem.interface.").and_then(|rest| rest.split('.').next()?.parse::<u8>().ok());
    let has_logfile = || config.map.prefixed("logging.").any(|(key, _)| key.ends_with(".logfile"));
    match key.split_once('.')?.0 {
        "totem" if matches!(name, "mcastaddr" | "broadcast") && config.totem.transport != Transport::Udp => {
            Some("only transport udp uses multicast")
        }
        "totem" if plain && (name.starts_with("knet_") || name == "link_mode") => {
            Some("only transport knet supports this setting")
        }
        "quorum" if config.quorum.provider.is_none() => {
            Some("without `provider: corosync_votequorum` no votes are counted")
        }
        "totem" if link.is_some_and(|number| config.links.iter().all(|link| link.number != number)) => {
            Some("this node has no address on a link with that number")
        }
        "totem" if matches!(name, "key" | "keyfile") && !config.totem.is_protected() => {
            Some("nothing is encrypted without crypto_cipher and crypto_hash")
        }
        "quorum" if key.starts_with("quorum.device.") && config.quorum.device.is_none() => {
            Some("device {} names no model")
        }
        "quorum"
            if key == "quorum.two_node"
                && Roster::of(config).map_or(config.quorum.expected_votes, |it| it.nodes) > 2 =>
        {
            Some("the cluster has more than two nodes. Remove it")
        }
        "quorum" if key == "quorum.votes" && !config.implicit_nodes => Some("the node list's quorum_votes is used"),
        "logging" if matches!(key, "logging.to_logfile" | "logging.to_file") && !has_logfile() => {
            Some("no logfile is named")
        }
        "system" if name == "priority" && config.map.get_str("system.sched_rr") != Some("no") => {
            Some("it applies only with sched_rr: no")
        }
        _ => None,
    }
}

impl Parsed {
    /// Like [`Parsed::remarks`], with keys that have no effect because of other settings, mistyped values, and votes
    /// that are not safe. `config` was made from this text.
    pub fn remarks_in(&self, config: &Config) -> Vec<Remark> {
        let mut remarks = self.remarks();
        for (key, &line) in self.lines.iter().filter(|(key, _)| self.map.get(key).is_some()) {
            let told = remarks.iter().any(|remark| remark.key() == key);
            if let Some(why) = idle_in(config, key).filter(|_| !told && !OFF.contains(&shown(&self.map, key).as_str()))
            {
                remarks.push(Remark::Idle { key: key.clone(), line, why });
            }
        }
        remarks.extend(self.mistyped(config));
        remarks.extend(self.unsafe_votes(config));
        remarks.extend(self.short_sync_timeout(config));
        remarks.sort_by_key(Remark::line);
        remarks
    }

    /// Unknown keys and keys without effect, in the order of their lines, each once. Unknown sections are not reported
    /// unless their name is similar to a known one, because they may belong to other programs.
    pub fn remarks(&self) -> Vec<Remark> {
        let mut lines: Vec<(u32, &str)> = self.lines.iter().map(|(key, line)| (*line, key.as_str())).collect();
        lines.sort();
        let mut told = BTreeSet::new();
        let mut remarks = Vec::new();
        for (line, key) in lines {
            let path: Vec<&str> = key.split('.').collect();
            match look_up(&path) {
                Known::Yes => {}
                Known::Idle(harmless, why) => {
                    if !harmless.contains(&shown(&self.map, key).as_str()) {
                        remarks.push(Remark::Idle { key: key.to_owned(), line, why });
                    }
                }
                Known::No(depth, names) => {
                    let nearest = nearest(path[depth - 1], &names);
                    let key = path[..depth].join(".");
                    if (depth > 1 || nearest.is_some()) && told.insert(key.clone()) {
                        remarks.push(Remark::Unknown { key, line, nearest });
                    }
                }
            }
        }
        remarks
    }
}

fn shown(map: &Cmap, key: &str) -> String {
    map.get(key).map(Value::to_string).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use crate::config::{Accounts, Config, Host, Mode, parse};

    fn remarks(text: &str) -> Vec<String> {
        let parsed = parse(text, Mode::Legacy, &Accounts::default()).unwrap();
        parsed.remarks().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn slips_are_told_with_the_key_that_was_meant() {
        let cases = [
            ("totem {\ntokne: 10000\n}\n", "line 2: totem.tokne is unknown and has no effect. Did you mean 'token'?"),
            ("totem {\nmcastport: 5405\n}\n", "line 2: totem.mcastport is unknown and has no effect"),
            (
                "quorum {\nTwo_Node: 1\n}\n",
                "line 2: quorum.Two_Node is unknown and has no effect. Did you mean 'two_node'?",
            ),
            (
                "totem {\ninterface {\nmcastprt: 5405\n}\n}\n",
                "line 3: totem.interface.mcastprt is unknown and has no effect. Did you mean 'mcastport'?",
            ),
            (
                "quorum {\ndevice {\nnet {\nhots: a\n}\n}\n}\n",
                "line 4: quorum.device.net.hots is unknown and has no effect. Did you mean 'host'?",
            ),
            (
                "nodelist {\nnodes {\nnodeid: 1\nname: a\n}\n}\n",
                "line 3: nodelist.nodes is unknown and has no effect. Did you mean 'node'?",
            ),
            ("totm {\nversion: 2\ntoken: 1\n}\n", "line 2: totm is unknown and has no effect. Did you mean 'totem'?"),
            (
                "logging {\nlogger_subsys {\nsubsys: CPG\ndebgu: on\n}\n}\n",
                "line 4: logging.logger_subsys.CPG.debgu is unknown and has no effect. Did you mean 'debug'?",
            ),
        ];
        for (text, expected) in cases {
            assert_eq!(remarks(text), [expected], "{text}");
        }
    }

    #[test]
    fn what_has_no_effect_is_told_unless_it_asks_for_nothing() {
        let text = "logging {\nfileline: off\nblackbox: off\n\
            function_name: on\n}\nsystem {\n\
            qb_ipc_type: native\nmove_to_root_cgroup: yes\n\
            }\n";
        let all = remarks(text);
        assert_eq!(all.len(), 2, "{all:?}");
        assert!(all[0].starts_with("line 4: logging.function_name has no effect: "));
        assert!(all[1].starts_with("line 8: system.move_to_root_cgroup has no effect: "));
    }

    #[test]
    fn what_the_rest_of_the_file_leaves_without_effect_is_told_too() {
        let nodes = "nodelist {\nnode {\nnodeid: 1\nname: a\nring0_addr: 10.0.0.1\n}\n}\n";
        let cases = [
            ("totem {\nversion: 2\ntransport: udpu\nknet_mtu: 1400\n}\n", "line 4: totem.knet_mtu has no effect: "),
            (
                "totem {\nversion: 2\ninterface {\nmcastaddr: 239.1.1.1\n}\n}\n",
                "line 4: totem.interface.0.mcastaddr has no effect: ",
            ),
            (
                "totem {\nversion: 2\n}\nquorum {\nexpected_votes: 2\n}\n",
                "line 5: quorum.expected_votes has no effect: ",
            ),
        ];
        for (text, expected) in cases {
            let parsed = parse(&format!("{text}{nodes}"), Mode::Legacy, &Accounts::default()).unwrap();
            let config = Config::resolve(parsed.clone(), Mode::Legacy, &Host::new("a", [])).unwrap();
            let told: Vec<String> = parsed.remarks_in(&config).iter().map(ToString::to_string).collect();
            assert!(told.len() == 1 && told[0].starts_with(expected), "{told:?}");
        }
    }

    #[test]
    fn the_manual_has_a_line_for_every_key() {
        let manual = include_str!("../../../docs/corosync-conf.md");
        for section in super::SECTIONS {
            let keys = section.keys.iter().copied().chain(section.idle.iter().map(|(key, ..)| *key));
            for key in keys.filter(|key| *key != "*") {
                assert!(manual.contains(&format!("`{key}`")), "{}.{key}", section.path);
            }
        }
    }

    #[test]
    fn other_programs_and_older_releases_keep_their_keys() {
        let text = "compatibility: whitetank\nservice {\nname: pacemaker\nuse_mgmtd: yes\n}\nmonitoring {\nurl: x\n}\n\
                    totem {\nthreads: 0\ninterface {\nringnumber: 0\nmember {\nmemberaddr: 10.0.0.1\n}\n}\n}\n\
                    quorum {\ndevice {\nheuristics {\nexec_ping: true\n}\n}\n}\nuidgid {\nuid: 0\n}\n\
                    logging {\nlogger_subsys {\nsubsys: AMF\ntags: enter|leave\n}\n}\n";
        assert_eq!(remarks(text), [""; 0]);
    }
}
