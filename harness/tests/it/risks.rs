//! The warnings about choices that give up a guarantee, and about nodes that cannot be fenced.

use cib_core::xml::Document;
use harness::sim::Simulation;
use harness::sim::scenario::{AgentFault, Event};
use harness_node::risks::{Fault, Risks, ambiguous_patterns};
use policy_core::Options;
use policy_core::scheduler::choices::CHOICES;
use std::process::Command;
use std::time::Duration;

const POWER: &str = "primitive power stonith:fence_dummy params pcmk_host_list=n1,n2,n3";
const FOR_STOPS: &str = "<op_defaults><meta_attributes id='stops'><rule id='r' score='INFINITY'>\
    <op_expression id='e' name='stop'/></rule><nvpair id='p' name='on-fail' value='ignore'/></meta_attributes></op_defaults>";
const DB: &str = "primitive db ocf:pacemaker:Dummy";

/// The CIB of three nodes that have never run. `;` separates the lines of the configuration.
fn cib(lines: &str) -> Document {
    let empty = "<cib validate-with='pacemaker-3.9' epoch='1' num_updates='0' admin_epoch='0'>\
        <configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>";
    let mut cib = Document::parse(empty).unwrap();
    let text = format!("node 1: n1;node 2: n2;node 3: n3 attributes rack=b;{lines}").replace(';', "\n");
    cib_core::crmsh::configure(&mut cib, &text).unwrap();
    cib
}

fn unfenceable(cib: &Document) -> Vec<String> {
    Risks::of(cib, &Options::at(0)).unfenceable.iter().map(ToString::to_string).collect()
}

/// Choices of the manual that are commands or their order, depend on the machines, or concern fleets.
const NOT_SETTINGS: &[&str] = &[
    "`corosync-quorumtool -e`",
    "Deleting the constraint",
    "from a remote node on which it still runs",
    "`crm corosync push --force`",
    "Restoring a backup",
    "`allow-duplicate=true`",
    "`Config::in_memory()`",
    "`trusted_network()`",
    "`without_quorum()`",
    "`go_on_without_majority`",
];

#[test]
fn the_manual_lists_the_same_choices() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/hazards.md")).unwrap();
    let section = page.lines().skip_while(|line| *line != "## Unsafe choices").skip(1);
    let headings: Vec<&str> =
        section.take_while(|line| !line.starts_with("## ")).filter_map(|line| line.strip_prefix("### ")).collect();
    let known: Vec<&str> = CHOICES.iter().map(|choice| choice.in_manual).chain(NOT_SETTINGS.iter().copied()).collect();
    for heading in &headings {
        assert!(known.iter().any(|words| heading.contains(words)), "no tool names this choice: {heading}");
    }
    for words in known {
        assert!(headings.iter().any(|heading| heading.contains(words)), "the manual lacks this choice: {words}");
    }
}

