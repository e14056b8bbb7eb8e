use super::*;
use crate::cib::{Cib, Code, Holder, Operation, Request};

const ON: &str =
    r#"<cluster_property_set id="o"><nvpair id="e" name="enable-acl" value="true"/></cluster_property_set>"#;

/// `guest` and `other` may write everything, and `guest` has the role `limits` as well.
fn cib(options: &str, acls: &str) -> Cib {
    Cib::parse_without_schema(&format!(
        r#"<cib validate-with="none" epoch="1"><configuration><crm_config>{options}</crm_config>
        <nodes><node id="1" uname="n1"/></nodes><resources><primitive id="p1" type="a"/><primitive id="q" type="b"/>
        </resources><acls><acl_role id="all"><acl_permission id="w" kind="write" xpath="/cib"/></acl_role>
        <acl_target id="guest"><role id="all"/><role id="limits"/></acl_target>
        <acl_target id="other"><role id="all"/></acl_target>{acls}</acls></configuration><status/></cib>"#
    ))
    .unwrap()
}

fn limited(permission: &str) -> Cib {
    cib(ON, &format!(r#"<acl_role id="limits"><acl_permission id="but" {permission}/></acl_role>"#))
}

fn deletion(id: &str, user: &str) -> Request {
    Request::new(Operation::Delete).xpath(format!("//*[@id='{id}']")).user(user)
}

/// Which of `p1`, `q` and the node `1` a user can read. It can delete just those.
fn accessible(cib: &Cib, user: &str, groups: &[&str]) -> Vec<&'static str> {
    let groups: Vec<String> = groups.iter().map(|&it| it.to_owned()).collect();
    let is_accessible = |id: &&str| {
        let request = Request { groups: groups.clone(), ..deletion(id, user) };
        let reads = cib.query(&Request { operation: Operation::Query, ..request.clone() }).result.is_ok();
        let deletes = cib.refusal(&request).is_none() && cib.clone().perform(&request, Holder::Member).result.is_ok();
        assert_eq!(reads, deletes, "{id}");
        assert_eq!(reads, cib.clone().perform(&request, Holder::File).result.is_ok(), "{id}");
        reads
    };
    ["p1", "q", "1"].into_iter().filter(is_accessible).collect()
}

fn long(kind: &str) -> String {
    let names: Vec<String> = (0..600).map(|i| format!("@id='p{i}'{:100}", "")).collect();
    format!(r#"kind="{kind}" xpath="//primitive[{}]""#, names.join(" or "))
}

#[test]
fn a_long_deny_holds_but_copies_apply_what_other_releases_apply() {
    let mut cib = limited(&long("deny"));
    assert_eq!((accessible(&cib, "guest", &[]), unreadable(&cib)), (vec!["q", "1"], vec![]));
    assert_eq!(cib.refusal(&deletion("p1", "guest")), Some(Code::Eacces));
    assert_eq!(cib.perform(&deletion("p1", "guest"), Holder::Member).result, Ok(()));
}

#[test]
fn an_unreadable_deny_denies_what_it_may_cover_to_its_users_only() {
    let cases: [(&str, &[&str]); 8] = [
        (r#"kind="deny" xpath="//primitive[lang('e]n')]""#, &["1"]),
        (r#"kind="deny" xpath="//primitive[@id=$name]""#, &["1"]),
        (r#"kind="deny" xpath="//primitive[count('evaluated')]""#, &["1"]),
        (r#"kind="Deny" reference="p1""#, &["q", "1"]),
        (r#"kind="deny" xpath="//primitive[@id='p1' | //node""#, &[]),
        (r#"kind="deny" xpath="id('p1')""#, &[]),
        (r#"kind="deny" xpath="@id='p1'""#, &[]),
        (r#"kind="deny" attribute="type""#, &[]),
    ];
    for (permission, left) in cases {
        let cib = limited(permission);
        assert_eq!(accessible(&cib, "guest", &[]), left, "{permission}");
        assert_eq!(accessible(&cib, "other", &[]).len(), 3, "{permission}");
        std::assert_matches!(&unreadable(&cib)[..], [it] if it.id == "but" && it.effect.contains("denied"));
    }
}

#[test]
fn an_unreadable_grant_is_named_and_denies_nothing() {
    for permission in [r#"kind="read" xpath="//primitive[""#, &long("write")] {
        let cib = limited(permission);
        assert_eq!(accessible(&cib, "guest", &[]).len(), 3);
        std::assert_matches!(&unreadable(&cib)[..], [it] if it.effect == "it grants nothing");
    }
}

#[test]
fn a_missing_role_denies_everything() {
    let cib = cib(ON, "");
    assert_eq!([accessible(&cib, "guest", &[]).len(), accessible(&cib, "other", &[]).len()], [0, 3]);
    std::assert_matches!(&unreadable(&cib)[..], [it] if it.id == "guest" && it.problem.contains("limits"));
}

#[test]
fn the_denials_of_a_group_hold_for_whoever_may_be_a_member() {
    let acls = r#"<acl_role id="limits"><acl_permission id="but" kind="deny" reference="p1"/></acl_role>
        <acl_group id="g" name="domain users"><role id="all"/><role id="limits"/></acl_group>"#;
    let cib = cib(ON, acls);
    for groups in [&["domain users"][..], &["domain", "users"], &[UNKNOWN_GROUPS]] {
        assert_eq!(accessible(&cib, "other", groups), ["q", "1"], "{groups:?}");
    }
    assert_eq!(accessible(&cib, "other", &["users"]).len(), 3);
    assert_eq!(accessible(&cib, "stranger", &[UNKNOWN_GROUPS]).len(), 0);
}

#[test]
fn a_deny_holds_although_an_earlier_one_hides_its_condition() {
    let acls = r#"<acl_role id="limits"><acl_permission id="a" kind="deny" reference="p1"/>
        <acl_permission id="b" kind="deny" xpath="//primitive[preceding-sibling::primitive]"/></acl_role>"#;
    assert_eq!(accessible(&cib(ON, acls), "guest", &[]), ["1"]);
}

#[test]
fn access_control_is_on_if_its_property_may_be_true() {
    let set = |id: &str, rule: &str, value: &str| {
        let pair = format!(r#"<nvpair id="{id}-e" name="enable-acl" value="{value}"/>"#);
        format!(r#"<cluster_property_set id="{id}">{rule}{pair}</cluster_property_set>"#)
    };
    let rule = r#"<rule id="r"><date_expression id="d" operation="gt" start="2020-01-01"/></rule>"#;
    let cases = [
        (set("o", "", "ture"), true, 1),
        (set("o", rule, "true"), true, 1),
        (set("o", rule, "true") + &set("p", "", "false"), true, 1),
        (set("o", "", "false") + &set("p", "", "true"), true, 0),
        (set("o", rule, "true") + &set("cib-bootstrap-options", "", "false"), false, 0),
        (set("o", rule, "false"), false, 0),
        (String::new(), false, 0),
    ];
    for (options, is_on, faults) in cases {
        let cib = cib(&options, r#"<acl_role id="limits"/>"#);
        assert_eq!(
            (accessible(&cib, "stranger", &[]).is_empty(), unreadable(&cib).len()),
            (is_on, faults),
            "{options}"
        );
    }
}
