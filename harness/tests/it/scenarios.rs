//! Every scenario succeeds, the same seed gives the same bytes, and random faults break nothing.
//!
//! These are samples: `.ci/run` sweeps more seeds of the same.

use harness::sim::scenario::Script;
use harness::sim::{Broken, Bug, Faults, GrayFailures, RunOptions};
use std::path::PathBuf;

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("scenarios")
}

fn read(name: &str) -> Script {
    let path = folder().join(name);
    let text = std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    Script::read(&text).unwrap_or_else(|e| panic!("{}:{e}", path.display()))
}

fn names() -> Vec<String> {
    let entries = std::fs::read_dir(folder()).expect("the folder of scenarios");
    let mut names: Vec<String> = entries
        .map(|e| e.expect("an entry").file_name().to_string_lossy().into_owned())
        .filter(|n| n.ends_with(".scenario"))
        .collect();
    names.sort();
    names
}

#[test]
#[ignore = "slow"]
fn all_expectations_hold() {
    check_expectations(1);
}

#[test]
fn the_expectations_of_a_sample_hold() {
    check_expectations(20);
}

/// Runs every `step`th scenario.
fn check_expectations(step: usize) {
    let names = names();
    assert!(names.len() >= 40, "{names:?}");
    for name in names.into_iter().step_by(step) {
        let outcome = read(&name).run(1, &RunOptions::default()).expect("a valid scenario");
        if let Some(Broken { time, line, what, .. }) = &outcome.broken {
            let last: Vec<String> = outcome.last_moments(30).iter().map(ToString::to_string).collect();
            panic!("{name}:{line}: {what} at {time:?}, seed 1\n{}", last.join("\n"));
        }
    }
}

#[test]
#[ignore = "slow"]
fn one_seed_gives_the_same_bytes() {
    let told = |seed| {
        let options = RunOptions { details: true, faults: Some(Faults::standard()), ..RunOptions::default() };
        let outcome = read("web-faults.scenario").run(seed, &options).expect("a valid scenario");
        let lines: Vec<String> = outcome.simulation.timeline().iter().map(ToString::to_string).collect();
        lines.join("\n") + &outcome.simulation.status_text()
    };
    assert_eq!(told(7), told(7));
    assert_ne!(told(7), told(8));
}

#[test]
#[ignore = "slow"]
fn loss_and_a_crash_break_nothing() {
    let options =
        RunOptions { faults: Some(Faults::loss_and_one_crash()), stable_at_end: true, ..RunOptions::default() };
    let scenario = read("web-crash.scenario");
    for seed in 0..3 {
        let outcome = scenario.run(seed, &options).expect("a valid scenario");
        assert!(outcome.is_ok(), "seed {seed}: {:?}", outcome.broken);
    }
}

/// One member has gray failures. The others keep their ring and their services, which the run checks.
#[test]
#[ignore = "slow"]
fn gray_failures_do_not_affect_healthy_members() {
    let script = read("ordinary-day.scenario");
    for seed in 0..2 {
        let with_faults = script.with_gray_failures(seed, &GrayFailures::for_one()).expect("a valid scenario");
        let outcome = with_faults.run(seed, &RunOptions::default()).expect("a valid scenario");
        assert!(outcome.is_ok(), "seed {seed}: {:?}", outcome.broken);
    }
}

/// All bugs but those that test the ownership record.
fn bugs_for_checkers() -> impl Iterator<Item = Bug> {
    let all = Bug::names().into_iter().filter_map(Bug::of_name);
    all.filter(|bug| !matches!(bug, Bug::FalsifyStatus | Bug::FalsifyStatusWithoutRecord))
}

/// Every checker works: each rule that is broken on purpose is found by the checker of its invariant.
#[test]
#[ignore = "slow"]
fn broken_rules_are_found() {
    for bug in bugs_for_checkers().filter(|bug| !Bug::ALL.contains(bug)) {
        let mut scenario = read("web-faults.scenario");
        scenario.bug = Some(bug);
        let options = RunOptions { faults: Some(Faults::standard()), stable_at_end: true, ..RunOptions::default() };
        // The search begins at a seed that is known to show it, and continues if that one does not.
        let known = match bug {
            Bug::AcknowledgeEarly => 8,
            Bug::RecoverUnfenced => 6,
            Bug::StartAnywhere => 36,
            _ => 0,
        };
        let found = (known..400).chain(0..known).find(|&seed| {
            let outcome = scenario.run(seed, &options).expect("a valid scenario");
            outcome.broken.is_some_and(|b| b.invariant == Some(bug.breaks()))
        });
        assert!(found.is_some(), "400 seeds without a finding: {bug:?}");
    }
}

