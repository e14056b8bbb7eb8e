//! Lists the nodes and services of a cluster.

use super::time::EARLIEST;
use super::{Cluster, ClusterError};
use crate::Place;
use crate::plan::Places;
use crate::scheduler::model::{Model, NodeFlags, NodeIx, ResourceFlags};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A node of a [`Cluster`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Node {
    /// The node's name.
    pub name: String,
    /// Whether it can run services.
    pub state: NodeState,
    /// Its [attributes](Cluster::attribute), such as a zone.
    pub attributes: BTreeMap<String, String>,
}

/// Whether a node can run services.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum NodeState {
    /// It is a member.
    Online,
    /// It is a member, but is to run nothing.
    Standby,
    /// It has been shut down or fenced.
    Offline,
    /// It has to be fenced, and may still run services.
    Lost,
}

/// A service of a [`Cluster`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Service {
    /// The service's name.
    pub name: String,
    /// Its agent, such as `ocf:heartbeat:nginx`.
    pub agent: String,
    /// The parameters with which it is to run.
    pub params: BTreeMap<String, String>,
    /// Where it runs or is being started, by the name of the node. That includes lost nodes that are not fenced yet.
    pub places: Vec<Place>,
}

/// # Contents
impl Cluster {
    /// All nodes, by name.
    ///
    /// # Errors
    /// As [`plan`](Self::plan).
    pub fn nodes(&self) -> Result<Vec<Node>, ClusterError> {
        let m = self.build(None)?.model(EARLIEST)?;
        let mut nodes = Vec::from_iter(m.nodes_in_order().map(|node| Node::of(&m, node)));
        nodes.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(nodes)
    }

    /// All services, by name. One that has been removed is listed until it has stopped.
    ///
    /// # Errors
    /// As [`plan`](Self::plan).
    pub fn services(&self) -> Result<Vec<Service>, ClusterError> {
        let mut m = self.build(None)?.model(EARLIEST)?;
        let (places, mut services) = (Places::read(&m), BTreeMap::new());
        for r in Vec::from_iter(m.top.iter().flat_map(|&top| m.leaves(top))) {
            let name = m.text(m[r].xml_id).to_owned();
            if services.contains_key(&name) || m[r].is(ResourceFlags::REMOVED) && m[r].active.is_empty() {
                continue;
            }
            let agent =
                Vec::from_iter([m[r].class, m[r].provider, m[r].agent].into_iter().flatten().map(|it| m.text(it)));
            let (agent, places) = (agent.join(":"), places.of(&name).to_vec());
            let params = m.parameters_on(r, None).into_iter().collect();
            services.insert(name.clone(), Service { name, agent, params, places });
        }
        Ok(services.into_values().collect())
    }
}

impl Node {
    fn of(m: &Model, node: NodeIx) -> Node {
        let state = match () {
            () if m[node].unclean() => NodeState::Lost,
            () if !m[node].online() => NodeState::Offline,
            () if m[node].is(NodeFlags::STANDBY) => NodeState::Standby,
            () => NodeState::Online,
        };
        let is_internal =
            |name: &str| ["#", "fail-count-", "last-failure-", "master-"].iter().any(|it| name.starts_with(it));
        let attributes =
            m[node].attributes.iter().map(|(name, value)| (m.text(name).to_owned(), m.text(value).to_owned()));
        let attributes = attributes.filter(|(name, _)| !is_internal(name)).collect();
        Node { name: m.node_name(node).to_owned(), state, attributes }
    }
}
