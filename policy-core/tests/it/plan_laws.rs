//! What holds for the plans of all described clusters.

use policy_core::{Change, Cluster, ClusterError, Plan, Problem, Step};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const NOW: i64 = 1_800_000_000;
const AGENT: &str = "ocf:demo:Job";
/// These names are not sorted, and give the same ids to different constraints.
const NODES: [&str; 4] = ["host:1", "host-1", "host.1", "host+1"];
const SERVICES: [&str; 4] = ["web", "a-not", "a", "db"];

fn with(nodes: &[&str], services: &[&str]) -> Cluster {
    let cluster = nodes.iter().fold(Cluster::new(), |cluster, &node| cluster.online(node));
    services.iter().fold(cluster, |cluster, &name| cluster.service(name, AGENT))
}

fn applied(cluster: Cluster) -> Cluster {
    cluster.plan(NOW).unwrap().apply()
}

fn stage(plan: &Plan, prefix: &str) -> Option<usize> {
    plan.stages().position(|stage| stage.iter().any(|step| step.to_string().starts_with(prefix)))
}

fn problems(cluster: Cluster) -> String {
    cluster.plan(NOW).unwrap().problems().iter().map(Problem::to_string).collect::<Vec<_>>().join("; ")
}

type Call = (u8, usize, usize);

fn calls(kinds: u8) -> impl Strategy<Value = Vec<Call>> {
    vec((0..kinds, 0..4usize, 0..4usize), 0..10)
}

