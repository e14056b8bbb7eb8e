//! The requests of this member: each is carried out once, in order, and ends in one of three ways. [SV-1.3]

use super::announcements::{self, Preparation};
use super::bounds;
use super::leaving::Leaving;
use super::ledger::{Answer, Change, Claim, Command, Effect, Hold, UNSEEN, Verdict};
use super::message::Message;
use super::replica::link;
use super::request::{Operation, What};
use super::{Event, Holder, Outcome, Output, Position, Refusal, Request, RequestId, Services, Session};
use super::{Standing, Taken, Token, VoterFault};
use crate::ring::Guarantee;
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// Requests that wait here at most.
pub(super) const WAITING: usize = 65_536;
/// Bytes of names and contents in one request.
const LARGEST: u64 = 16 * 1024 * 1024;
/// Requests that are under way at most.
const MAX_IN_FLIGHT: usize = 1024;
/// No request is sent while this many bytes are under way: a lease is renewed only after they have been applied.
const MAX_BYTES_IN_FLIGHT: usize = 128 * 1024;

struct Pending {
    id: RequestId,
    request: Request,
    /// Its place among the requests of the session, once it was sent.
    number: Option<u64>,
    since: Duration,
    /// Its user does not wait for an answer any more.
    abandoned: bool,
    preparation: Preparation,
}

impl Pending {
    fn new(id: RequestId, request: Request, since: Duration) -> Self {
        Self { id, request, number: None, since, abandoned: false, preparation: Preparation::Nothing }
    }

    /// One that no user waits for.
    fn quiet(id: RequestId, request: Request, since: Duration) -> Self {
        Self { abandoned: true, ..Self::new(id, request, since) }
    }
}

/// What a request holds or waits for: a lock, or a message.
struct Interest {
    request: Request,
    number: Option<u64>,
    /// The grant, once it is committed.
    token: Option<Token>,
    poisoned: Option<Token>,
    released: bool,
}

/// All requests that have not ended, or hold something.
#[derive(Default)]
pub(super) struct Requests {
    /// The session in which they are numbered, once a primary view knows it.
    session: Option<Session>,
    last_id: u64,
    /// Numbered ones first, in order.
    pending: VecDeque<Pending>,
    in_flight: usize,
    bytes_in_flight: usize,
    last_number: u64,
    interests: BTreeMap<RequestId, Interest>,
    by_number: BTreeMap<u64, RequestId>,
    next_timeout: Option<Duration>,
    /// The [generation](super::committed::Committed::generation) of the replica that these were last compared with.
    generation: u64,
    leaving: Leaving,
}

impl Requests {
    pub(super) fn session(&self) -> Option<Session> {
        self.session
    }

    /// The id that the next request gets.
    pub(super) fn next_id(&self) -> RequestId {
        RequestId(self.last_id + 1)
    }

    pub(super) fn take_id(&mut self) -> RequestId {
        self.last_id += 1;
        RequestId(self.last_id)
    }

    /// Whether a request still holds or waits for a lock or a message.
    pub(super) fn is_wanted(&self, id: RequestId) -> bool {
        self.interests.get(&id).is_some_and(|interest| !interest.released)
    }

    pub(super) fn next_timeout(&self) -> Option<Duration> {
        self.next_timeout
    }

    /// The requests that have waited at least so long to be sent.
    pub(super) fn unsent_for(&self, wait: Duration, now: Duration) -> impl Iterator<Item = &Request> {
        let unsent = self.pending.iter().skip(self.in_flight);
        unsent.take_while(move |it| now.saturating_sub(it.since) >= wait).map(|it| &it.request)
    }

    /// Gives the first unsent request its number, and counts it as in flight.
    fn number_next(&mut self) {
        debug_assert!(self.session.is_some(), "a request is numbered without a session");
        self.last_number += 1;
        let pending = &mut self.pending[self.in_flight];
        debug_assert!(pending.number.is_none(), "a request gets a second number, and could take effect twice");
        pending.number = Some(self.last_number);
        if let Some(interest) = self.interests.get_mut(&pending.id) {
            interest.number = pending.number;
            self.by_number.insert(self.last_number, pending.id);
        }
        self.in_flight += 1;
        self.bytes_in_flight += pending.request.size();
    }

