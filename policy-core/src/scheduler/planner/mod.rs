//! The planner: Pacemaker's plan, corrected where it is unsafe, cannot finish or would be undone.
//!
//! It runs the scheduler, and checks the graph against the rules in `dependencies`, `limits`, `deadlocks`,
//! `colocations` and `safeguards`. A rule adds an ordering, blocks an action, or asks for a *revision*, with which the
//! scheduler runs again. Then `settling` looks at the plans that would follow, `postponement` lets changes wait for
//! unmanaged dependents, and `withhold` leaves out what depends on unfinished actions.

mod blocked;
mod causes;
mod colocations;
mod deadlocks;
mod dependencies;
mod guests;
mod handovers;
mod limits;
mod migrations;
mod orderings;
mod outstanding;
mod postponement;
mod prerequisites;
mod presence;
mod probes;
mod quorum;
mod renames;
pub(crate) mod reprobes;
mod reservations;
mod revisions;
mod safeguards;
mod settling;
mod surplus;
mod unprobed;
mod urgency;
mod withhold;

pub(super) use dependencies::{Dependency, dependencies, ordered_pairs};
pub(crate) use orderings::correct_orderings;
pub(super) use prerequisites::keep_prerequisites_outside;
pub(crate) use presence::Level;
pub(crate) use revisions::Revision;
pub(super) use revisions::{Revisions, revise_actions};
pub(super) use urgency::{must_end_despite, without_ticket};
pub(crate) use withhold::pending_actions;

use super::actions::{ends_migration, finish_migrations};
use super::graph::{Action, CompactGraph, Step};
use super::model::{ActionKey, Document, Model, Role};
use super::placement::{pins::Placements, switchovers};
use super::prepare::exclude_newcomers;
use super::{Error, Options};
use guests::reconnect_guests;
use presence::fences;
use safeguards::Safeguards;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// How often the scheduler runs for one plan at most. The actions that still call for a revision are then blocked.
const MAX_ATTEMPTS: usize = 64;

/// What a coordinator knows beyond the CIB. The default suits a caller that has only the CIB.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct PlanContext {
    /// The ids of the nodes that a partition with quorum may take to be down, such as those that have joined this one
    /// since it lost quorum. Without quorum, no resource moves to them.
    pub newcomers: Vec<u32>,
    /// The names of nodes to fence if they are offline, although the status shows them as cleanly down ([OW-8]).
    pub required_fencing: Vec<String>,
    /// The actions of earlier transitions that have not ended. What depends on them is left out ([CT-5.16]).
    pub unfinished: Vec<Action>,
    /// The switchovers that the last plan has passed on ([CT-5.17]).
    pub switchovers: Vec<super::Switchover>,
    /// The instances that hold a disk or address which their resources have given up ([OW-12]).
    #[doc(hidden)]
    pub outdated: Vec<super::holdings::Outdated>,
}

/// The result of [`plan_transition`].
#[derive(Debug)]
#[non_exhaustive]
pub struct TransitionPlan {
    /// All data and decisions. A blocked action is not runnable in it, and has its reason.
    pub model: Model,
    /// The actions to execute, in any order that their inputs allow. Each of them can be reached.
    pub graph: CompactGraph,
    /// Which actions are blocked and why, as text for an administrator.
    pub blocked: Vec<String>,
    /// The actions that are under way according to the status, such as `db_start_0 on n1`.
    pub pending: Vec<String>,
    /// The resources that wait for an administrator, each with the reason: for a dependent that is unmanaged or blocked,
    /// or for the disk or address of an instance that cannot be stopped.
    pub waiting: BTreeMap<String, String>,
    /// The cycles of orderings whose actions are blocked. Each action waits for the next, and the last for the first.
    pub(crate) cycles: Vec<Vec<Action>>,
}

/// Plans the next transition from a [prepared](crate::prepare) document, as a running coordinator executes it.
///
/// This is the plan of [`schedule`](crate::pacemaker::schedule), unless that is wrong. In every order that the graph
/// allows, and wherever its execution ends, limits and mandatory orderings hold. Planning again after each transition
/// leads to a plan that changes nothing. The `recheck_by` of the graph's header says when time alone can change the
/// result.
///
/// It usually costs one run of the scheduler, and two if it moves a healthy resource. Corrections need further runs.
///
/// ```
/// use policy_core::{Cluster, Options, PlanContext, plan_transition};
///
/// let cib = Cluster::new().online("m1").service("db", "systemd:postgresql").to_cib()?;
/// let plan = plan_transition(&cib, &PlanContext::default(), &Options::at(1_800_000_000))?;
/// assert!(plan.graph.steps.iter().any(|step| step.action.element.key == "db_start_0"));
/// assert!(plan.blocked.is_empty());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// [`Error`] if the document is not a CIB at all. Invalid parts of one are reported in [`Model::messages`] and skipped.
pub fn plan_transition(prepared: &Document, context: &PlanContext, options: &Options) -> Result<TransitionPlan, Error> {
    let (planner, no_pins, mut cib) = (Planner { context, options }, Placements::new(), Cow::Borrowed(prepared));
    if !context.newcomers.is_empty() {
        exclude_newcomers(cib.to_mut(), &context.newcomers, options);
    }
    let read = planner.read(&cib, &no_pins, Revisions::new())?;
    let (cib, read) = reconnect_guests(&cib, &read, options).map_or((cib, Some(read)), |it| (Cow::Owned(it), None));
    let draft = planner.draft(&cib, &no_pins, read)?;
    Ok(planner.settle(&cib, draft)?.finish(&context.unfinished))
}

