//! Executes the requests of a program in order, and finds out how each has ended.
//!
//! Most changes are computed from the node's copy of the configuration. So they wait until the earlier writes have
//! ended: a start that is computed before the stop has arrived would find nothing to change. If another member's change
//! comes in between, the write fails, and the change is computed again.

use super::members::{MemberChange, Members};
use crate::request::Writer;
use crate::{Caller, Node, Obstacle, Request, RequestError};
use cib_core::cib::Code;
use cib_core::replica;
use policy_core::Cluster;
use policy_core::coordinator::controller::CibWrite;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// How many requests may wait for their turn.
const MAX_WAITING: usize = 10_000;
/// How often a change is computed at most.
const MAX_ATTEMPTS: u32 = 100;
/// After this time, the outcome of a write counts as unknown.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// Identifies a request to one [`EmbeddedNode`](super::EmbeddedNode), until that is dropped. Later ones are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(u64);

/// How a request has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// The change is in the storage of all present members, or of a member of every quorum, and survives their crash.
    /// The cluster may still be working on it, such as starting a service. A fencing has succeeded.
    Stored,
    /// Nothing was changed.
    Refused(RequestError),
    /// The change may have been made, or may still be: the node has lost the others, has waited for a minute, or has
    /// ended. Or it is in effect and may be lost, because too few members could store it. Later requests to this node
    /// take effect after it.
    Unknown,
}

pub(super) enum Task {
    Request(Request),
    Change(Box<dyn FnMut(Cluster) -> Cluster + Send>),
    Members(MemberChange),
}

impl Task {
    fn reads_configuration(&self) -> bool {
        match self {
            Task::Request(Request::Cib { request, .. }) => !request.operation.modifies(),
            Task::Request(Request::Attribute { permanent, .. }) => *permanent,
            Task::Request(request) => matches!(
                request,
                Request::Configure(_) | Request::Crm(_) | Request::Standby { .. } | Request::CleanUp { .. }
            ),
            Task::Change(_) | Task::Members(_) => true,
        }
    }
}

/// What a group of writes is for.
#[derive(Clone, Copy)]
enum Purpose {
    Request(RequestId),
    /// Brings the local copy up to date for the next request.
    Barrier,
}

struct Writes {
    purpose: Purpose,
    /// Keys in [`Requests`](crate::request::Requests).
    pending: BTreeSet<u64>,
    error: Option<RequestError>,
    /// Whether a part of the request has taken effect, or may.
    has_effect: bool,
    /// Whether a write is in effect, but too few members have stored it.
    is_unstored: bool,
    /// Whether a write was computed from a configuration that has changed since.
    is_outdated: bool,
    /// What is wrong with the request. The writes then only confirm that the local copy was current.
    refusal: Option<RequestError>,
    /// The task, if it can be computed again.
    repeatable: Option<Task>,
    deadline: Duration,
}

impl Writes {
    fn outcome(self) -> Outcome {
        if let Some(refusal) = self.refusal {
            let is_confirmed = self.error.is_none() && self.pending.is_empty();
            return Outcome::Refused(if is_confirmed { refusal } else { RequestError::NoQuorum });
        }
        match self.error {
            None if self.pending.is_empty() && !self.is_unstored => Outcome::Stored,
            Some(error) if self.pending.is_empty() && !self.has_effect => Outcome::Refused(error),
            _ => Outcome::Unknown,
        }
    }

    /// `was_sent` says whether others may have seen the write.
    fn note(&mut self, result: Result<(), Code>, was_sent: bool) {
        if result == Err(Code::CibSave) {
            (self.has_effect, self.is_unstored) = (true, true);
            return;
        }
        self.has_effect |= result.is_ok() || (was_sent && result == Err(Code::Ecomm));
        self.is_outdated |= result == Err(Code::Enxio);
        self.error = self.error.take().or(result.err().map(|code| match code {
            Code::Ecomm | Code::NoQuorum => RequestError::NoQuorum,
            code => RequestError::Cib(code),
        }));
    }
}

#[derive(Default)]
pub(super) struct Requests {
    last_id: u64,
    waiting: VecDeque<(RequestId, Task)>,
    writing: Vec<Writes>,
    /// The fencings in progress, with their callers' numbers. Later requests do not wait for them.
    fencings: BTreeMap<RequestId, u64>,
    /// The change of members that is in progress, and the member that it removes.
    pushing: Option<(RequestId, Option<String>)>,
    /// The last removal whose list was stored. It cannot end as refused any more.
    half_done: Option<RequestId>,
    /// Set while an earlier request may still arrive, as after an unknown outcome.
    needs_barrier: bool,
    /// The last request that was computed again, and how often.
    attempts: Option<(RequestId, u32)>,
    ended: VecDeque<(RequestId, Outcome)>,
}

