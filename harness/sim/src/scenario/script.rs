//! Scenarios with upgrades, gray failures and the other statements that [`Scenario`] cannot hold.

use super::parse::{node, statement};
use super::words::Words;
use super::write::span;
use super::{ArbiterFault, At, CibEdit, ProcessFault, Scenario, ScenarioError, Supervision};
use crate::Bug;
use crate::tools::{self, Launcher};
use crate::world::pacemaker;
use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::time::Duration;

/// The words that begin a [`Step`].
pub(super) const VERBS: &[&str] = &[
    "save",
    "push",
    "delete",
    "modify",
    "failcount",
    "upgrade",
    "downgrade",
    "pacemaker",
    "confirm",
    "unreachable",
    "list",
    "suspend",
    "revert",
    "remove",
    "add",
    "arbiter",
    "sigkill",
    "starts",
    "reset",
    "on",
];

/// Everything that a scenario file can say: a [`Scenario`], which can get no new fields, and the statements that came
/// later.
#[derive(Clone, Debug, PartialEq, Default)]
#[non_exhaustive]
pub struct Script {
    /// Nodes, configuration, events and expectations.
    pub scenario: Scenario,
    /// Nodes that begin with an older release, each with the newest message format of that release; 0 for Pacemaker.
    pub formats: Vec<(String, u32)>,
    /// A deliberate bug, if `mutation` names one.
    pub bug: Option<Bug>,
    /// Upgrades, gray failures and other steps.
    pub steps: Vec<At<Step>>,
    /// Nodes to which nothing happens from this time on: they must keep their ring and their services.
    pub spared: Option<At<Vec<String>>>,
    /// Message formats that the cluster must have been confirmed for at a time.
    pub confirmed: Vec<At<u32>>,
    /// The votes of nodes; the default is one.
    pub votes: Vec<(String, u32)>,
    /// Nodes that reach the others at translated addresses.
    pub nat: Vec<String>,
    /// Where each ring begins to count its messages and tokens.
    pub sequence: u32,
    /// Supervisors and watchdogs.
    pub supervision: Supervision,
    /// Whether agents [work whatever their parameters are](agents::model::World::use_ideal_agents).
    pub ideal_agents: bool,
    /// How long actions take, by resource and action.
    pub durations: BTreeMap<(String, String), Duration>,
    /// `model detailed`
    pub(crate) detailed: bool,
    /// `refusals fail`: an order that would break rule 3 fails the run, although the ownership record refuses it.
    pub refusals_fail: bool,
    /// `ownership off`
    pub(crate) without_record: bool,
    /// `marks off`
    pub(crate) without_marks: bool,
    /// Runs each [`Step::Command`]. It is not part of the file.
    pub launcher: Option<Launcher>,
}

/// An event that the exhaustive enum [`Event`](super::Event) has no variant for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// `upgrade NODE`: it leaves the cluster if it runs, gets the newest release, and starts again.
    Upgrade(String),
    /// `downgrade NODE`: the same with Metronome 0.1.0.
    Downgrade(String),
    /// `confirm upgrade [without NODE...]`: an operator confirms the upgrade, on the coordinator if its release can do
    /// that.
    Confirm(Vec<String>),
    /// `unreachable NODE`: the network tells all others that nothing listens at its ports and that its connections are
    /// closed, although it is alive.
    Unreachable(String),
    /// `list NODE NODE...`: from its next start on, the first one's `corosync.conf` names only these nodes.
    List(String, Vec<String>),
    /// `suspend NODE... for D`: guests are suspended, with their clocks.
    Suspend(Vec<String>, Duration),
    /// `revert NODE by D`: a guest is rolled back to a snapshot of this age: its node's memory, its disk and its clock.
    /// Its services stay as they are. Nothing happens unless the node ran then and runs now. If it does not notice
    /// [LK-25.2], its next message breaks the order of the ring.
    Revert(String, Duration),
    /// `remove NODE`: all other nodes take it out of their `corosync.conf`, while they run.
    Remove(String),
    /// `add NODE`: a new machine with this name, an empty disk and a new id is listed by all, and boots. The old one is
    /// switched off.
    Add(String),
    /// `pacemaker NODE`: it leaves the cluster if it runs, and starts again as a Pacemaker, with the files that it last
    /// had as one. `upgrade` is the reverse.
    Pacemaker(String),
    /// `arbiter down`, `arbiter up`, `arbiter cut NODE`, `arbiter mend NODE`.
    Arbiter(ArbiterFault),
    /// A fault of a node's processes.
    Process(String, ProcessFault),
    /// `save cib`, `push cib`, `delete history NODE` and the like.
    Cib(CibEdit),
    /// `[on NODE] COMMAND`: an administrator types one of the [commands](tools::NAMES), by default on the coordinator.
    Command(Option<String>, String),
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Upgrade(node) => write!(f, "upgrade {node}"),
            Step::Downgrade(node) => write!(f, "downgrade {node}"),
            Step::Pacemaker(node) => write!(f, "pacemaker {node}"),
            Step::Confirm(without) if without.is_empty() => f.write_str("confirm upgrade"),
            Step::Confirm(without) => write!(f, "confirm upgrade without {}", without.join(" ")),
            Step::Unreachable(node) => write!(f, "unreachable {node}"),
            Step::Process(node, fault) => fault.write(node, f),
            Step::Command(Some(node), line) => write!(f, "on {node} {line}"),
            Step::Command(None, line) => f.write_str(line),
            Step::Cib(edit) => edit.fmt(f),
            Step::Remove(node) => write!(f, "remove {node}"),
            Step::Arbiter(fault) => write!(f, "arbiter {fault}"),
            Step::Add(node) => write!(f, "add {node}"),
            Step::List(node, listed) => write!(f, "list {node} {}", listed.join(" ")),
            Step::Suspend(guests, time) => write!(f, "suspend {} for {}", guests.join(" "), span(*time)),
            Step::Revert(node, age) => write!(f, "revert {node} by {}", span(*age)),
        }
    }
}

