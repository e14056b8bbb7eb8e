//! An index of children by name and id.

use std::hash::BuildHasher;

use hashbrown::HashTable;
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::xml::{Document, Name, XmlNode};

/// Fewer children than this are searched one by one.
const INDEX_THRESHOLD: usize = 16;

/// Lazily built indexes for elements with many children. Every change of the document must be reported to it.
#[derive(Clone, Debug, Default)]
pub(super) struct ChildIndex(FxHashMap<XmlNode, Table>);

/// The first child of each name and id, with the hash of that id.
#[derive(Clone, Debug, Default)]
struct Table(HashTable<(u64, XmlNode)>);

impl Table {
    fn find(&self, doc: &Document, name: Name, id: &str) -> Option<XmlNode> {
        let hash = FxBuildHasher.hash_one(id);
        let is =
            |&(of, child): &(u64, XmlNode)| of == hash && doc.name_ix(child) == Some(name) && doc.id(child) == Some(id);
        self.0.find(hash, is).map(|&(_, child)| child)
    }

    fn add(&mut self, doc: &Document, child: XmlNode) {
        let (Some(name), Some(id)) = (doc.name_ix(child), doc.id(child)) else { return };
        if self.find(doc, name, id).is_none() {
            let hash = FxBuildHasher.hash_one(id);
            self.0.insert_unique(hash, (hash, child), |&(hash, _)| hash);
        }
    }
}

impl ChildIndex {
    /// The first child of `parent` with this name and id.
    pub(super) fn find(&mut self, doc: &Document, parent: XmlNode, name: &str, id: &str) -> Option<XmlNode> {
        if doc.node_count(parent) < INDEX_THRESHOLD {
            return doc.children_named(parent, name).find(|&child| doc.id(child) == Some(id));
        }
        let table = self.0.entry(parent).or_insert_with(|| {
            let mut table = Table::default();
            doc.children(parent).for_each(|child| table.add(doc, child));
            table
        });
        table.find(doc, doc.find_name(name)?, id)
    }

    /// `child` has become the last child of its parent.
    pub(super) fn appended(&mut self, doc: &Document, child: XmlNode) {
        if let Some(table) = doc.parent(child).and_then(|parent| self.0.get_mut(&parent)) {
            table.add(doc, child);
        }
    }

    /// The id of `child` changes.
    pub(super) fn renamed(&mut self, doc: &Document, child: XmlNode) {
        if let Some(parent) = doc.parent(child) {
            self.0.remove(&parent);
        }
    }

    /// `n` is about to be removed, with everything below it.
    pub(super) fn removing(&mut self, doc: &Document, n: XmlNode) {
        if !self.0.is_empty() {
            for wide in doc.parent(n).into_iter().chain([n]).chain(doc.descendants(n)) {
                self.0.remove(&wide);
            }
        }
    }

    /// Anything may have changed.
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use crate::cib::{CallOptions, Cib, Holder, Operation, Request};
    use crate::xml::Document;
    use proptest::prelude::*;

    fn request(kind: u8, node: u8, resource: u8) -> Request {
        let state =
            format!("<node_state id='{node}'><r id='{resource}' by='{kind}'/><s id='{resource}'/></node_state>");
        let input = |text: &str| Document::parse(text).unwrap();
        let status = |operation| Request::new(operation).section("status");
        let merge = status(Operation::Modify)
            .options(CallOptions::MAY_CREATE)
            .input(input(&format!("<status>{state}</status>")));
        match kind {
            0 => Request::new(Operation::Delete).xpath(format!("//node_state[@id='{node}']")),
            1 => Request::new(Operation::Delete).xpath(format!("//node_state[@id='{node}']/@id")),
            2 => Request::new(Operation::Delete).xpath(format!("//r[@id='{resource}']")),
            3 => status(Operation::Replace).input(input(&state)),
            4 => status(Operation::Create).input(input(&state)),
            5 => merge.options(CallOptions::DRY_RUN),
            _ => merge,
        }
    }

    proptest! {
        #![proptest_config(testkit::seeded_cases!(24))]

        /// A copy that has just been made has no index that could be outdated.
        #[test]
        fn an_index_that_was_kept_finds_the_same_as_a_new_one(
            steps in prop::collection::vec((0..12_u8, 0..22_u8, 0..12_u8), 60)
        ) {
            let mut cib = Cib::empty();
            let filling = (0..20).map(|node| (9, node, 0)).chain((0..10).map(|resource| (9, 1, resource)));
            for (kind, node, resource) in filling.chain(steps) {
                let request = request(kind, if resource % 2 == 0 { node } else { 1 }, resource);
                let mut fresh = Cib::from_document(cib.document().clone());
                let result = cib.perform(&request, Holder::Member).result;
                prop_assert_eq!(result, fresh.perform(&request, Holder::Member).result);
                prop_assert_eq!(cib.document(), fresh.document());
            }
        }
    }
}
