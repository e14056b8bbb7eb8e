//! Nodes that are gone for good, or have come back under another id ([CT-1.6]).

use super::{ChangeKind, CibChange, Controller, Membership, NodeId, Output, Peer};
use crate::coordinator::attributes::Request;
use cib_core::xml::{Document, XmlNode};

/// The entries of cluster nodes in `nodes` and in `status`.
fn entries(doc: &Document) -> impl Iterator<Item = XmlNode> {
    let sections = [doc.path(doc.root(), &["configuration", "nodes"]), doc.child(doc.root(), "status")];
    let is_remote = |entry| doc.attr(entry, "type") == Some("remote") || doc.attr(entry, "remote_node").is_some();
    let of_member = move |&entry: &XmlNode| matches!(doc.name(entry), "node" | "node_state") && !is_remote(entry);
    sections.into_iter().flatten().flat_map(|section| doc.children(section)).filter(of_member)
}

impl Controller {
    /// Records entries with the name of a known node, but an id that no node has ([CT-4.7]).
    pub(super) fn note_stale_nodes(&mut self, doc: &Document) {
        let stale = |entry| {
            let id = doc.id(entry)?;
            self.peers.named(doc.attr(entry, "uname")?)?;
            let known = id.parse().is_ok_and(|id| self.peers.get(id).is_some());
            (!known).then(|| id.to_owned())
        };
        self.stale_nodes = entries(doc).filter_map(stale).collect();
    }

    /// Forgets lost nodes that an administrator has deleted. Otherwise the next change of the membership would write them again.
    pub(super) fn forget_deleted_nodes(&mut self, doc: &Document, changes: &[CibChange]) {
        let recorded = |id: NodeId| entries(doc).any(|entry| doc.id(entry).is_some_and(|text| text.parse() == Ok(id)));
        let deleted = |id: NodeId| {
            let paths = ["configuration/nodes/node", "status/node_state"].map(|entry| format!("/cib/{entry}[@id='{id}']"));
            changes.iter().any(|change| change.kind == ChangeKind::Delete && paths.contains(&change.path))
        };
        // Whoever erases all nodes does not mean this one, which may have yet to be fenced.
        let is_gone = |peer: &&Peer| {
            peer.state == Some(Membership::Lost) && deleted(peer.id) && !recorded(peer.id) && recorded(self.me.id)
        };
        let gone: Vec<NodeId> = self.peers.iter().filter(is_gone).map(|peer| peer.id).collect();
        for node in gone.into_iter().flat_map(|id| self.peers.forget(Some(id), None)) {
            self.fencing.failures.remove(&node);
            if self.is_dc {
                self.outputs.push_back(Output::Attribute(Request::PeerRemove { node, reap: true }));
            }
        }
    }
}
