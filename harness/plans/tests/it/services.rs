//! What really runs, whatever the status says.

use policy_core::scheduler::graph::Action;
use policy_core::scheduler::model::{Model, ResourceIx, Role, base_name};
use std::collections::BTreeMap;

/// Numbers of instances, by the name of the service and the role `Started` or `Promoted`.
pub(crate) type Counts = BTreeMap<(String, Role), usize>;

#[derive(Clone, Default)]
struct Instance {
    service: String,
    is_promoted: bool,
    is_demoted: bool,
    /// Whether its parameters have changed since its demotion.
    is_outdated: bool,
    /// The guests that run in it.
    guests: Vec<String>,
}

#[derive(Clone, Default)]
pub(crate) struct Services {
    /// By the node, and the id under which that knows the resource.
    running: BTreeMap<(String, String), Instance>,
    /// How often an instance has lost its role, by an action or with its node.
    pub(crate) ended: Counts,
}

/// The name that a primitive shares with its other instances, or with the same part of its bundle's other replicas.
pub(crate) fn service(m: &Model, r: ResourceIx) -> String {
    match m[r].parent.filter(|&it| m[it].bundle().is_some()).zip(m[r].agent) {
        Some((bundle, agent)) => format!("{}/{}", m.id(bundle), m.text(agent)),
        None => base_name(m.id(r)).to_owned(),
    }
}

fn count(counts: &mut Counts, instance: &Instance, role: Role) {
    *counts.entry((instance.service.clone(), role)).or_default() += 1;
}

impl Services {
    pub(crate) fn counts(&self) -> Counts {
        let mut counts = Counts::new();
        for instance in self.running.values() {
            count(&mut counts, instance, Role::Started);
            if instance.is_promoted {
                count(&mut counts, instance, Role::Promoted);
            }
        }
        counts
    }

    /// The services that run on a node.
    pub(crate) fn on<'a>(&'a self, node: &'a str) -> impl Iterator<Item = String> {
        self.running.iter().filter(move |it| it.0.0 == node).map(|it| it.1.service.clone())
    }

    pub(crate) fn change_parameters(&mut self, name: &str) {
        self.running.values_mut().filter(|it| it.service == name).for_each(|it| it.is_outdated |= it.is_demoted);
    }

    /// The services with a demoted instance that has not got its new parameters.
    pub(crate) fn outdated(&self) -> impl Iterator<Item = String> {
        self.running.values().filter(|it| it.is_outdated).map(|it| it.service.clone())
    }

    /// The result of a probe.
    pub(crate) fn probe(&self, node: &str, id: &str) -> i32 {
        self.running.get(&(node.to_owned(), id.to_owned())).map_or(7, |it| if it.is_promoted { 8 } else { 0 })
    }

    /// Ends the instances that a test of their node and id selects.
    pub(crate) fn end(&mut self, test: &dyn Fn(&str, &str) -> bool) {
        for (_, instance) in Vec::from_iter(self.running.extract_if(.., |(node, id), _| test(node, id))) {
            count(&mut self.ended, &instance, Role::Started);
            if instance.is_promoted {
                count(&mut self.ended, &instance, Role::Promoted);
            }
            self.end(&|node, _| instance.guests.iter().any(|guest| guest == node));
        }
    }

    /// Applies an action that has succeeded.
    pub(crate) fn apply(&mut self, m: &Model, action: &Action, node: &str, id: &str) {
        let key = (node.to_owned(), id.to_owned());
        match action.element.operation.as_str() {
            "start" => {
                let launched = m.resource(id).into_iter().flat_map(|r| &m[r].launched);
                let guests = launched.filter_map(|&r| Some(m.node_name(m[r].remote_node?).to_owned())).collect();
                let service = m.resource(id).map_or_else(|| base_name(id).to_owned(), |r| service(m, r));
                self.running.entry(key).or_insert(Instance { service, guests, ..Instance::default() });
            }
            "stop" => self.end(&|here, it| (here, it) == (node, id)),
            operation @ ("promote" | "demote") => {
                let Some(instance) = self.running.get_mut(&key) else { return };
                if instance.is_promoted && operation == "demote" {
                    count(&mut self.ended, instance, Role::Promoted);
                }
                (instance.is_promoted, instance.is_demoted) = (operation == "promote", operation == "demote");
            }
            "migrate_to" => {
                let target = (action.meta("migrate_target").unwrap().to_owned(), id.to_owned());
                let instance = self.running.remove(&key);
                self.running.extend(instance.map(|it| (target, it)));
            }
            _ => {}
        }
    }
}
