//! Defaults and cluster properties that apply only while a rule passes [IN-5.1]. A rule applies to its whole set.

use cib_core::crmsh::{Configuration, configure};
use cib_core::xml::Document;

fn empty() -> Document {
    Document::parse(
        r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
            <nodes/><resources/>
           <constraints/></configuration><status/></cib>"#,
    )
    .unwrap()
}

/// Each set with whether it has a rule, and its values.
fn sets(cib: &Document) -> Vec<String> {
    let sets =
        cib.descendants(cib.root()).filter(|&n| matches!(cib.name(n), "meta_attributes" | "cluster_property_set"));
    let text = |set| {
        let rule = if cib.child(set, "rule").is_some() { "rule: " } else { "" };
        let attr = |pair, name| cib.attr(pair, name).unwrap_or_default().to_owned();
        let pairs = cib.children_named(set, "nvpair").map(|pair| attr(pair, "name") + "=" + &attr(pair, "value"));
        format!("{rule}{}", pairs.collect::<Vec<_>>().join(" "))
    };
    sets.map(text).collect()
}

#[test]
fn values_with_a_rule_get_a_separate_set() {
    let mut cib = empty();
    let mut copy = Configuration::new(&cib);
    for line in [
        "rsc_defaults resource-stickiness=100",
        "rsc_defaults rule date lt 2030-01-01 migration-threshold=5",
        "rsc_defaults failure-timeout=60s",
        // the same rule: the same set
        "rsc_defaults rule date lt 2030-01-01 migration-threshold=7",
        "rsc_defaults rule date lt 2031-01-01 priority=1",
        "property rule date spec years=2014 maintenance-mode=true",
        "property no-quorum-policy=freeze",
    ] {
        assert!(copy.execute(line), "{line}: {:?}", copy.take_messages());
    }
    copy.commit(&mut cib);
    let expected = [
        "rule: maintenance-mode=true",
        "no-quorum-policy=freeze",
        "resource-stickiness=100 failure-timeout=60s",
        "rule: migration-threshold=7",
        "rule: priority=1",
    ];
    assert_eq!(sets(&cib), expected);
    // What the shell shows means the same when it is loaded.
    let shown = cib_core::crmsh::show(&cib);
    let mut again = empty();
    configure(&mut again, &shown).unwrap();
    assert_eq!(sets(&again), expected);
    configure(&mut again, &shown).unwrap();
    assert_eq!(sets(&again), expected);
}
