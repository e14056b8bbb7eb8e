mod checks;
mod recorded;

use super::*;
use crate::scenario::Script;
use crate::{RunOptions, Simulation};
use std::time::Duration;

const SOUND: &str = "primitive db ocf:heartbeat:pgsql op monitor interval=10s
primitive power stonith:fence_apc
rsc_defaults resource-stickiness=1000
";
const NODES: [&str; 3] = ["n1", "n2", "n3"];

fn corosync(nodes: u32, links: u8, quorum: &str) -> String {
    let node = |n| {
        let addresses: String = (0..links).map(|link| format!("ring{link}_addr: 192.0.{link}.{n}\n")).collect();
        format!("node {{\nname: n{n}\nnodeid: {}\n{addresses}}}\n", 100 + n)
    };
    let list: String = (1..=nodes).map(node).collect();
    format!("totem {{\nversion: 2\n}}\nquorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{list}}}\n")
}

fn run<'r>(report: &'r Report, failure: &str) -> &'r Run {
    report.runs.iter().find(|run| run.failure == failure).unwrap_or_else(|| panic!("no run '{failure}'"))
}

/// The wrong or the corrected cluster of a paragraph in `mistakes.txt`.
fn variant(base: &str, paragraph: &str, sign: char) -> Report {
    let lines = paragraph.lines().map(|line| line.strip_prefix(sign).unwrap_or(line));
    let (mut nodes, mut quorum, mut crm) = (3, Vec::new(), Vec::<&str>::new());
    for line in base.lines().chain(lines).filter(|line| line.starts_with(char::is_alphabetic)) {
        match line.split_once(' ') {
            Some(("nodes", count)) => nodes = count.parse().unwrap(),
            Some(("quorum", entry)) => quorum.push(entry),
            _ => match crm.iter_mut().find(|old| old.split(' ').take(2).eq(line.split(' ').take(2))) {
                Some(old) => *old = line,
                None => crm.push(line),
            },
        }
    }
    Rehearsal::new(&crm.join("\n")).corosync(&corosync(nodes, 1, &quorum.join("\n"))).run().expect(paragraph)
}

#[test]
#[ignore = "slow"]
fn a_run_from_the_checkpoint_equals_one_from_the_start() {
    let configuration = format!("{SOUND}primitive far ocf:pacemaker:remote op monitor interval=10s\n");
    let quorum = "device {\nmodel: net\nvotes: 1\nnet {\nhost: arbiter\n}\n}";
    let rehearsal = Rehearsal::new(&configuration).corosync(&corosync(2, 2, quorum)).random(1);
    let cluster = Cluster::new(&Input::read(&rehearsal).unwrap()).unwrap();
    for run in rehearsal.run().unwrap().runs {
        let full = Checkpoint::new(&cluster).unwrap().run(&run.faults);
        assert_eq!(format!("{run:?}"), format!("{full:?}"));
    }
}

#[test]
#[ignore = "slow"]
fn classic_mistakes_are_found_and_their_corrections_pass() {
    let paragraphs: Vec<&str> = include_str!("mistakes.txt").split("\n\n").collect();
    assert!(paragraphs.len() > 20);
    for paragraph in &paragraphs[1..] {
        let [wrong, corrected] = ['-', '+'].map(|sign| variant(paragraphs[0], paragraph, sign));
        for part in paragraph.lines().filter_map(|line| line.strip_prefix('?')) {
            assert!(wrong.to_string().contains(part), "{part}\n{wrong}");
            assert!(!corrected.to_string().contains(part), "{part}\n{corrected}");
        }
        assert_eq!(wrong.is_ok(), paragraph.starts_with("# Note"), "{paragraph}\n{wrong}");
        assert_eq!(
            wrong.findings.iter().any(|it| it.fix.is_some()),
            paragraph.contains("?fix"),
            "{paragraph}\n{wrong}"
        );
        assert!(corrected.is_ok(), "{paragraph}\n{corrected}");
    }
}

#[test]
#[ignore = "slow"]
fn a_run_goes_on_after_the_coordinator_has_had_itself_switched_off() {
    for node in NODES {
        let text = format!("{SOUND}property stonith-action=off\nlocation home db 100: {node}");
        let report = Rehearsal::new(&text).corosync(&corosync(3, 1, "")).run().unwrap();
        assert_eq!(Vec::from_iter(&run(&report, "db fails to stop").fenced), [node]);
        assert!(report.is_ok(), "{report}");
    }
}

/// The CIB of a cluster in which `db` runs on n3, takes 15 s to start, and has once failed to start on n1.
fn used_cib() -> String {
    let text = format!(
        "nodes n1 n2 n3\nagents ideal\nduration db start 15s\nconfigure {{\n{SOUND}location away db -inf: n2\n}}\n\
         at 0s agent db start fails with 1 on n1\nat 70s crm configure delete away\n"
    );
    let mut simulation: Simulation = Script::read(&text).unwrap().begin(1).unwrap().0;
    simulation.run_until(Duration::from_secs(80));
    simulation.node("n1").unwrap().cib().write()
}

