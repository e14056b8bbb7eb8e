//! Turns the events of a node into journal entries.

use super::incident::Summarizer;
use super::sentence::utc;
use super::{Change, Entry, Kind, Outcome, Severity, Step, Topic, Transition};
use crate::{CibEvent, ConfigurationChange, Event, InputPlace, NodeEvent, RefusedOperation, timeline};
use agents::executor::ToleratedTimeout;
use agents::transcript::{self, Program, Transcript};
use policy_core::coordinator::controller::{Event as ControllerEvent, State};
use totem_core::quorum::{Level, LogLine};

/// The maximum number of reasons that are kept for a decision.
const MAX_CAUSES: usize = 8;
/// A decision follows its cause, or the end of the decision before, within this many milliseconds.
const CAUSE_WINDOW_MS: u64 = 3_000;
/// The maximum number of lines of the ring in a minute, so that a broken link does not push out the history of a year.
const RING_LINES: u32 = 30;
const MINUTE: u64 = 60_000;
/// The load is noted when it has changed by this many per cent of the processors, and at most once in this many
/// milliseconds.
const LOAD_STEP: u32 = 20;
const LOAD_PAUSE: u64 = 5 * MINUTE;
/// A load that stays is noted again after this many milliseconds.
const LOAD_AGAIN: u64 = 6 * 60 * MINUTE;

/// The time of an event, and the state of the cluster as the node saw it then.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Moment {
    /// Milliseconds since 1970.
    pub time: i64,
    /// Milliseconds since the node started.
    pub up: u64,
    /// The coordinator.
    pub dc: Option<String>,
    /// The ring.
    pub ring: String,
    /// Whether the partition has quorum.
    pub quorate: bool,
}

impl Moment {
    /// A moment, by both clocks.
    pub fn new(time: i64, up: u64) -> Moment {
        Moment { time, up, ..Moment::default() }
    }
}

/// Turns the events of a node into journal entries.
#[derive(Clone, Debug, Default)]
pub struct Recorder {
    node: String,
    incarnation: u32,
    /// Reasons for the next decision.
    causes: Vec<String>,
    /// Reasons for the last decision, until its first action begins. A new decision may still replace it.
    pending: Vec<String>,
    /// When the last decision ended, and how many reasons for the next were known then.
    ended: (u64, usize),
    /// Faults that no decision has dealt with yet: when each was seen, and its text.
    faults: Vec<(u64, String)>,
    /// The summary of the recovery that the last entry has completed.
    recovery: Option<String>,
    summarizer: Summarizer,
    /// When the current minute began, and the number of the ring's lines since then.
    ring: (u64, u32),
    /// When the load was noted last, and what it was.
    load: Option<(u64, u32)>,
}

/// An entry without time and node.
fn entry(kind: Kind, severity: Severity, text: String) -> Entry {
    Entry { kind, severity, text, ..Entry::default() }
}

impl Entry {
    fn of(self, operation: &str) -> Entry {
        Entry { operation: Some(operation.to_owned()), ..self }
    }

    fn on(self, target: &str) -> Entry {
        Entry { target: Some(target.to_owned()), ..self }
    }
}

/// The entry for what has happened to a node or a resource, without its text; `None` for other events.
pub(super) fn event_entry(event: &ControllerEvent) -> Option<Entry> {
    let membership = |severity| entry(Kind::Node, severity, String::new());
    Some(match event {
        ControllerEvent::NodeState { node, member: true } => membership(Severity::Notice).of("joined").on(node),
        ControllerEvent::NodeState { node, member: false } => membership(Severity::Warning).of("lost").on(node),
        ControllerEvent::ShutdownAsked { node } => membership(Severity::Notice).of("leaves").on(node),
        ControllerEvent::Result { task, interval_ms, resource, node, target_rc, report, .. } => {
            let result = Outcome {
                code: report.rc,
                expected: *target_rc,
                status: report.op_status,
                interval_ms: *interval_ms,
                took_ms: report.exec_ms,
                waited_ms: report.queue_ms,
                said: report.exit_reason.clone(),
            };
            // A probe that finds a running resource is worth an entry, but is not a failure. A successful monitor is
            // not worth one.
            let is_monitor = task == "monitor";
            let severity = match (result.is_failure(), is_monitor) {
                (true, true) if *interval_ms == 0 => Severity::Notice,
                (true, _) => Severity::Error,
                (false, true) => Severity::Detail,
                (false, false) => Severity::Notice,
            };
            let entry = entry(Kind::Resource, severity, String::new()).about(resource).of(task).on(node);
            Entry { result: Some(result), ..entry }
        }
        _ => return None,
    })
}

