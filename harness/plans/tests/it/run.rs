//! Plans, checks and executes until a cluster comes to rest.

use crate::cluster::Cluster;
use crate::oracle;
use harness_plans::{Scope, check};
use policy_core::scheduler::graph::{Action, CompactGraph, ElementKind};
use policy_core::scheduler::model::{Model, ResourceFlags, Role, base_name};
use policy_core::{PlanContext, plan_transition};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

pub(crate) const MAX_PLANS: usize = 16;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Planner {
    Pacemaker,
    Metronome,
}

/// The decisions, the graph, and why actions are blocked.
pub(crate) type Plan = (Model, CompactGraph, Vec<String>);

impl Planner {
    pub(crate) fn plan(self, cluster: &Cluster) -> Plan {
        if self == Planner::Pacemaker {
            let mut model = cluster.model();
            let graph = model.decide_compact();
            return (model, graph, Vec::new());
        }
        let plan = plan_transition(&cluster.cib, &PlanContext::default(), &cluster.options()).unwrap();
        (plan.model, plan.graph, plan.blocked)
    }
}

#[derive(Clone)]
pub(crate) struct Run {
    cluster: Cluster,
    planner: Planner,
    /// Pacemaker's plans miss probes as soon as a cluster starts, which would hide the fault that a case is about.
    pub(crate) ignores_probes: bool,
    /// The actions since the last line of events, such as `start db n1`.
    actions: Vec<String>,
    /// Why actions of the last plan are blocked.
    blocked: Vec<String>,
}

pub(crate) fn describe(action: &Action) -> String {
    let id = action.primitive.as_ref().map_or("node", |it| &it.id);
    let is_probe = action.element.operation == "monitor" && action.interval_ms() == 0;
    let operation = if is_probe { "probe" } else { &action.element.operation };
    format!("{operation} {id} {}", action.element.node.as_ref().map_or("", |it| &it.name))
}

pub(crate) fn is_real(action: &Action) -> bool {
    action.element.kind != ElementKind::Pseudo || action.element.operation == "stonith"
}

/// Like Pacemaker's, a plan repeats the cancellation of a failed monitor that is not started again.
pub(crate) fn changes_nothing(action: &Action) -> bool {
    matches!(action.element.operation.as_str(), "cancel" | "notify")
}

/// One of the orders that a graph allows.
fn random_order(graph: &CompactGraph, seed: i64) -> Vec<&Action> {
    let mut random = ChaCha8Rng::seed_from_u64(seed.cast_unsigned());
    let (mut waiting, mut ready) = (Vec::from_iter(&graph.steps), Vec::new());
    let (mut done, mut order) = (BTreeSet::new(), Vec::new());
    loop {
        ready.extend(waiting.extract_if(.., |step| step.inputs.iter().all(|input| done.contains(input))));
        if ready.is_empty() {
            return order;
        }
        // The coordinator completes pseudo-actions at once.
        let pseudo = ready.iter().position(|step| step.action.element.kind == ElementKind::Pseudo);
        let action = &ready.swap_remove(pseudo.unwrap_or_else(|| random.random_range(0..ready.len()))).action;
        done.insert(action.element.id);
        order.extend(is_real(action).then_some(action));
    }
}

impl Run {
    pub(crate) fn new(configuration: &str, planner: Planner) -> Run {
        Run {
            cluster: Cluster::new(configuration),
            planner,
            ignores_probes: false,
            actions: Vec::new(),
            blocked: Vec::new(),
        }
    }

    /// Applies a line of events, which are separated by commas, and comes to rest. Or checks an expectation.
    pub(crate) fn line(&mut self, line: &str) -> Result<(), String> {
        if testkit::wants_trace() {
            println!("> {line}");
        }
        if let Some(expectation) = line.strip_prefix("expect ") {
            return self
                .holds(expectation)
                .then_some(())
                .ok_or(format!("expect: {expectation}, in {:?}", self.actions));
        }
        self.actions.clear();
        if let Some(events) = line.strip_prefix("compare ") {
            let (outcome, verdict) = oracle::compare(&self.cluster, events);
            (self.cluster, self.actions, self.blocked) = (outcome.cluster, outcome.actions, outcome.blocked);
            return verdict.map(drop);
        }
        for event in line.split(", ").filter(|&event| event != "start") {
            match event.strip_prefix("run ") {
                Some(count) => _ = self.transition(count.parse().unwrap())?,
                None => self.cluster.apply(event),
            }
        }
        for _ in 0..MAX_PLANS {
            if self.transition(usize::MAX)? {
                return Ok(());
            }
        }
        Err(format!("rest: plan {MAX_PLANS} still has {}", self.actions.last().unwrap()))
    }

    fn holds(&self, expectation: &str) -> bool {
        let m = self.cluster.model();
        match expectation.split_once(' ').unwrap() {
            ("no", action) => !self.actions.iter().any(|it| it.starts_with(action)),
            ("blocked", text) => self.blocked.iter().any(|it| it.contains(text)),
            (role @ ("started" | "promoted"), rest) => {
                let mut words = rest.split(' ');
                let name = words.next().unwrap();
                let is_it = |&r| base_name(m.id(r)) == name && (role == "started" || m[r].role == Role::Promoted);
                m.nodes_in_order().filter(|&it| m[it].active.iter().any(is_it)).map(|it| m.node_name(it)).eq(words)
            }
            _ => {
                let mut actions = self.actions.iter();
                expectation.split(", ").all(|wanted| actions.any(|it| it == wanted))
            }
        }
    }

    /// Makes a plan, and executes it up to a failure or this many actions. Returns whether the cluster is at rest.
    fn transition(&mut self, limit: usize) -> Result<bool, String> {
        let plan = catch_unwind(AssertUnwindSafe(|| self.planner.plan(&self.cluster)));
        let (model, graph, blocked) = plan.map_err(|_| "panic: in the planner")?;
        self.blocked = blocked;
        let order = random_order(&graph, self.cluster.clock);
        let is_at_rest = order.iter().all(|it| changes_nothing(it));
        if testkit::wants_trace() {
            println!("{}", Vec::from_iter(order.iter().map(|it| describe(it))).join(", "));
            self.blocked.iter().for_each(|reason| println!("    {reason}"));
        }
        let scope = match () {
            () if !is_at_rest => Scope::Transition,
            () if self.blocked.iter().any(|it| it.starts_with("changes of ")) => Scope::Postponed,
            () => Scope::Rest,
        };
        let violations = check(&self.cluster.cib, &graph, &self.cluster.options(), scope);
        if let Some(violation) = violations.into_iter().find(|it| !(self.ignores_probes && it.starts_with("probe:"))) {
            return Err(violation);
        }
        // Blocking is safe, so the checker accepts it. But it needs a cause that planning cannot remove.
        let has_cause = !model.quorate
            || model.nodes.iter().any(|it| it.unclean() && !it.active.is_empty())
            || model.resources.iter().any(|it| !it.is(ResourceFlags::MANAGED));
        let is_stuck = |it: &&String| {
            let follows_start = ["_monitor_", "_notify_", "_promote_0 is"].iter().any(|key| it.contains(key));
            it.contains("cycle") || (!has_cause && it.ends_with("cannot run") && !follows_start)
        };
        if let Some(reason) = self.blocked.iter().filter(|_| is_at_rest).find(is_stuck) {
            return Err(format!("finish: {reason}"));
        }
        for action in order.into_iter().take(limit) {
            self.actions.push(describe(action));
            if !self.cluster.execute(&model, action) {
                break;
            }
        }
        Ok(is_at_rest)
    }
}
