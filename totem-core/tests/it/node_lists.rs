//! Nodes that were started with different node lists, in virtual time: who does not fit costs the others no ring, and
//! all can say why.

mod unreachable;

use crate::members::{Members, Process, Router, node_at};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use testnet::{Driver, seconds};
use totem_core::config::{Config, Host, Mode};
use totem_core::member::{Identity, LinkIx, Member, NodeList};
use totem_core::wire::NodeId;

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

type World = Members<Filter>;

#[derive(Default)]
struct Filter {
    /// How many packets told which list somebody has, and how many the list itself.
    adverts: usize,
    lists: usize,
    /// From whom to whom packets are lost that tell which list somebody has.
    adverts_lost: Option<(u32, u32)>,
    /// The largest datagram that reaches a node, if there is a limit.
    largest: BTreeMap<u32, usize>,
}

impl Router for Filter {
    fn route(world: &mut World, from: usize, link: LinkIx, to: SocketAddr, bytes: Bytes) {
        let (filter, is_advert) = (&mut world.router, bytes.ends_with(b"mtl"));
        let is_too_large = filter.largest.get(&node_at(to)).is_some_and(|largest| bytes.len() > *largest);
        if is_too_large || (is_advert && filter.adverts_lost == Some((from as u32 + 1, node_at(to)))) {
            return;
        }
        filter.adverts += usize::from(is_advert);
        filter.lists += usize::from(bytes.windows(5).any(|part| part == b"\x02n2\x01\0"));
        world.forward(from, link, to, bytes);
    }
}

impl World {
    /// A machine for each address that the tests use.
    fn new() -> World {
        World::stopped(0, 13, Filter::default())
    }

    fn start(&mut self, node: u32, file: &File) {
        let config = file.read(node);
        let identity = Identity { ring_sequence: self.fresh_sequence(), ..Identity::new(NodeId(node), node.into()) };
        let mut member = self.over_links(&config, identity, None);
        member.introduce(NodeList::of(&config, &BTreeMap::new()));
        self.spawn(node, Process::Bare(member.into()));
    }

    fn stop(&mut self, node: u32) {
        self.with(node, Member::shutdown);
        self.drain(node as usize - 1);
        self.kill(node);
    }

    fn forget_rings(&mut self) {
        self.machines.iter_mut().for_each(|machine| machine.rings.clear());
    }

    fn members(&self, node: u32) -> Vec<u32> {
        self.node(node).member().status().ring.members.iter().map(|node| node.0).collect()
    }
}

/// Two nodes with the same list, then a third one with this one.
fn joined_by(third: &File) -> World {
    let mut world = World::new();
    world.start(1, &file(&[1, 2, 3]));
    world.start(2, &file(&[1, 2, 3]));
    world.run(seconds(5));
    assert_eq!(world.members(1), [1, 2]);
    world.forget_rings();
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
        let (rings, logs) = ([1, 2].map(|node| world.rings(node)), [1, 2].map(|node| &world.node(node).log));
        assert!(rings.iter().all(Vec::is_empty), "{difference}: {rings:?}");
        let told = logs.into_iter().flatten().filter(|line| line.starts_with(difference)).count();
        assert!((1..=2).contains(&told), "{logs:?}");
        assert!(!world.node(3).log.is_empty() && world.node(3).log.len() < 6, "{:?}", world.node(3).log);
        assert!((1..=2).contains(&world.rings(3).len()), "{difference}: {:?}", world.rings(3));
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
            let mut world = World::new();
            (1..=3).zip(extra).for_each(|(node, extra)| world.start(node, &file(&[1, 2, 3, extra])));
            world.run(seconds(15));
            world.forget_rings();
            world.kill(lost);
            world.run(seconds(10));
            let survivors: Vec<u32> = (1..=3).filter(|node| *node != lost).collect();
            for node in &survivors {
                assert_eq!(world.rings(*node), std::slice::from_ref(&survivors), "{extra:?} without {lost}");
            }
        }
    }
}