/// Adds a cause if it is new and there are not too many.
fn add(causes: &mut Vec<String>, cause: &str) {
    if causes.len() < MAX_CAUSES && !causes.iter().any(|known| known == cause) {
        causes.push(cause.to_owned());
    }
}

impl Recorder {
    /// A recorder for the given node and incarnation number.
    pub fn new(node: &str, incarnation: u32) -> Recorder {
        Recorder { node: node.to_owned(), incarnation, ..Recorder::default() }
    }

    fn at(&self, moment: Moment, entry: Entry) -> Entry {
        let Moment { time, up, dc, ring, quorate } = moment;
        Entry { time, up, dc, ring, quorate, node: self.node.clone(), incarnation: self.incarnation, ..entry }
    }

    /// Handles an event of the node. `None` if it is of no use later.
    #[doc(hidden)]
    pub fn typed_event(&mut self, moment: Moment, event: &NodeEvent) -> Option<Entry> {
        let text = event.to_string();
        let entry = match event {
            NodeEvent::Basic(event) => self.basic(event, text)?,
            NodeEvent::Attention(_) => entry(Kind::Engine, Severity::Error, text),
            NodeEvent::ToleratedTimeout(node, ToleratedTimeout { resource, .. })
            | NodeEvent::Refused(RefusedOperation { resource, node, .. }) => {
                entry(Kind::Resource, Severity::Warning, text).about(resource).on(node)
            }
            // It is part of a decision, not a further fencing.
            NodeEvent::FencingCause { target, .. } => entry(Kind::Node, Severity::Warning, text).on(target),
            NodeEvent::Started | NodeEvent::Leaving | NodeEvent::Ended(0) => {
                entry(Kind::Engine, Severity::Notice, text)
            }
            NodeEvent::Ended(_) => entry(Kind::Engine, Severity::Warning, text),
        };
        if entry.transition.as_ref().is_some_and(|transition| transition.step == Step::End) {
            self.ended = (moment.up, self.causes.len());
        }
        Some(self.finish(moment, Entry { topic: Topic::of(event), ..entry }))
    }

    fn basic(&mut self, event: &Event, text: String) -> Option<Entry> {
        Some(match event {
            Event::Ring { .. } => entry(Kind::Ring, Severity::Notice, text),
            Event::Quorum(quorate) => {
                entry(Kind::Quorum, if *quorate { Severity::Notice } else { Severity::Warning }, text)
            }
            Event::Controller(event) => self.controller(event, text)?,
            Event::Attribute { name, node, .. } => entry(Kind::Attribute, Severity::Detail, text).of(name).on(node),
            Event::Warning(_) => entry(Kind::Engine, Severity::Detail, text),
            Event::CibLoaded(_) | Event::Synchronized { .. } => entry(Kind::Configuration, Severity::Detail, text),
            Event::Alert { .. } | Event::Acknowledged { .. } | Event::Group { .. } | Event::Order(_) => return None,
            // They are derived from events of the controller and the ring, which have their entries.
            Event::Started { .. }
            | Event::Stopped { .. }
            | Event::Promoted { .. }
            | Event::Demoted { .. }
            | Event::Failed { .. }
            | Event::Fenced { .. }
            | Event::FencingFailed { .. }
            | Event::Joined { .. }
            | Event::Left { .. } => return None,
        })
    }

    /// Completes an entry, and saves its summary for the log.
    fn finish(&mut self, moment: Moment, entry: Entry) -> Entry {
        let entry = self.at(moment, entry);
        let Some(update) = self.summarizer.take(&entry) else { return entry };
        // The coordinator hears of the operations of all nodes.
        let coordinates = entry.dc.as_ref() == Some(&self.node);
        if update.sentence.key == "node-lost" || (coordinates && entry.is_fault()) {
            if self.faults.len() == MAX_CAUSES {
                self.faults.remove(0);
            }
            self.faults.push((entry.up, update.sentence.english(&utc)));
        } else if coordinates && update.is_recovery(&entry) {
            self.recovery = Some(update.sentence.english(&utc));
        }
        entry
    }

    /// For the log of the coordinator: a fault and what came of it in one sentence, if the last entry says that a
    /// resource runs again.
    pub fn take_recovery(&mut self) -> Option<String> {
        self.recovery.take()
    }

