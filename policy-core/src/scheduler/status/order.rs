//! The order of history entries [ST-9].

use crate::scheduler::model::{Entry, EntryIx, HistoryIx, Model, Task};
use crate::scheduler::placement::hashing::merge_sort;
use std::cmp::Ordering;

/// Which of two entries is older, as far as known [ST-9.1]. Not transitive in corner cases.
#[must_use]
pub(crate) fn compare(m: &Model, a: &Entry, b: &Entry) -> Ordering {
    let same_node = match (a.on_node, b.on_node) {
        (Some(x), Some(y)) => x == y || m.text(x).eq_ignore_ascii_case(m.text(y)),
        (None, None) => true,
        _ => false,
    };
    if same_node && a.id == b.id {
        return Ordering::Equal;
    }
    let (x, y) = (a.call_id, b.call_id);
    if x == -1 && y == -1 {
        return Ordering::Equal;
    }
    if same_node && x >= 0 && x < y {
        return Ordering::Less;
    }
    if same_node && y >= 0 && x > y {
        return Ordering::Greater;
    }
    if x >= 0 && y >= 0 && (!same_node || x == y) {
        // Two results of one monitor within a second: a failure must not be hidden.
        let has_failed = |e: &Entry| m.strict.enabled && same_node && e.rc != Some(e.expected);
        return by_time(a, b).then(has_failed(a).cmp(&has_failed(b)));
    }
    by_transition(m, a, b)
}

fn by_time(a: &Entry, b: &Entry) -> Ordering {
    let (s, t) = (a.last_change.unwrap_or(-1), b.last_change.unwrap_or(-1));
    if s >= 0 && s < t {
        Ordering::Less
    } else if t >= 0 && s > t {
        Ordering::Greater
    } else {
        Ordering::Equal
    }
}

/// One of the two is pending: the transition that asked for them decides.
fn by_transition(m: &Model, a: &Entry, b: &Entry) -> Ordering {
    let (Some(p), Some(q)) = (a.magic, b.magic) else { return Ordering::Equal };
    let (s, t) = (p.transition, q.transition);
    let same = p.uuid == q.uuid || m.text(p.uuid).eq_ignore_ascii_case(m.text(q.uuid));
    if !same || s == t {
        if b.call_id == -1 { Ordering::Less } else { Ordering::Greater }
    } else if (s >= 0 && s < t) || t == -1 {
        Ordering::Less
    } else if (t >= 0 && s > t) || s == -1 {
        Ordering::Greater
    } else {
        Ordering::Equal
    }
}

/// Whether `a` is newer than `b` [ST-11.1].
#[must_use]
pub fn newer(m: &Model, a: EntryIx, b: EntryIx) -> bool {
    let known = if m.strict.enabled { by_coordinator(&m[a], &m[b]) } else { None };
    known.unwrap_or_else(|| compare(m, &m[a], &m[b])) == Ordering::Greater
}

/// The same for an entry `a` of this history. If `b` is of another one, their call numbers are not comparable: the entries
/// of a remote node name the member that was connected to it, whose own numbers begin again with each start.
pub(super) fn newer_in(m: &Model, history: HistoryIx, a: EntryIx, b: EntryIx) -> bool {
    if m.strict.enabled && m[a].call_id.min(m[b].call_id) >= 0 && m[history].entries().all(|it| it != b) {
        return by_coordinator(&m[a], &m[b]).unwrap_or_else(|| by_time(&m[a], &m[b])) == Ordering::Greater;
    }
    newer(m, a, b)
}

/// The order in which one coordinator has asked for two entries. It holds also if the clocks of their nodes differ.
fn by_coordinator(a: &Entry, b: &Entry) -> Option<Ordering> {
    let (p, q) = a.magic.zip(b.magic).filter(|(p, q)| p.uuid == q.uuid && p.transition.min(q.transition) >= 0)?;
    let step = |e: &Entry| {
        let steps = [Task::Monitor, Task::MigrateTo, Task::MigrateFrom, Task::Stop, Task::Start];
        steps.iter().position(|&task| e.task == Some(task) && e.interval_ms == 0)
    };
    Some((p.transition, step(a)?).cmp(&(q.transition, step(b)?)))
}

/// The entries of a history, oldest first [ST-9.2]: equal ones in reverse document order.
#[must_use]
pub fn sorted(m: &Model, history: HistoryIx) -> Vec<EntryIx> {
    let mut entries = Vec::new();
    sort_into(m, history, &mut entries);
    entries
}

/// As [`sorted`], reusing a buffer.
pub(super) fn sort_into(m: &Model, history: HistoryIx, entries: &mut Vec<EntryIx>) {
    entries.clear();
    entries.extend(m[history].entries().rev());
    // The comparison is not transitive: the standard sort could panic, or give another order than Pacemaker.
    merge_sort(entries, &mut |a, b| compare(m, &m[a], &m[b]));
}