    fn insert_quietly(&mut self, place: usize, request: Request, since: Duration) {
        debug_assert!(place >= self.in_flight, "an unsent request precedes a numbered one");
        self.last_id += 1;
        self.pending.insert(place, Pending::quiet(RequestId(self.last_id), request, since));
    }

    fn forget(&mut self, id: RequestId) {
        if let Some(number) = self.interests.remove(&id).and_then(|interest| interest.number) {
            self.by_number.remove(&number);
        }
    }
}

impl Services {
    /// Asks for something; the answer is an [`Output::Answer`] of this id. Requests take effect in the order in which
    /// they were made, each once at most, however often views change in between.
    pub fn request(&mut self, now: Duration, request: Request) -> RequestId {
        self.enter(now);
        let id = self.requests.take_id();
        if matches!(request.what, What::Operation(Operation::Leave)) {
            self.disk.note_leaving();
            self.requests.leaving = Leaving::default();
            self.hasten_checkpoint();
            self.record_readable();
        }
        if let Err(refusal) = self.admit(&request).and_then(|()| self.admit_version(request.version)) {
            self.conclude(id, Outcome::Refused(refusal));
            return id;
        }
        match &request.what {
            What::Release(of) => {
                if self.withdraw(*of) {
                    self.conclude(id, Outcome::Done { at: self.replica.history.at, reply: Bytes::new() });
                    return id;
                }
            }
            What::Operation(Operation::Lock { .. } | Operation::Receive { .. }) => {
                let request = request.clone();
                let interest = Interest { request, number: None, token: None, poisoned: None, released: false };
                self.requests.interests.insert(id, interest);
            }
            What::Operation(Operation::Leave) => {
                for (id, interest) in &mut self.requests.interests {
                    if !std::mem::replace(&mut interest.released, true) && interest.token.is_some() {
                        self.outputs.push_back(Output::Event(Event::Standing(*id)));
                    }
                }
            }
            What::Operation(Operation::Apply { .. }) => self.record_own_version(),
            What::Operation(_) => {}
        }
        if !request.waits() {
            let ends = self.now.saturating_add(self.config.patience);
            self.requests.next_timeout.get_or_insert(ends);
        }
        self.requests.pending.push_back(Pending::new(id, request, self.now));
        self.send_pending();
        id
    }

    /// Asks for something that no user waits for.
    pub(super) fn request_quietly(&mut self, request: Request) {
        if let What::Release(of) = request.what
            && self.withdraw(of)
        {
            return;
        }
        let id = self.requests.take_id();
        self.requests.pending.push_back(Pending::quiet(id, request, self.now));
        self.send_pending();
    }

    fn admit(&self, request: &Request) -> Result<(), Refusal> {
        if self.config.read_only {
            return Err(Refusal::ReadOnly);
        }
        let claims = matches!(request.what, What::Operation(Operation::Lock { .. } | Operation::Receive { .. }));
        if let Some(state) = self.faults.first_stopped().filter(|_| claims) {
            self.ensure_running(state)?;
        }
        if !request.waits() && !self.view.is_viable() {
            return Err(Refusal::NoMajority);
        }
        if request.needs_memory() && self.view.is_provisional() {
            return Err(Refusal::Unfounded);
        }
        if self.requests.pending.len() >= WAITING {
            return Err(Refusal::Busy);
        }
        // Limits are enforced when a request is applied. This only avoids sending one that is too large.
        let sets_limits = |pending: &Pending| matches!(pending.request.what, What::Operation(Operation::Limits { .. }));
        if let What::Operation(operation) = &request.what
            && let Err(refusal) = bounds::content(operation, &self.limits())
            && self.is_open()
            && !self.requests.pending.iter().any(sets_limits)
        {
            return Err(refusal);
        }
        bounds::bytes(request.size() as u64, LARGEST, "one request")?;
        match &request.what {
            What::Operation(Operation::Apply { state, .. }) if !self.replica.copies.is_registered(state.as_str()) => {
                let fault = self.faults.of(state.as_str());
                let reason = fault.map_or_else(String::new, |fault| format!(": {fault}"));
                Err(Refusal::Missing { what: format!("state {state:?} at this member{reason}") })
            }
            _ => Ok(()),
        }
    }

