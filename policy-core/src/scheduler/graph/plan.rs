//! A schedule as plain data: names and numbers that can be stored, sent, compared and searched.

use super::Graph;
use crate::scheduler::Schedule;
use crate::scheduler::model::ScoreLine;
use crate::scheduler::planned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The planned actions with their reasons, and the scores of each resource for each node.
///
/// ```
/// # use cib_core::xml::Document;
/// use policy_core::scheduler::graph::Plan;
/// use policy_core::scheduler::model::Wants;
/// use policy_core::{Options, schedule};
/// # let cib = Document::parse(r#"<cib have-quorum="1" validate-with="pacemaker-4.0"><configuration>
/// #   <crm_config><cluster_property_set id="o"><nvpair id="f" name="fencing-enabled" value="false"/>
/// #     </cluster_property_set></crm_config>
/// #   <nodes><node id="1" uname="n1"/></nodes><resources>
/// #     <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"/></resources>
/// #   <constraints/></configuration>
/// #   <status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status>
/// #     </cib>"#)?;
///
/// let options = Options { wants: Wants { scores: true, ..Wants::default() }, ..Options::at(1_700_000_000) };
/// let plan = schedule(&cib, &options)?.into_plan();
/// assert_eq!((plan.changes[0].action.as_str(), plan.changes[0].resource.as_str()), ("Start", "ip"));
/// assert!(plan.scores.iter().any(|s| (s.resource.as_str(), s.node.as_deref(), s.score) == ("ip", Some("n1"), 0)));
///
/// let json = serde_json::to_string(&plan)?;
/// assert_eq!(serde_json::from_str::<Plan>(&json)?, plan);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Plan {
    /// The steps with their inputs.
    pub graph: Graph,
    /// The change of each resource that does not stay as it is.
    pub changes: Vec<PlannedChange>,
    /// Scores in the order in which they were found; none unless
    /// [`Wants::scores`](crate::scheduler::model::Wants::scores) was set.
    pub scores: Vec<NodeScore>,
}

/// The planned change of a resource.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PlannedChange {
    /// The kind of change: `Start`, `Move`, …
    pub action: String,
    /// The resource.
    pub resource: String,
    /// The nodes and roles before and after, by their names: `node`, `source`, `dest`, `role`, `next-role`.
    pub details: BTreeMap<String, String>,
    /// The reason.
    pub reason: Option<String>,
    /// Whether the change is blocked.
    pub blocked: bool,
}

/// The score of a resource for a node.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeScore {
    /// The resource.
    pub resource: String,
    /// The node; `None` for the promotion of an instance that runs nowhere.
    pub node: Option<String>,
    /// The score; ±1,000,000 is infinity.
    pub score: i64,
    /// Whether the score decides which instance is promoted, not where the resource runs.
    pub promotion: bool,
}

impl Schedule {
    /// The schedule as plain data.
    #[must_use]
    pub fn into_plan(mut self) -> Plan {
        let rows = planned::changes(&mut self.model);
        let m = &self.model;
        let change = |row: planned::Change| PlannedChange {
            action: row.word.to_owned(),
            resource: m.id(row.resource).to_owned(),
            details: row.details.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
            reason: row.reason,
            blocked: row.blocked,
        };
        let score = |line: &ScoreLine| {
            let (resource, node, score, promotion) = match line {
                ScoreLine::Allocation { resource, node, score, .. } => (resource, Some(*node), score, false),
                ScoreLine::Promotion { instance, node, score } => (instance, *node, score, true),
                _ => return None,
            };
            let node = node.map(|node| m.node_name(node).to_owned());
            Some(NodeScore { resource: m.id(*resource).to_owned(), node, score: score.value().into(), promotion })
        };
        Plan {
            changes: rows.into_iter().map(change).collect(),
            scores: m.scores.iter().filter_map(score).collect(),
            graph: self.graph,
        }
    }
}
