//! Brings [errands](crate::control::errand) of tools to the members, and their findings back. They wait for disks and
//! name services, so they have a thread of their own.
//!
//! They travel in a process group of their own, which also shows who takes part: older releases do not join it. A
//! message is the byte [`FORMAT`] and a [`Letter`] as JSON. It grows as the questions of the control socket do.

mod access;
mod files;
mod rollback;
mod runner;
mod survey;

pub use rollback::Rollback;
pub(super) use survey::Survey;

use super::rereading::Reread;
use super::{Ask, Driver};
use crate::control::errand::{Errand, Finding, Round};
use crate::control::{Question, Reply};
use crate::priority;
use crate::threads;
use bytes::Bytes;
use runner::Runner;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use totem_core::groups::GroupName;

const FORMAT: u8 = 1;
/// The name of the process group.
pub(super) const GROUP: &[u8] = b"metronome-errands";
/// How long a member may take for an errand.
const PATIENCE: Duration = Duration::from_secs(15);
/// How often to look for what is overdue.
const REVIEW: Duration = Duration::from_millis(200);
/// The most messages that wait for the thread. Further ones are lost, and their tool hears that this node has not
/// answered.
const WAITING: usize = 512;

pub(super) fn group() -> GroupName {
    GroupName::new(GROUP).expect("short enough")
}

/// Reads a text as a reload would if it were in the file.
type Check = Box<dyn Fn(&[u8]) -> Result<Reread, String> + Send>;

/// The `corosync.conf` of a node that takes another one over the ring.
#[doc(hidden)]
pub struct ConfFile {
    /// Its whole path.
    pub path: PathBuf,
    /// What the node was started with.
    pub text: Vec<u8>,
    pub check: Check,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Letter {
    Errand { number: u64, to: Vec<u32>, errand: Errand },
    Finding { number: u64, to: u32, found: Result<Finding, String> },
}

enum Input {
    Asked(Vec<String>, Errand, oneshot::Sender<Reply>),
    Heard(u32, Bytes),
}

/// The node's end. The thread ends with it.
pub(super) struct Errands(SyncSender<Input>);

impl Driver<'_> {
    pub(super) fn start_errands(&mut self) -> io::Result<()> {
        let Some(conf) = self.beside.conf.take() else { return Ok(()) };
        let (me, ring, node) = (self.node.id(), self.ring.remote(), self.rereading.reloader());
        let (give, inputs) = sync_channel(WAITING);
        // Late findings for an earlier life of this node must fit no errand of this one.
        let last = crate::transport::random()?.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        ring.join();
        let office = Office { me, runner: Runner::new(conf, ring, node), open: BTreeMap::new(), last };
        threads::spawn("errands", move || office.run(&inputs))?;
        self.errands = Some(Errands(give));
        Ok(())
    }

    pub(super) fn hear_errand(&self, from: u32, message: Bytes) {
        if let Some(errands) = &self.errands {
            let _ = errands.0.try_send(Input::Heard(from, message));
        }
    }

    /// Handles a tool's errand. Returns any other question.
    pub(super) fn asked_for_errand(&self, ask: Ask) -> Option<Ask> {
        let Question::Errand { nodes, errand } = ask.question else { return Some(ask) };
        let reason = match &self.errands {
            // They write any file, so the rights of the cluster's own user are not enough.
            _ if ask.asker.user.is_some_and(|user| user != "root") => "Permission denied: only root may do this",
            None => "this node is part of another program, and has no corosync.conf of its own",
            Some(errands) => {
                let _ = errands.0.try_send(Input::Asked(nodes, errand, ask.reply));
                return None;
            }
        };
        // The tool may have gone.
        let _ = ask.reply.send(Reply::Refused { reason: reason.to_owned() });
        None
    }
}

/// An errand whose tool waits.
struct Open {
    round: Round,
    /// Members that have not answered, with their names.
    awaited: BTreeMap<u32, String>,
    until: Instant,
    tool: oneshot::Sender<Reply>,
}

