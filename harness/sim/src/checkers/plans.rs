//! Invariant 9: a coordinator executes the plan that [`plan_transition`] makes from its input, and not over and over.
//! In a scenario with `model detailed` or `refusals fail`, each plan also has to pass the plan checker.

use crate::NodeIx;
use crate::world::host::Host;
use cib_core::xml::{Document, Limits, XmlNode};
use harness_node::Plan;
use harness_plans::{Scope, check};
use policy_core::scheduler::graph::{CompactGraph, ElementKind};
use policy_core::{Options, PlanContext, plan_transition, prepare};
use rustc_hash::{FxHashMap, FxHasher};
use std::collections::VecDeque;
use std::hash::Hasher;
use std::time::Duration;

/// The first plan of each coordinator is compared, and then one in so many, because a comparison costs as much as a
/// plan.
const COMPARE_EVERY: u32 = 16;
/// This many equal plans may be made from equal input ...
const REPEATS: usize = 20;
/// ... within this time.
const WITHIN: Duration = Duration::from_secs(60);

/// The plans that were checked.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plans {
    /// For each node, its start and the number of its last plan.
    seen: FxHashMap<NodeIx, (u32, u32)>,
    repeats: Repeats,
    /// Whether each plan goes through the plan checker.
    pub(crate) checks_graphs: bool,
}

impl Plans {
    /// Call this after every input to a node. Returns the violation, if any.
    pub(crate) fn inspect(&mut self, now: Duration, host: &Host, at: NodeIx) -> Option<String> {
        let plan = host.node()?.plan()?;
        let name = (host.boot, plan.number);
        if self.seen.insert(at, name) == Some(name) {
            return None;
        }
        if let Some(actions) = actions(&plan.graph)
            && self.repeats.note(now, fingerprint(&plan.input, &actions))
        {
            let within = WITHIN.as_secs();
            return Some(format!(
                "{} makes the same plan {REPEATS} times in {within} s, though nothing has changed: {actions}",
                host.name
            ));
        }
        if let Some(violation) = self.checks_graphs.then(|| violation(plan)).flatten() {
            return Some(format!("{} makes a wrong plan for transition {}: {violation}", host.name, plan.number));
        }
        if !plan.number.is_multiple_of(COMPARE_EVERY) {
            return None;
        }
        let difference = difference(&plan.input, &plan.context, &plan.graph, plan.utc_offset)?;
        Some(format!("{} plans transition {} differently from its replay: {difference}", host.name, plan.number))
    }
}

/// The first rule of the plan checker that a plan breaks.
fn violation(plan: &Plan) -> Option<String> {
    let Plan { input, graph, utc_offset, .. } = plan;
    let has_pending = || input.descendants(input.root()).any(|entry| input.attr(entry, "op-status") == Some("-1"));
    let is_empty = graph.steps.iter().all(|step| step.action.element.kind == ElementKind::Pseudo);
    let scope = match () {
        () if !is_empty || !plan.context.unfinished.is_empty() || has_pending() => Scope::Transition,
        () if plan.waiting.values().any(|it| it.starts_with("changes of ")) => Scope::Postponed,
        () => Scope::Rest,
    };
    check(input, graph, &Options { utc_offset: *utc_offset, ..Options::default() }, scope).into_iter().next()
}

/// The fingerprints of the last plans, with their times.
#[derive(Clone, Debug, Default)]
struct Repeats(VecDeque<(Duration, u64)>);

impl Repeats {
    /// Returns whether this plan was made too often.
    fn note(&mut self, now: Duration, plan: u64) -> bool {
        while self.0.front().is_some_and(|(at, _)| *at + WITHIN < now) {
            self.0.pop_front();
        }
        self.0.push_back((now, plan));
        self.0.iter().filter(|(_, other)| *other == plan).count() >= REPEATS
    }
}

/// The actions of a plan, except those that only exist in the graph; `None` if there are no others.
fn actions(graph: &CompactGraph) -> Option<String> {
    let real = graph.steps.iter().map(|s| &s.action.element).filter(|e| e.kind != ElementKind::Pseudo);
    let named = real.map(|e| format!("{} on {}", e.key, e.node.as_ref().map_or("?", |n| n.name.as_str())));
    Some(named.collect::<Vec<_>>().join(", ")).filter(|all| !all.is_empty())
}

