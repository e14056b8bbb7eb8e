//! Members with native encryption, on a network that records and replays everything: unchanged, altered, to other
//! nodes, to the sender, and to later incarnations.

use crate::members::{Datagram, Members, Process, Router, address_of, node_at};
use bytes::Bytes;
use rand::RngExt;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::Driver;
use totem_core::config::{Config, Host, Mode};
use totem_core::groups::GroupName;
use totem_core::link::{Refusals, Secret};
use totem_core::member::{FailureDetectors, Identity, LinkIx};
use totem_core::ring::Guarantee;
use totem_core::wire::NodeId;

const NODES: u32 = 3;

fn config(me: u32, model: &str) -> Config {
    let list: String = (1..=NODES)
        .map(|n| format!("node {{\nring0_addr: 10.96.0.{n}\nring1_addr: 10.95.0.{n}\nname: n{n}\nnodeid: {n}\n}}\n"))
        .collect();
    let text = format!(
        "totem {{\nversion: 2\ncluster_name: c\n\
         token: 1000\nlink_mode: active\n\
         {model}}}\nquorum {{\nprovider: corosync_votequorum\n\
         }}\nnodelist {{\n{list}}}\n"
    );
    Config::read(&text, Mode::Legacy, &Host::new(format!("n{me}"), [])).unwrap()
}

type World = Members<Recorder>;

#[derive(Default)]
struct Recorder {
    /// Every datagram, with its receiver.
    recorded: Vec<(u32, Datagram)>,
    attack: bool,
    attacks: u64,
    /// A router lets nothing through to this member, and reports every datagram.
    rejected: Option<u32>,
}

impl Router for Recorder {
    fn route(world: &mut World, from: usize, link: LinkIx, to: SocketAddr, bytes: Bytes) {
        let sender = from as u32 + 1;
        if world.router.rejected == Some(node_at(to)) {
            return world.with(sender, |member, now| member.handle_refused(now, link, to));
        }
        world.forward(from, link, to, bytes.clone());
        world.router.recorded.push((node_at(to), Datagram { link, from: address_of(sender, to), bytes }));
        if world.router.attack {
            world.play_again();
        }
    }
}

impl World {
    fn start(&mut self, node: u32) {
        let identity = Identity { ring_sequence: self.node(node).ring_sequence, ..Identity::new(NodeId(node), 7) };
        let key = Secret::new("c", &[7; 256]).unwrap();
        let mut member = self.over_links(&config(node, "crypto_model: metronome\n"), identity, Some(key.into()));
        member.join(GroupName::new("g").unwrap()).unwrap();
        self.spawn(node, Process::Bare(member.into()));
    }

    /// One datagram out of all that was ever sent: to whom it went, to somebody else, or altered.
    fn play_again(&mut self) {
        let (rng, recorded) = (&mut self.net.rng, &self.router.recorded);
        let (mut to, mut datagram) = recorded[rng.random_range(0..recorded.len())].clone();
        match rng.random_range(0..4) {
            0 => {
                let mut bytes = datagram.bytes.to_vec();
                let at = rng.random_range(0..bytes.len());
                bytes[at] ^= rng.random_range(1..=255u8);
                datagram.bytes = bytes.into();
            }
            1 => {
                to = rng.random_range(1..=NODES);
                datagram.from = address_of(rng.random_range(1..=NODES), datagram.from);
            }
            _ => {}
        }
        self.router.attacks += 1;
        let delay = Duration::from_micros(rng.random_range(0..5000));
        self.net.schedule(delay, to as usize - 1, datagram);
    }

    /// All are in one ring and send messages, which all hear once and in the same order, in that ring.
    #[track_caller]
    fn assert_all_talk(&mut self, stamp: &str) {
        let (before, group) = (self.all_rings(), GroupName::new("g").unwrap());
        assert!(before.iter().all(|rings| rings.last() == Some(&vec![1, 2, 3])), "{before:?}");
        for k in 0..40 {
            for node in 1..=NODES {
                let text = format!("{stamp} {node} {k} {}", "x".repeat(k * 131 % 3000));
                self.with(node, |member, _| member.send(&group, text.into(), Guarantee::Agreed)).unwrap();
            }
            self.run(Duration::from_millis(20));
        }
        assert_eq!(self.all_rings(), before);
        let heard: Vec<_> = self.machines.iter_mut().map(|machine| std::mem::take(&mut machine.heard)).collect();
        assert!(heard.iter().all(|messages| messages.len() == 40 * NODES as usize && *messages == heard[0]));
    }

    fn all_rings(&self) -> Vec<Vec<Vec<u32>>> {
        (1..=NODES).map(|node| self.rings(node)).collect()
    }

    fn refusals(&self, node: u32) -> Refusals {
        self.node(node).member().status().links.unwrap().refusals()
    }
}

