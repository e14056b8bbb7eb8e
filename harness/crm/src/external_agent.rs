//! `crm_mon --external-agent`: runs a program for each result of an operation, and for each fencing [TD-4.2].
//!
//! The results come from the journals of the members, because the CIB keeps only the last one of each resource.

use super::monitor::{IN_BACKGROUND, Refused};
use agents::standard::ExitStatus;
use cib_core::cib::{CallOptions, Operation, Request};
use harness_client::history::{HistoryError, read_entries};
use harness_client::{ClientError, NodeClient, fencing_history};
use harness_node::RecordQuestion;
use harness_node::journal::{Entry, Outcome};
use harness_shell::cib_tools::tool::Arguments;
use policy_core::display::report::{Fencing, FencingState};
use std::collections::{BTreeMap, VecDeque};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

const POLL: Duration = Duration::from_secs(1);
/// How often the journals are read after the CIB has changed. They are written a moment later.
const ROUNDS: u8 = 3;
/// How long a member may take to answer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a call may hold up the next one.
const CALL_TIME: Duration = Duration::from_secs(2);
/// The maximum number of calls that run at the same time.
const MAX_CALLS: usize = 32;
/// The number of results that are kept to recognise a second report.
const MAX_RESULTS: usize = 4096;

/// The variables `CRM_notify_NAME` of a call.
type Event = Vec<(&'static str, String)>;

/// The program, and the state of the cluster that it has been told.
pub(super) struct ExternalAgent {
    live: NodeClient,
    path: PathBuf,
    recipient: Option<String>,
    /// When watching began, in milliseconds since 1970.
    start: i64,
    /// Number and time of the last entry that was read, by member. The number is 0 if the member has been away.
    cursors: BTreeMap<String, (u64, i64)>,
    results: Results,
    /// The fencing history at the last look, if fencing is watched.
    fencing: Option<Vec<Fencing>>,
    calls: VecDeque<Child>,
}

impl ExternalAgent {
    /// The agent that the options name. Fails now if it could never be called.
    pub(super) fn of(args: &Arguments, live: Option<&NodeClient>) -> Result<Option<ExternalAgent>, Refused> {
        let Some(name) = args.value("external-agent") else { return Ok(None) };
        let live = live.ok_or_else(|| (102, "--external-agent needs a node on this machine".to_owned()))?.clone();
        let is_program =
            |path: &PathBuf| path.metadata().is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0);
        let path = std::path::absolute(name).ok().filter(is_program);
        let path = path.ok_or_else(|| (5, format!("--external-agent: {name} is not an executable file")))?;
        let start = jiff::Timestamp::now().as_millisecond();
        let question = RecordQuestion::new("events").between(Some(start), None);
        if let Some(Err(HistoryError::Client(ClientError::Refused(reason)))) =
            live.name().map(|node| read_entries(&live, &node, question, TIMEOUT))
        {
            return Err((
                4,
                format!("--external-agent cannot read the journal ({reason}): configure an alert instead"),
            ));
        }
        Ok(Some(ExternalAgent {
            path,
            recipient: args.value("external-recipient").map(str::to_owned),
            start,
            cursors: BTreeMap::new(),
            results: Results::default(),
            fencing: args.has("watch-fencing").then(|| fencing_history(&live, None).unwrap_or_default()),
            calls: VecDeque::new(),
            live,
        }))
    }

    /// Calls the program until the process is ended. If the node is away, it may come back.
    pub(super) fn watch(mut self) -> ! {
        let root = Request::new(Operation::Query).xpath("/cib").options(CallOptions::NO_CHILDREN);
        let (mut known, mut rounds) = (None, 0);
        loop {
            let version = self.live.perform(&root).ok().and_then(|response| response.output).map(|root| root.write());
            if version != known {
                (known, rounds) = (version, ROUNDS);
            }
            let mut events = self.new_fencing();
            if rounds > 0 {
                rounds -= 1;
                let entries = self.new_entries();
                events.extend(entries.iter().filter_map(|entry| self.results.event(entry)));
            }
            events.into_iter().for_each(|event| self.call(event));
            self.reap();
            std::thread::sleep(POLL);
        }
    }

    /// What the members have added to their journals, by time.
    fn new_entries(&mut self) -> Vec<Entry> {
        let online = self.live.status().map(|report| report.online).unwrap_or_default();
        // A member may come back with an empty journal.
        self.cursors.iter_mut().filter(|(node, _)| !online.contains(node)).for_each(|(_, cursor)| cursor.0 = 0);
        let mut all = Vec::new();
        for node in online {
            let cursor = self.cursors.entry(node.clone()).or_insert((0, self.start));
            let from = (cursor.0 == 0).then_some(cursor.1 + 1);
            let question = RecordQuestion::new("events").between(from, None).after(cursor.0);
            let entries = read_entries(&self.live, &node, question, TIMEOUT).unwrap_or_default();
            *cursor = entries.last().map_or(*cursor, |last| (last.number, last.time));
            all.extend(entries);
        }
        all.sort_by_key(|entry| entry.time);
        all
    }

    /// The fencing operations that have ended since the last look.
    fn new_fencing(&mut self) -> Vec<Event> {
        let Some(known) = &mut self.fencing else { return Vec::new() };
        let Ok(history) = fencing_history(&self.live, None) else { return Vec::new() };
        // A confirmation by hand has no time, so two entries can be equal.
        let is_new = |one: &&Fencing| {
            let is_it =
                |old: &Fencing| (&old.target, old.completed) == (&one.target, one.completed) && old.state == one.state;
            one.state != FencingState::Pending && known.iter().position(is_it).map(|at| known.swap_remove(at)).is_none()
        };
        let events = history.iter().rev().filter(is_new).map(fencing_event).collect();
        *known = history;
        events
    }

    fn call(&mut self, event: Event) {
        let mut command = Command::new(&self.path);
        let variables = event.into_iter().chain(self.recipient.clone().map(|recipient| ("recipient", recipient)));
        command.envs(variables.map(|(name, value)| (format!("CRM_notify_{name}"), value)));
        match command.env_remove(IN_BACKGROUND).stdin(Stdio::null()).spawn() {
            Ok(child) => self.calls.push_back(child),
            Err(error) => return eprintln!("crm_mon: {}: {error}", self.path.display()),
        }
        let (begin, id) = (Instant::now(), self.calls.back().map(Child::id));
        while (begin.elapsed() < CALL_TIME && self.calls.back().map(Child::id) == id) || self.calls.len() >= MAX_CALLS {
            std::thread::sleep(Duration::from_millis(10));
            self.reap();
        }
    }

    fn reap(&mut self) {
        self.calls.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
    }
}

