//! The state machine of the services: its inputs, and how it applies changes.

use super::checkpoints::Checkpoints;
use super::codec::Malformed;
use super::committed::Committed;
use super::conflicts::Conflicts;
use super::disk::Disk;
use super::divergence::Comparisons;
use super::expiries::Expiries;
use super::health::Faults;
use super::hellos::HelloState;
use super::jobs::Jobs;
use super::lease::Lease;
use super::ledger::{Answer, Change, Effect, EncodedChange, Verdict};
use super::local_lease::{LocalLease, Presence};
use super::membership::Membership;
use super::message::{Message, Messages};
use super::mirror::Mirror;
use super::releases::{self, Releases};
use super::removal::Removals;
use super::replays::Replays;
use super::replica::Replica;
use super::request::Operation;
use super::requests::Requests;
use super::retention::Retention;
use super::rewrite::Rewrite;
use super::scaling::Scaling;
use super::screening::Screening;
use super::space::Space;
use super::status::ReplicaStatus;
use super::view::ViewState;
use super::view_change::LastMembers;
use super::watch::Watches;
use super::{Config, ConfigError, Event, Identity, Output, Position, Primary, State, StateFault, storage};
use crate::config::CsError;
use crate::deadlines::earliest;
use crate::groups::ConnectionId;
use crate::member::{self, Member, Signal};
use crate::ring::{Guarantee, Visit};
use crate::wire::NodeId;
use bytes::{Buf, Bytes};
use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

/// Replicated state, locks, queues, events and timers beside a [`Member`].
///
/// It follows the [idiom](crate#the-drain-rule) of this crate. [`RawEnsemble`](super::RawEnsemble) is the two
/// together; a driver that has a member of its own, such as a whole cluster node, calls after everything that it does with the
/// member:
///
/// 1. [`handle_output`](Self::handle_output) with each output of the member, in order;
/// 2. [`handle_member`](Self::handle_member), which hands the member what is to be sent, and says whether the member
///    has new outputs;
/// 3. [`poll_output`](Self::poll_output) until `None`.
pub struct Services {
    pub(super) config: Config,
    /// The token timeout, or the lease if that is shorter. Delays are judged by it.
    pub(super) failure_timeout: Duration,
    pub(super) me: NodeId,
    pub(super) incarnation: u64,
    /// This member's share of the identity, if a cluster is bootstrapped.
    pub(super) nonce: u64,
    pub(super) now: Duration,
    connection: Option<ConnectionId>,
    pub(super) outputs: VecDeque<Output>,

    pub(super) membership: Membership,
    pub(super) releases: Releases,
    /// Everything that ends with the view.
    pub(super) view: ViewState,

    // what outlasts a view
    pub(super) hello_state: HelloState,
    /// That of the last agreement. Health and the state version are read from it during a view change too.
    pub(super) screening: Screening,
    pub(super) last_members: LastMembers,
    pub(super) scaling: Scaling,
    pub(super) removals: Removals,

    // the state
    pub(super) replica: Replica,
    pub(super) status: ReplicaStatus,
    pub(super) committed: Committed,
    /// The effects that need no disk, of changes that are not known to every member of a primary view.
    pub(super) tentative: Vec<(Position, Effect)>,
    pub(super) jobs: Jobs,

    // its file
    pub(super) disk: Disk,
    pub(super) rewrite: Rewrite,
    pub(super) space: Space,

    pub(super) requests: Requests,
    pub(super) lease: Lease,
    pub(super) local_lease: LocalLease,
    pub(super) presence: Presence,
    pub(super) expiries: Expiries,
    pub(super) watches: Watches,
    pub(super) mirror: Mirror,
    pub(super) faults: Faults,
    pub(super) comparisons: Comparisons,
    pub(super) retention: Retention,
    pub(super) checkpoints: Checkpoints,
    pub(super) replays: Replays,
    pub(super) conflicts: Conflicts,
}

impl fmt::Debug for Services {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Services")
            .field("node", &self.me)
            .field("ring", &self.membership.ring())
            .field("primary", &self.is_open())
            .field("position", &self.position())
            .finish_non_exhaustive()
    }
}