#[test]
fn each_choice_is_found_by_its_settings() {
    let group = format!("{DB};primitive fs ocf:pacemaker:Dummy;group g fs db meta maintenance=true");
    let primary = "primitive disk ocf:pacemaker:Stateful;colocation c inf: g disks:Promoted;\
        clone disks disk meta promotable=true";
    let mut seen = Vec::new();
    for (lines, expected) in [
        (DB.to_owned(), ""),
        (format!("{DB};property stonith-enabled=false startup-fencing=false"), "stonith-enabled=false"),
        (format!("{DB} meta requires=quorum;clone dbs db"), "requires=quorum|nothing (db)"),
        (format!("{DB};rsc_defaults requires=nothing"), "requires=quorum|nothing (db)"),
        ("primitive far ocf:pacemaker:remote;primitive vm ocf:pacemaker:Dummy meta remote-node=guest".to_owned(), ""),
        ("property no-quorum-policy=ignore".to_owned(), "no-quorum-policy=ignore"),
        ("property no-quorum-policy=ignore stonith-action=off".to_owned(), ""),
        (group.clone(), ""),
        (format!("{group};{primary}"), "colocation (g -> disks)"),
        (format!("{group};{primary} maintenance=true"), ""),
        (format!("{group};{primary};order o Mandatory: disks:promote g:start"), ""),
        (format!("{group};rsc_ticket t site: g"), "rsc_ticket + maintenance=true|is-managed=false (db, fs)"),
        (format!("{group};rsc_ticket t site: g loss-policy=fence"), ""),
        (format!("{DB};rsc_ticket t site: db"), ""),
        (group.replace(DB, &format!("{DB} meta maintenance=false")), "maintenance=false|is-managed=true (db)"),
        ("property startup-fencing=false".to_owned(), "startup-fencing=false"),
        (format!("{DB} op stop interval=0 on-fail=ignore"), "op stop on-fail=ignore (db)"),
        (format!("{DB};op_defaults on-fail=ignore"), ""),
        (format!("{DB};xml {FOR_STOPS}"), "op stop on-fail=ignore (db)"),
        (format!("{DB} op monitor interval=10s on-fail=ignore"), ""),
        ("property enable-startup-probes=false".to_owned(), "enable-startup-probes=false"),
    ] {
        let choices = Risks::of(&cib(&format!("{POWER};{lines}")), &Options::at(0)).choices;
        assert_eq!(Vec::from_iter(choices.iter().map(|it| it.settings.as_str())).join("; "), expected, "{lines}");
        seen.extend(choices.iter().map(|it| it.choice.key));
    }
    let unseen: Vec<&str> = CHOICES.iter().map(|choice| choice.key).filter(|key| !seen.contains(key)).collect();
    assert_eq!(unseen, ["unsafe-votes", "other-quorum", "beside-pacemaker"]);
}

#[test]
fn unsafe_votes_are_found_in_the_file_of_any_machine() {
    for address in ["192.0.2.N", "2001:db8::N", "hostN.example"] {
        let found = |nodes: u32, quorum: &str| {
            let node = |n: u32| format!("node {{\nnodeid: N\nring0_addr: {address}\n}}\n").replace('N', &n.to_string());
            let list: String = (1..=nodes).map(node).collect();
            let text = format!(
                "totem {{\nversion: 2\ncluster_name: web\n}}\nquorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n\
                 nodelist {{\n{list}}}\n"
            );
            let mut risks = Risks::default();
            risks.add_votes(&text);
            risks.lines().reduce(|all, line| all + &line)
        };
        assert_eq!((found(2, "two_node: 1"), found(3, "")), (None, None), "{address}");
        let arbiter = |net: &str| format!("device {{\nmodel: net\nvotes: 1\nnet {{\nhost: q\n{net}\n}}\n}}");
        assert_eq!(found(2, &arbiter("")), None, "{address}");
        for (nodes, quorum, text) in [
            (3, "two_node: 1", "quorum.two_node (corosync.conf): the cluster has more than two nodes"),
            (4, "expected_votes: 3", "quorum.expected_votes (corosync.conf): "),
            (3, &(arbiter("") + "\nexpected_votes: 3"), "quorum.expected_votes (corosync.conf): "),
            (2, &arbiter("algorithm: lms"), "quorum.device.net.algorithm (corosync.conf): "),
            (5, "last_man_standing: 1", "quorum.last_man_standing (corosync.conf): "),
        ] {
            assert!(found(nodes, quorum).unwrap().starts_with(text), "{address}: {quorum}");
        }
    }
}

