use super::*;
use crate::crmsh::{Running, configure};

const STATUS: &str = r#"<status><node_state id="1" uname="n1" crmd="online"><lrm id="1"><lrm_resources>
<lrm_resource id="web"><lrm_rsc_op id="web_last_0" operation="start" call-id="5" rc-code="0"/></lrm_resource>
<lrm_resource id="db"><lrm_rsc_op id="db_last_0" operation="promote" call-id="7" rc-code="0"/></lrm_resource>
</lrm_resources></lrm></node_state><node_state id="2" uname="n2" crmd="offline"><lrm id="2"><lrm_resources>
<lrm_resource id="db:1"><lrm_rsc_op id="db_last_0" operation="start" call-id="3" rc-code="0"/></lrm_resource>
<lrm_resource id="web"><lrm_rsc_op id="web_last_0" operation="monitor" call-id="2" rc-code="7"/></lrm_resource>
</lrm_resources></lrm></node_state></status>"#;

fn cib() -> Document {
    let text = format!(
        r#"<cib validate-with="pacemaker-3.9"><configuration><crm_config/><nodes><node id="1" uname="n1"/>
            <node id="2" uname="n2"/></nodes>
           <resources/><constraints/></configuration>{STATUS}</cib>"#
    );
    let mut cib = Document::parse(&text).unwrap();
    let text = "primitive web Dummy\nprimitive db ocf:pacemaker:Stateful\n\
        clone dbs db meta promotable=true\n\
        group shop web\nprimitive far ocf:pacemaker:remote";
    configure(&mut cib, text).unwrap();
    cib
}

/// A command's output; an error if it fails, and then the document must be as before.
fn run(cib: &mut Document, line: &str) -> Result<String, String> {
    let before = cib.write();
    let words: Vec<&str> = line.split(' ').collect();
    let mut context = CommandContext {
        here: Some("n1".into()),
        now: Some(DateTime::from_epoch(1_767_225_600, 0)),
        ..CommandContext::default()
    };
    let outcome = command(cib, &words, &mut context).expect("a command on documents");
    let output = outcome.output.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n");
    assert!(outcome.changed || cib.write() == before, "{line}");
    if outcome.done { Ok(output) } else { Err(output) }
}

fn ids(cib: &Document, element: &str) -> Vec<String> {
    let all = cib.descendants(cib.root()).filter(|node| cib.name(*node) == element);
    all.filter_map(|node| cib.id(node)).map(str::to_owned).collect()
}

#[test]
fn resources_run_where_something_in_them_does() {
    let running = Running::new(&cib());
    let both = vec![("n1".to_owned(), true), ("n2".to_owned(), false)];
    assert_eq!(running.places("dbs"), both);
    assert_eq!(running.places("db"), both);
    assert_eq!(running.places("shop"), [("n1".to_owned(), false)]);
    assert_eq!(running.places("nothing"), []);
}

