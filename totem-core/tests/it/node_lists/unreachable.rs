//! What members say about nodes that they cannot reach [LK-9.11].

use super::{World, file};
use testnet::{Driver, seconds};
use totem_core::link::Knet;
use totem_core::member::Symptom;
use totem_core::wire::NodeId;

const SILENT: &str = "UDP to n2 at 10.0.0.2:5405 gets no answer: it is not running, or UDP is blocked";

/// Two members, with the largest datagram that reaches each.
fn pair(largest: &[(u32, usize)]) -> World {
    let mut world = World::new();
    world.router.largest.extend(largest.iter().copied());
    for node in [1, 2] {
        world.start(node, &file(&[1, 2]));
        world.with(node, |member, now| member.with_links(now, Knet::detect_black_holes));
        world.with(node, |member, _| member.diagnose_links());
    }
    world.run(seconds(20));
    world
}

/// What node 1 reports as faults, and as merely unanswered.
fn said(world: &World) -> [String; 2] {
    let lists = world.node(1).member().lists();
    [
        lists.differences().iter().map(ToString::to_string).collect(),
        lists.unanswered().map(ToString::to_string).collect(),
    ]
}

#[test]
fn silence_is_a_fault_only_while_there_is_evidence() {
    let mut world = pair(&[(1, 0), (2, 0)]);
    assert_eq!(said(&world), ["", SILENT]);
    for symptom in [Symptom::Rejected, Symptom::OnlyTcp] {
        world.with(1, |member, now| member.handle_symptom(now, ([10, 0, 0, 2], 5405).into(), symptom));
        world.run(seconds(1));
        assert_eq!(said(&world), ["UDP to n2 at 10.0.0.2:5405 is rejected by a firewall", ""]);
    }
    world.run(seconds(5));
    assert_eq!(said(&world), ["", SILENT]);
    world.router.largest.clear();
    world.run(seconds(5));
    assert_eq!(said(&world), ["", ""]);
    assert_eq!(world.members(1), [1, 2]);
}

#[test]
fn the_blocked_direction_is_named() {
    let [_, unanswered] = said(&pair(&[(2, 0)]));
    assert_eq!(unanswered, "UDP to n2 at 10.0.0.2:5405 gets no answer, although the other direction works");
}

#[test]
fn a_path_below_the_minimum_mtu_is_named() {
    let fault = "UDP to n2 at 10.0.0.2:5405 passes only in small datagrams: the path needs an MTU of 576 bytes";
    assert_eq!(said(&pair(&[(2, 300)])), [fault, ""]);
    assert_eq!(said(&pair(&[(2, 576 - 28)])), ["", ""]);
}

#[test]
fn nothing_is_said_of_a_member_that_has_ended() {
    let mut world = pair(&[]);
    world.stop(2);
    world.with(1, |member, now| member.handle_hang_up(now, NodeId(2)));
    world.run(seconds(20));
    assert_eq!(said(&world), ["", ""]);
}
