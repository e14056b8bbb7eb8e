//! The sentences that alert agents get: those of the journal, as far as one node knows them.

use super::recorder::happening;
use super::sentence::{Sentence, utc};
use super::story::Teller;
use super::{Entry, Severity};
use policy_core::coordinator::controller::{Alert, Event};

/// Follows the events of a controller, which logs what has happened to a node or a resource before it sends alerts
/// about that.
#[derive(Debug, Default)]
pub(crate) struct AlertSentences {
    teller: Teller,
    /// The sentence of the last such event, if it is a fault, the recovery from one, or a node that has left.
    last: Option<Sentence>,
}

impl AlertSentences {
    /// Takes an event at a time, in milliseconds since 1970.
    pub(crate) fn take(&mut self, event: &Event, time: i64) {
        let Some(entry) = happening(event) else { return };
        let episode = self.teller.take(&Entry { time, ..entry });
        let episode =
            episode.filter(|episode| episode.severity <= Severity::Warning || episode.sentence.key == "node-left");
        self.last = episode.map(|episode| episode.sentence);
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
