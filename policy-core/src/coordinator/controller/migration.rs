//! Live migrations whose source is fenced.
//!
//! Until `migrate_from` has run, only the history of the source shows that the resource may be active on the target,
//! and fencing deletes that history. A stop on the target does not settle it either: the migration may complete later,
//! as long as the source has power. So the target is probed again after the fencing.

use super::coordinate::Abort;
use super::{CibWrite, Controller, Deletion, FencingOutcome, WriteEnd};
use cib_core::xml::Document;
use std::time::Duration;

/// The resources whose last operation on a node is `migrate_to`, each with its target.
fn leaving<'d>(cib: &'d Document, node: &'d str) -> impl Iterator<Item = (&'d str, &'d str)> {
    let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
    states
        .filter(move |&state| cib.attr(state, "uname") == Some(node))
        .flat_map(|state| cib.descendants(state))
        .filter(|&entry| cib.attr(entry, "operation") == Some("migrate_to"))
        .filter_map(|entry| Some((cib.id(entry)?.strip_suffix("_last_0")?, cib.attr(entry, "migrate_target")?)))
}

impl Controller {
    /// Has the resources that were migrating away from a fenced node probed on their targets. Call this with the present
    /// CIB before [`handle_fenced`](Controller::handle_fenced).
    pub fn probe_migration_targets(&mut self, now: Duration, cib: &Document, outcome: &FencingOutcome) {
        if !outcome.ok || outcome.action == "on" {
            return;
        }
        for (resource, target) in leaving(cib, &outcome.target) {
            let remote = (target != self.me.name).then_some(target);
            if let Some(place) = self.lrm(remote).map(|lrm| lrm.place.clone()) {
                let resource = Some(resource.to_owned());
                let deletion = Deletion { resource, place: Some(place), cib_only: false, key: None };
                self.delete_history(now, self.me.id, deletion);
            }
            if self.is_dc {
                // The next plan waits for this write, but not for that of the target.
                let xpath = format!("/cib/status/node_state[@uname='{target}']//lrm_resource[@id='{resource}']");
                self.write(vec![CibWrite::Delete { xpath }], WriteEnd::Nothing);
                self.abort(now, Abort::restart("Migration source fenced"));
            }
        }
    }
}
