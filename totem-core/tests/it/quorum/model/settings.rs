//! The settings that the product is asked about. The model checks each one that it puts on its list.

use itertools::iproduct;
use std::fmt;
use totem_core::config::{Config, DeviceSettings, Host, Mode, Overlap, Voting};
use totem_core::quorum::{Options, Roster};

pub(super) const QNETD: Voting = Voting { has_leases: false };

pub(super) const WAIT: &str = "wait_for_all: 1";
pub(super) const TIE: &str = "auto_tie_breaker: 1";
pub(super) const LAST_MAN: &str = "last_man_standing: 1";
pub(super) const FFSPLIT: &str = "device.model: net, device.net.host: a, device.votes: 1";
pub(super) const LMS: &str = "device.model: net, device.net.host: a, device.net.algorithm: lms";

/// The votes of each node.
const CLUSTERS: [&[u32]; 7] = [&[1; 2], &[1; 3], &[1; 4], &[2, 1], &[1, 2, 1], &[1, 1, 0], &[2, 1, 2, 1]];

const RULES: [&str; 9] = [
    "",
    "two_node: 1",
    LAST_MAN,
    FFSPLIT,
    LMS,
    "device.model: net, device.net.host: a, device.net.algorithm: 2nodelms",
    "device.model: net, device.net.host: a, device.net.algorithm: test",
    "device.model: ping, device.ping.address: 192.0.2.1",
    "device.model: disk, device.disk.path: /dev/a",
];

const TIE_BREAKERS: [&str; 8] = [
    "",
    TIE,
    "auto_tie_breaker: 1, auto_tie_breaker_node: highest",
    "auto_tie_breaker: 1, auto_tie_breaker_node: 2",
    "auto_tie_breaker: 1, auto_tie_breaker_node: 1 2",
    "auto_tie_breaker: 1, auto_tie_breaker_node: 4 3 2 1",
    "auto_tie_breaker: 1, auto_tie_breaker_node: n1",
    "auto_tie_breaker_node: 1",
];

/// Each of these is added alone. `FEWER` and `MORE` stand for one vote less and two more than the nodes have.
const VARIATIONS: [&str; 12] = [
    "",
    "allow_downscale: 1",
    "expected_votes_tracking: 1",
    "expected_votes: FEWER",
    "expected_votes: MORE",
    "device.votes: 2",
    "device.master_wins: 1",
    "device.timeout: 4000, device.sync_timeout: 5000",
    "device.heuristics.mode: on, device.heuristics.exec_up: true",
    "device.net.tie_breaker: highest",
    "device.net.tie_breaker: 2",
    "device.net.keep_active_partition_tie_breaker: off",
];

#[derive(Clone)]
pub(super) struct Setting {
    pub(super) votes: Vec<u32>,
    /// Keys of the section `quorum` with their values, separated by commas.
    keys: String,
    pub(super) voting: Voting,
    /// Whether it has one of the [`VARIATIONS`], or a device and unequal votes.
    pub(super) is_variation: bool,
}

impl Setting {
    /// Nodes of this release, with one vote each.
    pub(super) fn new(nodes: usize, keys: &[&str]) -> Setting {
        let keys = Vec::from_iter(keys.iter().copied().filter(|it| !it.is_empty())).join(", ");
        Setting { votes: vec![1; nodes], keys, voting: Voting::CURRENT, is_variation: false }
    }

    pub(super) fn with(self, voting: Voting) -> Setting {
        Setting { voting, ..self }
    }

    pub(super) fn has_device(&self) -> bool {
        self.keys.contains("device.model")
    }

    /// The configuration of the node with this id.
    pub(super) fn config(&self, id: usize) -> Config {
        let node = |(n, votes)| {
            format!("node {{\nring0_addr: 10.0.0.{n}\nname: n{n}\nnodeid: {n}\nquorum_votes: {votes}\n}}\n")
        };
        let list: String = (1..).zip(&self.votes).map(node).collect();
        let quorum: String = self.keys.split_terminator(", ").map(entry).collect();
        let text = format!(
            "totem {{\nversion: 2\ncluster_name: c\n}}\n\
            quorum {{\nprovider: corosync_votequorum\n{quorum}}}\nnodelist {{\n{list}}}\n"
        );
        Config::read(&text, Mode::Legacy, &Host::new(format!("n{id}"), [])).unwrap()
    }

    pub(super) fn claim(&self) -> Overlap {
        self.config(1).quorum_overlap(self.voting)
    }

    /// All that a run of the model depends on.
    fn effect(&self) -> impl PartialEq + use<> {
        let config = self.config(1);
        let options = Options::at_start(&config.quorum, Roster::of(&config), 0, &mut Vec::new()).unwrap();
        let device = DeviceSettings::read(&config).unwrap();
        (self.votes.clone(), options, device.map(|device| (device, self.voting)))
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "votes {:?} with {{{}}}", self.votes, self.keys)?;
        if self.has_device() { write!(f, " and {:?}", self.voting) } else { Ok(()) }
    }
}

/// The lines for `KEY: VALUE`, in which a dot ends the name of a subsection.
fn entry(line: &str) -> String {
    match line.split_once('.').filter(|(section, _)| !section.contains(':')) {
        Some((section, rest)) => format!("{section} {{\n{}}}\n", entry(rest)),
        None => format!("{line}\n"),
    }
}

/// Every combination of the above for which the product claims a limit, without those that equal another in effect.
pub(super) fn listed() -> Vec<Setting> {
    let (mut listed, mut effects) = (Vec::new(), Vec::new());
    let all = iproduct!(VARIATIONS, CLUSTERS, ["", WAIT], RULES, TIE_BREAKERS, [Voting::CURRENT, QNETD]);
    for (variation, votes, wait, rule, tie_breaker, voting) in all {
        let sum: u32 = votes.iter().sum();
        let variation = variation.replace("FEWER", &(sum - 1).to_string()).replace("MORE", &(sum + 2).to_string());
        let plain = Setting::new(votes.len(), &[rule, tie_breaker, wait, &variation]);
        let is_variation = !variation.is_empty() || (plain.has_device() && plain.votes != votes);
        let setting = Setting { votes: votes.to_vec(), voting, is_variation, ..plain };
        if !matches!(setting.claim(), Overlap::Unbounded { .. }) && !effects.contains(&setting.effect()) {
            effects.push(setting.effect());
            listed.push(setting);
        }
    }
    listed
}