#[test]
fn a_move_needs_a_target() {
    let mut cib = cib();
    for line in ["resource move web", "resource move web PT1H", "resource move web n3", "resource move nothing n1"] {
        run(&mut cib, line).unwrap_err();
    }
    assert!(run(&mut cib, "resource move web n3").unwrap_err().ends_with("Not our node: n3"));
    run(&mut cib, "resource move web force").unwrap();
    run(&mut cib, "resource ban db n2 PT1H").unwrap();
    assert_eq!(ids(&cib, "rsc_location"), ["cli-ban-web-on-n1", "cli-ban-db-on-n2"]);
    assert!(cib.write().contains(r#"end="2026-01-01 01:00:00Z""#));
    run(&mut cib, "resource move web n1").unwrap();
    run(&mut cib, "resource clear db").unwrap();
    assert_eq!(ids(&cib, "rsc_location"), ["cli-prefer-web"]);
    run(&mut cib, "resource move web far").unwrap();
}

#[test]
fn meta_attributes_are_set_where_they_take_effect() {
    let mut cib = cib();
    run(&mut cib, "resource stop db").unwrap();
    run(&mut cib, "resource unmanage web").unwrap();
    run(&mut cib, "resource demote dbs").unwrap();
    run(&mut cib, "resource param web set state /x").unwrap();
    run(&mut cib, "resource start nothing").unwrap_err();
    run(&mut cib, "resource promote web").unwrap_err();
    let pairs = ids(&cib, "nvpair");
    let expected = [
        "web-instance_attributes-state",
        "web-meta_attributes-is-managed",
        "dbs-meta_attributes-promotable",
        "dbs-meta_attributes-target-role",
    ];
    assert!(expected.iter().all(|id| pairs.iter().any(|own| own == id)) && pairs.len() == 4, "{pairs:?}");
    assert!(run(&mut cib, "resource meta dbs show target-role").unwrap() == "Slave");
}

#[test]
fn nodes_are_those_of_the_cluster() {
    let mut cib = cib();
    assert_eq!(run(&mut cib, "node standby").unwrap(), "INFO: standby node n1");
    run(&mut cib, "node standby far").unwrap();
    run(&mut cib, "node maintenance n2").unwrap();
    run(&mut cib, "node standby n3").unwrap_err();
    assert_eq!(ids(&cib, "nvpair")[..2], ["nodes-1-standby", "nodes-2-maintenance"]);
    assert_eq!(ids(&cib, "node"), ["1", "2", "far"]);
    run(&mut cib, "node delete n1").unwrap_err();
    run(&mut cib, "node delete n2").unwrap();
    assert_eq!(ids(&cib, "node"), ["1", "far"]);
}

#[test]
fn objects_are_made_changed_and_deleted() {
    let mut cib = cib();
    run(&mut cib, "configure location l web 100: n1").unwrap();
    run(&mut cib, "configure location l web 100: n2").unwrap_err();
    run(&mut cib, "configure group g nothing").unwrap_err();
    run(&mut cib, "configure delete nothing").unwrap_err();
    run(&mut cib, "configure delete web").unwrap();
    assert_eq!((ids(&cib, "rsc_location"), ids(&cib, "group")), (vec![], vec![]));
    assert!(command(&mut cib, &["resource", "cleanup", "db"], &mut CommandContext::default()).is_none());
}

#[test]
fn a_forced_move_leaves_the_node_of_the_promoted_instance() {
    let mut cib = cib();
    run(&mut cib, "resource move dbs force").unwrap();
    run(&mut cib, "resource move web n2 force").unwrap();
    assert_eq!(ids(&cib, "rsc_location"), ["cli-ban-dbs-on-n1", "cli-prefer-web", "cli-ban-web-on-n1"]);
}

#[test]
fn a_permanent_node_state_replaces_the_transient_one() {
    for name in settings::OF_NODES {
        let mut cib = cib();
        run(&mut cib, &format!("node status-attr n1 set {name} off")).unwrap();
        let before = cib.clone();
        run(&mut cib, &format!("node {name} n1")).unwrap();
        assert_eq!(settings::removed(&before, &cib), [("n1".to_owned(), name)]);
    }
}

#[test]
fn an_option_has_the_value_that_was_written_last_under_any_name() {
    for option in crate::options::CLUSTER_OPTIONS {
        let Some(older) = option.older_name else { continue };
        let mut cib = cib();
        for (name, value) in [(option.name, "1"), (older, "0"), (option.name, "1")] {
            run(&mut cib, &format!("configure property {name}={value}")).unwrap();
            assert_eq!(settings::cluster_value(&cib, older), Some(value), "{name}");
            assert_eq!(ids(&cib, "nvpair").iter().filter(|id| id.starts_with("cib-bootstrap")).count(), 1);
        }
    }
}

#[test]
fn a_default_is_not_overruled_by_another_set_unless_that_has_a_rule() {
    let mut cib = cib();
    let text = "rsc_defaults priority=1\nrsc_defaults later: priority=2\n\
        rsc_defaults night: rule date spec hours=0-5 priority=3";
    configure(&mut cib, text).unwrap();
    assert_eq!(
        run(&mut cib, "configure rsc_defaults priority=4").unwrap(),
        "INFO: priority=4 replaces priority=2 in later"
    );
}

#[test]
fn an_instance_that_starts_again_is_not_the_promoted_one() {
    let starting = r#"<lrm_rsc_op id="db_monitor_5000" operation="monitor" call-id="2" rc-code="8"/>
                      <lrm_rsc_op id="db_last_0" operation="start" call-id="-1" rc-code="193"/>"#;
    let text =
        cib().write().replace(r#"<lrm_rsc_op id="db_last_0" operation="start" call-id="3" rc-code="0"/>"#, starting);
    assert!(text.contains("193"));
    let mut cib = Document::parse(&text).unwrap();
    run(&mut cib, "resource move dbs force").unwrap();
    assert_eq!(ids(&cib, "rsc_location"), ["cli-ban-dbs-on-n1"]);
}

#[test]
fn defaults_without_an_id_go_to_the_only_set() {
    for (kind, usual) in [("rsc_defaults", "rsc-options"), ("op_defaults", "op-options")] {
        let mut cib = cib();
        configure(&mut cib, &format!("{kind} built: a=1\n{kind} night: rule date spec hours=0-5 a=3")).unwrap();
        run(&mut cib, &format!("configure {kind} a=2 b=2")).unwrap();
        configure(&mut cib, &format!("{kind} c=2")).unwrap();
        assert_eq!(ids(&cib, "nvpair")[1..], ["built-a", "built-b", "built-c", "night-a"]);
        run(&mut cib, &format!("configure {kind} {usual}: d=2")).unwrap();
        assert_eq!(ids(&cib, "meta_attributes")[1..], ["built", "night", usual]);
    }
}

#[test]
fn nodes_are_found_in_any_letter_case_and_unknown_ones_are_errors() {
    let mut cib = cib();
    assert_eq!(run(&mut cib, "node standby N2 FAR").unwrap(), "INFO: standby node n2\nINFO: standby node far");
    run(&mut cib, "resource ban web N1").unwrap();
    assert_eq!(ids(&cib, "rsc_location"), ["cli-ban-web-on-n1"]);
    for verb in ["maintenance", "ready", "delete"] {
        run(&mut cib, &format!("node {verb} n3")).unwrap_err();
    }
}

#[test]
fn meta_changes_the_value_that_takes_effect() {
    let mut cib = cib();
    run(&mut cib, "resource start web").unwrap();
    run(&mut cib, "resource meta shop set target-role Stopped").unwrap();
    run(&mut cib, "resource meta db set target-role Stopped").unwrap();
    for id in ["web", "shop", "db", "dbs"] {
        assert_eq!(run(&mut cib, &format!("resource meta {id} show target-role")).unwrap(), "Stopped");
    }
    run(&mut cib, "resource meta shop delete target-role").unwrap();
    run(&mut cib, "resource meta db delete target-role").unwrap();
    assert!(!cib.write().contains("target-role"));
}
