//! Refuses to delete a remote host or guest that may still run services from before a restart of the cluster.
//!
//! Until it is connected, neither the status nor the record knows of them. After its deletion, nothing would probe or
//! fence it ([OW-13]).

use super::Ownership;
use super::limits::Limits;
use crate::cib::configuration_of;
use crate::context::Context;
use cib_core::xml::{Document, XmlNode};
use harness_ownership::Name;
use std::collections::{BTreeMap, BTreeSet};

/// The remote nodes that were configured when this process joined the cluster, as long as they may run such services.
/// Those that are added later have run nothing without a claim.
#[derive(Clone, Debug, Default)]
pub(super) struct UnseenRemotes {
    /// Each with its launcher if it is a guest.
    nodes: BTreeMap<Name, Option<Name>>,
    /// The configuration that they are read from, until a client first writes. Reading it builds a scheduler model.
    unread: Option<Document>,
    has_joined: bool,
}

/// Both a connection and a fencing write the attribute `node_fenced`.
fn seen(cib: &Document) -> BTreeSet<&str> {
    let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
    let is_seen = |&it: &XmlNode| cib.attr(it, "node_fenced").is_some() || cib.child(it, "lrm").is_some();
    states.filter(is_seen).filter_map(|it| cib.id(it)).collect()
}

impl Ownership {
    /// The configuration has changed.
    pub(super) fn note_inherited_remotes(&mut self, cx: &Context<'_>) {
        self.unseen.has_joined |= cx.has_coordinator();
        if !self.unseen.has_joined {
            self.unseen.unread = Some(configuration_of(cx.cib()));
        }
    }

    /// Forgets the nodes that were connected or fenced, and the guests whose launchers are known to run nowhere.
    fn forget_seen_remotes(&mut self, cx: &Context<'_>) {
        let replicas = self.limits(cx).replicas.clone();
        let (seen, record, nodes) = (seen(cx.cib()), &self.record, &mut self.unseen.nodes);
        nodes.retain(|name, _| !seen.contains(&**name));
        // The container of a replica can also run on a remote host, or in a guest.
        let has_other_nodes = nodes.keys().any(|name| !replicas.contains(name));
        if record.is_settled() && record.unaccounted().next().is_none() {
            nodes.retain(|name, launcher| {
                (has_other_nodes && replicas.contains(name))
                    || launcher.as_ref().is_none_or(|it| record.owners(it).next().is_some())
            });
        }
    }

    /// Whether there are such nodes.
    pub(super) fn has_unseen_remotes(&mut self, cx: &Context<'_>) -> bool {
        if let Some(configuration) = self.unseen.unread.take() {
            self.unseen.nodes = Limits::read(&configuration, &cx.scheduling()).remotes;
        }
        if !self.unseen.nodes.is_empty() && cx.has_coordinator() {
            self.forget_seen_remotes(cx);
        }
        !self.unseen.nodes.is_empty()
    }

    /// Why these remote nodes must not be deleted, if one of them is such a node.
    pub(super) fn object_for_unseen(&self, deleted: &BTreeSet<Name>) -> Option<String> {
        let (name, launcher) = self.unseen.nodes.iter().find(|(name, _)| deleted.contains(*name))?;
        let remedy = match launcher {
            Some(launcher) if self.record.owners(launcher).next().is_none() => {
                format!("to all other nodes, which may run {launcher}")
            }
            Some(launcher) => format!("stop {launcher}"),
            None => format!("switch it off and run `stonith_admin --confirm {}`", cib_core::quoting::shell(name)),
        };
        Some(format!(
            "{name} is not deleted: it has not been connected since the cluster started, and may still run services. \
            First let the cluster connect to it, or {remedy}"
        ))
    }
}
