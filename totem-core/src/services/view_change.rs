//! View change: the members exchange their histories, and activate the view when a majority has the best state.

use super::agreement::Agreement;
use super::extension::Extension;
use super::ledger::Change;
use super::message::{Hello, Message};
use super::provenance::Provenance;
use super::replica::History;
use super::screening::{Details, KnownLeases};
use super::view::ViewState;
use super::{Defect, Event, Participant, Primary, Services, View};
use crate::ring::{ConfigurationChange, ConfigurationKind, Guarantee};
use crate::wire::{NodeId, RingId};

impl Services {
    pub(super) fn on_configuration(&mut self, change: &ConfigurationChange) {
        if change.kind == ConfigurationKind::Transitional {
            self.transitional = true;
            return;
        }
        self.ring = change.ring;
        self.synchronised = false;
        self.end_view();
        self.transitional = false;
        self.lease.enter_ring(self.now);
    }

    /// The view is over: nothing changes until the members of the next one have agreed.
    pub(super) fn end_view(&mut self) {
        // Only the old view can tell whether the replica was received for a bootstrap that never happened.
        if self.up_to_date && self.awaits_bootstrap() && self.replica.history != History::default() {
            self.forget();
        }
        self.view = ViewState::default();
    }

    /// Whether this member came without a state into a view that has yet to bootstrap. What it receives until then
    /// may lack grants, so it must not count towards a majority that continues without a wait. [SV-12.16] rule 4
    pub(super) fn awaits_bootstrap(&self) -> bool {
        let is_pending = self.view.agreement().is_some_and(Agreement::is_bootstrap_pending);
        is_pending && !self.initialised && self.defect.is_none()
    }

    /// Starts a view change by sending this member's `Hello`.
    pub(super) fn start_view_change(&mut self) {
        if !self.synchronised {
            return;
        }
        // Stop applying changes before reading the history, or the `Hello` would be stale when it is delivered.
        self.end_view();
        if !self.participants.contains(&self.me) {
            return;
        }
        self.serial += 1;
        let ledger = &self.replica.ledger;
        let (voters, limits) = match self.initialised {
            true => (ledger.voters.clone(), ledger.limits),
            false => (self.initial_voters(), self.config.limits),
        };
        let history = self.replica.history;
        let history = if self.provisional { history.provisional() } else { history };
        let hello = Hello {
            ring: self.ring,
            members: self.participants.clone(),
            serial: self.serial,
            run: self.run,
            timing: self.config.timing,
            limits,
            voters,
            // A damaged replica may lack changes that it has acknowledged, so it must not count towards a majority.
            history: (self.initialised && self.defect.is_none()).then_some(history),
            continuous: self.continuous,
            remember: self.config.recovery == super::Recovery::Remember,
            force_bootstrap: self.force_bootstrap,
            failures: self.failures,
        };
        self.introduce_space();
        self.send_extension(&Extension::Details { serial: self.serial, details: self.own_details(history) });
        self.view.send(&Message::Hello { hello: Box::new(hello) }, Guarantee::Safe);
    }

    fn own_details(&self, history: History) -> Details {
        let restored = self.is_restored();
        let provenance = self.provenance.map(|own| match restored {
            true => Provenance { bootstrapping: true, backup: own.backup.or(self.cluster), ..own },
            false => own,
        });
        Details {
            cluster: self.cluster,
            nonce: self.nonce,
            unverified: (self.initialised && self.defect.is_some()).then_some(history),
            damaged: self.is_damaged(),
            diverged: self.faults.diverged,
            slow: self.faults.slow,
            existing: self.joins_existing(),
            state_version: self.config.state_version,
            provenance,
            restored,
            is_older: false,
            lacks_non_voter: self.lacks_non_voter(),
            replay_differs: self.replays.changed().next().is_some(),
            leases: Some(KnownLeases { ring: self.replica.history.at.ring, wait: self.replica.ledger.longest_wait() }),
        }
    }

    /// [SV-19] rule 8.
    fn lacks_non_voter(&self) -> bool {
        let ledger = &self.replica.ledger;
        let mut last_view = ledger.sessions.iter().filter(|(_, state)| state.present).map(|(session, _)| session.node);
        self.waits_for_disks()
            && !self.is_damaged()
            && last_view.any(|node| !ledger.voters.contains(&node) && !self.participants.contains(&node))
    }

