//! A ring made of a list, without a file.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::config::{self, Host, Mode};
use totem_core::quorum::{Options, Roster};
use totem_core::ring::ConfigurationKind;
use totem_core::{
    Config, ConfigError, GroupError, GroupName, Guarantee, Identity, LinkIx, Member, NodeId, Output, Quorum, TieBreaker,
};

fn at(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

fn member(own: u32, nodes: &[(u32, u16)]) -> Result<Member, ConfigError> {
    let config = Config::new(nodes.iter().map(|(id, port)| (NodeId(*id), at(*port))));
    Member::new(config, Identity::new(NodeId(own), 1), Duration::ZERO)
}

#[test]
fn a_list_that_can_form_no_ring_is_refused() {
    assert_eq!(member(1, &[(2, 2), (3, 3)]).unwrap_err(), ConfigError::NotListed(NodeId(1)));
    assert_eq!(member(1, &[]).unwrap_err(), ConfigError::NotListed(NodeId(1)));
    assert_eq!(member(1, &[(1, 1), (1, 2)]).unwrap_err(), ConfigError::ListedTwice(NodeId(1)));
    assert_eq!(member(1, &[(1, 1), (2, 1)]).unwrap_err(), ConfigError::SharedAddress(at(1)));
    assert_eq!(member(1, &[(0, 2), (1, 1)]).unwrap_err(), ConfigError::ReservedId);
}

#[test]
fn a_majority_is_more_than_half_of_the_list() {
    for (nodes, needed) in [(1, 1), (2, 2), (3, 2), (4, 3)] {
        let member = member(1, &(1..=nodes).map(|n| (n.into(), n)).collect::<Vec<_>>()).unwrap();
        assert_eq!(member.status().votes.unwrap().info(NodeId(1)).unwrap().quorum, needed, "{member:?}");
    }
}

fn address(node: u8) -> SocketAddr {
    ([10, 0, 0, node], 5405).into()
}

fn list(count: u8) -> Config {
    Config::new((1..=count).map(|node| (NodeId(node.into()), address(node))))
}

/// A `corosync.conf` of so many nodes, as the first one reads it.
fn file(count: u8) -> config::Config {
    let nodes: String = (1..=count).map(|n| format!("node {{\nring0_addr: 10.0.0.{n}\nnodeid: {n}\n}}\n")).collect();
    let head = "totem {\nversion: 2\ntransport: udpu\n}\nquorum {\nprovider: corosync_votequorum\n}\n";
    let text = format!("{head}nodelist {{\n{nodes}}}\n");
    config::Config::read(&text, Mode::Strict, &Host::new("any", [address(1).ip()])).unwrap()
}

fn with_corosync_votes(count: u8) -> Config {
    let file = file(count);
    Config::of(&file, Some(Options::at_start(&file.quorum, Roster::of(&file), 0, &mut Vec::new()).unwrap()))
}

fn group() -> GroupName {
    GroupName::new("log").unwrap()
}

/// Members that store nothing, on a network that takes 5 ms.
#[derive(Clone, Default)]
struct Cluster {
    now: Duration,
    members: BTreeMap<u8, Member>,
    /// These reach only each other.
    cut_off: Vec<u8>,
    network: Vec<(u8, SocketAddr, Bytes)>,
    /// All outputs but datagrams, each with the quorum that the status showed when it was polled.
    outputs: Vec<(u8, Output, bool)>,
}

impl Cluster {
    fn of(config: &Config) -> Self {
        let mut cluster = Cluster::default();
        (1..=config.peers.len() as u8).for_each(|node| cluster.start(node, config));
        cluster.settle();
        cluster
    }

    fn start(&mut self, node: u8, config: &Config) {
        let mut member = Member::new(config.clone(), Identity::new(NodeId(node.into()), 0), self.now).unwrap();
        member.join(group()).unwrap();
        self.members.insert(node, member);
    }

    fn step(&mut self) {
        self.now += Duration::from_millis(5);
        let arriving = std::mem::take(&mut self.network);
        for (&node, member) in &mut self.members {
            for (from, _, datagram) in arriving.iter().filter(|(_, to, _)| *to == address(node)) {
                if self.cut_off.contains(from) == self.cut_off.contains(&node) {
                    member.handle_datagram(self.now, LinkIx(0), address(*from), datagram.clone());
                }
            }
            member.handle_timeout(self.now);
            while let Some(output) = member.poll_output() {
                match output {
                    Output::Transmit { to, datagram, .. } => self.network.push((node, to, datagram)),
                    other => self.outputs.push((node, other, member.status().quorate)),
                }
            }
        }
    }

    fn settle(&mut self) {
        (0..4000).for_each(|_| self.step());
    }

    /// The members that have quorum once these are cut off.
    fn quorate_without(&self, cut_off: &[u8]) -> Vec<u8> {
        let mut cluster = Cluster { cut_off: cut_off.to_vec(), ..self.clone() };
        cluster.settle();
        cluster.members.iter().filter(|(_, member)| member.status().quorate).map(|(&node, _)| node).collect()
    }

    fn reconfigure(&mut self, node: u8, config: &Config) -> Result<(), ConfigError> {
        self.members.get_mut(&node).unwrap().reconfigure(self.now, config)
    }
}

#[test]
fn every_constructor_gives_quorum_only_to_a_majority() {
    let pushed = Config { peers: list(3).peers, ..list(1) };
    for config in [list(3), Config::for_nodes(&[1, 2, 3].map(NodeId)), Config::of(&file(3), None), pushed] {
        assert_eq!(Cluster::of(&config).quorate_without(&[1]), [2, 3]);
    }
    assert_eq!(Cluster::of(&list(3).without_quorum()).quorate_without(&[1]), [1, 2, 3]);
}

#[test]
fn members_decide_as_their_quorum_does() {
    let four = || Quorum::new([1, 2, 3, 4].map(NodeId));
    for quorum in [four().tie_breaker(TieBreaker::Highest), four().votes(NodeId(2), 3).votes(NodeId(4), 0)] {
        let cluster = Cluster::of(&list(4).quorum(quorum.clone()));
        for cut_off in [&[1][..], &[2], &[1, 2], &[1, 4]] {
            let side = |of| (1..=4).filter(move |node| cut_off.contains(node) == cut_off.contains(&of));
            let may_act = |&node: &u8| quorum.decide(side(node).map(|node| NodeId(node.into()))).is_quorate();
            assert_eq!(cluster.quorate_without(cut_off), Vec::from_iter((1..=4).filter(may_act)), "{quorum:?}");
        }
    }
    let stranger = Member::new(list(3).quorum(four()), Identity::new(NodeId(1), 0), Duration::ZERO);
    assert_eq!(stranger.unwrap_err(), ConfigError::UnlistedVoter(NodeId(4)));
}

#[test]
fn a_ring_that_grows_and_shrinks_counts_its_present_nodes() {
    let mut cluster = Cluster::of(&list(3));
    cluster.outputs.clear();
    for count in [4, 5] {
        (1..count).for_each(|node| cluster.reconfigure(node, &list(count)).unwrap());
        cluster.start(count, &list(count));
        cluster.settle();
    }
    let is_loss = |output: &Output| matches!(output, Output::Quorum(change) if !change.quorate);
    assert!(!cluster.outputs.iter().any(|(node, output, _)| *node <= 3 && is_loss(output)));
    assert_eq!(cluster.quorate_without(&[1, 2]), [3, 4, 5]);
    for count in [4, 3] {
        cluster.members.remove(&(count + 1));
        cluster.members.values_mut().for_each(|member| member.reconfigure(cluster.now, &file(count)).unwrap());
        cluster.settle();
    }
    assert_eq!(cluster.quorate_without(&[3]), [1, 2]);
}

#[test]
fn a_change_that_could_give_two_quorums_is_refused() {
    let mut cluster = Cluster::of(&list(3));
    assert_eq!(cluster.reconfigure(3, &list(5)), Err(ConfigError::TwoQuorums));
    let third = cluster.members.get_mut(&3).unwrap();
    assert_eq!(third.reconfigure(cluster.now, &file(5)), Err(ConfigError::TwoQuorums));
    assert_eq!(third.config(), &Config { ring: third.config().ring.clone(), ..list(3) });
    std::assert_matches!(cluster.reconfigure(3, &list(3).without_quorum()), Err(ConfigError::NeedsRestart(_)));

    // The other two know of neither change, and are a majority of their list.
    cluster.reconfigure(3, &list(4)).unwrap();
    cluster.settle();
    assert_eq!(cluster.reconfigure(3, &list(5)), Err(ConfigError::ChangeUnderWay));
}

#[test]
fn a_member_that_is_two_changes_behind_gets_no_quorum_from_the_others() {
    // The fourth and fifth nodes have no votes at first, so that all five reach each other throughout.
    let voters = |count| list(5).quorum(Quorum::new((1..=count).map(NodeId)));
    let mut cluster = Cluster::of(&voters(3));
    for count in [4, 5] {
        (2..=5).for_each(|node| cluster.reconfigure(node, &voters(count)).unwrap());
        cluster.settle();
    }
    assert_eq!(cluster.quorate_without(&[1, 2]), [3, 4, 5]);
}

#[test]
fn a_file_changes_the_votes_of_corosync_too() {
    let mut cluster = Cluster::of(&with_corosync_votes(3));
    cluster.members.values_mut().for_each(|member| member.reconfigure(cluster.now, &file(5)).unwrap());
    cluster.settle();
    [4, 5].into_iter().for_each(|node| cluster.start(node, &with_corosync_votes(5)));
    assert_eq!(cluster.quorate_without(&[1, 2]), [3, 4, 5]);
}

#[test]
fn a_safe_message_that_the_others_lack_is_transitional_and_comes_without_quorum() {
    for config in [list(3), with_corosync_votes(3)] {
        let (formed, mut lacking) = (Cluster::of(&config), 0);
        for steps in 5..11_u8 {
            let mut cluster = formed.clone();
            for step in 0..steps {
                cluster.members.get_mut(&1).unwrap().send(&group(), vec![step].into(), Guarantee::Safe).unwrap();
                cluster.step();
            }
            cluster.cut_off = vec![1];
            cluster.settle();
            let is_at = |at: u8, wanted: &Bytes| {
                let mut outputs = cluster.outputs.iter().filter(|(node, ..)| *node == at);
                outputs.any(|(_, output, _)| matches!(output, Output::Message { payload, .. } if payload == wanted))
            };
            let (mut told, mut is_transitional) = ([false; 4], [false; 4]);
            for (node, output, shown) in &cluster.outputs {
                let at = usize::from(*node);
                match output {
                    Output::Quorum(change) => told[at] = change.quorate,
                    Output::Configuration(change) => is_transitional[at] = change.kind != ConfigurationKind::Regular,
                    Output::Message { payload, transitional, .. } => {
                        assert_eq!(*transitional, is_transitional[at]);
                        assert!(*node == 1 || told[at], "the majority keeps its quorum");
                        if !is_at(2, payload) {
                            assert!(!told[at] && !shown);
                            lacking += usize::from(*transitional);
                        }
                    }
                    _ => {}
                }
            }
        }
        assert!(lacking > 0);
    }
}

#[test]
fn a_member_that_has_stored_nothing_never_gives_a_known_ring_id_to_other_members() {
    let mut cluster = Cluster::of(&list(4));
    // With the same seed and the same time as at its first start, as if its clock began again.
    let restarted = Member::new(list(4), Identity::new(NodeId(1), 0), Duration::ZERO).unwrap();
    cluster.members.insert(1, restarted);
    cluster.members.remove(&4);
    cluster.start(4, &list(4));
    for cut_off in [vec![1, 4], vec![]] {
        cluster.cut_off = cut_off;
        cluster.settle();
    }
    let mut rings: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (_, output, _) in &cluster.outputs {
        if let Output::Configuration(change) = output
            && change.kind == ConfigurationKind::Regular
        {
            rings.entry(change.ring.to_string()).or_default().insert(&change.members);
        }
    }
    assert!(rings.values().all(|members| members.len() == 1), "{rings:?}");
    assert!(cluster.members.values().all(|member| member.status().ring.members.len() == 4));
}

#[test]
fn another_seed_or_time_gives_other_ring_ids() {
    let first_ring = |(seed, seconds)| {
        let now = Duration::from_secs(seconds);
        let member = Member::new(list(1), Identity::new(NodeId(1), seed), now).unwrap();
        let mut cluster = Cluster { now, members: [(1, member)].into(), ..Cluster::default() };
        cluster.settle();
        cluster.members[&1].status().ring.ring.seq
    };
    assert_eq!(BTreeSet::from([(0, 0), (1, 0), (0, 1)].map(first_ring)).len(), 3);
}

#[test]
fn the_errors_of_groups_name_the_group() {
    let mut member = Cluster::of(&list(2)).members.remove(&1).unwrap();
    assert_eq!(member.join(group()), Err(GroupError::AlreadyJoined(group())));
    member.leave(&group()).unwrap();
    assert_eq!(member.join(group()), Err(GroupError::StillLeaving(group())));
    assert_eq!(member.leave(&group()), Err(GroupError::NotJoined(group())));
}
