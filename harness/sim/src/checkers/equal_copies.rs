//! Invariant 2: on a node that stays up, the version of the CIB goes back only for a configuration that was written
//! later, and two copies of the same version are equal.
//!
//! Copies that were equal and have changed in the same way are equal. So the change that led to a version is compared
//! among the nodes that make a patch set of it, which costs as much as that change. The whole documents are compared as
//! well, from time to time, for all other changes.

use crate::NodeIx;
use crate::checkers::durability::epoch;
use crate::world::host::Host;
use cib_core::patch::digest::fingerprint;
use cib_core::patch::{Operation, Patch};
use cib_core::xml::{Document, XmlNode};
use harness_node::Node;
use rustc_hash::{FxHashMap, FxHasher};
use std::hash::{Hash, Hasher};

/// Whole documents are compared at every version of the configuration, and in a small cluster after this many changes
/// of the status.
const COMPARE_EVERY: usize = 16;

type Version = (i64, i64, i64);

/// What is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Part {
    Change,
    Whole,
}

/// The first digest of each version, and whose it was.
type Digests = FxHashMap<(Version, Part), (u64, NodeIx)>;

/// What was seen of the copies.
#[derive(Clone, Debug, Default)]
pub(crate) struct EqualCopies {
    compare_every: i64,
    /// For each node that is up: how often its copy had changed, and its version.
    seen: Vec<Option<(u64, Version)>>,
    /// For each node: the sequence of the ring in which its configuration was written.
    written: Vec<u64>,
    /// By ring.
    digests: FxHashMap<String, Digests>,
}

impl EqualCopies {
    /// A comparison of whole documents reads all `histories`, so in a large cluster it waits for half as many changes.
    pub(crate) fn new(nodes: usize, histories: usize) -> Self {
        let compare_every = COMPARE_EVERY.max(histories / 2) as i64;
        EqualCopies { compare_every, seen: vec![None; nodes], written: vec![0; nodes], digests: FxHashMap::default() }
    }

    /// A node's software has ended.
    pub(crate) fn down(&mut self, at: NodeIx) {
        self.seen[at] = None;
    }

    /// A node that was alone has ended before the number of its ring was on disk, so it will use that again.
    pub(crate) fn forget_ring(&mut self, ring: &str) {
        self.digests.remove(ring);
    }

    /// A node has lost its disk, so it may give new rings the ids of those that it has represented.
    pub(crate) fn forget_rings_of(&mut self, id: u32) {
        self.digests.retain(|ring, _| !ring.starts_with(&format!("{id}.")));
    }

    /// The version of a node has changed. Returns whether it has taken a configuration that was written in a later ring
    /// than its own. That may have a lower version, if its own changes were never acknowledged; the marks check that.
    fn follow_configuration(&mut self, hosts: &[Host], at: NodeIx, before: Version) -> bool {
        let Some(node) = hosts[at].node() else { return false };
        let has_risen = node.cib_version() > before;
        if has_risen && epoch(node) == (before.0, before.1) {
            return false;
        }
        let is_source = |other: &Node| other.ring() == node.ring() && (!has_risen || epoch(other) == epoch(node));
        let sources = (0..hosts.len()).filter(|&other| other != at && hosts[other].node().is_some_and(is_source));
        let own_ring = || u64::from_str_radix(node.ring().rsplit('.').next()?, 16).ok().filter(|_| has_risen);
        let written = sources.map(|other| self.written[other]).max().or_else(own_ring).unwrap_or(0);
        std::mem::replace(&mut self.written[at], written) < written
    }

