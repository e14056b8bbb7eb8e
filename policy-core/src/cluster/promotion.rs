//! Promotion scores for a cluster without agents that could report them.
//!
//! Only a copy that can have the primary's data gets a score: one that ran when a primary was last seen, or when
//! the service last ran as a plain one.

use super::active_plan::ActivePlan;
use super::copies::{self, List, Lists, Source};
use super::error::require;
use super::history::{self, Membership};
use super::memory::Memory;
use super::names::{Names, within};
use super::settings::section;
use super::{ClusterError, Origin, Role};
use crate::display::report::displayed_id;
use crate::display::simulate::Copy;
use crate::scheduler::model::{self, Model, NodeIx, ResourceFlags, ResourceIx, base_name};
use crate::{Options, Step};
use cib_core::Document;
use cib_core::cib::pairs;
use cib_core::xml::sanitize_id;
use std::collections::{BTreeMap, BTreeSet};

/// The ids of default scores begin with this.
pub(super) const DEFAULT_PREFIX: &str = "metronome-default-";

pub(super) fn is_promotable(m: &Model, r: ResourceIx) -> bool {
    m[m.top(r)].is(ResourceFlags::PROMOTABLE)
}

/// The copies of the promotable services, by the names of their histories.
fn promotable_services(m: &Model) -> BTreeMap<&str, Vec<ResourceIx>> {
    let mut services = BTreeMap::<_, Vec<_>>::new();
    for r in m.top.iter().flat_map(|&top| m.leaves(top)).filter(|&r| is_promotable(m, r)) {
        services.entry(displayed_id(m, r)).or_default().push(r);
    }
    services
}

/// The lists of a cluster name nodes.
impl Lists {
    /// Notes the copies that run now, if one of them is promoted or the service is plain. One that awaits a probe may
    /// have stopped long ago.
    pub(super) fn observe(
        &mut self,
        copy: &mut Copy<'_>,
        service: &str,
        is_promotable: bool,
        active_plan: &ActivePlan,
    ) {
        let (mut nodes, mut has_primary) = (Vec::new(), false);
        for state in history::node_states(copy.cib).collect::<Vec<_>>() {
            let role = history::role(copy, state, service);
            if role.is_some_and(|role| role != Role::Stopped) && Membership::of(copy.cib, state) == Membership::Up {
                let node = copy.cib.attr(state, "uname").unwrap_or_default();
                if !active_plan.has(&Step::Probe { service: service.into(), on: node.into() }) {
                    nodes.push(node.to_owned());
                    has_primary |= role == Some(Role::Promoted);
                }
            }
        }
        // `observe_all` adds the definitions.
        if has_primary {
            self.0.insert(service.to_owned(), List::new(nodes, Source::Primary, ""));
        } else if !is_promotable && !nodes.is_empty() {
            self.0.insert(service.to_owned(), List::of_plain(self.get(service), nodes, ""));
        }
    }

    /// Does that for all services, follows the configuration, and forgets the nodes that are no longer in it. If no
    /// node with the data is left, no copy is promoted.
    pub(super) fn observe_all(&mut self, copy: &mut Copy<'_>, m: &Model, active_plan: &ActivePlan) {
        let definitions = copies::definitions(copy.cib);
        let leaves = m.top.iter().flat_map(|&top| m.leaves(top)).filter(|&r| !m[r].is(ResourceFlags::REMOVED));
        let services = BTreeMap::from_iter(leaves.map(|r| (displayed_id(m, r), is_promotable(m, r))));
        let defined = services.keys().filter_map(|&it| Some((it.to_owned(), definitions.get(base_name(it))?.clone())));
        let defined = BTreeMap::from_iter(defined);
        self.0.values_mut().for_each(|list| list.names.retain(|node| m.node(node).is_some()));
        self.update(&defined);
        for (service, definition) in defined {
            self.observe(copy, &service, services[service.as_str()], active_plan);
            self.0.entry(service).and_modify(|list| list.definition = definition);
        }
    }

    /// Notes a copy that runs although no step has started it.
    pub(super) fn found(&mut self, service: &str, node: &str) {
        if self.get(service).is_none() {
            self.0.insert(service.to_owned(), List::new(Vec::new(), Source::Found, ""));
        }
        let list = self.0.get_mut(service).filter(|it| it.source == Source::Found);
        list.into_iter().filter(|it| !it.names.iter().any(|it| it == node)).for_each(|it| it.names.push(node.into()));
    }

