//! A program that carries out plans step by step, restates its wishes, and is restarted.

use policy_core::{
    Cause, Cluster, ClusterError, Misconfiguration, NodeState, Notice, Plan, Problem, Role, Step, StepResult,
};
use std::assert_matches;
use std::time::Duration;

pub(crate) const NOW: i64 = 1_800_000_000;
pub(crate) const AGENT: &str = "ocf:demo:Job";

pub(crate) fn with(services: &[&str]) -> Cluster {
    let nodes = Cluster::new().online("m1").online("m2").online("m3");
    services.iter().fold(nodes, |cluster, &name| cluster.service(name, AGENT))
}

pub(crate) fn database() -> Cluster {
    with(&["db"]).promotable("dbs", "db").copies("dbs", 2).default_stickiness(100)
}

pub(crate) fn plan(cluster: &Cluster) -> Plan {
    cluster.plan(NOW).unwrap()
}

pub(crate) fn restored(cluster: &Cluster) -> Cluster {
    serde_json::from_str(&serde_json::to_string(cluster).unwrap()).unwrap()
}

pub(crate) fn ready(cluster: &Cluster) -> Vec<String> {
    plan(cluster).ready().map(Step::to_string).collect()
}

pub(crate) fn start(service: &str, on: &str) -> Step {
    Step::Start { service: service.into(), on: on.into() }
}

/// Carries out one step at a time until the cluster is at rest, or until `pause` is ready. It is restored and given to
/// `restate` before each report. Returns the steps other than probes and monitors.
fn run_with(cluster: &mut Cluster, restate: impl Fn(Cluster) -> Cluster, pause: &str) -> Vec<String> {
    let mut done = Vec::new();
    for _ in 0..100 {
        let Some(step) = plan(cluster).ready().next().cloned().filter(|step| step.to_string() != pause) else {
            return done;
        };
        cluster.begun(&step, NOW);
        *cluster = restate(restored(cluster));
        cluster.ended(&step, StepResult::Ok, NOW);
        done.extend((!matches!(step, Step::Probe { .. } | Step::Monitor { .. })).then(|| step.to_string()));
    }
    panic!("the steps do not end: {done:?}");
}

pub(crate) fn run(cluster: &mut Cluster) -> Vec<String> {
    run_with(cluster, |cluster| cluster, "")
}

pub(crate) fn settled(mut cluster: Cluster) -> Cluster {
    run(&mut cluster);
    cluster
}

#[test]
fn a_changed_parameter_reaches_the_primary_although_its_restart_is_interrupted() {
    let mut cluster = settled(database().param("db", "port", 1));
    let primary = plan(&cluster).promoted("db")[0].to_owned();
    cluster = cluster.param("db", "port", 2);
    let stop = format!("stop db on {primary}");
    assert!(run_with(&mut cluster, |cluster| cluster, &stop).contains(&format!("demote db on {primary}")));
    assert!(run(&mut cluster.attribute("m3", "rack", "b")).contains(&stop));
}

#[test]
fn a_step_is_ready_once_and_only_after_its_inputs() {
    let mut cluster = with(&["db", "web"]).order("db", "web").colocate("web", "db");
    run_with(&mut cluster, |cluster| cluster, "start db on m1");
    for probe in plan(&cluster).ready().filter(|step| matches!(step, Step::Probe { .. })) {
        cluster.ended(probe, StepResult::Ok, NOW);
    }
    (0..2).for_each(|_| cluster.begun(&start("db", "m1"), NOW));
    let during = plan(&cluster);
    assert_eq!((during.ready().len(), during.problems(), during.place("web")), (0, &[][..], Some("m1")));
    assert_eq!(Vec::from_iter(during.under_way()), [&start("db", "m1")]);
    assert_eq!(plan(&restored(&cluster)), during);

    // A new wish does not start it elsewhere meanwhile.
    let mut cluster = cluster.ban("db", "m1");
    assert_eq!(ready(&cluster), [""; 0]);
    cluster.ended(&start("db", "m1"), StepResult::Ok, NOW);
    assert_eq!(run(&mut cluster), ["stop db on m1", "start db on m2", "start web on m2"]);
}

