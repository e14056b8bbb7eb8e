//! Writes the declared current state into the status section.

use super::declaration::Fact;
use super::error::require;
use super::names::Names;
use super::{ClusterError, Origin};
use crate::Options;
use crate::display::simulate::{Condition, Copy, Target};
use crate::scheduler::model::{Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx};
use cib_core::Document;
use rustc_hash::{FxHashMap, FxHashSet};

/// Configures the nodes that have a state, and are not known yet.
pub(super) fn add_nodes(cib: &mut Document, facts: &[Fact]) -> Result<(), ClusterError> {
    let mut names = Names::of(cib);
    for fact in facts {
        if let Fact::Node { name, .. } = fact
            && names.node(name).is_err()
        {
            let is_word = !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || c.is_control());
            require(is_word, name, "a valid node name")?;
            names.add_node(cib, name);
        }
    }
    Ok(())
}

pub(super) fn write(cib: &mut Document, facts: &[Fact], origin: Origin, now: i64) -> Result<(), ClusterError> {
    let (model, names) = (Model::read(cib, &Options::at(now))?, Names::of(cib));
    let mut copies: FxHashMap<String, Vec<ResourceIx>> = FxHashMap::default();
    for resource in model.top.iter().flat_map(|&top| model.family(top)) {
        copies.entry(model.text(model[resource].xml_id).to_owned()).or_default().push(resource);
    }
    let mut status = Status { copy: Copy::new(cib, now, false), model, names, copies };
    if origin != Origin::Cib {
        status.assume_online();
    }
    facts.iter().try_for_each(|fact| status.write(fact))?;
    if origin != Origin::Cib {
        status.assume_fit_for_promotion();
    }
    Ok(())
}

struct Status<'a> {
    copy: Copy<'a>,
    model: Model,
    names: Names,
    /// The resources with each configured id: several for what is in a clone.
    copies: FxHashMap<String, Vec<ResourceIx>>,
}

impl Status<'_> {
    fn write(&mut self, fact: &Fact) -> Result<(), ClusterError> {
        match fact {
            Fact::Quorum(has) => {
                self.copy.cib.set_attr(self.copy.cib.root(), "have-quorum", if *has { "1" } else { "0" })
            }
            // A node that was described and then removed has no state.
            Fact::Node { name, state } => {
                if let Some(node) = self.model.node(name) {
                    require(!self.model[node].is_remote_type() || *state == Target::Up, name, REMOTE)?;
                    self.copy.declare_node(&self.model, node, *state);
                }
            }
            Fact::Resource { name, node, condition } => {
                let node = self.node(node)?;
                for service in self.services(name, node)? {
                    let needs_promotion = matches!(condition, Condition::Promoted | Condition::PromotionScore(_));
                    require(!needs_promotion || self.is_promotable(service), name, "a promotable clone")?;
                    self.copy.declare(&mut self.model, service, node, *condition);
                }
            }
        }
        Ok(())
    }

    fn node(&self, name: &str) -> Result<NodeIx, ClusterError> {
        let known = || self.model.nodes_in_order().map(|node| self.model.node_name(node).to_owned()).collect();
        self.model.node(name).ok_or_else(|| ClusterError::UnknownNode { name: name.into(), known: known() })
    }

    /// The services in a resource. Of the copies in a clone it takes one: that on `node`, or else one that runs
    /// nowhere.
    fn services(&mut self, name: &str, node: NodeIx) -> Result<Vec<ResourceIx>, ClusterError> {
        let m = &mut self.model;
        let copies = self.copies.get(name).cloned().or_else(|| Some(vec![m.resource(name)?]));
        let mut all: Vec<_> =
            copies.ok_or_else(|| self.names.no_resource(name))?.iter().flat_map(|&r| m.leaves(r)).collect();
        all.sort_by_key(|&r| (!m[r].active.contains(&node), !m[r].active.is_empty()));
        let mut seen = FxHashSet::default();
        all.retain(|&r| seen.insert(m[r].xml_id));
        all.iter().for_each(|&r| m[r].active.push(node));
        Ok(all)
    }

    fn is_promotable(&self, resource: ResourceIx) -> bool {
        self.model[self.model.top(resource)].is(ResourceFlags::PROMOTABLE)
    }

    /// Nodes that come from a text have no state yet.
    fn assume_online(&mut self) {
        for node in self.model.nodes_in_order() {
            if !self.model[node].is(NodeFlags::SEEN) {
                self.copy.declare_node(&self.model, node, Target::Up);
            }
        }
    }

    /// There are no agents that could report their scores.
    fn assume_fit_for_promotion(&mut self) {
        let m = &self.model;
        let mut services: Vec<_> =
            m.top.iter().flat_map(|&top| m.leaves(top)).filter(|&r| self.is_promotable(r)).collect();
        services.retain(|&r| m[r].is(ResourceFlags::UNIQUE) || m.id(r).ends_with(":0"));
        for service in services {
            for node in self.model.nodes_in_order() {
                self.copy.declare(&mut self.model, service, node, Condition::FitUnlessScored);
            }
        }
    }
}

const REMOTE: &str = "a member of the cluster: for a remote node, say that its connection has failed or stopped";
