//! Sessions and listings as in tutorials: from the first option to the last constraint, with remarks after the
//! commands, and listings that are loaded unchanged.

use std::process::{Command, Stdio};

const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1"
    num_updates="0"><configuration><crm_config/>
<nodes><node id="1" uname="left.lab"/><node id="2"
    uname="right.lab"/></nodes><resources/><constraints/></configuration><status/></cib>"#;

struct Shell(tempfile::TempDir);

impl Shell {
    fn new() -> Shell {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("cib.xml"), CIB).expect("a file");
        Shell(folder)
    }

    fn crm(&self, words: &[&str]) -> (String, bool) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
        command
            .arg("crm")
            .args(words)
            .env("CIB_file", self.0.path().join("cib.xml"))
            .env("LC_ALL", "C")
            .stdin(Stdio::null());
        let output = command.output().expect("the program runs");
        let text = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
        (text, output.status.success())
    }

    /// Lines as typed at the prompt; all of them must succeed.
    fn session(&self, lines: &str) -> String {
        let file = self.0.path().join("lines");
        std::fs::write(&file, lines).expect("a file");
        let (text, fine) = self.crm(&["-f", file.to_str().expect("a plain path")]);
        assert!(fine, "{text}");
        text
    }

    fn load(&self, text: &str) {
        let file = self.0.path().join("listing");
        std::fs::write(&file, text).expect("a file");
        let (text, fine) = self.crm(&["-F", "configure", "load", "replace", file.to_str().expect("a plain path")]);
        assert!(fine, "{text}");
    }

    fn shown(&self) -> String {
        self.crm(&["configure", "show"]).0
    }
}

#[test]
#[ignore = "needs ocf:heartbeat:IPaddr"]
fn a_web_service_grows_command_by_command() {
    let shell = Shell::new();
    for words in [["property", "stonith-enabled=false"], ["property", "no-quorum-policy=ignore"]] {
        let (text, fine) = shell.crm(&[&["configure"], &words[..]].concat());
        assert!(fine, "{text}");
    }
    shell.session(
        "configure       # this is where the configuration is\n\
         property maintenance-mode=false    #nothing is left alone\n\
         rsc_defaults resource-stickiness=50\n\
         verify          # is it right?\n\
         commit          # then write it\n\
         primitive addr ocf:heartbeat:IPaddr params ip=10.9.8.7 nic=eth1 cidr_netmask=24 op monitor interval=15s \
         timeout=20s on-fail=restart\nprimitive disk ocf:heartbeat:Filesystem params device=\"10.9.8.1:/pages\" \
         directory=\"/srv/pages\" fstype=\"nfs\" op monitor interval=20s timeout=40s op start timeout=60s op stop \
         timeout=60s\nprimitive pages ocf:heartbeat:Dummy\n\
         group site disk addr pages\nmonitor pages 12s:30s\n\
         show            # all of it\nexit\n",
    );
    shell.session(
        "configure\nprimitive mail Dummy\n\
         location mail_left mail inf: left.lab\n\
         collocation mail_site inf: mail site\n\
         order site_first mandatory: site mail\n\
         commit\ncd ..\nresource\nstop site\n\
         list\nmigrate site right.lab\nunmigrate site\n\
         up\nnode\nstandby left.lab\nonline left.lab   # and back\n\
         status\nshow\ncd ..\nra\nclasses\n\
         list ocf heartbeat\ninfo ocf:heartbeat:IPaddr\n",
    );
    let shown = shell.shown();
    for line in [
        "op monitor interval=12s timeout=30s",
        "group site disk addr pages",
        "colocation mail_site inf: mail site",
        "order site_first Mandatory: site mail",
        "location mail_left mail inf: left.lab",
        "target-role=Stopped",
        "resource-stickiness=50",
        "standby=off",
    ] {
        assert!(shown.contains(line), "{line}: {shown}");
    }
    shell.session("configure\ndelete site\n");
    assert!(shell.shown().contains("primitive addr"), "the members of a deleted group stay");
}

#[test]
#[ignore = "needs ocf:heartbeat:IPaddr"]
fn a_replicated_disk_has_one_master() {
    let shell = Shell::new();
    shell.session(
        "configure\nproperty stonith-enabled=false\n\
         primitive store ocf:pacemaker:Stateful op monitor role=Master interval=25s timeout=20s op monitor role=Slave \
         interval=55s timeout=20s op start timeout=240s op stop timeout=100s\n\
         master ms_store store meta master-max=1 master-node-max=1 clone-max=2 clone-node-max=1 notify=\"True\"\n\
         primitive files Dummy\ncollocation files_with_master inf: files ms_store:Master\n\
         order files_after_master mandatory: ms_store:promote files:start\n\
         verify\ncommit\n",
    );
    let shown = shell.shown();
    assert!(shown.contains("ms ms_store store") && shown.contains("inf: files ms_store:Master"), "{shown}");
    assert!(shown.contains("order files_after_master Mandatory: ms_store:promote files:start"), "{shown}");
}

#[test]
#[ignore = "needs ocf:heartbeat:IPaddr"]
fn listings_are_loaded_as_printed() {
    let shell = Shell::new();
    // From crmsh 1.2 with Corosync 1, with remarks.
    shell.load(
        "node left.lab\nnode right.lab        #two machines\n\
         primitive addr ocf:heartbeat:IPaddr     params ip=\"10.9.8.7\"\n\
         property $id=\"cib-bootstrap-options\" \\  \n    dc-version=\"1.1.10-14.el6\" \\    #what the cluster \
         runs\n    cluster-infrastructure=\"classic openais (with plugin)\" \\    #with a plugin\n    \
         expected-quorum-votes=\"2\" \\        # votes\n    stonith-enabled=\"false\"        #no fencing\n",
    );
    let shown = shell.shown();
    assert!(shown.contains("stonith-enabled=false") && !shown.contains("openais") && !shown.contains('#'), "{shown}");
    // From crmsh 2, with a missing backslash.
    shell.load(
        "node 1: left.lab \\    \n    attributes standby=off   \n\
         node 2: right.lab\nprimitive addr IPaddr \\\n    params ip=10.9.8.7\n\
         primitive pages Dummy\n    op monitor timeout=15s interval=10s\n\
         group site addr pages \nproperty cib-bootstrap-options: \\\n    have-watchdog=false \\\n    \
         cluster-infrastructure=corosync \\\n    stonith-enabled=false \\\n    default-resource-stickiness=100 \\\n    \
         no-quorum-policy=ignore\n",
    );
    let shown = shell.shown();
    for line in
        ["group site addr pages", "op monitor timeout=15s interval=10s", "resource-stickiness=100", "standby=off"]
    {
        assert!(shown.contains(line), "{line}: {shown}");
    }
}
