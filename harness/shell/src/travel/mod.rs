//! `metronome travel`: steps through a past run, and shows what a change at any point would have led to.
//!
//! A run consists of the saved scheduler inputs of real nodes (`saved`), or of a replayed scenario (`replay`). Either
//! way each moment has the coordinator's CIB, from which the state and the plan are computed.

mod error;
mod forecast;
mod replay;
mod saved_inputs;

use crate::difference::unified;
use crate::texts::status_text;
use cib_core::xml::{Document, Limits};
use clap::Parser;
use error::TravelError;
use harness_sim::scenario::{Event, Script};
use harness_tool::reading;
use policy_core::display::report::printable;
use std::fmt::Write;
use std::io::{BufRead, IsTerminal};
use std::process::ExitCode;

const WORDS: &str = "Commands:
  list             list the transitions
  next, back       go to the next or previous transition; an empty line is next
  go 3, go 02:13   go to a transition by number or time (in a scenario: go 65s)
  state            show the cluster status, as its coordinator saw it
  plan             show the planned actions
  result           show the events until the next transition, and the resulting status
  try CHANGE       show what would have happened with one change at this point:
                     try crm node standby n1       try crash n2
                     try crm resource stop web     try kill web on n1
  help, quit";

const EXAMPLES: &str = "Examples:
  metronome travel                                          the running cluster's last day
  metronome travel report.tar.bz2 --at 02:13                a report of `crm_report`, from that time on
  metronome travel pe-input-12.bz2 try crm node standby n1  run one command
  metronome travel failover.scenario                        a scenario of the simulator";

/// Step through what happened in a cluster, and see what would have happened otherwise.
///
/// It reads one command per line from standard input, so that other programs can use it, too. If a command follows the
/// source, only that one is run.
#[derive(Parser)]
#[command(name = "metronome travel", after_help = format!("{WORDS}\n\n{EXAMPLES}"))]
pub struct Arguments {
    /// A report, a directory with saved scheduler inputs (pe-input-12.bz2) or one of them, or a scenario; the running
    /// cluster (live) if not given.
    source: Option<String>,
    /// A single command to run.
    #[arg(value_name = "WORD", trailing_var_arg = true)]
    words: Vec<String>,
    /// Begin at this time.
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// The seed of a scenario, unless that names one.
    #[arg(long)]
    seed: Option<u64>,
}

/// A moment at which something was decided, or done to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Moment {
    /// Milliseconds since 1970, or since the start of a scenario.
    time: i64,
    /// The time as it is displayed.
    shown: String,
    about: String,
    /// What happened until the next one.
    then: Vec<String>,
}

/// A past run of a cluster.
trait Run {
    fn moments(&self) -> &[Moment];

    /// The state before a moment's decision.
    ///
    /// # Errors
    /// The input was deleted, or cannot be read.
    fn document(&self, at: usize) -> Result<String, TravelError>;

    /// The final CIB, if it is known.
    fn end(&self) -> Option<String>;

    /// Parses a time. Returns the range in which to look for a moment.
    ///
    /// # Errors
    /// The text is not a time.
    fn time(&self, text: &str) -> Result<(i64, i64), TravelError>;

    /// What would have happened.
    ///
    /// # Errors
    /// The change cannot be applied.
    fn attempt(&self, at: usize, change: &Event) -> Result<String, TravelError>;
}

/// `travel`: step through what happened.
pub fn travel(args: &[String]) -> ExitCode {
    harness_tool::options::run("travel", args, run_commands)
}

fn run_commands(arguments: &Arguments) -> Result<ExitCode, TravelError> {
    let mut cursor = open(arguments)?;
    if let Some(time) = &arguments.at {
        cursor.go(time)?;
    }
    if !arguments.words.is_empty() {
        tell(&cursor.perform(&arguments.words.join(" "))?);
        return Ok(ExitCode::SUCCESS);
    }
    tell(&format!(
        "{} transitions; `list` shows them, `help` the commands\n{}",
        cursor.run.moments().len(),
        cursor.arrived()
    ));
    let (mut code, at_terminal) = (ExitCode::SUCCESS, std::io::stdin().is_terminal());
    for line in std::io::stdin().lock().lines() {
        let line = line?;
        let line = line.trim();
        if matches!(line, "quit" | "exit" | "q" | "bye") {
            break;
        }
        match cursor.perform(line) {
            Ok(text) => tell(&text),
            Err(text) => {
                eprintln!("travel: {}", printable(&text.to_string()));
                // An interactive user has seen the error, so it does not affect the exit code.
                code = if at_terminal { code } else { ExitCode::FAILURE };
            }
        }
    }
    Ok(code)
}

/// Prints a text with control characters escaped, because it may come from agents or users.
fn tell(text: &str) {
    text.lines().for_each(|line| harness_tool::print(&format!("{}\n", printable(line))));
}

/// A run, and the current position in it.
struct Cursor {
    run: Box<dyn Run>,
    at: usize,
}

