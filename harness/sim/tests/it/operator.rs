//! A program that carries out the plans of `policy_core::Cluster` gets the same results as a simulated cluster.

use agents::model::Role as Found;
use harness_sim::scenario::Script;
use policy_core::scheduler::model::base_name;
use policy_core::{Cluster, Role, Step, StepResult};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const JOBS: [&str; 3] = ["a", "b", "c"];
/// The seconds in which a cluster comes to rest after an event.
const PAUSE: u64 = 40;

/// The kind of a constraint or an event, a job, and a node.
type Choice = (u8, usize, usize);
/// The role of each service on each node where it runs.
type Roles = BTreeMap<(String, String), Role>;

/// No two nodes are equally good for a service, so that its place does not depend on timing.
fn wishes(cluster: Cluster, constraints: &[Choice]) -> Cluster {
    let mut cluster = cluster.fence_device("power", "fence_dummy").param("power", "pcmk_host_list", NODES.join(" "));
    cluster = cluster.option("fencing-action", "off").service("db", "ocf:pacemaker:Stateful").promotable("dbs", "db");
    for (at, job) in JOBS.into_iter().enumerate() {
        cluster = cluster.service(job, "ocf:pacemaker:Dummy").migration_threshold(job, 2);
        let scores = [1, 2, 4].map(|rank| rank * 8_i32.pow(at as u32));
        cluster = (0..3).fold(cluster, |it, node| it.prefers(job, NODES[(at + node) % 3], scores[node]));
        cluster = cluster.prefers_promoted("db", NODES[at], 10_000 << at);
    }
    constraints.iter().fold(cluster, |cluster, &(kind, job, _)| match (kind, JOBS[job], JOBS[..job].last()) {
        (0, job, Some(&first)) => cluster.order(first, job),
        (1, job, Some(&with)) => cluster.colocate(job, with),
        (2, job, _) => cluster.order_after_promotion("db", job),
        (_, job, _) => cluster.meta(job, "allow-migrate", true),
    })
}

struct Operator {
    cluster: Cluster,
    constraints: Vec<Choice>,
    roles: Roles,
    /// The jobs that cannot start on a node.
    broken: BTreeSet<(String, String)>,
    /// Decides which step ends next, and when the operator is restarted.
    dice: std::iter::Cycle<std::vec::IntoIter<usize>>,
    now: u64,
}

impl Operator {
    fn settle(&mut self) {
        for _ in 0..500 {
            self.now += 1;
            let plan = self.cluster.plan(self.now).unwrap();
            plan.ready().for_each(|step| self.cluster.begun(step, self.now));
            let throw = self.dice.next().unwrap();
            if throw.is_multiple_of(5) {
                let saved = serde_json::to_string(&self.cluster).unwrap();
                self.cluster = wishes(serde_json::from_str(&saved).unwrap(), &self.constraints);
            }
            let next = self.cluster.plan(self.now).unwrap();
            if let Some(step) = next.under_way().nth(throw % next.under_way().len().max(1)) {
                let result = self.carry_out(step);
                self.cluster.ended(step, result, self.now);
                continue;
            }
            next.monitors().for_each(|step| self.cluster.ended(step, self.roles.check(step), self.now));
            if self.cluster.plan(self.now).unwrap().ready().len() == 0 {
                return;
            }
        }
        panic!("the steps do not end");
    }

    fn carry_out(&mut self, step: &Step) -> StepResult {
        let place = (step.service().unwrap_or_default().to_owned(), step.node().unwrap().to_owned());
        let elsewhere =
            |role| self.roles.iter().any(|(other, it)| other.0 == place.0 && *other != place && *it == role);
        match step {
            Step::Probe { .. } => return self.roles.check(step),
            Step::Start { .. } if self.broken.contains(&place) => return StepResult::Failed,
            Step::Start { service, .. } => {
                assert!(!JOBS.contains(&&**service) || !elsewhere(Role::Running), "{step}, but {:?}", self.roles);
                self.roles.insert(place, Role::Running);
            }
            Step::Promote { .. } => {
                assert!(!elsewhere(Role::Promoted), "{step}, but {:?}", self.roles);
                self.roles.insert(place, Role::Promoted);
            }
            Step::Demote { .. } | Step::MigrateFrom { .. } => _ = self.roles.insert(place, Role::Running),
            Step::Stop { .. } | Step::MigrateTo { .. } => _ = self.roles.remove(&place),
            Step::Fence { node } => self.roles.retain(|(_, on), _| on != node),
            _ => {}
        }
        StepResult::Ok
    }

