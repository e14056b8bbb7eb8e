//! A node's process restarts while its service goes on running.

use crate::cluster::{Cluster, NODES};
use cib_core::cib::{self, Operation};
use harness_node::Request;

fn holder(cluster: &Cluster) -> Option<usize> {
    cluster.world.lock().unwrap().running.first().copied()
}

#[test]
fn a_deleted_resource_is_stopped_after_a_restart() {
    let mut cluster = Cluster::new(1);
    let (at, job) = (holder(&cluster).unwrap(), "<primitive id='job'/>".parse().unwrap());
    let request = Box::new(cib::Request::new(Operation::Delete).section("resources").input(job));
    cluster.request(at, Request::Cib { number: 1, request });
    cluster.pass(2000);
    assert_eq!((holder(&cluster), &cluster.acknowledged[..]), (Some(at), &[1][..]), "the stop takes longer");
    cluster.restart_process(at);
    cluster.pass(60_000);
    assert_eq!(holder(&cluster), None);
}

#[test]
fn a_shutdown_right_after_a_restart_stops_the_service() {
    let mut cluster = Cluster::new(1);
    let at = holder(&cluster).unwrap();
    cluster.restart_process(at);
    cluster.hosts[at].node.as_mut().unwrap().shutdown(cluster.net.now);
    // The cluster checks each clean exit.
    cluster.pass_until(60_000, |cluster| cluster.hosts[at].node.is_none());
    assert!(cluster.hosts[at].node.is_none());
}

/// A cluster, and the machine of the job, which has just lost the job's program.
fn without_program(names_boots: bool) -> (Cluster, usize) {
    let mut cluster = Cluster { names_boots, ..Cluster::unstarted(1, NODES) };
    cluster.pass(8000);
    let at = holder(&cluster).unwrap();
    cluster.world.lock().unwrap().uninstalled = Some(at);
    (cluster, at)
}

#[test]
fn a_service_that_cannot_be_probed_after_a_restart_is_stopped_first() {
    for (before, after) in [(true, true), (false, false), (true, false), (false, true)] {
        let (mut cluster, at) = without_program(before);
        cluster.names_boots = after;
        cluster.restart_process(at);
        cluster.pass(20_000);
        assert!(cluster.has_logged("its agent cannot check that"));
        // The agent checks that the job never runs twice.
        assert!(holder(&cluster).is_some_and(|other| other != at));
    }
}

#[test]
fn a_service_that_cannot_be_probed_after_a_reboot_needs_no_stop() {
    let (mut cluster, at) = without_program(true);
    (0..NODES).for_each(|at| cluster.crash(at));
    cluster.pass(60_000);
    assert!(!cluster.has_logged("its agent cannot check that"));
    assert!(holder(&cluster).is_some_and(|other| other != at));
}

#[test]
fn a_service_that_cannot_be_stopped_either_has_its_machine_fenced_once_each_time() {
    let (mut cluster, _) = without_program(false);
    cluster.world.lock().unwrap().cannot_stop = true;
    let mut machines = Vec::new();
    for fencings in 1..=3 {
        let at = holder(&cluster).unwrap();
        machines.push(at);
        cluster.world.lock().unwrap().uninstalled = Some(at);
        cluster.restart_process(at);
        cluster.pass(40_000);
        assert!(holder(&cluster).is_some_and(|other| other != at));
        assert_eq!((cluster.world.lock().unwrap().fenced, cluster.node(at).group().len()), (fencings, NODES));
        cluster.world.lock().unwrap().uninstalled = None;
        let cleanup = Request::CleanUp { resource: None, node: None };
        cluster.request(at, cleanup);
        cluster.pass(15_000);
    }
    assert!(machines[1..].contains(&machines[0]), "an earlier fencing must not count: {machines:?}");
}

#[test]
fn a_single_machine_goes_on_without_a_service_that_it_has_lost() {
    let mut cluster = Cluster { is_alone: true, ..Cluster::unstarted(1, 1) };
    cluster.pass(30_000);
    assert_eq!(holder(&cluster), Some(0));
    cluster.world.lock().unwrap().uninstalled = Some(0);
    cluster.crash(0);
    cluster.pass(40_000);
    assert!(!cluster.has_logged("its agent cannot check that") && !cluster.node(0).running("switch").is_empty());
}