#[test]
fn a_configuration_that_can_fence_all_nodes_raises_no_alarm() {
    let device = |more: &str| format!("primitive power stonith:fence_dummy {more}");
    let two = device("params pcmk_host_list=n1,n2");
    for lines in [
        POWER.to_owned(),
        device(""),
        device("params pcmk_host_map='N1:1 N2:2 N3:3'"),
        format!("{two} pcmk_host_check=status"),
        format!("{POWER};clone all power;location l all -inf: n1"),
        format!("{POWER};fencing_topology n3: missing power"),
        format!("{POWER};primitive vm ocf:pacemaker:Dummy meta remote-node=guest"),
        format!("{two};property stonith-enabled=false"),
        format!("{two};property stonith-watchdog-timeout=10s"),
        format!("{two};property stonith-watchdog-timeout=10s;fencing_topology n3: power watchdog"),
    ] {
        assert_eq!(unfenceable(&cib(&lines)), [""; 0], "{lines}");
    }
}

#[test]
fn a_node_that_cannot_be_fenced_is_named_with_the_reason() {
    let two = "primitive others stonith:fence_dummy params pcmk_host_list=n1,n2";
    let own = format!("{two};primitive own stonith:fence_dummy params pcmk_host_list=n3");
    let (unlisted, levels) = ("no fence device has it in pcmk_host_list", "none of its fencing levels can succeed:");
    let banned = format!("{own};location a own -inf: n1;location b own -inf: n2");
    for (lines, reason) in [
        (two.to_owned(), unlisted.to_owned()),
        (format!("{two};primitive vm stonith:fence_virsh params plug=n1"), unlisted.to_owned()),
        (format!("{own} meta target-role=Stopped"), "own is disabled".to_owned()),
        (format!("{own};group g own meta target-role=Stopped"), "own is disabled".to_owned()),
        (banned.clone(), "only n3 itself may use own".to_owned()),
        (format!("{banned};location c own -inf: n3"), "no node may use own".to_owned()),
        (format!("{own};fencing_topology n3: own,gone"), format!("{levels} gone is not a fence device")),
        (format!("{own};fencing_topology pattern:3$ others"), format!("{levels} others does not have it")),
        (
            format!("{own};fencing_topology n1: others n2: others pattern:[n own"),
            "fencing level pattern '[n'".to_owned(),
        ),
        (format!("{own};fencing_topology attr:rack=b watchdog"), format!("{levels} watchdog fencing does not apply")),
    ] {
        let found = unfenceable(&cib(&lines));
        let expected = format!("n3 cannot be fenced: {reason}");
        assert!(found.len() == 1 && found[0].starts_with(&expected), "{lines}: {found:?}");
    }
    let remote = cib(&format!("{POWER};primitive far ocf:pacemaker:remote;property stonith-watchdog-timeout=10s"));
    assert_eq!(unfenceable(&remote), [format!("far cannot be fenced: {unlisted} or pcmk_host_map")]);
}