#[test]
fn results_decide_the_next_steps() {
    let mut cluster = with(&["db"]);
    for probe in plan(&cluster).ready() {
        let role = if probe.node() == Some("m3") { Role::Running } else { Role::Stopped };
        cluster.ended(probe, StepResult::Found(role), NOW);
    }
    assert_eq!((run(&mut cluster).len(), plan(&cluster).place("db")), (0, Some("m3")));

    let monitor = plan(&cluster).monitors().next().unwrap().clone();
    cluster.ended(&monitor, StepResult::Found(Role::Running), NOW);
    assert_eq!(ready(&cluster), [""; 0]);
    let mut cluster = cluster.stickiness("db", 1).migration_threshold("db", 2);
    (0..2).for_each(|_| cluster.ended(&monitor, StepResult::Found(Role::Stopped), NOW));
    assert_eq!(run_with(&mut cluster, |cluster| cluster, "start db on m3"), ["stop db on m3"]);
    cluster.ended(&monitor, StepResult::Failed, NOW);
    assert_eq!(ready(&cluster), ["start db on m3"], "one failure counts, and the monitor has ended");
    cluster.ended(&start("db", "m3"), StepResult::TimedOut, NOW);
    assert_eq!(run(&mut cluster), ["stop db on m3", "start db on m1"]);
}

#[test]
fn notifications_and_migrations_survive_restarts() {
    let mut cluster = settled(with(&["vm", "fs"]).meta("vm", "allow-migrate", true).prefers("vm", "m1", 1));
    cluster = settled(cluster.cloned("all", "fs").copies("all", 2).ban("all", "m3").meta("all", "notify", true));
    cluster = cluster.prefers("vm", "m2", 5);
    let moves = ["begin to migrate vm from m1 to m2", "finish migrating vm from m1 to m2", "stop vm on m1"];
    assert_eq!(run(&mut cluster), moves);
    cluster = cluster.ban("all", "m2");
    run_with(&mut cluster, |cluster| cluster, "stop fs on m2");
    let stop = Step::Stop { service: "fs".into(), on: "m2".into() };
    cluster.begun(&stop, NOW);
    cluster = cluster.attribute("m1", "zone", "a");
    cluster.ended(&stop, StepResult::Ok, NOW);
    assert_matches!(plan(&cluster).ready().next(), Some(Step::Notify { notice: Notice::AfterStop, .. }));
    assert_eq!(run(&mut cluster), ["notify fs on m1 (post-stop)"]);
}

#[test]
fn repeated_wishes_change_nothing() {
    let wishes = |cluster: Cluster| {
        let nodes =
            ["m1", "m2", "m3"].into_iter().fold(cluster, |it, node| it.online(node).attribute(node, "zone", node));
        let services = ["db", "ip", "web", "job"].into_iter().fold(nodes, |it, name| it.service(name, "Dummy"));
        (services.standby("m3").promotable("dbs", "db").group("site", ["ip", "web"]).param("ip", "ip", 1))
            .monitor("web", Duration::from_secs(3))
            .timeout("db", "monitor", Duration::from_secs(5))
            .order_after_promotion("db", "site")
            .colocate_with_promoted("site", "db")
            .prefers_promoted("db", "m2", 10)
            .spread(["site", "job"], "zone")
            .only_on("job", "zone", "m1")
    };
    let (mut once, mut often) = (wishes(Cluster::new()), wishes(wishes(Cluster::new())));
    assert_eq!(run(&mut once), run_with(&mut often, wishes, ""));
    assert_eq!(once.to_cib().unwrap().write(), wishes(once).to_cib().unwrap().write());
    let mut removed = restored(&often.remove("job")).remove("job");
    assert_eq!(run(&mut removed)[0], "stop job on m1");
    assert_eq!(plan(&removed.group("site", ["web", "ip"])).problems(), []);
}

