//! Requests take effect in order, and each says truly how it has ended.

use crate::cluster::{Cluster, NODES};
use harness_node::{Outcome, Request, RequestError};
use rand::RngExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

fn crm(line: &str) -> Request {
    Request::Crm(line.to_owned())
}

fn running(cluster: &Cluster, resource: &str) -> Vec<String> {
    let plan = cluster.node(0).cluster().unwrap().plan(1_800_000_000).unwrap();
    plan.running(resource).iter().map(ToString::to_string).collect()
}

fn value(cluster: &Cluster, at: usize, name: &str) -> Option<u64> {
    let cib = cluster.node(at).cib();
    let pair = cib.descendants(cib.root()).find(|&pair| cib.attr(pair, "name") == Some(name))?;
    cib.attr(pair, "value")?.parse().ok()
}

type Edit = fn(policy_core::Cluster) -> policy_core::Cluster;

#[test]
fn a_start_directly_after_a_stop_counts() {
    let mut cluster = Cluster::new(1);
    for _ in 0..3 {
        cluster.request(0, crm("resource stop job"));
        cluster.request(0, crm("resource start job"));
        cluster.pass(20_000);
        assert_eq!(cluster.world.lock().unwrap().running.len(), 1);
    }
    assert_eq!(Vec::from_iter(cluster.outcomes.values()), [&Outcome::Stored; 6]);
}

#[test]
fn a_change_builds_on_the_one_before() {
    let mut cluster = Cluster::new(1);
    let first = cluster.call(1, |node, now| node.change(now, |it| it.service("a", "ocf:demo:Copy")));
    let wrong = cluster.call(1, |node, now| node.change(now, |it| it.param("a", "x", 1).prefers("b", "n2", 1)));
    let last = cluster.ask(1, |node, now| node.change(now, |it| it.prefers("a", "n2", 100)));
    assert_eq!((&cluster.outcomes[&(1, first)], last), (&Outcome::Stored, Outcome::Stored));
    let Outcome::Refused(RequestError::Cluster(error)) = &cluster.outcomes[&(1, wrong)] else {
        panic!("there is no b")
    };
    std::assert_matches!(error, policy_core::ClusterError::UnknownResource { name, .. } if name == "b");
    cluster.pass(3000);
    assert_eq!((running(&cluster, "a"), value(&cluster, 0, "x")), (vec!["n2".to_owned()], None));
}

#[test]
fn without_quorum_nothing_succeeds_even_if_it_changes_nothing() {
    let mut cluster = Cluster::unstarted(1, NODES);
    cluster.hosts[1..].iter_mut().for_each(|host| host.boots_at = crate::cluster::NEVER);
    for milliseconds in [5, 30_000] {
        cluster.pass(milliseconds);
        for request in [crm("resource stop job"), crm("resource start job"), Request::Configure(String::new())] {
            assert_eq!(cluster.ask(0, |node, now| node.submit(now, request)), Outcome::Refused(RequestError::NoQuorum));
        }
        assert_eq!(cluster.ask(0, |node, now| node.change(now, |it| it)), Outcome::Refused(RequestError::NoQuorum));
    }
}

#[test]
fn a_change_can_only_configure() {
    let mut cluster = Cluster::new(1);
    let changes: [(Edit, &str); 5] = [
        (|_| policy_core::Cluster::new(), "the one that the change was given"),
        (|it| it.lost("n1"), "'the state of n1' is not a part of the configuration"),
        (|it| it.online("n7"), "there is no node 'n7'"),
        (|it| it.service("shop/web", "ocf:demo:Copy"), "encode_name"),
        (|it| it.timeout("job", "strat", Duration::from_secs(1)), "one of the actions start, stop"),
    ];
    for (change, cause) in changes {
        let outcome = cluster.ask(0, |node, now| node.change(now, change));
        std::assert_matches!(&outcome, Outcome::Refused(error) if error.to_string().contains(cause));
    }
}

#[test]
fn a_timeout_is_in_force() {
    let mut cluster = Cluster::new(1);
    let change = |it: policy_core::Cluster| it.timeout("job", "stop", Duration::from_secs(1)).disable("job");
    assert_eq!(cluster.ask(0, |node, now| node.change(now, change)), Outcome::Stored);
    cluster.pass(10_000);
    assert_eq!(cluster.world.lock().unwrap().fenced, 1, "the stop takes four seconds");
}

