//! Addresses, links and keys change while the ring runs, on one member after the other: it stays the same ring
//! [LK-16.7].

use crate::members::{Datagram, Machine, Members, Process, Router, mtu};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::config::{Config, Host, Mode};
use totem_core::link::{Guard, Knet, Secret};
use totem_core::member::NodeList;
use totem_core::{Identity, LinkIx, Member, NodeId};

const ONE: &str = "ring0_addr: 10.0.0.N";
const TWO: &str = "ring0_addr: 10.0.0.N\nring1_addr: 10.0.1.N";
/// Nothing arrives at this address, or from it.
const DEAD: &str = "10.9.9.9";

/// A file in which three nodes have these lines, with their number for `N`.
fn file(lines: &str) -> String {
    let node = |n: u32| format!("node {{\nname: n{n}\nnodeid: {n}\n{}\n}}\n", lines.replace('N', &n.to_string()));
    format!(
        "totem {{\nversion: 2\ntoken: 1000\ntoken_coefficient: 0\n}}\nnodelist {{\n{}}}\n",
        [1, 2, 3].map(node).concat()
    )
}

fn read(file: &str, node: NodeId) -> Config {
    Config::read(file, Mode::Legacy, &Host::new(format!("n{node}"), [])).unwrap()
}

fn key(byte: u8) -> Guard {
    Secret::new("c", &[byte; 128]).unwrap().into()
}

fn links(member: &Member) -> &Knet {
    member.status().links.unwrap()
}

type World = Members<Sockets>;

/// Datagrams arrive only where a socket is open.
struct Sockets;

impl Router for Sockets {
    fn route(world: &mut World, sender: usize, link: LinkIx, to: SocketAddr, bytes: Bytes) {
        let Some(&from) = links(world.machines[sender].member()).sockets().get(&link.0) else { return };
        if [from, to].iter().any(|end| end.ip().to_string() == DEAD) {
            return;
        }
        for (at, machine) in world.machines.iter().enumerate().filter(|(_, machine)| machine.process.is_some()) {
            if let Some((&socket, _)) = links(machine.member()).sockets().iter().find(|(_, own)| **own == to) {
                world.net.send(sender, at, Datagram { link: LinkIx(socket), from, bytes: bytes.clone() });
            }
        }
    }
}

impl World {
    fn new(file: &str, protection: Option<&Guard>) -> World {
        let mut world = World::stopped(0, 3, Sockets);
        world.net.profile.delay = (2000, 2000);
        world.net.spurious_wakeups = true;
        for node in [1, 2, 3].map(NodeId) {
            let config = read(file, node);
            let mut member = world.over_links(&config, Identity::new(node, 7), protection.cloned());
            member.introduce(NodeList::of(&config, &BTreeMap::new()));
            world.spawn(node.0, Process::Bare(member.into()));
        }
        world.run(ms(3000));
        assert_eq!(world.node(1).member().status().ring.members.len(), 3);
        world.machines.iter_mut().for_each(|machine| machine.changes = 0);
        world
    }

    /// Changes of the ring since it was complete.
    fn changes(&self) -> usize {
        self.machines.iter().map(|machine| machine.changes).sum()
    }

    fn with_links<T>(&mut self, node: u32, act: impl FnOnce(&mut Knet) -> T) -> T {
        self.with(node, |member, now| member.with_links(now, act)).unwrap()
    }

    /// The members read a file, so many milliseconds after each other.
    fn reload(&mut self, file: &str, gap: u64) {
        for node in [2, 3, 1] {
            self.with_links(node, |links| links.hand_over(mtu()));
            self.with(node, |member, now| member.reconfigure(now, &read(file, NodeId(node)))).unwrap();
            self.run(ms(gap));
        }
    }

    /// The links of this file work, nothing is left of others, and the ring has not noticed.
    fn assert_at(&mut self, file: &str) {
        self.run(ms(4000));
        assert_eq!(self.changes(), 0, "{file}");
        for member in self.machines.iter().map(Machine::member) {
            let (config, links) = (read(file, member.node()), links(member));
            let own = config.links.iter().map(|link| (link.number, (link.bind, link.port).into())).collect();
            assert_eq!(links.sockets(), &own, "{file}");
            assert_eq!(links.links().filter(|link| link.connected).count(), 2 * own.len(), "{file}");
            assert_eq!(member.lists().differences().first(), None, "{file}");
        }
    }
}

#[test]
fn the_ring_moves_to_other_addresses_and_links() {
    let files = [
        file(ONE).replace("10.0.0.3", "10.0.0.33"),
        file(TWO),
        file("ring1_addr: 10.0.0.N\nring0_addr: 10.0.1.N"),
        file("ring1_addr: 10.0.0.N"),
        file(ONE),
        file(ONE).replace("version: 2", "version: 2\ninterface {\nmcastport: 6000\n}"),
        file("ring0_addr: fd00::N"),
    ];
    for (protection, gap) in [(None, 0), (None, 2500), (Some(key(1)), 50)] {
        let mut world = World::new(&file(ONE), protection.as_ref());
        for file in &files {
            world.reload(file, gap);
            world.assert_at(file);
        }
    }
}

#[test]
fn an_address_that_does_not_answer_costs_nothing() {
    let mut world = World::new(&file(ONE), None);
    world.reload(&file(ONE).replace("10.0.0.3", DEAD), 10);
    world.run(ms(20_000));
    assert!(links(world.node(3).member()).links().all(|link| !link.connected));
    let mended = file(ONE).replace("10.0.0.3", "10.0.0.33");
    world.reload(&mended, 10);
    world.assert_at(&mended);
}

#[test]
fn a_move_can_be_taken_back_at_any_moment() {
    let mut world = World::new(&file(ONE), None);
    for after in (0..3000).step_by(150) {
        world.reload(&file(ONE).replace("10.0.0.3", "10.0.0.33"), 10);
        world.run(ms(after));
        world.reload(&file(ONE), 200);
        world.assert_at(&file(ONE));
    }
}

#[test]
fn a_key_that_is_expected_is_accepted_for_so_long() {
    let mut world = World::new(&file(ONE), Some(&key(1)));
    let now = world.net.now;
    for node in [2, 3] {
        world.with_links(node, |links| links.expect_protection(now + Duration::from_secs(3), key(2)));
    }
    world.with_links(1, |links| {
        links.load_protection(now, Some(key(2)));
        links.activate_protection();
    });
    world.run(ms(2900));
    assert_eq!((world.changes(), links(world.node(2).member()).refusals().other_key), (0, 0));
    world.run(ms(1000));
    assert!(links(world.node(2).member()).refusals().other_key > 0);
}

#[test]
fn a_key_that_others_have_announced_first_comes_into_use_at_once() {
    let mut world = World::new(&file(ONE), Some(&key(1)));
    let now = world.net.now;
    let name = world.with_links(2, |links| links.load_protection(now, Some(key(2))));
    world.with_links(1, |links| {
        assert!(!links.announced(now, NodeId(2), name) && !links.announced(now, NodeId(3), name));
        links.load_protection(now, Some(key(2)));
        assert!(links.announced(now, NodeId(1), name));
    });
}