    /// The recent failures and lost nodes that a decision at this moment deals with, for the log. Each is given once.
    pub fn take_faults(&mut self, moment: &Moment) -> Vec<String> {
        let recent = self.faults.drain(..).filter(|(up, _)| moment.up.saturating_sub(*up) < MINUTE);
        recent.map(|(_, fault)| fault).collect()
    }

    fn controller(&mut self, event: &ControllerEvent, text: String) -> Option<Entry> {
        let part = |number: i64, step| Some(Transition { number, step, ..Transition::default() });
        Some(match event {
            ControllerEvent::StateTransition { from: State::Election, to: State::Integration } => {
                entry(Kind::Coordinator, Severity::Notice, format!("{} is elected coordinator (DC)", self.node))
            }
            ControllerEvent::StateTransition { .. } => entry(Kind::Coordinator, Severity::Detail, text),
            ControllerEvent::AnotherDc { .. } | ControllerEvent::ElectionLoop => {
                entry(Kind::Coordinator, Severity::Warning, text)
            }
            ControllerEvent::Started => entry(Kind::Engine, Severity::Notice, text),
            ControllerEvent::NodeState { .. }
            | ControllerEvent::ShutdownAsked { .. }
            | ControllerEvent::Result { .. } => Entry { text, ..event_entry(event)? },
            ControllerEvent::Refused { node, .. } => entry(Kind::Node, Severity::Warning, text).on(node),
            ControllerEvent::Executing { task, resource, node } => {
                entry(Kind::Resource, Severity::Detail, text).about(resource).of(task).on(node)
            }
            ControllerEvent::FencingAsked { action, target }
            | ControllerEvent::Fenced { action, target, ok: true, .. } => {
                entry(Kind::Fencing, Severity::Warning, text).of(action).on(target)
            }
            ControllerEvent::Fenced { action, target, .. } => {
                entry(Kind::Fencing, Severity::Error, text).of(action).on(target)
            }
            ControllerEvent::TransitionEnd { number, tally, source, aborted, .. } => {
                self.pending.clear();
                if !aborted {
                    self.causes.clear();
                }
                let tally = Some([tally.completed, tally.skipped, tally.incomplete]);
                let input = input_name(source);
                let transition =
                    Some(Transition { number: *number, step: Step::End, input, tally, ..Transition::default() });
                Entry { transition, ..entry(Kind::Transition, Severity::Notice, text) }
            }
            ControllerEvent::Aborted { number, reason } => {
                add(&mut self.causes, reason);
                Entry { transition: part(*number, Step::Cause), ..entry(Kind::Transition, Severity::Detail, text) }
            }
            ControllerEvent::Initiating { number, task, node, operation_key, .. } => {
                self.pending.clear();
                let severity = if task == "monitor" { Severity::Detail } else { Severity::Notice };
                let entry = entry(Kind::Transition, severity, text).of(task).on(node);
                Entry { transition: part(*number, Step::Action), resource: resource_of(operation_key, task), ..entry }
            }
            ControllerEvent::ActionEnded { .. } => return None,
        })
    }

    /// The coordinator has made a decision from this input; `kept` is the text that says where that is saved.
    pub fn plan(&mut self, moment: Moment, input: &InputPlace, kept: &str) -> Entry {
        // Causes that were known at the end of the last decision, and led to no new one at once, were dealt with there.
        let (ended, known) = std::mem::take(&mut self.ended);
        if moment.up > ended + CAUSE_WINDOW_MS {
            self.causes.drain(..known.min(self.causes.len()));
        }
        let mut causes = std::mem::take(&mut self.pending);
        std::mem::take(&mut self.causes).iter().for_each(|cause| add(&mut causes, cause));
        self.pending.clone_from(&causes);
        let transition = Transition {
            number: i64::from(input.transition),
            step: Step::Plan,
            input: Some(input.name.clone()),
            causes,
            tally: None,
        };
        let entry = entry(Kind::Transition, Severity::Notice, kept.to_owned());
        self.at(moment, Entry { transition: Some(transition), ..entry })
    }

    /// Records an event derived from a CIB change.
    pub fn news(&mut self, moment: Moment, news: &CibEvent) -> Option<Entry> {
        match news {
            CibEvent::Configuration(change) => Some(self.change(moment, change)),
            CibEvent::Operation(event) => self.typed_event(moment, &event.clone().into()),
        }
    }

