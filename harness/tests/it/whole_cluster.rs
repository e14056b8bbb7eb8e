//! Remote and guest nodes, alerts and the time of a failover, in simulation: real nodes, virtual time.

use harness::sim::scenario::{AgentFault, Event};
use harness::sim::{Builder, Simulation};
use std::time::Duration;

fn seconds(s: u64) -> Duration {
    Duration::from_secs(s)
}

fn cluster(seed: u64, configuration: &str) -> Builder {
    Simulation::builder(seed).nodes(&["n1", "n2", "n3"]).totem("token", "1000").configure(configuration)
}

/// The nodes on which a resource is active.
fn active(simulation: &Simulation, resource: &str) -> Vec<String> {
    simulation.world().instances().filter(|i| i.resource == resource).map(|i| i.node.to_owned()).collect()
}

/// An attribute of a node's state in the CIB, read from the first node that is up.
fn state(simulation: &Simulation, node: &str, attribute: &str) -> Option<String> {
    let at = ["n1", "n2", "n3"].into_iter().find_map(|n| simulation.node(n))?;
    let cib = at.cib();
    let status = cib.path(cib.root(), &["status"])?;
    let found = cib.children(status).find(|&n| cib.attr(n, "uname") == Some(node))?;
    cib.attr(found, attribute).map(str::to_owned)
}

fn has(simulation: &Simulation, text: &str) -> bool {
    simulation.timeline().iter().any(|line| line.text.contains(text))
}

fn run(builder: Builder, until: u64) -> Simulation {
    let mut simulation = builder.build().expect("a valid simulation");
    simulation.run_until(seconds(until));
    assert!(simulation.violations().is_empty(), "{:?}", simulation.violations());
    simulation
}

const REMOTE: &str = "primitive rem ocf:pacemaker:remote params server=rem op start timeout=120s interval=0 op monitor \
    interval=20s timeout=45s meta allow-migrate=true\n\
    primitive d ocf:pacemaker:Dummy op monitor interval=10s\n\
    location on-rem d inf: rem\nlocation at-n1 rem 100: n1\n";

/// [CT-12.5] RemoteBasic, RemoteRscFailure
#[test]
#[ignore = "slow"]
fn a_remote_host_runs_resources_and_recovers_them() {
    for seed in 1..=3 {
        let configuration = format!("{REMOTE}property stonith-enabled=false\n");
        let builder = cluster(seed, &configuration)
            .remote("rem")
            .at(seconds(100), Event::Kill("d".into(), "rem".into()))
            .at(seconds(150), Event::Crm("resource stop d".into()))
            .at(seconds(200), Event::Crm("resource stop rem".into()));
        let mut simulation = builder.build().expect("a valid simulation");
        simulation.run_until(seconds(95));
        assert_eq!(active(&simulation, "d"), ["rem"], "{}", simulation.status_text());
        assert_eq!(state(&simulation, "rem", "remote_node").as_deref(), Some("true"));
        assert!(simulation.status_text().contains("RemoteOnline: [ rem ]"), "{}", simulation.status_text());
        simulation.run_until(seconds(140));
        assert_eq!(active(&simulation, "d"), ["rem"], "recovered where it was");
        simulation.run_until(seconds(190));
        assert!(active(&simulation, "d").is_empty());
        simulation.run_until(seconds(260));
        assert_eq!(state(&simulation, "rem", "in_ccm").as_deref(), Some("0"));
        assert!(simulation.is_stable(), "{}", simulation.status_text());
    }
}