#[test]
fn a_changed_parameter_is_applied() {
    let first = || with(&["vm"]).param("vm", "image", 1).prefers("vm", "m1", 1);
    let grouped = first().group("g", ["vm"]).running("g", "m1");
    for cluster in [first().running("vm", "m1"), settled(first()), plan(&first()).apply(), grouped] {
        assert_eq!(plan(&cluster.clone().param("vm", "image", 1)).changes(), []);
        for name in ["image", "other"] {
            let changed = cluster.clone().param("vm", name, 2).running("vm", "m1");
            assert_eq!(plan(&changed).to_string(), "restart vm on m1");
        }
    }
    let mut cluster = first();
    run_with(&mut cluster, |cluster| cluster, "start vm on m1");
    cluster.begun(&start("vm", "m1"), NOW);
    cluster = cluster.param("vm", "image", 2);
    cluster.ended(&start("vm", "m1"), StepResult::Ok, NOW);
    assert_eq!(run(&mut cluster), ["stop vm on m1", "start vm on m1"]);
}

#[test]
fn failures_expire() {
    let one = || Cluster::new().online("m1").service("vm", AGENT).meta("vm", "failure-timeout", "60s");
    let declared = || one().failed_to_start("vm", "m1").stopped("vm", "m1");
    let mut reported = one();
    reported.begun(&start("vm", "m1"), NOW);
    reported.ended(&start("vm", "m1"), StepResult::Failed, NOW);
    for cluster in [declared(), restored(&declared()), settled(reported)] {
        let first = plan(&cluster);
        assert_eq!(first.place("vm"), None);
        assert_eq!(cluster.plan(NOW + 30).unwrap().valid_until(), first.valid_until());
        assert_eq!(restored(&cluster).plan(first.valid_until().unwrap()).unwrap().place("vm"), Some("m1"));
    }
}

#[test]
fn without_a_device_a_lost_nodes_services_wait_until_it_is_fenced() {
    let running = settled(with(&["db", "web"]).prefers("db", "m1", 1).prefers("web", "m2", 1));
    for cluster in [restored(&running), restored(&running.clone().lost("m1")), running] {
        let mut cluster = cluster.lost("m1").standby("m1").failed("web", "m2");
        assert_eq!(run(&mut cluster), ["stop web on m2", "start web on m2"]);
        assert_eq!(plan(&cluster).problems()[0], Problem::Unfenced { node: "m1".into() });
        assert_eq!(plan(&plan(&cluster).apply()).steps(), []);
        assert_eq!(cluster.nodes().unwrap()[0].state, NodeState::Lost);
        cluster = cluster.fenced("m1").lost("m1");
        assert_eq!(run(&mut cluster), ["start db on m2"]);
    }
    let text = with(&["db"]).to_crm().unwrap();
    let lost = |cluster: Cluster| plan(&cluster.running("db", "m1").lost("m1"));
    assert_eq!(lost(Cluster::from_crm(&text).unwrap()).place("db"), Some("m1"));
    assert_eq!(lost(with(&["db"]).option("fencing-enabled", false)).place("db"), Some("m2"));
}

#[test]
fn a_start_on_a_lost_node_ends_with_its_fencing() {
    for device in [true, false] {
        let mut cluster = with(&["db"]).prefers("db", "m1", 1);
        if device {
            cluster = cluster.fence_device("power", "fence_demo").prefers("power", "m3", 1);
        }
        run_with(&mut cluster, |cluster| cluster, "start db on m1");
        cluster.begun(&start("db", "m1"), NOW);
        cluster = cluster.lost("m1");
        let before = run_with(&mut cluster, |cluster| cluster, "fence m1");
        assert!(!before.contains(&"start db on m2".into()), "{before:?}");
        if device {
            cluster.ended(&Step::Fence { node: "m1".into() }, StepResult::Failed, NOW);
            assert_eq!(run(&mut cluster)[0], "fence m1");
        } else {
            cluster = settled(cluster.fenced("m1"));
        }
        cluster.ended(&start("db", "m1"), StepResult::Ok, NOW);
        assert_eq!((plan(&cluster).running("db")[0].to_string(), plan(&cluster).steps()), ("m2".into(), &[][..]));
    }
}

