//! View change: the members exchange their histories, and activate the view when a majority has the best state.

use super::agreement::Agreement;
use super::extension::Extension;
use super::ledger::Change;
use super::message::{Hello, Message};
use super::provenance::Provenance;
use super::replica::History;
use super::screening::{Details, KnownLeases};
use super::view::ViewState;
use super::{Event, Limits, Participant, Primary, Services, View};
use crate::ring::{ConfigurationChange, ConfigurationKind, Guarantee};
use crate::wire::{NodeId, RingId};
use std::collections::BTreeSet;

/// The members of the last view that the users were told of.
#[derive(Default)]
pub(super) struct LastMembers(Vec<Participant>);

impl LastMembers {
    /// A view, with who came and went since the last one.
    pub(super) fn next_view(
        &mut self,
        ring: RingId,
        members: Vec<Participant>,
        standing: Primary,
        awaited: Vec<NodeId>,
    ) -> View {
        let less = |a: &[Participant], b: &[Participant]| a.iter().filter(|m| !b.contains(m)).map(|m| m.node).collect();
        let (came, went) = (less(&members, &self.0), less(&self.0, &members));
        self.0.clone_from(&members);
        View { ring, members, came, went, standing, awaited }
    }
}

impl Services {
    pub(super) fn on_configuration(&mut self, change: &ConfigurationChange) {
        if change.kind == ConfigurationKind::Transitional {
            return self.membership.begin_transition();
        }
        self.membership.install(change.ring);
        self.releases = self.releases.in_next_ring();
        self.update_participants();
        self.end_view();
        self.lease.enter_ring(self.now);
    }

    /// A member that is left out counts as absent from here on.
    pub(super) fn update_participants(&mut self) {
        let participants = self.releases.participants();
        self.lease.note_absence(self.now, self.membership.participants(), &participants);
        self.membership.set_participants(participants);
    }

    /// The view is over: nothing changes until the members of the next one have agreed.
    pub(super) fn end_view(&mut self) {
        // Only the old view can tell whether the replica was received for a bootstrap that never happened.
        if self.status.is_up_to_date() && self.awaits_bootstrap() && self.replica.history != History::default() {
            self.forget();
        }
        self.view = ViewState::default();
    }

    /// Whether this member came without a state into a view that has yet to bootstrap. What it receives until then
    /// may lack grants, so it must not count towards a majority that continues without a wait. [SV-12.16] rule 4
    pub(super) fn awaits_bootstrap(&self) -> bool {
        let is_pending = self.view.agreement().is_some_and(Agreement::is_bootstrap_pending);
        is_pending && self.status.is_new()
    }

    /// Ends the view, and begins the exchange of `Hello`s.
    pub(super) fn start_view_change(&mut self) {
        if !self.membership.is_synchronised() {
            return;
        }
        // Stop applying changes before reading the history, or the `Hello` would be stale when it is delivered.
        self.end_view();
        self.send_hello();
    }

    fn send_hello(&mut self) {
        if !self.membership.is_synchronised() || !self.membership.contains(self.me) || !self.releases.is_complete() {
            return;
        }
        let (voters, limits) = self.own_settings();
        let (history, unverified) = self.status.rank(self.replica.history);
        let hello =
            self.hello_state.next_hello(&self.config, &self.membership, self.incarnation, (voters, limits, history));
        // These go first, so that every member has them when the last `Hello` makes it decide.
        self.introduce_space();
        self.send_extension(&Extension::Details { serial: hello.serial, details: self.own_details(unverified) });
        self.view.send(&Message::Hello { hello: Box::new(hello) }, Guarantee::Safe);
    }

    /// The voters and limits of the replica, or else of the configuration.
    fn own_settings(&self) -> (BTreeSet<NodeId>, Limits) {
        let ledger = &self.replica.ledger;
        match self.status.is_initialised() {
            true => (ledger.voters.clone(), ledger.limits),
            false => (self.initial_voters(), self.config.limits),
        }
    }

    fn own_details(&self, unverified: Option<History>) -> Details {
        let restored = self.is_restored();
        let provenance = self.status.provenance().map(|own| match restored {
            true => Provenance { bootstrapping: true, backup: own.backup.or(self.status.cluster()), ..own },
            false => own,
        });
        Details {
            cluster: self.status.cluster(),
            nonce: self.nonce,
            unverified,
            damaged: self.status.is_damaged(),
            diverged: self.status.has_diverged(),
            slow: self.status.is_slow(),
            existing: self.refuses_bootstrap(),
            state_version: self.config.state_version,
            provenance,
            restored,
            announced: self.announcements().map(|(node, _)| node).collect(),
            replay_differs: self.replays.changed().next().is_some(),
            leases: KnownLeases { ring: self.replica.history.at.ring, wait: self.replica.ledger.longest_wait() },
        }
    }

