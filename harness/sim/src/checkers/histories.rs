//! What the histories in a CIB say about resources, read without the scheduler's code.

use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeMap;

/// Whether each resource is active on a node, from its history in the CIB. Only for resources with a recurring monitor
/// on that node. If the last operation has failed, the state is not known.
pub(crate) fn active_by_history(cib: &Document) -> BTreeMap<(String, String), bool> {
    // The last failure of a monitor stays in the history when the monitor is cancelled, as in maintenance.
    // So does its last success when the resource is restarted.
    let runs = |e: &Entry<'_>, all: &[Entry<'_>]| {
        let is_restarted = e.call_id > 0 && all.iter().any(|other| other.operation == "start" && other.is_after(e));
        e.interval > 0 && !e.is_failure && !is_restarted
    };
    let monitored = histories(cib).into_iter().filter(|(_, all)| all.iter().any(|e| runs(e, all)));
    monitored
        .filter_map(|((id, node), entries)| Some(((id.to_owned(), node.to_owned()), last_state(&entries)?)))
        .collect()
}

/// Whether a resource is active after the last operation of a history; `None` if that failed.
pub(crate) fn last_state(entries: &[Entry<'_>]) -> Option<bool> {
    let done = entries.iter().filter(|e| e.call_id > 0 && ACTS.contains(&e.operation));
    let last = done.reduce(|kept, next| if next.is_after(kept) { next } else { kept })?;
    // Of a cancelled monitor only its last failure is left, whatever it found afterwards.
    let is_cancelled = last.interval > 0 && entries.iter().all(|e| e.is_failure || e.interval != last.interval);
    last.leaves_active().filter(|_| !is_cancelled)
}

/// The histories of all resources but fence devices, by resource and node.
pub(crate) fn histories(cib: &Document) -> BTreeMap<(&str, &str), Vec<Entry<'_>>> {
    let mut found = BTreeMap::new();
    let states = cib.path(cib.root(), &["status"]).into_iter().flat_map(|s| cib.children_named(s, "node_state"));
    for state in states {
        let Some(node) = cib.attr(state, "uname") else { continue };
        for history in cib.descendants(state).filter(|&n| cib.name(n) == "lrm_resource") {
            let Some(resource) = cib.id(history).filter(|_| cib.attr(history, "class") != Some("stonith")) else {
                continue;
            };
            let entries: Vec<Entry<'_>> =
                cib.children_named(history, "lrm_rsc_op").map(|n| Entry::of(cib, n)).collect();
            found.insert((resource, node), entries);
        }
    }
    found
}

/// Operations that show or change a resource's state.
const ACTS: [&str; 7] = ["start", "stop", "promote", "demote", "monitor", "migrate_from", "migrate_to"];

/// An operation in a history.
pub(crate) struct Entry<'a> {
    operation: &'a str,
    on_node: &'a str,
    call_id: i64,
    last_change: i64,
    interval: i64,
    rc: i64,
    is_failure: bool,
}

impl<'a> Entry<'a> {
    fn of(cib: &'a Document, n: XmlNode) -> Self {
        let number = |name: &str| cib.attr(n, name).and_then(|v| v.parse().ok());
        Entry {
            operation: cib.attr(n, "operation").unwrap_or_default(),
            on_node: cib.attr(n, "on_node").unwrap_or_default(),
            call_id: number("call-id").unwrap_or(-1),
            last_change: number("last-rc-change").unwrap_or(-1),
            interval: number("interval").unwrap_or(0),
            rc: number("rc-code").unwrap_or(-1),
            is_failure: cib.id(n).is_some_and(|id| id.ends_with("_last_failure_0")),
        }
    }

    /// Whether it came later than another one. All results of a recurring operation have the same call id, and a
    /// failure has an entry of its own next to the last success. Between those two, the time of the change decides. If
    /// that is equal as well, the first in the document counts [ST-9].
    fn is_after(&self, other: &Entry<'_>) -> bool {
        let by_time = self.last_change > other.last_change;
        if self.on_node == other.on_node && self.call_id != other.call_id {
            self.call_id > other.call_id
        } else {
            by_time
        }
    }

    /// Whether the resource is active after it; `None` if it failed.
    fn leaves_active(&self) -> Option<bool> {
        match (self.operation, self.rc) {
            ("stop" | "migrate_to", 0) | ("monitor", 5 | 7) => Some(false),
            ("stop" | "migrate_to", _) => None,
            (_, 0 | 8) => Some(true),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_active(entries: &[&str]) -> Option<bool> {
        let entries: String = entries.iter().map(|e| format!("<lrm_rsc_op {e}/>")).collect();
        let text = format!(
            r#"<cib><status><node_state id="1" uname="n1"><lrm id="1"><lrm_resources><lrm_resource id="r"
                class="ocf">{entries}</lrm_resource></lrm_resources></lrm></node_state></status></cib>"#
        );
        let cib = Document::parse(&text).expect("well-formed");
        active_by_history(&cib).get(&("r".to_owned(), "n1".to_owned())).copied()
    }

    const START: &str = r#"operation="start" on_node="n1" call-id="10" rc-code="0" interval="0" last-rc-change="620""#;
    const STOP: &str = r#"operation="stop" on_node="n1" call-id="12" rc-code="0" interval="0" last-rc-change="900""#;

    fn monitor(rc: i32, at: i32) -> String {
        format!(
            r#"operation="monitor" on_node="n1" call-id="11" rc-code="{rc}" interval="10000" last-rc-change="{at}""#
        )
    }

    #[test]
    fn of_two_results_of_one_recurring_monitor_the_later_counts() {
        for (good, failed, active) in [(840, 830, Some(true)), (620, 830, None)] {
            let (good, failed) = (monitor(8, good), monitor(1, failed));
            assert_eq!(is_active(&[START, &good, &failed]), active);
            assert_eq!(is_active(&[START, &failed, &good]), active);
        }
        assert_eq!(is_active(&[START, &monitor(0, 640), &monitor(7, 840)]), Some(false));
    }

    #[test]
    fn the_failure_of_a_monitor_counts_until_it_is_cancelled() {
        let failure = format!(r#"id="r_last_failure_0" {}"#, monitor(7, 840));
        assert_eq!(is_active(&[START, &monitor(0, 640), &failure]), Some(false));
        assert_eq!(is_active(&[START, &failure]), None);
        let (restart, again) = (START.replace("\"10\"", "\"13\""), monitor(0, 900).replace("\"11\"", "\"14\""));
        assert_eq!(is_active(&[&restart, &failure]), None, "nothing watches it after its recovery");
        assert_eq!(is_active(&[&restart, &failure, &again]), Some(true));
    }

    #[test]
    fn the_last_call_counts_whatever_the_clock_says() {
        assert_eq!(is_active(&[STOP, &monitor(0, 950)]), Some(false));
        assert_eq!(is_active(&[&STOP.replace("rc-code=\"0\"", "rc-code=\"1\""), &monitor(0, 640)]), None);
        assert_eq!(is_active(&[START]), None, "nothing watches it");
    }
}
