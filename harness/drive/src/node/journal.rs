//! Adds time and state of the cluster to the entries that a running node writes to its journal.

use super::{About, Driver};
use harness_node::journal::{Entry, Limits, Moment, Recorder, Writer};
use harness_node::timeline::Kind;
use std::io;
use std::path::Path;

/// The journal that a node writes.
pub struct Journal {
    recorder: Recorder,
    writer: Writer,
}

impl Journal {
    /// Continues the journal in this directory, for this start of a node.
    ///
    /// # Errors
    /// It cannot be opened.
    pub fn open(directory: &Path, node: &str, incarnation: u32) -> io::Result<Journal> {
        let writer = Writer::open(directory, Limits::default())?;
        Ok(Journal { recorder: Recorder::new(node, incarnation), writer })
    }
}

impl Driver<'_> {
    /// Writes the entry that `make` returns, if it does. The end of a recovery goes to the log, too.
    pub(super) fn record(&mut self, make: impl FnOnce(&mut Recorder, Moment) -> Option<Entry>) {
        let Some(journal) = &mut self.beside.journal else { return };
        let since_1970 = super::disk::since_1970();
        let milliseconds = |span: std::time::Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        let mut moment =
            Moment::new(i64::try_from(since_1970.as_millis()).unwrap_or(i64::MAX), milliseconds(self.clock.now()));
        let status = self.node.status();
        moment.dc = status.controller.dc.and_then(|id| self.node.names().get(&id).cloned());
        moment.ring = status.ring;
        moment.quorate = status.quorate;
        if let Some(entry) = make(&mut journal.recorder, moment) {
            journal.writer.write(entry);
        }
        if let Some(sentence) = journal.recorder.take_recovery() {
            self.tell(Kind::Resource, sentence, About::default());
        }
    }
}