impl Services {
    /// Services of a member that has not [joined](Self::join) yet.
    ///
    /// # Errors
    /// A configuration that cannot work, or a stored state that cannot be read.
    pub fn new(config: Config, identity: Identity, now: Duration) -> Result<Self, ConfigError> {
        config.validate()?;
        let mut services = Self {
            failure_timeout: config.timing.length,
            config,
            me: identity.node,
            incarnation: identity.incarnation,
            nonce: identity.nonce,
            now,
            connection: None,
            outputs: VecDeque::new(),
            membership: Membership::default(),
            releases: Releases::default(),
            view: ViewState::default(),
            hello_state: HelloState::default(),
            screening: Screening::default(),
            last_members: LastMembers::default(),
            scaling: Scaling::default(),
            removals: Removals::default(),
            replica: Replica::default(),
            status: ReplicaStatus::default(),
            committed: Committed::default(),
            tentative: Vec::new(),
            jobs: Jobs::default(),
            disk: Disk::default(),
            rewrite: Rewrite::default(),
            space: Space::default(),
            requests: Requests::default(),
            lease: Lease::default(),
            local_lease: LocalLease::default(),
            presence: Presence::default(),
            expiries: Expiries::default(),
            watches: Watches::default(),
            mirror: Mirror::default(),
            faults: Faults::default(),
            comparisons: Comparisons::default(),
            retention: Retention::default(),
            checkpoints: Checkpoints::default(),
            replays: Replays::default(),
            conflicts: Conflicts::default(),
        };
        services.read(identity)?;
        Ok(services)
    }

    /// Reads what earlier runs have stored.
    fn read(&mut self, identity: Identity) -> Result<(), Malformed> {
        let found = storage::recover(&mut self.replica, &identity.stored, identity.commit, self.config.recall)?;
        if found.defect.is_some() && !identity.commits {
            return Err(Malformed::Digest { what: "a stored record" });
        }
        self.disk = Disk::recovered(&found, identity.stored.len() as u64);
        self.status = ReplicaStatus::recovered(&found, identity.commits && self.config.durable);
        let readable = found.commit.filter(|it| it.history == self.replica.history).and_then(|it| it.readable);
        self.committed = Committed::recovered(self.delivered(), readable);
        self.reset_expiries();
        Ok(())
    }

    /// Registers a user's state under a name that is the same at all members. Commands delivered earlier are buffered,
    /// and applied now.
    ///
    /// # Errors
    /// If the state does not take the snapshot that others made of it.
    pub fn register(&mut self, name: &str, state: impl State) -> Result<(), Malformed> {
        if let Some(reason) = self.registration_error(name) {
            return Err(Malformed::State { state: name.to_owned(), reason });
        }
        let base = self.replica.copies.replay_base(name);
        let initial = self.replica.copies.register(name, Box::new(state), &self.replica.ledger.map)?;
        self.note_initial(name, initial);
        self.begin_replay(name, base);
        self.apply_committed();
        self.check_now();
        Ok(())
    }

    /// Like the other records on states, that of the initial value is written only with checks.
    pub(super) fn note_initial(&mut self, name: &str, snapshot: Bytes) {
        if self.config.check_interval.is_some() {
            self.replica.copies.initials.set(name, snapshot);
        }
    }

    /// Gives the registered states their commands, up to the position that reads show.
    pub(super) fn apply_committed(&mut self) {
        let applied = self.replica.copies.apply_up_to(self.committed.at());
        for (kept, verdict) in applied.verdicts {
            if let Some(session_state) = self.replica.ledger.sessions.get_mut(&kept.from)
                && let Some(answer) = session_state.answers.get_mut(kept.number)
            {
                *answer = Answer { at: kept.at, verdict };
            }
        }
        applied.reports.into_iter().for_each(|(state, check, report)| self.handle_report(&state, check, report));
    }

    /// Ends the services, and drops the users' states. The committed maps and queues can still be read.
    #[must_use]
    pub fn into_final(mut self) -> Self {
        self.end_view();
        (self.replica.copies, self.disk, self.rewrite, self.space) = Default::default();
        self.membership.close();
        (self.connection, self.config.read_only) = (None, true);
        self
    }

    /// Joins the group of these services; once, before anything else.
    ///
    /// # Errors
    /// As [`Member::join`].
    pub fn join(&mut self, member: &mut Member) -> Result<(), CsError> {
        self.failure_timeout = self.config.timing.length.min(member.config().ring.timers.token);
        member.carry_leases(self.config.timing.length);
        let (pid, group) = (releases::marked(member.process_id()), self.config.group.clone());
        // Members write a change when they apply it, and the answer waits for that.
        let batch_announcements = !self.config.durable;
        self.connection = Some(if self.config.fast_path {
            member.join_with_fast_path(pid, group, batch_announcements)
        } else {
            member.join_as(pid, group)
        }?);
        Ok(())
    }

