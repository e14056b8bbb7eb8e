//! A reboot is requested while an administrator's `off` of the same node is under way [CT-9.6].

use super::cluster::{Agent, Cluster};
use agents::fencer::Request;
use core::time::Duration;
use testnet::{Driver, ms};

const CONTROLLER: &str = "pacemaker-controld.n2";

/// The device is on n2, and n1 owns the `off`.
fn reboot_during_off(client: &str, parameters: &[(&str, &str)]) -> Cluster {
    let mut c = Cluster::new(&["n1", "n2"]);
    c.device("n2", "a", "fence_dummy", Agent::Pass, parameters);
    c.run(Duration::from_secs(1));
    c.request("n1", Request::new("stonith_admin", "n3", "off", 20));
    c.run(ms(100));
    c.request("n2", Request::new(client, "n3", "reboot", 60));
    c
}

fn results(c: &mut Cluster) -> Vec<(&str, bool)> {
    c.run(Duration::from_secs(600));
    c.verdicts.iter().map(|verdict| (verdict.action.as_str(), verdict.result.is_ok())).collect()
}

#[test]
fn a_coordinator_leaves_the_node_off() {
    let mut c = reboot_during_off(CONTROLLER, &[]);
    assert_eq!(results(&mut c), [("off", true), ("reboot", true)]);
    assert_eq!(c.ran(), ["a off"]);
    assert!(c.fencers["n1"].history().iter().all(|record| record.action == "off"));
}

#[test]
fn an_administrator_gets_the_reboot() {
    let mut c = reboot_during_off("another", &[]);
    assert_eq!(results(&mut c), [("off", true), ("reboot", true)]);
    assert_eq!(c.ran(), ["a off", "a reboot"]);
}

#[test]
fn the_reboot_follows_an_off_that_fails() {
    let mut c = reboot_during_off(CONTROLLER, &[("pcmk_off_retries", "1")]);
    c.agents.insert("a".into(), Agent::Fail);
    c.run(ms(350));
    c.agents.insert("a".into(), Agent::Pass);
    assert_eq!(results(&mut c), [("off", false), ("reboot", true)]);
    assert_eq!(c.ran(), ["a off", "a reboot"]);
}

#[test]
fn the_reboot_follows_an_off_whose_owner_is_lost() {
    let mut c = reboot_during_off(CONTROLLER, &[]);
    c.die("n1");
    assert_eq!(results(&mut c), [("reboot", true)]);
    assert_eq!(c.ran(), ["a off", "a reboot"]);
}
