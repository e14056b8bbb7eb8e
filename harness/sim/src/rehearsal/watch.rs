//! Follows what really runs during a run, and notes the outages that its faults do not account for.

use super::causes::{self, Cause};
use super::cluster::{Cluster, Service};
use super::failures::Injection;
use super::view::View;
use super::{Problem, Run};
use crate::Simulation;
use crate::checkers::instances::Active;
use policy_core::scheduler::graph::ElementKind;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

#[derive(Clone)]
pub(super) struct Watch<'c> {
    cluster: &'c Cluster,
    /// The instances at the last look, and the simulation's count of changes then.
    active: Active,
    changes: Option<u64>,
    /// The instances before the first fault. `None` while the cluster starts.
    before: Option<Active>,
    /// For each service that has to be up: since when it is down, and the length of its earlier outages.
    outages: BTreeMap<&'c String, (Option<Duration>, Duration)>,
    /// The hosts and the services that faults have hit.
    hosts: BTreeSet<String>,
    services: Vec<&'c Service>,
    /// The nodes that clients cannot reach.
    cut_off: BTreeSet<String>,
    /// Why plans have stopped other services.
    planned: BTreeMap<&'c String, Cause>,
    /// The first node on which each of those has ended.
    interrupted: BTreeMap<&'c String, String>,
    /// For each service with too many instances, where they ran.
    pub(super) twice: BTreeMap<String, String>,
}

/// The nodes on which each service is of use.
fn places<'c>(cluster: &'c Cluster, active: &Active) -> BTreeMap<&'c String, Vec<String>> {
    let mut places = BTreeMap::<_, Vec<_>>::new();
    for ((instance, node), &role) in active {
        if let Some((id, _)) = cluster.service_of(instance).filter(|(_, service)| Some(role) >= service.role) {
            places.entry(id).or_default().push(node.clone());
        }
    }
    places
}

impl<'c> Watch<'c> {
    pub(super) fn new(cluster: &'c Cluster) -> Self {
        let wanted = cluster.services.iter().filter(|(_, service)| service.role.is_some() && !service.is_ignored);
        let outages = wanted.map(|(id, _)| (id, Default::default())).collect();
        let (active, hosts, services, planned, interrupted, twice) = Default::default();
        Watch {
            cluster,
            active,
            cut_off: BTreeSet::new(),
            changes: None,
            before: None,
            outages,
            hosts,
            services,
            planned,
            interrupted,
            twice,
        }
    }

    /// The cluster has started. What is wrong by now is not due to a fault.
    pub(super) fn begin(&mut self, simulation: &Simulation) {
        let up = places(self.cluster, simulation.active_instances());
        self.outages.retain(|id, _| up.contains_key(id));
        self.before = Some(self.active.clone());
        self.twice.clear();
    }

    pub(super) fn forget_faults(&mut self) {
        self.hosts.clear();
        self.services.clear();
    }

    /// Takes note of what a fault hits. That includes the guests in it.
    pub(super) fn excuse(&mut self, injection: &Injection) {
        self.hosts.extend(injection.hosts.iter().cloned());
        self.services.extend(injection.service.iter().map(|id| &self.cluster.services[id]));
        self.cut_off.extend(injection.cut_off.clone());
        self.changes = None;
        for guest in &self.cluster.script.scenario.remotes {
            let mut containers = self.active.keys().filter(|(id, _)| Some(id) == guest.container.as_ref());
            if containers.any(|(id, node)| self.spared(id, node).is_none()) {
                self.hosts.insert(guest.name.clone());
            }
        }
    }

    pub(super) fn reconnect(&mut self) {
        self.cut_off.clear();
        self.changes = None;
    }