#[test]
fn the_copy_with_the_highest_score_is_promoted() {
    let (mut cluster, second) = (Cluster::new(1), Duration::from_secs(1));
    let name = policy_core::encode_name("550e8400-e29b/Db");
    let db = name.clone();
    let change = move |it: policy_core::Cluster| {
        it.service(&db, "ocf:demo:Copy").promotable("all", &db).monitor(&db, second).monitor_promoted(&db, 2 * second)
    };
    assert_eq!(cluster.ask(0, |node, now| node.change(now, change)), Outcome::Stored);
    for (scores, expected) in [
        (vec![], ["n0", "n1", "n2"]),
        (vec![(1, 5), (2, 3)], ["n0", "n1 (promoted)", "n2"]),
        (vec![(2, 3)], ["n0", "n1", "n2 (promoted)"]),
    ] {
        cluster.world.lock().unwrap().scores = scores.into_iter().collect();
        cluster.pass(6000);
        assert_eq!(running(&cluster, &name), expected);
    }
}

#[test]
fn the_agents_of_a_removed_service_are_dropped_after_its_stop() {
    let mut cluster = Cluster::new(1);
    let alive = |cluster: &Cluster| Arc::strong_count(&cluster.world.lock().unwrap().copies) - 1;
    let changes: [(Edit, usize); 5] = [
        (|it| it.service("a", "ocf:demo:Copy").service("b", "ocf:demo:Copy"), 2 * NODES),
        (|it| it.disable("a"), 2 * NODES),
        (|it| it.remove("a"), NODES),
        (|it| it.option("stop-removed-resources", false).remove("b"), 1),
        (|it| it.option("stop-removed-resources", true), 0),
    ];
    for (change, expected) in changes {
        assert_eq!(cluster.ask(0, |node, now| node.change(now, change)), Outcome::Stored);
        cluster.pass(5000);
        assert_eq!(alive(&cluster), expected);
    }
}

#[test]
fn requests_end_before_their_node() {
    let mut cluster = Cluster::new(1);
    cluster.call(0, |node, now| node.shutdown(now));
    let mut requests = Vec::new();
    while cluster.hosts[0].node.is_some() {
        let number = requests.len();
        requests.push(cluster.call(0, |node, now| node.change(now, move |it| it.attribute("n1", "x", number))));
        cluster.pass(100);
    }
    assert_eq!(cluster.outcomes.keys().map(|(_, id)| *id).collect::<Vec<_>>(), requests);
    std::assert_matches!(cluster.outcomes.values().last(), Some(Outcome::Refused(_)));
}

/// Each node counts in an attribute of its own, and marks each request with another.
#[test]
#[ignore = "slow"]
fn outcomes_are_true_under_partitions() {
    let mut counts = [0; 3];
    for seed in testkit::seeds(0..4) {
        let (mut cluster, mut outcomes) = (Cluster::new(seed), Vec::new());
        let no_fencing = |it: policy_core::Cluster| it.remove("job").option("fencing-enabled", false);
        assert_eq!(cluster.ask(0, |node, now| node.change(now, no_fencing)), Outcome::Stored);
        for number in 0..40 {
            let [at, victim] = [(); 2].map(|()| cluster.net.rng.random_range(0..NODES));
            let change = move |it: policy_core::Cluster| {
                it.attribute(format!("n{at}"), format!("mark{number}"), 1).attribute("n0", format!("last{at}"), number)
            };
            outcomes.push((at, number, cluster.call(at, |node, now| node.change(now, change))));
            let [delay, pause] = [12u64, 60].map(|most| cluster.net.rng.random_range(0..most).pow(2));
            cluster.pass(delay);
            match cluster.net.rng.random_range(0..6) {
                0 => cluster.net.partition(|other| other == victim),
                1 => cluster.net.partition(|other| other == at),
                2 | 3 => cluster.net.heal(),
                _ => continue,
            }
            cluster.pass(pause);
        }
        cluster.net.heal();
        cluster.pass(40_000);
        for (at, number, id) in outcomes {
            let (mark, last) = (value(&cluster, 0, &format!("mark{number}")), value(&cluster, 0, &format!("last{at}")));
            let (kind, holds) = match &cluster.outcomes[&(at, id)] {
                Outcome::Stored => (0, mark.is_some() && last >= Some(number)),
                Outcome::Refused(_) => (1, mark.is_none()),
                _ => (2, true),
            };
            assert!(holds, "seed {seed}, request {number}: {:?}, {mark:?}, {last:?}", cluster.outcomes[&(at, id)]);
            counts[kind] += 1;
        }
    }
    assert!(counts.iter().all(|&count| count > 0), "stored, refused, unknown: {counts:?}");
}

