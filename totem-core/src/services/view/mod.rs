//! What a member keeps for one view. The next view begins with a new [`ViewState`], so nothing here can outlast it.
//!
//! A view has two phases. First the members exchange their `Hello`s. Then they have an [`Agreement`], and with it
//! everything that only an agreed view has: a state transfer, a term of the fast path, and the members' reports.

mod checks;
mod compaction;
mod expiries;
mod outbox;
mod stores;
mod term;
mod transfer;

pub(super) use checks::{Checks, Reports};
pub(super) use compaction::{Compaction, Received};
pub(super) use expiries::ExpiryExchange;
pub(super) use stores::Stores;
pub(super) use term::Term;
pub(super) use transfer::{Content, Inbound, Transfer};

use super::agreement::Agreement;
use super::ledger::Change;
use super::message::{Hello, Message, Route};
use super::screening::{Details, Screening};
use crate::member::Signal;
use crate::ring::Guarantee;
use crate::wire::NodeId;
use bytes::Bytes;
use outbox::Outbox;
use std::collections::{BTreeMap, BTreeSet};

/// The default is a view in which no `Hello` has been delivered.
#[derive(Default)]
pub(super) struct ViewState {
    /// Those delivered so far; after the screening, those of the members that take part.
    hellos: BTreeMap<NodeId, Hello>,
    phase: Phase,
    /// Unsent messages end with their view. Pending requests are resent when the next one is active.
    outbox: Outbox,
    checks: Checks,
    /// This member has made a command.
    has_command: bool,
    /// This member has sent `Extension::Formats`.
    has_announced_formats: bool,
}

#[expect(clippy::large_enum_variant, reason = "there is one, and each message reads the large variant")]
enum Phase {
    /// What came with each `Hello`.
    Exchanging(BTreeMap<NodeId, Details>),
    Agreed(Agreed),
}

impl Default for Phase {
    fn default() -> Self {
        Self::Exchanging(BTreeMap::new())
    }
}

struct Agreed {
    agreement: Agreement,
    transfer: Transfer,
    /// A view has one term at most: the end of a term is settled by a view change.
    term: Option<Term>,
    stores: Stores,
    expiries: ExpiryExchange,
    compaction: Compaction,
    /// The members for which commands are held back.
    behind: BTreeSet<NodeId>,
}

impl ViewState {
    fn agreed(&self) -> Option<&Agreed> {
        if let Phase::Agreed(agreed) = &self.phase { Some(agreed) } else { None }
    }

    fn agreed_mut(&mut self) -> Option<&mut Agreed> {
        if let Phase::Agreed(agreed) = &mut self.phase { Some(agreed) } else { None }
    }

    // ---- the exchange of `Hello`s ------------------------------------------------------------------------------

    pub(super) fn hellos(&self) -> &BTreeMap<NodeId, Hello> {
        &self.hellos
    }

    /// Returns false, and changes nothing, if the members have agreed already.
    pub(super) fn add_hello(&mut self, from: NodeId, hello: Hello, details: Details) -> bool {
        let Phase::Exchanging(all) = &mut self.phase else { return false };
        self.hellos.insert(from, hello);
        all.insert(from, details);
        true
    }

    /// Leaves only the `Hello`s and histories that count. `None` if the members have agreed already.
    pub(super) fn screen(&mut self, me: NodeId, excludes_state: bool) -> Option<Screening> {
        let Phase::Exchanging(all) = &self.phase else { return None };
        Some(Screening::of(me, &mut self.hellos, all.clone(), excludes_state))
    }

    /// Ends the exchange.
    pub(super) fn agree(&mut self, agreement: Agreement) {
        debug_assert!(self.agreed().is_none(), "a second agreement in one view");
        debug_assert!(
            agreement.members().iter().map(|member| &member.node).eq(self.hellos.keys()),
            "the agreement is not that of this view's `Hello`s"
        );
        self.phase = Phase::Agreed(Agreed {
            agreement,
            transfer: Transfer::default(),
            term: None,
            stores: Stores::default(),
            expiries: ExpiryExchange::default(),
            compaction: Compaction::default(),
            behind: BTreeSet::new(),
        });
    }

