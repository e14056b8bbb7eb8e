//! Tests `metronome convert` as a program: from old files it makes a folder with a new configuration, which runs in the
//! simulator.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

const HA_CF: &str = "# B\u{fc}ro, 2009\r\nbcast\teth1\r\n\
    deadtime 15\r\nnode web1 web2\r\n\
    auto_failback off\r\nstonith_host * external/ipmi web1 10.9.8.1 admin s3cret lan\r\n\
    stonith_host * external/ipmi web2 10.9.8.2 admin s3cret lan\r\n";
const HARESOURCES: &str = "web1 \\\r\n\t192.0.2.80/24/eth0 httpd\r\nweb2 192.0.2.81/24/eth0 squid\r\n";

const CLUSTER_CONF: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<cluster name="files" config_version="3"><clusternodes>
  <clusternode name="n1" nodeid="1"><fence><method name="1"><device name="pdu" port="1"/></method></fence></clusternode>
  <clusternode name="n2" nodeid="2"><fence><method name="1"><device name="pdu" port="2"/></method></fence></clusternode>
  <clusternode name="n3" nodeid="3"><fence><method name="1"><device name="pdu" port="3"/></method></fence></clusternode>
</clusternodes><fencedevices><fencedevice name="pdu" agent="fence_apc" ipaddr="10.0.0.9" login="apc" passwd="s3cret"/></fencedevices>
<rm><failoverdomains><failoverdomain name="d" ordered="1" restricted="1"><failoverdomainnode name="n2" priority="1"/>
<failoverdomainnode name="n3" priority="2"/></failoverdomain></failoverdomains>
<service name="share" domain="d"><ip address="10.0.0.5/24"/><fs name="data" device="/dev/sdb1" mountpoint="/data" fstype="ext4">
<nfsexport name="e"><nfsclient name="all" target="*" options="rw"/></nfsexport></fs></service></rm></cluster>"#;

const KEEPALIVED: &str = "include common.conf\n@lb1 $PRIORITY=100\n\
    @lb2 $PRIORITY=150\nvrrp_instance VI_1 {\n interface eth0\n priority $PRIORITY\n virtual_ipaddress { 10.8.0.5/24 \
    }\n track_script { chk }\n}\n";
const COMMON: &str = "vrrp_script chk {\n script \"/usr/bin/pidof nginx\"\n}\n";

const COROSYNC: &str = "totem {\n\tversion: 2 // the protocol\n\
    \tinterface {\n\t\tbindnetaddr: 10.1.0.0\n\
    \t}\n}\nservice {\n\tver: 0\n\tname: pacemaker\n\
    }\n";
const CRM: &str = "node a\nnode b\nprimitive ip ocf:heartbeat:IPaddr params ip=10.1.0.9 cidr_netmask=255.255.0.0\n\
    primitive web lsb:httpd\ngroup site ip web\n\
    location l site 50: b\nproperty no-quorum-policy=ignore stonith-enabled=false default-resource-stickiness=10\n";

struct Folder(tempfile::TempDir);

