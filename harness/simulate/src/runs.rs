//! What `simulate` and `sweep` run for each seed, as their command lines describe it.

use super::{FaultMix, read_scenario};
use harness_sim::scenario::Script;
use harness_sim::tools::Launcher;
use harness_sim::{Bug, BuildError, Outcome, RunOptions};
use std::process::ExitCode;
use std::time::Duration;

pub(super) struct Runs<'a> {
    /// The path of the scenario, or the option that draws one.
    pub(super) source: &'a str,
    /// `None`: each seed draws its own.
    pub(super) script: Option<Script>,
    pub(super) options: RunOptions,
    draw: fn(u64) -> Script,
    mix: FaultMix,
    mutation: Option<&'a str>,
}

impl<'a> Runs<'a> {
    /// Reads the scenario, if there is a path. Prints what is wrong with it.
    pub(super) fn new(
        command: &str,
        path: Option<&'a str>,
        mix: FaultMix,
        mutation: Option<&'a str>,
        launcher: Option<Launcher>,
    ) -> Result<Self, ExitCode> {
        let script = path.map(|path| read_scenario(command, path, launcher)).transpose()?;
        let options = RunOptions {
            stable_at_end: mix.faults().is_some(),
            faults: mix.faults(),
            until: (mix == FaultMix::Brief).then_some(Duration::from_secs(150)),
            ..RunOptions::default()
        };
        Ok(Runs { source: path.unwrap_or("--swarm"), script, options, draw: Script::swarm, mix, mutation })
    }

    /// Applies the option `--planned`.
    pub(super) fn planned(self, is_set: bool) -> Self {
        if is_set { Runs { source: "--swarm --planned", draw: Script::planned, ..self } } else { self }
    }

    pub(super) fn run(&self, seed: u64) -> Result<(Script, Outcome), BuildError> {
        let mut script = self.mix.script(self.script.clone().unwrap_or_else(|| (self.draw)(seed)), seed)?;
        if let Some(bug) = self.mutation.and_then(Bug::of_name) {
            script.bug = Some(bug);
        }
        let outcome = script.run(seed, &self.options)?;
        Ok((script, outcome))
    }

    /// Prints the command that repeats a run.
    pub(super) fn print_replay(&self, seed: u64) {
        let mutation = self.mutation.map_or_else(String::new, |name| format!(" --mutation {name}"));
        let source = if self.script.is_some() { cib_core::quoting::shell(self.source) } else { self.source.into() };
        println!("\nReplay: metronome simulate {source} --seed {seed}{}{mutation} --verbose", self.mix.flag());
    }
}