    // ---- the agreement -----------------------------------------------------------------------------------------

    pub(super) fn agreement(&self) -> Option<&Agreement> {
        Some(&self.agreed()?.agreement)
    }

    /// As [`Agreement::note_ready`].
    pub(super) fn note_ready(&mut self, from: NodeId, serial: u64) -> bool {
        self.agreed_mut().is_some_and(|agreed| agreed.agreement.note_ready(from, serial))
    }

    /// As [`Agreement::activate`].
    pub(super) fn activate(&mut self) -> Option<Change> {
        self.agreed_mut()?.agreement.activate()
    }

    /// Whether the view accepts changes.
    pub(super) fn is_active(&self) -> bool {
        self.agreement().is_some_and(Agreement::is_active)
    }

    /// Whether changes can be made, or may be soon.
    pub(super) fn is_viable(&self) -> bool {
        self.agreement().is_none_or(Agreement::is_viable)
    }

    /// Whether the view offers only locks and events.
    pub(super) fn is_provisional(&self) -> bool {
        self.agreement().is_some_and(Agreement::is_provisional)
    }

    /// As [`Agreement::is_continuous`].
    pub(super) fn is_continuous(&self) -> bool {
        self.agreement().is_some_and(Agreement::is_continuous)
    }

    // ---- the fast path -----------------------------------------------------------------------------------------

    pub(super) fn begin_term(&mut self, name: u64) {
        let Some(Agreed { agreement, term, .. }) = self.agreed_mut() else { return };
        debug_assert!(term.is_none(), "a second term in one view");
        debug_assert!(agreement.is_active() && agreement.is_whole(), "a term before all members have the state");
        *term = Some(Term::new(name));
        self.signal(Signal::Begin(name));
    }

    pub(super) fn term(&self) -> Option<&Term> {
        self.agreed()?.term.as_ref()
    }

    pub(super) fn term_mut(&mut self) -> Option<&mut Term> {
        self.agreed_mut()?.term.as_mut()
    }

    /// Whether the term has ended, and its remaining changes may be missing at other members.
    pub(super) fn is_unsettled(&self) -> bool {
        self.term().is_some_and(Term::is_cut)
    }

    // ---- sending -----------------------------------------------------------------------------------------------

    pub(super) fn send(&mut self, message: &Message, guarantee: Guarantee) {
        let route = match (message, self.term()) {
            (Message::Propose { .. } | Message::Stored { .. } | Message::Piece { serial: 0, .. }, Some(term)) => {
                Route::FastPath(term.name())
            }
            _ => Route::Ring(guarantee),
        };
        self.outbox.push(message, route);
    }

    pub(super) fn signal(&mut self, signal: Signal) {
        debug_assert!(self.term().is_some(), "a signal outside a term");
        self.outbox.push_signal(signal);
    }

    pub(super) fn poll_send(&mut self) -> Option<(Bytes, Guarantee)> {
        self.outbox.pop()
    }

    /// The ring has not taken the batch that was polled last.
    pub(super) fn send_again(&mut self, batch: (Bytes, Guarantee)) {
        self.outbox.put_back(batch);
    }

    /// Whether a transfer has pieces left, and the ring has taken most of the earlier ones.
    pub(super) fn may_send_pieces(&self) -> bool {
        self.agreed().is_some_and(|agreed| agreed.transfer.is_sending()) && self.outbox.is_short()
    }

    // ---- commands ----------------------------------------------------------------------------------------------

    /// This member makes a command. Returns whether that is its first in this view.
    pub(super) fn note_command(&mut self) -> bool {
        !std::mem::replace(&mut self.has_command, true)
    }

    /// This member announces its formats. Returns whether it does so for the first time in this view.
    pub(super) fn note_formats(&mut self) -> bool {
        !std::mem::replace(&mut self.has_announced_formats, true)
    }

