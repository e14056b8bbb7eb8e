//! Live migrations whose source loses its history, because it is fenced, restarted or refreshed.
//!
//! Until `migrate_from` has run, only the history of the source shows that the resource may be active on the target. A
//! stop on the target does not settle it either: the migration may complete later, as long as the source has power. So
//! the coordinator has the target probed again, and once more when the source has answered.

use super::deletion::stopped_entries;
use super::{Abort, CibWrite, Controller, Deletion, Message, Receiver, WriteEnd};
use crate::scheduler::graph::Place;
use cib_core::xml::{Document, XmlNode};
use std::time::Duration;

#[derive(Clone, Debug)]
struct Migration {
    resource: String,
    source: String,
    target: String,
    is_source_fenced: bool,
}

/// The migrations that a coordinator follows.
///
/// They outlast the role. Once a source has lost its history, the CIB no longer shows its migration, so a node that
/// coordinates again could not find it there.
#[derive(Clone, Debug, Default)]
pub(super) struct Migrations {
    /// Those that the source has begun, and not ended with a stop. `None` until the CIB has been searched.
    open: Option<Vec<Migration>>,
    /// Those whose source has lost its history since the last plan.
    orphaned: Vec<Migration>,
    /// Those whose source has neither reported a result nor been fenced since then.
    unconfirmed: Vec<Migration>,
}

/// The name of each node in the status, with its `lrm_resources`.
fn histories(cib: &Document) -> impl Iterator<Item = (&str, XmlNode)> {
    let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
    states.filter_map(|state| Some((cib.attr(state, "uname")?, cib.path(state, &["lrm", "lrm_resources"])?)))
}

/// The last entry of a resource's history that is neither a monitor nor a pending stop, which may never end. A pending
/// one has no call number.
fn last_action(cib: &Document, history: XmlNode) -> Option<XmlNode> {
    let actions = cib.children(history).filter(|&entry| {
        let (task, call) = (cib.attr(entry, "operation"), cib.attr(entry, "call-id"));
        task != Some("monitor") && (task, call) != (Some("stop"), Some("-1"))
    });
    actions.max_by_key(|&entry| cib.attr(entry, "call-id").and_then(|id| id.parse().ok()).unwrap_or(u32::MAX))
}

fn is_migrate_to(doc: &Document, entry: XmlNode) -> bool {
    doc.attr(entry, "operation") == Some("migrate_to")
}

impl Migration {
    fn all(cib: &Document) -> Vec<Self> {
        let read = |source: &str, history| {
            let entry = last_action(cib, history).filter(|&entry| is_migrate_to(cib, entry))?;
            let (resource, target) = (cib.id(history)?.to_owned(), cib.attr(entry, "migrate_target")?.to_owned());
            Some(Migration { resource, source: source.to_owned(), target, is_source_fenced: false })
        };
        histories(cib).flat_map(|(source, all)| cib.children(all).filter_map(move |one| read(source, one))).collect()
    }

    fn history_on_source(&self, cib: &Document) -> Option<XmlNode> {
        let (_, all) = histories(cib).find(|(node, _)| *node == self.source)?;
        cib.children(all).find(|&history| cib.id(history) == Some(&self.resource))
    }

    fn last_on_source(&self, cib: &Document) -> Option<XmlNode> {
        last_action(cib, self.history_on_source(cib)?)
    }

    fn is_probed_in(&self, patch: &Document) -> bool {
        let key = format!("{}_monitor_0", self.resource);
        let is_result =
            |entry| patch.attr(entry, "operation_key") == Some(&key) && patch.attr(entry, "call-id") != Some("-1");
        patch.descendants(patch.root()).any(is_result)
    }

    /// An executor runs one operation of a resource at a time, so any result shows that `migrate_to` has ended.
    fn has_result_on_source(&self, cib: &Document) -> bool {
        let mut entries = self.history_on_source(cib).into_iter().flat_map(|history| cib.children(history));
        entries.any(|entry| cib.attr(entry, "call-id") != Some("-1"))
    }
}

impl Controller {
    /// The CIB has changed; without a patch, everything may be new.
    pub(super) fn follow_migrations(&mut self, now: Duration, cib: &Document, patch: Option<&Document>) {
        if !self.is_dc() {
            self.migrations.open = None;
            return;
        }
        let Migrations { open, orphaned, unconfirmed } = &mut self.migrations;
        if let Some(open) = open {
            for migration in open.extract_if(.., |migration| migration.last_on_source(cib).is_none()) {
                unconfirmed.extend(Some(migration.clone()).filter(|it| !it.is_source_fenced));
                orphaned.push(migration);
            }
            open.retain(|migration| migration.last_on_source(cib).is_some_and(|entry| is_migrate_to(cib, entry)));
        }
        let begins = |patch: &Document| patch.descendants(patch.root()).any(|entry| is_migrate_to(patch, entry));
        if open.is_none() || patch.is_none_or(begins) {
            *open = Some(Migration::all(cib));
        }
        let before = orphaned.len();
        orphaned.extend(unconfirmed.extract_if(.., |migration| migration.has_result_on_source(cib)));
        if orphaned.len() > before {
            self.abort(now, Abort::restart("Migration source answered"));
        } else if patch.is_some_and(|patch| open.iter().flatten().any(|it| it.is_probed_in(patch))) {
            // Until then the scheduler could not know that the resource is gone from both nodes.
            self.abort(now, Abort::restart("Migrating resource probed"));
        }
    }

    /// A node was fenced. What was migrating away from it must not be recovered as planned before.
    pub(super) fn abort_migrations_from(&mut self, now: Duration, node: &str) {
        let Migrations { open, orphaned, unconfirmed } = &mut self.migrations;
        open.iter_mut().flatten().filter(|it| it.source == node).for_each(|it| it.is_source_fenced = true);
        orphaned.extend(unconfirmed.extract_if(.., |it| it.source == node));
        if open.iter().flatten().chain(&*orphaned).any(|it| it.source == node) {
            self.abort(now, Abort::restart("Migration source fenced"));
        }
    }

    /// Deletes the histories on the targets of orphaned migrations, so that the next plan probes there.
    pub(super) fn reprobe_migration_targets(&mut self) {
        for Migration { resource, target, .. } in std::mem::take(&mut self.migrations.orphaned) {
            let state = format!("/cib/status/node_state[@uname='{target}']");
            // A member keeps an empty history, which is a reason to fence it if it is lost before its probe. So is one
            // that shows the resource as active.
            let xpath = match self.peers.named(&target).map(|peer| peer.online) {
                Some(false) => stopped_entries(&target, &resource),
                Some(true) => format!("{state}//lrm_resource[@id='{resource}']/lrm_rsc_op"),
                None => format!("{state}//lrm_resource[@id='{resource}']"),
            };
            // The plan waits for this write, but not for that of the target.
            self.write(vec![CibWrite::Delete { xpath }], WriteEnd::Nothing);
            // A member would bring its history back with its next join.
            if let Some(id) = self.peers.named(&target).filter(|peer| peer.online).map(|peer| peer.id) {
                let place = Some(Place { name: target, uuid: id.to_string() });
                let deletion = Deletion { resource: Some(resource), place, cib_only: false, key: None };
                self.send(Receiver::Node(id), Message::DeleteHistory(deletion));
            }
        }
    }
}
