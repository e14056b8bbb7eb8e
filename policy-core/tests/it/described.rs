//! Clusters that are described with calls, and what their plans answer.

use policy_core::pacemaker::schedule;
use policy_core::{Cluster, Options, Plan, Step};
use std::time::Duration;

const NOW: i64 = 1_800_000_000;

/// Two nodes with these services.
fn with(services: &[&str]) -> Cluster {
    let nodes = Cluster::new().online("m1").online("m2");
    services.iter().fold(nodes, |cluster, &name| cluster.service(name, "ocf:pacemaker:Dummy"))
}

/// The plan, which must read like this and leave nothing to do.
#[track_caller]
fn plans(cluster: Cluster, lines: &str) -> Plan {
    let plan = cluster.plan(NOW).unwrap();
    assert_eq!(plan.to_string().replace('\n', "; "), lines);
    let next = plan.apply().plan(NOW).unwrap();
    assert_eq!(next.stages().next(), None, "after {plan}");
    plan
}

fn stages(plan: &Plan) -> Vec<String> {
    let shown = |stage: &[Step]| {
        stage
            .iter()
            .filter(|step| !matches!(step, Step::Probe { .. } | Step::Monitor { .. }))
            .map(Step::to_string)
            .collect::<Vec<_>>()
            .join(" & ")
    };
    plan.stages().map(shown).filter(|stage| !stage.is_empty()).collect()
}

#[test]
fn services_are_placed_in_order_and_follow_their_nodes() {
    let first =
        plans(with(&["web", "db"]).order("db", "web").prefers("db", "m2", 100), "start web on m1; start db on m2");
    assert_eq!((first.place("db"), first.services_on("m1")), (Some("m2"), vec!["web"]));
    assert_eq!(stages(&first), ["start db on m2", "start web on m1"]);
    let second = plans(first.apply().standby("m2"), "restart web on m1; move db from m2 to m1");
    assert_eq!(stages(&second), ["stop web on m1", "stop db on m2", "start db on m1", "start web on m1"]);
    assert_eq!(second.difference(&first).to_string(), "db: m2 -> m1");
    assert!(second.why("db").unwrap().contains("not on m2: it is in standby"));
    plans(second.apply().online("m2").default_stickiness(200), "nothing changes");
    let lost = plans(first.apply().lost("m2").fenced("m2"), "restart web on m1; start db on m1");
    plans(lost.apply().online("m2"), "restart web on m1; move db from m1 to m2");
    plans(first.apply().quorum(false), "stop web on m1; stop db on m2");
}

#[test]
fn a_lost_node_is_fenced_first() {
    let cluster = with(&["db"]).fence_device("ipmi", "fence_ipmilan").running("ipmi", "m1").running("db", "m2");
    let plan = plans(cluster.clone().lost("m2"), "fence m2; move db from m2 to m1");
    assert_eq!(stages(&plan), ["fence m2", "start db on m1"]);
    plans(cluster.clone().failed_to_stop("db", "m2"), "fence m2; move db from m2 to m1");
    plans(cluster.offline("m2"), "start db on m1");
    let unfenced = plans(with(&["db"]), "start db on m1").apply();
    plans(
        unfenced.clone().failed_to_stop("db", "m1"),
        "problem: cannot recover db on m1 (it is blocked until its failure is cleaned up)",
    );
    let with_device = unfenced.configure("primitive ipmi stonith:fence_ipmilan");
    assert_eq!(with_device.lost("m1").plan(NOW).unwrap().fenced(), ["m1"]);
}

#[test]
fn failures_count_until_they_are_cleaned_up_or_expire() {
    for cluster in [with(&["db"]), with(&["db"]).monitor("db", Duration::from_secs(10))] {
        let cluster = cluster.prefers("db", "m1", 10).migration_threshold("db", 2);
        plans(cluster.clone().failed_to_start("db", "m1"), "move db from m1 to m2");
        let once = plans(cluster.failed("db", "m1"), "recover db on m1");
        let twice = plans(once.apply().failed("db", "m1"), "move db from m1 to m2");
        plans(twice.apply().cleanup("db", "m1"), "move db from m2 to m1");
        let expired = twice.apply().meta("db", "failure-timeout", "60s").plan(NOW + 100).unwrap();
        assert_eq!(expired.place("db"), Some("m1"));
        assert_eq!(expired.apply().plan(NOW + 100).unwrap().steps(), []);
    }
}

