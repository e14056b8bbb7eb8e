//! A schedule with typed queries.

mod capacity;
mod change;
mod outage;
mod places;
mod problem;
mod step;
mod summary;
mod why;

pub use change::Change;
pub(crate) use places::Places;
pub use places::{Difference, Place, Shift};
pub use problem::{Cycle, Misconfiguration, Omission, Problem};
pub(crate) use step::stages;
pub use step::{Notice, Step};
pub use why::{Verdict, Why};

use crate::cluster::{Situation, State};
use crate::scheduler::model::{Model, Wants};
use crate::{Cluster, ClusterError, Options};
use core::fmt;
use places::joined;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Where everything will run, what changes, and the steps that lead there. [`Cluster::plan`] makes it.
///
/// It is displayed as its fencing, changes and problems, one in a line. For scores and the transition graph,
/// give [`Cluster::to_cib`] to [`plan_transition`](crate::plan_transition).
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
/// assert_eq!(steps, ["probe db on m1", "stop db on m2", "start db on m1", "monitor db on m1 every 10s"]);
/// # Ok::<(), policy_core::ClusterError>(())
/// ```
#[derive(Clone)]
pub struct Plan {
    places: Places,
    changes: Vec<Change>,
    steps: Vec<Step>,
    /// The number of steps in each stage.
    stages: Vec<usize>,
    ready: Vec<Step>,
    under_way: Vec<Step>,
    monitors: Vec<Step>,
    problems: Vec<Problem>,
    valid_until: Option<SystemTime>,
    input: Arc<Input>,
    applied: State,
}

/// Where the execution of plans stands.
pub(crate) struct Progress {
    /// The steps that have not begun.
    pub(crate) stages: Vec<Vec<Step>>,
    pub(crate) ready: Vec<Step>,
    pub(crate) under_way: Vec<Step>,
    pub(crate) monitors: Vec<Step>,
}

/// What the plan was made from. Recording reasons takes time, so it is scheduled again when somebody asks for them.
struct Input {
    state: State,
    /// The cluster when the steps under way have succeeded.
    situation: Situation,
    now: i64,
    with_reasons: OnceLock<Option<Model>>,
    places: OnceLock<Places>,
}

impl Input {
    fn places(&self) -> &Places {
        self.places.get_or_init(|| self.state.model(self.now).map(|m| Places::read(&m)).unwrap_or_default())
    }
}

impl Plan {
    pub(crate) fn new(state: &State, now: i64) -> Result<Plan, ClusterError> {
        let outlook = state.outlook(now)?;
        let situation = outlook.situation(now)?;
        let input =
            Input { state: state.clone(), situation, now, with_reasons: OnceLock::new(), places: OnceLock::new() };
        let Situation { cib, unfenced, .. } = &input.situation;
        let mut transition = input.situation.plan(&Options::at(now))?;
        let stuck = step::Stuck::of(&transition.model, &transition.cycles);
        let (changes, left_out) = summary::changes(&mut transition, &stuck.actions);
        let model = &transition.model;

        let cycles = if stuck.cycles.is_empty() { problem::ordering_cycles(cib) } else { stuck.cycles };
        let mut problems: Vec<Problem> = cycles.into_iter().map(Problem::Cycle).collect();
        problems.extend(unfenced.iter().map(|node| Problem::Unfenced { node: node.clone() }));
        problems.extend(problem::unknown_nodes(cib, model).into_iter().chain(problem::configuration_problems(model)));
        problems.extend(problem::services_on_unknown_nodes(cib, model));
        problems.extend(problem::blocked_services(model).chain(left_out));

        let (applied, result) = outlook.after(model, &transition.graph, now)?;
        let places = Places::read(&result);
        problems.extend(capacity::problems(&result));
        problems.extend(outage::without_room(model, &changes, &places, &problems));
        let is_scored = |clone: &str| !state.has_agents() || !input.places().of(clone).is_empty();
        problems.extend(outage::without_primary(&result, &problems, is_scored));

        let expiry = transition.graph.header.recheck_by;
        let Progress { stages, ready, under_way, monitors } = state.progress(transition, cib, now)?;
        Ok(Plan {
            places,
            changes,
            stages: stages.iter().map(Vec::len).collect(),
            steps: stages.into_iter().flatten().chain(stuck.steps).collect(),
            ready,
            under_way,
            monitors,
            problems,
            valid_until: expiry.and_then(|at| UNIX_EPOCH.checked_add(Duration::from_secs(at.try_into().ok()?))),
            input: Arc::new(input),
            applied,
        })
    }

    /// The steps that may begin now, all at the same time. Report each with [`Cluster::begun`] and [`Cluster::ended`],
    /// and plan again. The cluster is at rest when none is ready and none is [under way](Self::under_way).
    pub fn ready(&self) -> impl ExactSizeIterator<Item = &Step> {
        self.ready.iter()
    }

    /// The steps that have [begun](Cluster::begun) and not ended. The rest of the plan assumes that they succeed. A
    /// program that has restored its cluster must still report their results.
    pub fn under_way(&self) -> impl ExactSizeIterator<Item = &Step> {
        self.under_way.iter()
    }

    /// The [`Step::Monitor`]s that have begun and are still in effect. Report their checks with [`Cluster::ended`].
    pub fn monitors(&self) -> impl ExactSizeIterator<Item = &Step> {
        self.monitors.iter()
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
        self.input.places().of(resource)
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

    /// All steps that have not begun, each after those that it waits for. Steps that a cycle blocks come last, as
    /// [`Step::Never`].
    #[must_use]
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// The steps that can be taken, in stages: those of one stage may run at the same time, when all earlier stages are
    /// complete.
    pub fn stages(&self) -> impl Iterator<Item = &[Step]> {
        self.stages.iter().scan(self.steps(), |rest, &count| rest.split_off(..count))
    }

    /// Ordering cycles, constraints without effect, exceeded capacities, blocked changes and unwanted outages. Empty
    /// for a sound cluster.
    #[must_use]
    pub fn problems(&self) -> &[Problem] {
        &self.problems
    }

    /// Why a resource is placed where it is and not on the other nodes, or why it does not run; `None` if it is not
    /// known.
    #[must_use]
    pub fn why(&self, resource: &str) -> Option<Why> {
        let Input { situation, now, with_reasons, .. } = &*self.input;
        let options = Options { wants: Wants { trace: true, ..Wants::default() }, ..Options::at(*now) };
        let m = with_reasons.get_or_init(|| Some(situation.plan(&options).ok()?.model)).as_ref()?;
        Why::of(m, resource, &self.steps)
    }

    /// The services that end up elsewhere, or in another role, than with an earlier plan.
    #[must_use]
    pub fn difference(&self, earlier: &Plan) -> Difference {
        self.places.difference(&earlier.places)
    }

    /// The cluster as it is when all steps have succeeded. Declare further events, and plan again.
    pub fn apply(&self) -> Cluster {
        Cluster::of(self.applied.clone())
    }
}

/// Plans are equal if they have the same steps, problems and result.
impl PartialEq for Plan {
    fn eq(&self, other: &Plan) -> bool {
        (&self.steps, &self.problems, &self.places) == (&other.steps, &other.problems, &other.places)
            && (&self.ready, &self.under_way, &self.monitors) == (&other.ready, &other.under_way, &other.monitors)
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