/// The latest results that only one member has reported. The coordinator also records those of other members.
#[derive(Default)]
struct Results(VecDeque<(String, Event, u64)>);

impl Results {
    /// The event for an entry, unless it has no result or repeats that of another member.
    fn event(&mut self, entry: &Entry) -> Option<Event> {
        let result @ Outcome { code, expected, status, took_ms, .. } = entry.result.as_ref()?;
        let failure = u8::try_from(*code).map_or(ExitStatus::UNKNOWN, ExitStatus).script_text();
        let event = vec![
            ("node", entry.target.clone()?),
            ("rsc", entry.resource.clone()?),
            ("task", entry.operation.clone()?),
            ("desc", if result.is_failure() { failure } else { "OK" }.to_owned()),
            ("rc", code.to_string()),
            ("target_rc", expected.to_string()),
            ("status", status.to_string()),
        ];
        let first = self.0.iter().position(|(node, told, ms)| *node != entry.node && *told == event && ms == took_ms);
        if let Some(at) = first {
            self.0.remove(at);
            return None;
        }
        if self.0.len() == MAX_RESULTS {
            self.0.pop_front();
        }
        self.0.push_back((entry.node.clone(), event.clone(), *took_ms));
        Some(event)
    }
}

fn fencing_event(fencing: &Fencing) -> Event {
    let Fencing { action, target, client, origin, .. } = fencing;
    let (result, code) = match fencing.state {
        FencingState::Successful => ("OK", "0"),
        _ => (fencing.reason.as_deref().unwrap_or("Error"), "-201"),
    };
    let by = fencing.delegate.as_deref().unwrap_or("the cluster");
    vec![
        ("node", target.clone()),
        ("task", "st_notify_fence".to_owned()),
        ("desc", format!("Operation {action} of {target} by {by} for {client}@{origin}: {result}")),
        ("rc", code.to_owned()),
        ("target_rc", "0".to_owned()),
        ("status", "0".to_owned()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_that_two_members_record_is_one_event() {
        let of = |node: &str| {
            let fields = r#""time":1,"resource":"web","operation":"stop","target":"n2","result":{"code":1}"#;
            Entry::read(&format!(r#"{{"node":"{node}",{fields}}}"#)).unwrap()
        };
        let mut results = Results::default();
        let told = ["n2", "n2", "n1", "n1", "n1", "n2"].map(|node| results.event(&of(node)).is_some());
        assert_eq!(told, [true, true, false, false, true, false]);
    }
}
