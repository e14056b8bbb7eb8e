//! Translates between a node's messages for remote hosts and the protocol of `pacemaker-remoted` [PP-18]. No I/O.
//!
//! To the node, a [`Client`] behaves like a [`RemoteExecutor`](crate::RemoteExecutor). Drain its outputs after each
//! input. After an error, close the connection.

mod commands;
mod frame;
mod ipc;
mod receive;
#[cfg(test)]
mod tests;
mod text;

pub use crate::pacemaker::remote_resources;
pub use frame::{HEADER, frame};
pub use ipc::{FromProgram, IpcRequest, ToProgram};

use super::{FromRemote, Later, ToRemote, decode, encode};
use crate::pacemaker::codec::Unreadable;
use crate::pacemaker::codec::element::Draft;
use bytes::Bytes;
use cib_core::xml::Style;
use commands::Recurring;
use policy_core::coordinator::controller::{AgentKey, Operation, Report};
use policy_core::scheduler::graph::Primitive;
use std::collections::{BTreeMap, VecDeque};

/// What stands for the release of such a host, which it does not tell.
pub const DAEMON: &str = "pacemaker-remoted";

/// The most unanswered requests and active operations together.
const MAX_OUTSTANDING: usize = 16_384;

/// What the driver has to do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Output {
    /// Send this message to the daemon. Its [`HEADER`] and its text must each end a TLS record [PP-18.2].
    Send(Bytes),
    /// Pass to the node as a [`RemoteEvent::Message`](crate::RemoteEvent::Message).
    ToNode(Bytes),
    /// Serve the program with this session id.
    Program(String, FromProgram),
    /// The daemon wants to end: set the node attribute `shutdown`.
    Shutdown,
    /// Close the connection: another node has taken it over.
    Close,
}

/// Why a connection has to end.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A message is malformed.
    #[error("a message cannot be read: {0}")]
    Unreadable(#[from] Unreadable),
    /// The daemon has refused the connection with this code.
    #[error("pacemaker-remoted has refused this node with code {0}")]
    Refused(i32),
    /// Too many requests and operations are outstanding.
    #[error("more than {MAX_OUTSTANDING} requests and operations are outstanding")]
    Overloaded,
    /// The node's probes may be out of date.
    #[error("another node has started or promoted {0:?} there")]
    Interference(String),
}

/// A request whose reply matters.
#[derive(Debug)]
enum Request {
    SignOn,
    /// The welcome waits for the list of recurring operations.
    List(Box<FromRemote>),
    Poke,
    Run(Job),
    /// An operation that is sent again if its resource turns out not to be registered.
    TryRun(Box<Operation>),
    Cancel(Recurring),
    /// A result of an inherited operation waits for the name of its agent.
    Identify(Box<Operation>, Report),
}

/// What the daemon runs for this client.
#[derive(Debug)]
enum Job {
    Operation(Box<Operation>),
    /// `meta-data`, for a temporary resource of this name.
    Describe(AgentKey, String),
}

/// One connection to `pacemaker-remoted`.
#[derive(Debug, Default)]
pub struct Client {
    remote: String,
    take_over: bool,
    is_replaced: bool,
    received: frame::Received,
    last_id: u32,
    /// The daemon's call id of the sign-on. Lower ones belong to earlier connections.
    first_call: Option<u32>,
    /// By message id.
    requests: BTreeMap<u32, Request>,
    /// By the daemon's call id.
    jobs: BTreeMap<u32, Job>,
    /// The recurring operations that another node has started. Those with a value have been reported to this one.
    inherited: BTreeMap<Recurring, Option<Box<Operation>>>,
    outputs: VecDeque<Output>,
}

impl Client {
    /// For a new connection to the remote node of this name.
    pub fn new(remote: &str) -> Client {
        Client { remote: remote.to_owned(), ..Client::default() }
    }

