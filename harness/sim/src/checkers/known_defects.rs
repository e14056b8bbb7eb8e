//! Findings whose cause a checker recognises as a defect that is not fixed yet.

use crate::{Kind, Simulation};

/// Each has an expected failure of its name in `harness/tests/known-defects`, and has to be deleted with that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct KnownDefect(pub(super) &'static str);

impl KnownDefect {
    /// A change that not every quorum had to know has lost against a copy that was written apart from it.
    pub(super) const STALE_COPY_WINS: Self = Self("stale-copy-wins");
    /// The same for the revocation of a ticket.
    pub(super) const STALE_NODE_KEEPS_TICKET: Self = Self("stale-node-keeps-ticket");
    /// Of the two ends of a broken path, the only one that could run a service is excluded from the ring.
    pub(super) const EXCLUSION_IGNORES_SERVICES: Self = Self("exclusion-ignores-services");

    #[cfg(test)]
    pub(super) const ALL: &[Self] =
        &[Self::STALE_COPY_WINS, Self::STALE_NODE_KEEPS_TICKET, Self::EXCLUSION_IGNORES_SERVICES];
}

impl Simulation {
    /// The known defects of Metronome that this run has met, by the names of their scenarios in
    /// `harness/tests/known-defects`. They fail a run only with the statement `defects fail`.
    pub fn known_defects(&self) -> impl Iterator<Item = &'static str> {
        self.check.known_defects.iter().map(|defect| defect.0)
    }

    /// Reports a broken rule. After a known defect the run continues, so that it hides no other finding.
    pub(super) fn report(&mut self, rule: u8, text: String, cause: Option<KnownDefect>) {
        let Some(defect) = cause else { return self.check.broken(self.now, rule, text) };
        let text = format!("{text} (known defect {})", defect.0);
        if self.builder.script.defects_fail {
            self.check.broken(self.now, rule, text);
        } else if self.check.known_defects.insert(defect) {
            self.note(None, Kind::Fault, text);
        }
    }
}