    /// Gives up all locks and waits, for a session that is about to end.
    pub(super) fn withdraw_all(&mut self) {
        for id in self.requests.interests.keys().copied().collect::<Vec<_>>() {
            self.withdraw(id);
            self.emit(Event::Standing(id));
        }
    }

    /// Gives back a message that no user has seen. That does not count as an [attempt](Taken::attempts).
    pub fn give_back_unseen(&mut self, queue: &str, message: Position) {
        self.request_quietly(Request::give_back(queue, Position { number: message.number | UNSEEN, ..message }));
        self.request_quietly(Request::give_back(queue, message));
    }

    /// Withdraws a request locally, with immediate effect. Returns true if nothing has to be sent.
    fn withdraw(&mut self, id: RequestId) -> bool {
        let Some(interest) = self.requests.interests.get_mut(&id) else { return true };
        interest.released = true;
        if interest.number.is_some() {
            return false;
        }
        self.requests.forget(id);
        if let Some(place) = self.requests.pending.iter().position(|pending| pending.id == id)
            && let Some(pending) = self.requests.pending.remove(place)
            && !pending.abandoned
        {
            self.conclude(id, Outcome::Refused(Refusal::Withdrawn));
        }
        true
    }

    fn conclude(&mut self, request: RequestId, outcome: Outcome) {
        if let Some(outcome) = self.jobs.migrations.intercept(request, outcome)
            && let Some(outcome) = self.removals.intercept(self.now, request, outcome)
        {
            self.outputs.push_back(Output::Answer { request, outcome });
        }
    }

    // ---- sending -----------------------------------------------------------------------------------------------

    /// Sends queued requests as far as the window allows.
    pub(super) fn send_pending(&mut self) {
        self.send_chunks();
        self.space.end_wait();
        let Some(session) = self.session().filter(|_| self.is_open()) else { return };
        while self.requests.in_flight < MAX_IN_FLIGHT.min(self.requests.pending.len())
            && self.requests.bytes_in_flight < MAX_BYTES_IN_FLIGHT
        {
            let place = self.requests.in_flight;
            if self.view.holds_back_commands() && self.requests.pending[place].request.state_name().is_some() {
                return;
            }
            // It would block members that can use the lock, such as those without a disk.
            if !self.is_presence_confirmed() && !self.requests.pending[place].request.lock_names().is_empty() {
                return;
            }
            if let What::Release(of) = self.requests.pending[place].request.what
                && self.requests.interests.get(&of).is_none_or(|interest| interest.number.is_none())
            {
                // it ended with the session in which it was sent
                self.requests.forget(of);
                self.complete_unsent(place);
                continue;
            }
            if self.requests.pending[place].request.is_barrier() && self.answers_barriers_locally() {
                if place > 0 || !self.is_committed(self.delivered()) {
                    return;
                }
                self.complete_unsent(place);
                continue;
            }
            self.precede_command(place, session);
            if matches!(self.requests.pending[place].request.what, What::Operation(Operation::Leave))
                && Leaving::is_large(&self.replica.ledger.map, session, &self.requests.by_number)
            {
                if place > 0 {
                    return;
                }
                self.precede_leave(session);
            }
            let prepared = match self.vote_to_announce(&self.requests.pending[place].request) {
                // Each step needs the commit of the one before.
                Some(_) if place > 0 && self.requests.pending[place].preparation != Preparation::Nothing => return,
                Some(node) => self.precede_voter_change(place, node),
                None => Ok(()),
            };
            let Pending { request, since, .. } = &self.requests.pending[place];
            match prepared.and_then(|()| self.has_space(request, *since, (place, self.requests.bytes_in_flight))) {
                Ok(true) => {}
                Ok(false) => return self.await_space(),
                Err(refusal) => {
                    if let Some(pending) = self.requests.pending.remove(place).filter(|pending| !pending.abandoned) {
                        self.conclude(pending.id, Outcome::Refused(refusal));
                    }
                    continue;
                }
            }
            self.requests.number_next();
            self.send_request(place);
        }
    }