#[test]
fn the_replica_is_promoted_and_not_a_new_copy() {
    for (primary, replica, spare) in [("m1", "m2", "m3"), ("m1", "m3", "m2"), ("m3", "m2", "m1")] {
        let running = database().promoted("db", primary).running("db", replica);
        let lost = running.prefers_promoted("db", spare, 1000).fenced(primary);
        assert_eq!(plan(&lost).promoted("db"), [replica]);
        assert_eq!(plan(&restored(&lost).running("db", spare)).promoted("db"), [replica]);

        let mut empty = lost.fenced(replica);
        run(&mut empty);
        assert_eq!(plan(&empty).problems(), [Problem::NoPrimary { clone: "dbs".into() }]);
        assert_eq!(plan(&empty.clone().online(replica)).promoted("db"), [replica]);
        assert_eq!(plan(&empty.promotion_score("db", spare, 1)).promoted("db"), [spare]);
    }
}

#[test]
fn a_restored_cluster_promotes_a_copy_that_has_caught_up() {
    let mut cluster = restored(&plan(&database().prefers("db", "m1", 1).prefers("db", "m2", 1)).apply());
    for node in ["m2", "m1"] {
        cluster = settled(cluster.standby(node));
    }
    assert_eq!(plan(&cluster).promoted("db"), ["m3"]);
    assert_eq!(plan(&cluster).monitors().count(), 1);
}

#[test]
fn a_drain_without_room_is_reported() {
    let full = with(&["db"]).capacity("m1", "cpu", 1).needs("db", "cpu", 1);
    let drained = plan(&settled(full).standby("m1"));
    assert_eq!(drained.problems(), [Problem::NoRoom { service: "db".into(), on: "m1".into() }]);
    let why = drained.why("db").unwrap();
    assert_eq!(why.on("m1").unwrap().causes, [Cause::NodeStandby]);
    assert_eq!(why.on("m2").unwrap().causes, [Cause::Capacity]);
    assert_eq!(plan(&settled(with(&["db"])).standby("m1").disable("db")).problems(), []);
}

#[test]
fn zones_separate_and_confine_services() {
    let zones = |it: Cluster| it.attribute("m1", "zone", "a").attribute("m2", "zone", "a").attribute("m3", "zone", "b");
    let spread = plan(&zones(with(&["x", "y", "z"]).spread(["x", "y", "z"], "zone")));
    assert_eq!(["x", "y", "z"].map(|it| spread.place(it)), [Some("m1"), Some("m3"), None]);
    let mut unlabelled = settled(zones(with(&["x", "y"])).spread(["x", "y"], "zone")).online("m4").standby("m3");
    assert_eq!(run(&mut unlabelled), ["stop y on m3"]);
    assert_eq!(plan(&unlabelled.attribute("m4", "zone", "c")).place("y"), Some("m4"));
    assert_matches!(with(&["x"]).spread(["x"], "zone").plan(NOW), Err(ClusterError::UnknownAttribute { .. }));
    let confined = zones(with(&["x"])).online("m4").cloned("all", "x").only_on("x", "zone", "b");
    assert_eq!(plan(&confined).places("x"), ["m3"]);
    assert_eq!(plan(&confined.only_on("x", "zone", "a")).places("x"), ["m1", "m2"]);
}

#[test]
fn mistakes_have_types() {
    let error = |cluster: Cluster| cluster.plan(NOW).unwrap_err();
    for cluster in [with(&["db"]), restored(&with(&["db"])), Cluster::from_crm("node m1").unwrap()] {
        for call in [Cluster::standby, Cluster::offline, Cluster::lost, Cluster::fenced] {
            assert_matches!(error(call(cluster.clone(), "m01")), ClusterError::UnknownNode { .. });
        }
    }
    let db = || with(&["db"]);
    assert_matches!(error(db().meta("db", "alow-migrate", true)), ClusterError::Unsuitable { .. });
    assert_matches!(error(db().meta("db", "allow-migrate", "ture")), ClusterError::Unsuitable { .. });
    assert_matches!(error(db().only_on("db", "zone", 1)), ClusterError::UnknownAttribute { .. });
    assert_matches!(error(db().service("db", "systemd:db")), ClusterError::NameTaken { .. });
    assert_matches!(error(db().service("x", "ofc:x")), ClusterError::InvalidAgent { .. });
    assert_matches!(error(db().group("g", ["db"]).cloned("c", "db")), ClusterError::AlreadyContained { .. });
    let saved = settled(db()).to_cib().unwrap().write().replace("results=\"", "results=\"x");
    assert_matches!(Cluster::from_cib(saved.parse().unwrap()), Err(ClusterError::Damaged { .. }));
    let unfenced = plan(&db().option("fencing-enabled", true));
    assert_eq!(unfenced.problems(), [Problem::Configuration(Misconfiguration::NoFenceDevice)]);
}

