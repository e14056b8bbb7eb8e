//! Conversion of the transition graph for `petgraph`.

use super::{Graph, Synapse};
use petgraph::graph::DiGraph;
use rustc_hash::FxHashMap;

impl Graph {
    /// A node for each step, and an edge from each to those that wait for it.
    ///
    /// ```
    /// # use cib_core::xml::Document;
    /// use petgraph::algo::toposort;
    /// use petgraph::visit::{Dfs, EdgeRef, Reversed};
    /// use policy_core::scheduler::graph::Synapse;
    /// use policy_core::Options;
    /// use policy_core::pacemaker::schedule;
    /// # let cib = Document::parse(r#"<cib have-quorum="1" validate-with="pacemaker-4.0"><configuration>
    /// #   <crm_config><cluster_property_set id="o"><nvpair id="f" name="fencing-enabled" value="false"/>
    /// #     </cluster_property_set></crm_config>
    /// #   <nodes><node id="1" uname="n1"/></nodes><resources><group id="web">
    /// #     <primitive id="disk" class="ocf" provider="heartbeat" type="Filesystem"><operations>
    /// #       <op id="d" name="start" interval="0" timeout="60s"/></operations></primitive>
    /// #     <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"/></group></resources>
    /// #   <constraints/></configuration>
    /// #   <status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status>
    /// #     </cib>"#)?;
    ///
    /// // A group: an address that starts after a file system.
    /// let schedule = schedule(&cib, &Options::at(1_700_000_000))?;
    /// let steps = schedule.graph.to_petgraph();
    /// let key = |step: &Synapse| step.action.element.key.clone();
    ///
    /// // What must be complete before the address starts?
    /// let start = steps.node_indices().find(|&n| key(steps[n]) == "ip_start_0").expect("it is to start");
    /// let mut walk = Dfs::new(Reversed(&steps), start);
    /// let before: Vec<String> =
    ///     std::iter::from_fn(|| walk.next(Reversed(&steps))).skip(1).map(|n| key(steps[n])).collect();
    /// assert!(before.contains(&"disk_start_0".to_owned()) && !before.contains(&"ip_monitor_10000".to_owned()));
    ///
    /// // The critical path: the chain of steps that may take longest.
    /// let timeout =
    ///     |step: &Synapse| step.action.attribute("CRM_meta_timeout").and_then(|ms| ms.parse().ok()).unwrap_or(0u64);
    /// let mut longest = vec![(0, None); steps.node_count()];
    /// for n in toposort(&steps, None).expect("no step waits for itself") {
    ///     let inputs = steps.edges_directed(n, petgraph::Incoming);
    ///     let earlier = inputs.map(|e| (longest[e.source().index()].0, Some(e.source())));
    ///     let (until, after) = earlier.max_by_key(|(until, _)| *until).unwrap_or_default();
    ///     longest[n.index()] = (until + timeout(steps[n]), after);
    /// }
    /// let last = steps.node_indices().max_by_key(|n| longest[n.index()].0);
    /// let path: Vec<String> = std::iter::successors(last, |n| longest[n.index()].1).map(|n| key(steps[n])).collect();
    /// assert!(path.contains(&"disk_start_0".to_owned()), "{path:?}");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn to_petgraph(&self) -> DiGraph<&Synapse, ()> {
        let mut steps = DiGraph::with_capacity(self.synapses.len(), self.synapses.len());
        let places: FxHashMap<u32, _> =
            self.synapses.iter().map(|synapse| (synapse.action.element.id, steps.add_node(synapse))).collect();
        for synapse in &self.synapses {
            let then = places[&synapse.action.element.id];
            for first in synapse.inputs.iter().filter_map(|input| places.get(&input.id)) {
                steps.add_edge(*first, then, ());
            }
        }
        steps
    }
}

impl<'g> From<&'g Graph> for DiGraph<&'g Synapse, ()> {
    fn from(graph: &'g Graph) -> Self {
        graph.to_petgraph()
    }
}
