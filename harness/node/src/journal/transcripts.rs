//! Attaches the transcripts of failed agent runs to their incidents.
//!
//! A transcript is only in the journal of the node that ran the agent, while the failure may come from the
//! coordinator's, with another clock. So they are matched by resource, node, action and approximate time.

use super::Entry;
use super::incident::{DUPLICATE_WINDOW_MS, Incident};
use super::sentence::{Sentence, Word};
use agents::transcript::{Program, Transcript};

/// Adds the transcripts in these entries. Both lists are in the order of time.
pub(super) fn attach<'e>(incidents: &mut Vec<Incident<'e>>, failed_runs: &[&'e Entry]) {
    for &entry in failed_runs {
        let Some(transcript) = entry.transcript.as_deref() else { continue };
        let after = |offset| incidents.partition_point(|incident| incident.entry.time < entry.time + offset);
        let (first, place, end) = (after(-DUPLICATE_WINDOW_MS), after(0), after(DUPLICATE_WINDOW_MS));
        let near = incidents.get_mut(first..end).into_iter().flatten();
        let candidates = near.filter(|incident| is_result_of(incident.entry, entry, transcript));
        match candidates.min_by_key(|incident| incident.entry.time.abs_diff(entry.time)) {
            Some(incident) => {
                incident.transcript = Some(transcript);
                if let (Some(cause), Some(result)) = (&transcript.cause, &incident.entry.result) {
                    add_cause(&mut incident.sentence, result.took_ms, cause);
                }
            }
            // Fencing, alerts, and agents that cannot be killed have no such result.
            None if transcript.program != Program::Resource || !transcript.diagnosis.is_empty() => {
                let host = entry.target.as_deref().unwrap_or(&entry.node);
                let sentence = Sentence::new("remark").on(host).with("text", Word::Text(transcript.to_string()));
                incidents.insert(
                    place,
                    Incident { entry, severity: entry.severity, sentence, transcript: Some(transcript) },
                );
            }
            None => {}
        }
    }
}

fn is_result_of(result: &Entry, run: &Entry, transcript: &Transcript) -> bool {
    // The start of a fence device runs its agent's monitor.
    let checks_device = transcript.program == Program::Fence && transcript.action == "monitor";
    result.is_fault()
        && (&result.resource, &result.target) == (&run.resource, &run.target)
        && (checks_device || result.operation.as_ref() == Some(&transcript.action))
}

fn add_cause(sentence: &mut Sentence, took_ms: u64, cause: &str) {
    if sentence.key == "reason-timeout" {
        let (span, cause) = (Word::Span(took_ms - took_ms % 100), Word::Text(cause.to_owned()));
        *sentence = Sentence::new("reason-timeout-cause").with("span", span).with("cause", cause);
    }
    for (_, word) in &mut sentence.words {
        if let Word::Part(part) = word {
            add_cause(part, took_ms, cause);
        }
    }
}
