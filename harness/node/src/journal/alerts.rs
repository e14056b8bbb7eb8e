//! The sentences that alert agents get: those of the journal, as far as one node knows them.

use super::incident::Summarizer;
use super::recorder::event_entry;
use super::sentence::{Sentence, utc};
use super::{Entry, Severity};
use policy_core::coordinator::controller::{Alert, Event};

/// Follows the events of a controller, which logs a node or resource event before it sends the alerts for it.
#[derive(Clone, Debug, Default)]
pub(crate) struct AlertSentences {
    summarizer: Summarizer,
    /// The sentence of the last such event, if it is a fault, the recovery from one, or a node that has left.
    last: Option<Sentence>,
}

impl AlertSentences {
    /// Handles an event at a time, in milliseconds since 1970.
    pub(crate) fn take(&mut self, event: &Event, time: i64) {
        let Some(entry) = event_entry(event) else { return };
        let update = self.summarizer.take(&Entry { time, ..entry });
        let update = update.filter(|update| update.severity <= Severity::Warning || update.sentence.key == "node-left");
        self.last = update.map(|update| update.sentence);
    }

    /// The sentence for an alert, if there is one.
    pub(crate) fn of(&self, alert: &Alert) -> Option<String> {
        let sentence = match alert {
            Alert::Node { .. } | Alert::Resource { .. } => self.last.clone()?,
            Alert::Fencing(outcome) if outcome.action != "on" => {
                Sentence::new(if outcome.ok { "node-fenced" } else { "node-not-fenced" }).on(&outcome.target)
            }
            _ => return None,
        };
        Some(sentence.english(&utc))
    }
}