    // ---- inputs ------------------------------------------------------------------------------------------------

    pub(super) fn enter(&mut self, now: Duration) {
        self.now = now.max(self.now);
        self.lease.enter(self.now);
    }

    /// One output of the member, in order. Outputs that do not concern these services are ignored.
    pub fn handle_output(&mut self, now: Duration, output: &member::Output) {
        self.enter(now);
        match output {
            _ if self.must_leave() => {}
            member::Output::Configuration(change) => self.on_configuration(change),
            member::Output::Synchronized(ring) if *ring == self.membership.ring() => {
                self.membership.end_synchronisation();
                self.start_view_change();
            }
            member::Output::Group(change) if Some(change.to) == self.connection => {
                self.releases = Releases::of(&change.members);
                self.update_participants();
                self.start_view_change();
            }
            member::Output::Message { to, from, payload, .. }
                if Some(*to) == self.connection && !self.releases.excludes(*from) =>
            {
                if let Err(error) = self.on_payload(*from, payload) {
                    self.emit(Event::Malformed { from: *from, error });
                }
            }
            _ => {}
        }
    }

    /// Call this after the member's outputs. Reads its last token visit and submits pending messages. Returns true if
    /// it accepted any, in which case it has new outputs.
    ///
    /// A driver whose member lives in another thread uses the halves of this: [`handle_visit`](Self::handle_visit) and
    /// [`poll_send`](Self::poll_send).
    pub fn handle_member(&mut self, now: Duration, member: &mut Member) -> bool {
        self.enter(now);
        if let Some(event) = member.take_vm_event() {
            self.handle_vm_event(now, event);
        }
        if let Some(visit) = member.visit() {
            self.on_visit(visit);
        }
        let Some(connection) = self.connection else { return false };
        if self.must_leave() {
            self.connection = None;
            return member.leave(&self.config.group).is_ok();
        }
        let mut any = false;
        while let Some((messages, guarantee)) = self.poll_send() {
            match member.multicast(connection, messages.clone(), guarantee) {
                Ok(()) => any = true,
                Err(member::Busy::Refused(_)) => {}
                Err(_) => {
                    // after the next visit of the token, or the end of synchronisation
                    self.view.send_again((messages, guarantee));
                    break;
                }
            }
        }
        any
    }

    /// What [`Member::visit`] gave, after the outputs that the member had by then. Some may be left out, but not the
    /// last one before an output, nor the last one of a ring: the waits for others count from there.
    pub fn handle_visit(&mut self, now: Duration, visit: Visit) {
        self.enter(now);
        self.on_visit(visit);
    }

    /// The next message for [`Member::multicast`]. Send it unchanged and in order, even if the ring has changed. Stop
    /// polling while the ring is backlogged: messages that stay here can still be batched.
    pub fn poll_send(&mut self) -> Option<(Bytes, Guarantee)> {
        self.view.poll_send()
    }

    /// The connection over which the member sends and receives for these services, once they have [joined](Self::join).
    pub fn connection(&self) -> Option<ConnectionId> {
        self.connection
    }

    /// Whether this member has to leave for good, so that a majority with a [refused](super::Health::refused) member
    /// can go on. [`handle_member`](Self::handle_member) then leaves the group. [SV-19.2]
    pub fn must_leave(&self) -> bool {
        self.releases.must_leave()
    }

