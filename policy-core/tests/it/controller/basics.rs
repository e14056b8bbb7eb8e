//! The choice of the coordinator, joining and leaving ([CT-12.7]).

use super::fixture::{Cluster, DUMMY, EPOCH};
use policy_core::coordinator::controller::{CibWrite, Formats, State};
use std::time::Duration;

/// [CT-12.7] E1, and [CT-4.10]: the writes during the start.
#[test]
fn the_oldest_coordinates_and_stays() {
    let mut cluster = Cluster::new("");
    for (id, age) in [(1, 30), (2, 20), (3, 10)] {
        cluster.start(id, age, "3.20.5");
    }
    cluster.pass(30);
    assert_eq!(cluster.dc(), Some(1));
    assert_eq!(cluster.state(1), State::Idle);
    assert_eq!([cluster.state(2), cluster.state(3)], [State::NotDc, State::NotDc]);
    assert_eq!(cluster.value("/cib", "dc-uuid").as_deref(), Some("1"));
    for id in 1..=3 {
        let state = format!("//node_state[@id='{id}']");
        assert_eq!(cluster.value(&state, "join").as_deref(), Some("member"));
        assert_eq!(cluster.value(&state, "expected").as_deref(), Some("member"));
    }
    cluster.kill(1);
    cluster.pass(30);
    assert_eq!(cluster.dc(), Some(2));
    cluster.start(1, 0, "3.20.5");
    cluster.pass(30);
    assert_eq!(cluster.dc(), Some(2), "a younger node does not take over");
    assert_eq!(cluster.state(1), State::NotDc);
}

/// Ring and group may report a returning node in either order. In both cases it must join without waiting for a timer.
#[test]
fn a_node_that_comes_back_joins_at_once() {
    for group_first in [false, true] {
        let mut cluster = Cluster::new("");
        (1..=3).for_each(|id| cluster.start(id, 40 - 10 * u64::from(id), "3.20.5"));
        cluster.pass(30);
        cluster.kill(3);
        cluster.pass(5);
        cluster.group_first = group_first;
        cluster.start(3, 0, "3.20.5");
        assert_eq!(cluster.state(3), State::NotDc, "group first: {group_first}");
        assert_eq!(cluster.value("//node_state[@id='3']", "join").as_deref(), Some("member"));
    }
}

#[test]
fn an_idle_coordinator_looks_again_when_the_clock_was_set() {
    let mut cluster = Cluster::new(DUMMY);
    cluster.start(1, 30, "3.20.5");
    cluster.pass(40);
    let asked = cluster.requests.len();
    cluster.pass(40);
    assert_eq!(cluster.requests.len(), asked);
    cluster.with(1, |c, now| c.set_calendar(now, Duration::from_secs(EPOCH + 5 * 3600), 3600));
    cluster.pass(1);
    assert_eq!(cluster.requests.len(), asked + 1);
}

/// [CT-12.7] E2
#[test]
fn feature_sets_decide_who_may_join() {
    let mut cluster = Cluster::new("");
    for (id, features) in [(1, "3.20.5"), (2, "3.19.0"), (3, "3.20.5")] {
        cluster.start(id, 10 * u64::from(id), features);
    }
    cluster.pass(30);
    assert_eq!(cluster.dc(), Some(2), "the lowest feature set");
    cluster.start(4, 1, "3.18.0");
    cluster.pass(30);
    assert_eq!(cluster.exits, [(4, 100)]);
    cluster.start(5, 1, "3.20.1");
    cluster.pass(30);
    assert_eq!(cluster.dc(), Some(2));
    assert_eq!(cluster.state(5), State::NotDc);
}

/// A node with only format 1 must leave and can never coordinate, however old its process and however low its feature
/// set.
#[test]
fn a_node_without_the_confirmed_format_neither_leads_nor_joins() {
    let newer = Formats::new(1, 2).confirmed(2);
    let mut cluster = Cluster::new("");
    cluster.start(1, 99, "3.20.1");
    cluster.formats = newer;
    cluster.start(2, 10, "3.20.5");
    cluster.start(3, 20, "3.20.5");
    cluster.pass(60);
    assert_eq!((cluster.dc(), cluster.exits.as_slice()), (Some(3), [(1, 100)].as_slice()), "{:?}", cluster.log);
    cluster.formats = Formats::default();
    cluster.start(1, 99, "3.20.5");
    cluster.pass(60);
    assert_eq!((cluster.dc(), cluster.exits.len()), (Some(3), 2), "{:?}", cluster.log);
    let expected = cluster.value("//node_state[@id='1']", "expected");
    assert_eq!(expected.as_deref(), Some("down"), "fenced, it would start again, and be refused again");
    cluster.formats = newer;
    cluster.start(1, 0, "3.20.5");
    cluster.pass(60);
    assert_eq!((cluster.state(1), cluster.exits.len()), (State::NotDc, 2));
}