impl Requests {
    pub(super) fn add(&mut self, task: Task) -> RequestId {
        self.last_id += 1;
        let id = RequestId(self.last_id);
        if self.waiting.len() < MAX_WAITING {
            self.waiting.push_back((id, task));
        } else {
            self.refuse(id, Obstacle::TooManyRequests(MAX_WAITING).into());
        }
        id
    }

    /// Takes the results that have arrived, and starts the requests whose turn it is.
    pub(super) fn advance(&mut self, now: Duration, node: &mut Node, members: &mut Members) {
        loop {
            self.take_results(now, node);
            if let Some(outcome) = members.poll_outcome()
                && let Some((id, removed)) = self.pushing.take()
            {
                self.finish_push(now, node, id, outcome, removed);
            }
            let is_blocked = self.pushing.is_some() || self.writing.iter().any(|writes| writes.repeatable.is_some());
            let Some((_, task)) = self.waiting.front().filter(|_| !is_blocked) else { return };
            if task.reads_configuration() {
                if !self.writing.is_empty() {
                    return;
                }
                if self.needs_barrier || !node.cib_is_synchronized() {
                    let confirm = |node: &mut Node| {
                        confirm_configuration(now, node);
                        Ok(())
                    };
                    let barrier = write(now, node, Purpose::Barrier, confirm);
                    // If it is refused at once, so is a change. Other requests, such as a cleanup, need no quorum.
                    if !barrier.pending.is_empty() {
                        return self.writing.push(barrier);
                    }
                }
            }
            let Some((id, task)) = self.waiting.pop_front() else { return };
            self.start(now, node, members, id, task);
        }
    }

    /// The node has ended.
    pub(super) fn abandon(&mut self) {
        let started = self.writing.drain(..).filter_map(|writes| match writes.purpose {
            Purpose::Request(id) => Some(id),
            Purpose::Barrier => None,
        });
        let started = started.chain(std::mem::take(&mut self.fencings).into_keys());
        self.ended.extend(started.chain(self.pushing.take().map(|(id, _)| id)).map(|id| (id, Outcome::Unknown)));
        while let Some((id, _)) = self.waiting.pop_front() {
            self.refuse(id, RequestError::Ended);
        }
    }

    /// The fencing with this number has ended. Returns the caller's number for it, if there is one.
    pub(super) fn handle_fenced(&mut self, number: u64, ok: bool, reason: Option<&str>) -> Option<u64> {
        let (id, number) = self.fencings.remove_entry(&RequestId(number))?;
        let failure = || RequestError::FencingFailed(reason.unwrap_or("no reason is known").to_owned());
        self.end(id, if ok { Outcome::Stored } else { Outcome::Refused(failure()) });
        (number != 0).then_some(number)
    }

    pub(super) fn poll_outcome(&mut self) -> Option<(RequestId, Outcome)> {
        self.ended.pop_front()
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.writing.first().map(|writes| writes.deadline)
    }

    fn start(&mut self, now: Duration, node: &mut Node, members: &mut Members, id: RequestId, task: Task) {
        let writes = match task {
            Task::Request(request) => {
                // Nothing reports when a transient attribute has arrived, but a later write arrives after it.
                self.needs_barrier |= matches!(request, Request::Attribute { permanent: false, .. });
                let is_computed = matches!(request, Request::Configure(_) | Request::Crm(_));
                let repeatable = is_computed.then(|| Task::Request(request.clone()));
                let mut fencing = None;
                let writes = write(now, node, Purpose::Request(id), |node| {
                    node.services.with_session(now, &Caller::default(), |session| {
                        session.accept(request)?;
                        fencing = session.renumber_fencing(id.0);
                        Ok(())
                    })
                });
                if let Some(number) = fencing {
                    self.fencings.insert(id, number);
                    return;
                }
                Writes { repeatable, ..writes }
            }
            Task::Change(mut change) => {
                let mut refusal = None;
                let writes = write(now, node, Purpose::Request(id), |node| match reconfigure(now, node, &mut change) {
                    Err(error @ RequestError::Cluster(_)) => {
                        refusal = Some(error);
                        _ = node.services.with_session(now, &Caller::default(), |session| {
                            session.confirm_unchanged();
                            Ok(())
                        });
                        Ok(())
                    }
                    other => other,
                });
                Writes { refusal, repeatable: Some(Task::Change(change)), ..writes }
            }
            Task::Members(change) => {
                let removed = change.removed().map(str::to_owned);
                return match members.begin(now, node, change) {
                    Ok(()) => self.pushing = Some((id, removed)),
                    Err(error) => self.refuse(id, error),
                };
            }
        };
        self.writing.push(writes);
    }

