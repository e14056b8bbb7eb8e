//! Finds the decisions of coordinators in a history.

use super::{History, Input, Period};
use harness_node::journal::{Entry, Kind, Severity, Step};
use std::collections::BTreeSet;

/// An input and an entry belong together if there are at most this many milliseconds between them.
const NEAR: i64 = 5_000;

/// A decision of a coordinator, with its result.
#[derive(Clone, Debug, PartialEq)]
pub struct Transition {
    /// The coordinator.
    pub node: String,
    /// The transition's saved input; `None` if that was not kept.
    pub input: Option<Input>,
    /// The transition's number, counted by its coordinator.
    pub number: Option<i64>,
    /// The time of its start, in milliseconds since 1970.
    pub start: i64,
    /// The time of its end. `None`: it is not finished, or its coordinator was lost before that.
    pub end: Option<i64>,
    /// The numbers of actions that were completed, skipped, and could not be done.
    pub tally: Option<[usize; 3]>,
    /// Whether another decision has replaced it before anything was done.
    pub replaced: bool,
    /// The reasons for it.
    pub causes: Vec<String>,
    /// Names of resources and nodes that changed, and `error` if something failed.
    pub tags: Vec<String>,
}

impl Transition {
    fn new(node: &str, start: i64, input: Option<Input>) -> Transition {
        let (number, end, tally, causes, tags) = Default::default();
        Transition { node: node.to_owned(), input, number, start, end, tally, replaced: false, causes, tags }
    }

    /// The name of its file, or its number.
    pub fn name(&self) -> String {
        let number = || self.number.map_or_else(|| "?".to_owned(), |number| format!("transition {number}"));
        self.input.as_ref().map_or_else(number, |input| input.name.clone())
    }

    /// The number of its file, with the series unless that is the first.
    pub fn short_name(&self) -> String {
        let name = self.name();
        name.strip_prefix("pe-input-").map_or(name.clone(), str::to_owned)
    }

    /// Whether the transition is known to have had no effect.
    pub fn is_empty(&self) -> bool {
        self.replaced || self.tally.is_some_and(|tally| tally == [0; 3])
    }
}

/// All decisions of a period, in the order of time.
pub fn transitions(history: &History, period: Period) -> Vec<Transition> {
    let mut all = Vec::new();
    for part in &history.parts {
        let mut own: Vec<(u32, Transition)> = Vec::new();
        let mut begun = BTreeSet::new();
        let near = |name: &str, time: i64| {
            let named = part.inputs.iter().filter(|input| input.name == name);
            named.min_by_key(|input| input.time.abs_diff(time)).filter(|input| input.time.abs_diff(time) < NEAR as u64)
        };
        for entry in &part.entries {
            let Some(about) = &entry.transition else { continue };
            let input = about.input.as_deref().and_then(|name| near(name, entry.time)).cloned();
            let same = |(incarnation, known): &&mut (u32, Transition)| {
                *incarnation == entry.incarnation && known.number == Some(about.number)
            };
            match about.step {
                Step::Plan => {
                    let new = Transition::new(&entry.node, entry.time, input);
                    own.push((
                        entry.incarnation,
                        Transition { number: Some(about.number), causes: about.causes.clone(), ..new },
                    ));
                }
                Step::Action => _ = begun.insert((entry.incarnation, Some(about.number))),
                Step::End => {
                    if let Some((_, known)) = own.iter_mut().rev().find(same) {
                        (known.end, known.tally) = (Some(entry.time), about.tally);
                    }
                }
                _ => {}
            }
        }
        for at in 0..own.len() {
            let (incarnation, number) = (own[at].0, own[at].1.number);
            let later = |(other, known): &(u32, Transition)| *other == incarnation && known.number > number;
            own[at].1.replaced =
                own[at].1.end.is_none() && !begun.contains(&(incarnation, number)) && own.iter().any(later);
        }
        // Of some decisions only the input still exists.
        for input in &part.inputs {
            if !own.iter().any(|(_, known)| known.input.as_ref() == Some(input)) {
                own.push((0, Transition::new(&part.node, input.time, Some(input.clone()))));
            }
        }
        all.extend(own.into_iter().map(|(_, transition)| transition));
    }
    all.retain(|transition| period.has(transition.start));
    all.sort_by(|a, b| (a.start, &a.node, a.number).cmp(&(b.start, &b.node, b.number)));
    let entries = history.entries(period);
    for index in (0..all.len()).filter(|&index| !all[index].is_empty()).collect::<Vec<_>>() {
        let next = all.get(index + 1).map_or(i64::MAX, |next| next.start);
        let (start, end) = (all[index].start, all[index].end.unwrap_or(next));
        all[index].tags = tags(entries.iter().copied().filter(|entry| (start..=end).contains(&entry.time)));
    }
    all
}

/// The entries from a decision until its end, or until the next decision.
pub fn during<'h>(history: &'h History, period: Period, all: &[Transition], at: usize) -> Vec<&'h Entry> {
    let next = all.get(at + 1).map_or(i64::MAX, |next| next.start);
    let (start, end) = (all[at].start, all[at].end.unwrap_or(next));
    let end = if all[at].replaced { start } else { end };
    let mut entries = history.entries(period);
    // Transitions may overlap.
    let is_of_other = |entry: &Entry| {
        let about = entry.transition.as_ref().filter(|about| about.step == Step::Action);
        about.zip(all[at].number).is_some_and(|(about, number)| about.number != number)
    };
    entries.retain(|entry| (start..=end).contains(&entry.time) && !is_of_other(entry));
    entries
}

