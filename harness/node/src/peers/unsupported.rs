//! Configuration that either Metronome or Pacemaker does not support in a mixed cluster.

use super::Peers;
use crate::context::Context;
use crate::pacemaker::{BUNDLES, GUESTS, remote_resources};
use cib_core::options::cluster_option;
use cib_core::xml::Document;
use policy_core::coordinator::controller::Report;

/// Resources of the classes that Pacemaker 3 has removed.
const OF_OLD_CLASSES: &str = "//resources//primitive[@class='nagios' or @class='upstart']";

/// The exit codes for a resource that is stopped, and for one that cannot run on this node.
const NOT_RUNNING: i32 = 7;
const NOT_INSTALLED: i32 = 5;

impl Peers {
    /// The driver can connect to `pacemaker-remoted`.
    pub(crate) fn enable_pacemaker_remote(&mut self) {
        self.pacemaker_remote = true;
    }

    pub(crate) fn has_pacemaker_remote(&self) -> bool {
        self.pacemaker_remote
    }

    /// Corrects the result of a probe. A guest's connection is always on the node that runs the guest, so one that is
    /// not running here cannot run here.
    pub(crate) fn reject_guest_probe(&self, cx: &Context<'_>, resource: &str, report: &mut Report) {
        let doc = cx.cib();
        let ids = |xpath| doc.select_or_empty(xpath).into_iter().filter_map(|found| doc.id(found.element()?));
        let is_container = |bundle: &str| {
            let replica = resource.strip_prefix(bundle).and_then(|rest| rest.rsplit_once('-'));
            replica.is_some_and(|(engine, _)| matches!(engine, "-docker" | "-podman" | "-rkt"))
        };
        let has_any =
            self.joined.as_ref().is_some_and(|joined| !joined.unsupported.is_empty()) && cx.is_beside_pacemaker();
        if has_any
            && !self.pacemaker_remote
            && report.rc == NOT_RUNNING
            && (ids(GUESTS).any(|id| id == resource) || ids(BUNDLES).any(is_container))
        {
            (report.rc, report.exit_reason) =
                (NOT_INSTALLED, "Metronome cannot connect to Pacemaker Remote".to_owned());
        }
    }

    /// Warns of each such part when it appears.
    pub(crate) fn warn_of_unsupported(&mut self, cx: &Context<'_>) {
        let Some(joined) = self.joined.as_mut().filter(|_| cx.is_beside_pacemaker()) else { return };
        let found = complaints(cx.cib(), self.pacemaker_remote);
        let before = std::mem::replace(&mut joined.unsupported, found);
        for text in joined.unsupported.clone().into_iter().filter(|text| !before.contains(text)) {
            self.outbox.call_attention(text);
        }
    }
}

fn complaints(doc: &Document, pacemaker_remote: bool) -> Vec<String> {
    let values =
        |xpath, name| doc.select_or_empty(xpath).into_iter().filter_map(move |found| doc.attr(found.element()?, name));
    let cannot = |what: &str, ids: Vec<&str>| {
        let text = || format!("this node cannot {what}, so these must run on nodes with Pacemaker: {}", ids.join(", "));
        (!ids.is_empty()).then(text)
    };
    let connected = cannot(
        "connect to Pacemaker Remote (its authkey had more than 512 bytes when it started, or it was built without the \
         feature pacemaker-remote)",
        remote_resources(doc),
    );
    let old = cannot("run agents of the classes nagios and upstart", values(OF_OLD_CLASSES, "id").collect());
    let renamed = values("//crm_config//nvpair", "name").filter_map(|name| {
        let older = cluster_option(name)?.older_name.filter(|&older| older != name)?;
        Some(format!("Pacemaker 2.1 does not know the option {name}: call it {older}, so that all nodes follow it"))
    });
    connected.filter(|_| !pacemaker_remote).into_iter().chain(old).chain(renamed).collect()
}