/// The same for the other rules: a scenario that holds breaks exactly that rule with the bug.
#[test]
#[ignore = "slow"]
fn every_rule_has_a_bug_that_it_finds() {
    for &bug in Bug::ALL {
        let mut script = read(match bug {
            Bug::IgnoreOffers => "pacemaker-three.scenario",
            Bug::IgnoreUnfinished => "slow-start.scenario",
            _ => "limits.scenario",
        });
        script.bug = Some(bug);
        let script = Script::read(&script.write()).expect("it was written");
        let broken = script.run(1, &RunOptions::default()).expect("a valid scenario").broken;
        assert_eq!(broken.as_ref().and_then(|b| b.invariant), Some(bug.breaks()), "{bug:?}: {broken:?}");
    }
    let rules = Vec::from_iter(bugs_for_checkers().map(Bug::breaks));
    assert!((1..=13).all(|rule| rules.contains(&rule)), "{rules:?}");
}

/// Only the ownership record keeps a coordinator that plans from a falsified status from running services twice.
#[test]
#[ignore = "slow"]
fn a_falsified_status_doubles_nothing_unless_the_record_is_off() {
    let run = |bug, seed| {
        let mut script = Script::swarm(seed);
        script.bug = Some(bug);
        script.run(seed, &RunOptions::default()).expect("a valid scenario")
    };
    let doubled = |seed| run(Bug::FalsifyStatusWithoutRecord, seed).broken.is_some_and(|it| it.invariant == Some(3));
    let seeds: Vec<u64> = (0..20).filter(|&seed| doubled(seed)).take(3).collect();
    assert_eq!(seeds.len(), 3);
    let mut refusals = 0;
    for seed in seeds {
        let outcome = run(Bug::FalsifyStatus, seed);
        assert!(outcome.is_ok(), "{seed}: {:?}", outcome.broken);
        refusals += outcome.simulation.refusals().count();
    }
    assert!(refusals > 0);
}

#[test]
fn a_service_that_is_configured_later_or_promoted_twice_is_found() {
    let device = "primitive power stonith:fence_dummy params pcmk_host_list='n1 n2 n3'";
    let promotable = "primitive r ocf:pacemaker:Stateful\nms set r\nlocation here set role=Promoted 100: n1";
    for (service, finding) in [("primitive r Dummy\nlocation here r 100: n1", "r runs"), (promotable, "r is promoted")]
    {
        let text = format!(
            "nodes n1 n2 n3\nmutation recover-unfenced\nat 20s configure {{\n{device}\n{service}\n}}\n\
             at 40s die n1\nuntil 70s"
        );
        let outcome = Script::read(&text).unwrap().run(1, &RunOptions::default()).unwrap();
        let what = outcome.broken.expect("it runs twice").what;
        assert!(what.starts_with(&format!("safety invariant 3 is broken: {finding} on n1 and")), "{what}");
    }
}

#[test]
#[ignore = "slow"]
fn drawn_clusters_hold() {
    for seed in 0..6 {
        let outcome = Script::swarm(seed).run(seed, &RunOptions::default()).expect("a valid scenario");
        assert!(outcome.is_ok(), "metronome simulate --swarm --seed {seed}: {:?}", outcome.broken);
    }
}

/// A recorded run is a scenario: reading it again gives the same run, byte for byte.
#[test]
#[ignore = "slow"]
fn a_recorded_run_replays() {
    let options = RunOptions { faults: Some(Faults::standard()), stable_at_end: true, ..RunOptions::default() };
    for (name, seeds) in
        [("web-faults.scenario", 0..4), ("two-links-faults.scenario", 0..3), ("upgrade-faults.scenario", 0..2)]
    {
        let scenario = read(name);
        for seed in seeds {
            let first = scenario.run(seed, &options).expect("a valid scenario");
            let text = scenario.story(&first, &options, &first.extra).write();
            let recorded = Script::read(&text).unwrap_or_else(|e| panic!("{e} in\n{text}"));
            assert_eq!(recorded.scenario.seed, Some(seed));
            let again = recorded.run(seed, &RunOptions::default()).expect("a valid scenario");
            assert_eq!(first.simulation.timeline(), again.simulation.timeline());
            assert_eq!(first.simulation.steps, again.simulation.steps);
            assert_eq!(first.broken, again.broken);
        }
    }
}

#[test]
fn what_is_written_reads_the_same() {
    for name in names() {
        let text = read(&name).write();
        let again = Script::read(&text).unwrap_or_else(|e| panic!("{name}: {e} in\n{text}"));
        assert_eq!(again.write(), text, "{name}");
    }
}

#[test]
fn a_clone_is_notified_of_a_fenced_instance_beside_a_slow_dependent() {
    let mut script = read("slow-start.scenario");
    script.scenario.configuration = script.scenario.configuration.replace("interleave=true", "notify=true");
    let options =
        RunOptions { details: true, until: Some(std::time::Duration::from_secs(65)), ..RunOptions::default() };
    let outcome = script.run(1, &options).expect("a valid scenario");
    assert_eq!(outcome.broken, None);
    let timeline = outcome.simulation.timeline().iter();
    assert_eq!(timeline.filter(|line| line.text.contains("disk_post_notify_stop_0")).count(), 2);
}
