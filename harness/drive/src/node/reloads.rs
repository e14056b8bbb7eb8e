//! Reads the configuration again while the node runs. That may have to wait for a name service, and for keys on disk,
//! so it has a thread of its own.

use super::ring_loop::Command;
use super::{Driver, ToolRequest};
use crate::control::{Answer, Question, Reply, Request};
use crate::keys;
use crate::ring::RingError;
use harness_node::Caller;
use harness_node::admin::reload_warning;
use harness_node::timeline::Kind;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use totem_core::config::{Config, CsError};
use totem_core::link::Guard;
use totem_core::quorum::Level;

/// A configuration that was read again.
pub struct Reread {
    /// The configuration.
    pub config: Config,
    /// Remarks about it for the log.
    pub remarks: Vec<String>,
    /// The remarks that say why the configuration is not safe.
    pub risks: Vec<String>,
    /// The bytes of the file.
    pub text: Vec<u8>,
}

/// Reads the configuration, in any thread.
pub type Reader = Arc<dyn Fn() -> Result<Reread, String> + Send + Sync>;

/// Why a configuration was not reloaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReloadError {
    /// The file was refused, with this message.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Ring(#[from] RingError),
    #[error("the node has ended")]
    Ended,
}

type Read = Result<(Reread, Option<Guard>), ReloadError>;

/// A configuration that was read, and why.
pub(super) enum ReloadEvent {
    /// A tool wants the whole cluster to reload. The other nodes are told only if this node can use its file.
    Checked(Result<Box<Config>, ReloadError>, Box<ToolRequest>),
    /// The whole cluster reloads. With `true`, it is a step of a push, which has checked the change.
    Read(Box<Read>, bool),
    /// The admin server wants this node to reload.
    Wanted,
    /// The admin server wants to know how the reloads so far have ended.
    Asked(oneshot::Sender<Last>),
    /// The admin server has a line for the log.
    Note(String),
}

/// How the last reload has ended.
#[derive(Clone, Default)]
pub(super) struct Last {
    /// The file that is in use, unless it is that of the start.
    pub(super) text: Option<Vec<u8>>,
    pub(super) remarks: Vec<String>,
    pub(super) refused: Option<String>,
}

/// A handle for a thread that may block on the node. If that has ended, nothing is sent and no answer comes.
pub(super) struct Reloader(mpsc::UnboundedSender<ReloadEvent>);

impl Reloader {
    pub(super) fn last(&self) -> Result<Last, ReloadError> {
        let (reply, replied) = oneshot::channel();
        let _ = self.0.send(ReloadEvent::Asked(reply));
        replied.blocking_recv().map_err(|_| ReloadError::Ended)
    }

    pub(super) fn reload(&self) -> Result<(), ReloadError> {
        let _ = self.0.send(ReloadEvent::Wanted);
        self.last()?.refused.map(ReloadError::Refused).map_or(Ok(()), Err)
    }

    pub(super) fn note(&self, text: String) {
        let _ = self.0.send(ReloadEvent::Note(text));
    }
}

pub(super) struct Reloads {
    reader: Option<Reader>,
    sender: mpsc::UnboundedSender<ReloadEvent>,
    events: mpsc::UnboundedReceiver<ReloadEvent>,
    /// Tools that wait until the configuration is in use.
    tools: Vec<oneshot::Sender<Reply>>,
    waiters: Vec<oneshot::Sender<Last>>,
    /// How many reloads have begun and not ended.
    under_way: usize,
    /// What becomes of those that the ring's loop has, if it takes them.
    given: VecDeque<Last>,
    last: Last,
    in_use: Config,
}

fn with_keys(read: Result<Reread, String>) -> Read {
    let read = read.map_err(ReloadError::Refused)?;
    let protection = keys::protection(&read.config)?;
    Ok((read, protection))
}

impl Reloads {
    pub(super) fn new(reader: Option<Reader>, in_use: Config) -> Reloads {
        let (sender, events) = mpsc::unbounded_channel();
        Reloads {
            reader,
            sender,
            events,
            tools: Vec::new(),
            waiters: Vec::new(),
            under_way: 0,
            given: VecDeque::new(),
            last: Last::default(),
            in_use,
        }
    }

    pub(super) fn reloader(&self) -> Reloader {
        Reloader(self.sender.clone())
    }

    pub(super) async fn next(&mut self) -> Option<ReloadEvent> {
        self.events.recv().await
    }

    /// A reload has ended: answers the tools that wait.
    fn end(&mut self, answer: &Answer) {
        for tool in self.tools.drain(..) {
            // The tool may have gone.
            let _ = tool.send(Reply::Answer(answer.clone()));
        }
        self.under_way -= 1;
        self.answer_waiters();
    }

    fn answer_waiters(&mut self) {
        if self.under_way == 0 {
            self.waiters.drain(..).for_each(|waiter| drop(waiter.send(self.last.clone())));
        }
    }
}

