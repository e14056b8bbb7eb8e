//! Tests the explanations why a resource is on one node and not on another.

use cib_core::crmsh::configure;
use cib_core::xml::Document;
use policy_core::pacemaker::schedule;
use policy_core::scheduler::model::Wants;
use policy_core::{Options, PlanContext, plan_transition};

const NODES: &str = r#"<cib have-quorum="1" dc-uuid="1" validate-with="pacemaker-4.0" admin_epoch="0" epoch="1"
  num_updates="0"><configuration><crm_config/>
  <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/><node id="3" uname="n3"/><node id="4" uname="n4"/></nodes>
    <resources/><constraints/></configuration><status>
  STATES</status></cib>"#;

/// Four nodes, of which the last is offline; the histories say what runs and what has failed.
fn cluster(text: &str, histories: [&str; 3]) -> Document {
    let state = |(id, history): (usize, &&str)| {
        let id = id + 1;
        format!(
            r#"<node_state id="{id}" uname="n{id}" in_ccm="1" crmd="1" join="member" expected="member"><lrm id="{id}">
              <lrm_resources>{history}</lrm_resources></lrm></node_state>"#
        )
    };
    let states: String = histories.iter().enumerate().map(state).collect();
    let mut cib = Document::parse(&NODES.replace("STATES", &states)).unwrap();
    configure(&mut cib, &format!("{text}\nproperty stonith-enabled=false\n")).unwrap();
    cib
}

fn ran(resource: &str, operation: &str, code: u8, call: u8) -> String {
    format!(
        r#"<lrm_resource id="{resource}" class="ocf" provider="pacemaker" type="Dummy">
          <lrm_rsc_op id="{resource}_last_0" operation_key="{resource}_{operation}_0" operation="{operation}"
          transition-key="1:1:0:00000000-0000-4000-8000-000000000000"
            transition-magic="0:{code};1:1:0:00000000-0000-4000-8000-000000000000" call-id="{call}" rc-code="{code}"
            op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/></lrm_resource>"#
    )
}

fn traced() -> Options {
    Options { wants: Wants { trace: true, ..Wants::default() }, ..Options::at(1_700_000_000) }
}

fn executed(cib: &Document, resource: &str, node: Option<&str>) -> String {
    plan_transition(cib, &PlanContext::default(), &traced()).unwrap().why(resource, node).unwrap()
}

/// The explanation of a plan that needs no correction.
fn why(cib: &Document, resource: &str, node: Option<&str>) -> String {
    let told = executed(cib, resource, node);
    assert_eq!(schedule(cib, &traced()).unwrap().why(resource, node).unwrap(), told);
    told
}

/// The first sentence about `a`.
fn outcome(cib: &Document) -> String {
    executed(cib, "a", None).lines().next().unwrap().to_owned()
}

#[test]
fn every_node_gets_its_reason() {
    let text = "primitive a ocf:pacemaker:Dummy\n\
        location likes a 100: n1\nlocation never a -inf: n2\n\
        rsc_defaults resource-stickiness=50\n";
    let running = ran("a", "start", 0, 2);
    let cib = cluster(text, [&running, "", ""]);
    assert_eq!(
        why(&cib, "a", None),
        "a runs on n1, and stays there.
  on n1: constraint likes (100); it runs there already (50).
  not on n2: constraint never.
  not on n3: its score there is 0, on n1 it is 150.
  not on n4: it is offline.
"
    );
    assert_eq!(why(&cib, "a", Some("n2")), "a runs on n1, and stays there.\n  not on n2: constraint never.\n");
}

#[test]
fn a_refusal_is_shown_with_its_owner_until_the_resource_runs() {
    let explained = |history: &str| {
        let mut cib = cluster("primitive a ocf:pacemaker:Dummy", [history, "", ""]);
        let state = cib.path(cib.root(), &["status", "node_state"]).unwrap();
        let pair = ["transient_attributes", "instance_attributes", "nvpair"].iter().fold(state, |parent, name| {
            let element = cib.append(parent, name);
            cib.set_attr(element, "id", name);
            element
        });
        cib.set_attr(pair, "name", "refused-a");
        cib.set_attr(pair, "value", "start of a on n1: it may still run on n4");
        why(&cib, "a", None)
    };
    assert!(explained("").contains("Refused the start of a on n1: it may still run on n4."));
    assert!(!explained(&ran("a", "start", 0, 2)).contains("Refused"));
}

#[test]
fn a_stopped_resource_names_the_setting() {
    let told = |text: &str| why(&cluster(text, [""; 3]), "a", None);
    assert_eq!(
        told("primitive a ocf:pacemaker:Dummy meta target-role=Stopped\n"),
        "a is stopped.\n  It is to be stopped (target-role).\n"
    );
    let nowhere = told("primitive a ocf:pacemaker:Dummy\nlocation l a rule -inf: defined #uname\n");
    assert!(nowhere.starts_with("a is stopped.\n  not on n1: constraint l.\n"), "{nowhere}");
}

#[test]
fn a_blocked_resource_names_its_dependency() {
    let text = "primitive a ocf:pacemaker:Dummy\n\
        primitive b ocf:pacemaker:Dummy meta target-role=Stopped\n\
        order first Mandatory: b a\n";
    let told = why(&cluster(text, [""; 3]), "a", Some("n1"));
    assert!(told.starts_with("a is stopped. It would run on n1, but it has to wait: "), "{told}");
    assert!(told.contains('b'), "{told}");
}