    /// Answers a request for which nothing has to be sent.
    fn complete_unsent(&mut self, place: usize) {
        if let Some(pending) = self.requests.pending.remove(place).filter(|pending| !pending.abandoned) {
            self.conclude(pending.id, Outcome::Done { at: self.replica.history.at, reply: Bytes::new() });
        }
    }

    /// Queues the record of a state's initial value before its first command.
    fn precede_command(&mut self, place: usize, session: Session) {
        let Requests { pending, last_id, .. } = &mut self.requests;
        let (Pending { request, since, .. }, replica) = (&pending[place], &mut self.replica);
        let record =
            request.state_name().and_then(|it| replica.copies.record_initial(it, session, &replica.ledger.map));
        if let Some(request) = record {
            *last_id += 1;
            let record = Pending::quiet(RequestId(*last_id), request, *since);
            pending.insert(place, record);
        }
    }

    /// Queues the next step of the [announcement](announcements) before a change of this node's vote, if one is left.
    fn precede_voter_change(&mut self, place: usize, node: NodeId) -> Result<(), Refusal> {
        let Pending { since, preparation, .. } = self.requests.pending[place];
        match preparation {
            _ if !self.config.durable => return Err(VoterFault::NoStorage.into()),
            Preparation::Nothing => {
                self.requests.pending[place].preparation = Preparation::Barrier;
                self.requests.insert_quietly(place, Request::read_barrier(), since);
            }
            Preparation::Barrier => {
                self.requests.pending[place].preparation = Preparation::Announcement;
                // The withdrawal stays queued if the change times out.
                let [announcement, withdrawal] = announcements::announce_and_withdraw(self.me, node);
                self.requests.insert_quietly(place + 1, withdrawal, since);
                self.requests.insert_quietly(place, announcement, since);
            }
            Preparation::Announcement if self.has_announced(node) => {}
            Preparation::Announcement => return Err(VoterFault::NotAnnounced.into()),
        }
        Ok(())
    }

    /// Queues the next part of the session's end before the request to leave, which is the first.
    fn precede_leave(&mut self, session: Session) {
        let (Requests { leaving, by_number, pending, last_id, .. }, since) = (&mut self.requests, self.now);
        let part = leaving.next_part(&self.replica.ledger.map, session, by_number);
        if !part.is_empty() {
            (pending[0].since, leaving.progress) = (since, Some(since));
        }
        for request in part {
            *last_id += 1;
            pending.push_front(Pending::quiet(RequestId(*last_id), request, since));
        }
    }

    /// When [`Request::leave`] last made progress, if it ends a large session in parts. Count a timeout from then.
    pub fn leave_progress(&self) -> Option<Duration> {
        self.requests.leaving.progress
    }

    /// The last change of the voters, if this view has committed it. The next one requires that: majorities that
    /// are two changes apart need not intersect. [SV-12.8]
    pub(super) fn committed_voter_change(&self) -> Option<Position> {
        Some(self.replica.ledger.voters_changed).filter(|at| Some(*at) <= self.safe_position())
    }

    fn send_request(&mut self, place: usize) {
        let requests = &self.requests;
        let (Some(session), Some(pending)) = (self.session(), requests.pending.get(place)) else { return };
        let Some(number) = pending.number else { return };
        let operation = match &pending.request.what {
            What::Operation(Operation::Voter { node, votes, .. }) => {
                // Waiting would hold up later requests. So one that is too early names no change, and is refused.
                // The same goes for one that is resent to other voters than it was prepared for.
                let is_prepared = self.vote_to_announce(&pending.request).is_none_or(|it| self.has_announced(it));
                let after = self.committed_voter_change().filter(|_| is_prepared);
                let after = after.unwrap_or(Position { ring: u64::MAX, number: u64::MAX });
                Operation::Voter { node: *node, votes: *votes, after }
            }
            What::Operation(operation) => operation.clone(),
            What::Release(of) => {
                let number = requests.interests.get(of).and_then(|interest| interest.number);
                Operation::Release { number: number.unwrap_or_default() }
            }
        };
        let settled = requests.pending.front().and_then(|first| first.number).unwrap_or(number);
        let guard = pending.request.guard.clone();
        let change = Change::Command(Command { session, number, settled, guard, operation });
        self.view.send(&Message::Propose { change }, Guarantee::Safe);
    }

