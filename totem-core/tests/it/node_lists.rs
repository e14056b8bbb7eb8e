//! Nodes that were started with different node lists, in virtual time: who does not fit costs the others no ring, and
//! all can say why.

mod unreachable;

use bytes::Bytes;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use totem_core::config::{Config, Host, Mode};
use totem_core::link::{Knet, Settings};
use totem_core::member::{self, Identity, LinkIx, Member, NodeList, Output};
use totem_core::ring::ConfigurationKind;
use totem_core::wire::NodeId;

const DELAY: Duration = Duration::from_micros(200);

const fn seconds(n: u64) -> Duration {
    Duration::from_secs(n)
}

/// The file of a node: who is in it, and at which addresses.
#[derive(Clone)]
struct File {
    nodes: Vec<(u32, u32)>,
    token: u32,
}

fn file(nodes: &[u32]) -> File {
    File { nodes: nodes.iter().map(|n| (*n, *n)).collect(), token: 1000 }
}

impl File {
    fn read(&self, me: u32) -> Config {
        let node = |(n, at): &(u32, u32)| format!("node {{\nring0_addr: 10.0.0.{at}\nname: n{n}\nnodeid: {n}\n}}\n");
        let nodes: String = self.nodes.iter().map(node).collect();
        let text =
            format!("totem {{\nversion: 2\ntoken: {}\ntoken_coefficient: 0\n}}\nnodelist {{\n{nodes}}}\n", self.token);
        Config::read(&text, Mode::Legacy, &Host::new(format!("n{me}"), [])).unwrap()
    }
}

/// A datagram: when it arrives, its number, to whom, from where, its bytes.
type Arrival = (Duration, u64, u32, SocketAddr, Bytes);

#[derive(Default)]
struct World {
    members: BTreeMap<u32, Member>,
    now: Duration,
    arrivals: BinaryHeap<Reverse<Arrival>>,
    order: u64,
    /// The members of each ring that a node was in.
    rings: BTreeMap<u32, Vec<Vec<u32>>>,
    log: BTreeMap<u32, Vec<String>>,
    /// How many packets told which list somebody has, and how many the list itself.
    adverts: usize,
    lists: usize,
    /// From whom to whom packets are lost that tell which list somebody has.
    adverts_lost: Option<(u32, u32)>,
    /// The largest datagram that reaches a node, if there is a limit.
    largest: BTreeMap<u32, usize>,
}

impl World {
    fn start(&mut self, node: u32, file: &File) {
        let config = file.read(node);
        let (interface_mtu, seed) = ([(0, 1500)].into(), [node as u8; 32]);
        let links = Knet::new(Settings { config: config.clone(), protection: None, interface_mtu, seed }, self.now);
        self.order += 1000;
        let identity = Identity { ring_sequence: self.order, ..Identity::new(NodeId(node), node.into()) };
        let mut member = Member::over_links(member::Config::of(&config, None), identity, links, self.now).unwrap();
        member.introduce(NodeList::of(&config, &BTreeMap::new()));
        self.members.insert(node, member);
        self.drain(node);
    }

    fn stop(&mut self, node: u32) {
        self.members.get_mut(&node).unwrap().shutdown(self.now);
        self.drain(node);
        self.members.remove(&node);
    }

    fn drain(&mut self, node: u32) {
        while let Some(output) = self.members.get_mut(&node).and_then(Member::poll_output) {
            match output {
                Output::Transmit { to, datagram, .. } => {
                    let IpAddr::V4(ip) = to.ip() else { panic!("{to}") };
                    let from = SocketAddr::from(([10, 0, 0, node as u8], 5405));
                    if datagram.ends_with(b"mtl") && self.adverts_lost == Some((node, ip.octets()[3].into())) {
                        continue;
                    }
                    if self.largest.get(&ip.octets()[3].into()).is_some_and(|largest| datagram.len() > *largest) {
                        continue;
                    }
                    self.order += 1;
                    self.adverts += usize::from(datagram.ends_with(b"mtl"));
                    self.lists += usize::from(datagram.windows(5).any(|part| part == b"\x02n2\x01\0"));
                    let arrival = (self.now + DELAY, self.order, ip.octets()[3].into(), from, datagram);
                    self.arrivals.push(Reverse(arrival));
                }
                Output::Configuration(change) if change.kind == ConfigurationKind::Regular => {
                    self.rings.entry(node).or_default().push(change.members.iter().map(|node| node.0).collect());
                }
                Output::Log(line) if line.subsystem == "TOTEM" => self.log.entry(node).or_default().push(line.text),
                _ => {}
            }
        }
    }

