//! What real nodes decided: the inputs that coordinators kept, with what the journals tell about the time between them.

use super::{Moment, Run, TravelError, forecast, parsed};
use crate::texts::status_text;
use cib_core::crmsh::{CommandContext, Line, command, configure};
use cib_core::quoting;
use cib_core::rules::parse_interval;
use cib_core::xml::Document;
use harness_client::NodeClient;
use harness_client::clock::local_now;
use harness_client::history::{
    History, Input, Part, Period, Place, Transition, day_and_time, gather, line, parse_time, read_inputs, read_report,
    reasons, transitions,
};
use harness_node::journal::Severity;
use harness_sim::scenario::{Event, describe};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use policy_core::display::simulate::Injections;
use std::path::Path;

/// How far back the history of a running cluster is read, in milliseconds.
const DAY: i64 = 24 * 60 * 60 * 1000;

pub(super) struct Saved {
    history: History,
    inputs: Vec<Input>,
    moments: Vec<Moment>,
}

impl Saved {
    /// Reads a report, a directory of inputs, or the directory of one input, and says where to begin.
    ///
    /// # Errors
    /// The source is none of these, or cannot be read.
    pub(super) fn open(source: Option<&str>) -> Result<(Saved, usize), TravelError> {
        let (history, file) = match source {
            None => {
                let from = Some(ZonedDateTime::now().timestamp().as_millisecond() - DAY);
                (gather(&NodeClient::at(None), Period { from, to: None }, &[])?, None)
            }
            Some(source) => read(source)?,
        };
        history.missing.iter().for_each(|missing| eprintln!("WARNING: {missing}"));
        let decided = transitions(&history, Period::default());
        let why = (0..decided.len()).map(|at| reasons(&history, &decided, at)).collect::<Vec<_>>();
        let all: Vec<(Input, Transition, String)> = decided
            .into_iter()
            .zip(why)
            .filter(|(one, _)| !one.is_empty())
            .filter_map(|(one, why)| Some((one.input.clone()?, one, why)))
            .collect();
        let mut moments: Vec<Moment> = Vec::new();
        for (at, (input, one, why)) in all.iter().enumerate() {
            let to = all.get(at + 1).map(|(_, next, _)| next.start);
            let entries = history.entries(Period { from: Some(one.start), to }).into_iter();
            let then = entries
                .filter(|entry| entry.severity < Severity::Detail)
                .map(|entry| line(entry).trim_end().to_owned());
            let on = if one.node.is_empty() { String::new() } else { format!(" on {}", one.node) };
            let why = if why.is_empty() { String::new() } else { format!(", because of: {why}") };
            let (shown, about) = (day_and_time(one.start), format!("{}{on}{why}", input.name));
            moments.push(Moment { time: one.start, shown, about, then: then.collect() });
        }
        let last = moments.len().saturating_sub(1);
        let at = file.and_then(|file| all.iter().position(|(input, ..)| input.place == file)).unwrap_or(last);
        let inputs = all.into_iter().map(|(input, ..)| input).collect();
        Ok((Saved { history, inputs, moments }, at))
    }
}

/// Reads the history at a path. If the path is a single input, also returns its location.
fn read(source: &str) -> Result<(History, Option<Place>), TravelError> {
    let path = Path::new(source);
    let is_input = |name: &str| name.starts_with("pe-") || name.ends_with(".xml");
    let one = path.is_file() && path.file_name().and_then(|name| name.to_str()).is_some_and(is_input);
    let folder = match path.parent() {
        Some(folder) if one && folder.as_os_str().is_empty() => Path::new("."),
        Some(folder) if one => folder,
        _ => path,
    };
    let mut inputs = if folder.is_dir() { read_inputs(folder) } else { Vec::new() };
    let file = one.then(|| Place::File(folder.join(path.file_name().unwrap_or_default())));
    if let Some(place) = &file
        && !inputs.iter().any(|input| input.place == *place)
    {
        // Some other state that was saved: it stands alone.
        inputs = vec![Input { name: source.to_owned(), time: 0, place: place.clone() }];
    }
    if inputs.is_empty() {
        return Ok((read_report(source)?, None));
    }
    let part = Part { inputs, ..Part::default() };
    Ok((History { source: source.to_owned(), parts: vec![part], ..History::default() }, file))
}