/// Changes the configuration, except with calls that are refused.
fn configured(start: Cluster, calls: &[Call]) -> Cluster {
    calls.iter().fold(start, |cluster, &(kind, x, y)| {
        let (next, service, other, node) = (cluster.clone(), SERVICES[x], SERVICES[y], NODES[y]);
        let next = match kind {
            0 => next.group(format!("g{y}"), [service]),
            1 => next.cloned(format!("c{y}"), service),
            2 => next.promotable(format!("p{y}"), service),
            3 => next.remove(service).service(service, AGENT),
            4 => next.order(service, other),
            5 => next.colocation(service, other, 50),
            6 => next.apart(service, other),
            7 => next.ban(service, node),
            8 => next.standby(node),
            9 => next.capacity(node, "example.org/gpu", 2).needs(service, "example.org/gpu", 1),
            _ => next.param(service, "note", ["two\nlines", "'a' \"b\" \\", " #ä", ""][y]),
        };
        if next.to_cib().is_ok() { next } else { cluster }
    })
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(64))]

    #[test]
    #[ignore = "slow"]
    fn a_service_starts_only_when_its_last_copy_is_gone(calls in calls(12), monitored: bool) {
        let mut cluster = with(&NODES[..3], &["db"]).fence_device("power", "fence_demo");
        if monitored {
            cluster = cluster.monitor("db", Duration::from_secs(10));
        }
        cluster = applied(cluster.running("db", NODES[0]));
        let mut away = BTreeSet::new();
        let mut active = BTreeSet::from([NODES[0].to_owned()]);
        for (kind, x, y) in calls {
            let (next, node) = (cluster.clone(), NODES[x % 3]);
            let next = match kind {
                0 => next.running("db", node),
                1 => next.failed("db", node),
                2 => next.failed_to_stop("db", node),
                3 => next.failed_to_start("db", node),
                4 => next.offline(node),
                5 => next.online(node),
                6 => next.lost(node),
                7 => next.standby(node),
                8 => next.cleanup("db", node),
                9 => next.remove("db").service("db", AGENT),
                _ => next.remove(node),
            };
            let Ok(plan) = next.plan(NOW) else { continue };
            let was_away = kind == 5 && away.remove(node);
            away.extend(matches!(kind, 4 | 6).then_some(node.to_owned()));
            match kind {
                0..=3 => _ = active.insert(node.to_owned()),
                // The caller vouches for a node that is shut down, or comes back.
                5 if was_away => _ = active.remove(node),
                4 => _ = active.remove(node),
                _ => {}
            }
            let mut left = active.clone();
            for stage in plan.stages() {
                let starts = stage.iter().any(|step| matches!(step, Step::Start { service, .. } if service == "db"));
                prop_assert!(!starts || left.is_empty(), "db may run on {left:?}: {plan:?}");
                for step in stage {
                    match step {
                        Step::Start { service, on } if service == "db" => _ = left.insert(on.clone()),
                        Step::Stop { service, on } | Step::Probe { service, on } if service == "db" => {
                            left.remove(on);
                        }
                        Step::Fence { node } => _ = left.remove(node),
                        _ => {}
                    }
                }
            }
            away.extend(plan.fenced().into_iter().filter(|_| y == 0).map(str::to_owned));
            (cluster, active) = if y == 0 { (plan.apply(), left) } else { (next, active) };
        }
    }

    #[test]
    fn every_ban_and_the_latest_preference_count(calls in calls(4)) {
        let (mut cluster, mut scores, mut bans) = (with(&NODES, &SERVICES), BTreeMap::new(), BTreeSet::new());
        for (at, (kind, x, y)) in (0..).zip(calls) {
            let (service, node) = (SERVICES[1 + x % 2], NODES[y]);
            let spelling = if x < 2 { node.to_uppercase() } else { node.to_owned() };
            cluster = match kind {
                0 => applied(cluster),
                1 => {
                    bans.insert((service, node));
                    cluster.ban(service, spelling)
                }
                _ => {
                    scores.insert((service, node), 100 - at);
                    cluster.prefers(service, spelling, 100 - at)
                }
            };
        }
        let plan = cluster.plan(NOW).unwrap();
        for service in SERVICES {
            let preference = |node| *scores.get(&(service, node)).unwrap_or(&0);
            let score = |node| if bans.contains(&(service, node)) { -1 } else { preference(node) };
            prop_assert_eq!(plan.place(service).map(score), NODES.map(score).into_iter().filter(|&it| it >= 0).max());
        }
    }

    #[test]
    fn no_stage_exceeds_a_capacity(
        unit in prop::sample::select(vec![1, 1, 700_000_000, 1_000_000_000]),
        capacities in [0..5u32, 0..5],
        needs in prop::array::uniform4(0..4u32),
        removed in 0..4usize,
    ) {
        let capacities: BTreeMap<_, _> = NODES.into_iter().zip(capacities).collect();
        let needs: BTreeMap<_, _> = SERVICES.into_iter().zip(needs).collect();
        let declared = capacities.iter().filter(|(_, amount)| **amount > 0);
        let cluster = with(&NODES[..2], &SERVICES);
        let cluster = declared.fold(cluster, |it, (&node, n)| it.capacity(node, "bytes", n * unit));
        let cluster = needs.iter().fold(cluster, |it, (&service, n)| it.needs(service, "bytes", n * unit));
        let Ok(first) = cluster.plan(NOW) else {
            prop_assert!(needs.values().any(|n| i32::try_from(n * unit).is_err()));
            return Ok(());
        };
        let second = first.apply().remove(SERVICES[removed]).plan(NOW).unwrap();
        let mut used: BTreeMap<&str, u32> = BTreeMap::new();
        for stage in first.stages().chain(second.stages()) {
            for step in stage {
                if let Step::Start { service, on } = step {
                    *used.entry(on).or_default() += needs[&**service];
                }
            }
            prop_assert!(used.iter().all(|(node, used)| *used <= capacities[node]), "{first:?}\n{second:?}");
            for step in stage {
                if let Step::Stop { service, on } = step {
                    *used.entry(on).or_default() -= needs[&**service];
                }
            }
        }
    }

    #[test]
    #[ignore = "slow"]
    fn text_and_cib_give_the_same_plan(calls in calls(11)) {
        let cluster = configured(with(&NODES, &SERVICES), &calls);
        let (text, cib) = (cluster.to_crm().unwrap(), cluster.to_cib().unwrap().to_string());
        for again in [Cluster::from_crm(&text), Cluster::from_cib(cib.parse().unwrap())] {
            prop_assert_eq!(again.unwrap().plan(NOW).unwrap(), cluster.plan(NOW).unwrap(), "{}", text);
        }
    }

    #[test]
    #[ignore = "slow"]
    fn applying_plans_comes_to_rest(before in calls(11), after in calls(11), events in calls(12), unfencing: bool) {
        let start = with(&NODES, &SERVICES).monitor("db", Duration::from_secs(10)).meta("web", "allow-migrate", true);
        let start = start.fence_device("power", "fence_demo");
        let start = if unfencing { start.meta("power", "provides", "unfencing") } else { start };
        let mut cluster = configured(applied(configured(start, &before)), &after);
        for (kind, x, y) in events {
            cluster = match kind {
                0 => cluster.lost(NODES[y]),
                1 => cluster.failed(SERVICES[x], NODES[y]),
                2 => cluster.failed_to_start(SERVICES[x], NODES[y]),
                3 => cluster.running(SERVICES[x], NODES[y]),
                _ => cluster,
            };
        }
        let rests = (0..10).any(|_| {
            let plan = cluster.plan(NOW).unwrap();
            cluster = plan.apply();
            plan.stages().next().is_none()
        });
        prop_assert!(rests, "{}\n{:?}", cluster.to_crm().unwrap(), cluster.plan(NOW));
    }

    #[test]
    #[ignore = "slow"]
    fn changes_are_what_the_steps_do(before in calls(11), after in calls(11)) {
        let plan = configured(applied(configured(with(&NODES, &SERVICES), &before)), &after).plan(NOW).unwrap();
        let steps = plan.steps().iter().filter(|step| matches!(step, Step::Start { .. } | Step::Stop { .. }));
        let announced = plan.changes().iter().flat_map(|change| match change {
            Change::Start { .. } | Change::Stop { .. } => vec![change.to_string()],
            Change::Move { service, from, to, .. } | Change::Restart { service, on: from @ to } => {
                vec![format!("stop {service} on {from}"), format!("start {service} on {to}")]
            }
            _ => Vec::new(),
        });
        prop_assert_eq!(announced.collect::<BTreeSet<_>>(), steps.map(Step::to_string).collect(), "{:?}", plan);
    }
}