    /// The view is active: requests in flight are answered from the state, or resent. Their numbers prevent double
    /// execution.
    pub(super) fn resume(&mut self) {
        let session = self.replica.ledger.session(self.me, self.incarnation);
        if session != self.session() {
            self.requests.session = session;
            self.begin_session();
            // An earlier incarnation had the same number. Its answers would be taken for those of this one's requests.
            if session.and_then(|it| self.replica.ledger.sessions.get(&it)).is_some_and(|it| it.last > 0) {
                self.abandon_session();
            }
        }
        let generation = self.committed.generation();
        if std::mem::replace(&mut self.requests.generation, generation) != generation && !self.compare_with_snapshot() {
            self.abandon_session();
        }
        for (claim, queue, message) in self.session().iter().flat_map(|s| self.replica.ledger.queues.taken_by(*s)) {
            self.committed.defer(self.replica.history.at, Effect::Taken { claim, queue: queue.clone(), message });
        }
        self.exchange_ages();
        self.answer();
        let done = self
            .session()
            .and_then(|s| self.replica.ledger.sessions.get(&s))
            .map_or(0, |session_state| session_state.last);
        for place in 0..self.requests.in_flight {
            if self.requests.pending[place].number > Some(done) {
                self.send_request(place);
            }
        }
        self.send_pending();
    }

    /// A snapshot has replaced the replica, perhaps with another history. Finds the grants that came with it, and
    /// returns whether it agrees with all that this member's users were told. [SV-12.16] rule 3
    fn compare_with_snapshot(&mut self) -> bool {
        let (ledger, requests) = (&self.replica.ledger, &self.requests);
        let Some(session) = self.session() else { return true };
        for interest in requests.interests.values().filter(|interest| !interest.released) {
            let Some(claim) = interest.number.map(|number| Claim { session, number }) else { continue };
            match (interest.token, ledger.locks.hold(claim).and_then(|hold| hold.token)) {
                (None, Some(_)) => self.committed.defer(self.replica.history.at, Effect::Lock(claim)),
                (shown, granted) if shown != granted => return false,
                _ => {}
            }
        }
        let answered = requests.last_number - requests.in_flight as u64;
        ledger.sessions.get(&session).is_some_and(|state| (answered..=requests.last_number).contains(&state.last))
    }

    /// Asks for a new session. The others end the old one, as that of a member that has died.
    pub(super) fn abandon_session(&mut self) {
        (self.incarnation, self.requests.session) = (link(0, &self.incarnation.to_le_bytes()) as u64, None);
        self.begin_session();
        self.view.send(&Message::ViewChange, Guarantee::Safe);
    }

    /// The old session has expired. Its locks are lost, its waits are requested again, and its other requests have an
    /// unknown outcome. [SV-10.4]
    fn begin_session(&mut self) {
        let requests = &mut self.requests;
        (requests.last_number, requests.in_flight, requests.bytes_in_flight) = (0, 0, 0);
        requests.by_number.clear();
        let mut events = Vec::new();
        for (id, interest) in &mut requests.interests {
            if interest.token.is_some() || interest.released {
                events.push(*id);
            }
        }
        for id in &events {
            requests.interests.remove(id);
        }
        let (mut unknown, mut again) = (Vec::new(), VecDeque::new());
        for mut pending in std::mem::take(&mut requests.pending) {
            let ends = matches!(pending.request.what, What::Release(_) | What::Operation(Operation::Leave));
            let lasting = ends || requests.interests.contains_key(&pending.id);
            let is_unsent = pending.number.take().is_none();
            if (is_unsent && !self.jobs.migrations.needs_session(pending.id)) || lasting {
                again.push_back(pending);
            } else if !pending.abandoned {
                unknown.push(pending.id);
            }
        }
        // Requests that were already queued have been answered.
        let asked: BTreeSet<_> = again.iter().map(|pending| pending.id).collect();
        for (id, interest) in &mut requests.interests {
            interest.number = None;
            if !asked.contains(id) {
                let request = interest.request.clone();
                again.push_back(Pending::quiet(*id, request, self.now));
            }
        }
        requests.pending = again;
        unknown.into_iter().for_each(|id| self.conclude(id, Outcome::Unknown));
        events.into_iter().for_each(|id| self.emit(Event::Standing(id)));
    }