    /// Handles expired timers.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.enter(now);
        self.end_absent();
        self.fire();
        self.expire_requests();
        self.continue_migrations();
        self.continue_removals();
        self.remind();
        self.continue_saving();
        self.record_readable();
        if self.next_check().is_some_and(|due| due <= self.now) {
            self.check_now();
        }
        if self.resigns_at().is_some_and(|due| due <= self.now) {
            self.resign();
        }
    }

    /// When to call [`handle_timeout`](Self::handle_timeout) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        earliest(&[
            self.next_end(),
            self.next_expiry(),
            self.requests.next_timeout(),
            self.next_migration_step(),
            self.removals.due(),
            self.next_reminder(),
            self.next_save(),
            self.next_readable_record(),
            self.next_check(),
            self.resigns_at(),
        ])
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Forces a bootstrap after a majority is permanently lost: the members of this view become the only voters, and
    /// continue from the best remaining state. **First make sure that the others are off**, or there will be two
    /// clusters. Does nothing if a majority has state. If no member has state, it ends the
    /// [wait for the absent voters](Self::awaited_for_bootstrap).
    pub fn force_bootstrap(&mut self, now: Duration) {
        self.enter(now);
        self.hello_state.force_bootstrap();
        self.view.send(&Message::ViewChange, Guarantee::Safe);
    }

    // ---- outputs -----------------------------------------------------------------------------------------------

    pub(super) fn emit(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    fn on_payload(&mut self, from: NodeId, payload: &Bytes) -> Result<(), Malformed> {
        if let Some(signal) = Signal::read(payload).filter(|_| self.config.fast_path) {
            return self.on_signal(from, signal, &payload.slice(Signal::LEN..));
        }
        let read = self.on_messages(from, payload);
        // Any message of the ring ends a term, not only one that asks for it.
        if self.view.is_unsettled() {
            self.start_view_change();
        }
        read
    }

    pub(super) fn on_messages(&mut self, from: NodeId, messages: &Bytes) -> Result<(), Malformed> {
        // During a state transfer the changes are buffered.
        for read in Messages::read(messages, !self.status.is_up_to_date())? {
            let (message, layout) = read?;
            self.on_message(from, message, layout);
        }
        Ok(())
    }

    fn on_message(&mut self, from: NodeId, message: Message, mut layout: Bytes) {
        match message {
            Message::Hello { hello } => self.on_hello(from, *hello),
            Message::Propose { change } => {
                // Skip the message tag.
                layout.advance(1);
                self.on_proposal(from, EncodedChange { change, bytes: layout });
            }
            Message::Piece { serial: 0, records, .. } => self.on_extension(from, records),
            Message::Piece { serial, number, records, digest } => {
                self.on_piece((from, serial), number, records, digest)
            }
            Message::Ready { serial } => self.on_ready(from, serial),
            Message::ViewChange => self.start_view_change(),
            Message::Stored { era, at } => self.on_stored(from, era, at),
        }
    }

    // ---- changes -----------------------------------------------------------------------------------------------

    /// Whether changes take effect now, and here.
    pub(super) fn is_open(&self) -> bool {
        self.status.is_up_to_date() && self.is_certain() && self.view.is_active()
    }

    /// Whether every member has what is delivered now.
    fn is_certain(&self) -> bool {
        !self.membership.is_transitional() && !self.view.is_unsettled()
    }

    fn on_proposal(&mut self, from: NodeId, proposal: EncodedChange) {
        let valid = match &proposal.change {
            Change::Command(command) => command.session.node == from,
            Change::Over { .. } | Change::Due { .. } => true,
            // Each member derives these locally. They are never proposed.
            Change::Activate { .. } | Change::Ready { .. } => false,
        };
        if valid && self.view.is_active() {
            self.step(proposal);
        }
    }

    /// One change at its position in the total order.
    pub(super) fn step(&mut self, next: EncodedChange) {
        let next = self.check_conflict(next);
        if !self.status.is_up_to_date() {
            self.queue(next);
            return;
        }
        self.advance(&next);
        let opened = matches!(next.change, Change::Activate { .. });
        // In a transitional configuration the change is applied, because another member may have answered it. It is not
        // shown to users, because the next primary view may not have it.
        if self.is_certain() {
            self.confirm(opened, &next.change);
        }
    }

    /// Applies a change to the replica. Its effects are withheld until all members are known to have it, and those on
    /// stored data and locks until it is committed.
    pub(super) fn advance(&mut self, next: &EncodedChange) {
        let mut effects = Vec::new();
        let is_committed = self.commits_at_once();
        self.replica.copies.is_committed = is_committed;
        self.apply(next, &mut effects);
        self.replica.copies.is_committed = false;
        let at = self.replica.history.at;
        self.status.initialise();
        self.persist(next);
        self.expiries.take_effects(self.now, &mut effects, &mut self.view);
        self.committed.note_change(at, &next.change, is_committed);
        for effect in effects {
            match effect {
                Effect::Entry { .. } | Effect::Length { .. } | Effect::Taken { .. } if !is_committed => {
                    self.committed.defer(at, effect)
                }
                // A grant that a restart can undo would be granted twice. [SV-12.16] rule 1
                Effect::Lock(claim) | Effect::Wanted(claim) if !is_committed && claim.session.node == self.me => {
                    self.committed.defer(at, effect)
                }
                _ => self.tentative.push((at, effect)),
            }
        }
    }

    pub(super) fn apply(&mut self, next: &EncodedChange, effects: &mut Vec<Effect>) {
        self.replica.apply(next, effects, self.config.recall);
        self.note_departures(&next.change);
        let Change::Command(command) = &next.change else { return };
        match command.operation {
            Operation::Apply { .. } => self.note_command(),
            Operation::Leave if !self.config.durable => self.hasten_checkpoint(),
            Operation::Write { .. } if !self.replica.copies.is_empty() => {
                self.stop_states(self.outdated(&self.replica.ledger.map));
                self.verify_reports();
            }
            _ => {}
        }
    }

    /// Everything up to here is known to all members of a primary view.
    pub(super) fn confirm(&mut self, opened: bool, change: &Change) {
        if opened {
            self.take_part();
        } else if self.waits_for_disks()
            || matches!(change, Change::Command(command) if Some(command.session) == self.session())
        {
            // Reports of the disks can arrive before their change.
            self.answer();
        }
        self.emit_effects();
        if let Change::Command(command) = change {
            self.warn_unregistered(command);
        }
    }

    pub(super) fn emit_effects(&mut self) {
        for (at, effect) in std::mem::take(&mut self.tentative) {
            self.emit_effect(at, effect);
        }
    }

    /// This member has the state of a primary view.
    pub(super) fn take_part(&mut self) {
        self.hello_state.note_participation();
        self.check_presence();
        self.announce_timeout();
        self.verify_replays(false);
        self.check_now();
        self.resume();
    }

    /// A snapshot has replaced the replica, so the tentative effects of the old one are void.
    pub(super) fn replaced(&mut self) {
        self.tentative.clear();
        self.committed.note_snapshot(self.delivered());
        self.verify_replays(true);
        self.apply_committed();
        if !self.awaits_bootstrap() {
            self.status.initialise();
        }
        self.rewrite_file();
        self.reset_expiries();
    }

    /// State transfer is complete.
    pub(super) fn catch_up(&mut self) {
        self.status.catch_up();
        self.hello_state.note_transfer();
        if self.is_open() {
            self.take_part();
            self.emit_effects();
        }
    }

    /// A transfer has failed. Retries with a view change, up to a limit.
    pub(super) fn fail(&mut self, from: NodeId, error: Malformed) {
        self.emit(Event::Malformed { from, error: error.clone() });
        if self.hello_state.note_failed_transfer() {
            self.view.send(&Message::ViewChange, Guarantee::Safe);
        } else if let Malformed::State { state, reason } = error {
            self.stop_state(&state, StateFault::Failed(format!("it refuses its snapshot: {reason}")));
        }
    }

    /// Rejoins with a new session, because the replica and the session's request numbers may be stale.
    pub(super) fn restart_session(&mut self, incarnation: u64) {
        self.incarnation = incarnation;
        self.hello_state.note_rollback();
        self.end_view();
        self.view.send(&Message::ViewChange, Guarantee::Safe);
    }

    /// The copy cannot be used any more.
    pub(super) fn forget(&mut self) {
        self.status.forget();
        self.committed.abandon(std::mem::take(&mut self.replica.ledger.map));
        self.replica.reset();
        self.reset_expiries();
        self.abandon_file();
    }

    /// The answer that a request of this session has got.
    pub(super) fn answer_of(&self, number: u64) -> Option<&Answer> {
        self.replica.ledger.sessions.get(&self.session()?)?.answers.get(number)
    }

    fn on_visit(&mut self, visit: Visit) {
        let Some(fresh) = self.lease.visit(visit) else { return };
        self.note_delay(fresh.at);
        self.send_pending();
        self.report_stored();
        self.renew_lease();
    }
}

/// The caller's view of a recorded result.
impl From<Answer> for super::Outcome {
    fn from(answer: Answer) -> Self {
        match answer.verdict {
            Verdict::Done { reply } => Self::Done { at: answer.at, reply },
            Verdict::Refused { refusal } => Self::Refused(refusal),
            Verdict::Unread => Self::Unknown,
        }
    }
}

impl Default for Primary {
    fn default() -> Self {
        Self::NoMajority { present: 0, needed: 1 }
    }
}