#[test]
fn only_an_idle_node_can_be_removed() {
    let running = || applied(with(&["m1", "m2"], &["db"]).running("db", "m1"));
    let lost = || running().fence_device("power", "fence_demo").lost("m1");
    for cluster in [
        running().remove("m1"),
        running().standby("m1").remove("m1"),
        lost().remove("m1"),
        running().lost("m1").remove("m1"),
    ] {
        std::assert_matches!(cluster.plan(NOW), Err(ClusterError::NodeInUse { name, .. }) if name == "m1");
    }
    for cluster in
        [running().offline("m1"), running().lost("m1").fenced("m1"), applied(running().standby("m1")), applied(lost())]
    {
        let plan = cluster.clone().remove("m1").plan(NOW).unwrap();
        assert_eq!((plan.place("db"), plan.problems()), (Some("m2"), &[][..]));
        assert!(stage(&cluster.remove("m1").online("m1").plan(NOW).unwrap(), "probe db on m1").is_some());
    }
    let mut cib = running().to_cib().unwrap();
    cib.remove(cib.find_id(cib.only("nodes").unwrap(), "m1").unwrap());
    assert!(problems(Cluster::from_cib(cib).unwrap()).contains("m1"));
}

#[test]
fn a_service_on_a_removed_remote_node_is_not_forgotten() {
    for text in ["primitive far ocf:pacemaker:remote", "primitive far ocf:demo:Vm meta remote-node=guest"] {
        let cluster = applied(applied(with(&["m1"], &["db"]).configure(text).ban("db", "m1")));
        assert!(cluster.plan(NOW).unwrap().place("db").is_some());
        match cluster.clear("db", "m1").remove("far").plan(NOW) {
            Ok(plan) => {
                assert!(stage(&plan, "stop db").is_some_and(|stop| Some(stop) < stage(&plan, "start db")), "{plan:?}")
            }
            Err(error) => std::assert_matches!(error, ClusterError::NodeInUse { .. }, "{error}"),
        }
    }
}

#[test]
fn a_cleanup_does_not_forget_that_a_service_may_run() {
    let probed = applied(with(&["m1", "m2"], &["db"]).disable("db")).enable("db").ban("db", "m1");
    for cluster in [probed.clone(), probed.monitor("db", Duration::from_secs(10))] {
        let cleaned = cluster.failed("db", "m1").cleanup("db", "m1");
        let plan = cleaned.plan(NOW).unwrap();
        assert!(stage(&plan, "probe db on m1").unwrap() < stage(&plan, "start db on m2").unwrap());
        std::assert_matches!(cleaned.remove("m1").plan(NOW), Err(ClusterError::NodeInUse { .. }));
    }
}

#[test]
fn an_applied_unfencing_is_not_repeated() {
    let cluster = with(&["m1"], &["db"]).fence_device("disk", "fence_scsi").meta("disk", "provides", "unfencing");
    assert!(stage(&cluster.plan(NOW).unwrap(), "unfence m1").is_some());
    assert_eq!(applied(cluster).plan(NOW).unwrap().steps(), []);
}

#[test]
fn a_removal_changes_nothing_else() {
    let cluster = with(&["m1", "m2"], &["db", "m2"]).prefers("db", "m1", 10).meta("db", "failure-timeout", "60s");
    let plan = cluster.failed_to_start("db", "m1").remove("m2").plan(NOW).unwrap();
    assert_eq!(plan.to_string(), "move db from m1 to m2");
}

