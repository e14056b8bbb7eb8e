//! One client's requests as questions to a node, and the replies as messages to the client [PP-17]. No I/O.
//!
//! A [`Session`] takes one request at a time: when it returns a [`Question`], the next call is
//! [`Session::handle_reply`].

mod attributes;
mod cib;
mod controller;
mod fencer;
mod frame;
#[cfg(test)]
mod tests;

pub use frame::encode;

use crate::cluster::{self, NodeReport};
use crate::control::{self, Question, Reply};
use cib_core::xml::{Document, Limits};
use frame::{Frame, Framing};
use harness_node::pacemaker_remote::IpcRequest;
use harness_node::peers::codec::Unreadable;
use harness_node::peers::codec::element::{Draft, Element};
use harness_node::sbd::Phase;
use std::collections::{BTreeMap, VecDeque};

/// The status of an acknowledgement whose request has been accepted, but is not done yet.
const ACCEPTED: u8 = 112;

/// One of the sockets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Service {
    /// Says whether the node runs, and stops it.
    Supervisor,
    /// Queries of the CIB.
    CibReadOnly,
    /// Queries and changes of the CIB.
    Cib,
    /// Membership, and the histories of resources.
    Controller,
    /// Transient node attributes.
    Attributes,
    /// Fencing and its history.
    Fencer,
}

impl Service {
    /// All of them.
    pub const ALL: [Service; 6] =
        [Self::Supervisor, Self::CibReadOnly, Self::Cib, Self::Controller, Self::Attributes, Self::Fencer];

    /// The name of the socket.
    pub fn name(self) -> &'static str {
        match self {
            Self::Supervisor => "pacemakerd",
            Self::CibReadOnly => "cib_ro",
            Self::Cib => "cib_rw",
            Self::Controller => "crmd",
            Self::Attributes => "attrd",
            Self::Fencer => "stonith-ng",
        }
    }
}

/// The state of the node when a request arrives. Every client may know it.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct View {
    /// The node's name, quorum and coordinator.
    pub report: NodeReport,
    /// The names of all nodes.
    pub names: BTreeMap<u32, String>,
    /// The members of the ring.
    pub members: Vec<u32>,
    /// How far its start or shutdown has come.
    pub phase: Phase,
    /// Seconds since 1970.
    pub time: u64,
    /// Counts the changes of the CIB.
    pub cib_changes: u64,
    /// The remote node on which the client runs, if it is not local.
    pub remote: Option<String>,
    /// The client is sbd, and must not reset the machine for a loss of quorum: the node knows that to be harmless, and
    /// suspends sbd when it no longer is.
    pub(crate) hides_lost_quorum: bool,
}

impl View {
    /// The node on which the client runs.
    fn client_node(&self) -> &str {
        self.remote.as_deref().unwrap_or(&self.report.name)
    }
}

/// What the transport has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Output {
    /// Send the message for which the client blocks, or one part of it.
    Response(Vec<u8>),
    /// Send any other message, or one part of it.
    Event(Vec<u8>),
    /// Send this XML to a forwarded client: the response to the request with this id, or without one an event.
    Forward(Option<u32>, String),
    /// Tell the node that sbd has been sent this phase.
    SbdKnows(Phase),
}

/// Why a connection has to end.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A request is malformed or not supported.
    #[error("its request cannot be used: {0}")]
    Request(#[from] Unreadable),
    /// An answer is too long.
    #[error("the answer cannot be sent: {0}")]
    Answer(Unreadable),
    /// The node has refused, and the protocol has no message for that.
    #[error("its request was refused: {0}")]
    Refused(String),
}

/// A request, with all that is needed to answer it.
#[derive(Clone, Copy)]
struct Call<'a> {
    root: Element<'a>,
    view: &'a View,
    /// The client's process id.
    pid: u32,
}

/// What follows from a request or a reply.
enum Step {
    /// The node has to be asked.
    Ask(Question),
    /// A response if the client waits, and else an event.
    Reply(Draft),
    /// An acknowledgement with this status if the client waits, and then an event.
    Ack(u8, Option<Draft>),
}

impl Step {
    fn ask(request: cluster::Request) -> Step {
        Step::Ask(Question::cluster(request))
    }
}

/// The answer in a reply to a [`Question::cluster`]. Anything unexpected is a refusal.
fn answer(reply: Reply) -> cluster::Answer {
    match reply {
        Reply::Answer(control::Answer::Cluster(answer)) => answer,
        Reply::Accepted => cluster::Answer::Accepted,
        Reply::Refused { reason } | Reply::Unknown { reason } => cluster::Answer::Refused { reason },
        _ => cluster::Answer::Refused { reason: "the node cannot answer now".to_owned() },
    }
}

/// The state of one connection.
#[derive(Debug)]
pub struct Session {
    service: Service,
    pid: u32,
    is_forwarded: bool,
    framing: Framing,
    cib: cib::Client,
    fencer: fencer::Client,
    /// The request whose question is unanswered.
    pending: Option<(Frame, View)>,
    events: u32,
    outputs: VecDeque<Output>,
}

impl Session {
    /// A session for the process `pid`, which has connected to `service`.
    pub fn new(service: Service, pid: u32) -> Session {
        let (framing, cib, fencer, outputs) = Default::default();
        Session { service, pid, is_forwarded: false, framing, cib, fencer, pending: None, events: 0, outputs }
    }