    fn run(&mut self, time: Duration) {
        let end = self.now + time;
        loop {
            let arrival = self.arrivals.peek().map(|Reverse(arrival)| arrival.0);
            let due = self.members.iter().filter_map(|(node, member)| Some((member.poll_timeout()?, *node))).min();
            let next = arrival.into_iter().chain(due.map(|due| due.0)).min().unwrap_or(end);
            if next > end {
                break;
            }
            self.now = self.now.max(next);
            let node = if arrival.is_some_and(|at| due.is_none_or(|due| at <= due.0)) {
                let Some(Reverse((_, _, to, from, datagram))) = self.arrivals.pop() else { break };
                let Some(member) = self.members.get_mut(&to) else { continue };
                member.handle_datagram(self.now, LinkIx(0), from, datagram);
                to
            } else {
                let Some((_, node)) = due else { break };
                self.members.get_mut(&node).unwrap().handle_timeout(self.now);
                node
            };
            self.drain(node);
        }
        self.now = end;
    }

    fn members(&self, node: u32) -> Vec<u32> {
        self.members[&node].status().ring.members.iter().map(|node| node.0).collect()
    }
}

/// Two nodes with the same list, then a third one with this one.
fn joined_by(third: &File) -> World {
    let mut world = World::default();
    world.start(1, &file(&[1, 2, 3]));
    world.start(2, &file(&[1, 2, 3]));
    world.run(seconds(5));
    assert_eq!(world.members(1), [1, 2]);
    world.rings.clear();
    world.start(3, third);
    world.run(seconds(20));
    world
}

#[test]
fn a_node_that_does_not_fit_costs_the_others_no_ring() {
    let at = |nodes: &[(u32, u32)]| File { nodes: nodes.to_vec(), token: 1000 };
    let files = [
        ("n3 does not list n2", file(&[1, 3])),
        ("n3 does not list n1", file(&[2, 3])),
        ("n3 lists n2 at 10.0.0.9:5405, but it is at 10.0.0.2:5405", at(&[(1, 1), (2, 9), (3, 3)])),
        ("n3 has a token timeout of 10s, and n1 1s", File { token: 10_000, ..file(&[1, 2, 3]) }),
    ];
    for (difference, file) in files {
        let world = joined_by(&file);
        assert!(!world.rings.contains_key(&1) && !world.rings.contains_key(&2), "{difference}: {:?}", world.rings);
        let told =
            |node: u32| world.log.get(&node).into_iter().flatten().filter(|line| line.starts_with(difference)).count();
        assert!((1..=2).contains(&(told(1) + told(2))), "{:?}", world.log);
        assert!(!world.log[&3].is_empty() && world.log[&3].len() < 6, "{:?}", world.log[&3]);
        assert!(world.rings[&3].len() <= 2, "{difference}: {:?}", world.rings[&3]);
    }
}

#[test]
fn a_node_that_fits_is_let_in() {
    assert_eq!(joined_by(&file(&[1, 2, 3])).members(1), [1, 2, 3]);
    // one more in the list, who is not there yet; another timeout, but not by much
    assert_eq!(joined_by(&file(&[1, 2, 3, 4])).members(1), [1, 2, 3]);
    assert_eq!(joined_by(&File { token: 2000, ..file(&[1, 2, 3]) }).members(2), [1, 2, 3]);
}

#[test]
fn survivors_stay_together_whatever_their_lists() {
    for extra in [[4, 4, 5], [4, 5, 6]] {
        for lost in 1..=3 {
            let mut world = World::default();
            (1..=3).zip(extra).for_each(|(node, extra)| world.start(node, &file(&[1, 2, 3, extra])));
            world.run(seconds(15));
            world.rings.clear();
            world.members.remove(&lost);
            world.run(seconds(10));
            let survivors: Vec<u32> = world.members.keys().copied().collect();
            for node in &survivors {
                assert_eq!(world.rings[node], std::slice::from_ref(&survivors), "{extra:?} without {lost}");
            }
        }
    }
}