fn open(arguments: &Arguments) -> Result<Cursor, TravelError> {
    let is_scenario = |path: &&String| path.ends_with(".scenario");
    let (run, at): (Box<dyn Run>, usize) = match &arguments.source {
        Some(path) if is_scenario(&path) => {
            let text = reading::text(path).map_err(|error| TravelError::Read { path: path.to_owned(), error })?;
            let script = Script::read(&text).map_err(|error| TravelError::Scenario { path: path.to_owned(), error })?;
            let seed = arguments.seed.or(script.scenario.seed).unwrap_or(1);
            let replay = replay::Replay::play(script, seed);
            (Box::new(replay.map_err(|error| TravelError::Play { path: path.clone(), error })?), 0)
        }
        source => {
            let source = source.as_deref().filter(|source| *source != "live");
            let (saved, at) = saved_inputs::Saved::open(source)?;
            (Box::new(saved), at)
        }
    };
    if run.moments().is_empty() {
        return Err(TravelError::Empty);
    }
    Ok(Cursor { run, at })
}

impl Cursor {
    fn perform(&mut self, line: &str) -> Result<String, TravelError> {
        let (word, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
        let rest = rest.trim();
        if !rest.is_empty() && !matches!(word, "go" | "try") {
            return Err(TravelError::UnknownCommand { line: line.to_owned() });
        }
        match word {
            "next" | "n" | "" => self.step(self.at.checked_add(1), TravelError::AtEnd),
            "back" | "b" => self.step(self.at.checked_sub(1), TravelError::AtStart),
            "go" => {
                self.go(rest)?;
                Ok(self.arrived())
            }
            "list" => Ok((0..self.run.moments().len()).map(|at| self.heading(at)).collect()),
            "state" => Ok(status_text(&parsed(&self.run.document(self.at)?)?)?),
            "plan" => self.plan(),
            "result" => self.result(),
            "try" => self.run.attempt(self.at, &change(rest, &nodes(&self.run.document(self.at)?)?)?),
            "help" | "?" => Ok(WORDS.to_owned()),
            _ => Err(TravelError::UnknownCommand { line: line.to_owned() }),
        }
    }

    fn step(&mut self, to: Option<usize>, end: TravelError) -> Result<String, TravelError> {
        self.at = to.filter(|to| *to < self.run.moments().len()).ok_or(end)?;
        Ok(self.arrived())
    }

    fn go(&mut self, place: &str) -> Result<(), TravelError> {
        let moments = self.run.moments();
        if let Ok(number) = place.parse::<usize>() {
            let there = number.checked_sub(1).filter(|at| *at < moments.len());
            self.at = there.ok_or(TravelError::NoSuchMoment { number, last: moments.len() })?;
            return Ok(());
        }
        let (from, to) = self.run.time(place)?;
        // What was decided then, or else what was in force.
        let then = moments.iter().position(|moment| (from..=to).contains(&moment.time));
        self.at = then.or_else(|| moments.iter().rposition(|moment| moment.time < from)).unwrap_or(0);
        Ok(())
    }

    fn heading(&self, at: usize) -> String {
        let moment = &self.run.moments()[at];
        let here = if at == self.at { '>' } else { ' ' };
        format!("{here}{:>4}  {}  {}\n", at + 1, moment.shown, moment.about)
    }

    /// Describes the current moment and its plan.
    fn arrived(&self) -> String {
        self.heading(self.at) + &self.plan().unwrap_or_else(|error| format!("{error}\n"))
    }

    fn plan(&self) -> Result<String, TravelError> {
        Ok(forecast::next(&self.run.document(self.at)?)?.summary())
    }

    fn result(&self) -> Result<String, TravelError> {
        let mut text: String = self.run.moments()[self.at].then.iter().map(|line| format!("{line}\n")).collect();
        let after = match self.at + 1 < self.run.moments().len() {
            true => Some(self.run.document(self.at + 1)?),
            false => self.run.end(),
        };
        let (cib, how) = match after {
            Some(document) => (parsed(&document)?, "Resulting status:"),
            None => (forecast::next(&self.run.document(self.at)?)?.after, "The result was not saved. Expected status:"),
        };
        let _ = write!(text, "{how}\n\n{}", status_text(&cib)?);
        Ok(text)
    }
}

/// The diff between the final states without and with a change.
fn otherwise(was: &str, would: &str) -> String {
    match unified("without it", "with it", was, would) {
        lines if lines.is_empty() => "Without it, the result is the same.\n".to_owned(),
        lines => lines,
    }
}

fn parsed(text: &str) -> Result<Document, TravelError> {
    Ok(Document::parse_with(text, &Limits::file())?)
}

/// The names of a state's nodes.
fn nodes(document: &str) -> Result<String, TravelError> {
    let cib = parsed(document)?;
    let nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|nodes| cib.descendants(nodes));
    let names: Vec<&str> = nodes.filter_map(|node| cib.attr(node, "uname")).collect();
    if names.is_empty() { Err(TravelError::NoNodes) } else { Ok(names.join(" ")) }
}

/// Parses the argument of `try` as a scenario event. The prefix `crm` is optional.
fn change(text: &str, nodes: &str) -> Result<Event, TravelError> {
    let first = text.split_whitespace().next().ok_or(TravelError::MissingChange)?;
    let crm = if matches!(first, "node" | "resource" | "configure") { "crm " } else { "" };
    let script = Script::read(&format!("nodes {nodes}\nat 0s {crm}{text}\n")).map_err(TravelError::Event)?;
    script
        .scenario
        .events
        .into_iter()
        .next()
        .map(|event| event.what)
        .ok_or_else(|| TravelError::NotAnEvent { text: text.to_owned() })
}

#[cfg(test)]
mod tests;
