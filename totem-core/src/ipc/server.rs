//! Serves the clients round robin, and passes each request to its service.

use super::cfg::Cfg;
use super::clients::Clients;
use super::cmap::Maps;
use super::cpg::Cpg;
use super::quorum::Quorum;
use super::reply::Answer;
use super::request::{self, Body};
use super::votequorum::Votequorum;
use super::{AccessList, ClientId, KeyStore, Output, Peer, Request};
use crate::config::CsError;
use crate::member::{self, Member};
use std::collections::VecDeque;
use std::time::Duration;

/// How much one call of [`Server::work`] does, in the measure of [`Request::weight`]. The token waits meanwhile.
const WORK_BUDGET: usize = 256 * 1024;
/// What any other request than a multicast, and each event that it causes, counts in that measure.
const CALL: usize = 8 * 1024;
/// With so many messages waiting for the ring, requests that would add to them are told to try again.
const MAX_QUEUED: usize = 1024;

/// The five services for the clients of one member. See the [module](super) for the order of calls.
#[derive(Debug, Default)]
pub struct Server {
    clients: Clients,
    /// The clients for which there is something to do, the next one first.
    run_queue: VecDeque<ClientId>,
    /// Whether one of them could go on at once.
    behind: bool,
    /// Whether the member has been in a ring.
    ready: bool,
    guests_changed: bool,
    holding: bool,
    maps: Maps,
    cfg: Cfg,
    cpg: Cpg,
    quorum: Quorum,
    votequorum: Votequorum,
}

/// The state of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// Connections, with those that have ended and whose requests still wait.
    pub clients: usize,
    /// Requests that wait.
    pub waiting: usize,
}

/// All that a service needs for a request.
pub(super) struct Call<'a> {
    pub(super) now: Duration,
    pub(super) id: ClientId,
    pub(super) member: &'a mut Member,
    pub(super) store: &'a mut dyn KeyStore,
    pub(super) clients: &'a mut Clients,
}

impl Call<'_> {
    /// Checks that a message may be added to those that wait for the ring.
    pub(super) fn check_capacity(&self) -> Result<(), CsError> {
        if self.member.status().outgoing < MAX_QUEUED { Ok(()) } else { Err(CsError::TryAgain) }
    }

    /// The same for requests that are also refused while the services synchronise [QG-1.6].
    pub(super) fn check_ring(&self) -> Result<(), CsError> {
        if self.member.status().synchronising { Err(CsError::TryAgain) } else { self.check_capacity() }
    }
}

/// The answer of a service; `None` if it comes later.
pub(super) type Outcome = Result<Option<Answer>, CsError>;

impl Server {
    /// A server for a member that has just started: it has to see all of its outputs.
    pub fn new() -> Server {
        Server::default()
    }

    /// A server for a member that manages resources itself. Pacemaker's daemons cannot join their groups there, since
    /// both would start the same resources.
    pub fn beside_resources() -> Server {
        Server { cpg: Cpg::without_pacemaker(), ..Server::default() }
    }

    /// A client that [`AccessList`] has admitted is connected.
    pub fn handle_connect(&mut self, id: ClientId, peer: Peer) {
        self.cpg.expect(id, &peer);
        self.clients.add(id, peer);
        self.maps.sample_soon();
    }

    /// Takes a request. Those of a client are served in their order, and none is dropped, so the driver has to
    /// [bound](Output::Receipt) them.
    pub fn handle_request(&mut self, id: ClientId, request: Request) {
        let Some(client) = self.clients.get(id).filter(|client| !client.gone) else { return };
        if client.waiting.is_empty() {
            self.run_queue.push_back(id);
        }
        client.waiting.push_back(request);
        self.behind = true;
    }

    /// A connection has ended. Its requests that wait are still served.
    pub fn handle_hang_up(&mut self, id: ClientId) {
        let Some(client) = self.clients.get(id).filter(|client| !client.gone) else { return };
        if client.waiting.is_empty() {
            self.run_queue.push_back(id);
        }
        (client.gone, self.behind) = (true, true);
    }

    /// Takes an output of the member. Returns whether it is for a client alone, so that the driver must not pass it to
    /// others.
    pub fn handle_output(&mut self, output: &member::Output) -> bool {
        if self.cpg.handle_output(output, &mut self.clients) {
            return true;
        }
        match output {
            member::Output::Configuration(_) => self.hold(true),
            member::Output::Synchronized(_) => {
                self.hold(false);
                self.guests_changed |= !std::mem::replace(&mut self.ready, true);
            }
            member::Output::Link { .. } => self.maps.sample_soon(),
            member::Output::Control(output) => self.cfg.handle_output(output, &mut self.clients),
            member::Output::Votes(output) => self.votequorum.handle_output(output, &mut self.clients),
            other => self.quorum.handle_output(other, &mut self.clients),
        }
        false
    }

