//! A merge of two valid CIBs is a valid CIB or a conflict. `METRONOME_PAIRS` sets the number of random merges.

use std::process::Command;

use crate::support::Random;
use cib_core::{Choice, Conflict, ConflictKind, Document, merge, schema};

const BASE: &str = "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' num_updates='0' have-quorum='1'>
<configuration>
<crm_config><cluster_property_set id='options'><nvpair id='fencing' name='stonith-enabled' value='true'/>
  </cluster_property_set></crm_config>
<nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes>
<resources>
  <primitive id='f1' class='stonith' type='fence_x'/><primitive id='f2' class='stonith' type='fence_x'/>
  <template id='used' AGENT/><primitive id='derived' template='used'/>
  <template id='t' AGENT/><primitive id='a' AGENT/>
  <primitive id='b' AGENT><meta_attributes id='bm'/>
    <operations><op id='op' name='monitor' interval='10s' role='Promoted'/></operations></primitive>
  <group id='g'><meta_attributes id='gm'/><primitive id='g1' AGENT/><primitive id='g2' AGENT/></group>
  <clone id='c'><primitive id='c1' AGENT/><meta_attributes id='cm'><nvpair id='cp' name='promotable' value='true'/>
    <nvpair id='cu' name='globally-unique' value='true'/></meta_attributes></clone>
  <bundle id='u'><docker image='i'/><network control-port='3121'/></bundle>
</resources>
<constraints><rsc_order id='o' first='b' then='c'/>
  <rsc_colocation id='k' score='1'>
    <resource_set id='s'><resource_ref id='b'/><resource_ref id='g'/></resource_set></rsc_colocation></constraints>
<tags><tag id='tag1'><obj_ref id='b'/></tag></tags><fencing-topology/><acls><acl_role id='r'/></acls>
</configuration><status><node_state id='1' uname='n1' ONLINE/><node_state id='2' uname='n2' ONLINE/></status>
</cib>";

/// Pairs of edits that are valid alone but not together, with the id that the conflict names.
const DANGLING: &[[&str; 3]] = &[
    ["a", "constraints <rsc_order id='o2' first='b' then='a'/>", "a"],
    ["a", "s <resource_ref id='a'/>", "a"],
    ["a", "tag1 <obj_ref id='a'/>", "a"],
    ["a", "bm <nvpair id='in' name='container' value='a'/>", "a"],
    ["a", "r <acl_permission id='p' kind='read' reference='a'/>", "a"],
    ["a; acls <acl_role id='a'/>", "o then=a", "a"],
    ["t", "resources <primitive id='d' template='t'/>", "t"],
    ["t; resources <primitive id='t' AGENT/>", "resources <primitive id='d' template='t'/>", "t"],
    ["gm", "a <meta_attributes id-ref='gm'/>", "gm"],
    ["gm; g <instance_attributes id='gm'/>", "a <meta_attributes id-ref='gm'/>", "gm"],
    ["r", "acls <acl_target id='joe'><role id='r'/></acl_target>", "r"],
    ["f2", "fencing-topology <fencing-level id='fl' index='1' target='n1' devices='f1,f2'/>", "f2"],
    ["2", "constraints <rsc_location id='l' rsc='b' node='n2' score='1'/>", "n2"],
    ["derived", "o first=used", "used"],
    ["a; c1; c <primitive id='a' AGENT/>", "o then=a", "a"],
    ["tag1 <obj_ref id='k'/>", "o first=tag1", "tag1"],
];
const DUPLICATE: &[[&str; 3]] = &[
    ["resources <primitive id='x' AGENT/>", "a; resources <group id='x'><primitive id='a' AGENT/></group>", "x"],
    ["resources <primitive id='x' AGENT/>", "g <primitive id='x' AGENT/>", "x"],
    ["resources <primitive id='x' AGENT/>", "bm <nvpair id='guest' name='remote-node' value='x'/>", "x"],
    ["nodes <node id='3' uname='n3'/>", "nodes <node id='4' uname='n3'/>", "n3"],
];
/// The same, with a part of the message.
const INVALID: &[[&str; 3]] = &[
    ["g1", "g2", "at least one"],
    ["//resource_ref[@id='b']", "//resource_ref[@id='g']", "at least one"],
    ["o kind=Optional", "o score=0", "'score' is not allowed"],
    ["o kind=Serialize", "o symmetrical=true", "symmetrical"],
    ["c1; c <primitive id='c2' AGENT/>", "c1; c <primitive id='c3' AGENT/>", "exactly one"],
    ["op interval=60s", "operations <op id='op2' name='monitor' interval='1min'/>", "same name and interval"],
    ["op role=Started", "op on-fail=demote", "on-fail"],
    ["o first=a", "o then=a", "after itself"],
    ["f1", "f2", "no fencing device"],
    ["fencing value=false", "op on-fail=fence", "needs fencing"],
    ["fencing value=false", "options <nvpair id='q' name='no-quorum-policy' value='suicide'/>", "needs fencing"],
    ["cp", "cm <nvpair id='cr' name='target-role' value='Unpromoted'/>", "promotable"],
    ["cu", "cm <nvpair id='cn' name='clone-node-max' value='2'/>", "globally-unique"],
    ["network", "u <primitive id='u1' AGENT/>", "control-port"],
    ["cib validate-with=pacemaker-3.7", "acls <acl_target id='ann' name='Ann'/>", "'name' is not allowed"],
];

