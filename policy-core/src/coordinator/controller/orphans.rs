//! Keeps track of an active resource that is deleted between a refresh and its next probe.
//!
//! The scheduler stops a deleted resource only where it has a history, and cannot probe one. So its last result is
//! written back.

use super::record::ResourceHistory;
use super::{CibWrite, Controller, WriteEnd};
use cib_core::xml::Document;
use std::collections::BTreeSet;

/// The ids of the configured primitives and bundles.
#[derive(Clone, Debug, Default)]
pub(super) struct Configured {
    primitives: BTreeSet<String>,
    bundles: BTreeSet<String>,
}

impl Configured {
    fn read(cib: &Document) -> Self {
        let ids = |kind: &str| {
            let all = cib.path(cib.root(), &["configuration", "resources"]).into_iter();
            let of_kind = all.flat_map(|all| cib.descendants(all)).filter(|&it| cib.name(it) == kind);
            of_kind.filter_map(|it| cib.id(it)).map(str::to_owned).collect()
        };
        Configured { primitives: ids("primitive"), bundles: ids("bundle") }
    }

    /// The name of an instance may end in `:NUMBER`, and those of a bundle's parts begin with its id.
    fn contains(&self, name: &str) -> bool {
        self.primitives.contains(name.split_once(':').map_or(name, |(id, _)| id))
            || name.match_indices('-').any(|(at, _)| self.bundles.contains(&name[..at]))
    }
}

impl Controller {
    /// Sets aside the last result of a configured resource that may be active, before its history is deleted.
    pub(super) fn keep_until_probed(&mut self, remote: Option<&str>, name: &str, history: ResourceHistory) {
        // A probe that finds it active counts as failed. Real failures are what the administrator wants to be rid of.
        let finding = history.last_failure.filter(|it| it.operation.is_probe() && matches!(it.report.rc, 0 | 8));
        let has_result = history.last.is_some() || finding.is_some();
        let is_needed = history.may_be_active && has_result && self.configured.contains(name);
        if let Some(lrm) = self.lrm(remote).filter(|_| is_needed) {
            let last_result = ResourceHistory { last_failure: finding, recurring: Vec::new(), ..history };
            lrm.unprobed.insert(name.to_owned(), last_result);
        }
    }

    /// The configured resources have changed.
    pub(super) fn restore_orphans(&mut self, cib: &Document) {
        self.configured = Configured::read(cib);
        let mut orphans = Vec::new();
        for lrm in std::iter::once(&mut self.own).chain(self.remote_lrms.values_mut()) {
            for (name, history) in std::mem::take(&mut lrm.unprobed) {
                // A probe that has begun will write its own result.
                if self.configured.contains(&name) || lrm.operations.values().any(|it| it.operation.resource == name) {
                    lrm.unprobed.insert(name, history);
                } else {
                    lrm.remembered.insert(name.clone(), history.clone());
                    orphans.push((lrm.place.clone(), name, history));
                }
            }
        }
        for (place, name, history) in orphans {
            let write = CibWrite::merge("status", |doc, root| {
                let resources = self.append_history(doc, root, &place);
                history.write(&name, None, doc, resources, &self.me.name, "restore_orphans");
            });
            self.write(vec![write], WriteEnd::Nothing);
        }
    }
}