#[test]
fn only_declared_services_get_default_monitors() {
    let seconds = Duration::from_secs;
    let monitors = |cluster: Cluster| {
        let plan = plan(&settled(cluster.offline("m3")));
        let intervals =
            plan.monitors().filter_map(|it| if let Step::Monitor { every, .. } = it { Some(every) } else { None });
        Vec::from_iter(intervals.map(Duration::as_secs))
    };
    let db = || restored(&with(&["db"])).promotable("dbs", "db").prefers_promoted("db", "m1", 10);
    assert_eq!(monitors(db()), [11, 10]);
    assert_eq!(monitors(settled(db()).monitor_promoted("db", seconds(10))), [10, 12]);
    assert_eq!(monitors(db().monitor("db", seconds(2)).monitor("db", seconds(3))), [10, 3]);
    assert_eq!(monitors(db().monitor("db", Duration::ZERO).service("db", AGENT)), [11]);
    assert_eq!(monitors(with(&["db"]).configure("monitor db 10s")), [10]);
    assert_eq!(monitors(with(&[]).configure("primitive db Dummy").param("db", "x", 1)), [0; 0]);

    let node = Cluster::from_crm("node m1\nprimitive old Dummy").unwrap().to_cib().unwrap();
    let changed = Cluster::reconfigured(&node, NOW, |it| it.service("new", AGENT)).unwrap();
    assert_eq!(changed.attr(changed.only("op").unwrap(), "id"), Some("new-monitor-10s"));
}

#[test]
fn services_are_listed_with_their_parameters_and_places() {
    let services = settled(with(&["db"]).param("db", "port", 1)).services().unwrap();
    assert_eq!((&*services[0].agent, &*services[0].params["port"], &*services[0].places[0].node), (AGENT, "1", "m1"));
}

#[test]
fn an_expired_failure_to_stop_is_no_proof_of_a_stop() {
    let mut cluster = settled(with(&["db"]).meta("db", "failure-timeout", "60s")).ban("db", "m1");
    cluster.ended(&Step::Stop { service: "db".into(), on: "m1".into() }, StepResult::TimedOut, NOW);
    assert_eq!(ready(&cluster), [""; 0]);
    for now in NOW + 100..NOW + 105 {
        for step in cluster.plan(now).unwrap().ready() {
            assert!(!matches!(step, Step::Start { .. }), "{step}");
            let looks = matches!(step, Step::Probe { .. } | Step::Stop { .. });
            cluster.begun(step, now);
            cluster.ended(step, if looks { StepResult::Failed } else { StepResult::Ok }, now);
        }
    }
}

#[test]
fn a_cluster_that_release_0_6_0_has_saved_gets_default_scores_and_waits_for_fencing() {
    let saved = r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">
        <configuration><crm_config><cluster_property_set id="o"><nvpair id="f" name="fencing-enabled" value="false"/>
        </cluster_property_set></crm_config><nodes><node id="m1" uname="m1"/></nodes><resources/><constraints/>
        </configuration><status><node_state id="m1" uname="m1" in_ccm="true" crmd="online" join="member"
        expected="member" crm-debug-origin="declared"/></status></cib>"#;
    let cluster = Cluster::from_cib(saved.parse().unwrap()).unwrap().service("db", AGENT).promotable("dbs", "db");
    assert_eq!(plan(&cluster).promoted("db"), ["m1"]);

    let moves = |saved: &str| {
        let cluster = Cluster::from_cib(saved.parse().unwrap()).unwrap().online("m2").service("web", AGENT);
        ready(&settled(cluster.prefers("web", "m1", 1)).lost("m1"))
    };
    assert_eq!(moves(saved), [""; 0]);
    assert_eq!(moves(&saved.replace("fencing-enabled", "stonith-enabled")), ["start web on m2"]);
}
