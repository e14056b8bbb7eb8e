//! A member's own setting overrides the maintenance of its group [SH-12.1].

use cib_core::crmsh::{CommandContext, command, configure};

#[test]
fn a_member_that_stays_managed_is_named() {
    for (own, words, warns) in [
        ("maintenance=false", &["resource", "maintenance", "g", "on"][..], true),
        ("is-managed=true", &["resource", "unmanage", "g"], true),
        ("maintenance=true", &["resource", "maintenance", "g", "on"], false),
        ("maintenance=true", &["resource", "maintenance", "g", "off"], false),
    ] {
        let mut cib = cib_core::cib::empty(Some("pacemaker-3.9"), 1);
        configure(&mut cib, &format!("primitive a Dummy meta {own}\nprimitive b Dummy\ngroup g a b")).unwrap();
        let outcome = command(&mut cib, words, &mut CommandContext::default()).unwrap();
        let output: String = outcome.output.iter().map(ToString::to_string).collect();
        assert!(outcome.done);
        assert_eq!((output.contains("a stays managed"), output.contains("b stays")), (warns, false), "{own}: {output}");
    }
}
