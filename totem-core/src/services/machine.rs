//! The machine: what it is told, and how it applies changes.

use super::agenda::Agenda;
use super::agreement::Agreement;
use super::codec::Malformed;
use super::compaction::Compaction;
use super::disk::Disk;
use super::divergence::Checks;
use super::health::Faults;
use super::jobs::Jobs;
use super::lease::Lease;
use super::ledger::{Answer, Change, Effect, Laid, Verdict};
use super::message::{Hello, Message, Messages, Parcel, Way};
use super::mirror::Mirror;
use super::replica::Replica;
use super::request::Operation;
use super::requests::Requests;
use super::screening::{Details, Screening};
use super::transfer::{Inbound, Outbound};
use super::watch::Watches;
use super::{ClusterId, Defect, StateFault, storage};
use super::{Config, ConfigError, Event, Identity, Output, Participant, Position, Primary, Session, State};
use crate::config::CsError;
use crate::deadlines::earliest;
use crate::groups::ConnectionId;
use crate::member::{self, Member, Signal};
use crate::ring::{Guarantee, Visit};
use crate::wire::{NodeId, RingId};
use bytes::{Buf, Bytes};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::time::Duration;

/// Transfers that failed one after the other until a member stays out instead of serving.
const FAILURES: u32 = 2;

/// Replicated state, locks, queues, events and timers beside a [`Member`].
///
/// It follows the [idiom](crate#the-drain-rule) of this crate. [`Ensemble`](super::Ensemble) is the two together; a
/// driver that has a member of its own, such as a whole cluster node, calls after everything that it does with the
/// member:
///
/// 1. [`handle_output`](Self::handle_output) with each output of the member, in order;
/// 2. [`handle_member`](Self::handle_member), which hands the member what is to be sent, and says whether the member
///    has new outputs;
/// 3. [`poll_output`](Self::poll_output) until `None`.
pub struct Services {
    pub(super) config: Config,
    pub(super) me: NodeId,
    pub(super) run: u64,
    pub(super) now: Duration,
    connection: Option<ConnectionId>,
    pub(super) outputs: VecDeque<Output>,
    pub(super) sends: VecDeque<Parcel>,
    /// The ring did not take it yet.
    pub(super) refused: Option<(Bytes, Guarantee)>,

    // the view
    pub(super) ring: RingId,
    pub(super) synchronised: bool,
    /// Between the two changes of the ring: what is delivered here is not known to be delivered elsewhere.
    pub(super) stretch: bool,
    /// The name under which this agreement uses the short way, if the members can.
    pub(super) term: Option<u64>,
    /// That term is over, and the same holds for its last changes.
    pub(super) unsettled: bool,
    pub(super) participants: BTreeSet<NodeId>,
    pub(super) serial: u64,
    pub(super) hellos: BTreeMap<NodeId, Hello>,
    /// What came with them; nothing from older releases.
    pub(super) hello_details: BTreeMap<NodeId, Option<Details>>,
    /// What members have said before the `Hello` with this serial.
    pub(super) details: BTreeMap<NodeId, (u64, Details)>,
    /// That of the last agreement.
    pub(super) screening: Screening,
    pub(super) agreement: Option<Agreement>,
    /// Members of the last view that was told.
    pub(super) last_members: Vec<Participant>,
    pub(super) found: bool,

    // the state
    pub(super) replica: Replica,
    /// The copy is one: it was founded, received or read.
    pub(super) remembers: bool,
    /// Why this member does not vouch for it.
    pub(super) defect: Option<Defect>,
    pub(super) cluster: Option<ClusterId>,
    pub(super) nonce: u64,
    /// The copy is at the present place of the order.
    pub(super) in_step: bool,
    /// It was begun by a majority that remembered nothing, and nothing of it is kept yet.
    pub(super) provisional: bool,
    /// This run has taken part in a primary view.
    pub(super) unbroken: bool,
    /// Effects of changes that are not known to every member of a primary view.
    pub(super) tentative: Vec<(Position, Effect)>,
    pub(super) jobs: Jobs,
    pub(super) inbound: Option<Inbound>,
    pub(super) outbound: Option<Outbound>,
    pub(super) failures: u32,

    pub(super) disk: Disk,
    pub(super) session: Option<Session>,
    pub(super) requests: Requests,
    pub(super) lease: Lease,
    pub(super) agenda: Agenda,
    pub(super) watches: Watches,
    pub(super) mirror: Mirror,
    pub(super) faults: Faults,
    pub(super) checks: Checks,
    pub(super) compaction: Compaction,
}