/// [CT-12.5] RemoteMigrate
#[test]
fn the_connection_moves_without_touching_what_runs_behind_it() {
    let configuration = format!("{REMOTE}property stonith-enabled=false\n");
    let builder = cluster(5, &configuration)
        .remote("rem")
        .at(seconds(100), Event::Crm("resource move rem n2".into()))
        .at(seconds(140), Event::Kill("d".into(), "rem".into()));
    let mut simulation = builder.build().expect("a valid simulation");
    simulation.run_until(seconds(99));
    let before = simulation.timeline().len();
    simulation.run_until(seconds(135));
    let moved: Vec<_> = simulation.timeline()[before..].iter().filter(|l| l.text.starts_with("d ")).collect();
    assert!(moved.is_empty(), "{moved:?}");
    assert_eq!(active(&simulation, "d"), ["rem"]);
    // The new host gets the failure of a monitor that the old host had started.
    simulation.run_until(seconds(190));
    assert_eq!(active(&simulation, "d"), ["rem"]);
    assert!(simulation.is_stable(), "{}", simulation.status_text());
}

/// [CT-12.5] RemoteStonithd
#[test]
fn a_frozen_remote_host_is_fenced_and_comes_back() {
    let configuration = format!("{REMOTE}primitive f stonith:fence_dummy params pcmk_host_list=\"n1 n2 n3 rem\"\n");
    let builder = cluster(9, &configuration).remote("rem").at(seconds(100), Event::Pause("rem".into(), seconds(3600)));
    let simulation = run(builder, 500);
    assert!(has(&simulation, "rem loses power"));
    assert_eq!(active(&simulation, "d"), ["rem"], "{}", simulation.status_text());
    assert_eq!(state(&simulation, "rem", "node_fenced").as_deref(), Some("0"));
    assert!(simulation.is_stable(), "{}", simulation.status_text());
}

/// The node with the connection is lost. Another one takes the connection over, and the resources on the remote node
/// keep running or are found by probes.
#[test]
fn the_loss_of_the_hosting_node_does_not_take_the_remote_node_down() {
    let configuration = format!("{REMOTE}primitive f stonith:fence_dummy params pcmk_host_list=\"n1 n2 n3 rem\"\n");
    let builder = cluster(3, &configuration).remote("rem").at(seconds(100), Event::Crash("n1".into()));
    let simulation = run(builder, 400);
    assert!(!has(&simulation, "rem loses power"));
    assert!(!has(&simulation, "d stopped"), "it runs on all the time");
    assert_eq!(active(&simulation, "d"), ["rem"]);
    assert!(simulation.is_stable(), "{}", simulation.status_text());
}

/// A guest boots with the resource that contains it, and gets its services back after a crash. Whether its container is
/// restarted for that depends on what the coordinator hears first: the failure, or that the connection has stopped.
#[test]
fn a_guest_lives_in_its_container() {
    let configuration = "primitive vm ocf:pacemaker:Dummy op monitor interval=10s meta remote-node=g1 \
        remote-connect-timeout=60s\nprimitive d ocf:pacemaker:Dummy op monitor interval=10s\n\
        location on-g1 d inf: g1\nproperty stonith-enabled=false\n";
    let builder = cluster(4, configuration).guest("g1", "vm").at(seconds(150), Event::Crash("g1".into()));
    let mut simulation = builder.build().expect("a valid simulation");
    simulation.run_until(seconds(140));
    assert_eq!(active(&simulation, "vm").len(), 1, "{}", simulation.status_text());
    assert_eq!(active(&simulation, "d"), ["g1"], "{}", simulation.status_text());
    assert!(simulation.status_text().contains("GuestOnline: [ g1"), "{}", simulation.status_text());
    simulation.run_until(seconds(400));
    assert_eq!(active(&simulation, "vm").len(), 1, "{}", simulation.status_text());
    assert_eq!(active(&simulation, "d"), ["g1"], "{}", simulation.status_text());
    let starts = simulation.timeline().iter().filter(|line| line.text == "d started").count();
    assert!(has(&simulation, "d stopped") && starts == 2, "it was recovered");
    assert!(simulation.is_stable(), "{}", simulation.status_text());
}

