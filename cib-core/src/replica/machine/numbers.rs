//! Renumbers local requests if other members know higher numbers than this member has used.

use super::Replica;
use crate::replica::progress::Progress;

impl Replica {
    /// Continues numbering after the highest number that others know of this member, and resends in-flight requests.
    /// This is needed after the loss of its disk, if its new incarnation comes from a clock that is behind: its
    /// requests would be dropped as duplicates.
    pub(super) fn skip_used_numbers(&mut self, known: &Progress) {
        let last = known.last(self.config.member);
        let Some(next) = last.checked_add(1).filter(|_| last >= self.next_number) else { return };
        self.next_number = next;
        for i in 0..self.held.len() {
            // Others may have passed on a request of an earlier incarnation. It keeps its number, or it would be
            // applied twice.
            if self.is_awaited(&self.held[i]) {
                self.held[i].number = self.renumber(self.held[i].number);
            }
        }
        for (number, request) in core::mem::take(&mut self.sent) {
            let number = self.renumber(number);
            self.send(number, request);
        }
    }

    /// Gives a local request another number, also in the list of unanswered requests.
    fn renumber(&mut self, old: u64) -> u64 {
        let number = self.next_number;
        self.next_number += 1;
        if let Some(id) = self.unanswered.remove(&old) {
            self.unanswered.insert(number, id);
        }
        number
    }
}
