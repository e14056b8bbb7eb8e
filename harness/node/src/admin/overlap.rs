//! Whether every quorum of the configuration in use overlaps every quorum of a new one.
//!
//! A partition during a push can leave one side with the old file and the other with the new one: for a minute, or for
//! good if it interrupts the commit. Each voter is on one side only. So at most one side has quorum if the two
//! thresholds add up to more than all votes, counting each voter with the higher of its old and new votes.
//!
//! That always holds between plain majorities that differ by one vote.

use std::collections::BTreeMap;
use totem_core::config::{Config, DeviceModel, DeviceSettings};
use totem_core::quorum::{Options, Roster};

/// A warning that an old and a new quorum may be disjoint.
pub(super) struct Risk {
    pub(super) text: String,
    /// Whether stopping the added or removed nodes removes the risk.
    pub(super) unless_stopped: bool,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Voter {
    Node(u32),
    /// All nodes of a cluster without a node list.
    Unlisted,
    /// By its location, because two devices can vote for different sides.
    Device(String),
}

#[derive(Debug, PartialEq, Eq)]
struct Voting {
    votes: BTreeMap<Voter, u64>,
    /// The fewest votes with which a partition can have quorum.
    threshold: u64,
}

impl Voting {
    /// `None` if nobody counts votes.
    fn of(config: &Config) -> Option<Voting> {
        config.quorum.provider.as_ref()?;
        let options = Options::at_start(&config.quorum, Roster::of(config), 0, &mut Vec::new()).ok()?;
        let expected = u64::from(options.expected_votes);
        let device = options.device.map_or(0, |device| u64::from(device.votes));
        let mut votes: BTreeMap<Voter, u64> = match config.implicit_nodes {
            true => [(Voter::Unlisted, expected.saturating_sub(device))].into(),
            false => config.nodes.iter().map(|node| (Voter::Node(node.id), node.votes.into())).collect(),
        };
        let mut threshold = match (options.two_node, options.tie_breaker.is_on()) {
            (true, _) => 1,
            (false, true) => expected.div_ceil(2),
            // Explicit votes of a device may not be in `expected`, but a partition adds them to its own [QG-2.4].
            (false, false) => (expected / 2).max(device) + 1,
        };
        if options.device.is_some() {
            let settings = DeviceSettings::read(config).ok().flatten();
            if settings.as_ref().is_some_and(|settings| settings.master_wins) {
                threshold = device + 1;
            }
            votes.insert(Voter::Device(settings.map(|it| location(it.model)).unwrap_or_default()), device);
        }
        Some(Voting { votes, threshold })
    }
}

fn location(model: DeviceModel) -> String {
    match model {
        DeviceModel::Net(net) => format!("{}:{}", net.host, net.port),
        DeviceModel::Ping { targets, .. } => format!("{targets:?}"),
        DeviceModel::Disk { path, .. } => path,
    }
}

/// The warning for a reload, in which each node changes its votes by itself.
#[doc(hidden)]
pub fn reload_warning(old: &Config, new: &Config) -> Option<String> {
    risk_during("until all nodes have reloaded", old, new).map(|risk| format!("DANGER: {}", risk.text))
}

pub(super) fn risk(old: &Config, new: &Config) -> Option<Risk> {
    risk_during("during the push", old, new)
}

fn risk_during(period: &str, old: &Config, new: &Config) -> Option<Risk> {
    let (before, after) = (Voting::of(old)?, Voting::of(new)?);
    let (mut all, mut added_or_removed) = (0, 0);
    for voter in before.votes.keys().chain(after.votes.keys().filter(|voter| !before.votes.contains_key(voter))) {
        let (old, new) = (before.votes.get(voter), after.votes.get(voter));
        let votes = old.max(new).copied().unwrap_or(0);
        all += votes;
        if matches!(voter, Voter::Node(_)) && old.and(new).is_none() {
            added_or_removed += votes;
        }
    }
    let needed = before.threshold + after.threshold;
    if before == after || needed > all {
        return None;
    }
    let unless_stopped = needed > all - added_or_removed;
    let condition = if unless_stopped { "unless the added or removed nodes are stopped, " } else { "" };
    let text = format!(
        "{condition}a network split {period} can give both sides quorum: of {all} votes, the old file needs {} \
         and the new one {}. {}",
        before.threshold,
        after.threshold,
        steps(old, new)
    );
    Some(Risk { text, unless_stopped })
}

fn steps(old: &Config, new: &Config) -> String {
    let mut text = "Add or remove one vote per push".to_owned();
    if old.quorum.two_node || new.quorum.two_node {
        text += ", and only while two_node is off";
    }
    if new.quorum.auto_tie_breaker {
        text += ". Before that, push an odd quorum.expected_votes, no lower than the old and new totals";
    }
    if old.quorum.device.is_some() || new.quorum.device.is_some() {
        text += ". That includes quorum.device.votes: keep quorum.expected_votes at the total meanwhile, and remove \
                 one device before you add another";
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::config::{Host, Mode};

    fn config(nodes: u32, quorum: &str) -> Config {
        let node = |id| format!("node {{\nname: n{id}\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n");
        let nodes: String = (1..=nodes).map(node).collect();
        let text = format!(
            "totem {{\nversion: 2\ncluster_name: c\n}}\nnodelist {{\n{nodes}}}\n\
             quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n"
        );
        Config::read(&text, Mode::Legacy, &Host::new("n1", [])).unwrap()
    }

    #[test]
    fn a_reload_warns_only_if_the_quorums_may_be_disjoint() {
        assert_eq!(reload_warning(&config(3, ""), &config(4, "")), None);
        let warning = reload_warning(&config(3, ""), &config(5, "")).unwrap();
        assert!(warning.contains("until all nodes have reloaded can give both sides quorum: of 5 votes"), "{warning}");
    }

    #[test]
    fn each_rule_of_voting_counts_in_both_directions() {
        let arbiter =
            |host, keys| format!("device {{\nmodel: net\n{keys}\nnet {{\nhost: {host}\nalgorithm: lms\n}}\n}}");
        let (a, b, one_vote) = (&*arbiter("a", ""), &*arbiter("b", ""), &*arbiter("a", "votes: 1"));
        let step = &*format!("expected_votes: 4\n{one_vote}");
        let (two, tie) = ("two_node: 1", "auto_tie_breaker: 1");
        let (safe, if_stopped, never) = (None, Some(true), Some(false));
        for (one, other, expected) in [
            ((2, two), (2, two), safe),
            ((2, two), (2, ""), safe),
            ((2, two), (1, ""), if_stopped),
            ((2, two), (3, ""), if_stopped),
            ((2, two), (2, a), never),
            ((2, ""), (2, a), safe),
            ((3, ""), (4, ""), safe),
            ((3, ""), (5, ""), if_stopped),
            ((4, tie), (4, tie), safe),
            ((4, tie), (5, tie), if_stopped),
            ((4, "auto_tie_breaker: 1\nexpected_votes: 5"), (5, tie), safe),
            ((5, ""), (5, "expected_votes: 3"), never),
            ((3, ""), (3, a), never),
            ((3, ""), (3, one_vote), safe),
            ((3, ""), (3, &*format!("expected_votes: 3\n{one_vote}")), never),
            ((3, ""), (3, step), safe),
            ((3, step), (3, a), safe),
            ((3, a), (3, b), never),
            ((3, a), (4, a), if_stopped),
            ((4, one_vote), (4, &*arbiter("a", "votes: 1\nmaster_wins: 1")), never),
        ] {
            for (old, new) in [(one, other), (other, one)] {
                let risk = risk(&config(old.0, old.1), &config(new.0, new.1));
                assert_eq!(risk.map(|risk| risk.unless_stopped), expected, "{old:?} to {new:?}");
            }
        }
    }
}
