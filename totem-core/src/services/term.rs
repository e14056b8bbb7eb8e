//! The services' side of the fast path: when a term begins, and which messages count. The member does the rest. [SV-18]

use super::agreement::Agreement;
use super::codec::Malformed;
use super::view::Term;
use super::{Position, Services};
use crate::member::Signal;
use crate::wire::NodeId;
use bytes::Bytes;

impl Services {
    /// Asks for a term as soon as all members have the state. They all do so at the same position in the total order.
    /// [SV-18.1] rule 2
    pub(super) fn begin_term(&mut self) {
        // Members that are left out would never ask for it.
        let has_all = self.screening.foreign.is_empty() && !self.releases.excludes_unmarked();
        let whole = self.view.agreement().is_some_and(Agreement::is_whole) && has_all;
        if self.config.fast_path && self.view.term().is_none() && whole && self.is_open() {
            // All members have the same history here, so they derive the same name without another round.
            self.view.begin_term(self.replica.history.chain as u64);
        }
    }

    /// Handles a signal from the member, and its payload.
    pub(super) fn on_signal(&mut self, from: NodeId, signal: Signal, rest: &Bytes) -> Result<(), Malformed> {
        let current = self.view.term().map(Term::name);
        match signal {
            Signal::Led(term) if current == Some(term) => {
                self.enable_direct_reports();
                self.on_messages(from, rest)?;
                // Answers have opened the window, and the token may not come for a while.
                self.send_pending();
            }
            Signal::Stored { term, number, .. } if current == Some(term) => {
                let ledger = &self.replica.ledger;
                self.on_stored(from, ledger.era, Position { ring: ledger.ring.seq, number });
                self.send_pending();
            }
            Signal::Remind(term) if current == Some(term) => self.announce_stored(),
            Signal::Cut(term) if current == Some(term) => self.view.term_mut().into_iter().for_each(Term::cut),
            Signal::Quit(_) => self.start_view_change(),
            // [SV-18.3] rule 5
            _ => {}
        }
        Ok(())
    }
}