struct Office {
    me: u32,
    runner: Runner,
    open: BTreeMap<u64, Open>,
    last: u64,
}

impl Office {
    fn run(mut self, inputs: &Receiver<Input>) {
        priority::ordinary();
        loop {
            let idle = self.open.is_empty() && !self.runner.is_waiting();
            match if idle { inputs.recv().map_err(Into::into) } else { inputs.recv_timeout(REVIEW) } {
                Ok(Input::Asked(nodes, errand, tool)) => self.ask(&nodes, errand, tool),
                Ok(Input::Heard(from, message)) => self.hear(from, &message),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            self.runner.review();
            self.answer_tools();
        }
    }

    fn post(&self, letter: &Letter) {
        let mut message = vec![FORMAT];
        serde_json::to_writer(&mut message, letter).expect("its paths have come as JSON");
        self.runner.ring.post(message.into());
    }

    fn ask(&mut self, nodes: &[String], errand: Errand, tool: oneshot::Sender<Reply>) {
        let Ok(survey) = self.runner.ring.survey() else { return };
        let all: BTreeSet<u32> = survey.config.nodes.iter().map(|node| node.id).chain(survey.members.clone()).collect();
        let find = |name: &String| {
            let found = all.iter().find(|id| survey.name(**id).eq_ignore_ascii_case(name) || id.to_string() == *name);
            found.copied().ok_or_else(|| format!("{name} is not a node of this cluster"))
        };
        let wanted = match nodes.iter().map(find).collect::<Result<BTreeSet<u32>, String>>() {
            Ok(named) if named.is_empty() => all,
            Ok(named) => named,
            Err(reason) => return drop(tool.send(Reply::Refused { reason })),
        };
        let conf = self.runner.conf.path.to_string_lossy().into_owned().into();
        let mut round =
            Round { here: survey.name(self.me), conf, encrypted: survey.is_encrypted(), ..Round::default() };
        let mut awaited = BTreeMap::new();
        for id in wanted {
            match (id == self.me || survey.runners.contains(&id), survey.members.contains(&id)) {
                (true, _) => drop(awaited.insert(id, survey.name(id))),
                (false, true) => round.older.push(survey.name(id)),
                (false, false) => round.absent.push(survey.name(id)),
            }
        }
        round.asked = awaited.keys().copied().collect();
        self.last = self.last.wrapping_add(1);
        self.post(&Letter::Errand { number: self.last, to: round.asked.clone(), errand });
        self.open.insert(self.last, Open { round, awaited, until: Instant::now() + PATIENCE, tool });
    }

    fn hear(&mut self, from: u32, message: &[u8]) {
        match message.strip_prefix(&[FORMAT]).and_then(|letter| serde_json::from_slice(letter).ok()) {
            Some(Letter::Errand { number, to, errand }) if to.contains(&self.me) => {
                let found = self.runner.run(from, errand).map_err(|error| error.to_string());
                self.post(&Letter::Finding { number, to: from, found });
            }
            Some(Letter::Finding { number, to, found }) if to == self.me => {
                if let Some(open) = self.open.get_mut(&number) {
                    open.round.findings.extend(open.awaited.remove(&from).map(|name| (name, found)));
                }
            }
            _ => {}
        }
    }

    /// Answers the tools for which no more findings will come.
    fn answer_tools(&mut self) {
        for (number, mut open) in std::mem::take(&mut self.open) {
            let Ok(survey) = self.runner.ring.survey() else { return };
            let is_there = |id: &u32| *id == self.me || survey.runners.contains(id);
            if open.awaited.keys().any(is_there) && Instant::now() < open.until {
                self.open.insert(number, open);
                continue;
            }
            for (id, name) in open.awaited {
                let late = format!("it has not answered within {} s", PATIENCE.as_secs());
                open.round
                    .findings
                    .insert(name, Err(if is_there(&id) { late } else { "it has left the ring".to_owned() }));
            }
            // The tool may have gone.
            let _ = open.tool.send(Reply::Errand(open.round));
        }
    }
}
