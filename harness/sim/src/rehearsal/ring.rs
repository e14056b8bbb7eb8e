//! Reads what the simulator needs of a `corosync.conf`. Addresses and keys are not among that.

use crate::BuildError;
use crate::scenario::Script;
use totem_core::config::{Accounts, Cmap, Mode, parse};

const TOTEM_KEYS: [&str; 6] =
    ["token", "token_coefficient", "token_retransmits_before_loss_const", "consensus", "join", "link_mode"];
const LINK_KEYS: [&str; 4] = ["knet_link_priority", "knet_ping_interval", "knet_ping_timeout", "knet_pong_count"];
const QUORUM_KEYS: [&str; 14] = [
    "expected_votes",
    "two_node",
    "wait_for_all",
    "last_man_standing",
    "last_man_standing_window",
    "auto_tie_breaker",
    "auto_tie_breaker_node",
    "allow_downscale",
    "device.model",
    "device.votes",
    "device.timeout",
    "device.sync_timeout",
    "device.net.algorithm",
    "device.net.tie_breaker",
];
/// The beginnings of other keys of that section, on which it depends whether a watchdog counts.
const UNSIMULATED_QUORUM_KEYS: [&str; 5] =
    ["expected_votes_tracking", "device.master_wins", "device.heuristics.", "device.ping.", "device.disk."];

/// A cluster node.
#[derive(Clone)]
pub(super) struct Member {
    pub(super) name: String,
    /// Its real id. The simulator numbers the members in the order of these.
    pub(super) id: Option<u32>,
    votes: Option<u32>,
}

impl Member {
    pub(super) fn new(name: &str, id: Option<u32>) -> Self {
        Member { name: name.to_owned(), id, votes: None }
    }
}

/// The keys of a `corosync.conf`.
#[derive(Default)]
pub(super) struct Ring(Cmap);

/// Whether two versions of a `corosync.conf` agree in all that a rehearsal depends on.
pub fn is_same_ring(first: &str, second: &str) -> bool {
    let read = |text| {
        let ring = Ring::read(text).ok()?;
        let mut members = ring.members();
        members.sort_by_key(|member| member.id);
        let ids = Vec::from_iter(members.iter().map(|member| member.id));
        Some((ring.script(&members).write(), ids, ring.unsimulated_quorum(), ring.links()))
    };
    read(first) == read(second)
}

impl Ring {
    pub(super) fn read(text: &str) -> Result<Ring, BuildError> {
        let parsed = parse(text.trim_start_matches('\u{feff}'), Mode::Legacy, &Accounts::default());
        let map = parsed.map_err(|error| BuildError::Corosync(error.to_string()))?.map;
        if map.prefixed("totem.").next().is_none() {
            return Err(BuildError::Corosync("it has no section 'totem'".to_owned()));
        }
        Ok(Ring(map))
    }

    pub(super) fn get(&self, key: &str) -> Option<String> {
        self.0.get(key).map(ToString::to_string)
    }

    fn section<'a>(&'a self, name: String, keys: &'a [&str]) -> impl Iterator<Item = (String, String)> {
        keys.iter().filter_map(move |&key| Some((key.to_owned(), self.get(&format!("{name}.{key}"))?)))
    }

    pub(super) fn members(&self) -> Vec<Member> {
        let member = |at: usize| {
            let get = |key: &str| self.get(&format!("nodelist.node.{at}.{key}"));
            let number = |key| get(key)?.parse().ok();
            Some(Member {
                name: get("name").or(get("ring0_addr"))?,
                id: number("nodeid"),
                votes: number("quorum_votes"),
            })
        };
        (0..).map_while(member).collect()
    }

    /// The numbers of the links.
    pub(super) fn links(&self) -> Vec<u8> {
        let keys = |link| [format!("nodelist.node.0.ring{link}_addr"), format!("totem.interface.{link}.bindnetaddr")];
        (0..8).filter(|&link| keys(link).iter().any(|key| self.0.get(key).is_some())).collect()
    }

    pub(super) fn has_heuristics(&self) -> bool {
        self.0.prefixed("quorum.device.heuristics.").next().is_some()
    }

    /// The keys of the section `quorum` that a run lacks, but that decide whether two partitions can have quorum.
    pub(super) fn unsimulated_quorum(&self) -> Vec<(String, String)> {
        let keys = self.0.prefixed("quorum.").filter_map(|(key, value)| Some((key.strip_prefix("quorum.")?, value)));
        let decides = |key: &str| UNSIMULATED_QUORUM_KEYS.iter().any(|prefix| key.starts_with(prefix));
        keys.filter(|(key, _)| decides(key)).map(|(key, value)| (key.to_owned(), value.to_string())).collect()
    }

    /// A script with these members, and this ring between them.
    pub(super) fn script(&self, members: &[Member]) -> Script {
        let votes = members.iter().filter_map(|member| Some((member.name.clone(), member.votes?))).collect();
        // The cluster may run Pacemaker, which has no ownership record.
        let mut script = Script { votes, without_record: true, ..Script::default() };
        let scenario = &mut script.scenario;
        scenario.nodes = members.iter().map(|member| member.name.clone()).collect();
        scenario.totem = self.section("totem".to_owned(), &TOTEM_KEYS).collect();
        let links = self.links();
        for (at, link) in (0..).zip(&links).filter(|_| links.len() > 1) {
            let keys = self.section(format!("totem.interface.{link}"), &LINK_KEYS);
            scenario.interfaces.extend(keys.map(|(key, value)| (at, key, value)));
            scenario.links += 1;
        }
        let renumber = |word: &str| {
            let at = word.parse().ok().and_then(|id| members.iter().position(|member| member.id == Some(id)));
            at.map_or_else(|| word.to_owned(), |at| (at + 1).to_string())
        };
        for (key, mut value) in self.section("quorum".to_owned(), &QUORUM_KEYS) {
            if matches!(&*key, "auto_tie_breaker_node" | "device.net.tie_breaker") {
                value = value.split_whitespace().map(renumber).collect::<Vec<_>>().join(" ");
            }
            scenario.quorum.push((key, value));
        }
        script
    }
}
