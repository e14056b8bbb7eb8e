//! Reads the configuration again while the node runs. That may have to wait for a name service, and for keys on disk,
//! so it has a thread of its own.

use super::{Ask, Driver};
use crate::control::{Answer, Question, Reply, Request};
use crate::keys;
use crate::ring::RingError;
use harness_node::Asker;
use harness_node::timeline::Kind;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use totem_core::config::{Config, CsError};
use totem_core::link::Guard;

/// A configuration that was read again.
#[doc(hidden)]
pub struct Reread {
    #[doc(hidden)]
    pub config: Config,
    /// Remarks about it for the log.
    #[doc(hidden)]
    pub remarks: Vec<String>,
    /// Those of them that say why it is not safe.
    #[doc(hidden)]
    pub risks: Vec<String>,
    /// The bytes of the file.
    #[doc(hidden)]
    pub text: Vec<u8>,
}

/// Reads the configuration, in any thread.
#[doc(hidden)]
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
pub(super) enum News {
    /// A tool wants the whole cluster to reload. The other nodes are told only if this node can use its file.
    Checked(Result<(), ReloadError>, Box<Ask>),
    /// The whole cluster reloads.
    Read(Box<Read>),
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

/// The end of a thread that may wait for the node. If that has ended, nothing is sent and no answer comes.
pub(super) struct Reloader(mpsc::UnboundedSender<News>);

impl Reloader {
    pub(super) fn last(&self) -> Result<Last, ReloadError> {
        let (reply, replied) = oneshot::channel();
        let _ = self.0.send(News::Asked(reply));
        replied.blocking_recv().map_err(|_| ReloadError::Ended)
    }

    pub(super) fn reload(&self) -> Result<(), ReloadError> {
        let _ = self.0.send(News::Wanted);
        self.last()?.refused.map(ReloadError::Refused).map_or(Ok(()), Err)
    }

    pub(super) fn note(&self, text: String) {
        let _ = self.0.send(News::Note(text));
    }
}

pub(super) struct Rereading {
    reader: Option<Reader>,
    tell: mpsc::UnboundedSender<News>,
    news: mpsc::UnboundedReceiver<News>,
    /// Tools that wait until the configuration is in use.
    tools: Vec<oneshot::Sender<Reply>>,
    waiters: Vec<oneshot::Sender<Last>>,
    /// How many reloads have begun and not ended.
    under_way: usize,
    /// What becomes of those that the ring's loop has, if it takes them.
    given: VecDeque<Last>,
    last: Last,
}

fn with_keys(read: Result<Reread, String>) -> Read {
    let read = read.map_err(ReloadError::Refused)?;
    let protection = keys::protection(&read.config)?;
    Ok((read, protection))
}

impl Rereading {
    pub(super) fn new(reader: Option<Reader>) -> Rereading {
        let (tell, news) = mpsc::unbounded_channel();
        Rereading {
            reader,
            tell,
            news,
            tools: Vec::new(),
            waiters: Vec::new(),
            under_way: 0,
            given: VecDeque::new(),
            last: Last::default(),
        }
    }

    pub(super) fn reloader(&self) -> Reloader {
        Reloader(self.tell.clone())
    }

    pub(super) async fn next(&mut self) -> Option<News> {
        self.news.recv().await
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
    /// Reads the configuration and reports the result as `news`, which runs in a thread that may wait. Without a
    /// reader, the node's `reread` reads at once.
    fn read_again(&mut self, news: impl FnOnce(Read) -> News + Send + 'static) {
        let read: Box<dyn FnOnce() -> _ + Send> = match self.rereading.reader.clone() {
            Some(reader) => Box::new(move || reader()),
            None => {
                let read = (self.reread)();
                Box::new(|| {
                    read.map(|config| Reread { config, remarks: Vec::new(), risks: Vec::new(), text: Vec::new() })
                })
            }
        };
        let tell = self.rereading.tell.clone();
        // The node listens as long as it runs.
        self.workers.act(move || drop(tell.send(news(with_keys(read())))));
    }

    /// Handles a tool's request to reload. Returns any other question.
    pub(super) fn asked_to_reread(&mut self, ask: Ask) -> Option<Ask> {
        if !matches!(ask.question, Question::Request(Request::Reload)) {
            return Some(ask);
        }
        let ring = self.ring.remote();
        self.read_again(move |read| {
            News::Checked(read.and_then(|(read, protection)| ring.prepare(read.config, protection)), Box::new(ask))
        });
        None
    }

    /// Asks for a reload as a tool does. The answer is in the log.
    pub(super) fn reload_all(&mut self) {
        let (reply, _) = oneshot::channel();
        self.answer(Ask { question: Question::Request(Request::Reload), asker: Asker::default(), reply });
    }

    /// The whole cluster reloads: this node reads its configuration, too.
    pub(super) fn reload(&mut self) {
        self.rereading.under_way += 1;
        self.read_again(|read| News::Read(Box::new(read)));
    }

    pub(super) fn was_read(&mut self, news: News) {
        match news {
            News::Checked(Ok(()), ask) => {
                let Ask { question, asker, reply } = *ask;
                self.rereading.tools.push(reply);
                let (reply, _) = oneshot::channel();
                self.ring.ask(Ask { question, asker, reply });
            }
            News::Checked(Err(error), ask) => {
                self.refuse(&error);
                let _ = ask.reply.send(Reply::Answer(REFUSED));
            }
            News::Read(read) => match *read {
                Ok((Reread { config, remarks, text, .. }, protection)) => {
                    remarks.iter().for_each(|text| self.note(Kind::Fault, text.clone()));
                    self.rereading.given.push_back(Last { text: Some(text), remarks, refused: None });
                    self.ring.reload(config, protection);
                }
                Err(error) => {
                    self.refuse(&error);
                    self.ring.not_reloaded();
                    self.rereading.end(&REFUSED);
                }
            },
            News::Wanted => self.reload(),
            News::Asked(waiter) => {
                self.rereading.waiters.push(waiter);
                self.rereading.answer_waiters();
            }
            News::Note(text) => self.note(Kind::Fault, text),
        }
    }

    pub(super) fn reloaded(&mut self, config: &Config) {
        self.note(Kind::Fault, "has read the configuration again".to_owned());
        self.node.reconfigure(config);
        self.configure_guard(config);
        if let Err(error) = self.counter.admit(config) {
            self.note(Kind::Fault, format!("users of uidgid {{}} cannot get access: {error}"));
        }
        if let Some(heard) = &mut self.beside.reconfigured {
            heard(config);
        }
        self.rereading.last = self.rereading.given.pop_front().unwrap_or_default();
        self.rereading.end(&Answer::Ok);
    }

    pub(super) fn not_reloaded(&mut self, error: &ReloadError) {
        self.rereading.given.pop_front();
        self.refuse(error);
        self.rereading.end(&REFUSED);
    }

    fn refuse(&mut self, error: &ReloadError) {
        self.note(Kind::Fault, format!("cannot read the configuration again, so nothing changes: {error}"));
        (self.rereading.last.remarks, self.rereading.last.refused) = (Vec::new(), Some(error.to_string()));
    }
}