fn parse(text: &str) -> Document {
    let text = text.replace("ONLINE", "in_ccm='true' crmd='online' join='member' expected='member'");
    text.replace("AGENT", "class='ocf' provider='pacemaker' type='Stateful'").parse().unwrap()
}

/// `X` removes an element, `X <xml/>` appends to it, `X a=b` sets an attribute. `X` is an id, a name or an XPath.
fn edited(doc: &Document, edits: &str) -> Option<Document> {
    let mut doc = doc.clone();
    for edit in edits.split("; ") {
        let (x, change) = edit.split_once(' ').unwrap_or((edit, ""));
        let xpath = if x.starts_with('/') { x.into() } else { format!("//*[@id='{x}' or name()='{x}']") };
        let n = doc.select_or_empty(&xpath).first()?.element()?;
        if change.starts_with('<') {
            let child = parse(change);
            doc.copy(n, &child, child.root());
        } else if let Some((name, value)) = change.split_once('=') {
            doc.set_attr(n, name, value);
        } else {
            doc.remove(n);
        }
    }
    schema::validate(&doc).is_ok().then_some(doc)
}

fn side(edits: &str) -> Document {
    edited(&parse(BASE), edits).expect(edits)
}

fn random_sides(default: u64) -> impl Iterator<Item = (u64, [Document; 2])> {
    let pairs = std::env::var("METRONOME_PAIRS").ok().and_then(|n| n.parse().ok()).unwrap_or(default);
    let (base, cases) = (parse(BASE), [DANGLING, DUPLICATE, INVALID].concat());
    (0..pairs).map(move |seed| {
        let mut random = Random::new(seed);
        let mut edit = |doc, _| edited(&doc, random.pick(&cases)[random.below(2)]).unwrap_or(doc);
        (seed, [3, 4].map(|edits| (0..edits).fold(base.clone(), &mut edit)))
    })
}

#[test]
fn edits_that_exclude_each_other_are_typed_conflicts() {
    for case @ [first, second, expected] in [DANGLING, DUPLICATE, INVALID].concat() {
        for (ours, theirs) in [(side(first), side(second)), (side(second), side(first))] {
            let Err(conflicts) = merge(&parse(BASE), &ours, &theirs) else { panic!("merged: {case:?}") };
            let right = match &conflicts[0].kind {
                ConflictKind::DanglingReference(id) => DANGLING.contains(&case) && id == expected,
                ConflictKind::DuplicateId(id) => DUPLICATE.contains(&case) && id == expected,
                ConflictKind::Invalid(problem) => INVALID.contains(&case) && problem.to_string().contains(expected),
                _ => false,
            };
            assert!(right && conflicts.len() == 1, "{case:?}: {conflicts}");
            let resolved = conflicts.clone().resolve(|_| Choice::Theirs).unwrap();
            assert_eq!(resolved.write(), theirs.write(), "{case:?}");
            assert_eq!(conflicts.prefer_ours().write(), ours.write(), "{case:?}");
        }
    }
}

#[test]
fn preferring_ours_keeps_their_other_changes() {
    let conflicts = merge(&parse(BASE), &side("a"), &side("o then=a; g description=new")).unwrap_err();
    assert_eq!(
        conflicts.to_string(),
        "the changes together make /cib/configuration/constraints/rsc_order[@id='o'] invalid: \
         'a' does not exist, or is of the wrong kind"
    );
    assert!(conflicts[0].base.is_some() && conflicts[0].ours.is_none());
    assert_eq!(conflicts.prefer_ours(), side("a; g description=new"));
}