    /// The nodes on which clients can reach each service.
    fn serving(&self) -> BTreeMap<&'c String, Vec<String>> {
        let behind_cut = || self.active.keys().filter(|(_, node)| self.cut_off.contains(node));
        let guests = self.cluster.script.scenario.remotes.iter();
        let guests = guests.filter(|it| behind_cut().any(|(id, _)| Some(id) == it.container.as_ref()));
        let unreachable: BTreeSet<&String> = guests.map(|it| &it.name).chain(&self.cut_off).collect();
        let mut places = places(self.cluster, &self.active);
        places.retain(|_, nodes| {
            nodes.retain(|node| !unreachable.contains(node));
            !nodes.is_empty()
        });
        places
    }

    /// The service of an instance, if no fault has hit that instance.
    fn spared(&self, instance: &str, node: &str) -> Option<&'c String> {
        let (id, service) = self.cluster.service_of(instance)?;
        let is_hit = self.hosts.contains(node) || self.services.iter().any(|hit| hit.component == service.component);
        (!is_hit && self.outages.contains_key(id)).then_some(id)
    }

    /// The service of a healthy instance that has ended because one that depends on it has failed.
    fn taken_along(&self, instance: &str) -> Option<(&'c String, Cause)> {
        let (id, service) = self.cluster.service_of(instance).filter(|it| self.outages.contains_key(it.0))?;
        let is_healthy = self.hosts.is_empty() && self.services.iter().all(|hit| hit.top != service.top);
        let failed = &self.services.last().filter(|_| is_healthy)?.top;
        let constraint = self.cluster.colocation_towards(failed, &service.top)?;
        let text =
            format!("when {failed} has to move, it takes along what it is colocated with (constraint {constraint})");
        Some((id, Cause::note(text).about(format!("dependents in {}", service.component))))
    }

    /// Call this after every step.
    pub(super) fn observe(&mut self, simulation: &Simulation) {
        if self.before.is_some() {
            simulation.new_plans().for_each(|plan| self.read_plan(plan));
        }
        if self.changes.replace(simulation.world_changes) == self.changes {
            return;
        }
        let last = std::mem::replace(&mut self.active, simulation.active_instances().clone());
        if let Some((instance, seen)) = self.cluster.limits.excess(&last, &self.active)
            && let Some((id, _)) = self.cluster.service_of(instance).filter(|(_, service)| !service.is_ignored)
        {
            self.twice.entry(id.clone()).or_insert(seen);
        }
        if self.before.is_none() {
            return;
        }
        let ended = last.into_iter().filter(|(place, role)| self.active.get(place) < Some(role));
        for ((instance, node), _) in ended.filter(|((id, _), _)| !simulation.world.is_migrating(id)) {
            if let Some(id) = self.spared(&instance, &node) {
                self.interrupted.entry(id).or_insert(node);
            } else if let Some((id, cause)) =
                self.taken_along(&instance).filter(|_| simulation.check.fencings.is_empty())
            {
                self.interrupted.entry(id).or_insert(node);
                self.planned.insert(id, cause);
            }
        }
        let up = self.serving();
        for (id, (since, total)) in &mut self.outages {
            if up.contains_key(id) || simulation.world.is_migrating(id) {
                *total += since.take().map_or(Duration::ZERO, |since| simulation.now - since);
            } else {
                since.get_or_insert(simulation.now);
            }
        }
    }

    /// Asks for the reasons of a plan that stops or demotes a service that no fault has hit.
    fn read_plan(&mut self, plan: &harness_node::Plan) {
        let mut model = None;
        for action in plan.graph.steps.iter().map(|step| &step.action) {
            let (element, Some(primitive)) = (&action.element, &action.primitive) else { continue };
            let ends = element.kind == ElementKind::Resource && matches!(&*element.operation, "stop" | "demote");
            if let Some(place) = element.node.as_ref().filter(|_| ends)
                && let Some(id) =
                    self.spared(&primitive.id, &place.name).filter(|id| !self.interrupted.contains_key(id))
                && let Some(m) =
                    model.get_or_insert_with(|| causes::decide(&plan.input, &plan.context, self.cluster.date))
            {
                self.planned.extend(causes::interrupted(self.cluster, m, id, &place.name).map(|cause| (id, cause)));
            }
        }
    }

    /// The services that have to be up, and are not.
    pub(super) fn down(&self) -> Vec<&'c String> {
        let up = self.serving();
        self.outages.keys().copied().filter(|id| !up.contains_key(id)).collect()
    }

    pub(super) fn take_interruptions(&mut self, view: &View<'_>) -> Vec<(String, Problem, Cause)> {
        let planned = std::mem::take(&mut self.planned);
        let component = |id: &String| self.cluster.services[id].component;
        let origins: BTreeMap<_, _> =
            planned.iter().filter(|it| !it.1.is_derived).map(|(id, cause)| (component(id), cause)).collect();
        let (up, before) = (self.serving(), self.before.as_ref().map(|it| places(self.cluster, it)));
        let judge = |(id, node): (&String, String)| {
            let is_there =
                |places: &BTreeMap<&String, Vec<String>>| places.get(id).is_some_and(|all| all.contains(&node));
            let origin =
                |own: &Cause| origins.get(&component(id)).copied().filter(|_| own.is_derived).unwrap_or(own).clone();
            let cause = planned.get(id).map(origin).unwrap_or_else(|| view.lost_host(&node));
            let moves_back = cause.is_move && !is_there(&up) && !before.as_ref().is_some_and(is_there);
            (id.clone(), if moves_back { Problem::MovesBack } else { Problem::Interrupted }, cause)
        };
        std::mem::take(&mut self.interrupted).into_iter().map(judge).collect()
    }

    /// Records where the services are that are not where they were.
    pub(super) fn record_places(&self, run: &mut Run) {
        let mut now = self.serving();
        let before = self.before.as_ref().map(|before| places(self.cluster, before));
        for (id, (_, outage)) in &self.outages {
            let nodes = now.remove(id).unwrap_or_default();
            if before.as_ref().and_then(|all| all.get(id)) != Some(&nodes)
                || !outage.is_zero()
                || run.services.contains_key(*id)
            {
                run.services.entry((*id).clone()).or_default().nodes = nodes;
            }
        }
    }

    pub(super) fn record_outages(&self, now: Duration, run: &mut Run) {
        let mut before = self.before.as_ref().map(|before| places(self.cluster, before)).unwrap_or_default();
        for (&id, (since, total)) in &self.outages {
            let outage = *total + since.map_or(Duration::ZERO, |since| now - since);
            let problem = run.findings.iter().filter(|it| it.subjects.contains(id)).map(|it| it.problem).min();
            if !outage.is_zero() || problem.is_some() {
                let unmoved = || super::Impact { nodes: before.remove(id).unwrap_or_default(), ..Default::default() };
                let impact = run.services.entry(id.clone()).or_insert_with(unmoved);
                (impact.outage, impact.problem) = (outage, problem);
            }
        }
    }
}