    // ---- answers -----------------------------------------------------------------------------------------------

    /// Answers what has taken effect, or never will.
    pub(super) fn answer(&mut self) {
        self.advance_commit();
        let Some(session_state) = self.session().and_then(|session| self.replica.ledger.sessions.get(&session)) else {
            return;
        };
        let last = session_state.last;
        while let Some(&Pending { id, number: Some(number), abandoned, .. }) = self.requests.pending.front()
            && number <= last
        {
            let answer = self.answer_of(number).cloned();
            // Refusals wait for the disks too: they reveal a state that a power failure could still undo.
            if answer.as_ref().is_some_and(|answer| !self.is_committed(answer.at)) {
                return;
            }
            self.requests.in_flight -= 1;
            self.requests.bytes_in_flight -= self.requests.pending[0].request.size();
            let request = self.requests.pending.pop_front().map(|pending| pending.request.what);
            let outcome = match (answer, &request) {
                (
                    Some(Answer { at, verdict: Verdict::Unread }),
                    Some(What::Operation(Operation::Apply { state, .. })),
                ) if self.replica.copies.external(state.as_str()).is_some() => {
                    Outcome::Done { at, reply: Bytes::new() }
                }
                (answer, _) => answer.map_or(Outcome::Unknown, Outcome::from),
            };
            if let Some(What::Release(of)) = request {
                self.requests.forget(of);
            }
            if matches!(outcome, Outcome::Refused(_)) {
                self.requests.forget(id);
            }
            if !abandoned {
                self.conclude(id, outcome);
            }
        }
    }

    /// Ends requests that have timed out.
    pub(super) fn expire_requests(&mut self) {
        if self.requests.next_timeout.is_none_or(|ends| ends > self.now) {
            return;
        }
        let patience = self.config.patience;
        self.give_up(|pending, now| pending.since.saturating_add(patience) <= now, &Refusal::TimedOut);
        let waiting = self.requests.pending.iter().filter(|pending| !pending.abandoned && !pending.request.waits());
        self.requests.next_timeout = waiting.map(|pending| pending.since.saturating_add(patience)).min();
    }

    /// What this view will not do is refused, unless it was sent. [SV-1.4] rule 4
    pub(super) fn refuse_unsent(&mut self) {
        if !self.view.is_viable() {
            self.give_up(|pending, _| pending.number.is_none(), &Refusal::NoMajority);
        } else if self.view.is_provisional() {
            let kept = |pending: &Pending, _| pending.number.is_none() && pending.request.needs_memory();
            self.give_up(kept, &Refusal::Unfounded);
        }
    }

    fn give_up(&mut self, hopeless: impl Fn(&Pending, Duration) -> bool, refusal: &Refusal) {
        let mut answers = Vec::new();
        let now = self.now;
        let blames_disks = *refusal == Refusal::TimedOut && self.is_open() && self.waits_for_disks();
        self.requests.pending.retain_mut(|pending| {
            if pending.abandoned || pending.request.waits() || !hopeless(pending, now) {
                return true;
            }
            // what was sent keeps its place: the numbers of a session have no gaps
            pending.abandoned = true;
            let sent = pending.number.is_some();
            let waits_for_disks =
                blames_disks && matches!(pending.request.what, What::Operation(Operation::Voter { .. }));
            let refusal = if waits_for_disks { VoterFault::NotStored.into() } else { refusal.clone() };
            answers.push((pending.id, if sent { Outcome::Unknown } else { Outcome::Refused(refusal) }));
            sent
        });
        for (id, outcome) in answers {
            // a lock that may still come is not wanted any more
            if self.requests.interests.contains_key(&id) {
                self.request_quietly(Request::release(id));
            }
            self.conclude(id, outcome);
        }
    }