/// With three nodes of Corosync 3.1.7 and Pacemaker 2.1.5 (token 1000, no fencing, three Dummies), it takes 5.2 to 5.7
/// s from `kill -9` of a whole node until its resource runs elsewhere, and 3.6 s of that are the ring's timers. With
/// the same timers it must take 4.0 s or less here.
#[test]
#[ignore = "slow"]
fn a_lost_node_is_replaced_within_four_seconds() {
    let configuration = "primitive d1 ocf:pacemaker:Dummy op monitor interval=10s\n\
        primitive d2 ocf:pacemaker:Dummy op monitor interval=10s\n\
        primitive d3 ocf:pacemaker:Dummy op monitor interval=10s\n\
        property stonith-enabled=false\n";
    let mut longest = Duration::ZERO;
    for seed in 1..=20 {
        let mut simulation = cluster(seed, configuration).build().expect("a valid simulation");
        simulation.run_until(seconds(60));
        assert!(simulation.is_stable(), "{}", simulation.status_text());
        let victim = active(&simulation, "d2").remove(0);
        simulation.order_event(Event::Crash(victim.clone()));
        let begin = simulation.now();
        while active(&simulation, "d2").iter().all(|n| *n == victim) {
            assert!(simulation.now() < begin + seconds(20) && simulation.step(begin + seconds(20)), "never");
        }
        longest = longest.max(simulation.now() - begin);
    }
    println!("longest failover of 20: {longest:?}");
    assert!(longest <= Duration::from_millis(4_000), "{longest:?}");
}

/// The shell's `ms` creates the old element <master>, which the cluster converts to the newest schema before scheduling
/// [IN-2.6].
#[test]
fn a_configuration_of_an_older_schema_runs() {
    let configuration = "primitive db ocf:pacemaker:Stateful op monitor interval=10s role=Master op monitor \
        interval=11s role=Slave\nms ms_db db meta master-max=1 master-node-max=1 clone-max=2 clone-node-max=1 \
        notify=true\nproperty stonith-enabled=false\n";
    let simulation = run(cluster(1, configuration), 60);
    let shown = simulation.status_text();
    assert_eq!(active(&simulation, "db").len(), 2, "{shown}");
    assert!(shown.contains("Promoted: [ "), "{shown}");
}

/// With any value of any option, a new coordinator must be elected, the lost one fenced, and its service started
/// elsewhere.
#[test]
#[ignore = "slow"]
fn no_odd_value_of_an_option_stops_the_cluster() {
    let options = [
        "dc-deadtime",
        "election-timeout",
        "join-integration-timeout",
        "join-finalization-timeout",
        "shutdown-escalation",
        "cluster-recheck-interval",
        "transition-delay",
        "cluster-delay",
        "stonith-timeout",
        "stonith-max-attempts",
        "stonith-action",
        "fence-reaction",
        "priority-fencing-delay",
        "node-pending-timeout",
        "load-threshold",
        "node-action-limit",
        "batch-limit",
        "migration-limit",
        "shutdown-lock-limit",
        "no-quorum-policy",
        "node-health-strategy",
        "placement-strategy",
    ];
    for value in ["0", "-1", "1ms", "0.5s", "5x", "PT0S", "99999999999999999999", "Never"] {
        let properties: String = options.iter().map(|name| format!(" {name}=\"{value}\"")).collect();
        // No agent can finish within a millisecond.
        let timeout = if value == "1ms" { "20s" } else { value };
        let configuration = format!(
            "primitive d ocf:pacemaker:Dummy op monitor interval=10s timeout=\"{timeout}\" op start \
             timeout=\"{timeout}\" interval=0\n\
             primitive switch stonith:fence_dummy params pcmk_host_list=\"n1 n2 n3\"\n\
             property{properties}\n"
        );
        let mut simulation = cluster(4, &configuration).build().expect("a valid simulation");
        let mut steps = 0;
        let mut advance = |simulation: &mut Simulation, end: u64| {
            while simulation.step(seconds(end)) {
                steps += 1;
                assert!(steps < 1_000_000, "{value}: no end at {:?}", simulation.now());
            }
        };
        advance(&mut simulation, 60);
        let coordinator = ["n1", "n2", "n3"].into_iter().find(|n| simulation.node(n).is_some_and(|n| n.is_dc()));
        let lost = coordinator.unwrap_or_else(|| panic!("{value}: nobody coordinates"));
        simulation.order_event(Event::Crash(lost.to_owned()));
        advance(&mut simulation, 200);
        assert_eq!(active(&simulation, "d").len(), 1, "{value}: {}", simulation.status_text());
        assert!(simulation.is_stable(), "{value}: {:?} {}", simulation.unsettled(), simulation.status_text());
    }
}

