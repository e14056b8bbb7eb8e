//! How the controller reads cluster options [IN-8.1].

use cib_core::xml::Document;
use policy_core::coordinator::controller::ControllerOptions;
use std::time::Duration;

fn read(name: &str, value: &str) -> ControllerOptions {
    let text = format!(
        r#"<cib><configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="{name}" value="{value}"/>
           </cluster_property_set></crm_config></configuration></cib>"#
    );
    ControllerOptions::read(&Document::parse(&text).unwrap(), 0).0
}

#[test]
fn a_value_that_cannot_work_counts_as_the_default() {
    let waits = ["election-timeout", "dc-deadtime", "join-integration-timeout", "join-finalization-timeout"];
    for value in ["0", "-1", "5x", "", "PT0S", "0.5s", "1ms", "999ms", "Never", "99999999999999999999"] {
        for name in waits {
            assert_eq!(read(name, value), ControllerOptions::default(), "{name}={value}");
        }
    }
    for (name, value) in [
        ("cluster-recheck-interval", "10ms"),
        ("stonith-max-attempts", "0"),
        ("fencing-max-attempts", "-3"),
        ("load-threshold", "80"),
        ("node-action-limit", "-4"),
        ("transition-delay", "soon"),
        ("no-quorum-policy", "whatever"),
    ] {
        assert_eq!(read(name, value), ControllerOptions::default(), "{name}={value}");
    }
}

#[test]
fn units_names_and_letter_case_are_those_of_the_scheduler() {
    assert_eq!(read("dc-deadtime", "PT1M").dc_deadtime, Duration::from_secs(60));
    assert_eq!(read("dc-deadtime", "10 Min").dc_deadtime, Duration::from_secs(600));
    assert_eq!(read("cluster-recheck-interval", "0").recheck_interval, Duration::ZERO);
    assert_eq!(read("stonith-max-attempts", "INFINITY").fencing_max_attempts, 1_000_000);
    assert_eq!(read("fencing-max-attempts", "3").fencing_max_attempts, 3);
    assert!(read("no-quorum-policy", "Ignore").ignores_quorum);
    assert!(read("no-quorum-policy", "SUICIDE").fence_without_quorum);
    assert!(read("shutdown-lock", "Yes").shutdown_lock);
}
