//! Turns the messages of a queue into jobs of the job queue with the same name, each when a worker asks for a job.
//! [SV-22.5]
//!
//! A member receives the message, writes the job together with a marker, confirms the message, and deletes the marker.
//! After a crash in between, the next member finds the marker and only confirms. These are ordinary requests, so
//! members of 0.6.0 apply them in the same way, and can go on using the queue.

use super::record::{Id, Record, Table, id_of_message, message_of};
use crate::services::ledger::Claim;
use crate::services::{Batch, Event, Outcome, Position, Refusal, Request, RequestId, Services};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;

/// The wait after a refusal.
const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Step {
    #[default]
    Idle,
    Receiving(RequestId),
    Writing(RequestId, Position),
    Confirming(RequestId, Position),
    /// The markers that a crash has left behind are being deleted.
    Cleaning(RequestId),
    /// A request has failed. Until this time, later jobs overtake the messages: they may be what fills the map.
    Delayed(Duration),
}

/// The message that workers wait for, and whether it can be received now.
type Next = Option<(Position, bool)>;

#[derive(Clone, Copy, Default)]
struct Migration {
    step: Step,
    /// What the workers have last seen, or were woken for.
    seen: Next,
}

/// The migrations of this member, one message at a time for each queue.
#[derive(Default)]
pub(in crate::services) struct Migrations {
    queues: BTreeMap<String, Migration>,
    /// The queue of each request that has no outcome yet.
    pending: BTreeMap<RequestId, String>,
    outcomes: Vec<(String, RequestId, Outcome)>,
}

impl Migrations {
    fn of(&self, queue: &str) -> Migration {
        self.queues.get(queue).copied().unwrap_or_default()
    }

    fn of_mut(&mut self, queue: &str) -> &mut Migration {
        self.queues.entry(queue.to_owned()).or_default()
    }

    /// Keeps the outcome of a migration's request. Returns any other.
    pub(in crate::services) fn intercept(&mut self, request: RequestId, outcome: Outcome) -> Option<Outcome> {
        let Some(queue) = self.pending.remove(&request) else { return Some(outcome) };
        self.outcomes.push((queue, request, outcome));
        None
    }

    /// Whether a request is valid only in the session that has received a message. In a later one, the message may be
    /// a finished job already, and its marker gone.
    pub(in crate::services) fn needs_session(&self, request: RequestId) -> bool {
        let step = self.pending.get(&request).map(|queue| self.of(queue).step);
        matches!(step, Some(Step::Writing(id, _)) if id == request)
    }
}

fn marker(queue: &str, message: Position) -> Bytes {
    Table::Migrated.key(queue, &id_of_message(message))
}

impl Services {
    /// Begins to migrate the next message, unless the oldest job that is due precedes it. Returns whether the workers
    /// have to wait for that message.
    pub(super) fn migrate_before(&mut self, queue: &str, job: Option<Id>) -> bool {
        if matches!(self.jobs.migrations.of(queue).step, Step::Receiving(id) if !self.requests.is_wanted(id)) {
            self.jobs.migrations.of_mut(queue).step = Step::Idle;
        }
        let step = self.jobs.migrations.of(queue).step;
        let next = self.next_message(queue);
        if next != self.jobs.migrations.of(queue).seen {
            self.jobs.migrations.of_mut(queue).seen = next;
        }
        let next = next.filter(|(message, _)| job.is_none_or(|job| id_of_message(*message) < job));
        match next {
            _ if step != Step::Idle => {}
            Some((_, true)) => self.begin_step(queue, Request::receive(queue), Step::Receiving),
            _ => self.delete_stale_markers(queue),
        }
        next.is_some() && !matches!(step, Step::Delayed(_))
    }

    /// The oldest message that no other present member has. That of an absent one returns when its lease has expired.
    fn next_message(&self, queue: &str) -> Next {
        let (ledger, is_busy) = (&self.replica.ledger, self.jobs.migrations.of(queue).step != Step::Idle);
        let is_awaited = |Claim { session, .. }| {
            (is_busy && Some(session) == self.session()) || !ledger.sessions.get(&session).is_some_and(|it| it.present)
        };
        let next = ledger.queues.messages(queue).find(|(_, taken)| taken.is_none_or(is_awaited));
        next.map(|(message, taken)| (message, taken.is_none()))
    }

    fn begin_step(&mut self, queue: &str, request: Request, step: impl FnOnce(RequestId) -> Step) {
        // The id is recorded first, because a refusal may come at once.
        let id = self.requests.next_id();
        self.jobs.migrations.pending.insert(id, queue.to_owned());
        self.jobs.migrations.of_mut(queue).step = step(id);
        self.request(self.now, request);
    }