impl Folder {
    fn with(files: &[(&str, &str)]) -> Folder {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, text) in files {
            // In the encoding of an old editor.
            let bytes: Vec<u8> =
                if text.contains('\u{fc}') { text.chars().map(|c| c as u8).collect() } else { (*text).into() };
            std::fs::write(folder.path().join(name), bytes).expect("a file");
        }
        Folder(folder)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn convert(&self, words: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
        command.arg("convert").args(words).current_dir(self.path()).output().expect("the program runs")
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Converts, tries, and gives the table of places without its padding.
fn tried(files: &[(&str, &str)], words: &[&str]) -> (Folder, Vec<String>) {
    let folder = Folder::with(files);
    let output = folder.convert(&[words, &["--to", "new", "--try"]].concat());
    let told = text(&output);
    assert!(output.status.success(), "{told}");
    let table = told.lines().skip_while(|line| !line.trim_start().starts_with("all up")).skip(1);
    let rows =
        table.take_while(|line| !line.is_empty()).map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    (folder, rows.collect())
}

#[test]
fn a_heartbeat_pair_moves_with_its_secrets_kept() {
    let files = [("ha.cf", HA_CF), ("haresources", HARESOURCES), ("authkeys", "auth 1\n1 sha1 ring-s3cret\n")];
    let (folder, rows) = tried(&files, &["ha.cf", "haresources", "authkeys"]);
    assert_eq!(rows, ["grp-web1 web1 web2 web1", "grp-web2 web2 web2 web1"]);
    let crm = folder.read("new/cluster.crm");
    assert!(crm.contains("passwd=s3cret") && !crm.contains("ring-s3cret"), "{crm}");
    let mode = std::fs::metadata(folder.path().join("new/cluster.crm")).expect("a file").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let shown = text(&folder.convert(&["ha.cf", "haresources"]));
    assert!(shown.contains("passwd=******") && !shown.contains("s3cret"), "{shown}");
    // A second run may write to the same folder again, but not to another folder that already has such files.
    assert!(folder.convert(&["ha.cf", "haresources", "--to", "new"]).status.success());
    std::fs::write(folder.path().join("notes.txt"), "mine").expect("a file");
    let refused = folder.convert(&["ha.cf", "haresources", "--to", "."]);
    assert!(text(&refused).contains("choose another directory"), "{}", text(&refused));
    assert_eq!((refused.status.code(), folder.read("notes.txt").as_str()), (Some(1), "mine"));
}

#[test]
#[ignore = "slow"]
fn a_service_of_rgmanager_stays_in_its_domain() {
    let (folder, rows) = tried(&[("cluster.conf", CLUSTER_CONF)], &["cluster.conf"]);
    assert_eq!(rows, ["grp-share n2 n2 n3 n2"]);
    let crm = folder.read("new/cluster.crm");
    assert!(
        crm.contains("group grp-share data all ip-10.0.0.5\n") && crm.contains("pcmk_host_map=n1:1;n2:2;n3:3"),
        "{crm}"
    );
}

#[test]
fn votes_decide_as_before() {
    let node = |name: &str, votes: u8| format!("<clusternode name='{name}' votes='{votes}'/>");
    let nodes = node("n1", 1) + &node("n2", 1) + &node("n3", 2);
    let service = "<service name='web'><script name='web' file='/etc/init.d/web'/></service>";
    let text = format!("<cluster name='x'><clusternodes>{nodes}</clusternodes><rm>{service}</rm></cluster>");
    let (_, rows) = tried(&[("cluster.conf", &text)], &["cluster.conf"]);
    assert!(rows[0].starts_with("web ") && rows[0].ends_with(" -"), "{rows:?}");
}

#[test]
fn one_file_of_keepalived_serves_both_nodes() {
    let files = [("keepalived.conf", KEEPALIVED), ("common.conf", COMMON)];
    let (folder, rows) = tried(&files, &["lb1=keepalived.conf", "lb2=keepalived.conf"]);
    assert_eq!(rows, ["ip-10.8.0.5 lb2 lb2 lb1"]);
    assert!(folder.read("new/notes.txt").contains("\nchanged service: nginx "));
}

#[test]
fn corosync_1_and_its_plugin() {
    let (folder, rows) = tried(&[("corosync.conf", COROSYNC), ("site.crm", CRM)], &["corosync.conf", "site.crm"]);
    assert_eq!(rows, ["site b b a"]);
    assert!(folder.read("new/corosync.conf").contains("name: b\n        nodeid: 2\n        ring0_addr: b\n"));
    assert!(folder.read("new/cluster.crm").contains("cidr_netmask=16"));
}

#[test]
fn unconvertible_input_is_reported() {
    let folder = Folder::with(&[
        ("ocfs2.conf", "cluster:\n\tname = x\nnode:\n\tip_port = 7777\n"),
        ("ha.cf", "node a b\nbcast eth0\n"),
        ("haresources", "a 10.0.0.1\n"),
        ("keepalived.conf", "vrrp_instance V {\n"),
        ("corosync.conf", COROSYNC),
        ("site.crm", CRM),
    ]);
    let left_over = folder.convert(&["ha.cf", "haresources", "site.crm"]);
    assert!(text(&left_over).contains("check cib: was not in use"), "{}", text(&left_over));
    for (words, told) in [
        (&["none"][..], "none: No such file"),
        (&["ocfs2.conf"], "ocfs2.conf: this is the configuration of the OCFS2"),
        (&["a=keepalived.conf"], "keepalived.conf:1: the block of vrrp_instance is not closed"),
        (&["ha.cf", "ha.cf"], "ha.cf: this is a second ha.cf"),
        (&["ha.cf", "corosync.conf"], "different clusters (heartbeat, Corosync)"),
        (&["lb1=haresources"], "haresources: NODE=FILE is for files of keepalived"),
    ] {
        let output = folder.convert(words);
        assert_eq!(output.status.code(), Some(2));
        assert!(text(&output).contains(told), "{}", text(&output));
    }
}
