//! Undoing changes: after a checkpoint, either all changes are kept or none.

use smallvec::SmallVec;

use super::document::{Attr, Document, XmlNode, link};
use super::names::Name;

/// How to undo one change.
#[derive(Clone, Debug)]
pub(super) enum Undo {
    /// A node became a child.
    Linked(XmlNode),
    /// A node was taken out of the tree.
    Unlinked { n: XmlNode, parent: XmlNode, next: u32 },
    /// A subtree that was taken out is no longer needed.
    Released(XmlNode),
    /// An element's attributes changed; with the old ones. Their text stays in the arena until the end of the journal.
    Attrs(XmlNode, SmallVec<Attr, 8>),
    /// An element was renamed; with the old name.
    Name(XmlNode, Name),
    /// Another element became the root; with the old one.
    Root(XmlNode),
}

impl Document {
    /// Begins to keep a journal, so that [`rollback`](Self::rollback) can undo what follows. The cost of undoing is
    /// that of the changes, not that of the document.
    ///
    /// # Panics
    /// If a journal is already kept.
    pub fn checkpoint(&mut self) {
        assert!(self.journal.is_none(), "one checkpoint at a time");
        self.journal = Some(Vec::with_capacity(8));
    }

    /// Whether a journal is kept.
    pub fn has_checkpoint(&self) -> bool {
        self.journal.is_some()
    }

    /// Keeps all changes since the checkpoint.
    pub fn commit(&mut self) {
        for undo in self.journal.take().unwrap_or_default() {
            if let Undo::Released(n) = undo {
                self.release_now(n);
            }
        }
        self.compact();
    }

    /// Undoes all changes since the checkpoint, the last one first.
    pub fn rollback(&mut self) {
        let mut journal = self.journal.take().unwrap_or_default();
        while let Some(undo) = journal.pop() {
            match undo {
                Undo::Linked(n) => {
                    self.unlink_unjournaled(n);
                    // Unless it was moved within the tree: then the next entry puts it back.
                    if !matches!(journal.last(), Some(Undo::Unlinked { n: from, .. }) if *from == n) {
                        self.release_now(n);
                    }
                }
                Undo::Unlinked { n, parent, next } => self.link_unjournaled(n, parent, link(next)),
                Undo::Released(_) => {}
                Undo::Attrs(n, old) => self.restore_attrs(n, &old),
                Undo::Name(n, old) => self.nodes[n.index()].name = old,
                Undo::Root(old) => {
                    let staged = core::mem::replace(&mut self.root, old.0);
                    self.release_now(XmlNode(staged));
                }
            }
        }
        self.compact();
    }

    pub(super) fn record(&mut self, undo: Undo) {
        if let Some(journal) = &mut self.journal {
            journal.push(undo);
        }
    }

    /// Records the attributes of `n` before they change: once for changes that follow each other.
    pub(super) fn save_attrs(&mut self, n: XmlNode) {
        let is_saved = |journal: &Vec<Undo>| matches!(journal.last(), Some(Undo::Attrs(last, _)) if *last == n);
        if self.journal.as_ref().is_some_and(|journal| !is_saved(journal)) {
            let old = SmallVec::from(self.attr_slice(n));
            self.record(Undo::Attrs(n, old));
        }
    }

    fn restore_attrs(&mut self, n: XmlNode, old: &[Attr]) {
        let node = &mut self.nodes[n.index()];
        if old.len() > usize::from(node.attrs_cap) {
            node.attrs = self.attrs.len() as u32;
            node.attrs_cap = old.len() as u16;
            self.attrs.extend_from_slice(old);
        } else {
            let start = node.attrs as usize;
            self.attrs[start..start + old.len()].copy_from_slice(old);
        }
        node.attrs_len = old.len() as u16;
    }
}
