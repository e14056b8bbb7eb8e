//! The statement `reaches`: log lines that a run must have, so that a test fails when it no longer tests its bug.

use super::words::Words;
use super::{ScenarioError, Script};
use crate::{Broken, Line, RunOptions, Simulation};
use std::fmt;

/// `reaches "TEXT" [then "TEXT"]... [without "TEXT"]`
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CoverageMark {
    /// Patterns of log lines, in their order. There is at least one.
    sequence: Vec<String>,
    /// A pattern that no line between the first and the last of them may have.
    without: Option<String>,
    pub(crate) line: usize,
}

impl CoverageMark {
    pub(super) fn read(words: &mut Words<'_>) -> Result<Self, ScenarioError> {
        let mut sequence = vec![words.quoted()?];
        while words.accept("then") {
            sequence.push(words.quoted()?);
        }
        if sequence.len() == 1 && !words.is_done() {
            return Err(words.expected("'then' or the end of the line"));
        }
        let without = words.accept("without").then(|| words.quoted()).transpose()?;
        Ok(CoverageMark { sequence, without, line: words.line() })
    }

    /// The first pattern that the log does not reach.
    fn missing(&self, log: &[String]) -> Option<&str> {
        let (mut next, mut furthest) = (0, 0);
        for line in log {
            let is_last = next + 1 == self.sequence.len();
            if is_last && matches(&self.sequence[next], line) {
                return None;
            }
            if self.without.as_ref().is_some_and(|pattern| matches(pattern, line)) {
                next = 0;
            }
            next += usize::from(matches(&self.sequence[next], line));
            furthest = furthest.max(next);
        }
        Some(&self.sequence[furthest])
    }
}

impl fmt::Display for CoverageMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "reaches \"{}\"", self.sequence.join("\" then \""))?;
        self.without.iter().try_for_each(|pattern| write!(f, " without \"{pattern}\""))
    }
}

/// Whether the line contains the pattern, in which `*` is any text.
fn matches(pattern: &str, line: &str) -> bool {
    pattern.split('*').try_fold(line, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

/// The node and the text of a line, with single spaces as in a pattern.
fn searchable(line: &Line) -> String {
    Vec::from_iter([line.node.as_deref().unwrap_or("-")].into_iter().chain(line.text.split_whitespace())).join(" ")
}

impl Script {
    /// How many `reaches` statements a run with this seed and these options checks.
    pub fn checked_coverage_marks(&self, seed: u64, options: &RunOptions) -> usize {
        self.required_coverage(seed, options).len()
    }

    /// The marks that a run must reach. Another seed, further faults or another end may rightly miss them.
    pub(super) fn required_coverage(&self, seed: u64, options: &RunOptions) -> &[CoverageMark] {
        let is_as_written = self.scenario.seed.is_none_or(|own| own == seed)
            && options.faults.is_none()
            && options.extra.is_none()
            && options.until.is_none();
        if is_as_written { &self.coverage } else { &[] }
    }
}

/// The first mark that a simulation with a detailed timeline has not reached.
pub(super) fn unreached(marks: &[CoverageMark], simulation: &Simulation) -> Option<Broken> {
    let log = Vec::from_iter(simulation.timeline().iter().map(searchable));
    marks.iter().find_map(|mark| {
        let what = format!("the run has not reached \"{}\" in: {mark}", mark.missing(&log)?);
        Some(Broken { time: simulation.now(), line: mark.line, invariant: None, what })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(statements: &str) -> Script {
        Script::read(&format!("nodes a b\nat 30s crash b\n{statements}\n")).unwrap()
    }

    #[test]
    fn patterns_match_in_order_and_without_the_excluded_line() {
        let missing = |statement: &str, log: &str| {
            let log = Vec::from_iter(log.split(", ").map(str::to_owned));
            script(statement).coverage[0].missing(&log).map(str::to_owned)
        };
        let race = r#"reaches "stop * begins" then "election" without "ends""#;
        assert_eq!(missing(race, "a stop of db begins, b election, a stop ends"), None);
        assert_eq!(missing(race, "stop 1 begins, ends, stop 2 begins, election ends"), None);
        assert_eq!(missing(race, "stop 1 begins, ends, election").as_deref(), Some("election"));
        assert_eq!(missing(race, "election, stop 1 begins").as_deref(), Some("election"));
        assert_eq!(missing(race, "it begins to stop db, election").as_deref(), Some("stop * begins"));
        assert_eq!(missing(r#"reaches "ring" then "ring""#, "ring").as_deref(), Some("ring"));
    }

    #[test]
    fn a_mark_sees_details_and_leaves_the_timeline_as_it_is() {
        let run = |statements| script(statements).run(1, &RunOptions::default()).unwrap();
        let marked = run(r#"reaches "a   State transition" then "crash b" then "a has no quorum""#);
        assert_eq!(marked.broken, None);
        assert_eq!(marked.simulation.timeline(), run("").simulation.timeline());
        assert!(!marked.simulation.timeline().iter().any(|line| line.text.contains("State transition")));
    }

    #[test]
    fn a_missed_mark_fails_only_the_seed_of_the_scenario() {
        let options = RunOptions::default();
        assert!(!script("reaches \"crash a\"").run(8, &options).unwrap().is_ok());
        let script = script("reaches \"crash a\"\nseed 7");
        assert_eq!(script.run(7, &options).unwrap().broken.unwrap().line, 3);
        assert_eq!([7, 8].map(|seed| script.checked_coverage_marks(seed, &options)), [1, 0]);
        assert_eq!(script.minimize(7, 10), script);
        let other = script.run(8, &options).unwrap();
        assert_eq!(other.broken, None);
        assert_eq!(script.story(&other, &options, &[]).run(8, &options).unwrap().broken, None);
    }

    #[test]
    fn marks_are_written_as_read_and_errors_have_a_column() {
        let statement = r#"reaches "a then b" then "c" without "d * e""#;
        assert_eq!(script(statement).write().lines().last(), Some(statement));
        for (rest, column) in [("", 8), ("a", 9), ("\"a b", 13), ("\"\"", 9), ("\" \"", 9), ("\"a\" without \"b\"", 13)]
        {
            assert_eq!(Script::read(&format!("nodes a\nreaches {rest}")).unwrap_err().column, column, "{rest}");
        }
    }
}