    /// This member has received a message. Returns false if it was not for a migration.
    pub(in crate::services) fn migrate(
        &mut self,
        request: RequestId,
        queue: &str,
        message: Position,
        payload: &Bytes,
    ) -> bool {
        if self.jobs.migrations.of(queue).step != Step::Receiving(request) {
            return false;
        }
        let (id, marker) = (id_of_message(message), marker(queue, message));
        let (key, mut end) = (Table::Payload.key(queue, &id), payload.clone());
        let capacity = self.limits().value.saturating_sub(key.len() as u64);
        let mut batch = Batch::new()
            .if_absent(marker.clone())
            .put(marker, "")
            .put(key, end.split_to(capacity.min(payload.len() as u64) as usize))
            .put(Table::Live.key(queue, &id), Record::default().write());
        if !end.is_empty() {
            batch = batch.put(Table::PayloadEnd.key(queue, &id), end);
        }
        self.begin_step(queue, Request::write(batch), |write| Step::Writing(write, message));
        true
    }

    /// The messages that have markers.
    fn marked_messages(&self, queue: &str) -> Vec<Position> {
        self.entries(&Table::Migrated.key(queue, &[])).filter_map(|(key, _)| message_of(key.last_chunk()?)).collect()
    }

    /// The messages that are no jobs yet.
    pub(super) fn unmigrated_count(&self, queue: &str) -> usize {
        let is_queued = |message: &Position| self.replica.ledger.queues.letter(queue, *message).is_some();
        self.queue_len(queue).saturating_sub(self.marked_messages(queue).into_iter().filter(is_queued).count())
    }

    fn delete_stale_markers(&mut self, queue: &str) {
        let mut stale = self.marked_messages(queue);
        stale.retain(|message| self.replica.ledger.queues.letter(queue, *message).is_none());
        // A message can return until its confirmation is committed.
        if !stale.is_empty() && self.has_state() && self.is_open() && self.committed.queue_len(queue).is_none() {
            let batch = stale.into_iter().fold(Batch::new(), |batch, message| batch.delete(marker(queue, message)));
            self.begin_step(queue, Request::write(batch), Step::Cleaning);
        }
    }

    /// The queues whose workers have to poll again, and when.
    fn wakeups(&self) -> impl Iterator<Item = (&String, Duration)> {
        let started = &self.jobs.migrations.queues;
        let polled = self.jobs.due.keys().take_while(|_| !self.replica.ledger.queues.is_empty());
        started.keys().chain(polled.filter(|queue| !started.contains_key(*queue))).filter_map(|queue| {
            match self.jobs.migrations.of(queue) {
                Migration { step: Step::Delayed(until), .. } => Some((queue, until)),
                Migration { seen, .. } => (seen != self.next_message(queue)).then_some((queue, self.now)),
            }
        })
    }

    pub(in crate::services) fn next_migration_step(&self) -> Option<Duration> {
        let has_outcome = !self.jobs.migrations.outcomes.is_empty();
        self.wakeups().map(|(_, at)| at).chain(has_outcome.then_some(self.now)).min()
    }

    pub(in crate::services) fn continue_migrations(&mut self) {
        for (queue, request, outcome) in std::mem::take(&mut self.jobs.migrations.outcomes) {
            self.end_step(&queue, request, outcome);
        }
        let due: Vec<_> = self.wakeups().filter(|(_, at)| *at <= self.now).map(|(queue, _)| queue.clone()).collect();
        for queue in due {
            let step = match self.jobs.migrations.of(&queue).step {
                Step::Delayed(_) => Step::Idle,
                step => step,
            };
            self.wake_workers(&queue, step);
        }
    }

    fn end_step(&mut self, queue: &str, request: RequestId, outcome: Outcome) {
        let is_done = matches!(outcome, Outcome::Done { .. });
        match self.jobs.migrations.of(queue).step {
            Step::Receiving(id) if id == request && !is_done => {}
            Step::Writing(id, message) if id == request => {
                if is_done || matches!(outcome, Outcome::Refused(Refusal::Changed { .. })) {
                    return self
                        .begin_step(queue, Request::confirm(queue, message), |id| Step::Confirming(id, message));
                }
                self.give_back_unseen(queue, message);
            }
            Step::Confirming(id, message) if id == request => self.request_quietly(match is_done {
                true => Request::write(Batch::new().delete(marker(queue, message))),
                // This member may still have the message.
                false => Request::confirm(queue, message),
            }),
            Step::Cleaning(id) if id == request => {}
            _ => return,
        }
        if let Outcome::Refused(refusal @ Refusal::Limit { .. }) = outcome {
            self.emit(Event::MessageRefused { queue: queue.to_owned(), refusal });
        }
        self.wake_workers(queue, if is_done { Step::Idle } else { Step::Delayed(self.now + RETRY_DELAY) });
    }

    fn wake_workers(&mut self, queue: &str, step: Step) {
        self.jobs.migrations.of_mut(queue).step = step;
        self.jobs.migrations.of_mut(queue).seen = self.next_message(queue);
        self.emit(Event::JobDue { queue: queue.to_owned() });
    }
}