/// A number for a plan and all that it rests on: the document without versions, times and the names of transitions.
fn fingerprint(input: &Document, actions: &str) -> u64 {
    let passes = |name: &str| {
        matches!(
            name,
            "num_updates"
                | "execution-date"
                | "cib-last-written"
                | "update-origin"
                | "update-client"
                | "update-user"
                | "crm-debug-origin"
                | "transition-key"
                | "transition-magic"
                | "call-id"
                | "last-rc-change"
                | "exec-time"
                | "queue-time"
                | "epoch"
        )
    };
    let is_time = |n: &XmlNode| input.attr(*n, "name").is_some_and(|name| name.starts_with("last-failure-"));
    let mut hasher = FxHasher::default();
    hasher.write(actions.as_bytes());
    for element in std::iter::once(input.root()).chain(input.descendants(input.root())).filter(|n| !is_time(n)) {
        hasher.write(input.name(element).as_bytes());
        for (name, value) in input.attrs(element).filter(|(name, _)| !passes(name)) {
            hasher.write(name.as_bytes());
            hasher.write_u8(1);
            hasher.write(value.as_bytes());
            hasher.write_u8(2);
        }
    }
    hasher.finish()
}

/// The first line in which a graph differs from the one that a tool computes from the same input, after that was
/// written to a file and read again.
fn difference(input: &Document, context: &PlanContext, planned: &CompactGraph, utc_offset: i32) -> Option<String> {
    let expected = || -> Result<CompactGraph, Box<dyn std::error::Error>> {
        let stored = Document::parse_with(&input.write(), &Limits::file())?;
        let cib = prepare(stored)?;
        let options = Options { utc_offset, ..Options::default() };
        Ok(plan_transition(&cib, context, &options)?.graph)
    };
    let mut expected = match expected() {
        Ok(graph) => graph,
        Err(error) => return Some(error.to_string()),
    };
    expected.header.transition_id = planned.header.transition_id;
    if expected == *planned {
        return None;
    }
    let (planned, expected) = (planned.write(), expected.write());
    let mut lines = planned.lines().zip(expected.lines()).filter(|(a, b)| a != b);
    let (a, b) = lines.next().unwrap_or(("one has more actions", "than the other"));
    Some(format!("{} / {}", a.trim(), b.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_for_a_document_that_was_not_prepared_is_found() {
        let stored = Document::parse(
            r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"
                execution-date="1700000000">
                 <configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled"
                     value="false"/>
                   </cluster_property_set></crm_config><nodes><node id="1" uname="n1"/></nodes><resources>
                   <master id="ms"><primitive id="db" class="ocf" provider="pacemaker"
                       type="Stateful"/></master></resources><constraints/>
                 </configuration>
                 <status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member"
                     expected="member"/></status></cib>"#,
        )
        .unwrap();
        let context = PlanContext::default();
        let graph_of = |cib: &Document| plan_transition(cib, &context, &Options::at(1_700_000_000)).unwrap().graph;
        assert!(difference(&stored, &context, &graph_of(&stored), 0).is_some());
        let cib = prepare(stored).unwrap();
        assert_eq!(difference(&cib, &context, &graph_of(&cib), 0), None);
    }

    #[test]
    fn a_plan_that_is_made_over_and_over_is_found() {
        let plan = |updates: u32, rc: u8| {
            let cib = format!(
                r#"<cib num_updates="{updates}"><status><lrm_rsc_op id="db_last_0" rc-code="{rc}" call-id="{updates}"/>
                     <nvpair id="x" name="last-failure-db#start_0" value="{updates}"/></status></cib>"#
            );
            fingerprint(&Document::parse(&cib).unwrap(), "db_start_0 on n1")
        };
        let found = |pause: u64, rc: fn(u32) -> u8| {
            let mut repeats = Repeats::default();
            (0..100).find(|&i| repeats.note(Duration::from_secs(pause * u64::from(i)), plan(i, rc(i))))
        };
        assert_eq!(found(0, |_| 1), Some(19));
        assert_eq!(found(1, |i| (i % 2) as u8), Some(38), "in turn with another one");
        assert_eq!(found(0, |i| i as u8), None, "the history changes");
        assert_eq!(found(10, |_| 1), None, "it takes its time");
    }
}
