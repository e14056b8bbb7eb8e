//! A schedule with typed queries.

mod capacity;
mod change;
mod places;
mod problem;
mod step;
mod summary;

pub use change::Change;
pub use places::{Difference, Place, Shift};
pub use problem::{Circle, Problem};
pub use step::Step;

use crate::display::report::{self, Report};
use crate::display::simulate::{Copy, execute_compact};
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::model::{Model, Wants};
use crate::{Cluster, Error, Options, PlanContext, TransitionPlan, plan_transition};
use cib_core::Document;
use core::fmt;
use places::{Places, joined};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Where everything will run, what changes, and the steps that lead there. [`Cluster::plan`] makes it.
///
/// It is displayed as its fencing, changes and problems, one in a line. For scores and the transition graph,
/// give [`Cluster::to_cib`] to [`plan_transition`].
///
/// ```
/// use policy_core::{Change, Cluster};
///
/// let cluster = Cluster::new().online("m1").standby("m2").service("db", "systemd:postgresql").running("db", "m2");
/// let plan = cluster.plan(1_800_000_000)?;
/// for change in plan.changes() {
///     match change {
///         Change::Start { service, on, .. } => println!("{service} comes up on {on}"),
///         Change::Move { service, from, to, .. } => println!("{service} leaves {from} for {to}"),
///         other => println!("{other}"),
///     }
/// }
/// let steps: Vec<String> = plan.steps().iter().map(|step| step.to_string()).collect();
/// assert_eq!(steps, ["probe db on m1", "stop db on m2", "start db on m1"]);
/// # Ok::<(), policy_core::ClusterError>(())
/// ```
#[derive(Clone)]
pub struct Plan {
    places: Places,
    changes: Vec<Change>,
    steps: Vec<Step>,
    /// The number of steps in each stage.
    stages: Vec<usize>,
    problems: Vec<Problem>,
    valid_until: Option<SystemTime>,
    input: Arc<Input>,
    applied: Cluster,
}

/// What the plan was made from. Recording reasons takes time, so it is scheduled again when somebody asks for them.
struct Input {
    cib: Document,
    options: Options,
    with_reasons: OnceLock<Option<Model>>,
    places: OnceLock<Places>,
}

impl Plan {
    pub(crate) fn new(cib: Document, now: i64, resume: impl FnOnce(Document) -> Cluster) -> Result<Plan, Error> {
        let options = Options::at(now);
        let mut transition = plan_transition(&cib, &PlanContext::default(), &options)?;
        let stuck = step::Stuck::of(&transition.model, &transition.cycles);
        let (changes, left_out) = summary::changes(&mut transition, &stuck.actions);
        let TransitionPlan { model, graph, .. } = transition;
        let sequence = Sequence::of(&graph);
        let stages = step::stages(&graph, &sequence);

        let cycles = if stuck.cycles.is_empty() { problem::ordering_cycles(&cib) } else { stuck.cycles };
        let mut problems: Vec<Problem> = cycles.into_iter().map(Problem::Circle).collect();
        problems
            .extend(problem::unknown_nodes(&cib, &model).into_iter().chain(problem::configuration_problems(&model)));
        problems.extend(problem::services_on_unknown_nodes(&cib, &model));
        problems.extend(problem::blocked_services(&model).chain(left_out));

        let mut after = cib.clone();
        execute_compact(&mut Copy::new(&mut after, now, false), &model, &graph, &[], &mut Report::new());
        Copy::new(&mut after, now, false).tidy_up(&model, sequence.order.iter().map(|&at| &graph.steps[at].action));
        let result = Model::read(&after, &options)?;
        problems.extend(capacity::problems(&result));
        let expiry = graph.header.recheck_by;
        Ok(Plan {
            places: Places::read(&result),
            changes,
            stages: stages.iter().map(Vec::len).collect(),
            steps: stages.into_iter().flatten().chain(stuck.steps).collect(),
            problems,
            valid_until: expiry.and_then(|at| UNIX_EPOCH.checked_add(Duration::from_secs(at.try_into().ok()?))),
            input: Arc::new(Input { cib, options, with_reasons: OnceLock::new(), places: OnceLock::new() }),
            applied: resume(after),
        })
    }

    /// The node on which a service or group runs when all steps are taken; `None` if it will not run, or is not known.
    /// For a clone it is the node of the promoted copy, or else the first of its [`places`](Self::places).
    #[must_use]
    pub fn place(&self, resource: &str) -> Option<&str> {
        self.places.of(resource).iter().min_by_key(|place| !place.promoted).map(|place| place.node.as_str())
    }

    /// All nodes on which a resource will run, by name. A group or clone runs where any of its services does.
    #[must_use]
    pub fn places(&self, resource: &str) -> Vec<&str> {
        self.places.of(resource).iter().map(|place| place.node.as_str()).collect()
    }

    /// The nodes on which a promotable clone will be promoted, by name.
    #[must_use]
    pub fn promoted(&self, clone: &str) -> Vec<&str> {
        self.places.of(clone).iter().filter(|place| place.promoted).map(|place| place.node.as_str()).collect()
    }