#[test]
fn faults_of_levels_devices_and_patterns_are_named() {
    let board = "primitive board stonith:fence_ipmilan params ip=a";
    for (lines, expected) in [
        (r"fencing_topology pattern:'^n\w+$' power,watchdog".to_owned(), ""),
        ("fencing_topology pattern:[n power".to_owned(), "the '[' at position 1 is not closed"),
        (r"fencing_topology pattern:'^n\d$' power".to_owned(), "matches no node"),
        ("fencing_topology n1: power,gone".to_owned(), "gone, which is not a fence device"),
        (format!("fencing_topology n1:{}", " power".repeat(10)), "index 10 is outside 1 to 9"),
        (board.to_owned(), "Name the node in pcmk_host_list"),
        (format!("{board} pcmk_host_list=n1"), ""),
        (format!("{board} pcmk_host_check=none"), ""),
        (format!("{board};fencing_topology attr:rack=b board"), ""),
        (format!("{board};fencing_topology board"), "Name the node in pcmk_host_list"),
        ("rsc_template t stonith:fence_ilo4;primitive b @t params ip=a".to_owned(), "Name the node in pcmk_host_list"),
        ("rsc_template t stonith:fence_ilo4 params pcmk_host_list=n1;primitive b @t params ip=a".to_owned(), ""),
        ("primitive b stonith:fence_apc params ip=a".to_owned(), ""),
        ("primitive b stonith:fence_apc params plug=3".to_owned(), "Name the node in pcmk_host_list"),
        ("primitive far ocf:pacemaker:remote;primitive b stonith:fence_virsh params plug=far".to_owned(), ""),
        ("primitive b stonith:fence_apc params pcmk_host_map='n1:1, 2'".to_owned(), "'2' in pcmk_host_map"),
        ("primitive b stonith:fence_apc params pcmk_host_map='n1:1 n1:2'".to_owned(), "has n1 twice"),
        ("primitive b stonith:fence_apc params pcmk_host_map='n1:1,2 N2:2'".to_owned(), "port 2 to both n1 and n2"),
        ("primitive b stonith:fence_apc params pcmk_host_map='n1:1 n1.example.com:1 n2:2'".to_owned(), ""),
        ("primitive b stonith:fence_apc params pcmk_host_list=*".to_owned(), "'*' in pcmk_host_list"),
        ("primitive b stonith:fence_apc params pcmk_delay_max=long".to_owned(), "not valid for pcmk_delay_max"),
        ("location l /!^db[/ -inf: n1".to_owned(), "rsc-pattern '!^db['"),
        (r"location l '/^db\d/' -inf: n1".to_owned(), ""),
    ] {
        let found = Risks::of(&cib(&format!("{POWER};{lines}")), &Options::at(0)).faults;
        assert_eq!(found.len(), usize::from(!expected.is_empty()), "{lines}: {found:?}");
        assert!(found.iter().all(|it| it.problem.contains(expected)), "{lines}: {found:?}");
    }
    let named = ambiguous_patterns(&cib(r"location a '/^db\d/' -inf: n1;location b '/^db\w/' -inf: n1"));
    assert!(named.len() == 1 && named[0].starts_with(r"a: rsc-pattern '^db\d': '\d'"), "{named:?}");
}

#[test]
fn a_new_level_for_an_unknown_node_is_refused_while_a_known_node_has_none() {
    let with = |levels: &str| cib(&format!("{POWER};fencing_topology {levels}"));
    let (none, misspelt) = (cib(POWER), with("n1: power m2: power n3: power"));
    let faults = Fault::added(&none, &misspelt);
    assert!(faults.len() == 1 && faults[0].problem.contains("m2, which is not a node, and no level names n2"));
    assert_eq!(Fault::added(&none, &with("n1: power N2: power n3: power n4: power")), []);
    assert_eq!(Fault::added(&misspelt, &with("m2: power")), []);
}

#[test]
fn a_level_that_cannot_be_read_blocks_only_the_nodes_that_it_may_be_for() {
    for (level, blocked) in [
        ("target='n3' index='first' devices='power'", "n3"),
        ("target='n3' index='2'", "n3"),
        ("target='n3' index=' 2 ' devices='power'", ""),
        ("target-attribute='rack' index='1' devices='power'", "n2 n3"),
        ("target-attribute='room' target-value='1' index='1'", "n1 n2"),
    ] {
        let room = "<instance_attributes id='a'><nvpair id='a1' name='room' value='1'/></instance_attributes>\
            <instance_attributes id='b'><nvpair id='b1' name='room' value='2'/></instance_attributes>";
        let cib = Document::parse(&format!(
            "<cib validate-with='none'><configuration><nodes><node id='1' uname='n1'>{room}</node>\
             <node id='2' uname='n2'><instance_attributes id-ref='a'/></node><node id='3' uname='n3'/></nodes>\
             <resources><primitive id='power' class='stonith' type='fence_apc'/></resources><fencing-topology>\
             <fencing-level id='odd' {level}/><fencing-level id='good' target-pattern='1' index='1' devices='power'/>\
             </fencing-topology></configuration><status/></cib>"
        ))
        .unwrap();
        let nodes = Risks::of(&cib, &Options::at(0)).unfenceable.into_iter().map(|it| it.node);
        assert_eq!(Vec::from_iter(nodes).join(" "), blocked, "{level}");
        assert_eq!(Fault::all(&cib).len(), usize::from(!blocked.is_empty()), "{level}");
    }
}