/// [CT-10]
#[test]
fn alerts_reach_those_who_asked() {
    let configuration = "primitive d ocf:pacemaker:Dummy op monitor interval=10s\n\
        alert all \"/bin/all\" attributes who=ops select nodes fencing resources to \"one@site\" to \"two@site\" meta \
        timestamp-format=\"%H:%M\"\nalert attr \"/bin/attr\" select attributes { load }\n\
        property stonith-enabled=false\n";
    let builder = cluster(2, configuration)
        .at(seconds(80), Event::Kill("d".into(), "n1".into()))
        .at(seconds(120), Event::Crash("n3".into()));
    let simulation = run(builder, 160);
    let of =
        |kind: &str| simulation.alerts().iter().filter(|a| a.environment["CRM_alert_kind"] == kind).collect::<Vec<_>>();
    // Both remaining nodes report to each recipient that n3 is lost.
    let lost: Vec<_> = of("node").into_iter().filter(|a| a.environment["CRM_alert_desc"] == "lost").collect();
    assert_eq!(lost.len(), 4, "{lost:?}");
    let recipients: Vec<_> = lost[..2].iter().map(|a| a.environment["CRM_alert_recipient"].as_str()).collect();
    assert_eq!(recipients, ["two@site", "one@site"], "the last recipient first");
    assert!(lost.iter().all(|a| a.environment["CRM_alert_node"] == "n3" && a.environment["who"] == "ops"));
    assert_eq!(lost[0].environment["CRM_alert_timestamp"].len(), 5);
    let failed = of("resource")
        .into_iter()
        .find(|a| a.environment["CRM_alert_task"] == "monitor" && a.environment["CRM_alert_rc"] == "7");
    let failed = failed.expect("the failed monitor");
    assert_eq!(
        (failed.environment["CRM_alert_rsc"].as_str(), failed.environment["CRM_alert_interval"].as_str()),
        ("d", "10000")
    );
    assert!(failed.environment["METRONOME_alert_sentence"].starts_with("d stopped running on n1 at "));
    let sentences: Vec<_> =
        of("resource").iter().filter_map(|a| a.environment.get("METRONOME_alert_sentence").cloned()).collect();
    assert!(sentences.iter().any(|said| said.contains("; started again there after ")), "{sentences:?}");
    // There are no alerts for expected results of probes.
    assert!(
        of("resource")
            .iter()
            .all(|a| a.environment["CRM_alert_interval"] != "0" || a.environment["CRM_alert_task"] != "monitor")
    );
    assert!(of("attribute").is_empty(), "nobody asked for other attributes than load");
}

const FENCED: &str = "primitive d ocf:pacemaker:Dummy op monitor interval=10s\n\
    primitive f stonith:fence_dummy params pcmk_host_list=\"n1 n2 n3\"\n";