#[test]
fn colocations_are_named() {
    let text = "primitive db ocf:pacemaker:Dummy\n\
        primitive web ocf:pacemaker:Dummy\n\
        primitive one ocf:pacemaker:Dummy\n\
        primitive two ocf:pacemaker:Dummy\n\
        group g one two\nlocation l1 db 100: n2\n\
        location l2 g 100: n3\ncolocation web-db inf: web db\n";
    let cib = cluster(text, [""; 3]);
    let one = |resource| why(&cib, resource, Some("n1")).lines().nth(1).unwrap().to_owned();
    assert_eq!(one("web"), "  not on n1: constraint web-db, with db (on n2).");
    assert_eq!(one("two"), "  not on n1: it belongs to one (on n3).");
}

#[test]
fn a_failure_is_named_and_a_threshold_only_if_it_counted() {
    let told = |meta: &str, history: &str, count: &str| {
        let count = format!(
            r#"<transient_attributes id="1"><instance_attributes id="s">
              <nvpair id="f" name="fail-count-a#start_0" value="{count}"/></instance_attributes></transient_attributes>
              <lrm id="1">"#
        );
        let cib = cluster(&format!("primitive a ocf:pacemaker:Dummy {meta}"), [history, "", ""]).write();
        let cib = Document::parse(&cib.replace(r#"<lrm id="1">"#, &count)).unwrap();
        why(&cib, "a", Some("n1")).lines().nth(1).unwrap().to_owned()
    };
    let start = ran("a", "start", 1, 2).replace("call-id", r#"exit-reason="port in use" call-id"#);
    assert_eq!(
        told("", &start, "INFINITY"),
        "  not on n1: the start of a failed: Error occurred (port in use); fix that, then run 'crm resource cleanup a'."
    );
    assert!(
        told("meta migration-threshold=2", &start, "2").contains("fail count of 2 has reached migration-threshold=2")
    );
    let probe = ran("a", "monitor", 5, 2).replace(r#"op-status="0""#, r#"op-status="7""#);
    assert_eq!(told("", &probe, "0"), "  not on n1: the agent ocf:pacemaker:Dummy is not installed there.");
}

#[test]
fn a_minority_says_that_it_has_no_quorum() {
    for history in [String::new(), ran("a", "start", 0, 2)] {
        let mut cib = cluster("primitive a ocf:pacemaker:Dummy", [&history, "", ""]);
        cib.set_attr(cib.root(), "have-quorum", "0");
        let told = why(&cib, "a", None);
        assert!(told.contains("there is no quorum") && told.contains("n4: it cannot be reached"), "{told}");
    }
}

#[test]
fn a_recovery_that_the_planner_blocks_is_a_stop() {
    let probe = ran("a", "monitor", 1, 2);
    let mut cib = cluster("primitive a ocf:pacemaker:Dummy", [&probe, "", ""]);
    let options = cib.find_id(cib.root(), "cib-bootstrap-options").unwrap();
    cib.append_with(options, "nvpair", &[("id", "q"), ("name", "no-quorum-policy"), ("value", "freeze")]);
    assert_eq!(outcome(&cib), "a runs on n1, and is to be restarted there.");
    cib.set_attr(cib.root(), "have-quorum", "0");
    assert_eq!(outcome(&cib), "a runs on n1, and is to be stopped: a probe has failed, and there is no quorum.");
}

#[test]
fn a_blocked_stop_names_its_obstacle() {
    let text = "primitive a ocf:pacemaker:Dummy\nprimitive b ocf:pacemaker:Dummy\norder first Mandatory: a b\n";
    for (location, code, change) in
        [("rule -inf: defined #uname", 0, "be stopped"), ("inf: n2", 0, "move to n2"), ("inf: n1", 1, "be restarted")]
    {
        let history = ran("a", "monitor", code, 2) + &ran("b", "stop", 1, 3);
        let cib = cluster(&format!("{text}location l a {location}"), [&history, "", ""]);
        let expected = format!("a runs on n1. It would {change}, but it has to wait: 'b stop' cannot be done.");
        assert_eq!(outcome(&cib), expected);
    }
}

#[test]
fn a_blocked_promotion_is_not_announced() {
    let text = "primitive a ocf:pacemaker:Dummy\nclone c a meta promotable=true clone-max=1\n\
        location l c role=Promoted 100: n1\n\
        primitive b ocf:pacemaker:Dummy meta target-role=Stopped\norder first Mandatory: b:start c:promote";
    for (history, meanwhile) in [
        (String::new(), "is stopped, and is to be started on n1"),
        (ran("a", "start", 0, 2), "runs on n1, and stays there"),
    ] {
        let told = outcome(&cluster(text, [&history, "", ""]));
        assert!(told.starts_with(&format!("a:0 {meanwhile}. It would be promoted, but it has to wait: ")), "{told}");
    }
}

#[test]
fn a_blocked_demotion_is_not_announced() {
    let text = "primitive a ocf:pacemaker:Dummy\nclone c a meta promotable=true clone-max=1 target-role=Unpromoted\n\
        primitive b ocf:pacemaker:Dummy\norder one Mandatory: c:demote b:start symmetrical=false\n\
        order two Mandatory: b:start c:demote symmetrical=false";
    let history = ran("a", "promote", 0, 2);
    let told = outcome(&cluster(text, [&history, "", ""]));
    assert!(told.starts_with("a:0 runs on n1. It would be demoted, but it has to wait: "), "{told}");
}

#[test]
fn a_start_in_a_cycle_of_orderings_waits() {
    let text = "primitive a ocf:pacemaker:Dummy\nprimitive b ocf:pacemaker:Dummy\n\
        order one Mandatory: a b\norder two Mandatory: b a";
    let told = outcome(&cluster(text, [""; 3]));
    assert!(told.starts_with("a is stopped. It would run on n1, but it has to wait: "), "{told}");
}