/// It is coordinator of nodes that do not know the confirmed format, and gives up the role when newer nodes come.
#[test]
fn a_coordinator_that_does_not_know_the_confirmed_format_gives_way() {
    let mut cluster = Cluster::new("");
    cluster.start(1, 99, "3.20.5");
    cluster.pass(30);
    assert_eq!(cluster.dc(), Some(1));
    cluster.formats = Formats::new(1, 2).confirmed(2);
    cluster.start(2, 10, "3.20.5");
    cluster.pass(60);
    assert_eq!((cluster.dc(), cluster.exits.as_slice()), (Some(2), [(1, 100)].as_slice()), "{:?}", cluster.log);
    let expected = cluster.value("//node_state[@id='1']", "expected");
    assert_eq!(expected.as_deref(), Some("banned"), "what it had started may still run: it is fenced");
}

/// Before the upgrade is confirmed, nodes of both releases are members, whichever coordinates.
#[test]
fn old_and_new_nodes_join_each_other() {
    for old_leads in [true, false] {
        let mut cluster = Cluster::new("");
        for id in 1..=4 {
            cluster.formats = if id % 2 == 0 { Formats::new(1, 2) } else { Formats::default() };
            cluster.start(id, if (id % 2 == 1) == old_leads { 50 } else { 5 }, "3.20.5");
        }
        cluster.pass(60);
        assert_eq!(cluster.dc(), Some(if old_leads { 1 } else { 2 }));
        assert!(cluster.exits.is_empty());
        assert_eq!((1..=4).filter(|&id| cluster.state(id) == State::NotDc).count(), 3);
    }
}

#[test]
fn a_resource_runs_once_and_moves_when_its_node_is_lost() {
    let mut cluster = Cluster::new(DUMMY);
    for id in 1..=3 {
        cluster.start(id, 30 - u64::from(id), "3.20.5");
    }
    cluster.pass(40);
    assert_eq!(cluster.runs_on("d").len(), 1);
    let node = cluster.host_of("d");
    assert_eq!(cluster.value("//lrm_rsc_op[@id='d_monitor_10000']", "rc-code").as_deref(), Some("0"));
    cluster.kill(node);
    cluster.pass(60);
    assert_ne!(cluster.host_of("d"), node);
}

/// [CT-12.7] E4
#[test]
fn a_clean_stop_moves_resources_first_and_fences_nobody() {
    let mut cluster = Cluster::new(DUMMY);
    for id in 1..=3 {
        cluster.start(id, 30 - u64::from(id), "3.20.5");
    }
    cluster.pass(40);
    let node = cluster.host_of("d");
    cluster.with(node, |c, now| c.shutdown(now));
    cluster.pass(60);
    assert_eq!(cluster.exits, [(node, 0)]);
    assert_ne!(cluster.host_of("d"), node);
    assert_eq!(cluster.value(&format!("//node_state[@id='{node}']"), "expected").as_deref(), Some("down"));
    assert!(!cluster.log.iter().any(|(_, text)| text.contains("fencing")));
}

/// [CT-12.7] E5 and E6
#[test]
fn failures_are_counted_by_operation() {
    let mut cluster = Cluster::new(DUMMY);
    cluster.start(1, 30, "3.20.5");
    cluster.start(2, 20, "3.20.5");
    cluster.failing.insert(("d".into(), "start".into()), 1);
    cluster.pass(60);
    for node in [1, 2] {
        let pair = format!("//node_state[@id='{node}']//nvpair[@name='fail-count-d#start_0']");
        assert_eq!(cluster.value(&pair, "value").as_deref(), Some("INFINITY"));
    }
    assert!(cluster.runs_on("d").is_empty());
}

#[test]
fn the_last_node_stops_by_itself() {
    let mut cluster = Cluster::new(DUMMY);
    cluster.start(1, 30, "3.20.5");
    cluster.pass(40);
    cluster.with(1, |c, now| c.shutdown(now));
    cluster.pass(60);
    assert_eq!(cluster.exits, [(1, 0)]);
    assert!(cluster.runs_on("d").is_empty());
}

