//! A faulty configuration never makes a fencer switch the wrong machine, or too little of the right one.

use super::cluster::{Agent, Cluster, START};
use agents::executor::{DeviceAction, DeviceCall};
use agents::fencer::{Level, LevelTarget, Source};
use agents::standard::{Exit, Parameters, RunId};
use core::time::Duration;
use testnet::Driver;

/// Parameters from `NAME=VALUE` words.
fn parameters(words: &str) -> Parameters {
    words.split_whitespace().filter_map(|word| word.split_once('=')).map(|(n, v)| (n.into(), v.into())).collect()
}

/// A cluster whose node n1 has the device `a`, which succeeds in everything.
fn with_device(agent: &str, words: &str) -> Cluster {
    let mut c = Cluster::new(&["n1", "n2"]);
    c.agents.insert("a".into(), Agent::Pass);
    c.fencers.get_mut("n1").unwrap().set_node_ids([(3, "n3".into())].into());
    c.fencers.get_mut("n1").unwrap().register_device(START, "a", agent, parameters(words), Source::Cib);
    c
}

fn set_levels(c: &mut Cluster, targets: &[LevelTarget], devices: &[&str]) {
    let devices: Vec<String> = devices.iter().map(|&id| id.into()).collect();
    let levels =
        Vec::from_iter(targets.iter().map(|it| Level { index: 1, target: it.clone(), devices: devices.clone() }));
    c.fencers.values_mut().for_each(|fencer| _ = fencer.set_topology(levels.clone()));
}

#[test]
fn a_device_is_used_only_if_it_acts_on_the_target() {
    for (agent, words, is_used) in [
        ("fence_board", "ip=a", false),
        ("fence_board", "ip=a pcmk_host_check=status", false),
        ("fence_board", "ip=a pcmk_host_check=status pcmk_host_list=n2", false),
        ("fence_board", "ip=a pcmk_host_list=n3", true),
        ("fence_board", "ip=a pcmk_host_check=none", true),
        ("fence_board", "pcmk_host_argument=ip", true),
        ("fence_board", "pcmk_delay_base=1s", true),
        ("fence_ipmilan", "ip=a", false),
        ("fence_ipmilan", "ip=a port_as_ip=1", false),
        ("fence_ipmilan", "port_as_ip=1", true),
        ("fence_ipmilan", "ip=a pcmk_host_map=n3:1", true),
        ("fence_ipmilan", "ip=a pcmk_host_list=n2,n3", false),
        ("fence_ipmilan", "ip=a pcmk_host_list=n3,n3.example.com", true),
        ("fence_status", "plug=1 pcmk_host_map=n2:1;n3:2", false),
        ("fence_status", "plug=1 pcmk_host_list=n2,n3", false),
        ("fence_status", "plug=n2 pcmk_host_list=n3", false),
        ("fence_status", "plug=1 pcmk_host_list=n3", true),
        ("fence_status", "ip=a", true),
        ("fence_status", "plug=dynamic", true),
        ("fence_status", "plug=7", false),
        ("fence_status", "port=n2", false),
        ("fence_status", "plug=n3", true),
        ("fence_kdump", "timeout=5", true),
        ("fence_kdump", "nodename=n2", false),
        ("fence_heuristics_ping", "ping_targets=a", true),
        ("fence_broken", "ip=a", false),
        ("fence_broken", "ip=a pcmk_host_list=n3", true),
        ("fence_status", "pcmk_host_list=variable-1", false),
        ("fence_status", "pcmk_host_list=variable-1,n3", true),
        ("fence_status", "pcmk_host_list='n2'", false),
        ("fence_status", "pcmk_host_map=n2-1", false),
        ("fence_status", "pcmk_host_map=n3:1;n3:2 pcmk_host_list=n3", false),
        ("fence_status", "pcmk_host_map=n2:1;n2:2;n3:3", true),
    ] {
        let mut c = with_device(agent, words);
        assert_eq!(c.fence("off", 20), is_used, "{agent} {words}");
        assert_eq!(c.ran().contains(&"a off".to_owned()), is_used, "{agent} {words}");
    }
}

#[test]
fn the_levels_of_a_single_node_assign_a_device_to_it() {
    let (name, pattern) = (|it: &str| LevelTarget::Name(it.into()), |it: &str| LevelTarget::Pattern(it.into()));
    for (targets, is_used) in [
        (vec![name("n3")], true),
        (vec![pattern("3$")], true),
        (vec![name("n2")], false),
        (vec![name("n2"), name("n3")], false),
        (vec![pattern("^n")], false),
    ] {
        let mut c = with_device("fence_board", "ip=a");
        set_levels(&mut c, &targets, &["a"]);
        assert_eq!(c.fence("off", 20), is_used, "{targets:?}");
    }
}

#[test]
fn the_start_of_a_device_without_a_target_fails_and_names_the_remedy() {
    for (agent, words, fails) in
        [("fence_board", "ip=a", true), ("fence_broken", "", true), ("fence_status", "ip=a", false)]
    {
        let mut c = with_device(agent, words);
        let (device, parameters) = ("a".into(), parameters(words).into());
        let action = DeviceAction::Start;
        let call = DeviceCall { run: RunId(1), device, agent: agent.into(), action, parameters, timeout_s: 20 };
        c.fencers.get_mut("n1").unwrap().handle_device_call(START, call);
        c.run(Duration::from_secs(60));
        let [Exit::Answered(answer)] = &c.answers[..] else { panic!("{:?}", c.answers) };
        let has_remedy = answer.reason.as_ref().is_some_and(|reason| reason.contains("pcmk_host_list"));
        assert_eq!((answer.rc.0 != 0, has_remedy), (fails, fails), "{agent}");
    }
}

#[test]
fn a_level_with_two_supplies_switches_both_or_none() {
    for (pattern, ran) in [(r"^n\w+$", &["a off", "b off"][..]), ("^n[0-9", &[]), (r"^(n)\1?3", &[])] {
        let mut c = with_device("fence_status", "pcmk_host_list=n3");
        c.device("n1", "b", "fence_status", Agent::Pass, &[]);
        set_levels(&mut c, &[LevelTarget::Pattern(pattern.into())], &["a", "b"]);
        assert_eq!(c.fence("off", 20), !ran.is_empty(), "{pattern}");
        assert_eq!(c.ran(), ran);
        assert_eq!(c.verdicts[0].result.reason.as_ref().is_some_and(|it| it.contains(pattern)), ran.is_empty());
    }
}