    /// Whether the replica is a restored backup that no view has used: each activation opens sessions.
    pub(super) fn is_restored(&self) -> bool {
        self.initialised && !self.is_damaged() && self.replica.ledger.sessions.is_empty()
    }

    pub(super) fn on_hello(&mut self, from: NodeId, hello: Hello) {
        let details = self.details.remove(&from).filter(|(serial, _)| *serial == hello.serial);
        let current = hello.ring == self.ring && hello.members == self.participants;
        let details = details.map(|(_, details)| details);
        if !current || !self.participants.contains(&from) || !self.view.add_hello(from, hello, details) {
            return;
        }
        // Wait for all, not for a majority: each member computes the agreement by itself, and needs the same input.
        if self.view.hellos().len() < self.participants.len() {
            return;
        }
        let Some(agreement) = self.agree() else { return };
        self.up_to_date = agreement.is_viable() && agreement.is_ready(self.me);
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
        let screening = self.view.screen(self.me);
        let is_screened = screening.is_some();
        self.screening = screening.unwrap_or_default();
        // The replica may be the wrong one, so it is not read again until a primary view has committed it. After a tie
        // a restored backup is exempt: that was put here on purpose.
        if self.screening.is_outnumbered || (self.screening.blocked == Some(Primary::Foreign) && !self.is_restored()) {
            self.committed.is_known = false;
        }
        let mut agreement = Agreement::of(self.view.hellos(), &self.screening)?;
        // Older releases take this member for one without memory, and would go on without what it has.
        if !is_screened && self.defect.is_some() {
            agreement.refuse_bootstrap(self.voters().len());
        }
        Some(agreement)
    }

    fn is_damaged(&self) -> bool {
        self.defect.is_some_and(|defect| defect != Defect::Unverified)
    }

    /// The replica is the one that the members have agreed on, or is about to be replaced by a snapshot of that.
    pub(super) fn adopt_cluster(&mut self, by_snapshot: bool) {
        let is_replaced = by_snapshot && self.initialised && !self.provisional;
        if self.is_damaged() || (is_replaced && self.may_lose_changes()) {
            self.emit(Event::Discarded);
        } else if is_replaced && self.provenance.is_some() {
            self.emit(Event::Superseded);
        }
        (self.defect, self.cluster) = (None, self.screening.cluster.or(self.cluster));
        let agreed = self.screening.provenance;
        self.provenance = self.provenance.map(|own| agreed.unwrap_or(Provenance { bootstrapping: false, ..own }));
    }

    /// Whether there is evidence that this replica has acknowledged changes that the agreed one lacks.
    fn may_lose_changes(&self) -> bool {
        let own = self.screening.details.get(&self.me).and_then(|details| details.unverified);
        let is_ahead = own > self.view.hellos().values().filter_map(|hello| hello.history).max();
        let Some((own, agreed)) = self.provenance.zip(self.screening.provenance) else { return is_ahead };
        // An intact replica of this cluster is ahead only by a view that never became durable.
        (is_ahead && (self.defect.is_some() || self.cluster.is_none()))
            || own.forced_ring != agreed.forced_ring
            || (self.cluster != self.screening.cluster && !self.is_restored())
    }

    /// Activates the view as soon as a majority of the voters has the state.
    fn activate(&mut self) {
        let Some(change) = self.view.activate() else { return };
        self.force_bootstrap = false;
        if self.up_to_date {
            self.provisional = self.view.is_provisional();
            // If it has diverged, there is no better copy.
            self.faults.diverged = false;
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
        if self.transitional {
            return;
        }
        let members: Vec<_> = agreement.members().iter().map(|m| Participant { node: m.node, run: m.run }).collect();
        let view = self.next_view(agreement.ring(), members, agreement.standing(), agreement.awaited());
        self.emit(Event::View(view));
    }

    /// A view, with who came and went since the last one.
    pub(super) fn next_view(
        &mut self,
        ring: RingId,
        members: Vec<Participant>,
        standing: Primary,
        awaited: Vec<NodeId>,
    ) -> View {
        let less = |a: &[Participant], b: &[Participant]| a.iter().filter(|m| !b.contains(m)).map(|m| m.node).collect();
        let (came, went) = (less(&members, &self.last_members), less(&self.last_members, &members));
        self.last_members.clone_from(&members);
        View { ring, members, came, went, standing, awaited }
    }
}
