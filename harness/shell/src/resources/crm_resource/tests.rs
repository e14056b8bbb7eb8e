//! Tests of the whole tool, on a small cluster in a file.

use std::collections::BTreeMap;

use super::*;
use cib_core::xml::Document;

/// Two nodes, a group with one running member on n1, a resource on n2, and a clone on both.
pub(super) const CLUSTER: &str = r#"<cib have-quorum="1" validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration>
  <crm_config><cluster_property_set id="o"><nvpair id="o-f" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
  <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
  <resources>
    <group id="g"><primitive id="one" class="ocf" provider="pacemaker" type="Dummy"/><primitive id="two" class="ocf" provider="pacemaker" type="Dummy"/></group>
    <primitive id="lone" class="ocf" provider="pacemaker" type="Dummy"/>
    <clone id="all"><primitive id="each" class="ocf" provider="pacemaker" type="Dummy"/></clone>
  </resources><constraints><rsc_colocation id="with" rsc="lone" with-rsc="g" score="10"/></constraints></configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>ONE EACH</lrm_resources></lrm></node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources>LONE EACH</lrm_resources></lrm></node_state>
  </status></cib>"#;

/// The document with its status.
pub(super) fn cluster() -> Document {
    let started = |id: &str| {
        format!(
            r#"<lrm_resource id="{id}" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="{id}_last_0" operation="start"
               operation_key="{id}_start_0" transition-key="1:1:0:00000000-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000000" call-id="1" rc-code="0" op-status="0" interval="0"/></lrm_resource>"#
        )
    };
    let text =
        CLUSTER.replace("LONE", &started("lone")).replace("ONE", &started("one")).replace("EACH", &started("each"));
    Document::parse(&text).unwrap()
}

/// A folder with the cluster in a file.
struct Place(tempfile::TempDir);

impl Place {
    fn new() -> Place {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("cib"), cluster().write()).unwrap();
        Place(folder)
    }

    fn run(&self, line: &str) -> Finished {
        let words: Vec<String> = line.split(' ').filter(|word| !word.is_empty()).map(str::to_owned).collect();
        let variables = BTreeMap::from([("CIB_file".to_owned(), "cib".to_owned())]);
        super::run(&words, &Environment { variables, directory: self.0.path().to_owned(), input: None })
    }

    fn out(&self, line: &str) -> String {
        let finished = self.run(line);
        assert_eq!(finished.code, 0, "{line}: {}", finished.stderr);
        finished.stdout
    }

    fn cib(&self) -> String {
        std::fs::read_to_string(self.0.path().join("cib")).unwrap()
    }
}

#[test]
fn locations_are_listed() {
    let place = Place::new();
    assert_eq!(place.out("-r g -W"), "resource g is running on: n1\n");
    assert_eq!(place.out("-r each -W -Q").lines().count(), 2);
    assert_eq!(place.out("-r each:0 -W -Q").lines().count(), 1);
    assert_eq!(place.run("-r two -W").stderr, "resource two is NOT running\n");
}

#[test]
fn error_messages_match_pacemaker() {
    let place = Place::new();
    for (line, code, text) in [
        ("-r nothere -W", 105, "Resource 'nothere' not found\nError performing operation: No such object"),
        ("-W", 64, "Must supply a resource ID with -r/--resource"),
        ("-r g -W -N n9", 105, "Node 'n9' not found\nError performing operation: No such object"),
        ("-r g -W x", 64, "non-option ARGV-elements:\n[1 of 1] x"),
        ("-r g --expired -W", 64, "--expired requires --clear or -U"),
        (
            "-r each:0 -B -N n1",
            2,
            "Cannot operate on clone resource instance 'each:0'\nError performing operation: Invalid parameter",
        ),
        ("--list-options=x", 64, "Error parsing option --list-options"),
    ] {
        let Finished { stderr, code: found, .. } = place.run(line);
        assert_eq!((stderr.as_str(), found), (format!("crm_resource: {text}\n").as_str(), code), "{line}");
    }
}

#[test]
fn a_group_leaves_its_node_and_comes_back() {
    let place = Place::new();
    assert!(place.out("-r g --move").contains("prevent g from running on n1"));
    assert!(place.cib().contains(r#"id="cli-ban-g-on-n1" rsc="g" role="Started" node="n1" score="-INFINITY""#));
    assert_eq!(place.out("-r g --clear"), "Removing constraint: cli-ban-g-on-n1\n");
    assert_eq!(place.run("-r g --move -N n1").code, 108);
    assert_eq!(place.out("-r g --move -N n2"), "");
    assert_eq!(place.out("-r g --clear -Q"), "");
    assert!(!place.cib().contains("cli-"));
}

#[test]
fn values_are_set_where_they_count() {
    let place = Place::new();
    assert_eq!(place.out("-r one --meta -p is-managed -v false").lines().count(), 1);
    let both = place.out("-r g --meta -p is-managed -v true");
    let one = "Set 'one' option: id=one-meta_attributes-is-managed name=is-managed value=true\n";
    assert_eq!(
        both,
        format!(
            "{one}Set 'g' option: id=g-meta_attributes-is-managed set=g-meta_attributes name=is-managed value=true\n"
        )
    );
    assert!(place.out("-r each --meta -p priority -v 5").starts_with("Performing update of 'priority' on 'all'"));
    assert_eq!(place.out("-r each --meta -g priority"), "5\n");
    assert_eq!(place.out("-r lone -z -p cpu -v 2 -Q"), "");
    assert_eq!(place.out("-r lone -z -g cpu -Q"), "2\n");
    assert_eq!(place.run("-r lone -p priority -v 1").code, 0);
    assert_eq!(place.run("-r g -p is-managed -v 1").code, 109);
    assert_eq!(place.run("-r lone -d nothing").code, 105);
    let followed = place.out("-r g --meta -p target-role -v Stopped --recursive");
    assert!(followed.contains("Set 'lone' option"), "{followed}");
}

#[test]
fn a_value_that_no_document_can_hold_changes_nothing() {
    let place = Place::new();
    let before = place.cib();
    assert_eq!(place.run("-r lone -p x -v a\u{1}b").code, 65);
    assert_eq!(place.cib(), before);
}

#[test]
fn files_are_not_cleaned_up() {
    let place = Place::new();
    assert_eq!(place.out("--cleanup"), "Dry run: skipping clean-up of all nodes due to CIB_file\n");
    assert!(place.run("-r lone --refresh").stderr.contains("Dry run: skipping clean-up of lone on n2 due to CIB_file"));
}

#[test]
fn what_is_left_to_do_is_pending() {
    // The second member has not started yet.
    let pending = wait::pending(&Reading::from(cluster()).unwrap()).unwrap();
    assert!(pending.iter().any(|line| line.contains("two_start_0\ton n1")), "{pending:?}");
}

#[test]
fn deleting_with_the_wrong_type_fails() {
    let place = Place::new();
    assert_eq!(place.run("-r all -D -t group").code, 105);
    place.out("-r all -D -t clone");
    assert!(!place.cib().contains("<clone"));
}
