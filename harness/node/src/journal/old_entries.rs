//! Recovers typed values from the texts of journals up to release 0.4.0.

use crate::event::released::warning;
use crate::journal::{Edit, Entry, Kind, Severity, Topic};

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
    use crate::event::released::typed;
    use crate::journal::incident::find_incidents;
    use crate::journal::sentence::utc;
    use crate::journal::{Moment, Recorder};
    use crate::{Event, NodeEvent};
    use agents::executor::ToleratedTimeout;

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

    /// Programs that embed a node have only an [`Event`], whose warnings are texts.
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
        let event = typed(&NodeEvent::tolerated(timeout, "far1").released());
        let line = Recorder::new("n1", 1).typed_event(Moment::new(1, 0), &event).unwrap().line();
        let entry = Entry::read(&line.replace("Tolerated a", "Another")).unwrap();
        assert_eq!((entry.resource.as_deref(), entry.target.as_deref()), (Some("db"), Some("far1")));
        assert!(entry.is_tolerated_timeout() && !entry.is_fault());
        assert_eq!(find_incidents([&entry]).len(), 1);
        assert_eq!(Entry::read(&line.replace("tolerated_timeout", "later")).unwrap().topic(), Some(Topic::Unknown));
    }
}