    // ---- locks and messages ------------------------------------------------------------------------------------

    /// The status of a lock request **now**. Check it again before each action that relies on the lock.
    pub fn standing(&self, now: Duration, request: RequestId) -> Standing {
        let Some(interest) = self.requests.interests.get(&request).filter(|i| !i.released) else {
            return Standing::Lost;
        };
        let Some(token) = interest.token else { return Standing::Waiting };
        // Compare with the caller's clock: after a pause the replica may still show a grant that has moved on.
        match self.lease().filter(|until| now < *until) {
            Some(until) => Standing::Held { token, until, poisoned: interest.poisoned },
            None => Standing::Doubtful { token },
        }
    }

    /// For a granted lock request: the token of an earlier holder that died with the lock. Unlike
    /// [`standing`](Self::standing), this is known while the lease is expired.
    pub fn poisoned(&self, request: RequestId) -> Option<Token> {
        self.requests.interests.get(&request)?.poisoned
    }

    /// Who holds a lock, by the last state that this member knows: for display only. The holder itself asks
    /// [`standing`](Self::standing).
    pub fn holders(&self, lock: &str) -> Vec<Holder> {
        let holder = |(claim, hold): (Claim, &Hold)| {
            Some(Holder { session: claim.session, token: hold.token?, shared: hold.shared })
        };
        self.replica.ledger.locks.holders(lock).filter_map(holder).collect()
    }

    fn mine(&self, claim: Claim) -> Option<RequestId> {
        if Some(claim.session) != self.session() { None } else { self.requests.by_number.get(&claim.number).copied() }
    }

    /// Shows a committed grant.
    fn show_grant(&mut self, id: RequestId) {
        let (Some(session), Some(interest)) = (self.session(), self.requests.interests.get_mut(&id)) else {
            return;
        };
        let Some(number) = interest.number else { return };
        let Some(hold) = self.replica.ledger.locks.hold(Claim { session, number }) else { return };
        if hold.token != interest.token && !interest.released {
            (interest.token, interest.poisoned) = (hold.token, hold.poisoned);
            self.emit(Event::Standing(id));
        }
    }

    fn take(&mut self, claim: Claim, queue: &str, message: Position) {
        let Some(id) = self.mine(claim) else { return };
        let Some(letter) = self.replica.ledger.queues.letter(queue, message) else { return };
        let (attempts, payload) = (letter.attempts.saturating_sub(1), letter.payload.clone());
        let released = self.requests.interests.get(&id).is_some_and(|interest| interest.released);
        self.requests.forget(id);
        if released {
            self.give_back_unseen(queue, message);
        } else if !self.migrate(id, queue, message, &payload) {
            let queue = queue.to_owned();
            self.emit(Event::Taken(Taken { request: id, queue, message, attempts, payload }));
        }
    }

    /// Tells this member's users what a change means to them.
    pub(super) fn emit_effect(&mut self, at: Position, effect: Effect) {
        match effect {
            Effect::Lock(claim) => {
                if let Some(id) = self.mine(claim) {
                    self.show_grant(id);
                }
            }
            Effect::Wanted(claim) => {
                if let Some(id) = self.mine(claim)
                    && self.requests.is_wanted(id)
                {
                    self.emit(Event::Wanted(id));
                }
            }
            Effect::Taken { claim, queue, message } => self.take(claim, &queue, message),
            Effect::Deadline { .. } => {}
            Effect::Entry { key, .. } => self.emit_entry(key, at),
            Effect::Length { .. } => {}
            Effect::Published { topic, payload, from } => self.emit_published(topic, payload, from, at),
        }
    }

    /// Commands for a state that nobody has registered here are kept until somebody does.
    pub(super) fn warn_unregistered(&mut self, command: &Command) {
        if let Operation::Apply { state, .. } = &command.operation
            && self.config.check_interval.is_none()
            && self.replica.copies.have_kept()
            && self.replica.copies.waiting(state.as_str()) % 10_000 == 1_000
        {
            self.emit(Event::Unregistered { state: state.as_str().to_owned() });
        }
    }
}
