use super::*;
use crate::schema::validate;
use crate::xml::{Limits, Style};

fn document(schema: &str, configuration: &str) -> Document {
    let text = format!(
        r#"<cib validate-with="{schema}" admin_epoch="0" epoch="1" num_updates="0">
            <configuration>{configuration}</configuration></cib>"#
    );
    Document::parse_with(&text, &Limits::file()).unwrap()
}

fn upgraded(schema: &str, configuration: &str) -> String {
    let mut doc = document(schema, configuration);
    upgrade(&mut doc).unwrap();
    assert_eq!(validate(&doc), Ok(()));
    let configuration = doc.child(doc.root(), "configuration").unwrap();
    let text: String = doc.children(configuration).map(|n| doc.write_node(n, Style::Compact)).collect();
    text
}

#[test]
fn a_master_is_promotable_without_validation_too() {
    let mut doc = document("none", r#"<resources><master id="ms"><unknown/></master></resources>"#);
    upgrade(&mut doc).unwrap();
    let text = doc.write();
    assert!(text.contains(r#"<clone id="ms">"#) && text.contains(r#"name="promotable" value="true""#), "{text}");
    assert!(text.contains(r#"validate-with="none""#) && text.contains("<unknown/>"), "{text}");
}

#[test]
fn nothing_changes_without_need() {
    let text = "<crm_config/><nodes/><resources/><constraints/>";
    assert_eq!(upgraded("pacemaker-3.0", text), text);
    assert_eq!(upgraded("pacemaker-1.2", text), text);
}

#[test]
fn a_chain_goes_through_both_transformations() {
    let properties = concat!(
        r#"<nvpair id="a" name="stonith_enabled" value="true"/>"#,
        r#"<nvpair id="b" name="crmd-transition-delay" value="1s"/>"#
    );
    let text = format!(
        "<crm_config><cluster_property_set id=\"o\">{properties}</cluster_property_set></crm_config>\
         <nodes/><resources/><constraints/>"
    );
    let expected =
        text.replace("stonith_enabled", "stonith-enabled").replace("crmd-transition-delay", "transition-delay");
    assert_eq!(upgraded("pacemaker-2.3", &text), expected);
}

#[test]
fn the_value_that_counts_stays() {
    let pairs = |list: &[(&str, &str)]| -> String {
        list.iter().enumerate().map(|(i, (n, v))| format!(r#"<nvpair id="p{i}{n}" name="{n}" value="{v}"/>"#)).collect()
    };
    let configuration = |pairs: String| {
        format!(
            r#"<crm_config><cluster_property_set id="o">{pairs}<nvpair id="x" name="remove-after-stop" value="1"/>
                </cluster_property_set></crm_config><nodes/><resources/><constraints/>"#
        )
    };
    let all = [("a", "1"), ("a", "#default"), ("a", "2"), ("a", "3"), ("b", "#default"), ("c", "1"), ("c", "#default")];
    let text = upgraded("pacemaker-3.10", &configuration(pairs(&all)));
    let left: Vec<&str> = text.split("nvpair id=\"").skip(1).map(|p| &p[..3]).collect();
    assert_eq!(left, ["p2a", "p4b", "p6c"]);
}

#[test]
fn errors_say_how_far_it_went() {
    let mut doc = document("pacemaker-3.5", "<nonsense/>");
    let before = doc.write();
    assert_eq!(upgrade(&mut doc), Err(UpgradeError::NeverValid("pacemaker-3.5".into())));
    assert_eq!(doc.write(), before);
    let mut doc = document("pacemaker-0.6", "");
    std::assert_matches!(upgrade(&mut doc), Err(UpgradeError::Unknown(_)));
    let mut doc = document("none", "<anything/>");
    assert_eq!(upgrade(&mut doc), Ok(Vec::new()));
}

#[test]
fn cyclic_references_terminate() {
    let text = r#"<crm_config/><nodes/><resources/><constraints><rsc_location id="l" rsc-pattern="x">
        <rule id="r" score="1">
        <rule id="s"><rule id-ref="r"/></rule></rule><rule id="t"><rule id-ref="s"/></rule></rsc_location>
          </constraints>"#;
    let mut doc = document("pacemaker-3.10", text);
    let _ = upgrade(&mut doc);
}

#[test]
fn what_moves_from_2_10_and_what_is_lost() {
    // Observed with Pacemaker 2.1.5.
    let property = r#"<nvpair id="a" name="default-resource-stickiness" value="5"/>"#;
    let rule = r#"<rule id="r" score="1"><expression id="e" attribute="a" operation="defined"/></rule>"#;
    let document = |set: &str, section: &str| {
        upgraded(
            "pacemaker-2.10",
            &format!(
                r#"<crm_config><cluster_property_set id="o">{set}</cluster_property_set></crm_config><nodes/>
                    <resources/><constraints/>{section}"#
            ),
        )
    };
    let rest = "<crm_config/><nodes/><resources/><constraints/>";
    let moved = r#"<nvpair id="a" name="resource-stickiness" value="5"/>"#;
    assert_eq!(
        document(property, ""),
        format!(
            r#"{rest}<rsc_defaults><meta_attributes id="_2TO3_-rsc-defaults">{moved}</meta_attributes></rsc_defaults>"#
        )
    );
    assert_eq!(document(property, "<rsc_defaults/>"), format!("{rest}<rsc_defaults/>"));
    assert_eq!(document(&format!("{rule}{property}"), ""), rest);
    let resource = |inner: &str| {
        format!(
            "<crm_config/><nodes/><resources><primitive id=\"A\" class=\"ocf\" provider=\"p\" type=\"D\">{inner}\
             </primitive></resources><constraints/>"
        )
    };
    let meta = r#"<meta_attributes id="m"><nvpair id="m1" name="priority" value="1"/></meta_attributes>"#;
    let operations = r#"<operations><op id="o1" name="start" interval="0" requires="fencing"/>
        <op id="o2" name="promote" interval="0" requires="quorum"/></operations>"#;
    assert_eq!(
        upgraded("pacemaker-2.10", &resource(&format!("{meta}{operations}"))),
        resource(&format!(
            "{meta}<operations><op id=\"o1\" name=\"start\" interval=\"0\"/>\
             <op id=\"o2\" name=\"promote\" interval=\"0\"/></operations><meta_attributes id=\"_2TO3_A-meta\">\
             <nvpair id=\"_2TO3_o2-meta-requires\" name=\"requires\" value=\"quorum\"/></meta_attributes>"
        ))
    );
}

const EMPTY: &str = "<crm_config/><nodes/><resources/><constraints/>";

fn primitive(inside: &str) -> String {
    let resource =
        format!(r#"<resources><primitive id="r" class="ocf" provider="p" type="t">{inside}</primitive></resources>"#);
    EMPTY.replace("<resources/>", &resource)
}

/// What is between two texts, or behind the first.
fn between<'t>(text: &'t str, from: &str, to: &str) -> &'t str {
    let rest = text.split_once(from).unwrap_or_else(|| panic!("no {from} in {text}")).1;
    rest.split_once(to).map_or(rest, |(found, _)| found)
}

#[test]
fn a_pair_under_a_new_name_is_defined_once() {
    let meta = |id: &str, n: u8| {
        format!(
            r#"<primitive id="{id}" class="ocf" provider="p" type="t"><meta_attributes id="{id}-m">
                <nvpair id="{id}-{n}" name="x" value="1"/><nvpair id-ref="c-a" name="b"/></meta_attributes>
                </primitive>"#
        )
    };
    let text = format!(
        r#"<crm_config><cluster_property_set id="c"><nvpair id="c-a" name="a" value="1"/></cluster_property_set>
            </crm_config><nodes/><resources>{}{}</resources><constraints/>"#,
        meta("r", 1),
        meta("s", 2)
    );
    let text = upgraded("pacemaker-3.10", &text);
    assert!(text.contains(r#"<nvpair id="pcmk__3_10_upgrade-c-a-b" name="b" value="1"/>"#), "{text}");
    assert!(text.contains(r#"<nvpair id-ref="pcmk__3_10_upgrade-c-a-b"/>"#), "{text}");
}

#[test]
fn several_rules_with_a_lifetime_become_constraints_that_share_it() {
    let rule = |id: &str, score: &str| {
        format!(r#"<rule id="{id}"{score}><expression id="{id}-e" attribute="a" operation="defined"/></rule>"#)
    };
    let bad = r#" score="-INFINITY""#;
    let text = format!(
        r#"<crm_config/><nodes/><resources><primitive id="p" class="ocf" provider="p" type="t"/></resources>
            <constraints><rsc_location id="l" rsc="p">{}{}<lifetime>{}</lifetime></rsc_location>
            <rsc_location id="k" rsc="p">{}{}<lifetime><rule id-ref="t1"/></lifetime></rsc_location></constraints>"#,
        rule("r1", bad),
        rule("r2", bad),
        rule("t1", ""),
        rule("r3", bad),
        rule("r4", bad)
    );
    let text = upgraded("pacemaker-3.10", &text);
    assert_eq!(text.matches("<rsc_location ").count(), 4, "{text}");
    assert_eq!(text.matches(r#"<rule id="t1""#).count(), 1, "{text}");
    assert_eq!(text.matches(r#"<rule id-ref="t1"/>"#).count(), 3, "{text}");
    let first = between(
        &text,
        r#"<rule id="pcmk__3_10_upgrade-pcmk__3_10_upgrade-l-1-lifetime-and-rule" boolean-op="and">"#,
        "</rsc_location>",
    );
    assert!(first.starts_with(r#"<rule id="r1" score="-INFINITY">"#) && first.contains(r#"<rule id="t1">"#), "{text}");
}

#[test]
fn one_requirement_of_the_operations_survives() {
    let op = |id: &str, name: &str, more: &str, inside: &str| {
        format!(r#"<op id="{id}" name="{name}" interval="0"{more}>{inside}</op>"#)
    };
    let set = |kind: &str, id: &str, value: &str| {
        format!(r#"<{kind} id="{id}"><nvpair id="{id}-r" name="requires" value="{value}"/></{kind}>"#)
    };
    let both = |inside: &str| primitive(&format!("<operations>{inside}</operations>"));
    let meta = |text: &str| {
        let text = upgraded("pacemaker-2.10", text);
        assert_eq!(text.matches(r#"name="requires""#).count(), 1, "{text}");
        between(&text, "</operations>", "</primitive>").to_owned()
    };
    let start =
        op("s", "start", "", &(set("meta_attributes", "sm", "quorum") + &set("instance_attributes", "si", "fencing")));
    let promote = op("p", "promote", "", &set("instance_attributes", "pi", "nothing"));
    assert_eq!(
        meta(&both(&(start.clone() + &promote))),
        set("meta_attributes", "_2TO3_sm", "quorum").replace("_2TO3_sm-r", "sm-r")
    );
    let instance = op("s", "start", "", &set("instance_attributes", "si", "fencing"));
    assert_eq!(
        meta(&both(&(instance + &promote))),
        set("meta_attributes", "_2TO3_pi", "nothing").replace("_2TO3_pi-r", "pi-r")
    );
    let attribute = op("s", "start", r#" requires="quorum""#, "");
    assert!(
        meta(&both(&(attribute + &promote))).contains(r#"id="_2TO3_s-meta-requires" name="requires" value="quorum""#)
    );
}

#[test]
fn the_last_set_with_a_name_becomes_a_meta_attribute() {
    let pair = |id: &str, name: &str, value: &str| format!(r#"<nvpair id="{id}" name="{name}" value="{value}"/>"#);
    let set = |kind: &str, id: &str, pairs: &str| format!(r#"<{kind} id="{id}">{pairs}</{kind}>"#);
    let monitor = |sets: &str| {
        let text =
            primitive(&format!(r#"<operations><op id="m" name="monitor" interval="9">{sets}</op></operations>"#));
        let text = upgraded("pacemaker-2.10", &text);
        between(&text, r#"interval="9">"#, "</op>").to_owned()
    };
    let (short, long) = (pair("t2", "timeout", "20"), pair("t3", "timeout", "30"));
    let (i, j) = ("instance_attributes", "meta_attributes");
    assert_eq!(monitor(&set(i, "i", &(short.clone() + &long))), set(j, "_2TO3_m-meta", &(short.clone() + &long)));
    assert_eq!(monitor(&(set(i, "i", &short) + &set(i, "j", &long))), set(j, "_2TO3_m-meta", &long));
    assert_eq!(monitor(&(set(i, "i", &short) + &set(j, "k", &long))), set(j, "k", &(long.clone() + &short)));
    let told = format!("<!--why-->{short}");
    assert_eq!(
        monitor(&set(i, "i", &(pair("x", "x", "1") + &told))),
        set(i, "i", &pair("x", "x", "1")) + &set(j, "_2TO3_m-meta", &told)
    );
}

#[test]
fn sections_are_as_old_as_their_schema() {
    for (section, before, since) in
        [("tags", "pacemaker-1.2", "pacemaker-1.3"), ("alerts", "pacemaker-2.4", "pacemaker-2.5")]
    {
        let text = format!("{EMPTY}<{section}/>");
        assert!(validate(&document(before, &text)).is_err() && validate(&document(since, &text)).is_ok(), "{section}");
    }
}
