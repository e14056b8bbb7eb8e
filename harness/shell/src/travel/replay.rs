//! A scenario, which is replayed from its start for every change.

use super::{Moment, Run, TravelError};
use cib_core::xml::Document;
use harness_sim::scenario::{Event, Script, describe};
use harness_sim::{BuildError, Kind, Simulation};
use std::time::Duration;

/// How long before a fault a change is applied. A cluster that has just lost a node accepts no changes.
const BEFORE: Duration = Duration::from_secs(1);

pub(super) struct Replay {
    script: Script,
    seed: u64,
    moments: Vec<Moment>,
    /// For each moment: the coordinator's CIB, and the time at which to apply a change.
    documents: Vec<(Document, Duration)>,
    end: (Document, String),
}

/// The CIB of the coordinator, or else of any node that is up.
fn copy(simulation: &Simulation) -> Document {
    let up = || simulation.names().filter_map(|name| simulation.node(name));
    up().find(|node| node.is_dc())
        .or_else(|| up().next())
        .map_or_else(harness_node::empty_cib, |node| node.cib().clone())
}

fn shown(time: Duration) -> String {
    format!("{:>9.3}s", time.as_secs_f64())
}

impl Replay {
    /// Plays it to its end.
    ///
    /// # Errors
    /// Its configuration or its nodes are wrong.
    pub(super) fn play(script: Script, seed: u64) -> Result<Replay, BuildError> {
        let (mut simulation, end) = script.begin(seed)?;
        let (mut moments, mut times, mut documents) = (Vec::new(), Vec::new(), Vec::new());
        let names: Vec<String> = simulation.names().map(str::to_owned).collect();
        let (mut told, mut plans) = (0, vec![None; names.len()]);
        while simulation.violations().is_empty() && simulation.step(end) {
            let now = simulation.now();
            let mut moment = |about: String, document: Document, change: Duration| {
                moments.push(Moment { time: millis(now), shown: shown(now), about, then: Vec::new() });
                times.push(now);
                documents.push((document, change));
            };
            let news = &simulation.timeline()[told..];
            told += news.len();
            for line in news.iter().filter(|line| line.kind == Kind::Fault) {
                let on = line
                    .node
                    .as_ref()
                    .filter(|node| !line.text.contains(*node))
                    .map_or_else(String::new, |node| format!("{node} "));
                moment(format!("{on}{}", line.text), copy(&simulation), now.saturating_sub(BEFORE));
            }
            for (name, seen) in names.iter().zip(&mut plans) {
                let Some(plan) = simulation.node(name).and_then(harness_node::Node::plan) else { continue };
                let is_new = seen.replace(plan.number) != Some(plan.number);
                if is_new && !plan.graph.steps.is_empty() {
                    moment(format!("{name} decides what to do"), plan.input.clone(), now);
                }
            }
        }
        for (at, moment) in moments.iter_mut().enumerate() {
            let (from, to) = (times[at], times.get(at + 1).copied().unwrap_or(Duration::MAX));
            let lines = simulation.timeline().iter().filter(|line| (from..to).contains(&line.time));
            moment.then = lines.map(ToString::to_string).collect();
        }
        let end = (copy(&simulation), simulation.status_text());
        Ok(Replay { script, seed, moments, documents, end })
    }
}

fn millis(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

impl Run for Replay {
    fn moments(&self) -> &[Moment] {
        &self.moments
    }

    fn document(&self, at: usize) -> Result<String, TravelError> {
        Ok(self.documents[at].0.write())
    }

    fn end(&self) -> Option<String> {
        Some(self.end.0.write())
    }

    fn time(&self, text: &str) -> Result<(i64, i64), TravelError> {
        let script = Script::read(&format!("nodes here\nat {text} heal\n")).map_err(TravelError::Event)?;
        let time = script.scenario.events.first().map_or(0, |event| millis(event.time));
        Ok((time, time))
    }

    fn attempt(&self, at: usize, change: &Event) -> Result<String, TravelError> {
        let (mut simulation, end) = self.script.begin(self.seed)?;
        let begin = self.documents[at].1;
        simulation.run_until(begin);
        let known = simulation.timeline().len();
        simulation.try_event(change.clone())?;
        simulation.run_until(end);
        let lines: String = simulation.timeline()[known..].iter().map(|line| format!("{line}\n")).collect();
        let broken: String = simulation
            .violations()
            .iter()
            .map(|broken| format!("safety invariant {} is broken: {}\n", broken.invariant, broken.text))
            .collect();
        let status = simulation.status_text();
        Ok(format!(
            "With `{}` at {}:\n{lines}{broken}\nThe resulting status would be:\n\n{status}\n{}",
            describe(change),
            shown(begin).trim_start(),
            super::otherwise(&self.end.1, &status)
        ))
    }
}