#[test]
fn each_defect_gets_the_chosen_side_unless_the_choices_contradict_each_other() {
    let choose = |it: &Conflict| if it.path.contains("rsc_order") { Choice::Theirs } else { Choice::Ours };
    let resolved = |ours, theirs| merge(&parse(BASE), &side(ours), &side(theirs)).unwrap_err().resolve(choose);
    let theirs = "o then=a; resources <primitive id='d' template='t'/>";
    assert_eq!(resolved("a; t", theirs).unwrap(), side("t; o then=a"));
    let contradiction = resolved("a", "o then=a; tag1 <obj_ref id='a'/>").unwrap_err();
    assert_eq!(contradiction.len(), 2);
    assert_eq!(contradiction.prefer_ours(), side("a"));
}

#[test]
fn a_defect_that_a_choice_causes_is_asked_about() {
    let conflicts = merge(&parse(BASE), &side("a; o then=g"), &side("o then=a")).unwrap_err();
    let mut kinds = Vec::new();
    let resolved = conflicts.resolve(|conflict| {
        kinds.push(conflict.kind.clone());
        Choice::Theirs
    });
    assert_eq!(kinds, [ConflictKind::BothChanged, ConflictKind::DanglingReference("a".into())]);
    assert_eq!(resolved.unwrap(), side("o then=a"));
}

#[test]
fn random_choices_give_a_valid_cib() {
    let mut resolved = 0;
    for (seed, [ours, theirs]) in random_sides(100) {
        let Err(conflicts) = merge(&parse(BASE), &ours, &theirs) else { continue };
        let mut random = Random::new(seed);
        let Ok(merged) = conflicts.resolve(|_| random.pick(&[Choice::Ours, Choice::Theirs])) else { continue };
        assert_eq!(schema::validate(&merged), Ok(()), "seed {seed}");
        resolved += 1;
    }
    assert!(resolved > 10, "{resolved}");
}

#[test]
fn a_defect_that_one_side_has_is_no_conflict() {
    let ours = side("tag1 <obj_ref id='nothing'/>");
    assert_eq!(merge(&parse(BASE), &ours, &side("a")).ok(), edited(&ours, "a"));
}

#[test]
fn a_cib_without_schema_is_checked_but_other_xml_is_not() {
    let mut docs = ["t", "a", "o then=a"].map(|edit| side(&format!("cib validate-with=none; {edit}")));
    assert!(merge(&docs[0], &docs[1], &docs[2]).is_err());
    docs.iter_mut().for_each(|doc| doc.rename(doc.root(), "site"));
    assert!(merge(&docs[0], &docs[1], &docs[2]).is_ok());
}

#[test]
#[ignore = "slow"]
fn random_merges_follow_the_schema() {
    let (mut merged, mut refused) = (0, 0);
    for (seed, [ours, theirs]) in random_sides(200) {
        assert_eq!(merge(&parse(BASE), &parse(BASE), &theirs).unwrap(), theirs, "seed {seed}");
        let result = merge(&parse(BASE), &ours, &theirs);
        merged += usize::from(result.is_ok());
        refused += usize::from(result.as_ref().is_err_and(|all| all[0].kind != ConflictKind::BothChanged));
        assert_eq!(schema::validate(&result.unwrap_or_else(|all| all.prefer_ours())), Ok(()), "seed {seed}");
    }
    println!("{merged} merged, {refused} invalid together");
    assert!(merged > refused && refused > 0);
}

#[test]
#[ignore = "needs crm_verify"]
fn crm_verify_accepts_the_merge_of_what_it_accepts() {
    let verify = |doc: &Document| Command::new("crm_verify").args(["-V", "--xml-text", &doc.write()]).output();
    let base = verify(&parse(BASE)).expect("crm_verify is installed");
    assert!(base.status.success(), "{base:?}");
    let mut compared = 0;
    for (seed, [ours, theirs]) in random_sides(20) {
        if [&ours, &theirs].iter().all(|doc| verify(doc).unwrap().status.success()) {
            let result = merge(&parse(BASE), &ours, &theirs).unwrap_or_else(|all| all.prefer_ours());
            let verdict = verify(&result).unwrap();
            assert!(verdict.status.success(), "seed {seed}: {verdict:?}\n{result}");
            compared += 1;
        }
    }
    println!("{compared} merges accepted");
    assert!(compared > 0);
}