#[test]
fn capacities_that_are_not_kept_are_problems() {
    let small = || with(&["m1"], &["db"]).capacity("m1", "cpu", 1).needs("db", "cpu", 2);
    let overload = "the services on m1 need cpu=2, but it has 1";
    assert_eq!(problems(small().running("db", "m1").meta("db", "is-managed", false)), overload);
    assert!(problems(small().option("placement-strategy", "default")).starts_with(overload));
    assert!(problems(small().capacity("m1", "cpu", u32::MAX)).contains("up to 2147483647"));
    assert!(problems(small().configure("primitive x ocf:demo:Job utilization cpu=1k")).contains("x has cpu=1k"));
}

#[test]
fn a_move_that_a_cycle_blocks_is_reported_as_a_move() {
    let running = with(&["m1", "m2"], &["a", "b"]).running("a", "m1").running("b", "m1");
    assert!(problems(running.order("a", "b").order("b", "a").standby("m1")).contains("cannot move a from m1 to m2"));
}

#[test]
fn an_action_that_is_under_way_is_reported() {
    let mut cib = with(&["m1"], &["db", "web"]).order("db", "web").running("db", "m1").to_cib().unwrap();
    let start = cib.only("lrm_rsc_op").unwrap();
    for (name, value) in [("call-id", "-1"), ("op-status", "-1"), ("rc-code", "193")] {
        cib.set_attr(start, name, value);
    }
    let cluster = Cluster::from_cib(cib).unwrap();
    assert_eq!(cluster.plan(NOW).unwrap().changes(), []);
    assert!(problems(cluster).contains("start db on m1 is under way"));
}

fn from_text(text: &str, nodes: &[&str]) -> Cluster {
    let base = Cluster::from_crm(&format!("{text}\nprimitive power stonith:fence_dummy")).unwrap();
    nodes.iter().fold(base, |cluster, &node| cluster.online(node))
}

#[track_caller]
fn assert_comes_to_rest(cluster: Cluster) {
    assert_eq!((0..19).fold(cluster, |cluster, _| applied(cluster)).plan(NOW).unwrap().steps(), []);
}

#[test]
fn an_ordering_with_too_little_capacity_comes_to_rest() {
    let text = "node 1: n1 utilization cpu=4\nnode 2: n2 utilization cpu=2
        primitive batch ocf:pacemaker:Dummy utilization cpu=2
        primitive disk ocf:pacemaker:Dummy utilization cpu=1
        primitive db ocf:pacemaker:Dummy utilization cpu=1
        group store disk db
        colocation apart -inf: store batch
        primitive web ocf:pacemaker:Dummy utilization cpu=1
        order first Mandatory: store web
        property placement-strategy=utilization";
    assert_comes_to_rest(from_text(text, &["n1", "n2"]));
}

#[test]
fn balanced_placement_comes_to_rest() {
    let mut cluster = with(&["m0", "m1"], &[]).capacity("m0", "gpu", 8).capacity("m1", "gpu", 4);
    for (job, gpus) in [("s0", 1), ("s1", 3), ("s2", 3), ("s3", 1), ("s4", 1)] {
        cluster = cluster.service(job, AGENT).needs(job, "gpu", gpus);
    }
    let cluster = cluster.default_stickiness(1).promotable("c0", "s0").prefers("s0", "m1", 200);
    assert_comes_to_rest(cluster.colocation("s2", "s1", 50).priority("s3", 10).priority("s4", 10));
}

#[test]
fn a_surplus_instance_stops_before_another_starts() {
    let text = "primitive worker ocf:pacemaker:Dummy
        clone workers worker meta globally-unique=true clone-max=3 clone-node-max=1";
    let all = from_text(text, &["n1", "n2", "n3"]).plan(NOW).unwrap();
    let plan = all.apply().stopped("worker:0", all.place("worker:0").unwrap()).copies("workers", 2).plan(NOW).unwrap();
    assert!(stage(&plan, "stop worker").unwrap() < stage(&plan, "start worker").unwrap());
}

#[test]
fn a_promotion_waits_for_probes() {
    let text = "primitive db ocf:pacemaker:Stateful\nclone dbs db meta promotable=true\nlocation off dbs -inf: n2";
    let plan = from_text(text, &["n1", "n2"]).running("dbs", "n1").promotion_score("dbs", "n1", 10).plan(NOW).unwrap();
    assert!(stage(&plan, "promote db").is_none_or(|promotion| stage(&plan, "probe db").unwrap() < promotion));
}