struct Planner<'a> {
    context: &'a PlanContext,
    options: &'a Options,
}

/// A plan whose safeguards have yet to be applied to its graph.
struct Draft {
    model: Model,
    graph: CompactGraph,
    safeguards: Safeguards,
}

impl Planner<'_> {
    fn read(&self, cib: &Document, pins: &Placements, revisions: Revisions) -> Result<Model, Error> {
        Model::read_with(cib, self.options, |strict| {
            strict.enabled = true;
            strict.fencing.extend(self.context.required_fencing.iter().cloned());
            strict.outdated.clone_from(&self.context.outdated);
            strict.switchovers.clone_from(&self.context.switchovers);
            strict.pins.clone_from(pins);
            strict.revisions = revisions;
            strict.reprobes = reprobes::Reprobes::read(cib);
        })
    }

    /// A plan with the reservations that make it better. `read` saves reading the document for the first run.
    fn draft(&self, cib: &Document, pins: &Placements, read: Option<Model>) -> Result<Draft, Error> {
        let model = read.map_or_else(|| self.read(cib, pins, Revisions::new()), Ok)?;
        let draft = self.revise(cib, pins, model)?;
        reservations::candidates(&draft.model).try_fold(draft, |draft, candidate| {
            let other = self.revise(cib, pins, self.read(cib, pins, candidate)?)?;
            Ok(if reservations::is_better(&other.model, &draft.model) { other } else { draft })
        })
    }

    /// Runs the scheduler until no rule asks for a revision.
    fn revise(&self, cib: &Document, pins: &Placements, mut model: Model) -> Result<Draft, Error> {
        let mut attempts = 0;
        loop {
            let (graph, safeguards) = model.decide_with_safeguards();
            let new = model.next_revisions(&graph);
            attempts += 1;
            let known = &model.strict.reprobes.needs;
            let is_final = new.is_empty() && !model.strict.reprobes.recorded.is_empty();
            let needs = if is_final { known.clone().with(&model) } else { known.clone() };
            if (new.is_empty() && needs == *known) || attempts == MAX_ATTEMPTS || self.options.wants.location_only {
                return Ok(Draft { model, graph, safeguards });
            }
            let rank = new.keys().map(|it| it.rank()).min();
            let mut revisions = std::mem::take(&mut model.strict.revisions);
            revisions.extend(new);
            revisions.retain(|it, _| rank.is_none_or(|rank| it.rank() <= rank));
            model = self.read(cib, pins, revisions)?;
            model.strict.reprobes.needs = needs;
        }
    }
}

impl Draft {
    fn finish(self, unfinished: &[Action]) -> TransitionPlan {
        let Draft { mut model, mut graph, mut safeguards } = self;
        safeguards.postpone(&mut model, &mut graph);
        // The steps that finish migrations wait for unfinished actions, and then count as such themselves.
        let (ids, mut finishing) = (finish_migrations(&mut model, &mut graph), Vec::new());
        safeguards.withhold(&model, &graph, unfinished);
        if !ids.is_empty() {
            let mut allowed = graph.clone();
            safeguards.apply(&mut allowed);
            finishing.extend(allowed.steps.into_iter().filter(|step| ids.contains(&step.action.element.id)));
            let all = unfinished.iter().chain(finishing.iter().map(|step| &step.action));
            safeguards.withhold(&model, &graph, &Vec::from_iter(all.cloned()));
        }
        safeguards.apply(&mut graph);
        graph.steps.retain(|step| !ids.contains(&step.action.element.id));
        // A fencing may end what has blocked an action, and a stop may end a cycle.
        let stops = |it: &Step| it.action.primitive.is_some() && it.action.element.operation == "stop";
        let unblocks = |it: &Step| fences(it) || (stops(it) && !safeguards.cycles.is_empty());
        let unblocks = !safeguards.blocked.is_empty() && graph.steps.iter().any(unblocks);
        graph.needs_next_plan = unblocks || !finishing.is_empty() || ends_migration(&model, &graph);
        graph.needs_next_plan |= colocations::are_left_open(&model, &graph);
        graph.steps.append(&mut finishing);
        switchovers::pass_on(&model, unfinished, &mut graph);
        graph.header.recheck_by = model.next_expiry();
        let Safeguards { blocked, reasons, postponed, pending, cycles, .. } = safeguards;
        let mut reasons = Vec::from_iter(reasons.into_iter().map(|it| it.1));
        reasons.extend(BTreeSet::from_iter(postponed.values().cloned()));
        let waiting = handovers::waiting(&model, &blocked).into_iter().chain(postponed).collect();
        blocked.iter().for_each(|(&a, reason)| revisions::block(&mut model, a, reason));
        let will_be_promoted = |r| model.leaves(r).into_iter().any(|leaf| model[leaf].next_role == Role::Promoted);
        for (&revision, reason) in &model.strict.revisions {
            let name = match revision {
                Revision::Hold(r, level) => ActionKey::of(level.tasks()[0]).text(model.id(r), &model.symbols),
                Revision::SkipRestart(r, _) if model[r].is_primitive() => format!("the restart of {}", model.id(r)),
                Revision::Ban(r, Level::Promoted, node) if !will_be_promoted(r) => {
                    format!("the promotion of {} on {}", model.id(r), model.node_name(node))
                }
                _ => continue,
            };
            reasons.push(format!("{name} is blocked: {reason}"));
        }
        reasons.extend(urgency::left_without_ticket(&model));
        TransitionPlan { model, graph, blocked: reasons, pending, waiting, cycles }
    }
}
