//! Results that reach a cluster late, twice or between other events.

use crate::operator::{AGENT, NOW, database, plan, ready, restored, run, settled, start, with};
use policy_core::{Cluster, NodeState, Role, Step, StepResult};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::BTreeSet;

fn web() -> Cluster {
    with(&["web"]).prefers("web", "m1", 10).prefers("web", "m2", 5)
}

fn stop() -> Step {
    Step::Stop { service: "web".into(), on: "m1".into() }
}

#[test]
fn a_repeated_result_changes_nothing() {
    let restarted = settled(settled(web()).param("web", "port", 1));
    let probe = Step::Probe { service: "web".into(), on: "m1".into() };
    for step in [probe, stop(), start("web", "m2"), Step::Fence { node: "m1".into() }] {
        let mut cluster = restarted.clone();
        cluster.ended(&step, StepResult::Ok, NOW);
        cluster = cluster.standby("m1");
        cluster.ended(&step, StepResult::Ok, NOW);
        assert_eq!(run(&mut cluster), ["stop web on m1", "start web on m2"], "{step}");
    }
}

#[test]
fn a_result_from_before_a_fencing_does_not_count() {
    let mut cluster = settled(web()).param("web", "port", 1);
    cluster.begun(&stop(), NOW);
    let back = settled(settled(cluster.lost("m1").fenced("m1")).online("m1")).standby("m1");
    for is_under_way in [false, true] {
        let mut cluster = restored(&back);
        if is_under_way {
            cluster.begun(&stop(), NOW);
        }
        cluster.ended(&stop(), StepResult::Ok, NOW);
        assert_eq!(run(&mut cluster), ["stop web on m1", "start web on m2"]);
    }
}

#[test]
fn a_late_check_is_no_proof_of_a_stop() {
    let first = settled(web());
    let monitor = plan(&first).monitors().next().unwrap().clone();
    let mut cluster = settled(first.param("web", "port", 1));
    cluster.ended(&monitor, StepResult::Found(Role::Stopped), NOW);
    assert_eq!(ready(&cluster.standby("m1")), ["stop web on m1"]);
}

/// The nodes on which `job` may be active, and those on which `db` may be promoted.
#[derive(Debug, Default)]
struct Holders([BTreeSet<String>; 2]);

impl Holders {
    fn begin(&mut self, step: &Step) {
        let holders = match step {
            Step::Start { service, .. } if service == "job" => &mut self.0[0],
            Step::Promote { .. } => &mut self.0[1],
            _ => return,
        };
        holders.extend(step.node().map(str::to_owned));
        assert_eq!(holders.len(), 1, "{step}");
    }

    fn succeed(&mut self, step: &Step) {
        let node = step.node().unwrap();
        match step {
            Step::Stop { service, .. } | Step::Demote { service, .. } if service != "power" => {
                _ = self.0[usize::from(service == "db")].remove(node)
            }
            Step::Fence { .. } => self.switch_off(node),
            _ => {}
        }
    }

    fn result(&self, step: &Step) -> StepResult {
        match step {
            Step::Probe { service, on } if service == "job" && self.0[0].contains(on) => {
                StepResult::Found(Role::Running)
            }
            Step::Probe { service, on } if service == "db" && self.0[1].contains(on) => {
                StepResult::Found(Role::Promoted)
            }
            _ => StepResult::Ok,
        }
    }

    fn switch_off(&mut self, node: &str) {
        self.0.iter_mut().for_each(|holders| _ = holders.remove(node));
    }
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(16))]

    #[test]
    #[ignore = "slow"]
    fn nothing_runs_twice_whatever_happens_between_steps(device: bool, events in vec((0..36u8, 0..60usize), 80)) {
        let mut cluster = database().service("job", AGENT).order_after_promotion("db", "job");
        cluster = cluster.meta("dbs", "notify", true);
        cluster = cluster.option("start-failure-is-fatal", false).meta("job", "failure-timeout", "20s");
        cluster = if device { cluster.fence_device("power", "fence_demo") } else { cluster };
        let (mut holders, mut earlier) = (Holders::default(), Vec::new());
        for (now, (kind, pick)) in (NOW..).zip(events) {
            let plan = cluster.plan(now).unwrap();
            for step in plan.ready().skip(usize::from(pick.is_multiple_of(7))) {
                holders.begin(step);
                cluster.begun(step, now);
                earlier.push(step.clone());
            }
            let (nodes, mut steps) = (cluster.nodes().unwrap(), Vec::from_iter(plan.under_way().cloned()));
            let lost = || nodes.iter().filter(|it| it.state == NodeState::Lost);
            let is_lost = |name: Option<&str>| lost().any(|it| Some(&*it.name) == name);
            steps.retain(|step| matches!(step, Step::Fence { .. }) || !is_lost(step.node()));
            let node = &nodes[pick % 3];
            cluster = match (kind, node.state) {
                (0, _) => cluster.lost(&node.name),
                (1, _) => cluster.standby(&node.name),
                (2..=4, NodeState::Lost) => {
                    holders.switch_off(&node.name);
                    cluster.fenced(&node.name)
                }
                (2..=5, _) => cluster.online(&node.name),
                (6, _) => cluster.param("job", "version", pick),
                (7, _) => cluster.prefers("job", &node.name, 200 + now as i32 % 1000),
                (8, _) => cluster.prefers_promoted("db", &node.name, 200 + now as i32 % 1000),
                (9, _) => restored(&cluster),
                (30.., _) => {
                    // Only an equal step that is under way cannot be told from an earlier one.
                    let current = cluster.plan(now).unwrap();
                    let old = earlier.iter().filter(|&step| current.under_way().all(|it| it != step));
                    for step in old.skip(pick % 5).step_by(5) {
                        let is_check = matches!(step, Step::Probe { .. } | Step::Monitor { .. });
                        let result = if is_check { StepResult::Found(Role::Stopped) } else { StepResult::Ok };
                        cluster.ended(step, result, now);
                    }
                    cluster
                }
                _ => {
                    let fails = kind <= 11;
                    let monitors = plan.monitors().filter(|_| kind == 10).cloned();
                    for step in steps.into_iter().chain(monitors).skip(pick % 2).take(if fails { 1 } else { 9 }) {
                        (!fails).then(|| holders.succeed(&step));
                        cluster.ended(&step, if fails { StepResult::Failed } else { holders.result(&step) }, now);
                    }
                    cluster
                }
            };
        }
    }
}
