use super::*;

const DRBD: &str = "primitive disk ocf:linbit:drbd params drbd_resource=r0 op monitor interval=9s
clone disks disk meta promotable=true notify=true
";
const PING: &str = "primitive ping ocf:pacemaker:ping params host_list='a b' op monitor interval=9s
clone pings ping
location up web rule pingd: defined pingd";
const WITH: &str = "colocation with inf: fs disks:Promoted\n";
const AFTER: &str = "order after Mandatory: disks:promote fs:start\n";

/// The findings that need no run, one in a line.
fn findings_with(text: &str, conf: &str) -> String {
    let service = if text.contains("Stopped") { "" } else { "primitive other Dummy" };
    let text = format!("op_defaults timeout=120s\n{service}\n{text}");
    let cluster = Cluster::new(&Input::read(&Rehearsal::new(&text).corosync(conf)).expect(&text)).unwrap();
    let line = |(id, cause): (Option<String>, causes::Cause)| {
        format!("{} {}: {}\n", if cause.is_expected { "note" } else { "error" }, id.unwrap_or_default(), cause.text)
    };
    cluster.findings.into_iter().map(line).collect()
}

#[track_caller]
fn assert_finds(text: &str, expected: &str) {
    let found = findings_with(&format!("primitive power stonith:fence_apc\n{text}"), &corosync(3, 1, ""));
    assert!(found.contains(expected) && found.lines().count() == expected.lines().count(), "{text}\n{found}");
}

fn file_system(device: &str) -> String {
    format!("primitive fs Filesystem params device={device} directory=/srv fstype=xfs op monitor interval=9s\n")
}

#[test]
fn a_file_system_needs_its_drbd_device_promoted() {
    for device in ["/dev/drbd0", "/dev/drbd/by-res/r0/0"] {
        for (constraints, expected) in [
            ([WITH, AFTER], ""),
            (["colocation with inf: disks:Promoted fs\n", AFTER], ""),
            (["colocation with inf: ( ip fs ) disks:Promoted\n", "order o disks:promote ip:start fs:start"], ""),
            (["group g ip fs\ncolocation c inf: g disks:Promoted\n", "order o disks:promote g:start"], ""),
            (["", AFTER], "error fs: needs disks promoted on its node, but has no mandatory colocation"),
            (["colocation with inf: fs disks\n", AFTER], "no mandatory colocation with its role Promoted"),
            (["colocation with 100: fs disks:Promoted\n", AFTER], "no mandatory colocation"),
            ([WITH, "order after Serialize: disks:promote fs:start"], "no ordering"),
            ([WITH, ""], "no ordering after its promotion"),
            ([WITH, "order after Mandatory: disks fs"], "no ordering after its promotion"),
        ] {
            let resources = format!("{DRBD}{}primitive ip ocf:heartbeat:Dummy\n", file_system(device));
            assert_finds(&(resources + &constraints.concat()), expected);
        }
    }
    assert_finds(&format!("{DRBD}{}", file_system("/dev/drbd/by-res/other/0")), "");
}

#[test]
fn the_members_of_a_group_come_after_what_they_need() {
    for (first, then) in [
        ("LVM-activate params vgname=my-vg", "Filesystem params device=/dev/my-vg/data"),
        ("LVM params volgrpname=my-vg", "Filesystem params device=/dev/mapper/my--vg-data"),
        ("mdraid params md_dev=/dev/md3", "crypt params encrypted_dev=/dev/md3"),
        ("Filesystem params directory=/srv/", "exportfs params directory=/srv/share"),
        ("Filesystem params directory=/srv", "Filesystem params directory=/srv/logs"),
        ("Filesystem params directory=/var/lib/mysql", "mysql"),
        ("iSCSITarget params iqn=iqn.x", "iSCSILogicalUnit params target_iqn=iqn.x"),
    ] {
        let both = format!("primitive a ocf:heartbeat:{first}\nprimitive b ocf:heartbeat:{then}\n");
        assert_finds(&format!("{both}group g a b"), "");
        assert_finds(&format!("{both}group g b a"), "error b: needs a started on its node, but has no ordering");
        assert_finds(&format!("{both}order o a b"), "error b: needs a started on its node, but has no mandatory");
    }
    assert_finds(&(file_system("/dev/sdb") + "primitive b ocf:heartbeat:exportfs params directory=/srv2"), "");
}