#[test]
fn changes_on_two_members_take_effect_one_after_the_other() {
    let pairs: [(Edit, Edit, &[&str]); 3] = [
        (|it| it.disable("a"), |it| it.group("g", ["a"]), &["b"]),
        (|it| it.param("a", "x", 1), |it| it.param("a", "y", 2).disable("b"), &["a"]),
        (|it| it.disable("a").enable("b"), |it| it.disable("b").enable("a"), &["a", "b"]),
    ];
    for (first, second, survivors) in pairs {
        let mut cluster = Cluster::new(1);
        let create = |it: policy_core::Cluster| it.service("a", "ocf:demo:Copy").service("b", "ocf:demo:Copy");
        assert_eq!(cluster.ask(0, |node, now| node.change(now, create)), Outcome::Stored);
        let requests =
            [(0, first), (1, second)].map(|(at, edit)| (at, cluster.call(at, |it, now| it.change(now, edit))));
        cluster.pass(10_000);
        assert!(requests.iter().all(|key| cluster.outcomes[key] == Outcome::Stored), "{:?}", cluster.outcomes);
        let up = Vec::from_iter(["a", "b"].into_iter().filter(|name| !running(&cluster, name).is_empty()));
        std::assert_matches!(&up[..], [one] if survivors.contains(one));
    }
}

#[test]
fn a_change_that_finds_nothing_to_do_in_a_stale_copy_is_computed_again() {
    let mut cluster = Cluster::new(1);
    assert_eq!(cluster.ask(0, |node, now| node.change(now, |it| it.enable("job"))), Outcome::Stored);
    let stop = cluster.call(0, |node, now| node.change(now, |it| it.disable("job")));
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = calls.clone();
    let enable = move |it: policy_core::Cluster| {
        counted.fetch_add(1, Ordering::Relaxed);
        it.enable("job")
    };
    cluster.pass_until(5000, |cluster| cluster.node(0).cib().write().contains("Stopped"));
    assert!(!cluster.node(2).cib().write().contains("Stopped"), "the copy of n2 is stale");
    assert_eq!(cluster.ask(2, |node, now| node.change(now, enable)), Outcome::Stored);
    cluster.pass(10_000);
    assert_eq!((&cluster.outcomes[&(0, stop)], calls.load(Ordering::Relaxed)), (&Outcome::Stored, 2));
    assert_eq!(cluster.world.lock().unwrap().running.len(), 1);
}

#[test]
fn an_error_in_a_stale_copy_is_not_reported() {
    let mut cluster = Cluster::new(1);
    cluster.call(0, |node, now| node.change(now, |it| it.service("a", "ocf:demo:Copy")));
    cluster.pass_until(5000, |cluster| cluster.node(0).cib().write().contains("Copy"));
    assert!(!cluster.node(2).cib().write().contains("Copy"), "the copy of n2 is stale");
    assert_eq!(cluster.ask(2, |node, now| node.change(now, |it| it.disable("a"))), Outcome::Stored);
}

#[test]
fn a_standby_until_reboot_ends_with_the_next_request() {
    let mut cluster = Cluster::new(1);
    let (node, name, value) = ("n1".to_owned(), "standby".to_owned(), Some("on".to_owned()));
    cluster.request(0, Request::Attribute { node, name, value, delay_ms: None, permanent: false });
    cluster.request(0, Request::Standby { node: "n1".to_owned(), standby: false });
    cluster.pass(5000);
    assert!(!cluster.node(0).cib().write().contains(r#"name="standby" value="on""#));
}

#[test]
fn a_change_that_no_member_stores_is_unknown_and_takes_effect() {
    let mut cluster = Cluster::new(1);
    cluster.storage_hangs = true;
    for _ in 0..2 {
        let stop = cluster.call(0, |node, now| node.change(now, |it| it.disable("job")));
        cluster.pass(30_000);
        assert_eq!((&cluster.outcomes[&(0, stop)], running(&cluster, "job")), (&Outcome::Unknown, Vec::new()));
    }
    cluster.storage_hangs = false;
    cluster.pass(5000);
    assert_eq!(cluster.ask(0, |node, now| node.change(now, |it| it.disable("job"))), Outcome::Stored);
}
