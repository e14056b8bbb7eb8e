//! Values and names mean what they mean to Pacemaker, and invalid values are reported.

use agents::standard::parse_interval_ms;
use cib_core::rules::{parse_boolean, parse_interval};
use std::process::Command;

/// A CIB in a file, and the tools on it.
struct Cib(tempfile::TempDir);

impl Cib {
    /// Two nodes, a fence device, and the resource `web`. `status` is the whole section.
    fn new(status: &str) -> Cib {
        let text = format!(
            r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
            <nodes><node id="1" uname="n1"/><node id="2" uname="fd00::2"/></nodes><resources>
            <primitive id="power" class="stonith" type="fence_x"/>
            <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
            </resources><constraints/></configuration>{status}</cib>"#
        );
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("cib.xml"), text).expect("a file");
        Cib(folder)
    }

    /// A cluster with quorum. `history` is that of `web` on n1.
    fn running(history: &str) -> Cib {
        let up = r#"in_ccm="true" crmd="online" join="member" expected="member""#;
        Cib::new(&format!(
            r#"<status><node_state id="1" uname="n1" {up}><lrm id="1"><lrm_resources>
            <lrm_resource id="web" class="ocf" provider="pacemaker" type="Dummy">{history}</lrm_resource>
            </lrm_resources></lrm></node_state><node_state id="2" uname="fd00::2" {up}/></status>"#
        ))
    }

    /// Whether a command succeeds, and all its output.
    fn run(&self, line: &str) -> (bool, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
        command.args(line.split(' ')).env("CIB_file", self.0.path().join("cib.xml")).env_remove("CIB_shadow");
        let output = command.env("CRM_CONFIG_FILE", self.0.path().join("crm.conf")).output().expect("the program runs");
        (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    fn must(&self, line: &str) -> String {
        let (is_done, output) = self.run(line);
        assert!(is_done, "{line}: {output}");
        output
    }
}

/// Recorded with the library of Pacemaker 2.1.5.
#[test]
fn durations_are_read_as_by_pacemaker() {
    for (texts, ms) in [
        ("8|8s|8S|8.5s|8seconds|8 s| 8|8 |8s |8\n|PT8S", Some(8000)),
        ("8msec", Some(8)),
        ("8mx", Some(480_000)),
        ("8hr", Some(28_800_000)),
        ("010", Some(10_000)),
        ("1m30s", Some(60_000)),
        ("PT1M30S", Some(90_000)),
        ("P1M", Some(2_592_000_000)),
        (".5s|-8|8x|8d|8,5s|pt8s|PT8.5S|PT8| PT8S||1e3|0x10", None),
    ] {
        for text in texts.split('|') {
            assert_eq!((parse_interval(text).ok(), parse_interval_ms(text)), (ms, ms.map(u64::from)), "{text:?}");
        }
    }
}

/// `agents` may not import `cib-core`. If they disagreed, the fencer could drop a delay that `crm_verify` accepts.
#[test]
fn both_crates_read_the_same_values() {
    let parts =
        ["", "P", "T", "1", "20", "-", "+", ":", ".", " ", "/", "s", "S", "m", "M", "us", "h", "H", "D", "W", "x"];
    let pairs: Vec<String> = parts.iter().flat_map(|a| parts.map(|b| format!("{a}{b}"))).collect();
    for start in ["", "P", "PT1M"] {
        for text in pairs.iter().flat_map(|a| pairs.iter().map(move |b| format!("{start}{a}{b}"))) {
            // Only `cib-core` clips to 32 bits, and takes a duration of nothing for an error.
            let capped = |ms: u64| Some(ms.min(4_000_000_000)).filter(|&ms| ms > 0);
            let expected = parse_interval(&text).ok().map(u64::from).and_then(capped);
            assert_eq!(parse_interval_ms(&text).and_then(capped), expected, "{text:?}");
        }
    }
    for text in ["true", "On", "YES", "y", "1", "no", "2", " yes", ""] {
        assert_eq!(agents::standard::metadata::is_true(text), parse_boolean(text) == Some(true), "{text:?}");
    }
}

#[test]
fn an_invalid_parameter_of_a_fence_device_fails_the_check() {
    for (name, good, bad) in [
        ("pcmk_delay_base", "PT8S", "8x"),
        ("pcmk_delay_base", "n1:PT0S;n2:8S", "n1:5s,n2:8s"),
        ("pcmk_delay_base", "3;n1:1", "n1=3"),
        ("pcmk_delay_max", "8.5s", "PT8.5S"),
        ("pcmk_reboot_timeout", "2MIN", "PT2M"),
        ("pcmk_off_retries", "3", "many"),
        ("pcmk_action_limit", "-1", "all"),
        ("pcmk_host_check", "Static-List", "static"),
    ] {
        let cib = Cib::running("");
        cib.must(&format!("crm_resource -r power -p {name} -v {good}"));
        cib.must("crm_verify -L");
        cib.must(&format!("crm_resource -r power -p {name} -v {bad}"));
        let (is_valid, output) = cib.run("crm_verify -L -V");
        assert!(!is_valid && output.contains(&format!("'{bad}' is not valid for {name} of power")), "{output}");
    }
}

#[test]
fn other_invalid_values_are_named() {
    for (command, value) in [
        ("crm_resource -r web --meta -p is-managed", "ture"),
        ("crm_resource -r web -z -p cpu", "two"),
        ("crm_attribute -t op_defaults -n timeout", "PT2M"),
        ("crm_attribute -N n1 -n standby", "enabled"),
        ("crm_attribute -n stonith-watchdog-timeout", "PT10S"),
    ] {
        let cib = Cib::running("");
        cib.must(&format!("{command} -v {value}"));
        assert!(cib.run("crm_verify -L -V").1.contains(&format!("'{value}' is not valid")), "{command}");
    }
}

#[test]
fn any_name_gives_a_valid_id_of_its_own() {
    let cib = Cib::running("");
    let names = ["app:0", "app.0", "app#0"];
    for (set, get) in [
        ("crm_attribute -N n1 -n NAME -v", "crm_attribute -N n1 -n NAME -G -q"),
        ("crm_attribute -n NAME -v", "crm_attribute -n NAME -G -q"),
        ("crm_resource -r web -p NAME -v", "crm_resource -r web -g NAME"),
        ("crm resource meta web set NAME", "crm_resource -r web --meta -g NAME"),
        ("crm node utilization n1 set NAME", "crm_attribute -N n1 -z -n NAME -G -q"),
    ] {
        for (value, name) in names.iter().enumerate() {
            cib.must(&format!("{} {value}", set.replace("NAME", name)));
        }
        for (value, name) in names.iter().enumerate() {
            assert_eq!(cib.must(&get.replace("NAME", name)).trim(), value.to_string(), "{get}: {name}");
        }
    }
    cib.must("crm_resource -r web --ban -N fd00::2");
    assert!(cib.must("cibadmin -Q").contains("cli-ban-web-on-fd00..2"));
    cib.must("crm_resource -r web --clear -N fd00::2");
    assert!(!cib.must("cibadmin -Q").contains("cli-ban"));
}

#[test]
fn crm_changes_a_file_in_which_no_node_was_seen() {
    for status in ["", "<status/>"] {
        let cib = Cib::new(status);
        cib.must("crm configure monitor web 31s:120s");
        assert!(cib.must("cibadmin -Q").contains("31s"));
    }
}

#[test]
fn operations_are_listed_with_the_words_that_agents_compare() {
    for (status, rc, call, word) in [(-1, 193, -1, "pending"), (0, 0, 1, "complete"), (2, 1, 1, "Timed Out")] {
        let cib = Cib::running(&format!(
            r#"<lrm_rsc_op id="web_last_0" operation_key="web_start_0" operation="start" interval="0" call-id="{call}"
            rc-code="{rc}" op-status="{status}" transition-key="1:1:0:00000000-0000-0000-0000-000000000000"/>"#
        ));
        let listed = cib.must("crm_resource --list-all-operations -N n1");
        assert!(listed.ends_with(&format!("): {word}\n")), "{listed}");
    }
}
