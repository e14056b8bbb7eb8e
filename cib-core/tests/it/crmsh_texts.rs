//! Texts that people use: of older releases, with remarks, with hidden values, in any language.

use cib_core::crmsh::{Configuration, Method, configure, show};
use cib_core::xml::Document;

fn cib(text: &str) -> Document {
    let mut cib = Document::parse(
        "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' \
         num_updates='0'><configuration><crm_config/><nodes/><resources/><constraints/></configuration></cib>",
    )
    .unwrap();
    configure(&mut cib, text).unwrap();
    cib
}

/// The first value of this name.
fn value<'d>(cib: &'d Document, name: &str) -> Option<&'d str> {
    let pair = cib.descendants(cib.root()).find(|&n| cib.name(n) == "nvpair" && cib.attr(n, "name") == Some(name));
    pair.and_then(|pair| cib.attr(pair, "value"))
}

#[test]
fn a_container_without_its_members_is_refused() {
    let mut cib = cib("primitive a Dummy\ngroup g a");
    let before = cib.write();
    for text in ["group h b", "group h a", "clone c b", "group g a b", "primitive b Dummy\ngroup g g b", "group h g"] {
        configure(&mut cib, text).unwrap_err();
        assert_eq!(cib.write(), before, "{text}");
    }
}

#[test]
fn a_group_that_is_loaded_again_leaves_constraints_alone() {
    let mut cib = cib("primitive a Dummy\nprimitive b Dummy\n\
         primitive c Dummy\ngroup g a b\n\
         location l b 5: n\ncolocation k inf: c a");
    configure(&mut cib, "group g a b c meta priority=1").unwrap();
    assert!(show(&cib).contains("location l b 5: n") && show(&cib).contains("colocation k inf: c a"), "{}", show(&cib));
    let mut copy = Configuration::new(&cib);
    copy.set("g.priority", "2").unwrap();
    assert!(copy.show().contains("location l b 5: n"));
}

#[test]
fn options_of_older_releases_find_their_place() {
    let text = "property $id=\"cib-bootstrap-options\" \\\n cluster-infrastructure=\"openais\" \\\n \
        expected-quorum-votes=\"2\" \\\n default-resource-stickiness=\"100\" stonith_enabled=false \
        default-action-timeout=30s";
    let cib = cib(text);
    cib_core::schema::validate(&cib).unwrap();
    let values =
        ["resource-stickiness", "stonith-enabled", "timeout", "cluster-infrastructure"].map(|name| value(&cib, name));
    assert_eq!(values, [Some("100"), Some("false"), Some("30s"), None]);
}

#[test]
fn remarks_keep_their_lines() {
    let remark = "#--------------\n# - web --- shop -\n#\n#--------------\n";
    let shown = show(&cib(&format!("{remark}primitive a Dummy\n{remark}property x=1")));
    assert_eq!(shown, format!("{remark}primitive a Dummy\n{remark}property cib-bootstrap-options: \\\n\tx=1\n"));
    // Loaded again, they are not there twice.
    let mut again = cib(&shown);
    configure(&mut again, &shown).unwrap();
    assert_eq!(show(&again), shown);
}

#[test]
fn a_masked_value_is_not_stored_as_a_password() {
    let mut cib = cib("primitive f stonith:fence_x params passwd=secret ip=a");
    let shown = Configuration::new(&cib).show();
    assert!(shown.contains("******") && !shown.contains("secret"));
    for method in [Method::Update, Method::Replace, Method::Push] {
        let mut copy = Configuration::new(&cib);
        assert!(copy.load(&shown.replace("ip=a", "ip=b"), method));
        copy.commit(&mut cib);
        assert_eq!(value(&cib, "passwd"), Some("secret"));
    }
    let mut copy = Configuration::new(&cib);
    assert!(!copy.load(&shown.replace("primitive f", "primitive g"), Method::Update));
    assert!(!copy.execute("primitive h stonith:fence_x params passwd=\"******\""));
}

