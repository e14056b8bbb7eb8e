//! Each member tells its program what happens in the cluster.

use crate::cluster::{Cluster, NODES};
use harness_node::{Event, FenceAction, Outcome, Request, RequestError};
use std::time::Duration;

/// Takes the events about resources and fencing that a node has reported.
fn take(cluster: &mut Cluster, at: usize) -> Vec<String> {
    use Event::*;
    let own = cluster.log.extract_if(.., |(node, _)| *node == at).map(|(_, event)| event);
    let typed = own.filter(|it| {
        matches!(it, Started { .. } | Stopped { .. } | Promoted { .. } | Demoted { .. } | Failed { .. } | Fenced { .. })
    });
    typed.map(|event| event.to_string()).filter(|text| !text.starts_with("switch")).collect()
}

fn assert_agrees_with_the_scheduler(cluster: &Cluster) {
    for node in cluster.hosts.iter().flat_map(|host| &host.node) {
        let plan = node.cluster().unwrap().plan(1_800_000_000).unwrap();
        for name in ["job", "switch", "db", "dbs", "nothing"] {
            assert_eq!(node.running(name), plan.running(name), "{name} on {}", node.name());
        }
    }
}

#[test]
fn a_clean_start_and_shutdown_warn_of_nothing() {
    let mut cluster = Cluster::new(1);
    for at in 0..NODES {
        let joined = cluster.log.iter().filter(|it| it.0 == at && matches!(it.1, Event::Joined { .. }));
        assert_eq!((joined.count(), cluster.log.contains(&(at, Event::Quorum(true)))), (NODES, true));
    }
    cluster.call(2, |node, now| node.shutdown(now));
    cluster.pass(20_000);
    assert!(cluster.log.contains(&(0, Event::Left { node: "n2".into() })));
    cluster.log.retain(|(_, event)| matches!(event, Event::Warning(_) | Event::Failed { .. }));
    assert_eq!(cluster.log, []);
}

#[test]
fn all_members_report_a_failover_and_no_cleanup() {
    let mut cluster = Cluster::new(1);
    assert_agrees_with_the_scheduler(&cluster);
    let old = *cluster.world.lock().unwrap().running.first().unwrap();
    cluster.request(0, Request::CleanUp { resource: None, node: None });
    cluster.pass(3000);
    (0..NODES).for_each(|at| assert_eq!(take(&mut cluster, at), [format!("job has started on n{old}")]));
    cluster.net.partition(|at| at == old);
    cluster.pass(15_000);
    let new = *cluster.world.lock().unwrap().running.first().unwrap();
    for at in (0..NODES).filter(|&at| at != old) {
        let expected =
            [format!("n{old} was fenced"), format!("job has stopped on n{old}"), format!("job has started on n{new}")];
        assert_eq!(take(&mut cluster, at), expected);
    }
    cluster.net.heal();
    cluster.pass(20_000);
    assert_agrees_with_the_scheduler(&cluster);
}

#[test]
fn a_panic_of_a_monitor_is_a_failure_of_its_service() {
    let (mut cluster, second) =
        (Cluster { catches_panics: true, ..Cluster::unstarted(1, NODES) }, Duration::from_secs(1));
    cluster.pass(8000);
    cluster.log.clear();
    let add = move |it: policy_core::Cluster| {
        let it =
            it.service("db", "ocf:demo:Database").promotable("dbs", "db").copies("dbs", 1).prefers("db", "n1", 100);
        it.monitor("db", 2 * second).monitor_promoted("db", second)
    };
    assert_eq!(cluster.ask(0, |node, now| node.change(now, add)), Outcome::Stored);
    cluster.pass(5000);
    cluster.world.lock().unwrap().monitor_panics = Some(1);
    cluster.pass(8000);
    let start = ["db has started on n1", "db is promoted on n1"];
    let failure = [
        "monitor of db has failed on n1: the agent has panicked: a bug",
        "db is no longer promoted on n1",
        "db has stopped on n1",
    ];
    (0..NODES).for_each(|at| assert_eq!(take(&mut cluster, at), [&start[..], &failure, &start].concat()));
    assert_agrees_with_the_scheduler(&cluster);
}

#[test]
fn a_fencing_is_stored_only_if_it_has_succeeded() {
    let mut cluster = Cluster { catches_panics: true, ..Cluster::unstarted(1, NODES) };
    cluster.pass(8000);
    let fence = |cluster: &mut Cluster, target: &str, action| {
        cluster.ask(0, |node, now| node.submit(now, Request::Fence { number: 0, target: target.into(), action }))
    };
    assert_eq!(fence(&mut cluster, "n2", "of".into()), Outcome::Refused(RequestError::FenceAction("of".into())));
    assert_eq!(fence(&mut cluster, "n4", FenceAction::Off), Outcome::Refused(RequestError::Node("n4".into())));
    cluster.world.lock().unwrap().fencing_panics = true;
    let outcome = cluster.ask(0, |node, now| node.submit(now, Request::Crm("node fence n2".into())));
    std::assert_matches!(outcome, Outcome::Refused(RequestError::FencingFailed(_)));
    assert!(cluster.log.contains(&(0, Event::FencingFailed { node: "n2".into() })));
    cluster.world.lock().unwrap().fencing_panics = false;
    assert_eq!(fence(&mut cluster, "n2", FenceAction::Off), Outcome::Stored);
    assert_eq!(cluster.world.lock().unwrap().fenced, 1);
}

#[test]
fn a_node_without_quorum_fences_nobody() {
    let mut cluster = Cluster::new(1);
    assert_eq!(cluster.ask(0, |node, now| node.change(now, |it| it.remove("job"))), Outcome::Stored);
    cluster.pass(6000);
    // So n0 survives its own fencing.
    cluster.world.lock().unwrap().fencing_lies = true;
    cluster.net.partition(|at| at == 0);
    cluster.pass(8000);
    let fence = Request::Fence { number: 0, target: "n1".into(), action: FenceAction::Off };
    for request in [fence, Request::Crm("node fence n1".into())] {
        assert_eq!(cluster.ask(0, |node, now| node.submit(now, request)), Outcome::Refused(RequestError::NoQuorum));
    }
}

#[test]
fn a_service_on_a_node_that_is_lost_during_its_shutdown_runs_until_the_fencing() {
    let mut cluster = Cluster::new(1);
    let at = *cluster.world.lock().unwrap().running.first().unwrap();
    let other = (at + 1) % NODES;
    cluster.call(at, |node, now| node.shutdown(now));
    cluster.pass(500);
    cluster.net.partition(|it| it == at);
    let is_listed = |it: &Cluster| it.node(other).running("job").iter().any(|place| place.node == format!("n{at}"));
    cluster.pass_until(20_000, |it| !is_listed(it));
    assert!(!is_listed(&cluster) && !cluster.world.lock().unwrap().running.contains(&at));
}
