//! Addresses, links and keys change while the ring runs, on one member after the other: it stays the same ring
//! [LK-16.7].

use std::collections::BTreeMap;
use std::time::Duration;
use totem_core::config::{Config, Host, Mode};
use totem_core::link::{Guard, Knet, Secret, Settings};
use totem_core::member::{self, NodeList};
use totem_core::{Identity, LinkIx, Member, NodeId, Output};

const STEP: Duration = Duration::from_millis(5);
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

struct World {
    members: [Member; 3],
    now: Duration,
    /// Changes of the ring since it was complete.
    changes: usize,
}

impl World {
    fn new(file: &str, protection: Option<&Guard>) -> World {
        let members = [1, 2, 3].map(|n| {
            let (config, now) = (read(file, NodeId(n.into())), Duration::ZERO);
            let settings = Settings {
                config: config.clone(),
                protection: protection.cloned(),
                interface_mtu: mtu(),
                seed: [n; 32],
            };
            let (identity, links) = (Identity::new(NodeId(n.into()), 7), Knet::new(settings, now));
            let mut member = Member::over_links(member::Config::of(&config, None), identity, links, now).unwrap();
            member.introduce(NodeList::of(&config, &BTreeMap::new()));
            member
        });
        let mut world = World { members, now: Duration::ZERO, changes: 0 };
        world.run(3000);
        assert_eq!(world.members[0].status().ring.members.len(), 3);
        World { changes: 0, ..world }
    }

    /// Datagrams arrive only where a socket is open.
    fn run(&mut self, ms: u64) {
        let end = self.now + Duration::from_millis(ms);
        while self.now < end {
            self.now += STEP;
            (0..3).for_each(|at| self.turn(at));
        }
    }

    fn turn(&mut self, at: usize) {
        self.members[at].handle_timeout(self.now);
        while let Some(output) = self.members[at].poll_output() {
            self.changes += usize::from(matches!(output, Output::Configuration(_)));
            let Output::Transmit { link, to, datagram } = output else { continue };
            let Some(from) = links(&self.members[at]).sockets().get(&link.0).copied() else { continue };
            for member in self.members.iter_mut().filter(|_| [from, to].iter().all(|end| end.ip().to_string() != DEAD))
            {
                if let Some((&socket, _)) = links(member).sockets().iter().find(|(_, own)| **own == to) {
                    member.handle_datagram(self.now, LinkIx(socket), from, datagram.clone());
                }
            }
        }
    }

    /// The members read a file, so many milliseconds after each other.
    fn reload(&mut self, file: &str, gap: u64) {
        for at in [1, 2, 0] {
            self.turn(at);
            let member = &mut self.members[at];
            member.with_links(self.now, |links| links.hand_over(mtu()));
            member.reconfigure(self.now, &read(file, member.node())).unwrap();
            self.run(gap);
        }
    }

    /// The links of this file work, nothing is left of others, and the ring has not noticed.
    fn assert_at(&mut self, file: &str) {
        self.run(4000);
        assert_eq!(self.changes, 0, "{file}");
        for member in &self.members {
            let (config, links) = (read(file, member.node()), links(member));
            let own = config.links.iter().map(|link| (link.number, (link.bind, link.port).into())).collect();
            assert_eq!(links.sockets(), &own, "{file}");
            assert_eq!(links.links().filter(|link| link.connected).count(), 2 * own.len(), "{file}");
            assert_eq!(member.lists().differences().first(), None, "{file}");
        }
    }
}

fn mtu() -> BTreeMap<u8, u32> {
    (0..8).map(|link| (link, 1500)).collect()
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
    world.run(20_000);
    assert!(links(&world.members[2]).links().all(|link| !link.connected));
    let mended = file(ONE).replace("10.0.0.3", "10.0.0.33");
    world.reload(&mended, 10);
    world.assert_at(&mended);
}

#[test]
fn a_move_can_be_taken_back_at_any_moment() {
    let mut world = World::new(&file(ONE), None);
    for after in (0..3000).step_by(150) {
        world.reload(&file(ONE).replace("10.0.0.3", "10.0.0.33"), 10);
        world.run(after);
        world.reload(&file(ONE), 200);
        world.assert_at(&file(ONE));
    }
}

#[test]
fn a_key_that_is_expected_is_accepted_for_so_long() {
    let mut world = World::new(&file(ONE), Some(&key(1)));
    let now = world.now;
    for member in &mut world.members[1..] {
        member.with_links(now, |links| links.expect_protection(now + Duration::from_secs(3), key(2)));
    }
    world.members[0].with_links(now, |links| {
        links.load_protection(now, Some(key(2)));
        links.activate_protection();
    });
    world.run(2900);
    assert_eq!((world.changes, links(&world.members[1]).refusals().other_key), (0, 0));
    world.run(1000);
    assert!(links(&world.members[1]).refusals().other_key > 0);
}

#[test]
fn a_key_that_others_have_announced_first_comes_into_use_at_once() {
    let mut world = World::new(&file(ONE), Some(&key(1)));
    let now = world.now;
    let name = world.members[1].with_links(now, |links| links.load_protection(now, Some(key(2)))).unwrap();
    world.members[0].with_links(now, |links| {
        assert!(!links.announced(now, NodeId(2), name) && !links.announced(now, NodeId(3), name));
        links.load_protection(now, Some(key(2)));
        assert!(links.announced(now, NodeId(1), name));
    });
}
