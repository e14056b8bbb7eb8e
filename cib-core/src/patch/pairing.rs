//! Matches the children of an element between two documents, with or without ids.

use core::hash::{Hash, Hasher};

use hashbrown::HashMap;
use rustc_hash::{FxBuildHasher, FxHasher};

use crate::xml::{Document, XmlNode};

/// Identifies a node among its siblings: its element name, and its attribute `id` or else `name`, with the value.
pub(super) type Key<'a> = (&'a str, Option<(&'static str, &'a str)>);

pub(super) fn key(doc: &Document, n: XmlNode) -> Key<'_> {
    (doc.name(n), ["id", "name"].into_iter().find_map(|attribute| Some((attribute, doc.attr(n, attribute)?))))
}

/// How often each item occurs.
pub(super) fn tally<T: Hash + Eq>(items: impl Iterator<Item = T>) -> HashMap<T, usize, FxBuildHasher> {
    let mut counts = HashMap::default();
    items.for_each(|item| *counts.entry(item).or_default() += 1);
    counts
}

/// A document with a hash of each subtree, which shows most differences at once.
pub(super) struct Hashed<'a> {
    pub(super) doc: &'a Document,
    hashes: Vec<u64>,
}

impl<'a> Hashed<'a> {
    pub(super) fn new(doc: &'a Document) -> Self {
        let mut hashes = vec![0; doc.table_len()];
        for n in in_order(doc).into_iter().rev() {
            let mut hasher = FxHasher::default();
            (doc.name(n), doc.text(n)).hash(&mut hasher);
            doc.attrs(n).for_each(|attribute| attribute.hash(&mut hasher));
            doc.nodes(n).for_each(|child| hasher.write_u64(hashes[child.index()]));
            hashes[n.index()] = hasher.finish();
        }
        Hashed { doc, hashes }
    }

    /// Whether `n` and `m` of `other` are equal, with everything below them.
    pub(super) fn same(&self, n: XmlNode, other: &Hashed<'_>, m: XmlNode) -> bool {
        self.hashes[n.index()] == other.hashes[m.index()] && self.doc.same_tree(n, other.doc, m)
    }

    fn fingerprint(&self, n: XmlNode) -> (Key<'a>, u64) {
        (key(self.doc, n), self.hashes[n.index()])
    }
}

/// All nodes in document order, from the root.
pub(super) fn in_order(doc: &Document) -> Vec<XmlNode> {
    core::iter::once(doc.root()).chain(doc.descendant_nodes(doc.root())).collect()
}

/// For each node of `after`, its place in `before`, unless it is new. Partners have the same [`Key`]. Among siblings
/// with one key, unchanged ones find each other first, if possible in their old place, and the rest are paired in
/// order.
pub(super) fn pair(old: &Hashed<'_>, before: &[XmlNode], new: &Hashed<'_>, after: &[XmlNode]) -> Vec<Option<usize>> {
    let before: Vec<_> = before.iter().map(|&n| old.fingerprint(n)).collect();
    let after: Vec<_> = after.iter().map(|&n| new.fingerprint(n)).collect();
    let mut pairs = Pairs { origins: vec![None; after.len()], taken: vec![false; before.len()] };
    for at in (0..after.len()).filter(|&at| before.get(at) == Some(&after[at])) {
        pairs.join(at, at);
    }
    pairs.join_by(|at| before[at], |at| after[at]);
    pairs.join_by(|at| before[at].0, |at| after[at].0);
    pairs.origins
}

struct Pairs {
    origins: Vec<Option<usize>>,
    taken: Vec<bool>,
}

impl Pairs {
    fn join(&mut self, old: usize, new: usize) {
        (self.origins[new], self.taken[old]) = (Some(old), true);
    }

    /// Pairs, in order, the nodes without a partner that have the same mark.
    fn join_by<M: Hash + Eq>(&mut self, old_mark: impl Fn(usize) -> M, new_mark: impl Fn(usize) -> M) {
        let mut waiting: HashMap<M, Vec<usize>, FxBuildHasher> = HashMap::default();
        for old in (0..self.taken.len()).rev().filter(|&old| !self.taken[old]) {
            waiting.entry(old_mark(old)).or_default().push(old);
        }
        for new in 0..self.origins.len() {
            if self.origins[new].is_none()
                && let Some(old) = waiting.get_mut(&new_mark(new)).and_then(Vec::pop)
            {
                self.join(old, new);
            }
        }
    }
}

/// Which nodes can stay where they are while the others move around them: a longest increasing subsequence of their old
/// places.
pub(super) fn staying(origins: &[Option<usize>]) -> Vec<bool> {
    // The last node of the best sequence of each length, and for each node the one before it.
    let mut ends: Vec<usize> = Vec::new();
    let mut previous = vec![None; origins.len()];
    for at in (0..origins.len()).filter(|&at| origins[at].is_some()) {
        let length = ends.partition_point(|&end| origins[end] < origins[at]);
        previous[at] = ends[..length].last().copied();
        match ends.get_mut(length) {
            Some(end) => *end = at,
            None => ends.push(at),
        }
    }
    let mut stays = vec![false; origins.len()];
    core::iter::successors(ends.last().copied(), |&at| previous[at]).for_each(|at| stays[at] = true);
    stays
}