impl fmt::Debug for Services {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Services")
            .field("node", &self.me)
            .field("ring", &self.ring)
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
            config,
            me: identity.node,
            run: identity.run,
            now,
            connection: None,
            outputs: VecDeque::new(),
            sends: VecDeque::new(),
            refused: None,
            ring: RingId::default(),
            synchronised: false,
            stretch: false,
            term: None,
            unsettled: false,
            participants: BTreeSet::new(),
            serial: 0,
            hellos: BTreeMap::new(),
            hello_details: BTreeMap::new(),
            details: BTreeMap::new(),
            screening: Screening::default(),
            agreement: None,
            last_members: Vec::new(),
            found: false,
            replica: Replica::default(),
            remembers: false,
            defect: None,
            cluster: None,
            nonce: identity.nonce,
            in_step: false,
            provisional: false,
            unbroken: false,
            tentative: Vec::new(),
            jobs: Jobs::default(),
            inbound: None,
            outbound: None,
            failures: 0,
            disk: Disk::default(),
            session: None,
            requests: Requests::default(),
            lease: Lease::default(),
            agenda: Agenda::default(),
            watches: Watches::default(),
            mirror: Mirror::default(),
            faults: Faults::default(),
            checks: Checks::default(),
            compaction: Compaction::default(),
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
        (self.remembers, self.defect) = (found.remembers, found.defect);
        if let Some(commit) = found.commit {
            (self.cluster, self.faults.diverged) = (commit.cluster, commit.diverged);
        }
        self.agenda.reset(self.now, self.replica.ledger.dues());
        Ok(())
    }

    /// Takes in a state of the user's own, under a name that is the same at all members. It may come late: commands for
    /// it wait here, and it catches up.
    ///
    /// # Errors
    /// If the state does not take the snapshot that others made of it.
    pub fn register(&mut self, name: &str, state: impl State) -> Result<(), Malformed> {
        if let Some(reason) = self.bar_to_registering(name) {
            return Err(Malformed::State { state: name.to_owned(), reason });
        }
        for (kept, verdict) in self.replica.copies.register(name, Box::new(state))? {
            if let Some(seat) = self.replica.ledger.sessions.get_mut(&kept.from)
                && let Some(answer) = seat.answers.get_mut(kept.number)
            {
                *answer = Answer { at: kept.at, verdict };
            }
        }
        self.check_now();
        Ok(())
    }

    /// Joins the group of these services; once, before anything else.
    ///
    /// # Errors
    /// As [`Member::join`].
    pub fn join(&mut self, member: &mut Member) -> Result<(), CsError> {
        let group = self.config.group.clone();
        // Members write a change when they apply it, and the answer waits for that.
        let leisurely = !self.config.durable;
        self.connection =
            Some(if self.config.short_way { member.join_led(group, leisurely) } else { member.join(group) }?);
        Ok(())
    }

    // ---- inputs ------------------------------------------------------------------------------------------------

    pub(super) fn enter(&mut self, now: Duration) {
        self.now = now.max(self.now);
        self.lease.enter(self.now);
    }

    /// One output of the member, in order. Outputs that do not concern these services are passed over.
    pub fn handle_output(&mut self, now: Duration, output: &member::Output) {
        self.enter(now);
        match output {
            member::Output::Configuration(change) => self.on_configuration(change),
            member::Output::Synchronized(ring) if *ring == self.ring => {
                self.synchronised = true;
                self.gather();
            }
            member::Output::Group(change) if Some(change.to) == self.connection => {
                let participants: BTreeSet<_> = change.members.iter().map(|member| member.node).collect();
                if participants != self.participants || self.synchronised {
                    self.lease.note_absence(self.now, &self.participants, &participants);
                    self.participants = participants;
                    self.gather();
                }
            }
            member::Output::Message { to, from, payload, .. } if Some(*to) == self.connection => {
                if let Err(error) = self.on_payload(*from, payload) {
                    self.tell(Event::Malformed { from: *from, error });
                }
            }
            _ => {}
        }
    }

    /// After the outputs of the member: looks at its last token, and gives it what is to be sent. True if it took
    /// something: then it has new outputs.
    ///
    /// A driver whose member lives in another thread uses the halves of this: [`handle_visit`](Self::handle_visit) and
    /// [`poll_send`](Self::poll_send).
    pub fn handle_member(&mut self, now: Duration, member: &mut Member) -> bool {
        self.enter(now);
        if let Some(lapse) = member.take_lapse() {
            self.handle_lapse(now, lapse);
        }
        if let Some(visit) = member.visit() {
            self.on_visit(visit);
        }
        let Some(connection) = self.connection else { return false };
        let mut any = false;
        while let Some((messages, guarantee)) = self.poll_send() {
            match member.multicast(connection, messages.clone(), guarantee) {
                Ok(()) => any = true,
                Err(member::Busy::Refused(_)) => {}
                Err(_) => {
                    // after the next visit of the token, or the end of synchronisation
                    self.refused = Some((messages, guarantee));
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

    /// The next message for the member's [`multicast`](Member::multicast), to be sent as it is, in this order, in
    /// whatever ring there is by then. Take no more while many wait for the ring: what is left here is chosen later,
    /// and better.
    pub fn poll_send(&mut self) -> Option<(Bytes, Guarantee)> {
        self.refused.take().or_else(|| self.sends.pop_front().map(Parcel::close))
    }

    /// The connection over which the member sends and receives for these services, once they have [joined](Self::join).
    pub fn connection(&self) -> Option<ConnectionId> {
        self.connection
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.enter(now);
        self.end_absent();
        self.fire();
        self.lose_patience();
        self.remind();
        self.continue_saving();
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
            self.agenda.next(),
            self.requests.patience_ends(),
            self.next_reminder(),
            self.next_save(),
            self.next_check(),
            self.resigns_at(),
        ])
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// A majority is lost for good: whoever is in this view goes on, with the best state that is left, and as the only
    /// voters. **Make sure first that the others are off**: if they live, there are two clusters. Does nothing where a
    /// majority is there that remembers. Where a majority is there and nobody remembers anything, it only ends the wait
    /// for those who might ([`View::awaited`](super::View::awaited)).
    pub fn found(&mut self, now: Duration) {
        self.enter(now);
        self.found = true;
        self.send(&Message::Again, Guarantee::Safe);
    }

    // ---- outputs -----------------------------------------------------------------------------------------------

    pub(super) fn tell(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    pub(super) fn send(&mut self, message: &Message, guarantee: Guarantee) {
        let way = match (message, self.term) {
            (Message::Propose { .. } | Message::Stored { .. } | Message::Piece { serial: 0, .. }, Some(term)) => {
                Way::Short(term)
            }
            _ => Way::Ring(guarantee),
        };
        if !self.sends.back_mut().is_some_and(|last| last.add(message, way)) {
            self.sends.push_back(Parcel::new(message, way));
        }
    }

    pub(super) fn is_free_to_send(&self) -> bool {
        self.sends.len() < 4
    }

    fn on_payload(&mut self, from: NodeId, payload: &Bytes) -> Result<(), Malformed> {
        if let Some(signal) = Signal::read(payload).filter(|_| self.config.short_way) {
            return self.on_signal(from, signal, &payload.slice(Signal::LEN..));
        }
        let read = self.on_messages(from, payload);
        // Any message of the ring ends a term, not only one that asks for it.
        if self.unsettled {
            self.gather();
        }
        read
    }

    pub(super) fn on_messages(&mut self, from: NodeId, messages: &Bytes) -> Result<(), Malformed> {
        // A copy that is on its way keeps the changes for later.
        for read in Messages::read(messages, !self.in_step)? {
            let (message, layout) = read?;
            self.on_message(from, message, layout);
        }
        Ok(())
    }

    fn on_message(&mut self, from: NodeId, message: Message, mut layout: Bytes) {
        match message {
            Message::Hello { hello } => self.on_hello(from, *hello),
            Message::Propose { change } => {
                // behind the number of its kind
                layout.advance(1);
                self.on_proposal(from, Laid { change, bytes: layout });
            }
            Message::Piece { serial: 0, records, .. } => self.on_extension(from, records),
            Message::Piece { serial, number, records, digest } => self.on_piece(from, serial, number, records, digest),
            Message::Ready { serial } => self.on_ready(from, serial),
            Message::Again => self.gather(),
            Message::Stored { era, at } => self.on_stored(from, era, at),
        }
    }

    // ---- changes -----------------------------------------------------------------------------------------------

    /// Whether changes take effect now, and here.
    pub(super) fn is_open(&self) -> bool {
        self.in_step && self.is_certain() && self.agreement.as_ref().is_some_and(Agreement::is_active)
    }

    /// Whether every member has what is delivered now.
    fn is_certain(&self) -> bool {
        !self.stretch && !self.unsettled
    }

    fn on_proposal(&mut self, from: NodeId, proposal: Laid) {
        let honest = match &proposal.change {
            Change::Command(command) => command.session.node == from,
            Change::Over { .. } | Change::Due { .. } => true,
            // what members conclude for themselves, nobody proposes
            Change::Activate { .. } | Change::Ready { .. } => false,
        };
        if honest && self.agreement.as_ref().is_some_and(Agreement::is_active) {
            self.step(proposal);
        }
    }

    /// One change at its place in the order.
    pub(super) fn step(&mut self, next: Laid) {
        if !self.in_step {
            self.queue(next);
            return;
        }
        self.advance(&next);
        let opened = matches!(next.change, Change::Activate { .. });
        if self.is_certain() {
            self.confirm(opened, &next.change);
        }
    }

    /// Applies a change to the copy. What it means to users waits until it is certain.
    pub(super) fn advance(&mut self, next: &Laid) {
        let mut effects = Vec::new();
        self.apply(next, &mut effects);
        let at = self.replica.history.at;
        self.remembers = true;
        self.persist(next);
        if let Change::Due { due } = &next.change {
            self.agenda.forget(due);
        }
        self.tentative.extend(effects.into_iter().map(|effect| (at, effect)));
    }

    pub(super) fn apply(&mut self, next: &Laid, effects: &mut Vec<Effect>) {
        self.replica.apply(next, effects, self.config.recall);
        let Change::Command(command) = &next.change else { return };
        match command.operation {
            Operation::Apply { .. } => self.check_later(),
            Operation::Write { .. } if !self.replica.copies.is_empty() => {
                self.stop_states(self.outdated(&self.replica.ledger.map));
            }
            _ => {}
        }
    }

    /// Everything up to here is known to all members of a primary view.
    pub(super) fn confirm(&mut self, opened: bool, change: &Change) {
        if opened {
            self.take_part();
        } else if matches!(change, Change::Command(command) if Some(command.session) == self.session) {
            self.answer();
        }
        self.tell_effects();
        if let Change::Command(command) = change {
            self.warn_unregistered(command);
        }
    }

    pub(super) fn tell_effects(&mut self) {
        for (at, effect) in std::mem::take(&mut self.tentative) {
            self.carry_out(at, effect);
        }
    }

    /// This member has the state of a primary view.
    pub(super) fn take_part(&mut self) {
        self.unbroken = true;
        self.check_now();
        self.resume();
    }

    /// Another copy took the place of what was here: what the old one meant and was not certain never happened.
    pub(super) fn replaced(&mut self) {
        self.tentative.clear();
        self.remembers = true;
        self.persist_anew();
        self.agenda.reset(self.now, self.replica.ledger.dues());
    }

    /// The copy has come to the present place of the order.
    pub(super) fn catch_up(&mut self) {
        self.in_step = true;
        self.failures = 0;
        if self.is_open() {
            self.take_part();
            self.tell_effects();
        }
    }

    /// A transfer failed: the members agree anew, or this one stays out.
    pub(super) fn fail(&mut self, from: NodeId, error: Malformed) {
        self.tell(Event::Malformed { from, error: error.clone() });
        self.inbound = None;
        self.failures += 1;
        if self.failures < FAILURES {
            self.send(&Message::Again, Guarantee::Safe);
        } else if let Malformed::State { state, reason } = error {
            self.stop_state(&state, StateFault::Failed(format!("it refuses its snapshot: {reason}")));
        }
    }

    /// The copy is one of the past, and so are the numbers of this session's requests: the members agree anew, and this
    /// one is there under another session.
    pub(super) fn begin_anew(&mut self, run: u64) {
        (self.run, self.unbroken) = (run, false);
        self.disperse();
        self.send(&Message::Again, Guarantee::Safe);
    }

    /// The copy cannot be used any more.
    pub(super) fn forget(&mut self) {
        (self.remembers, self.in_step, self.provisional) = (false, false, false);
        self.replica.reset();
        self.abandon_file();
    }

    // ---- what comes due ----------------------------------------------------------------------------------------

    /// Sends what has come due: one member does it for all. [SV-1.4] rule 2
    fn fire(&mut self) {
        let ledger = &self.replica.ledger;
        self.agenda.advance(self.now, |due| ledger.pends(due));
        if !self.is_open() || self.replica.ledger.ready.first() != Some(&self.me) {
            return;
        }
        while let Some(due) = self.agenda.take_late() {
            self.send(&Message::Propose { change: Change::Due { due } }, Guarantee::Safe);
        }
    }

    /// The answer that a request of this session has got.
    pub(super) fn answer_of(&self, number: u64) -> Option<&Answer> {
        self.replica.ledger.sessions.get(&self.session?)?.answers.get(number)
    }

    /// Whether this view only does what needs no memory.
    pub(super) fn keeps_nothing(&self) -> bool {
        self.agreement.as_ref().is_some_and(|agreement| agreement.provisional)
    }

    /// Whether changes can be made here, or soon.
    pub(super) fn has_future(&self) -> bool {
        self.agreement.as_ref().is_none_or(Agreement::has_future)
    }

    fn on_visit(&mut self, visit: Visit) {
        let Some(fresh) = self.lease.visit(visit) else { return };
        self.note_delay(fresh);
        self.pour();
        self.tell_stored();
        if !self.is_open() || fresh.ring != self.ring || !self.faults.stopped.is_empty() {
            return;
        }
        let seat = self.session.and_then(|session| self.replica.ledger.sessions.get(&session));
        if let Some(seat) = seat.filter(|seat| seat.present) {
            self.lease.renew(fresh, seat.timing.length);
        }
    }
}

/// What an answer of the ledger means to whoever asked.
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
