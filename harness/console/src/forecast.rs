//! Predicts what the scheduler would do with a CIB, and compares the result with the current state.

use super::snapshot::{Form, Resource, State, options};
use crate::error::SourceError;
use cib_core::xml::Document;
use harness_client::forecast::complete_pending;
use harness_node::SavedInput;
use policy_core::display::report::{Report, changes};
use policy_core::display::simulate;
use policy_core::{TransitionPlan, plan_transition, prepare};
use std::collections::{BTreeMap, BTreeSet};

/// Where a resource runs: its nodes, each with whether it is promoted there. `None` if it is not in the configuration.
pub(super) type Nodes = Option<Vec<(String, bool)>>;

/// A resource that is elsewhere than before: its id, where it was, and where it is.
pub(super) type Shift = (String, Nodes, Nodes);

/// What the scheduler would do.
#[derive(Debug, Default)]
pub(super) struct Forecast {
    /// Its actions, each in a line.
    pub(super) actions: Vec<String>,
    /// Resources that end up elsewhere.
    pub(super) places: Vec<Shift>,
}

/// Lets the scheduler decide, and carries that out on a copy.
///
/// # Errors
/// The document cannot be scheduled.
pub(super) fn predict(before: &State, cib: &Document) -> Result<Forecast, SourceError> {
    let (mut cib, options) = (prepare(cib.clone())?, options(false));
    complete_pending(&mut cib);
    let context = SavedInput::take_context(&mut cib);
    let TransitionPlan { mut model, graph, .. } = plan_transition(&cib, &context, &options)?;
    let mut summary = Report::of_elements("console");
    changes::summary(&mut model, &mut summary);
    let mut copy = simulate::Copy::new(&mut cib, options.clock, false);
    simulate::execute_compact(&mut copy, &model, &graph, &[], &mut Report::new());
    let actions = summary.elements().map(actions).unwrap_or_default();
    Ok(Forecast { actions, places: moved(before, &State::displayed(&cib, None)?) })
}

fn actions(doc: &Document) -> Vec<String> {
    let Some(section) = doc.child(doc.root(), "actions") else { return Vec::new() };
    let lines = doc.children(section).map(|action| {
        let attr = |name: &str| doc.attr(action, name).filter(|value| !value.is_empty());
        let reason = |before: &str| attr("reason").map(|reason| format!("{before} {reason}")).unwrap_or_default();
        if let Some(task) = attr("task") {
            return format!("{task} {}{}", attr("node").unwrap_or_default(), reason(":"));
        }
        let reason = reason(", due to");
        let known = ["action", "resource", "reason", "blocked"];
        let details = doc.attrs(action).filter(|(name, _)| !known.contains(name)).map(|(_, value)| value);
        let details = details.collect::<Vec<_>>().join(" → ");
        let blocked = if attr("blocked").is_some() { ", but it is blocked" } else { "" };
        format!(
            "{} {}: {details}{reason}{blocked}",
            attr("action").unwrap_or_default(),
            attr("resource").unwrap_or_default()
        )
    });
    lines.collect()
}

/// Where each resource is.
fn places(state: &State) -> BTreeMap<&str, Vec<(String, bool)>> {
    let mut places: BTreeMap<&str, Vec<(String, bool)>> = BTreeMap::new();
    let all = state.resources.iter().flat_map(Resource::all);
    for resource in all.filter(|one| one.form == Form::Primitive && (one.is_active() || !one.orphaned)) {
        let nodes = resource.nodes.iter().map(|node| (node.clone(), resource.role == "Promoted"));
        places.entry(&resource.id).or_default().extend(nodes);
    }
    places.values_mut().for_each(|nodes| nodes.sort());
    places
}

/// Resources that are elsewhere than before.
pub(super) fn moved(before: &State, after: &State) -> Vec<Shift> {
    let (old, new) = (places(before), places(after));
    let ids: BTreeSet<&str> = old.keys().chain(new.keys()).copied().filter(|id| old.get(id) != new.get(id)).collect();
    ids.into_iter().map(|id| (id.to_owned(), old.get(id).cloned(), new.get(id).cloned())).collect()
}
