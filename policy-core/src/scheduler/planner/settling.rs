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
use crate::scheduler::placement::pins::{Placement, Placements, placement};
use std::collections::BTreeMap;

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
    /// These states follow each other, and the last one lasts.
    Rests(Vec<Placements>),
    /// These states follow each other for ever.
    Oscillates(Vec<Placements>),
}

fn departures(states: &[Placements]) -> impl Iterator<Item = &Placement> {
    states.array_windows().flat_map(|[before, after]| before.difference(after))
}

/// Whether each role of a primitive occurs as often in `all` as in `others`, on whichever nodes.
fn covers<'a>(all: impl Iterator<Item = &'a Placement>, others: impl Iterator<Item = &'a Placement>) -> bool {
    let mut counts = BTreeMap::new();
    all.for_each(|it| *counts.entry((it.0, it.1)).or_insert(0) += 1);
    others.for_each(|it| *counts.entry((it.0, it.1)).or_insert(0) -= 1);
    counts.values().all(|&count| count >= 0)
}

/// An agent deletes its promotion score when it stops, which aborts the transition.
fn deletes_score(m: &Model, step: &Step) -> bool {
    let action = &m[action_of(step)];
    let has_score = |(r, node)| m.attribute(node, format!("master-{}", m.text(m.history_name(r))).as_str()).is_some();
    action.task == Task::Stop
        && action.resource.filter(|&r| is_promotable(m, r)).zip(action.node).is_some_and(has_score)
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
                    let is_varying = |it: &&Placement| states.iter().any(|state| !state.contains(it));
                    let mut varying = Placements::from_iter(states.iter().flatten().filter(is_varying).copied());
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
                Forecast::Rests(states) => {
                    let end = &states[states.len() - 1];
                    if end.is_disjoint(&given_up) {
                        break;
                    }
                    // A detour is left out only if as much runs in the end, and nothing else moves more.
                    pins.extend(end.intersection(&given_up));
                    let direct = self.draft(cib, &pins, None)?;
                    let is_shorter = matches!(self.forecast(cib, &direct, &pins)?, Forecast::Rests(it)
                        if covers(it[it.len() - 1].iter(), end.iter()) && covers(departures(&states), departures(&it)));
                    return Ok(if is_shorter { direct } else { draft });
                }
            }
        }
        Ok(draft)
    }

    fn forecast(&self, cib: &Document, first: &Draft, pins: &Placements) -> Result<Forecast, Error> {
        let (mut cib, mut next) = (cib.clone(), None);
        let mut states = vec![placements(&first.model, false)];
        for round in 1..=HORIZON {
            let Draft { model, graph, safeguards } = next.as_ref().unwrap_or(first);
            let state = placements(model, true);
            match states.iter().position(|earlier| *earlier == state) {
                Some(at) if at + 1 == states.len() => return Ok(Forecast::Rests(states)),
                Some(at) => return Ok(Forecast::Oscillates(states.split_off(at))),
                None => states.push(state),
            }
            let (mut graph, now) = (graph.clone(), model.now.saturating_add(round));
            safeguards.apply(&mut graph);
            let draft_after = |cib: &mut Document, graph: &CompactGraph| {
                execute_compact(&mut Copy::new(cib, now, false), model, graph, &[], &mut Report::new());
                self.draft(cib, pins, None)
            };
            if round == 1 && graph.steps.iter().any(|step| deletes_score(model, step)) {
                let mut stops = graph.clone();
                stops.steps.retain(|step| !matches!(model[action_of(step)].task, Task::Start | Task::MigrateTo));
                let again = placements(&draft_after(&mut cib.clone(), &stops)?.model, true);
                if given_up(model).is_subset(&again) && covers(again.iter(), states[1].iter()) {
                    return Ok(Forecast::Oscillates(states));
                }
            }
            next = Some(draft_after(&mut cib, &graph)?);
        }
        Ok(Forecast::Oscillates(states.split_off(states.len() / 2)))
    }
}
