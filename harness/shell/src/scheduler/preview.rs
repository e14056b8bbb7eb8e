//! The status of a CIB and the coordinator's plan for it, for the commands that show only a part of what `crm_simulate`
//! does.

use super::arguments::Arguments;
use super::run::{self, Outcome, Planner};
use cib_core::xml::{Document, Limits};
use harness_client::clock::local_now;
use harness_node::SavedInput;
use policy_core::display::report::changes::{self, Row};
use policy_core::display::report::{self, Display, Report};
use policy_core::display::simulate::{self, InjectError, Injections};
use policy_core::scheduler::model::Model;
use policy_core::{Options, PrepareError, TransitionPlan, plan_transition, prepare};

/// Why there is no preview.
#[derive(Debug, thiserror::Error)]
pub enum PreviewError {
    /// The CIB does not follow its schema.
    #[error(transparent)]
    Prepare(#[from] PrepareError),
    /// The scheduler cannot read it.
    #[error(transparent)]
    Schedule(#[from] policy_core::Error),
    /// A change does not fit it.
    #[error(transparent)]
    Inject(#[from] InjectError),
    /// Actions of the plan wait for each other.
    #[error("An invalid transition was produced")]
    InvalidTransition,
}

/// A CIB that is ready for the scheduler.
#[derive(Debug)]
pub struct Preview {
    cib: Document,
    options: Options,
    /// Whether unknown nodes get an entry in the configuration.
    adds_nodes: bool,
}

impl Preview {
    /// Prepares a CIB for the present, or a saved input for the time that it has recorded.
    pub fn new(cib: Document) -> Result<Preview, PreviewError> {
        let now = local_now();
        Preview::in_zone(cib, now.epoch_seconds(), |_| now.offset())
    }

    /// Like [`Preview::new`], with the `clock` and `zone` of [`run::run_in`].
    pub(crate) fn in_zone(cib: Document, clock: i64, zone: impl Fn(i64) -> i32) -> Result<Preview, PreviewError> {
        let cib = prepare(cib)?;
        let now = run::recorded_time(&cib, &zone);
        let options = Options { now, clock, utc_offset: zone(clock), ..Options::default() };
        Ok(Preview { cib, options, adds_nodes: false })
    }

    /// The lists of nodes and resources, indented by one level.
    pub fn status(&self) -> Result<String, PreviewError> {
        let mut model = self.model()?;
        Ok(indented(|report| report::status_sections(&mut model, &self.cib, Display::current(), report)))
    }

    /// The items of the list of resources, indented by one level. Empty if there are none.
    pub fn resources(&self) -> Result<String, PreviewError> {
        let model = self.model()?;
        Ok(indented(|report| report::resource_items(&model, Display::current(), report)))
    }

    /// The summary of the next transition.
    pub fn actions(mut self) -> Result<Vec<Row>, PreviewError> {
        Ok(changes::rows(&mut self.plan()?.model))
    }

    /// Changes the status.
    pub(crate) fn inject(&mut self, injections: &Injections) -> Result<(), PreviewError> {
        if injections.is_empty() {
            return Ok(());
        }
        let model = self.model()?;
        self.adds_nodes |= !injections.node_up.is_empty();
        Ok(simulate::try_inject(&mut self.copy(), &model, injections, &mut Report::new())?)
    }

    /// Simulates the next transition. Returns its summary and the resulting CIB.
    pub(crate) fn execute(mut self) -> Result<(Vec<Row>, Document), PreviewError> {
        let mut plan = self.plan()?;
        // The summary comes first, as in `crm_simulate`: it assigns nodes to actions without one [SM-6.6].
        let rows = changes::rows(&mut plan.model);
        let is_complete =
            simulate::execute_compact(&mut self.copy(), &plan.model, &plan.graph, &[], &mut Report::new());
        if is_complete { Ok((rows, self.cib)) } else { Err(PreviewError::InvalidTransition) }
    }

    fn model(&self) -> Result<Model, PreviewError> {
        Ok(Model::read(&self.cib, &self.options)?)
    }

    fn plan(&mut self) -> Result<TransitionPlan, PreviewError> {
        let context = SavedInput::take_context(&mut self.cib);
        Ok(plan_transition(&self.cib, &context, &self.options)?)
    }

    fn copy(&mut self) -> simulate::Copy<'_> {
        simulate::Copy::new(&mut self.cib, self.options.clock, self.adds_nodes)
    }
}

fn indented(write: impl FnOnce(&mut Report)) -> String {
    let mut report = Report::new();
    report.nest(write);
    report.output()
}

/// A whole run of `crm_simulate` on the text of a CIB at the current time, but with the coordinator's plan.
pub fn simulate(cib: &str, arguments: &Arguments) -> Outcome {
    let (now, stored) = (local_now(), Document::parse_with(cib, &Limits::file()));
    run::run_parsed(Planner::Coordinator, arguments, stored, now.epoch_seconds(), |_| now.offset())
}

#[cfg(test)]
mod tests {
    use super::*;
    use benches::cluster::{Cluster, State};

    #[test]
    fn each_part_is_that_of_a_whole_run() {
        let text = Cluster { nodes: 3, instances: 12, state: State::Steady }.write();
        let cib = Document::parse(&text).unwrap();
        let node = cib.descendants(cib.root()).find_map(|element| cib.attr(element, "uname")).unwrap();
        let injections = Injections { node_fail: vec![node.to_owned()], ..Injections::default() };
        let arguments = Arguments { simulate: true, injections: injections.clone(), ..Arguments::default() };
        let whole = simulate(&text, &arguments).report.output();

        let mut preview = Preview::new(cib.clone()).unwrap();
        let status = preview.status().unwrap();
        assert!(whole.contains(&format!("Current cluster status:\n{status}\nPerforming")), "{whole}");
        let resources: String = preview.resources().unwrap().lines().map(|line| format!("  {line}\n")).collect();
        assert!(status.ends_with(&format!("  * Full List of Resources:\n{resources}")), "{status}");

        preview.inject(&injections).unwrap();
        let (rows, after) = preview.execute().unwrap();
        let summary: String = rows.iter().map(|row| format!("{row}\n")).collect();
        assert!(rows.len() > 1 && whole.contains(&format!("Transition Summary:\n{summary}\nExecuting")), "{whole}");
        let revised = Preview::new(after).unwrap().status().unwrap();
        assert!(whole.ends_with(&format!("Revised Cluster Status:\n{revised}")), "{whole}");
    }
}