#[test]
#[ignore = "slow"]
fn the_coordinator_logs_when_a_node_can_no_longer_be_fenced() {
    let at = Duration::from_secs;
    let configuration = "primitive others stonith:fence_dummy params pcmk_host_list=n1,n2\n\
        primitive own stonith:fence_dummy params pcmk_host_list=n3 op monitor interval=10s\n\
        location not-itself own -inf: n3";
    let (resource, action) = ("own".into(), None);
    let fails = Event::Agent { resource, action, fault: AgentFault::Fails(1), node: None, times: None };
    let crm = |line: &str| Event::Crm(line.into());
    for (events, reason) in [
        (vec![Event::Stop("n1".into())], None),
        (vec![crm("resource stop own")], Some("own is disabled")),
        (
            vec![crm("resource ban own n2"), Event::Stop("n1".into())],
            Some("the other nodes that may use own are offline"),
        ),
        (vec![fails.clone()], Some("own has failed")),
        (vec![Event::Standby("n1".into()), fails], Some("own has failed")),
    ] {
        let builder = Simulation::builder(1).nodes(&["n1", "n2", "n3"]).configure(configuration);
        let builder = (60..).step_by(10).zip(events).fold(builder, |builder, (s, event)| builder.at(at(s), event));
        let mut simulation = builder.build().unwrap();
        simulation.run_until(at(130));
        let shown = unfenceable(simulation.node("n2").unwrap().cib());
        let logged: Vec<_> =
            simulation.timeline().iter().filter(|line| line.text.contains("cannot be fenced")).collect();
        let Some(reason) = reason else {
            assert!(shown.is_empty() && logged.is_empty(), "{shown:?} {logged:?}");
            continue;
        };
        assert!(shown.len() == 1 && shown[0].starts_with(&format!("n3 cannot be fenced: {reason}")), "{shown:?}");
        assert!(
            !logged.is_empty() && logged.iter().all(|it| it.time >= at(60) && it.text.contains(&shown[0])),
            "{logged:?}"
        );
    }
}

#[test]
fn the_tools_warn_and_succeed() {
    let lines = "primitive power stonith:fence_dummy params pcmk_host_list=n1,n2\nproperty enable-startup-probes=false";
    let mut simulation = Simulation::builder(1).nodes(&["n1", "n2", "n3"]).configure(lines).build().unwrap();
    simulation.run_until(Duration::from_secs(60));
    let home = tempfile::tempdir().unwrap();
    for (line, names_node, names_choice) in [
        ("crm -o core.check_frequency=never configure verify", true, true),
        ("crm_verify -L -V", true, true),
        ("crm_verify -L", false, false),
        ("crm status", true, true),
        ("crm_mon -1", true, true),
        ("crm_mon -1 --node=n1", false, true),
        ("crm_mon --output-as=xml", false, false),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
        command.args(line.split(' ')).env_clear().env("HOME", home.path());
        let output = harness_shell::internal::simulated::run(&mut simulation, "n1", &mut command).unwrap();
        let printed = String::from_utf8_lossy(&[&output.stdout[..], &output.stderr[..]].concat()).into_owned();
        assert!(output.status.success(), "{line}: {printed}");
        let named = ["n3 cannot be fenced: ", "enable-startup-probes=false: "].map(|text| printed.contains(text));
        assert_eq!(named, [names_node, names_choice], "{line}: {printed}");
    }
}

#[test]
fn a_renamed_device_stays_in_its_fencing_levels() {
    let mut cib = cib(&format!("{POWER};primitive second stonith:fence_dummy;fencing_topology n3: power,second"));
    let mut copy = cib_core::crmsh::Configuration::new(&cib);
    assert!(copy.rename("second", "other"));
    copy.commit(&mut cib);
    assert_eq!(cib.select_or_empty("//fencing-level[@devices='power,other']").len(), 1);
}
