//! Keeps the history of a remote node correct when partitions merge.
//!
//! A member reports its own history in every join. That of a remote node is only in the CIB, and the copy that wins may
//! lack what was done over this node's connections meanwhile.

use super::join_history::REFRESH;
use super::lrm::Lrm;
use super::record::ResourceHistory;
use super::{CibWrite, Controller, WriteEnd};
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeMap;

/// Whether a history in the CIB has the last result, or a later one.
fn is_current(cib: &Document, history: XmlNode, remembered: &ResourceHistory) -> bool {
    let last = [&remembered.last, &remembered.last_failure].into_iter().flatten().map(|record| record.call_id).max();
    let call = |entry| cib.attr(entry, "call-id")?.parse::<i64>().ok();
    let newest = cib.children(history).filter_map(call).max();
    // All results of a monitor have the same call id, so an earlier success does not stand for its failure.
    let failure = remembered.last_failure.as_ref().filter(|failure| failure.operation.interval_ms > 0);
    let lacks_failure = failure.is_some_and(|failure| {
        let mut same_call = cib.children(history).filter(|&entry| call(entry) == Some(failure.call_id)).peekable();
        let is_failure = |entry| cib.id(entry).is_some_and(|id| id.ends_with("_last_failure_0"));
        last == Some(failure.call_id) && same_call.peek().is_some() && !same_call.any(is_failure)
    });
    newest >= last && !lacks_failure
}

fn history_path(lrm: &Lrm, resource: &str) -> String {
    format!("/cib/status/node_state[@id='{}']//lrm_resource[@id='{resource}']", lrm.place.uuid)
}

impl Controller {
    /// Corrects the histories of connected remote nodes in the CIB that this node has taken from another one. Call it
    /// before [`Controller::handle_foreign_copy`].
    pub fn renew_remote_histories(&mut self, cib: &Document) {
        let mut writes = Vec::new();
        for state in cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status)) {
            let Some(lrm) = cib.id(state).and_then(|id| self.remote_lrms.get(id)) else { continue };
            let all = cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all));
            let histories: BTreeMap<&str, XmlNode> = all.filter_map(|one| Some((cib.id(one)?, one))).collect();
            for (resource, remembered) in &lrm.remembered {
                // Without a history, it is probed.
                if histories.get(resource.as_str()).is_some_and(|&history| !is_current(cib, history, remembered)) {
                    writes.push(self.renewal(lrm, resource, remembered));
                }
            }
            for (resource, _) in
                histories.iter().filter(|(resource, one)| self.has_forgotten(lrm, resource, cib, **one))
            {
                // An empty history is probed whatever `resource-discovery` says.
                writes.push(CibWrite::Delete { xpath: format!("{}/lrm_rsc_op", history_path(lrm, resource)) });
            }
        }
        if !writes.is_empty() {
            self.write(writes, WriteEnd::Nothing);
        }
    }

    /// Whether a history has entries of this node, which has deleted its own copy since. They may be outdated, and a
    /// pending one would never get its result.
    fn has_forgotten(&self, lrm: &Lrm, resource: &str, cib: &Document, history: XmlNode) -> bool {
        lrm.remembered.get(resource).is_none_or(|it| it.last.is_none() && it.last_failure.is_none())
            && cib.children(history).any(|entry| cib.attr(entry, "on_node") == Some(&self.me.name))
            && !lrm.operations.values().any(|record| record.operation.resource == resource)
    }

    /// A stop is not written again, but probed: the other partition may have taken the connection and undone it.
    fn renewal(&self, lrm: &Lrm, resource: &str, remembered: &ResourceHistory) -> CibWrite {
        let last = remembered.last.as_ref().filter(|last| last.call_id == remembered.last_call);
        if last.is_some_and(|last| last.operation.task == "stop" || last.operation.is_probe()) {
            return CibWrite::Delete { xpath: history_path(lrm, resource) };
        }
        CibWrite::merge("status", |doc, root| {
            let resources = self.append_history(doc, root, &lrm.place);
            remembered.write(resource, None, doc, resources, &self.me.name, REFRESH);
        })
    }
}