/// The joins that reach one member are enough to form a ring.
#[test]
fn a_node_that_returns_with_another_list_is_asked_by_those_who_missed_its_joins() {
    let mut world = joined_by(&file(&[1, 2, 3, 4]));
    let differences = |world: &World| {
        world.node(2).member().lists().differences().iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert_eq!(differences(&world), ["n2 does not list n4"]);
    world.stop(3);
    world.run(seconds(5));
    world.router.adverts_lost = Some((3, 2));
    world.start(3, &file(&[1, 2, 3, 5]));
    world.run(seconds(5));
    assert_eq!(world.members(2), [1, 2, 3]);
    world.router.adverts_lost = None;
    world.run(seconds(5));
    assert_eq!(differences(&world), ["n2 does not list n5"]);
}

/// A node with an old list was there first: the one with the list of most takes its place.
#[test]
fn the_list_of_the_others_decides() {
    let mut world = World::new();
    world.start(1, &file(&[1, 2, 3]));
    world.start(3, &file(&[1, 3]));
    world.run(seconds(5));
    assert_eq!(world.members(1), [1, 3]);
    world.start(2, &file(&[1, 2, 3]));
    world.run(seconds(3));
    assert_eq!((world.members(1), world.members(2)), (vec![1, 2], vec![1, 2]), "{:?}", world.node(1).log);
    assert_eq!(world.rings(1), [vec![1], vec![1, 3], vec![1, 2]], "n1 keeps its majority");
    world.forget_rings();
    world.run(seconds(20));
    assert!(world.rings(1).is_empty(), "{:?}", world.rings(1));
}

/// Meanwhile the ring can finish what it has begun, such as the fencing of that node.
#[test]
fn a_node_that_takes_a_place_and_goes_again_waits_longer_each_time() {
    let mut world = World::new();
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
    let mut world = World::new();
    (1..=3).for_each(|node| world.start(node, &file(&[1, 2, 3])));
    world.run(seconds(5));
    world.forget_rings();
    for node in [3, 1, 2] {
        world.stop(node);
        world.run(seconds(1));
        world.start(node, &file(&[1, 2, 3, 4]));
        world.run(seconds(4));
        assert_eq!(world.members(node), [1, 2, 3], "{node}");
    }
    let rings = [1, 2, 3].map(|node| world.rings(node));
    assert!(rings.iter().all(|rings| rings.len() <= 6), "one without and one with each: {rings:?}");
    world.start(4, &file(&[1, 2, 3, 4]));
    world.run(seconds(4));
    assert_eq!(world.members(1), [1, 2, 3, 4]);
}

/// Joins are as many as the square of the members, and each goes to all: a list in each, or compared at each, would
/// cost the fourth power.
#[test]
fn lists_are_only_sent_to_those_who_have_another() {
    let all: Vec<u32> = (1..=12).collect();
    let mut world = World::new();
    all.iter().for_each(|node| world.start(*node, &file(&all)));
    world.run(seconds(12));
    assert_eq!(world.members(1), all);
    assert!(world.router.adverts > 0 && world.router.lists == 0, "{} {}", world.router.adverts, world.router.lists);

    world.router.adverts = 0;
    world.run(seconds(20));
    assert_eq!(world.router.adverts, 0, "a ring at rest");

    world.stop(12);
    world.start(12, &file(&[&all[..], &[13]].concat()));
    world.run(seconds(5));
    assert_eq!(world.members(1), all);
    assert!((2..=all.len()).contains(&world.router.lists), "one question of each: {}", world.router.lists);
}

#[test]
fn translated_addresses_are_no_difference() {
    let mut world = World::new();
    world.start(1, &file(&[1, 2, 3]));
    world.start(2, &File { nodes: vec![(1, 1), (2, 2), (3, 9)], ..file(&[]) });
    world.run(seconds(10));
    let reported = |member: &Member| member.lists().differences().iter().any(|it| it.to_string().contains("10.0.0.9"));
    assert!(reported(world.node(1).member()));
    let mut config = file(&[1, 2, 3]).read(1);
    config.map.set("totem.address_translation", totem_core::config::Value::Str("yes".into())).unwrap();
    world.with(1, |member, _| member.introduce(NodeList::of(&config, &BTreeMap::new())));
    assert!(!reported(world.node(1).member()));
}
