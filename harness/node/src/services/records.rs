//! Lets the driver read the records of other nodes, and answer their questions.

use super::Services;
use crate::{RecordPart, RecordQuestion, Wanted, records, wire};
use std::time::Duration;

impl Services {
    /// Asks another node. [`Services::poll`] gives the answer with this number; if the node goes away, there is none.
    ///
    /// # Errors
    /// The node cannot answer; the text says why.
    pub fn ask_record(
        &mut self,
        now: Duration,
        number: u64,
        node: &str,
        question: RecordQuestion,
    ) -> Result<(), String> {
        let inquiry = records::inquiry(&self.upgrade(), node, (self.config.life, number), question)?;
        self.send_message(&wire::Message::Inquiry(inquiry));
        self.pump(now);
        Ok(())
    }

    /// Answers a question of another node; an error says why it cannot be answered.
    pub fn give_record(&mut self, now: Duration, wanted: &Wanted, found: Result<RecordPart, String>) {
        self.send_message(&wire::Message::Finding(wanted.answer(found)));
        self.pump(now);
    }
}
