//! A command of `crm` does all that it says, or fails.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

const CIB: &str = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="5" num_updates="0" have-quorum="1">
<configuration><crm_config/><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes><resources/><constraints/>
</configuration><status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>"#;
const CONFIGURATION: &str = "configure
property stonith-enabled=false
op_defaults timeout=90s
primitive db ocf:site:Db op stop timeout=300s op reload timeout=200s op monitor interval=10s
primitive far ocf:site:Db
location home db rule 5: #uname eq n1
commit force";
const AGENT: &str = r#"#!/bin/sh
[ "$1" != meta-data ] || exec echo '<resource-agent name="Db"><version>1.0</version><parameters/></resource-agent>'
echo "$1 within $OCF_RESKEY_CRM_meta_timeout, size=$OCF_RESKEY_size, as $OCF_RESOURCE_INSTANCE."
"#;

/// A folder with a CIB, an agent and the user's settings.
struct Site(tempfile::TempDir);

impl Site {
    fn new() -> Site {
        let site = Site(tempfile::tempdir().unwrap());
        let agent = site.0.path().join("resource.d/site/Db");
        fs::create_dir_all(agent.parent().unwrap()).unwrap();
        fs::write(&agent, AGENT).unwrap();
        fs::set_permissions(agent, fs::Permissions::from_mode(0o755)).unwrap();
        site.write("cib.xml", CIB);
        site.batch(CONFIGURATION).unwrap();
        site
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap_or_default()
    }

