//! Corrects the numbers of own requests, if others know higher ones than this member has used.

use super::Replica;
use crate::replica::progress::Progress;

impl Replica {
    /// Others may know higher request numbers of this member than it has used, because it lost its earlier incarnations
    /// with its disk, and the clock from which it took the first number is slow. Its requests would be taken for known
    /// ones, and be lost. So it continues after those numbers, and sends requests that are on their way again.
    pub(super) fn go_beyond(&mut self, known: &Progress) {
        let last = known.last(self.config.member);
        let Some(next) = last.checked_add(1).filter(|_| last >= self.next_number) else { return };
        self.next_number = next;
        for i in 0..self.held.len() {
            // Others may have passed on a request of an earlier incarnation. It keeps its number, or it would be
            // applied twice.
            if self.is_awaited(&self.held[i]) {
                self.held[i].number = self.number_anew(self.held[i].number);
            }
        }
        for (number, request) in core::mem::take(&mut self.sent) {
            let number = self.number_anew(number);
            self.send(number, request);
        }
    }

    /// Gives an own request another number, also in the list of unanswered requests.
    fn number_anew(&mut self, old: u64) -> u64 {
        let number = self.next_number;
        self.next_number += 1;
        if let Some(id) = self.unanswered.remove(&old) {
            self.unanswered.insert(number, id);
        }
        number
    }
}
