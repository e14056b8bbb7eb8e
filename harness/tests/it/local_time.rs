//! Hours in rules are those of the machine's time zone, even when summer time begins or ends. The expected hours are
//! those of Pacemaker's `crm_simulate` (2.1.5).

use std::process::Command;

/// The hours of these for which a rule with that hour passes at an epoch second in Berlin.
fn hours(at: i64, among: std::ops::RangeInclusive<u32>) -> Vec<u32> {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("cib.xml");
    let holds = |hour: &u32| {
        let text = format!(
            r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"
                execution-date="{at}"><configuration>
                 <crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled"
                     value="false"/></cluster_property_set></crm_config>
                 <nodes><node id="1" uname="n1"/></nodes><resources><primitive id="p" class="ocf" provider="pacemaker"
                     type="Dummy"/></resources>
                 <constraints><rsc_location id="l" rsc="p"><rule id="r" score="-INFINITY"><date_expression id="d"
                     operation="date_spec">
                   <date_spec id="s"
                       hours="{hour}"/></date_expression></rule></rsc_location></constraints></configuration>
               <status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member"
                   expected="member"/></status></cib>"#
        );
        std::fs::write(&file, text).expect("a file");
        let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
        command.args(["crm_simulate", "-R", "-x"]).arg(&file).env("TZ", "Europe/Berlin");
        let shown = String::from_utf8(command.output().expect("it runs").stdout).expect("text");
        assert!(shown.contains("Transition Summary"), "{shown}");
        !shown.contains("* Start")
    };
    among.filter(holds).collect()
}

#[test]
#[ignore = "needs /usr/share/zoneinfo/Europe/Berlin"]
fn an_hour_may_come_twice_or_never() {
    assert_eq!(hours(1_705_320_000, 11..=15), [13], "12:00 UTC in winter");
    assert_eq!(hours(1_721_044_800, 11..=15), [14], "12:00 UTC in summer");
    assert_eq!((hours(1_792_888_200, 1..=3), hours(1_792_891_800, 1..=3)), (vec![2], vec![2]), "2026-10-25");
    assert_eq!((hours(1_774_744_200, 1..=3), hours(1_774_747_800, 1..=3)), (vec![1], vec![3]), "2026-03-29");
}
