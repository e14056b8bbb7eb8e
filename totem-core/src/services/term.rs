//! The services' side of the fast path: when a term begins, and which messages count. The member does the rest. [SV-18]

use super::codec::Malformed;
use super::message::OutgoingMessage;
use super::{Position, Services};
use crate::member::Signal;
use crate::wire::NodeId;
use bytes::Bytes;

impl Services {
    /// Asks for a term as soon as all members have the state. They all do so at the same position in the total order.
    /// [SV-18.1] rule 2
    pub(super) fn begin_term(&mut self) {
        let whole = self.agreement.as_ref().is_some_and(|agreement| agreement.ready.len() == agreement.members.len());
        // Members of another cluster would never ask for it.
        let whole = whole && self.screening.foreign.is_empty();
        if self.config.short_way && self.term.is_none() && whole && self.is_open() {
            // All members have the same history here, so they derive the same name without another round.
            let name = self.replica.history.chain as u64;
            self.term = Some(name);
            self.sends.push_back(OutgoingMessage::signal(Signal::Begin(name)));
        }
    }

    /// Handles a signal from the member, and its payload.
    pub(super) fn on_signal(&mut self, from: NodeId, signal: Signal, rest: &Bytes) -> Result<(), Malformed> {
        match signal {
            Signal::Led(term) if self.term == Some(term) => {
                self.enable_direct_reports();
                self.on_messages(from, rest)?;
                // Answers have opened the window, and the token may not come for a while.
                self.send_pending();
            }
            Signal::Stored { term, number, .. } if self.term == Some(term) => {
                let ledger = &self.replica.ledger;
                self.on_stored(from, ledger.era, Position { ring: ledger.ring.seq, number });
                self.send_pending();
            }
            Signal::Remind(term) if self.term == Some(term) => self.announce_stored(),
            Signal::Cut(term) if self.term == Some(term) => self.unsettled = true,
            Signal::Quit(_) => self.start_view_change(),
            // [SV-18.3] rule 5
            _ => {}
        }
        Ok(())
    }
}
