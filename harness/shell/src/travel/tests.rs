use super::*;

/// A cluster at rest, as a coordinator keeps it: web on n1.
const STATE: &str = r#"<cib crm_feature_set="3.19.0" validate-with="pacemaker-3.9" epoch="5" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1" execution-date="1797732785">
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="o-s" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
    <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
    <resources>
      <primitive id="web" class="ocf" provider="heartbeat" type="Dummy">
        <operations><op id="web-m" name="monitor" interval="10s"/></operations>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources/></lrm></node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources/></lrm></node_state>
  </status>
</cib>"#;

const SCENARIO: &str = "nodes n1 n2 n3\nconfigure {\n primitive web ocf:heartbeat:Dummy op monitor interval=10s\n \
    location near web 100: n1\n property stonith-enabled=false\n\
    }\nat 60s crash n1\nby 90s web started\n";

fn cursor(file: &std::path::Path) -> Cursor {
    let source = Some(file.to_str().unwrap().to_owned());
    open(&Arguments { source, words: Vec::new(), at: None, seed: None }).unwrap()
}

#[test]
fn a_saved_state_tells_its_plan_and_what_a_change_would_have_done() {
    let folder = tempfile::tempdir().unwrap();
    for (name, more) in [("pe-input-3", 0), ("pe-input-4", 60)] {
        let text = STATE.replace("1797732785", &(1_797_732_785 + more).to_string());
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let mut cursor = cursor(&folder.path().join("pe-input-3"));
    assert!(cursor.arrived().starts_with(">   1  ") && cursor.arrived().contains("Start"), "{}", cursor.arrived());
    assert!(cursor.perform("next").unwrap().contains("pe-input-4"));
    assert_eq!(cursor.perform("next").unwrap_err().to_string(), "this is the last transition");
    assert!(cursor.perform("state").unwrap().contains("web\t(ocf:heartbeat:Dummy):\t Stopped"));
    assert!(cursor.perform("result").unwrap().contains("Started n1"));
    for change in
        ["crm node standby n1", "crm node standby 'n1'", "node standby n1", "standby n1", "crash n1", "stop n1"]
    {
        let told = cursor.perform(&format!("try {change}")).unwrap();
        assert!(told.contains("Started n2"), "{change}: {told}");
    }
    assert!(cursor.perform("try cut n1").unwrap_err().to_string().contains("no network"));
    assert!(cursor.perform("try dance").is_err() && cursor.perform("try crm resource stop nothing").is_err());
    assert!(cursor.perform("go 7").unwrap_err().to_string().contains("from 1 to 2"));
}

#[test]
fn a_scenario_diverges_at_the_changed_moment() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a.scenario");
    std::fs::write(&path, SCENARIO).unwrap();
    let mut cursor = cursor(&path);
    assert!(cursor.perform("go 60s").unwrap().contains("crash n1"));
    assert!(cursor.perform("state").unwrap().contains("Started n1"));
    assert!(cursor.perform("next").unwrap().contains("decides what to do"));
    assert!(cursor.perform("result").unwrap().contains("web started"));
    cursor.perform("go 60s").unwrap();
    let told = cursor.perform("try standby n2").unwrap();
    assert!(told.contains("Started n3"), "{told}");
    assert!(!told.contains("started on n2") && !told.contains("   0.000s"), "only from that moment on: {told}");
    assert!(cursor.perform("try crash nobody").is_err());
}