impl From<Scenario> for Script {
    fn from(scenario: Scenario) -> Self {
        Script { scenario, ..Script::default() }
    }
}

impl Script {
    /// Reads a scenario file.
    ///
    /// # Errors
    /// The first error, with line, column and what was expected there.
    pub fn read(text: &str) -> Result<Script, ScenarioError> {
        let mut script = Script::default();
        let mut lines = text.lines().enumerate().map(|(i, l)| (i + 1, l));
        while let Some((number, line)) = lines.next() {
            let mut words = Words::new(number, line);
            if words.is_done() {
                continue;
            }
            if !script.later(&mut words)? {
                statement(&mut script.scenario, &mut words, &mut lines)?;
            }
            words.end()?;
        }
        if script.scenario.nodes.is_empty() {
            let line = text.lines().count().max(1);
            return Err(ScenarioError { line, column: 1, what: "expected a statement 'nodes NAME...'".to_owned() });
        }
        Ok(script)
    }

    /// Reads a statement that came later; `false` if it is another one.
    fn later(&mut self, words: &mut Words<'_>) -> Result<bool, ScenarioError> {
        let line = words.line();
        match (words.peek(), words.peek_at(2)) {
            (Some("format"), _) => {
                words.next("")?;
                let format = words.number_up_to(u8::MAX, "a message format, such as 1")?;
                for name in nodes(&self.scenario, words)? {
                    self.formats.push((name, format.into()));
                }
            }
            (Some("pacemaker"), _) => {
                words.next("")?;
                self.formats.extend(nodes(&self.scenario, words)?.into_iter().map(|name| (name, pacemaker::FORMAT)));
            }
            (Some("mutation"), _) if words.peek_at(1).and_then(Bug::of_name).is_some() => {
                words.next("")?;
                self.bug = Bug::of_name(words.next("")?);
            }
            (Some("votes"), _) => {
                words.next("")?;
                self.votes.push((node(&self.scenario, words)?, words.number("how many votes")?));
            }
            (Some("agents"), _) => {
                words.next("")?;
                words.expect("ideal")?;
                self.ideal_agents = true;
            }
            (Some("model"), _) => {
                words.next("")?;
                words.expect("detailed")?;
                self.detailed = true;
            }
            (Some("refusals"), _) => {
                words.next("")?;
                words.expect("fail")?;
                self.refusals_fail = true;
            }
            (Some("ownership"), _) => {
                words.next("")?;
                words.expect("off")?;
                self.without_record = true;
            }
            (Some("marks"), _) => {
                words.next("")?;
                words.expect("off")?;
                self.without_marks = true;
            }
            (Some("duration"), _) => {
                words.next("")?;
                let key = (words.next("a resource")?.to_owned(), words.next("an action")?.to_owned());
                self.durations.insert(key, words.duration()?);
            }
            (Some("nat"), _) => {
                words.next("")?;
                self.nat.extend(nodes(&self.scenario, words)?);
            }
            (Some("sequence"), _) => {
                words.next("")?;
                self.sequence = words.number("a number up to 4294967295")?;
            }
            (Some("by"), Some("format")) => {
                words.next("")?;
                let time = words.duration()?;
                words.next("")?;
                let what = words.number_up_to(u8::MAX, "a message format, such as 2")?.into();
                words.expect("confirmed")?;
                self.confirmed.push(At { time, what, line });
            }
            (Some("guardian" | "watchdog"), _) => self.supervision.read(&self.scenario, words)?,
            (Some("spared"), _) => {
                words.next("")?;
                let mut names = vec![node(&self.scenario, words)?];
                while !words.accept("from") {
                    names.push(node(&self.scenario, words)?);
                }
                self.spared = Some(At { time: words.duration()?, what: names, line });
            }
            (Some("at"), _) if is_command(words) => {
                words.next("")?;
                self.steps.push(At { time: words.duration()?, what: command(&self.scenario, words)?, line });
            }
            (Some("at"), Some(verb)) if VERBS.contains(&verb) => {
                words.next("")?;
                let time = words.duration()?;
                words.next("")?;
                let what = match verb {
                    "upgrade" => Step::Upgrade(node(&self.scenario, words)?),
                    "downgrade" => Step::Downgrade(node(&self.scenario, words)?),
                    "pacemaker" => Step::Pacemaker(node(&self.scenario, words)?),
                    "unreachable" => Step::Unreachable(node(&self.scenario, words)?),
                    "save" | "push" | "delete" | "modify" | "failcount" => {
                        Step::Cib(CibEdit::read(verb, &self.scenario, words)?)
                    }
                    "remove" => Step::Remove(node(&self.scenario, words)?),
                    "add" => Step::Add(node(&self.scenario, words)?),
                    "arbiter" => Step::Arbiter(arbiter_fault(&self.scenario, words)?),
                    "list" => Step::List(node(&self.scenario, words)?, nodes(&self.scenario, words)?),
                    "sigkill" | "starts" | "reset" => ProcessFault::read(verb, &self.scenario, words)?,
                    "revert" => {
                        let guest = node(&self.scenario, words)?;
                        words.expect("by")?;
                        Step::Revert(guest, words.duration()?)
                    }
                    "suspend" => {
                        let mut guests = vec![node(&self.scenario, words)?];
                        while !words.accept("for") {
                            guests.push(node(&self.scenario, words)?);
                        }
                        Step::Suspend(guests, words.duration()?)
                    }
                    _ => {
                        words.expect("upgrade")?;
                        let without = words.accept("without");
                        Step::Confirm(if without { nodes(&self.scenario, words)? } else { Vec::new() })
                    }
                };
                self.steps.push(At { time, what, line });
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// The script as the text of a file. Reading it gives the same script, except for line numbers.
    pub fn write(&self) -> String {
        let mut out = super::write(&self.scenario);
        // Writing to a string cannot fail.
        for (name, format) in &self.formats {
            let _ = match *format {
                pacemaker::FORMAT => writeln!(out, "pacemaker {name}"),
                format => writeln!(out, "format {format} {name}"),
            };
        }
        for (name, votes) in &self.votes {
            let _ = writeln!(out, "votes {name} {votes}");
        }
        if !self.nat.is_empty() {
            let _ = writeln!(out, "nat {}", self.nat.join(" "));
        }
        if self.sequence != 0 {
            let _ = writeln!(out, "sequence {}", self.sequence);
        }
        out.extend(self.switches());
        for ((resource, action), &duration) in &self.durations {
            let _ = writeln!(out, "duration {resource} {action} {}", span(duration));
        }
        let _ = write!(out, "{}", self.supervision);
        for step in &self.steps {
            let _ = writeln!(out, "at {} {}", span(step.time), step.what);
        }
        if let Some(spared) = &self.spared {
            let _ = writeln!(out, "spared {} from {}", spared.what.join(" "), span(spared.time));
        }
        if let Some(bug) = self.bug {
            let _ = writeln!(out, "mutation {}", bug.name());
        }
        for expected in &self.confirmed {
            let _ = writeln!(out, "by {} format {} confirmed", span(expected.time), expected.what);
        }
        out
    }

    /// The statements without arguments, as lines.
    fn switches(&self) -> impl Iterator<Item = &'static str> {
        [
            (self.ideal_agents, "agents ideal\n"),
            (self.detailed, "model detailed\n"),
            (self.refusals_fail, "refusals fail\n"),
            (self.without_record, "ownership off\n"),
            (self.without_marks, "marks off\n"),
        ]
        .into_iter()
        .filter_map(|(is_set, line)| is_set.then_some(line))
    }

    /// The line of the first statement that came later.
    pub(super) fn first_later(&self) -> Option<usize> {
        let steps = self.steps.iter().map(|s| s.line).chain(self.confirmed.iter().map(|c| c.line));
        let steps = steps.chain(self.bug.map(|_| 1));
        let steps = steps.chain((self.switches().next().is_some() || !self.durations.is_empty()).then_some(1));
        let steps = steps.chain(self.spared.iter().map(|s| s.line)).min();
        let of_ring = !self.votes.is_empty() || !self.nat.is_empty() || self.sequence != 0;
        steps
            .or_else(|| (of_ring || !self.formats.is_empty() || self.supervision.nodes().next().is_some()).then_some(1))
    }
}

/// Whether a statement `at T ...` is a [`Step::Command`]. Most lines of `crm` are an [`Event`](super::Event).
fn is_command(words: &Words<'_>) -> bool {
    match [2, 3, 4].map(|further| words.peek_at(further).unwrap_or_default()) {
        ["on", ..]
        | ["crm", "configure", "assist" | "erase" | "get_property" | "schema" | "show" | "upgrade" | "verify"] => true,
        ["crm", "node", "standby"] => (5..).map_while(|further| words.peek_at(further)).last() == Some("reboot"),
        [name, ..] => name != "crm" && tools::NAMES.contains(&name),
    }
}

fn command(s: &Scenario, words: &mut Words<'_>) -> Result<Step, ScenarioError> {
    let place = words.accept("on").then(|| node(s, words)).transpose()?;
    if !words.peek().is_some_and(|name| tools::NAMES.contains(&name)) {
        return Err(words.expected(&format!("a command: {}", tools::NAMES.join(", "))));
    }
    Ok(Step::Command(place, words.rest().to_owned()))
}

fn arbiter_fault(s: &Scenario, words: &mut Words<'_>) -> Result<ArbiterFault, ScenarioError> {
    if words.accept("down") {
        Ok(ArbiterFault::Down)
    } else if words.accept("up") {
        Ok(ArbiterFault::Up)
    } else if words.accept("cut") {
        node(s, words).map(ArbiterFault::Cut)
    } else if words.accept("mend") {
        node(s, words).map(ArbiterFault::Mend)
    } else {
        Err(words.expected("'down', 'up', 'cut NODE' or 'mend NODE'"))
    }
}

/// Reads one or more nodes.
pub(super) fn nodes(s: &Scenario, words: &mut Words<'_>) -> Result<Vec<String>, ScenarioError> {
    let mut names = vec![node(s, words)?];
    while !words.is_done() {
        names.push(node(s, words)?);
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gray_failures_are_read_and_written() {
        let text = "nodes a b c\nat 5s unreachable a\n\
            at 6s list a a b\nat 7s suspend a b for 20s\n\
            at 9s revert a by 3s\nspared b c from 1min\n";
        let script = Script::read(text).unwrap();
        assert_eq!(script.steps[1].what, Step::List("a".into(), vec!["a".into(), "b".into()]));
        assert_eq!(script.steps[2].what, Step::Suspend(vec!["a".into(), "b".into()], Duration::from_secs(20)));
        assert_eq!(script.spared.as_ref().map(|s| (s.time.as_secs(), s.what.len())), Some((60, 2)));
        assert_eq!(Script::read(&script.write()).unwrap().write(), script.write());
    }

    #[test]
    fn statements_about_the_ring_are_read_and_written() {
        let text = "votes a 2\nnat a b\nsequence 4294967290\nat 5s arbiter down\nat 6s arbiter cut b\n";
        assert!(Script::read(&format!("nodes a b\n{text}")).unwrap().write().ends_with(text));
    }

    #[test]
    fn pacemakers_are_read_and_written() {
        let script = Script::read("nodes a b c\npacemaker a b\nat 5s pacemaker c\n").unwrap();
        assert_eq!(script.formats, [("a".to_owned(), 0), ("b".to_owned(), 0)]);
        assert!(script.write().ends_with("pacemaker a\npacemaker b\nat 5s pacemaker c\n"));
    }

    #[test]
    fn releases_are_read_and_written() {
        let text =
            "nodes a b c\nformat 1 a b\nat 5s upgrade a\nat 6s confirm upgrade without b c\nby 7s format 2 confirmed\n";
        let script = Script::read(text).unwrap();
        assert_eq!(script.formats, [("a".to_owned(), 1), ("b".to_owned(), 1)]);
        assert_eq!(script.steps[1].what, Step::Confirm(vec!["b".into(), "c".into()]));
        assert_eq!(Script::read(&script.write()).unwrap().write(), script.write());
        let wrong = |text: &str| Script::read(text).unwrap_err().to_string();
        assert_eq!(wrong("nodes a\nat 5s upgrade x\n"), "2:15: expected a node (a), found 'x'");
        assert!(wrong("nodes a\nat 5s confirm\n").starts_with("2:14: expected 'upgrade'"));
        let old = crate::parse(text).unwrap_err().to_string();
        assert!(old.contains("Script::read"), "{old}");
    }
}
