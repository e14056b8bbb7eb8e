//! Recovers typed values from texts, for journals up to release 0.4.0 and for released types that have only a text.

use crate::journal::{Edit, Entry, Kind, Severity, Topic};
use crate::timeline::ATTENTION;
use crate::{Event, NodeEvent, RefusalReason, RefusedOperation};
use agents::executor::ToleratedTimeout;

/// The inverse of [`NodeEvent::released`].
pub(super) fn typed(event: &Event) -> NodeEvent {
    let typed = if let Event::Warning(text) = event { warning(text) } else { None };
    typed.unwrap_or_else(|| event.clone().into())
}

fn warning(text: &str) -> Option<NodeEvent> {
    let attention = || Some(NodeEvent::Attention(text.strip_prefix(ATTENTION)?.to_owned()));
    tolerated_timeout(text).or_else(|| refusal(text)).or_else(attention).or_else(|| fencing_cause(text))
}

fn fencing_cause(text: &str) -> Option<NodeEvent> {
    let (target, cause) = text.strip_prefix("Node ")?.split_once(" will be fenced: ")?;
    Some(NodeEvent::FencingCause { target: target.to_owned(), cause: cause.to_owned() })
}

fn tolerated_timeout(text: &str) -> Option<NodeEvent> {
    let (subject, rest) = text.strip_prefix("Tolerated a timeout: monitor of ")?.rsplit_once(" took over ")?;
    let (resource, host) = subject.split_once(" on ")?;
    let (seconds, rest) = rest.split_once(" s; retry ")?;
    let (retry, retries) = rest.split_once(" of ")?;
    let mut timeout = ToleratedTimeout::default();
    timeout.timeout_ms = (seconds.parse::<f64>().ok()? * 1e3).round() as u64;
    (timeout.resource, timeout.retry, timeout.retries) = (resource.into(), retry.parse().ok()?, retries.parse().ok()?);
    Some(NodeEvent::ToleratedTimeout(host.to_owned(), timeout))
}

fn refusal(text: &str) -> Option<NodeEvent> {
    let (task, rest) = text.trim_start_matches(ATTENTION).strip_prefix("Refused the ")?.split_once(" of ")?;
    let (resource, rest) = rest.split_once(" on ")?;
    let (node, reason) = rest.split_once(": ")?;
    let reason = match reason.strip_prefix("it may still run on ") {
        Some(owners) => RefusalReason::Claims(owners.split(", ").map(str::to_owned).collect()),
        None if reason == "its limit is 0" => RefusalReason::Claims(Vec::new()),
        None => RefusalReason::Membership(reason.to_owned()),
    };
    let [resource, task, node] = [resource, task, node].map(str::to_owned);
    Some(NodeEvent::Refused(RefusedOperation { resource, task, node, reason }))
}

/// The topic of an entry that was written without one.
pub(crate) fn topic(entry: &Entry) -> Option<Topic> {
    match (entry.kind, entry.severity) {
        (Kind::Resource, _) => Topic::of(&warning(&entry.text)?),
        (Kind::Fencing, _) if entry.text.starts_with("Peer ") => Some(Topic::FencingResult),
        (Kind::Ring, Severity::Notice) if entry.text.starts_with("A new membership") => Some(Topic::RingFormed),
        _ => None,
    }
}

/// Reads an element of [`Change::objects`](crate::journal::Change::objects).
pub(crate) fn edit(object: &str) -> Edit {
    let more = || object.strip_prefix("and ")?.strip_suffix(" more")?.parse().ok();
    match (object.split_once(": "), object.split_once(" is ")) {
        (Some((id, part)), _) => Edit::Part(id.to_owned(), part.to_owned()),
        (_, Some((id, "new"))) => Edit::Added(id.to_owned()),
        (_, Some((id, "gone"))) => Edit::Removed(id.to_owned()),
        _ => more().map_or_else(|| Edit::Changed(object.to_owned()), Edit::More),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::incident::find_incidents;
    use crate::journal::sentence::utc;
    use crate::journal::{Moment, Recorder};

    #[test]
    fn entries_without_topics_give_the_same_topics_and_incidents() {
        let entries: Vec<_> = include_str!("old-journal.jsonl").lines().filter_map(Entry::read).collect();
        let topics: Vec<_> = entries.iter().filter_map(Entry::topic).collect();
        let refusal = Topic::Refusal { owners: vec!["n2".into(), "n3".into()] };
        assert_eq!(topics, [Topic::RingFormed, Topic::FencingResult, Topic::ToleratedTimeout, refusal]);
        let incidents = find_incidents(&entries);
        assert_eq!(Vec::from_iter(incidents.iter().map(|it| it.sentence.key)), ["node-fenced", "remark", "changed"]);
        assert!(incidents[2].sentence.english(&utc).ends_with("added a; removed b; edited c, ip of d; and 3 more"));
    }

    /// Older releases read only the texts of new entries, and programs that embed a node have only an [`Event`].
    #[test]
    fn texts_still_say_what_the_types_say() {
        for old in include_str!("old-journal.jsonl").lines().filter_map(Entry::read) {
            let event = Event::Warning(old.text.clone());
            assert_eq!(typed(&event).released(), event);
            for object in old.change.iter().flat_map(|change| &change.objects) {
                assert_eq!(edit(object).to_string(), *object);
            }
        }
    }

    #[test]
    fn a_tolerated_timeout_is_an_incident_of_its_resource_but_no_fault_in_any_wording() {
        let mut timeout = ToleratedTimeout::default();
        timeout.resource = "db".to_owned();
        let event = NodeEvent::tolerated(timeout, "far1").released();
        let line = Recorder::new("n1", 1).event(Moment::new(1, 0), &event).unwrap().line();
        let entry = Entry::read(&line.replace("Tolerated a", "Another")).unwrap();
        assert_eq!((entry.resource.as_deref(), entry.target.as_deref()), (Some("db"), Some("far1")));
        assert!(entry.is_tolerated_timeout() && !entry.is_fault());
        assert_eq!(find_incidents([&entry]).len(), 1);
        assert_eq!(Entry::read(&line.replace("tolerated_timeout", "later")).unwrap().topic(), Some(Topic::Unknown));
    }
}