#[test]
fn settings_that_cannot_work_are_named() {
    let web = "primitive web ocf:heartbeat:nginx";
    for (text, expected) in [
        (DRBD.replace("notify=true", ""), "error disk: its clone needs the meta-attribute notify=true"),
        (file_system("/dev/sdb") + "clone all fs", "error fs: a local file system cannot be cloned"),
        ("primitive disk stonith:fence_scsi".into(), "provides=unfencing"),
        (format!("{web}\nclone webs web meta clone-max=1000000"), "Ignoring webs because it has too many instances"),
        (format!("{web} meta target-role=Stopped"), "no service is meant to run"),
        (format!("{web} meta resource_stickiness=5"), "has no effect: the name is resource-stickiness"),
        (format!("{web} params migration-threshold=1"), "it is a meta-attribute"),
        (format!("{web}\nlocation home web 5: n9"), "there is no node 'n9'"),
        (format!("{web}\nprimitive ip ocf:heartbeat:IPaddr2"), "note ip: no colocation or group"),
        (format!("{DRBD}primitive ip ocf:heartbeat:IPaddr2\ncolocation c inf: ip disks"), "any instance of disks"),
        ("primitive vm ocf:heartbeat:VirtualDomain op stop timeout=20s".into(), "note vm: the stop timeout is 20 s"),
        (format!("{web}\nlocation cli-ban-web-on-n2 web -inf: n2"), "left by a move or ban, keeps web off n2"),
        (format!("{web}\nprimitive b Dummy\norder o b web"), "can run on different nodes: web after b"),
        (format!("{}{web}\ncolocation c inf: web fs", file_system("/dev/sdb")), "not ordered after its start"),
        (format!("{web} meta resource-stickiness=9\nprimitive b Dummy\ncolocation c 9: web b"), "need not follow b"),
        ("primitive a Xen\nprimitive b Xen\ngroup g a b".into(), "note b: stopped whenever a fails"),
        ("primitive dlm ocf:pacemaker:controld".into(), "no-quorum-policy=freeze"),
        ("primitive cloud stonith:fence_azure_arm".into(), "token timeout of 3000 ms is below 30000 ms"),
        ("node n1\nnode n2".into(), "n3 is in the node list but not in the CIB"),
        ("node n1\nnode n2\nnode n3 attributes standby=on".into(), "n3 is in standby"),
        (format!("{web} meta resource-stickiness=9\n{PING}"), "constraint up does not outweigh"),
        (format!("{web} meta resource-stickiness=1\n{PING}"), ""),
        (
            "primitive f stonith:fence_virsh params pcmk_host_map=vm1:n1".into(),
            "error f: its pcmk_host_map is reversed",
        ),
        ("primitive f stonith:fence_virsh params pcmk_host_list=n1 plug=n2".into(), "its parameters name n2"),
        ("primitive f stonith:external/ipmi params hostname=n1.example.org".into(), "the name of no node"),
        (DRBD.replace("promotable=true", ""), "must be in a promotable clone"),
        (format!("{web}\nclone webs web"), "no monitor notices the failure of an instance"),
        (format!("{web} op monitor interval=9s role=Promoted\nclone c web meta promotable=true"), "an unpromoted"),
        (format!("{web} op monitor interval=9s\nclone c web meta globally-unique=true clone-node-max=1"), "no room"),
        ("primitive ers SAPInstance params IS_ERS=true".into(), "can lose the locks"),
        ("primitive ers SAPInstance params IS_ERS=true\norder o Optional: other:start ers:stop".into(), ""),
        (format!("{web}\ncolocation c inf: web:Promoted other"), "of web, which is not promotable"),
        (format!("{web}\ncolocation c inf: web other\norder o Optional: other web"), "only optionally ordered"),
        ("primitive gateway ocf:pacemaker:ping".into(), "note gateway: no location rule reads"),
    ] {
        assert_finds(&text, expected);
    }
}

#[test]
fn a_management_controller_needs_a_second_level() {
    let found =
        |more: &str| findings_with(&format!("primitive bmc stonith:fence_ipmilan\n{more}"), &corosync(2, 1, ""));
    assert!(found("").starts_with("note : only management controllers (bmc) can fence n1 and n2."));
    let switch = "primitive pdu stonith:fence_apc\nfencing_topology n1: bmc pdu n2: bmc";
    assert!(found(&format!("{switch},pdu")).contains("can fence n2."));
    assert_eq!(found(&format!("{switch} pdu")), "");
}