#[test]
fn containers_of_all_engines_are_known() {
    for engine in ["docker", "podman", "rkt"] {
        let text = format!(
            "primitive p Dummy\nbundle b {engine} image=x replicas=2 network port-mapping id=m port=80 meta priority=1 \
             primitive p"
        );
        let shown = show(&cib(&text));
        let parts = [
            "bundle b",
            &format!("{engine} image=x replicas=2"),
            "network port-mapping id=m port=80",
            "meta priority=1",
            "primitive p",
        ];
        assert!(shown.contains(&parts.join(" \\\n\t")), "{shown}");
    }
}

#[test]
fn what_a_pushed_text_leaves_out_is_not_needed_by_it() {
    let old = cib(
        "primitive a Dummy\nprimitive b Dummy\nprimitive d Dummy\ngroup g b d\ntag t g\nlocation l a 1: n\nclone k a",
    );
    let texts = [
        ("clone c a", false),
        ("clone k a", false),
        ("primitive b Dummy\nlocation l a 1: n", false),
        ("primitive a Dummy\nclone c a", true),
    ];
    for (text, fine) in texts {
        let mut copy = Configuration::new(&old);
        assert_eq!(copy.load(text, Method::Push), fine, "{text}: {:?}", copy.take_messages());
        assert_eq!(copy.save(), if fine { format!("{text}\n") } else { show(&old) });
    }
}

#[test]
fn what_is_replaced_is_as_if_it_were_new() {
    let count = 20;
    let mut text: String = (0..count).map(|i| format!("primitive p{i} Dummy\n")).collect();
    for i in 1..count {
        text.push_str(&format!("order o{i} p{} p{i}\nlocation l{i} p{i} 1: n\n", i - 1));
    }
    text.push_str("group g p3 p4\nclone c p5\ntag t p1 p2 p3\ncolocation k inf: p1 ( p2 p6 ) p7\n");
    let new = cib(&text);
    let mut copy = Configuration::new(&new);
    assert!(copy.load(&text, Method::Replace));
    assert_eq!(copy.show(), show(&new));
    let mut copy = Configuration::new(&new);
    assert!(copy.delete(&["p1", "g", "p5", "p2"], false));
    let shown = copy.show();
    assert!(
        shown.contains("tag t p3\n") && shown.contains("colocation k inf: p6 p7\n") && !shown.contains("clone c"),
        "{shown}"
    );
    assert!(shown.contains("order o4 p3 p4\n") && !shown.contains("order o2 "), "{shown}");
}

#[test]
fn every_text_survives_saving_and_loading() {
    let objects = "node n attributes a=X\nprimitive p Dummy description=X params b=X\n\
        primitive q Dummy\ngroup g p q description=X\n\
        clone c g meta c=X\nproperty d=X\n\
        rsc_defaults e=X\nop_defaults f=X";
    for text in
        ["one\n  two\n\tthree\n", "  a   b ", "a\\\n #b  \\", "10.\u{ad}0\u{200b}", "“a” – b", "a\r\n\u{85}\u{a0}"]
    {
        let places = |cib: &Document, text: &str| -> Vec<_> {
            let all = cib.descendants(cib.root()).flat_map(|node| [(node, "value"), (node, "description")]);
            all.filter(|(node, name)| cib.attr(*node, name) == Some(text)).collect()
        };
        let mut first = cib(objects);
        for (node, name) in places(&first, "X") {
            first.set_attr(node, name, text);
        }
        let saved = show(&first);
        assert!(!saved.contains(['\u{ad}', '\u{200b}']), "{saved}");
        assert_eq!(places(&cib(&saved), text).len(), 8, "{saved}");
        configure(&mut first, &saved).unwrap();
        assert_eq!(show(&first), saved);
    }
}

#[test]
fn comments_of_other_programs_are_saved_as_comments() {
    let written = cib("#X\nprimitive p Dummy").write().replace("#X", " one\n  two \\ ");
    assert_eq!(show(&Document::parse(&written).unwrap()), "# one\n# two\nprimitive p Dummy\n");
}