impl Run for Saved {
    fn moments(&self) -> &[Moment] {
        &self.moments
    }

    fn document(&self, at: usize) -> Result<String, TravelError> {
        Ok(self.history.input(&self.inputs[at])?)
    }

    fn end(&self) -> Option<String> {
        self.history.live.as_ref()?.read().ok().map(|cib| cib.write())
    }

    fn time(&self, text: &str) -> Result<(i64, i64), TravelError> {
        // A time without a date is the last such one in the run.
        let last = self.moments.last().map_or(0, |moment| moment.time) + 1000;
        let last = Timestamp::from_millisecond(last).unwrap_or_default().to_zoned_datetime(TimeZone::system());
        let from = parse_time(text, &last)?;
        let length = if text.matches(':').count() == 1 { 60_000 } else { 1000 };
        Ok((from, from + length - 1))
    }

    fn attempt(&self, at: usize, change: &Event) -> Result<String, TravelError> {
        let before = parsed(&self.document(at)?)?;
        let mut cib = before.clone();
        let injections = apply(&mut cib, change)?;
        let was = forecast::to_the_end(before, &Injections::default())?;
        let would = forecast::to_the_end(cib, &injections)?;
        let (was, status, actions) = (status_text(&was.after)?, status_text(&would.after)?, would.summary());
        let what = describe(change);
        Ok(format!(
            "With `{what}` at {}:\n{actions}\nThe resulting status would be:\n\n{status}\n{}",
            self.moments[at].shown,
            super::otherwise(&was, &status)
        ))
    }
}

/// Applies a change of the configuration, or returns a change of the status.
fn apply(cib: &mut Document, change: &Event) -> Result<Injections, TravelError> {
    let mut injections = Injections::default();
    match change {
        Event::Crash(node) | Event::Die(node) => injections.node_fail.push(node.clone()),
        Event::Stop(node) => injections.node_down.push(node.clone()),
        Event::Boot(node) => injections.node_up.push(node.clone()),
        Event::Kill(resource, node) => {
            let interval =
                monitor_of(cib, resource).ok_or_else(|| TravelError::NotMonitored { resource: resource.to_owned() })?;
            injections.operations.push(format!("{resource}_monitor_{interval}@{node}=7"));
        }
        Event::Standby(node) => shell(cib, &format!("node standby {}", quoting::crm(node)))?,
        Event::Online(node) => shell(cib, &format!("node online {}", quoting::crm(node)))?,
        Event::Crm(line) => shell(cib, line)?,
        Event::Configure(text, _) => drop(configure(cib, text)?),
        _ => return Err(TravelError::NeedsSimulator),
    }
    Ok(injections)
}

/// The interval in milliseconds of the monitor that would detect the resource's failure.
fn monitor_of(cib: &Document, resource: &str) -> Option<u32> {
    let primitive = cib.find_id(cib.root(), resource)?;
    let monitors =
        cib.descendants(primitive).filter(|&op| cib.name(op) == "op" && cib.attr(op, "name") == Some("monitor"));
    monitors.filter_map(|op| parse_interval(cib.attr(op, "interval")?).ok()).find(|interval| *interval > 0)
}

fn shell(cib: &mut Document, line: &str) -> Result<(), TravelError> {
    let tokens = Line::typed(line).tokens().map_err(|error| TravelError::Crm { output: error.to_string() })?;
    let words: Vec<&str> = tokens.iter().map(|token| token.text.as_str()).collect();
    let mut context = CommandContext::default();
    context.now = Some(local_now());
    context.force = true;
    let outcome =
        command(cib, &words, &mut context).ok_or_else(|| TravelError::NotAChange { line: line.to_owned() })?;
    let output = || outcome.output.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
    if outcome.done { Ok(()) } else { Err(TravelError::Crm { output: output() }) }
}
