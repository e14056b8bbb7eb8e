//! What ends with the coordinator's role, and what outlasts it.

use super::fixture::{Cluster, DUMMY};
use policy_core::coordinator::controller::{CibWrite, Controller, NodeId, Output, State};

/// Makes one of two nodes give the role to the other.
fn step_down(cluster: &mut Cluster, id: NodeId) {
    cluster.with(3 - id, |c, now| {
        c.handle_disk(now, false, true);
        c.handle_group(now, &[], &[]);
    });
    cluster.with(id, |c, now| c.handle_disk(now, true, true));
    cluster.pass(10);
    assert_eq!((cluster.dc(), cluster.state(id)), (Some(3 - id), State::NotDc));
}

/// Tools wait until the graph of a node is complete.
#[test]
fn a_former_coordinator_has_no_transition() {
    let mut cluster = Cluster::new("").up(2);
    cluster.hanging.push(("d".into(), "start".into()));
    cluster.change(CibWrite::Merge { xml: format!("<resources>{DUMMY}</resources>") });
    cluster.pass(2);
    let graph = |cluster: &Cluster| {
        let status = cluster.members[&1].controller.status();
        (status.graph_complete, status.in_flight)
    };
    assert_eq!(graph(&cluster), (false, 1));
    step_down(&mut cluster, 1);
    assert_eq!(graph(&cluster), (true, 0));
}

/// A late graph or result of the first term must not match anything in the second.
#[test]
fn numbers_go_on_when_a_node_coordinates_again() {
    let mut cluster = Cluster::new(DUMMY).up(2);
    let numbers = |cluster: &Cluster| {
        let controller = &cluster.members[&1].controller;
        (controller.schedule_request().reference, controller.status().join_confirmed.unwrap().1)
    };
    let first = numbers(&cluster);
    step_down(&mut cluster, 1);
    step_down(&mut cluster, 2);
    let second = numbers(&cluster);
    assert!(second.0 > first.0 && second.1 > first.1, "{first:?} {second:?}");
}

/// For a coordinator, that failure starts the join again.
#[test]
fn a_former_coordinator_ignores_the_failure_of_its_distribution() {
    let mut cluster = Cluster::new("").up(2);
    let mut distribution = None;
    cluster.with(1, Controller::handle_foreign_copy);
    // Both nodes vote and join, but the distribution of the CIB does not end.
    while distribution.is_none() {
        let mut outputs = Vec::new();
        for (&id, member) in &mut cluster.members {
            outputs.extend(std::iter::from_fn(|| member.controller.poll_output()).map(|output| (id, output)));
        }
        assert!(!outputs.is_empty(), "the join is stuck");
        for (from, output) in outputs {
            match output {
                Output::Send { to, message } => {
                    (1..=2).for_each(|id| cluster.with(id, |c, now| c.handle_message(now, from, to, message.clone())));
                }
                Output::SyncCib { call, .. } => distribution = Some(call),
                _ => {}
            }
        }
    }
    // A node does not win right after it has lost.
    cluster.pass(3);
    cluster.with(1, |c, now| {
        c.handle_disk(now, true, true);
        c.handle_foreign_copy(now);
    });
    cluster.pass(10);
    assert_eq!((cluster.dc(), cluster.state(1)), (Some(2), State::NotDc));
    cluster.with(1, |c, now| c.handle_synced(now, distribution.unwrap(), false));
    assert_eq!(cluster.state(1), State::NotDc);
}
