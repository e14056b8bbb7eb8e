//! A cluster that has grown or shrunk counts as one that was started with its present file.

use std::collections::BTreeMap;

use totem_core::config::{Accounts, Mode, QuorumSection, parse};
use totem_core::quorum::Output;
use totem_core::sync::Service;
use totem_core::wire::NodeId;

use super::cluster::Cluster;

pub(super) fn section(lines: &str) -> QuorumSection {
    QuorumSection::read(&parse(&format!("quorum {{\n{lines}\n}}\n"), Mode::Strict, &Accounts::default()).unwrap().map)
}

fn started(size: u32, lines: &str, agreement: bool) -> Cluster {
    let mut cluster = Cluster::new(size, section(lines), BTreeMap::new());
    cluster.agreement = agreement;
    cluster.start(&(1..=size).collect::<Vec<_>>()).unwrap();
    cluster
}

/// Goes through these files, each with one node more or less at most. No node that stays is ever without quorum.
fn live(files: &[(u32, &str)]) {
    live_with(files, false);
    live_with(files, true);
}

fn live_with(files: &[(u32, &str)], agreement: bool) {
    let mut cluster = started(files[0].0, files[0].1, agreement);
    for &(size, lines) in &files[1..] {
        cluster.rings.running.values_mut().for_each(|member| while member.service.poll_output().is_some() {});
        let before = cluster.size;
        cluster.rings.kill(&[size + 1]);
        cluster.reload(size, section(lines));
        cluster.start(&(before + 1..=size).collect::<Vec<_>>()).unwrap();
        let fresh = started(size, lines, agreement);
        for (node, member) in &mut cluster.rings.running {
            let [grown, fresh] = [&*member, &fresh.rings.running[node]].map(|member| {
                let info = member.service.info(NodeId(0)).unwrap();
                (member.service.options(), info.highest_expected, info.quorum, info.device_votes, info.quorate)
            });
            assert_eq!(grown, fresh, "node {node} of {size} with {lines}");
            let mut outputs = std::iter::from_fn(|| member.service.poll_output());
            let lost = outputs.any(|told| matches!(told, Output::Decided { quorate: false, .. }));
            assert!(!lost || *node > before, "node {node} of {size} with {lines}");
        }
    }
}

#[test]
fn the_same_options_at_every_size() {
    for lines in [
        "",
        "auto_tie_breaker: 1",
        "auto_tie_breaker: 1\nauto_tie_breaker_node: 2 1",
        "wait_for_all: 1",
        "last_man_standing: 1",
    ] {
        live(&[2, 3, 4, 5, 4, 3, 2].map(|size| (size, lines)));
        live(&[3, 4, 3, 2].map(|size| (size, lines)));
    }
}

#[test]
fn two_node_and_a_device_come_and_go() {
    let (two, one_vote, all_votes) = ("two_node: 1", "device {\nmodel: net\nvotes: 1\n}", "device {\nmodel: net\n}");
    live(&[(1, ""), (2, two), (3, ""), (2, two), (2, one_vote), (2, two), (1, "")]);
    live(&[(3, ""), (3, all_votes), (3, ""), (4, ""), (4, one_vote), (4, "")]);
}