    /// Call this after every input to a node. Returns the violation, if any.
    pub(crate) fn inspect(&mut self, hosts: &[Host], at: NodeIx) -> Option<String> {
        let (node, name) = (hosts[at].node()?, &hosts[at].name);
        if self.seen[at].is_some_and(|(changes, _)| changes == node.cib_changes()) {
            return None;
        }
        let version = node.cib_version();
        match self.seen[at].replace((node.cib_changes(), version)) {
            Some((_, before)) if before == version => return None,
            Some((_, before)) => {
                let is_written_later = self.follow_configuration(hosts, at, before);
                if before > version && !is_written_later {
                    return Some(format!("the CIB of {name} went back from {before:?} to {version:?}"));
                }
            }
            None => {}
        }
        // Only synchronized copies can be compared: separated parts of a cluster may use the same version for different
        // changes.
        if !node.cib_is_synchronized() {
            return None;
        }
        let change = node
            .last_patch()
            .filter(|patch| patch.source() != patch.target())
            .map(|patch| (Part::Change, digest_of_change(patch)));
        let whole = (version.2 % self.compare_every == 0).then(|| (Part::Whole, fingerprint(node.cib())));
        if !self.digests.contains_key(node.ring()) {
            self.digests.insert(node.ring().to_owned(), FxHashMap::default());
        }
        let digests = self.digests.get_mut(node.ring())?;
        let other = change.into_iter().chain(whole).find_map(|(part, digest)| {
            let (first, by) = *digests.entry((version, part)).or_insert((digest, at));
            (first != digest).then_some(&hosts[by])
        })?;
        let same = other.node().filter(|other| other.cib_version() == version);
        let difference = same.map_or_else(String::new, |other| difference(other.cib(), node.cib()));
        Some(format!("{name} and {} have different CIBs of version {version:?}{difference}", other.name))
    }
}

/// Whether the versioned digest leaves an attribute out.
fn is_tracking(name: &str) -> bool {
    matches!(name, "crm-debug-origin" | "cib-last-written" | "update-origin" | "update-client" | "update-user")
}

fn hash_tree(doc: &Document, top: XmlNode, hasher: &mut FxHasher) {
    for element in std::iter::once(top).chain(doc.descendants(top)) {
        doc.name(element).hash(hasher);
        doc.attrs(element).filter(|(name, _)| !is_tracking(name)).for_each(|pair| pair.hash(hasher));
    }
}

/// A number that differs where patch sets do other things to a document, as far as its versioned digest shows them.
fn digest_of_change(patch: &Patch) -> u64 {
    let (doc, mut hasher) = (patch.document(), FxHasher::default());
    for change in patch.changes() {
        if change.operation != Some(Operation::Modify) {
            hash_tree(doc, change.node, &mut hasher);
            continue;
        }
        let attributes = doc.child(change.node, "change-list").into_iter().flat_map(|list| doc.children(list));
        for attribute in attributes.filter(|&n| !doc.attr(n, "name").is_some_and(is_tracking)) {
            change.path.hash(&mut hasher);
            hash_tree(doc, attribute, &mut hasher);
        }
    }
    hasher.finish()
}

/// The first lines of the patch from one copy to another.
fn difference(from: &Document, to: &Document) -> String {
    let patch = cib_core::patch::diff_without_version(from, to, cib_core::patch::Ordered::Yes)
        .map_or_else(String::new, |p| p.write());
    patch.lines().take(12).map(|line| format!("\n    {line}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::patch::{Ordered, diff};
    use std::collections::BTreeSet;

    #[test]
    fn changes_differ_where_their_results_do() {
        let status = |states: &str| Document::parse(&format!("<cib><status>{states}</status></cib>")).unwrap();
        let before = status("<n id='1' a='x'/><n id='2' a='x'/>");
        let digest = |states| digest_of_change(&diff(&before, &status(states), Ordered::Yes).unwrap());
        let results = [
            "<n id='1' a='y'/><n id='2' a='x'/>",
            "<n id='1' a='z'/><n id='2' a='x'/>",
            "<n id='1' a='x'/><n id='2' a='y'/>",
            "<n id='1'/><n id='2' a='x'/>",
            "<n id='1' a='x'/>",
            "<n id='1' a='x'/><n id='2' a='x'><m b='1'/></n>",
            "<n id='1' a='x'/><n id='2' a='x'><m b='2'/></n>",
        ];
        assert_eq!(BTreeSet::from(results.map(digest)).len(), results.len());
        assert_eq!(digest("<n id='1' a='y'/><n id='2' a='x' crm-debug-origin='o'/>"), digest(results[0]));
    }
}
