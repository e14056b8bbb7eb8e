//! Any document that parses: both Pacemaker's scheduler and the planner give a plan or an error, and the plan can be
//! written and carried out. So does a `Cluster` that is restored from it.
#![no_main]

use cib_core::xml::{Document, Limits};
use libfuzzer_sys::fuzz_target;
use policy_core::display::report::{self, Display, Report};
use policy_core::display::simulate;
use policy_core::pacemaker::schedule;
use policy_core::scheduler::graph;
use policy_core::scheduler::model::{Model, Wants};
use policy_core::{Cluster, Options, PlanContext, StepResult, plan_transition};

fuzz_target!(|data: &[u8]| {
    let Ok(text) = std::str::from_utf8(data) else { return };
    let Ok(cib) = Document::parse_with(text, &Limits::file()) else { return };
    let wants = Wants { scores: true, utilization: true, trace: true, location_only: false };
    let options = Options { wants, ..Options::at(1_700_000_000) };
    if let Ok(made) = schedule(&cib, &options) {
        carry_out(cib.clone(), made.model, &made.graph, &options);
    }
    if let Ok(mut cluster) = Cluster::from_cib(cib.clone())
        && let Ok(plan) = cluster.plan(1_700_000_000)
    {
        plan.under_way().for_each(|step| cluster.ended(step, StepResult::Ok, 1_700_000_000));
        plan.ready().for_each(|step| cluster.begun(step, 1_700_000_000));
        let _ = cluster.to_cib();
    }
    if let Ok(plan) = plan_transition(&cib, &PlanContext::default(), &options) {
        let _ = plan.outstanding(&cib);
        carry_out(cib, plan.model, &plan.graph.into(), &options);
    }
});

fn carry_out(mut cib: Document, mut model: Model, graph: &graph::Graph, options: &Options) {
    let _ = graph.write();
    let _ = graph::dot(&model, graph::DotOptions { all_actions: true, verbose: true });
    let mut report = Report::new();
    report::scores(&model, &mut report);
    report::changes::summary(&mut model, &mut report);
    let mut copy = simulate::Copy::new(&mut cib, 1_700_000_000, false);
    simulate::execute(&mut copy, &model, graph, &[], &mut report);
    if let Ok(mut after) = Model::read(&cib, options) {
        let display = Display { attributes: true, failcounts: true, ..Display::current() };
        report::status(&mut after, &cib, display, "Status", &mut report);
    }
}