    fn change(&mut self, moment: Moment, change: &ConfigurationChange) -> Entry {
        let known =
            |text: &Option<String>, word: &str| text.as_ref().map_or(String::new(), |text| format!(" {word} {text}"));
        let what = if change.objects.is_empty() { String::new() } else { format!(": {}", change.objects.join(", ")) };
        let who = known(&change.user, "by") + &known(&change.client, "with") + &known(&change.origin, "on");
        let text = format!("Configuration {} changed{who}{what}", change.version);
        let ConfigurationChange { version, client, user, origin, objects, edits } = change.clone();
        let change = Change { version, client, user, origin, objects, edits };
        self.finish(moment, Entry { change: Some(change), ..entry(Kind::Configuration, Severity::Notice, text) })
    }

    /// Records a log message of the program itself.
    #[doc(hidden)]
    pub fn message(&mut self, moment: Moment, kind: timeline::Kind, text: &str) -> Entry {
        let severity = match kind {
            timeline::Kind::Detail => Severity::Detail,
            timeline::Kind::Fault => Severity::Warning,
            _ => Severity::Notice,
        };
        let kind = if kind == timeline::Kind::Fencing { Kind::Fencing } else { Kind::Engine };
        self.at(moment, entry(kind, severity, text.to_owned()))
    }

    /// Takes the transcript of an agent that has run on `host`: this node, or a remote host.
    pub fn transcript(&mut self, moment: Moment, host: &str, transcript: Transcript) -> Entry {
        // Never an error: readers of all releases would count it as a second failure.
        let severity = match transcript.level {
            transcript::Level::Failure => Severity::Warning,
            transcript::Level::Warning => Severity::Notice,
            _ => Severity::Detail,
        };
        let resource =
            matches!(transcript.program, Program::Resource | Program::Fence).then(|| transcript.name.clone());
        let kind = if resource.is_some() { Kind::Resource } else { Kind::Engine };
        let entry = entry(kind, severity, format!("On {host}, {transcript}"));
        self.at(moment, Entry { resource, target: Some(host.to_owned()), transcript: Some(transcript.into()), ..entry })
    }

    /// Takes the load of the machine, in per cent of its processors. `None` if it has not changed enough to be
    /// recorded.
    pub fn load(&mut self, moment: Moment, percent: u32) -> Option<Entry> {
        if let Some((up, known)) = self.load {
            let pause = if known.abs_diff(percent) >= LOAD_STEP { LOAD_PAUSE } else { LOAD_AGAIN };
            moment.up.checked_sub(up + pause)?;
        }
        self.load = Some((moment.up, percent));
        let entry = entry(Kind::Engine, Severity::Detail, format!("load is {percent} % of the processors"));
        Some(self.at(moment, Entry { load: Some(percent), ..entry }))
    }

    /// Handles a log line of the ring. `None` for routine ones, and if there are too many.
    pub fn ring(&mut self, moment: Moment, line: &LogLine) -> Option<Entry> {
        let severity = match line.level {
            Level::Critical | Level::Error => Severity::Error,
            Level::Warning => Severity::Warning,
            _ if line.is_link_change() => Severity::Notice,
            _ => return None,
        };
        if moment.up >= self.ring.0 + MINUTE {
            self.ring = (moment.up, 0);
        }
        self.ring.1 += 1;
        let text = match self.ring.1 {
            ..RING_LINES => format!("[{}] {}", line.subsystem, line.text),
            RING_LINES => "the ring has more messages than the journal can store: see the node's log".to_owned(),
            _ => return None,
        };
        Some(self.at(moment, entry(Kind::Ring, severity, text)))
    }
}

/// The name, such as `pe-input-31`, in the path of a saved input.
pub(crate) fn input_name(source: &str) -> Option<String> {
    let name = source.rsplit('/').next()?;
    let name = name.strip_suffix(".bz2").unwrap_or(name);
    name.starts_with("pe-").then(|| name.to_owned())
}

