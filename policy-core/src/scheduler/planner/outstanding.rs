//! What a cluster still has to do before it is at rest.

use super::TransitionPlan;
use crate::scheduler::graph::{Element, ElementKind};
use crate::scheduler::model::Document;

impl TransitionPlan {
    /// The actions of the graph that are worth waiting for. `prepared` is the input of this plan. The cluster is at
    /// rest if there are none, and nothing is [pending](Self::pending).
    #[must_use]
    pub fn outstanding(&self, prepared: &Document) -> Vec<&Element> {
        let elements = self.graph.steps.iter().map(|step| &step.action.element);
        let real: Vec<_> = elements.filter(|it| it.kind != ElementKind::Pseudo && !is_over(prepared, it)).collect();
        // The notifications of a blocked stop are in every plan, and change nothing.
        if real.iter().all(|it| it.operation == "notify") { Vec::new() } else { real }
    }
}

/// Whether an action cancels an operation that has long ended: only its failure is left in the history. Like
/// Pacemaker's scheduler, ours orders that each time as long as the resource is not managed.
fn is_over(cib: &Document, element: &Element) -> bool {
    let Some(place) = element.node.as_ref().filter(|_| element.operation == "cancel") else { return false };
    let mut states = cib.path(cib.root(), &["status"]).into_iter().flat_map(|s| cib.children_named(s, "node_state"));
    let state = states.find(|&s| cib.attr(s, "id") == Some(&place.uuid));
    state.is_some_and(|s| cib.find_id(s, &element.key).is_none())
}
