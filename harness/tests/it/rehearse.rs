//! `metronome rehearse` on the files that administrators have, and on our own examples.

use harness::sim::rehearsal::Rehearsal;
use harness_tool::compression::Compression;
use std::fs;
use std::process::Command;

const WEB: &str = "node 1: n1\nnode 2: n2\nprimitive power stonith:fence_apc\nprimitive web ocf:heartbeat:nginx\n";
const CONF: &str = "totem {\nversion: 2\ncluster_name: shop\n}\nquorum {\ntwo_node: 1\n}\n";

fn cib(text: &str, epoch: &str) -> String {
    let mut cib = harness::sim::Builder::cib(text).unwrap();
    cib.set_attr(cib.root(), "epoch", epoch);
    cib.write()
}

#[test]
fn reports_and_backups_are_read_without_unpacking_them() {
    let (old, new) = (cib(&WEB.replace("web", "former"), "1"), cib(WEB, "2"));
    let backup = [("cib.xml", &*new), ("version.txt", "1"), ("corosync.conf", CONF)];
    let sos = [
        ("sos/etc/corosync/corosync.conf", CONF),
        ("sos/a/pengine/pe-input-7", &old),
        ("sos/sos_commands/pacemaker/crm_report/n1/cib.xml", &new),
    ];
    for (files, compression) in [(backup, Compression::Bzip2), (sos, Compression::Xz)] {
        let [directory, beside] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        for (name, content) in files {
            let path = directory.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        let (mut tar, archive) = (tar::Builder::new(Vec::new()), beside.path().join("archive"));
        tar.append_dir_all(".", &directory).unwrap();
        fs::write(&archive, compression.pack(&tar.into_inner().unwrap()).unwrap()).unwrap();
        for source in [directory.path(), &archive, "-".as_ref()] {
            let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
            command.args(["rehearse", "--sample", "1", "--json"]).arg(source).stdin(fs::File::open(&archive).unwrap());
            let output = command.output().unwrap();
            let text = String::from_utf8_lossy(&output.stdout);
            assert!(text.contains("Cluster shop") && text.contains("\"web\""), "{output:?}");
        }
        assert_eq!(fs::read_dir(&beside).unwrap().count(), 1);
    }
}

#[test]
fn a_report_whose_nodes_disagree_on_quorum_is_refused() {
    let report = tempfile::tempdir().unwrap();
    for (node, conf) in [("n1", CONF), ("n2", &CONF.replace("two_node: 1", ""))] {
        fs::create_dir(report.path().join(node)).unwrap();
        fs::write(report.path().join(node).join("corosync.conf"), conf).unwrap();
    }
    fs::write(report.path().join("n1/cib.xml"), cib(WEB, "1")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
    let refused = command.current_dir(&report).args(["rehearse", "--sample", "1", "."]).output().unwrap();
    let text = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(2) && text.contains("n1/corosync.conf and ./n2/corosync.conf"), "{text}");
    assert_ne!(command.args(["--corosync", "n1/corosync.conf"]).output().unwrap().status.code(), Some(2));
}

#[test]
#[ignore = "slow"]
fn the_playground_passes() {
    Rehearsal::new(include_str!("../../shell/src/playground/services.crm")).nodes(&["n1", "n2", "n3"]).test();
}

#[test]
#[ignore = "slow"]
fn the_tutorial_passes_only_with_its_fencing() {
    let page = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/first-cluster.md")).unwrap();
    let text: String = page.split_inclusive('\n').filter_map(|line| line.strip_prefix("n1# crm configure ")).collect();
    // These stand for the devices that `metronome setup --fencing` makes.
    let devices = "primitive fence-n1 stonith:fence_ipmilan params pcmk_host_list=n1 pcmk_delay_base=10s
primitive fence-n2 stonith:fence_ipmilan params pcmk_host_list=n2";
    Rehearsal::new(&format!("{text}{devices}")).nodes(&["n1", "n2"]).test();
    let report = Rehearsal::new(&text.replace("stonith-action=off", "stonith-enabled=false"))
        .nodes(&["n1", "n2"])
        .run()
        .unwrap();
    assert!(report.summary().contains("1 error") && report.findings[0].cause.contains("stonith-enabled"), "{report}");
}