#[test]
#[ignore = "slow"]
fn an_attacker_who_replays_and_alters_everything_changes_nothing() {
    for seed in 0..2 {
        let mut world = World::stopped(seed, NODES as usize, Recorder::default());
        (1..=NODES).for_each(|node| world.start(node));
        world.run(Duration::from_secs(8));
        world.router.attack = true;
        world.assert_all_talk("first");

        // One member dies and starts again, while its previous incarnation is still being played.
        world.kill(2);
        world.run(Duration::from_secs(8));
        world.start(2);
        world.run(Duration::from_secs(12));
        world.assert_all_talk("second");

        // All die; the whole record is played to their next incarnations, which must not even notice.
        (1..=NODES).for_each(|node| world.kill(node));
        world.net.queue.cancel(|_| true);
        (1..=NODES).for_each(|node| world.start(node));
        world.run(Duration::from_secs(12));
        world.assert_all_talk("third");
        let counted: Vec<Refusals> = (1..=NODES).map(|node| world.refusals(node)).collect();
        for refusals in &counted {
            assert!(refusals.replayed > 0 && refusals.unproven > 0 && refusals.unauthenticated > 0, "{refusals:?}");
            assert!(refusals.misdirected > 0 && refusals.unlisted > 0, "{refusals:?}");
            assert_eq!(refusals.forged_pongs, 0, "{refusals:?}");
        }
        let Recorder { attacks, recorded, .. } = &world.router;
        println!("seed {seed}: {attacks} of {} datagrams played again; {:?}", recorded.len(), counted[0]);
    }
}

#[test]
fn a_member_ends_by_the_word_of_its_machine_and_not_of_the_network() {
    let mut world = World::stopped(0, NODES as usize, Recorder::default());
    (1..=NODES).for_each(|node| world.start(node));
    let mut detectors = FailureDetectors::default();
    detectors.closed_ports = true;
    (1..=NODES).for_each(|node| world.with(node, |member, _| member.set_failure_detectors(detectors)));
    world.run(Duration::from_secs(8));
    let before = world.all_rings();
    world.router.rejected = Some(2);
    world.run(Duration::from_millis(300));
    world.router.rejected = None;
    world.run(Duration::from_secs(3));
    assert_eq!(world.all_rings(), before, "the token's timeout is longer");

    // A hang-up of one that answers changes nothing either.
    world.with(1, |member, now| member.handle_hang_up(now, NodeId(2)));
    world.run(Duration::from_secs(1));
    assert_eq!(world.all_rings(), before);

    world.kill(2);
    for node in [1, 3] {
        world.with(node, |member, now| member.handle_hang_up(now, NodeId(2)));
    }
    world.run(Duration::from_millis(150));
    for node in [1, 3] {
        assert_eq!(world.rings(node).last(), Some(&vec![1, 3]));
    }
}

/// Reads a `corosync.conf` with these lines in its `totem` section.
fn read(text: &str) -> Result<Config, Box<totem_core::config::Error>> {
    Config::read(
        &format!("totem {{\nversion: 2\n{text}}}\nnodelist {{\nnode {{\nring0_addr: 10.0.0.1\nnodeid: 1\n}}\n}}\n"),
        Mode::Legacy,
        &Host::new("a", ["10.0.0.1".parse().unwrap()]),
    )
    .map_err(Box::new)
}

#[test]
fn the_key_of_the_configuration_names_the_mode() {
    use totem_core::config::CryptoModel;
    let own = read("crypto_model: metronome\n").unwrap();
    assert_eq!(own.totem.crypto_model, CryptoModel::Metronome);
    assert!(own.totem.is_protected() && own.warnings.is_empty());
    let corosync = read("crypto_model: openssl\ncrypto_cipher: aes256\ncrypto_hash: sha256\n").unwrap();
    assert_eq!(corosync.totem.crypto_model, CryptoModel::Corosync);
    let warned = read("crypto_model: metronome\ncrypto_cipher: aes256\ncrypto_hash: sha256\n").unwrap();
    assert_eq!(warned.warnings.len(), 2);
    let error = read("crypto_model: metronome\ncrypto_hash: none\n").unwrap_err();
    assert_eq!(error.report("f"), "crypto_model metronome always encrypts and signs");
    let error = read("crypto_model: gnutls\n").unwrap_err();
    assert_eq!(error.report("f"), "parser error: f:3: Invalid crypto model. Should be nss, openssl or metronome");
}

#[test]
fn what_is_not_supported_is_refused_by_name() {
    use totem_core::config::Error;
    for (text, said, place) in [
        (
            "knet_compression_model: zlib\n",
            "knet_compression_model zlib is not supported: messages are neither compressed nor decompressed here",
            "line 3, totem.knet_compression_model: zlib (allowed: leave the key out, on all nodes)",
        ),
        (
            "interface {\nknet_transport: sctp\n}\n",
            "Unrecognised knet_transport. only 'udp' is supported",
            "line 4, totem.interface.0.knet_transport: sctp (allowed: udp)",
        ),
    ] {
        let error = read(text).unwrap_err();
        assert_eq!(error.report("f"), said);
        let Error::Invalid(invalid) = *error else { panic!("{error}") };
        assert_eq!(invalid.place().as_deref(), Some(place));
    }
    // The manual's word for the default; 3.1.7 refuses it, later releases do not.
    read("knet_compression_model: none\n").unwrap();
}
