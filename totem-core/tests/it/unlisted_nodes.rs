//! A multicast group is all that some files name: whoever speaks to it is a member.

use crate::members::{Datagram, Members, Process, Router};
use bytes::Bytes;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::{Driver, ms, seconds};
use totem_core::member::{Config, Identity, LinkIx, Member, Peer, Transport};
use totem_core::wire::NodeId;

const GROUP: &str = "239.192.7.1:5405";

fn address(node: u32) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, node as u8], 5405))
}

fn member(node: u32) -> Member {
    let transport = Transport::Udp { group: GROUP.parse().unwrap() };
    let peers = vec![Peer { node: NodeId(node), addresses: vec![address(node)] }];
    let config = Config { transport, peers, block_unlisted: false, ..Config::for_nodes(&[NodeId(node)]) };
    Member::new(config.without_quorum(), Identity::new(NodeId(node), node.into()), Duration::ZERO).unwrap()
}

struct Multicast;

impl Router for Multicast {
    fn route(world: &mut Members<Self>, from: usize, link: LinkIx, to: SocketAddr, bytes: Bytes) {
        // Messages to the group leave from the port below.
        let datagram = Datagram { link, from: SocketAddr::new(address(from as u32 + 1).ip(), 5404), bytes };
        for at in (0..3).filter(|&at| to == address(at as u32 + 1) || (to == GROUP.parse().unwrap() && at != from)) {
            world.net.send(from, at, datagram.clone());
        }
    }
}

#[test]
fn nodes_find_each_other_by_their_group() {
    let mut world = Members::stopped(0, 3, Multicast);
    world.net.spurious_wakeups = true;
    (1..=3).for_each(|node| world.spawn(node, Process::Bare(member(node).into())));
    world.wait_for("a ring of three", ms(10), seconds(20), |world| {
        let mut all = world.machines.iter().map(|machine| machine.member().status());
        all.all(|status| status.ring.members.len() == 3 && !status.synchronising)
    });
}
