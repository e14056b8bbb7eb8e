//! Keeps track of an active resource that is deleted, or becomes a surplus instance, between a refresh and its probe.
//!
//! The scheduler stops a deleted resource only where it has a history, and cannot probe one. So its last result is
//! written back.

use super::record::ResourceHistory;
use super::{CibWrite, Controller, WriteEnd};
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeMap;

/// The ids of the configured primitives and bundles, each with its number of instances if that is set.
#[derive(Clone, Debug, Default)]
pub(super) struct Configured {
    primitives: BTreeMap<String, Option<u32>>,
    bundles: BTreeMap<String, Option<u32>>,
}

/// The highest `clone-max` of a clone, or the `replicas` of a bundle.
fn instances(cib: &Document, resource: XmlNode) -> Option<u32> {
    let sets = cib.children(resource).filter(|&it| cib.name(it) == "meta_attributes");
    let pairs = sets.flat_map(|set| cib.children(set)).filter(|&it| cib.attr(it, "name") == Some("clone-max"));
    let replicas = cib.children(resource).filter_map(|it| cib.attr(it, "replicas"));
    pairs.filter_map(|it| cib.attr(it, "value")).chain(replicas).filter_map(|it| it.trim().parse().ok()).max()
}

impl Configured {
    fn read(cib: &Document) -> Self {
        let mut configured = Configured::default();
        let all = cib.path(cib.root(), &["configuration", "resources"]).into_iter();
        for top in all.flat_map(|all| cib.children(all)) {
            let count = instances(cib, top);
            for element in std::iter::once(top).chain(cib.descendants(top)) {
                let ids = match cib.name(element) {
                    "primitive" => &mut configured.primitives,
                    "bundle" => &mut configured.bundles,
                    _ => continue,
                };
                ids.extend(cib.id(element).map(|id| (id.to_owned(), count)));
            }
        }
        configured
    }

    /// The name of an instance may end in `:NUMBER`. Those of a bundle's parts begin with its id, and most end in
    /// `-NUMBER`.
    fn contains(&self, name: &str) -> bool {
        let has = |count: Option<&Option<u32>>, separator: char| {
            let number = name.rsplit_once(separator).and_then(|(_, number)| number.parse::<u32>().ok());
            count.is_some_and(|count| number.zip(*count).is_none_or(|(number, count)| number < count))
        };
        has(self.primitives.get(name.split_once(':').map_or(name, |(id, _)| id)), ':')
            || name.match_indices('-').any(|(at, _)| has(self.bundles.get(&name[..at]), '-'))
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