#[test]
fn a_watchdog_must_outlast_the_wait_for_the_quorum_device() {
    let conf = corosync(2, 1, "device {\nmodel: net\nsync_timeout: 20000\nnet {\nhost: q\n}\n}");
    for (timeout, expected) in [("20s", "error"), ("30", "note"), ("-1", "note"), ("50s", "")] {
        let found = findings_with(&format!("{SOUND}property stonith-watchdog-timeout={timeout}"), &conf);
        assert_eq!(
            (found.split(' ').next(), found.contains("sync_timeout of 20 s")),
            (Some(expected), timeout != "50s")
        );
    }
}

const WATCHDOG: &str = "primitive db ocf:heartbeat:pgsql op monitor interval=10s
property stonith-watchdog-timeout=70s
";
const LMS: &str = "device {\nmodel: net\nnet {\nhost: q\nalgorithm: lms\n}\n}";

#[test]
#[ignore = "slow"]
fn a_watchdog_that_does_not_count_is_named_as_the_cause() {
    for (conf, cause, remedy) in [
        (corosync(2, 1, &format!("wait_for_all: 1\n{LMS}")), "lms and wait_for_all", "or remove wait_for_all"),
        (corosync(4, 1, "last_man_standing: 1"), "with last_man_standing", "or remove last_man_standing"),
    ] {
        let report = Rehearsal::new(WATCHDOG).corosync(&conf).run().unwrap();
        let is_named = |it: &Finding| it.cause.contains(cause) && it.cause.contains(remedy);
        assert!(report.findings.iter().any(|it| it.problem == Problem::StaysDown && is_named(it)), "{report}");
        assert!(!report.to_string().contains("no device can fence"), "{report}");
    }
}

#[test]
fn a_watchdog_that_depends_on_the_kind_of_arbiter_is_an_assumption() {
    let heuristics = LMS.replace("model: net", "model: net\nheuristics {\nmode: on\nexec_up: /bin/true\n}");
    for (text, nodes, quorum, expected) in
        [(WATCHDOG, 3, LMS, true), (WATCHDOG, 2, LMS, false), (WATCHDOG, 2, &*heuristics, true), (SOUND, 3, LMS, false)]
    {
        let input = Input::read(&Rehearsal::new(text).corosync(&corosync(nodes, 1, quorum))).unwrap();
        let assumptions = Cluster::new(&input).unwrap().assumptions;
        assert_eq!(assumptions.iter().any(|it| it.contains("corosync-qnetd")), expected, "{nodes} {quorum}");
    }
}

#[test]
fn a_watchdog_is_judged_by_the_options_in_effect() {
    let tie = |node: &str| corosync(2, 1, &format!("two_node: 1\nauto_tie_breaker: 1\nauto_tie_breaker_node: {node}"));
    let unlisted = corosync(3, 1, "expected_votes: 3").split("nodelist").next().unwrap().to_owned();
    for (conf, expected) in [
        (tie("101"), None),
        (tie("n1"), Some("two_node")),
        (tie("101 102"), Some("several nodes in auto_tie_breaker_node")),
        (corosync(4, 1, "expected_votes: 2\nexpected_votes_tracking: 1"), None),
        (unlisted, Some("multicast and no list of the other nodes")),
    ] {
        let input = Input::read(&Rehearsal::new(&format!("node n1\nnode n2\n{WATCHDOG}")).corosync(&conf)).unwrap();
        let cause = input.watchdog_obstacle(totem_core::config::Voting::CURRENT).map(|(cause, _)| cause);
        assert_eq!(cause, expected, "{conf}");
    }
}

#[test]
fn no_fix_ends_watchdog_fencing() {
    for (nodes, quorum, key, is_harmless) in [
        (2, LMS, "wait_for_all", false),
        (3, "last_man_standing: 1\nwait_for_all: 1", "auto_tie_breaker", false),
        (4, "", "auto_tie_breaker", true),
    ] {
        let is_offered = |text: &str| {
            let input = Input::read(&Rehearsal::new(text).corosync(&corosync(nodes, 1, quorum))).unwrap();
            fixes::Fix::Quorum(key).apply(input).is_some()
        };
        assert_eq!((is_offered(WATCHDOG), is_offered(SOUND)), (is_harmless, true), "{key} with {quorum}");
    }
}

#[test]
fn a_corosync_conf_that_cannot_work_is_an_error() {
    let sound = corosync(3, 1, "");
    for (conf, expected) in [
        (sound.replace("provider: corosync_votequorum", ""), "no section quorum"),
        (sound.replace("192.0.0.2", "127.0.1.1"), "loopback"),
        (corosync(3, 1, "two_node: 1"), "only for two nodes"),
    ] {
        let found = findings_with(SOUND, &conf);
        assert!(found.starts_with("error") && found.contains(expected), "{found}");
    }
}
