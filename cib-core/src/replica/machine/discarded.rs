//! Keeps a configuration that loses a merge although clients have changed it, and reports that [CB-14.13].

use super::Replica;
use crate::replica::choice::Choice;
use crate::replica::term::Term;
use crate::replica::{DISCARDED, DISCARDED_FILE, Output, Tentative, store};
use crate::xml::{Document, Style};

impl Replica {
    /// This copy is about to be replaced by the chosen one.
    pub(super) fn keep_if_discarded(&mut self, winner: &Document, choice: &Choice) {
        let text = |doc: &Document| {
            doc.child(doc.root(), "configuration").map(|it| doc.write_node(it, Style::PacemakerCompact))
        };
        // A later majority began with all that an earlier one has acknowledged.
        let is_continued = self.term != Term::UNKNOWN && self.term <= choice.term;
        let is_contained = choice.history.surely_contains(&self.history)
            || (choice.history.has_forgotten(&self.history) && is_continued);
        let is_contained = !self.loses_other_changes(winner) && is_contained;
        if !self.config.quorum_for_configuration || is_contained || text(winner) == text(&self.cib) {
            return;
        }
        let (version, digest) = (self.cib.version(), self.cib.digest());
        let file = format!("{DISCARDED_FILE}{}.{}-{:.8}.xml", version.admin_epoch, version.epoch, digest);
        // The report is stored with the winning document, and stays on this disk until a quorum has it.
        let report = Tentative::appending(winner, &self.config.member.to_string(), DISCARDED, &file);
        match self.minority.changes.iter_mut().find(|known| known.name == DISCARDED && known.node == report.node) {
            Some(known) => known.value = known.value.take().map(|files| format!("{files} {file}")),
            None => self.minority.changes.push(report),
        }
        self.outputs.push_back(Output::Discarded { file, content: store::stored_form(&self.cib).write() });
    }
}