    /// Records whether a member is behind with applying commands. Returns whether that is news.
    pub(super) fn set_behind(&mut self, node: NodeId, is_behind: bool) -> bool {
        let Some(Agreed { behind, .. }) = self.agreed_mut() else { return false };
        if is_behind { behind.insert(node) } else { behind.remove(&node) }
    }

    pub(super) fn holds_back_commands(&self) -> bool {
        self.agreed().is_some_and(|agreed| !agreed.behind.is_empty())
    }

    pub(super) fn checks(&self) -> &Checks {
        &self.checks
    }

    pub(super) fn checks_mut(&mut self) -> &mut Checks {
        &mut self.checks
    }

    // ---- the parts that exist once the members have agreed -----------------------------------------------------

    pub(super) fn transfer_mut(&mut self) -> Option<&mut Transfer> {
        Some(&mut self.agreed_mut()?.transfer)
    }

    pub(super) fn stores(&self) -> Option<&Stores> {
        Some(&self.agreed()?.stores)
    }

    pub(super) fn stores_mut(&mut self) -> Option<&mut Stores> {
        Some(&mut self.agreed_mut()?.stores)
    }

    pub(super) fn expiries(&self) -> Option<&ExpiryExchange> {
        Some(&self.agreed()?.expiries)
    }

    pub(super) fn expiries_mut(&mut self) -> Option<&mut ExpiryExchange> {
        Some(&mut self.agreed_mut()?.expiries)
    }

    pub(super) fn compaction_mut(&mut self) -> Option<&mut Compaction> {
        Some(&mut self.agreed_mut()?.compaction)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::replica::History;
    use crate::services::{Limits, Position, Timing};
    use crate::wire::RingId;
    use std::time::Duration;

    const SERIAL: u64 = 5;

    /// Of one of two voters, whose replica has so many changes.
    fn hello(number: u64) -> Hello {
        let members = BTreeSet::from([NodeId(1), NodeId(2)]);
        Hello {
            ring: RingId::new(NodeId(1), 8),
            members: members.clone(),
            serial: SERIAL,
            incarnation: 1,
            timing: Timing::new(Duration::from_secs(1)),
            limits: Limits::default(),
            voters: members,
            history: Some(History { at: Position { ring: 4, number }, chain: 0 }),
            continuous: true,
            remember: true,
            force_bootstrap: false,
            failures: 0,
        }
    }

    /// The second member is behind.
    fn agreed() -> ViewState {
        let mut view = ViewState::default();
        assert!(
            view.add_hello(NodeId(1), hello(9), Details::default())
                && view.add_hello(NodeId(2), hello(7), Details::default())
        );
        let screening = view.screen(NodeId(1), false).unwrap();
        view.agree(Agreement::of(view.hellos(), &screening).unwrap());
        view
    }

    #[test]
    fn a_hello_after_the_agreement_changes_nothing() {
        let mut view = agreed();
        assert!(!view.add_hello(NodeId(2), hello(9), Details::default()));
        assert_eq!(view.hellos()[&NodeId(2)], hello(7));
    }

    #[test]
    fn a_view_is_activated_once_when_a_majority_has_this_transfer() {
        let mut view = agreed();
        assert!(!view.note_ready(NodeId(2), SERIAL - 1) && !view.note_ready(NodeId(3), SERIAL));
        assert!(view.activate().is_none() && view.is_viable() && !view.is_active());
        assert!(view.note_ready(NodeId(2), SERIAL) && !view.note_ready(NodeId(2), SERIAL));
        assert!(view.activate().is_some() && view.activate().is_none() && view.is_active());
    }

    #[test]
    fn a_term_carries_reports_but_no_view_change() {
        let mut view = agreed();
        assert!(view.note_ready(NodeId(2), SERIAL) && view.activate().is_some());
        view.begin_term(77);
        view.send(&Message::Stored { era: 1, at: Position::default() }, Guarantee::Agreed);
        view.send(&Message::ViewChange, Guarantee::Safe);
        let signals = std::iter::from_fn(|| view.poll_send()).map(|(bytes, _)| Signal::read(&bytes));
        assert!(signals.eq([Some(Signal::Begin(77)), Some(Signal::Led(77)), None]));
    }
}