/// The resource of an operation key: `web` in `web_start_0`.
fn resource_of(operation_key: &str, task: &str) -> Option<String> {
    let (rest, _interval) = operation_key.rsplit_once('_')?;
    let id = rest.strip_suffix(task)?.strip_suffix('_')?;
    Some(id.to_owned()).filter(|id| !id.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use policy_core::coordinator::controller::Report;

    #[test]
    fn a_decision_knows_its_causes() {
        let mut recorder = Recorder::new("n1", 3);
        let aborted =
            |reason: &str| Event::Controller(ControllerEvent::Aborted { number: 4, reason: reason.to_owned() });
        for reason in ["Node failure", "Node failure", "Quorum lost"] {
            recorder.typed_event(Moment::new(1000, 10), &aborted(reason).into()).unwrap();
        }
        let mut plan = |transition| {
            let place = InputPlace { name: format!("pe-input-{transition}"), transition };
            recorder.plan(Moment::new(1000, 10), &place, "decided").transition.unwrap().causes
        };
        assert_eq!(plan(5), ["Node failure", "Quorum lost"]);
        assert_eq!(plan(6).len(), 2, "it took the place of one that nobody began with");
        let end = ControllerEvent::TransitionEnd {
            number: 6,
            tally: Default::default(),
            aborted: false,
            source: "unknown".to_owned(),
            terminated: false,
        };
        recorder.typed_event(Moment::new(1000, 10), &Event::Controller(end).into()).unwrap();
        assert!(recorder.causes.is_empty() && recorder.pending.is_empty());
    }

    #[test]
    fn a_noisy_ring_does_not_fill_the_journal() {
        let mut recorder = Recorder::new("n1", 3);
        let line = LogLine { level: Level::Warning, subsystem: "KNET", text: "link down".to_owned() };
        let mut kept = |up| (0..100).filter_map(|_| recorder.ring(Moment::new(1, up), &line)).count();
        assert_eq!((kept(0), kept(5), kept(MINUTE)), (30, 0, 30));
    }

    #[test]
    fn the_load_is_noted_when_it_changes_but_not_often() {
        let mut recorder = Recorder::new("n1", 3);
        let loads = [(0, 10), (1, 90), (5, 25), (6, 90), (300, 80), (366, 80)];
        let noted = loads.map(|(minute, load)| recorder.load(Moment::new(1, minute * MINUTE), load).is_some());
        assert_eq!(noted, [true, false, false, true, false, true]);
    }

    #[test]
    fn names_are_found_in_keys_and_paths() {
        assert_eq!(resource_of("my_web_start_0", "start").as_deref(), Some("my_web"));
        assert_eq!(resource_of("stonith-n1-off", "stonith"), None);
        assert_eq!(input_name("/var/lib/pacemaker/pengine/pe-warn-2.bz2").as_deref(), Some("pe-warn-2"));
        assert_eq!(input_name("unknown"), None);
    }

    #[test]
    fn the_log_gets_each_fault_once_and_leaving_is_none() {
        let (mut recorder, now) = (Recorder::new("n1", 3), Moment::new(1000, 10));
        let lost = |node: &str| ControllerEvent::NodeState { node: node.to_owned(), member: false };
        for event in [ControllerEvent::ShutdownAsked { node: "n2".to_owned() }, lost("n2"), lost("n3")] {
            recorder.typed_event(now.clone(), &Event::Controller(event).into());
        }
        assert_eq!(recorder.take_faults(&now), ["n3 is down, or the network to it is cut"]);
        assert!(recorder.take_faults(&now).is_empty());
    }

    #[test]
    fn the_log_of_the_coordinator_gets_a_failure_with_its_end() {
        let mut recorder = Recorder::new("n1", 3);
        let mut after = |time, task: &str, node: &str, rc| {
            let report = Report { rc, ..Report::default() };
            let (task, resource, node) = (task.to_owned(), "web".to_owned(), node.to_owned());
            let event =
                ControllerEvent::Result { task, interval_ms: 9, resource, node, timeout_ms: 9, target_rc: 0, report };
            recorder.typed_event(
                Moment { dc: Some("n1".to_owned()), ..Moment::new(time, 10) },
                &Event::Controller(event).into(),
            );
            recorder.take_recovery()
        };
        assert_eq!(
            [after(0, "start", "n2", 0), after(1000, "monitor", "n2", 7), after(1100, "stop", "n2", 0)],
            [None, None, None]
        );
        let whole = "web stopped running on n2 at 00:00:01 UTC; started on n3 after 0.3 s";
        assert_eq!(after(1300, "start", "n3", 0).as_deref(), Some(whole));
    }

    #[test]
    fn a_cancelled_monitor_is_no_failure() {
        use policy_core::coordinator::controller::{Report, op_status};
        let report = Report { op_status: op_status::CANCELLED, ..Report::default() };
        let [task, resource, node] = ["monitor", "db", "n1"].map(str::to_owned);
        let result =
            ControllerEvent::Result { task, interval_ms: 9, resource, node, timeout_ms: 9, target_rc: 8, report };
        let event = NodeEvent::Basic(Event::Controller(result));
        let entry = Recorder::new("n1", 1).typed_event(Moment::new(1, 0), &event).unwrap();
        assert!(!entry.is_failure() && entry.severity == Severity::Detail && event.headline(true).0.is_detail());
    }
}