#[test]
fn changes_of_the_configuration_reach_what_runs() {
    let steady = plans(with(&["db"]).param("db", "port", 1).running("db", "m1"), "nothing changes").apply();
    plans(steady.clone().param("db", "port", 2), "restart db on m1");
    plans(with(&["db"]).running("db", "m2").remove("db"), "stop db on m2");
    plans(steady.clone().remove("db"), "stop db on m1");
    plans(steady.clone().prefers("db", "m2", 9).prefers("db", "m1", 5).prefers("db", "m2", 1), "nothing changes");
    plans(steady.clone().ban("db", "m1").clear("db", "m1"), "nothing changes");
    plans(steady.clone().ban("db", "m1").meta("db", "allow-migrate", true), "migrate db from m1 to m2");
    plans(steady.clone().stopped("db", "m1").running("db", "m2"), "nothing changes");
    plans(plans(steady.disable("db"), "stop db on m1").apply().enable("db"), "start db on m1");
}

#[test]
fn capacity_and_colocation_decide_who_runs() {
    let sized = with(&["a", "b", "c"]).capacity("m1", "cpu", 4).capacity("m2", "cpu", 2);
    let full = sized.needs("a", "cpu", 3).needs("b", "cpu", 2).needs("c", "cpu", 4).priority("c", 1);
    assert_eq!(plans(full, "start c on m1; start b on m2").unplaced(), ["a"]);
    plans(with(&["a", "b"]).colocate("a", "b").ban("b", "m1"), "start a on m2; start b on m2");
    plans(with(&["a", "b"]).apart("a", "b").offline("m1"), "start b on m2");
}

#[test]
fn a_group_follows_the_promoted_copy() {
    let cluster = with(&["db", "ip", "web"])
        .colocate_with_promoted("site", "db")
        .order_after_promotion("db", "site")
        .promotable("dbs", "db")
        .group("site", ["ip", "web"])
        .monitor("db", Duration::from_secs(5));
    let first = cluster.clone().prefers_promoted("db", "m2", 10).plan(NOW).unwrap();
    assert_eq!(
        (first.places("dbs"), first.promoted("db"), first.place("site")),
        (vec!["m1", "m2"], vec!["m2"], Some("m2"))
    );
    let running = plans(cluster.running("db", "m1").promoted("db", "m2").running("site", "m2"), "nothing changes");
    let moves = "move ip from m2 to m1; move web from m2 to m1; promote db on m1; demote db on m2";
    let swapped = plans(running.apply().promotion_score("db", "m1", 100), moves);
    assert_eq!(swapped.difference(&first)[0].to_string(), "db: m1, m2 (promoted) -> m1 (promoted), m2");
    let failed = running.apply().failed("db", "m2").migration_threshold("db", 1).plan(NOW).unwrap();
    assert!(stages(&failed).concat().contains("demote db on m2"), "{failed:?}");
    assert_eq!(failed.promoted("db"), ["m1"]);
}

#[test]
fn clones_have_their_number_of_copies() {
    let cluster = with(&["a"]).online("m3").cloned("all", "a").copies("a", 2);
    plans(cluster.clone().ban("a", "m1"), "start a on m2; start a on m3");
    let unique = cluster.meta("all", "globally-unique", true).running("a", "m1").running("a", "m3");
    assert_eq!(plans(unique, "nothing changes").place("a:1"), Some("m3"));
}

#[test]
fn a_cycle_is_reported_and_other_steps_run() {
    let cluster = with(&["a", "b", "c", "d"]).offline("m2").order("a", "b").order("b", "a").order("b", "c");
    let plan = cluster.plan(NOW).unwrap();
    let cycle = "ordering cycle: start a on m1 after start b on m1 after start a on m1";
    assert_eq!(plan.problems()[0].to_string(), cycle);
    assert!(plan.steps().iter().any(|step| step.to_string() == format!("can never start c on m1: {cycle}")));
    assert!(matches!(plan.steps().last(), Some(Step::Never { .. })));
    assert_eq!((plan.unplaced(), plan.changes().len()), (vec!["a", "b", "c"], 1));
    let messages = schedule(&cluster.to_cib().unwrap(), &Options::at(NOW)).unwrap().model.messages;
    assert!(messages.iter().any(|message| message.text.ends_with("a_start_0 after b_start_0 after a_start_0")));
    let hidden = cluster.running("a", "m1").running("b", "m1").plan(NOW).unwrap();
    assert_eq!(hidden.problems()[0].to_string(), cycle.replace(" on m1", ""));
}