/// How many milliseconds before a decision its cause is looked for.
pub(super) const BEFORE: i64 = 30_000;

/// The causes of a decision: faults and changes since the end of the one before. A coordinator that has just been
/// elected does not know them itself.
pub fn triggers<'h>(history: &'h History, all: &[Transition], at: usize) -> Vec<&'h Entry> {
    let start = all[at].start;
    let ended = all[..at].iter().rev().find(|one| !one.is_empty()).and_then(|one| one.end).filter(|&end| end <= start);
    let from = ended.unwrap_or(i64::MIN).max(start - BEFORE);
    let mut before = history.entries(Period { from: Some(from), to: Some(start + 1) });
    before.retain(|entry| match entry.kind {
        Kind::Configuration => entry.change.as_ref().is_some_and(|change| change.client.as_deref() != Some("crmd")),
        Kind::Resource => entry.is_fault(),
        Kind::Node | Kind::Fencing | Kind::Quorum => entry.severity < Severity::Detail,
        _ => false,
    });
    before
}

fn tags<'e>(entries: impl Iterator<Item = &'e Entry>) -> Vec<String> {
    let mut tags = Vec::new();
    let mut tag = |name: &str| {
        if !tags.iter().any(|known| known == name) {
            tags.push(name.to_owned());
        }
    };
    let mut failed = false;
    for entry in entries {
        let looks = entry.operation.as_deref() == Some("monitor") && !entry.is_failure();
        match entry.kind {
            Kind::Resource if entry.severity != Severity::Detail && !looks => {
                entry.resource.as_deref().into_iter().for_each(&mut tag);
            }
            Kind::Node | Kind::Fencing => entry.target.as_deref().into_iter().for_each(&mut tag),
            _ => {}
        }
        failed |= entry.severity == Severity::Error;
    }
    if failed {
        tag("error");
    }
    tags
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Part, reasons};
    use harness_node::Event;
    use harness_node::journal::{Moment, Recorder};
    use policy_core::coordinator::controller::{Event as ControllerEvent, Report};

    #[test]
    fn a_new_coordinator_does_not_hide_why_it_had_to_decide() {
        let journal = |node: &str, events: &[(i64, Option<ControllerEvent>)]| {
            let mut recorder = Recorder::new(node, 1);
            let input = |transition| harness_node::InputPlace::new(format!("pe-input-{transition}"), transition);
            let entries = events.iter().filter_map(|(time, event)| match event {
                Some(event) => recorder.typed_event(Moment::new(*time, 0), &Event::Controller(event.clone()).into()),
                None => Some(recorder.plan(Moment::new(*time, 0), &input(*time as u32), "decided")),
            });
            Part { node: node.to_owned(), entries: entries.collect(), inputs: Vec::new() }
        };
        let lost = ControllerEvent::NodeState { node: "n1".to_owned(), member: false };
        let aborted = ControllerEvent::Aborted { number: 0, reason: "Peer halt".to_owned() };
        // Nobody can ask the first coordinator: it is still down.
        let second = journal("n2", &[(5_000, Some(lost.clone())), (5_500, Some(aborted)), (6_000, None)]);
        let third = journal("n3", &[(5_001, Some(lost))]);
        let history = History { parts: vec![second, third], ..History::default() };
        let all = transitions(&history, Period::default());
        let told: Vec<String> = (0..all.len()).map(|at| reasons(&history, &all, at)).collect();
        assert_eq!(told, ["Node n1 state is now lost, Peer halt"]);
    }

    #[test]
    fn decisions_have_causes_ends_and_tags() {
        let mut recorder = Recorder::new("n1", 2);
        let event = |recorder: &mut Recorder, time: i64, event: ControllerEvent| {
            recorder.typed_event(Moment::new(time, 0), &Event::Controller(event).into())
        };
        let plan = |recorder: &mut Recorder, time: i64, transition: u32| {
            let name = format!("pe-input-{transition}");
            recorder.plan(Moment::new(time, 0), &harness_node::InputPlace::new(name, transition), "decided")
        };
        let lost = ControllerEvent::NodeState { node: "n2".to_owned(), member: false };
        let aborted = ControllerEvent::Aborted { number: 3, reason: "Node failure".to_owned() };
        let started = ControllerEvent::Result {
            task: "start".to_owned(),
            interval_ms: 0,
            resource: "web".to_owned(),
            node: "n1".to_owned(),
            timeout_ms: 20,
            target_rc: 0,
            report: Report::default(),
        };
        let end = ControllerEvent::TransitionEnd {
            number: 5,
            tally: policy_core::coordinator::transition::Tally { completed: 2, ..Default::default() },
            aborted: false,
            source: "/x/pe-input-5.bz2".to_owned(),
            terminated: false,
        };
        let mut entries: Vec<_> = event(&mut recorder, 5_000, lost).into_iter().collect();
        entries.extend(event(&mut recorder, 5_001, aborted));
        entries.extend([plan(&mut recorder, 5_900, 4), plan(&mut recorder, 6_000, 5)]);
        entries.extend(event(&mut recorder, 6_500, started));
        entries.extend(event(&mut recorder, 7_000, end));
        let part = Part { node: "n1".to_owned(), entries, inputs: Vec::new() };
        let history = History { parts: vec![part], ..History::default() };
        let all = transitions(&history, Period::default());
        let [replaced, done] = &all[..] else { panic!("{all:?}") };
        assert!(replaced.replaced && replaced.end.is_none() && replaced.causes == ["Node failure"]);
        assert_eq!((done.end, done.tally, done.tags.join(" ").as_str()), (Some(7_000), Some([2, 0, 0]), "web"));
    }
}