    fn declare(&mut self, call: impl FnOnce(Cluster) -> Cluster) {
        self.cluster = call(std::mem::take(&mut self.cluster));
    }
}

trait Check {
    fn check(&self, step: &Step) -> StepResult;
}

impl Check for Roles {
    fn check(&self, step: &Step) -> StepResult {
        let place = (step.service().unwrap().to_owned(), step.node().unwrap().to_owned());
        StepResult::Found(self.get(&place).copied().unwrap_or(Role::Stopped))
    }
}

fn without_device(roles: impl Iterator<Item = ((String, String), Role)>) -> Roles {
    roles.filter(|((service, _), _)| service != "power").collect()
}

fn compare(constraints: Vec<Choice>, events: &[Choice], dice: Vec<usize>) {
    let cluster = wishes(NODES.into_iter().fold(Cluster::new(), Cluster::online), &constraints);
    let mut scenario = format!("nodes {}\nconfigure {{\n{}}}\n", NODES.join(" "), wishes_as_text(&cluster));
    let (roles, broken) = Default::default();
    let mut operator = Operator { cluster, constraints, roles, broken, dice: dice.into_iter().cycle(), now: 1 };
    operator.settle();
    let (mut expected, mut away) = (vec![operator.roles.clone()], None);
    for (at, &(kind, job, node)) in (1..).zip(events) {
        let (job, node) = (JOBS[job], NODES[node]);
        let runs_on = operator.roles.keys().find(|(service, _)| service == job).cloned();
        let event = match (kind, away, runs_on) {
            (0 | 1, Some((node, back)), _) => {
                operator.declare(|it| it.online(node));
                away = None;
                format!("{back} {node}")
            }
            (0, ..) => {
                operator.declare(|it| it.standby(node));
                away = Some((node, "online"));
                format!("standby {node}")
            }
            (1, ..) => {
                operator.declare(|it| it.lost(node));
                away = Some((node, "boot"));
                format!("crash {node}")
            }
            (2 | 3, _, Some(place)) => {
                operator.roles.remove(&place);
                format!("kill {job} on {}", place.1)
            }
            _ => {
                operator.broken.insert((job.to_owned(), node.to_owned()));
                format!("agent {job} start fails with 1 on {node}")
            }
        };
        scenario += &format!("at {}s {event}\n", at * PAUSE + 1);
        operator.settle();
        expected.push(operator.roles.clone());
    }

    let (mut simulation, _) = Script::read(&scenario).unwrap().begin(1).unwrap();
    for (at, roles) in (1..).zip(expected) {
        simulation.run_until(Duration::from_secs(at * PAUSE));
        assert!(simulation.violations().is_empty(), "{:?}\n{scenario}", simulation.violations());
        let simulated = simulation.world().instances().map(|it| {
            let role = if it.role == Found::Promoted { Role::Promoted } else { Role::Running };
            ((base_name(it.resource).to_owned(), it.node.to_owned()), role)
        });
        assert_eq!(without_device(roles.into_iter()), without_device(simulated), "at {}s of\n{scenario}", at * PAUSE);
    }
}

/// The simulator adds the nodes itself.
fn wishes_as_text(cluster: &Cluster) -> String {
    cluster.to_crm().unwrap().lines().filter(|line| !line.starts_with("node ")).flat_map(|line| [line, "\n"]).collect()
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(12))]

    #[test]
    #[ignore = "slow"]
    fn an_operator_ends_where_a_cluster_does(
        constraints in vec((0..4u8, 0..3usize, 0..1usize), 0..4),
        events in vec((0..5u8, 0..3usize, 0..3usize), 2..7),
        dice in vec(0..30usize, 7),
    ) {
        compare(constraints, &events, dice);
    }
}