#[test]
fn mistakes_are_named() {
    let db = || with(&["db"]);
    for (cluster, message) in [
        (db().prefers("db", "m9", 1), "there is no node 'm9'; the cluster has m1, m2"),
        (db().running("db", "m9"), "there is no node 'm9'"),
        (db().capacity("m9", "cpu", 1), "there is no node 'm9'"),
        (db().order("dbx", "db"), "there is no resource 'dbx'; the cluster has db"),
        (db().failed("dbx", "m1"), "there is no resource 'dbx'"),
        (db().group("g", ["db", "meta"]), "there is no resource 'meta'"),
        (db().group("g", ["db"]).group("h", ["db"]), "db"),
        (db().service("db", "systemd:x"), "is taken by a service"),
        (db().service("my db", "systemd:x"), "my db"),
        (db().service("x", "ofc:x"), "ofc"),
        (db().promoted("db", "m1"), "'db' is not a promotable clone"),
        (db().order("db", "db"), "two resources"),
        (db().copies("db", 2), "'db' is not a clone"),
        (db().option("no-quorum-polcy", "stop"), "is not a cluster option"),
        (db().option("no-quorum-policy", "halt"), "stop, freeze"),
        (db().online(""), "valid node name"),
    ] {
        let error = cluster.plan(NOW).expect_err(message).to_string();
        assert!(error.contains(message), "{error}");
    }
    plans(
        db().configure("location l db 1: m9"),
        "start db on m1; problem: constraint 'l' has no effect: there is no node 'm9'",
    );
}

#[test]
fn any_host_name_can_be_preferred() {
    for node in ["10.0.0.1", "1st", "db.example.org", "db", "knoten-ä"] {
        let cluster = with(&["db"]).online(node).prefers("db", node, 1).attribute(node, "rack", 1);
        plans(Cluster::from_crm(&cluster.to_crm().unwrap()).unwrap(), &format!("start db on {node}"));
    }
}

#[test]
fn calls_text_and_cib_are_the_same_document() {
    let calls = with(&["db", "web"])
        .param("db", "note", "a \"b\" op=<c>")
        .stickiness("db", 5)
        .needs("db", "cpu", 1)
        .monitor("db", Duration::from_secs(10))
        .capacity("m1", "cpu", 2)
        .cloned("webs", "web")
        .default_stickiness(1)
        .order("db", "web")
        .ban("db", "m2");
    let text = r#"node m1 utilization cpu=2
        node m2
        primitive db ocf:pacemaker:Dummy params note='a "b" op=<c>' meta resource-stickiness=5 utilization cpu=1 op monitor interval=10s
        primitive web ocf:pacemaker:Dummy op monitor interval=10s description=default
        clone webs web
        order webs-after-db Mandatory: db webs
        location db-not-on-m2 db -inf: m2
        property placement-strategy=balanced
        property no-fence-device: fencing-enabled=false
        rsc_defaults resource-stickiness=1"#;
    let configuration =
        |cluster: &Cluster| cluster.to_cib().map(|cib| cib.fragment(cib.only("configuration").unwrap())).unwrap();
    assert_eq!(configuration(&calls), configuration(&Cluster::from_crm(text).unwrap()));
    let from_cib = Cluster::from_cib(calls.to_cib().unwrap().to_string().parse().unwrap());
    for again in [from_cib, Cluster::from_crm(&calls.to_crm().unwrap())] {
        assert_eq!(again.unwrap().plan(NOW).unwrap(), calls.plan(NOW).unwrap());
    }
}

#[test]
fn a_plan_says_what_runs_and_when_to_plan_again() {
    let plan = with(&["db"]).running("db", "m2").ban("db", "m2").plan(NOW).unwrap();
    assert_eq!((&*plan.running("db")[0].node, plan.place("db"), plan.valid_until()), ("m2", Some("m1"), None));

    let failed = with(&["db"]).prefers("db", "m1", 10).meta("db", "failure-timeout", "60s").failed_to_start("db", "m1");
    let first = failed.plan(NOW).unwrap();
    let (later, second) = (first.valid_until().unwrap(), Duration::from_secs(1));
    assert_eq!(first.apply().plan(later - 2 * second).unwrap().place("db"), Some("m2"));
    assert_eq!(first.apply().plan(later).unwrap().apply().plan(later).unwrap().place("db"), Some("m1"));
}

#[test]
fn operations_get_their_timeouts_and_are_declared_once() {
    let seconds = Duration::from_secs;
    let cluster = with(&["db"]).promotable("all", "db").timeout("db", "monitor", seconds(3));
    let cluster =
        cluster.monitor("db", seconds(5)).monitor_promoted("db", seconds(4)).timeout("db", "stop", seconds(1));
    let again = cluster.plan(NOW).unwrap().apply().timeout("db", "stop", Duration::from_millis(1500));
    let twice = again.clone().monitor("db", seconds(4)).to_crm().unwrap_err().to_string();
    assert!(twice.contains("already has a monitor"), "{twice}");
    let text = again.to_crm().unwrap();
    let operations: Vec<&str> =
        text.lines().filter_map(|line| line.trim_matches([' ', '\t', '\\']).strip_prefix("op ")).collect();
    assert_eq!(
        operations,
        [
            "monitor interval=5s timeout=3s",
            "monitor role=Promoted interval=4s timeout=3s",
            "stop interval=0s timeout=1500ms"
        ]
    );
}