/// The answer to a tool if the file cannot be used.
const REFUSED: Answer = Answer::Error(CsError::InvalidParam as u8);

impl Driver<'_> {
    /// Reads the configuration and reports the result by `to_event`, which runs in a thread that may wait. Without a
    /// reader, the node's `reread` reads at once.
    fn read_again(&mut self, to_event: impl FnOnce(Read) -> ReloadEvent + Send + 'static) {
        let read: Box<dyn FnOnce() -> _ + Send> = match self.reloads.reader.clone() {
            Some(reader) => Box::new(move || reader()),
            None => {
                let read = (self.reread)();
                Box::new(|| {
                    read.map(|config| Reread { config, remarks: Vec::new(), risks: Vec::new(), text: Vec::new() })
                })
            }
        };
        let sender = self.reloads.sender.clone();
        // The node listens as long as it runs.
        self.workers.act(move || drop(sender.send(to_event(with_keys(read())))));
    }

    /// Handles a tool's request to reload. Returns any other question.
    pub(super) fn intercept_reload(&mut self, ask: ToolRequest) -> Option<ToolRequest> {
        if !matches!(ask.question, Question::Request(Request::Reload)) {
            return Some(ask);
        }
        let ring = self.ring.remote();
        self.read_again(move |read| {
            ReloadEvent::Checked(
                read.and_then(|(read, protection)| {
                    ring.prepare(read.config.clone(), protection).map(|()| read.config.into())
                }),
                Box::new(ask),
            )
        });
        None
    }

    /// Asks for a reload as a tool does. The answer is in the log.
    pub(super) fn reload_all(&mut self) {
        let (reply, _) = oneshot::channel();
        self.answer(ToolRequest {
            question: Question::Request(Request::Reload),
            caller: Caller::default(),
            host: None,
            reply,
        });
    }

    /// The whole cluster reloads: this node reads its configuration, too.
    pub(super) fn reload(&mut self) {
        self.begin_reload(false);
    }

    fn begin_reload(&mut self, is_pushed: bool) {
        self.reloads.under_way += 1;
        self.read_again(move |read| ReloadEvent::Read(Box::new(read), is_pushed));
    }

    pub(super) fn handle_reload_event(&mut self, event: ReloadEvent) {
        let check = |config: &Config| self.node.check_reload(config).map_err(ReloadError::Refused);
        match event {
            ReloadEvent::Checked(config, ask) => match config.and_then(|config| check(&config)) {
                Ok(()) => {
                    let ToolRequest { question, caller, host, reply } = *ask;
                    self.reloads.tools.push(reply);
                    let (reply, _) = oneshot::channel();
                    self.ring.send(Command::Ask(ToolRequest { question, caller, host, reply }));
                }
                Err(error) => {
                    self.refuse(&error);
                    let _ = ask.reply.send(Reply::Answer(REFUSED));
                }
            },
            ReloadEvent::Read(read, is_pushed) => match read.and_then(|read| check(&read.0.config).map(|()| read)) {
                Ok((Reread { config, mut remarks, text, .. }, protection)) => {
                    remarks.extend(reload_warning(&self.reloads.in_use, &config).filter(|_| !is_pushed));
                    remarks.iter().for_each(|text| self.note(Kind::Fault, text.clone()));
                    self.reloads.given.push_back(Last { text: Some(text), remarks, refused: None });
                    self.ring.send(Command::Reload(Box::new(config), protection));
                }
                Err(error) => {
                    self.refuse(&error);
                    self.ring.send(Command::NotReloaded);
                    self.reloads.end(&REFUSED);
                }
            },
            ReloadEvent::Wanted => self.begin_reload(true),
            ReloadEvent::Asked(waiter) => {
                self.reloads.waiters.push(waiter);
                self.reloads.answer_waiters();
            }
            ReloadEvent::Note(text) => self.note_at(Level::Notice, Kind::Fault, text),
        }
    }

    pub(super) fn reloaded(&mut self, config: &Config) {
        self.note_at(Level::Notice, Kind::Fault, "has read the configuration again".to_owned());
        self.node.reconfigure(config);
        self.reloads.in_use = config.clone();
        self.configure_supervision(config);
        if let Err(error) = self.control_server.admit(config) {
            self.note(Kind::Fault, format!("users of uidgid {{}} cannot get access: {error}"));
        }
        if let Some(heard) = &mut self.beside.reconfigured {
            heard(config);
        }
        self.reloads.last = self.reloads.given.pop_front().unwrap_or_default();
        self.reloads.end(&Answer::Ok);
    }

    pub(super) fn not_reloaded(&mut self, error: &ReloadError) {
        self.reloads.given.pop_front();
        self.refuse(error);
        self.reloads.end(&REFUSED);
    }

    fn refuse(&mut self, error: &ReloadError) {
        self.note(Kind::Fault, format!("cannot read the configuration again, so nothing changes: {error}"));
        (self.reloads.last.remarks, self.reloads.last.refused) = (Vec::new(), Some(error.to_string()));
    }
}
