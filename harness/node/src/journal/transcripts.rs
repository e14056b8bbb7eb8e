//! Joins the transcripts of failed runs with the stories of their failures.
//!
//! A transcript is only in the journal of the node that ran the agent, while the failure may come from the
//! coordinator's, with another clock. So they are matched by resource, node, action and approximate time.

use super::Entry;
use super::sentence::{Sentence, Word};
use super::story::{Story, TOGETHER};
use agents::transcript::{Program, Transcript};

/// Adds the transcripts in these entries. Both lists are in the order of time.
pub(super) fn attach<'e>(stories: &mut Vec<Story<'e>>, failed_runs: &[&'e Entry]) {
    for &entry in failed_runs {
        let Some(transcript) = entry.transcript.as_deref() else { continue };
        let after = |offset| stories.partition_point(|story| story.entry.time < entry.time + offset);
        let (first, place, end) = (after(-TOGETHER), after(0), after(TOGETHER));
        let near = stories.get_mut(first..end).into_iter().flatten();
        let candidates = near.filter(|story| is_result_of(story.entry, entry, transcript));
        match candidates.min_by_key(|story| story.entry.time.abs_diff(entry.time)) {
            Some(story) => {
                story.transcript = Some(transcript);
                if let (Some(cause), Some(result)) = (&transcript.cause, &story.entry.result) {
                    add_cause(&mut story.sentence, result.took_ms, cause);
                }
            }
            // Fencing, alerts, and agents that cannot be killed have no such result.
            None if transcript.program != Program::Resource || !transcript.diagnosis.is_empty() => {
                let host = entry.target.as_deref().unwrap_or(&entry.node);
                let sentence = Sentence::new("remark").on(host).with("text", Word::Text(transcript.to_string()));
                stories
                    .insert(place, Story { entry, severity: entry.severity, sentence, transcript: Some(transcript) });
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