/// After a power cut two of three machines boot. The third has no power supply any more, but its fence device answers.
/// It must be fenced once, and then count as off.
#[test]
fn a_node_that_stays_off_is_fenced_once() {
    let lies = Event::Agent {
        resource: "f".into(),
        action: Some("reboot".into()),
        fault: AgentFault::Lies,
        node: None,
        times: None,
    };
    let mut builder = cluster(11, FENCED).at(seconds(60), lies);
    for node in ["n1", "n2", "n3"] {
        builder = builder.at(seconds(61), Event::Crash(node.into()));
    }
    for node in ["n1", "n2"] {
        builder = builder.at(seconds(70), Event::Boot(node.into()));
    }
    for (at, command) in [(200, "resource stop d"), (220, "resource start d"), (240, "resource cleanup d")] {
        builder = builder.at(seconds(at), Event::Crm(command.into()));
    }
    let simulation = run(builder, 300);
    let asked =
        simulation.timeline().iter().filter(|line| line.text.contains("Requesting fencing (reboot) targeting node n3"));
    assert_eq!(asked.count(), 1, "{}", simulation.status_text());
    assert_eq!(active(&simulation, "d").len(), 1);
    assert!(!simulation.status_text().contains("UNCLEAN"), "{}", simulation.status_text());
}

/// A machine that boots before the ring notices its absence is told the result of its own reset, and must not leave
/// because of it.
#[test]
#[ignore = "slow"]
fn a_node_that_boots_quickly_stays() {
    for seed in 1..=3 {
        let builder =
            cluster(seed, FENCED).totem("token", "20000").at(seconds(100), Event::Crm("node fence n3".into()));
        let simulation = run(builder, 400);
        assert!(has(&simulation, "loses power"), "it was fenced");
        assert!(!has(&simulation, "code 100"), "it is not to die again");
        assert!(simulation.status_text().contains("Online: [ n1 n2 n3 ]"), "{}", simulation.status_text());
    }
}

/// The machine boots faster than its device acts. If it were fenced again for having been back, that would never end.
#[test]
#[ignore = "slow"]
fn a_node_that_is_back_before_its_reset_is_fenced_once() {
    let configuration = "primitive d ocf:pacemaker:Dummy\nlocation on-n3 d inf: n3\n\
        primitive f stonith:fence_dummy params pcmk_host_list=n3 delay=30\n";
    for seed in 1..=4 {
        let builder = cluster(seed, configuration)
            .at(seconds(100), Event::Crash("n3".into()))
            .at(seconds(105), Event::Boot("n3".into()));
        let simulation = run(builder, 300);
        let asked = simulation.timeline().iter().filter(|line| line.text.contains("Requesting fencing"));
        assert_eq!(asked.count(), 1, "seed {seed}");
        assert_eq!(active(&simulation, "d"), ["n3"]);
    }
}

/// Nodes without a watchdog never count as reset, whatever the configuration says: the resources of a hanging node must
/// not start elsewhere.
#[test]
fn a_node_without_a_watchdog_never_counts_as_reset() {
    let configuration = "primitive d ocf:pacemaker:Dummy op monitor interval=10s\nlocation far d 100: n3\n\
        primitive f stonith:fence_dummy params pcmk_host_list=\"n1 n2\"\nproperty stonith-watchdog-timeout=10\n";
    let builder = cluster(12, configuration).at(seconds(100), Event::Pause("n3".into(), seconds(3600)));
    let simulation = run(builder, 300);
    assert_eq!(active(&simulation, "d"), ["n3"], "{}", simulation.status_text());
    assert!(has(&simulation, "has no active watchdog"), "the setting is refused aloud");
}

/// [QG-2.10]
#[test]
fn a_node_that_is_stopped_takes_its_vote_along_if_the_cluster_may_shrink() {
    for (allowed, expected) in [("0", 3), ("1", 2)] {
        let builder = cluster(1, "property stonith-enabled=false").quorum("allow_downscale", allowed);
        let simulation = run(builder.at(seconds(30), Event::Stop("n3".into())), 35);
        assert!(simulation.node("n3").is_none());
        let votes = simulation.node("n1").unwrap().member().status().votes.unwrap();
        assert_eq!(votes.info(totem_core::wire::NodeId(1)).unwrap().expected, expected);
    }
}