#[test]
#[ignore = "slow"]
fn places_durations_and_fail_counts_come_from_the_status() {
    let report = Rehearsal::new(&used_cib()).run().unwrap();
    assert_eq!(report.runs[0].services["db"].nodes, ["n3"]);
    let standby = &run(&report, "n3 goes to standby").services["db"];
    assert_eq!((&standby.nodes[..], standby.outage.as_secs()), (&["n2".to_owned()][..], 15));
    assert!(run(&report, "n3 loses power").fenced.iter().eq(["n3"]));
}

#[test]
#[ignore = "slow"]
fn a_saved_scenario_repeats_its_run() {
    let report = Rehearsal::new(&used_cib()).random(1).sample(10).run().unwrap();
    for run in &report.runs {
        let saved = Script::read(&report.scenario(run).write()).unwrap();
        let outcome = saved.run(saved.scenario.seed.unwrap(), &RunOptions::default()).unwrap();
        let lines = outcome.simulation.timeline().iter();
        assert!(
            lines.filter(|line| (run.timeline[0].time..=run.end).contains(&line.time)).eq(&run.timeline),
            "{}",
            run.failure
        );
    }
}

#[test]
#[ignore = "slow"]
fn links_and_the_arbiter_fail_alone_and_in_pairs() {
    let arbiter = "device {\nmodel: net\nvotes: 1\nnet {\nhost: q\nalgorithm: ffsplit\ntie_breaker: 102\n}\n}";
    let report =
        Rehearsal::new(SOUND).corosync(&corosync(2, 2, arbiter)).ignore("db crashes").pairs(true).run().unwrap();
    assert!(report.runs.iter().all(|run| run.failure.contains(", then") || !run.needs_attention()), "{report}");
    assert!(report.runs.iter().all(|run| !run.failure.contains("db crashes")));
    assert!(run(&report, "link 1 fails").fenced.is_empty());
    assert!(run(&report, "link 0 fails, then link 1 fails").fenced.iter().eq(["n1"]));
    assert!(run(&report, "the arbiter fails, then n2 loses power").needs_attention());
    assert!(run(&report, "the fence device power fails, then n1 hangs").needs_attention());
}

#[test]
#[ignore = "slow"]
fn remote_hosts_guests_and_bundles_survive() {
    let more = "primitive r1 ocf:pacemaker:remote params server=192.0.2.9 op monitor interval=20s
primitive vm ocf:heartbeat:VirtualDomain meta remote-node=g1 op monitor interval=10s
primitive cache ocf:heartbeat:redis op monitor interval=10s op monitor interval=9s role=Promoted
bundle caches podman image=i replicas=2 promoted-max=1 network control-port=3124 primitive cache
location members { vm caches } rule -inf: #kind ne cluster
location home db 10: r1";
    let report = Rehearsal::new(&format!("{SOUND}{more}")).nodes(&NODES).run().unwrap();
    assert!(report.runs[0].services.keys().eq(["cache", "caches", "db", "vm"]));
    assert!(report.findings.iter().all(|finding| finding.problem >= Problem::Interrupted), "{report}");
    assert!(run(&report, "r1 hangs").fenced.contains("r1"));
    assert_ne!(run(&report, "r1 goes to standby").services["db"].nodes, ["r1"]);
}

#[test]
fn no_output_has_a_secret_whatever_it_is_called() {
    let text = "node n1 attributes key=hunter2
# hunter2
primitive db ocf:heartbeat:pgsql description=hunter2 params url=db://u:hunter2@h value=hunter2 meta pw=hunter2
primitive power stonith:fence_apc params passwd=hunter2 op monitor interval=60s x=hunter2
bundle b podman image=i options=\"-e P=hunter2\"
alert mail \"/bin/mail\" to hunter2
property own: token=hunter2";
    let report = Rehearsal::new(text).sample(3).run().unwrap();
    let scenario = report.scenario(&report.runs[1]).write();
    assert!(scenario.contains("passwd"));
    for output in [scenario, report.page(), format!("{report} {report:?}"), serde_json::to_string(&report).unwrap()] {
        assert!(!output.contains("hunter2"), "{output}");
    }
}