/// The joins that reach one member are enough to form a ring.
#[test]
fn a_node_that_returns_with_another_list_is_asked_by_those_who_missed_its_joins() {
    let mut world = joined_by(&file(&[1, 2, 3, 4]));
    let differences =
        |world: &World| world.members[&2].lists().differences().iter().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(differences(&world), ["n2 does not list n4"]);
    world.stop(3);
    world.run(seconds(5));
    world.adverts_lost = Some((3, 2));
    world.start(3, &file(&[1, 2, 3, 5]));
    world.run(seconds(5));
    assert_eq!(world.members(2), [1, 2, 3]);
    world.adverts_lost = None;
    world.run(seconds(5));
    assert_eq!(differences(&world), ["n2 does not list n5"]);
}

/// A node with an old list was there first: the one with the list of most takes its place.
#[test]
fn the_list_of_the_others_decides() {
    let mut world = World::default();
    world.start(1, &file(&[1, 2, 3]));
    world.start(3, &file(&[1, 3]));
    world.run(seconds(5));
    assert_eq!(world.members(1), [1, 3]);
    world.start(2, &file(&[1, 2, 3]));
    world.run(seconds(3));
    assert_eq!((world.members(1), world.members(2)), (vec![1, 2], vec![1, 2]), "{:?} {:?}", world.rings, world.log);
    assert_eq!(world.rings[&1], [vec![1], vec![1, 3], vec![1, 2]], "n1 keeps its majority");
    world.rings.clear();
    world.run(seconds(20));
    assert!(!world.rings.contains_key(&1), "{:?}", world.rings);
}

/// Meanwhile the ring can finish what it has begun, such as the fencing of that node.
#[test]
fn a_node_that_takes_a_place_and_goes_again_waits_longer_each_time() {
    let mut world = World::default();
    world.start(1, &file(&[1, 2, 3]));
    world.start(3, &file(&[1, 3]));
    let mut waited = |pause| {
        world.run(seconds(pause));
        assert_eq!(world.members(1), [1, 3]);
        world.start(2, &file(&[1, 2, 3]));
        let waited = (0..200).find(|_| {
            world.run(seconds(1));
            world.members(1) == [1, 2]
        });
        world.stop(2);
        waited
    };
    assert_eq!([5, 20, 20, 700].map(&mut waited), [2, 8, 32, 2].map(Some));
}

#[test]
fn a_list_grows_from_node_to_node() {
    let mut world = World::default();
    (1..=3).for_each(|node| world.start(node, &file(&[1, 2, 3])));
    world.run(seconds(5));
    world.rings.clear();
    for node in [3, 1, 2] {
        world.stop(node);
        world.run(seconds(1));
        world.start(node, &file(&[1, 2, 3, 4]));
        world.run(seconds(4));
        assert_eq!(world.members(node), [1, 2, 3], "{node}");
    }
    assert!(world.rings.values().all(|rings| rings.len() <= 6), "one without and one with each: {:?}", world.rings);
    world.start(4, &file(&[1, 2, 3, 4]));
    world.run(seconds(4));
    assert_eq!(world.members(1), [1, 2, 3, 4]);
}

/// Joins are as many as the square of the members, and each goes to all: a list in each, or compared at each, would
/// cost the fourth power.
#[test]
fn lists_are_only_sent_to_those_who_have_another() {
    let all: Vec<u32> = (1..=12).collect();
    let mut world = World::default();
    all.iter().for_each(|node| world.start(*node, &file(&all)));
    world.run(seconds(12));
    assert_eq!(world.members(1), all);
    assert!(world.adverts > 0 && world.lists == 0, "{} {}", world.adverts, world.lists);

    world.adverts = 0;
    world.run(seconds(20));
    assert_eq!(world.adverts, 0, "a ring at rest");

    world.stop(12);
    world.start(12, &file(&[&all[..], &[13]].concat()));
    world.run(seconds(5));
    assert_eq!(world.members(1), all);
    assert!((2..=all.len()).contains(&world.lists), "one question of each: {}", world.lists);
}

#[test]
fn translated_addresses_are_no_difference() {
    let mut world = World::default();
    world.start(1, &file(&[1, 2, 3]));
    world.start(2, &File { nodes: vec![(1, 1), (2, 2), (3, 9)], ..file(&[]) });
    world.run(seconds(10));
    let member = world.members.get_mut(&1).unwrap();
    let reported = |member: &Member| member.lists().differences().iter().any(|it| it.to_string().contains("10.0.0.9"));
    assert!(reported(member));
    let mut config = file(&[1, 2, 3]).read(1);
    config.map.set("totem.address_translation", totem_core::config::Value::Str("yes".into())).unwrap();
    member.introduce(NodeList::of(&config, &BTreeMap::new()));
    assert!(!reported(member));
}