    /// Takes the content of a [`RemoteOutput::Send`](crate::RemoteOutput::Send).
    ///
    /// # Errors
    /// The connection has to end.
    pub fn handle_node(&mut self, message: &[u8]) -> Result<(), Error> {
        match decode(message).map_err(|_| Unreadable::Frame)? {
            ToRemote::Hello { take_over } => {
                self.take_over = take_over;
                self.ask(commands::sign_on(), Request::SignOn);
            }
            ToRemote::Ping => self.ask(commands::poke(), Request::Poke),
            ToRemote::Execute(operation) => self.execute(operation),
            ToRemote::Cancel { resource, task, interval_ms } => self.cancel(Recurring { resource, task, interval_ms }),
            ToRemote::Unregister { resource } => {
                self.cancel_inherited(|old| old.resource == resource);
                self.send(commands::unregister(&resource));
            }
            ToRemote::Describe(agent) => self.describe(agent),
            ToRemote::Later(named) => {
                if let Ok(Later::CheckWatchdog(timeout)) = Later::decode(&named) {
                    self.send(commands::check_watchdog(&timeout));
                }
            }
        }
        self.check_limit()
    }

    /// Sends a message to the program with this session id.
    pub fn handle_answer(&mut self, session: &str, message: &ToProgram) {
        self.send(message.draft(session));
    }

    /// The next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    fn execute(&mut self, operation: Box<Operation>) {
        self.cancel_inherited(|old| super::replaces(&operation, &old.resource, &old.task, old.interval_ms));
        // Registering replaces the agent, and a service must be stopped by the one that has started it.
        if operation.interval_ms == 0 && matches!(operation.task.as_str(), "start" | "monitor" | "migrate_from") {
            self.register_and_run(operation);
        } else {
            self.ask(commands::execute(&operation), Request::TryRun(operation));
        }
    }

    fn register_and_run(&mut self, operation: Box<Operation>) {
        self.send(commands::register(&operation.resource, &operation.agent));
        self.ask(commands::execute(&operation), Request::Run(Job::Operation(operation)));
    }

    fn describe(&mut self, key: AgentKey) {
        // No configured resource has this name, since it is not an XML id.
        let resource = format!("{}-meta-data", self.last_id);
        let [class, provider, agent] = <[String; 3]>::from(key.clone()).map(Some);
        self.send(commands::register(&resource, &Primitive { class, provider, agent, ..Primitive::default() }));
        self.ask(commands::describe(&resource), Request::Run(Job::Describe(key, resource)));
    }

    fn cancel(&mut self, operation: Recurring) {
        self.ask(commands::cancel(&operation), Request::Cancel(operation));
    }

    fn cancel_inherited(&mut self, which: impl Fn(&Recurring) -> bool) {
        for operation in Vec::from_iter(self.inherited.keys().filter(|old| which(old)).cloned()) {
            self.cancel(operation);
        }
    }

    fn check_limit(&self) -> Result<(), Error> {
        let outstanding = self.requests.len() + self.jobs.len() + self.inherited.len();
        if outstanding > MAX_OUTSTANDING { Err(Error::Overloaded) } else { Ok(()) }
    }

    fn ask(&mut self, message: Draft, request: Request) {
        self.send(message);
        self.requests.insert(self.last_id, request);
    }

    fn send(&mut self, message: Draft) {
        // The daemon would still obey a node that has been replaced.
        if !self.is_replaced {
            self.last_id = self.last_id % i32::MAX.unsigned_abs() + 1;
            let message = message.with("lrmd_remote_msg_id", self.last_id).with("lrmd_remote_msg_type", "request");
            let text = message.0.write_node(message.0.root(), Style::CompactText);
            self.outputs.push_back(Output::Send(frame(self.last_id, text.as_bytes())));
        }
    }

    fn tell(&mut self, message: &FromRemote) {
        self.outputs.push_back(Output::ToNode(encode(message)));
    }
}
