//! Released forms, as conversions to [`Script`] and [`Bug`].

#![allow(deprecated, reason = "defines the deprecated items")]

use crate::scenario::{At, Event, Scenario, ScenarioError, Script};
use crate::{Broken, Bug, BuildError, Builder, Outcome, RunOptions};

pub use harness_node::Mutation as NodeMutation;

/// A subset of the injected [`Bug`]s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[deprecated(note = "use `Bug`")]
pub enum Mutation {
    /// Disks report changes of the CIB as durable too early, so they are acknowledged too early.
    AcknowledgeEarly,
    /// A node breaks a rule.
    Node(NodeMutation),
}

impl Mutation {
    /// All mutations, with the name that scenarios and the command line give each.
    pub const ALL: [(&str, Mutation); 9] = [
        ("acknowledge-early", Mutation::AcknowledgeEarly),
        ("out-of-order", Mutation::Node(NodeMutation::OutOfOrder)),
        ("diverge-copy", Mutation::Node(NodeMutation::DivergeCopy)),
        ("recover-unfenced", Mutation::Node(NodeMutation::RecoverUnfenced)),
        ("deaf", Mutation::Node(NodeMutation::Deaf)),
        ("forget-failures", Mutation::Node(NodeMutation::ForgetFailures)),
        ("start-anywhere", Mutation::Node(NodeMutation::StartAnywhere)),
        ("lose-results", Mutation::Node(NodeMutation::LoseResults)),
        ("half-joined", Mutation::Node(NodeMutation::HalfJoined)),
    ];

    /// The name of this mutation.
    pub fn name(self) -> &'static str {
        Self::ALL.iter().find(|(_, m)| *m == self).map_or("", |(name, _)| name)
    }

    /// The mutation with this name.
    pub fn of_name(name: &str) -> Option<Mutation> {
        Self::ALL.iter().find(|(n, _)| *n == name).map(|(_, m)| *m)
    }

    /// The safety invariant whose checker must find this mutation.
    pub fn breaks(self) -> u8 {
        self.bug().breaks()
    }

    fn bug(self) -> Bug {
        Bug::of_name(self.name()).expect("every mutation is a bug")
    }
}

impl Script {
    /// Injects a bug, as the statement `mutation` does. It replaces [`Scenario::mutation`] if that field can hold it,
    /// and otherwise [`bug`](Self::bug).
    pub fn inject(&mut self, bug: Bug) {
        match Mutation::of_name(bug.name()) {
            Some(mutation) => self.scenario.mutation = Some(mutation),
            None => self.bug = Some(bug),
        }
    }

    pub(crate) fn bugs(&self) -> impl Iterator<Item = Bug> {
        self.bug.into_iter().chain(self.scenario.mutation.map(Mutation::bug))
    }
}

impl Builder {
    /// Injects a bug, to see that the checkers find it.
    #[must_use]
    #[deprecated(note = "use `Builder::bug`")]
    pub fn mutation(self, mutation: Mutation) -> Self {
        self.bug(mutation.bug())
    }
}

/// Reads a scenario file that has only the statements of a [`Scenario`].
///
/// # Errors
/// The first error, with line, column and what was expected there.
#[deprecated(note = "use `Script::read`")]
pub fn parse(text: &str) -> Result<Scenario, ScenarioError> {
    let mut rest = Script::read(text)?;
    let scenario = std::mem::take(&mut rest.scenario);
    if rest == Script::default() {
        return Ok(scenario);
    }
    let lines = rest.steps.iter().map(|it| it.line).chain(rest.confirmed.iter().map(|it| it.line));
    let lines = lines.chain(rest.coverage.iter().map(|it| it.line));
    let line = lines.chain(rest.spared.map(|it| it.line)).min().unwrap_or(1);
    Err(ScenarioError { line, column: 1, what: "this file has statements that need Script::read".to_owned() })
}

/// A scenario as the text of a file.
#[deprecated(note = "use `Script::write`")]
pub fn write(s: &Scenario) -> String {
    Script::from(s.clone()).write()
}

/// Runs a scenario with a seed.
///
/// # Errors
/// The configuration or the nodes are wrong.
#[deprecated(note = "use `Script::run`")]
pub fn run(scenario: &Scenario, seed: u64) -> Result<Outcome, BuildError> {
    run_with(scenario, seed, &RunOptions::default())
}

/// Runs a scenario with a seed and options.
///
/// # Errors
/// The configuration or the nodes are wrong.
#[deprecated(note = "use `Script::run`")]
pub fn run_with(scenario: &Scenario, seed: u64, options: &RunOptions) -> Result<Outcome, BuildError> {
    Script::from(scenario.clone()).run(seed, options)
}

/// The trace of a run, as a scenario with the same seed and all faults as explicit events.
#[doc(alias = "trace")]
#[deprecated(note = "use `Script::story`")]
pub fn story(scenario: &Scenario, outcome: &Outcome, options: &RunOptions, extra: &[At<Event>]) -> Scenario {
    Script::from(scenario.clone()).story(outcome, options, extra).scenario
}

/// Looks for the shortest list of events with which the run still breaks the same rule, in at most `tries` runs.
#[deprecated(note = "use `Script::shrink`")]
pub fn shrink(
    scenario: &Scenario,
    seed: u64,
    options: &RunOptions,
    events: &[At<Event>],
    broken: &Broken,
    tries: usize,
) -> Vec<At<Event>> {
    Script::from(scenario.clone()).shrink(seed, options, events, broken, tries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mutation_is_read_and_written() {
        for (name, mutation) in Mutation::ALL {
            let text = format!("nodes  a\nmutation {name}\n");
            let scenario = parse(&text).unwrap();
            assert_eq!((scenario.mutation, write(&scenario)), (Some(mutation), text));
            assert!(mutation.bug().is_per_host());
        }
    }

    #[test]
    fn other_statements_need_a_script() {
        for (statement, line) in [("format 1 a", 1), ("at 5s upgrade a", 2), ("by 7s format 2 confirmed", 2)] {
            let error = parse(&format!("nodes a\n{statement}\n")).unwrap_err();
            assert!(error.line == line && error.what.contains("Script::read"), "{error}");
        }
    }
}