    /// All services by name, each with the places where it will run.
    pub fn services(&self) -> impl Iterator<Item = (&str, &[Place])> {
        self.places.services.iter().map(|(name, places)| (name.as_str(), places.as_slice()))
    }

    /// The services that will run on a node, by name.
    #[must_use]
    pub fn services_on(&self, node: &str) -> Vec<&str> {
        let is_there = |place: &Place| place.node.eq_ignore_ascii_case(node);
        self.services().filter(|(_, places)| places.iter().any(is_there)).map(|(name, _)| name).collect()
    }

    /// The services that will run nowhere, by name. [`why`](Self::why) has the reasons.
    #[must_use]
    pub fn unplaced(&self) -> Vec<&str> {
        self.services().filter(|(_, places)| places.is_empty()).map(|(name, _)| name).collect()
    }

    /// Where a resource runs before any step is taken, by the name of the node. That includes lost nodes that are not
    /// fenced yet.
    #[must_use]
    pub fn running(&self, resource: &str) -> &[Place] {
        let Input { cib, options, places, .. } = &*self.input;
        places.get_or_init(|| Model::read(cib, options).map(|m| Places::read(&m)).unwrap_or_default()).of(resource)
    }

    /// When to plan again if nothing else happens, because a failure expires or a rule with dates changes its result.
    /// `None` if time alone changes nothing.
    #[must_use]
    pub fn valid_until(&self) -> Option<SystemTime> {
        self.valid_until
    }

    /// The nodes that are fenced.
    #[must_use]
    pub fn fenced(&self) -> Vec<&str> {
        self.steps
            .iter()
            .filter_map(|step| if let Step::Fence { node } = step { Some(node.as_str()) } else { None })
            .collect()
    }

    /// What happens to the services that do not stay as they are, in the order of the configuration. Changes that are
    /// not possible are among the [`problems`](Self::problems) instead.
    #[must_use]
    pub fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// All steps, each after those that it waits for. Steps that a cycle blocks come last, as [`Step::Never`].
    #[must_use]
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// The steps that can be taken, in stages: those of one stage may run at the same time, when all earlier stages are
    /// complete.
    pub fn stages(&self) -> impl Iterator<Item = &[Step]> {
        self.stages.iter().scan(self.steps(), |rest, &count| rest.split_off(..count))
    }

    /// Ordering cycles, constraints without effect, exceeded capacities and blocked changes. Empty for a sound cluster.
    #[must_use]
    pub fn problems(&self) -> &[Problem] {
        &self.problems
    }

    /// Says in sentences why a resource is placed where it is and not on the other nodes, or why it does not run;
    /// `None` if it is not known.
    #[must_use]
    pub fn why(&self, resource: &str) -> Option<String> {
        let Input { cib, options, with_reasons, .. } = &*self.input;
        let schedule = || {
            let options = Options { wants: Wants { trace: true, ..Wants::default() }, ..options.clone() };
            Some(plan_transition(cib, &PlanContext::default(), &options).ok()?.model)
        };
        let m = with_reasons.get_or_init(schedule).as_ref()?;
        let all = m.top.iter().flat_map(|&top| m.family(top));
        let copies = all.filter(|&r| m.text(m[r].xml_id) == resource || m.id(r) == resource);
        let mut text = copies.map(|r| report::why(m, r, None)).reduce(|text, more| text + &more)?;
        let stuck = self.steps.iter().filter(|step| stuck_service(step) == Some(resource));
        text.extend(stuck.map(|step| format!("  But the cluster {step}.\n")));
        Some(text)
    }

    /// The services that end up elsewhere, or in another role, than with an earlier plan.
    #[must_use]
    pub fn difference(&self, earlier: &Plan) -> Difference {
        self.places.difference(&earlier.places)
    }

    /// The cluster as it is when all steps have succeeded. Declare further events, and plan again.
    pub fn apply(&self) -> Cluster {
        self.applied.clone()
    }
}

/// The service that a step would start, stop, promote or demote, if it could run.
fn stuck_service(step: &Step) -> Option<&str> {
    let Step::Never { step, .. } = step else { return None };
    match &**step {
        Step::Start { service, .. } | Step::Stop { service, .. } => Some(service),
        Step::Promote { service, .. } | Step::Demote { service, .. } => Some(service),
        _ => None,
    }
}

/// Plans are equal if they have the same steps, problems and result.
impl PartialEq for Plan {
    fn eq(&self, other: &Plan) -> bool {
        (&self.steps, &self.problems, &self.places) == (&other.steps, &other.problems, &other.places)
    }
}

impl fmt::Debug for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Plan { changes, steps, problems, .. } = self;
        f.debug_struct("Plan")
            .field("changes", changes)
            .field("steps", steps)
            .field("problems", problems)
            .finish_non_exhaustive()
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines: Vec<String> = self.fenced().iter().map(|node| format!("fence {node}")).collect();
        lines.extend(self.changes.iter().map(Change::to_string));
        lines.extend(self.problems.iter().map(|problem| format!("problem: {problem}")));
        f.write_str(&joined(&lines, "\n", "nothing changes"))
    }
}