/// [CT-7.7]: a new coordinator knows the nodes that were lost together with the old one from the CIB. Only a node
/// without any recorded expected state counts as down ([CT-4.3]).
#[test]
fn a_node_that_is_lost_with_its_coordinator_is_missed() {
    let mut cluster = Cluster::new("");
    for id in 1..=3 {
        cluster.start(id, 40 - 10 * u64::from(id), "3.20.5");
    }
    cluster.pass(30);
    cluster.member_without_controller(4);
    cluster.pass(30);
    cluster.machine_leaves(4);
    assert_eq!(cluster.dc(), Some(1));
    cluster.kill(3);
    cluster.kill(1);
    cluster.pass(30);
    assert_eq!(cluster.dc(), Some(2));
    assert_eq!(cluster.value("//node_state[@id='3']", "in_ccm").as_deref(), Some("0"));
    assert_eq!(cluster.value("//node_state[@id='3']", "expected").as_deref(), Some("member"));
    assert_eq!(cluster.value("//node_state[@id='1']", "expected").as_deref(), Some("member"));
    assert_eq!(cluster.value("//node_state[@id='4']", "expected").as_deref(), Some("down"));
}

/// In a copy of the CIB, a node may be a member that no present node has ever seen. It is recorded as lost: at once by
/// an active coordinator, or at the end of the join by a new one.
#[test]
fn a_member_that_was_never_seen_is_lost() {
    for nodes in [2, 0] {
        let mut cluster = Cluster::new(DUMMY).up(nodes);
        let state = r#"<node_state id="5" uname="n5" in_ccm="100" crmd="100" join="member" expected="member"/>"#;
        cluster.change(CibWrite::Merge { xml: format!("<status>{state}</status>") });
        let mut cluster = if nodes == 0 { cluster.up(2) } else { cluster };
        cluster.pass(10);
        let written = |name| cluster.value("//node_state[@id='5']", name);
        assert_eq!(["in_ccm", "crmd", "expected"].map(written).map(Option::unwrap), ["0", "0", "member"]);
        assert_eq!(cluster.logged("Unknown node"), 0);
        assert_eq!(cluster.runs_on("d").len(), 1);
    }
}

/// A ring can end before its quorum is known, so a controller can join and leave the group without being in a view.
#[test]
fn a_member_that_was_only_in_the_group_keeps_its_name_and_is_lost() {
    let mut cluster = Cluster::new(DUMMY).up(2);
    for id in 1..=2 {
        cluster.with(id, |controller, now| controller.handle_group(now, &[5], &[]));
        cluster.with(id, |controller, now| controller.handle_group(now, &[], &[5]));
    }
    cluster.view();
    cluster.pass(10);
    assert_eq!(cluster.value("//nodes/node[@id='5']", "uname"), None);
    let state = r#"<node_state id="5" uname="n5" in_ccm="100" crmd="100" join="member" expected="member"/>"#;
    cluster.change(CibWrite::Merge { xml: format!("<status>{state}</status>") });
    cluster.pass(10);
    assert_eq!(cluster.value("//nodes/node[@id='5']", "uname").as_deref(), Some("n5"));
    assert_eq!(cluster.value("//node_state[@id='5']", "in_ccm").as_deref(), Some("0"));
}

/// A node whose controller was never seen may run resources if the CIB has shown it as a member, even one that was
/// shutting down. The loss of that entry does not stop them.
#[test]
fn a_member_known_only_from_the_cib_is_not_down_once_its_state_is_gone() {
    for (is_in_ring, expected) in [(false, "member"), (false, "down"), (true, "member")] {
        let mut cluster = Cluster::new(DUMMY).up(2);
        if is_in_ring {
            cluster.member_without_controller(5);
        }
        let state = format!(r#"<node_state id="5" uname="n5" in_ccm="100" crmd="100" expected="{expected}"/>"#);
        cluster.change(CibWrite::Merge { xml: format!("<status>{state}</status>") });
        cluster.machine_leaves(5);
        cluster.change(CibWrite::Delete { xpath: "//node_state[@id='5']".into() });
        cluster.view();
        cluster.pass(10);
        let written = cluster.value("//node_state[@id='5']", "expected");
        assert_eq!(written.as_deref(), Some("member"), "{is_in_ring}, {expected}");
    }
}