    /// A session for a client on a remote host, whose messages have no frames [PP-18.6].
    pub fn forwarded(service: Service) -> Session {
        Session { is_forwarded: true, ..Session::new(service, 0) }
    }

    /// Like [`handle_request`](Self::handle_request), for a forwarded client.
    ///
    /// # Errors
    /// The connection has to end.
    pub fn handle_forwarded(&mut self, request: &IpcRequest, view: View) -> Result<Option<Question>, Error> {
        let xml = Document::parse_with(&request.xml, &Limits::file()).map_err(Unreadable::from)?;
        self.handle_frame(Frame { id: request.id, waits: request.flags & frame::WAITS != 0, xml }, view)
    }

    /// Takes a request of the client, or one part of it. Returns the question for the node, if there is one.
    ///
    /// # Errors
    /// The connection has to end.
    pub fn handle_request(&mut self, bytes: &[u8], view: View) -> Result<Option<Question>, Error> {
        self.framing.decode(bytes)?.map_or(Ok(None), |frame| self.handle_frame(frame, view))
    }

    fn handle_frame(&mut self, frame: Frame, view: View) -> Result<Option<Question>, Error> {
        let call = Call { root: Element::root(&frame.xml), view: &view, pid: self.pid };
        let step = match self.service {
            // `crm_node --remove` tells every daemon. Here only the CIB and the attributes remember a node.
            _ if call.root.attr("crm_task") == Some("rm_node_cache") => Step::Ack(0, None),
            Service::Supervisor => controller::supervisor_request(call)?,
            Service::Controller => controller::request(call)?,
            Service::CibReadOnly | Service::Cib => self.cib.request(call, self.service == Service::Cib),
            Service::Attributes => attributes::request(call)?,
            Service::Fencer => self.fencer.request(call)?,
        };
        let told = (self.service == Service::Supervisor && controller::is_sbd_ping(call)).then_some(view.phase);
        let question = self.take(step, frame, view)?;
        self.outputs.extend(told.map(Output::SbdKnows));
        Ok(question)
    }

    /// Takes the reply to the last question.
    ///
    /// # Errors
    /// The connection has to end.
    pub fn handle_reply(&mut self, reply: Reply) -> Result<(), Error> {
        let Some((frame, view)) = self.pending.take() else {
            let events = match self.service {
                Service::Fencer => self.fencer.notifications(answer(reply)),
                _ => Vec::from_iter(self.cib.notification(answer(reply))),
            };
            return events.into_iter().try_for_each(|event| self.send(None, &event));
        };
        let call = Call { root: Element::root(&frame.xml), view: &view, pid: self.pid };
        let step = match self.service {
            Service::Supervisor | Service::Controller => controller::reply(call, answer(reply))?,
            Service::CibReadOnly | Service::Cib => self.cib.reply(call, answer(reply)),
            Service::Attributes => attributes::reply(call, answer(reply))?,
            Service::Fencer => self.fencer.reply(call, reply),
        };
        self.take(step, frame, view).map(drop)
    }

    /// Whether the client wants notifications, so that [`refresh`](Self::refresh) has to be called at intervals.
    pub fn is_subscribed(&self) -> bool {
        self.cib.subscribed || self.fencer.is_subscribed()
    }

    /// The question whose reply shows what has changed for a subscriber.
    pub fn refresh(&mut self, view: &View) -> Option<Question> {
        self.cib.refresh(view).or_else(|| self.fencer.refresh())
    }

    /// The next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    fn take(&mut self, step: Step, frame: Frame, view: View) -> Result<Option<Question>, Error> {
        let waiting = frame.waits.then_some(frame.id);
        match step {
            Step::Ask(question) => {
                self.pending = Some((frame, view));
                return Ok(Some(question));
            }
            Step::Reply(reply) => self.send(waiting, &reply)?,
            Step::Ack(status, event) => {
                if frame.waits {
                    self.send(waiting, &Draft::new("ack").with("status", status))?;
                }
                event.iter().try_for_each(|event| self.send(None, event))?;
            }
        }
        Ok(None)
    }

    /// Sends the response to the request with this id, or without one an event.
    fn send(&mut self, id: Option<u32>, message: &Draft) -> Result<(), Error> {
        const EVENT: u32 = 0x1_0000;
        let xml = message.0.write();
        self.events = self.events.wrapping_add(id.is_none().into());
        let encode = |id, flags| self.framing.encode(id, flags, &xml).map_err(Error::Answer);
        match id {
            _ if self.is_forwarded => self.outputs.push_back(Output::Forward(id, xml)),
            Some(id) => self.outputs.extend(encode(id, 0)?.into_iter().map(Output::Response)),
            None => self.outputs.extend(encode(self.events, EVENT)?.into_iter().map(Output::Event)),
        }
        Ok(())
    }
}

/// The name with which a client registers, cut to a length that suits logs and histories.
fn client_name(root: Element<'_>, attribute: &str) -> String {
    root.attr(attribute).unwrap_or("unknown").chars().filter(|c| !c.is_control()).take(64).collect()
}

/// An element with those of the `attributes` that the request has.
fn echo(name: &str, request: Element<'_>, attributes: &[&str]) -> Draft {
    attributes.iter().fold(Draft::new(name), |draft, name| draft.maybe(name, request.attr(name)))
}