    /// A removed member also leaves the configuration. Otherwise the next start of the cluster would fence it.
    fn finish_push(
        &mut self,
        now: Duration,
        node: &mut Node,
        id: RequestId,
        outcome: Outcome,
        removed: Option<String>,
    ) {
        match removed.filter(|name| outcome == Outcome::Stored && super::members::is_configured(node, name)) {
            Some(name) => {
                let mut remove = move |cluster: Cluster| cluster.remove(&name);
                let writes = write(now, node, Purpose::Request(id), |node| reconfigure(now, node, &mut remove));
                self.writing.push(Writes { repeatable: Some(Task::Change(Box::new(remove))), ..writes });
                self.half_done = Some(id);
                self.take_results(now, node);
            }
            None => self.ended.push_back((id, outcome)),
        }
    }

    fn take_results(&mut self, now: Duration, node: &mut Node) {
        for (key, result) in node.services.take_write_results(0..u64::MAX) {
            if let Some(writes) = self.writing.iter_mut().find(|writes| writes.pending.contains(&key)) {
                writes.pending.remove(&key);
                writes.note(result, true);
            }
        }
        let has_ended = |writes: &mut Writes| writes.pending.is_empty() || writes.deadline <= now;
        for mut writes in self.writing.extract_if(.., has_ended).collect::<Vec<_>>() {
            let again = writes.repeatable.take().filter(|_| writes.is_outdated);
            match (writes.purpose, writes.outcome()) {
                (Purpose::Request(id), outcome) => match again.filter(|_| matches!(outcome, Outcome::Refused(_))) {
                    Some(task) => self.repeat(id, task),
                    None => self.end(id, outcome),
                },
                (Purpose::Barrier, Outcome::Stored) => self.needs_barrier = false,
                (Purpose::Barrier, _) => {
                    if let Some((id, _)) = self.waiting.pop_front() {
                        self.refuse(id, RequestError::NoQuorum);
                    }
                }
            }
        }
    }

    fn repeat(&mut self, id: RequestId, task: Task) {
        let attempts = self.attempts.filter(|(last, _)| *last == id).map_or(1, |(_, count)| count + 1);
        self.attempts = Some((id, attempts));
        if attempts < MAX_ATTEMPTS {
            self.waiting.push_front((id, task));
        } else {
            self.refuse(id, Obstacle::OtherChanges(attempts).into());
        }
    }

    fn refuse(&mut self, id: RequestId, error: RequestError) {
        self.end(id, Outcome::Refused(error));
    }

    fn end(&mut self, id: RequestId, outcome: Outcome) {
        let is_partial = self.half_done == Some(id) && outcome != Outcome::Stored;
        let outcome = if is_partial { Outcome::Unknown } else { outcome };
        self.needs_barrier |= outcome == Outcome::Unknown;
        self.ended.push_back((id, outcome));
    }
}

/// Calls `submit`, and returns the writes that it has made for a client.
fn write(
    now: Duration,
    node: &mut Node,
    purpose: Purpose,
    submit: impl FnOnce(&mut Node) -> Result<(), RequestError>,
) -> Writes {
    let first = node.services.requests().next_id();
    let error = submit(node).err();
    let services = &node.services;
    let keys = first..services.requests().next_id();
    let pending: BTreeSet<u64> = services.requests().pending_of_clients(first).collect();
    // The revocation of a ticket takes effect here even if it then fails for lack of quorum.
    let has_effect = pending.iter().any(|key| services.context(now).replica.withdraws_ticket(replica::RequestId(*key)));
    let deadline = now + WRITE_TIMEOUT;
    let mut writes = Writes {
        purpose,
        pending,
        error,
        has_effect,
        is_unstored: false,
        is_outdated: false,
        refusal: None,
        repeatable: None,
        deadline,
    };
    node.pump(now);
    for (key, result) in node.services.take_write_results(keys) {
        writes.pending.remove(&key);
        writes.note(result, false);
    }
    writes
}

/// Makes a write that changes nothing. It succeeds with quorum, after all earlier writes of this node, however few
/// members can store. The local copy alone may be stale.
fn confirm_configuration(now: Duration, node: &mut Node) {
    node.services.write_cib(now, Writer::Client(0), &[CibWrite::merge("crm_config", |_, _| {})]);
}

fn reconfigure(now: Duration, node: &mut Node, change: impl FnOnce(Cluster) -> Cluster) -> Result<(), RequestError> {
    // Until then, the local copy can lack what the change refers to.
    let has_joined = node.services.is_quorate() && super::members::is_configured(node, &node.services.config().name);
    let changed = Cluster::reconfigured(node.cib(), node.services.config().epoch + now, change)
        .map_err(|error| if has_joined { RequestError::Cluster(error) } else { RequestError::NoQuorum })?;
    node.services.with_session(now, &Caller::default(), |session| session.change_configuration(&changed))
}
