//! This member's own lease: when the token renews it, and what cuts it short. [SV-12.3] [SV-12.10]

use super::message::Message;
use super::{Position, Services};
use crate::link::VmEvent;
use crate::member::Signal;
use crate::ring::{Guarantee, Visit};
use crate::wire::RingId;
use std::time::Duration;

/// A member's lease, on its own clock.
///
/// A driver whose ring keeps running while the services are busy holds a copy, so that a large change does not
/// interrupt the lease. It gives that copy each token visit at once, and calls [`Services::update_lease`] after
/// [`Services::handle_output`], **before it sends any further message or handles a timeout**. [SV-12.11]
#[derive(Clone, Copy, Debug, Default)]
pub struct LocalLease {
    /// The ring whose token renews it, and for how long.
    renewal: Option<(RingId, Duration)>,
    until: Option<Duration>,
    /// From when it counts.
    proven: Option<Duration>,
    /// Earlier token visits do not count, because the clock may have stopped.
    valid_from: Duration,
    /// How often it was cut short.
    cuts: u64,
}

impl LocalLease {
    /// When it expires.
    pub fn until(&self) -> Option<Duration> {
        self.until
    }

    /// Renews it, if the token belongs to the ring of a primary view.
    pub fn handle_visit(&mut self, visit: Visit) {
        // The lease counts from the previous visit. The token may have waited in the socket while this process was
        // paused, so it proves only that all other members accepted it after that time. [SV-12.5]
        if let Some((_, length)) = self.renewal.filter(|(ring, _)| *ring == visit.ring)
            && let Some(before) = visit.before.filter(|before| *before >= self.valid_from)
        {
            self.until = self.until.max(Some(before.saturating_add(length)));
            self.proven = self.proven.max(Some(before));
        }
    }

    fn cut(&mut self, now: Duration, until: Option<Duration>) {
        (self.until, self.valid_from, self.cuts) = (self.until.min(until), now, self.cuts + 1);
    }
}

/// Whether some member may have stored a history in which this member's session has ended. [SV-12.16] rule 2
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Presence {
    #[default]
    Unknown,
    /// No such history can win a later view, once this position is committed.
    Committing(Position),
    /// None can, as of the view with this ring sequence number.
    Confirmed(u64),
}

impl Services {
    /// When this member's lease expires, on its own clock. Work under its locks must take effect before then. Each
    /// token visit extends it, so read it after each call.
    pub fn lease(&self) -> Option<Duration> {
        self.local_lease.until
    }

    /// The latest time on this member's clock after which every other member is known to have been in a ring with it.
    pub fn proven(&self) -> Option<Duration> {
        self.local_lease.proven
    }

    /// Brings a driver's copy of the lease up to date. Both get the later expiry, unless the lease was cut short.
    pub fn update_lease(&mut self, copy: &mut LocalLease) {
        if copy.cuts == self.local_lease.cuts {
            self.local_lease.until = self.local_lease.until.max(copy.until);
        }
        *copy = LocalLease { renewal: self.renewal(), ..self.local_lease };
    }

    /// A token alone proves nothing: a minority has one, too. Only a token of the primary view's own ring shows that
    /// the members that could end this session still count it as present.
    fn renewal(&self) -> Option<(RingId, Duration)> {
        let may_renew = self.is_presence_confirmed() && self.is_open() && !self.faults.any_stopped();
        let session = self.session().filter(|_| may_renew)?;
        let session = self.replica.ledger.sessions.get(&session).filter(|session| session.present)?;
        // The others compute their wait from the length in the session, or from their own if they have lost the state.
        let lengths = self.view.agreement()?.members().iter().map(|member| member.timing.length);
        Some((self.membership.ring(), lengths.fold(session.timing.length, Duration::min)))
    }

    /// Renews the lease with the last token visit.
    pub(super) fn renew_lease(&mut self) {
        self.local_lease.renewal = self.renewal();
        if let Some(visit) = self.lease.last_visit() {
            self.local_lease.handle_visit(visit);
        }
    }

    /// This member has entered a primary view. A majority that kept running would know of any view without it.
    pub(super) fn check_presence(&mut self) {
        let previous = self.view.hellos().values().filter_map(|hello| hello.history).max().unwrap_or_default();
        let was_never_absent = self.presence == Presence::Confirmed(previous.at.ring) && self.view.is_continuous();
        self.presence = match was_never_absent || !self.waits_for_disks() {
            true => Presence::Confirmed(self.membership.ring().seq),
            false => Presence::Committing(self.delivered()),
        };
    }

    pub(super) fn is_presence_confirmed(&self) -> bool {
        self.presence == Presence::Confirmed(self.membership.ring().seq)
    }

    /// The changes up to this position are committed.
    pub(super) fn confirm_presence(&mut self, committed: Position) {
        if matches!(self.presence, Presence::Committing(at) if at <= committed) {
            self.presence = Presence::Confirmed(self.membership.ring().seq);
            self.renew_lease();
        }
    }

    /// Requests the token, even on an idle ring. [`proven`](Self::proven) then advances if this node is still a member.
    pub fn call_token(&mut self, now: Duration) {
        self.enter(now);
        if self.view.term().is_some() {
            return self.view.signal(Signal::Call);
        }
        // No transfer has this serial, so the message is a no-op. It only ends the token hold.
        self.view.send(&Message::Ready { serial: 0 }, Guarantee::Agreed);
    }

    /// Reports a suspected VM pause, such as a step of the wall clock. The lease is cut to a quarter of the token
    /// timeout and the token is requested, so it expires early only if the others do not renew it.
    pub fn handle_suspected_pause(&mut self, now: Duration) {
        self.call_token(now);
        self.local_lease.cut(self.now, Some(self.now + self.failure_timeout / 4));
    }

    /// Reports that the machine was suspended or paused, so that its clock may have stopped. Ends the lease until the
    /// token renews it. [SV-12.10]
    pub fn handle_suspended(&mut self, now: Duration) {
        self.enter(now);
        self.local_lease.cut(self.now, None);
    }

    /// Reports a VM pause or snapshot rollback, from [`Member::take_vm_event`](crate::member::Member::take_vm_event).
    ///
    /// A pause is inferred from one peer's clock, which may be wrong, so it is treated as in
    /// [`handle_suspected_pause`](Self::handle_suspected_pause). After a rollback the member gets the state again and a
    /// new session, and loses its locks.
    pub fn handle_vm_event(&mut self, now: Duration, event: VmEvent) {
        match event {
            VmEvent::Pause(_) => self.handle_suspected_pause(now),
            VmEvent::Rollback(incarnation) => {
                self.handle_suspended(now);
                self.restart_session(incarnation);
            }
        }
    }
}