    /// Whether the replica is a restored backup that no view has used: each activation opens sessions.
    pub(super) fn is_restored(&self) -> bool {
        self.status.is_initialised() && !self.status.is_damaged() && self.replica.ledger.sessions.is_empty()
    }

    pub(super) fn on_hello(&mut self, from: NodeId, hello: Hello) {
        let details = self.hello_state.take_details(from, &hello);
        if !self.membership.is_current(from, &hello) {
            return;
        }
        if self.releases.note_hello(from, &hello, details.is_some()) {
            if self.releases.excludes_unmarked() {
                let (history, unverified) = self.status.rank(self.replica.history);
                self.releases.decide_on_leaving(&self.own_settings().0, history.or(unverified));
                // The next `Hello`s name fewer members than the group has, so those that are left out ignore them.
                self.update_participants();
                return self.start_view_change();
            }
            self.send_hello();
        }
        if !details.is_some_and(|details| self.view.add_hello(from, hello, details)) {
            return;
        }
        // Wait for all, not for a majority: each member computes the agreement by itself, and needs the same input.
        if self.view.hellos().len() < self.membership.participants().len() {
            return;
        }
        let Some(agreement) = self.agree() else { return };
        self.status.note_agreement(agreement.is_viable() && agreement.is_ready(self.me));
        self.view.agree(agreement);
        self.refuse_unsent();
        // Activation first: the snapshot then includes it, unless the view has to wait for the transfer.
        self.activate();
        self.begin_transfer();
        self.emit_view();
        self.begin_term();
    }

    /// Decides once all `Hello`s are delivered.
    fn agree(&mut self) -> Option<Agreement> {
        self.screening = self.view.screen(self.me, self.releases.excludes_state())?;
        // The replica may be the wrong one, so it is not read again until a primary view has committed it. After a tie
        // a restored backup is exempt: that was put here on purpose.
        if self.screening.is_outnumbered || (self.screening.blocked == Some(Primary::Foreign) && !self.is_restored()) {
            self.committed.distrust();
        }
        Agreement::of(self.view.hellos(), &self.screening)
    }

    /// The replica is the one that the members have agreed on, or is about to become that. `is_replaced`: a snapshot
    /// takes the place of a permanent state.
    pub(super) fn adopt_cluster(&mut self, is_replaced: bool) {
        if self.status.is_damaged() || (is_replaced && self.may_lose_changes()) {
            self.emit(Event::Discarded);
        } else if is_replaced && self.status.provenance().is_some() {
            self.emit(Event::Superseded);
        }
        self.status.adopt(&self.screening);
    }

    /// Whether there is evidence that this replica has acknowledged changes that the agreed one lacks.
    fn may_lose_changes(&self) -> bool {
        let own = self.screening.details.get(&self.me).and_then(|details| details.unverified);
        let is_ahead = own > self.view.hellos().values().filter_map(|hello| hello.history).max();
        let Some((own, agreed)) = self.status.provenance().zip(self.screening.provenance) else { return is_ahead };
        // An intact replica of this cluster is ahead only by a view that never became durable.
        (is_ahead && (self.status.defect().is_some() || self.status.cluster().is_none()))
            || own.forced_ring != agreed.forced_ring
            || (self.status.cluster() != self.screening.cluster && !self.is_restored())
    }

    /// Activates the view as soon as a majority of the voters has the state.
    fn activate(&mut self) {
        let Some(change) = self.view.activate() else { return };
        self.hello_state.note_activation();
        if self.status.is_up_to_date() {
            self.status.note_activation(self.view.is_provisional());
            self.adopt_cluster(false);
        }
        // Holders may have renewed their leases in this very ring, so the wait for them counts from here.
        if self.screening.regrant {
            self.lease.enter_ring(self.now);
        }
        self.step(change.into());
    }

    pub(super) fn on_ready(&mut self, from: NodeId, serial: u64) {
        if !self.view.note_ready(from, serial) {
            return;
        }
        if self.view.is_active() {
            self.step(Change::Ready { node: from }.into());
        } else {
            self.activate();
            if self.view.is_active() {
                self.emit_view();
            }
        }
        self.begin_term();
    }

    /// One event for each view, and one more when its state opens later. [SV-3]
    fn emit_view(&mut self) {
        let Some(agreement) = self.view.agreement() else { return };
        if self.membership.is_transitional() {
            return;
        }
        let members: Vec<_> =
            agreement.members().iter().map(|m| Participant { node: m.node, incarnation: m.incarnation }).collect();
        let awaited = agreement.awaited().into_iter().chain(self.screening.awaited.iter().copied()).collect();
        let view = self.last_members.next_view(agreement.ring(), members, agreement.standing(), awaited);
        self.emit(Event::View(view));
    }
}