    /// The nodes on which a service with these copies may be promoted.
    fn candidates(&self, m: &Model, service: &str, copies: &[ResourceIx]) -> BTreeSet<NodeIx> {
        let mut nodes: BTreeSet<NodeIx> = match self.get(service) {
            Some(list) => list.names.iter().filter_map(|name| m.node(name)).collect(),
            None => return m.nodes_in_order().collect(),
        };
        let active = |is: fn(&Model, ResourceIx) -> bool| {
            BTreeSet::from_iter(copies.iter().filter(|&&r| is(m, r)).flat_map(|&r| m[r].active.iter().copied()))
        };
        let healthy = active(|m, r| !m[r].is(ResourceFlags::FAILED));
        if healthy.iter().any(|node| nodes.contains(node) && m[*node].available()) {
            nodes = &nodes & &active(|_, _| true);
        }
        nodes.extend(active(|m, r| m[r].role == model::Role::Promoted));
        nodes
    }
}

/// Makes a service count as new. It need not be configured.
pub(super) fn forget(cib: &mut Document, service: &str, origin: Origin) -> Result<(), ClusterError> {
    let is_other = Names::of(cib).resource(service).is_ok_and(|it| cib.name(it) != "primitive");
    require(!is_other && sanitize_id(service) == service, service, "a single service")?;
    let forgotten = List::new(Vec::new(), Source::Forgotten, "");
    if origin.is_described() {
        let mut memory = Memory::read(cib)?;
        // The copies of a unique clone have a list each.
        memory.replicas.0.entry(service.to_owned()).or_default();
        let lists = memory.replicas.0.iter_mut().filter(|(name, _)| base_name(name) == service);
        lists.for_each(|(_, list)| *list = forgotten.clone());
        memory.write(cib);
    } else {
        let config = section(cib, "crm_config");
        forgotten.put(cib, config, service);
    }
    Ok(())
}

/// Gives each copy without a score the lowest one, or one that rules it out whatever its node is preferred by.
pub(super) fn add_default_scores(cib: &mut Document, origin: Origin, now: i64) -> Result<(), ClusterError> {
    if !origin.is_described() || !within(cib, "resources").any(|n| matches!(cib.name(n), "clone" | "bundle")) {
        return Ok(());
    }
    let (m, replicas) = (Model::read(cib, &Options::at(now))?, Memory::read(cib)?.replicas);
    let mut copy = Copy::new(cib, now, false);
    for (service, copies) in promotable_services(&m) {
        let (name, candidates) = (format!("master-{service}"), replicas.candidates(&m, service, &copies));
        // If copies without the data have all places, one that has it must outweigh their stickiness.
        let is_displaced = copies.iter().all(|&r| m[r].active.iter().all(|node| !candidates.contains(node)));
        let running = copies.iter().filter(|&&r| is_displaced && !m[r].active.is_empty());
        let score = running.map(|&r| m[r].stickiness.value().saturating_add(2)).fold(1, i32::max).to_string();
        for node in m.nodes_in_order().filter(|&node| m.attribute(node, name.as_str()).is_none()) {
            let Some(state) = copy.state_of(&m, node) else { continue };
            let id = sanitize_id(&format!("{DEFAULT_PREFIX}{}-{service}", m.text(m[node].id)));
            let set = copy.transient_set(state);
            pairs::append(copy.cib, set, &id, &name, if candidates.contains(&node) { &score } else { "-INFINITY" });
        }
    }
    Ok(())
}

/// Removes the scores in the status for whose id and value `is_default` holds.
pub(super) fn remove_scores(cib: &mut Document, is_default: impl Fn(&str, &str) -> bool) {
    let scores = history::node_states(cib).flat_map(|state| cib.descendants(state)).filter(|&n| {
        let [id, name, value] = ["id", "name", "value"].map(|it| cib.attr(n, it).unwrap_or_default());
        name.starts_with("master-") && is_default(id, value)
    });
    scores.collect::<Vec<_>>().into_iter().for_each(|score| cib.remove(score));
}
