//! Checks a transition graph for every order of execution that it allows, and every point at which it can be aborted.
//!
//! The checker shares only the reading of resources and their status with the scheduler. It reads the constraints
//! itself, and uses no placement, action or ordering of the scheduler's model.

#![forbid(unsafe_code)]

mod constraints;
mod execution;
mod limits;
mod orderings;
mod outcome;
mod routes;

use cib_core::cib::pairs;
use cib_core::xml::Document;
use execution::Execution;
use policy_core::Options;
use policy_core::scheduler::graph::CompactGraph;
use policy_core::scheduler::model::Model;

/// How far a graph is expected to get.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Scope {
    /// Further plans may follow.
    Transition,
    /// Planning has come to rest, but a change is postponed. So only colocations may have yet to be established.
    Postponed,
    /// Planning has come to rest, so colocations and the `no-quorum-policy` have to hold, too.
    Rest,
    /// The same, and every managed resource is where its mandatory constraints and standby allow it, even one that an
    /// unmanaged or blocked resource keeps from stopping.
    Complete,
}

/// The rules that a graph for this prepared document breaks, each as `RULE: details`. Quadratic in the steps.
#[must_use]
pub fn check(cib: &Document, graph: &CompactGraph, options: &Options, scope: Scope) -> Vec<String> {
    // This option makes the status count a resource as active wherever it may be.
    let mut cib = cib.clone();
    if let Some(config) = cib.path(cib.root(), &["configuration", "crm_config"]) {
        pairs::put(&mut cib, config, "cluster_property_set", "cib-bootstrap-options", "strict-planning", "true");
    }
    let mut model = match Model::read(&cib, options) {
        Ok(model) => model,
        Err(error) => return vec![format!("input: {error}")],
    };
    constraints::apply_loss_policies(&mut model);
    let execution = Execution::new(&model, graph);
    let mut found = Vec::from_iter(execution.stuck().map(|at| format!("finish: {} never begins", execution.name(at))));
    limits::check(&execution, &mut found);
    orderings::check(&execution, &mut found);
    routes::check(&execution, &mut found);
    if scope != Scope::Transition {
        outcome::check(&execution, scope, &mut found);
    }
    found
}
