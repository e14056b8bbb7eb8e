//! Keeps the results that a node records while its confirmation of a join is in flight.
//!
//! The coordinator replaces the node's history in the CIB by the confirmed one ([CT-4.7]). That lacks everything that
//! the node has written after it sent its confirmation. If an operation ended in between, its result would be lost, and
//! nobody would ever learn of it ("every operation in flight ends in exactly one of: confirmed by result, ..."
//! [CT-12.1]). So the node keeps these writes, and repeats them when it sees that its history has been replaced.
//! Repeating a write that came after the replacement does no harm.

use super::changes::{ChangeKind, history_of, node_state_of};
use super::record::Record;
use super::{CibChange, CibWrite, Controller, WriteEnd};
use crate::scheduler::graph::Place;
use cib_core::xml::{Document, XmlNode};

/// The origin of entries in a confirmed history.
pub(super) const REFRESH: &str = "build_active_RAs";

/// Writes to the node's own history since the last confirmation, each with the names of its entries: a later write of
/// the same entries replaces an earlier one. `None`: no confirmation is in flight.
#[derive(Clone, Debug, Default)]
pub(super) struct SinceConfirmed(Option<Vec<(String, CibWrite)>>);

impl SinceConfirmed {
    /// A confirmation is being sent, to another node or to this one. Nothing need be kept for this one, whose history
    /// is always up to date.
    pub(super) fn begin(&mut self, to_another: bool) {
        self.0 = to_another.then(Vec::new);
    }

    /// Whether a confirmation is in flight. One of an empty history leaves no trace in the CIB, and counts as in flight
    /// until the next.
    fn keeps(&self) -> bool {
        self.0.is_some()
    }

    fn keep(&mut self, about: String, write: &CibWrite) {
        if let Some(writes) = &mut self.0 {
            writes.retain(|(known, _)| *known != about);
            writes.push((about, write.clone()));
        }
    }

    fn writes(&self) -> Vec<CibWrite> {
        self.0.iter().flatten().map(|(_, write)| write.clone()).collect()
    }
}

/// The names of the entries that a result writes.
pub(super) fn entries_of(record: &Record) -> String {
    format!("{} {}", record.operation.resource, record.entries().join(" "))
}

impl Controller {
    /// Keeps a result that is written together with others.
    pub(super) fn keep_result(&mut self, record: &Record, place: &Place) {
        if self.since_confirmed.keeps() && place.uuid == self.own.place.uuid {
            let write = self.history_write([(place, record)]);
            self.since_confirmed.keep(entries_of(record), &write);
        }
    }

    /// Writes to the history of a node; `about` are the names of the entries.
    pub(super) fn write_history(&mut self, node: &str, about: impl FnOnce() -> String, write: CibWrite) {
        self.write_results();
        if self.since_confirmed.keeps() && node == self.own.place.uuid {
            self.since_confirmed.keep(about(), &write);
        }
        self.write(vec![write], WriteEnd::Nothing);
    }

    /// Deletes the matches of a path from the history of a node.
    pub(super) fn delete_in_history(&mut self, node: &str, xpath: String) {
        self.write_history(node, || xpath.clone(), CibWrite::Delete { xpath: xpath.clone() });
    }

    /// The CIB has changed. If the coordinator has replaced the history by the confirmed one, writes the later results
    /// again. A completely new CIB (`patch` is `None`) may or may not have them, so they are written again, too.
    pub(super) fn renew_history(&mut self, changes: &[CibChange], patch: Option<&Document>) {
        self.renew_orphans(changes);
        let replaced = |patch: &Document| changes.iter().any(|change| self.replaces_history(change, patch));
        if !self.since_confirmed.keeps() || !patch.is_none_or(replaced) {
            return;
        }
        self.write_results();
        let writes = self.since_confirmed.writes();
        if patch.is_some() {
            self.since_confirmed.0 = None;
        }
        if !writes.is_empty() {
            self.write(writes, WriteEnd::Nothing);
        }
    }

    /// The first history of a process is empty, so its confirmation shows only as a deletion. The only results that
    /// can precede it are those of the node's own probes of deleted resources.
    fn renew_orphans(&mut self, changes: &[CibChange]) {
        let mut lost = Vec::new();
        for change in changes.iter().filter(|it| it.kind == ChangeKind::Delete && self.since_confirmed.keeps()) {
            if node_state_of(&change.path) != Some(&self.own.place.uuid) || !change.path.contains("/lrm") {
                continue;
            }
            let histories = &self.own.remembered;
            match history_of(change) {
                Some(name) => lost.extend(histories.get(name).and_then(|it| it.found_orphan()).cloned()),
                None => lost.extend(histories.values().filter_map(|it| it.found_orphan()).cloned()),
            }
        }
        for record in lost {
            self.write_record(&record, &self.own.place.clone());
        }
    }

    /// Whether a change adds entries of a confirmed history of this node.
    fn replaces_history(&self, change: &CibChange, patch: &Document) -> bool {
        let Some(object) = change.object else { return false };
        let me = self.own.place.uuid.as_str();
        let mine = node_state_of(&change.path)
            .map_or_else(|| patch.name(object) == "node_state" && patch.id(object) == Some(me), |node| node == me);
        let confirmed = |n: XmlNode| patch.attr(n, "crm-debug-origin") == Some(REFRESH);
        mine && std::iter::once(object).chain(patch.descendants(object)).any(confirmed)
    }
}