    fn hold(&mut self, on: bool) {
        if std::mem::replace(&mut self.holding, on) != on {
            self.clients.outputs.push_back(Output::Hold(on));
        }
    }

    /// The driver has read the configuration again, as the member has asked it to, and could use it or not.
    pub fn handle_reloaded(&mut self, used: bool) {
        self.cfg.handle_reloaded(used, &mut self.clients);
    }

    /// Serves queued requests, as far as the ring and the work budget allow. Call it in every iteration of the event
    /// loop, after draining the member's outputs.
    pub fn work(&mut self, now: Duration, member: &mut Member, store: &mut dyn KeyStore) {
        self.cpg.begin_iteration(member);
        self.tell_changes(store);
        self.maps.begin_iteration(now, member, store, &mut self.clients);
        let (mut done, mut stalled) = (0, 0);
        while done < WORK_BUDGET && stalled < self.run_queue.len() {
            let Some(id) = self.run_queue.pop_front() else { break };
            match self.serve(now, id, member, store) {
                Some(weight) => (done, stalled) = (done + weight, 0),
                None => stalled += 1,
            }
            if self.clients.get(id).is_some_and(|client| client.gone || !client.waiting.is_empty()) {
                self.run_queue.push_back(id);
            }
        }
        self.behind = done >= WORK_BUDGET;
    }

    /// Does the next thing for a client. Returns how much work that was, or `None` if it has to wait.
    fn serve(&mut self, now: Duration, id: ClientId, member: &mut Member, store: &mut dyn KeyStore) -> Option<usize> {
        let client = self.clients.get(id)?;
        let next = client.waiting.front().map(|request| &request.body);
        let multicast = matches!(next, Some(Ok(Body::Cpg(request::Cpg::Multicast { .. }))));
        if (client.owed.is_some() && !client.gone) || !self.cpg.can_take(id, next, member) {
            return None;
        }
        client.owed = client.waiting.front().filter(|_| !multicast).map(|request| request.number);
        let Some(request) = self.clients.take(id) else {
            self.forget(id, member);
            return Some(CALL);
        };
        let (weight, outputs) = (request.weight(), self.clients.outputs.len());
        let call = Call { now, id, member, store, clients: &mut self.clients };
        let outcome = request.body.and_then(|body| match body {
            Body::Cmap(request) => self.maps.serve(call, request),
            Body::Cfg(request) => self.cfg.serve(call, request),
            Body::Cpg(request) => self.cpg.serve(call, request),
            Body::Quorum(request) => self.quorum.serve(call, request),
            Body::Votequorum(request) => self.votequorum.serve(call, request),
        });
        if multicast {
            return Some(weight);
        }
        // Notify first, so that a client with the response has also received the events that it caused.
        self.tell_changes(store);
        if let Some(result) = outcome.transpose() {
            self.clients.answer(id, result);
        }
        Some(weight + CALL * (self.clients.outputs.len() - outputs).max(1))
    }

    fn forget(&mut self, id: ClientId, member: &mut Member) {
        self.maps.forget(id);
        self.cfg.forget(id, member);
        self.cpg.forget(id, member);
        self.quorum.forget(id);
        self.votequorum.forget(id);
        self.clients.forget(id);
    }

    fn tell_changes(&mut self, store: &mut dyn KeyStore) {
        for change in store.take_changes() {
            self.guests_changed |= change.key.starts_with("uidgid.");
            self.maps.tell(&change, &mut self.clients);
        }
        if std::mem::take(&mut self.guests_changed) {
            self.clients.outputs.push_back(Output::AccessList(AccessList::of(store.keys(), self.ready)));
        }
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.clients.outputs.pop_front()
    }

    /// When to call [`work`](Self::work) at the latest. Requests that wait for the ring need no timer: the token brings
    /// the next iteration.
    pub fn poll_timeout(&self) -> Option<Duration> {
        if self.behind || self.guests_changed { Some(Duration::ZERO) } else { self.maps.poll_timeout() }
    }

    /// The present state.
    pub fn status(&self) -> Status {
        let waiting = self.clients.iter().map(|client| client.waiting.len()).sum();
        Status { clients: self.clients.iter().count(), waiting }
    }
}