    /// Everything that a command prints; as an error if it fails.
    fn run(&self, line: &str) -> Result<String, String> {
        let folder = self.0.path();
        let files =
            [("CIB_file", "cib.xml"), ("CRM_CONFIG_FILE", "crm.conf"), ("COROSYNC_MAIN_CONFIG_FILE", "ring.conf")];
        let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
        command.envs(files.map(|(name, file)| (name, folder.join(file)))).env_remove("CIB_shadow");
        command.env("OCF_ROOT", folder).env("CIB_shadow_dir", folder).current_dir(folder).stdin(Stdio::null());
        command.env("PATH", format!("{}:{}", folder.display(), std::env::var("PATH").unwrap()));
        let output = command.args(line.split(' ')).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    fn batch(&self, lines: &str) -> Result<String, String> {
        self.write("lines", lines);
        self.run("crm -f lines")
    }

    #[track_caller]
    fn prints(&self, line: &str, part: &str) {
        let text = self.run(line).unwrap();
        assert!(text.contains(part), "{line}: {text}");
    }

    #[track_caller]
    fn refuses(&self, line: &str, part: &str) {
        let text = self.run(line).unwrap_err();
        assert!(text.contains(part), "{line}: {text}");
    }
}

#[test]
fn every_action_has_its_configured_timeout() {
    let site = Site::new();
    site.refuses("crm maintenance action db stop", "Not in maintenance mode");
    site.run("crm maintenance on db").unwrap();
    site.prints("crm maintenance action db stop", "stop within 300000");
    site.prints("crm maintenance action db reload", "reload within 200000");
    site.prints("crm maintenance action db start", "start within 90000");
    site.prints("crm maintenance action db backup", "backup within 86400000");
    site.prints("crm ra validate ocf:site:Db size=3", "validate-all within 20000, size=3");
    let text = site.batch("configure\nprimitive new ocf:site:Db size=4\nvalidate-all new\nrefresh").unwrap();
    assert!(text.contains("validate-all within 90000, size=4"), "{text}");
}

#[test]
fn a_second_start_by_hand_needs_force_and_a_stop_never_does() {
    let site = Site::new();
    site.run("crm_simulate -x cib.xml -X").unwrap();
    site.run("crm maintenance on db").unwrap();
    site.prints("crm maintenance action db stop", "running on n1");
    site.write("crm.conf", "[core]\nforce = yes\n");
    site.refuses("crm maintenance action db start", "running on n1");
    site.refuses("crm maintenance action db restart", "running on n1");
    site.prints("crm -F maintenance action db start", "start within");
    site.run("crm maintenance on").unwrap();
    site.prints("crm maintenance action db start", "running on n1");
}

#[test]
fn the_agent_of_a_clone_gets_the_name_that_the_cluster_gives_it() {
    let site = Site::new();
    site.batch("configure\nclone all far\ncommit force").unwrap();
    site.run("crm maintenance on").unwrap();
    site.prints("crm maintenance action all stop", "as far.");
    site.prints("crm_resource --force-check -r all", "as far.");
}

#[test]
fn the_instances_of_a_unique_clone_are_stopped_one_by_one() {
    let site = Site::new();
    site.batch("configure\nclone all far meta globally-unique=true\ncommit force").unwrap();
    site.run("crm maintenance on").unwrap();
    site.prints("crm configure validate-all far", "validate-all within");
    site.refuses("crm maintenance action all stop", "several instances");
    site.prints("crm maintenance action far:1 stop", "for far:1");
}

#[test]
fn all_nodes_stop_at_once() {
    let site = Site::new();
    site.write("ring.conf", "nodelist {\nnode {\nname: far1\n}\nnode {\nname: far2\n}\n}\n");
    let both = "until [ -e far1 -a -e far2 ]; do sleep 0.1; done";
    site.write("ssh", &format!("#!/bin/sh\ntouch $2; exec timeout 60 sh -c '{both}'\n"));
    fs::set_permissions(site.0.path().join("ssh"), fs::Permissions::from_mode(0o755)).unwrap();
    site.prints("crm cluster stop --all", "stopped on far2");
}

#[test]
fn a_command_for_all_nodes_never_runs_on_one_of_several() {
    let site = Site::new();
    site.refuses("crm cluster run >ran", "has run nothing");
    site.refuses("crm cluster stop --all", "lists no nodes");
    site.write("cib.xml", &CIB.replace(r#"<node id="2" uname="n2"/>"#, ""));
    site.write("ring.conf", "nodelist {\nnode {\nname: n1\n}\nnode {\nring0_addr: 192.0.2.2\n}\n}\n");
    site.refuses("crm cluster run >ran", "has run nothing");
    assert!(!site.0.path().join("ran").exists());
    site.write("ring.conf", "nodelist {\nnode {\nname: n1\n}\n}\n");
    site.run("crm cluster run >ran").unwrap();
    assert!(site.0.path().join("ran").exists());
}

#[test]
fn changes_follow_into_a_new_shadow_and_are_never_lost_silently() {
    let site = Site::new();
    site.batch("configure\ntag early db\ncib new try\ncommit\ntag late db\ncommit").unwrap();
    assert!(["early", "late", "home"].iter().all(|id| site.read("shadow.try").contains(id)));
    assert!(site.batch("configure\ncib use try\nshow early").unwrap().contains("tag early db"));
    assert!(site.batch("configure\ntag lost db\ncib use try").unwrap_err().contains("are lost"));
    // Letters may be combined, and have their value attached.
    site.run("crm -Fctry configure tag joined db").unwrap();
    assert!(site.read("shadow.try").contains("joined") && !site.read("cib.xml").contains("<tag"));
    site.run("crm -c live configure tag real db").unwrap();
    assert!(site.read("cib.xml").contains("real"));
    site.run("crm cib new").unwrap();
    assert_eq!(site.run("crm cib list").unwrap(), "try\n");
}

#[test]
fn options_outlast_their_command() {
    let site = Site::new();
    site.write("crm.conf", "[path]\nsharedir = /opt\n[core]\n; wait = no\nforce = True\n");
    site.run("crm options wait yes").unwrap();
    site.batch("options set editor nano\noptions save\noptions set core.check_mode relaxed").unwrap();
    for line in ["force = true", "wait = yes", "editor = nano", "check_mode = strict"] {
        site.prints("crm options show", line);
    }
    site.run("crm options reset").unwrap();
    assert_eq!(site.read("crm.conf"), "[path]\nsharedir = /opt\n[core]\n; wait = no\n");
}

#[test]
fn a_simulated_operation_has_its_interval_and_status() {
    let site = Site::new();
    let lines = "cibstatus\nop monitor db n1 generic\nop monitor:30 far 0 timeout n2\nsave shadow:try";
    site.batch(&format!("cib new try\nconfigure tag kept db\ncib use\n{lines}")).unwrap();
    let saved = site.read("shadow.try");
    let has = |parts: [&str; 2]| saved.lines().any(|line| parts.iter().all(|part| line.contains(part)));
    assert!(has(["db_monitor_10000", "rc-code=\"1\""]) && has(["far_monitor_30000", "op-status=\"2\""]), "{saved}");
    assert!(saved.contains("kept"));
}

#[test]
fn arguments_are_not_ignored() {
    let site = Site::new();
    site.prints("crm --nonsense options show", "--nonsense is not an option");
    site.prints("crm configure save -", "primitive db");
    site.prints("crm verify scores", "score on n1: 5");
    site.prints("crm resource constraints db", "id=home");
    site.run("crm resource trace db probe").unwrap();
    site.prints("crm configure show db", "op monitor interval=0");
    site.refuses("crm resource locate", "at least one");
    site.refuses("crm configure filter false", "nothing is changed");
    site.refuses("crm_simulate -x cib.xml -t soon", "Invalid date");
    site.refuses("crm_report -L (", "not a regular expression");
    site.run("crm -F configure primitive edge ocf:pacemaker:remote params server=192.0.2.7").unwrap();
    site.prints("crm node server edge n1", "192.0.2.7\nn1\n");
    site.refuses("crm configure assist template db edge", "the same agent");
    site.run("crm_ticket -t T -S colour -v red").unwrap();
    site.run("crm_ticket -t T -D colour --standby").unwrap();
    site.prints("crm_ticket -L", "(standby=true)");
}
