//! The connected clients: their requests that wait, and what goes back to them.

use super::reply::{self, Answer, Event};
use super::{AccessList, Message, Request, Service};
use crate::config::{Cmap, CsError, Value};
use crate::quorum::{Level, LogLine};
use std::collections::{BTreeMap, VecDeque};

/// A [receipt](Output::Receipt) is given when requests of this [weight](Request::weight) have been served.
pub const RECEIPT: usize = 64 * 1024;

/// The number of a connection. The driver chooses it, and never uses it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u64);

/// The process at the other end of a connection, as the kernel names it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Peer {
    /// The service that the client has connected to.
    pub service: Service,
    /// The client's process id.
    pub pid: u32,
    /// The client's effective user.
    pub uid: u32,
    /// The name of its program.
    pub program: String,
}

impl Peer {
    /// A process of the user `uid`.
    pub fn new(service: Service, pid: u32, uid: u32, program: impl Into<String>) -> Peer {
        Peer { service, pid, uid, program: program.into() }
    }
}

/// What the driver has to do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Output {
    /// Answer the client's request, after all events before it.
    Response(ClientId, Message),
    /// Send the client an event.
    Event(ClientId, Message),
    /// Requests of this [weight](Request::weight) wait no longer. The driver bounds the weight for which it has no
    /// receipt [CI-6].
    Receipt(ClientId, usize),
    /// Nothing of a client that has hung up is left.
    Forgotten(ClientId),
    /// Whether clients are to keep their multicasts for now, because the ring changes [CI-6].
    Hold(bool),
    /// From now on these may connect.
    AccessList(AccessList),
    /// A client has asked to act as the quorum device, and may. One of the driver's own must not vote any more.
    Device,
    /// A line for the log.
    Log(LogLine),
}

#[derive(Debug)]
pub(super) struct Client {
    pub(super) peer: Peer,
    pub(super) waiting: VecDeque<Request>,
    /// The number of a request whose answer comes later. The others wait behind it.
    pub(super) owed: Option<u32>,
    /// Whether it has hung up. What it has asked for before is still done.
    pub(super) gone: bool,
    /// The weight of served requests for which it has no receipt.
    served: usize,
    /// Whether the log has a line about it.
    logged: bool,
    counters: Counters,
}

#[derive(Clone, Copy, Debug, Default)]
struct Counters {
    requests: u64,
    responses: u64,
    dispatched: u64,
}

#[derive(Debug, Default)]
pub(super) struct Clients {
    all: BTreeMap<ClientId, Client>,
    closed: u64,
    pub(super) outputs: VecDeque<Output>,
}

impl Clients {
    pub(super) fn add(&mut self, id: ClientId, peer: Peer) {
        let counters = Counters::default();
        self.all.entry(id).or_insert(Client {
            peer,
            waiting: VecDeque::new(),
            owed: None,
            gone: false,
            served: 0,
            logged: false,
            counters,
        });
    }

    pub(super) fn get(&mut self, id: ClientId) -> Option<&mut Client> {
        self.all.get_mut(&id)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Client> {
        self.all.values()
    }

    pub(super) fn forget(&mut self, id: ClientId) {
        self.all.remove(&id);
        self.closed += 1;
        self.outputs.push_back(Output::Forgotten(id));
    }

    /// Takes a client's next request out of its queue.
    pub(super) fn take(&mut self, id: ClientId) -> Option<Request> {
        let client = self.all.get_mut(&id)?;
        let request = client.waiting.pop_front()?;
        client.counters.requests += 1;
        client.served += request.weight();
        if client.served >= RECEIPT {
            self.outputs.push_back(Output::Receipt(id, std::mem::take(&mut client.served)));
        }
        Some(request)
    }

    /// Answers the request whose answer is owed, if there is one.
    pub(super) fn answer(&mut self, id: ClientId, result: Result<Answer, CsError>) {
        let Some(client) = self.all.get_mut(&id) else { return };
        if let Some(request) = client.owed.take().filter(|_| !client.gone) {
            client.counters.responses += 1;
            self.outputs.push_back(Output::Response(id, reply::response(client.peer.service, request, result)));
        }
    }

    pub(super) fn tell(&mut self, id: ClientId, event: Event<'_>) {
        if let Some(client) = self.all.get_mut(&id).filter(|client| !client.gone) {
            client.counters.dispatched += 1;
            self.outputs.push_back(Output::Event(id, event.encode()));
        }
    }

    /// Logs a line about a client, unless there is one already: it cannot flood the log.
    pub(super) fn log_once(&mut self, id: ClientId, subsystem: &'static str, text: &str) {
        if let Some(Client { peer: Peer { program, pid, .. }, logged: logged @ false, .. }) = self.all.get_mut(&id) {
            *logged = true;
            self.outputs.push_back(Output::Log(LogLine::new(
                Level::Error,
                subsystem,
                format!("{program}[{pid}] {text}"),
            )));
        }
    }

    /// Adds the keys `stats.ipcs.*` [QG-7.3].
    pub(super) fn count(&self, statistics: &mut Cmap) {
        // These names are valid.
        let mut put = |key: &str, value| _ = statistics.set(key, value);
        put("stats.ipcs.global.active", Value::U64(self.all.len() as u64));
        put("stats.ipcs.global.closed", Value::U64(self.closed));
        for (id, Client { peer, counters, .. }) in &self.all {
            let key = |name| format!("stats.ipcs.service{}.{}.{:#x}.{name}", peer.service as u8, peer.pid, id.0);
            put(&key("procname"), Value::Str(peer.program.clone()));
            put(&key("requests"), Value::U64(counters.requests));
            put(&key("responses"), Value::U64(counters.responses));
            put(&key("dispatched"), Value::U64(counters.dispatched));
        }
    }

    pub(super) fn clear_counters(&mut self) {
        self.closed = 0;
        self.all.values_mut().for_each(|client| client.counters = Counters::default());
    }
}
