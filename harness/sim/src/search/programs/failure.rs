//! Describes a run of the search that has failed.

use super::Run;
use crate::application::programs::tracer::Point;
use crate::runner::determinism::{self, Recording};
use crate::runner::{Broken, Failure};
use crate::{BuildError, Builder, Simulation};

impl Builder {
    /// Repeats a run, and returns its failure. It is one too if the repetitions differ. `number`: of the run in a
    /// search, if it has failed there.
    pub(super) fn failure_of(&self, run: &Run, number: Option<usize>) -> Result<Option<Failure>, BuildError> {
        let ((simulation, broken), difference) =
            determinism::repeat(number.is_some(), |recording| self.run_of_search(run, recording))?;
        let is_outdated =
            simulation.programs.tracer.as_ref().is_some_and(|it| it.injected.len() < run.injections.len());
        let problem = match difference {
            Some(_) => Some("the search needs deterministic runs"),
            None => {
                is_outdated.then_some("this run never reaches one of its faults; search again without METRONOME_SEED")
            }
        };
        let Some(broken) = broken.or_else(|| Some(Broken::at_end(&simulation, problem?.to_owned()))) else {
            return Ok(None);
        };
        let (injected, selection) = (self.injected(run, &simulation)?, run.to_string());
        let failure = Failure::new(run.seed, broken, simulation.timeline().iter());
        Ok(Some(Failure { injected, selection, difference, run: number, ..failure }))
    }

    /// Each fault of a run, with its place in the program.
    fn injected(&self, run: &Run, simulation: &Simulation) -> Result<Vec<String>, BuildError> {
        let mut lines = Vec::new();
        for (time, injection) in simulation.programs.tracer.iter().flat_map(|tracer| &tracer.injected) {
            let (node, does) = (&self.script.scenario.nodes[injection.node], injection.fault.words().1);
            let place = self.place(run, lines.len())?.map_or(String::new(), |point| format!(" {point}"));
            lines.push(format!("at {:.3}s {node} {does} for {:?}{place}", time.as_secs_f64(), injection.length()));
        }
        Ok(lines)
    }

    /// The point of a fault. Only the run without it shows which call was about to return.
    fn place(&self, run: &Run, index: usize) -> Result<Option<Point>, BuildError> {
        let (before, injection) =
            (Run { seed: run.seed, injections: run.injections[..index].into() }, run.injections[index]);
        let visits = self
            .run_of_search(&before, Recording::Minimal)?
            .0
            .programs
            .tracer
            .map_or(Vec::new(), |tracer| tracer.visits);
        let visit = visits.into_iter().rfind(|visit| visit.has(injection));
        Ok(visit.map(|visit| visit.point))
    }
}