#[test]
fn what_cannot_be_rehearsed_is_refused_with_the_cause() {
    let three = || Rehearsal::new(SOUND).nodes(&NODES);
    for (rehearsal, cause) in [
        (Rehearsal::new(SOUND), "names no cluster nodes"),
        (Rehearsal::new("<cib><configuration>"), "configuration: "),
        (Rehearsal::new(r#"<cib validate-with="pacemaker-3.9"><stray/></cib>"#), "line 1: "),
        (Rehearsal::new(&format!("{SOUND}node a\nnode b")).corosync(&corosync(2, 1, "")), "none of the nodes"),
        (Rehearsal::new("\n# nothing\n").nodes(&NODES), "is empty"),
        (
            Rehearsal::new("<configuration><crm_config/><nodes/><resources/><constraints/></configuration>"),
            "no resources",
        ),
        (Rehearsal::new(&"<a>".repeat(300)), "has more than 256"),
        (Rehearsal::new("<resources/>"), "not a whole configuration"),
        (Rehearsal::new("Cluster Name: shop\nResources:\n"), "pcs cluster cib"),
        (Rehearsal::new(r#"{"nvpairs": [{"name": "passwd", "value": "hunter2"}]}"#), "pcs cluster cib"),
        (Rehearsal::new("node n1\nprimitive a Dummy params pw=hunter2 op"), "line 2"),
        (Rehearsal::new("primitive a Dummy params passwd= hunter2!"), "stray space"),
        (Rehearsal::new("hunter2 op"), "line 1"),
        (Rehearsal::new(r#"<cib><nvpair value="&hunter2;"/></cib>"#), "line 1"),
        (three().corosync("totem {"), "corosync.conf: "),
        (three().nodes(&["<b>"]), "not a host name"),
        (three().ignore("bd"), "is called 'bd'"),
        (three().corosync(&corosync(65, 1, "")), "64 cluster nodes"),
        (three().random(30_000), "needs 30020 runs"),
    ] {
        let error = rehearsal.run().expect_err(cause).to_string();
        assert!(error.contains(cause) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
#[ignore = "slow"]
fn every_form_of_a_configuration_gives_the_same_report() {
    let report = |text: &str| Rehearsal::new(text).nodes(&NODES).sample(2).run().unwrap().to_string();
    let cib = crate::Builder::cib(SOUND).unwrap().write();
    let section = &cib[cib.find("<configuration").unwrap()..cib.find("<status").unwrap()];
    let masked = SOUND.replace("fence_apc", "fence_apc \\\n\tparams passwd=\"******\"");
    for text in [section, &masked, &masked.replace('\n', "\r"), &masked.replace('\n', "\r\n")] {
        assert_eq!(report(text), report(SOUND), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn a_delay_is_not_for_a_name_that_another_one_begins_with() {
    let conf = corosync(2, 1, "two_node: 1").replace("n1", "db").replace("n2", "db2");
    let report = Rehearsal::new(SOUND).corosync(&conf).run().unwrap().to_string();
    assert!(report.contains("pcmk_delay_base=db2:10s"), "{report}");
}

#[test]
fn two_files_have_the_same_ring_unless_a_run_could_tell_them_apart() {
    let conf = corosync(2, 1, "two_node: 1");
    assert!(is_same_ring(&conf, &format!("# of n2\n{conf}logging {{\ndebug: on\n}}\n")));
    for other in [corosync(2, 1, ""), corosync(3, 1, "two_node: 1"), corosync(2, 2, "two_node: 1")] {
        assert!(!is_same_ring(&conf, &other), "{other}");
    }
}

#[test]
#[ignore = "slow"]
fn a_node_that_is_cut_off_does_not_serve() {
    let text = format!("{SOUND}property no-quorum-policy=freeze\nlocation home db 1: n1");
    let report = Rehearsal::new(&text.replace("fence_apc", "external/ssh")).nodes(&NODES).run().unwrap();
    assert!(!run(&report, "n1 is cut off").services["db"].is_up(), "{report}");
}

#[test]
#[ignore = "slow"]
fn what_a_configuration_asks_for_is_a_note() {
    let more = "primitive spare ocf:heartbeat:nginx op monitor interval=10s meta resource-stickiness=1
primitive starter ocf:suse:SAPStartSrv
location not-n3 { db spare } -inf: n3
colocation apart -5000: spare db
order db-first Mandatory: db starter";
    let report = Rehearsal::new(&format!("{SOUND}{more}")).nodes(&NODES).run().unwrap();
    let text = report.to_string();
    assert!(report.is_ok() && text.contains("constraint apart") && text.contains("constraint db-first"), "{text}");
    assert!(text.contains("agents need no monitor: starter"), "{text}");
}

#[test]
fn the_text_names_its_cluster_and_fits_a_width() {
    let text = format!("{SOUND}property cluster-name=shop dc-version=2.1.5-a3f44794f94 stonith-enabled=false");
    let report = Rehearsal::new(&text).nodes(&NODES).sample(6).run().unwrap();
    let text = report.to_string();
    assert!(text.contains("Cluster shop, on n1, n2 and n3.") && text.contains("Pacemaker 2.1.5 decides"), "{text}");
    assert!(!report.is_ok() && !text.contains("fix:"), "a sample confirms no fix: {text}");
    let narrow = format!("{report:50}");
    assert!(narrow.lines().all(|line| line.len() <= 50), "{narrow}");
    assert!(narrow.split_whitespace().eq(text.split_whitespace()));
}
