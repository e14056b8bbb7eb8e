//! Repeated planning comes to rest.
//!
//! Placement depends on where resources are, so one plan can undo another, for ever. The planner keeps no state from
//! which it could notice that. So before it takes a healthy resource from a node, it simulates the plans that would
//! follow. What they would bring back is pinned to its node.

use super::dependencies::is_promotable;
use super::presence::{Level, action_of, presences, primitives};
use super::{Draft, Planner};
use crate::Error;
use crate::display::report::Report;
use crate::display::simulate::{Copy, execute_compact};
use crate::scheduler::graph::{CompactGraph, Step};
use crate::scheduler::model::{Document, Model, ResourceFlags, Task};
use crate::scheduler::placement::pins::{Placements, placement};

/// How many plans are simulated ahead.
const HORIZON: i64 = 12;
/// How often pins are added, because those so far make other resources oscillate.
const MAX_ROUNDS: usize = 6;

fn placements(m: &Model, after: bool) -> Placements {
    let configured = primitives(m).filter(|&r| !m[r].is(ResourceFlags::REMOVED) || m[r].parent.is_some());
    let all = configured.flat_map(|r| Level::ALL.into_iter().flat_map(move |level| presences(m, r, level)));
    let held = all.filter(|it| if after { it.after() } else { it.before });
    held.map(|it| placement(m, it.resource, it.level, it.node)).collect()
}

/// The placements that a plan gives up, although the resources are healthy and allowed on their nodes.
fn given_up(m: &Model) -> Placements {
    let all = m.strict.may_stay.iter().flat_map(|&r| Level::ALL.into_iter().flat_map(move |it| presences(m, r, it)));
    all.filter(|it| !it.after()).map(|it| placement(m, it.resource, it.level, it.node)).collect()
}

enum Forecast {
    Rests(Placements),
    /// These states follow each other for ever.
    Oscillates(Vec<Placements>),
}

fn varying(states: &[Placements]) -> Placements {
    states.iter().flatten().filter(|it| states.iter().any(|state| !state.contains(it))).copied().collect()
}

impl Planner<'_> {
    /// The draft itself, or one with pins if the following plans would undo it.
    pub(super) fn settle(&self, cib: &Document, mut draft: Draft) -> Result<Draft, Error> {
        let mut pins = Placements::new();
        for _ in 0..MAX_ROUNDS {
            let given_up = given_up(&draft.model);
            if given_up.is_empty() {
                break;
            }
            match self.forecast(cib, &draft, &pins)? {
                Forecast::Oscillates(states) => {
                    let mut varying = varying(&states);
                    // If their pins do not help, something that they depend on gives way. So pin all that remains.
                    if varying.is_subset(&pins) {
                        varying = placements(&draft.model, true);
                    }
                    if varying.is_subset(&pins) {
                        break;
                    }
                    pins.extend(varying);
                    draft = self.draft(cib, &pins, None)?;
                }
                Forecast::Rests(end) if end.is_disjoint(&given_up) => break,
                Forecast::Rests(end) => {
                    // A detour is left out only if the cluster gets to the same state, and nothing else takes one.
                    pins.extend(end.intersection(&given_up));
                    let direct = self.draft(cib, &pins, None)?;
                    let is_same = self::given_up(&direct.model).intersection(&end).all(|it| given_up.contains(it))
                        && matches!(self.forecast(cib, &direct, &pins)?, Forecast::Rests(it) if it == end);
                    return Ok(if is_same { direct } else { draft });
                }
            }
        }
        Ok(draft)
    }

    /// Simulates a graph, and makes the next plan.
    fn draft_after(
        &self,
        cib: &mut Document,
        (m, now): (&Model, i64),
        graph: &CompactGraph,
        pins: &Placements,
    ) -> Result<Draft, Error> {
        execute_compact(&mut Copy::new(cib, now, false), m, graph, &[], &mut Report::new());
        self.draft(cib, pins, None)
    }

    fn forecast(&self, cib: &Document, first: &Draft, pins: &Placements) -> Result<Forecast, Error> {
        let (mut cib, mut next) = (cib.clone(), None);
        let mut states = vec![placements(&first.model, false)];
        for round in 1..=HORIZON {
            let Draft { model, graph, safeguards } = next.as_ref().unwrap_or(first);
            let state = placements(model, true);
            match states.iter().position(|earlier| *earlier == state) {
                Some(at) if at + 1 == states.len() => return Ok(Forecast::Rests(state)),
                Some(at) => return Ok(Forecast::Oscillates(states.split_off(at))),
                None => states.push(state),
            }
            let (mut graph, now) = (graph.clone(), model.now.saturating_add(round));
            safeguards.apply(&mut graph);
            // The agent of a promotable clone deletes its score when it stops, which aborts the transition.
            let task = |step: &Step| model[action_of(step)].task;
            let deletes_score = |step: &Step| model[action_of(step)].resource.is_some_and(|r| is_promotable(model, r));
            if round == 1 && graph.steps.iter().any(|step| task(step) == Task::Stop && deletes_score(step)) {
                let mut stops = graph.clone();
                stops.steps.retain(|step| !matches!(task(step), Task::Start | Task::MigrateTo));
                let again = placements(&self.draft_after(&mut cib.clone(), (model, now), &stops, pins)?.model, true);
                if given_up(model).is_subset(&again) && again.len() >= states[1].len() {
                    return Ok(Forecast::Oscillates(states));
                }
            }
            next = Some(self.draft_after(&mut cib, (model, now), &graph, pins)?);
        }
        Ok(Forecast::Oscillates(states.split_off(states.len() / 2)))
    }
}
