//! The graph with each action written once.

use super::{Action, Element, Graph, Header, Synapse};
use crate::scheduler::Switchover;
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

/// The transition graph `[OR-8]` with each action written once. The inputs of a step are action numbers.
///
/// A [`Graph`] repeats the name and place of an action for each step that waits for it. In some clusters, steps wait
/// for all earlier ones, such as the members of a group that moves. With thousands of them, these texts take gigabytes,
/// but the numbers only some megabytes. Both have the same content, can be converted [into](From) each other, and
/// [`CompactGraph::write`] gives the same text.
///
/// ```
/// use cib_core::xml::Document;
/// use policy_core::Options;
/// use policy_core::scheduler::graph::Graph;
/// use policy_core::scheduler::model::Model;
///
/// let cib = Document::parse(r#"<cib have-quorum="1" validate-with="pacemaker-4.0"><configuration><crm_config/><nodes/>
///   <resources/>
///   <constraints/></configuration><status/></cib>"#)?;
/// let graph = Model::read(&cib, &Options::at(1_700_000_000))?.decide_compact();
/// assert_eq!(graph.write(), Graph::from(graph.clone()).write());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub struct CompactGraph {
    /// The header attributes.
    pub header: Header,
    /// The actions in graph order; the index is the synapse's id.
    pub steps: Vec<Step>,
    /// Actions that steps wait for, but that are not steps themselves, by ascending action id. They never end
    /// `[OR-9.3]`.
    pub others: Vec<Element>,
    /// The switchovers that the next plan has to finish, if this one is aborted.
    #[serde(skip)]
    pub(crate) switchovers: Vec<Switchover>,
    /// Whether it finishes a move that may no longer be wanted, so that another plan has to follow.
    #[serde(skip)]
    pub(crate) needs_next_plan: bool,
}

/// One action with its inputs.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub struct Step {
    /// After a failure, steps of lower priority no longer fire `[OR-8.6]`.
    pub priority: i32,
    /// The action.
    pub action: Action,
    /// Ids of the actions that must be complete first, ascending.
    pub inputs: Vec<u32>,
}

impl Step {
    /// A step that waits for the actions with these ids.
    #[must_use]
    pub fn new(priority: i32, action: Action, inputs: Vec<u32>) -> Self {
        Self { priority, action, inputs }
    }
}

impl CompactGraph {
    /// Names and places of all actions by id.
    pub(super) fn elements(&self) -> FxHashMap<u32, &Element> {
        let steps = self.steps.iter().map(|step| &step.action.element);
        steps.chain(&self.others).map(|element| (element.id, element)).collect()
    }
}

impl From<CompactGraph> for Graph {
    fn from(graph: CompactGraph) -> Self {
        let elements = graph.elements();
        let named = |step: &Step| step.inputs.iter().filter_map(|id| elements.get(id).map(|&e| e.clone())).collect();
        let inputs: Vec<Vec<Element>> = graph.steps.iter().map(named).collect();
        let synapse = |(at, (step, inputs)): (usize, (Step, Vec<Element>))| Synapse {
            id: u32::try_from(at).unwrap_or(u32::MAX),
            priority: step.priority,
            action: step.action,
            inputs,
        };
        let synapses = graph.steps.into_iter().zip(inputs).enumerate().map(synapse).collect();
        Self { header: graph.header, synapses }
    }
}

impl From<Graph> for CompactGraph {
    fn from(graph: Graph) -> Self {
        let mut steps = Vec::with_capacity(graph.synapses.len());
        let known: rustc_hash::FxHashSet<u32> = graph.synapses.iter().map(|s| s.action.element.id).collect();
        let mut others = BTreeMap::new();
        for synapse in graph.synapses {
            let inputs = synapse.inputs.iter().map(|input| input.id).collect();
            for input in synapse.inputs {
                if !known.contains(&input.id) {
                    others.entry(input.id).or_insert(input);
                }
            }
            steps.push(Step { priority: synapse.priority, action: synapse.action, inputs });
        }
        Self { header: graph.header, steps, others: others.into_values().collect(), ..Self::default() }
    }
}

/// The interface of both kinds of graphs for their execution.
pub(crate) trait Steps {
    /// The header attributes.
    fn header(&self) -> &Header;
    /// How many steps there are.
    fn count(&self) -> usize;
    /// A step's action and priority.
    fn step(&self, at: usize) -> (&Action, i32);
    /// Ids of the actions that a step waits for.
    fn inputs(&self, at: usize) -> impl ExactSizeIterator<Item = u32>;
}

impl Steps for Graph {
    fn header(&self) -> &Header {
        &self.header
    }

    fn count(&self) -> usize {
        self.synapses.len()
    }

    fn step(&self, at: usize) -> (&Action, i32) {
        (&self.synapses[at].action, self.synapses[at].priority)
    }

    fn inputs(&self, at: usize) -> impl ExactSizeIterator<Item = u32> {
        self.synapses[at].inputs.iter().map(|input| input.id)
    }
}

impl Steps for CompactGraph {
    fn header(&self) -> &Header {
        &self.header
    }

    fn count(&self) -> usize {
        self.steps.len()
    }

    fn step(&self, at: usize) -> (&Action, i32) {
        (&self.steps[at].action, self.steps[at].priority)
    }

    fn inputs(&self, at: usize) -> impl ExactSizeIterator<Item = u32> {
        self.steps[at].inputs.iter().copied()
    }
}
